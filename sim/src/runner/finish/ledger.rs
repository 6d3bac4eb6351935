//! Shows the logs to the ledger: at the end of a run, and before a step destroys them. None of this takes virtual time
//! or sends a simulated request.

use broker_core::coordinator::TRANSACTION_TOPIC;
use checkers::evidence::settings::deletes_records;
use checkers::suite::{Checkers, LogState, Settlement};
use scenario::{Step, Verb};
use wire::TopicPartition;
use world::World;

use crate::build;
use crate::observer::logs::LogContent;
use crate::runner::ScenarioRunner;
use crate::runner::environment::{ClusterProbe, ConditionInputs, Environment};

impl ScenarioRunner {
    /// Checks the history of the selected cluster against what has been read, and closes its ledger. The add-on can
    /// judge only after the final reader.
    pub(super) fn close_ledger(&mut self, probe: &impl ClusterProbe, is_final: bool) {
        let is_unread = |(topic, partition): &(String, i32)| {
            !self.observer.is_final_read_complete(topic, *partition)
                && !probe.has_running_leader(self, topic, *partition)
        };
        if self.written_partitions().iter().any(is_unread) {
            self.inspect_disks(probe);
        }
        self.observer.check_history(probe.now());
        let writes = is_final.then(|| self.observer.writes_of_addon()).flatten();
        let settlement = self.settlement(probe);
        self.observer.checkers.settle(&settlement, writes.as_ref());
        self.observer.publish_losses(probe.now());
        if is_final {
            self.report_missed_messages(probe);
        }
        if writes.is_some() {
            let unchecked = self.observer.add_judgement(probe.now());
            self.stalled_clients.extend(unchecked);
        }
    }

    /// Closes the ledgers of a run that has failed before its history was checked. Only losses become findings, and
    /// duplicates are counted.
    pub(crate) fn close_ledgers_early(&mut self, probe: &impl ClusterProbe) {
        self.for_each_cluster(|runner| {
            let checkers = &runner.observer.checkers;
            if checkers.ledger.is_closed {
                return;
            }
            let mut reader = checkers.without_final_read();
            runner.read_logs(&mut reader, |topic, partition| {
                probe
                    .log_content(runner, topic, partition)
                    .filter(|_| !checkers.awaits_takeover(topic, partition))
            });
            reader.check_history();
            reader.settle(&runner.settlement(probe), None);
            runner.observer.checkers.ledger = reader.ledger.clone();
            if !runner.is_target_of_mirror() {
                reader.collect_findings(probe.now());
                reader.report_earlier_findings(probe.now());
                runner.observer.count_duplicates(Some(&reader));
            }
            runner.observer.publish_losses(probe.now());
        });
    }

    /// Keeps the findings that a step is about to hide from the end of the run.
    pub(crate) fn inspect_before(&mut self, probe: &impl ClusterProbe, step: &Step) {
        let destroys = match &step.verb {
            // Chaos restores the cluster, and a covered fault leaves other copies.
            _ if self.in_chaos || step.covered => return,
            Verb::Kill(_) | Verb::Stop(..) | Verb::Pause(_) => false,
            Verb::PowerOff(..) | Verb::Wipe(_) | Verb::Restore(_) | Verb::Disk(_) => true,
            Verb::Command(it) if removes_records(&it.words) => true,
            _ => return,
        };
        self.for_each_cluster(|runner| {
            runner.inspect_transactions(probe);
            if destroys {
                runner.observer.checkers.inspect_batches_of_commands(|_| true);
                runner.inspect_disks(probe);
                runner.observer.publish_losses(probe.now());
            }
        });
    }

    /// Compares the acknowledgements with the leaders' files before a command removes records.
    pub(crate) fn inspect_real_nodes_before<E: Environment>(&mut self, env: &mut E, step: &Step) {
        let removes = matches!(&step.verb, Verb::Command(it) if removes_records(&it.words));
        if !removes || self.written_topics().is_empty() {
            return;
        }
        env.refresh(self, &ConditionInputs { offsets: true, ..ConditionInputs::metadata() });
        self.observer.checkers.set_time(env.now());
        let mut reader = self.observer.checkers.without_final_read();
        self.read_logs(&mut reader, |topic, partition| {
            let leader = self.observer.cluster.partitions[&(topic.to_owned(), partition)].leader;
            let is_certain = self.observer.checkers.is_uncontested_leader(topic, partition, leader);
            is_certain.then(|| env.probe().log_content(self, topic, partition))?
        });
        self.observer.checkers.keep_findings_of(reader);
        self.observer.publish_losses(env.now());
    }

    fn inspect_transactions(&mut self, probe: &impl ClusterProbe) {
        let mut coordinators = self
            .observer
            .cluster
            .partitions
            .keys()
            .filter(|(topic, _)| topic == TRANSACTION_TOPIC)
            .peekable();
        // A deposed coordinator does not know the transactions of its successor.
        if coordinators.peek().is_some()
            && coordinators.all(|(topic, index)| probe.has_running_leader(self, topic, *index))
        {
            let open = probe.hanging_transactions(self);
            self.observer.checkers.keep_hanging(&open);
        }
    }

    /// Checks the written topics as they are on the disks, whether or not their brokers run.
    fn inspect_disks(&mut self, probe: &impl ClusterProbe) {
        if self.written_topics().is_empty() || self.is_target_of_mirror() {
            return;
        }
        self.observer.checkers.set_time(probe.now());
        let mut reader = self.observer.checkers.without_final_read();
        self.read_logs(&mut reader, |topic, partition| {
            let (broker, start) = self.observer.checkers.intact_copy(topic, partition)?;
            let node = self.scenario.cluster.nodes.iter().find(|node| node.id == broker)?;
            let at = TopicPartition::new(topic, partition);
            let mut log = probe.stored_log(&node.name, &at, start)?;
            if log.has_aborted_records()
                && let Some(from) = self.observer.checkers.indexed_from(broker, topic, partition)
            {
                log.reveal_unindexed(&transaction_index(probe.world()?, &node.name, &at)?, from.max(start));
            }
            Some(log.until_open_transaction())
        });
        self.observer.checkers.keep_findings_of(reader);
    }

    /// Returns true if a mirror writes to the selected cluster. Its copies cannot be told from duplicates before its check.
    fn is_target_of_mirror(&self) -> bool {
        let mut flows = self.observer.mirrors.iter().flat_map(|mirrors| &mirrors.flows);
        flows.any(|flow| flow.target == self.selected())
    }

    /// Passes the logs of the written topics to checkers, as if the final reader had read them.
    pub(super) fn read_logs(&self, reader: &mut Checkers, log: impl Fn(&str, i32) -> Option<LogContent>) {
        let names = build::names(&self.scenario);
        for (topic, partition) in self.written_partitions() {
            if let Some(log) = log(&topic, partition) {
                reader.set_final_contents(&topic, partition, &log.messages(&names), log.extent());
            }
        }
    }

    fn written_partitions(&self) -> Vec<(String, i32)> {
        let topics = self.written_topics();
        self.observer.cluster.partitions.keys().filter(|(topic, _)| topics.contains(topic)).cloned().collect()
    }

    fn settlement(&self, probe: &impl ClusterProbe) -> Settlement {
        let checkers = &self.observer.checkers;
        let logs = checkers.ledger_partitions().map(|(at, (topic, partition), needs_records)| {
            let exists = self.observer.cluster.partitions.contains_key(&(topic.to_owned(), partition));
            let state = if !exists && checkers.settings.deletion_requested {
                LogState::Deleted
            } else if !probe.has_running_leader(self, topic, partition)
                || checkers.awaits_takeover(topic, partition)
            {
                LogState::NoLeader
            } else {
                let log = needs_records.then(|| probe.log_content(self, topic, partition)).flatten();
                LogState::Led(log.map(|log| (log.extent(), log.offset_ranges())))
            };
            (at, state)
        });
        let producers =
            checkers.settings.producers.iter().filter_map(|producer| probe.process(&producer.name));
        let running = producers.filter(|proc| probe.is_alive(*proc));
        let in_flight = self.in_flight(probe).map(|(writer, _)| writer);
        Settlement { logs: logs.collect(), running: running.chain(in_flight).collect() }
    }
}

/// Returns whether a command deletes records, or may make retention or compaction remove them.
fn removes_records(words: &[String]) -> bool {
    deletes_records(words)
        || words.iter().any(|word| word.contains("retention.") || word.contains("cleanup.policy"))
}

/// Returns the concatenated `.txnindex` files of a node's replica.
fn transaction_index(world: &World, node: &str, partition: &TopicPartition) -> Option<Vec<u8>> {
    let host = world.host(node)?;
    let dir = format!("/{partition}/");
    let paths =
        world.files(host).into_iter().filter(|path| path.contains(&dir) && path.ends_with(".txnindex"));
    let files: Option<Vec<_>> = paths.map(|path| world.file(host, &path)).collect();
    Some(files?.concat())
}
