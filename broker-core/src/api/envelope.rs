//! The client's principal and address in an Envelope (KIP-590), as `DefaultKafkaPrincipalBuilder` and Java's
//! `InetAddress` serialize them.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use wire::messages::EnvelopeRequest;
use wire::{DecodeError, ErrorCode, Reader, Writer};

use crate::{Principal, Requester};

pub fn encode_principal(principal: &Principal) -> Vec<u8> {
    let mut writer = Writer::with_capacity(32);
    writer.i16(0);
    writer.string(true, principal.kind());
    writer.string(true, principal.name());
    // Not authenticated by a delegation token, and no tagged fields.
    writer.raw(&[0, 0]);
    // A name that is too long for a string leaves no principal, which the controller refuses.
    writer.into_bytes().unwrap_or_default()
}

fn decode_principal(bytes: &[u8]) -> Result<Option<Principal>, DecodeError> {
    let mut reader = Reader::from_slice(bytes);
    if reader.i16()? != 0 {
        return Ok(None);
    }
    let (kind, name) = (reader.string(true)?, reader.string(true)?);
    Ok(Some(Principal::new(&kind, &name)))
}

/// Returns 4 or 16 bytes. A host that is not an IP address becomes 0.0.0.0.
pub fn encode_host(host: &str) -> Vec<u8> {
    let without_scope = host.split('%').next().unwrap_or(host);
    match without_scope.parse().unwrap_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED)).to_canonical() {
        IpAddr::V4(address) => address.octets().into(),
        IpAddr::V6(address) => address.octets().into(),
    }
}

fn decode_host(bytes: &[u8]) -> Option<String> {
    if let Ok(octets) = <[u8; 4]>::try_from(bytes) {
        return Some(Ipv4Addr::from(octets).to_string());
    }
    // Java does not abbreviate zeros.
    let segments = Ipv6Addr::from(<[u8; 16]>::try_from(bytes).ok()?).segments();
    Some(segments.map(|segment| format!("{segment:x}")).join(":"))
}

/// Returns the client for which a broker forwards a request, or the error of the Envelope.
pub fn requester(request: &EnvelopeRequest<'_>) -> Result<Requester, ErrorCode> {
    let principal =
        request.request_principal.as_deref().and_then(|bytes| decode_principal(bytes).ok().flatten());
    let principal = principal.ok_or(ErrorCode::PRINCIPAL_DESERIALIZATION_FAILURE)?;
    let host = decode_host(&request.client_host_address).ok_or(ErrorCode::INVALID_REQUEST)?;
    Ok(Requester { principal, host })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn principal_and_host_have_kafkas_form() {
        assert_eq!(encode_principal(&Principal::ANONYMOUS), b"\x00\x00\x05User\x0aANONYMOUS\x00\x00");
        let alice = Principal::user("CN=alice:1");
        let bytes = encode_principal(&alice);
        assert_eq!(decode_principal(&bytes).unwrap(), Some(alice));
        assert!((0..bytes.len() - 2).all(|length| decode_principal(&bytes[..length]).is_err()));
        for (host, expected) in
            [("10.0.0.7", "10.0.0.7"), ("::1", "0:0:0:0:0:0:0:1"), ("::ffff:1.2.3.4", "1.2.3.4")]
        {
            assert_eq!(decode_host(&encode_host(host)).as_deref(), Some(expected));
        }
        assert_eq!(decode_host(&[1, 2, 3]), None);
    }
}
