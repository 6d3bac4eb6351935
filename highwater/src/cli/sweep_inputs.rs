//! Finds and loads the scenarios of `highwater sweep`, and plans their runs.
//!
//! Several scenarios make one plan, in which each seed runs the cases of all of them. So the budget, the shards and the
//! reports need not know how many there are.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use scenario::{text, tree};
use search::sweep::plan::{self, Case, Member, Plan, Skipped};
use sim::runner::RunError;

use super::files::portable_path;
use super::input::{FileKind, Input, has_cluster_extension};
use super::sweep::SweepArgs;
use super::{apache, out};
use crate::{Error, ErrorKind};

/// The errors of a sweep that cannot start, each with the file or folder that has it.
pub type Refusals = Vec<(PathBuf, Error)>;

/// What the arguments of a sweep stand for.
pub struct Inputs {
    /// Files and built-in names.
    pub paths: Vec<PathBuf>,
    skipped: Vec<Skipped>,
}

/// Replaces each folder among `named` by its scenarios, and warns of what is skipped. A file that is named twice counts
/// once.
pub fn find(named: &[PathBuf]) -> Result<Inputs, Refusals> {
    let mut paths = Vec::new();
    let mut skipped = Vec::new();
    for path in named {
        if !path.is_dir() {
            paths.push(path.clone());
            continue;
        }

        let refuse = |problem: String, help: &str| {
            let message = format!("error: {}: {problem}\n  = help: {help}", path.display());
            vec![(path.clone(), Error::new(ErrorKind::Unreadable, message))]
        };
        let found = scenarios_in(path, &mut skipped)
            .map_err(|error| refuse(error.to_string(), "name the files instead"))?;
        if found.is_empty() {
            warn_of_skipped(&skipped);
            let help = "a sweep takes the files that have a scenario, also from the folders inside it";
            return Err(refuse("this folder has no scenario".to_owned(), help));
        }
        paths.extend(found);
    }

    let identity = |path: &PathBuf| path.canonicalize().unwrap_or_else(|_| path.clone());
    let mut seen = BTreeSet::new();
    paths.retain(|path| seen.insert(identity(path)));

    // What one folder skips may be named by another argument.
    seen.extend(named.iter().map(identity));
    skipped.retain(|skipped| seen.insert(identity(&skipped.path)));
    for link in skipped.iter_mut().filter(|skipped| skipped.path.is_dir()) {
        let is_swept = |found: Vec<PathBuf>| found.iter().all(|path| seen.contains(&identity(path)));
        link.hides_scenario = !scenarios_in(&link.path, &mut Vec::new()).is_ok_and(is_swept);
    }
    warn_of_skipped(&skipped);
    Ok(Inputs { paths, skipped })
}

/// Returns true if a sweep of this folder has something to run.
pub fn has_scenario(folder: &Path) -> bool {
    let found = scenarios_in(folder, &mut Vec::new()).unwrap_or_default();
    found.iter().any(|path| FileKind::of_path(path) == FileKind::Scenario)
}

fn warn_of_skipped(skipped: &[Skipped]) {
    skipped.iter().for_each(|skipped| out::eprintln(&format!("warning: {}", skipped.warning())));
}

/// Returns the scenarios in a folder and below it, in the order of their paths. Adds to `skipped` what might
/// be taken for one.
fn scenarios_in(folder: &Path, skipped: &mut Vec<Skipped>) -> std::io::Result<Vec<PathBuf>> {
    let mut entries = std::fs::read_dir(folder)?.collect::<Result<Vec<_>, _>>()?;
    entries.retain(|entry| !entry.file_name().as_encoded_bytes().starts_with(b"."));
    entries.sort_by_key(std::fs::DirEntry::file_name);

    let mut found = Vec::new();
    for entry in entries {
        let path = portable_path(entry.path());
        if entry.file_type()?.is_dir() {
            found.extend(scenarios_in(&path, skipped)?);
        } else if path.is_dir() {
            // A link is not followed, since it may lead in a circle.
            skipped.push(Skipped { path, reason: "is a link to a folder", hides_scenario: false });
        } else if may_be_scenario(&path) && is_backup(&path) {
            skipped.push(Skipped { path, reason: "is a backup", hides_scenario: false });
        } else if may_be_scenario(&path) {
            found.push(path);
        } else if has_json_name(&path) {
            skipped.push(Skipped { path, reason: "is not a scenario", hides_scenario: false });
        }
    }
    Ok(found)
}

fn may_be_scenario(path: &Path) -> bool {
    // Source code that begins with a comment can look like a scenario with a syntax error.
    let is_json = || {
        let text = text::read_bytes(path).ok().and_then(|bytes| text::decode(bytes).ok());
        text.is_some_and(|text| text.trim_start().starts_with('{') || tree::parse(&text).is_ok())
    };
    match FileKind::of_path(path) {
        FileKind::Scenario => has_json_name(path) || is_json(),
        FileKind::ScenarioInYaml => has_json_name(path) || has_cluster_extension(path),
        // An unreadable JSON file may be a broken scenario, so it is loaded and its error is reported.
        FileKind::Unknown => has_json_name(path),
        _ => false,
    }
}

/// Returns true for the copies that editors and Git leave beside a file.
fn is_backup(path: &Path) -> bool {
    let name = path.as_os_str().as_encoded_bytes();
    ["~", ".bak", ".orig"].iter().any(|suffix| name.ends_with(suffix.as_bytes()))
}

fn has_json_name(path: &Path) -> bool {
    let extension = path.extension().unwrap_or_default();
    ["json", "jsonc", "json5"].iter().any(|known| extension.eq_ignore_ascii_case(known))
}

/// Loads the scenarios and plans their runs. The files are in the order of the plan's members.
pub fn load(args: &SweepArgs, inputs: &Inputs) -> Result<(Vec<Input>, Plan), Refusals> {
    // The output for a folder keeps its form when only one scenario is left in it.
    let is_single = matches!(&args.scenarios[..], [only] if !only.is_dir());
    let mut files = Vec::new();
    let mut cases = Vec::new();
    let mut refusals = Refusals::new();
    for path in &inputs.paths {
        let input = args.kafka.load_input(path, args.changes.programs, &args.changes.edits.overrides);
        let loaded = input.and_then(|file| {
            let own = if is_single { cases_of(args, &file) } else { member_cases(args, &file, files.len()) };
            Ok((own?, file))
        });
        match loaded {
            Ok((own, file)) => {
                cases.extend(own);
                files.push(file);
            }
            // A release that cannot be loaded would fail in the same way for every file.
            Err(error)
                if args.kafka.source().is_some()
                    && refusals.iter().any(|(_, known)| known.message == error.message) =>
            {
                break;
            }
            Err(error) => refusals.push((path.clone(), error)),
        }
    }
    if !refusals.is_empty() {
        return Err(refusals);
    }

    warn_of_overrides(&cases);
    let named: Vec<String> = args.scenarios.iter().map(|path| path.display().to_string()).collect();
    let plan = Plan {
        scenario: named.join(" "),
        seeds: args.seeds.or_seed(args.plans.max_faults.and(Some(1))).or_default(),
        cases,
        shard: args.shard.or_whole(),
        fingerprint: if is_single { fingerprint(args, &files[0]) } else { String::new() },
        skipped: inputs.skipped.clone(),
    };
    Ok((files, plan))
}

fn fingerprint(args: &SweepArgs, input: &Input) -> String {
    let changes = &args.changes;
    let overrides = changes.with_loss_rule(&input.overrides(&changes.edits.overrides));
    let plans = Vec::from_iter(args.plans.identity());
    input.file.fingerprint(&[overrides, changes.edits.mutants.clone(), plans].concat())
}

/// Returns the variants of a scenario, or the one of a record, each with each cell of the matrix.
fn cases_of(args: &SweepArgs, input: &Input) -> Result<Vec<Case>, Error> {
    let file = &input.file;
    let changes = &args.changes;
    let apply = |variant: Option<&str>, set: &[String]| {
        let (scenario, _) = changes.apply(file, variant, &input.overrides(set))?;
        apache::check(&scenario, file).map(|()| scenario)
    };

    let given = args.changes.edits.variant.as_deref();
    let variants = match input.record() {
        Some(_) => vec![input.variant(given).map(str::to_owned)],
        None => plan::variants(file, given),
    };
    let mut arguments = changes.edits.mutant_arguments() + changes.loss_flag() + &args.kafka.arguments();
    if input.variant(None).is_some() && input.variant(given).is_none() {
        arguments += " --variant none";
    }

    let mut cases = plan::cases(&variants, &changes.edits.overrides, &args.matrix, &arguments, apply)?;
    for case in &mut cases {
        // Plans replace the faults that have led to the recorded failure.
        case.recorded_failure = input.failure().filter(|_| args.plans.max_faults.is_none());
        case.is_saved_failure = input.saved_failure().is_some();
    }

    let mut names = BTreeSet::new();
    match cases.iter().map(Case::name).find(|name| !names.insert(name.clone())) {
        Some(name) => Err(Error::new(
            ErrorKind::Invalid,
            format!("error: --matrix produces the same case twice: {name}"),
        )),
        None => Ok(cases),
    }
}

/// Like [`cases_of`], for one of several scenarios.
fn member_cases(args: &SweepArgs, input: &Input, index: usize) -> Result<Vec<Case>, Error> {
    let name = input.argument.display().to_string();
    let in_file = |error: Error| match error.message.contains(&name) {
        true => error,
        false => Error { message: format!("{error}\n  = note: the scenario is {name}"), ..error },
    };
    let mut cases = cases_of(args, input).map_err(in_file)?;

    // Otherwise the sweep would end at this scenario's first run, after those of others.
    if args.merge.is_empty() {
        let allowed = cases.iter().try_for_each(|case| case.scenario.check_programs_allowed());
        let refuse = |refusal| Error::new(ErrorKind::Invalid, format!("error: {}", RunError::from(refusal)));
        allowed.map_err(refuse).map_err(in_file)?;
    }

    let member = Member {
        index,
        name,
        file: input.file.path.display().to_string(),
        fingerprint: fingerprint(args, input),
    };
    cases.iter_mut().for_each(|case| case.member = Some(member.clone()));
    Ok(cases)
}

/// Prints each warning about `--set` or `--matrix` once for each scenario.
fn warn_of_overrides(cases: &[Case]) {
    let mut printed = BTreeSet::new();
    let warnings =
        cases.iter().flat_map(|case| case.scenario.override_warnings.iter().map(|text| case.label(text)));
    for text in warnings.filter(|text| printed.insert(text.clone())) {
        out::eprintln(&format!("warning: {text}"));
    }
}
