//! What the caller decides about a run: its seed, its add-ons, what is recorded, and when it ends early.

use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use scenario::Duration;
use world::Runtime;

use super::addons::Addons;
use super::environment::capabilities::Support;
use super::experiment::Experiment;
use super::handle::Handle;
use super::script::Script;
use crate::observer::recording::Recording;

/// All that a run needs besides its scenario. The default is seed 0 on Highwater's nodes, with only a report.
#[derive(Clone, Debug, Default)]
pub struct Setup {
    pub seed: u64,
    /// The command line that repeats the run, for the report.
    pub reproduce: String,
    pub addons: Addons,
    pub recorders: Recorders,
    pub limits: RunLimits,
    /// Omits some steps of an earlier run.
    pub experiment: Option<Experiment>,
    /// Adds steps after the scenario's last one. It is locked for the whole run.
    pub script: Option<Arc<Mutex<dyn Script>>>,
    /// The runtime that executes the processes. It does not affect the result.
    pub runtime: Runtime,
}

/// The optional parts of an [`Outcome`](super::Outcome). None of them changes an event.
#[derive(Clone, Debug, Default)]
pub struct Recorders {
    /// One line for each item of the digest and each system call.
    pub trace: bool,
    pub film: Filming,
    /// The clients' history as EDN.
    pub history: bool,
    /// All that the processes of add-ons print.
    pub output: bool,
    /// Interrupts the run at this time of the report, to take the stacks of the add-on's clients.
    pub stacks_at: Option<Duration>,
    /// The directory to which the nodes' disks are written at the end.
    pub disks: Option<PathBuf>,
    /// The recorders of the events behind findings. They are returned filled.
    pub recordings: Vec<Recording>,
    /// The steps before which the run is copied, as indexes in the steps of an earlier run of the seed.
    pub checkpoints: Vec<usize>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Filming {
    #[default]
    Off,
    /// The film is given up soon after the run has delivered more frames than this.
    UpToFrames(u64),
    Whole,
    /// The film includes the bytes of all frames, for a packet capture.
    WithBytes,
}

/// The bounds of a run, where they differ from those of its scenario.
#[derive(Clone, Debug, Default)]
pub struct RunLimits {
    /// Lowers the scenario's limit of virtual time.
    pub time: Option<Duration>,
    /// Publishes the progress of the run, and lets another thread interrupt it.
    pub handle: Option<Arc<Handle>>,
    /// Lets the run go on after steps and final expectations that do not hold.
    pub ignores_failed_expectations: bool,
    /// Makes chaos draw only the faults that other nodes than the run's own can have.
    pub faults: Option<Support>,
}

impl Setup {
    pub fn new(seed: u64, addons: &Addons) -> Setup {
        Setup { seed, addons: addons.clone(), ..Setup::default() }
    }

    /// Returns the setup of a run without add-ons.
    pub fn of_seed(seed: u64) -> Setup {
        Setup { seed, ..Setup::default() }
    }

    /// Returns the setup of another run with this seed, these add-ons and this handle.
    pub fn for_rerun(&self) -> Setup {
        let limits = RunLimits { handle: self.limits.handle.clone(), ..RunLimits::default() };
        Setup { limits, ..Setup::new(self.seed, &self.addons) }
    }

    #[must_use]
    pub fn filmed(mut self) -> Setup {
        self.recorders.film = Filming::Whole;
        self
    }

    #[must_use]
    pub fn with_history(mut self) -> Setup {
        self.recorders.history = true;
        self
    }

    #[must_use]
    pub fn stoppable(mut self, handle: &Arc<Handle>) -> Setup {
        self.limits.handle = Some(handle.clone());
        self
    }

    #[must_use]
    pub fn ignoring_failed_expectations(mut self) -> Setup {
        self.limits.ignores_failed_expectations = true;
        self
    }

    /// Returns true once the handle has been stopped.
    pub fn is_stopped(&self) -> bool {
        self.limits.handle.as_ref().is_some_and(|handle| handle.is_stopped())
    }
}
