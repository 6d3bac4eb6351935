//! Finds and explains results that should not exist: those beyond the first, and those for aborted inputs.

use std::collections::BTreeSet;

use super::{Input, Outcome, Trace, Traces};
use crate::Checker;
use crate::history::Message;
use crate::mistake::Mistake;
use crate::program::case::{Case, Explanation, ProgramFinding};
use crate::program::journal::{Act, Answer, Commit, PartitionId};
use crate::program::writes::has_failed;

impl<'a> Case<'a> {
    /// Reports the results that were made from aborted records, and returns their messages.
    pub(super) fn check_aborted(
        &self,
        inputs: &[Input<'_>],
        traces: &Traces<'_, Message>,
        findings: &mut Vec<ProgramFinding>,
    ) -> BTreeSet<Message> {
        if self.journal.input.first_dirty_read.is_none() {
            return BTreeSet::new();
        }
        let committed: BTreeSet<Message> = inputs.iter().map(|input| input.message).collect();
        let usual =
            inputs.iter().map(|input| traces.of(&input.message).count).filter(|count| *count > 0).min();
        let is_aborted = |index: PartitionId, offset: i64| {
            let partition = self.journal.input.name_of(index);
            let is_read = self
                .cluster
                .final_read(&partition)
                .is_some_and(|read| (read.start..read.end).contains(&offset));
            is_read
                && self.log.get(&partition, offset).is_none()
                && !self.cluster.may_compact(&partition.topic)
        };
        let mut found = BTreeSet::new();
        for (&(message, index, offset), aborted) in
            self.journal.input.fetched.iter().filter(|(_, fetched)| fetched.dirty)
        {
            if !is_aborted(index, offset) || found.contains(&message) {
                continue;
            }
            let (trace, fetch) = (traces.of(&message), aborted.acts[0]);
            // The producer may have written the message again, in a transaction that it committed.
            let others =
                self.journal.input.copies(message).filter(|(index, offset, _)| !is_aborted(*index, *offset));
            let first_other = others.clone().map(|(.., other)| other.acts[0].at).min();
            let mut acts =
                trace.results.iter().filter_map(|result| result.act).filter(|act| act.at > fetch.at);
            let is_early = acts.any(|act| first_other.is_none_or(|other| act.at < other));
            let explicable =
                others.map(|(.., other)| u64::from(other.count)).sum::<u64>() * usual.unwrap_or(1);
            let is_extra =
                trace.count > explicable && trace.sends.iter().all(|id| self.attempt(*id).answer.is_acked());
            if !(is_early || is_extra && explicable > 0) {
                continue;
            }
            found.insert(message);
            let (name, partition) = (self.names.format(message), self.journal.input.name_of(index));
            let headline = match (committed.contains(&message), is_early) {
                (false, _) => format!("{name} has a result, although its transaction was aborted."),
                (true, true) => format!("{name} had a result before any committed copy of it was fetched."),
                (true, false) => {
                    format!("{name} has {} results, more than its committed copies account for.", trace.count)
                }
            };
            let facts = format!(
                "{} fetched the aborted record at offset {offset} of {partition} at {}, with isolation.level=read_uncommitted.",
                self.who(fetch.run),
                self.time(fetch.at)
            );
            let input = Input {
                message,
                partition,
                index,
                offset,
                key: None,
                copies: 1,
                needs_result: false,
                distinct: 0,
                is_counted: false,
            };
            Mistake::ReadUncommitted
                .because(facts)
                .finding(Checker::AbortedInput, self.subject(), &headline)
                .add_with(findings, &|| self.input_handling(&input, &trace, None));
        }
        found
    }

    pub(super) fn check_repeated<'i>(
        &self,
        inputs: impl Iterator<Item = &'i Input<'i>>,
        traces: &Traces<'_, Message>,
        findings: &mut Vec<ProgramFinding>,
    ) {
        let is_one_short = self.journal.commits_one_short();
        for input in inputs {
            let trace = &traces.of(&input.message);
            if trace.count <= input.copies as u64 {
                continue;
            }
            let (first, second) = (&trace.results[0], &trace.results[1]);
            let explanation = match first.act.zip(second.act) {
                _ if input.copies > 1 => Mistake::Unknown
                    .because(format!("It is in {} only {} times.", input.partition.topic, input.copies)),
                Some((one, other)) => (self.explain_resend(first, second, self.fetches(input)))
                    .or_else(|| {
                        self.explain_former_owner(input, one)
                            .or_else(|| self.explain_former_owner(input, other))
                    })
                    .unwrap_or_else(|| self.explain_refetch(input, first, (one, other), is_one_short)),
                None => Mistake::Unknown.because(String::new()),
            };
            let headline = self.repeated_headline(&self.names.format(input.message), "results", trace);
            let finding = explanation.finding(Checker::DuplicateResult, self.subject(), &headline);
            ProgramFinding { count: trace.count - input.copies as u64, ..finding }
                .add_with(findings, &|| self.input_handling(input, trace, None));
        }
    }

    /// Returns a sentence such as "shop-7 has 2 results, at offsets 3 and 9 of invoices-0."
    pub(super) fn repeated_headline(&self, name: &str, nouns: &str, trace: &Trace) -> String {
        let (first, second) = (&trace.results[0], &trace.results[1]);
        let places = match (&first.place, &second.place) {
            (Some((one, at)), Some((other, again))) if one == other => {
                format!("at offsets {at} and {again} of {one}")
            }
            (Some((one, at)), Some((other, again))) => {
                format!("at offset {at} of {one} and offset {again} of {other}")
            }
            _ => {
                let times: Vec<String> =
                    [first, second].iter().filter_map(|line| Some(self.time(line.act?.at))).collect();
                format!("printed at {}", times.join(" and "))
            }
        };
        let which = if trace.count > 2 { "the first two " } else { "" };
        format!("{name} has {} {nouns}, {which}{places}.", trace.count)
    }

    /// Explains a second record that comes from the producer's side, without another fetch of its input.
    pub(super) fn explain_resend(
        &self,
        first: &Outcome,
        second: &Outcome,
        fetches: &[Act],
    ) -> Option<Explanation> {
        let (first, second) = (first.send?, second.send?);
        let (one, other) = (self.attempt(first), self.attempt(second));
        let transaction = |index: usize| &self.journal.output.transactions[index];
        if let Some(aborted) =
            [one, other].into_iter().find(|a| a.transaction.is_some_and(|t| !transaction(t).commit_requested))
        {
            let (who, sent) = (self.who(aborted.act.run), self.time(aborted.act.at));
            let facts = format!(
                "The cluster committed the one that {who} sent at {sent}, in a transaction that {who} never asked to commit."
            );
            return Some(Mistake::Cluster.because(facts).allowed_by(self.ended_by_late_request(aborted)));
        }
        if one.act.run != other.act.run || !has_failed(one, other.act.at) {
            return None;
        }
        if let Some((producer_id, ..)) = one.sequence.filter(|sequence| other.sequence == Some(*sequence)) {
            return Some(self.explain_appended_again(one, producer_id));
        }
        let is_same_record = self.record(first).fingerprint == self.record(second).fingerprint
            && self.record(first).create_time == self.record(second).create_time;
        if !is_same_record && fetches.iter().any(|fetch| one.act.at < fetch.at && fetch.at < other.act.at) {
            return None;
        }
        let mistake =
            if other.sequence.is_none() { Mistake::RetryWithoutIdempotence } else { Mistake::SentAgain };
        Some(mistake.because(self.retry_facts(first, second, "the record")))
    }

    /// Returns the last fetch of an input by the run of `act` before it.
    fn fetch_before(&self, input: &Input<'_>, act: Act) -> Option<Act> {
        self.fetches(input).iter().rfind(|fetch| fetch.run == act.run && fetch.at < act.at).copied()
    }

    fn verb(&self) -> &'static str {
        if self.journal.result_topic().is_some() { "produced" } else { "printed" }
    }

    fn explain_former_owner(&self, input: &Input<'_>, result: Act) -> Option<Explanation> {
        let partition = self.journal.input.partition(input.index);
        let (fetch, owner) = (self.fetch_before(input, result)?, partition.owner_at(result.at)?);
        (owner.run != result.run && owner.at > fetch.at && partition.groups.len() <= 1).then(|| {
            Mistake::FormerOwner.because(format!(
                "{} fetched it at {} and {} a result at {}, although {} had been assigned to {} at {}.",
                self.who(result.run),
                self.time(fetch.at),
                self.verb(),
                self.time(result.at),
                input.partition,
                self.who(owner.run),
                self.time(owner.at)
            ))
        })
    }

    /// Explains two results, made at `one` and `other`, by the fetches of their input.
    fn explain_refetch(
        &self,
        input: &Input<'_>,
        first: &Outcome,
        (one, other): (Act, Act),
        is_one_short: bool,
    ) -> Explanation {
        let Some((fetch, again)) = self.fetch_before(input, one).zip(self.fetch_before(input, other)) else {
            return Mistake::Unknown.because(String::new());
        };
        if fetch == again {
            return self.explain_without_refetch(input, fetch);
        }
        let (who, index) = (self.who(one.run), input.index);
        let refetched = format!("{} fetched the input again at {}", self.who(again.run), self.time(again.at));
        let mut earlier = self.journal.effective_commits(index).filter(|commit| commit.act.at < again.at);
        let last = earlier.next_back();
        if let Some(beyond) = last.filter(|last| last.offset > input.offset) {
            let facts = format!(
                "{} {}, and yet {refetched}.",
                self.who(beyond.act.run),
                self.committed(input, beyond)
            );
            let loss = self.cluster.offsets_loss(&beyond.group, beyond.act.at.time);
            return if loss.is_some() { Mistake::Cluster } else { Mistake::Unknown }
                .because(facts)
                .allowed_by(loss);
        }
        if let Some((back, beyond)) = last.zip(earlier.rfind(|commit| commit.offset > input.offset)) {
            return Mistake::CommitWentBack.because(format!(
                "The input is at offset {}. {} {}, although offset {} was committed already. {refetched}.",
                input.offset,
                self.who(back.act.run),
                self.committed(input, back),
                beyond.offset
            ));
        }
        if let Some(short) = last.filter(|last| is_one_short && last.offset == input.offset) {
            return Mistake::CommitOneShort.because(format!(
                "{} {}, which is the offset of the input itself and not of the next. {refetched}.",
                self.who(short.act.run),
                self.committed(input, short)
            ));
        }
        let why = self.why_uncommitted(input, fetch, again);
        let transaction = first.send.and_then(|id| self.attempt(id).transaction);
        let commits = &self.journal.input.partition(index).commits;
        if transaction.is_some() && !commits.iter().any(|commit| commit.transaction == transaction) {
            return Mistake::OffsetsOutsideTransaction.because(format!(
                "{who} produced the first at {}, in a transaction that had no offset of {}. {why}. {refetched}.",
                self.time(one.at),
                input.partition
            ));
        }
        let mistake = if transaction.is_some() { Mistake::Unknown } else { Mistake::Redelivery };
        mistake.because(format!(
            "{who} {} the first at {}. {why}. {refetched}.",
            self.verb(),
            self.time(one.at)
        ))
    }

    /// Explains two results of one run between which the run did not fetch their input.
    fn explain_without_refetch(&self, input: &Input<'_>, fetch: Act) -> Explanation {
        let (who, fetched) = (self.who(fetch.run), self.time(fetch.at));
        let Some(before) = self.fetch_before(input, fetch) else {
            return Mistake::Unknown.because(format!("{who} had fetched it once, at {fetched}."));
        };
        let owners = &self.journal.input.partition(input.index).owners;
        let facts = format!(
            "{who} fetched it at {} and again at {fetched}, before it {} either",
            self.time(before.at),
            self.verb()
        );
        match owners.iter().rfind(|owner| before.at < owner.at && owner.at < fetch.at) {
            Some(owner) => Mistake::FormerOwner.because(format!(
                "{facts}. In between, at {}, a rebalance assigned {} anew.",
                self.time(owner.at),
                input.partition
            )),
            None => Mistake::Unknown.because(format!("{facts}.")),
        }
    }

    /// Returns a clause that says why the run of `fetch` had not committed beyond an input when it was fetched `again`.
    fn why_uncommitted(&self, input: &Input<'_>, fetch: Act, again: Act) -> String {
        let partition = self.journal.input.partition(input.index);
        let is_try = |commit: &&Commit| {
            commit.act.run == fetch.run
                && commit.offset > input.offset
                && (fetch.at..again.at).contains(&commit.act.at)
        };
        let end = self.journal.runs[fetch.run].end.filter(|end| end.at < again.at);
        let owner = partition.owner_at(again.at).filter(|owner| owner.at > fetch.at);
        match (partition.commits.iter().rfind(is_try), end, owner) {
            (Some(Commit { offset, answer: Answer::Error { at, error }, .. }), ..) => {
                format!("Its commit of offset {offset} failed with {} at {}", error.name(), self.time(*at))
            }
            (Some(Commit { offset, answer: Answer::None, act, .. }), end, _) => {
                let ended = end.map_or_else(String::new, |end| format!(", and it {}", self.ended(end)));
                format!("Its commit of offset {offset} at {} got no response{ended}", self.time(act.at))
            }
            (_, Some(end), owner) if owner.is_none_or(|owner| end.at < owner.at) => {
                format!("It {} before it had committed beyond offset {}", self.ended(end), input.offset)
            }
            (.., Some(owner)) => format!(
                "A rebalance assigned {} to {} at {}, before anything beyond offset {} was committed",
                input.partition,
                self.who(owner.run),
                self.time(owner.at),
                input.offset
            ),
            _ => format!("Nothing beyond offset {} was committed", input.offset),
        }
    }
}
