//! The final read, which finds out what the logs contain at the end of a run.

use account::condense;
use scenario::Duration;
use wire::TopicPartition;
use world::{ProcId, ProcState};

use super::control;
use crate::build;
use crate::observer::logs::LogContent;
use crate::runner::environment::capabilities::Capability;
use crate::runner::environment::{ClusterProbe, ConditionInputs, Environment, ProcessAction};
use crate::runner::recovery::damage::PartitionKey;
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
        let reader =
            env.add_process(build::reader(&self.scenario, &topics, &self.observer.topics_of_addon().in_full));
        self.observer.register_reader(reader);
        control(env, reader, ProcessAction::Start).await?;
        let timed_out = self.await_reader(env, reader, &topics)?;
        self.mark_blocked_reads(env.probe());

        let keys = self.observer.cluster.partitions.keys();
        let mut unread: Vec<PartitionKey> =
            keys.filter(|key| self.is_unread(env.probe(), &topics, key)).cloned().collect();
        unread.retain(|key| self.log_without_end_offset(env.probe(), key).is_none());
        self.settle_final_contents(env, &topics);
        if env.probe().process_state(reader) != ProcState::Down {
            control(env, reader, ProcessAction::Kill).await?;
        }

        let Some(within) = timed_out else { return Ok(()) };
        if unread.is_empty() || env.probe().is_only_damaged(self) {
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

    /// Waits for the reader. Returns the time that it was given, if it has not finished.
    ///
    /// Without `finally.within`, a reader that is merely slow gets further rounds, as a recovering cluster does.
    fn await_reader<E: Environment>(
        &mut self,
        env: &mut E,
        reader: ProcId,
        topics: &[String],
    ) -> Result<Option<Duration>, RunFailure> {
        let mut round = self.scenario.finally.catch_up_time();
        let mut given = round;
        // Faults that were not healed can block the reader for good, so there it must earn its second round too.
        let mut read_before = if self.must_recover() { None } else { Some(0) };

        while !self.reads_within(env, reader, topics, round)? {
            let probe = env.probe();
            let mut keys = self.observer.cluster.partitions.keys();
            let offsets =
                keys.clone().filter_map(|(topic, index)| self.observer.final_read_offset(topic, *index));
            let read = Some(offsets.sum::<i64>());

            let goes_on = self.scenario.finally.within.is_none()
                && read > read_before
                && keys.any(|key| {
                    self.is_unread(probe, topics, key) && self.log_without_end_offset(probe, key).is_none()
                })
                && !probe.is_only_damaged(self);
            if !goes_on {
                return Ok(Some(given));
            }

            read_before = read;
            if self.must_recover() {
                round = self.time_for_nodes();
            }
            given.0 += round.0;
        }
        Ok(None)
    }

    fn reads_within<E: Environment>(
        &mut self,
        env: &mut E,
        reader: ProcId,
        topics: &[String],
        within: Duration,
    ) -> Result<bool, RunFailure> {
        // The search starts at the partition that was unread last time, which it usually still is.
        let mut from = (String::new(), 0);
        let finished = self.run_until(env, within.0, |runner, probe| {
            if probe.process_state(reader) == ProcState::Down {
                return true;
            }
            let all = &runner.observer.cluster.partitions;
            let mut keys = all.range(from.clone()..).chain(all.range(..from.clone())).map(|(key, _)| key);
            let unread = keys.find(|key| runner.is_unread(probe, topics, key));
            unread.inspect(|key| from.clone_from(key)).is_none()
        })?;
        env.refresh(self, &ConditionInputs { offsets: true, ..ConditionInputs::metadata() });
        Ok(finished)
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

    /// Returns the leader's log if the reader has read all that it can, but cannot learn so: a new leader returns no end
    /// offset while its high watermark is below the start of its epoch (KIP-207), which lasts as long as the ISR is below
    /// its minimum.
    fn log_without_end_offset(&self, probe: &impl ClusterProbe, key: &PartitionKey) -> Option<LogContent> {
        let (topic, partition) = (&key.0, key.1);
        let position = self.observer.final_read_offset(topic, partition)?;
        let log = probe.log_content(self, topic, partition)?;

        // Apache Kafka's nodes do not tell their high watermark either.
        let high = probe.view(self).leader_log(topic, partition).map_or(position, |(_, high)| high);
        let is_withheld = log.epoch_start(self.observer.cluster.partitions[key].leader_epoch) > high;
        if !is_withheld || log.offsets(true).iter().any(|offset| (position..high).contains(offset)) {
            return None;
        }
        Some(log)
    }

    /// Passes the final contents of each partition to the checkers.
    fn settle_final_contents<E: Environment>(&mut self, env: &E, topics: &[String]) {
        let names = build::names(&self.scenario);
        let keys = self.observer.cluster.partitions.keys();
        let written: Vec<PartitionKey> = keys.filter(|(topic, _)| topics.contains(topic)).cloned().collect();
        for key in written {
            if let Some(log) = self.log_unlike_copy(env, &key) {
                self.observer.settle_with_log(&TopicPartition::new(key.0.as_str(), key.1), &log, &names);
            }
        }

        for partition in self.observer.copied_partitions() {
            self.observer.settle_with_copy(&partition);
        }
    }

    /// Returns the leader's log, if the reader has fetched all that it could and still has something else.
    ///
    /// The reader may have believed a former leader. And with `acks=1`, records can be acknowledged while the high
    /// watermark hides them from every consumer.
    fn log_unlike_copy<E: Environment>(&self, env: &E, key: &PartitionKey) -> Option<LogContent> {
        let (topic, partition) = key;
        let probe = env.probe();
        let position = self.observer.final_read_offset(topic, *partition)?;

        if self.observer.has_read_dropped_records(&TopicPartition::new(topic.as_str(), *partition)) {
            return probe.log_content(self, topic, *partition);
        }

        let log = if self.observer.is_final_read_complete(topic, *partition) {
            // A real leader may have been too busy to report its offsets.
            let knows_log_ends = env.supports(Capability::LogEndOffsets).is_ok();
            let offsets = probe.view(self).leader_log(topic, *partition);
            if knows_log_ends && offsets.is_some_and(|(log_end, _)| log_end <= position) {
                return None;
            }
            probe.log_content(self, topic, *partition)?
        } else if probe.has_running_leader(self, topic, *partition) {
            self.log_without_end_offset(probe, key)?
        } else {
            return None;
        };
        (position < log.end).then_some(log)
    }

    /// Requires that each written partition with a full ISR commits its whole log.
    pub(crate) fn await_high_watermarks<E: Environment>(&mut self, env: &mut E) -> Result<(), RunFailure> {
        let topics = self.written_topics();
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
        if lagging(self, env.probe()).is_none() {
            return Ok(());
        }

        let within = self.time_for_nodes();
        self.run_until(env, within.0, |runner, probe| lagging(runner, probe).is_none())?;
        match lagging(self, env.probe()) {
            Some(state) => Err(RunFailure::Liveness(format!("the high watermark of {state} for {within}"))),
            None => Ok(()),
        }
    }
}
