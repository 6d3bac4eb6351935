//! `highwater replay`: repeats a recorded run and compares the digests.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Args;
use reports::Verdict;

use super::apache::{self, KafkaArgs};
use super::cluster_files;
use super::file_kind::FileKind;
use super::record::RecordedKafka;
use super::stacks::StacksArgs;
use super::verbosity::VerbosityArgs;
use super::{programs::Permission, record::Record, run_output::RunOutput};
use scenario::text;
use sim::runner::handle::Handle;
use sim::runner::{self, RunOptions};

/// Options of `highwater replay`.
#[derive(Args, Debug)]
pub struct ReplayArgs {
    /// A record written by `highwater run --record`. A scenario is run as by `highwater run`, with the options of that
    pub record: PathBuf,
    /// Print only a JSON document
    #[arg(long, conflicts_with_all = ["verbose", "quiet"])]
    pub json: bool,
    #[command(flatten)]
    pub verbosity: VerbosityArgs,
    #[command(flatten)]
    pub programs: Permission,
    #[command(flatten)]
    stacks: StacksArgs,
    #[command(flatten)]
    pub kafka: KafkaArgs,
}

const EXPECTED: &str = "the record of a run";
/// Help for a record that cannot be read.
const REMEDY: &str = "  = help: record the run again: `highwater run SCENARIO --seed N --record FILE` with the original scenario and seed";

/// Reads a record. An error names the file, the line and the remedy.
pub fn read(path: &Path) -> Result<Record, String> {
    let shown = path.display();
    let bytes = text::read_bytes(path).map_err(|error| {
        let of_built_in = FileKind::of_path(path).refusal(path, EXPECTED);
        of_built_in.unwrap_or_else(|| format!("error: {shown}: {error}\n{REMEDY}"))
    })?;

    let kind = FileKind::of(&bytes);
    if kind != FileKind::Record {
        let help =
            "`highwater run SCENARIO --seed N` repeats a run, and writes its record with --record FILE";
        let unknown = || format!("error: {shown}: this is not the record of a run\n  = help: {help}");
        return Err(kind
            .refusal(path, EXPECTED)
            .or_else(|| cluster_files::error(path))
            .unwrap_or_else(unknown));
    }

    let text = text::decode(bytes).map_err(|error| {
        let error = text::ReadError::Decode(error);
        format!("error: {shown}{}: {error}\n{REMEDY}", error.position_suffix())
    })?;
    Record::parse(&text).map_err(|error| format!("error: {shown}: {error}\n{REMEDY}"))
}

/// Fails if the recorded nodes were Apache Kafka's, and the options name no release.
pub fn require_kafka(record: &Record, path: &Path, kafka: &KafkaArgs) -> Result<(), String> {
    if let (None, Some(RecordedKafka { version, jars, .. })) = (kafka.source(), &record.kafka) {
        let jars: String = jars.iter().map(|jar| format!(", and --kafka-jar {jar}")).collect();
        return Err(format!(
            "error: {} is a run on Apache Kafka {version}\n  = help: add --kafka {version}, or --kafka-home DIR{jars}",
            path.display()
        ));
    }
    Ok(())
}

/// Runs a record again. The exit code is 5 if this build wrote the record and the run differs; otherwise it is that of the
/// run's verdict.
pub fn replay(args: &ReplayArgs) -> Result<u8, String> {
    let record = read(&args.record)?;
    require_kafka(&record, &args.record, &args.kafka)?;
    let file = record.scenario_file(args.programs, &args.kafka)?;

    let same_build = compare_builds(&record, &file);
    let scenario = file
        .with_overrides(record.variant.as_deref(), &record.overrides)
        .map_err(|error| error.to_string())?;
    apache::check(&scenario, &file).map_err(|error| error.to_string())?;
    args.stacks.check(&scenario)?;
    let handle = Arc::new(Handle::default());
    let mut output = RunOutput::new(args.json, args.verbosity.level());
    let mut options = RunOptions {
        seed: record.seed,
        handle: Some(handle.clone()),
        reproduce: format!(
            "highwater replay {}{}{}",
            text::quote_path(&args.record),
            scenario.allow_flag(),
            args.kafka.arguments()
        ),
        ..RunOptions::default()
    };
    output.extend_options(&scenario, &mut options);
    let mut outcome = runner::run(&scenario, &options).map_err(|error| format!("error: {error}"))?;
    let differs = outcome.trail != record.trail;
    if differs && same_build {
        let location = match outcome.trail.divergence(&record.trail) {
            Some(divergence) => format!("The two runs are {divergence}."),
            None => String::new(),
        };
        let hint = match scenario.programs().next() {
            Some(_) => " A seed repeats only with the same program, libraries and kind of machine.",
            None => "",
        };
        outcome.report.verdict = Verdict::Nondeterministic;
        outcome.report.reason =
            Some(format!("The recorded digest is {}. {location}{hint}", record.trail.end));
    }
    output.print_opening(&outcome.report);
    output.during_experiments(&handle, &mut outcome, |outcome| {
        if !args.json {
            search::investigate(&scenario, &options, outcome, search::Effort::Causes)
                .map_err(|error| format!("error: {error}"))?;
        }
        args.stacks.add(&scenario, &options, outcome)
    })?;
    let answer = output.answer(&scenario, &outcome);
    output.finish(&outcome.report, answer.as_ref());
    if !args.json && !args.verbosity.quiet && !differs {
        super::out::eprintln("the digest matches the record");
    } else if !args.json && differs && !same_build {
        super::out::eprintln(&format!(
            "The other build recorded the digest {}.\nThe verdict above applies to this run.",
            record.trail.end
        ));
    }
    Ok(outcome.report.verdict.exit_code())
}

/// Returns whether a file runs with the build and the releases of its record, and says on standard error if not.
pub fn compare_builds(record: &Record, file: &scenario::ScenarioFile) -> bool {
    let recorded_with = describe_build(&record.build, record.kafka.as_ref());
    let build = describe_build(
        &super::record::build(),
        file.observed_nodes.as_ref().and_then(RecordedKafka::of).as_ref(),
    );
    let same_build = build == recorded_with;
    if !same_build {
        super::out::eprintln(&format!(
            "Another build wrote this record. Running its scenario and seed with this build.\n  record: {recorded_with}\n  now:    {build}"
        ));
    }
    same_build
}

fn describe_build(build: &str, kafka: Option<&RecordedKafka>) -> String {
    let Some(kafka) = kafka else { return build.to_owned() };
    let releases = [(&kafka.version, &kafka.fingerprint)].into_iter().chain(&kafka.later);
    let releases = releases.map(|(version, fingerprint)| format!("{version} (jars and JDK {fingerprint})"));
    format!("{build} with Apache Kafka {}", Vec::from_iter(releases).join(" and "))
}
