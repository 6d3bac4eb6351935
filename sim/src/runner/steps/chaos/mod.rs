//! The `chaos` verb: injects seeded random faults for a given time.
//!
//! - [`plan`] draws in advance when each kind of fault is due, [`draw`] generates the fault's parameters and
//!   possible targets, and [`keep`] decides whether it is allowed in the current state. The first allowed
//!   candidate is injected; if there is none, the slot is skipped.
//! - The report counts a fault as withheld if `keep` forbids the candidate that would otherwise have been injected,
//!   even if a later candidate takes its place. A postponed fault counts if `keep` still forbids it at the end.
//!   If several rules forbid a fault, it counts for only one of them.
//! - Each fault lasts for a random time, after which chaos undoes it by starting, resuming or healing. At the
//!   end of the step, all remaining faults are undone.
//! - Faults are ordinary scenario steps. The [`ScenarioRunner`] executes them like any other, and they appear
//!   in the timeline and in the [`schedule`]. A scenario with these steps in place of `chaos` gives the same
//!   run.
//! - A what-if draws nothing, but repeats the schedule of its original run.

mod admin;
pub mod draw;
pub mod keep;
pub mod plan;
mod repeat;
mod requests;
pub mod schedule;

use account::withheld::KeepRule;
use account::{StepReport, Tone};
use scenario::fault::{Action, Fault, FaultKind, GeneratedStep, Hosts};
use scenario::{BOOTSTRAP_SERVERS, Chaos, ClusterId, Keep, Step, Verb, parse_step};
use serde_json::Value;
use wire::sans_io::Nanos;
use wire::sorted::{SortedMap, SortedSet};
use world::{ProcState, SimTime, Simulation, World};

use crate::runner::environment::capabilities::{Capabilities, Support};
use crate::runner::{RunFailure, ScenarioRunner};
use draw::{Candidate, Draw, Recovery};
use keep::{ClusterHealth, FaultImpact};
use plan::{Plan, Slot};
pub use schedule::{ScheduleError, Scheduled, fixed, with_drawn_options};

/// Downtime of each broker in a rolling restart, and the interval at which a postponed fault is retried.
const RETRY_INTERVAL: Nanos = Nanos::from_secs(1);

/// Names of the resources that a fault can occupy.
mod keys {
    pub(crate) const ROLLING: &str = "rolling";
    pub const VOTERS: &str = "voters";

    pub fn process(name: &str) -> String {
        format!("process {name}")
    }

    pub fn disk(name: &str) -> String {
        format!("disk {name}")
    }

    pub fn clock(name: &str) -> String {
        format!("clock {name}")
    }

    pub fn links(a: &[String], b: &[String]) -> Vec<String> {
        let pair =
            |x: &String, y: &String| if x < y { format!("link {x} {y}") } else { format!("link {y} {x}") };
        a.iter().flat_map(|x| b.iter().map(move |y| pair(x, y))).collect()
    }
}

#[derive(Clone, Debug)]
struct ActiveFault {
    cluster: ClusterId,
    until: SimTime,
    recovery: Recovery,
    impact: FaultImpact,
    keys: Vec<String>,
}

/// A later part of a fault, such as the next crash of a crash loop.
struct FollowUp {
    next_attempt: SimTime,
    cluster: ClusterId,
    kind: FaultKind,
    candidate: Candidate,
    /// The rule that forbade the last attempt.
    withheld_by: Option<KeepRule>,
}

/// State of a running `chaos` step.
struct Nemesis<'a> {
    chaos: &'a Chaos,
    step: &'a Step,
    started_at: SimTime,
    until: SimTime,
    /// The clusters that get faults. Each fault is drawn for one of them, which is selected meanwhile.
    clusters: Vec<ClusterId>,
    plan: Plan,
    next: usize,
    active: Vec<ActiveFault>,
    follow_ups: Vec<FollowUp>,
    /// Brokers that the rolling restart has yet to restart; `next_restart` is the time of the next attempt.
    rolling: Vec<String>,
    next_restart: SimTime,
    /// The rule that forbade the last attempt to restart a broker.
    restart_withheld_by: Option<KeepRule>,
    /// Nodes that were running when the step started.
    initially_running: Vec<String>,
    /// One for each of `clusters`.
    monitors: Vec<MinIsrMonitor>,
    /// Names of the disk snapshots and of the intercepts so far.
    defined: SortedSet<String>,
}

/// Executes a `chaos` step.
pub async fn play(
    runner: &mut ScenarioRunner,
    sim: &mut Simulation,
    step: &Step,
    chaos: &Chaos,
) -> Result<(), RunFailure> {
    let for_kafka =
        runner.possible_faults.map(|support| limited_to_kafka(runner, chaos, support)).transpose()?;
    let chaos = for_kafka.as_ref().unwrap_or(chaos);

    runner.log_step(sim.world().now(), step, format!("chaos for {}", chaos.span));
    let now = sim.world().now();
    let runs =
        |name: &String| sim.world().proc(name).is_some_and(|p| sim.world().state(p) != ProcState::Down);
    let only = step.placement.as_ref().map(|placement| placement.cluster);
    let clusters: Vec<ClusterId> =
        runner.cluster_ids().filter(|id| only.is_none_or(|only| only == *id)).collect();
    // A what-if repeats faults that `keep` allowed under the original's settings. It may not hold under the new ones.
    let original = runner.original_chaos().cloned();
    let keep = if original.is_some() { Keep::default() } else { chaos.keep };
    let monitor = |id: &ClusterId| {
        runner.in_cluster(*id, |runner| MinIsrMonitor::new(runner, sim.world(), keep.min_isr))
    };
    let monitors = clusters.iter().map(monitor).collect();
    let nodes =
        clusters.iter().flat_map(|id| &runner.scenario.cluster_by_id(*id).nodes).map(|n| n.name.clone());
    let mut nemesis = Nemesis {
        chaos,
        step,
        started_at: now,
        until: now + Nanos(chaos.span.0),
        plan: Plan::new(runner.seed, runner.chaos_count, chaos),
        next: 0,
        active: Vec::new(),
        follow_ups: Vec::new(),
        rolling: Vec::new(),
        next_restart: now,
        restart_withheld_by: None,
        initially_running: nodes.filter(runs).collect(),
        monitors,
        clusters,
        defined: SortedSet::new(),
    };
    runner.in_chaos = true;
    for id in &nemesis.clusters {
        runner.observer.checkers_of_mut(*id).covered(keep.min_isr && keep.quorum);
    }
    let result = match original {
        Some(original) => nemesis.repeat(runner, sim, original.schedule).await,
        None => nemesis.run(runner, sim).await,
    };
    runner.leave_chaos();
    runner.step_warnings.extend(nemesis.monitors.into_iter().flat_map(|monitor| monitor.violations));
    result
}

/// Leaves out the kinds of faults that Apache Kafka's nodes cannot have, and names them in a warning.
fn limited_to_kafka(
    runner: &mut ScenarioRunner,
    chaos: &Chaos,
    support: Support,
) -> Result<Chaos, RunFailure> {
    let (mut faults, lacking): (Vec<_>, Vec<_>) =
        chaos.faults.iter().copied().partition(|(kind, _)| support.supports_fault(*kind).is_ok());
    if faults.is_empty() {
        return Err(RunFailure::in_verb("chaos", "Apache Kafka's nodes support none of its kinds of faults"));
    }

    // A run on Kafka has time for few faults, so none is spent on voters that cannot change.
    let is_dynamic = runner.scenario.clusters().any(|cluster| cluster.config.contains_key(BOOTSTRAP_SERVERS));
    if !is_dynamic && faults.len() > 1 {
        faults.retain(|(kind, _)| *kind != FaultKind::Voters);
    }

    let names: Vec<&str> = lacking.iter().map(|(kind, _)| kind.name()).collect();
    let warning =
        format!("chaos left out the faults that Apache Kafka's nodes do not support: {}", names.join(", "));
    if !names.is_empty() && !runner.step_warnings.contains(&warning) {
        runner.step_warnings.push(warning);
    }
    Ok(Chaos { faults, ..chaos.clone() })
}

impl Nemesis<'_> {
    async fn run(&mut self, runner: &mut ScenarioRunner, sim: &mut Simulation) -> Result<(), RunFailure> {
        loop {
            let at = self.next_at();
            self.advance_to(runner, sim, at)?;
            let due: Vec<ActiveFault> = self.active.extract_if(.., |fault| fault.until <= at).collect();
            for fault in due {
                self.end(runner, sim, fault).await?;
            }
            if at >= self.until {
                self.count_postponed_faults(runner);
                return self.undo_all(runner, sim).await;
            }
            if let Some(slot) =
                self.plan.slots.get(self.next).copied().filter(|s| self.started_at + s.at <= at)
            {
                self.next += 1;
                self.inject_for_slot(runner, sim, &slot).await?;
            }
            let due: Vec<FollowUp> = self.follow_ups.extract_if(.., |it| it.next_attempt <= at).collect();
            for follow_up in due {
                self.inject_follow_up(runner, sim, follow_up).await?;
            }
            if !self.rolling.is_empty() && self.next_restart <= at {
                self.restart_next_broker(runner, sim).await?;
            }
        }
    }

    /// Returns the time of the next due action.
    fn next_at(&self) -> SimTime {
        let slot = self.plan.slots.get(self.next).map(|slot| self.started_at + slot.at);
        let next_restart = (!self.rolling.is_empty()).then_some(self.next_restart);
        let ends = self.active.iter().map(|fault| fault.until);
        let follow_ups = self.follow_ups.iter().map(|follow_up| follow_up.next_attempt);
        ends.chain(slot)
            .chain(follow_ups)
            .chain(next_restart)
            .chain([self.until])
            .min()
            .expect("the chain includes the end of the chaos step")
    }

    /// Advances time to `at` while monitoring the kept properties.
    fn advance_to(
        &mut self,
        runner: &mut ScenarioRunner,
        sim: &mut Simulation,
        at: SimTime,
    ) -> Result<(), RunFailure> {
        runner.select(self.clusters[0]);
        let (first, others) = self.monitors.split_first_mut().expect("chaos has at least one cluster");
        // A condition sees only the selected cluster, so a change in another one interrupts the wait.
        while runner.run_until(sim, at.since(sim.world().now()).0, |runner, world| {
            first.check(runner, world);
            others.iter().any(|monitor| monitor.is_outdated(runner))
        })? {
            for monitor in others.iter_mut() {
                runner.in_cluster(monitor.cluster, |runner| monitor.check(runner, sim.world()));
            }
        }
        for text in self.monitors.iter_mut().flat_map(MinIsrMonitor::take_new) {
            runner.observer.add_entry(sim.world().now(), "chaos", text, Tone::Bad);
        }
        Ok(())
    }

    /// Returns the cluster's state, including the effects that active faults have yet to cause.
    fn health(&self, runner: &ScenarioRunner, world: &World) -> ClusterHealth {
        let active = || self.active.iter().filter(|fault| fault.cluster == runner.selected());
        let mut separated: SortedMap<keep::Pair, u64> = SortedMap::new();
        for fault in active() {
            for pair in &fault.impact.separated {
                let left = separated.entry(*pair).or_insert(0);
                *left = (*left).max(fault.until.since(world.now()).0);
            }
        }
        let mut health = keep::cluster_health(runner, world, &separated);
        for id in active().flat_map(|fault| &fault.impact.down) {
            health.brokers.entry(*id).and_modify(|healthy| *healthy = false);
            health.voters.entry(*id).and_modify(|healthy| *healthy = false);
        }
        health
    }

    fn is_free(&self, keys: &[String]) -> bool {
        !self.active.iter().any(|fault| fault.keys.iter().any(|key| keys.contains(key)))
    }

    /// Injects the first allowed candidate for `slot`, if there is one.
    async fn inject_for_slot(
        &mut self,
        runner: &mut ScenarioRunner,
        sim: &mut Simulation,
        slot: &Slot,
    ) -> Result<(), RunFailure> {
        let remaining = self.until.since(sim.world().now());
        let world = sim.world();
        let names: Vec<String> =
            self.clusters.iter().map(|id| runner.scenario.cluster_by_id(*id).name.clone()).collect();
        let names = if names.len() > 1 { self.plan.order(slot, &names) } else { names };
        runner
            .select(runner.scenario.cluster_named(&names[0]).map_or(ClusterId::FIRST, |cluster| cluster.id));
        let draw = Draw {
            runner,
            world,
            plan: &self.plan,
            slot,
            remaining,
            other_cluster: names.get(1).map(String::as_str),
        };
        let candidates = draw.candidates();
        let health = self.health(runner, world);

        let mut withheld_by = None;
        let chosen = candidates.into_iter().filter(|it| self.is_possible(it, world)).find(|candidate| {
            let rule = self.forbidding_rule(candidate, &health);
            withheld_by = withheld_by.or(rule);
            rule.is_none()
        });
        if let Some(rule) = withheld_by {
            runner.withheld_faults.add(rule, slot.kind.name(), 1);
        }

        match chosen {
            Some(candidate) if !candidate.rolling.is_empty() => {
                let now = sim.world().now();
                runner.observer.add_entry(now, "chaos", "a rolling restart begins".to_owned(), Tone::Step);
                if self.rolling.is_empty() {
                    (self.rolling, self.next_restart) = (candidate.rolling, now);
                }
                Ok(())
            }
            Some(candidate) => self.inject(runner, sim, slot.kind, candidate).await,
            None => Ok(()),
        }
    }

    /// Returns true if a fault conflicts with no other fault, so that only `keep` can forbid it.
    fn is_possible(&self, candidate: &Candidate, world: &World) -> bool {
        // Powering off a disk that has faked an fsync destroys data that no guarantee covers.
        let faked_sync = |step: &GeneratedStep| {
            let Action::PowerOff(Hosts::Named(name), _) = &step.action else { return false };
            world.host(name).is_some_and(|host| world.has_faked_sync(host))
        };
        self.is_free(&candidate.keys) && !candidate.inject.iter().any(faked_sync)
    }

    /// Returns the first rule of `keep` that a fault would break.
    fn forbidding_rule(&self, candidate: &Candidate, health: &ClusterHealth) -> Option<KeepRule> {
        let needs_copies =
            self.keeps_data() && candidate.inject.iter().any(|step| step.action.may_lose_data());
        match health.broken_by(&self.chaos.keep, &candidate.impact) {
            None if needs_copies => health.broken_by_loss_of(&candidate.impact.down),
            rule => rule,
        }
    }

    /// Returns true if records acknowledged by enough replicas must never be lost.
    fn keeps_data(&self) -> bool {
        self.chaos.keep.min_isr && self.chaos.keep.quorum
    }

    /// Injects a follow-up fault. It is retried every second until it is allowed or the chaos step ends.
    async fn inject_follow_up(
        &mut self,
        runner: &mut ScenarioRunner,
        sim: &mut Simulation,
        follow_up: FollowUp,
    ) -> Result<(), RunFailure> {
        let FollowUp { cluster, kind, mut candidate, .. } = follow_up;
        runner.select(cluster);
        let world = sim.world();
        let is_alive = |name: &String| {
            let state = world.proc(name).map(|proc| world.state(proc));
            state.is_some_and(|state| !matches!(state, ProcState::Down | ProcState::Halted))
        };

        let is_possible =
            candidate.recovery.recover.iter().all(is_alive) && self.is_possible(&candidate, world);
        let withheld_by =
            if is_possible { self.forbidding_rule(&candidate, &self.health(runner, world)) } else { None };
        if !is_possible || withheld_by.is_some() {
            let next_attempt = world.now() + RETRY_INTERVAL;
            self.follow_ups.push(FollowUp { next_attempt, cluster, kind, candidate, withheld_by });
            return Ok(());
        }
        candidate.duration = Nanos(candidate.duration.0.min(self.until.since(world.now()).0));
        self.inject(runner, sim, kind, candidate).await
    }

    async fn inject(
        &mut self,
        runner: &mut ScenarioRunner,
        sim: &mut Simulation,
        kind: FaultKind,
        candidate: Candidate,
    ) -> Result<(), RunFailure> {
        let cluster = runner.selected();
        for step in candidate.inject {
            self.execute(runner, sim, step).await?;
        }
        let now = sim.world().now();
        for (after, candidate) in candidate.follow_ups {
            let next_attempt = now + after;
            self.follow_ups.push(FollowUp { next_attempt, cluster, kind, candidate, withheld_by: None });
        }
        if !candidate.keys.is_empty() {
            self.active.push(ActiveFault {
                cluster,
                until: sim.world().now() + candidate.duration,
                recovery: candidate.recovery,
                impact: candidate.impact,
                keys: candidate.keys,
            });
        }
        Ok(())
    }

    /// Restarts the next broker of a rolling restart, if that is allowed now.
    async fn restart_next_broker(
        &mut self,
        runner: &mut ScenarioRunner,
        sim: &mut Simulation,
    ) -> Result<(), RunFailure> {
        let now = sim.world().now();
        self.next_restart = now + RETRY_INTERVAL;
        let name = self.rolling[0].clone();
        runner.select(runner.scenario.cluster_of_node(&name).map_or(runner.selected(), |cluster| cluster.id));
        let def = runner
            .scenario
            .cluster
            .nodes
            .iter()
            .find(|n| n.name == name)
            .expect("a rolling restart lists only brokers of the scenario");
        let impact = FaultImpact {
            down: SortedSet::from([def.id]),
            duration: RETRY_INTERVAL.0,
            ..FaultImpact::default()
        };
        let keys = vec![keys::process(&name), keys::ROLLING.to_owned()];
        let runs = sim.world().proc(&name).is_some_and(|p| sim.world().state(p) == ProcState::Running);
        let health = self.health(runner, sim.world());
        let is_possible = runs && self.is_free(&keys);
        self.restart_withheld_by = health.broken_by(&self.chaos.keep, &impact).filter(|_| is_possible);
        if !is_possible || self.restart_withheld_by.is_some() {
            return Ok(());
        }
        self.rolling.remove(0);
        let candidate = Candidate {
            inject: Fault::Stop { processes: Hosts::from(&name), waits: false }.steps(),
            recovery: Recovery { recover: vec![name], ..Recovery::default() },
            impact,
            duration: RETRY_INTERVAL,
            keys,
            ..Candidate::default()
        };
        self.inject(runner, sim, FaultKind::Admin, candidate).await
    }

    /// Counts the faults that `keep` has postponed until the end of the step as withheld.
    fn count_postponed_faults(&self, runner: &mut ScenarioRunner) {
        for follow_up in &self.follow_ups {
            if let Some(rule) = follow_up.withheld_by {
                runner.withheld_faults.add(rule, follow_up.kind.name(), 1);
            }
        }
        if let Some(rule) = self.restart_withheld_by {
            runner.withheld_faults.add(rule, FaultKind::Admin.name(), 1);
        }
    }

    async fn execute(
        &mut self,
        runner: &mut ScenarioRunner,
        sim: &mut Simulation,
        step: impl Into<GeneratedStep>,
    ) -> Result<(), RunFailure> {
        // Mark the step, so that it grants no exemption when it is replayed as a fixed step either.
        let step = if self.keeps_data() { step.into().covered() } else { step.into() };
        self.execute_json(runner, sim, step.to_json()).await
    }

    /// Executes a step in the form that the schedule has.
    async fn execute_json(
        &mut self,
        runner: &mut ScenarioRunner,
        sim: &mut Simulation,
        json: Value,
    ) -> Result<(), RunFailure> {
        let step = parse_step(&runner.scenario, self.step.index, &json, &self.defined);
        let step = step.unwrap_or_else(|e| panic!("{json}: {e}"));
        match &step.verb {
            Verb::Snapshot(snapshot) => _ = self.defined.insert(snapshot.name.clone()),
            Verb::Intercept(_) => self.defined.extend(step.alias.clone()),
            _ => {}
        }
        let at = sim.world().now().since(self.started_at);
        runner.schedule.push(Scheduled {
            chaos: self.step.index,
            chaos_number: runner.chaos_count,
            at,
            step: json,
        });
        runner.execute(sim, &step, &mut StepReport::default()).await
    }

    /// Undoes a fault.
    async fn end(
        &mut self,
        runner: &mut ScenarioRunner,
        sim: &mut Simulation,
        fault: ActiveFault,
    ) -> Result<(), RunFailure> {
        for name in fault.recovery.down {
            let is_alive = |p| !matches!(sim.world().state(p), ProcState::Down | ProcState::Halted);
            if sim.world().proc(&name).is_some_and(is_alive) {
                self.execute(runner, sim, Action::Kill(name.into())).await?;
            }
        }
        for step in fault.recovery.steps {
            self.execute(runner, sim, step).await?;
        }
        for name in fault.recovery.recover {
            self.recover(runner, sim, &name).await?;
        }
        Ok(())
    }

    /// Brings a process back. One that is still shutting down is killed first, as a process supervisor would
    /// do.
    async fn recover(
        &mut self,
        runner: &mut ScenarioRunner,
        sim: &mut Simulation,
        name: &str,
    ) -> Result<(), RunFailure> {
        let Some(proc) = sim.world().proc(name) else { return Ok(()) };
        match sim.world().state(proc) {
            ProcState::Running | ProcState::Starting => Ok(()),
            ProcState::Paused => self.execute(runner, sim, Action::Resume(name.into())).await,
            ProcState::Down | ProcState::Halted => {
                self.execute(runner, sim, Action::Start(name.into())).await
            }
            ProcState::Stopping => {
                self.execute(runner, sim, Action::Kill(name.into())).await?;
                self.execute(runner, sim, Action::Start(name.into())).await
            }
        }
    }

    async fn undo_all(
        &mut self,
        runner: &mut ScenarioRunner,
        sim: &mut Simulation,
    ) -> Result<(), RunFailure> {
        self.follow_ups.clear();
        for fault in std::mem::take(&mut self.active) {
            self.end(runner, sim, fault).await?;
        }
        // Also restart nodes that halted themselves after losing a disk or the quorum.
        for name in std::mem::take(&mut self.initially_running) {
            self.recover(runner, sim, &name).await?;
        }
        runner.observer.add_entry(sim.world().now(), "chaos", "chaos is over".to_owned(), Tone::Step);
        Ok(())
    }
}

/// Checks on every partition change that the ISR still has `min.insync.replicas` members.
struct MinIsrMonitor {
    cluster: ClusterId,
    enabled: bool,
    seen: u64,
    /// Partitions that had enough replicas in sync at the last check.
    healthy: SortedSet<(String, i32)>,
    violations: Vec<String>,
    reported: usize,
}

impl MinIsrMonitor {
    fn new(runner: &ScenarioRunner, world: &World, enabled: bool) -> MinIsrMonitor {
        let mut monitor = MinIsrMonitor {
            cluster: runner.selected(),
            enabled,
            seen: u64::MAX,
            healthy: SortedSet::new(),
            violations: Vec::new(),
            reported: 0,
        };
        monitor.check(runner, world);
        monitor
    }

    fn is_outdated(&self, runner: &ScenarioRunner) -> bool {
        self.enabled && self.seen != runner.observer.state_of(self.cluster).partition_changes
    }

    /// The monitor's cluster must be selected.
    fn check(&mut self, runner: &ScenarioRunner, world: &World) {
        if !self.is_outdated(runner) {
            return;
        }
        self.seen = runner.observer.cluster.partition_changes;
        let image = keep::newest_image(runner, world);
        for (at, state) in &runner.observer.cluster.partitions {
            let min = keep::min_isr(runner, image, &at.0, state.replicas.len());
            if state.isr.len() >= min {
                if !self.healthy.contains(at) {
                    self.healthy.insert(at.clone());
                }
            } else if self.healthy.remove(at) {
                let seconds = runner.observer.seconds(world.now());
                self.violations.push(format!(
                    "chaos should have kept min_isr, but at {seconds:.3} s the ISR of {}-{} was {:?}, {min} needed",
                    runner.scenario.cluster.qualify(&at.0), at.1, state.isr
                ));
            }
        }
    }

    /// Returns the violations found since the last call.
    fn take_new(&mut self) -> Vec<String> {
        let take_new = self.violations[self.reported..].to_vec();
        self.reported = self.violations.len();
        take_new
    }
}

/// Returns true if any step, including nested ones, is `chaos`.
pub(crate) fn contains_chaos(steps: &[Step]) -> bool {
    steps.iter().any(|step| match &step.verb {
        Verb::Chaos(_) => true,
        Verb::Repeat(repeat) => contains_chaos(&repeat.steps),
        _ => false,
    })
}
