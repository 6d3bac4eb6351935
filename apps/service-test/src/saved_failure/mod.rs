//! A failure that is saved as a scenario, with what a later run needs to tell a fix from luck.
//!
//! A run depends on the program, its folder and its machine. So a saved failure can pass for three reasons:
//!
//! 1. The bug is fixed.
//! 2. A fault no longer fires. The scenario therefore requires each intercept that has fired.
//! 3. The fault lands at another moment. A run that passes with another digest is therefore repeated in other timings.

mod episodes;
pub mod folder;
mod forms;
mod surroundings;

use scenario::Scenario;
use scenario::format::saved_failure::KEY;
use search::sweep::failure_id::FailureId;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use sim::runner::Addons;

use crate::findings::{Finding, failure_id};
use crate::json::seconds;
use crate::planner::trace::Trial;
use crate::runs::{Executor, Run};
use crate::setup::rhythm::MAX_INTERVAL;
use crate::setup::setting::Setting;
use episodes::SavedEpisode;
use surroundings::Surroundings;

/// The ways in which a failure's faults are tried again. The delays divide the 5 s between two automatic commits, and
/// are no multiples of 500 ms, the usual timeout of a poll.
pub const RETIMINGS: [Retiming; 4] =
    [Retiming::LaterByMs(1270), Retiming::LaterByMs(2590), Retiming::LaterByMs(3830), Retiming::OtherLatency];

/// A change of the moment at which faults hit a program.
#[derive(Clone, Copy, Debug)]
pub enum Retiming {
    LaterByMs(u64),
    /// A fault that waits for a request meets the same line of the program, however late it is armed. For example, an
    /// error arrives while the program still sends its batch, and only on a slower network while it commits.
    OtherLatency,
}

impl Retiming {
    pub fn apply(self, mut trial: Trial) -> Trial {
        match self {
            Retiming::LaterByMs(shift_ms) => trial.episodes.iter_mut().for_each(|it| it.shift_ms += shift_ms),
            Retiming::OtherLatency => trial.setting = trial.setting.with_other_latency(),
        }
        trial
    }
}

/// The value of the scenario's key `saved_failure`. Users keep it, so its names must stay.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SavedFailure {
    pub finding: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    mistake: Option<String>,
    pub seed: u64,
    pub digest: String,
    episodes: Vec<SavedEpisode>,
    setting: Setting,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    shifted_step: Option<usize>,
    surroundings: Surroundings,
}

/// Another timing of a saved scenario.
pub struct Timing {
    pub seed: u64,
    /// The argument of `--set` that delays the faults, unless they aim at the program's start.
    pub delay: Option<String>,
}

/// Returns the seed of a timing, counted from 0 for the recorded one.
pub fn seed_of_timing(recorded: u64, index: u64) -> u64 {
    recorded.wrapping_add(index)
}

/// Returns the scenario of a run for a file. That of a failure has the key `saved_failure`.
pub fn document(run: &Run, executor: &Executor) -> Value {
    let mut document = run.setup.document(&run.episodes);
    if !run.has_failed() || run.is_rejected {
        return document;
    }
    let Ok((_, scenario)) = executor.load(&run.setup.options.file_name(run.seed()), &document) else {
        return document;
    };

    let steps = document["steps"].as_array_mut().expect("a scenario has steps");
    run.fired_intercepts().into_iter().for_each(|position| require(&mut steps[position..]));

    let preamble = run.episodes.first().map_or(0, |episode| episode.script(&run.setup).preamble);
    let outcomes = run.episode_outcomes();
    let episodes = run.episodes.iter().zip(&outcomes);
    let finding = Finding::all_of(run).into_iter().next().unwrap_or_default();
    let failure = SavedFailure {
        finding: finding.name,
        mistake: finding.mistake,
        seed: run.seed(),
        digest: run.result.report.digest.clone(),
        episodes: episodes.map(|(episode, it)| SavedEpisode::new(episode, &it.fired, &run.setup)).collect(),
        setting: run.setup.setting,
        shifted_step: (preamble > 0).then(|| run.setup.opening_steps(&run.episodes).len() + preamble - 1),
        surroundings: Surroundings::of(&scenario, executor.addons(), executor.build()),
    };
    document[KEY] = reports::json::to_value(&failure);
    document
}

/// Makes the intercept of the first step required, and lets the run wait for it as long as any program may need. The
/// recorded run stays the same, since the intercept has fired earlier there.
fn require(steps: &mut [Value]) {
    let Some((intercept, later)) = steps.split_first_mut() else { return };
    if let Some(keys) = intercept["intercept"].as_object_mut() {
        keys.shift_remove("optional");
    }

    let name = &intercept["as"];
    let mut own = later.iter_mut().take_while(|step| step["release"] != *name);
    if let Some(wait) = own.find(|step| step["expect"]["intercept"] == *name)
        && wait["expect"]["hits"]["at_least"] == 1
        && wait["within"]
            .as_str()
            .and_then(scenario::units::duration)
            .is_some_and(|it| it.as_secs_f64() < MAX_INTERVAL)
    {
        wait["within"] = seconds(MAX_INTERVAL).into();
    }
}

impl SavedFailure {
    pub fn id(&self) -> FailureId {
        failure_id(&self.finding, self.mistake.clone())
    }

    /// Returns true if a run of the gate has this failure.
    pub fn is_reproduced_by(&self, run: &Run) -> bool {
        let found =
            Finding::all_of(run).into_iter().map(|finding| failure_id(&finding.name, finding.mistake));
        self.id().is_among(&Vec::from_iter(found))
    }

    /// Returns whether the nodes of the failed run were Apache Kafka's.
    pub fn was_on_kafka(&self) -> bool {
        self.surroundings.has_kafka()
    }

    /// Returns `None` if the scenario is no saved failure. An error says what is wrong with the key.
    pub fn of(scenario: &Scenario) -> Result<Option<SavedFailure>, String> {
        let parse = |value| {
            SavedFailure::deserialize(value).map_err(|error| format!("\"{KEY}\" is damaged: {error}"))
        };
        scenario.saved_failure.as_ref().map(parse).transpose()
    }

    /// Returns the other timings of the saved scenario, whose JSON is `document`.
    pub fn timings(&self, document: &Value) -> Vec<Timing> {
        let timing = |(retiming, index)| Timing {
            seed: seed_of_timing(self.seed, index),
            delay: self.override_for(retiming, document),
        };
        RETIMINGS.into_iter().zip(1..).map(timing).collect()
    }

    /// Returns the argument of `--set` that lengthens or replaces the last wait before the faults.
    fn override_for(&self, retiming: Retiming, document: &Value) -> Option<String> {
        let step = self.shifted_step?;
        let wait = scenario::units::duration(document["steps"][step]["wait"].as_str()?)?;
        match retiming {
            Retiming::LaterByMs(shift_ms) => Some(format!(
                "/steps/{step}/wait={}ms",
                (wait.as_secs_f64() * 1000.0).round() as u64 + shift_ms
            )),
            Retiming::OtherLatency => {
                let mut clients = document["clients"].as_object()?.iter();
                let (program, _) = clients.find(|(_, client)| !client["program"]["delivery"].is_null())?;
                Some(format!("/steps/{step}={}", self.setting.with_other_latency().step(program)?.to_json()))
            }
        }
    }

    /// Returns a sentence on why a run of `scenario` is not the recorded one.
    pub fn changes(&self, scenario: &Scenario, addons: &Addons, build: &str) -> String {
        let changed = self.surroundings.differences(&Surroundings::of(scenario, addons, build));
        if changed.is_empty() {
            "This run differs from the recorded one, so another file of the program, a library, the scenario or the \
             machine has changed."
                .to_owned()
        } else {
            format!("This run differs from the recorded one. Changed since then: {}.", changed.join(", "))
        }
    }
}
