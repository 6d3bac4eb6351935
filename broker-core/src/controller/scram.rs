//! AlterUserScramCredentials (51, KIP-554). Follows `ScramControlManager`.
//!
//! As in a Kafka cluster without SASL listeners, credentials are stored and described, but nobody authenticates.

use alloc::string::ToString;
use alloc::sync::Arc;
use alloc::vec::Vec;

use wire::ErrorCode;
use wire::messages::alter_user_scram_credentials_request::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use wire::messages::alter_user_scram_credentials_response::AlterUserScramCredentialsResult;
use wire::messages::{AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse, AnyResponse};
use wire::records::{MetadataRecord, RemoveUserScramCredentialRecord, UserScramCredentialRecord};

use super::ControllerResult;
use super::state::State;
use crate::api::error::{ApiError, code_and_message, owned};

const SCRAM_SHA_256: i8 = 1;
const SCRAM_SHA_512: i8 = 2;
const MIN_ITERATIONS: i32 = 4096;
const MAX_ITERATIONS: i32 = 16384;
/// 3.5-IV2, the first `metadata.version` with SCRAM records.
const SCRAM_METADATA_VERSION: i16 = 11;

impl State {
    /// Each user succeeds or fails independently.
    pub fn alter_user_scram_credentials(
        &self,
        request: &AlterUserScramCredentialsRequest<'_>,
    ) -> ControllerResult {
        let deletions = request.deletions.iter().map(|d| (&*d.name, self.delete_credential(d)));
        let upsertions = request.upsertions.iter().map(|u| (&*u.name, self.upsert_credential(u)));
        let mut changes: Vec<_> = deletions.chain(upsertions).collect();
        changes.sort_by_key(|(user, _)| *user);
        let mut records = Vec::new();
        let mut response = AlterUserScramCredentialsResponse::default();
        for same_user in changes.chunk_by(|a, b| a.0 == b.0) {
            let (user, first) = &same_user[0];
            let result = match first {
                Err(error) => Err(error.clone()),
                Ok(_) if same_user.len() > 1 => Err(ApiError::new(
                    ErrorCode::DUPLICATE_RESOURCE,
                    "A user credential cannot be altered twice in the same request",
                )),
                Ok(record) => {
                    records.push(record.clone());
                    Ok(())
                }
            };
            let (error_code, error_message) = code_and_message(&result);
            response.results.push(AlterUserScramCredentialsResult {
                user: owned(user),
                error_code,
                error_message,
            });
        }
        ControllerResult::new(records, AnyResponse::AlterUserScramCredentials(response))
    }

    fn delete_credential(&self, deletion: &ScramCredentialDeletion<'_>) -> Result<MetadataRecord, ApiError> {
        let (name, mechanism) = (&*deletion.name, deletion.mechanism);
        self.check_user_and_mechanism(name, mechanism)?;
        if !self.image.security.scram.contains_key(&(mechanism, Arc::from(name))) {
            let message = "Attempt to delete a user credential that does not exist";
            return Err(ApiError::new(ErrorCode::RESOURCE_NOT_FOUND, message));
        }
        Ok(RemoveUserScramCredentialRecord { name: name.to_string(), mechanism }.into())
    }

    fn upsert_credential(&self, new: &ScramCredentialUpsertion<'_>) -> Result<MetadataRecord, ApiError> {
        self.check_user_and_mechanism(&new.name, new.mechanism)?;
        if !(MIN_ITERATIONS..=MAX_ITERATIONS).contains(&new.iterations) {
            let message =
                if new.iterations < MIN_ITERATIONS { "Too few iterations" } else { "Too many iterations" };
            return Err(ApiError::new(ErrorCode::UNACCEPTABLE_CREDENTIAL, message));
        }
        let (stored_key, server_key) = keys(new.mechanism, &new.salted_password);
        let record = UserScramCredentialRecord {
            name: new.name.to_string(),
            mechanism: new.mechanism,
            salt: new.salt.to_vec(),
            stored_key,
            server_key,
            iterations: new.iterations,
        };
        Ok(record.into())
    }

    fn check_user_and_mechanism(&self, user: &str, mechanism: i8) -> Result<(), ApiError> {
        let (code, message) = if self.image.features.metadata_version() < SCRAM_METADATA_VERSION {
            (ErrorCode::UNSUPPORTED_VERSION, "The current metadata.version does not support SCRAM")
        } else if user.is_empty() {
            (ErrorCode::UNACCEPTABLE_CREDENTIAL, "Username must not be empty")
        } else if !matches!(mechanism, SCRAM_SHA_256 | SCRAM_SHA_512) {
            (ErrorCode::UNSUPPORTED_SASL_MECHANISM, "Unknown SCRAM mechanism")
        } else {
            return Ok(());
        };
        Err(ApiError::new(code, message))
    }
}

/// Returns the StoredKey and the ServerKey of RFC 5802, with which Apache Kafka can authenticate the user.
fn keys(mechanism: i8, salted_password: &[u8]) -> (Vec<u8>, Vec<u8>) {
    let labels = [b"Client Key", b"Server Key"];
    if mechanism == SCRAM_SHA_256 {
        let [client, server] = labels.map(|label| hmac_sha256::HMAC::mac(label, salted_password));
        (hmac_sha256::Hash::hash(&client).into(), server.into())
    } else {
        let [client, server] = labels.map(|label| hmac_sha512::HMAC::mac(label, salted_password));
        (hmac_sha512::Hash::hash(client).into(), server.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected prefixes were computed with Python's `hmac` and `hashlib`.
    #[test]
    fn keys_are_derived_as_in_rfc_5802() {
        let summary = |mechanism| {
            let (stored, server) = keys(mechanism, b"pencil");
            (stored.len(), stored[..4].to_vec(), server[..4].to_vec())
        };
        assert_eq!(summary(SCRAM_SHA_256), (32, [79, 88, 207, 156].into(), [12, 109, 4, 203].into()));
        assert_eq!(summary(SCRAM_SHA_512), (64, [121, 195, 103, 230].into(), [152, 86, 204, 239].into()));
    }
}
