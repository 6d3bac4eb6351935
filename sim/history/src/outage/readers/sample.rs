//! Looks up what unread messages wait for, and closes the outages that no wait can prolong.

use std::cmp::Reverse;

use wire::sans_io::Nanos;
use world::{ProcId, SimTime};

use super::Readers;
use super::clients::follow_owner;
use super::cursor::ReadCursor;
use super::reader::Reader;
use crate::outage::MIN_OUTAGE;
use crate::outage::interval::{Log, Pace};
use crate::wait::{Chain, Inspector, PresentWait, Sources, Unread, WaitKind};

/// How long before a message is late its cause is first looked up. This covers the time until the next sample.
const LOOKAHEAD: Nanos = Nanos::from_millis(400);

/// The waits of one reader that are going on.
#[derive(Clone, Copy)]
struct OpenWaits<'a> {
    since: SimTime,
    /// The partition whose wait is explained: the one with the longest wait among those of the highest severity.
    worst: Option<(Severity, &'a ReadCursor)>,
}

/// How bad the wait of a partition is at present, in ascending order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Severity {
    SoonLate,
    /// Its late messages queue behind earlier ones.
    Behind,
    /// This outranks a backlog, because one slow member always has the oldest message, and would hide every stall.
    Stalled,
}

impl Readers {
    /// Adds the consumers among the processes that have started since the last sample.
    pub fn add_started(&mut self, sources: Sources<'_>) {
        for (proc, at) in std::mem::take(&mut self.started) {
            self.add_client(&Inspector::new(sources, sources.run.cluster_of(proc)), proc, at);
        }
    }

    pub fn sample(&mut self, sources: Sources<'_>, pace: Pace, log: &mut Log) {
        let now = sources.world.now();
        // A recovery that is slow is watched like the steps.
        if pace.may_open && self.watched_until.is_some() {
            self.watched_until = Some(now);
        }

        for index in 0..self.readers.len() {
            self.update_presence(index, now, |name| sources.run.restart_is_pending(name));
            let reader = &mut self.readers[index];
            if !reader.resets.is_empty() {
                reader.report_resets(&Inspector::new(sources, reader.cluster), log);
            }
        }

        if !self.readers.is_empty() && may_be_late_soon(self.oldest_wait, now) {
            self.sample_waits(sources, pace, log);
        }
    }

    /// Returns a wait for each reader and partition with an unread message, if something holds that message up.
    pub fn present_waits(&self, inspector: &Inspector<'_>) -> Vec<PresentWait> {
        let waits =
            self.logs.cursors().filter(|cursor| cursor.waiting_since().is_some()).filter_map(|cursor| {
                let reader = &self.readers[cursor.reader];
                let is_present =
                    reader.cluster == inspector.scenario.cluster.id && inspector.now < reader.until;
                let chain = is_present.then(|| reader.cause_of_wait(inspector, cursor))?;
                let member = &reader.members[cursor.owner.or(cursor.last_owner).unwrap_or(0)];
                Some(PresentWait::new(WaitKind::Consumer, Some(member.proc), Some(&cursor.partition), chain))
            });
        waits.filter(|wait| !wait.chain.is_unknown()).collect()
    }

    fn sample_waits(&mut self, sources: Sources<'_>, pace: Pace, log: &mut Log) {
        let now = sources.world.now();
        let mut all = vec![OpenWaits { since: now, worst: None }; self.readers.len()];
        for cursor in self.logs.cursors_mut() {
            let Some(since) = cursor.waiting_since() else { continue };
            let open = &mut all[cursor.reader];
            open.since = open.since.min(since);
            if may_be_late_soon(since, now) {
                let reader = &mut self.readers[cursor.reader];
                follow_owner(sources.world, reader, cursor);
                open.consider(reader, cursor, now);
            }
        }

        self.oldest_wait = all.iter().map(|open| open.since).min().unwrap_or(now);
        for (reader, open) in self.readers.iter_mut().zip(all) {
            reader.close_outages(open.since, self.watched_until.unwrap_or(SimTime::END), log);
            let Some((severity, cursor)) = open.worst.filter(|_| now < reader.until) else { continue };
            let inspector = Inspector::new(sources, reader.cluster);
            if severity > Severity::SoonLate {
                reader.explain_outage(&inspector, cursor, pace);
            } else if pace.may_open {
                reader.affected = cursor.last_owner.unwrap_or(0);
                reader.early_cause = Some((now, reader.cause_of_wait(&inspector, cursor)));
            }
        }
    }
}

fn may_be_late_soon(since: SimTime, now: SimTime) -> bool {
    (now + LOOKAHEAD).since(since) >= MIN_OUTAGE
}

impl<'a> OpenWaits<'a> {
    fn consider(&mut self, reader: &Reader, cursor: &'a ReadCursor, now: SimTime) {
        let severity = match cursor.is_late_at(reader, now) {
            true if cursor.is_stalled_at(reader, now) => Severity::Stalled,
            true => Severity::Behind,
            false if cursor.is_late_at(reader, now + LOOKAHEAD) => Severity::SoonLate,
            false => return,
        };

        let rank = |(severity, cursor): (Severity, &ReadCursor)| (severity, Reverse(cursor.waiting_since()));
        if self.worst.is_none_or(|worst| rank((severity, cursor)) > rank(worst)) {
            self.worst = Some((severity, cursor));
        }
    }
}

impl Reader {
    fn explain_outage(&mut self, inspector: &Inspector<'_>, cursor: &ReadCursor, pace: Pace) {
        let now = inspector.now;
        let since = cursor.waiting_since().expect("a late message waits");
        let outage = self.waits.cover(since, now);
        outage.add_partition(&cursor.partition);
        // After the last step, the runner itself closes clients and restarts nodes. That is no cause.
        if outage.has_cause() && !(pace.may_open && outage.needs_cause(now, pace)) {
            return;
        }
        if !outage.has_cause() {
            self.affected = cursor.last_owner.unwrap_or(0);
        }

        let chain = self.cause_of_wait(inspector, cursor);
        let waiting = cursor.owner.map_or(&self.members[..], |owner| &self.members[owner..=owner]);
        let outage = self.waits.cover(since, now);
        outage.add_error(now, |period| {
            waiting
                .iter()
                .find_map(|member| inspector.history.process(member.proc).error_behind(None, period))
        });
        outage.add_cause(now, chain);
    }

    fn cause_of_wait(&self, inspector: &Inspector<'_>, cursor: &ReadCursor) -> Chain {
        let now = inspector.now;
        let since = cursor.waiting_since().expect("only a wait has a cause");
        let members: Vec<ProcId> = self.members.iter().map(|member| member.proc).collect();
        let owner = cursor.owner.map(|index| members[index]);
        let is_program = |proc: &ProcId| {
            inspector
                .client_of(*proc)
                .is_some_and(|client| matches!(client.kind, scenario::ClientKind::Program(_)))
        };
        if let Some(program) = owner.filter(is_program) {
            return inspector.opaque_wait(program, &cursor.partition, since);
        }

        let unread = Unread {
            partition: cursor.partition.clone(),
            since,
            owner: owner.filter(|proc| inspector.world.client(*proc).is_some()),
            group: self.group.as_deref(),
            members: &members,
            is_advancing: cursor.received_at.is_some_and(|at| now.since(at) <= MIN_OUTAGE),
        };
        inspector.consumer_wait(&unread)
    }
}
