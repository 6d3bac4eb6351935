//! Recognises a program that asks for a feature which the brokers lack. This explains a failure, and decides no verdict.
//!
//! A client reads in ApiVersions that there are no share groups or streams groups, and then never sends their requests.
//! So only its library's log says what it wanted. A SASL mechanism is named in the handshake.

use std::fmt;

use wire::codec::Message as _;
use wire::frame::RequestHeader;
use wire::messages::SaslHandshakeRequest;
use wire::security::Mechanism;
use wire::{ApiKey, Reader, Rope};
use world::{ProgramEvent, SimEventKind};

/// Parts of what the Java client and librdkafka log.
const SHARE_GROUP_PHRASES: [&str; 4] = [
    "does not support the share group protocol",
    "does not support SHARE_",
    "ShareGroupHeartbeatRequest not supported",
    "The share consumer is in ",
];
const STREAMS_GROUP_PHRASES: [&str; 2] = ["does not support the STREAMS group", "does not support STREAMS_"];
/// Without a token, librdkafka does not get as far as the handshake.
const NO_TOKEN_PHRASE: &str = "Failed to acquire SASL OAUTHBEARER token";
/// The limit of RFC 4422.
const MAX_MECHANISM_CHARS: usize = 20;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum MissingFeature {
    ShareGroups,
    StreamsGroups,
    SaslMechanism(String),
}

/// What one process has asked for.
#[derive(Clone, Debug, Default)]
pub(super) struct FeatureUse {
    wanted: Option<MissingFeature>,
    /// True if the brokers are not Highwater's, as the caller knows or a heartbeat of such a group shows.
    has_groups: bool,
    has_accepted_mechanism: bool,
}

impl FeatureUse {
    pub(super) fn new(runs_apache_kafka: bool) -> FeatureUse {
        FeatureUse { has_groups: runs_apache_kafka, ..FeatureUse::default() }
    }

    pub(super) fn record(&mut self, event: &SimEventKind) {
        let wanted = match event {
            SimEventKind::Stdout(line) | SimEventKind::Stderr(line) => named_in(line),
            SimEventKind::Program(ProgramEvent::Request { frame, .. }) => self.on_request(frame),
            _ => None,
        };
        if wanted.is_some() && self.missing().is_none() {
            self.wanted = wanted;
        }
    }

    pub(super) fn missing(&self) -> Option<&MissingFeature> {
        self.wanted.as_ref().filter(|wanted| match wanted {
            MissingFeature::ShareGroups | MissingFeature::StreamsGroups => !self.has_groups,
            MissingFeature::SaslMechanism(_) => !self.has_accepted_mechanism,
        })
    }

    fn on_request(&mut self, frame: &Rope) -> Option<MissingFeature> {
        match ApiKey::from_i16(Reader::new(frame).i16().ok()?)? {
            ApiKey::SaslHandshake => return unsupported_mechanism(frame),
            ApiKey::SaslAuthenticate => self.has_accepted_mechanism = true,
            ApiKey::ShareGroupHeartbeat | ApiKey::StreamsGroupHeartbeat => self.has_groups = true,
            _ => {}
        }
        None
    }
}

fn named_in(line: &str) -> Option<MissingFeature> {
    let has_any = |phrases: &[&str]| phrases.iter().any(|phrase| line.contains(phrase));
    if has_any(&SHARE_GROUP_PHRASES) {
        Some(MissingFeature::ShareGroups)
    } else if has_any(&STREAMS_GROUP_PHRASES) {
        Some(MissingFeature::StreamsGroups)
    } else {
        line.contains(NO_TOKEN_PHRASE).then(|| MissingFeature::SaslMechanism("OAUTHBEARER".to_owned()))
    }
}

fn unsupported_mechanism(handshake: &Rope) -> Option<MissingFeature> {
    let mut reader = Reader::new(handshake);
    let header = RequestHeader::decode(&mut reader).ok()?;
    let request = SaslHandshakeRequest::decode(&mut reader, header.api_version).ok()?;
    let unsupported = Mechanism::from_name(&request.mechanism).err()?;

    let name = unsupported.0.chars().take(MAX_MECHANISM_CHARS).flat_map(char::escape_debug);
    Some(MissingFeature::SaslMechanism(name.collect()))
}

/// Continues a sentence that begins with the name of the process.
impl fmt::Display for MissingFeature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const LACKED: &str = "which Highwater's brokers lack";
        match self {
            MissingFeature::ShareGroups => write!(f, "needs share groups, {LACKED}. Add --kafka 4.3.1"),
            MissingFeature::StreamsGroups => {
                write!(
                    f,
                    "needs streams groups, {LACKED}. Add --kafka 4.3.1, or give it group.protocol=classic"
                )
            }
            MissingFeature::SaslMechanism(name) => write!(
                f,
                "tried to log in with the SASL mechanism {name}, which Highwater lacks. Give it \
                 security.protocol=PLAINTEXT, or PLAIN or SCRAM if the cluster has users"
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use wire::codec::Request;
    use wire::messages::SaslAuthenticateRequest;
    use wire::sans_io::ConnId;

    use super::*;

    fn sent<'a>(request: &impl Request<'a>) -> SimEventKind {
        let sized = wire::frame::encode_request(1, 7, Some("app"), request).unwrap();
        let frame = sized.slice(4, sized.len() - 4);
        SimEventKind::Program(ProgramEvent::Request { conn: ConnId(1), broker: 1, frame })
    }

    #[test]
    fn a_mechanism_is_missing_until_a_handshake_succeeds() {
        let mut process = FeatureUse::new(false);
        process.record(&sent(&SaslHandshakeRequest { mechanism: "PLAIN".into() }));
        assert_eq!(process.missing(), None);

        process.record(&sent(&SaslHandshakeRequest { mechanism: "AWS_MSK_IAM".into() }));
        assert_eq!(process.missing(), Some(&MissingFeature::SaslMechanism("AWS_MSK_IAM".to_owned())));

        process.record(&sent(&SaslAuthenticateRequest::default()));
        assert_eq!(process.missing(), None);
    }

    #[test]
    fn groups_are_missing_only_on_highwaters_brokers() {
        for (line, expected) in [
            ("[thrd:app]: The share consumer is in \"Preview\"", Some(MissingFeature::ShareGroups)),
            ("The cluster does not support the share group protocol.", Some(MissingFeature::ShareGroups)),
            ("The cluster does not support the STREAMS group protocol", Some(MissingFeature::StreamsGroups)),
            ("\tshare.acknowledgement.mode = implicit", None),
            ("ShareGroupHeartbeat(76): UNSUPPORTED, StreamsGroupHeartbeat(88): UNSUPPORTED", None),
        ] {
            for runs_apache_kafka in [false, true] {
                let mut process = FeatureUse::new(runs_apache_kafka);
                process.record(&SimEventKind::Stderr(line.to_owned()));
                assert_eq!(process.missing(), expected.as_ref().filter(|_| !runs_apache_kafka), "{line}");
            }
        }
    }
}
