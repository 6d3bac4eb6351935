//! Tests `TestCluster` with Highwater's own clients, which connect to it like any other.

use std::net::TcpStream;

use highwater::{ClusterErrorKind, TestCluster, json};
use server::client::{ClientDriver, ClientOutput, command};

/// Runs a `kafka-*` command in this process, and returns what it printed.
fn kafka(cluster: &TestCluster, line: &str) -> String {
    let words =
        line.split(' ').chain(["--bootstrap-server", cluster.bootstrap()]).map(str::to_owned).collect();
    let mut printed = String::new();
    let mut print = |output| {
        if let ClientOutput::Stdout(text) | ClientOutput::Stderr(text) = output {
            printed.push_str(&text);
        }
    };
    let code = ClientDriver::new().unwrap().run(command(words), false, &mut print).unwrap();
    assert_eq!(code, 0, "{line}: {printed}");
    printed
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn messages_survive_a_failover_and_the_cluster_is_removed() {
    let cluster = TestCluster::builder().topic("orders", 1, 3).start().unwrap();
    let produce = "kafka-producer-perf-test --topic orders --num-records 5 --record-size 10 --throughput -1";
    kafka(&cluster, produce);
    let leader = cluster.leader("orders", 0).unwrap();
    cluster.step(json!({ "kill": format!("broker-{leader}") })).unwrap();
    kafka(&cluster, produce);
    assert!(cluster.leader("orders", 0).is_some_and(|new| new != leader));
    assert_eq!(kafka(&cluster, "kafka-get-offsets --topic orders"), "orders:0:10\n");
    cluster.check().unwrap().assert_passed();

    let (dir, bootstrap) = (cluster.dir().to_owned(), cluster.bootstrap().to_owned());
    let live = bootstrap.split(',').nth(leader as usize % 3).unwrap();
    let mut connection = TcpStream::connect(live).unwrap();
    drop(cluster);
    assert!(!dir.exists());
    assert!(!matches!(std::io::Read::read(&mut connection, &mut [0]), Ok(1)), "the brokers have ended");
}

#[test]
fn errors_have_kinds() {
    for (name, value) in [
        ("num.partition", "3"),
        ("authorizer.class.name", "x"),
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
    ] {
        let error = TestCluster::builder().set(name, value).start().unwrap_err();
        assert!(error.kind() == ClusterErrorKind::Start && error.to_string().contains(name), "{error}");
    }
    let cluster = TestCluster::builder().brokers(1).default_timers().history_limit(0).start().unwrap();
    cluster.create_topic("orders", 1, 1).unwrap();
    assert_eq!(cluster.create_topic("orders", 1, 1).unwrap_err().kind(), ClusterErrorKind::Failed);
    assert_eq!(cluster.leader("orders", 1), None);
    let misspelt = cluster.step(json!([{ "wait": "1ms" }, { "kill": "brokr-1" }])).unwrap_err();
    assert_eq!((misspelt.kind(), misspelt.pointer()), (ClusterErrorKind::Invalid, Some("/1/kill")));
    assert_eq!(
        cluster.step(json!({ "wipe": "broker-1" })).unwrap_err().kind(),
        ClusterErrorKind::Unsupported
    );
    let unmet = json!({ "expect": { "node": "broker-1", "state": "down" }, "within": "10ms" });
    assert_eq!(cluster.step(unmet).unwrap_err().kind(), ClusterErrorKind::Expectation);
    assert_eq!(cluster.check().unwrap_err().kind(), ClusterErrorKind::NotRecorded);
    assert_eq!(cluster.check_with(json!({ "html": true })).unwrap_err().kind(), ClusterErrorKind::Invalid);
}
