//! Writes the result of a check as the report and the film of a run.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use account::{
    CHECKER, ExplanationReport, PartitionReport, Problem, ProblemKind, ProgramReport, RunReport,
    TimelineEntry, Tone, Unsettled, Verdict, ViolationReport, condense,
};
use broker_core::event::Event;
use checkers::Detail;
use history::film::LiveFilm;
use history::film::document::FilmMetadata;
use programs::verdict::ProgramFinding;
use programs::verdict::outside::display_name;
use scenario::program::Program;
use scenario::{Client, ClientKind, Scenario};
use server::{NodeFailure, Phase};
use sim::observer::narrator;
use wire::sans_io::Nanos;
use world::{ProcEvent, SimEventKind, SimTime};

use super::causes::seconds;
use super::history::ClusterHistory;
use super::recording::{Entry, EntryKind};
use super::{Check, CheckOutcome, Round};

const TITLE: &str = "What outside clients have done";
/// The page reads the text of a film's scenario, and a session has none.
const SCENARIO_TEXT: &str = r#"{ "steps": [] }"#;
/// The time within which the events of a controller count as one commit. A film finds causes among simultaneous events.
const SAME_COMMIT: Nanos = Nanos::from_millis(5);

pub(super) fn write(check: &Check<'_>, mut round: Round, scope: account::scope::Scope) -> CheckOutcome {
    let (now, causes) = (check.recording.now(), &check.history);
    let findings = take_findings(check, &mut round, causes);
    let mut timeline = Timeline::new(check);
    check.entries.iter().for_each(|entry| timeline.add(entry));
    findings.iter().for_each(|found| timeline.add_finding(now, found));
    let (verdict, reason, problems) = verdict(check, &round, &findings);
    let report = RunReport {
        clusters: Vec::new(),
        scenario: "check".to_owned(),
        file: None,
        variant: None,
        title: TITLE.to_owned(),
        about: None,
        seed: 0,
        digest: String::new(),
        verdict,
        reason,
        unsettled: Unsettled { problems, ..Unsettled::default() },
        proof: None,
        unproved: None,
        what_if: None,
        virtual_seconds: seconds(now),
        wall_seconds: seconds(now),
        events: check.entries.len() as u64,
        frames: 0,
        frame_bytes: 0,
        steps: Vec::new(),
        violations: findings.iter().map(|found| violation(found, now, causes)).collect(),
        invariants: Vec::new(),
        outages: Vec::new(),
        ledger: round.clients.ledger.clone(),
        clients: round.clients.clients.clone(),
        programs: deliveries(check, &round),
        mirrors: Vec::new(),
        scope,
        groups: BTreeMap::new(),
        options: sim::runner::effective_options(check.scenario),
        timeline: timeline.entries,
        partitions: partitions(check, &round),
        coverage: Default::default(),
        warnings: round.warnings.clone(),
        reproduce: "highwater ctl check".to_owned(),
        schedule: Vec::new(),
        spans: Default::default(),
        pictured: None,
    };
    let film = timeline.film.map(|film| {
        let film = film.finish(
            now,
            &round.operations,
            &check.history.past.run,
            findings.iter().map(|found| &found.violation),
        );
        let scenario = &with_clients(check.scenario, &film.processes);
        let program = concat!("highwater ", env!("CARGO_PKG_VERSION"));
        story::film_to_json(
            &film,
            &FilmMetadata {
                program,
                scenario,
                text: SCENARIO_TEXT,
                set: &[],
                report: &report,
                report_json: &reports::json::document(&report),
            },
        )
    });
    CheckOutcome { report, film }
}

/// Returns the findings, those of deliveries first. The allowed ones become warnings.
fn take_findings(check: &Check<'_>, round: &mut Round, causes: &ClusterHistory) -> Vec<ProgramFinding> {
    let of_deliveries =
        round.deliveries.iter_mut().flat_map(|delivery| std::mem::take(&mut delivery.findings));
    let all: Vec<_> = of_deliveries.chain(std::mem::take(&mut round.clients.findings)).collect();

    let mut findings = Vec::new();
    for mut found in all {
        let ProgramFinding { violation, count, clue, .. } = &mut found;
        if let Detail::Program { summary, .. } = &mut violation.detail {
            let cause = causes.cause(clue);
            violation.text.insert_str(summary.len(), &cause);
            summary.push_str(&cause);
        }
        if check.options.allow.contains(&violation.checker) {
            round.warnings.push(format!(
                "allowed: {} on {} ({count} in all). {}",
                violation.checker, violation.subject, violation.text
            ));
        } else {
            findings.push(found);
        }
    }
    findings
}

/// Returns the verdict, its reason, and what has failed besides the checkers.
fn verdict(
    check: &Check<'_>,
    round: &Round,
    findings: &[ProgramFinding],
) -> (Verdict, Option<String>, Vec<Problem>) {
    let crash = check.cluster.status().into_iter().find_map(|node| match node.phase {
        Phase::Failed(failure @ NodeFailure::Assertion(_)) => Some(format!("{}: {failure}", node.name)),
        _ => None,
    });
    let broken = findings.iter().find(|found| found.exemption.is_none()).map(|found| &found.violation);
    let broken = broken.map(|violation| match &violation.detail {
        Detail::Program { summary, .. } => summary.clone(),
        _ => violation.text.clone(),
    });
    let problems =
        round.deliveries.iter().filter_map(|delivery| delivery.problem.as_ref()).chain(&round.problems);
    let problems: Vec<&String> = problems.collect();
    let problems = (!problems.is_empty()).then(|| condense::list(problems.iter(), "; "));

    let of_check =
        |problem: &Option<String>, failure| if problem.is_some() { failure } else { Verdict::Pass };
    let verdict = Verdict::of([
        of_check(&crash, Verdict::Crash),
        of_check(&broken, Verdict::Violation),
        of_check(&problems, Verdict::Expectation),
    ]);
    let others = [(Verdict::Crash, crash.clone()), (Verdict::Expectation, problems.clone())];
    let problem = |(verdict, reason): (Verdict, Option<String>)| {
        Some(Problem { kind: ProblemKind::End(verdict), reason: reason? })
    };

    let reason = match (broken, problems) {
        (Some(broken), Some(problems)) => Some(format!("{broken}\nBesides, {problems}")),
        (broken, problems) => broken.or(problems),
    };
    (verdict, crash.or(reason), others.into_iter().filter_map(problem).collect())
}

fn violation(
    ProgramFinding { violation, exemption, count, clue }: &ProgramFinding,
    now: SimTime,
    causes: &ClusterHistory,
) -> ViolationReport {
    let rows = causes.key_events(clue);
    ViolationReport {
        cluster: None,
        name: violation.checker.name().to_owned(),
        claim: violation.checker.claim(&violation.subject.to_string()),
        is_expected: false,
        guaranteed: exemption.is_none(),
        reason: exemption.as_ref().map(|exemption| exemption.kind.label().to_owned()),
        evidence: exemption.as_ref().map(|exemption| exemption.evidence.clone()),
        at_seconds: seconds(now),
        subject: violation.subject.to_string(),
        explanation: violation.text.clone(),
        count: *count,
        proof: None,
        analysis: (!rows.is_empty()).then_some(ExplanationReport { rows, ..ExplanationReport::default() }),
    }
}

/// Returns the counts and the warnings of each delivery, by a name such as `orders to invoices`.
fn deliveries(check: &Check<'_>, round: &Round) -> BTreeMap<String, ProgramReport> {
    let mut reports = BTreeMap::new();
    for (number, (delivery, verdict)) in (1..).zip(check.options.delivery.iter().zip(&round.deliveries)) {
        let name = format!("{} to {}", delivery.from, delivery.to);
        let name = if reports.contains_key(&name) { format!("{name} ({number})") } else { name };
        // The counts of a delivery that could not be checked would suggest that results are missing.
        let delivery = verdict.report.delivery.clone().filter(|_| verdict.problem.is_none());
        reports.insert(name, ProgramReport { delivery, ..verdict.report.clone() });
    }
    reports
}

fn partitions(check: &Check<'_>, round: &Round) -> Vec<PartitionReport> {
    let reports = check.history.partitions.iter().filter_map(|(partition, known)| {
        let state = known.state.as_ref()?;
        let leader = known.replicas.get(&state.leader);
        Some(PartitionReport {
            partition: partition.to_string(),
            leader: (state.leader >= 0).then_some(state.leader),
            leader_epoch: state.leader_epoch,
            replicas: state.replicas.clone(),
            isr: state.isr.clone(),
            elr: state.elr.clone(),
            log_end: round.log_ends.get(partition).copied().or(leader.map(|replica| replica.end)),
            high_watermark: leader.map(|replica| replica.high_watermark),
        })
    });
    reports.collect()
}

/// Returns the scenario for the film, in which each process that is no node is a program.
fn with_clients(scenario: &Scenario, processes: &[Arc<str>]) -> Scenario {
    let client = |name: &Arc<str>| Client {
        name: name.to_string(),
        config: Default::default(),
        starts_later: false,
        restart: None,
        instances: 1,
        rack: None,
        clusters: vec![scenario.cluster.id],
        location: None,
        login: None,
        poison: Vec::new(),
        kind: ClientKind::Program(Box::<Program>::default()),
    };
    let clients = processes[scenario.cluster.nodes.len()..].iter().map(client).collect();
    Scenario { name: "check".to_owned(), title: TITLE.to_owned(), clients, ..scenario.clone() }
}

/// The timeline, and the film that refers to its entries.
struct Timeline {
    entries: Vec<TimelineEntry>,
    film: Option<LiveFilm>,
    /// False until the first step or request. The start of the cluster is not shown.
    has_begun: bool,
    /// The clients that the film shows as running.
    clients: BTreeSet<Arc<str>>,
    /// The time of the first event of the controller's last commit.
    commit: SimTime,
}

impl Timeline {
    fn new(check: &Check<'_>) -> Timeline {
        let nodes = check.scenario.cluster.nodes.iter().map(|node| (&*node.name, node.id));
        let film = check.options.html.then(|| LiveFilm::new(nodes));
        Timeline {
            entries: Vec::new(),
            film,
            has_begun: false,
            clients: BTreeSet::new(),
            commit: SimTime::ZERO,
        }
    }

    fn add(&mut self, Entry { at, kind }: &Entry) {
        let (at, index) = (*at, self.entries.len());
        self.has_begun |= matches!(kind, EntryKind::Traffic { .. } | EntryKind::Step { .. });
        match kind {
            EntryKind::Traffic { client, event } => {
                let Some(film) = &mut self.film else { return };
                let name = display_name(client);
                if self.clients.insert(client.clone()) {
                    film.on_event(at, &name, SimEventKind::Proc(ProcEvent::Running));
                }
                film.on_traffic(at, &name, event);
            }
            EntryKind::Step { verb, text } => {
                self.push(at, "step", text.clone(), Tone::Step);
                self.film.iter_mut().for_each(|film| film.step(at, *verb, index));
            }
            EntryKind::Links(_) => {}
            EntryKind::Hit { client, text, .. } => {
                let name = display_name(client);
                self.push(at, &name, text.clone(), Tone::Bad);
                self.film.iter_mut().for_each(|film| film.hit(at, &name, index));
            }
            EntryKind::Process { node, event } => {
                let is_fault = matches!(
                    event,
                    ProcEvent::Killed | ProcEvent::PowerLost { .. } | ProcEvent::Halted { .. }
                );
                let line = (event.to_string(), if is_fault { Tone::Bad } else { Tone::Plain });
                let line = (!matches!(event, ProcEvent::Started { .. })).then_some(line);
                self.add_event(at, node, || SimEventKind::Proc(event.clone()), line);
            }
            EntryKind::Node { node, event } => self.add_node_event(at, node, event),
        }
    }

    fn add_node_event(&mut self, mut at: SimTime, node: &str, event: &Event) {
        match event {
            Event::Started { .. } => {
                self.add_event(at, node, || SimEventKind::Proc(ProcEvent::Running), None)
            }
            Event::PartitionChanged { .. }
            | Event::BrokerFenced { .. }
            | Event::BrokerUnfenced { .. }
            | Event::BrokerRegistered { .. }
            | Event::BrokerInControlledShutdown { .. } => {
                self.commit = if at <= self.commit + SAME_COMMIT { self.commit } else { at };
                at = self.commit;
            }
            _ => {}
        }
        let is_shown = narrator::event_name(event).is_some() && narrator::internal_change(event).is_none();
        let line = narrator::node_event(event).filter(|_| is_shown);
        let index = self.entries.len();
        self.add_event(at, node, || SimEventKind::Node(event.clone()), line);
        if let Some(entry) = self.entries.get_mut(index) {
            entry.kind = narrator::entry_kind(event);
        }
    }

    fn add_event(
        &mut self,
        at: SimTime,
        node: &str,
        event: impl Fn() -> SimEventKind,
        line: Option<(String, Tone)>,
    ) {
        self.film.iter_mut().for_each(|film| film.on_event(at, node, event()));
        if let Some((text, tone)) = line.filter(|_| self.has_begun) {
            let index = self.entries.len();
            self.push(at, node, text, tone);
            self.film.iter_mut().for_each(|film| film.line(at, tone, index));
        }
    }

    fn add_finding(&mut self, at: SimTime, ProgramFinding { violation, exemption, .. }: &ProgramFinding) {
        let (index, suffix) =
            (self.entries.len(), if exemption.is_none() { ", guarantee broken" } else { "" });
        self.push(at, CHECKER, format!("{} on {}{suffix}", violation.checker, violation.subject), Tone::Bad);
        self.film.iter_mut().for_each(|film| film.violation(at, index));
    }

    fn push(&mut self, at: SimTime, actor: &str, text: String, tone: Tone) {
        self.entries.push(TimelineEntry {
            at_seconds: seconds(at),
            actor: actor.to_owned(),
            text,
            tone,
            kind: account::EntryKind::Other,
        });
    }
}
