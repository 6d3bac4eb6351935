//! The consumer's interaction with its group coordinator (`AbstractCoordinator.java`,
//! `ConsumerCoordinator.java`).
//!
//! The coordinator is looked up on demand and whenever it has moved, and gets a dedicated connection. Rejoins
//! and auto-commits happen only while the application is in `poll`. Heartbeats run all the time, and a member
//! whose application does not poll for `max.poll.interval.ms` leaves the group.
//!
//! [`classic`] implements the JoinGroup/SyncGroup protocol and [`consumer_protocol`] that of KIP-848. Commits
//! ([`commit`]) and offset fetches ([`committed`]) are shared by both, and by consumers with a `group.id` and
//! manually assigned partitions.

pub(super) mod classic;
mod close;
pub(super) mod commit;
pub(super) mod committed;
pub(super) mod consumer_protocol;
mod join;
mod lookup;
#[cfg(test)]
mod tests;

use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use wire::error::ErrorCode;
use wire::sans_io::{Instant, Now};
use wire::sorted::{SortedMap, SortedSet};

use super::group::{GroupMetadata, Subscription};
use super::{Consumer, PartitionKey};
use crate::error::ClientError;
use crate::event::{ClientEvent, TopicPartition};
use crate::io::Outputs;
use crate::net::min_deadline;
use classic::ClassicMember;
use close::CloseState;
use commit::Commits;
use committed::OffsetFetches;
use consumer_protocol::ConsumerMember;
use lookup::CoordinatorLookup;

/// Group-related state of a consumer.
#[derive(Clone, Debug)]
pub(super) struct Group {
    pub id: Arc<str>,
    pub instance: Option<Arc<str>>,
    pub lookup: CoordinatorLookup,
    pub subscription: Option<Subscription>,
    /// Topics that the subscription resolves to.
    pub topics: Arc<SortedSet<Arc<str>>>,
    pub membership: Membership,
    /// Identity of the member as of its last rebalance.
    pub metadata: GroupMetadata,
    /// Revoked or lost partitions; `None` unless the application tracks them.
    pub revoked: Option<Vec<TopicPartition>>,
    /// True while the application is in `poll`.
    pub in_poll: bool,
    /// Time by which the application must poll again; `None` while it is in `poll`.
    pub poll_deadline: Option<Instant>,
    pub commits: Commits,
    pub offset_fetches: OffsetFetches,
    pub auto_commit_at: Instant,
    pub close_state: CloseState,
    /// Metadata version against which the subscription was last resolved.
    pub metadata_seen: u64,
    pub deadline: Option<Instant>,
}

#[derive(Clone, Debug)]
pub(super) enum Membership {
    /// Partitions are assigned manually; the group is used only for commits.
    None,
    Classic(ClassicMember),
    Consumer(ConsumerMember),
}

impl Group {
    pub fn new(id: Arc<str>, instance: Option<Arc<str>>) -> Group {
        let member = "".into();
        Group {
            metadata: GroupMetadata { group: id.clone(), generation: -1, member, instance: instance.clone() },
            id,
            instance,
            lookup: CoordinatorLookup::default(),
            subscription: None,
            topics: Arc::default(),
            membership: Membership::None,
            revoked: None,
            in_poll: true,
            poll_deadline: None,
            commits: Commits::default(),
            offset_fetches: OffsetFetches::default(),
            auto_commit_at: Instant(0),
            close_state: CloseState::Open,
            metadata_seen: 0,
            deadline: None,
        }
    }

    /// Requests a timer no later than `at`.
    pub fn wake_at(&mut self, at: Instant) {
        self.deadline = min_deadline(self.deadline, Some(at));
    }

    /// Returns true once the final requests are sent, so that the connections may be closed.
    pub fn has_left(&self) -> bool {
        self.close_state == CloseState::Left
    }

    pub fn classic(&mut self) -> &mut ClassicMember {
        match &mut self.membership {
            Membership::Classic(classic) => classic,
            other => unreachable!("expected a classic group member, found {other:?}"),
        }
    }

    pub fn consumer_member(&mut self) -> &mut ConsumerMember {
        match &mut self.membership {
            Membership::Consumer(consumer_member) => consumer_member,
            other => unreachable!("expected a consumer protocol member, found {other:?}"),
        }
    }
}

impl Consumer {
    pub(super) fn group_mut(&mut self) -> &mut Group {
        self.group.as_mut().expect("only a consumer with a group.id gets here")
    }

    /// Advances the group logic. Called after every input.
    pub(super) fn drive_group(&mut self, now: Now, out: &mut Outputs) {
        let Some(group) = &mut self.group else { return };
        group.deadline = None;
        if group.close_state != CloseState::Open {
            self.drive_close(now, out);
        } else {
            if group.in_poll && !group.commits.is_sync_pending() {
                self.poll_group(now, out);
            }
            self.keep_alive(now.mono, out);
        }
        self.send_commits(now.mono, out);
        self.expire_sync_commit(now.mono, out);
        self.send_offset_fetches(now.mono, out);
    }

    /// Counterpart of `ConsumerCoordinator.poll`.
    fn poll_group(&mut self, now: Now, out: &mut Outputs) {
        self.refresh_subscription();
        let group = self.group_mut();
        if group.commits.fenced {
            let instance = group.instance.as_deref().unwrap_or("unset_instance_id");
            let text = format!(
                "Get fenced exception for group.instance.id {instance}, current member.id is {}",
                group.metadata.member
            );
            return self.fail(ClientError::from_code(ErrorCode::FENCED_INSTANCE_ID, Some(&text)));
        }
        let may_commit = match group.membership {
            Membership::None => true,
            Membership::Classic(_) => self.poll_classic(now, out),
            Membership::Consumer(_) => self.poll_consumer_protocol(now, out),
        };
        if may_commit {
            self.maybe_auto_commit(now.mono, out);
        }
    }

    fn keep_alive(&mut self, now: Instant, out: &mut Outputs) {
        match self.group_mut().membership {
            Membership::None => {}
            Membership::Classic(_) => {
                self.drive_leader_assignment(now, out);
                self.heartbeat(now, out);
            }
            Membership::Consumer(_) => self.drive_consumer_protocol(now, out),
        }
    }

    /// Resolves a pattern subscription again if the metadata has changed.
    fn refresh_subscription(&mut self) {
        let version = self.net.metadata.version();
        let pattern = self.pattern.as_ref();
        let group = self.group.as_mut().expect("only a consumer with a group.id gets here");
        if core::mem::replace(&mut group.metadata_seen, version) == version {
            return;
        }
        if let Some(pattern) = pattern {
            let existing = self.net.metadata.topics().iter().filter(|topic| topic.error == ErrorCode::NONE);
            let existing = existing.filter(|topic| topic.resolved && !topic.partitions.is_empty());
            // An excluded internal topic is never in the cache.
            let matching = existing.filter(|topic| pattern.matches(&topic.name, false));
            let topics: SortedSet<Arc<str>> = matching.map(|topic| topic.name.clone()).collect();
            if topics != *group.topics {
                group.topics = Arc::new(topics);
            }
        }
        if let Membership::Classic(classic) = &mut group.membership
            && classic.assignment_snapshot.is_some()
        {
            classic.snapshot = Some(Arc::new(snapshot(
                &classic.group_topics,
                &self.net.metadata,
                self.config.rack.is_some(),
            )));
        }
    }

    // --- the assignment

    pub(super) fn owned(&self) -> Vec<TopicPartition> {
        let mut owned: Vec<TopicPartition> =
            self.partitions.values().map(|state| state.partition.clone()).collect();
        owned.sort_unstable();
        owned
    }

    /// Removes partitions, as `onPartitionsRevoked` or, if `lost`, as `onPartitionsLost`.
    pub(super) fn revoke(&mut self, partitions: Vec<TopicPartition>, lost: bool, out: &mut Outputs) {
        if partitions.is_empty() {
            return;
        }
        partitions.iter().for_each(|partition| self.unassign(partition));
        if let Some(revoked) = &mut self.group_mut().revoked {
            revoked.extend(partitions.iter().cloned());
        }
        let group = self.group_mut().id.clone();
        out.event(|| match lost {
            true => ClientEvent::PartitionsLost { group, partitions },
            false => ClientEvent::PartitionsRevoked { group, partitions },
        });
    }

    /// Returns true if the application tracks revocations, as with a `ConsumerRebalanceListener`.
    fn has_listener(&self) -> bool {
        self.group.as_ref().is_some_and(|group| group.revoked.is_some())
    }

    /// Starts recording revoked partitions for [`Consumer::take_revoked`].
    pub fn track_revoked(&mut self) {
        if let Some(group) = &mut self.group {
            group.revoked.get_or_insert_default();
        }
    }

    /// Returns the partitions revoked or lost since the last call, even if they were reassigned since. Their
    /// uncommitted records will be read again.
    pub fn take_revoked(&mut self) -> Vec<TopicPartition> {
        let kept = self.group.as_mut().and_then(|group| group.revoked.as_mut());
        kept.map(core::mem::take).unwrap_or_default()
    }

    /// Adds partitions assigned by the group; they start at the committed offsets.
    pub(super) fn add_assigned(
        &mut self,
        added: Vec<TopicPartition>,
        outdated: Vec<TopicPartition>,
        out: &mut Outputs,
    ) {
        added.iter().for_each(|partition| self.assign(partition, super::StartAt::Reset));
        let (group, owned) = (self.group_mut().id.clone(), self.owned());
        out.event(|| ClientEvent::PartitionsAssigned { group, partitions: added, owned, outdated });
    }

    /// Stops fetching and returning records of partitions that are being revoked.
    pub(super) fn mark_pending_revocation(&mut self, keys: impl Iterator<Item = PartitionKey>) {
        for key in keys {
            if let Some(state) = self.partitions.get_mut(&key) {
                state.pending_revocation = true;
                self.on_partition_changed(key);
            }
        }
    }

    pub(super) fn emit_joined(&mut self, out: &mut Outputs) {
        let metadata = &self.group_mut().metadata;
        let (group, member, generation) =
            (metadata.group.clone(), metadata.member.clone(), metadata.generation);
        out.event(|| ClientEvent::GroupJoined { group, member, generation });
    }
}

/// Metadata on which a leader's assignment depends: the partitions of each topic, with their racks if it is
/// rack-aware.
pub(super) type MetadataSnapshot = SortedMap<Arc<str>, Vec<SortedSet<Arc<str>>>>;

fn snapshot(
    topics: &SortedSet<Arc<str>>,
    metadata: &crate::metadata::Metadata,
    with_racks: bool,
) -> MetadataSnapshot {
    let mut snapshot = MetadataSnapshot::new();
    for name in topics {
        let Some(index) = metadata.topic_by_name(name) else { continue };
        let topic = metadata.topic(index);
        if topic.error != ErrorCode::NONE || topic.partitions.is_empty() {
            continue;
        }
        let racks = |partition: &crate::metadata::Partition| match with_racks {
            true => racks_of(metadata, partition).collect(),
            false => SortedSet::new(),
        };
        snapshot.insert(name.clone(), topic.partitions.iter().map(racks).collect());
    }
    snapshot
}

pub(super) fn racks_of<'a>(
    metadata: &'a crate::metadata::Metadata,
    partition: &'a crate::metadata::Partition,
) -> impl Iterator<Item = Arc<str>> + 'a {
    partition.replicas.iter().filter_map(|&id| metadata.broker(id)?.rack.clone())
}

/// Formats partitions like a Java list.
pub(super) fn format_partitions(partitions: &[TopicPartition]) -> String {
    let names: Vec<String> = partitions.iter().map(|partition| format!("{partition}")).collect();
    format!("[{}]", names.join(", "))
}
