//! Follows the offset up to which each replica would survive a power loss.
//!
//! The kernel writes data back without telling the broker, even after the broker has died. So this reads the disks.

use std::collections::BTreeMap;

use wire::batch::HEADER_LEN;
use world::{ProcId, World};

use crate::film::Film;
use crate::film::table::Table;

/// The positions of two fields in the header of a batch, which begins with its base offset.
const LENGTH_AT: usize = 8;
const LAST_OFFSET_DELTA_AT: usize = 23;
/// The bytes of a batch that its length does not count.
const LOG_OVERHEAD: u64 = 12;

#[derive(Clone, Debug, Default)]
pub(in crate::film) struct Flushed {
    /// Time, process, partition, offset.
    pub rows: Table<4>,
    /// By process and partition.
    logs: BTreeMap<(i64, i64), StoredLog>,
    /// The number of rows that were taken from the film's `appends`, and from its `ends`.
    seen_appends: usize,
    seen_ends: usize,
}

#[derive(Clone, Debug, Default)]
struct StoredLog {
    dir: String,
    /// The offset in the last row.
    recorded: i64,
    /// The end of the log when its broker last ran. `None` after a change.
    end: Option<i64>,
    cursor: SegmentCursor,
}

/// The place up to which the durable batches were read.
#[derive(Clone, Debug, Default)]
struct SegmentCursor {
    segment: String,
    position: u64,
    offset: i64,
}

impl Film {
    pub(in crate::film) fn record_flushed(&mut self, world: &World) {
        let Flushed { rows, logs, seen_appends, seen_ends } = &mut self.mechanism.flushed;
        for [_, proc, partition, ..] in &self.appends[*seen_appends..] {
            logs.entry((*proc, *partition)).or_default().end = None;
        }
        for [_, proc, partition, _] in &self.ends[*seen_ends..] {
            let log = logs.entry((*proc, *partition)).or_default();
            log.end = None;
            log.cursor = SegmentCursor::default();
        }
        *seen_appends = self.appends.len();
        *seen_ends = self.ends.len();

        for (&(process, index), stored) in logs.iter_mut().filter(|(_, log)| log.end != Some(log.recorded)) {
            let proc = ProcId(process as u32);
            let at = &self.partitions[index as usize];
            if let Some(log) =
                world.node(proc).and_then(|node| node.replicas()?.partition(&at.topic, at.partition)?.log)
            {
                log.dir().clone_into(&mut stored.dir);
                stored.end = Some(log.log_end_offset());
            }

            let offset = stored.cursor.advance(world, world.host_of(proc), &stored.dir).unwrap_or(0);
            if offset != stored.recorded {
                stored.recorded = offset;
                rows.push([world.now().0 as i64, process, index, offset]);
            }
        }
    }
}

impl SegmentCursor {
    /// Moves behind the last durable batch of a log, and returns the next offset.
    fn advance(&mut self, world: &World, host: u32, dir: &str) -> Option<i64> {
        let (segment, durable) = world.disk(host).last_durable_segment(dir, world.now())?;
        if segment != self.segment || durable < self.position {
            let offset = segment.strip_suffix(".log")?.parse().ok()?;
            *self = SegmentCursor { segment: segment.to_owned(), position: 0, offset };
        }

        while self.position < durable
            && let Some(header) =
                world.peek_file::<HEADER_LEN>(host, &format!("{dir}/{segment}"), self.position)
        {
            let base_offset = i64::from_be_bytes(*header.first_chunk()?);
            let size = LOG_OVERHEAD + u64::from(u32::from_be_bytes(*header[LENGTH_AT..].first_chunk()?));
            let last_delta = i32::from_be_bytes(*header[LAST_OFFSET_DELTA_AT..].first_chunk()?);
            // A power loss can leave half a batch, or zeroes.
            if size < HEADER_LEN as u64 || self.position + size > durable {
                break;
            }
            self.position += size;
            self.offset = base_offset.saturating_add(i64::from(last_delta) + 1);
        }
        Some(self.offset)
    }
}
