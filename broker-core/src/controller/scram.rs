//! AlterUserScramCredentials (51, KIP-554). Follows `ScramControlManager`.

use alloc::string::ToString;
use alloc::sync::Arc;
use alloc::vec::Vec;

use wire::ErrorCode;
use wire::messages::alter_user_scram_credentials_request::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use wire::messages::alter_user_scram_credentials_response::AlterUserScramCredentialsResult;
use wire::messages::{AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse, AnyResponse};
use wire::records::{MetadataRecord, RemoveUserScramCredentialRecord};
use wire::security::scram::{Credential, Hash, MAX_ITERATIONS, MIN_ITERATIONS};

use super::ControllerResult;
use super::state::State;
use crate::error::{ApiError, code_and_message, owned};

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
        let hash = self.check_user_and_mechanism(&new.name, new.mechanism)?;
        if !(MIN_ITERATIONS..=MAX_ITERATIONS).contains(&new.iterations) {
            let message =
                if new.iterations < MIN_ITERATIONS { "Too few iterations" } else { "Too many iterations" };
            return Err(ApiError::new(ErrorCode::UNACCEPTABLE_CREDENTIAL, message));
        }
        let credential = Credential::from_salted_password(
            hash,
            &new.name,
            &new.salted_password,
            &new.salt,
            new.iterations,
        );
        Ok(credential.to_record().into())
    }

    fn check_user_and_mechanism(&self, user: &str, mechanism: i8) -> Result<Hash, ApiError> {
        let (code, message) = if self.image.features.metadata_version() < SCRAM_METADATA_VERSION {
            (ErrorCode::UNSUPPORTED_VERSION, "The current metadata.version does not support SCRAM")
        } else if user.is_empty() {
            (ErrorCode::UNACCEPTABLE_CREDENTIAL, "Username must not be empty")
        } else if let Some(hash) = Hash::from_id(mechanism) {
            return Ok(hash);
        } else {
            (ErrorCode::UNSUPPORTED_SASL_MECHANISM, "Unknown SCRAM mechanism")
        };
        Err(ApiError::new(code, message))
    }
}
