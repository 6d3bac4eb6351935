//! The differences between the releases of Kafka in the features that decide durability and availability.
//!
//! A node always has the code of the newest release. [`RELEASES`] selects the feature levels with which a cluster is
//! formatted, and the few rules and defaults that have changed. `tests/interop/releases` compares each row with that
//! release.

use core::fmt;

use crate::mutant::Mutant;

/// A minor release of Kafka.
#[derive(Debug, PartialEq, Eq)]
pub struct Release {
    /// Major and minor version.
    pub number: (u32, u32),
    /// The level of `metadata.version` in a new cluster.
    pub metadata_version: i16,
    /// The levels of the other features that a new cluster has.
    features: &'static [(&'static str, i16)],
    /// False if the KRaft controller ignores `unclean.leader.election.enable`.
    pub elects_uncleanly: bool,
    /// True if a broker leaves the number of replicas of an automatically created topic to the controller, unless
    /// its own file sets it (KIP-1211).
    pub controller_has_default_replicas: bool,
    /// True if a voter asks for pre-votes before it raises the quorum's epoch (KIP-996).
    pub has_pre_vote: bool,
    /// True if an observer of the quorum fetches from any bootstrap server once its fetch timeout has expired. Otherwise
    /// it does so only after a request to the leader has failed.
    pub observer_has_fetch_timeout: bool,
    /// True if the controller looks for preferred and unclean elections at fixed intervals. Otherwise the interval
    /// starts when a partition needs such an election.
    pub has_periodic_elections: bool,
    /// True if groups run on the `CoordinatorRuntime`. It appends even while the ISR is too small, and responds to a
    /// Heartbeat or LeaveGroup only when all earlier writes are committed. A parked JoinGroup times out with them.
    pub has_coordinator_runtime: bool,
    /// True if the controller keeps sessions in a `BrokerHeartbeatTracker`: a hash map that includes fenced brokers, and
    /// is searched periodically. Otherwise only an unfenced broker has a session, and is fenced as soon as that expires.
    pub has_heartbeat_tracker: bool,
    /// True if a broker waits twice as long after each failed registration or heartbeat, up to the session timeout,
    /// and half a session for a response. Otherwise it waits one heartbeat interval for both (KAFKA-19294).
    pub has_heartbeat_backoff: bool,
    /// True if a broker reports the directories of its replicas with the broker epoch in its metadata, and not its own.
    pub assigns_with_metadata_epoch: bool,
    /// True if a transaction coordinator's connection for markers begins with ApiVersions, as it does from 4.2.1 on.
    pub markers_send_api_versions: bool,
    /// The defaults of node settings that differ from the newest release's.
    defaults: &'static [(&'static str, &'static str)],
}

/// With this feature (KIP-966), the controller's `min.insync.replicas` counts instead of each broker's own.
const ELR: (&str, i16) = (crate::metadata::feature::ELIGIBLE_LEADER_REPLICAS, 1);
/// The consumer protocol (KIP-848).
const GROUP: (&str, i16) = ("group.version", 1);
/// A new producer epoch for each transaction (KIP-890).
const TRANSACTION: (&str, i16) = ("transaction.version", 2);
const SHARE: (&str, i16) = (crate::metadata::feature::SHARE_VERSION, 1);
const STREAMS: (&str, i16) = (crate::metadata::feature::STREAMS_VERSION, 1);

const DEFAULTS_OF_3: &[(&str, &str)] = &[
    ("log.message.timestamp.after.max.ms", "9223372036854775807"),
    ("num.recovery.threads.per.data.dir", "1"),
];

const V3_7: Release = Release {
    number: (3, 7),
    metadata_version: 19,
    features: &[],
    elects_uncleanly: false,
    controller_has_default_replicas: false,
    has_pre_vote: false,
    observer_has_fetch_timeout: true,
    has_periodic_elections: false,
    has_coordinator_runtime: false,
    has_heartbeat_tracker: false,
    has_heartbeat_backoff: true,
    assigns_with_metadata_epoch: false,
    markers_send_api_versions: false,
    defaults: DEFAULTS_OF_3,
};
const V3_8: Release = Release { number: (3, 8), metadata_version: 20, ..V3_7 };
const V3_9: Release = Release {
    number: (3, 9),
    metadata_version: 21,
    elects_uncleanly: true,
    assigns_with_metadata_epoch: true,
    ..V3_8
};
const V4_0: Release = Release {
    number: (4, 0),
    metadata_version: 25,
    features: &[GROUP, TRANSACTION],
    has_pre_vote: true,
    has_periodic_elections: true,
    has_coordinator_runtime: true,
    has_heartbeat_tracker: true,
    has_heartbeat_backoff: false,
    defaults: &[],
    ..V3_9
};
const V4_1: Release =
    Release { number: (4, 1), metadata_version: 27, features: &[ELR, GROUP, TRANSACTION], ..V4_0 };
const V4_2: Release = Release {
    number: (4, 2),
    metadata_version: 29,
    features: &[ELR, GROUP, SHARE, STREAMS, TRANSACTION],
    markers_send_api_versions: true,
    observer_has_fetch_timeout: false,
    ..V4_1
};
const V4_3: Release =
    Release { number: (4, 3), metadata_version: 30, controller_has_default_replicas: true, ..V4_2 };

/// All releases that a node can behave as, oldest first.
pub const RELEASES: [&Release; 7] = [&V3_7, &V3_8, &V3_9, &V4_0, &V4_1, &V4_2, &V4_3];

impl Release {
    pub const NEWEST: &'static Release = &V4_3;

    /// Returns the release with this number, or else the one that is closest to it.
    pub fn nearest(number: (u32, u32)) -> &'static Release {
        RELEASES.into_iter().rfind(|release| release.number <= number).unwrap_or(RELEASES[0])
    }

    /// Returns the major and minor number of a version such as `3.9`, `3.9.1` or `3.7.x.kraft`.
    pub fn parse_number(version: &str) -> Option<(u32, u32)> {
        let mut parts = version.trim().split(['.', '-']);
        Some((parts.next()?.parse().ok()?, parts.next()?.parse().ok()?))
    }

    /// Returns the feature levels of a new cluster, `metadata.version` first.
    pub fn feature_levels(&self) -> impl Iterator<Item = (&'static str, i16)> {
        let metadata = (crate::metadata::feature::METADATA_VERSION, self.metadata_version);
        [metadata].into_iter().chain(self.features.iter().copied())
    }

    /// Returns true if a new cluster has eligible leader replicas.
    pub fn has_elr(&self) -> bool {
        self.features.contains(&ELR)
    }

    /// Returns the mechanism that a mutant breaks, if a new cluster of this release lacks it.
    pub fn missing_for(&self, mutant: Mutant) -> Option<&'static str> {
        let (is_present, mechanism) = match mutant {
            Mutant::PreVoteLeftOut => (self.has_pre_vote, "pre-vote"),
            Mutant::UncleanShutdownKeepsIsr => (self.has_elr(), "eligible leader replicas"),
            Mutant::GivenBeforeRevoked => (self.features.contains(&GROUP), "group.protocol=consumer"),
            Mutant::LateMarkerAccepted | Mutant::LateEndAccepted => {
                (self.features.contains(&TRANSACTION), "transaction.version 2")
            }
            _ => return None,
        };
        (!is_present).then_some(mechanism)
    }

    /// Returns this release's default of a node setting, if the newest release has another.
    pub fn changed_default(&self, name: &str) -> Option<&'static str> {
        self.defaults.iter().find(|(known, _)| *known == name).map(|(_, value)| *value)
    }
}

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.number.0, self.number.1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_outside_the_table_gets_the_nearest_release() {
        for (version, expected) in
            [("2.8.1", (3, 7)), ("3.9.1", (3, 9)), ("3.10", (3, 9)), ("4.0.x.kraft", (4, 0)), ("5.0", (4, 3))]
        {
            assert_eq!(Release::nearest(Release::parse_number(version).unwrap()).number, expected);
        }
        assert_eq!(["latest", "4", "4.x", ""].map(Release::parse_number), [None; 4]);
    }

    #[test]
    fn changed_defaults_are_valid_and_differ_from_the_newest() {
        for (name, value) in RELEASES.iter().flat_map(|release| release.defaults) {
            let key = crate::config::node_key(name).unwrap();
            assert!(key.parse(value).is_ok() && key.default != Some(*value), "{name}");
        }
    }
}
