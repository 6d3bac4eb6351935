//! No option that names an output destroys a file of the user, or leaves a green report of an earlier run.
//!
//! The options are taken from the command line's definition. A new one with a path fails these tests until it is either
//! listed as an input or its command has a line in [`COMMANDS`].

use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use serde_json::json;
use tempfile::TempDir;

use crate::control::Up;
use crate::grade::HAND_IN;

/// The options whose path is only read.
const INPUTS: [&str; 12] = [
    "against",
    "command-config",
    "config",
    "kafka-home",
    "kafka-jar",
    "labels",
    "later-kafka-home",
    "merge",
    "options",
    "schema-path",
    "simulator",
    "sql",
];

/// A quick use of each command that has outputs. `{}` stands for the option and its path.
const COMMANDS: [(&str, &str); 15] = [
    ("audit", "audit a.json --jobs 1 {}"),
    ("check", "check a.json {}"),
    // Kafka is not needed for the scenario of `--save`, nor for a report that it is missing.
    ("compare", "compare a.json --kafka-home missing {}"),
    ("ctl check", "ctl --port $PORT check {}"),
    ("explore", "explore --seeds 1..1 --jobs 1 {}"),
    ("grade", "grade hand-in.json {}"),
    ("import", "import server.properties {}"),
    ("learn", "learn lesson-13-three-partitions --films-only {}"),
    ("page", "page a.json --films-only {}"),
    ("replay", "replay a.json --seed 1 {}"),
    ("run", "run a.json --seed 1 {}"),
    ("shrink", "shrink a.json --seed 1 --jobs 1 {}"),
    ("sweep", "sweep a.json --seeds 1..1 --jobs 1 {}"),
    ("test", "test --from a --to b --jobs 1 {} -- sh -c 'echo broken; exit 3'"),
    ("up", "up --port 0 --exit-with-parent {}"),
];

/// What some options need besides.
const COMPANIONS: [(&str, &str); 3] = [
    ("plans-dir", "--max-faults 1 --faults kill --moments at_once"),
    ("output", r#"--allow-programs --set '/clients/app={"program":{"command":["sleep","100"]}}'"#),
    ("kafka-logs", "--kafka-home missing"),
];

/// A limit on the size of files fails a write as a full disk does.
const FULL_DISK: &str = "trap '' XFSZ; ulimit -f 0;";

struct OutputOption {
    /// The whole command, which writes to `out`.
    line: String,
    name: String,
    is_directory: bool,
}

fn output_options() -> Vec<OutputOption> {
    let mut definition = highwater::cli::command();
    definition.build();

    let mut options = Vec::new();
    let mut commands: Vec<(String, &clap::Command)> =
        definition.get_subcommands().map(|command| (command.get_name().to_owned(), command)).collect();
    while let Some((words, command)) = commands.pop() {
        commands
            .extend(command.get_subcommands().map(|below| (format!("{words} {}", below.get_name()), below)));

        let path_type = clap::builder::ValueParser::path_buf().type_id();
        for argument in command.get_arguments().filter(|it| it.get_value_parser().type_id() == path_type) {
            let Some(name) = argument.get_long().filter(|name| !INPUTS.contains(name)) else { continue };
            let (_, line) = COMMANDS
                .iter()
                .find(|(known, _)| *known == words)
                .unwrap_or_else(|| panic!("add `{words}` to COMMANDS, or --{name} to INPUTS"));

            let companion =
                COMPANIONS.iter().find(|(known, _)| *known == name).map_or("", |(_, words)| words);
            options.push(OutputOption {
                line: format!("highwater {}", line.replace("{}", &format!("--{name} out {companion}"))),
                name: name.to_owned(),
                is_directory: argument.get_value_names().is_some_and(|names| names[0] == "DIR"),
            });
        }
    }

    // Only Linux runs programs in the simulator.
    let has_program = |line: &str| line.contains("--allow-programs") || line.starts_with("highwater test");
    options.retain(|option| cfg!(target_os = "linux") || !has_program(&option.line));
    assert!(options.len() > 40, "only {} options were found", options.len());
    options
}

fn scenario(acked: u32) -> String {
    let scenario = json!({
        "cluster": { "brokers": 1 },
        "topics": [{ "name": "t" }],
        "clients": { "shop": { "producer": { "topic": "t" } } },
        "steps": [{ "wait": "1s" }, { "expect": { "client": "shop", "acked": acked } }],
    });
    scenario.to_string()
}

/// A folder with the inputs of [`COMMANDS`], and a cluster for `ctl`.
struct Place {
    folder: TempDir,
    cluster: Option<Up>,
}

impl Place {
    fn new() -> Place {
        let place = Place { folder: tempfile::tempdir().unwrap(), cluster: None };
        place.write("a.json", scenario(0));
        place.write("hand-in.json", HAND_IN);
        place.write("server.properties", "node.id=1\nprocess.roles=broker,controller\n");
        place
    }

    fn of(option: &OutputOption) -> Place {
        Place { cluster: option.line.contains("$PORT").then(|| Up::start("--brokers 1")), ..Place::new() }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        fs::write(self.path(name), content).unwrap();
    }

    fn read(&self, name: &str) -> String {
        String::from_utf8_lossy(&fs::read(self.path(name)).unwrap()).into_owned()
    }

    fn shell(&self, script: &str) -> Output {
        let script = format!("highwater() {{ \"$0\" \"$@\"; }}; {script}");
        let mut command = Command::new("sh");
        command.args(["-c", &script, env!("CARGO_BIN_EXE_highwater")]).current_dir(&self.folder);
        if let Some(cluster) = &self.cluster {
            command.env("PORT", cluster.ready["port"].to_string());
        }
        command.output().unwrap()
    }
}

/// Returns the content of each file in and below a folder.
fn contents(folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut found = BTreeMap::new();
    for path in fs::read_dir(folder).into_iter().flatten().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            found.extend(contents(&path));
        } else {
            found.insert(path.clone(), fs::read(path).unwrap());
        }
    }
    found
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_foreign_file_is_never_touched() {
    let scenario = scenario(1);
    let foreign: [&[u8]; 9] = [
        scenario.as_bytes(),
        HAND_IN.as_bytes(),
        b"My notes\n",
        b"student,grade\r\nAnn,A\r\n",
        b"<!doctype html>\n<html><title>Our team</title></html>\n",
        b"<svg xmlns=\"http://www.w3.org/2000/svg\"></svg>\n",
        b"<?xml version=\"1.0\"?>\n<testsuites name=\"pytest\"/>\n",
        b"{\"seed\":1}\n{\"seed\":2}\n",
        b"\x1f\x8b\x08\0\0\0\0\0\0\x03\x03\0\0\0\0\0\0\0\0\0",
    ];

    for option in output_options().iter().filter(|option| !option.is_directory) {
        let place = Place::of(option);
        for content in foreign {
            place.write("out", content);
            let output = place.shell(&option.line);

            let error = String::from_utf8_lossy(&output.stderr);
            assert!(error.contains("out: this file already exists"), "{}: {error}", option.line);
            assert_eq!(output.status.code(), Some(2), "{}", option.line);
            assert_eq!(fs::read(place.path("out")).unwrap(), content, "{}", option.line);
        }
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn foreign_files_in_a_directory_are_never_touched() {
    for option in output_options().iter().filter(|option| option.is_directory) {
        // The first use shows which names the command chooses. `up` would not end.
        let place = Place::of(option);
        if !option.line.starts_with("highwater up") {
            place.shell(&option.line);
        }
        fs::create_dir_all(place.path("out/broker-1")).unwrap();
        place.write("out/broker-1/meta.properties", "");
        for path in contents(&place.path("out")).keys() {
            fs::write(path, "The user's own").unwrap();
        }
        let before = contents(&place.path("out"));

        place.shell(&option.line);

        let after = contents(&place.path("out"));
        assert!(before.iter().all(|(path, content)| after.get(path) == Some(content)), "{}", option.line);
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn an_earlier_output_is_replaced_whole_or_not_at_all() {
    for option in output_options().iter().filter(|option| !option.is_directory) {
        let OutputOption { line, name, .. } = option;
        let place = Place::of(option);

        place.shell(&format!("{FULL_DISK} {line}"));
        assert_eq!(fs::read(place.path("out")).unwrap_or_default(), b"", "{line}");

        let first = place.shell(line);
        let earlier = fs::read(place.path("out")).unwrap_or_else(|_| panic!("{line}: {first:?}"));
        assert!(!earlier.is_empty(), "{line}: {first:?}");

        // No report is better than a green one of another run.
        let failed = place.shell(&format!("{FULL_DISK} {line}"));
        let is_for_ci = ["junit", "sarif"].contains(&name.as_str());
        assert_eq!(failed.status.code(), Some(2), "{line}: {failed:?}");
        assert!(fs::read(place.path("out")).unwrap() == if is_for_ci { &[][..] } else { &earlier }, "{line}");

        place.write("out", &earlier);
        let error = String::from_utf8(place.shell(line).stderr).unwrap();
        let is_scenario = ["shrink", "import"].iter().any(|command| line.contains(command)) || name == "save";
        assert_eq!(error.contains("already exists"), is_scenario, "{line}: {error}");

        let drafts =
            contents(place.folder.path()).into_keys().filter(|it| it.extension() == Some("tmp".as_ref()));
        assert_eq!(drafts.count(), 0, "{line}");
    }
}

#[test]
fn a_killed_sweep_leaves_its_earlier_lines_and_no_green_report() {
    let place = Place::new();
    place.write("idle.json", r#"{ "cluster": { "brokers": 1 }, "steps": [{ "wait": "1ms" }] }"#);
    let words =
        "sweep idle.json --jobs 1 --json --jsonl runs --junit report.xml --sarif report.sarif --seeds";
    assert!(place.shell(&format!("highwater {words} 1..1")).status.success());
    let earlier_lines = place.read("runs");

    let mut command = Command::new(env!("CARGO_BIN_EXE_highwater"));
    command.args(words.split(' ')).arg("2..1000000").current_dir(&place.folder);
    let mut sweep = command.stdout(Stdio::piped()).spawn().unwrap();
    let mut results = BufReader::new(sweep.stdout.take().unwrap());
    results.read_until(b'}', &mut Vec::new()).unwrap();
    sweep.kill().unwrap();
    sweep.wait().unwrap();

    let junit = place.read("report.xml");
    assert!(junit.contains("errors=\"1\"") && junit.contains("unfinished"), "{junit}");
    assert!(place.read("report.sarif").contains("\"ruleId\": \"unfinished\""));
    assert_eq!(place.read("runs"), earlier_lines);
}

#[test]
fn a_mistake_in_the_arguments_leaves_no_green_report() {
    let place = Place::new();
    place.write("idle.json", r#"{ "cluster": { "brokers": 1 }, "steps": [{ "wait": "1ms" }] }"#);
    assert!(place.shell("highwater run idle.json --junit report.xml --sarif report.sarif").status.success());

    let output = place.shell("highwater run idle.json --sede 1 --junit report.xml --sarif=report.sarif");

    assert_eq!(output.status.code(), Some(2));
    assert!(
        place.read("report.xml").contains("unfinished") && place.read("report.sarif").contains("unfinished")
    );
}

#[cfg(target_os = "linux")]
fn handles_sigterm(process: u32) -> bool {
    const SIGTERM_BIT: u64 = 1 << 14;
    let status = fs::read_to_string(format!("/proc/{process}/status")).unwrap();
    let caught = status.lines().find_map(|line| line.strip_prefix("SigCgt:")).unwrap();
    u64::from_str_radix(caught.trim(), 16).unwrap() & SIGTERM_BIT != 0
}

#[cfg(target_os = "linux")]
#[test]
fn an_interrupted_run_writes_no_record() {
    let place = Place::new();
    place.write("long.json", scenario(0).replace("\"1s\"", "\"50m\""));

    let mut command = Command::new(env!("CARGO_BIN_EXE_highwater"));
    command
        .args("run long.json --seed 1 --record run.rec --set /clients/shop/producer/rate=1000/s".split(' '));
    let mut run =
        command.current_dir(&place.folder).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();

    // The signal would end the process at once before it has a handler, which its status shows.
    while !handles_sigterm(run.id()) {
        assert!(run.try_wait().unwrap().is_none());
        std::thread::yield_now();
    }
    place.shell(&format!("kill -TERM {}", run.id()));

    let output = run.wait_with_output().unwrap();
    assert_eq!(output.status.code(), Some(130), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stderr).contains("run.rec was not written"), "{output:?}");
    assert!(!place.path("run.rec").exists());
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn an_edited_file_under_a_chosen_name_stays() {
    let mut uses = vec![
        ("shrink a.json --seed 1 --jobs 1", "highwater-results/a-seed-1", "json"),
        ("explore --seeds 1..1 --jobs 1 --out . --set acks=all", "explore-1", "json"),
        ("page a.json --films-only", "highwater", "html"),
    ];
    if cfg!(target_os = "linux") {
        uses.push((
            "test --from a --to b --seeds 1..1 --jobs 1 -- sh -c 'echo broken; exit 3'",
            "sh-seed-1",
            "json",
        ));
    }

    for (words, stem, extension) in uses {
        let place = Place::new();
        let [first, second] = [format!("{stem}.{extension}"), format!("{stem}-2.{extension}")];
        place.shell(&format!("highwater {words}"));
        let original = place.read(&first);
        let edited = format!("{original}// Mine.\n");
        place.write(&first, &edited);

        let json = if words.starts_with("explore") { "--jsonl -" } else { "" };
        let printed = String::from_utf8(place.shell(&format!("highwater {words} {json}")).stdout).unwrap();

        assert_eq!(place.read(&first), edited, "{words}");
        assert_eq!(place.read(&second).len(), original.len(), "{words}");
        // A run of `explore` that passes has no command.
        assert!(printed.contains(&second) || !json.is_empty(), "{words}: {printed}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_sweep_of_a_folder_skips_its_results() {
    let place = Place::new();
    let passing = r#"{ "cluster": { "brokers": 1 }, "steps": [{ "wait": "1ms" }] }"#;
    fs::remove_file(place.path("hand-in.json")).unwrap();
    assert!(place.shell("highwater shrink a.json --seed 1 --jobs 1").status.success());
    place.write("a.json", passing);

    assert_eq!(place.shell("highwater sweep . --seeds 1..1").status.code(), Some(0));
    assert_eq!(place.shell("highwater sweep highwater-results --seeds 1..1").status.code(), Some(1));
}
