//! The choices that decide which plans a search has.

use scenario::Duration;
use scenario::fault::{FaultKind, Use};
use serde::{Deserialize, Serialize};

/// The command through which a search is made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Entrance {
    /// Plans take the place of a scenario's faults, and its own checks decide.
    Sweep,
    /// Only the cluster and its clients count. A long outage is a finding, and so is a difference from the real cluster.
    Audit,
}

impl Entrance {
    /// Returns the kinds of faults that the command has at least in this way.
    pub fn faults(self, at_least: Use) -> Vec<FaultKind> {
        let used = |kind: &FaultKind| match self {
            Entrance::Sweep => kind.row().in_sweep >= at_least,
            Entrance::Audit => kind.row().in_audit >= at_least,
        };
        FaultKind::ALL.iter().copied().filter(used).collect()
    }
}

/// A kind of moment, at which a plan injects or repairs a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MomentKind {
    /// Together with the previous fault or repair.
    AtOnce,
    /// Leaders have appended writes that their followers lack, because the followers' fetches are held.
    Appended,
    /// All followers have that write, and the leader does not know it yet.
    Copied,
    /// A follower that has been cut off lacks a write that another has, and is still in the ISR.
    Lagging,
    /// The very instant at which the controller fences a broker.
    Fencing,
    /// The very instant at which a broker has registered again.
    Registration,
    /// A partition or the quorum has another leader, and the news has spread.
    Election,
    /// An ISR has shrunk or grown, and the news has spread.
    Isr,
    /// No timer that the faults have started is pending.
    Settled,
}

impl MomentKind {
    pub const ALL: &[Self] = &[
        Self::AtOnce,
        Self::Appended,
        Self::Copied,
        Self::Lagging,
        Self::Fencing,
        Self::Registration,
        Self::Election,
        Self::Isr,
        Self::Settled,
    ];
    pub const DEFAULT: &[Self] = &[Self::AtOnce, Self::Lagging, Self::Election, Self::Isr, Self::Settled];
    pub const DEFAULT_FOR_REPAIRS: &[Self] = &[Self::AtOnce, Self::Settled];

    pub fn name(self) -> &'static str {
        match self {
            Self::AtOnce => "at_once",
            Self::Appended => "appended",
            Self::Copied => "copied",
            Self::Lagging => "lagging",
            Self::Fencing => "fencing",
            Self::Registration => "registration",
            Self::Election => "election",
            Self::Isr => "isr",
            Self::Settled => "settled",
        }
    }

    /// Returns true if the moment is a change of the cluster's metadata.
    pub(super) fn is_milestone(self) -> bool {
        matches!(self, Self::Fencing | Self::Registration | Self::Election | Self::Isr)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SearchOptions {
    pub entrance: Entrance,
    pub faults: Vec<FaultKind>,
    /// The names of single faults and of probes that are left out.
    pub skipped: Vec<String>,
    /// The longest outage that is no harm.
    pub max_outage: Duration,
    /// The moments of faults. The first fault also strikes at the point where the plans begin.
    pub moments: Vec<MomentKind>,
    /// The moments of repairs. If a run has none of them, its faults are repaired when it has settled.
    pub repairs: Vec<MomentKind>,
    /// Whether plans continue from a clone of the run that they share, instead of running from the start.
    pub clones: bool,
    /// Whether the search simulates less than all plans on the whole file. The module's comment lists the ways.
    pub shortcuts: bool,
}

impl SearchOptions {
    pub const DEFAULT_MAX_OUTAGE: Duration = Duration(30_000_000_000);

    pub fn of(entrance: Entrance) -> SearchOptions {
        SearchOptions {
            entrance,
            faults: entrance.faults(Use::ByDefault),
            skipped: Vec::new(),
            max_outage: SearchOptions::DEFAULT_MAX_OUTAGE,
            moments: MomentKind::DEFAULT.to_vec(),
            repairs: MomentKind::DEFAULT_FOR_REPAIRS.to_vec(),
            clones: true,
            shortcuts: true,
        }
    }

    /// Returns a text that differs between options with different plans or harms.
    pub fn identity(&self) -> String {
        let faults = Vec::from_iter(self.faults.iter().map(|kind| kind.name())).join(",");
        let [moments, repairs] = [&self.moments, &self.repairs]
            .map(|kinds| Vec::from_iter(kinds.iter().map(|kind| kind.name())).join(","));
        let command = if self.is_audit() { "audit" } else { "sweep" };
        let skipped = String::from_iter(self.skipped.iter().map(|name| format!(" --skip {name}")));
        let shortcuts = if self.shortcuts { "" } else { " --no-shortcuts" };
        let max_outage = self.max_outage;
        format!(
            "{command} --faults {faults} --moments {moments} --repairs {repairs} --max-outage {max_outage}{skipped}{shortcuts}"
        )
    }

    pub fn is_audit(&self) -> bool {
        self.entrance == Entrance::Audit
    }

    pub(super) fn skips(&self, name: &str) -> bool {
        self.skipped.iter().any(|skipped| skipped == name)
    }

    /// Returns the moments of the first fault in plans with that many faults.
    ///
    /// Plans of one fault are few, so by default they can afford the moments within a write too.
    pub(super) fn first_moments(&self, faults: usize) -> &[MomentKind] {
        let has_defaults = MomentKind::DEFAULT.iter().all(|kind| self.moments.contains(kind));
        if faults == 1 && has_defaults { MomentKind::ALL } else { &self.moments }
    }
}
