//! `highwater audit` on the files of operators: causes, the lines to change, and verdicts on changed clusters.

use std::path::Path;
use std::process::{Command, Output};

use serde_json::{Value, json};

const SOUND: &str = "default.replication.factor: 3, min.insync.replicas: 2";
const CLAIM: &str = "storage: { type: persistent-claim }";

fn highwater(dir: &Path, line: &str) -> Output {
    Command::new(env!("CARGO_BIN_EXE_highwater")).args(line.split(' ')).current_dir(dir).output().unwrap()
}

/// Writes `k.yaml`. The settings are on line 4, and pools and topics follow in order on lines 9, 14 and so on.
fn strimzi(version: &str, config: &str, resources: &[(&str, String)]) -> tempfile::TempDir {
    let mut text = format!(
        "apiVersion: kafka.strimzi.io/v1beta2\nkind: Kafka\nmetadata: {{ name: a }}\n\
         spec: {{ kafka: {{ version: {version}, config: {{ offsets.topic.num.partitions: 6, {config} }} }} }}\n"
    );
    for (index, (kind, spec)) in resources.iter().enumerate() {
        let metadata = format!("metadata: {{ name: r{index}, labels: {{ strimzi.io/cluster: a }} }}");
        text += &format!(
            "---\napiVersion: kafka.strimzi.io/v1beta2\nkind: {kind}\n{metadata}\nspec: {{ {spec} }}\n"
        );
    }
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("k.yaml"), text).unwrap();
    dir
}

fn pool(count: u32, roles: &str, rest: &str) -> (&'static str, String) {
    ("KafkaNodePool", format!("replicas: {count}, roles: [{roles}], {rest}"))
}

fn nodes() -> (&'static str, String) {
    pool(3, "broker, controller", CLAIM)
}

fn in_zone(count: u32, roles: &str, zone: &str) -> (&'static str, String) {
    let rule = format!("{{ key: topology.kubernetes.io/zone, operator: In, values: [{zone}] }}");
    let terms = format!(
        "requiredDuringSchedulingIgnoredDuringExecution: {{ nodeSelectorTerms: [{{ matchExpressions: [{rule}] }}] }}"
    );
    pool(
        count,
        roles,
        &format!("{CLAIM}, template: {{ pod: {{ affinity: {{ nodeAffinity: {{ {terms} }} }} }} }}"),
    )
}

/// Returns the title, the line and the new value of each finding, after checking that its remedy has worked.
#[track_caller]
fn findings(dir: &Path, options: &str) -> Vec<String> {
    let output = highwater(dir, format!("audit k.yaml --max-outage 20s --json {options}").trim());
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    let all = report["findings"].as_array().unwrap();
    assert_eq!(output.status.code(), Some(i32::from(!all.is_empty())), "{report:#}");
    assert!(all.iter().all(|finding| finding["remedy"]["passed"] == true), "{report:#}");
    let line = |it: &Value| {
        format!(
            "{}: line {} to {}",
            it["title"].as_str().unwrap(),
            it["line"],
            it["changes"][0]["new"].as_str().unwrap()
        )
    };
    all.iter().map(line).collect()
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn each_weakness_is_one_finding_at_its_line() {
    let both = "broker, controller";
    let unclean = (
        "KafkaTopic",
        "replicas: 2, config: { min.insync.replicas: 1, unclean.leader.election.enable: true }".to_owned(),
    );
    for (config, resources, expected) in [
        ("min.insync.replicas: 2", vec![nodes()], "default.replication.factor is 1: line 4 to 3"),
        (
            "default.replication.factor: 3, min.insync.replicas: 3",
            vec![nodes()],
            "min.insync.replicas=3 leaves no spare replica: line 4 to 2",
        ),
        (
            "default.replication.factor: 3, transaction.state.log.min.isr: 3",
            vec![nodes()],
            "transaction.state.log.min.isr=3 leaves no spare replica: line 4 to 2",
        ),
        (
            SOUND,
            vec![pool(2, both, CLAIM), pool(1, "broker", CLAIM)],
            "the quorum has only 2 voters: line 9 to 3",
        ),
        ("", vec![pool(1, both, CLAIM)], "the cluster has only 1 broker: line 9 to 3"),
        (
            SOUND,
            vec![pool(3, both, "storage: { type: ephemeral }")],
            "the storage of 3 nodes is ephemeral, and ends with the pod: line 9 to persistent-claim",
        ),
        (
            SOUND,
            vec![in_zone(2, both, "east"), in_zone(1, both, "west")],
            "zone east has 2 of 3 voters: line 9 to three zones with equally many nodes",
        ),
        (
            SOUND,
            vec![
                in_zone(3, "controller", "a, b, c"),
                in_zone(2, "broker", "a"),
                in_zone(2, "broker", "b"),
                in_zone(2, "broker", "c"),
            ],
            "too many replicas of a partition are in one zone: line 4 to the zone of each node",
        ),
        (SOUND, vec![nodes(), unclean], "topic r1 has unclean.leader.election.enable=true: line 14 to false"),
    ] {
        assert_eq!(findings(strimzi("4.1.0", config, &resources).path(), ""), [expected]);
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn racks_from_a_variable_fail_like_zones() {
    let in_rack = |count: u32, rack: &str| {
        let template =
            format!("template: {{ kafkaContainer: {{ env: [{{ name: RACK, value: {rack} }}] }} }}");
        pool(count, "broker, controller", &format!("{CLAIM}, {template}"))
    };
    let version_and_rack = "4.1.0, rack: { type: environment-variable, envVarName: RACK }";
    let dir = strimzi(version_and_rack, SOUND, &[in_rack(2, "east"), in_rack(1, "west")]);
    assert_eq!(
        findings(dir.path(), ""),
        ["zone east has 2 of 3 voters: line 9 to three zones with equally many nodes"]
    );
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_finding_does_not_give_the_cause_of_another_as_its_reason() {
    let single = "offsets.topic.replication.factor: 1, transaction.state.log.replication.factor: 1, \
                  transaction.state.log.min.isr: 1";
    let dir = strimzi("4.1.0", &format!("{SOUND}, {single}"), &[nodes()]);
    let printed = String::from_utf8(highwater(dir.path(), "audit k.yaml --max-outage 20s").stdout).unwrap();
    let finding = |title: &str| printed.split("\n\n").find(|part| part.contains(title)).expect(&printed);
    assert!(
        finding("cause: offsets.topic.replication.factor is 1").contains("what:  __consumer_offsets-"),
        "{printed}"
    );
    assert!(
        !finding("cause: transaction.state.log.replication.factor is 1").contains("offsets"),
        "{printed}"
    );
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn many_topics_with_one_cause_are_one_result_in_sarif() {
    let topics = (0..20).map(|_| ("KafkaTopic", "partitions: 1, replicas: 1".to_owned()));
    let dir = strimzi("4.1.0", SOUND, &[nodes()].into_iter().chain(topics).collect::<Vec<_>>());
    assert_eq!(findings(dir.path(), "--sarif a.sarif"), ["20 topics have only 1 replica: line 14 to 3"]);
    let sarif: Value = serde_json::from_slice(&std::fs::read(dir.path().join("a.sarif")).unwrap()).unwrap();
    let results = sarif["runs"][0]["results"].as_array().unwrap();
    let expected = json!({ "artifactLocation": { "uri": "k.yaml" }, "region": { "startLine": 14 } });
    assert_eq!((results.len(), &results[0]["locations"][0]["physicalLocation"]), (1, &expected));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn probes_can_be_skipped() {
    let dir = strimzi(
        "4.1.0",
        "transaction.state.log.min.isr: 3",
        &[nodes(), ("KafkaTopic", "replicas: 3".to_owned())],
    );
    assert_eq!(findings(dir.path(), "--skip transactions,auto-created-topics"), [""; 0]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_version_decides_whose_minimum_counts() {
    let dir = tempfile::tempdir().unwrap();
    let broker = json!({ "config": { "min.insync.replicas": 3 } });
    let cluster = json!({ "brokers": { "1": broker, "2": broker, "3": broker }, "controllers": 3 });
    let topics = json!([{ "name": "orders", "replication_factor": 3 }]);
    std::fs::write(
        dir.path().join("a.json"),
        json!({ "cluster": cluster, "topics": topics, "steps": [] }).to_string(),
    )
    .unwrap();
    for (version, code, expected) in
        [("3.9", 1, "min.insync.replicas=3 leaves no spare replica"), ("4.1", 0, "uses the controllers' 1")]
    {
        let output = highwater(dir.path(), &format!("audit a.json --set /cluster/version={version}"));
        let text = String::from_utf8(output.stdout).unwrap().replace("\n  ", " ");
        assert!(output.status.code() == Some(code) && text.contains(expected), "{text}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_difference_prevents_a_plain_pass_in_every_format_and_in_the_saved_scenario() {
    let dir = strimzi("3.5.1", SOUND, &[]);
    let text = std::fs::read_to_string(dir.path().join("k.yaml")).unwrap();
    std::fs::write(
        dir.path().join("k.yaml"),
        text.replace("kafka: {", &format!("zookeeper: {{ replicas: 3 }}, kafka: {{ replicas: 3, {CLAIM},")),
    )
    .unwrap();
    assert!(highwater(dir.path(), "import k.yaml --out saved.json").status.success());

    let output = highwater(dir.path(), "audit saved.json -q --junit a.xml --sarif a.sarif --html pages");
    let text = String::from_utf8(output.stdout).unwrap();
    assert!(text.starts_with("Difference (approximation): k.yaml:4: Kafka 3.5 with ZooKeeper"), "{text}");
    assert!(
        text.contains("UNDECIDED  no finding") && text.ends_with("; 1 difference from the real cluster\n"),
        "{text}"
    );
    assert_eq!(output.status.code(), Some(7));
    for file in ["a.xml", "a.sarif", "pages/index.html"] {
        let content = std::fs::read_to_string(dir.path().join(file)).unwrap();
        assert!(content.contains("UNDECIDED") && content.contains("with ZooKeeper"), "{content}");
    }

    let strict = highwater(dir.path(), "audit k.yaml --json --strict");
    let report: Value = serde_json::from_slice(&strict.stdout).unwrap();
    assert_eq!((strict.status.code(), &report["verdict"]), (Some(7), &json!("incomplete")));
    assert_eq!(report["differences"][0]["line"], 4);
    let run = String::from_utf8(highwater(dir.path(), "run saved.json --seed 1").stdout).unwrap();
    assert!(run.contains("1 difference from the real cluster") && run.contains("with ZooKeeper"), "{run}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_defect_fails_the_audit_although_every_run_passes() {
    let dir = strimzi("4.1.0", SOUND, &[nodes(), ("KafkaTopic", "replicas: 5".to_owned())]);
    let output = highwater(dir.path(), "audit k.yaml");
    let text = String::from_utf8(output.stdout).unwrap();
    assert!(
        text.contains("error: k.yaml:14: topic r1: Kafka rejects it") && text.contains("FAIL  1 finding"),
        "{text}"
    );
    assert_eq!(output.status.code(), Some(1));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_supervisor_hides_no_weakness_and_a_node_that_starts_later_is_none() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = json!({ "brokers": { "1": {}, "2": {}, "3": {}, "4": { "start": "later" } }, "controllers": 2, "restart": "5s" });
    let topics = json!([{ "name": "orders", "replication_factor": 3 }]);
    std::fs::write(
        dir.path().join("a.json"),
        json!({ "cluster": cluster, "topics": topics, "steps": [] }).to_string(),
    )
    .unwrap();
    let text = String::from_utf8(highwater(dir.path(), "audit a.json").stdout).unwrap();
    assert!(
        text.contains("cause: the quorum has only 2 voters") && text.contains("FAIL  1 finding"),
        "{text}"
    );
    assert!(text.contains("a.json:1  controllers: 2"), "{text}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn automatically_created_topics_are_a_finding_beside_a_sound_one() {
    let dir = strimzi("4.1.0", "", &[nodes(), ("KafkaTopic", "replicas: 3".to_owned())]);
    assert_eq!(findings(dir.path(), ""), ["default.replication.factor is 1: line 4 to 3"]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_remedy_for_a_single_zookeeper_server_names_zookeeper() {
    let dir = strimzi("3.8.0", SOUND, &[]);
    let file = dir.path().join("k.yaml");
    let servers = format!("zookeeper: {{ replicas: 1, {CLAIM} }}, kafka: {{ replicas: 3, {CLAIM},");
    std::fs::write(&file, std::fs::read_to_string(&file).unwrap().replace("kafka: {", &servers)).unwrap();
    let output = highwater(dir.path(), "audit k.yaml --max-outage 20s --json");
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    let [finding] = &report["findings"].as_array().unwrap()[..] else { panic!("{:#}", report["findings"]) };
    assert_eq!(finding["title"], "ZooKeeper has only 1 server, simulated as KRaft");
    assert!(finding["remedy"].to_string().contains("(as ZooKeeper servers)"), "{finding:#}");
}
