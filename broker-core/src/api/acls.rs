//! DescribeAcls (29), and the validation that it shares with CreateAcls and DeleteAcls (`AclApis`).

use alloc::vec::Vec;

use wire::acl::{AclBinding, AclFilter, Operation, PatternType, Permission, ResourceType};
use wire::messages::describe_acls_response::{AclDescription, DescribeAclsResource};
use wire::messages::{AnyRequest, DescribeAclsRequest, DescribeAclsResponse};

use crate::metadata::MetadataImage;

/// Builds an [`AclFilter`] from a DescribeAcls request or a filter of DeleteAcls, which have the same fields.
macro_rules! filter_of {
    ($filter:expr) => {
        wire::acl::AclFilter {
            resource_type: wire::acl::ResourceType::from_code($filter.resource_type_filter),
            name: $filter.resource_name_filter.as_deref().map(Into::into),
            pattern_type: wire::acl::PatternType::from_code($filter.pattern_type_filter),
            principal: $filter.principal_filter.as_deref().map(Into::into),
            host: $filter.host_filter.as_deref().map(Into::into),
            operation: wire::acl::Operation::from_code($filter.operation),
            permission: wire::acl::Permission::from_code($filter.permission_type),
        }
    };
}
pub(crate) use filter_of;

/// Returns true if a request has the code for UNKNOWN. Kafka fails to parse it, and closes the connection.
pub fn has_unknown_elements(request: &AnyRequest<'_>) -> bool {
    let is_unknown = |kind: i8, pattern: i8, operation: i8, permission: i8| {
        kind == ResourceType::Unknown.code()
            || pattern == PatternType::Unknown.code()
            || operation == Operation::Unknown.code()
            || permission == Permission::Unknown.code()
    };
    match request {
        AnyRequest::DescribeAcls(f) => {
            is_unknown(f.resource_type_filter, f.pattern_type_filter, f.operation, f.permission_type)
        }
        AnyRequest::DeleteAcls(request) => (request.filters.iter()).any(|f| {
            is_unknown(f.resource_type_filter, f.pattern_type_filter, f.operation, f.permission_type)
        }),
        AnyRequest::CreateAcls(request) => (request.creations.iter())
            .any(|c| is_unknown(c.resource_type, c.resource_pattern_type, c.operation, c.permission_type)),
        _ => false,
    }
}

/// Lists the ACLs that match the request's filter, grouped by pattern.
pub fn describe<'a>(image: &'a MetadataImage, request: &DescribeAclsRequest<'_>) -> DescribeAclsResponse<'a> {
    let filter: AclFilter = filter_of!(request);
    let found = image.security.acls.select(|acl| filter.matches(acl));
    let mut found: Vec<&AclBinding> = found.into_iter().map(|(_, acl)| acl).collect();
    found.sort_unstable();
    let description = |acl: &&'a AclBinding| AclDescription {
        principal: acl.entry.principal.as_str().into(),
        host: acl.entry.host.as_str().into(),
        operation: acl.entry.operation.code(),
        permission_type: acl.entry.permission.code(),
    };
    let resources = found.chunk_by(|a, b| a.pattern == b.pattern).map(|acls| DescribeAclsResource {
        resource_type: acls[0].pattern.resource_type.code(),
        resource_name: acls[0].pattern.name.as_str().into(),
        pattern_type: acls[0].pattern.pattern_type.code(),
        acls: acls.iter().map(description).collect(),
    });
    DescribeAclsResponse { resources: resources.collect(), ..Default::default() }
}
