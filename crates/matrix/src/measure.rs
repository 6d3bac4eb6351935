//! What is taken from one run.

use reports::Verdict;
use sim::runner::{self, RunError, RunOptions};
use sim::scenario::Scenario;

/// Nothing was written for so long: then producers notice. Pauses between messages are shorter.
const PAUSE: f64 = 1.0;

/// The figures of a run.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Measured {
    /// The seed.
    pub seed: u64,
    /// Messages that were acknowledged.
    pub acked: u64,
    /// Those of them that no log had in the end.
    pub lost: u64,
    /// How long messages were sent, in virtual seconds.
    pub seconds: f64,
    /// How much of that time nothing was acknowledged, pauses of more than a second counted.
    pub unwritable: f64,
    /// The 99th percentile from sending to acknowledgement.
    pub p99_ms: Option<f64>,
}

/// Why a seed cannot be measured.
#[derive(Debug, thiserror::Error)]
pub enum MeasureError {
    #[error("error: seed {seed}: {source}")]
    Run { seed: u64, source: RunError },
    #[error("error: the scenario has no producer \"{0}\"")]
    NoProducer(String),
}

/// Runs a seed. `None` is a run that came to no end, an error a world that cannot be built.
pub fn measure(scenario: &Scenario, producer: &str, seed: u64) -> Result<Option<Measured>, MeasureError> {
    let outcome = match runner::run(scenario, &RunOptions { history: true, ..RunOptions::of_seed(seed) }) {
        Ok(outcome) => outcome,
        Err(RunError::Crash(_)) => return Ok(None),
        Err(source) => return Err(MeasureError::Run { seed, source }),
    };
    let report = &outcome.report;
    // What was lost is known after the final read. A violation is what is looked for here; other endings come earlier.
    if !matches!(report.verdict, Verdict::Pass | Verdict::Violation) {
        return Ok(None);
    }
    let Some(client) = report.clients.get(producer) else {
        return Err(MeasureError::NoProducer(producer.to_owned()));
    };
    let seconds = report.steps.last().map_or(0.0, |step| step.at_seconds);
    Ok(Some(Measured {
        seed,
        acked: client.acked,
        lost: client.lost,
        seconds,
        unwritable: silence(&outcome.ack_seconds, seconds),
        p99_ms: client.latency_ms.map(|[_, p99, _]| p99),
    }))
}

/// How much of the time from 0 to `end` lies in pauses between acknowledgements that are longer than [`PAUSE`].
fn silence(acks: &[f64], end: f64) -> f64 {
    let (mut last, mut sum) = (0.0, 0.0);
    for at in acks.iter().copied().filter(|at| *at < end).chain([end]) {
        if at - last > PAUSE {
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
    fn pauses_between_acknowledgements() {
        let acks = [0.9, 4.9];
        assert!((silence(&acks, 5.5) - 4.0).abs() < 1e-9);
        assert!((silence(&acks, 8.0) - 7.1).abs() < 1e-9);
        assert_eq!(silence(&[], 60.0), 60.0);
    }
}
