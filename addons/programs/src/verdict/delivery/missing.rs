//! Explains why a message has no result.

use checkers::history::Message;
use checkers::mistake::Mistake;

use super::loss::Gap;
use super::{Input, Medium, Trace};
use crate::verdict::case::{Because, Case, Explanation};
use crate::verdict::journal::{Act, Answer, Attempt, Commit, End, Jump, JumpReason, Stamp};

impl<'a> Case<'a> {
    /// Explains an input that the program has left behind without a result.
    pub(super) fn explain_missing(&self, input: &Input<'_>, gap: &Gap<'_>) -> Explanation {
        let trace = &gap.trace;
        if let Some(gone) = self.gone(&trace.sends) {
            return self.explain_gone(gone, "it");
        }
        let commit = self.commit_beyond(input);
        let jump =
            self.jump_over(input).filter(|jump| commit.is_none_or(|commit| jump.act.at < commit.act.at));
        if let Some(jump) = jump {
            return self.explain_jump(input, jump);
        }
        let Some(commit) = commit else {
            return Mistake::Unknown.because(self.facts_without_commit(input, trace));
        };
        let Some(fetch) =
            self.fetches(input).iter().rfind(|fetch| fetch.run == commit.act.run && fetch.at < commit.act.at)
        else {
            return self.explain_unfetched(input, commit);
        };
        let attempts = trace.sends.iter().map(|id| self.attempt(*id));
        let attempt = attempts.rev().find(|attempt| attempt.act.run == commit.act.run);
        if trace.medium.is_own_act()
            && let Some(explanation) = self.explain_transaction(input, *fetch, attempt, commit)
        {
            return explanation;
        }
        // Another run may have taken the work over after the commit, as from an outbox.
        let is_taken_over = attempt.is_none()
            && trace.sends.last().is_some_and(|id| self.attempt(*id).act.at > commit.act.at);
        if is_taken_over && let Some(explanation) = self.explain_last_send(trace) {
            return explanation;
        }
        match attempt {
            Some(attempt) => {
                self.explain_failed_send(attempt, Some((commit.act.at, self.committed(input, commit))))
            }
            None => self.explain_unsent(input, gap, *fetch, commit),
        }
    }

    /// Returns the commit that took the group's offset beyond an input for good, or its final acknowledgement.
    pub(super) fn commit_beyond(&self, input: &Input<'_>) -> Option<&'a Commit> {
        if let Some(record) = self.share_record(input) {
            return record.final_acknowledgement();
        }
        let commits = self.journal.effective_commits(input.index);
        commits.rev().take_while(|commit| commit.offset > input.offset).last()
    }

    /// Returns a jump to the end of the log that skipped an input, unless the input was fetched afterwards.
    pub(super) fn jump_over(&self, input: &Input<'_>) -> Option<Jump> {
        let last_fetch = self.fetches(input).last().map(|fetch| fetch.at);
        let jumps = &self.journal.input.partition(input.index).jumps;
        jumps.iter().find(|jump| jump.to > input.offset && last_fetch < Some(jump.act.at)).copied()
    }

    /// Returns a predicate such as "committed offset 213 of orders-0 at 6.114 s".
    pub(super) fn committed(&self, input: &Input<'_>, commit: &Commit) -> String {
        format!(
            "{} of {} at {}",
            commit.predicate(),
            input.partition,
            self.time(self.journal.time_of(commit))
        )
    }

    fn explain_jump(&self, input: &Input<'_>, Jump { act, to, reason }: Jump) -> Explanation {
        let reason = match reason {
            JumpReason::NoCommittedOffset => "found no committed offset, ",
            JumpReason::OutOfRange => "received OFFSET_OUT_OF_RANGE, ",
            JumpReason::Unknown => "",
        };
        Mistake::StartedAtLatest.because(format!(
            "It is at offset {} of {}. {} {reason}asked for the end of the partition, and began to fetch at offset {to} at {}.",
            input.offset,
            input.partition,
            self.who(act.run),
            self.time(act.at)
        ))
    }

    fn facts_without_commit(&self, input: &Input<'_>, trace: &Trace) -> String {
        let place = format!("It is at offset {} of {}", input.offset, input.partition);
        match (trace.sends.last(), self.fetches(input).last()) {
            (Some(send), _) => self.explain_failed_send(self.attempt(*send), None).facts,
            (None, Some(fetch)) => {
                let incidents = self.incident_facts("Then", &self.incidents(Some(fetch.run), fetch.at, None));
                format!(
                    "{place}, and {} fetched it at {}.{incidents}",
                    self.who(fetch.run),
                    self.time(fetch.at)
                )
            }
            (None, None) => format!("{place}, and {} never fetched it.", self.journal.name),
        }
    }

    /// Explains a commit beyond an input that its run had not fetched.
    fn explain_unfetched(&self, input: &Input<'_>, commit: &Commit) -> Explanation {
        let (who, committed, offset) =
            (self.who(commit.act.run), self.committed(input, commit), input.offset);
        if let Some(reach) = commit.beyond_fetched.filter(|reach| *reach <= offset) {
            return Mistake::CommitBeyondFetched.because(format!(
                "It is at offset {offset}, and {who} {committed}, when it had fetched only the offsets below {reach}."
            ));
        }
        // A new leader that lacks committed records gives their offsets to other records.
        let loss = self.cluster.loss(&input.partition, offset, Stamp::default().time);
        let facts = format!("It is at offset {offset}, and {who} {committed} without having fetched it.");
        match loss.filter(|_| self.fetches(input).is_empty()) {
            Some(loss) => Mistake::Cluster
                .because(format!("{facts} The cluster had lost an earlier record at that offset."))
                .allowed_by(Some(loss)),
            None => Mistake::Unknown.because(facts),
        }
    }

    fn explain_transaction(
        &self,
        input: &Input<'_>,
        fetch: Act,
        attempt: Option<&Attempt>,
        commit: &Commit,
    ) -> Option<Explanation> {
        let transactions = &self.journal.output.transactions;
        let (who, committed) = (self.who(commit.act.run), self.committed(input, commit));
        let own = attempt.and_then(|attempt| attempt.transaction).map(|index| &transactions[index]);
        // A client drops the records of an aborted transaction that it has not sent yet.
        let candidates =
            transactions.iter().filter(|other| attempt.is_none() && other.began.run == fetch.run);
        let mut aborts = own
            .into_iter()
            .chain(candidates)
            .filter(|it| !it.took_effect())
            .filter_map(|transaction| transaction.abort_requested);
        if let Some(abort) = aborts.rfind(|abort| fetch.at < *abort && *abort < commit.act.at) {
            let which = if own.is_some() { "the transaction that had it" } else { "a transaction" };
            let (fetched, aborted) = (self.time(fetch.at), self.time(abort));
            return Some(Mistake::AbortWithoutRewind.because(format!(
                "{who} fetched offset {} at {fetched} and aborted {which} at {aborted}. It did not fetch that offset again, and {committed}.",
                input.offset
            )));
        }
        let is_acked = attempt?.answer.is_acked();
        own.filter(|own| is_acked && !own.took_effect()).map(|own| {
            let facts = format!(
                "{who} sent it in the transaction that began at {}, which was not committed.",
                self.time(own.began.at)
            );
            match commit.transaction {
                None => Mistake::OffsetsOutsideTransaction
                    .because(format!("{facts} It {committed}, outside any transaction.")),
                Some(_) => {
                    Mistake::Unknown.because(format!("{facts} It {committed} in another transaction."))
                }
            }
        })
    }

    /// Explains a record whose last attempt was not acknowledged. `done` is the time and the predicate of the act with
    /// which the program declared the work on it complete.
    pub(in crate::verdict) fn explain_failed_send(
        &self,
        attempt: &Attempt,
        done: Option<(Stamp, String)>,
    ) -> Explanation {
        let (run, broker) = (attempt.act.run, attempt.broker);
        let (who, sent) = (self.who(run), self.time(attempt.act.at));
        let transaction = attempt.transaction.map(|index| &self.journal.output.transactions[index]);
        let (last, outcome) = match attempt.answer {
            Answer::Error { at, error } => {
                (at, format!("received {} from broker-{broker} at {}", error.name(), self.time(at)))
            }
            Answer::Acked { at, .. } if transaction.is_some_and(|it| !it.took_effect()) => {
                let is_requested = transaction.is_some_and(|it| it.commit_requested && it.outcome.is_none());
                let outcome = if is_requested { "asked in vain to commit" } else { "did not commit" };
                (at, format!("{outcome} its transaction"))
            }
            Answer::Acked { at, .. } => (at, "received an acknowledgement".to_owned()),
            Answer::None => (attempt.act.at, "received no response".to_owned()),
        };
        let given_up = format!("{who} sent it at {sent}, {outcome}, and did not send it again.");
        let mistake = if attempt.answer.is_acked() { Mistake::Unknown } else { Mistake::FailureIgnored };
        let Some((done_at, done)) = done else { return mistake.because(given_up) };
        // Until its process ends, a library may be waiting for the response or for its next retry.
        let is_in_progress = match attempt.answer {
            Answer::Error { error, at } => error.retriable() || done_at < at,
            Answer::None => true,
            Answer::Acked { .. } => false,
        };
        match self.end_soon_after(Act { run, at: last.max(done_at) }).filter(|_| is_in_progress) {
            Some(end) => self.early_end(Act { run, at: done_at }, end).because(format!(
                "{who} {done}, before the record was acknowledged, and {}. It had last sent the record at {sent}, and {outcome}.",
                self.ended(end)
            )),
            None => mistake.because(format!("{given_up} It {done}.")),
        }
    }

    /// Names the mistake of a run that ended before the work was complete that `done` had declared complete.
    pub(super) fn early_end(&self, done: Act, end: End) -> Mistake {
        let asked_to_stop = self.journal.runs[done.run].asked_to_stop;
        let has_inputs = !self.journal.input.topics.is_empty();
        let is_shutdown =
            end.exit_code == Some(0) || asked_to_stop.is_some_and(|asked| asked < done.at || !has_inputs);
        match (is_shutdown && end.exit_code.is_some(), has_inputs) {
            (true, _) => Mistake::ExitWithoutFlush,
            (false, true) => Mistake::CommitBeforeResult,
            (false, false) => Mistake::StatedBeforeAck,
        }
    }

    /// Explains an input that the run of the commit had fetched, and for which it sent nothing.
    fn explain_unsent(&self, input: &Input<'_>, gap: &Gap<'_>, fetch: Act, commit: &Commit) -> Explanation {
        let (who, committed) = (self.who(commit.act.run), self.committed(input, commit));
        let medium = gap.trace.medium;
        let end = self.journal.runs[commit.act.run].end;
        // An instance that was paused, or has a backlog, may end long after its commit without having worked since.
        let is_cut_short = |end: &End| {
            self.end_soon_after(commit.act).is_some()
                || self.journal.stopped_at > Some(end.at) && self.is_idle_after(commit.act)
        };
        let end = end.filter(is_cut_short).filter(|_| !self.has_passed(input, gap, commit.act.run));
        let first = self.fetches(input)[0];
        let has_incidents = !self.incidents(None, first.at, Some(commit.act.at)).is_empty();
        let may_be_half_done =
            first != fetch && (gap.is_partial || self.journal.uses_programs && end.is_none());
        if !medium.is_own_act() || has_incidents || may_be_half_done {
            return self.explain_with_dependencies(input, gap, (fetch, commit), end);
        }
        let result = if gap.is_partial || gap.trace.count > 0 { "the rest" } else { "a result" };
        let produced = medium.verb();
        let Some(end) = end else {
            let fetched = self.time(fetch.at);
            return Mistake::Unknown.because(format!(
                "{who} fetched it at {fetched}, at offset {}, and {committed} without having {produced} {result}.",
                input.offset
            ));
        };
        let facts = format!("{who} {committed}, and {} before it had {produced} {result}.", self.ended(end));
        let mut commits = self.journal.all_effective_commits().filter(|_| commit.offset == input.offset + 1);
        match commits.find(|(_, other)| other.beyond_fetched == Some(other.offset - 1)) {
            Some((index, other)) => Mistake::CommitBeyondFetched.because(format!(
                "{facts} At {}, it committed offset {} of {}, one beyond the next offset to fetch.",
                self.time(other.act.at),
                other.offset,
                self.journal.input.name_of(index)
            )),
            None if medium == Medium::Line => Mistake::CommitBeforeResult.because(facts),
            None => self.early_end(commit.act, end).because(facts),
        }
    }

    /// Explains an input whose handling the frames show only in part. It names a mistake only if the facts leave one.
    /// `end` is that of the run of the commit, if it may have interrupted the work.
    fn explain_with_dependencies(
        &self,
        input: &Input<'_>,
        gap: &Gap<'_>,
        (fetch, commit): (Act, &Commit),
        end: Option<End>,
    ) -> Explanation {
        let first = self.fetches(input)[0];
        let (mut facts, mut again) = (String::new(), "");
        if first != fetch {
            let (why, incidents) = (
                self.commit_facts(input, first, fetch),
                self.dependency_facts(first.run, first.at, fetch.at),
            );
            facts = format!(
                "{} fetched the input at {}. {why}.{incidents} ",
                self.who(first.run),
                self.time(first.at)
            );
            again = " again";
        }
        let incidents = self.incidents(Some(fetch.run), fetch.at, Some(commit.act.at));
        let (lasting, between) = incidents.split_at(incidents.partition_point(|it| it.from < fetch.at));
        let lasting: Vec<String> = lasting.iter().map(|incident| incident.clause()).collect();
        let lasting =
            if lasting.is_empty() { String::new() } else { format!(" while {},", lasting.join(" and ")) };
        facts += &format!(
            "{} fetched it{again} at {},{lasting} and {}.",
            self.who(fetch.run),
            self.time(fetch.at),
            self.committed(input, commit)
        );
        facts += &self.incident_facts("In between", between);
        let refusal = self.refusal(input.message, gap);
        let has_failure = !incidents.is_empty() || refusal.is_some();
        facts.extend(refusal);
        let end = end.filter(|end| Some(end.at) < self.journal.stopped_at);
        facts.extend(end.map(|end| format!(" {} {}.", self.who(fetch.run), self.ended(end))));
        // The work may follow the commit, and a database may lose a row that it had.
        let later =
            if has_failure { Vec::new() } else { self.incidents(Some(fetch.run), commit.act.at, None) };
        facts += &self.incident_facts("Later", &later);
        let is_half_done = gap.is_partial && (first != fetch || has_failure);
        let mistake = match (end, later.is_empty()) {
            (None, true) if is_half_done => Mistake::PartialResults,
            (None, true) if has_failure => Mistake::CommitDespiteFault,
            (Some(_), true) if !has_failure && !is_half_done => Mistake::CommitBeforeResult,
            _ => Mistake::Unknown,
        };
        mistake.because(facts)
    }

    /// Returns whether a run sent no batch after this act.
    fn is_idle_after(&self, act: Act) -> bool {
        !self
            .journal
            .output
            .attempts
            .iter()
            .any(|attempt| attempt.act.run == act.run && attempt.act.at > act.at)
    }

    /// Returns whether a run made a result for an input of the same partition that it fetched over a second after this
    /// one. Its end is then not the likely reason why this one has none.
    fn has_passed(&self, input: &Input<'_>, gap: &Gap<'_>, run: usize) -> bool {
        let fetch_by_run = |acts: &[Act]| acts.iter().rfind(|act| act.run == run).map(|act| act.at.time);
        let Some(fetched) = fetch_by_run(self.fetches(input)) else { return false };
        let is_much_later = |message| {
            let mut copies = self.journal.input.copies(message).filter(|(at, ..)| *at == input.index);
            copies
                .any(|(.., copy)| fetch_by_run(&copy.acts).is_some_and(|at| at.0 > fetched.0 + 1_000_000_000))
        };
        if gap.trace.medium != Medium::Record {
            // A row does not show its writer, so it counts only if no other run has fetched its input.
            let is_only_reader = |message| {
                self.journal
                    .input
                    .copies(message)
                    .all(|(.., copy)| copy.acts.iter().all(|act| act.run == run))
            };
            let Some(lines) = self.journal.lines(gap.index) else { return false };
            let is_by_run = |message: Message| {
                lines
                    .of(message)
                    .1
                    .iter()
                    .any(|line| line.run.map_or_else(|| is_only_reader(message), |by| by == run))
            };
            return lines
                .messages_after(input.message)
                .take(FOLLOWING_LINES)
                .any(|it| is_much_later(it) && is_by_run(it));
        }
        let sent = self
            .journal
            .output
            .attempts
            .iter()
            .rev()
            .filter(|attempt| attempt.act.run == run)
            .take(RECENT_BATCHES);
        sent.flat_map(|attempt| &attempt.records)
            .flat_map(|record| record.names.iter().copied())
            .any(is_much_later)
    }
}

/// The number of a run's last batches that show how far it got.
const RECENT_BATCHES: usize = 32;
/// The number of messages after a missing one whose lines show the same.
const FOLLOWING_LINES: usize = 4096;
