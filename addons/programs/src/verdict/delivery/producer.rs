//! Checks the guarantee of a program without inputs.
//!
//! The messages of such a program are those that it states with a line `highwater: sent ID`. If it states none, they
//! are the records that it has sent, apart from those that it was still retrying when it was ended.

use std::collections::BTreeMap;

use checkers::Checker;
use checkers::mistake::Mistake;
use scenario::program::Delivery;

use super::repeated::explain_surplus;
use super::{Judgement, Outcome, Trace};
use crate::verdict::case::{Because, Case, Explanation, ProgramFinding};
use crate::verdict::journal::Act;
use crate::verdict::log::{Fate, SendId};
use crate::verdict::names::Words;
use crate::verdict::resends::Misplaced;

const CHANGED_RETRY: &str =
    " If it did, with another time or id, print \"highwater: sent ID\" for each message.";

impl Case<'_> {
    pub(super) fn judge_producer(&self, delivery: &Delivery, topic: &str) -> Judgement {
        let (name, output) = (&self.journal.name, &self.journal.output);
        let refusal = |problem: String| Judgement { problem: Some(problem), ..Judgement::default() };
        if let Some(line) = &output.malformed_statement {
            return refusal(format!(
                "{name} printed \"{line}\"; expected \"highwater: sent ID\", with one word of at most 256 bytes"
            ));
        }
        let others = self.other_written_topics();
        let has_records = self.log.records(topic).next().is_some();
        if output.sample.is_none() && (output.stated.is_empty() || !others.is_empty() && !has_records) {
            return refusal(format!("{name} sent no record to {topic}{others}"));
        }
        let mut judgement = match output.stated.is_empty() {
            true => self.count_records(topic),
            false => self.check_statements(topic),
        };
        self.check_records(delivery, topic, &mut judgement);
        if judgement.processed == 0 && judgement.findings.is_empty() && judgement.problem.is_none() {
            return refusal(format!(
                "no record of {name} is committed in {topic}, so its delivery was not checked"
            ));
        }
        judgement
    }

    /// Adds the records that are lost, repeated or out of order. Where there are statements, only the order is left to check.
    fn check_records(&self, delivery: &Delivery, topic: &str, judgement: &mut Judgement) {
        let is_unstated = self.journal.output.stated.is_empty();
        let is_own = |id: &SendId| *self.attempt(*id).partition.topic == *topic;
        let mut report = |checker, (headline, explanation): (String, Explanation), sends: &[SendId]| {
            let handling = || self.record_handling(topic, sends, None);
            explanation
                .finding(checker, self.subject(), &headline)
                .add_with(&mut judgement.findings, &handling);
        };

        for id in self.absent_records().filter(|id| is_unstated && is_own(id)) {
            judgement.inputs += 1;
            if self.journal.forbids_loss() {
                report(Checker::MissingResult, self.explain_absent(id), &[id]);
            }
        }

        for id in self.given_up_records().into_iter().filter(is_own) {
            judgement.inputs += 1;
            if self.journal.forbids_loss() {
                let mut explanation = self.explain_failed_send(self.attempt(id), None);
                explanation.facts += CHANGED_RETRY;
                report(
                    Checker::MissingResult,
                    (format!("{} is not in {topic}.", self.label(id)), explanation),
                    &[id],
                );
            }
        }

        for retry in self.misplaced_retries(true).into_iter().filter(|retry| is_own(&retry.send())) {
            match retry {
                Misplaced::Repeated([(first, _), (again, _)]) if is_unstated => {
                    (judgement.inputs, judgement.processed) = (judgement.inputs - 1, judgement.processed - 1);
                    judgement.duplicates += 1;
                    if self.journal.forbids_duplicates() {
                        report(Checker::DuplicateResult, self.explain_retry(retry), &[first, again]);
                    }
                }
                Misplaced::Overtaken { first_try, older: (again, _), .. } if delivery.ordered => {
                    report(Checker::ReorderedResult, self.explain_retry(retry), &[first_try, again]);
                }
                _ => {}
            }
        }
    }

    fn count_records(&self, topic: &str) -> Judgement {
        let own = self.sends().filter(|(_, attempt, _)| *attempt.partition.topic == *topic);
        let count = own
            .filter(|(id, ..)| matches!(self.placement.fate(*id), Fate::Found(_) | Fate::Removed(_)))
            .count() as u64;
        Judgement { inputs: count, processed: count, ..Judgement::default() }
    }

    fn check_statements(&self, topic: &str) -> Judgement {
        let output = &self.journal.output;
        let ids = Words::new(output.stated.keys().map(String::as_str));
        let contents = self.journals.iter().flat_map(|writer| &writer.output.contents);
        let named: BTreeMap<u64, Vec<usize>> =
            contents.map(|(hash, record)| (*hash, ids.in_record(record))).collect();
        let traces =
            self.traces(topic, &|fingerprint, _| named.get(&fingerprint).cloned().unwrap_or_default());
        let mut stated: Vec<(usize, (&String, &Act))> = output.stated.iter().enumerate().collect();
        stated.sort_by_key(|(_, (_, act))| act.at);
        let mut judgement = Judgement { inputs: stated.len() as u64, ..Judgement::default() };
        if let Some(((_, (id, _)), sample)) =
            stated.first().zip(output.sample.as_ref()).filter(|_| traces.is_empty())
        {
            judgement.problem = Some(format!(
                "no record of {} in {topic} contains an id that it stated, such as {id}; the first is \"{sample}\"",
                self.journal.name
            ));
            return judgement;
        }
        if let Some(((_, (id, _)), relay)) = stated.first().zip(traces.relay).filter(|_| traces.is_empty()) {
            let (relay, name) = (&self.journals[relay].name, &self.journal.name);
            judgement.problem = Some(format!(
                "no record of {relay} in {topic} contains an id that {name} stated, such as {id}"
            ));
            return judgement;
        }
        for (index, (id, act)) in stated {
            let trace = &traces.of(&index);
            let handling = || self.record_handling(topic, &trace.sends, Some((id, *act)));
            judgement.processed += u64::from(trace.count > 0);
            judgement.duplicates += trace.count.saturating_sub(1);
            if trace.lacks_result() && self.journal.forbids_loss() {
                let explanation = self.explain_stated(*act, trace, traces.relay);
                let headline = format!("{id} is not in {topic}.");
                explanation
                    .finding(Checker::MissingResult, self.subject(), &headline)
                    .add_with(&mut judgement.findings, &handling);
            } else if trace.count > 1 && self.journal.forbids_duplicates() {
                let finding = self.explain_copies(trace).finding(
                    Checker::DuplicateResult,
                    self.subject(),
                    &self.repeated_headline(id, "records", trace),
                );
                ProgramFinding { count: trace.count - 1, ..finding }
                    .add_with(&mut judgement.findings, &handling);
            }
        }
        judgement
    }

    /// Explains a message that was stated at `act` and is not in the log. `relay` writes for the program.
    fn explain_stated(&self, act: Act, trace: &Trace, relay: Option<usize>) -> Explanation {
        if let Some(gone) = self.gone(&trace.sends) {
            return self.explain_gone(gone, "it");
        }
        let (who, stated) = (self.who(act.run), format!("stated at {} that it was sent", self.time(act.at)));
        if let Some(attempt) = trace.sends.last().map(|id| self.attempt(*id)) {
            return self
                .explain_failed_send(attempt, (attempt.act.run == act.run).then_some((act.at, stated)));
        }
        if let Some(mut explanation) = self.explain_last_send(trace) {
            explanation.facts = format!("{who} {stated}. {}", explanation.facts);
            return explanation;
        }
        if let Some(relay) = relay.map(|index| &self.journals[index].name) {
            let incidents = self.incident_facts("Then", &self.incidents(Some(act.run), act.at, None));
            return Mistake::Unknown.because(format!(
                "{who} {stated}, but {relay}, which writes to that topic, never sent it.{incidents}"
            ));
        }
        match self.end_soon_after(act) {
            Some(end) => self.early_end(act, end).because(format!(
                "{who} {stated}, and {} before any request had contained it.",
                self.ended(end)
            )),
            None => Mistake::FailureIgnored.because(format!("{who} {stated}, but no request contained it.")),
        }
    }

    pub(super) fn explain_copies(&self, trace: &Trace) -> Explanation {
        explain_surplus(trace, 1, |open| {
            (self.accounted_for(open, 0, 1), self.explain_copy(trace, open[0], open[1]))
        })
    }

    fn explain_copy(&self, trace: &Trace, first: &Outcome, second: &Outcome) -> Explanation {
        self.explain_resend(first, second, &[]).or_else(|| self.explain_relayed_twice(trace)).unwrap_or_else(
            || {
                let facts = first.act.zip(second.act).map(|(one, other)| {
                    let restart = if one.run == other.run { "" } else { ", in another process," };
                    let (who, whom) = (self.who(one.run), self.who(other.run));
                    format!(
                        "{who} sent it at {}, and {whom}{restart} at {}.",
                        self.time(one.at),
                        self.time(other.at)
                    )
                });
                Mistake::Unknown.because(facts.unwrap_or_default())
            },
        )
    }
}
