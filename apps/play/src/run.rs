//! Runs a scenario for the page.

use std::fmt::Write;
use std::sync::Arc;

use account::{RunReport, Verdict, WhatIfReport};
use history::film::document::FilmMetadata;
use scenario::text::quote_argument;
use scenario::{Scenario, ScenarioFile};
use search::what_if::WhatIf;
use serde::Deserialize;
use serde_json::Value;
use sim::runner::handle::Handle;
use sim::runner::{self, Outcome, Setup};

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
    /// The arguments of `--what-if`. The film is that of the changed run, and has the comparison with the original.
    #[serde(default)]
    what_if: Vec<String>,
    /// Another run with which to compare one that is no what-if, such as the run before an edit.
    before: Option<Box<RunRequest>>,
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

    fn what_if(&self) -> WhatIf {
        WhatIf { changes: self.what_if.clone() }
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
        if request.before.is_some() && !request.what_if.is_empty() {
            return Err(RequestError::plain("a what-if is compared with its original run only".to_owned()));
        }
        let seed = seed(&request.seed)?;
        let handle = Arc::new(Handle::default());
        let stop = handle.clone();
        let _listed = self.work.begin(&request.page, move || stop.stop());

        let what_if = request.what_if();
        let (scenario, original) = self.prepare(request, &handle)?;
        let reproduce = self.reproduce(request, seed) + &what_if.arguments(&scenario);
        let options = Setup { reproduce, ..stoppable(seed, &handle).filmed() };
        let mut outcome = run_to_end(&scenario, &options)?;

        let original = match &request.before {
            Some(before) => self.report_of(before, &handle)?,
            None => original,
        };
        let compared =
            original.map(|it| search::comparison::side_by_side(&what_if, &scenario, &it, &outcome.report));
        outcome.report.what_if = compared.map(WhatIfReport::Compared);
        if request.explain != Some(false) {
            search::investigate(&scenario, &options, &mut outcome, search::Effort::Budgeted)?;
        }

        let film = outcome.film.take().expect("the options request a film");
        let set = what_if.film_overrides(&[&request.set[..], &request.what_if].concat(), &outcome.report);
        let metadata = FilmMetadata {
            program: &self.program,
            scenario: &scenario,
            text: &request.text,
            set: &set,
            report: &outcome.report,
            report_json: &reports::json::document(&outcome.report),
        };
        Ok(story::film_to_json(&film, &metadata))
    }

    /// Returns the scenario to run. For a what-if, it makes the original run first, and returns its report too.
    fn prepare(
        &self,
        request: &RunRequest,
        handle: &Arc<Handle>,
    ) -> Result<(Scenario, Option<RunReport>), RequestError> {
        let seed = seed(&request.seed)?;
        let file = self.parse(request.name(), &request.text)?;
        let scenario = self.runnable(&file, request.variant.as_deref(), &request.set, seed)?;
        if request.what_if.is_empty() {
            return Ok((scenario, None));
        }

        let original = run_to_end(&scenario, &stoppable(seed, handle))?.report;
        let changed = request.what_if().scenario(&scenario, &original).map_err(|rendered| {
            RequestError::plain(rendered.strip_prefix("error: ").unwrap_or(&rendered).to_owned())
        })?;
        self.check_platform(&changed, &file)?;
        Ok((changed, Some(original)))
    }

    /// Returns `None` for a run that cannot be made here. The page may show its film all the same.
    fn report_of(
        &self,
        request: &RunRequest,
        handle: &Arc<Handle>,
    ) -> Result<Option<RunReport>, RequestError> {
        let scenario = match self.prepare(request, handle) {
            Err(RequestError::Refused { .. }) => return Ok(None),
            result => result?.0,
        };
        Ok(Some(run_to_end(&scenario, &stoppable(seed(&request.seed)?, handle))?.report))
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
        let drawn = runner::drawn(&scenario, &Setup::of_seed(seed))?;
        self.check_platform(&drawn, file)?;
        Ok(drawn)
    }

    fn check_platform(&self, drawn: &Scenario, file: &ScenarioFile) -> Result<(), RequestError> {
        if let Err(refusal) = drawn.check_programs_allowed(None) {
            let remedy =
                refusal.help("The page cannot run programs: use `highwater run` with --allow-programs.");
            return Err(RequestError::plain(format!("{refusal}\n{remedy}")));
        }
        if self.platform == Platform::Browser {
            codec::check(drawn, &file.text, &file.path)?;
        }
        Ok(())
    }

    /// Returns the command that repeats the run, or the original of a what-if.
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

fn stoppable(seed: u64, handle: &Arc<Handle>) -> Setup {
    Setup::of_seed(seed).stoppable(handle)
}

fn run_to_end(scenario: &Scenario, options: &Setup) -> Result<Outcome, RequestError> {
    let outcome = runner::run(scenario, options)?;
    match outcome.report.verdict {
        Verdict::Interrupted => Err(RequestError::Stopped),
        _ => Ok(outcome),
    }
}
