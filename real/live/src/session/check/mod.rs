//! The verdict on everything that the outside clients of a session have done so far.
//!
//! A check sends no request and changes nothing. It works in rounds:
//!
//! 1. It takes the [`Recording`] as it is. `history` derives the leaders from the nodes' events, and the check waits for
//!    an election whose outcome decides what a log holds.
//! 2. `logs` reads the leaders' files, which now have every record that the recording shows as acknowledged.
//! 3. [`programs::verdict::outside`] compares the frames with the logs, and `causes` names the steps behind a finding.
//! 4. If results are still missing and there is time left, another round follows. Otherwise `report` writes the result.
//!
//! A message with `acks=0` gets five seconds to reach a log, and an election gets 30. In a partition without a leader,
//! a message counts as present if it is on a replica that could be elected. The order of a producer's messages is not
//! checked, because several producers can share a `client.id`.
//!
//! In a delivery, results count only in the topic `to`, so an input in a dead-letter topic has none. An input needs no
//! result if it was written after the check began, if it has an empty value and no id, or if an earlier start has left
//! it and the service does not fetch it. Without an `id`, two equal inputs need two results; with one, they may share
//! a result. Without a `result_id`, the id is first sought at its place in the input, and then as a whole word, in
//! upper or lower case, in the result's value, key and headers.

mod causes;
mod error;
mod evidence;
mod history;
mod logs;
mod options;
mod recording;
mod report;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use ::history::operations::Operations;
use account::RunReport;
use account::ledger::{Account, Balance, Unchecked};
use checkers::Checker;
use checkers::mistake::Mistake;
use programs::verdict::Clue;
use programs::verdict::outside::{ClientsVerdict, DeliveryVerdict, Logs, OutsideClients, OutsideDelivery};
use scenario::Scenario;
use server::Cluster;
use world::SimTime;

pub use error::CheckError;
use evidence::Evidence;
use history::{ClusterHistory, Liveness};
pub use options::CheckOptions;
use recording::Entry;
pub use recording::Recording;
pub(super) use recording::is_internal;

/// The longest wait for an election. With Kafka's defaults, one follows 9 s after a broker's last heartbeat.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(30);
/// The least time that records with `acks=0` get to arrive in a log.
const ARRIVAL_TIME: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_millis(25);

#[derive(Clone, Debug)]
pub struct CheckOutcome {
    pub report: RunReport,
    /// The film as JSON, if [`CheckOptions::html`] is set.
    pub film: Option<String>,
}

/// The result of one round.
struct Round {
    clients: ClientsVerdict,
    /// Empty without [`CheckOptions::html`].
    operations: Operations,
    /// In the order of [`CheckOptions::delivery`].
    deliveries: Vec<DeliveryVerdict>,
    /// The reasons why something could not be checked.
    problems: Vec<String>,
    warnings: Vec<String>,
    /// The log end offset of each partition that was read.
    log_ends: BTreeMap<wire::TopicPartition, i64>,
}

/// A check in progress.
struct Check<'a> {
    recording: &'a Recording,
    cluster: &'a Cluster,
    scenario: &'a Scenario,
    options: &'a CheckOptions,
    is_interrupted: &'a dyn Fn() -> bool,
    began: SimTime,
    entries: Vec<Arc<Entry>>,
    history: ClusterHistory,
    /// For each delivery: the end offsets of its input in the first round. A pipeline that keeps running never has
    /// results for all later inputs.
    input_ends: BTreeMap<usize, BTreeMap<i32, i64>>,
}

/// Judges the recording of a cluster. `scenario` declares its nodes, and `unmet` are further reasons to fail.
///
/// This blocks for as long as an election or [`CheckOptions::within`] takes, or until `is_interrupted` returns true.
pub fn check(
    recording: &Recording,
    cluster: &Cluster,
    scenario: &Scenario,
    options: &CheckOptions,
    unmet: &[String],
    faults: account::scope::Scope,
    is_interrupted: &dyn Fn() -> bool,
) -> Result<CheckOutcome, CheckError> {
    recording.on_links(cluster.network());
    let mut check = Check {
        recording,
        cluster,
        scenario,
        options,
        is_interrupted,
        began: recording.now(),
        entries: Vec::new(),
        history: ClusterHistory::new(scenario),
        input_ends: BTreeMap::new(),
    };
    let mut round = check.run_rounds()?;
    round.problems.extend_from_slice(unmet);
    Ok(report::write(&check, round, faults))
}

impl Round {
    /// Returns whether the logs lack records with `acks=0`, which may still be on their way.
    fn awaits_records(&self) -> bool {
        self.clients
            .findings
            .iter()
            .any(|found| found.mistake() == Mistake::WeakAcks && found.clue == Clue::None)
    }

    /// Returns whether the clients may still change the verdict on a delivery for the better.
    fn is_incomplete(&self) -> bool {
        self.deliveries.iter().any(|delivery| {
            let mut findings = delivery.findings.iter().filter(|finding| finding.exemption.is_none());
            delivery.problem.is_some()
                || findings.any(|found| {
                    matches!(found.violation.checker, Checker::MissingResult | Checker::NoProgress)
                })
        })
    }
}

impl Check<'_> {
    fn run_rounds(&mut self) -> Result<Round, CheckError> {
        let election_deadline = Instant::now() + ELECTION_TIMEOUT;
        let mut first_round = None;
        loop {
            self.await_elections(election_deadline)?;
            let started = Instant::now();
            let (mut round, is_consistent) = self.run_round()?;
            let waited = started - *first_round.get_or_insert(started);
            let is_over = waited + started.elapsed() >= self.options.within;
            let may_arrive = round.awaits_records() && waited < ARRIVAL_TIME.max(self.options.within);
            if is_consistent && !may_arrive && (is_over || !round.is_incomplete()) {
                return Ok(round);
            }
            if !is_consistent && is_over && started > election_deadline {
                (round.clients.findings, round.deliveries) = (Vec::new(), Vec::new());
                round.clients.clients.values_mut().for_each(|client| client.lost = 0);
                for Account { balance, .. } in &mut round.clients.ledger.accounts {
                    let unchecked = [(Unchecked::Unreadable, balance.acknowledged)].into();
                    *balance =
                        Balance { acknowledged: balance.acknowledged, unchecked, ..Balance::default() };
                }
                round.problems.push(
                    "leaders or topics changed whenever the logs were read, so nothing was checked"
                        .to_owned(),
                );
                return Ok(round);
            }
            // The clients need the processor more than the next round does.
            self.sleep(started.elapsed().clamp(POLL_INTERVAL, Duration::from_secs(1)))?;
        }
    }

    fn await_elections(&mut self, deadline: Instant) -> Result<(), CheckError> {
        loop {
            let liveness = Liveness::of(self.cluster, self.scenario);
            let new = self.recording.entries(self.entries.len())?;
            new.iter().for_each(|entry| self.history.apply(entry));
            self.entries.extend(new);
            if !self.history.awaits_election(&liveness) || Instant::now() >= deadline {
                return Ok(());
            }
            self.sleep(POLL_INTERVAL)?;
        }
    }

    fn sleep(&self, duration: Duration) -> Result<(), CheckError> {
        let end = Instant::now() + duration;
        while !(self.is_interrupted)() {
            let Some(left) = end.checked_duration_since(Instant::now()) else { return Ok(()) };
            std::thread::sleep(left.min(POLL_INTERVAL));
        }
        Err(CheckError::Interrupted)
    }

    /// Returns the verdict, and false if a leader or a topic has changed while the logs were read.
    fn run_round(&mut self) -> Result<(Round, bool), CheckError> {
        let recorded = self.history.recorded(&self.entries);
        let mut clients = OutsideClients::new(&recorded, self.scenario, self.began);
        let deliveries = &self.options.delivery;
        // Results are read before inputs, so that the input of every result is known.
        let whole = deliveries
            .iter()
            .map(|delivery| &*delivery.to)
            .chain(deliveries.iter().map(|delivery| &*delivery.from));
        let (whole, touched): (Vec<&str>, _) = (whole.collect(), clients.topics());
        let others = touched.iter().map(|topic| &**topic).filter(|topic| !whole.contains(topic));
        let liveness = Liveness::of(self.cluster, self.scenario);
        let mut evidence = Evidence::new(&self.history);
        let mut logs = Logs::new();
        for topic in others {
            evidence.read_topic(self.cluster, &liveness, topic, None, &mut logs);
        }
        for topic in &whole {
            evidence.read_topic(self.cluster, &liveness, topic, Some(&clients.sent_batches()), &mut logs);
        }
        let mut later = self.history.clone();
        self.recording.entries(self.entries.len())?.iter().for_each(|entry| later.apply(entry));
        let is_consistent = evidence.catch_up(&later, &mut logs);

        evidence.report(&mut clients.checkers);
        let verdict = clients.judge(&mut logs);
        let operations = if self.options.html { clients.operations() } else { Operations::default() };
        clients.forget_records();
        let judge = |(index, delivery): (usize, &OutsideDelivery)| {
            if let Some(topic) =
                [&delivery.from, &delivery.to].into_iter().find(|topic| !self.history.has_topic(topic))
            {
                let problem =
                    Some(format!("the topic {topic} does not exist, so the delivery was not checked"));
                return DeliveryVerdict { problem, ..DeliveryVerdict::default() };
            }
            let ends = self.input_ends.entry(index).or_insert_with(|| evidence.ends(&delivery.from));
            clients.judge_delivery(delivery, &logs, &verdict, ends)
        };
        let deliveries: Vec<DeliveryVerdict> = deliveries.iter().enumerate().map(judge).collect();
        let unread = touched.iter().filter_map(|topic| clients.checkers.unread_partition(topic));
        let mut problems: Vec<String> =
            unread.map(|at| format!("the log of {at} could not be read, so it was not checked")).collect();
        if !recorded.has_writes() && verdict.clients.is_empty() {
            problems
                .push("no outside client has sent or fetched a record, so nothing was checked".to_owned());
        }
        let deleted = recorded
            .deleted
            .keys()
            .map(|topic| format!("what happened in {topic} before its deletion was not checked"));
        let warnings = evidence.warnings(&liveness).into_iter().chain(deleted).collect();
        Ok((
            Round {
                clients: verdict,
                operations,
                deliveries,
                problems,
                warnings,
                log_ends: evidence.log_ends(),
            },
            is_consistent,
        ))
    }
}
