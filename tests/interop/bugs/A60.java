package bugs;

import static bugs.Reproduction.report;

import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.protocol.ApiKeys;

/**
 * A leader without state for a producer accepts any sequence number, so a later batch overtakes one that then never fits.
 *
 * <p>An idempotent producer has a batch in flight to a broker that does not answer. The topic is deleted and created
 * again on another broker, which accepts the producer's next batch. From then on it refuses the earlier batch. The
 * producer repeats it until {@code delivery.timeout.ms} has passed, and the send fails, although the cluster is
 * healthy.
 *
 * <p>Cause: {@code ProducerAppendInfo.checkSequence} accepts any sequence number from a producer for which the leader
 * has no state. {@code TransactionManager.canRetry} takes OUT_OF_ORDER_SEQUENCE_NUMBER for a batch that does not follow
 * the last acknowledged one to mean that an earlier batch is still on its way.
 */
final class A60 implements Reproduction {
    @Override
    public String control() {
        return "max.in.flight.requests.per.connection=1 instead of the default, 5";
    }

    @Override
    public boolean shows(Cluster cluster, Run run) throws Exception {
        var partition = new TopicPartition(run.topic(), 0);
        String other = run.topic() + "-other";
        cluster.createTopic(run.topic(), 1, List.of(1), Map.of());
        cluster.createTopic(other, 1, List.of(2), Map.of());
        var settings = Map.of(
                "client.id", run.topic(),
                "enable.idempotence", "true",
                "max.in.flight.requests.per.connection", run.control() ? "1" : "5",
                "metadata.max.age.ms", "1000",
                // The losses must end before the request times out, also on a busy machine.
                "request.timeout.ms", "40000",
                "delivery.timeout.ms", "45000");
        Proxy proxy = cluster.proxy(1);
        try (var producer = Cluster.producer(cluster.proxy(2).address(), settings)) {
            // With an idle connection to broker 2, the producer asks that broker for metadata.
            producer.send(new ProducerRecord<>(other, "m")).get();
            producer.send(new ProducerRecord<>(run.topic(), "m0")).get();
            proxy.loseRequestsFrom(ApiKeys.PRODUCE);
            var first = producer.send(new ProducerRecord<>(run.topic(), "m1"));
            Wait.until("m1 is lost", () -> proxy.hasLost(ApiKeys.PRODUCE));

            cluster.createTopicAgain(run.topic(), 1, List.of(2));
            Wait.until("the producer knows the new leader", () -> isLeader(2, producer, run.topic()));
            report("m1 is in flight to broker 1; the topic is deleted and created again on broker 2; m2 is sent");
            var second = producer.send(new ProducerRecord<>(run.topic(), "m2"));
            if (!run.control()) {
                second.get();
            }
            proxy.heal();
            Wait.until("m1 is sent again", () -> first.isDone() || wasRefused(run));
            report("the losses end; m1 gets OUT_OF_ORDER_SEQUENCE_NUMBER: %s", wasRefused(run) ? "yes" : "no");
            producer.send(new ProducerRecord<>(run.topic(), "m3")).get();
            boolean expired = hasExpired(first);
            report("m3 is sent; m1 %s; the log has %s", expired ? "expires" : "is acknowledged", cluster.read(partition));
            return expired && wasRefused(run);
        }
    }

    private static boolean wasRefused(Run run) throws IOException {
        return !Cluster.clientLog("clientId=" + run.topic(), "OUT_OF_ORDER_SEQUENCE_NUMBER").isEmpty();
    }

    private static boolean hasExpired(Future<?> acknowledgement) throws Exception {
        try {
            acknowledgement.get();
            return false;
        } catch (ExecutionException failure) {
            if (failure.getCause() instanceof TimeoutException) {
                return true;
            }
            throw failure;
        }
    }

    private static boolean isLeader(int broker, Producer<String, String> producer, String topic) {
        Node leader = producer.partitionsFor(topic).get(0).leader();
        return leader != null && leader.id() == broker;
    }
}
