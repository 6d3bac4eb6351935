//! The controller's interface to the quorum: appending to the metadata log.

use wire::records::MetadataRecord;

use crate::ctx::Ctx;
use crate::raft::{AppendError, AppendedAt, Raft};

/// The metadata log of the quorum's leader.
pub trait MetadataLog {
    /// Returns the offset of the next appended record. A registering broker gets it as its epoch.
    fn next_offset(&self) -> i64;

    /// Appends records atomically.
    fn append(&mut self, ctx: &mut Ctx<'_>, records: &[MetadataRecord]) -> Result<AppendedAt, AppendError>;
}

impl MetadataLog for Raft {
    fn next_offset(&self) -> i64 {
        self.next_append_offset()
    }

    fn append(&mut self, ctx: &mut Ctx<'_>, records: &[MetadataRecord]) -> Result<AppendedAt, AppendError> {
        Raft::append(self, ctx, records)
    }
}
