//! The lists of broker ids that are empty in nearly all partitions.

use alloc::boxed::Box;
use core::fmt;

use super::Replicas;

/// The lists that a partition has only during a reassignment, or while its ISR is below the minimum.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SparseLists<List> {
    pub removing: List,
    pub adding: List,
    pub elr: List,
    pub last_known_elr: List,
}

/// Stores [`SparseLists`] in one word while all are empty. Every node keeps them for each partition of the cluster.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct SparseReplicas(Option<Box<SparseLists<Replicas>>>);

impl SparseReplicas {
    #[inline]
    pub fn new(lists: SparseLists<&[i32]>) -> SparseReplicas {
        let SparseLists { removing, adding, elr, last_known_elr } = lists;
        // The derived `PartialEq` relies on this being the only form of four empty lists.
        if removing.is_empty() && adding.is_empty() && elr.is_empty() && last_known_elr.is_empty() {
            return SparseReplicas(None);
        }

        SparseReplicas(Some(Box::new(SparseLists {
            removing: Replicas::from(removing),
            adding: Replicas::from(adding),
            elr: Replicas::from(elr),
            last_known_elr: Replicas::from(last_known_elr),
        })))
    }

    #[inline]
    pub fn lists(&self) -> SparseLists<&[i32]> {
        let Some(stored) = &self.0 else { return SparseLists::default() };
        SparseLists {
            removing: &stored.removing,
            adding: &stored.adding,
            elr: &stored.elr,
            last_known_elr: &stored.last_known_elr,
        }
    }
}

impl fmt::Debug for SparseReplicas {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.lists().fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_combination_of_empty_lists_is_kept() {
        for filled in 0..16 {
            let list = |bit: u8, ids: &'static [i32]| if filled & bit == 0 { &[] } else { ids };
            let lists = SparseLists {
                removing: list(1, &[1]),
                adding: list(2, &[3, 2]),
                elr: list(4, &[4, 5, 6, 7, 8]),
                last_known_elr: list(8, &[9]),
            };

            let stored = SparseReplicas::new(lists);
            assert_eq!(stored.lists(), lists);
            assert_eq!(stored == SparseReplicas::default(), filled == 0);
        }
    }
}
