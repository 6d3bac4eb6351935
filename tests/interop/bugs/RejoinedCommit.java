package bugs;

import static bugs.Reproduction.report;

import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * A member that has lost its partition joins again while its commit is being retried, and the group's offset goes back.
 *
 * <p>With {@code group.protocol=consumer}, a background thread rejoins during {@code commitSync}. Each retry of {@code
 * CommitRequestManager} has the present member epoch, and with that the coordinator accepts an offset of any partition.
 */
final class RejoinedCommit implements Reproduction {
    private static final int MESSAGES = 10;

    @Override
    public String control() {
        return "group.protocol=classic";
    }

    @Override
    public boolean shows(Cluster cluster, Run run) throws Exception {
        cluster.createTopic(run.topic(), 1, List.of(1), Map.of());
        var partition = new TopicPartition(run.topic(), 0);
        cluster.produce(partition, MESSAGES);
        Proxy proxy = cluster.proxy(1);

        try (var first = member(proxy.address(), run);
                var second = member(cluster.bootstrap, run)) {
            readUntil(first, partition, MESSAGES);
            proxy.loseRequestsFrom(ApiKeys.OFFSET_COMMIT);
            var offsets = Map.of(partition, new OffsetAndMetadata(MESSAGES));
            var commit = CompletableFuture.runAsync(() -> first.commitSync(offsets, Wait.LIMIT));
            Wait.until("the commit of first is lost", () -> proxy.hasLost(ApiKeys.OFFSET_COMMIT));

            cluster.produce(partition, MESSAGES);
            readUntil(second, partition, 2 * MESSAGES);
            second.commitSync();
            report("first is cut off while it commits %d; second takes over and commits %d", MESSAGES, 2 * MESSAGES);

            proxy.healExcept(ApiKeys.OFFSET_COMMIT);
            boolean hasRejoined = Wait.within(Wait.WATCH, () -> cluster.describeGroup(run.group()).members().size() == 2);
            proxy.heal();
            String result = commit.handle((done, failure) -> failure == null ? "succeeds" : "fails").get();

            long committed = second.committed(offsets.keySet()).get(partition).offset();
            report("first %s; its commit %s; the group's offset is %d", hasRejoined ? "rejoins" : "stays out", result, committed);
            return committed < 2 * MESSAGES;
        }
    }

    private static KafkaConsumer<String, String> member(String bootstrap, Run run) {
        Map<String, Object> config = new HashMap<>(Map.of(
                "bootstrap.servers", bootstrap,
                "group.id", run.group(),
                "group.protocol", run.control() ? "classic" : "consumer",
                "auto.offset.reset", "earliest",
                "enable.auto.commit", "false",
                // With this much jitter, some heartbeats get through before the next commit closes the connection.
                "retry.backoff.ms", "500",
                "retry.backoff.max.ms", "3000"));
        if (run.control()) {
            config.put("session.timeout.ms", "6000");
            config.put("heartbeat.interval.ms", "1000");
        }
        return new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
    }

    private static void readUntil(KafkaConsumer<String, String> consumer, TopicPartition partition, long end) throws Exception {
        consumer.subscribe(List.of(partition.topic()));
        Wait.until(partition + " is read up to offset " + end, () -> {
            consumer.poll(Duration.ofMillis(500));
            return consumer.assignment().contains(partition) && consumer.position(partition) >= end;
        });
    }
}
