//! Renders the outcome of a sweep as an 80-column summary and as a test suite for CI systems.

use std::fmt::Write;
use std::ops::Range;

use reports::ci::{Case as CiCase, Failure, Outcome, SKIPPED_WARNING, Suite, UNREACHED_INVARIANT};
use reports::plain::{counted, thousands};
use reports::terminal::{Verbosity, WIDTH};
use reports::{INVARIANT, InvariantKind, Verdict, invariant_title};
use scenario::events::{EventKind, event_names};
use sim::runner::environment::apache;

use super::failures::FailureKind;
use super::invariants::{InvariantTally, RunKey};
use super::plan::{Plan, Skipped};
use super::pool::StopReason;
use super::summary::RunSummary;
use super::totals::{MAX_FAILURES_SHOWN, SweepTotals};

/// The most ranges of seeds that the terminal lists for one failure.
pub const MAX_SEED_RANGES: usize = 10;

/// The verdict on many runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    Pass,
    /// Nothing failed, but the cluster differs from the real one.
    Conditional,
    Fail,
    Unfinished,
    Interrupted,
}

impl Status {
    /// A failure counts however the runs have ended.
    pub fn of(worst: Verdict, ended: StopReason, lacks_runs: bool) -> Status {
        match ended {
            _ if worst != Verdict::Pass => Status::Fail,
            StopReason::Interrupted => Status::Interrupted,
            _ if lacks_runs => Status::Unfinished,
            _ => Status::Pass,
        }
    }

    pub fn word(self) -> &'static str {
        match self {
            Status::Pass => "PASS",
            Status::Conditional => "CONDITIONAL PASS",
            Status::Fail => "FAIL",
            Status::Unfinished => "UNFINISHED",
            Status::Interrupted => "INTERRUPTED",
        }
    }
}

/// The information about a sweep besides its totals.
#[derive(Clone, Copy, Debug)]
pub struct SweepInfo {
    /// The number of planned runs.
    pub planned: u64,
    pub ended: StopReason,
    /// True if the sweep searches for a failing run, and so need not execute all runs.
    pub search: bool,
    /// Elapsed wall-clock time.
    pub wall_seconds: f64,
}

impl SweepInfo {
    pub fn status(&self, totals: &SweepTotals) -> Status {
        let is_cut_short = matches!(self.ended, StopReason::Stopped | StopReason::OutputClosed)
            && totals.runs < self.planned;
        Status::of(self.verdict(totals), self.ended, is_cut_short || self.lacks_runs(totals))
    }

    /// Returns the verdict that decides the exit code. A `sometimes` that no run has reached is an unmet expectation.
    pub fn verdict(&self, totals: &SweepTotals) -> Verdict {
        match totals.worst() {
            Verdict::Pass if self.is_whole(totals) && totals.unreached_invariants() > 0 => {
                Verdict::Expectation
            }
            worst => worst,
        }
    }

    /// Returns true if the totals have every run of every shard. Otherwise a missing run may reach a `sometimes`.
    pub(super) fn is_whole(&self, totals: &SweepTotals) -> bool {
        !totals.is_shard && totals.runs >= self.planned
    }

    /// Returns true if runs are missing that should have been executed.
    pub fn lacks_runs(&self, totals: &SweepTotals) -> bool {
        let wanted = match self.ended {
            StopReason::Done | StopReason::Interrupted => true,
            StopReason::OutOfTime => !self.search || totals.runs == 0,
            StopReason::Stopped | StopReason::OutputClosed => false,
        };
        wanted && totals.runs < self.planned
    }

    /// Describes why the sweep ended before its last run.
    fn stop_reason(&self) -> Option<&'static str> {
        match self.ended {
            StopReason::Done => None,
            StopReason::Stopped if self.search => {
                Some("stopped at the first run that did not pass (--until-violation)")
            }
            StopReason::Stopped => Some("stopped at the first failure"),
            StopReason::OutOfTime => Some("stopped early: the time budget (--budget) ran out"),
            StopReason::Interrupted => Some("interrupted"),
            StopReason::OutputClosed => Some("the output was closed"),
        }
    }
}

/// Renders the summary for the terminal, up to its [`footer`].
pub fn page(verbosity: Verbosity, plan: &Plan, totals: &SweepTotals, info: &SweepInfo) -> String {
    let mut page = String::new();
    match verbosity {
        Verbosity::Quiet => {}
        Verbosity::Normal => {
            verdicts(&mut page, plan, totals);
            // The outages of a folder would bury its failures.
            if plan.members().is_empty() {
                outages(&mut page, plan, totals);
            }
            failure_groups(&mut page, plan, totals, MAX_FAILURES_SHOWN);
        }
        Verbosity::Verbose => {
            tables(&mut page, plan, totals);
            failing(&mut page, plan, totals);
            failure_groups(&mut page, plan, totals, usize::MAX);
            speed_and_digest(&mut page, totals, info);
        }
    }
    page
}

/// Renders the tables of a verbose summary.
pub(crate) fn tables(page: &mut String, plan: &Plan, totals: &SweepTotals) {
    verdicts(page, plan, totals);
    findings(page, plan, totals);
    outages(page, plan, totals);
    coverage(page, totals);
}

/// Renders what the verdict covers, and the verdict as the last line.
pub fn footer(verbosity: Verbosity, plan: &Plan, totals: &SweepTotals, info: &SweepInfo) -> String {
    let mut page = String::new();
    if verbosity != Verbosity::Quiet {
        page.push('\n');
    } else if let Some((seed, case)) = totals.failing.keys().next() {
        let _ = writeln!(page, "{}", plan.reproduce(*seed, *case));
    }
    if verbosity != Verbosity::Quiet || totals.has_own_invariants() {
        invariants(plan, totals, info).iter().for_each(|line| wrapped(&mut page, "", line));
    }
    scope(plan, totals, info).iter().for_each(|line| wrapped(&mut page, "", line));
    let _ = writeln!(page, "{}  {}", info.status(totals).word(), result(plan, totals, info));
    page
}

/// Returns the text beside the verdict, such as `3 of 100 runs failed, seeds 1..100`.
pub fn result(plan: &Plan, totals: &SweepTotals, info: &SweepInfo) -> String {
    let runs = counted(totals.runs, "run");
    let mut text = match totals.runs - totals.count(Verdict::Pass) {
        0 => format!("{runs} passed"),
        failed => format!("{} of {runs} failed", thousands(failed)),
    };
    text += &scenarios_and_unreached(plan, totals, info);
    if totals.runs < info.planned {
        let _ = write!(text, ", {} not run", thousands(info.planned - totals.runs));
    }
    let _ = write!(text, ", seeds {}", plan.seeds);
    text + &shard_and_skipped(plan)
}

/// Returns the part of a result that counts the scenarios, and the invariants that no run has reached.
pub(crate) fn scenarios_and_unreached(plan: &Plan, totals: &SweepTotals, info: &SweepInfo) -> String {
    let mut text = String::new();
    if !plan.members().is_empty() {
        let scenarios = totals.by_scenario(plan);
        let all = counted(scenarios.len() as u64, "scenario");
        let started = scenarios.iter().filter(|(_, totals)| totals.runs > 0).count();
        let _ = match scenarios.iter().filter(|(_, totals)| totals.worst() != Verdict::Pass).count() {
            0 if started == scenarios.len() => write!(text, " in {all}"),
            0 => write!(text, " in {started} of {all}"),
            failed => write!(text, " in {failed} of {all}"),
        };
    }
    if let unreached @ 1.. = totals.unreached_invariants()
        && info.is_whole(totals)
    {
        let _ = write!(text, ", {} never reached", counted(unreached as u64, "invariant"));
    }
    text
}

/// Returns the end of a result, which says what this process has left out.
pub(crate) fn shard_and_skipped(plan: &Plan) -> String {
    let mut text = String::new();
    if let (index, shards @ 2..) = plan.shard {
        let _ = write!(text, ", shard {index}/{shards}");
    }
    if !plan.skipped.is_empty() {
        let _ = write!(text, ", {} skipped", counted(plan.skipped.len() as u64, "path"));
    }
    text
}

pub(crate) fn wrapped(page: &mut String, indent: &str, text: &str) {
    for row in textwrap::wrap(text, WIDTH - indent.len()) {
        let _ = writeln!(page, "{indent}{row}");
    }
}

fn number(n: u64) -> String {
    if n == 0 { "-".to_owned() } else { n.to_string() }
}

fn verdicts(page: &mut String, plan: &Plan, totals: &SweepTotals) {
    const COLUMN: usize = 13;
    let shown: Vec<Verdict> =
        Verdict::ALL.into_iter().filter(|v| *v == Verdict::Pass || totals.count(*v) > 0).collect();
    // "nondeterministic" is longer than a column.
    let head =
        |v: &Verdict| format!("{:>COLUMN$}", if v.name().len() >= COLUMN { "differs" } else { v.name() });
    let width = WIDTH - shown.len().min(4) * COLUMN;
    let heads: String = shown.iter().take(4).map(head).collect();
    let _ = writeln!(page, "{:<width$}{heads}", "runs");
    for (index, case) in plan.cases.iter().enumerate() {
        let count = |v: &Verdict| totals.verdicts.get(&(index, *v)).copied().unwrap_or(0);
        let counts: String = shown.iter().take(4).map(|v| format!("{:>COLUMN$}", number(count(v)))).collect();
        let name = case.full_name();
        let mut lines = textwrap::wrap(&name, width.saturating_sub(1)).into_iter();
        let _ = writeln!(page, "{:<width$}{counts}", lines.next().unwrap_or_default());
        for row in lines {
            let _ = writeln!(page, "  {row}");
        }
        for verdict in shown.iter().skip(4).filter(|v| count(v) > 0) {
            let _ = writeln!(page, "  {}: {}", verdict.name(), count(verdict));
        }
    }
}

fn findings(page: &mut String, plan: &Plan, totals: &SweepTotals) {
    if totals.violations.is_empty() {
        return;
    }
    let _ = writeln!(page, "\n{:<30}{:>8}{:>12}  first seed", "found", "runs", "guaranteed");
    for (name, tally) in &totals.violations {
        let (seed, case) = tally.first;
        let case = &plan.cases[case];
        let variant = case.member.as_ref().map(|_| &case.scenario.name).or(case.variant.as_ref());
        let variant = variant.map_or(String::new(), |v| format!(" ({v})"));
        let row = format!(
            "{name:<30}{:>8}{:>12}  {seed}{variant}",
            number(tally.runs),
            number(tally.broken_guarantees)
        );
        let _ = writeln!(page, "{}", row.chars().take(WIDTH).collect::<String>());
    }
}

fn outages(page: &mut String, plan: &Plan, totals: &SweepTotals) {
    const NAME: usize = 24;
    let cases = totals
        .outages
        .iter()
        .filter_map(|(case, runs)| Some((plan.cases[*case].full_name(), runs.quantiles()?)));
    for (index, (name, found)) in cases.enumerate() {
        if index == 0 {
            let heads = ["runs", "min", "p50", "p90", "p99", "max"].map(|head| format!("{head:>8}")).concat();
            let _ = writeln!(page, "\n{:<NAME$}{heads}  seed", "longest outage, seconds");
        }
        let mut lines = textwrap::wrap(&name, NAME - 1).into_iter();
        let seconds =
            [found.min, found.p50, found.p90, found.p99, found.max].map(|it| format!("{it:>8.1}")).concat();
        let (first, runs) = (lines.next().unwrap_or_default(), found.runs_with_outage);
        let _ = writeln!(page, "{first:<NAME$}{runs:>8}{seconds}  {}", found.max_seed);
        lines.for_each(|row| _ = writeln!(page, "  {row}"));
    }
}

fn coverage(page: &mut String, totals: &SweepTotals) {
    let all = event_names();
    let unseen: Vec<&str> = all.iter().copied().filter(|name| !totals.events.contains_key(*name)).collect();
    let seen = all.len() - unseen.len();
    let _ = writeln!(
        page,
        "\nreached {seen} of {} kinds of domain events, about {} states of the cluster",
        all.len(),
        totals.states.count()
    );
    if !unseen.is_empty() && totals.runs > 0 {
        wrapped(page, "  ", &format!("never seen: {}", event_list(&unseen)));
    }
}

/// Joins the names of events, each with the note that tells it from another event.
fn event_list(names: &[impl AsRef<str>]) -> String {
    let names = names.iter().map(AsRef::as_ref);
    let names = names.map(|name| EventKind::named(name).map_or(name.to_owned(), ToString::to_string));
    names.collect::<Vec<_>>().join(", ")
}

fn failing(page: &mut String, plan: &Plan, totals: &SweepTotals) {
    for summary in totals.failing.values() {
        let _ = writeln!(page, "\nseed {}: {}", summary.seed, summary.verdict.name());
        wrapped(page, "  ", &summary.reason);
        let _ = writeln!(page, "  {}", plan.reproduce(summary.seed, summary.case));
    }
    let more = totals.runs - totals.count(Verdict::Pass) - totals.failing.len() as u64;
    if more > 0 {
        let _ = writeln!(
            page,
            "\n{more} more runs did not pass; --jsonl FILE writes them all (the first {MAX_FAILURES_SHOWN} are shown)"
        );
    }
}

fn failure_groups(page: &mut String, plan: &Plan, totals: &SweepTotals, limit: usize) {
    let mut omitted = totals.runs - totals.count(Verdict::Pass);
    for group in totals.failure_groups(plan).into_iter().take(limit) {
        omitted -= group.runs();
        page.push('\n');
        wrapped(page, "", &plan.cases[group.first.case].label(&group.title()));
        if group.runs() > 1 {
            group.seed_lines(plan, MAX_SEED_RANGES).iter().for_each(|line| wrapped(page, "  ", line));
        }
        wrapped(page, "  ", &format!("With seed {}: {}", group.first.seed, group.first.reason));
        let _ = writeln!(page, "  {}", plan.reproduce(group.first.seed, group.first.case));
    }
    if omitted > 0 {
        let _ = writeln!(
            page,
            "\n{} failed in other ways; --jsonl FILE writes them all",
            counted(omitted, "run")
        );
    }
}

pub(crate) fn speed_and_digest(page: &mut String, totals: &SweepTotals, info: &SweepInfo) {
    let done = if totals.runs < info.planned {
        format!("{} of {}", totals.runs, info.planned)
    } else {
        info.planned.to_string()
    };
    let (seconds, wall) = (totals.virtual_ms as f64 / 1e3, info.wall_seconds);
    let _ = writeln!(
        page,
        "\n{done} runs, {seconds:.0} virtual seconds in {wall:.1} s ({:.0}x)",
        seconds / wall.max(1e-9)
    );
    if let Some(reason) = info.stop_reason().filter(|_| totals.runs < info.planned) {
        let _ = writeln!(page, "{reason}: the digest covers only the runs that were made");
    }
    let _ = writeln!(page, "digest of all {}", totals.digest());
}

/// Returns the lines that say what the verdict covers, and what it does not.
pub fn scope(plan: &Plan, totals: &SweepTotals, info: &SweepInfo) -> Vec<String> {
    let mut lines = Vec::new();
    let stop_reason = match (info.ended, totals.same_failure) {
        (StopReason::Stopped, Some(_)) => Some("stopped at the first run with the recorded failure"),
        _ => info.stop_reason(),
    };
    lines.extend(stop_reason.filter(|_| totals.runs < info.planned).map(str::to_owned));
    let nodes = plan.cases.first().and_then(|case| case.scenario.observed_nodes.as_ref());
    lines.extend(apache::scope_note(nodes, &Vec::from_iter(totals.later_kafka_versions.iter().cloned())));
    lines.extend(totals.withheld.lines());
    lines.extend(summary_of_counts(totals));
    lines.extend(allowed(totals));

    for (cases, totals) in totals.by_scenario(plan) {
        let cases = &plan.cases[cases];
        if let Some(failure) = &cases[0].recorded_failure {
            let result = match totals.same_failure {
                Some((runs, (seed, _))) => {
                    format!("the same failure in {runs} of the runs, first with seed {seed}")
                }
                None => "not reproduced in any run".to_owned(),
            };
            lines.push(cases[0].label(&format!("{result}: the recorded run failed with {failure}")));
        }

        let missed = totals.sometimes_missed_in(cases);
        if !missed.is_empty() {
            let events = event_list(&missed);
            lines.push(cases[0].label(&format!("expected by \"sometimes\", but never reached: {events}")));
        }
        for (text, (runs, seed)) in &totals.warnings {
            lines.push(
                cases[0].label(&format!("warning in {runs} of the runs, first with seed {seed}: {text}")),
            );
        }
    }
    lines
}

/// Returns the lines on how many invariants held, how close each own one came, and which were never reached.
pub fn invariants(plan: &Plan, totals: &SweepTotals, info: &SweepInfo) -> Vec<String> {
    let has_passed = totals.worst() == Verdict::Pass;
    let mut lines = Vec::from_iter(totals.invariant_counts().summary().filter(|_| has_passed));

    for (cases, own) in totals.by_scenario(plan) {
        let first = &plan.cases[cases.start];
        let name_run = |(seed, index): RunKey| match &plan.cases[index] {
            case if case.variant.is_none() && case.matrix.is_empty() => format!("seed {seed}"),
            case => format!("seed {seed} of {}", case.name()),
        };
        lines.extend(own.invariants.tallies().iter().map(|tally| first.label(&tally.describe(name_run))));
        lines.extend(own.invariants.unreached().map(|tally| first.label(&unreached(tally, totals, info))));
    }
    lines
}

/// Says what it means for the sweep that none of these runs has reached a `sometimes`.
fn unreached(tally: &InvariantTally, totals: &SweepTotals, info: &SweepInfo) -> String {
    let title = invariant_title(&tally.name, tally.line);
    if info.is_whole(totals) {
        format!("no run reached {title}: use more seeds, or change the scenario so that it can occur")
    } else if totals.is_shard {
        format!("this shard did not reach {title}; --merge fails if no shard does")
    } else {
        format!("{title} is not reached yet; the remaining runs may reach it")
    }
}

/// Returns the lines on what the checkers found in runs that passed, and why those passed all the same.
fn allowed(totals: &SweepTotals) -> Vec<String> {
    let passed = totals.count(Verdict::Pass);
    let rule = match totals.passed_with_broken_guarantee {
        0 => "as Kafka allows",
        _ => "as Kafka or the scenario's \"finally\" allows",
    };
    let line =
        |runs: u64, outcome: &str| format!("{runs} of the {passed} runs that passed {outcome}, {rule}");

    let mut lines = Vec::new();
    if totals.passed_with_loss > 0 {
        lines.push(line(totals.passed_with_loss, "lost acknowledged messages"));
        lines
            .push("with --fail-on-loss, or \"fail_on_loss\": true in \"finally\", such runs fail".to_owned());
    }
    if totals.passed_with_duplicates > 0 {
        lines.push(line(totals.passed_with_duplicates, "wrote duplicates"));
    }
    if lines.is_empty() && passed == totals.runs && !totals.violations.is_empty() {
        let names = reports::condense::list(totals.violations.keys(), ", ");
        lines.push(format!("the checkers found {names}, {rule}"));
    }
    lines
}

fn summary_of_counts(totals: &SweepTotals) -> Option<String> {
    let summary = totals.counts.summary(&[]);
    match totals.counted_runs {
        0 => None,
        all if all == totals.runs => Some(summary),
        some => Some(format!("in {some} of the runs: {summary}")),
    }
}

/// Returns the result of a sweep for CI systems, as a suite for each scenario. `file` is the path of the only one.
pub fn suites(plan: &Plan, totals: &SweepTotals, info: &SweepInfo, file: &str) -> Vec<Suite> {
    let mut suites = suites_of_runs(plan, totals, info, file, |own, indexes| ci_cases(plan, own, indexes));
    for (suite, (indexes, own)) in suites.iter_mut().zip(totals.by_scenario(plan)) {
        let planned = match plan.cases[indexes.start].member {
            Some(_) => plan.shard_seeds() * indexes.len() as u64,
            None => info.planned,
        };
        if info.lacks_runs(totals) && own.runs < planned {
            suite.cases.push(unfinished(&format!("{} of {planned} runs were made", own.runs), info));
        }
    }
    suites
}

/// Like [`suites`], without the missing runs. `test_cases` gets the totals of a scenario, and the indexes of its cases.
pub(crate) fn suites_of_runs(
    plan: &Plan,
    totals: &SweepTotals,
    info: &SweepInfo,
    file: &str,
    test_cases: impl Fn(&SweepTotals, Range<usize>) -> Vec<CiCase>,
) -> Vec<Suite> {
    let of_scenario = |(indexes, own): (Range<usize>, &SweepTotals)| {
        let (name, file) = match &plan.cases[indexes.start].member {
            Some(member) => (&member.name, member.file.as_str()),
            None => (&plan.scenario, file),
        };
        let mut cases = test_cases(own, indexes);
        let sometimes = own.invariants.tallies().into_iter().filter(|it| it.kind == InvariantKind::Sometimes);
        cases.extend(sometimes.map(|tally| sometimes_case(tally, totals, info)));

        // The runs of all scenarios are interleaved, so each gets a share of the time.
        let share = if totals.runs == 0 { 1.0 } else { own.runs as f64 / totals.runs as f64 };
        let seconds = info.wall_seconds * share;
        Suite { name: name.clone(), file: file.to_owned(), seconds, summary: summary_of_counts(own), cases }
    };
    let mut suites: Vec<Suite> = totals.by_scenario(plan).into_iter().map(of_scenario).collect();
    suites.extend(plan.skipped.iter().map(skipped_suite));
    suites
}

/// Returns the test case of a `sometimes` invariant. The other kinds fail the cases of their runs.
fn sometimes_case(tally: &InvariantTally, totals: &SweepTotals, info: &SweepInfo) -> CiCase {
    let name = invariant_title(&tally.name, 0);
    let line = tally.line.max(1);
    let outcome = if !tally.is_unreached() {
        Outcome::Passed
    } else if info.is_whole(totals) {
        Outcome::Failed(vec![Failure {
            rule: UNREACHED_INVARIANT.to_owned(),
            error: false,
            file: None,
            line,
            message: format!("{name} was never reached"),
            detail: unreached(tally, totals, info),
            reproduce: String::new(),
        }])
    } else {
        Outcome::Skipped(unreached(tally, totals, info))
    };
    CiCase { name, seconds: 0.0, line, outcome }
}

/// Returns a suite with nothing but the warning about a skipped path.
fn skipped_suite(skipped: &Skipped) -> Suite {
    let warning = Failure {
        rule: SKIPPED_WARNING.to_owned(),
        error: false,
        file: None,
        line: 1,
        message: skipped.warning(),
        detail: String::new(),
        reproduce: String::new(),
    };
    let case =
        CiCase { name: "skipped".to_owned(), seconds: 0.0, line: 1, outcome: Outcome::Warned(warning) };
    let file = skipped.path.display().to_string();
    Suite { name: file.clone(), file, seconds: 0.0, summary: None, cases: vec![case] }
}

/// Returns a test case for each variant of a scenario with its options, failed by the runs that are shown.
fn ci_cases(plan: &Plan, totals: &SweepTotals, indexes: Range<usize>) -> Vec<CiCase> {
    let cases = indexes.map(|index| {
        let runs: u64 =
            totals.verdicts.iter().filter(|((c, _), _)| *c == index).map(|(_, count)| count).sum();
        let failures: Vec<Failure> = totals
            .failing
            .values()
            .filter(|summary| summary.case == index)
            .map(|summary| failure(plan, summary))
            .collect();
        let passed = totals.verdicts.get(&(index, Verdict::Pass)).copied().unwrap_or(0);
        let outcome = match (runs, failures.is_empty()) {
            (0, _) => Outcome::Skipped("no runs were made".to_owned()),
            (_, true) if passed == runs => Outcome::Passed,
            // Other cases had failures of lower seeds, and only the first few are kept.
            (_, true) => Outcome::Failed(vec![Failure {
                rule: "sweep".to_owned(),
                error: false,
                file: None,
                line: 1,
                message: format!("{} of {runs} runs did not pass", runs - passed),
                detail: String::new(),
                reproduce: String::new(),
            }]),
            (_, false) => Outcome::Failed(failures),
        };
        CiCase { name: format!("{}: {runs} runs", plan.cases[index].name()), seconds: 0.0, line: 1, outcome }
    });
    cases.collect()
}

/// Returns a failing test case for the missing runs, whose outcome is unknown. `progress` says how far the sweep got.
pub(crate) fn unfinished(progress: &str, info: &SweepInfo) -> CiCase {
    let reason = info.stop_reason().unwrap_or("the others are in none of the files");
    let failure = Failure {
        rule: "unfinished".to_owned(),
        error: false,
        file: None,
        line: 1,
        message: format!("{progress}: {reason}"),
        detail: String::new(),
        reproduce: String::new(),
    };
    let outcome = Outcome::Failed(vec![failure]);
    CiCase { name: "all runs were made".to_owned(), seconds: 0.0, line: 1, outcome }
}

/// Returns the entry of a failed run in a suite.
pub fn failure(plan: &Plan, summary: &RunSummary) -> Failure {
    let promised = summary.violations.iter().find(|v| v.promised);
    let deciding = match (promised, &summary.failure) {
        (None, Some(FailureKind::Finding { checker, .. })) => Some(checker),
        _ => promised.or(summary.violations.first()).map(|found| &found.name),
    };
    let invariant = match &summary.failure {
        Some(FailureKind::Invariant { name }) => Some(invariant_title(name, 0)),
        _ => None,
    };
    let rule = match (summary.verdict, deciding) {
        (Verdict::Violation, _) if invariant.is_some() => INVARIANT.to_owned(),
        (Verdict::Violation, Some(checker)) => checker.clone(),
        (verdict, _) => verdict.name().to_owned(),
    };

    // A step that fails later decides the verdict, but the invariant may be its cause.
    let mut detail = summary.reason.clone();
    for broken in summary.invariants.iter().filter(|it| it.outcome == reports::InvariantStatus::Broken) {
        if invariant != Some(invariant_title(&broken.name, 0)) {
            detail += &format!("\n{} is broken too", invariant_title(&broken.name, broken.line));
        }
    }

    Failure {
        error: matches!(summary.verdict, Verdict::Crash | Verdict::Nondeterministic),
        file: None,
        line: summary.source_line,
        message: format!("seed {}: {}", summary.seed, invariant.as_ref().unwrap_or(&rule)),
        rule,
        detail,
        reproduce: plan.reproduce(summary.seed, summary.case),
    }
}
