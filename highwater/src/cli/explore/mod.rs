//! `highwater explore`: generates and runs a random scenario for each seed.

mod report;

use std::fmt::Write as _;
use std::fs::File;
use std::io::{BufWriter, Write};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use clap::Args;
use reports::Verdict;
use reports::plain::counted;
use reports::terminal::{Verbosity, WIDTH};

use self::report::{Exploration, Reported};
use super::forecast::Forecast;
use super::groups::changes::Edits;
use super::groups::nodes::KafkaArgs;
use super::groups::reports::ReportArgs;
use super::groups::seeds::{ManySeeds, Shard, Stopping, parse_budget};
use super::input::Input;
use super::shrink::{KAFKA_BUDGET, Origin, shrink_generated};
use super::{INTERRUPTED, apache, files, json, out, pages};
use scenario::ScenarioFile;
use scenario::text::quote_path;
use search::explore::findings::{self, Finding, Findings, Run};
use search::explore::size::LARGE;
use search::explore::{self, GeneratedScenario, kafka};
use search::shrink::{Limits, Progress};
use search::sweep::pool::{self, StopReason};
use search::sweep::show::{Status, SweepInfo};
use search::sweep::totals::severity;
use sim::runner;
use sim::runner::environment::apache::scope_note;
use world::ObservedNodes;

/// Options of `highwater explore`.
#[derive(Args, Debug, Default)]
#[command(mut_arg("variant", |arg| arg.hide(true)))]
pub struct ExploreArgs {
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
    pub edits: Edits,
    #[command(flatten)]
    pub seeds: ManySeeds,
    #[command(flatten)]
    pub shard: Shard,
    #[command(flatten)]
    pub stopping: Stopping,
    #[command(flatten)]
    pub kafka: KafkaArgs,
    #[command(flatten)]
    pub reports: ReportArgs,
    /// Write one line of JSON per run, in seed order; `-` is standard output
    #[arg(long, value_name = "FILE")]
    pub jsonl: Option<PathBuf>,
    /// Write an overview, index.html, and a page for each kind of failure to this directory
    #[arg(long, value_name = "DIR")]
    pub html: Option<PathBuf>,
}

impl ExploreArgs {
    fn lines_on_stdout(&self) -> bool {
        self.jsonl.as_deref() == Some(Path::new("-"))
    }

    fn json_on_stdout(&self) -> bool {
        self.reports.json || self.lines_on_stdout()
    }

    /// Prints whole lines for a person, where they do not mix with JSON.
    fn print(&self, lines: &str) {
        if self.lines_on_stdout() {
            out::eprintln(lines.trim_end());
        } else if !self.reports.json {
            out::plain(lines);
        }
    }
}

/// Runs and names the scenarios of an exploration, for its kind of nodes.
#[derive(Clone)]
struct Explorer {
    edits: Edits,
    kafka: Option<ObservedNodes>,
    /// The options that select the release, with a leading space.
    arguments: String,
    /// Where scenarios are written.
    dir: PathBuf,
}

impl Explorer {
    fn new(args: &ExploreArgs) -> Result<Explorer, String> {
        // The steps that end a run are generated from the scenario, and rely on the form that the generator gave it.
        if args.edits.variant.is_some() || args.edits.overrides.iter().any(|change| change.starts_with('/')) {
            return Err(
                "error: each seed has another scenario, so no variant or JSON pointer fits them all\n  \
                        = help: name a setting, as in --set num.replica.fetchers=2"
                    .to_owned(),
            );
        }

        let kafka = args.kafka.only_release()?;
        Ok(Explorer {
            edits: args.edits.clone(),
            kafka,
            arguments: args.kafka.arguments(),
            dir: args.out.clone().unwrap_or_default(),
        })
    }

    fn run(&self, seed: u64) -> Result<Run, String> {
        if !self.needs_files() {
            return findings::run(seed).map_err(|error| error.to_string());
        }

        let mut generated = self.generate(seed);
        if !self.edits.is_empty() {
            self.edit(seed, &mut generated).map_err(|error| {
                format!("{error}\n  = note: this is the scenario of seed {seed}, which --seeds can leave out")
            })?;
        }

        let edits = self.edits.arguments(&generated.scenario);
        let again = format!("highwater explore --seed {seed}{edits}{}", self.arguments);
        findings::run_generated(generated, seed, again).map_err(|error| error.to_string())
    }

    fn generate(&self, seed: u64) -> GeneratedScenario {
        self.kafka.as_ref().map_or_else(|| explore::generate(seed), |nodes| kafka::generate(seed, nodes))
    }

    fn edit(&self, seed: u64, generated: &mut GeneratedScenario) -> Result<(), String> {
        let file = self.parse(seed, search::shrink::write::text(&generated.document))?;
        let input = Input::of_scenario(&self.path(seed), file).map_err(|error| error.message)?;
        let (scenario, overrides) = self.edits.apply_to(&input)?;
        apache::check(&scenario, &input.file).map_err(|error| error.message)?;

        generated.document = input.file.document(None, &overrides).map_err(|error| error.to_string())?;
        generated.scenario = scenario;
        Ok(())
    }

    fn parse(&self, seed: u64, text: String) -> Result<ScenarioFile, String> {
        scenario::parse_generated_on(&self.path(seed), text, self.kafka.as_ref())
            .map_err(|error| error.to_string())
    }

    /// Returns true if a run cannot be repeated by its name. The last steps of a scenario depend on its run, and a name
    /// stands for those of the unchanged scenario on the core.
    fn needs_files(&self) -> bool {
        self.kafka.is_some() || !self.edits.is_empty()
    }

    fn name(&self, seed: u64) -> String {
        if self.kafka.is_some() { kafka::name(seed) } else { explore::name(seed) }
    }

    fn path(&self, seed: u64) -> PathBuf {
        self.dir.join(self.name(seed) + ".json")
    }

    /// Returns the command that repeats a failed run.
    fn reproduce(&self, seed: u64) -> String {
        if self.needs_files() { self.command(&self.path(seed), seed) } else { findings::reproduce(seed) }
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
pub fn explore(args: &ExploreArgs) -> u8 {
    let code = Explorer::new(args).and_then(|explorer| {
        let (totals, info) = run_all(args, &explorer)?;
        publish(args, &explorer, &totals, info)?;
        Ok(if info.ended == StopReason::Interrupted { INTERRUPTED } else { totals.worst().exit_code() })
    });
    code.unwrap_or_else(|error| {
        args.reports.ci.report_error(Path::new("explore"), &error, args.json_on_stdout())
    })
}

fn forecast(args: &ExploreArgs, explorer: &Explorer) -> Forecast {
    /// Most generated scenarios take far less. A few have short timers, many partitions and many faults at once.
    const MEAN_SECONDS: f64 = 2.0;

    let seeds = args.seeds.or_default();
    let shard = args.shard.or_whole();
    let planned = seeds.count_in_shard(shard);
    if planned == 0 {
        return Forecast::default();
    }

    let seed = seeds.at_in_shard(shard, 0);
    Forecast::default().runs_like(&explorer.generate(seed).scenario, seed, planned).with_seconds(MEAN_SECONDS)
}

fn run_all(args: &ExploreArgs, explorer: &Explorer) -> Result<(Totals, SweepInfo), String> {
    let jobs = forecast(args, explorer).admit(args.seeds.threads(), args.seeds.budget)?;
    let mut outputs = Outputs::open(args)?;

    let worker = explorer.clone();
    let seeds = args.seeds.or_default();
    let shard = args.shard.or_whole();
    let planned = seeds.count_in_shard(shard);
    let run_one = move |number| worker.run(seeds.at_in_shard(shard, number));

    let elapsed = runner::stopwatch();
    let mut totals = Totals::default();
    let mut failed = None;
    let ended = pool::run(planned, run_one, jobs, args.seeds.budget, |run| {
        totals.add(&run);
        if let Err(error) = outputs.write_run(explorer, &run) {
            failed = Some(error);
        }
        let should_stop = failed.is_some() || args.stopping.fail_fast && run.cause.is_some();
        if should_stop || out::closed() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });
    failed.map_or(Ok(()), Err)?;

    let ended = match ended.map_err(|error| error.to_string())? {
        StopReason::Stopped if out::closed() => StopReason::OutputClosed,
        ended => ended,
    };
    Ok((totals, SweepInfo { planned, ended, search: true, wall_seconds: elapsed() }))
}

/// Shrinks and prints each finding, and then prints and writes the reports.
fn publish(args: &ExploreArgs, explorer: &Explorer, totals: &Totals, info: SweepInfo) -> Result<(), String> {
    let verbosity = args.reports.verbosity.level();
    let findings = totals.findings.all();
    let mut exploration = Exploration { explorer, totals, info, findings: Vec::new() };
    for &(cause, found) in &findings {
        let (shrunk, shrinking) = shrink_finding(args, explorer, found, findings.len());
        let page = match &args.html {
            Some(dir) if !pool::interrupted() => report::write_page(dir, explorer, found)?,
            _ => None,
        };

        let finding =
            Reported { cause, found, reproduce: explorer.reproduce(found.first.seed), shrunk, page };
        match verbosity {
            Verbosity::Quiet => args.print(&format!("{}\n", finding.reproduce)),
            _ => args.print(&format!("{}{shrinking}\n", describe_finding(&finding))),
        }
        exploration.findings.push(finding);
    }

    if verbosity == Verbosity::Verbose {
        // Outages on Apache Kafka have no causes.
        let outages = if explorer.kafka.is_none() { totals.outages() } else { String::new() };
        args.print(&(outages + &totals.statistics(info.planned, info.wall_seconds)));
    }
    let index = args.html.as_deref().map(|dir| exploration.overview().save(dir)).transpose()?;
    if let Some(index) = index.filter(|_| verbosity != Verbosity::Quiet) {
        args.print(&format!("overview: {}\n", index.display()));
    }
    for line in totals.scope(explorer, info.ended) {
        args.print(&format!("{line}\n"));
    }
    args.print(&format!("{}  {}\n", totals.status(info.ended).word(), totals.result(info.planned)));

    if args.reports.json {
        out::json(&format!("{}\n", exploration.json(args)));
    }
    args.reports.ci.write(&[exploration.suite()], args.json_on_stdout())
}

/// Describes a finding, with the command that reproduces it.
fn describe_finding(finding: &Reported<'_>) -> String {
    let first = &finding.found.first;
    let mut page = format!("{}: {}\n", finding.seeds(), first.verdict.name());
    for text in [finding.cause, &first.reason] {
        for line in textwrap::wrap(text, WIDTH - 2) {
            let _ = writeln!(page, "  {line}");
        }
    }
    let _ = writeln!(page, "  {}", finding.reproduce);
    page
}

/// Shrinks a finding within its share of the budget. Returns the file, if one was written, and a description of the
/// result. `findings` is their total number.
fn shrink_finding(
    args: &ExploreArgs,
    explorer: &Explorer,
    found: &Finding,
    findings: usize,
) -> (Option<PathBuf>, String) {
    if args.no_shrink || pool::interrupted() {
        return (None, String::new());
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
    let limits = Limits { seconds: args.shrink_budget / findings as f64, jobs: args.seeds.threads() };
    match shrink_generated(&origin, &path, limits) {
        Ok(Progress { steps, nodes, clients, .. }) => {
            let command = explorer.command(&path, seed);
            (
                Some(path),
                format!("  shrunk (steps: {steps}, nodes: {nodes}, clients: {clients}):\n  {command}\n"),
            )
        }
        Err(error) => {
            let reason = error.lines().next().unwrap_or_default().trim_start_matches("error: ");
            (None, format!("  not shrunk: {reason}\n"))
        }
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

    fn count(&self, verdict: Verdict) -> u64 {
        self.verdicts.get(&verdict).copied().unwrap_or(0)
    }

    fn status(&self, ended: StopReason) -> Status {
        Status::of(self.worst(), ended, self.runs == 0)
    }

    /// Returns what the verdict does not cover.
    fn scope(&self, explorer: &Explorer, ended: StopReason) -> Vec<String> {
        let mut lines = Vec::from_iter(scope_note(explorer.kafka.as_ref(), &[]));
        if self.exempted > 0 {
            let scenarios = counted(self.exempted, "scenario");
            lines.push(format!("{scenarios} had a loss, anomaly or stall that Kafka allows"));
        }
        if ended == StopReason::OutOfTime {
            lines.push("stopped early: the time budget (--budget) ran out".to_owned());
        }
        lines
    }

    /// Returns the text beside the verdict.
    fn result(&self, planned: u64) -> String {
        let scenarios = counted(self.runs, "scenario");
        let mut result = match self.runs - self.count(Verdict::Pass) {
            0 => format!("{scenarios} passed"),
            failed => format!("{failed} of {scenarios} failed"),
        };
        if self.runs < planned {
            let _ = write!(result, ", {} not run", planned - self.runs);
        }
        result
    }
}

/// The destinations of `--jsonl` and `--out`.
struct Outputs {
    lines: Option<(PathBuf, BufWriter<File>)>,
    lines_on_stdout: bool,
    saves_all: bool,
}

impl Outputs {
    fn open(args: &ExploreArgs) -> Result<Outputs, String> {
        super::sweep::check_one_stdout(args.reports.json, args.lines_on_stdout())?;
        if let Some(dir) = &args.out {
            std::fs::create_dir_all(dir).map_err(|e| cannot_write(dir, &e))?;
        }
        args.html.as_deref().map_or(Ok(()), pages::prepare)?;
        let [junit, sarif] = args.reports.ci.files();
        files::check(&[], &[("--jsonl", args.jsonl.as_ref()), junit, sarif])?;

        let lines = match args.jsonl.as_ref().filter(|_| !args.lines_on_stdout()) {
            Some(path) => {
                Some((path.clone(), BufWriter::new(File::create(path).map_err(|e| cannot_write(path, &e))?)))
            }
            None => None,
        };
        Ok(Outputs { lines, lines_on_stdout: args.lines_on_stdout(), saves_all: args.out.is_some() })
    }

    fn write_run(&mut self, explorer: &Explorer, run: &Run) -> Result<(), String> {
        let seed = run.summary.seed;
        if self.saves_all || explorer.needs_files() && run.cause.is_some() {
            let path = explorer.path(seed);
            super::write::scenario(&path, &run.text).map_err(|e| cannot_write(&path, &e))?;
        }

        let line = json::to_line(&json::ExploreRun::new(run, explorer.reproduce(seed)));
        if self.lines_on_stdout {
            out::json(&format!("{line}\n"));
        }
        let Some((path, lines)) = &mut self.lines else { return Ok(()) };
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
        let args =
            ExploreArgs { out: Some(dir.path().to_owned()), shrink_budget: 600.0, ..ExploreArgs::default() };
        let explorer = Explorer::new(&args).unwrap();
        let (_, output) = shrink_finding(&args, &explorer, &found, 1);
        assert!(
            output.contains("clients: 0") && output.contains("explore-7-shrunk.json --seed 7"),
            "{output}"
        );
        let small = std::fs::read(dir.path().join("explore-7-shrunk.json")).unwrap();
        let again =
            attempt(&serde_json::from_slice(&small).unwrap(), &Target::of_seed(7), None).unwrap().report;
        assert!(again.verdict == report.verdict && again.verdict != Verdict::Pass);
        assert_eq!(
            shrink_finding(&ExploreArgs { no_shrink: true, ..args }, &explorer, &found, 1),
            (None, String::new())
        );
    }
}
