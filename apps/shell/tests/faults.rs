//! The commands that act on the cluster either do what the real ones do, or are refused.

use std::path::Path;

use serde_json::json;
use shell::Shell;

const COMPOSE_FILE: &str = "cat > docker-compose.yml <<'END'
x-node: &node
  KAFKA_PROCESS_ROLES: broker
  KAFKA_CONTROLLER_QUORUM_VOTERS: 9@ctl:9093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_LISTENERS: PLAINTEXT://:19092
  KAFKA_LOG_DIRS: /srv/logs
  KAFKA_LOG_RETENTION_HOURS: 5
  KAFKA_BROKER_SESSION_TIMEOUT_MS: 6000
services:
  ctl:
    image: apache/kafka:4.1.0
    volumes: ['meta:/srv/logs']
    environment: {<<: *node, KAFKA_NODE_ID: 9, KAFKA_PROCESS_ROLES: controller, KAFKA_LISTENERS: 'CONTROLLER://:9093'}
  kafka1:
    image: apache/kafka:4.1.0
    container_name: kafka1
    depends_on: [ctl]
    volumes: ['one:/srv/logs']
    environment: {<<: *node, KAFKA_NODE_ID: 1}
  kafka2:
    image: apache/kafka:4.1.0
    container_name: kafka2
    environment: {<<: *node, KAFKA_NODE_ID: 2}
  kafka-exporter:
    image: danielqsj/kafka-exporter
volumes: {meta: {}, one: {}}
END";

const TOPICS: &str = "kafka-topics --bootstrap-server kafka1:19092";

/// Types each line and checks that its output contains a text, or lacks it if the text begins with `!`.
#[track_caller]
fn check(shell: &mut Shell, lines: &[(&str, &str)]) {
    for (line, expected) in lines {
        let printed = shell.line(line).text;
        let holds =
            expected.strip_prefix('!').map_or(printed.contains(expected), |text| !printed.contains(text));
        assert!(holds, "{line}\nexpected: {expected}\nprinted:\n{printed}");
    }
}

/// Checks that the saved session passes, with the digest that `save` reports.
#[track_caller]
fn assert_replays(shell: &mut Shell) {
    let reply = shell.line("save lab.json");
    let (name, text) = reply.files.into_iter().next().unwrap_or_else(|| panic!("{}", reply.text));
    let file = scenario::parse(Path::new(&name), text).unwrap_or_else(|error| panic!("{error}"));
    let scenario = file.variant(None).expect("the session is valid");
    let outcome = sim::runner::run(&scenario, &sim::runner::Setup::of_seed(7)).expect("the session runs");
    assert_eq!(outcome.report.verdict, account::Verdict::Pass, "{:?}", outcome.report.reason);
    assert!(reply.text.contains(&outcome.trail.end), "{}", reply.text);
}

fn with_compose_file() -> Shell {
    let mut shell = Shell::new(None, 7);
    shell.line(COMPOSE_FILE);
    shell
}

#[test]
fn only_the_compose_file_names_containers() {
    check(
        &mut with_compose_file(),
        &[
            ("docker compose up -d", " Container kafka2  Started"),
            ("docker stop kafka-exporter", "kafka-exporter is not part of this lab"),
            ("docker logs kafka-exporter", "!Kafka Server started"),
            ("docker kill kafka", "No such container: kafka"),
            ("docker kill broker-1", "No such container: broker-1"),
            ("docker ps --format '{{.Names}}' | xargs", "lab-ctl-1 kafka1 kafka2\n"),
            ("docker ps --format '{{.Size}}'", "'{{.Size}}' is not supported"),
            ("docker kill $(docker ps -q --filter name=kafka2)", "after 6 s"),
            ("docker ps --filter status=exited --format '{{.Names}} {{.Status}}'", "kafka2 Exited (137)\n"),
            ("docker exec kafka2 ls", "help: docker start kafka2"),
            ("docker run --rm apache/kafka /opt/kafka/bin/kafka-storage.sh random-uuid | wc -c", "23\n"),
            ("bash -c 'docker exec -it kafka1 bash'", "an interactive shell in a script is not supported"),
            ("kafka-topics --bootstrap-server kafka1:9092 --list", "kafka1 listens on 19092"),
            ("mkdir app; cd app; echo 'services: {web: {image: nginx}}' > compose.yml", ""),
            ("docker compose down", "belongs to another one"),
            ("docker compose build", "belongs to another one"),
            ("status", "(kafka1) up  broker-2 (kafka2) down"),
        ],
    );
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn data_survives_only_in_a_volume() {
    let mut shell = with_compose_file();
    check(
        &mut shell,
        &[
            ("docker compose up -d kafka1", "!Container kafka2"),
            (&format!("{TOPICS} --create --topic t --replication-factor 2"), "only 1 broker(s)"),
            ("docker compose up -d --wait", " Container kafka1  Running"),
            (&format!("{TOPICS} --create --topic t --replica-assignment 1:2"), "Created topic t."),
            ("echo x | kafka-console-producer --bootstrap-server kafka1:19092 --topic t", "!ERROR"),
            ("docker exec kafka1 cat /srv/logs/t-0/leader-epoch-checkpoint", "0\n1\n0 0\n"),
            ("docker exec kafka1 rm -rf /srv/logs/t-0", "not supported"),
            ("docker compose rm -f kafka2", "it is running"),
            ("docker compose rm -sf kafka2", " Container kafka2  Removed"),
            (&format!("{TOPICS} --describe --topic t"), "Isr: 1\t"),
            ("docker volume rm course_one", "volume is in use"),
            ("docker compose down; docker compose up -d --wait", "Started"),
            ("wait 5s", ""),
            ("kafka-get-offsets --bootstrap-server kafka2:19092 --topic t", "t:0:1"),
        ],
    );
    assert_replays(&mut shell);
    check(
        &mut shell,
        &[("docker compose down -v; docker compose up -d", "Started"), ("status", "no topics yet")],
    );
}

#[test]
fn up_applies_an_edited_compose_file() {
    let describe =
        "kafka-configs --bootstrap-server kafka1:19092 --describe --all --broker 1 | grep retention.hours";
    let mut shell = with_compose_file();
    check(
        &mut shell,
        &[
            ("docker compose up -d", "Started"),
            ("sed -i 's/HOURS: 5/HOURS: 6/' docker-compose.yml; docker restart kafka1; sleep 5", "kafka1"),
            (describe, "log.retention.hours=5 "),
            ("docker compose up -d --wait", "kafka2 has no volume"),
            (describe, "log.retention.hours=6 "),
        ],
    );
    assert_replays(&mut shell);
}

#[test]
fn docker_run_follows_the_variables() {
    check(
        &mut Shell::new(None, 7),
        &[
            (
                "docker run -d --name solo -e KAFKA_NODE_ID=1 -e KAFKA_PROCESS_ROLES=broker,controller \
                 -e KAFKA_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093 -e KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER \
                 -e KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9093 -e KAFKA_NUM_PARTITIONS=6 apache/kafka",
                "!error",
            ),
            ("docker exec solo kafka-topics --bootstrap-server localhost:9092 --create --topic t", "Created"),
            (
                "docker exec solo kafka-topics --bootstrap-server localhost:9092 --describe",
                "PartitionCount: 6",
            ),
            ("docker run -d --name second apache/kafka", "is not supported"),
            ("docker run -d provectuslabs/kafka-ui", "not supported"),
        ],
    );
}

#[test]
fn signals_have_their_own_effects() {
    let mut shell = Shell::new(None, 7);
    check(
        &mut shell,
        &[
            ("docker compose up -d; kill -0 1003 && echo alive", "alive"),
            ("kill -STOP 1002; status", "broker-2 paused  broker-3 up"),
            (
                "kill -s CONT 1002; docker kill --signal=SIGSTOP broker-1; status",
                "broker-1 paused  broker-2 up",
            ),
            ("docker unpause broker-1", "is not paused"),
            ("kill -USR1 1003", "signal USR1 is not supported"),
            (
                "kill -9 1001 7777 1002; echo $?; status",
                "\n1\n0.0s  broker-1 down  broker-2 down  broker-3 up",
            ),
            ("jps | grep broker", "1003"),
            ("kill -9 1002", "No such process"),
            ("pkill -f 'kafka.Kafka.*broker-3'; status", "broker-3 down  controller-101 up"),
            ("systemctl stop kafka; echo $?", "\n1\n"),
        ],
    );
    assert_replays(&mut shell);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_killed_consumer_stays_in_its_group() {
    let state =
        "kafka-consumer-groups --bootstrap-server localhost:9093 --describe --group g --state | xargs";
    let consumer = "kafka-console-consumer --bootstrap-server broker-2:9092 --topic t --group g \
                    --command-property session.timeout.ms=10000";
    let mut shell = Shell::new(None, 7);
    check(
        &mut shell,
        &[
            (
                "kafka-topics --bootstrap-server localhost:9092 --create --topic t --replica-assignment 2:3",
                "Created",
            ),
            (&format!("{consumer} &"), ""),
            ("sleep 5; kill -9 $!; sleep 2", "!Processed a total"),
            (state, "Stable 1"),
            (&format!("docker exec broker-1 bash -c 'while true; do {consumer}; done' &"), ""),
            ("sleep 15; jps", "ConsoleConsumer"),
            ("docker restart broker-1; sleep 25; jps", "!ConsoleConsumer"),
            (state, "Empty 0"),
        ],
    );
    assert_replays(&mut shell);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_disconnected_broker_leaves_the_isr() {
    let describe = "kafka-topics --describe --zookeeper localhost:2181 --topic t";
    let mut shell = Shell::new(None, 7);
    check(
        &mut shell,
        &[
            (
                "kafka-topics --bootstrap-server localhost:9092 --create --topic t --replica-assignment 1:2:3",
                "Created",
            ),
            ("docker network disconnect net kafka1; docker network disconnect net kafka2", "!Error"),
            ("docker network connect net kafka2; sleep 15", "!Error"),
            (describe, "Isr: 2,3\t"),
            ("docker network connect net kafka1; sleep 20; status", "!not all in sync"),
        ],
    );
    assert_replays(&mut shell);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_server_reads_its_file_at_every_start() {
    let (start, topics) =
        ("kafka-server-start -daemon config/server.properties", "kafka-topics --bootstrap-server :9092");
    let mut shell = Shell::new(None, 7);
    check(
        &mut shell,
        &[
            (&format!("echo colour=red >> config/server.properties; {start}"), "colour has no effect"),
            (start, "broker 0 is already running"),
            ("rm -rf /tmp/kraft-combined-logs", "while it runs is not supported"),
            ("kafka-server-stop; echo num.partitions=x >> config/server.properties", ""),
            (start, "ConfigException"),
            (&format!("echo num.partitions=4 >> config/server.properties; {start}"), "Kafka Server started"),
            (&format!("{topics} --create --topic t; {topics} --describe"), "PartitionCount: 4"),
            ("ls /tmp/kraft-combined-logs", "t-3"),
        ],
    );
    assert_replays(&mut shell);
    check(
        &mut shell,
        &[
            ("kafka-server-stop; rm -r /tmp/kraft-combined-logs && echo removed", "removed"),
            ("ls /tmp/kraft-combined-logs", "No such file"),
            (&format!("{start}; status"), "no topics yet"),
        ],
    );
}

/// The exercise of a public workshop: mirror a cluster to a single machine. Is the mirror identical in all ways
/// that matter? After a netsplit, can readers fail over without disruption? Can writers?
#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_mirror_to_a_single_machine() {
    let cluster = |brokers: u32| json!({ "brokers": brokers, "config": { "offsets.topic.num.partitions": 1, "group.initial.rebalance.delay.ms": 0 } });
    let mut shell =
        Shell::new(Some(json!({ "title": "t", "clusters": { "dc1": cluster(3), "dc2": cluster(1) } })), 7);
    let produce = "kafka-console-producer --topic orders --bootstrap-server";
    let consume =
        "kafka-console-consumer --group billing --from-beginning --timeout-ms 5000 --bootstrap-server";
    let properties = "cat > mm2.properties <<'END'
clusters = dc1, dc2
dc1.bootstrap.servers = localhost:9092
dc2.bootstrap.servers = dc2:9092
dc1->dc2.enabled = true
replication.factor = 1
checkpoints.topic.replication.factor = 1
heartbeats.topic.replication.factor = 1
offset-syncs.topic.replication.factor = 1
offset.storage.replication.factor = 1
status.storage.replication.factor = 1
config.storage.replication.factor = 1
offset.storage.partitions = 1
sync.group.offsets.enabled = true
sync.group.offsets.interval.seconds = 2
emit.checkpoints.interval.seconds = 2
END";
    check(
        &mut shell,
        &[
            (
                "kafka-topics --bootstrap-server dc1:9092 --create --topic orders --replication-factor 3",
                "Created",
            ),
            (&format!("seq 1 50 | {produce} dc1:9092"), "!ERROR"),
            (
                r#"echo '{"version":1,"partitions":[{"topic":"orders","partition":0,"offset":10}]}' > old.json"#,
                "",
            ),
            (
                "kafka-delete-records --bootstrap-server dc1:9092 --offset-json-file old.json",
                "low_watermark: 10",
            ),
            (&format!("{consume} dc1:9092 --topic orders --max-messages 20"), "total of 20 messages"),
            (properties, ""),
            ("connect-mirror-maker mm2.properties > mm2.log &", "[1]"),
            ("wait 20s", ""),
            // It is not identical: the name, the offsets and the number of copies differ.
            ("kafka-get-offsets --bootstrap-server dc1:9092 --topic orders", "orders:0:50"),
            ("kafka-get-offsets --bootstrap-server dc2:9092 --topic dc1.orders", "dc1.orders:0:40"),
            (
                "kafka-topics --bootstrap-server dc2:9092 --describe --topic dc1.orders",
                "ReplicationFactor: 1",
            ),
            // Writes are disrupted: five messages that dc1 acknowledges after the split do not reach dc2.
            ("docker network disconnect wan dc1", "!Error"),
            (&format!("seq 51 55 | docker exec -i dc1-broker-1 {produce} localhost:9092"), "!ERROR"),
            ("wait 10s", ""),
            ("status | grep orders-0 | xargs", " 55 dc2/dc1.orders-0 1 1 1 40\n"),
            // Reads are disrupted: the group had 20 messages left, but its translated offset repeats 19 more.
            (&format!("{consume} dc2:9092 --topic dc1.orders > read.txt"), "total of 39 messages"),
            ("head -1 read.txt; tail -1 read.txt", "12\n50\n"),
            ("docker network connect wan dc1; sleep 60", ""),
            ("kafka-get-offsets --bootstrap-server dc2:9092 --topic dc1.orders", "dc1.orders:0:45"),
            ("kill %1; jobs", "!Running"),
        ],
    );
    assert_replays(&mut shell);
}

#[test]
fn a_client_moves_to_another_cluster() {
    let cluster = json!({ "brokers": 1, "topics": [{ "name": "orders" }] });
    let clients = json!({ "shop": { "producer": { "cluster": "dc1", "topic": "orders", "rate": "5/s" } } });
    let document =
        json!({ "title": "t", "clusters": { "dc1": cluster, "dc2": cluster }, "clients": clients });
    let mut shell = Shell::new(Some(document), 7);
    check(
        &mut shell,
        &[
            ("sleep 1; kafka-get-offsets --bootstrap-server dc2:9092 --topic orders", "orders:0:0"),
            ("docker kill broker-1", "No such container"),
            ("move shop dc3", "there is no cluster dc3"),
            ("move shop dc2; docker kill dc1; sleep 2; jps | xargs", "2001 Kafka dc2-broker-1 2101"),
            ("kafka-get-offsets --bootstrap-server localhost:9093 --topic orders", "!orders:0:0"),
            ("status", "dc2/orders-0"),
        ],
    );
    assert_replays(&mut shell);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn faults_can_be_typed_as_the_page_writes_them() {
    use shell::Act::{
        Cut, CutResponses, Heal, HealLink, Hold, Isolate, Kill, Pause, PowerOff, Release, Resume, Slow,
        Start, Stop, Wipe,
    };
    let (mut typed, mut clicked) = (Shell::new(None, 7), Shell::new(None, 7));
    let of_links =
        [Isolate, Heal, Cut("broker-2".into()), Heal, Slow, HealLink("broker-2".into()), CutResponses, Heal];
    let of_requests = [Hold("BrokerHeartbeat".into()), Release("BrokerHeartbeat".into())];
    let of_processes = [Kill, Start, Pause, Resume, PowerOff, Wipe, Start, Stop];
    for act in of_links.into_iter().chain(of_requests).chain(of_processes) {
        let printed = typed.line(&act.describe("broker-1")).text;
        assert_eq!(typed.status(), 0, "{act:?}: {printed}");
        clicked.act(&act, "broker-1", 0).unwrap();
        typed.line("wait 10s");
        clicked.line("wait 10s");
    }
    assert_eq!(typed.scenario("t"), clicked.scenario("t"));
    assert_replays(&mut typed);
}

#[test]
fn other_lines_of_a_timeline_name_what_works() {
    let mut shell = Shell::new(None, 7);
    check(
        &mut shell,
        &[
            ("kill broker-1, broker-9", "no node or client broker-9"),
            ("start broker-1", "changes nothing"),
            ("cut broker-1 | rest", "off from all others"),
            ("heal all cuts", "heal broker-1"),
            ("restore broker-1", "add a step \"restore\""),
            ("change the clock of broker-1", "add a step \"clock\""),
            ("kill -9 broker-2", "fences"),
            ("echo a,b | cut -d, -f2", "b\n"),
        ],
    );
    assert!(shell::HELP.lines().all(|line| line.len() <= 60));
}

#[test]
fn tools_find_controllers_at_the_addresses_that_users_type() {
    check(
        &mut with_compose_file(),
        &[
            ("docker compose up -d", " Container kafka2  Started"),
            ("docker exec kafka1 kafka-cluster cluster-id -C ctl:9093", "Cluster ID: "),
            ("docker exec kafka1 kafka-cluster cluster-id -C kafka2:19092", "MismatchedEndpointType"),
            ("docker exec kafka1 kafka-cluster cluster-id -C typo:9093", "the controllers are at "),
        ],
    );
    check(
        &mut Shell::new(None, 7),
        &[("kafka-features --bootstrap-controller localhost:9093 describe", "metadata.version")],
    );
}
