//! Tests of the invariants of consumer groups.

use super::*;
use crate::Cause;

fn tp(partition: i32) -> TopicPartition {
    TopicPartition::new("t", partition)
}

fn billing() -> Arc<str> {
    Arc::from("billing")
}

fn member_id(process: usize) -> Arc<str> {
    Arc::from(format!("m{process}"))
}

fn names(groups: &mut Groups) -> Vec<&'static str> {
    groups.take().iter().map(|violation| violation.checker.name()).collect()
}

fn assign(members: &[&[i32]]) -> Vec<&'static str> {
    let member = |(i, partitions): (usize, &&[i32])| GroupAssignment {
        member: Arc::from(format!("m{i}")),
        client_id: Arc::from("c"),
        partitions: partitions.iter().map(|p| tp(*p)).collect(),
    };
    let members = members.iter().enumerate().map(member).collect();
    let mut groups = Groups::default();
    groups.on_event(&Event::GroupAssigned { group: billing(), generation: 1, members });
    names(&mut groups)
}

fn commit(groups: &mut Groups, offset: i64) -> Vec<&'static str> {
    groups.on_event(&Event::OffsetsCommitted { group: billing(), offsets: vec![(tp(0), offset)] });
    names(groups)
}

#[test]
fn assignment_must_not_repeat_a_partition() {
    assert_eq!(assign(&[&[0, 1], &[2], &[]]), [""; 0]);
    assert_eq!(assign(&[&[0, 1], &[1]]), ["SingleOwnerPerGeneration"]);
}

#[test]
fn two_members_own_a_partition_in_one_generation() {
    let mut groups = Groups::default();
    groups.on_joined(0, &billing(), &member_id(0), 3);
    groups.on_assignment(0, &billing(), &[tp(0), tp(1)], &[]);
    groups.on_joined(1, &billing(), &member_id(1), 3);
    groups.on_assignment(1, &billing(), &[tp(1)], &[]);
    assert_eq!(names(&mut groups), ["SingleOwnerPerGeneration"]);
}

#[test]
fn outdated_assignment_exempts_only_its_own_partitions() {
    let mut groups = Groups::default();
    groups.on_joined(0, &billing(), &member_id(0), 3);
    groups.on_joined(1, &billing(), &member_id(1), 3);
    groups.on_assignment(0, &billing(), &[tp(0), tp(1)], &[tp(1)]);
    groups.on_assignment(1, &billing(), &[tp(0), tp(1)], &[]);
    let exempt = |violation: &Violation| violation.cause == Cause::Allowed(ExemptionKind::OutdatedAssignment);
    assert_eq!(groups.take().iter().map(exempt).collect::<Vec<_>>(), [false, true]);
}

#[test]
fn older_generation_revoked_exited_or_other_group_is_not_a_second_owner() {
    let again = Event::GroupStateChanged { group: billing(), from: None, to: "Reconciling", generation: 3 };
    for case in 0..5 {
        let mut groups = Groups::default();
        groups.on_joined(0, &billing(), &member_id(0), 3);
        groups.on_assignment(0, &billing(), &[tp(0), tp(1)], &[]);
        let (mut name, mut generation) = (billing(), 3);
        match case {
            0 => generation = 4,
            1 => groups.on_revoked(0, &billing(), &[tp(1)]),
            2 => groups.on_exit(0),
            3 => groups.on_event(&again),
            _ => name = Arc::from("shipping"),
        }
        groups.on_joined(1, &name, &member_id(1), generation);
        groups.on_assignment(1, &name, &[tp(1)], &[]);
        assert_eq!(names(&mut groups), [""; 0], "case {case}");
    }
}

#[test]
fn committed_offsets_must_not_decrease() {
    let mut groups = Groups::default();
    for (offset, regressions) in [(5, false), (5, false), (9, false), (8, true), (8, false), (9, false)] {
        assert_eq!(!commit(&mut groups, offset).is_empty(), regressions, "{offset}");
    }
}

#[test]
fn commit_without_response_may_arrive_late_once() {
    let mut groups = Groups::default();
    groups.on_commit_unacknowledged(0, &billing(), &[(tp(0), 5)]);
    let mut back = |offset: i64| {
        commit(&mut groups, 9);
        groups.on_event(&Event::OffsetsCommitted { group: billing(), offsets: vec![(tp(0), offset)] });
        groups.take().iter().map(|violation| violation.cause).collect::<Vec<_>>()
    };
    assert_eq!(back(5), [Cause::Allowed(ExemptionKind::LateCommit)]);
    assert_eq!((back(5), back(4)), (vec![Cause::Unknown], vec![Cause::Unknown]));
}

#[test]
fn late_event_of_old_coordinator_does_not_lower_the_offset() {
    let mut groups = Groups::default();
    commit(&mut groups, 9);
    for (late, next) in [(5, 9), (12, 12)] {
        groups.committed_late(&billing(), &[(tp(0), late)]);
        assert_eq!(commit(&mut groups, next), [""; 0], "{late}");
    }
    groups.committed_late(&billing(), &[(tp(0), 20)]);
    assert_eq!(commit(&mut groups, 13), ["CommittedOffsetMonotonic"]);
}

#[test]
fn hostile_client_may_commit_any_offset_in_its_own_groups() {
    for (own, regressions) in [("billing", true), ("shipping", false)] {
        let mut groups = Groups::default();
        groups.check_only([Arc::from(own)]);
        commit(&mut groups, 9);
        assert_eq!(!commit(&mut groups, 3).is_empty(), regressions, "{own}");
    }
}

#[test]
fn reconsuming_after_offset_expiry_is_exempt() {
    let shared_partitions = |between: &dyn Fn(&mut Groups)| {
        let mut groups = Groups::default();
        groups.on_joined(0, &billing(), &member_id(0), 1);
        groups.transaction_committed(0, &[(tp(0), 5)], &[(tp(0), 5)]);
        between(&mut groups);
        groups.transaction_committed(0, &[(tp(0), 5)], &[(tp(0), 5)]);
        groups.take().iter().map(|violation| violation.cause).collect::<Vec<_>>()
    };
    let removed = || Event::OffsetsRemoved { group: billing(), partitions: vec![tp(0)], expired: true };
    assert_eq!(shared_partitions(&|_| {}), [Cause::Unknown]);
    assert_eq!(
        shared_partitions(&|groups| groups.on_event(&removed())),
        [Cause::Allowed(ExemptionKind::OffsetsExpired)]
    );
    assert_eq!(shared_partitions(&|groups| groups.on_event(&Event::GroupDeleted { group: billing() })), []);
    let requested = |groups: &mut Groups| {
        groups.on_reset_start(ProcId(7), None);
        groups.on_event(&removed());
        groups.on_reset_end(ProcId(7));
    };
    assert_eq!(shared_partitions(&requested), []);
}

#[test]
fn offset_reset_of_transactional_group_is_recorded() {
    let mut groups = Groups::default();
    groups.on_joined(0, &billing(), &member_id(0), 1);
    groups.transaction_committed(0, &[(tp(0), 5)], &[(tp(0), 5)]);
    groups.on_reset_start(ProcId(7), Some("billing"));
    for (offset, again) in [(0, 1), (0, 0)] {
        commit(&mut groups, offset);
        assert_eq!(groups.take_resets().len(), again, "{offset}");
    }
}

#[test]
fn deletion_of_transactional_group_is_recorded_as_reset() {
    for (named, again) in [("billing", 1), ("shipping", 0)] {
        let mut groups = Groups::default();
        groups.on_joined(0, &billing(), &member_id(0), 1);
        groups.transaction_committed(0, &[(tp(0), 5), (tp(1), 5)], &[(tp(0), 5), (tp(1), 5)]);
        groups.on_reset_start(ProcId(7), Some(named));
        groups.on_event(&Event::GroupDeleted { group: billing() });
        assert_eq!(groups.take_resets().len(), again, "{named}");
    }
}

#[test]
fn committed_offsets_may_decrease_after_a_reset() {
    let mut groups = Groups::default();
    commit(&mut groups, 9);
    groups.on_reset_start(ProcId(7), Some("shipping"));
    assert_eq!(commit(&mut groups, 8), ["CommittedOffsetMonotonic"], "the reset applies to another group");
    groups.on_reset_start(ProcId(8), Some("billing"));
    assert_eq!(commit(&mut groups, 0), [""; 0]);
    groups.on_reset_end(ProcId(7));
    groups.on_reset_end(ProcId(8));
    assert_eq!(commit(&mut groups, 7), [""; 0]);
    groups.on_joined(0, &billing(), &member_id(0), 1);
    groups.allow_rewind(0, &tp(0));
    assert_eq!(commit(&mut groups, 3), [""; 0]);
    assert_eq!(commit(&mut groups, 2), ["CommittedOffsetMonotonic"], "a rewind is allowed only once");
    groups.on_event(&Event::OffsetsRemoved { group: billing(), partitions: vec![tp(0)], expired: true });
    assert_eq!(commit(&mut groups, 0), [""; 0]);
    commit(&mut groups, 9);
    groups.on_event(&Event::GroupDeleted { group: billing() });
    assert_eq!(commit(&mut groups, 0), [""; 0]);
}

#[test]
fn commit_without_response_is_not_exempt_after_new_owner_or_lost_offset() {
    let is_late = |between: &dyn Fn(&mut Groups)| {
        let mut groups = Groups::default();
        groups.on_joined(0, &billing(), &member_id(0), 1);
        groups.on_assignment(0, &billing(), &[tp(0)], &[]);
        groups.on_commit_unacknowledged(0, &billing(), &[(tp(0), 5)]);
        commit(&mut groups, 9);
        between(&mut groups);
        groups.on_event(&Event::OffsetsCommitted { group: billing(), offsets: vec![(tp(0), 5)] });
        groups.take()[0].cause == Cause::Allowed(ExemptionKind::LateCommit)
    };
    assert!(is_late(&|_| ()));
    assert!(!is_late(&|groups| groups.resumed(0, &tp(0), 5)));
    assert!(!is_late(&|groups| {
        groups.on_joined(1, &billing(), &member_id(1), 2);
        groups.on_assignment(1, &billing(), &[tp(0)], &[]);
        groups.on_commit_unacknowledged(0, &billing(), &[(tp(0), 5)]);
    }));
}

#[test]
fn commit_of_a_removed_member_is_not_exempt_unless_the_removal_may_be_undone() {
    let is_late = |before_timeout: &[Event], after_timeout: &[Event]| {
        let mut groups = Groups::default();
        groups.on_joined(0, &billing(), &member_id(0), 1);
        groups.on_assignment(0, &billing(), &[tp(0)], &[]);

        before_timeout.iter().for_each(|event| groups.on_event(event));
        groups.on_commit_unacknowledged(0, &billing(), &[(tp(0), 5)]);
        after_timeout.iter().for_each(|event| groups.on_event(event));

        commit(&mut groups, 9);
        groups.on_event(&Event::OffsetsCommitted { group: billing(), offsets: vec![(tp(0), 5)] });
        groups.take()[0].cause == Cause::Allowed(ExemptionKind::LateCommit)
    };
    let left = |process| Event::GroupMemberLeft {
        group: billing(),
        member: member_id(process),
        reason: Arc::from("session expired"),
    };
    let loaded =
        |topic: &str| Event::CoordinatorLoaded { partition: TopicPartition::new(topic, 0), epoch: 2 };

    assert!(!is_late(&[left(0)], &[]));
    assert!(!is_late(&[left(0)], &[loaded("__transaction_state")]));

    assert!(is_late(&[left(1)], &[]));
    assert!(is_late(&[left(0), loaded(GROUP_TOPIC)], &[]));
    assert!(is_late(&[left(0)], &[loaded(GROUP_TOPIC)]));
    assert!(
        is_late(&[], &[left(0)]),
        "it may have been accepted before the removal, and replicated after it"
    );
}

#[test]
fn a_former_owner_may_commit_once_between_its_rejoin_and_its_next_assignment() {
    let mut groups = Groups::default();
    let is_allowed = |groups: &mut Groups| {
        for offset in [9, 5] {
            groups.on_event(&Event::OffsetsCommitted { group: billing(), offsets: vec![(tp(0), offset)] });
        }
        groups.take()[0].cause == Cause::Allowed(ExemptionKind::CommitAfterRejoin)
    };
    groups.on_joined(0, &billing(), &member_id(0), 1);
    groups.on_assignment(0, &billing(), &[tp(0)], &[]);

    groups.on_lost(0, &billing(), &[tp(0)]);
    assert!(!is_allowed(&mut groups));
    groups.on_joined(0, &billing(), &member_id(0), 3);
    assert!(is_allowed(&mut groups));
    assert!(!is_allowed(&mut groups));

    groups.on_lost(0, &billing(), &[tp(0)]);
    groups.on_joined(0, &billing(), &member_id(0), 4);
    groups.on_assignment(0, &billing(), &[], &[]);
    assert!(!is_allowed(&mut groups));
}
