//! Writes the result of a test to the terminal, as JSON, as pages and for CI systems.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use reports::terminal::Verbosity;
use scenario::Scenario;
use search::sweep::summary::RunSummary;
use search::sweep::totals::SweepTotals;
use serde_json::{Map, Value};

use super::args::TestArgs;
use super::summary::Summary;
use crate::cli::groups::changes::Changes;
use crate::cli::input::{Input, Stored};
use crate::cli::pages::{self, Page};
use crate::cli::sweep::{self, RunWriter};
use crate::cli::{out, overview};
use service_test::runs::Executor;

/// The most failures that get a page, each of which repeats its run several times.
const MAX_PAGES: usize = 10;

/// Writes all reports, and returns the exit code.
pub fn write(
    args: &TestArgs,
    summary: &Summary<'_>,
    executor: &Executor,
    mut lines: RunWriter,
) -> Result<u8, String> {
    // A page repeats its run, and the scenarios of a merge could name any command.
    let dir = args.html.as_ref().filter(|_| args.merge.is_empty());
    let pages = dir.map_or(Ok(Vec::new()), |dir| write_pages(dir, summary, executor));
    let (pages, page_error) = pages.map_or_else(|error| (Vec::new(), Err(error)), |pages| (pages, Ok(())));
    let lines_error = lines.finish();
    lines.end(json_tail(args, summary, &pages));

    let index = args.html.as_ref().map(|dir| save_overview(dir, summary, &pages)).transpose();
    let mut text = text(args.reports.verbosity.level(), summary);
    if !args.reports.verbosity.quiet {
        text += &pages::list(&pages, index.as_ref().ok().and_then(Option::as_deref));
    }
    if !args.json_on_stdout() {
        out::plain(&text);
    } else if !args.reports.json {
        out::eprintln(&account::plain::sanitize(&text));
    }

    let mut suite = summary.suite();
    pages::link_from_failures(&pages, &mut suite);
    let code = args.reports.ci.write(&[suite], args.json_on_stdout())?;
    lines_error.and(page_error).and(index).and(Ok(code))
}

/// Returns the seeds of the saved failures.
pub(super) fn failed_seeds(summary: &Summary<'_>) -> Vec<u64> {
    summary.failures().iter().flat_map(|(_, saved)| saved.iter().map(|saved| saved.seed)).collect()
}

/// Returns the scenario file of the first failure.
pub(super) fn first_file(summary: &Summary<'_>) -> Option<String> {
    failed_seeds(summary).into_iter().find_map(|seed| summary.plan_of(seed)).map(|plan| plan.scenario)
}

fn write_pages(dir: &Path, summary: &Summary<'_>, executor: &Executor) -> Result<Vec<Page>, String> {
    let mut pages = Vec::new();
    for seed in failed_seeds(summary).into_iter().take(MAX_PAGES) {
        let Some(mut plan) = summary.plan_of(seed) else { continue };
        let text = summary.results.saved[&seed].scenario.clone();
        let (file, scenario) =
            executor.parse(plan.scenario.as_ref(), text).map_err(|error| format!("error: {error}"))?;
        // Pages add the seed to this name.
        plan.cases[0].scenario = Arc::new(Scenario { name: summary.setup.options.name.clone(), ..scenario });
        let mut totals = SweepTotals::default();
        totals.add(&plan, &RunSummary::failed(0, seed, account::Verdict::Violation, String::new()));
        let input = Input {
            argument: file.path.clone(),
            file,
            stored: Stored::Nothing,
            addons: executor.addons().clone(),
        };
        pages.extend(pages::write(dir, 1, (&[input], &Changes::default()), &plan, &totals)?);
    }
    Ok(pages)
}

fn json_tail(args: &TestArgs, summary: &Summary<'_>, pages: &[Page]) -> Map<String, Value> {
    let mut tail = sweep::json::tail(summary.plan, &summary.results.totals, &summary.info);
    tail.extend(sweep::json::verdict_keys(&[summary.suite()]));
    for violation in tail["violations"].as_array_mut().into_iter().flatten() {
        let first = &mut violation["first"];
        first["reproduce"] = first["seed"].as_u64().and_then(|seed| summary.reproduce(seed)).into();
    }
    if args.html.is_some() {
        tail.insert("pages".to_owned(), pages.iter().map(|page| page.to_json(summary.plan)).collect());
    }
    tail.insert("file".to_owned(), first_file(summary).into());
    tail.insert("warnings".to_owned(), summary.warnings_json());
    tail.insert("options_file".to_owned(), args.options.as_ref().map(|path| path.to_string_lossy()).into());
    tail.insert("test".to_owned(), summary.to_json());
    tail
}

fn text(verbosity: Verbosity, summary: &Summary<'_>) -> String {
    let mut text = summary.warnings(verbosity == Verbosity::Verbose);
    for (group, saved) in summary.failures() {
        if verbosity == Verbosity::Verbose {
            for report in saved.iter().filter_map(|saved| saved.report.as_ref()) {
                let styled = reports::terminal::render_with_width(report, out::width());
                text += &anstream::adapter::strip_str(&styled).to_string();
            }
        }
        match verbosity {
            Verbosity::Quiet => {
                text.extend(
                    saved
                        .iter()
                        .filter_map(|saved| summary.reproduce(saved.seed))
                        .map(|command| command + "\n"),
                );
            }
            _ => text += &summary.failure(group, &saved),
        }
    }
    text + &summary.footer()
}

fn save_overview(dir: &Path, summary: &Summary<'_>, pages: &[Page]) -> Result<PathBuf, String> {
    let suites = [summary.suite()];
    let totals = &summary.results.totals;
    let reruns = pages::reruns(summary.plan, totals, pages, 0);
    let mut overview =
        overview::sweep::overview(summary.plan, totals, &summary.info, pages, &reruns, &suites);
    overview.title = format!("Test of {}: {}", summary.setup.options.name, summary.results.basis.promise);
    summary.label_ledger(&mut overview.scope);
    overview.scope.extend(summary.scope());
    for (group, (_, saved)) in overview.groups.iter_mut().zip(summary.failures()) {
        if let Some(first) = saved.first() {
            let claim = std::mem::replace(&mut group.title, first.title());
            group.paragraphs.insert(0, claim);
        }
        let run = |seed: u64| {
            let page = pages.iter().find(|page| page.seed == seed).and_then(|page| page.file.clone().ok());
            Some(overview::Run { name: format!("seed {seed}"), page, command: summary.reproduce(seed)? })
        };
        group.runs = saved.iter().filter_map(|saved| run(saved.seed)).collect();
    }
    overview.save(dir)
}
