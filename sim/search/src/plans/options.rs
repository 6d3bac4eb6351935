//! The choices that decide which plans a search has.

/// A kind of fault. Those that chaos has too have its names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FaultKind {
    Kill,
    Stop,
    Pause,
    Cut,
    PowerOff,
    Wipe,
    Rack,
    RequestDrop,
    NodeRequestDelay,
}

impl FaultKind {
    /// The order of the search. Everyday faults come first, so that a counter-example has those if it can.
    pub const ALL: &[Self] = &[
        Self::Kill,
        Self::Stop,
        Self::Pause,
        Self::Cut,
        Self::PowerOff,
        Self::Wipe,
        Self::Rack,
        Self::RequestDrop,
        Self::NodeRequestDelay,
    ];
    pub const DEFAULT: &[Self] =
        &[Self::Kill, Self::Cut, Self::PowerOff, Self::Wipe, Self::Rack, Self::RequestDrop];

    pub fn name(self) -> &'static str {
        match self {
            Self::Kill => "kill",
            Self::Stop => "stop",
            Self::Pause => "pause",
            Self::Cut => "cut",
            Self::PowerOff => "power_off",
            Self::Wipe => "wipe",
            Self::Rack => "rack",
            Self::RequestDrop => "request_drop",
            Self::NodeRequestDelay => "node_request_delay",
        }
    }

    /// Returns true if time passes during the steps that inject the fault.
    pub(super) fn takes_time(self) -> bool {
        matches!(self, Self::Stop | Self::RequestDrop)
    }

    /// Returns true if the fault hits nothing unless time passes before its repair.
    pub(super) fn must_last(self) -> bool {
        matches!(self, Self::Pause | Self::Cut | Self::NodeRequestDelay)
    }

    /// Returns true if the fault's nodes do not run until its repair.
    pub(super) fn stops_nodes(self) -> bool {
        !matches!(self, Self::Cut | Self::RequestDrop | Self::NodeRequestDelay)
    }
}

/// A kind of moment, at which a plan injects or repairs a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum MomentKind {
    /// Together with the previous fault or repair.
    AtOnce,
    /// The leader has appended a write, and a follower lacks it.
    Appended,
    /// All followers have that write, and the leader does not know it yet.
    Copied,
    /// The very instant at which the controller fences a broker.
    Fencing,
    /// The very instant at which a broker has registered again.
    Registration,
    /// A partition or the quorum has another leader, and the news has spread.
    Election,
    /// An ISR has shrunk or grown, and the news has spread.
    Isr,
    /// All timers have expired.
    Settled,
}

impl MomentKind {
    pub const ALL: &[Self] = &[
        Self::AtOnce,
        Self::Appended,
        Self::Copied,
        Self::Fencing,
        Self::Registration,
        Self::Election,
        Self::Isr,
        Self::Settled,
    ];
    pub const DEFAULT: &[Self] = &[Self::AtOnce, Self::Election, Self::Isr, Self::Settled];
    pub const DEFAULT_FOR_REPAIRS: &[Self] = &[Self::AtOnce, Self::Settled];

    pub fn name(self) -> &'static str {
        match self {
            Self::AtOnce => "at_once",
            Self::Appended => "appended",
            Self::Copied => "copied",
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
    pub faults: Vec<FaultKind>,
    /// The moments of faults. The first fault also strikes at the point where the plans begin.
    pub moments: Vec<MomentKind>,
    /// The moments of repairs. If a run has none of them, its faults are repaired when it has settled.
    pub repairs: Vec<MomentKind>,
    /// Whether plans continue from a clone of the run that they share, instead of running from the start.
    pub clones: bool,
    /// Whether one plan stands for those that differ only in the order of simultaneous steps, or in equal nodes.
    pub prunes: bool,
}

impl SearchOptions {
    /// Returns the moments of the first fault in plans with that many faults.
    ///
    /// Plans of one fault are few, so by default they can afford the moments within a write too.
    pub(super) fn first_moments(&self, faults: usize) -> &[MomentKind] {
        let has_defaults = MomentKind::DEFAULT.iter().all(|kind| self.moments.contains(kind));
        if faults == 1 && has_defaults { MomentKind::ALL } else { &self.moments }
    }
}

impl Default for SearchOptions {
    fn default() -> SearchOptions {
        SearchOptions {
            faults: FaultKind::DEFAULT.to_vec(),
            moments: MomentKind::DEFAULT.to_vec(),
            repairs: MomentKind::DEFAULT_FOR_REPAIRS.to_vec(),
            clones: true,
            prunes: true,
        }
    }
}
