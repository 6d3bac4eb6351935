//! An episode is a few faults that overlap, after which the program may recover. A run has one or more episodes.

use super::point::{Outcome, Point};
use super::{FaultKind, MAX_IDLE_SECONDS};

/// The usual timeout of a request. After a fault of this length, a client may give up.
pub const TIMEOUT_SECONDS: u64 = 30;

#[derive(Clone, Debug, PartialEq)]
pub struct Episode {
    pub faults: Vec<Fault>,
    /// True if it meets the program's start, instead of waiting until the program works.
    pub is_at_start: bool,
    /// The seed and the position from which its times and its brokers are drawn.
    pub stream: (u64, usize),
    /// A further wait before the faults, with which a saved failure is tried in another timing.
    pub shift_ms: u64,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Fault {
    /// The number selects among the forms of the kind.
    Named(FaultKind, u64),
    Aimed(Aim),
}

/// An outcome at a point. Named faults that follow it in its episode happen while it lasts.
#[derive(Clone, Debug, PartialEq)]
pub struct Aim {
    pub point: Point,
    pub outcome: Outcome,
    /// The number of calls that pass first.
    pub skip: u64,
    pub extent: Extent,
    /// The longest wait for the call in seconds, unless the rhythm of the program needs more.
    pub wait: f64,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Extent {
    Times(u64),
    /// For [`Outcome::Timeout`], the delay of the one response.
    Seconds(u64),
}

impl Fault {
    pub fn kind(&self) -> FaultKind {
        match self {
            Fault::Named(kind, _) => *kind,
            Fault::Aimed(aim) => aim.outcome.kind(&aim.point),
        }
    }

    pub fn aim(&self) -> Option<&Aim> {
        if let Fault::Aimed(aim) = self { Some(aim) } else { None }
    }

    pub fn is_retriable(&self) -> bool {
        let outlasts_timeouts = |aim: &Aim| matches!(aim.extent, Extent::Seconds(TIMEOUT_SECONDS..));
        self.kind().is_retriable() && !self.aim().is_some_and(outlasts_timeouts)
    }

    /// Returns true if it is retriable, and over within seconds.
    pub fn is_mild(&self) -> bool {
        self.is_retriable() && !self.kind().kills_program()
    }

    /// Returns the name of a named fault, or the point and the outcome.
    pub fn label(&self) -> String {
        self.aim().map_or_else(|| self.kind().name().to_owned(), |aim| aim.outcome.describe(&aim.point))
    }

    fn describe(&self) -> String {
        match self.aim().filter(|aim| aim.outcome.can_repeat()).map(|aim| aim.extent) {
            Some(Extent::Times(times @ 2..)) => format!("{} {times} times", self.label()),
            Some(Extent::Seconds(seconds)) => format!("{} for {seconds} s", self.label()),
            _ => self.label(),
        }
    }
}

impl Episode {
    pub fn new(faults: Vec<Fault>, is_at_start: bool, stream: (u64, usize)) -> Episode {
        Episode { faults, is_at_start, stream, shift_ms: 0 }
    }

    pub fn named(kind: FaultKind, form: u64, stream: (u64, usize)) -> Episode {
        Episode::new(vec![Fault::Named(kind, form)], false, stream)
    }

    pub fn kinds(&self) -> impl Iterator<Item = FaultKind> {
        self.faults.iter().map(Fault::kind)
    }

    pub fn has(&self, kind: FaultKind) -> bool {
        self.kinds().any(|own| own == kind)
    }

    pub fn is_retriable(&self) -> bool {
        // A lasting fault goes on during the named one that follows it, of which an idle period is the longest.
        let is_prolonged = |pair: &[Fault]| {
            matches!(pair, [Fault::Aimed(Aim { extent: Extent::Seconds(seconds), .. }), Fault::Named(..)]
                if seconds + MAX_IDLE_SECONDS >= TIMEOUT_SECONDS)
        };
        self.faults.iter().all(Fault::is_retriable) && !self.faults.windows(2).any(is_prolonged)
    }

    pub fn is_mild(&self) -> bool {
        self.faults.iter().all(Fault::is_mild)
    }

    /// Returns a phrase such as `leader-change + OffsetForLeaderEpoch is lost for 7 s`.
    pub fn describe(&self) -> String {
        let faults = self.faults.iter().map(Fault::describe).collect::<Vec<_>>().join(" + ");
        if self.is_at_start { format!("at the start, {faults}") } else { faults }
    }
}
