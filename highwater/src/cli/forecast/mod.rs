//! Says before a command's first run that it will take minutes or gigabytes, and refuses runs that cannot fit.
//!
//! Notes, warnings and the default number of jobs follow the [`estimate`], which may be wrong in either direction. A
//! refusal follows only the [`lower_bound`].

mod estimate;
mod lower_bound;
mod machine;
mod steps;
#[cfg(test)]
mod tests;

use account::plain::{byte_size, counted, sanitize, thousands};
use scenario::Scenario;
use search::sweep::plan::Plan;
use sim::runner::Addons;

use super::out;
use estimate::{Cost, Estimate, PROCESS_BYTES};
use machine::{Capacity, MEMORY_VARIABLE, Machine};

/// A command that needs less time and memory than this starts without a note.
const NOTABLE: Cost = Cost { seconds: 180.0, bytes: 1_073_741_824.0 };
/// Runs that together need less fit wherever Highwater starts, so they do not pay for reading the machine's limits.
const NEGLIGIBLE_BYTES: f64 = PROCESS_BYTES;

/// The runs that a command is about to make.
#[derive(Default)]
pub(super) struct Forecast {
    series: Vec<Series>,
    is_recorded: bool,
    /// Whether the runs that are added next have Apache Kafka's nodes.
    is_on_kafka: bool,
}

/// Runs of one scenario.
struct Series {
    name: String,
    runs: u64,
    /// The number of those runs for which the lower bounds are known to hold.
    bounded_runs: u64,
    /// This and the bounds are for one run.
    estimate: Estimate,
    min_bytes_in_process: f64,
    min_bytes_in_jvms: f64,
    has_programs: bool,
}

/// How a command goes ahead.
#[derive(Debug)]
struct Admission {
    jobs: usize,
    messages: Vec<String>,
}

impl Forecast {
    /// `is_recorded` says that the runs keep all their frames, for a film, a trace or a capture.
    pub fn new(is_recorded: bool) -> Forecast {
        Forecast { is_recorded, ..Forecast::default() }
    }

    pub fn of_plan(plan: &Plan) -> Forecast {
        if plan.is_empty() {
            return Forecast::default();
        }

        let (seed, _) = plan.seed_and_case(0);
        let runs = plan.len() / plan.cases.len() as u64;
        plan.cases.iter().fold(Forecast::default(), |forecast, case| {
            forecast.on(&case.addons).runs(&case.scenario, seed, runs)
        })
    }

    /// Makes the runs that are added from now on use the nodes of `addons`.
    pub fn on(self, addons: &Addons) -> Forecast {
        Forecast { is_on_kafka: addons.distribution().is_some(), ..self }
    }

    /// Adds runs of a scenario, of which the first has `seed`.
    pub fn runs(self, scenario: &Scenario, seed: u64, runs: u64) -> Forecast {
        self.with_series(scenario, seed, runs, if scenario.swarm.is_some() { 1 } else { runs })
    }

    /// Adds runs of which only the first is known. The others are expected to cost about as much.
    pub fn runs_like(self, scenario: &Scenario, seed: u64, runs: u64) -> Forecast {
        self.with_series(scenario, seed, runs, 1)
    }

    /// Replaces the estimated time of each run's requests with a measured one.
    pub fn with_seconds(mut self, seconds: f64) -> Forecast {
        self.series.iter_mut().for_each(|series| series.estimate.frames.seconds = seconds);
        self
    }

    fn with_series(mut self, scenario: &Scenario, seed: u64, runs: u64, bounded_runs: u64) -> Forecast {
        // The run itself reports a draw that is invalid.
        let Ok(drawn) = scenario.swarm.as_ref().map(|_| scenario.drawn(seed)).transpose() else {
            return self;
        };
        let scenario = drawn.as_ref().unwrap_or(scenario);

        let variant = scenario.variant.as_ref().map_or(String::new(), |name| format!(" (variant {name})"));
        self.series.push(Series {
            name: scenario.name.clone() + &variant,
            runs,
            bounded_runs,
            estimate: Estimate::of(scenario, self.is_recorded, self.is_on_kafka),
            min_bytes_in_process: if self.is_on_kafka { 0.0 } else { lower_bound::in_process(scenario) },
            min_bytes_in_jvms: if self.is_on_kafka { lower_bound::in_jvms(scenario) } else { 0.0 },
            has_programs: scenario.programs().next().is_some(),
        });
        self
    }

    /// Like [`Forecast::admit`], for runs that are made one after the other.
    pub fn admit_serial(self) -> Result<(), String> {
        self.admit(1, None).map(drop)
    }

    /// Prints what is notable to standard error, and returns the number of parallel runs to use.
    ///
    /// `jobs` is returned as it is, unless it is 0, which means one on each core, and that many would not fit. `budget`
    /// is in seconds. The error says what cannot fit.
    pub fn admit(self, jobs: usize, budget: Option<f64>) -> Result<usize, String> {
        let total = self.total();
        if total.bytes < NEGLIGIBLE_BYTES && total.seconds < NOTABLE.seconds {
            return Ok(jobs);
        }

        let admission =
            self.decide(&Machine::detect()?, jobs, budget).map_err(|it| sanitize(&it).into_owned())?;
        admission.messages.iter().for_each(|message| out::eprintln(&sanitize(message)));
        Ok(admission.jobs)
    }

    fn decide(mut self, machine: &Machine, jobs: usize, budget: Option<f64>) -> Result<Admission, String> {
        self.series.sort_by(|a, b| b.estimate.total().bytes.total_cmp(&a.estimate.total().bytes));
        machine.capacities.iter().try_for_each(|capacity| self.check_fits(capacity, jobs))?;

        let exceeded =
            |parallel| machine.capacities.iter().find(|it| self.bytes(parallel, it.covers_jvms) > it.bytes);
        let mut admission = Admission { jobs, messages: Vec::new() };
        let mut parallel = self.count().min(if jobs == 0 { machine.cores } else { jobs } as u64) as usize;
        if let Some(capacity) = exceeded(parallel).filter(|_| jobs == 0 && parallel > 1) {
            parallel = (1..parallel).rfind(|fewer| exceeded(*fewer).is_none()).unwrap_or(1);
            admission.jobs = parallel;
            admission
                .messages
                .push(format!("note: using --jobs {parallel}, since {} of memory", capacity.text));
        }

        let cost = Cost {
            seconds: self.seconds(parallel.min(machine.cores), budget),
            bytes: self.bytes(parallel, true),
        };
        if let Some(capacity) = exceeded(parallel) {
            let advice = if exceeded(1).is_none() { "lower --jobs" } else { self.series[0].advice() };
            let need = self.describe(cost, parallel);
            admission.messages.push(format!("warning: {need}, but {}\n  = help: {advice}", capacity.text));
        } else if cost.seconds >= NOTABLE.seconds || cost.bytes >= NOTABLE.bytes {
            admission.messages.push(format!("note: {}", self.describe(cost, parallel)));
        }
        Ok(admission)
    }

    /// Fails if one run exceeds a capacity, or if `jobs` of even the smallest runs do.
    fn check_fits(&self, capacity: &Capacity, jobs: usize) -> Result<(), String> {
        let min_bytes =
            |it: &Series| it.min_bytes_in_process + it.min_bytes_in_jvms * f64::from(capacity.covers_jvms);
        let refusal = |subject: &str, bytes: f64, advice: &str| {
            format!(
                "error: {subject} at least {} of memory, but {}\n  = help: {advice}\n  \
                 = help: to run it anyway, set the environment variable {MEMORY_VARIABLE}=unlimited",
                byte_size(bytes as u64),
                capacity.text
            )
        };
        if let Some(series) = self.series.iter().find(|series| min_bytes(series) > capacity.bytes) {
            return Err(refusal(
                &format!("a run of {} needs", series.name),
                min_bytes(series),
                series.advice(),
            ));
        }

        let bounded_runs = self.series.iter().map(|series| series.bounded_runs).fold(0, u64::saturating_add);
        let parallel = bounded_runs.min(jobs as u64);
        let together = self.series.iter().map(min_bytes).reduce(f64::min).unwrap_or(0.0) * parallel as f64;
        if together > capacity.bytes {
            let advice = "leave out --jobs, to get as many parallel runs as fit";
            return Err(refusal(&format!("{parallel} parallel runs need"), together, advice));
        }
        Ok(())
    }

    fn count(&self) -> u64 {
        self.series.iter().map(|series| series.runs).fold(0, u64::saturating_add)
    }

    fn total(&self) -> Cost {
        self.series.iter().map(|series| series.estimate.total() * series.runs as f64).sum()
    }

    /// Returns the peak memory if the largest runs coincide. The series must be sorted, with the largest first.
    fn bytes(&self, parallel: usize, with_jvms: bool) -> f64 {
        let mut free_jobs = parallel as u64;
        let mut bytes = PROCESS_BYTES;
        for Series { runs, estimate, .. } in &self.series {
            let running = free_jobs.min(*runs);
            let elsewhere = if with_jvms { 0.0 } else { estimate.jvms.bytes };
            bytes += (estimate.total().bytes - elsewhere) * running as f64;
            free_jobs -= running;
        }
        bytes
    }

    /// Returns the real time of all runs, or 0 if it is the budget, which the user knows. A run can outlast a budget.
    fn seconds(&self, cores: usize, budget: Option<f64>) -> f64 {
        let longest = self.series.iter().map(|series| series.estimate.total().seconds).fold(0.0, f64::max);
        let all = longest.max(self.total().seconds / cores as f64);
        match budget {
            Some(budget) if longest > budget => longest,
            Some(budget) if all > budget => 0.0,
            _ => all,
        }
    }

    fn describe(&self, cost: Cost, parallel: usize) -> String {
        let subject = match self.count() {
            1 => "this run".to_owned(),
            _ => format!("these runs, {} at a time,", thousands(parallel as u64)),
        };
        let time = rough_time(cost.seconds).map_or(String::new(), |time| format!("{time} and "));
        let has_programs = self.series.iter().any(|series| series.has_programs);
        let rest = if has_programs { ", besides what the programs need" } else { "" };
        format!("{subject} will need roughly {time}{} of memory{rest}", rough_size(cost.bytes))
    }
}

impl Series {
    /// Says how to reduce what takes the most memory.
    fn advice(&self) -> &'static str {
        let Estimate { cluster, messages, recording, jvms, .. } = self.estimate;
        let parts = [
            (cluster, "use fewer partitions, replicas or brokers"),
            (
                messages,
                "the logs are in memory: send fewer or smaller messages, or lower retention.ms and segment.ms",
            ),
            (
                recording,
                "a page, film, trace or capture keeps every request: leave it out, or shorten the run",
            ),
            (jvms, "each node of Apache Kafka is a JVM: use fewer nodes"),
        ];
        parts.into_iter().max_by(|a, b| a.0.bytes.total_cmp(&b.0.bytes)).map_or("", |(_, advice)| advice)
    }
}

/// Writes a time in the largest unit of which it has two. Returns `None` below two minutes.
pub(super) fn rough_time(seconds: f64) -> Option<String> {
    let units = [(86_400.0, "day"), (3600.0, "hour"), (60.0, "minute")];
    let (length, unit) = units.into_iter().find(|(length, _)| seconds >= 2.0 * length)?;
    Some(counted((seconds / length).round() as u64, unit))
}

fn rough_size(bytes: f64) -> String {
    const STEP: u64 = 10 << 20;
    byte_size((bytes as u64).div_ceil(STEP).saturating_mul(STEP))
}
