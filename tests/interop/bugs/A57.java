package bugs;

import static bugs.Reproduction.report;

import java.util.List;
import java.util.Map;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.TopicPartition;

/**
 * The rebalance after a downgrade to the classic protocol is not stored, so a coordinator that loads the group skips it.
 *
 * <p>A group has one member of each protocol. The member with {@code group.protocol=consumer} leaves, so the group
 * becomes a classic one and begins a rebalance. The coordinator is restarted before the other member's next heartbeat
 * arrives. Afterwards the group is stable, and the partition of the member that left has no consumer.
 *
 * <p>Cause: {@code GroupMetadataManager.convertToClassicGroup} stores the group as a stable one, with the old
 * assignment of the remaining members. The rebalance that it then begins exists only in memory.
 *
 * <p>The scenario moves the coordinator to another broker; this reproduction restarts the only broker.
 */
final class A57 implements Reproduction {
    private static final int MESSAGES_EACH = 10;

    @Override
    public String control() {
        return "the member that stays also has group.protocol=consumer";
    }

    @Override
    public boolean shows(Cluster cluster, Run run) throws Exception {
        cluster.createTopic(run.topic(), 2, List.of(1), Map.of());
        Proxy proxy = cluster.proxy(1);
        var protocol = Map.of("group.protocol", run.control() ? "consumer" : "classic");
        var leaves = new Member("leaves", cluster.bootstrap, run, Map.of("group.protocol", "consumer"));
        Wait.until("the first member has both partitions", () -> leaves.owned().size() == 2);
        try (var stays = new Member("stays", proxy.address(), run, protocol)) {
            Wait.until("each member has one partition", () -> leaves.owned().size() == 1 && stays.owned().size() == 1
                    && cluster.describeGroup(run.group()).groupState() == GroupState.STABLE);
            report("two members: %s", cluster.groupSummary(run.group()));

            // This widens the interval between two heartbeats, in which the member cannot learn of a rebalance.
            proxy.loseRequests();
            leaves.close();
            Wait.until("one member is left", () -> cluster.describeGroup(run.group()).members().size() == 1);
            report("one has left: %s", cluster.groupSummary(run.group()));
            cluster.stop(1);
            proxy.heal();
            cluster.start(1);

            for (int partition = 0; partition < 2; partition++) {
                cluster.produce(new TopicPartition(run.topic(), partition), MESSAGES_EACH);
            }
            Wait.until("the member reads again", () -> stays.received() >= MESSAGES_EACH);
            int sent = 2 * MESSAGES_EACH;
            boolean complete = Wait.within(Wait.WATCH, () -> stays.received() >= sent);
            String when = complete ? "after" : Wait.WATCH.toSeconds() + " s after";
            report("%s the coordinator's restart: %s", when, cluster.groupSummary(run.group()));
            report("the member has received %d of %d messages", stays.received(), sent);
            return stays.owned().size() == 1 && cluster.describeGroup(run.group()).groupState() == GroupState.STABLE;
        }
    }
}
