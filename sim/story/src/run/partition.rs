//! The leader, the ISR and the logs of each partition over time.

use std::collections::BTreeMap;

use broker_core::event::ConfigResource;
use history::film::format::{Document, FilmError, Kind, Reason};

use super::log::{Change, Log, compare};
use super::{Run, Status, Transactions};
use crate::curve::{Count, Curve, Episodes};
use crate::spans::{self, Micros, Span};

/// What the controller has committed for a partition. A deleted partition has no replicas.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Leadership {
    pub leader: Option<i32>,
    pub replicas: Vec<i32>,
    /// Sorted.
    pub isr: Vec<i32>,
    pub elr: Vec<i32>,
}

/// A change of the leader, the ISR or the replicas.
#[derive(Clone, Debug)]
pub struct Commit {
    pub at: Micros,
    pub fact: usize,
    pub before: Leadership,
    pub after: Leadership,
    pub reason: Reason,
}

#[derive(Clone, Debug, Default)]
pub struct Partition {
    pub index: usize,
    /// Such as `purchases-0`.
    pub name: String,
    pub number: i32,
    pub cluster: String,
    pub topic_name: String,
    /// An index into the run's topics.
    pub topic: usize,
    /// All brokers that had a replica at some time. Empty if the partition was requested but never created.
    pub brokers: Vec<i32>,
    pub history: Vec<Span<Leadership>>,
    /// The changes after its creation.
    pub commits: Vec<Commit>,
    /// The times at which its topic was deleted. A topic of the same name may have followed.
    pub deletions: Vec<Micros>,
    /// The facts that change the settings of its topic, and those that concern its replicas.
    pub settings: Vec<usize>,
    pub replica_facts: Vec<usize>,
    pub logs: BTreeMap<i32, Log>,
    /// The leader's high watermark and log start offset, and the records that compaction has removed from its log.
    pub watermark: Count,
    pub start: Count,
    pub compacted: Count,
    /// The leader's records that at least one member of the ISR lacks, and those that at least one replica lacks.
    pub isr_gap: Count,
    pub replica_gap: Count,
    /// The records of each broker that the leader lacks.
    pub divergent: Vec<(i32, Count)>,
    /// The intervals in which a broker acts as the leader although the controller has replaced it.
    pub stale_leaders: Vec<(i32, Episodes)>,
    /// Acknowledged messages, and those of them that are gone.
    pub acknowledged: Count,
    pub lost: Count,
    /// Each key of its messages, with the time of the first acknowledgement. In order of time.
    pub keys: Vec<(Micros, i64)>,
    /// For each consumer of this partition alone, the broker from which it last got records.
    pub sources: Vec<(String, Vec<Span<Option<i32>>>)>,
    /// For each process that has read it, the offset after the last record that it got.
    pub readers: BTreeMap<String, Curve>,
    /// For each group, the committed offset.
    pub committed: BTreeMap<String, Curve>,
    pub transactions: Option<Transactions>,
}

/// The state of a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicaState {
    pub status: Status,
    pub is_replica: bool,
    pub in_sync: bool,
    pub leads: bool,
    /// Out of the ISR, but has all committed records (KIP-966).
    pub eligible: bool,
    /// True if the replica has never been in sync.
    pub fresh: bool,
}

impl ReplicaState {
    /// Returns the words for its place in the partition, whether or not its broker runs.
    pub fn role(self) -> &'static str {
        match self {
            ReplicaState { is_replica: false, .. } => "no replica",
            ReplicaState { leads: true, .. } => "leader",
            ReplicaState { in_sync: true, .. } => "in sync",
            ReplicaState { eligible: true, .. } => "out, may lead",
            ReplicaState { fresh: true, .. } => "catching up",
            _ => "out",
        }
    }
}

impl Partition {
    pub fn at(&self, at: Micros) -> &Leadership {
        &spans::at(&self.history, at).value
    }

    pub fn changes(&self) -> impl Iterator<Item = Micros> {
        self.history.iter().map(|span| span.from)
    }

    /// Returns the time of the last deletion of its topic.
    pub fn deleted(&self, at: Micros) -> Option<Micros> {
        self.deletions.iter().copied().rfind(|deleted| *deleted <= at)
    }

    /// Returns the first time from `from` on at which a removal has left no replica with a record at `offset`.
    pub(super) fn last_copy_gone(&self, offset: i64, from: Micros) -> Option<Micros> {
        let removals = self.logs.values().flat_map(|log| &log.removals);
        let times = removals.filter(|it| it.pieces[0].first <= offset).map(|it| it.at.max(from));
        times.filter(|at| self.logs.values().all(|log| log.end.at(*at) <= offset)).min()
    }

    /// Returns a number that, added to an offset, tells it from the offsets of earlier topics of the same name.
    pub(super) fn base(&self, at: Micros) -> i64 {
        (self.deletions.partition_point(|deleted| *deleted <= at).min(1 << 20) as i64) << 40
    }

    /// Returns the log of a broker that had a replica.
    pub fn log(&self, broker: i32) -> &Log {
        &self.logs[&broker]
    }

    pub fn leader_log(&self, at: Micros) -> Option<&Log> {
        self.logs.get(&self.at(at).leader?)
    }

    /// Joins the curves of the brokers, each for the time in which it leads. It is `otherwise` without a leader.
    pub(super) fn of_leader<'a>(&self, otherwise: i64, curve: impl Fn(i32) -> Option<&'a Curve>) -> Curve {
        let mut values = Vec::new();
        for (index, span) in self.history.iter().enumerate() {
            let to = if index + 1 == self.history.len() { Micros::MAX } else { span.to };
            let curve = span.value.leader.and_then(&curve);
            values.push((span.from, curve.map_or(otherwise, |curve| curve.at(span.from))));
            let during = curve.map_or(&[][..], |curve| curve.during(span.from, to));
            values.extend(during.iter().filter(|(at, _)| *at > span.from));
        }
        Curve::of_values(values)
    }

    /// Returns the number of the leader's offsets that the slowest of some replicas has not reached.
    fn gap(&self, replicas: impl Fn(&Leadership) -> &[i32]) -> Curve {
        let times = self.logs.values().flat_map(|log| log.end.times()).chain(self.changes());
        Curve::sample(times, |at| {
            let ends = replicas(self.at(at)).iter().filter_map(|id| Some(self.logs.get(id)?.end.at(at)));
            self.leader_log(at).zip(ends.min()).map_or(0, |(log, slowest)| (log.end.at(at) - slowest).max(0))
        })
    }

    /// Returns the number of a broker's records that the leader does not have.
    fn divergence(&self, broker: i32) -> Curve {
        let times = self.logs.values().flat_map(|log| log.end.times()).chain(self.changes());
        Curve::sample(times, |at| {
            let Some(leader) = self.leader_log(at).filter(|_| self.at(at).replicas.contains(&broker)) else {
                return 0;
            };
            let (log, theirs) = (self.log(broker), leader.pieces(at));
            let start = log.start.at(at).max(leader.start.at(at));
            let different = log.pieces(at).into_iter().flat_map(|piece| compare(piece, &theirs).1);
            different.map(|piece| (piece.next - piece.first.max(start)).max(0)).sum()
        })
    }
}

impl Run {
    /// Returns the state of a replica over time. A broker that is starting still has the status with which it ended.
    pub fn replica_states(&self, partition: &Partition, broker: i32) -> Vec<Span<ReplicaState>> {
        let status = &self.broker(&partition.cluster, broker).status;
        let settled = status.iter().filter(|span| span.value != Status::Starting || span.from == 0);
        let settled: Vec<_> = settled.map(|span| (span.from, span.value)).collect();
        let status = spans::spans(&settled, self.end);
        let mut spans = spans::combine(&partition.history, &status, self.end, |now, status| ReplicaState {
            status: *status,
            is_replica: now.replicas.contains(&broker),
            in_sync: now.isr.contains(&broker),
            leads: now.leader == Some(broker),
            eligible: now.elr.contains(&broker),
            fresh: false,
        });
        for span in spans.iter_mut().take_while(|span| !span.value.in_sync) {
            span.value.fresh = span.value.is_replica;
        }
        spans
    }

    /// Returns whether a log lost records at this time by a truncation, and whether by a power failure.
    pub fn removal_cause(&self, partition: &Partition, broker: i32, at: Micros) -> (bool, bool) {
        let process = self.broker(&partition.cluster, broker);
        let mut facts = partition.replica_facts.iter().map(|index| &self.facts[*index]);
        let truncated = facts.any(|fact| {
            fact.at == at && fact.who == process.name && matches!(fact.kind, Kind::Truncated { .. })
        });
        let exit = process.exits.iter().rfind(|exit| **exit <= at);

        // If the disk was also replaced, the power failure is not the cause.
        let only_lost_power = exit.is_some_and(|exit| {
            let since_exit =
                |times: &[Micros]| times.iter().filter(|time| (*exit..=at).contains(*time)).count();
            process.power_losses.contains(exit)
                && since_exit(&process.disk_losses) == since_exit(&process.power_losses)
        });
        (truncated, !truncated && only_lost_power)
    }

    /// Returns the partitions that were created.
    pub fn created_partitions(&self) -> impl Iterator<Item = &Partition> {
        self.partitions.iter().filter(|partition| !partition.brokers.is_empty())
    }

    pub(super) fn read_partitions(&mut self, document: &Document) -> Result<(), FilmError> {
        let partitions = document.partitions.iter().enumerate().map(|(index, partition)| Partition {
            index,
            name: format!("{}-{}", partition.topic, partition.partition),
            number: partition.partition,
            cluster: partition.cluster.clone(),
            topic_name: partition.topic.clone(),
            ..Partition::default()
        });
        let mut partitions: Vec<Partition> = partitions.collect();
        self.read_histories(&mut partitions);
        self.read_logs(document, &mut partitions)?;
        read_progress(document, &mut partitions)?;
        for partition in &mut partitions {
            self.derive_counts(partition);
        }
        self.partitions = partitions;
        Ok(())
    }

    fn read_histories(&self, partitions: &mut [Partition]) {
        let mut states = vec![vec![(0, Leadership::default())]; partitions.len()];
        for (index, fact) in self.facts.iter().enumerate() {
            match &fact.kind {
                Kind::Partition { partition, leader, replicas, isr, elr, reason, .. } => {
                    let mut isr = isr.clone();
                    isr.sort_unstable();
                    let leader = (*leader >= 0).then_some(*leader);
                    let after = Leadership { leader, replicas: replicas.clone(), isr, elr: elr.clone() };
                    let states = &mut states[*partition];
                    let before = states[states.len() - 1].1.clone();
                    states.push((fact.at, after.clone()));
                    if !before.replicas.is_empty()
                        && before != (Leadership { elr: before.elr.clone(), ..after.clone() })
                    {
                        let commit = Commit { at: fact.at, fact: index, before, after, reason: *reason };
                        partitions[*partition].commits.push(commit);
                    }
                }
                Kind::Topic { topic, exists: false } => {
                    for partition in partitions.iter_mut().filter(|partition| partition.topic_name == *topic)
                    {
                        states[partition.index].push((fact.at, Leadership::default()));
                        partition.settings.push(index);
                        partition.deletions.push(fact.at);
                    }
                }
                Kind::Setting { resource, .. } => {
                    let applies = |partition: &&mut Partition| match resource {
                        ConfigResource::Topic(topic) => partition.topic_name == **topic,
                        _ => partition.cluster == fact.cluster,
                    };
                    partitions
                        .iter_mut()
                        .filter(applies)
                        .for_each(|partition| partition.settings.push(index));
                }
                Kind::Leads { partition, .. }
                | Kind::Follows { partition, .. }
                | Kind::Truncated { partition, .. } => {
                    partitions[*partition].replica_facts.push(index);
                }
                _ => {}
            }
        }
        for (partition, states) in partitions.iter_mut().zip(states) {
            partition.history = spans::spans(&states, self.end);
            for broker in partition.history.iter().flat_map(|span| &span.value.replicas) {
                if !partition.brokers.contains(broker) {
                    partition.brokers.push(*broker);
                }
            }
        }
    }

    /// Returns the node id of each process.
    pub(super) fn node_ids(&self) -> Vec<Option<i32>> {
        let id = |name: &str| self.nodes.iter().find(|node| node.name == name).map(|node| node.id);
        self.processes.iter().map(|process| id(&process.name)).collect()
    }

    fn read_logs(&self, document: &Document, partitions: &mut [Partition]) -> Result<(), FilmError> {
        #[derive(Default)]
        struct Rows {
            changes: Vec<Change>,
            starts: Vec<(Micros, i64)>,
            watermarks: Vec<(Micros, i64)>,
            compacted: Vec<(Micros, i64)>,
            flushed: Vec<(Micros, i64)>,
            offline: Vec<Micros>,
            fetch_errors: Vec<(Micros, String)>,
        }
        let ids = self.node_ids();
        let mut logs: BTreeMap<(i64, Option<i32>), Rows> = BTreeMap::new();
        let key = |process: i64, partition: i64| (partition, ids[process as usize]);
        let offsets = ["at", "process", "partition", "offset"];
        for [at, process, partition, offset] in document.rows(&document.ends, offsets)? {
            let rows = logs.entry(key(process, partition)).or_default();
            rows.changes.push(Change { at, first: offset, next: offset, epoch: -1 });
            rows.watermarks.push((at, if offset == 0 { 0 } else { -1 }));
        }
        let appends = ["at", "process", "partition", "first", "last", "epoch"];
        for [at, process, partition, first, last, epoch] in document.rows(&document.appends, appends)? {
            logs.entry(key(process, partition)).or_default().changes.push(Change {
                at,
                first,
                next: last + 1,
                epoch,
            });
        }
        for [at, process, partition, offset] in document.rows(&document.starts, offsets)? {
            logs.entry(key(process, partition)).or_default().starts.push((at, offset));
        }
        for [at, process, partition, offset] in document.rows(&document.watermarks, offsets)? {
            logs.entry(key(process, partition)).or_default().watermarks.push((at, offset));
        }
        for [at, process, partition, offset] in document.rows(&document.flushed, offsets)? {
            logs.entry(key(process, partition)).or_default().flushed.push((at, offset));
        }
        let ranges = ["at", "process", "partition", "first", "last"];
        for [at, process, partition, first, last] in document.rows(&document.compactions, ranges)? {
            logs.entry(key(process, partition)).or_default().compacted.push((at, last - first + 1));
        }
        for [at, process, partition] in document.rows(&document.offline, ["at", "process", "partition"])? {
            logs.entry(key(process, partition)).or_default().offline.push(at);
        }
        let errors = ["at", "process", "partition", "error"];
        for [at, process, partition, error] in document.rows(&document.fetch_errors, errors)? {
            let error = document.texts.get(error as usize).map(|error| (at, error.clone()));
            logs.entry(key(process, partition)).or_default().fetch_errors.extend(error);
        }
        for partition in partitions {
            for broker in &partition.brokers {
                let mut rows = logs.remove(&(partition.index as i64, Some(*broker))).unwrap_or_default();
                rows.watermarks.sort_by_key(|(at, _)| *at);
                let mut log = Log::new(rows.changes);
                log.start = Curve::of_values(rows.starts);
                log.watermark = Curve::of_values(rows.watermarks);
                log.compacted = Curve::sum(rows.compacted);
                log.flushed = Curve::of_values(rows.flushed);
                log.fetch_errors = rows.fetch_errors;
                (log.closed, log.offline) = self.closed_intervals(partition, *broker, &rows.offline);
                partition.logs.insert(*broker, log);
            }
        }
        Ok(())
    }

    /// Returns [`Log::closed`] and [`Log::offline`]. `failures` are the times at which the log went offline.
    fn closed_intervals(
        &self,
        partition: &Partition,
        broker: i32,
        failures: &[Micros],
    ) -> (Episodes, Episodes) {
        const OPEN: i64 = 0;
        const CLOSED: i64 = 1;
        const OFFLINE: i64 = 2;
        // The film of a real cluster has no roles.
        if partition.replica_facts.is_empty() {
            return Default::default();
        }
        let process = self.broker(&partition.cluster, broker);
        let facts = partition.replica_facts.iter().map(|index| &self.facts[*index]);
        let roles = facts.filter(|fact| fact.who == process.name).map(|fact| (fact.at, OPEN));
        let mut changes: Vec<(Micros, i64)> = [(0, CLOSED)].into_iter().chain(roles).collect();
        changes.extend(failures.iter().map(|at| (*at, OFFLINE)));
        changes.extend(process.exits.iter().chain(&partition.deletions).map(|at| (*at, CLOSED)));
        changes.sort_by_key(|(at, _)| *at);
        let states = Curve::of_values(changes);
        (states.positive(), states.episodes(CLOSED, CLOSED, 0))
    }

    fn derive_counts(&mut self, partition: &mut Partition) {
        let log = |id: i32| partition.logs.get(&id);
        let watermark = partition.of_leader(-1, |id| Some(&log(id)?.watermark));
        let start = partition.of_leader(0, |id| Some(&log(id)?.start));
        let compacted = partition.of_leader(0, |id| Some(&log(id)?.compacted));
        (partition.watermark, partition.start) = (self.add(watermark), self.add(start));
        partition.compacted = self.add(compacted);
        partition.isr_gap = self.add(partition.gap(|now| &now.isr));
        if partition.history.iter().any(|span| span.value.isr.len() < span.value.replicas.len()) {
            partition.replica_gap = self.add(partition.gap(|now| &now.replicas));
        }
        if partition.commits.iter().all(|commit| commit.before.leader == commit.after.leader) {
            return;
        }
        for broker in partition.brokers.clone() {
            let divergent = self.add(partition.divergence(broker));
            partition.divergent.push((broker, divergent));
            let stale = self.stale_leadership(partition, broker);
            partition.stale_leaders.push((broker, stale));
        }
    }

    fn stale_leadership(&self, partition: &Partition, broker: i32) -> Episodes {
        /// A broker normally gets the controller's decision much sooner.
        const SHORTEST: Micros = 200_000;
        let process = self.broker(&partition.cluster, broker);
        let facts = partition.replica_facts.iter().map(|index| &self.facts[*index]);
        let roles = facts.filter(|fact| fact.who == process.name).filter_map(|fact| match fact.kind {
            Kind::Leads { .. } => Some((fact.at, 1)),
            Kind::Follows { .. } => Some((fact.at, 0)),
            _ => None,
        });
        let ends = process.exits.iter().copied().chain(partition.log(broker).offline.starts());
        let mut roles: Vec<(Micros, i64)> = roles.chain(ends.map(|at| (at, 0))).collect();
        roles.sort_by_key(|(at, _)| *at);
        let leads = Curve::of_values(roles);
        let times = leads.times().chain(partition.changes()).chain(process.changes());
        let is_stale = |at| {
            let Leadership { leader, replicas, .. } = partition.at(at);
            leads.at(at) == 1
                && process.runs(at)
                && replicas.contains(&broker)
                && leader.is_some_and(|id| id != broker)
        };
        Curve::sample(times, |at| is_stale(at).into()).episodes(0, 0, SHORTEST)
    }
}

/// Reads how far consumers have read, and what groups have committed.
fn read_progress(document: &Document, partitions: &mut [Partition]) -> Result<(), FilmError> {
    for [at, process, partition, last] in
        document.rows(&document.reads, ["at", "process", "partition", "last"])?
    {
        if let Some(partition) = partitions.get_mut(partition as usize) {
            let name = document.processes[process as usize].clone();
            partition.readers.entry(name).or_default().set(at, last + 1);
        }
    }
    let commits = document.rows(&document.commits, ["at", "group", "partition", "offset"])?;
    let removed = document.rows(&document.removed_commits, ["at", "group", "partition"])?;
    let mut changes: Vec<[i64; 4]> = removed.into_iter().map(|[at, group, of]| [at, group, of, 0]).collect();
    changes.extend(commits);
    changes.sort_by_key(|[at, ..]| *at);
    for [at, group, index, offset] in changes {
        // A group that is deleted loses the offsets of all partitions.
        let range = usize::try_from(index).map_or(0..partitions.len(), |index| index..index + 1);
        for partition in &mut partitions[range] {
            partition.committed.entry(document.groups[group as usize].clone()).or_default().set(at, offset);
        }
    }
    Ok(())
}
