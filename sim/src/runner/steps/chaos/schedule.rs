//! The steps that chaos executed, and the conversion of a scenario to one that has these steps in place of
//! `chaos`.

use account::{RunReport, ScheduledStep};
use scenario::fault::{Action, GeneratedStep};
use scenario::units;
use serde_json::{Value, json};
use wire::sans_io::Nanos;

/// The reason why a scenario's `chaos` steps cannot be replaced by fixed ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ScheduleError {
    #[error("the scenario has no steps")]
    NoSteps,
    #[error("step {0} repeats chaos, which cannot be replaced by fixed steps")]
    RepeatedChaos(usize),
    #[error("step {0} is chaos without a valid \"for\"")]
    NoDuration(usize),
}

/// A step that chaos generated and executed.
#[derive(Clone, Debug, PartialEq)]
pub struct Scheduled {
    /// Index of the `chaos` step in the scenario's `steps`.
    pub chaos: usize,
    /// The number of `chaos` steps that had ended before.
    pub chaos_number: u32,
    /// Time since the start of the chaos step.
    pub at: Nanos,
    /// The step in scenario JSON.
    pub step: Value,
}

impl Scheduled {
    pub fn report(&self) -> ScheduledStep {
        ScheduledStep {
            chaos: self.chaos,
            chaos_number: self.chaos_number,
            at_seconds: self.at.0 as f64 / 1e9,
            step: self.step.clone(),
        }
    }
}

/// Returns true if the body of a `repeat` step has a `chaos` step at any depth.
fn contains_chaos(repeat: &Value) -> bool {
    let mut steps = repeat["steps"].as_array().into_iter().flatten();
    steps.any(|step| step.get("chaos").is_some() || contains_chaos(&step["repeat"]))
}

/// Returns the scenario's JSON with each `chaos` step replaced by the steps that it executed in one run, at
/// the same times. With the same seed, the result gives the same run. Fails for a `chaos` step inside a
/// `repeat`.
pub fn fixed(scenario: &Value, schedule: &[ScheduledStep]) -> Result<Value, ScheduleError> {
    let mut with_fixed_steps = scenario.clone();
    let steps = scenario["steps"].as_array().ok_or(ScheduleError::NoSteps)?;
    let mut all = Vec::new();
    for (index, step) in steps.iter().enumerate() {
        let Some(chaos) = step.get("chaos") else {
            if contains_chaos(&step["repeat"]) {
                return Err(ScheduleError::RepeatedChaos(index));
            }
            all.push(step.clone());
            continue;
        };
        let span = chaos["for"].as_str().and_then(units::duration).ok_or(ScheduleError::NoDuration(index))?;
        let mut now = 0;
        let mut wait = |until: u64, all: &mut Vec<Value>| {
            if until > now {
                all.push(GeneratedStep::from(Action::WaitNanos(until - now)).to_json());
                now = until;
            }
        };
        for scheduled in schedule.iter().filter(|s| s.chaos == index) {
            wait((scheduled.at_seconds * 1e9).round() as u64, &mut all);
            all.push(scheduled.step.clone());
        }
        wait(span.0, &mut all);
    }
    if all.len() == steps.len() && all == *steps {
        return Ok(with_fixed_steps);
    }
    with_fixed_steps["steps"] = Value::Array(all);
    if !with_fixed_steps["finally"].is_object() {
        with_fixed_steps["finally"] = json!({});
    }
    with_fixed_steps["finally"]["restore"] = json!(true);
    Ok(with_fixed_steps)
}

/// Returns the scenario's JSON with `swarm` replaced by the values that it drew in one run.
pub fn with_drawn_options(scenario: &Value, report: &RunReport) -> Value {
    let mut fixed = scenario.clone();
    for (option, value) in &report.options {
        let Some((parent, key)) = option.strip_prefix("drawn ").and_then(|at| at.rsplit_once('/')) else {
            continue;
        };
        let value: Value = serde_json::from_str(value).unwrap_or(Value::Null);
        let key = key.replace("~1", "/").replace("~0", "~");
        match fixed.pointer_mut(parent) {
            Some(Value::Object(object)) => {
                object.insert(key, value);
            }
            Some(Value::Array(list)) => {
                if let Some(at) = key.parse::<usize>().ok().and_then(|n| list.get_mut(n)) {
                    *at = value;
                }
            }
            _ => {}
        }
    }
    if let Some(object) = fixed.as_object_mut() {
        object.remove("swarm");
    }
    fixed
}
