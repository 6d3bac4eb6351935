//! Holds a run without faults to the contract that the user has stated: each input has a result, and each sink has some.
//!
//! A program that drops inputs on purpose looks just like one that swallows an error. So nothing here accepts a run. It
//! says what the run lacks, and with which option the user can declare that.

use account::plain::counted;
use account::{InputOutcome, PlaceRole};
use scenario::program::InputFilter;
use scenario::text::shell_quote;

use super::pattern;
use crate::options::part::Sink;
use crate::runs::Run;
use crate::setup::model::place_with_role;

/// Returns true for the internal topics of Kafka Streams.
pub fn is_internal(topic: &str) -> bool {
    topic.ends_with("-changelog") || topic.ends_with("-repartition")
}

/// Returns the problem if an input that is not declared as invalid has become a dead letter.
pub fn undeclared_dead_letters(run: &Run) -> Option<String> {
    let options = &run.setup.options;
    let outcomes = run.outcomes();
    let topic_of = |input: &InputOutcome| place_with_role(outcomes, input, PlaceRole::DeadLetters).cloned();
    // The results of an aggregate name no input.
    let is_aggregated = |input: &InputOutcome| options.same_state && input.is_fetched;
    let handled =
        |input: &&InputOutcome| has_result(run, input) || is_aggregated(input) || topic_of(input).is_some();

    for source in options.sources() {
        let inputs = outcomes.inputs.iter().filter(|input| input.source == source);
        if let Some(topic) = inputs.filter(handled).map(topic_of).reduce(Option::and).flatten() {
            return Some(format!(
                "every input that {} handled from {source} became a dead letter in {topic}, so there is nothing to test. \
                 Give it input that it accepts with --value, --key and --header",
                options.name
            ));
        }
    }

    let invalid =
        options.invalid.as_deref().map(|text| InputFilter::new(text).expect("the option is checked"));
    let is_invalid = |input: &InputOutcome| {
        invalid
            .as_ref()
            .zip(value_of(run, input))
            .is_some_and(|(filter, value)| filter.matches(value.as_bytes()))
    };
    if invalid.is_some() && !outcomes.inputs.is_empty() && !outcomes.inputs.iter().any(is_invalid) {
        return Some(
            "--invalid matches the value of no input. Correct the pattern, or remove the option".to_owned(),
        );
    }

    let (dead, others): (Vec<_>, Vec<_>) =
        outcomes.inputs.iter().filter(handled).partition(|input| topic_of(input).is_some());
    let undeclared = Vec::from_iter(dead.iter().filter(|input| !is_invalid(input)));
    let first = undeclared.first()?;
    Some(format!(
        "{} of {} became dead letters in {}, first {}-{}. If they are meant to be rejected, add --invalid {}",
        undeclared.len(),
        counted(outcomes.inputs.len() as u64, "input"),
        topic_of(first)?,
        first.producer,
        first.number,
        argument(run, &dead, &others)
    ))
}

/// Returns the problem if a sink has no results, so that a loss there would not show.
pub fn unused_sink(run: &Run) -> Option<String> {
    let setup = &run.setup;
    let is_used =
        |place: &String| run.outcomes().inputs.iter().any(|input| input.results.contains_key(place));
    let mut sinks = setup.places().into_iter().zip(&setup.options.to);
    let (place, sink) = sinks.find(|(place, _)| !setup.options.same_state && !is_used(place))?;

    let remedy = match sink {
        Sink::Topic(topic) => {
            format!(
                "If only a fault sends inputs there, write --dead-letters {topic} in place of --to {topic}"
            )
        }
        _ => "If the results name their inputs in another way, say how with --result-id".to_owned(),
    };
    Some(format!(
        "nothing in {} names an input, but each sink that the options name needs results. If only some inputs go there, \
         send such inputs with --values. {remedy}",
        setup.label(&place)
    ))
}

/// Says how to declare it, if the program has passed over inputs without any sign of a failure.
pub fn undeclared_filter(run: &Run) -> Option<String> {
    let outcomes = run.outcomes();
    let commits = outcomes.inputs.iter().any(|input| input.is_committed);
    let is_passed_over = |input: &&InputOutcome| {
        let is_handed_on = [PlaceRole::DeadLetters, PlaceRole::Retries]
            .into_iter()
            .any(|role| place_with_role(outcomes, input, role).is_some());
        input.is_fetched && (input.is_committed || !commits) && !is_handed_on && !has_result(run, input)
    };
    let skipped = Vec::from_iter(outcomes.inputs.iter().filter(is_passed_over));
    let kept = Vec::from_iter(outcomes.inputs.iter().filter(|input| has_result(run, input)));
    if skipped.is_empty() || kept.is_empty() || run.has_errors() {
        return None;
    }

    let name = &run.setup.options.name;
    let share = format!("{} of {}", skipped.len(), counted(outcomes.inputs.len() as u64, "input"));
    let mut elsewhere = skipped.iter().filter_map(|input| place_with_role(outcomes, input, PlaceRole::Other));
    let is_detour =
        |topic: &&String| !is_internal(topic) && !kept.iter().any(|it| it.results.contains_key(*topic));
    Some(match elsewhere.find(is_detour) {
        Some(topic) => format!(
            "{share} have no result, and {name} writes such inputs to {topic}. If that is a result too, add --to {topic}. \
             If it means that an input is given up, add --dead-letters {topic}."
        ),
        None => format!(
            "{share} have no result. If {name} filters them on purpose, say which inputs need one: add --only {}",
            argument(run, &kept, &skipped)
        ),
    })
}

fn has_result(run: &Run, input: &InputOutcome) -> bool {
    place_with_role(run.outcomes(), input, PlaceRole::Results).is_some()
}

/// Returns the text of an input as `--only` sees it, unless a program has written that input.
fn value_of(run: &Run, input: &InputOutcome) -> Option<String> {
    let feed = run.setup.feeds(true).into_iter().find(|feed| feed.name == input.producer)?;
    let template = run.setup.options.input.template(&feed);
    let text = template.render(&feed.name, input.number.into(), 0).value;

    // A value with a schema is decoded from its bytes, which have no spaces.
    let json = template.value_encoder.and_then(|_| serde_json::from_str::<serde_json::Value>(&text).ok());
    Some(json.map_or(text, |json| json.to_string()))
}

/// Returns an argument that selects the `wanted` inputs and no `others`, or else a placeholder for one.
fn argument(run: &Run, wanted: &[&InputOutcome], others: &[&InputOutcome]) -> String {
    let values =
        |inputs: &[&InputOutcome]| Vec::from_iter(inputs.iter().filter_map(|input| value_of(run, input)));
    match pattern::separating(&values(wanted), &values(others)) {
        Some(pattern) => run.secrets.hide(&shell_quote(&pattern)).into_owned(),
        None => "REGEX, with a pattern that matches their values".to_owned(),
    }
}
