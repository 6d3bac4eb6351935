//! Extracts the history of partitions and brokers from a film, in the form that the pictures need.

use broker_core::event::{ChangeReason, PartitionState};
use reports::RunReport;
use sim::film::Film;
use sim::film::fact::FactKind;
use sim::scenario::Scenario;
use sim::world::{ProcEvent, SimTime};
use wire::sorted::SortedMap;

use super::group::{self, Group};
use super::logs::{Change, Log};
use super::spans::{self, Micros, Span};

/// The state of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Liveness {
    Running,
    Dead,
    Paused,
    Stopped,
}

impl Liveness {
    pub fn label(self) -> &'static str {
        match self {
            Liveness::Running => "runs",
            Liveness::Dead => "dead",
            Liveness::Paused => "paused",
            Liveness::Stopped => "stopped",
        }
    }

    /// Returns the state after `event`, if the event changes it. A starting broker does not count as running
    /// yet.
    fn after(event: &ProcEvent) -> Option<Liveness> {
        Some(match event {
            ProcEvent::Running | ProcEvent::Resumed => Liveness::Running,
            ProcEvent::Killed
            | ProcEvent::PowerLost { .. }
            | ProcEvent::Halted { .. }
            | ProcEvent::OpenFailed { .. } => Liveness::Dead,
            ProcEvent::Paused => Liveness::Paused,
            ProcEvent::Exited { .. } => Liveness::Stopped,
            _ => return None,
        })
    }
}

/// A partition change that the controller committed, with its reason.
#[derive(Clone, Debug)]
pub struct Commit {
    pub at: Micros,
    pub before: Option<PartitionState>,
    pub after: PartitionState,
    pub reason: ChangeReason,
}

/// A partition over time.
#[derive(Clone, Debug)]
pub struct Partition {
    /// Index of the partition in the film.
    pub index: u32,
    pub topic: String,
    /// The partition's name, such as `purchases-0`.
    pub name: String,
    /// All brokers that had a replica at some time.
    pub brokers: Vec<i32>,
    pub commits: Vec<Commit>,
    pub history: Vec<Span<PartitionState>>,
}

/// The state of a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicaState {
    pub liveness: Liveness,
    pub is_replica: bool,
    pub in_sync: bool,
    pub leads: bool,
    /// Out of the ISR, but has all committed records (KIP-966).
    pub eligible: bool,
    /// True if the replica has never been in sync.
    pub fresh: bool,
}

impl ReplicaState {
    pub fn label(self) -> &'static str {
        match self {
            ReplicaState { is_replica: false, .. } => "no replica",
            ReplicaState { liveness, .. } if liveness != Liveness::Running => liveness.label(),
            ReplicaState { leads: true, .. } => "leader",
            ReplicaState { in_sync: true, .. } => "in sync",
            ReplicaState { eligible: true, .. } => "out, may lead",
            ReplicaState { fresh: true, .. } => "catching up",
            _ => "out",
        }
    }
}

/// The run to draw.
pub struct Run<'a> {
    pub film: &'a Film,
    pub scenario: &'a Scenario,
    pub report: &'a RunReport,
    pub end: Micros,
    pub partitions: Vec<Partition>,
    pub groups: Vec<Group>,
    liveness_spans: SortedMap<i32, Vec<Span<Liveness>>>,
    logs: SortedMap<(u32, i32), Log>,
}

impl<'a> Run<'a> {
    pub fn new(film: &'a Film, scenario: &'a Scenario, report: &'a RunReport) -> Run<'a> {
        let end = micros(film, film.end);
        let mut run = Run {
            film,
            scenario,
            report,
            end,
            partitions: Vec::new(),
            groups: group::groups(film, end, &|at| micros(film, at)),
            liveness_spans: SortedMap::new(),
            logs: SortedMap::new(),
        };
        let ids = run.ids();
        run.partitions = run.read_partitions();
        run.liveness_spans = run.read_liveness(&ids);
        run.logs = run.read_logs(&ids);
        run
    }

    /// Converts a film time to microseconds since step 0.
    pub fn micros(&self, at: SimTime) -> Micros {
        micros(self.film, at)
    }

    /// Returns the node ID by process index.
    fn ids(&self) -> SortedMap<u32, i32> {
        let index = |name: &str| self.film.processes.iter().position(|process| **process == *name);
        let nodes = self.scenario.cluster.nodes.iter();
        nodes.filter_map(|node| Some((index(&node.name)? as u32, node.id))).collect()
    }

    fn read_partitions(&self) -> Vec<Partition> {
        let mut commits = vec![Vec::new(); self.film.partitions.len()];
        for fact in &self.film.facts {
            if let FactKind::Partition { partition, before, state, reason } = &fact.kind {
                let (before, after) = (before.clone(), state.clone());
                commits[*partition as usize].push(Commit {
                    at: self.micros(fact.at),
                    before,
                    after,
                    reason: *reason,
                });
            }
        }
        let known = self.film.partitions.iter().zip(commits).enumerate();
        // A partition without commits was requested but never created.
        let created = known.filter(|(_, (_, commits))| !commits.is_empty());
        created
            .map(|(index, (partition, commits))| {
                let changes: Vec<(Micros, PartitionState)> =
                    commits.iter().map(|c| (c.at, visible_state(&c.after))).collect();
                let history = spans::spans(&changes, self.end);
                let mut brokers = Vec::new();
                for broker in history.iter().flat_map(|span| &span.value.replicas) {
                    if !brokers.contains(broker) {
                        brokers.push(*broker);
                    }
                }
                let topic = partition.topic.to_string();
                Partition {
                    index: index as u32,
                    topic,
                    name: partition.to_string(),
                    brokers,
                    commits,
                    history,
                }
            })
            .collect()
    }

    fn read_liveness(&self, ids: &SortedMap<u32, i32>) -> SortedMap<i32, Vec<Span<Liveness>>> {
        let liveness = |proc: u32| {
            let name = &self.film.processes[proc as usize];
            liveness_of(self.film, name, self.end, &|at| self.micros(at))
        };
        ids.iter().map(|(proc, id)| (*id, liveness(*proc))).collect()
    }

    fn read_logs(&self, ids: &SortedMap<u32, i32>) -> SortedMap<(u32, i32), Log> {
        let mut logs: SortedMap<(u32, i32), Vec<Change>> = SortedMap::new();
        let mut put = |proc: i64, partition: i64, change: Change| {
            if let Some(id) = ids.get(&(proc as u32)) {
                logs.entry((partition as u32, *id)).or_default().push(change);
            }
        };
        let time = |at: i64| self.micros(SimTime(at as u64));
        for [at, proc, partition, offset] in &self.film.ends.0 {
            put(*proc, *partition, Change { at: time(*at), first: *offset, next: *offset, epoch: -1 });
        }
        for [at, proc, partition, first, last, epoch] in &self.film.appends.0 {
            put(*proc, *partition, Change { at: time(*at), first: *first, next: last + 1, epoch: *epoch });
        }
        logs.into_iter().map(|(key, changes)| (key, Log::new(changes))).collect()
    }

    /// Returns the log of a replica, which is empty if the film has no record of it.
    pub fn log(&self, partition: &Partition, broker: i32) -> Log {
        self.logs.get(&(partition.index, broker)).cloned().unwrap_or_default()
    }

    pub fn liveness_at(&self, broker: i32, at: Micros) -> &Span<Liveness> {
        const ALWAYS: Span<Liveness> = Span { from: 0, to: Micros::MAX, value: Liveness::Running };
        self.liveness_spans.get(&broker).map_or(&ALWAYS, |liveness_spans| spans::at(liveness_spans, at))
    }

    /// Returns the broker that sent the most Fetch response bytes to a consumer.
    pub fn fetch_source(&self, client: u32) -> Option<i32> {
        /// API key of Fetch.
        const FETCH: i16 = 1;
        let mut sent: SortedMap<u32, u64> = SortedMap::new();
        for frame in self.film.frames.iter().filter(|f| f.to == client && f.is_response && f.api == FETCH) {
            *sent.entry(frame.from).or_default() += u64::from(frame.bytes);
        }
        let (busiest, _) = sent.into_iter().max_by_key(|(_, bytes)| *bytes)?;
        self.ids().get(&busiest).copied()
    }

    /// Returns the state of a replica over time.
    pub fn replica_states(&self, partition: &Partition, broker: i32) -> Vec<Span<ReplicaState>> {
        let always = [Span { from: 0, to: self.end, value: Liveness::Running }];
        let liveness_spans = self.liveness_spans.get(&broker).map_or(&always[..], Vec::as_slice);
        let mut spans =
            spans::combine(&partition.history, liveness_spans, self.end, |now, liveness| ReplicaState {
                liveness: *liveness,
                is_replica: now.replicas.contains(&broker),
                in_sync: now.isr.contains(&broker),
                leads: now.leader == broker,
                eligible: now.elr.contains(&broker),
                fresh: false,
            });
        for span in spans.iter_mut().take_while(|span| !span.value.in_sync) {
            span.value.fresh = span.value.is_replica;
        }
        spans
    }

    /// Returns a partition's brokers, those that were out of sync longest first, so that the ribbon of the
    /// others stays contiguous.
    pub fn rows(&self, partition: &Partition) -> Vec<i32> {
        let out = |broker: i32| -> i64 {
            let spans = self.replica_states(partition, broker);
            let share = |span: &Span<ReplicaState>| match span.value {
                ReplicaState { in_sync: false, is_replica: true, .. } => 1000,
                ReplicaState { liveness: Liveness::Running, .. } => 0,
                _ => 1,
            };
            spans.iter().map(|span| share(span) * (span.to - span.from)).sum()
        };
        let mut brokers = partition.brokers.clone();
        brokers.sort_by_key(|broker| (std::cmp::Reverse(out(*broker)), *broker));
        brokers
    }

    pub fn name(&self, broker: i32) -> String {
        let node = self.scenario.cluster.nodes.iter().find(|node| node.id == broker);
        node.map_or_else(|| format!("broker {broker}"), |node| node.name.clone())
    }
}

/// Returns the state of a process over time.
pub fn liveness_of(
    film: &Film,
    name: &str,
    end: Micros,
    micros: &dyn Fn(SimTime) -> Micros,
) -> Vec<Span<Liveness>> {
    let index = film.processes.iter().position(|process| **process == *name).map(|index| index as u32);
    let facts = film.facts.iter().filter(|fact| fact.proc.is_some() && fact.proc == index);
    let changes = facts.filter_map(|fact| {
        let FactKind::Process(event) = &fact.kind else { return None };
        Some((micros(fact.at), Liveness::after(event)?))
    });
    let changes: Vec<_> = std::iter::once((0, Liveness::Stopped)).chain(changes).collect();
    spans::spans(&changes, end)
}

fn micros(film: &Film, at: SimTime) -> Micros {
    (at.since(film.origin).0 / 1_000) as Micros
}

/// Reduces a state to the fields that pictures show, so that invisible changes do not start a new span.
fn visible_state(state: &PartitionState) -> PartitionState {
    let mut isr = state.isr.clone();
    isr.sort_unstable();
    PartitionState { partition_epoch: 0, last_known_elr: Vec::new(), isr, ..state.clone() }
}
