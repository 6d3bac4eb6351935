//! Finds and loads the scenarios of `highwater sweep`, and plans their runs.
//!
//! Several scenarios make one plan, in which each seed runs the cases of all of them. So the budget, the shards and the
//! reports need not know how many there are.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use scenario::{ALLOW_NO_EFFECT, tree};
use search::sweep::merge;
use search::sweep::plan::{self, Case, Member, Plan, Skipped};
use sim::runner::RunError;
use user_files::InputKind;

use super::files::portable_path;
use super::input::{FileKind, Input, has_cluster_extension};
use super::sweep::SweepArgs;
use super::{apache, out};
use crate::write::RESULTS_FOLDER;
use crate::{Error, ErrorKind};

/// The errors of a sweep that cannot start, each with the file or folder that has it.
pub type Refusals = Vec<(PathBuf, Error)>;

/// What the arguments of a sweep stand for.
pub struct Inputs {
    /// Files and built-in names.
    pub paths: Vec<PathBuf>,
    /// The files that only describe a cluster for those scenarios.
    pub cluster_files: Vec<PathBuf>,
    pub skipped: Vec<Skipped>,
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
        if found.iter().all(|path| is_cluster_file(path)) {
            warn_of_skipped(&skipped);
            let help = "a sweep takes the files that have a scenario, also from the folders inside it";
            return Err(refuse("this folder has no scenario".to_owned(), help));
        }
        paths.extend(found);
    }

    let mut seen = BTreeSet::new();
    paths.retain(|path| seen.insert(identity(path)));

    // What one folder skips may be named by another argument.
    seen.extend(named.iter().map(|path| identity(path)));
    skipped.retain(|skipped| seen.insert(identity(&skipped.path)));
    for link in skipped.iter_mut().filter(|skipped| skipped.path.is_dir()) {
        let is_swept = |found: Vec<PathBuf>| found.iter().all(|path| seen.contains(&identity(path)));
        link.hides_scenario = !scenarios_in(&link.path, &mut Vec::new()).is_ok_and(is_swept);
    }
    warn_of_skipped(&skipped);

    // If the user has named nothing else, they stay, and get the error of a scenario without steps.
    let (cluster_files, scenarios): (Vec<_>, Vec<_>) =
        paths.into_iter().partition(|path| is_cluster_file(path));
    Ok(match scenarios.is_empty() {
        true => Inputs { paths: cluster_files, cluster_files: Vec::new(), skipped },
        false => Inputs { paths: scenarios, cluster_files, skipped },
    })
}

fn identity(path: &Path) -> PathBuf {
    path.canonicalize().unwrap_or_else(|_| path.to_owned())
}

/// Returns true for a file that has a cluster for `cluster_from`, and nothing to run.
pub fn is_cluster_file(path: &Path) -> bool {
    path.is_file()
        && user_files::read(path, InputKind::Scenario).is_ok_and(|text| scenario::is_cluster_file(&text))
}

/// Returns true if a sweep of this folder has something to run.
pub fn has_scenario(folder: &Path) -> bool {
    let found = scenarios_in(folder, &mut Vec::new()).unwrap_or_default();
    found.iter().any(|path| FileKind::of_path(path) == FileKind::Scenario && !is_cluster_file(path))
}

fn warn_of_skipped(skipped: &[Skipped]) {
    skipped.iter().for_each(|skipped| out::eprintln(&format!("warning: {}", skipped.warning())));
}

/// Returns the scenarios in a folder and below it, in the order of their paths. Adds to `skipped` what might
/// be taken for one.
fn scenarios_in(folder: &Path, skipped: &mut Vec<Skipped>) -> std::io::Result<Vec<PathBuf>> {
    let mut entries = std::fs::read_dir(folder)?.collect::<Result<Vec<_>, _>>()?;
    entries.retain(|entry| !entry.file_name().as_encoded_bytes().starts_with(b"."));
    // A counter-example of the scenario as it was would fail the repaired folder.
    entries.retain(|entry| entry.file_name() != RESULTS_FOLDER);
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
        // A scenario that cannot be read is loaded too, so that its error is reported.
        let Ok(bytes) = user_files::read_bytes(path, InputKind::Scenario) else { return true };
        let text = user_files::decode_lossy(&bytes);
        text.trim_start().starts_with('{') || tree::parse(&text).is_ok()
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

pub fn has_json_name(path: &Path) -> bool {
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
    let mut fingerprint = String::new();
    for path in &inputs.paths {
        let input = args.kafka.load_input(path, args.changes.programs, &args.changes.edits.overrides);
        let loaded = input.and_then(|file| {
            if !is_single {
                return Ok((member_cases(args, &file, files.len())?, file));
            }
            let own;
            (own, fingerprint) = cases_with_fingerprint(args, &file)?;
            Ok((own, file))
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

    // Runs that have been made are merged, whatever their overrides have changed.
    if args.merge.is_empty() {
        let checked = check_effects(args, &files, &cases).and_then(|()| check_axes(&args.matrix, &cases));
        checked.map_err(|error| vec![(inputs.paths[0].clone(), error)])?;
    }
    warn_of_overrides(&cases);

    // A cluster file is expected in a folder. One that is named may be a scenario whose steps were forgotten.
    let is_named = |path: &&PathBuf| args.scenarios.iter().any(|named| identity(named) == identity(path));
    let skip = |path: &PathBuf| Skipped {
        path: path.clone(),
        reason: "has a cluster but no steps",
        hides_scenario: false,
    };
    let without_steps = Vec::from_iter(inputs.cluster_files.iter().filter(is_named).map(skip));
    warn_of_skipped(&without_steps);

    let named: Vec<String> = args.scenarios.iter().map(|path| path.display().to_string()).collect();
    let plan = Plan {
        scenario: named.join(" "),
        seeds: args.seeds.or_seed(args.plans.max_faults.and(Some(1))).or_default(),
        cases,
        shard: args.shard.or_whole(),
        fingerprint,
        skipped: [inputs.skipped.clone(), without_steps].concat(),
    };
    Ok((files, plan))
}

/// What the name of a setting changes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reach {
    AllLayers,
    /// Only the layer to which the name belongs, as in the lines of sweeps from the time of records of format 1.
    OwnLayer,
}

/// Returns the cases of a scenario, and the hash that their lines have. Where the reach of a name makes a difference, so
/// does the hash. A merge thus reports older lines as the runs that they are, with commands that repeat those.
fn cases_with_fingerprint(args: &SweepArgs, input: &Input) -> Result<(Vec<Case>, String), Error> {
    let cases = cases_of(args, input, Reach::AllLayers);
    let plain = fingerprint(args, input, Reach::OwnLayer);
    let mut given = args.changes.edits.overrides.iter().chain(args.matrix.iter().map(|(key, _)| key));
    if given.all(|key| key.starts_with('/')) {
        return Ok((cases?, plain));
    }

    let documents = |cases: &[Case]| Vec::from_iter(cases.iter().map(|case| case.scenario.document()));
    match (cases, cases_of(args, input, Reach::OwnLayer)) {
        (Ok(cases), Ok(older)) if documents(&cases) == documents(&older) => Ok((cases, plain)),
        (_, Ok(older)) if merge::has_fingerprint(&args.merge, &plain) => Ok((older, plain)),
        (cases, _) => Ok((cases?, fingerprint(args, input, Reach::AllLayers))),
    }
}

fn fingerprint(args: &SweepArgs, input: &Input, reach: Reach) -> String {
    let changes = &args.changes;
    let recorded = input.record().map(|it| it.overrides_of_format_1.as_ref().unwrap_or(&it.overrides));
    let overrides = [recorded.map_or(&[][..], Vec::as_slice), &changes.edits.overrides].concat();

    let with_plans = |identity: Option<String>| {
        let mut parts = [changes.with_loss_rule(&overrides), changes.edits.mutants.clone()].concat();
        parts.extend(identity);
        parts.extend((reach == Reach::AllLayers).then(|| "in all layers".to_owned()));
        input.file.fingerprint(&parts, input.addons.observed_nodes())
    };
    let stored = args.plans.identity_without_subjects().map(|identity| with_plans(Some(identity)));
    stored
        .filter(|stored| merge::has_fingerprint(&args.merge, stored))
        .unwrap_or_else(|| with_plans(args.plans.identity()))
}

/// Returns the variants of a scenario, or the one of a record, each with each cell of the matrix.
fn cases_of(args: &SweepArgs, input: &Input, reach: Reach) -> Result<Vec<Case>, Error> {
    let file = &input.file;
    let changes = &args.changes;
    let as_given = |variant: Option<&str>, set: &[String]| match reach {
        Reach::AllLayers => set.to_vec(),
        Reach::OwnLayer => file.in_own_layers(variant, set),
    };
    let apply = |variant: Option<&str>, set: &[String]| {
        let set = as_given(variant, set);
        // An override needs an effect only in some case, which `check_effects` requires.
        let file = file.clone().accepting(&set);
        let (scenario, _) = changes.apply(&file, variant, &input.overrides(&set))?;
        apache::check(&scenario, &input.addons, &file).map(|()| scenario)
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

    let mut cases =
        plan::cases(&input.addons, &variants, &changes.edits.overrides, &args.matrix, &arguments, apply)?;
    for case in &mut cases {
        let named = [&changes.edits.overrides[..], &case.cell].concat();
        let applied = as_given(case.variant.as_deref(), &named);
        if reach == Reach::OwnLayer {
            let [from, to] = [&named, &applied].map(|set| case.scenario.secrets.set_options(set));
            case.arguments = case.arguments.replacen(&from, &to, 1);
        }

        // The command and the page of this case alone would be refused.
        let is_refused = || file.with_overrides(case.variant.as_deref(), &input.overrides(&applied)).is_err();
        if !case.scenario.override_warnings.is_empty() && is_refused() {
            case.cell.push(ALLOW_NO_EFFECT.to_owned());
            case.arguments += &format!(" --set {ALLOW_NO_EFFECT}");
        }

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

/// Refuses a `--set`, or a value of the matrix, that has an effect in none of its cases.
fn check_effects(args: &SweepArgs, files: &[Input], cases: &[Case]) -> Result<(), Error> {
    let mut effective = BTreeSet::new();
    let mut refusals = Vec::new();
    for case in cases {
        let input = &files[case.member.as_ref().map_or(0, |member| member.index)];
        let cell = case.cell.iter().filter(|change| *change != ALLOW_NO_EFFECT);
        let given = Vec::from_iter(args.changes.edits.overrides.iter().chain(cell).cloned());
        if !case.cell.iter().any(|change| change == ALLOW_NO_EFFECT) {
            effective.extend(given);
            continue;
        }

        let all = input.overrides(&given);
        for change in given {
            match input.file.check_effect(case.variant.as_deref(), &all, &change) {
                Ok(()) => _ = effective.insert(change),
                Err(error) => refusals.push((change, error)),
            }
        }
    }

    let refusal = refusals.into_iter().find(|(change, _)| !effective.contains(change));
    refusal.map_or(Ok(()), |(_, error)| Err(Error::from_options(error)))
}

/// Refuses an axis of the matrix whose values all make the same run, in each scenario and variant, and beside any values of
/// the others.
fn check_axes(axes: &[(String, Vec<String>)], cases: &[Case]) -> Result<(), Error> {
    // The last axis changes from each case to the next, and each other one after all values of the axes behind it.
    let mut stride = 1;
    for (key, values) in axes.iter().rev() {
        let mut pairs = cases.iter().zip(&cases[stride..]).enumerate();
        let varies = pairs.any(|(index, (case, next))| {
            let is_last_value = index / stride % values.len() == values.len() - 1;
            !is_last_value && !case.scenario.is_same_run(&next.scenario)
        });
        if values.len() > 1 && !varies {
            let help = "give values that differ, and see that no later --matrix sets the same thing";
            let message =
                format!("error: --matrix {key}: all its values make the same run\n  = help: {help}");
            return Err(Error::new(ErrorKind::Invalid, message));
        }
        stride *= values.len();
    }
    Ok(())
}

/// Returns the cases of one of several scenarios.
fn member_cases(args: &SweepArgs, input: &Input, index: usize) -> Result<Vec<Case>, Error> {
    let name = input.argument.display().to_string();
    let in_file = |error: Error| match error.message.contains(&name) {
        true => error,
        false => Error { message: format!("{error}\n  = note: the scenario is {name}"), ..error },
    };
    let (mut cases, fingerprint) = cases_with_fingerprint(args, input).map_err(in_file)?;

    // Otherwise the sweep would end at this scenario's first run, after those of others.
    if args.merge.is_empty() {
        let allowed = cases.iter().try_for_each(|case| case.addons.check_allowed(&case.scenario));
        let refuse = |refusal| Error::new(ErrorKind::Invalid, format!("error: {}", RunError::from(refusal)));
        allowed.map_err(refuse).map_err(in_file)?;
    }

    let member = Member { index, name, file: input.file.path.display().to_string(), fingerprint };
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
