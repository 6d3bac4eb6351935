//! The liveness phase of a generated scenario: all faults are healed, and the clients must then make
//! progress.
//!
//! After its last step, a run normally waits for the cluster to settle without its producers. That would miss
//! a client that is stuck although all nodes are healthy, or a group that never becomes stable. Each
//! generated scenario therefore gets further steps, which are produced while it runs:
//!
//! 1. All faults end, all nodes run, and admin and hostile clients stop.
//! 2. Every partition has a leader.
//! 3. Every group becomes stable, and every producer gets acknowledgements.
//! 4. The producers stop, and every group reads and commits all records.
//! 5. Some scenarios then idle for many minutes, during which groups must stay stable. The producers restart,
//!    and 3 and 4 are repeated. Only this exercises Kafka's slow timers: those for rebalances, idle
//!    connections, metadata age, retention and producer ids.
//!
//! [`LivenessBounds`] sets the deadlines and [`exemption`] the exemptions. These are ordinary steps, so the
//! saved scenario file expects the same of any other build.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde_json::{Value, json};
use wire::sorted::{SortedMap, SortedSet};

use super::Drawn;
use super::excuse::{self, Excuse, Subject};
use super::patience::Patience;
use crate::runner::ScenarioRunner;
use crate::runner::evaluate::View;
use crate::runner::group_history::GroupHistory;
use crate::runner::script::Script;
use crate::runner::view::Look;
use crate::scenario::{ClientKind, Duration, step_of};
use crate::world::{ProcState, SimTime, World};

/// Deadline for all partitions to have a leader. A longer outage is diagnosed at the end of the run.
const LED: Duration = Duration(10 * MINUTE);
/// Maximum wait of one step, in nanoseconds. Exemptions are checked after each such wait, so an exempt client
/// does not hold up the run for hours.
const AT_A_STRETCH: u64 = 10 * MINUTE;
const MINUTE: u64 = 60_000_000_000;
/// Maximum number of rounds in which halted nodes are restarted and given a minute to come up.
const LOOKS: usize = 8;

/// The next stage of the liveness phase.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Part {
    Heal,
    Nodes { looks: usize },
    Leaders,
    Lively,
    Silence,
    CaughtUp,
    Lull,
    Awake,
    Over,
}

/// A queued step, with the subject of its expectation.
#[derive(Clone, Debug)]
struct Next {
    step: Value,
    of: Option<Subject>,
    /// The part of the deadline that remains after this step's wait, in nanoseconds.
    spare: u64,
}

impl Next {
    fn expecting(what: &Value, within: Duration, of: Subject) -> Next {
        let stretch = within.0.min(AT_A_STRETCH);
        let step = json!({ "expect": what, "within": Duration(stretch).to_string() });
        Next { step, of: Some(of), spare: within.0 - stretch }
    }
}

/// The executed steps in scenario file syntax. They are shared so that they survive a crash of the run.
#[derive(Clone, Debug, Default)]
pub struct Written(Arc<Mutex<Vec<Value>>>);

impl Written {
    pub fn steps(&self) -> MutexGuard<'_, Vec<Value>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Generates the final steps of a scenario while it runs.
#[derive(Clone, Debug)]
pub struct Ending {
    /// The number of steps that the file had originally.
    before: usize,
    part: Part,
    /// True if an idle period is still to come.
    lull: bool,
    /// The producers that were stopped.
    silenced: Vec<String>,
    queue: VecDeque<Next>,
    written: Written,
    /// The last step, with its start time.
    last: Option<(Next, SimTime)>,
    /// The kinds of exemption ([`LivenessExemption::kind`]) by which an expectation was waived.
    pub waived: SortedSet<&'static str>,
    /// The largest number of replicas on one broker at the end of the run, internal topics included.
    pub partitions_per_broker: usize,
}

impl Ending {
    /// Creates the phase for a generated scenario. Its steps are appended to `written`.
    pub fn of(drawn: &Drawn, written: Written) -> Ending {
        Ending {
            before: drawn.scenario.steps.len(),
            part: Part::Heal,
            lull: drawn.lull,
            silenced: Vec::new(),
            queue: VecDeque::new(),
            written,
            last: None,
            waived: SortedSet::new(),
            partitions_per_broker: 0,
        }
    }

    fn add(&mut self, step: Value) {
        self.queue.push_back(Next { step, of: None, spare: 0 });
    }

    fn expect(&mut self, what: Value, within: Duration, of: Subject) {
        self.queue.push_back(Next::expecting(&what, within, of));
    }

    /// Queues the steps of the current stage and advances to the next one.
    fn write(&mut self, look: &Look<'_>) {
        self.part = match self.part {
            Part::Heal => self.heal(look),
            Part::Nodes { looks } => self.nodes(look, looks),
            Part::Leaders => self.leaders(look),
            Part::Lively => self.lively(look),
            Part::Silence => self.silence(look),
            Part::CaughtUp => self.caught_up(look),
            Part::Lull => self.lull(look),
            Part::Awake => self.awake(),
            Part::Over => Part::Over,
        };
    }

    fn heal(&mut self, look: &Look<'_>) -> Part {
        self.add(json!({ "heal": "everything" }));
        let nodes = look.player.scenario.cluster.nodes.iter().map(|node| node.name.clone());
        for name in nodes {
            let Some(proc) = look.world.proc(&name) else { continue };
            match look.world.state(proc) {
                ProcState::Down | ProcState::Halted => self.add(json!({ "start": name })),
                ProcState::Paused => self.add(json!({ "resume": name })),
                // An offline log directory comes back only with a new process.
                _ if look.world.node(proc).is_some_and(|node| node.has_offline_log_dir()) => {
                    self.add(json!({ "kill": name }));
                    self.add(json!({ "start": name }));
                }
                _ => {}
            }
        }
        for client in &look.player.scenario.clients {
            let disturbs = matches!(client.kind, ClientKind::Admin { .. } | ClientKind::Hostile { .. });
            for name in client.processes() {
                match look.world.proc(&name).map(|proc| look.world.state(proc)) {
                    Some(ProcState::Paused) => self.add(json!({ "resume": name })),
                    Some(ProcState::Running) if disturbs => self.add(json!({ "stop": name })),
                    _ => {}
                }
            }
        }
        Part::Nodes { looks: 0 }
    }

    /// Restarts halted nodes as a supervisor would, for example one that could not register in time.
    fn nodes(&mut self, look: &Look<'_>, looks: usize) -> Part {
        let names = look.player.scenario.cluster.nodes.iter().map(|node| &node.name);
        let missing: Vec<&String> = names.filter(|name| look.node_state(name) != "running").collect();
        if missing.is_empty() {
            return Part::Leaders;
        }
        if looks == LOOKS {
            self.waived.extend(Excuse::ToldAtTheEnd.kind());
            return Part::Over;
        }
        let has_ended =
            |name: &str| look.world.proc(name).is_some_and(|p| look.world.state(p) == ProcState::Halted);
        if missing.iter().any(|name| has_ended(name)) {
            self.add(json!({ "wait": format!("{}s", 1 << looks) }));
        }
        for name in missing.iter().filter(|name| has_ended(name)) {
            self.add(json!({ "start": name }));
        }
        for name in missing {
            self.expect(json!({ "node": name, "state": "running" }), Duration(MINUTE), Subject::Cluster);
        }
        Part::Nodes { looks: looks + 1 }
    }

    fn leaders(&mut self, look: &Look<'_>) -> Part {
        let partitions = look.player.observer.cluster.partitions.iter();
        let without = partitions.filter(|(_, state)| state.leader < 0).map(|((topic, _), _)| topic);
        for topic in without.collect::<SortedSet<_>>() {
            let led = json!({ "topic": topic, "leader": { "not": "none" } });
            self.expect(led, LED, Subject::Cluster);
        }
        Part::Lively
    }

    fn lively(&mut self, look: &Look<'_>) -> Part {
        let patience = Patience::of(look.player);
        for client in &look.player.scenario.clients {
            let of = Subject::Producer(client.name.clone());
            if matches!(client.kind, ClientKind::Producer { .. }) && excuse::beforehand(&of, look).is_none() {
                let through = json!({ "at_least": "1/s", "over": "1s" });
                let through = json!({ "client": client.name, "acked_rate": through });
                self.expect(through, patience.of_producer(client), of);
            }
        }
        for group in excuse::groups(look) {
            let of = Subject::Group(group.clone());
            if excuse::beforehand(&of, look).is_none() {
                let stable = json!({ "group": group, "state": "Stable" });
                self.expect(stable, patience.of_group(&group), of);
            }
        }
        Part::Silence
    }

    fn silence(&mut self, look: &Look<'_>) -> Part {
        for client in &look.player.scenario.clients {
            let runs = |name: &String| excuse::runs(look, name);
            if matches!(client.kind, ClientKind::Producer { .. }) && client.processes().iter().any(runs) {
                self.add(json!({ "stop": client.name }));
                self.silenced.push(client.name.clone());
            }
        }
        Part::CaughtUp
    }

    fn caught_up(&mut self, look: &Look<'_>) -> Part {
        let patience = Patience::of(look.player);
        for group in excuse::groups(look) {
            let of = Subject::Lag(group.clone());
            if excuse::beforehand(&of, look).is_none() {
                let lag = look.group(&group).ok().and_then(|group| group.lag).unwrap_or(0);
                let read = json!({ "group": group, "lag": { "at_most": excuse::allowed_lag(&group, look) } });
                self.expect(read, patience.of_lag(&group, lag), of);
            }
        }
        for client in &look.player.scenario.clients {
            let of = Subject::Commits(client.name.clone());
            if let ClientKind::Consumer { group: Some(group), topics, .. } = &client.kind
                && topics.is_empty()
                && excuse::beforehand(&of, look).is_none()
            {
                self.expect(
                    json!({ "group": group, "committed": { "at_least": 1 } }),
                    patience.of_committer(client),
                    of,
                );
            }
        }
        if std::mem::take(&mut self.lull) { Part::Lull } else { Part::Over }
    }

    fn lull(&mut self, look: &Look<'_>) -> Part {
        let (patience, groups) = (Patience::of(look.player), excuse::groups(look));
        let calm = groups.iter().map(|group| patience.until_calm(group).0).max();
        self.add(json!({ "wait": Duration(calm.unwrap_or(AT_A_STRETCH)).to_string() }));
        for group in groups {
            let of = Subject::Calm(group.clone());
            if excuse::beforehand(&of, look).is_none() {
                let stable = json!({ "group": group, "state": "Stable" });
                let step = json!({ "expect": stable, "for": patience.of_rebalance(&group).to_string() });
                self.queue.push_back(Next { step, of: Some(of), spare: 0 });
            }
        }
        Part::Awake
    }

    fn awake(&mut self) -> Part {
        for name in std::mem::take(&mut self.silenced) {
            self.add(json!({ "start": name }));
        }
        Part::Nodes { looks: 0 }
    }
}

/// Returns whether all partitions without a leader need an unclean election.
fn only_damaged_lack_leaders(look: &Look<'_>) -> bool {
    let damage = look.player.damage(look);
    look.player
        .observer
        .cluster
        .partitions
        .iter()
        .all(|(key, state)| state.leader >= 0 || damage.leaderless.contains(key))
}

impl Script for Ending {
    fn before_run(&mut self, player: &mut ScenarioRunner) {
        player.observer.group_history = Some(Box::new(GroupHistory::of(&player.scenario)));
    }

    fn after_run(&mut self, player: &ScenarioRunner, world: &World) {
        let mut replicas: SortedMap<i32, usize> = SortedMap::new();
        for broker in player.observer.cluster.partitions.values().flat_map(|state| &state.replicas) {
            *replicas.entry(*broker).or_default() += 1;
        }
        self.partitions_per_broker = replicas.values().copied().max().unwrap_or(0);
        if !player.damaged(&Look { player, world }).is_empty() {
            self.waived.extend(Excuse::Damaged.kind());
        }
    }

    fn add_steps(&mut self, player: &mut ScenarioRunner, world: &World) -> bool {
        while self.queue.is_empty() && self.part != Part::Over {
            self.write(&Look { player, world });
        }
        let Some(next) = self.queue.pop_front() else { return false };
        let index = self.before + self.written.steps().len();
        let step = step_of(&player.scenario, index, &next.step, &SortedSet::new());
        player.add_step(step.unwrap_or_else(|problem| panic!("{}: {problem}", next.step)));
        self.written.steps().push(next.step.clone());
        self.last = Some((next, world.now()));
        true
    }

    /// If the failed step is exempt, replaces it in the file by a wait of the same length.
    fn tolerates_failure(&mut self, player: &ScenarioRunner, world: &World) -> bool {
        let Some((Next { step, of: Some(of), spare }, since)) = self.last.take() else { return false };
        let look = Look { player, world };
        // Clients that do not depend on a damaged partition are still checked.
        let only_damage =
            of == Subject::Cluster && self.part == Part::Lively && only_damaged_lack_leaders(&look);
        let excuse = if only_damage { Some(Excuse::Damaged) } else { excuse::of(&of, &look) };
        // While nodes are being restarted, a failed step waives nothing: they are checked again.
        let restarts = matches!(self.part, Part::Nodes { looks } if looks > 0);
        self.waived.extend(excuse.filter(|_| !restarts).and_then(Excuse::kind));
        if excuse.is_none() {
            if spare == 0 {
                return false;
            }
            self.queue.push_front(Next::expecting(&step["expect"], Duration(spare), of));
        } else if of == Subject::Cluster {
            self.queue.clear();
            if !restarts && !only_damage {
                self.part = Part::Over;
            }
        }
        let passed = Duration(world.now().since(since).0);
        *self.written.steps().last_mut().expect("the failed step was recorded when it started") = json!({ "wait": passed.to_string() });
        true
    }
}
