package bugs;

import static bugs.Reproduction.report;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Future;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;

/**
 * A restarted broker knows only a producer's last batch, so the producer writes the batches in flight a second time.
 *
 * <p>An idempotent producer has five batches in flight. The broker appends them, its responses are lost, and it is
 * restarted cleanly. It then refuses the producer's retry, and the producer writes all five batches again. Every send
 * succeeds.
 *
 * <p>Cause: A running broker recognises a producer's last five batches, but {@code ProducerStateManager.writeSnapshot}
 * stores only the last one. After the restart, {@code ProducerAppendInfo.checkSequence} rejects the retry of an earlier
 * batch as out of order. {@code TransactionManager.canRetry} treats this as a gap: the producer bumps its epoch and
 * numbers its batches from 0 again.
 *
 * <p>The scenario has three replicas and pauses the producer; this reproduction has one replica and loses responses.
 */
final class A52 implements Reproduction {
    private static final int BATCHES = 5;

    @Override
    public String control() {
        return "max.in.flight.requests.per.connection=1 instead of the default, 5";
    }

    @Override
    public boolean shows(Cluster cluster, Run run) throws Exception {
        var partition = new TopicPartition(run.topic(), 0);
        cluster.createTopic(run.topic(), 1, List.of(1), Map.of());
        int inFlight = run.control() ? 1 : BATCHES;
        var settings = Map.of(
                "client.id", run.topic(),
                "enable.idempotence", "true",
                "max.in.flight.requests.per.connection", String.valueOf(inFlight),
                // Only the restart may cause a retry, and no batch may expire during it, however busy the machine is.
                "request.timeout.ms", "300000",
                "delivery.timeout.ms", "600000");
        Proxy proxy = cluster.proxy(1);
        try (var producer = Cluster.producer(proxy.address(), settings)) {
            producer.send(new ProducerRecord<>(run.topic(), "m0")).get();
            proxy.loseResponses();
            List<Future<?>> acknowledgements = new ArrayList<>();
            for (int number = 1; number <= BATCHES; number++) {
                acknowledgements.add(producer.send(new ProducerRecord<>(run.topic(), "m" + number)));
                // Waiting for the append puts each message into a batch of its own.
                long end = 1 + Math.min(number, inFlight);
                Wait.until("the log ends at offset " + end, () -> cluster.highWatermark(partition) == end);
            }
            report("m0 is acknowledged, later responses are lost; the log has %s", cluster.read(partition));

            cluster.stop(1);
            proxy.heal();
            cluster.start(1);
            for (Future<?> acknowledgement : acknowledgements) {
                acknowledgement.get();
            }
        }
        boolean refused = !Cluster.clientLog("clientId=" + run.topic(), "OUT_OF_ORDER_SEQUENCE_NUMBER").isEmpty();
        report("broker restarted in order; a retry got OUT_OF_ORDER_SEQUENCE_NUMBER: %s", refused ? "yes" : "no");
        List<String> values = cluster.read(partition);
        report("every send succeeded; the log has %s", values);
        return Set.copyOf(values).size() < values.size();
    }
}
