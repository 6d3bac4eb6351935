//! The settings of the authorizer (`StandardAuthorizer.configure`).

use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::{ConfigError, ValidatedProps, conflict};
use crate::Principal;

/// The only supported value of `authorizer.class.name`.
pub const STANDARD_AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";

/// The settings of the authorizer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AuthorizerConfig {
    /// `super.users`, each as `User:admin`.
    pub super_users: Vec<String>,
    /// `allow.everyone.if.no.acl.found`.
    pub allow_if_no_acl: bool,
}

impl AuthorizerConfig {
    pub fn is_super_user(&self, principal: &Principal) -> bool {
        self.super_users.iter().any(|user| user == principal.as_str())
    }
}

impl ValidatedProps<'_> {
    /// An unknown class is an error, as in Kafka: a node that ignored it would allow everything.
    pub(super) fn authorizer(&self) -> Result<Option<Arc<AuthorizerConfig>>, ConfigError> {
        match self.text("authorizer.class.name").as_str() {
            "" => return Ok(None),
            STANDARD_AUTHORIZER => {}
            other => {
                let text =
                    format!("authorizer.class.name: {other} cannot be loaded: use {STANDARD_AUTHORIZER}");
                return Err(conflict(&["authorizer.class.name"], text));
            }
        }
        let users = self.text("super.users");
        let super_users: Vec<String> =
            users.split(';').map(str::trim).filter(|user| !user.is_empty()).map(String::from).collect();
        if let Some(user) = super_users.iter().find(|user| !user.contains(':')) {
            let text = format!(
                "super.users: expected a string in format principalType:principalName but got {user}"
            );
            return Err(conflict(&["super.users"], text));
        }
        let allow_if_no_acl = self.flag("allow.everyone.if.no.acl.found");
        Ok(Some(Arc::new(AuthorizerConfig { super_users, allow_if_no_acl })))
    }
}
