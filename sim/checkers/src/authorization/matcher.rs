//! Kafka's rules for matching ACLs, as a scan of all of them. It shares no code with the index of the nodes.

use broker_core::config::AuthorizerConfig;
use broker_core::io::Listener;
use broker_core::metadata::AclImage;
use broker_core::node::Node;
use wire::acl::{AclBinding, Operation, PatternType, Permission};
use wire::sans_io::ConnId;

use super::needs::{Need, Right};

/// The sender of a request, with the settings of the node that received it.
pub(super) struct Subject<'a> {
    pub principal: &'a str,
    pub host: &'a str,
    config: &'a AuthorizerConfig,
}

impl<'a> Subject<'a> {
    /// Returns `None` unless this is an open inbound connection.
    pub fn of(node: &'a Node, conn: ConnId) -> Option<(Listener, Subject<'a>)> {
        let (listener, requester) = node.requester(conn)?;
        let config = node.config().authorizer.as_deref()?;
        Some((listener, Subject { principal: requester.principal.as_str(), host: &requester.host, config }))
    }

    pub(crate) fn is_super_user(&self) -> bool {
        self.config.super_users.iter().any(|user| user == self.principal)
    }

    pub fn has(&self, acls: &AclImage, need: &Need) -> bool {
        self.is_super_user() || need.any_of.iter().any(|right| self.has_right(acls, right))
    }

    fn has_right(&self, acls: &AclImage, right: &Right) -> bool {
        let applicable = acls.select(|acl| {
            let name = acl.pattern.name.as_str();
            acl.pattern.resource_type == right.kind
                && right.name.as_deref().is_none_or(|resource| match acl.pattern.pattern_type {
                    PatternType::Prefixed => resource.starts_with(name),
                    _ => name == resource || name == "*",
                })
        });
        let says = |permission: Permission, operations: &[Operation]| {
            applicable.iter().any(|(_, acl)| {
                acl.entry.permission == permission
                    && operations.contains(&acl.entry.operation)
                    && self.is_meant_by(acl)
            })
        };
        let named = [Operation::All, right.operation];
        let implying: &[Operation] = match right.operation {
            Operation::Describe => &[Operation::Read, Operation::Write, Operation::Delete, Operation::Alter],
            Operation::DescribeConfigs => &[Operation::AlterConfigs],
            _ => &[],
        };
        let is_allowed = says(Permission::Allow, &named) || says(Permission::Allow, implying);
        match right.name {
            // A Deny for one resource says nothing about the others.
            None => is_allowed || self.config.allow_if_no_acl,
            Some(_) if applicable.is_empty() => self.config.allow_if_no_acl,
            Some(_) => is_allowed && !says(Permission::Deny, &named),
        }
    }

    fn is_meant_by(&self, acl: &AclBinding) -> bool {
        [self.principal, "User:*"].contains(&acl.entry.principal.as_str())
            && [self.host, "*"].contains(&acl.entry.host.as_str())
    }
}
