//! An episode is a few faults that overlap, after which the program may recover. A run has one or more episodes.

use super::fault::{Extent, ServiceFault, TIMEOUT_SECONDS};
use super::{MAX_IDLE_SECONDS, ServiceFaultKind};

#[derive(Clone, Debug, PartialEq)]
pub struct Episode {
    /// The named faults that follow a fault of the search happen while it lasts.
    pub faults: Vec<ServiceFault>,
    /// True if the second of two faults hits the requests with which the program handles the first.
    pub is_nested: bool,
    /// True if it meets the program's start, instead of waiting until the program works.
    pub is_at_start: bool,
    /// The seed and the position from which its times and its brokers are drawn.
    pub stream: (u64, usize),
    /// A further wait before the faults, with which a saved failure is tried in another timing.
    pub shift_ms: u64,
}

impl Episode {
    pub fn new(faults: Vec<ServiceFault>, is_at_start: bool, stream: (u64, usize)) -> Episode {
        Episode { faults, is_nested: false, is_at_start, stream, shift_ms: 0 }
    }

    pub fn kinds(&self) -> impl Iterator<Item = ServiceFaultKind> {
        self.faults.iter().map(ServiceFault::kind)
    }

    pub fn has(&self, kind: ServiceFaultKind) -> bool {
        self.kinds().any(|own| own == kind)
    }

    pub fn is_retriable(&self) -> bool {
        // A lasting fault goes on during the named one that follows it, of which an idle period is the longest.
        let is_prolonged = |pair: &[ServiceFault]| {
            matches!(pair, [ServiceFault { extent: Extent::Seconds(seconds), kind, .. }, next]
                if !kind.is_named() && next.kind.is_named() && *seconds >= TIMEOUT_SECONDS - MAX_IDLE_SECONDS)
        };
        !self.is_nested
            && self.faults.iter().all(ServiceFault::is_retriable)
            && !self.faults.windows(2).any(is_prolonged)
    }

    pub fn is_long(&self) -> bool {
        self.faults.iter().any(ServiceFault::is_long)
    }

    pub fn restarts_program(&self) -> bool {
        self.faults.iter().any(ServiceFault::restarts_program)
    }

    /// Returns true if it does not wait until the program works, so that it must be the first of its run.
    pub fn meets_start(&self) -> bool {
        self.is_at_start || self.faults[0].begins_at_start()
    }

    /// Says what happens in it, where [`Episode::describe`] has only the names of named faults.
    pub fn details(&self) -> String {
        let separator = if self.is_nested { "; meanwhile, " } else { "; " };
        Vec::from_iter(self.faults.iter().map(ServiceFault::describe)).join(separator)
    }

    pub fn is_mild(&self) -> bool {
        self.faults.iter().all(ServiceFault::is_mild)
    }

    /// Returns a phrase such as `leader-change + OffsetForLeaderEpoch is lost for 7 s`.
    pub fn describe(&self) -> String {
        let phrase =
            |fault: &ServiceFault| if fault.kind.is_named() { fault.label() } else { fault.describe() };
        let faults = self.faults.iter().map(phrase).collect::<Vec<_>>().join(" + ");
        if self.is_at_start { format!("at the start, {faults}") } else { faults }
    }
}
