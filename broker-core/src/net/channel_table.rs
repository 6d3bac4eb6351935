//! The table of the channels between nodes: where each sends its requests, how long it waits, and how it retries.
//!
//! Each row names the class of Kafka whose arguments it copies. `addons/apache/tests/channels.rs` compares every row
//! with Apache Kafka.

use alloc::format;
use alloc::sync::Arc;

use rand_core::Rng as _;
use wire::backoff::Backoff;
use wire::sans_io::Nanos;

use crate::Rng;
use crate::config::NodeConfig;

/// A channel of a node. As in Kafka, each has connections of its own, so that it never waits behind another one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ChannelId {
    /// Fetch from one leader, and ListOffsets before a truncation.
    Fetcher {
        leader: i32,
    },
    /// Votes, and the replication of the metadata log.
    Quorum,
    /// A broker's registration and heartbeats.
    Heartbeat,
    AlterPartition,
    /// Clients' requests for the controller, the automatic creation of topics, and AllocateProducerIds.
    Forwarding,
    /// AssignReplicasToDirs.
    DirectoryAssignments,
    ControllerRegistration,
    /// AddPartitionsToTxn, from a partition's leader to a transaction's coordinator.
    Verification,
    /// WriteTxnMarkers.
    Markers,
}

impl ChannelId {
    /// The channels that exist from the start of a node. A fetcher's is created for its first request.
    pub const PERMANENT: [ChannelId; 8] = [
        ChannelId::Quorum,
        ChannelId::Heartbeat,
        ChannelId::AlterPartition,
        ChannelId::Forwarding,
        ChannelId::DirectoryAssignments,
        ChannelId::ControllerRegistration,
        ChannelId::Verification,
        ChannelId::Markers,
    ];
}

/// The rule by which a channel chooses the peer of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Route {
    /// The sender names the peer, and learns of every failure.
    Named,
    /// The channel remembers the quorum's leader until a request fails, and only then looks for the current one. It
    /// repeats the request after a lost connection or NOT_CONTROLLER (`NodeToControllerRequestThread`).
    Controller {
        /// The age from which a request is not repeated any more.
        retry_limit: Option<Nanos>,
        /// The sender's pause before a new request, after one was refused or has reached the limit.
        retry_backoff: Backoff,
    },
}

/// A row of the table.
#[derive(Clone, Debug)]
pub(super) struct Policy {
    pub route: Route,
    /// The `client.id` of the requests.
    pub client_id: Arc<str>,
    /// The timeout of a request that waits for a ready connection.
    pub unsent_timeout: Nanos,
    /// The timeout of a request that has been sent.
    pub response_timeout: Nanos,
    /// The timeout of an attempt to connect. It grows with each failed attempt, unless `blocks`.
    pub setup_timeout: Backoff,
    pub reconnect_backoff: Backoff,
    /// True if a new connection begins with ApiVersions (`discoverBrokerVersions`).
    pub sends_api_versions: bool,
    /// True for a fetcher, whose thread waits for each request. Its `unsent_timeout` limits only the connecting, and it
    /// forgets the state of its connection after each failure.
    pub blocks: bool,
    /// True if `connections.max.idle.ms` applies.
    pub closes_idle: bool,
}

const RECONNECT_BACKOFF: Backoff = Backoff::from_millis(50, 50);
const SHORT_RETRY_BACKOFF: Backoff = Backoff::from_millis(50, 50);
const ONE_MINUTE: Nanos = Nanos::from_secs(60);

impl Policy {
    pub fn of(channel: ChannelId, config: &NodeConfig) -> Policy {
        let node = config.node_id;

        // `InterBrokerSendThread`.
        let to_broker = Policy {
            route: Route::Named,
            client_id: format!("{node}").into(),
            unsent_timeout: config.lifecycle.request_timeout,
            response_timeout: config.lifecycle.request_timeout,
            setup_timeout: Backoff {
                initial: config.connection_setup_timeout,
                max: config.connection_setup_timeout_max,
            },
            reconnect_backoff: RECONNECT_BACKOFF,
            sends_api_versions: true,
            blocks: false,
            closes_idle: true,
        };

        // `NodeToControllerChannelManagerImpl`.
        let to_controller = |retry_limit: Option<Nanos>, retry_backoff: Backoff| {
            let socket_timeout = config.lifecycle.controller_socket_timeout;
            let timeout = retry_limit.map_or(socket_timeout, |limit| limit.min(socket_timeout));
            Policy {
                route: Route::Controller { retry_limit, retry_backoff },
                unsent_timeout: timeout,
                response_timeout: timeout,
                closes_idle: false,
                ..to_broker.clone()
            }
        };

        match channel {
            // `BrokerBlockingSender`.
            ChannelId::Fetcher { .. } => Policy {
                client_id: format!("broker-{node}-fetcher-0").into(),
                unsent_timeout: config.replica.socket_timeout,
                reconnect_backoff: Backoff::from_millis(0, 0),
                sends_api_versions: false,
                blocks: true,
                ..to_broker
            },
            // `KafkaRaftManager`. The quorum repeats a request at the very end of its timeout, which is not exceeded yet.
            // That starts another sleep, so a silent connection is given up after twice the timeout.
            ChannelId::Quorum => Policy {
                client_id: format!("raft-client-{node}").into(),
                unsent_timeout: config.quorum.request_timeout,
                response_timeout: config.quorum.request_timeout,
                reconnect_backoff: Backoff::from_millis(50, 500),
                ..to_broker
            },
            // `BrokerServer` and `BrokerLifecycleManager`, before and after KAFKA-19294.
            ChannelId::Heartbeat if config.release.has_heartbeat_backoff => {
                let session = config.controller.session_timeout;
                let backoff = Backoff { initial: Nanos::from_millis(100), max: session };
                to_controller(Some(Nanos(session.0 / 2)), backoff)
            }
            ChannelId::Heartbeat => {
                let interval = config.lifecycle.heartbeat_interval;
                to_controller(Some(interval), Backoff { initial: interval, max: interval })
            }
            // `AlterPartitionManager`.
            ChannelId::AlterPartition => to_controller(None, SHORT_RETRY_BACKOFF),
            // `BrokerServer` and `RPCProducerIdManager`.
            ChannelId::Forwarding => to_controller(Some(ONE_MINUTE), SHORT_RETRY_BACKOFF),
            // `BrokerServer` and `AssignmentsManager`.
            ChannelId::DirectoryAssignments => {
                to_controller(Some(ONE_MINUTE), Backoff::from_millis(200, 10_000))
            }
            // `ControllerServer` and `ControllerRegistrationManager`.
            ChannelId::ControllerRegistration => {
                to_controller(Some(Nanos::from_secs(5)), Backoff::from_millis(100, 120_000))
            }
            // `AddPartitionsToTxnManager`.
            ChannelId::Verification => {
                Policy { client_id: format!("AddPartitionsManager-client-{node}").into(), ..to_broker }
            }
            // `TransactionMarkerChannelManager`.
            ChannelId::Markers => Policy {
                client_id: format!("broker-{node}-txn-marker-sender").into(),
                sends_api_versions: config.release.markers_send_api_versions,
                ..to_broker
            },
        }
    }

    /// Returns true if the channel itself repeats a request that has failed.
    #[inline(always)]
    pub fn repeats_requests(&self) -> bool {
        matches!(self.route, Route::Controller { .. })
    }

    /// Returns the pause of a sender to the controller that has had `earlier_failures` before its last failure.
    pub fn retry_backoff(&self, earlier_failures: u32, rng: &mut Rng) -> Nanos {
        // These senders have a jitter of 2 %, and not the 20 % of `Backoff::after`.
        const MILLION: u64 = 1_000_000;
        const JITTER_PER_MILLION: u64 = 20_000;

        let Route::Controller { retry_backoff: Backoff { initial, max }, .. } = self.route else {
            panic!("only a channel to the controller has a retry backoff")
        };
        if initial >= max {
            // Time must pass between two failures, even with a heartbeat interval of 0.
            return max.max(Nanos::from_millis(1));
        }

        let pause = initial.0.saturating_mul(2_u64.saturating_pow(earlier_failures)).min(max.0);
        let factor = MILLION - JITTER_PER_MILLION + rng.next_u64() % (2 * JITTER_PER_MILLION + 1);
        Nanos(pause / MILLION * factor)
    }
}
