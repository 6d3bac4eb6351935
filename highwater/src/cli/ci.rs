//! Output for CI systems.

use std::ffi::OsString;
use std::io::Write;
use std::path::{Path, PathBuf};

use account::Remark;
use account::Verdict;
use account::suite::Suite;
use clap::Args;
use reports::github;

use super::files::{self, OutputOption};
use crate::write::{self, Kind, Output};
use crate::{Error, ErrorKind};

/// Options for CI systems.
#[derive(Args, Clone, Debug, Default)]
pub struct CiArgs {
    /// Write a JUnit XML report to this file
    #[arg(long, value_name = "FILE")]
    pub junit: Option<PathBuf>,
    /// Write a SARIF 2.1.0 report to this file
    #[arg(long, value_name = "FILE")]
    pub sarif: Option<PathBuf>,
    /// Print GitHub Actions annotations (to standard error if JSON goes to standard output), and write the job's summary
    #[arg(long)]
    pub github: bool,
}

/// Returns the suite of a scenario that cannot be run, with a failure for each of its mistakes.
pub fn invalid_suite(scenario: &Path, error: &Error) -> Suite {
    let text = anstream::adapter::strip_str(&error.message).to_string();
    let mut suite = Suite::of_invalid_scenario(&scenario.display().to_string(), &text, error.line());
    let failures = &mut suite.checks[0].remarks;
    let file_of = |mistake: &crate::Diagnostic| mistake.file.as_ref().map(|path| path.display().to_string());
    failures[0].file = error.diagnostics().first().and_then(file_of);
    let first = failures[0].clone();
    failures.extend(error.diagnostics().iter().skip(1).map(|other| Remark {
        file: file_of(other),
        line: other.line,
        message: other.message.clone(),
        detail: other.help.clone().unwrap_or_default(),
        ..first.clone()
    }));
    suite
}

/// Adds to the summary of the current step, if GitHub has named a file for it.
fn append_job_summary(suites: &[Suite]) {
    let Some(path) = std::env::var_os("GITHUB_STEP_SUMMARY").filter(|path| !path.is_empty()) else { return };

    // All commands of a step share the file, and its limit.
    let used = std::fs::metadata(&path).map_or(0, |file| file.len() as usize);
    let summary = github::job_summary(suites, github::MAX_SUMMARY_BYTES.saturating_sub(used));

    // A container may have the variable without the file, which is no reason to fail the job.
    if let Err(error) = write::append(path.as_ref(), summary.as_bytes()) {
        super::out::eprintln(&format!(
            "warning: the job's summary, {}, cannot be written: {error}",
            path.display()
        ));
    }
}

impl CiArgs {
    /// Returns the earlier reports that are named in arguments which cannot be parsed.
    pub fn of_invalid(arguments: &[OsString]) -> CiArgs {
        let words: Vec<_> =
            arguments.iter().take_while(|word| *word != "--").map(|word| word.to_string_lossy()).collect();
        let earlier = |option: &str| {
            let value =
                words.iter().enumerate().find_map(|(index, word)| match word.strip_prefix(option)? {
                    "" => words.get(index + 1).map(|value| &**value),
                    rest => rest.strip_prefix('='),
                });
            value.map(PathBuf::from).filter(|path| path.is_file())
        };
        CiArgs { junit: earlier("--junit"), sarif: earlier("--sarif"), github: false }
    }

    /// True if any CI output was requested.
    pub fn any(&self) -> bool {
        self.junit.is_some() || self.sarif.is_some() || self.github
    }

    /// Returns the files to be written, each with its option, as [`files::check`] takes them.
    pub fn files(&self) -> [OutputOption<'_>; 2] {
        [("--junit", self.junit.as_ref(), Kind::Junit), ("--sarif", self.sarif.as_ref(), Kind::Sarif)]
    }

    /// Replaces earlier reports by ones that say "unfinished", so that a command that is killed leaves no green one.
    pub fn begin(&self) {
        for (output, text) in self.documents(&[Suite::unfinished()]) {
            output.withdraw(&text);
        }
    }

    /// Reports why nothing was run, on standard error and in the CI output. Returns the exit code.
    pub fn report_error(&self, scenario: &Path, message: &str, json_on_stdout: bool) -> u8 {
        self.report_invalid(scenario, &Error::new(ErrorKind::Invalid, message), json_on_stdout)
    }

    /// Like [`CiArgs::report_error`], for an error that may refer to a line of the scenario.
    pub fn report_invalid(&self, scenario: &Path, error: &Error, json_on_stdout: bool) -> u8 {
        self.report_all_invalid(&[scenario], &[(scenario.to_owned(), error.clone())], json_on_stdout)
    }

    /// Like [`CiArgs::report_invalid`], for the errors of several files. `inputs` are all files that were to be read.
    pub fn report_all_invalid(
        &self,
        inputs: &[&Path],
        errors: &[(PathBuf, Error)],
        json_on_stdout: bool,
    ) -> u8 {
        let messages: Vec<&str> = errors.iter().map(|(_, error)| error.message.as_str()).collect();
        let code = super::usage_error(&messages.join("\n\n"));

        if self.any() && files::check(inputs, &self.files()).is_ok() {
            let suites: Vec<Suite> = errors.iter().map(|(path, error)| invalid_suite(path, error)).collect();
            // If this fails too, the original error is the one to fix.
            let _ = self.write(&suites, json_on_stdout);
        }
        code
    }

    /// Writes the requested CI output, and returns the exit code that the same checks give.
    pub fn write(&self, suites: &[Suite], json_on_stdout: bool) -> Result<u8, String> {
        for (output, text) in self.documents(suites) {
            output.write(text)?;
        }
        if self.github {
            let lines = github::annotations(suites);
            if json_on_stdout {
                // Bypass `out`, which would escape these workflow commands.
                let _ = std::io::stderr().write_all(lines.as_bytes());
            } else {
                super::out::print(&lines);
            }
            append_job_summary(suites);
        }
        Ok(Verdict::of_suites(suites).exit_code())
    }

    /// Returns each requested report with its text.
    fn documents(&self, suites: &[Suite]) -> Vec<(Output, String)> {
        let mut documents = Vec::new();
        if let Some(path) = &self.junit {
            documents.push((Output::new(path, Kind::Junit), reports::junit::document(suites)));
        }
        if let Some(path) = &self.sarif {
            let document = reports::sarif::document(suites, env!("CARGO_PKG_VERSION"));
            let text = serde_json::to_string_pretty(&document).expect("a JSON value always serializes");
            let text = account::plain::escape_workflow_commands_in_json(&text) + "\n";
            documents.push((Output::new(path, Kind::Sarif), text));
        }
        documents
    }
}
