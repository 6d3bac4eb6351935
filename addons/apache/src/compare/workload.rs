//! Explains a difference in the number of messages by the time for which producers have run.
//!
//! A step such as `stop` can take equally long in all seeds, and a little longer on Kafka. Its duration has a tolerance.
//! But a producer sends one more message in that time, and so all counts that follow from it are one higher too.
//!
//! The same holds for a shorter step and fewer messages. This does not apply to lost, missing or duplicated messages.

use account::RunReport;
use scenario::{ClientKind, Scenario};
use serde::{Deserialize, Serialize};

/// What the producers of a run have sent, and how long they had for it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Workload {
    pub step_seconds: Vec<f64>,
    /// In the order of the scenario's clients.
    producers: Vec<ProducerLoad>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct ProducerLoad {
    /// The messages per second of one instance.
    rate: f64,
    instances: u32,
    sent: u64,
    /// The time for which an instance has run without a producer.
    startup_seconds: f64,
}

/// The most virtual time from the start of a JVM to its first message. With Java 17 it takes 7 ms.
const JVM_STARTUP_SECONDS: f64 = 0.05;

impl Workload {
    pub fn of(scenario: &Scenario, report: &RunReport) -> Workload {
        let ends = report.steps.iter().filter(|step| step.held.is_some()).map(|step| step.at_seconds);
        let starts = std::iter::once(0.0).chain(ends.clone());

        let producers = scenario.clients.iter().filter_map(|client| {
            let ClientKind::Producer { rate, .. } = *client.kind.declared() else { return None };
            let sent = report.clients.get(&client.name).map_or(0, |client| client.sent);
            let jvm_starts = report.programs.get(&client.name).map_or(0, |program| program.starts);
            let startup_seconds = JVM_STARTUP_SECONDS * jvm_starts as f64 / f64::from(client.instances);
            Some(ProducerLoad { rate, instances: client.instances, sent, startup_seconds })
        });
        Workload {
            step_seconds: ends.zip(starts).map(|(end, start)| end - start).collect(),
            producers: producers.collect(),
        }
    }

    /// Returns whether a count of this run differs from that of a seed only by what the producers have sent more, or
    /// less, because they had more or less time.
    pub fn explains(&self, count: f64, seed: &Workload, count_of_seed: f64) -> bool {
        let steps = self.step_seconds.iter().zip(&seed.step_seconds);
        let drift_seconds: f64 = steps.map(|(own, other)| (own - other).abs()).sum();

        let mut lowest = count_of_seed;
        let mut highest = count_of_seed;
        for (own, other) in self.producers.iter().zip(&seed.producers) {
            let surplus = own.sent as f64 - other.sent as f64;
            let in_that_time = (own.rate * (drift_seconds + own.startup_seconds)).ceil();
            if surplus.abs() <= in_that_time * f64::from(own.instances) {
                lowest += surplus.min(0.0);
                highest += surplus.max(0.0);
            }
        }

        // As with any tolerance, none is not like some.
        (lowest..=highest).contains(&count) && (count - count_of_seed).abs() <= count.min(count_of_seed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(stop_seconds: f64, sent: u64) -> Workload {
        let producer = ProducerLoad { rate: 3.0, instances: 1, sent, startup_seconds: 0.0 };
        Workload { step_seconds: vec![61.0, stop_seconds], producers: vec![producer] }
    }

    #[test]
    fn only_the_messages_of_the_additional_time_are_explained() {
        let seed = run(2.2, 190);
        let cases = [
            ("a longer stop", run(2.4, 191), 191.0, 190.0, true),
            ("a shorter stop", run(1.9, 189), 189.0, 190.0, true),
            ("the lag follows", run(2.4, 191), 41.0, 40.0, true),
            ("no more time", run(2.2, 191), 191.0, 190.0, false),
            ("too many for the time", run(2.4, 192), 192.0, 190.0, false),
            ("no more were sent", run(2.4, 190), 191.0, 190.0, false),
            ("more sent, but fewer present", run(2.4, 191), 189.0, 190.0, false),
            ("the first loss", run(2.4, 191), 1.0, 0.0, false),
        ];
        for (case, other, count, count_of_seed, expected) in cases {
            assert_eq!(other.explains(count, &seed, count_of_seed), expected, "{case}");
        }
    }
}
