//! Messages that were sent or consumed more than once: the evidence for duplicates and for positions that jump.

use std::collections::{BTreeMap, VecDeque};
use std::ops::{Range, RangeInclusive};
use std::sync::Arc;

use client::ResetReason;
use wire::sorted::{SortedMap, SortedSet};
use world::SimTime;

use super::Exemption;
use super::clock::Moment;
use crate::history::{Bits, Message, PartitionIndex};

/// The number of resets that are kept for a consumer and a partition. The next poll follows its reset at once.
const KEPT_RESETS: usize = 4;

/// Messages of an idempotent producer that a leader could not recognize when they arrived again.
#[derive(Clone, Debug)]
pub struct Unrecognized {
    pub partition: PartitionIndex,
    /// The first of the messages.
    pub first: Message,
    /// Messages that the producer created later are not affected.
    pub until: Moment,
    /// The reason why the leader had no state for them.
    pub exemption: Exemption,
}

/// A change of a consumer's position that the log forced on it.
#[derive(Clone, Copy, Debug)]
pub struct Reset {
    /// The position before.
    pub from: i64,
    /// The position after.
    pub to: i64,
    /// `OutOfRange` or `Truncation`.
    pub reason: ResetReason,
    pub at: SimTime,
}

/// The times in which the batches were first sent that a leader could not recognize, and the reason.
type UnrecognizedBatches = (RangeInclusive<SimTime>, Exemption);

/// The time from which a group consumes records again, and the reason.
type Reread = (Moment, Exemption);

/// The retries, commands and resets of a run.
#[derive(Clone, Debug, Default)]
pub struct Resends {
    /// By producer: the messages that it sent more than once.
    retried: Vec<Bits>,
    /// By producer: the messages of batches that were split. The rejected attempt was not appended, so a split explains
    /// a wrong order but no duplicate.
    split: SortedMap<u32, Bits>,
    unrecognized: Vec<Unrecognized>,
    /// The same for programs and commands, whose messages have no numbers. By partition and producer id.
    unrecognized_batches: BTreeMap<(PartitionIndex, i64), Vec<UnrecognizedBatches>>,
    /// The offsets that were acknowledged to commands, as ends by partition and start.
    by_command: BTreeMap<(PartitionIndex, i64), i64>,
    /// Topics to which a command sent records without learning their offsets.
    by_command_without_offsets: SortedSet<Arc<str>>,
    resets: BTreeMap<(usize, PartitionIndex), VecDeque<Reset>>,
    /// By group and topic: the last event of each kind that made the group consume the topic's records again.
    rereads: SortedMap<(Arc<str>, Arc<str>), Vec<Reread>>,
}

impl Resends {
    /// Records that a producer will send these messages again.
    pub fn retried(&mut self, producer: u32, numbers: impl Iterator<Item = u32>) {
        let index = producer as usize;
        if index >= self.retried.len() {
            self.retried.resize_with(index + 1, Bits::default);
        }
        numbers.for_each(|number| _ = self.retried[index].add(number));
    }

    /// Returns whether the producer sent this message more than once.
    pub(crate) fn was_retried(&self, message: Message) -> bool {
        self.retried.get(message.client as usize).is_some_and(|bits| bits.has(message.number))
    }

    /// Records that a producer will send these messages again in smaller batches.
    pub fn split(&mut self, producer: u32, numbers: impl Iterator<Item = u32>) {
        let split = self.split.entry(producer).or_default();
        numbers.for_each(|number| _ = split.add(number));
    }

    /// Returns whether this message was in a batch that was split.
    pub(crate) fn was_split(&self, message: Message) -> bool {
        self.split.get(&message.client).is_some_and(|bits| bits.has(message.number))
    }

    /// Records messages that a leader could not recognize.
    pub(crate) fn add_unrecognized(&mut self, new: Unrecognized) {
        let is_same = |known: &&mut Unrecognized| {
            (known.partition, known.first.client, known.exemption.kind)
                == (new.partition, new.first.client, new.exemption.kind)
                && known.until.follows(new.first)
        };
        match self.unrecognized.iter_mut().rfind(is_same) {
            Some(known) => {
                known.first = known.first.min(new.first);
                if new.until.at > known.until.at {
                    known.until = new.until;
                }
            }
            None => self.unrecognized.push(new),
        }
    }

    /// Returns why a leader did not recognize a retried message; in any partition if none is given.
    pub(crate) fn unrecognized_exemption(
        &self,
        message: Message,
        partition: Option<PartitionIndex>,
    ) -> Option<&Exemption> {
        let covers = |known: &&Unrecognized| {
            partition.is_none_or(|partition| partition == known.partition)
                && known.first.client == message.client
                && known.first.number <= message.number
                && known.until.follows(message)
        };
        self.unrecognized.iter().rfind(covers).map(|known| &known.exemption)
    }

    /// Records that a leader could not recognize the batches that a program or a command first sent in a period.
    pub(crate) fn add_unrecognized_batches(
        &mut self,
        producer: (PartitionIndex, i64),
        sent: RangeInclusive<SimTime>,
        exemption: Exemption,
    ) {
        self.unrecognized_batches.entry(producer).or_default().push((sent, exemption));
    }

    /// Returns why a leader did not recognize the retry of such a batch that was first `sent` at that time.
    pub(crate) fn unrecognized_batch(
        &self,
        producer: (PartitionIndex, i64),
        sent: SimTime,
    ) -> Option<&Exemption> {
        let known = self.unrecognized_batches.get(&producer)?;
        known.iter().rfind(|(period, _)| period.contains(&sent)).map(|(_, exemption)| exemption)
    }

    /// Records the offsets at which a command's records were acknowledged.
    pub(crate) fn acked_to_command(&mut self, at: PartitionIndex, offsets: Range<i64>) {
        match self.by_command.range_mut((at, i64::MIN)..=(at, offsets.start)).next_back() {
            Some((_, end)) if *end >= offsets.start => *end = offsets.end.max(*end),
            _ => _ = self.by_command.insert((at, offsets.start), offsets.end),
        }
    }

    /// Records that a command's records may be in a topic at unknown offsets.
    pub(crate) fn sent_by_command_without_offsets(&mut self, topic: &Arc<str>) {
        self.by_command_without_offsets.insert(topic.clone());
    }

    /// Returns the offsets that were acknowledged to commands.
    pub(crate) fn command_offsets(&self) -> impl Iterator<Item = (PartitionIndex, Range<i64>)> {
        self.by_command.iter().map(|((at, start), end)| (*at, *start..*end))
    }

    /// Returns whether a command's records may be in a topic at unknown offsets.
    pub(crate) fn has_command_records_without_offsets(&self, topic: &str) -> bool {
        self.by_command_without_offsets.contains(topic)
    }

    /// Records a reset of a consumer's position.
    pub fn reset(&mut self, client: usize, at: PartitionIndex, reset: Reset) {
        let resets = self.resets.entry((client, at)).or_default();
        resets.push_front(reset);
        resets.truncate(KEPT_RESETS);
    }

    /// Returns a consumer's recent resets in a partition, newest first.
    pub fn resets(&self, client: usize, at: PartitionIndex) -> impl Iterator<Item = &Reset> {
        self.resets.get(&(client, at)).into_iter().flatten()
    }

    /// Records that a group will consume records of a topic again.
    pub fn reread(&mut self, group: Arc<str>, topic: Arc<str>, now: Moment, exemption: Exemption) {
        let known = self.rereads.entry((group, topic)).or_default();
        known.retain(|(_, earlier)| earlier.kind != exemption.kind);
        known.push((now, exemption));
    }

    /// Returns the reasons why a group may have consumed a message twice, oldest first. An unknown message counts as old.
    pub(crate) fn reread_exemptions(
        &self,
        group: &str,
        topic: &str,
        message: Option<Message>,
    ) -> impl Iterator<Item = &Exemption> {
        let known = self.rereads.get(&(group.into(), topic.into())).into_iter().flatten();
        known
            .filter(move |(moment, _)| message.is_none_or(|message| moment.follows(message)))
            .map(|(_, exemption)| exemption)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ExemptionKind;
    use crate::evidence::clock::Clock;
    use crate::history::History;

    #[test]
    fn only_messages_between_the_refused_batch_and_the_restart_are_unrecognized() {
        let (mut resends, mut clock, mut history) =
            (Resends::default(), Clock::default(), History::default());
        let (partition, other) = (history.partition("t", 0), history.partition("t", 1));
        clock.created(0, 20);
        clock.created(1, 20);
        let exemption = ExemptionKind::LastBatchOnly.because(String::new());
        let first = Message { client: 0, number: 10 };
        resends.add_unrecognized(Unrecognized { partition, first, until: clock.moment(), exemption });
        let covered = |client, number, at| {
            resends.unrecognized_exemption(Message { client, number }, Some(at)).is_some()
        };
        assert!(covered(0, 10, partition) && covered(0, 19, partition));
        assert!(!covered(0, 9, partition) && !covered(0, 20, partition));
        assert!(!covered(1, 15, partition) && !covered(0, 15, other));
    }

    #[test]
    fn adjacent_batches_of_commands_are_one_range() {
        let mut resends = Resends::default();
        let at = History::default().partition("t", 0);
        [0..5, 5..9, 12..13].into_iter().for_each(|offsets| resends.acked_to_command(at, offsets));
        assert_eq!(resends.command_offsets().map(|(_, offsets)| offsets).collect::<Vec<_>>(), [0..9, 12..13]);
    }
}
