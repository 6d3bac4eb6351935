//! The end of a run for HTTP clients: they go on until their services have shown that they still work.

use crate::runner::environment::Environment;
use crate::runner::{RunFailure, ScenarioRunner};

impl ScenarioRunner {
    /// Waits until each service has accepted a request that was sent after the faults. One that answers only with
    /// errors owes no results, and would otherwise pass.
    pub(super) async fn await_accepted_requests<E: Environment>(
        &mut self,
        env: &mut E,
    ) -> Result<(), RunFailure> {
        self.select(self.observer.cluster_of_programs());
        let Some(delay) = self.observer.verdicts.as_ref().and_then(|it| it.programs.request_delay()) else {
            return Ok(());
        };
        self.restore_programs(env).await?;
        let scenario = self.scenario.clone();
        let within =
            scenario.programs().map(|(_, program)| self.time_to_recover(program).0).max().unwrap_or(0);
        let healed = loop {
            let healed = env.now();
            self.run_until(env, within.saturating_add(delay.0), |runner, _| {
                runner.observer.verdicts.iter().all(|it| it.programs.unrecovered(healed).next().is_none())
                    || runner.has_stranded_program()
            })?;
            if !self.start_needed_brokers(env).await? {
                break healed;
            }
        };

        let stalled: Vec<usize> =
            self.observer.verdicts.iter().flat_map(|it| it.programs.unrecovered(healed)).collect();
        for (client, _) in stalled.into_iter().filter_map(|index| scenario.programs().nth(index)) {
            self.record_stall(env, client);
        }
        if let Some(verdicts) = &mut self.observer.verdicts {
            verdicts.programs.end_recovery(healed, env.now());
        }
        Ok(())
    }
}
