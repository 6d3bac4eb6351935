//! Films a run, and gives each of its stops an account of what has happened since the stop before.

use std::path::Path;

use account::{RunReport, VerbKind};
use history::film::document::FilmMetadata;
use history::film::format::{Document, Fact, Kind};
use scenario::Scenario;
use serde::Serialize;
use serde_json::{Value, json};
use sim::runner::{self, Setup};
use story::{News, Story};

use crate::AttackError;

/// The text of a `show` step at which only time has passed. The page has its own words for such a stop.
const NO_HEADLINE: &str = "…";
const HELD_FETCHES: &str = "The followers' fetches are late.";

pub struct Playback {
    pub film: String,
    /// In the order of time. The last one is the end of the run.
    pub stops: Vec<Stop>,
    pub report: RunReport,
}

#[derive(Serialize)]
pub struct Stop {
    /// In microseconds.
    pub at: i64,
    /// The description of the last step, or `None` if only time has passed.
    pub action: Option<String>,
    pub news: News,
}

impl Playback {
    /// Runs a scenario, and stops at its `show` steps. `program` names the build, for the film.
    pub fn of(document: &Value, seed: u64, program: &str) -> Result<Playback, AttackError> {
        let scenario = runner::drawn(&load(document)?, &Setup::of_seed(seed))?;
        let outcome = runner::run(&scenario, &Setup::of_seed(seed).filmed())?;
        let report = outcome.report;

        let metadata = FilmMetadata {
            program,
            scenario: &scenario,
            text: &document.to_string(),
            set: &[],
            report: &report,
            report_json: &reports::json::document(&report),
        };
        let recording = outcome.film.expect("the setup asks for a film");
        let Document { facts, end, .. } = recording.document(&metadata);
        let film = story::film_to_json(&recording, &metadata);
        let story = Story::read(&film).expect("the film has just been written");

        let is_show =
            |fact: &Fact| matches!(&fact.kind, Kind::Step { verb } if verb == VerbKind::Show.word());
        let shows = facts.into_iter().filter(is_show);
        let shows = shows.map(|fact| (fact.at, fact.text.filter(|text| text != NO_HEADLINE)));
        let mut stops: Vec<Stop> = Vec::new();
        for (at, action) in shows.chain([(end, None)]) {
            // A span leaves out its start, and the first must have time 0.
            let since = stops.last().map_or(-1, |last| last.at);
            stops.push(Stop { at, action, news: story.news(since, at) });
        }
        Ok(Playback { film, stops, report })
    }
}

/// Returns a plan's scenario with a stop before and after each fault and repair, which are the steps with a `section`.
pub(crate) fn with_stops(plan: &Value) -> Value {
    let stop = |text: &str| json!({ "show": text });
    let mut steps = Vec::new();
    // The stop that ends the present wait, if time has passed since the last stop.
    let mut due = None;

    for step in plan["steps"].as_array().expect("a plan has steps") {
        if let Some(section) = step["section"].as_str() {
            let sentence = format!("{}{}.", section[..1].to_uppercase(), &section[1..]);
            steps.extend(due.take().into_iter().chain([step.clone(), stop(&sentence)]));
            continue;
        }

        if step.get("intercept").is_some() {
            // To strike within a write, a plan holds the followers' fetches.
            steps.extend(due.replace(stop(HELD_FETCHES)).filter(|earlier| *earlier != stop(HELD_FETCHES)));
        } else if step.get("wait").is_some() || step.get("expect").is_some() {
            due.get_or_insert_with(|| stop(NO_HEADLINE));
        }
        steps.push(step.clone());
    }

    let mut document = plan.clone();
    document["steps"] = steps.into_iter().chain(due).collect();
    document
}

pub(crate) fn load(document: &Value) -> Result<Scenario, AttackError> {
    Ok(scenario::parse_generated(Path::new("task.json"), document.to_string())?.variant(None)?)
}
