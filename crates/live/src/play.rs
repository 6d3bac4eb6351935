//! Plays a scenario in real time: hears what happens, and does what the steps say.

use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender};
use std::time::Duration;

use client::admin::AdminResult;
use reports::StepReport;
use server::Clock;
use server::network::{Fault, Network};
use sim::runner::build;
use sim::runner::handle::Handle;
use sim::runner::play::{Player, Stop};
use sim::scenario::{self, Cut, Direction, Heal, LAB, Scenario, Step, Verb, Who};
use sim::world::chance::{Chance, derive};
use sim::world::{Happened, ProcEvent, ProcId, SimTime, What};
use wire::drive::Endpoint;
use wire::sorted::SortedSet;

use crate::Options;
use crate::ask::{BRIEFLY, ask};
use crate::cast::Cast;
use crate::nodes::{Nodes, State};
use crate::survey::{Facts, Wanted};

/// What may hold is looked at again after so much time, in nanoseconds.
const GLANCE: u64 = 100_000_000;
/// The cluster is asked how it stands at least so often.
const SURVEY: u64 = 500_000_000;
/// A node of Apache Kafka's that was started is waited for so long at most: without its controllers it never listens.
const JAVA: u64 = 180_000_000_000;
/// A producer's close waits for its delivery time-out, two minutes unless set.
pub(crate) const CLOSE_LIMIT: u64 = 600_000_000_000;

/// A run in the real world.
pub(crate) struct Live {
    pub scenario: Arc<Scenario>,
    /// What is known, as in the simulator: the plan, the clients' history, the timeline.
    pub player: Player,
    pub nodes: Arc<dyn Nodes>,
    /// What the cluster answered last.
    pub facts: Facts,
    pub cast: Cast,
    pub clock: Clock,
    pub seed: u64,
    pub tell: Sender<Happened>,
    told: Receiver<Happened>,
    handle: Option<Arc<Handle>>,
    chance: Chance,
    pub now: SimTime,
    surveyed_at: SimTime,
    /// How many things happened.
    pub events: u64,
    /// What this process tells is kept apart: it reads for an expectation.
    pub apart: Option<(ProcId, Vec<Happened>)>,
    pub commands: u32,
}

/// The time by a clock, as checkers and reports take it.
pub(crate) fn at(clock: Clock) -> SimTime {
    SimTime(clock.mono().0)
}

impl Live {
    pub(crate) fn new(
        scenario: Arc<Scenario>,
        nodes: Arc<dyn Nodes>,
        clock: Clock,
        options: &Options,
        (tell, told): (Sender<Happened>, Receiver<Happened>),
    ) -> Live {
        let mut player = Player::new(scenario.clone(), options.seed);
        for (at, node) in scenario.cluster.nodes.iter().enumerate() {
            player.observer.node(ProcId(at as u32), &node.name, node.id);
        }
        Live {
            cast: Cast::new(scenario.cluster.nodes.iter().map(|node| node.name.clone()).collect()),
            scenario,
            player,
            nodes,
            facts: Facts::default(),
            clock,
            seed: options.seed,
            tell,
            told,
            handle: options.handle.clone(),
            chance: derive(options.seed, "steps"),
            now: SimTime::ZERO,
            surveyed_at: SimTime::ZERO,
            events: 0,
            apart: None,
            commands: 0,
        }
    }

    /// The whole story: start-up, steps, end.
    pub(crate) fn tell(&mut self) -> Result<(), Stop> {
        self.begin()?;
        while self.step()? {}
        self.finish()
    }

    // --- time

    /// Takes what has happened by now.
    pub(crate) fn hear(&mut self) -> SimTime {
        while let Ok(happened) = self.told.try_recv() {
            self.take(happened);
        }
        self.now = self.now.max(at(self.clock));
        self.player.observer.pass_to(self.now);
        self.now
    }

    fn take(&mut self, mut happened: Happened) {
        // Threads tell side by side, and time does not go back.
        happened.at = happened.at.max(self.now);
        self.now = happened.at;
        self.events += 1;
        if let (Some(proc), What::Proc(event)) = (happened.proc, &happened.what) {
            match event {
                ProcEvent::Exited { code } => self.cast.ended(proc, *code),
                ProcEvent::Killed | ProcEvent::Halted { .. } => self.cast.ended(proc, 137),
                _ => {}
            }
        }
        match &mut self.apart {
            Some((proc, kept)) if happened.proc == Some(*proc) => kept.push(happened),
            _ => self.player.observer.hear_outside(&happened),
        }
    }

    /// Lets so much time pass, or less if a process ends.
    fn wait(&mut self, span: u64) {
        let until = at(self.clock).0 + span;
        loop {
            let left = until.saturating_sub(at(self.clock).0);
            match self.told.recv_timeout(Duration::from_nanos(left)) {
                Ok(happened) => {
                    let ends = matches!(happened.what, What::Proc(_));
                    self.take(happened);
                    if ends {
                        return;
                    }
                }
                Err(RecvTimeoutError::Timeout | RecvTimeoutError::Disconnected) => return,
            }
        }
    }

    /// Lets things happen for at most `span`, until something holds; whether it did.
    pub(crate) fn watch(
        &mut self,
        span: u64,
        mut enough: impl FnMut(&mut Live) -> bool,
    ) -> Result<bool, Stop> {
        let until = self.hear().0.saturating_add(span);
        loop {
            self.hear();
            if enough(self) {
                return Ok(true);
            }
            let now = self.hear();
            if now.0 >= until {
                return Ok(false);
            }
            self.may_go_on()?;
            self.wait(GLANCE.min(until - now.0));
            if self.hear().since(self.surveyed_at).0 > SURVEY {
                self.survey(&Wanted::default());
            }
        }
    }

    fn may_go_on(&self) -> Result<(), Stop> {
        if self.handle.as_ref().is_some_and(|handle| handle.reached(self.now.0)) {
            return Err(Stop::Interrupted);
        }
        let limit = self.scenario.limit;
        if self.player.observer.seconds(self.now) > limit.as_secs_f64() {
            return Err(Stop::Liveness(format!("the run exceeded its limit of {limit}")));
        }
        for node in &self.scenario.cluster.nodes {
            if let State::Crashed(why) = self.nodes.state(&node.name) {
                return Err(Stop::Crash(format!("{}: {why}", node.name)));
            }
        }
        Ok(())
    }

    /// Asks the cluster how it stands, by brokers that can know.
    pub(crate) fn survey(&mut self, wanted: &Wanted) {
        let (network, bootstrap) = self.trusted();
        let mut facts = Facts::default();
        // Who does not answer has told nothing.
        ask(&network, self.clock, bootstrap, BRIEFLY, &mut |answer, admin, now| {
            facts.next(wanted, answer, admin, now);
        })
        .ok();
        self.surveyed_at = self.hear();
        self.note(&facts);
        let brokers = self.facts.brokers.take();
        self.facts = facts;
        // What nobody told now is as it was.
        self.facts.brokers = self.facts.brokers.take().or(brokers);
    }

    fn node_names(&self) -> impl Iterator<Item = &str> {
        self.scenario.cluster.nodes.iter().map(|node| node.name.as_str())
    }

    /// The way to those who can know how the cluster stands, and to nobody else.
    fn trusted(&self) -> (Arc<Network>, Vec<Endpoint>) {
        let names = self.well_informed();
        let others: Vec<&str> = self.node_names().filter(|name| !names.contains(*name)).collect();
        let bootstrap = build::bootstrap(&self.scenario).into_iter();
        let bootstrap = bootstrap.filter(|to| names.contains(&*to.host)).collect();
        (Arc::new(self.nodes.network().without(&others)), bootstrap)
    }

    /// The brokers that run and hear of the controllers: what others know may be old.
    fn well_informed(&self) -> SortedSet<String> {
        let nodes = &self.scenario.cluster.nodes;
        let faults = self.nodes.network().faults();
        let leads = |name: &str| nodes.iter().any(|node| node.controller && node.name == name);
        let cut_off = |broker: &str| {
            let cuts = faults.iter().filter(|(_, fault)| fault.cut);
            cuts.map(|(link, _)| link).any(|(a, b)| a == broker && leads(b) || b == broker && leads(a))
        };
        let runs = nodes.iter().filter(|node| node.broker && self.nodes.state(&node.name) == State::Up);
        let runs: SortedSet<String> = runs.map(|node| node.name.clone()).collect();
        let hears: SortedSet<String> = runs.iter().filter(|name| !cut_off(name)).cloned().collect();
        if hears.is_empty() { runs } else { hears }
    }

    // --- steps

    fn step(&mut self) -> Result<bool, Stop> {
        self.survey(&Wanted::default());
        let now = self.hear();
        let controller = self.active_controller();
        let names_of = |player: &Player, who: &Who| player.names_by(who, &controller);
        let Some((step, mut report)) = self.player.next_step(now, names_of)? else { return Ok(false) };
        let played = self.play(&step, &mut report);
        let now = self.hear();
        self.player.step_ended(now, &step, report, played).map(|()| true)
    }

    /// Asks which node leads the quorum. Only who wants to know it waits for the answer: without a leader that takes long.
    fn active_controller(&self) -> impl Fn() -> Option<String> + use<> {
        let ((network, bootstrap), clock, scenario) = (self.trusted(), self.clock, self.scenario.clone());
        move || {
            let mut leader = None;
            let asked =
                ask(&network, clock, bootstrap.clone(), BRIEFLY, &mut |answer, admin, now| match answer {
                    None => {
                        admin.describe_quorum(now);
                    }
                    Some(AdminResult::Quorum(Ok(quorum))) => leader = Some(quorum.leader),
                    Some(_) => {}
                });
            asked.ok()?;
            let node = scenario.cluster.nodes.iter().find(|node| node.controller && Some(node.id) == leader);
            node.map(|node| node.name.clone())
        }
    }

    /// The names of the processes that somebody stands for.
    pub(crate) fn names_of(&self, who: &Who) -> Result<Vec<String>, String> {
        self.player.names_by(who, self.active_controller())
    }

    fn play(&mut self, step: &Step, report: &mut StepReport) -> Result<(), Stop> {
        match &step.verb {
            Verb::Wait(range) => {
                let span = self.chance.between(build::between(*range)).0;
                self.tell_step(step, format!("wait {}", scenario::Duration(span)));
                self.watch(span, |_| false).map(|_| ())
            }
            Verb::Expect(expect) => self.expect(step, expect, report),
            Verb::Command(command) => self.command(step, command, report),
            Verb::Type(typed) => self.type_into(step, typed),
            // Its steps stand in the plan, written out.
            Verb::Repeat(_) => Ok(()),
            Verb::Kill(whom) => self.each(step, "kill", whom, report, Live::kill),
            Verb::Start(whom) => {
                self.each(step, "start", whom, report, Live::start)?;
                self.wait_for_java()
            }
            Verb::Pause(whom) => self.each(step, "pause", whom, report, |live, name| live.pause(name, true)),
            Verb::Resume(whom) => {
                self.each(step, "resume", whom, report, |live, name| live.pause(name, false))
            }
            Verb::Stop(whom, wait) => {
                let names = self.resolve_step(step, "stop", whom, report)?;
                self.stop(&names, *wait)
            }
            Verb::Cut(cut) => {
                self.tell_step(step, format!("cut {}", sides_text(cut)));
                self.change_links(&cut.a, &cut.b, cut.direction, |fault| fault.cut = true)
            }
            Verb::Heal(Heal::All | Heal::Everything) => {
                self.tell_step(step, "heal all cuts".to_owned());
                self.nodes.network().set_all(|fault| fault.cut = false);
                Ok(())
            }
            Verb::Heal(Heal::Between(cut)) => {
                self.tell_step(step, format!("heal {}", sides_text(cut)));
                self.change_links(&cut.a, &cut.b, cut.direction, |fault| fault.cut = false)
            }
            Verb::Link(link) => {
                let latency = link.settings.as_ref().and_then(|settings| settings.latency);
                let delay = Duration::from_nanos(latency.map_or(0, |latency| latency.low.0));
                self.tell_step(step, format!("links: {} ms slower", delay.as_millis()));
                self.change_links(&link.from, &link.to, link.direction, |fault| fault.delay = delay)
            }
            _ => unreachable!("it is refused before anything starts"),
        }
    }

    pub(crate) fn tell_step(&mut self, step: &Step, text: String) {
        let now = self.hear();
        self.player.tell_step_at(now, step, text);
    }

    fn resolve_step(
        &mut self,
        step: &Step,
        word: &str,
        whom: &[Who],
        report: &mut StepReport,
    ) -> Result<Vec<String>, Stop> {
        let mut names = Vec::new();
        for who in whom {
            names.extend(self.names_of(who).map_err(Stop::Expectation)?);
        }
        report.detail = names.join(", ");
        self.tell_step(step, format!("{word} {}", report.detail));
        if let Some(name) = &step.keep_as {
            self.player.keep_all(name, names.clone());
        }
        Ok(names)
    }

    fn each(
        &mut self,
        step: &Step,
        word: &str,
        whom: &[Who],
        report: &mut StepReport,
        act: impl Fn(&mut Live, &str) -> Result<(), String>,
    ) -> Result<(), Stop> {
        for name in self.resolve_step(step, word, whom, report)? {
            act(self, &name).map_err(|why| Stop::Expectation(format!("{word}: {why}")))?;
        }
        Ok(())
    }

    pub(crate) fn is_node(&self, name: &str) -> bool {
        self.node_names().any(|node| node == name)
    }

    /// Something was done to a node: what a client goes through, it tells itself.
    fn node_event(&mut self, name: &str, event: ProcEvent) {
        let proc = Some(self.cast.proc(name));
        let happened = Happened { at: self.hear(), proc, frame: None, what: What::Proc(event) };
        self.player.observer.hear_outside(&happened);
    }

    /// Whether a client has ended by an error, as Kafka's do, before anybody ended it: then nothing is left to do.
    fn has_failed(&self, name: &str) -> bool {
        let failed = self.player.observer.stats(name).is_some_and(|stats| stats.ended.is_some());
        failed && !self.cast.runs(name)
    }

    fn kill(&mut self, name: &str) -> Result<(), String> {
        if self.is_node(name) {
            self.nodes.kill(name)?;
            self.node_event(name, ProcEvent::Killed);
        } else if !self.has_failed(name) {
            self.cast.outside(name)?.kill();
        }
        Ok(())
    }

    pub(crate) fn start(&mut self, name: &str) -> Result<(), String> {
        if self.is_node(name) {
            self.nodes.start(name)?;
            self.node_event(name, ProcEvent::Started { incarnation: 2 });
            return Ok(());
        }
        let scenario = self.scenario.clone();
        let client = scenario.clients.iter().find(|c| c.processes().iter().any(|p| p == name));
        let client = client.ok_or_else(|| format!("there is no {name}"))?;
        self.start_client(client, name).map_err(|stop| match stop {
            Stop::Expectation(why) | Stop::Liveness(why) | Stop::Crash(why) => why,
            Stop::Interrupted => "interrupted".to_owned(),
        })
    }

    /// A Java process takes its time before it is a node, and more on a slow machine. What the next steps allow is for
    /// what the cluster does then.
    fn wait_for_java(&mut self) -> Result<(), Stop> {
        let names: Vec<String> = self.node_names().map(str::to_owned).collect();
        self.watch(JAVA, |live| names.iter().all(|name| live.nodes.has_begun(name))).map(|_| ())
    }

    fn pause(&mut self, name: &str, paused: bool) -> Result<(), String> {
        if !self.is_node(name) {
            self.cast.outside(name)?.pause(paused);
            return Ok(());
        }
        if paused { self.nodes.pause(name) } else { self.nodes.resume(name) }?;
        self.node_event(name, if paused { ProcEvent::Paused } else { ProcEvent::Resumed });
        Ok(())
    }

    /// Asks processes to end, and perhaps waits until they have.
    pub(crate) fn stop(&mut self, names: &[String], wait: bool) -> Result<(), Stop> {
        let mut stopping = Vec::new();
        for name in names {
            if self.is_node(name) {
                let (nodes, node) = (self.nodes.clone(), name.clone());
                stopping.push((name.clone(), std::thread::spawn(move || nodes.stop(&node))));
                self.node_event(name, ProcEvent::AskedToStop);
            } else if !self.has_failed(name) {
                let outside = self.cast.outside(name);
                outside.map_err(|why| Stop::Expectation(format!("stop: {why}")))?.tell(client::Input::Stop);
            }
        }
        if !wait {
            return Ok(());
        }
        let gone = self.watch(CLOSE_LIMIT, |live| {
            let nodes = stopping.iter().all(|(_, thread)| thread.is_finished());
            nodes && names.iter().all(|name| live.is_node(name) || !live.cast.runs(name))
        })?;
        if !gone {
            return Err(Stop::Liveness(format!("{} did not stop within 10 minutes", names.join(", "))));
        }
        for (name, thread) in stopping {
            let stopped = thread.join().unwrap_or_else(|_| Err("its end could not be seen".to_owned()));
            stopped.map_err(|why| Stop::Expectation(format!("stop: {why}")))?;
            self.node_event(&name, ProcEvent::Exited { code: 0 });
        }
        Ok(())
    }

    // --- links

    fn change_links(
        &mut self,
        a: &[Who],
        b: &[Who],
        direction: Direction,
        change: impl Fn(&mut Fault),
    ) -> Result<(), Stop> {
        let ((mut a, rest_a), (mut b, rest_b)) = (self.side(a)?, self.side(b)?);
        let mut all: Vec<String> = self.node_names().map(str::to_owned).collect();
        all.extend(self.scenario.clients.iter().flat_map(|client| client.processes()));
        all.push(LAB.to_owned());
        all.retain(|name| !a.contains(name) && !b.contains(name));
        if rest_a {
            a.extend(all.clone());
        }
        if rest_b {
            b.extend(all);
        }
        let a: Vec<&str> = a.iter().map(String::as_str).collect();
        let b: Vec<&str> = b.iter().map(String::as_str).collect();
        let network = self.nodes.network();
        if direction != Direction::Back {
            network.set(&a, &b, &change);
        }
        if direction != Direction::Forth {
            network.set(&b, &a, &change);
        }
        Ok(())
    }

    /// The hosts that are named, and whether `rest` is among them.
    fn side(&self, all: &[Who]) -> Result<(Vec<String>, bool), Stop> {
        let (mut hosts, mut rest) = (Vec::new(), false);
        for who in all {
            match who {
                Who::Name(name) if name == "rest" => rest = true,
                Who::Name(name) if name == LAB => hosts.push(LAB.to_owned()),
                who => hosts.extend(self.names_of(who).map_err(Stop::Expectation)?),
            }
        }
        Ok((hosts, rest))
    }
}

fn sides_text(cut: &Cut) -> String {
    let side = |all: &[Who]| all.iter().map(Who::to_string).collect::<Vec<_>>().join(", ");
    let between = format!("{} | {}", side(&cut.a), side(&cut.b));
    match cut.direction {
        Direction::Both => between,
        Direction::Forth => format!("{between}, forth only"),
        Direction::Back => format!("{between}, back only"),
    }
}
