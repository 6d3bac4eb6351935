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
//! 4. The producers stop, as do copiers that would repeat a transaction forever, and every group reads and commits all records.
//! 5. Some scenarios then idle for many minutes, during which groups must stay stable. The producers restart,
//!    and 3 and 4 are repeated. Only this exercises Kafka's slow timers: those for rebalances, idle
//!    connections, metadata age, retention and producer ids.
//!
//! The deadlines and exemptions are those of [`sim::runner::recovery`]. These are ordinary steps, so the
//! saved scenario file expects the same of any other build.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use account::{EntryKind, NodeChange};
use scenario::fault::{Action, Hosts, Until};
use scenario::{ClientKind, Duration, parse_step};
use serde_json::Value;
use sim::observer::group_history::GroupHistory;
use sim::runner::ScenarioRunner;
use sim::runner::environment::view::SimView;
use sim::runner::recovery::bounds::LivenessBounds;
use sim::runner::recovery::exemptions::{self, LivenessExemption, Subject};
use sim::runner::script::Script;
use sim::runner::steps::evaluate::View;
use wire::sorted::{SortedMap, SortedSet};
use world::{ProcState, SimTime, World};

use super::GeneratedScenario;

/// Deadline for all partitions to have a leader. A longer outage is diagnosed at the end of the run.
const LEADER_DEADLINE: Duration = Duration(10 * MINUTE);
/// Maximum wait of one step, in nanoseconds. Exemptions are checked after each such wait, so an exempt client
/// does not hold up the run for hours.
const MAX_STEP_WAIT: u64 = 10 * MINUTE;
const MINUTE: u64 = 60_000_000_000;
/// Maximum number of rounds in which halted nodes are restarted and given a minute to come up.
const MAX_RESTART_ROUNDS: usize = 8;
/// After this many waits, groups must stay stable even if brokers are still being fenced.
const MAX_IDLE_ROUNDS: usize = 3;

/// The next stage of the liveness phase.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Heal,
    Nodes {
        round: usize,
    },
    Leaders,
    Progress,
    StopProducers,
    CaughtUp,
    Idle {
        round: usize,
    },
    /// The wait of that round has begun at this entry of the timeline.
    Quiet {
        round: usize,
        first_entry: usize,
    },
    RestartProducers,
    Done,
}

/// A queued step, with the subject of its expectation.
#[derive(Clone, Debug)]
struct PendingStep {
    step: Action,
    subject: Option<Subject>,
    /// The part of the deadline that remains after this step's wait, in nanoseconds.
    remaining: u64,
}

impl PendingStep {
    fn expecting(condition: Until, within: Duration, subject: Subject) -> PendingStep {
        let wait = within.0.min(MAX_STEP_WAIT);
        let step = Action::ExpectWithin(condition, Duration(wait));
        PendingStep { step, subject: Some(subject), remaining: within.0 - wait }
    }
}

/// The executed steps in scenario file syntax. They are shared so that they survive a crash of the run.
#[derive(Clone, Debug, Default)]
pub struct ExecutedSteps(Arc<Mutex<Vec<Value>>>);

impl ExecutedSteps {
    pub fn steps(&self) -> MutexGuard<'_, Vec<Value>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Generates the final steps of a scenario while it runs.
#[derive(Clone, Debug)]
pub struct LivenessPhase {
    /// The number of steps that the file had originally.
    initial_steps: usize,
    stage: Stage,
    /// True if an idle period is still to come.
    idle: bool,
    /// The producers that were stopped.
    stopped_producers: Vec<String>,
    /// The groups whose deadline was extended for [`LivenessExemption::CommitRetried`].
    extended_groups: Vec<String>,
    /// The groups whose check of stability was repeated for the same reason.
    postponed_groups: Vec<String>,
    queue: VecDeque<PendingStep>,
    written: ExecutedSteps,
    /// The last step, with its start time.
    last: Option<(PendingStep, SimTime)>,
    /// The kinds of exemption ([`LivenessExemption::kind`]) by which an expectation was waived.
    pub waived: SortedSet<&'static str>,
    /// The largest number of replicas on one broker at the end of the run, internal topics included.
    pub partitions_per_broker: usize,
}

impl LivenessPhase {
    /// Creates the phase for a generated scenario. Its steps are appended to `written`.
    pub fn new(generated: &GeneratedScenario, written: ExecutedSteps) -> LivenessPhase {
        LivenessPhase {
            initial_steps: generated.scenario.steps.len(),
            // A scenario with a mirror has its own last steps.
            stage: if generated.scenario.has_named_clusters() { Stage::Done } else { Stage::Heal },
            idle: generated.idle_period,
            stopped_producers: Vec::new(),
            extended_groups: Vec::new(),
            postponed_groups: Vec::new(),
            queue: VecDeque::new(),
            written,
            last: None,
            waived: SortedSet::new(),
            partitions_per_broker: 0,
        }
    }

    fn add(&mut self, step: Action) {
        self.queue.push_back(PendingStep { step, subject: None, remaining: 0 });
    }

    fn expect(&mut self, condition: Until, within: Duration, subject: Subject) {
        self.queue.push_back(PendingStep::expecting(condition, within, subject));
    }

    /// Returns the time that a group has left to read everything, in nanoseconds. The first time that none
    /// remains, the group gets time for the current member's commit retries, and a new deadline after them.
    fn extend_deadline(&mut self, group: &str, remaining: u64, view: &SimView<'_>) -> u64 {
        if remaining > 0 || self.extended_groups.iter().any(|extended| extended == group) {
            return remaining;
        }
        self.extended_groups.push(group.to_owned());
        self.waived.extend(LivenessExemption::CommitRetried.kind());
        let bounds = LivenessBounds::of(view.runner);
        let lag = view.group(group).map_or(0, |group| group.lag);
        bounds.for_rebalance(group).0 + bounds.for_lag(group, lag).0
    }

    /// Repeats the check that a group stays stable, after the time in which a member's commit retries must have ended.
    /// Returns false if the group has had that time before.
    fn postpone_stability(&mut self, group: &str, step: &Action, view: &SimView<'_>) -> bool {
        if self.postponed_groups.iter().any(|postponed| postponed == group) {
            return false;
        }
        self.postponed_groups.push(group.to_owned());
        let wait = Action::Wait(LivenessBounds::of(view.runner).for_stable_group(group));
        let subject = Some(Subject::StaysStable(group.to_owned()));
        self.queue.push_front(PendingStep { step: step.clone(), subject, remaining: 0 });
        self.queue.push_front(PendingStep { step: wait, subject: None, remaining: 0 });
        true
    }

    /// Queues the steps of the current stage and advances to the next one.
    fn advance(&mut self, view: &SimView<'_>) {
        self.stage = match self.stage {
            Stage::Heal => self.heal(view),
            Stage::Nodes { round } => self.restart_nodes(view, round),
            Stage::Leaders => self.expect_leaders(view),
            Stage::Progress => self.expect_progress(view),
            Stage::StopProducers => self.stop_producers(view),
            Stage::CaughtUp => self.expect_caught_up(view),
            Stage::Idle { round } => self.idle(view, round),
            Stage::Quiet { round, first_entry } => self.expect_quiet(view, round, first_entry),
            Stage::RestartProducers => self.restart_producers(),
            Stage::Done => Stage::Done,
        };
    }

    fn heal(&mut self, view: &SimView<'_>) -> Stage {
        self.add(Action::HealEverything);
        let nodes = view.runner.scenario.cluster.nodes.iter().map(|node| node.name.clone());
        for name in nodes {
            let Some(proc) = view.world.proc(&name) else { continue };
            match view.world.state(proc) {
                ProcState::Down | ProcState::Halted => self.add(Action::Start(name.into())),
                ProcState::Paused => self.add(Action::Resume(name.into())),
                // An offline log directory comes back only with a new process.
                _ if view.world.node_view(proc).is_some_and(|node| node.has_offline_log_dir()) => {
                    self.add(Action::Kill(Hosts::from(&name)));
                    self.add(Action::Start(name.into()));
                }
                _ => {}
            }
        }
        for client in &view.runner.scenario.clients {
            let is_disruptive = matches!(client.kind, ClientKind::Admin { .. } | ClientKind::Hostile { .. });
            for name in client.processes() {
                match view.world.proc(&name).map(|proc| view.world.state(proc)) {
                    Some(ProcState::Paused) => self.add(Action::Resume(name.into())),
                    Some(ProcState::Running) if is_disruptive => {
                        self.add(Action::Stop { processes: name.into(), waits: true })
                    }
                    _ => {}
                }
            }
        }
        Stage::Nodes { round: 0 }
    }

    /// Restarts halted nodes as a supervisor would, for example one that could not register in time.
    fn restart_nodes(&mut self, view: &SimView<'_>, round: usize) -> Stage {
        let names = view.runner.scenario.cluster.nodes.iter().map(|node| &node.name);
        let missing: Vec<&String> = names.filter(|name| view.node_state(name) != "running").collect();
        if missing.is_empty() {
            return Stage::Leaders;
        }
        if round == MAX_RESTART_ROUNDS {
            self.waived.extend(LivenessExemption::DeferredToFinalChecks.kind());
            return Stage::Done;
        }
        let has_ended =
            |name: &str| view.world.proc(name).is_some_and(|p| view.world.state(p) == ProcState::Halted);
        if missing.iter().any(|name| has_ended(name)) {
            self.add(Action::Wait(Duration::from_secs(1 << round)));
        }
        for name in missing.iter().filter(|name| has_ended(name)) {
            self.add(Action::Start(Hosts::from(*name)));
        }
        for name in missing {
            self.expect(Until::Running(name.into()), Duration(MINUTE), Subject::Cluster);
        }
        Stage::Nodes { round: round + 1 }
    }

    fn expect_leaders(&mut self, view: &SimView<'_>) -> Stage {
        let partitions = view.runner.observer.cluster.partitions.iter();
        let without = partitions.filter(|(_, state)| state.leader < 0).map(|((topic, _), _)| topic);
        for topic in without.collect::<SortedSet<_>>() {
            let has_leader = Until::TopicHasLeaders { topic: topic.clone() };
            self.expect(has_leader, LEADER_DEADLINE, Subject::Cluster);
        }
        Stage::Progress
    }

    fn expect_progress(&mut self, view: &SimView<'_>) -> Stage {
        let bounds = LivenessBounds::of(view.runner);
        for client in &view.runner.scenario.clients {
            let subject = Subject::Producer(client.name.clone());
            if matches!(client.kind, ClientKind::Producer { .. })
                && exemptions::find_in_advance(&subject, view).is_none()
            {
                let progress = Until::GetsAcks { client: client.name.clone() };
                self.expect(progress, bounds.for_producer(client), subject);
            }
        }
        for group in exemptions::groups(view) {
            let subject = Subject::Group(group.clone());
            if exemptions::find_in_advance(&subject, view).is_none() {
                let stable = Until::Stable { group: group.clone() };
                self.expect(stable, bounds.for_stable_group(&group), subject);
            }
        }
        Stage::StopProducers
    }

    fn stop_producers(&mut self, view: &SimView<'_>) -> Stage {
        for client in &view.runner.scenario.clients {
            let is_running = |name: &String| exemptions::is_running(view, name);
            let never_ends = matches!(client.kind, ClientKind::Producer { .. })
                || exemptions::repeats_forever(client, view);
            if never_ends && client.processes().iter().any(is_running) {
                self.add(Action::Stop { processes: Hosts::from(&client.name), waits: true });
                self.stopped_producers.push(client.name.clone());
            }
        }
        Stage::CaughtUp
    }

    fn expect_caught_up(&mut self, view: &SimView<'_>) -> Stage {
        let bounds = LivenessBounds::of(view.runner);
        for group in exemptions::groups(view) {
            let subject = Subject::Lag(group.clone());
            if exemptions::find_in_advance(&subject, view).is_none() {
                let lag = view.group(&group).map_or(0, |group| group.lag);
                let read =
                    Until::LagAtMost { group: group.clone(), lag: exemptions::allowed_lag(&group, view) };
                self.expect(read, bounds.for_lag(&group, lag), subject);
            }
        }
        for client in &view.runner.scenario.clients {
            let subject = Subject::Commits(client.name.clone());
            if let ClientKind::Consumer { group: Some(group), topics, .. } = &client.kind
                && topics.is_empty()
                && exemptions::find_in_advance(&subject, view).is_none()
            {
                self.expect(Until::Committed { group: group.clone() }, bounds.for_committer(client), subject);
            }
        }
        if std::mem::take(&mut self.idle) { Stage::Idle { round: 1 } } else { Stage::Done }
    }

    fn idle(&mut self, view: &SimView<'_>, round: usize) -> Stage {
        let bounds = LivenessBounds::of(view.runner);
        let groups = exemptions::groups(view);
        let quiet_after = groups.iter().map(|group| bounds.until_quiet(group).0).max();
        self.add(Action::Wait(Duration(quiet_after.unwrap_or(MAX_STEP_WAIT))));
        Stage::Quiet { round, first_entry: view.runner.observer.timeline.entries.len() }
    }

    fn expect_quiet(&mut self, view: &SimView<'_>, round: usize, first_entry: usize) -> Stage {
        // An unreliable network can get a broker fenced during the wait, which must outlast the effects of that too.
        let mut entries = view.runner.observer.timeline.entries.iter().skip(first_entry);
        if round < MAX_IDLE_ROUNDS && entries.any(|entry| entry.kind == EntryKind::Node(NodeChange::Fenced)) {
            return Stage::Idle { round: round + 1 };
        }

        let bounds = LivenessBounds::of(view.runner);
        for group in exemptions::groups(view) {
            let subject = Subject::StaysStable(group.clone());
            if exemptions::find_in_advance(&subject, view).is_none() {
                let stable = Until::Stable { group: group.clone() };
                let step = Action::ExpectFor(stable, bounds.for_rebalance(&group));
                self.queue.push_back(PendingStep { step, subject: Some(subject), remaining: 0 });
            }
        }
        Stage::RestartProducers
    }

    fn restart_producers(&mut self) -> Stage {
        for name in std::mem::take(&mut self.stopped_producers) {
            self.add(Action::Start(name.into()));
        }
        Stage::Nodes { round: 0 }
    }
}

/// Returns whether all partitions without a leader need an unclean election.
fn only_damaged_lack_leaders(view: &SimView<'_>) -> bool {
    let damage = view.runner.damage(view);
    view.runner
        .observer
        .cluster
        .partitions
        .iter()
        .all(|(key, state)| state.leader >= 0 || damage.leaderless.contains(key))
}

impl Script for LivenessPhase {
    fn before_run(&mut self, runner: &mut ScenarioRunner) {
        runner.observer.group_history = Some(Box::new(GroupHistory::new(&runner.scenario)));
    }

    fn after_run(&mut self, runner: &ScenarioRunner, world: &World) {
        let mut replicas: SortedMap<i32, usize> = SortedMap::new();
        for broker in runner.observer.cluster.partitions.values().flat_map(|state| &state.replicas) {
            *replicas.entry(*broker).or_default() += 1;
        }
        self.partitions_per_broker = replicas.values().copied().max().unwrap_or(0);
        if !runner.damaged(&SimView { runner, world }).is_empty() {
            self.waived.extend(LivenessExemption::Damaged.kind());
        }
    }

    fn add_steps(&mut self, runner: &mut ScenarioRunner, world: &World) -> bool {
        while self.queue.is_empty() && self.stage != Stage::Done {
            self.advance(&SimView { runner, world });
        }
        let Some(next) = self.queue.pop_front() else { return false };
        let index = self.initial_steps + self.written.steps().len();
        let json = next.step.to_json();
        let step = parse_step(&runner.scenario, index, &json, &SortedSet::new());
        runner.add_step(step.unwrap_or_else(|problem| panic!("{json}: {problem}")));
        self.written.steps().push(json);
        self.last = Some((next, world.now()));
        true
    }

    /// If the failed step is exempt, replaces it in the file by a wait of the same length.
    fn tolerates_failure(&mut self, runner: &ScenarioRunner, world: &World) -> bool {
        let Some((PendingStep { step, subject: Some(subject), remaining }, since)) = self.last.take() else {
            return false;
        };
        let view = SimView { runner, world };
        // Clients that do not depend on a damaged partition are still checked.
        let only_damage =
            subject == Subject::Cluster && self.stage == Stage::Progress && only_damaged_lack_leaders(&view);
        let exemption =
            if only_damage { Some(LivenessExemption::Damaged) } else { exemptions::find(&subject, &view) };
        let (exemption, remaining) = match (&subject, exemption) {
            (Subject::Lag(group), Some(LivenessExemption::CommitRetried)) => {
                (None, self.extend_deadline(group, remaining, &view))
            }
            (Subject::StaysStable(group), Some(LivenessExemption::CommitRetried)) => {
                (exemption.filter(|_| self.postpone_stability(group, &step, &view)), 0)
            }
            _ => (exemption, remaining),
        };
        // While nodes are being restarted, a failed step waives nothing: they are checked again.
        let restarts = matches!(self.stage, Stage::Nodes { round } if round > 0);
        self.waived.extend(exemption.filter(|_| !restarts).and_then(LivenessExemption::kind));
        if exemption.is_none() {
            if remaining == 0 {
                return false;
            }
            let condition = step.condition().expect("a step with a subject is an expectation").clone();
            self.queue.push_front(PendingStep::expecting(condition, Duration(remaining), subject));
        } else if subject == Subject::Cluster {
            self.queue.clear();
            if !restarts && !only_damage {
                self.stage = Stage::Done;
            }
        }
        let passed = Duration(world.now().since(since).0);
        *self.written.steps().last_mut().expect("the failed step was recorded when it started") =
            Action::Wait(passed).to_json();
        true
    }
}
