//! The server-side assignors `uniform` and `range`, as pure functions.
//!
//! Follows Kafka's `UniformAssignor` and `RangeAssignor` (KIP-848). Both assign every partition to exactly
//! one subscribed member. `uniform` balances the partition count across all topics, and prefers a partition's
//! current owner. `range` divides each topic anew into ranges. Racks are ignored, as in Kafka 4.3.

use alloc::sync::Arc;
use alloc::vec::Vec;

use wire::Uuid;
use wire::sorted::{SortedMap, SortedSet};

pub use crate::config::Assignor;

/// Partitions by topic.
pub type Partitions = SortedMap<Uuid, SortedSet<i32>>;

impl Assignor {
    /// Computes the target assignment of each member.
    pub fn assign(self, group: &GroupSpec<'_>) -> SortedMap<Arc<str>, Partitions> {
        match self {
            Assignor::Range => range(group),
            Assignor::Uniform if group.is_homogeneous() => uniform_homogeneous(group),
            Assignor::Uniform => uniform_heterogeneous(group),
        }
    }
}

/// An assignor's input for one member.
#[derive(Clone, Debug)]
pub struct MemberSpec {
    /// `group.instance.id`.
    pub instance: Option<Arc<str>>,
    /// Subscribed topics that exist.
    pub topics: Arc<SortedSet<Uuid>>,
    /// The previous target assignment.
    pub target: Arc<Partitions>,
}

/// An assignor's input for a group.
#[derive(Clone, Debug)]
pub struct GroupSpec<'a> {
    pub members: SortedMap<Arc<str>, MemberSpec>,
    /// Partition count of each subscribed topic.
    pub partitions: &'a SortedMap<Uuid, i32>,
}

impl GroupSpec<'_> {
    fn is_homogeneous(&self) -> bool {
        let mut subscriptions = self.members.values().map(|member| &member.topics);
        let first = subscriptions.next();
        subscriptions.all(|topics| first.is_none_or(|first| Arc::ptr_eq(first, topics) || first == topics))
    }

    /// Returns the partitions that are in no member's target.
    fn unassigned(&self) -> Vec<(Uuid, i32)> {
        let mut taken: SortedSet<(Uuid, i32)> = SortedSet::new();
        for member in self.members.values() {
            for (topic, partitions) in
                member.target.iter().filter(|(topic, _)| member.topics.contains(*topic))
            {
                taken.extend(partitions.iter().map(|p| (*topic, *p)));
            }
        }
        (self.partitions.iter())
            .flat_map(|(topic, count)| (0..*count).map(|p| (*topic, p)))
            .filter(|partition| !taken.contains(partition))
            .collect()
    }

    fn exists(&self, topic: Uuid, partition: i32) -> bool {
        self.partitions.get(&topic).is_some_and(|count| partition < *count)
    }
}

/// Assigns a group whose members all subscribe to the same topics. Each member keeps its partitions up to its
/// quota, and the rest go to members below their quota.
fn uniform_homogeneous(group: &GroupSpec<'_>) -> SortedMap<Arc<str>, Partitions> {
    let Some(first) = group.members.values().next() else { return SortedMap::new() };
    let topics = &first.topics;
    let counts = topics.iter().map(|topic| group.partitions.get(topic).copied().unwrap_or(0) as usize);
    let total: usize = counts.sum();
    let quota = total / group.members.len();
    let mut extra = total % group.members.len();
    let mut free: Vec<(Uuid, i32)> =
        group.unassigned().into_iter().filter(|(topic, _)| topics.contains(topic)).collect();
    let mut unfilled: Vec<(Arc<str>, usize)> = Vec::new();
    let mut targets: SortedMap<Arc<str>, Partitions> = SortedMap::new();
    for (index, (id, member)) in group.members.iter().enumerate() {
        let mut room = quota + usize::from(extra > 0);
        let mut kept = Partitions::new();
        for (topic, partitions) in member.target.iter().filter(|(topic, _)| topics.contains(*topic)) {
            for partition in partitions.iter().filter(|p| group.exists(*topic, **p)) {
                if room > 0 {
                    room -= 1;
                    kept.entry(*topic).or_default().insert(*partition);
                } else {
                    free.push((*topic, *partition));
                }
            }
        }

        // An extra partition stays with a member that has it already. Only the last members must take those that are left.
        if extra > 0 {
            let is_among_last = group.members.len() - index <= extra;
            if room == 0 || is_among_last {
                extra -= 1;
            } else {
                room -= 1;
            }
        }
        if room > 0 {
            unfilled.push((id.clone(), room));
        }
        targets.insert(id.clone(), kept);
    }
    let mut free = free.into_iter();
    for (id, room) in unfilled {
        let target = targets.get_mut(&id).expect("every member has a target");
        for (topic, partition) in free.by_ref().take(room) {
            target.entry(topic).or_default().insert(partition);
        }
    }
    assert!(free.next().is_none(), "the members' quotas must add up to all partitions");
    targets
}

/// Assigns a group with different subscriptions. Each member keeps its partitions, the rest go to the least
/// loaded subscriber, and then partitions move as long as that improves the balance.
fn uniform_heterogeneous(group: &GroupSpec<'_>) -> SortedMap<Arc<str>, Partitions> {
    let ids: Vec<&Arc<str>> = group.members.keys().collect();
    let mut subscribers: SortedMap<Uuid, Vec<usize>> = SortedMap::new();
    for (n, member) in group.members.values().enumerate() {
        for topic in member.topics.iter() {
            subscribers.entry(*topic).or_default().push(n);
        }
    }
    let mut load = alloc::vec![0usize; ids.len()];
    let mut owner: SortedMap<(Uuid, i32), usize> = SortedMap::new();
    for (n, member) in group.members.values().enumerate() {
        for (topic, partitions) in member.target.iter().filter(|(topic, _)| member.topics.contains(*topic)) {
            for partition in partitions.iter().filter(|p| group.exists(*topic, **p)) {
                if owner.insert((*topic, *partition), n).is_none() {
                    load[n] += 1;
                }
            }
        }
    }
    // Start with the topics that have the most partitions per subscriber, then those with the fewest
    // subscribers.
    let mut order: Vec<(Uuid, i32)> = (group.partitions.iter())
        .filter(|(topic, _)| subscribers.contains_key(*topic))
        .flat_map(|(topic, count)| (0..*count).map(|p| (*topic, p)))
        .collect();
    let share = |topic: &Uuid| (group.partitions[topic] as u64 * 1_000_000) / subscribers[topic].len() as u64;
    order.sort_by_key(|(topic, p)| (core::cmp::Reverse(share(topic)), subscribers[topic].len(), *p, *topic));
    for key in &order {
        if !owner.contains_key(key) {
            let least = subscribers[&key.0].iter().copied().min_by_key(|n| (load[*n], *n));
            let least = least.expect("every topic in the order has a subscriber");
            owner.insert(*key, least);
            load[least] += 1;
        }
    }
    // Terminates because each move reduces the sum of the squared loads.
    loop {
        let mut moved = false;
        for key in &order {
            let from = owner[key];
            let to = subscribers[&key.0]
                .iter()
                .copied()
                .min_by_key(|n| (load[*n], *n))
                .expect("every topic in the order has a subscriber");
            if load[to] + 1 < load[from] {
                owner.insert(*key, to);
                load[to] += 1;
                load[from] -= 1;
                moved = true;
            }
        }
        if !moved {
            break;
        }
    }
    let mut targets: SortedMap<Arc<str>, Partitions> =
        ids.iter().map(|id| ((*id).clone(), Partitions::new())).collect();
    for ((topic, partition), n) in owner {
        let target = targets.get_mut(ids[n]).expect("every member has a target");
        target.entry(topic).or_default().insert(partition);
    }
    targets
}

/// Divides each topic into consecutive ranges, whatever the members had before. So one member gets the same partitions
/// of all topics that have equally many partitions and the same subscribers.
fn range(group: &GroupSpec<'_>) -> SortedMap<Arc<str>, Partitions> {
    // Static members come first, and in the order of their instance ids, which a restart does not change.
    let mut members = Vec::from_iter(&group.members);
    members.sort_by_key(|&(id, member)| (member.instance.is_none(), &member.instance, id));

    let mut targets: SortedMap<Arc<str>, Partitions> =
        group.members.keys().map(|id| (id.clone(), Partitions::new())).collect();
    for (topic, count) in group.partitions {
        let subscribers = Vec::from_iter(members.iter().filter(|(_, member)| member.topics.contains(topic)));
        let subscriber_count = subscribers.len() as i32;
        let mut start = 0;
        for (index, (id, _)) in (0..).zip(subscribers) {
            let size = count / subscriber_count + i32::from(index < count % subscriber_count);
            if size > 0 {
                let target = targets.get_mut(*id).expect("every member has a target");
                target.insert(*topic, (start..start + size).collect());
            }
            start += size;
        }
        assert!(subscriber_count == 0 || start == *count, "the ranges must cover all partitions");
    }
    targets
}
