//! The text and the JSON of a test's result: its warnings, crashes and failures, and what the verdict covers.

use std::fmt::Write;

use reports::plain::counted;
use search::sweep::failures::FailureGroup;
use search::sweep::plan::Plan;
use search::sweep::pool::StopReason;
use search::sweep::show::{MAX_SEED_RANGES, Status, SweepInfo};
use serde_json::{Value, json};

use crate::cli::out;
use service_test::results::advice::MAX_QUOTED_LINES;
use service_test::results::record::{CrashRecord, RUN_WARNING};
use service_test::results::saved::SavedRun;
use service_test::results::{CrashGroup, FaultCount, Results};
use service_test::setup::Setup;
use service_test::test::search_loop::MAX_SAVED_FAILURES;

const UNCHECKED: &str = "No results were checked: name the topics with --from and --to.";
pub const UNTESTED: &str = "No fault fired, so nothing was tested. Choose other --faults, or more --seeds.";
/// The most combinations that a note names.
const MAX_LISTED: usize = 3;

/// What a test has tried and shown.
pub struct Summary<'a> {
    pub setup: &'a Setup,
    pub plan: &'a Plan,
    pub results: &'a Results,
    pub info: SweepInfo,
    /// The seeds whose scenarios could not be written.
    pub unwritten: &'a [u64],
}

impl Summary<'_> {
    pub fn status(&self) -> Status {
        match self.info.status(&self.results.totals) {
            Status::Pass if self.results.is_untested() => Status::Fail,
            Status::Pass if !self.results.unfinished.is_empty() => Status::Unfinished,
            status => status,
        }
    }

    /// Returns the plan of a sweep over the saved scenario of a seed, if there is one.
    pub fn plan_of(&self, seed: u64) -> Option<Plan> {
        let is_written = self.results.saved.contains_key(&seed) && !self.unwritten.contains(&seed);
        is_written.then(|| Plan {
            scenario: self.setup.options.file_name(seed).display().to_string(),
            ..self.plan.clone()
        })
    }

    pub fn reproduce(&self, seed: u64) -> Option<String> {
        self.plan_of(seed).map(|plan| plan.reproduce(seed, 0))
    }

    /// Returns each kind of failure with its saved runs.
    pub fn failures(&self) -> Vec<(&FailureGroup, Vec<&SavedRun>)> {
        let saved_of = |group: &FailureGroup| {
            self.results.saved.values().filter(|saved| group.contains(saved.seed, 0)).collect()
        };
        self.results.totals.failures.groups().into_iter().map(|group| (group, saved_of(group))).collect()
    }

    // --- paragraphs, each followed by an empty line

    /// Renders the warnings, and then the crashes. The serious ones come last, next to the verdict.
    pub fn warnings(&self, is_verbose: bool) -> String {
        let mut text = String::new();
        for warning in &self.results.warnings {
            text += &(hanging(&format!("warning, seed {}: ", warning.seed), &warning.text) + "\n");
        }
        for CrashGroup { first, seed, .. } in self.results.crashes.iter().filter(|it| !it.first.is_serious())
        {
            // To exit is a correct reaction to these faults, so the error says enough.
            let short =
                format!("{} crashed with exit code {}:\n  | {}", first.program, first.exit_code, first.error);
            let crash = if is_verbose || first.error.is_empty() { &first.text } else { &short };
            text += &hanging(&format!("warning, seed {seed}: "), crash);
            text += &(hanging("  faults: ", &first.faults) + "\n");
        }
        let crashes = self.results.serious_crashes().filter(|group| !self.is_quoted_by_failure(group));
        text.extend(crashes.map(|group| self.crash(group) + "\n"));
        for (seed, reason) in self.results.unfinished.iter().take(MAX_LISTED) {
            text += &hanging(&format!("seed {seed} has no verdict: "), reason);
            text += &(self.results.saved.get(seed).map_or(String::new(), |saved| self.origin(saved)) + "\n");
        }
        text
    }

    /// Returns true if a crash has failed its run, whose reason then quotes the same error.
    fn is_quoted_by_failure(&self, CrashGroup { first, seed, .. }: &CrashGroup) -> bool {
        let last_quoted = first.text.lines().skip(1).last();
        let mut failed = self.failures().into_iter().flat_map(|(_, saved)| saved);
        last_quoted.is_some_and(|line| failed.any(|saved| saved.seed == *seed && saved.reason.contains(line)))
    }

    fn crash(&self, group: &CrashGroup) -> String {
        let (CrashGroup { first, seed, .. }, text) = (group, self.results.text_of(group));
        let label = format!("CRASH{}, seed {seed}: ", circumstances(first));
        let saved = self.results.saved.get(seed).filter(|saved| saved.crashes.contains_key(&first.signature));
        let origin = saved.map_or_else(|| hanging("  faults: ", &first.faults), |saved| self.origin(saved));
        // The lines of a crash are already chosen, and the first may be the library's reason.
        let quoted: String = text.lines().skip(1).flat_map(|line| [line, "\n"]).collect();
        hanging(&label, first_line(text)) + &quoted + &origin
    }

    pub fn failure(&self, group: &FailureGroup, saved: &[&SavedRun]) -> String {
        let mut text = String::new();
        if group.runs() > 1 {
            let seeds = group.seed_lines(self.plan, MAX_SEED_RANGES).join("");
            text += &hanging("", &format!("{}, {seeds}", group.title()));
            if (1..group.runs()).contains(&(saved.len() as u64)) {
                text += &hanging(
                    "",
                    &format!(
                        "Those that are not shown have all faults of one that is, or came after {MAX_SAVED_FAILURES} were saved."
                    ),
                );
            }
        }
        for saved in saved {
            let label = saved
                .faults
                .as_ref()
                .map_or("without faults: ".to_owned(), |_| format!("seed {}: ", saved.seed));
            text += &hanging(&label, &saved.reason);
            text.extend(saved.advice.iter().map(|advice| hanging("  ", advice)));
            text += &(self.origin(saved) + "\n");
        }
        text
    }

    /// Renders the faults and the setting of a saved run, and the command that repeats it.
    fn origin(&self, saved: &SavedRun) -> String {
        let mut text: String = saved.faults.iter().map(|faults| hanging("  faults: ", faults)).collect();
        text.extend((!saved.setting.is_empty()).then(|| hanging("  setting: ", &saved.setting)));
        if let Some(reproduce) = self.reproduce(saved.seed) {
            if !saved.output.is_empty() {
                let _ = writeln!(
                    text,
                    "  output: {}",
                    self.setup.options.file_name(saved.seed).with_extension("log").display()
                );
            }
            let _ =
                writeln!(text, "  {}{reproduce}", if saved.is_rejected { "to see the run: " } else { "" });
        }
        text
    }

    // --- what stands beside the verdict

    fn counts(&self) -> Option<String> {
        let (counts, runs) = (&self.results.counts, self.results.totals.runs);
        let mut text = match self.setup.options.same_state {
            true => {
                format!("{} inputs, the same state in {} of {runs} runs", counts.inputs, counts.same_states)
            }
            false => format!(
                "{} inputs in {}; results: {} missing, {} repeated",
                counts.inputs,
                counted(runs, "seed"),
                counts.missing,
                counts.repeated
            ),
        };
        text.extend((counts.filtered > 0).then(|| format!(", {} filtered", counts.filtered)));
        text.extend(
            counts.dead_letters.iter().map(|(topic, count)| format!(", {count} dead-lettered in {topic}")),
        );
        if counts.results.len() > 1 && !self.setup.options.same_state {
            let label = |place| self.results.basis.labels.get(place).unwrap_or(place);
            let places = counts.results.iter().map(|(place, count)| format!("{count} in {}", label(place)));
            let _ = write!(text, "; results for {}", places.collect::<Vec<_>>().join(", "));
        }
        (counts.inputs > 0).then_some(text)
    }

    /// Returns the number of combinations of a point and an outcome: those that have fired, and all.
    fn combinations(&self) -> (u64, u64) {
        let fired = self.results.combinations.values().filter(|count| count.fired > 0).count() as u64;
        let all =
            self.results.basis.points.values().fold(0, |sum: u64, point| sum.saturating_add(point.outcomes));
        (fired, all)
    }

    fn never_fired(&self) -> Vec<&String> {
        self.results
            .combinations
            .iter()
            .filter(|(_, count)| count.fired == 0)
            .map(|(label, _)| label)
            .collect()
    }

    /// Returns a sentence on how hard the search has tried.
    fn effort(&self) -> Option<String> {
        let points = &self.results.basis.points;
        let mut text = format!("The search found {} of failure", counted(points.len() as u64, "point"));
        let in_recovery = points.values().filter(|point| point.only_in_recovery).count();
        text.extend((in_recovery > 0).then(|| format!(", {in_recovery} of them only after a fault")));
        let (fired, all) = self.combinations();
        let _ = write!(text, ", and tried {fired} of their {all} outcomes.");
        text.extend((fired < all).then_some(" More --seeds or a --budget try more."));
        (!points.is_empty() && !self.results.has_failure()).then_some(text)
    }

    /// Returns a sentence for each thing that limits the verdict.
    fn notes(&self) -> Vec<String> {
        let (results, mut notes) = (self.results, self.setup.options.notes());
        let idle = results.idle.iter().filter(|(_, runs)| **runs == results.runs());
        notes.extend(idle.map(|(text, _)| format!("In every run, {text}.")));
        if !results.unfinished.is_empty() {
            let seeds = counted(results.unfinished.len() as u64, "seed");
            notes.push(format!("{seeds} reached the limit of processor time; --cpu-limit raises it."));
        }
        if results.has_failure() {
            return notes;
        }
        notes.extend(results.basis.limits.iter().cloned());
        notes.extend(results.basis.unsupported_partitions.map(|count| {
            let name = &self.setup.options.name;
            format!("With --partitions {count}, {name} fails even without faults, so the number was not varied further.")
        }));
        notes.extend(results.basis.needs_equal_partitions.then(|| {
            let name = &self.setup.options.name;
            format!("With more partitions for results than for inputs, {name} fails even without faults, so they were kept equal.")
        }));
        notes.extend(self.notes_on_faults());
        notes.extend((!self.setup.options.has_delivery()).then(|| UNCHECKED.to_owned()));
        notes
    }

    fn notes_on_faults(&self) -> Vec<String> {
        let (all, mut notes) = (&self.results.basis.kinds, Vec::new());
        let kinds = |is_listed: fn(FaultCount) -> bool| {
            all.iter().filter(move |kind| is_listed(self.fault_count(kind)))
        };
        let mut missed: Vec<String> = kinds(|count| count.tried > 0 && count.fired == 0).cloned().collect();
        let combinations = self.never_fired();
        missed.extend(combinations.iter().take(MAX_LISTED).map(|label| format!("\"{label}\"")));
        missed.extend(
            (combinations.len() > MAX_LISTED)
                .then(|| format!("and {} more", combinations.len() - MAX_LISTED)),
        );
        if !missed.is_empty() {
            notes.push(format!("Faults that never fired: {}.", missed.join(", ")));
        }
        let tried = kinds(|count| count.tried > 0).count();
        if tried < all.len() {
            notes.push(format!("These seeds tried {tried} of {} kinds of faults.", all.len()));
        }
        notes.extend(self.results.is_untested().then(|| UNTESTED.to_owned()));
        notes
    }

    fn fault_count(&self, kind: &String) -> FaultCount {
        self.results.kinds.get(kind).copied().unwrap_or_default()
    }

    pub fn lines(&self) -> Vec<String> {
        let findings = self.results.basis.findings.iter().cloned();
        self.counts().into_iter().chain(findings).chain(self.effort()).chain(self.notes()).collect()
    }

    /// Returns what the verdict covers besides the scope of a sweep, which has the warnings about the runs themselves.
    pub fn scope(&self) -> Vec<String> {
        let habits = self.results.warnings.iter().filter(|warning| warning.name != RUN_WARNING);
        let habits = habits.map(|warning| format!("warning, seed {}: {}", warning.seed, warning.text));
        let crashes = self.results.serious_crashes();
        let crashes = crashes.map(|group| {
            format!(
                "crash{}, seed {}: {}",
                circumstances(&group.first),
                group.seed,
                self.results.text_of(group)
            )
        });
        self.lines().into_iter().chain(crashes).chain(habits).collect()
    }

    fn qualification(&self) -> Option<String> {
        let Results { basis, counts, .. } = self.results;
        let dead_letters = counts.dead_letters.values().fold(0, |sum: u64, count| sum.saturating_add(*count));
        let limit = if basis.assumes_stdout {
            Some("only its printed lines were checked".to_owned())
        } else if counts.filtered > 0 {
            Some(format!("{} of {} inputs filtered", counts.filtered, counts.inputs))
        } else if !counts.dead_letters.is_empty() {
            Some(format!("{dead_letters} of {} inputs dead-lettered", counts.inputs))
        } else {
            basis.count_varies.then(|| "the number of results varies".to_owned())
        };
        let worst = self.results.serious_crashes().max_by_key(|group| group.first.is_retriable);
        let crashes = worst.map(|group| format!("it crashes{}", circumstances(&group.first)));
        let partitions = basis
            .unsupported_partitions
            .map(|_| format!("only with {} partitions", self.setup.options.partitions));
        let partitions = partitions
            .or(basis.needs_equal_partitions.then(|| "only with equally many partitions".to_owned()));
        let all: Vec<String> = limit.into_iter().chain(partitions).chain(crashes).collect();
        match self.status() {
            Status::Fail if self.results.is_untested() => Some("no fault fired".to_owned()),
            Status::Pass if !all.is_empty() => Some(all.join("; ")),
            _ => None,
        }
    }

    /// Returns what has become of the records in Kafka. All of them can be present although a program has lost a result.
    fn ledger(&self) -> String {
        format!("Kafka's records, of all writers: {}", self.results.totals.counts.summary(&[]))
    }

    /// Replaces the line of the ledger, as a sweep words it, by one that cannot be taken for a count of results.
    pub fn label_ledger(&self, lines: &mut [String]) {
        let of_sweep = self.results.totals.counts.summary(&[]);
        lines.iter_mut().filter(|line| **line == of_sweep).for_each(|line| *line = self.ledger());
    }

    /// Renders the last lines.
    pub fn footer(&self) -> String {
        let (status, totals) = (self.status(), &self.results.totals);
        let qualification = self.qualification().map_or(String::new(), |text| format!(" ({text})"));
        let promise = &self.results.basis.promise;
        let mut text = format!("{}  {}: {promise}{qualification}\n", status.word(), self.setup.options.name);
        text.extend(self.lines().iter().map(|line| hanging("", line)));
        text += &hanging("", &self.ledger());
        let seeds = match totals.runs {
            runs if runs < self.info.planned => format!("{runs} of {} seeds", self.info.planned),
            1 => "1 seed".to_owned(),
            runs => format!("{runs} seeds"),
        };
        let seconds = totals.virtual_ms / 1000;
        let _ = writeln!(text, "{seeds}, {seconds} s of cluster time in {:.1} s", self.info.wall_seconds);
        if self.info.lacks_runs(totals)
            && self.info.ended == StopReason::OutOfTime
            && status == Status::Unfinished
        {
            text += "The time budget (--budget) ran out.\n";
        }
        text
    }

    // --- JSON

    pub fn warnings_json(&self) -> Value {
        let warnings = self.results.warnings.iter().map(|it| (it.name.as_str(), it.text.as_str(), it.seed));
        let crashes = self.results.crashes.iter().map(|it| (RUN_WARNING, self.results.text_of(it), it.seed));
        warnings
            .chain(crashes)
            .map(|(name, text, seed)| json!({ "name": name, "text": text, "seed": seed }))
            .collect()
    }

    pub fn to_json(&self) -> Value {
        let Results { basis, counts, .. } = self.results;
        let faults = basis.kinds.iter().map(|kind| {
            let FaultCount { tried, fired } = self.fault_count(kind);
            (kind.clone(), json!({ "tried": tried, "fired": fired }))
        });
        let crashes = self.results.crashes.iter().map(|CrashGroup { first, seed, runs }| {
            json!({ "error": first.error, "seed": seed, "runs": runs, "under_retriable_faults": first.is_under_retriable_faults() })
        });
        let saved = self.results.saved.values().map(|saved| {
            let (faults, reproduce) = (&saved.faults, self.reproduce(saved.seed));
            json!({ "seed": saved.seed, "faults": faults, "setting": saved.setting, "reproduce": reproduce })
        });
        let (fired, all) = self.combinations();
        let mut document = basis.json.clone();
        let rest = json!({
            "inputs": counts.inputs,
            "missing": counts.missing,
            "repeated": counts.repeated,
            "filtered": counts.filtered,
            "dead_letters": counts.dead_letters,
            "with_result": counts.results,
            "same_state": self.setup.options.same_state.then_some(counts.same_states),
            "faults": faults.collect::<Value>(),
            "notes": self.notes(),
            "status": self.status().word().to_lowercase(),
            "libraries": self.results.libraries,
            "points": basis.points,
            "combinations": { "found": all, "tried": fired, "never_fired": self.never_fired() },
            "crashes": crashes.collect::<Value>(),
            "unfinished": self.results.unfinished.keys().collect::<Vec<_>>(),
            "saved": saved.collect::<Value>(),
        });
        service_test::json::extend(&mut document, rest);
        document
    }
}

/// Returns what makes a crash serious, after a space.
fn circumstances(crash: &CrashRecord) -> &'static str {
    if crash.is_without_faults {
        " without faults"
    } else if crash.is_retriable {
        " under retriable faults"
    } else {
        " with a signal"
    }
}

fn first_line(text: &str) -> &str {
    text.lines().next().unwrap_or_default()
}

/// Wraps the first line of a text behind a label. Further lines quote the program, and only the last few are kept.
fn hanging(label: &str, text: &str) -> String {
    let indent = " ".repeat(label.len().min(9));
    let options = textwrap::Options::new(out::width())
        .initial_indent(label)
        .subsequent_indent(&indent)
        .word_splitter(textwrap::WordSplitter::NoHyphenation);
    let (first, rest) = text.split_once('\n').unwrap_or((text, ""));
    let lines: Vec<&str> = rest.lines().collect();
    let (dropped, kept) = lines.split_at(lines.len().saturating_sub(MAX_QUOTED_LINES));
    // Without its heading, the last part of a quote would seem to belong to the first.
    let heading = dropped.iter().rfind(|line| !line.starts_with("  |"));
    heading.into_iter().chain(kept).fold(textwrap::fill(first, options) + "\n", |all, line| all + line + "\n")
}
