//! `highwater audit`: what a cluster loses, and how long it is down, when one of its parts fails.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Args;
use reports::Verdict;
use scenario::text::{shell_quote, shell_quote_path};
use scenario::{Duration, ScenarioFile, units};
use search::audit::show::Summary;
use search::audit::{Audit, Fault, Findings, Subject};
use search::sweep::pool::{self, StopReason};
use sim::runner::{self, RunOptions};

use super::ci::CiArgs;
use super::overview::audit::{Pages, overview};
use super::sweep::{Seeds, parse_budget, parse_seeds, progress_bar};
use super::verbosity::VerbosityArgs;
use super::{INTERRUPTED, UNFINISHED, files, film, import, load, out, pages};

/// The most findings for which `--html` writes a page.
const MAX_PAGES: usize = 3;
const DEFAULT_MAX_OUTAGE: &str = "30s";

/// Options of `highwater audit`.
#[derive(Args, Debug)]
pub struct AuditArgs {
    /// A scenario, or the files that `import` takes; only the cluster, its topics and its groups count
    #[arg(required = true, value_name = "FILE")]
    pub files: Vec<PathBuf>,
    /// The longest time for which a topic or a group may be down, from 2s to 10m
    #[arg(long, value_name = "TIME", value_parser = parse_max_outage, default_value = DEFAULT_MAX_OUTAGE)]
    pub max_outage: Duration,
    /// Range of seeds for every fault, inclusive
    #[arg(long, value_name = "A..B", value_parser = parse_seeds, default_value = "1..1")]
    pub seeds: Seeds,
    #[arg(long = "set", value_name = "KEY=VALUE", help = super::changes::SET_HELP)]
    pub overrides: Vec<String>,
    /// Leave out a fault whose risk you accept, such as wipe-controller-101; may be repeated
    #[arg(long, value_name = "FAULT,…", alias = "without")]
    pub skip: Vec<String>,
    /// Run only this fault with the first seed, and show the run
    #[arg(long, value_name = "FAULT", conflicts_with_all = ["skip", "json", "html", "budget", "junit", "sarif", "github"])]
    pub replay: Option<String>,
    /// With --replay, print the fault's scenario instead of running it
    #[arg(long, requires = "replay", conflicts_with_all = ["verbose", "quiet"])]
    pub print: bool,
    /// Number of parallel runs [default: the number of cores]
    #[arg(long, value_name = "N", default_value_t = 0, hide_default_value = true)]
    pub jobs: usize,
    /// Start no new run after this much real time, such as 30s, 10m or 2h
    #[arg(long, value_name = "TIME", value_parser = parse_budget)]
    pub budget: Option<f64>,
    /// Write an overview, index.html, and a page for each of the worst findings to this directory
    #[arg(long, value_name = "DIR")]
    pub html: Option<PathBuf>,
    /// Print only a JSON document
    #[arg(long, conflicts_with_all = ["verbose", "quiet"])]
    pub json: bool,
    #[command(flatten)]
    pub verbosity: VerbosityArgs,
    #[command(flatten)]
    ci: CiArgs,
}

fn parse_max_outage(text: &str) -> Result<Duration, String> {
    let time = units::duration(text).filter(|time| (2.0..=600.0).contains(&time.as_secs_f64()));
    time.ok_or_else(|| "expected a duration from 2s to 10m".to_owned())
}

/// Runs every fault, tries remedies for what fails, and prints the findings.
pub fn audit(args: &AuditArgs) -> u8 {
    let result = prepare(args).and_then(|(audit, text)| match &args.replay {
        Some(name) => replay(args, &audit, find_fault(&audit, name)?),
        None => run(args, audit, &text),
    });
    result.unwrap_or_else(|error| args.ci.report_error(&args.files[0], &error, args.json))
}

/// Returns the audit, and the text of the first file.
fn prepare(args: &AuditArgs) -> Result<(Audit, String), String> {
    let writes = [("--junit", args.ci.junit.as_ref()), ("--sarif", args.ci.sarif.as_ref())];
    files::check(&args.files.iter().map(PathBuf::as_path).collect::<Vec<_>>(), &writes)?;
    args.html.as_ref().map_or(Ok(()), |dir| pages::prepare(dir))?;
    let (file, text) = read(&args.files)?;
    let mut audit = Audit::new(&file, &args.overrides, args.max_outage).map_err(|error| error.to_string())?;
    // The name of a rack may contain a comma.
    let names = args.skip.iter().flat_map(|list| match find_fault(&audit, list) {
        Ok(_) => vec![list.as_str()],
        Err(_) => list.split(',').collect(),
    });
    let skipped = names.map(|name| find_fault(&audit, name).cloned()).collect::<Result<Vec<_>, _>>()?;
    audit.faults.retain(|fault| !skipped.contains(fault));
    if audit.faults.is_empty() {
        return Err("error: --skip leaves no fault to run\n  = help: skip fewer faults".to_owned());
    }
    Ok((audit, text))
}

/// Loads a scenario, or imports other files. Also returns the text of the first file.
fn read(paths: &[PathBuf]) -> Result<(ScenarioFile, String), String> {
    if let [only] = paths
        && only != Path::new("-")
        && only.extension().map_or(!only.exists(), |extension| extension == "json")
    {
        return load(only).map(|file| (file.clone(), file.text));
    }
    let (imported, mut texts) = import::import_files(paths, &[], &[], false)?;
    if !imported.remarks.is_empty() {
        out::eprintln(
            "Some settings were dropped or changed: `highwater import` with the same files lists them.",
        );
    }
    let file = scenario::parse(&paths[0], imported.scenario).map_err(|error| error.to_string())?;
    Ok((file, texts.swap_remove(0).1))
}

fn find_fault<'a>(audit: &'a Audit, name: &str) -> Result<&'a Fault, String> {
    let named = |name: &str| audit.faults.iter().find(|fault| fault.name() == name);
    named(name).or_else(|| named(&name.replace('_', "-"))).ok_or_else(|| {
        let names: Vec<String> = audit.faults.iter().map(Fault::name).collect();
        format!(
            "error: there is no fault \"{name}\"\n  = help: the faults of this cluster are {}",
            names.join(", ")
        )
    })
}

/// Returns the command line with the options that change a run.
fn command(args: &AuditArgs) -> String {
    let mut words = vec!["highwater audit".to_owned()];
    words.extend(args.files.iter().map(|path| shell_quote_path(path)));
    words.extend(args.overrides.iter().map(|set| format!("--set {}", shell_quote(set))));
    if Some(args.max_outage) != units::duration(DEFAULT_MAX_OUTAGE) {
        words.push(format!("--max-outage {}", args.max_outage));
    }
    words.join(" ")
}

fn replay(args: &AuditArgs, audit: &Audit, fault: &Fault) -> Result<u8, String> {
    let file = audit.file(fault).map_err(|error| error.to_string())?;
    if args.print {
        out::plain(&file.text);
        return Ok(0);
    }
    let seed = args.seeds.bounds().0;
    let reproduce =
        format!("{} --seeds {seed}..{seed} --replay {}", command(args), shell_quote(&fault.name()));
    let report = explained_run(&file, &RunOptions { reproduce, ..RunOptions::of_seed(seed) })?.1.report;
    out::styled(&reports::terminal::render_at(args.verbosity.level(), &report, None, out::width()));
    Ok(report.verdict.exit_code())
}

fn explained_run(
    file: &ScenarioFile,
    options: &RunOptions,
) -> Result<(scenario::Scenario, runner::Outcome), String> {
    let scenario = file.variant(None).map_err(|error| error.to_string())?;
    let mut outcome = runner::run(&scenario, options).map_err(|error| format!("error: {error}"))?;
    search::investigate(&scenario, options, &mut outcome, search::Effort::Causes)
        .map_err(|error| format!("error: {error}"))?;
    Ok((scenario, outcome))
}

fn run(args: &AuditArgs, audit: Audit, text: &str) -> Result<u8, String> {
    let (audit, elapsed) = (Arc::new(audit), runner::stopwatch());
    let (mut findings, ended) = run_faults(args, &audit, (0..audit.faults.len()).collect(), args.budget)?;
    let time_left = args.budget.map(|budget| budget - elapsed());
    if ended == StopReason::Done && time_left.is_none_or(|seconds| seconds > 0.0) {
        try_remedies(args, &audit, &mut findings, time_left)?;
    }
    let planned = run_count(args, audit.faults.len());
    let summary =
        Summary { audit: &audit, findings: &findings, command: command(args), planned, skipped: &args.skip };
    match args.json {
        true => out::json(&format!("{}\n", summary.json())),
        false => out::plain(&summary.terminal(args.verbosity.level())),
    }
    if let Some(dir) = &args.html {
        let pages = if ended == StopReason::Interrupted { Pages::new() } else { write_pages(dir, &summary)? };
        let index = overview(&summary, ended, &pages).save(dir)?;
        if !args.verbosity.quiet {
            pages.values().for_each(|path| out::eprintln(&format!("page: {}", path.display())));
            out::eprintln(&format!("overview: {}", index.display()));
        }
    }
    let suite =
        summary.suite(args.files[0].display().to_string(), elapsed(), |subject| line_of(subject, text));
    args.ci.write(&suite, args.json)?;
    Ok(match findings.verdict() {
        _ if ended == StopReason::Interrupted => INTERRUPTED,
        Verdict::Pass if findings.runs < planned => UNFINISHED,
        verdict => verdict.exit_code(),
    })
}

fn run_count(args: &AuditArgs, faults: usize) -> u64 {
    let (first, last) = args.seeds.bounds();
    (last - first).saturating_add(1).saturating_mul(faults as u64)
}

/// Runs the faults with these indexes, each with every seed.
fn run_faults(
    args: &AuditArgs,
    audit: &Arc<Audit>,
    faults: Vec<usize>,
    budget: Option<f64>,
) -> Result<(Findings, StopReason), String> {
    let (count, first_seed, shared) = (run_count(args, faults.len()), args.seeds.bounds().0, audit.clone());
    let run_one = move |number: u64| {
        let (fault, seed) =
            (faults[(number % faults.len() as u64) as usize], first_seed + number / faults.len() as u64);
        let scenario = shared.scenario_of(&shared.faults[fault]);
        let measured = search::audit::measure(&shared, &scenario.map_err(|error| error.to_string())?, seed);
        measured.map(|run| (fault, seed, run)).map_err(|error| format!("error: {error}"))
    };
    let (mut findings, bar) = (
        Findings::new(audit.max_outage.as_secs_f64()),
        progress_bar(args.json || args.verbosity.quiet, count),
    );
    let ended = pool::run(count, run_one, args.jobs, budget, |(fault, seed, run)| {
        bar.inc(1);
        findings.add(fault, seed, run);
        ControlFlow::Continue(())
    });
    bar.finish_and_clear();
    Ok((findings, ended.map_err(|error| error.to_string())?))
}

/// Repairs all failing subjects at once, and runs the faults that harmed any of them again.
fn try_remedies(
    args: &AuditArgs,
    audit: &Audit,
    findings: &mut Findings,
    budget: Option<f64>,
) -> Result<(), String> {
    let (repaired, changes) = audit.repaired(findings);
    let repairable = findings.failing().into_iter().filter(|finding| changes.contains_key(&finding.subject));
    let faults: BTreeSet<usize> = repairable.flat_map(|finding| finding.faults.iter().copied()).collect();
    if let (after, StopReason::Done) =
        run_faults(args, &Arc::new(repaired), faults.into_iter().collect(), budget)?
    {
        findings.add_remedies(changes, &after);
    }
    Ok(())
}

/// Writes the pages of the worst findings. Each cause gets one before any gets a second.
fn write_pages(dir: &Path, summary: &Summary<'_>) -> Result<Pages, String> {
    let mut written = Pages::new();
    let mut runs = Vec::new();
    let firsts: Vec<_> = summary.findings.by_cause(summary.audit).into_iter().map(|group| group[0]).collect();
    for (index, finding) in firsts.iter().copied().chain(summary.findings.failing()).enumerate() {
        let (_, fault, seed) = finding.worst;
        // A page opens on one subject, so a run that shows several causes gets a page for each.
        let earlier = runs.iter().filter(|run| **run == (fault, seed)).count();
        if written.len() == MAX_PAGES || earlier > 0 && index >= firsts.len() {
            continue;
        }
        let file = summary.audit.file(&summary.audit.faults[fault]).map_err(|error| error.to_string())?;
        let options =
            RunOptions { film: true, reproduce: summary.replay(finding), ..RunOptions::of_seed(seed) };
        let (scenario, mut outcome) = explained_run(&file, &options)?;
        finding.subject.focus(&mut outcome);
        let suffix = if earlier == 0 { String::new() } else { format!("-{}", earlier + 1) };
        let path = dir.join(format!("{}-seed-{seed}{suffix}.html", file.name));
        film::save(&path, pages::render_page(&scenario, &file.text, &[], &mut outcome)?.as_bytes())?;
        runs.push((fault, seed));
        written.insert(finding.subject.clone(), path);
    }
    Ok(written)
}

/// Returns the first line of the user's file that has a subject's name as a word, for annotations.
fn line_of(subject: &Subject, text: &str) -> usize {
    let (Subject::Topic(name) | Subject::Group(name)) = subject else { return 1 };
    let has_name = |line: &str| line.split([' ', '\t', '"', '\'', ',', '{', '}']).any(|word| word == name);
    text.lines()
        .position(|line| !line.trim_start().starts_with(['#', '/']) && has_name(line))
        .map_or(1, |index| index + 1)
}
