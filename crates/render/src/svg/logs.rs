//! Reconstructs the log of a replica at any time from its appends and truncations.

use super::spans::Micros;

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

/// The log of a replica over time.
#[derive(Clone, Debug, Default)]
pub struct Log(Vec<Change>);

impl Log {
    /// Builds a log from changes in any order. Truncations that remove nothing, as when a log is reopened,
    /// are dropped.
    pub fn new(mut changes: Vec<Change>) -> Log {
        changes.sort_by_key(|change| change.at);
        let mut end = 0;
        changes.retain(|change| {
            let changed = change.epoch >= 0 || change.next < end;
            if changed {
                end = change.next;
            }
            changed
        });
        Log(changes)
    }

    /// Returns the log end offset at `at`.
    pub fn end(&self, at: Micros) -> i64 {
        self.0.iter().rfind(|change| change.at <= at).map_or(0, |change| change.next)
    }

    /// Returns the first time in `from..to` at which the record at `offset` is missing from the log.
    pub fn first_missing(&self, offset: i64, from: Micros, to: Micros) -> Option<Micros> {
        if self.end(from) <= offset {
            return Some(from);
        }
        let removes_offset = |change: &&Change| change.epoch < 0 && change.next <= offset;
        self.0
            .iter()
            .filter(|change| from < change.at && change.at < to)
            .find(removes_offset)
            .map(|change| change.at)
    }

    /// Returns the time of the last truncation.
    pub fn last_truncation(&self) -> Option<Micros> {
        self.0.iter().rfind(|change| change.epoch < 0).map(|change| change.at)
    }

    /// Returns the time of the last truncation up to `at`, and the number of records that it removed.
    pub fn truncation_before(&self, at: Micros) -> Option<(Micros, i64)> {
        let last = self.0.iter().rposition(|change| change.at <= at && change.epoch < 0)?;
        let before = last.checked_sub(1).map_or(0, |before| self.0[before].next);
        Some((self.0[last].at, before - self.0[last].next))
    }

    /// Returns the contents of the log at `at`, and the pieces that were truncated before.
    pub fn at(&self, at: Micros) -> (Vec<Piece>, Vec<Piece>) {
        let (mut pieces, mut truncated): (Vec<Piece>, Vec<Piece>) = (Vec::new(), Vec::new());
        for change in self.0.iter().take_while(|change| change.at <= at) {
            while let Some(last) = pieces.pop_if(|last| last.next > change.first) {
                let first = last.first.max(change.first);
                truncated.push(Piece { first, ..last });
                if last.first < change.first {
                    pieces.push(Piece { next: change.first, ..last });
                }
            }
            let Change { first, next, epoch, .. } = *change;
            match pieces.last_mut() {
                Some(last) if last.epoch == epoch && last.next == first => last.next = next,
                _ if next > first => pieces.push(Piece { first, next, epoch }),
                _ => {}
            }
        }
        (pieces, truncated)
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
        assert_eq!((log.end(4), log.end(9), log.end(99)), (628, 250, 921));
        let missing = [(300, 1, 9), (300, 4, 12), (100, 4, 12), (700, 4, 12)];
        let missing = missing.map(|(offset, from, to)| log.first_missing(offset, from, to));
        assert_eq!(missing, [Some(1), Some(9), None, Some(4)]);
        assert_eq!(
            (log.last_truncation(), log.truncation_before(8), log.truncation_before(99)),
            (Some(9), None, Some((9, 378)))
        );
        assert_eq!(log.at(8), (vec![piece(0, 628, 0)], vec![]));
        assert_eq!(log.at(10), (vec![piece(0, 250, 0), piece(250, 921, 2)], vec![piece(250, 628, 0)]));
    }

    #[test]
    fn records_match_only_within_an_epoch() {
        let leader = [piece(0, 250, 0), piece(250, 900, 2)];
        assert_eq!(compare(piece(0, 628, 0), &leader), (vec![piece(0, 250, 0)], vec![piece(250, 628, 0)]));
        assert_eq!(compare(piece(250, 800, 2), &leader), (vec![piece(250, 800, 2)], vec![]));
        assert_eq!(compare(piece(5, 9, 1), &leader), (vec![], vec![piece(5, 9, 1)]));
    }
}
