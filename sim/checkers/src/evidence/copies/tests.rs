use super::*;

const RULES: Durability = Durability { min_isr: 2, flushed: false, without_elr_until: None };

fn fault(kind: FaultKind) -> DiskFault {
    DiskFault { kind, at: SimTime(5_000_000_000), covered: false }
}

/// Three replicas had the offsets below 20. Those in `lost` have only the first 10 now.
fn copies(lost: &[(i32, Option<DiskFault>)]) -> Copies {
    let mut copies = Copies::default();
    for broker in 1..=3 {
        let loss = lost.iter().find(|(other, _)| *other == broker);
        copies.held.push((broker, if loss.is_some() { 10 } else { 20 }));
        if let Some((_, fault)) = loss {
            copies.history.add_loss(LostCopy { broker, offsets: 10..20, fault: *fault });
        }
    }
    copies
}

fn election(broker: i32) -> Election {
    let at = SimTime(9_000_000_000);
    Election { broker, epoch: 1, at, allowed_by: None, last_known_leader: false, stayed_eligible: false }
}

fn missing(copies: &Copies, broker: i32, offset: i64, rules: Durability) -> Option<ExemptionKind> {
    copies.missing_record_exemption(broker, offset, rules, &Clock::default()).map(|exemption| exemption.kind)
}

#[test]
fn a_candidate_needs_its_own_fault_and_min_insync_replicas_in_all() {
    let power = Some(fault(FaultKind::PowerLoss));
    assert_eq!(missing(&copies(&[(1, power)]), 1, 15, RULES), None);
    let two = copies(&[(1, power), (2, power)]);
    assert_eq!(missing(&two, 1, 15, RULES), Some(ExemptionKind::PowerLoss));
    assert_eq!(missing(&two, 1, 20, RULES), None, "written after the faults");
    assert_eq!(missing(&two, 1, 15, Durability { flushed: true, ..RULES }), None);
    assert_eq!(missing(&copies(&[(1, power), (2, power), (3, None)]), 3, 15, RULES), None);
    let covered = Some(DiskFault { covered: true, ..fault(FaultKind::Wiped) });
    assert_eq!(missing(&copies(&[(1, power), (2, covered)]), 1, 15, RULES), None);
}

#[test]
fn a_copy_that_was_replicated_again_is_not_lost() {
    let wiped = Some(fault(FaultKind::Wiped));
    let mut copies = copies(&[(1, wiped), (2, wiped)]);
    copies.held[1].1 = 16;
    assert_eq!(missing(&copies, 1, 15, RULES), None);
    assert_eq!(missing(&copies, 1, 16, RULES), Some(ExemptionKind::WipedDisk));
    copies.held[1].1 = 12;
    copies.history.add_loss(LostCopy { broker: 2, offsets: 12..16, fault: None });
    assert_eq!(missing(&copies, 1, 15, RULES), None, "the second loss had no fault");
}

#[test]
fn one_fault_is_enough_for_the_last_known_leader_and_without_elr() {
    let mut copies = copies(&[(1, Some(fault(FaultKind::PowerLoss)))]);
    let until =
        |seconds: u64| Durability { without_elr_until: Some(SimTime(seconds * 1_000_000_000)), ..RULES };
    assert_eq!(missing(&copies, 1, 15, until(6)), Some(ExemptionKind::WithoutElr));
    assert_eq!(missing(&copies, 1, 15, until(4)), None, "the ELR was enabled before the fault");
    copies.history.elections.push(Election { last_known_leader: true, ..election(1) });
    assert_eq!(
        copies.missing_record_exemption(1, 15, RULES, &Clock::default()).unwrap().evidence,
        "Offset 15 was destroyed on broker-1 by a power loss at 5.000 s. \
         No replica was eligible, so broker-1 was elected at 9.000 s as the last known leader."
    );
}

#[test]
fn an_allowed_election_is_the_cause_while_another_replica_has_the_record() {
    let power = Some(fault(FaultKind::PowerLoss));
    let allowed = Election { allowed_by: Some("a command"), ..election(1) };
    for (lost, cause) in [(2, ExemptionKind::UncleanElection), (3, ExemptionKind::PowerLoss)] {
        let mut copies = copies(&[(1, power), (2, power), (3, power)][..lost]);
        copies.history.elections.push(allowed);
        assert_eq!(missing(&copies, 1, 15, RULES), Some(cause));
    }
    let mut copies = copies(&[(1, None), (2, None)]);
    copies.history.elections.extend([allowed, election(2)]);
    assert_eq!(missing(&copies, 2, 15, RULES), None, "nothing allowed this election");
    copies.history.leader_changed(1, 1, 10);
    assert_eq!(missing(&copies, 1, 5, RULES), None, "an election explains only one leader change");
}

#[test]
fn a_total_loss_needs_a_fault_for_every_copy() {
    let (power, wiped) = (Some(fault(FaultKind::PowerLoss)), Some(fault(FaultKind::Wiped)));
    let reason = |third| {
        let copies = copies(&[(1, power), (2, wiped), (3, third)]);
        copies.total_loss_exemption(15, RULES, &Clock::default()).map(|exemption| exemption.kind)
    };
    assert_eq!(reason(power), Some(ExemptionKind::WipedDisk));
    assert_eq!(reason(None), None);
}
