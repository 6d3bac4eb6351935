//! `highwater audit`: what a cluster loses, and how long it is down, when one of its parts fails.

mod accepted;

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use account::Verdict;
use clap::Args;
use scenario::origin::{Item, ScenarioOrigins};
use scenario::text::{quote_argument, quote_path};
use scenario::{Duration, Scenario, ScenarioFile, units};
use search::audit::show::{Summary, headline};
use search::audit::{
    AcceptedEntries, Audit, AuditError, Diagnosis, Fault, Measurement, Origins, Probe, Results, Sample,
};
use search::sweep::pool::{self, StopReason};
use search::sweep::seeds::SeedSet;
use sim::runner::{self, Outcome, RunOptions};

use super::apache;
use super::forecast::Forecast;
use super::groups::changes::Edits;
use super::groups::nodes::KafkaArgs;
use super::groups::reports::ReportArgs;
use super::groups::seeds::{ManySeeds, Stopping};
use super::input::{FileKind, Input};
use super::overview::audit::{Pages, overview};
use super::sweep::progress_bar;
use super::ticker::Ticker;
use super::{files, import, out, pages};
use crate::source;
use crate::write::{Kind, Output};

/// The most findings for which `--html` writes a page.
const MAX_PAGES: usize = 3;
const DEFAULT_MAX_OUTAGE: &str = "30s";
/// How often the progress bar is redrawn during a long run.
const REDRAW_INTERVAL: std::time::Duration = std::time::Duration::from_secs(1);

const SET_HELP: &str = "Change a setting of all nodes or topics (min.insync.replicas=2), or the value at a JSON pointer \
    (/topics/0/partitions=3); may be repeated. An audit uses its own clients, whose settings cannot be changed";

/// Options of `highwater audit`.
#[derive(Args, Clone, Debug)]
#[command(mut_arg("seeds", |arg| arg.help("The seeds for every fault, such as 1..10 or 5,8 [default: that of a stored run, or 1]")))]
#[command(mut_arg("overrides", |arg| arg.help(SET_HELP).long_help(None)))]
pub struct AuditArgs {
    /// A scenario, a folder to search, or the files that `import` takes; only the cluster, its topics and its groups count
    #[arg(required = true, value_name = "PATH")]
    pub files: Vec<PathBuf>,
    /// The cluster to take if there are several; without this option, they are listed
    #[arg(long, value_name = "NAME")]
    pub cluster: Option<String>,
    /// The longest time for which a topic or a group may be down, from 2s to 10m
    #[arg(long, value_name = "TIME", value_parser = parse_max_outage, default_value = DEFAULT_MAX_OUTAGE)]
    pub max_outage: Duration,
    /// Leave out a fault whose risk you accept, such as kill-rack-a, or transactions or auto-created-topics if you
    /// use none; may be repeated
    #[arg(long, value_name = "FAULT,…", alias = "without")]
    pub skip: Vec<String>,
    /// Exit with 7 if there are differences that highwater-accepted.json does not list; this is the default
    #[arg(long)]
    pub strict: bool,
    /// Run only this fault with the first seed, and show the run
    #[arg(long, value_name = "FAULT", conflicts_with_all = ["strict", "json", "html", "budget", "fail_fast", "junit", "sarif", "github"])]
    pub replay: Option<String>,
    /// With --replay, print the fault's scenario instead of running it
    #[arg(long, requires = "replay", conflicts_with_all = ["verbose", "quiet", "kafka", "kafka_home"])]
    pub print: bool,
    #[command(flatten)]
    pub edits: Edits,
    #[command(flatten)]
    pub seeds: ManySeeds,
    #[command(flatten)]
    pub stopping: Stopping,
    #[command(flatten)]
    pub kafka: KafkaArgs,
    #[command(flatten)]
    pub reports: ReportArgs,
    /// Write an overview, index.html, and a page for each of the worst findings to this directory
    #[arg(long, value_name = "DIR")]
    pub html: Option<PathBuf>,
}

impl AuditArgs {
    fn seed_set(&self) -> SeedSet {
        self.seeds.given().unwrap_or_else(|| SeedSet::range(1, 1))
    }
}

fn parse_max_outage(text: &str) -> Result<Duration, String> {
    let time = units::duration(text).filter(|time| (2.0..=600.0).contains(&time.as_secs_f64()));
    time.ok_or_else(|| "expected a duration from 2s to 10m".to_owned())
}

/// Runs every fault, tries remedies for what fails, and prints the findings.
pub fn audit(args: &AuditArgs) -> u8 {
    let result = prepare(args).and_then(|(audit, input)| {
        let args = &AuditArgs { seeds: args.seeds.or_seed(input.scenario.seed()), ..args.clone() };
        let sample =
            Sample::checked(Arc::new(audit), args.seed_set().first()).map_err(|error| error.to_string())?;
        if let Some(name) = &args.replay {
            return replay(args, &sample, find_fault(&sample.audit, name)?);
        }
        let own = ScenarioOrigins::new(&input.scenario.file);
        let accepted = accepted::read(args, input.found_as.as_deref(), &sample.audit.scenario)?;
        run(args, sample, &accepted, &input.path, &|item: &Item| {
            input.origins.as_ref().map_or_else(|| own.of(item), |origins| origins.of(item))
        })
    });
    result.unwrap_or_else(|message| args.reports.ci.report_error(&args.files[0], &message, args.reports.json))
}

/// The cluster to audit.
struct AuditInput {
    scenario: Input,
    /// The user's file that defines the cluster.
    path: PathBuf,
    /// The places in the user's files, if they were imported.
    origins: Option<::import::Origins>,
    /// The name of the cluster within a folder, if it was found in one.
    found_as: Option<String>,
}

fn prepare(args: &AuditArgs) -> Result<(Audit, AuditInput), String> {
    let reads: Vec<&Path> = args.files.iter().map(PathBuf::as_path).collect();
    files::check(&reads, &args.reports.ci.files())?;
    if args.kafka.source().is_some() && args.replay.is_none() {
        return Err("error: Apache Kafka runs only a single fault\n  = help: add the --replay of a finding"
            .to_owned());
    }
    args.html.as_ref().map_or(Ok(()), |dir| pages::prepare(dir))?;

    let input = read(args)?;
    let variant = input.scenario.variant(args.edits.variant.as_deref());
    let overrides = overrides(&args.edits, &input.scenario, variant)?;
    let probes = Probe::ALL.into_iter().filter(|probe| !skipped_probes(args).contains(probe)).collect();
    let mut audit =
        Audit::new(&input.scenario.file, variant, &overrides, probes, args.max_outage).map_err(|error| {
            match error {
                AuditError::SeveralClusters(_) if input.origins.is_some() => several_quorums(args, &input),
                error => error.to_string(),
            }
        })?;
    super::groups::changes::warn_of_overrides(&audit.scenario);
    super::groups::changes::note_unchecked_invariants("audit", &audit.scenario);
    // The name of a rack may contain a comma.
    let names = args.skip.iter().flat_map(|list| match find_fault(&audit, list) {
        Ok(_) => vec![list.as_str()],
        Err(_) => list.split(',').collect(),
    });
    let names = names.filter(|name| Probe::ALL.iter().all(|probe| probe.name() != *name));
    let skipped = names.map(|name| find_fault(&audit, name).cloned()).collect::<Result<Vec<_>, _>>()?;
    audit.faults.retain(|fault| !skipped.contains(fault));
    if audit.faults.is_empty() {
        return Err("error: --skip leaves no fault to run\n  = help: skip fewer faults".to_owned());
    }
    Ok((audit, input))
}

/// Returns the overrides of a record, without those for the clients that an audit replaces, and then the user's.
fn overrides(edits: &Edits, input: &Input, variant: Option<&str>) -> Result<Vec<String>, String> {
    let mut recorded = input.overrides(&[]);
    recorded.retain(|change| Audit::client_setting(change).is_none());
    if edits.mutants.is_empty() {
        return Ok([recorded, edits.overrides.clone()].concat());
    }

    let (_, with_mutants) =
        source::apply(&input.file, variant, &recorded, &edits.mutants).map_err(|error| error.message)?;
    Ok([with_mutants, edits.overrides.clone()].concat())
}

fn several_quorums(args: &AuditArgs, input: &AuditInput) -> String {
    let chosen = input.found_as.as_ref().filter(|_| args.cluster.is_some());
    let prefix = chosen.map_or(String::new(), |name| format!("{name}:"));
    let [first, second] = ["dc1", "dc2"].map(|name| quote_argument(&format!("{prefix}{name}")).to_string());
    format!(
        "error: {}: an audit takes one cluster, but these servers name different controllers or ZooKeepers\n  \
         = help: choose --cluster {first} for the first cluster, --cluster {second} for the second, and so on",
        input.path.display()
    )
}

fn skipped_probes(args: &AuditArgs) -> Vec<Probe> {
    let names = || args.skip.iter().flat_map(|list| list.split(','));
    Probe::ALL.into_iter().filter(|probe| names().any(|name| name == probe.name())).collect()
}

/// Loads a scenario, or imports a folder or other files.
fn read(args: &AuditArgs) -> Result<AuditInput, String> {
    let cluster = args.cluster.as_deref();
    let parse = |path: PathBuf, imported: ::import::Imported, found_as: Option<String>| {
        let file = imported.file.loaded_from(&path);
        let scenario = Input::of_scenario(&path, file).map_err(|error| error.message)?;
        Ok(AuditInput { scenario, path, origins: Some(imported.origins), found_as })
    };

    if import::has_folder(&args.files) {
        let found = import::folder::import("audit", &args.files, &[], cluster)?;
        found.summary.iter().filter(|_| !args.reports.verbosity.quiet).for_each(|line| out::eprintln(line));
        return parse(PathBuf::from(&found.files[0]), found.imported, Some(found.name));
    }

    let path = args.files[0].clone();
    let is_scenario = args.files.len() == 1
        && path != Path::new("-")
        && (path.extension().map_or(!path.exists(), |extension| extension == "json")
            || matches!(FileKind::of_path(&path), FileKind::Scenario | FileKind::Record));
    if !is_scenario {
        return parse(path, import::import_files(&args.files, &[], cluster)?, None);
    }
    let scenario = Input::plain(&path)?;
    match cluster {
        Some(_) => {
            Err("error: --cluster: a scenario is audited as a whole\n  = help: remove the option".to_owned())
        }
        None => Ok(AuditInput { scenario, path, origins: None, found_as: None }),
    }
}

fn find_fault<'a>(audit: &'a Audit, name: &str) -> Result<&'a Fault, String> {
    let named = |name: &str| audit.faults.iter().find(|fault| fault.name() == name);
    named(name).or_else(|| named(&name.replace('_', "-"))).ok_or_else(|| {
        let names: Vec<String> = audit.faults.iter().map(Fault::name).collect();
        format!(
            "error: there is no fault \"{name}\"\n  = help: the faults of this cluster are {}; --skip also takes transactions and auto-created-topics",
            names.join(", ")
        )
    })
}

/// Returns the command line with the options that change a run, and without secrets.
fn command(args: &AuditArgs, audit: &Audit) -> String {
    let mut words = vec!["highwater audit".to_owned()];
    words.extend(
        args.files.iter().map(|path| if path == Path::new("-") { "-".to_owned() } else { quote_path(path) }),
    );
    words.extend(args.cluster.iter().map(|name| format!("--cluster {}", quote_argument(name))));
    words.extend(args.edits.variant.iter().map(|name| format!("--variant {}", quote_argument(name))));
    let overrides = args.edits.overrides.iter().map(|set| audit.scenario.secrets.hide(set));
    words.extend(overrides.map(|set| format!("--set {}", quote_argument(&set))));
    words.extend(skipped_probes(args).iter().map(|probe| format!("--skip {}", probe.name())));
    if Some(args.max_outage) != units::duration(DEFAULT_MAX_OUTAGE) {
        words.push(format!("--max-outage {}", args.max_outage));
    }
    words.join(" ") + &args.edits.mutant_arguments()
}

/// Returns the same audit for rendered files on standard input.
fn command_for_rendered(args: &AuditArgs, audit: &Audit) -> String {
    // Rendering replaces all files but the descriptions of topics, which have no extension of their own.
    let is_description = |path: &&PathBuf| {
        args.files.len() > 1 && path.is_file() && !::import::Folder::needs(&files::portable_name(path))
    };
    let mut inputs = vec![PathBuf::from("-")];
    inputs.extend(args.files.iter().filter(is_description).cloned());

    command(&AuditArgs { files: inputs, cluster: None, ..args.clone() }, audit)
}

/// Shows one run, and what the audit makes of it.
fn replay(args: &AuditArgs, sample: &Sample, fault: &Fault) -> Result<u8, String> {
    let mut file = sample.file(fault).map_err(|error| error.to_string())?;
    if args.print {
        out::plain(&file.text);
        return Ok(0);
    }
    file.observed_nodes = args.kafka.nodes(&file).map_err(|(_, error)| error)?;
    forecast(args, &file, 1)?.admit_serial()?;

    let seed = sample.seed;
    let reproduce = format!(
        "{} --seeds {seed}..{seed} --replay {}{}",
        command(args, &sample.audit),
        quote_argument(&fault.name()),
        args.kafka.arguments()
    );
    let (_, measured, outcome) =
        explained_run(sample, fault, &file, &RunOptions { reproduce, ..RunOptions::of_seed(seed) })?;
    out::styled(&reports::terminal::render_at(
        args.reports.verbosity.level(),
        &outcome.report,
        None,
        out::width(),
    ));

    let mut lines = Vec::new();
    for (subject, impact) in measured.impacts.iter().filter(|(_, impact)| impact.fails()) {
        lines.push(format!("Audit: {}\n", headline(subject, impact, fault)));
        for equal in measured.represented.get(subject).into_iter().flatten() {
            let text = headline(&equal.subject, impact, &sample.audit.faults[equal.fault]);
            lines.push(format!("Audit: {text} (simulated as {subject})\n"));
        }
    }
    out::plain(&lines.concat());
    let of_findings = lines.iter().map(|_| Verdict::Expectation);
    Ok(Verdict::of(of_findings.chain([outcome.report.verdict])).exit_code())
}

fn explained_run(
    sample: &Sample,
    fault: &Fault,
    file: &ScenarioFile,
    options: &RunOptions,
) -> Result<(Scenario, Measurement, Outcome), String> {
    let scenario = file.variant(None).map_err(|error| error.to_string())?;
    apache::check(&scenario, file).map_err(|error| error.to_string())?;
    let (measured, outcome) =
        sample.measure(fault, &scenario, options).map_err(|error| format!("error: {error}"))?;
    let crash = || {
        format!(
            "error: {}",
            Vec::from_iter(measured.impacts.values().filter_map(|it| it.failure.as_deref())).concat()
        )
    };
    let mut outcome = outcome.ok_or_else(crash)?;
    // Each further run of Apache Kafka would take a minute.
    if scenario.observed_nodes.is_none() {
        search::investigate(&scenario, options, &mut outcome, search::Effort::Budgeted)
            .map_err(|error| format!("error: {error}"))?;
    }
    Ok((scenario, measured, outcome))
}

fn run(
    args: &AuditArgs,
    sample: Sample,
    accepted: &AcceptedEntries,
    path: &Path,
    origins: Origins<'_>,
) -> Result<u8, String> {
    let audit = sample.audit.clone();
    let simulated = sample.size();
    let planned = run_count(args, sample.faults().len());
    let first = sample.file(&audit.faults[0]).map_err(|error| error.to_string())?;
    let jobs = forecast(args, &first, planned)?.admit(args.seeds.threads(), args.seeds.budget)?;

    let elapsed = runner::stopwatch();
    let has_finding =
        |results: &Results| Diagnosis::new(&audit, results.clone(), origins, accepted).count() > 0;
    let (results, ended) = run_faults(args, sample, "runs", jobs, args.seeds.budget, &has_finding)?;
    let mut diagnosis = Diagnosis::new(&audit, results, origins, accepted);
    let time_left = args.seeds.budget.map(|budget| budget - elapsed());
    let has_time = ended == StopReason::Done && time_left.is_none_or(|seconds| seconds > 0.0);
    if let Some(trial) = diagnosis.trial(&audit).filter(|_| has_time).map(Arc::new)
        && let sample = Sample::new(trial.clone(), args.seed_set().first())
        && let (repaired, StopReason::Done) =
            run_faults(args, sample, "runs with remedies", jobs, time_left, &|_| true)?
    {
        diagnosis.add_trial(&trial, repaired);
    }
    let summary = Summary {
        audit: &audit,
        diagnosis: &diagnosis,
        accepted,
        command: command(args, &audit),
        command_for_rendered: command_for_rendered(args, &audit),
        planned,
        ended,
        simulated,
        skipped: &args.skip,
    };
    match args.reports.json {
        true => out::json(&format!("{}\n", summary.json())),
        false => out::plain(&summary.terminal(args.reports.verbosity.level())),
    }
    if let Some(dir) = &args.html {
        let pages =
            if ended == StopReason::Interrupted { Pages::new() } else { write_pages(dir, &audit, &summary)? };
        let index = overview(&summary, &pages).save(dir)?;
        if !args.reports.verbosity.quiet {
            pages.values().for_each(|path| out::eprintln(&format!("page: {}", path.display())));
            out::eprintln(&format!("overview: {}", index.display()));
        }
    }
    args.reports.ci.write(&[summary.suite(path.display().to_string(), elapsed())], args.reports.json)
}

/// The scenario of one fault stands for all, since they have the same cluster and clients.
fn forecast(args: &AuditArgs, file: &ScenarioFile, runs: u64) -> Result<Forecast, String> {
    let scenario = file.variant(None).map_err(|error| error.to_string())?;
    Ok(Forecast::default().runs(&scenario, args.seed_set().first(), runs))
}

fn run_count(args: &AuditArgs, faults: usize) -> u64 {
    args.seed_set().count().saturating_mul(faults as u64)
}

/// Runs all faults of an audit, each with every seed. `unit` is what its progress calls the runs.
fn run_faults(
    args: &AuditArgs,
    first_sample: Sample,
    unit: &'static str,
    jobs: usize,
    budget: Option<f64>,
    has_finding: &dyn Fn(&Results) -> bool,
) -> Result<(Results, StopReason), String> {
    let faults = first_sample.faults();
    let count = run_count(args, faults.len());
    let seeds = args.seed_set();

    // The runs of a seed follow each other, and share its sample.
    let latest = Mutex::new(Arc::new(first_sample));
    let sample_of = move |seed: u64| {
        let mut sample = latest.lock().expect("choosing a sample does not panic");
        if sample.seed != seed {
            *sample = Arc::new(Sample::new(sample.audit.clone(), seed));
        }
        Arc::clone(&sample)
    };
    let run_one = move |number: u64| {
        let index = faults[(number % faults.len() as u64) as usize];
        let seed = seeds.at(number / faults.len() as u64);
        let sample = sample_of(seed);
        let fault = &sample.audit.faults[index];
        let scenario =
            sample.file(fault).and_then(|file| file.variant(None)).map_err(|error| error.to_string())?;
        let measured = sample.measure(fault, &scenario, &RunOptions::of_seed(seed));
        measured.map(|(run, _)| (index, seed, run)).map_err(|error| format!("error: {error}"))
    };

    let bar = progress_bar(args.reports.json || args.reports.verbosity.quiet, count);
    let style = indicatif::ProgressStyle::with_template("{wide_bar} {pos} of {len} {msg} in {elapsed}");
    bar.set_style(style.expect("the progress template is valid"));
    bar.set_message(unit);
    bar.enable_steady_tick(REDRAW_INTERVAL);
    let describe = move |done, _| format!("{done} of {count} {unit} done");
    let _ticker =
        (bar.is_hidden() && !args.reports.verbosity.quiet).then(|| Ticker::start(bar.clone(), describe));

    let mut results = Results::default();
    let ended = pool::run(count, run_one, jobs, budget, |(fault, seed, run)| {
        bar.inc(1);
        let may_stop = args.stopping.fail_fast && run.impacts.values().any(|impact| impact.fails());
        results.add(fault, seed, run);
        // An accepted or undecided failure must not end the audit.
        if may_stop && has_finding(&results) { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });
    bar.finish_and_clear();
    Ok((results, ended.map_err(|error| error.to_string())?))
}

/// Writes the pages of the worst findings.
fn write_pages(dir: &Path, audit: &Arc<Audit>, summary: &Summary<'_>) -> Result<Pages, String> {
    let (mut written, findings) = (Pages::new(), &summary.diagnosis.findings);
    for (index, run) in findings.iter().map(|finding| finding.worst()).enumerate().take(MAX_PAGES) {
        let (fault, seed) = (&summary.audit.faults[run.fault], run.seed);
        let sample = Sample::new(audit.clone(), seed);
        let file = sample.file(fault).map_err(|error| error.to_string())?;
        let options = RunOptions { film: true, reproduce: summary.replay(run), ..RunOptions::of_seed(seed) };
        let (scenario, _, mut outcome) = explained_run(&sample, fault, &file, &options)?;
        // An unclean election always runs with its own topic.
        let shown = if matches!(fault, Fault::UncleanElection(_)) { &run.subject } else { run.simulated() };
        shown.focus(&mut outcome);
        // A page opens on one subject, so a run that shows several causes gets a page for each.
        let earlier = findings[..index]
            .iter()
            .filter(|it| (it.worst().fault, it.worst().seed) == (run.fault, seed))
            .count();
        let suffix = if earlier == 0 { String::new() } else { format!("-{}", earlier + 1) };
        let path = dir.join(format!("{}-seed-{seed}{suffix}.html", file.name));
        let page = pages::render_page(&scenario, &file.text, &[], &mut outcome)?;
        written.insert(index, Output::new(path, Kind::Page).write_numbered(page)?);
    }
    Ok(written)
}
