//! Finds the results for a message.
//!
//! A check of outside clients has hundreds of thousands of messages, so only an index is kept. A [`Trace`] is put together
//! when it is needed.

use std::collections::BTreeSet;

use checkers::history::Message;
use wire::TopicPartition;

use crate::verdict::case::Case;
use crate::verdict::journal::{Act, Stamp};
use crate::verdict::log::{Fate, PackedId, SendId, acked_offset, sends};
use crate::verdict::needs::{count_copies, writes_results_of};

/// The form of the results in a place.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Medium {
    #[default]
    Record,
    /// A line on the program's standard output.
    Line,
    /// A line of a results command.
    Row { is_only_command: bool },
    /// A request that a stub has answered with success.
    Request,
}

impl Medium {
    /// Returns whether the journal shows each attempt of a run to make such a result.
    pub fn is_own_act(self) -> bool {
        matches!(self, Medium::Record | Medium::Line)
    }

    pub fn verb(self) -> &'static str {
        if self == Medium::Line { "printed" } else { "produced" }
    }
}

/// One result.
#[derive(Clone, Debug)]
pub(super) struct Outcome {
    /// `None` unless a run of this program is known to have made it.
    pub act: Option<Act>,
    pub send: Option<SendId>,
    /// `None` unless it is a record.
    pub place: Option<(TopicPartition, i64)>,
    /// The time at which any program sent or printed it. A row has none.
    pub at: Option<Stamp>,
    pub fingerprint: u64,
    /// The position of a line or a request among all in its place, from 1.
    pub number: usize,
}

/// Everything about the results for one message in one place.
#[derive(Clone, Debug, Default)]
pub(super) struct Trace {
    /// In the order in which they were sent. Of lines and requests there are only the first ones.
    pub results: Vec<Outcome>,
    pub count: u64,
    /// The program's own attempts to write a result, in order.
    pub sends: Vec<SendId>,
    /// The attempts of other programs on its behalf, in order.
    pub relayed: Vec<SendId>,
    pub medium: Medium,
    /// Whether an attempt may have written a result that the final read cannot show.
    pub is_uncertain: bool,
}

impl Trace {
    /// Returns how many results equal an earlier one.
    pub fn copies(&self) -> u64 {
        // A record that no known request has written has no fingerprint.
        let known = self.results.iter().filter(|result| result.place.is_none() || result.at.is_some());
        count_copies(known.map(|result| result.fingerprint))
    }

    pub fn lacks_result(&self) -> bool {
        self.count == 0 && !self.is_uncertain
    }
}

/// The traces of all messages that results or attempts name.
pub(super) struct Traces<'a, K> {
    case: Case<'a>,
    pub medium: Medium,
    /// The journal of another program that writes the topic, if this one never does.
    pub relay: Option<usize>,
    /// Sorted.
    mentions: Vec<(K, Mention<'a>)>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Mention<'a> {
    Record(&'a TopicPartition, i64),
    /// The first send that was acknowledged at an offset which has been removed since.
    Removed(PackedId, i64),
    Send(PackedId),
    /// All results for a message in the sink with this index, which is no topic.
    Lines(usize, Message),
}

impl<'a, K: Ord> Traces<'a, K> {
    pub fn of(&self, name: &K) -> Trace {
        let rest = &self.mentions[self.mentions.partition_point(|(known, _)| known < name)..];
        let count = rest.iter().take_while(|(known, _)| known == name).count();
        self.assemble(&rest[..count])
    }

    pub fn all(&self) -> impl Iterator<Item = Trace> {
        self.mentions.chunk_by(|one, next| one.0 == next.0).map(|mentions| self.assemble(mentions))
    }

    pub fn contains(&self, name: &K) -> bool {
        self.mentions.binary_search_by(|(known, _)| known.cmp(name)).is_ok()
    }

    pub fn is_empty(&self) -> bool {
        self.mentions.is_empty()
    }

    fn assemble(&self, mentions: &[(K, Mention<'a>)]) -> Trace {
        let case = &self.case;
        let outcome = |origin: Option<SendId>, partition: &TopicPartition, offset: i64| {
            let send = origin.filter(|id| id.journal == case.index);
            Outcome {
                act: send.map(|id| case.attempt(id).act),
                send,
                place: Some((partition.clone(), offset)),
                at: origin.map(|id| case.attempt(id).act.at),
                fingerprint: origin.map_or(0, |id| case.record(id).fingerprint),
                number: 0,
            }
        };
        let mut trace = Trace { medium: self.medium, ..Trace::default() };
        for (_, mention) in mentions {
            match *mention {
                Mention::Record(partition, offset) => {
                    let origin = case.placement.origin(case.log, partition, offset);
                    trace.results.push(outcome(origin, partition, offset));
                }
                Mention::Removed(id, offset) => {
                    let id = id.unpack();
                    trace.results.push(outcome(Some(id), &case.attempt(id).partition, offset));
                }
                Mention::Send(id) if id.unpack().journal == case.index => trace.sends.push(id.unpack()),
                Mention::Send(id) => trace.relayed.push(id.unpack()),
                Mention::Lines(sink, message) => {
                    let (count, lines) =
                        case.journal.lines(sink).expect("the mention is from there").of(message);
                    let results = lines.iter().map(|line| Outcome {
                        act: line.run.map(|run| Act { run, at: line.at }),
                        send: None,
                        place: None,
                        at: (!matches!(self.medium, Medium::Row { .. })).then_some(line.at),
                        fingerprint: line.fingerprint,
                        number: line.number,
                    });
                    return Trace { results: results.collect(), count, ..trace };
                }
            }
        }
        trace.count = trace.results.len() as u64;
        trace.is_uncertain =
            trace.sends.iter().chain(&trace.relayed).any(|id| case.placement.fate(*id) == Fate::Unknown);
        trace.results.sort_by_key(|result| result.at);
        trace.relayed.sort_by_key(|id| case.attempt(*id).act.at);
        trace.sends.sort_by_key(|id| case.attempt(*id).act.at);
        trace
    }
}

impl<'a> Case<'a> {
    /// Collects the results in a sink that is no topic.
    pub(super) fn line_traces(&self, sink: usize, medium: Medium) -> Traces<'a, Message> {
        let messages = self.journal.lines(sink).into_iter().flat_map(|lines| lines.messages());
        let mentions = messages.map(|message| (message, Mention::Lines(sink, message))).collect();
        Traces { case: *self, medium, relay: None, mentions }
    }

    /// Returns whether a record of the log was written by the program, or on its behalf.
    pub(super) fn is_own_record(&self, partition: &TopicPartition, offset: i64) -> bool {
        match self.placement.origin(self.log, partition, offset) {
            Some(id) => writes_results_of(self.journals, id.journal, self.index, &partition.topic),
            None => !self.cluster.has_simulated_writer(&partition.topic),
        }
    }

    /// Collects the results in a topic. `names_of` takes a record's fingerprint and the messages in it.
    pub(super) fn traces<K: Ord>(
        &self,
        topic: &str,
        names_of: &dyn Fn(u64, &[Message]) -> Vec<K>,
    ) -> Traces<'a, K> {
        let writers = (0..self.journals.len())
            .filter(|writer| writes_results_of(self.journals, *writer, self.index, topic));
        let sends = writers.flat_map(|writer| sends(writer, &self.journals[writer]));
        let sends = sends.filter(|(_, attempt, _)| *attempt.partition.topic == *topic);
        let relay = sends
            .clone()
            .map(|(id, ..)| id.journal)
            .min_by_key(|writer| *writer != self.index)
            .filter(|writer| *writer != self.index);
        // Of the other topics of outside clients, only the acknowledgements are known.
        let is_unread = self.names.ids().is_some() && !self.journal.is_result_topic(topic);
        let mut mentions = Vec::with_capacity(self.log.records(topic).count() + sends.clone().count());
        let mut add = |fingerprint, names: &[Message], mention| {
            mentions.extend(names_of(fingerprint, names).into_iter().map(|name| (name, mention)));
        };
        for (partition, offset, record) in self.log.records(topic) {
            if self.is_own_record(partition, offset) {
                add(record.fingerprint, record.names(), Mention::Record(partition, offset));
            }
        }
        let mut removed = BTreeSet::new();
        for (id, attempt, record) in sends {
            add(record.fingerprint, &record.names, Mention::Send(PackedId::new(id)));
            let offset = match self.placement.fate(id) {
                Fate::Removed(offset) => Some(offset),
                _ => acked_offset(id, attempt)
                    .filter(|_| is_unread && self.journal.output.is_confirmed(attempt)),
            };
            if let Some(offset) = offset
                && removed.insert((&attempt.partition, offset))
            {
                add(record.fingerprint, &record.names, Mention::Removed(PackedId::new(id), offset));
            }
        }
        mentions.sort_unstable();
        Traces { case: *self, medium: Medium::Record, relay, mentions }
    }
}
