//! End-to-end tests of the client kind `program` in the simulator, with the small client `probe.c`.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::LazyLock;

use serde_json::{Value, json};
use tempfile::TempDir;

static PROBE: LazyLock<PathBuf> = LazyLock::new(|| {
    let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join("program-probe");
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/programs/probe.c");
    let compiled =
        Command::new("cc").args(["-std=gnu23", "-Wall", "-Wextra", source, "-o"]).arg(&path).status();
    assert!(compiled.expect("a C compiler is installed").success(), "the tests need C23");
    path
});

/// A working directory with the scenario `service/s.json`, the executable `service/probe`, and `tmp` for temporary files.
struct Project(TempDir);

impl Project {
    fn new(clients: Value, steps: Value) -> Project {
        let project = Project(TempDir::new().unwrap());
        std::fs::create_dir(project.path("service")).unwrap();
        std::fs::create_dir(project.path("tmp")).unwrap();
        std::os::unix::fs::symlink(&*PROBE, project.path("service/probe")).unwrap();
        let scenario =
            json!({ "title": "t", "cluster": { "brokers": 2 }, "clients": clients, "steps": steps });
        std::fs::write(project.path("service/s.json"), scenario.to_string()).unwrap();
        project
    }

    /// Returns a project whose only client is the program `app`, which runs for ten seconds.
    fn of(program: Value) -> Project {
        Project::new(json!({ "app": { "program": program } }), json!([{ "wait": "10s" }]))
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn highwater(&self, arguments: &str) -> Output {
        let mut command = Command::new(env!("CARGO_BIN_EXE_highwater"));
        command.args(arguments.split(' ')).current_dir(self.0.path());
        command.env("NO_COLOR", "1").env("SECRET", "1").env("TMPDIR", self.path("tmp")).output().unwrap()
    }

    /// Runs the scenario with seed 1, requires an exit code, and returns the report.
    #[track_caller]
    fn run(&self, options: &str, code: i32) -> Value {
        let output = self.highwater(&format!("run service/s.json --seed 1 --allow-programs --json{options}"));
        assert_eq!(output.status.code(), Some(code), "{}", text(&output));
        serde_json::from_slice(&output.stdout).unwrap()
    }
}

fn text(output: &Output) -> String {
    String::from_utf8_lossy(&[&output.stdout[..], &output.stderr].concat()).into_owned()
}

fn printed(process: &str, line: &str) -> Value {
    json!({ "expect": { "client": process, "printed": line }, "within": "5s" })
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn no_command_executes_a_program_without_the_flag() {
    let project = Project::of(json!({ "command": ["./probe", "leftover"], "env": { "MODE": "a\u{1b}b" } }));
    project.run(" --record r.rec", 0);
    std::fs::remove_file(project.path("service/leftover")).unwrap();
    for arguments in [
        "run service/s.json",
        "run service/s.json --live",
        "sweep service/s.json --seeds 1..2",
        "shrink service/s.json --seed 1",
        "shrink r.rec",
        "replay r.rec",
        "page service/s.json",
        "shell service/s.json",
        "matrix service/s.json --seeds 1..1",
        "grade exercise-1 service/s.json",
    ] {
        let output = project.highwater(arguments);
        let text = text(&output);
        assert_eq!(output.status.code(), Some(2), "{arguments}: {text}");
        assert!(
            text.contains("./probe leftover") && text.contains("--allow-programs"),
            "{arguments}: {text}"
        );
        assert!(!text.contains('\u{1b}'), "{arguments}: {text}");
    }
    let scenario = highwater::Scenario::from_file(project.path("service/s.json")).unwrap().seed(1);
    assert!(scenario.run().unwrap_err().to_string().contains("allow_programs"));
    assert!(!project.path("service/leftover").exists());

    let report = scenario.allow_programs(env!("CARGO_BIN_EXE_highwater")).run().unwrap();
    report.assert_passed();
    assert!(report.command().ends_with(" --allow-programs"));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_program_takes_faults_and_its_run_repeats() {
    let app =
        json!({ "command": ["./probe", "client", "broker-2", "9092"], "instances": 2, "restart": "1s" });
    let steps = json!([
        printed("app.1", "response on day 1"),
        { "kill": "app.2" },
        printed("app.2", "start 2 of instance 2"),
        { "clock": { "node": "app.1", "step": "48h" } },
        printed("app.1", "response on day 3"),
        { "pause": "app.2" },
        { "names": { "fault": "unknown", "at": ["app.1"], "of": ["broker-2"] } },
        printed("app.1", "broker-2 does not resolve"),
        { "resume": "app.2" },
        { "heal": "everything" },
        { "chaos": { "for": "20s", "faults": { "client_kill": 1, "client_stop": 1, "pause": 1, "cut": 1 } } },
    ]);
    let project = Project::new(json!({ "app": { "program": app } }), steps);
    let report = project.run(" --check-determinism --record r.rec --film r.json --pcap r.pcapng", 0);
    assert!(report["reproduce"].as_str().unwrap().contains(" --allow-programs"));
    assert!(std::fs::read_to_string(project.path("r.json")).unwrap().contains("start 2 of instance 2"));
    assert!(
        text(&project.highwater("replay r.rec --allow-programs")).contains("the digest matches the record")
    );
    assert_eq!(std::fs::read_dir(project.path("tmp")).unwrap().count(), 0, "HIGHWATER_DIR is removed");
}

#[test]
fn programs_exchange_raw_bytes_and_a_broker_closes_on_them() {
    let command = ["./probe", "text", "cache", "6379", "localhost", "6379", "127.0.0.1", "9093"];
    let clients = json!({
        "app": { "program": { "command": command } },
        "cache": { "program": { "command": ["./probe", "server"] } },
    });
    let steps =
        json!([printed("app", "cache: hello\nlocalhost: hello\n127.0.0.1: closed\n"), { "wait": "1s" }]);
    Project::new(clients, steps).run(" --film f.json --pcap f.pcapng", 0);
}

#[test]
fn a_program_gets_only_the_variables_that_it_needs() {
    let app = json!({ "command": ["./probe", "environment"], "env": { "MODE": "fast" } });
    Project::new(json!({ "app": { "program": app } }), json!([printed("app", "fast clean")])).run("", 0);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_program_that_does_not_work_never_passes() {
    for (mode, restart, expected) in [
        ("crash", None, &["exited with 3 before it had connected", "no such module"][..]),
        ("crash", Some("1s"), &["crashes in a loop", "no such module"]),
        ("crash-later", None, &["exited with 134 and was not started again", "bad record"]),
        ("crash-later", Some("3s"), &["crashes in a loop", "bad record"]),
        ("lost", None, &["never connected", "127.0.0.1:5432"]),
        ("reconnect", None, &["times in one second", "127.0.0.1:5432"]),
        ("flood", None, &["printed more than"]),
    ] {
        let mut program = json!({ "command": ["./probe", mode] });
        if let Some(delay) = restart {
            program["restart"] = json!(delay);
        }
        let report = Project::of(program).run("", 1);
        let reason = report["why"].as_str().unwrap();
        assert!(
            expected.iter().all(|part| reason.contains(part)) && !reason.contains('\u{1b}'),
            "{mode}: {reason}"
        );
    }
    let missing =
        Project::of(json!({ "command": ["./absent"] })).highwater("run service/s.json --allow-programs");
    assert_eq!(missing.status.code(), Some(2));
    assert!(text(&missing).contains("app: cannot run \"./absent\""), "{}", text(&missing));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_program_may_exit_for_as_long_as_an_intercept_lasts() {
    let app = json!({ "app": { "program": { "command": ["./probe", "text"], "restart": "100ms" } } });
    let steps = json!([
        { "intercept": { "api": "ApiVersions", "from": "app", "do": "drop_request", "times": 70 } },
        { "expect": { "client": "app", "starts": 71 }, "within": "60s" },
        { "wait": "1s" },
    ]);
    Project::new(app, steps).run("", 0);
}

#[test]
fn a_program_that_copes_without_a_system_call_gets_a_warning() {
    let report = Project::of(json!({ "command": ["./probe", "unknown-call"] })).run("", 0);
    assert!(report["warnings"].to_string().contains("msgget"), "{report}");
}

#[test]
fn a_run_that_does_not_repeat_names_the_first_system_call_that_differs() {
    let report = Project::of(json!({ "command": ["./probe", "leftover"] })).run(" --check-determinism", 5);
    assert!(report["why"].as_str().unwrap().contains("The first system call that differs"), "{report}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_shrunk_scenario_finds_its_program_from_another_folder() {
    let app = json!({ "program": { "command": ["./probe", "client", "localhost", "9092"] } });
    let steps = json!([{ "wait": "1s" }, { "kill": "app" }, { "wait": "1s" }, printed("app", "start 2")]);
    let project = Project::new(json!({ "app": app }), steps);
    let shrunk = text(&project.highwater("shrink service/s.json --seed 1 --allow-programs --out small.json"));
    assert!(shrunk.contains("highwater run small.json --seed 1 --allow-programs"), "{shrunk}");
    let again = project.highwater("run small.json --seed 1 --allow-programs -v");
    assert!(
        again.status.code() == Some(1) && text(&again).contains("start 1 of instance 1"),
        "{}",
        text(&again)
    );
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_broker_stays_down_only_if_the_program_can_do_without_it() {
    let run = |replicas: &[i32], known: &str| {
        let app = json!({ "command": ["./probe", "client", known, "9092"], "delivery": { "to": "out" } });
        let scenario = json!({
            "cluster": { "brokers": 3 },
            "topics": [{ "name": "out", "assignment": [replicas] }],
            "clients": { "app": { "program": app } },
            "steps": [{ "wait": "2s" }, { "kill": ["broker-2", "app"] }, { "start": "app" }],
            "finally": { "restore": true, "leave_down": true },
        });
        let project = Project::new(json!({}), json!([]));
        std::fs::write(project.path("service/s.json"), scenario.to_string()).unwrap();
        let output = project.highwater("run service/s.json --seed 1 --allow-programs -v");
        Vec::from_iter(text(&output).split_whitespace()).join(" ")
    };
    let fair = run(&[1, 2, 3], "broker-1");
    assert!(fair.contains("stays down while") && !fair.contains("progress without"), "{fair}");
    assert!(
        run(&[1, 2, 3], "broker-2").contains("broker-2 was not checked, because app tried no other broker")
    );
    assert!(run(&[2], "broker-1").contains("broker-2 was not checked, because out-0 has no other replica"));
}

#[test]
fn the_limit_of_processor_time_ends_a_run_without_a_finding() {
    let project = Project::of(json!({ "command": ["./probe", "compute"] }));
    let report = project.run(" --set /cpu_limit=300ms", 4).to_string();
    for text in [
        "was not finished",
        "limit of 300ms",
        "app had used 0.",
        "request was ApiVersions",
        "raise cpu_limit",
    ] {
        assert!(report.contains(text), "{text}: {report}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_program_may_spin_only_for_a_while_after_a_request() {
    let run = |mode: &str, seconds: &str, wait: &str, code: i32| {
        let clients = json!({ "app": { "program": { "command": ["./probe", mode, seconds] } } });
        Project::new(clients, json!([{ "wait": wait }])).run("", code).to_string()
    };
    run("spin-later", "40", "50s", 0);
    assert!(run("spin", "40", "50s", 1).contains("has run for 3 s of virtual time without waiting"));
    assert!(
        run("spin-later", "1000", "100s", 1).contains("has run for 60 s of virtual time without waiting")
    );
    assert!(run("spin-and-send", "", "10s", 1).contains(" s of virtual time without waiting"));
    assert!(run("spin-later", "1000", "10s", 1).contains(" s of virtual time without waiting"));
    // A step may stop it in the middle of the fault that makes it spin.
    let clients = json!({ "app": { "program": { "command": ["./probe", "spin-later", "40"] } } });
    Project::new(clients, json!([{ "wait": "10s" }, { "stop": "app" }])).run("", 0);
}

#[test]
fn a_film_has_both_streams_without_passwords() {
    let script = "echo \"<b> $API_TOKEN\"; sleep 2; echo pg://app:$((6 * 7))tiger@db; printf 'password\\033[0m=hunter22\\n' >&2; sleep 60";
    let program = json!({ "command": ["sh", "-c", script], "env": { "API_TOKEN": "t0ken-4711" } });
    let project = Project::of(program);
    project.highwater("run service/s.json --seed 1 --allow-programs --film film.json");
    let film: Value = serde_json::from_slice(&std::fs::read(project.path("film.json")).unwrap()).unwrap();
    let output = &film["output"];
    assert_eq!(output["lines"], json!(["<b> [hidden]", "pg://app:[hidden]@db", "password=[hidden]"]));
    // Columns hold differences.
    assert_eq!(output["table"]["stream"], json!([1, 0, 1]));
    assert_eq!(output["table"]["at"][1].as_i64().unwrap() / 1_000_000, 2);
}

/// Returns a project in which `probe count` meets an intercept, and must then have printed a text.
fn counting(intercept: Value, text: &str) -> Project {
    let clients = json!({ "app": { "program": { "command": ["./probe", "count"], "restart": "1s" } } });
    let hits = json!({ "expect": { "intercept": "x", "hits": 1 } });
    Project::new(clients, json!([{ "intercept": intercept, "as": "x" }, printed("app", text), hits]))
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_kill_lands_just_before_or_after_a_write() {
    // The first FileWrite creates the file.
    for (api, when, text) in [
        ("OutputWrite", "before", "1,2,\n3,4,5,end"),
        ("OutputWrite", "after", "1,2,3,\n3,4,5,end"),
        ("FileWrite", "before", "1,2,\n2,3,4,5,end"),
        ("FileWrite", "after", "1,2,\n3,4,5,end"),
    ] {
        let intercept =
            json!({ "api": api, "from": "app", "skip": 2, "do": { "kill": "sender", "when": when } });
        counting(intercept, text).run(" --check-determinism --film f.json", 0);
    }
}

#[test]
fn impossible_intercepts_of_writes_are_refused() {
    let kill = json!({ "kill": "sender" });
    for (intercept, option, expected) in [
        (json!({ "api": "FileWrite", "do": "hold" }), "", "the only action on FileWrite"),
        (json!({ "api": "FileWrite", "do": { "kill": "app" } }), "", "the only action on FileWrite"),
        (json!({ "api": "FileWrite", "to": "app", "do": kill }), "", "\"to\" does not go with"),
        (json!({ "api": "OutputWrite", "group": "g", "do": kill }), "", "\"group\" does not go with"),
        (json!({ "api": ["Produce", "OutputWrite"], "do": kill }), "", "does not go with another API"),
        (json!({ "api": "SqlWrite", "times": "retries", "do": "hold" }), "", "not with SqlWrite"),
        (json!({ "api": "SqlWrite", "do": { "sqlstate": "23505" } }), "", "(deadlock_detected)"),
        (json!({ "api": "OutputWrite", "do": kill }), " --live", "only the simulator sees"),
    ] {
        let output =
            counting(intercept, "end").highwater(&format!("run service/s.json --allow-programs{option}"));
        assert!(output.status.code() == Some(2) && text(&output).contains(expected), "{}", text(&output));
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn thread_delays_change_a_run_that_still_repeats() {
    let command = ["./probe", "client", "localhost", "9092"];
    let delayed = |range: &str| Project::of(json!({ "command": command, "thread_delays": range }));
    let report = delayed("1ms..50ms").run(" --check-determinism", 0);
    assert_ne!(report["digest"], Project::of(json!({ "command": command })).run("", 0)["digest"]);
    for (range, option, expected) in [("1s..1m", "", "at most 10s"), ("5ms", " --live", "only the simulator")]
    {
        let output = delayed(range).highwater(&format!("run service/s.json --allow-programs{option}"));
        assert!(output.status.code() == Some(2) && text(&output).contains(expected), "{}", text(&output));
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_whole_output_of_a_failed_run_is_saved_without_passwords() {
    let script = "seq 1000; echo $API_TOKEN pg://app:$((6 * 7))tiger@db; sleep 2; printf 'password\\033[0m=hunter22\\033' >&2; exit 3";
    let project =
        Project::of(json!({ "command": ["sh", "-c", script], "env": { "API_TOKEN": "t0ken-4711" } }));
    let report = project.run(" --output out.txt", 1);
    assert_eq!(report["digest"], project.run("", 1)["digest"]);
    let saved = std::fs::read_to_string(project.path("out.txt")).unwrap();
    let lines: Vec<(&str, &str)> = saved.lines().filter_map(|line| line.trim().split_once(' ')).collect();
    assert_eq!((lines.len(), lines[0].1, lines[1].1), (1004, "app --- started", "app out 1"), "{saved}");
    assert_eq!(lines[1001].1, "app out [hidden] pg://app:[hidden]@db");
    assert!(lines[1002].0.starts_with("2.0") && lines[1002].1.starts_with("app err password=[hidden]"));
    assert!(lines[1003].1.starts_with("app --- exited") && !saved.contains('\u{1b}'));
}

#[test]
fn tls_is_named_before_any_failure_and_is_only_a_warning_without_one() {
    let tls = "app began a TLS handshake with a broker";
    let crashed = Project::of(json!({ "command": ["./probe", "tls"] })).run("", 1);
    assert!(crashed["why"].as_str().unwrap().starts_with(tls), "{crashed}");

    let program = json!({ "command": ["./probe", "tls", "then-plaintext"] });
    let steps = json!([printed("app", "an absent line")]);
    let unmet = Project::new(json!({ "app": { "program": program } }), steps).run("", 1);
    assert!(unmet["why"].as_str().unwrap().starts_with(tls), "{unmet}");

    let passed = Project::of(program).run("", 0);
    assert!(passed["warnings"].to_string().contains(tls), "{passed}");
}

#[test]
fn share_groups_are_named_when_a_program_or_a_tool_needs_them() {
    let script = "echo The cluster does not support the share group protocol. >&2; exit 1";
    let report = Project::of(json!({ "command": ["sh", "-c", script] })).run("", 1);
    let reason = report["why"].as_str().unwrap();
    assert!(reason.starts_with("app needs share groups") && reason.contains("--kafka 4.3.1"), "{reason}");

    let project = Project::new(json!({}), json!([{ "command": "kafka-share-groups.sh --list" }]));
    let refusal = text(&project.highwater("run service/s.json"));
    assert!(refusal.contains("lack share groups"), "{refusal}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_full_temporary_disk_is_not_the_fault_of_the_program() {
    let on_small_disk = |project: &Project, command: &str| {
        let script = format!("mount -t tmpfs -o size=64k,nr_inodes=32 none tmp && {command}");
        let mut unshare = Command::new("unshare");
        unshare.args(["-rm", "sh", "-c", &script, env!("CARGO_BIN_EXE_highwater")]);
        unshare.current_dir(project.path("")).env("TMPDIR", project.path("tmp")).output()
    };
    for fill in ["while echo a line; do :; done >log", "i=0; while true >$i; do i=$((i+1)); done"] {
        let project = Project::of(json!({ "command": ["sh", "-c", format!("cd $HIGHWATER_DIR; {fill}")] }));
        if !on_small_disk(&project, "true").is_ok_and(|output| output.status.success()) {
            // The test harness hides what `eprintln!` prints in a test that passes.
            _ = writeln!(std::io::stderr(), "a test is skipped: this user cannot mount a small tmpfs");
            return;
        }
        let output = on_small_disk(&project, "\"$0\" run service/s.json --allow-programs").unwrap();
        let folder = format!("cannot write to {}:", project.path("tmp").canonicalize().unwrap().display());
        assert_eq!(output.status.code(), Some(2), "{}", text(&output));
        assert!(text(&output).contains(&folder) && text(&output).contains("TMPDIR"), "{}", text(&output));
    }
}
