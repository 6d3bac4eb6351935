//! The steps that several faults share.

use serde_json::{Value, json};
use wire::ApiKey;
use world::intercept::Api;
use world::rng::SimRng;

use crate::json::{extend, one_or_list, seconds};
use crate::options::names::BROKERS;
use crate::setup::Setup;

// All waits are in seconds. A program with a slower rhythm gets longer ones.

/// The longest wait for a commit. Kafka Streams commits every 30 s, and Kafka Connect every 60 s.
pub const COMMIT_WAIT: f64 = 65.0;
/// The longest wait for the program to read. A restarted member waits until the session of its predecessor, 45 s by
/// default, and its transaction, 60 s by default, have timed out.
pub const START_WAIT: f64 = 90.0;
/// The longest wait for a request that a working program sends all the time.
pub const REQUEST_WAIT: f64 = 10.0;
/// The time for which a killed broker stays down: longer than its session, so that its partitions get new leaders.
pub const FAILOVER: &str = "7s";
pub const COMMITS: [Api; 3] =
    [Api::Kafka(ApiKey::OffsetCommit), Api::Kafka(ApiKey::ShareAcknowledge), Api::Kafka(ApiKey::EndTxn)];
pub const WRITES: [Api; 1] = [Api::Kafka(ApiKey::Produce)];
/// The time from SIGTERM to SIGKILL, as in `docker stop`.
pub const GRACE: &str = "10s";

/// The intercepts that only wait for the program to work.
pub const READING: &str = "reading";
pub const WORKING: &str = "working";

/// Writes the steps of one fault.
pub struct FaultWriter<'a> {
    pub setup: &'a Setup,
    pub rng: SimRng,
    /// Selects among the forms of a fault, so that consecutive uses of a kind cover all of them.
    pub form: u64,
    pub steps: Vec<Value>,
}

impl<'a> FaultWriter<'a> {
    pub fn new(setup: &'a Setup, rng: SimRng, form: u64) -> FaultWriter<'a> {
        FaultWriter { setup, rng, form, steps: Vec::new() }
    }

    // --- parts of faults

    /// Waits until the program fetches, and then for a random time.
    pub fn await_reading(&mut self) {
        if self.setup.options.http.request.is_some() {
            return self.await_requests();
        }
        let apis = self.with_counterparts(json!("Fetch"));
        self.intercept(READING, json!({ "api": apis, "do": { "delay": "1ms" } }));
        self.await_hit(READING, self.setup.start_wait());
        self.wait_between(500, 3000);
    }

    /// Waits until a program without input has begun its work.
    pub fn await_first_write(&mut self) {
        if !self.setup.options.has_input() {
            self.intercept(WORKING, json!({ "api": ["Produce", "Fetch"], "do": { "delay": "1ms" } }));
            self.await_hit(WORKING, COMMIT_WAIT);
        }
    }

    /// Fails all writes with a retriable error, so that records stay in the producer's queue.
    pub fn refuse_writes(&mut self) {
        let errors = ["NOT_ENOUGH_REPLICAS", "NOT_LEADER_OR_FOLLOWER"];
        let refusal = json!({ "times": "always", "do": { "error": errors } });
        self.intercept("outage", self.writes(refusal));
        self.await_hit("outage", self.write_wait());
    }

    pub fn fail_write(&mut self, action: Value, times: u64) {
        self.intercept("write", self.writes(json!({ "times": times, "do": action })));
        self.await_hits("write", times, self.write_wait());
        self.release("write");
    }

    /// Applies an action to the next request of these APIs, if one comes in time.
    pub fn once(&mut self, name: &str, apis: Value, action: Value, within: f64) {
        self.intercept(name, json!({ "api": self.with_counterparts(apis), "do": action }));
        self.await_hit(name, within);
        self.release(name);
    }

    pub fn start_after_grace(&mut self, instance: &str) {
        self.wait(GRACE);
        self.steps.extend([json!({ "kill": instance }), json!({ "start": instance })]);
    }

    /// Starts a broker and waits until it is in sync, so that no two brokers are missing at once.
    pub fn start_broker(&mut self, broker: &str) {
        self.steps.push(json!({ "start": broker }));
        match self.setup.observed.written_topics.iter().chain(&self.setup.observed.topics).next() {
            Some(topic) => {
                let in_sync = json!({ "topic": topic, "isr_size": BROKERS.len() });
                self.steps.push(json!({ "expect": in_sync, "within": "30s", "optional": true }));
            }
            None => self.wait("3s"),
        }
    }

    // --- steps

    /// Restricts an intercept to the writes of results.
    pub fn writes(&self, rest: Value) -> Value {
        let mut intercept = json!({ "api": "Produce", "from": self.workers() });
        let topics = &self.setup.observed.written_topics;
        if !topics.is_empty() {
            intercept["topic"] = topics[(self.form % topics.len() as u64) as usize].as_str().into();
        }
        // A program without input that ends at its first write would leave nothing to check.
        if !self.setup.options.has_input() && rest["do"].get("error").is_some() {
            intercept["skip"] = 1.into();
        }
        extend(&mut intercept, rest);
        intercept
    }

    /// Returns the longest wait for a write, which may include a producer's start or the interval of a relay.
    pub fn write_wait(&self) -> f64 {
        self.patience(&WRITES, if self.setup.options.consumes() { REQUEST_WAIT } else { COMMIT_WAIT })
    }

    pub fn commit_wait(&self) -> f64 {
        self.patience(&COMMITS, COMMIT_WAIT)
    }

    /// Returns the longest wait for the next call of these APIs.
    pub fn patience(&self, apis: &[Api], at_least: f64) -> f64 {
        self.setup.observed.rhythm.wait(apis, self.setup.usual_rate() / self.setup.input_rate()).max(at_least)
    }

    pub fn intercept(&mut self, name: &str, mut intercept: Value) {
        if intercept.get("from").is_none() {
            intercept["from"] = self.setup.options.name.as_str().into();
        }
        intercept["optional"] = true.into();
        self.steps.push(json!({ "intercept": intercept, "as": name }));
    }

    pub fn await_hit(&mut self, name: &str, within: f64) {
        self.await_hits(name, 1, within);
    }

    pub fn await_hits(&mut self, name: &str, count: u64, within: f64) {
        let hits = json!({ "intercept": name, "hits": { "at_least": count } });
        self.steps.push(json!({ "expect": hits, "within": seconds(within.ceil()), "optional": true }));
    }

    pub fn release(&mut self, name: &str) {
        self.steps.push(json!({ "release": name }));
    }

    pub fn wait(&mut self, time: &str) {
        self.steps.push(json!({ "wait": time }));
    }

    pub fn wait_between(&mut self, low_ms: u64, high_ms: u64) {
        let ms = low_ms + self.rng.below(high_ms - low_ms + 1);
        self.wait(&format!("{ms}ms"));
    }

    // --- choices

    pub fn workers(&self) -> Value {
        one_or_list(self.setup.options.workers().map(|name| json!(name)))
    }

    pub fn choose<T: Clone, const N: usize>(&self, forms: [T; N]) -> T {
        forms[(self.form % N as u64) as usize].clone()
    }

    pub fn broker(&mut self) -> &'static str {
        BROKERS[self.rng.below(BROKERS.len() as u64) as usize]
    }

    pub fn instance(&mut self) -> String {
        match self.setup.instances {
            1 => self.setup.options.name.clone(),
            count => format!("{}.{}", self.setup.options.name, 1 + self.rng.below(count.into())),
        }
    }
}
