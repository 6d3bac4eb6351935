//! Compares the final state of a command or a topic with the expected one.
//!
//! The expected state is that after each input was processed once. If the cluster has lost an input or an offset, nobody
//! knows the right state, so a difference is undecided. It is allowed only where it is traced to the loss.

use std::collections::{BTreeMap, BTreeSet};

use account::FinalState;
use account::plain::counted;
use checkers::Checker;
use checkers::evidence::Exemption;
use checkers::history::Message;
use checkers::mistake::Mistake;
use scenario::program::{Delivery, Sink};

use super::{Input, Judgement};
use crate::verdict::case::{Because, Case};
use crate::verdict::journal::{PartitionId, Stamp, key_hash, quotation};
use crate::verdict::last_values::bytes_of;

/// The number of differing lines or keys that a finding shows.
const MAX_SHOWN: usize = 3;

impl Case<'_> {
    pub(super) fn check_state(&self, delivery: &Delivery, inputs: &[Input<'_>], judgement: &mut Judgement) {
        let name = &self.journal.name;
        let is_comparable = judgement.problem.is_none() && judgement.abandoned == 0;
        if judgement.abandoned > 0 && delivery.state.values().any(Option::is_some) {
            let left = counted(judgement.abandoned, "input");
            judgement.uncompared_state = Some(format!(
                "the final state of {name} could not be compared, because no instance ran at the end to process {left}"
            ));
        }

        let mut differences = Vec::new();
        let mut exemptions = Vec::new();
        for (index, sink) in delivery.to.iter().enumerate() {
            let place = delivery.place(index);
            let found = match sink {
                Sink::Topic(topic) => self.log.last_values.state(topic),
                _ => self.journal.external.get(&index).and_then(|external| external.state.clone()),
            };
            let Some(found) = found else { continue };
            if is_comparable && let Some(Some(expected)) = delivery.state.get(&place) {
                if found != *expected {
                    differences.push(self.difference(&place, &found, expected));
                    let lost_result =
                        sink.topic().and_then(|topic| self.lost_last_values(topic, &found, expected));
                    exemptions.push(lost_result.or_else(|| self.lost_named_inputs(inputs, &found, expected)));
                }
                judgement.same_state = Some(differences.is_empty());
            }
            judgement.outcomes.state.insert(place, found);
        }
        if differences.is_empty() {
            return;
        }

        let exemption = exemptions.into_iter().reduce(Option::and).flatten();
        let loss =
            self.lost_input(inputs).or_else(|| inputs.iter().find_map(|input| self.any_lost_commit(input)));
        if let (None, Some(loss)) = (&exemption, loss) {
            judgement.same_state = None;
            judgement.uncompared_state = Some(format!(
                "the final state of {name} is not the expected one, and the cluster has lost an input or an offset. {} {} \
                 Nothing shows whether that loss explains it. Check \"state\" in a scenario without such a loss",
                loss.evidence,
                differences.join(" ")
            ));
            return;
        }

        let headline = format!("The final state of {name} is not the expected one.");
        let mut facts = differences.join(" ") + &self.state_facts(inputs, judgement);
        if inputs.iter().any(|input| self.fetches(input).len() > 1) {
            facts += " If an input counts twice, make the handler idempotent, for example with a unique key.";
        }
        Mistake::Unknown
            .because(facts)
            .allowed_by(exemption)
            .finding(Checker::DifferentState, self.subject(), &headline)
            .add_to(&mut judgement.findings);
    }

    /// Returns why the cluster may have lost the last record that the program wrote, if it has for each differing key.
    fn lost_last_values(&self, topic: &str, found: &FinalState, expected: &FinalState) -> Option<Exemption> {
        let (FinalState::LastValues(found), FinalState::LastValues(expected)) = (found, expected) else {
            return None;
        };

        let mut last = BTreeMap::new();
        for (id, attempt, record) in self.sends() {
            if *attempt.partition.topic == *topic && self.journal.output.is_confirmed(attempt) {
                last.insert(record.key, id);
            }
        }

        let loss = |key: &String| {
            let id = *last.get(&key_hash(&bytes_of(key)?))?;
            self.explain_gone(self.gone(&[id])?, "it").exemption
        };
        differing_keys(found, expected).map(loss).reduce(Option::and).flatten()
    }

    /// Returns why the cluster may have lost inputs, if the state lacks only entries that name such an input.
    fn lost_named_inputs(
        &self,
        inputs: &[Input<'_>],
        found: &FinalState,
        expected: &FinalState,
    ) -> Option<Exemption> {
        let lacking: Vec<String> = match (found, expected) {
            (FinalState::Lines(found), FinalState::Lines(expected))
                if lines_beyond(found, expected).next().is_none() =>
            {
                lines_beyond(expected, found).cloned().collect()
            }
            (FinalState::LastValues(found), FinalState::LastValues(expected)) => {
                let entry = |key: &String| Some(format!("{key} {}", expected.get(key)?));
                differing_keys(found, expected).map(entry).collect::<Option<_>>()?
            }
            _ => return None,
        };

        let is_lost =
            |message: &Message| !inputs.iter().any(|input| input.message == *message && input.needs_result);
        let names_lost_input = |entry: &String| self.names.in_line(entry, None).iter().any(is_lost);
        self.lost_input(inputs).filter(|_| lacking.iter().all(names_lost_input))
    }

    /// Returns why the cluster may have lost a commit between any two successive fetches of an input.
    fn any_lost_commit(&self, input: &Input<'_>) -> Option<Exemption> {
        self.fetches(input).windows(2).find_map(|pair| self.lost_commit(input, pair))
    }

    /// Returns why the cluster may have lost an input. Its offset is now that of another input, or the end of the log.
    fn lost_input(&self, inputs: &[Input<'_>]) -> Option<Exemption> {
        let start = Stamp::default().time;
        let at_end = |index: &PartitionId| {
            let partition = self.journal.input.name_of(*index);
            self.cluster.loss(&partition, self.cluster.final_read(&partition)?.end, start)
        };
        let replaced =
            inputs.iter().find_map(|input| self.cluster.loss(&input.partition, input.offset, start));
        replaced.or_else(|| self.journal.input.partitions.keys().find_map(at_end))
    }

    fn quoted(&self, text: &str) -> String {
        format!("\"{}\"", quotation(self.shared.secrets.hide_known(text).as_bytes()))
    }

    fn difference(&self, place: &str, found: &FinalState, expected: &FinalState) -> String {
        match (found, expected) {
            (FinalState::Lines(found), FinalState::Lines(expected)) => {
                let beyond =
                    |one, other| Vec::from_iter(lines_beyond(one, other).map(|line| self.quoted(line)));
                let (extra, lacking) = (beyond(found, expected), beyond(expected, found));
                let what = match (extra.is_empty(), lacking.is_empty()) {
                    (true, _) => format!("lacks {}", first_of(&lacking)),
                    (_, true) => format!("also has {}", first_of(&extra)),
                    _ => format!("has {} instead of {}", first_of(&extra), first_of(&lacking)),
                };
                format!("The output of the results {place} {what}.")
            }
            (FinalState::LastValues(found), FinalState::LastValues(expected)) => {
                let value =
                    |value: Option<&String>| value.map_or("no value".to_owned(), |value| self.quoted(value));
                let differing = differing_keys(found, expected).map(|key| {
                    format!(
                        "the key {} has {} instead of {}",
                        self.quoted(key),
                        value(found.get(key)),
                        value(expected.get(key))
                    )
                });
                format!("In {place}, {}.", first_of(&Vec::from_iter(differing)))
            }
            _ => unreachable!("the kind of a state is that of its sink"),
        }
    }

    /// Returns the events that can change a state, as sentences that each follow a space. Nothing proves that they did.
    fn state_facts(&self, inputs: &[Input<'_>], judgement: &Judgement) -> String {
        let mut facts = String::new();
        let refetched = inputs.iter().filter(|input| self.fetches(input).len() > 1);
        if let Some(first) = refetched.clone().min_by_key(|input| self.fetches(input)[0].at) {
            let (fetches, count) = (self.fetches(first), counted(refetched.count() as u64, "input"));
            facts += &format!(
                " {} fetched {count} more than once, first {} at {} and {}.",
                self.journal.name,
                self.names.format(first.message),
                self.time(fetches[0].at),
                self.time(fetches[1].at)
            );
        }
        let ends = self.journal.runs.iter().filter_map(|run| Some((&run.process, run.end?)));
        for (process, end) in ends.filter(|(_, end)| Some(end.at) < self.journal.stopped_at).take(MAX_SHOWN) {
            facts += &format!(" {process} {}.", self.ended(end));
        }
        let unfetched = inputs.iter().filter(|input| self.fetches(input).is_empty()).count() as u64;
        if unfetched > 0 {
            facts += &format!(" {} never fetched {}.", self.journal.name, counted(unfetched, "input"));
        }
        if let Some(input) = inputs.iter().find(|input| input.copies > 1) {
            facts +=
                &format!(" {} is among the inputs {} times.", self.names.format(input.message), input.copies);
        }
        for (topic, count) in &judgement.dead_letters {
            facts += &format!(" {topic} has {}.", counted(*count, "dead letter"));
        }
        facts + &self.incident_facts("During the run", &self.incidents(None, Stamp::default(), None))
    }
}

fn differing_keys<'k>(
    one: &'k BTreeMap<String, String>,
    other: &'k BTreeMap<String, String>,
) -> impl Iterator<Item = &'k String> {
    let keys: BTreeSet<&String> = one.keys().chain(other.keys()).collect();
    keys.into_iter().filter(|key| one.get(*key) != other.get(*key))
}

/// Returns the lines that `one` has more often than `other`.
fn lines_beyond<'l>(one: &'l [String], other: &'l [String]) -> impl Iterator<Item = &'l String> {
    let mut balance: BTreeMap<&String, i64> = BTreeMap::new();
    one.iter().for_each(|line| *balance.entry(line).or_default() += 1);
    other.iter().for_each(|line| *balance.entry(line).or_default() -= 1);
    balance.into_iter().flat_map(|(line, count)| (0..count).map(move |_| line))
}

fn first_of(items: &[String]) -> String {
    match items.split_at_checked(MAX_SHOWN) {
        Some((shown, rest @ [_, ..])) => format!("{} and {} more", shown.join(", "), rest.len()),
        _ => items.join(", "),
    }
}
