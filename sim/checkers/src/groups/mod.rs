//! Invariants of consumer groups: partition ownership and committed offsets.
//!
//! - `SingleOwnerPerGeneration`: within one generation (classic protocol) or epoch (KIP-848) of a group, no
//!   two members own the same partition, either in the coordinator's assignment or in the assignments that
//!   the members received. A member that has not learned of the newest generation still owns the partitions
//!   of its own generation.
//! - `CommittedOffsetMonotonic`: a committed offset decreases only on request: after a command that resets or
//!   deletes offsets, or after a consumer's position was out of range or in a truncated part of the log. A
//!   commit that got no response is exempt: Kafka validates the member and its generation but not the offsets
//!   (`OffsetMetadataManager.validateOffsetCommit`), so a delayed commit may arrive after the next one. Each
//!   such commit is exempt once, and only until another member owns the partition. A commit is not exempt
//!   if its sender was removed from the group before the request timed out, unless a coordinator has loaded since.
//!
//! Only the current ownership and the last offset of each partition are kept, so memory and work do not grow
//! with time.

mod returned;

use std::collections::BTreeSet;
use std::sync::Arc;

use broker_core::coordinator::GROUP_TOPIC;
use broker_core::event::{Event, GroupAssignment, TopicPartition};
use scenario::{Client, ClientKind, Scenario};
use wire::sorted::{SortedMap, SortedSet};
use world::{ProcId, SimTime};

use crate::exactly_once::ExactlyOnce;
use crate::{Checker, Detail, ExemptionKind, Observation, Violation};
pub use returned::{Call, ReturnedOffsets};

#[derive(Clone, Debug, Default)]
struct Group {
    /// The number of times that a group of this name was created. Generations restart with each incarnation.
    incarnation: u32,
    /// Keyed by the member's process.
    members: SortedMap<usize, Member>,
    /// The committed offsets, each with the time of its commit.
    committed: SortedMap<TopicPartition, (i64, SimTime)>,
    /// The offsets that transactions have reached. Transactions commit offsets without a separate commit.
    copied: SortedMap<TopicPartition, i64>,
    /// Partitions whose next commit may have a lower offset.
    may_rewind: SortedSet<TopicPartition>,
    /// Commits that got no response, with their count. Each may arrive late once.
    unacknowledged: SortedMap<(TopicPartition, i64), u32>,
    /// Commits that got no response after their sender had been removed. The coordinator must reject them.
    fenced: Vec<(TopicPartition, i64)>,
    /// The translated offsets that a mirror may commit.
    translated: BTreeSet<(TopicPartition, i64)>,
    /// The process that was assigned each partition last, with its generation.
    last_owners: SortedMap<TopicPartition, (usize, (u32, i32))>,
}

#[derive(Clone, Debug, Default)]
struct Member {
    id: Arc<str>,
    /// True if the coordinator has removed it, whether or not the process knows.
    is_removed: bool,
    /// The group's incarnation and the generation within it.
    generation: (u32, i32),
    joined_at: SimTime,
    owned: SortedSet<TopicPartition>,
    /// Partitions that the member took over although the coordinator had already reassigned them.
    outdated: SortedSet<TopicPartition>,
    /// Partitions that the member has owned since before their topic was deleted.
    predating: SortedSet<TopicPartition>,
    /// Partitions that the member has lost since its last assignment. It may still be committing their offsets.
    lost: SortedSet<TopicPartition>,
    /// True if it has joined since that loss, so that the coordinator accepts its commits again.
    has_rejoined: bool,
}

impl Group {
    /// Records an assignment. A coordinator rejects the commits of a partition's former owners.
    fn assign(&mut self, process: usize, generation: (u32, i32), owned: &[TopicPartition]) {
        for partition in owned {
            let last = self.last_owners.entry(partition.clone()).or_insert((process, generation));
            if last.1 <= generation && std::mem::replace(last, (process, generation)).0 != process {
                self.unacknowledged.retain(|(other, _), _| other != partition);
                self.fenced.retain(|(other, _)| other != partition);
            }
        }
    }

    fn set_removed(&mut self, id: &Arc<str>, is_removed: bool) {
        for member in self.members.values_mut().filter(|member| member.id == *id) {
            member.is_removed = is_removed;
        }
    }

    /// A coordinator that loads the group may find removed members in it, and then accepts their commits: the
    /// classic protocol writes a removal only when the rebalance ends.
    fn forget_removals(&mut self) {
        self.members.values_mut().for_each(|member| member.is_removed = false);
        for commit in self.fenced.drain(..) {
            *self.unacknowledged.entry(commit).or_default() += 1;
        }
    }
}

/// A group that legitimately consumes a topic's records again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetReset {
    pub group: Arc<str>,
    pub topic: Arc<str>,
    pub kind: ExemptionKind,
}

/// The invariants of all groups.
#[derive(Clone, Debug, Default)]
pub struct Groups {
    groups: SortedMap<Arc<str>, Group>,
    /// The groups whose committed offsets are checked; `None` means all.
    checked: Option<SortedSet<Arc<str>>>,
    /// The running processes that may reset or delete offsets, each with the group that it names; `None`
    /// means any group.
    resetting: SortedMap<ProcId, Option<Arc<str>>>,
    /// The groups that such processes have named so far.
    ever_reset: SortedSet<Option<Arc<str>>>,
    /// The group and the group.instance.id of each static member's process.
    instances: SortedMap<usize, (String, String)>,
    /// The time of the current event.
    pub now: SimTime,
    /// The group that each process joined last.
    group_of: SortedMap<usize, Arc<str>>,
    exactly_once: ExactlyOnce,
    /// The check of the groups that are not among `checked`.
    pub returned: ReturnedOffsets,
    /// Offset resets that have not been taken yet.
    resets: Vec<OffsetReset>,
    violations: Vec<Violation>,
}

impl Groups {
    /// Creates the checker for a scenario. If there is a hostile client or a program, which may commit any offset,
    /// only the groups of the other clients are checked.
    pub fn from_scenario(scenario: &Scenario) -> Groups {
        let mut groups = Groups::default();
        if scenario
            .clients
            .iter()
            .any(|client| matches!(client.kind, ClientKind::Hostile { .. } | ClientKind::Program(_)))
        {
            let simulated = scenario.clients.iter().filter(|client| !client.kind.is_stand_in());
            groups.check_only(simulated.filter_map(|client| group_of(client).map(Arc::from)));
        }
        groups
    }

    /// Restricts the checks of committed offsets to these groups. Other groups belong to a client that
    /// commits arbitrary offsets.
    pub(crate) fn check_only(&mut self, groups: impl IntoIterator<Item = Arc<str>>) {
        self.checked = Some(groups.into_iter().collect());
    }

    /// Returns whether no simulated client or command can have committed offsets of a group.
    pub(crate) fn is_left_to_programs(&self, group: &str) -> bool {
        let may_be_it = |named: &Option<Arc<str>>| named.as_deref().is_none_or(|named| named == group);
        self.checked.as_ref().is_some_and(|checked| !checked.iter().any(|name| **name == *group))
            && !self.ever_reset.iter().any(may_be_it)
    }

    /// Records that requests which no client reports may have reset the offsets of any group.
    pub fn on_unseen_reset(&mut self) {
        self.ever_reset.insert(None);
    }

    /// Records the group.instance.id of a client's process, if it has one.
    pub fn register(&mut self, process: usize, client: &Client) {
        if let Some((group, instance)) = group_of(client).zip(client.config.get("group.instance.id")) {
            self.instances.insert(process, (group.to_owned(), instance.clone()));
        }
    }

    /// Returns the group that a process joined last.
    pub fn group_of(&self, process: usize) -> Option<&Arc<str>> {
        self.group_of.get(&process)
    }

    /// Returns the groups and topics in which a member still owns a partition of a deleted topic, while another member
    /// owns the partition of that name in the new topic. Both consume it (`scenarios/anomalies/A58.json`).
    pub(crate) fn owned_across_deletion(&self) -> Vec<(Arc<str>, Arc<str>)> {
        let mut found = Vec::new();
        for (name, group) in &self.groups {
            for (process, member) in &group.members {
                let others = || group.members.iter().filter(|(other, _)| *other != process);
                let shared =
                    member.predating.iter().filter(|at| others().any(|(_, other)| other.owned.contains(at)));
                found.extend(shared.map(|at| (name.clone(), at.topic.clone())));
            }
        }
        found.dedup();
        found
    }

    /// Handles an event of a broker.
    pub fn on_event(&mut self, event: &Event) {
        match event {
            Event::GroupAssigned { group, generation, members } => self.assigned(group, *generation, members),
            Event::OffsetsCommitted { group, offsets } => self.committed(group, offsets),
            Event::GroupMemberJoined { group, member, .. } => self.group(group).set_removed(member, false),
            Event::GroupMemberLeft { group, member, .. } => self.group(group).set_removed(member, true),
            Event::CoordinatorLoaded { partition, .. } if *partition.topic == *GROUP_TOPIC => {
                // The event does not name the groups of the partition.
                self.groups.values_mut().for_each(Group::forget_removals);
            }
            Event::OffsetsRemoved { group, partitions, .. } => {
                // Offsets that were removed without a request have expired.
                let reset = self.is_resetting(group);
                for partition in partitions {
                    if !reset {
                        self.exactly_once.expired(group, partition);
                    }
                    let kind =
                        if reset { ExemptionKind::OffsetsReset } else { ExemptionKind::OffsetsExpired };
                    let topic = partition.topic.clone();
                    self.resets.push(OffsetReset { group: group.clone(), topic, kind });
                }
                self.group(group).committed.retain(|partition, _| !partitions.contains(partition));
            }
            Event::GroupStateChanged { group, from: None, .. } => self.group(group).incarnation += 1,
            Event::GroupDeleted { group } => {
                // Deleting a group deletes its offsets.
                let deleted = self.groups.remove(group).unwrap_or_default();
                let topics: SortedSet<Arc<str>> = deleted
                    .committed
                    .keys()
                    .chain(deleted.copied.keys())
                    .map(|at| at.topic.clone())
                    .collect();
                if self.is_resetting(group) {
                    let to_reset = |topic: &Arc<str>| OffsetReset {
                        group: group.clone(),
                        topic: topic.clone(),
                        kind: ExemptionKind::OffsetsReset,
                    };
                    self.resets.extend(topics.iter().map(to_reset));
                }
                self.exactly_once.forget(Some(group));
            }
            _ => {}
        }
    }

    /// Returns the offset resets since the last call.
    pub fn take_resets(&mut self) -> Vec<OffsetReset> {
        std::mem::take(&mut self.resets)
    }

    /// Forgets the offsets of a deleted topic. They start from 0 again in a new topic of the same name.
    pub fn topic_deleted(&mut self, topic: &str) {
        for group in self.groups.values_mut() {
            group.committed.retain(|partition, _| *partition.topic != *topic);
            group.copied.retain(|partition, _| *partition.topic != *topic);
            for member in group.members.values_mut() {
                member.predating.extend(member.owned.iter().filter(|at| *at.topic == *topic).cloned());
            }
        }
        self.exactly_once.topic_deleted(topic);
    }

    /// Records that a process has joined a generation with this member id.
    pub(crate) fn on_joined(&mut self, process: usize, group: &Arc<str>, id: &Arc<str>, generation: i32) {
        let now = self.now;
        let state = self.group(group);
        let member = state.members.entry(process).or_default();
        member.id = id.clone();
        member.is_removed = false;
        member.has_rejoined = true;
        if member.generation != (state.incarnation, generation) {
            (member.generation, member.joined_at) = ((state.incarnation, generation), now);
        }
        if self.group_of.get(&process) != Some(group) {
            self.group_of.insert(process, group.clone());
        }
    }

    /// Records a process's committed transaction, which consumed the records before these offsets.
    ///
    /// `consumed` is `offsets` without those that the transaction has read in a deleted topic.
    pub(crate) fn transaction_committed(
        &mut self,
        process: usize,
        offsets: &[(TopicPartition, i64)],
        consumed: &[(TopicPartition, i64)],
    ) {
        let Some(group) = self.group_of.get(&process).cloned() else { return };
        self.group(&group).copied.extend(offsets.iter().cloned());
        let group = &group;
        if self.is_resetting(group) || self.checked.as_ref().is_some_and(|checked| !checked.contains(group)) {
            return;
        }
        if let Some((partition, observation, expired)) = self.exactly_once.committed(group, consumed) {
            let detail = Detail::Group { group: group.clone(), since: SimTime::ZERO, previous: None };
            let violation = observation.with(detail).on_partition(&partition.topic, partition.partition);
            self.violations.push(if expired {
                violation.allowed_by(ExemptionKind::OffsetsExpired)
            } else {
                violation
            });
        }
    }

    /// Records all partitions that a process owns now. `outdated` lists those that had already been
    /// reassigned when it took them over.
    pub(crate) fn on_assignment(
        &mut self,
        process: usize,
        group: &Arc<str>,
        owned: &[TopicPartition],
        outdated: &[TopicPartition],
    ) {
        let state = self.group(group);
        let member = state.members.entry(process).or_default();
        member.owned = owned.iter().cloned().collect();
        member.outdated = outdated.iter().cloned().collect();
        member.lost = SortedSet::new();
        member.predating.retain(|partition| owned.contains(partition));
        let (generation, joined_at) = (member.generation, member.joined_at);
        state.assign(process, generation, owned);
        let others =
            state.members.iter().filter(|(other, peer)| **other != process && peer.generation == generation);
        let both = |(other, theirs): (&usize, &Member)| {
            let shared_partitions = owned.iter().filter(|p| theirs.owned.contains(p));
            let late = |p: &TopicPartition| outdated.contains(p) || theirs.outdated.contains(p);
            shared_partitions
                .map(|p| (p.clone(), *other, joined_at.min(theirs.joined_at), late(p)))
                .collect::<Vec<_>>()
        };
        let shared_partitions: Vec<_> = others.flat_map(both).collect();
        for (partition, other, since, late) in shared_partitions {
            let text =
                format!("Two members of group {group} own {partition} in generation {}.", generation.1);
            let shared = self.shares_instance(process) || self.shares_instance(other);
            let exemption = shared
                .then_some(ExemptionKind::SharedInstance)
                .or(late.then_some(ExemptionKind::OutdatedAssignment));
            let detail = Detail::Group { group: group.clone(), since, previous: None };
            self.owned_twice(&partition, text, detail, exemption);
        }
    }

    /// Records that a process has revoked or lost partitions.
    pub(crate) fn on_revoked(&mut self, process: usize, group: &Arc<str>, partitions: &[TopicPartition]) {
        if let Some(member) = self.group(group).members.get_mut(&process) {
            member.owned.retain(|partition| !partitions.contains(partition));
            member.predating.retain(|partition| !partitions.contains(partition));
        }
    }

    /// Records that a process has been removed from its group.
    pub(crate) fn on_lost(&mut self, process: usize, group: &Arc<str>, partitions: &[TopicPartition]) {
        self.on_revoked(process, group, partitions);
        if let Some(member) = self.group(group).members.get_mut(&process) {
            member.lost.extend(partitions.iter().cloned());
            member.has_rejoined = false;
        }
    }

    /// Removes a process that has exited.
    pub fn on_exit(&mut self, process: usize) {
        for group in self.groups.values_mut() {
            group.members.remove(&process);
        }
    }

    /// Records that a consumer's position was reset because the log lacks the requested offset. Its next
    /// commit may be lower than the previous one.
    pub(crate) fn allow_rewind(&mut self, process: usize, partition: &TopicPartition) {
        if let Some(group) = self.group_of.get(&process).cloned() {
            self.group(&group).may_rewind.insert(partition.clone());
        }
    }

    /// Records a commit that got no response. It may still reach the coordinator.
    pub(crate) fn on_commit_unacknowledged(
        &mut self,
        process: usize,
        group: &Arc<str>,
        offsets: &[(TopicPartition, i64)],
    ) {
        let group = self.group(group);
        // A later commit can overtake this one only from now on, on a new connection. So the commit of a removed
        // sender can lower the offset only if the coordinator accepts it after the removal.
        let removed_sender = group.members.get(&process).filter(|member| member.is_removed);

        for commit in offsets {
            if group.last_owners.get(&commit.0).is_some_and(|(owner, _)| *owner != process) {
                continue;
            }
            // A process that has given up the partition may have committed with epoch -1, which an empty group accepts.
            if removed_sender.is_some_and(|member| member.owned.contains(&commit.0)) {
                group.fenced.push(commit.clone());
            } else {
                *group.unacknowledged.entry(commit.clone()).or_default() += 1;
            }
        }
    }

    /// Records that a mirror may commit this offset for a group. It does so only if it has just read a lower one, but the
    /// group may commit between the two requests.
    pub fn on_translated_offset(&mut self, group: &Arc<str>, partition: &TopicPartition, offset: i64) {
        self.group(group).translated.insert((partition.clone(), offset));
    }

    /// Records that a member starts at the offset that its coordinator returned. If a higher one was committed, the
    /// coordinator has lost it, and a commit of the lower offset is no longer evidence of a late request.
    pub fn resumed(&mut self, process: usize, partition: &TopicPartition, offset: i64) {
        let Some(group) = self.group_of.get(&process).and_then(|name| self.groups.get_mut(name)) else {
            return;
        };
        if group.committed.get(partition).is_some_and(|(committed, _)| offset < *committed) {
            let commit = (partition.clone(), offset);
            group.unacknowledged.remove(&commit);
            group.fenced.retain(|other| *other != commit);
        }
    }

    /// Records the start of a process that may reset or delete the offsets of a group, or of any group if
    /// `None`.
    pub fn on_reset_start(&mut self, process: ProcId, group: Option<&str>) {
        let group: Option<Arc<str>> = group.map(Arc::from);
        self.exactly_once.forget(group.as_ref());
        self.ever_reset.insert(group.clone());
        self.resetting.insert(process, group);
    }

    /// Records the exit of a process. If it was resetting offsets, the reset is complete.
    pub fn on_reset_end(&mut self, process: ProcId) {
        if let Some(group) = self.resetting.remove(&process) {
            self.exactly_once.forget(group.as_ref());
        }
    }

    /// Returns true if a running process may be resetting the group's offsets.
    fn is_resetting(&self, group: &Arc<str>) -> bool {
        self.resetting.values().any(|named| named.as_ref().is_none_or(|named| named == group))
    }

    /// Returns true if `take` would return any violations.
    pub fn has_violations(&self) -> bool {
        !self.violations.is_empty()
    }

    /// Returns the violations since the last call.
    pub fn take(&mut self) -> Vec<Violation> {
        std::mem::take(&mut self.violations)
    }

    fn group(&mut self, name: &Arc<str>) -> &mut Group {
        if !self.groups.contains_key(name) {
            self.groups.insert(name.clone(), Group::default());
        }
        self.groups.get_mut(name).expect("the group was inserted above")
    }

    fn assigned(&mut self, group: &Arc<str>, generation: i32, members: &[GroupAssignment]) {
        let mut owners: SortedMap<&TopicPartition, &GroupAssignment> = SortedMap::new();
        for member in members {
            for partition in &member.partitions {
                let Some(other) = owners.insert(partition, member) else { continue };
                let text = format!(
                    "In generation {generation} of group {group}, {partition} was assigned to both {} and {}.",
                    other.member, member.member
                );
                self.owned_twice(partition, text, Detail::None, None);
            }
        }
    }

    fn committed(&mut self, name: &Arc<str>, offsets: &[(TopicPartition, i64)]) {
        if self.checked.as_ref().is_some_and(|checked| !checked.contains(name)) {
            return;
        }
        let (resetting, now) = (self.is_resetting(name), self.now);
        let (mut regressions, mut reset_topics) = (Vec::new(), Vec::new());
        let group = self.group(name);
        for (partition, offset) in offsets {
            let may_go_back = group.may_rewind.remove(partition) || resetting;
            if resetting && group.copied.get(partition).is_some_and(|copied| offset < copied) {
                group.copied.remove(partition);
                reset_topics.push(partition.topic.clone());
            }
            match group.committed.get_mut(partition) {
                Some((known, since)) => {
                    if *offset < *known && !may_go_back {
                        let unacknowledged = group.unacknowledged.get_mut(&(partition.clone(), *offset));
                        let late = unacknowledged.filter(|left| **left > 0).map(|left| *left -= 1).is_some();
                        let translated = group.translated.remove(&(partition.clone(), *offset));
                        // A member has one pending commit, so each loss explains one step back.
                        let mut members = group.members.values_mut().filter(|member| member.has_rejoined);
                        let rejoined = members.any(|member| member.lost.remove(partition));
                        let exemption = (late.then_some(ExemptionKind::LateCommit))
                            .or(rejoined.then_some(ExemptionKind::CommitAfterRejoin))
                            .or(translated.then_some(ExemptionKind::MirrorSyncedOffsets));
                        regressions.push((partition, *known, *offset, *since, exemption));
                    }
                    if *offset < *known && resetting {
                        reset_topics.push(partition.topic.clone());
                    }
                    (*known, *since) = (*offset, now);
                }
                None => {
                    group.committed.insert(partition.clone(), (*offset, now));
                }
            }
        }
        let to_reset = |topic| OffsetReset { group: name.clone(), topic, kind: ExemptionKind::OffsetsReset };
        self.resets.extend(reset_topics.into_iter().map(to_reset));
        for (partition, from, to, since, exemption) in regressions {
            let text = format!(
                "The committed offset of group {name} went back from {from} to {to}, although nobody had asked for that."
            );
            let detail = Detail::Group { group: name.clone(), since, previous: Some(from) };
            let observation = Observation::at(Checker::CommittedOffsetMonotonic, to, text).with(detail);
            let violation = observation.on_partition(&partition.topic, partition.partition);
            self.violations.push(match exemption {
                Some(kind) => violation.allowed_by(kind),
                None => violation,
            });
        }
    }

    /// Handles a commit that a superseded coordinator reports late, which was either written earlier or will
    /// be lost. It never lowers the known offset, but later commits must not fall below it.
    pub(crate) fn committed_late(&mut self, name: &Arc<str>, offsets: &[(TopicPartition, i64)]) {
        let group = self.group(name);
        for (partition, offset) in offsets {
            if let Some((known, _)) = group.committed.get_mut(partition) {
                *known = (*known).max(*offset);
            }
        }
    }

    /// Returns whether another process has the same group.instance.id, and so can take this one's place.
    fn shares_instance(&self, process: usize) -> bool {
        let Some(own) = self.instances.get(&process) else { return false };
        self.instances.iter().any(|(other, instance)| *other != process && instance == own)
    }

    fn owned_twice(
        &mut self,
        at: &TopicPartition,
        text: String,
        detail: Detail,
        exemption: Option<ExemptionKind>,
    ) {
        let violation = Observation::new(Checker::SingleOwnerPerGeneration, text)
            .with(detail)
            .on_partition(&at.topic, at.partition);
        self.violations.push(match exemption {
            Some(exemption) => violation.allowed_by(exemption),
            None => violation,
        });
    }
}

/// Returns the consumer group of a client.
fn group_of(client: &Client) -> Option<&str> {
    match client.kind.declared() {
        ClientKind::Consumer { group, .. } => group.as_deref(),
        ClientKind::Transactional { group, .. } => Some(group),
        _ => None,
    }
}

#[cfg(test)]
mod tests;
