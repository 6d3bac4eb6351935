//! CreateAcls (30) and DeleteAcls (31). Follows `AclApis` and `AclControlManager`.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use wire::ErrorCode;
use wire::acl::{
    AclBinding, AclEntry, AclFilter, CLUSTER_NAME, Operation, PatternType, Permission, ResourcePattern,
    ResourceType,
};
use wire::messages::create_acls_request::AclCreation;
use wire::messages::create_acls_response::AclCreationResult;
use wire::messages::delete_acls_response::{DeleteAclsFilterResult, DeleteAclsMatchingAcl};
use wire::messages::{
    AnyResponse, CreateAclsRequest, CreateAclsResponse, DeleteAclsRequest, DeleteAclsResponse,
};
use wire::records::{MetadataRecord, RemoveAccessControlEntryRecord};

use super::ControllerResult;
use super::state::{Env, State};
use super::topics::{MAX_RECORDS_PER_USER_OP, check_record_limit};
use crate::api::acls::filter_of;
use crate::error::{ApiError, code_and_message, owned};
use crate::metadata::{AclImage, acl_to_record};

impl State {
    /// Each ACL succeeds or fails independently. One that exists succeeds without a record.
    pub fn create_acls(
        &self,
        env: &mut Env<'_>,
        request: &CreateAclsRequest<'_>,
    ) -> Result<ControllerResult, ApiError> {
        let mut records: Vec<MetadataRecord> = Vec::new();
        let mut added = AclImage::default();
        let mut results = Vec::new();
        for creation in &request.creations {
            let acl = acl_of(creation);
            let result = validate(&acl).map_err(invalid_request);
            // Past the limit the whole request fails.
            let has_room = records.len() <= MAX_RECORDS_PER_USER_OP;
            if result.is_ok() && has_room && !self.image.security.acls.contains(&acl) && !added.contains(&acl)
            {
                let id = env.random_uuid();
                records.push(acl_to_record(id, acl.clone()).into());
                added.insert(id, acl, env.next_offset);
            }
            let (error_code, error_message) = code_and_message(&result);
            results.push(AclCreationResult { error_code, error_message });
        }
        let response = CreateAclsResponse { results, ..Default::default() };
        Ok(ControllerResult::new(check_record_limit(records)?, AnyResponse::CreateAcls(response)))
    }

    /// An ACL that several filters match is reported for each, and removed once.
    pub fn delete_acls(&self, request: &DeleteAclsRequest<'_>) -> Result<ControllerResult, ApiError> {
        let mut removed = BTreeSet::new();
        let mut filter_results = Vec::new();
        for filter in &request.filters {
            let filter = filter_of!(filter);
            let result = validate_filter(&filter);
            let found = self.image.security.acls.select(|acl| result.is_ok() && filter.matches(acl));
            removed.extend(found.iter().map(|(id, _)| *id));
            if removed.len() > MAX_RECORDS_PER_USER_OP {
                let message = format!(
                    "Cannot remove more than {MAX_RECORDS_PER_USER_OP} acls in a single delete operation."
                );
                return Err(invalid_request(message));
            }
            let (error_code, error_message) = code_and_message(&result);
            let matching_acls = found.iter().map(|(_, acl)| matching_acl(acl)).collect();
            filter_results.push(DeleteAclsFilterResult { error_code, error_message, matching_acls });
        }
        let records = removed.into_iter().map(|id| RemoveAccessControlEntryRecord { id }.into()).collect();
        let response = DeleteAclsResponse { filter_results, ..Default::default() };
        Ok(ControllerResult::new(records, AnyResponse::DeleteAcls(response)))
    }
}

fn invalid_request(message: impl Into<String>) -> ApiError {
    ApiError::new(ErrorCode::INVALID_REQUEST, message)
}

fn acl_of(creation: &AclCreation<'_>) -> AclBinding {
    AclBinding {
        pattern: ResourcePattern {
            resource_type: ResourceType::from_code(creation.resource_type),
            name: (*creation.resource_name).into(),
            pattern_type: PatternType::from_code(creation.resource_pattern_type),
        },
        entry: AclEntry {
            principal: (*creation.principal).into(),
            host: (*creation.host).into(),
            operation: Operation::from_code(creation.operation),
            permission: Permission::from_code(creation.permission_type),
        },
    }
}

fn validate(AclBinding { pattern, entry }: &AclBinding) -> Result<(), String> {
    Err(if pattern.resource_type == ResourceType::Cluster && pattern.name != CLUSTER_NAME {
        format!("The only valid name for the CLUSTER resource is {CLUSTER_NAME}")
    } else if pattern.name.is_empty() {
        "Invalid empty resource name".into()
    } else if matches!(pattern.resource_type, ResourceType::Unknown | ResourceType::Any) {
        format!("Invalid resourceType {}", pattern.resource_type)
    } else if !matches!(pattern.pattern_type, PatternType::Literal | PatternType::Prefixed) {
        format!("Invalid patternType {}", pattern.pattern_type)
    } else if matches!(entry.operation, Operation::Unknown | Operation::Any) {
        format!("Invalid operation {}", entry.operation)
    } else if !matches!(entry.permission, Permission::Allow | Permission::Deny) {
        format!("Invalid permissionType {}", entry.permission)
    } else if !entry.principal.contains(':') {
        format!(
            "Could not parse principal from `{}` (no colon is present separating the principal type from the \
             principal name)",
            entry.principal
        )
    } else {
        return Ok(());
    })
}

fn validate_filter(filter: &AclFilter) -> Result<(), ApiError> {
    if filter.resource_type == ResourceType::Unknown || filter.pattern_type == PatternType::Unknown {
        return Err(invalid_request("Unknown patternFilter."));
    }
    if filter.operation == Operation::Unknown || filter.permission == Permission::Unknown {
        return Err(invalid_request("Unknown entryFilter."));
    }
    Ok(())
}

fn matching_acl(AclBinding { pattern, entry }: &AclBinding) -> DeleteAclsMatchingAcl<'static> {
    DeleteAclsMatchingAcl {
        error_code: ErrorCode::NONE.0,
        error_message: None,
        resource_type: pattern.resource_type.code(),
        resource_name: owned(&pattern.name),
        pattern_type: pattern.pattern_type.code(),
        principal: owned(&entry.principal),
        host: owned(&entry.host),
        operation: entry.operation.code(),
        permission_type: entry.permission.code(),
    }
}
