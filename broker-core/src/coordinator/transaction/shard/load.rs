//! Loads a shard from its log when this broker becomes the leader, and unloads it when that ends.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::sync::Arc;
use alloc::vec::Vec;
use wire::ErrorCode;
use wire::batch::Batches;
use wire::records::{TransactionLogKey, TransactionLogValue};
use wire::sans_io::Instant;

use super::timers::next_run;
use super::{Cx, DeferredEvent, EndWaiter, TransactionShard, respond_added};
use crate::coordinator::transaction::decide::Entry;
use crate::coordinator::transaction::markers::Markers;
use crate::coordinator::transaction::state::{Transaction, TransactionState};
use crate::coordinator::transaction::{respond_end, respond_init};
use crate::event::{Event, TopicPartition};
use crate::metadata::TRANSACTION_TOPIC;

/// Maximum decompressed size of a batch, in bytes.
const DECOMPRESSED_LIMIT: usize = 100 << 20;

impl TransactionShard {
    /// Loads the partition and resumes the completion of decided transactions. The periodic checks count from
    /// `started_at`, the start of the coordinator.
    pub(in crate::coordinator::transaction) fn load(
        cx: &mut Cx<'_, '_>,
        partition: i32,
        epoch: i32,
        started_at: Instant,
    ) -> Result<TransactionShard, ErrorCode> {
        let now = cx.ctx.now.mono;
        let mut shard = TransactionShard {
            partition,
            epoch,
            entries: BTreeMap::new(),
            writes: VecDeque::new(),
            markers: Markers::default(),
            incomplete: Vec::new(),
            retry_at: None,
            abort_check: next_run(started_at, now, cx.ctx.config.transactions.abort_interval),
            expiry_check: next_run(started_at, now, cx.ctx.config.transactions.expiry_interval),
            open: 0,
        };
        shard.read(cx)?;
        let open = |entry: &&Entry| entry.current.state == TransactionState::Ongoing;
        shard.open = shard.entries.values().filter(open).count();
        let name = TopicPartition { topic: Arc::from(TRANSACTION_TOPIC), partition };
        cx.ctx.event(|| Event::CoordinatorLoaded { partition: name, epoch });
        let decided = shard.entries.iter().filter(|(_, entry)| entry.current.state.is_prepared());
        let decided: Vec<Arc<str>> = decided.map(|(id, _)| id.clone()).collect();
        for id in decided {
            shard.start_completion(cx, &id);
            shard.complete_if_written(cx, &id);
        }
        shard.markers.send(cx.ctx, partition, epoch);
        Ok(shard)
    }

    fn read(&mut self, cx: &mut Cx<'_, '_>) -> Result<(), ErrorCode> {
        let mut offset = None;
        loop {
            let records = cx.replicas.read_state(cx.ctx, self.log(), offset)?;
            let mut end = offset;
            for batch in Batches::new(&records).map_while(Result::ok) {
                end = Some(batch.header.next_offset());
                if batch.header.is_control() {
                    continue;
                }
                let Ok(records) = batch.records(cx.ctx.codecs, DECOMPRESSED_LIMIT) else { continue };
                for record in records.iter().map_while(Result::ok) {
                    self.replay(record.key, record.value);
                }
            }
            if end == offset {
                return Ok(());
            }
            offset = end;
        }
    }

    /// Applies a loaded record. Unknown records are skipped.
    fn replay(&mut self, key: Option<&[u8]>, value: Option<&[u8]>) {
        let Some(Ok(key)) = key.map(TransactionLogKey::decode_key) else { return };
        match value.map(TransactionLogValue::decode_value) {
            None => {
                self.entries.remove(&*key.transactional_id);
            }
            Some(Ok(value)) => {
                if let Some(transaction) = Transaction::from_value(&value) {
                    self.entries.insert(Arc::from(key.transactional_id), Entry::new(transaction, false));
                }
            }
            Some(Err(_)) => {}
        }
    }

    /// Fails all pending requests with NOT_COORDINATOR after losing the partition.
    pub(in crate::coordinator::transaction) fn unload(mut self, cx: &mut Cx<'_, '_>) {
        for write in core::mem::take(&mut self.writes) {
            let error = ErrorCode::NOT_COORDINATOR;
            match write.deferred {
                DeferredEvent::Init { token, .. } => respond_init(cx.ctx, token, Err(error)),
                DeferredEvent::Add { waiter, .. } => respond_added(cx, waiter, error),
                DeferredEvent::End { waiter: EndWaiter::Producer(token), .. } => {
                    respond_end(cx.ctx, token, Err(error));
                }
                DeferredEvent::End { waiter: EndWaiter::Init(token), .. } => {
                    respond_init(cx.ctx, token, Err(error));
                }
                DeferredEvent::End { waiter: EndWaiter::None, .. }
                | DeferredEvent::Complete { .. }
                | DeferredEvent::Expire { .. } => {}
            }
        }
        let partition = TopicPartition { topic: Arc::from(TRANSACTION_TOPIC), partition: self.partition };
        cx.ctx.event(|| Event::CoordinatorUnloaded { partition });
    }
}
