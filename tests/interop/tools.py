"""Command lines for Kafka's Java tools and for Highwater's equivalents."""

import os
import pathlib
import subprocess

# The main class behind each bin/kafka-TOOL.sh.
CLASSES = {
    "kafka-acls": "org.apache.kafka.tools.AclCommand",
    "kafka-broker-api-versions": "org.apache.kafka.tools.BrokerApiVersionsCommand",
    "kafka-cluster": "org.apache.kafka.tools.ClusterTool",
    "kafka-configs": "kafka.admin.ConfigCommand",
    "kafka-console-consumer": "org.apache.kafka.tools.consumer.ConsoleConsumer",
    "kafka-console-producer": "org.apache.kafka.tools.ConsoleProducer",
    "kafka-consumer-groups": "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
    "kafka-consumer-perf-test": "org.apache.kafka.tools.ConsumerPerformance",
    "kafka-delete-records": "org.apache.kafka.tools.DeleteRecordsCommand",
    "kafka-dump-log": "org.apache.kafka.tools.DumpLogSegments",
    "kafka-e2e-latency": "org.apache.kafka.tools.EndToEndLatency",
    "kafka-features": "org.apache.kafka.tools.FeatureCommand",
    "kafka-get-offsets": "org.apache.kafka.tools.GetOffsetShell",
    "kafka-groups": "org.apache.kafka.tools.GroupsCommand",
    "kafka-leader-election": "org.apache.kafka.tools.LeaderElectionCommand",
    "kafka-log-dirs": "org.apache.kafka.tools.LogDirsCommand",
    "kafka-metadata-quorum": "org.apache.kafka.tools.MetadataQuorumCommand",
    "kafka-producer-perf-test": "org.apache.kafka.tools.ProducerPerformance",
    "kafka-reassign-partitions": "org.apache.kafka.tools.reassign.ReassignPartitionsCommand",
    "kafka-streams-application-reset": "org.apache.kafka.tools.StreamsResetter",
    "kafka-topics": "org.apache.kafka.tools.TopicCommand",
    "kafka-transactions": "org.apache.kafka.tools.TransactionsCommand",
    "kafka-verifiable-consumer": "org.apache.kafka.tools.VerifiableConsumer",
    "kafka-verifiable-producer": "org.apache.kafka.tools.VerifiableProducer",
}
# As in Kafka's config/tools-log4j2.yaml.
LOGGING = """Configuration:
  Appenders: {Console: {name: STDERR, target: SYSTEM_ERR, PatternLayout: {pattern: "[%d] %p %m (%c)%n"}}}
  Loggers: {Root: {level: WARN, AppenderRef: {ref: STDERR}}}
"""


class KafkaTools:
    """Kafka's tools, from the directory of an Apache Kafka."""

    name = "Kafka's tools"

    def __init__(self, home: pathlib.Path, folder: pathlib.Path):
        java = pathlib.Path(os.environ["JAVA_HOME"], "bin", "java") if "JAVA_HOME" in os.environ else "java"
        logging, self.classes = folder / "log4j2.yaml", folder / "classes.jsa"
        logging.write_text(LOGGING)
        self.start = [os.fspath(java), "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xlog:disable"]
        self.rest = [f"-Dlog4j2.configurationFile={logging}", "-cp", f"{home}/libs/*"]

    def keep_classes(self, bootstrap: str, *options: str) -> None:
        """Creates a class data sharing archive, which halves the JVM's startup time."""
        words = [CLASSES["kafka-consumer-groups"], "--bootstrap-server", bootstrap, "--list", *options]
        command = [*self.start, f"-XX:ArchiveClassesAtExit={self.classes}", *self.rest, *words]
        subprocess.run(command, capture_output=True, check=True)

    def command(self, words: list[str]) -> list[str]:
        return [*self.start, f"-XX:SharedArchiveFile={self.classes}", *self.rest, CLASSES[words[0]], *words[1:]]


class HighwaterTools:
    """`highwater kafka-*`."""

    name = "Highwater's tools"

    def __init__(self, highwater: str):
        self.highwater = highwater

    def command(self, words: list[str]) -> list[str]:
        return [self.highwater, *words]
