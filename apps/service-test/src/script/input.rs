//! Writes the clients that send a run's input, and the circumstances that are normal in production: the gaps of
//! transactions, tombstones, and a second instance.

use scenario::Duration;
use scenario::fault::{Action, Fault, Until};
use serde_json::{Value, json};

use super::writer::{FaultWriter, GRACE, READING, duration};
use crate::faults::ServiceFaultKind;
use crate::faults::episode::Episode;
use crate::json::extend;
use crate::options::names::{TOMBSTONES, UPSTREAM, numbered};
use crate::options::part::{Draft, Feed, Source};
use crate::setup::Setup;
use crate::setup::pace::FEW_INPUTS;

const UPSTREAM_TOPIC: &str = "highwater-upstream";
/// A transaction has the input of this many seconds. Longer ones would turn a steady rate into bursts.
const TRANSACTION_SECONDS: f64 = 0.25;
/// Kafka's longest timeout of a transaction. With it, no fault aborts input that `read_uncommitted` has already read.
const UPSTREAM_TIMEOUT_MS: u64 = 900_000;
/// The time in which the first transactions are committed. A program that then starts finds a marker at the end of a log.
const FIRST_TRANSACTIONS: Duration = Duration::from_secs(2);

/// Several tombstones are sent, so that one falls between other inputs of a batch.
const TOMBSTONE_COUNT: u32 = 4;
const TOMBSTONE_RATE: &str = "3/s";
/// The time in which an exit ends the run. A restarted program would only meet the same tombstone again.
const TOMBSTONE_TIME: Duration = Duration::from_secs(3);

/// The time in which a second instance usually gets partitions: the first one learns of it with its next heartbeat.
const JOIN_TIME: Duration = Duration::from_secs(5);
/// The further wait for that, in seconds. If the first instance exits at the rebalance, its session of 45 s must end.
const LATE_JOIN_SECONDS: f64 = 50.0;
/// The least time for which both instances work, in seconds. It outlasts an automatic commit.
const OVERLAP_SECONDS: f64 = 6.0;

#[derive(Clone, Copy)]
pub(super) enum Instance {
    First = 1,
    Second = 2,
}

fn has(episodes: &[Episode], kind: ServiceFaultKind) -> bool {
    episodes.iter().any(|episode| episode.has(kind))
}

impl Setup {
    /// Returns the clients that write these feeds to the topics of input, and adds the topics that they need besides.
    pub(super) fn input_clients(
        &self,
        feeds: &[Feed],
        episodes: &[Episode],
        topics: &mut Vec<String>,
    ) -> Value {
        let mut clients = json!({});
        for feed in feeds {
            let Source::Topic(topic) = &feed.source else { continue };
            let upstream = self.upstream(feed, episodes);

            let mut producer = feed.pacing();
            producer["topic"] = json!(upstream.as_ref().map_or(topic, |upstream| &upstream.topic));
            clients[&feed.name] = json!({ "producer": producer });

            if let Some(upstream) = upstream.filter(|upstream| !topics.contains(&upstream.topic)) {
                let mut copier = json!({ "from": upstream.topic, "to": topic, "group": upstream.topic });
                extend(&mut copier, upstream.settings);
                clients[&upstream.name] = json!({ "transactional": copier });
                topics.push(upstream.topic);
            }
        }
        clients
    }

    fn upstream(&self, feed: &Feed, episodes: &[Episode]) -> Option<Upstream> {
        if has(episodes, ServiceFaultKind::AbortedInput) {
            let config = json!({ "auto.offset.reset": "earliest" });
            let settings =
                json!({ "transaction_size": 10, "abort_every": 3, "restart": "1s", "config": config });
            return Some(Upstream::new(feed.source_index, settings));
        }
        if !has(episodes, ServiceFaultKind::OffsetGaps) {
            return None;
        }

        // A backlog has a client and a transaction of its own, so that it still arrives at once.
        let is_backlog = feed.index % 2 == 1;
        let steady_size = (TRANSACTION_SECONDS * self.input_rate()).ceil() as u32;
        let size = if is_backlog { self.backlog_count() } else { steady_size };

        let mut config = json!({ "auto.offset.reset": "earliest" });
        for timeout in ["transaction.timeout.ms", "delivery.timeout.ms", "max.block.ms", "session.timeout.ms"]
        {
            config[timeout] = UPSTREAM_TIMEOUT_MS.into();
        }
        Some(Upstream::new(feed.index, json!({ "transaction_size": size, "config": config })))
    }

    /// Returns the steps that start the program. There are none if all its instances start with the run.
    pub(super) fn start_of_program(&self, episodes: &[Episode]) -> Vec<Action> {
        let start = Action::Start(self.options.name.as_str().into());
        if has(episodes, ServiceFaultKind::SecondInstance) {
            vec![Action::Start(self.instance_name(Instance::First).into())]
        } else if has(episodes, ServiceFaultKind::OffsetGaps) && !self.options.warms_up {
            vec![Action::Wait(FIRST_TRANSACTIONS), start]
        } else {
            Vec::from_iter(self.has_share_group().then_some(start))
        }
    }

    /// Adds the instances and the tombstones of these episodes to a scenario whose producers have their templates.
    pub(super) fn add_circumstances(&self, draft: &mut Draft, episodes: &[Episode]) {
        if !self.start_of_program(episodes).is_empty() {
            draft.program()["start"] = "later".into();
        }

        let has_second = has(episodes, ServiceFaultKind::SecondInstance);
        if has_second {
            draft.program()["instances"] = 2.into();
        }
        // After a fault, it can be right that one instance fences another.
        if has_second || self.instances > 1 && episodes.is_empty() {
            draft.program()["shared_ids"] = "fail".into();
        }

        if has(episodes, ServiceFaultKind::Tombstone) {
            for (feed, mut producer) in self.tombstone_feeds() {
                let steady = &draft.document["clients"][&feed.name]["producer"];
                for key in ["topic", "key_format", "key_schema"] {
                    if let Some(value) = steady.get(key) {
                        producer[key] = value.clone();
                    }
                }
                extend(
                    &mut producer,
                    json!({ "rate": TOMBSTONE_RATE, "count": TOMBSTONE_COUNT, "start": "later" }),
                );
                draft.add_client(&numbered(TOMBSTONES, feed.source_index), json!({ "producer": producer }));
            }
        }
    }

    /// Returns the steady feeds whose topics get tombstones, each with the settings that describe them.
    fn tombstone_feeds(&self) -> Vec<(Feed, Value)> {
        let with_tombstones =
            |feed: Feed| self.options.input.tombstones(feed.source_index).map(|it| (feed, it));
        self.feeds(false).into_iter().filter_map(with_tombstones).collect()
    }

    fn instance_name(&self, instance: Instance) -> String {
        format!("{}.{}", self.options.name, instance as u32)
    }
}

/// A transactional client that copies input from a topic of its own. Keys, headers and values stay the same.
struct Upstream {
    name: String,
    topic: String,
    settings: Value,
}

impl Upstream {
    fn new(index: usize, settings: Value) -> Upstream {
        Upstream { name: numbered(UPSTREAM, index), topic: numbered(UPSTREAM_TOPIC, index), settings }
    }
}

impl FaultWriter<'_> {
    /// The whole run has gaps, so this only waits until every partition has one.
    pub(super) fn offset_gaps(&mut self) {
        self.wait(duration(self.time_for_all_keys()));
    }

    pub(super) fn tombstone(&mut self) {
        for (feed, _) in self.setup.tombstone_feeds() {
            self.push(Action::Start(numbered(TOMBSTONES, feed.source_index).into()));
        }
        let keeps_running = Until::NoExit { client: self.setup.options.name.clone() };
        self.push(Action::ExpectFor(keeps_running, TOMBSTONE_TIME));
    }

    /// If the second instance leaves, partitions return to a process which has had them before.
    pub(super) fn second_instance(&mut self, leaving: Instance) {
        let first = self.setup.instance_name(Instance::First);
        let second = self.setup.instance_name(Instance::Second);
        self.push(Action::Start(second.as_str().into()));
        self.wait(JOIN_TIME);

        // A standby gets no input, so this wait may be in vain.
        let late_join = LATE_JOIN_SECONDS + self.setup.observed.pace.start + self.time_for_all_keys();
        self.await_input_of(&second, late_join.ceil());
        self.wait(duration(OVERLAP_SECONDS.max(self.time_for_all_keys())));

        let (leaving, staying) = match leaving {
            Instance::First => (first, second),
            Instance::Second => (second, first),
        };
        self.terminate(&leaving);
        // With `--same-state`, input lasts until shortly after the last such wait. Stale state shows only with more.
        self.await_input_of(&staying, 1.0);
        self.wait(GRACE);
        self.inject(&Fault::Kill(leaving.into()));
    }

    fn await_input_of(&mut self, instance: &str, within: f64) {
        if self.setup.options.consumes() {
            self.push(Action::Await(Until::Received { client: instance.to_owned() }, duration(within)));
            return;
        }

        self.notice_call(instance);
        self.await_hit(READING, within);
        self.release(READING);
    }

    /// Returns the seconds in which each key gets an input.
    pub(super) fn time_for_all_keys(&self) -> f64 {
        (FEW_INPUTS / self.setup.input_rate()).ceil()
    }
}
