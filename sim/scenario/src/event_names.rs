//! The names of the events that `sometimes` and expectations can use.

use broker_core::event::Event;
use client::ClientEvent;
use strum::VariantNames;

/// The events of nodes that are too frequent to keep for expectations, or only explain other events. A test compares
/// this with the observer of a run.
const UNTRACKED_EVENTS: [&str; 8] = [
    "HighWatermarkAdvanced",
    "LogFlushed",
    "LogOpened",
    "MetadataAppended",
    "MetadataCommitted",
    "OffsetsCommitted",
    "RecordsAppended",
    "TimerExpired",
];

/// Returns the names of all event kinds, sorted.
pub fn event_names() -> Vec<&'static str> {
    let mut kinds: Vec<&'static str> = [Event::VARIANTS, ClientEvent::VARIANTS].concat();
    kinds.sort_unstable();
    kinds.dedup();
    kinds
}

/// Returns the names of the events that an expectation on a node can match, sorted.
pub(crate) fn node_event_names() -> Vec<&'static str> {
    let mut names = Event::VARIANTS.to_vec();
    names.retain(|name| !UNTRACKED_EVENTS.contains(name));
    names.sort_unstable();
    names
}
