//! The interface between the runner and the place where a scenario runs.
//!
//! An [`Environment`] provides time, processes, network faults and events. Its [`ClusterProbe`] answers questions about
//! the cluster without changing it. Neither interprets steps: that is the job of [`ScenarioRunner`].
//!
//! A step that exists only in the simulator, such as a fault of a disk, reaches the world through
//! [`Environment::simulator`]. A scenario that needs more than an environment's `capabilities` is refused before it runs.

pub mod capabilities;
#[cfg(madsim)]
mod functions;
pub(super) mod simulated;
pub mod view;

use std::pin::pin;
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use checkers::transactions::OpenTransactions;
use scenario::{Client, Direction, Duration, LinkSettings, Scenario};
use world::intercept::Control;
use world::{ProcId, ProcSpec, ProcState, ProcessFactory, SimTime, Simulation, Unsynced, VerbError};

use super::recovery::UnreadCursor;
use super::steps::evaluate::View;
use super::{RunFailure, ScenarioRunner};
use crate::observer::logs::LogContent;
use capabilities::{Capabilities, Unsupported};

/// A place where a scenario can run: the simulator, or real nodes.
///
/// The scenario's nodes exist from the beginning, as processes with the names that the scenario gives them. Events reach
/// the runner's observer only during [`advance`](Self::advance), [`deliver_events`](Self::deliver_events) and
/// [`refresh`](Self::refresh).
pub trait Environment: Capabilities {
    type Probe: ClusterProbe;

    /// The time within which all brokers must be unfenced and all declared topics must have their full ISR.
    const STARTUP_TIMEOUT: Duration;

    /// The time that an expectation without `within` is given to hold. `None` evaluates it exactly once, which is
    /// meaningful only where time does not pass during the evaluation.
    const EXPECTATION_GRACE: Option<Duration>;

    fn probe(&self) -> &Self::Probe;

    fn now(&self) -> SimTime {
        self.probe().now()
    }

    /// Lets time pass until `done` returns true or `deadline` is reached, and returns the last result of `done`.
    ///
    /// `done` is called at the beginning, at the deadline, and whenever one of `inputs` may have changed. Fails if the
    /// run is interrupted, exceeds its time limit, or an assertion fails in a process. Steps use
    /// [`ScenarioRunner::advance`], which also restarts clients.
    fn advance(
        &mut self,
        runner: &mut ScenarioRunner,
        deadline: SimTime,
        inputs: &ConditionInputs,
        done: impl FnMut(&ScenarioRunner, &Self::Probe) -> bool,
    ) -> Result<bool, RunFailure>;

    /// Passes all pending events to the runner's observer.
    fn deliver_events(&mut self, runner: &mut ScenarioRunner);

    /// Brings the probe's answers about `inputs` up to date. A probe that reads the nodes directly needs no refresh.
    fn refresh(&mut self, _runner: &mut ScenarioRunner, _inputs: &ConditionInputs) {}

    /// Adds a process that is down, and its host if that is new.
    fn add_process(&mut self, spec: ProcSpec) -> ProcId;

    /// Replaces the factory of a process's next incarnation.
    fn set_factory(&mut self, proc: ProcId, factory: ProcessFactory);

    /// Applies an action to a process. Fails if [`ProcessAction::check`] does.
    fn control(
        &mut self,
        proc: ProcId,
        action: ProcessAction,
    ) -> impl Future<Output = Result<(), EnvironmentError>>;

    /// Starts a process without suspending, for a restart in the middle of a wait. The default suits an environment whose
    /// operations block the thread.
    fn start_now(&mut self, proc: ProcId) -> Result<(), EnvironmentError> {
        self.control_now(proc, ProcessAction::Start)
    }

    /// Applies an action without suspending. In the simulator, only a start can suspend.
    fn control_now(&mut self, proc: ProcId, action: ProcessAction) -> Result<(), EnvironmentError> {
        match pin!(self.control(proc, action)).poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(result) => result,
            Poll::Pending => panic!("a blocking environment never suspends"),
        }
    }

    /// Notes that a program is about to be stopped because the run is over, and not as a fault.
    fn finish_program(&mut self, _proc: ProcId) {}

    fn write_stdin(&mut self, proc: ProcId, bytes: Bytes) -> Result<(), EnvironmentError>;

    fn close_stdin(&mut self, proc: ProcId) -> Result<(), EnvironmentError>;

    fn change_network(&mut self, change: NetworkChange<'_>) -> Result<(), Unsupported>;

    /// Changes the rules of the [`Interceptor`](world::intercept::Interceptor) that the connections of clients pass.
    fn intercept(&mut self, _control: Control) -> Result<(), Unsupported> {
        Err(Unsupported("requests cannot be intercepted here"))
    }

    /// Ends every fault of the network, of disks and of clocks.
    fn heal_everything(&mut self);

    /// Creates the scenario's topics, of which there is at least one, with admin requests.
    fn create_topics(
        &mut self,
        runner: &mut ScenarioRunner,
        deadline: SimTime,
    ) -> impl Future<Output = Result<(), RunFailure>>;

    /// Checks the internal invariants of all nodes, where those are accessible.
    fn check_invariants(&mut self) -> Result<(), RunFailure> {
        Ok(())
    }

    /// Returns the simulator, for what exists only there: faults of disks and clocks, chaos, and the capture of frames.
    fn simulator(&mut self) -> Option<&mut Simulation> {
        None
    }
}

/// Read-only access to the processes, files and cluster state of an [`Environment`].
pub trait ClusterProbe {
    fn now(&self) -> SimTime;

    fn process(&self, name: &str) -> Option<ProcId>;

    fn process_state(&self, proc: ProcId) -> ProcState;

    /// Returns whether a process was started and has not ended. It may be paused.
    fn is_alive(&self, proc: ProcId) -> bool {
        !matches!(self.process_state(proc), ProcState::Down | ProcState::Halted)
    }

    /// Returns whether a process was started, and its runtime (a JVM) is still loading it.
    fn is_launching(&self, _proc: ProcId) -> bool {
        false
    }

    /// Returns the exit status of a process that has exited by itself.
    fn exit_code(&self, proc: ProcId) -> Option<i32>;

    fn host(&self, name: &str) -> Option<u32>;

    fn hosts(&self) -> impl Iterator<Item = u32>
    where
        Self: Sized;

    /// Returns the number of an outside client, which is both its host and its process in an intercept. The client need
    /// not have connected. `None` if the cluster has no outside clients.
    fn outside_client(&self, _client_id: &str) -> Option<u32> {
        None
    }

    /// Returns whether an outside client uses a transactional id, and no group has that name.
    fn is_outside_transactional_id(&self, _id: &str) -> bool {
        false
    }

    /// Adapts an argument of a command that runs on `host`, where nodes do not have the addresses of the scenario.
    fn command_argument(&self, _host: &str, argument: String) -> String {
        argument
    }

    /// Reads a file of a node's disk. `path` has no leading slash.
    fn read_file(&self, node: &str, path: &str) -> Option<Vec<u8>>;

    /// Returns the name of the active controller. This may block while the quorum has no leader.
    fn active_controller(&self, scenario: &Scenario) -> Option<String>;

    /// Returns whether all brokers are unfenced.
    fn brokers_ready(&self, scenario: &Scenario) -> bool;

    /// Returns the reason why the cluster cannot become ready, so that the runner need not wait for the timeout.
    fn startup_failure(&self) -> Option<RunFailure> {
        None
    }

    /// Returns whether a node has taken a log directory offline.
    fn has_offline_log_dir(&self, _proc: ProcId) -> bool {
        false
    }

    /// Returns the view on which expectations are evaluated.
    fn view<'a>(&'a self, runner: &'a ScenarioRunner) -> impl View + 'a
    where
        Self: Sized;

    fn has_running_leader(&self, runner: &ScenarioRunner, topic: &str, partition: i32) -> bool;

    /// Returns the log of a partition's leader, or `None` without a running leader.
    fn log_content(&self, runner: &ScenarioRunner, topic: &str, partition: i32) -> Option<LogContent>;

    /// Returns a node's log of a partition from the offset `start` on, even if the node is down. Only the simulator has it.
    fn stored_log(&self, node: &str, partition: &wire::TopicPartition, start: i64) -> Option<LogContent> {
        crate::observer::mirror_routes::stored_log(self.world()?, node, partition, start)
    }

    /// Returns `None` for real nodes.
    fn world(&self) -> Option<&world::World> {
        None
    }

    /// Returns whether an open transaction keeps `read_committed` consumers from the high watermark of a partition.
    fn has_open_transaction(&self, runner: &ScenarioRunner, topic: &str, partition: i32) -> bool;

    /// Returns the open transactions of all logs, and those that coordinators will end. It is empty if either is unknown.
    fn hanging_transactions(&self, _runner: &ScenarioRunner) -> OpenTransactions {
        OpenTransactions::default()
    }

    /// Returns whether the running consumers have read all committed records. Keep `cursor` for the next call.
    fn consumers_caught_up(&self, runner: &ScenarioRunner, cursor: &mut UnreadCursor) -> bool;

    /// Describes records that a running consumer has not read, if there are any.
    fn unread_by(&self, runner: &ScenarioRunner, consumer: &Client) -> Option<String>;

    /// Describes each condition that keeps the cluster from being healthy and idle.
    fn pending(&self, runner: &ScenarioRunner) -> Vec<String>;

    /// Returns whether damage that needs an operator explains all of [`pending`](Self::pending).
    fn is_only_damaged(&self, _runner: &ScenarioRunner) -> bool {
        false
    }
}

/// The inputs of a condition besides events. An environment may leave other state out of date.
#[derive(Clone, Debug, Default)]
pub struct ConditionInputs {
    pub time: TimeDependence,
    /// The states of brokers and partitions. The fields below have an effect only if this one is set.
    pub metadata: bool,
    /// The log start offsets and high watermarks of partitions.
    pub offsets: bool,
    /// The members and committed offsets of these groups.
    pub groups: Vec<String>,
    /// The leader and the voters of the metadata quorum.
    pub quorum: bool,
}

impl ConditionInputs {
    /// Returns the inputs of a condition on the states of brokers and partitions.
    pub fn metadata() -> ConditionInputs {
        ConditionInputs { metadata: true, ..ConditionInputs::default() }
    }

    /// Returns the inputs of a condition on how far the scenario's consumers have read.
    pub fn consumption(scenario: &Scenario) -> ConditionInputs {
        let mut groups: Vec<String> = super::finish::report::client_groups(scenario).cloned().collect();
        groups.sort();
        groups.dedup();
        ConditionInputs { offsets: true, groups, ..ConditionInputs::metadata() }
    }
}

/// The way in which a condition can change without an event.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TimeDependence {
    #[default]
    None,
    /// The condition counts processed records, whose processing ends at a known time.
    Processing,
    /// The condition is computed over a sliding window.
    Window,
}

/// A change of the state of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProcessAction {
    Start,
    /// SIGKILL. The process is down when the call returns.
    Kill,
    /// SIGTERM. The process shuts down while time passes.
    Stop,
    /// SIGSTOP.
    Pause,
    /// SIGCONT.
    Resume,
    /// The host of the process loses power.
    PowerOff(Unsynced),
}

impl ProcessAction {
    /// Checks that the action applies to the process `name` in this state.
    pub fn check(self, name: &str, state: ProcState) -> Result<(), VerbError> {
        let alive = !matches!(state, ProcState::Down | ProcState::Halted);
        let paused = state == ProcState::Paused;
        let name = name.to_owned();
        match self {
            ProcessAction::Start if alive => Err(VerbError::AlreadyRunning(name)),
            ProcessAction::Resume if !paused => Err(VerbError::NotPaused(name)),
            ProcessAction::Pause if paused => Err(VerbError::NotRunning { name, state }),
            ProcessAction::Start => Ok(()),
            _ if alive => Ok(()),
            _ => Err(VerbError::NotRunning { name, state }),
        }
    }
}

/// The links between two sets of hosts.
#[derive(Clone, Copy, Debug)]
pub struct Links<'a> {
    pub a: &'a [u32],
    pub b: &'a [u32],
    /// `Forth` is from `a` to `b`.
    pub direction: Direction,
}

/// The beginning or the end of a network fault.
#[derive(Clone, Copy, Debug)]
pub enum NetworkChange<'a> {
    /// Nothing is delivered. With `reset`, open connections break at once.
    Cut { links: Links<'a>, reset: bool },
    /// Connections are accepted, but their data is not delivered.
    Jam(Links<'a>),
    /// Open connections break, in both directions.
    ResetConnections(Links<'a>),
    /// Ends cuts and jams.
    Heal(Links<'a>),
    /// Ends the cuts and jams of all links.
    HealAllCuts,
    /// Applies `settings` on top of the cluster's `defaults`. `None` restores the defaults.
    Configure { links: Links<'a>, settings: Option<&'a LinkSettings>, defaults: &'a LinkSettings },
    /// Decides whether the hosts `at` can resolve the names of the hosts `of`.
    NameResolution { at: &'a [u32], of: &'a [u32], resolves: bool },
}

/// The reason why an environment could not act on a process.
#[derive(Debug, thiserror::Error)]
pub enum EnvironmentError {
    /// The process is not in a state that allows the action.
    #[error(transparent)]
    State(#[from] VerbError),
    #[error(transparent)]
    Unsupported(#[from] Unsupported),
    /// A real process failed to start or to take a signal. The error's type belongs to the environment.
    #[error(transparent)]
    Process(Box<dyn std::error::Error + Send + Sync>),
}
