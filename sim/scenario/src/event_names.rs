//! The names of the events that `sometimes` can list.

use broker_core::event::Event;
use client::ClientEvent;
use strum::VariantNames;

/// Returns the names of all event kinds, sorted.
pub fn event_names() -> Vec<&'static str> {
    let mut kinds: Vec<&'static str> = [Event::VARIANTS, ClientEvent::VARIANTS].concat();
    kinds.sort_unstable();
    kinds.dedup();
    kinds
}
