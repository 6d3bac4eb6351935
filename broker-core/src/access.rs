//! Decides what one principal may do (`StandardAuthorizerData`).

use alloc::sync::Arc;
use alloc::vec::Vec;

use wire::acl::{
    AclBinding, AclEntry, CLUSTER_NAME, Operation, PatternType, Permission, ResourceType, WILDCARD,
};

use crate::Requester;
use crate::config::AuthorizerConfig;
use crate::metadata::AclImage;

/// The principal of an ACL that applies to everybody.
const EVERYBODY: &str = "User:*";

/// Authorized operations were not requested or are unknown.
pub const NO_OPERATIONS: i32 = i32::MIN;

/// The rights of the sender of a request, under the ACLs of the moment at which it was created.
#[derive(Clone, Debug)]
pub struct Access {
    config: Arc<AuthorizerConfig>,
    pub acls: AclImage,
    pub requester: Requester,
}

impl Access {
    pub fn new(config: Arc<AuthorizerConfig>, acls: AclImage, requester: Requester) -> Access {
        Access { config, acls, requester }
    }

    pub fn allows(&self, operation: Operation, kind: ResourceType, name: &str) -> bool {
        self.decide(operation, kind, name).is_ok()
    }

    pub fn allows_on_cluster(&self, operation: Operation) -> bool {
        self.allows(operation, ResourceType::Cluster, CLUSTER_NAME)
    }

    /// Returns an error if the operation is denied, with the ACL that denies it if there is one.
    pub fn decide<'a>(
        &'a self,
        operation: Operation,
        kind: ResourceType,
        name: &'a str,
    ) -> Result<(), Option<&'a AclBinding>> {
        if self.config.is_super_user(&self.requester.principal) {
            return Ok(());
        }
        let (mut has_acls, mut allowed) = (false, false);
        for acl in self.acls.covering(kind, name) {
            has_acls = true;
            let entry = &acl.entry;
            match entry.permission {
                Permission::Deny if is_named(entry, operation) && self.is_subject_of(entry) => {
                    return Err(Some(acl));
                }
                Permission::Allow if !allowed => {
                    allowed = (is_named(entry, operation) || implies(entry.operation, operation))
                        && self.is_subject_of(entry);
                }
                _ => {}
            }
        }
        if allowed || (!has_acls && self.config.allow_if_no_acl) { Ok(()) } else { Err(None) }
    }

    /// Returns the allowed operations as the bit field of Kafka's `AuthorizedOperations`.
    pub fn operations(&self, kind: ResourceType, name: &str) -> i32 {
        let allowed = kind.operations().iter().filter(|operation| self.allows(**operation, kind, name));
        allowed.fold(0, |bits, operation| bits | (1 << operation.code()))
    }

    /// Returns true if the operation is allowed on at least one resource of a type, whether it exists or not
    /// (`Authorizer.authorizeByResourceType`).
    pub fn allows_on_any(&self, operation: Operation, kind: ResourceType) -> bool {
        // Kafka tries this name first, which covers super users and `allow.everyone.if.no.acl.found`.
        if self.allows(operation, kind, "hardcode") {
            return true;
        }
        let own = self.acls.select(|acl| {
            acl.pattern.resource_type == kind
                && is_named(&acl.entry, operation)
                && self.is_subject_of(&acl.entry)
        });
        let (denied, allowed): (Vec<_>, Vec<_>) =
            own.into_iter().map(|(_, acl)| acl).partition(|acl| acl.entry.permission == Permission::Deny);
        let is_wildcard = |acl: &AclBinding| {
            acl.pattern.pattern_type == PatternType::Literal && acl.pattern.name == WILDCARD
        };
        let cancels = |deny: &AclBinding, allow: &AclBinding| match deny.pattern.pattern_type {
            PatternType::Prefixed => {
                !is_wildcard(allow) && allow.pattern.name.starts_with(&deny.pattern.name)
            }
            _ => is_wildcard(deny) || deny.pattern == allow.pattern,
        };
        allowed.iter().any(|allow| !denied.iter().any(|deny| cancels(deny, allow)))
    }

    fn is_subject_of(&self, entry: &AclEntry) -> bool {
        (entry.principal == self.requester.principal.as_str() || entry.principal == EVERYBODY)
            && (entry.host == WILDCARD || *entry.host == *self.requester.host)
    }
}

fn is_named(entry: &AclEntry, operation: Operation) -> bool {
    entry.operation == operation || entry.operation == Operation::All
}

/// Returns true if allowing `allowed` also allows `wanted`. Denying an operation denies no other.
fn implies(allowed: Operation, wanted: Operation) -> bool {
    use Operation::*;
    matches!((allowed, wanted), (Read | Write | Delete | Alter, Describe) | (AlterConfigs, DescribeConfigs))
}

#[cfg(test)]
mod tests {
    use wire::Uuid;
    use wire::acl::ResourcePattern;

    use super::*;
    use crate::Principal;

    /// Returns alice's access from 10.0.0.7. An ACL is `Allow User:alice * Read Literal orders`.
    fn access(allow_if_no_acl: bool, lines: &[&str]) -> Access {
        let mut acls = AclImage::default();
        for (index, line) in lines.iter().enumerate() {
            let words: Vec<&str> = line.split(' ').collect();
            let pattern = ResourcePattern {
                resource_type: ResourceType::Topic,
                name: words[5].into(),
                pattern_type: PatternType::from_pascal_name(words[4]).unwrap(),
            };
            let entry = AclEntry {
                principal: words[1].into(),
                host: words[2].into(),
                operation: Operation::from_pascal_name(words[3]).unwrap(),
                permission: Permission::from_pascal_name(words[0]).unwrap(),
            };
            acls.insert(Uuid([index as u8; 16]), AclBinding { pattern, entry }, 0);
        }
        let config = Arc::new(AuthorizerConfig { super_users: Vec::new(), allow_if_no_acl });
        let requester = Requester { principal: Principal::user("alice"), host: "10.0.0.7".into() };
        Access { config, acls, requester }
    }

    #[test]
    fn decisions_follow_kafkas_rules() {
        use Operation::*;
        let table: &[(&[&str], Operation, bool)] = &[
            (&[], Read, false),
            (&["Allow User:alice * Read Literal pay-é"], Read, true),
            (&["Allow User:alice * Read Literal pay-é"], Describe, true),
            (&["Allow User:alice * Read Literal pay-é"], Write, false),
            (&["Allow User:alice * Create Literal pay-é"], Describe, false),
            (&["Allow User:alice * AlterConfigs Literal pay-é"], DescribeConfigs, true),
            (&["Allow User:alice * Read Literal pay-"], Read, false),
            (&["Allow User:alice * Read Prefixed pay-"], Read, true),
            (&["Allow User:alice * Read Prefixed pay-é"], Read, true),
            (&["Allow User:alice * Read Prefixed pay-e"], Read, false),
            (&["Allow User:alice * Read Prefixed *"], Read, false),
            (&["Allow User:* * All Literal *"], Delete, true),
            (&["Allow User:bob * All Literal *"], Read, false),
            (&["Allow Group:alice * All Literal *"], Read, false),
            (&["Allow User:alice 10.0.0.7 Read Literal *"], Read, true),
            (&["Allow User:alice 10.0.0.8 Read Literal *"], Read, false),
            (&["Allow User:alice * All Literal pay-é", "Deny User:* * Read Prefixed p"], Read, false),
            (&["Allow User:alice * Read Literal *", "Deny User:alice * Read Literal *"], Describe, true),
            (&["Allow User:alice * Read Literal *", "Deny User:alice * All Literal *"], Describe, false),
        ];
        for (acls, operation, expected) in table {
            let allowed = access(false, acls).allows(*operation, ResourceType::Topic, "pay-é");
            assert_eq!(allowed, *expected, "{operation} with {acls:?}");
        }
    }

    #[test]
    fn first_acl_of_a_resource_ends_access_for_everybody() {
        let access = access(true, &["Deny User:bob * Delete Prefixed pay"]);
        assert!(access.allows(Operation::Read, ResourceType::Topic, "orders"));
        assert!(access.allows(Operation::Read, ResourceType::Group, "payments"));
        assert!(!access.allows(Operation::Read, ResourceType::Topic, "payments"));
    }

    #[test]
    fn write_on_any_topic_needs_an_allow_that_no_deny_cancels() {
        let table: &[(&[&str], bool)] = &[
            (&["Allow User:alice * Read Literal a"], false),
            (&["Allow User:alice * Write Literal a"], true),
            (&["Allow User:alice * Write Literal a", "Deny User:alice * Write Literal a"], false),
            (&["Allow User:alice * Write Prefixed a", "Deny User:alice * Write Literal a"], true),
            (&["Allow User:alice * Write Prefixed ab", "Deny User:alice * All Prefixed a"], false),
            (&["Allow User:alice * Write Literal *", "Deny User:alice * Write Prefixed h"], true),
            (&["Allow User:alice * Write Literal a", "Deny User:* * Write Literal *"], false),
        ];
        for (acls, expected) in table {
            assert_eq!(
                access(false, acls).allows_on_any(Operation::Write, ResourceType::Topic),
                *expected,
                "{acls:?}"
            );
        }
    }
}
