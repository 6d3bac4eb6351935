//! The output of `highwater test`: the failure or the pass, and the warnings of all runs.

use std::collections::BTreeMap;
use std::fmt::Write;

use reports::{PlaceRole, Verdict};
use search::sweep::pool::StopReason;
use search::sweep::show::{Status, SweepInfo};
use search::sweep::summary::failure_reason;
use search::sweep::totals::SweepTotals;
use serde_json::{Value, json};

use super::document::Expected;
use super::faults::FaultKind;
use super::reference::Reference;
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
    filtered: u64,
    /// The inputs with a dead letter by topic, and those with a result by place.
    dead_letters: BTreeMap<String, u64>,
    results: BTreeMap<String, u64>,
    same_states: u64,
    faults: BTreeMap<FaultKind, FaultCount>,
    /// For each client that achieved nothing, the text that says so and the number of such runs.
    idle: BTreeMap<String, u64>,
    runs: u64,
    has_failure: bool,
}

#[derive(Clone, Copy, Debug, Default)]
struct FaultCount {
    tried: u64,
    fired: u64,
}

/// What a test has tried and shown.
pub struct Summary<'a> {
    pub setup: &'a Setup,
    pub reference: Option<&'a Reference>,
    pub seen: &'a Observations,
}

impl Observations {
    pub fn add(&mut self, run: &Run) {
        self.count(run);
        let report = &run.result.report;
        let mut warnings: Vec<(&str, &str)> =
            report.warnings.iter().map(|text| (RUN_WARNING, text.as_str())).collect();
        for program in report.programs.values() {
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

    fn count(&mut self, run: &Run) {
        self.runs += 1;
        self.has_failure |= run.result.report.verdict != Verdict::Pass;
        for (kind, has_fired) in run.fired() {
            let count = self.faults.entry(kind).or_default();
            count.tried += 1;
            count.fired += u64::from(has_fired);
        }
        for client in &run.result.report.scope.idle {
            *self.idle.entry(client.summary()).or_default() += 1;
        }
        // A run that expects nothing cannot say what is missing.
        let is_judged = !matches!(run.setup.expected, Expected::Any);
        let Some(delivery) = run.program().filter(|_| is_judged).and_then(|it| it.delivery.as_ref()) else {
            return;
        };
        self.inputs += delivery.inputs;
        self.missing += delivery.missing();
        self.duplicates += delivery.duplicates;
        self.filtered += if run.setup.same_state { 0 } else { delivery.without_result };
        self.same_states += u64::from(delivery.same_state == Some(true));
        for (topic, count) in &delivery.dead_letters {
            *self.dead_letters.entry(topic.clone()).or_default() += count;
        }
        for place in run.setup.places() {
            let count =
                delivery.outcomes.inputs.iter().filter(|input| input.results.contains_key(&place)).count();
            *self.results.entry(place).or_default() += count as u64;
        }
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
    let label = if run.setup.reference.is_some() {
        "without faults: ".to_owned()
    } else {
        format!("seed {}: ", report.seed)
    };
    let mut text = hanging(&label, &reason);
    text.extend(advice(run).iter().map(|advice| hanging("  ", advice)));
    if run.setup.reference.is_none() {
        let _ = writeln!(text, "  faults: {}", faults(run));
    }
    if let Some(reproduce) = reproduce {
        let _ = writeln!(text, "  {}{reproduce}", if run.is_rejected { "to see the run: " } else { "" });
    }
    text + "\n"
}

/// Returns what may help with a failed run: the errors that programs printed without faults, and options to try.
pub fn advice(run: &Run) -> Vec<String> {
    let (report, mut advice) = (&run.result.report, Vec::new());
    if report.verdict == Verdict::Pass {
        return advice;
    }
    let reason = failure_reason(report);
    for (name, program) in report.programs.iter().filter(|_| run.setup.reference.is_some()) {
        // The reason may have a line in a shortened form.
        let is_new = |line: &&String| !reason.contains(&line.trim().chars().take(100).collect::<String>());
        let errors = program.errors.iter().filter(is_new);
        let quoted: String = errors.take(MAX_QUOTED_LINES).map(|line| format!("\n  | {line}")).collect();
        advice.extend((!quoted.is_empty()).then(|| format!("{name} printed:{quoted}")));
    }
    advice.extend(run.help.clone());
    advice.extend(run.setup.dependencies.advice(&run.faults));
    let mut warnings = run.program().into_iter().flat_map(|program| &program.warnings);
    if !run.setup.warms_up && warnings.any(|warning| warning.name == "starts-at-latest") {
        advice.push(
            "To accept that it skips the input before its first commit, and test the rest, add --warm-up."
                .to_owned(),
        );
    }
    let inputs = &run.outcomes().inputs;
    let reads_nothing =
        run.setup.consumes() && !inputs.is_empty() && !inputs.iter().any(|input| input.is_fetched);
    if run.setup.reference.is_some() && reads_nothing {
        let text = "--from must name a topic that it reads. If it waits for further topics, create them with --topic.";
        advice.push(text.to_owned());
    }
    if run.setup.reference.is_some() && may_have_results_elsewhere(run) {
        advice.push(
            "--to and --results say where the results are, --value what an input looks like, and --result-id how a \
             result names it. --same-state tests results that name no input."
                .to_owned(),
        );
    }
    advice
}

/// Returns true if a program has fetched input, and nothing but perhaps its log shows what became of it.
fn may_have_results_elsewhere(run: &Run) -> bool {
    let outcomes = run.outcomes();
    let is_outcome = |place: &String| match outcomes.places.get(place) {
        Some(PlaceRole::Results) => !run.setup.assumes_stdout(),
        role => role == Some(&PlaceRole::DeadLetters),
    };
    !run.setup.same_state
        && outcomes.inputs.iter().any(|input| input.is_fetched)
        && !outcomes.inputs.iter().flat_map(|input| input.results.keys()).any(is_outcome)
}

/// Says how the scenario of `--print` differs from the one that a test would run.
pub fn print_note(setup: &Setup) -> &'static str {
    if setup.same_state {
        "note: this scenario accepts any state. A test adds the number of inputs and the state of a run without faults."
    } else if setup.finds_places {
        "note: a test adds the topics and the numbers of results that a run without faults shows, and may then choose \
         other faults for this seed. Name the topics with --to."
    } else {
        "note: this scenario requires one result for each input. A test adds the fan-out, routes and filters that a run \
         without faults shows."
    }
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

impl Summary<'_> {
    fn counts(&self) -> Option<String> {
        let Observations { inputs, missing, duplicates, filtered, same_states, runs, .. } = self.seen;
        let mut text = match self.setup.same_state {
            true => format!("{inputs} messages, the same state in {same_states} of {runs} runs"),
            false => format!("{inputs} messages, {missing} missing, {duplicates} repeated"),
        };
        text.extend((*filtered > 0).then(|| format!(", {filtered} filtered")));
        text.extend(
            self.seen.dead_letters.iter().map(|(topic, count)| format!(", {count} dead-lettered in {topic}")),
        );
        if self.seen.results.len() > 1 && !self.setup.same_state {
            let places = self
                .seen
                .results
                .iter()
                .map(|(place, count)| format!("{count} in {}", self.setup.label(place)));
            let _ = write!(text, "; results for {}", places.collect::<Vec<_>>().join(", "));
        }
        (*inputs > 0).then_some(text)
    }

    /// Returns a sentence for each thing that limits the verdict.
    fn notes(&self) -> Vec<String> {
        let mut notes = self.setup.notes();
        let idle = self.seen.idle.iter().filter(|(_, runs)| **runs == self.seen.runs);
        notes.extend(idle.map(|(text, _)| format!("In every run, {text}.")));
        if self.seen.has_failure {
            return notes;
        }
        notes.extend(self.reference.into_iter().flat_map(Reference::limits));
        let kinds = |is_listed: fn(FaultCount) -> bool| {
            let kinds = self.setup.kinds.iter().filter(|kind| is_listed(self.fault_count(kind)));
            Some(kinds.map(|kind| kind.name()).collect::<Vec<_>>()).filter(|names| !names.is_empty())
        };
        if let Some(names) = kinds(|count| count.tried > 0 && count.fired == 0) {
            notes.push(format!(
                "Faults that never fired, since their request did not come: {}.",
                names.join(", ")
            ));
        }
        if let Some(names) = kinds(|count| count.tried == 0) {
            let all = self.setup.kinds.len();
            notes.push(format!("These seeds tried {} of {all} kinds of faults.", all - names.len()));
        }
        notes.extend((!self.setup.has_delivery()).then(|| UNCHECKED.to_owned()));
        notes
    }

    fn fault_count(&self, kind: &FaultKind) -> FaultCount {
        self.seen.faults.get(kind).copied().unwrap_or_default()
    }

    /// Returns the lines that stand beside the verdict.
    pub fn lines(&self) -> Vec<String> {
        let findings = self.reference.into_iter().flat_map(Reference::findings);
        self.counts().into_iter().chain(findings).chain(self.notes()).collect()
    }

    /// Returns what the verdict covers besides the scope of a sweep, which has the warnings about the runs themselves.
    pub fn scope(&self) -> Vec<String> {
        let habits = self.seen.warnings.iter().filter(|(name, ..)| name != RUN_WARNING);
        let habits = habits.map(|(_, text, seed)| format!("warning, seed {seed}: {text}"));
        self.lines().into_iter().chain(habits).collect()
    }

    pub fn to_json(&self) -> Value {
        let faults = self.setup.kinds.iter().map(|kind| {
            let FaultCount { tried, fired } = self.fault_count(kind);
            (kind.name(), json!({ "tried": tried, "fired": fired }))
        });
        json!({
            "from": self.setup.sources().collect::<Vec<_>>(),
            "to": self.setup.places(),
            "stdout_assumed": self.setup.assumes_stdout(),
            "reference": self.reference.map(Reference::to_json),
            "inputs": self.seen.inputs,
            "missing": self.seen.missing,
            "repeated": self.seen.duplicates,
            "filtered": self.seen.filtered,
            "dead_letters": self.seen.dead_letters,
            "with_result": self.seen.results,
            "same_state": self.setup.same_state.then_some(self.seen.same_states),
            "faults": faults.collect::<Value>(),
            "notes": self.notes(),
        })
    }

    /// Renders the last lines.
    pub fn footer(&self, totals: &SweepTotals, info: &SweepInfo) -> String {
        let status = info.status(totals);
        let qualification = match status {
            Status::Pass if self.setup.assumes_stdout() => {
                " (only its printed lines were checked)".to_owned()
            }
            Status::Pass if self.seen.filtered > 0 => {
                format!(" ({} of {} inputs filtered)", self.seen.filtered, self.seen.inputs)
            }
            Status::Pass if !self.seen.dead_letters.is_empty() => {
                let count: u64 = self.seen.dead_letters.values().sum();
                format!(" ({count} of {} inputs dead-lettered)", self.seen.inputs)
            }
            Status::Pass if self.reference.is_some_and(Reference::count_varies) => {
                " (the number of results varies)".to_owned()
            }
            _ => String::new(),
        };
        let mut text =
            format!("{}  {}: {}{qualification}\n", status.word(), self.setup.name, self.setup.promise());
        text.extend(self.lines().iter().map(|line| hanging("", line)));
        text += &hanging("", &totals.counts.summary(&[]));
        let seeds = match totals.runs {
            runs if runs < info.planned => format!("{runs} of {} seeds", info.planned),
            1 => "1 seed".to_owned(),
            runs => format!("{runs} seeds"),
        };
        let seconds = totals.virtual_ms / 1000;
        let _ = writeln!(text, "{seeds}, {seconds} s of cluster time in {:.1} s", info.wall_seconds);
        if matches!(status, Status::Unfinished) && info.ended == StopReason::OutOfTime {
            text += "The time budget (--budget) ran out.\n";
        }
        text
    }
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
