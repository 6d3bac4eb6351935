//! The context and the results of the check of one request.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::ToString;
use alloc::vec::Vec;

use wire::acl::{CLUSTER_NAME, Operation, ResourceType};
use wire::messages::{AnyRequest, AnyResponse};
use wire::{ApiKey, ErrorCode, Uuid};

use super::refusal;
use crate::access::Access;
use crate::config::NodeConfig;
use crate::ctx::Ctx;
use crate::denial::Denial;
use crate::error::ApiError;
use crate::event::Event;
use crate::metadata::MetadataImage;
use crate::net::{Changes, RequestToken};

/// Number of denials of one request that are reported.
const MAX_DENIALS: usize = 16;

/// The result of a check that does not refuse the whole request.
pub(super) enum Outcome {
    Allowed,
    /// The handler gets the request as the check has left it, and its response is changed.
    Amended(Changes),
    /// Nothing is left for the handler.
    Answered(Box<AnyResponse<'static>>),
}

impl Outcome {
    /// Filters the response and adds `denied`, the results of the items that were removed from the request.
    pub fn with_denied(denied: AnyResponse<'static>) -> Outcome {
        Outcome::Amended(Changes { denied: Some(Box::new(denied)), ..Changes::default() })
    }

    /// Only removes from the response what the principal may not see.
    pub fn filtered() -> Outcome {
        Outcome::Amended(Changes::default())
    }
}

/// The reason why a whole request fails.
#[derive(Clone, Copy)]
pub(super) enum Refusal {
    Error(ErrorCode),
    /// The principal lacks this operation on the cluster.
    Cluster(Operation),
}

impl Refusal {
    /// Returns the error with the message that Kafka gives it in the responses of this API.
    pub fn to_error(self, api: ApiKey, access: &Access, listener: &str) -> ApiError {
        use ApiKey::*;
        let code = match self {
            Refusal::Error(code) => code,
            Refusal::Cluster(_) => ErrorCode::CLUSTER_AUTHORIZATION_FAILED,
        };
        match (self, api) {
            (
                _,
                DescribeQuorum | AddRaftVoter | RemoveRaftVoter | ControllerRegistration | AlterClientQuotas,
            ) => ApiError::with_default_message(code),
            (Refusal::Error(_), _) | (_, DescribeClientQuotas | DescribeUserScramCredentials) => {
                ApiError::without_message(code)
            }
            // Kafka prints a Java object between the parentheses.
            (Refusal::Cluster(operation), _) => {
                let principal = &access.requester.principal;
                let request =
                    format!("Request(principal={principal}, listenerName=ListenerName({listener}))");
                ApiError::new(code, format!("Request {request} needs {operation} permission."))
            }
        }
    }
}

pub(super) type CheckResult = Result<Outcome, Refusal>;

/// The check of one request. Its methods record denials, as Kafka logs them. Those of `access` do not: they are
/// for filters, and for rights that have an alternative.
pub(crate) struct Check<'a> {
    pub access: Access,
    pub image: &'a MetadataImage,
    pub config: &'a NodeConfig,
    pub version: i16,
    api: ApiKey,
    denials: Vec<Denial>,
}

impl<'a> Check<'a> {
    /// Returns `None` if the node has no authorizer.
    pub fn new<'c: 'a>(ctx: &Ctx<'c>, image: &'a MetadataImage, token: RequestToken) -> Option<Check<'a>> {
        let access = ctx.access(image, token)?;
        Some(Check {
            access,
            image,
            config: ctx.config,
            version: token.version,
            api: token.key,
            denials: Vec::new(),
        })
    }

    pub fn allows(&mut self, operation: Operation, kind: ResourceType, name: &str) -> bool {
        let Err(acl) = self.access.decide(operation, kind, name) else { return true };
        if self.denials.len() < MAX_DENIALS {
            self.denials.push(Denial {
                principal: self.access.requester.principal.clone(),
                host: self.access.requester.host.to_string(),
                operation,
                resource_type: kind,
                resource: name.into(),
                api: self.api,
                acl: acl.cloned(),
            });
        }
        false
    }

    pub fn allows_on_topic(&mut self, operation: Operation, name: &str) -> bool {
        self.allows(operation, ResourceType::Topic, name)
    }

    pub fn allows_on_cluster(&mut self, operation: Operation) -> bool {
        self.allows(operation, ResourceType::Cluster, CLUSTER_NAME)
    }

    /// Checks a topic that requests identify by id from version `ids_from` on. An unknown id passes, because the
    /// handler refuses it.
    pub(super) fn allows_on_topic_or_id(
        &mut self,
        operation: Operation,
        name: &str,
        id: Uuid,
        ids_from: i16,
    ) -> bool {
        if self.version < ids_from {
            return self.allows_on_topic(operation, name);
        }
        let image = self.image;
        image.topics.topic(id).is_none_or(|topic| self.allows_on_topic(operation, &topic.name))
    }

    /// Refuses the request unless the operation is allowed.
    pub(super) fn require(
        &mut self,
        operation: Operation,
        kind: ResourceType,
        name: &str,
    ) -> Result<(), Refusal> {
        if self.allows(operation, kind, name) { Ok(()) } else { Err(Refusal::Error(denial_code(kind))) }
    }

    pub(super) fn require_on_cluster(&mut self, operation: Operation) -> Result<(), Refusal> {
        if self.allows_on_cluster(operation) { Ok(()) } else { Err(Refusal::Cluster(operation)) }
    }

    /// Returns the response in which all items of `denied` fail, since their resources of type `kind` are denied.
    pub(super) fn refuse_items(&self, denied: &AnyRequest<'_>, kind: ResourceType) -> AnyResponse<'static> {
        refusal::response(denied, self.version, &ApiError::without_message(denial_code(kind)))
    }

    /// Reports the denials.
    pub fn finish(self, ctx: &mut Ctx<'_>) -> Access {
        for denial in self.denials {
            if ctx.net.denial_log().insert(self.access.acls.version(), &denial) {
                ctx.event(|| Event::AuthorizationDenied(Box::new(denial)));
            }
        }
        self.access
    }
}

/// Returns the error for a denied resource of this type.
pub(super) fn denial_code(kind: ResourceType) -> ErrorCode {
    match kind {
        ResourceType::Topic => ErrorCode::TOPIC_AUTHORIZATION_FAILED,
        ResourceType::Group => ErrorCode::GROUP_AUTHORIZATION_FAILED,
        ResourceType::TransactionalId => ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
        _ => ErrorCode::CLUSTER_AUTHORIZATION_FAILED,
    }
}

/// Removes and returns the items that are not allowed.
pub(super) fn take_denied<T>(items: &mut Vec<T>, mut is_allowed: impl FnMut(&T) -> bool) -> Vec<T> {
    items.extract_if(.., |item| !is_allowed(item)).collect()
}

/// Returns a test for keys that occur more than once. Handlers refuse such items, and Kafka does so before it checks
/// any rights.
pub(super) fn repeated<K: Ord>(mut keys: Vec<K>) -> impl Fn(&K) -> bool {
    keys.sort_unstable();
    move |key| keys.get(keys.partition_point(|other| other < key) + 1) == Some(key)
}

/// Removes from the list `$request.$items` those for which `$is_allowed` is false, and evaluates to the outcome in
/// which they fail as resources of type `$kind`. With `filtered`, the response is filtered even if all are allowed.
macro_rules! check_each {
    ($check:ident, $kind:ident, $api:ident($type:ident { $items:ident } = $request:ident), $is_allowed:expr) => {
        check_each!($check, $kind, $api($type { $items } = $request), $is_allowed, Outcome::Allowed)
    };
    ($check:ident, $kind:ident, $api:ident($type:ident { $items:ident } = $request:ident), $is_allowed:expr, filtered) => {
        check_each!($check, $kind, $api($type { $items } = $request), $is_allowed, Outcome::filtered())
    };
    ($check:ident, $kind:ident, $api:ident($type:ident { $items:ident } = $request:ident), $is_allowed:expr, $otherwise:expr) => {{
        let $items = super::check::take_denied(&mut $request.$items, $is_allowed);
        if $items.is_empty() {
            $otherwise
        } else {
            #[allow(clippy::needless_update, reason = "some requests have no other field")]
            let denied = AnyRequest::$api($type { $items, ..Default::default() });
            let denied = $check.refuse_items(&denied, ResourceType::$kind);
            match $request.$items.is_empty() {
                true => Outcome::Answered(alloc::boxed::Box::new(denied)),
                false => Outcome::with_denied(denied),
            }
        }
    }};
}
pub(super) use check_each;
