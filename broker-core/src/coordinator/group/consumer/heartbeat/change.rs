//! Consequences of a member change: regular expression resolution, a new group epoch, new targets, and the
//! member's next reconciliation step. Each may produce records.

use alloc::format;
use alloc::sync::Arc;
use alloc::vec::Vec;

use regex::bytes::{Regex, RegexBuilder};
use wire::acl::{Operation, ResourceType};
use wire::sorted::{SortedMap, SortedSet};
use wire::{ErrorCode, Uuid};

use super::super::assignor::{Assignor, GroupSpec, MemberSpec, Partitions};
use super::super::reconcile::ReconcileTarget;
use super::super::records::*;
use super::super::state::*;
use super::super::{Cx, preferred_assignor};
use super::may_assign;
use crate::coordinator::runtime::Records;
use crate::mutant::Mutant;
use crate::net::RequestToken;

/// Maximum size of a compiled regular expression, in bytes.
const REGEX_LIMIT: usize = 1 << 20;

/// Minimum time between two resolutions of a group's regular expressions (`REGEX_BATCH_REFRESH_MIN_INTERVAL_MS`).
const REGEX_MIN_REFRESH_INTERVAL_MS: i64 = 10_000;

/// Compiles a regular expression with RE2 syntax, anchored to match whole topic names.
pub(super) fn compile(pattern: &str) -> Result<Regex, GroupError> {
    let compiled = RegexBuilder::new(pattern).unicode(false).size_limit(REGEX_LIMIT).build();
    let anchored = compiled.and_then(|_| {
        RegexBuilder::new(&format!("^(?:{pattern})$")).unicode(false).size_limit(REGEX_LIMIT).build()
    });
    anchored.map_err(|error| {
        let message = format!("SubscribedTopicRegex `{pattern}` is not a valid regular expression: {error}.");
        GroupError::new(ErrorCode::INVALID_REGULAR_EXPRESSION, message)
    })
}

/// A change to one member of a group.
pub(in crate::coordinator::group::consumer) struct MemberChange<'a> {
    /// The group before the change.
    pub group: &'a ConsumerGroup,
    /// The member before the change; `None` if it is new.
    pub before: Option<&'a Member>,
    /// Previous member id of a replaced static member.
    pub replaces: Option<&'a Arc<str>>,
    /// The member updated from the request.
    pub member: Member,
    /// Partitions that the member reports as owned.
    pub reported: Option<&'a Partitions>,
    /// The request. Regular expressions match only the topics that its sender may describe.
    pub token: RequestToken,
}

/// Result of applying a [`MemberChange`].
pub(in crate::coordinator::group::consumer) struct ChangeResult {
    pub member: Member,
}

impl MemberChange<'_> {
    /// Appends all records that follow from the change.
    pub(in crate::coordinator::group::consumer) fn apply(
        mut self,
        cx: &Cx<'_, '_>,
        records: &mut Records,
    ) -> Result<ChangeResult, GroupError> {
        let group = self.group;
        let id = &*group.id;
        if self.before.is_none_or(|before| !before.same_metadata(&self.member)) {
            push_member(records, id, &self.member);
        }
        let resubscribed =
            |before: &Member| before.topics != self.member.topics || before.regex != self.member.regex;
        let bump = self.before.is_none_or(resubscribed);
        // A view of the group with the change applied.
        let draft = GroupDraft { group, change: &self };
        let (mut epoch, mut target_epoch) = (group.epoch, group.target_epoch);
        if bump || group.transient.stale {
            let hash = metadata_hash(cx.image, &draft.all_subscribed_topics());
            if bump || hash != group.metadata_hash {
                epoch = group.next_epoch();
                push_epoch(records, id, epoch, hash);
            }
        }
        let subscribed = topic_ids(cx.image, &draft.subscribed_topics(&self.member));
        let mut target = group.target(self.replaces.unwrap_or(&self.member.id));
        if epoch > target_epoch && may_assign(cx, group) {
            let mut targets = draft.compute_targets(cx, epoch, records);
            target = Arc::new(targets.remove(&self.member.id).unwrap_or_default());
            target_epoch = epoch;
        }
        let own_ids = [Some(&self.member.id), self.replaces];
        let before_revoked = cx.ctx.config.mutants.has(Mutant::GivenBeforeRevoked);
        let is_free = |topic: Uuid, partition: i32| {
            let free = |owner| own_ids.contains(&Some(owner));
            group.owners.get(&(topic, partition)).is_none_or(free) || before_revoked
        };
        let goal = ReconcileTarget {
            epoch: target_epoch,
            target: &target,
            subscribed: &subscribed,
            reported: self.reported,
            is_free: &is_free,
        };
        let moved = self.member.reconciled(&goal);
        if self.before.is_none() || !moved.same_assignment(&self.member) {
            push_current(records, id, &moved);
        }
        draft.refresh_regexes(cx, epoch, records)?;
        self.member = moved;
        Ok(ChangeResult { member: self.member })
    }
}

/// A group with a change that has not been written yet.
struct GroupDraft<'a> {
    group: &'a ConsumerGroup,
    change: &'a MemberChange<'a>,
}

impl GroupDraft<'_> {
    /// Returns the members after the change.
    pub(super) fn members(&self) -> impl Iterator<Item = &Member> {
        let changed = &self.change.member;
        let replaced = self.change.replaces;
        let others = self.group.members.values();
        let others = others.filter(move |m| m.id != changed.id && Some(&m.id) != replaced);
        others.chain([changed])
    }

    fn subscribed_topics(&self, member: &Member) -> TopicNames {
        subscribed_topics(&self.group.regexes, member)
    }

    /// Returns the topics that any member subscribes to.
    fn all_subscribed_topics(&self) -> SortedSet<Arc<str>> {
        all_subscribed_topics(&self.group.regexes, self.members())
    }

    /// Removes the unused regular expressions, and resolves the others if that is due. If they match other topics than
    /// before, the group gets the epoch after `epoch`.
    ///
    /// Kafka resolves them in the background (`maybeUpdateRegularExpressions`), so a member gets the partitions only
    /// with its next heartbeat.
    fn refresh_regexes(&self, cx: &Cx<'_, '_>, epoch: i32, records: &mut Records) -> Result<(), GroupError> {
        let group = self.group;
        if group.regexes.is_empty() && self.change.member.regex.is_empty() {
            return Ok(());
        }

        let patterns: SortedSet<Arc<str>> =
            self.members().map(|member| member.regex.clone()).filter(|pattern| !pattern.is_empty()).collect();
        for unused in group.regexes.keys().filter(|known| !patterns.contains(*known)) {
            push_regex_tombstone(records, &group.id, unused);
        }
        if !self.is_refresh_due(cx, &patterns) {
            return Ok(());
        }

        let access = cx.ctx.access(cx.image, self.change.token);
        let may_see = |topic: &str| {
            access.as_ref().is_none_or(|a| a.allows(Operation::Describe, ResourceType::Topic, topic))
        };
        let mut has_changed = false;
        let mut regexes = SortedMap::new();
        for pattern in patterns {
            let compiled = compile(&pattern)?;
            let topics: SortedSet<Arc<str>> = (cx.image.topics.iter_by_name())
                .filter(|topic| compiled.is_match(topic.name.as_bytes()) && may_see(&topic.name))
                .map(|topic| topic.name.clone())
                .collect();
            has_changed |=
                group.regexes.get(&pattern).map_or(!topics.is_empty(), |known| *known.topics != topics);
            let resolved = ResolvedRegex {
                topics: Arc::new(topics),
                version: cx.image.offset,
                timestamp_ms: cx.now_ms(),
            };
            push_regex(records, &group.id, &pattern, &resolved);
            regexes.insert(pattern, resolved);
        }

        if has_changed {
            let hash = metadata_hash(cx.image, &all_subscribed_topics(&regexes, self.members()));
            push_epoch(records, &group.id, epoch + 1, hash);
        }
        Ok(())
    }

    /// Returns true if a pattern is new, topics were created, or the last resolution is old. Only the last of these
    /// reveals a change of the ACLs.
    fn is_refresh_due(&self, cx: &Cx<'_, '_>, patterns: &SortedSet<Arc<str>>) -> bool {
        let group = self.group;
        // All expressions of a group are resolved together.
        let Some(last) = group.regexes.values().next() else { return true };
        let age_ms = cx.now_ms() - last.timestamp_ms;

        age_ms > REGEX_MIN_REFRESH_INTERVAL_MS
            && (patterns.iter().any(|pattern| !group.regexes.contains_key(pattern))
                || last.version < group.transient.new_topics_offset
                || age_ms > cx.ctx.config.static_number("group.consumer.regex.refresh.interval.ms"))
    }

    fn compute_targets(
        &self,
        cx: &Cx<'_, '_>,
        epoch: i32,
        records: &mut Records,
    ) -> SortedMap<Arc<str>, Partitions> {
        let previous_target = |member: &Member| match self.change.replaces {
            Some(old) if member.id == self.change.member.id => self.group.target(old),
            _ => self.group.target(&member.id),
        };
        let assignor = preferred_assignor(cx.ctx.config, self.members());
        compute_targets(
            cx,
            self.group,
            (assignor, epoch),
            &self.group.regexes,
            self.members(),
            previous_target,
            records,
        )
    }
}

/// Returns the topics that a member subscribes to, by name or by regular expression.
fn subscribed_topics(regexes: &SortedMap<Arc<str>, ResolvedRegex>, member: &Member) -> TopicNames {
    match regexes.get(&member.regex).filter(|_| !member.regex.is_empty()) {
        None => member.topics.clone(),
        Some(resolved) if member.topics.is_empty() => resolved.topics.clone(),
        Some(resolved) => Arc::new(member.topics.union(&resolved.topics).cloned().collect()),
    }
}

pub(super) fn all_subscribed_topics<'m>(
    regexes: &SortedMap<Arc<str>, ResolvedRegex>,
    members: impl Iterator<Item = &'m Member>,
) -> SortedSet<Arc<str>> {
    let mut all = SortedSet::new();
    let mut last: Option<TopicNames> = None;
    for member in members {
        let names = subscribed_topics(regexes, member);
        // Most members share one set.
        if last.as_ref().is_none_or(|last| !Arc::ptr_eq(last, &names)) {
            all.extend(names.iter().cloned());
        }
        last = Some(names);
    }
    all
}

/// Runs the assignor and appends records for the targets that changed.
fn compute_targets<'m>(
    cx: &Cx<'_, '_>,
    group: &ConsumerGroup,
    (assignor, epoch): (Assignor, i32),
    regexes: &SortedMap<Arc<str>, ResolvedRegex>,
    members: impl Iterator<Item = &'m Member>,
    previous_target: impl Fn(&Member) -> Arc<Partitions>,
    records: &mut Records,
) -> SortedMap<Arc<str>, Partitions> {
    let mut partitions: SortedMap<Uuid, i32> = SortedMap::new();
    let mut by_names: Vec<(TopicNames, Arc<SortedSet<Uuid>>)> = Vec::new();
    let mut specs = SortedMap::new();
    for member in members {
        let names = subscribed_topics(regexes, member);
        let known = by_names.iter().find(|(known, _)| Arc::ptr_eq(known, &names) || *known == names);
        let topics = match known {
            Some((_, topics)) => topics.clone(),
            None => {
                let topics = Arc::new(topic_ids(cx.image, &names));
                for id in topics.iter() {
                    let count = cx.image.topics.topic(*id).map_or(0, |topic| topic.partitions.len() as i32);
                    partitions.insert(*id, count);
                }
                by_names.push((names, topics.clone()));
                topics
            }
        };
        let spec = MemberSpec { instance: member.instance.clone(), topics, target: previous_target(member) };
        specs.insert(member.id.clone(), spec);
    }
    let targets = assignor.assign(&GroupSpec { members: specs, partitions: &partitions });
    for (member, target) in &targets {
        if group.targets.get(member).is_none_or(|known| **known != *target) {
            push_target(records, &group.id, member, target);
        }
    }
    push_target_epoch(records, &group.id, epoch, cx.now_ms());
    targets
}
