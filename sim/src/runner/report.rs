//! Builds the report of a run, and decides its verdict.

use std::collections::BTreeMap;

use reports::{ClientReport, GroupReport, PartitionReport, RunReport, Verdict, ViolationReport, condense};

use super::chaos::Scheduled;
use super::environment::ClusterProbe;
use super::evaluate::View;
use super::{RunFailure, ScenarioRunner, liveness};
use crate::checkers::Detail;
use crate::checkers::suite::Finding;
use crate::scenario::{ClientKind, ExpectedViolation, ExpectedViolations, Scenario};

impl ScenarioRunner {
    /// Returns the report of a run that ended with `result`. The digest, the real time and the counts of events and
    /// frames are left empty, for the caller to fill in where its environment has them.
    pub fn report(
        &self,
        probe: &impl ClusterProbe,
        result: &Result<(), RunFailure>,
        reproduce: &str,
    ) -> RunReport {
        let (verdict, why) = match result {
            Ok(()) => self.final_verdict(),
            Err(RunFailure::Expectation(reason)) => (Verdict::Expectation, Some(reason.to_string())),
            Err(RunFailure::Liveness(reason)) => {
                (Verdict::Liveness, Some(liveness::failure_message(reason, &probe.pending(self))))
            }
            Err(RunFailure::Crash(reason)) => (Verdict::Crash, Some(reason.clone())),
            Err(RunFailure::Interrupted) => (Verdict::Interrupted, None),
        };
        let (scenario, view) = (&self.scenario, probe.view(self));
        RunReport {
            scenario: scenario.name.clone(),
            variant: scenario.variant.clone(),
            title: scenario.title.clone(),
            about: scenario.about.clone(),
            seed: self.seed,
            digest: String::new(),
            verdict,
            reason: why,
            virtual_seconds: self.observer.seconds(probe.now()).max(0.0),
            wall_seconds: 0.0,
            events: 0,
            frames: 0,
            frame_bytes: 0,
            steps: self.reports.iter().cloned().chain(self.skipped_steps()).collect(),
            violations: self.violation_reports(),
            clients: self.client_reports(),
            programs: self
                .observer
                .verdicts
                .as_ref()
                .map(|verdicts| verdicts.reports.clone())
                .unwrap_or_default(),
            groups: group_reports(scenario, &view),
            options: effective_options(scenario),
            timeline: self.observer.timeline.entries.clone(),
            partitions: self.partition_reports(&view),
            coverage: self.observer.coverage.report(&scenario.sometimes),
            warnings: scenario
                .warnings
                .iter()
                .chain(&self.chaos_warnings)
                .cloned()
                .chain(self.observer.programs.warnings())
                .collect(),
            reproduce: reproduce.to_owned(),
            schedule: self.schedule.iter().map(Scheduled::report).collect(),
        }
    }

    /// Returns the verdict of a run that reached its end, with the reason unless it passed.
    fn final_verdict(&self) -> (Verdict, Option<String>) {
        if let Some(mismatch) = self.violation_mismatch() {
            return (Verdict::Violation, Some(mismatch));
        }
        if !self.stalled_clients.is_empty() {
            return (Verdict::Expectation, Some(condense::list(self.stalled_clients.iter(), "; ")));
        }
        (Verdict::Pass, None)
    }

    /// Describes the first difference between the findings and `finally.violations`. Without that key, only exempt
    /// findings are allowed.
    pub fn violation_mismatch(&self) -> Option<String> {
        let findings = &self.observer.checkers.findings;
        let matches = |wanted: &ExpectedViolation, finding: &Finding| {
            let topic = finding.violation.subject.topic();
            finding.matches_name(&wanted.name) && (wanted.topic.is_none() || wanted.topic.as_deref() == topic)
        };
        let is_listed =
            |list: &[ExpectedViolation], finding: &Finding| list.iter().any(|w| matches(w, finding));
        let missing = |required: &[ExpectedViolation]| {
            let missing = required.iter().find(|wanted| !findings.iter().any(|f| matches(wanted, f)))?;
            Some(format!("{} was expected and not found", missing.name))
        };
        let describe = |finding: Option<&Finding>, problem: &str| {
            finding.map(|f| format!("{} on {} {problem}", f.violation.checker, f.violation.subject))
        };
        match &self.scenario.finally.violations {
            None => {
                let violation = findings.iter().find(|finding| finding.exemption_kind.is_none());
                match violation.map(|finding| &finding.violation.detail) {
                    Some(Detail::Program { summary, .. }) => Some(summary.clone()),
                    _ => describe(violation, "violates a guarantee of this configuration"),
                }
            }
            Some(ExpectedViolations::Exactly(allowed)) => {
                let extra = findings.iter().find(|finding| !is_listed(allowed, finding));
                describe(extra, "is not listed in finally.violations").or_else(|| missing(allowed))
            }
            Some(ExpectedViolations::HasLacks(required, forbidden)) => {
                let forbidden = findings.iter().find(|finding| is_listed(forbidden, finding));
                describe(forbidden, "is ruled out by finally.violations").or_else(|| missing(required))
            }
        }
    }

    fn violation_reports(&self) -> Vec<ViolationReport> {
        let report = |finding: &Finding| ViolationReport {
            name: finding.violation.checker.name().to_owned(),
            guaranteed: finding.exemption_kind.is_none(),
            reason: finding.exemption_kind.map(|excuse| excuse.label().to_owned()),
            evidence: finding.evidence.clone(),
            at_seconds: self.observer.seconds(finding.at),
            subject: finding.violation.subject.to_string(),
            explanation: finding.violation.text.clone(),
            count: finding.count,
            analysis: None,
        };
        self.observer.checkers.findings.iter().map(report).collect()
    }

    fn client_reports(&self) -> BTreeMap<String, ClientReport> {
        let mut clients = BTreeMap::new();
        let origin = self.observer.origin.0;
        let last_step_seconds = self.reports.last().map_or(0.0, |step| step.at_seconds);
        for client in &self.scenario.clients {
            if matches!(client.kind, ClientKind::Admin { .. } | ClientKind::Hostile { .. }) {
                continue;
            }
            let Some(stats) = self.observer.stats(&client.name) else { continue };
            let quantile = |q| stats.quantile_ms(q, None);
            let report = ClientReport {
                sent: stats.sent,
                acked: stats.acked,
                failed: stats.failed,
                indefinite: stats.indefinite,
                lost: stats.lost,
                duplicated: stats.duplicated,
                received: stats.received,
                processed: stats.processed,
                committed: stats.committed,
                aborted: stats.aborted,
                last_error: stats.last_error.map(str::to_owned),
                latency_ms: quantile(0.5)
                    .zip(quantile(0.99))
                    .zip(quantile(1.0))
                    .map(|((p50, p99), max)| [p50, p99, max]),
                acked_each_second: stats.acked_each_second(origin, origin + (last_step_seconds * 1e9) as u64),
            };
            clients.insert(client.name.clone(), report);
        }
        clients
    }

    fn partition_reports(&self, view: &dyn View) -> Vec<PartitionReport> {
        let external =
            self.observer.cluster.partitions.iter().filter(|((topic, _), _)| !topic.starts_with("__"));
        external
            .map(|((topic, partition), state)| {
                let log = view.leader_log(topic, *partition);
                PartitionReport {
                    partition: format!("{topic}-{partition}"),
                    leader: (state.leader >= 0).then_some(state.leader),
                    leader_epoch: state.leader_epoch,
                    replicas: state.replicas.clone(),
                    isr: state.isr.clone(),
                    elr: state.elr.clone(),
                    log_end: log.map(|(end, _)| end),
                    high_watermark: log.map(|(_, high)| high),
                }
            })
            .collect()
    }
}

/// Returns the group of each client that has one.
pub(super) fn client_groups(scenario: &Scenario) -> impl Iterator<Item = &String> {
    scenario.clients.iter().filter_map(|client| match &client.kind {
        ClientKind::Consumer { group, .. } => group.as_ref(),
        ClientKind::Transactional { group, .. } => Some(group),
        _ => None,
    })
}

/// Reports the groups of the scenario's clients, except those without a running coordinator.
fn group_reports(scenario: &Scenario, view: &dyn View) -> BTreeMap<String, GroupReport> {
    let mut groups = BTreeMap::new();
    for name in client_groups(scenario) {
        let Ok(group) = view.group(name) else { continue };
        let report = GroupReport {
            state: group.state,
            members: group.members as u64,
            rebalances: u64::try_from(group.rebalances).unwrap_or(0),
            committed: group.committed.into_iter().collect(),
            lag: group.lag,
            processed: group.processed,
            reprocessed: group.reprocessed,
            missed: view.missed(name),
        };
        groups.insert(name.clone(), report);
    }
    groups
}

/// Returns the nodes of a scenario and every setting that differs from its default, as printed before a run.
pub fn effective_options(scenario: &Scenario) -> BTreeMap<String, String> {
    let mut options = BTreeMap::new();
    let join = |ids: Vec<i32>| ids.iter().map(i32::to_string).collect::<Vec<_>>().join(",");
    options.insert("brokers".to_owned(), join(scenario.cluster.brokers()));
    options.insert("controllers".to_owned(), join(scenario.cluster.controllers()));
    for (pointer, value) in &scenario.drawn {
        options.insert(format!("drawn {pointer}"), value.clone());
    }
    for (key, value) in &scenario.cluster.config {
        options.insert(format!("cluster.{key}"), value.clone());
    }
    for mutant in &scenario.cluster.mutants {
        options.insert(format!("mutant {mutant}"), "on".to_owned());
    }
    for node in &scenario.cluster.nodes {
        for (key, value) in &node.config {
            options.insert(format!("{}.{key}", node.name), value.clone());
        }
    }
    for topic in &scenario.topics {
        for (key, value) in &topic.config {
            options.insert(format!("topic {}.{key}", topic.name), value.clone());
        }
    }
    for client in &scenario.clients {
        for (key, value) in &client.config {
            options.insert(format!("{}.{key}", client.name), value.clone());
        }
    }
    for (client, program) in scenario.programs().filter(|(_, program)| !program.is_function()) {
        options.insert(format!("{}.command", client.name), program.command_line());
    }
    options
}
