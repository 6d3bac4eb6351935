//! Why a record stays unread, or a consumer loses its position.

use account::outage::is_most;
use account::plain::decimal;
use account::{CauseKind, Setting};
use client::config::Isolation;
use client::consumer::Consumer;
use client::{Process, ResetReason, TopicPartition};
use scenario::ClientKind;
use wire::sans_io::Nanos;
use wire::{ApiKey, ErrorCode};
use world::{ProcId, ProcState, SimTime};

use super::connection::Connections;
use super::partition::SMALLEST_BATCH;
use super::{Chain, Diagnosis, span};
use crate::outage::MIN_OUTAGE;
use crate::run::{How, Invocation, NodeTraffic, Work};

/// A consumer that has processed records this recently is between two polls.
const BETWEEN_POLLS: Nanos = Nanos::from_millis(250);

/// The oldest unread record of a group, or of a consumer without one.
pub(in crate::outage) struct Unread<'a> {
    pub partition: TopicPartition,
    pub since: SimTime,
    /// The running process that has the partition.
    pub owner: Option<ProcId>,
    pub group: Option<&'a str>,
    pub members: &'a [ProcId],
    /// Set if the record arrived while records piled up.
    pub backlog: Option<&'a Backlog>,
    /// Set if the record has waited through an earlier phase of this outage.
    pub earlier_phase: Option<&'a Backlog>,
    /// True if the position has advanced within the last second.
    pub is_advancing: bool,
}

/// A time in which records piled up, and its reason.
#[derive(Clone)]
pub(in crate::outage) struct Backlog {
    pub from: SimTime,
    pub until: SimTime,
    pub chain: Chain,
}

impl Backlog {
    /// Returns true if it accounts for most of the wait of a record that arrived at `since`. A client that is fast enough
    /// delays no record by more than the time for which it was held up.
    pub fn accounts_for(&self, since: SimTime, now: SimTime) -> bool {
        since <= self.until && is_most(self.until.since(self.from).0, now.since(since).0)
    }
}

#[derive(Clone)]
pub(in crate::outage) struct LostPosition {
    pub at: SimTime,
    pub proc: ProcId,
    pub partition: TopicPartition,
    pub from: i64,
    pub to: i64,
    pub reason: ResetReason,
}

impl Diagnosis<'_> {
    /// Returns true if a process that has no consumer now is starting, or waits for its restart.
    pub(crate) fn will_run(&self, proc: ProcId) -> bool {
        self.world.state(proc) == ProcState::Starting || self.sources.run.restart_is_pending(self.name(proc))
    }

    /// Explains why a reader had no process before this one started.
    pub fn absence(&self, proc: ProcId) -> Option<Chain> {
        self.interrupted_since(proc, SimTime::ZERO).or_else(|| self.last_start(proc))
    }

    /// Returns true if a consumer's application is processing records.
    pub(crate) fn is_working(&self, proc: ProcId) -> bool {
        self.world.state(proc) != ProcState::Paused
            && (self.past(proc).work.is_some_and(|work| self.now <= work.until + BETWEEN_POLLS)
                || self.transaction_in_work(proc).is_some()
                || self.slow_record(proc).is_some())
    }

    /// Returns true if a consumer is processing a poll that takes as long as an outage.
    pub(crate) fn has_long_work(&self, proc: ProcId) -> bool {
        let is_long = |work: Work| work.duration() >= MIN_OUTAGE && self.now <= work.until + BETWEEN_POLLS;
        self.world.client(proc).is_some() && self.past(proc).work.is_some_and(is_long)
    }

    /// Returns the number of records in the transaction that a client is processing, and the time for each.
    pub(super) fn transaction_in_work(&self, proc: ProcId) -> Option<(usize, Nanos)> {
        let Process::Transactional(process) = self.world.client(proc)? else { return None };
        // It stays in its loop over the records while `send` blocks.
        process
            .records_in_work()
            .filter(|_| !process.producer().is_blocked())
            .zip(self.processing_time(proc).filter(|time| time.0 > 0))
    }

    pub(super) fn processing_time(&self, proc: ProcId) -> Option<Nanos> {
        match &self.client_of(proc)?.kind {
            ClientKind::Consumer { processing, .. } | ClientKind::Transactional { processing, .. } => {
                Some(Nanos(processing.0))
            }
            _ => None,
        }
    }

    /// Explains an application that does not poll because it is processing records.
    pub(super) fn working(&self, proc: ProcId) -> Option<Chain> {
        let (name, each) = (self.name(proc), self.processing_time(proc).filter(|_| self.is_working(proc))?);
        self.slow_record(proc).or_else(|| {
            let records = self.transaction_in_work(proc).map(|(records, _)| records);
            let text = match records.or(self.past(proc).work.map(|work| work.records)) {
                Some(records @ 2..) => {
                    format!("{name} is processing {records} records, and needs {} for each", span(each))
                }
                _ => format!("{name} needs {} to process a record", span(each)),
            };
            Some(
                Chain::new(CauseKind::Processing, text)
                    .about(name)
                    .setting(Setting::new("processing", scenario::Duration(each.0))),
            )
        })
    }

    /// Like [`Diagnosis::working`], if the present poll or transaction accounts for most of a wait.
    fn working_since(&self, proc: ProcId, since: SimTime) -> Option<Chain> {
        let past = self.past(proc);
        let transaction = self.transaction_in_work(proc).zip(past.transaction.as_ref());
        let work = match transaction {
            Some(((records, each), (_, began))) => {
                Some((*began, Nanos(each.0.saturating_mul(records as u64))))
            }
            None => past.work.map(|work| (work.from, work.duration())),
        };

        self.slow_record(proc).or_else(|| self.accounts_for(work?, since).then(|| self.working(proc))?)
    }

    fn slow_record(&self, proc: ProcId) -> Option<Chain> {
        let record = match self.world.client(proc)? {
            Process::Consumer(process) => process.slow_record(self.now.mono())?.clone(),
            Process::Transactional(process) => process.slow_record()?,
            _ => return None,
        };
        let text = format!("in {}, {}", self.name(proc), record.describe());
        Some(
            Chain::new(CauseKind::SlowRecord, text)
                .about(self.name(proc))
                .setting(Setting::named(format!("poison.{}", record.name))),
        )
    }

    /// Explains an application that does not poll, for whatever reason.
    pub(crate) fn not_polling(&self, proc: ProcId, since: SimTime) -> Option<Chain> {
        self.not_running(proc).or_else(|| self.blocked_in_transaction(proc, since)).or_else(|| {
            let (name, consumer) = (self.name(proc), self.world.client(proc)?.consumer()?);
            let coordinator = || self.no_coordinator_for(proc, consumer.config().group.as_deref()?, since);
            if consumer.is_closing() {
                let client = Connections::of_consumer(proc, consumer, since);
                let requests = client.all.iter().filter(|connection| connection.oldest_request.is_some());
                let reason = coordinator()
                    .or_else(|| Chain::gravest(requests.filter_map(|it| self.waiting_on(&client, it))))
                    .or_else(|| self.commit_for_deleted_topic(proc))
                    .or_else(|| self.asked_to_stop(proc));
                return Some(
                    Chain::new(CauseKind::Closing, format!("{name} waits in close"))
                        .about(name)
                        .because_of(reason),
                );
            }
            let commit = || {
                let reason = self.commit_for_deleted_topic(proc).or_else(coordinator)?;
                Some(
                    Chain::new(CauseKind::Commit, format!("{name} waits in commitSync"))
                        .about(name)
                        .because(reason),
                )
            };
            consumer.is_committing().then(commit).flatten().or_else(|| self.working_since(proc, since))
        })
    }

    pub(crate) fn consumer_wait(&self, unread: &Unread<'_>) -> Chain {
        let at = &unread.partition;
        if self.partition_state(at).is_none() {
            return self.missing(&at.topic, Some(at.partition));
        }
        let owner = unread.owner.and_then(|proc| Some((proc, self.world.client(proc)?.consumer()?)));
        let chain = match (owner, unread.group) {
            (Some((proc, consumer)), _) => self.owner_wait(unread, proc, consumer),
            (None, Some(group)) => self.unassigned(unread, group),
            (None, None) => None,
        };
        let backlog = || {
            let text = "it is still working off the records that have piled up".to_owned();
            Some(Chain::new(CauseKind::Backlog, text).because(unread.backlog?.chain.clone()))
        };
        chain.or_else(backlog).unwrap_or_else(Chain::unknown)
    }

    fn owner_wait(&self, unread: &Unread<'_>, proc: ProcId, consumer: &Consumer) -> Option<Chain> {
        let (at, since) = (&unread.partition, unread.since);
        let client = Connections::of_consumer(proc, consumer, since);
        if self.is_working(proc) {
            // It may be working on other partitions, while it gets nothing from this one.
            let is_starved = !unread.is_advancing && !consumer.awaits_poll(at) && !self.has_long_work(proc);
            let starved = is_starved.then(|| self.not_delivered(unread, &client, consumer)).flatten();
            return starved.filter(Chain::is_explained).or_else(|| self.too_slow(unread, proc));
        }
        let is_paused = self.world.state(proc) == ProcState::Paused;
        let backlog = || self.reading_backlog(unread, proc, consumer);
        (unread
            .group
            .filter(|_| is_paused)
            .and_then(|group| self.kept_by(unread, group, proc, self.past(proc).member.as_ref()?)))
        .or_else(|| self.not_polling(proc, since))
        .or_else(|| self.held_by_intercept(proc, since))
        .or_else(|| consumer.awaits_poll(at).then(backlog)?)
        .or_else(|| self.not_delivered(unread, &client, consumer))
        .or_else(|| self.rejection(proc, self.error_since(proc, since)?))
        .or_else(|| self.pausing(proc, [client.backoff], || self.past_fault(&client, at)))
        .or_else(|| self.waits_for_bytes(proc, consumer))
        .or_else(|| self.slowed(&client, at))
        .or_else(backlog)
        .or_else(|| self.no_coordinator_for(proc, unread.group?, since))
        .or_else(|| self.rebalance(unread.group?, unread.members, since))
        .or_else(|| self.backing_off(&client, at).filter(|_| unread.backlog.is_none()))
        .or_else(|| self.long_fetch(proc, consumer))
    }

    /// Explains why a partition's next record does not reach the consumer that has the partition.
    fn not_delivered(
        &self,
        unread: &Unread<'_>,
        client: &Connections<'_>,
        consumer: &Consumer,
    ) -> Option<Chain> {
        let (at, since) = (&unread.partition, unread.since);
        let position = consumer.position(at);
        let lacks_offset = consumer.config().group.as_deref().filter(|_| position.is_none());
        (position.and_then(|position| self.unreadable(at, position, consumer)))
            .or_else(|| self.throttled(client))
            .or_else(|| self.no_offsets(client.proc, lacks_offset?, since))
            .or_else(|| {
                let group = unread.group.filter(|_| consumer.is_revoking(at))?;
                (self.commit_before_revocation(client.proc))
                    .or_else(|| self.rebalance(group, unread.members, since))
                    .or_else(|| self.no_coordinator_for(client.proc, group, since))
            })
            .or_else(|| {
                Chain::later(self.unavailable_from(at, position), || {
                    self.misdirected(client, at, consumer.source_of(at))
                })
            })
            .or_else(|| self.lagging_source(at, consumer.source_of(at)?))
            // A new leader names no offsets until its high watermark has reached the start of its epoch.
            .or_else(|| {
                self.recent_refusal(client.proc)
                    .filter(|seen| seen.error == ErrorCode::OFFSET_NOT_AVAILABLE)?;
                self.not_committing(at)
            })
    }

    /// Explains a consumer that keeps processing and does not catch up.
    fn too_slow(&self, unread: &Unread<'_>, proc: ProcId) -> Option<Chain> {
        let work = self.past(proc).work.filter(|_| unread.group.is_some());
        if let Some(chain) = work.and_then(|work| self.exceeded_poll_interval(proc, work.until)) {
            return Some(chain);
        }
        let working = self.working(proc)?;
        let (name, partition) = (self.name(proc), self.partition_name(&unread.partition));
        let rate = self.rate_for(proc).filter(|_| self.slow_record(proc).is_none());
        let capacity = 1e9 / self.processing_time(proc)?.0.max(1) as f64;
        Some(match (rate, unread.backlog) {
            (Some(rate), Some(backlog)) if rate < capacity => {
                let text = format!(
                    "{name} works off what has piled up in {partition}, at {}",
                    describe_rate(capacity)
                );
                Chain::new(CauseKind::Backlog, text).about(name).because(backlog.chain.clone())
            }
            (Some(rate), _) if rate >= capacity => {
                let text = format!(
                    "{name} can process {}, and about {} arrive in its partitions, of which {partition} is furthest behind",
                    describe_rate(capacity),
                    describe_rate(rate)
                );
                Chain::new(CauseKind::TooSlow, text).about(name).because(working)
            }
            _ => Chain::new(CauseKind::Busy, format!("{partition} waits for the next poll of {name}"))
                .about(name)
                .because(working),
        })
    }

    /// Estimates the messages per second that the scenario's running producers write to a consumer's partitions.
    fn rate_for(&self, proc: ProcId) -> Option<f64> {
        let consumer = self.world.client(proc)?.consumer()?;
        let share = |topic: &str, fixed: Option<i32>| {
            let log_end =
                |at: &TopicPartition| Some(self.replica(self.leader_of(at)?, at)?.log?.log_end_offset());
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

    /// Explains a consumer that has read all that the leader lets it read.
    fn unreadable(&self, at: &TopicPartition, position: i64, consumer: &Consumer) -> Option<Chain> {
        let log = self.replica(self.leader_of(at)?, at)?.log?;
        let is_held = log.last_stable_offset() < log.high_watermark() && position >= log.last_stable_offset();
        let is_held = is_held && consumer.config().isolation == Isolation::ReadCommitted;
        // A transaction also holds the last stable offset while its marker is not committed.
        let replication = || self.not_committing(at).or_else(|| self.slow_followers(at));
        match is_held {
            true => self.open_transaction(at).or_else(replication),
            false => (position >= log.high_watermark()).then(replication)?,
        }
    }

    /// Explains a consumer that fetches from a follower which lacks the records.
    fn lagging_source(&self, at: &TopicPartition, source: i32) -> Option<Chain> {
        let (leader, follower) = (self.leader_of(at)?, self.node_proc(source)?);
        let reason = (follower != leader).then(|| {
            self.unreachable_for(follower, leader, NodeTraffic::Replication)
                .or_else(|| self.stale_metadata(follower))
        })?;
        let text = format!("it reads {} from the follower {}", self.partition_name(at), self.name(follower));
        Some(
            Chain::new(CauseKind::FollowerRead, text)
                .setting(self.node_setting(Some(leader), "replica.selector.class"))
                .perhaps_because(reason),
        )
    }

    fn waits_for_bytes(&self, proc: ProcId, consumer: &Consumer) -> Option<Chain> {
        let (name, config) = (self.name(proc), consumer.config());
        (i64::from(config.fetch_min_bytes) > SMALLEST_BATCH && config.fetch_max_wait_ms >= 1_000).then(|| {
            let text =
                format!("each fetch of {name} waits up to {} ms for more data", config.fetch_max_wait_ms);
            Chain::new(CauseKind::FetchMinBytes, text)
                .about(name)
                .setting(Setting::new("fetch.min.bytes", config.fetch_min_bytes))
        })
    }

    /// Explains a partition that waits until the previous fetch from its broker has returned.
    fn long_fetch(&self, proc: ProcId, consumer: &Consumer) -> Option<Chain> {
        let (name, wait) = (self.name(proc), consumer.config().fetch_max_wait_ms);
        (wait >= 1_000).then(|| {
            let text = format!(
                "{name} sends its next request to a broker only when the previous fetch has returned"
            );
            Chain::new(CauseKind::LongFetch, text)
                .about(name)
                .setting(Setting::new("fetch.max.wait.ms", wait))
        })
    }

    /// Explains a position that `auto.offset.reset` has replaced. `why_late` is the reason why the reader was behind.
    pub(crate) fn lost_position(
        &self,
        lost: &LostPosition,
        group: Option<&str>,
        why_late: Option<&Chain>,
    ) -> Chain {
        let (name, partition) = (self.name(lost.proc), self.partition_name(&lost.partition));
        let text = format!("{name} moves from offset {} to {} of {partition}", lost.from, lost.to);
        let chain = Chain::new(CauseKind::OffsetReset, text)
            .about(name)
            .setting(self.client_setting(lost.proc, "auto.offset.reset"));
        match (lost.reason, group) {
            (ResetReason::Start, Some(group)) => chain.because(self.no_committed_offset(lost.proc, group)),
            _ => chain.because_of(self.out_of_range(&lost.partition, Some(lost.from), why_late)),
        }
    }

    /// Explains an offset that is not in the log.
    pub(super) fn out_of_range(
        &self,
        at: &TopicPartition,
        offset: Option<i64>,
        why_late: Option<&Chain>,
    ) -> Option<Chain> {
        let (topic, partition) = (&*at.topic, self.partition_name(at));
        let log = self.leader_of(at).and_then(|leader| self.replica(leader, at)?.log);
        let is_deleted = log.zip(offset).is_none_or(|(log, offset)| offset < log.log_start_offset());
        match self.history.deletions.get(&(self.scenario.cluster.id, at.clone())).filter(|_| is_deleted) {
            Some(true) => {
                let by_size = log.is_some_and(|log| log.config().retention_bytes >= 0);
                let setting =
                    self.topic_setting(topic, if by_size { "retention.bytes" } else { "retention.ms" });
                let text = format!("retention has deleted records of {partition} before they were read");
                let reason = self.leader_of(at).and_then(|leader| self.wrong_clock(leader));
                let retention_ms = log.map_or(0, |log| log.config().retention_ms).max(0) as u64;
                let reason = reason
                    .or_else(|| {
                        self.old_timestamps(topic, Nanos::from_millis(retention_ms)).filter(|_| !by_size)
                    })
                    .or_else(|| self.change_of(&setting.name, Some(topic)))
                    .or_else(|| why_late.cloned());
                Some(
                    Chain::new(CauseKind::Retention, text)
                        .about(topic)
                        .setting(setting)
                        .perhaps_because(reason),
                )
            }
            Some(false) => {
                let text = format!("records of {partition} were deleted before they were read");
                Some(
                    Chain::new(CauseKind::RecordsDeleted, text)
                        .because_of(self.command(ApiKey::DeleteRecords)),
                )
            }
            None => {
                let text = format!("the log of {partition} no longer reaches that offset");
                let resets_offsets =
                    |it: Invocation<'_>| it.has_sent(ApiKey::OffsetCommit) && !it.has_sent(ApiKey::Fetch);
                let reason = self.lost_records(at).or_else(|| self.command_where(self.now, resets_offsets));
                Some(Chain::new(CauseKind::LogShorter, text).because(reason?))
            }
        }
    }

    /// Explains a partition that has lost records which it had acknowledged or served.
    pub(super) fn lost_records(&self, at: &TopicPartition) -> Option<Chain> {
        if let Some(step) = self.deletion(&at.topic) {
            return Some(step);
        }
        let elections = self.elections(at);
        if let Some(index) = elections.iter().rposition(|it| it.is_unclean) {
            let deposition = elections[..=index].iter().rfind(|it| it.previous >= 0);
            let fault =
                deposition.and_then(|it| self.history.behind_deposition(self.scenario.cluster.id, it));
            let fault = fault.map(|fault| self.interruption(fault.proc, fault));
            let chain = Chain::new(
                CauseKind::UncleanElection,
                "a replica that was out of sync was elected".to_owned(),
            );
            let name = "unclean.leader.election.enable";
            let setting = self.topic_setting(&at.topic, name);
            let is_disabled = self.topic_value(&at.topic, name).is_some_and(|value| value == "false");
            let command = self.command(ApiKey::ElectLeaders).filter(|_| is_disabled);
            return Some(chain.about(&at.topic).setting(setting).perhaps_because(command.or(fault)));
        }
        let leader = self.leader_of(at)?;
        let power = self.past(leader).end().filter(|end| end.how == How::PowerLost);
        self.replaced_disk(leader)
            .or_else(|| Some(self.interruption(leader, power?)))
            .or_else(|| self.broken_disk(leader))
    }
}

fn describe_rate(per_second: f64) -> String {
    let (rate, unit) = if per_second < 1.0 { (per_second * 60.0, "minute") } else { (per_second, "second") };
    format!("{} records a {unit}", decimal(rate).trim_end_matches(".0"))
}
