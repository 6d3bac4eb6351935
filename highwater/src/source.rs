//! Finds scenarios and applies options to them. The library API and the command line share this.

use std::fmt::Write;
use std::path::Path;

use scenario::mutants::{self, Mutant};
use scenario::nearest::nearest;
use scenario::text::quote_argument;
use scenario::{Scenario, ScenarioFile};

use crate::{Error, ErrorKind, builtin};

/// Returns the path and text of a built-in scenario, or of one that `highwater explore` generates.
pub fn by_name(name: &str) -> Option<(String, String)> {
    let built_in = builtin::find(name).map(|(path, text)| (path, text.to_owned()));
    built_in.or_else(|| search::explore::text_by_name(name).map(|text| (format!("{name}.json"), text)))
}

/// Returns the help line for a name that is not a built-in scenario.
pub fn help_for_unknown(path: &Path) -> String {
    if builtin::exercise_number(&path.to_string_lossy()).is_some() {
        return "exercise-1 to exercise-11, exercise-13 and exercise-14 have a scenario".to_owned();
    }

    let names = builtin::names();
    let known = || names.iter().map(String::as_str);
    // The typo may be in a bare name, or in the last part of a path.
    let stem = path.file_stem().unwrap_or_default().to_string_lossy();
    let suggestion = nearest(&path.to_string_lossy(), known())
        .or_else(|| nearest(&stem, known()))
        .map_or(String::new(), |name| format!("did you mean \"{name}\"? "));
    format!("{suggestion}`highwater scenarios` lists them")
}

/// Returns the JSON pointer of a value that users take for a setting or an option.
pub fn pointer_for(name: &str) -> Option<&'static str> {
    match name.trim_start_matches("cluster.").replace(['-', '.'], "_").as_str() {
        "brokers" | "nodes" => Some("/cluster/brokers"),
        "controllers" => Some("/cluster/controllers"),
        "partitions" => Some("/topics/0/partitions"),
        "replicas" | "replication_factor" | "rf" => Some("/topics/0/replication_factor"),
        _ => None,
    }
}

/// Returns the error for an override such as `brokers=5`, to which the most similar setting would be no help.
pub(crate) fn not_a_setting(flag: &str, change: &str) -> Option<Error> {
    let (key, value) = change.split_once('=')?;
    let option = quote_argument(&format!("{}={value}", pointer_for(key)?)).to_string();
    let message = format!(
        "error: {flag} {change}: {key} is no setting of Kafka\n  = help: that is a value of the scenario: {flag} {option}"
    );
    Some(Error::new(ErrorKind::Invalid, message))
}

/// Applies a variant, overrides and mutants. Also returns `overrides`, extended by one that enables the mutants.
pub fn apply(
    file: &ScenarioFile,
    variant: Option<&str>,
    overrides: &[String],
    mutants: &[String],
) -> Result<(Scenario, Vec<String>), Error> {
    for name in mutants {
        Mutant::find(name).map_err(|refusal| {
            let message = format!("error: --mutant {name}: {}\n  = help: {}", refusal.text, refusal.help);
            Error::new(ErrorKind::Invalid, message)
        })?;
    }
    let mut overrides = overrides.to_vec();
    let mut scenario = file.with_overrides(variant, &overrides).map_err(|error| {
        overrides
            .iter()
            .find_map(|change| not_a_setting("--set", change))
            .unwrap_or_else(|| Error::from_options(error))
    })?;
    if !mutants.is_empty() {
        for cluster in scenario.clusters() {
            let enable_mutants = mutants::add_override(&cluster.mutants, mutants);
            overrides.extend(enable_mutants.map(|change| change.replacen("/cluster", &cluster.pointer(), 1)));
        }
        scenario = file.with_overrides(variant, &overrides).map_err(Error::from_options)?;
    }
    Ok((scenario, overrides))
}

/// Returns the options of `highwater run` for the arguments of [`apply`], each with a leading space.
pub fn arguments(
    scenario: &Scenario,
    variant: Option<&str>,
    overrides: &[String],
    mutants: &[String],
) -> String {
    let mut line = String::new();
    if let Some(variant) = variant {
        let _ = write!(line, " --variant {}", quote_argument(variant));
    }
    line += &scenario.secrets.set_options(overrides);
    for mutant in mutants {
        let _ = write!(line, " --mutant {}", quote_argument(mutant));
    }
    line
}

/// Draws a seed from the operating system, for a run that was given none.
#[expect(clippy::disallowed_types, reason = "the only random value that must differ between runs")]
pub fn random_seed() -> u64 {
    // 32 bits keep it short enough to read out to a class.
    u64::from(std::hash::BuildHasher::hash_one(&std::hash::RandomState::new(), 0u8) as u32)
}

/// Returns a `highwater run` that carries its scenario.
pub(crate) fn command_with_document(document: &str) -> String {
    let document = quote_argument(document);
    if cfg!(windows) {
        format!("$file = New-TemporaryFile; {document} > $file; highwater run $file.FullName")
    } else {
        format!("printf %s {document} | highwater run /dev/stdin")
    }
}
