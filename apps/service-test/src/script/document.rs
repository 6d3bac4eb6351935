//! The scenario of `highwater test` for each seed: a cluster, the input, the program, and a few faults.

use account::FinalState;
use scenario::Duration;
use scenario::fault::{Action, GeneratedStep, Hosts, InterceptRule, RequestAction, Skew, Times, Until};
use serde_json::{Value, json};
use world::rng::derive;

use super::share;
use super::writer::{FaultWriter, duration};
use crate::faults::ServiceFaultKind;
use crate::faults::episode::Episode;
use crate::faults::fault::LONG_OUTAGE_SECONDS;
use crate::faults::target::Target;
use crate::json::{one_or_list, seconds};
use crate::options::names::{BACKLOG, BROKERS, SHOP, STDOUT, numbered};
use crate::options::part::{Draft, Feed, Part, Sink, Source};
use crate::setup::model::Model;
use crate::setup::observed::Expected;
use crate::setup::pace::{DEFAULT_WITHIN, FEW_INPUTS};
use crate::setup::rhythm::MAX_INTERVAL;
use crate::setup::{ReferenceRun, Setup};

/// The time for which a program gets input in the first run without faults, in seconds. It outlasts an automatic commit.
const REFERENCE_SECONDS: f64 = 8.0;
/// The error of the clients' clocks in a survey: 25 h, 7 min and 11 s, which changes every part of a date and a time.
/// They are behind, since brokers refuse messages from the future.
const SURVEY_CLOCK: Skew = Skew::Behind(Duration::from_secs(90_431));
/// A long run gets the processor time of `--cpu-limit` for each this many episodes.
const EPISODES_PER_CPU_LIMIT: usize = 3;
/// The input after the last fault lasts at least this many seconds, and has at least this many messages.
const LAST_SECONDS: f64 = 3.0;
const LAST_INPUTS: f64 = 6.0;
/// Some libraries use half a second of processor time for each second that they wait.
const CPU_LIMITS_PER_LONG_OUTAGE: usize = 2;

impl Setup {
    /// Returns the scenario with these episodes.
    pub fn document(&self, episodes: &[Episode]) -> Value {
        let has = |kind: ServiceFaultKind| episodes.iter().any(|episode| episode.has(kind));
        let feeds = self.feeds(self.reference.map_or(has(ServiceFaultKind::Backlog), |run| run.has_backlog));
        let mut topics = self.observed.topics.clone();
        let mut clients = self.input_clients(&feeds, episodes, &mut topics);
        clients[&self.options.name] = self.program(&feeds);
        let mut steps = self.opening_steps(episodes);
        steps.extend(episodes.iter().flat_map(|episode| episode.script(self).steps));
        match self.reference {
            Some(run) => steps.extend(self.reference_steps(run, &feeds)),
            None if self.options.same_state => {
                steps.extend(feeds.iter().filter_map(|feed| self.await_input(feed)))
            }
            None => {}
        }
        // The program must also cope with the input after the last fault. One without input needs time to finish.
        let last_inputs = if self.reference.is_some() { 0.0 } else { LAST_INPUTS };
        let last_wait = duration(LAST_SECONDS.max(last_inputs / self.input_rate()).ceil());
        steps.push(
            Action::Wait(if self.options.has_input() { last_wait } else { Duration::from_secs(15) }).into(),
        );
        let partitions = self.setting.partitions.unwrap_or(self.options.partitions);
        let assignment = |topic: &str| -> Vec<[u32; 3]> {
            let replicas = |partition| [0, 1, 2].map(|replica| 1 + (partition + replica) % 3);
            (0..self.partitions_of(topic)).map(replicas).collect()
        };
        let topics: Vec<Value> =
            topics.iter().map(|name| json!({ "name": name, "assignment": assignment(name) })).collect();
        let mut document = json!({
            "title": format!("{}: {}", self.options.name, self.promise()),
            "cluster": { "brokers": BROKERS.len(), "config": cluster_config(partitions) },
            "topics": topics,
            "clients": clients,
            "steps": Vec::from_iter(steps.iter().map(GeneratedStep::to_json)),
            "finally": { "restore": true, "within": seconds(self.time_to_catch_up(episodes)) },
        });
        // Some faults harm messages on purpose. The program's `delivery` says which harm is its own fault.
        scenario::allow_possible_harm(&mut document);
        if !self.options.is_live {
            let long_ones = episodes.iter().filter(|episode| episode.is_long()).count();
            let shares =
                (episodes.len() / EPISODES_PER_CPU_LIMIT).max(1) + long_ones * CPU_LIMITS_PER_LONG_OUTAGE;
            document["cpu_limit"] = seconds(self.options.cpu_limit * shares as f64).into();
        }
        if has(ServiceFaultKind::BrokerDown) {
            document["finally"]["leave_down"] = true.into();
        }
        if self.options.fails_on_loss {
            document["finally"]["fail_on_loss"] = true.into();
        }
        if self.options.fails_on_crash && episodes.iter().all(Episode::is_retriable) {
            document["clients"][&self.options.name]["program"]["crashes"] = "fail".into();
        }
        if self.usual_rate() < 1.0 || self.within() > DEFAULT_WITHIN {
            // Such a program can take hours for a backlog, or for several faults.
            document["limit"] = "12h".into();
        }
        if self.has_share_group() {
            share::configure(&mut document);
        }
        let mut draft = Draft { options: &self.options, feeds, document };
        self.setting.edit(&mut draft);
        self.options.parts().for_each(|part| part.edit(&mut draft));
        self.add_circumstances(&mut draft, episodes);
        if self.reference.is_some_and(|run| run.survey.is_some()) && !self.options.is_live {
            shift_clocks(&mut draft.document);
        }
        draft.document
    }

    /// Returns the program's time after the faults, in seconds. One that doubles its pause with each retry can sleep as
    /// long as an outage has lasted.
    pub fn time_to_catch_up(&self, episodes: &[Episode]) -> f64 {
        let has_long_outage = episodes.iter().any(Episode::is_long);
        self.within() + if has_long_outage { LONG_OUTAGE_SECONDS } else { 0.0 }
    }

    /// Returns the steps before the first fault.
    pub fn opening_steps(&self, episodes: &[Episode]) -> Vec<GeneratedStep> {
        let mut writer = FaultWriter::new(self, derive(0, "test/warm-up"));
        writer.steps.extend(self.setting.step(&self.options.name));
        if self.has_share_group() {
            writer.configure_share_groups();
        }
        writer.steps.extend(self.start_of_program(episodes).into_iter().map(GeneratedStep::from));
        if !self.options.warms_up {
            return writer.steps;
        }
        writer.await_reading();
        // Other instances and consumers may still be joining.
        writer.wait(Duration::from_secs(5));
        writer.steps.extend(self.feeds(false).iter().map(start));
        if self.reference.is_none() {
            writer.wait(duration(1.0 + FEW_INPUTS / self.input_rate()));
            let wait = writer.commit_wait();
            writer.await_request("commit", &Target::Commits(None).apis(), wait);
            // An automatic commit of every instance falls into this time.
            writer.wait(Duration::from_secs(6));
        }
        writer.steps
    }

    fn reference_steps(&self, run: ReferenceRun, feeds: &[Feed]) -> Vec<GeneratedStep> {
        let mut writer = FaultWriter::new(self, derive(0, "test/reference"));
        let (backlogs, steady): (Vec<&Feed>, Vec<&Feed>) = feeds.iter().partition(|feed| feed.index % 2 == 1);
        let mut start_backlogs: Vec<GeneratedStep> = backlogs.iter().copied().map(start).collect();
        if run.is_reordered && self.options.consumes() {
            // Only the producers are delayed, so the program meets no fault.
            let producers = Hosts::list(feeds.iter().map(|feed| &feed.name));
            let delay = RequestAction::Delay(duration((FEW_INPUTS / self.usual_rate()).min(4.0)));
            let next = InterceptRule::next("Produce", producers, delay);
            writer.intercept(
                "late-input",
                InterceptRule { to: Some(BROKERS[0].into()), times: Times::Always, ..next },
            );
            writer.steps.append(&mut start_backlogs);
        }
        if self.options.consumes() {
            let reads = Until::Received { client: self.options.name.clone() };
            writer.push(Action::Await(reads, duration(self.start_wait())));
        } else {
            writer.await_reading();
        }
        if self.observed.count.is_none() {
            writer.wait(duration(REFERENCE_SECONDS.max(FEW_INPUTS / self.usual_rate())));
        }
        if !run.awaits.is_empty() {
            writer.await_request("awaited", run.awaits, MAX_INTERVAL);
        }
        writer.steps.extend(steady.iter().filter_map(|feed| self.await_input(feed)));
        writer.steps.append(&mut start_backlogs);
        writer.steps.extend(backlogs.iter().filter_map(|feed| self.await_input(feed)));
        writer.steps
    }

    /// Returns a step that waits until a feed with a count has sent everything.
    fn await_input(&self, feed: &Feed) -> Option<GeneratedStep> {
        let at_least = feed.count?;
        let client = feed.name.clone();
        let sending = f64::from(at_least) / self.usual_rate();
        let wait = match feed.source {
            Source::Topic(_) => {
                let wait = if self.options.same_state { Action::ExpectWithin } else { Action::Await };
                wait(Until::Acked { client, at_least }, duration(sending + 120.0))
            }
            // A slow service holds its client back.
            Source::Requests(_) => {
                Action::Await(Until::Sent { client, at_least }, duration(4.0 * sending + 120.0))
            }
        };
        Some(wait.into())
    }

    /// Returns the steady feed of each source, with an even index, and perhaps its backlog, with the next one.
    pub fn feeds(&self, has_backlog: bool) -> Vec<Feed> {
        let is_reordered = self.reference.is_some_and(|run| run.is_reordered);
        let mut feeds = Vec::new();
        for (source_index, source) in self.options.from.iter().enumerate() {
            let name = match source {
                Source::Topic(_) => numbered(SHOP, source_index),
                Source::Requests(client) => client.clone(),
            };
            let steady = Feed {
                name,
                source: source.clone(),
                source_index,
                index: 2 * source_index,
                rate: format!("{}/s", self.input_rate()),
                count: self.observed.count,
                starts_later: self.options.warms_up,
            };
            let backlog = has_backlog.then(|| Feed {
                name: numbered(BACKLOG, source_index),
                index: steady.index + 1,
                rate: if self.reference.is_some() { steady.rate.clone() } else { "3000/s".to_owned() },
                count: (self.reference.and_then(|run| run.survey))
                    .or(Some(self.backlog_count() + if is_reordered { self.backlog_count() / 4 } else { 0 })),
                starts_later: true,
                ..steady.clone()
            });
            feeds.push(steady);
            feeds.extend(backlog);
        }
        feeds
    }

    fn program(&self, feeds: &[Feed]) -> Value {
        let mut program = json!({ "command": self.options.command, "restart": "1s" });
        if !self.options.env.is_empty() {
            program["env"] = self.options.env.clone().into();
        }
        if self.instances > 1 {
            program["instances"] = self.instances.into();
        }
        if self.options.has_delivery() {
            program["delivery"] = self.delivery();
            self.add_expected(&mut program["delivery"], feeds);
            if self.reference.is_none() {
                self.observed.usual.write(&mut program["delivery"], feeds);
            }
        }
        json!({ "program": program })
    }

    fn delivery(&self) -> Value {
        let mut delivery = json!({});
        if self.options.has_input() {
            delivery["from"] = one_or_list(self.options.from.iter().map(|source| match source {
                Source::Topic(topic) => json!(topic),
                Source::Requests(client) => json!({ "requests": client }),
            }));
        }
        delivery["to"] = one_or_list(self.options.to.iter().map(|sink| match sink {
            Sink::Topic(topic) => json!(topic),
            Sink::Stdout => json!(STDOUT),
            Sink::Command(command) => json!({ "command": command }),
            Sink::Requests(stub) => json!({ "requests": stub }),
        }));
        delivery["guarantee"] = self.options.guarantee.as_str().into();
        if self.options.ordered {
            delivery["ordered"] = true.into();
        }
        if let Some(only) = &self.options.only {
            delivery["only"] = only.as_str().into();
        }
        if !self.options.dead_letters.is_empty() {
            delivery["dead_letters"] = json!(self.options.dead_letters);
        }
        delivery
    }

    fn add_expected(&self, delivery: &mut Value, feeds: &[Feed]) {
        let places = self.places();
        let is_default = |model: &Model| matches!(&places[..], [place] if model.is_one_result_in(place));
        match &self.observed.expected {
            Expected::Any if self.options.same_state => {
                delivery["state"] = places.into_iter().map(|place| (place, "any")).collect();
            }
            Expected::Any => delivery["expected"] = "any".into(),
            Expected::OneResult => {}
            Expected::Results(models) if models.iter().all(is_default) => {}
            Expected::Results(models) => {
                let rules = models.iter().enumerate().flat_map(|(index, model)| {
                    let feeds = feeds.iter().filter(|feed| feed.source_index == index);
                    model.rules(&feeds.map(|feed| feed.name.as_str()).collect::<Vec<_>>())
                });
                delivery["expected"] = rules.collect();
                if !self.observed.distinct.is_empty() {
                    delivery["distinct"] = json!(self.observed.distinct);
                }
            }
            Expected::State(states) => {
                for (place, state) in states.iter() {
                    delivery["state"][place] = match state {
                        FinalState::Lines(lines) => json!(lines),
                        FinalState::LastValues(values) => json!(values),
                    };
                }
            }
        }
    }
}

/// Returns the settings of a durable cluster, with few internal partitions and short waits so that runs are short.
fn cluster_config(partitions: u32) -> Value {
    json!({
        "auto.create.topics.enable": true,
        "default.replication.factor": 3,
        "min.insync.replicas": 2,
        "num.partitions": partitions,
        "offsets.topic.num.partitions": 3,
        "transaction.state.log.num.partitions": 3,
        "group.initial.rebalance.delay.ms": 500,
        "broker.heartbeat.interval.ms": 1000,
        "broker.session.timeout.ms": 5000,
    })
}

fn start(feed: &Feed) -> GeneratedStep {
    Action::Start(Hosts::from(&feed.name)).into()
}

fn shift_clocks(document: &mut Value) {
    let clients = document["clients"].as_object().into_iter().flatten();
    let shifts: Vec<Value> =
        clients.map(|(name, _)| Action::Clock(name.into(), SURVEY_CLOCK).to_json()).collect();
    document["steps"].as_array_mut().expect("a scenario has steps").splice(0..0, shifts);
}
