//! The verdict on users' programs, from their frames and their output alone.
//!
//! 1. During the run, `frames` decodes requests and responses, and a `journal` for each program keeps what it fetched,
//!    committed, sent and printed. `names` and `mentions` find the inputs that a result belongs to.
//! 2. After the faults, `catch_up` decides how long each program runs on, by its `progress` and the `needs` of its inputs.
//! 3. The final reader reads the topics, and `log` ties its records to the requests that wrote them.
//! 4. `losses` tells the ledger which records the logs lack. `resends` and `reads` find the other [`Sighting`]s, and
//!    `commits` the commits that are gone. `suite` judges all these, as it does for simulated clients.
//! 5. `delivery` checks the guarantee, and `warnings` names risky habits. `operations` lists the history for other tools.
//!
//! [`outside`] gives the same verdict on the outside clients of a real cluster, whose inputs `ids` identifies.
//!
//! All inputs are events, so the verdict is the same on real nodes, except that a commit whose response was lost is
//! known there only from a later response. An explanation states only what the journal has for
//! that very message. A Fetch response proves that the client received a record, and not that the application saw it.

mod case;
mod catch_up;
mod commits;
mod concerns;
mod contents;
mod decoding;
mod delivery;
mod dependencies;
mod frames;
mod http;
mod ids;
mod journal;
mod last_values;
mod log;
mod losses;
mod mentions;
mod names;
mod needs;
mod operations;
pub mod outside;
mod progress;
mod reactions;
mod reads;
mod resends;
mod response_ids;
mod routes;
mod sequences;
mod share_frames;
mod sighting;
mod stored;
#[cfg(test)]
mod tests;
mod warnings;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use client::WholeRecord;
use reports::ProgramReport;
use reports::ledger::Removal;
use scenario::format::record_schemas::RecordSchemas;
use scenario::program::Delivery;
use scenario::secrets::Secrets;
use wire::TopicPartition;
use wire::sans_io::Nanos;
use world::{SimEventKind, SimTime};

use crate::evidence::Exemption;
use crate::handling::DependencyFault;
use crate::history::FinalRead;
use crate::ledger::ProgramWrites;
pub use crate::mistake::Mistake;
use case::Case;
pub use case::ProgramFinding;
pub use catch_up::{DownBroker, Ending, Situation, Wait};
pub use journal::{Effects, GroupRead, Refusal, TransactionEvent, Write, traffic};
use journal::{Journal, Shared};
pub use log::Acknowledgement;
use log::{FinalLog, Placement};
pub(crate) use losses::LostRecords;
use names::MessageNames;
pub use operations::{Operations, Outcome, PollOperation, RecordId, SendOperation};
use progress::Progress;
pub use reactions::ReactionWatch;
use resends::Misplaced;
pub use routes::RECOVERED_INPUTS;
pub use sighting::AckedRecord;
pub(crate) use sighting::Sighting;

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

    /// Returns why a record that a program has sent at the time `sent` may no longer be at its offset.
    fn lost_write(
        &self,
        partition: &TopicPartition,
        record: AckedRecord<'_>,
        sent: SimTime,
    ) -> Option<Exemption>;

    /// Returns why the cluster may have lost, within `span`, the offsets that a group had committed at its start.
    fn offsets_loss(&self, group: &str, span: Range<SimTime>) -> Option<Exemption>;

    /// Returns why a leader may have appended a batch of an idempotent producer twice.
    fn forgotten_producer(&self, partition: &TopicPartition, producer_id: i64) -> Option<Exemption>;

    /// Returns whether the frames have every commit of a group, and a loss of its offsets would have evidence.
    fn sees_all_commits(&self, _group: &str) -> bool {
        true
    }

    /// Returns the offsets that were written while the frames were observed.
    fn observed_offsets(&self, _partition: &TopicPartition) -> Range<i64> {
        0..i64::MAX
    }

    /// Returns true if compaction is known to have passed an offset.
    fn was_cleaned(&self, _partition: &TopicPartition, _offset: i64) -> bool {
        false
    }

    /// Returns what has removed an outside client's record on purpose, if that is known.
    fn removal(&self, _record: &Acknowledgement) -> Option<Removal> {
        None
    }

    /// Returns true if a later leader is known to have lacked a record.
    fn was_dropped(&self, _record: &Acknowledgement) -> bool {
        false
    }

    /// Returns the sentences that say how a record was lost, each after a space.
    fn cause_of_loss(&self, _record: &Acknowledgement) -> String {
        String::new()
    }
}

/// The journals of all programs of a scenario.
#[derive(Clone, Debug)]
pub struct Programs {
    journals: Vec<Journal>,
    shared: Shared,
    log: FinalLog,
    /// `None` unless ids in HTTP responses are still to come.
    recording: Option<Box<response_ids::Recording>>,
    /// For each program that was waited for: why the wait ended, and the end offsets of its input partitions then.
    endings: BTreeMap<usize, (Ending, BTreeMap<TopicPartition, i64>)>,
    down_brokers: Vec<DownBroker>,
}

/// The verdict on all programs.
#[derive(Clone, Debug, Default)]
pub struct ProgramVerdict {
    /// Those of guarantees come first, and among them those with a known cause.
    pub findings: Vec<ProgramFinding>,
    /// The reasons why guarantees could not be checked.
    pub problems: Vec<String>,
    pub reports: BTreeMap<String, ProgramReport>,
    /// For each process: the records that a retry has written twice.
    pub duplicated: BTreeMap<Arc<str>, u64>,
}

impl Programs {
    /// `producers` are the names of the simulated producers' processes. A program is identified by its index in
    /// `programs`, which has the name and the guarantee of each.
    pub fn new(producers: Vec<String>, programs: Vec<(String, Option<Delivery>)>) -> Programs {
        Programs::with_names(MessageNames::new(producers), programs)
    }

    /// Like [`Programs::new`], with the ids that the scenario's templates give the inputs.
    pub fn of(scenario: &scenario::Scenario, programs: Vec<(String, Option<Delivery>)>) -> Programs {
        Programs::with_names(MessageNames::of(scenario), programs)
    }

    /// Sets the passwords that quotations of printed lines must not show.
    pub fn hiding(mut self, secrets: Secrets) -> Programs {
        self.shared.secrets = secrets;
        self
    }

    /// Sets the schemas with which records are decoded.
    pub fn decoding(mut self, schemas: RecordSchemas) -> Programs {
        let deliveries = self.journals.iter().filter_map(|journal| journal.delivery.clone());
        self.shared.decoding = decoding::Decoding::new(schemas, deliveries.collect());
        self
    }

    fn with_names(names: MessageNames, programs: Vec<(String, Option<Delivery>)>) -> Programs {
        let (mut shared, mut log) = (Shared::new(names), FinalLog::default());
        for delivery in programs.iter().filter_map(|(_, delivery)| delivery.as_ref()) {
            if delivery.from.is_empty() {
                shared.stated_topics.extend(delivery.result_topics().map(str::to_owned));
            }
            shared.contents.input_topics.extend(delivery.input_topics().map(str::to_owned));
            for topic in delivery.result_topics().filter(|topic| delivery.state.contains_key(*topic)) {
                shared.acked_values.track(topic);
                log.last_values.track(topic);
            }
        }
        Programs {
            journals: programs.into_iter().map(|(name, delivery)| Journal::new(name, delivery)).collect(),
            shared,
            log,
            recording: None,
            endings: BTreeMap::new(),
            down_brokers: Vec::new(),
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
        let now = self.shared.tick(at);
        self.shared.decoding.on_event(event);
        if let Some(recording) = &mut self.recording {
            recording.events.push((program, process.clone(), now, event.clone()));
        }
        self.dispatch(program, process, event)
    }

    /// Records that a simulated producer has sent this many inputs. From the first call on, which may have a count of
    /// 0, the number of one of its inputs is no id until that input has been sent.
    pub fn on_inputs_sent(&mut self, producer: &str, count: u64) {
        self.shared.names.count_sent(producer, count);
    }

    /// Records that a result may be observed before its input, as on real nodes.
    pub fn allow_early_results(&mut self) {
        self.shared.names.allows_early_results = true;
    }

    /// Records an event of a node, if it commits the transaction of a program.
    pub fn on_node_event(&mut self, at: SimTime, event: &SimEventKind) {
        let SimEventKind::Node(decision) = event else { return };
        let owner = self.journals.iter().enumerate().find_map(|(program, journal)| {
            let transaction = &journal.output.transactions[journal.transaction_committed_by(decision)?];
            Some((program, journal.runs[transaction.began.run].process.clone()))
        });
        if let Some((program, process)) = owner {
            self.on_event(program, &process, at, event);
        }
    }

    fn dispatch(&mut self, program: usize, process: &Arc<str>, event: &SimEventKind) -> Effects {
        if let Some(effects) = self.on_http_event(program, process, event) {
            return effects;
        }
        if self.journals[program].delivery.is_none() && !self.shared.http.callers.contains_key(&**process) {
            self.shared.incidents.on_event(process, self.shared.now, event);
        }
        self.journals[program].on_event(&mut self.shared, process, event)
    }

    /// Records the lines of a results command that started at `at`, in place of its earlier ones. `sink` is its index in
    /// the delivery's `to`.
    pub fn on_results(&mut self, program: usize, sink: usize, at: SimTime, lines: Vec<String>) {
        self.shared.tick(at);
        self.journals[program].on_results(&mut self.shared, sink, lines);
    }

    /// Returns the first of these lines that would count as the result of one of a program's inputs.
    pub fn first_result<'a>(&self, program: usize, sink: usize, lines: &'a [String]) -> Option<&'a String> {
        let progress = Progress::new(&self.journals, program, &self.shared, BTreeMap::new());
        let inputs: std::collections::BTreeSet<_> = progress.inputs().collect();
        let id = mentions::ResultId::of(progress.delivery, &progress.delivery.to[sink]);
        lines.iter().find(|line| {
            self.shared.names.in_line(line, id.as_ref()).iter().any(|named| inputs.contains(named))
        })
    }

    /// Records whether the network now separates the process `client` from the process `dependency`.
    pub fn on_link(&mut self, client: &Arc<str>, dependency: &Arc<str>, at: SimTime, is_cut: bool) {
        let now = self.shared.tick(at);
        match is_cut {
            true => self.shared.incidents.begin(dependency, Some(client), DependencyFault::CutOff, now),
            false => self.shared.incidents.end(dependency, Some(client), DependencyFault::CutOff, now),
        }
    }

    /// Records that an intercept has disturbed one request of the process `client` to the process `dependency`.
    pub fn on_intercept(
        &mut self,
        client: &Arc<str>,
        dependency: &Arc<str>,
        at: SimTime,
        fault: DependencyFault,
    ) {
        let now = self.shared.tick(at);
        self.shared.incidents.begin(dependency, Some(client), fault, now);
        if fault != DependencyFault::Hung {
            self.shared.incidents.end(dependency, Some(client), fault, now);
        }
    }

    /// Records that the process `client` has closed a connection on which a call was hanging.
    pub fn on_hung_call_closed(&mut self, client: &Arc<str>, dependency: &Arc<str>, at: SimTime) {
        let now = self.shared.tick(at);
        self.shared.incidents.end(dependency, Some(client), DependencyFault::Hung, now);
    }

    /// Returns true if a program was still waiting for a hung call when its time was over.
    pub fn has_hung_call(&self, program: &str) -> bool {
        self.journals.iter().any(|it| it.name == program && self.shared.incidents.hung_call(it).is_some())
    }

    /// Records that the last run of a results command has failed, so that the delivery cannot be judged.
    pub fn on_results_failed(&mut self, program: usize) {
        self.endings.remove(&program);
    }

    /// Records a record of the final contents of a partition.
    pub fn on_final_record(&mut self, partition: &TopicPartition, record: &WholeRecord) {
        let decoded = self.shared.decoding.decode(&partition.topic, record);
        self.log.add(&self.shared.names, &self.journals, partition, record, &decoded);
    }

    /// Returns the topics that the final reader must read: those of guarantees, and those that programs wrote to.
    pub fn topics(&self) -> BTreeSet<&str> {
        let mut topics = BTreeSet::new();
        for journal in &self.journals {
            topics.extend(journal.delivery.iter().flat_map(|it| it.input_topics().chain(it.result_topics())));
            topics.extend(journal.output.attempts.iter().map(|attempt| &*attempt.partition.topic));
        }
        topics.retain(|topic| !topic.starts_with("__"));
        topics
    }

    /// Returns the topics that programs have fetched from.
    pub fn fetched_topics(&self) -> BTreeSet<&str> {
        self.journals.iter().flat_map(|journal| &journal.reads.topics).map(|topic| &**topic).collect()
    }

    /// Returns the reason to stop waiting for a program, if there is one.
    pub fn poll(&self, program: usize, wait: &mut Wait, situation: &Situation) -> Option<Ending> {
        let input = &self.journals[program].input;
        let ends = situation.ends.iter().filter_map(|(at, end)| Some((input.index_of(at)?, *end)));
        wait.poll(
            &Progress::new(&self.journals, program, &self.shared, ends.collect()),
            situation,
            &self.down_brokers,
        )
    }

    /// Records the brokers that stay down from now on.
    pub fn set_down_brokers(&mut self, brokers: Vec<DownBroker>) {
        self.down_brokers = brokers;
    }

    /// Returns an instance that has tried only brokers that stay down, in each of its last `starts` starts.
    pub fn stranded(&self, starts: usize) -> Option<&str> {
        self.down_brokers.first()?;
        let mut checked = self.journals.iter().filter(|journal| journal.delivery.is_some());
        checked.find_map(|journal| catch_up::stranded(journal, &self.down_brokers, starts))
    }

    /// Records that the wait for a program is over. Later inputs need no result.
    pub fn stop_waiting(&mut self, program: usize, ending: Ending, situation: Situation) {
        self.journals[program].stopped_at = Some(self.shared.tick(situation.now));
        self.journals[program].down_brokers = self.down_brokers.iter().map(|it| it.name.clone()).collect();
        self.endings.insert(program, (ending, situation.ends));
    }

    /// Returns when the last transaction of programs that stopped at `now` gets its markers, if there were any. Before
    /// the start of that time, the logs may not show it as open yet.
    pub fn transactions_end(&self, now: SimTime) -> Option<Range<SimTime>> {
        self.journals.iter().find(|journal| !journal.output.transactions.is_empty())?;
        let soon = catch_up::abort_time(now, Nanos::ZERO);
        // A program can exit while the first batch of a transaction is on its way, or is not replicated yet.
        let may_be_hidden = self.journals.iter().any(|journal| journal.output.undecided().next().is_some());
        // The frames show neither when the coordinator began a transaction, nor that an InitProducerId has ended it.
        let all = self.journals.iter().flat_map(|journal| &journal.output.transactions);
        let ends = all.filter(|it| it.outcome.is_none()).map(|it| catch_up::abort_time(now, it.timeout));
        Some(if may_be_hidden { soon } else { now }..ends.fold(soon, SimTime::max))
    }

    /// Ties the records that programs have sent to those of the final read.
    pub(crate) fn placement(&self, cluster: &dyn ClusterEvidence) -> Placement {
        Placement::new(&self.journals, &self.log, cluster)
    }

    /// Returns the evidence about each program that has run.
    pub(crate) fn cases<'a>(
        &'a self,
        placement: &'a Placement,
        cluster: &'a dyn ClusterEvidence,
    ) -> impl Iterator<Item = Case<'a>> {
        let (journals, names, log) = (&self.journals[..], &self.shared.names, &self.log);
        let started = journals.iter().enumerate().filter(|(_, journal)| !journal.runs.is_empty());
        started.map(move |(index, journal)| Case {
            journals,
            index,
            journal,
            names,
            shared: &self.shared,
            log,
            placement,
            cluster,
        })
    }

    /// Lists the sends and the fetches of all programs, after the final read.
    pub fn operations(&self, cluster: &dyn ClusterEvidence) -> Operations {
        Operations::of(&self.cases(&self.placement(cluster), cluster).collect::<Vec<_>>())
    }

    /// Returns the times at which a program, or one of its instances, was started.
    pub fn starts(&self, name: &str) -> impl Iterator<Item = SimTime> {
        self.journals.iter().flat_map(move |journal| {
            let runs = journal.runs.iter().filter(move |run| journal.name == name || *run.process == *name);
            runs.map(|run| run.started)
        })
    }

    /// Returns the part of a program's report that needs no final read.
    pub fn activity(&self, program: usize) -> ProgramReport {
        let journal = &self.journals[program];
        let libraries = journal.libraries().into_iter().cloned().collect();
        ProgramReport { starts: journal.runs.len() as u64, libraries, ..ProgramReport::default() }
    }

    /// Returns what the final read shows about the acknowledged records, for the ledger.
    pub fn writes(&self, cluster: &dyn ClusterEvidence) -> ProgramWrites {
        let mut writes = ProgramWrites::new();
        self.cases(&self.placement(cluster), cluster).for_each(|case| case.add_fates(&mut writes));
        writes
    }

    /// Passes each anomaly of the records that were written or fetched to `judge`, with its finding. Returns for each
    /// process how many records a retry has written twice.
    pub(crate) fn for_each_sighting(
        cases: &[Case<'_>],
        judge: &mut dyn FnMut(ProgramFinding, &TopicPartition, Sighting<'_>),
    ) -> BTreeMap<Arc<str>, u64> {
        let mut duplicated = BTreeMap::new();
        for case in cases {
            for retry in case.misplaced_retries(false) {
                let attempt = case.attempt(retry.send());
                let writer = &case.journal.runs[attempt.act.run].process;
                *duplicated.entry(writer.clone()).or_default() +=
                    u64::from(matches!(retry, Misplaced::Repeated(_)));

                let producer_id = attempt.sequence.map(|(producer_id, ..)| producer_id);
                judge(
                    case.retry_finding(retry),
                    &attempt.partition,
                    Sighting::Retry {
                        writer,
                        producer_id,
                        first_sent: case.journal.output.first_sent(attempt),
                        last_sent: case.journal.output.last_sent(attempt),
                    },
                );
            }
        }
        reads::for_each_anomaly(cases, &mut |it| judge(it.finding, &it.record.partition, it.sighting));
        duplicated
    }

    pub(crate) fn lost_commits(&self, cluster: &dyn ClusterEvidence) -> Vec<ProgramFinding> {
        self.shared.commits.findings(cluster)
    }

    /// Checks the guarantee and the habits of each program.
    pub(crate) fn judge_deliveries(&self, cases: &[Case<'_>]) -> ProgramVerdict {
        let mut verdict = ProgramVerdict::default();
        for case in cases {
            let Case { index, journal, .. } = *case;
            let (mut report, mut abandoned) = (self.activity(index), 0);
            if let Some((delivery, (ending, ends))) = journal.delivery.as_ref().zip(self.endings.get(&index))
            {
                let mut judgement = case.judge(delivery, *ending, ends);
                verdict.findings.append(&mut judgement.findings);
                (report.delivery, abandoned) = (Some(judgement.report(delivery)), judgement.abandoned);
                verdict.problems.extend(judgement.problem);
            }
            report.warnings = case.warnings(abandoned);
            verdict.reports.insert(journal.name.clone(), report);
        }
        verdict
    }
}

/// Rebuilds a map with full nodes. Insertions in ascending order leave half of each node empty.
fn repack<K: Ord, V>(map: &mut BTreeMap<K, V>) {
    *map = std::mem::take(map).into_iter().collect();
}
