package bugs;

import static bugs.Reproduction.report;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.TopicPartition;

/**
 * A static group leader that returns skips the assignment, and so never assigns partitions that were added meanwhile.
 *
 * <p>The leader of a classic group has a {@code group.instance.id}. It is restarted within its session timeout, and its
 * topic gets more partitions meanwhile. It returns to its old assignment. The group is stable, and the new partitions
 * have no consumer, although the member refreshes its metadata every 3 seconds.
 *
 * <p>Cause: {@code GroupMetadataManager.updateStaticMemberThenRebalanceOrCompleteJoin} lets a returning static leader
 * skip the assignment. {@code ConsumerCoordinator.onLeaderElected} then records the current metadata as the basis of
 * the old assignment, so {@code rejoinNeededOrPending} finds no change.
 */
final class A53 implements Reproduction {
    private static final int PARTITIONS = 4;
    private static final int MESSAGES_EACH = 10;

    @Override
    public String control() {
        return "no group.instance.id";
    }

    @Override
    public boolean shows(Cluster cluster, Run run) throws Exception {
        cluster.createTopic(run.topic(), 1, List.of(1), Map.of());
        var settings = new HashMap<>(Map.of("group.protocol", "classic", "metadata.max.age.ms", "3000"));
        if (!run.control()) {
            settings.put("group.instance.id", "reader");
        }
        try (var member = new Member("reader", cluster.bootstrap, run, settings)) {
            Wait.until("the member has its partition", () -> !member.owned().isEmpty());
        }
        cluster.increasePartitions(run.topic(), PARTITIONS);
        report("the only member is closed, the topic grows from 1 to %d partitions, the member starts again", PARTITIONS);

        try (var member = new Member("reader", cluster.bootstrap, run, settings)) {
            for (int partition = 0; partition < PARTITIONS; partition++) {
                cluster.produce(new TopicPartition(run.topic(), partition), MESSAGES_EACH);
            }
            Wait.until("the member has read partition 0", () -> member.receivedFrom(0) == MESSAGES_EACH);
            int sent = PARTITIONS * MESSAGES_EACH;
            boolean complete = Wait.within(Wait.WATCH, () -> member.received() == sent);
            report("%s%s", complete ? "" : "after " + Wait.WATCH.toSeconds() + " s: ", cluster.groupSummary(run.group()));
            report("the member has received %d of %d messages", member.received(), sent);
            return member.owned().size() < PARTITIONS;
        }
    }
}
