//! Chooses the brokers from which a [`Snapshot`] is polled, so that it has no stale metadata.
//!
//! A broker responds from its own metadata cache:
//!
//! 1. Broker 1 is paused. The controller fences it, and removes it from the ISRs.
//! 2. Broker 1 resumes, and serves a request before it has fetched those changes.
//! 3. Its response has the full ISRs, so an expectation that it has rejoined them holds too early.
//!
//! So a broker that was started or resumed is left out until its metadata offset has reached that of a broker that is
//! current, or else the quorum's high watermark. ApiVersions has the offset of the cache, as `FinalizedFeaturesEpoch`
//! (`KRaftMetadataCache.features`). DescribeQuorum shows only what a broker has fetched, which it applies later.
//! No link between Apache Kafka's nodes can be cut, so a broker that has caught up stays current while it runs.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use client::admin::AdminResult;
use scenario::Scenario;
use server::Clock;
use server::network::Network;
use sim::runner::environment::ConditionInputs;
use wire::sorted::SortedSet;

use crate::admin::AdminSession;
use crate::snapshot::Snapshot;
use crate::{lock, polling};

/// How long a snapshot waits if no broker is current. A resumed broker needs a round trip, or a heartbeat if it was fenced.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(5);
const CATCH_UP_POLL_INTERVAL: Duration = Duration::from_millis(50);

pub(crate) struct Poller {
    scenario: Arc<Scenario>,
    network: Arc<Network>,
    clock: Clock,
    /// The brokers that have caught up since they were last started or resumed.
    caught_up: Mutex<SortedSet<i32>>,
    /// The highest metadata offset of any snapshot.
    newest_offset: Mutex<Option<i64>>,
}

impl Poller {
    pub(crate) fn new(scenario: Arc<Scenario>, network: Arc<Network>, clock: Clock) -> Poller {
        Poller { scenario, network, clock, caught_up: Mutex::default(), newest_offset: Mutex::default() }
    }

    /// Leaves a node out until it has caught up. Must be called before the node starts or resumes.
    pub(crate) fn mark_stale(&self, name: &str) {
        let node = self.scenario.cluster.nodes.iter().find(|node| node.name == name);
        lock(&self.caught_up).remove(&node.expect("callers pass the name of a scenario's node").id);
    }

    /// Polls the current brokers among the nodes in `running`. `is_listening` takes the name of a broker.
    pub(crate) fn snapshot(
        &self,
        inputs: &ConditionInputs,
        running: &SortedSet<i32>,
        is_listening: impl Fn(&str) -> bool,
    ) -> Snapshot {
        let nodes = self.scenario.cluster.nodes.iter();
        let brokers: Vec<_> = nodes.filter(|node| node.broker && running.contains(&node.id)).collect();
        let current = self.current(running);
        let behind = brokers.iter().filter(|node| !current.contains(&node.id) && is_listening(&node.name));
        let behind: SortedSet<i32> = behind.map(|node| node.id).collect();
        let has_quorum = self.has_quorum(running);

        let polled = if behind.is_empty() {
            current
        } else if !current.is_empty() {
            self.compare_with_current(&behind, &current);
            self.current(running)
        } else if has_quorum {
            self.await_high_watermark(&behind);
            self.current(running)
        } else {
            // Nothing is committed without a quorum, and nobody reports a high watermark. The best that can be had is
            // metadata that is no older than an earlier snapshot.
            let newest = lock(&self.newest_offset).unwrap_or(0);
            self.at_or_past(newest, &behind, &current)
        };
        if polled.is_empty() {
            return Snapshot { awaits_metadata: has_quorum && !brokers.is_empty(), ..Snapshot::default() };
        }

        let snapshot = polling::snapshot(&self.session(&polled), inputs, &polled);
        let mut newest = lock(&self.newest_offset);
        *newest = snapshot.metadata_offset.max(*newest);
        snapshot
    }

    /// Returns the id of the quorum's leader. This blocks while there is none.
    pub(crate) fn quorum_leader(&self, running: &SortedSet<i32>) -> Option<i32> {
        // Even a stale broker forwards the request to the controllers.
        let current = self.current(running);
        let brokers = if current.is_empty() { running } else { &current };
        Some(polling::describe_quorum(&self.session(brokers))?.leader)
    }

    fn current(&self, running: &SortedSet<i32>) -> SortedSet<i32> {
        lock(&self.caught_up).iter().copied().filter(|id| running.contains(id)).collect()
    }

    fn has_quorum(&self, running: &SortedSet<i32>) -> bool {
        let voters = || self.scenario.cluster.nodes.iter().filter(|node| node.voter);
        voters().filter(|node| running.contains(&node.id)).count() * 2 > voters().count()
    }

    fn session(&self, brokers: &SortedSet<i32>) -> AdminSession {
        polling::session(&self.scenario, &self.network, self.clock, brokers)
    }

    /// Admits the brokers in `behind` that have reached the metadata offset of those in `current`.
    fn compare_with_current(&self, behind: &SortedSet<i32>, current: &SortedSet<i32>) {
        let mut offset = None;
        let mut listed = SortedSet::new();
        let asked = self.session(current).run(&mut |result, admin, now| match result {
            None => {
                admin.describe_features(now, None);
                admin.describe_cluster(now, false);
            }
            Some(AdminResult::Features(Ok(features))) => offset = features.epoch,
            // The admin client has no address for a fenced broker, and would wait for one.
            Some(AdminResult::Cluster(Ok(cluster))) => {
                listed = cluster.nodes.iter().map(|node| node.id).filter(|id| behind.contains(id)).collect();
            }
            Some(_) => {}
        });

        let Some(offset) = asked.ok().and(offset) else { return self.await_high_watermark(behind) };
        let admitted = self.at_or_past(offset, &listed, current);
        lock(&self.caught_up).extend(admitted);
    }

    /// Waits until a broker in `behind` has applied everything that is committed now, and admits it.
    fn await_high_watermark(&self, behind: &SortedSet<i32>) {
        let quorum = polling::describe_quorum(&self.session(behind));
        // A new leader of the quorum has no high watermark at first.
        let Some(quorum) = quorum.filter(|quorum| quorum.high_watermark > 0) else { return };

        let started = Instant::now();
        loop {
            let admitted = self.at_or_past(quorum.high_watermark - 1, behind, behind);
            if !admitted.is_empty() || started.elapsed() >= CATCH_UP_TIMEOUT {
                return lock(&self.caught_up).extend(admitted);
            }
            std::thread::sleep(CATCH_UP_POLL_INTERVAL);
        }
    }

    /// Returns the `brokers` that have applied the record at `offset`. The client may bootstrap from `others` too.
    fn at_or_past(&self, offset: i64, brokers: &SortedSet<i32>, others: &SortedSet<i32>) -> SortedSet<i32> {
        let session = self.session(&brokers.iter().chain(others).copied().collect());
        let has_applied = |broker: &i32| polling::metadata_offset(&session, *broker) >= Some(offset);
        brokers.iter().copied().filter(has_applied).collect()
    }
}

#[cfg(test)]
mod tests;
