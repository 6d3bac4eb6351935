//! `highwater compare`: runs a scenario on Highwater's core and on releases of Apache Kafka, and prints what differs.

use std::fmt::Write;
use std::path::PathBuf;
use std::sync::Arc;

use ::apache::compare::{
    self, ClientLibrary, Comparison, Divergence, Options, ReleaseRun, TimelineLine, Tolerances,
};
use ::apache::release::Source;
use account::suite::Suite;
use account::{Check, Remark, Verdict};
use clap::{ArgGroup, Args};
use reports::terminal::Verbosity;
use scenario::text::quote_path;
use scenario::{Checker, Implementation, Scenario, ScenarioFile};
use search::sweep::pool;
use sim::runner::handle::Handle;
use sim::runner::{Addons, Setup};

use super::forecast::Forecast;
use super::groups::changes::{Edits, warn_of_overrides};
use super::groups::nodes::{self, HEADING as NODES};
use super::groups::reports::ReportArgs;
use super::groups::seeds::OneSeed;
use super::input::Input;
use super::programs::Permission;
use super::{INTERRUPTED, apache, files, json, out, wait};
use crate::write::{Kind, Output};

/// The most lines of one timeline in the text. The JSON and `--verbose` have all.
const TIMELINE_LINES: usize = 10;
/// The seeds of Highwater that a forecast counts. All of `--core-seeds` run only if an outcome differs.
const EXPECTED_CORE_SEEDS: u64 = 16;

/// Options of `highwater compare`.
#[derive(Args, Debug)]
#[command(group = ArgGroup::new("releases").required(true).multiple(true))]
#[command(mut_arg("seed", |arg| arg.help("The seed of Kafka's runs, and the first of Highwater's [default: that of a stored run, or 1]")))]
// Apache Kafka has no mutants, and the check of each side says so.
#[command(mut_arg("mutants", |arg| arg.hide(true)))]
pub struct CompareArgs {
    /// A scenario file, a built-in name, a record, or a saved session or failure
    scenario: PathBuf,
    /// Write the scenario as it was compared, with fixed replicas, waits and faults, for `highwater run`
    #[arg(long, value_name = "FILE")]
    save: Option<PathBuf>,
    #[command(flatten)]
    edits: Edits,
    #[command(flatten)]
    programs: Permission,
    #[command(flatten)]
    seed: OneSeed,
    /// The most seeds of Highwater's brokers in which to look for Kafka's results
    #[arg(long, value_name = "N", default_value_t = 200, value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    core_seeds: u64,
    /// Number of parallel runs [default: the number of cores]
    #[arg(long, value_name = "N", default_value_t = 0, hide_default_value = true)]
    jobs: usize,
    /// Compare with the Apache Kafka that is installed in DIR; may be repeated
    #[arg(long, value_name = "DIR", group = "releases", help_heading = NODES)]
    kafka_home: Vec<PathBuf>,
    /// Compare with this version of Apache Kafka, which Maven fetches once; may be repeated
    #[arg(long, value_name = "VERSION", group = "releases", help_heading = NODES)]
    kafka: Vec<String>,
    /// On Kafka's side, run the producers and consumers with that release's Java client (needs a JDK)
    #[arg(long, help_heading = NODES)]
    java_client: bool,
    /// Put this jar before those of each release, for a plugin or a patched class; may be repeated
    #[arg(long, value_name = "FILE", help_heading = NODES)]
    kafka_jar: Vec<PathBuf>,
    #[command(flatten)]
    pub reports: ReportArgs,
}

impl CompareArgs {
    fn sources(&self) -> Vec<Source> {
        let homes = self.kafka_home.iter().cloned().map(Source::Home);
        homes.chain(self.kafka.iter().cloned().map(Source::Maven)).collect()
    }

    /// Returns the command that repeats the comparison.
    fn command(&self, scenario: &Scenario, seed: u64) -> String {
        let mut line = format!(
            "highwater compare {} --seed {seed} --core-seeds {}",
            quote_path(&self.scenario),
            self.core_seeds
        );
        line += &self.edits.arguments(scenario);
        line += scenario.allow_flag(self.programs.allow_programs);
        line.extend(self.sources().iter().map(nodes::argument));
        line.extend(self.kafka_jar.iter().map(|jar| format!(" --kafka-jar {}", quote_path(jar))));
        line.extend(self.java_client.then_some(" --java-client"));
        line
    }
}

pub fn compare(args: &CompareArgs) -> u8 {
    run(args).unwrap_or_else(|error| args.reports.ci.report_error(&args.scenario, &error, args.reports.json))
}

fn run(args: &CompareArgs) -> Result<u8, String> {
    let elapsed = sim::runner::stopwatch();
    let input =
        Input::load(&args.scenario, Implementation::Core, args.programs).map_err(|error| error.message)?;
    let [junit, sarif] = args.reports.ci.files();
    files::check(
        &[args.scenario.as_path()],
        &[("--save", args.save.as_ref(), Kind::Scenario), junit, sarif],
    )?;

    let file = &input.file;
    let seed = args.seed.given.or(input.seed()).unwrap_or(1);
    let (original, overrides) = args.edits.apply_to(&input)?;
    warn_of_overrides(&original);
    check(&original, &input.addons, file)?;
    Forecast::default().runs(&original, seed, 1).admit_serial()?;

    let handle = Arc::new(Handle::default());
    let first_run = Setup::new(seed, &input.addons).stoppable(&handle);
    let fix = || compare::fix(file, original.variant.as_deref(), &overrides, &first_run);
    let fixed = wait::for_run(&handle, args.reports.json, fix);
    if pool::interrupted() {
        return interrupted(args);
    }

    let fixed = fixed.map_err(|error| error.to_string())?;
    let on_core = fixed.variant(None).map_err(|error| error.to_string())?;
    if args.java_client {
        compare::check_java_client(&on_core)
            .map_err(|refusal| format!("error: {}: {refusal}", file.path.display()))?;
    }
    if let Some(path) = &args.save {
        Output::scenario(path, &fixed.text).write(&fixed.text)?;
    }

    let mut releases = Vec::new();
    for source in &args.sources() {
        let loaded = apache::load(source, &args.kafka_jar).and_then(|release| {
            let java = args.java_client.then(|| apache::java_client(&release)).transpose()?;
            Ok((release.nodes(), java))
        });
        let (nodes, java) = match loaded {
            Ok(loaded) => loaded,
            Err((INTERRUPTED, _)) => return interrupted(args),
            Err((_, error)) => return Err(error),
        };
        let addons = Addons { nodes: Some(::apache::nodes::addon(nodes)), ..input.addons.clone() };
        check(&original, &addons, file)?;
        check(&on_core, &addons, &fixed)
            .map_err(|error| format!("{error}\n  = note: these lines are those of the file of --save"))?;
        let on_release = compare::OnRelease { scenario: on_core.clone(), addons };
        releases.push(match java {
            Some(java) => compare::with_java_client(on_release, &java),
            None => on_release,
        });
    }

    let of_core = Forecast::new(true).runs_like(&on_core, seed, args.core_seeds.min(EXPECTED_CORE_SEEDS));
    let jobs = releases
        .iter()
        .fold(of_core, |all, release| all.on(&release.addons).runs(&release.scenario, seed, 1))
        .admit(args.jobs, None)?;
    let threads = pool::threads(jobs).map_err(|error| format!("error: {error}"))?;
    let options = Options {
        addons: input.addons.clone(),
        seed,
        seed_of_releases: seed,
        max_seeds: args.core_seeds,
        handle: handle.clone(),
    };
    let result = wait::for_run(&handle, args.reports.json, || {
        threads.install(|| compare::compare(&on_core, &releases, &options))
    });
    let Some(comparison) = result.map_err(|error| format!("error: {error}"))? else {
        return interrupted(args);
    };
    match args.reports.json {
        true => out::json(&json::to_line(&comparison)),
        false => out::plain(&render(&comparison, args.reports.verbosity.level())),
    }
    let suite = suite(&comparison, file, &args.command(&original, seed), elapsed());
    args.reports.ci.write(&[suite], args.reports.json)
}

/// Writes the reports of a comparison that ^C has ended, so that none of an earlier one stays. Returns the exit code.
fn interrupted(args: &CompareArgs) -> Result<u8, String> {
    let check =
        Check::unfinished("all runs were made", Verdict::Interrupted, "nothing was compared: interrupted");
    args.reports.ci.write(&[Suite::of_file(&args.scenario.display().to_string(), check)], args.reports.json)
}

/// Checks that the nodes of one side support the scenario.
fn check(scenario: &Scenario, addons: &Addons, file: &ScenarioFile) -> Result<(), String> {
    addons.check_nodes(scenario, &file.text).map_err(|mut problem| {
        // The advice to choose other nodes is for commands that have only one side.
        if problem.help.as_ref().is_some_and(|help| help.contains("--kafka")) {
            problem =
                problem.help("both sides of a comparison must support it: remove it, or use `highwater run`");
        }
        apache::refusal(&problem, file).to_string()
    })
}

/// Returns a check for each release, with a remark for each outcome that differs.
fn suite(comparison: &Comparison, file: &ScenarioFile, reproduce: &str, seconds: f64) -> Suite {
    let check = |(index, release): (usize, &ReleaseRun)| {
        let name = format!("Kafka {}", release.version);
        let differences =
            comparison.differences.iter().filter(|difference| difference.releases[index].differs);
        let remarks = Vec::from_iter(differences.map(|difference| Remark {
            detail: format!("Highwater: {}\n{name}: {}", difference.core, difference.releases[index].value),
            reproduce: reproduce.to_owned(),
            ..Remark::new(Verdict::Expectation.name(), format!("{name} differs: {}", difference.subject))
        }));

        if !remarks.is_empty() {
            Check::new(name, Verdict::Expectation, remarks)
        } else if release.undecided > 0 {
            let results = account::plain::counted(release.undecided as u64, "result");
            Check::undecided(
                &name,
                1,
                format!("{name}: {results} not compared; more --core-seeds may decide"),
            )
        } else {
            Check::held(name)
        }
    };
    Suite {
        other_findings: Vec::new(),
        name: comparison.scenario.clone(),
        file: file.path.display().to_string(),
        seconds,
        summary: Some(results(comparison).trim_end().to_owned()),
        checks: comparison.releases.iter().enumerate().map(check).collect(),
    }
}

fn render(comparison: &Comparison, verbosity: Verbosity) -> String {
    let max_lines = match verbosity {
        Verbosity::Quiet => return results(comparison),
        Verbosity::Normal => TIMELINE_LINES,
        Verbosity::Verbose => usize::MAX,
    };

    let Comparison { scenario, seed, core, releases, differences, .. } = comparison;
    let name = |version: &str| format!("Kafka {version}");
    let width =
        releases.iter().map(|release| name(&release.version).len()).fold("Highwater".len(), usize::max);

    let mut text = format!("{scenario}, seed {seed}\n");
    let runs = releases.iter().map(|release| (name(&release.version), &release.run, release.matching_seed));
    for (name, run, matching_seed) in [("Highwater".to_owned(), core, None)].into_iter().chain(runs) {
        let _ = writeln!(text, "  {name:width$}  {}: {}", run.verdict, run.summary);
        for step in &run.failed_steps {
            let _ = writeln!(text, "  {:width$}    failed: {step}", "");
        }
        if let Some(other) = matching_seed.filter(|other| other != seed) {
            let _ = writeln!(text, "  {:width$}    Highwater has such a result with seed {other}", "");
        }
    }

    for difference in differences {
        let _ = writeln!(text, "\n{}\n  {:width$}  {}", difference.subject, "Highwater", difference.core);
        for observed in &difference.releases {
            let mark = if observed.differs { '!' } else { ' ' };
            let _ = writeln!(text, "{mark} {:width$}  {}", name(&observed.version), observed.value);
        }
    }
    for release in releases {
        text.extend(
            release.timelines.iter().map(|found| timelines(&name(&release.version), found, max_lines)),
        );
    }
    [text, limits(comparison), results(comparison)].join("\n")
}

fn timelines(release_name: &str, divergence: &Divergence, max_lines: usize) -> String {
    let Divergence { core_seed, from_seconds, after, core, release } = divergence;
    let mut text = match from_seconds {
        Some(seconds) => format!("\nThe timelines diverge at {seconds:.1} s"),
        None => {
            "\nThe timelines have the same steps, changes of partitions and outages since the first fault"
                .to_owned()
        }
    };
    if let Some(step) = after {
        let _ = write!(text, ", after {} at {:.1} s: {}", step.actor, step.at_seconds, step.text);
    }
    text.push('\n');
    if let Some((TimelineLine { actor, text: event, .. }, is_of_core)) = divergence.first_difference() {
        let name = if is_of_core { "Highwater" } else { release_name };
        let _ = writeln!(text, "At that time, only {name} has: {actor}: {event}");
    }

    let core_name = format!("Highwater, seed {core_seed} (the most similar)");
    for (name, lines) in [(core_name.as_str(), core), (release_name, release)] {
        let _ = writeln!(text, "  {name}");
        for TimelineLine { at_seconds, actor, text: event, differs, .. } in lines.iter().take(max_lines) {
            let mark = if *differs { '!' } else { ' ' };
            let _ = writeln!(text, "{mark} {at_seconds:7.1}  {actor}: {event}");
        }
        if lines.is_empty() {
            text += "           nothing more\n";
        } else if lines.len() > max_lines {
            let _ = writeln!(text, "           and {} more lines", lines.len() - max_lines);
        }
    }
    text
}

fn limits(comparison: &Comparison) -> String {
    let is_checker = |part: &&str| Checker::NEED_INNER_STATE.iter().any(|checker| checker.name() == *part);
    let (checkers, parts): (Vec<_>, Vec<_>) =
        comparison.not_compared.iter().map(String::as_str).partition(is_checker);
    let Tolerances { fencing_seconds, client_seconds, group_seconds, messages: _ } = comparison.tolerances;
    let clients = match comparison.releases.iter().any(|release| release.run.client == ClientLibrary::Java) {
        true => "Highwater's client on Highwater, and Kafka's Java client on Kafka",
        false => "Highwater's client on both sides (see --java-client)",
    };
    format!(
        "Not compared:\n  {}\n  the checkers {}\nTolerances from the timers: {fencing_seconds:.1} s for fencing, \
         {client_seconds:.1} s for clients, {group_seconds:.1} s for groups\n\
         Producers and consumers: {clients}\n",
        parts.join("\n  "),
        checkers.join(", ")
    )
}

fn results(comparison: &Comparison) -> String {
    let result = |differences: usize| match differences {
        0 => "SAME".to_owned(),
        1 => "DIFFERS in 1 result".to_owned(),
        count => format!("DIFFERS in {count} results"),
    };
    let seeds = match comparison.core_seeds {
        1 => "1 seed".to_owned(),
        count => format!("{count} seeds"),
    };

    let mut text = String::new();
    for pair in &comparison.between_releases {
        let [first, second] = &pair.versions;
        let _ = writeln!(text, "Kafka {first} against Kafka {second}: {}", result(pair.subjects.len()));
        text.extend(pair.subjects.iter().map(|subject| format!("  {subject}\n")));
    }
    for ReleaseRun { version, differences, undecided, .. } in &comparison.releases {
        let open = if *undecided > 0 { format!(", with {undecided} undecided") } else { String::new() };
        let _ =
            writeln!(text, "Kafka {version}: {}{open} (against {seeds} of Highwater)", result(*differences));
    }
    text
}
