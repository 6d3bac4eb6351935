//! What came of a sweep: a page of 80 columns, and what CI systems read.

use std::fmt::Write;

use reports::ci::{Case as CiCase, Failure, Outcome, Suite};
use reports::{Verdict, terminal::WIDTH};

use super::fold::{Fold, SHOWN};
use super::line::Line;
use super::plan::Plan;
use super::pool::Ended;
use crate::coverage::kinds;

/// The information about a sweep besides its totals.
#[derive(Clone, Copy, Debug)]
pub struct About {
    /// The number of planned runs.
    pub planned: u64,
    pub ended: Ended,
    /// True if the sweep searches for a failing run, and so need not execute all runs.
    pub search: bool,
    /// Elapsed wall-clock time.
    pub wall_seconds: f64,
}

impl About {
    /// Returns true if runs are missing that should have been executed.
    pub fn lacks_runs(&self, fold: &Fold) -> bool {
        let wanted = match self.ended {
            Ended::Done | Ended::Interrupted => true,
            Ended::OutOfTime => !self.search || fold.runs == 0,
            Ended::Enough | Ended::Unread => false,
        };
        wanted && fold.runs < self.planned
    }

    /// Describes why the sweep ended before its last run.
    fn why(&self) -> Option<&'static str> {
        match self.ended {
            Ended::Done => None,
            Ended::Enough => Some("stopped at the first run that did not pass (--until-violation)"),
            Ended::OutOfTime => Some("stopped early: the time budget (--budget) ran out"),
            Ended::Interrupted => Some("interrupted"),
            Ended::Unread => Some("the output was closed"),
        }
    }
}

/// Renders the summary for the terminal.
pub fn page(plan: &Plan, fold: &Fold, about: &About) -> String {
    let mut page = String::new();
    verdicts(&mut page, plan, fold);
    found(&mut page, plan, fold);
    coverage(&mut page, plan, fold);
    failing(&mut page, plan, fold);
    foot(&mut page, fold, about);
    page
}

fn wrapped(page: &mut String, indent: &str, text: &str) {
    for line in textwrap::wrap(text, WIDTH - indent.len()) {
        let _ = writeln!(page, "{indent}{line}");
    }
}

fn number(n: u64) -> String {
    if n == 0 { "-".to_owned() } else { n.to_string() }
}

fn verdicts(page: &mut String, plan: &Plan, fold: &Fold) {
    const COLUMN: usize = 13;
    let shown: Vec<Verdict> =
        Verdict::ALL.into_iter().filter(|v| *v == Verdict::Pass || fold.count(*v) > 0).collect();
    // "nondeterministic" is longer than a column.
    let head =
        |v: &Verdict| format!("{:>COLUMN$}", if v.word().len() >= COLUMN { "differs" } else { v.word() });
    let width = WIDTH - shown.len().min(4) * COLUMN;
    let heads: String = shown.iter().take(4).map(head).collect();
    let _ = writeln!(page, "{:<width$}{heads}", "runs");
    for (place, case) in plan.cases.iter().enumerate() {
        let count = |v: &Verdict| fold.verdicts.get(&(place, *v)).copied().unwrap_or(0);
        let counts: String = shown.iter().take(4).map(|v| format!("{:>COLUMN$}", number(count(v)))).collect();
        let name = case.name();
        let mut lines = textwrap::wrap(&name, width.saturating_sub(1)).into_iter();
        let _ = writeln!(page, "{:<width$}{counts}", lines.next().unwrap_or_default());
        for line in lines {
            let _ = writeln!(page, "  {line}");
        }
        for verdict in shown.iter().skip(4).filter(|v| count(v) > 0) {
            let _ = writeln!(page, "  {}: {}", verdict.word(), count(verdict));
        }
    }
}

fn found(page: &mut String, plan: &Plan, fold: &Fold) {
    if fold.violations.is_empty() {
        return;
    }
    let _ = writeln!(page, "\n{:<30}{:>8}{:>10}  first seed", "found", "runs", "promised");
    for (name, tally) in &fold.violations {
        let (seed, case) = tally.first;
        let variant = plan.cases[case].variant.as_ref().map_or(String::new(), |v| format!(" ({v})"));
        let row =
            format!("{name:<30}{:>8}{:>10}  {seed}{variant}", number(tally.runs), number(tally.promised));
        let _ = writeln!(page, "{}", row.chars().take(WIDTH).collect::<String>());
    }
}

fn coverage(page: &mut String, plan: &Plan, fold: &Fold) {
    let all = kinds();
    let unseen: Vec<&str> = all.iter().copied().filter(|name| !fold.events.contains_key(*name)).collect();
    let seen = all.len() - unseen.len();
    let _ = writeln!(
        page,
        "\nreached {seen} of {} kinds of domain events, about {} states of the cluster",
        all.len(),
        fold.states.count()
    );
    if !unseen.is_empty() && fold.runs > 0 {
        wrapped(page, "  ", &format!("never seen: {}", unseen.join(", ")));
    }
    let missed = fold.sometimes_missed(plan);
    if !missed.is_empty() {
        wrapped(page, "", &format!("expected by \"sometimes\", but never reached: {}", missed.join(", ")));
    }
}

fn failing(page: &mut String, plan: &Plan, fold: &Fold) {
    for line in fold.failing.values() {
        let _ = writeln!(page, "\nseed {}: {}", line.seed, line.verdict.word());
        wrapped(page, "  ", &line.why);
        let _ = writeln!(page, "  {}", plan.reproduce(line.seed, line.case));
    }
    let more = fold.runs - fold.count(Verdict::Pass) - fold.failing.len() as u64;
    if more > 0 {
        let _ = writeln!(
            page,
            "\n{more} more runs did not pass; --jsonl FILE writes them all (the first {SHOWN} are shown)"
        );
    }
}

fn foot(page: &mut String, fold: &Fold, about: &About) {
    let done = if fold.runs < about.planned {
        format!("{} of {}", fold.runs, about.planned)
    } else {
        about.planned.to_string()
    };
    let (seconds, wall) = (fold.virtual_ms as f64 / 1e3, about.wall_seconds);
    let _ = writeln!(
        page,
        "\n{done} runs, {seconds:.0} virtual seconds in {wall:.1} s ({:.0}x)",
        seconds / wall.max(1e-9)
    );
    if let Some(why) = about.why().filter(|_| fold.runs < about.planned) {
        let _ = writeln!(page, "{why}: the digest covers only the runs that were made");
    }
    let passed = fold.count(Verdict::Pass);
    for (runs, what) in [
        (fold.passed_with_loss, "lost acknowledged messages"),
        (fold.passed_with_duplicates, "wrote duplicates"),
    ] {
        if runs > 0 {
            wrapped(
                page,
                "",
                &format!("{runs} of the {passed} runs that passed {what}, as the scenario allows"),
            );
        }
    }
    let _ = writeln!(page, "digest of all {}", fold.digest());
}

/// Returns the result of a sweep for CI systems: a case for each variant with its options, failed by the runs that are shown.
pub fn suite(plan: &Plan, fold: &Fold, about: &About, file: String) -> Suite {
    let cases = plan.cases.iter().enumerate().map(|(at, case)| {
        let runs: u64 = fold.verdicts.iter().filter(|((c, _), _)| *c == at).map(|(_, count)| count).sum();
        let failures: Vec<Failure> =
            fold.failing.values().filter(|line| line.case == at).map(|line| failure(plan, line)).collect();
        let passed = fold.verdicts.get(&(at, Verdict::Pass)).copied().unwrap_or(0);
        let outcome = match (runs, failures.is_empty()) {
            (0, _) => Outcome::Skipped("no runs were made".to_owned()),
            (_, true) if passed == runs => Outcome::Passed,
            // Other cases had failures of lower seeds, and only the first few are kept.
            (_, true) => Outcome::Failed(vec![Failure {
                rule: "sweep".to_owned(),
                error: false,
                line: 1,
                message: format!("{} of {runs} runs did not pass", runs - passed),
                detail: String::new(),
                reproduce: String::new(),
            }]),
            (_, false) => Outcome::Failed(failures),
        };
        CiCase { name: format!("{}: {runs} runs", case.name()), seconds: 0.0, line: 1, outcome }
    });
    let mut cases: Vec<CiCase> = cases.collect();
    if about.lacks_runs(fold) {
        cases.push(unfinished(fold, about));
    }
    Suite { name: plan.scenario.clone(), file, seconds: about.wall_seconds, cases }
}

/// Returns a failing test case for the missing runs, whose outcome is unknown.
fn unfinished(fold: &Fold, about: &About) -> CiCase {
    let why = about.why().unwrap_or("the others are in none of the files");
    let failure = Failure {
        rule: "unfinished".to_owned(),
        error: false,
        line: 1,
        message: format!("{} of {} runs were made: {why}", fold.runs, about.planned),
        detail: String::new(),
        reproduce: String::new(),
    };
    let outcome = Outcome::Failed(vec![failure]);
    CiCase { name: "all runs were made".to_owned(), seconds: 0.0, line: 1, outcome }
}

fn failure(plan: &Plan, line: &Line) -> Failure {
    let promised = line.violations.iter().find(|v| v.promised).or(line.violations.first());
    let rule = match (line.verdict, promised) {
        (Verdict::Violation, Some(found)) => found.name.clone(),
        (verdict, _) => verdict.word().to_owned(),
    };
    Failure {
        error: matches!(line.verdict, Verdict::Crash | Verdict::Nondeterministic),
        line: line.place,
        message: format!("seed {}: {rule}", line.seed),
        rule,
        detail: line.why.clone(),
        reproduce: plan.reproduce(line.seed, line.case),
    }
}
