//! The verdict on users' programs, from their frames and their output alone.
//!
//! 1. During the run, `frames` decodes requests and responses, and a `journal` for each program keeps what it fetched,
//!    committed, sent and printed. `names` and `mentions` find the inputs that a result belongs to.
//! 2. After the faults, `catch_up` decides how long each program runs on, by its `progress` and the `needs` of its inputs.
//! 3. The final reader reads the topics, and `log` ties its records to the requests that wrote them.
//! 4. The [`Checkers`] judge a program's writes, reads and commits like those of any client, from the events of
//!    [`checkers::translation`]. `losses` and `resends` show them which records the logs lack or have twice, and add
//!    the advice.
//! 5. `delivery` checks the guarantee, and `warnings` names risky habits. `operations` lists the history for other tools.
//!
//! [`outside`] gives the same verdict on the outside clients of a real cluster, whose inputs `ids` identifies.
//!
//! All inputs are events, so the verdict is the same on real nodes, except that a commit whose response was lost is
//! known there only from a later response. An explanation states only what the journal has for
//! that very message. A Fetch response proves that the client received a record, and not that the application saw it.

mod case;
mod catch_up;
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
mod resends;
mod response_ids;
mod routes;
mod sequences;
mod share_frames;
mod stored;
#[cfg(test)]
mod tests;
mod warnings;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use account::ProgramReport;
use checkers::evidence::Exemption;
use checkers::evidence::terms::Acknowledgement;
use checkers::handling::DependencyFault;
use checkers::ledger::ProgramWrites;
use checkers::mistake::Mistake;
use checkers::suite::Checkers;
use checkers::translation::CheckerInput;
use checkers::{Cause, Detail, ExemptionKind, Violation};
use client::WholeRecord;
use history::operations::Operations;
use scenario::format::record_schemas::RecordSchemas;
use scenario::program::Delivery;
use scenario::secrets::Secrets;
use wire::TopicPartition;
use wire::sans_io::Nanos;
use world::{SimEventKind, SimTime};

use case::{Because, Case, Explanation};
pub use case::{Clue, ProgramFinding};
pub use catch_up::{DownBroker, Ending, Situation, Wait};
pub use journal::{Effects, GroupRead, traffic};
use journal::{Journal, Shared};
use log::{FinalLog, Placement};
use names::MessageNames;
use progress::Progress;
pub use reactions::ReactionWatch;
use resends::Misplaced;
pub use routes::RECOVERED_INPUTS;

/// The time between SIGTERM and SIGKILL at the end of a run. It is the default of Kubernetes.
pub const STOP_GRACE: Nanos = Nanos::from_millis(30_000);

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
    /// The reasons why final states could not be compared.
    pub uncompared_states: Vec<String>,
    pub reports: BTreeMap<String, ProgramReport>,
    /// For each process: the second copies that its retries have written.
    pub duplicated: BTreeMap<Arc<str>, BTreeSet<(TopicPartition, i64)>>,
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
    pub(crate) fn placement(&self, cluster: &Checkers) -> Placement {
        Placement::new(&self.journals, &self.log, cluster)
    }

    /// Returns the evidence about each program that has run.
    pub(crate) fn cases<'a>(
        &'a self,
        placement: &'a Placement,
        cluster: &'a Checkers,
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
    pub fn operations(&self, cluster: &Checkers) -> Operations {
        operations::list(&self.cases(&self.placement(cluster), cluster).collect::<Vec<_>>())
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

    /// Passes the final read to the checkers. Returns what it shows about the acknowledged records, for the ledger.
    pub fn writes(&self, mut input: CheckerInput<'_>) -> ProgramWrites {
        self.log.report(&mut input);

        let checkers = input.checkers();
        let mut writes = ProgramWrites::new();
        self.cases(&self.placement(checkers), checkers).for_each(|case| case.add_fates(&mut writes));
        writes
    }

    /// Judges all programs, once the ledger is closed.
    pub fn judge(&self, checkers: &Checkers) -> ProgramVerdict {
        let placement = self.placement(checkers);
        let cases: Vec<_> = self.cases(&placement, checkers).collect();
        let mut verdict = self.judge_deliveries(&cases);

        let mut findings = Vec::new();
        verdict.duplicated = advise(&cases, checkers, |finding| finding.add_to(&mut findings));
        verdict.findings.append(&mut findings);
        verdict
    }

    /// Checks the guarantee and the habits of each program.
    fn judge_deliveries(&self, cases: &[Case<'_>]) -> ProgramVerdict {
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
                verdict.uncompared_states.extend(judgement.uncompared_state);
            }
            report.warnings = case.warnings(abandoned);
            verdict.reports.insert(journal.name.clone(), report);
        }
        verdict
    }
}

/// Passes each finding of the checkers about programs to `report`, with its advice. Returns
/// [`ProgramVerdict::duplicated`].
fn advise(
    cases: &[Case<'_>],
    checkers: &Checkers,
    mut report: impl FnMut(ProgramFinding),
) -> BTreeMap<Arc<str>, BTreeSet<(TopicPartition, i64)>> {
    losses::findings(cases, checkers).for_each(&mut report);

    let mut duplicated = BTreeMap::<_, BTreeSet<_>>::new();
    for case in cases {
        let retries = case.misplaced_retries(false);
        for retry in &retries {
            if let Misplaced::Repeated([(first, _), (_, offset)]) = *retry {
                let attempt = case.attempt(first);
                let process = case.journal.runs[attempt.act.run].process.clone();
                duplicated.entry(process).or_default().insert((attempt.partition.clone(), offset));
            }
        }

        // An explanation decodes its batch, and holds for all records of that batch.
        let kind = |retry: &Misplaced| (std::mem::discriminant(retry), retry.attempts());
        for alike in retries.chunk_by(|one, next| kind(one) == kind(next)) {
            report(ProgramFinding { count: alike.len() as u64, ..case.retry_finding(alike[0]) });
        }
    }

    for (violation, exemption) in checkers.witnessed_violations() {
        report(with_mistake(violation, exemption, checkers));
    }
    duplicated
}

/// Adds the mistake to a violation that the checkers have described.
fn with_mistake(violation: Violation, exemption: Option<Exemption>, checkers: &Checkers) -> ProgramFinding {
    let mistake = match violation.cause {
        Cause::Allowed(ExemptionKind::ReadsUncommitted) => Mistake::ReadUncommitted,
        _ => Mistake::Cluster,
    };
    let clue = match (&violation.detail, violation.partition().zip(violation.offset)) {
        (Detail::Witnessed(witnesses), Some((partition, offset))) if mistake == Mistake::Cluster => {
            let records = witnesses.iter().map(|it| Acknowledgement {
                partition: partition.clone(),
                offset,
                broker: it.broker,
                at: it.at,
            });
            // A leader that was replaced may respond later than its successor.
            records.min_by_key(|record| !checkers.was_dropped(record)).map_or(Clue::None, Clue::Gone)
        }
        _ => Clue::None,
    };
    let explanation = Explanation { exemption, clue, ..mistake.because(String::new()) };
    explanation.finding(violation.checker, violation.subject, &violation.text)
}

/// Rebuilds a map with full nodes. Insertions in ascending order leave half of each node empty.
fn repack<K: Ord, V>(map: &mut BTreeMap<K, V>) {
    *map = std::mem::take(map).into_iter().collect();
}
