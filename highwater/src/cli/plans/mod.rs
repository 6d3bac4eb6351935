//! The search of plans, to which `sweep --max-faults` and `audit` are the two entrances.
//!
//! An entrance loads its files and makes a [`Request`]. From there on, only the options of the search differ.

pub mod accepted;
pub mod args;
mod counter_examples;
mod earlier;
mod levels;
mod searches;
mod show;

use std::path::{Path, PathBuf};

use account::Verdict;
use account::suite::Suite;
use scenario::origin::{Item, ScenarioOrigins};
use search::plans::SearchOptions;
use search::survival::against::Earlier;
use search::survival::answers::Survival;
use search::survival::findings::{Diagnosis, Effort, Inquiry};
use search::survival::report::{AuditCommands, CaseReport, SurvivalReport};
use search::survival::{AcceptedEntries, checks, json, lines};
use search::sweep::plan::Plan;
use search::sweep::pool::{self, StopReason};
use search::sweep::totals::SweepTotals;
use serde_json::Value;
use sim::runner::{self, Checkpoint, RunError};

use self::args::PlanArgs;
use self::levels::{EarlyEnd, LevelRunner};
use self::searches::{CaseError, Searches};
use super::forecast::Forecast;
use super::groups::reports::ReportArgs;
use super::groups::seeds::ManySeeds;
use super::input::Input;
use super::sweep::{self, RunWriter};
use super::{out, overview, pages};
use crate::write::Readers;
use crate::{Error, ErrorKind};

/// The number of plans is unknown, so the forecast is for runs without end. With a budget, it is silent on their time.
const FORECAST_BUDGET_SECONDS: f64 = 3600.0;

/// A search, as either command asks for it.
pub struct Request<'a> {
    pub sweep: &'a Plan,
    /// One for each case of the sweep.
    pub files: Vec<CaseFiles<'a>>,
    /// The files that no output may replace.
    pub reads: &'a [&'a Path],
    /// Loads the argument of `--against` as the command has loaded its own.
    pub load_earlier: &'a dyn Fn(&Path) -> Result<Plan, String>,
    pub plans: &'a PlanArgs,
    pub options: SearchOptions,
    pub seeds: &'a ManySeeds,
    pub stops_at_finding: bool,
    pub merge: &'a [PathBuf],
    pub reports: &'a ReportArgs,
    pub jsonl: Option<&'a Path>,
    pub html: Option<&'a Path>,
    /// The options that choose the nodes, for the command of a counter-example.
    pub kafka_arguments: String,
    pub commands: AuditCommands,
}

/// Where a case comes from.
pub struct CaseFiles<'a> {
    pub input: &'a Input,
    /// The user's file that defines the cluster.
    pub path: &'a Path,
    /// The places in the user's files, if they were imported.
    pub imported: Option<&'a ::import::Origins>,
    pub accepted: AcceptedEntries,
}

/// A request that is ready to run.
struct Search<'a> {
    request: &'a Request<'a>,
    searches: Searches<'a>,
    /// The earlier version of each case, if it has one.
    earlier: Vec<Option<Earlier>>,
    jobs: usize,
    /// Returns the seconds since the start of the command, all of which count against the budget.
    elapsed: &'a dyn Fn() -> f64,
}

/// Tries the plans, or merges the shards that did, and reports. Returns the exit code.
pub fn search(request: &Request<'_>) -> Result<u8, String> {
    let ci = &request.reports.ci;
    let elapsed = runner::stopwatch();
    let search = match Search::prepare(request, &elapsed) {
        Ok(search) => search,
        Err(errors) => {
            let refusal = |CaseError { case, message }| {
                (request.files[case].input.argument.clone(), Error::new(ErrorKind::Invalid, message))
            };
            let refusals = Vec::from_iter(errors.into_iter().map(refusal));
            return Ok(ci.report_all_invalid(request.reads, &refusals, request.has_json_on_stdout()));
        }
    };
    let mut report = SurvivalReport {
        sweep: request.sweep,
        totals: SweepTotals::default(),
        survival: search.searches.unanswered(request.plans.depth()),
        cases: Vec::new(),
        ended: StopReason::Done,
        wall_seconds: 0.0,
    };

    // The results from before an error are still reported.
    let mut error = None;
    let mut unmade = None;
    if request.merge.is_empty() {
        match search.run(&mut report) {
            Ok(()) => {}
            Err(EarlyEnd::Stop(reason)) => report.ended = reason,
            Err(EarlyEnd::System(message)) => error = Some(message),
            Err(EarlyEnd::Search(CaseError { case, message })) => {
                let path = request.files[case].path.display().to_string();
                unmade = Some(Suite::of_invalid_scenario(&path, &message, None));
                error = Some(message);
            }
        }
        if let Some(message) = error.as_ref().filter(|_| report.totals.runs == 0) {
            return ci.write(unmade.as_slice(), request.has_json_on_stdout()).and(Err(message.clone()));
        }
        report.ended = if error.is_some() { StopReason::Stopped } else { report.ended };
    } else {
        let search_of = |seed, case| search.searches.of(seed, case).ok();
        let (merged, gap) = match lines::merge(request.sweep, request.merge, &mut report.survival, &search_of)
        {
            Ok(merged) => merged,
            Err(error) => {
                let message = sweep::merge_refusal(request.merge, &error);
                return Ok(ci.report_error(request.reads[0], &message, request.has_json_on_stdout()));
            }
        };
        sweep::note_repeated(merged.repeated);
        report.totals = merged.totals;
        let gap = gap.filter(|_| report.totals.worst() != Verdict::Nondeterministic);
        error = gap.map(|gap| {
            format!("error: {gap}\n  = help: run each shard to its end (--shard), and merge again")
        });
    }

    let written = search.write_outputs(&mut report, unmade);
    error.map_or(written, Err)
}

impl Request<'_> {
    fn has_lines_on_stdout(&self) -> bool {
        self.jsonl == Some(Path::new("-"))
    }

    fn has_json_on_stdout(&self) -> bool {
        self.reports.json || self.has_lines_on_stdout()
    }

    /// Returns true for a shard that leaves files and explanations to the merge. Hundreds of shards would each make
    /// their own.
    fn will_be_merged(&self) -> bool {
        self.sweep.shard.1 > 1
            && self.jsonl.is_some()
            && self.html.is_none()
            && self.plans.plans_dir.is_none()
    }
}

impl<'a> Search<'a> {
    /// Refuses what cannot be searched, and searches the earlier version.
    fn prepare(request: &'a Request<'a>, elapsed: &'a dyn Fn() -> f64) -> Result<Search<'a>, Vec<CaseError>> {
        let sweep = request.sweep;
        let refuse = |message| vec![CaseError { case: 0, message }];
        sweep::check_one_stdout(request.reports.json, request.has_lines_on_stdout()).map_err(refuse)?;
        counter_examples::prepare(request.plans).map_err(refuse)?;

        let has_own_clients = !request.options.is_audit();
        for (index, case) in sweep.cases.iter().enumerate().filter(|_| has_own_clients) {
            // Even a merge runs the scenario, to prepare its counter-examples.
            let refuse =
                |error| vec![CaseError { case: index, message: format!("error: {}", RunError::from(error)) }];
            case.addons.check_allowed(&case.scenario).map_err(refuse)?;
        }
        if has_own_clients
            && sweep.cases.iter().any(|case| !Checkpoint::can_continue(&case.scenario, &case.addons))
        {
            out::eprintln(
                "note: with programs or Apache Kafka, each plan is a whole run, and a few runs prepare the search\n  \
                 = help: one fault takes dozens of runs, and two take thousands; --faults and --budget limit them",
            );
        }

        let against = request.plans.against.as_ref();
        let stored = against.map(|path| earlier::read(request, path)).transpose().map_err(refuse)?;
        let searches = Searches::new(sweep, request.options.clone())?;
        let forecast = searches.of_first_seed.iter().fold(Forecast::default(), |forecast, search| {
            forecast.on(&search.addons).runs_like(search.sample(), search.seed, u64::MAX)
        });
        let jobs = forecast.admit(request.seeds.threads(), Some(FORECAST_BUDGET_SECONDS)).map_err(refuse)?;

        let mut search = Search { request, searches, earlier: vec![None; sweep.cases.len()], jobs, elapsed };
        if let Some(version) = stored {
            search.earlier = version.for_each_case(&search).map_err(refuse)?;
        }
        Ok(search)
    }

    fn run(&self, report: &mut SurvivalReport<'_>) -> Result<(), EarlyEnd> {
        let request = self.request;
        let lines = RunWriter::open(request.jsonl, Readers::Usual, false, request.sweep, 0)
            .map_err(EarlyEnd::System)?;
        // An accepted harm, or one that the earlier version had, must not end the search.
        let has_finding = |survival: &Survival, case| {
            request.stops_at_finding
                && self.diagnose(survival, case, Effort::None).is_ok_and(|it| it.count() > 0)
        };
        let SurvivalReport { totals, survival, .. } = report;
        let (searches, lines) = (&self.searches, Some(lines));
        LevelRunner {
            search: self,
            searches,
            version: "",
            has_finding: &has_finding,
            lines,
            totals,
            survival,
        }
        .run()
    }

    fn diagnose(&self, survival: &Survival, case: usize, effort: Effort) -> Result<Diagnosis, String> {
        let files = &self.request.files[case];
        let own = ScenarioOrigins::new(&files.input.file);
        let inquiry = Inquiry {
            search_of: &|seed| self.searches.of(seed, case),
            search: self.searches.of_first_seed[case].clone(),
            origins: &|item: &Item| files.imported.map_or_else(|| own.of(item), |origins| origins.of(item)),
            accepted: &files.accepted,
            earlier: self.earlier[case].as_ref(),
            effort,
            jobs: self.jobs,
        };
        Diagnosis::new(&survival.cases[case], &inquiry).map_err(|error| error.to_string())
    }

    /// Returns the further runs that are worth making, once the search has ended.
    fn effort(&self, ended: StopReason) -> Effort {
        let request = self.request;
        let is_out_of_time = request.seeds.budget.is_some_and(|budget| (self.elapsed)() >= budget);
        let is_slow = self.searches.of_first_seed.iter().any(|it| request.options.clones && !it.can_clone());
        if request.will_be_merged() {
            Effort::None
        } else if is_out_of_time || is_slow || pool::interrupted() || ended == StopReason::OutputClosed {
            Effort::CounterExamples
        } else {
            Effort::Fixes
        }
    }

    /// Writes the counter-examples and all reports, and returns the exit code. `unmade` is the suite of a search that
    /// could not go on.
    fn write_outputs(&self, report: &mut SurvivalReport<'_>, unmade: Option<Suite>) -> Result<u8, String> {
        let request = self.request;
        let mut pages = Vec::new();
        let mut saved = Ok(());
        for (case, files) in request.files.iter().enumerate() {
            let mut own = CaseReport {
                search: self.searches.of_first_seed[case].clone(),
                file: files.path.display().to_string(),
                diagnosis: self.diagnose(&report.survival, case, self.effort(report.ended))?,
                accepted: files.accepted.clone(),
                earlier: self.earlier[case].clone(),
                commands: request.commands.clone(),
            };
            saved = saved.and(counter_examples::save_all(request, &mut own, &mut pages));
            report.cases.push(own);
        }
        report.ended = sweep::unless_interrupted(report.ended);
        report.wall_seconds = (self.elapsed)();

        let mut suites = checks::suites(report);
        suites.extend(unmade);
        let verdict = Verdict::of_suites(&suites);
        if request.reports.json {
            let document = match report.is_audit() {
                true => report.audit_json(verdict),
                false => sweep_json(report, &suites, request.html.map(|_| &pages[..])),
            };
            out::json(&format!("{document}\n"));
        }

        let save = |dir| overview::plans::overview(report, verdict).save(dir);
        let index = request.html.map(save).transpose();
        let list = pages::list(&pages, index.as_ref().ok().and_then(Option::as_deref));
        let summary = show::page(report, request.reports.verbosity.level(), &list, verdict);
        let code = sweep::publish(request.reports, request.jsonl, &summary, &pages, suites)?;
        saved.and(index).and(Ok(code))
    }
}

fn sweep_json(report: &SurvivalReport<'_>, suites: &[Suite], pages: Option<&[pages::Page]>) -> Value {
    let mut document = sweep::head(report.sweep, &report.info());
    let totals = sweep::json::tail(report.sweep, &report.totals, &report.info());
    document.extend(json::with_answers(report, totals));
    document.extend(sweep::json::verdict_keys(suites));
    if let Some(pages) = pages {
        document.insert("pages".to_owned(), pages.iter().map(|page| page.to_json(report.sweep)).collect());
    }
    Value::Object(document)
}
