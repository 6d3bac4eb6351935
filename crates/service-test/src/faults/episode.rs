//! An episode is a few faults that overlap, after which the program may recover. A run has one or more episodes.

use serde_json::{Value, json};
use world::rng::derive;

use crate::faults::point::{Outcome, Point};
use crate::faults::{FAILOVER, FaultKind, FaultWriter, GRACE, MAX_IDLE_SECONDS, REQUEST_WAIT, extend};
use crate::setup::Setup;

/// Bounds the cost of a lasting fault for a client that retries without a pause.
const MAX_HITS: u64 = 200;
/// Longer than a session, as in [`FaultKind::Pause`].
const PAUSE_SECONDS: u64 = 50;
/// The usual timeout of a request. After a fault of this length, a client may give up.
pub const TIMEOUT_SECONDS: u64 = 30;

#[derive(Clone, Debug, PartialEq)]
pub struct Episode {
    pub faults: Vec<Fault>,
    /// True if it meets the program's start, instead of waiting until the program works.
    pub is_at_start: bool,
    /// The seed and the position from which its times and its brokers are drawn.
    pub stream: (u64, usize),
}

#[derive(Clone, Debug, PartialEq)]
pub enum Fault {
    /// The number selects among the forms of the kind.
    Named(FaultKind, u64),
    Aimed(Aim),
}

/// An outcome at a point. Named faults that follow it in its episode happen while it lasts.
#[derive(Clone, Debug, PartialEq)]
pub struct Aim {
    pub point: Point,
    pub outcome: Outcome,
    /// The number of calls that pass first.
    pub skip: u64,
    pub extent: Extent,
    /// The longest wait for the call in seconds, unless the rhythm of the program needs more.
    pub wait: f64,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Extent {
    Times(u64),
    /// For [`Outcome::Timeout`], the delay of the one response.
    Seconds(u64),
}

/// The steps of an episode.
#[derive(Clone, Debug)]
pub struct Script {
    pub steps: Vec<Value>,
    /// The number of steps that only wait until the program works.
    pub preamble: usize,
    /// For each fault, the positions of its intercepts. A fault without any always fires.
    pub triggers: Vec<Vec<usize>>,
}

impl Fault {
    pub fn kind(&self) -> FaultKind {
        match self {
            Fault::Named(kind, _) => *kind,
            Fault::Aimed(aim) => aim.outcome.kind(&aim.point),
        }
    }

    pub fn aim(&self) -> Option<&Aim> {
        if let Fault::Aimed(aim) = self { Some(aim) } else { None }
    }

    pub fn is_retriable(&self) -> bool {
        let outlasts_timeouts = |aim: &Aim| matches!(aim.extent, Extent::Seconds(TIMEOUT_SECONDS..));
        self.kind().is_retriable() && !self.aim().is_some_and(outlasts_timeouts)
    }

    /// Returns true if it is retriable, and over within seconds.
    pub fn is_mild(&self) -> bool {
        self.is_retriable() && !self.kind().kills_program()
    }

    /// Returns the name of a named fault, or the point and the outcome.
    pub fn label(&self) -> String {
        self.aim().map_or_else(|| self.kind().name().to_owned(), |aim| aim.outcome.describe(&aim.point))
    }

    fn describe(&self) -> String {
        match self.aim().filter(|aim| aim.outcome.can_repeat()).map(|aim| aim.extent) {
            Some(Extent::Times(times @ 2..)) => format!("{} {times} times", self.label()),
            Some(Extent::Seconds(seconds)) => format!("{} for {seconds} s", self.label()),
            _ => self.label(),
        }
    }
}

impl Episode {
    pub fn named(kind: FaultKind, form: u64, stream: (u64, usize)) -> Episode {
        Episode { faults: vec![Fault::Named(kind, form)], is_at_start: false, stream }
    }

    pub fn kinds(&self) -> impl Iterator<Item = FaultKind> {
        self.faults.iter().map(Fault::kind)
    }

    pub fn has(&self, kind: FaultKind) -> bool {
        self.kinds().any(|own| own == kind)
    }

    pub fn is_retriable(&self) -> bool {
        // A lasting fault goes on during the named one that follows it, of which an idle period is the longest.
        let is_prolonged = |pair: &[Fault]| {
            matches!(pair, [Fault::Aimed(Aim { extent: Extent::Seconds(seconds), .. }), Fault::Named(..)]
                if seconds + MAX_IDLE_SECONDS >= TIMEOUT_SECONDS)
        };
        self.faults.iter().all(Fault::is_retriable) && !self.faults.windows(2).any(is_prolonged)
    }

    pub fn is_mild(&self) -> bool {
        self.faults.iter().all(Fault::is_mild)
    }

    /// Returns a phrase such as `leader-change + OffsetForLeaderEpoch is lost for 7 s`.
    pub fn describe(&self) -> String {
        let faults = self.faults.iter().map(Fault::describe).collect::<Vec<_>>().join(" + ");
        if self.is_at_start { format!("at the start, {faults}") } else { faults }
    }

    pub fn script(&self, setup: &Setup) -> Script {
        let (seed, position) = self.stream;
        let mut writer = FaultWriter::new(setup, derive(seed, &format!("test/fault/{position}")), 0);
        let begins_itself =
            matches!(self.faults[0], Fault::Named(kind, form) if kind.begins_at_start(setup, form));
        // A program without input may do all its work at once, so its fault must be ready when it starts.
        if setup.has_input() && !self.is_at_start && !begins_itself {
            writer.await_reading();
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
            Outcome::KillBefore | Outcome::KillAfter if self.point.from != writer.setup.name => {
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
                let text =
                    setup.document(&[Episode { faults, is_at_start: false, stream: (1, 0) }]).to_string();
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
        let script =
            Episode { faults, is_at_start: true, stream: (1, 0) }.script(&setup("--from a --to b").unwrap());
        let verb = |step: &Value| step.as_object().unwrap().keys().next().unwrap().clone();
        let verbs = script.steps.iter().map(verb).collect::<Vec<_>>().join(" ");
        assert_eq!(verbs, "intercept expect intercept stop wait kill start wait release expect release");
        assert_eq!(script.triggers, [vec![0], vec![], vec![2]]);
    }
}
