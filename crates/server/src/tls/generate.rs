//! Generates the certificates of a cluster on this machine.

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DistinguishedName, DnType, ExtendedKeyUsagePurpose,
    IsCa, KeyPair, KeyUsagePurpose,
};

/// The certificates of a cluster, in PEM format. They do not expire. The authority's key is dropped, so nothing else
/// can be signed with it.
#[derive(Clone)]
pub(crate) struct Certificates {
    /// The certificate that has signed the other two.
    pub authority: String,
    /// The key and the certificate of all nodes, for `localhost`.
    pub node: String,
    /// The key and the certificate of a client.
    pub client: String,
}

impl Certificates {
    pub const NODE_NAME: &str = "highwater";
    pub const CLIENT_NAME: &str = "client";

    pub fn generate() -> Result<Certificates, rcgen::Error> {
        // Each cluster's authority has its own name, so that a client can trust several.
        let mut params = named(&format!("Highwater CA {}", crate::single::random_id()), &[])?;
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
        let authority = CertifiedIssuer::self_signed(params, KeyPair::generate()?)?;
        let issue = |name: &str, hosts: &[&str]| {
            let (mut params, key) = (named(name, hosts)?, KeyPair::generate()?);
            params.use_authority_key_identifier_extension = true;
            params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
            params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
            params
                .extended_key_usages
                .extend((!hosts.is_empty()).then_some(ExtendedKeyUsagePurpose::ServerAuth));
            Ok::<_, rcgen::Error>(key.serialize_pem() + &params.signed_by(&key, &authority)?.pem())
        };
        Ok(Certificates {
            authority: authority.pem(),
            node: issue(Certificates::NODE_NAME, &["localhost", "127.0.0.1", "::1"])?,
            client: issue(Certificates::CLIENT_NAME, &[])?,
        })
    }
}

pub(super) fn named(common_name: &str, hosts: &[&str]) -> Result<CertificateParams, rcgen::Error> {
    let mut params = CertificateParams::new(hosts.iter().map(|host| (*host).to_owned()).collect::<Vec<_>>())?;
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, common_name);
    Ok(params)
}
