//! Finds and explains results that should not exist: those beyond the expected ones, and those for aborted inputs.

use std::collections::BTreeSet;

use account::plain::counted;
use checkers::Checker;
use checkers::history::Message;
use checkers::mistake::Mistake;

use super::results::Assessment;
use super::{Input, Judgement, Medium, Outcome, Results, Trace, Traces};
use crate::verdict::case::{Because, Case, Explanation, ProgramFinding};
use crate::verdict::journal::{Act, Attempt, PartitionId};
use crate::verdict::log::SendId;
use crate::verdict::resends::has_failed;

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
    let Some(exemption) = &first.exemption else { return first };

    let mut causes = vec![exemption.kind.label()];
    open.remove(repeated);
    while open.len() > intended {
        let (repeated, mut later) = explain(&open);
        let Some(exemption) = &later.exemption else {
            let allowed = counted((trace.results.len() - open.len()) as u64, "repetition");
            let causes = causes.join("; ");
            later.facts = format!(
                "After {allowed} with an allowed cause ({causes}), the next has none. {}",
                later.facts
            );
            return later;
        };

        if !causes.contains(&exemption.kind.label()) {
            causes.push(exemption.kind.label());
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
}
