//! MirrorMaker 2 (KIP-382, KIP-545, KIP-618) as one client process, configured by MirrorMaker's own properties.
//!
//! Each direction between two clusters is a flow, whose `Worker` runs Connect's connectors and tasks:
//!
//! | module | job |
//! | --- | --- |
//! | `setup` | checks the target, and creates Connect's topics |
//! | `topics`, `acls` | find the topics to copy; copy partition counts, settings and ACLs |
//! | `copier`, `offset_syncs` | copy records, and write pairs of source and target offsets |
//! | `groups`, `checkpoints`, `translation` | find groups, translate their offsets, and commit them on the target |
//! | `heartbeats` | writes heartbeats |
//! | `writer` | writes a task's records and positions, at least once or exactly once |
//!
//! Topics and records are MirrorMaker's, so either program continues where the other stopped. Unlike MirrorMaker,
//! a mirror does not join Connect's group, so two processes with the same flow do not share its work.
//!
//! The flow `dc1->dc2` keeps its offset syncs in `mm2-offset-syncs.dc2.internal` on dc1. On dc2, it keeps its
//! checkpoints in `dc1.checkpoints.internal`, and its positions in `mm2-offsets.dc1.internal`. The topics
//! `mm2-status.dc1.internal` and `mm2-configs.dc1.internal` stay empty: only Apache Kafka's MirrorMaker uses them.

mod acls;
mod checkpoints;
mod copier;
mod groups;
mod heartbeats;
mod jobs;
mod log_reader;
mod offset_syncs;
pub mod records;
mod sender;
mod setup;
mod task;
mod topics;
mod translation;
mod worker;
mod writer;

use alloc::sync::Arc;
use alloc::vec::Vec;

use wire::Codecs;
use wire::sans_io::{Instant, Now};

use crate::Rng;
pub use crate::config::mirror::{
    ClusterConfig, Flow, FlowConfig, MirrorConfig, MirrorConfigError, ReplicationPolicy, is_own_topic,
};
use crate::event::ClientEvent;
pub use crate::event::mirror::{Level, MirrorEvent, MirrorEventKind};
use crate::io::{Input, Output, Outputs};
use crate::mutant::Mutants;
use setup::Setup;
use task::{Context, Scheduled};
use worker::Worker;

/// The logger of the process as a whole.
pub(crate) const LOGGER: &str = "org.apache.kafka.connect.mirror.MirrorMaker";

/// All flows pass through the stages together. That way `heartbeats` exists on every cluster before any flow looks
/// for topics to copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    New,
    Connecting,
    CreatingTopics,
    Running,
    /// With the exit code.
    Stopping(i32),
    Exited(i32),
}

/// A MirrorMaker process. It exits with 0 after [`Input::Stop`], with 2 if a target cannot be reached at the
/// start, and with 1 if Connect's topics cannot be created.
#[derive(Clone)]
pub struct Mirror {
    config: Arc<MirrorConfig>,
    /// One for each flow of the config.
    workers: Vec<Worker>,
    mutants: Mutants,
    rng: Rng,
    stage: Stage,
    deadline: Option<Instant>,
}

impl Mirror {
    /// Creates a mirror that waits for [`Input::Start`].
    pub fn new(config: MirrorConfig, mutants: Mutants, rng: Rng) -> Mirror {
        let workers = config.flows.iter().map(|_| Worker::new()).collect();
        Mirror { config: Arc::new(config), workers, mutants, rng, stage: Stage::New, deadline: None }
    }

    pub fn config(&self) -> &MirrorConfig {
        &self.config
    }

    /// Handles one input.
    pub fn handle(&mut self, now: Now, input: Input, codecs: &dyn Codecs, out: &mut Outputs) {
        if self.exit_code().is_some() {
            return;
        }
        let first = out.items.len();
        self.run(now, &input, codecs, out);
        // A client exits the process if a request cannot be encoded.
        if let Some(exit) = out.items[first..].iter().position(|output| matches!(output, Output::Exit { .. }))
        {
            out.items.truncate(first + exit + 1);
            (self.stage, self.deadline) = (Stage::Exited(1), None);
        } else if let Some(code) = self.exit_code() {
            if code == 0 {
                out.event(|| ClientEvent::ClientClosed);
            }
            out.items.push(Output::Exit { code });
        }
    }

    /// Returns the time at which the mirror needs [`Input::Timer`].
    pub fn deadline(&self) -> Option<Instant> {
        self.deadline
    }

    /// Returns the exit code once all connections are closed.
    pub(crate) fn exit_code(&self) -> Option<i32> {
        if let Stage::Exited(code) = self.stage { Some(code) } else { None }
    }

    /// Like [`Mirror::handle`], but leaves the exit to the caller.
    pub(crate) fn run(&mut self, now: Now, input: &Input, codecs: &dyn Codecs, out: &mut Outputs) {
        self.for_each_worker(now, codecs, out, |worker, cx| worker.handle(input, cx));
        while let Some(stage) = self.next_stage(input) {
            self.stage = stage;
            let config = self.config.clone();
            self.for_each_worker(now, codecs, out, |worker, cx| {
                match stage {
                    Stage::Connecting => {
                        cx.event(|| MirrorEventKind::Started { config: config.clone() });
                        worker.setup = Some(Scheduled::new(Setup::new(cx)));
                    }
                    Stage::CreatingTopics => {
                        worker.setup.iter_mut().for_each(|setup| setup.wake().create_topics())
                    }
                    Stage::Running => worker.start_connectors(cx),
                    Stage::Stopping(_) => worker.stop(cx),
                    Stage::New | Stage::Exited(_) => {}
                }
                worker.handle(&Input::Timer, cx);
            });
        }
        self.deadline = self.workers.iter().filter_map(Worker::deadline).min();
    }

    fn next_stage(&self, input: &Input) -> Option<Stage> {
        let setups = || self.workers.iter().filter_map(|worker| Some(&worker.setup.as_ref()?.task));
        match self.stage {
            Stage::Exited(_) => None,
            Stage::Stopping(code) => {
                (!self.workers.iter().any(Worker::has_tasks)).then_some(Stage::Exited(code))
            }
            _ if matches!(input, Input::Stop) => Some(Stage::Stopping(0)),
            Stage::New => Some(Stage::Connecting),
            Stage::Running => None,
            Stage::Connecting if setups().all(Setup::is_done) => Some(Stage::CreatingTopics),
            Stage::CreatingTopics if setups().all(Setup::is_done) => Some(Stage::Running),
            Stage::Connecting | Stage::CreatingTopics => {
                setups().find_map(|setup| setup.failure).map(Stage::Stopping)
            }
        }
    }

    fn for_each_worker(
        &mut self,
        now: Now,
        codecs: &dyn Codecs,
        out: &mut Outputs,
        action: impl Fn(&mut Worker, &mut Context<'_>),
    ) {
        let (clusters, mutants) = (&self.config.clusters[..], self.mutants);
        for (worker, flow) in self.workers.iter_mut().zip(&self.config.flows) {
            action(worker, &mut Context { now, codecs, out, rng: &mut self.rng, flow, clusters, mutants });
        }
    }
}
