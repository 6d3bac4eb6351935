//! Hides passwords, proofs and salted passwords in captured requests.

use bytes::Bytes;
use wire::frame::RequestHeader;
use wire::messages::AnyRequest;
use wire::{ApiKey, Reader, Rope};

/// Returns a request with `*` for each byte of its passwords, proofs and salted passwords. `frame` has its size prefix.
pub fn hide_in_request(frame: &Rope) -> Rope {
    let mut bytes = frame.to_bytes().to_vec();
    for secret in secrets_of(bytes.get(4..).unwrap_or_default()) {
        let mut from = 0;
        while let Some(at) = bytes[from..].windows(secret.len()).position(|window| window == secret) {
            from += at + secret.len();
            bytes[from - secret.len()..from].fill(b'*');
        }
    }
    Bytes::from(bytes).into()
}

/// Returns true if [`hide_in_request`] may change the requests of an API.
pub(crate) fn carries_secrets(api: i16) -> bool {
    use ApiKey::{AlterUserScramCredentials, Envelope, SaslAuthenticate};
    matches!(ApiKey::from_i16(api), Some(SaslAuthenticate | AlterUserScramCredentials | Envelope))
}

fn secrets_of(request: &[u8]) -> Vec<Vec<u8>> {
    let mut reader = Reader::from_slice(request);
    let header = RequestHeader::decode(&mut reader).ok();
    let request =
        header.and_then(|header| AnyRequest::decode(header.key()?, header.api_version, &mut reader).ok());
    let mut secrets = match request {
        Some(AnyRequest::SaslAuthenticate(request)) => vec![request.auth_bytes.to_vec()],
        Some(AnyRequest::AlterUserScramCredentials(request)) => {
            request.upsertions.iter().map(|user| user.salted_password.to_vec()).collect()
        }
        // An Envelope cannot hold another, which bounds the recursion.
        Some(AnyRequest::Envelope(request))
            if !request.request_data.starts_with(&[0, ApiKey::Envelope as u8]) =>
        {
            secrets_of(&request.request_data)
        }
        _ => Vec::new(),
    };
    secrets.retain(|secret| !secret.is_empty());
    secrets
}
