//! Says what the runs without faults have shown, or why they cannot serve as a reference.

use std::collections::{BTreeMap, BTreeSet};

use account::plain::{counted, sanitize_line};
use account::{FinalState, InputOutcome, PlaceRole};
use checkers::ProgramDiagnosis;
use serde_json::{Value, json};

use super::contract::is_internal;
use super::{InputSet, Reference};
use crate::runs::Run;
use crate::setup::Setup;
use crate::setup::model::{Fate, Model};
use crate::setup::observed::Expected;

/// The number of different outcomes that are listed for a source.
const MAX_FATES: usize = 5;
/// The number of compared fields that are named.
const MAX_FIELDS: usize = 8;
const MAX_QUOTED_CHARS: usize = 200;

impl Reference {
    /// Returns a sentence for each source, or for the final state.
    pub fn findings(&self) -> Vec<String> {
        if self.setup.options.same_state {
            let sizes = self.outcomes.state.iter().map(|(place, state)| match state {
                FinalState::Lines(lines) => {
                    format!("{} in {}", counted(lines.len() as u64, "line"), self.setup.label(place))
                }
                FinalState::LastValues(values) => {
                    format!("{} in {place}", counted(values.len() as u64, "key"))
                }
            });
            let (inputs, sizes) = (self.outcomes.inputs.len(), sizes.collect::<Vec<_>>().join(" and "));
            return vec![format!("Without faults, {inputs} inputs gave the same state twice: {sizes}.")];
        }
        let sources = self.setup.options.sources().zip(self.models.iter());
        sources
            .map(|(source, model)| fates(&self.setup, source, model))
            .chain(self.compared_fields())
            .collect()
    }

    fn compared_fields(&self) -> Option<String> {
        if !matches!(self.setup.observed.expected, Expected::Results(_)) {
            return None;
        }
        // Without any survey, a difference could not have been confirmed.
        let can_confirm = !self.has_survey_failed || self.surveyed != InputSet::default();
        let fields = self.comparison.stable_fields().filter(|_| can_confirm);
        let names: BTreeSet<&String> = fields.map(|field| &field.name).collect();
        let mut shown: Vec<String> = names
            .iter()
            .take(MAX_FIELDS)
            .map(|name| sanitize_line(&self.secrets.hide(name)).to_string())
            .collect();
        shown.extend((names.len() > MAX_FIELDS).then(|| format!("and {} more", names.len() - MAX_FIELDS)));
        Some(match shown.is_empty() {
            true => "No field of the results was compared with those runs.".to_owned(),
            false => format!("Fields compared with those runs: {}.", shown.join(", ")),
        })
    }

    /// Returns a sentence for each thing about fields and routes that is not checked.
    fn comparison_limits(&self) -> Vec<String> {
        let mut limits = Vec::new();
        for name in self.setup.options.ignored_fields.iter().filter(|name| !self.comparison.has_field(name)) {
            limits.push(format!("--ignore-field {name} had no effect, since no result has such a field."));
        }
        if self.has_survey_failed {
            let text = "A further run without faults, with shifted clocks, has failed. So a wrong field or sink may not show.";
            limits.push(text.to_owned());
        }
        let places = self.comparison.used_places();
        if self.comparison.routes_vary {
            let places = Vec::from_iter(places.iter().map(|place| self.setup.label(place))).join(", ");
            limits.push(format!("An input's sink varies without faults, so it may go to any of {places}."));
        } else if self.setup.options.http.response_id.is_some() && !self.setup.options.dead_letters.is_empty()
        {
            limits
                .push("With --response-id, dead letters are accepted even long after the faults.".to_owned());
        }
        limits
    }

    /// Returns a sentence for each thing that the seeds do not check.
    pub fn limits(&self) -> Vec<String> {
        let mut limits = self.comparison_limits();
        limits.extend(crate::script::share::note(&self.setup));
        if self.count_varies() {
            let text = "The number of an input's results varies without faults, so the loss of some of them may not show.";
            limits.push(text.to_owned());
        }
        if !self.setup.options.same_state {
            limits.extend(self.fan_out_places().iter().map(|place| self.fan_out_limit(place)));
        }
        let sent = self.outcomes.inputs.last().map_or(0, |last| last.number as usize + 1);
        if self.setup.options.http.request.is_some()
            && self.setup.options.only.is_none()
            && self.outcomes.inputs.len() < sent
        {
            let accepted = self.outcomes.inputs.len();
            limits.push(format!(
                "Even without faults, only {accepted} of the first {sent} requests were accepted."
            ));
        }
        if self.is_state_constant {
            limits.push("Fewer inputs gave the same state, so the loss of an input may not show.".to_owned());
        }
        let places = self.setup.places();
        let others = self.outcomes.places.iter().filter(|(topic, role)| {
            **role == PlaceRole::Other && !places.contains(topic) && !is_internal(topic)
        });
        let others: Vec<&String> = others.map(|(topic, _)| topic).collect();
        if !others.is_empty() {
            let topics = account::condense::list(others.iter(), ", ");
            limits.push(format!("What {} writes to {topics} was not checked.", self.setup.options.name));
        }
        limits
    }

    fn fan_out_limit(&self, place: &String) -> String {
        let label = self.setup.label(place);
        if self.setup.observed.distinct.contains(place) {
            format!(
                "An input's different results in {label} were only counted, so one that is repeated with a new time \
                 or id can hide the loss of another."
            )
        } else {
            format!(
                "Inputs have equal results in {label} even without faults. These were taken as intended and only \
                 counted, so a repeated one can hide the loss of another."
            )
        }
    }

    pub fn to_json(&self) -> Value {
        let mut outcomes = Vec::new();
        for (source, model) in self.setup.options.sources().zip(self.models.iter()) {
            outcomes.extend(model.fates.iter().map(|(fate, inputs)| {
                let (key, value) = match fate {
                    Fate::Results(counts) => ("results", json!(counts)),
                    Fate::DeadLetter(topic) => ("dead_letter", json!(topic)),
                    Fate::NoResult => ("results", json!({})),
                };
                json!({ "from": source, "inputs": inputs, key: value })
            }));
        }
        json!({ "runs": self.runs, "inputs": self.outcomes.inputs.len(), "outcomes": outcomes })
    }

    pub fn count_varies(&self) -> bool {
        self.models.iter().any(|model| model.count_varies)
    }
}

fn fates(setup: &Setup, source: &str, model: &Model) -> String {
    let describe = |fate: &Fate| match fate {
        Fate::Results(counts) => {
            let places = counts
                .iter()
                .map(|(place, count)| format!("{} in {}", counted(*count, "result"), setup.label(place)));
            places.collect::<Vec<_>>().join(" and ")
        }
        Fate::DeadLetter(topic) => format!("a dead letter in {topic}"),
        Fate::NoResult => "no result".to_owned(),
    };
    let all = counted(model.fates.values().sum(), "input");
    let mut fates: Vec<(&Fate, &u64)> = model.fates.iter().collect();
    match fates[..] {
        [] => return format!("Without faults, no input from {source} needed a result."),
        [(only, _)] => {
            return format!(
                "In the runs without faults, each of {all} from {source} had {}.",
                describe(only)
            );
        }
        _ => fates.sort_by_key(|(_, inputs)| std::cmp::Reverse(**inputs)),
    }
    let mut parts: Vec<String> = fates
        .iter()
        .take(MAX_FATES)
        .map(|(fate, inputs)| format!("{inputs} had {}", describe(fate)))
        .collect();
    let rest: u64 = fates.iter().skip(MAX_FATES).map(|(_, inputs)| **inputs).sum();
    parts.extend((rest > 0).then(|| format!("{rest} had other results")));
    format!("In the runs without faults, of {all} from {source}, {}.", parts.join("; "))
}

/// Says where the expected value of a wrong result is from, and how to leave its field out.
pub fn advice_on_field(run: &Run) -> Option<String> {
    let name = run.diagnoses.iter().flatten().find_map(|diagnosis| match diagnosis {
        ProgramDiagnosis::WrongField(name) => Some(name),
        _ => None,
    })?;
    let is_plain = name.chars().all(|c| c.is_alphanumeric() || "._-".contains(c));
    let quote = if is_plain { "" } else { "'" };
    Some(format!(
        "Two runs without faults had the expected value. If faults may change this field, add --ignore-field \
         {quote}{}{quote}.",
        sanitize_line(name)
    ))
}

/// Returns the reason why a run's final state must not be required of other runs.
pub fn unusable_state(run: &Run) -> Option<String> {
    let name = &run.setup.options.name;
    let outcomes = run.outcomes();
    if let Some(InputOutcome { producer, number, source, .. }) =
        outcomes.inputs.iter().find(|input| !input.is_fetched)
    {
        return Some(format!(
            "{name} never fetched {producer}-{number} from {source}, so its final state lacks input"
        ));
    }
    let (place, _) = outcomes.state.iter().find(|(_, state)| lines(state).is_empty())?;
    Some(format!(
        "there is nothing in {} at the end, so --same-state has nothing to compare. Check that {name} accepts the \
         input, and that its state is there",
        run.setup.label(place)
    ))
}

/// Describes the first difference between the final states of two runs without faults.
pub fn state_difference(one: &BTreeMap<String, FinalState>, second: &Run) -> Option<String> {
    let other = &second.outcomes().state;
    let (place, state) = one.iter().find(|(place, state)| other.get(*place) != Some(state))?;
    let (ours, theirs) = (lines(state), other.get(place).map(lines).unwrap_or_default());
    let index = ours.iter().zip(&theirs).take_while(|(a, b)| a == b).count();

    // A secret could not be recognised once its line is cut.
    let hide =
        |lines: Vec<String>| Vec::from_iter(lines.iter().map(|line| second.secrets.hide(line).into_owned()));
    let (ours, theirs) = (hide(ours), hide(theirs));

    // Long lines are quoted from shortly before their difference.
    let common = |(a, b): (&String, &String)| a.chars().zip(b.chars()).take_while(|(a, b)| a == b).count();
    let start = ours.get(index).zip(theirs.get(index)).map_or(0, common).saturating_sub(MAX_QUOTED_CHARS / 2);
    let quote = |lines: &[String]| match lines.get(index) {
        Some(line) => {
            let part: String = line.chars().skip(start).take(MAX_QUOTED_CHARS).collect();
            format!("{}{}", if start > 0 { "…" } else { "" }, sanitize_line(&part))
        }
        None => "(no further line)".to_owned(),
    };
    Some(format!(
        "two runs with the same inputs ended with different states in {}, so --same-state has no reference. Leave out \
         times, random or serial ids, and whatever depends on the order between partitions. The first difference is:\n  \
         | {}\n  | {}",
        second.setup.label(place),
        quote(&ours),
        quote(&theirs)
    ))
}

fn lines(state: &FinalState) -> Vec<String> {
    match state {
        FinalState::Lines(lines) => lines.clone(),
        FinalState::LastValues(values) => {
            values.iter().map(|(key, value)| format!("{key}: {value}")).collect()
        }
    }
}
