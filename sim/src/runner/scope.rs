//! Finds what a run has not tested: faults without an effect, and clients that achieved nothing.

use std::collections::BTreeSet;

use account::RunReport;
use account::scope::{FaultStep, IdleClient, Scope, Unapplied, UnappliedFault, Work};
use scenario::{Client, ClientKind, Scenario, Target, Verb};

use super::environment::ClusterProbe;
use super::{PlannedStep, ScenarioRunner};
use crate::observer::mirrors::StartedFlow;

impl ScenarioRunner {
    /// Returns the scope of a report whose other parts are complete.
    pub(super) fn scope(&self, probe: &impl ClusterProbe, report: &RunReport) -> Scope {
        let mut scope = self.observer.fault_scope(probe.world());
        let unapplied = BTreeSet::from_iter(scope.unapplied_faults.iter().map(|fault| &fault.step));
        scope.fault_steps = fault_steps(&self.scenario, &self.plan, |PlannedStep { label, .. }| {
            let is_applied = scope.applied_steps.contains(label);
            (is_applied || unapplied.contains(label)).then_some(is_applied)
        });
        scope.withheld_faults.clone_from(&self.withheld_faults);
        scope.kafka_version =
            self.addons.distribution().map(|distribution| distribution.version().to_owned());
        scope.later_kafka_versions.clone_from(&self.later_kafka_versions);
        scope.kafka_jars = self.addons.distribution().map_or_else(Vec::new, |it| it.added_jars().to_vec());
        scope.skipped_checkers =
            self.addons.skipped_checkers().iter().map(|checker| checker.name()).collect();
        let caveats = self.scenario.defects.iter().chain(&self.scenario.differences);
        scope.differences = caveats.map(ToString::to_string).collect();
        for planned in self.remaining_steps() {
            let verb = &planned.step.verb;
            if injects_fault(&self.scenario, verb) || matches!(verb, Verb::Chaos(_)) {
                let step = planned.label.clone();
                scope.unapplied_faults.push(UnappliedFault {
                    step,
                    verb: verb.kind(),
                    reason: Unapplied::NotReached,
                });
            }
        }
        scope.idle.extend(self.scenario.clients.iter().filter_map(|client| self.idle_client(client, report)));
        let flows = self.observer.mirrors.as_ref().map_or(&[][..], |mirrors| &mirrors.flows);
        let mirrors = flows.chunk_by(|one, next| one.process == next.process);
        scope.idle.extend(mirrors.filter_map(|flows| idle_mirror(flows, report)));
        for reason in scope.idle.iter_mut().filter_map(|client| client.reason.as_mut()) {
            *reason = self.scenario.secrets.hide_known(reason).into_owned();
        }
        scope
    }

    /// Warns of the nodes, the poisoned messages and the inputs of consumers that a complete run has never used.
    pub(super) fn warn_of_unused_parts(&mut self) {
        if self.scenario.is_generated || self.has_left_story() {
            return;
        }

        for node in self.not_joined.iter() {
            self.step_warnings
                .push(format!("{node} never ran: it has \"start\": \"later\", and no step starts it"));
        }
        for (message, _) in self.scenario.clients.iter().flat_map(|client| &client.poison) {
            let (producer, number) = message.rsplit_once('-').expect("the name of a message was validated");
            let sent = self.observer.messages_created(producer);
            if number.parse().is_ok_and(|number: u64| number >= sent) {
                self.step_warnings.push(format!(
                    "the poison {message} has no effect: {producer} sent only {sent} messages"
                ));
            }
        }
        self.for_each_cluster(|runner| runner.step_warnings.extend(runner.consumers_with_missing_inputs()));
    }

    fn idle_client(&self, client: &Client, report: &RunReport) -> Option<IdleClient> {
        let stats = self.observer.stats(&client.name).cloned().unwrap_or_default();
        let delivery = report.programs.get(&client.name).and_then(|program| program.delivery.as_ref());
        let (work, done) = match (client.kind.declared(), delivery) {
            (ClientKind::Producer { .. }, _) => (Work::Write, stats.acked),
            (ClientKind::Consumer { .. }, _) => (Work::Read, stats.received),
            (ClientKind::Transactional { abort_every: 1, .. }, _) => (Work::Write, stats.aborted),
            (ClientKind::Transactional { .. }, _) => (Work::Write, stats.acked),
            (ClientKind::Program(_), Some(delivery)) => (Work::Process, delivery.handled()),
            (ClientKind::Program(program), None)
                if program.builtin.is_none() && self.observer.facts(&client.name).is_unused =>
            {
                return Some(IdleClient { name: client.name.clone(), work: Work::Serve, reason: None });
            }
            // A database, or a caller of another program, has no records to show.
            (ClientKind::Program(_), None)
                if stats.started && !self.observer.facts(&client.name).uses_kafka =>
            {
                return None;
            }
            (ClientKind::Program(_), None) => (Work::Process, stats.acked + stats.received),
            (ClientKind::Mirror(_), _) if !stats.started => (Work::Copy, 0),
            (ClientKind::Mirror(_) | ClientKind::Admin { .. } | ClientKind::Hostile { .. }, _) => {
                return None;
            }
        };
        let reason = match (&stats.fatal_error, stats.last_error) {
            _ if !stats.started => Some("it was never started".to_owned()),
            (Some(error), _) => Some(format!("it ended with an error: {error}")),
            (None, Some(error)) => Some(format!("its last error was {}", error.name())),
            (None, None) => stats.killed.then(|| "it was killed".to_owned()),
        };
        (done == 0).then(|| IdleClient { name: client.name.clone(), work, reason })
    }
}

/// `flows` are those of one process.
fn idle_mirror(flows: &[StartedFlow], report: &RunReport) -> Option<IdleClient> {
    if flows.iter().any(|flow| flow.has_copied) {
        return None;
    }
    let name = flows[0].name.to_string();
    let topics = || report.mirrors.iter().filter(|topic| topic.mirror == name);
    let reason = match flows.iter().filter_map(|flow| flow.problem.as_ref()).max_by_key(|(level, _)| *level) {
        Some((_, problem)) => problem,
        None if topics().next().is_none() => "its settings select no topic, or only those of another mirror",
        None if topics().all(|topic| topic.counts.behind + topic.counts.missed.total() == 0) => {
            "there was no record to copy"
        }
        None if flows.iter().any(|flow| flow.has_task) => "the target had acknowledged no copy when it ended",
        None => "it ended before it had found its topics",
    };
    Some(IdleClient { reason: Some(reason.to_owned()), name, work: Work::Copy })
}

/// Returns the faults that the user has written. All rounds of a `repeat` are one step. `has_effect` returns `None` for a
/// step that does not count as a fault.
pub fn fault_steps(
    scenario: &Scenario,
    plan: &[PlannedStep],
    has_effect: impl Fn(&PlannedStep) -> Option<bool>,
) -> Vec<FaultStep> {
    if scenario.is_generated {
        return Vec::new();
    }

    let mut steps: Vec<FaultStep> = Vec::new();
    for planned in plan {
        let is_optional = matches!(&planned.step.verb, Verb::Intercept(intercept) if intercept.optional);
        let Some(applied) = has_effect(planned).filter(|_| !is_optional) else { continue };

        let step = planned.label.split_once(' ').map_or(planned.label.as_str(), |(step, _)| step);
        match steps.iter_mut().find(|known| known.step == step) {
            Some(known) => known.applied |= applied,
            None => steps.push(FaultStep {
                step: step.to_owned(),
                verb: planned.step.verb.kind().word().to_owned(),
                line: planned.step.line,
                applied,
            }),
        }
    }
    steps
}

/// To stop a producer only ends the workload.
pub fn injects_fault(scenario: &Scenario, verb: &Verb) -> bool {
    let is_producer = |target: &Target| {
        let mut producers = scenario.clients.iter().filter(|it| it.kind.declared().makes_inputs());
        matches!(target, Target::Name(name) if producers.any(|it| it.name == *name || it.processes().contains(name)))
    };
    match verb {
        Verb::Stop(targets, _) => !targets.iter().all(is_producer),
        other => other.injects_fault(),
    }
}
