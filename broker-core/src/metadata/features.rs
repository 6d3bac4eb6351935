//! Finalized feature levels, including `metadata.version`.

use alloc::sync::Arc;

use wire::sorted::SortedMap;

/// Feature names, and the levels that a node of this version (4.3-IV0) supports.
pub mod feature {
    use super::super::cluster::FeatureRange;

    /// Determines the records and requests that the cluster may use.
    pub const METADATA_VERSION: &str = "metadata.version";
    /// Eligible leader replicas (KIP-966).
    pub const ELIGIBLE_LEADER_REPLICAS: &str = "eligible.leader.replicas.version";
    /// Dynamic quorums (KIP-853). The level is stored in the quorum's control records, never among the
    /// finalized features.
    pub const KRAFT_VERSION: &str = "kraft.version";

    const fn range(min: i16, max: i16) -> FeatureRange {
        FeatureRange { min, max }
    }

    /// Share groups (KIP-932).
    pub const SHARE_VERSION: &str = "share.version";
    /// Streams groups (KIP-1071).
    pub const STREAMS_VERSION: &str = "streams.version";

    /// Returns false for a feature whose requests a node does not serve, and which ApiVersions therefore leaves out.
    ///
    /// Its level is still stored, and nodes still register with it. Otherwise a node could neither join a cluster of
    /// Kafka 4.2 or later, nor start on a metadata log in which the feature is finalized.
    pub fn is_served(name: &str) -> bool {
        !matches!(name, SHARE_VERSION | STREAMS_VERSION)
    }

    /// The levels that a node accepts in the metadata, in the order of Kafka's controller registration.
    pub const SUPPORTED: [(&str, FeatureRange); 7] = [
        ("group.version", range(0, 1)),
        (KRAFT_VERSION, range(0, 1)),
        (METADATA_VERSION, range(METADATA_VERSION_MIN, METADATA_VERSION_LATEST)),
        (SHARE_VERSION, range(0, 1)),
        (STREAMS_VERSION, range(0, 1)),
        ("transaction.version", range(0, 2)),
        (ELIGIBLE_LEADER_REPLICAS, range(0, 1)),
    ];

    /// 3.3-IV3, the oldest that 4.x reads.
    pub const METADATA_VERSION_MIN: i16 = 7;
    /// 4.3-IV0.
    pub const METADATA_VERSION_LATEST: i16 = 30;

    /// The range in which this node supports a feature.
    pub fn supported(name: &str) -> Option<FeatureRange> {
        SUPPORTED.iter().find(|(n, _)| *n == name).map(|&(_, range)| range)
    }
}

/// The finalized features.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FeaturesImage {
    metadata_version: i16,
    levels: SortedMap<Arc<str>, i16>,
}

impl Default for FeaturesImage {
    /// Returns the features of a log without feature records.
    fn default() -> FeaturesImage {
        FeaturesImage { metadata_version: feature::METADATA_VERSION_MIN, levels: SortedMap::new() }
    }
}

impl FeaturesImage {
    /// The level of `metadata.version`.
    pub fn metadata_version(&self) -> i16 {
        self.metadata_version
    }

    /// The finalized level of a feature, 0 when it is off.
    pub fn level(&self, name: &str) -> i16 {
        match name {
            feature::METADATA_VERSION => self.metadata_version,
            _ => self.levels.get(name).copied().unwrap_or(0),
        }
    }

    /// Returns true if eligible leader replicas are enabled (KIP-966).
    pub fn elr_enabled(&self) -> bool {
        self.level(feature::ELIGIBLE_LEADER_REPLICAS) >= 1
    }

    /// Iterates by name over all finalized features except `metadata.version`.
    pub fn others(&self) -> impl Iterator<Item = (&Arc<str>, i16)> {
        self.levels.iter().map(|(name, &level)| (name, level))
    }

    pub(super) fn set(&mut self, name: &str, level: i16) {
        match name {
            feature::METADATA_VERSION => self.metadata_version = level,
            _ if level == 0 => {
                self.levels.remove(name);
            }
            _ => {
                self.levels.insert(Arc::from(name), level);
            }
        }
    }
}
