//! Kafka's container images and the meaning of their environment variables.

/// Kind of a container, judging by its image.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Image {
    /// Apache Kafka, as a server or for its command-line tools.
    Kafka,
    ZooKeeper,
    Other,
}

/// Repository names of Kafka server images, as used by Apache, Confluent, Bitnami, Strimzi, wurstmeister,
/// Debezium and others.
const KAFKA: [&str; 7] = [
    "kafka",
    "kafka-native",
    "cp-kafka",
    "cp-server",
    "cp-enterprise-kafka",
    "confluent-local",
    "docker-kafka",
];

impl Image {
    /// Classifies an image reference such as `quay.io/strimzi/kafka:0.45.0-kafka-3.9.0`.
    pub fn of(name: &str) -> Image {
        let name = name.split('@').next().unwrap_or_default().to_ascii_lowercase();
        let last = name.rsplit('/').next().unwrap_or_default();
        let repository = last.split(':').next().unwrap_or_default();
        match repository {
            _ if KAFKA.contains(&repository) => Image::Kafka,
            _ if repository.contains("zookeeper") => Image::ZooKeeper,
            _ => Image::Other,
        }
    }
}

/// Meaning of an environment variable of a Kafka container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Variable {
    /// A server setting, with its Kafka name.
    Setting(String),
    /// A list of topics to create: `orders:3:1,payments:1:1:compact`.
    Topics,
    /// Anything else, with the reason why it is dropped.
    Without(&'static str),
}

const JVM: &str = "configures the JVM, which Highwater does not have";
const OWN: &str = "configures the image, not Kafka";
const PLAIN: &str = "connections are plaintext and unauthenticated";

/// Prefixes of variables that start with `KAFKA_` but are not server settings.
const WITHOUT: &[(&str, &str)] = &[
    ("KAFKA_HEAP_OPTS", JVM),
    ("KAFKA_OPTS", JVM),
    ("KAFKA_JVM_", JVM),
    ("KAFKA_JMX_", JVM),
    ("KAFKA_GC_", JVM),
    ("KAFKA_LOG4J_", JVM),
    ("KAFKA_TOOLS_LOG4J_", JVM),
    ("KAFKA_DEBUG", JVM),
    ("KAFKA_CLUSTER_ID", "each cluster gets a generated id"),
    ("KAFKA_KRAFT_CLUSTER_ID", "each cluster gets a generated id"),
    ("KAFKA_ENABLE_KRAFT", "KRaft is always enabled"),
    ("KAFKA_BROKER_ID_COMMAND", "ids are assigned in order"),
    ("KAFKA_VERSION", "Highwater behaves as Kafka 4.3"),
    ("KAFKA_CLIENT_USER", PLAIN),
    ("KAFKA_CLIENT_PASSWORD", PLAIN),
    ("KAFKA_CONTROLLER_USER", PLAIN),
    ("KAFKA_CONTROLLER_PASSWORD", PLAIN),
    ("KAFKA_INTER_BROKER_USER", PLAIN),
    ("KAFKA_INTER_BROKER_PASSWORD", PLAIN),
    ("KAFKA_CERTIFICATE_", PLAIN),
    ("KAFKA_TLS_", PLAIN),
    ("KAFKA_REST_", "the REST proxy is not supported"),
];

impl Variable {
    /// Classifies a variable by its name. Images spell `min.insync.replicas` as `KAFKA_MIN_INSYNC_REPLICAS`
    /// (Bitnami with the prefix `KAFKA_CFG_`); `__` encodes `_`, and `___` encodes `-`.
    pub fn of(name: &str) -> Variable {
        if name == "KAFKA_CREATE_TOPICS" {
            return Variable::Topics;
        }
        if let Some((_, why)) = WITHOUT.iter().find(|(known, _)| name.starts_with(known)) {
            return Variable::Without(why);
        }
        let Some(rest) = name.strip_prefix("KAFKA_CFG_").or_else(|| name.strip_prefix("KAFKA_")) else {
            return Variable::Without(match name {
                "CLUSTER_ID" => "each cluster gets a generated id",
                _ => OWN,
            });
        };
        let rest = rest.to_ascii_lowercase().replace("___", "-").replace("__", "\u{0}").replace('_', ".");
        Variable::Setting(rest.replace('\u{0}', "_"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn images() {
        for name in [
            "apache/kafka:4.1.0",
            "apache/kafka-native",
            "confluentinc/cp-kafka:7.6.0",
            "docker.io/bitnami/kafka:3.7",
            "bitnamilegacy/kafka@sha256:00",
            "quay.io/strimzi/kafka:0.45.0-kafka-3.9.0",
            "localhost:5000/wurstmeister/kafka",
        ] {
            assert_eq!(Image::of(name), Image::Kafka, "{name}");
        }
        for name in
            ["provectuslabs/kafka-ui", "confluentinc/cp-kafka-connect:7.6.0", "obsidiandynamics/kafdrop", ""]
        {
            assert_eq!(Image::of(name), Image::Other, "{name}");
        }
        assert_eq!(Image::of("confluentinc/cp-zookeeper:7.6.0"), Image::ZooKeeper);
    }

    #[test]
    fn variables() {
        let setting = |name: &str| Variable::Setting(name.to_owned());
        assert_eq!(Variable::of("KAFKA_MIN_INSYNC_REPLICAS"), setting("min.insync.replicas"));
        assert_eq!(Variable::of("KAFKA_CFG_NODE_ID"), setting("node.id"));
        assert_eq!(Variable::of("KAFKA_LISTENER_NAME_A___B_SSL__X"), setting("listener.name.a-b.ssl_x"));
        assert_eq!(Variable::of("KAFKA_CREATE_TOPICS"), Variable::Topics);
        assert_eq!(Variable::of("KAFKA_HEAP_OPTS"), Variable::Without(JVM));
        assert_eq!(Variable::of("ALLOW_PLAINTEXT_LISTENER"), Variable::Without(OWN));
    }
}
