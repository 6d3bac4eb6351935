//! The faults of `highwater test` that involve a dependency.
//!
//! They are fair in the sense of [`named_faults`](super::named_faults): each ends, and the servers that Highwater configures keep
//! all that they have acknowledged.

use serde_json::{Value, json};
use world::intercept::Api;

use super::writer::{COMMIT_WAIT, FaultWriter};
use crate::options::dependencies::{DOWN_SECONDS, Dependency, Kind};

/// Longer than the usual timeouts of drivers and pools, of up to 30 s.
const OUTAGE: &str = "35s";

impl<'a> FaultWriter<'a> {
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

    pub fn kill_database_in_commit(&mut self) {
        let when = self.choose(["after", "before"]);
        self.at_database_commit(json!({ "kill": "receiver", "when": when }));
        self.await_dependency();
    }

    /// Applies an action to a COMMIT, or to any request where the protocol is not PostgreSQL's.
    pub fn at_database_commit(&mut self, action: Value) {
        let databases = self.databases();
        // A worker, such as the relay of an outbox, has transactions of its own.
        let workers =
            self.setup.options.dependencies.all[databases.len()..].iter().map(|worker| &worker.name);
        let senders = [&self.setup.options.name].into_iter().chain(workers);
        let pairs: Vec<_> = senders.flat_map(|from| databases.iter().map(move |to| (from, to))).collect();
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

    /// Returns the servers, or if there are none the commands.
    fn databases(&self) -> &'a [Dependency] {
        let all = &self.setup.options.dependencies.all;
        match all.partition_point(|dependency| dependency.kind != Kind::Command) {
            0 => all,
            servers => &all[..servers],
        }
    }

    fn in_turn<'b, T>(&self, choices: &'b [T]) -> &'b T {
        &choices[(self.form % choices.len() as u64) as usize]
    }
}
