//! The results of `highwater explore` as JSON, as a suite for CI systems, and as pages.

use std::path::{Path, PathBuf};

use account::suite::Suite;
use account::{Check, Remark, Verdict};
use search::explore::findings::Finding;
use search::sweep::failures::SeedList;
use search::sweep::info::SweepInfo;
use search::sweep::words::MAX_SEED_RANGES;
use serde_json::{Map, Value, json};
use sim::runner::{self, RunError, Setup};

use super::{ExploreArgs, Explorer, Totals};
use crate::cli::overview::{self, Group, Overview};
use crate::cli::sweep;
use crate::write::{Kind, Output};

/// One kind of failure, with the files that were written for its first run.
pub(super) struct Reported<'a> {
    pub cause: &'a str,
    pub found: &'a Finding,
    pub reproduce: String,
    pub shrunk: Option<PathBuf>,
    pub page: Option<PathBuf>,
}

/// An exploration that has ended.
pub(super) struct Exploration<'a> {
    pub explorer: &'a Explorer,
    pub totals: &'a Totals,
    pub info: SweepInfo,
    pub findings: Vec<Reported<'a>>,
}

impl Reported<'_> {
    /// Returns a text such as `seeds 5, 8`.
    pub fn seeds(&self) -> String {
        SeedList::from_iter(self.found.seeds.iter().copied()).describe(MAX_SEED_RANGES)
    }
}

impl Exploration<'_> {
    /// Returns the document of `--json`. A key that a sweep has too means the same here.
    pub fn json(&self, args: &ExploreArgs) -> Value {
        let shown = |path: &Option<PathBuf>| path.as_ref().map(|path| path.display().to_string());
        let findings = self.findings.iter().map(|finding| {
            json!({
                "verdict": finding.found.first.verdict.name(),
                "cause": finding.cause,
                "why": finding.found.first.reason,
                "seeds": finding.found.seeds,
                "reproduce": finding.reproduce,
                "shrunk": shown(&finding.shrunk),
                "page": shown(&finding.page),
            })
        });
        let verdicts =
            Verdict::ALL.map(|verdict| (verdict.name().to_owned(), Value::from(self.totals.count(verdict))));

        let mut document = Value::Object(sweep::seed_keys(
            self.info.planned,
            &args.seeds.or_default(),
            args.shard.or_whole(),
        ));
        document["done"] = self.totals.runs.into();
        document["ended"] = sweep::json::ended(self.info.ended).into();
        document["verdicts"] = Value::Object(Map::from_iter(verdicts));
        document["findings"] = findings.collect();
        document
    }

    pub fn verdict(&self) -> Verdict {
        Verdict::of_checks(&self.checks())
    }

    /// Returns a check for each kind of failure, or else one for all runs, and one for the runs that are missing.
    fn checks(&self) -> Vec<Check> {
        const ALL_RUNS: &str = "generated scenarios";
        let failed = |it: &Reported<'_>| Check::new(it.cause, it.found.first.verdict, vec![self.failure(it)]);
        let runs = self.totals.runs;

        let mut checks = Vec::from_iter(self.findings.iter().map(failed));
        if runs == 0 {
            checks.push(Check::unfinished(ALL_RUNS, Verdict::Undecided, "no scenario was run"));
        } else if checks.is_empty() {
            checks.push(Check::held(ALL_RUNS));
        }
        checks.extend(
            self.info.unfinished(runs, &format!("{runs} of {} scenarios were run", self.info.planned)),
        );
        checks
    }

    pub fn suite(&self) -> Suite {
        Suite {
            other_findings: Vec::new(),
            name: "explore".to_owned(),
            file: "explore".to_owned(),
            seconds: self.info.wall_seconds,
            summary: Some(self.totals.result(self.info.planned)),
            checks: self.checks(),
        }
    }

    fn failure(&self, finding: &Reported<'_>) -> Remark {
        let first = &finding.found.first;
        let page = finding.page.as_ref().map_or(String::new(), |page| format!("\nPage: {}", page.display()));
        Remark {
            rule: first.verdict.name().to_owned(),
            error: matches!(first.verdict, Verdict::Crash | Verdict::Nondeterministic),
            file: Some(self.explorer.saved_path(first.seed).display().to_string()),
            line: 1,
            message: format!("{}: {}", finding.seeds(), finding.cause),
            detail: format!("{}{page}", first.reason),
            reproduce: finding.reproduce.clone(),
        }
    }

    pub fn overview(&self) -> Overview {
        let group = |finding: &Reported<'_>| Group {
            title: finding.cause.to_owned(),
            affected: vec![finding.seeds()],
            paragraphs: vec![finding.found.first.reason.clone()],
            runs: vec![overview::Run {
                name: format!("seed {}", finding.found.first.seed),
                page: finding.page.clone(),
                command: finding.reproduce.clone(),
            }],
        };
        Overview {
            title: "Generated scenarios".to_owned(),
            verdict: self.verdict(),
            result: self.totals.result(self.info.planned),
            scope: self.totals.scope(self.explorer, self.info.ended),
            groups: self.findings.iter().map(group).collect(),
            grids: Vec::new(),
        }
    }
}

/// Repeats the first run of a finding, and writes its page. A run that stops on an assertion has none.
pub(super) fn write_page(
    dir: &Path,
    explorer: &Explorer,
    found: &Finding,
) -> Result<Option<PathBuf>, String> {
    let seed = found.first.seed;
    let scenario =
        explorer.parse(seed, found.text.clone())?.variant(None).map_err(|error| error.to_string())?;

    let options =
        Setup { reproduce: explorer.reproduce(seed), ..Setup::new(seed, &explorer.addons).filmed() };
    let run_error = |error: RunError| format!("error: seed {seed}: {error}");
    let mut outcome = match runner::run(&scenario, &options) {
        Err(RunError::Crash(_)) => return Ok(None),
        outcome => outcome.map_err(run_error)?,
    };
    search::investigate(&scenario, &options, &mut outcome, search::Effort::Budgeted).map_err(run_error)?;

    let path = dir.join(explorer.name(seed) + ".html");
    let page = crate::film::render_page(&scenario, &found.text, &[], &mut outcome)?;
    Ok(Some(Output::new(path, Kind::Page).write_numbered(page)?))
}
