//! Extracts the history of partitions and brokers from a film, in the form that the pictures need.

use broker_core::event::{ChangeReason, PartitionState};
use reports::RunReport;
use sim::film::Film;
use sim::film::fact::Told;
use sim::scenario::Scenario;
use sim::world::{ProcEvent, SimTime};
use wire::sorted::SortedMap;

use super::group::{self, Group};
use super::logs::{Change, Log};
use super::spans::{self, Micros, Span};

/// The state of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Life {
    Runs,
    Dead,
    Paused,
    Stopped,
}

impl Life {
    pub fn word(self) -> &'static str {
        match self {
            Life::Runs => "runs",
            Life::Dead => "dead",
            Life::Paused => "paused",
            Life::Stopped => "stopped",
        }
    }

    /// Returns the state after `event`, if the event changes it. A starting broker does not count as running
    /// yet.
    fn after(event: &ProcEvent) -> Option<Life> {
        Some(match event {
            ProcEvent::Running | ProcEvent::Resumed => Life::Runs,
            ProcEvent::Killed
            | ProcEvent::PowerLost { .. }
            | ProcEvent::Halted { .. }
            | ProcEvent::OpenFailed { .. } => Life::Dead,
            ProcEvent::Paused => Life::Paused,
            ProcEvent::Exited { .. } => Life::Stopped,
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
    pub place: u32,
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
pub struct Standing {
    pub life: Life,
    pub holds: bool,
    pub in_sync: bool,
    pub leads: bool,
    /// Out of the ISR, but has all committed records (KIP-966).
    pub eligible: bool,
    /// True if the replica has never been in sync.
    pub fresh: bool,
}

impl Standing {
    pub fn word(self) -> &'static str {
        match self {
            Standing { holds: false, .. } => "no replica",
            Standing { life, .. } if life != Life::Runs => life.word(),
            Standing { leads: true, .. } => "leader",
            Standing { in_sync: true, .. } => "in sync",
            Standing { eligible: true, .. } => "out, may lead",
            Standing { fresh: true, .. } => "catching up",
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
    lives: SortedMap<i32, Vec<Span<Life>>>,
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
            lives: SortedMap::new(),
            logs: SortedMap::new(),
        };
        let ids = run.ids();
        run.partitions = run.read_partitions();
        run.lives = run.read_lives(&ids);
        run.logs = run.read_logs(&ids);
        run
    }

    /// Converts a film time to microseconds since step 0.
    pub fn micros(&self, at: SimTime) -> Micros {
        micros(self.film, at)
    }

    /// Returns the node ID by process index.
    fn ids(&self) -> SortedMap<u32, i32> {
        let place = |name: &str| self.film.processes.iter().position(|process| **process == *name);
        let nodes = self.scenario.cluster.nodes.iter();
        nodes.filter_map(|node| Some((place(&node.name)? as u32, node.id))).collect()
    }

    fn read_partitions(&self) -> Vec<Partition> {
        let mut commits = vec![Vec::new(); self.film.partitions.len()];
        for fact in &self.film.facts {
            if let Told::Partition { partition, before, state, reason } = &fact.told {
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
        let made = known.filter(|(_, (_, commits))| !commits.is_empty());
        made.map(|(place, (partition, commits))| {
            let changes: Vec<(Micros, PartitionState)> =
                commits.iter().map(|c| (c.at, shown(&c.after))).collect();
            let history = spans::spans(&changes, self.end);
            let mut brokers = Vec::new();
            for broker in history.iter().flat_map(|span| &span.value.replicas) {
                if !brokers.contains(broker) {
                    brokers.push(*broker);
                }
            }
            let topic = partition.topic.to_string();
            Partition { place: place as u32, topic, name: partition.to_string(), brokers, commits, history }
        })
        .collect()
    }

    fn read_lives(&self, ids: &SortedMap<u32, i32>) -> SortedMap<i32, Vec<Span<Life>>> {
        let life = |proc: u32| {
            let name = &self.film.processes[proc as usize];
            life_of(self.film, name, self.end, &|at| self.micros(at))
        };
        ids.iter().map(|(proc, id)| (*id, life(*proc))).collect()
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
        logs.into_iter().map(|(of, changes)| (of, Log::new(changes))).collect()
    }

    /// Returns the log of a replica, which is empty if the film has no record of it.
    pub fn log(&self, partition: &Partition, broker: i32) -> Log {
        self.logs.get(&(partition.place, broker)).cloned().unwrap_or_default()
    }

    pub fn life_at(&self, broker: i32, at: Micros) -> &Span<Life> {
        const ALWAYS: Span<Life> = Span { from: 0, to: Micros::MAX, value: Life::Runs };
        self.lives.get(&broker).map_or(&ALWAYS, |lives| spans::at(lives, at))
    }

    /// Returns the broker that sent the most Fetch response bytes to a consumer.
    pub fn source(&self, client: u32) -> Option<i32> {
        /// API key of Fetch.
        const FETCH: i16 = 1;
        let mut sent: SortedMap<u32, u64> = SortedMap::new();
        for frame in self.film.frames.iter().filter(|f| f.to == client && f.answers && f.api == FETCH) {
            *sent.entry(frame.from).or_default() += u64::from(frame.bytes);
        }
        let (most, _) = sent.into_iter().max_by_key(|(_, bytes)| *bytes)?;
        self.ids().get(&most).copied()
    }

    /// Returns the state of a replica over time.
    pub fn standings(&self, partition: &Partition, broker: i32) -> Vec<Span<Standing>> {
        let always = [Span { from: 0, to: self.end, value: Life::Runs }];
        let lives = self.lives.get(&broker).map_or(&always[..], Vec::as_slice);
        let mut spans = spans::together(&partition.history, lives, self.end, |now, life| Standing {
            life: *life,
            holds: now.replicas.contains(&broker),
            in_sync: now.isr.contains(&broker),
            leads: now.leader == broker,
            eligible: now.elr.contains(&broker),
            fresh: false,
        });
        for span in spans.iter_mut().take_while(|span| !span.value.in_sync) {
            span.value.fresh = span.value.holds;
        }
        spans
    }

    /// Returns a partition's brokers, those that were out of sync longest first, so that the ribbon of the
    /// others stays contiguous.
    pub fn rows(&self, partition: &Partition) -> Vec<i32> {
        let out = |broker: i32| -> i64 {
            let spans = self.standings(partition, broker);
            let share = |span: &Span<Standing>| match span.value {
                Standing { in_sync: false, holds: true, .. } => 1000,
                Standing { life: Life::Runs, .. } => 0,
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
pub fn life_of(film: &Film, name: &str, end: Micros, micros: &dyn Fn(SimTime) -> Micros) -> Vec<Span<Life>> {
    let place = film.processes.iter().position(|process| **process == *name).map(|place| place as u32);
    let told = film.facts.iter().filter(|fact| fact.proc.is_some() && fact.proc == place);
    let changes = told.filter_map(|fact| {
        let Told::Process(event) = &fact.told else { return None };
        Some((micros(fact.at), Life::after(event)?))
    });
    let changes: Vec<_> = std::iter::once((0, Life::Stopped)).chain(changes).collect();
    spans::spans(&changes, end)
}

fn micros(film: &Film, at: SimTime) -> Micros {
    (at.since(film.origin).0 / 1_000) as Micros
}

/// Reduces a state to the fields that pictures show, so that invisible changes do not start a new span.
fn shown(state: &PartitionState) -> PartitionState {
    let mut isr = state.isr.clone();
    isr.sort_unstable();
    PartitionState { partition_epoch: 0, last_known_elr: Vec::new(), isr, ..state.clone() }
}
