//! End-to-end tests of `highwater storage` and `highwater broker`, and of the `kafka-*` commands against such a node.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::process::{Child, Command, Output, Stdio};

use tempfile::TempDir;

/// The settings of Apache Kafka 4's `config/server.properties`, but for the ports and the directory.
const KAFKAS_SETTINGS: &str = "\
process.roles=broker,controller
node.id=1
controller.quorum.bootstrap.servers=localhost:{controller}
listeners=PLAINTEXT://:{broker},CONTROLLER://:{controller}
inter.broker.listener.name=PLAINTEXT
advertised.listeners=PLAINTEXT://localhost:{broker},CONTROLLER://localhost:{controller}
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_SSL:SASL_SSL
num.network.threads=3
socket.send.buffer.bytes=102400
offsets.topic.replication.factor=1
share.coordinator.state.topic.replication.factor=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
log.retention.hours=168
";

/// A node in a directory of its own.
struct Node {
    home: TempDir,
    ports: [u16; 2],
    process: Option<Child>,
}

impl Node {
    fn new() -> Node {
        let free = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let ports = free.map(|listener| listener.local_addr().unwrap().port());
        Node { home: tempfile::tempdir().unwrap(), ports, process: None }
    }

    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_highwater"));
        command.args(line.split(' ')).current_dir(self.home.path()).env("NO_COLOR", "1");
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command
    }

    fn run(&self, line: &str, stdin: &str) -> Output {
        let mut child = self.command(line).spawn().unwrap();
        child.stdin.take().unwrap().write_all(stdin.as_bytes()).unwrap();
        let output = child.wait_with_output().unwrap();
        assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
        output
    }

    fn kafka(&self, line: &str, stdin: &str) -> Vec<u8> {
        self.run(&format!("kafka-{line} --bootstrap-server localhost:{}", self.ports[0]), stdin).stdout
    }

    /// Formats what is new in `log_dirs`, and starts the node.
    fn start(&mut self, log_dirs: &str) {
        let [broker, controller] = self.ports.map(|port| port.to_string());
        let settings = KAFKAS_SETTINGS.replace("{broker}", &broker).replace("{controller}", &controller);
        let quick = "offsets.topic.num.partitions=1\ngroup.initial.rebalance.delay.ms=0";
        std::fs::write(self.home.path().join("p"), format!("{settings}{quick}\nlog.dirs={log_dirs}\n"))
            .unwrap();
        self.run("storage format -t q1Sh-9_ISia_zwGINzRvyQ --standalone --ignore-formatted -c p", "");
        let process = self.process.insert(self.command("broker --config p").spawn().unwrap());
        let mut lines = BufReader::new(process.stdout.take().unwrap()).lines();
        if !lines.any(|line| line.unwrap().starts_with("ready")) {
            panic!("{}", std::io::read_to_string(process.stderr.take().unwrap()).unwrap());
        }
    }

    /// Stops the node with SIGTERM, and returns its log.
    fn stop(&mut self) -> String {
        let process = self.process.take().unwrap();
        let stop = format!("kill -TERM {}", process.id());
        assert!(Command::new("sh").args(["-c", &stop]).status().unwrap().success());
        let output = process.wait_with_output().unwrap();
        let log = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(0), "{log}");
        log
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        if let Some(mut process) = self.process.take() {
            process.kill().ok();
            process.wait().ok();
        }
    }
}

#[test]
fn node_with_kafkas_own_settings_keeps_its_data_when_a_directory_is_added() {
    let mut node = Node::new();
    node.start("a");
    // A pipe can be read only once, and one that merely has the name of the topic must not be opened.
    assert!(Command::new("mkfifo").arg(node.home.path().join("orders")).status().unwrap().success());
    node.kafka("topics --create --topic orders --command-config /dev/stdin", "client.id=admin\n");
    node.kafka("console-producer --topic orders", "one\n");
    node.kafka("configs --alter --group g --add-config consumer.session.timeout.ms=50000", "");
    let log = node.stop();
    assert!(
        log.contains("warning: share.coordinator.state.topic.replication.factor=1 has no effect"),
        "{log}"
    );
    assert!(log.contains("add --insecure-listen to listen on all addresses"), "{log}");

    node.start("a,b");
    let consume = "console-consumer --from-beginning --max-messages 1 --timeout-ms 60000";
    assert_eq!(node.kafka(&format!("{consume} --topic orders --group g"), ""), b"one\n");
    let settings = String::from_utf8(node.kafka("configs --describe --group g", "")).unwrap();
    assert!(settings.contains("consumer.session.timeout.ms=50000 "), "{settings}");
    // The group's record has -1 for a null string.
    let binary = node.kafka(&format!("{consume} --topic __consumer_offsets --partition 0"), "");
    assert!(binary.windows(2).any(|pair| pair == [0xff, 0xff]), "{binary:x?}");
    node.stop();
}
