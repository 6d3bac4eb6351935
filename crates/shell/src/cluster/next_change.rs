//! Looks ahead to the next change of a session's picture. Times are in milliseconds.

use sim::runner::ScenarioRunner;
use world::Simulation;

use super::lab::Lab;

const SLICE_MS: u64 = 250;
/// A little more than the five minutes after which preferred leaders return, and clients refresh their metadata.
const HORIZON_MS: u64 = 310_000;
/// A change has settled after this time without another. Clients retry at least every 1.2 seconds.
const QUIET_MS: u64 = 1_500;
/// The picture never settles while a producer keeps sending.
const MAX_SETTLING_MS: u64 = 5_000;

impl Lab {
    /// Returns the time until the picture has changed and settled, or `None` if it stays as it is.
    pub(crate) fn millis_to_next_change(&self, counts_flushes: bool) -> Result<Option<u64>, String> {
        self.clone().run_in_sim(async move |runner: &mut ScenarioRunner, stage: &mut Simulation| {
            let mut version = runner.picture_version(counts_flushes);
            let mut first_change = None;
            let mut last_change = None;
            let mut passed = 0;
            let mut limit = HORIZON_MS;
            while passed < limit {
                passed += SLICE_MS;
                // The session meets the same failure when it waits, and reports it.
                if runner.run_for(stage, SLICE_MS * 1_000_000).is_err() {
                    return Some(passed);
                }

                let latest = runner.picture_version(counts_flushes);
                if latest != version {
                    version = latest;
                    last_change = Some(passed);
                    limit = (passed + QUIET_MS).min(*first_change.get_or_insert(passed) + MAX_SETTLING_MS);
                }
            }
            last_change
        })
    }
}
