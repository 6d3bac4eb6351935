//! `highwater explore`: generates and runs a random scenario for each seed.

mod explorer;
mod outputs;
mod report;
mod totals;

use std::fmt::Write;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use clap::Args;
use reports::terminal::{Verbosity, WIDTH};

use self::explorer::Explorer;
use self::outputs::Outputs;
use self::report::{Exploration, Reported};
use self::totals::Totals;
use super::forecast::Forecast;
use super::groups::changes::Edits;
use super::groups::nodes::KafkaArgs;
use super::groups::reports::ReportArgs;
use super::groups::seeds::{ManySeeds, Shard, Stopping, parse_budget};
use super::out;
use super::shrink::{KAFKA_BUDGET, Origin, shrink_generated};
use search::explore::findings::Finding;
use search::shrink::{Limits, Progress};
use search::sweep::info::SweepInfo;
use search::sweep::pool::{self, StopReason};
use sim::runner;

/// Options of `highwater explore`.
#[derive(Args, Debug, Default)]
#[command(mut_arg("variant", |arg| arg.hide(true)))]
pub struct ExploreArgs {
    /// Write each generated scenario to this directory
    #[arg(long, value_name = "DIR", alias = "write")]
    pub out: Option<PathBuf>,
    /// Total real time for shrinking failures; the results go to the --out directory or to highwater-results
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

/// Generates and runs scenarios. On ^C, reports the results so far.
pub fn explore(args: &ExploreArgs) -> u8 {
    let code = Explorer::new(args).and_then(|explorer| {
        let (totals, info) = run_all(args, &explorer)?;
        publish(args, &explorer, &totals, info)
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
    Forecast::default()
        .on(&explorer.addons)
        .runs_like(&explorer.generate(seed).scenario, seed, planned)
        .with_seconds(MEAN_SECONDS)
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
    let finished = outputs.finish();
    failed.map_or(finished, Err)?;

    let ended = match ended.map_err(|error| error.to_string())? {
        StopReason::Stopped if out::closed() => StopReason::OutputClosed,
        ended => ended,
    };
    Ok((totals, SweepInfo { planned, ended, search: false, wall_seconds: elapsed() }))
}

/// Shrinks and prints each finding, and then prints and writes the reports. Returns the exit code.
fn publish(args: &ExploreArgs, explorer: &Explorer, totals: &Totals, info: SweepInfo) -> Result<u8, String> {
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
        let outages = if explorer.addons.nodes.is_none() { totals.outages() } else { String::new() };
        args.print(&(outages + &totals.statistics(info.planned, info.wall_seconds)));
    }
    let index = args.html.as_deref().map(|dir| exploration.overview().save(dir)).transpose()?;
    if let Some(index) = index.filter(|_| verbosity != Verbosity::Quiet) {
        args.print(&format!("overview: {}\n", index.display()));
    }
    for line in totals.scope(explorer, info.ended) {
        args.print(&format!("{line}\n"));
    }
    args.print(&format!("{}  {}\n", exploration.verdict().word(), totals.result(info.planned)));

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
        addons: explorer.addons.clone(),
    };

    let path = explorer.dir.join(explorer.name(seed) + "-shrunk.json");
    let limits = Limits { seconds: args.shrink_budget / findings as f64, jobs: args.seeds.threads() };
    match shrink_generated(&origin, &path, limits) {
        Ok((path, Progress { steps, nodes, clients, .. })) => {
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

#[cfg(test)]
mod tests {
    use account::Verdict;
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
