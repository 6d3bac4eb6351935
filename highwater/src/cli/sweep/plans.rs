//! `highwater sweep --max-faults`: tries every plan of a few faults, or merges the shards that did, and reports.

use std::path::Path;

use account::Verdict;
use reports::ci::{self, Suite};
use search::survival::report::SurvivalReport;
use search::survival::{checks, json, lines};
use search::sweep::merge::MergeError;
use search::sweep::plan::Plan;
use search::sweep::pool::StopReason;
use search::sweep::totals::SweepTotals;
use serde_json::Value;
use sim::runner::{self, Checkpoint, RunError};

use super::levels::{EarlyEnd, LevelRunner};
use super::searches::{CaseError, Searches};
use super::{RunWriter, SweepArgs, counter_examples, input_of};
use crate::cli::forecast::Forecast;
use crate::cli::input::Input;
use crate::cli::sweep_inputs::Refusals;
use crate::cli::{out, overview, pages};
use crate::write::Readers;
use crate::{Error, ErrorKind};

/// The number of plans is unknown, so the forecast is for runs without end. With a budget, it is silent on their time.
const FORECAST_BUDGET_SECONDS: f64 = 3600.0;

/// Returns the exit code. `reads` are the files that no output may replace.
pub fn sweep(
    args: &SweepArgs,
    files: &[Input],
    reads: &[&Path],
    sweep: &Plan,
    max_faults: u32,
) -> Result<u8, String> {
    let elapsed = runner::stopwatch();
    let (searches, jobs) = match prepare(args, files, sweep) {
        Ok(prepared) => prepared,
        Err(refusals) => {
            return Ok(args.reports.ci.report_all_invalid(reads, &refusals, super::json_on_stdout(args)));
        }
    };
    let mut report = SurvivalReport {
        sweep,
        totals: SweepTotals::default(),
        survival: searches.unanswered(max_faults),
        examples: Vec::new(),
        ended: StopReason::Done,
        wall_seconds: 0.0,
    };

    // The results from before an error are still reported.
    let mut error = None;
    let mut unmade = None;
    if args.merge.is_empty() {
        let lines = RunWriter::open(args.jsonl.as_deref(), Readers::Usual, false, sweep, 0)?;
        let SurvivalReport { totals, survival, .. } = &mut report;
        let levels =
            LevelRunner { args, searches: &searches, jobs, elapsed: &elapsed, lines, totals, survival };
        match levels.run() {
            Ok(()) => {}
            Err(EarlyEnd::Stop(reason)) => report.ended = reason,
            Err(EarlyEnd::System(message)) => error = Some(message),
            Err(EarlyEnd::Search(CaseError { case, message })) => {
                let path = input_of(files, &sweep.cases[case]).file.path.display().to_string();
                unmade = Some(Suite::of_invalid_scenario(&path, &message, None));
                if report.totals.runs == 0 {
                    return args
                        .reports
                        .ci
                        .write(unmade.as_slice(), super::json_on_stdout(args))
                        .and(Err(message));
                }
                error = Some(message);
            }
        }
        if error.is_some() {
            report.ended = StopReason::Stopped;
        }
    } else {
        match merge(args, &mut report) {
            Ok(gap) => error = gap,
            Err(error) => return Ok(super::refuse_merge(args, &error)),
        }
    }
    report.wall_seconds = elapsed();

    let written = write_outputs(args, files, &searches, &mut report, unmade);
    error.map_or(written, Err)
}

/// Refuses what cannot be searched. Also returns the number of parallel runs.
fn prepare<'a>(
    args: &SweepArgs,
    files: &[Input],
    sweep: &'a Plan,
) -> Result<(Searches<'a>, usize), Refusals> {
    let refusal = |CaseError { case, message }| {
        (input_of(files, &sweep.cases[case]).argument.clone(), Error::new(ErrorKind::Invalid, message))
    };
    let refuse = |message| vec![refusal(CaseError { case: 0, message })];
    super::check_one_stdout(args.reports.json, args.jsonl.as_deref() == Some(Path::new("-")))
        .map_err(refuse)?;
    counter_examples::prepare(args).map_err(refuse)?;

    let mut forecast = Forecast::default();
    for (index, case) in sweep.cases.iter().enumerate() {
        // Even a merge runs the scenario, to prepare its counter-examples.
        case.scenario.check_programs_allowed().map_err(|error| {
            vec![refusal(CaseError { case: index, message: format!("error: {}", RunError::from(error)) })]
        })?;
        forecast = forecast.runs_like(&case.scenario, sweep.seeds.first(), u64::MAX);
    }
    let jobs = forecast.admit(args.seeds.threads(), Some(FORECAST_BUDGET_SECONDS)).map_err(refuse)?;

    if sweep.cases.iter().any(|case| !Checkpoint::can_continue(&case.scenario)) {
        out::eprintln(
            "note: with programs or Apache Kafka, each plan is a whole run, and a few runs prepare the search\n  \
             = help: one fault takes dozens of runs, and two take thousands; --faults and --budget limit them",
        );
    }
    let searches = Searches::new(sweep, args.plans.options())
        .map_err(|errors| Refusals::from_iter(errors.into_iter().map(refusal)))?;
    Ok((searches, jobs))
}

/// Reads the files of the shards. If plans are missing, returns the error that follows the report.
fn merge(args: &SweepArgs, report: &mut SurvivalReport) -> Result<Option<String>, MergeError> {
    let (merged, gap) = lines::merge(report.sweep, &args.merge, &mut report.survival)?;
    super::note_repeated(merged.repeated);
    report.totals = merged.totals;

    let gap = gap.filter(|_| report.totals.worst() != Verdict::Nondeterministic);
    Ok(gap.map(|gap| format!("error: {gap}\n  = help: run each shard to its end (--shard), and merge again")))
}

/// Writes the counter-examples and all reports, and returns the exit code. `unmade` is the suite of a search that could
/// not go on.
fn write_outputs(
    args: &SweepArgs,
    files: &[Input],
    searches: &Searches,
    report: &mut SurvivalReport,
    unmade: Option<Suite>,
) -> Result<u8, String> {
    report.examples = report.survival.counter_examples();
    let mut pages = Vec::new();
    let mut saved = Ok(());
    if counter_examples::are_wanted(args, report.sweep) {
        for example in &mut report.examples {
            let page = counter_examples::save(args, files, searches, example);
            saved = saved.and(page.map(|page| pages.extend(page)));
        }
    }

    report.ended = super::unless_interrupted(report.ended);

    let file = super::first_path(files);
    let mut suites = checks::suites(report, &file);
    suites.extend(unmade);
    let verdict = ci::verdict(&suites);

    if args.reports.json {
        let mut document = super::head(report.sweep, &report.info());
        document.extend(json::tail(report));
        document.extend(search::sweep::json::verdict_keys(&suites));
        if args.html.is_some() {
            document
                .insert("pages".to_owned(), pages.iter().map(|page| page.to_json(report.sweep)).collect());
        }
        out::json(&(Value::Object(document).to_string() + "\n"));
    }

    let save = |dir| overview::plans::overview(report, &pages, verdict).save(dir);
    let index = args.html.as_deref().map(save).transpose();
    let list = pages::list(&pages, index.as_ref().ok().and_then(Option::as_deref));
    let summary = report.page(args.reports.verbosity.level(), &list, &file, verdict);
    let code = super::publish(args, &summary, &pages, suites)?;
    saved.and(index).and(Ok(code))
}
