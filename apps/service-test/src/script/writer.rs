//! The steps that several faults share.

use std::collections::BTreeMap;

use scenario::Duration;
use scenario::fault::{Action, Fault, GeneratedStep, Hosts, InterceptRule, RequestAction, Until};
use wire::ApiKey;
use world::intercept::Api;
use world::rng::{SimRng, derive};

use crate::faults::fault::LONG_OUTAGE_SECONDS;
use crate::options::dependencies::DOWN_SECONDS;
use crate::options::http::CALLER;
use crate::options::names::BROKERS;
use crate::options::part::{Feed, Source};
use crate::setup::Setup;

// All waits are in seconds. A program with a slower rhythm gets longer ones.

/// The longest wait for a commit. Kafka Streams commits every 30 s, and Kafka Connect every 60 s.
pub const COMMIT_WAIT: f64 = 65.0;
/// The longest wait for a request that a working program sends all the time.
pub const REQUEST_WAIT: f64 = 10.0;
/// The time for which a killed broker stays down: longer than its session, so that its partitions get new leaders.
pub const FAILOVER: Duration = Duration::from_secs(7);
pub const COMMITS: [Api; 3] =
    [Api::Kafka(ApiKey::OffsetCommit), Api::Kafka(ApiKey::ShareAcknowledge), Api::Kafka(ApiKey::EndTxn)];
pub const WRITES: [Api; 1] = [Api::Kafka(ApiKey::Produce)];
/// The time from SIGTERM to SIGKILL, as in `docker stop`.
pub const GRACE: Duration = Duration::from_secs(10);
/// Longer than a program usually waits for its batch to fill.
const BATCH_GAP: Duration = Duration::from_secs(2);

/// The action of an intercept that only notices a request.
pub const NOTICE: RequestAction = RequestAction::Delay(Duration::from_millis(1));

/// The intercepts that only wait for the program to work.
pub const READING: &str = "reading";
pub const WORKING: &str = "working";

/// Writes the steps of one episode.
pub struct FaultWriter<'a> {
    pub setup: &'a Setup,
    pub rng: SimRng,
    pub steps: Vec<GeneratedStep>,
    /// True if the faults must be ready before the program's first request.
    pub meets_start: bool,
    /// The limit of a fault that lasts until the program gives up, in seconds.
    pub longest_outage: f64,
    /// The position of the step that looks for a commit past a held result.
    pub early_commit_probe: Option<usize>,
    holds_input: bool,
    drawn_brokers: BTreeMap<String, &'static str>,
}

impl<'a> FaultWriter<'a> {
    pub fn new(setup: &'a Setup, rng: SimRng) -> FaultWriter<'a> {
        FaultWriter {
            setup,
            rng,
            steps: Vec::new(),
            meets_start: false,
            longest_outage: LONG_OUTAGE_SECONDS,
            early_commit_probe: None,
            holds_input: false,
            drawn_brokers: BTreeMap::new(),
        }
    }

    pub fn of_episode(setup: &'a Setup, (seed, position): (u64, usize)) -> FaultWriter<'a> {
        FaultWriter::new(setup, derive(seed, &format!("test/fault/{position}")))
    }

    // --- parts of faults

    /// Waits until the program fetches, and then for a random time.
    pub fn await_reading(&mut self) {
        if self.setup.options.http.request.is_some() {
            return self.await_serving();
        }
        self.intercept(READING, self.own_request(&self.fetches(), NOTICE));
        self.await_hit(READING, self.setup.start_wait());
        self.wait_between(500, 3000);
    }

    /// Waits until the program accepts requests, and then for a random time.
    fn await_serving(&mut self) {
        self.notice_call(&self.setup.options.name);
        self.await_hit(READING, self.setup.start_wait());
        // A service may listen long before it works. If it never does, the first run must say so soon.
        if self.setup.reference.is_none() {
            let accepts = Until::Acked { client: CALLER.to_owned(), at_least: 1 };
            self.push(Action::Await(accepts, duration(self.setup.start_wait())));
        }
        self.wait_between(500, 3000);
    }

    /// Starts the intercept [`READING`] for the next HTTP request that a program or an instance gets.
    pub fn notice_call(&mut self, receiver: &str) {
        let call = InterceptRule::next(Api::HttpRequest.name(), CALLER, NOTICE);
        self.intercept(READING, InterceptRule { to: Some(receiver.into()), ..call });
    }

    /// Waits until a program without input has begun its work.
    pub fn await_first_write(&mut self) {
        if !self.setup.options.has_input() {
            let traffic = [ApiKey::Produce, ApiKey::Fetch].map(Api::Kafka);
            self.intercept(WORKING, self.own_request(&traffic, NOTICE));
            self.await_hit(WORKING, COMMIT_WAIT);
        }
    }

    /// Waits for the next request of these APIs.
    pub fn await_request(&mut self, name: &str, apis: &[Api], within: f64) {
        let apis = self.setup.with_counterparts(apis.to_vec());
        self.intercept(name, self.own_request(&apis, NOTICE));
        self.await_hit(name, within);
        self.release(name);
    }

    /// Waits until a killed dependency has been restarted, so that the next fault finds it running.
    pub fn await_dependency(&mut self) {
        self.wait(Duration::from_secs(u64::from(DOWN_SECONDS) + 1));
    }

    /// Stops the input, and lets the program take what was sent.
    pub fn hold_input(&mut self) {
        // A test of the final state has a fixed number of inputs.
        if !self.setup.options.same_state && !std::mem::replace(&mut self.holds_input, true) {
            self.steps.extend(self.held_feeds().iter().flat_map(Fault::steps));
            self.wait(BATCH_GAP);
        }
    }

    pub fn resume_input(&mut self) {
        if std::mem::take(&mut self.holds_input) {
            self.held_feeds().iter().for_each(|fault| self.push(fault.repair()));
        }
    }

    fn held_feeds(&self) -> Vec<Fault> {
        let hold = |feed: Feed| match feed.source {
            Source::Topic(_) => Fault::Stop { processes: feed.name.into(), waits: true },
            // After a start, an HTTP client would send its first requests again.
            Source::Requests(_) => Fault::Pause(feed.name.into()),
        };
        self.setup.feeds(false).into_iter().map(hold).collect()
    }

    /// Sends SIGTERM, and does not wait for the exit.
    pub fn terminate(&mut self, instance: impl Into<Hosts>) {
        self.inject(&Fault::Stop { processes: instance.into(), waits: false });
    }

    pub fn start_after_grace(&mut self, instance: Hosts) {
        self.wait(GRACE);
        self.kill_and_start(instance);
    }

    pub fn kill_and_start(&mut self, instance: Hosts) {
        let kill = Fault::Kill(instance);
        self.inject(&kill);
        self.push(kill.repair());
    }

    /// Starts a broker and waits until it is in sync, so that no two brokers are missing at once.
    pub fn start_broker(&mut self, broker: &str) {
        self.push(Action::Start(broker.into()));
        self.await_brokers_in_sync();
    }

    pub fn await_brokers_in_sync(&mut self) {
        match self.setup.result_topics().chain(&self.setup.observed.topics).next() {
            Some(topic) => {
                let in_sync = Until::TopicIsr { topic: topic.clone(), size: BROKERS.len() };
                self.push(Action::Await(in_sync, Duration::from_secs(30)));
            }
            None => self.wait(Duration::from_secs(3)),
        }
    }

    // --- steps

    pub fn commit_wait(&self) -> f64 {
        self.patience(&COMMITS, COMMIT_WAIT)
    }

    /// Returns the longest wait for the next call of these APIs.
    pub fn patience(&self, apis: &[Api], at_least: f64) -> f64 {
        self.setup.observed.rhythm.wait(apis, self.setup.usual_rate() / self.setup.input_rate()).max(at_least)
    }

    pub fn push(&mut self, action: Action) {
        self.steps.push(action.into());
    }

    pub fn inject(&mut self, fault: &Fault) {
        self.steps.extend(fault.steps());
    }

    pub fn intercept(&mut self, name: &str, rule: InterceptRule) {
        self.inject(&Fault::Intercept { name: name.to_owned(), rule });
    }

    /// Returns a rule for the program's next request of these APIs.
    pub fn own_request(&self, apis: &[Api], action: RequestAction) -> InterceptRule {
        InterceptRule::next_of(api_names(apis), &self.setup.options.name, action)
    }

    pub fn await_hit(&mut self, name: &str, within: f64) {
        self.await_hits(name, 1, within);
    }

    pub fn await_hits(&mut self, name: &str, count: u64, within: f64) {
        let hits = Until::Hits { intercept: name.to_owned(), at_least: count };
        self.push(Action::Await(hits, duration(within.ceil())));
    }

    pub fn release(&mut self, name: &str) {
        self.push(Action::Release(name.to_owned()));
    }

    pub fn wait(&mut self, time: Duration) {
        self.push(Action::Wait(time));
    }

    pub fn wait_between(&mut self, low_ms: u64, high_ms: u64) {
        let ms = low_ms + self.rng.below(high_ms - low_ms + 1);
        self.wait(Duration::from_millis(ms));
    }

    // --- choices

    pub fn fetches(&self) -> Vec<Api> {
        self.setup.with_counterparts(vec![Api::Kafka(ApiKey::Fetch)])
    }

    pub fn workers(&self) -> Hosts {
        Hosts::one_or_list(self.setup.options.workers())
    }

    /// Returns the broker of the fault with this name, and draws it at the first call.
    pub fn drawn_broker(&mut self, fault: &str) -> &'static str {
        let draw = || BROKERS[self.rng.below(BROKERS.len() as u64) as usize];
        self.drawn_brokers.entry(fault.to_owned()).or_insert_with(draw)
    }

    pub fn instance(&mut self) -> String {
        match self.setup.instances {
            1 => self.setup.options.name.clone(),
            count => format!("{}.{}", self.setup.options.name, 1 + self.rng.below(count.into())),
        }
    }
}

pub fn api_names(apis: &[Api]) -> Vec<&'static str> {
    apis.iter().map(|api| api.name()).collect()
}

/// Rounds up to whole milliseconds.
pub fn duration(seconds: f64) -> Duration {
    Duration::from_millis((seconds * 1000.0).ceil() as u64)
}
