//! The right counts of a run, from the records and from what the clients were told.

use std::collections::{BTreeMap, BTreeSet};

use wire::TopicPartition;
use world::SimTime;

use super::clients::{Acknowledged, Clients};
use super::generator::{COPY, GroupPlan, INPUT, MIRROR, OUTPUT, Plan};
use super::logs::{Fate, Logs, RecordId, Stored, Visibility};
use super::states::states_of;

/// The cases that the judge cannot decide. Each widens a count by the messages that it concerns, and no further.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Doubt {
    /// No broker has confirmed a message's offset, as with `acks=0`. The ledger need not check the message if its
    /// topic has removed records, and a mirror's `missing` need not include it.
    NoOffset,
    /// The partition has no leader at the end. A disk has its records, but Kafka may never serve them again.
    NoLeader,
    /// Compaction took a record, and then a deletion or an election took its offset. Only a read in between could tell.
    CompactedThenGone,
    /// A message was written twice. The acknowledged record was removed on purpose and the other one is left; or it is
    /// lost, and the other one was compacted or removed with other bytes.
    OneAttemptIsGone,
    /// A committed record was aborted after the loss of its marker, and then removed. Only a read in between could tell.
    AbortedThenRemoved,
    /// A power loss has left a hole in a log: it has undone a part of a truncation, or taken the end of an older segment.
    /// Only a read shows that.
    HoleInLog,
    /// A leader has appended a record and deleted its file in one step, so that the judge could not read it.
    AppendedAndDeleted,
    /// A record was removed during the final read, which may have had it. A mirror's figures are taken before that.
    RemovedDuringFinalRead,
    /// One of two equal records has left the log, perhaps before anybody compared them.
    DuplicateIsGone,
    /// A copy is matched by value, and its source has two records with that value.
    EqualSources,
    /// A record's transaction has no marker, or had none when the record was removed. Or a `read_committed` reader stops
    /// at an earlier transaction without a marker.
    OpenTransaction,
    /// A record had a copy on the mirror's target, and the record or the copy is gone.
    MirroredRecordIsGone,
    /// The mirror has been beyond this offset, in records that are gone. Its next fetch decides where it goes on.
    MirrorPosition,
    /// The mirror ended before a copy was acknowledged, and that copy is gone.
    UnacknowledgedCopy,
    /// A consumer has passed over a record, but its group's committed offset would lead back to it.
    SkipIsUncommitted,
    /// A killed producer's message is on no disk, but was rejected with an error that can also follow an append. It may
    /// count as failed or as indefinite.
    RejectedAttempt,
    /// A late message has never left its producer, so no event shows its partition. Its outage may name further ones.
    NoPartition,
}

/// The kind of a number, such as `ledger.lost`, and whom it is about.
pub type Key = (String, String);

/// The range in which a number of the report must be.
#[derive(Clone, Debug, Default)]
pub struct Count {
    pub certain: u64,
    /// One entry for each further message that the number may include.
    pub doubts: Vec<Doubt>,
}

/// A number without an entry must be 0.
#[derive(Default)]
pub struct Truth(pub BTreeMap<Key, Count>);

/// Everything that is known at the end of a run.
pub struct Evidence<'a> {
    pub plan: &'a Plan,
    pub logs: &'a Logs,
    pub clients: &'a Clients,
    /// The offsets that the coordinator has for each group, if it runs.
    pub committed: &'a BTreeMap<String, BTreeMap<TopicPartition, i64>>,
    /// The time at which the first final reader started.
    pub final_read_at: Option<SimTime>,
}

impl Evidence<'_> {
    pub fn has_left_during_final_read(&self, record: &Stored) -> bool {
        self.final_read_at.is_some_and(|began| self.logs.left_at(record) >= Some(began))
    }

    fn is_acknowledged(&self, record: RecordId) -> bool {
        self.clients.acknowledged.iter().any(|it| it.record == Some(record))
    }
}

impl Truth {
    pub fn of(evidence: &Evidence<'_>) -> Truth {
        let mut truth = Truth::default();
        for message in &evidence.clients.acknowledged {
            truth.count_message(evidence, message);
        }
        truth.count_duplicates(evidence);
        for group in &evidence.plan.groups {
            truth.count_group(evidence, group);
        }
        if evidence.plan.has_mirror {
            for (id, record) in evidence.logs.of_topic(INPUT) {
                truth.count_mirrored(evidence, id, record);
            }
        }
        for topic in &evidence.logs.unreadable {
            truth.count_unreadable(evidence.plan, topic);
        }
        truth
    }

    /// Adds one to a number: for certain, or perhaps if there is a doubt.
    fn add(&mut self, kind: &str, subject: &str, doubt: Option<Doubt>) {
        let count = self.0.entry((kind.to_owned(), subject.to_owned())).or_default();
        match doubt {
            None => count.certain += 1,
            Some(doubt) => count.doubts.push(doubt),
        }
    }

    fn count_message(&mut self, evidence: &Evidence<'_>, message: &Acknowledged) {
        let (states, doubt) = states_of(evidence, message);
        let account = format!("{} to {}", message.producer, message.topic);
        for subject in [account.as_str(), "total"] {
            self.add("ledger.acknowledged", subject, None);
            states.iter().for_each(|state| self.add(state, subject, doubt));
        }
    }

    /// Counts the copies beyond the first, for the producers and the mirror. A message is its producer's in any topic.
    fn count_duplicates(&mut self, evidence: &Evidence<'_>) {
        let logs = evidence.logs;
        for topic in [INPUT, OUTPUT, COPY] {
            let mut by_value: BTreeMap<&str, Vec<&Stored>> = BTreeMap::new();
            for (_, record) in logs.of_topic(topic).filter(|(_, it)| it.visibility != Visibility::Aborted) {
                by_value.entry(&record.value).or_default().push(record);
            }

            for (value, records) in by_value.into_iter().filter(|(_, records)| records.len() > 1) {
                let producer = value.split_once('-').unwrap().0;
                let (kind, subject) = match topic {
                    INPUT | OUTPUT => ("clients.duplicated", producer),
                    _ => ("mirror.duplicated", MIRROR),
                };
                let is_readable = |it: &&&Stored| {
                    it.fate == Fate::Present
                        && !is_leaderless(logs, it)
                        && !is_behind_open_transaction(logs, it)
                };
                let in_log = records.iter().filter(is_readable).count().saturating_sub(1);
                let ever = records.iter().filter(|it| it.is_repeat).count().min(records.len() - 1);
                let has_equal_sources =
                    topic == COPY && logs.of_topic(INPUT).filter(|(_, it)| it.value == value).count() > 1;

                (0..in_log)
                    .for_each(|_| self.add(kind, subject, has_equal_sources.then_some(Doubt::EqualSources)));
                (in_log..ever).for_each(|_| self.add(kind, subject, Some(Doubt::DuplicateIsGone)));
            }
        }
    }

    fn count_group(&mut self, evidence: &Evidence<'_>, group: &GroupPlan) {
        let mut times_processed: BTreeMap<RecordId, u64> = BTreeMap::new();
        let is_member = |process: &str| process.split('.').next() == Some(group.client);
        for processing in evidence.clients.processings.iter().filter(|it| is_member(&it.process)) {
            *times_processed.entry(processing.record).or_default() += 1;
        }
        for times in times_processed.values() {
            (0..*times).for_each(|_| self.add("group.processed", group.name, None));
            (1..*times).for_each(|_| self.add("group.reprocessed", group.name, None));
        }

        let logs = evidence.logs;
        let reader = format!("group {} of {}", group.name, group.topic);
        let committed = evidence.committed.get(group.name);
        let is_being_processed = |id: RecordId| {
            evidence.clients.unfinished.iter().any(|it| it.record == id && is_member(&it.process))
        };
        let is_unread = |id: RecordId| !times_processed.contains_key(&id) && !is_being_processed(id);
        for (id, record) in logs.of_topic(group.topic).filter(|(id, _)| is_unread(*id)) {
            let mut doubt = match record.visibility {
                Visibility::Committed => None,
                Visibility::Aborted => continue,
                Visibility::Open => Some(Doubt::OpenTransaction),
            };
            let commit = committed.and_then(|it| it.get(&record.partition));
            let is_below_commit = commit.is_some_and(|it| record.offset < *it);
            let mut positions = evidence.clients.positions.iter();
            let position = positions.rfind(|it| is_member(&it.process) && it.partition == record.partition);
            let is_passed =
                is_below_commit || position.is_some_and(|it| record.offset < it.offset && id < it.written);
            // A group's account of a partition begins with its first position there.
            let began = evidence
                .clients
                .first_positions
                .iter()
                .filter(|((process, partition), _)| is_member(process) && *partition == record.partition);
            let has_begun = began
                .map(|(_, at)| *at)
                .min()
                .is_some_and(|at| logs.left_at(record).is_none_or(|left| at <= left));
            let mut positions = evidence.clients.positions.iter();
            let first = positions.find(|it| is_member(&it.process) && it.partition == record.partition);
            let is_before_start = first.is_some_and(|it| record.offset < it.offset && id < it.written);
            let reason = match record.fate {
                Fate::Expired | Fate::Deleted | Fate::Compacted if !has_begun => continue,
                // The report may count the messages of a topic that the controllers have lost as lost, and not as missed.
                Fate::Present
                    if committed.is_none() && !is_passed
                        || is_passed && !logs.known_topics.contains(&record.topic_id) =>
                {
                    doubt = Some(Doubt::NoLeader);
                    "skipped"
                }
                Fate::Present if is_passed && commit.is_some() && !is_below_commit => {
                    doubt = Some(Doubt::SkipIsUncommitted);
                    "skipped"
                }
                Fate::Present if is_passed => "skipped",
                Fate::Expired if is_before_start => "skipped",
                Fate::Expired => "expired",
                Fate::Deleted => "deleted",
                Fate::Compacted if logs.is_cut_off(record) => {
                    doubt = Some(Doubt::CompactedThenGone);
                    "deleted"
                }
                Fate::Present | Fate::Compacted | Fate::Lost => continue,
            };

            self.add(&format!("ledger.unread.{reason}"), &reader, doubt);
            if reason != "deleted" {
                self.add("group.missed", group.name, doubt);
                self.add("ledger.missed", &reader, doubt);
            }
        }
    }

    fn count_unreadable(&mut self, plan: &Plan, topic: &str) {
        let doubt = Some(Doubt::AppendedAndDeleted);
        for group in plan.groups.iter().filter(|group| group.topic == topic) {
            self.add("ledger.unread.deleted", &format!("group {} of {topic}", group.name), doubt);
        }
        if plan.has_mirror && topic == INPUT {
            let reader = format!("mirror {MIRROR} of {INPUT}");
            ["ledger.missed", "ledger.unread.deleted"].iter().for_each(|kind| self.add(kind, &reader, doubt));
            ["mirror.missing", "mirror.missed"].iter().for_each(|kind| self.add(kind, MIRROR, doubt));
        }
    }

    /// Counts one record of the mirror's source.
    fn count_mirrored(&mut self, evidence: &Evidence<'_>, id: RecordId, record: &Stored) {
        let logs = evidence.logs;
        let copies = copies_of(evidence, record);
        let is_acknowledged = evidence.is_acknowledged(id);
        // Without a leader, the mirror's source is the longest log, which may have removed the record.
        let in_any_log = (is_leaderless(logs, record) && record.was_removed).then_some(Doubt::NoLeader);
        let mut add_all = |kinds: &[&str], doubt: Option<Doubt>| {
            let doubt = doubt.or(in_any_log);
            for kind in kinds {
                match *kind {
                    "mirror.missing" if !is_acknowledged => self.add(kind, MIRROR, Some(Doubt::NoOffset)),
                    _ if kind.starts_with("mirror.") => self.add(kind, MIRROR, doubt),
                    _ => self.add(kind, &format!("mirror {MIRROR} of {INPUT}"), doubt),
                }
            }
        };
        let deleted = &["mirror.missing", "mirror.missed", "ledger.missed", "ledger.unread.deleted"];
        let in_log =
            &["mirror.missing", "mirror.behind", "mirror.missed", "ledger.missed", "ledger.unread.skipped"];
        let uncopied: &[&str] = match record.fate {
            Fate::Present => in_log,
            Fate::Expired => &["mirror.missing", "mirror.missed", "ledger.missed", "ledger.unread.expired"],
            Fate::Deleted => deleted,
            Fate::Compacted if logs.is_cut_off(record) => deleted,
            Fate::Compacted | Fate::Lost => &[],
        };

        let has_equal = logs.of_topic(INPUT).any(|(other, it)| other != id && it.value == record.value);
        let is_open = copies.iter().any(|(_, copy)| copy.visibility == Visibility::Open);
        let mut kept = copies
            .iter()
            .filter(|(_, copy)| copy.fate != Fate::Lost && copy.visibility != Visibility::Aborted);
        let has_copy = kept.clone().any(|(_, copy)| copy.fate == Fate::Present);
        if has_equal && !copies.is_empty() || is_open {
            let doubt = Some(if is_open { Doubt::OpenTransaction } else { Doubt::EqualSources });
            add_all(&["mirror.copied"], doubt);
            add_all(uncopied, doubt);
        } else if has_copy {
            add_all(
                &["mirror.copied"],
                (record.fate != Fate::Present).then_some(Doubt::MirroredRecordIsGone),
            );
        } else if kept.next().is_some() {
            // The target has removed the copy on purpose, so the record was not "never copied".
            add_all(&["mirror.copied", "mirror.missing"], Some(Doubt::MirroredRecordIsGone));
            if !copies.iter().any(|(id, _)| evidence.is_acknowledged(*id)) {
                add_all(uncopied, Some(Doubt::UnacknowledgedCopy));
            }
        } else if !copies.is_empty() {
            add_all(&["mirror.copied"], Some(Doubt::MirroredRecordIsGone));
            add_all(uncopied, Some(Doubt::MirroredRecordIsGone));
        } else if record.fate != Fate::Present && evidence.has_left_during_final_read(record) {
            let kinds = BTreeSet::from_iter(in_log.iter().chain(uncopied).copied());
            add_all(&Vec::from_iter(kinds), Some(Doubt::RemovedDuringFinalRead));
        } else if record.fate != Fate::Present {
            add_all(uncopied, (record.fate == Fate::Compacted).then_some(Doubt::CompactedThenGone));
        } else {
            // A mirror copies in order, so it has skipped a record for good if it has copied a later one.
            let is_later =
                |it: &Stored| it.partition_id() == record.partition_id() && it.offset > record.offset;
            let is_skipped = logs.of_topic(INPUT).any(|(_, it)| {
                is_later(it) && it.fate == Fate::Present && !copies_of(evidence, it).is_empty()
            });
            let furthest = evidence.clients.mirror_positions.get(&record.partition);
            let skipped = ["mirror.missed", "ledger.missed", "ledger.unread.skipped"];
            add_all(&["mirror.missing"], None);
            if is_skipped {
                add_all(&skipped, None);
            } else if furthest.is_none_or(|position| *position <= record.offset) {
                // A message with `acks=0` may arrive after the mirror's figures were taken.
                let is_late = evidence.final_read_at.is_some_and(|began| record.written_at >= began);
                add_all(&["mirror.behind"], (is_late && !is_acknowledged).then_some(Doubt::NoOffset));
            } else {
                add_all(&["mirror.behind"], Some(Doubt::MirrorPosition));
                add_all(&skipped, Some(Doubt::MirrorPosition));
            }
        }
    }
}

/// Returns the records of the mirror's target that have the value of a record. An aborted one is left out, unless the mirror
/// was told that it is committed.
fn copies_of<'a>(evidence: &Evidence<'a>, record: &Stored) -> Vec<(RecordId, &'a Stored)> {
    let copies = evidence.logs.of_topic(COPY).filter(|(_, copy)| copy.value == record.value);
    copies
        .filter(|(id, copy)| copy.visibility != Visibility::Aborted || evidence.is_acknowledged(*id))
        .collect()
}

pub fn is_leaderless(logs: &Logs, record: &Stored) -> bool {
    record.fate == Fate::Present && !logs.led.contains(&record.partition_id())
}

pub fn is_behind_open_transaction(logs: &Logs, record: &Stored) -> bool {
    let is_open = |it: &Stored| it.fate != Fate::Lost && it.visibility == Visibility::Open;
    let mut earlier =
        logs.of_topic(&record.partition.topic).map(|(_, it)| it).filter(|it| it.offset <= record.offset);
    record.fate == Fate::Present
        && earlier.any(|it| it.partition_id() == record.partition_id() && is_open(it))
}
