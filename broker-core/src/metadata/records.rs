//! Selection of the version in which a metadata record is written.

use wire::records::MetadataRecord;

/// Returns the version in which a record is written under a `metadata.version` level.
///
/// Most records have one version. As in Kafka's controller, a `BrokerRegistrationChangeRecord` uses the
/// oldest version that can express its content, so that the logs are identical.
pub fn record_version(record: &MetadataRecord, metadata_version: i16) -> i16 {
    /// The `metadata.version` levels that introduced newer record versions.
    const IV_3_7_IV2: i16 = 17;
    const IV_4_0_IV1: i16 = 23;
    const IV_4_3_IV0: i16 = 30;
    match record {
        MetadataRecord::Partition(_) | MetadataRecord::PartitionChange(_) => match metadata_version {
            IV_4_0_IV1.. => 2,
            IV_3_7_IV2.. => 1,
            _ => 0,
        },
        MetadataRecord::RegisterBroker(_) => match metadata_version {
            IV_4_3_IV0.. => 4,
            IV_3_7_IV2.. => 3,
            8.. => 2,
            _ => 1,
        },
        MetadataRecord::BrokerRegistrationChange(change) => {
            if change.cordoned_log_dirs.is_some() {
                3
            } else if !change.log_dirs.is_empty() {
                2
            } else if change.in_controlled_shutdown != 0 {
                1
            } else {
                0
            }
        }
        _ => 0,
    }
}
