//! AlterClientQuotas (49, KIP-546). Follows `ClientQuotaControlManager`.
//!
//! This module only stores quotas; [`crate::quota`] enforces them.

use alloc::format;
use alloc::string::ToString;
use alloc::sync::Arc;
use alloc::vec::Vec;
use wire::ErrorCode;
use wire::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use wire::messages::*;
use wire::records::client_quota_record;
use wire::records::{ClientQuotaRecord, MetadataRecord};
use wire::sorted::SortedMap;

use super::ControllerResult;
use super::state::State;
use crate::error::response::response_entry;
use crate::error::{ApiError, code_and_message};
use crate::metadata::QuotaEntity;

/// Numeric type of a quota's value.
#[derive(Clone, Copy)]
enum ValueType {
    Double,
    Long,
    Int,
}

fn invalid(message: impl Into<alloc::string::String>) -> ApiError {
    ApiError::new(ErrorCode::INVALID_REQUEST, message)
}

impl State {
    /// AlterClientQuotas (49). Each entity succeeds or fails independently.
    pub fn alter_client_quotas(&mut self, request: &AlterClientQuotasRequest<'_>) -> ControllerResult {
        let mut records: Vec<MetadataRecord> = Vec::new();
        let mut response = AlterClientQuotasResponse::default();
        for entry in &request.entries {
            let before = records.len();
            let result = self.alter_entity_quotas(entry, &mut records);
            if result.is_err() {
                records.truncate(before);
            }
            let (error_code, error_message) = code_and_message(&result);
            let mut result_entry = response_entry(entry);
            (result_entry.error_code, result_entry.error_message) = (error_code, error_message);
            response.entries.push(result_entry);
        }
        if request.validate_only {
            records.clear();
        }
        ControllerResult::new(records, AnyResponse::AlterClientQuotas(response))
    }

    fn alter_entity_quotas(
        &self,
        entry: &EntryData<'_>,
        records: &mut Vec<MetadataRecord>,
    ) -> Result<(), ApiError> {
        let (entity, keys) = parse_entity(&entry.entity)?;
        let none = SortedMap::new();
        let current = self.image.client_quotas.entities.get(&entity).unwrap_or(&none);
        for op in &entry.ops {
            let value_type = keys.iter().find(|(key, _)| *key == op.key);
            let Some((_, value_type)) = value_type else {
                return Err(invalid(format!("Invalid configuration key {}", op.key)));
            };
            if op.remove {
                if current.contains_key(&*op.key) {
                    records.push(record(&entity, op).into());
                }
                continue;
            }
            check_value(op, *value_type)?;
            if current.get(&*op.key) != Some(&op.value.to_bits()) {
                records.push(record(&entity, op).into());
            }
        }
        Ok(())
    }
}

/// Quota names with their value types.
type Keys = &'static [(&'static str, ValueType)];

/// Validates an entity and returns it with the quotas that it may have.
fn parse_entity(parts: &[EntityData<'_>]) -> Result<(QuotaEntity, Keys), ApiError> {
    const CLIENT: Keys = &[
        ("producer_byte_rate", ValueType::Long),
        ("consumer_byte_rate", ValueType::Long),
        ("request_percentage", ValueType::Double),
        ("controller_mutation_rate", ValueType::Double),
    ];
    const IP: Keys = &[("connection_creation_rate", ValueType::Int)];
    if parts.is_empty() {
        return Err(invalid("Invalid empty client quota entity"));
    }
    let mut entity = QuotaEntity::new();
    for part in parts {
        let kind = &*part.entity_type;
        if !matches!(kind, "user" | "client-id" | "ip") {
            return Err(invalid(format!("Unhandled client quota entity type: {kind}")));
        }
        if part.entity_name.as_deref() == Some("") {
            return Err(invalid(format!("Empty {kind} not supported")));
        }
        if entity.iter().any(|(other, _)| **other == *kind) {
            return Err(invalid(format!("Duplicate entity type: {kind}")));
        }
        entity.push((Arc::from(kind), part.entity_name.as_deref().map(Arc::from)));
    }
    entity.sort_by(Ord::cmp);
    let is_ip = entity.iter().any(|(kind, _)| &**kind == "ip");
    if is_ip && entity.len() > 1 {
        return Err(invalid(
            "Invalid quota entity combination, IP entity should not be combined with User or ClientId",
        ));
    }
    Ok((entity, if is_ip { IP } else { CLIENT }))
}

fn check_value(op: &OpData<'_>, value_type: ValueType) -> Result<(), ApiError> {
    let (key, value) = (&op.key, op.value);
    if value.is_nan() || value <= 0.0 {
        return Err(invalid(format!("Quota {key} must be greater than 0")));
    }
    let (truncated, bound, type_name) = match value_type {
        ValueType::Double => return Ok(()),
        ValueType::Long => (value as i64 as f64, i64::MAX as f64, "a Long"),
        ValueType::Int => (f64::from(value as i32), f64::from(i32::MAX), "an Integer"),
    };
    if value > bound {
        return Err(invalid(format!("Proposed value for {key} is too large for {type_name}.")));
    }
    if truncated != value {
        return Err(invalid(format!("{key} cannot be a fractional value.")));
    }
    Ok(())
}

fn record(entity: &QuotaEntity, op: &OpData<'_>) -> ClientQuotaRecord {
    let part = |(kind, name): &(Arc<str>, Option<Arc<str>>)| client_quota_record::EntityData {
        entity_type: kind.to_string(),
        entity_name: name.as_deref().map(ToString::to_string),
    };
    ClientQuotaRecord {
        entity: entity.iter().map(part).collect(),
        key: op.key.to_string(),
        value: if op.remove { 0.0 } else { op.value },
        remove: op.remove,
    }
}
