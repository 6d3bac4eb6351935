//! How far a program has got, by the acknowledgements, lines and requests so far. The topics are read only later.

use std::collections::BTreeMap;

use account::PlaceRole;
use checkers::history::Message;
use scenario::program::{Counts, Delivery, Sink};
use world::SimTime;

use super::contents::lacking_value;
use super::journal::{Journal, PartitionId, ShareRecord, Shared, Tally};
use super::needs::{count_copies, meets, writes_results_of};

pub struct Progress<'a> {
    pub journal: &'a Journal,
    pub delivery: &'a Delivery,
    shared: &'a Shared,
    /// The end offset of each input partition that has a leader.
    ends: BTreeMap<PartitionId, i64>,
    /// The results, each with the index of its sink and with its writer.
    results: Vec<(usize, &'a Journal, &'a Tally)>,
    /// Each with its topic.
    dead_letters: Vec<(&'a str, &'a Tally)>,
    retries: Vec<&'a Tally>,
}

impl<'a> Progress<'a> {
    pub fn new(
        journals: &'a [Journal],
        index: usize,
        shared: &'a Shared,
        ends: BTreeMap<PartitionId, i64>,
    ) -> Progress<'a> {
        let journal = &journals[index];
        let delivery = journal.delivery.as_ref().expect("only a program with a delivery is waited for");
        let lines = (0..delivery.to.len()).filter_map(|sink| Some((sink, journal, journal.lines(sink)?)));
        let (mut results, mut dead_letters, mut retries) = (Vec::from_iter(lines), Vec::new(), Vec::new());
        for (number, writer) in journals.iter().enumerate() {
            for (topic, tally) in writer
                .output
                .durable
                .iter()
                .filter(|(topic, _)| writes_results_of(journals, number, index, topic))
            {
                let sink = delivery.to.iter().position(|sink| sink.topic() == Some(topic));
                match journal.role_of(topic) {
                    PlaceRole::Results => results.extend(sink.map(|sink| (sink, writer, tally))),
                    PlaceRole::DeadLetters => dead_letters.push((&**topic, tally)),
                    PlaceRole::Retries => retries.push(tally),
                    PlaceRole::Other => {}
                }
            }
        }
        Progress { journal, delivery, shared, ends, results, dead_letters, retries }
    }

    /// Returns the inputs that the program has received and that `only` selects. A request that was not accepted
    /// needs its results only once it has one.
    pub fn inputs(&self) -> impl DoubleEndedIterator<Item = Message> {
        let requests = self.journal.requests.all.iter().filter(move |(message, request)| {
            request.is_selected && (request.is_accepted() || self.has_result(**message))
        });
        self.journal
            .input
            .required()
            .map(|(message, ..)| *message)
            .chain(requests.map(|(message, _)| *message))
    }

    pub fn has_result(&self, message: Message) -> bool {
        self.results.iter().any(|(.., tally)| tally.of(message).0 > 0)
    }

    fn counts(&self, message: Message) -> Counts {
        let mut counts = vec![0; self.delivery.to.len()];
        for (sink, writer, tally) in &self.results {
            let (count, kept) = tally.of(message);
            let by_run = kept.iter().filter_map(|result| Some((result.run?, result.fingerprint)));
            let may_be_redelivered = count > 1 && !self.delivery.distinct.contains(sink);
            counts[*sink] += count - if may_be_redelivered { writer.redelivered(message, by_run) } else { 0 };
        }
        for sink in (0..self.delivery.to.len()).filter(|sink| self.delivery.distinct.contains(sink)) {
            let tallies = self.results.iter().filter(|(other, ..)| *other == sink);
            let results = tallies.flat_map(|(.., tally)| tally.of(message).1);
            counts[sink] -= count_copies(results.map(|result| result.fingerprint));
        }
        counts
    }

    fn is_dead_letter(&self, message: Message) -> bool {
        self.dead_letters.iter().any(|(_, tally)| tally.of(message).0 > 0)
    }

    /// Returns whether an input has all its results, or a dead letter.
    pub fn is_resolved(&self, message: Message) -> bool {
        let found = self.counts(message);
        self.alternatives(message).any(|needed| meets(&found, needed)) || self.is_dead_letter(message)
    }

    /// Like [`Progress::is_resolved`], but false for an input without results that may still get some.
    pub fn is_complete(&self, message: Message) -> bool {
        let found = self.counts(message);
        self.alternatives(message).any(|needed| !is_nothing(needed) && meets(&found, needed))
            || self.alternatives(message).all(is_nothing)
            || self.is_dead_letter(message)
    }

    /// Returns whether the delivery accepts an input that ends without any result.
    pub fn may_lack_results(&self, message: Message) -> bool {
        self.delivery.expects_any
            || !self.journal.forbids_loss()
            || self.alternatives(message).any(is_nothing)
    }

    /// Returns whether a crash could no longer take a result that an input needs. After the run, `Results::secured_at`
    /// gives the time from which that was so.
    pub fn is_secured(&self, message: Message) -> bool {
        let mut found = self.counts(message);
        // A command shows its rows only when it runs, so none is known to be missing.
        for (count, sink) in found.iter_mut().zip(&self.delivery.to) {
            if matches!(sink, Sink::Command(_)) {
                *count = u64::MAX;
            }
        }

        self.alternatives(message).any(|needed| meets(&found, needed))
            || self.may_lack_results(message)
            || self.is_dead_letter(message)
            || self.retries.iter().any(|tally| tally.of(message).0 > 0)
    }

    fn alternatives(&self, message: Message) -> impl Iterator<Item = &[u64]> {
        self.journal.needs.of(&self.shared.names, message).iter().map(Vec::as_slice)
    }

    /// Returns the sinks and the topics of dead letters in which an input has results.
    pub fn places_of(&self, message: Message) -> Vec<String> {
        let has_result = |tally: &Tally| tally.of(message).0 > 0;
        let sinks = self.results.iter().filter(|(.., tally)| has_result(tally));
        let dead_letters = self.dead_letters.iter().filter(|(_, tally)| has_result(tally));
        let sinks = sinks.map(|(sink, ..)| self.delivery.place(*sink));
        sinks.chain(dead_letters.map(|(topic, _)| (*topic).to_owned())).collect()
    }

    /// Returns whether a result lacks an expected value. A row may still be updated, and a message be made again.
    pub fn has_wrong_field(&self) -> bool {
        self.delivery.fields.iter().any(|field| {
            let tallies = self.results.iter().filter(|(sink, ..)| *sink == field.sink);
            self.inputs().any(|message| {
                let results = tallies.clone().flat_map(|(.., tally)| tally.of(message).1);
                let contents = self.shared.contents.of(results.map(|result| result.fingerprint));
                let expected = field.values_of(self.shared.names.producer(message), message.number);
                lacking_value(&self.delivery.to[field.sink], &field.name, &contents, expected).is_some()
            })
        })
    }

    /// Returns whether all inputs but dead letters have equally many results, and some in every sink.
    pub fn is_uniform(&self) -> bool {
        let mut counts =
            self.inputs().filter(|input| !self.is_dead_letter(*input)).map(|input| self.counts(input));
        counts.next().is_some_and(|first| !first.contains(&0) && counts.all(|other| other == first))
    }

    /// Returns a number that grows whenever an input gets a result that it may need, or reaches another retry topic.
    pub fn count_results(&self) -> usize {
        let results = self.results.iter().map(|(.., tally)| tally.count_up_to(self.journal.needs.most));
        let detours = self.dead_letters.iter().map(|(_, tally)| tally).chain(&self.retries);
        results.chain(detours.map(|tally| tally.count_up_to(1))).sum()
    }

    /// Returns a number that changes with the committed offsets and with the state. They are the only signs of work
    /// that results do not show at once, and are ignored for other programs.
    pub fn version(&self) -> u64 {
        if self.delivery.state.is_empty()
            && self.delivery.commands().next().is_none()
            && !self.delivery.expects_any
        {
            return 0;
        }
        let offsets = self.ends.keys().filter_map(|at| self.journal.committed(*at)).map(i64::cast_unsigned);
        let lines = self.journal.external.values().map(|external| external.changes);
        let shares = self.journal.input.partitions.values().filter_map(|partition| partition.share.as_ref());
        let settled = shares.map(|records| records.values().filter(|it| it.is_settled()).count() as u64);
        offsets.chain(settled).chain(lines).fold(self.shared.acked_values.changes, u64::wrapping_add)
    }

    pub fn has_expected_state(&self) -> bool {
        self.delivery.to.iter().enumerate().all(|(index, sink)| {
            match (self.delivery.state.get(&self.delivery.place(index)), sink) {
                (None | Some(None), _) => true,
                (Some(expected), Sink::Topic(topic)) => self.shared.acked_values.state(topic) == *expected,
                (Some(expected), _) => {
                    self.journal.external.get(&index).is_some_and(|it| it.state == *expected)
                }
            }
        })
    }

    /// Returns the last activity of the program, or of another one that writes its results.
    pub fn last_activity(&self) -> SimTime {
        self.results
            .iter()
            .map(|(_, writer, _)| writer.last_activity)
            .fold(self.journal.last_activity, SimTime::max)
    }

    pub fn has_running_writer(&self) -> bool {
        self.results.iter().any(|(_, writer, _)| writer.latest.values().any(|run| writer.is_alive(*run)))
    }

    pub fn has_fetched_all(&self) -> bool {
        self.ends.iter().all(|(at, end)| self.journal.input.partition(*at).first_unfetched() >= *end)
    }

    /// Returns the time of the last Metadata response, if all that the program has yet to fetch is in partitions that
    /// were added after it.
    pub fn awaited_metadata(&self) -> Option<SimTime> {
        let journal = self.journal;
        let unfetched = self.ends.iter().filter(|(at, end)| {
            journal.input.partition(**at).first_unfetched() < **end && journal.committed(**at) < Some(**end)
        });
        let responses: Option<Vec<SimTime>> =
            unfetched.map(|(at, _)| Some(journal.undiscovered(*at)?.at.time)).collect();
        responses?.into_iter().max()
    }

    /// Returns whether the verdict can change if an input that has its results is processed again.
    pub fn minds_redelivery(&self) -> bool {
        self.journal.forbids_duplicates() || !self.delivery.state.is_empty()
    }

    /// Returns whether the group has yet to deliver an input: one that is not fetched, or lacks both result and commit.
    pub fn has_backlog(&self) -> bool {
        let journal = self.journal;
        let committed: BTreeMap<PartitionId, Option<i64>> =
            self.ends.keys().map(|at| (*at, journal.committed(*at))).collect();
        let is_passed = |partition: &PartitionId, offset: i64| {
            committed.get(partition).is_some_and(|c| *c > Some(offset))
                || journal.is_settled(*partition, offset)
        };
        let is_unfetched = |(at, end): (&PartitionId, &i64)| {
            let partition = journal.input.partition(*at);
            if partition.share.is_some() {
                return partition.first_unfetched() < *end;
            }
            let furthest = (0..journal.runs.len()).filter_map(|run| journal.input.reach(run, *at)).max();
            furthest.unwrap_or(0) < *end && !is_passed(at, end - 1)
        };
        let is_open = |(message, at, offset): &(Message, PartitionId, i64)| {
            !is_passed(at, *offset) && (self.minds_redelivery() || !self.is_resolved(*message))
        };
        self.ends.iter().any(is_unfetched) || journal.input.required().any(is_open)
    }

    /// Returns whether no partition has inputs that the program has yet to be given, for the first time or again.
    pub fn is_drained(&self, is_long_quiet: bool) -> bool {
        let journal = self.journal;
        let mut last_inputs: BTreeMap<PartitionId, (i64, Message)> = BTreeMap::new();
        for (message, partition, offset) in journal.input.required() {
            let last = last_inputs.entry(*partition).or_insert((*offset, *message));
            *last = (*last).max((*offset, *message));
        }
        self.ends.iter().filter(|(_, end)| **end > 0).all(|(partition, end)| {
            let has_reached_end = |run: usize| journal.input.reach(run, *partition) >= Some(*end);
            let (last, committed) = (last_inputs.get(partition), journal.committed(*partition));
            let is_finished = last.is_none_or(|(_, message)| self.is_resolved(*message));
            let input = journal.input.partition(*partition);
            if let Some(records) = &input.share {
                let is_settled =
                    input.is_fetched_up_to(*end) && records.values().all(ShareRecord::is_settled);
                return is_settled && (is_finished || is_long_quiet);
            }

            let is_committed = committed >= Some(*end)
                || last.is_some_and(|(offset, _)| committed > Some(*offset))
                    && (0..journal.runs.len()).any(has_reached_end);
            // An instance that began beyond the last input will make no result for it.
            let has_last = |run: usize| {
                let mut copies = last.into_iter().flat_map(|(_, message)| journal.input.copies(*message));
                copies.any(|(.., copy)| copy.acts.iter().any(|act| act.run == run))
            };
            let is_done = |run: &usize| {
                journal.is_alive(*run) && has_reached_end(*run) && (is_finished || !has_last(*run))
            };
            is_committed && is_finished
                || is_long_quiet && (is_committed || journal.latest.values().any(is_done))
        })
    }
}

fn is_nothing(needed: &[u64]) -> bool {
    needed.iter().all(|count| *count == 0)
}
