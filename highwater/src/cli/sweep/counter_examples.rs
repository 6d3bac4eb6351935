//! Writes the scenario and the HTML page of each counter-example.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use scenario::secrets;
use scenario::text::quote_path;
use search::survival::answers::{CounterExample, TriedPlan};
use search::sweep::plan::{Case, Plan};
use search::sweep::pool;

use super::searches::Searches;
use super::{SweepArgs, input_of};
use crate::cli::files::portable_path;
use crate::cli::input::Input;
use crate::cli::pages::{self, Page, PageRun};
use crate::write;

/// The most characters of a file's name that come from the scenario and the case.
const MAX_NAME: usize = 120;

/// Creates the directory of `--plans-dir` before the first run.
pub fn prepare(args: &SweepArgs, sweep: &Plan) -> Result<(), String> {
    let Some(dir) = &args.plans.plans_dir else { return Ok(()) };
    if let Some(case) = sweep.cases.iter().find(|case| has_programs(case)) {
        return Err(format!(
            "error: --plans-dir {}: {} has programs, which a scenario in another folder would not find\n  \
             = help: leave the option out, and the counter-examples are written beside the scenario",
            dir.display(),
            case.scenario.name
        ));
    }
    std::fs::create_dir_all(dir).map_err(|error| {
        format!("error: --plans-dir {}: {error}\n  = help: choose another directory", dir.display())
    })
}

/// Returns false for a shard that leaves the files to the merge. Hundreds of shards would each write their own.
pub fn are_wanted(args: &SweepArgs, sweep: &Plan) -> bool {
    let will_be_merged = sweep.shard.1 > 1 && args.jsonl.is_some();
    !will_be_merged || args.html.is_some() || args.plans.plans_dir.is_some()
}

/// Writes the files of a counter-example, and notes their paths in it. After ^C it gets no page.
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

    let name = name(sweep, &example.tried);
    let folder = folder(args, input, case, &text);
    let path = write_beside_others(&folder, &name, &text).map_err(|error| {
        format!(
            "error: {}.json cannot be written: {error}\n  = help: choose a directory with --plans-dir",
            folder.join(&name).display()
        )
    })?;
    let options = format!("{}{}", case.scenario.allow_flag(), args.kafka.arguments());
    let reproduce = format!("highwater run {} --seed {seed}{options}", quote_path(&path));
    example.file = Some(path.display().to_string());
    example.reproduce = Some(reproduce.clone());

    let Some(dir) = args.html.as_ref().filter(|_| !pool::interrupted()) else { return Ok(None) };
    let mut file = input.file.with_text(text).map_err(|error| error.to_string())?;
    file.name = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
    file.path = path;
    let scenario = file.variant(None).map_err(|error| error.to_string())?;
    let run = PageRun { scenario: &scenario, text: &file.text, set: &[], seed, case: index, reproduce };
    let page = run.write(dir.join(format!("{}.html", file.name)))?;
    example.page = page.file.as_ref().ok().map(|path| path.display().to_string());
    Ok(Some(page))
}

fn has_programs(case: &Case) -> bool {
    !case.scenario.allow_flag().is_empty()
}

/// Returns the folder for a counter-example with this text. The current one is the empty path.
fn folder(args: &SweepArgs, input: &Input, case: &Case, text: &str) -> PathBuf {
    // Programs start in the folder of their scenario. Files of values and schemas are already in the text.
    if has_programs(case) {
        let recorded = input.record().and_then(|record| record.dir.as_deref()).map(PathBuf::from);
        let dir = recorded.filter(|dir| dir.is_dir()).unwrap_or_else(|| input.file.dir());
        return dir.strip_prefix(".").unwrap_or(&dir).to_owned();
    }

    // Pages hide passwords because they get published, but a scenario needs them.
    let pages = args.html.as_ref().filter(|_| !secrets::may_be_in(text));
    args.plans.plans_dir.as_ref().or(pages).cloned().unwrap_or_default()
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

/// Writes `NAME.json`, or `NAME-2.json` and so on if that has another text: the user may have edited the earlier file.
fn write_beside_others(folder: &Path, name: &str, text: &str) -> io::Result<PathBuf> {
    let mut path = folder.join(format!("{name}.json"));
    for copy in 2_u64.. {
        if path.is_file() && std::fs::read(&path).is_ok_and(|bytes| bytes == text.as_bytes()) {
            break;
        }
        match write::new_scenario(&path, text) {
            Ok(()) => break,
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {
                path = folder.join(format!("{name}-{copy}.json"))
            }
            Err(error) => return Err(error),
        }
    }
    Ok(portable_path(path))
}
