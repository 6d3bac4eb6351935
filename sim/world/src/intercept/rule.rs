//! Rules: which requests they select, what happens to those, and how often.

use std::fmt;

use wire::sans_io::Nanos;
use wire::{ApiKey, ErrorCode};

use crate::ProcId;
use crate::time::Duration;

/// Identifies a rule. The caller that adds the rule chooses it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RuleId(pub u32);

#[derive(Clone, Debug, PartialEq)]
pub struct Rule {
    pub id: RuleId,
    pub filter: Filter,
    /// The number of matching requests that pass before the first hit.
    pub skip: u64,
    /// The number of hits; `None` is unlimited.
    pub times: Option<u64>,
    pub action: Action,
}

/// The conditions that a request must meet. `None` accepts everything.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Filter {
    pub apis: Vec<ApiKey>,
    pub clients: Option<Vec<ProcId>>,
    /// Node ids.
    pub brokers: Option<Vec<i32>>,
    /// The processes of brokers. With several clusters, ids are not unique.
    pub broker_processes: Option<Vec<ProcId>>,
    pub topic: Option<String>,
    pub group: Option<String>,
}

/// The point at which a rule acts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// Before the broker has applied the request.
    Request,
    /// After the broker has applied the request, and before the client has the response.
    Response,
}

/// The action on a request. `P` names processes: a scenario has names, and a rule has ids.
#[derive(Clone, Debug, PartialEq)]
pub enum Action<P = ProcId> {
    /// Loses the frame. The connection is closed if `close` is set, and otherwise delivers nothing from then on.
    Drop {
        stage: Stage,
        close: bool,
    },
    /// Responds with the first of these errors that Kafka can return to the request, which the broker never gets. A
    /// [`Hit`] has only that error.
    Error(Vec<ErrorCode>),
    /// What `Error` becomes for an error that Kafka returns only after it has applied the request.
    ErrorAfterApplying(ErrorCode),
    Delay {
        stage: Stage,
        by: Nanos,
    },
    /// Holds the frame until the rule ends.
    Hold(Stage),
    Process {
        stage: Stage,
        fault: ProcessFault,
        victim: Victim<P>,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProcessFault {
    /// SIGKILL. If it ends the sender, the frame is lost.
    Kill,
    /// SIGTERM.
    Stop,
    /// SIGSTOP, and SIGCONT after this time. If it pauses the sender, the frame is delayed for as long.
    Pause(Nanos),
}

#[derive(Clone, Debug, PartialEq)]
pub enum Victim<P = ProcId> {
    /// The process that sent the request.
    Sender,
    Processes(Vec<P>),
}

impl<P> Action<P> {
    pub fn stage(&self) -> Stage {
        match self {
            Action::Error(_) => Stage::Request,
            Action::ErrorAfterApplying(_) => Stage::Response,
            Action::Drop { stage, .. }
            | Action::Delay { stage, .. }
            | Action::Hold(stage)
            | Action::Process { stage, .. } => *stage,
        }
    }

    /// Returns the same action with other names for its processes.
    pub fn try_map<Q, E>(&self, convert: impl FnOnce(&[P]) -> Result<Vec<Q>, E>) -> Result<Action<Q>, E> {
        Ok(match *self {
            Action::Drop { stage, close } => Action::Drop { stage, close },
            Action::Error(ref codes) => Action::Error(codes.clone()),
            Action::ErrorAfterApplying(code) => Action::ErrorAfterApplying(code),
            Action::Delay { stage, by } => Action::Delay { stage, by },
            Action::Hold(stage) => Action::Hold(stage),
            Action::Process { stage, fault, ref victim } => {
                let victim = match victim {
                    Victim::Sender => Victim::Sender,
                    Victim::Processes(procs) => Victim::Processes(convert(procs)?),
                };
                Action::Process { stage, fault, victim }
            }
        })
    }
}

impl Action {
    /// Returns true if the action loses a frame of `sender`, and with it the rest of the connection.
    pub(super) fn loses_frame_of(&self, sender: ProcId) -> bool {
        match self {
            Action::Drop { .. } => true,
            Action::Process { fault: ProcessFault::Kill, victim, .. } => {
                victim.resolve(sender).contains(&sender)
            }
            _ => false,
        }
    }
}

impl Victim {
    pub(super) fn resolve(&self, sender: ProcId) -> Vec<ProcId> {
        match self {
            Victim::Sender => vec![sender],
            Victim::Processes(procs) => procs.clone(),
        }
    }
}

/// Writes the action as an instruction: `drop the response and close the connection`.
impl<P: fmt::Display> fmt::Display for Action<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (frame, when) = match self.stage() {
            Stage::Request => ("request", "before"),
            Stage::Response => ("response", "after"),
        };
        match self {
            Action::Drop { close: true, .. } => write!(f, "drop the {frame} and close the connection"),
            Action::Drop { close: false, .. } => write!(f, "drop the {frame} and all that follows it"),
            Action::Error(codes) => {
                let names: Vec<&str> = codes.iter().map(|code| code.name()).collect();
                write!(f, "respond with {}", names.join(" or "))
            }
            Action::ErrorAfterApplying(code) => {
                write!(f, "respond with {code} after the broker has applied the request")
            }
            Action::Delay { by, .. } => write!(f, "delay the {frame} by {}", Duration(by.0)),
            Action::Hold(_) => write!(f, "hold the {frame}"),
            Action::Process { fault, victim, .. } => {
                let victim = match victim {
                    Victim::Sender => "the sender".to_owned(),
                    Victim::Processes(procs) => procs.iter().map(P::to_string).collect::<Vec<_>>().join(", "),
                };
                match fault {
                    ProcessFault::Kill => write!(f, "kill {victim}")?,
                    ProcessFault::Stop => write!(f, "stop {victim}")?,
                    ProcessFault::Pause(span) => write!(f, "pause {victim} for {}", Duration(span.0))?,
                }
                write!(f, " {when} the broker has applied the request")
            }
        }
    }
}

/// A rule has acted on a request or on its response.
#[derive(Clone, Debug, PartialEq)]
pub struct Hit {
    pub rule: RuleId,
    pub client: ProcId,
    /// The id of the node to which the request was sent.
    pub broker: i32,
    pub api: ApiKey,
    pub correlation_id: i32,
    pub action: Action,
}

/// The rules in the order in which they were added. Their `skip` and `times` count down.
#[derive(Clone, Debug, Default)]
pub(super) struct Rules(Vec<Rule>);

impl Rules {
    pub fn add(&mut self, rule: Rule) {
        self.0.push(rule);
    }

    pub fn remove(&mut self, has_ended: impl Fn(RuleId) -> bool) {
        self.0.retain(|rule| !has_ended(rule.id));
    }

    /// Returns true if a rule that has hits left satisfies `test`.
    pub(crate) fn any_active(&self, test: impl Fn(&Rule) -> bool) -> bool {
        self.0.iter().any(|rule| rule.times != Some(0) && test(rule))
    }

    /// Returns the first rule that acts on a request, and uses up one of its hits. Earlier rules that match count the
    /// request as skipped; later ones do not see it. `resolve` returns what a rule does to this request, if anything.
    pub fn claim(
        &mut self,
        matches: impl Fn(&Rule) -> bool,
        mut resolve: impl FnMut(&Rule) -> Option<Action>,
    ) -> Option<(RuleId, Action)> {
        for rule in self.0.iter_mut().filter(|rule| rule.times != Some(0) && matches(rule)) {
            if rule.skip > 0 {
                rule.skip -= 1;
                continue;
            }
            let Some(action) = resolve(rule) else { continue };
            rule.times = rule.times.map(|times| times - 1);
            return Some((rule.id, action));
        }
        None
    }

    /// Returns the hit that [`claim`](Self::claim) used up for a response that never came, or that it cannot act on.
    pub fn refund(&mut self, id: RuleId) {
        if let Some(rule) = self.0.iter_mut().find(|rule| rule.id == id) {
            rule.times = rule.times.map(|times| times + 1);
        }
    }
}
