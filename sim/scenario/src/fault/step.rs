//! Steps as typed values that can be written into a scenario. Only this module knows how they are spelt.

use serde_json::{Map, Value, json};

use super::{FaultKind, FaultyDisk, Hosts, InterceptRule, Links, Lookups, Skew, ToolRun, Until};
use crate::{Duration, DurationRange, LinkSettings, Unsynced};

/// A step that Highwater has generated.
#[derive(Clone, Debug, PartialEq)]
pub struct GeneratedStep {
    pub action: Action,
    /// The name by which later steps refer to the processes or the intercept of this one.
    pub alias: Option<String>,
    /// A heading in the timeline.
    pub section: Option<String>,
    /// Other nodes have the data that the step destroys, so it excuses no violation.
    pub is_covered: bool,
}

/// The verb of a step, with its arguments.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    Wait(Duration),
    /// For a time that a run has drawn. A `Duration` is written with three decimals, which would change that run.
    WaitNanos(u64),
    /// Waits for a state, and goes on without it when the time is up.
    Await(Until, Duration),
    /// Fails the run unless the state holds at once.
    Expect(Until),
    /// Fails the run unless the state is reached in this time.
    ExpectWithin(Until, Duration),
    /// Fails the run unless the state holds throughout this time.
    ExpectFor(Until, Duration),
    Kill(Hosts),
    Stop {
        processes: Hosts,
        waits: bool,
    },
    Pause(Hosts),
    Resume(Hosts),
    Start(Hosts),
    /// Starts a client on another cluster, and perhaps with other topics.
    StartOn {
        client: Hosts,
        cluster: String,
        topics: Option<Vec<String>>,
    },
    PowerOff(Hosts, Unsynced),
    Wipe(Hosts),
    Snapshot {
        node: Hosts,
        name: String,
    },
    Restore {
        node: Hosts,
        snapshot: String,
    },
    /// Replaces a node's disk with a copy of another node's.
    CopyDisk {
        node: Hosts,
        from: Hosts,
    },
    Disk(FaultyDisk),
    RepairDisk(Hosts),
    Clock(Hosts, Skew),
    RepairClock(Hosts),
    Cut([Hosts; 2]),
    /// See [`Fault::CutLinks`](super::Fault::CutLinks).
    CutLinks {
        links: Links,
        resets: bool,
        jams: bool,
    },
    /// Resets the open connections between two sides.
    Reset([Hosts; 2]),
    Heal(Links),
    /// Ends all cuts.
    HealAll,
    /// Ends all faults of the network, disks and clocks, and all intercepts.
    HealEverything,
    Link(Links, LinkSettings),
    RepairLinks(Links),
    FailLookups(Lookups),
    RepairLookups(Lookups),
    Intercept(InterceptRule),
    Release(String),
    Command(ToolRun),
    Repeat {
        times: u32,
        steps: Vec<GeneratedStep>,
    },
    /// Each kind of fault has its weight.
    Chaos {
        span: Duration,
        every: DurationRange,
        faults: Vec<(FaultKind, u32)>,
    },
}

impl From<Action> for GeneratedStep {
    fn from(action: Action) -> GeneratedStep {
        GeneratedStep { action, alias: None, section: None, is_covered: false }
    }
}

impl Action {
    /// Returns the step with a name for its processes or its intercept.
    pub fn named(self, alias: &str) -> GeneratedStep {
        GeneratedStep { alias: Some(alias.to_owned()), ..self.into() }
    }

    /// Returns the state that the step waits for or checks.
    pub fn condition(&self) -> Option<&Until> {
        match self {
            Action::Await(state, _)
            | Action::Expect(state)
            | Action::ExpectWithin(state, _)
            | Action::ExpectFor(state, _) => Some(state),
            _ => None,
        }
    }

    /// Returns true if the step may destroy data on a disk.
    pub fn may_lose_data(&self) -> bool {
        matches!(
            self,
            Action::PowerOff(..) | Action::Wipe(_) | Action::Restore { .. } | Action::CopyDisk { .. }
        )
    }

    /// Returns the step as a scenario file has it.
    pub fn to_json(&self) -> Value {
        without_nulls(self.keys())
    }

    fn keys(&self) -> Value {
        match self {
            Action::Wait(time) => json!({ "wait": time.to_string() }),
            Action::WaitNanos(time) => json!({ "wait": format!("{time}ns") }),
            Action::Await(state, within) => {
                json!({ "expect": state.to_json(), "within": within.to_string(), "optional": true })
            }
            Action::Expect(state) => json!({ "expect": state.to_json() }),
            Action::ExpectWithin(state, time) => {
                json!({ "expect": state.to_json(), "within": time.to_string() })
            }
            Action::ExpectFor(state, time) => json!({ "expect": state.to_json(), "for": time.to_string() }),
            Action::Kill(processes) => json!({ "kill": processes }),
            Action::Stop { processes, waits } => {
                json!({ "stop": processes, "wait": (!waits).then_some(false) })
            }
            Action::Pause(processes) => json!({ "pause": processes }),
            Action::Resume(processes) => json!({ "resume": processes }),
            Action::Start(processes) => json!({ "start": processes }),
            Action::StartOn { client, cluster, topics } => {
                json!({ "start": client, "cluster": cluster, "topics": topics })
            }
            Action::PowerOff(nodes, unsynced) => {
                let unsynced = match unsynced {
                    Unsynced::ByChance => "by chance",
                    Unsynced::Lost => "lost",
                    Unsynced::Kept => "kept",
                };
                json!({ "power_off": nodes, "unsynced": unsynced })
            }
            Action::Wipe(node) => json!({ "wipe": node }),
            Action::Snapshot { node, name } => json!({ "snapshot": { "node": node, "name": name } }),
            Action::Restore { node, snapshot } => {
                json!({ "restore": { "node": node, "snapshot": snapshot } })
            }
            Action::CopyDisk { node, from } => json!({ "restore": { "node": node, "from": from } }),
            Action::Disk(disk) => json!({ "disk": disk.to_json() }),
            Action::RepairDisk(node) => json!({ "disk": { "node": node, "fault": "none" } }),
            Action::Clock(host, skew) => json!({ "clock": skew.to_json(host) }),
            Action::RepairClock(host) => json!({ "clock": { "node": host, "default": true } }),
            Action::Cut(sides) => json!({ "cut": { "between": sides } }),
            Action::CutLinks { links, resets, jams } => {
                let mut cut = links.cut_json();
                cut["reset"] = json!(resets);
                cut["jam"] = json!(jams);
                json!({ "cut": cut })
            }
            Action::Reset(sides) => json!({ "reset": { "between": sides } }),
            Action::Heal(links) => json!({ "heal": links.cut_json() }),
            Action::HealAll => json!({ "heal": "all" }),
            Action::HealEverything => json!({ "heal": "everything" }),
            Action::Link(links, settings) => json!({ "link": links.link_json(Some(settings)) }),
            Action::RepairLinks(links) => json!({ "link": links.link_json(None) }),
            Action::FailLookups(lookups) => json!({ "names": lookups.to_json("unknown") }),
            Action::RepairLookups(lookups) => json!({ "names": lookups.to_json("none") }),
            Action::Intercept(rule) => json!({ "intercept": rule.to_json() }),
            Action::Release(intercept) => json!({ "release": intercept }),
            Action::Command(run) => run.to_json(),
            Action::Repeat { times, steps } => {
                let steps: Vec<Value> = steps.iter().map(GeneratedStep::to_json).collect();
                json!({ "repeat": { "times": times, "steps": steps } })
            }
            Action::Chaos { span, every, faults } => {
                let weights = faults.iter().map(|(kind, weight)| (kind.name().to_owned(), json!(weight)));
                let weights = Map::from_iter(weights);
                json!({ "chaos": { "for": span.to_string(), "every": every.to_string(), "faults": weights } })
            }
        }
    }
}

impl GeneratedStep {
    /// Marks the step as covered, if it may destroy data.
    pub fn covered(self) -> GeneratedStep {
        GeneratedStep { is_covered: self.action.may_lose_data(), ..self }
    }

    /// Returns the step as a scenario file has it.
    pub fn to_json(&self) -> Value {
        let mut step = self.action.keys();
        step["as"] = json!(self.alias);
        step["section"] = json!(self.section);
        step["covered"] = json!(self.is_covered.then_some(true));
        without_nulls(step)
    }
}

/// Leaves out the keys of an object that have their default.
pub(super) fn without_nulls(mut object: Value) -> Value {
    object.as_object_mut().expect("a step and its parts are objects").retain(|_, value| !value.is_null());
    object
}
