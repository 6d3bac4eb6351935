//! `CommittedOffsetMonotonic` for clients that may commit any offset, so that the order of their commits proves nothing.
//!
//! The violation is then that a coordinator returns an offset which an acknowledged commit had replaced. An offset counts
//! as replaced only while no request that could bring it back is unaccounted for.

use std::collections::BTreeMap;
use std::sync::Arc;

use wire::TopicPartition;
use wire::sans_io::ConnId;
use wire::sorted::SortedMap;

use crate::evidence::clock::{Clock, Stamp};
use crate::{Checker, Detail, Observation, Violation};

/// A request to a group's coordinator, and its response.
#[derive(Clone, Debug)]
pub struct Call {
    pub client: Arc<str>,
    /// With the number of the client's start, since each start numbers its connections anew.
    pub connection: (usize, ConnId),
    pub broker: i32,
    pub sent: Stamp,
    pub answered: Stamp,
}

#[derive(Clone, Debug, Default)]
pub struct ReturnedOffsets {
    partitions: SortedMap<(Arc<str>, TopicPartition), Offsets>,
    regressions: Vec<Regression>,
}

#[derive(Clone, Debug, Default)]
struct Offsets {
    /// The number of requests for each offset that were not acknowledged. They can take effect at any time.
    doubtful: BTreeMap<i64, u64>,
    /// The offsets that may be the committed one, with the time of their acknowledgement.
    current: BTreeMap<i64, Stamp>,
    /// The commit that replaced each earlier offset, with its own offset.
    replaced: BTreeMap<i64, (Call, i64)>,
}

#[derive(Clone, Debug)]
struct Regression {
    group: Arc<str>,
    partition: TopicPartition,
    commit: (Call, i64),
    returned: (Call, i64),
    /// A coordinator that was replaced returns old offsets until it learns of that, as in Kafka. The broker is known
    /// to be the current coordinator if it has acknowledged the newer commit itself, or if it goes on to acknowledge a
    /// commit on the same connection.
    is_from_coordinator: bool,
}

impl ReturnedOffsets {
    pub fn on_commit_sent(&mut self, group: &Arc<str>, offsets: &[(TopicPartition, i64)]) {
        for (partition, offset) in offsets {
            let known = self.partitions.entry((group.clone(), partition.clone())).or_default();
            *known.doubtful.entry(*offset).or_default() += 1;
            known.replaced.remove(offset);
        }
    }

    /// Handles the acknowledged offsets of a commit outside a transaction.
    pub fn on_committed(&mut self, call: &Call, group: &Arc<str>, offsets: &[(TopicPartition, i64)]) {
        for &(ref partition, offset) in offsets {
            let Offsets { doubtful, current, replaced } =
                self.partitions.entry((group.clone(), partition.clone())).or_default();
            if let Some(count) = doubtful.remove(&offset).filter(|count| *count > 1) {
                doubtful.insert(offset, count - 1);
            }
            current.insert(offset, call.answered);
            current.retain(|other, acked| {
                if *acked < call.sent && !doubtful.contains_key(other) {
                    replaced.insert(*other, (call.clone(), offset));
                }
                *acked >= call.sent
            });
        }

        for regression in self.regressions.iter_mut().filter(|it| it.group == *group && !offsets.is_empty()) {
            let (earlier, _) = &regression.returned;
            regression.is_from_coordinator |=
                earlier.client == call.client && earlier.connection == call.connection;
        }
    }

    /// Handles the response to an OffsetFetch request.
    pub fn on_returned(&mut self, call: &Call, group: &Arc<str>, offsets: &[(TopicPartition, i64)]) {
        // The offset -1 says that there is none, which is also the state after an expiry or a deletion.
        for (partition, offset) in offsets.iter().filter(|(_, offset)| *offset >= 0) {
            let Some(known) = self.partitions.get_mut(&(group.clone(), partition.clone())) else { continue };
            let replacement = known.replaced.get(offset).filter(|(commit, _)| commit.answered < call.sent);
            let Some(commit) = replacement.cloned() else { continue };

            known.replaced.remove(offset);
            self.regressions.push(Regression {
                group: group.clone(),
                partition: partition.clone(),
                is_from_coordinator: commit.0.broker == call.broker,
                commit,
                returned: (call.clone(), *offset),
            });
        }
    }

    /// Returns the violations in the groups whose commits are all known.
    pub fn violations(&self, clock: &Clock, is_known: impl Fn(&str) -> bool) -> Vec<Violation> {
        let proven = self.regressions.iter().filter(|it| it.is_from_coordinator && is_known(&it.group));
        proven.map(|regression| regression.describe(clock)).collect()
    }
}

impl Regression {
    fn describe(&self, clock: &Clock) -> Violation {
        let Regression { group, partition, commit, returned, .. } = self;
        let clause = |(call, offset): &(Call, i64), verb: &str| {
            let at = clock.format(call.answered.time);
            format!("broker-{} {verb} offset {offset} to {} at {at}", call.broker, call.client)
        };
        let text = format!(
            "A commit of group {group} in {partition} is lost. {}, and {}.",
            clause(commit, "acknowledged"),
            clause(returned, "returned the older")
        );

        let span = commit.0.sent.time..returned.0.answered.time;
        Observation::new(Checker::CommittedOffsetMonotonic, text)
            .with(Detail::LostCommit { group: group.clone(), span })
            .on_partition(&partition.topic, partition.partition)
    }
}
