package bugs;

import static bugs.Reproduction.report;

import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.ConsumerGroupHeartbeatResponse;

/**
 * A consumer applies an assignment after its automatic commit, although the coordinator has replaced it meanwhile.
 *
 * <p>A member with {@code group.protocol=consumer} and automatic commits is assigned a partition. It commits first, and
 * that request and its next heartbeat are lost. A second member joins, and the coordinator moves the partition to it.
 * The first member's next poll still calls {@code onPartitionsAssigned} with the partition, while the second one owns
 * it.
 *
 * <p>The first member gives the partition up again without having received a message from it. So this reproduction
 * shows two owners, which matters to a rebalance listener that takes a lock or opens a state store. It does not show
 * messages that are processed twice.
 *
 * <p>Cause: {@code AbstractMembershipManager.maybeReconcile} fixes the assignment before the commit and applies it
 * afterwards. {@code maybeAbortReconciliation} does not check whether the target assignment has changed meanwhile. The
 * heartbeat that follows the lost one does not list the partition yet, so {@code CurrentAssignmentBuilder} counts it as
 * revoked.
 */
final class A54 implements Reproduction {
    private static final int MESSAGES = 10;

    @Override
    public String control() {
        return "enable.auto.commit=false";
    }

    @Override
    public boolean shows(Cluster cluster, Run run) throws Exception {
        cluster.createTopic(run.topic(), 1, List.of(1), Map.of());
        cluster.produce(new TopicPartition(run.topic(), 0), MESSAGES);
        var settings = Map.of("group.protocol", "consumer", "enable.auto.commit", String.valueOf(!run.control()));
        Proxy proxy = cluster.proxy(1);
        try (var first = new Member("first", proxy.address(), run, settings)) {
            Wait.until("first has read partition 0", () -> first.received() == MESSAGES);
            proxy.loseRequestsAfter(A54::assignsNewPartition);
            cluster.increasePartitions(run.topic(), 2);
            cluster.produce(new TopicPartition(run.topic(), 1), MESSAGES);
            // Only after a failed heartbeat does the next one list the partitions that the member owns.
            Wait.until("a heartbeat of first is lost", () -> proxy.hasLost(ApiKeys.CONSUMER_GROUP_HEARTBEAT));
            report("first is assigned the new partition 1, then its requests are lost; it owns %s", first.owned());

            try (var second = new Member("second", cluster.bootstrap, run, settings)) {
                Wait.until("second has joined", () -> cluster.describeGroup(run.group()).members().size() == 2);
                return ownedTwice(cluster, run, first, second);
            }
        }
    }

    /** Ends the losses while first is between two polls, and returns whether both members then own partition 1. */
    private static boolean ownedTwice(Cluster cluster, Run run, Member first, Member second) throws Exception {
        var overlap = new AtomicReference<String>();
        Runnable compare = () -> {
            if (first.owned().contains(1) && second.owned().contains(1)) {
                overlap.compareAndSet(null, "first owns %s and second owns %s".formatted(first.owned(), second.owned()));
            }
        };
        first.onAssigned(compare);
        second.onAssigned(compare);
        first.suspendPolling();
        cluster.proxy(1).heal();
        // In the control, the coordinator rightly waits for first's next poll, and this wait ends by its limit.
        Wait.within(Wait.WATCH, () -> second.receivedFrom(1) == MESSAGES);
        report("second joins, the losses end, first is between two polls; second owns %s", second.owned());

        first.resumePolling();
        Wait.until("second alone has partition 1", () -> !first.owned().contains(1) && second.receivedFrom(1) == MESSAGES);
        report("first polls again; in onPartitionsAssigned, %s", overlap.get() == null ? "no partition has two owners" : overlap);
        report("in the end: %s", cluster.groupSummary(run.group()));
        report("messages of partition 1: first received %d, second %d", first.receivedFrom(1), second.receivedFrom(1));
        return overlap.get() != null;
    }

    private static boolean assignsNewPartition(AbstractResponse response) {
        return response instanceof ConsumerGroupHeartbeatResponse heartbeat
                && heartbeat.data().assignment() != null
                && heartbeat.data().assignment().topicPartitions().stream().anyMatch(topic -> topic.partitions().contains(1));
    }
}
