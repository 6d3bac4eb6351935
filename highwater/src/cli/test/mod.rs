//! `highwater test`: tests a user's program without a scenario file.
//!
//! The crate `service_test` makes the runs. This module has the flags, and prints and writes the results.

mod accepted;
mod arg_groups;
mod args;
mod checks;
mod merge;
pub mod options_file;
mod paragraphs;
mod progress;
mod report;
mod summary;
pub mod variables;

use std::path::Path;

use search::sweep::info::SweepInfo;
use search::sweep::pool::StopReason;
use sim::runner;

use super::forecast::Forecast;
use super::{files, out, pages, programs, record};
use crate::write::Kind;
pub use args::LazyTestArgs;
use args::TestArgs;
use progress::Progress;
use service_test::setup::Setup;
use service_test::test::{KafkaChoice, Schedule, TeamFiles, Test};
use summary::Summary;

/// Tests a program over many seeds. On ^C, reports the results so far.
pub fn test(args: &TestArgs) -> u8 {
    if !os::process_group::SUPPORTED {
        let message = "error: `highwater test` cannot run programs on Windows\n  \
                       = help: run it in WSL, or start `highwater up` and use `highwater ctl check`";
        return args.reports.ci.report_error(Path::new("test"), message, args.json_on_stdout());
    }

    match &args.options {
        _ if args.reports.verbosity.quiet => {}
        Some(path) => out::eprintln(&format!("Options were read from {}.", path.display())),
        None if Path::new(options_file::DEFAULT_PATH).exists() => {
            out::eprintln(&format!(
                "{} was not read, since the command line is complete.",
                options_file::DEFAULT_PATH
            ));
        }
        None => {}
    }
    let result = prepare(args).and_then(|test| match args.print {
        Some(seed) => {
            print(&test.setup, seed);
            Ok(0)
        }
        None => run(args, test).inspect(|code| {
            if let Some(note) = variables::repeat_note(&args.env).filter(|_| *code != 0) {
                out::eprintln(&note);
            }
        }),
    });
    result.unwrap_or_else(|error| {
        let executable =
            scenario::secrets::hide_in_executable(args.command.first().map_or("test", String::as_str));
        args.reports.ci.report_error(Path::new(&executable), &error, args.json_on_stdout())
    })
}

fn print(setup: &Setup, seed: u64) {
    out::json(&search::shrink::write::text(&setup.document(&setup.named_episodes(seed))));
    if setup.options.has_input() {
        out::eprintln(service_test::results::advice::print_note(setup));
    }
    let named = setup.named_kinds().len() as u64;
    if !(1..=named).contains(&seed) {
        let others = if setup.searches() { "its faults and its setting" } else { "its setting" };
        out::eprintln(&format!(
            "note: after seed {named}, a test chooses {others} otherwise, and saves the runs that fail."
        ));
    }
}

fn prepare(args: &TestArgs) -> Result<Test, String> {
    let given = args.given_options().map_err(|error| format!("error: {error}"))?;
    let schedule = Schedule {
        seeds: args.seeds.given(),
        budget: args.seeds.budget,
        jobs: args.seeds.jobs,
        shard: args.shard.given.or((!args.merge.is_empty()).then_some((1, 1))),
        keep_going: args.stopping.keep_going,
    };
    let kafka =
        args.kafka.only_release()?.map(|nodes| KafkaChoice { nodes, arguments: args.kafka.arguments() });
    Test::new(given, schedule, programs::host(Path::new(".")), kafka, &record::build())
}

/// Runs a test or merges its shards, writes the reports, and returns the exit code.
fn run(args: &TestArgs, mut test: Test) -> Result<u8, String> {
    let [junit, sarif] = args.reports.ci.files();
    let reads: Vec<&Path> = args.command.iter().map(Path::new).chain(test.setup.options.files()).collect();
    let given = args.options.iter().chain(&args.merge).map(|path| path.as_path());
    let reads: Vec<&Path> = reads.into_iter().chain(given).filter(|path| path.is_file()).collect();
    files::check(&reads, &[("--jsonl", args.jsonl.as_ref(), Kind::Lines), junit, sarif])?;
    args.html.as_deref().map_or(Ok(()), pages::prepare)?;
    read_team_files(args, &mut test)?;
    if args.merge.is_empty() && !args.live {
        test.schedule.jobs = Some(forecast(&test).admit(args.seeds.threads(), args.seeds.budget)?);
    }

    let elapsed = runner::stopwatch();
    let mut progress = Progress::new(args, &test);
    let ended =
        if args.merge.is_empty() { test.run(&mut progress) } else { merge(args, &mut test, &mut progress) };
    progress.finish();
    let ended = ended.inspect_err(|_| progress.keep_lines())?;

    let lines = progress.take_lines(&test)?;
    let info = SweepInfo { planned: test.planned(), ended, search: false, wall_seconds: elapsed() };
    let summary = Summary {
        setup: &test.setup,
        plan: &test.plan,
        results: &test.results,
        info,
        is_gate: test.is_gate,
        team: &test.team,
        files: &progress.files,
    };
    let code = report::write(args, &summary, &test.executor, lines)?;
    progress.errors.iter().for_each(|error| out::eprintln(error));
    Ok(code)
}

/// The gate joins the named faults into a few long runs, which cost about as much as one run for each fault.
fn forecast(test: &Test) -> Forecast {
    let runs = if test.is_gate { test.setup.named_kinds().len() as u64 } else { test.plan.len() };
    Forecast::default().on(&test.plan.cases[0].addons).runs_like(
        &test.plan.cases[0].scenario,
        test.plan.seeds.first(),
        runs,
    )
}

/// The team's files belong to the options file. If that was not read, they are those of another test.
fn read_team_files(args: &TestArgs, test: &mut Test) -> Result<(), String> {
    test.team = TeamFiles::beside(args.options.as_deref().unwrap_or(Path::new(options_file::DEFAULT_PATH)));
    if args.options.is_some() || !Path::new(options_file::DEFAULT_PATH).exists() {
        return test.read_team_files();
    }

    for path in
        [&test.team.failures_folder, &test.team.accepted_file].into_iter().filter(|path| path.exists())
    {
        let options = options_file::DEFAULT_PATH;
        test.results.notes.push(format!("{} was not read, since it belongs to {options}.", path.display()));
    }
    Ok(())
}

fn merge(args: &TestArgs, test: &mut Test, progress: &mut Progress<'_>) -> Result<StopReason, String> {
    // Another release writes another scenario for the same options, so only the contract can be compared.
    if let Some(fingerprint) = search::sweep::merge::foreign_fingerprint(&args.merge, &record::build()) {
        test.plan.fingerprint = fingerprint;
        let note = "Another build has written these lines, so their command and options could not be compared with yours.";
        test.results.notes.push(note.to_owned());
    }
    for (line, record) in merge::read(&test.plan, &test.setup.promise(), &args.merge)? {
        test.add(&line, record, progress)?;
    }
    Ok(if args.seeds.budget.is_some() { StopReason::OutOfTime } else { StopReason::Done })
}
