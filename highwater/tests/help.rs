//! The help, its examples, the generated reference, and the aliases of options.

use std::path::Path;
use std::process::Command;

use clap::error::ErrorKind;

fn stdout(line: &str) -> String {
    let mut command = Command::new(env!("CARGO_BIN_EXE_highwater"));
    let output = command.args(line.split_whitespace()).env("NO_COLOR", "1").output().unwrap();
    assert!(output.status.success(), "{line}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// Returns the arguments that name this command and each one below it.
fn paths(command: &clap::Command, path: &str) -> Vec<String> {
    let below = command.get_subcommands().flat_map(|sub| paths(sub, &format!("{path} {}", sub.get_name())));
    below.chain([path.to_owned()]).collect()
}

#[test]
fn every_command_is_in_one_group() {
    let help = stdout("--help");
    assert_eq!(help, stdout("help"));
    for command in highwater::cli::command().get_subcommands() {
        assert_eq!(help.matches(&format!("\n  {} ", command.get_name())).count(), 1, "{command}");
    }
}

#[test]
fn the_help_leads_with_the_main_job() {
    let help = stdout("--help");
    let commands = help.lines().filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
    assert_eq!(Vec::from_iter(commands.take(5)), ["learn", "new", "run", "sweep", "shrink"]);
}

#[test]
fn the_short_help_fits_a_screen() {
    const MAIN_COMMANDS: [&str; 6] = ["run", "sweep", "audit", "test", "learn", "grade"];

    // Kafka's tool has no `-h`. Each other one fails here if its table names an option that does not exist.
    for path in paths(&highwater::cli::command(), "").iter().filter(|path| path.trim() != "kafka-dump-log") {
        let help = stdout(&format!("{path} -h"));
        let max_lines = if MAIN_COMMANDS.contains(&path.trim()) { 24 } else { 30 };
        assert!(help.lines().count() <= max_lines, "{help}");
        assert!(help.lines().all(|line| line.chars().count() <= 80), "{help}");

        assert!(help.contains("\nExamples:\n  # "), "{help}");
        assert!(help.lines().last().unwrap().starts_with(&format!("`highwater{path} --help`")), "{help}");
    }
}

#[test]
fn the_long_help_has_every_option() {
    let mut cli = highwater::cli::command().term_width(100);
    cli.build();
    for command in cli.get_subcommands_mut() {
        let long = command.render_long_help().to_string();
        for option in command.get_arguments().filter(|arg| !arg.is_hide_set()).filter_map(clap::Arg::get_long)
        {
            assert!(long.contains(&format!(" --{option}")), "{command} --{option}");
        }
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn every_command_has_examples_that_parse() {
    let reference = stdout("man --markdown");
    for path in paths(&highwater::cli::command(), "") {
        let help = stdout(&format!("help {path}"));
        let (_, examples) =
            help.split_once("\nExamples:\n").unwrap_or_else(|| panic!("{path} has no example"));
        let lines: Vec<&str> = examples.lines().filter(|line| !line.starts_with("  #")).collect();
        assert!(!lines.is_empty(), "{path} has no example");
        for line in lines {
            assert!(line.starts_with(&format!("  highwater{path}")) && line.len() <= 80, "{line}");
            assert!(path.is_empty() || reference.contains(line.trim()), "{line}");
            let words = shlex::split(line).unwrap();
            let is_kafkas = client::command::names().any(|name| name == words[1]);
            if let Err(error) = highwater::cli::command().try_get_matches_from(words) {
                assert!(is_kafkas || error.kind() == ErrorKind::DisplayHelp, "{line}: {error}");
            }
        }
    }
}

#[test]
fn the_reference_is_up_to_date() {
    let page =
        std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/reference/cli.md"))
            .unwrap();
    assert!(page == stdout("man --markdown"), "the help has changed: run tools/generate");
}

#[cfg(unix)]
#[test]
fn other_spellings_have_the_same_effect() {
    for (canonical, other) in [
        ("--skip kill-in-outage", "--without kill_in_outage"),
        ("--guarantee exactly-once", "--guarantee exactly_once"),
        ("--faults broker-kill,lost-ack", "--fault broker_kill,lost_ack"),
    ] {
        let scenario = |options| stdout(&format!("test --from a --to b --print 1 {options} -- true"));
        assert_eq!(scenario(canonical), scenario(other));
        assert_ne!(scenario(canonical), scenario(""));
    }
}

#[test]
fn aliases_set_the_canonical_option() {
    for (line, option) in [
        ("explore --seeds 1..2 --write dir", "out"),
        ("audit a.yml --without kill-broker-1", "skip"),
        ("matrix --unclean true,no", "unclean"),
        ("check a.edn --ww-deps true", "ww_deps"),
        ("check a.edn --ww-deps no", "ww_deps"),
        ("new --fault power_off", "fault"),
        ("broker -c server.properties", "config"),
        ("ctl power_off broker-1", "nodes"),
        ("ctl check --from a --to b --guarantee at_most_once", "guarantee"),
    ] {
        let all =
            highwater::cli::command().no_binary_name(true).try_get_matches_from(line.split(' ')).unwrap();
        let innermost = std::iter::successors(Some(&all), |matches| Some(matches.subcommand()?.1)).last();
        assert_eq!(
            innermost.unwrap().value_source(option),
            Some(clap::parser::ValueSource::CommandLine),
            "{line}"
        );
    }
}
