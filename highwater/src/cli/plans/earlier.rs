//! The earlier version of `--against`: a stored result, or files that are searched first.

use std::path::Path;

use account::plain::counted;
use search::survival::against::Earlier;
use search::survival::json::BASELINE_KEY;
use search::sweep::plan::Plan;
use search::sweep::pool::StopReason;
use search::sweep::totals::SweepTotals;
use serde_json::Value;
use user_files::InputKind;

use super::levels::{EarlyEnd, LevelRunner};
use super::searches::Searches;
use super::{Request, Search};
use crate::cli::out;

pub struct EarlierVersion<'a> {
    path: &'a Path,
    content: Content,
}

enum Content {
    Stored(Vec<Earlier>),
    Files(Plan),
}

fn refusal(path: &Path, problem: &str, help: &str) -> String {
    format!("error: --against {}: {problem}\n  = help: {help}", path.display())
}

/// Loads the earlier version, and refuses one that cannot be compared.
pub fn read<'a>(request: &Request<'_>, path: &'a Path) -> Result<EarlierVersion<'a>, String> {
    let content = match result_in(path) {
        Some(result) => Content::Stored(stored_cases(request, path, &result)?),
        None => Content::Files((request.load_earlier)(path).map_err(|error| of_earlier(path, &error))?),
    };
    Ok(EarlierVersion { path, content })
}

/// The GitHub action knows these words, and those for a file without an earlier version.
fn of_earlier(path: &Path, error: &str) -> String {
    format!("{error}\n  = note: this is the earlier version, --against {}", path.display())
}

/// Returns the document in a file, if it is the output of `--json`. A pipe can be read only once, so it is never one.
fn result_in(path: &Path) -> Option<Value> {
    let text = path.is_file().then(|| user_files::read(path, InputKind::History).ok())??;
    let document: Value = serde_json::from_str(&text).ok()?;
    ["verdict", "planned"].iter().all(|key| document.get(key).is_some()).then_some(document)
}

fn stored_cases(request: &Request<'_>, path: &Path, result: &Value) -> Result<Vec<Earlier>, String> {
    const HELP: &str =
        "store the output of this same command with --json, or give the earlier files themselves";
    let parse = |text: &Value| serde_json::from_str::<Earlier>(text.as_str()?).ok();
    let cases =
        result[BASELINE_KEY].as_array().and_then(|all| all.iter().map(parse).collect::<Option<Vec<_>>>());
    let cases =
        cases.ok_or_else(|| refusal(path, "this result does not say what each kind of fault harms", HELP))?;

    // A harm that the earlier search could not find would seem to be new.
    let options = request.options.identity();
    let depth = request.plans.depth();
    for case in &cases {
        if case.options != options {
            let problem = format!("it is the result of `{}`, and this is `{options}`", case.options);
            return Err(refusal(path, &problem, HELP));
        }
        if case.complete_faults < Some(depth) {
            let problem = format!("it has not tried all plans of {}", counted(depth.into(), "fault"));
            return Err(refusal(path, &problem, HELP));
        }
    }
    Ok(cases)
}

impl EarlierVersion<'_> {
    /// Returns what each case of the search is compared with. A new variant or file is judged on its own.
    pub fn for_each_case(self, search: &Search<'_>) -> Result<Vec<Option<Earlier>>, String> {
        let cases = &search.request.sweep.cases;
        let keys = Vec::from_iter(cases.iter().map(|case| case.key()));
        if let Some(twice) = keys.iter().find(|key| keys.iter().filter(|other| other == key).count() > 1) {
            let problem =
                format!("versions are matched by the names of their files, and two have the name {twice}");
            let help = "rename one, or compare each folder in a command of its own";
            return Err(refusal(self.path, &problem, help));
        }

        let known = match self.content {
            Content::Stored(known) => known,
            Content::Files(mut sweep) => {
                sweep.cases.retain(|case| keys.contains(&case.key()));
                search_files(search, &sweep).map_err(|error| of_earlier(self.path, &error))?
            }
        };
        let all = Vec::from_iter(keys.iter().map(|key| known.iter().find(|it| it.case == *key).cloned()));
        if all.iter().all(Option::is_none) {
            let help =
                "compare a file with a file, and a folder with a folder whose files have the same names";
            let problem = format!("it has no earlier version of {}", cases[0].full_name());
            return Err(refusal(self.path, &problem, help));
        }

        let mut pairs = all.iter().zip(&search.searches.of_first_seed);
        if pairs.all(|(earlier, own)| earlier.as_ref().is_some_and(|it| it.scenario == own.source.document)) {
            out::eprintln(
                "note: the two versions are equal; --set and --mutant change the earlier files too",
            );
        }
        for (case, _) in cases.iter().zip(&all).filter(|(_, earlier)| earlier.is_none()) {
            let name = case.full_name();
            out::eprintln(&format!("note: {name} has no earlier version, and is judged on its own"));
        }
        Ok(all)
    }
}

fn search_files(search: &Search<'_>, sweep: &Plan) -> Result<Vec<Earlier>, String> {
    let searches = Searches::new(sweep, search.request.options.clone())
        .map_err(|mut errors| errors.remove(0).message)?;
    let mut survival = searches.unanswered(search.request.plans.depth());
    let runner = LevelRunner {
        search,
        searches: &searches,
        version: " of the earlier version",
        has_finding: &|_, _| false,
        lines: None,
        totals: &mut SweepTotals::default(),
        survival: &mut survival,
    };
    match runner.run() {
        // The budget and ^C also stop the search of the new version, so it is never compared with a partial result.
        Ok(()) | Err(EarlyEnd::Stop(StopReason::OutOfTime | StopReason::Interrupted)) => {}
        Err(EarlyEnd::Stop(_)) => return Err("error: the output was closed".to_owned()),
        Err(EarlyEnd::System(message)) => return Err(message),
        Err(EarlyEnd::Search(error)) => return Err(error.message),
    }

    let cases = sweep.cases.iter().zip(&searches.of_first_seed).zip(&survival.cases);
    Ok(cases
        .map(|((case, search), answers)| Earlier::of(case.key(), search, answers, survival.complete_faults))
        .collect())
}
