//! The client's cache of cluster metadata: brokers, topics, leaders and their epochs (`Metadata.java`).
//!
//! The cache covers the topics that the client uses, and is refreshed every `metadata.max.age.ms` and on
//! errors that indicate stale metadata. A leader with an older epoch than the cached one is ignored
//! (KIP-320), unless the topic was deleted and recreated. Produce and Fetch responses may also carry the new
//! leader (KIP-951).
//!
//! A producer's cache forgets a topic that a response finds unused for `metadata.max.idle.ms`, and requests it again
//! at its next use (`ProducerMetadata.java`).
//!
//! This module only caches and schedules refreshes; [`crate::net`] sends the requests.

#[cfg(test)]
mod tests;

use alloc::borrow::Cow;
use alloc::sync::Arc;
use alloc::vec::Vec;

use regex::bytes::{Regex, RegexBuilder};
use wire::Uuid;
use wire::backoff::Backoff;
use wire::error::ErrorCode;
use wire::messages::metadata_request::{MetadataRequest, MetadataRequestTopic};
use wire::messages::metadata_response::{MetadataResponse, MetadataResponsePartition, MetadataResponseTopic};
use wire::sans_io::{Endpoint, Instant, Nanos};
use wire::sorted::{SortedMap, SortedSet};
use wire::timer::{Timer, TimerSetting};

use crate::Rng;

/// First version of Metadata that can request topics by id.
const FIRST_WITH_IDS: i16 = 12;

/// Index of a cached topic. Each name gets one index per client, which is never reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TopicIndex(pub u32);

/// A broker as clients see it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Broker {
    /// Negative for bootstrap servers.
    pub id: i32,
    pub endpoint: Endpoint,
    pub rack: Option<Arc<str>>,
}

/// A partition of a topic in the cache.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Partition {
    pub leader: Option<i32>,
    /// The highest leader epoch seen, -1 if none.
    pub leader_epoch: i32,
    /// The replicas' ids, in assignment order.
    pub replicas: Vec<i32>,
    /// Replicas whose brokers are offline.
    pub offline: Vec<i32>,
}

/// A topic of the cache.
#[derive(Clone, Debug)]
pub struct Topic {
    pub name: Arc<str>,
    /// Zero while unknown.
    pub id: Uuid,
    /// Error code in the latest response.
    pub error: ErrorCode,
    /// Indexed by partition number; empty while the topic is unknown.
    pub partitions: Vec<Partition>,
    /// True if a response since the last bootstrap has covered the topic.
    pub resolved: bool,
    usage: TopicUsage,
}

/// A producer's use of a topic, which decides how long the topic stays cached (`ProducerMetadata.retainTopic`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TopicUsage {
    /// Nothing was ever sent to the topic. It stays, as do all topics of other clients.
    Untracked,
    /// The topic stays at least for the next response that covers it.
    New {
        last_used: Instant,
    },
    Active {
        last_used: Instant,
    },
    /// The topic is not requested, and has no partitions.
    Forgotten,
}

/// Settings for metadata refreshes.
#[derive(Clone, Copy, Debug)]
pub struct MetadataSettings {
    /// `metadata.max.age.ms`.
    pub max_age: Nanos,
    /// `metadata.max.idle.ms`; `None` for clients other than producers.
    pub max_idle: Option<Nanos>,
    /// `retry.backoff.ms`, `retry.backoff.max.ms`.
    pub retry_backoff: Backoff,
    /// `metadata.recovery.rebootstrap.trigger.ms`.
    pub rebootstrap_after: Nanos,
    /// Whether brokers may auto-create requested topics.
    pub allow_auto_create: bool,
}

/// The metadata cache and its refresh schedule.
#[derive(Clone, Debug)]
pub struct Metadata {
    settings: MetadataSettings,
    /// True if the bootstrap servers and the requested nodes are controllers (`bootstrap.controllers`).
    uses_controllers: bool,
    bootstrap: Vec<Endpoint>,
    topics: Vec<Topic>,
    by_name: SortedMap<Arc<str>, TopicIndex>,
    by_id: SortedMap<Uuid, TopicIndex>,
    brokers: Vec<Broker>,
    cluster_id: Option<Arc<str>>,
    controller: Option<i32>,
    version: u64,
    needs_update: bool,
    in_progress: bool,
    /// True if the request in flight was sent only because the cache had expired.
    periodic: bool,
    last_success: Option<Instant>,
    not_before: Instant,
    last_backoff: Option<Timer>,
    failures: u32,
    no_progress: u32,
    /// Start of the current series of unsuccessful update attempts.
    attempt_started_at: Option<Instant>,
    /// True if topics were added while a request was in flight, so that another request is needed.
    added_in_flight: bool,
    /// If set, all topics are requested, and matching ones are added as they appear.
    pattern: Option<TopicPattern>,
    /// Ids of topics whose names are needed.
    requested_ids: SortedSet<Uuid>,
    updates: u64,
}

/// Topic filter of a pattern subscription (`SubscriptionState.matchesSubscribedPattern`).
#[derive(Clone, Debug)]
pub struct TopicPattern {
    regex: Regex,
    exclude_internal: bool,
}

impl TopicPattern {
    /// Compiles an expression that must match the entire name. Character classes are ASCII, as in Java.
    pub fn new(expression: &str, exclude_internal: bool) -> Option<TopicPattern> {
        let anchored = alloc::format!("^(?:{expression})$");
        let regex = RegexBuilder::new(&anchored).unicode(false).size_limit(1 << 20).build().ok()?;
        Some(TopicPattern { regex, exclude_internal })
    }

    pub fn matches(&self, topic: &str, is_internal: bool) -> bool {
        self.regex.is_match(topic.as_bytes()) && !(self.exclude_internal && is_internal)
    }
}

impl Topic {
    /// Makes the topic unknown. Its id stays, because responses in flight refer to it.
    fn clear(&mut self) {
        self.partitions.clear();
        self.error = ErrorCode::NONE;
        self.resolved = false;
    }
}

impl Metadata {
    /// Creates an empty cache that has only the bootstrap servers.
    pub fn new(bootstrap: Vec<Endpoint>, settings: MetadataSettings) -> Metadata {
        let mut metadata = Metadata {
            settings,
            uses_controllers: false,
            bootstrap,
            topics: Vec::new(),
            by_name: SortedMap::new(),
            by_id: SortedMap::new(),
            brokers: Vec::new(),
            cluster_id: None,
            controller: None,
            version: 0,
            needs_update: true,
            in_progress: false,
            periodic: false,
            last_success: None,
            not_before: Instant(0),
            last_backoff: None,
            failures: 0,
            no_progress: 0,
            attempt_started_at: None,
            added_in_flight: false,
            pattern: None,
            requested_ids: SortedSet::new(),
            updates: 0,
        };
        metadata.rebootstrap();
        metadata
    }

    /// Returns the topic's index. A new topic is requested immediately and in all later updates.
    pub fn add_topic(&mut self, name: &str) -> TopicIndex {
        if let Some(&index) = self.by_name.get(name) {
            return index;
        }
        let index = TopicIndex(self.topics.len() as u32);
        let name: Arc<str> = name.into();
        self.by_name.insert(name.clone(), index);
        self.topics.push(Topic {
            name,
            id: Uuid::ZERO,
            error: ErrorCode::NONE,
            partitions: Vec::new(),
            resolved: false,
            usage: TopicUsage::Untracked,
        });
        self.request_update_for_new_topic();
        index
    }

    /// Restarts a topic's `metadata.max.idle.ms`. A forgotten topic is requested immediately (`ProducerMetadata.add`).
    #[inline]
    pub fn mark_used(&mut self, index: TopicIndex, now: Instant) {
        let topic = &mut self.topics[index.0 as usize];
        match &mut topic.usage {
            TopicUsage::New { last_used } | TopicUsage::Active { last_used } => *last_used = now,
            TopicUsage::Untracked if topic.resolved => topic.usage = TopicUsage::Active { last_used: now },
            TopicUsage::Untracked => topic.usage = TopicUsage::New { last_used: now },
            TopicUsage::Forgotten => {
                topic.usage = TopicUsage::New { last_used: now };
                self.request_update_for_new_topic();
            }
        }
    }

    #[cold]
    fn request_update_for_new_topic(&mut self) {
        self.needs_update = true;
        self.no_progress = 0;
        self.not_before = Instant(0);
        self.added_in_flight = self.in_progress;
    }

    /// Sets or clears the pattern. With a pattern, all topics are requested and matching ones are added.
    pub fn set_pattern(&mut self, pattern: Option<TopicPattern>) {
        self.pattern = pattern;
        if self.pattern.is_some() {
            self.needs_update = true;
            self.added_in_flight |= self.in_progress;
        }
    }

    /// Requests topics that are known only by id; they are added once their names arrive.
    pub fn request_ids(&mut self, ids: &[Uuid]) {
        for &id in ids {
            if self.requested_ids.insert(id) {
                self.added_in_flight |= self.in_progress;
            }
        }
        self.needs_update = true;
    }

    /// Returns the number of responses applied so far.
    pub fn updates(&self) -> u64 {
        self.updates
    }

    /// Returns true if no requested refresh is outstanding.
    pub fn is_fresh(&self) -> bool {
        !self.needs_update && (self.periodic || !self.in_progress)
    }

    pub fn topic(&self, index: TopicIndex) -> &Topic {
        &self.topics[index.0 as usize]
    }

    /// Returns all topics in the order in which they were added.
    pub fn topics(&self) -> &[Topic] {
        &self.topics
    }

    /// Looks up a cached topic by name.
    pub fn topic_by_name(&self, name: &str) -> Option<TopicIndex> {
        self.by_name.get(name).copied()
    }

    /// Looks up a cached topic by id.
    pub fn topic_by_id(&self, id: Uuid) -> Option<TopicIndex> {
        self.by_id.get(&id).copied()
    }

    pub fn partition(&self, topic: TopicIndex, partition: i32) -> Option<&Partition> {
        self.topic(topic).partitions.get(usize::try_from(partition).ok()?)
    }

    /// Returns the leader of a partition, if known.
    pub fn leader(&self, topic: TopicIndex, partition: i32) -> Option<i32> {
        self.partition(topic, partition)?.leader
    }

    /// Returns the brokers sorted by id, or the bootstrap servers before the first response.
    pub fn brokers(&self) -> &[Broker] {
        &self.brokers
    }

    pub fn broker(&self, id: i32) -> Option<&Broker> {
        self.brokers.binary_search_by_key(&id, |b| b.id).ok().map(|at| &self.brokers[at])
    }

    /// Switches to requesting the cluster's controllers instead of its brokers.
    pub fn use_controllers(&mut self) {
        self.uses_controllers = true;
    }

    pub fn uses_controllers(&self) -> bool {
        self.uses_controllers
    }

    /// Returns true if only the bootstrap servers are known.
    pub fn is_bootstrap(&self) -> bool {
        self.brokers.first().is_none_or(|b| b.id < 0)
    }

    pub fn cluster_id(&self) -> Option<&Arc<str>> {
        self.cluster_id.as_ref()
    }

    /// Returns the broker reported as controller; under KRaft this is any live broker.
    pub fn controller(&self) -> Option<i32> {
        self.controller
    }

    /// Returns a counter that increases with every change of the cache.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// Returns the timer that the next refresh waits for: a backoff if one is wanted, and otherwise the cache's age.
    pub fn refresh_timer(&self) -> Option<Timer> {
        let due = self.next_update()?;
        let age = self
            .last_success
            .map(|at| Timer::starting(at, self.settings.max_age, TimerSetting::MetadataMaxAge));
        [self.last_backoff, age].into_iter().flatten().find(|timer| timer.deadline == due)
    }

    /// Requests a refresh as soon as the backoff allows.
    pub fn request_update(&mut self) {
        self.needs_update = true;
    }

    /// Forgets brokers and partitions, and starts again from the bootstrap servers (KIP-899, `Metadata.rebootstrap`).
    ///
    /// Until the next response, a producer's `send` blocks, and the leader of a classic group sees its topics vanish.
    /// That response may have older leader epochs. The ids of topics stay, because responses in flight refer to them.
    pub fn rebootstrap(&mut self) {
        let brokers = self.bootstrap.iter().enumerate();
        // Brokers are sorted by id, so the last server comes first.
        self.brokers = brokers
            .rev()
            .map(|(i, to)| Broker { id: -1 - i as i32, endpoint: to.clone(), rack: None })
            .collect();
        self.topics.iter_mut().for_each(Topic::clear);
        self.controller = None;
        self.needs_update = true;
        self.attempt_started_at = None;
        self.version += 1;
    }

    // --- refreshing

    /// Returns the time at which the next request is due; `None` while one is in flight.
    pub fn next_update(&self) -> Option<Instant> {
        if self.in_progress {
            return None;
        }
        let expires = match self.last_success {
            Some(at) if !self.needs_update => at + self.settings.max_age,
            _ => Instant(0),
        };
        Some(expires.max(self.not_before))
    }

    /// Returns the time at which the client rebootstraps if updates keep failing.
    pub fn rebootstrap_at(&self) -> Option<Instant> {
        self.attempt_started_at.map(|since| since + self.settings.rebootstrap_after)
    }

    /// Records that a due update is being attempted.
    pub fn record_attempt(&mut self, now: Instant) {
        self.attempt_started_at.get_or_insert(now);
    }

    /// Restarts the rebootstrap timer.
    pub fn reset_attempt(&mut self) {
        self.attempt_started_at = None;
    }

    /// Builds the request for all cached topics at the given API version.
    pub fn request(&self, version: i16) -> MetadataRequest<'_> {
        let mut topics = Vec::with_capacity(self.topics.len());
        for topic in self.topics.iter().filter(|topic| topic.usage != TopicUsage::Forgotten) {
            topics
                .push(MetadataRequestTopic { topic_id: Uuid::ZERO, name: Some(Cow::Borrowed(&*topic.name)) });
        }
        if version >= FIRST_WITH_IDS {
            let by_id = |&topic_id: &Uuid| MetadataRequestTopic { topic_id, name: None };
            topics.extend(self.requested_ids.iter().map(by_id));
        }
        MetadataRequest {
            topics: self.pattern.is_none().then_some(topics),
            allow_auto_topic_creation: self.settings.allow_auto_create || version < 4,
            ..MetadataRequest::default()
        }
    }

    /// Records that a request was sent.
    pub fn on_request_sent(&mut self) {
        assert!(!self.in_progress, "only one metadata request is in flight at a time");
        self.in_progress = true;
        self.periodic = !self.needs_update;
        self.added_in_flight = false;
    }

    /// Records that the request failed, or that a connection broke while one was due.
    pub fn on_update_failed(&mut self, now: Instant, rng: &mut Rng) {
        self.in_progress = false;
        self.not_before = self.settings.retry_backoff.pause(now, self.failures, rng, &mut self.last_backoff);
        self.failures = self.failures.saturating_add(1);
    }

    /// Applies a response.
    pub fn handle_response(&mut self, now: Instant, response: &MetadataResponse<'_>, rng: &mut Rng) {
        if response.brokers.is_empty() {
            // A broker that is starting up returns no brokers.
            return self.on_update_failed(now, rng);
        }
        self.in_progress = false;
        self.updates += 1;
        self.failures = 0;
        self.attempt_started_at = None;
        self.needs_update = self.added_in_flight;
        let mut changed = self.update_brokers(response);
        for topic in &response.topics {
            self.add_matching(topic);
            changed |= self.update_topic(now, topic);
        }
        if self.pattern.is_some() {
            changed |= self.mark_missing_topics(response);
        }
        if changed {
            self.version += 1;
            self.no_progress = 0;
            self.not_before = self.settings.retry_backoff.pause(now, 0, rng, &mut self.last_backoff);
        } else {
            self.not_before =
                self.settings.retry_backoff.pause(now, self.no_progress, rng, &mut self.last_backoff);
            // A periodic refresh without changes does not count as lack of progress.
            self.no_progress = if self.periodic { 0 } else { self.no_progress.saturating_add(1) };
        }
        if self.added_in_flight {
            self.not_before = Instant(0);
        }
        self.last_success = Some(now);
    }

    /// Applies a leader hint from a Produce or Fetch response (KIP-951). Returns true if it changed the
    /// cache.
    pub fn update_leader(&mut self, topic: TopicIndex, partition: i32, leader: i32, epoch: i32) -> bool {
        let known = self.broker(leader).is_some();
        let topic = &mut self.topics[topic.0 as usize];
        let Some(partition) = usize::try_from(partition).ok().and_then(|p| topic.partitions.get_mut(p))
        else {
            return false;
        };
        if leader < 0 || epoch <= partition.leader_epoch || !known {
            return false;
        }
        partition.leader = Some(leader);
        partition.leader_epoch = epoch;
        self.version += 1;
        true
    }

    /// Applies a broker endpoint that came with a leader hint.
    pub fn update_broker(&mut self, broker: Broker) {
        match self.brokers.binary_search_by_key(&broker.id, |b| b.id) {
            Ok(at) => self.brokers[at] = broker,
            Err(at) => self.brokers.insert(at, broker),
        }
        self.version += 1;
    }

    fn update_brokers(&mut self, response: &MetadataResponse<'_>) -> bool {
        let mut brokers: Vec<Broker> = response
            .brokers
            .iter()
            .map(|b| Broker {
                id: b.node_id,
                endpoint: Endpoint::new(b.host.as_ref(), b.port as u16),
                rack: b.rack.as_deref().map(Arc::from),
            })
            .collect();
        brokers.sort_by_key(|b| b.id);
        brokers.dedup_by_key(|b| b.id);
        let changed = brokers != self.brokers;
        self.brokers = brokers;
        self.cluster_id = response.cluster_id.as_deref().map(Arc::from);
        self.controller = (response.controller_id >= 0).then_some(response.controller_id);
        changed
    }

    /// Adds a topic that matches the pattern or was requested by id.
    fn add_matching(&mut self, reported: &MetadataResponseTopic<'_>) {
        let Some(name) =
            reported.name.as_deref().filter(|_| ErrorCode(reported.error_code) == ErrorCode::NONE)
        else {
            // A deleted topic will never be resolved.
            self.requested_ids.remove(&reported.topic_id);
            return;
        };
        let by_id = self.requested_ids.remove(&reported.topic_id);
        let matches = self.pattern.as_ref().is_some_and(|p| p.matches(name, reported.is_internal));
        if (by_id || matches) && !self.by_name.contains_key(name) {
            let (needs_update, added) = (self.needs_update, self.added_in_flight);
            self.add_topic(name);
            // This response already covers the topic, so no further update is needed.
            (self.needs_update, self.added_in_flight) = (needs_update, added);
        }
    }

    /// Marks cached topics as unknown if a response for all topics omits them.
    fn mark_missing_topics(&mut self, response: &MetadataResponse<'_>) -> bool {
        let mut named: Vec<&str> = response.topics.iter().filter_map(|topic| topic.name.as_deref()).collect();
        named.sort_unstable();
        let mut changed = false;
        for topic in &mut self.topics {
            if named.binary_search(&&*topic.name).is_err() {
                changed |= !topic.resolved || topic.error != ErrorCode::UNKNOWN_TOPIC_OR_PARTITION;
                topic.resolved = true;
                topic.error = ErrorCode::UNKNOWN_TOPIC_OR_PARTITION;
                for partition in &mut topic.partitions {
                    partition.leader = None;
                }
            }
        }
        changed
    }

    fn update_topic(&mut self, now: Instant, reported: &MetadataResponseTopic<'_>) -> bool {
        let Some(&index) = reported.name.as_deref().and_then(|name| self.by_name.get(name)) else {
            return false;
        };
        let topic = &mut self.topics[index.0 as usize];
        let is_idle =
            |last_used| self.settings.max_idle.is_some_and(|max_idle| now.since(last_used) >= max_idle);
        match topic.usage {
            TopicUsage::Forgotten => return false,
            TopicUsage::Active { last_used } if is_idle(last_used) => {
                topic.usage = TopicUsage::Forgotten;
                topic.clear();
                return true;
            }
            TopicUsage::New { last_used } => topic.usage = TopicUsage::Active { last_used },
            TopicUsage::Active { .. } | TopicUsage::Untracked => {}
        }

        let first = !core::mem::replace(&mut topic.resolved, true);
        let error = ErrorCode(reported.error_code);
        let error_changed = topic.error != error;
        topic.error = error;
        if error != ErrorCode::NONE {
            self.needs_update |= error.refreshes_metadata();
            let known = !topic.partitions.is_empty();
            // The topic is gone. Its id and leader epochs are kept in case the response was stale.
            for partition in &mut topic.partitions {
                partition.leader = None;
            }
            return first || error_changed || known && error == ErrorCode::UNKNOWN_TOPIC_OR_PARTITION;
        }
        let mut changed = first || error_changed;
        if topic.id != reported.topic_id {
            if !topic.id.is_zero() {
                self.by_id.remove(&topic.id);
                topic.partitions.clear();
            }
            topic.id = reported.topic_id;
            changed = true;
        }
        if !reported.topic_id.is_zero() {
            self.by_id.insert(reported.topic_id, index);
        }
        for partition in &reported.partitions {
            // A leader that is missing from the broker list is unreachable and counts as no leader.
            let is_known = self.brokers.binary_search_by_key(&partition.leader_id, |b| b.id).is_ok();
            let leader = is_known.then_some(partition.leader_id);
            let count = reported.partitions.len();
            let (partition_changed, stale) =
                update_partition(&mut topic.partitions, partition, leader, count);
            changed |= partition_changed;
            self.needs_update |= stale;
        }
        changed
    }
}

/// Returns whether the partition changed, and whether its error (stale metadata, no leader) calls for another
/// refresh.
fn update_partition(
    partitions: &mut Vec<Partition>,
    reported: &MetadataResponsePartition,
    leader: Option<i32>,
    count: usize,
) -> (bool, bool) {
    // Partitions are numbered without gaps, so an index beyond the count is invalid.
    let Some(at) =
        usize::try_from(reported.partition_index).ok().filter(|&at| at < count.max(partitions.len()))
    else {
        return (false, false);
    };
    while partitions.len() <= at {
        partitions.push(Partition {
            leader: None,
            leader_epoch: -1,
            replicas: Vec::new(),
            offline: Vec::new(),
        });
    }
    let partition = &mut partitions[at];
    if reported.leader_epoch < partition.leader_epoch {
        return (false, false);
    }
    let error = ErrorCode(reported.error_code);
    let changed = partition.leader != leader
        || partition.leader_epoch != reported.leader_epoch
        || partition.replicas != reported.replica_nodes
        || partition.offline != reported.offline_replicas;
    if changed {
        partition.leader = leader;
        partition.leader_epoch = reported.leader_epoch;
        partition.replicas.clone_from(&reported.replica_nodes);
        partition.offline.clone_from(&reported.offline_replicas);
    }
    (changed, error.refreshes_metadata())
}
