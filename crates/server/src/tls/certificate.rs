//! A parsed X.509 certificate, and what it says about itself.

use rustls::CertificateError;
use rustls::pki_types::{CertificateDer, SignatureVerificationAlgorithm};
use x509_cert::certificate::{TbsCertificate, Version};
use x509_cert::der::asn1::{AnyRef, BitStringRef, ObjectIdentifier};
use x509_cert::der::oid::AssociatedOid;
use x509_cert::der::{Decode, Encode, Reader, SliceReader};
use x509_cert::ext::Extension;
use x509_cert::ext::pkix::{BasicConstraints, KeyUsage};

use super::names::canonical;

const NETSCAPE_TYPE: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.16.840.1.113730.1.1");

#[derive(Debug)]
pub(super) struct Certificate {
    pub der: CertificateDer<'static>,
    parsed: x509_cert::Certificate,
    /// The subject and the issuer in the form in which names are compared.
    pub subject: Vec<String>,
    pub issuer: Vec<String>,
}

fn bad_encoding(_: x509_cert::der::Error) -> CertificateError {
    CertificateError::BadEncoding
}

impl Certificate {
    pub fn parse(der: &CertificateDer<'_>) -> Result<Certificate, CertificateError> {
        let parsed = x509_cert::Certificate::from_der(der).map_err(bad_encoding)?;
        let content = parsed.tbs_certificate();
        let has_extensions_too_early = content.version() != Version::V3 && content.extensions().is_some();
        if has_extensions_too_early || content.signature() != parsed.signature_algorithm() {
            return Err(CertificateError::BadEncoding);
        }
        let subject = canonical(content.subject());
        let issuer = canonical(content.issuer());
        Ok(Certificate { der: der.clone().into_owned(), parsed, subject, issuer })
    }

    pub fn content(&self) -> &TbsCertificate {
        self.parsed.tbs_certificate()
    }

    /// Returns the `SubjectPublicKeyInfo` in DER.
    pub fn public_key(&self) -> Vec<u8> {
        self.content().subject_public_key_info().to_der().expect("it was decoded from DER")
    }

    /// True for the versions 1 and 2, which cannot say whether they belong to an authority.
    pub fn predates_extensions(&self) -> bool {
        self.content().version() != Version::V3
    }

    pub fn is_self_issued(&self) -> bool {
        self.subject == self.issuer
    }

    pub fn extensions(&self) -> impl Iterator<Item = &Extension> {
        self.content().extensions().into_iter().flatten()
    }

    pub fn extension<'a, T>(&'a self) -> Result<Option<T>, CertificateError>
    where
        T: AssociatedOid + Decode<'a, Error = x509_cert::der::Error>,
    {
        self.decode(T::OID)
    }

    /// Fails if the extension is malformed or repeated, so that a restriction is never overlooked.
    fn decode<'a, T>(&'a self, id: ObjectIdentifier) -> Result<Option<T>, CertificateError>
    where
        T: Decode<'a, Error = x509_cert::der::Error>,
    {
        let mut found = self.extensions().filter(|extension| extension.extn_id == id);
        match (found.next(), found.next()) {
            (None, _) => Ok(None),
            (Some(only), None) => T::from_der(only.extn_value.as_bytes()).map(Some).map_err(bad_encoding),
            (Some(_), Some(_)) => Err(CertificateError::BadEncoding),
        }
    }

    /// Returns how many authorities may follow this one, or `None` if its extensions do not let it sign certificates.
    pub fn path_length(&self) -> Result<Option<u32>, CertificateError> {
        if self.extension::<KeyUsage>()?.is_some_and(|usage| !usage.key_cert_sign()) {
            return Ok(None);
        }
        // The type `BasicConstraints` has no room for a length above 255.
        let fields: Vec<AnyRef<'_>> = self.decode(BasicConstraints::OID)?.unwrap_or_default();
        if !fields.first().is_some_and(|is_authority| is_authority.decode_as() == Ok(true)) {
            return Ok(None);
        }
        fields.get(1).map_or(Ok(u32::MAX), |length| length.decode_as()).map(Some).map_err(bad_encoding)
    }

    /// True unless the certificate has Netscape's forerunner of the extended key usage without this bit.
    pub fn has_netscape_type(&self, bit: usize) -> Result<bool, CertificateError> {
        let types: Option<BitStringRef<'_>> = self.decode(NETSCAPE_TYPE)?;
        Ok(types.is_none_or(|types| types.bits().nth(bit) == Some(true)))
    }

    /// Verifies that the key of `issuer` has signed this certificate with one of the algorithms.
    pub fn verify_signed_by(
        &self,
        issuer: &Certificate,
        algorithms: &[&'static dyn SignatureVerificationAlgorithm],
    ) -> Result<(), CertificateError> {
        // Encoding the content again could give other bytes than those that were signed.
        let signed = AnyRef::from_der(&self.der).and_then(|all| SliceReader::new(all.value())?.tlv_bytes());
        let signature = self.parsed.signature().as_bytes().ok_or(CertificateError::BadEncoding)?;
        let mut declared = algorithms.to_vec();
        declared.retain(|algorithm| has_content(self.content().signature(), &algorithm.signature_alg_id()));
        issuer.verify_signature(&declared, signed.map_err(bad_encoding)?, signature)
    }

    /// Verifies that this certificate's key has signed the message with one of the algorithms.
    pub fn verify_signature(
        &self,
        algorithms: &[&'static dyn SignatureVerificationAlgorithm],
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), CertificateError> {
        let key = self.content().subject_public_key_info();
        let has_signed = algorithms.iter().any(|algorithm| {
            has_content(&key.algorithm, &algorithm.public_key_alg_id())
                && algorithm.verify_signature(key.subject_public_key.raw_bytes(), message, signature).is_ok()
        });
        if has_signed { Ok(()) } else { Err(CertificateError::BadSignature) }
    }
}

/// True if the DER encoding of a value, without its tag and length, is `content`.
fn has_content(value: &impl Encode, content: &[u8]) -> bool {
    value.to_der().is_ok_and(|der| AnyRef::from_der(&der).is_ok_and(|any| any.value() == content))
}
