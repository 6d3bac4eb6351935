package bugs;

import static bugs.Reproduction.report;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.TopicPartition;

/**
 * Each member of a classic group delays a rebalance by max.poll.interval.ms, retrying commits for deleted partitions.
 *
 * <p>A classic group with automatic commits reads a topic that is deleted and created again with fewer partitions. The
 * leader waits for {@code max.poll.interval.ms} before it starts the rebalance. Then the other member waits just as
 * long. With the default of five minutes, the rebalance would take ten.
 *
 * <p>Cause: {@code ConsumerCoordinator.onJoinPrepare} commits the positions of all assigned partitions before the
 * member joins again. The missing partitions get {@code UNKNOWN_TOPIC_OR_PARTITION}, which is retriable, so the commit
 * is repeated until the rebalance timeout expires.
 */
final class A59 implements Reproduction {
    private static final Duration MAX_POLL_INTERVAL = Duration.ofSeconds(20);
    private static final int PARTITIONS = 4;
    private static final int MESSAGES = 10;

    @Override
    public String control() {
        return "enable.auto.commit=false";
    }

    @Override
    public boolean shows(Cluster cluster, Run run) throws Exception {
        cluster.createTopic(run.topic(), PARTITIONS, List.of(1), Map.of());
        var settings = Map.of(
                "group.protocol", "classic",
                "enable.auto.commit", String.valueOf(!run.control()),
                "allow.auto.create.topics", "false",
                "heartbeat.interval.ms", "500",
                "max.poll.interval.ms", String.valueOf(MAX_POLL_INTERVAL.toMillis()));
        try (var first = new Member("first", cluster.bootstrap, run, settings);
                var second = new Member("second", cluster.bootstrap, run, settings)) {
            Wait.until("each member has two partitions", () -> first.owned().size() == 2 && second.owned().size() == 2);
            // A member commits only partitions in which it has a position.
            for (int partition = 0; partition < PARTITIONS; partition++) {
                cluster.produce(new TopicPartition(run.topic(), partition), 1);
            }
            Wait.until("each partition is read", () -> first.received() + second.received() == PARTITIONS);
            report("%s", cluster.groupSummary(run.group()));

            cluster.admin.deleteTopics(List.of(run.topic())).all().get();
            long deleted = System.nanoTime();
            cluster.createTopic(run.topic(), 1, List.of(1), Map.of());
            report("the topic is deleted and created again with 1 partition; max.poll.interval.ms=%d", MAX_POLL_INTERVAL.toMillis());
            Wait.until("only partition 0 is assigned", () -> {
                var owned = List.of(first.owned(), second.owned());
                return owned.contains(List.of(0)) && owned.contains(List.<Integer>of());
            });
            Duration delay = Duration.ofNanos(System.nanoTime() - deleted);
            int before = first.received() + second.received();
            cluster.produce(new TopicPartition(run.topic(), 0), MESSAGES);
            Wait.until("the group reads again", () -> first.received() + second.received() > before);
            report("the rebalance is complete after %d s", delay.toSeconds());
            // One interval would be the limit of a single rebalance.
            return delay.compareTo(MAX_POLL_INTERVAL.multipliedBy(3).dividedBy(2)) > 0;
        }
    }
}
