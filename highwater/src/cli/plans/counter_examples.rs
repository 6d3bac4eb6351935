//! Writes the scenario and the HTML page of each counter-example, and runs it for its explanation.

use std::path::{Path, PathBuf};

use scenario::text::quote_path;
use search::survival::answers::TriedPlan;
use search::survival::findings::CounterExample;
use search::survival::report::CaseReport;
use search::sweep::plan::{Case, Plan};
use search::sweep::pool;

use super::Request;
use super::args::PlanArgs;
use crate::cli::pages::{self, Page, PageRun};
use crate::write::{self, Output, RESULTS_FOLDER, Readers};

/// The most findings of a case that get pages, or reruns for their causes.
const MAX_EXPLAINED: usize = 5;
/// The most characters of a file's name that come from the scenario and the case.
const MAX_NAME: usize = 120;

/// Creates the directory of `--plans-dir` before the first run.
pub fn prepare(args: &PlanArgs) -> Result<(), String> {
    let Some(dir) = &args.plans_dir else { return Ok(()) };
    std::fs::create_dir_all(dir).map_err(|error| {
        format!("error: --plans-dir {}: {error}\n  = help: choose another directory", dir.display())
    })
}

/// Writes the files of the counter-examples of a case, and notes their paths and their reports in them.
pub fn save_all(request: &Request<'_>, case: &mut CaseReport, pages: &mut Vec<Page>) -> Result<(), String> {
    let has_explanations =
        !request.reports.verbosity.quiet || request.reports.json || request.reports.ci.any();
    let mut findings = std::mem::take(&mut case.diagnosis.findings);
    let mut saved = Ok(());
    for (index, finding) in findings.iter_mut().enumerate() {
        // Only the first example of a finding is in its block.
        let mut needs_reruns = finding.needs_reruns() && has_explanations;
        for example in &mut finding.examples {
            saved = saved.and(save(request, case, example));
            if index < MAX_EXPLAINED && !pool::interrupted() && example.reproduce.is_some() {
                let page = explain(request, example, std::mem::take(&mut needs_reruns));
                saved = saved.and(page.map(|page| pages.extend(page)));
            }
        }
    }
    case.diagnosis.findings = findings;
    saved
}

/// A plan that `audit --replay` can name needs no file.
fn save(request: &Request<'_>, report: &CaseReport, example: &mut CounterExample) -> Result<(), String> {
    example.reproduce = report.replay_command(&example.harm.example);
    let folder = request.plans.plans_dir.as_deref();
    if example.reproduce.is_some() && folder.is_none() {
        return Ok(());
    }

    let tried = &example.harm.example.tried;
    let case = &request.sweep.cases[tried.summary.case];
    let folder = folder.unwrap_or(Path::new(RESULTS_FOLDER));
    let path = write_scenario(folder, &name(request.sweep, tried), case, &example.text)?;

    let options =
        format!("{}{}", case.addons.allow_flag(&report.search.source.scenario), request.kafka_arguments);
    let command = format!("highwater run {} --seed {}{options}", quote_path(&path), tried.summary.seed);
    example.reproduce.get_or_insert(command);
    example.file = Some(path.display().to_string());
    Ok(())
}

/// Runs a counter-example again for its page, or for its causes and fixes.
fn explain(
    request: &Request<'_>,
    example: &mut CounterExample,
    needs_reruns: bool,
) -> Result<Option<Page>, String> {
    if request.html.is_none() && !needs_reruns {
        return Ok(None);
    }
    let tried = &example.harm.example.tried;
    let seed = tried.summary.seed;
    let index = tried.summary.case;
    let reproduce = example.reproduce.clone().expect("the example has been saved");

    let mut file =
        request.files[index].input.file.with_text(example.text.clone()).map_err(|error| error.to_string())?;
    file.path = PathBuf::from(example.file.clone().unwrap_or_else(|| name(request.sweep, tried) + ".json"));
    file.name = file.path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
    let mut scenario = file.variant(None).map_err(|error| error.to_string())?;
    // The findings go to CI reports, which must hide all that the sweep's own runs hide.
    scenario.secrets = request.sweep.cases[index].scenario.secrets.clone();

    let addons = &request.sweep.cases[index].addons;
    let Some(dir) = request.html else {
        example.report = pages::explain(&scenario, addons, seed, reproduce).or(example.report.take());
        return Ok(None);
    };
    let run =
        PageRun { scenario: &scenario, addons, text: &file.text, set: &[], seed, case: index, reproduce };
    let page = run.write(dir.join(format!("{}.html", file.name)))?;
    example.page = page.file.as_ref().ok().map(|path| path.display().to_string());
    example.report.clone_from(&page.report);
    Ok(Some(page))
}

/// Writes a counter-example so that its programs start where those of its `case` do. Returns its path.
fn write_scenario(folder: &Path, name: &str, case: &Case, text: &str) -> Result<PathBuf, String> {
    write::directory(folder, Readers::Usual)?;
    let path = folder.join(format!("{name}.json"));

    // Files of values and schemas are already in the text.
    let mut text = text.to_owned();
    if let Some(host) =
        case.addons.host.as_ref().filter(|_| !case.addons.allow_flag(&case.scenario).is_empty())
    {
        let mut document = serde_json::from_str(&text).expect("a counter-example is valid JSON");
        search::shrink::relocate(&mut document, host, &path);
        text = search::shrink::write::text(&document);
    }
    Ok(Output::scenario(path, &text).write_numbered(&text)?)
}

/// Returns a name such as `orders-plan-98`, with whatever else tells the plans of this sweep apart.
fn name(sweep: &Plan, tried: &TriedPlan) -> String {
    let index = tried.summary.case;
    let case = &sweep.cases[index];
    let stem = |case: &Case| {
        let variant = case.variant.as_deref().unwrap_or_default();
        let cell: String = case.matrix.iter().map(|(key, value)| format!(" {key} {value}")).collect();
        let mut stem = pages::plain_name(&format!("{} {variant}{cell}", case.scenario.name));
        stem.truncate(MAX_NAME);
        stem
    };

    let mut parts = vec![stem(case)];
    if sweep.cases[..index].iter().any(|earlier| stem(earlier).eq_ignore_ascii_case(&parts[0])) {
        parts.push(format!("case-{}", index + 1));
    }
    if sweep.seeds.count() > 1 || tried.summary.seed != 1 {
        parts.push(format!("seed-{}", tried.summary.seed));
    }
    if let (shard, 2..) = sweep.shard {
        parts.push(format!("shard-{shard}"));
    }
    parts.push(format!("plan-{}", tried.entry.number));
    parts.retain(|part| !part.is_empty());
    parts.join("-")
}
