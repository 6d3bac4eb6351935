//! Reconstructs the log of a replica at any time from its appends and truncations.

use crate::curve::{Curve, Episodes};
use crate::spans::Micros;

/// An append, or a truncation that removes everything from `first` on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Change {
    pub at: Micros,
    pub first: i64,
    /// The offset after the last record; equal to `first` for a truncation.
    pub next: i64,
    /// The leader epoch of the records; -1 for a truncation.
    pub epoch: i64,
}

/// Consecutive records of one leader epoch. Epoch and offset identify a record, so equal pieces have equal
/// contents.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Piece {
    pub first: i64,
    pub next: i64,
    pub epoch: i64,
}

impl Piece {
    pub fn has(&self, offset: i64, epoch: i64) -> bool {
        self.epoch == epoch && (self.first..self.next).contains(&offset)
    }
}

/// Records that a log has lost at one time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Removal {
    pub at: Micros,
    pub pieces: Vec<Piece>,
}

impl Removal {
    pub fn records(&self) -> i64 {
        self.pieces.iter().map(|piece| piece.next - piece.first).sum()
    }
}

/// The log of a replica over time.
#[derive(Clone, Debug, Default)]
pub struct Log {
    /// The log end offset.
    pub end: Curve,
    /// The log start offset.
    pub start: Curve,
    /// The high watermark, or -1 while it is unknown: a replica that restarts or truncates resets it without an event.
    pub watermark: Curve,
    /// The number of records that compaction has removed.
    pub compacted: Curve,
    /// The offset below which the records would survive a power loss. Only lessons and sessions record it.
    pub flushed: Curve,
    pub removals: Vec<Removal>,
    /// The intervals in which the broker has no role for the replica: it is down, has not loaded the metadata yet, or the
    /// log is offline.
    pub closed: Episodes,
    /// The intervals in which the directory of the log has failed.
    pub offline: Episodes,
    /// The times at which a fetch from the leader failed, with Kafka's name of the error.
    pub fetch_errors: Vec<(Micros, String)>,
    /// The pieces whenever they change by more than the growth of the last one.
    versions: Vec<(Micros, Vec<Piece>)>,
}

impl Log {
    /// Builds a log from changes in any order.
    pub fn new(mut changes: Vec<Change>) -> Log {
        changes.sort_by_key(|change| change.at);
        let (mut log, mut pieces) = (Log::default(), Vec::<Piece>::new());
        for Change { at, first, next, epoch } in changes.iter().copied() {
            let mut removed = Vec::new();
            while let Some(last) = pieces.pop_if(|last| last.next > first) {
                removed.insert(0, Piece { first: last.first.max(first), ..last });
                if last.first < first {
                    pieces.push(Piece { next: first, ..last });
                }
            }
            let grows = match pieces.last_mut() {
                Some(last) if last.epoch == epoch && last.next == first => {
                    last.next = next;
                    true
                }
                _ => {
                    pieces.extend((next > first).then_some(Piece { first, next, epoch }));
                    false
                }
            };
            if !grows || !removed.is_empty() {
                log.versions.push((at, pieces.clone()));
            }
            if let Some(end) = removed.last().map(|piece| piece.next) {
                // A power loss and a wipe at the same instant are one removal.
                let earlier = log.removals.pop_if(|it| it.at == at && it.pieces[0].first == end);
                removed.extend(earlier.into_iter().flat_map(|it| it.pieces));
                log.removals.push(Removal { at, pieces: removed });
            }
        }
        log.end = Curve::of_values(changes.iter().map(|change| (change.at, change.next)));
        log
    }

    /// Returns the contents of the log at `at`, including what retention and compaction have removed.
    pub fn pieces(&self, at: Micros) -> Vec<Piece> {
        let known = self.versions.partition_point(|(since, _)| *since <= at);
        let mut pieces = self.versions[..known].last().map_or_else(Vec::new, |(_, pieces)| pieces.clone());
        if let Some(last) = pieces.last_mut() {
            last.next = last.next.max(self.end.at(at));
        }
        pieces
    }
}

/// Splits a piece into the parts that another log also holds and those that it lacks.
pub fn compare(piece: Piece, other: &[Piece]) -> (Vec<Piece>, Vec<Piece>) {
    let (mut same, mut different, mut first) = (Vec::new(), Vec::new(), piece.first);
    let shared = |theirs: &&Piece| theirs.epoch == piece.epoch;
    for theirs in other.iter().filter(shared) {
        let (from, next) = (first.max(theirs.first), piece.next.min(theirs.next));
        if next <= from {
            continue;
        }
        if from > first {
            different.push(Piece { first, next: from, ..piece });
        }
        same.push(Piece { first: from, next, ..piece });
        first = next;
    }
    if first < piece.next {
        different.push(Piece { first, ..piece });
    }
    (same, different)
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn piece(first: i64, next: i64, epoch: i64) -> Piece {
        Piece { first, next, epoch }
    }

    /// Broker 1 appends 250 records and 378 more, dies, and truncates when it returns under a new leader.
    #[test]
    fn truncated_records_are_remembered() {
        let change = |at, first, next, epoch| Change { at, first, next, epoch };
        let log = Log::new(vec![
            change(9, 250, 250, -1),
            change(1, 0, 250, 0),
            change(2, 250, 628, 0),
            change(5, 628, 628, -1),
            change(10, 250, 921, 2),
        ]);
        assert_eq!((log.end.at(4), log.end.at(9), log.end.at(99)), (628, 250, 921));
        assert_eq!(log.removals, [Removal { at: 9, pieces: vec![piece(250, 628, 0)] }]);
        assert_eq!(log.pieces(8), [piece(0, 628, 0)]);
        assert_eq!(log.pieces(10), [piece(0, 250, 0), piece(250, 921, 2)]);
    }

    #[test]
    fn records_match_only_within_an_epoch() {
        let leader = [piece(0, 250, 0), piece(250, 900, 2)];
        assert_eq!(compare(piece(0, 628, 0), &leader), (vec![piece(0, 250, 0)], vec![piece(250, 628, 0)]));
        assert_eq!(compare(piece(250, 800, 2), &leader), (vec![piece(250, 800, 2)], vec![]));
        assert_eq!(compare(piece(5, 9, 1), &leader), (vec![], vec![piece(5, 9, 1)]));
    }
}
