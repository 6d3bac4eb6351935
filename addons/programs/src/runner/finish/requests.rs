//! The end of a run for HTTP clients: they go on until their services have shown that they still work.

use sim::runner::RunFailure;

use super::leave_down::has_stranded_program;
use crate::runner::{ProgramRunner, programs_of};

impl ProgramRunner<'_> {
    /// Waits until each service has accepted a request that was sent after the faults. One that answers only with
    /// errors owes no results, and would otherwise pass.
    pub(in crate::runner) async fn await_accepted_requests(&mut self) -> Result<(), RunFailure> {
        let Some(delay) = programs_of(self.stage.runner()).request_delay() else {
            return Ok(());
        };
        self.restore_programs().await?;
        let scenario = self.scenario();
        let within =
            scenario.programs().map(|(_, program)| self.time_to_recover(program).0).max().unwrap_or(0);
        let healed = loop {
            let healed = self.now();
            self.run_until(within.saturating_add(delay.0), |runner, _| {
                programs_of(runner).unrecovered(healed).next().is_none() || has_stranded_program(runner)
            })?;
            if !self.start_needed_brokers().await? {
                break healed;
            }
        };

        let stalled: Vec<usize> = programs_of(self.stage.runner()).unrecovered(healed).collect();
        for (client, _) in stalled.into_iter().filter_map(|index| scenario.programs().nth(index)) {
            self.record_stall(client);
        }

        let now = self.now();
        self.programs_mut().end_recovery(healed, now);
        Ok(())
    }
}
