//! Dynamic configuration of topics, brokers, the cluster, client metrics and groups.

use alloc::sync::Arc;
use wire::records::ConfigRecord;
use wire::sorted::SortedMap;

/// Type of a configuration resource, numbered and ordered as in Kafka.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, strum::IntoStaticStr, strum::FromRepr)]
#[strum(serialize_all = "SCREAMING_SNAKE_CASE")]
#[repr(i8)]
pub enum ResourceType {
    Topic = 2,
    /// A broker, or all of them under the empty name.
    Broker = 4,
    /// The log levels of a broker. Never stored.
    BrokerLogger = 8,
    /// A subscription of client metrics (KIP-714).
    ClientMetrics = 16,
    Group = 32,
}

impl ResourceType {
    pub fn from_id(id: i8) -> Option<ResourceType> {
        ResourceType::from_repr(id)
    }

    /// The type's number on the wire.
    pub fn id(self) -> i8 {
        self as i8
    }

    /// Returns Kafka's name of the type.
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// Identifies a configuration resource.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConfigKey {
    pub resource_type: ResourceType,
    /// For brokers, the decimal id, or empty for the cluster-wide default.
    pub name: Arc<str>,
}

impl ConfigKey {
    pub fn topic(name: &str) -> ConfigKey {
        ConfigKey { resource_type: ResourceType::Topic, name: Arc::from(name) }
    }

    pub fn broker(id: i32) -> ConfigKey {
        ConfigKey { resource_type: ResourceType::Broker, name: Arc::from(alloc::format!("{id}")) }
    }

    /// Returns the key of the cluster-wide broker default.
    pub fn cluster_default() -> ConfigKey {
        ConfigKey { resource_type: ResourceType::Broker, name: Arc::from("") }
    }
}

type Settings = SortedMap<Arc<str>, Arc<str>>;

/// All dynamic configurations.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct ConfigurationsImage {
    resources: SortedMap<ResourceType, SortedMap<Arc<str>, Settings>>,
}

impl ConfigurationsImage {
    /// One setting of a resource, if it was set.
    pub fn value(&self, resource_type: ResourceType, resource: &str, name: &str) -> Option<&Arc<str>> {
        self.resources.get(&resource_type)?.get(resource)?.get(name)
    }

    /// One setting of a topic, if it was set for the topic itself.
    pub fn topic_value(&self, topic: &str, name: &str) -> Option<&Arc<str>> {
        self.value(ResourceType::Topic, topic, name)
    }

    /// All settings of a resource, by name.
    pub fn settings(
        &self,
        resource_type: ResourceType,
        resource: &str,
    ) -> impl Iterator<Item = (&Arc<str>, &Arc<str>)> {
        self.resources.get(&resource_type).and_then(|r| r.get(resource)).into_iter().flatten()
    }

    /// All settings of a resource as a map, if it has any.
    pub fn overrides(
        &self,
        resource_type: ResourceType,
        resource: &str,
    ) -> Option<&SortedMap<Arc<str>, Arc<str>>> {
        self.resources.get(&resource_type)?.get(resource)
    }

    /// All resources that have settings.
    pub fn resources(&self) -> impl Iterator<Item = (ResourceType, &Arc<str>)> {
        self.resources
            .iter()
            .flat_map(|(&resource_type, names)| names.keys().map(move |name| (resource_type, name)))
    }

    /// Sets or removes one setting.
    pub(super) fn apply(&mut self, key: &ConfigKey, name: &str, value: Option<&str>) {
        let resources = self.resources.entry(key.resource_type).or_default();
        match value {
            Some(value) => {
                let settings = resources.entry(key.name.clone()).or_default();
                settings.insert(Arc::from(name), Arc::from(value));
            }
            None => {
                if let Some(settings) = resources.get_mut(&key.name) {
                    settings.remove(name);
                    if settings.is_empty() {
                        resources.remove(&key.name);
                    }
                }
            }
        }
        if resources.is_empty() {
            self.resources.remove(&key.resource_type);
        }
    }

    /// Removes all settings of a deleted topic.
    pub(super) fn remove_topic(&mut self, topic: &str) {
        if let Some(topics) = self.resources.get_mut(&ResourceType::Topic) {
            topics.remove(topic);
            if topics.is_empty() {
                self.resources.remove(&ResourceType::Topic);
            }
        }
    }

    /// Returns the records that recreate all settings.
    pub(super) fn to_records(&self) -> impl Iterator<Item = ConfigRecord> {
        self.resources.iter().flat_map(|(resource_type, names)| {
            names.iter().flat_map(|(resource, settings)| {
                settings.iter().map(|(name, value)| ConfigRecord {
                    resource_type: resource_type.id(),
                    resource_name: (**resource).into(),
                    name: (**name).into(),
                    value: Some((**value).into()),
                })
            })
        })
    }
}
