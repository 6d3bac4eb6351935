//! Ends each command that gives a verdict in each way that leaves work undone. None may exit with 0, or write a report
//! that a CI system shows as green.

use std::os::unix::process::ExitStatusExt;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use serde_json::{Value, json};

use crate::control::Up;
use crate::project::{Printed, Project, expects_leader};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Way {
    Budget,
    ClosedPipe,
    Interrupt,
    /// An input cannot be read, or is left out.
    UnreadableInput,
    NothingToMeasure,
}
use Way::{Budget, ClosedPipe, Interrupt, NothingToMeasure, UnreadableInput};

const WAYS: [Way; 5] = [Budget, ClosedPipe, Interrupt, UnreadableInput, NothingToMeasure];

/// Stands for the options of all reports for CI systems.
const REPORTS: &str = "REPORTS";
/// A placeholder for the port of a running cluster. Its topic `orders` has one message, which no client has fetched.
const PORT: &str = "PORT";
/// The exit code with which a shell reports ^C.
const INTERRUPTED: i32 = 130;

/// A way, the arguments of the command, the exit code, and a part of what the command must print or report.
type Ending = (Way, &'static str, i32, &'static str);

/// Each command that gives a verdict, with its endings.
#[rustfmt::skip]
const COMMANDS: &[(&str, &[Ending])] = &[
    ("run", &[
        (Budget, "limited.json REPORTS", 4, "limit"),
        (ClosedPipe, "unmeasured.json REPORTS", 1, "had nothing to measure"),
        (Interrupt, "endless.json REPORTS", 130, "INTERRUPTED"),
        (UnreadableInput, "broken.json REPORTS", 2, "broken.json"),
        (NothingToMeasure, "unmeasured.json REPORTS", 1, "had nothing to measure"),
    ]),
    ("replay", &[
        (Budget, "limited.rec REPORTS", 4, "limit"),
        (ClosedPipe, "unmeasured.rec REPORTS", 1, "had nothing to measure"),
        (Interrupt, "endless.json REPORTS", 130, "INTERRUPTED"),
        (UnreadableInput, "broken.json REPORTS", 2, "broken.json"),
        (NothingToMeasure, "unmeasured.rec REPORTS", 1, "had nothing to measure"),
    ]),
    ("sweep", &[
        (Budget, "sound.json --seeds 1..1000000 --budget 1ms REPORTS", 7, "budget"),
        (ClosedPipe, "sound.json --seeds 1..1000000 --jsonl - REPORTS", 7, "the output was closed"),
        (ClosedPipe, "sound.json --seeds 1..1000000 --json --until-violation REPORTS", 7, "the output was closed"),
        (Interrupt, "sound.json --seeds 1..1000000 REPORTS", 130, "INTERRUPTED"),
        (Interrupt, "sound.json --seeds 1..1000000 --until-violation REPORTS", 130, "INTERRUPTED"),
        (UnreadableInput, "sound.json broken.json REPORTS", 2, "broken.json"),
        (UnreadableInput, "comments --seeds 1..1 REPORTS", 1, "comments/wrong.jsonc"),
        (UnreadableInput, "bare --seeds 1..1 REPORTS", 1, "bare/wrong"),
        (UnreadableInput, "yaml --seeds 1..1 REPORTS", 2, "yaml/wrong.yaml"),
        (UnreadableInput, "linked --seeds 1..1 REPORTS", 7, "linked/more is a link to a folder"),
        (UnreadableInput, "sound.json --seeds 1..2 --merge first.jsonl REPORTS", 2, "1 of 2 runs are missing"),
        (UnreadableInput, "sound.json --seeds 1..2 --merge first.jsonl other-build.jsonl REPORTS", 2, "same build"),
        (NothingToMeasure, "unmeasured.json --seeds 1..2 REPORTS", 1, "never measured"),
        (NothingToMeasure, "sound.json --seeds 1..1 --shard 2/2 REPORTS", 7, "no run was made"),
        (NothingToMeasure, "idle-cut.json --seeds 1..2 REPORTS", 7, "cut in step 0"),
        (NothingToMeasure, "idle-cut.json --seeds 1..2 --merge cut-1.jsonl cut-2.jsonl REPORTS", 7, "cut in step 0"),
        (NothingToMeasure, "idle-cut.json --seeds 1..2 --merge without-steps.jsonl REPORTS", 7, "cut in step 0"),
    ]),
    ("sweep --max-faults 2", &[
        (Budget, "traffic.json --budget 1ms REPORTS", 7, "not complete even for 1 fault"),
        (Budget, "traffic.json --budget 1ms --until-violation REPORTS", 7, "not complete"),
        (ClosedPipe, "traffic.json --jsonl - REPORTS", 7, "the output was closed"),
        (Interrupt, "traffic.json REPORTS", 130, "INTERRUPTED"),
        (UnreadableInput, "traffic.json --merge broken.json REPORTS", 2, "broken.json"),
        (NothingToMeasure, "unmeasured.json REPORTS", 2, "no message is written"),
    ]),
    ("explore", &[
        (Budget, "--seeds 198..1000 --jobs 1 --budget 1ms REPORTS", 7, "budget"),
        (ClosedPipe, "--seeds 198..1000 --jobs 1 --jsonl - REPORTS", 7, "the output was closed"),
        (Interrupt, "--seeds 198..1000000 --jobs 1 REPORTS", 130, "INTERRUPTED"),
        (UnreadableInput, "--kafka-home missing REPORTS", 2, "missing"),
        (NothingToMeasure, "--seeds 1..1 --shard 2/2 REPORTS", 7, "no scenario was run"),
    ]),
    ("matrix", &[
        (Budget, "traffic.json --replicas 1 --seeds 1..1000000 --budget 1ms", 7, "budget"),
        (ClosedPipe, "stuck.json --replicas 1 --acks all --unclean no --flush no --seeds 1..1", 7, ""),
        (Interrupt, "traffic.json --replicas 1 --seeds 1..1000000", 130, "interrupted"),
        (UnreadableInput, "broken.json", 2, "broken.json"),
        (NothingToMeasure, "stuck.json --replicas 1 --acks all --unclean no --flush no --seeds 1..1", 7, "leaves out 1 run"),
    ]),
    ("audit", &[
        (Budget, "cluster.json --skip transactions --jobs 1 --budget 1ms REPORTS", 7, "budget"),
        (ClosedPipe, "cluster.json --skip transactions --jobs 1 --budget 1ms REPORTS", 7, "budget"),
        (Interrupt, "cluster.json --skip transactions --seeds 1..1000 REPORTS", 130, "INTERRUPTED"),
        (UnreadableInput, "broken.json REPORTS", 2, "broken.json"),
        (
            NothingToMeasure,
            "traffic.json --faults kill --skip kill-broker-1,kill-controller-101 REPORTS",
            2,
            "no fault to run",
        ),
    ]),
    ("compare", &[
        (Interrupt, "endless.json --kafka-home missing REPORTS", 130, "nothing was compared"),
        (UnreadableInput, "broken.json --kafka-home missing REPORTS", 2, "broken.json"),
        (UnreadableInput, "sound.json --kafka-home missing REPORTS", 2, "missing is not Apache Kafka's directory"),
    ]),
    ("test", &[
        (Budget, "--from orders --to stdout --seeds 1..1000 --jobs 1 --budget 1ms REPORTS -- sh consume.sh", 7, "budget"),
        (Budget, "--from orders --to stdout --jobs 1 --budget 1ms REPORTS -- sh consume.sh", 7, "budget"),
        (ClosedPipe, "--from orders --to stdout --seeds 1..1000 --jobs 1 --jsonl - REPORTS -- sh consume.sh", 7, "the output was closed"),
        (Interrupt, "--from orders --to stdout --seeds 1..1000 --jobs 1 REPORTS -- sh consume.sh", 130, "INTERRUPTED"),
        (UnreadableInput, "--from orders --to stdout REPORTS -- ./missing", 2, "missing"),
        (NothingToMeasure, "--jobs 1 REPORTS -- sleep 1000", 1, "FAIL"),
        (NothingToMeasure, "--from orders --to stdout --seeds 1..1 --shard 2/2 REPORTS -- sh consume.sh", 7, "0 seeds"),
    ]),
    ("check", &[
        (ClosedPipe, "idle.edn", 3, ""),
        (Interrupt, "fifo", 130, ""),
        (ClosedPipe, "sound.json broken.json REPORTS", 2, "broken.json"),
        (UnreadableInput, "broken.json REPORTS", 2, "broken.json"),
        (UnreadableInput, "sound.json missing.json REPORTS", 2, "missing.json"),
        (UnreadableInput, "yaml REPORTS", 2, "yaml/wrong.yaml"),
        (UnreadableInput, "linked REPORTS", 7, "linked/more is a link to a folder"),
        (NothingToMeasure, "idle.edn REPORTS", 3, "nothing was checked"),
        (NothingToMeasure, "empty REPORTS", 2, "this folder has no scenario"),
    ]),
    ("ctl check", &[
        (Budget, "--port PORT --from orders --to results --within 1ms", 1, "was not checked"),
        (ClosedPipe, "--port PORT --from orders --to results --within 1ms", 1, ""),
        (UnreadableInput, "--port PORT --from orders --to results --id regex:(", 2, "the place of an id"),
        (NothingToMeasure, "--port PORT --from missing --to results --within 1ms", 1, "does not exist"),
        // The cluster goes on with this check, and begins no other meanwhile.
        (Interrupt, "--port PORT --from orders --to results --within 5m", 130, ""),
    ]),
    ("shell", &[
        (ClosedPipe, "sound.md", 7, ""),
        (Interrupt, "fifo", 130, ""),
        (UnreadableInput, "missing.md", 2, "missing.md"),
        (NothingToMeasure, "prose.md", 7, "not followed"),
        (NothingToMeasure, "failing.md", 1, "1 failed"),
        (NothingToMeasure, "waiting.sh", 7, "did not reach --max-messages"),
        (NothingToMeasure, "comment.sh", 7, "0 commands"),
    ]),
    ("grade", &[
        (Budget, "challenge-1-lose-with-acks-1 long-wait.json", 1, "0 of 1 solved"),
        (ClosedPipe, "no-task.json", 1, ""),
        (Interrupt, "exercise-1 fifo", 130, ""),
        (UnreadableInput, "exercise-1 broken.json", 2, "broken.json"),
        (UnreadableInput, "challenge-1-lose-with-acks-1 class", 1, "1 of 1 solved, 1 not marked"),
        (UnreadableInput, "challenge-1-lose-with-acks-1 lesson-01-log class/ann.json", 1, "1 of 2 solved, 1 not handed in"),
        (NothingToMeasure, "class/ann.json", 1, "24 not handed in, 1 not assigned"),
        (NothingToMeasure, "no-task.json", 1, "the file has no task"),
    ]),
    ("page", &[
        (Budget, "limited.json --films-only", 4, "NOT RECOVERED"),
        (ClosedPipe, "unmeasured.json --films-only", 1, ""),
        (Interrupt, "endless.json --films-only", 130, ""),
        (UnreadableInput, "sound.json broken.json", 2, "broken.json"),
        (NothingToMeasure, "unmeasured.json --films-only", 1, "EXPECTATION NOT MET"),
    ]),
    ("learn --html course.html --films-only", &[
        (Budget, "limited.json", 4, "NOT RECOVERED"),
        (ClosedPipe, "unmeasured.json", 1, ""),
        (Interrupt, "endless.json", 130, ""),
        (UnreadableInput, "broken.json", 2, "broken.json"),
        (NothingToMeasure, "unmeasured.json", 1, "EXPECTATION NOT MET"),
    ]),
];

/// The ways in which a command has no ending here, each with the reason.
const WITHOUT_ENDING: &[(&str, Way, &str)] = &[
    ("check", Budget, "it has no limit of time, and always reads all its files"),
    ("shell", Budget, "it has no limit of time, and always runs its whole sheet"),
    ("compare", Budget, "--core-seeds runs out only after a run on Apache Kafka, which this test lacks"),
    ("compare", ClosedPipe, "it prints only after its runs on Apache Kafka, when no work is left"),
    ("compare", NothingToMeasure, "every run has a verdict and steps to compare"),
];

/// The commands that check nothing. They write a file, show something, or serve.
const WITHOUT_VERDICT: &str =
    "new shrink scenarios import schema ui up broker storage kafka-dump-log man completions";

/// The commands that have no results so far to report, and so leave ^C to the operating system.
const WITHOUT_HANDLER: [&str; 6] = ["check", "ctl", "shell", "grade", "page", "learn"];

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
    // The step `show` makes a scenario a lesson too.
    let waiting = |scenario: &Value, time: &str, limit: &str| {
        let steps = json!([{ "show": "Waiting" }, { "wait": time }]);
        with(with(scenario.clone(), "limit", json!(limit)), "steps", steps)
    };
    let unmet =
        json!([{ "show": "Waiting" }, { "expect": { "topic": "orders", "isr_size": 2 }, "within": "50s" }]);
    let hand_in = |tasks: Value| json!({ "highwater_hand_in": 1, "student": "Ann", "tasks": tasks });
    let long_wait =
        json!({ "task": "challenge-1-lose-with-acks-1", "seed": "7", "steps": [{ "wait": "3h" }] });

    let project = Project::with(&[
        ("sound.json", sound.clone()),
        ("traffic.json", traffic.clone()),
        ("cluster.json", json!({ "cluster": cluster, "steps": [] })),
        ("endless.json", waiting(&traffic, "99h", "100h")),
        ("limited.json", with(with(traffic.clone(), "limit", json!("10s")), "steps", unmet)),
        ("no-task.json", hand_in(json!([]))),
        ("long-wait.json", hand_in(json!([long_wait]))),
        ("stuck.json", with(traffic, "steps", json!([{ "expect": { "topic": "orders", "isr_size": 2 } }]))),
        ("idle-cut.json", with(sound.clone(), "steps", idle_cut)),
        (
            "unmeasured.json",
            with(with(waiting(&sound, "1s", "1h"), "clients", idle), "invariants", unmeasured),
        ),
        ("comments/sound.json", sound.clone()),
        ("comments/wrong.jsonc", expects_leader(2)),
        ("bare/sound.json", sound.clone()),
        ("bare/wrong", expects_leader(2)),
        ("yaml/sound.json", sound.clone()),
        ("linked/sound.json", sound),
    ]);
    std::fs::create_dir(project.path("empty")).unwrap();
    project.link("linked/more", "../comments");
    assert!(Command::new("mkfifo").arg(project.path("fifo")).status().unwrap().success());

    write_texts(&project);
    write_results(&project);
    project
}

fn write_texts(project: &Project) {
    project.write("broken.json", "{ \"cluster\": ");
    project.write("yaml/wrong.yaml", "cluster:\n  brokers: 3\nsteps: []\n");
    project.write("idle.edn", include_str!("data/histories/nothing-to-judge.edn"));
    project.write("class/ann.json", include_str!("data/hand-ins/version-1.json"));
    project.write("class/ben.json", "{ \"highwater_hand_in\": ");

    project.write("sound.md", "```sh\necho one\necho two\n```\n");
    project.write("prose.md", "```sh\necho one\n```\n\nTake the second broker down.\n");
    project.write("failing.md", "```sh\ncat missing.txt\n```\n");
    project.write("comment.sh", "# To do.\n");

    let topic = "--bootstrap-server localhost:9092 --topic orders";
    let consumer = format!("kafka-console-consumer {topic}");
    project.write("waiting.sh", &format!("kafka-topics {topic} --create\n{consumer} --max-messages 1\n"));
    let highwater = env!("CARGO_BIN_EXE_highwater");
    project.write("consume.sh", &format!("exec '{highwater}' {consumer} --group billing --from-beginning\n"));
}

/// Writes the records and the lines of earlier commands.
fn write_results(project: &Project) {
    project.highwater("run limited.json -q --record limited.rec").assert(4, &[]);
    project.highwater("run unmeasured.json -q --record unmeasured.rec").assert(1, &[]);

    // Another shard may have the run in which a fault takes effect, so only their merge decides.
    for shard in [1, 2] {
        let sweep = format!("sweep idle-cut.json --seeds 1..2 --shard {shard}/2 --jsonl cut-{shard}.jsonl");
        project.highwater(&sweep).assert(0, &[]);
    }
    // The first release does not name the steps of faults.
    let lines = project.read("cut-1.jsonl") + &project.read("cut-2.jsonl");
    project.write("without-steps.jsonl", &lines.replace("fault_steps", "unknown_key"));

    project.highwater("sweep sound.json --seeds 1..2 --jsonl both.jsonl").assert(0, &[]);
    let lines = project.read("both.jsonl");
    let (first, second) = lines.split_once('\n').unwrap();
    project.write("first.jsonl", &format!("{first}\n"));
    project.write("other-build.jsonl", &second.replace("(build ", "(build 0"));
}

fn cluster_with_one_message(project: &Project) -> Up {
    let up = Up::start("--brokers 1");
    for topic in ["orders", "results"] {
        let create = format!("kafka-topics --bootstrap-server localhost:9092 --create --topic {topic}");
        up.step(json!({ "command": create }));
    }

    let words = ["kafka-console-producer", "--bootstrap-server", up.text("bootstrap"), "--topic", "orders"];
    let (code, text) = crate::control::run(&mut project.command(words), "one\n");
    assert_eq!(code, 0, "{text}");
    up
}

/// Sends ^C to a command that never ends by itself.
#[expect(clippy::disallowed_methods, reason = "it polls a real process")]
fn interrupt(child: &mut Child, has_handler: bool) {
    const SIGINT_BIT: u64 = 1 << 1;
    let pid = child.id().to_string();
    let send = || assert!(Command::new("kill").args(["-INT", &pid]).status().unwrap().success());

    if !has_handler {
        // Any moment will do, but `env` may not yet have let the signal through.
        while child.try_wait().unwrap().is_none() {
            std::thread::sleep(Duration::from_millis(200));
            send();
        }
        return;
    }

    // Before the command is ready for it, the signal would end it without any report.
    let is_ready = || {
        let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap();
        assert!(!status.contains("zombie"), "the command has ended by itself");
        let caught = status.lines().find_map(|line| line.strip_prefix("SigCgt:")).unwrap();
        u64::from_str_radix(caught.trim(), 16).unwrap() & SIGINT_BIT != 0
    };
    while !is_ready() {
        std::thread::sleep(Duration::from_millis(10));
    }
    send();
}

fn run(project: &Project, line: &str, way: Way) -> Printed {
    // A test that runs in the background inherits that ^C is ignored.
    let mut command = Command::new("env");
    command
        .args(["--default-signal=INT", "NO_COLOR=1", env!("CARGO_BIN_EXE_highwater")])
        .args(line.split(' '));
    command.current_dir(project.path("")).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    if way == ClosedPipe {
        let (_, writer) = std::io::pipe().unwrap();
        command.stdout(writer);
    }

    let mut child = command.spawn().unwrap();
    if way == Interrupt {
        interrupt(&mut child, !WITHOUT_HANDLER.contains(&first_word(line)));
    }

    let output = child.wait_with_output().unwrap();
    match output.status.signal() {
        Some(signal) if way == Interrupt && 128 + signal == INTERRUPTED => {
            Printed { code: INTERRUPTED, stdout: String::new(), stderr: String::new() }
        }
        _ => output.into(),
    }
}

fn first_word(line: &str) -> &str {
    line.split(' ').next().unwrap()
}

#[test]
fn the_table_has_each_command_in_each_way() {
    let reference = Project::with(&[]).highwater("man --markdown").stdout;
    let mut all = Vec::from_iter(reference.lines().filter_map(|line| line.strip_prefix("## highwater ")));
    let with_verdict = COMMANDS.iter().map(|(command, _)| first_word(command));
    let mut listed = Vec::from_iter(with_verdict.chain(WITHOUT_VERDICT.split(' ')));
    all.sort_unstable();
    listed.sort_unstable();
    listed.dedup();
    assert_eq!(listed, all);

    for (command, endings) in COMMANDS {
        for way in WAYS {
            let has_ending = endings.iter().any(|ending| ending.0 == way);
            let has_reason = WITHOUT_ENDING.iter().any(|it| (it.0, it.1) == (*command, way));
            assert_ne!(has_ending, has_reason, "{command}, {way:?}: expected either an ending or a reason");
        }
    }
}

#[test]
fn no_command_passes_with_work_undone() {
    let project = project();
    let cluster = cluster_with_one_message(&project);
    let port = cluster.ready["port"].to_string();
    let endings =
        COMMANDS.iter().flat_map(|(command, endings)| endings.iter().map(move |it| (*command, *it)));
    let can_run_programs = cfg!(target_arch = "x86_64");
    let mut mistakes = Vec::new();

    for (number, (command, (way, arguments, code, part))) in endings.enumerate() {
        assert_ne!(code, 0);
        if command == "test" && !can_run_programs {
            continue;
        }

        let (junit, sarif) = (format!("{number}.xml"), format!("{number}.sarif"));
        let reports = format!("--junit {junit} --sarif {sarif}");
        let line = format!("{command} {}", arguments.replace(REPORTS, &reports).replace(PORT, &port));
        let printed = run(&project, &line, way);

        let read = |name: &str| std::fs::read_to_string(project.path(name)).unwrap_or_default();
        let (junit, sarif) = (read(&junit), read(&sarif));
        let is_red = (junit.contains("<failure ") || junit.contains("<error "))
            && sarif.contains(r#""level": "error""#);
        let tells_why = printed.text().contains(part) || junit.contains(part);
        if printed.code != code || !tells_why || arguments.contains(REPORTS) && !is_red {
            mistakes.push(format!("{line}, {way:?}: expected {code} and \"{part}\"\n{printed:#?}\n{junit}"));
        }
    }
    assert!(mistakes.is_empty(), "{}", mistakes.join("\n\n"));
}
