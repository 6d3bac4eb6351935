//! Renders the outcome of a sweep as an 80-column summary.

use std::fmt::Write;

use account::plain::{counted, sanitize, sanitize_line, thousands};
use account::suite::Suite;
use account::{Finding, Verdict};
use reports::terminal::{Verbosity, WIDTH, render_finding};
use scenario::events::event_names;
use search::sweep::explanation::{self, Reruns};
use search::sweep::info::SweepInfo;
use search::sweep::plan::Plan;
use search::sweep::totals::SweepTotals;
use search::sweep::words::{MAX_SEED_RANGES, event_list, gaps, invariants, result, scope};

/// The most kinds of failure that the terminal shows without `-v`.
const MAX_FAILURES_SHOWN: usize = 10;
/// The indentation of the texts in the block of a finding.
const BLOCK_INDENT: &str = "         ";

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
pub fn tables(page: &mut String, plan: &Plan, totals: &SweepTotals) {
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

fn wrapped(page: &mut String, indent: &str, text: &str) {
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
fn block(plan: &Plan, case: usize, file: &str, finding: &Finding) -> String {
    let file = plan.cases[case].member.as_ref().map_or(file, |member| &member.file);
    render_finding(finding, file, WIDTH)
}

/// Renders the last rows of a [`block`]: which runs have the finding, and the command that repeats one.
pub fn block_ending(label: &str, text: &str, command: Option<&str>) -> String {
    let label = format!("{:<width$}", format!("  {label}:"), width = BLOCK_INDENT.len());
    let options = textwrap::Options::new(WIDTH).initial_indent(&label).subsequent_indent(BLOCK_INDENT);
    let command =
        command.map_or(String::new(), |command| format!("{BLOCK_INDENT}{}\n", sanitize_line(command)));
    format!("{}\n{command}", textwrap::fill(&sanitize(text), options))
}

pub fn speed_and_digest(page: &mut String, totals: &SweepTotals, info: &SweepInfo) {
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
