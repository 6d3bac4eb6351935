//! End-to-end tests of programs and intercepts on real nodes. The programs are shell scripts around `highwater kafka-*`.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::sync::Arc;

use serde_json::{Value, json};

const HIGHWATER: &str = env!("CARGO_BIN_EXE_highwater");

/// Prints the messages of the topic `t`, and commits their offsets afterwards.
const CONSUME: &str = r#"exec "$HW" kafka-console-consumer --bootstrap-server "$KAFKA_BOOTSTRAP_SERVERS" --topic t \
    --group g --from-beginning --consumer-property auto.commit.interval.ms=100 --consumer-property group.instance.id=i"#;

fn program(script: &str) -> Value {
    json!({ "command": ["sh", "-c", script], "env": { "HW": HIGHWATER } })
}

fn scenario(clients: Value, steps: Value) -> Value {
    let config = json!({ "group.initial.rebalance.delay.ms": 0, "offsets.topic.num.partitions": 1 });
    json!({
        "title": "t",
        "cluster": { "brokers": 1, "controllers": 1, "config": config },
        "topics": [{ "name": "t", "partitions": 1, "replication_factor": 1 }],
        "clients": clients,
        "steps": steps,
    })
}

fn command(dir: &Path, scenario: &Value) -> Command {
    std::fs::write(dir.join("s.json"), scenario.to_string()).unwrap();
    let mut command = Command::new(HIGHWATER);
    command.args(["run", "s.json", "--seed", "1", "--live", "--allow-programs", "--json"]);
    command.current_dir(dir).env("TMPDIR", dir);
    command
}

fn output(scenario: &Value) -> Output {
    let dir = tempfile::tempdir().unwrap();
    let output = command(dir.path(), scenario).output().unwrap();
    assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 1, "temporary directories are removed");
    output
}

fn run(scenario: &Value) -> Value {
    let output = output(scenario);
    serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"))
}

fn expect(condition: Value) -> Value {
    json!({ "expect": condition, "within": "120s" })
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn program_that_is_killed_before_its_commit_repeats_results() {
    let mut app = program(CONSUME);
    app["start"] = json!("later");
    app["restart"] = json!("50ms");
    app["delivery"] = json!({ "from": "t", "to": "stdout", "guarantee": "exactly_once" });
    let clients = json!({
        "shop": { "producer": { "topic": "t", "rate": "1000/s", "count": 5, "value": "{message}" } },
        "app": { "program": app },
    });
    let steps = json!([
        expect(json!({ "client": "shop", "acked": 5 })),
        { "intercept": { "api": "OffsetCommit", "from": "app", "times": "always", "do": "drop_request" }, "as": "lost" },
        { "start": "app" },
        expect(json!({ "client": "app", "printed": "shop-4" })),
        // On a fast machine, both incarnations could otherwise be done before the first automatic commit.
        expect(json!({ "intercept": "lost", "hits": { "at_least": 1 } })),
        { "intercept": { "api": "Fetch", "from": "app", "do": { "kill": "sender" } }, "as": "crash" },
        expect(json!({ "intercept": "crash", "hits": 1 })),
        expect(json!({ "client": "app", "received": { "at_least": 10 } })),
        { "release": "lost" },
        expect(json!({ "group": "g", "lag": 0 })),
    ]);
    let report = run(&scenario(clients, steps));
    assert_eq!(report["verdict"], "violation", "{report:#}");
    assert_eq!(report["programs"]["app"]["delivery"]["missing"], 0, "{report:#}");
    assert_eq!(report["programs"]["app"]["delivery"]["duplicates"], 5, "{report:#}");
}

#[test]
fn history_has_the_sends_and_fetches_of_a_program_that_filters() {
    let produce = r#""$HW" kafka-console-producer --bootstrap-server "$KAFKA_BOOTSTRAP_SERVERS" --topic out"#;
    let mut app = program(&format!("({CONSUME} --max-messages 4) | grep '[02]$' | {produce}"));
    app["delivery"] = json!({ "from": "t", "to": "out", "only": "[02]$" });
    let clients = json!({
        "shop": { "producer": { "topic": "t", "rate": "1000/s", "count": 4, "value": "{message}" } },
        "app": { "program": app },
    });
    let mut scenario = scenario(clients, json!([expect(json!({ "client": "app", "acked": 2 }))]));
    scenario["topics"]
        .as_array_mut()
        .unwrap()
        .push(json!({ "name": "out", "partitions": 1, "replication_factor": 1 }));
    let dir = tempfile::tempdir().unwrap();
    let output = command(dir.path(), &scenario).args(["--edn", "run.edn"]).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(report["programs"]["app"]["delivery"]["inputs"], 2, "{report:#}");

    // Value 2 * N is shop-N, and 2 * N + 1 is a record of the program. It and the final reader have polled shop-3.
    let history = std::fs::read_to_string(dir.path().join("run.edn")).unwrap();
    assert!(history.contains(":type :ok, :f :send, :value [[:send 1 [1 3]]]"), "{history}");
    assert_eq!(
        history.lines().filter(|line| line.contains(":poll {") && line.contains("[3 6]")).count(),
        2,
        "{history}"
    );
    let checked =
        Command::new(HIGHWATER).args(["check", "--strict"]).arg(dir.path().join("run.edn")).output().unwrap();
    assert!(checked.status.success(), "{checked:?}\n{history}");
}

#[test]
fn intercept_applies_to_a_built_in_client() {
    let config = json!({ "enable.idempotence": false });
    let shop = json!({ "topic": "t", "count": 1, "start": "later", "config": config });
    let steps = json!([
        { "intercept": { "api": "Produce", "from": "shop", "do": "drop_response" } },
        { "start": "shop" },
        expect(json!({ "client": "shop", "acked": 1 })),
        expect(json!({ "partition": "t-0", "high_watermark": 2 })),
    ]);
    let report = run(&scenario(json!({ "shop": { "producer": shop } }), steps));
    assert_eq!(report["clients"]["shop"]["duplicated"], 1, "{report:#}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn programs_that_do_not_work_never_pass() {
    let forever = json!([{ "wait": "120s" }]);
    let missing = json!({ "command": ["highwater-no-such-program"] });
    let output = output(&scenario(json!({ "app": { "program": missing } }), forever.clone()));
    assert_eq!(output.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&output.stderr).contains("cannot run \"highwater-no-such-program\""));

    for (script, steps, message) in [
        ("printf 'last words' >&2; exit 3", &forever, "| last words"),
        ("kill -s USR1 $$", &forever, "before it had connected"),
        ("exec yes \"$(printf %04000d 0)\"", &forever, "printed more than"),
        ("exec sleep 600", &json!([{ "wait": "10ms" }]), "never connected"),
    ] {
        let report = run(&scenario(json!({ "app": { "program": program(script) } }), steps.clone()));
        assert_eq!(report["verdict"], "expectation", "{script}");
        assert!(report["why"].as_str().unwrap().contains(message), "{script}: {}", report["why"]);
    }
}

#[test]
fn no_process_outlives_a_killed_highwater() {
    let dir = tempfile::tempdir().unwrap();
    let fifo = dir.path().join("alive");
    assert!(Command::new("mkfifo").arg(&fifo).status().unwrap().success());
    // Reading the pipe ends when the shell and its child, which is stopped, have both ended.
    let script = "exec 3>alive; sleep 600 & kill -s STOP $!; echo started >&3; wait";
    let scenario = scenario(json!({ "app": { "program": program(script) } }), json!([{ "wait": "600s" }]));
    let mut highwater = command(dir.path(), &scenario).stdout(Stdio::null()).spawn().unwrap();
    let (mut alive, mut line) = (BufReader::new(std::fs::File::open(&fifo).unwrap()), String::new());
    alive.read_line(&mut line).unwrap();
    highwater.kill().unwrap();
    highwater.wait().unwrap();
    alive.read_to_string(&mut line).unwrap();
    assert_eq!(line, "started\n");
}

#[test]
fn default_port_leads_each_instance_to_its_own_proxy() {
    let with_port = |port: u16| {
        let mut app = program(&format!(
            r#""$HW" kafka-topics --bootstrap-server localhost:{port} --list && echo done"#
        ));
        app["instances"] = json!(2);
        let steps = ["app.1", "app.2"].map(|name| expect(json!({ "client": name, "printed": "done" })));
        let text = scenario(json!({ "app": { "program": app } }), json!(steps)).to_string();
        scenario::parse(Path::new("s.json"), text).unwrap().variant(None).unwrap()
    };
    // Another test may take the port between its release and `open`.
    let (port, scenario, default_ports) = std::iter::repeat_with(|| {
        let other = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = other.local_addr().unwrap().port();
        let scenario = with_port(port);
        let taken = live::DefaultPorts::starting_at(port).open(&scenario);
        assert_eq!(taken, Err(live::PortWarning::Taken { ports: vec![port] }));
        (port, scenario, live::DefaultPorts::starting_at(port))
    })
    .find(|(_, scenario, ports)| ports.open(scenario).is_ok())
    .unwrap();

    let mut stranger = TcpStream::connect(("127.0.0.1", port)).unwrap();
    stranger.write_all(&[0; 2]).ok();
    assert_eq!(stranger.read(&mut [0]).unwrap_or(0), 0, "a connection of another process is closed");

    let addons = programs::addons(Some(Arc::new(programs::host(Path::new(HIGHWATER), Path::new(".")))));
    let options = live::Options { addons, default_ports, ..live::Options::default() };
    std::thread::scope(|scope| {
        for _ in 0..2 {
            // An instance whose connection went to another proxy would count as never connected.
            scope.spawn(|| assert_eq!(live::run(&scenario, &options).unwrap().report.reason, None));
        }
    });
}
