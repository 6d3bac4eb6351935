//! Cluster metadata: the state built from the records of `__cluster_metadata-0`.
//!
//! Every node keeps a [`MetadataImage`] by applying committed records in offset order. The active controller
//! keeps a second one that also includes its uncommitted records. [`ImageDelta`] collects the changes, so
//! that images need not be compared, and [`MetadataImage::to_records`] turns an image back into the records
//! of a snapshot (KIP-630).
//!
//! Cloning an image is cheap: topics are shared and copied on write.
//!
//! Follows Apache Kafka's `metadata` module (`image`, `metadata.PartitionRegistration`,
//! `metadata.BrokerRegistration`) and KIP-500, KIP-858 (log directories), KIP-868 (metadata transactions) and
//! KIP-966 (eligible leader replicas).

mod acls;
mod cluster;
mod configs;
mod coordinators;
mod delta;
mod features;
mod image;
mod partition;
mod partition_set;
mod records;
mod security;
mod sparse_replicas;
mod topics;

pub use acls::AclImage;
pub(crate) use acls::acl_to_record;
pub use cluster::{BrokerRegistration, ControllerRegistration, FeatureRange, ListenerEndpoint};
pub use configs::{ConfigKey, ConfigurationsImage, ResourceType};
pub use coordinators::{CoordinatorTopics, GROUP_TOPIC, TRANSACTION_TOPIC, key_type, partition_for};
pub use delta::ImageDelta;
pub use features::{FeaturesImage, feature};
pub use image::{ImageError, MetadataImage, PartitionRun, ProducerIdsImage};
pub use partition::{
    Directories, LeaderRecoveryState, NO_LEADER, NO_LEADER_CHANGE, PartitionRegistration, Replicas,
    TopicIdPartition, directory,
};
pub use partition_set::PartitionSet;
pub use records::record_version;
pub use security::{ClientQuotasImage, QuotaEntity, SecurityImage};
pub use sparse_replicas::{SparseLists, SparseReplicas};
pub use topics::{TopicImage, TopicsImage};
