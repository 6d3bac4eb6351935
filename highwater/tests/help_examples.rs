//! Runs the examples of the help, and checks that each does what its sentence says.
//!
//! An example runs as it is printed, in a folder with the files that it names. Only its port is replaced, by a free one.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader};
use std::process::{Child, ChildStdout, Command, Stdio};

use crate::docs::{read, regex};
use crate::project::{Printed, Project, expects_leader, loses_ten_messages};
use crate::sweeps;

/// These need Java, the user's own program, or a node at the ports of its file.
const NEEDS_OUTSIDE: [&str; 7] = [
    "Run it on Apache Kafka itself",
    "See what an upgrade changes",
    "Check that each order gets an invoice",
    "Also fail on repeated results",
    "Test a producer, without one kind of fault",
    "Take the other options and the command from highwater.args",
    "Start a node whose directories are formatted",
];

/// The sentence of an example, its exit code, a pattern for its output, and the files that it writes.
type Claim = (&'static str, i32, &'static str, &'static [&'static str]);

/// In the order in which they run, since some use the files of earlier ones.
#[rustfmt::skip]
const QUICK: &[Claim] = &[
    ("Show the common options of a command; --help shows all", 0, "Usage: highwater run .* --seed ", &[]),
    ("Run a lab; the same seed gives the same run", 0, ", seed 7 .* PASS", &[]),
    ("Compare the outcome with that of a safer setting", 0, "messages lost 500 0 .* all present", &[]),
    ("Change a setting, and keep the expectations", 0, "PASS .*linger.ms=20", &[]),
    ("List the labs, exercises and incidents", 0, "kill-broker-1", &[]),
    ("Print one, as a start for your own", 0, r#""kill": "broker-1""#, &[]),
    ("Start with three brokers and a controller", 0, "^seed ", &[]),
    ("Run a lab sheet on the cluster of its compose file", 0, "Created topic orders", &[]),
    ("Mark a folder of students' files, and write a spreadsheet", 1, "0 of 24 solved", &["marks.csv"]),
    ("Count only the chapters that you have assigned", 1, "0 of 2 solved", &[]),
    ("Grade a session that was saved with `save homework.json`", 0, "kill-broker-1: solved", &[]),
    ("Validate a scenario with all its variants", 0, "1 file valid; nothing was run", &[]),
    ("Check a history that `run --edn` or Jepsen wrote", 3, "duplicate", &[]),
    ("Accept duplicates", 0, "duplicate .* allowed", &[]),
    ("Answer three questions, and get my-scenario.json", 0, "Wrote", &["my-scenario.json"]),
    ("Give the answers as options", 0, "Wrote", &["outage.json"]),
    ("Convert a compose file", 0, "cluster.json", &["cluster.json"]),
    ("Print the schema for an editor", 0, r#"^\{ "\$schema""#, &[]),
    ("Print the reference of all keys", 0, "^# The scenario format", &[]),
    ("Search for a failure for ten minutes", 1, "highwater run mine.json --seed 1", &[]),
    ("Repeat a run that `run --record run.rec` wrote", 3, "the same failure", &[]),
    ("Generate the ID that `storage format` needs", 0, "^[A-Za-z0-9_-]{22}$", &[]),
    ("Print a new ID", 0, "^[A-Za-z0-9_-]{22}$", &[]),
    ("Format the only controller of a new cluster", 0, "Formatted", &["data/meta.properties"]),
    ("See whether a node is formatted", 0, "MkU3OEVBNTcwNTJENDM2Qg", &[]),
    ("Print the records of a segment", 0, "payload: shop-0", &[]),
    ("Print the manual page", 0, r"\.TH ", &[]),
    ("Print the same reference as Markdown", 0, "^# Commands and options", &[]),
    ("Print the script for bash", 0, "complete .* highwater", &[]),
];

/// These run after `my-scenario.json` has been replaced by one that fails.
const AFTER_FAILURE: &[Claim] =
    &[("Reduce the run of a seed that failed", 0, "highwater run small.json", &["small.json"])];

/// These take a second or more each, and so are left to a full sweep.
#[rustfmt::skip]
const LONG: &[Claim] = &[
    ("Run a first lab", 0, "kill broker-1 .* PASS", &[]),
    ("Write the run as a page", 0, "PASS", &["run.html"]),
    ("Write two labs to one file for a class", 0, "class.html", &["class.html"]),
    ("Show the run of one fault", 1, "kill broker-1", &[]),
    ("Reduce a recorded run", 0, "highwater run ", &[]),
    ("Write it to one file for a class", 0, "course.html", &["course.html"]),
    ("Audit the cluster of a compose file", 1, "FAIL: ", &[]),
    ("Accept one risk, and allow outages of a minute", 1, "payments has only 2 replicas", &[]),
    ("Compare acks=1 and acks=all on three replicas", 0, " 1 1 3 no .* all 2 3 no .* 20 runs", &[]),
    ("Run a lab with a hundred seeds", 0, "100 runs passed", &[]),
    ("Try every plan of one fault, and allow no loss", 3, "is lost does not survive 1 fault", &[]),
    ("Write a report and pages in CI", 1, "200", &["report.xml", "pages/index.html"]),
    ("Run all scenarios of a folder, and allow no loss", 3, "lost", &["report.xml"]),
    ("Run twenty random scenarios, and keep their files", 0, "20 scenarios passed", &["generated/explore-20.json"]),
];

/// This long one runs last, when the folder has only one cluster.
const ONE_CLUSTER: &[Claim] =
    &[("Find the cluster in this folder, and audit it", 1, "payments has only 2 replicas", &[])];

/// Each runs until it is killed, and prints a line with this pattern.
const SERVERS: [(&str, &str); 5] = [
    ("Open the course", "^Open http://"),
    ("Serve all labs and free play", "^Open http://"),
    ("Open your own scenario, at a fixed port", "^Open http://"),
    ("Start three brokers, the first at localhost:9092", "^broker-3 .*localhost:"),
    ("Start a cluster for a test, on free ports", r#"^\{.*"bootstrap"#),
];

const CLUSTER: &str = "Create a topic, and serve the live page";
const EVENTS: &str = "Follow elections, rebalances and faults";

/// These go to the cluster, in this order. The last column is a `ctl` command that undoes the example.
#[rustfmt::skip]
const ON_CLUSTER: &[(&str, &str, &str)] = &[
    ("List the topics of a real cluster", "orders", ""),
    ("Read a running cluster", "cluster.json", ""),
    ("See which nodes run", r"broker-3 \S+ running", ""),
    ("Inspect another cluster", r"broker-3 \S+ running", ""),
    ("Print the state of the cluster at port 9092", r#"^\{.*"orders"#, ""),
    ("Look for lost and duplicated messages", "PASS", ""),
    ("Also require an invoice for each order", "PASS", ""),
    ("Freeze a broker; its connections stay open", r"broker-2 \S+ paused", ""),
    ("Let it continue", r"broker-2 \S+ running", ""),
    ("Pause a broker", "broker-1", "resume broker-1"),
    ("Read steps from standard input", "broker-3", "resume broker-3"),
    ("Isolate a broker", r"broker-1 \| broker-2 cut .*broker-1 \| controller-101 cut", "heal"),
    ("Cut only its link to the controller", r"^[^|]*broker-1 \| controller-101 cut$", ""),
    ("Delay the link between two brokers", r"broker-1 \| broker-2 200 ms slower", ""),
    ("Restore all links", "^[^|]*$", ""),
    ("Let a broker hand over its leadership and exit", r"broker-1 \S+ down", ""),
    ("Start a broker with the files that it had", r"broker-1 \S+ running", ""),
    ("Kill a broker of the cluster at port 9092", r"broker-1 \S+ down", "start broker-1"),
    ("Cut the power of a broker", r"broker-1 \S+ down", "start broker-1"),
    ("Kill two brokers", r"broker-1 \S+ down broker-2 \S+ down", ""),
];

const COMPOSE: &str = "services:\n  kafka:\n    image: apache/kafka:4.0.0\n";
const SHEET: &str = "```sh\nkafka-topics --bootstrap-server localhost:9092 --create --topic orders\n```\n";
const NODE: &str = "process.roles=controller\nnode.id=1\nlog.dirs=data\nlisteners=CONTROLLER://localhost:9093\n\
                    controller.listener.names=CONTROLLER\ncontroller.quorum.bootstrap.servers=localhost:9093\n";
const HOMEWORK: &str =
    "wait 10s\ndocker kill broker-1\nwait 30s\ndocker start broker-1\nwait 20s\nsave homework.json\n";
const SEGMENT: &str = "00000000000000000000.log";

/// Returns the arguments of each example, by its sentence.
fn examples(project: &Project) -> BTreeMap<String, Vec<String>> {
    let help = project.highwater("--help").stdout + &project.highwater("man --markdown").stdout;
    let example = regex(r"(?m)^ *# (.+)\n *highwater (.+)$");
    example
        .captures_iter(&help)
        .map(|found| (found[1].to_owned(), shlex::split(&found[2]).unwrap()))
        .collect()
}

fn folder_with_inputs() -> Project {
    let project = Project::with(&[
        ("mine.json", expects_leader(2)),
        ("orders.json", crate::sweep_of_plans::orders()),
        ("scenarios/loss.json", loses_ten_messages()),
    ]);
    project.write("docker-compose.yml", COMPOSE);
    project.write("lab.md", SHEET);
    project.write("submissions/a.json", crate::grade::HAND_IN);
    project.write("node.properties", NODE);
    project.write("server.properties", NODE);
    project.write("kafka.yaml", &read("examples/kafka.yaml"));
    project.write("history.edn", &read("highwater/tests/data/histories/duplicate.edn"));

    with_input(&project, &["shell", "kill-broker-1", "--seed", "1"], HOMEWORK).assert(0, &[]);
    project
        .highwater("run scenarios/loss.json --seed 1 --fail-on-loss --record run.rec --keep-disks disks")
        .assert(3, &[]);
    let segment = format!("disks/broker-1/var/lib/kafka/data/orders-0/{SEGMENT}");
    std::fs::copy(project.path(&segment), project.path(SEGMENT)).unwrap();
    std::fs::remove_dir_all(project.path("disks")).unwrap();
    project
}

/// A cluster keeps its files and its address in the temporary directory, which is the test's own.
fn command(project: &Project, words: &[impl AsRef<str>]) -> Command {
    let mut command = project.command(words.iter().map(AsRef::as_ref));
    command.env("TMPDIR", project.path(""));
    command
}

fn with_input(project: &Project, words: &[impl AsRef<str>], input: &str) -> Printed {
    project.write("input", input);
    let stdin = std::fs::File::open(project.path("input")).unwrap();
    command(project, words).stdin(stdin).output().unwrap().into()
}

/// Describes how the output differs from the claim, if it does.
fn mismatch(project: &Project, (sentence, code, pattern, files): Claim, printed: &Printed) -> Option<String> {
    let has_files = files.iter().all(|file| project.path(file).is_file());
    let holds = printed.code == code && has_files && regex(pattern).is_match(&printed.text());
    (!holds).then(|| {
        format!(
            "{sentence}: expected {code}, /{pattern}/ and {files:?}; found {}, {}",
            printed.code,
            printed.text()
        )
    })
}

/// A command that runs until the test ends.
struct Background {
    process: Child,
    output: BufReader<ChildStdout>,
}

impl Background {
    fn start(project: &Project, words: &[String]) -> Background {
        let mut process =
            command(project, words).stdin(Stdio::null()).stdout(Stdio::piped()).spawn().unwrap();
        let output = BufReader::new(process.stdout.take().unwrap());
        Background { process, output }
    }

    /// Returns all output up to the first line with a pattern.
    fn until(&mut self, pattern: &str) -> String {
        let wanted = regex(pattern);
        let mut text = String::new();
        for line in (&mut self.output).lines().map(Result::unwrap) {
            text += &format!("{line}\n");
            if wanted.is_match(&line) {
                return text;
            }
        }
        panic!("the command has ended without /{pattern}/:\n{text}");
    }
}

impl Drop for Background {
    fn drop(&mut self) {
        self.process.kill().ok();
        self.process.wait().ok();
    }
}

/// Sends an example to a port of the test's own, whichever it names or implies.
fn at_port(words: &[String], port: &str) -> Vec<String> {
    let mut words = words.to_vec();
    if let Some(option) = words.iter().position(|word| word == "--bootstrap-server") {
        words[option + 1] = format!("localhost:{port}");
    } else if let Some(option) = words.iter().position(|word| word == "--port") {
        words[option + 1] = port.to_owned();
    } else {
        words.splice(1..1, ["--port".to_owned(), port.to_owned()]);
    }
    words
}

#[test]
fn every_example_has_a_claim() {
    let mut claimed: Vec<&str> =
        [QUICK, AFTER_FAILURE, LONG, ONE_CLUSTER].concat().iter().map(|claim| claim.0).collect();
    claimed.extend(SERVERS.map(|server| server.0));
    claimed.extend(ON_CLUSTER.iter().map(|claim| claim.0));
    claimed.extend(NEEDS_OUTSIDE);
    claimed.extend([CLUSTER, EVENTS]);

    let mut unclaimed = examples(&Project::with(&[]));
    claimed.retain(|sentence| unclaimed.remove(*sentence).is_none());
    assert!(
        claimed.is_empty() && unclaimed.is_empty(),
        "not in the help: {claimed:?}; not tested: {unclaimed:?}"
    );
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn each_example_does_what_it_says() {
    let project = folder_with_inputs();
    let examples = examples(&project);
    let check = |claim: &Claim| mismatch(&project, *claim, &with_input(&project, &examples[claim.0], ""));

    let mut wrong: Vec<String> = QUICK.iter().filter_map(check).collect();
    project.write("my-scenario.json", &project.read("mine.json"));
    wrong.extend(AFTER_FAILURE.iter().filter_map(check));
    wrong.extend(sweeps::size(&[][..], LONG).iter().filter_map(check));

    for other in ["node.properties", "server.properties", "docker-compose.yml"] {
        std::fs::remove_file(project.path(other)).unwrap();
    }
    wrong.extend(sweeps::size(&[][..], ONE_CLUSTER).iter().filter_map(check));
    assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn each_server_of_the_examples_starts() {
    let project = Project::with(&[("my-scenario.json", expects_leader(1))]);
    let examples = examples(&project);
    for (sentence, pattern) in SERVERS {
        Background::start(&project, &at_port(&examples[sentence], "0")).until(pattern);
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn each_example_for_a_running_cluster_does_what_it_says() {
    let project = Project::with(&[]);
    let examples = examples(&project);

    // Without `--fast`, each broker that was killed would wait for its old session to expire.
    let more = ["--fast", "--topic", "invoices:1:3"].map(String::from);
    let mut cluster = Background::start(&project, &[&at_port(&examples[CLUSTER], "0")[..], &more].concat());
    let nodes = cluster.until("^ready in ");
    let port = nodes.split_whitespace().find_map(|word| word.strip_prefix("localhost:")).unwrap();
    let mut events = Background::start(&project, &at_port(&examples[EVENTS], port));

    for topic in ["orders", "invoices"] {
        let line = format!(
            "kafka-console-producer --bootstrap-server localhost:{port} --topic {topic} --reader-property parse.key=true"
        );
        with_input(&project, &Vec::from_iter(line.split(' ')), "1\tbook\n").assert(0, &[]);
    }

    let mut wrong = Vec::new();
    for &(sentence, pattern, undo) in ON_CLUSTER {
        let printed = with_input(&project, &at_port(&examples[sentence], port), r#"{"pause": "broker-3"}"#);
        wrong.extend(mismatch(&project, (sentence, 0, pattern, &[]), &printed));
        if !undo.is_empty() {
            let line = format!("ctl --port {port} {undo}");
            with_input(&project, &Vec::from_iter(line.split(' ')), "").assert(0, &[]);
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));

    drop(cluster);
    events.until("broker-1");
}
