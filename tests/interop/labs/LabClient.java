import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Does what a producer or a consumer of a scenario does, with Apache Kafka's client.
 *
 * <p>The arguments are the kind, and then Kafka's settings as NAME=VALUE. System properties have the scenario's keys.
 */
public final class LabClient {
    private static volatile boolean running = true;

    public static void main(String[] args) {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS"));
        Arrays.stream(args).skip(1).map(arg -> arg.split("=", 2)).forEach(pair -> settings.put(pair[0], pair[1]));
        Thread main = Thread.currentThread();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> stop(main)));
        if (args[0].equals("producer")) {
            produce(settings);
        } else {
            consume(settings);
        }
    }

    /** Lets the client close in order after SIGTERM. */
    private static void stop(Thread main) {
        running = false;
        LockSupport.unpark(main);
        try {
            main.join();
        } catch (InterruptedException error) {
            Thread.currentThread().interrupt();
        }
    }

    private static void produce(Properties settings) {
        String topic = System.getProperty("topic");
        long interval = Math.round(1e9 / Double.parseDouble(System.getProperty("rate").replace("/s", "")));
        long count = Long.getLong("count", Long.MAX_VALUE);
        int keys = Integer.getInteger("keys", 0);
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            long start = System.nanoTime();
            for (long number = 0; running; ) {
                long early = number < count ? start + number * interval - System.nanoTime() : Long.MAX_VALUE;
                if (early > 0) {
                    LockSupport.parkNanos(early);
                    continue;
                }
                String key = keys > 0 ? "k" + number % keys : null;
                producer.send(new ProducerRecord<>(topic, key, String.format("%-100s", "message " + number++)));
            }
        }
    }

    private static void consume(Properties settings) {
        String group = System.getProperty("group");
        if (group != null) {
            settings.put("group.id", group);
        }
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            if (group != null) {
                consumer.subscribe(listed("topics"));
            } else {
                consumer.assign(listed("partitions").stream().map(LabClient::partition).toList());
                if ("beginning".equals(System.getProperty("from"))) {
                    consumer.seekToBeginning(consumer.assignment());
                }
            }
            while (running) {
                consumer.poll(Duration.ofMillis(500));
            }
        }
    }

    private static List<String> listed(String property) {
        return List.of(System.getProperty(property).split(","));
    }

    private static TopicPartition partition(String name) {
        int dash = name.lastIndexOf('-');
        return new TopicPartition(name.substring(0, dash), Integer.parseInt(name.substring(dash + 1)));
    }
}
