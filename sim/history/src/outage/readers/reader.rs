//! A reader, its processes, and its outages that are not final yet.

use std::sync::Arc;

use account::{OutageKind, OutageReport};
use client::TopicPartition;
use scenario::ClusterId;
use wire::sans_io::Nanos;
use world::{ProcId, SimTime};

use super::resets::Resets;
use crate::outage::interval::{Interval, Log, Subject};
use crate::outage::waits::MergedWaits;
use crate::outage::{MIN_OUTAGE, Subscription};
use crate::wait::Chain;

/// The time that a new group may take for its first rebalances. With KIP-848, a partition can need two heartbeats of five
/// seconds to reach its member.
pub(super) const STARTUP: Nanos = Nanos::from_secs(12);

/// A group, or a consumer that assigns its partitions itself.
#[derive(Clone)]
pub(super) struct Reader {
    pub cluster: ClusterId,
    pub cluster_prefix: String,
    pub group: Option<Arc<str>>,
    pub members: Vec<Member>,
    pub reads_committed: bool,
    pub first_start: SimTime,
    /// The end of the time in which a wait for an assignment is no outage.
    pub starting_until: SimTime,
    pub was_assigned: bool,
    /// The end of its last process, or [`SimTime::END`] while one runs or awaits its restart.
    pub until: SimTime,
    /// The last time at which it got a message that was waiting.
    pub received_at: SimTime,

    pub waits: MergedWaits,
    /// The index of the member whose name the next outage bears.
    pub affected: usize,
    /// The last time at which it left late messages unread.
    pub interrupted_at: Option<SimTime>,
    /// The outages that were cut short in that way. The reader has recovered from them once it gets a message again.
    pub interrupted: Log,
    /// The cause of a wait that was about to be late, for an outage that is over before the next sample.
    pub early_cause: Option<(SimTime, Chain)>,
    pub resets: Resets,
}

#[derive(Clone)]
pub(super) struct Member {
    pub proc: ProcId,
    pub name: Arc<str>,
    pub presence: Presence,
    /// A command is never started again, and only its consumer knows what it reads.
    pub is_command: bool,
    /// True if messages wait until `Polled`, as during the commit of a consumer that commits first. Otherwise they wait
    /// until `RecordsBuffered`.
    pub awaits_polled: bool,
    /// The topics that it subscribes to.
    pub topics: Vec<Arc<str>>,
    /// The partitions that it assigns to itself.
    pub partitions: Vec<TopicPartition>,
    /// The time that it will have spent processing at `busy_until`.
    processing: Nanos,
    busy_until: SimTime,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Presence {
    Running,
    /// The process has just ended. If it starts again in the same instant, its messages go on waiting.
    Ended(SimTime),
    AwaitsRestart,
    Gone,
}

impl Member {
    pub fn new(proc: ProcId, name: &str) -> Member {
        Member {
            proc,
            name: name.into(),
            presence: Presence::Gone,
            is_command: false,
            awaits_polled: false,
            topics: Vec::new(),
            partitions: Vec::new(),
            processing: Nanos::ZERO,
            busy_until: SimTime::ZERO,
        }
    }

    pub fn wants(&self, partition: &TopicPartition) -> bool {
        self.topics.contains(&partition.topic) || self.partitions.contains(partition)
    }

    /// Records a time of processing, which may overlap the previous one.
    pub fn process(&mut self, from: SimTime, until: SimTime) {
        self.processing.0 += until.since(from.max(self.busy_until)).0;
        self.busy_until = self.busy_until.max(until);
    }

    pub fn is_busy(&self, at: SimTime) -> bool {
        at <= self.busy_until
    }

    pub fn end(&mut self, at: SimTime) {
        self.presence = Presence::Ended(at);
        self.processing = self.processing_time(at);
        self.busy_until = at;
    }

    #[inline(always)]
    fn processing_time(&self, at: SimTime) -> Nanos {
        Nanos(self.processing.0.saturating_sub(self.busy_until.since(at).0))
    }
}

impl Reader {
    pub fn new(at: SimTime, first: &Subscription) -> Reader {
        Reader {
            cluster: first.cluster,
            cluster_prefix: first.cluster_prefix.clone(),
            group: first.group.clone(),
            members: Vec::new(),
            reads_committed: false,
            first_start: at,
            starting_until: if first.group.is_some() { at + STARTUP } else { at },
            was_assigned: false,
            until: at,
            received_at: SimTime::ZERO,
            waits: MergedWaits::default(),
            affected: 0,
            interrupted_at: None,
            interrupted: Log::default(),
            early_cause: None,
            resets: Resets::default(),
        }
    }

    pub fn is_starting(&self, at: SimTime) -> bool {
        at < self.starting_until
    }

    /// Returns the total time that a member has spent processing until `at`.
    #[inline(always)]
    pub fn processing_time(&self, member: Option<usize>, at: SimTime) -> Nanos {
        member.map_or(Nanos::ZERO, |index| self.members[index].processing_time(at))
    }

    pub fn subscribes_to(&self, topic: &Arc<str>) -> bool {
        self.members.iter().any(|member| member.presence != Presence::Gone && member.topics.contains(topic))
    }

    /// Returns the name of its group in reports.
    pub fn group_name(&self) -> Option<String> {
        self.group.as_ref().map(|group| format!("{}{group}", self.cluster_prefix))
    }

    /// Ends the last outage at `at`, if it would last longer for records that are still being processed.
    pub fn cut_processing_short(&mut self, at: SimTime) {
        if let Some(outage) = self.waits.last_mut().filter(|outage| outage.to > at) {
            outage.to = at.max(outage.from);
            self.interrupted_at = Some(outage.to);
        }
    }

    /// Moves the outages that have ended before `time` to the log, unless they became outages after `watched_until`.
    pub fn close_outages(&mut self, time: SimTime, watched_until: SimTime, log: &mut Log) {
        for outage in self.waits.take_before(time) {
            // Offsets can turn out to have had no message for this reader.
            if outage.messages == 0 || outage.from + MIN_OUTAGE > watched_until {
                continue;
            }
            let ended = self.interrupted_at != Some(outage.to);
            let report = self.report(outage, ended);
            if ended {
                log.add(report);
            } else {
                self.interrupted.add(report);
            }
        }
        self.note_recovery(log);
    }

    /// Moves the interrupted outages to the log if the reader has got a message since.
    pub fn note_recovery(&mut self, log: &mut Log) {
        if !self.interrupted.is_empty() && Some(self.received_at) > self.interrupted_at {
            log.add_recovered(std::mem::take(&mut self.interrupted));
        }
    }

    fn report(&mut self, mut outage: Interval, ended: bool) -> Option<OutageReport> {
        if !outage.has_cause() {
            let early = self.early_cause.take_if(|(at, _)| (outage.from..=outage.to).contains(at));
            outage.add_cause(outage.to, early.map_or_else(Chain::unknown, |(_, chain)| chain));
        }

        assert!(outage.behind <= outage.messages, "each late message is stalled or behind");
        if outage.behind * 2 > outage.messages {
            outage.kind = OutageKind::Behind;
        }
        outage.cluster_prefix.clone_from(&self.cluster_prefix);
        let client = self.members[self.affected].name.to_string();
        outage.finish(&Subject { client, group: self.group_name() }, ended)
    }
}
