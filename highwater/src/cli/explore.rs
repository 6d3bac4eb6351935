//! `highwater explore`: generates and runs a random scenario for each seed.

use std::fmt::Write as _;
use std::fs::File;
use std::io::{BufWriter, Write};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use clap::Args;
use reports::Verdict;
use reports::plain::counted;
use reports::terminal::{Verbosity, WIDTH};

use super::apache::KafkaArgs;
use super::shrink::{KAFKA_BUDGET, Origin, shrink_generated};
use super::sweep::{DEFAULT_SEEDS, Seeds, parse_budget, parse_seeds, parse_shard};
use super::verbosity::VerbosityArgs;
use super::{INTERRUPTED, json};
use scenario::text::quote_path;
use search::explore::findings::{self, ExploreError, Finding, Findings, Run};
use search::explore::size::LARGE;
use search::explore::{self, kafka};
use search::shrink::{Limits, Progress};
use search::sweep::failures::SeedList;
use search::sweep::plan::{seed_of_shard, seeds_in_shard};
use search::sweep::pool::{self, StopReason};
use search::sweep::show::{MAX_SEED_RANGES, Status};
use search::sweep::totals::severity;
use sim::runner;
use sim::runner::environment::apache::scope_note;
use world::ObservedNodes;

/// Options of `highwater explore`.
#[derive(Args, Debug)]
pub struct ExploreArgs {
    /// Range of seeds, inclusive: 1..1000 generates a thousand scenarios
    #[arg(long, value_name = "A..B", value_parser = parse_seeds, default_value = DEFAULT_SEEDS)]
    pub seeds: Seeds,
    /// Run only every Nth seed: 2/5 is the second of five shards
    #[arg(long, value_name = "I/N", value_parser = parse_shard)]
    pub shard: Option<(u64, u64)>,
    /// Number of parallel runs [default: the number of cores]
    #[arg(long, value_name = "N", default_value_t = 0, hide_default_value = true)]
    pub jobs: usize,
    /// Start no new run after this much real time, such as 30s, 10m or 2h
    #[arg(long, value_name = "TIME", value_parser = parse_budget)]
    pub budget: Option<f64>,
    /// Write one line of JSON per run, in seed order
    #[arg(long, value_name = "FILE")]
    pub jsonl: Option<PathBuf>,
    /// Write each generated scenario to this directory
    #[arg(long, value_name = "DIR", alias = "write")]
    pub out: Option<PathBuf>,
    /// Total real time for shrinking failures; the results go to the --out directory or the current one
    /// [default: 60s, or 30m on Apache Kafka]
    #[arg(long, value_name = "TIME", value_parser = parse_budget, default_value = "60s")]
    #[arg(default_value_ifs = KAFKA_BUDGET, hide_default_value = true)]
    pub shrink_budget: f64,
    /// Do not shrink failures
    #[arg(long, conflicts_with = "shrink_budget")]
    pub no_shrink: bool,
    #[command(flatten)]
    pub verbosity: VerbosityArgs,
    #[command(flatten)]
    pub kafka: KafkaArgs,
}

/// Runs and names the scenarios of an exploration, for its kind of nodes.
#[derive(Clone)]
struct Explorer {
    kafka: Option<ObservedNodes>,
    /// The options that select the release, with a leading space.
    arguments: String,
    /// Where scenarios are written.
    dir: PathBuf,
}

impl Explorer {
    fn new(args: &ExploreArgs) -> Result<Explorer, String> {
        let kafka = args.kafka.only_release()?;
        Ok(Explorer { kafka, arguments: args.kafka.arguments(), dir: args.out.clone().unwrap_or_default() })
    }

    fn run(&self, seed: u64) -> Result<Run, ExploreError> {
        let Some(nodes) = &self.kafka else { return findings::run(seed) };
        let again = format!("highwater explore --seeds {seed}..{seed}{}", self.arguments);
        findings::run_generated(kafka::generate(seed, nodes), seed, again)
    }

    fn name(&self, seed: u64) -> String {
        if self.kafka.is_some() { kafka::name(seed) } else { explore::name(seed) }
    }

    fn path(&self, seed: u64) -> PathBuf {
        self.dir.join(self.name(seed) + ".json")
    }

    /// Returns the command that repeats a failed run. On Apache Kafka it needs a file: to find a scenario's last steps
    /// from its name would take a second run.
    fn reproduce(&self, seed: u64) -> String {
        if self.kafka.is_some() { self.command(&self.path(seed), seed) } else { findings::reproduce(seed) }
    }

    fn command(&self, path: &Path, seed: u64) -> String {
        format!("highwater run {} --seed {seed}{}", quote_path(path), self.arguments)
    }
}

/// Running totals of an exploration.
#[derive(Default)]
struct Totals {
    runs: u64,
    verdicts: wire::sorted::SortedMap<Verdict, u64>,
    /// Runs without a finding in which some client made no progress, which is not guaranteed.
    stalled: u64,
    virtual_seconds: f64,
    findings: Findings,
    /// Runs with more than [`LARGE`] replicas on some broker.
    large: u64,
    /// Runs in which any exemption was used.
    exempted: u64,
    /// Runs by the kind of exemption.
    exemptions: wire::sorted::SortedMap<String, u64>,
    long_outages: u64,
    /// For each seed with unexplained outages, their number and the first of them.
    unexplained: wire::sorted::SortedMap<u64, (usize, String)>,
}

/// Generates and runs scenarios. On ^C, reports the results so far.
pub fn explore(args: &ExploreArgs) -> Result<u8, String> {
    let explorer = Explorer::new(args)?;
    let mut out = Outputs::open(args)?;

    let worker = explorer.clone();
    let seeds = args.seeds.bounds();
    let shard = args.shard.unwrap_or((1, 1));
    let count = seeds_in_shard(seeds, shard);

    let elapsed = runner::stopwatch();
    let mut totals = Totals::default();
    let mut failed = None;
    let ended = pool::run(
        count,
        move |number| worker.run(seed_of_shard(seeds, shard, number)),
        args.jobs,
        args.budget,
        |run| {
            totals.add(&run);
            match out.write_run(&explorer, &run) {
                Ok(()) => ControlFlow::Continue(()),
                Err(why) => {
                    failed = Some(why);
                    ControlFlow::Break(())
                }
            }
        },
    );
    failed.map_or(Ok(()), Err)?;
    let ended = ended.map_err(|error| error.to_string())?;

    // Outages on Apache Kafka have no causes.
    let outages = if explorer.kafka.is_none() { totals.outages() } else { String::new() };
    let statistics = outages + &totals.statistics(count, elapsed());
    let findings = totals.findings.all();
    for (cause, found) in &findings {
        let shrunk = shrink_finding(args, &explorer, found, findings.len());
        if args.verbosity.quiet {
            super::print(&format!("{}\n", explorer.reproduce(found.first.seed)));
        } else {
            super::print(&format!("{}{shrunk}\n", describe_finding(&explorer, cause, found)));
        }
    }
    if args.verbosity.level() == Verbosity::Verbose {
        super::print(&statistics);
    }
    if let Some(note) = scope_note(explorer.kafka.as_ref(), &[]) {
        super::print(&format!("{note}\n"));
    }
    super::print(&totals.footer(count, ended));
    match ended {
        StopReason::Interrupted => Ok(INTERRUPTED),
        _ => Ok(totals.worst().exit_code()),
    }
}

/// Describes a finding, with the command that reproduces it.
fn describe_finding(explorer: &Explorer, cause: &str, found: &Finding) -> String {
    let mut page = String::new();
    let seeds = SeedList::from_iter(found.seeds.iter().copied()).describe(MAX_SEED_RANGES);
    let _ = writeln!(page, "{seeds}: {}", found.first.verdict.name());
    for text in [cause, &found.first.reason] {
        for line in textwrap::wrap(text, WIDTH - 2) {
            let _ = writeln!(page, "  {line}");
        }
    }
    let _ = writeln!(page, "  {}", explorer.reproduce(found.first.seed));
    page
}

/// Shrinks a finding within its share of the budget and describes the result. `findings` is their total
/// number.
fn shrink_finding(args: &ExploreArgs, explorer: &Explorer, found: &Finding, findings: usize) -> String {
    if args.no_shrink || pool::interrupted() {
        return String::new();
    }
    let seed = found.first.seed;
    let origin = Origin {
        name: explorer.name(seed),
        document: serde_json::from_str(&found.text).expect("a generated scenario is valid JSON"),
        seed,
        reproduce: explorer.reproduce(seed),
        program_host: None,
        kafka: explorer.kafka.clone(),
    };

    let path = explorer.dir.join(explorer.name(seed) + "-shrunk.json");
    let limits = Limits { seconds: args.shrink_budget / findings as f64, jobs: args.jobs };
    match shrink_generated(&origin, &path, limits) {
        Ok(Progress { steps, nodes, clients, .. }) => format!(
            "  shrunk (steps: {steps}, nodes: {nodes}, clients: {clients}):\n  {}\n",
            explorer.command(&path, seed)
        ),
        Err(error) => format!(
            "  not shrunk: {}\n",
            error.lines().next().unwrap_or_default().trim_start_matches("error: ")
        ),
    }
}

impl Totals {
    fn add(&mut self, run: &Run) {
        self.runs += 1;
        let stalled = run.cause.is_none() && run.summary.verdict != Verdict::Pass;
        self.stalled += u64::from(stalled);
        let verdict = if stalled { Verdict::Pass } else { run.summary.verdict };
        *self.verdicts.entry(verdict).or_default() += 1;
        self.virtual_seconds += run.summary.virtual_seconds;
        self.findings.add(run);
        self.long_outages += run.long_outages;
        if let Some(first) = run.unexplained_outages.first() {
            self.unexplained.insert(run.summary.seed, (run.unexplained_outages.len(), first.clone()));
        }
        self.large += u64::from(run.partitions_per_broker > LARGE as usize);
        self.exempted += u64::from(!run.exempt_findings.is_empty() || !run.waived_expectations.is_empty());
        let findings = run.exempt_findings.iter().map(|kind| format!("violation: {kind}"));
        let expectations = run.waived_expectations.iter().map(|kind| format!("expectation: {kind}"));
        for kind in findings.chain(expectations) {
            *self.exemptions.entry(kind).or_default() += 1;
        }
    }

    /// Returns the lines on large scenarios and on exemptions, the most frequent kind first.
    fn shares(&self) -> String {
        let share = |count: u64| {
            format!("{count} of {} ({:.1} %)", self.runs, 100.0 * count as f64 / self.runs.max(1) as f64)
        };
        let mut page = String::new();
        let _ = writeln!(page, "over {LARGE} partitions on a broker: {}", share(self.large));
        let _ = writeln!(page, "Kafka allows a violation or an unmet expectation: {}", share(self.exempted));
        let mut kinds: Vec<(&String, &u64)> = self.exemptions.iter().collect();
        kinds.sort_by_key(|(_, count)| std::cmp::Reverse(**count));
        for (kind, count) in kinds {
            let _ = writeln!(page, "{count:>7}  {kind}");
        }
        page
    }

    /// Counts the long outages, and names those whose causes do not end at a step or a setting.
    fn outages(&self) -> String {
        const MAX_SEEDS: usize = 50;
        let unexplained: usize = self.unexplained.values().map(|(count, _)| count).sum();
        let (all, seconds) = (self.long_outages, findings::LONG_OUTAGE_SECONDS);
        let mut page = format!("outages of over {seconds} s: {all}, without a cause: {unexplained}\n");
        for (seed, (count, first)) in self.unexplained.iter().take(MAX_SEEDS) {
            let text = format!("seed {seed}, {count} without a cause: {first}");
            let options = textwrap::Options::new(WIDTH).initial_indent("  ").subsequent_indent("    ");
            let _ = writeln!(page, "{}", textwrap::fill(&text, options));
        }
        page
    }

    fn worst(&self) -> Verdict {
        self.verdicts.keys().copied().max_by_key(|verdict| severity(*verdict)).unwrap_or(Verdict::Pass)
    }

    fn statistics(&self, planned: u64, wall: f64) -> String {
        let mut page = self.shares();
        let verdicts: Vec<String> =
            self.verdicts.iter().map(|(v, count)| format!("{count} {}", v.name())).collect();
        let stalled = match self.stalled {
            0 => String::new(),
            count => format!("; in {count} of them some client made no progress"),
        };
        let _ = writeln!(page, "{}{stalled}", verdicts.join(", "));
        let (seconds, rate) = (self.virtual_seconds, self.virtual_seconds / wall.max(1e-9));
        let done =
            if self.runs < planned { format!("{} of {planned}", self.runs) } else { planned.to_string() };
        let noun = if planned == 1 { "scenario" } else { "scenarios" };
        let _ = writeln!(page, "{done} {noun}, {seconds:.0} virtual seconds in {wall:.1} s ({rate:.0}x)");
        page
    }

    /// Returns what the verdict does not cover, and the verdict as the last line.
    fn footer(&self, planned: u64, ended: StopReason) -> String {
        let mut page = String::new();
        if self.exempted > 0 {
            let _ = writeln!(
                page,
                "{} had a loss, anomaly or stall that Kafka allows",
                counted(self.exempted, "scenario")
            );
        }
        if ended == StopReason::OutOfTime {
            let _ = writeln!(page, "stopped early: the time budget (--budget) ran out");
        }
        let scenarios = counted(self.runs, "scenario");
        let mut result = match self.runs - self.verdicts.get(&Verdict::Pass).unwrap_or(&0) {
            0 => format!("{scenarios} passed"),
            failed => format!("{failed} of {scenarios} failed"),
        };
        if self.runs < planned {
            let _ = write!(result, ", {} not run", planned - self.runs);
        }
        let _ = writeln!(page, "{}  {result}", Status::of(self.worst(), ended, self.runs == 0).word());
        page
    }
}

/// The destinations of `--jsonl` and `--out`.
struct Outputs {
    lines: Option<(PathBuf, BufWriter<File>)>,
    saves_all: bool,
}

impl Outputs {
    fn open(args: &ExploreArgs) -> Result<Outputs, String> {
        if let Some(dir) = &args.out {
            std::fs::create_dir_all(dir).map_err(|e| cannot_write(dir, &e))?;
        }
        let lines = match &args.jsonl {
            Some(path) => {
                Some((path.clone(), BufWriter::new(File::create(path).map_err(|e| cannot_write(path, &e))?)))
            }
            None => None,
        };
        Ok(Outputs { lines, saves_all: args.out.is_some() })
    }

    fn write_run(&mut self, explorer: &Explorer, run: &Run) -> Result<(), String> {
        let seed = run.summary.seed;
        if self.saves_all || explorer.kafka.is_some() && run.cause.is_some() {
            let path = explorer.path(seed);
            super::write::scenario(&path, &run.text).map_err(|e| cannot_write(&path, &e))?;
        }
        let Some((path, lines)) = &mut self.lines else { return Ok(()) };
        let line = json::to_line(&json::ExploreRun::new(run, explorer.reproduce(seed)));
        let line = reports::plain::escape_workflow_commands_in_json(&line);
        writeln!(lines, "{line}").and_then(|()| lines.flush()).map_err(|e| cannot_write(path, &e))
    }
}

fn cannot_write(path: &Path, e: &std::io::Error) -> String {
    format!(
        "error: {} cannot be written: {e}\n  = help: choose a path in an existing directory",
        path.display()
    )
}

#[cfg(test)]
mod tests {
    use search::shrink::reduce::{Target, attempt};
    use search::sweep::summary::RunSummary;
    use serde_json::json;

    use super::*;

    #[test]
    fn a_shrunk_finding_fails_in_the_same_way() {
        let document = json!({
            "title": "Drawn", "cluster": { "brokers": 3 },
            "topics": [{ "name": "a", "replication_factor": 3 }],
            "clients": { "shop": { "producer": { "topic": "a", "rate": "5/s" } } },
            "steps": [{ "wait": "1s" }, { "kill": "broker-3" }, { "wait": "12s" }, { "expect": { "topic": "a", "isr_size": 3 } }],
        });
        let report = attempt(&document, &Target::of_seed(7), None).unwrap().report;
        let found = Finding {
            first: RunSummary::from_report(0, &report),
            text: document.to_string(),
            seeds: vec![7],
        };
        let dir = tempfile::tempdir().unwrap();
        let (seeds, out) = (parse_seeds("7..7").unwrap(), Some(dir.path().to_owned()));
        let args = ExploreArgs {
            seeds,
            shard: None,
            jobs: 1,
            budget: None,
            jsonl: None,
            out,
            shrink_budget: 600.0,
            no_shrink: false,
            verbosity: VerbosityArgs::default(),
            kafka: KafkaArgs::default(),
        };
        let explorer = Explorer::new(&args).unwrap();
        let output = shrink_finding(&args, &explorer, &found, 1);
        assert!(
            output.contains("clients: 0") && output.contains("explore-7-shrunk.json --seed 7"),
            "{output}"
        );
        let small = std::fs::read(dir.path().join("explore-7-shrunk.json")).unwrap();
        let again =
            attempt(&serde_json::from_slice(&small).unwrap(), &Target::of_seed(7), None).unwrap().report;
        assert!(again.verdict == report.verdict && again.verdict != Verdict::Pass);
        assert_eq!(shrink_finding(&ExploreArgs { no_shrink: true, ..args }, &explorer, &found, 1), "");
    }
}
