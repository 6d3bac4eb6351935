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

use super::Key;

/// Fetch parameters of one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Wanted {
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
    pub send: SmallVec<[(Key, Wanted); 2]>,
    /// Partitions to remove from the session.
    pub forget: Vec<(Key, Uuid)>,
}

/// A session with one broker.
#[derive(Clone, Debug, Default)]
pub(super) struct FetchSession {
    id: i32,
    /// Epoch of the next request: 0 creates a session, -1 closes it.
    epoch: i32,
    partitions: SortedMap<Key, Wanted>,
    /// Partitions whose parameters may differ from those in `partitions`.
    changed: SortedSet<Key>,
}

impl FetchSession {
    const INITIAL: i32 = 0;
    const FINAL: i32 = -1;

    /// Marks a partition to be checked before the next request.
    pub fn touch(&mut self, key: Key) {
        self.changed.insert(key);
    }

    /// Returns true if the session has no partitions and no pending changes.
    pub fn is_empty(&self) -> bool {
        self.partitions.is_empty() && self.changed.is_empty()
    }

    /// Builds the next request, or returns `None` if there is nothing to fetch. `params` returns the
    /// parameters of a partition if it is to be fetched from this broker.
    pub fn build(&mut self, wanted: impl Fn(Key) -> Option<Wanted>) -> Option<NextFetch> {
        let full = self.epoch == FetchSession::INITIAL;
        let mut next = NextFetch { session_id: self.id, epoch: self.epoch, ..NextFetch::default() };
        for &key in &self.changed {
            match wanted(key) {
                Some(wanted) => {
                    let before = self.partitions.insert(key, wanted);
                    // A recreated topic has a new id, and the old one must be removed from the session.
                    if let Some(before) = before.filter(|before| before.topic_id != wanted.topic_id && !full)
                    {
                        next.forget.push((key, before.topic_id));
                    }
                    if !full && before != Some(wanted) {
                        next.send.push((key, wanted));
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
            next.send = self.partitions.iter().map(|(&key, &wanted)| (key, wanted)).collect();
        }
        if self.partitions.is_empty() {
            // The broker still caches the removed partitions, so the next request replaces the session.
            self.begin_again();
            return None;
        }
        Some(next)
    }

    /// Returns the parameters last requested for a partition.
    pub fn asked(&self, key: Key) -> Option<Wanted> {
        self.partitions.get(&key).copied()
    }

    /// Returns the id and epoch that close the session, if there is one.
    pub fn close(&mut self) -> Option<(i32, i32)> {
        (self.id != 0).then_some((self.id, FetchSession::FINAL))
    }

    /// Handles the top-level fields of a response. Returns true if its partition data is valid.
    pub fn answered(&mut self, error: ErrorCode, session_id: i32) -> bool {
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

    /// Replaces the session with a new one, after a request or response was lost.
    pub fn begin_again(&mut self) {
        self.epoch = FetchSession::INITIAL;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metadata::TopicIndex;
    use alloc::vec;

    const A: Key = (TopicIndex(0), 0);
    const B: Key = (TopicIndex(0), 1);

    fn at(offset: i64) -> Option<Wanted> {
        Some(Wanted { topic_id: Uuid::ZERO, offset, leader_epoch: 0 })
    }

    fn keys(next: &NextFetch) -> Vec<Key> {
        next.send.iter().map(|&(key, _)| key).collect()
    }

    #[test]
    fn names_only_what_changed() {
        let mut session = FetchSession::default();
        session.touch(A);
        session.touch(B);
        let next = session.build(|_| at(0)).unwrap();
        assert_eq!((next.session_id, next.epoch, keys(&next)), (0, 0, vec![A, B]));
        assert!(session.answered(ErrorCode::NONE, 77));

        session.touch(B);
        let next = session.build(|key| if key == B { at(5) } else { at(0) }).unwrap();
        assert_eq!((next.session_id, next.epoch, keys(&next)), (77, 1, vec![B]));
        assert!(session.answered(ErrorCode::NONE, 77));

        let next = session.build(|_| at(9)).unwrap();
        assert_eq!((next.epoch, keys(&next)), (2, vec![]), "nothing was touched");
        assert!(session.answered(ErrorCode::NONE, 77));

        session.touch(A);
        let next = session.build(|key| if key == A { None } else { at(5) }).unwrap();
        assert_eq!((next.epoch, next.forget.clone(), keys(&next)), (3, vec![(A, Uuid::ZERO)], vec![]));
    }

    #[test]
    fn begins_again_after_a_loss_with_everything() {
        let mut session = FetchSession::default();
        session.touch(A);
        session.build(|_| at(0)).unwrap();
        session.answered(ErrorCode::NONE, 77);
        session.begin_again();
        let next = session.build(|_| at(0)).unwrap();
        assert_eq!(
            (next.session_id, next.epoch, keys(&next)),
            (77, 0, vec![A]),
            "the old session is replaced"
        );
        assert!(!session.answered(ErrorCode::FETCH_SESSION_ID_NOT_FOUND, 0));
        let next = session.build(|_| at(0)).unwrap();
        assert_eq!((next.session_id, next.epoch, keys(&next)), (0, 0, vec![A]));
        assert!(session.answered(ErrorCode::NONE, 0), "the broker keeps no sessions");
        assert_eq!(session.build(|_| at(0)).unwrap().epoch, 0);
    }
}
