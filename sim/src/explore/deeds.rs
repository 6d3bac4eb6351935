//! Generates the fault schedule: timed steps, with a matching repair for each fault.
//!
//! Verbs are drawn from the schema of steps. `ScenarioGenerator::add_action` handles those that need extra
//! knowledge (what a stopped process can do, how a fault ends); any other verb is generated from its schema
//! alone. A fault that could break a guarantee is either left to `chaos`, which checks it against `keep` at
//! the time of injection, or is scheduled in isolation and marked `covered`.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};

use super::commands;
use super::land::{Client, Land};
use super::shapes::{self, Word, Words};
use crate::scenario::VerbKind;
use crate::scenario::shape::ObjectId;

/// Time that a restarted node is given to catch up, in milliseconds.
const CAUGHT_UP: i64 = 15_000;

/// Steps with their start times, in milliseconds.
#[derive(Debug, Default)]
struct Story {
    steps: Vec<(i64, Value)>,
    /// For each process: the time at which its last scheduled fault is over.
    free: BTreeMap<String, i64>,
}

impl Story {
    fn add(&mut self, at: i64, step: Value) {
        self.steps.push((at, step));
    }

    /// Returns the steps in chronological order, with waits between them.
    fn told(mut self) -> Vec<Value> {
        self.steps.sort_by_key(|(at, _)| *at);
        let (mut steps, mut now) = (Vec::new(), 0);
        for (at, step) in self.steps {
            if at > now {
                steps.push(json!({ "wait": format!("{}ms", at - now) }));
                now = at;
            }
            steps.push(step);
        }
        steps
    }
}

impl Land {
    /// Generates the steps of the scenario.
    pub fn steps(&mut self) -> Option<Value> {
        let (mut story, mut at) = (Story::default(), self.dice().scale(500, 4_000));
        for client in self.clients.clone().into_iter().filter(|client| client.later) {
            self.latecomer(&mut story, at, &client);
        }
        for number in 0..2 + self.dice().below(6) {
            at = self.deed(&mut story, at, number);
            // Sometimes several actions start at the same instant.
            at += if self.dice().one_in(4) { 0 } else { self.dice().scale(100, 8_000) };
        }
        Some(Value::Array(story.told()))
    }

    /// Starts a client while the others are already running. It may replace a member of its group, as in a
    /// rolling upgrade.
    fn latecomer(&mut self, story: &mut Story, at: i64, client: &Client) {
        let leaves = at + self.dice().scale(1_000, 15_000);
        let comes = leaves + self.dice().scale(0, 10_000);
        story.add(comes, json!({ "start": client.name }));
        story.free.insert(client.name.clone(), comes);
        let is_fellow = |other: &&Client| {
            other.group.is_some()
                && other.group == client.group
                && !other.later
                && !story.free.contains_key(&other.name)
        };
        let Some(fellow) = self.clients.iter().find(is_fellow).map(|other| other.name.clone()) else {
            return;
        };
        if !self.dice().one_in(3) {
            let back = comes + self.dice().scale(500, 20_000);
            story.add(leaves, json!({ "kill": fellow }));
            story.add(back, json!({ "start": fellow }));
            story.free.insert(fellow, back);
        }
    }

    /// Schedules a random action at `at`. Returns the earliest start time for the next one.
    fn deed(&mut self, story: &mut Story, at: i64, number: usize) -> i64 {
        let name = format!("deed-{number}");
        let verbs: Vec<(usize, VerbKind)> = VerbKind::ALL.iter().map(|verb| (weight(*verb), *verb)).collect();
        let verb = *self.dice().weighted(&verbs);
        match verb {
            VerbKind::Chaos => self.chaos(story, at),
            VerbKind::Command if self.dice().one_in(4) => {
                let [there, again] = commands::there_and_back(self, &name);
                let back = at + self.dice().scale(20, 5_000);
                story.add(at, there);
                // Some changes are never reverted.
                if !self.dice().one_in(6) {
                    story.add(back, again);
                }
                back
            }
            VerbKind::Command => {
                let step = commands::step(self, &name);
                story.add(at, step);
                at
            }
            VerbKind::Repeat => {
                let round = [
                    commands::step(self, &name),
                    json!({ "wait": shapes::duration(self.dice(), 10, 3_000) }),
                ];
                story.add(at, json!({ "repeat": { "times": self.dice().between(2, 4), "steps": round } }));
                at
            }
            VerbKind::Kill | VerbKind::Stop | VerbKind::Pause => self.process(story, at, verb),
            VerbKind::PowerOff => self.power_off(story, at),
            VerbKind::Wipe => self.wipe(story, at),
            VerbKind::Cut | VerbKind::Link | VerbKind::Names | VerbKind::Clock => {
                self.weather(story, at, verb)
            }
            _ => {
                let step = self.verb(verb);
                step.into_iter().for_each(|step| story.add(at, step));
                at
            }
        }
    }

    /// Generates a step with this verb from its schema.
    fn verb(&mut self, verb: VerbKind) -> Option<Value> {
        let table = shapes::table(shapes::scenario(), "steps");
        let field = table.fields.iter().find(|field| field.name == verb.word())?;
        let value = match self.word(table.id, verb.word(), &Map::new()) {
            Word::Is(value) => value,
            Word::Away => return None,
            Word::Any => shapes::value(self, field)?,
        };
        Some(json!({ verb.word(): value }))
    }

    fn chaos(&mut self, story: &mut Story, at: i64) -> i64 {
        // Chaos targets running processes and restores all of them when it ends, so wait for earlier faults.
        let at = story.free.values().copied().fold(at, i64::max);
        let Some(step) = self.verb(VerbKind::Chaos) else { return at };
        story.add(at, step);
        at + 1
    }

    /// Kills, stops or pauses a process, and brings it back later.
    fn process(&mut self, story: &mut Story, at: i64, verb: VerbKind) -> i64 {
        // Some group members stay away for about the session or transaction timeout, or longer.
        let members = self.clients.iter().filter(|client| client.group.is_some());
        let members: Vec<String> = members.map(|client| client.name.clone()).collect();
        let (all, shortest, longest) = match self.dice().below(4) {
            0 | 1 => (self.nodes(), 50, 20_000),
            2 => (self.client_names(), 50, 20_000),
            _ => (members, 40_000 / self.pace, 120_000 / self.pace),
        };
        let free = |name: &&String| story.free.get(*name).is_none_or(|free| *free < at);
        let free: Vec<String> = all.iter().filter(free).cloned().collect();
        if free.is_empty() {
            return at;
        }
        let name = self.dice().pick(&free).clone();
        let back = at + self.dice().scale(shortest, longest);
        let mut step = json!({ verb.word(): name });
        // Waiting for the stop to complete would delay the rest of the schedule.
        if verb == VerbKind::Stop {
            step["wait"] = json!(false);
        }
        story.add(at, step);
        let end = if verb == VerbKind::Pause { "resume" } else { "start" };
        // A graceful stop may take a while.
        if verb == VerbKind::Stop {
            // The process may already have exited on its own.
            let down = json!({ "node": name, "state": { "not": "stopping" } });
            story.add(back, json!({ "expect": down, "within": "10m" }));
        }
        story.add(back, json!({ end: name }));
        story.free.insert(name, back);
        at
    }

    /// Returns the first time at which all nodes have caught up, so that one of them can lose data safely,
    /// and keeps other faults away until it has recovered.
    fn alone(&self, story: &mut Story, at: i64, lasts: i64) -> i64 {
        let at = story.free.values().map(|free| free + CAUGHT_UP).fold(at, i64::max);
        for name in self.nodes() {
            story.free.insert(name, at + lasts + CAUGHT_UP);
        }
        at
    }

    fn power_off(&mut self, story: &mut Story, at: i64) -> i64 {
        let (lasts, nodes) = (self.dice().scale(50, 15_000), self.nodes());
        let (at, name) = (self.alone(story, at, lasts), self.dice().pick(&nodes).clone());
        let unsynced = *self.dice().pick(&["by chance", "lost", "kept"]);
        story.add(at, json!({ "power_off": name, "unsynced": unsynced, "covered": true }));
        story.add(at + lasts, json!({ "start": name }));
        at + lasts
    }

    fn wipe(&mut self, story: &mut Story, at: i64) -> i64 {
        // A controller that forgets its vote violates an assumption of Raft.
        let brokers = self.broker_names();
        if self.is_combined() || brokers.len() < 3 {
            return at;
        }
        let lasts = self.dice().scale(50, 15_000);
        let (at, name) = (self.alone(story, at, lasts), self.dice().pick(&brokers).clone());
        story.add(at, json!({ "kill": name }));
        story.add(at, json!({ "wipe": name, "covered": true }));
        story.add(at + lasts, json!({ "start": name }));
        at + lasts
    }

    /// Adds a temporary fault of links, name resolution or clocks.
    fn weather(&mut self, story: &mut Story, at: i64, verb: VerbKind) -> i64 {
        let Some(step) = self.verb(verb) else { return at };
        let end = match verb {
            VerbKind::Cut => json!({ "heal": { "between": step["cut"]["between"] } }),
            VerbKind::Link => {
                json!({ "link": { "from": step["link"]["from"], "to": step["link"]["to"], "default": true } })
            }
            VerbKind::Names => json!({ "names": { "fault": "none" } }),
            _ => json!({ "clock": { "node": step["clock"]["node"], "default": true } }),
        };
        let lasts = self.dice().scale(50, 20_000);
        story.add(at, step);
        story.add(at + lasts, end);
        at
    }

    /// Generates one endpoint of a link fault.
    fn side(&mut self) -> Value {
        let all: Vec<String> = self.nodes().into_iter().chain(self.client_names()).collect();
        match self.dice().below(6) {
            0 => json!("brokers"),
            1 => json!("controllers"),
            _ => json!([self.dice().pick(&all)]),
        }
    }

    /// Generates the values for the keys of steps.
    pub(super) fn of_step(
        &mut self,
        object: ObjectId,
        key: &str,
        so_far: &Map<String, Value>,
    ) -> Option<Word> {
        let away = Some(Word::Away);
        Some(Word::Is(match (object, key) {
            (ObjectId::Chaos, "for") => json!(format!("{}ms", self.dice().scale(2_000, 20_000))),
            (ObjectId::Chaos, "every") => json!(shapes::durations(self.dice(), 50, 3_000)),
            (ObjectId::Chaos, "keep") => json!({ "quorum": true, "min_isr": true }),
            // Each seed draws its own subset of the fault kinds that can be covered.
            (ObjectId::Chaos, "faults") => return away,
            (ObjectId::Cut | ObjectId::Reset, "between") => json!([self.side(), "rest"]),
            (ObjectId::Link, "from" | "to") => {
                json!(if so_far.contains_key("from") { json!("rest") } else { self.side() })
            }
            (ObjectId::Link, "default") => return away,
            (ObjectId::Link, "latency") => json!(shapes::durations(self.dice(), 1, 500)),
            (ObjectId::NamesFault, "fault") => json!("unknown"),
            (ObjectId::NamesFault, "of" | "at") => self.side(),
            (ObjectId::ClockChange, "node") => {
                let nodes = self.nodes();
                json!(self.dice().pick(&nodes))
            }
            (ObjectId::ClockChange, "step") => {
                let (sign, size) = (*self.dice().pick(&["", "-"]), self.dice().scale(10, 600_000));
                json!(format!("{sign}{size}ms"))
            }
            (ObjectId::ClockChange, "drift_ppm") => json!(self.dice().between(-1_000, 1_000)),
            (ObjectId::ClockChange, "default") => return away,
            _ => return None,
        }))
    }
}

/// Returns the relative frequency of a verb. Repairs and expectations have weight 0: they are generated only
/// together with other verbs.
fn weight(verb: VerbKind) -> usize {
    match verb {
        VerbKind::Chaos | VerbKind::Command => 6,
        VerbKind::Kill | VerbKind::Stop | VerbKind::Pause => 3,
        VerbKind::Wait
        | VerbKind::Type
        | VerbKind::Start
        | VerbKind::Resume
        | VerbKind::Expect
        | VerbKind::Heal
        | VerbKind::Snapshot
        | VerbKind::Restore
        | VerbKind::Disk => 0,
        _ => 1,
    }
}
