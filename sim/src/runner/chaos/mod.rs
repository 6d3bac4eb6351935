//! The `chaos` verb: injects seeded random faults for a given time.
//!
//! - [`plan`] draws in advance when each kind of fault is due, [`draw`] generates the fault's parameters and
//!   possible targets, and [`keep`] decides whether it is allowed in the current state. The first allowed
//!   candidate is injected; if there is none, the slot is skipped.
//! - Each fault lasts for a random time, after which chaos undoes it by starting, resuming or healing. At the
//!   end of the step, all remaining faults are undone.
//! - What it does are steps as a file has them, played by the [`ScenarioRunner`] like any other, told in the timeline and kept in
//!   the [`schedule`]: a scenario with these steps in place of `chaos` is the same run.

mod admin;
pub mod draw;
pub mod keep;
pub mod plan;
pub mod schedule;

use reports::{StepReport, Tone};
use serde_json::{Value, json};
use wire::drive::Nanos;
use wire::sorted::{SortedMap, SortedSet};

use super::{RunFailure, ScenarioRunner};
use crate::scenario::{Chaos, Step, Verb, step_of};
use crate::world::{ProcState, SimTime, Stage, World};
use draw::{Candidate, Draw, End};
use keep::{Harm, Scene};
use plan::{Plan, Slot};
pub use schedule::{ScheduleError, Scheduled, fixed, settled};

/// Downtime of each broker in a rolling restart, and the interval at which a postponed fault is retried.
const TURN: Nanos = Nanos::from_secs(1);

/// Names of the resources that a fault can occupy.
mod keys {
    pub const ROLLING: &str = "rolling";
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
struct Active {
    until: SimTime,
    end: End,
    harm: Harm,
    keys: Vec<String>,
}

/// State of a running `chaos` step.
struct Show<'a> {
    chaos: &'a Chaos,
    step: &'a Step,
    began: SimTime,
    until: SimTime,
    plan: Plan,
    next: usize,
    active: Vec<Active>,
    /// Follow-up faults, each with the time of its next attempt.
    later: Vec<(SimTime, Candidate)>,
    /// Brokers that the rolling restart has yet to restart; `next_restart` is the time of the next attempt.
    rolling: Vec<String>,
    turn: SimTime,
    /// Nodes that were running when the step started.
    ran: Vec<String>,
    watch: Watch,
    /// Names of the disk snapshots taken so far.
    snapshots: SortedSet<String>,
}

/// Returns true if a step may destroy data on a disk.
fn loses(step: &Value) -> bool {
    ["power_off", "wipe", "restore"].into_iter().any(|verb| step.get(verb).is_some())
}

/// Executes a `chaos` step.
pub async fn play(
    player: &mut ScenarioRunner,
    stage: &mut Stage,
    step: &Step,
    chaos: &Chaos,
) -> Result<(), RunFailure> {
    player.log_step(stage.world().now(), step, format!("chaos for {}", chaos.span));
    let now = stage.world().now();
    let runs =
        |name: &String| stage.world().proc(name).is_some_and(|p| stage.world().state(p) != ProcState::Down);
    let nodes = player.scenario.cluster.nodes.iter().map(|n| n.name.clone());
    let mut show = Show {
        chaos,
        step,
        began: now,
        until: now + Nanos(chaos.span.0),
        plan: Plan::new(player.seed, player.chaos_count, chaos),
        next: 0,
        active: Vec::new(),
        later: Vec::new(),
        rolling: Vec::new(),
        turn: now,
        ran: nodes.filter(runs).collect(),
        watch: Watch::new(player, stage.world(), chaos.keep.min_isr),
        snapshots: SortedSet::new(),
    };
    player.in_chaos = true;
    player.observer.judge.covered(chaos.keep.min_isr && chaos.keep.quorum);
    let played = show.go_on(player, stage).await;
    player.observer.judge.covered(false);
    player.in_chaos = false;
    player.chaos_count += 1;
    player.chaos_warnings.append(&mut show.watch.broken);
    played
}

impl Show<'_> {
    async fn go_on(&mut self, player: &mut ScenarioRunner, stage: &mut Stage) -> Result<(), RunFailure> {
        loop {
            let at = self.next_at();
            self.pass(player, stage, at)?;
            let due: Vec<Active> = self.active.extract_if(.., |fault| fault.until <= at).collect();
            for fault in due {
                self.end(player, stage, fault).await?;
            }
            if at >= self.until {
                return self.end_all(player, stage).await;
            }
            if let Some(slot) = self.plan.slots.get(self.next).copied().filter(|s| self.began + s.at <= at) {
                self.next += 1;
                self.strike(player, stage, &slot).await?;
            }
            for (_, candidate) in self.later.extract_if(.., |(when, _)| *when <= at).collect::<Vec<_>>() {
                self.follow(player, stage, candidate).await?;
            }
            if !self.rolling.is_empty() && self.turn <= at {
                self.roll(player, stage).await?;
            }
        }
    }

    /// Returns the time of the next due action.
    fn next_at(&self) -> SimTime {
        let slot = self.plan.slots.get(self.next).map(|slot| self.began + slot.at);
        let turn = (!self.rolling.is_empty()).then_some(self.turn);
        let ends = self.active.iter().map(|fault| fault.until);
        let later = self.later.iter().map(|(when, _)| *when);
        ends.chain(slot).chain(later).chain(turn).chain([self.until]).min().expect("the chain includes the end of the chaos step")
    }

    /// Advances time to `at` while monitoring the kept properties.
    fn pass(
        &mut self,
        player: &mut ScenarioRunner,
        stage: &mut Stage,
        at: SimTime,
    ) -> Result<(), RunFailure> {
        let span = at.since(stage.world().now());
        let watch = &mut self.watch;
        player.run_until(stage, span.0, |player, world| {
            watch.look(player, world);
            false
        })?;
        for text in watch.news() {
            player.observer.tell(stage.world().now(), "chaos", text, Tone::Bad);
        }
        Ok(())
    }

    /// Returns the cluster's state, including the effects that active faults have yet to cause.
    fn scene(&self, player: &ScenarioRunner, world: &World) -> Scene {
        let mut apart: SortedMap<keep::Pair, u64> = SortedMap::new();
        for fault in &self.active {
            for two in &fault.harm.apart {
                let left = apart.entry(*two).or_insert(0);
                *left = (*left).max(fault.until.since(world.now()).0);
            }
        }
        let mut scene = keep::look(player, world, &apart);
        for id in self.active.iter().flat_map(|fault| &fault.harm.down) {
            scene.brokers.entry(*id).and_modify(|well| *well = false);
            scene.voters.entry(*id).and_modify(|well| *well = false);
        }
        scene
    }

    fn is_free(&self, keys: &[String]) -> bool {
        !self.active.iter().any(|fault| fault.keys.iter().any(|key| keys.contains(key)))
    }

    /// Injects the first allowed candidate for `slot`, if there is one.
    async fn strike(
        &mut self,
        player: &mut ScenarioRunner,
        stage: &mut Stage,
        slot: &Slot,
    ) -> Result<(), RunFailure> {
        let left = self.until.since(stage.world().now());
        let world = stage.world();
        let draw = Draw { player, world, plan: &self.plan, slot, left };
        let candidates = draw.candidates();
        let scene = self.scene(player, world);
        let chosen = candidates.into_iter().find(|candidate| self.may_come(candidate, world, &scene));
        match chosen {
            Some(candidate) if !candidate.rolling.is_empty() => {
                let now = stage.world().now();
                player.observer.tell(now, "chaos", "a rolling restart begins".to_owned(), Tone::Step);
                if self.rolling.is_empty() {
                    (self.rolling, self.turn) = (candidate.rolling, now);
                }
                Ok(())
            }
            Some(candidate) => self.begin(player, stage, candidate).await,
            None => Ok(()),
        }
    }

    /// Returns true if a fault conflicts with no active fault and breaks no kept property.
    fn may_come(&self, candidate: &Candidate, world: &World, scene: &Scene) -> bool {
        // Powering off a disk that has faked an fsync destroys data that no guarantee covers.
        let lied = |step: &Value| {
            let host = step["power_off"].as_str().and_then(|name| world.host(name));
            host.is_some_and(|host| world.has_lied(host))
        };
        let held =
            !self.keeps_data() || !candidate.begin.iter().any(loses) || scene.covers(&candidate.harm.down);
        self.is_free(&candidate.keys)
            && !candidate.begin.iter().any(lied)
            && scene.broken_by(&self.chaos.keep, &candidate.harm).is_none()
            && held
    }

    /// Returns true if records acknowledged by enough replicas must never be lost.
    fn keeps_data(&self) -> bool {
        self.chaos.keep.min_isr && self.chaos.keep.quorum
    }

    /// Injects a follow-up fault. It is retried every second until it is allowed or the chaos step ends.
    async fn follow(
        &mut self,
        player: &mut ScenarioRunner,
        stage: &mut Stage,
        mut candidate: Candidate,
    ) -> Result<(), RunFailure> {
        let world = stage.world();
        let lives = |name: &String| {
            let state = world.proc(name).map(|proc| world.state(proc));
            state.is_some_and(|state| !matches!(state, ProcState::Down | ProcState::Halted))
        };
        let scene = self.scene(player, world);
        if !candidate.end.recover.iter().all(lives) || !self.may_come(&candidate, world, &scene) {
            self.later.push((world.now() + TURN, candidate));
            return Ok(());
        }
        candidate.lasts = Nanos(candidate.lasts.0.min(self.until.since(world.now()).0));
        self.begin(player, stage, candidate).await
    }

    async fn begin(
        &mut self,
        player: &mut ScenarioRunner,
        stage: &mut Stage,
        candidate: Candidate,
    ) -> Result<(), RunFailure> {
        for json in candidate.begin {
            self.act(player, stage, json).await?;
        }
        let now = stage.world().now();
        self.later.extend(candidate.later.into_iter().map(|(after, next)| (now + after, next)));
        if !candidate.keys.is_empty() {
            self.active.push(Active {
                until: stage.world().now() + candidate.lasts,
                end: candidate.end,
                harm: candidate.harm,
                keys: candidate.keys,
            });
        }
        Ok(())
    }

    /// Restarts the next broker of a rolling restart, if that is allowed now.
    async fn roll(&mut self, player: &mut ScenarioRunner, stage: &mut Stage) -> Result<(), RunFailure> {
        let now = stage.world().now();
        self.turn = now + TURN;
        let name = self.rolling[0].clone();
        let def = player.scenario.cluster.nodes.iter().find(|n| n.name == name).expect("a rolling restart lists only brokers of the scenario");
        let harm = Harm { down: SortedSet::from([def.id]), lasts: TURN.0, ..Harm::default() };
        let keys = vec![keys::process(&name), keys::ROLLING.to_owned()];
        let runs = stage.world().proc(&name).is_some_and(|p| stage.world().state(p) == ProcState::Running);
        let scene = self.scene(player, stage.world());
        let broken = scene.broken_by(&self.chaos.keep, &harm);
        if !self.is_free(&keys) || !runs || broken.is_some() {
            return Ok(());
        }
        self.rolling.remove(0);
        let candidate = Candidate {
            begin: vec![json!({ "stop": name, "wait": false })],
            end: End { recover: vec![name], ..End::default() },
            harm,
            lasts: TURN,
            keys,
            ..Candidate::default()
        };
        self.begin(player, stage, candidate).await
    }

    async fn act(
        &mut self,
        player: &mut ScenarioRunner,
        stage: &mut Stage,
        mut json: Value,
    ) -> Result<(), RunFailure> {
        // Mark the step, so that it grants no exemption when it is replayed as a fixed step either.
        if loses(&json) && self.keeps_data() {
            json["covered"] = json!(true);
        }
        let step = step_of(&player.scenario, self.step.index, &json, &self.snapshots);
        let step = step.unwrap_or_else(|e| panic!("{json}: {e}"));
        if let Verb::Snapshot(snapshot) = &step.verb {
            self.snapshots.insert(snapshot.name.clone());
        }
        let at = stage.world().now().since(self.began);
        player.schedule.push(Scheduled { chaos: self.step.index, at, step: json });
        player.execute(stage, &step, &mut StepReport::default()).await
    }

    /// Undoes a fault.
    async fn end(
        &mut self,
        player: &mut ScenarioRunner,
        stage: &mut Stage,
        fault: Active,
    ) -> Result<(), RunFailure> {
        for name in fault.end.down {
            let lives = |p| !matches!(stage.world().state(p), ProcState::Down | ProcState::Halted);
            if stage.world().proc(&name).is_some_and(lives) {
                self.act(player, stage, json!({ "kill": name })).await?;
            }
        }
        for json in fault.end.steps {
            self.act(player, stage, json).await?;
        }
        for name in fault.end.recover {
            self.recover(player, stage, &name).await?;
        }
        Ok(())
    }

    /// Brings a process back. One that is still shutting down is killed first, as a process supervisor would
    /// do.
    async fn recover(
        &mut self,
        player: &mut ScenarioRunner,
        stage: &mut Stage,
        name: &str,
    ) -> Result<(), RunFailure> {
        let Some(proc) = stage.world().proc(name) else { return Ok(()) };
        match stage.world().state(proc) {
            ProcState::Running | ProcState::Starting => Ok(()),
            ProcState::Paused => self.act(player, stage, json!({ "resume": name })).await,
            ProcState::Down | ProcState::Halted => self.act(player, stage, json!({ "start": name })).await,
            ProcState::Stopping => {
                self.act(player, stage, json!({ "kill": name })).await?;
                self.act(player, stage, json!({ "start": name })).await
            }
        }
    }

    async fn end_all(&mut self, player: &mut ScenarioRunner, stage: &mut Stage) -> Result<(), RunFailure> {
        self.later.clear();
        for fault in std::mem::take(&mut self.active) {
            self.end(player, stage, fault).await?;
        }
        // Also restart nodes that halted themselves after losing a disk or the quorum.
        for name in std::mem::take(&mut self.ran) {
            self.recover(player, stage, &name).await?;
        }
        player.observer.tell(stage.world().now(), "chaos", "chaos is over".to_owned(), Tone::Step);
        Ok(())
    }
}

/// Checks on every partition change that the ISR still has `min.insync.replicas` members.
struct Watch {
    on: bool,
    seen: u64,
    /// Partitions that had enough replicas in sync at the last check.
    whole: SortedSet<(String, i32)>,
    broken: Vec<String>,
    told: usize,
}

impl Watch {
    fn new(player: &ScenarioRunner, world: &World, on: bool) -> Watch {
        let mut watch = Watch { on, seen: u64::MAX, whole: SortedSet::new(), broken: Vec::new(), told: 0 };
        watch.look(player, world);
        watch
    }

    fn look(&mut self, player: &ScenarioRunner, world: &World) {
        if !self.on || self.seen == player.observer.cluster.partition_changes {
            return;
        }
        self.seen = player.observer.cluster.partition_changes;
        let image = keep::newest_image(player, world);
        for (at, state) in &player.observer.cluster.partitions {
            let min = keep::min_isr(player, image, &at.0, state.replicas.len());
            if state.isr.len() >= min {
                if !self.whole.contains(at) {
                    self.whole.insert(at.clone());
                }
            } else if self.whole.remove(at) {
                let seconds = player.observer.seconds(world.now());
                self.broken.push(format!(
                    "chaos should have kept min_isr, but at {seconds:.3} s the ISR of {}-{} was {:?}, {min} needed",
                    at.0, at.1, state.isr
                ));
            }
        }
    }

    /// Returns the violations found since the last call.
    fn news(&mut self) -> Vec<String> {
        let news = self.broken[self.told..].to_vec();
        self.told = self.broken.len();
        news
    }
}

/// Returns true if any step, including nested ones, is `chaos`.
pub fn any(steps: &[Step]) -> bool {
    steps.iter().any(|step| match &step.verb {
        Verb::Chaos(_) => true,
        Verb::Repeat(repeat) => any(&repeat.steps),
        _ => false,
    })
}
