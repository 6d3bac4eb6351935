//! The verdict on users' programs, from their frames and their output alone.
//!
//! 1. During the run, `frames` decodes requests and responses, and a `journal` for each program keeps what it fetched,
//!    committed, sent and printed. `names` finds the inputs that a result belongs to.
//! 2. After the faults, `catch_up` decides how long each program runs on.
//! 3. The final reader reads the topics, and `log` ties its records to the requests that wrote them.
//! 4. `writes` checks the client history, `delivery` checks the guarantee, and `warnings` names risky habits.
//!
//! All inputs are events, so the verdict is the same on real nodes. An explanation states only what the journal has for
//! that very message. A Fetch response proves that the client received a record, and not that the application saw it.

mod case;
mod catch_up;
mod delivery;
mod frames;
mod journal;
mod log;
mod mistake;
mod names;
#[cfg(test)]
mod tests;
mod warnings;
mod writes;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use client::WholeRecord;
use reports::{DeliveryReport, ProgramReport};
use wire::TopicPartition;
use wire::sans_io::Nanos;

use super::evidence::Exemption;
use super::history::FinalRead;
use crate::scenario::program::{Delivery, Guarantee};
use crate::world::{SimEventKind, SimTime};
use case::Case;
pub use case::ProgramFinding;
pub use catch_up::{Ending, Situation, Wait};
pub use journal::{Effects, Write};
use journal::{Journal, Shared};
use log::{FinalLog, Placement};
pub use mistake::Mistake;
use names::MessageNames;
use writes::Anomaly;

/// The time between SIGTERM and SIGKILL at the end of a run. It is the default of Kubernetes.
pub const STOP_GRACE: Nanos = Nanos::from_millis(30_000);

/// The evidence that the other checkers have collected about the cluster.
pub trait ClusterEvidence {
    fn format_time(&self, time: SimTime) -> String;

    /// Returns by how much a printed line may be observed later than a request that followed it.
    fn output_delay(&self) -> Nanos;

    /// Returns the progress of the final read in a partition.
    fn final_read(&self, partition: &TopicPartition) -> Option<FinalRead>;

    /// Returns a partition of a topic that the final read has not read to its end.
    fn unread_partition(&self, topic: &str) -> Option<TopicPartition>;

    fn may_compact(&self, topic: &str) -> bool;

    fn has_simulated_writer(&self, topic: &str) -> bool;

    /// Returns why the cluster may have lost the committed record that was at an offset at the time `since`.
    fn loss(&self, partition: &TopicPartition, offset: i64, since: SimTime) -> Option<Exemption>;

    /// Returns why the cluster may have lost the offsets that a group had committed by the time `since`.
    fn offsets_loss(&self, group: &str, since: SimTime) -> Option<Exemption>;

    /// Returns why a leader may have appended a batch of an idempotent producer twice.
    fn forgotten_producer(&self, partition: &TopicPartition, producer_id: i64) -> Option<Exemption>;
}

/// The journals of all programs of a scenario.
#[derive(Clone, Debug)]
pub struct Programs {
    journals: Vec<Journal>,
    shared: Shared,
    log: FinalLog,
    /// For each program that was waited for: why the wait ended, and the end offsets of its input partitions then.
    endings: BTreeMap<usize, (Ending, BTreeMap<i32, i64>)>,
}

/// The verdict on all programs.
#[derive(Clone, Debug, Default)]
pub struct ProgramVerdict {
    /// Those of guarantees come first, and among them those with a known cause.
    pub findings: Vec<ProgramFinding>,
    /// The reasons why guarantees could not be checked.
    pub problems: Vec<String>,
    pub reports: BTreeMap<String, ProgramReport>,
    /// For each process: its acknowledged records that are lost, and those that a retry has written twice.
    pub damage: BTreeMap<Arc<str>, (u64, u64)>,
}

impl Programs {
    /// `producers` are the names of the simulated producers' processes. A program is identified by its index in
    /// `programs`, which has the name and the guarantee of each.
    pub fn new(producers: Vec<String>, programs: Vec<(String, Option<Delivery>)>) -> Programs {
        Programs {
            journals: programs.into_iter().map(|(name, delivery)| Journal::new(name, delivery)).collect(),
            shared: Shared::new(MessageNames::new(producers)),
            log: FinalLog::default(),
            endings: BTreeMap::new(),
        }
    }

    /// Records an event of the instance `process` of a program.
    pub fn on_event(
        &mut self,
        program: usize,
        process: &Arc<str>,
        at: SimTime,
        event: &SimEventKind,
    ) -> Effects {
        self.shared.tick(at);
        self.journals[program].on_event(&mut self.shared, process, event)
    }

    /// Records a record that the final reader has found.
    pub fn on_final_record(&mut self, partition: &TopicPartition, record: &WholeRecord) {
        self.log.add(&self.shared.names, partition, record);
    }

    /// Returns the topics that the final reader must read: those of guarantees, and those that programs wrote to.
    pub fn topics(&self) -> BTreeSet<&str> {
        let mut topics = BTreeSet::new();
        for journal in &self.journals {
            topics.extend(journal.input.topic.as_deref().into_iter().chain(journal.result_topic()));
            topics.extend(journal.output.attempts.iter().map(|attempt| &*attempt.partition.topic));
        }
        topics.retain(|topic| !topic.starts_with("__"));
        topics
    }

    /// Returns the reason to stop waiting for a program, if there is one.
    pub fn poll(&self, program: usize, wait: &mut Wait, situation: &Situation) -> Option<Ending> {
        wait.poll(&self.journals, program, situation)
    }

    /// Records that the wait for a program is over. Later inputs need no result.
    pub fn stop_waiting(&mut self, program: usize, ending: Ending, situation: Situation) {
        self.journals[program].stopped_at = Some(self.shared.tick(situation.now));
        self.endings.insert(program, (ending, situation.ends));
    }

    /// Returns the time by which all transactions of programs that stopped at `now` have their markers, if there were any.
    pub fn transactions_end(&self, now: SimTime) -> Option<SimTime> {
        self.journals.iter().find(|journal| !journal.output.transactions.is_empty())?;
        let open = self.journals.iter().flat_map(|journal| journal.output.undecided());
        let ends = open.map(|open| catch_up::abort_time(open.began.at.time, open.timeout));
        ends.chain([catch_up::abort_time(now, Nanos::ZERO)]).max()
    }

    /// Judges all programs, after the final read.
    pub fn judge(&self, cluster: &dyn ClusterEvidence) -> ProgramVerdict {
        let (journals, names, log) = (&self.journals[..], &self.shared.names, &self.log);
        let placement = &Placement::new(journals, log, cluster);
        let (mut verdict, mut history) = (ProgramVerdict::default(), Vec::new());
        for (index, journal) in journals.iter().enumerate().filter(|(_, journal)| !journal.runs.is_empty()) {
            let case = Case { journals, index, journal, names, log, placement, cluster };
            for anomaly in case.write_anomalies(false) {
                case.history_finding(anomaly).add_to(&mut history);
                let process = &journal.runs[case.attempt(anomaly.send()).act.run].process;
                let (lost, duplicated) = verdict.damage.entry(process.clone()).or_default();
                *lost += u64::from(matches!(anomaly, Anomaly::Gone(_)));
                *duplicated += u64::from(matches!(anomaly, Anomaly::Repeated(_)));
            }
            let (mut report, mut abandoned) = (ProgramReport::default(), 0);
            if let Some((delivery, (ending, ends))) = journal.delivery.as_ref().zip(self.endings.get(&index))
            {
                let mut judgement = case.judge(delivery, *ending, ends);
                judgement.findings.sort_by_key(|finding| (finding.violation.checker, finding.mistake()));
                verdict.findings.append(&mut judgement.findings);
                verdict.problems.extend(judgement.problem);
                abandoned = judgement.abandoned;
                report.delivery = Some(DeliveryReport {
                    guarantee: guarantee_name(delivery.guarantee),
                    inputs: judgement.inputs,
                    processed: judgement.processed,
                    duplicates: judgement.duplicates,
                });
            }
            (report.starts, report.warnings) = (journal.runs.len() as u64, case.warnings(abandoned));
            verdict.reports.insert(journal.name.clone(), report);
        }
        verdict.findings.append(&mut history);
        verdict
    }
}

fn guarantee_name(guarantee: Guarantee) -> &'static str {
    match guarantee {
        Guarantee::AtMostOnce => "at_most_once",
        Guarantee::AtLeastOnce => "at_least_once",
        Guarantee::ExactlyOnce => "exactly_once",
    }
}
