//! The runs through the binary that are short enough for plain `cargo test`: the first labs, and each command once.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader};
use std::net::TcpListener;
use std::process::{Child, Stdio};

use serde_json::{Value, json};

use crate::project::{Project, expects_leader, loses_ten_messages};

/// Returns a scenario in which the first of two brokers is killed while a producer writes slowly.
fn small_failover() -> Value {
    json!({
        "cluster": { "brokers": 2, "config": { "broker.session.timeout.ms": 3000 } },
        "topics": [{ "name": "orders", "replication_factor": 2 }],
        "clients": { "shop": { "producer": { "topic": "orders", "rate": "5/s" } } },
        "steps": [{ "wait": "1s" }, { "kill": "broker-1" }, { "wait": "5s" }, { "start": "broker-1" }, { "wait": "2s" }],
    })
}

#[test]
fn killing_broker_1_shrinks_the_isr_and_loses_nothing() {
    let printed = Project::with(&[]).highwater("run kill-broker-1 --seed 7");
    printed.assert(
        0,
        &[
            "purchases-0: leader 1 -> 2 in epoch 1, ISR 1,2,3 -> 2,3",
            "ISR 2,3 -> 1,2,3",
            "Brokers 2 and 3 are in sync. Broker 1 is out.",
            "PASS 2,839 acknowledged, all present",
            "cause: step 3 at 10.0 s (kill broker-1)",
        ],
    );
}

#[test]
fn an_unclean_election_loses_acknowledged_messages() {
    let printed = Project::with(&[])
        .highwater("run lesson-06-unclean-election --variant elect --seed 7 --fail-on-loss -q");
    printed.assert(3, &["7 acknowledged, 2 lost", "D and E are lost."]);
}

#[test]
fn a_seed_repeats_its_run() {
    let project = Project::with(&[("failover.json", small_failover())]);
    let digest = |seed: u64| {
        let mut report = project.highwater(&format!("run failover.json --seed {seed} --json")).json();
        report["digest"].take()
    };
    assert_eq!(digest(7), digest(7));
    assert_ne!(digest(7), digest(8));
}

#[cfg(feature = "mutants")]
#[test]
fn a_mutant_is_caught() {
    let mut scenario = loses_ten_messages();
    scenario["clients"]["shop"]["producer"]["config"]["acks"] = json!("all");
    let project = Project::with(&[("cut.json", scenario)]);

    project.highwater("run cut.json --seed 1 -q").assert(0, &["PASS 10 acknowledged, all present"]);
    project
        .highwater("run cut.json --seed 1 -q --mutant ack-before-replication")
        .assert(3, &["VIOLATION", "10 lost"]);
}

/// Other platforms refuse Apache Kafka before they look for it.
const RUNS_KAFKA: bool = cfg!(all(target_os = "linux", target_arch = "x86_64"));

/// Each line with its exit code and a part of its output. Later lines read the files of earlier ones.
const COMMANDS: &[(&str, i32, &str)] = &[
    ("new starter.json", 0, "starter.json"),
    ("scenarios", 0, "kill-broker-1"),
    ("schema", 0, "\"a step\""),
    ("man", 0, ".TH highwater"),
    ("completions bash", 0, "_highwater()"),
    ("run failover.json --seed 1 --record run.rec --edn run.edn --keep-disks disks", 0, "PASS"),
    ("replay run.rec", 0, "the digest matches the record"),
    ("check run.edn", 0, "No disallowed anomalies"),
    (
        "kafka-dump-log --files disks/broker-2/var/lib/kafka/data/orders-0/00000000000000000000.log",
        0,
        "baseOffset: 0",
    ),
    ("sweep failover.json --seeds 1..2", 0, "PASS 2 runs passed"),
    ("shrink fails.json --seed 1 --out small.json", 0, "small.json"),
    (
        "matrix failover.json --seeds 1..1 --acks all --min-isr 1 --replicas 2 --unclean no --flush no",
        0,
        "all",
    ),
    ("explore --seeds 198..198", 0, "PASS 1 scenario passed"),
    ("audit fails.json --replay kill-broker-1", 1, "topic orders is down until the repair"),
    ("import server.properties", 0, "\"cluster\""),
    ("page failover.json --films-only --out page.html", 0, "page.html"),
    ("learn lesson-01-log --html course.html", 0, "course.html"),
    ("shell sheet.md --seed 1", 0, "Created topic orders."),
    ("grade exercise-1 session.json", 1, "not solved yet"),
    #[cfg(unix)]
    ("test --from orders --to invoices --print 1 -- true", 0, "\"invoices\""),
    #[cfg(windows)]
    ("test --from orders --to invoices --print 1 -- true", 2, "WSL"),
    // A comparison needs Java, so only its arguments are checked here.
    ("compare failover.json --kafka-home .", 2, if RUNS_KAFKA { "libs" } else { "only on Linux" }),
];

/// These keep running, and have the tests below.
const SERVERS: [&str; 5] = ["up", "ctl", "storage", "broker", "ui"];

const SHEET: &str =
    "```sh\nkafka-topics --bootstrap-server broker-1:9092 --create --topic orders\nsave session.json\n```\n";

fn server_properties(broker_port: u16, controller_port: u16) -> String {
    format!(
        "process.roles=broker,controller\nnode.id=1\nlog.dirs=data\ncontroller.listener.names=CONTROLLER\n\
         controller.quorum.voters=1@localhost:{controller_port}\n\
         listeners=PLAINTEXT://localhost:{broker_port},CONTROLLER://localhost:{controller_port}\n"
    )
}

#[test]
fn each_command_runs() {
    let project = Project::with(&[("failover.json", small_failover()), ("fails.json", expects_leader(2))]);
    project.write("sheet.md", SHEET);
    project.write("server.properties", &server_properties(9092, 9093));

    for (line, code, part) in COMMANDS {
        project.highwater(line).assert(*code, &[part]);
    }

    let named = COMMANDS.iter().filter_map(|(line, ..)| line.split(' ').next());
    let tested: BTreeSet<&str> = named.chain(SERVERS).collect();
    let cli = highwater::cli::command();
    let untested: Vec<&str> = cli
        .get_subcommands()
        .map(|command| command.get_name())
        .filter(|name| !tested.contains(name))
        .collect();
    assert!(untested.is_empty(), "COMMANDS needs a line for {untested:?}");
}

/// A command that runs until it is dropped.
struct Server {
    process: Child,
    /// Its output until it was ready.
    printed: String,
}

impl Server {
    fn start(project: &Project, line: &str, ready: &str) -> Server {
        let process = project.command(line.split(' ')).stdout(Stdio::piped()).spawn().unwrap();
        let mut server = Server { process, printed: String::new() };

        let mut output = BufReader::new(server.process.stdout.as_mut().unwrap());
        while !server.printed.contains(ready) {
            assert!(
                output.read_line(&mut server.printed).unwrap() > 0,
                "{line} has ended: {}",
                server.printed
            );
        }
        server
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.process.kill().ok();
        self.process.wait().ok();
    }
}

#[test]
fn ctl_kills_a_broker_of_up() {
    let project = Project::with(&[]);
    let up = Server::start(&project, "up --port 0 --quiet --dir cluster", "ready in ");
    let port = up.printed.split_whitespace().find_map(|word| word.strip_prefix("localhost:")).unwrap();

    project.highwater(&format!("ctl --port {port} kill broker-1")).assert(0, &["down"]);
}

#[test]
fn a_formatted_broker_serves() {
    let project = Project::with(&[]);
    let listeners = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let [port, controller_port] = listeners.map(|listener| listener.local_addr().unwrap().port());
    project.write("server.properties", &server_properties(port, controller_port));

    project
        .highwater("storage format -t q1Sh-9_ISia_zwGINzRvyQ -c server.properties")
        .assert(0, &["Formatted"]);
    let _broker = Server::start(&project, "broker --config server.properties", "ready");
    let create = format!("kafka-topics --bootstrap-server localhost:{port} --create --topic orders");
    project.highwater(&create).assert(0, &["Created topic orders."]);
}

#[test]
fn ui_listens_on_loopback() {
    let project = Project::with(&[("failover.json", small_failover())]);
    let ui = Server::start(&project, "ui failover.json", "#token=");
    assert!(ui.printed.starts_with("Open http://127.0.0.1:"), "{}", ui.printed);
}
