//! Prints the report of one run in two parts: its timeline at once, and the rest when the experiments have ended.

use std::sync::Arc;

use account::{Answer, RunReport};
use reports::terminal::{self, Opening, Verbosity};
use scenario::Scenario;
use sim::runner::handle::Handle;
use sim::runner::{Filming, Outcome, Setup};

use super::wait::{self, KnownVerdict};
use super::{answer, out};

/// The form in which a report goes to standard output.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Form {
    Json,
    Text(Verbosity),
}

/// Standard output, and how much of a report it has.
pub(super) struct RunOutput {
    form: Form,
    printed: Option<Opening>,
}

impl RunOutput {
    pub fn new(json: bool, verbosity: Verbosity) -> RunOutput {
        RunOutput { form: if json { Form::Json } else { Form::Text(verbosity) }, printed: None }
    }

    /// Adds to the setup of a run what its report needs, so that no further run is made for it.
    pub fn extend_setup(&self, scenario: &Scenario, setup: &mut Setup) {
        if !matches!(self.form, Form::Text(verbosity) if answer::is_wanted(scenario, verbosity)) {
            return;
        }

        if setup.recorders.film == Filming::Off {
            setup.recorders.film = Filming::UpToFrames(answer::MAX_FRAMES);
        }
    }

    /// Prints the part of the report that no experiment changes.
    pub fn print_opening(&mut self, report: &RunReport) {
        if let Form::Text(verbosity) = self.form {
            let opening = Opening::new(verbosity, report, out::width());
            out::styled(&opening.text());
            self.printed = Some(opening);
        }
    }

    /// Runs `experiments` on an outcome. If the opening has been printed, the verdict is shown meanwhile.
    pub fn during_experiments<T: Send>(
        &self,
        handle: &Arc<Handle>,
        outcome: &mut Outcome,
        experiments: impl FnOnce(&mut Outcome) -> T + Send,
    ) -> T {
        if self.printed.is_some() && self.form != Form::Text(Verbosity::Quiet) {
            wait::for_experiments(handle, KnownVerdict::of(&outcome.report), || experiments(outcome))
        } else {
            wait::for_run(handle, self.form == Form::Json, || experiments(outcome))
        }
    }

    pub fn answer(&self, scenario: &Scenario, outcome: &Outcome) -> Option<Answer> {
        let Form::Text(verbosity) = self.form else { return None };
        answer::of_run(scenario, outcome, verbosity)
    }

    /// Prints the report, or what is left of it.
    pub fn finish(&self, report: &RunReport, answer: Option<&Answer>) {
        match (self.form, &self.printed) {
            (Form::Json, _) => {
                let document = reports::json::document(report);
                let text = serde_json::to_string(&document).expect("a JSON value always serializes");
                out::json(&(text + "\n"));
            }
            (Form::Text(_), Some(opening)) => out::styled(&opening.rest(report, answer)),
            (Form::Text(verbosity), None) => {
                out::styled(&terminal::render_at(verbosity, report, answer, out::width()));
            }
        }
    }
}
