//! Generates the fault schedule: timed steps, with a matching repair for each fault.
//!
//! Verbs are drawn from the schema of steps. `ScenarioGenerator::add_action` handles those that need extra
//! knowledge (what a stopped process can do, how a fault ends); any other verb is generated from its schema
//! alone. A fault that could break a guarantee is either left to `chaos`, which checks it against `keep` at
//! the time of injection, or is scheduled in isolation and marked `covered`.

use std::collections::BTreeMap;

use scenario::fault::{Action, Fault, GeneratedStep, Hosts, Links, Lookups, Until};
use scenario::schema::ObjectId;
use scenario::{Duration, Unsynced, VerbKind};
use serde_json::{Map, Value, json};

use super::commands;
use super::generator::{Client, ScenarioGenerator};
use super::schema_values::{self, Choice, ValueSource};

/// Time that a restarted node is given to catch up, in milliseconds.
const CATCH_UP_MS: i64 = 15_000;
const LONGEST_STOP: Duration = Duration::from_secs(600);

/// Steps with their start times, in milliseconds.
#[derive(Debug, Default)]
struct Schedule {
    steps: Vec<(i64, Value)>,
    /// For each process: the time at which its last scheduled fault is over.
    busy_until: BTreeMap<String, i64>,
}

impl Schedule {
    fn add(&mut self, at: i64, step: impl Into<GeneratedStep>) {
        self.steps.push((at, step.into().to_json()));
    }

    /// Adds a step that was drawn from the schema.
    fn add_drawn(&mut self, at: i64, step: Value) {
        self.steps.push((at, step));
    }

    /// Adds a fault and its repair. If the fault destroys data, other nodes must have that data.
    fn add_fault(&mut self, at: i64, end_at: i64, fault: &Fault) {
        for step in fault.steps() {
            self.add(at, step.covered());
        }
        if let Fault::Stop { processes, .. } = fault {
            // A graceful stop may take a while, and the process may already have exited on its own.
            self.add(end_at, Action::ExpectWithin(Until::NotStopping(processes.clone()), LONGEST_STOP));
        }
        self.add(end_at, fault.repair());
    }

    /// Returns the steps in chronological order, with waits between them.
    fn into_steps(mut self) -> Vec<Value> {
        self.steps.sort_by_key(|(at, _)| *at);
        let (mut steps, mut now) = (Vec::new(), 0);
        for (at, step) in self.steps {
            if at > now {
                steps.push(Action::Wait(Duration::from_millis(at.abs_diff(now))).to_json());
                now = at;
            }
            steps.push(step);
        }
        steps
    }
}

impl ScenarioGenerator {
    /// Generates the steps of the scenario.
    pub fn steps(&mut self) -> Option<Value> {
        let (mut schedule, mut at) = (Schedule::default(), self.rng().log_uniform(500, 4_000));
        for client in self.clients.clone().into_iter().filter(|client| client.starts_later) {
            self.add_late_client(&mut schedule, at, &client);
        }
        for number in 0..2 + self.rng().below(6) {
            at = self.add_action(&mut schedule, at, number);
            // Sometimes several actions start at the same instant.
            at += if self.rng().one_in(4) { 0 } else { self.rng().log_uniform(100, 8_000) };
        }
        Some(Value::Array(schedule.into_steps()))
    }

    /// Starts a client while the others are already running. It may replace a member of its group, as in a
    /// rolling upgrade.
    fn add_late_client(&mut self, schedule: &mut Schedule, at: i64, client: &Client) {
        let kill_at = at + self.rng().log_uniform(1_000, 15_000);
        let start_at = kill_at + self.rng().log_uniform(0, 10_000);
        schedule.add(start_at, Action::Start(Hosts::from(&client.name)));
        schedule.busy_until.insert(client.name.clone(), start_at);
        let is_peer = |other: &&Client| {
            other.group.is_some()
                && other.group == client.group
                && !other.starts_later
                && !schedule.busy_until.contains_key(&other.name)
        };
        let Some(peer) = self.clients.iter().find(is_peer).map(|other| other.name.clone()) else {
            return;
        };
        if !self.rng().one_in(3) {
            let end_at = start_at + self.rng().log_uniform(500, 20_000);
            schedule.add_fault(kill_at, end_at, &Fault::Kill(Hosts::from(&peer)));
            schedule.busy_until.insert(peer, end_at);
        }
    }

    /// Schedules a random action at `at`. Returns the earliest start time for the next one.
    fn add_action(&mut self, schedule: &mut Schedule, at: i64, number: usize) -> i64 {
        let name = format!("deed-{number}");
        let verbs: Vec<(usize, VerbKind)> = VerbKind::ALL.iter().map(|verb| (weight(*verb), *verb)).collect();
        let verb = *self.rng().weighted(&verbs);
        match verb {
            VerbKind::Chaos => self.add_chaos(schedule, at),
            VerbKind::Command if self.rng().one_in(4) => {
                let [change, revert] = commands::change_and_revert(self, &name);
                let end_at = at + self.rng().log_uniform(20, 5_000);
                schedule.add(at, change);
                // Some changes are never reverted.
                if !self.rng().one_in(6) {
                    schedule.add(end_at, revert);
                }
                end_at
            }
            VerbKind::Command => {
                let step = commands::step(self, &name);
                schedule.add(at, step);
                at
            }
            VerbKind::Repeat => {
                let round = [commands::step(self, &name), Action::Wait(self.rng().duration(10, 3_000))];
                let steps = round.map(GeneratedStep::from).to_vec();
                schedule.add(at, Action::Repeat { times: self.rng().between(2, 4) as u32, steps });
                at
            }
            VerbKind::Kill | VerbKind::Stop | VerbKind::Pause => self.add_process_fault(schedule, at, verb),
            VerbKind::PowerOff => self.add_power_loss(schedule, at),
            VerbKind::Wipe => self.add_disk_wipe(schedule, at),
            VerbKind::Cut | VerbKind::Link | VerbKind::Names | VerbKind::Clock => {
                self.add_transient_fault(schedule, at, verb)
            }
            _ => {
                let step = self.verb(verb);
                step.into_iter().for_each(|step| schedule.add_drawn(at, step));
                at
            }
        }
    }

    /// Generates a step with this verb from its schema.
    fn verb(&mut self, verb: VerbKind) -> Option<Value> {
        let table = schema_values::object_schema(schema_values::scenario(), "steps");
        let field = table.fields.iter().find(|field| field.name == verb.word())?;
        let value = match self.choose(table.id, verb.word(), &Map::new()) {
            Choice::Fixed(value) => value,
            Choice::Omit => return None,
            Choice::Any => schema_values::value(self, field)?,
        };
        Some(json!({ verb.word(): value }))
    }

    fn add_chaos(&mut self, schedule: &mut Schedule, at: i64) -> i64 {
        // Chaos targets running processes and restores all of them when it ends, so wait for earlier faults.
        let at = schedule.busy_until.values().copied().fold(at, i64::max);
        let Some(step) = self.verb(VerbKind::Chaos) else { return at };
        schedule.add_drawn(at, step);
        at + 1
    }

    /// Kills, stops or pauses a process, and brings it back later.
    fn add_process_fault(&mut self, schedule: &mut Schedule, at: i64, verb: VerbKind) -> i64 {
        // Some group members stay away for about the session or transaction timeout, or longer.
        let members = self.clients.iter().filter(|client| client.group.is_some());
        let members: Vec<String> = members.map(|client| client.name.clone()).collect();
        let (all, shortest, longest) = match self.rng().below(4) {
            0 | 1 => (self.nodes(), 50, 20_000),
            2 => (self.client_names(), 50, 20_000),
            _ => (members, 40_000 / self.speedup, 120_000 / self.speedup),
        };
        let free = |name: &&String| schedule.busy_until.get(*name).is_none_or(|free| *free < at);
        let free: Vec<String> = all.iter().filter(free).cloned().collect();
        if free.is_empty() {
            return at;
        }
        let name = self.rng().pick(&free).clone();
        let end_at = at + self.rng().log_uniform(shortest, longest);
        let process = Hosts::from(&name);
        let fault = match verb {
            VerbKind::Kill => Fault::Kill(process),
            // Waiting for the stop to complete would delay the rest of the schedule.
            VerbKind::Stop => Fault::Stop { processes: process, waits: false },
            _ => Fault::Pause(process),
        };
        schedule.add_fault(at, end_at, &fault);
        schedule.busy_until.insert(name, end_at);
        at
    }

    /// Returns the first time at which all nodes have caught up, so that one of them can lose data safely,
    /// and keeps other faults away until it has recovered.
    fn reserve_all_nodes(&self, schedule: &mut Schedule, at: i64, duration_ms: i64) -> i64 {
        let at = schedule.busy_until.values().map(|free| free + CATCH_UP_MS).fold(at, i64::max);
        for name in self.nodes() {
            schedule.busy_until.insert(name, at + duration_ms + CATCH_UP_MS);
        }
        at
    }

    fn add_power_loss(&mut self, schedule: &mut Schedule, at: i64) -> i64 {
        let (duration_ms, nodes) = (self.rng().log_uniform(50, 15_000), self.nodes());
        let (at, name) = (self.reserve_all_nodes(schedule, at, duration_ms), self.rng().pick(&nodes).clone());
        let unsynced = *self.rng().pick(&[Unsynced::ByChance, Unsynced::Lost, Unsynced::Kept]);
        schedule.add_fault(at, at + duration_ms, &Fault::PowerOff(name.into(), unsynced));
        at + duration_ms
    }

    fn add_disk_wipe(&mut self, schedule: &mut Schedule, at: i64) -> i64 {
        // A controller that forgets its vote violates an assumption of Raft.
        let brokers = self.broker_names();
        if self.is_combined() || brokers.len() < 3 {
            return at;
        }
        let duration_ms = self.rng().log_uniform(50, 15_000);
        let (at, name) =
            (self.reserve_all_nodes(schedule, at, duration_ms), self.rng().pick(&brokers).clone());
        schedule.add_fault(at, at + duration_ms, &Fault::Wipe(vec![name.into()]));
        at + duration_ms
    }

    /// Adds a temporary fault of links, name resolution or clocks.
    fn add_transient_fault(&mut self, schedule: &mut Schedule, at: i64, verb: VerbKind) -> i64 {
        let Some(step) = self.verb(verb) else { return at };
        let drawn = &step[verb.word()];
        let links = |a: &Value, b: &Value| Links::both_ways([drawn_hosts(a), drawn_hosts(b)]);
        let end = match verb {
            VerbKind::Cut => Action::Heal(links(&drawn["between"][0], &drawn["between"][1])),
            VerbKind::Link => Action::RepairLinks(links(&drawn["from"], &drawn["to"])),
            VerbKind::Names => Action::RepairLookups(Lookups::default()),
            _ => Action::RepairClock(drawn_hosts(&drawn["node"])),
        };
        let duration_ms = self.rng().log_uniform(50, 20_000);
        schedule.add_drawn(at, step);
        schedule.add(at + duration_ms, end);
        at
    }

    /// Generates one endpoint of a link fault.
    fn endpoint(&mut self) -> Value {
        let all: Vec<String> = self.nodes().into_iter().chain(self.client_names()).collect();
        match self.rng().below(6) {
            0 => json!("brokers"),
            1 => json!("controllers"),
            _ => json!([self.rng().pick(&all)]),
        }
    }

    /// Generates the values for the keys of steps.
    pub(super) fn step_value(
        &mut self,
        object: ObjectId,
        key: &str,
        earlier_keys: &Map<String, Value>,
    ) -> Option<Choice> {
        let omit = Some(Choice::Omit);
        Some(Choice::Fixed(match (object, key) {
            (ObjectId::Chaos, "for") => json!(format!("{}ms", self.rng().log_uniform(2_000, 20_000))),
            (ObjectId::Chaos, "every") => json!(schema_values::duration_range(self.rng(), 50, 3_000)),
            (ObjectId::Chaos, "keep") => json!({ "quorum": true, "min_isr": true }),
            // Each seed draws its own subset of the fault kinds that can be covered.
            (ObjectId::Chaos, "faults") => return omit,
            (ObjectId::Cut | ObjectId::Reset, "between") => json!([self.endpoint(), "rest"]),
            (ObjectId::Link, "from" | "to") => {
                json!(if earlier_keys.contains_key("from") { json!("rest") } else { self.endpoint() })
            }
            (ObjectId::Link, "default") => return omit,
            (ObjectId::Link, "latency") => json!(schema_values::duration_range(self.rng(), 1, 500)),
            (ObjectId::NamesFault, "fault") => json!("unknown"),
            (ObjectId::NamesFault, "of" | "at") => self.endpoint(),
            (ObjectId::ClockChange, "node") => {
                let nodes = self.nodes();
                json!(self.rng().pick(&nodes))
            }
            (ObjectId::ClockChange, "step") => {
                let (sign, size) = (*self.rng().pick(&["", "-"]), self.rng().log_uniform(10, 600_000));
                json!(format!("{sign}{size}ms"))
            }
            (ObjectId::ClockChange, "drift_ppm") => json!(self.rng().between(-1_000, 1_000)),
            (ObjectId::ClockChange, "default") => return omit,
            _ => return None,
        }))
    }
}

/// Reads the hosts that [`ScenarioGenerator::step_value`] has put into a step.
fn drawn_hosts(value: &Value) -> Hosts {
    match value {
        Value::Array(all) => Hosts::list(all.iter().map(drawn_hosts)),
        name => name.as_str().expect("the generator selects hosts by name").into(),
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
        | VerbKind::Send
        | VerbKind::Show
        | VerbKind::Start
        | VerbKind::Roll
        | VerbKind::Resume
        | VerbKind::Expect
        | VerbKind::Heal
        | VerbKind::Intercept
        | VerbKind::Release
        | VerbKind::RemoveMember
        | VerbKind::Snapshot
        | VerbKind::Restore
        | VerbKind::Disk => 0,
        _ => 1,
    }
}
