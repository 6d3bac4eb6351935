//! Judges what the frames of programs show, and gives the checks of their deliveries the evidence about the cluster.
//!
//! The other checkers must not take the records of programs for those of simulated producers.

use std::collections::BTreeSet;
use std::ops::Range;

use scenario::{ClientKind, Scenario};
use wire::TopicPartition;
use wire::sans_io::Nanos;
use world::{ProcId, SimTime};

use super::ledger::NOT_IN_LOG;
use super::{Checkers, Finding};
use crate::ExemptionKind;
use crate::evidence::Exemption;
use crate::history::{FinalRead, Message};
use crate::program::{
    AckedRecord, Acknowledgement, ClusterEvidence, Effects, GroupRead, LostRecords, ProgramFinding,
    ProgramVerdict, Programs, TransactionEvent, Write,
};

impl Checkers {
    /// Handles what a frame shows about the writes of a program's process.
    pub fn on_program_writes(&mut self, process: ProcId, effects: &mut Effects) {
        for Write { topic, is_transactional, names } in effects.writes.drain(..) {
            if is_transactional {
                self.transactions.add_topic(&topic);
            }
            self.program_writes.entry(topic).or_default().extend(names);
        }
        effects.refusals.drain(..).for_each(|refusal| self.on_refusal(refusal));
        effects.transactions.drain(..).for_each(|(key, event)| self.on_program_transaction(key, event));
        effects.acks.drain(..).for_each(|(partition, ack)| self.on_acknowledged(process, &partition, ack));
    }

    fn on_program_transaction(&mut self, key: usize, event: TransactionEvent) {
        // A program may have many transactions open. So each is a client to itself, with an index that no other one has.
        let client = usize::MAX - key;
        match event {
            TransactionEvent::Began { transactional_id, number, at } => {
                self.transactions.began(client, &transactional_id, number, at);
            }
            TransactionEvent::BatchAcked { partition, ack, unanswered_end } => {
                let at = self.history.partition(&partition.topic, partition.partition);
                if let Some(branch) = self.branch_of(&partition, at, ack) {
                    self.transactions.written(client, at, ack.base_offset, ack.count, branch);
                }
                if let Some(began) = unanswered_end {
                    self.transactions.follows_unanswered_end(client, began);
                }
            }
            TransactionEvent::Ended(fate) => self.transactions.ended(client, fate),
        }
    }

    pub fn on_program_read(&mut self, GroupRead { group, partition, offsets }: GroupRead) {
        self.read_by_other(&group, &partition, offsets);
    }

    /// Returns whether programs write to a topic, and no simulated client does. A message in it is then a program's
    /// result, which only that program's guarantee limits.
    pub(super) fn has_only_results(&self, topic: &str) -> bool {
        self.program_writes.contains_key(topic) && !self.has_simulated_writer(topic)
    }

    pub(super) fn has_simulated_writer(&self, topic: &str) -> bool {
        self.settings.producers.iter().any(|producer| producer.topic == topic)
            || self.topology.copies_into(topic).next().is_some()
    }

    /// Returns the exemption for a duplicate of a message that a program has sent to a topic.
    pub(super) fn sent_by_program(&self, topic: &str, message: Message) -> Option<Exemption> {
        let is_sent = self.program_writes.get(topic)?.contains(&message);
        is_sent.then(|| {
            ExemptionKind::SentByProgram.because(format!("A program sent a record with its name to {topic}."))
        })
    }

    /// Judges all programs, after [`settle`](Self::settle).
    pub fn judge_programs(&self, programs: &Programs, cluster: &dyn ClusterEvidence) -> ProgramVerdict {
        let placement = programs.placement(cluster);
        let cases: Vec<_> = programs.cases(&placement, cluster).collect();
        let (mut verdict, mut findings) = (programs.judge_deliveries(&cases), Vec::new());

        let lost = LostRecords::of(&cases);
        for (at, loss) in self.ledger.lost_records.iter().filter(|(_, loss)| self.ledger.awaits_advice(loss))
        {
            let process = &self.ledger.writers[&loss.entry.writer].process;
            let advised = lost.describe(process, self.partition_of(*at), &loss.entry);
            let violation = advised.unwrap_or_else(|| self.lost_write(*at, loss));
            ProgramFinding { violation, exemption: loss.exemption.clone(), count: loss.entry.len() }
                .add_to(&mut findings);
        }

        verdict.duplicated = Programs::for_each_sighting(&cases, &mut |finding, partition, sighting| {
            let judged = || self.view(&partition.topic, partition.partition).sighting(sighting);
            let exemption = finding.exemption.clone().or_else(judged);
            ProgramFinding { exemption, ..finding }.add_to(&mut findings);
        });
        programs.lost_commits(cluster).into_iter().for_each(|finding| finding.add_to(&mut findings));

        verdict.findings.append(&mut findings);
        verdict
    }

    pub fn add_program_findings(&mut self, at: SimTime, findings: Vec<ProgramFinding>) {
        for ProgramFinding { violation, exemption, count } in findings {
            let (exemption_kind, evidence) =
                exemption.map(|exemption| (exemption.kind, exemption.evidence)).unzip();
            self.findings.push(Finding { violation, exemption_kind, evidence, at, count, named: Vec::new() });
        }
    }
}

/// The checkers' knowledge of the cluster at the end of a run.
pub struct FinalEvidence<'a> {
    pub checkers: &'a Checkers,
    pub scenario: &'a Scenario,
    /// All partitions that exist.
    pub partitions: BTreeSet<TopicPartition>,
}

impl ClusterEvidence for FinalEvidence<'_> {
    fn format_time(&self, time: SimTime) -> String {
        self.checkers.replicas.clock.format(time)
    }

    /// Output and frames of a real process arrive through different threads.
    fn output_delay(&self) -> Nanos {
        if self.checkers.real_nodes.is_some() { Nanos::from_millis(100) } else { Nanos::ZERO }
    }

    fn final_read(&self, partition: &TopicPartition) -> Option<FinalRead> {
        let unread = || self.partitions.contains(partition).then_some(super::clients::NOT_READ);
        self.checkers.final_read_progress(&partition.topic, partition.partition).or_else(unread)
    }

    fn unread_partition(&self, topic: &str) -> Option<TopicPartition> {
        let mut partitions = self.partitions.iter().filter(|partition| *partition.topic == *topic);
        partitions.find(|partition| !self.final_read(partition).is_some_and(|read| read.complete)).cloned()
    }

    /// On real nodes, the settings of a topic that a program has created are unknown.
    fn may_compact(&self, topic: &str) -> bool {
        let is_declared = self.scenario.topics.iter().any(|declared| declared.name == topic);
        self.checkers.settings.may_compact(topic) || !is_declared && self.checkers.real_nodes.is_some()
    }

    fn has_simulated_writer(&self, topic: &str) -> bool {
        let is_hostile = |client: &scenario::Client| matches!(client.kind, ClientKind::Hostile { .. });
        self.checkers.has_simulated_writer(topic) || self.scenario.clients.iter().any(is_hostile)
    }

    fn loss(&self, partition: &TopicPartition, offset: i64, since: SimTime) -> Option<Exemption> {
        self.checkers.view(&partition.topic, partition.partition).committed_record_lost(offset, since)
    }

    fn lost_write(
        &self,
        partition: &TopicPartition,
        record: AckedRecord<'_>,
        sent: SimTime,
    ) -> Option<Exemption> {
        self.checkers.view(&partition.topic, partition.partition).acked_record_gone(record, sent)
    }

    fn was_dropped(&self, record: &Acknowledgement) -> bool {
        let at = self.checkers.find(&record.partition.topic, record.partition.partition);
        let mut losses = at.into_iter().flat_map(|at| self.checkers.losses_of_programs_at(at, record.offset));
        // A record that only the final read has missed may never have been appended.
        losses.any(|loss| loss.entry.retry_at == Some(record.at) && loss.sign != NOT_IN_LOG)
    }

    fn offsets_loss(&self, group: &str, span: Range<SimTime>) -> Option<Exemption> {
        self.checkers.offsets_lost_during(group, span)
    }

    fn forgotten_producer(&self, partition: &TopicPartition, producer_id: i64) -> Option<Exemption> {
        self.checkers.view(&partition.topic, partition.partition).forgotten_producer(producer_id)
    }

    fn sees_all_commits(&self, group: &str) -> bool {
        let is_hostile = |client: &scenario::Client| matches!(client.kind, ClientKind::Hostile { .. });
        self.checkers.real_nodes.is_none()
            && self.checkers.groups.is_left_to_programs(group)
            && !self.scenario.clients.iter().any(is_hostile)
    }
}
