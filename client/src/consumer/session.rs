//! The client's side of a fetch session (KIP-227; `FetchSessionHandler.java`).
//!
//! The broker caches the session's partitions, so that a request lists only changes. The first request of a
//! session is a full fetch. A new session starts when a request is lost or the broker has evicted the
//! session.

use alloc::vec::Vec;

use smallvec::SmallVec;
use wire::Uuid;
use wire::error::ErrorCode;
use wire::sorted::{SortedMap, SortedSet};

use super::PartitionKey;

/// Fetch parameters of one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct FetchParams {
    pub topic_id: Uuid,
    pub offset: i64,
    pub leader_epoch: i32,
}

/// The next request of a session.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct NextFetch {
    pub session_id: i32,
    pub epoch: i32,
    /// Partitions to add or update.
    pub send: SmallVec<(PartitionKey, FetchParams), 2>,
    /// Partitions to remove from the session.
    pub forget: Vec<(PartitionKey, Uuid)>,
}

/// A session with one broker.
#[derive(Clone, Debug, Default)]
pub(super) struct FetchSession {
    id: i32,
    /// Epoch of the next request: 0 creates a session, -1 closes it.
    epoch: i32,
    partitions: SortedMap<PartitionKey, FetchParams>,
    /// Partitions whose parameters may differ from those in `partitions`.
    changed: SortedSet<PartitionKey>,
}

impl FetchSession {
    const INITIAL: i32 = 0;
    const FINAL: i32 = -1;

    /// Marks a partition to be checked before the next request.
    pub fn touch(&mut self, key: PartitionKey) {
        self.changed.insert(key);
    }

    /// Returns true if the session has no partitions and no pending changes.
    pub fn is_empty(&self) -> bool {
        self.partitions.is_empty() && self.changed.is_empty()
    }

    /// Builds the next request, or returns `None` if there is nothing to fetch. `params` returns the
    /// parameters of a partition if it is to be fetched from this broker.
    pub fn build(&mut self, params: impl Fn(PartitionKey) -> Option<FetchParams>) -> Option<NextFetch> {
        let full = self.epoch == FetchSession::INITIAL;
        let mut next = NextFetch { session_id: self.id, epoch: self.epoch, ..NextFetch::default() };
        for &key in &self.changed {
            match params(key) {
                Some(params) => {
                    let before = self.partitions.insert(key, params);
                    // A recreated topic has a new id, and the old one must be removed from the session.
                    if let Some(before) = before.filter(|before| before.topic_id != params.topic_id && !full)
                    {
                        next.forget.push((key, before.topic_id));
                    }
                    if !full && before != Some(params) {
                        next.send.push((key, params));
                    }
                }
                None => {
                    if let Some(before) = self.partitions.remove(&key).filter(|_| !full) {
                        next.forget.push((key, before.topic_id));
                    }
                }
            }
        }
        self.changed.clear();
        if full {
            next.send = self.partitions.iter().map(|(&key, &params)| (key, params)).collect();
        }
        if self.partitions.is_empty() {
            // The broker still caches the removed partitions, so the next request replaces the session.
            self.restart();
            return None;
        }
        Some(next)
    }

    /// Returns the parameters last requested for a partition.
    pub fn requested(&self, key: PartitionKey) -> Option<FetchParams> {
        self.partitions.get(&key).copied()
    }

    /// Returns the id and epoch that close the session, if there is one.
    pub fn close(&mut self) -> Option<(i32, i32)> {
        (self.id != 0).then_some((self.id, FetchSession::FINAL))
    }

    /// Handles the top-level fields of a response. Returns true if its partition data is valid.
    pub fn handle_response(&mut self, error: ErrorCode, session_id: i32) -> bool {
        if error != ErrorCode::NONE {
            if error == ErrorCode::FETCH_SESSION_ID_NOT_FOUND {
                self.id = 0;
            }
            self.epoch = FetchSession::INITIAL;
            return false;
        }
        if session_id == 0 {
            // The broker did not create a session, so every request is a full fetch.
            self.id = 0;
            self.epoch = FetchSession::INITIAL;
        } else if self.epoch == FetchSession::INITIAL {
            self.id = session_id;
            self.epoch = 1;
        } else {
            self.epoch = if self.epoch == i32::MAX { 1 } else { self.epoch + 1 };
        }
        true
    }

    /// Removes all partitions without a request. The next request replaces the session.
    pub fn clear(&mut self) {
        self.partitions.clear();
        self.changed.clear();
        self.restart();
    }

    /// Replaces the session with a new one, after a request or response was lost.
    pub fn restart(&mut self) {
        self.epoch = FetchSession::INITIAL;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metadata::TopicIndex;
    use alloc::vec;

    const A: PartitionKey = (TopicIndex(0), 0);
    const B: PartitionKey = (TopicIndex(0), 1);

    fn at(offset: i64) -> Option<FetchParams> {
        Some(FetchParams { topic_id: Uuid::ZERO, offset, leader_epoch: 0 })
    }

    fn keys(next: &NextFetch) -> Vec<PartitionKey> {
        next.send.iter().map(|&(key, _)| key).collect()
    }

    #[test]
    fn incremental_fetch_lists_only_changes() {
        let mut session = FetchSession::default();
        session.touch(A);
        session.touch(B);
        let next = session.build(|_| at(0)).unwrap();
        assert_eq!((next.session_id, next.epoch, keys(&next)), (0, 0, vec![A, B]));
        assert!(session.handle_response(ErrorCode::NONE, 77));

        session.touch(B);
        let next = session.build(|key| if key == B { at(5) } else { at(0) }).unwrap();
        assert_eq!((next.session_id, next.epoch, keys(&next)), (77, 1, vec![B]));
        assert!(session.handle_response(ErrorCode::NONE, 77));

        let next = session.build(|_| at(9)).unwrap();
        assert_eq!((next.epoch, keys(&next)), (2, vec![]), "nothing was touched");
        assert!(session.handle_response(ErrorCode::NONE, 77));

        session.touch(A);
        let next = session.build(|key| if key == A { None } else { at(5) }).unwrap();
        assert_eq!((next.epoch, next.forget.clone(), keys(&next)), (3, vec![(A, Uuid::ZERO)], vec![]));
    }

    #[test]
    fn full_fetch_follows_a_lost_request() {
        let mut session = FetchSession::default();
        session.touch(A);
        session.build(|_| at(0)).unwrap();
        session.handle_response(ErrorCode::NONE, 77);
        session.restart();
        let next = session.build(|_| at(0)).unwrap();
        assert_eq!(
            (next.session_id, next.epoch, keys(&next)),
            (77, 0, vec![A]),
            "the old session is replaced"
        );
        assert!(!session.handle_response(ErrorCode::FETCH_SESSION_ID_NOT_FOUND, 0));
        let next = session.build(|_| at(0)).unwrap();
        assert_eq!((next.session_id, next.epoch, keys(&next)), (0, 0, vec![A]));
        assert!(session.handle_response(ErrorCode::NONE, 0), "the broker keeps no sessions");
        assert_eq!(session.build(|_| at(0)).unwrap().epoch, 0);
    }
}
