//! Writes a session as a scenario file.

use std::path::Path;

use serde_json::{Value, json};
use sim::runner::ScenarioRunner;
use sim::scenario;
use sim::world::Stage;

use super::expectations;
use super::lab::Lab;
use super::step::Deed;

impl Lab {
    /// Returns the session as a scenario file, and the digest that running the file produces.
    pub fn saved(&self, title: &str) -> Result<(String, String), String> {
        let mut end = self.clone();
        end.see(expectations::everything)?;
        let mut document = self.setup.document.clone();
        document["title"] = title.into();
        document["from"] = format!("highwater shell --seed {}", self.setup.seed).into();
        document["steps"] = end.steps_with_what_was_seen().into();
        let text = sim::shrink::write::text(&document);
        let sheet = scenario::parse(Path::new("session.json"), text.clone()).map_err(|e| e.to_string())?;
        let mut read = sheet.variant(None).map_err(|e| e.to_string())?.steps;
        read.retain(|step| !matches!(step.verb, scenario::Verb::Expect(_)));
        let same =
            |(at, deed): (usize, &Deed)| read.get(at).is_some_and(|step| step.verb == deed.step(at).verb);
        if read.len() != self.deeds.len() || !self.deeds.iter().enumerate().all(same) {
            return Err(
                "this session cannot be written as a scenario: please report what you typed".to_owned()
            );
        }
        let ended = end.tell(async |player: &mut ScenarioRunner, stage: &mut Stage| {
            // The result is irrelevant: a run of the file ends in the same way.
            let _ = player.finish(stage).await;
            stage.world().digest().end
        })?;
        Ok((text, ended))
    }

    /// Returns the recorded steps, interleaved with expectations for what the user has seen.
    fn steps_with_what_was_seen(&self) -> Vec<Value> {
        let mut seen = self.seen.iter().peekable();
        let mut steps = Vec::new();
        for at in 0..=self.deeds.len() {
            while let Some((_, expect)) = seen.next_if(|(after, _)| *after == at) {
                steps.push(json!({ "expect": expect }));
            }
            steps.extend(self.deeds.get(at).map(Deed::json));
        }
        steps
    }
}
