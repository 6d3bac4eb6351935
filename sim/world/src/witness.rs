//! Records which faults have hit something.
//!
//! Whatever a fault changes, such as a link or a disk, keeps the fault's id. The code that then drops a packet or
//! fails a write reports that id. Nothing in a run reads the result, so it is not part of the digest.

use wire::sorted::SortedSet;

/// The number that the caller of [`World::attribute_to`](crate::World::attribute_to) has given to a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FaultId(pub u32);

/// The hits in one part of the world.
#[derive(Clone, Debug, Default)]
pub(crate) struct Witnesses {
    /// The fault that is being injected.
    pub current: Option<FaultId>,
    hits: SortedSet<FaultId>,
}

impl Witnesses {
    /// Records a hit. `None` stands for a condition that no fault has caused, such as the initial size of a disk.
    pub fn hit(&mut self, fault: Option<FaultId>) {
        if let Some(fault) = fault {
            self.hits.insert(fault);
        }
    }

    /// Records that the current fault has hit something at once.
    pub fn hit_now(&mut self) {
        self.hit(self.current);
    }

    pub fn has_hit(&self, fault: FaultId) -> bool {
        self.hits.contains(&fault)
    }
}
