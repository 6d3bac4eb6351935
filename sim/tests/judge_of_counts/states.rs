//! The state of the ledger in which one acknowledged message must end.

use std::collections::BTreeSet;

use super::clients::Acknowledged;
use super::logs::{Fate, Logs, Stored, Visibility};
use super::truth::{Doubt, Evidence, is_behind_open_transaction, is_leaderless};

const PRESENT: &str = "ledger.present";
const EXPIRED: &str = "ledger.removed.retention";
const COMPACTED: &str = "ledger.removed.compaction";
const DELETED: &str = "ledger.removed.deletion";
const LOST: &str = "ledger.lost";
const UNCHECKED: &str = "ledger.unchecked";

/// The other states that a message may have, and the reason.
type Alternatives = Option<(Vec<&'static str>, Doubt)>;

/// Returns the right states of a message. If there are several, the doubt says why.
pub fn states_of(evidence: &Evidence<'_>, message: &Acknowledged) -> (BTreeSet<&'static str>, Option<Doubt>) {
    let logs = evidence.logs;
    let with_value = logs.of_topic(&message.topic).map(|(_, record)| record);
    let attempts: Vec<&Stored> = with_value.filter(|it| Some(&it.value) == message.value.as_ref()).collect();
    let acknowledged = message.record.map(|id| &logs.records[id]);

    // Any record with the value makes a message present. Otherwise it shares the fate of its acknowledged record, or of
    // another attempt that the leader had when it lacked that record.
    let present = attempts.iter().copied().find(|record| record.fate == Fate::Present);
    let lost_at = acknowledged.filter(|it| it.fate == Fate::Lost).and_then(|it| logs.left_at(it));
    let outlasts = |it: &&Stored| it.fate != Fate::Lost && lost_at.is_some() && logs.left_at(it) > lost_at;
    let attempt = attempts.iter().copied().find(outlasts);
    let record = present.or(attempt).or(acknowledged).or(attempts.last().copied());

    let alternatives = [
        record.and_then(|record| of_record(evidence, record)),
        record.filter(|_| message.value.is_none()).and_then(|record| of_earlier_copy(evidence, record)),
        acknowledged.and_then(|record| match present {
            Some(_) => of_removed_attempt(record),
            None => of_other_attempts(logs, record, &attempts),
        }),
        without_offset(evidence, message, record),
    ];
    let mut states = BTreeSet::from([record.map_or(LOST, state_of)]);
    let mut first_doubt = None;
    for (others, doubt) in alternatives.into_iter().flatten() {
        states.extend(others);
        first_doubt = first_doubt.or(Some(doubt));
    }

    let doubt = first_doubt.filter(|_| states.len() > 1);
    (states, doubt)
}

fn state_of(record: &Stored) -> &'static str {
    match record.fate {
        // A transaction whose marker was lost is aborted later, and no `read_committed` consumer gets its records.
        Fate::Present | Fate::Compacted if record.visibility == Visibility::Aborted => LOST,
        Fate::Present => PRESENT,
        Fate::Expired => EXPIRED,
        Fate::Compacted => COMPACTED,
        Fate::Deleted => DELETED,
        Fate::Lost => LOST,
    }
}

fn of_record(evidence: &Evidence<'_>, record: &Stored) -> Alternatives {
    let logs = evidence.logs;
    if is_leaderless(logs, record) {
        return Some((vec![UNCHECKED, LOST], Doubt::NoLeader));
    }
    if is_behind_open_transaction(logs, record) {
        return Some((vec![UNCHECKED], Doubt::OpenTransaction));
    }
    if record.fate == Fate::Lost && record.is_in_hole {
        return Some((vec![UNCHECKED, EXPIRED, COMPACTED, DELETED], Doubt::HoleInLog));
    }
    // Its commit may have been acknowledged when a later leader lacked it.
    let was_open = record.has_left_open || record.visibility == Visibility::Open;
    if was_open && matches!(record.fate, Fate::Expired | Fate::Deleted) && logs.has_later_leader(record) {
        return Some((vec![LOST], Doubt::OpenTransaction));
    }
    if record.visibility == Visibility::Aborted && matches!(record.fate, Fate::Expired | Fate::Deleted) {
        return Some((vec![LOST], Doubt::AbortedThenRemoved));
    }
    if record.fate != Fate::Compacted {
        return None;
    }

    if logs.is_cut_off(record) {
        let others = if record.is_disowned { vec![DELETED, LOST] } else { vec![DELETED] };
        Some((others, Doubt::CompactedThenGone))
    } else if !logs.led.contains(&record.partition_id()) {
        Some((vec![LOST, UNCHECKED, COMPACTED], Doubt::NoLeader))
    } else if record.is_disowned {
        Some((vec![LOST], Doubt::CompactedThenGone))
    } else {
        evidence.has_left_during_final_read(record).then(|| (vec![PRESENT], Doubt::RemovedDuringFinalRead))
    }
}

/// Decides on a message that is in the log, although its acknowledged record may have been removed on purpose.
fn of_removed_attempt(acknowledged: &Stored) -> Alternatives {
    let is_removed = matches!(acknowledged.fate, Fate::Expired | Fate::Deleted);
    is_removed.then(|| (vec![state_of(acknowledged)], Doubt::OneAttemptIsGone))
}

/// Decides on a message that is not in the log, although it was written more than once.
fn of_other_attempts(logs: &Logs, acknowledged: &Stored, attempts: &[&Stored]) -> Alternatives {
    let is_doubtful =
        |it: &&&Stored| it.fate == Fate::Compacted || it.fate != Fate::Lost && it.crc != acknowledged.crc;
    let doubtful = attempts.iter().filter(|_| acknowledged.fate == Fate::Lost).find(is_doubtful)?;
    let mut states = vec![LOST, state_of(doubtful)];
    states.extend((doubtful.fate == Fate::Compacted && logs.is_cut_off(doubtful)).then_some(DELETED));
    Some((states, Doubt::OneAttemptIsGone))
}

/// Decides on a message with `acks=0` that is not in the log.
fn without_offset(evidence: &Evidence<'_>, message: &Acknowledged, record: Option<&Stored>) -> Alternatives {
    let logs = evidence.logs;
    if message.record.is_some() || record.is_some_and(|record| record.fate == Fate::Present) {
        return None;
    }

    let in_topic = |has: &dyn Fn(&Stored) -> bool| logs.of_topic(&message.topic).any(|(_, it)| has(it));
    // Nobody can tell whether a message reached its topic before that was deleted.
    let is_deleted = in_topic(&|it| it.fate == Fate::Deleted)
        || record.is_none() && logs.is_deleted_for(&message.topic, message.at);
    if is_deleted {
        return Some((vec![UNCHECKED, DELETED], Doubt::NoOffset));
    }
    let is_unsure = evidence.plan.has_compaction || in_topic(&|it| it.was_removed || is_leaderless(logs, it));
    is_unsure.then(|| (vec![UNCHECKED], Doubt::NoOffset))
}

/// Decides on a lost copy whose partition has had an earlier attempt to write its batch.
fn of_earlier_copy(evidence: &Evidence<'_>, record: &Stored) -> Alternatives {
    if state_of(record) != LOST && !record.is_disowned {
        return None;
    }
    let earlier = evidence.logs.records.iter().take_while(|it| !std::ptr::eq(*it, record));
    let mut equal =
        earlier.filter(|it| it.partition_id() == record.partition_id() && it.value == record.value);
    let attempt = equal.find(|it| it.fate != Fate::Lost && it.crc == record.crc)?;

    let mut states = vec![state_of(attempt)];
    states.extend(of_record(evidence, attempt).into_iter().flat_map(|(others, _)| others));
    Some((states, Doubt::EqualSources))
}
