//! Describes why a consumer has not read a record, and the state of its application.

use account::plain::{counted, decimal};
use account::{CauseKind, Setting};
use broker_core::coordinator::GROUP_TOPIC;
use client::config::Isolation;
use client::consumer::Consumer;
use client::{Process, TopicPartition};
use scenario::{ClientKind, Commit};
use wire::ErrorCode;
use wire::sans_io::Nanos;
use world::{ProcId, ProcState, SimTime};

use super::connection::Connections;
use super::partition::SMALLEST_BATCH;
use super::{Chain, Inspector, MIN_OUTAGE, span};
use crate::run::NodeTraffic;

/// A consumer that has processed records this recently is between two polls.
const BETWEEN_POLLS: Nanos = Nanos::from_millis(250);

/// The oldest unread record of a group, or of a consumer without one.
pub(crate) struct Unread<'a> {
    pub partition: TopicPartition,
    pub since: SimTime,
    /// The running process that has the partition.
    pub owner: Option<ProcId>,
    pub group: Option<&'a str>,
    pub members: &'a [ProcId],
    /// True if the position has advanced within the last second.
    pub is_advancing: bool,
}

impl Inspector<'_> {
    pub fn consumer_wait(&self, unread: &Unread<'_>) -> Chain {
        let at = &unread.partition;
        if self.partition_state(at).is_none() {
            return self.missing(&at.topic, Some(at.partition));
        }

        let owner = unread.owner.and_then(|proc| Some((proc, self.world.client(proc)?.consumer()?)));
        let chain = match (owner, unread.group) {
            (Some((proc, consumer)), _) => self.owner_wait(unread, proc, consumer),
            (None, Some(group)) => self.unassigned(unread, group),
            (None, None) => self.not_running(unread.members[0]),
        };
        chain.unwrap_or_else(|| self.last_attempt(unread.owner.unwrap_or(unread.members[0]), unread.since))
    }

    fn owner_wait(&self, unread: &Unread<'_>, proc: ProcId, consumer: &Consumer) -> Option<Chain> {
        let Unread { partition: at, since, group, .. } = unread;
        let client = Connections::of_consumer(proc, consumer);
        if self.is_working(proc) {
            // The consumer may be processing other partitions, while this one returns no records.
            let is_starved = !unread.is_advancing && !consumer.awaits_poll(at) && !self.has_long_work(proc);
            let starved = is_starved.then(|| self.not_delivered(unread, &client, consumer)).flatten();
            return starved.or_else(|| self.too_slow(unread, proc));
        }

        let is_paused = self.world.state(proc) == ProcState::Paused;
        let kept = || self.kept_by(unread, (*group)?, proc, self.past(proc).member.as_ref()?);
        let backlog = || self.reading_backlog(unread, proc, consumer);
        (is_paused.then(kept).flatten())
            .or_else(|| self.not_polling(proc, *since))
            .or_else(|| self.intercepted(proc, *since))
            .or_else(|| consumer.awaits_poll(at).then(backlog)?)
            .or_else(|| self.not_delivered(unread, &client, consumer))
            .or_else(|| self.rejection(proc, self.recent_refusal(proc)?))
            .or_else(|| self.pausing(proc, &[client.backoff]))
            .or_else(|| self.waits_for_bytes(proc, consumer))
            .or_else(|| self.slowed(proc, at))
            .or_else(|| unread.is_advancing.then(backlog)?)
            .or_else(|| self.no_coordinator_for(proc, (*group)?, *since))
            .or_else(|| self.rebalance((*group)?, unread.members, *since))
            .or_else(|| self.long_fetch(proc, consumer))
    }

    /// Describes what keeps a partition's next record from the consumer that has the partition.
    fn not_delivered(
        &self,
        unread: &Unread<'_>,
        client: &Connections<'_>,
        consumer: &Consumer,
    ) -> Option<Chain> {
        let at = &unread.partition;
        let position = consumer.position(at);
        let lacks_offset = consumer.config().group.as_deref().filter(|_| position.is_none());
        let revocation = || {
            let group = unread.group.filter(|_| consumer.is_revoking(at))?;
            (self.commit_before_revocation(client.proc))
                .or_else(|| self.rebalance(group, unread.members, unread.since))
                .or_else(|| self.no_coordinator_for(client.proc, group, unread.since))
        };
        // A new leader names no offsets until its high watermark has reached the start of its epoch.
        let lacks_end = self.recent_refusal(client.proc) == Some(ErrorCode::OFFSET_NOT_AVAILABLE);

        (position.and_then(|position| self.unreadable(at, position, consumer)))
            .or_else(|| self.throttled(client))
            .or_else(|| self.no_offsets(client.proc, lacks_offset?, unread.since))
            .or_else(revocation)
            .or_else(|| {
                Chain::later(self.unavailable(at), || self.misdirected(client, at, consumer.source_of(at)))
            })
            .or_else(|| self.lagging_source(at, consumer.source_of(at)?))
            .or_else(|| lacks_end.then(|| self.not_committing(at))?)
    }

    /// Describes a consumer that has read all that the leader lets it read.
    fn unreadable(&self, at: &TopicPartition, position: i64, consumer: &Consumer) -> Option<Chain> {
        let log = self.replica(self.leader_of(at)?, at)?.log?;
        let is_held = consumer.config().isolation == Isolation::ReadCommitted
            && log.last_stable_offset() < log.high_watermark()
            && position >= log.last_stable_offset();

        // A transaction also holds the last stable offset while its marker is not committed.
        let replication = || self.not_committing(at).or_else(|| self.slow_followers(at));
        match is_held {
            true => self.open_transaction(at).or_else(replication),
            false => (position >= log.high_watermark()).then(replication)?,
        }
    }

    /// Describes a consumer that fetches from a follower which lacks the records.
    fn lagging_source(&self, at: &TopicPartition, source: i32) -> Option<Chain> {
        let leader = self.leader_of(at)?;
        let follower = self.node_proc(source).filter(|follower| *follower != leader)?;
        let reason = self.unreachable_for(follower, leader, NodeTraffic::Replication);

        let text = format!("it reads {} from the follower {}", self.partition_name(at), self.name(follower));
        let selector = self.node_setting(Some(leader), "replica.selector.class");
        Some(Chain::new(CauseKind::FollowerRead, text).setting(selector).because(reason))
    }

    fn waits_for_bytes(&self, proc: ProcId, consumer: &Consumer) -> Option<Chain> {
        let name = self.name(proc);
        let config = consumer.config();
        (i64::from(config.fetch_min_bytes) > SMALLEST_BATCH && has_long_fetches(consumer)).then(|| {
            let text =
                format!("each fetch of {name} waits up to {} ms for more data", config.fetch_max_wait_ms);
            let setting = Setting::new("fetch.min.bytes", config.fetch_min_bytes);
            Chain::new(CauseKind::FetchMinBytes, text).about(name).setting(setting)
        })
    }

    /// Describes a partition that waits until the previous fetch from its broker has returned.
    fn long_fetch(&self, proc: ProcId, consumer: &Consumer) -> Option<Chain> {
        let name = self.name(proc);
        has_long_fetches(consumer).then(|| {
            let text = format!(
                "{name} sends its next request to a broker only when the previous fetch has returned"
            );
            let setting = Setting::new("fetch.max.wait.ms", consumer.config().fetch_max_wait_ms);
            Chain::new(CauseKind::LongFetch, text).about(name).setting(setting)
        })
    }

    // --- the application

    /// Describes an application that does not poll.
    pub fn not_polling(&self, proc: ProcId, since: SimTime) -> Option<Chain> {
        self.not_running(proc).or_else(|| self.blocked_in_transaction(proc, since)).or_else(|| {
            let name = self.name(proc);
            let consumer = self.world.client(proc)?.consumer()?;
            let coordinator = || self.no_coordinator_for(proc, consumer.config().group.as_deref()?, since);
            let commit = || self.commit_for_deleted_topic(proc).or_else(coordinator);

            if consumer.is_closing() {
                let client = Connections::of_consumer(proc, consumer);
                let mut asked = client.all.iter().filter(|connection| connection.oldest_request.is_some());
                let reason = commit().or_else(|| asked.find_map(|it| self.waiting_on(&client, it)));
                return Some(self.since_its_end(proc, CauseKind::Closing, "waits in close").because(reason));
            }
            if let Some(reason) = consumer.is_committing().then(commit).flatten() {
                let text = format!("{name} waits in commitSync");
                return Some(Chain::new(CauseKind::Commit, text).about(name).because(reason));
            }
            self.has_long_work(proc).then(|| self.working(proc))?
        })
    }

    /// Returns true if a consumer's application is processing records.
    fn is_working(&self, proc: ProcId) -> bool {
        self.world.state(proc) != ProcState::Paused
            && (self.records_in_work(proc).is_some() || self.slow_record(proc).is_some())
    }

    /// Returns true if the present poll or transaction takes as long as an outage.
    fn has_long_work(&self, proc: ProcId) -> bool {
        let each = self.processing_time(proc).unwrap_or(Nanos::ZERO);
        let is_long = |records: usize| each.0.saturating_mul(records as u64) >= MIN_OUTAGE.0;
        self.records_in_work(proc).is_some_and(is_long) || self.slow_record(proc).is_some()
    }

    /// Returns the number of records in the poll or the transaction that a client is processing.
    fn records_in_work(&self, proc: ProcId) -> Option<usize> {
        self.world.client(proc)?;
        let poll = self.past(proc).work.filter(|work| self.now <= work.until + BETWEEN_POLLS);
        self.transaction_in_work(proc).or(poll.map(|work| work.records))
    }

    /// Returns the number of records in the transaction that a client is processing.
    pub(super) fn transaction_in_work(&self, proc: ProcId) -> Option<usize> {
        let Process::Transactional(process) = self.world.client(proc)? else { return None };
        // The application stays in its loop over the records while `send` blocks.
        let is_processing =
            !process.producer().is_blocked() && self.processing_time(proc) > Some(Nanos::ZERO);
        process.records_in_work().filter(|_| is_processing)
    }

    pub(super) fn processing_time(&self, proc: ProcId) -> Option<Nanos> {
        match &self.client_of(proc)?.kind {
            ClientKind::Consumer { processing, .. } | ClientKind::Transactional { processing, .. } => {
                Some(Nanos(processing.0))
            }
            _ => None,
        }
    }

    fn working(&self, proc: ProcId) -> Option<Chain> {
        self.slow_record(proc).or_else(|| {
            let name = self.name(proc);
            let each = self.processing_time(proc)?;
            let text = match self.records_in_work(proc)? {
                records @ 2.. => {
                    format!("{name} is processing {records} records, and needs {} for each", span(each))
                }
                _ => format!("{name} needs {} to process a record", span(each)),
            };
            let setting = Setting::new("processing", scenario::Duration(each.0));
            Some(Chain::new(CauseKind::Processing, text).about(name).setting(setting))
        })
    }

    pub(super) fn slow_record(&self, proc: ProcId) -> Option<Chain> {
        let record = match self.world.client(proc)? {
            Process::Consumer(process) => process.slow_record(self.now.mono())?.clone(),
            Process::Transactional(process) => process.slow_record()?,
            _ => return None,
        };

        let name = self.name(proc);
        let chain = Chain::new(CauseKind::SlowRecord, format!("in {name}, {}", record.describe()));
        Some(chain.about(name).setting(Setting::named(format!("poison.{}", record.name))))
    }

    /// Describes a consumer that keeps processing, and has not caught up.
    fn too_slow(&self, unread: &Unread<'_>, proc: ProcId) -> Option<Chain> {
        if let Some(chain) = unread.group.and_then(|_| self.exceeded_poll_interval(proc)) {
            return Some(chain);
        }

        let name = self.name(proc);
        let partition = self.partition_name(&unread.partition);
        let capacity = 1e9 / self.processing_time(proc)?.0.max(1) as f64;
        let chain =
            match self.rate_for(proc).filter(|rate| *rate >= capacity && self.slow_record(proc).is_none()) {
                Some(rate) => {
                    let rates =
                        format!("{}, and about {} arrive", describe_rate(capacity), describe_rate(rate));
                    Chain::new(CauseKind::TooSlow, format!("{name} can process {rates} in its partitions"))
                }
                None => Chain::new(CauseKind::Busy, format!("{partition} waits for the next poll of {name}")),
            };
        Some(chain.about(name).because(self.working(proc)?))
    }

    /// Estimates the messages per second that the scenario's running producers write to a consumer's partitions.
    fn rate_for(&self, proc: ProcId) -> Option<f64> {
        let consumer = self.world.client(proc)?.consumer()?;
        let log_end =
            |at: &TopicPartition| Some(self.replica(self.leader_of(at)?, at)?.log?.log_end_offset());
        let share = |topic: &str, fixed: Option<i32>| {
            let own = consumer.assignment().filter(|at| *at.topic == *topic);
            if let Some(fixed) = fixed {
                return own.filter(|at| at.partition == fixed).count() as f64;
            }
            let all = self.partitions_of(topic).filter_map(|at| log_end(&at));
            own.filter_map(log_end).sum::<i64>() as f64 / all.sum::<i64>().max(1) as f64
        };

        let rates = self.scenario.local_clients().map(|client| match &client.kind {
            ClientKind::Producer { topic, rate, partition, count: None, .. } => {
                let runs = |name: &String| {
                    self.world.proc(name).is_some_and(|proc| self.world.client(proc).is_some())
                };
                rate * client.processes().into_iter().filter(runs).count() as f64 * share(topic, *partition)
            }
            _ => 0.0,
        });
        Some(rates.sum())
    }

    /// Describes records that wait while their consumer is reading those before them.
    fn reading_backlog(&self, unread: &Unread<'_>, proc: ProcId, consumer: &Consumer) -> Option<Chain> {
        let name = self.name(proc);
        let backlog =
            || Chain::new(CauseKind::Backlog, format!("{name} is working off what has piled up")).about(name);
        (self.transaction_pace(proc))
            .or_else(|| self.commit_pace(proc, consumer))
            .or_else(|| unread.is_advancing.then(backlog))
    }

    /// Describes a client that reads its next records only when the transaction of the previous ones has ended.
    pub(super) fn transaction_pace(&self, proc: ProcId) -> Option<Chain> {
        /// The next transactions may be one that it aborts on purpose, and its repetition.
        const TRANSACTIONS_TO_NEXT_COMMIT: u64 = 3;
        let ClientKind::Transactional { transaction_size, .. } = self.client_of(proc)?.kind else {
            return None;
        };
        let last = self.past(proc).committed?;
        if self.now.since(last.at).0 > MIN_OUTAGE.0 + TRANSACTIONS_TO_NEXT_COMMIT * last.duration.0 {
            return None;
        }

        let name = self.name(proc);
        let took = format!("{} for {}", span(last.duration), counted(last.records as u64, "record"));
        let text = format!("{name} runs one transaction at a time, and the last took {took}");
        let size = Setting::new("transaction_size", transaction_size);
        Some(Chain::new(CauseKind::TransactionPace, text).about(name).setting(size))
    }

    /// Describes a consumer that has fetched records, and polls them only when its commit has returned.
    fn commit_pace(&self, proc: ProcId, consumer: &Consumer) -> Option<Chain> {
        let kind = &self.client_of(proc)?.kind;
        let is_synchronous =
            matches!(kind, ClientKind::Consumer { commit: Commit::Before | Commit::After, .. });
        if !is_synchronous || !consumer.is_committing() || !consumer.has_records() {
            return None;
        }

        let name = self.name(proc);
        let offsets = self.coordinator_partition(GROUP_TOPIC, consumer.config().group.as_ref()?);
        let reason =
            self.slow_followers(&offsets).or_else(|| self.slow_network(proc, self.leader_of(&offsets)?));
        let chain = Chain::new(CauseKind::CommitPace, format!("{name} waits for a commit with each poll"));
        Some(chain.about(name).setting(self.client_setting(proc, "max.poll.records")).because(reason))
    }
}

fn has_long_fetches(consumer: &Consumer) -> bool {
    consumer.config().fetch_max_wait_ms as u64 >= MIN_OUTAGE.as_millis()
}

fn describe_rate(per_second: f64) -> String {
    let (rate, unit) = if per_second < 1.0 { (per_second * 60.0, "minute") } else { (per_second, "second") };
    format!("{} records a {unit}", decimal(rate).trim_end_matches(".0"))
}
