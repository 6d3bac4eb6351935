//! The copies of a partition's committed records: which replica held each, and which event destroyed it.
//!
//! Kafka 4.x keeps a committed record as long as fewer than `min.insync.replicas` of its replicas lose it (KIP-966). So a
//! leader or a candidate may lack a committed record only if
//!
//! 1. a setting or an operator allowed its election from outside the ISR and the ELR,
//! 2. a disk fault destroyed its own copy, and it is elected nevertheless: as the last known leader, because the cluster
//!    has no ELR, or because faults destroyed `min.insync.replicas` copies, or
//! 3. it stayed in the ELR while it was not a replica (`readded.rs`), or the quorum lost a change of the
//!    partition.
//!
//! A destroyed copy no longer counts once its replica has rejoined the ISR.

use std::ops::Range;

use world::SimTime;

use super::Exemption;
use super::clock::Clock;
use crate::ExemptionKind;

/// A kind of fault that can remove or change data on a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FaultKind {
    /// A power loss, which discards unflushed data.
    PowerLoss,
    /// An IO error took a log directory offline.
    Failed,
    /// A power loss after syncs that had not written anything.
    LyingSyncs,
    /// The disk was replaced by an empty one.
    Wiped,
    /// The disk was replaced by an earlier snapshot.
    Stale,
    /// A bit of a file flipped.
    Flipped,
}

/// A fault of one node's disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskFault {
    pub kind: FaultKind,
    pub at: SimTime,
    /// True if the nemesis injected it while enough other nodes held the data, so it does not count towards a
    /// loss.
    pub covered: bool,
}

impl DiskFault {
    /// Returns the kind of exemption that this fault justifies.
    pub fn exemption_kind(self) -> ExemptionKind {
        match self.kind {
            FaultKind::PowerLoss => ExemptionKind::PowerLoss,
            FaultKind::Failed => ExemptionKind::FailedDisk,
            FaultKind::LyingSyncs => ExemptionKind::LyingSyncs,
            FaultKind::Wiped => ExemptionKind::WipedDisk,
            FaultKind::Stale => ExemptionKind::StaleDisk,
            FaultKind::Flipped => ExemptionKind::FlippedBit,
        }
    }

    /// Describes the fault as a noun phrase: `a power loss at 5.000 s`.
    pub fn describe(self, clock: &Clock) -> String {
        let noun = match self.kind {
            FaultKind::PowerLoss => "a power loss",
            FaultKind::Failed => "a disk failure",
            FaultKind::LyingSyncs => "a power loss after syncs that lied",
            FaultKind::Wiped => "a wiped disk",
            FaultKind::Stale => "a stale disk",
            FaultKind::Flipped => "a flipped bit",
        };
        format!("{noun} at {}", clock.format(self.at))
    }
}

/// A fault of the files of one replica.
#[derive(Clone, Copy, Debug)]
pub struct ReplicaFault {
    /// The broker of the replica.
    pub broker: i32,
    pub fault: DiskFault,
    /// The replica's log end offset before the fault. Later records are not affected.
    pub log_end: i64,
    /// The replica has been the leader since the fault, so clients may have read the damaged files.
    pub led: bool,
}

/// Records of the leader's log that a replica held and no longer holds.
#[derive(Clone, Debug)]
pub struct LostCopy {
    /// The broker of the replica.
    pub broker: i32,
    /// The offsets of the records.
    pub offsets: Range<i64>,
    /// The fault that destroyed them; `None` if the broker removed them without one.
    pub fault: Option<DiskFault>,
}

/// An election of a broker that may lack committed records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Election {
    /// The elected broker.
    pub broker: i32,
    /// The new leader epoch.
    pub epoch: i32,
    /// The time at which the controller committed it.
    pub at: SimTime,
    /// The setting or command that allowed an unclean election.
    pub allowed_by: Option<&'static str>,
    /// The ISR and the ELR were empty, and the broker was the last known leader.
    pub last_known_leader: bool,
    /// The broker had stayed in the ELR while it was not a replica.
    pub stayed_eligible: bool,
}

/// The faults and elections that have affected the copies of one partition.
#[derive(Clone, Debug, Default)]
pub struct CopyHistory {
    /// The latest fault of each kind for each replica.
    pub faults: Vec<ReplicaFault>,
    /// The copies that are missing now.
    pub lost: Vec<LostCopy>,
    /// The elections whose winners have not become leader yet.
    pub elections: Vec<Election>,
    /// Set once the quorum has lost a committed change of this partition.
    pub metadata_loss: Option<Exemption>,
}

impl CopyHistory {
    /// Records a fault, in place of the replica's previous one of that kind.
    pub(crate) fn add_fault(&mut self, new: ReplicaFault) {
        let is_replaced = |old: &ReplicaFault| {
            old.broker == new.broker
                && (old.fault.kind == new.fault.kind || new.fault.kind == FaultKind::Wiped)
        };
        self.faults.retain(|old| !is_replaced(old));
        self.faults.push(new);
    }

    /// Returns the replica's latest fault of one kind.
    pub fn fault(&self, broker: i32, kind: FaultKind) -> Option<&ReplicaFault> {
        self.faults.iter().find(|entry| entry.broker == broker && entry.fault.kind == kind)
    }

    /// Records that a replica's log became shorter. It held the records below `offsets.end`, so it had repaired its
    /// earlier losses up to there.
    pub(crate) fn add_loss(&mut self, loss: LostCopy) {
        for earlier in self.lost.iter_mut().filter(|earlier| earlier.broker == loss.broker) {
            earlier.offsets.start = earlier.offsets.start.max(loss.offsets.end);
        }
        self.lost.push(loss);
        self.lost.retain(|lost| !lost.offsets.is_empty());
    }

    /// Records that a replica has rejoined the ISR. Its earlier faults explain nothing that it lacks below `offset`.
    pub(crate) fn caught_up(&mut self, broker: i32, offset: i64) {
        for lost in self.lost.iter_mut().filter(|lost| lost.broker == broker && lost.fault.is_some()) {
            lost.offsets.start = lost.offsets.start.max(offset);
        }
        self.lost.retain(|lost| !lost.offsets.is_empty());
    }

    /// Records that a leader took over, whose log differs from the previous leader's from `common_end` on.
    pub(crate) fn leader_changed(&mut self, leader: i32, epoch: i32, common_end: i64) {
        self.elections.retain(|election| election.epoch > epoch);
        for lost in &mut self.lost {
            lost.offsets.end = lost.offsets.end.min(common_end);
        }
        self.lost.retain(|lost| !lost.offsets.is_empty());
        self.faults.iter_mut().filter(|entry| entry.broker == leader).for_each(|entry| entry.led = true);
    }
}

/// The settings that decide which losses a partition must survive.
#[derive(Clone, Copy, Debug)]
pub struct Durability {
    /// `min.insync.replicas`, but at most the number of replicas.
    pub min_isr: usize,
    /// `flush.messages=1` has applied to every record, so a power loss must not take a committed one.
    pub flushed: bool,
    /// The last time at which the cluster had no eligible leader replicas.
    pub without_elr_until: Option<SimTime>,
}

/// The state of a partition's copies at one time.
#[derive(Clone, Debug, Default)]
pub struct Copies {
    /// For each broker, the offset below which it holds the leader's records.
    pub held: Vec<(i32, i64)>,
    /// The copies on brokers that have not opened their log since a fault, and may have lost them.
    pub at_risk: Vec<LostCopy>,
    /// The faults and elections so far.
    pub history: CopyHistory,
}

impl Copies {
    /// Returns why a leader or candidate may lack the committed record at `offset`.
    pub(crate) fn missing_record_exemption(
        &self,
        broker: i32,
        offset: i64,
        rules: Durability,
        clock: &Clock,
    ) -> Option<Exemption> {
        let elections = || self.history.elections.iter().filter(|election| election.broker == broker);
        let unclean = elections().find_map(|election| Some((election.at, election.allowed_by?)));
        // If another replica still has the record, an allowed election is the cause, whatever the winner lost before.
        let fault_decides = unclean.is_none()
            || !self.held.iter().any(|(_, end)| offset < *end)
            || elections().any(|election| election.last_known_leader);
        let by_fault = || self.destroyed_on_candidate(broker, offset, rules, clock).filter(|_| fault_decides);
        let by_election = || {
            let (at, allowed_by) = unclean?;
            Some(ExemptionKind::UncleanElection.because(format!(
                "broker-{broker} did not have offset {offset}. It was elected from outside the ISR at {}, which {allowed_by} allowed.",
                clock.format(at)
            )))
        };
        let by_return = || {
            let election = elections().find(|election| election.stayed_eligible)?;
            Some(ExemptionKind::StayedEligible.because(format!(
                "broker-{broker} stayed in the ELR while it was no replica, and was elected at {} before it had copied offset {offset}.",
                clock.format(election.at)
            )))
        };
        by_fault().or_else(by_election).or_else(by_return).or_else(|| self.history.metadata_loss.clone())
    }

    /// Returns why no replica has the committed record at `offset`: a disk fault destroyed each copy.
    pub(crate) fn total_loss_exemption(
        &self,
        offset: i64,
        rules: Durability,
        clock: &Clock,
    ) -> Option<Exemption> {
        let lost: Option<Vec<(i32, DiskFault)>> =
            self.lost_at(offset).map(|lost| Some((lost.broker, lost.valid_fault(rules)?))).collect();
        let by_faults = lost.and_then(|lost| {
            let (_, worst) =
                lost.iter().filter(|(_, fault)| !fault.covered).max_by_key(|(_, fault)| fault.kind)?;
            Some(worst.exemption_kind().because(describe_loss(offset, &lost, clock)))
        });
        by_faults.or_else(|| self.history.metadata_loss.clone())
    }

    fn destroyed_on_candidate(
        &self,
        broker: i32,
        offset: i64,
        rules: Durability,
        clock: &Clock,
    ) -> Option<Exemption> {
        let with_fault = |lost: &LostCopy| Some((lost.broker, lost.valid_fault(rules)?));
        let lost: Vec<(i32, DiskFault)> = self.lost_at(offset).filter_map(with_fault).collect();
        let (_, own) = *lost.iter().find(|(other, _)| *other == broker)?;
        let destroyed = describe_loss(offset, &lost, clock);
        let mut elections = self.history.elections.iter();
        if let Some(election) = elections.find(|e| e.broker == broker && e.last_known_leader) {
            let at = clock.format(election.at);
            let elected = format!(
                "No replica was eligible, so broker-{broker} was elected at {at} as the last known leader."
            );
            return Some(own.exemption_kind().because(destroyed).and(&elected));
        }
        if own.covered {
            return None;
        }
        let at_risk =
            self.at_risk.iter().filter(|copy| copy.offsets.contains(&offset)).filter_map(with_fault);
        if lost.iter().copied().chain(at_risk).filter(|(_, fault)| !fault.covered).count() >= rules.min_isr {
            let enough =
                format!("With min.insync.replicas={}, Kafka survives fewer such losses.", rules.min_isr);
            return Some(own.exemption_kind().because(destroyed).and(&enough));
        }
        let stays = format!(
            "Without eligible leader replicas, broker-{broker} stayed in the ISR as its last member."
        );
        let without_elr = rules.without_elr_until.is_some_and(|until| until >= own.at);
        without_elr.then(|| ExemptionKind::WithoutElr.because(destroyed).and(&stays))
    }

    /// Returns the copies of a record that were lost and have not been replicated again.
    fn lost_at(&self, offset: i64) -> impl Iterator<Item = &LostCopy> {
        let holds = move |broker: i32| self.held.iter().any(|(other, end)| *other == broker && offset < *end);
        self.history.lost.iter().filter(move |lost| lost.offsets.contains(&offset) && !holds(lost.broker))
    }
}

impl LostCopy {
    /// Returns the fault, unless the settings guarantee that committed records survive it.
    fn valid_fault(&self, rules: Durability) -> Option<DiskFault> {
        self.fault.filter(|fault| fault.kind != FaultKind::PowerLoss || !rules.flushed)
    }
}

fn describe_loss(offset: i64, lost: &[(i32, DiskFault)], clock: &Clock) -> String {
    let copy =
        |(broker, fault): &(i32, DiskFault)| format!("on broker-{broker} by {}", fault.describe(clock));
    format!("Offset {offset} was destroyed {}.", lost.iter().map(copy).collect::<Vec<_>>().join(", and "))
}

#[cfg(test)]
mod tests;
