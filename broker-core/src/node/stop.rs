//! Clean shutdown. The broker performs a controlled shutdown, closes its logs and marks them clean; then the
//! quorum hands over leadership and the controller resigns; then the process may exit.
//!
//! The order is that of `BrokerServer.shutdown` and `ControllerServer.shutdown`.

use super::Core;
use crate::ctx::Ctx;
use crate::event::Event;
use crate::io::Output;

/// Phase of a shutdown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ShutdownPhase {
    /// The controller moves leaderships away; the broker still serves.
    ControlledShutdown,
    /// Replicas flush and close.
    Replicas,
    /// The quorum hands over leadership.
    Quorum,
    /// The metadata log flushes.
    MetadataLog,
    Stopped,
}

/// A shutdown in progress.
#[derive(Clone)]
pub(super) struct Shutdown {
    phase: ShutdownPhase,
}

impl Shutdown {
    /// Returns true while the broker still handles requests.
    pub(super) fn broker_serves(&self) -> bool {
        self.phase == ShutdownPhase::ControlledShutdown
    }

    /// Returns true while the controller still handles requests, which other nodes may need until the quorum
    /// has handed over.
    pub(super) fn controller_serves(&self) -> bool {
        self.phase <= ShutdownPhase::Quorum
    }
}

impl Core {
    /// Handles SIGTERM. A second one has no effect.
    pub(super) fn start_shutdown(&mut self, ctx: &mut Ctx<'_>) {
        if self.stopping.is_some() {
            return;
        }
        self.stopping = Some(Shutdown { phase: ShutdownPhase::ControlledShutdown });
        match &mut self.broker {
            Some(broker) => {
                broker.replicas.start_controlled_shutdown();
                let progress = broker.lifecycle.start_controlled_shutdown(ctx);
                self.on_lifecycle_progress(ctx, progress);
            }
            None => self.stop_quorum(ctx),
        }
    }

    /// Closes the broker's logs, after the controller has allowed the shutdown or the wait has timed out.
    pub(super) fn stop_broker(&mut self, ctx: &mut Ctx<'_>) {
        let stopping = self.stopping.get_or_insert(Shutdown { phase: ShutdownPhase::Replicas });
        stopping.phase = ShutdownPhase::Replicas;
        if let Some(broker) = &mut self.broker {
            broker.transactions.stop();
            broker.groups.stop();
            broker.replicas.shutdown(ctx);
        }
    }

    fn stop_quorum(&mut self, ctx: &mut Ctx<'_>) {
        if let Some(stopping) = &mut self.stopping {
            stopping.phase = ShutdownPhase::Quorum;
        }
        if let Some(role) = &mut self.controller {
            role.registrar.stop(ctx);
        }
        self.raft.shutdown(ctx);
    }

    /// Moves to the next phase once the current one is done.
    pub(super) fn advance_shutdown(&mut self, ctx: &mut Ctx<'_>) {
        loop {
            let Some(stopping) = &mut self.stopping else { return };
            match stopping.phase {
                ShutdownPhase::Replicas if self.broker.as_ref().is_none_or(|b| b.replicas.is_shut_down()) => {
                    self.stop_quorum(ctx);
                }
                ShutdownPhase::Quorum if self.raft.is_shut_down() => {
                    stopping.phase = ShutdownPhase::MetadataLog;
                    if let Some(role) = &mut self.controller {
                        role.controller.resign(ctx);
                    }
                    // A log that cannot be flushed is recovered at the next start.
                    if let Err(e) = self.raft.close(ctx) {
                        ctx.event(|| Event::Warning { text: alloc::format!("{e}") });
                    }
                }
                ShutdownPhase::MetadataLog if self.raft.is_closed() => {
                    stopping.phase = ShutdownPhase::Stopped;
                    self.halted = true;
                    ctx.out.items.push(Output::Stopped);
                    return;
                }
                _ => return,
            }
        }
    }
}
