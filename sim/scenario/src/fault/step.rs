//! Steps as typed values that can be written into a scenario. Only this module knows how they are spelt.

use serde_json::{Value, json};

use super::{Hosts, InterceptRule, Until};
use crate::{Duration, Unsynced};

/// A step that Highwater has generated.
#[derive(Clone, Debug, PartialEq)]
pub struct GeneratedStep {
    pub action: Action,
    /// The name by which later steps refer to the processes or the intercept of this one.
    pub alias: Option<String>,
    /// A heading in the timeline.
    pub section: Option<String>,
}

/// The verb of a step, with its arguments.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    Wait(Duration),
    /// Waits for a state, and goes on without it when the time is up.
    Await(Until, Duration),
    /// Fails the run unless the state holds at once.
    Expect(Until),
    Kill(Hosts),
    Stop {
        processes: Hosts,
        waits: bool,
    },
    Pause(Hosts),
    Resume(Hosts),
    Start(Hosts),
    PowerOff(Hosts, Unsynced),
    Wipe(Hosts),
    Cut([Hosts; 2]),
    HealAll,
    Intercept(InterceptRule),
    Release(String),
}

impl From<Action> for GeneratedStep {
    fn from(action: Action) -> GeneratedStep {
        GeneratedStep { action, alias: None, section: None }
    }
}

impl Action {
    /// Returns the step with a name for its processes or its intercept.
    pub fn named(self, alias: &str) -> GeneratedStep {
        GeneratedStep { alias: Some(alias.to_owned()), ..self.into() }
    }

    fn to_json(&self) -> Value {
        match self {
            Action::Wait(time) => json!({ "wait": time.to_string() }),
            Action::Await(state, within) => {
                json!({ "expect": state.to_json(), "within": within.to_string(), "optional": true })
            }
            Action::Expect(state) => json!({ "expect": state.to_json() }),
            Action::Kill(processes) => json!({ "kill": processes }),
            Action::Stop { processes, waits } => {
                json!({ "stop": processes, "wait": (!waits).then_some(false) })
            }
            Action::Pause(processes) => json!({ "pause": processes }),
            Action::Resume(processes) => json!({ "resume": processes }),
            Action::Start(processes) => json!({ "start": processes }),
            Action::PowerOff(nodes, unsynced) => {
                let unsynced = match unsynced {
                    Unsynced::ByChance => "by chance",
                    Unsynced::Lost => "lost",
                    Unsynced::Kept => "kept",
                };
                json!({ "power_off": nodes, "unsynced": unsynced })
            }
            Action::Wipe(node) => json!({ "wipe": node }),
            Action::Cut(sides) => json!({ "cut": { "between": sides } }),
            Action::HealAll => json!({ "heal": "all" }),
            Action::Intercept(rule) => json!({ "intercept": rule.to_json() }),
            Action::Release(intercept) => json!({ "release": intercept }),
        }
    }
}

impl GeneratedStep {
    /// Returns the step as a scenario file has it.
    pub fn to_json(&self) -> Value {
        let mut step = self.action.to_json();
        step["as"] = json!(self.alias);
        step["section"] = json!(self.section);
        without_nulls(step)
    }
}

/// Leaves out the keys of an object that have their default.
pub(super) fn without_nulls(mut object: Value) -> Value {
    object.as_object_mut().expect("a step and its parts are objects").retain(|_, value| !value.is_null());
    object
}
