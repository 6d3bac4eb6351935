//! Repeats some of the failed runs of a sweep, to explain them and to write the HTML pages of `--html`.

use std::path::{Path, PathBuf};

use account::RunReport;
use account::suite::Suite;
use scenario::Scenario;
use search::sweep::explanation::Reruns;
use search::sweep::plan::Plan;
use search::sweep::pool;
use search::sweep::totals::SweepTotals;
use serde_json::{Value, json};
use sim::runner::{self, Addons, Outcome, RunError, Setup};
use wire::sorted::SortedSet;

use super::groups::changes::Changes;
use super::input::Input;
pub use crate::film::render_page;
use crate::write::{Kind, Output};

/// The most kinds of failure of one scenario that are repeated only to explain them.
const MAX_KINDS_EXPLAINED: usize = 10;

/// A failed run and its page.
pub struct Page {
    pub seed: u64,
    pub case: usize,
    /// The command that reproduces the run, which also identifies it in reports.
    pub reproduce: String,
    /// The path of the page, or the reason why there is none.
    pub file: Result<PathBuf, String>,
    /// `None` if the run stops on an assertion.
    pub report: Option<RunReport>,
}

/// Creates the directory for the pages before the first run.
pub fn prepare(dir: &Path) -> Result<(), String> {
    std::fs::create_dir_all(dir).map_err(|error| {
        format!(
            "error: --html {}: {error}\n  = help: choose a new directory, or one that is used for these pages",
            dir.display()
        )
    })
}

/// Writes pages for at most `limit` failed runs of each scenario. Each kind of failure gets one before any gets a second.
pub fn write(
    dir: &Path,
    limit: usize,
    (inputs, changes): (&[Input], &Changes),
    plan: &Plan,
    totals: &SweepTotals,
) -> Result<Vec<Page>, String> {
    let mut names = SortedSet::new();
    let page = |(seed, index): (u64, usize)| {
        let name = name(plan, seed, index, &mut names);
        let case = &plan.cases[index];
        let input = &inputs[case.member.as_ref().map_or(0, |member| member.index)];
        let set = input.overrides(&[changes.edits.overrides.as_slice(), &case.cell].concat());
        let applied = changes.apply(&input.file, case.variant.as_deref(), &set);
        let (scenario, set) = applied.map_err(|error| error.to_string())?;
        let reproduce = plan.reproduce(seed, index);
        PageRun {
            scenario: &scenario,
            addons: &case.addons,
            text: &input.file.text,
            set: &set,
            seed,
            case: index,
            reproduce,
        }
        .write(dir.join(name))
    };
    totals.by_scenario(plan).into_iter().flat_map(|(_, own)| own.failures.examples(limit)).map(page).collect()
}

/// A run that gets a page.
pub struct PageRun<'a> {
    pub scenario: &'a Scenario,
    pub addons: &'a Addons,
    /// The text of the scenario's file, and the overrides that were applied to it.
    pub text: &'a str,
    pub set: &'a [String],
    pub seed: u64,
    pub case: usize,
    pub reproduce: String,
}

impl PageRun<'_> {
    /// Repeats the run with a film, and writes the page.
    pub fn write(self, path: PathBuf) -> Result<Page, String> {
        let PageRun { scenario, addons, text, set, seed, case, reproduce } = self;
        let options = Setup { reproduce: reproduce.clone(), ..Setup::new(seed, addons).filmed() };
        let (file, report) = match investigated(scenario, &options) {
            Err(RunError::Crash(_)) => (Err("a run that stops on an assertion has no film".to_owned()), None),
            Err(error) => return Err(format!("error: seed {seed}: {error}")),
            Ok(mut outcome) => {
                let page = render_page(scenario, text, set, &mut outcome)?;
                (Ok(Output::new(path, Kind::Page).write_numbered(page)?), Some(outcome.report))
            }
        };
        Ok(Page { seed, case, reproduce, file, report })
    }
}

/// Makes a run, and the reruns that show the causes and fixes of its findings.
fn investigated(scenario: &Scenario, options: &Setup) -> Result<Outcome, RunError> {
    let mut outcome = runner::run(scenario, options)?;
    search::investigate(scenario, options, &mut outcome, search::Effort::Budgeted)?;
    Ok(outcome)
}

/// Repeats a run that gets no page, only to explain it. Skips scenarios with programs or on Apache Kafka, which are slow,
/// and all runs after ^C. Errors are ignored: the sweep already has this run's verdict, and only the explanation is lost.
pub fn explain(scenario: &Scenario, addons: &Addons, seed: u64, reproduce: String) -> Option<RunReport> {
    // `programs` omits those that a swarm draws, so check the flag that allows them too.
    let has_programs = scenario.programs().next().is_some() || !addons.allow_flag(scenario).is_empty();
    let is_expensive = has_programs || addons.distribution().is_some();
    if is_expensive || pool::interrupted() {
        return None;
    }

    let options = Setup { reproduce, ..Setup::new(seed, addons) };
    Some(investigated(scenario, &options).ok()?.report)
}

/// Returns the reports of the pages, and of the first run of each of the first `limit` kinds of failure, of which
/// each scenario has at most [`MAX_KINDS_EXPLAINED`].
pub fn reruns(plan: &Plan, totals: &SweepTotals, pages: &[Page], limit: usize) -> Reruns {
    let mut reruns: Reruns =
        pages.iter().filter_map(|page| Some(((page.seed, page.case), page.report.clone()?))).collect();

    let mut of_groups = Vec::new();
    let mut behind_invariants = Vec::new();
    for (_, own) in totals.by_scenario(plan) {
        let groups = own.failures.groups();
        let room = MAX_KINDS_EXPLAINED.saturating_sub(groups.len());
        let failed =
            groups.into_iter().take(MAX_KINDS_EXPLAINED).filter(|group| group.first.verdict.is_failure());
        of_groups.extend(failed.map(|group| (group.first.seed, group.first.case)));
        behind_invariants.extend(own.first_runs_behind_invariants().into_iter().take(room));
    }

    // The groups come first, since the terminal shows only those.
    for (seed, case) in of_groups.into_iter().chain(behind_invariants).take(limit) {
        if !reruns.contains_key(&(seed, case))
            && let Some(report) = explain(
                &plan.cases[case].scenario,
                &plan.cases[case].addons,
                seed,
                plan.reproduce(seed, case),
            )
        {
            reruns.insert((seed, case), report);
        }
    }
    reruns
}

/// Returns a file name such as `orders-seed-17.html`, with the name of the case if its scenario has several.
fn name(plan: &Plan, seed: u64, index: usize, taken: &mut SortedSet<String>) -> String {
    let case = &plan.cases[index];
    let mut name = format!("{}-seed-{seed}", plain_name(&case.scenario.name));
    if plan.cases.iter().filter(|other| other.member == case.member).count() > 1 {
        name.extend(["-", &plain_name(&case.name())]);
        name.truncate(120);
    }
    if !taken.insert(name.clone()) {
        name.push_str(&format!("-case-{}", index + 1));
        taken.insert(name.clone());
    }
    name + ".html"
}

/// Returns a text as ASCII words with hyphens between them, for the name of a file.
pub fn plain_name(text: &str) -> String {
    let chars = text.chars().map(|c| if c.is_ascii_alphanumeric() || c == '.' { c } else { '-' });
    chars.collect::<String>().split('-').filter(|word| !word.is_empty()).collect::<Vec<_>>().join("-")
}

impl Page {
    fn describe(&self) -> String {
        self.file.as_ref().map_or_else(|error| format!("no page: {error}"), |file| file.display().to_string())
    }

    /// Returns the page's entry in the JSON document.
    pub fn to_json(&self, plan: &Plan) -> Value {
        let case = &plan.cases[self.case];
        let file = self.file.as_ref().ok().map(|file| file.display().to_string());
        let mut entry =
            json!({ "seed": self.seed, "variant": case.variant, "matrix": case.matrix, "file": file });
        if let Some(name) = case.member_name() {
            entry["scenario"] = name.into();
        }
        entry
    }
}

/// Renders the list of pages for the terminal.
pub fn list(pages: &[Page], overview: Option<&Path>) -> String {
    if pages.is_empty() && overview.is_none() {
        return String::new();
    }
    let rows: String =
        pages.iter().map(|page| format!("  seed {}: {}\n", page.seed, page.describe())).collect();
    let overview = overview.map_or(String::new(), |path| format!("  overview: {}\n", path.display()));
    format!("\npages for a browser\n{overview}{rows}")
}

/// Adds the path of each page to the corresponding failure in the CI report.
pub fn link_from_failures(pages: &[Page], suite: &mut Suite) {
    let failed = suite.checks.iter_mut().filter(|check| check.verdict != account::Verdict::Pass);
    for remark in failed.flat_map(|check| &mut check.remarks) {
        let page = pages.iter().find(|page| page.reproduce == remark.reproduce);
        if let Some(file) = page.and_then(|page| page.file.as_ref().ok()) {
            remark.detail = format!("{}\nPage: {}", remark.detail.trim_end(), file.display());
        }
    }
}
