package bugs;

import static bugs.Reproduction.report;

import java.util.List;
import java.util.Map;
import org.apache.kafka.common.TopicPartition;

/**
 * A replica that a reassignment removed stays an eligible leader replica (ELR), and is later elected with an empty log.
 *
 * <p>A topic has {@code min.insync.replicas=2}. A reassignment leaves partition 1 with one replica. The removed replica
 * deletes its log, but stays an eligible leader replica (ELR). A second reassignment adds it again, and the leader dies
 * before anything is copied. The controller elects the empty replica, although unclean elections are off. When the old
 * leader returns, all messages are gone.
 *
 * <p>Cause: {@code PartitionChangeBuilder.maybePopulateTargetElr} moves replicas that leave the ISR into the ELR, even
 * if they leave the partition. It clears the ELR once the ISR has the effective minimum size. But
 * {@code ReplicationControlManager.getTopicEffectiveMinIsr} caps that size by the number of replicas of partition 0,
 * for every partition. So the same steps are harmless on partition 0.
 */
final class A51 implements Reproduction {
    private static final int MESSAGES = 200;

    @Override
    public String control() {
        return "the same steps on partition 0 instead of partition 1";
    }

    @Override
    public boolean shows(Cluster cluster, Run run) throws Exception {
        var partition = new TopicPartition(run.topic(), run.control() ? 0 : 1);
        cluster.createTopic(run.topic(), 2, List.of(1, 2), Map.of("min.insync.replicas", "2"));
        cluster.produce(partition, MESSAGES);
        report("%d messages acknowledged with acks=all: %s", MESSAGES, cluster.describe(partition));

        cluster.reassign(partition, List.of(1));
        report("reassigned to [1]: %s", cluster.await(partition, "has one replica", state -> state.replicas().size() == 1));
        Wait.until("broker 2 has deleted its log", () -> !hasLog(cluster, 2, partition));

        // Losing the fetch responses simulates a partition that is too large to be copied at once.
        cluster.proxy(1).loseResponses();
        cluster.reassign(partition, List.of(1, 2));
        Wait.until("broker 2 has a new log", () -> hasLog(cluster, 2, partition));
        report("reassigned to [1, 2]: %s", cluster.await(partition, "has two replicas", state -> state.replicas().size() == 2));

        cluster.kill(1);
        report("broker 1 killed: %s", cluster.await(partition, "has lost its leader", state -> state.leader() != 1));
        cluster.proxy(1).heal();
        cluster.start(1);
        report("broker 1 started: %s", cluster.await(partition, "is in sync", state -> state.isr().size() == 2));

        int left = cluster.read(partition).size();
        report("the partition has %d of %d acknowledged messages", left, MESSAGES);
        return left < MESSAGES;
    }

    private static boolean hasLog(Cluster cluster, int broker, TopicPartition partition) throws Exception {
        var directories = cluster.admin.describeLogDirs(List.of(broker)).allDescriptions().get().get(broker);
        return directories.values().stream().anyMatch(directory -> directory.replicaInfos().containsKey(partition));
    }
}
