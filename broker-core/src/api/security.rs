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
use crate::error::response::error_response;
use crate::error::{ApiError, owned};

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
