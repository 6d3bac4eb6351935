//! Authorization by ACLs, as with Kafka's `StandardAuthorizer` (KIP-801).
//!
//! Requests are checked before their handlers run, by the row of their API in the table of `rules`. A check
//! refuses the whole request, or removes the denied topics and groups from it. In the second case it leaves an
//! `Amendment` with the connection, which adds their errors to the handler's response and hides what the
//! principal may not see. Handlers therefore know nothing of ACLs, with two exceptions:
//!
//! - Produce and Fetch of partitions bypass the general path. `replica::authorize` checks them, and caches its
//!   decisions until the ACLs change.
//! - The group coordinator resolves a regular expression only to topics that the member may describe.
//!
//! A node decides with the ACLs that it has applied, so a change reaches the brokers a moment after its commit.
//! A forwarded request is checked at the controller twice: the Envelope for the broker, and its content for the
//! client.

mod check;
mod configs;
mod groups;
pub mod refusal;
mod rules;
mod topics;
mod transactions;

use wire::messages::AnyRequest;
use wire::{DecodeError, ErrorCode, Reader, Rope, Writer};

pub(crate) use check::Check;
use check::{Outcome, Refusal};
use rules::Rule;

use crate::ctx::Ctx;
use crate::metadata::MetadataImage;
use crate::net::{Amendment, RequestToken};

/// What the node must do with a request after its check.
pub(crate) enum Verdict {
    Handle,
    /// Handle this body instead, from which the denied items have been removed.
    HandleReduced(Rope),
    /// Nothing: the response has been sent.
    Answered,
}

/// Checks a request. `body` is positioned after the header. Until `acls_loaded`, only super users are served.
pub(crate) fn authorize(
    ctx: &mut Ctx<'_>,
    image: &MetadataImage,
    acls_loaded: bool,
    token: RequestToken,
    body: &Reader<'_>,
) -> Result<Verdict, DecodeError> {
    let Some(config) = &ctx.config.authorizer else { return Ok(Verdict::Handle) };
    let rule = rules::rule(token.key, token.listener);
    if matches!(rule, Rule::Open | Rule::Forwarded | Rule::DataPath)
        || ctx.net.requester(token).is_some_and(|requester| config.is_super_user(&requester.principal))
    {
        return Ok(Verdict::Handle);
    }
    let Some(mut check) = Check::new(ctx, image, token) else { return Ok(Verdict::Handle) };
    if acls_loaded
        && let Rule::Cluster(operation) = rule
        && check.access.allows_on_cluster(operation)
    {
        return Ok(Verdict::Handle);
    }
    let mut request = AnyRequest::decode(token.key, token.version, &mut body.clone())?;
    let outcome = match rule {
        // Kafka's `AuthorizerNotReadyException` has no error code of its own.
        _ if !acls_loaded => Err(Refusal::Error(ErrorCode::UNKNOWN_SERVER_ERROR)),
        Rule::Cluster(operation) => check.require_on_cluster(operation).map(|()| Outcome::Allowed),
        Rule::Check(run) => run(&mut check, &mut request),
        Rule::Open | Rule::Forwarded | Rule::DataPath | Rule::NotServed => {
            unreachable!("{} has no check on this listener", token.key)
        }
    };
    let access = check.finish(ctx);
    let response = match outcome {
        Ok(Outcome::Allowed) => return Ok(Verdict::Handle),
        Ok(Outcome::Amended(changes)) => {
            ctx.net.amend_response(Amendment { token, access, changes });
            let mut writer = Writer::with_capacity(0);
            let body = request.encode(&mut writer, token.version).and_then(|()| writer.finish());
            return Ok(Verdict::HandleReduced(
                body.expect("a decoded request can be encoded in its version"),
            ));
        }
        Ok(Outcome::Answered(response)) => *response,
        Err(refusal) => {
            let error = refusal.to_error(token.key, &access, ctx.config.listener_name(token.listener));
            refusal::response(&request, token.version, &error)
        }
    };
    ctx.net.respond_any(ctx.out, token, &response);
    Ok(Verdict::Answered)
}
