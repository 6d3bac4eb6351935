//! A list of broker ids that is empty in nearly all partitions.

use alloc::boxed::Box;
use core::fmt;
use core::ops::Deref;

use super::Replicas;

/// Broker ids that take one word while there are none. Every node keeps four such lists for each partition of the cluster.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct SparseReplicas(Option<Box<Replicas>>);

impl SparseReplicas {
    /// Removes all ids.
    pub fn clear(&mut self) {
        self.0 = None;
    }

    /// Returns the ids.
    #[inline]
    pub fn as_slice(&self) -> &[i32] {
        self.0.as_ref().map_or(&[], |ids| ids.as_slice())
    }
}

impl From<&[i32]> for SparseReplicas {
    #[inline]
    fn from(ids: &[i32]) -> SparseReplicas {
        SparseReplicas((!ids.is_empty()).then(|| Box::new(Replicas::from_slice(ids))))
    }
}

impl Deref for SparseReplicas {
    type Target = [i32];

    #[inline]
    fn deref(&self) -> &[i32] {
        self.as_slice()
    }
}

impl fmt::Debug for SparseReplicas {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.as_slice().fmt(f)
    }
}
