//! The film of a run: a recording from which any moment can be displayed without the simulator.
//!
//! - A `Recorder` in the observer receives every event of the run, as the checkers do, and every timeline
//!   line. The world's `FrameCapture` holds the frames. Neither affects the run: the digest is the same with
//!   a film.
//! - Without a film, the cost is one branch per event.
//! - Only `mechanism` is sampled. High-volume data (frames, appends, messages, …) is kept in numeric [`table`]s.
//!   Everything else is a [`fact`], and [`causes`] links each fact to its cause.
//! - [`document`] converts a recording to the types of [`format`](mod@format), which are written as JSON and read from it.
//!   The crate `story` adds the sentences. `docs/reference/film.md` describes the format.

mod builder;
mod clusters;
mod details;
pub mod document;
pub mod fact;
pub mod format;
mod keys;
mod live;
mod mechanism;
mod messages;
mod programs;
mod progress;
mod read;
mod stalls;
mod steps;
pub mod table;

use std::collections::BTreeMap;
use std::sync::Arc;

use scenario::ClusterId;
use world::{CapturedFrame, SimTime};

pub use builder::{FilmBuilder, ProcessEvent};
use client::{MessageId, TopicPartition};
pub use details::Details;
use fact::Fact;
pub use live::LiveFilm;
pub use messages::{Fate, Message};
pub use progress::Progress;
use table::Table;
use wire::Rope;

/// Records a run if filming is enabled.
#[derive(Debug, Default)]
pub struct Recorder(Option<Box<FilmBuilder>>);

/// A run is cloned to look ahead or to evaluate it as if it ended now. The clone is hypothetical, so it is
/// not filmed. The clones of a session are the exception: it can go back to them.
impl Clone for Recorder {
    fn clone(&self) -> Recorder {
        Recorder(self.0.as_ref().filter(|builder| builder.is_session).cloned())
    }
}

impl Recorder {
    /// Starts recording. `bytes` also keeps the contents of frames.
    pub fn start(&mut self, bytes: bool) -> &mut FilmBuilder {
        let builder = self.0.get_or_insert_default();
        builder.keeps_bytes = bytes;
        builder
    }

    #[inline]
    pub fn is_recording(&self) -> bool {
        self.0.is_some()
    }

    /// Returns the film under construction, if recording is enabled.
    #[inline]
    pub fn builder(&mut self) -> Option<&mut FilmBuilder> {
        self.0.as_deref_mut()
    }

    /// Continues a recording that [`Recorder::take`] has returned.
    pub fn put_back(&mut self, builder: Box<FilmBuilder>) {
        self.0 = Some(builder);
    }

    /// Stops recording and returns the film under construction.
    pub fn take(&mut self) -> Option<Box<FilmBuilder>> {
        self.0.take()
    }
}

/// The recording of a run.
#[derive(Clone, Debug, Default)]
pub struct Film {
    /// The start of step 0.
    pub origin: SimTime,
    /// The end of the run.
    pub end: SimTime,
    /// The names of all processes. Tables and facts refer to a process by its index here.
    pub processes: Vec<Arc<str>>,
    /// All partitions that appeared in events, except those of internal topics. Tables and facts refer to a
    /// partition by its index here.
    pub partitions: Vec<TopicPartition>,
    /// The names of the groups, which are also referred to by index.
    pub groups: Vec<Arc<str>>,
    /// The names of the clusters; empty for the short form `cluster`.
    pub clusters: Vec<String>,
    /// The cluster of each partition, and of each group.
    pub partition_clusters: Vec<ClusterId>,
    pub group_clusters: Vec<ClusterId>,
    /// In chronological order.
    pub facts: Vec<Fact>,
    /// The host name and address of each process.
    pub hosts: Vec<(Arc<str>, String)>,
    /// Every frame, in the order in which they were sent.
    pub frames: Vec<CapturedFrame>,
    /// The bytes of each frame, prefix included, if they were kept.
    pub contents: Vec<Rope>,
    /// Appends to logs: time, process, partition, first and last offset, leader epoch.
    pub appends: Table<6>,
    /// Log end offsets after a log was truncated or opened: time, process, partition, offset.
    pub ends: Table<4>,
    /// Changes of log start offsets: time, process, partition, offset.
    pub starts: Table<4>,
    /// Changes of high watermarks: time, process, partition, offset.
    pub watermarks: Table<4>,
    /// Records that consumers received: time, process, partition, first and last offset.
    pub reads: Table<5>,
    /// Offset commits: time, group, partition, offset.
    pub commits: Table<4>,
    /// Transaction markers: time, process, partition, offset, and 1 for a commit.
    pub markers: Table<5>,
    /// The `client.id` of each member of a group and the time at which it joined, by its member id.
    pub members: BTreeMap<Arc<str>, (Arc<str>, SimTime)>,
    /// The messages of each producing process, indexed by message number.
    pub messages: BTreeMap<u32, Vec<Message>>,
    pub names: Vec<format::MessageName>,
    /// The original of each message that a transactional client copied, by process and message number.
    pub copies: BTreeMap<(u32, u64), MessageId>,
    /// Faults, errors and the contents of records.
    pub details: Details,
    mechanism: mechanism::Mechanism,
    pub progress: Progress,
    pub output: programs::Output,
    pub traces: Vec<format::Trace>,
    pub intercepts: Vec<format::Intercept>,
    losses: Vec<format::Loss>,
    pub appended: Vec<(usize, format::Micros)>,
    pub focus: Option<format::Focus>,
}
