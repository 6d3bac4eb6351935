//! Writes the steps of an episode, and of the faults that the search aims.

use serde_json::{Value, json};
use world::rng::derive;

use super::writer::{FAILOVER, FaultWriter, GRACE, REQUEST_WAIT};
use crate::faults::episode::{Aim, Episode, Extent, Fault};
use crate::faults::point::Outcome;
use crate::json::extend;
use crate::setup::Setup;

/// Bounds the cost of a lasting fault for a client that retries without a pause.
const MAX_HITS: u64 = 200;
/// Longer than a session, as in [`FaultKind::Pause`].
const PAUSE_SECONDS: u64 = 50;

/// The steps of an episode.
#[derive(Clone, Debug)]
pub struct Script {
    pub steps: Vec<Value>,
    /// The number of steps that only wait until the program works.
    pub preamble: usize,
    /// For each fault, the positions of its intercepts. A fault without any always fires.
    pub triggers: Vec<Vec<usize>>,
}

impl Episode {
    pub fn script(&self, setup: &Setup) -> Script {
        let (seed, position) = self.stream;
        let mut writer = FaultWriter::new(setup, derive(seed, &format!("test/fault/{position}")), 0);
        let begins_itself =
            matches!(self.faults[0], Fault::Named(kind, form) if kind.begins_at_start(setup, form));
        // A program without input may do all its work at once, so its fault must be ready when it starts.
        if setup.options.has_input() && !self.is_at_start && !begins_itself {
            writer.await_reading();
            if self.shift_ms > 0 {
                writer.wait(&format!("{}ms", self.shift_ms));
            }
        }
        let preamble = writer.steps.len();
        let triggers = self.write_faults(&mut writer);
        let mut steps = writer.steps;
        steps[0]["section"] = match self.faults[..] {
            [Fault::Named(kind, _)] => format!("{}: {}", kind.name(), kind.about()).into(),
            _ => self.describe().into(),
        };
        Script { steps, preamble, triggers }
    }

    /// An aimed fault is armed as soon as the previous one has fired, so that it meets the retry, and whatever the named
    /// faults in between cause.
    fn write_faults(&self, writer: &mut FaultWriter<'_>) -> Vec<Vec<usize>> {
        let mut triggers = vec![Vec::new(); self.faults.len()];
        let mut aims =
            self.faults.iter().enumerate().filter_map(|(index, fault)| Some((index, fault.aim()?)));
        let mut arm_next = |writer: &mut FaultWriter<'_>, triggers: &mut [Vec<usize>]| {
            if let Some((index, aim)) = aims.next() {
                triggers[index].push(writer.steps.len());
                aim.arm(writer, &intercept_name(index));
            }
        };
        arm_next(writer, &mut triggers);
        let mut lasting: Option<(&Aim, String)> = None;
        for (index, fault) in self.faults.iter().enumerate() {
            match fault {
                Fault::Named(kind, form) => triggers[index] = writer.inject(*kind, *form),
                Fault::Aimed(aim) => {
                    if let Some((previous, name)) = lasting.replace((aim, intercept_name(index))) {
                        previous.end(writer, &name);
                    }
                    writer.await_hit(&intercept_name(index), aim.patience(writer));
                    arm_next(writer, &mut triggers);
                }
            }
        }
        if let Some((last, name)) = lasting {
            last.end(writer, &name);
        }
        triggers
    }
}

fn intercept_name(index: usize) -> String {
    format!("fault-{}", index + 1)
}

impl Aim {
    /// Returns the longest wait for the first hit, which comes after the skipped calls.
    fn patience(&self, writer: &FaultWriter<'_>) -> f64 {
        let interval = writer.patience(&[self.point.api], 0.0);
        self.wait.max(interval * (1 + self.skip.min(2)) as f64)
    }

    fn arm(&self, writer: &mut FaultWriter<'_>, name: &str) {
        let mut intercept = self.point.conditions();
        if self.skip > 0 {
            intercept["skip"] = self.skip.into();
        }
        match self.extent {
            Extent::Times(times @ 2..) => intercept["times"] = times.into(),
            Extent::Seconds(_) if self.outcome.can_repeat() => intercept["times"] = MAX_HITS.into(),
            Extent::Times(_) | Extent::Seconds(_) => {}
        }
        extend(&mut intercept, json!({ "do": self.action() }));
        writer.intercept(name, intercept);
    }

    fn action(&self) -> Value {
        match self.outcome {
            Outcome::LostRequest => json!("drop_request"),
            Outcome::LostResponse => json!("drop_response"),
            Outcome::Delay => json!({ "delay": "1500ms" }),
            Outcome::Timeout => json!("hold_response"),
            Outcome::Error(code) => json!({ "error": code.name() }),
            Outcome::Unavailable => json!({ "status": 503 }),
            Outcome::KillBefore => json!({ "kill": "sender" }),
            Outcome::KillAfter => json!({ "kill": "sender", "when": "after" }),
            Outcome::Stop => json!({ "stop": "sender" }),
            Outcome::Pause => json!({ "pause": "sender", "for": format!("{PAUSE_SECONDS}s") }),
            Outcome::BrokerKillBefore | Outcome::BrokerDown => json!({ "kill": "receiver" }),
            Outcome::BrokerKillAfter => json!({ "kill": "receiver", "when": "after" }),
        }
    }

    /// Lets the fault last, ends it, and restores what it has stopped.
    fn end(&self, writer: &mut FaultWriter<'_>, name: &str) {
        match (self.outcome, self.extent) {
            (_, Extent::Seconds(seconds)) => writer.wait(&format!("{seconds}s")),
            (_, Extent::Times(times @ 2..)) => {
                writer.await_hits(name, times, writer.patience(&[self.point.api], REQUEST_WAIT))
            }
            (Outcome::Delay, _) => writer.wait("2s"),
            (Outcome::Pause, _) => writer.wait(&format!("{PAUSE_SECONDS}s")),
            _ => {}
        }
        writer.release(name);
        match self.outcome {
            Outcome::Stop => {
                // The steps cannot know which instance has got the signal, if any has. None is killed without a grace period.
                writer.wait(GRACE);
                writer.steps.push(json!({ "stop": self.point.from, "wait": false }));
                writer.start_after_grace(&self.point.from);
            }
            Outcome::KillBefore | Outcome::KillAfter if self.point.from != writer.setup.options.name => {
                writer.await_dependency()
            }
            Outcome::BrokerKillBefore | Outcome::BrokerKillAfter => {
                writer.wait(FAILOVER);
                writer.start_broker("brokers");
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use wire::{ApiKey, ErrorCode};
    use world::intercept::Api;

    use super::*;
    use crate::faults::FaultKind;
    use crate::faults::point::Point;
    use crate::setup::tests::setup;

    fn aimed(api: Api, outcome: Outcome, extent: Extent) -> Fault {
        let point = Point { api, from: "billing".to_owned(), to: None, topic: None };
        Fault::Aimed(Aim { point, outcome, skip: 1, extent, wait: 12.5 })
    }

    #[test]
    fn every_outcome_gives_a_valid_scenario() {
        let setup = setup("--from a --to b --instances 2 --fail-on-crash").unwrap();
        for api in [Api::Kafka(ApiKey::Produce), Api::FileWrite] {
            let point = Point { api, from: "billing".to_owned(), to: None, topic: None };
            for outcome in point.outcomes([ErrorCode::REQUEST_TIMED_OUT].into_iter()) {
                let faults = vec![Fault::Named(FaultKind::Restart, 0), aimed(api, outcome, Extent::Times(1))];
                let text = setup.document(&[Episode::new(faults, false, (1, 0))]).to_string();
                let file =
                    scenario::parse(Path::new("t.json"), text).unwrap_or_else(|e| panic!("{outcome:?}: {e}"));
                assert_eq!(file.variant(None).unwrap().warnings, Vec::<String>::new());
            }
        }
    }

    #[test]
    fn a_fault_is_armed_before_its_cause_and_lasts_through_the_next_named_one() {
        let faults = vec![
            aimed(Api::Kafka(ApiKey::Produce), Outcome::LostResponse, Extent::Seconds(7)),
            Fault::Named(FaultKind::Restart, 0),
            aimed(Api::Kafka(ApiKey::JoinGroup), Outcome::LostRequest, Extent::Times(1)),
        ];
        let script = Episode::new(faults, true, (1, 0)).script(&setup("--from a --to b").unwrap());
        let verb = |step: &Value| step.as_object().unwrap().keys().next().unwrap().clone();
        let verbs = script.steps.iter().map(verb).collect::<Vec<_>>().join(" ");
        assert_eq!(verbs, "intercept expect intercept stop wait kill start wait release expect release");
        assert_eq!(script.triggers, [vec![0], vec![], vec![2]]);
    }
}
