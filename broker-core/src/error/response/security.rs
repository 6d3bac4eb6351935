//! The error responses of the APIs of ACLs, SASL, delegation tokens and SCRAM credentials.

use alloc::vec::Vec;

use wire::messages::*;

use crate::error::{ApiError, owned};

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
