//! The APIs of ACLs, SASL, delegation tokens and SCRAM credentials, with the responses of a Kafka node that has
//! plaintext listeners and no authorizer (`AclApis`, `KafkaApis`, `ScramImage`).
//!
//! AlterUserScramCredentials changes the metadata, so the controller handles it.

use alloc::format;
use alloc::vec::Vec;

use wire::messages::describe_user_scram_credentials_response::{
    CredentialInfo, DescribeUserScramCredentialsResult,
};
use wire::messages::*;
use wire::sorted::SortedMap;
use wire::{ApiKey, ErrorCode};

use super::View;
use super::error::{ApiError, owned};

/// Returns true for the APIs of this module. None of them is forwarded.
pub fn handles(key: ApiKey) -> bool {
    key == ApiKey::DescribeUserScramCredentials || refusal(key).is_some()
}

/// Handles a request of an API for which [`handles`] is true.
pub fn handle(view: View<'_>, version: i16, request: &AnyRequest<'_>) -> AnyResponse<'static> {
    if let AnyRequest::DescribeUserScramCredentials(request) = request {
        return AnyResponse::DescribeUserScramCredentials(describe_credentials(view, request));
    }
    let response = refusal(request.key()).and_then(|(code, message)| {
        error_response(request, version, &ApiError { code, message: message.map(Into::into) })
    });
    response.expect("all other security APIs are refused")
}

/// Returns the error with which every request of an API fails.
fn refusal(key: ApiKey) -> Option<(ErrorCode, Option<&'static str>)> {
    Some(match key {
        ApiKey::DescribeAcls => {
            (ErrorCode::SECURITY_DISABLED, Some("No Authorizer is configured on the broker"))
        }
        ApiKey::CreateAcls | ApiKey::DeleteAcls => {
            (ErrorCode::SECURITY_DISABLED, Some("No Authorizer is configured."))
        }
        ApiKey::SaslHandshake => (ErrorCode::ILLEGAL_SASL_STATE, None),
        ApiKey::SaslAuthenticate => (
            ErrorCode::ILLEGAL_SASL_STATE,
            Some("SaslAuthenticate request received after successful authentication"),
        ),
        ApiKey::CreateDelegationToken
        | ApiKey::RenewDelegationToken
        | ApiKey::ExpireDelegationToken
        | ApiKey::DescribeDelegationToken => (ErrorCode::DELEGATION_TOKEN_REQUEST_NOT_ALLOWED, None),
        _ => return None,
    })
}

/// Builds the response to a request that failed entirely, or returns `None` if it is not of a security API.
pub(super) fn error_response(
    request: &AnyRequest<'_>,
    version: i16,
    error: &ApiError,
) -> Option<AnyResponse<'static>> {
    let (error_code, error_message) = (error.code.0, error.response_message());
    macro_rules! response {
        ($api:ident, $response:ident { $($fields:tt)* }) => {
            AnyResponse::$api($response { $($fields)*, ..Default::default() })
        };
    }
    Some(match request {
        AnyRequest::DescribeAcls(_) => {
            response!(DescribeAcls, DescribeAclsResponse { error_code, error_message })
        }
        AnyRequest::CreateAcls(r) => {
            let result = create_acls_response::AclCreationResult { error_code, error_message };
            response!(CreateAcls, CreateAclsResponse { results: alloc::vec![result; r.creations.len()] })
        }
        AnyRequest::DeleteAcls(r) => {
            let matching_acls = Vec::new();
            let result =
                delete_acls_response::DeleteAclsFilterResult { error_code, error_message, matching_acls };
            response!(DeleteAcls, DeleteAclsResponse { filter_results: alloc::vec![result; r.filters.len()] })
        }
        AnyRequest::SaslHandshake(_) => response!(SaslHandshake, SaslHandshakeResponse { error_code }),
        AnyRequest::SaslAuthenticate(_) => {
            response!(SaslAuthenticate, SaslAuthenticateResponse { error_code, error_message })
        }
        AnyRequest::CreateDelegationToken(r) => {
            AnyResponse::CreateDelegationToken(token_not_created(r, version, error_code))
        }
        AnyRequest::RenewDelegationToken(_) => {
            response!(
                RenewDelegationToken,
                RenewDelegationTokenResponse { error_code, expiry_timestamp_ms: -1 }
            )
        }
        AnyRequest::ExpireDelegationToken(_) => {
            response!(
                ExpireDelegationToken,
                ExpireDelegationTokenResponse { error_code, expiry_timestamp_ms: -1 }
            )
        }
        AnyRequest::DescribeDelegationToken(_) => {
            response!(DescribeDelegationToken, DescribeDelegationTokenResponse { error_code })
        }
        AnyRequest::DescribeUserScramCredentials(_) => response!(
            DescribeUserScramCredentials,
            DescribeUserScramCredentialsResponse { error_code, error_message }
        ),
        AnyRequest::AlterUserScramCredentials(r) => {
            let mut users: Vec<&str> =
                r.deletions.iter().map(|d| &*d.name).chain(r.upsertions.iter().map(|u| &*u.name)).collect();
            users.sort_unstable();
            users.dedup();
            let result = |user| alter_user_scram_credentials_response::AlterUserScramCredentialsResult {
                user: owned(user),
                error_code,
                error_message: error_message.clone(),
            };
            let results = users.into_iter().map(result).collect();
            response!(AlterUserScramCredentials, AlterUserScramCredentialsResponse { results })
        }
        _ => return None,
    })
}

fn token_not_created(
    request: &CreateDelegationTokenRequest<'_>,
    version: i16,
    error_code: i16,
) -> CreateDelegationTokenResponse<'static> {
    const ANONYMOUS: (&str, &str) = ("User", "ANONYMOUS");
    let named = request.owner_principal_name.as_deref().filter(|name| !name.is_empty());
    let owner = named.map_or(ANONYMOUS, |name| (request.owner_principal_type.as_deref().unwrap_or(""), name));
    let requester = if version >= 3 { ANONYMOUS } else { ("", "") };
    CreateDelegationTokenResponse {
        error_code,
        principal_type: owned(owner.0),
        principal_name: owned(owner.1),
        token_requester_principal_type: requester.0.into(),
        token_requester_principal_name: requester.1.into(),
        issue_timestamp_ms: -1,
        expiry_timestamp_ms: -1,
        max_timestamp_ms: -1,
        ..Default::default()
    }
}

/// Describes the named users, or all who have credentials.
fn describe_credentials(
    view: View<'_>,
    request: &DescribeUserScramCredentialsRequest<'_>,
) -> DescribeUserScramCredentialsResponse<'static> {
    let mut stored: SortedMap<&str, Vec<CredentialInfo>> = SortedMap::new();
    for record in view.image.security.scram.values() {
        let info = CredentialInfo { mechanism: record.mechanism, iterations: record.iterations };
        stored.entry(record.name.as_str()).or_default().push(info);
    }
    let mut users: Vec<&str> = request.users.iter().flatten().map(|user| &*user.name).collect();
    if users.is_empty() {
        users.extend(stored.keys().copied());
    }
    users.sort_unstable();
    let describe = |same: &[&str]| {
        let user = same[0];
        let result = DescribeUserScramCredentialsResult { user: owned(user), ..Default::default() };
        let (error, text) = match stored.get(user) {
            _ if same.len() > 1 => (
                ErrorCode::DUPLICATE_RESOURCE,
                "Cannot describe SCRAM credentials for the same user twice in a single request",
            ),
            None => {
                (ErrorCode::RESOURCE_NOT_FOUND, "Attempt to describe a user credential that does not exist")
            }
            Some(infos) => {
                return DescribeUserScramCredentialsResult { credential_infos: infos.clone(), ..result };
            }
        };
        let error_message = Some(format!("{text}: {user}").into());
        DescribeUserScramCredentialsResult { error_code: error.0, error_message, ..result }
    };
    let results = users.chunk_by(|a, b| a == b).map(describe).collect();
    DescribeUserScramCredentialsResponse { results, ..Default::default() }
}
