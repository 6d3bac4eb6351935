//! Finds the lines of the imported files that an audit's remedies would change.

use std::collections::BTreeMap;

use scenario::origin::{Item, Origin};

use crate::Location;
use crate::model::{Inventory, Server, Setting, Spelling, Topic, ZOOKEEPER_COUNT};

/// The places of the servers' and topics' values.
#[derive(Clone, Debug, Default)]
pub struct Origins {
    servers: Vec<Server>,
    topics: BTreeMap<String, Topic>,
    keys: Vec<(Item, Setting)>,
}

impl Origins {
    pub(crate) fn new(inventory: &Inventory) -> Origins {
        let Inventory { servers, topics, keys, .. } = inventory;
        // The first definition of a name counts.
        let topics = topics.iter().rev().map(|topic| (topic.name.clone(), topic.clone())).collect();
        Origins { servers: servers.clone(), topics, keys: keys.clone() }
    }

    /// Returns the places of an item without duplicates, those where it is written first.
    pub fn of(&self, item: &Item) -> Vec<Origin> {
        let mut all = Vec::new();
        for origin in self.places(item) {
            all.extend((!all.contains(&origin)).then_some(origin));
        }
        all.sort_by_key(|origin| origin.value.is_none());
        all
    }

    fn places(&self, item: &Item) -> Vec<Origin> {
        let keys: Vec<Origin> =
            self.keys.iter().filter(|(known, _)| known == item).map(|(_, key)| written(key)).collect();
        let topic = |name: &str| self.topics.get(name);
        let at_first_server =
            |key: &str| self.servers.iter().take(1).map(|it| absent(key, &it.location)).collect();
        match item {
            _ if !keys.is_empty() => keys,
            Item::Brokers => at_first_server("the number of brokers"),
            Item::Controllers => {
                let at = |setting: &str, key: &str| {
                    self.servers.iter().find_map(|it| Some(vec![absent(key, &it.setting(setting)?.location)]))
                };
                let count = "the number of controllers";
                let listed = at("controller.quorum.voters", count)
                    .or_else(|| at("zookeeper.connect", ZOOKEEPER_COUNT));
                listed.unwrap_or_else(|| at_first_server(count))
            }
            Item::Storage => at_first_server("the storage"),
            Item::Key(_) => Vec::new(),
            Item::Zones | Item::RackAwareness => self.setting("broker.rack"),
            Item::Setting(name) => self.setting(name),
            Item::Replicas(name) => match topic(name).and_then(|topic| topic.replicas_source.as_ref()) {
                Some(source) => vec![written(source)],
                None => self.setting("default.replication.factor"),
            },
            Item::TopicSetting { topic: name, name: setting } => {
                let place = |topic: &Topic| match topic.config.iter().rfind(|it| it.name == *setting) {
                    Some(found) => written(found),
                    None => absent(setting, &topic.location),
                };
                topic(name).map(place).into_iter().collect()
            }
        }
    }

    fn setting(&self, name: &str) -> Vec<Origin> {
        let place = |server: &Server| match server.setting(name).filter(|setting| !setting.is_from_image()) {
            Some(setting) => written(setting),
            None => absent(
                &spell(name, &server.spelling),
                server.settings_location.as_ref().unwrap_or(&server.location),
            ),
        };
        self.servers.iter().map(place).collect()
    }
}

fn spell(name: &str, spelling: &Spelling) -> String {
    match spelling {
        Spelling::Property => name.to_owned(),
        Spelling::Variable(prefix) => format!("{prefix}{}", name.to_uppercase().replace('.', "_")),
        Spelling::Override => format!("--override {name}"),
        Spelling::Within(block) => format!("{name} in {block}"),
    }
}

fn written(setting: &Setting) -> Origin {
    let value = Some(setting.value.trim().to_owned()).filter(|value| !value.is_empty());
    Origin { value, ..absent(&setting.written, &setting.location) }
}

fn absent(key: &str, location: &Location) -> Origin {
    Origin { file: location.file.clone(), line: location.line, key: key.to_owned(), value: None }
}
