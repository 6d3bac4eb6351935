//! What the verbs of steps do. Those that break and mend networks, disks and clocks are in `faults`.

use reports::StepReport;

use super::build;
use super::play::{Player, Stop};
use super::who::proc_of;
use crate::scenario::{Command, Duration, DurationRange, Step, Verb, Who};
use crate::world::{ProcState, Stage, Unsynced, World};

impl Player {
    /// Does what a step says.
    pub(super) async fn play(
        &mut self,
        stage: &mut Stage,
        step: &Step,
        report: &mut StepReport,
    ) -> Result<(), Stop> {
        match &step.verb {
            Verb::Wait(span) => return self.wait(stage, step, *span),
            Verb::Expect(expect) => return self.expect(stage, step, expect, report),
            Verb::Command(command) => return self.command(stage, step, command, report).await,
            Verb::Type(typed) => {
                self.tell_step(stage, step, format!("type into {}: {}", typed.into, typed.text.trim_end()));
                super::command::type_into(self, stage, typed)?;
            }
            // What chaos does are steps as well.
            Verb::Chaos(chaos) => return Box::pin(super::chaos::play(self, stage, step, chaos)).await,
            // Its steps stand in the plan, written out.
            Verb::Repeat(_) => return Ok(()),
            Verb::Kill(whom) => self.kill(stage, step, whom, report).await?,
            Verb::Stop(whom, wait) => self.stop(stage, step, whom, *wait, report).await?,
            Verb::PowerOff(whom, unsynced) => self.power_off(stage, step, whom, *unsynced, report).await?,
            Verb::Pause(whom) => {
                for name in self.resolve_step(stage, step, "pause", whom, report)? {
                    let proc = proc_of(stage, &name)?;
                    if !self.has_failed(stage.world(), &name) {
                        self.verb(stage.pause(proc).await, "pause")?;
                    }
                }
            }
            Verb::Resume(whom) => {
                for name in self.resolve_step(stage, step, "resume", whom, report)? {
                    let proc = proc_of(stage, &name)?;
                    if !self.has_failed(stage.world(), &name) {
                        self.verb(stage.resume(proc).await, "resume")?;
                    }
                }
            }
            Verb::Start(whom) => {
                for name in self.resolve_step(stage, step, "start", whom, report)? {
                    self.start(stage, &name).await?;
                }
            }
            Verb::Wipe(who) => self.wipe_disk(stage, step, who, report)?,
            Verb::Snapshot(snapshot) => self.snapshot_disk(stage, step, snapshot, report)?,
            Verb::Restore(restore) => self.restore_disk(stage, step, restore, report)?,
            Verb::Cut(cut) => self.cut(stage, step, cut)?,
            Verb::Reset(cut) => self.reset(stage, step, cut)?,
            Verb::Heal(heal) => self.heal(stage, step, heal)?,
            Verb::Link(link) => self.link(stage, step, link)?,
            Verb::Names(fault) => self.names_fault(stage, step, fault)?,
            Verb::Disk(fault) => self.disk(stage, step, fault, report)?,
            Verb::Clock(clock) => self.clock(stage, step, clock, report)?,
        }
        self.observer.observe(stage.world_mut());
        if step.covered && !self.in_chaos {
            self.observer.judge.covered(false);
        }
        Ok(())
    }

    fn wait(&mut self, stage: &mut Stage, step: &Step, span: DurationRange) -> Result<(), Stop> {
        let span = self.chance.between(build::between(span));
        self.tell_step(stage, step, format!("wait {}", Duration(span.0)));
        self.pass(stage, span.0)
    }

    async fn command(
        &mut self,
        stage: &mut Stage,
        step: &Step,
        command: &Command,
        report: &mut StepReport,
    ) -> Result<(), Stop> {
        self.tell_step(stage, step, command.line.clone());
        // Commands are numbered as they stand in the file; what chaos runs is none of them.
        self.commands += u32::from(!self.in_chaos);
        let number = if self.in_chaos { 0 } else { self.commands };
        super::command::play(self, stage, command, number, report).await
    }

    async fn kill(
        &mut self,
        stage: &mut Stage,
        step: &Step,
        whom: &[Who],
        report: &mut StepReport,
    ) -> Result<(), Stop> {
        for name in self.resolve_step(stage, step, "kill", whom, report)? {
            let proc = proc_of(stage, &name)?;
            if self.has_failed(stage.world(), &name) {
                continue;
            }
            self.verb(stage.kill(proc).await, "kill")?;
        }
        Ok(())
    }

    async fn power_off(
        &mut self,
        stage: &mut Stage,
        step: &Step,
        whom: &[Who],
        unsynced: Unsynced,
        report: &mut StepReport,
    ) -> Result<(), Stop> {
        let names = self.resolve_step(stage, step, "power off", whom, report)?;
        self.cover(stage, step, &names);
        for name in names {
            let host = stage.world().host_of(proc_of(stage, &name)?);
            if !self.has_failed(stage.world(), &name) {
                self.verb(stage.power_off(host, unsynced).await, "power_off")?;
            }
        }
        Ok(())
    }

    /// What a `covered` step takes from these nodes excuses nothing if enough others have it now. Chaos has judged that of
    /// its own steps.
    pub(super) fn cover(&mut self, stage: &Stage, step: &Step, names: &[String]) {
        let nodes = self.scenario.cluster.nodes.iter();
        let ids = nodes.filter(|n| names.contains(&n.name)).map(|n| n.id).collect();
        if step.covered && !self.in_chaos {
            let covered = super::chaos::keep::covers(self, stage.world(), &ids);
            self.observer.judge.covered(covered);
        }
        self.damaged.extend(ids);
    }

    /// Who a step is about, told and kept.
    pub(super) fn resolve_step(
        &mut self,
        stage: &Stage,
        step: &Step,
        word: &str,
        whom: &[Who],
        report: &mut StepReport,
    ) -> Result<Vec<String>, Stop> {
        let mut names = Vec::new();
        for who in whom {
            names.extend(self.names_of(stage.world(), who).map_err(Stop::Expectation)?);
        }
        let shown = names.join(", ");
        let plain = whom.iter().all(|w| matches!(w, Who::Name(n) if names.contains(n)));
        let text = if plain {
            format!("{word} {shown}")
        } else {
            let asked: Vec<String> = whom.iter().map(Who::to_string).collect();
            format!("{word} {} = {shown}", asked.join(", "))
        };
        report.detail.clone_from(&shown);
        self.tell_step(stage, step, text);
        if let Some(name) = &step.keep_as {
            self.kept.insert(name.clone(), names.clone());
        }
        Ok(names)
    }

    /// Whether a process has ended by an error, as Kafka's do, before anybody ended it: then nothing is left to do. The
    /// timeline has told it.
    fn has_failed(&self, world: &World, name: &str) -> bool {
        let failed = self.observer.stats(name).is_some_and(|stats| stats.ended.is_some());
        match world.proc(name).map(|proc| world.state(proc)) {
            Some(ProcState::Halted) => true,
            Some(ProcState::Down) => failed,
            _ => false,
        }
    }

    async fn stop(
        &mut self,
        stage: &mut Stage,
        step: &Step,
        whom: &[Who],
        wait: bool,
        report: &mut StepReport,
    ) -> Result<(), Stop> {
        let names = self.resolve_step(stage, step, "stop", whom, report)?;
        let mut procs = Vec::new();
        for name in &names {
            let proc = proc_of(stage, name)?;
            if self.has_failed(stage.world(), name) {
                continue;
            }
            self.verb(stage.stop(proc).await, "stop")?;
            procs.push(proc);
        }
        if !wait {
            return Ok(());
        }
        // A controlled shutdown gives up after five minutes, a producer's close after its delivery time-out.
        let gone = |_: &Player, world: &World| {
            procs.iter().all(|p| matches!(world.state(*p), ProcState::Down | ProcState::Halted))
        };
        if self.until(stage, 600_000_000_000, gone)? {
            Ok(())
        } else {
            Err(Stop::Liveness(format!("{} did not stop within 10 minutes", names.join(", "))))
        }
    }

    async fn start(&mut self, stage: &mut Stage, name: &str) -> Result<(), Stop> {
        let scenario = self.scenario.clone();
        if let Some(client) = scenario.clients.iter().find(|c| c.processes().iter().any(|p| p == name)) {
            let runs = stage
                .world()
                .proc(name)
                .is_some_and(|p| !matches!(stage.world().state(p), ProcState::Down | ProcState::Halted));
            if !runs {
                self.add_client(stage, client, name);
            }
        }
        let proc = proc_of(stage, name)?;
        self.verb(stage.start(proc).await, "start")
    }
}
