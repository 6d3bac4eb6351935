//! The effects of a hit that are the same for every protocol: its report, its signals, and the fate of the frame.

use wire::sans_io::Nanos;

use super::rule::{Action, Hit, ProcessFault, RuleId, Stage};
use super::{Context, Output, Pause, Signal};
use crate::{ProcId, SimTime};

/// What becomes of the request or the response on which a rule acts.
#[derive(Clone, Copy, Debug)]
pub(super) enum Effect {
    Passes,
    /// `None` lasts until the rule ends.
    Held {
        until: Option<SimTime>,
    },
    /// It is lost, and the connection is closed.
    Lost,
    /// It is lost, and the connection delivers nothing more.
    Silenced,
}

impl Context<'_> {
    /// Reports a hit and sends its signals. Without `has_response`, a signal after the request has no frame to affect.
    pub fn apply(&mut self, hit: Hit, receiver: Option<ProcId>, has_response: bool) -> Effect {
        self.out.push(Output::Hit(hit.clone()));
        match hit.action {
            Action::Drop { close: false, .. } | Action::Hang(_) => Effect::Silenced,
            Action::Drop { .. } | Action::Error(_) | Action::Status(_) => Effect::Lost,
            Action::ErrorAfterApplying(_) | Action::SqlState(_) => Effect::Passes,
            Action::Hold(_) => Effect::Held { until: None },
            Action::Delay { by, .. } => self.delay(by),
            Action::Process { stage, fault, ref victim } => {
                for proc in victim.resolve(hit.client, receiver) {
                    self.signal(hit.rule, proc, fault);
                }
                let has_frame = stage == Stage::Request || stage == Stage::Response && has_response;
                let is_affected = has_frame && victim.includes_an_end(hit.client, hit.receiver);
                match fault {
                    ProcessFault::Kill if is_affected => Effect::Lost,
                    ProcessFault::Pause(span) if is_affected => self.delay(span),
                    _ => Effect::Passes,
                }
            }
        }
    }

    fn delay(&mut self, by: Nanos) -> Effect {
        let until = SimTime(self.now.0.saturating_add(by.0));
        self.shared.wakeups.push(until);
        Effect::Held { until: Some(until) }
    }

    fn signal(&mut self, rule: RuleId, proc: ProcId, fault: ProcessFault) {
        let signal = match fault {
            ProcessFault::Kill => Signal::Kill,
            ProcessFault::Stop => Signal::Stop,
            ProcessFault::Pause(span) => {
                // The latest pause of a process decides when it resumes.
                self.shared.pauses.retain(|pause| pause.proc != proc);
                self.shared.pauses.push(Pause {
                    rule,
                    proc,
                    until: SimTime(self.now.0.saturating_add(span.0)),
                });
                Signal::Pause
            }
        };
        self.out.push(Output::Signal { proc, signal });
    }
}
