//! Recognizes a `delivery` that does not describe its program, so that a run which has checked nothing does not pass.

use reports::condense;
use scenario::program::Delivery;
use wire::sorted::SortedSet;

use super::{Input, Judgement, Traces};
use crate::history::Message;
use crate::mistake::Mistake;
use crate::program::case::Case;

impl Case<'_> {
    /// Describes a partition of the input or result topic that the final read has not read to its end.
    pub(super) fn unreadable(&self, delivery: &Delivery) -> Option<String> {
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
        traces: &Traces<'_, Message>,
        judgement: &Judgement,
    ) -> Option<String> {
        let (name, from, input) = (&self.journal.name, delivery.input_topics().next()?, &self.journal.input);
        if delivery.only.is_some() && !inputs.is_empty() && judgement.inputs == 0 {
            return Some(format!(
                "\"only\" matches no value in {from}, so the delivery of {name} was not checked. Correct the pattern"
            ));
        }
        if self.names.ids().is_some() {
            return self.wrong_outside_setup(delivery, inputs, traces);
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
        let is_named = |input: &Input<'_>| traces.contains(&input.message);
        if inputs.iter().any(is_named) {
            return None;
        }
        let last_words =
            self.journal.runs.len().checked_sub(1).map(|run| self.last_error_line(run)).unwrap_or_default();
        let last_words =
            if last_words.is_empty() { last_words } else { format!(".{}", last_words.trim_end_matches('.')) };
        if input.partitions.values().all(|partition| partition.last_request.is_none()) {
            let others = match input.other_topics.is_empty() {
                true => String::new(),
                false => format!(
                    ", but from {}. Correct \"from\"",
                    condense::list(input.other_topics.iter(), ", ")
                ),
            };
            return Some(format!("{name} never fetched from {from}{others}{last_words}"));
        }
        let example = self.names.format(first.message);
        let place = self
            .journal
            .result_topic()
            .map_or_else(|| "on its standard output".to_owned(), |to| format!("in {to}"));
        if let Some(sample) =
            self.journal.output.sample.as_ref().filter(|_| self.journal.result_topic().is_some())
        {
            return Some(format!(
                "no result of {name} {place} contains the name of an input, such as {example}; the first is \"{sample}\". Keep the name in the value, the key or a header of each result"
            ));
        }
        let is_proven =
            |mistake| !matches!(mistake, Mistake::Unknown | Mistake::Exited | Mistake::ExitWithoutFlush);
        let others = self.other_written_topics();
        if others.is_empty() && judgement.findings.iter().any(|finding| is_proven(finding.mistake())) {
            return None;
        }
        let last_words = if others.is_empty() { last_words } else { String::new() };
        Some(format!(
            "{name} fetched from {from}, but nothing {place} contains the name of an input, such as {example}{others}{last_words}"
        ))
    }

    fn wrong_outside_setup(
        &self,
        delivery: &Delivery,
        inputs: &[Input<'_>],
        traces: &Traces<'_, Message>,
    ) -> Option<String> {
        let (from, to) = (delivery.input_topics().next()?, self.journal.result_topic()?);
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
