package bugs;

import static bugs.Reproduction.report;

import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * A group leader that closes its idle connection to the only broker forgets its metadata, and rejoins because of that.
 *
 * <p>The leader of a classic group has no partition, and the cluster has one broker. The leader's
 * {@code connections.max.idle.ms}, here 8 seconds, is shorter than its {@code metadata.max.age.ms}. It closes its idle
 * connection, forgets its metadata, and starts a rebalance because its topic seems to have changed. This repeats.
 *
 * <p>Cause: After the close, the only broker is in its reconnect backoff.
 * {@code NetworkClient.DefaultMetadataUpdater.maybeUpdate} finds no available node and calls
 * {@code Metadata.rebootstrap}, which drops all topics. {@code ConsumerCoordinator.rejoinNeededOrPending} compares this
 * empty metadata with that of the last assignment.
 */
final class A55 implements Reproduction {
    private static final int REBALANCES = 3;
    /** Not every idle timeout causes a rebalance, so this leaves room for many. */
    private static final Duration LIMIT = Duration.ofMinutes(5);

    @Override
    public String control() {
        return "metadata.max.age.ms=2000, so that the leader's connection is never idle";
    }

    @Override
    public boolean shows(Cluster cluster, Run run) throws Exception {
        cluster.createTopic(run.topic(), 1, List.of(1), Map.of());
        var settings = new HashMap<>(Map.of("group.protocol", "classic", "connections.max.idle.ms", "8000"));
        if (run.control()) {
            settings.put("metadata.max.age.ms", "2000");
        }
        // The first member leads the group. The range assignor gives the partition to the first in alphabetical order.
        try (var standby = new Member("standby", cluster.bootstrap, run, settings)) {
            Wait.until("standby leads the group", () -> !standby.owned().isEmpty());
            try (var reader = new Member("reader", cluster.bootstrap, run, Map.of("group.protocol", "classic"))) {
                Wait.until("reader has the partition", () -> !reader.owned().isEmpty() && reader.generation() > 0);
                int before = reader.generation();
                report("generation %d: %s", before, cluster.groupSummary(run.group()));

                long start = System.nanoTime();
                Wait.within(run.control() ? Wait.WATCH : LIMIT, () -> reader.generation() >= before + REBALANCES);
                long seconds = (System.nanoTime() - start) / 1_000_000_000;
                int rebalances = reader.generation() - before;
                report("%d rebalances in %d s, without a change of members or topics", rebalances, seconds);
                String standbyLog = "clientId=standby, groupId=" + run.group();
                report("standby has rebootstrapped %d times", Cluster.clientLog(standbyLog, "Rebootstrapping").size());
                var reasons = Cluster.clientLog(standbyLog, "cached metadata has changed from");
                if (!reasons.isEmpty()) {
                    report("standby logs: %s", reasons.get(0).substring(reasons.get(0).indexOf("cached metadata")));
                }
                return rebalances >= REBALANCES && !reasons.isEmpty();
            }
        }
    }
}
