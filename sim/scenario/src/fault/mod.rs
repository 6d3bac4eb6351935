//! Faults as typed values, for everything that generates a scenario's steps.
//!
//! [`FaultKind`] is the table from which generators select. A generator aims a row at a target, and so gets a [`Fault`],
//! which knows the steps that inject it and those that repair it. [`GeneratedStep`] writes a step as JSON. The runner
//! parses that like a user's step, so a generator can do nothing that a scenario file could not.

mod hosts;
mod intercept;
mod kind;
mod step;
mod until;

pub use hosts::Hosts;
pub use intercept::{InterceptRule, Party, RequestAction, Times, When};
pub use kind::{FaultKind, FaultRow, Targets, Use};
pub use step::{Action, GeneratedStep};
pub use until::Until;

use crate::Unsynced;

/// One thing that goes wrong, with its target.
#[derive(Clone, Debug, PartialEq)]
pub enum Fault {
    Kill(Hosts),
    Stop {
        processes: Hosts,
        waits: bool,
    },
    Pause(Hosts),
    PowerOff(Hosts, Unsynced),
    /// The nodes are killed, and get empty disks.
    Wipe(Vec<Hosts>),
    Cut([Hosts; 2]),
    Intercept {
        name: String,
        rule: InterceptRule,
    },
}

impl Fault {
    /// Returns the steps that inject the fault.
    pub fn steps(&self) -> Vec<GeneratedStep> {
        let action = match self.clone() {
            Fault::Kill(processes) => Action::Kill(processes),
            Fault::Stop { processes, waits } => Action::Stop { processes, waits },
            Fault::Pause(processes) => Action::Pause(processes),
            Fault::PowerOff(nodes, unsynced) => Action::PowerOff(nodes, unsynced),
            Fault::Cut(sides) => Action::Cut(sides),
            Fault::Intercept { name, rule } => return vec![Action::Intercept(rule).named(&name)],
            Fault::Wipe(nodes) => {
                let kill = Action::Kill(Hosts::one_or_list(nodes.clone()));
                return [kill]
                    .into_iter()
                    .chain(nodes.into_iter().map(Action::Wipe))
                    .map(Into::into)
                    .collect();
            }
        };
        vec![action.into()]
    }

    /// Returns the step that ends the fault.
    pub fn repair(&self) -> Action {
        match self.clone() {
            Fault::Kill(processes) | Fault::Stop { processes, .. } | Fault::PowerOff(processes, _) => {
                Action::Start(processes)
            }
            Fault::Wipe(nodes) => Action::Start(Hosts::one_or_list(nodes)),
            Fault::Pause(processes) => Action::Resume(processes),
            // Two cuts can share a link, so one cannot end without the other.
            Fault::Cut(_) => Action::HealAll,
            Fault::Intercept { name, .. } => Action::Release(name),
        }
    }
}
