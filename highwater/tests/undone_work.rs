//! Ends each command that gives a verdict in each way that leaves work undone. None may exit with 0, or write a report
//! that a CI system shows as green.

use std::process::{Child, Command, Stdio};
use std::time::Duration;

use serde_json::{Value, json};

use crate::project::{Printed, Project, expects_leader};

/// What happens to a command while it runs.
#[derive(Clone, Copy, Debug)]
enum Event {
    Nothing,
    ClosedPipe,
    Interrupt,
}
use Event::{ClosedPipe, Interrupt, Nothing};

/// Stands for the options of all reports for CI systems.
const REPORTS: &str = "REPORTS";

/// Each row has a command, what happens to it, its exit code, and a part of what it must print or report.
#[rustfmt::skip]
const ENDINGS: &[(&str, Event, i32, &str)] = &[
    // A budget.
    ("sweep sound.json --seeds 1..1000000 --budget 1ms REPORTS", Nothing, 7, "budget"),
    ("sweep traffic.json --max-faults 2 --budget 1ms REPORTS", Nothing, 7, "not complete even for 1 fault"),
    ("sweep traffic.json --max-faults 2 --budget 1ms --until-violation REPORTS", Nothing, 7, "not complete"),
    ("matrix traffic.json --replicas 1 --seeds 1..1000000 --budget 1ms", Nothing, 7, "budget"),
    ("audit cluster.json --skip transactions --jobs 1 --budget 1ms REPORTS", Nothing, 7, "budget"),

    // A closed pipe.
    ("sweep sound.json --seeds 1..1000000 --jsonl - REPORTS", ClosedPipe, 7, "the output was closed"),
    ("sweep sound.json --seeds 1..1000000 --json --until-violation REPORTS", ClosedPipe, 7, "the output was closed"),
    ("sweep traffic.json --max-faults 2 --jsonl - REPORTS", ClosedPipe, 7, "the output was closed"),
    ("explore --seeds 1..1000000 --jsonl - REPORTS", ClosedPipe, 7, "the output was closed"),
    ("shell sound.md", ClosedPipe, 7, ""),

    // An interrupt.
    ("run endless.json REPORTS", Interrupt, 130, "INTERRUPTED"),
    ("sweep sound.json --seeds 1..1000000 REPORTS", Interrupt, 130, "INTERRUPTED"),
    ("sweep sound.json --seeds 1..1000000 --until-violation REPORTS", Interrupt, 130, "INTERRUPTED"),
    ("sweep traffic.json --max-faults 3 REPORTS", Interrupt, 130, "INTERRUPTED"),
    ("matrix traffic.json --replicas 1 --seeds 1..1000000", Interrupt, 130, "interrupted"),
    ("audit cluster.json --skip transactions --seeds 1..1000 REPORTS", Interrupt, 130, "INTERRUPTED"),
    ("explore --seeds 1..1000000 REPORTS", Interrupt, 130, "INTERRUPTED"),

    // An input that cannot be read, or that is left out.
    ("run broken.json REPORTS", Nothing, 2, "broken.json"),
    ("replay broken.json REPORTS", Nothing, 2, "broken.json"),
    ("sweep sound.json broken.json REPORTS", Nothing, 2, "broken.json"),
    ("sweep comments --seeds 1..1 REPORTS", Nothing, 1, "comments/wrong.jsonc"),
    ("sweep bare --seeds 1..1 REPORTS", Nothing, 1, "bare/wrong"),
    ("sweep yaml --seeds 1..1 REPORTS", Nothing, 2, "yaml/wrong.yaml"),
    ("sweep linked --seeds 1..1 REPORTS", Nothing, 7, "linked/more is a link to a folder"),
    ("sweep sound.json --seeds 1..2 --merge first.jsonl REPORTS", Nothing, 2, "1 of 2 runs are missing"),
    ("sweep sound.json --seeds 1..2 --merge first.jsonl other-build.jsonl REPORTS", Nothing, 2, "same build"),
    ("sweep traffic.json --max-faults 1 --merge broken.json REPORTS", Nothing, 2, "broken.json"),
    ("matrix broken.json", Nothing, 2, "broken.json"),
    ("audit broken.json REPORTS", Nothing, 2, "broken.json"),
    ("compare broken.json --kafka 4.3.1 REPORTS", Nothing, 2, "broken.json"),
    ("test --from orders REPORTS -- ./missing", Nothing, 2, "missing"),
    ("check broken.json", Nothing, 2, "broken.json"),
    ("shell missing.md", Nothing, 2, "missing.md"),
    ("grade exercise-1 broken.json", Nothing, 2, "broken.json"),
    ("page sound.json broken.json", Nothing, 2, "broken.json"),

    // Nothing to measure.
    ("run unmeasured.json REPORTS", Nothing, 1, "never measured"),
    ("sweep unmeasured.json --seeds 1..2 REPORTS", Nothing, 1, "never measured"),
    ("sweep sound.json --seeds 1..1 --shard 2/2 REPORTS", Nothing, 7, "no run was made"),
    ("sweep idle-cut.json --seeds 1..2 REPORTS", Nothing, 7, "cut in step 0"),
    ("sweep idle-cut.json --seeds 1..2 --merge cut-1.jsonl cut-2.jsonl REPORTS", Nothing, 7, "cut in step 0"),
    ("explore --seeds 1..1 --shard 2/2 REPORTS", Nothing, 7, "no scenario was run"),
    ("matrix stuck.json --replicas 1 --acks all --unclean no --flush no --seeds 1..1", Nothing, 7, "leaves out 1 run"),
    ("shell prose.md", Nothing, 7, "not followed"),
    ("shell failing.md", Nothing, 1, "1 failed"),
    ("page unmeasured.json --films-only", Nothing, 1, "EXPECTATION NOT MET"),
];

fn with(mut scenario: Value, key: &str, value: Value) -> Value {
    scenario[key] = value;
    scenario
}

fn project() -> Project {
    let sound = expects_leader(1);
    let traffic = json!({
        "cluster": { "brokers": 1 },
        "topics": [{ "name": "orders", "replication_factor": 1 }],
        "clients": { "shop": { "producer": { "topic": "orders", "rate": "2/s" } } },
        "steps": [{ "wait": "2s" }],
    });
    let idle_cut = json!([{ "cut": { "between": ["broker-1", "broker-2"] } }, { "heal": "all" }]);
    let unmeasured = json!([{ "always": { "client": "shop", "latency": { "p99": "1s" } } }]);
    let replicated = json!({ "default.replication.factor": 3 });
    let cluster = json!({ "brokers": 3, "controllers": "combined", "config": replicated });
    let idle = json!({ "shop": { "producer": { "topic": "orders", "start": "later" } } });
    let project = Project::with(&[
        ("sound.json", sound.clone()),
        ("traffic.json", traffic.clone()),
        ("cluster.json", json!({ "cluster": cluster, "steps": [] })),
        (
            "endless.json",
            with(with(traffic.clone(), "limit", json!("100h")), "steps", json!([{ "wait": "99h" }])),
        ),
        ("stuck.json", with(traffic, "steps", json!([{ "expect": { "topic": "orders", "isr_size": 2 } }]))),
        ("idle-cut.json", with(sound.clone(), "steps", idle_cut)),
        ("unmeasured.json", with(with(sound.clone(), "clients", idle), "invariants", unmeasured)),
        ("comments/sound.json", sound.clone()),
        ("comments/wrong.jsonc", expects_leader(2)),
        ("bare/sound.json", sound.clone()),
        ("bare/wrong", expects_leader(2)),
        ("yaml/sound.json", sound.clone()),
        ("linked/sound.json", sound),
    ]);
    project.write("broken.json", "{ \"cluster\": ");
    project.write("yaml/wrong.yaml", "cluster:\n  brokers: 3\nsteps: []\n");
    project.link("linked/more", "../comments");
    project.write("sound.md", "```sh\necho one\necho two\n```\n");
    project.write("prose.md", "```sh\necho one\n```\n\nTake the second broker down.\n");
    project.write("failing.md", "```sh\ncat missing.txt\n```\n");

    // Another shard may have the run in which a fault takes effect, so only their merge decides.
    for shard in [1, 2] {
        let sweep = format!("sweep idle-cut.json --seeds 1..2 --shard {shard}/2 --jsonl cut-{shard}.jsonl");
        project.highwater(&sweep).assert(0, &[]);
    }
    project.highwater("sweep sound.json --seeds 1..2 --jsonl both.jsonl").assert(0, &[]);
    let lines = project.read("both.jsonl");
    let (first, second) = lines.split_once('\n').unwrap();
    project.write("first.jsonl", &format!("{first}\n"));
    project.write("other-build.jsonl", &second.replace("(build ", "(build 0"));
    project
}

/// Sends ^C once the command is ready for it. Before that, the signal would end it without any report.
#[expect(clippy::disallowed_methods, reason = "it polls a real process")]
fn interrupt(child: &Child) {
    const SIGINT_BIT: u64 = 1 << 1;
    let is_ready = || {
        let status = std::fs::read_to_string(format!("/proc/{}/status", child.id())).unwrap();
        assert!(!status.contains("zombie"), "the command has ended by itself");
        let caught = status.lines().find_map(|line| line.strip_prefix("SigCgt:")).unwrap();
        u64::from_str_radix(caught.trim(), 16).unwrap() & SIGINT_BIT != 0
    };
    while !is_ready() {
        std::thread::sleep(Duration::from_millis(10));
    }

    assert!(Command::new("kill").args(["-INT", &child.id().to_string()]).status().unwrap().success());
}

fn run(project: &Project, line: &str, event: Event) -> Printed {
    let mut command = project.command(line.split(' '));
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    if let ClosedPipe = event {
        let (_, writer) = std::io::pipe().unwrap();
        command.stdout(writer);
    }

    let child = command.spawn().unwrap();
    if let Interrupt = event {
        interrupt(&child);
    }
    child.wait_with_output().unwrap().into()
}

#[test]
fn no_command_passes_with_work_undone() {
    let project = project();
    let mut mistakes = Vec::new();

    for (number, &(line, event, code, part)) in ENDINGS.iter().enumerate() {
        assert_ne!(code, 0);
        let (junit, sarif) = (format!("{number}.xml"), format!("{number}.sarif"));
        let printed =
            run(&project, &line.replace(REPORTS, &format!("--junit {junit} --sarif {sarif}")), event);

        let read = |name: &str| std::fs::read_to_string(project.path(name)).unwrap_or_default();
        let (junit, sarif) = (read(&junit), read(&sarif));
        let is_red = (junit.contains("<failure ") || junit.contains("<error "))
            && sarif.contains(r#""level": "error""#);
        let tells_why = printed.text().contains(part) || junit.contains(part);
        if printed.code != code || !tells_why || line.contains(REPORTS) && !is_red {
            mistakes
                .push(format!("{line}, {event:?}: expected {code} and \"{part}\"\n{printed:#?}\n{junit}"));
        }
    }
    assert!(mistakes.is_empty(), "{}", mistakes.join("\n\n"));
}
