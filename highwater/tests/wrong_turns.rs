//! A command, file or option that is nearly right leads to the right one.

use serde_json::json;

use crate::project::{Project, expects_leader, loses_ten_messages};

#[test]
#[ignore = "slow: cargo slow-tests"]
fn replay_runs_a_scenario() {
    let project = Project::with(&[("fails.json", expects_leader(2))]);
    project.highwater("replay fails.json").assert(1, &["is a scenario", "highwater run fails.json --seed"]);
    let digest = |command: &str| {
        project.highwater(&format!("{command} single-broker --seed 3 --json")).json()["digest"].take()
    };
    assert_eq!(digest("replay"), digest("run"));
}

#[test]
fn a_record_with_a_damaged_start_is_still_called_a_record() {
    let project = Project::with(&[("a.json", expects_leader(1))]);
    project.highwater("run a.json --seed 1 -q --record record");
    project.write("changed", &format!("x{}", project.read("record")));
    project.highwater("replay changed").assert(2, &["line 1 is damaged"]);
}

#[test]
fn a_guessed_command_gets_a_suggestion() {
    let project = Project::with(&[("folder/a.json", expects_leader(1))]);
    for (guess, command) in [
        ("labs", "`highwater scenarios`"),
        ("exampels", "`highwater scenarios`"),
        ("start --port 1", "`highwater up`"),
        ("start broker-1", "`highwater ctl start`"),
        ("min-isr", "`highwater run min-isr`"),
        ("folder/a.json --seed 1", "`highwater run folder/a.json`"),
        ("folder", "`highwater sweep folder`"),
        ("swep", "`highwater sweep`"),
    ] {
        project.highwater(guess).assert(2, &[command]);
    }
}

/// What somebody who has read only README may type, and the help that it gets.
#[rustfmt::skip]
const GUESSES: &[(&str, &str)] = &[
    ("show run.rec", "highwater replay run.rec"),
    ("explain run.rec", "`highwater run run.rec` explains"),
    ("logs run.rec broker-1", "`highwater run run.rec -v`"),
    ("validate my.json", "`highwater check my.json`"),
    ("validate my.yaml", "write it in JSON"),
    ("diff my.json my.yaml", "run my.json --seed 1 --what-if"),
    ("report report.json --html report.html", "highwater run my.json --seed 1"),
    ("convert my.json --to yaml", "my.json is a scenario"),
    ("fuzz my.json", "`highwater sweep my.json`"),
    ("version", "`highwater --version`"),
    ("list faults", "highwater schema --markdown"),
    ("test my.json -q", "highwater run my.json"),
    ("test --rates 1", "--rate "),
    ("compare my.json --set acks=1 --set acks=all", "--matrix acks=1,all"),
    ("shrink run.rec -o small.json", "--out "),
    ("audit -f docker-compose.yml", "highwater audit FILE"),
    ("shell --load session.json", "highwater shell FILE"),
    ("run my.json --seeds 5", "highwater sweep"),
    ("run my.json --fail-fast", "highwater sweep"),
    ("run my.json -j 2", "highwater sweep"),
    ("run my.json --brokers 5", "--set /cluster/brokers="),
    ("run my.json --set brokers=5", "/cluster/brokers=5"),
    ("run my.json --acks 1", "--set acks="),
    ("run my.json --format json", "--json "),
    ("run my.json --nemesis partition --time-limit 30", "chaos"),
    ("run my.json -s 42 -vv", "--seed "),
    ("run my.json --hmtl a", "--html "),
    ("run run.html", "shows the command"),
    ("inspect run.rec --json", "`highwater run run.rec`"),
    ("replay run.rec --until 10s", "as long as its steps"),
    ("logs --tail 20 run.rec", "`highwater run run.rec -v`"),
    ("export run.rec --output scenario.json", "`highwater scenarios run.rec`"),
    ("minimize my.json --seed 3", "`highwater shrink my.json`"),
    ("run my.json --seed 1,4,9", "takes --seeds 1,4,9"),
    ("run my.json --seed 100 --test-count 5", "--seeds is an option of `highwater sweep`"),
    ("run -x my.json my.yaml", "--fail-fast is an option of `highwater sweep`"),
    ("sweep my.json --param min.insync.replicas=1,2", "--matrix "),
    ("compare run.rec report.json", "--what-if"),
    ("run my.json --no-color", "NO_COLOR"),
    ("run my.json --json out.json", "--json > out.json"),
    ("run my.json --dry-run", "`highwater check my.json`"),
    ("run my.json --fault kill", "faults are steps"),
    ("config my.yaml", "write it in JSON"),
    ("fmt --check my.json", "my.json is a scenario"),
    ("analyze history.edn --workload kafka", "\"analyze\" = help: history.edn is a history"),
    ("describe kill-broker-1", "`highwater run kill-broker-1`"),
    ("explain min.insync.replicas", "documentation describes its settings"),
    ("init --from compose.yml", "highwater import compose.yml"),
    ("dump run.rec --topic orders", "highwater replay run.rec"),
    ("sweep my.json --record a", "an option of `highwater run`"),
];

#[test]
#[ignore = "slow: cargo slow-tests"]
fn no_guess_is_sent_the_wrong_way() {
    let project = Project::with(&[("my.json", expects_leader(2))]);
    project.write("report.json", &project.highwater("run my.json --seed 1 --json --record run.rec").stdout);
    project.write("my.yaml", "cluster:\n  brokers: 3\nsteps:\n  - wait: 1s\n");
    project.write("compose.yml", "services:\n  kafka:\n    image: apache/kafka:4.1.0\n");
    project.highwater("run my.json --seed 1 -q --html run.html --edn history.edn");

    for (guess, help) in GUESSES {
        let printed = project.highwater(guess);
        printed.assert(2, &[help]);
        assert!(!printed.stderr.contains("tip:"), "{printed:?}");
        assert_eq!(printed.stderr.contains("import"), help.contains("import"), "{printed:?}");
    }
}

#[test]
fn set_acks_reaches_the_producer() {
    let project = Project::with(&[("a.json", loses_ten_messages())]);
    let report = project.highwater("run a.json --seed 1 --json --set acks=all").json();
    assert_eq!((&report["ledger"]["acknowledged"], &report["ledger"]["lost"]), (&json!(10), &json!(0)));
}
