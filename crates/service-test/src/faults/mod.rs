//! The faults of `highwater test`, each a few ordinary steps of a scenario.
//!
//! Faults are fair: a correct program passes whatever its library, group, start-up time and commit interval.
//!
//! - Nothing depends on a group id or on timing. A fault waits for a request of the program, and the run goes on
//!   if that request never comes.
//! - No fault destroys what the cluster has committed, and each one ends.
//! - Errors are those that a broker can return at any time, and never blame a record. Where the error depends on the
//!   program's settings, a fault lists several, and the interceptor takes the first that is possible.

pub mod episode;
pub mod point;

use serde_json::{Value, json};
use strum::{EnumMessage, VariantArray};
use wire::ApiKey;
use world::intercept::Api;
use world::rng::SimRng;

use crate::script::document::{BACKLOG, numbered, one_or_list, seconds};
use crate::setup::{BROKERS, Setup};

/// A kind of fault. The first seeds take the named kinds in this order, so those that find the most bugs come first.
/// The search aims the others, from [`FaultKind::KillAtWrite`] on, at the points of the program.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    strum::EnumString,
    strum::IntoStaticStr,
    EnumMessage,
    VariantArray,
)]
#[strum(serialize_all = "kebab-case")]
pub enum FaultKind {
    /// Each dependency is killed, and stays down for 6 s
    DependencyKill,
    /// The program is killed after its database has applied a commit
    KillAfterDbCommit,
    /// The program cannot reach a dependency for 7 s, and then is killed
    KillInDbOutage,
    /// The database applies a commit, and its response is lost
    LostDbAck,
    /// Writes fail for 7 s, and then the program is killed
    KillInOutage,
    /// The program is killed right after it has answered an HTTP request
    KillAfterResponse,
    /// A stub answers with 503 for 7 s; every second time, the program is then killed
    StubError,
    /// A stub is slow for 7 s, and then the program is killed; or one response takes 35 s
    SlowStub,
    /// A stub handles a call, and its response is lost
    LostStubResponse,
    /// One write fails with an error that is not retriable
    RejectedWrite,
    /// The program is killed after the broker has applied a commit
    KillAfterCommit,
    /// The program is killed, and its commit is lost
    KillBeforeCommit,
    /// The program is killed, and its commit to the database is lost
    KillBeforeDbCommit,
    /// The database is killed just after or before a commit
    DbKillInCommit,
    /// The program gets SIGTERM while writes fail
    StopInOutage,
    /// A leader takes writes that its followers do not get, and is killed
    LeaderLoss,
    /// The broker applies a write, and its response is lost
    LostAck,
    /// Writes are slow, and one fails while later ones are in flight
    SlowRetry,
    /// The group rebalances; with several instances, one joins late
    Rebalance,
    /// A commit fails, or its response is lost
    FailedCommit,
    /// The program gets SIGTERM, and is started again
    Restart,
    /// The program is paused for 50 s, longer than its session
    Pause,
    /// The program is killed before its first commit
    KillAtStart,
    /// The input is written in transactions, of which some abort
    AbortedInput,
    /// 600 inputs arrive at once
    Backlog,
    /// The program reaches no broker for 35 s
    Disconnect,
    /// The program cannot reach a dependency for 35 s
    DependencyDisconnect,
    /// A dependency is paused for 35 s
    DependencyPause,
    /// A broker is killed
    BrokerKill,
    /// All brokers are restarted, one after the other
    RollingRestart,
    /// The leader of a partition is restarted
    LeaderChange,
    /// A broker's name does not resolve for 7 s
    UnknownHost,
    /// No input arrives for up to 20 s, and then all of it
    IdleInput,
    /// Search: the program is killed just before or after a write to a file or to its output
    KillAtWrite,
    /// Search: the program is killed just before or after a request
    KillAtRequest,
    /// Search: the program gets SIGTERM at a request
    StopAtRequest,
    /// Search: the program is paused for 50 s at a request
    PauseAtRequest,
    /// Search: a request is lost, and perhaps its retries
    LostRequest,
    /// Search: a response is lost, and perhaps those to the retries
    LostResponse,
    /// Search: a request is late, or its response outlasts a timeout
    SlowRequest,
    /// Search: a request gets a retriable error, and perhaps its retries too
    RequestError,
    /// Search: a request gets an error that is not retriable
    RejectedRequest,
    /// Search: the broker that gets a request is killed
    BrokerKillAtRequest,
    /// Search: likewise, and the program must catch up while it stays down
    BrokerDown,
}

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
pub const MAX_IDLE_SECONDS: u64 = 20;
pub const COMMITS: [Api; 2] = [Api::Kafka(ApiKey::OffsetCommit), Api::Kafka(ApiKey::EndTxn)];
pub const WRITES: [Api; 1] = [Api::Kafka(ApiKey::Produce)];
/// The time from SIGTERM to SIGKILL, as in `docker stop`.
pub const GRACE: &str = "10s";

/// The intercepts that only wait for the program to work.
pub const READING: &str = "reading";
const WORKING: &str = "working";

impl FaultKind {
    pub fn all() -> impl Iterator<Item = FaultKind> {
        FaultKind::VARIANTS.iter().copied()
    }

    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Returns its doc comment, which is also its help.
    pub fn about(self) -> &'static str {
        self.get_documentation().expect("each kind has a doc comment")
    }

    /// Returns true if the kind has steps of its own, and false if the search aims it.
    pub fn is_named(self) -> bool {
        self < FaultKind::KillAtWrite
    }

    /// Returns true if the program can retry every request that fails within the usual timeouts, so that it has no reason
    /// to exit.
    pub fn is_retriable(self) -> bool {
        use FaultKind::*;
        let is_rejection = matches!(self, RejectedWrite | RejectedRequest | FailedCommit);
        // Unlike Kafka, a database does not deduplicate a retried commit.
        let is_in_doubt = matches!(self, LostDbAck | DbKillInCommit);
        let is_long = matches!(
            self,
            Disconnect | DependencyDisconnect | DependencyPause | SlowStub | Pause | PauseAtRequest
        );
        !(is_rejection || is_in_doubt || is_long)
    }

    /// Returns true if the program is killed, after which its group waits until its session has timed out.
    pub fn kills_program(self) -> bool {
        use FaultKind::*;
        let in_kafka =
            matches!(self, KillInOutage | KillAfterCommit | KillBeforeCommit | KillAtStart | KillAtRequest);
        in_kafka || matches!(self, KillAfterDbCommit | KillBeforeDbCommit | KillInDbOutage | KillAtWrite)
    }

    pub fn stops_broker(self) -> bool {
        use FaultKind::*;
        matches!(
            self,
            LeaderLoss | BrokerKill | RollingRestart | LeaderChange | BrokerKillAtRequest | BrokerDown
        )
    }

    /// Returns true if this form does not wait until the program works.
    pub fn begins_at_start(self, setup: &Setup, form: u64) -> bool {
        self == FaultKind::KillAtStart || self == FaultKind::Rebalance && joins_late(setup, form)
    }

    /// Returns the kinds whose effect this one can also have. `--skip` of any of them also disables this one.
    pub fn overlaps(self) -> &'static [FaultKind] {
        use FaultKind::*;
        match self {
            KillAtWrite | KillAtRequest => &[
                KillInOutage,
                KillAfterCommit,
                KillBeforeCommit,
                KillAtStart,
                KillAfterDbCommit,
                KillBeforeDbCommit,
            ],
            StopAtRequest => &[StopInOutage, Restart],
            PauseAtRequest => &[Pause],
            LostRequest => &[Disconnect, DependencyDisconnect],
            LostResponse => &[LostAck, LostDbAck, LostStubResponse, FailedCommit],
            SlowRequest => &[Disconnect, SlowRetry, SlowStub, DependencyPause],
            RequestError => &[SlowRetry, FailedCommit, Rebalance, StubError],
            RejectedRequest => &[RejectedWrite, FailedCommit],
            LeaderChange => &[RollingRestart],
            UnknownHost => &[Disconnect],
            BrokerKillAtRequest | BrokerDown => &[BrokerKill, LeaderLoss],
            _ => &[],
        }
    }

    /// Returns the option without which this kind cannot be injected.
    pub fn missing_option(self, setup: &Setup) -> Option<&'static str> {
        use FaultKind::*;
        let lacks_writes = setup.has_input() && setup.result_topics().next().is_none();
        match self {
            _ if setup.is_live && self > RollingRestart => Some("the simulator, which --live rules out"),
            AbortedInput | Backlog if setup.same_state => Some("other inputs, which --same-state rules out"),
            KillAtStart if setup.warms_up => Some("a start without --warm-up"),
            KillAfterDbCommit | KillBeforeDbCommit | KillInDbOutage if !setup.has_input() => {
                Some("--from TOPIC")
            }
            DependencyKill | KillAfterDbCommit | KillInDbOutage | LostDbAck | KillBeforeDbCommit
            | DbKillInCommit | DependencyDisconnect | DependencyPause => {
                setup.dependencies.all.is_empty().then_some("--with DEPENDENCY")
            }
            KillAfterResponse => setup.http.request.is_none().then_some("--request"),
            StubError | SlowStub | LostStubResponse => {
                setup.http.stubs.is_empty().then_some("--stub HOST:PORT")
            }
            KillInOutage | Restart | Pause | KillAtWrite | KillAtRequest | StopAtRequest | PauseAtRequest
                if !setup.has_input() =>
            {
                Some("--from TOPIC")
            }
            BrokerDown if !setup.has_delivery() => Some("--from TOPIC or --to TOPIC"),
            LeaderChange => setup.topics.is_empty().then_some("--from TOPIC or --to TOPIC"),
            KillAfterCommit | KillBeforeCommit | Rebalance | FailedCommit | KillAtStart | AbortedInput
            | Backlog | IdleInput => (!setup.consumes()).then_some("--from TOPIC"),
            KillInOutage | RejectedWrite | StopInOutage | LeaderLoss | LostAck | SlowRetry => {
                lacks_writes.then_some("--to TOPIC")
            }
            Restart | Pause | Disconnect | BrokerKill | RollingRestart | UnknownHost => None,
            KillAtWrite | KillAtRequest | StopAtRequest | PauseAtRequest | LostRequest | LostResponse
            | SlowRequest | RequestError | RejectedRequest | BrokerKillAtRequest | BrokerDown => None,
        }
    }

    /// Returns true if this kind is injected unless the user chooses the kinds.
    pub fn is_default(self, setup: &Setup) -> bool {
        match self {
            // A write that fails for good leaves a gap, which only a program with one record in flight can avoid.
            FaultKind::RejectedWrite | FaultKind::RejectedRequest
                if setup.ordered && !setup.is_exactly_once() =>
            {
                false
            }
            // Most libraries read aborted records by default, which is correct for topics without transactions.
            FaultKind::AbortedInput if !setup.is_exactly_once() || setup.result_topics().next().is_none() => {
                false
            }
            _ => self.missing_option(setup).is_none(),
        }
    }
}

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

    /// Writes the steps of a named fault. Returns the positions of those that aim it at a request.
    pub fn inject(&mut self, kind: FaultKind, form: u64) -> Vec<usize> {
        let first = self.steps.len();
        self.form = form;
        self.write(kind);
        let is_trigger =
            |step: &Value| step.get("intercept").is_some() && step["as"] != READING && step["as"] != WORKING;
        (first..self.steps.len()).filter(|index| is_trigger(&self.steps[*index])).collect()
    }

    fn write(&mut self, kind: FaultKind) {
        match kind {
            FaultKind::DependencyKill => self.kill_dependencies(),
            FaultKind::KillAfterDbCommit => {
                self.at_database_commit(json!({ "kill": "sender", "when": "after" }))
            }
            FaultKind::KillInDbOutage => self.kill_in_database_outage(),
            FaultKind::LostDbAck => self.at_database_commit(json!("drop_response")),
            FaultKind::KillBeforeDbCommit => self.at_database_commit(json!({ "kill": "sender" })),
            FaultKind::DbKillInCommit => self.kill_database_in_commit(),
            FaultKind::DependencyDisconnect => self.disconnect_dependency(),
            FaultKind::DependencyPause => self.pause_dependency(),
            FaultKind::KillAfterResponse => self.kill_after_response(),
            FaultKind::StubError => self.stub_error(),
            FaultKind::SlowStub => self.slow_stub(),
            FaultKind::LostStubResponse => self.lost_stub_response(),
            FaultKind::KillInOutage => self.kill_in_outage(),
            FaultKind::RejectedWrite => self.fail_write(json!({ "error": "UNKNOWN_SERVER_ERROR" }), 1),
            FaultKind::KillAfterCommit => {
                let apis = self
                    .choose([json!(["OffsetCommit", "EndTxn"]), json!(["OffsetCommit", "TxnOffsetCommit"])]);
                self.once("commit", apis, json!({ "kill": "sender", "when": "after" }), self.commit_wait());
            }
            FaultKind::KillBeforeCommit => {
                let apis = self
                    .choose([json!(["OffsetCommit", "TxnOffsetCommit"]), json!(["OffsetCommit", "EndTxn"])]);
                self.once("commit", apis, json!({ "kill": "sender" }), self.commit_wait());
            }
            FaultKind::StopInOutage => self.stop_in_outage(),
            FaultKind::LeaderLoss => self.leader_loss(),
            FaultKind::LostAck => self.fail_write(json!("drop_response"), 1 + self.form % 2),
            FaultKind::SlowRetry => self.slow_retry(),
            FaultKind::Rebalance if joins_late(self.setup, self.form) => self.late_join(),
            FaultKind::Rebalance => self.rebalance(),
            FaultKind::FailedCommit => self.failed_commit(),
            FaultKind::Restart => self.restart(),
            FaultKind::Pause => self.pause(),
            FaultKind::KillAtStart => {
                self.once(
                    "commit",
                    json!(["OffsetCommit", "EndTxn"]),
                    json!({ "kill": "sender" }),
                    self.commit_wait(),
                );
            }
            // The setup adds a transactional client for this kind.
            FaultKind::AbortedInput => self.wait("3s"),
            FaultKind::Backlog => self.backlog(),
            FaultKind::Disconnect => self.disconnect(),
            FaultKind::BrokerKill => self.broker_kill(),
            FaultKind::RollingRestart => self.rolling_restart(),
            FaultKind::LeaderChange => self.leader_change(),
            FaultKind::UnknownHost => self.unknown_host(),
            FaultKind::IdleInput => self.idle_input(),
            aimed => unreachable!("{aimed:?} has no steps of its own"),
        }
    }

    // --- faults

    /// Outlasts an automatic commit, which comes every 5 s by default.
    fn kill_in_outage(&mut self) {
        self.refuse_writes();
        self.wait("7s");
        let instance = self.instance();
        self.steps.push(json!({ "kill": instance }));
        self.release("outage");
    }

    fn stop_in_outage(&mut self) {
        self.refuse_writes();
        self.wait_between(200, 1500);
        let instance = self.instance();
        self.steps.push(json!({ "stop": instance, "wait": false }));
        self.wait("2s");
        self.release("outage");
        // A program without input would send everything again.
        if self.setup.has_input() {
            self.start_after_grace(&instance);
        }
    }

    /// Holds writes until the cut, because the cut also stalls the input.
    fn leader_loss(&mut self) {
        let leader = self.broker();
        let followers: Vec<&str> = BROKERS.into_iter().filter(|broker| *broker != leader).collect();
        self.intercept("writes", self.writes(json!({ "to": leader, "times": "always", "do": "hold" })));
        self.await_hit("writes", self.write_wait());
        self.steps.push(json!({ "cut": { "between": [leader, followers] } }));
        self.release("writes");
        self.wait_between(500, 2000);
        self.steps.extend([json!({ "kill": leader }), json!({ "heal": "all" })]);
        self.wait(FAILOVER);
        self.start_broker(leader);
    }

    /// Holds the first write on each connection, so that others queue up behind it. The next ones of those then fail.
    fn slow_retry(&mut self) {
        self.intercept("slow", self.writes(json!({ "times": "always", "do": "hold" })));
        self.await_hit("slow", self.write_wait());
        self.wait("2s");
        let error = json!({ "times": 1 + self.form % 3, "do": { "error": "NOT_LEADER_OR_FOLLOWER" } });
        self.intercept("write", self.writes(error));
        self.release("slow");
        self.await_hit("write", self.patience(&WRITES, REQUEST_WAIT));
        self.wait("1s");
        self.release("write");
    }

    /// Stops an instance and starts it later. As the first fault of a run, it has not joined by then.
    fn late_join(&mut self) {
        let instance = self.instance();
        self.steps.push(json!({ "stop": instance, "wait": false }));
        self.await_reading();
        self.steps.extend([json!({ "kill": instance }), json!({ "start": instance })]);
        self.wait("8s");
    }

    /// The error is the same as when another member joins and leaves at once.
    fn rebalance(&mut self) {
        let fenced = json!({ "api": "ConsumerGroupHeartbeat", "do": { "error": "FENCED_MEMBER_EPOCH" } });
        self.intercept("member", fenced);
        self.once("heartbeat", json!("Heartbeat"), json!({ "error": "REBALANCE_IN_PROGRESS" }), REQUEST_WAIT);
        self.release("member");
        self.wait("3s");
    }

    fn failed_commit(&mut self) {
        // For a classic member, a member of the consumer protocol, and a consumer that assigns its partitions itself.
        let outdated = ["ILLEGAL_GENERATION", "STALE_MEMBER_EPOCH", "COORDINATOR_NOT_AVAILABLE"];
        let (apis, action) = self.choose([
            (json!(["OffsetCommit", "EndTxn"]), json!("drop_response")),
            (json!(["OffsetCommit", "TxnOffsetCommit"]), json!({ "error": outdated })),
            (json!(["OffsetCommit", "TxnOffsetCommit", "EndTxn"]), json!({ "error": "NOT_COORDINATOR" })),
        ]);
        self.once("commit", apis, action, self.commit_wait());
    }

    fn restart(&mut self) {
        let instance = self.instance();
        self.steps.push(json!({ "stop": instance, "wait": false }));
        self.start_after_grace(&instance);
    }

    fn pause(&mut self) {
        let apis = self.choose([
            json!(["Produce", "Heartbeat", "ConsumerGroupHeartbeat"]),
            json!(["OffsetCommit", "TxnOffsetCommit"]),
        ]);
        let intercept = match self.setup.consumes() {
            true => json!({ "api": apis, "do": { "pause": "sender", "for": "50s" } }),
            false => self.requests(json!({ "pause": "receiver", "when": "answered", "for": "50s" })),
        };
        self.intercept("pause", intercept);
        self.await_hit("pause", self.commit_wait());
        self.wait("50s");
        self.release("pause");
    }

    fn backlog(&mut self) {
        let sources = 0..self.setup.from.len();
        self.steps.extend(sources.map(|index| json!({ "start": numbered(BACKLOG, index) })));
    }

    fn disconnect(&mut self) {
        self.await_first_write();
        self.steps.push(json!({ "cut": { "between": [self.workers(), "brokers"] } }));
        self.wait("35s");
        self.steps.push(json!({ "heal": "all" }));
    }

    fn broker_kill(&mut self) {
        self.await_first_write();
        let broker = self.broker();
        self.steps.push(json!({ "kill": broker }));
        self.wait(FAILOVER);
        self.start_broker(broker);
    }

    fn rolling_restart(&mut self) {
        self.await_first_write();
        for broker in BROKERS {
            self.steps.push(json!({ "stop": broker }));
            self.start_broker(broker);
        }
    }

    /// `form` selects the partition, so that two such faults can move the same partition's leader twice.
    fn leader_change(&mut self) {
        self.await_first_write();
        let topics = &self.setup.topics;
        let topic = &topics[(self.form % topics.len() as u64) as usize];
        self.steps.push(json!({ "stop": { "leader_of": format!("{topic}-0") } }));
        self.wait_between(200, 1500);
        self.start_broker("brokers");
    }

    /// Only a new connection needs a name.
    fn unknown_host(&mut self) {
        self.await_first_write();
        let (program, broker) = (&self.setup.name, self.broker());
        self.steps.push(json!({ "names": { "fault": "unknown", "of": [broker], "at": [program] } }));
        self.steps.push(json!({ "reset": { "between": [program, broker] } }));
        self.wait("7s");
        self.steps.push(json!({ "names": { "fault": "none", "of": [broker], "at": [program] } }));
    }

    /// Ends before the producers' requests time out.
    fn idle_input(&mut self) {
        let producers: Vec<String> = self.setup.feeds(false).into_iter().map(|feed| feed.name).collect();
        self.intercept(
            "idle",
            json!({ "api": "Produce", "from": producers, "times": "always", "do": "hold" }),
        );
        self.wait_between(2000, MAX_IDLE_SECONDS * 1000);
        self.release("idle");
    }

    // --- parts of faults

    /// Waits until the program fetches, and then for a random time.
    pub fn await_reading(&mut self) {
        if self.setup.http.request.is_some() {
            return self.await_requests();
        }
        self.intercept(READING, json!({ "api": "Fetch", "do": { "delay": "1ms" } }));
        self.await_hit(READING, START_WAIT);
        self.wait_between(500, 3000);
    }

    /// Waits until a program without input has begun its work.
    pub fn await_first_write(&mut self) {
        if !self.setup.has_input() {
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

    fn fail_write(&mut self, action: Value, times: u64) {
        self.intercept("write", self.writes(json!({ "times": times, "do": action })));
        self.await_hits("write", times, self.write_wait());
        self.release("write");
    }

    /// Applies an action to the next request of these APIs, if one comes in time.
    pub fn once(&mut self, name: &str, apis: Value, action: Value, within: f64) {
        self.intercept(name, json!({ "api": apis, "do": action }));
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
        match self.setup.written_topics.iter().chain(&self.setup.topics).next() {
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
        let topics = &self.setup.written_topics;
        if !topics.is_empty() {
            intercept["topic"] = topics[(self.form % topics.len() as u64) as usize].as_str().into();
        }
        // A program without input that ends at its first write would leave nothing to check.
        if !self.setup.has_input() && rest["do"].get("error").is_some() {
            intercept["skip"] = 1.into();
        }
        extend(&mut intercept, rest);
        intercept
    }

    /// Returns the longest wait for a write, which may include a producer's start or the interval of a relay.
    fn write_wait(&self) -> f64 {
        self.patience(&WRITES, if self.setup.consumes() { REQUEST_WAIT } else { COMMIT_WAIT })
    }

    pub fn commit_wait(&self) -> f64 {
        self.patience(&COMMITS, COMMIT_WAIT)
    }

    /// Returns the longest wait for the next call of these APIs.
    pub fn patience(&self, apis: &[Api], at_least: f64) -> f64 {
        self.setup.rhythm.wait(apis, self.setup.rate / self.setup.input_rate()).max(at_least)
    }

    pub fn intercept(&mut self, name: &str, mut intercept: Value) {
        if intercept.get("from").is_none() {
            intercept["from"] = self.setup.name.as_str().into();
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
        one_or_list(self.setup.workers().map(|name| json!(name)))
    }

    pub fn choose<T: Clone, const N: usize>(&self, forms: [T; N]) -> T {
        forms[(self.form % N as u64) as usize].clone()
    }

    fn broker(&mut self) -> &'static str {
        BROKERS[self.rng.below(BROKERS.len() as u64) as usize]
    }

    pub fn instance(&mut self) -> String {
        match self.setup.instances {
            1 => self.setup.name.clone(),
            count => format!("{}.{}", self.setup.name, 1 + self.rng.below(count.into())),
        }
    }
}

fn joins_late(setup: &Setup, form: u64) -> bool {
    setup.instances > 1 && form.is_multiple_of(2)
}

pub fn extend(object: &mut Value, more: Value) {
    if let (Value::Object(object), Value::Object(more)) = (object, more) {
        object.extend(more);
    }
}
