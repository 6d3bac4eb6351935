//! What varies with the seed besides the faults: the rate of the input, the partitions, the network and the scheduler.

use serde_json::{Value, json};
use world::rng::SimRng;

use super::episode::Episode;
use super::faults::FaultKind;
use super::part::{Draft, Part};
use super::setup::Setup;

/// The default is the setting of the run without faults.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Setting {
    pub rate: Option<f64>,
    pub partitions: Option<u32>,
    /// The one-way latency between the program and the brokers.
    latency: Option<&'static str>,
    holds_threads: bool,
}

impl Setting {
    /// The lowest rate that is drawn, in inputs per second.
    const LOWEST_RATE: f64 = 2.0;

    /// Draws a setting for these episodes. It keeps what the user has chosen, and what a final state may depend on.
    pub fn draw(setup: &Setup, episodes: &[Episode], rng: &mut SimRng) -> Setting {
        // Most of the cost of a long run is its messages.
        let rates: &[Option<f64>] = match episodes.iter().all(Episode::is_mild) {
            true => &[None, None, None, Some(Setting::LOWEST_RATE), Some(5.0), Some(5.0), Some(60.0)],
            false => &[None, Some(Setting::LOWEST_RATE), Some(Setting::LOWEST_RATE), Some(5.0), Some(5.0)],
        };
        let rate = pick(rng, rates);
        let partitions = pick(rng, &[None, None, None, Some(1), Some(6), Some(12), Some(12), Some(12)]);
        let latency = pick(rng, &[None, None, Some("1ms..10ms"), Some("10ms..60ms"), Some("10ms..60ms")]);
        let holds_threads = rng.below(4) == 0;
        if setup.is_live {
            return Setting::default();
        }
        // A user who rules out a backlog does not want one from a higher rate.
        let may_fall_behind = !setup.skipped.contains(&FaultKind::Backlog);
        let is_rate_free = setup.has_input() && !setup.is_rate_given && !setup.same_state;
        Setting {
            rate: rate.filter(|rate| is_rate_free && (may_fall_behind || *rate < setup.rate)),
            partitions: partitions.filter(|_| !setup.same_state),
            latency,
            holds_threads,
        }
    }

    /// Returns what remains of the setting under the user's options, and after what the program has shown.
    pub fn within(self, setup: &Setup) -> Setting {
        Setting { partitions: self.partitions.filter(|_| setup.varies_partitions), ..self }
    }

    /// The functions that each restore the default of one part.
    pub const RESETS: [fn(Setting) -> Setting; 4] = [
        |setting| Setting { holds_threads: false, ..setting },
        |setting| Setting { latency: None, ..setting },
        |setting| Setting { partitions: None, ..setting },
        |setting| Setting { rate: None, ..setting },
    ];

    /// Returns the step with which a run begins.
    pub fn step(&self, program: &str) -> Option<Value> {
        Some(json!({ "link": { "from": "brokers", "to": program, "latency": self.latency? } }))
    }

    /// Returns a phrase for each part that is not the default.
    pub fn describe(&self) -> Vec<String> {
        let parts = [
            self.rate.map(|rate| format!("{rate} inputs a second")),
            self.partitions.map(|count| reports::plain::counted(count.into(), "partition")),
            self.latency.map(|latency| format!("a latency of {latency}")),
            self.holds_threads.then(|| "threads that are held back".to_owned()),
        ];
        parts.into_iter().flatten().collect()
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
