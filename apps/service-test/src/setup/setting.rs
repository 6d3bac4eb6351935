//! The parameters that are drawn for each seed: input rate, partition counts, network latency and thread delays.

use scenario::fault::{Action, GeneratedStep, Links};
use scenario::{DurationRange, LinkSettings};
use serde::{Deserialize, Serialize};
use world::rng::SimRng;

use crate::faults::ServiceFaultKind;
use crate::faults::episode::Episode;
use crate::options::part::{Draft, Part, Source};
use crate::setup::Setup;
use crate::setup::pace::DEFAULT_RATE;

const MAX_PARTITIONS: u32 = 12;
/// The latencies of brokers in the same region, and in another.
const NEAR_MS: (u32, u32) = (1, 10);
const FAR_MS: (u32, u32) = (10, 60);
/// That of another continent. It is longer than most programs work on a batch, even on the backlog of their start.
const OVERSEAS_MS: (u32, u32) = (150, 160);

/// The default is the setting of the run without faults. Saved failures have these fields, so their names must stay.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Setting {
    pub rate: Option<f64>,
    pub partitions: Option<u32>,
    /// True if the topics of results have further partitions. The results for one batch of input then go to several
    /// brokers, even if they keep the keys.
    pub spreads_results: bool,
    /// The one-way latency between the program and the brokers, as its least and its greatest value.
    latency_ms: Option<(u32, u32)>,
    holds_threads: bool,
}

impl Setting {
    /// The lowest rate that is drawn, in inputs per second.
    const LOWEST_RATE: f64 = 2.0;
    const LOW_RATE: f64 = 5.0;
    const HIGHEST_RATE: f64 = 60.0;
    const FURTHER_PARTITIONS: u32 = 2;

    /// Draws a setting for these episodes. It keeps what the user has chosen, and what a final state may depend on.
    pub fn draw(setup: &Setup, episodes: &[Episode], rng: &mut SimRng) -> Setting {
        // Most of the cost of a long run is its messages.
        let rates: &[Option<f64>] = match episodes.iter().all(Episode::is_mild) {
            true => &[
                None,
                None,
                None,
                Some(Setting::LOWEST_RATE),
                Some(Setting::LOW_RATE),
                Some(Setting::LOW_RATE),
                Some(Setting::HIGHEST_RATE),
            ],
            false => &[
                None,
                Some(Setting::LOWEST_RATE),
                Some(Setting::LOWEST_RATE),
                Some(Setting::LOW_RATE),
                Some(Setting::LOW_RATE),
            ],
        };
        let rate = pick(rng, rates);
        let partitions = pick(rng, &[None, None, None, Some(1), Some(6), Some(12), Some(12), Some(12)]);
        let latency = pick(rng, &[None, None, Some(NEAR_MS), Some(FAR_MS), Some(FAR_MS)]);
        // A high rate is costly, and matters when it puts many requests in flight at once. That takes a slow network.
        let latency = if rate == Some(Setting::HIGHEST_RATE) { Some(FAR_MS) } else { latency };
        let holds_threads = rng.below(4) == 0;
        let spreads_results = rng.below(2) == 0;
        if setup.options.is_live {
            return Setting::default();
        }
        // A user who rules out a backlog does not want one from a higher rate.
        let may_fall_behind = !setup.options.skipped.contains(&ServiceFaultKind::Backlog);
        Setting {
            rate: rate.filter(|rate| setup.is_rate_free() && (may_fall_behind || *rate < setup.usual_rate())),
            partitions: partitions.filter(|_| !setup.options.same_state),
            spreads_results: spreads_results
                && !setup.options.same_state
                && setup.observed.topics.iter().any(|topic| setup.is_only_result(topic)),
            latency_ms: latency,
            holds_threads,
        }
    }

    /// Returns the setting for a run whose faults last long, and need no particular rate.
    pub fn with_few_inputs(setup: &Setup) -> Setting {
        Setting { rate: setup.is_rate_free().then_some(Setting::LOW_RATE), ..Setting::default() }
    }

    /// Returns this setting with a slow network, or with a faster one if it has that already.
    pub fn with_other_latency(self) -> Setting {
        let latency = if self.latency_ms == Some(OVERSEAS_MS) { NEAR_MS } else { OVERSEAS_MS };
        Setting { latency_ms: Some(latency), ..self }
    }

    /// Refuses a setting from a file that no test has drawn.
    pub fn check(self) -> Result<(), String> {
        let is_valid =
            self.rate.is_none_or(|rate| (Setting::LOWEST_RATE..=Setting::HIGHEST_RATE).contains(&rate))
                && self.partitions.is_none_or(|count| (1..=MAX_PARTITIONS).contains(&count));
        if is_valid { Ok(()) } else { Err("its rate or its number of partitions is out of range".to_owned()) }
    }

    /// Returns what remains of the setting under the user's options, and after what the program has shown.
    pub fn within(self, setup: &Setup) -> Setting {
        let partitions = self.partitions.filter(|_| setup.varies_partitions());
        let spreads_results =
            self.spreads_results && setup.varies_partitions() && !setup.observed.needs_equal_partitions;

        // A rate that the reference has lowered is the highest of all runs, also of those that repeat a saved failure.
        let measured = setup.observed.pace.rate;
        let rate = self.rate.filter(|rate| measured == DEFAULT_RATE || *rate < measured);
        Setting { rate, partitions, spreads_results, ..self }
    }

    /// The functions that each restore the default of one part.
    pub const RESETS: [fn(Setting) -> Setting; 5] = [
        |setting| Setting { holds_threads: false, ..setting },
        |setting| Setting { latency_ms: None, ..setting },
        |setting| Setting { spreads_results: false, ..setting },
        |setting| Setting { partitions: None, ..setting },
        |setting| Setting { rate: None, ..setting },
    ];

    /// Returns the step with which a run begins.
    pub fn step(&self, program: &str) -> Option<GeneratedStep> {
        let (least, greatest) = self.latency_ms?;
        let latency = Some(DurationRange::millis(least.into(), greatest.into()));
        let links = Links::both_ways(["brokers".into(), program.into()]);
        Some(Action::Link(links, LinkSettings { latency, ..LinkSettings::default() }).into())
    }

    /// Returns a phrase for each part that is not the default.
    pub fn describe(&self) -> Vec<String> {
        let parts = [
            self.rate.map(|rate| format!("{rate} inputs a second")),
            self.partitions.map(|count| account::plain::counted(count.into(), "partition")),
            self.spreads_results
                .then(|| format!("{} more partitions for results", Setting::FURTHER_PARTITIONS)),
            self.latency_ms.map(|(least, greatest)| format!("a latency of {least}ms..{greatest}ms")),
            self.holds_threads.then(|| "threads that are held back".to_owned()),
        ];
        parts.into_iter().flatten().collect()
    }
}

impl Setup {
    fn is_rate_free(&self) -> bool {
        self.options.has_input() && self.options.rate.is_none() && !self.options.same_state
    }

    fn varies_partitions(&self) -> bool {
        !self.options.are_partitions_given && self.observed.unsupported_partitions.is_none()
    }

    pub fn partitions_of(&self, topic: &str) -> u32 {
        let is_spread = self.setting.spreads_results && self.is_only_result(topic);
        self.setting.partitions.unwrap_or(self.options.partitions)
            + if is_spread { Setting::FURTHER_PARTITIONS } else { 0 }
    }

    /// Returns true if the program reads some topic, and has only results in this one.
    fn is_only_result(&self, topic: &str) -> bool {
        let is_input = |source: &Source| matches!(source, Source::Topic(input) if input == topic);
        self.options.consumes() && self.is_result_topic(topic) && !self.options.from.iter().any(is_input)
    }

    /// Learns from a setting in which the program has failed without faults. It may be written for its topics, as one
    /// is that assigns their partitions itself.
    pub fn avoid_partitions_of(&mut self, setting: Setting) {
        if (Setting { partitions: None, spreads_results: false, ..setting }) != Setting::default() {
            return;
        }
        if setting.spreads_results {
            self.observed.needs_equal_partitions = true;
        } else if setting.partitions.is_some() {
            self.observed.unsupported_partitions = setting.partitions;
        }
    }
}

impl Part for Setting {
    fn edit(&self, draft: &mut Draft) {
        if self.holds_threads {
            draft.program()["thread_delays"] = "0ms..50ms".into();
        }
    }
}

pub fn pick<T: Clone>(rng: &mut SimRng, choices: &[T]) -> T {
    choices[rng.below(choices.len() as u64) as usize].clone()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::setup::tests::setup;

    #[test]
    fn no_setting_is_faster_than_a_slow_program() {
        let mut setup = setup("--from a --to b").unwrap();
        let rates = |setup: &Setup| {
            [None, Some(2.0), Some(60.0)]
                .map(|rate| setup.with_setting(Setting { rate, ..Setting::default() }).input_rate())
        };
        assert_eq!(rates(&setup), [20.0, 2.0, 60.0]);
        setup.observed.pace.rate = 5.0;
        assert_eq!(rates(&setup), [5.0, 2.0, 5.0]);
        setup.observed.pace.rate = 0.2;
        assert_eq!(rates(&setup), [0.2, 0.2, 0.2]);
    }

    #[test]
    fn results_get_more_partitions_unless_the_program_needs_equal_ones() {
        let mut setup = setup("--from a --to b").unwrap();
        let setting = Setting { partitions: Some(6), spreads_results: true, ..Setting::default() };
        let counts = |setup: &Setup| ["a", "b"].map(|topic| setup.with_setting(setting).partitions_of(topic));
        assert_eq!(counts(&setup), [6, 8]);
        setup.avoid_partitions_of(Setting { holds_threads: true, ..setting });
        assert_eq!(counts(&setup), [6, 8]);
        setup.avoid_partitions_of(setting);
        assert_eq!(counts(&setup), [6, 6]);
        setup.avoid_partitions_of(setting.within(&setup));
        assert_eq!(counts(&setup), [3, 3]);
    }
}
