//! Compares a run that has passed with the runs without faults, in what its scenario did not state.
//!
//! There are up to two such runs: the first, and a *survey*. The survey has other clocks, another seed, and further
//! inputs between the usual ones. So what depends on time, chance, offsets or earlier inputs differs between the two.
//! Only what they agree on can be required.

use std::collections::{BTreeMap, BTreeSet};

use account::{InputOutcome, Outcomes, PlaceRole, ResultContent};

use super::rules::{self, Cycle, Placeholders, ValueRule};
use crate::options::names::STDOUT;
use crate::setup::Setup;
use crate::setup::model::{Counts, Model, is_less};
use crate::setup::observed::Expected;
use crate::setup::usual::{ByInput, ResultField, Route, Usual, entry};

/// The last inputs of a run that show whether the program has recovered. There are as many keys.
const RECENT_INPUTS: usize = 12;
/// With fewer different numbers, a field is more likely a code than a counter.
const MIN_COUNTER_VALUES: usize = 5;

/// A property of the results that is compared with the reference.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Aspect {
    /// The number of results, if it is not the same for all inputs.
    Counts,
    /// The places that the last inputs reach, if they are not the same for all inputs.
    Route,
    Field(ResultField),
}

/// An input for which a run may be wrong.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DoubtfulInput {
    pub aspect: Aspect,
    pub producer: String,
    pub number: u32,
    /// False if it is only unknown what the input should give.
    pub differs: bool,
}

/// The results of one input.
#[derive(Clone, Debug)]
struct Seen {
    /// Includes dead letters.
    counts: Counts,
    is_dead_letter: bool,
    outcome: InputOutcome,
}

impl Seen {
    fn route(&self) -> Route {
        self.counts.keys().cloned().collect()
    }

    /// Returns `None` if the input has no results in that place that could be compared.
    fn values(&self, field: &ResultField) -> Option<Vec<String>> {
        let values = ResultContent::values(self.outcome.contents.get(&field.place)?, &field.name);
        let is_other_line = values.is_empty() && field.place == STDOUT;
        (!is_other_line).then(|| values.into_iter().map(str::to_owned).collect())
    }
}

/// A client that sends inputs.
#[derive(Clone, Debug)]
struct Producer {
    source_index: usize,
    placeholders: Placeholders,
}

#[derive(Clone, Debug, Default)]
pub struct Comparison {
    places: Vec<String>,
    producers: BTreeMap<String, Producer>,
    /// The steady feed of each source, from which the rules are learnt.
    steady: Vec<String>,
    first: ByInput<Seen>,
    survey: Option<ByInput<Seen>>,
    /// The fields that are compared, each with a rule for each source.
    fields: BTreeMap<ResultField, Vec<Option<Cycle<ValueRule>>>>,
    /// For each source.
    count_rules: Vec<Option<Cycle<Counts>>>,
    /// The fields that any two runs without faults have differed in.
    varying: BTreeSet<ResultField>,
    /// True if an input has taken different routes in two runs without faults.
    pub routes_vary: bool,
    /// True if the survey lacks results that the first run has, so that it cannot say how many an input needs.
    pub survey_lacks_results: bool,
}

impl Comparison {
    /// Replaces the first run.
    pub fn set_first(&mut self, setup: &Setup, outcomes: &Outcomes) {
        self.places = setup.places();
        self.steady = setup.feeds(false).into_iter().map(|feed| feed.name).collect();
        for feed in setup.feeds(setup.options.consumes()) {
            let placeholders = Placeholders::new(&feed.name, setup.options.input.template(&feed));
            self.producers.insert(feed.name, Producer { source_index: feed.source_index, placeholders });
        }
        self.first = self.index(outcomes);
        self.learn(setup);
    }

    pub fn set_survey(&mut self, setup: &Setup, outcomes: &Outcomes) {
        self.survey = Some(self.index(outcomes));
        self.learn(setup);
    }

    fn index(&self, outcomes: &Outcomes) -> ByInput<Seen> {
        let is_dead_letter = |place: &String| outcomes.places.get(place) == Some(&PlaceRole::DeadLetters);
        let mut index = ByInput::<Seen>::new();
        for input in outcomes.inputs.iter().filter(|input| self.producers.contains_key(&input.producer)) {
            let mut counts = input.results.clone();
            counts.retain(|place, _| self.places.contains(place) || is_dead_letter(place));
            let seen =
                Seen { is_dead_letter: counts.keys().any(is_dead_letter), counts, outcome: input.clone() };
            index.entry(input.producer.clone()).or_default().insert(input.number, seen);
        }
        index
    }

    fn learn(&mut self, setup: &Setup) {
        let has_other_route = |(one, other): (&Seen, &Seen)| {
            !one.counts.is_empty() && !other.counts.is_empty() && one.route() != other.route()
        };
        let routes_vary = self.pairs().any(has_other_route);
        let lacks_results =
            self.pairs().any(|(one, other)| !one.counts.is_empty() && other.counts.is_empty());
        self.routes_vary |= routes_vary;
        self.survey_lacks_results = lacks_results;

        let source = if self.routes_vary || lacks_results { &self.first } else { self.longest() };
        let learn_counts = |feed: &String| {
            Cycle::learn(&series(source, feed, |seen| Some(seen.counts.clone())), rules::constant)
        };
        self.count_rules = self.steady.iter().map(learn_counts).collect();

        self.fields.clear();
        for field in self.candidates(setup) {
            let values = |(one, other): (&Seen, &Seen)| one.values(&field).zip(other.values(&field));
            if self.pairs().filter_map(values).any(|(one, other)| one != other) {
                self.varying.insert(field.clone());
            }
            let is_confirmed = self.survey.is_none() || !self.agreed_values(&field).is_empty();
            if is_confirmed && !self.varying.contains(&field) {
                let rules: Vec<_> = self.steady.iter().map(|feed| self.learn_values(&field, feed)).collect();
                if !self.looks_incidental(setup, &field, &rules) {
                    self.fields.insert(field, rules);
                }
            }
        }
    }

    /// Returns the inputs that both runs have.
    fn pairs(&self) -> impl Iterator<Item = (&Seen, &Seen)> {
        all(&self.first).filter_map(|one| {
            Some((one, entry(self.survey.as_ref()?, &one.outcome.producer, one.outcome.number)?))
        })
    }

    fn longest(&self) -> &ByInput<Seen> {
        self.survey
            .as_ref()
            .filter(|survey| all(survey).count() > all(&self.first).count())
            .unwrap_or(&self.first)
    }

    /// Returns each field of the first run's results, with the number of inputs that have it.
    fn all_fields(&self) -> BTreeMap<ResultField, usize> {
        let mut counts = BTreeMap::new();
        for (place, results) in all(&self.first).flat_map(|seen| &seen.outcome.contents) {
            let names: BTreeSet<&String> =
                results.iter().flat_map(|it| it.0.iter()).map(|(name, _)| name).collect();
            for name in names {
                *counts.entry(ResultField { place: place.clone(), name: name.clone() }).or_default() += 1;
            }
        }
        counts
    }

    /// Returns whether `--ignore-field` with this name leaves out any field.
    pub fn has_field(&self, name: &str) -> bool {
        self.all_fields().keys().any(|field| is_within(&field.name, name))
    }

    fn candidates(&self, setup: &Setup) -> Vec<ResultField> {
        let is_wanted = |field: &ResultField| {
            !setup.options.ignored_fields.iter().any(|ignored| is_within(&field.name, ignored))
        };
        // A name that only one input has is itself data, such as an id.
        let common = self.all_fields().into_iter().filter(|(_, inputs)| *inputs > 1);
        common.map(|(field, _)| field).filter(is_wanted).collect()
    }

    fn learn_values(&self, field: &ResultField, feed: &str) -> Option<Cycle<ValueRule>> {
        let placeholders = &self.producers[feed].placeholders;
        let series = series(self.longest(), feed, |seen| seen.values(field));
        Cycle::learn(&series, |points| {
            // A rule with an empty list accepts any value, so it is useless for inputs that do have the field.
            let is_even = points.iter().all(|(_, values)| values.len() == points[0].1.len());
            ValueRule::fit(points, placeholders).filter(|_| is_even)
        })
    }

    /// Returns true if the values of a field show that it is a partition, the name of an instance, or a counter.
    fn looks_incidental(
        &self,
        setup: &Setup,
        field: &ResultField,
        rules: &[Option<Cycle<ValueRule>>],
    ) -> bool {
        let values: Vec<(&Seen, String)> =
            all(&self.first).filter_map(|seen| Some((seen, seen.values(field)?.pop()?))).collect();
        let different: BTreeSet<&String> = values.iter().map(|(_, value)| value).collect();

        let is_partition = |(seen, value): &(&Seen, String)| {
            let digits = value.trim_matches(|c: char| !c.is_ascii_digit());
            seen.outcome.partition.is_some_and(|partition| digits == partition.to_string())
        };
        let names_instance = |value: &&String| value.contains(&format!("{}.", setup.options.name));
        if different.len() > 1 && values.iter().all(is_partition)
            || setup.instances > 1 && different.iter().all(names_instance)
        {
            return true;
        }

        // A survey cannot put further requests between the usual ones, so counters and sums agree in both runs.
        let numbers: Option<Vec<i64>> = values.iter().map(|(_, value)| value.parse().ok()).collect();
        let Some(numbers) = numbers.filter(|_| !setup.options.consumes()) else { return false };
        let rules = || rules.iter().flatten().flat_map(Cycle::rules);
        let span = numbers.iter().max().zip(numbers.iter().min()).map_or(0, |(max, min)| max.abs_diff(*min));
        let is_counter = different.len() >= MIN_COUNTER_VALUES && span == different.len() as u64 - 1;
        match rules().next() {
            Some(_) => is_counter && rules().any(|rule| matches!(rule, ValueRule::Linear { .. })),
            None => is_counter || numbers.is_sorted(),
        }
    }

    pub fn is_steady(&self, producer: &str) -> bool {
        self.steady.iter().any(|feed| feed == producer)
    }

    pub fn fields(&self) -> impl Iterator<Item = &ResultField> {
        self.fields.keys()
    }

    /// Returns the fields that have followed a rule, or that a survey has confirmed. The others may yet prove random.
    pub fn stable_fields(&self) -> impl Iterator<Item = &ResultField> {
        let fields = self.fields.iter();
        fields
            .filter(|(_, rules)| self.survey.is_some() || rules.iter().any(Option::is_some))
            .map(|(it, _)| it)
    }

    /// Returns the places that any input has reached.
    pub fn used_places(&self) -> Route {
        all(&self.first).flat_map(Seen::route).collect()
    }

    pub fn has_several_routes(&self) -> bool {
        let routes: BTreeSet<Route> = all(&self.first).map(Seen::route).filter(|it| !it.is_empty()).collect();
        routes.len() > 1
    }

    pub fn agreed_routes(&self) -> ByInput<Route> {
        self.agreed(|seen| Some(seen.route()).filter(|route| !route.is_empty() && !self.routes_vary))
    }

    pub fn agreed_values(&self, field: &ResultField) -> ByInput<Vec<String>> {
        self.agreed(|seen| seen.values(field).filter(|values| !values.is_empty()))
    }

    fn agreed<T: PartialEq>(&self, get: impl Fn(&Seen) -> Option<T>) -> ByInput<T> {
        let mut table = ByInput::<T>::new();
        for (one, other) in self.pairs() {
            if let Some(value) = get(one).filter(|value| get(other).as_ref() == Some(value)) {
                table.entry(one.outcome.producer.clone()).or_default().insert(one.outcome.number, value);
            }
        }
        table
    }

    /// Returns the doubts about a run that has passed, in the order of its inputs. `stated` is the run's own setup, and
    /// `models` are the latest ones.
    pub fn doubts(&self, stated: &Setup, outcomes: &Outcomes, models: &[Model]) -> Vec<DoubtfulInput> {
        let run = self.index(outcomes);
        let mut doubts = Vec::new();
        let mut add = |aspect: &Aspect, seen: &Seen, is_right: Option<bool>| {
            if is_right != Some(true) {
                let InputOutcome { producer, number, .. } = seen.outcome.clone();
                doubts.push(DoubtfulInput {
                    aspect: aspect.clone(),
                    producer,
                    number,
                    differs: is_right.is_some(),
                });
            }
        };

        for field in self.fields.keys() {
            let aspect = Aspect::Field(field.clone());
            all(&run)
                .for_each(|seen| add(&aspect, seen, self.has_values(seen, field, &stated.observed.usual)));
        }
        for seen in all(&run) {
            add(&Aspect::Counts, seen, self.has_counts(seen, stated, models));
        }
        if !stated.observed.usual.places.is_empty() && self.has_several_routes() && !self.routes_vary {
            for inputs in self.steady.iter().filter_map(|feed| run.get(feed)) {
                let mut later_routes = BTreeSet::new();
                let handled = inputs.values().rev().filter(|seen| !seen.counts.is_empty());
                for (later_inputs, seen) in handled.enumerate() {
                    let InputOutcome { producer, number, .. } = &seen.outcome;
                    let usual: Option<Route> = self.usual_counts(seen).map(|it| it.keys().cloned().collect());
                    let is_last = later_routes.insert(usual.clone()) || later_inputs < RECENT_INPUTS;
                    if is_last && entry(&stated.observed.usual.routes, producer, *number).is_none() {
                        add(
                            &Aspect::Route,
                            seen,
                            usual.map(|it| it.is_empty() || seen.route().is_subset(&it)),
                        );
                    }
                }
            }
        }
        doubts
    }

    /// Returns `None` if it is not known what the input should give.
    fn has_values(&self, seen: &Seen, field: &ResultField, stated: &Usual) -> Option<bool> {
        let InputOutcome { producer, number, .. } = &seen.outcome;
        let is_stated =
            stated.fields.get(field).is_some_and(|table| entry(table, producer, *number).is_some());
        let Some(found) = seen.values(field).filter(|_| !is_stated) else { return Some(true) };

        let runs = [Some(&self.first), self.survey.as_ref()].into_iter().flatten();
        let known: Vec<&Seen> = runs.filter_map(|run| entry(run, producer, *number)).collect();
        if known.is_empty() {
            let Producer { source_index, placeholders } = &self.producers[producer];
            let rule = self.fields[field][*source_index].as_ref()?.at(*number)?;
            return Some(rule.is_met(&found, *number, placeholders));
        }
        let is_met = |usual: Vec<String>| usual.iter().all(|value| found.contains(value));
        Some(known.iter().any(|usual| usual.values(field).is_none_or(is_met)))
    }

    fn usual_counts(&self, seen: &Seen) -> Option<&Counts> {
        let InputOutcome { producer, number, .. } = &seen.outcome;
        let survey = self.survey.as_ref().filter(|_| !self.survey_lacks_results);
        let known = entry(&self.first, producer, *number).or_else(|| entry(survey?, producer, *number));
        let by_rule = || self.count_rules[self.producers[producer].source_index].as_ref()?.at(*number);
        known.map(|known| &known.counts).or_else(by_rule)
    }

    /// Returns `None` if it is not known what the input should give.
    fn has_counts(&self, seen: &Seen, stated: &Setup, models: &[Model]) -> Option<bool> {
        let InputOutcome { producer, number, .. } = &seen.outcome;
        let source = self.producers[producer].source_index;
        if seen.is_dead_letter {
            // Only a run without faults can show that it is due to a fault.
            return Some(
                models[source].has_seen(producer, *number) || self.usual_counts(seen) == Some(&seen.counts),
            );
        }

        let is_stated = match &stated.observed.expected {
            Expected::Results(own) => own[source].has_seen(producer, *number),
            _ => true,
        };
        if is_stated || models[source].is_uniform() {
            return Some(true);
        }

        let mut usual = self.usual_counts(seen)?.clone();
        usual.retain(|place, _| self.places.contains(place));
        let mut different = seen.counts.clone();
        for place in seen.outcome.equal_results.iter().filter(|it| stated.observed.distinct.contains(it)) {
            let contents = seen.outcome.contents.get(place).into_iter().flatten();
            different
                .insert(place.clone(), BTreeSet::from_iter(contents.map(|it| &it.0)).len().max(1) as u64);
        }

        let is_exact = !models[source].count_varies;
        let has_too_few = is_less(&different, &usual) && (is_exact || different.is_empty());
        let has_too_many = is_exact && !usual.is_empty() && is_less(&usual, &seen.counts);
        let forbids_loss = !stated.options.allows_loss();
        Some(!(has_too_few && forbids_loss || has_too_many && stated.options.forbids_duplicates()))
    }
}

fn all(run: &ByInput<Seen>) -> impl Iterator<Item = &Seen> {
    run.values().flat_map(BTreeMap::values)
}

fn series<V>(run: &ByInput<Seen>, feed: &str, get: impl Fn(&Seen) -> Option<V>) -> Vec<(u32, V)> {
    run.get(feed).into_iter().flatten().filter_map(|(number, seen)| Some((*number, get(seen)?))).collect()
}

/// Returns true if a field has this name, or is a member of the object with it.
fn is_within(field: &str, name: &str) -> bool {
    field.strip_prefix(name).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::setup::model;
    use crate::setup::tests::setup;

    /// An input's place, which is empty if it has no result, and its fields as `name=value name=value`.
    type Result = (&'static str, String);

    fn outcomes(count: u32, result: impl Fn(u32) -> Result) -> Outcomes {
        let input = |number| {
            let (place, text) = result(number);
            let fields = text.split(' ').filter_map(|field| field.split_once('='));
            let content = ResultContent(fields.map(|(name, value)| (name.into(), value.into())).collect());
            let places = Some(place.to_owned()).filter(|place| !place.is_empty());
            InputOutcome {
                producer: "shop".to_owned(),
                number,
                source: "a".to_owned(),
                is_fetched: true,
                partition: Some(number as i32 % 3),
                results: places.iter().map(|place| (place.clone(), 1)).collect(),
                contents: places.into_iter().map(|place| (place, vec![content.clone()])).collect(),
                ..InputOutcome::default()
            }
        };
        let places = [("dlq".to_owned(), PlaceRole::DeadLetters)].into();
        Outcomes { inputs: (0..count).map(input).collect(), places, ..Outcomes::default() }
    }

    fn doubt(usual: impl Fn(u32) -> Result, run: impl Fn(u32) -> Result) -> Option<(Aspect, u32, bool)> {
        doubts(usual, run).into_iter().next()
    }

    /// Returns the doubts about a run of 1,000 inputs, after a first run of 100.
    fn doubts(usual: impl Fn(u32) -> Result, run: impl Fn(u32) -> Result) -> Vec<(Aspect, u32, bool)> {
        let mut setup = setup("--from a --to b").unwrap();
        let first = outcomes(100, usual);
        let sample = model::sample(&first, "a", &setup.places());
        let models: Arc<[Model]> = [Model::new(&sample, &sample)].into();
        let mut comparison = Comparison::default();
        comparison.set_first(&setup, &first);
        setup.observed.expected = Expected::Results(models.clone());
        setup.observed.usual = Arc::new(Usual { places: comparison.used_places(), ..Usual::default() });

        let doubts = comparison.doubts(&setup, &outcomes(1000, run), &models);
        doubts.into_iter().map(|doubt| (doubt.aspect, doubt.number, doubt.differs)).collect()
    }

    fn field(name: &str) -> Aspect {
        Aspect::Field(ResultField { place: "b".to_owned(), name: name.to_owned() })
    }

    #[test]
    fn a_later_value_is_judged_by_a_rule_or_else_unknown() {
        let billed = |number| ("b", format!("id=shop-{number} total={}", 42 * number));
        assert_eq!(doubt(billed, billed), None);
        let free =
            |number| if number == 700 { ("b", "id=shop-700 total=0".to_owned()) } else { billed(number) };
        assert_eq!(doubt(billed, free), Some((field("total"), 700, true)));
        let squared = |number| ("b", format!("area={}", number * number));
        assert_eq!(doubt(squared, squared), Some((field("area"), 100, false)));
    }

    #[test]
    fn only_the_last_inputs_must_take_their_routes() {
        let broken_in = |broken: std::ops::Range<u32>| {
            move |number| {
                (if number % 5 == 0 || broken.contains(&number) { "dlq" } else { "b" }, String::new())
            }
        };
        let of_routes = |run| doubts(broken_in(0..0), run).into_iter().find(|doubt| doubt.0 == Aspect::Route);
        assert_eq!(of_routes(broken_in(300..900)), None);
        assert_eq!(of_routes(broken_in(300..1000)), Some((Aspect::Route, 999, true)));
    }

    #[test]
    fn a_dead_letter_of_a_later_input_needs_a_run_without_faults() {
        let dead_at = |odd: u32| {
            move |number| (if number % 5 == 0 || number == odd { "dlq" } else { "b" }, String::new())
        };
        assert_eq!(doubt(dead_at(0), dead_at(0)), None);
        assert_eq!(doubt(dead_at(0), dead_at(51)), None);
        assert_eq!(doubt(dead_at(0), dead_at(701)), Some((Aspect::Counts, 701, true)));
    }

    #[test]
    fn only_fields_that_depend_on_the_input_alone_are_compared() {
        let setup = setup("--from a --to b --ignore-field meta").unwrap();
        let run = |shift: u32| {
            outcomes(50, |n| {
                (
                    "b",
                    format!(
                        "price=42 serial={} retryCount=0 p={} meta.a=1 metal=tin id{n}=1",
                        n + shift,
                        n % 3
                    ),
                )
            })
        };
        let mut comparison = Comparison::default();
        comparison.set_first(&setup, &run(0));
        comparison.set_survey(&setup, &run(23));
        assert_eq!(
            Vec::from_iter(comparison.fields().map(|field| &field.name)),
            ["metal", "price", "retryCount"]
        );
    }
}
