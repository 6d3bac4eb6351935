//! Verifies the certificates of peers.
//!
//! rustls applies the rules of the web. Java also accepts three kinds of certificate that the usual commands of
//! `keytool` and `openssl` produce, so they are accepted here too:
//!
//! - one that is itself in the trust store, even if it is marked as an authority;
//! - one of X.509 version 1, if a certificate of the trust store has signed it directly;
//! - one that has its host in the common name, if it has no DNS names.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{self, CryptoProvider, WebPkiSupportedAlgorithms};
use rustls::pki_types::{CertificateDer, ServerName, SignatureVerificationAlgorithm, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, RootCertStore, SignatureScheme,
};
use x509_cert::certificate::{Certificate, Version};
use x509_cert::der::asn1::AnyRef;
use x509_cert::der::{Decode, Encode};
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::ext::pkix::{NameConstraints, SubjectAltName};

use super::{TlsError, principal};

pub(super) fn parse(der: &CertificateDer<'_>) -> Result<Certificate, Error> {
    Certificate::from_der(der).map_err(|_| CertificateError::BadEncoding.into())
}

/// A trust store.
#[derive(Debug)]
pub(super) struct Trust {
    certificates: Vec<CertificateDer<'static>>,
    roots: Arc<RootCertStore>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Trust {
    pub fn new(
        certificates: Vec<CertificateDer<'static>>,
        provider: &CryptoProvider,
    ) -> Result<Trust, TlsError> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(certificates.iter().cloned());
        if roots.is_empty() {
            return Err(TlsError::NoAnchor);
        }
        Ok(Trust {
            certificates,
            roots: Arc::new(roots),
            algorithms: provider.signature_verification_algorithms,
        })
    }

    /// Verifies a certificate that is in the store or of version 1, and any other with `verify_chain`.
    fn verify(
        &self,
        der: &CertificateDer<'_>,
        now: UnixTime,
        verify_chain: impl FnOnce() -> Result<(), Error>,
    ) -> Result<(), Error> {
        let certificate = parse(der)?;
        if !self.certificates.iter().any(|trusted| trusted == der) {
            if certificate.tbs_certificate().version() != Version::V1 {
                return verify_chain();
            }
            let mut issuers = self.certificates.iter().filter_map(|trusted| parse(trusted).ok());
            if !issuers.any(|issuer| self.has_issued(&issuer, &certificate)) {
                return Err(CertificateError::UnknownIssuer.into());
            }
        }
        let validity = certificate.tbs_certificate().validity();
        match now.as_secs() {
            now if now < validity.not_before.to_unix_duration().as_secs() => {
                Err(CertificateError::NotValidYet.into())
            }
            now if now > validity.not_after.to_unix_duration().as_secs() => {
                Err(CertificateError::Expired.into())
            }
            _ => Ok(()),
        }
    }

    fn has_issued(&self, issuer: &Certificate, certificate: &Certificate) -> bool {
        let content = certificate.tbs_certificate();
        let is_unconstrained =
            matches!(issuer.tbs_certificate().get_extension::<NameConstraints>(), Ok(None));
        let (Ok(signed), Some(signature)) = (content.to_der(), certificate.signature().as_bytes()) else {
            return false;
        };
        let declared = |algorithm: &&dyn SignatureVerificationAlgorithm| {
            has_content(content.signature(), &algorithm.signature_alg_id())
        };
        is_unconstrained
            && content.issuer() == issuer.tbs_certificate().subject()
            && has_signed(issuer, self.algorithms.all.iter().copied().filter(declared), &signed, signature)
    }

    /// Verifies that the peer has the private key of its certificate, in TLS 1.2.
    fn verify_tls12(
        &self,
        message: &[u8],
        der: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let certificate = parse(der)?;
        if certificate.tbs_certificate().version() != Version::V1 {
            return crypto::verify_tls12_signature(message, der, signed, &self.algorithms);
        }
        let of_scheme = self.algorithms.mapping.iter().filter(|(scheme, _)| *scheme == signed.scheme);
        let algorithms = of_scheme.flat_map(|(_, algorithms)| algorithms.iter().copied());
        match has_signed(&certificate, algorithms, message, signed.signature()) {
            true => Ok(HandshakeSignatureValid::assertion()),
            false => Err(CertificateError::BadSignature.into()),
        }
    }

    /// The same in TLS 1.3.
    fn verify_tls13(
        &self,
        message: &[u8],
        der: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let key = parse(der)?.tbs_certificate().subject_public_key_info().to_der();
        let key = key.map_err(|_| CertificateError::BadEncoding)?;
        crypto::verify_tls13_signature_with_raw_key(message, &key.into(), signed, &self.algorithms)
    }
}

/// True if the key of `signer` has signed the message with one of these algorithms.
fn has_signed(
    signer: &Certificate,
    mut algorithms: impl Iterator<Item = &'static dyn SignatureVerificationAlgorithm>,
    message: &[u8],
    signature: &[u8],
) -> bool {
    let key = signer.tbs_certificate().subject_public_key_info();
    algorithms.any(|algorithm| {
        has_content(&key.algorithm, &algorithm.public_key_alg_id())
            && algorithm.verify_signature(key.subject_public_key.raw_bytes(), message, signature).is_ok()
    })
}

/// True if the DER encoding of a value, without its tag and length, is `content`.
fn has_content(value: &impl Encode, content: &[u8]) -> bool {
    value.to_der().is_ok_and(|der| AnyRef::from_der(&der).is_ok_and(|any| any.value() == content))
}

/// Verifies the certificate of a server.
#[derive(Debug)]
pub(super) struct ServerVerifier {
    pub trust: Trust,
    /// False if `ssl.endpoint.identification.algorithm` is empty.
    pub checks_name: bool,
}

/// Checks the host against the certificate's names (`HostnameChecker`).
fn verify_name(der: &CertificateDer<'_>, host: &ServerName<'_>) -> Result<(), Error> {
    let certificate = parse(der)?;
    let content = certificate.tbs_certificate();
    let names = content.get_extension::<SubjectAltName>().map_err(|_| CertificateError::BadEncoding)?;
    let has_dns_name =
        names.is_some_and(|(_, all)| all.0.iter().any(|name| matches!(name, GeneralName::DnsName(_))));
    match host {
        ServerName::DnsName(host) if !has_dns_name => principal::common_name(content.subject())
            .filter(|name| name.eq_ignore_ascii_case(host.as_ref()))
            .map(drop)
            .ok_or_else(|| CertificateError::NotValidForName.into()),
        _ if content.version() == Version::V1 => Err(CertificateError::NotValidForName.into()),
        _ => verify_server_name(&ParsedCertificate::try_from(der)?, host),
    }
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        der: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let Trust { roots, algorithms, .. } = &self.trust;
        self.trust.verify(der, now, || {
            let parsed = ParsedCertificate::try_from(der)?;
            verify_server_cert_signed_by_trust_anchor(&parsed, roots, intermediates, now, algorithms.all)
        })?;
        if self.checks_name {
            verify_name(der, host)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        der: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.trust.verify_tls12(message, der, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        der: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.trust.verify_tls13(message, der, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.trust.algorithms.supported_schemes()
    }
}

/// Verifies the certificate of a client.
#[derive(Debug)]
pub(super) struct ClientVerifier {
    trust: Trust,
    chains: Arc<dyn ClientCertVerifier>,
    is_required: bool,
}

impl ClientVerifier {
    pub fn new(trust: Trust, is_required: bool, provider: Arc<CryptoProvider>) -> ClientVerifier {
        let chains = WebPkiClientVerifier::builder_with_provider(trust.roots.clone(), provider).build();
        ClientVerifier { trust, chains: chains.expect("a trust store has a root"), is_required }
    }
}

impl ClientCertVerifier for ClientVerifier {
    fn client_auth_mandatory(&self) -> bool {
        self.is_required
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.chains.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        der: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.trust.verify(der, now, || self.chains.verify_client_cert(der, intermediates, now).map(drop))?;
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        der: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.trust.verify_tls12(message, der, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        der: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.trust.verify_tls13(message, der, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.trust.algorithms.supported_schemes()
    }
}
