//! Recognizes a `delivery` that does not describe its program, so that a run which has checked nothing does not pass.

use account::condense;
use checkers::history::Message;
use checkers::mistake::Mistake;
use scenario::program::Delivery;
use wire::sorted::SortedSet;

use super::{Input, Judgement, Medium, Results, Traces};
use crate::verdict::case::Case;
use crate::verdict::catch_up::Ending;

impl Case<'_> {
    /// Describes a place of inputs or results that was not read to its end.
    pub(super) fn unreadable(&self, delivery: &Delivery) -> Option<String> {
        if delivery.commands().any(|(sink, _)| !self.journal.external.contains_key(&sink)) {
            return Some(format!(
                "the delivery of {} could not be checked, because its results command did not run",
                self.journal.name
            ));
        }
        let mut topics = delivery.input_topics().chain(delivery.result_topics());
        let partition = topics.find_map(|topic| self.cluster.unread_partition(topic))?;
        Some(format!(
            "the delivery of {} could not be checked, because {partition} could not be read to its end",
            self.journal.name
        ))
    }

    pub(super) fn wrong_setup(
        &self,
        delivery: &Delivery,
        inputs: &[Input<'_>],
        results: &Results<'_>,
        ending: Ending,
        judgement: &Judgement,
    ) -> Option<String> {
        let (name, from) = (&self.journal.name, self.journal.input.topics.join(" or "));
        if delivery.only.is_some() && !inputs.is_empty() && judgement.inputs == 0 {
            return Some(format!(
                "\"only\" matches no value in {from}, so the delivery of {name} was not checked. Correct the pattern"
            ));
        }
        if self.names.ids().is_some() {
            return self.wrong_outside_setup(delivery, inputs, &results.places[0].traces);
        }
        let Some(first) = inputs.iter().find(|input| input.is_counted) else {
            return Some(format!(
                "{from} has no committed message of a simulated producer, so the delivery of {name} was not checked. Add a producer for it, or correct \"from\""
            ));
        };
        if delivery.ordered && inputs.iter().all(|input| input.key.is_none()) {
            return Some(format!(
                "the delivery of {name} is ordered by key, but no message in {from} has a key. Give its producer \"keys\""
            ));
        }
        let is_named =
            |input: &Input<'_>| results.counted().any(|place| place.traces.contains(&input.message));
        let has_results = inputs.iter().any(is_named);
        if let Some(problem) = self.unfetched_topic(inputs, results, ending) {
            return Some(problem);
        }
        if judgement.dead_letters.values().sum::<u64>() == judgement.inputs {
            let topics = condense::list(judgement.dead_letters.keys(), ", ");
            return Some(format!(
                "every input of {name} is a dead letter in {topics}, so its delivery was not checked{}",
                self.last_words()
            ));
        }
        if has_results || self.journal.needs.counted.is_empty() {
            return None;
        }
        let problem = self.unnamed_results(first.message, results, judgement)?;
        Some(match &self.journal.output.undecoded {
            Some(reason) => format!("{problem}. {reason}"),
            None => problem,
        })
    }

    /// Returns the last line on the program's standard error as a sentence after a full stop, or an empty string.
    pub(super) fn last_words(&self) -> String {
        let line =
            self.journal.runs.len().checked_sub(1).map(|run| self.last_error_line(run)).unwrap_or_default();
        if line.is_empty() { line } else { format!(".{}", line.trim_end_matches('.')) }
    }

    /// Describes a topic whose inputs have no results because the program does not read it.
    fn unfetched_topic(&self, inputs: &[Input<'_>], results: &Results<'_>, ending: Ending) -> Option<String> {
        let is_named =
            |input: &Input<'_>| results.counted().any(|place| place.traces.contains(&input.message));
        let fetched = &self.journal.reads.topics;
        let mut topics = inputs.chunk_by(|one, next| one.partition.topic == next.partition.topic);
        let ignored = topics
            .find(|inputs| !fetched.contains(&inputs[0].partition.topic) && !inputs.iter().any(is_named))?;
        let others = match fetched.is_empty() {
            true => String::new(),
            false => format!(", but from {}. Correct \"from\"", condense::list(fetched.iter(), ", ")),
        };
        let until = if let Ending::TimedOut { until, .. } = ending { Some(until) } else { None };
        let cause = self.explain_failed_start(&ignored[0], until).filter(|_| fetched.is_empty());
        let cause = cause.map_or_else(String::new, |facts| format!(".{}", facts.trim_end_matches('.')));
        Some(format!(
            "{} never fetched from {}{others}{}{cause}",
            self.journal.name,
            ignored[0].partition.topic,
            self.last_words()
        ))
    }

    /// Describes sinks in which nothing names an input, unless a proven mistake explains that.
    pub(super) fn unnamed_results(
        &self,
        example: Message,
        results: &Results<'_>,
        judgement: &Judgement,
    ) -> Option<String> {
        let (name, example) = (&self.journal.name, self.names.format(example));
        let places = results.counted().map(|place| match place.traces.medium {
            Medium::Record => format!("in {}", place.name),
            Medium::Line => "on its standard output".to_owned(),
            Medium::Row { .. } => format!("in the output of the results {}", place.name),
            Medium::Request => format!("in the successful requests to {}", place.name),
        });
        let place = Vec::from_iter(places).join(" or ");
        let record = self
            .journal
            .output
            .sample
            .as_ref()
            .map(|it| (it, "the value, the key or a header of each result"));
        let line = self.journal.external.values().find_map(|it| Some((it.sample.as_ref()?, "each result")));
        if let Some((sample, part)) = record.or(line) {
            if self.journal.delivery.as_ref().is_some_and(|delivery| delivery.result_id.is_some()) {
                return Some(format!(
                    "no result of {name} {place} has an input, such as {example}, where \"result_id\" says; the first is \"{sample}\""
                ));
            }
            return Some(format!(
                "no result of {name} {place} contains the name of an input, such as {example}; the first is \"{sample}\". Keep the name in {part}"
            ));
        }
        let is_proven =
            |mistake| !matches!(mistake, Mistake::Unknown | Mistake::Exited | Mistake::ExitWithoutFlush);
        let others = self.other_written_topics();
        if others.is_empty() && judgement.findings.iter().any(|finding| is_proven(finding.mistake())) {
            return None;
        }
        let last_words = if others.is_empty() { self.last_words() } else { String::new() };
        let received = match self.journal.callers().next() {
            Some(_) => "accepted requests".to_owned(),
            None => format!("fetched from {}", self.journal.input.topics.join(" and ")),
        };
        Some(format!(
            "{name} {received}, but nothing {place} contains the name of an input, such as {example}{others}{last_words}"
        ))
    }

    fn wrong_outside_setup(
        &self,
        delivery: &Delivery,
        inputs: &[Input<'_>],
        traces: &Traces<'_, Message>,
    ) -> Option<String> {
        let (from, to) = (delivery.input_topics().next()?, delivery.result_topics().next()?);
        let Some(first) = inputs.iter().find(|input| input.is_counted) else {
            return Some(format!(
                "no committed record with a value was written to {from} or fetched from it, so the delivery to {to} was not checked"
            ));
        };
        if delivery.ordered && inputs.iter().all(|input| input.key.is_none()) {
            return Some(format!(
                "the delivery to {to} is ordered by key, but no record in {from} has a key"
            ));
        }
        if inputs.iter().any(|input| traces.contains(&input.message)) {
            return None;
        }
        if let Some(sample) = &self.journal.output.sample {
            return Some(format!(
                "no result in {to} contains the id of an input, such as {}; the first is \"{sample}\". Say with \"id\" which part of an input its result contains",
                self.names.format(first.message)
            ));
        }
        let is_fetched =
            self.journal.input.partitions.values().any(|partition| partition.last_request.is_some());
        (!is_fetched).then(|| format!("no outside client has fetched from {from} or written to {to}, so the delivery was not checked"))
    }

    /// Returns a sentence, after a full stop, that lists the topics that the program wrote to, or an empty string.
    pub(super) fn other_written_topics(&self) -> String {
        let topics: SortedSet<&str> =
            self.journal.output.attempts.iter().map(|attempt| &*attempt.partition.topic).collect();
        match topics.is_empty() {
            true => String::new(),
            false => format!(
                ". It wrote to {}; correct \"to\" if the results are there",
                condense::list(topics.iter(), ", ")
            ),
        }
    }
}
