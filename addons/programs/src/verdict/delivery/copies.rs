//! Counts the results for inputs that have equal values, and that outside clients sent on purpose.

use checkers::Checker;
use checkers::history::Message;
use checkers::mistake::Mistake;

use super::{Input, Traces};
use crate::verdict::case::{Because, Case, ProgramFinding, times};

impl Case<'_> {
    /// Reports the equal inputs that have some results, but fewer than one each.
    pub(super) fn check_copies(
        &self,
        inputs: &[Input<'_>],
        traces: &Traces<'_, Message>,
        findings: &mut Vec<ProgramFinding>,
    ) {
        for input in inputs.iter().filter(|input| input.distinct > 0 && self.journal.forbids_loss()) {
            let trace = &traces.of(&input.message);
            let places = trace.results.iter().filter_map(|result| result.place.as_ref());
            let is_new =
                |(partition, offset): &&(_, i64)| *offset >= self.cluster.observed_offsets(partition).start;
            let results = places.filter(is_new).count() as u64;
            if trace.count == 0 || trace.is_uncertain || results >= input.distinct {
                continue;
            }
            let headline = format!(
                "{} was written to {} {}, and has {results} {}.",
                self.names.format(input.message),
                input.partition.topic,
                times(input.distinct),
                if results == 1 { "result" } else { "results" }
            );
            let explanation = match trace.sends.iter().find_map(|id| self.gone(&[*id])) {
                Some(gone) => self.explain_gone(gone, "another"),
                None => {
                    Mistake::Unknown.because("If equal inputs are one message, name the \"id\".".to_owned())
                }
            };
            let finding = explanation.finding(Checker::MissingResult, self.subject(), &headline);
            ProgramFinding { count: input.distinct - results, ..finding }
                .add_with(findings, &|| self.input_handling(input, std::slice::from_ref(trace), None));
        }
    }
}
