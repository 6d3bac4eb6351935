package bugs;

import static bugs.Reproduction.report;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;

/** Without idempotence, a later batch overtakes one that is split after MESSAGE_TOO_LARGE. This is not a bug in Kafka. */
final class SplitBatch implements Reproduction {
    private static final int MESSAGES = 30;

    @Override
    public String control() {
        return "max.in.flight.requests.per.connection=1 instead of the default, 5";
    }

    @Override
    public boolean shows(Cluster cluster, Run run) throws Exception {
        cluster.createTopic(run.topic(), 1, List.of(1), Map.of("max.message.bytes", "5000"));
        var settings = Map.of(
                "enable.idempotence", "false",
                "max.in.flight.requests.per.connection", run.control() ? "1" : "5",
                "batch.size", "7000",
                "linger.ms", "1000");
        try (var producer = Cluster.producer(cluster.proxy(1).address(), settings)) {
            List<Future<?>> acknowledgements = new ArrayList<>();
            for (int number = 0; number < MESSAGES; number++) {
                // Batches alternate: two messages that together are too large, then one that is accepted.
                String value = String.format("%-" + (number % 3 == 2 ? 4000 : 3000) + "d", number);
                acknowledgements.add(producer.send(new ProducerRecord<>(run.topic(), 0, null, value)));
            }
            for (Future<?> acknowledgement : acknowledgements) {
                acknowledgement.get();
            }
        }
        List<Integer> numbers = cluster.read(new TopicPartition(run.topic(), 0)).stream()
                .map(value -> Integer.valueOf(value.strip()))
                .toList();
        report("every send succeeded; the log has %s", numbers);
        return !numbers.equals(numbers.stream().sorted().toList());
    }
}
