//! Checks that the first results for the inputs of each key are in the order of those inputs.
//!
//! Later copies of a result do not count, since a redelivery repeats a whole stretch of the input. Results in different
//! partitions have no order.

use std::collections::BTreeMap;

use checkers::Checker;
use checkers::handling::Action;
use checkers::history::Message;
use checkers::mistake::Mistake;

use super::{Input, Medium, Outcome, Trace, Traces};
use crate::verdict::case::{Because, Case, Explanation, ProgramFinding};
use crate::verdict::journal::Answer;
use crate::verdict::resends::has_failed;

/// Returns the offset of a record, or the number of a line or a request.
fn position(result: &Outcome) -> i64 {
    result.place.as_ref().map_or(result.number as i64, |(_, offset)| *offset)
}

fn first_result(trace: &Trace) -> Option<&Outcome> {
    trace.results.iter().min_by_key(|result| position(result))
}

impl Case<'_> {
    pub(super) fn check_order(
        &self,
        inputs: &[Input<'_>],
        traces: &Traces<'_, Message>,
        findings: &mut Vec<ProgramFinding>,
    ) {
        // For each input partition, key and result partition: the input whose first result is the last so far.
        let mut latest: BTreeMap<_, &Input<'_>> = BTreeMap::new();
        // A result for equal inputs may belong to any of them.
        for input in inputs.iter().filter(|input| input.copies == 1 || self.names.ids().is_none()) {
            let trace = &traces.of(&input.message);
            let first = first_result(trace).filter(|_| !trace.is_uncertain);
            let Some(((hash, key), result)) = input.key.zip(first) else { continue };
            let stream = (input.index, *hash, result.place.as_ref().map(|(at, _)| at.partition));
            let Some(older) = latest.insert(stream, input) else { continue };
            let older_trace = traces.of(&older.message);
            let older_result = first_result(&older_trace).expect("only inputs with a result are kept");
            if position(result) >= position(older_result) {
                continue;
            }
            let (name, older_name) = (self.names.format(input.message), self.names.format(older.message));
            let places = match (&result.place, &older_result.place) {
                (Some((partition, at)), Some((_, older_at))) => {
                    format!(", at offsets {at} and {older_at} of {partition}")
                }
                _ if matches!(trace.medium, Medium::Row { .. }) => {
                    format!(", in lines {} and {} of the results command", result.number, older_result.number)
                }
                _ => String::new(),
            };
            let headline = format!(
                "The result for {name} comes before that for {older_name}{places}, although {older_name} is the earlier input with the key \"{key}\"."
            );
            let explanation = self.explain_order(&older_name, &older_trace, older_result, result);
            let overtaking = || result.act.map(|act| (act, Action::Overtaken { by: name.clone() }));
            explanation
                .finding(Checker::ReorderedResult, self.subject(), &headline)
                .add_with(findings, &|| {
                    self.input_handling(older, std::slice::from_ref(&older_trace), overtaking())
                });
        }
    }

    /// Explains why `late`, the result for the message `name`, is behind `early`.
    fn explain_order(&self, name: &str, trace: &Trace, late: &Outcome, early: &Outcome) -> Explanation {
        let Some((late_act, early_act)) = late.act.zip(early.act) else {
            return Mistake::Unknown.because(String::new());
        };
        let noun = format!("the result for {name}");
        let before: Vec<_> =
            trace.sends.iter().copied().filter(|id| self.attempt(*id).act.at < early_act.at).collect();
        if let Some(gone) = self.gone(&before) {
            return self.explain_gone(gone, &format!("an earlier result for {name}"));
        }
        if let Some((failed, again)) = before.first().copied().zip(late.send)
            && has_failed(self.attempt(failed), late_act.at)
            && self.attempt(failed).act.run == late_act.run
            && failed != again
        {
            let mistake = if self.attempt(again).sequence.is_none() {
                Mistake::RetryWithoutIdempotence
            } else {
                Mistake::SentAgain
            };
            return mistake.because(self.retry_facts(failed, again, &noun));
        }
        let verb = if late.place.is_some() { "sent" } else { "printed" };
        let mut attempts = before.iter().map(|id| self.attempt(*id));
        let failure = attempts.find(|attempt| attempt.act.run == late_act.run).and_then(|attempt| {
            let outcome = match attempt.answer {
                Answer::Error { error, .. } => error.name(),
                Answer::None => "no response",
                Answer::Acked { .. } => return None,
            };
            Some(format!(
                " An earlier attempt for {name}, at {}, had received {outcome}.",
                self.time(attempt.act.at)
            ))
        });
        let suspicion = (late.place.is_some() && late_act.run == early_act.run).then(|| {
            format!(
                " Unless the program made them in that order, the cause may be {}.",
                self.library(late_act.run)
            )
        });
        Mistake::Unknown.because(format!(
            "{} {verb} {noun} at {}, and {} {verb} the other at {}.{}{}",
            self.who(late_act.run),
            self.time(late_act.at),
            self.who(early_act.run),
            self.time(early_act.at),
            failure.unwrap_or_default(),
            suspicion.unwrap_or_default()
        ))
    }
}
