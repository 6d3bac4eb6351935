//! The rights that the successes in a response need, by the table of Kafka's documentation. A listed topic, group or
//! transaction counts as a success.

use std::fmt;

use broker_core::io::Listener;
use broker_core::metadata::MetadataImage;
use wire::Uuid;
use wire::acl::Operation::{self, *};
use wire::acl::ResourceType::{self, Cluster, Group, Topic, TransactionalId};
use wire::messages::{AnyRequest as Q, AnyResponse as R, ProduceRequest};

/// An operation on a resource.
pub(super) struct Right {
    pub operation: Operation,
    pub kind: ResourceType,
    /// `None` if any resource of the type will do.
    pub name: Option<String>,
}

/// Rights of which one is needed.
pub(super) struct Need {
    pub any_of: Vec<Right>,
}

impl Need {
    pub fn on_topic(operation: Operation, name: &str) -> Need {
        Need { any_of: vec![Right { operation, kind: Topic, name: Some(name.to_owned()) }] }
    }

    fn or_on_cluster(&mut self, operation: Operation) {
        self.any_of.push(Right { operation, kind: Cluster, name: Some(wire::acl::CLUSTER_NAME.to_owned()) });
    }
}

impl fmt::Display for Need {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, Right { operation, kind, name }) in self.any_of.iter().enumerate() {
            let separator = if index == 0 { "" } else { " or " };
            write!(
                f,
                "{separator}{} on {}:{}",
                operation.pascal_name(),
                kind.pascal_name(),
                name.as_deref().unwrap_or("any")
            )?;
        }
        Ok(())
    }
}

struct Needs<'a> {
    image: &'a MetadataImage,
    all: Vec<Need>,
}

impl Needs<'_> {
    fn add(&mut self, operation: Operation, kind: ResourceType, name: &str) -> &mut Need {
        self.all.push(Need { any_of: vec![Right { operation, kind, name: Some(name.to_owned()) }] });
        self.all.last_mut().expect("a need was just added")
    }

    fn cluster(&mut self, operation: Operation) -> &mut Need {
        self.add(operation, Cluster, wire::acl::CLUSTER_NAME)
    }

    /// Adds a need on a topic that is given by name or by id. The name of a topic that is gone is not known.
    fn topic(&mut self, operation: Operation, name: &str, id: Uuid) {
        let image = self.image;
        match image.topics.topic(id) {
            _ if !name.is_empty() => _ = self.add(operation, Topic, name),
            Some(topic) => _ = self.add(operation, Topic, &topic.name),
            None => {}
        }
    }

    fn settings(&mut self, operation: Operation, resource_type: i8, name: &str) {
        match resource_type {
            2 => self.add(operation, Topic, name),
            32 => self.add(operation, Group, name),
            _ => self.cluster(operation),
        };
    }
}

/// Iterates over the items of a list that have no error, or that have a part without one.
macro_rules! succeeded {
    ($items:expr) => {
        $items.iter().filter(|item| item.error_code == 0)
    };
    ($items:expr, $parts:ident) => {
        $items.iter().filter(|item| item.$parts.iter().any(|part| part.error_code == 0))
    };
}

pub(super) fn of(
    request: &Q<'_>,
    response: &R<'_>,
    version: i16,
    listener: Listener,
    image: &MetadataImage,
) -> Vec<Need> {
    let mut needs = Needs { image, all: Vec::new() };
    if let Some(operation) = on_cluster(response, version, listener) {
        needs.cluster(operation);
        return needs.all;
    }
    of_partitions(&mut needs, request, response);
    of_topics(&mut needs, response);
    of_groups(&mut needs, request, response, version);
    of_offsets(&mut needs, request, response);
    of_transactions(&mut needs, request, response);
    needs.all
}

/// Returns the operation on the cluster that a response needs, if it is a success of such an API.
fn on_cluster(response: &R<'_>, version: i16, listener: Listener) -> Option<Operation> {
    macro_rules! top_level {
        ($($operation:ident: $($api:ident)*;)*) => {
            match response {
                $($(R::$api(response) => return (response.error_code == 0).then_some($operation),)*)*
                _ => {}
            }
        };
    }
    top_level! {
        ClusterAction: Vote BeginQuorumEpoch EndQuorumEpoch FetchSnapshot UpdateRaftVoter BrokerRegistration
            BrokerHeartbeat ControllerRegistration AlterPartition AllocateProducerIds AssignReplicasToDirs Envelope;
        Alter: AlterPartitionReassignments UpdateFeatures UnregisterBroker AddRaftVoter RemoveRaftVoter;
        Describe: DescribeAcls DescribeUserScramCredentials DescribeQuorum ListPartitionReassignments;
        DescribeConfigs: DescribeClientQuotas ListConfigResources;
    }
    let at_controller = listener == Listener::Controller;
    let (operation, is_success) = match response {
        R::Fetch(r) if at_controller => (ClusterAction, succeeded!(r.responses, partitions).next().is_some()),
        R::DescribeCluster(r) if at_controller => (Alter, r.error_code == 0),
        R::AddPartitionsToTxn(r) if version >= 4 => (ClusterAction, r.error_code == 0),
        R::CreateAcls(r) => (Alter, succeeded!(r.results).next().is_some()),
        R::DeleteAcls(r) => (Alter, succeeded!(r.filter_results).next().is_some()),
        R::AlterUserScramCredentials(r) => (Alter, succeeded!(r.results).next().is_some()),
        R::ElectLeaders(r) => {
            (Alter, succeeded!(r.replica_election_results, partition_result).next().is_some())
        }
        R::AlterClientQuotas(r) => (AlterConfigs, succeeded!(r.entries).next().is_some()),
        R::AlterReplicaLogDirs(r) => (Alter, succeeded!(r.results, partitions).next().is_some()),
        R::DescribeLogDirs(r) => (Describe, !r.results.is_empty()),
        _ => return None,
    };
    is_success.then_some(operation)
}

fn of_partitions(needs: &mut Needs<'_>, request: &Q<'_>, response: &R<'_>) {
    match (request, response) {
        (Q::Produce(q), R::Produce(r)) => {
            for topic in succeeded!(r.responses, partition_responses) {
                needs.topic(Write, &topic.name, topic.topic_id);
                if is_transactional(q) {
                    needs.add(Write, TransactionalId, q.transactional_id.as_deref().unwrap_or(""));
                }
            }
        }
        (Q::Fetch(q), R::Fetch(r)) => {
            let is_follower = q.replica_id >= 0 || q.replica_state.replica_id >= 0;
            for topic in succeeded!(r.responses, partitions) {
                if is_follower {
                    needs.cluster(ClusterAction);
                } else {
                    needs.topic(Read, &topic.topic, topic.topic_id);
                }
            }
        }
        (_, R::ListOffsets(r)) => {
            succeeded!(r.topics, partitions).for_each(|t| needs.topic(Describe, &t.name, Uuid::ZERO))
        }
        (_, R::DeleteRecords(r)) => {
            succeeded!(r.topics, partitions).for_each(|t| needs.topic(Delete, &t.name, Uuid::ZERO))
        }
        (_, R::DescribeProducers(r)) => {
            succeeded!(r.topics, partitions).for_each(|t| needs.topic(Read, &t.name, Uuid::ZERO))
        }
        (_, R::OffsetForLeaderEpoch(r)) => {
            succeeded!(r.topics, partitions)
                .for_each(|t| needs.add(Describe, Topic, &t.topic).or_on_cluster(ClusterAction));
        }
        (_, R::WriteTxnMarkers(r))
            if r.markers.iter().any(|m| succeeded!(m.topics, partitions).next().is_some()) =>
        {
            needs.cluster(Alter).or_on_cluster(ClusterAction);
        }
        _ => {}
    }
}

fn is_transactional(request: &ProduceRequest<'_>) -> bool {
    let mut batches =
        request.topic_data.iter().flat_map(|topic| &topic.partition_data).flat_map(|p| &p.records);
    batches.any(|records| {
        let first = wire::batch::HeaderIter::new(records).next();
        first.is_some_and(|header| header.is_ok_and(|(_, header)| header.is_transactional()))
    })
}

fn of_topics(needs: &mut Needs<'_>, response: &R<'_>) {
    match response {
        R::Metadata(r) => succeeded!(r.topics)
            .for_each(|t| needs.topic(Describe, t.name.as_deref().unwrap_or(""), t.topic_id)),
        R::DescribeTopicPartitions(r) => {
            succeeded!(r.topics)
                .for_each(|t| needs.topic(Describe, t.name.as_deref().unwrap_or(""), t.topic_id));
        }
        R::CreateTopics(r) => {
            succeeded!(r.topics).for_each(|t| needs.add(Create, Topic, &t.name).or_on_cluster(Create))
        }
        R::DeleteTopics(r) => {
            for topic in succeeded!(r.responses) {
                needs.add(Delete, Topic, topic.name.as_deref().unwrap_or("")).or_on_cluster(Delete);
            }
        }
        R::CreatePartitions(r) => succeeded!(r.results).for_each(|t| needs.topic(Alter, &t.name, Uuid::ZERO)),
        R::DescribeConfigs(r) => succeeded!(r.results)
            .for_each(|r| needs.settings(DescribeConfigs, r.resource_type, &r.resource_name)),
        R::AlterConfigs(r) => succeeded!(r.responses)
            .for_each(|r| needs.settings(AlterConfigs, r.resource_type, &r.resource_name)),
        R::IncrementalAlterConfigs(r) => {
            succeeded!(r.responses)
                .for_each(|r| needs.settings(AlterConfigs, r.resource_type, &r.resource_name));
        }
        _ => {}
    }
}

fn of_groups(needs: &mut Needs<'_>, request: &Q<'_>, response: &R<'_>, version: i16) {
    let mut on = |operation: Operation, kind: ResourceType, name: &str| _ = needs.add(operation, kind, name);
    match (request, response) {
        (Q::FindCoordinator(q), R::FindCoordinator(r)) => {
            let kind = if q.key_type == 0 { Group } else { TransactionalId };
            succeeded!(r.coordinators).for_each(|coordinator| on(Describe, kind, &coordinator.key));
            if version < 4 && r.error_code == 0 {
                on(Describe, kind, &q.key);
            }
        }
        (Q::JoinGroup(q), R::JoinGroup(r)) if r.error_code == 0 => on(Read, Group, &q.group_id),
        (Q::SyncGroup(q), R::SyncGroup(r)) if r.error_code == 0 => on(Read, Group, &q.group_id),
        (Q::Heartbeat(q), R::Heartbeat(r)) if r.error_code == 0 => on(Read, Group, &q.group_id),
        (Q::LeaveGroup(q), R::LeaveGroup(r)) if r.error_code == 0 => on(Read, Group, &q.group_id),
        (Q::ConsumerGroupHeartbeat(q), R::ConsumerGroupHeartbeat(r)) if r.error_code == 0 => {
            on(Read, Group, &q.group_id);
            q.subscribed_topic_names.iter().flatten().for_each(|topic| on(Describe, Topic, topic));
        }
        (_, R::DescribeGroups(r)) => {
            succeeded!(r.groups).for_each(|group| on(Describe, Group, &group.group_id))
        }
        (_, R::ConsumerGroupDescribe(r)) => {
            succeeded!(r.groups).for_each(|group| on(Describe, Group, &group.group_id))
        }
        (_, R::DeleteGroups(r)) => succeeded!(r.results).for_each(|group| on(Delete, Group, &group.group_id)),
        (_, R::ListGroups(r)) => {
            r.groups.iter().for_each(|g| needs.add(Describe, Group, &g.group_id).or_on_cluster(Describe))
        }
        _ => {}
    }
}

fn of_offsets(needs: &mut Needs<'_>, request: &Q<'_>, response: &R<'_>) {
    match (request, response) {
        (Q::OffsetCommit(q), R::OffsetCommit(r)) => {
            for topic in succeeded!(r.topics, partitions) {
                needs.add(Read, Group, &q.group_id);
                needs.topic(Read, &topic.name, topic.topic_id);
            }
        }
        (Q::TxnOffsetCommit(q), R::TxnOffsetCommit(r)) => {
            for topic in succeeded!(r.topics, partitions) {
                needs.add(Write, TransactionalId, &q.transactional_id);
                needs.add(Read, Group, &q.group_id);
                needs.topic(Read, &topic.name, topic.topic_id);
            }
        }
        (Q::OffsetDelete(q), R::OffsetDelete(r)) => {
            for topic in succeeded!(r.topics, partitions) {
                needs.add(Delete, Group, &q.group_id);
                needs.add(Read, Topic, &topic.name);
            }
        }
        (Q::OffsetFetch(q), R::OffsetFetch(r)) => {
            for topic in succeeded!(r.topics, partitions) {
                needs.add(Describe, Group, &q.group_id);
                needs.add(Describe, Topic, &topic.name);
            }
            for group in succeeded!(r.groups) {
                needs.add(Describe, Group, &group.group_id);
                succeeded!(group.topics, partitions).for_each(|t| needs.topic(Describe, &t.name, t.topic_id));
            }
        }
        _ => {}
    }
}

fn of_transactions(needs: &mut Needs<'_>, request: &Q<'_>, response: &R<'_>) {
    match (request, response) {
        (Q::InitProducerId(q), R::InitProducerId(r)) if r.error_code == 0 => match &q.transactional_id {
            Some(id) => _ = needs.add(Write, TransactionalId, id),
            None => needs.cluster(IdempotentWrite).any_of.push(Right {
                operation: Write,
                kind: Topic,
                name: None,
            }),
        },
        (Q::AddPartitionsToTxn(q), R::AddPartitionsToTxn(r)) => {
            let topics = r.results_by_topic_v3_and_below.iter();
            for topic in topics.filter(|t| t.results_by_partition.iter().any(|p| p.partition_error_code == 0))
            {
                needs.add(Write, TransactionalId, &q.v3_and_below_transactional_id);
                needs.add(Write, Topic, &topic.name);
            }
        }
        (Q::AddOffsetsToTxn(q), R::AddOffsetsToTxn(r)) if r.error_code == 0 => {
            needs.add(Write, TransactionalId, &q.transactional_id);
            needs.add(Read, Group, &q.group_id);
        }
        (Q::EndTxn(q), R::EndTxn(r)) if r.error_code == 0 => {
            _ = needs.add(Write, TransactionalId, &q.transactional_id)
        }
        (_, R::DescribeTransactions(r)) => {
            for state in succeeded!(r.transaction_states) {
                needs.add(Describe, TransactionalId, &state.transactional_id);
                state.topics.iter().for_each(|topic| needs.topic(Describe, &topic.topic, Uuid::ZERO));
            }
        }
        (_, R::ListTransactions(r)) => {
            for state in &r.transaction_states {
                needs.add(Describe, TransactionalId, &state.transactional_id);
            }
        }
        _ => {}
    }
}
