//! `CommittedOffsetMonotonic` from frames: a coordinator returns an offset that an acknowledged commit had replaced.
//!
//! A program may commit any offset, so the order of its commits proves nothing. An offset counts as replaced only while
//! no request that could bring it back is unaccounted for.

use std::collections::BTreeMap;
use std::sync::Arc;

use wire::sorted::SortedMap;
use wire::{ErrorCode, TopicPartition};

use super::ClusterEvidence;
use super::case::ProgramFinding;
use super::journal::{Exchange, Stamp};
use super::reads::subject;
use crate::Checker;
use crate::mistake::Mistake;

/// The commits of all programs.
#[derive(Clone, Debug, Default)]
pub struct Commits {
    partitions: SortedMap<(Arc<str>, TopicPartition), Offsets>,
    regressions: Vec<Regression>,
}

#[derive(Clone, Debug, Default)]
struct Offsets {
    /// The number of requests for each offset that were not acknowledged. They can take effect at any time.
    doubtful: BTreeMap<i64, u64>,
    /// The offsets that may be the committed one, with the time of their acknowledgement.
    current: BTreeMap<i64, Stamp>,
    /// The commit that replaced each earlier offset.
    replaced: BTreeMap<i64, Sighting>,
}

/// An offset in a response to a process.
#[derive(Clone, Debug)]
struct Sighting {
    process: Arc<str>,
    exchange: Exchange,
    offset: i64,
}

#[derive(Clone, Debug)]
struct Regression {
    group: Arc<str>,
    partition: TopicPartition,
    commit: Sighting,
    returned: Sighting,
    /// A coordinator that was replaced returns old offsets until it learns of that, as in Kafka. It is none if it has
    /// acknowledged the newer commit itself, or if it goes on to acknowledge a commit on the same connection.
    is_from_coordinator: bool,
}

impl Commits {
    pub fn on_request(&mut self, group: &Arc<str>, offsets: &[(TopicPartition, i64)]) {
        for (partition, offset) in offsets {
            let known = self.partitions.entry((group.clone(), partition.clone())).or_default();
            *known.doubtful.entry(*offset).or_default() += 1;
            known.replaced.remove(offset);
        }
    }

    /// Handles the response to a commit of `offsets` outside a transaction.
    pub fn on_response(
        &mut self,
        process: &Arc<str>,
        exchange: Exchange,
        group: &Arc<str>,
        offsets: &[(TopicPartition, i64)],
        errors: &[(TopicPartition, ErrorCode)],
    ) {
        for (partition, _) in errors.iter().filter(|(_, error)| error.is_none()) {
            let Some(&(_, offset)) = offsets.iter().find(|(sent, _)| sent == partition) else { continue };
            let Offsets { doubtful, current, replaced } =
                self.partitions.entry((group.clone(), partition.clone())).or_default();
            if let Some(count) = doubtful.remove(&offset).filter(|count| *count > 1) {
                doubtful.insert(offset, count - 1);
            }
            current.insert(offset, exchange.answered.at);
            current.retain(|other, acked| {
                if *acked < exchange.sent && !doubtful.contains_key(other) {
                    replaced.insert(*other, Sighting { process: process.clone(), exchange, offset });
                }
                *acked >= exchange.sent
            });
            for Regression { group: of, returned, is_from_coordinator, .. } in &mut self.regressions {
                let place = |exchange: &Exchange| (exchange.answered.run, exchange.conn);
                *is_from_coordinator |= of == group
                    && returned.process == *process
                    && place(&returned.exchange) == place(&exchange);
            }
        }
    }

    /// Handles the response to an OffsetFetch request.
    pub(crate) fn on_fetched(
        &mut self,
        process: &Arc<str>,
        exchange: Exchange,
        group: &Arc<str>,
        offsets: &[(TopicPartition, i64)],
    ) {
        // The offset -1 says that there is none, which is also the state after an expiry or a deletion.
        for (partition, offset) in offsets.iter().filter(|(_, offset)| *offset >= 0) {
            let Some(known) = self.partitions.get_mut(&(group.clone(), partition.clone())) else { continue };
            let is_earlier = |commit: &&Sighting| commit.exchange.answered.at < exchange.sent;
            let Some(commit) = known.replaced.get(offset).filter(is_earlier).cloned() else { continue };
            known.replaced.remove(offset);
            self.regressions.push(Regression {
                group: group.clone(),
                partition: partition.clone(),
                is_from_coordinator: commit.exchange.broker == exchange.broker,
                commit,
                returned: Sighting { process: process.clone(), exchange, offset: *offset },
            });
        }
    }

    pub fn findings(&self, cluster: &dyn ClusterEvidence) -> Vec<ProgramFinding> {
        let proven = self
            .regressions
            .iter()
            .filter(|found| found.is_from_coordinator && cluster.sees_all_commits(&found.group));
        let finding = |Regression { group, partition, commit, returned, .. }: &Regression| {
            let clause = |Sighting { process, exchange, offset }: &Sighting, verb: &str| {
                let (broker, at) = (exchange.broker, cluster.format_time(exchange.answered.at.time));
                format!("broker-{broker} {verb} offset {offset} to {process} at {at}")
            };
            let facts = format!(
                "{}, and {}.",
                clause(commit, "acknowledged"),
                clause(returned, "returned the older")
            );
            let headline = format!("A commit of group {group} in {partition} is lost.");
            let between = commit.exchange.sent.time..returned.exchange.answered.at.time;
            let exemption = cluster.offsets_loss(group, between);
            let explanation = Mistake::Cluster.because(facts).allowed_by(exemption);
            explanation.finding(Checker::CommittedOffsetMonotonic, subject(partition), &headline)
        };
        proven.map(finding).collect()
    }
}
