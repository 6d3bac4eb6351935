//! The output of `highwater test`: the failure or the pass, and the warnings of all runs.

use std::fmt::Write;

use reports::{RunReport, Verdict};
use search::sweep::pool::StopReason;
use search::sweep::show::{Status, SweepInfo};
use search::sweep::summary::failure_reason;
use search::sweep::totals::SweepTotals;
use serde_json::{Value, json};

use super::runs::Run;
use super::setup::Setup;
use crate::cli::out;

/// The number of different warnings that are kept.
const MAX_WARNINGS: usize = 20;
const UNCHECKED: &str = "No results were checked: name the topics with --from and --to.";
const MAX_QUOTED_LINES: usize = 5;
/// The name for warnings about the run itself, which have none in a report.
const RUN_WARNING: &str = "run";

/// The program's results, summed over all runs.
#[derive(Debug, Default)]
pub struct Observations {
    /// The name and text of each kind of warning, and the first seed that had it.
    warnings: Vec<(String, String, u64)>,
    inputs: u64,
    missing: u64,
    duplicates: u64,
}

impl Observations {
    pub fn add(&mut self, report: &RunReport) {
        let mut warnings: Vec<(&str, &str)> =
            report.warnings.iter().map(|text| (RUN_WARNING, text.as_str())).collect();
        for program in report.programs.values() {
            if let Some(delivery) = &program.delivery {
                self.inputs += delivery.inputs;
                self.missing += delivery.missing();
                self.duplicates += delivery.duplicates;
            }
            warnings.extend(program.warnings.iter().map(|warning| (warning.name, &*warning.text)));
        }
        for (name, text) in warnings {
            let is_known = |(known, known_text, _): &(String, String, u64)| {
                known == name && (name != RUN_WARNING || wording(known_text).eq(wording(text)))
            };
            if self.warnings.len() < MAX_WARNINGS && !self.warnings.iter().any(is_known) {
                self.warnings.push((name.to_owned(), text.to_owned(), report.seed));
            }
        }
    }

    fn counts(&self) -> Option<String> {
        let Observations { inputs, missing, duplicates, .. } = self;
        (*inputs > 0).then(|| format!("{inputs} messages, {missing} missing, {duplicates} repeated"))
    }

    pub fn warnings_json(&self) -> Value {
        self.warnings
            .iter()
            .map(|(name, text, seed)| json!({ "name": name, "text": text, "seed": seed }))
            .collect()
    }

    /// Renders the warnings, each followed by an empty line.
    pub fn warnings_text(&self) -> String {
        let paragraph =
            |(_, text, seed): &(String, String, u64)| hanging(&format!("warning, seed {seed}: "), text);
        self.warnings.iter().map(|warning| paragraph(warning) + "\n").collect()
    }
}

/// Renders a failed run with the command that repeats it, followed by an empty line.
pub fn failure(run: &Run, reproduce: Option<&str>) -> String {
    let report = &run.result.report;
    let deciding = report.violations.iter().find(|violation| violation.guaranteed);
    let about_program = deciding.filter(|violation| report.programs.contains_key(&violation.subject));
    let reason = match about_program.filter(|_| report.verdict != Verdict::Expectation) {
        Some(violation) => violation.explanation.clone(),
        None => failure_reason(report),
    };
    let mut text = hanging(&format!("seed {}: ", report.seed), &reason);
    let _ = writeln!(text, "  faults: {}", faults(run));
    if let Some(reproduce) = reproduce {
        let _ = writeln!(text, "  {reproduce}");
    }
    text + "\n"
}

fn faults(run: &Run) -> String {
    let kinds: Vec<String> = run.faults.iter().map(|fault| fault.kind.name()).collect();
    if kinds.is_empty() { "none".to_owned() } else { kinds.join(", ") }
}

/// Names a failure, and the faults that remain after shrinking.
pub fn title(run: &Run) -> String {
    let report = &run.result.report;
    let finding = report.violations.iter().find(|violation| violation.guaranteed);
    let name = finding.map_or_else(|| report.verdict.label().to_lowercase(), |finding| finding.name.clone());
    format!("{name} (faults: {})", faults(run))
}

/// Returns what the verdict covers besides the scope of a sweep, which has the warnings about the runs themselves.
pub fn scope(setup: &Setup, seen: &Observations) -> Vec<String> {
    let unchecked = (!setup.has_delivery()).then(|| UNCHECKED.to_owned());
    let habits = seen.warnings.iter().filter(|(name, ..)| name != RUN_WARNING);
    let habits = habits.map(|(_, text, seed)| format!("warning, seed {seed}: {text}"));
    seen.counts().into_iter().chain(unchecked).chain(setup.notes()).chain(habits).collect()
}

/// Renders the last lines.
pub fn footer(setup: &Setup, seen: &Observations, totals: &SweepTotals, info: &SweepInfo) -> String {
    let status = info.status(totals);
    let word = status.word();
    let note = match status {
        Status::Unfinished if info.ended == StopReason::OutOfTime => {
            "The time budget (--budget) ran out.\n".to_owned()
        }
        Status::Pass if !setup.has_delivery() => format!("{UNCHECKED}\n"),
        _ => String::new(),
    };
    let seeds = match totals.runs {
        runs if runs < info.planned => format!("{runs} of {} seeds", info.planned),
        1 => "1 seed".to_owned(),
        runs => format!("{runs} seeds"),
    };
    let counts = seen.counts().map_or(String::new(), |line| line + "\n");
    let scope = hanging("", &totals.counts.summary(&[]));
    let notes: String = setup.notes().iter().map(|note| hanging("", note)).collect();
    let (name, promise, seconds) = (&setup.name, setup.promise(), totals.virtual_ms / 1000);
    format!(
        "{word}  {name}: {promise}\n{counts}{notes}{scope}{seeds}, {seconds} s of cluster time in {:.1} s\n{note}",
        info.wall_seconds
    )
}

/// Returns the first line of a text without its digits, which differ between runs.
fn wording(text: &str) -> impl Iterator<Item = char> {
    text.chars().take_while(|c| *c != '\n').filter(|c| !c.is_ascii_digit())
}

/// Wraps the first line of a text behind a label. Further lines quote the program, and only the last few are kept.
fn hanging(label: &str, text: &str) -> String {
    let indent = " ".repeat(label.len().min(9));
    let options = textwrap::Options::new(out::width())
        .initial_indent(label)
        .subsequent_indent(&indent)
        .word_splitter(textwrap::WordSplitter::NoHyphenation);
    let (first, rest) = text.split_once('\n').unwrap_or((text, ""));
    let quoted = rest.lines().skip(rest.lines().count().saturating_sub(MAX_QUOTED_LINES));
    quoted.fold(textwrap::fill(first, options) + "\n", |all, line| all + line + "\n")
}
