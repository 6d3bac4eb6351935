//! The table of faults. Chaos draws from its rows, a search combines them, and the gate of a service tries each once.

/// A row of the table. The order is that of a search: everyday faults come first, so that a counter-example has those
/// if it can. [`FaultKind::description`] says what each does.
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
    CrashLoop,
    StaleDisk,
    Link,
    Disk,
    Clock,
    ClientStop,
    Hostile,
    Admin,
    Voters,
    BitFlip,
    LostSync,
    RequestError,
    RequestDelay,
    RequestKill,
    NodeRequestDrop,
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
    /// Chaos has a kind by default if `keep` can cover it, so that all guarantees hold despite it, and if it needs no
    /// proxy in front of the brokers.
    pub in_chaos: Use,
    pub in_sweep: Use,
    pub in_audit: Use,
    /// `highwater test` aims the kind at brokers and at the controller: by default in its gate, and on request in its
    /// search. It never destroys what the cluster has committed, and it aims its faults of clients at single requests.
    pub in_test: Use,
}

impl FaultKind {
    pub const ALL: &[FaultKind] = <FaultKind as strum::VariantArray>::VARIANTS;

    /// The kinds that chaos has, in the order of the manual. It decides between equal draws, so digests depend on it.
    pub const IN_CHAOS: &[FaultKind] = {
        use FaultKind::*;
        &[
            Kill,
            CrashLoop,
            Stop,
            PowerOff,
            Wipe,
            StaleDisk,
            Pause,
            Cut,
            Link,
            Disk,
            Clock,
            ClientKill,
            ClientStop,
            Hostile,
            Admin,
            Voters,
            BitFlip,
            LostSync,
            UncleanElection,
            RequestDrop,
            RequestError,
            RequestDelay,
            RequestKill,
            NodeRequestDrop,
            NodeRequestDelay,
        ]
    };

    /// Returns the kind's name in scenario files and in `--faults`.
    pub const fn name(self) -> &'static str {
        self.into_str()
    }

    pub const fn row(self) -> FaultRow {
        use Targets::*;
        use Use::*;
        let (targets, in_chaos, in_sweep, in_audit) = match self {
            Self::Kill | Self::PowerOff => (Nodes, ByDefault, ByDefault, ByDefault),
            Self::Stop | Self::Pause => (Nodes, ByDefault, OnRequest, OnRequest),
            Self::Cut => (Nodes, ByDefault, ByDefault, OnRequest),
            Self::Wipe => (Brokers, ByDefault, ByDefault, ByDefault),
            Self::Rack => (Racks, Never, ByDefault, ByDefault),
            Self::RequestDrop => (Clients, OnRequest, ByDefault, ByDefault),
            Self::NodeRequestDelay => (Brokers, OnRequest, OnRequest, OnRequest),
            Self::ClientKill => (Clients, ByDefault, ByDefault, ByDefault),
            Self::ReplacePods => (Cluster, Never, ByDefault, ByDefault),
            Self::ControllerWipe => (Controllers, Never, OnRequest, ByDefault),
            Self::RollingRestart => (Cluster, Never, OnRequest, ByDefault),
            Self::UncleanElection => (Topics, OnRequest, OnRequest, ByDefault),
            Self::CrashLoop | Self::Link | Self::Disk | Self::Clock => (Nodes, ByDefault, Never, Never),
            Self::StaleDisk => (Brokers, ByDefault, Never, Never),
            Self::ClientStop | Self::Hostile => (Clients, ByDefault, Never, Never),
            Self::Admin | Self::Voters => (Cluster, ByDefault, Never, Never),
            Self::BitFlip | Self::LostSync | Self::NodeRequestDrop => (Nodes, OnRequest, Never, Never),
            Self::RequestError | Self::RequestDelay | Self::RequestKill => (Clients, OnRequest, Never, Never),
        };
        let in_test = match self {
            Self::Kill | Self::Stop | Self::Cut => ByDefault,
            Self::PowerOff | Self::Pause => OnRequest,
            _ => Never,
        };
        FaultRow { targets, in_chaos, in_sweep, in_audit, in_test }
    }

    /// Describes the kind for the reference.
    pub const fn description(self) -> &'static str {
        use FaultKind::*;
        match self {
            Kill => "Kills a node, and starts it again.",
            CrashLoop => "Kills a node or cuts its power several times, each time soon after it starts.",
            Stop => "Stops a node cleanly, and starts it again.",
            PowerOff => "Cuts the power of a node, and starts it again.",
            Wipe => "Restarts a node with an empty disk.",
            StaleDisk => "Restarts a broker with an old copy of its disk, or with another broker's disk.",
            Pause => "Freezes a node or a client for a while.",
            Cut => {
                "Partitions the network for a while, makes lookups of host names fail, or resets \
                 connections."
            }
            Link => "Gives links a high latency, packet loss or a low bandwidth for a while.",
            Disk => "Gives a disk, a log directory or a partition's files a fault for a while.",
            Clock => "Makes the wall clock of a node or a client jump or drift for a while.",
            ClientKill => "Kills a client, and starts it again.",
            ClientStop => "Stops a client cleanly, and starts it again.",
            Hostile => "Runs one of the scenario's hostile clients that is not running already.",
            Admin => {
                "Acts like an operator: changes replicas, settings, topics or leaders, or restarts nodes."
            }
            Voters => {
                "Removes a controller from the quorum, and adds it back. This needs \
                 `controller.quorum.bootstrap.servers`."
            }
            BitFlip => "Flips a bit on a node's disk.",
            LostSync => "Makes a disk report syncs that it has not done, and then cuts the node's power.",
            UncleanElection => "Asks for an unclean election.",
            RequestDrop => "Loses requests of a client, or their responses.",
            RequestError => "Responds to requests of a client with a transient error.",
            RequestDelay => "Delays requests of a client, or their responses.",
            RequestKill => "Kills a client just before or after a request is applied, and starts it again.",
            NodeRequestDrop => "Loses requests from one node to others, or their responses.",
            NodeRequestDelay => "Delays requests from one node to others, or their responses.",
            Rack => "Takes down all nodes of a rack at once.",
            ReplacePods => {
                "Replaces all pods with ephemeral storage at once, so their nodes lose their disks."
            }
            ControllerWipe => "Restarts a controller with an empty disk.",
            RollingRestart => "Restarts the nodes one by one.",
        }
    }

    /// Returns true if the kind acts on single requests of clients.
    pub const fn is_on_client_requests(self) -> bool {
        matches!(self, Self::RequestDrop | Self::RequestError | Self::RequestDelay | Self::RequestKill)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_order_of_chaos_has_each_of_its_rows_once() {
        let mut listed = FaultKind::IN_CHAOS.to_vec();
        listed.sort();
        let rows = FaultKind::ALL.iter().copied().filter(|kind| kind.row().in_chaos != Use::Never);
        assert_eq!(listed, Vec::from_iter(rows));
    }
}
