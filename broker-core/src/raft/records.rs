//! Encoding and decoding of the batches in the metadata log and its snapshots: metadata records and Raft
//! control records.
//!
//! A metadata record's value starts with the frame version, the record type and the record version, all
//! unsigned varints (`AbstractApiMessageSerde`). Logs and snapshots are untrusted input: anything unreadable
//! is an error.

use alloc::string::ToString;
use alloc::sync::Arc;
use alloc::vec::Vec;
use wire::batch::{Batch, BatchError, BatchHeader, Batches, ControlRecord};
use wire::records::{KRaftVersionRecord, LeaderChangeMessage, MetadataRecord, VotersRecord};
use wire::records::{leader_change_message, voters_record};
use wire::sans_io::Endpoint;
use wire::{Codecs, DecodeError, Reader, Rope, Uuid, Writer};

use super::voters::{ReplicaKey, VoterNode, VoterSet};
use crate::metadata::{
    Directories, LeaderRecoveryState, PartitionRegistration, PartitionRun, Replicas, SparseReplicas,
    TopicIdPartition, record_version,
};

const FRAME_VERSION: u32 = 1;

/// Maximum decompressed size of a batch, in bytes.
pub(super) const DECOMPRESSED_LIMIT: usize = 64 << 20;
/// Limit on the records to preallocate for a batch: the most that one request can write.
const MAX_RESERVED_RECORDS: i32 = 10_000;

/// Error from reading a log or a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecordsError {
    /// A batch or one of its records is corrupt.
    #[error("{0}")]
    Batch(#[from] BatchError),
    /// A record's value does not match its type and version.
    #[error("{0}")]
    Value(#[from] DecodeError),
    /// A record has an unknown frame version.
    #[error("unknown metadata record frame version {0}")]
    Frame(u32),
    /// A record of a data batch has no value.
    #[error("a metadata record at offset {0} has no value")]
    Null(i64),
}

/// Encodes a framed record in the version that the `metadata.version` level requires.
pub(super) fn encode_record(record: &MetadataRecord, metadata_version: i16) -> Vec<u8> {
    let version = record_version(record, metadata_version);
    let mut w = Writer::with_capacity(64);
    w.uvarint(FRAME_VERSION);
    w.uvarint(record.key() as u32);
    w.uvarint(version as u32);
    record
        .encode_fields(&mut w, version)
        .expect("record_version picks a version that can express the record");
    w.into_bytes().expect("the record was encoded without error above")
}

/// Decodes the value of a record in the metadata log.
pub fn decode_record(offset: i64, value: Option<&[u8]>) -> Result<MetadataRecord, RecordsError> {
    let mut r = Reader::from_slice(value.ok_or(RecordsError::Null(offset))?);
    let frame = r.uvarint()?;
    if frame != FRAME_VERSION {
        return Err(RecordsError::Frame(frame));
    }
    let bounded = |number: u32| i16::try_from(number).unwrap_or(-1);
    let key = bounded(r.uvarint()?);
    let version = bounded(r.uvarint()?);
    let record = MetadataRecord::decode_fields(key, &mut r, version)?;
    r.finish()?;
    Ok(record)
}

/// The fast path of [`decode_record`] for a PartitionRecord, of which every node reads one for each partition of the
/// cluster. Returns `None` for other records, and for one with a reassignment, tagged fields, missing directories
/// or 127 replicas or more.
#[inline(always)]
fn decode_partition_fast(value: &[u8]) -> Option<(TopicIdPartition, PartitionRegistration)> {
    // Frame version, record type and record version.
    let [1, 3, 1 | 2, rest @ ..] = value else { return None };
    let (partition_id, rest) = rest.split_first_chunk()?;
    let (topic_id, rest) = rest.split_first_chunk()?;
    let (replicas, rest) = short_array(rest)?;
    let (isr, rest) = short_array(rest)?;
    // Two empty arrays: the replicas that a reassignment removes and adds.
    let [1, 1, rest @ ..] = rest else { return None };
    let (leader, rest) = rest.split_first_chunk()?;
    let (leader_epoch, rest) = rest.split_first_chunk()?;
    let (partition_epoch, rest) = rest.split_first_chunk()?;
    let (directories, [0]) = short_array(rest)? else { return None };
    if directories.len() != replicas.len() {
        return None;
    }
    let registration = PartitionRegistration {
        replicas: broker_ids(replicas),
        directories: match *directories {
            [a, b, c] => Directories::inline([Uuid(a), Uuid(b), Uuid(c)]),
            _ => directories.iter().copied().map(Uuid).collect(),
        },
        isr: broker_ids(isr),
        sparse: SparseReplicas::default(),
        leader: i32::from_be_bytes(*leader),
        leader_recovery_state: LeaderRecoveryState::Recovered,
        leader_epoch: i32::from_be_bytes(*leader_epoch),
        partition_epoch: i32::from_be_bytes(*partition_epoch),
    };
    Some((
        TopicIdPartition { topic_id: Uuid(*topic_id), partition: i32::from_be_bytes(*partition_id) },
        registration,
    ))
}

#[inline(always)]
fn broker_ids(ids: &[[u8; 4]]) -> Replicas {
    let id = i32::from_be_bytes;
    match *ids {
        [a, b, c] => Replicas::inline([id(a), id(b), id(c)]),
        _ => ids.iter().copied().map(id).collect(),
    }
}

/// Splits off a compact array of elements of `N` bytes whose length takes one byte.
#[inline(always)]
fn short_array<const N: usize>(bytes: &[u8]) -> Option<(&[[u8; N]], &[u8])> {
    let [len_plus_one @ 1..0x80, rest @ ..] = bytes else { return None };
    let (elements, rest) = rest.split_at_checked(usize::from(len_plus_one - 1) * N)?;
    Some((elements.as_chunks().0, rest))
}

/// A decoded batch.
#[derive(Clone, Debug)]
pub(super) struct MetadataBatch {
    pub(super) header: BatchHeader,
    pub(super) content: BatchContent,
}

#[derive(Clone, Debug)]
pub(super) enum BatchContent {
    /// Metadata records, and the partitions that were read by the fast path instead.
    Data(Vec<MetadataRecord>, Vec<PartitionRun>),
    Control(Vec<ControlRecord>),
}

/// Decodes the complete batches of a chunk of a log or snapshot, in order.
pub(super) fn read_batches(
    records: &Rope,
    codecs: &dyn Codecs,
    mut visit: impl FnMut(MetadataBatch) -> Result<(), RecordsError>,
) -> Result<(), RecordsError> {
    for batch in Batches::new(records) {
        visit(read_batch(&batch?, codecs)?)?;
    }
    Ok(())
}

/// Decodes only the control records, each with its offset. Data batches are skipped by their headers.
pub(super) fn read_control_records(
    records: &Rope,
    codecs: &dyn Codecs,
    mut visit: impl FnMut(i64, ControlRecord),
) -> Result<(), RecordsError> {
    for batch in Batches::new(records) {
        let batch = batch?;
        if !batch.header.is_control() {
            continue;
        }
        for record in &batch.records(codecs, DECOMPRESSED_LIMIT)? {
            let record = record?;
            visit(record.offset, ControlRecord::from_record(&record)?);
        }
    }
    Ok(())
}

fn read_batch(batch: &Batch, codecs: &dyn Codecs) -> Result<MetadataBatch, RecordsError> {
    let records = batch.records(codecs, DECOMPRESSED_LIMIT)?;
    let content = if batch.header.is_control() {
        let control =
            records.iter().map(|record| ControlRecord::from_record(&record?)).collect::<Result<_, _>>();
        BatchContent::Control(control?)
    } else {
        let (mut data, mut runs) = (Vec::new(), Vec::<PartitionRun>::new());
        for (index, record) in records.iter().enumerate() {
            let record = record?;
            let Some((id, registration)) = record.value.and_then(decode_partition_fast) else {
                data.push(decode_record(record.offset, record.value)?);
                continue;
            };
            if runs.last().is_none_or(|run| (run.position, run.topic_id) != (data.len(), id.topic_id)) {
                // A batch with one topic is the large case, and its run takes the rest of the batch.
                let rest =
                    (batch.header.record_count.clamp(0, MAX_RESERVED_RECORDS) as usize).saturating_sub(index);
                let partitions = Vec::with_capacity(if runs.is_empty() { rest } else { 0 });
                runs.push(PartitionRun { position: data.len(), topic_id: id.topic_id, partitions });
            }
            runs.last_mut()
                .expect("a run was pushed above if there was none")
                .partitions
                .push((id.partition, registration));
        }
        BatchContent::Data(data, runs)
    };
    Ok(MetadataBatch { header: batch.header, content })
}

/// Builds the control record that starts an epoch.
pub(super) fn leader_change(leader: i32, voters: &VoterSet, granting: &[i32]) -> ControlRecord {
    let voter = |id| leader_change_message::Voter { voter_id: id, voter_directory_id: Uuid::ZERO };
    ControlRecord::LeaderChange(LeaderChangeMessage {
        version: 0,
        leader_id: leader,
        voters: voters.ids().map(voter).collect(),
        granting_voters: granting.iter().copied().map(voter).collect(),
    })
}

/// The control record that sets kraft.version.
pub(super) fn kraft_version(version: i16) -> ControlRecord {
    ControlRecord::KRaftVersion(KRaftVersionRecord { version: 0, kraft_version: version })
}

/// The control record that sets the voters.
pub(super) fn voters_record(voters: &VoterSet) -> ControlRecord {
    let voter = |node: &VoterNode| voters_record::Voter {
        voter_id: node.key.id,
        voter_directory_id: node.key.directory_id,
        endpoints: node.listeners.iter().map(endpoint).collect(),
        kraft_version_feature: voters_record::KRaftVersionFeature {
            min_supported_version: node.supported_kraft_versions.0,
            max_supported_version: node.supported_kraft_versions.1,
        },
    };
    ControlRecord::KRaftVoters(VotersRecord {
        version: 0,
        voters: voters.nodes().iter().map(voter).collect(),
    })
}

fn endpoint((name, at): &(Arc<str>, Endpoint)) -> voters_record::Endpoint {
    voters_record::Endpoint { name: name.to_string(), host: at.host.to_string(), port: at.port }
}

/// Returns the voter set in a control record.
pub(super) fn voter_set(record: &VotersRecord) -> VoterSet {
    let node = |voter: &voters_record::Voter| VoterNode {
        key: ReplicaKey::new(voter.voter_id, voter.voter_directory_id),
        listeners: voter
            .endpoints
            .iter()
            .map(|e| (Arc::from(e.name.as_str()), Endpoint::new(e.host.as_str(), e.port)))
            .collect(),
        supported_kraft_versions: (
            voter.kraft_version_feature.min_supported_version,
            voter.kraft_version_feature.max_supported_version,
        ),
    };
    VoterSet::new(record.voters.iter().map(node).collect())
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use wire::records::PartitionRecord;

    use super::*;

    fn fast_partition_record(value: &[u8]) -> Option<PartitionRecord> {
        decode_partition_fast(value).map(|(id, registration)| registration.to_record(id))
    }

    #[test]
    fn the_fast_path_agrees_with_the_decoder_on_every_changed_byte() {
        let record = PartitionRecord {
            partition_id: 7,
            topic_id: Uuid([9; 16]),
            replicas: vec![1, 2, 3],
            isr: vec![3, 1],
            leader: 3,
            leader_epoch: 4,
            partition_epoch: 5,
            directories: vec![Uuid([200; 16]), Uuid([201; 16]), Uuid([202; 16])],
            ..PartitionRecord::default()
        };
        let value = encode_record(&record.clone().into(), i16::MAX);
        assert_eq!(fast_partition_record(&value), Some(record));
        for at in 0..value.len() {
            assert_eq!(fast_partition_record(&value[..at]), None);
            for byte in 0..=u8::MAX {
                let mut changed = value.clone();
                changed[at] = byte;
                if let Some(fast) = fast_partition_record(&changed) {
                    assert_eq!(decode_record(0, Some(&changed)), Ok(fast.into()), "byte {at} is {byte}");
                }
            }
        }
    }
}
