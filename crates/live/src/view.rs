//! The [`View`] on which expectations are evaluated for real nodes.

use broker_core::event::PartitionState;
use client::TopicPartition;
use scenario::{Expect, ExpectField, Target};
use sim::observer::stats::ClientStats;
use sim::runner::ScenarioRunner;
use sim::runner::TargetError;
use sim::runner::environment::ClusterProbe;
use sim::runner::steps::evaluate::{GroupState, GroupUnavailable, QuorumView, View};
use wire::sorted::SortedSet;
use world::ProcState;

use crate::environment::RealEnvironment;
use crate::snapshot::GroupSnapshot;

pub(crate) struct RealView<'a> {
    pub env: &'a RealEnvironment<'a>,
    pub runner: &'a ScenarioRunner,
}

/// Returns the state of a node as expectations name it.
pub(crate) fn node_state(process: ProcState, is_fenced: bool) -> String {
    if process == ProcState::Running && is_fenced { "fenced".to_owned() } else { process.to_string() }
}

impl RealView<'_> {
    /// Returns the topics that a group's clients read, and those for which it has committed offsets. Of
    /// outside clients, only their assignment tells what they read.
    fn topics_of(&self, name: &str, group: &GroupSnapshot) -> SortedSet<String> {
        let assigned =
            group.members.iter().flat_map(|(_, partitions)| partitions).filter(|_| !self.env.is_run());
        let mut topics = self.env.real.scenario.topics_of_group(name);
        topics.extend(assigned.chain(group.committed.keys()).map(|partition| partition.topic.to_string()));
        topics
    }

    fn lag(&self, name: &str, group: &GroupSnapshot) -> Option<i64> {
        let mut lag = 0;
        for topic in &self.topics_of(name, group) {
            for index in self.partitions(topic) {
                let partition = TopicPartition::new(topic.as_str(), index);
                let offsets = self.env.snapshot.offsets.get(&partition)?;
                lag += (offsets.high_watermark
                    - group.committed.get(&partition).unwrap_or(&offsets.log_start))
                .max(0);
            }
        }
        Some(lag)
    }
}

impl View for RealView<'_> {
    fn now(&self) -> u64 {
        self.env.now().0
    }

    fn changed_at(&self) -> u64 {
        self.runner.changed_at().0
    }

    fn partitions(&self, topic: &str) -> Vec<i32> {
        let keys = self.runner.observer.cluster.partitions.keys();
        keys.filter(|(known, _)| known == topic).map(|(_, index)| *index).collect()
    }

    fn partition(&self, topic: &str, partition: i32) -> Option<PartitionState> {
        self.runner.observer.cluster.partitions.get(&(topic.to_owned(), partition)).cloned()
    }

    fn leader_log(&self, topic: &str, partition: i32) -> Option<(i64, i64)> {
        let offsets = self.env.snapshot.offsets.get(&TopicPartition::new(topic, partition))?;
        Some((offsets.log_end, offsets.high_watermark))
    }

    fn same_log(&self, topic: &str, partition: i32) -> Option<bool> {
        let isr = self.partition(topic, partition)?.isr;
        let mut logs = isr.iter().map(|broker| self.env.segments(*broker, topic, partition));
        let first = logs.next()??;
        logs.try_fold(true, |same, log| Some(same && log?.bytes == first.bytes))
    }

    fn client(&self, name: &str) -> Option<&ClientStats> {
        self.runner.observer.stats(name)
    }

    fn printed(&self, name: &str) -> Option<String> {
        let names = self.runner.resolve(self.env, &Target::Name(name.to_owned())).ok()?;
        self.runner.observer.printed(names.iter().map(|name| self.env.process(name)))
    }

    fn starts(&self, name: &str) -> usize {
        self.runner.observer.program_starts(name).count()
    }

    fn node_state(&self, name: &str) -> String {
        let mut nodes = self.env.real.scenario.cluster.nodes.iter();
        let is_fenced =
            nodes.any(|node| node.name == name && node.broker && !self.env.snapshot.is_unfenced(node.id));
        node_state(
            self.env.process(name).map_or(ProcState::Down, |proc| self.env.process_state(proc)),
            is_fenced,
        )
    }

    fn node_events(&self, name: &str) -> Vec<(String, Option<String>)> {
        self.runner.observer.node_events.of(name)
    }

    fn group(&self, name: &str) -> Result<GroupState, GroupUnavailable> {
        let known = self.env.snapshot.groups.get(name);
        let known = known.ok_or_else(|| GroupUnavailable::NoResponse { group: name.to_owned() })?;
        let known = known.as_ref().map_err(Clone::clone)?;
        let mut group = GroupState {
            state: known.state.clone(),
            members: known.members.len(),
            rebalances: known.generation,
            committed: known.committed.iter().map(|(key, offset)| (key.to_string(), *offset)).collect(),
            lag: self.lag(name, known),
            ..GroupState::default()
        };
        for (client_id, assignment) in &known.members {
            let partitions = group.assigned.entry(client_id.clone()).or_default();
            partitions.extend(assignment.iter().map(ToString::to_string));
            partitions.sort();
        }
        let processed = self.runner.observer.clients.processing.group(name);
        group.processed = processed.records;
        group.reprocessed = processed.reprocessed;
        Ok(group)
    }

    /// A lag of 0 must not hold merely because outside consumers have not joined yet.
    fn group_for(&self, name: &str, expect: &Expect) -> Result<GroupState, GroupUnavailable> {
        let reads_nothing =
            self.env.snapshot.group(name).is_some_and(|group| self.topics_of(name, group).is_empty());
        if reads_nothing && !self.env.is_run() && expect.has(ExpectField::Lag) {
            let message = "it has no lag, since it has neither partitions nor committed offsets".to_owned();
            return Err(GroupUnavailable::ErrorResponse { group: name.to_owned(), message });
        }
        self.group(name)
    }

    fn account(&self, group: &str) -> sim::runner::GroupAccount {
        let committed = self.env.snapshot.group(group).map(|known| &known.committed);
        self.runner.group_account(self.env, group, committed)
    }

    fn quorum(&self) -> QuorumView {
        let voters =
            self.env.real.scenario.cluster.nodes.iter().filter(|node| node.voter).map(|node| node.id);
        self.env
            .snapshot
            .quorum
            .clone()
            .unwrap_or(QuorumView { voters: voters.collect(), ..QuorumView::default() })
    }

    fn intercept_hits(&self, name: &str) -> Option<u64> {
        self.runner.observer.intercepts.hits(name)
    }

    fn violations(&self) -> SortedSet<String> {
        self.runner.observer.finding_names()
    }

    fn has_violation(&self, name: &str) -> bool {
        self.runner.observer.checkers.findings.iter().any(|finding| finding.matches_name(name))
    }

    fn has_unwanted_violation(&self, name: &str) -> bool {
        self.runner
            .observer
            .findings()
            .iter()
            .any(|(_, it)| it.matches_name(name) && !it.is_always_tolerated())
    }

    fn resolve(&self, target: &Target) -> Result<Vec<i32>, TargetError> {
        self.runner.resolve_node_ids(self.env, target)
    }

    fn resolve_names(&self, target: &Target) -> Result<Vec<String>, TargetError> {
        self.runner.resolve(self.env, target)
    }
}
