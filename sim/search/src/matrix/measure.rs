//! Adds loss, availability and latency to the summary of a sweep's run.

use account::Verdict;
use sim::runner::Recorders;

use crate::sweep::plan::{Plan, SeedError};
use crate::sweep::summary::RunSummary;

/// A gap between acknowledgements longer than this many seconds counts as an outage. Producers normally send
/// more often.
const MIN_OUTAGE_SECONDS: f64 = 1.0;

/// The figures of a run.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Measurement {
    pub seed: u64,
    pub acked: u64,
    /// Acknowledged messages that the run's ledger has as lost.
    pub lost: u64,
    /// Duration of the workload, in virtual seconds.
    pub seconds: f64,
    /// Seconds of the workload spent in gaps of more than a second without an acknowledgement.
    pub unwritable_seconds: f64,
    /// The 99th percentile of the time from send to acknowledgement.
    pub p99_ms: Option<f64>,
}

/// An error in measuring a seed.
#[derive(Debug, thiserror::Error)]
pub enum MeasureError {
    #[error(transparent)]
    Run(#[from] SeedError),
    #[error("error: the scenario has no producer \"{0}\"")]
    NoProducer(String),
}

/// Executes a run of a plan. It has no measurement if it did not finish.
pub fn measure(
    plan: &Plan,
    number: u64,
    producer: &str,
) -> Result<(RunSummary, Option<Measurement>), MeasureError> {
    let (summary, outcome) = plan.run_with(number, Recorders { history: true, ..Recorders::default() })?;
    // Losses are known only after the final read. A run with a violation gets that far; other failures end it
    // earlier.
    let Some(outcome) = outcome.filter(|_| matches!(summary.verdict, Verdict::Pass | Verdict::Violation))
    else {
        return Ok((summary, None));
    };

    let report = &outcome.report;
    let Some(client) = report.clients.get(producer) else {
        return Err(MeasureError::NoProducer(producer.to_owned()));
    };
    let balances = report.ledger.accounts.iter().filter(|it| it.producer == producer).map(|it| &it.balance);
    let seconds = report.steps.last().map_or(0.0, |step| step.at_seconds);
    let measurement = Measurement {
        seed: summary.seed,
        acked: balances.clone().map(|it| it.acknowledged).sum(),
        lost: balances.map(|it| it.lost).sum(),
        seconds,
        unwritable_seconds: outage_seconds(&outcome.ack_seconds, seconds),
        p99_ms: client.latency_ms.map(|[_, p99, _]| p99),
    };
    Ok((summary, Some(measurement)))
}

/// Returns the total length of the gaps between acknowledgements that exceed `MIN_OUTAGE_SECONDS`, from 0 to
/// `end`.
fn outage_seconds(acks: &[f64], end: f64) -> f64 {
    let (mut last, mut sum) = (0.0, 0.0);
    for at in acks.iter().copied().filter(|at| *at < end).chain([end]) {
        if at - last > MIN_OUTAGE_SECONDS {
            sum += at - last;
        }
        last = at;
    }
    sum
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_gaps_between_acknowledgements_count_as_outage() {
        let acks = [0.9, 4.9];
        assert!((outage_seconds(&acks, 5.5) - 4.0).abs() < 1e-9);
        assert!((outage_seconds(&acks, 8.0) - 7.1).abs() < 1e-9);
        assert_eq!(outage_seconds(&[], 60.0), 60.0);
    }
}
