import java.time.Duration;
import java.util.Map;
import org.apache.kafka.connect.mirror.RemoteClusterUtils;

/** Prints what RemoteClusterUtils finds on a mirror's target. Arguments: bootstrap servers, source alias, group. */
public final class RemoteOffsets {
    private RemoteOffsets() {}

    public static void main(String[] args) throws Exception {
        Map<String, Object> properties = Map.of("bootstrap.servers", args[0]);
        System.out.println("upstream " + RemoteClusterUtils.upstreamClusters(properties));
        System.out.println("hops " + RemoteClusterUtils.replicationHops(properties, args[1]));
        System.out.println("checkpoints " + RemoteClusterUtils.checkpointTopics(properties));
        RemoteClusterUtils.translateOffsets(properties, args[1], args[2], Duration.ofSeconds(60))
                .forEach((partition, offset) -> System.out.println(partition + " " + offset.offset()));
    }
}
