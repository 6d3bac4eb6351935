//! Records which kinds of requests a client has sent. They tell what a command has done, however it was spelt.

use wire::{ApiKey, Rope};

use super::World;
use crate::ProcId;

/// A set of Kafka's APIs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SentRequests(u128);

impl SentRequests {
    pub fn contains(self, api: ApiKey) -> bool {
        self.0 & bit(api as i16) != 0
    }

    pub fn iter(self) -> impl Iterator<Item = ApiKey> {
        (0..u128::BITS as i16).filter_map(ApiKey::from_i16).filter(move |api| self.contains(*api))
    }

    /// Adds the API of a request. Its key follows the four bytes of the frame's size.
    #[inline(always)]
    pub(super) fn add(&mut self, frame: &Rope) {
        if let [_, _, _, _, high, low, ..] = *frame.head() {
            self.0 |= bit(i16::from_be_bytes([high, low]));
        }
    }
}

#[inline(always)]
fn bit(key: i16) -> u128 {
    1u128.checked_shl(key as u32).unwrap_or(0)
}

impl World {
    /// Returns what a simulated client or a command has sent, in all its incarnations.
    pub fn sent_requests(&self, client: ProcId) -> SentRequests {
        self.procs[client.0 as usize].sent_requests
    }
}
