//! Faults as typed values, for everything that generates a scenario's steps.
//!
//! [`FaultKind`] is the table from which generators select. A generator aims a row at a target, and so gets a [`Fault`],
//! which knows the steps that inject it and those that repair it. [`GeneratedStep`] writes a step as JSON. The runner
//! parses that like a user's step, so a generator can do nothing that a scenario file could not.

mod command;
mod hardware;
mod hosts;
mod intercept;
mod network;
mod step;
#[cfg(test)]
mod tests;
mod until;

pub use crate::fault_kinds::{FaultKind, FaultRow, Targets, Use};
pub use command::ToolRun;
pub use hardware::{FaultyDisk, Skew};
pub use hosts::Hosts;
pub use intercept::{AfterDrop, InterceptRule, Party, RequestAction, Times, When};
pub use network::{CutShape, Links, Lookups};
pub use step::{Action, GeneratedStep};
pub use until::Until;

use crate::{LinkSettings, Unsynced};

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
    /// A cut whose repair leaves other cuts in place, so it must share no link with them.
    CutLinks {
        links: Links,
        /// Open connections are reset at once.
        resets: bool,
        /// New connections are accepted, but deliver nothing.
        jams: bool,
    },
    Link(Links, LinkSettings),
    UnknownHost(Lookups),
    Disk(FaultyDisk),
    Clock(Hosts, Skew),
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
            Fault::CutLinks { links, resets, jams } => Action::CutLinks { links, resets, jams },
            Fault::Link(links, settings) => Action::Link(links, settings),
            Fault::UnknownHost(lookups) => Action::FailLookups(lookups),
            Fault::Disk(disk) => Action::Disk(disk),
            Fault::Clock(host, skew) => Action::Clock(host, skew),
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
            Fault::CutLinks { links, .. } => Action::Heal(links),
            Fault::Link(links, _) => Action::RepairLinks(links),
            Fault::UnknownHost(lookups) => Action::RepairLookups(lookups),
            Fault::Disk(disk) => Action::RepairDisk(disk.node),
            Fault::Clock(host, _) => Action::RepairClock(host),
            Fault::Intercept { name, .. } => Action::Release(name),
        }
    }
}
