package bugs;

import static bugs.Reproduction.report;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;

/**
 * The coordinator tracks ownership by topic id and the consumer by name, so a topic that is created again has two owners.
 *
 * <p>Members with {@code group.protocol=consumer} copy a topic in transactions, with {@code sendOffsetsToTransaction}.
 * The topic, still empty, is deleted and created again. A second member joins and gets one of the new partitions at
 * once, while the first one reads both until its next heartbeat. The transactions of both commit.
 *
 * <p>All of this must happen between two heartbeats, and the second member must join at least
 * {@code group.consumer.assignment.interval.ms} (one second) after the last assignment. This reproduction and the
 * scenario raise {@code group.consumer.heartbeat.interval.ms} from 5 to 15 seconds.
 *
 * <p>Cause: {@code ConsumerGroup.currentPartitionEpoch} tracks owners by topic id, so the new partitions have none. The
 * consumer's {@code SubscriptionState} holds its assignment by topic name, so it reads the new topic.
 * {@code ConsumerGroup.validateOffsetCommit} accepts any partition from a member whose epoch is current.
 */
final class A58 implements Reproduction {
    private static final int MESSAGES_EACH = 10;
    /** The default of group.consumer.assignment.interval.ms. */
    private static final long ASSIGNMENT_INTERVAL_MS = 1000;

    @Override
    public String control() {
        return "both members have group.protocol=classic";
    }

    @Override
    public boolean shows(Cluster cluster, Run run) throws Exception {
        var output = new TopicPartition(run.topic() + "-copies", 0);
        cluster.createTopic(run.topic(), 2, List.of(1), Map.of());
        cluster.createTopic(output.topic(), 1, List.of(1), Map.of());
        try (var first = new Copier("first", cluster, run, output)) {
            Wait.until("the first member has both partitions", () -> first.owned == 2);
            // Until then, the coordinator would compute no assignment for the second member.
            Thread.sleep(ASSIGNMENT_INTERVAL_MS);
            cluster.createTopicAgain(run.topic(), 2, List.of(1));
            try (var second = new Copier("second", cluster, run, output)) {
                Wait.until("the second member has a partition", () -> second.owned > 0);
                report("topic created again, second joins; partitions owned: first %d, second %d", first.owned, second.owned);
                for (int partition = 0; partition < 2; partition++) {
                    cluster.produce(new TopicPartition(run.topic(), partition), MESSAGES_EACH);
                }
                Wait.until("each member has one partition", () -> first.owned == 1 && second.owned == 1);
                Wait.until("all messages are copied", () -> Set.copyOf(cluster.read(output)).size() == 2 * MESSAGES_EACH);
            }
        }
        List<String> copies = cluster.read(output);
        report("a read_committed consumer gets %d copies of %d messages", copies.size(), 2 * MESSAGES_EACH);
        return copies.size() > 2 * MESSAGES_EACH;
    }

    /** The usual exactly-once loop on a thread of its own: each poll is copied and committed in one transaction. */
    private static final class Copier implements AutoCloseable {
        volatile int owned;

        private volatile boolean closing;
        private final FutureTask<Void> loop;

        Copier(String name, Cluster cluster, Run run, TopicPartition output) {
            loop = new FutureTask<>(() -> copy(name, cluster, run, output), null);
            new Thread(loop, name).start();
        }

        private void copy(String name, Cluster cluster, Run run, TopicPartition output) {
            var group = Map.of("group.id", run.group(), "group.protocol", run.control() ? "classic" : "consumer");
            var identity = Map.of("transactional.id", run.group() + "-" + name);
            try (var consumer = cluster.consumer(group);
                    var producer = Cluster.producer(cluster.bootstrap, identity)) {
                producer.initTransactions();
                consumer.subscribe(List.of(run.topic()));
                while (!closing) {
                    var messages = consumer.poll(Duration.ofMillis(100));
                    owned = consumer.assignment().size();
                    if (messages.isEmpty()) {
                        continue;
                    }
                    producer.beginTransaction();
                    for (var message : messages) {
                        producer.send(new ProducerRecord<>(output.topic(), message.partition() + "/" + message.value()));
                    }
                    producer.sendOffsetsToTransaction(messages.nextOffsets(), consumer.groupMetadata());
                    producer.commitTransaction();
                }
            }
        }

        /** Ends the loop, and throws what it threw. */
        @Override
        public void close() throws ExecutionException {
            closing = true;
            try {
                loop.get();
            } catch (InterruptedException interrupted) {
                throw new ExecutionException(interrupted);
            }
        }
    }
}
