//! The [`View`] on which expectations are evaluated for real nodes.

use broker_core::event::PartitionState;
use client::TopicPartition;
use scenario::Target;
use sim::observer::stats::ClientStats;
use sim::runner::ScenarioRunner;
use sim::runner::TargetError;
use sim::runner::environment::ClusterProbe;
use sim::runner::steps::evaluate::{GroupState, GroupUnavailable, QuorumView, View};
use wire::sorted::{SortedMap, SortedSet};
use world::ProcState;

use crate::environment::LiveEnvironment;

pub(crate) struct LiveView<'a> {
    pub env: &'a LiveEnvironment,
    pub runner: &'a ScenarioRunner,
}

impl LiveView<'_> {
    /// Sums a group's lag over its clients' topics and the topics for which it has committed offsets.
    fn lag(&self, group: &str, committed: &SortedMap<TopicPartition, i64>) -> Option<i64> {
        let mut topics: SortedSet<String> = self.env.scenario.topics_of_group(group).into_iter().collect();
        topics.extend(committed.keys().map(|partition| partition.topic.to_string()));
        let mut lag = 0;
        for topic in &topics {
            for index in self.partitions(topic) {
                let partition = TopicPartition::new(topic.as_str(), index);
                let offsets = self.env.snapshot.offsets.get(&partition)?;
                lag +=
                    (offsets.high_watermark - committed.get(&partition).unwrap_or(&offsets.log_start)).max(0);
            }
        }
        Some(lag)
    }
}

impl View for LiveView<'_> {
    fn now(&self) -> u64 {
        self.env.now.0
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
        // Clients do not see the log end offset, so `log_end` is refused before the run.
        let offsets = self.env.snapshot.offsets.get(&TopicPartition::new(topic, partition))?;
        Some((offsets.high_watermark, offsets.high_watermark))
    }

    fn same_log(&self, topic: &str, partition: i32) -> Option<bool> {
        let isr = self.partition(topic, partition)?.isr;
        let mut logs = isr.iter().map(|broker| self.env.segments(*broker, topic, partition));
        let first = logs.next()??;
        for log in logs {
            if log?.bytes != first.bytes {
                return Some(false);
            }
        }
        Some(true)
    }

    fn client(&self, name: &str) -> Option<&ClientStats> {
        self.runner.observer.stats(name)
    }

    fn printed(&self, name: &str) -> Option<String> {
        let names = self.runner.resolve(self.env, &Target::Name(name.to_owned())).ok()?;
        self.runner.observer.printed(names.iter().map(|name| self.env.process(name)))
    }

    fn node_state(&self, name: &str) -> String {
        let mut nodes = self.env.scenario.cluster.nodes.iter();
        let is_fenced = nodes.any(|node| node.name == name && node.broker && !self.env.is_unfenced(node.id));
        match self.env.process(name).map_or(ProcState::Down, |proc| self.env.process_state(proc)) {
            ProcState::Running if is_fenced => "fenced".to_owned(),
            state => state.to_string(),
        }
    }

    fn node_events(&self, name: &str) -> Vec<(String, Option<String>)> {
        self.runner.observer.node_events.of(name)
    }

    fn group(&self, name: &str) -> Result<GroupState, GroupUnavailable> {
        let known = self.env.snapshot.groups.get(name);
        let known = known.ok_or_else(|| GroupUnavailable::NoResponse { group: name.to_owned() })?;
        let known = known.as_ref().map_err(|error| GroupUnavailable::ErrorResponse {
            group: name.to_owned(),
            message: error.message.to_string(),
        })?;
        let mut group = GroupState {
            state: known.description.state.clone(),
            members: known.description.members.len(),
            committed: known.committed.iter().map(|(key, offset)| (key.to_string(), *offset)).collect(),
            lag: self.lag(name, &known.committed),
            ..GroupState::default()
        };
        for member in &known.description.members {
            let partitions = group.assigned.entry(member.client_id.clone()).or_default();
            partitions.extend(member.assignment.iter().map(ToString::to_string));
            partitions.sort();
        }
        if let Some(processed) = self.runner.observer.clients.processing.group(name) {
            (group.processed, group.reprocessed) = (processed.records, processed.reprocessed);
        }
        Ok(group)
    }

    fn missed(&self, group: &str) -> Option<u64> {
        let committed = &self.env.snapshot.groups.get(group)?.as_ref().ok()?.committed;
        committed.iter().map(|(key, offset)| self.runner.missed_records(self.env, group, key, *offset)).sum()
    }

    fn quorum(&self) -> QuorumView {
        self.env.snapshot.quorum.clone().unwrap_or_default()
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

    fn resolve(&self, target: &Target) -> Result<Vec<i32>, TargetError> {
        self.runner.resolve_node_ids(self.env, target)
    }

    fn resolve_names(&self, target: &Target) -> Result<Vec<String>, TargetError> {
        self.runner.resolve(self.env, target)
    }
}
