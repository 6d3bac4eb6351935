//! Finds and explains results that should not exist: those beyond the expected ones, and those for aborted inputs.

use std::collections::BTreeSet;

use reports::plain::counted;

use super::results::Assessment;
use super::{Input, Judgement, Medium, Outcome, Results, Trace, Traces};
use crate::Checker;
use crate::diagnosis::ProgramDiagnosis;
use crate::evidence::Exemption;
use crate::history::Message;
use crate::mistake::Mistake;
use crate::program::case::{Case, Explanation, ProgramFinding};
use crate::program::journal::{Act, Answer, Attempt, Commit, PartitionId};
use crate::program::log::SendId;
use crate::program::writes::has_failed;

/// Explains the results beyond the `intended` ones. The surplus is exempt only if each of its results is.
///
/// `explain` gets the results that are still open. It returns the index of one of them, and the reason why that one
/// exists. This result is then no longer open, so that one reason cannot excuse two results.
pub(super) fn explain_surplus(
    trace: &Trace,
    intended: usize,
    explain: impl Fn(&[&Outcome]) -> (usize, Explanation),
) -> Explanation {
    let mut open: Vec<&Outcome> = trace.results.iter().collect();
    let (repeated, first) = explain(&open);
    if first.exemption.is_none() {
        return first;
    }

    open.remove(repeated);
    while open.len() > intended {
        let (repeated, mut later) = explain(&open);
        if later.exemption.is_none() {
            let allowed = counted((trace.results.len() - open.len()) as u64, "repetition");
            later.facts =
                format!("After {allowed} with an allowed cause, the next has none. {}", later.facts);
            return later;
        }
        open.remove(repeated);
    }
    first
}

impl<'a> Case<'a> {
    /// Reports the results that were made from aborted records, and adds their messages to `found`.
    pub(super) fn check_aborted(
        &self,
        inputs: &[Input<'_>],
        traces: &Traces<'_, Message>,
        found: &mut BTreeSet<Message>,
        findings: &mut Vec<ProgramFinding>,
    ) {
        if self.journal.input.first_dirty_read.is_none() && self.journal.share_groups.is_empty() {
            return;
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
            let mut times = trace.results.iter().filter_map(|result| result.at).filter(|at| *at > fetch.at);
            let is_early = times.any(|at| first_other.is_none_or(|other| at < other))
                || matches!(trace.medium, Medium::Row { .. }) && trace.count > 0 && first_other.is_none();
            let explicable = others.map(|(.., other)| u64::from(other.count)).sum::<u64>()
                * usual.unwrap_or(1).max(self.journal.needs.most);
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
            let (mistake, level) = match self.journal.share_record(index, offset) {
                Some(_) => {
                    (Mistake::Unknown, "as a share group does without share.isolation.level=read_committed")
                }
                None => (Mistake::ReadUncommitted, "with isolation.level=read_uncommitted"),
            };
            let facts = format!(
                "{} fetched the aborted record at offset {offset} of {partition} at {}, {level}.",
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
            mistake
                .because(facts)
                .finding(Checker::AbortedInput, self.subject(), &headline)
                .add_with(findings, &|| self.input_handling(&input, std::slice::from_ref(&trace), None));
        }
    }

    pub(super) fn check_repeated<'i>(
        &self,
        inputs: impl Iterator<Item = &'i Input<'i>>,
        results: &Results<'_>,
        judgement: &mut Judgement,
    ) {
        let is_one_short = self.first_commit_one_short().is_some();
        for input in inputs {
            let assessment = results.assess(input.message, input.copies as u64);
            let name = || self.names.format(input.message);
            let worst = assessment.worst_surplus(|sink| {
                let trace = &assessment.traces[sink];
                let intended = assessment.allowed[sink] / input.copies as u64;
                let amount = results.places[sink].amount(trace.count);
                let headline = match intended {
                    1 if trace.medium.is_own_act() => self.repeated_headline(&name(), "results", trace),
                    1 => format!("{} has {amount}, {}.", name(), self.first_two(trace)),
                    _ => format!("{} has {amount} instead of {intended}.", name()),
                };
                let explain =
                    |open: &[&Outcome]| self.explain_repeated(input, trace, open, intended, is_one_short);
                (headline, explain_surplus(trace, intended as usize, explain))
            });

            let (headline, explanation) = if let Some(worst) = worst {
                worst
            } else if let Some(sinks) = self.exclusive_sinks(input, &assessment) {
                judgement.duplicates += 1;
                let [one, other] =
                    sinks.map(|sink| results.places[sink].amount(assessment.traces[sink].count));
                (
                    format!("{} has both {one} and {other}, which are alternatives.", name()),
                    self.explain_by_fetches(input, 0),
                )
            } else {
                continue;
            };
            let finding = explanation.finding(Checker::DuplicateResult, self.subject(), &headline);
            ProgramFinding { count: assessment.surplus.max(1), ..finding }
                .add_with(&mut judgement.findings, &|| self.input_handling(input, &assessment.traces, None));
        }
    }

    /// Returns two sinks with results for an input that was fetched again, if its alternatives have each and never both:
    /// an order that was approved at first and rejected the second time.
    fn exclusive_sinks(&self, input: &Input<'_>, assessment: &Assessment) -> Option<[usize; 2]> {
        let is_redelivered = input.copies == 1 && self.fetches(input).len() > 1;
        let alternatives =
            self.journal.needs.declared(self.names, input.message).filter(|_| is_redelivered)?;
        let is_expected =
            |sinks: &[usize]| alternatives.iter().any(|counts| sinks.iter().all(|sink| counts[*sink] > 0));
        let used =
            (0..assessment.found.len()).filter(|sink| assessment.found[*sink] > 0 && is_expected(&[*sink]));
        used.clone()
            .flat_map(|one| used.clone().map(move |other| [one, other]))
            .find(|pair| !is_expected(pair))
    }

    /// Explains why the `open` results of an input in one place are more than the `intended` ones.
    /// The index is that of the result which the explanation accounts for.
    fn explain_repeated(
        &self,
        input: &Input<'_>,
        trace: &Trace,
        open: &[&Outcome],
        intended: u64,
        is_one_short: bool,
    ) -> (usize, Explanation) {
        if input.copies > 1 {
            let facts = format!("It is in {} only {} times.", input.partition.topic, input.copies);
            return (0, Mistake::Unknown.because(facts));
        }
        let first = open[0];
        let second = open[(intended as usize).min(open.len() - 1)];
        let Some((one, other)) = first.act.zip(second.act) else {
            // Each lost commit accounts for as many results as are intended.
            let used_losses = (trace.results.len() - open.len()) / intended.max(1) as usize;
            let by_fetches = || self.explain_by_fetches(input, self.next_fetch(input, used_losses));
            return (0, self.explain_relayed_twice(trace).unwrap_or_else(by_fetches));
        };

        let resend = |(index, one): (usize, &&Outcome)| {
            let later = (index + 1..open.len())
                .find(|later| intended == 1 || open[*later].fingerprint == one.fingerprint)?;
            let explanation = self.explain_resend(one, open[later], self.fetches(input))?;
            Some((self.accounted_for(open, index, later), explanation))
        };
        if let Some(resent) = open.iter().enumerate().take(intended as usize).find_map(resend) {
            return resent;
        }

        let explanation = (self.explain_former_owner(input, one, trace.medium))
            .or_else(|| self.explain_former_owner(input, other, trace.medium))
            .unwrap_or_else(|| {
                let mut explanation =
                    self.explain_refetch(input, first, (one, other), is_one_short, trace.medium);
                explanation.facts += &self.dependency_facts(one.run, one.at, other.at);
                explanation
            });
        (0, explanation)
    }

    /// Returns the index of the fetch that must explain a repetition, when `used_losses` lost commits have explained the
    /// earlier ones. A fetch need not have a result, so this looks for a further loss first.
    fn next_fetch(&self, input: &Input<'_>, used_losses: usize) -> usize {
        if used_losses == 0 {
            return 0;
        }
        let fetches = self.fetches(input);
        let losses: Vec<usize> = (0..fetches.len())
            .filter(|index| self.lost_commit(input, &fetches[*index..]).is_some())
            .collect();
        losses.get(used_losses).copied().unwrap_or_else(|| losses.last().map_or(0, |last| last + 1))
    }

    pub(super) fn explain_relayed_twice(&self, trace: &Trace) -> Option<Explanation> {
        let [first, .., last] = trace.relayed[..] else { return None };
        let (one, other) = (self.attempt(first).act, self.attempt(last).act);
        Some(Mistake::Unknown.because(format!(
            "{} first sent one at {}, and {} last at {}.{}",
            self.journals[first.journal].runs[one.run].process,
            self.time(one.at),
            self.journals[last.journal].runs[other.run].process,
            self.time(other.at),
            self.incident_facts("Meanwhile", &self.incidents(None, one.at, Some(other.at)))
        )))
    }

    /// Explains repeated results of which it is not known which run made them.
    /// The first `skipped` fetches have explained earlier results.
    fn explain_by_fetches(&self, input: &Input<'_>, skipped: usize) -> Explanation {
        let fetches = self.fetches(input).get(skipped..).unwrap_or_default();
        let Some(&fetch) = fetches.first() else {
            return Mistake::Unknown.because(String::new());
        };
        let (who, fetched) = (self.who(fetch.run), self.time(fetch.at));
        let Some(&again) = fetches.get(1) else {
            let until = self.commit_beyond(input).map(|commit| commit.act.at);
            let incidents = self.incident_facts("Then", &self.incidents(Some(fetch.run), fetch.at, until));
            return Mistake::Unknown.because(match skipped {
                0 => format!("{who} fetched the input once, at {fetched}.{incidents}"),
                _ => format!("{who} last fetched the input at {fetched}.{incidents}"),
            });
        };
        let mistake = if self.commit_between(input, fetch, again).is_some() {
            Mistake::Unknown
        } else {
            Mistake::NotIdempotent
        };
        let facts = format!(
            "{who} fetched the input at {fetched}. {}.{} {} fetched it again at {}.",
            self.commit_facts(input, fetch, again),
            self.dependency_facts(fetch.run, fetch.at, again.at),
            self.who(again.run),
            self.time(again.at)
        );
        mistake.because(facts).allowed_by(self.lost_commit(input, fetches))
    }

    /// Returns why the cluster may have lost the commit that preceded the second of these fetches of an input.
    pub(super) fn lost_commit(&self, input: &Input<'_>, fetches: &[Act]) -> Option<Exemption> {
        let [fetch, again, ..] = *fetches else { return None };
        let commit = self.commit_between(input, fetch, again)?;
        self.cluster.offsets_loss(&commit.group, commit.act.at.time..again.at.time)
    }

    /// Returns why the cluster may have lost the commit `one` before `next` was sent.
    pub(crate) fn loss_between(&self, one: &Commit, next: &Commit) -> Option<Exemption> {
        self.cluster.offsets_loss(&one.group, one.act.at.time..next.act.at.time)
    }

    /// Returns a commit beyond an input that took effect between two of its fetches.
    fn commit_between(&self, input: &Input<'_>, fetch: Act, again: Act) -> Option<&'a Commit> {
        let mut commits = self.journal.effective_commits(input.index);
        commits
            .find(|it| it.offset > input.offset && (fetch.at..again.at).contains(&self.journal.time_of(it)))
    }

    /// Returns a clause about the EndTxn requests for a commit that got no response, if there are any.
    fn lost_responses(&self, commit: &Commit) -> Option<String> {
        match self.journal.output.transactions[commit.transaction?].unanswered_ends {
            0 => None,
            1 => Some("in a transaction for which an EndTxn request got no response".to_owned()),
            count => Some(format!("in a transaction for which {count} EndTxn requests got no response")),
        }
    }

    /// Returns a clause that states a commit, and the responses to it that were lost.
    fn commit_and_responses(&self, input: &Input<'_>, commit: &Commit) -> String {
        let lost = self.lost_responses(commit).map_or_else(String::new, |lost| format!(", {lost}"));
        format!("{} {}{lost}", self.who(commit.act.run), self.committed(input, commit))
    }

    /// Returns a sentence such as "shop-7 has 2 results, at offsets 3 and 9 of invoices-0."
    pub(super) fn repeated_headline(&self, name: &str, nouns: &str, trace: &Trace) -> String {
        format!("{name} has {} {nouns}, {}.", trace.count, self.first_two(trace))
    }

    pub(super) fn first_two(&self, trace: &Trace) -> String {
        let (first, second) = (&trace.results[0], &trace.results[1]);
        let places = match (&first.place, &second.place) {
            (Some((one, at)), Some((other, again))) if one == other => {
                format!("at offsets {at} and {again} of {one}")
            }
            (Some((one, at)), Some((other, again))) => {
                format!("at offset {at} of {one} and offset {again} of {other}")
            }
            _ if matches!(trace.medium, Medium::Row { .. }) => {
                format!("in lines {} and {} of the output", first.number, second.number)
            }
            _ => {
                let times: Vec<String> =
                    [first, second].iter().filter_map(|line| Some(self.time(line.at?))).collect();
                let verb = if trace.medium == Medium::Line { "printed" } else { "received" };
                format!("{verb} at {}", times.join(" and "))
            }
        };
        let which = if trace.count > 2 { "the first two " } else { "" };
        format!("{which}{places}")
    }

    /// Returns whether an attempt is in a transaction that the program never asked to commit.
    fn is_meant_to_abort(&self, attempt: &Attempt) -> bool {
        attempt.transaction.is_some_and(|index| !self.journal.output.transactions[index].commit_requested)
    }

    /// Returns the index of the surplus result in a pair. The other one can still be part of a further repetition.
    pub(super) fn accounted_for(&self, open: &[&Outcome], earlier: usize, later: usize) -> usize {
        let is_unwanted = |id: SendId| id.journal == self.index && self.is_meant_to_abort(self.attempt(id));
        if open[later].send.is_some_and(is_unwanted) { later } else { earlier }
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
        if let Some(aborted) = [one, other].into_iter().find(|attempt| self.is_meant_to_abort(attempt)) {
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
        Some(self.explain_second_copy(first, second, "the record"))
    }

    /// Returns the last fetch of an input by the run of `act` before it.
    fn fetch_before(&self, input: &Input<'_>, act: Act) -> Option<Act> {
        self.fetches(input).iter().rfind(|fetch| fetch.run == act.run && fetch.at < act.at).copied()
    }

    fn explain_former_owner(&self, input: &Input<'_>, result: Act, medium: Medium) -> Option<Explanation> {
        let partition = self.journal.input.partition(input.index);
        let (fetch, owner) = (self.fetch_before(input, result)?, partition.owner_at(result.at)?);
        (owner.run != result.run && owner.at > fetch.at && partition.groups.len() <= 1).then(|| {
            Mistake::FormerOwner.because(format!(
                "{} fetched it at {} and {} a result at {}, although {} had been assigned to {} at {}.",
                self.who(result.run),
                self.time(fetch.at),
                medium.verb(),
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
        medium: Medium,
    ) -> Explanation {
        let Some((fetch, again)) = self.fetch_before(input, one).zip(self.fetch_before(input, other)) else {
            return Mistake::Unknown.because(String::new());
        };
        if fetch == again {
            return self.explain_without_refetch(input, fetch, (one, other), medium);
        }
        // No transaction can include an acknowledgement, so only an idempotent handler helps.
        if self.share_record(input).is_some() {
            return self.explain_by_fetches(input, 0);
        }
        let (who, index) = (self.who(one.run), input.index);
        let refetched = format!("{} fetched the input again at {}", self.who(again.run), self.time(again.at));
        let mut earlier =
            self.journal.effective_commits(index).filter(|commit| self.journal.time_of(commit) < again.at);
        let last = earlier.next_back();
        if let Some(beyond) = last.filter(|last| last.offset > input.offset) {
            let mut facts = format!("{}, and yet {refetched}.", self.commit_and_responses(input, beyond));
            let loss = self.cluster.offsets_loss(&beyond.group, beyond.act.at.time..again.at.time);
            let transaction = beyond.transaction.map(|index| &self.journal.output.transactions[index]);
            let is_unaware = transaction.is_some_and(|it| it.unanswered_ends > 0 && !it.is_committed());
            let mistake = match loss {
                Some(_) => Mistake::Cluster,
                None if is_unaware && beyond.act.run == again.run => Mistake::AssumedAbort,
                None => Mistake::Unknown,
            };
            if mistake == Mistake::Unknown {
                let library = self.library(again.run);
                facts += &format!(" Unless the program chose that position, the cause may be {library}.");
                return mistake.because(facts).diagnosed([ProgramDiagnosis::RefetchedAfterCommit]);
            }
            return mistake.because(facts).allowed_by(loss);
        }
        if let Some((back, beyond)) = last.zip(earlier.rfind(|commit| commit.offset > input.offset)) {
            // After a loss, a correct program works its way up to this input again.
            let first_back =
                self.journal.effective_commits(index).find(|commit| commit.act.at > beyond.act.at);
            if let Some(loss) = self.loss_between(beyond, first_back.unwrap_or(back)) {
                let facts = format!("{}, and yet {refetched}.", self.commit_and_responses(input, beyond));
                return Mistake::Cluster.because(facts).allowed_by(Some(loss));
            }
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
        let why = self.commit_facts(input, fetch, again);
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
            medium.verb(),
            self.time(one.at)
        ))
    }

    /// Explains two results of one run between which the run did not fetch their input.
    fn explain_without_refetch(
        &self,
        input: &Input<'_>,
        fetch: Act,
        (one, other): (Act, Act),
        medium: Medium,
    ) -> Explanation {
        let (who, fetched) = (self.who(fetch.run), self.time(fetch.at));
        let Some(before) = self.fetch_before(input, fetch) else {
            let mut facts = format!("{who} had fetched it once, at {fetched}.");
            if medium == Medium::Record && one != other {
                let (first, second, library) =
                    (self.time(one.at), self.time(other.at), self.library(other.run));
                facts += &format!(
                    " It sent them at {first} and {second}. Unless the program made both, the cause may be {library}."
                );
            }
            return Mistake::Unknown.because(facts);
        };
        let owners = &self.journal.input.partition(input.index).owners;
        let facts = format!(
            "{who} fetched it at {} and again at {fetched}, before it {} either",
            self.time(before.at),
            medium.verb()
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

    /// Returns a clause that says what became of the commit of an input between `fetch` and `again`.
    pub(super) fn commit_facts(&self, input: &Input<'_>, fetch: Act, again: Act) -> String {
        if let Some(facts) = self.acknowledgement_facts(input, fetch, Some(again)) {
            return facts;
        }
        if let Some(commit) = self.commit_between(input, fetch, again) {
            return self.commit_and_responses(input, commit);
        }
        let partition = self.journal.input.partition(input.index);
        let is_try = |commit: &&Commit| {
            commit.act.run == fetch.run
                && commit.offset > input.offset
                && (fetch.at..again.at).contains(&commit.act.at)
        };
        let end = self.journal.runs[fetch.run].end.filter(|end| end.at < again.at);
        let owner = partition.owner_at(again.at).filter(|owner| owner.at > fetch.at);
        let tried = partition.commits.iter().rfind(is_try);
        if let Some((commit, lost)) = tried.and_then(|commit| Some((commit, self.lost_responses(commit)?))) {
            let ended = end.map_or_else(String::new, |end| format!(", and it {}", self.ended(end)));
            return format!("Its commit of offset {} was {lost}{ended}", commit.offset);
        }
        match (tried, end, owner) {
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
            (Some(commit), ..) if self.journal.is_effective(commit) => {
                let at = self.time(self.journal.time_of(commit));
                format!("Its commit of offset {} took effect only at {at}", commit.offset)
            }
            _ => format!("Nothing beyond offset {} was committed by then", input.offset),
        }
    }
}
