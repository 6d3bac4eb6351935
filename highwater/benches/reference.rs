//! Benchmarks of whole runs: the reference failover, an idle minute, memory use, and a sweep on two cores.
//!
//! Each run has its own process, so that its peak memory can be measured. Times are CPU times, the best of
//! several runs, to exclude other load on the machine. Sweeps are measured in wall time, since they are about
//! using two cores.
//!
//! Run with `cargo bench -p highwater --bench reference`; append ` -- keys` to run only the cases whose names
//! contain `keys`.
#![expect(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "real time is what a benchmark measures"
)]

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use scenario::load;
use sim::runner::{Setup, run};

use allocator as _;

const SEED: u64 = 7;
const REPETITIONS: usize = 5;
const FAILOVER: &str = "bench/reference-failover.json";
const IDLE: &str = "bench/idle.json";
const SOAK: &str = "bench/soak.json";
const SWEEP_SCENARIO: &str = "labs/stop-broker-1.json";
const SWEEP_SEEDS: &str = "1..100";
const CHAOS: &str = "chaos/everything.json";
const CHAOS_SMALL: &str = "chaos/chaos-small.json";
/// The cost of a minute of chaos depends on the seed, so the mean over these seeds is reported.
const CHAOS_MINUTE_SEEDS: std::ops::RangeInclusive<u64> = 1..=8;
/// Number of seeds in the sweep of the small chaos scenario. The result is extrapolated to ten thousand.
const SMALL_CHAOS_SEEDS: u32 = 400;

/// The measurements of one run.
#[derive(Clone, Copy, Debug)]
struct Measurement {
    /// CPU time.
    cpu_time: Duration,
    virtual_seconds: f64,
    frames: u64,
    peak_mib: f64,
}

impl Measurement {
    fn speedup(&self) -> f64 {
        self.virtual_seconds / self.cpu_time.as_secs_f64()
    }

    fn frame_ns(&self) -> f64 {
        self.cpu_time.as_nanos() as f64 / self.frames as f64
    }

    fn line(&self) -> String {
        let Measurement { cpu_time, virtual_seconds, frames, peak_mib } = self;
        format!("{} {virtual_seconds} {frames} {peak_mib}", cpu_time.as_nanos())
    }

    fn parse(line: &str) -> Option<Measurement> {
        let mut words = line.split_whitespace();
        let cpu_time = Duration::from_nanos(words.next()?.parse().ok()?);
        let virtual_seconds = words.next()?.parse().ok()?;
        let (frames, peak_mib) = (words.next()?.parse().ok()?, words.next()?.parse().ok()?);
        Some(Measurement { cpu_time, virtual_seconds, frames, peak_mib })
    }
}

fn scenarios() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios")
}

/// Returns the peak resident memory of this process, if the system reports it.
fn peak_mib() -> f64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let kib = line.and_then(|line| line.trim().strip_suffix("kB")?.trim().parse::<f64>().ok());
    kib.map_or(f64::NAN, |kib| kib / 1024.0)
}

/// Runs a scenario in this process and prints the measurements.
fn child(seed: u64, path: &str, variant: Option<&str>) {
    let file = load(&scenarios().join(path)).expect("the benchmark scenario loads");
    let scenario = file.variant(variant).expect("the variant exists");
    let options = Setup::of_seed(seed);
    let start = cpu_time::ProcessTime::now();
    let report = run(&scenario, &options).expect("the scenario runs").report;
    let cpu_time = start.elapsed();
    assert_eq!(report.verdict.name(), "pass", "{:?}", report.reason);
    let (virtual_seconds, frames) = (report.virtual_seconds, report.frames);
    println!("{}", Measurement { cpu_time, virtual_seconds, frames, peak_mib: peak_mib() }.line());
}

/// Measures one run in a child process.
fn measure_run(seed: u64, path: &str, variant: Option<&str>) -> Measurement {
    measure_with_env(&[], seed, path, variant)
}

/// Measures one run in a child process with additional environment variables.
fn measure_with_env(
    environment: &[(&str, &str)],
    seed: u64,
    path: &str,
    variant: Option<&str>,
) -> Measurement {
    let executable = std::env::current_exe().expect("the path of the benchmark executable is known");
    let mut child = Command::new(executable);
    child.args(["--child", &seed.to_string(), path]).args(variant).envs(environment.iter().copied());
    let output = child.output().expect("the child process starts");
    let out = String::from_utf8_lossy(&output.stdout);
    Measurement::parse(&out).unwrap_or_else(|| panic!("{}", String::from_utf8_lossy(&output.stderr)))
}

/// Returns the best of several runs, each in its own process.
fn best(path: &str, variant: Option<&str>) -> Measurement {
    (0..REPETITIONS)
        .map(|_| measure_run(SEED, path, variant))
        .min_by_key(|figures| figures.cpu_time)
        .expect("at least one run was measured")
}

/// Returns the wall time of a sweep with `jobs` parallel runs, in seconds.
fn sweep(jobs: &str) -> f64 {
    let one = || {
        let start = Instant::now();
        let output = Command::new(env!("CARGO_BIN_EXE_highwater"))
            .arg("sweep")
            .arg(scenarios().join(SWEEP_SCENARIO))
            .args(["--variant", "none", "--seeds", SWEEP_SEEDS, "--jobs", jobs, "--json"])
            .output()
            .expect("the sweep starts");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        start.elapsed().as_secs_f64()
    };
    (0..REPETITIONS).map(|_| one()).fold(f64::MAX, f64::min)
}

/// Prints a figure with its unit and budget.
fn print(name: &str, value: f64, unit: &str, budget: &str, within_budget: bool) {
    let within_budget = if within_budget { "held" } else { "NOT HELD" };
    println!("{name:44} {value:9.2} {unit:18} {budget:28} {within_budget}");
}

fn failover() {
    let plain = best(FAILOVER, None);
    let rate = plain.speedup();
    print("reference failover", rate, "x real time", ">= 500 (aim 1,000)", rate >= 500.0);
    let (ns, mib) = (plain.frame_ns(), plain.peak_mib);
    print("  a delivered frame, everything in it", ns, "ns", "<= 700 (aim 450)", ns <= 700.0);
    print("  peak memory", mib, "MiB", "<= 150", mib <= 150.0);
    let long = best(FAILOVER, Some("ten-times-as-long"));
    print("  ten times as long", long.speedup(), "x real time", ">= 500", long.speedup() >= 500.0);
    let ratio = long.peak_mib / mib;
    print("  ten times as long, peak memory", ratio, "x that of once", "<= 1.5", ratio <= 1.5);
}

fn group() {
    let (plain, group) = (best(FAILOVER, None), best(FAILOVER, Some("group")));
    let ratio = group.cpu_time.as_secs_f64() / plain.cpu_time.as_secs_f64();
    print("reference failover with a group of two", ratio, "x that without", "<= 1.3", ratio <= 1.3);
    let ns = group.frame_ns();
    print("  a delivered frame, everything in it", ns, "ns", "<= 700 (aim 450)", ns <= 700.0);
}

fn keys() {
    let keys = best(FAILOVER, Some("keys"));
    let rate = keys.speedup();
    print("reference failover with keys", rate, "x real time", ">= 250 (aim 500)", rate >= 250.0);
    let ns = keys.frame_ns();
    print("  a delivered frame, everything in it", ns, "ns", "<= 700 (aim 450)", ns <= 700.0);
    print("  peak memory", keys.peak_mib, "MiB", "<= 150", keys.peak_mib <= 150.0);
}

fn idle() {
    let ms = best(IDLE, None).cpu_time.as_secs_f64() * 1e3;
    print("an idle minute", ms, "ms", "<= 20", ms <= 20.0);
}

/// Takes minutes, so it runs only when selected by name.
fn soak() {
    let day = measure_run(SEED, SOAK, None).peak_mib;
    print("a day of slow traffic, peak memory", day, "MiB", "<= 150", day <= 150.0);
    // The allocator grows in steps of 8 MiB and retains freed memory for a while. Make it release that at
    // once, so that the peak tracks live memory.
    let held = |variant| measure_with_env(&[("MIMALLOC_PURGE_DELAY", "0")], SEED, SOAK, variant);
    let (quarter, day) = (held(Some("six-hours")), held(None));
    print("  freed memory given back at once", day.peak_mib, "MiB", "", true);
    let ratio = day.peak_mib / quarter.peak_mib;
    print("  a day, peak memory", ratio, "x that of six hours", "<= 1.15", ratio <= 1.15);
}

fn sweeps() {
    let ratio = sweep("1") / sweep("2");
    print("sweep on two cores", ratio, "x that of one", ">= 1.8", ratio >= 1.8);
}

/// Measures a minute of chaos with all faults, and ten thousand small chaos runs.
fn chaos() {
    let plain = best(FAILOVER, None).cpu_time.as_secs_f64();
    let runs: Vec<Measurement> = CHAOS_MINUTE_SEEDS
        .map(|seed| {
            let runs = (0..2).map(|_| measure_run(seed, CHAOS, None));
            runs.min_by_key(|figures| figures.cpu_time).expect("two runs were measured")
        })
        .collect();
    let ratios = || runs.iter().map(|figures| figures.cpu_time.as_secs_f64() / plain);
    let mean = ratios().sum::<f64>() / runs.len() as f64;
    print("60 virtual seconds of chaos, mean of 8 seeds", mean, "x the failover", "<= 4", mean <= 4.0);
    let longest = ratios().fold(0.0, f64::max);
    print("  the longest of them", longest, "x the failover", "", true);
    let mib = runs.iter().map(|figures| figures.peak_mib).fold(0.0, f64::max);
    print("  peak memory", mib, "MiB", "<= 150", mib <= 150.0);
    let start = Instant::now();
    let output = Command::new(env!("CARGO_BIN_EXE_highwater"))
        .arg("sweep")
        .arg(scenarios().join(CHAOS_SMALL))
        .args(["--seeds", &format!("1..{SMALL_CHAOS_SEEDS}"), "--jobs", "2", "--json"])
        .output()
        .expect("the sweep starts");
    let minutes = start.elapsed().as_secs_f64() / 60.0 * 10_000.0 / f64::from(SMALL_CHAOS_SEEDS);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));
    print("10,000 seeds of chaos-small on two cores", minutes, "minutes", "<= 5", minutes <= 5.0);
}

fn main() {
    let args: Vec<String> = std::env::args().skip(1).collect();
    if let [flag, seed, path, variant @ ..] = args.as_slice()
        && flag == "--child"
    {
        return child(seed.parse().expect("the seed is a number"), path, variant.first().map(String::as_str));
    }
    let wanted = args.iter().find(|arg| !arg.starts_with('-')).map_or("", String::as_str);
    let cases: [(&str, fn()); 6] = [
        ("failover", failover),
        ("group", group),
        ("keys", keys),
        ("idle", idle),
        ("sweep", sweeps),
        ("chaos", chaos),
    ];
    if wanted == "soak" {
        soak();
    }
    for (_, measure) in cases.into_iter().filter(|(name, _)| name.contains(wanted)) {
        measure();
    }
}
