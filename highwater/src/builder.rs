//! Builds a scenario in code.

use serde_json::{Value, json};

use crate::{Error, ErrorKind, Scenario};

/// Builds a [`Scenario`] in code. [`Scenario::builder`] creates one, and the [crate documentation](crate) has an example.
///
/// Clients and steps are written as in a scenario file. [`Scenario::set`] reaches every other key of the format.
#[derive(Clone, Debug)]
#[must_use]
pub struct ScenarioBuilder {
    title: String,
    brokers: u32,
    topics: Vec<Value>,
    clients: Vec<(String, Value)>,
    steps: Vec<Value>,
}

impl ScenarioBuilder {
    pub(crate) fn new(title: &str) -> ScenarioBuilder {
        let title = title.to_owned();
        ScenarioBuilder { title, brokers: 3, topics: Vec::new(), clients: Vec::new(), steps: Vec::new() }
    }

    /// Sets the number of brokers. The default is 3.
    pub fn brokers(mut self, count: u32) -> ScenarioBuilder {
        self.brokers = count;
        self
    }

    /// Adds a topic, which is created before the first step.
    pub fn topic(mut self, name: &str, partitions: u32, replication_factor: u16) -> ScenarioBuilder {
        self.topics.push(
            json!({ "name": name, "partitions": partitions, "replication_factor": replication_factor }),
        );
        self
    }

    /// Adds a client, such as `json!({ "consumer": { "topics": ["orders"], "group": "billing" } })`.
    pub fn client(mut self, name: &str, definition: Value) -> ScenarioBuilder {
        self.clients.push((name.to_owned(), definition));
        self
    }

    /// Appends a step, such as `json!({ "kill": "broker-1" })`.
    pub fn step(mut self, step: Value) -> ScenarioBuilder {
        self.steps.push(step);
        self
    }

    /// Validates the scenario.
    ///
    /// # Errors
    ///
    /// Fails with the diagnostic that a file with the same content would get, or if two clients have the same name.
    pub fn build(self) -> Result<Scenario, Error> {
        let mut clients = serde_json::Map::new();
        for (name, definition) in self.clients {
            if clients.insert(name.clone(), definition).is_some() {
                let message =
                    format!("error: two clients are named \"{name}\"\n  = help: rename one of them");
                return Err(Error::new(ErrorKind::Invalid, message));
            }
        }
        let document = json!({
            "title": self.title,
            "cluster": { "brokers": self.brokers },
            "topics": self.topics,
            "clients": clients,
            "steps": self.steps,
        });
        // Indented, so that a diagnostic quotes one short line.
        Scenario::from_json(&format!("{document:#}"))
    }
}
