//! `highwater shrink`: a scenario of a few fixed steps out of a run that went wrong.

use std::fmt::Write;
use std::io::IsTerminal;
use std::path::{Path, PathBuf};

use clap::Args;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use reports::{RunReport, Verdict};
use serde_json::{Value, json};

use super::changes::Changes;
use super::record::Record;
use super::sweep::budget;
use super::{INTERRUPTED, apply, files, json, load, out, refuse, replay};
use sim::runner::chaos;
use sim::shrink::{self, Goal, Limits, Progress, Shrunk, Tried, reduce};
use sim::sweep::pool;
use sim::text::{self, file_word, word};
use sim::{explore, scenario};

/// A story of more steps is not understood at a glance.
const STEPS: usize = 10;

/// Options of `highwater shrink`.
#[derive(Args, Debug)]
pub struct ShrinkArgs {
    /// A record, as `highwater run --record` writes it; or a scenario, with --seed
    pub what: PathBuf,
    /// The seed, if a scenario is given
    #[arg(long)]
    pub seed: Option<u64>,
    /// One of the scenario's variants
    #[arg(long)]
    pub variant: Option<String>,
    #[command(flatten)]
    pub changes: Changes,
    /// The violation that must stay; that which decided the run's verdict unless given
    #[arg(long, value_name = "NAME")]
    pub violation: Option<String>,
    /// Where the scenario is written; NAME-seed-N.json beside you unless given
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
    /// Real time after which the best so far is written
    #[arg(long, value_name = "TIME", value_parser = budget, default_value = "110s")]
    pub budget: f64,
    /// How many candidates at once; as many as there are cores unless given
    #[arg(long, default_value_t = 0, hide_default_value = true)]
    pub jobs: usize,
    /// Print one JSON document and nothing else
    #[arg(long)]
    pub json: bool,
}

/// What is shrunk.
struct Origin {
    name: String,
    document: Value,
    seed: u64,
    reproduce: String,
}

/// Shrinks a run and writes the scenario.
pub fn shrink(args: &ShrinkArgs) -> u8 {
    let found = origin(args).and_then(|origin| {
        files::check(&[args.what.as_path()], &[("--out", Some(&out_file(args, &origin)))])?;
        Ok(origin)
    });
    let origin = match found {
        Ok(origin) => origin,
        Err(why) => return refuse(&why),
    };
    pool::listen();
    let limits = Limits { seconds: args.budget, jobs: args.jobs };
    let (goal, shrunk) = match reduced(&origin, args.violation.as_deref(), limits, &bar(args.json)) {
        Ok(reduced) => reduced,
        Err(why) => return refuse(&why),
    };
    match write(args, &origin, &goal, shrunk) {
        Ok(()) if pool::interrupted() => INTERRUPTED,
        Ok(()) => 0,
        Err(why) => refuse(&why),
    }
}

/// Shrinks a run that `explore` has drawn into a file; how small it has become.
pub fn shrink_drawn(seed: u64, text: &str, path: &Path, limits: Limits) -> Result<Progress, String> {
    let document = serde_json::from_str(text).expect("it was written as JSON");
    let origin =
        Origin { name: explore::name(seed), document, seed, reproduce: explore::findings::reproduce(seed) };
    let (goal, shrunk) = reduced(&origin, None, limits, &bar(false))?;
    save(path, shrunk.document, &origin, &goal).map(|_| shrunk.after)
}

fn reduced(
    origin: &Origin,
    violation: Option<&str>,
    limits: Limits,
    bar: &ProgressBar,
) -> Result<(Goal, Shrunk), String> {
    let (document, report, goal) = fixed(origin, violation)?;
    let mut tell = |p: &Progress| {
        bar.set_position(p.attempts);
        bar.set_message(words(p));
    };
    let shrunk = shrink::shrink(&document, report, origin.seed, &goal, limits, &mut tell);
    bar.finish_and_clear();
    let Some(shrunk) = shrunk else {
        return Err(format!(
            "error: with its steps at fixed times the run does not show {goal} any more\n  = help: run it again as it is: {}",
            origin.reproduce
        ));
    };
    Ok((goal, shrunk))
}

/// Where the scenario is written.
fn out_file(args: &ShrinkArgs, origin: &Origin) -> PathBuf {
    args.out.clone().unwrap_or_else(|| format!("{}-seed-{}.json", origin.name, origin.seed).into())
}

fn origin(args: &ShrinkArgs) -> Result<Origin, String> {
    let shown = args.what.display();
    if is_record(&args.what) {
        if args.seed.is_some()
            || args.variant.is_some()
            || !args.changes.overrides.is_empty()
            || !args.changes.mutants.is_empty()
        {
            return Err(format!(
                "error: {shown} is a record: seed, variant, --set and --mutant stand in it\n  = help: leave them out, or name the scenario instead"
            ));
        }
        let record: Record = replay::read(&args.what)?;
        let sheet = scenario::parse(record.path.as_ref(), record.text.clone()).map_err(|e| e.to_string())?;
        let document =
            sheet.document(record.variant.as_deref(), &record.overrides).map_err(|e| e.to_string())?;
        let reproduce = format!("highwater replay {}", file_word(&args.what));
        return Ok(Origin { name: sheet.name, document, seed: record.seed, reproduce });
    }
    let sheet = load(&args.what)?;
    let seed = args.seed.ok_or_else(|| {
        format!("error: {shown} is a scenario, and a run of it has a seed\n  = help: add --seed N, as the line that reproduces the run has it")
    })?;
    let (_, overrides) =
        apply(&sheet, args.variant.as_deref(), &args.changes.overrides, &args.changes.mutants)?;
    let document = sheet.document(args.variant.as_deref(), &overrides).map_err(|e| e.to_string())?;
    let variant = args.variant.as_ref().map_or(String::new(), |v| format!(" --variant {}", word(v)));
    let sets: String = overrides.iter().map(|s| format!(" --set {}", word(s))).collect();
    Ok(Origin {
        name: sheet.name,
        document,
        seed,
        reproduce: format!("highwater run {} --seed {seed}{variant}{sets}", file_word(&args.what)),
    })
}

/// Whether a file begins as a record does: a checksum, a space, an object. A damaged one is told as such.
fn is_record(path: &Path) -> bool {
    let start = text::read(path).unwrap_or_default();
    let named = path.extension().is_some_and(|e| e == "rec" || e == "record");
    let sum = start
        .split_once(' ')
        .is_some_and(|(sum, _)| sum.len() == 8 && sum.bytes().all(|digit| digit.is_ascii_hexdigit()));
    named || sum
}

/// The run that is to be shrunk, chaos and swarm replaced by what they did and drew.
fn fixed(origin: &Origin, violation: Option<&str>) -> Result<(Value, RunReport, Goal), String> {
    let again = format!("  = help: {}", origin.reproduce);
    let run = |document: &Value| {
        reduce::attempt(document, origin.seed, None)
            .map_err(|why| format!("{why}\n  = note: so the run cannot be made\n{again}"))
    };
    let tried = run(&origin.document)?;
    let report = &tried.report;
    let goal = Goal::of(&tried, violation).ok_or_else(|| match violation {
        Some(name) => {
            let found: Vec<&str> = report.violations.iter().map(|v| v.name.as_str()).collect();
            let found = if found.is_empty() { "nothing".to_owned() } else { found.join(", ") };
            format!("error: the run does not show {name}; its checkers found {found}\n{again}")
        }
        None => {
            format!("error: the run ends with {}: there is nothing to shrink\n{again}", report.verdict.word())
        }
    })?;
    // What a swarm drew stays as it is, whatever is taken away.
    let document = chaos::fixed(&chaos::settled(&origin.document, report), &report.schedule)
        .map_err(|why| format!("error: what chaos did cannot be made fixed steps: {why}\n{again}"))?;
    if document == origin.document {
        return Ok((document, tried.report, goal));
    }
    let tried = run(&document)?;
    if goal.shown_by(&tried) {
        return Ok((document, tried.report, goal));
    }
    without_cover(origin, document, &goal).ok_or_else(|| {
        format!("error: with what chaos did as fixed steps the run does not show {goal} any more\n{again}")
    })
}

/// Fixed steps say where chaos has chosen whom it takes something from, so that the loss excuses nothing (`covered`), and
/// each is judged again when it comes. Where that is judged otherwise a power loss becomes a kill; if that does not show
/// it, the same is found and excused, and the file says that nothing may be found.
fn without_cover(origin: &Origin, document: Value, goal: &Goal) -> Option<(Value, RunReport, Goal)> {
    let shows = |document: &Value, goal: &Goal| {
        let tried = reduce::attempt(document, origin.seed, None).ok()?;
        goal.shown_by(&tried).then_some(tried.report)
    };
    let mut killed = document.clone();
    for step in killed["steps"].as_array_mut()?.iter_mut().filter_map(Value::as_object_mut) {
        if let Some(who) = step.shift_remove("power_off") {
            step.shift_remove("unsynced");
            step.shift_remove("covered");
            step.insert("kill".to_owned(), who);
        }
    }
    if let Some(report) = shows(&killed, goal) {
        return Some((killed, report, goal.clone()));
    }
    let mut strict = document;
    strict["finally"]["violations"] = json!([]);
    let (name, _) = goal.violation.clone()?;
    let goal =
        Goal { verdict: Verdict::Violation, violation: Some((name, false)), assertion: None, cause: None };
    let report = shows(&strict, &goal)?;
    Some((strict, report, goal))
}

fn bar(json: bool) -> ProgressBar {
    let bar = if std::io::stderr().is_terminal() && !json {
        ProgressBar::new_spinner()
    } else {
        ProgressBar::with_draw_target(None, ProgressDrawTarget::hidden())
    };
    let style = ProgressStyle::with_template("{spinner} {elapsed} {pos} runs, {msg}");
    bar.set_style(style.expect("a valid template"));
    bar
}

fn words(p: &Progress) -> String {
    format!(
        "{} steps, {} nodes, {} clients, {:.1} virtual seconds; trying {}",
        p.steps, p.nodes, p.clients, p.virtual_seconds, p.doing
    )
}

/// Writes the file, and runs it once more.
fn save(path: &Path, document: Value, origin: &Origin, goal: &Goal) -> Result<RunReport, String> {
    let document = labelled(document, origin, goal);
    let text = shrink::write::text(&document);
    std::fs::write(path, &text).map_err(|e| {
        format!("error: {} cannot be written: {e}\n  = help: name a file with --out", path.display())
    })?;
    // What was written is what counts.
    let again = reduce::attempt(&document, origin.seed, None).ok().filter(|tried| goal.shown_by(tried));
    let Some(Tried { report, .. }) = again else {
        return Err(format!("error: {} does not show {goal}: this is a bug in Highwater", path.display()));
    };
    Ok(report)
}

fn write(args: &ShrinkArgs, origin: &Origin, goal: &Goal, shrunk: Shrunk) -> Result<(), String> {
    let path = out_file(args, origin);
    let report = save(&path, shrunk.document, origin, goal)?;
    let reproduce = format!("highwater run {} --seed {}", file_word(&path), origin.seed);
    let (before, after) = (&shrunk.before, &shrunk.after);
    if args.json {
        let document = json::Shrink {
            file: path.display().to_string(),
            seed: origin.seed,
            shows: goal.to_string(),
            verdict: report.verdict.word(),
            violations: report.violations.iter().map(|violation| violation.name.as_str()).collect(),
            before: before.into(),
            after: after.into(),
            attempts: after.attempts,
            finished: shrunk.finished,
            reproduce: &reproduce,
        };
        out::json(&(json::to_line(&document) + "\n"));
        return Ok(());
    }
    let mut page = String::new();
    let _ = writeln!(page, "{:<18}{:>12}{:>12}", "", "before", "after");
    let rows = [
        ("steps", before.steps, after.steps),
        ("nodes", before.nodes, after.nodes),
        ("clients", before.clients, after.clients),
        ("virtual seconds", before.virtual_seconds.round() as usize, after.virtual_seconds.round() as usize),
    ];
    for (name, before, after) in rows {
        let _ = writeln!(page, "{name:<18}{before:>12}{after:>12}");
    }
    let why = if shrunk.finished { "nothing smaller was found" } else { "the time was up" };
    let _ = writeln!(page, "\n{} shows {goal}; {} runs, {why}.", path.display(), after.attempts);
    if after.steps > STEPS {
        let _ = writeln!(page, "More than {STEPS} steps are left: try a longer --budget, or another seed.");
    }
    let _ = writeln!(page, "{reproduce}");
    out::plain(&page);
    Ok(())
}

/// The file says where it comes from.
fn labelled(document: Value, origin: &Origin, goal: &Goal) -> Value {
    let mut labelled = serde_json::Map::new();
    let about = format!("Shrunk from {} with seed {}. Shows {goal}.", origin.name, origin.seed);
    for (key, value) in document.as_object().into_iter().flatten() {
        match key.as_str() {
            "$schema" | "about" | "from" => {}
            "title" => {
                labelled.insert("title".to_owned(), value.clone());
                labelled.insert("about".to_owned(), about.clone().into());
            }
            _ => drop(labelled.insert(key.clone(), value.clone())),
        }
    }
    Value::Object(labelled)
}
