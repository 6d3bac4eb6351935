//! The verdict of a test and what it covers, as text and as JSON.

use std::collections::BTreeMap;
use std::fmt::Write;

use account::Verdict;
use account::plain::counted;
use account::scope::Counts;
use search::sweep::failures::FailureGroup;
use search::sweep::info::SweepInfo;
use search::sweep::plan::Plan;
use search::sweep::pool::StopReason;
use serde_json::{Value, json};

use super::progress::SavedFiles;
use service_test::faults::ServiceFaultKind;
use service_test::results::record::RUN_WARNING;
use service_test::results::saved::SavedRun;
use service_test::results::{CrashGroup, FaultCount, Results};
use service_test::setup::Setup;
use service_test::test::TeamFiles;

use super::paragraphs::{circumstances, hanging};

const UNCHECKED: &str = "No results were checked: name the topics with --from and --to.";
pub const UNTESTED: &str = "No fault fired, so nothing was tested. Choose other --faults, or more --seeds.";
/// The most combinations that a note names.
pub const MAX_LISTED: usize = 3;

/// What a test has tried and shown.
pub struct Summary<'a> {
    pub setup: &'a Setup,
    pub plan: &'a Plan,
    pub results: &'a Results,
    pub info: SweepInfo,
    pub is_gate: bool,
    pub team: &'a TeamFiles,
    /// The files of each seed whose scenario was written.
    pub files: &'a BTreeMap<u64, SavedFiles>,
}

impl Summary<'_> {
    /// Returns the plan of a sweep over the saved scenario of a seed, if there is one.
    pub fn plan_of(&self, seed: u64) -> Option<Plan> {
        let files = self.files.get(&seed).filter(|_| self.results.saved.contains_key(&seed))?;
        Some(Plan { scenario: files.scenario.display().to_string(), ..self.plan.clone() })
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

    // --- the lines below the verdict

    /// The seeds of the gate mean little to a user.
    fn unit(&self) -> &'static str {
        if self.is_gate { "run" } else { "seed" }
    }

    fn counts(&self) -> Option<String> {
        let (counts, runs) = (&self.results.counts, self.results.totals.runs);
        let mut text = match self.setup.options.same_state {
            true => {
                format!("{} inputs, the same state in {} of {runs} runs", counts.inputs, counts.same_states)
            }
            false => format!(
                "{} inputs in {}; results: {} missing, {} repeated",
                counts.inputs,
                counted(runs, self.unit()),
                counts.missing,
                counts.repeated
            ),
        };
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

    /// Returns a sentence on how hard the test has tried, and how to try harder.
    fn effort(&self) -> Option<String> {
        if self.is_gate {
            let fired = self
                .results
                .kinds
                .iter()
                .filter(|(kind, count)| count.fired > 0 && self.results.basis.kinds.contains(kind));
            let mut text = format!("The gate tried {}", counted(fired.count() as u64, "named fault"));
            let saved = self.results.saved_failures;
            text.extend((saved > 0).then(|| format!(" and {}", counted(saved, "saved failure"))));
            return (self.verdict() == Verdict::Pass)
                .then(|| text + ". To search for rarer faults, add --budget 10m.");
        }

        let points = &self.results.basis.points;
        let kinds = counted(points.len() as u64, "kind");
        let mut text = format!("The search found {kinds} of requests and writes");
        let in_recovery = points.values().filter(|point| point.only_in_recovery).count();
        text.extend((in_recovery > 0).then(|| format!(", {in_recovery} of them only after a fault")));
        let (fired, all) = self.combinations();
        let _ = write!(text, ", and tried {fired} of the {all} faults that can hit them.");
        text.extend((fired < all).then_some(" More --seeds or a --budget try more."));
        (!points.is_empty() && !self.results.has_failure()).then_some(text)
    }

    /// Returns a sentence for each thing that limits the verdict.
    fn notes(&self) -> Vec<String> {
        let results = self.results;
        let mut notes = self.setup.options.notes();
        notes.extend(results.notes.iter().cloned());
        let idle = results.idle.iter().filter(|(_, runs)| **runs == results.runs());
        notes.extend(idle.map(|(text, _)| format!("In every run, {text}.")));
        if !results.unfinished.is_empty() {
            let seeds = counted(results.unfinished.len() as u64, "seed");
            notes.push(format!("{seeds} reached the limit of processor time; --cpu-limit raises it."));
        }
        if results.has_failure() {
            notes.extend(self.notes_on_quotes());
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
        notes.extend(results.coverage.iter().cloned());
        notes.extend(self.misses());
        notes.extend(self.notes_on_faults());
        notes.extend(self.note_on_unsent_inputs());
        notes.extend(self.notes_on_entries());
        notes.extend((!self.setup.options.has_delivery()).then(|| UNCHECKED.to_owned()));
        notes
    }

    /// Returns a sentence for each fault whose miss prevents a PASS.
    pub fn misses(&self) -> impl Iterator<Item = String> {
        self.results.missed.iter().map(|check| {
            format!(
                "This fault missed in every attempt, although the run without faults has such requests: {}. To pass \
                 without it, add --skip {}.",
                check.details(),
                check.faults[0].kind.name()
            )
        })
    }

    fn note_on_unsent_inputs(&self) -> Option<String> {
        let kinds = self.setup.unsent_inputs();
        let inputs = match kinds[..] {
            [] => return None,
            [ServiceFaultKind::Tombstone] => "tombstones",
            [_] => "aborted inputs",
            _ => "tombstones, aborted inputs",
        };
        let names = Vec::from_iter(kinds.iter().map(|kind| kind.name())).join(",");
        Some(format!("Not sent: {inputs} (--also {names})."))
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
            notes.push(format!("These {}s tried {tried} of {} kinds of faults.", self.unit(), all.len()));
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
        let accepted =
            self.accepted_findings().into_iter().map(|(seed, text)| format!("accepted, seed {seed}: {text}"));
        self.lines().into_iter().chain(accepted).chain(crashes).chain(habits).collect()
    }

    fn qualification(&self) -> Option<String> {
        let Results { basis, counts, .. } = self.results;
        let dead_letters = counts.dead_letters.values().fold(0, |sum: u64, count| sum.saturating_add(*count));
        let limit = if !counts.dead_letters.is_empty() {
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
        let accepted = self.results.accepted.len() as u64;
        let accepted = (accepted > 0).then(|| counted(accepted, "accepted finding"));
        let all: Vec<String> = accepted.into_iter().chain(limit).chain(partitions).chain(crashes).collect();
        match self.verdict() {
            Verdict::Expectation if self.results.is_untested() => Some("no fault fired".to_owned()),
            Verdict::Undecided if !self.results.missed.is_empty() => {
                Some(format!("{} missed", counted(self.results.missed.len() as u64, "fault")))
            }
            Verdict::Pass if !all.is_empty() => Some(all.join("; ")),
            _ => None,
        }
    }

    /// Returns what has become of the messages in Kafka. All of them can be present although a program has lost a result,
    /// so a failed test has this line only if some are lost. The gate has no room for it otherwise either.
    fn ledger(&self) -> Option<String> {
        let counts = Counts { results: None, ..self.results.totals.counts };
        let is_shown = counts.lost > 0 || !self.is_gate && !self.results.has_failure();
        is_shown.then(|| format!("Kafka's messages, of all writers: {}", counts.summary(&[])))
    }

    /// Replaces the line of the ledger, as a sweep words it, by one that cannot be taken for a count of results.
    pub fn label_ledger(&self, lines: &mut Vec<String>) {
        let of_sweep = self.results.totals.counts.summary(&[]);
        let label = |line: String| if line == of_sweep { self.ledger() } else { Some(line) };
        *lines = std::mem::take(lines).into_iter().filter_map(label).collect();
    }

    /// Renders the last lines.
    pub fn footer(&self) -> String {
        let (verdict, totals) = (self.verdict(), &self.results.totals);
        let qualification = self.qualification().map_or(String::new(), |text| format!(" ({text})"));
        let promise = &self.results.basis.promise;
        let mut text = format!("{}  {}: {promise}{qualification}\n", verdict.word(), self.setup.options.name);
        text.extend(self.lines().iter().map(|line| hanging("", line)));
        text.extend(self.ledger().map(|line| hanging("", &line)));
        let seeds = match totals.runs {
            runs if runs < self.info.planned && !self.is_gate => {
                format!("{runs} of {} seeds", self.info.planned)
            }
            _ => counted(self.results.runs(), self.unit()),
        };
        let seconds = totals.virtual_ms / 1000;
        let _ = writeln!(text, "{seeds}, {seconds} s of cluster time in {:.1} s", self.info.wall_seconds);
        if totals.runs < self.info.planned
            && self.info.ended == StopReason::OutOfTime
            && !verdict.is_failure()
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
            json!({
                "seed": saved.seed,
                "faults": faults,
                "details": saved.details,
                "setting": saved.setting,
                "reproduce": reproduce,
                "repeats": saved.kept_as.as_ref().map(|path| path.to_string_lossy()),
                "same_failure": saved.kept_as.is_some().then_some(!saved.differs_from_kept),
                "entries": saved.entries,
                "library_bug": saved.library_bug,
            })
        });
        let (fired, all) = self.combinations();
        let mut document = basis.json.clone();
        let rest = json!({
            "inputs": counts.inputs,
            "missing": counts.missing,
            "repeated": counts.repeated,
            "dead_letters": counts.dead_letters,
            "with_result": counts.results,
            "same_state": self.setup.options.same_state.then_some(counts.same_states),
            "faults": faults.collect::<Value>(),
            "notes": self.notes(),
            "status": match self.verdict() {
                Verdict::Undecided => "unfinished".to_owned(),
                verdict => verdict.word().to_lowercase(),
            },
            "libraries": self.results.libraries,
            "points": basis.points,
            "combinations": { "found": all, "tried": fired, "never_fired": self.never_fired() },
            "crashes": crashes.collect::<Value>(),
            "unfinished": self.results.unfinished.keys().collect::<Vec<_>>(),
            "saved": saved.collect::<Value>(),
            "missed": self.results.missed.iter().map(|check| check.details()).collect::<Value>(),
            "gate": self.is_gate,
            "saved_failures": self.results.saved_failures,
            "accepted": self.accepted_json(),
        });
        service_test::json::extend(&mut document, rest);
        document
    }
}
