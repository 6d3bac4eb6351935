//! Tests with files from real courses: every scenario runs, and every setting appears in the scenario or its
//! comments.

use std::path::Path;

use account::Verdict;
use import::{Imported, Options, Source};
use sim::runner::{self, Setup};

fn import(sources: &[Source<'_>], others: &[Source<'_>]) -> Result<Imported, import::ImportError> {
    import::import(sources, &Options { files: &others.to_vec(), profiles: &[], cluster: None })
}

fn read(names: &[&str]) -> (String, Result<Imported, import::ImportError>) {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/files");
    let text =
        |name: &&str| std::fs::read_to_string(folder.join(name)).unwrap_or_else(|e| panic!("{name}: {e}"));
    let texts: Vec<String> = names.iter().map(text).collect();
    let sources: Vec<Source<'_>> =
        names.iter().zip(&texts).map(|(name, text)| Source { name, text }).collect();
    (texts.concat(), import(&sources, &[]))
}

/// Imports the files, runs the scenario and returns its text.
fn import_and_run(names: &[&str]) -> String {
    let (texts, imported) = read(names);
    let scenario = imported.unwrap_or_else(|e| panic!("{e}")).scenario;
    let scenario_file =
        scenario::parse(Path::new("imported.json"), scenario.clone()).expect("the imported scenario parses");
    let scenario_file = scenario_file.variant(None).expect("the default variant exists");
    let report = runner::run(&scenario_file, &Setup::of_seed(1)).expect("the imported scenario runs").report;
    assert_eq!(report.verdict, Verdict::Pass, "{names:?}: {:?}", report.reason);
    for word in texts.lines().filter(|line| !line.trim().starts_with('#')).flat_map(|line| {
        line.split(|c: char| !c.is_ascii_alphanumeric() && c != '_').filter(|word| word.starts_with("KAFKA_"))
    }) {
        let setting = word
            .trim_start_matches("KAFKA_CFG_")
            .trim_start_matches("KAFKA_")
            .to_lowercase()
            .replace('_', ".");
        let carried = ["node.id", "broker.id", "process.roles", "broker.rack", "create.topics", "tag"];
        let reported =
            scenario.contains(word) || scenario.contains(&setting) || carried.contains(&setting.as_str());
        assert!(reported, "{names:?}: {word} was dropped silently:\n{scenario}");
    }
    scenario
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn compose_files_of_all_images_are_imported() {
    assert!(import_and_run(&["apache-one.yml"]).contains("\"controllers\": \"combined\""));
    assert!(
        import_and_run(&["apache-combined.yml"])
            .contains("broker-3 is kafka-3, originally at kafka-3:19092 and localhost:49092")
    );
    let confluent = import_and_run(&["confluent-zookeeper.yml"]);
    assert!(
        confluent.contains(r#""name": "my-topic-2", "partitions": 1, "replication_factor": 1, "config""#)
    );
    assert!(!confluent.contains("localhost:9999"), "9999 is the JMX port");
    assert!(import_and_run(&["bitnami.yml"]).contains("\"brokers\": [0, 1]"));
    assert!(import_and_run(&["wurstmeister.yml"]).contains("\"brokers\": [1001, 1002, 1003]"));
    assert!(import_and_run(&["strimzi.yml"]).contains("\"num.partitions\": 3"));
    let separate = import_and_run(&["confluent-controllers.yml"]);
    assert!(separate.contains("\"controllers\": [1, 2, 3]") && separate.contains("\"5\": { \"rack\": \"b\""));
    let odd = import_and_run(&["own-build.yml"]);
    assert!(
        odd.contains("did you mean \"num.partitions\"?")
            && odd.contains("it needs 3 brokers and the cluster has 1")
    );
}

/// `docker compose -f base.yml -f brokers.yml -f topics.yml`, as in courses that split a large file.
#[test]
fn multiple_compose_files_are_merged() {
    let whole = import_and_run(&["course-base.yml", "course-brokers.yml", "course-topics.yml"]);
    assert!(
        whole.contains("broker-2 is kafka-broker-2, originally at kafka-broker-2:9092 and localhost:29092")
    );
    assert!(whole.contains(r#"{ "name": "orders", "partitions": 3, "replication_factor": 3 }"#), "{whole}");
    assert!(whole.contains(r#""name": "bills""#) && whole.contains("./create-topics.sh"), "{whole}");
    assert!(whole.contains("this script was not read"), "{whole}");
    let alone = read(&["course-base.yml"]).1.expect_err("the import fails").to_string();
    assert!(alone.contains("no Kafka server found"), "{alone}");
    assert!(import_and_run(&["own-image.yml"]).contains(r#""name": "test", "partitions": 1"#));
}

#[test]
fn properties_files_are_imported() {
    let lab = import_and_run(&["server-0.properties", "server-1.properties", "server-2.properties"]);
    assert!(lab.contains("\"brokers\": [0, 1, 2]") && lab.contains("originally at localhost:9094"));
    assert!(
        import_and_run(&["kraft.properties"])
            .contains("\"controller.quorum.bootstrap.servers\": \"broker-1:9093\"")
    );
    // A copied file whose id was not changed.
    let scenario =
        read(&["server-0.properties", "server-0.properties"]).1.expect("the import succeeds").scenario;
    assert!(scenario.contains("another server has the id 0"), "{scenario}");
}

#[test]
fn import_errors_have_a_location_and_help() {
    let import_error = |name: &str, text: &str| {
        import(&[Source { name, text }], &[]).expect_err("the import fails").to_string()
    };
    for (name, text, expected) in [
        ("a.yml", "services:\n  a: [1\n  b: 2\n", "error: a.yml:3:"),
        ("a.yml", "include:\n  - b.yml\nservices: {}\n", "error: a.yml:2: b.yml was not read: no such file"),
        ("a.yml", "services:\n  k:\n    extends:\n      file: b.yml\n", "error: a.yml:4: b.yml was not read"),
        ("a.yml", "services:\n  db:\n    image: postgres\n", "error: a.yml: no Kafka server found"),
        (
            "a.yml",
            "apiVersion: kafka.strimzi.io/v1\nkind: Kafka\n",
            "error: a.yml:1: this Kafka has no KafkaNodePool",
        ),
        ("a.yml", "", "error: a.yml: the input is empty"),
        ("c.properties", "bootstrap.servers=a:1\n", "error: c.properties: no Kafka server settings found"),
        (
            "c.properties",
            "node.id=1\nlog.dirs=C:\\users\n",
            "error: c.properties:2: `\\u` must be followed by",
        ),
        (
            "c.properties",
            "node.id=1\nprocess.roles=controller\n",
            "error: c.properties: found controllers but no broker",
        ),
    ] {
        let reported = import_error(name, text);
        assert!(reported.starts_with(expected) && reported.contains("= help: "), "{reported}");
    }
}

/// `env_file`, and a service that extends one of another file.
#[test]
fn referenced_files_are_read() {
    let text = "services:\n  k:\n    extends: { file: common.yml, service: kafka }\n    env_file: [a.env, { path: b.env }]\n    \
                environment:\n      KAFKA_NUM_PARTITIONS: 5\n";
    let whole = Source { name: "a.yml", text };
    let common = "services:\n  kafka:\n    image: apache/kafka\n    environment: [KAFKA_NODE_ID=7]\n";
    let others = [
        Source { name: "common.yml", text: common },
        Source { name: "a.env", text: "KAFKA_NUM_PARTITIONS=2\nKAFKA_LOG_RETENTION_MS=60000\n" },
    ];
    let scenario = import(&[whole], &others).expect("the import succeeds").scenario;
    for part in [
        "\"brokers\": [7]",
        "\"num.partitions\": 5",
        "\"log.retention.ms\": 60000",
        "b.env: this file was not read",
    ] {
        assert!(scenario.contains(part), "{part}: {scenario}");
    }
    let alone = import(&[whole], &others[1..]).expect_err("the import fails").to_string();
    assert!(alone.contains("a.yml:3: common.yml was not read"), "{alone}");
}

/// Text from a file cannot break out of the comment that quotes it.
#[test]
fn a_value_stays_inside_its_comment() {
    let text =
        "services:\n  k:\n    image: apache/kafka\n    environment:\n      KAFKA_X: \"1\\n} ] \\\" x\"\n";
    let scenario = import(&[Source { name: "a\n{.yml", text }], &[]).expect("the import succeeds").scenario;
    assert!(scenario.contains("KAFKA_X"), "{scenario}");
}
