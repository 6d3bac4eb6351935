//! The faults of `highwater test` that involve a dependency.
//!
//! They are fair in the sense of [`named_faults`](super::named_faults): each ends, and the servers that Highwater configures keep
//! all that they have acknowledged.

use serde_json::{Value, json};
use world::intercept::Api;

use super::writer::{COMMIT_WAIT, FaultWriter};
use crate::json::seconds;
use crate::options::dependencies::{DOWN_SECONDS, Kind};
use crate::options::part::{Feed, Source};

/// Longer than the usual timeouts of drivers and pools, of up to 30 s.
const OUTAGE: &str = "35s";
/// Longer than most loops of retries, and than the 5 minutes of `max.poll.interval.ms`.
pub const LONG_OUTAGE_SECONDS: f64 = 360.0;
/// A program that has exited this often during an outage has stopped retrying, and each further start would only cost time.
const LONG_OUTAGE_EXITS: u32 = 2;
/// The time for which input goes on in a long outage. More would only lengthen the backlog after it.
const LONG_OUTAGE_INPUT_SECONDS: f64 = 3.0;
/// Longer than a program usually waits for its batch to fill.
const BATCH_GAP: &str = "2s";
/// Later transactions overtake the commit, and a relay polls meanwhile.
const COMMIT_DELAY: &str = "2s";

impl FaultWriter<'_> {
    pub fn kill_dependencies(&mut self) {
        self.await_first_write();
        for (index, dependency) in self.setup.options.dependencies.all.iter().enumerate() {
            // The program may have crashed in the previous outage.
            if index > 0 && self.setup.options.has_input() {
                self.await_reading();
            }
            self.steps.push(json!({ "kill": dependency.name }));
            self.await_dependency();
        }
    }

    pub fn pause_dependency(&mut self) {
        self.await_first_write();
        let name = &self.in_turn(&self.setup.options.dependencies.all).name;
        self.steps.push(json!({ "pause": name }));
        self.wait(OUTAGE);
        self.steps.push(json!({ "resume": name }));
    }

    pub fn disconnect_dependency(&mut self) {
        self.await_first_write();
        self.cut_off_database();
        self.wait(OUTAGE);
        self.steps.push(json!({ "heal": "all" }));
    }

    /// Outlasts an automatic commit, which comes every 5 s by default.
    pub fn kill_in_database_outage(&mut self) {
        self.cut_off_database();
        self.wait("7s");
        let instance = self.instance();
        self.steps.extend([json!({ "kill": instance }), json!({ "heal": "all" })]);
    }

    /// The form selects a dependency or a stub. This must be the first fault of its run that can restart the program.
    pub fn long_outage(&mut self) {
        self.hold_input();

        let options = &*self.setup.options;
        let dependencies = &options.dependencies.all;
        let target = (self.form % (dependencies.len() + options.http.stubs.len()) as u64) as usize;
        match dependencies.get(target) {
            Some(dependency) => {
                // The stop cancels the restart that would follow the kill.
                self.steps.extend([json!({ "kill": dependency.name }), json!({ "stop": dependency.name })]);
                self.await_giving_up();
                self.steps.push(json!({ "start": dependency.name }));
                self.await_dependency();
            }
            None => {
                self.form = (target - dependencies.len()) as u64;
                self.disturb_calls(json!({ "status": 503 }), json!("always"));
                self.await_giving_up();
                self.release("calls");
            }
        }
    }

    /// The first input of the outage comes alone. A program that retries each input of a batch for minutes would
    /// exceed `max.poll.interval.ms`, and so could not commit the inputs that it has dropped.
    fn await_giving_up(&mut self) {
        let interval = 1.0 / self.setup.input_rate();
        for input_seconds in [interval, LONG_OUTAGE_INPUT_SECONDS.max(2.0 * interval)] {
            self.resume_input();
            self.wait(&seconds(input_seconds));
            self.hold_input();
        }

        let starts = self.setup.instances * (1 + LONG_OUTAGE_EXITS);
        let has_exited = json!({ "client": self.setup.options.name, "starts": { "at_least": starts } });
        self.steps
            .push(json!({ "expect": has_exited, "within": seconds(LONG_OUTAGE_SECONDS), "optional": true }));
        self.resume_input();
    }

    /// Stops the input, and lets the program take what was sent.
    fn hold_input(&mut self) {
        self.signal_feeds("stop", "pause");
        self.wait(BATCH_GAP);
    }

    /// After a start, an HTTP client would send its first requests again.
    fn resume_input(&mut self) {
        self.signal_feeds("start", "resume");
    }

    fn signal_feeds(&mut self, for_producer: &str, for_http_client: &str) {
        // A test of the final state has a fixed number of inputs.
        let feeds = if self.setup.options.same_state { Vec::new() } else { self.setup.feeds(false) };
        let step = |feed: &Feed| match feed.source {
            Source::Topic(_) => json!({ for_producer: feed.name }),
            Source::Requests(_) => json!({ for_http_client: feed.name }),
        };
        self.steps.extend(feeds.iter().map(step));
    }

    /// Only PostgreSQL's commits are recognised, and it is the first dependency.
    pub fn late_database_commit(&mut self) {
        self.form = 0;
        self.at_database_commit(json!({ "delay": COMMIT_DELAY }));
        self.wait(COMMIT_DELAY);
    }

    pub fn kill_database_in_commit(&mut self) {
        let when = self.choose(["after", "before"]);
        self.at_database_commit(json!({ "kill": "receiver", "when": when }));
        self.await_dependency();
    }

    /// Applies an action to a COMMIT, or to any request where the protocol is not PostgreSQL's.
    pub fn at_database_commit(&mut self, action: Value) {
        let options = &*self.setup.options;
        let pairs = options.dependencies.commit_routes(&options.name);
        let (from, to) = self.in_turn(&pairs);
        // An input may take several commits, and a commit several requests.
        let round = self.form / pairs.len() as u64;
        let (api, skip) = match to.kind {
            Kind::Postgres => (Api::SqlCommit, round % 3),
            Kind::Redis => (Api::TcpWrite, round % 3),
            Kind::Command => (Api::TcpWrite, self.rng.below(6)),
        };
        self.await_first_write();
        self.intercept(
            "db-commit",
            json!({ "api": api.name(), "from": from, "to": to.name, "skip": skip, "do": action }),
        );
        self.await_hit("db-commit", self.patience(&[api], COMMIT_WAIT));
        self.release("db-commit");
    }

    fn cut_off_database(&mut self) {
        let database = &self.in_turn(&self.setup.options.dependencies.all).name;
        self.steps.push(json!({ "cut": { "between": [self.setup.options.name, database] } }));
    }

    /// Waits until a killed dependency has been restarted, so that the next fault finds it running.
    pub fn await_dependency(&mut self) {
        self.wait(&format!("{}s", DOWN_SECONDS + 1));
    }

    fn in_turn<'b, T>(&self, choices: &'b [T]) -> &'b T {
        &choices[(self.form % choices.len() as u64) as usize]
    }
}
