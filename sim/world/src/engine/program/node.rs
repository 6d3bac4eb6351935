//! A node of Apache Kafka, which runs as a program.
//!
//! The host's simulated disk holds the node's data. Each process gets a real copy of it, and `node_disk` repeats the
//! process's changes. So power losses, wipes and snapshots are those of every other node.

use std::fs::File;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use broker_core::config::NodeConfig;
use broker_core::node::NewCluster;
use bytes::Bytes;
use guest::protocol::{DISK_DIR, ExitStatus, Notice, Output};

use super::ProgramSpec;
use crate::digest::ItemKind;
use crate::engine::World;
use crate::engine::process::{ProcState, ProcessFactory};
use crate::net::ExitKind;
use crate::time::WALL_EPOCH_MS;
use crate::{ProcEvent, ProcId, SimEventKind, SimTime};

/// The exit status of a JVM that has shut down after SIGTERM.
const TERMINATED: i32 = 128 + 15;

/// One release of Apache Kafka on this machine.
pub trait Distribution: Send + Sync {
    /// Returns a version such as `3.9.1`.
    fn version(&self) -> &str;

    /// Returns a hash of the jars and the JDK. A seed repeats a run only with the same one.
    fn fingerprint(&self) -> &str;

    /// Returns the file names of the user's jars, which come before Kafka's in the class path.
    fn added_jars(&self) -> &[String];

    /// Returns whether this release has a setting of nodes.
    fn has_setting(&self, name: &str) -> bool;

    /// Returns the paths and contents of the files of a newly formatted disk. Directory ids follow from `seed`.
    fn format(&self, config: &NodeConfig, cluster: &NewCluster, seed: [u8; 32]) -> Vec<(String, Bytes)>;

    /// Returns the process of a node. It has [`LaunchOptions::node`](super::LaunchOptions::node).
    fn program(&self, config: &NodeConfig) -> ProgramSpec;

    /// Returns the reason for the end of a process, in the words of its log.
    fn last_error(&self, log: &[LogLine]) -> String;

    /// Returns the level of the logs, unless it is the default. Threads can switch when they log, so it changes a run.
    fn log_level(&self) -> Option<&str>;

    /// Returns the errors in the log of a node.
    fn errors(&self, log: &[LogLine]) -> Vec<LoggedError>;
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoggedError {
    pub at: SimTime,
    /// The class that has logged it.
    pub logger: String,
    /// One line, with the exceptions and without their stack frames.
    pub message: String,
    /// `None` for an error that the node has handled.
    pub failure: Option<NodeFailure>,
}

/// An error that has ended a node, or a part of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeFailure {
    /// An exception has ended a thread or a task.
    Uncaught {
        /// True for a timeout or a failed connection.
        is_of_network: bool,
    },
    LostLogDir,
    /// The process has ended by itself.
    Halt,
}

/// A line that a node has printed, with its `\n`.
#[derive(Clone, Debug)]
pub struct LogLine {
    pub at: SimTime,
    pub incarnation: u32,
    pub text: String,
}

/// The output of a node's processes. It is not part of the digest.
#[derive(Clone, Debug, Default)]
pub struct NodeLog {
    pub lines: Vec<LogLine>,
    /// The limits of the supervisor that the node has met.
    pub notices: Vec<Notice>,
    /// The version and the settings of each process.
    pub launches: Vec<(String, Arc<NodeConfig>)>,
}

impl World {
    /// Returns the release of a process that is a node of Apache Kafka.
    pub fn distribution_of(&self, proc: ProcId) -> Option<&dyn Distribution> {
        match &self.procs[proc.0 as usize].spec.factory {
            ProcessFactory::Node(setup) => setup.distribution.as_deref(),
            _ => None,
        }
    }

    pub fn node_log(&self, proc: ProcId) -> Option<&NodeLog> {
        self.procs[proc.0 as usize].log.as_deref()
    }

    /// Returns the reason why the last process of a node of Apache Kafka has ended.
    pub fn last_error_of(&self, proc: ProcId) -> Option<String> {
        let lines = self.node_log(proc).map_or(&[][..], |log| &log.lines);
        let first = lines.partition_point(|line| line.incarnation < self.incarnation(proc));
        Some(self.distribution_of(proc)?.last_error(&lines[first..]))
    }

    /// Returns the errors of all processes of a node of Apache Kafka.
    pub fn logged_errors(&self, proc: ProcId) -> Vec<LoggedError> {
        let logged = self.distribution_of(proc).zip(self.node_log(proc));
        logged.map_or_else(Vec::new, |(release, log)| release.errors(&log.lines))
    }

    pub(super) fn is_apache_node(&self, p: u32) -> bool {
        self.distribution_of(ProcId(p)).is_some()
    }

    /// Replaces the real files of a node by those of its simulated disk.
    pub(super) fn write_real_disk(&self, p: u32, state_dir: &std::path::Path) -> std::io::Result<()> {
        let root = state_dir.join(DISK_DIR);
        if root.exists() {
            std::fs::remove_dir_all(&root)?;
        }
        let host = self.procs[p as usize].host;
        self.export_disk(host, &root)?;
        // A simulated disk keeps no times, and the real one must not reach the node.
        let start_of_run = UNIX_EPOCH + Duration::from_millis(WALL_EPOCH_MS as u64);
        self.files(host).iter().try_for_each(|path| File::open(root.join(path))?.set_modified(start_of_run))
    }

    /// Applies an output that has another meaning for a node than for a user's program. Returns any other.
    pub(super) fn apply_node_output(&mut self, p: u32, output: Output) -> Option<Output> {
        match output {
            Output::Disk(change) => self.repeat_disk_change(p, change),
            Output::Notice(notice) => self.procs[p as usize].log.get_or_insert_default().notices.push(notice),
            Output::Exit(status) => self.on_node_exit(p, status),
            other => return Some(other),
        }
        None
    }

    pub(super) fn add_to_node_log(&mut self, p: u32, text: String) {
        let proc = &mut self.procs[p as usize];
        let line = LogLine { at: self.now, incarnation: proc.incarnation, text };
        proc.log.get_or_insert_default().lines.push(line);
    }

    fn on_node_exit(&mut self, p: u32, status: ExitStatus) {
        let is_stopping = self.procs[p as usize].state == ProcState::Stopping;
        // Until the JVM has installed its handlers, the signal itself ends it.
        if is_stopping && matches!(status, ExitStatus::Code(0 | TERMINATED) | ExitStatus::Signal(15)) {
            return self.exit(p, 0);
        }
        self.digest.item(ItemKind::Exit, self.now, p, 1, 0);
        self.end_process(p, ProcState::Halted, ExitKind::Killed);
        let reason = self.last_error_of(ProcId(p)).expect("the process is a node of Apache Kafka");
        self.emit(Some(ProcId(p)), SimEventKind::Proc(ProcEvent::Halted { reason }));
    }
}
