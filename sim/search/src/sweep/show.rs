//! Renders the outcome of a sweep as an 80-column summary.

use std::fmt::Write;

use account::plain::{counted, sanitize, sanitize_line, thousands};
use account::suite::Suite;
use account::{Check, Finding, Verdict, invariant_title};
use reports::terminal::{Verbosity, WIDTH, render_finding};
use scenario::events::{EventKind, event_names};
use sim::runner::environment::apache;

use super::explanation::{self, Reruns};
use super::invariants::{InvariantTally, RunKey};
use super::plan::Plan;
use super::pool::StopReason;
use super::totals::SweepTotals;

/// The most ranges of seeds that the terminal lists for one failure.
pub const MAX_SEED_RANGES: usize = 10;
/// The most kinds of failure that the terminal shows without `-v`.
const MAX_FAILURES_SHOWN: usize = 10;
/// The name of the check that no run is missing.
pub(crate) const ALL_RUNS: &str = "all runs were made";
/// The indentation of the texts in the block of a finding.
const BLOCK_INDENT: &str = "         ";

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
    /// Returns true if the totals have every run of every shard. Otherwise a missing run may reach a `sometimes`.
    pub(super) fn is_whole(&self, totals: &SweepTotals) -> bool {
        !totals.is_shard && totals.runs >= self.planned
    }

    /// Returns the check that all runs were made, unless it holds. `progress` says how far the command got.
    pub fn unfinished(&self, made: u64, progress: &str) -> Option<Check> {
        // A search has no last run that it must reach.
        let is_enough = self.search && self.ended == StopReason::OutOfTime && made > 0;
        let verdict = match self.ended {
            StopReason::Interrupted => Verdict::Interrupted,
            _ if made < self.planned && !is_enough => Verdict::Undecided,
            _ => return None,
        };

        let reason = self.stop_reason().unwrap_or("the others are in none of the files");
        Some(Check::unfinished(ALL_RUNS, verdict, format!("{progress}: {reason}")))
    }

    /// Describes why the sweep ended before its last run.
    fn stop_reason(&self) -> Option<&'static str> {
        match self.ended {
            StopReason::Done => None,
            StopReason::Stopped if self.search => Some("stopped at the first failure (--until-violation)"),
            StopReason::Stopped => Some("stopped at the first failure"),
            StopReason::OutOfTime => Some("stopped early: the time budget (--budget) ran out"),
            StopReason::Interrupted => Some("interrupted"),
            StopReason::OutputClosed => Some("the output was closed"),
        }
    }
}

/// Renders the summary for the terminal, up to its [`footer`]. The result has styles, and is sanitized. `file` is the path
/// of the only scenario.
pub fn page(
    verbosity: Verbosity,
    plan: &Plan,
    totals: &SweepTotals,
    info: &SweepInfo,
    reruns: &Reruns,
    file: &str,
) -> String {
    let mut above = String::new();
    let mut below = String::new();
    match verbosity {
        Verbosity::Quiet => return above,
        Verbosity::Normal => {
            verdicts(&mut above, plan, totals);
            // The outages of a folder would bury its failures.
            if plan.members().is_empty() {
                outages(&mut above, plan, totals);
            }
        }
        Verbosity::Verbose => {
            tables(&mut above, plan, totals);
            speed_and_digest(&mut below, totals, info);
        }
    }

    let failures = failure_groups(plan, totals, reruns, file, failures_shown(verbosity));
    format!("{}{failures}{}", sanitize(&above), sanitize(&below))
}

/// Returns the most kinds of failure that [`page`] explains.
pub fn failures_shown(verbosity: Verbosity) -> usize {
    match verbosity {
        Verbosity::Quiet => 0,
        Verbosity::Normal => MAX_FAILURES_SHOWN,
        Verbosity::Verbose => usize::MAX,
    }
}

/// Renders the tables of a verbose summary.
pub(crate) fn tables(page: &mut String, plan: &Plan, totals: &SweepTotals) {
    verdicts(page, plan, totals);
    findings(page, plan, totals);
    outages(page, plan, totals);
    coverage(page, totals);
}

/// Renders what the verdict covers, and the verdict as the last line.
pub fn footer(
    verbosity: Verbosity,
    plan: &Plan,
    totals: &SweepTotals,
    info: &SweepInfo,
    suites: &[Suite],
) -> String {
    let mut page = String::new();
    let failed = totals.failure_groups(plan).into_iter().map(|group| (group.first.seed, group.first.case));
    if verbosity != Verbosity::Quiet {
        page.push('\n');
    } else if let Some((seed, case)) = failed.min() {
        let _ = writeln!(page, "{}", plan.reproduce(seed, case));
    }
    if verbosity != Verbosity::Quiet || totals.has_own_invariants() {
        invariants(plan, totals, info).iter().for_each(|line| wrapped(&mut page, "", line));
    }
    scope(plan, totals, info).iter().for_each(|line| wrapped(&mut page, "", line));
    gaps(suites).iter().for_each(|line| wrapped(&mut page, "", line));
    let _ = writeln!(page, "{}  {}", Verdict::of_suites(suites).word(), result(plan, totals, info));
    page
}

/// Returns a line for each check that is undecided for another reason than a missing run, which the result tells of.
pub fn gaps(suites: &[Suite]) -> Vec<String> {
    let mut lines = Vec::new();
    for suite in suites {
        let label = if suites.len() > 1 { format!("{}: ", suite.name) } else { String::new() };
        let gaps = suite.checks.iter().flat_map(|check| &check.remarks).filter(|it| it.is_gap());
        lines.extend(gaps.map(|gap| format!("{label}undecided: {}", gap.message)));
    }
    lines
}

/// Returns a text such as `3 of 100 runs failed, 2 undecided`. `runs` is the number of all runs with its noun.
pub fn tally(runs: &str, failed: u64, undecided: u64) -> String {
    match (failed, undecided) {
        (0, 0) => format!("{runs} passed"),
        (0, _) => format!("{} of {runs} undecided", thousands(undecided)),
        (_, 0) => format!("{} of {runs} failed", thousands(failed)),
        _ => format!("{} of {runs} failed, {} undecided", thousands(failed), thousands(undecided)),
    }
}

/// Returns the text beside the verdict, such as `3 of 100 runs failed, seeds 1..100`.
pub fn result(plan: &Plan, totals: &SweepTotals, info: &SweepInfo) -> String {
    let mut text = tally(&counted(totals.runs, "run"), totals.failed(), totals.count(Verdict::Undecided));
    text += &scenarios_and_unreached(plan, totals, info, |_, own| own.count(Verdict::Pass) < own.runs);
    if totals.runs < info.planned {
        let _ = write!(text, ", {} not run", thousands(info.planned - totals.runs));
    }
    let _ = write!(text, ", seeds {}", plan.seeds);
    text + &shard_and_skipped(plan)
}

/// Returns the part of a result that counts the scenarios, and the invariants that no run has reached.
pub(crate) fn scenarios_and_unreached(
    plan: &Plan,
    totals: &SweepTotals,
    info: &SweepInfo,
    has_failed: impl Fn(std::ops::Range<usize>, &SweepTotals) -> bool,
) -> String {
    let mut text = String::new();
    if !plan.members().is_empty() {
        let scenarios = totals.by_scenario(plan);
        let all = counted(scenarios.len() as u64, "scenario");
        let started = scenarios.iter().filter(|(_, totals)| totals.runs > 0).count();
        let _ = match scenarios.iter().filter(|(cases, totals)| has_failed(cases.clone(), totals)).count() {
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

fn failure_groups(plan: &Plan, totals: &SweepTotals, reruns: &Reruns, file: &str, limit: usize) -> String {
    let mut page = String::new();
    let mut omitted = totals.runs - totals.count(Verdict::Pass);
    for group in totals.failure_groups(plan).into_iter().take(limit) {
        omitted -= group.runs();
        let first = &group.first;
        let seeds = group.seed_lines(plan, MAX_SEED_RANGES).join("; ");
        let command = plan.reproduce(first.seed, first.case);

        let finding = explanation::of_failure(first, reruns.get(&(first.seed, first.case)));
        let runs = format!("{} ended in this way: {seeds}", thousands(group.runs()));

        page.push('\n');
        page += &block(plan, first.case, file, &finding);
        page += &block_ending("runs", &runs, Some(&command));
    }

    if omitted > 0 {
        let _ = writeln!(
            page,
            "\n{} failed in other ways; --jsonl FILE writes them all",
            counted(omitted, "run")
        );
    }
    page
}

/// Renders a finding as a run does. `file` is the path of the only scenario.
pub(crate) fn block(plan: &Plan, case: usize, file: &str, finding: &Finding) -> String {
    let file = plan.cases[case].member.as_ref().map_or(file, |member| &member.file);
    render_finding(finding, file, WIDTH)
}

/// Renders the last rows of a [`block`]: which runs have the finding, and the command that repeats one.
pub(crate) fn block_ending(label: &str, text: &str, command: Option<&str>) -> String {
    let label = format!("{:<width$}", format!("  {label}:"), width = BLOCK_INDENT.len());
    let options = textwrap::Options::new(WIDTH).initial_indent(&label).subsequent_indent(BLOCK_INDENT);
    let command =
        command.map_or(String::new(), |command| format!("{BLOCK_INDENT}{}\n", sanitize_line(command)));
    format!("{}\n{command}", textwrap::fill(&sanitize(text), options))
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
    let has_passed = totals.count(Verdict::Pass) == totals.runs;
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
pub(super) fn unreached(tally: &InvariantTally, totals: &SweepTotals, info: &SweepInfo) -> String {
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
    let line = |runs: u64, outcome: &str| {
        format!("{runs} of the {passed} runs that passed {outcome}, as the scenario declares")
    };

    let mut lines = Vec::new();
    if totals.passed_with_loss > 0 {
        lines.push(line(totals.passed_with_loss, "lost acknowledged messages"));
    }
    if totals.passed_with_duplicates > 0 {
        lines.push(line(totals.passed_with_duplicates, "wrote duplicates"));
    }
    if lines.is_empty() && passed == totals.runs && !totals.violations.is_empty() {
        let names = account::condense::list(totals.violations.keys(), ", ");
        lines.push(format!(
            "the checkers found {names}, which the scenario declares or which harms no message"
        ));
    }
    lines
}

pub(super) fn summary_of_counts(totals: &SweepTotals) -> Option<String> {
    let summary = totals.counts.summary(&[]);
    match totals.counted_runs {
        0 => None,
        all if all == totals.runs => Some(summary),
        some => Some(format!("in {some} of the runs: {summary}")),
    }
}
