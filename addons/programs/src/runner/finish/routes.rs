//! The end of a run for programs whose last inputs have left their routes: they get more input until they recover.
//!
//! The input comes in rounds, and the programs catch up after each. A run whose last inputs have taken their routes has
//! no round, and is the same as it would be without `routes`.

use account::Tone;
use scenario::{Client, ClientKind};
use sim::runner::RunFailure;
use sim::runner::environment::ProcessAction;
use wire::sans_io::Nanos;
use world::SimTime;

use crate::runner::{ProgramRunner, programs_of};
use crate::verdict::RECOVERED_INPUTS;

/// The least time for which input is sent in a round. Each round may cost a run of the results commands.
const ROUND: Nanos = Nanos::from_secs(10);

/// The processes that can supply further inputs, and that the last step has left running.
#[derive(Clone, Default)]
pub(crate) struct Feeders(Vec<String>);

#[derive(Clone, Copy, Default)]
pub(super) enum Rounds {
    #[default]
    NotBegun,
    /// The programs may still take detours. The first round began at this time.
    Since(SimTime),
    /// The round whose inputs had to take their routes was sent.
    Over,
}

/// A transactional client may stand between a producer and a program.
fn is_feeder(kind: &ClientKind) -> bool {
    kind.makes_endless_inputs() || matches!(kind, ClientKind::Transactional { .. })
}

impl ProgramRunner<'_> {
    pub(in crate::runner) fn running_feeders(&self) -> Feeders {
        let is_alive =
            |name: &String| self.probe().process(name).is_some_and(|proc| self.probe().is_alive(proc));
        let clients = self.stage.runner().scenario.clients.iter().filter(|client| is_feeder(&client.kind));
        Feeders(clients.flat_map(Client::processes).filter(is_alive).collect())
    }

    /// Sends a round of input if one of these programs may not have recovered. Returns whether it has done so.
    pub(super) async fn probe_routes(
        &mut self,
        programs: &[usize],
        rounds: &mut Rounds,
    ) -> Result<bool, RunFailure> {
        let scenario = self.scenario();
        let times = scenario.programs().map(|(_, program)| self.time_to_recover(program));
        let within = times.max().unwrap_or(Nanos(scenario.finally.catch_up_time().0));
        let feeders = self.run().feeders.clone();
        let verdicts = &self.run().verdicts;
        let has_detour = |program: &usize| verdicts.programs.has_recent_detour(*program, &feeders.0);
        if matches!(rounds, Rounds::Over) || !programs.iter().any(has_detour) {
            return Ok(false);
        }

        let sent = verdicts.programs.inputs_sent();
        match *rounds {
            Rounds::NotBegun => {
                *rounds = Rounds::Since(self.now());
                let text = "sends more input, because the last inputs did not take their usual route";
                self.stage.add_entry(&feeders.0[0], text.to_owned(), Tone::Plain);
            }
            Rounds::Since(start) if self.now() >= start + within => {
                *rounds = Rounds::Over;
                programs.iter().for_each(|program| self.programs_mut().require_routes(*program, within));
            }
            Rounds::Since(_) | Rounds::Over => {}
        }

        for client in &scenario.clients {
            for process in client.processes().iter().filter(|process| feeders.0.contains(process)) {
                let proc = self.stage.prepare_client(client, process);
                self.control(proc, ProcessAction::Start).await?;
            }
        }
        self.run_until(ROUND.0, |_, _| false)?;
        let enough = sent + RECOVERED_INPUTS as u64;
        self.run_until(within.0, |runner, _| programs_of(runner).inputs_sent() >= enough)?;
        self.stage.stop_clients(is_feeder).await?;
        Ok(true)
    }
}
