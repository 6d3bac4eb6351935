//! Passes the events of users' programs to their journals, and the verdict on them to the findings.

use std::collections::BTreeMap;
use std::sync::Arc;

use account::ProgramReport;
use checkers::handling::DependencyFault;
use scenario::Scenario;
use sim::observer::Observer;
use sim::observer::follower::{Judgement, Seen, Sender};
use sim::observer::translation::{AddedCounts, Translation};
use wire::sorted::SortedMap;
use world::intercept::{Action, Api, Hit, Receiver};
use world::{SimEvent, SimEventKind, SimTime, World};

use super::ProgramRun;
use super::translator::Translator;
use crate::verdict::{ProgramFinding, ProgramVerdict, Programs};

/// The state of the verdict on programs.
#[derive(Clone)]
pub struct ProgramVerdicts {
    pub programs: Programs,
    /// As it is seen from the cluster of the programs.
    pub(super) scenario: Arc<Scenario>,
    /// The index of each process's program, in the order of [`Scenario::programs`].
    indexes: SortedMap<Arc<str>, usize>,
    /// Empty until the end of the run.
    pub reports: BTreeMap<String, ProgramReport>,
    pub uncompared_states: Vec<String>,
}

impl ProgramVerdicts {
    pub(super) fn new(scenario: &Scenario) -> ProgramVerdicts {
        // All programs use the same cluster.
        let (first, _) = scenario.programs().next().expect("the add-on begins only with a program");
        let scenario = &match first.clusters[0] {
            cluster if cluster == scenario.cluster.id => scenario.clone(),
            cluster => scenario.seen_from(cluster),
        };

        let mut programs = Vec::new();
        let mut indexes = SortedMap::new();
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
        ProgramVerdicts {
            programs: programs.decoding(scenario.schemas.clone()),
            scenario: Arc::new(scenario.clone()),
            indexes,
            reports: BTreeMap::new(),
            uncompared_states: Vec::new(),
        }
    }

    /// Takes an event of the programs' cluster, and reports what its frames mean.
    pub(super) fn on_event(
        &mut self,
        translator: &mut Translator,
        seen: &Seen<'_>,
        translation: Option<Translation<'_>>,
    ) {
        let at = seen.sim_event.at;
        match seen.world {
            Some(world) => self.on_network_event(world, seen.sim_event),
            None => self.programs.allow_early_results(),
        }

        match (seen.sender, translation) {
            // The events of a real node are not in order with the frames of a program.
            (Sender::Node, _) if seen.world.is_some() => self.programs.on_node_event(at, seen.original),
            (Sender::Client(process), Some(translation)) => {
                self.translate(translator, process, seen, translation)
            }
            _ => {}
        }
    }

    fn translate(
        &mut self,
        translator: &mut Translator,
        process: &Arc<str>,
        seen: &Seen<'_>,
        mut translation: Translation<'_>,
    ) {
        let Some((&index, proc)) = self.indexes.get(process).zip(seen.sim_event.proc) else { return };
        let at = seen.sim_event.at;
        let effects = self.programs.on_event(index, process, at, seen.original);
        for event in effects.events {
            translation.checkers.on_event(event, proc, process, at);
        }

        // The counts and outages of a stand-in come from its output.
        if self.scenario.programs().nth(index).is_some_and(|(client, _)| client.kind.is_stand_in()) {
            return;
        }
        translation.count(AddedCounts {
            sent: effects.sent,
            acked: effects.acked,
            received: effects.received,
            processed: effects.processed,
            committed: effects.committed,
            aborted: effects.aborted,
            error: effects.error,
        });
        for read in effects.reads {
            translation.checkers.on_read(&read.group, &read.partition, read.offsets);
        }

        translator.on_event(
            &mut translation.outages,
            &self.scenario,
            (proc, process),
            seen,
            &effects.traffic,
        );
    }

    /// Records the faults of the network between programs.
    fn on_network_event(&mut self, world: &World, event: &SimEvent) {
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
        let mut services = Vec::new();
        let mut dependencies = Vec::new();
        for (client, program) in self.scenario.programs() {
            let side = if program.delivery.is_some() { &mut services } else { &mut dependencies };
            side.extend(client.processes().iter().filter_map(|name| world.proc(name)));
        }
        for service in services {
            for &dependency in &dependencies {
                let one = world.host_of(service);
                let other = world.host_of(dependency);
                let is_cut = world.links().blocked(one, other) || world.links().blocked(other, one);
                self.programs.on_link(world.name(service), world.name(dependency), at, is_cut);
            }
        }
    }
}

impl ProgramRun {
    /// Judges the programs, once the ledger is closed.
    pub(super) fn judge_programs(&self, observer: &Observer) -> ProgramVerdict {
        let scenario = &self.verdicts.scenario;
        let mut verdict = self.verdicts.programs.judge(&observer.checkers);
        for (client, _) in scenario.programs().filter(|(_, program)| program.fails_on_crash) {
            for (crash, headline) in self.crashes(observer, &client.name) {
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
        verdict
    }

    /// Keeps the reports of a verdict, and returns the rest for the simulator.
    pub(super) fn keep_reports(&mut self, verdict: ProgramVerdict, at: SimTime) -> Judgement {
        self.verdicts.reports = verdict.reports;
        self.verdicts.uncompared_states = verdict.uncompared_states;

        let mut unchecked = verdict.problems;
        if let Some(first) = unchecked.first_mut() {
            first.extend(self.health.quote_early_exit());
        }

        let duplicated =
            verdict.duplicated.into_iter().map(|(process, copies)| (process, copies.len() as u64));
        Judgement {
            findings: verdict.findings.into_iter().map(|finding| finding.found_at(at)).collect(),
            unchecked,
            duplicated: duplicated.collect(),
        }
    }
}
