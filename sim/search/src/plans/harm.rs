//! What one plan has done to each topic and group.
//!
//! The runner alone judges messages, invariants and the recovery. This module only sorts its findings by subject, and adds
//! the outages that the cluster could have prevented.

use std::collections::BTreeMap;

use account::ledger::Unchecked;
use account::{OutageReport, ProblemKind, RunReport, Verdict};
use broker_core::coordinator::{GROUP_TOPIC, TRANSACTION_TOPIC};
use checkers::{Checker, Subject as Violated};
use scenario::fault::FaultKind;
use serde::{Deserialize, Serialize};
use sim::runner::{Outcome, RunError};

use super::aim::Aim;
use super::branch::{Branch, FaultPlan};
use super::error::SearchError;
use super::question::Question;
use super::subjects::Subject;
use super::tree::Tree;
use crate::remedy::replicas;
use crate::sweep::explanation::title;
use crate::sweep::failures::FailureKind;
use crate::sweep::summary::{RunSummary, failure_reason, round};

/// The gravest comes first. The names are those of the JSON outputs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Harm {
    /// For the cluster, the loss of its metadata or of all that ephemeral nodes had.
    Loss,
    Missed,
    Duplicate,
    /// Other harm to a message, by the name of its checker.
    Message(String),
    Invariant(String),
    /// Any other failure of a run, by its title.
    Check(String),
    /// The subject does not even work without a fault.
    NeverWorks,
    /// A topic cannot be read although all nodes are back.
    NoRecovery,
    /// An outage that lasts until the repair.
    Stop,
    FailedSends,
    /// An outage that ends by itself, but takes longer than `--max-outage`.
    Outage,
}

impl Harm {
    /// Returns true for what a power loss can do to a single voter.
    pub fn is_unflushed_metadata(&self) -> bool {
        matches!(self, Harm::Check(name) if name == Checker::CommittedMetadataNeverLost.name())
    }

    pub fn question(&self) -> Question {
        match self {
            Harm::Loss => Question::Loss,
            Harm::Duplicate => Question::Duplicates,
            Harm::Invariant(name) => Question::Invariant(name.clone()),
            Harm::Missed | Harm::Message(_) | Harm::Check(_) | Harm::NoRecovery => Question::Checks,
            Harm::NeverWorks | Harm::Stop | Harm::FailedSends | Harm::Outage => Question::Outage,
        }
    }

    /// Returns the name of the checker that finds it.
    pub fn checker(&self) -> Option<&str> {
        match self {
            Harm::Loss => Some(Checker::LostWrite.name()),
            Harm::Missed => Some(Checker::Missed.name()),
            Harm::Duplicate => Some(Checker::Duplicate.name()),
            Harm::Message(name) => Some(name),
            _ => None,
        }
    }
}

/// What a harm means for the verdict of its run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Weight {
    /// A guarantee of Kafka is broken, or Highwater itself has failed. Nothing excuses that.
    Bug,
    /// A step or a final expectation has failed. That ends the run and hides what would follow, so nothing excuses it.
    Unmet,
    Forbidden,
    Undecided,
    /// No check of a run is about it.
    Unchecked,
    /// The scenario allows it.
    Allowed,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Damage {
    pub harm: Harm,
    pub weight: Weight,
    /// The label of the reason for which Kafka allows it.
    pub exemption: Option<String>,
}

/// The effect of one plan on one subject.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Impact {
    /// Sorted.
    pub damages: Vec<Damage>,
    /// Acknowledged messages that are lost.
    pub lost: u64,
    /// Messages whose send ended with an error.
    pub rejected: u64,
    /// The longest outage of its clients.
    pub down_seconds: f64,
    /// Kafka's name for the last error of its producers.
    pub last_error: Option<String>,
    /// What did not recover, or which guarantee was broken.
    pub failure: Option<String>,
    /// What stayed down until the repair.
    pub unavailable: Option<String>,
    /// What the longest outage waited for, if that is a harm.
    pub cause: Option<String>,
}

pub struct PlanResult {
    pub plan: FaultPlan,
    pub summary: RunSummary,
    /// Only of the subjects that have noticed the plan.
    pub impacts: BTreeMap<Subject, Impact>,
    /// A plan that fails has at least one. One that passes can have a loss that its scenario allows.
    pub broken: Vec<Question>,
    pub undecided: Vec<Question>,
}

impl PlanResult {
    /// Runs a whole plan. There is no outcome if Highwater itself has failed.
    pub(super) fn of(
        tree: &Tree,
        branch: &Branch,
        case: usize,
    ) -> Result<(PlanResult, Option<Outcome>), SearchError> {
        PlanResult::judge(tree, branch, case, tree.executor.finish(branch)?)
    }

    pub(super) fn judge(
        tree: &Tree,
        branch: &Branch,
        case: usize,
        run: Result<Outcome, RunError>,
    ) -> Result<(PlanResult, Option<Outcome>), SearchError> {
        let mut judge = Judge { tree, branch, impacts: BTreeMap::new() };
        let (summary, outcome) = match run {
            Ok(outcome) => {
                let summary = RunSummary::from_report(case, &outcome.report);
                // The faults are those of the plan, and not the user's.
                let summary =
                    RunSummary { failure: FailureKind::of(&outcome), fault_steps: Vec::new(), ..summary };
                judge.add_run(&outcome, &summary);
                (summary, Some(outcome))
            }
            Err(RunError::Crash(crash)) => {
                let summary =
                    RunSummary::failed(case, tree.executor.seed(), Verdict::Crash, crash.to_string());
                judge.add_failure(title(&summary), Weight::Bug, summary.reason.clone());
                (summary, None)
            }
            Err(error) => return Err(error.into()),
        };

        let mut impacts = judge.impacts;
        for impact in impacts.values_mut() {
            impact.damages.sort();
            impact.damages.dedup();
        }
        let damages = || impacts.values().flat_map(|impact| &impact.damages);
        let is_broken = |question: &Question| {
            damages().any(|it| {
                it.harm.question() == *question
                    && match it.weight {
                        Weight::Bug | Weight::Unmet | Weight::Forbidden => true,
                        Weight::Allowed => matches!(it.harm, Harm::Loss | Harm::Duplicate),
                        Weight::Undecided | Weight::Unchecked => false,
                    }
            })
        };
        let (broken, mut undecided): (Vec<_>, Vec<_>) =
            Question::all(&tree.base().scenario).into_iter().partition(is_broken);
        undecided.retain(|question| outcome.as_ref().is_none_or(|outcome| question.is_undecided_in(outcome)));
        Ok((PlanResult { plan: branch.plan(), summary, impacts, broken, undecided }, outcome))
    }
}

struct Judge<'a> {
    tree: &'a Tree,
    branch: &'a Branch,
    impacts: BTreeMap<Subject, Impact>,
}

impl Judge<'_> {
    fn add(&mut self, subject: Subject, harm: Harm, weight: Weight) -> &mut Impact {
        let impact = self.impacts.entry(subject).or_default();
        impact.damages.push(Damage { harm, weight, exemption: None });
        impact
    }

    fn add_failure(&mut self, title: String, weight: Weight, reason: String) {
        self.add(Subject::Cluster, Harm::Check(title), weight).failure.get_or_insert(reason);
    }

    fn has_fault(&self, kind: FaultKind) -> bool {
        self.branch.aims().any(|aim| aim.kind == kind)
    }

    fn add_run(&mut self, outcome: &Outcome, summary: &RunSummary) {
        let report = &outcome.report;
        self.add_findings(outcome);
        self.add_ledger(report);
        self.add_problems(report, summary);
        // No cluster stays available during these.
        if !self.has_fault(FaultKind::ReplacePods) && !self.has_fault(FaultKind::UncleanElection) {
            self.add_outages(report);
        }
        self.blame_lost_nodes(report);
    }

    fn add_findings(&mut self, outcome: &Outcome) {
        let problems = &outcome.report.unsettled.problems;
        let has_one_voter = self.tree.base().scenario.cluster.controllers().len() == 1;
        for (index, finding) in outcome.findings.iter().enumerate() {
            let violation = &finding.violation;
            let is_forbidden = problems.iter().any(|problem| problem.kind.violation() == Some(index));
            let weight = match (is_forbidden, finding.exemption_kind) {
                // As in Kafka, a single voter commits before it has flushed.
                (true, None) if violation.checker == Checker::CommittedMetadataNeverLost && has_one_voter => {
                    Weight::Forbidden
                }
                (true, None)
                    if !matches!(violation.subject, Violated::Invariant(_) | Violated::Program(_)) =>
                {
                    Weight::Bug
                }
                (true, _) => Weight::Forbidden,
                (false, _) => Weight::Allowed,
            };

            let name = violation.checker.name().to_owned();
            let harm = match (&violation.subject, violation.checker) {
                (Violated::Invariant(name), _) => Harm::Invariant(name.clone()),
                (_, Checker::LostWrite) => Harm::Loss,
                (_, Checker::Missed) => Harm::Missed,
                (_, Checker::Duplicate) => Harm::Duplicate,
                (_, checker) if checker.harm().is_some() => Harm::Message(name),
                _ if is_forbidden => Harm::Check(name),
                _ => continue,
            };
            let subject = match &violation.subject {
                _ if harm.checker().is_none() => Some(Subject::Cluster),
                Violated::Partition(topic, _) => self.tree.subjects.of_topic(topic),
                Violated::Group(group) => {
                    Some(Subject::Group(group.clone())).filter(|it| self.tree.subjects.needs.contains_key(it))
                }
                _ => Some(Subject::Cluster),
            };
            // The transactional probe has weak topics on purpose.
            let is_of_probe = subject.is_none() && self.tree.options.is_audit() && weight != Weight::Bug;
            if !is_of_probe && (is_forbidden || finding.is_harm()) {
                let exemption = finding.exemption_kind.map(|kind| kind.label().to_owned());
                let impact = self.impacts.entry(subject.unwrap_or(Subject::Cluster)).or_default();
                impact.damages.push(Damage { harm, weight, exemption });
            }
        }
    }

    fn add_ledger(&mut self, report: &RunReport) {
        let is_undecided =
            report.unsettled.problems.iter().any(|it| it.kind == ProblemKind::UncheckedMessages);
        for account in &report.ledger.accounts {
            let Some(subject) = self.tree.subjects.of_topic(&account.topic) else { continue };
            let balance = &account.balance;
            if balance.lost > 0 {
                let impact = self.impacts.entry(subject.clone()).or_default();
                impact.lost += balance.lost;
                // No checker reports a loss that only the ledger counts. And `--fail-on-loss` objects only to the first.
                let is_forbidden = self.tree.base().scenario.finally.fail_on_loss;
                let mut losses = impact.damages.iter_mut().filter(|it| it.harm == Harm::Loss).peekable();
                if losses.peek().is_none() {
                    let weight = if is_forbidden { Weight::Forbidden } else { Weight::Allowed };
                    self.add(subject.clone(), Harm::Loss, weight);
                } else if is_forbidden {
                    losses.for_each(|loss| loss.weight = loss.weight.min(Weight::Forbidden));
                }
            }

            if let Some((why, count)) = balance.unchecked.iter().find(|(why, _)| **why != Unchecked::NotRead)
            {
                let weight = if is_undecided { Weight::Undecided } else { Weight::Allowed };
                let text = format!("{count} messages were not checked, because {}", why.reason());
                self.add(subject, Harm::NoRecovery, weight).failure.get_or_insert(text);
            }
        }
    }

    fn add_problems(&mut self, report: &RunReport, summary: &RunSummary) {
        // An audit has no expectations, and finds the clients that stand still by their outages.
        let is_audit = self.tree.options.is_audit();
        let Some(problem) = report.unsettled.problems.iter().find(|problem| match problem.kind {
            ProblemKind::End(_) | ProblemKind::Missing(_) | ProblemKind::UnmeasuredInvariant(_) => true,
            ProblemKind::IdleClients => !is_audit,
            _ => false,
        }) else {
            return;
        };

        let weight = match problem.kind {
            ProblemKind::End(Verdict::Crash) => Weight::Bug,
            ProblemKind::End(Verdict::Expectation) if !is_audit => Weight::Unmet,
            _ if !report.verdict.is_failure() => Weight::Undecided,
            _ => Weight::Forbidden,
        };
        // The index of a step depends on the length of the plan before it.
        let name = match &summary.failure {
            Some(FailureKind::Step { line, .. }) => format!("the step on line {line} did not hold"),
            Some(FailureKind::Finally { expected }) => format!("\"finally\" expected {expected}"),
            Some(FailureKind::Finding { .. } | FailureKind::Invariant { .. })
                if weight == Weight::Forbidden =>
            {
                "the run did not end well".to_owned()
            }
            _ => title(summary),
        };
        let reason = if problem.reason.is_empty() { failure_reason(report) } else { problem.reason.clone() };
        self.add_failure(name, weight, reason);
    }

    fn add_outages(&mut self, report: &RunReport) {
        let Judge { tree, branch, .. } = *self;
        let mut longest: BTreeMap<&Subject, &OutageReport> = BTreeMap::new();
        for outage in &report.outages {
            let Some(subject) = tree.subjects.of_process(&outage.client) else { continue };
            let known = longest.entry(subject).or_insert(outage);
            *known = if outage.seconds() > known.seconds() { outage } else { known };
        }
        for (subject, outage) in &longest {
            self.impacts.entry((*subject).clone()).or_default().down_seconds = round(outage.seconds());
        }
        for (name, client) in
            report.clients.iter().filter(|(_, it)| it.failed + it.indefinite > 0 || it.last_error.is_some())
        {
            if let Some(subject @ Subject::Topic(_)) = tree.subjects.of_process(name) {
                let impact = self.impacts.entry(subject.clone()).or_default();
                impact.rejected += client.failed + client.indefinite;
                impact.last_error.clone_from(&client.last_error);
            }
        }

        for (subject, reason) in &tree.broken {
            self.add(subject.clone(), Harm::NeverWorks, Weight::Unchecked).failure = Some(reason.clone());
        }
        for (subject, (stop, _)) in
            branch.stops.iter().filter(|(subject, _)| !tree.broken.contains_key(subject))
        {
            self.add(subject.clone(), Harm::Stop, Weight::Unchecked).unavailable = Some(stop.text.clone());
        }

        // After any other fault, the clients' own timeouts decide how long they wait.
        let is_measured = branch.aims().all(Aim::is_noticed_at_once);
        let is_down =
            |subject: &Subject| branch.stops.contains_key(subject) || tree.broken.contains_key(subject);
        for (subject, impact) in &mut self.impacts {
            let mut others = tree.subjects.needs.get(subject).into_iter().flat_map(|needs| &needs.others);
            let is_explained = is_down(subject)
                || others.any(|topic| {
                    tree.subjects.of_topic(topic).is_none_or(|it| is_down(&it)) && !branch.stops.is_empty()
                });
            let is_long = impact.down_seconds > tree.options.max_outage.as_secs_f64();
            let harm =
                if impact.rejected > 0 { Some(Harm::FailedSends) } else { is_long.then_some(Harm::Outage) };
            if let Some(harm) = harm.filter(|_| is_measured && !is_explained) {
                impact.damages.push(Damage { harm, weight: Weight::Unchecked, exemption: None });
            }

            let outage = longest.get(subject).filter(|it| it.is_explained());
            impact.cause = outage.map(|outage| account::outage::because(outage.causes()));
        }
    }

    /// Replaces all harm by that of the cluster, if the nodes that are gone were all that it had. As the worst harm of every
    /// topic and group, it would hide their own weaknesses.
    fn blame_lost_nodes(&mut self, report: &RunReport) {
        if report.verdict == Verdict::Crash {
            return;
        }
        let scenario = &self.tree.base().scenario;
        let nodes = &scenario.cluster.nodes;
        let lost_metadata =
            report.violations.iter().find(|it| it.name == Checker::CommittedMetadataNeverLost.name());
        let has_lost_metadata = lost_metadata.is_some();
        let is_by_kafkas_rules = lost_metadata.is_some_and(|it| !it.guaranteed);
        let lost: u64 = self.impacts.values().map(|impact| impact.lost).sum();

        let has_lost_disk = self.has_fault(FaultKind::Wipe) || self.has_fault(FaultKind::ControllerWipe);
        let reason = if self.has_fault(FaultKind::ReplacePods) {
            let brokers = nodes.iter().filter(|node| node.broker && node.is_ephemeral).count();
            let voters = || nodes.iter().filter(|node| node.voter);
            let internal = [GROUP_TOPIC, TRANSACTION_TOPIC]
                .into_iter()
                .find(|it| replicas(scenario, it) <= Some(brokers));
            if has_lost_metadata || 2 * voters().filter(|node| node.is_ephemeral).count() > voters().count() {
                "a majority of the voters start without the metadata log, which has all topics, settings and ACLs".to_owned()
            } else if lost > 0 {
                "a partition has all its replicas on these nodes".to_owned()
            } else if let Some(topic) = internal {
                format!("a partition of {topic} can have all its replicas on these nodes")
            } else {
                return;
            }
        } else if has_lost_metadata && has_lost_disk && scenario.cluster.controllers().len() == 1 {
            "The lost disk had the only metadata log, with all topics, settings and ACLs".to_owned()
        } else if is_by_kafkas_rules && has_lost_disk {
            "A voter with an empty disk has helped to elect one that lacked committed metadata".to_owned()
        } else {
            return;
        };

        let damages = || self.impacts.values().flat_map(|impact| &impact.damages);
        let weight = damages().map(|it| it.weight).min().unwrap_or(Weight::Unchecked);
        // No guarantee holds once the metadata has gone back.
        let weight = if is_by_kafkas_rules && weight == Weight::Bug { Weight::Forbidden } else { weight };
        let is_allowed_loss = damages().any(|it| it.harm == Harm::Loss) && weight > Weight::Undecided;
        let weight = if is_allowed_loss { Weight::Allowed } else { weight.min(Weight::Unchecked) };

        // The user has asked about these, so they must not seem to be survived.
        let is_audit = self.tree.options.is_audit();
        let is_asked =
            |it: &Damage| matches!(it.harm, Harm::Invariant(_)) || it.harm == Harm::Duplicate && !is_audit;
        for impact in self.impacts.values_mut() {
            let damages = impact
                .damages
                .drain(..)
                .filter(is_asked)
                .map(|it| Damage { weight: it.weight.max(weight.min(Weight::Forbidden)), ..it });
            *impact = Impact { damages: damages.collect(), ..Impact::default() };
        }
        self.impacts.retain(|_, impact| !impact.damages.is_empty());
        let impact = self.add(Subject::Cluster, Harm::Loss, weight);
        (impact.lost, impact.failure) = (lost, Some(reason));
    }
}
