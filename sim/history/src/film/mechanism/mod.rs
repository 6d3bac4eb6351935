//! Records the timers, waits, held requests and flushed offsets of a lesson or a session.
//!
//! No event reports these, so they are sampled: soon after each fact, a few times in each second, and at each stop.
//! Other films do without them.

mod flushed;
pub(super) mod format;

use account::Cause;
use broker_core::coordinator::{GROUP_TOPIC, partition_for};
use client::TopicPartition;
use scenario::{Acks, ClusterId};
use wire::sans_io::{Instant, Nanos};
use wire::timer::Timer;
use world::{SimTime, World};

use super::format::{Kind, Micros};
use super::{Film, FilmBuilder};
use crate::outage::{Outages, ShownParts};
use crate::wait::{Countdown, PresentWait, RunView};
use format::{AcksChange, FilmCause, FilmHold, FilmTimer, FilmWait, OffsetsPartition};

const SAMPLE_INTERVAL: Nanos = Nanos::from_millis(250);
/// The cost of a sample grows with the partitions, and a picture has no room for the details of more.
const MAX_PARTITIONS: usize = 64;
/// The number of ended timers at which the older half is dropped. A quorum without a majority starts one every second.
const MAX_ENDED_TIMERS: usize = 400;

#[derive(Clone, Debug, Default)]
pub(super) struct Mechanism {
    /// `None` if the film has no samples.
    next_sample: Option<SimTime>,
    /// The number of facts at the last sample.
    seen_facts: usize,
    /// The number of those facts that change the picture.
    visible_facts: usize,
    ended_timers: Vec<FilmTimer>,
    running_timers: Vec<FilmTimer>,
    pub waits: Vec<FilmWait>,
    pub holds: Vec<FilmHold>,
    pub offsets_partitions: Vec<OffsetsPartition>,
    pub acks_changes: Vec<AcksChange>,
    pub flushed: flushed::Flushed,
}

impl Mechanism {
    pub fn is_sampled(&self) -> bool {
        self.next_sample.is_some()
    }

    pub fn timers(&self) -> Vec<FilmTimer> {
        let mut all = [&self.ended_timers[..], &self.running_timers[..]].concat();
        all.sort_by_key(|timer| timer.since);
        all
    }

    /// Replaces the running timers. One that was running before keeps its start.
    fn set_timers(&mut self, now: Micros, mut running: Vec<FilmTimer>) {
        for old in std::mem::take(&mut self.running_timers) {
            let is_same = |new: &&mut FilmTimer| {
                (new.kind, &new.owner, &new.process, new.partition)
                    == (old.kind, &old.owner, &old.process, old.partition)
                    && (new.started == old.started || new.deadline == old.deadline)
            };
            match running.iter_mut().find(is_same) {
                Some(new) => *new = FilmTimer { deadline: new.deadline, ..old },
                None => self.ended_timers.push(FilmTimer { until: Some(now.min(old.deadline)), ..old }),
            }
        }
        self.running_timers = running;

        if self.ended_timers.len() >= MAX_ENDED_TIMERS {
            self.ended_timers.drain(..MAX_ENDED_TIMERS / 2);
        }
    }

    fn set_holds(&mut self, now: Micros, world: &World) {
        let requests = world.held_requests().into_iter();
        let held: Vec<(&str, &'static str)> =
            requests.map(|(_, sender, api)| (&**world.name(sender), api.name())).collect();
        for hold in self.holds.iter_mut().filter(|hold| hold.until.is_none()) {
            if !held.iter().any(|(process, api)| *process == hold.process && *api == hold.api) {
                hold.until = Some(now);
            }
        }
        for (process, api) in held {
            if !self
                .holds
                .iter()
                .any(|hold| hold.until.is_none() && hold.process == process && hold.api == api)
            {
                self.holds.push(FilmHold { process: process.to_owned(), api, since: now, until: None });
            }
        }
    }
}

impl Film {
    pub(super) fn follows_disks(&self) -> bool {
        self.mechanism.is_sampled() && self.partitions.len() <= MAX_PARTITIONS
    }
}

impl FilmBuilder {
    /// Makes samples due from now on.
    pub fn start_sampling(&mut self) {
        self.film.mechanism.next_sample = Some(SimTime::ZERO);
    }

    pub fn sample_is_due(&self, now: SimTime) -> bool {
        let Mechanism { next_sample, seen_facts, .. } = self.film.mechanism;
        next_sample.is_some_and(|at| at <= now || seen_facts < self.film.facts.len())
    }

    pub fn record_acks(&mut self, at: SimTime, process: &str, acks: Acks) {
        let change = AcksChange {
            at: self.film.micros(at),
            process: process.to_owned(),
            acks: acks.name().to_owned(),
        };
        self.film.mechanism.acks_changes.push(change);
    }

    /// Returns a number that grows with each change of the picture. Retries, heartbeats and timers are no changes.
    pub fn change_count(&self, counts_flushes: bool) -> usize {
        let film = &self.film;
        let logs = film.appends.len() + film.ends.len() + film.starts.len() + film.watermarks.len();
        let clients = self.completed_batches + film.reads.len() + self.changed_commits;
        let cluster = film.mechanism.visible_facts + film.mechanism.offsets_partitions.len();
        let flushes = if counts_flushes { film.mechanism.flushed.rows.len() } else { 0 };
        logs + film.details.compactions.len() + clients + cluster + flushes
    }

    /// Records the present timers, held requests and disks, and the partitions of the groups' offsets.
    pub fn sample(&mut self, run: &dyn RunView, world: &World, outages: &Outages) {
        let now = self.film.micros(world.now());
        let mut timers = Vec::new();
        let mut offsets_partitions = Vec::new();
        for cluster in (0..run.cluster_count()).map(ClusterId) {
            let shown = self.shown_parts(run, cluster);
            let countdowns = outages.countdowns(run, world, &shown);
            timers.extend(countdowns.into_iter().map(|countdown| self.timer(world, cluster, countdown)));
            offsets_partitions
                .extend(shown.groups.iter().filter_map(|group| offsets_partition(run, cluster, group, now)));
        }
        if self.film.follows_disks() {
            self.film.record_flushed(world);
        }

        let mechanism = &mut self.film.mechanism;
        mechanism.set_timers(now, timers);
        mechanism.set_holds(now, world);
        for new in offsets_partitions {
            let last = mechanism.offsets_partitions.iter().rfind(|old| old.group == new.group);
            if last.is_none_or(|old| {
                (old.leader, &old.replicas, &old.isr) != (new.leader, &new.replicas, &new.isr)
            }) {
                mechanism.offsets_partitions.push(new);
            }
        }

        let new_facts = &self.film.facts[mechanism.seen_facts..];
        mechanism.visible_facts += new_facts.iter().filter(|fact| is_visible(&fact.kind)).count();
        mechanism.seen_facts = self.film.facts.len();
        mechanism.next_sample = Some(world.now() + SAMPLE_INTERVAL);
    }

    /// Takes a sample, and records why everything waits that waits now.
    pub fn sample_with_waits(&mut self, run: &dyn RunView, world: &World, outages: &Outages) {
        if !self.film.mechanism.is_sampled() {
            return;
        }

        self.sample(run, world, outages);
        for cluster in (0..run.cluster_count()).map(ClusterId) {
            let present = outages.present_waits(run, world, &self.shown_parts(run, cluster));
            let waits: Vec<FilmWait> =
                present.into_iter().map(|wait| self.wait(world, cluster, wait)).collect();
            self.film.mechanism.waits.extend(waits);
        }
    }

    fn shown_parts<'a>(&'a self, run: &'a dyn RunView, cluster: ClusterId) -> ShownParts<'a> {
        let film = &self.film;
        let partitions = film.partitions.iter().zip(&film.partition_clusters).take(MAX_PARTITIONS);
        let seen = film.groups.iter().zip(&film.group_clusters).filter(|(_, of)| **of == cluster);
        // A group that has never had a coordinator is in no event.
        let declared = run.scenario_of(cluster).local_clients().filter_map(|client| match &client.kind {
            scenario::ClientKind::Consumer { group, .. } => group.as_deref(),
            _ => None,
        });
        let mut groups: Vec<&str> = seen.map(|(group, _)| &**group).chain(declared).collect();
        groups.sort_unstable();
        groups.dedup();

        ShownParts {
            cluster,
            partitions: partitions.filter(|(_, of)| **of == cluster).map(|(at, _)| at).collect(),
            groups,
            members: film.members.iter().map(|(id, (client, _))| (&**id, &**client)).collect(),
        }
    }

    fn index_in(&self, cluster: ClusterId, partition: Option<TopicPartition>) -> Option<u32> {
        self.partition_indexes.get(&(cluster, partition?)).copied()
    }

    fn timer(&self, world: &World, cluster: ClusterId, countdown: Countdown) -> FilmTimer {
        let now = self.film.micros(world.now());
        // A timer can have started before time 0.
        let signed = |at: Instant| (at.0 as i64 - self.film.origin.0 as i64).div_euclid(1_000);
        FilmTimer {
            kind: countdown.kind,
            owner: world.name(countdown.owner).to_string(),
            process: world.name(countdown.process).to_string(),
            partition: self.index_in(cluster, countdown.partition),
            started: countdown.started.map_or(now, signed),
            deadline: signed(countdown.deadline),
            setting: countdown.setting,
            since: now,
            until: None,
        }
    }

    fn wait(&self, world: &World, cluster: ClusterId, wait: PresentWait) -> FilmWait {
        let partition = self.index_in(cluster, wait.partition);
        let timers = wait.chain.timers().to_vec();
        let link = |cause: Cause| FilmCause {
            kind: cause.kind.name().to_owned(),
            deadline: self.deadline_of(&cause, partition, &timers),
            actor: cause.actor.or(cause.nodes.first().cloned()),
            setting: cause.setting.as_ref().map(|setting| setting.name.clone()),
            value: cause.setting.and_then(|setting| setting.value),
            nodes: cause.nodes,
            count: cause.shortfall.map(|(count, _)| count),
            needs: cause.shortfall.map(|(_, needs)| needs),
        };
        FilmWait {
            at: self.film.micros(world.now()),
            kind: wait.kind,
            process: wait.process.map(|proc| world.name(proc).to_string()),
            numbers: wait.numbers,
            partition,
            causes: wait.chain.into_causes().into_iter().map(link).collect(),
        }
    }

    /// Prefers the timer that is drawn to those of the chain, so that the words agree with the picture.
    fn deadline_of(&self, cause: &Cause, partition: Option<u32>, of_chain: &[Timer]) -> Option<Micros> {
        let setting = cause.setting.as_ref()?.name.as_str();
        let drawn = self.film.mechanism.running_timers.iter().find(|timer| {
            timer.setting == setting
                && Some(&timer.process) == cause.actor.as_ref()
                && (timer.partition.is_none() || timer.partition == partition)
        });
        let own = of_chain.iter().find(|timer| timer.setting.name() == setting);
        drawn.map(|timer| timer.deadline).or(own.map(|timer| self.film.micros(SimTime(timer.deadline.0))))
    }
}

fn offsets_partition(
    run: &dyn RunView,
    cluster: ClusterId,
    group: &str,
    at: Micros,
) -> Option<OffsetsPartition> {
    let partitions = &run.state_of(cluster).partitions;
    let key = |number| (GROUP_TOPIC.to_owned(), number);
    let count = partitions.range(key(0)..=key(i32::MAX)).len() as i32;
    let number = partition_for(group, count.max(1));
    let state = partitions.get(&key(number))?;
    Some(OffsetsPartition {
        at,
        group: run.scenario_of(cluster).cluster.qualify(group),
        number,
        leader: state.leader,
        replicas: state.replicas.clone(),
        isr: state.isr.clone(),
    })
}

fn is_visible(kind: &Kind) -> bool {
    let of_nodes = matches!(
        kind,
        Kind::Process { .. } | Kind::Fenced { .. } | Kind::Unfenced { .. } | Kind::Controller { .. }
    );
    let of_partitions = matches!(
        kind,
        Kind::Topic { .. } | Kind::Partition { .. } | Kind::Leads { .. } | Kind::Follows { .. }
    );
    let of_consumers =
        matches!(kind, Kind::Assigned { .. } | Kind::Left { .. } | Kind::Owns { .. } | Kind::Position { .. });
    of_nodes || of_partitions || of_consumers
}
