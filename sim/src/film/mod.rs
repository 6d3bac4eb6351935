//! The film of a run: a recording from which any moment can be shown without the simulator.
//!
//! - A `Camera` in the observer hears every event of the run, as the checkers do, and every line of the timeline. The
//!   [`Tape`](crate::world::Tape) of the world has the frames. Both change nothing: the digest is the same with a film.
//! - A run without a film pays one branch for an event.
//! - Nothing is sampled. What there is much of (frames, appends, messages, …) is kept in [`table`]s of numbers; the
//!   rest are [`fact`]s, and [`causes`] says of each what brought it about.
//! - [`document`] writes the film as JSON. `docs/film.md` describes the format.

pub mod causes;
pub mod document;
pub mod fact;
mod format;
mod keys;
mod messages;
mod reel;
pub mod table;
mod waits;

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::world::{Flight, SimTime};
use client::{MessageId, TopicPartition};
use fact::Fact;
pub use messages::{Fate, Message};
pub(crate) use reel::{Heard, Reel};
use table::Table;
use wire::Rope;

/// Records a run, or does not.
#[derive(Debug, Default)]
pub(crate) struct Camera(Option<Box<Reel>>);

/// A copy of a run looks ahead, or judges what would be if it ended now. That is not what happens, and is not filmed.
impl Clone for Camera {
    fn clone(&self) -> Camera {
        Camera(None)
    }
}

impl Camera {
    /// Begins to record; `bytes`: the content of frames as well.
    pub fn start(&mut self, bytes: bool) {
        self.0.get_or_insert_default().keeps_bytes = bytes;
    }

    #[inline]
    pub fn is_recording(&self) -> bool {
        self.0.is_some()
    }

    /// Where to record, if it does.
    #[inline]
    pub fn reel(&mut self) -> Option<&mut Reel> {
        self.0.as_deref_mut()
    }

    /// What was recorded.
    pub fn take(&mut self) -> Option<Box<Reel>> {
        self.0.take()
    }
}

/// What was recorded of a run.
#[derive(Clone, Debug, Default)]
pub struct Film {
    /// When step 0 began.
    pub origin: SimTime,
    /// When the run ended.
    pub end: SimTime,
    /// The names of all processes. Tables and facts name a process by its place here.
    pub processes: Vec<Arc<str>>,
    /// All partitions that somebody spoke of, but those of coordinators. Others name a partition by its place here.
    pub partitions: Vec<TopicPartition>,
    /// The groups, likewise.
    pub groups: Vec<Arc<str>>,
    /// What happened, in order.
    pub facts: Vec<Fact>,
    /// The host of each process, by name and address.
    pub hosts: Vec<(Arc<str>, String)>,
    /// Every frame, in the order in which they were sent.
    pub frames: Vec<Flight>,
    /// The bytes of each frame, prefix included, if they were kept.
    pub contents: Vec<Rope>,
    /// Records that came into a log: when, process, partition, first and last offset, leader epoch.
    pub appends: Table<6>,
    /// Logs that end elsewhere since they were cut, or opened: when, process, partition, log end offset.
    pub ends: Table<4>,
    /// Logs that begin elsewhere: when, process, partition, log start offset.
    pub starts: Table<4>,
    /// High watermarks that moved: when, process, partition, offset.
    pub watermarks: Table<4>,
    /// What consumers were given: when, process, partition, first and last offset.
    pub reads: Table<5>,
    /// What groups committed: when, group, partition, offset.
    pub commits: Table<4>,
    /// The ends of transactions in logs: when, process, partition, offset, and 1 for a commit.
    pub markers: Table<5>,
    /// What the checkers' findings are about, in their order: the place of a partition.
    pub subjects: Vec<Option<u32>>,
    /// The messages of each process that produces, by their numbers.
    pub messages: BTreeMap<u32, Vec<Message>>,
    /// Of what the messages of programs that copy are copies, by process and number.
    pub copies: BTreeMap<(u32, u64), MessageId>,
}
