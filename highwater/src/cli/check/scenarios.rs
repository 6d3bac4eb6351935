//! Validates scenarios with all their variants, as `highwater sweep` does before its first run.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use account::plain::counted;
use account::suite::{SCENARIO_WARNING, Suite};
use account::{Check, Remark, Verdict};
use serde_json::{Value, json};

use super::CheckArgs;
use crate::Error;
use crate::cli::ci::invalid_suite;
use crate::cli::groups::nodes::KafkaArgs;
use crate::cli::input;
use crate::cli::programs::Permission;
use crate::cli::{USAGE, apache, files, out, sweep, sweep_inputs};

/// What is known of one file.
struct Validation {
    path: PathBuf,
    result: Result<ValidFile, Error>,
}

#[derive(Default)]
struct ValidFile {
    /// True if it has no steps, which its author may have forgotten.
    is_cluster_file: bool,
    variants: Vec<String>,
    warnings: Vec<String>,
}

/// Checks the files, and returns the exit code.
pub(super) fn check(args: &CheckArgs) -> Result<u8, String> {
    let (all, skipped): (Vec<Validation>, _) = match sweep_inputs::find(&args.files) {
        Ok(inputs) => {
            let paths = inputs.paths.into_iter().chain(inputs.cluster_files);
            (
                paths.map(|path| Validation { result: validate(&path, &args.kafka), path }).collect(),
                inputs.skipped,
            )
        }
        Err(refusals) => {
            let refused = |(path, error)| Validation { path, result: Err(error) };
            (refusals.into_iter().map(refused).collect(), Vec::new())
        }
    };
    files::check(&Vec::from_iter(all.iter().map(|it| it.path.as_path())), &args.ci.files())?;

    let of_skipped = skipped.iter().map(search::sweep::checks::skipped_suite);
    let suites = Vec::from_iter(all.iter().map(Validation::suite).chain(of_skipped));
    print_errors(&all);
    if args.json {
        let mut document = sweep::json::verdict_keys(&suites);
        document.insert("files".to_owned(), all.iter().map(Validation::to_json).collect());
        document
            .insert("skipped".to_owned(), skipped.iter().map(|it| it.path.display().to_string()).collect());
        out::json(&format!("{}\n", Value::Object(document)));
    } else {
        out::plain(&summary(&all, Verdict::of_suites(&suites)));
    }

    // An invalid scenario has the same exit code here as in every other command.
    let code = args.ci.write(&suites, args.json)?;
    let mut remarks = suites.iter().flat_map(|suite| &suite.checks).flat_map(|check| &check.remarks);
    Ok(if remarks.any(|remark| remark.error) { USAGE } else { code })
}

fn validate(path: &Path, kafka: &KafkaArgs) -> Result<ValidFile, Error> {
    if sweep_inputs::is_cluster_file(path) {
        let scenario =
            scenario::load_cluster_file(path, kafka.implementation()).and_then(|file| file.variant(None));
        let scenario = scenario.map_err(input::load_error)?;
        let warnings = [scenario.warnings, scenario.override_warnings].concat();
        return Ok(ValidFile { is_cluster_file: true, variants: Vec::new(), warnings });
    }

    let input = kafka.load_input(path, Permission::default(), &[])?;
    let variants = match input.record() {
        Some(record) => vec![record.variant.clone()],
        None => search::sweep::plan::variants(&input.file, None),
    };

    let mut valid = ValidFile::default();
    let mut known = BTreeSet::new();
    for variant in variants {
        let scenario = input.file.with_overrides(variant.as_deref(), &input.overrides(&[]));
        let scenario = scenario.map_err(input::load_error)?;
        apache::check(&scenario, &input.addons, &input.file)?;

        let place = variant.as_ref().map(|name| format!("variant {name}: ")).unwrap_or_default();
        let warnings = scenario.warnings.iter().chain(&scenario.override_warnings);
        let new = warnings.filter(|text| known.insert((*text).clone()));
        valid.warnings.extend(new.map(|text| format!("{place}{}", scenario.secrets.hide(text))));
        valid.variants.extend(variant);
    }
    Ok(valid)
}

/// A mistake in a shared cluster is an error of each scenario that takes it, and is printed once.
fn print_errors(all: &[Validation]) {
    let mut printed = BTreeSet::new();
    for error in all.iter().filter_map(|it| it.result.as_ref().err()) {
        if printed.insert(&error.message) {
            out::eprintln(&format!("{error}\n"));
        }
    }
}

fn summary(all: &[Validation], verdict: Verdict) -> String {
    let mut text = String::new();
    for Validation { path, result } in all {
        let path = path.display();
        let Ok(ValidFile { is_cluster_file, variants, warnings }) = result else {
            text += &format!("{path}: invalid\n");
            continue;
        };

        text += &match variants.len() as u64 {
            0 if *is_cluster_file => format!("{path}: valid, as a cluster file; nothing to run\n"),
            0 => format!("{path}: valid\n"),
            count => format!("{path}: valid, with {}\n", counted(count, "variant")),
        };
        text.extend(warnings.iter().map(|warning| format!("  warning: {warning}\n")));
    }

    let files = counted(all.len() as u64, "file");
    text + &match (all.iter().filter(|it| it.result.is_err()).count(), verdict) {
        (0, Verdict::Pass) => format!("\nPASS  {files} valid; nothing was run\n"),
        (0, _) => format!("\nUNDECIDED  {files} valid, but a link to further scenarios was skipped\n"),
        (invalid, _) => format!("\n{invalid} of {files} invalid\n"),
    }
}

impl Validation {
    fn suite(&self) -> Suite {
        match &self.result {
            Ok(valid) => {
                let warnings =
                    valid.warnings.iter().map(|text| Remark::new(SCENARIO_WARNING, text)).collect();
                let name = match valid.is_cluster_file {
                    true => "valid, as a cluster file; nothing to run",
                    false => "the scenario can be run",
                };
                let check = Check::new(name, Verdict::Pass, warnings);
                Suite::of_file(&self.path.display().to_string(), check)
            }
            Err(error) => invalid_suite(&self.path, error),
        }
    }

    fn to_json(&self) -> Value {
        let none = ValidFile::default();
        let ValidFile { variants, warnings, .. } = self.result.as_ref().unwrap_or(&none);
        let file = self.path.display().to_string();

        let suite = self.suite();
        let errors = suite.checks.iter().flat_map(|check| &check.remarks).filter(|remark| remark.error);
        let error = |it: &Remark| json!({ "file": it.file.as_ref().unwrap_or(&file), "line": it.line, "message": it.message });
        let errors = Vec::from_iter(errors.map(error));
        json!({ "file": file, "valid": self.result.is_ok(), "variants": variants, "errors": errors, "warnings": warnings })
    }
}
