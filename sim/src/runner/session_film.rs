//! The film of a run that is still in progress, for an interactive session.

use history::film::Film;
use reports::RunReport;
use reports::ledger::LedgerReport;
use world::World;

use super::ScenarioRunner;

impl ScenarioRunner {
    /// Records a film that clones of this runner continue. Call it before [`begin`](Self::begin).
    ///
    /// The film has no frames: they are most of a film, and a session keeps dozens of clones for going back.
    pub fn film_session(&mut self) {
        let builder = self.observer.recorder.start(false);
        builder.is_session = true;
        builder.set_scenario(&self.scenario);
    }

    /// Returns the ledger as if the run ended now.
    pub fn ledger_so_far(&self, world: &World) -> LedgerReport {
        self.validated_against_logs(world).observer.ledger_report(&self.scenario)
    }

    /// Returns the film and the report up to now, without changing the run. A message is lost if its leader lacks it
    /// now. The report has no digest, since that includes the end of a run.
    pub fn film_so_far(&self, world: &World) -> Option<(Film, RunReport)> {
        let mut runner = self.validated_against_logs(world);
        let report = runner.report(world, &Ok(()), "");
        Some((runner.observer.finish_film(&mut world.clone())?, report))
    }
}
