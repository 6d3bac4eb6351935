//! Builds the report of a run.

use std::collections::BTreeMap;

use account::{
    ClientReport, GroupReport, PartitionReport, Problem, ProblemKind, RunReport, Verdict, ViolationReport,
};
use checkers::Subject;
use checkers::suite::Finding;
use scenario::{ClientKind, Cluster, ClusterId, Scenario};

use super::unread::{GroupAccounts, unread_by_groups};
use crate::runner::addons::{ClientReports, NodeRemarks};
use crate::runner::environment::ClusterProbe;
use crate::runner::steps::chaos::Scheduled;
use crate::runner::steps::evaluate::View;
use crate::runner::{RunFailure, ScenarioRunner};

impl ScenarioRunner {
    /// Returns the report of a run that ended with `result`. The digest, the real time and the counts of events and
    /// frames are left empty, for the caller to fill in where its environment has them.
    pub fn report(
        &self,
        probe: &impl ClusterProbe,
        result: &Result<(), RunFailure>,
        reproduce: &str,
    ) -> RunReport {
        let scenario = &self.scenario;
        let mut groups = BTreeMap::new();
        let mut partitions = Vec::new();
        let mut ledger = self.observer.ledger_report(scenario);
        self.inspect_each_cluster(|runner| {
            let view = probe.view(runner);
            let accounts = runner.group_accounts(probe, &view);
            ledger.unread.extend(unread_by_groups(&runner.scenario.cluster, &accounts));
            groups.extend(group_reports(&runner.scenario, &view, &accounts));
            partitions.extend(runner.partition_reports(&view));
        });
        let ClientReports { programs, problems, caveat, warnings, likely_cause } =
            self.client_addon().map(|addon| addon.report(self, probe.now(), result)).unwrap_or_default();

        let mut report = RunReport {
            scenario: scenario.name.clone(),
            file: None,
            variant: scenario.variant.clone(),
            title: scenario.title.clone(),
            about: scenario.about.clone(),
            seed: self.seed,
            digest: String::new(),
            verdict: Verdict::Undecided,
            reason: None,
            unsettled: self.unsettled(probe, result),
            proof: None,
            unproved: None,
            what_if: None,
            virtual_seconds: self.observer.seconds(probe.now()).max(0.0),
            wall_seconds: 0.0,
            events: 0,
            frames: 0,
            frame_bytes: 0,
            clusters: scenario
                .clusters()
                .map(|cluster| cluster.name.clone())
                .filter(|name| !name.is_empty())
                .collect(),
            steps: self.reports.iter().cloned().chain(self.skipped_steps()).collect(),
            violations: self.violation_reports(),
            invariants: self.invariant_reports(),
            outages: self.observer.outages.reports(self.observer.origin, probe.now()),
            ledger,
            clients: self.client_reports(),
            programs,
            groups,
            mirrors: self.mirror_reports(probe),
            scope: Default::default(),
            options: effective_options(scenario),
            spans: self.observer.timeline.spans.clone(),
            pictured: None,
            timeline: self.observer.timeline.entries.clone(),
            partitions,
            coverage: self.observer.coverage.report(&scenario.sometimes),
            warnings: scenario
                .warnings
                .iter()
                .chain(&scenario.override_warnings)
                .chain(&self.step_warnings)
                .chain(&caveat)
                .chain(&self.recovery_warnings)
                .cloned()
                .chain(warnings)
                .chain(self.polling_warning(probe))
                .chain(self.observer.intercepts.warnings())
                .collect(),
            reproduce: reproduce.to_owned(),
            schedule: self.schedule.iter().map(Scheduled::report).collect(),
        };
        report.ledger.unread.extend(report.mirrors.iter().flat_map(account::MirrorReport::unread));
        let mut remarks = NodeRemarks::default();
        if let Some((nodes, world)) = self.addons.nodes.as_ref().zip(probe.world()) {
            // The causes come from the inner state of nodes, and would take these for dead.
            report.outages.iter_mut().for_each(|outage| outage.phases.clear());
            remarks = nodes.remarks(world, scenario, self.observer.origin);
        }
        report.warnings.extend(remarks.warnings);

        report.unsettled.problems = self.problems(probe, result, &report);
        report.unsettled.problems.extend(problems);
        report.pictured = self.pictured_partition(&report);
        if let Some(warning) = likely_cause {
            lead_with(&mut report, &warning);
        }
        report.fold_checks();

        report.unsettled.met_final_checks.clone_from(&self.met_final_checks);
        report.unsettled.set_aside = self.unmet_and_set_aside(&report);
        if report.verdict == Verdict::Pass {
            report.unsettled.declared = self.declared_failures();
        }
        report.scope = self.scope(probe, &report);
        report.scope.kafka_errors = remarks.errors;
        report.scope.checkers = self.active_checkers(&report, probe.world().is_some());
        scenario.secrets.hide_in_report(&mut report);
        report
    }

    fn pictured_partition(&self, report: &RunReport) -> Option<String> {
        let index = report.mismatch().and_then(ProblemKind::violation).unwrap_or(0);
        let of_finding = self.observer.findings().get(index).and_then(|(cluster, finding)| {
            Some(self.scenario.cluster_by_id(*cluster).qualify(&finding.violation.partition()?.to_string()))
        });
        of_finding.or_else(|| report.spans.first_changed().map(str::to_owned))
    }

    pub(super) fn violation_reports(&self) -> Vec<ViolationReport> {
        let findings = self.observer.findings();
        let report = |found: &(ClusterId, &Finding)| {
            let (id, finding) = *found;
            let cluster = self.scenario.cluster_by_id(id);
            let checker = finding.violation.checker;
            let subject = describe_subject(cluster, &finding.violation.subject);

            ViolationReport {
                name: checker.name().to_owned(),
                claim: checker.claim(&subject),
                is_expected: self.is_expected(found, &findings),
                guaranteed: finding.exemption_kind.is_none(),
                reason: finding.exemption_kind.map(|excuse| excuse.label().to_owned()),
                evidence: finding.evidence.clone(),
                at_seconds: self.observer.seconds(finding.at),
                subject,
                cluster: Some(cluster.name.clone()).filter(|name| !name.is_empty()),
                explanation: finding.violation.text.clone(),
                count: finding.count,
                proof: None,
                analysis: None,
            }
        };
        findings.iter().map(report).collect()
    }

    fn client_reports(&self) -> BTreeMap<String, ClientReport> {
        self.observer.check_message_states(&self.scenario);

        let mut clients = BTreeMap::new();
        let origin = self.observer.origin.0;
        let last_step_seconds = self.reports.last().map_or(0.0, |step| step.at_seconds);
        for client in &self.scenario.clients {
            if matches!(
                client.kind,
                ClientKind::Admin { .. } | ClientKind::Hostile { .. } | ClientKind::Mirror(_)
            ) {
                continue;
            }
            let Some(stats) = self.observer.stats(&client.name) else { continue };
            let quantile = |q| stats.latencies.quantile_ms(q);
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
                last_error: stats.last_error.map(|error| error.name().to_owned()),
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
                    partition: format!("{}-{partition}", self.scenario.cluster.qualify(topic)),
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

/// Moves a warning to the front of a failed run's reason.
fn lead_with(report: &mut RunReport, warning: &str) {
    let Some(Problem { kind, reason }) = report.unsettled.problems.first_mut() else { return };
    if matches!(kind, ProblemKind::End(Verdict::Crash | Verdict::Interrupted)) {
        return;
    }

    *reason = format!("{warning}. Also: {reason}");
    report.warnings.retain(|other| other != warning);
}

pub(super) fn describe_subject(cluster: &Cluster, subject: &Subject) -> String {
    match subject {
        Subject::Quorum if !cluster.name.is_empty() => format!("{subject} of {}", cluster.name),
        Subject::Group(name) => Subject::Group(cluster.qualify(name)).to_string(),
        Subject::Node(_) | Subject::Controller(_) => cluster.host_name(&subject.to_string()),
        Subject::Program(name) | Subject::Invariant(name) => name.clone(),
        _ => cluster.qualify(&subject.to_string()),
    }
}

/// Returns the group of each client of the selected cluster that has one.
pub(crate) fn client_groups(scenario: &Scenario) -> impl Iterator<Item = &String> {
    scenario.local_clients().filter_map(|client| match client.kind.declared() {
        ClientKind::Consumer { group, .. } => group.as_ref(),
        ClientKind::Transactional { group, .. } => Some(group),
        _ => None,
    })
}

/// Reports the groups of the scenario's clients, except those without a running coordinator.
fn group_reports(
    scenario: &Scenario,
    view: &dyn View,
    accounts: &GroupAccounts,
) -> BTreeMap<String, GroupReport> {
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
            missed: accounts[name].missed(),
        };
        groups.insert(scenario.cluster.qualify(name), report);
    }
    groups
}

/// Returns the nodes of a scenario and every setting that differs from its default, as printed before a run.
pub fn effective_options(scenario: &Scenario) -> BTreeMap<String, String> {
    let mut options = BTreeMap::new();
    for (pointer, value) in &scenario.drawn {
        options.insert(format!("drawn {pointer}"), value.clone());
    }
    for cluster in scenario.clusters() {
        add_cluster_options(scenario, cluster, &mut options);
    }
    for client in &scenario.clients {
        for (key, value) in &client.config {
            options.insert(format!("{}.{key}", client.name), value.clone());
        }
    }
    for (name, value) in &mut options {
        *value = scenario.secrets.hide_value(name, value);
    }
    for (client, program) in scenario.programs().filter(|(_, program)| !program.is_function()) {
        options.insert(format!("{}.command", client.name), program.command_line(&scenario.secrets));
    }
    options
}

fn add_cluster_options(scenario: &Scenario, cluster: &Cluster, options: &mut BTreeMap<String, String>) {
    let join = |ids: Vec<i32>| ids.iter().map(i32::to_string).collect::<Vec<_>>().join(",");
    options.insert(cluster.qualify("brokers"), join(cluster.brokers()));
    options.insert(cluster.qualify("controllers"), join(cluster.controllers()));
    for (key, value) in &cluster.config {
        options.insert(cluster.qualify(&format!("cluster.{key}")), value.clone());
    }
    if let Some(security) = &cluster.security {
        options.insert(cluster.qualify("security"), security.mechanism.name().to_owned());
    }
    for mutant in &cluster.mutants {
        options.insert(format!("mutant {mutant}"), "on".to_owned());
    }
    for node in &cluster.nodes {
        for (key, value) in &node.config {
            options.insert(format!("{}.{key}", node.name), value.clone());
        }
    }
    for topic in scenario.topics_of(cluster.id) {
        for (key, value) in &topic.config {
            options.insert(format!("topic {}.{key}", cluster.qualify(&topic.name)), value.clone());
        }
    }
}
