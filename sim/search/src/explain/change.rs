//! Applies a remedy's settings to a copy of a scenario, and lists what was changed.

use scenario::{Client, ClientKind, Scenario};
use wire::sorted::SortedMap;

/// A modified scenario with a description of the modifications.
#[derive(Clone, Debug)]
pub struct Change<'a> {
    pub scenario: Scenario,
    /// One line for each changed setting.
    pub settings: Vec<String>,
    /// The topic of the finding, if it has one.
    topic: Option<&'a str>,
}

impl<'a> Change<'a> {
    /// Creates an unmodified copy of the scenario.
    pub fn new(scenario: &Scenario, topic: Option<&'a str>) -> Change<'a> {
        Change { scenario: scenario.clone(), settings: Vec::new(), topic }
    }

    /// Changes settings of the topic's producers. `acks` and `enable.idempotence` are changed only where they
    /// are set, since they default to `all` and `true`.
    pub fn producers(&mut self, settings: &[(&str, &str)]) {
        let topic = self.topic;
        let writes = |client: &Client| matches!(&client.kind, ClientKind::Producer { topic: to, .. } if Some(to.as_str()) == topic);
        self.clients(writes, settings);
    }

    /// Changes a setting of the topic's consumers.
    pub fn consumers(&mut self, setting: (&str, &str)) {
        let Some(topic) = self.topic else { return };
        let reads = |client: &Client| match &client.kind {
            ClientKind::Consumer { topics, partitions, .. } => {
                topics.iter().any(|name| name == topic) || partitions.iter().any(|(name, _)| name == topic)
            }
            _ => false,
        };
        self.clients(reads, &[setting]);
    }

    fn clients(&mut self, selected: impl Fn(&Client) -> bool, settings: &[(&str, &str)]) {
        let cluster = self.scenario.cluster.id;
        for client in self
            .scenario
            .clients
            .iter_mut()
            .filter(|client| client.clusters.contains(&cluster) && selected(client))
        {
            let by_default = |name| matches!(name, "acks" | "enable.idempotence");
            let changed: Vec<String> = settings
                .iter()
                .filter(|(name, value)| {
                    (client.config.contains_key(*name) || !by_default(name))
                        && set(&mut client.config, name, value)
                })
                .map(|(name, value)| format!("{name}={value}"))
                .collect();
            if !changed.is_empty() {
                self.settings.push(format!("{}: {}", client.name, changed.join(", ")));
            }
        }
    }

    /// Makes every `group.instance.id` unique, or removes it from a client that has several processes.
    pub(crate) fn unique_instance_ids(&mut self) {
        let mut known: Vec<String> = Vec::new();
        for client in &mut self.scenario.clients {
            let Some(instance) = client.config.get("group.instance.id").cloned() else { continue };
            if client.instances > 1 {
                client.config.remove("group.instance.id");
                self.settings.push(format!("{}: no group.instance.id", client.name));
            } else if known.contains(&instance) {
                client.config.insert("group.instance.id".to_owned(), client.name.clone());
                self.settings.push(format!("{}: group.instance.id={}", client.name, client.name));
            } else {
                known.push(instance);
            }
        }
    }

    /// Changes a setting of the topic.
    pub fn topic(&mut self, setting: &str, value: &str) {
        let topic = self.scenario.topics.iter_mut().find(|topic| Some(topic.name.as_str()) == self.topic);
        if let Some(topic) = topic
            && set(&mut topic.config, setting, value)
        {
            self.settings
                .push(format!("topic {}: {setting}={value}", self.scenario.cluster.qualify(&topic.name)));
        }
    }

    /// Flushes every append to the topic immediately. For a topic that the scenario does not declare, this
    /// changes the brokers' setting.
    pub fn flush(&mut self) {
        let declared = self.scenario.topics.iter().any(|topic| Some(topic.name.as_str()) == self.topic);
        if declared {
            return self.topic("flush.messages", "1");
        }
        const SETTING: &str = "log.flush.interval.messages";
        if self.topic.is_some() && set(&mut self.scenario.cluster.config, SETTING, "1") {
            self.settings.push(format!("{}: {SETTING}=1", self.scenario.cluster.title()));
        }
    }

    /// Disables unclean leader elections where they are enabled.
    pub(crate) fn no_unclean_election(&mut self) {
        const SETTING: &str = "unclean.leader.election.enable";
        let allows =
            |config: &SortedMap<String, String>| config.get(SETTING).is_some_and(|known| known == "true");
        let topic = self.scenario.topics.iter().find(|topic| Some(topic.name.as_str()) == self.topic);
        if topic.is_some_and(|topic| allows(&topic.config)) {
            self.topic(SETTING, "false");
        }
        self.cluster(SETTING, "false");
    }

    /// Changes a cluster setting if the scenario sets it.
    pub fn cluster(&mut self, setting: &str, value: &str) {
        let config = &mut self.scenario.cluster.config;
        if config.contains_key(setting) && set(config, setting, value) {
            self.settings.push(format!("{}: {setting}={value}", self.scenario.cluster.title()));
        }
    }

    /// Raises `min.insync.replicas` to 2 if it is lower.
    pub(crate) fn raise_min_isr(&mut self) {
        const SETTING: &str = "min.insync.replicas";
        let topic = self.scenario.topics.iter().find(|topic| Some(topic.name.as_str()) == self.topic);
        let own = topic.and_then(|topic| topic.config.get(SETTING));
        let known = own.or(self.scenario.cluster.config.get(SETTING)).and_then(|value| value.parse().ok());
        if known.unwrap_or(1) < 2 {
            self.topic(SETTING, "2");
        }
    }
}

/// Sets a value and returns true if it changed.
pub(crate) fn set(config: &mut SortedMap<String, String>, name: &str, value: &str) -> bool {
    config.insert(name.to_owned(), value.to_owned()).as_deref() != Some(value)
}
