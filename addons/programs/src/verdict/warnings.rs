//! Habits of a program that its frames show, and that can break its guarantee under another fault.
//!
//! Automatic commits are no such habit: a consumer that finishes its work between polls commits only finished work.

use std::collections::BTreeMap;

use account::ProgramWarning;
use checkers::Checker;
use wire::sans_io::Nanos;

use super::STOP_GRACE;
use super::case::{Case, times};
use super::delivery::Medium;
use super::journal::{Answer, Commit, ExclusiveId, JumpReason, PartitionId, SharedId, Stamp, quotation};

/// The number of occurrences from which something is no coincidence.
const HABIT: usize = 3;

impl Case<'_> {
    pub fn warnings(&self, abandoned: u64) -> Vec<ProgramWarning> {
        let journal = self.journal;
        let may_lose = journal.delivery.is_none() || journal.forbids_loss();
        let is_ordered = journal.delivery.as_ref().is_none_or(|delivery| delivery.ordered);
        let not_running = || {
            format!("No instance of {} ran at the end, so {abandoned} inputs were not checked.", journal.name)
        };
        let all = [
            ("commit-before-result", self.commit_before_result().filter(|_| may_lose)),
            ("commit-beyond-fetched", self.commit_beyond_fetched()),
            ("commit-one-short", self.commit_one_short()),
            ("commit-went-back", self.commit_went_back()),
            (
                "offsets-outside-transaction",
                self.offsets_outside_transaction().filter(|_| journal.forbids_duplicates()),
            ),
            ("starts-at-latest", self.starts_at_latest().filter(|_| may_lose)),
            ("read-uncommitted", self.read_uncommitted()),
            ("weak-acks", self.weak_acks().filter(|_| may_lose)),
            ("no-idempotence", self.no_idempotence().filter(|_| is_ordered || journal.forbids_duplicates())),
            ("not-sent-again", journal.delivery.is_none().then(|| self.not_sent_again()).flatten()),
            (Checker::SharedId.name(), self.shared_id()),
            ("poll-interval", self.poll_interval()),
            ("ignores-sigterm", self.ignores_sigterm()),
            ("not-running", (abandoned > 0).then(not_running)),
        ];
        let habits = all.into_iter().filter_map(|(name, text)| Some(ProgramWarning { name, text: text? }));
        habits.chain(self.request_warnings()).collect()
    }

    /// Returns a clause such as "billing committed offset 213 of orders-0 at 6.114 s".
    fn commit_clause(&self, partition: PartitionId, commit: &Commit) -> String {
        let partition = self.journal.input.name_of(partition);
        let (who, at) = (self.who(commit.act.run), self.time(commit.act.at));
        format!("{who} {} of {partition} at {at}", commit.predicate())
    }

    fn commit_before_result(&self) -> Option<String> {
        // A row has no time, and may be that of an outbox, from which the other results are made after the commit.
        let delivery = self.journal.delivery.as_ref()?;
        if delivery.from.is_empty() || delivery.commands().next().is_some() {
            return None;
        }
        let results = self.results();
        let unless =
            if self.journal.uses_programs { ", unless another program has stored it by then" } else { "" };
        // For each partition: the commits that raised its offset.
        let mut raises: BTreeMap<PartitionId, Vec<&Commit>> = BTreeMap::new();
        for (partition, commit) in self.journal.all_effective_commits() {
            let known = raises.entry(partition).or_default();
            known.extend(known.last().is_none_or(|last| commit.offset > last.offset).then_some(commit));
        }
        self.journal.input.fetched.keys().find_map(|(message, partition, offset)| {
            let commit = match self.journal.share_record(*partition, *offset) {
                Some(record) => record.final_acknowledgement()?,
                None => {
                    let raises = raises.get(partition)?;
                    raises.get(raises.partition_point(|commit| commit.offset <= *offset))?
                }
            };
            let (complete, medium) = results.secured_at(*message)?;
            let (verb, delay) = match medium {
                Medium::Line => ("printed", self.cluster.output_delay()),
                Medium::Request => ("received", self.cluster.output_delay()),
                Medium::Record | Medium::Row { .. } => ("acknowledged", Nanos::ZERO),
            };
            let is_early = commit.act.at < complete && commit.act.at.time + delay <= complete.time;
            (commit.transaction.is_none() && is_early).then(|| {
                format!(
                    "{}, and the result for {}, at offset {offset}, was {verb} only at {}. A crash in between can lose it{unless}.",
                    self.commit_clause(*partition, commit),
                    self.names.format(*message),
                    self.time(complete)
                )
            })
        })
    }

    fn commit_beyond_fetched(&self) -> Option<String> {
        self.journal.all_effective_commits().find_map(|(partition, commit)| {
            let (reach, clause) = (commit.beyond_fetched?, self.commit_clause(partition, commit));
            Some(format!(
                "{clause}, when it had fetched only the offsets below {reach}. A restart then skips records. Unless the program chose that offset, the cause may be {}.", self.library(commit.act.run)
            ))
        })
    }

    /// Returns the first commit of the offset of the program's last record, if that is a habit and it never commits that
    /// of the next.
    pub(super) fn first_commit_one_short(&self) -> Option<(PartitionId, &Commit)> {
        let commits = self.journal.all_effective_commits();
        if commits.clone().any(|(_, commit)| commit.last_fetched.is_some_and(|last| commit.offset > last)) {
            return None;
        }
        let mut short: Vec<_> =
            commits.filter(|(_, commit)| commit.last_fetched == Some(commit.offset)).collect();
        if short.len() < HABIT {
            return None;
        }
        // Such a commit is right while the last record is still being processed.
        let results = self.results();
        let secured = self.journal.input.fetched.keys().filter_map(|&(message, partition, offset)| {
            Some(((partition, offset), results.secured_at(message)?.0))
        });
        let secured: BTreeMap<(PartitionId, i64), Stamp> = secured.collect();
        short.retain(|(partition, commit)| {
            let is_early = secured.get(&(*partition, commit.offset)).is_some_and(|at| commit.act.at < *at);
            commit.transaction.is_some() || !is_early
        });
        short.first().copied().filter(|_| short.len() >= HABIT)
    }

    fn commit_one_short(&self) -> Option<String> {
        let (partition, commit) = self.first_commit_one_short()?;
        Some(format!(
            "{}, the offset of the last record that it had fetched, and never one beyond its last record. Each restart then repeats a record, and the lag never reaches 0.",
            self.commit_clause(partition, commit)
        ))
    }

    fn commit_went_back(&self) -> Option<String> {
        let commits = self.journal.all_effective_commits();
        commits.clone().zip(commits.skip(1)).find_map(|((index, one), (partition, next))| {
            // Requests on different connections can arrive in another order than that in which they were sent.
            let is_later = matches!(one.answer, Answer::Acked { at, .. } if at < next.act.at);
            let goes_back = index == partition && one.group == next.group && next.offset < one.offset;
            (goes_back && is_later && self.loss_between(one, next).is_none()).then(|| {
                let clause = self.commit_clause(partition, next);
                format!(
                    "{clause}, although offset {} was committed already. A restart then repeats records.",
                    one.offset
                )
            })
        })
    }

    fn offsets_outside_transaction(&self) -> Option<String> {
        let mut commits = self.journal.all_effective_commits();
        let mut results =
            self.sends().filter(|(_, attempt, _)| self.journal.is_result_topic(&attempt.partition.topic));
        let is_transactional = results.any(|(_, attempt, _)| attempt.transaction.is_some());
        let has_own_offsets = commits.clone().any(|(_, commit)| commit.transaction.is_some());
        let (partition, commit) = commits.next().filter(|_| is_transactional && !has_own_offsets)?;
        Some(format!(
            "{}, outside the transactions that have its results. A crash between the two repeats or loses results.",
            self.commit_clause(partition, commit)
        ))
    }

    fn starts_at_latest(&self) -> Option<String> {
        self.journal.input.partitions.iter().find_map(|(index, partition)| {
            let jump = partition.jumps.iter().find(|jump| jump.reason != JumpReason::Unknown)?;
            let partition = self.journal.input.name_of(*index);
            Some(format!(
                "{} had no valid offset for {partition} at {}, and began at the end of the partition. That skips all records that are there already; auto.offset.reset=earliest does not.",
                self.who(jump.act.run),
                self.time(jump.act.at)
            ))
        })
    }

    fn read_uncommitted(&self) -> Option<String> {
        let (partition, act) = self.journal.input.first_dirty_read?;
        let topic = self.journal.input.name_of(partition).topic;
        Some(format!(
            "{} fetched transactional records of {topic} with isolation.level=read_uncommitted, so it also receives aborted ones.",
            self.who(act.run)
        ))
    }

    fn weak_acks(&self) -> Option<String> {
        let attempt =
            self.journal.output.attempts.iter().find(|attempt| {
                attempt.acks != -1 && self.journal.keeps_records_in(&attempt.partition.topic)
            })?;
        Some(format!(
            "{} writes to {} with acks={}, so the failure of one broker can lose records.",
            self.who(attempt.act.run),
            attempt.partition.topic,
            attempt.acks
        ))
    }

    fn no_idempotence(&self) -> Option<String> {
        let mut attempts = self
            .journal
            .output
            .attempts
            .iter()
            .filter(|attempt| self.journal.keeps_records_in(&attempt.partition.topic));
        let attempt = attempts.find(|attempt| attempt.sequence.is_none() && attempt.acks != 0)?;
        Some(format!(
            "{} writes to {} without idempotence, so a retry can repeat or reorder records.",
            self.who(attempt.act.run),
            attempt.partition.topic
        ))
    }

    /// With a delivery, such a record is a finding.
    fn not_sent_again(&self) -> Option<String> {
        let last = self.attempt(*self.given_up_records().last()?);
        Some(format!(
            "A record for {} is not in the log. {}",
            last.partition,
            self.explain_failed_send(last, None).facts
        ))
    }

    fn shared_id(&self) -> Option<String> {
        let SharedId { id, claim, other } = self.journal.fencing.first_shared.as_ref()?;
        let (setting, value) = match id {
            ExclusiveId::Transactional(id) => ("transactional.id", id),
            ExclusiveId::GroupInstance { instance, .. } => ("group.instance.id", instance),
        };
        Some(format!(
            "{} claimed the {setting} \"{}\" at {}, while {} was using it. Instances with the same id fence each other, so give each its own.",
            self.who(claim.run),
            quotation(value.as_bytes()),
            self.time(claim.at),
            self.who(*other)
        ))
    }

    fn poll_interval(&self) -> Option<String> {
        let (count, last) = self.journal.poll_timeouts?;
        Some(format!(
            "{} left its group and joined again {}, last at {}, when max.poll.interval.ms had passed since an assignment.",
            self.journal.name,
            times(count),
            self.time(last.at)
        ))
    }

    fn ignores_sigterm(&self) -> Option<String> {
        self.journal.runs.iter().find_map(|run| {
            let (asked, end) = (run.asked_to_stop?, run.end?);
            (end.exit_code.is_none() && end.at.time >= asked.time + STOP_GRACE).then(|| {
                format!(
                    "{} received SIGTERM at {}, did not exit, and {}.",
                    run.process,
                    self.time(asked),
                    self.ended(end)
                )
            })
        })
    }
}
