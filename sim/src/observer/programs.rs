//! Passes the events of users' programs to their journals, and the verdict on them to the findings.

use std::collections::BTreeMap;
use std::sync::Arc;

use account::ProgramReport;
use checkers::handling::DependencyFault;
use checkers::ledger::ProgramWrites;
use checkers::program::{ProgramFinding, ProgramVerdict, Programs};
use checkers::suite::Checkers;
use client::ClientEvent;
use history::outage::Outages;
use scenario::Scenario;
use wire::sorted::SortedMap;
use world::intercept::{Action, Api, Hit, Receiver};
use world::{SimEvent, SimEventKind, SimTime, World};

use super::subscriber::{Observed, Subscriber};
use super::translator::Translator;
use super::{ClientRole, Clients, Observer, Role};

/// The state of the verdict on programs. A scenario without programs has none.
#[derive(Clone)]
pub struct ProgramVerdicts {
    pub programs: Programs,
    pub(super) scenario: Arc<Scenario>,
    /// The index of each process's program, in the order of [`Scenario::programs`].
    indexes: SortedMap<Arc<str>, usize>,
    /// Empty until the end of the run.
    pub reports: BTreeMap<String, ProgramReport>,
    pub uncompared_states: Vec<String>,
}

impl ProgramVerdicts {
    pub(super) fn new(scenario: &Scenario) -> Option<Box<ProgramVerdicts>> {
        // All programs use the same cluster.
        scenario.programs().next().filter(|(client, _)| client.clusters[0] == scenario.cluster.id)?;
        let (mut programs, mut indexes) = (Vec::new(), SortedMap::new());
        for (index, (client, program)) in scenario.programs().enumerate() {
            programs.push((client.name.clone(), program.delivery.clone()));
            indexes.extend(client.processes().into_iter().map(|process| (process.into(), index)));
        }
        let mut programs = Programs::of(scenario, programs).hiding(scenario.secrets.clone());
        // The events of producers in other clusters are not seen here.
        for producer in scenario.local_clients().filter(|client| client.kind.makes_inputs()) {
            producer.processes().iter().for_each(|process| programs.on_inputs_sent(process, 0));
        }
        let programs = programs.with_http(scenario);
        Some(Box::new(ProgramVerdicts {
            programs: programs.decoding(scenario.schemas.clone()),
            scenario: Arc::new(scenario.clone()),
            indexes,
            reports: BTreeMap::new(),
            uncompared_states: Vec::new(),
        }))
    }

    /// Records the faults of the network between programs.
    pub(super) fn on_network_event(&mut self, world: &World, event: &SimEvent) {
        match &event.kind {
            SimEventKind::Link(_) if event.proc.is_none() => self.record_cuts(world, event.at),
            SimEventKind::Intercept(hit) => self.record_hit(world, event.at, hit),
            SimEventKind::ObstructionEnded(it) if it.api.kafka().is_none() => {
                self.programs.on_hung_call_closed(world.name(it.sender), world.name(it.receiver), event.at);
            }
            _ => {}
        }
    }

    fn record_hit(&mut self, world: &World, at: SimTime, hit: &Hit) {
        let Receiver::Program(receiver) = hit.receiver else { return };
        let fault = match hit.action {
            Action::Status(status) => DependencyFault::Status(status),
            Action::SqlState(_) => DependencyFault::StatementFailed,
            Action::Hang(_) => DependencyFault::Hung,
            _ if hit.loses_response() && hit.api == Api::SqlCommit => DependencyFault::CommitResponseLost,
            _ if hit.loses_response() => DependencyFault::ResponseLost,
            _ if hit.loses_request() => DependencyFault::RequestLost,
            _ => return,
        };
        self.programs.on_intercept(world.name(hit.client), world.name(receiver), at, fault);
    }

    fn record_cuts(&mut self, world: &World, at: SimTime) {
        let (mut services, mut dependencies) = (Vec::new(), Vec::new());
        for (client, program) in self.scenario.programs() {
            let side = if program.delivery.is_some() { &mut services } else { &mut dependencies };
            side.extend(client.processes().iter().filter_map(|name| world.proc(name)));
        }
        for service in services {
            for &dependency in &dependencies {
                let (one, other) = (world.host_of(service), world.host_of(dependency));
                let is_cut = world.links().blocked(one, other) || world.links().blocked(other, one);
                self.programs.on_link(world.name(service), world.name(dependency), at, is_cut);
            }
        }
    }
}

/// Updates [`ProgramVerdicts`], and with them the statistics of programs and the evidence of the checkers.
pub(super) struct ProgramWatcher<'a> {
    pub verdicts: &'a mut Option<Box<ProgramVerdicts>>,
    pub clients: &'a mut Clients,
    pub checkers: &'a mut Checkers,
    pub outages: &'a mut Outages,
    pub translator: &'a mut Translator,
}

impl Subscriber for ProgramWatcher<'_> {
    #[inline(always)]
    fn on_event(&mut self, event: &Observed<'_>) {
        if let Some(verdicts) = self.verdicts {
            watch(verdicts, self.clients, self.checkers, self.outages, self.translator, event);
        }
    }

    #[inline(always)]
    fn on_client_event(&mut self, _at: SimTime, client: ClientRole, event: &ClientEvent) {
        if let Some(verdicts) = self.verdicts
            && let ClientEvent::MessagesMade { first, count, .. } = event
        {
            verdicts.programs.on_inputs_sent(self.clients.process_name(client), first + u64::from(*count));
        }
    }
}

#[inline(never)]
fn watch(
    verdicts: &mut ProgramVerdicts,
    clients: &mut Clients,
    checkers: &mut Checkers,
    outages: &mut Outages,
    translator: &mut Translator,
    event: &Observed<'_>,
) {
    let (at, process) = (event.sim_event.at, &event.process.name);
    if event.world.is_none() {
        verdicts.programs.allow_early_results();
    }
    match (event.original, event.process.role) {
        // The events of a real node are not in order with the frames of a program.
        (kind, Role::Node(_)) if event.world.is_some() => verdicts.programs.on_node_event(at, kind),
        (kind, Role::Client(role)) => {
            let Some(index) = verdicts.indexes.get(process) else { return };
            let mut effects = verdicts.programs.on_event(*index, process, at, kind);
            effects
                .events
                .drain(..)
                .for_each(|translated| translated.report(checkers, event.proc, process, at));

            // The counts and outages of a stand-in come from its output.
            if verdicts.scenario.programs().nth(*index).is_some_and(|(client, _)| client.kind.is_stand_in()) {
                return;
            }
            clients.update_stats(role, |stats| {
                stats.sent += effects.sent;
                stats.processed += effects.processed;
                stats.committed += effects.committed;
                stats.aborted += effects.aborted;
                stats.last_error = effects.error.map(Into::into).or(stats.last_error);
                if effects.acked > 0 {
                    stats.ack(at.0, effects.acked);
                }
                if effects.received > 0 {
                    stats.read(at.0, effects.received);
                }
            });
            for read in effects.reads {
                checkers.read_by_other(&read.group, &read.partition, read.offsets);
            }

            translator.on_event(outages, &verdicts.scenario, event, &effects.traffic);
        }
        _ => {}
    }
}

impl Observer {
    /// Returns the times at which a program, or one of its instances, was started.
    pub fn program_starts(&self, name: &str) -> impl Iterator<Item = SimTime> {
        self.verdicts.iter().flat_map(move |verdicts| verdicts.programs.starts(name))
    }

    /// Returns the different crashes of a program, each with the first sentence of its text.
    pub(crate) fn crashes(&self, client: &str) -> Vec<(account::Crash, String)> {
        self.programs.crashes(client, &|at| self.seconds(at))
    }

    /// Returns what the final read shows about the records of programs.
    pub(crate) fn program_writes(&mut self) -> Option<ProgramWrites> {
        Some(self.verdicts.as_ref()?.programs.writes(&mut self.checkers))
    }

    /// Judges the programs, once the ledger is closed.
    pub(crate) fn judge_programs(&self, scenario: &Scenario) -> Option<ProgramVerdict> {
        let mut verdict = self.verdicts.as_ref()?.programs.judge(&self.checkers);
        for (client, _) in scenario.programs().filter(|(_, program)| program.fails_on_crash) {
            for (crash, headline) in self.crashes(&client.name) {
                verdict.findings.push(ProgramFinding::crash(
                    &client.name,
                    &format!("{headline}."),
                    crash.count,
                ));
            }
        }
        for (client, _) in scenario.programs().filter(|(_, program)| program.fails_on_shared_id) {
            let report = verdict.reports.get_mut(client.name.as_str());
            if let Some(finding) = report.and_then(|it| ProgramFinding::take_shared_id(&client.name, it)) {
                // It is the likely cause of any other finding.
                verdict.findings.insert(0, finding);
            }
        }
        Some(verdict)
    }

    /// Adds the verdict to the findings. Returns the reasons why guarantees could not be checked.
    pub(crate) fn report_programs(&mut self, verdict: Option<ProgramVerdict>, at: SimTime) -> Vec<String> {
        let Some((verdicts, verdict)) = self.verdicts.as_mut().zip(verdict) else { return Vec::new() };
        verdicts.reports = verdict.reports;
        verdicts.uncompared_states = verdict.uncompared_states;
        for process in self.roles.iter().flatten() {
            if let (Role::Client(role), Some(copies)) = (process.role, verdict.duplicated.get(&process.name))
            {
                self.clients.update_stats(role, |stats| stats.duplicated += copies.len() as u64);
            }
        }
        let first_new = self.checkers.findings.len();
        self.checkers.findings.extend(verdict.findings.into_iter().map(|finding| finding.found_at(at)));
        self.add_finding_entries(at, first_new);

        let mut problems = verdict.problems;
        if let Some(first) = problems.first_mut() {
            first.extend(self.programs.quote_early_exit());
        }
        problems
    }
}
