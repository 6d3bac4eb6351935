//! Delivers the signals of intercepts. Like those of steps they go through the runtime, so they wait for the end of the
//! world's current step.

use std::pin::pin;
use std::task::{Context, Waker};

use super::Simulation;
use crate::intercept::{Control, Signal};

impl Simulation {
    /// Changes the rules of intercepts. Returns false if a rule needs a preparation that the world has not had, such as
    /// [`enable_intercepts`](crate::engine::World::enable_intercepts).
    pub fn control_intercepts(&mut self, control: Control) -> bool {
        let is_enabled = self.world_mut().control_intercepts(control);
        self.reap();
        is_enabled
    }

    pub(super) fn deliver_signals(&mut self) {
        for (proc, signal) in self.world_mut().take_signals() {
            let verb = async {
                match signal {
                    Signal::Kill => self.kill(proc).await,
                    Signal::Stop => self.stop(proc).await,
                    Signal::Pause => self.pause(proc).await,
                    Signal::Resume => self.resume(proc).await,
                }
            };
            // An error means that the process is not in a state for the signal, which then has no effect.
            let result = pin!(verb).poll(&mut Context::from_waker(Waker::noop()));
            assert!(result.is_ready(), "only a start waits for the runtime");
        }
    }
}
