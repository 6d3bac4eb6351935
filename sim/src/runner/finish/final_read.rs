//! The final read, which finds out what the logs contain at the end of a run.

use reports::condense;
use world::ProcState;

use super::control;
use super::damage::PartitionKey;
use crate::build;
use crate::runner::environment::capabilities::Capability;
use crate::runner::environment::{ClusterProbe, ConditionInputs, Environment, ProcessAction};
use crate::runner::steps::evaluate::View;
use crate::runner::{RunFailure, ScenarioRunner};

const ANONYMOUS_READER: &str =
    ". The final read is made as User:ANONYMOUS: if ACLs deny that, allow it Read in the last step";

impl ScenarioRunner {
    /// Reads all written topics with a `read_committed` client.
    pub(crate) async fn final_read<E: Environment>(&mut self, env: &mut E) -> Result<(), RunFailure> {
        let topics = self.written_topics();
        if topics.is_empty() {
            return Ok(());
        }
        let reader = env.add_process(build::reader(&self.scenario, &topics, &self.topics_read_in_full()));
        self.observer.register_reader(reader);
        control(env, reader, ProcessAction::Start).await?;
        let within = self.scenario.finally.within;
        // The search starts at the partition that was unread last time, which it usually still is.
        let mut from = (String::new(), 0);
        let finished = self.run_until(env, within.0, |runner, probe| {
            if probe.process_state(reader) == ProcState::Down {
                return true;
            }
            let all = &runner.observer.cluster.partitions;
            let mut keys = all.range(from.clone()..).chain(all.range(..from.clone())).map(|(key, _)| key);
            let unread = keys.find(|key| runner.is_unread(probe, &topics, key));
            unread.inspect(|key| from.clone_from(key)).is_none()
        })?;
        env.refresh(self, &ConditionInputs { offsets: true, ..ConditionInputs::metadata() });
        self.mark_blocked_reads(env.probe());
        self.read_uncommitted_tails(env, &topics);
        let keys = self.observer.cluster.partitions.keys();
        let mut unread: Vec<PartitionKey> =
            keys.filter(|key| self.is_unread(env.probe(), &topics, key)).cloned().collect();
        unread.retain(|key| !self.read_without_end_offset(env.probe(), key));
        if env.probe().process_state(reader) != ProcState::Down {
            control(env, reader, ProcessAction::Kill).await?;
        }
        if finished || unread.is_empty() || env.probe().is_only_damaged(self) {
            return Ok(());
        }
        let describe = |(topic, partition): &PartitionKey| {
            let high = env.probe().view(self).leader_log(topic, *partition).map_or(-1, |(_, high)| high);
            let position = self.observer.final_read_offset(topic, *partition).unwrap_or(0);
            format!(
                "{}-{partition} (at {position}, the high watermark is {high})",
                self.scenario.cluster.qualify(topic)
            )
        };
        let partitions = condense::list(unread.iter().map(describe), ", ");
        let help = if self.authorizes_without_logins() { ANONYMOUS_READER } else { "" };
        Err(RunFailure::Liveness(format!("{partitions} could not be read to the end within {within}{help}")))
    }

    /// Returns true if ACLs apply to the final reader. With `security`, it is a super user.
    fn authorizes_without_logins(&self) -> bool {
        let cluster = &self.scenario.cluster;
        let mut configs = cluster.nodes.iter().map(|node| &node.config).chain([&cluster.config]);
        cluster.security.is_none() && configs.any(|config| config.get("authorizer.class.name").is_some())
    }

    /// Marks the final read as incomplete wherever an open transaction stopped it below the high watermark.
    fn mark_blocked_reads(&mut self, probe: &impl ClusterProbe) {
        let is_blocked = |(topic, partition): &&PartitionKey| {
            let Some(position) = self.observer.final_read_offset(topic, *partition) else { return false };
            probe.has_open_transaction(self, topic, *partition)
                && probe.view(self).leader_log(topic, *partition).is_some_and(|(_, high)| position < high)
        };
        let blocked: Vec<PartitionKey> =
            self.observer.cluster.partitions.keys().filter(is_blocked).cloned().collect();
        for (topic, partition) in blocked {
            self.observer.mark_final_read_incomplete(&topic, partition);
        }
    }

    /// Returns whether the final read has yet to finish a partition. One without a running leader cannot be read.
    fn is_unread(
        &self,
        probe: &impl ClusterProbe,
        topics: &[String],
        (topic, partition): &PartitionKey,
    ) -> bool {
        topics.contains(topic)
            && !self.observer.is_final_read_complete(topic, *partition)
            && probe.has_running_leader(self, topic, *partition)
    }

    /// Finishes a partition from its leader's log if the reader has read all that it can, but cannot learn so: a new leader
    /// returns no end offset while its high watermark is below the start of its epoch (KIP-207), which lasts as long as
    /// the ISR is below its minimum. Returns whether that was the case.
    fn read_without_end_offset(&mut self, probe: &impl ClusterProbe, key: &PartitionKey) -> bool {
        let (topic, partition) = (&key.0, key.1);
        let position = self.observer.final_read_offset(topic, partition);
        let Some((position, log)) = position.zip(probe.log_content(self, topic, partition)) else {
            return false;
        };
        // Apache Kafka's nodes do not tell their high watermark either.
        let high = probe.view(self).leader_log(topic, partition).map_or(position, |(_, high)| high);
        let is_withheld = log.epoch_start(self.observer.cluster.partitions[key].leader_epoch) > high;
        if !is_withheld || log.offsets(true).iter().any(|offset| (position..high).contains(offset)) {
            return false;
        }
        self.observer.extend_final_read(topic, partition, &log, &build::names(&self.scenario));
        true
    }

    /// Adds the records that a leader has beyond the end of the final read. With `acks=1` they can be acknowledged while
    /// the high watermark hides them from every consumer, and they are not lost.
    fn read_uncommitted_tails<E: Environment>(&mut self, env: &E, topics: &[String]) {
        let (probe, knows_log_ends) = (env.probe(), env.supports(Capability::LogEndOffsets).is_ok());
        let has_tail = |(topic, partition): &&PartitionKey| {
            let position = || self.observer.final_read_offset(topic, *partition);
            let log_end = || probe.view(self).leader_log(topic, *partition).map(|(log_end, _)| log_end);
            // A real leader that was too busy to report its offsets may have a tail too.
            topics.contains(topic)
                && self.observer.is_final_read_complete(topic, *partition)
                && (!knows_log_ends || log_end().is_none_or(|end| Some(end) > position()))
        };
        let keys: Vec<PartitionKey> =
            self.observer.cluster.partitions.keys().filter(has_tail).cloned().collect();
        for (topic, partition) in keys {
            if let Some(log) = probe.log_content(self, &topic, partition) {
                self.observer.extend_final_read(&topic, partition, &log, &build::names(&self.scenario));
            }
        }
    }

    /// Requires that each written partition with a full ISR commits its whole log within `finally.within`.
    pub(crate) fn await_high_watermarks<E: Environment>(&mut self, env: &mut E) -> Result<(), RunFailure> {
        let (topics, within) = (self.written_topics(), self.scenario.finally.within);
        let lagging = |runner: &ScenarioRunner, probe: &E::Probe| {
            let all = runner.observer.cluster.partitions.iter();
            let mut replicated = all.filter(|((topic, _), state)| {
                topics.contains(topic) && state.isr.len() == state.replicas.len()
            });
            replicated.find_map(|((topic, partition), _)| {
                let (log_end, high) = probe.view(runner).leader_log(topic, *partition)?;
                (high < log_end).then(|| {
                    let topic = runner.scenario.cluster.qualify(topic);
                    format!("{topic}-{partition} stayed at {high}, below its log end offset {log_end},")
                })
            })
        };
        if lagging(self, env.probe()).is_some() {
            self.run_until(env, within.0, |runner, probe| lagging(runner, probe).is_none())?;
        }
        match lagging(self, env.probe()) {
            Some(state) => Err(RunFailure::Liveness(format!("the high watermark of {state} for {within}"))),
            None => Ok(()),
        }
    }
}
