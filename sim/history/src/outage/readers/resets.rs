//! The outages in which `auto.offset.reset` makes a reader skip or repeat messages.

use account::{OutageKind, OutageReport};
use client::{ReportedError, ResetReason};
use wire::ErrorCode;

use super::reader::{Reader, STARTUP};
use super::{MemberId, Readers};
use crate::outage::interval::{Interval, Log, Subject};
use crate::wait::{Inspector, LostPosition};

/// The resets of a reader since the last sample.
#[derive(Clone, Default)]
pub(super) struct Resets {
    /// Each with the number of messages that it has skipped.
    lost: Vec<(LostPosition, u64)>,
    /// A group's first positions beyond offset 0.
    first: Vec<LostPosition>,
}

impl Resets {
    pub fn is_empty(&self) -> bool {
        self.lost.is_empty() && self.first.is_empty()
    }
}

impl Readers {
    /// Handles a position that a consumer has set. Returns true if it makes the reader skip or repeat messages.
    pub(super) fn on_reset(&mut self, member: MemberId, mut reset: LostPosition) -> bool {
        let is_inferred = self.member_of(reset.proc).is_none();
        let reader = &mut self.readers[member.reader];
        let Some(log) = self.logs.existing(reader.cluster, &reset.partition) else { return false };
        let is_in_log = reset.to <= log.end;
        // A Fetch beyond the log's end is refused, so it does not show where its sender will read.
        if is_inferred && !is_in_log {
            return false;
        }

        let cursor = log.cursor(member.reader, &reset.partition);
        let previous = cursor.position;
        let mut skipped = if is_in_log { cursor.seek(reader, reset.at, reset.to) } else { 0 };
        cursor.position = Some(reset.to);

        let lacks_commit = reset.reason == ResetReason::Start && reader.group.is_some();
        match previous {
            // The messages may have left the log before the reader began, so that none of them has waited.
            _ if reset.reason == ResetReason::OutOfRange => {
                skipped += cursor.unseen_within(reset.from..reset.to)
            }
            Some(previous) if lacks_commit => reset.from = previous,
            None if lacks_commit && reset.to > 0 => {
                reader.resets.first.push(LostPosition { from: 0, ..reset });
                return false;
            }
            _ => return false,
        }

        let is_lost = skipped > 0 || reset.to < reset.from;
        if is_lost {
            reader.resets.lost.push((reset, skipped));
        }
        is_lost
    }
}

impl Reader {
    pub fn report_resets(&mut self, inspector: &Inspector<'_>, log: &mut Log) {
        let Resets { lost, first } = std::mem::take(&mut self.resets);
        if !inspector.history.is_finishing() {
            log.add(self.lost_positions(inspector, &lost));
            log.add(self.first_positions(inspector, first));
        }
    }

    /// Reports the positions that were lost together as one outage.
    fn lost_positions(
        &self,
        inspector: &Inspector<'_>,
        lost: &[(LostPosition, u64)],
    ) -> Option<OutageReport> {
        let (first, _) = lost.first()?;
        let mut outage = Interval::new(OutageKind::Reset, first.at);
        if first.reason == ResetReason::OutOfRange {
            outage.error = Some(ReportedError::Code(ErrorCode::OFFSET_OUT_OF_RANGE));
        }
        for (reset, skipped) in lost {
            outage.add_partition(&reset.partition);
            outage.messages += reset.from.saturating_sub(reset.to).max(*skipped as i64) as u64;
            outage.failed += skipped;
        }

        outage.add_cause(first.at, inspector.lost_position(first, self.group.as_deref()));
        self.finish_reset(outage, inspector.name(first.proc))
    }

    /// Reports the records before a group's first positions as one outage.
    fn first_positions(
        &self,
        inspector: &Inspector<'_>,
        mut positions: Vec<LostPosition>,
    ) -> Option<OutageReport> {
        // A console consumer is meant to start at the end, and one that starts with the producers cannot help it.
        positions.retain(|first| {
            inspector.client_of(first.proc).is_some()
                && (inspector.is_started_by_step(first.proc) || first.at.since(self.first_start) >= STARTUP)
                && inspector.records_before(first) > 0
        });
        let first = positions.first()?;
        let mut outage = Interval::new(OutageKind::Reset, first.at);
        for position in &positions {
            outage.add_partition(&position.partition);
            outage.failed += inspector.records_before(position);
        }
        outage.messages = outage.failed;

        outage.add_cause(first.at, inspector.first_position(first, self.group.as_deref()?));
        self.finish_reset(outage, inspector.name(first.proc))
    }

    fn finish_reset(&self, mut outage: Interval, client: &str) -> Option<OutageReport> {
        outage.cluster_prefix.clone_from(&self.cluster_prefix);
        outage.finish(&Subject { client: client.to_owned(), group: self.group_name() }, true)
    }
}
