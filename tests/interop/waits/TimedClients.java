import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Runs several of Apache Kafka's clients, each of which prints "waited NAME MILLISECONDS" for its longest wait so far.
 * A producer also prints "failed NAME MILLISECONDS" for each message that fails.
 *
 * <p>Each argument is a client, as KEY=VALUE pairs with commas between them. The keys are Kafka's settings, "topic", and
 * for a producer "rate" and "keys". A client with a "group.id" is a consumer.
 */
public final class TimedClients {
    private static final String VALUE = "x".repeat(100);
    private static final Duration POLL_TIMEOUT = Duration.ofMillis(500);
    /** Earlier messages wait for the start of a consumer, and not for a failover. */
    private static final long WARM_UP_MS = 10_000;

    private final Properties settings = new Properties();
    private final AtomicLong longestMs = new AtomicLong(-1);

    public static void main(String[] args) {
        for (String arg : args) {
            TimedClients client = new TimedClients(arg);
            new Thread(client.settings.containsKey("group.id") ? client::consume : client::produce).start();
        }
    }

    private TimedClients(String pairs) {
        settings.put("bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS"));
        Arrays.stream(pairs.split(",")).map(pair -> pair.split("=", 2)).forEach(pair -> settings.put(pair[0], pair[1]));
    }

    private void produce() {
        long intervalNs = Math.round(1e9 / Double.parseDouble(settings.getProperty("rate")));
        int keys = Integer.parseInt(settings.getProperty("keys"));
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());

        long start = System.nanoTime();
        for (long number = 0; ; number++) {
            long due = start + number * intervalNs;
            while (System.nanoTime() < due) {
                LockSupport.parkNanos(due - System.nanoTime());
            }
            var record = new ProducerRecord<>(settings.getProperty("topic"), keys > 0 ? "k" + number % keys : null, VALUE);
            producer.send(record, (metadata, error) -> {
                long waitedMs = (System.nanoTime() - due) / 1_000_000;
                report(waitedMs);
                if (error != null) {
                    System.out.println("failed " + settings.getProperty("client.id") + " " + waitedMs);
                }
            });
        }
    }

    /** The topic must have the timestamp type LogAppendTime. */
    private void consume() {
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(settings.getProperty("topic")));

        long warmAt = System.currentTimeMillis() + WARM_UP_MS;
        while (true) {
            for (var record : consumer.poll(POLL_TIMEOUT)) {
                if (record.timestamp() >= warmAt) {
                    report(System.currentTimeMillis() - record.timestamp());
                }
            }
        }
    }

    private void report(long waitedMs) {
        if (longestMs.getAndAccumulate(waitedMs, Math::max) < waitedMs) {
            System.out.println("waited " + settings.getProperty("client.id") + " " + waitedMs);
        }
    }
}
