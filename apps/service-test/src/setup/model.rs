//! Derives the results that each input needs from runs without faults.
//!
//! The user's contract says that each input needs a result, and these runs can only ask for more. The second run has the
//! inputs of the first in another order. What both agree on is taken to depend on the input alone, and is required of
//! every seed. What they disagree on depends on timing or chance.

use std::collections::{BTreeMap, BTreeSet};

use account::{InputOutcome, Outcomes, PlaceRole};
use serde_json::{Map, Value, json};

use crate::json::one_or_list;

/// The number of results of one input in each place that has any.
pub type Counts = BTreeMap<String, u64>;

/// What became of an input in one run.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fate {
    Results(Counts),
    DeadLetter(String),
    NoResult,
}

/// The fates of the inputs of one source, by producer and number.
pub type Sample = BTreeMap<(String, u32), Fate>;

/// Returns the fates of a source's inputs. Only results in `places` count.
pub fn sample(outcomes: &Outcomes, source: &str, places: &[String]) -> Sample {
    let fate = |input: &InputOutcome| {
        let mut counts = input.results.clone();
        counts.retain(|place, _| places.contains(place));
        match place_with_role(outcomes, input, PlaceRole::DeadLetters) {
            Some(topic) => Fate::DeadLetter(topic.clone()),
            None if counts.is_empty() => Fate::NoResult,
            None => Fate::Results(counts),
        }
    };
    let inputs = outcomes.inputs.iter().filter(|input| input.source == source);
    inputs.map(|input| ((input.producer.clone(), input.number), fate(input))).collect()
}

/// Returns a place with this role that an input has reached.
pub fn place_with_role<'a>(
    outcomes: &Outcomes,
    input: &'a InputOutcome,
    role: PlaceRole,
) -> Option<&'a String> {
    input.results.keys().find(|place| outcomes.places.get(*place) == Some(&role))
}

impl Fate {
    pub fn counts(&self) -> Option<&Counts> {
        if let Fate::Results(counts) = self { Some(counts) } else { None }
    }

    /// Returns true if a rule may rest on this fate only once a second run has shown it too.
    pub fn needs_confirmation(&self) -> bool {
        self.counts().is_some_and(|counts| counts.values().sum::<u64>() > 1)
    }
}

/// The results that the inputs of one source need.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Model {
    /// The alternatives for an input that is in none of the exceptions.
    usual: Vec<Counts>,
    /// The ascending numbers of inputs by producer, for each other list of alternatives.
    exceptions: BTreeMap<Vec<Counts>, BTreeMap<String, Vec<u32>>>,
    /// The number after the last input of each producer.
    ends: BTreeMap<String, u32>,
    /// How many inputs had each fate.
    pub fates: BTreeMap<Fate, u64>,
    /// True if an input had more results in one run than in the other.
    pub count_varies: bool,
}

impl Model {
    /// `second` may be empty.
    pub fn new(first: &Sample, second: &Sample) -> Model {
        let mut model = Model::default();
        let mut seen: BTreeMap<&Counts, u64> = BTreeMap::new();
        for (input, fate) in first {
            let other = second.get(input);
            model.compare(input, fate, other);
            for counts in [Some(fate), other].into_iter().flatten().filter_map(Fate::counts) {
                *seen.entry(counts).or_default() += 1;
            }
        }
        model.usual =
            if model.count_varies { lower_bounds(&seen) } else { seen.into_keys().cloned().collect() };
        for (input, fate) in first {
            let alternatives: Vec<Counts> = match (fate, second.get(input)) {
                (Fate::Results(own), Some(other)) if other == fate && !model.count_varies => {
                    // Faults change a program's state, so an input may take another route than it did without them.
                    let is_allowed = |counts: &&Counts| !is_less(counts, own) && !is_less(own, counts);
                    model.usual.iter().filter(is_allowed).cloned().collect()
                }
                _ => continue,
            };
            if alternatives != model.usual {
                let by_producer = model.exceptions.entry(alternatives).or_default();
                by_producer.entry(input.0.clone()).or_default().push(input.1);
            }
        }
        model
    }

    fn compare(&mut self, (producer, number): &(String, u32), fate: &Fate, other: Option<&Fate>) {
        self.ends.insert(producer.clone(), number + 1);
        *self.fates.entry(fate.clone()).or_default() += 1;
        if let (Fate::Results(one), Some(Fate::Results(other))) = (fate, other) {
            self.count_varies |= is_less(one, other) || is_less(other, one);
        }
    }

    /// Returns true if one rule holds for all inputs, so that it may be tried on further ones.
    pub fn is_uniform(&self) -> bool {
        self.exceptions.is_empty()
    }

    /// Returns true if an input was in the runs that the model is from.
    pub fn has_seen(&self, producer: &str, number: u32) -> bool {
        self.ends.get(producer).is_some_and(|end| number < *end)
    }

    /// Returns true if each input needs one result in this place, which needs no rule.
    pub fn is_one_result_in(&self, place: &str) -> bool {
        self.is_uniform() && self.usual == [Counts::from([(place.to_owned(), 1)])]
    }

    /// Returns the rules of `expected` for the source's producers in a scenario.
    pub fn rules(&self, producers: &[&str]) -> Vec<Value> {
        let mut rules = Vec::new();
        let mut add = |alternatives: &[Counts], numbers: &dyn Fn(&str) -> Option<String>| {
            let entry = |producer: &&str| Some(((*producer).to_owned(), numbers(producer)?.into()));
            let inputs: Map<String, Value> = producers.iter().filter_map(entry).collect();
            if !inputs.is_empty() && !alternatives.is_empty() {
                let results = one_or_list(alternatives.iter().map(|counts| json!(counts)));
                rules.push(json!({ "inputs": inputs, "results": results }));
            }
        };
        add(&self.usual, &|_| Some("0..".to_owned()));
        for (alternatives, inputs) in &self.exceptions {
            add(alternatives, &|producer| inputs.get(producer).map(|numbers| ranges(numbers)));
        }
        rules
    }
}

/// Returns true if `one` is what remains of `other` after a loss.
pub fn is_less(one: &Counts, other: &Counts) -> bool {
    one != other && one.iter().all(|(place, count)| other.get(place) >= Some(count))
}

/// Returns what can be required although counts vary: one result in each place, or more if nine of ten inputs have
/// that number and none has fewer.
fn lower_bounds(seen: &BTreeMap<&Counts, u64>) -> Vec<Counts> {
    let bound = |place: &String| {
        let counts = || seen.iter().filter_map(|(counts, inputs)| Some((*counts.get(place)?, *inputs)));
        let lowest = counts().map(|(count, _)| count).min().unwrap_or(1);
        let all: u64 = counts().map(|(_, inputs)| inputs).sum();
        let at_lowest: u64 = counts().filter(|(count, _)| *count == lowest).map(|(_, inputs)| inputs).sum();
        (place.clone(), if 10 * at_lowest >= 9 * all { lowest } else { 1 })
    };
    let bounds: BTreeSet<Counts> = seen.keys().map(|counts| counts.keys().map(bound).collect()).collect();
    bounds.into_iter().collect()
}

/// Formats ascending numbers as `3,13,20..25`.
pub fn ranges(numbers: &[u32]) -> String {
    let runs = numbers.chunk_by(|one, next| one + 1 == *next).map(|run| match run {
        [first, .., last] => format!("{first}..{last}"),
        _ => run[0].to_string(),
    });
    runs.collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each word is an input: a letter for each result in the place of that name, `-` for no result, and `!` for
    /// a dead letter.
    fn model(first: &str, second: &str) -> Model {
        let fate = |word: &str| match word {
            "-" => Fate::NoResult,
            "!" => Fate::DeadLetter("dlt".to_owned()),
            _ => {
                Fate::Results(word.chars().map(|c| (c.to_string(), word.matches(c).count() as u64)).collect())
            }
        };
        let sample = |text: &str| -> Sample {
            (0..).map(|number| ("shop".to_owned(), number)).zip(text.split_whitespace().map(fate)).collect()
        };
        Model::new(&sample(first), &sample(second))
    }

    #[test]
    fn only_what_both_runs_show_is_required() {
        for (first, second, expected) in [
            ("aa ! aa", "aa ! aa", "0.. {a:2}"),
            ("a b a", "b b a", "0.. [{a:1},{b:1}]"),
            ("a a b", "a a b", "0.. [{a:1},{b:1}]"),
            ("aaa aa aaaa", "aa aaa aa", "0.. {a:1}"),
            ("a ab a", "ab a a", "0.. [{a:1},{a:1,b:1}]"),
            ("a aa a", "a aa a", "0.. [{a:1},{a:2}]; 0,2 {a:1}; 1 {a:2}"),
            ("- - a -", "- - a - a", "0.. {a:1}"),
        ] {
            let model = model(first, second);
            let show =
                |rule: &Value| format!("{} {}", rule["inputs"]["shop"], rule["results"]).replace('"', "");
            assert_eq!(model.rules(&["shop"]).iter().map(show).collect::<Vec<_>>().join("; "), expected);
        }
    }
}
