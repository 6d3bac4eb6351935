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
    pub fn from_name(name: &str) -> Image {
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
    Dropped(&'static str),
}

const JVM_REASON: &str = "configures the JVM, which Highwater does not have";
const IMAGE_REASON: &str = "configures the image, not Kafka";
const PLAINTEXT_REASON: &str = "connections are plaintext and unauthenticated";

/// Prefixes of variables that start with `KAFKA_` but are not server settings.
const DROPPED_PREFIXES: &[(&str, &str)] = &[
    ("KAFKA_HEAP_OPTS", JVM_REASON),
    ("KAFKA_OPTS", JVM_REASON),
    ("KAFKA_JVM_", JVM_REASON),
    ("KAFKA_JMX_", JVM_REASON),
    ("KAFKA_GC_", JVM_REASON),
    ("KAFKA_LOG4J_", JVM_REASON),
    ("KAFKA_TOOLS_LOG4J_", JVM_REASON),
    ("KAFKA_DEBUG", JVM_REASON),
    ("KAFKA_CLUSTER_ID", "each cluster gets a generated id"),
    ("KAFKA_KRAFT_CLUSTER_ID", "each cluster gets a generated id"),
    ("KAFKA_ENABLE_KRAFT", "KRaft is always enabled"),
    ("KAFKA_BROKER_ID_COMMAND", "ids are assigned in order"),
    ("KAFKA_VERSION", "Highwater behaves as Kafka 4.3"),
    ("KAFKA_CLIENT_USER", PLAINTEXT_REASON),
    ("KAFKA_CLIENT_PASSWORD", PLAINTEXT_REASON),
    ("KAFKA_CONTROLLER_USER", PLAINTEXT_REASON),
    ("KAFKA_CONTROLLER_PASSWORD", PLAINTEXT_REASON),
    ("KAFKA_INTER_BROKER_USER", PLAINTEXT_REASON),
    ("KAFKA_INTER_BROKER_PASSWORD", PLAINTEXT_REASON),
    ("KAFKA_CERTIFICATE_", PLAINTEXT_REASON),
    ("KAFKA_TLS_", PLAINTEXT_REASON),
    ("KAFKA_REST_", "the REST proxy is not supported"),
];

impl Variable {
    /// Classifies a variable by its name. Images spell `min.insync.replicas` as `KAFKA_MIN_INSYNC_REPLICAS`
    /// (Bitnami with the prefix `KAFKA_CFG_`); `__` encodes `_`, and `___` encodes `-`.
    pub fn from_name(name: &str) -> Variable {
        if name == "KAFKA_CREATE_TOPICS" {
            return Variable::Topics;
        }
        if let Some((_, reason)) = DROPPED_PREFIXES.iter().find(|(known, _)| name.starts_with(known)) {
            return Variable::Dropped(reason);
        }
        let Some(rest) = name.strip_prefix("KAFKA_CFG_").or_else(|| name.strip_prefix("KAFKA_")) else {
            return Variable::Dropped(match name {
                "CLUSTER_ID" => "each cluster gets a generated id",
                _ => IMAGE_REASON,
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
    fn images_are_classified_by_repository() {
        for name in [
            "apache/kafka:4.1.0",
            "apache/kafka-native",
            "confluentinc/cp-kafka:7.6.0",
            "docker.io/bitnami/kafka:3.7",
            "bitnamilegacy/kafka@sha256:00",
            "quay.io/strimzi/kafka:0.45.0-kafka-3.9.0",
            "localhost:5000/wurstmeister/kafka",
        ] {
            assert_eq!(Image::from_name(name), Image::Kafka, "{name}");
        }
        for name in
            ["provectuslabs/kafka-ui", "confluentinc/cp-kafka-connect:7.6.0", "obsidiandynamics/kafdrop", ""]
        {
            assert_eq!(Image::from_name(name), Image::Other, "{name}");
        }
        assert_eq!(Image::from_name("confluentinc/cp-zookeeper:7.6.0"), Image::ZooKeeper);
    }

    #[test]
    fn variables_map_to_settings() {
        let setting = |name: &str| Variable::Setting(name.to_owned());
        assert_eq!(Variable::from_name("KAFKA_MIN_INSYNC_REPLICAS"), setting("min.insync.replicas"));
        assert_eq!(Variable::from_name("KAFKA_CFG_NODE_ID"), setting("node.id"));
        assert_eq!(
            Variable::from_name("KAFKA_LISTENER_NAME_A___B_SSL__X"),
            setting("listener.name.a-b.ssl_x")
        );
        assert_eq!(Variable::from_name("KAFKA_CREATE_TOPICS"), Variable::Topics);
        assert_eq!(Variable::from_name("KAFKA_HEAP_OPTS"), Variable::Dropped(JVM_REASON));
        assert_eq!(Variable::from_name("ALLOW_PLAINTEXT_LISTENER"), Variable::Dropped(IMAGE_REASON));
    }
}
