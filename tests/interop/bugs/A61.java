package bugs;

import static bugs.Reproduction.report;

import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.TopicPartition;

/**
 * A removed replica that stays an eligible leader replica (ELR) keeps the last known leader from being elected.
 *
 * <p>A reassignment leaves a partition with fewer replicas than {@code min.insync.replicas}, so a removed replica stays
 * in the ELR, as in A51. The only replica crashes and returns with its log. It is not elected. An unclean election
 * brings the partition back.
 *
 * <p>Cause: A broker leaves the ELR when it registers after an unclean shutdown.
 * {@code PartitionChangeBuilder.canElectLastKnownLeader} would elect it all the same, but only if the ELR is empty. The
 * removed replica is still there, and cannot lead.
 */
final class A61 implements Reproduction {
    private static final int MESSAGES = 10;

    @Override
    public String control() {
        return "min.insync.replicas=1 instead of 2";
    }

    @Override
    public boolean shows(Cluster cluster, Run run) throws Exception {
        var partition = new TopicPartition(run.topic(), 0);
        cluster.createTopic(run.topic(), 1, List.of(2, 1), Map.of("min.insync.replicas", run.control() ? "1" : "2"));
        cluster.produce(partition, MESSAGES);
        cluster.reassign(partition, List.of(2));
        report("reassigned to [2]: %s", cluster.await(partition, "has one replica", state -> state.replicas().size() == 1));

        cluster.kill(2);
        report("broker 2 killed: %s", cluster.await(partition, "has no leader", state -> state.leader() < 0));
        cluster.start(2);
        Wait.until("broker 2 is unfenced", () -> cluster.admin.describeCluster().nodes().get().size() == 2);
        boolean elected = Wait.within(Wait.WATCH, () -> cluster.describe(partition).leader() == 2);
        report("broker 2 is back%s: %s", elected ? "" : " for " + Wait.WATCH.toSeconds() + " s", cluster.describe(partition));
        if (!elected) {
            cluster.admin.electLeaders(ElectionType.UNCLEAN, Set.of(partition)).all().get();
            report("after an unclean election: %s", cluster.await(partition, "has a leader", state -> state.leader() == 2));
        }
        report("the partition has %d of %d messages", cluster.read(partition).size(), MESSAGES);
        return !elected;
    }
}
