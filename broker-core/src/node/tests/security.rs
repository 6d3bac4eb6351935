//! The security APIs of a cluster without security.

use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;

use wire::ErrorCode;
use wire::messages::alter_user_scram_credentials_request::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use wire::messages::describe_user_scram_credentials_request::UserName;
use wire::messages::*;

use super::consumer_groups::Fixture;

#[test]
fn acls_tokens_and_sasl_fail_with_kafkas_errors() {
    let Fixture { mut lab, mut client } = Fixture::new(&[], &[]);
    let disabled = ErrorCode::SECURITY_DISABLED.0;
    for version in 1..=3 {
        lab.call(&mut client, version, &DescribeAclsRequest::default(), |r| {
            let message = Some("No Authorizer is configured on the broker");
            assert_eq!((r.error_code, r.error_message.as_deref()), (disabled, message));
        });
        let create = CreateAclsRequest { creations: vec![Default::default(); 2] };
        lab.call(&mut client, version, &create, |r| {
            assert_eq!(r.results.iter().map(|r| r.error_code).collect::<Vec<_>>(), [disabled; 2]);
        });
        let delete = DeleteAclsRequest { filters: vec![Default::default()] };
        assert_eq!(lab.call(&mut client, version, &delete, |r| r.filter_results[0].error_code), disabled);
    }
    let codes = [
        lab.call(&mut client, 1, &CreateDelegationTokenRequest::default(), |r| r.error_code),
        lab.call(&mut client, 3, &CreateDelegationTokenRequest::default(), |r| r.error_code),
        lab.call(&mut client, 2, &RenewDelegationTokenRequest::default(), |r| r.error_code),
        lab.call(&mut client, 2, &ExpireDelegationTokenRequest::default(), |r| r.error_code),
        lab.call(&mut client, 3, &DescribeDelegationTokenRequest::default(), |r| r.error_code),
    ];
    assert_eq!(codes, [ErrorCode::DELEGATION_TOKEN_REQUEST_NOT_ALLOWED.0; 5]);
    let codes = [
        lab.call(&mut client, 1, &SaslHandshakeRequest::default(), |r| r.error_code),
        lab.call(&mut client, 2, &SaslAuthenticateRequest::default(), |r| r.error_code),
    ];
    assert_eq!(codes, [ErrorCode::ILLEGAL_SASL_STATE.0; 2]);
}

/// Returns each user with the error and the iterations of the credentials.
fn describe(fixture: &mut Fixture, users: &[&str]) -> Vec<(String, ErrorCode, Vec<i32>)> {
    let users = Some(users.iter().map(|name| UserName { name: (*name).into() }).collect());
    fixture.lab.call(&mut fixture.client, 0, &DescribeUserScramCredentialsRequest { users }, |r| {
        assert_eq!(r.error_code, 0);
        let results = r.results.into_iter().map(|user| {
            let iterations = user.credential_infos.iter().map(|info| info.iterations).collect();
            (user.user.to_string(), ErrorCode(user.error_code), iterations)
        });
        results.collect()
    })
}

/// Returns the error of each user, in the order of their names.
fn alter(fixture: &mut Fixture, delete: &[&str], upsert: &[(&str, i8, i32)]) -> Vec<ErrorCode> {
    let deletions = delete.iter().map(|name| ScramCredentialDeletion { name: (*name).into(), mechanism: 1 });
    let upsertions = upsert.iter().map(|&(name, mechanism, iterations)| ScramCredentialUpsertion {
        name: name.into(),
        mechanism,
        iterations,
        ..Default::default()
    });
    let request =
        AlterUserScramCredentialsRequest { deletions: deletions.collect(), upsertions: upsertions.collect() };
    let errors = fixture.lab.call(&mut fixture.client, 0, &request, |r| {
        r.results.iter().map(|r| ErrorCode(r.error_code)).collect()
    });
    fixture.lab.run(100);
    errors
}

#[test]
fn scram_credentials_are_stored_described_and_deleted() {
    let fixture = &mut Fixture::new(&[], &[]);
    assert_eq!(describe(fixture, &[]), []);
    let upsert = [("a", 1, 8192), ("b", 1, 4095), ("c", 3, 4096), ("d", 1, 4096), ("d", 2, 4096)];
    let expected = [
        ErrorCode::NONE,
        ErrorCode::UNACCEPTABLE_CREDENTIAL,
        ErrorCode::UNSUPPORTED_SASL_MECHANISM,
        ErrorCode::DUPLICATE_RESOURCE,
        ErrorCode::RESOURCE_NOT_FOUND,
    ];
    assert_eq!(alter(fixture, &["e"], &upsert), expected);
    assert_eq!(describe(fixture, &[]), [("a".into(), ErrorCode::NONE, vec![8192])]);
    let errors: Vec<_> = describe(fixture, &["a", "b", "a"]).into_iter().map(|user| user.1).collect();
    assert_eq!(errors, [ErrorCode::DUPLICATE_RESOURCE, ErrorCode::RESOURCE_NOT_FOUND]);
    assert_eq!(alter(fixture, &["a"], &[]), [ErrorCode::NONE]);
    assert_eq!(describe(fixture, &[]), []);
}
