//! Dynamic configuration: IncrementalAlterConfigs and AlterConfigs. Follows `ConfigurationControlManager`.
//!
//! With eligible leader replicas (KIP-966), the cluster-wide `min.insync.replicas` can be changed but not
//! removed, and cannot be overridden per broker, because eligibility must be the same on every node. For the
//! same reason, any change of the setting clears the ELRs that were computed under the old value.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;
use wire::ErrorCode;
use wire::messages::*;
use wire::records::{ClearElrRecord, ConfigRecord, MetadataRecord};
use wire::sorted::{SortedMap, SortedSet};

use super::ControllerResult;
use super::state::{Env, State};
use super::topics::validate_topic_name;
use crate::config::{
    Kind, NodeConfig, group_key, no_effect_reason, node_key, override_refusal, topic_key,
    validate_broker_override, validate_group, validate_topic, validate_topic_values,
};
use crate::error::{ApiError, code_and_message, owned};
use crate::event::ChangeReason;
use crate::metadata::{ConfigKey, ResourceType};

/// Maximum length of a value in a metadata record, in UTF-16 code units.
const MAX_VALUE_LENGTH: usize = 32_767;
const MIN_INSYNC_REPLICAS: &str = "min.insync.replicas";

#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr, strum::FromRepr)]
#[strum(serialize_all = "UPPERCASE")]
#[repr(i8)]
pub enum ConfigOp {
    Set,
    /// Remove the override, so that the next layer's value applies.
    Delete,
    /// Add elements to a list.
    Append,
    /// Remove elements from a list.
    Subtract,
}

impl ConfigOp {
    fn name(self) -> &'static str {
        self.into()
    }
}

/// A setting's name, the operation, and its operand.
type Op<'a> = (&'a str, ConfigOp, Option<&'a str>);

impl State {
    /// IncrementalAlterConfigs (44).
    pub fn incremental_alter_configs(
        &mut self,
        env: &Env<'_>,
        request: &IncrementalAlterConfigsRequest<'_>,
    ) -> ControllerResult {
        let keys: Vec<(i8, &str)> =
            request.resources.iter().map(|r| (r.resource_type, &*r.resource_name)).collect();
        let duplicates = duplicates(&keys);
        let mut records = Vec::new();
        let mut responses = Vec::new();
        let mut seen = SortedSet::new();
        for resource in &request.resources {
            let id = (resource.resource_type, &*resource.resource_name);
            if !seen.insert(id) {
                continue;
            }
            let altered = resource_key(id, &duplicates).and_then(|key| {
                let ops = resource.configs.iter().map(|c| match ConfigOp::from_repr(c.config_operation) {
                    Some(op) => Ok((&*c.name, op, c.value.as_deref())),
                    None => Err(unknown_op(c.config_operation)),
                });
                self.alter_resource(env.config, &key, &ops.collect::<Result<Vec<_>, _>>()?, false)
            });
            let (error_code, error_message) = code_and_message(&altered.map(|more| records.extend(more)));
            responses.push(incremental_alter_configs_response::AlterConfigsResourceResponse {
                error_code,
                error_message,
                resource_type: id.0,
                resource_name: owned(id.1),
            });
        }
        self.add_clear_elr_records(&mut records);
        if request.validate_only {
            records.clear();
        }
        let response = IncrementalAlterConfigsResponse { responses, ..Default::default() };
        let any_response = AnyResponse::IncrementalAlterConfigs(response);
        ControllerResult {
            reason: ChangeReason::ConfigChange,
            ..ControllerResult::new(records, any_response)
        }
    }

    /// AlterConfigs (33). Overrides that the request does not name are removed.
    pub fn alter_configs(&mut self, env: &Env<'_>, request: &AlterConfigsRequest<'_>) -> ControllerResult {
        let keys: Vec<(i8, &str)> =
            request.resources.iter().map(|r| (r.resource_type, &*r.resource_name)).collect();
        let duplicates = duplicates(&keys);
        let mut records = Vec::new();
        let mut responses = Vec::new();
        let mut seen = SortedSet::new();
        for resource in &request.resources {
            let id = (resource.resource_type, &*resource.resource_name);
            if !seen.insert(id) {
                continue;
            }
            let altered = resource_key(id, &duplicates).and_then(|key| {
                let kept: SortedSet<&str> = resource.configs.iter().map(|c| &*c.name).collect();
                let set = resource.configs.iter().map(|c| (&*c.name, ConfigOp::Set, c.value.as_deref()));
                let present = self.image.configs.settings(key.resource_type, &key.name);
                let removed = present.filter(|(name, _)| !kept.contains(&***name));
                let removed = removed.map(|(name, _)| (&**name, ConfigOp::Delete, None));
                let ops: Vec<Op<'_>> = set.chain(removed).collect();
                self.alter_resource(env.config, &key, &ops, false)
            });
            let (error_code, error_message) = code_and_message(&altered.map(|more| records.extend(more)));
            responses.push(alter_configs_response::AlterConfigsResourceResponse {
                error_code,
                error_message,
                resource_type: id.0,
                resource_name: owned(id.1),
            });
        }
        self.add_clear_elr_records(&mut records);
        if request.validate_only {
            records.clear();
        }
        let any_response =
            AnyResponse::AlterConfigs(AlterConfigsResponse { responses, ..Default::default() });
        ControllerResult {
            reason: ChangeReason::ConfigChange,
            ..ControllerResult::new(records, any_response)
        }
    }

    /// Returns the records that alter one resource. One invalid setting fails the whole resource.
    pub fn alter_resource(
        &self,
        config: &NodeConfig,
        key: &ConfigKey,
        ops: &[Op<'_>],
        newly_created: bool,
    ) -> Result<Vec<MetadataRecord>, ApiError> {
        let mut records = Vec::new();
        let mut after: SortedMap<&str, Arc<str>> = self
            .image
            .configs
            .settings(key.resource_type, &key.name)
            .map(|(name, value)| (&**name, value.clone()))
            .collect();
        for &(name, op, operand) in ops {
            let current = after.get(name).cloned();
            let new = match op {
                ConfigOp::Set => operand.map(Arc::from),
                ConfigOp::Delete => None,
                ConfigOp::Append | ConfigOp::Subtract => Some(self.change_list(
                    config,
                    key,
                    name,
                    op,
                    current.as_deref(),
                    operand.unwrap_or(""),
                )?),
            };
            if new.as_deref().is_some_and(|value| value.encode_utf16().count() > MAX_VALUE_LENGTH) {
                let message = "The configuration value cannot be added because it exceeds the maximum value size of 32767 \
                            bytes.";
                return Err(ApiError::new(ErrorCode::INVALID_CONFIG, message));
            }
            self.check_min_isr(key, name, new.as_deref())?;
            match &new {
                Some(value) => after.insert(name, value.clone()),
                None => after.remove(name),
            };
            // Brokers get a record even for an unchanged value, which makes them reload it (a key store, for
            // example).
            if new != current || key.resource_type == ResourceType::Broker {
                let record = ConfigRecord {
                    resource_type: key.resource_type.id(),
                    resource_name: key.name.to_string(),
                    name: name.to_string(),
                    value: new.as_deref().map(ToString::to_string),
                };
                records.push(record.into());
            }
        }
        self.validate_resource(config, key, &after, ops)?;
        if !newly_created {
            self.check_resource_exists(key)?;
        }
        Ok(records)
    }

    fn change_list(
        &self,
        config: &NodeConfig,
        key: &ConfigKey,
        name: &str,
        op: ConfigOp,
        current: Option<&str>,
        operand: &str,
    ) -> Result<Arc<str>, ApiError> {
        let known = match key.resource_type {
            ResourceType::Topic => topic_key(name),
            ResourceType::Group => group_key(name),
            _ => node_key(name),
        };
        let Some(known) = known.filter(|k| k.kind == Kind::List) else {
            let message = format!("Can't {} to key {name} because its type is not LIST.", op.name());
            return Err(ApiError::new(ErrorCode::INVALID_CONFIG, message));
        };
        // An unset list starts from its default, which for a topic is the server synonym if that is
        // configured.
        let given = known.server_synonym.and_then(|s| config.given.get(s)).map(String::as_str);
        let start = current.or(given).or(known.default).unwrap_or("");
        let mut elements: Vec<&str> = start.split(',').filter(|e| !e.is_empty()).collect();
        for element in operand.split(',') {
            let index = elements.iter().position(|e| *e == element);
            match (op, index) {
                (ConfigOp::Append, None) => elements.push(element),
                (ConfigOp::Subtract, Some(index)) => drop(elements.remove(index)),
                _ => {}
            }
        }
        Ok(Arc::from(elements.join(",")))
    }

    fn check_min_isr(&self, key: &ConfigKey, name: &str, new: Option<&str>) -> Result<(), ApiError> {
        let applies = name == MIN_INSYNC_REPLICAS && key.resource_type == ResourceType::Broker;
        if !applies || !self.image.features.elr_enabled() {
            return Ok(());
        }
        if !key.name.is_empty() {
            let message = "Broker-level min.insync.replicas cannot be altered while ELR is enabled.";
            return Err(ApiError::new(ErrorCode::INVALID_CONFIG, message));
        }
        if new.is_none() {
            let message = "Cluster-level min.insync.replicas cannot be removed while ELR is enabled.";
            return Err(ApiError::new(ErrorCode::INVALID_CONFIG, message));
        }
        Ok(())
    }

    /// Validates a resource's name and its settings after the change.
    fn validate_resource(
        &self,
        config: &NodeConfig,
        key: &ConfigKey,
        after: &SortedMap<&str, Arc<str>>,
        ops: &[Op<'_>],
    ) -> Result<(), ApiError> {
        let invalid_request = |message: &str| Err(ApiError::new(ErrorCode::INVALID_REQUEST, message));
        match key.resource_type {
            ResourceType::Topic if key.name.is_empty() => {
                invalid_request("Default topic resources are not allowed.")
            }
            ResourceType::Topic => {
                validate_topic_name(&key.name)?;
                // Report unknown settings first, because Kafka checks names before values.
                let known_first = |&(name, _): &(&&str, _)| topic_key(name).is_some();
                let mut all: Vec<_> = after.iter().collect();
                all.sort_by_key(known_first);
                for (name, value) in all {
                    validate_topic(name, value)
                        .map_err(|reason| ApiError::new(ErrorCode::INVALID_CONFIG, reason))?;
                }
                let after = after.iter().map(|(&name, value)| (name.into(), value.clone())).collect();
                validate_topic_values(config, &after)
                    .map_err(|reason| ApiError::new(ErrorCode::INVALID_CONFIG, reason))
            }
            ResourceType::Broker => {
                if !key.name.is_empty() {
                    match key.name.parse::<i32>() {
                        Err(_) => return invalid_request("Unable to parse broker name as a base 10 number."),
                        Ok(id) if id < 0 => return invalid_request("Invalid negative broker ID."),
                        Ok(_) => {}
                    }
                }
                for &(name, op, value) in ops {
                    let value = value.filter(|_| op == ConfigOp::Set);
                    let checked = validate_broker_override(name, value, !key.name.is_empty());
                    checked.map_err(|reason| ApiError::new(ErrorCode::INVALID_REQUEST, reason))?;
                }
                refuse_unsupported(after, ops, |name, value| override_refusal(config, name, value))
            }
            ResourceType::ClientMetrics | ResourceType::Group if key.name.is_empty() => {
                invalid_request(match key.resource_type {
                    ResourceType::Group => "Default group resources are not allowed.",
                    _ => "Subscription name can't be empty",
                })
            }
            ResourceType::Group => {
                let all = after.iter().map(|(&name, value)| (name.into(), value.clone())).collect();
                validate_group(config, &all)
                    .map_err(|reason| ApiError::new(ErrorCode::INVALID_CONFIG, reason))?;
                refuse_unsupported(after, ops, |name, value| {
                    no_effect_reason(ResourceType::Group, name, value)
                })
            }
            ResourceType::ClientMetrics => Ok(()),
            ResourceType::BrokerLogger => invalid_request("Unknown resource type BROKER_LOGGER"),
        }
    }

    fn check_resource_exists(&self, key: &ConfigKey) -> Result<(), ApiError> {
        match key.resource_type {
            ResourceType::Broker if !key.name.is_empty() => {
                let id: i32 = key.name.parse().expect("the broker resource name was validated as a number");
                if self.image.broker(id).is_some() || self.image.controllers.contains_key(&id) {
                    return Ok(());
                }
                let message = format!("No node with id {id} found.");
                Err(ApiError::new(ErrorCode::BROKER_ID_NOT_REGISTERED, message))
            }
            ResourceType::Topic if self.image.topics.id_of(&key.name).is_none() => {
                let message = format!("The topic '{}' does not exist.", key.name);
                Err(ApiError::new(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, message))
            }
            _ => Ok(()),
        }
    }

    /// Adds a `ClearElrRecord` for each change of `min.insync.replicas` among the records.
    pub fn add_clear_elr_records(&self, records: &mut Vec<MetadataRecord>) {
        if !self.image.features.elr_enabled() {
            return;
        }
        let clear = |record: &MetadataRecord| match record {
            MetadataRecord::Config(config) if config.name == MIN_INSYNC_REPLICAS => {
                let is_topic = config.resource_type == ResourceType::Topic.id();
                let topic_name = if is_topic { config.resource_name.clone() } else { String::new() };
                Some(MetadataRecord::from(ClearElrRecord { topic_name }))
            }
            _ => None,
        };
        let more: Vec<MetadataRecord> = records.iter().filter_map(clear).collect();
        records.extend(more);
    }

    /// Returns the records that must precede enabling eligible leader replicas: they set a cluster-wide
    /// `min.insync.replicas` and remove per-broker values.
    pub fn elr_safety_records(&self, config: &NodeConfig) -> Vec<MetadataRecord> {
        let configs = &self.image.configs;
        let record = |resource: &str, value: Option<String>| {
            MetadataRecord::from(ConfigRecord {
                resource_type: ResourceType::Broker.id(),
                resource_name: resource.to_string(),
                name: MIN_INSYNC_REPLICAS.to_string(),
                value,
            })
        };
        let mut records = Vec::new();
        if configs.value(ResourceType::Broker, "", MIN_INSYNC_REPLICAS).is_none() {
            let given = config.node_value(crate::config::Dynamic::default(), MIN_INSYNC_REPLICAS);
            records.push(record("", Some(given.unwrap_or("1").to_string())));
        }
        let brokers = configs.resources().filter(|(t, name)| *t == ResourceType::Broker && !name.is_empty());
        let set = brokers.filter(|(t, name)| configs.value(*t, name, MIN_INSYNC_REPLICAS).is_some());
        records.extend(set.map(|(_, name)| record(name, None)));
        records
    }
}

/// Fails if an operation leaves a value for which `refusal` has a reason. Values that Apache Kafka stored earlier do not
/// block other changes.
fn refuse_unsupported(
    after: &SortedMap<&str, Arc<str>>,
    ops: &[Op<'_>],
    refusal: impl Fn(&str, &str) -> Option<&'static str>,
) -> Result<(), ApiError> {
    match ops.iter().find_map(|&(name, ..)| Some((name, refusal(name, after.get(name)?)?))) {
        Some((name, reason)) => {
            let message = format!("{name} would have no effect in Highwater: {reason}.");
            Err(ApiError::new(ErrorCode::INVALID_CONFIG, message))
        }
        None => Ok(()),
    }
}

fn duplicates<'a>(keys: &[(i8, &'a str)]) -> SortedSet<(i8, &'a str)> {
    let mut seen = SortedSet::new();
    keys.iter().copied().filter(|key| !seen.insert(*key)).collect()
}

fn resource_key(id: (i8, &str), duplicates: &SortedSet<(i8, &str)>) -> Result<ConfigKey, ApiError> {
    let Some(resource_type) = ResourceType::from_id(id.0) else {
        let message = format!("Unknown resource type {}.", id.0);
        return Err(ApiError::new(ErrorCode::UNSUPPORTED_VERSION, message));
    };
    if duplicates.contains(&id) {
        return Err(ApiError::new(ErrorCode::INVALID_REQUEST, "Duplicate resource."));
    }
    Ok(ConfigKey { resource_type, name: Arc::from(id.1) })
}

fn unknown_op(id: i8) -> ApiError {
    ApiError::new(ErrorCode::INVALID_REQUEST, format!("Unknown operation type {id}."))
}
