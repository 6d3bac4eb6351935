use super::*;

fn given(pairs: &[(&str, &str)]) -> SortedMap<String, String> {
    pairs.iter().map(|(k, v)| (k.to_string(), v.to_string())).collect()
}

fn overrides(pairs: &[(&str, &str)]) -> Overrides {
    pairs.iter().map(|(k, v)| ((*k).into(), (*v).into())).collect()
}

fn broker(extra: &[(&str, &str)]) -> Result<NodeConfig, ConfigError> {
    let mut all = given(&[
        ("process.roles", "broker"),
        ("node.id", "1"),
        ("listeners", "PLAINTEXT://broker-1:9092"),
        ("controller.listener.names", "CONTROLLER"),
        ("controller.quorum.voters", "101@controller-101:9093"),
        ("log.dirs", "/data/broker-1"),
    ]);
    all.extend(given(extra));
    NodeConfig::parse(&all)
}

#[test]
fn key_tables_are_sorted_and_defaults_are_valid() {
    for table in [NODE_KEYS, TOPIC_KEYS] {
        assert!(table.is_sorted_by(|a, b| a.name < b.name));
        for key in table {
            if let Some(default) = key.default.filter(|d| !(d.is_empty() && key.kind == Kind::Int)) {
                key.parse(default).unwrap_or_else(|e| panic!("default: {e}"));
            }
            if let Some(server) = key.server_synonym {
                assert!(node_key(server).is_some(), "{server}");
            }
        }
    }
}

#[test]
fn a_broker_is_parsed_with_kafkas_defaults() {
    let config = broker(&[]).unwrap();
    assert_eq!(config.node_id, 1);
    assert_eq!(config.roles, Roles { broker: true, controller: false });
    assert_eq!(config.log_dirs, ["data/broker-1"]);
    assert_eq!(config.metadata.dir, "data/broker-1");
    assert_eq!(config.quorum.voters[0].to_string(), "101@controller-101:9093");
    assert_eq!(config.quorum.fetch_timeout, Nanos::from_secs(2));
    assert_eq!(config.controller.session_timeout, Nanos::from_secs(9));
    assert_eq!(config.lifecycle.heartbeat_interval, Nanos::from_secs(2));
    assert_eq!(config.replica.lag_time_max, Nanos::from_secs(30));
    assert_eq!(config.broker_listener().unwrap().endpoint, Endpoint::new("broker-1", 9092));
    assert_eq!(config.controller_listener(), None);
    assert_eq!(config.log_config(Dynamic::default()), crate::log::LogConfig::default());
}

#[test]
fn invalid_settings_are_rejected_as_in_kafka() {
    for (extra, want) in [
        (("broker.rak", "a"), "unknown configuration broker.rak (did you mean broker.rack?)"),
        (("colour", "red"), "unknown configuration colour"),
        (("node.id", "one"), "Invalid value one for configuration node.id: Not a number of type INT"),
        (
            ("num.partitions", "0"),
            "Invalid value 0 for configuration num.partitions: Value must be at least 1",
        ),
        (
            ("node.id", "101"),
            "If process.roles contains just the 'broker' role, the node id 101 must not be included in the set of \
             voters controller.quorum.voters=101@controller-101:9093",
        ),
        (
            ("process.roles", "broker,controller"),
            "If process.roles contains the 'controller' role, the node id 1 must be included in the set of voters \
             controller.quorum.voters=101@controller-101:9093",
        ),
        (("listeners", "nonsense"), "Unable to parse nonsense to a broker endpoint"),
        (
            ("replica.lag.time.max.ms", "100"),
            "replica.fetch.wait.max.ms should always be less than or equal to replica.lag.time.max.ms to prevent \
             frequent changes in ISR",
        ),
    ] {
        assert_eq!(broker(&[extra]).unwrap_err().to_string(), want);
    }
    assert_eq!(NodeConfig::parse(&given(&[])), Err(ConfigError::Missing("process.roles")));
}

#[test]
fn conflicting_settings_are_rejected() {
    // Each case has the message of Apache Kafka 4.3.1 and the setting that the error points at.
    type Given = [(&'static str, &'static str)];
    let cases: &[(&Given, &str, &str)] = &[
        (&[("broker.id", "2")], "broker.id", "You must set `node.id` to the same value as `broker.id`."),
        (
            &[("log.retention.ms", "0")],
            "log.retention.ms",
            "log.retention.ms must be unlimited (-1) or, greater than or equal to 1",
        ),
        (&[("log.retention.hours", "0"), ("log.retention.ms", "5")], "", ""),
        (&[("log.roll.ms", "0")], "log.roll.ms", "log.roll.ms must be greater than or equal to 1"),
        (
            &[("log.cleaner.dedupe.buffer.size", "1048576")],
            "log.cleaner.dedupe.buffer.size",
            "log.cleaner.dedupe.buffer.size must be at least 1MB per cleaner thread.",
        ),
        (
            &[("replica.socket.timeout.ms", "400")],
            "replica.socket.timeout.ms",
            "replica.socket.timeout.ms should always be at least replica.fetch.wait.max.ms to prevent unnecessary \
             socket timeouts",
        ),
        (
            &[("controller.quorum.auto.join.enable", "true")],
            "controller.quorum.auto.join.enable",
            "controller.quorum.auto.join.enable is only supported when process.roles contains the 'controller' role.",
        ),
        (
            &[
                ("listeners", "PLAINTEXT://a:9092,EXTERNAL://a:9094"),
                ("listener.security.protocol.map", "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT"),
            ],
            "listener.security.protocol.map",
            "No security protocol defined for listener EXTERNAL",
        ),
        (
            &[("listener.security.protocol.map", "A:B")],
            "listener.security.protocol.map",
            "Invalid security protocol `B` defined in listener.security.protocol.map",
        ),
        (
            &[("listeners", "INTERNAL://a:9092,EXTERNAL://a:9093")],
            "inter.broker.listener.name",
            "inter.broker.listener.name must be a listener name defined in advertised.listeners. The valid options based \
             on currently configured listeners are INTERNAL,EXTERNAL",
        ),
        (
            &[("advertised.listeners", "PLAINTEXT://0.0.0.0:9092")],
            "advertised.listeners",
            "advertised.listeners cannot use the nonroutable meta-address 0.0.0.0. Use a routable IP address.",
        ),
        (&[("log.dirs", "/a,,/b")], "log.dirs", "Configuration 'log.dirs' values must not be empty."),
        (
            &[("group.consumer.heartbeat.interval.ms", "20000")],
            "group.consumer.heartbeat.interval.ms",
            "group.consumer.heartbeat.interval.ms must be less than or equal to \
             group.consumer.max.heartbeat.interval.ms",
        ),
        (
            &[("group.share.max.share.sessions", "10")],
            "group.share.max.share.sessions",
            "group.share.max.share.sessions must be greater than or equal to group.share.max.size",
        ),
        (
            &[("group.coordinator.rebalance.protocols", "consumer")],
            "group.coordinator.rebalance.protocols",
            "Disabling the 'classic' protocol is not supported.",
        ),
    ];
    for (extra, setting, want) in cases {
        match broker(extra) {
            Ok(_) => assert_eq!(*want, "", "{extra:?}"),
            Err(ConfigError::Conflict { settings, text }) => {
                assert_eq!((settings[0], text.as_str()), (*setting, *want), "{extra:?}");
            }
            Err(other) => panic!("{extra:?}: {other}"),
        }
    }
}

#[test]
fn client_gets_the_endpoints_of_the_listener_it_connected_to() {
    let config = broker(&[
        ("listeners", "INTERNAL://broker-1:9092,EXTERNAL://broker-1:8081"),
        ("advertised.listeners", "INTERNAL://broker-1:9092,EXTERNAL://localhost:8081"),
        ("inter.broker.listener.name", "INTERNAL"),
    ]);
    let config = config.unwrap();
    let listeners = [0, 1].map(|place| config.listener_at(place));
    assert_eq!(listeners, [Listener::Broker, Listener::Client(1)]);
    assert_eq!(listeners.map(|l| config.listener_name(l)), ["INTERNAL", "EXTERNAL"]);
}

#[test]
fn unsupported_settings_are_detected() {
    for (is_topic, name, value, missing) in [
        (false, "authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer", false),
        (false, "authorizer.class.name", "my.Authorizer", true),
        (false, "authorizer.class.name", "", false),
        (false, "listener.security.protocol.map", "CONTROLLER:PLAINTEXT,PLAINTEXT:SASL_SSL", true),
        (false, "listener.security.protocol.map", "CONTROLLER:PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT", false),
        (false, "listener.security.protocol.map", "CONTROLLER:PLAINTEXT,EXTERNAL:PLAINTEXT", false),
        (false, "replica.selector.class", "org.apache.kafka.common.replica.RackAwareReplicaSelector", false),
        (false, "replica.selector.class", "my.Selector", true),
        (false, "remote.log.storage.system.enable", "true", true),
        (false, "remote.log.storage.system.enable", "FALSE", false),
        (false, "num.io.threads", "3", false),
        (true, "remote.storage.enable", "true", true),
        (true, "preallocate", "true", false),
    ] {
        assert_eq!(unsupported_reason(is_topic, name, value).is_some(), missing, "{name}={value}");
    }
    assert!(
        removed_setting_hint("zookeeper.connect").is_some()
            && removed_setting_hint("message.format.version").is_some()
    );
    assert!(removed_setting_hint("log.dirs").is_none());
    let known = |name: &str| node_key(name).is_some() || topic_key(name).is_some();
    assert!(!["zookeeper.connect", "port", "log.message.format.version"].into_iter().any(known));
}

#[test]
fn topic_setting_resolves_by_layer_precedence() {
    let config = broker(&[("log.retention.hours", "1"), ("message.max.bytes", "2000")]).unwrap();
    let topic = overrides(&[("retention.ms", "60000"), ("cleanup.policy", "compact, delete")]);
    let own = overrides(&[("message.max.bytes", "3000")]);
    let cluster = overrides(&[("message.max.bytes", "4000"), ("min.insync.replicas", "1")]);
    let none = Dynamic::default();
    assert_eq!(config.topic_number(none, "retention.ms"), 3_600_000);
    assert_eq!(config.topic_number(none, "max.message.bytes"), 2000);
    let dynamic = Dynamic { cluster: Some(&cluster), ..none };
    assert_eq!(config.topic_number(dynamic, "max.message.bytes"), 4000);
    let dynamic = Dynamic { topic: Some(&topic), broker: Some(&own), cluster: Some(&cluster) };
    assert_eq!(config.topic_number(dynamic, "max.message.bytes"), 3000);
    let log = config.log_config(dynamic);
    assert_eq!((log.retention_ms, log.compact, log.delete), (60_000, true, true));
}

/// Formats a setting as `kafka-configs --describe --all` does.
fn line(described: &[ConfigEntry], name: &str) -> String {
    let d = described.iter().find(|d| d.name == name).unwrap();
    let source = |s: ConfigSource| match s {
        ConfigSource::Topic => "DYNAMIC_TOPIC_CONFIG",
        ConfigSource::DynamicBroker => "DYNAMIC_BROKER_CONFIG",
        ConfigSource::DynamicDefaultBroker => "DYNAMIC_DEFAULT_BROKER_CONFIG",
        ConfigSource::StaticBroker => "STATIC_BROKER_CONFIG",
        ConfigSource::Default => "DEFAULT_CONFIG",
        ConfigSource::Group => "GROUP_CONFIG",
    };
    let null = || "null".to_string();
    let synonyms: Vec<String> = d
        .synonyms
        .iter()
        .map(|s| format!("{}:{}={}", source(s.source), s.name, s.value.clone().unwrap_or_else(null)))
        .collect();
    let value = d.value.clone().unwrap_or_else(null);
    format!("{}={value} sensitive={} synonyms={{{}}}", d.name, d.sensitive, synonyms.join(", "))
}

#[test]
fn settings_are_described_as_apache_kafka_describes_them() {
    let config = broker(&[]).unwrap();
    let topic = overrides(&[("retention.ms", "60000"), ("min.insync.replicas", "2")]);
    let own = overrides(&[("log.cleaner.threads", "2"), ("leader.replication.throttled.rate", "50000")]);
    let cluster = overrides(&[("min.insync.replicas", "1"), ("leader.replication.throttled.rate", "60000")]);
    let dynamic = Dynamic { topic: Some(&topic), broker: Some(&own), cluster: Some(&cluster) };
    let topics = config.describe_topic(dynamic);
    let nodes = config.describe_node(dynamic);
    // Each line as captured from Apache Kafka 4.3.1.
    for want in [
        "min.insync.replicas=2 sensitive=false synonyms={DYNAMIC_TOPIC_CONFIG:min.insync.replicas=2, \
         DYNAMIC_DEFAULT_BROKER_CONFIG:min.insync.replicas=1, DEFAULT_CONFIG:min.insync.replicas=1}",
        "retention.ms=60000 sensitive=false synonyms={DYNAMIC_TOPIC_CONFIG:retention.ms=60000}",
        "flush.ms=9223372036854775807 sensitive=false synonyms={}",
        "segment.ms=604800000 sensitive=false synonyms={}",
        "max.message.bytes=1048588 sensitive=false synonyms={DEFAULT_CONFIG:message.max.bytes=1048588}",
        "remote.storage.enable=false sensitive=false synonyms={}",
        "follower.replication.throttled.replicas= sensitive=false synonyms={}",
    ] {
        assert_eq!(line(&topics, want.split_once('=').unwrap().0), want);
    }
    for want in [
        "broker.id=1 sensitive=false synonyms={STATIC_BROKER_CONFIG:broker.id=1, DEFAULT_CONFIG:broker.id=-1}",
        "node.id=1 sensitive=false synonyms={STATIC_BROKER_CONFIG:node.id=1}",
        "log.retention.ms=null sensitive=false synonyms={}",
        "log.retention.hours=168 sensitive=false synonyms={DEFAULT_CONFIG:log.retention.hours=168}",
        "log.cleaner.threads=2 sensitive=false synonyms={DYNAMIC_BROKER_CONFIG:log.cleaner.threads=2, \
         DEFAULT_CONFIG:log.cleaner.threads=1}",
        "leader.replication.throttled.rate=50000 sensitive=false \
         synonyms={DYNAMIC_BROKER_CONFIG:leader.replication.throttled.rate=50000, \
         DYNAMIC_DEFAULT_BROKER_CONFIG:leader.replication.throttled.rate=60000}",
        "ssl.key.password=null sensitive=true synonyms={}",
        "listeners=PLAINTEXT://broker-1:9092 sensitive=false synonyms={STATIC_BROKER_CONFIG:listeners=PLAINTEXT://broker-1:9092, \
         DEFAULT_CONFIG:listeners=PLAINTEXT://:9092}",
    ] {
        assert_eq!(line(&nodes, want.split_once('=').unwrap().0), want);
    }
    assert_eq!(topics.len(), 33);
    assert!(topics.is_sorted_by(|a, b| a.name < b.name));
    assert!(nodes.is_sorted_by(|a, b| a.name < b.name));
    assert!(
        nodes.iter().all(|d| d.name != "follower.replication.throttled.rate"),
        "an unset throttle rate is not described"
    );
    let shared = config.describe_cluster_default(&cluster);
    assert_eq!(
        line(&shared, "min.insync.replicas"),
        "min.insync.replicas=1 sensitive=false synonyms={DYNAMIC_DEFAULT_BROKER_CONFIG:min.insync.replicas=1}"
    );
}

#[test]
fn synonyms_in_other_units_follow_the_effective_value() {
    let config = broker(&[("log.roll.hours", "1")]).unwrap();
    let cluster = overrides(&[("log.retention.ms", "3600000")]);
    let dynamic = Dynamic { cluster: Some(&cluster), ..Dynamic::default() };
    let (topics, nodes) = (config.describe_topic(dynamic), config.describe_node(dynamic));
    // The first line as Apache Kafka 4.3.1 prints it.
    let retention = "synonyms={DYNAMIC_DEFAULT_BROKER_CONFIG:log.retention.ms=3600000, DEFAULT_CONFIG:log.retention.hours=168}";
    assert_eq!(
        line(&nodes, "log.retention.ms"),
        format!("log.retention.ms=3600000 sensitive=false {retention}")
    );
    assert_eq!(line(&topics, "retention.ms"), format!("retention.ms=3600000 sensitive=false {retention}"));
    assert_eq!(line(&nodes, "log.roll.ms"), "log.roll.ms=null sensitive=false synonyms={}");
    assert_eq!(
        line(&nodes, "log.roll.hours"),
        "log.roll.hours=1 sensitive=false synonyms={STATIC_BROKER_CONFIG:log.roll.hours=1, DEFAULT_CONFIG:log.roll.hours=168}"
    );
}

#[test]
fn invalid_overrides_get_kafka_error_messages() {
    assert_eq!(validate_topic("nope", "2").unwrap_err(), "Unknown topic config name: nope");
    assert_eq!(
        validate_topic("min.insync.replicas", "zero").unwrap_err(),
        "Invalid value zero for configuration min.insync.replicas: Not a number of type INT"
    );
    assert_eq!(validate_topic("retention.ms", "60000"), Ok(()));
    let config = broker(&[("log.cleaner.min.compaction.lag.ms", "1000")]).unwrap();
    assert_eq!(
        validate_topic_values(&config, &overrides(&[("max.compaction.lag.ms", "10")])),
        Err("conflict topic config setting min.compaction.lag.ms (1000) > max.compaction.lag.ms (10)".into())
    );
    assert!(validate_topic_values(&config, &overrides(&[("remote.storage.enable", "true")])).is_err());
    assert_eq!(validate_topic_values(&config, &overrides(&[("cleanup.policy", "")])), Ok(()));
    assert_eq!(
        validate_broker_override("broker.id", Some("7"), true),
        Err("Cannot update these configs dynamically: [broker.id]".into())
    );
    assert_eq!(validate_broker_override("log.cleaner.threads", Some("2"), true), Ok(()));
    assert!(validate_broker_override("log.cleaner.threads", Some("0"), true).is_ok());
    for (name, value, want) in [
        ("num.io.threads", "0", "Value must be at least 1"),
        ("leader.replication.throttled.rate", "-1", "Value must be at least 0"),
        ("leader.replication.throttled.rate", "1.5", "Not a number of type LONG"),
        ("follower.replication.throttled.rate", "", "Not a number of type LONG"),
    ] {
        let refused = format!("Invalid value {value} for configuration {name}: {want}");
        assert_eq!(validate_broker_override(name, Some(value), false), Err(refused));
    }
    assert_eq!(validate_broker_override("leader.replication.throttled.rate", Some("  7 "), true), Ok(()));
    let replicas = "leader.replication.throttled.replicas";
    assert_eq!(validate_topic(replicas, "0:1,0:2"), Ok(()));
    for (value, shown) in [("0-1,2:3", "[0-1, 2:3]"), ("*,0:1", "[*, 0:1]"), ("-1:2", "[-1:2]")] {
        let refused = format!(
            "Invalid value {shown} for configuration {replicas}: {replicas} must be the literal '*' or a list of replicas \
             in the following format: [partitionId]:[brokerId],[partitionId]:[brokerId],..."
        );
        assert_eq!(validate_topic(replicas, value), Err(refused));
    }
}

#[test]
fn controller_listener_on_all_addresses_is_advertised_as_in_kafka() {
    let advertised = |host: &str, voters: &str| {
        let config = broker(&[
            ("process.roles", "controller"),
            ("listeners", &format!("CONTROLLER://{host}:9093")),
            ("controller.quorum.voters", voters),
            ("controller.quorum.bootstrap.servers", "one:19093"),
        ]);
        let listener = config.unwrap().advertised.remove(0);
        (listener.endpoint.to_string(), listener.blank_host)
    };
    for host in ["0.0.0.0", ""] {
        assert_eq!(advertised(host, "1@one:19093"), ("one:19093".into(), false));
        assert_eq!(advertised(host, ""), ("localhost:9093".into(), true));
    }
    assert_eq!(advertised("own", "1@one:19093"), ("own:9093".into(), false));
}

#[test]
fn real_node_warns_of_every_value_without_effect() {
    for (name, value, warns) in [
        ("create.topic.policy.class.name", "my.Policy", true),
        ("super.users", "User:admin", false),
        ("num.replica.fetchers", "4", true),
        ("num.replica.fetchers", " 1", false),
        ("ssl.keystore.location", "/keys", false),
        ("sasl.kerberos.service.name", "kafka", true),
        ("sasl.jaas.config", "x", true),
        ("listener.name.plaintext.plain.sasl.jaas.config", "x", false),
        ("listener.name.plaintext.plain.sasl.server.callback.handler.class", "my.Handler", true),
        ("listener.name.plaintext.sasl.enabled.mechanisms", "PLAIN", false),
        ("group.share.max.size", "50", true),
        ("max.connections", "5", false),
        ("listener.name.plaintext.max.connections", "5", false),
        ("listener.name.plaintext.connections.max.idle.ms", "5", true),
        ("num.partitions", "5", false),
    ] {
        broker(&[(name, value)]).unwrap();
        assert_eq!(real_node_reason(name, value).is_some(), warns, "{name}={value}");
    }
}

#[test]
fn authorizer_settings_are_parsed_or_refused() {
    let class = ("authorizer.class.name", super::STANDARD_AUTHORIZER);
    let config = broker(&[class, ("super.users", " User:a; ;User:CN=b,O=c;")]).unwrap();
    assert_eq!(config.authorizer.unwrap().super_users, ["User:a", "User:CN=b,O=c"]);
    assert!(broker(&[("super.users", "User:a")]).unwrap().authorizer.is_none());
    assert!(broker(&[class, ("super.users", "admin")]).is_err());
    assert!(broker(&[("authorizer.class.name", "kafka.security.authorizer.AclAuthorizer")]).is_err());
}
