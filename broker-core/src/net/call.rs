//! Outbound requests: destination, connection class, originating component and outcome.

use wire::Rope;
use wire::sans_io::ConnError;

pub use crate::lifecycle::LifecycleCall;
pub use crate::raft::RaftCall;

pub use crate::replica::{AlterPartitionCall, FetchCall, VerifyCall};

pub use crate::api::forward::ForwardCall;

pub use crate::coordinator::transaction::TransactionCall;

/// Another node. Endpoints of voters come from the configuration, and those of brokers from the metadata
/// image.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Peer {
    /// A broker, at its inter-broker listener.
    Broker(i32),
    /// A controller, at its controller listener.
    Controller(i32),
}

/// Class of an outbound connection. As in Kafka, each class has its own connection to a peer, which avoids
/// head-of-line blocking between classes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ConnClass {
    /// The quorum (`KafkaNetworkChannel`).
    Raft,
    /// A replica fetcher (`BrokerBlockingSender`).
    Fetcher,
    /// AlterPartition (`AlterPartitionManager`).
    AlterPartition,
    /// Registration and heartbeats (`BrokerLifecycleManager`).
    Lifecycle,
    /// Client requests forwarded to the active controller (`ForwardingManager`), and requests for producer
    /// ids.
    Forwarding,
    /// Verification of transactions with their coordinators (`AddPartitionsToTxnManager`).
    Verification,
    /// Transaction markers (`TransactionMarkerChannelManager`).
    Markers,
}

/// The component that sent a request, with the state that it needs to handle the outcome.
#[derive(Clone, Debug)]
pub enum Call {
    Raft(RaftCall),
    Fetcher(FetchCall),
    AlterPartition(AlterPartitionCall),
    /// Registration or heartbeat of a broker or controller.
    Lifecycle(LifecycleCall),
    /// A client request forwarded to the active controller.
    Forward(ForwardCall),
    /// A broker's request for a block of producer ids.
    AllocateProducerIds,
    /// A partition leader's verification of a transaction with its coordinator.
    Verify(VerifyCall),
    /// A transaction coordinator's request to write markers.
    Transaction(TransactionCall),
}

impl Call {
    /// Returns the class of connection that carries this request.
    pub fn class(&self) -> ConnClass {
        match self {
            Call::Raft(_) => ConnClass::Raft,
            Call::Fetcher(_) => ConnClass::Fetcher,
            Call::AlterPartition(_) => ConnClass::AlterPartition,
            Call::Lifecycle(_) => ConnClass::Lifecycle,
            Call::Forward(_) | Call::AllocateProducerIds => ConnClass::Forwarding,
            Call::Verify(_) => ConnClass::Verification,
            Call::Transaction(_) => ConnClass::Markers,
        }
    }
}

/// Outcome of a request. It is delivered to the sender exactly once, unless the node stops first.
#[derive(Clone, Debug)]
pub enum CallOutcome {
    /// A response arrived. Decode `body` with `version`.
    Response {
        /// The response after its header.
        body: Rope,
        /// API version of the request and the response.
        version: i16,
    },
    /// The request timed out, and its connection was closed.
    TimedOut,
    /// The connection failed or was lost before the response arrived. The peer may still have handled the
    /// request.
    Disconnected(ConnError),
}
