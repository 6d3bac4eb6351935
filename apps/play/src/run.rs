//! Runs a scenario for the page.

use std::fmt::Write;
use std::sync::Arc;

use account::Verdict;
use history::film::document::FilmMetadata;
use scenario::text::quote_argument;
use scenario::{Scenario, ScenarioFile};
use serde::Deserialize;
use serde_json::Value;
use sim::runner::handle::Handle;
use sim::runner::{self, RunOptions};

use crate::error::RequestError;
use crate::{Platform, Simulator, codec};

#[derive(Deserialize)]
pub struct RunRequest {
    /// The scenario's file name without `.json`.
    name: Option<String>,
    /// The source of the scenario file.
    text: String,
    variant: Option<String>,
    #[serde(default)]
    seed: Value,
    /// Overrides in the format of `--set`.
    #[serde(default)]
    set: Vec<String>,
    /// False if violations need no explanation, which takes additional runs.
    explain: Option<bool>,
    /// The name under which the run can be stopped.
    #[serde(default)]
    page: String,
}

impl RunRequest {
    fn name(&self) -> &str {
        self.name.as_deref().unwrap_or("scenario")
    }
}

/// Reads a seed. It may be a string, because a JavaScript number cannot hold all of them.
pub fn seed(value: &Value) -> Result<u64, RequestError> {
    let seed = value.as_str().map_or(value.as_u64(), |text| text.trim().parse().ok());
    seed.ok_or_else(|| RequestError::plain(format!("the seed is {value}, expected a whole number")))
}

impl Simulator {
    /// Returns the film of a run.
    pub(crate) fn run(&self, request: &RunRequest) -> Result<String, RequestError> {
        let (seed, handle) = (seed(&request.seed)?, Arc::new(Handle::default()));
        let (reproduce, stop) = (self.reproduce(request, seed), handle.clone());
        let options = RunOptions { film: true, reproduce, handle: Some(handle), ..RunOptions::of_seed(seed) };
        let _listed = self.work.begin(&request.page, move || stop.stop());
        let file = self.parse(request.name(), &request.text)?;
        let scenario = self.runnable(&file, request.variant.as_deref(), &request.set, seed)?;
        let mut outcome = runner::run(&scenario, &options)?;
        if outcome.report.verdict == Verdict::Interrupted {
            return Err(RequestError::Stopped);
        }
        if request.explain != Some(false) {
            search::investigate(&scenario, &options, &mut outcome, search::Effort::Budgeted)?;
        }
        let film = outcome.film.take().expect("the options request a film");
        let (program, text, set) = (&self.program, &request.text, &request.set);
        Ok(story::film_to_json(
            &film,
            &FilmMetadata { program, scenario: &scenario, text, set, report: &outcome.report },
        ))
    }

    pub(crate) fn parse(&self, name: &str, text: &str) -> Result<ScenarioFile, RequestError> {
        scenario::parse(&self.catalog.path_of(name), text.to_owned())
            .map_err(|e| RequestError::of_load(e, text))
    }

    /// Returns the scenario as the seed draws it, unless it needs what the page or its platform lacks.
    pub(crate) fn runnable(
        &self,
        file: &ScenarioFile,
        variant: Option<&str>,
        set: &[String],
        seed: u64,
    ) -> Result<Scenario, RequestError> {
        let scenario = file.with_overrides(variant, set).map_err(|e| RequestError::of_load(e, &file.text))?;
        let drawn = runner::drawn(&scenario, &RunOptions::of_seed(seed))?;
        if let Err(refusal) = drawn.check_programs_allowed() {
            let remedy =
                refusal.help("The page cannot run programs: use `highwater run` with --allow-programs.");
            return Err(RequestError::plain(format!("{refusal}\n{remedy}")));
        }
        if self.platform == Platform::Browser {
            codec::check(&drawn, &file.text, &file.path)?;
        }
        Ok(drawn)
    }

    /// Returns the command that repeats the run.
    fn reproduce(&self, request: &RunRequest, seed: u64) -> String {
        let scenario = self.catalog.argument_for(request.name(), &request.text);
        let mut line = format!("highwater run {} --seed {seed}", quote_argument(&scenario));
        if let Some(variant) = &request.variant {
            let _ = write!(line, " --variant {}", quote_argument(variant));
        }
        for change in &request.set {
            let _ = write!(line, " --set {}", quote_argument(&scenario::secrets::hide(change)));
        }
        line
    }
}
