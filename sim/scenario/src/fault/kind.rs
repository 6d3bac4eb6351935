//! The table of faults. Chaos draws from its rows, and a search combines them.

/// A row of the table. The order is that of the manual, and of a search: everyday faults come first, so that a
/// counter-example has those if it can.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    serde::Deserialize,
    serde::Serialize,
    strum::IntoStaticStr,
    strum::VariantArray,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case", const_into_str)]
pub enum FaultKind {
    Kill,
    Stop,
    Pause,
    Cut,
    Wipe,
    PowerOff,
    Rack,
    RequestDrop,
    NodeRequestDelay,
    ClientKill,
    ReplacePods,
    ControllerWipe,
    RollingRestart,
    UncleanElection,
}

/// Whether a generator has a kind of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Use {
    Never,
    OnRequest,
    ByDefault,
}

/// What a kind of fault is aimed at.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Targets {
    Nodes,
    Brokers,
    /// The controllers that are no brokers.
    Controllers,
    Racks,
    Clients,
    Topics,
    Cluster,
}

/// A kind of fault, and the generators that have it.
#[derive(Clone, Copy, Debug)]
pub struct FaultRow {
    pub targets: Targets,
    pub in_sweep: Use,
    pub in_audit: Use,
}

impl FaultKind {
    pub const ALL: &[FaultKind] = <FaultKind as strum::VariantArray>::VARIANTS;

    /// Returns the kind's name in scenario files and in `--faults`.
    pub const fn name(self) -> &'static str {
        self.into_str()
    }

    pub const fn row(self) -> FaultRow {
        use Targets::*;
        use Use::*;
        let (targets, in_sweep, in_audit) = match self {
            Self::Kill | Self::PowerOff => (Nodes, ByDefault, ByDefault),
            Self::Stop | Self::Pause => (Nodes, OnRequest, OnRequest),
            Self::Cut => (Nodes, ByDefault, OnRequest),
            Self::Wipe => (Brokers, ByDefault, ByDefault),
            Self::Rack => (Racks, ByDefault, ByDefault),
            Self::RequestDrop | Self::ClientKill => (Clients, ByDefault, ByDefault),
            Self::NodeRequestDelay => (Brokers, OnRequest, OnRequest),
            Self::ReplacePods => (Cluster, ByDefault, ByDefault),
            Self::ControllerWipe => (Controllers, OnRequest, ByDefault),
            Self::RollingRestart => (Cluster, OnRequest, ByDefault),
            Self::UncleanElection => (Topics, OnRequest, ByDefault),
        };
        FaultRow { targets, in_sweep, in_audit }
    }
}
