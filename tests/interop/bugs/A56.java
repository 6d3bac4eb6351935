package bugs;

import static bugs.Reproduction.report;

import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;

/**
 * Setting min.insync.replicas clears the eligible leader replicas (ELR) of a partition that has no other candidate.
 *
 * <p>The only replica of a partition is stopped cleanly. Meanwhile {@code min.insync.replicas} is set on the topic,
 * here to the value that it already has by default. The broker returns with all messages, and is not elected. An
 * unclean election brings the partition back.
 *
 * <p>Cause: {@code ConfigurationControlManager.createClearElrRecordsAsNeeded} writes a {@code ClearElrRecord} whenever
 * this setting is written. {@code ReplicationControlManager.removeTopicElrs} then clears the ELR and the last known
 * leader, even where the ISR is empty. That leaves {@code PartitionChangeBuilder.electAnyLeader} without a candidate.
 */
final class A56 implements Reproduction {
    private static final int MESSAGES = 10;

    @Override
    public String control() {
        return "retention.ms is set instead of min.insync.replicas";
    }

    @Override
    public boolean shows(Cluster cluster, Run run) throws Exception {
        var partition = new TopicPartition(run.topic(), 0);
        cluster.createTopic(run.topic(), 1, List.of(2), Map.of());
        cluster.produce(partition, MESSAGES);
        cluster.stop(2);
        report("broker 2 stopped in order: %s", cluster.await(partition, "has no leader", state -> state.leader() < 0));

        var setting = run.control() ? new ConfigEntry("retention.ms", "3600000") : new ConfigEntry("min.insync.replicas", "1");
        var topic = new ConfigResource(ConfigResource.Type.TOPIC, run.topic());
        var change = new AlterConfigOp(setting, AlterConfigOp.OpType.SET);
        cluster.admin.incrementalAlterConfigs(Map.of(topic, List.of(change))).all().get();
        Wait.until("broker 1 has the setting", () -> {
            ConfigEntry current = cluster.admin.describeConfigs(List.of(topic)).all().get().get(topic).get(setting.name());
            return current.source() == ConfigEntry.ConfigSource.DYNAMIC_TOPIC_CONFIG;
        });
        report("%s=%s set: %s", setting.name(), setting.value(), cluster.describe(partition));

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
