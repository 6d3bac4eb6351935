//! Denied operations, as `kafka.authorizer.logger` reports them.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use wire::ApiKey;
use wire::acl::{AclBinding, Operation, ResourceType};

use crate::Principal;

/// Number of denials that a node remembers. A client can name any number of resources.
const REMEMBERED: usize = 256;

/// An operation that a principal was denied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Denial {
    pub principal: Principal,
    pub host: String,
    pub operation: Operation,
    pub resource_type: ResourceType,
    pub resource: String,
    pub api: ApiKey,
    /// The ACL that denies the operation, or `None` if no ACL allows it.
    pub acl: Option<AclBinding>,
}

impl fmt::Display for Denial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Denial { principal, host, resource, api, .. } = self;
        let (operation, kind) = (self.operation.pascal_name(), self.resource_type.pascal_name());
        write!(f, "{principal} is denied {operation} on {kind}:{resource} ({api} from {host}): ")?;
        match &self.acl {
            Some(AclBinding { pattern, entry }) => write!(
                f,
                "an ACL denies {} to {} on {kind}:{}:{}",
                entry.operation.pascal_name(),
                entry.principal,
                pattern.pattern_type,
                pattern.name
            ),
            None => f.write_str("no ACL allows it"),
        }
    }
}

/// The denials that were reported since the ACLs last changed. Clients and followers repeat a denied request
/// for as long as they run, and each repetition would otherwise be an event.
#[derive(Clone, Debug, Default)]
pub struct DenialLog {
    acl_version: i64,
    reported: Vec<Denial>,
}

impl DenialLog {
    /// Records a denial. Returns false if it has been reported.
    pub fn insert(&mut self, acl_version: i64, denial: &Denial) -> bool {
        if core::mem::replace(&mut self.acl_version, acl_version) != acl_version {
            self.reported.clear();
        }
        if self.reported.contains(denial) {
            return false;
        }
        if self.reported.len() == REMEMBERED {
            self.reported.clear();
        }
        self.reported.push(denial.clone());
        true
    }
}
