//! Writes a session as a scenario file or a film.

use std::path::Path;

use history::film::document::FilmMetadata;
use serde_json::{Value, json};
use sim::runner::ScenarioRunner;
use world::Simulation;

use super::expectations;
use super::lab::{Lab, Setup};
use super::step::SessionStep;

impl Lab {
    /// Returns the session as a scenario file, and the digest that running the file produces.
    pub fn to_scenario(&self, title: &str) -> Result<(String, String), String> {
        let mut end = self.clone();
        end.record_expectations(expectations::for_status)?;
        let mut document = self.setup.document.clone();
        document["title"] = title.into();
        document["from"] = format!("highwater shell --seed {}", self.setup.seed).into();
        document["steps"] = [self.opening_steps(), &end.steps_with_expectations()].concat().into();

        let (digest, harms) =
            end.run_in_sim(async |runner: &mut ScenarioRunner, stage: &mut Simulation| {
                // The result is irrelevant: a run of the file ends in the same way.
                let _ = runner.finish(stage).await;
                (stage.world().digest().end, runner.harms())
            })?;
        if !harms.is_empty() {
            let violations = &mut document["finally"]["violations"];
            if violations.is_array() {
                *violations = json!({ "has": violations.take() });
            }
            violations["allow"] = json!(harms);
        }

        let text = search::shrink::write::text(&document);
        let file = scenario::parse(Path::new("session.json"), text.clone()).map_err(|e| e.to_string())?;
        let mut parsed = file.variant(None).map_err(|e| e.to_string())?.steps;
        parsed.drain(..self.opening_steps().len());
        parsed.retain(|step| step.verb.as_expect().is_none());
        let same = |(index, session_step): (usize, &SessionStep)| {
            parsed.get(index).is_some_and(|step| step.verb == session_step.to_step(index).verb)
        };
        if parsed.len() != self.steps.len() || !self.steps.iter().enumerate().all(same) {
            return Err(
                "this session cannot be written as a scenario: please report what you typed".to_owned()
            );
        }
        Ok((text, digest))
    }

    /// Returns the film of the session so far, as a scenario with this name and title, and its story.
    pub fn to_film(&self, program: &str, name: &str, title: &str) -> Option<(String, story::Story)> {
        let (world, runner) = self.sim.as_deref()?;
        let (film, report) = runner.film_so_far(world)?;
        let mut scenario = scenario::Scenario::clone(&runner.scenario);
        (scenario.name, scenario.title) = (name.to_owned(), title.to_owned());
        let text = self.setup.document.to_string();
        Some(story::film_and_story(
            &film,
            &FilmMetadata {
                program,
                scenario: &scenario,
                text: &text,
                set: &[],
                report: &report,
                report_json: &reports::json::document(&report),
            },
        ))
    }

    /// Returns the session's own steps, unless its cluster has started from another setup.
    pub fn steps_after(&self, setup: &Setup) -> Option<Vec<Value>> {
        (self.setup.document == setup.document)
            .then(|| Lab::without_observations(&self.steps_with_expectations()))
    }

    /// Replaces the expectations that record what the user saw. Their only effect on a run is that of an empty wait,
    /// which processes the events that are due.
    pub fn without_observations(steps: &[Value]) -> Vec<Value> {
        let empty_wait = SessionStep::Wait(0).to_json();
        let is_observation = |step: &Value| {
            step.as_object().is_some_and(|keys| keys.len() == 1 && keys.contains_key("expect"))
        };
        let mut steps: Vec<Value> =
            steps.iter().map(|step| if is_observation(step) { &empty_wait } else { step }).cloned().collect();
        steps.dedup_by(|step, previous| *step == empty_wait && previous["wait"].is_string());
        steps
    }

    /// Returns the recorded steps, interleaved with expectations for what the user has seen.
    fn steps_with_expectations(&self) -> Vec<Value> {
        let mut expectations = self.observed.iter().peekable();
        let mut steps = Vec::new();
        for index in 0..=self.steps.len() {
            while let Some((_, expect)) = expectations.next_if(|(after, _)| *after == index) {
                steps.push(json!({ "expect": expect }));
            }
            steps.extend(self.steps.get(index).map(SessionStep::to_json));
        }
        steps
    }
}
