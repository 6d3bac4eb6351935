//! Candidate remedies for a finding: small changes to the scenario, most likely first.
//!
//! A remedy changes one setting or removes one step. It is reported only after a rerun has shown that it
//! helps: see [`trial`](super::trial).

use reports::StepReport;
use wire::sorted::SortedMap;

use super::change::Change;
use crate::checkers::judge::Finding;
use crate::checkers::{Checker, Excuse};
use crate::mutants::Mutant;
use crate::scenario::Scenario;

/// A change that may prevent a finding.
#[derive(Clone, Debug)]
pub struct Remedy {
    /// A human-readable description.
    pub text: String,
    /// One line for each changed setting or removed step.
    pub settings: Vec<String>,
    /// The scenario with the change applied.
    pub scenario: Scenario,
}

/// Returns the candidate remedies for a finding, most likely first. `steps` are those of the run that found
/// it.
pub fn of(scenario: &Scenario, finding: &Finding, steps: &[StepReport], found: f64) -> Vec<Remedy> {
    let mut all: Vec<Remedy> = scenario.cluster.mutants.iter().map(|one| mended(scenario, *one)).collect();
    // Without an exemption, the simulated cluster has a bug, which no setting can fix.
    let Some(excuse) = finding.excuse else { return all };
    let kinds = KINDS.iter().filter(|kind| kind.against(excuse, finding.breach.checker));
    // Remedies for the exemption's cause come first, but another weak setting may be responsible too.
    let others = KINDS.iter().filter(|kind| !kind.against(excuse, finding.breach.checker));
    // Unreadable records need not be lost, so a more durable setting could help only by changing the timing.
    let is_lost = excuse.is_of_data() && excuse != Excuse::Unreadable;
    let others = others.filter(|kind| is_lost && kind.keeps_data());
    let topic = finding.breach.subject.topic();
    all.extend(kinds.chain(others).filter_map(|kind| kind.remedy(scenario, topic)));
    all.extend(without_steps(scenario, steps, found));
    all
}

/// A kind of remedy that changes settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Acks,
    Idempotence,
    InFlight,
    OneBatch,
    NoUncleanElection,
    Flush,
    TwoDisks,
    AcksOfTwo,
    ReadCommitted,
    Verification,
    Expiration,
    OwnInstance,
    OffsetsKept,
    MarkersKept,
}

const KINDS: [Kind; 14] = [
    Kind::Acks,
    Kind::Idempotence,
    Kind::InFlight,
    Kind::OneBatch,
    Kind::NoUncleanElection,
    Kind::Flush,
    Kind::TwoDisks,
    Kind::AcksOfTwo,
    Kind::ReadCommitted,
    Kind::Verification,
    Kind::Expiration,
    Kind::OwnInstance,
    Kind::OffsetsKept,
    Kind::MarkersKept,
];

impl Kind {
    /// Returns true if this remedy removes the cause of the exemption.
    fn against(self, excuse: Excuse, checker: Checker) -> bool {
        match self {
            Kind::Acks | Kind::AcksOfTwo => matches!(excuse, Excuse::AcksZero | Excuse::AcksOne),
            Kind::Idempotence => excuse == Excuse::NotIdempotent,
            Kind::InFlight => excuse == Excuse::NotIdempotent && checker == Checker::NonmonotonicSend,
            Kind::OneBatch => excuse == Excuse::LastBatchOnly,
            Kind::NoUncleanElection => excuse == Excuse::UncleanElection,
            Kind::Flush => matches!(excuse, Excuse::PowerLoss | Excuse::WithoutElr),
            Kind::TwoDisks => matches!(
                excuse,
                Excuse::LyingSyncs
                    | Excuse::FailedDisk
                    | Excuse::WipedDisk
                    | Excuse::StaleDisk
                    | Excuse::FlippedBit
            ),
            Kind::ReadCommitted => excuse == Excuse::ReadsUncommitted,
            Kind::Verification => excuse == Excuse::Unverified,
            Kind::Expiration => excuse == Excuse::Forgotten,
            Kind::OwnInstance => excuse == Excuse::SharedInstance,
            Kind::OffsetsKept => excuse == Excuse::OffsetsExpired,
            Kind::MarkersKept => excuse == Excuse::MarkersDeleted,
        }
    }

    /// Returns true if this remedy makes acknowledged records more durable.
    fn keeps_data(self) -> bool {
        matches!(self, Kind::Acks | Kind::NoUncleanElection | Kind::Flush | Kind::TwoDisks)
    }

    /// Applies this remedy to a scenario. Returns `None` if it changes nothing.
    fn remedy(self, scenario: &Scenario, topic: Option<&str>) -> Option<Remedy> {
        let mut change = Change::of(scenario, topic);
        let text = match self {
            Kind::Acks => {
                change.producers(&[("acks", "all")]);
                "acks=all waits for every replica in the ISR"
            }
            Kind::AcksOfTwo => {
                change.producers(&[("acks", "all")]);
                change.at_least_two();
                "acks=all waits for every replica in the ISR, and min.insync.replicas=2 requires at least two of them"
            }
            Kind::Idempotence => {
                change.producers(&[("acks", "all"), ("enable.idempotence", "true")]);
                "with enable.idempotence=true the leader recognizes a batch that is sent again, and keeps batches in order"
            }
            Kind::InFlight => {
                change.producers(&[("max.in.flight.requests.per.connection", "1")]);
                "with one request in flight, no batch can overtake a batch that is sent again"
            }
            Kind::OneBatch => {
                change.producers(&[("max.in.flight.requests.per.connection", "1")]);
                "with one request in flight, a producer repeats only its last batch, and a restarted broker knows that one"
            }
            Kind::NoUncleanElection => {
                change.no_unclean_election();
                "with unclean.leader.election.enable=false the partition waits for an eligible leader replica"
            }
            Kind::Flush => {
                change.flush();
                "with flush.messages=1 every append is flushed to disk at once"
            }
            Kind::TwoDisks => {
                change.at_least_two();
                "with min.insync.replicas=2 acknowledged records are on at least two disks"
            }
            Kind::ReadCommitted => {
                change.consumers(("isolation.level", "read_committed"));
                "with isolation.level=read_committed consumers get only committed records"
            }
            Kind::Verification => {
                change.cluster("transaction.partition.verification.enable", "true");
                "a leader that asks the coordinator rejects batches of a transaction that has ended"
            }
            Kind::Expiration => {
                change.cluster("producer.id.expiration.ms", "86400000");
                "a leader that remembers producers for a day recognizes a batch that is sent again"
            }
            Kind::OwnInstance => {
                change.own_instances();
                "with its own group.instance.id, no process takes the place of another"
            }
            Kind::OffsetsKept => {
                change.cluster("offsets.retention.minutes", "10080");
                "with offsets.retention.minutes=10080 a group that is idle for a week continues where it was"
            }
            Kind::MarkersKept => {
                change.topic("delete.retention.ms", "86400000");
                "with delete.retention.ms=86400000 a replica can be away for a day and still learn how transactions ended"
            }
        };
        let Change { scenario, settings, .. } = change;
        (!settings.is_empty()).then(|| Remedy { text: text.to_owned(), settings, scenario })
    }
}

fn mended(scenario: &Scenario, mutant: Mutant) -> Remedy {
    let mut healed = scenario.clone();
    healed.cluster.mutants.retain(|one| *one != mutant);
    Remedy {
        text: format!("the bug that was switched on is fixed: {mutant} ({})", mutant.origin()),
        settings: vec![format!("cluster: no mutant {mutant}")],
        scenario: healed,
    }
}

/// Returns one remedy for each step that can be removed: commands first, then faults, each in reverse order
/// from the finding.
fn without_steps(scenario: &Scenario, steps: &[StepReport], found: f64) -> Vec<Remedy> {
    // A step that ended after the finding may have started before it.
    let mut began = 0.0;
    let mut words: SortedMap<usize, &str> = SortedMap::new();
    for step in steps.iter().filter(|step| step.held.is_some()) {
        if began <= found {
            words.insert(step.index, &step.text);
        }
        began = step.at_seconds;
    }
    let before = || scenario.steps.iter().rev().filter(|step| words.contains_key(&step.index));
    let commands = before().filter(|step| step.verb.command_line().is_some());
    let faults = before().filter(|step| step.verb.kind().is_fault());
    let without = |step: &crate::scenario::Step| {
        let mut scenario = scenario.clone();
        scenario.steps.retain(|other| other.index != step.index);
        let (what, words) = match step.verb.command_line() {
            Some(line) => ("command", line),
            None => {
                ("step", Some(words[&step.index]).filter(|text| !text.is_empty()).unwrap_or(step.verb.word()))
            }
        };
        let (text, settings) =
            (format!("leaving out one {what}"), vec![format!("step {}: {words}", step.index)]);
        Remedy { text, settings, scenario }
    };
    commands.chain(faults).map(without).collect()
}
