//! The claims about the replicas, the logs and the messages of a partition.

use std::collections::BTreeMap;

use history::film::format::{HostFault, Kind, Link};
use wire::ErrorCode;

use super::change::{Changes, Effect};
use super::{
    Headline, JUST_BEFORE, NOTICEABLE, Narrator, Point, cut_claims, mirror, status_changes, status_since,
    violation_headline, violation_point,
};
use crate::claim::Claim;
use crate::curve::{Count, Curve, Episodes};
use crate::outcome;
use crate::run::{Commit, Leadership, Partition, Process, Reason, Run, Status, Topic, Violation};
use crate::spans::{self, Micros};

/// A producer's queue is abnormal from when it exceeds the first number until it is down to the second.
const QUEUE: (i64, i64) = (40, 14);

/// Keys are named only if a partition has at most this many.
const MAX_KEYS: usize = 6;

/// The share of a cluster that is hit is told if it has more partitions than this.
const FEW_PARTITIONS: i64 = 6;

pub(super) struct Replicas<'a> {
    run: &'a Run,
    partition: &'a Partition,
    topic: &'a Topic,
    /// True for the picture of the logs.
    of_logs: bool,
    changes: Changes<'a>,
    queued: Episodes,
    unreplicated: Episodes,
    behind: Episodes,
    /// The intervals in which the film does not tell the high watermark.
    watermark_unknown: Episodes,
    cuts: Vec<&'a Link>,
    faults: Vec<&'a HostFault>,
    violations: Vec<&'a Violation>,
    /// The keys that came here from another partition: the time, the key and that partition.
    arrivals: Vec<(Micros, i64, &'a Partition)>,
    /// The first time at which a key of the topic was in two partitions.
    first_move: Micros,
}

impl<'a> Replicas<'a> {
    pub fn new(run: &'a Run, partition: &'a Partition, of_logs: bool) -> Replicas<'a> {
        let topic = &run.topics[partition.topic];
        let brokers: Vec<String> =
            partition.brokers.iter().map(|id| run.node_name(&partition.cluster, *id)).collect();
        let controllers = run.quorum(&partition.cluster).into_iter().flat_map(|quorum| &quorum.controllers);
        let clients = run.clients.iter().filter(|client| client.topics.contains(&topic.name));
        let peers = brokers.iter().chain(controllers).chain(clients.flat_map(|client| &client.processes));
        let peers: Vec<String> = peers.cloned().collect();
        let watermark = run.curve(partition.watermark);
        let unknown = watermark.points().iter().map(|(at, offset)| (*at, i64::from(*offset < 0)));
        Replicas {
            run,
            partition,
            topic,
            of_logs,
            changes: Changes::new(run, partition),
            queued: run.curve(topic.waiting).episodes(QUEUE.0, QUEUE.1, NOTICEABLE / 4),
            unreplicated: run.curve(partition.isr_gap).episodes(4, 0, NOTICEABLE),
            behind: run.curve(partition.replica_gap).episodes(4, 0, NOTICEABLE),
            watermark_unknown: Curve::of_values(unknown).positive(),
            cuts: run.cuts_between(&brokers, &peers),
            faults: run.faults.iter().filter(|fault| peers.contains(&fault.process)).collect(),
            violations: run.violations.iter().filter(|found| found.subject == partition.name).collect(),
            arrivals: {
                let own = topic.key_moves.iter().filter(|moved| moved.to == partition.index);
                own.map(|moved| (moved.at, moved.key, &run.partitions[moved.from])).collect()
            },
            first_move: topic.key_moves.first().map_or(Micros::MAX, |moved| moved.at),
        }
    }

    fn broker(&self, id: i32) -> &'a Process {
        self.run.broker(&self.partition.cluster, id)
    }

    fn name(&self, id: i32) -> String {
        self.run.node_name(&self.partition.cluster, id)
    }

    /// Returns true if the leader runs and has its log open.
    fn leader_runs(&self, at: Micros) -> bool {
        self.partition.at(at).leader.is_some_and(|id| self.broker(id).runs(at))
            && self.partition.leader_log(at).is_some_and(|log| !log.closed.contains(at))
    }

    fn is_offline(&self, id: i32, at: Micros) -> bool {
        self.partition.logs.get(&id).is_some_and(|log| log.offline.contains(at))
    }

    /// Returns true if the film tells what the logs of these brokers hold.
    fn are_known(&self, brokers: &[i32], at: Micros) -> bool {
        let is_known = |id: &i32| {
            let closed = self.partition.logs.get(id).and_then(|log| log.closed.at(at));
            let loss = self.broker(*id).last_disk_loss(at);
            closed.zip(loss).is_none_or(|(closed, loss)| loss < closed.from) && !self.is_offline(*id, at)
        };
        self.leader_runs(at) && brokers.iter().all(is_known)
    }

    fn has(&self, count: Count, at: Micros) -> bool {
        self.run.value(count, at) > 0
    }

    /// Returns what is wrong with the leader and the ISR.
    fn replica_warnings(&self, at: Micros) -> Vec<Claim> {
        let Leadership { leader, replicas, isr, .. } = self.partition.at(at);
        let mut down: BTreeMap<Status, Vec<i32>> = BTreeMap::new();
        for id in isr.iter().filter(|id| !self.broker(**id).runs(at)) {
            down.entry(self.broker(*id).at(at).value).or_default().push(*id);
        }
        let mut claims: Vec<Claim> =
            down.into_iter().map(|(status, brokers)| Claim::DownInSync { brokers, status }).collect();
        if leader.is_none() {
            claims.push(Claim::Leaderless);
            return claims;
        }
        let mut missing: Vec<i32> = replicas.iter().copied().filter(|id| !isr.contains(id)).collect();
        missing.sort_unstable();
        let was_in = |id: &i32| {
            self.partition.history.iter().any(|span| span.from <= at && span.value.isr.contains(id))
        };
        let (out, new): (Vec<i32>, Vec<i32>) =
            missing.into_iter().partition(|id| was_in(id) || !self.broker(*id).runs(at));
        claims.extend((!out.is_empty()).then_some(Claim::Out { brokers: out }));
        claims.extend((!new.is_empty()).then_some(Claim::CatchingUp { brokers: new }));
        claims
    }

    fn stale_leader(&self, at: Micros) -> Option<Claim> {
        let (broker, _) = self.partition.stale_leaders.iter().find(|(_, episodes)| episodes.contains(at))?;
        Some(Claim::StaleLeader { broker: self.name(*broker) })
    }

    /// Returns the records that a replica will have to remove, or else those that one removed last.
    fn log_warning(&self, at: Micros) -> Option<Claim> {
        let is_divergent =
            |(id, records): &&(i32, Count)| self.has(*records, at) && self.are_known(&[*id], at);
        if let Some((id, records)) = self.partition.divergent.iter().find(is_divergent) {
            return Some(Claim::Divergent { broker: self.name(*id), records: *records });
        }
        let removals =
            self.partition.logs.iter().flat_map(|(id, log)| log.removals.iter().map(move |it| (*id, it)));
        let (id, removal) = removals.filter(|(_, it)| it.at <= at).max_by_key(|(_, it)| it.at)?;
        let (truncated, power_lost) = self.run.removal_cause(self.partition, id, removal.at);
        // The empty log of a new topic of the same name has not lost anything.
        if self.partition.deleted(at).is_some_and(|deleted| removal.at < deleted || !truncated && !power_lost)
        {
            return None;
        }
        Some(Claim::Shortened {
            broker: self.name(id),
            at: removal.at,
            records: removal.records(),
            truncated,
            power_lost,
        })
    }

    /// Returns the records that the leader has lost in a power failure.
    fn power_loss(&self, at: Micros) -> Option<Claim> {
        let id = self.partition.at(at).leader?;
        let removal = self.partition.logs.get(&id)?.removals.iter().rfind(|removal| removal.at <= at)?;
        let (truncated, power_lost) = self.run.removal_cause(self.partition, id, removal.at);
        power_lost.then(|| Claim::Shortened {
            broker: self.name(id),
            at: removal.at,
            records: removal.records(),
            truncated,
            power_lost,
        })
    }

    /// Returns the cause of the lost messages, and then what has become of their records.
    fn loss_detail(&self, at: Micros) -> Vec<Claim> {
        let is_of_loss = |claim: &Claim| !matches!(claim, Claim::Shortened { at, .. } if *at < self.changes.first_lost_ack);
        let election = self.changes.behind_loss(at);
        let is_unclean = matches!(election, Some(Claim::ElectedWithout { unclean: true, .. }));

        // A leader that was in sync has had the records, so its election says less than its power failure.
        match self.power_loss(at).filter(is_of_loss) {
            Some(power_loss) if !is_unclean => vec![power_loss],
            _ => election.into_iter().chain(self.log_warning(at).filter(is_of_loss)).collect(),
        }
    }

    /// Returns the last failed fetch of a follower that has been neither appended to nor restarted since.
    fn fetch_failure(&self, at: Micros) -> Option<Claim> {
        let Leadership { replicas, isr, .. } = self.partition.at(at);
        replicas.iter().filter(|id| !isr.contains(id) && self.broker(**id).runs(at)).find_map(|id| {
            let log = self.partition.logs.get(id)?;
            let (since, error) = log.fetch_errors.iter().rfind(|(time, _)| *time <= at)?;
            let is_last = log.end.next_change(*since).is_none_or(|next| next > at)
                && self.broker(*id).at(at).from <= *since;
            is_last.then(|| Claim::FetchFailed { broker: self.name(*id), error: error.clone() })
        })
    }

    /// Returns the claim about the preferred replica, if a preferred election has just made it the leader or will.
    fn preferred_leader(&self, at: Micros) -> Option<Claim> {
        let is_preferred = |commit: &Commit| commit.reason == Reason::PreferredElection;
        let Leadership { leader, replicas, isr, .. } = self.partition.at(at);
        let id = *replicas.first()?;
        if *leader == Some(id) {
            return self
                .changes
                .last(at, |_| true)
                .is_some_and(is_preferred)
                .then(|| Claim::LeadsAgain { broker: self.name(id) });
        }
        let leads = |index: &usize| self.run.partitions[*index].at(at).leader == Some(id);
        let is_next = self.partition.commits.iter().find(|commit| commit.at > at).is_some_and(is_preferred);
        (is_next && isr.contains(&id) && !self.topic.partitions.iter().any(leads))
            .then(|| Claim::LeadsNothing { broker: self.name(id), topic: self.topic.name.clone() })
    }

    fn fault(&self, at: Micros) -> Option<Claim> {
        let fault = self.faults.iter().find(|fault| fault.holds_at(at))?;
        Some(Claim::Faulty { process: fault.process.clone(), fault: fault.fault })
    }

    fn login_failure(&self, at: Micros) -> Option<Claim> {
        let (client, _) = self.topic.failed_logins.iter().find(|(_, episodes)| episodes.contains(at))?;
        Some(Claim::LoginFailed { client: client.clone() })
    }

    fn below_min_isr(&self, at: Micros) -> Option<Claim> {
        let Leadership { replicas, isr, .. } = self.partition.at(at);
        let min: usize = self.run.setting(self.partition, "min.insync.replicas", at)?.parse().ok()?;
        // Kafka requires no more than the partition has.
        (isr.len() < min.min(replicas.len()) && self.leader_runs(at))
            .then_some(Claim::BelowMinIsr { in_sync: isr.len(), min })
    }

    /// Returns the reasons for what a headline says, the most direct first.
    fn reasons(&self, effect: Effect<'_>, at: Micros) -> Vec<Claim> {
        let now = self.partition.at(at);
        let down = now.isr.iter().map(|id| self.broker(*id)).find(|broker| !broker.runs(at));
        let not_fenced = down.map(|broker| {
            let (status, since) = status_since(broker, at);
            Claim::NotFenced { broker: broker.name.clone(), status, since }
        });
        let quorum = self.run.quorum(&self.partition.cluster);
        let no_controller =
            quorum.is_some_and(|it| down.is_some() && it.leaders.len() > 1 && it.leader(at).is_none());
        let mut claims: Vec<Claim> = not_fenced.into_iter().collect();
        claims.extend(no_controller.then_some(Claim::QuorumLeader { leader: None }));
        let offline = now.replicas.iter().find(|id| self.is_offline(**id, at));
        claims.extend(offline.map(|id| Claim::Offline { broker: self.name(*id) }));
        claims.extend(self.below_min_isr(at));
        claims.extend(cut_claims(&self.cuts, at));
        if self.unreplicated.contains(at) && self.leader_runs(at) && !self.watermark_unknown.contains(at) {
            claims.push(Claim::Watermark { offset: self.partition.watermark });
        } else if down.is_none() {
            claims.extend(self.changes.behind(effect, at));
        }
        claims.extend(self.fetch_failure(at));
        if matches!(
            claims[..],
            [Claim::Changed { reason: Reason::ControlledShutdown, leaderless: false, .. }]
        ) {
            let producers = &self.topic.producers;
            let claim = |longest| Claim::LongestWait { producers: producers.clone(), longest };
            claims.extend(self.topic.longest_wait.map(claim));
        }
        let is_new = |id: &i32| !now.isr.contains(id) && self.broker(*id).runs(at);
        if self.behind.contains(at) && now.replicas.iter().any(is_new) && self.are_known(&now.replicas, at) {
            claims.push(Claim::Behind { records: self.partition.replica_gap });
        }
        claims.truncate(2);
        let spread = quorum.filter(|it| {
            self.run.value(it.partitions, at) > FEW_PARTITIONS && self.has(it.under_replicated, at)
        });
        claims.extend(
            spread.map(|it| Claim::UnderReplicated { partitions: it.under_replicated, of: it.partitions }),
        );
        claims
    }

    /// Returns the claim about failed messages, and its details.
    fn failures(&self, at: Micros) -> Option<(Claim, Vec<Claim>)> {
        let (producers, Topic { failed, indefinite, .. }) = (&self.topic.producers, self.topic);
        let episode = self.topic.failing.at(at)?;
        let unknown = self
            .has(*indefinite, at)
            .then(|| Claim::Indefinite { producers: producers.clone(), messages: *indefinite });
        let failed =
            self.has(*failed, at).then(|| Claim::Failed { producers: producers.clone(), messages: *failed });
        let mut claims = failed.into_iter().chain(unknown);
        Some((claims.next()?, self.last_error(episode.from, at).into_iter().chain(claims).collect()))
    }

    /// Returns the producers' last error, unless it is older than `since`.
    fn last_error(&self, since: Micros, at: Micros) -> Option<Claim> {
        let errors = &self.topic.errors;
        let (_, client, error) = errors[..errors.partition_point(|(time, ..)| *time <= at)]
            .last()
            .filter(|it| it.0 >= since)?
            .clone();
        Some(Claim::LastError { client, error })
    }

    /// Returns what is notable about the contents of a partition whose replicas are well, the most notable first.
    fn contents(&self, at: Micros) -> Vec<Claim> {
        let (partition, topic) = (self.partition, self.topic);
        let mut claims = Vec::new();
        // The counts include the messages of a deleted topic of the same name.
        if partition.deleted(at).is_some() {
            return claims;
        }
        let moved: Vec<_> = self.arrivals.iter().filter(|(since, ..)| *since <= at).collect();
        if let Some((_, _, from)) = moved.first() {
            let mut keys: Vec<i64> =
                moved.iter().filter(|it| it.2.index == from.index).map(|(_, key, _)| *key).collect();
            keys.sort_unstable();
            claims.push(Claim::KeysMoved { keys, from: from.name.clone(), to: partition.name.clone() });
        }
        if self.leader_runs(at) {
            let Partition { compacted, start, .. } = *partition;
            claims.extend(self.has(compacted, at).then_some(Claim::Compacted { records: compacted }));
            claims.extend(self.has(start, at).then_some(Claim::LogStart { offset: start }));
        }
        for (client, sources) in &partition.sources {
            let source = spans::at(sources, at).value.filter(|id| partition.at(at).leader != Some(*id));
            claims.extend(
                source.map(|id| Claim::ReadFromFollower { client: client.clone(), broker: self.name(id) }),
            );
        }
        if self.has(topic.resent, at) && partition.commits.is_empty() {
            claims.push(Claim::Resent { producers: topic.producers.clone(), messages: topic.resent });
        }
        // The spread of messages is worth a sentence only if nothing is wrong.
        if topic.partitions.len() < 2
            || self.run.failure.is_some()
            || self.cuts.iter().any(|cut| cut.holds_at(at))
            || !partition.commits.is_empty()
            || !self.has(partition.acknowledged, at)
        {
            return claims;
        }
        if (1..=MAX_KEYS).contains(&partition.keys.len())
            && topic.hot_key.is_none()
            && partition.keys[0].0 <= at
        {
            let mut keys: Vec<i64> =
                partition.keys.iter().filter(|(since, _)| *since <= at).map(|(_, key)| *key).collect();
            keys.sort_unstable();
            claims.push(Claim::Keys { partition: partition.name.clone(), keys });
            claims.extend((at < self.first_move).then_some(Claim::KeysStay));
        } else {
            claims.push(Claim::Share {
                partition: partition.name.clone(),
                own: partition.acknowledged,
                all: topic.acknowledged,
            });
            claims.extend(topic.is_keyless.then_some(Claim::Keyless));
        }
        claims
    }

    fn calm_headline(&self, at: Micros, in_sync: Claim) -> Headline {
        let mut contents = self.contents(at).into_iter();
        match self.fault(at).or_else(|| self.preferred_leader(at)) {
            Some(claim @ Claim::LeadsAgain { .. }) => {
                let detail = self.reasons(Effect::Claim(&claim), at).into_iter().chain([in_sync]).collect();
                return Headline { summary: vec![claim], warning: Vec::new(), detail };
            }
            Some(claim) => {
                let detail = self.reasons(Effect::Claim(&claim), at);
                return Headline { summary: vec![in_sync], warning: vec![claim], detail };
            }
            None => {}
        }
        let Some(first) = contents.next() else {
            let cut = cut_claims(&self.cuts, at).next();
            let mut detail = self.reasons(cut.as_ref().map_or(Effect::State, Effect::Claim), at);
            let cut = detail.iter().position(|claim| matches!(claim, Claim::Cut { .. }));
            let warning = Vec::from_iter(cut.map(|index| detail.remove(index)));
            return Headline { summary: vec![in_sync], warning, detail };
        };
        let reasons = self.reasons(Effect::Claim(&first), at);
        let mut summary = vec![first];
        if matches!(summary[0], Claim::Resent { .. }) && at >= self.run.end {
            summary.extend(outcome::duplicates(self.run, self.topic));
        }
        Headline {
            summary,
            warning: Vec::new(),
            detail: contents.chain(reasons).chain([in_sync]).take(3).collect(),
        }
    }

    fn replica_points(&self) -> Vec<(Point, Option<Micros>)> {
        let Partition { commits, brokers, stale_leaders, replica_gap, .. } = self.partition;
        let first = |wanted: &dyn Fn(&Commit) -> bool| {
            commits.iter().find(|commit| wanted(commit)).map(|commit| commit.at)
        };
        let lost_leader = |Commit { before, after, .. }: &Commit| {
            before.leader.is_some_and(|id| after.replicas.contains(&id) && !after.isr.contains(&id))
        };
        // An election by a command is the cure of an imbalance, while one by the controller is the point itself.
        let preferred =
            commits.iter().rfind(|commit| commit.reason == Reason::PreferredElection).map(|commit| {
                let before = commit.at - JUST_BEFORE;
                let is_idle = matches!(self.preferred_leader(before), Some(Claim::LeadsNothing { .. }));
                let mut steps =
                    self.run.facts[..commit.fact].iter().filter(|it| matches!(it.kind, Kind::Step { .. }));
                let follows_command = steps
                    .next_back()
                    .is_some_and(|it| matches!(&it.kind, Kind::Step { verb } if verb == "command"));
                if is_idle && follows_command { before } else { commit.at }
            });
        let moving = commits.iter().find(|commit| commit.after.replicas.len() > commit.before.replicas.len());
        let down = brokers
            .iter()
            .filter_map(|id| self.broker(*id).status.iter().skip(1).find(|it| it.value != Status::Running));
        let stale = stale_leaders.iter().flat_map(|(_, episodes)| episodes.starts());
        vec![
            (Point::Down, down.map(|span| span.from).min()),
            (Point::Shrunk, first(&|commit| commit.after.isr.len() < commit.before.isr.len())),
            (
                Point::CatchingUp,
                moving.map(|it| {
                    self.run
                        .curve(*replica_gap)
                        .peak_time(it.at, spans::at(&self.partition.history, it.at).to)
                }),
            ),
            (Point::LeaderLost, first(&lost_leader)),
            (Point::Preferred, preferred),
            (Point::Fault, self.faults.first().map(|fault| fault.since)),
            (Point::StaleLeader, stale.min()),
        ]
    }

    fn message_points(&self) -> Vec<(Point, Option<Micros>)> {
        let (partition, topic) = (self.partition, self.topic);
        let last = |count: Count| self.run.curve(count).times().last();
        let written = last(partition.acknowledged);
        let has_keys = (1..=MAX_KEYS).contains(&partition.keys.len()) && topic.partitions.len() > 1;
        let longest = topic.failing.0.iter().max_by_key(|span| span.to.min(self.run.end) - span.from);
        // The last failure of the longest episode, if possible while the ISR, a refusal and a dead broker explain it.
        let failed = longest.and_then(|episode| {
            let times = [topic.failed, topic.indefinite]
                .map(|count| self.run.curve(count).during(episode.from, episode.to));
            let times = times.into_iter().flatten().map(|(at, _)| *at).filter(|at| *at >= episode.from);
            let changes: Vec<Micros> =
                partition.changes().filter(|at| self.below_min_isr(*at).is_some()).collect();
            let is_down =
                |at: Micros| partition.brokers.iter().any(|id| self.broker(*id).at(at).value == Status::Dead);
            let is_refusal = |at: Micros| {
                matches!(self.last_error(episode.from, at), Some(Claim::LastError { error, .. }) if error == ErrorCode::NOT_ENOUGH_REPLICAS.name())
            };
            times.max_by_key(|at| {
                (changes.contains(&spans::at(&partition.history, *at).from), is_refusal(*at), is_down(*at), *at)
            })
        });
        let follower = partition.sources.iter().flat_map(|(_, sources)| sources);
        let mut follower =
            follower.filter(|span| span.value.is_some() && span.value != partition.at(span.from).leader);
        let queue = self.queued.0.iter().max_by_key(|span| span.to - span.from);
        vec![
            (Point::Share, written.and(last(topic.acknowledged))),
            (Point::Keys, written.and(last(topic.acknowledged)).filter(|_| has_keys)),
            (
                Point::Queue,
                written.and(queue).map(|span| self.run.curve(topic.waiting).peak_time(span.from, span.to)),
            ),
            (
                Point::Resent,
                written.and(last(topic.resent)).filter(|_| !self.cuts.is_empty()).map(|_| self.run.end),
            ),
            (
                Point::FollowerRead,
                follower.next().map(|span| {
                    self.cuts.first().map_or(span.from, |cut| cut.until.map_or(cut.since, |until| until - 1))
                }),
            ),
            (Point::Deleted, written.and(last(partition.start))),
            (Point::Compacted, written.and(last(partition.compacted))),
            (Point::KeysMoved, self.arrivals.last().map(|(at, ..)| *at)),
            (Point::Failed, failed),
            (Point::Mirror, mirror::headline(self.run, partition).map(|_| self.run.end)),
        ]
    }

    fn removals(&self) -> impl Iterator<Item = Micros> {
        self.partition.logs.values().flat_map(|log| log.removals.iter().map(|removal| removal.at))
    }
}

impl Narrator for Replicas<'_> {
    fn headline(&self, at: Micros) -> Headline {
        let (partition, now) = (self.partition, self.partition.at(at));
        if now.replicas.is_empty() {
            return Headline { summary: vec![Claim::Absent], ..Headline::default() };
        }
        let in_sync = Claim::InSync { isr: now.isr.clone() };
        if self.has(partition.lost, at) {
            let detail = self.loss_detail(at);
            let summary = (!self.of_logs).then_some(in_sync).into_iter().collect();
            return Headline { summary, warning: vec![Claim::Lost { messages: partition.lost }], detail };
        }
        if let Some(headline) = mirror::headline(self.run, partition).filter(|_| at >= self.run.end) {
            return headline;
        }
        if self.violations.iter().any(|found| found.at <= at)
            && let Some(headline) = violation_headline(&self.violations, &self.turns(), at)
        {
            return headline;
        }
        if let Some(claim) = self.log_warning(at).filter(|_| self.of_logs) {
            let detail = self.reasons(Effect::Claim(&claim), at);
            return Headline { summary: Vec::new(), warning: vec![claim], detail };
        }
        if let Some(claim) = self.stale_leader(at) {
            let detail = self.reasons(Effect::Claim(&claim), at);
            return Headline { summary: vec![in_sync], warning: vec![claim], detail };
        }

        let mut warning = self.replica_warnings(at);
        let trouble =
            self.topic.failing.at(at).or(self.queued.at(at)).map_or(Micros::MAX, |episode| episode.from);
        let mut detail =
            self.reasons(warning.first().map_or(Effect::TroubleSince(trouble), Effect::Claim), at);
        if let Some((claim, more)) = self.failures(at) {
            if warning.is_empty() {
                let warning = self.login_failure(at).into_iter().chain([claim]).collect();
                let detail = detail.into_iter().take(1).chain(more).chain([in_sync]).collect();
                return Headline { summary: Vec::new(), warning, detail };
            }
            warning.truncate(1);
            warning.push(claim);
            detail.truncate(1);
            detail.extend(more);
        } else if warning.is_empty() && self.unreplicated.contains(at) && self.are_known(&now.isr, at) {
            warning.push(Claim::Unreplicated { records: partition.isr_gap });
        } else if warning.is_empty() && self.queued.contains(at) {
            warning.extend(self.login_failure(at));
            warning.push(Claim::Waiting {
                producers: self.topic.producers.clone(),
                messages: self.topic.waiting,
            });
            detail.extend(self.queued.at(at).and_then(|episode| self.last_error(episode.from, at)));
        }
        if warning.is_empty() {
            self.calm_headline(at, in_sync)
        } else {
            Headline { summary: vec![in_sync], warning, detail }
        }
    }

    fn turns(&self) -> Vec<Micros> {
        let status = self.partition.brokers.iter().flat_map(|id| &self.broker(*id).status);
        let down = status
            .filter(|span| !matches!(span.value, Status::Running | Status::Starting))
            .map(|span| span.from);
        let cuts = self.cuts.iter().flat_map(|cut| cut.bounds());
        self.partition.changes().chain(down).chain(self.removals()).chain(cuts).collect()
    }

    fn onsets(&self) -> Vec<Micros> {
        let counts = [self.partition.lost, self.partition.compacted, self.partition.start];
        let counts = counts.into_iter().filter_map(|count| self.run.curve(count).times().next());
        let offline = self.partition.logs.values().flat_map(|log| log.offline.starts());
        let faults = self.faults.iter().map(|fault| fault.since).chain(offline);
        counts
            .chain(faults)
            .chain(self.topic.failing.starts())
            .chain(self.arrivals.first().map(|(at, ..)| *at))
            .collect()
    }

    fn changes(&self) -> Vec<Micros> {
        let (run, partition, topic) = (self.run, self.partition, self.topic);
        let mut times = vec![self.first_move];
        times.extend(self.changes.loss_times());
        for broker in partition.brokers.iter().map(|id| self.broker(*id)) {
            times.extend(status_changes(broker).chain(broker.disk_losses.iter().copied()));
        }
        for log in partition.logs.values() {
            times.extend(log.closed.bounds().chain(log.offline.bounds()));
            let errors = log.fetch_errors.iter().map(|(at, _)| *at);
            times.extend(errors.flat_map(|at| [Some(at), log.end.next_change(at)]).flatten());
        }
        times.extend(self.faults.iter().filter_map(|fault| fault.until));
        times.extend(topic.failed_logins.iter().flat_map(|(_, episodes)| episodes.bounds()));
        if partition.commits.iter().any(|commit| commit.reason == Reason::PreferredElection) {
            times.extend(topic.partitions.iter().flat_map(|index| run.partitions[*index].changes()));
        }
        let episodes =
            [&self.queued, &self.unreplicated, &self.behind, &self.watermark_unknown, &topic.failing];
        let stale = partition.stale_leaders.iter().map(|(_, episodes)| episodes);
        times.extend(episodes.into_iter().chain(stale).flat_map(Episodes::bounds));
        let counts = [partition.lost, partition.compacted, partition.start, partition.acknowledged];
        let counts = counts.into_iter().chain([topic.failed, topic.indefinite, topic.resent]);
        for count in counts.chain(partition.divergent.iter().map(|(_, count)| *count)) {
            times.extend(run.curve(count).positive().bounds());
        }
        if let Some(quorum) = run.quorum(&partition.cluster) {
            times.extend(
                run.curve(quorum.under_replicated)
                    .positive()
                    .bounds()
                    .chain(run.curve(quorum.partitions).times()),
            );
            times.extend(quorum.leaders.iter().map(|span| span.from));
        }
        times.extend(partition.settings.iter().map(|index| run.facts[*index].at));
        times.extend(partition.commits.iter().map(|commit| commit.at));
        times.extend(partition.keys.iter().take(MAX_KEYS).map(|(at, _)| *at));
        times.extend(self.arrivals.iter().map(|(at, ..)| *at));
        times.extend(partition.sources.iter().flat_map(|(_, sources)| sources).map(|span| span.from));
        times.extend(
            topic
                .errors
                .iter()
                .map(|(at, ..)| *at)
                .filter(|at| self.queued.contains(*at) || topic.failing.contains(*at)),
        );
        times
    }

    fn is_abnormal(&self, at: Micros) -> bool {
        let now = self.partition.at(at);
        !now.replicas.is_empty()
            && (!self.replica_warnings(at).is_empty() || self.cuts.iter().any(|cut| cut.holds_at(at)))
    }

    fn points(&self) -> Vec<(Point, Micros)> {
        let removed = self.removals().max();
        if self.of_logs {
            let lost = self.run.curve(self.partition.lost).times().last();
            // A power failure shows when the log is opened, and any other loss when the old leader truncates.
            let lost_power =
                self.partition.brokers.iter().any(|id| !self.broker(*id).power_losses.is_empty());
            let lost = lost.map(|at| (Point::Lost, at.max(removed.filter(|_| !lost_power).unwrap_or(0))));
            let found = violation_point(&self.violations, Point::LogFinding)
                .filter(|_| removed.is_some() || lost.is_some());
            return lost.into_iter().chain(found).chain(removed.map(|at| (Point::Nothing, at))).collect();
        }
        let points = self.replica_points().into_iter().chain(self.message_points());
        let points = points.filter_map(|(point, at)| Some((point, at?)));
        let found = violation_point(&self.violations, Point::PartitionFinding);
        // The picture of the logs shows a loss or a truncation better.
        points
            .chain(found.filter(|_| removed.is_none() && !self.has(self.partition.lost, self.run.end)))
            .collect()
    }
}
