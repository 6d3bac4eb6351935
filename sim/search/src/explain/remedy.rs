//! Candidate remedies for a finding: small changes to the scenario, most likely first.
//!
//! A remedy changes one setting or removes one step. It is reported only after a rerun has shown that it
//! helps: see `trial`.

use checkers::suite::Finding;
use checkers::{Checker, ExemptionKind};
use reports::StepReport;
use scenario::Scenario;
use scenario::mutants::Mutant;
use wire::sorted::SortedMap;

use super::change::Change;
use crate::trial::Remedy;

/// Returns the candidate remedies for a finding, most likely first. `steps` are those of the run that found
/// it.
pub fn candidates(
    scenario: &Scenario,
    finding: &Finding,
    steps: &[StepReport],
    found_at: f64,
) -> Vec<Remedy> {
    let mut all: Vec<Remedy> =
        scenario.cluster.mutants.iter().map(|other| without_mutant(scenario, *other)).collect();
    // Without an exemption, the simulated cluster has a bug, which no setting can fix.
    let Some(exemption) = finding.exemption_kind else { return all };
    let kinds = KINDS.iter().filter(|kind| kind.addresses(exemption, finding.violation.checker));
    // Remedies for the exemption's cause come first, but another weak setting may be responsible too.
    let others = KINDS.iter().filter(|kind| !kind.addresses(exemption, finding.violation.checker));
    // Unreadable records need not be lost, so a more durable setting could help only by changing the timing.
    let is_lost = exemption.is_data_loss() && exemption != ExemptionKind::Unreadable;
    let others = others.filter(|kind| is_lost && kind.keeps_data());
    let topic = finding.violation.subject.topic();
    all.extend(kinds.chain(others).filter_map(|kind| kind.remedy(scenario, topic)));
    all.extend(without_steps(scenario, steps, found_at));
    all
}

/// A kind of remedy that changes settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RemedyKind {
    Acks,
    Idempotence,
    InFlight,
    OneBatch,
    NoUncleanElection,
    Flush,
    MinIsrTwo,
    AcksAllMinIsrTwo,
    ReadCommitted,
    Verification,
    Expiration,
    OwnInstance,
    OffsetRetention,
    MarkerRetention,
}

const KINDS: [RemedyKind; 14] = [
    RemedyKind::Acks,
    RemedyKind::Idempotence,
    RemedyKind::InFlight,
    RemedyKind::OneBatch,
    RemedyKind::NoUncleanElection,
    RemedyKind::Flush,
    RemedyKind::MinIsrTwo,
    RemedyKind::AcksAllMinIsrTwo,
    RemedyKind::ReadCommitted,
    RemedyKind::Verification,
    RemedyKind::Expiration,
    RemedyKind::OwnInstance,
    RemedyKind::OffsetRetention,
    RemedyKind::MarkerRetention,
];

impl RemedyKind {
    /// Returns true if this remedy removes the cause of the exemption.
    fn addresses(self, exemption: ExemptionKind, checker: Checker) -> bool {
        match self {
            RemedyKind::Acks | RemedyKind::AcksAllMinIsrTwo => {
                matches!(exemption, ExemptionKind::AcksZero | ExemptionKind::AcksOne)
            }
            RemedyKind::Idempotence => exemption == ExemptionKind::NotIdempotent,
            RemedyKind::InFlight => {
                exemption == ExemptionKind::NotIdempotent && checker == Checker::NonmonotonicSend
            }
            RemedyKind::OneBatch => exemption == ExemptionKind::LastBatchOnly,
            RemedyKind::NoUncleanElection => exemption == ExemptionKind::UncleanElection,
            RemedyKind::Flush => matches!(exemption, ExemptionKind::PowerLoss | ExemptionKind::WithoutElr),
            RemedyKind::MinIsrTwo => matches!(
                exemption,
                ExemptionKind::LyingSyncs
                    | ExemptionKind::FailedDisk
                    | ExemptionKind::WipedDisk
                    | ExemptionKind::StaleDisk
                    | ExemptionKind::FlippedBit
            ),
            RemedyKind::ReadCommitted => exemption == ExemptionKind::ReadsUncommitted,
            RemedyKind::Verification => exemption == ExemptionKind::VerificationDisabled,
            RemedyKind::Expiration => exemption.is_producer_expiry(),
            RemedyKind::OwnInstance => exemption == ExemptionKind::SharedInstance,
            RemedyKind::OffsetRetention => exemption == ExemptionKind::OffsetsExpired,
            RemedyKind::MarkerRetention => exemption == ExemptionKind::MarkersDeleted,
        }
    }

    /// Returns true if this remedy makes acknowledged records more durable.
    fn keeps_data(self) -> bool {
        matches!(
            self,
            RemedyKind::Acks | RemedyKind::NoUncleanElection | RemedyKind::Flush | RemedyKind::MinIsrTwo
        )
    }

    /// Applies this remedy to a scenario. Returns `None` if it changes nothing.
    fn remedy(self, scenario: &Scenario, topic: Option<&str>) -> Option<Remedy> {
        let mut change = Change::new(scenario, topic);
        let text = match self {
            RemedyKind::Acks => {
                change.producers(&[("acks", "all")]);
                "acks=all waits for every replica in the ISR"
            }
            RemedyKind::AcksAllMinIsrTwo => {
                change.producers(&[("acks", "all")]);
                change.raise_min_isr();
                "acks=all waits for every replica in the ISR, and min.insync.replicas=2 requires at least two of them"
            }
            RemedyKind::Idempotence => {
                change.producers(&[("acks", "all"), ("enable.idempotence", "true")]);
                "with enable.idempotence=true the leader recognizes a batch that is sent again, and keeps batches in order"
            }
            RemedyKind::InFlight => {
                change.producers(&[("max.in.flight.requests.per.connection", "1")]);
                "with one request in flight, no batch can overtake a batch that is sent again"
            }
            RemedyKind::OneBatch => {
                change.producers(&[("max.in.flight.requests.per.connection", "1")]);
                "with one request in flight, a producer repeats only its last batch, and a restarted broker knows that one"
            }
            RemedyKind::NoUncleanElection => {
                change.no_unclean_election();
                "with unclean.leader.election.enable=false the partition waits for an eligible leader replica"
            }
            RemedyKind::Flush => {
                change.flush();
                "with flush.messages=1 every append is flushed to disk at once"
            }
            RemedyKind::MinIsrTwo => {
                change.raise_min_isr();
                "with min.insync.replicas=2 acknowledged records are on at least two disks"
            }
            RemedyKind::ReadCommitted => {
                change.consumers(("isolation.level", "read_committed"));
                "with isolation.level=read_committed consumers get only committed records"
            }
            RemedyKind::Verification => {
                change.cluster("transaction.partition.verification.enable", "true");
                "a leader that asks the coordinator rejects batches of a transaction that has ended"
            }
            RemedyKind::Expiration => {
                change.cluster("producer.id.expiration.ms", "86400000");
                "a leader that remembers producers for a day recognizes a batch that is sent again"
            }
            RemedyKind::OwnInstance => {
                change.unique_instance_ids();
                "with its own group.instance.id, no process takes the place of another"
            }
            RemedyKind::OffsetRetention => {
                change.cluster("offsets.retention.minutes", "10080");
                "with offsets.retention.minutes=10080 a group that is idle for a week continues where it was"
            }
            RemedyKind::MarkerRetention => {
                change.topic("delete.retention.ms", "86400000");
                "with delete.retention.ms=86400000 a replica can be away for a day and still learn how transactions ended"
            }
        };
        let Change { scenario, settings, .. } = change;
        (!settings.is_empty()).then(|| Remedy { text: text.to_owned(), settings, scenario })
    }
}

fn without_mutant(scenario: &Scenario, mutant: Mutant) -> Remedy {
    let mut fixed = scenario.clone();
    fixed.cluster.mutants.retain(|other| *other != mutant);
    // A mirror has the client mutants of all its clusters.
    if matches!(mutant, Mutant::Client(_)) {
        fixed
            .other_clusters
            .iter_mut()
            .for_each(|(cluster, _)| cluster.mutants.retain(|other| *other != mutant));
    }
    Remedy {
        text: format!("the bug that was switched on is fixed: {mutant} ({})", mutant.origin()),
        settings: vec![format!("{}: no mutant {mutant}", scenario.cluster.title())],
        scenario: fixed,
    }
}

/// Returns one remedy for each step that can be removed: commands first, then faults, each in reverse order
/// from the finding.
fn without_steps(scenario: &Scenario, steps: &[StepReport], found_at: f64) -> Vec<Remedy> {
    // A step that ended after the finding may have started before it.
    let mut started_at = 0.0;
    let mut step_text: SortedMap<usize, &str> = SortedMap::new();
    for step in steps.iter().filter(|step| step.held.is_some()) {
        if started_at <= found_at {
            step_text.insert(step.index, &step.text);
        }
        started_at = step.at_seconds;
    }
    let before = || scenario.steps.iter().rev().filter(|step| step_text.contains_key(&step.index));
    let commands = before().filter(|step| step.verb.command_line().is_some());
    let faults = before().filter(|step| step.verb.kind().is_fault());
    let without = |step: &scenario::Step| {
        let mut scenario = scenario.clone();
        scenario.steps.retain(|other| other.index != step.index);
        let (noun, step_text) = match step.verb.command_line() {
            Some(line) => ("command", line),
            None => (
                "step",
                Some(step_text[&step.index]).filter(|text| !text.is_empty()).unwrap_or(step.verb.word()),
            ),
        };
        let (text, settings) =
            (format!("leaving out one {noun}"), vec![format!("step {}: {step_text}", step.index)]);
        Remedy { text, settings, scenario }
    };
    commands.chain(faults).map(without).collect()
}
