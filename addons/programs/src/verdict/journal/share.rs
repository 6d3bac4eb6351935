//! The part of a journal about share groups, which have no committed offset, but a state for each record.
//!
//! An acknowledgement is kept as a [`Commit`] of a single record, so that the same code explains both.

use std::collections::BTreeMap;

use checkers::handling::AcknowledgeType;
use wire::sans_io::Nanos;

use super::exchanges::millis;
use super::{Act, Answer, Commit, Exchange, Journal, MAX_REPEATS, PartitionId, Shared, Stamp};
use crate::verdict::frames::whole_records;
use crate::verdict::share_frames::{AcquiredPartition, ShareRequest, ShareResponse};

/// Kafka's default for `group.share.session.timeout.ms`. No frame has the value.
const SESSION_TIMEOUT: Nanos = Nanos::from_millis(45_000);

/// The delivered records of an input partition, by offset.
pub type ShareRecords = BTreeMap<i64, ShareRecord>;

#[derive(Clone, Debug, Default)]
pub struct ShareRecord {
    /// The broker's count at the last delivery. It includes deliveries whose response was lost.
    pub delivery_count: i16,
    last_delivery: Stamp,
    /// The latest ones, in the order of their requests.
    pub acknowledgements: Vec<Commit>,
}

impl ShareRecord {
    /// Returns the acknowledgement that may have ended the record's deliveries. Its response may be missing.
    pub fn final_acknowledgement(&self) -> Option<&Commit> {
        let candidates = self.acknowledgements.iter().filter(|it| {
            it.act.at > self.last_delivery
                && it.acknowledge_type != Some(AcknowledgeType::Release)
                && !matches!(it.answer, Answer::Error { .. })
        });
        candidates.max_by_key(|it| it.answer.is_acked())
    }

    /// Returns whether the broker has confirmed that it will not deliver the record again.
    pub fn is_settled(&self) -> bool {
        self.final_acknowledgement().is_some_and(|it| it.answer.is_acked())
    }
}

impl Journal {
    /// Returns `None` unless a share group has delivered this record.
    pub(crate) fn share_record(&self, partition: PartitionId, offset: i64) -> Option<&ShareRecord> {
        self.input.partition(partition).share.as_ref()?.get(&offset)
    }

    pub(crate) fn is_settled(&self, partition: PartitionId, offset: i64) -> bool {
        self.share_record(partition, offset).is_some_and(ShareRecord::is_settled)
    }

    pub(super) fn on_share_request(&mut self, act: Act, request: &ShareRequest) {
        self.share_groups.insert(request.group.clone());
        self.runs[act.run].session_timeout.get_or_insert(SESSION_TIMEOUT);

        for (partition, ranges) in &request.partitions {
            self.reads.topics.insert(partition.topic.clone());
            let Some(index) = self.input.index_of(partition) else { continue };
            self.input.partition_mut(index).last_request = Some(act);

            let records = self.share_records(index);
            for range in ranges {
                for (offset, record) in records.range_mut(range.offsets.clone()) {
                    let Some(how) = range.type_of(*offset) else { continue };
                    if record.acknowledgements.len() == MAX_REPEATS {
                        record.acknowledgements.remove(0);
                    }
                    record.acknowledgements.push(Commit {
                        act,
                        group: request.group.clone(),
                        offset: offset + 1,
                        acknowledge_type: Some(how),
                        transaction: None,
                        answer: Answer::None,
                        confirmed: false,
                        beyond_fetched: None,
                        last_fetched: None,
                    });
                }
            }
        }
    }

    pub(super) fn on_share_response(
        &mut self,
        shared: &mut Shared,
        exchange: Exchange,
        request: &ShareRequest,
        response: &ShareResponse,
    ) {
        let act = exchange.answered;
        // The records of a member that has vanished return only when their locks expire.
        let run = &mut self.runs[act.run];
        run.session_timeout = run.session_timeout.max(Some(millis(response.lock_timeout_ms)));

        for (partition, ranges) in &request.partitions {
            let Some(index) = self.input.index_of(partition) else { continue };
            let Some(error) = response.acknowledge_error(partition) else { continue };
            for range in ranges {
                let records = self.share_records(index).range_mut(range.offsets.clone());
                let all = records.flat_map(|(_, record)| &mut record.acknowledgements);
                for acknowledgement in all.filter(|it| it.act.at == exchange.sent) {
                    acknowledgement.answer = Answer::to_commit(act.at, error);
                }
            }
        }

        for partition in response.partitions.iter().filter(|it| it.data.error.is_none()) {
            self.reads.on_fetched(shared, exchange, false, &partition.data);
            self.on_acquired(shared, act, partition);
        }
    }

    fn on_acquired(&mut self, shared: &mut Shared, act: Act, partition: &AcquiredPartition) {
        let index = self.input.index_of(&partition.data.partition);
        let only_this = [act].into();
        for batch in partition.data.visible_batches(false) {
            for record in whole_records(&batch) {
                let Some(count) = partition.delivery_count(record.offset) else { continue };
                shared.effects.received += 1;
                self.last_activity = act.at.time;

                let Some(index) = index else { continue };
                // The isolation level is a setting of the group, so any transactional record may be an aborted one.
                self.input.add_fetch(shared, &only_this, index, &record, batch.header.is_transactional());
                let state = self.share_records(index).entry(record.offset).or_default();
                state.delivery_count = count;
                state.last_delivery = act.at;
            }
        }

        let Some(index) = index else { return };
        for (offsets, _) in &partition.acquired {
            self.input.partition_mut(index).cover(*offsets.start(), offsets.end() + 1);
        }
    }

    fn share_records(&mut self, partition: PartitionId) -> &mut ShareRecords {
        self.input.partition_mut(partition).share.get_or_insert_default()
    }
}
