//! Writes the scenario and the HTML page of each counter-example, and runs it for its explanation.

use std::path::{Path, PathBuf};

use scenario::text::quote_path;
use search::survival::answers::{CounterExample, TriedPlan};
use search::sweep::plan::{Case, Plan};
use search::sweep::pool;

use super::searches::Searches;
use super::{SweepArgs, input_of};
use crate::cli::input::Input;
use crate::cli::pages::{self, Page, PageRun};
use crate::write::{self, Output, RESULTS_FOLDER, Readers};

/// The most characters of a file's name that come from the scenario and the case.
const MAX_NAME: usize = 120;

/// Creates the directory of `--plans-dir` before the first run.
pub fn prepare(args: &SweepArgs) -> Result<(), String> {
    let Some(dir) = &args.plans.plans_dir else { return Ok(()) };
    std::fs::create_dir_all(dir).map_err(|error| {
        format!("error: --plans-dir {}: {error}\n  = help: choose another directory", dir.display())
    })
}

/// Returns false for a shard that leaves files and explanations to the merge. Hundreds of shards would each make their own.
pub fn are_wanted(args: &SweepArgs, sweep: &Plan) -> bool {
    let will_be_merged = sweep.shard.1 > 1 && args.jsonl.is_some();
    !will_be_merged || args.html.is_some() || args.plans.plans_dir.is_some()
}

/// Writes the files of a counter-example, and notes their paths and its report in it. After ^C it gets no page.
pub fn save(
    args: &SweepArgs,
    files: &[Input],
    searches: &Searches,
    example: &mut CounterExample,
) -> Result<Option<Page>, String> {
    let sweep = searches.sweep;
    let seed = example.tried.summary.seed;
    let index = example.tried.summary.case;
    let case = &sweep.cases[index];
    let input = input_of(files, case);
    let search = searches.of(seed, index).map_err(|error| error.message)?;
    let text = search.counter_example(&example.tried.entry.plan, &example.questions);

    let folder = args.plans.plans_dir.as_deref().unwrap_or(Path::new(RESULTS_FOLDER));
    let path = write_scenario(folder, &name(sweep, &example.tried), input, case, &text)?;
    let options = format!("{}{}", case.scenario.allow_flag(), args.kafka.arguments());
    let reproduce = format!("highwater run {} --seed {seed}{options}", quote_path(&path));
    example.file = Some(path.display().to_string());
    example.reproduce = Some(reproduce.clone());

    if args.failures_explained() == 0 || pool::interrupted() {
        return Ok(None);
    }
    let mut file = input.file.with_text(text).map_err(|error| error.to_string())?;
    file.name = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
    file.path = path;
    let mut scenario = file.variant(None).map_err(|error| error.to_string())?;
    // The findings go to CI reports, which must hide all that the sweep's own runs hide.
    scenario.secrets = case.scenario.secrets.clone();

    let Some(dir) = &args.html else {
        example.report = pages::explain(&scenario, seed, reproduce);
        return Ok(None);
    };

    let run = PageRun { scenario: &scenario, text: &file.text, set: &[], seed, case: index, reproduce };
    let page = run.write(dir.join(format!("{}.html", file.name)))?;
    example.page = page.file.as_ref().ok().map(|path| path.display().to_string());
    example.report.clone_from(&page.report);
    Ok(Some(page))
}

/// Writes a counter-example so that its programs start where those of its `input` do. Returns its path.
fn write_scenario(
    folder: &Path,
    name: &str,
    input: &Input,
    case: &Case,
    text: &str,
) -> Result<PathBuf, String> {
    write::directory(folder, Readers::Usual)?;
    let path = folder.join(format!("{name}.json"));

    // Files of values and schemas are already in the text.
    let mut text = text.to_owned();
    if let Some(host) = input.file.program_host.as_ref().filter(|_| !case.scenario.allow_flag().is_empty()) {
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
