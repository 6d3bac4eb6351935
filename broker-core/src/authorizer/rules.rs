//! The table of what each API needs, from Kafka's `KafkaApis`, `ControllerApis` and `AclApis`.
//!
//! The crate does not compile if a listener serves an API that has no row for it.

use wire::ApiKey;
use wire::acl::Operation::{self, Alter, AlterConfigs, ClusterAction, Describe, DescribeConfigs};
use wire::messages::AnyRequest;

use super::check::{Check, CheckResult};
use super::{configs, groups, topics, transactions};
use crate::api::incoming::{BROKER_APIS, CONTROLLER_APIS};
use crate::io::Listener;

/// What a request needs.
#[derive(Clone, Copy)]
pub(super) enum Rule {
    /// No rights.
    Open,
    /// This operation on the cluster.
    Cluster(Operation),
    /// What the function decides from the content of the request.
    Check(fn(&mut Check<'_>, &mut AnyRequest<'_>) -> CheckResult),
    /// The broker forwards the request, and the controller checks it.
    Forwarded,
    /// `replica::authorize` checks the request.
    DataPath,
    NotServed,
}

/// Defines `row`, which returns the rules of an API at a broker and at a controller. A function in brackets takes
/// the request of its row's API.
macro_rules! table {
    ($($api:ident: $broker:tt, $controller:tt;)*) => {
        const fn row(key: ApiKey) -> (Rule, Rule) {
            match key {
                $(ApiKey::$api => (table!(@rule $api $broker), table!(@rule $api $controller)),)*
                _ => (Rule::NotServed, Rule::NotServed),
            }
        }
    };
    (@rule $api:ident -) => { Rule::NotServed };
    (@rule $api:ident ($operation:ident)) => { Rule::Cluster($operation) };
    (@rule $api:ident [$function:path]) => {
        Rule::Check(|check, request| match request {
            AnyRequest::$api(request) => $function(check, request),
            _ => unreachable!("a request is checked by the row of its own API"),
        })
    };
    (@rule $api:ident $rule:ident) => { Rule::$rule };
}

table! {
    // API                        at a broker                              at a controller
    Produce:                      DataPath,                                -;
    Fetch:                        DataPath,                                (ClusterAction);
    ListOffsets:                  [topics::list_offsets],                  -;
    OffsetForLeaderEpoch:         [topics::offset_for_leader_epoch],       -;
    Metadata:                     [topics::metadata],                      -;
    DescribeTopicPartitions:      [topics::describe_topic_partitions],     -;
    DeleteRecords:                [topics::delete_records],                -;
    DescribeProducers:            [topics::describe_producers],            -;
    CreateTopics:                 Forwarded,                               [topics::create_topics];
    DeleteTopics:                 Forwarded,                               [topics::delete_topics];
    CreatePartitions:             Forwarded,                               [topics::create_partitions];

    FindCoordinator:              [groups::find_coordinator],              -;
    JoinGroup:                    [groups::join],                          -;
    SyncGroup:                    [groups::sync],                          -;
    Heartbeat:                    [groups::heartbeat],                     -;
    LeaveGroup:                   [groups::leave],                         -;
    ConsumerGroupHeartbeat:       [groups::consumer_heartbeat],            -;
    DescribeGroups:               [groups::describe],                      -;
    ConsumerGroupDescribe:        [groups::describe_consumer_groups],      -;
    ListGroups:                   [groups::list],                          -;
    DeleteGroups:                 [groups::delete],                        -;
    OffsetCommit:                 [groups::commit_offsets],                -;
    OffsetFetch:                  [groups::fetch_offsets],                 -;
    OffsetDelete:                 [groups::delete_offsets],                -;

    InitProducerId:               [transactions::init_producer_id],        -;
    AddPartitionsToTxn:           [transactions::add_partitions],          -;
    AddOffsetsToTxn:              [transactions::add_offsets],             -;
    TxnOffsetCommit:              [transactions::commit_offsets],          -;
    EndTxn:                       [transactions::end],                     -;
    WriteTxnMarkers:              [transactions::write_markers],           -;
    DescribeTransactions:         [transactions::describe],                -;
    ListTransactions:             [transactions::list],                    -;

    DescribeConfigs:              [configs::describe],                     [configs::describe];
    AlterConfigs:                 Forwarded,                               [configs::alter];
    IncrementalAlterConfigs:      Forwarded,                               [configs::alter_incrementally];
    ListConfigResources:          (DescribeConfigs),                       -;
    DescribeClientQuotas:         (DescribeConfigs),                       -;
    AlterClientQuotas:            Forwarded,                               (AlterConfigs);
    DescribeCluster:              [configs::describe_cluster],             [configs::describe_controllers];

    DescribeAcls:                 (Describe),                              (Describe);
    CreateAcls:                   Forwarded,                               (Alter);
    DeleteAcls:                   Forwarded,                               (Alter);
    DescribeUserScramCredentials: (Describe),                              -;
    AlterUserScramCredentials:    Forwarded,                               (Alter);
    AlterReplicaLogDirs:          (Alter),                                 -;
    DescribeLogDirs:              (Describe),                              -;
    ElectLeaders:                 Forwarded,                               (Alter);
    AlterPartitionReassignments:  Forwarded,                               (Alter);
    ListPartitionReassignments:   Forwarded,                               (Describe);
    UpdateFeatures:               Forwarded,                               (Alter);
    UnregisterBroker:             Forwarded,                               (Alter);
    DescribeQuorum:               Forwarded,                               (Describe);
    AddRaftVoter:                 Forwarded,                               (Alter);
    RemoveRaftVoter:              Forwarded,                               (Alter);

    Vote:                         -,                                       (ClusterAction);
    BeginQuorumEpoch:             -,                                       (ClusterAction);
    EndQuorumEpoch:               -,                                       (ClusterAction);
    FetchSnapshot:                -,                                       (ClusterAction);
    UpdateRaftVoter:              -,                                       (ClusterAction);
    BrokerRegistration:           -,                                       (ClusterAction);
    BrokerHeartbeat:              -,                                       (ClusterAction);
    ControllerRegistration:       -,                                       (ClusterAction);
    AlterPartition:               -,                                       (ClusterAction);
    AllocateProducerIds:          -,                                       (ClusterAction);
    AssignReplicasToDirs:         -,                                       (ClusterAction);
    Envelope:                     -,                                       (ClusterAction);

    ApiVersions:                  Open,                                    Open;
    SaslHandshake:                Open,                                    Open;
    SaslAuthenticate:             Open,                                    Open;
    // Delegation tokens are disabled, so their handlers refuse every request.
    CreateDelegationToken:        Open,                                    -;
    RenewDelegationToken:         Open,                                    -;
    ExpireDelegationToken:        Open,                                    -;
    DescribeDelegationToken:      Open,                                    -;
}

pub(super) const fn rule(key: ApiKey, listener: Listener) -> Rule {
    match listener {
        Listener::Broker | Listener::Client(_) => row(key).0,
        Listener::Controller => row(key).1,
    }
}

const fn all_have_rules(apis: &[ApiKey], listener: Listener) -> bool {
    let mut index = 0;
    while index < apis.len() && !matches!(rule(apis[index], listener), Rule::NotServed) {
        index += 1;
    }
    index == apis.len()
}

const _: () = assert!(all_have_rules(BROKER_APIS, Listener::Broker), "an API of brokers has no rule");
const _: () =
    assert!(all_have_rules(CONTROLLER_APIS, Listener::Controller), "an API of controllers has no rule");
