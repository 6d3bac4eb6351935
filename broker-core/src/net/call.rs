//! Outbound requests: destination, channel, originating component and outcome.

use wire::Rope;

use super::ChannelId;
use crate::metadata::TopicIdPartition;

/// Another node. Endpoints of voters come from the configuration, and those of brokers from the metadata
/// image.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Peer {
    /// A broker, at its inter-broker listener.
    Broker(i32),
    /// A controller, at its controller listener.
    Controller(i32),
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
    /// Returns the channel that carries this request.
    #[inline(always)]
    pub fn channel(&self) -> ChannelId {
        match self {
            Call::Raft(_) => ChannelId::Quorum,
            Call::Fetcher(call) => ChannelId::Fetcher { leader: call.leader },
            Call::AlterPartition(AlterPartitionCall::AlterPartition) => ChannelId::AlterPartition,
            Call::AlterPartition(AlterPartitionCall::AssignReplicasToDirs) => ChannelId::DirectoryAssignments,
            Call::Lifecycle(LifecycleCall::Register | LifecycleCall::Heartbeat) => ChannelId::Heartbeat,
            Call::Lifecycle(LifecycleCall::RegisterController) => ChannelId::ControllerRegistration,
            Call::Forward(_) | Call::AllocateProducerIds => ChannelId::Forwarding,
            Call::Verify(_) => ChannelId::Verification,
            Call::Transaction(_) => ChannelId::Markers,
        }
    }
}

/// Context of an in-flight Raft request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RaftCall {
    pub(crate) peer: i32,
    pub(crate) call: u64,
    pub(crate) api: RaftApi,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(clippy::enum_variant_names, reason = "ApiVersions is what Kafka calls it")]
pub(crate) enum RaftApi {
    Vote,
    BeginQuorumEpoch,
    EndQuorumEpoch,
    Fetch,
    FetchSnapshot,
    ApiVersions,
    AddVoter,
    RemoveVoter,
    UpdateVoter,
}

/// Identifies a fetcher's in-flight request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FetchCall {
    pub(crate) leader: i32,
    /// Id of the fetcher, which distinguishes responses to a stopped fetcher from those to its successor.
    pub(crate) fetcher_id: u64,
    pub(crate) kind: FetchCallKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FetchCallKind {
    Records,
    /// ListOffsets for the leader's log end offset, after this replica's position was out of range.
    LatestOffset {
        partition: TopicIdPartition,
        leader_epoch: i32,
    },
    /// ListOffsets for the leader's log start offset.
    EarliestOffset {
        partition: TopicIdPartition,
        leader_epoch: i32,
    },
}

/// Identifies an in-flight request to the controller. At most one of each kind is in flight, and the replica
/// manager holds its details.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AlterPartitionCall {
    AlterPartition,
    AssignReplicasToDirs,
}

/// Identifies an in-flight lifecycle request to the active controller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LifecycleCall {
    /// BrokerRegistration.
    Register,
    /// BrokerHeartbeat.
    Heartbeat,
    /// ControllerRegistration.
    RegisterController,
}

/// Context of an in-flight Envelope request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ForwardCall {
    pub(crate) id: u64,
}

/// Identifies the in-flight verifications of one coordinator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VerifyCall {
    pub(crate) coordinator: i32,
}

/// Context of an in-flight WriteTxnMarkers request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TransactionCall {
    /// The coordinator's partition.
    pub(crate) partition: i32,
    pub(crate) coordinator_epoch: i32,
    /// Numbers the requests of that partition.
    pub(crate) id: u64,
}

/// Outcome of a request. It is delivered to the sender exactly once, unless its channel is shut down first.
#[derive(Clone, Debug)]
pub enum CallOutcome {
    /// A response arrived. Decode `body` with `version`.
    Response {
        /// The response after its header.
        body: Rope,
        /// API version of the request and the response.
        version: i16,
    },
    /// The channel to the controller has repeated the request until its limit. The controller may have handled it.
    TimedOut,
    /// The connection failed, or the peer did not respond in time. The peer may still have handled the request.
    Disconnected,
}
