//! The named faults, each a few ordinary steps of a scenario.
//!
//! Faults are fair: a correct program passes whatever its library, group, start-up time and commit interval.
//!
//! - Nothing depends on a group id or on timing. A fault waits for a request of the program, and the run goes on
//!   if that request never comes.
//! - No fault destroys what the cluster has committed, and each one ends.
//! - Errors are those that a broker can return at any time, and never blame a record. Where the error depends on the
//!   program's settings, a fault lists several, and the interceptor takes the first that is possible.

use serde_json::{Value, json};

use super::http_faults::is_second_stub_form;
use super::writer::{FAILOVER, FaultWriter, READING, REQUEST_WAIT, WORKING, WRITES};
use crate::faults::{FaultKind, MAX_IDLE_SECONDS};
use crate::options::names::{BACKLOG, BROKERS, numbered};
use crate::setup::Setup;

impl FaultKind {
    /// Returns true if this form ends the program's process, whatever the program does.
    pub fn restarts_program(self, setup: &Setup, form: u64) -> bool {
        use FaultKind::*;
        match self {
            StubError => is_second_stub_form(setup, form),
            SlowStub => !is_second_stub_form(setup, form),
            Rebalance => joins_late(setup, form),
            Restart | StopInOutage | KillAfterResponse | StopAtRequest => true,
            _ => self.kills_program(),
        }
    }

    /// Returns true if this form does not wait until the program works.
    pub fn begins_at_start(self, setup: &Setup, form: u64) -> bool {
        self == FaultKind::KillAtStart || self == FaultKind::Rebalance && joins_late(setup, form)
    }
}

impl FaultWriter<'_> {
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
            FaultKind::Rebalance if self.setup.has_share_group() => self.expire_share_member(),
            FaultKind::Rebalance => self.rebalance(),
            FaultKind::FailedCommit if self.setup.has_share_group() => self.lose_acknowledgement(),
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
            FaultKind::LateDbCommit => self.late_database_commit(),
            FaultKind::LongOutage => self.long_outage(),
            aimed => unreachable!("{aimed:?} has no steps of its own"),
        }
    }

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
        if self.setup.options.has_input() {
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
        let apis = json!(["Heartbeat", "ConsumerGroupHeartbeat"]);
        let errors = json!({ "error": ["REBALANCE_IN_PROGRESS", "FENCED_MEMBER_EPOCH"] });
        self.once("heartbeat", apis, errors, REQUEST_WAIT);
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
        let apis = self.with_counterparts(apis);
        let intercept = match self.setup.options.consumes() {
            true => json!({ "api": apis, "do": { "pause": "sender", "for": "50s" } }),
            false => self.requests(json!({ "pause": "receiver", "when": "answered", "for": "50s" })),
        };
        self.intercept("pause", intercept);
        self.await_hit("pause", self.commit_wait());
        self.wait("50s");
        self.release("pause");
    }

    fn backlog(&mut self) {
        let sources = 0..self.setup.options.from.len();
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
        let topics = &self.setup.observed.topics;
        let topic = &topics[(self.form % topics.len() as u64) as usize];
        self.steps.push(json!({ "stop": { "leader_of": format!("{topic}-0") } }));
        self.wait_between(200, 1500);
        self.start_broker("brokers");
    }

    /// Only a new connection needs a name.
    fn unknown_host(&mut self) {
        self.await_first_write();
        let program = &self.setup.options.name;
        let broker = self.broker();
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
}

fn joins_late(setup: &Setup, form: u64) -> bool {
    setup.instances > 1 && form.is_multiple_of(2)
}
