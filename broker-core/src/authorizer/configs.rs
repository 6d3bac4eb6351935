//! Checks of the requests about settings and about the cluster itself.

use alloc::vec::Vec;

use wire::ErrorCode;
use wire::acl::Operation::{self, Alter, AlterConfigs, DescribeConfigs};
use wire::acl::{CLUSTER_NAME, ResourceType};
use wire::messages::describe_configs_response::DescribeConfigsResult;
use wire::messages::*;

use super::check::{Check, CheckResult, Outcome, denial_code, repeated};
use crate::error::owned;
use crate::metadata;

/// Returns the error if the operation is denied on the settings of a resource. Handlers refuse unknown types.
fn denial(check: &mut Check<'_>, operation: Operation, resource_type: i8, name: &str) -> Option<ErrorCode> {
    let (kind, name) = match metadata::ResourceType::from_id(resource_type)? {
        metadata::ResourceType::Topic => (ResourceType::Topic, name),
        metadata::ResourceType::Group => (ResourceType::Group, name),
        _ => (ResourceType::Cluster, CLUSTER_NAME),
    };
    (!check.allows(operation, kind, name)).then(|| denial_code(kind))
}

pub(super) fn describe(check: &mut Check<'_>, request: &mut DescribeConfigsRequest<'_>) -> CheckResult {
    let mut results = Vec::new();
    request.resources.retain(|resource| {
        let error = denial(check, DescribeConfigs, resource.resource_type, &resource.resource_name);
        results.extend(error.map(|error| DescribeConfigsResult {
            error_code: error.0,
            error_message: Some(error.message().into()),
            resource_type: resource.resource_type,
            resource_name: owned(&resource.resource_name),
            configs: Vec::new(),
        }));
        error.is_none()
    });
    if results.is_empty() {
        return Ok(Outcome::Allowed);
    }
    Ok(Outcome::with_denied(AnyResponse::DescribeConfigs(DescribeConfigsResponse {
        results,
        ..Default::default()
    })))
}

/// Defines the check of AlterConfigs or IncrementalAlterConfigs, whose types differ only in name.
macro_rules! alter_check {
    ($name:ident, $request:ident, $api:ident($response:ident), $module:ident) => {
        pub(super) fn $name(check: &mut Check<'_>, request: &mut $request<'_>) -> CheckResult {
            let keys = request.resources.iter().map(|r| (r.resource_type, r.resource_name.clone()));
            let is_repeated = repeated(keys.collect());
            let mut responses = Vec::new();
            request.resources.retain(|resource| {
                let (resource_type, name) = (resource.resource_type, &resource.resource_name);
                if is_repeated(&(resource_type, name.clone())) {
                    return true;
                }
                let error = denial(check, AlterConfigs, resource_type, name);
                responses.extend(error.map(|error| $module::AlterConfigsResourceResponse {
                    error_code: error.0,
                    error_message: Some(error.message().into()),
                    resource_type,
                    resource_name: owned(name),
                }));
                error.is_none()
            });
            Ok(Outcome::with_denied(AnyResponse::$api($response { responses, ..Default::default() })))
        }
    };
}

alter_check!(alter, AlterConfigsRequest, AlterConfigs(AlterConfigsResponse), alter_configs_response);
alter_check!(
    alter_incrementally,
    IncrementalAlterConfigsRequest,
    IncrementalAlterConfigs(IncrementalAlterConfigsResponse),
    incremental_alter_configs_response
);

/// Everybody may list the brokers.
pub(super) fn describe_cluster(_: &mut Check<'_>, _: &mut DescribeClusterRequest) -> CheckResult {
    Ok(Outcome::filtered())
}

pub(super) fn describe_controllers(check: &mut Check<'_>, _: &mut DescribeClusterRequest) -> CheckResult {
    check.require_on_cluster(Alter).map(|()| Outcome::filtered())
}
