import java.time.Duration;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.StringJoiner;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.errors.WakeupException;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Does what a producer or a consumer of a scenario does, with Apache Kafka's client.
 *
 * <p>The arguments are the kind, and then Kafka's settings as NAME=VALUE. System properties have the scenario's keys.
 * Standard output has what only the application knows, as addons/programs/src/observer/stand_ins.rs describes.
 *
 * <p>This file stays valid for Java 17: it is compiled with the user's JDK, which may be any that Kafka supports.
 */
public final class ScenarioClient {
    private static final CountDownLatch ENDED = new CountDownLatch(1);
    private static volatile boolean running = true;

    public static void main(String[] args) {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS"));
        settings.put("client.id", processName());
        for (String setting : Arrays.copyOfRange(args, 1, args.length)) {
            String[] pair = setting.split("=", 2);
            settings.put(pair[0], pair[1]);
        }

        try {
            if (args[0].equals("producer")) {
                new ProducerLoop(settings).run();
            } else {
                new ConsumerLoop(settings).run();
            }
        } catch (RuntimeException | Error error) {
            // Like a scenario's client, it ends without a commit and without leaving its group.
            report("crashed", Errors.forException(error).code(), error.toString().replace('\n', ' '));
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
        ENDED.countDown();
    }

    private static String processName() {
        String name = System.getProperty("name");
        return Integer.getInteger("instances", 1) > 1 ? name + "." + System.getenv("HIGHWATER_INSTANCE") : name;
    }

    /** Lets the client close in order after SIGTERM. The action must end whatever the main thread waits for. */
    private static void onStop(Runnable action) {
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            running = false;
            action.run();
            try {
                ENDED.await();
            } catch (InterruptedException error) {
                throw new IllegalStateException(error);
            }
            Runtime.getRuntime().halt(0);
        }));
    }

    private static void report(Object... words) {
        StringJoiner line = new StringJoiner(" ", "", "\n");
        for (Object word : words) {
            line.add(word.toString());
        }
        System.out.print(line);
    }

    private static final class ProducerLoop {
        private static final int NO_PARTITION = -1;
        /** A send() that takes longer has waited for metadata or memory. */
        private static final long UNBLOCKED_SEND_NANOS = 1_000_000;

        private final String name = processName();
        private final String topic = System.getProperty("topic");
        private final Integer partition = Integer.getInteger("partition");
        private final double rate = Double.parseDouble(System.getProperty("rate", "10").replace("/s", ""));
        private final long count = Long.getLong("count", Long.MAX_VALUE);
        private final long keys = Long.getLong("keys", 0);
        private final int size = Integer.getInteger("size", 100);
        private final long first = Long.parseLong(System.getenv().getOrDefault("HIGHWATER_FIRST_MESSAGE", "0"));
        private final KafkaProducer<String, String> producer;

        ProducerLoop(Properties settings) {
            producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        }

        void run() {
            Thread main = Thread.currentThread();
            // Only another thread's close() ends a blocked send().
            onStop(() -> {
                LockSupport.unpark(main);
                producer.close();
            });

            long start = System.nanoTime();
            long blockedUntil = start;
            long number = first;
            while (running && number < count) {
                long scheduled = start + Math.round((number - first) * 1e9 / rate);
                long now = System.nanoTime();
                if (now < scheduled) {
                    LockSupport.parkNanos(scheduled - now);
                    continue;
                }

                report("sent", number, scheduled < blockedUntil ? now - scheduled : 0);
                send(number++);
                if (System.nanoTime() - now > UNBLOCKED_SEND_NANOS) {
                    blockedUntil = System.nanoTime();
                }
            }

            producer.flush();
            while (running) {
                LockSupport.park();
            }
        }

        private void send(long number) {
            String key = keys > 0 ? "k" + number % keys : null;
            String message = name + "-" + number;
            String value = message + " ".repeat(Math.max(0, size - message.length()));
            try {
                producer.send(new ProducerRecord<>(topic, partition, key, value), (metadata, error) -> {
                    if (error == null) {
                        report("acked", number, metadata.partition());
                    } else {
                        report("failed", number, metadata.partition(), Errors.forException(error).code());
                    }
                });
            } catch (KafkaException | IllegalStateException error) {
                report("failed", number, NO_PARTITION, Errors.forException(error).code());
            }
        }
    }

    private static final class ConsumerLoop implements ConsumerRebalanceListener {
        private static final Duration POLL_TIMEOUT = Duration.ofMillis(500);

        private final String group = System.getProperty("group");
        private final String commit = group == null ? "none" : System.getProperty("commit", "auto");
        private final long processingNanos = Long.getLong("processing_nanos", 0);
        private final Map<TopicPartition, Long> reportedPositions = new HashMap<>();
        private final KafkaConsumer<String, String> consumer;

        ConsumerLoop(Properties settings) {
            if (group != null) {
                settings.put("group.id", group);
            }
            if (!commit.equals("auto")) {
                settings.put("enable.auto.commit", "false");
            }
            consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        }

        void run() {
            onStop(consumer::wakeup);
            if (listed("topics").isEmpty()) {
                assign();
            } else {
                consumer.subscribe(listed("topics"), this);
            }

            try {
                while (true) {
                    ConsumerRecords<String, String> records = consumer.poll(POLL_TIMEOUT);
                    if (!records.isEmpty()) {
                        commitIf("before");
                        process(records);
                        commitIf("after");
                    }
                    reportPositions();
                }
            } catch (WakeupException stopped) {
                consumer.close();
            }
        }

        private void assign() {
            consumer.assign(listed("partitions").stream().map(ConsumerLoop::partition).toList());
            for (String from : listed("from")) {
                switch (from) {
                    case "beginning" -> consumer.seekToBeginning(consumer.assignment());
                    case "end" -> consumer.seekToEnd(consumer.assignment());
                    default -> consumer.seek(partition(from.split("=")[0]), Long.parseLong(from.split("=")[1]));
                }
            }
        }

        private void commitIf(String when) {
            if (!commit.equals(when)) {
                return;
            }
            try {
                consumer.commitSync();
            } catch (WakeupException stopped) {
                // A scenario's consumer stops only between polls.
                consumer.commitSync();
                consumer.wakeup();
            }
        }

        private void process(ConsumerRecords<String, String> records) {
            int index = 0;
            for (var record : records) {
                int epoch = record.leaderEpoch().orElse(-1);
                report("polled", record.topic(), record.partition(), record.offset(), epoch, index++);
            }

            long end = System.nanoTime() + processingNanos * records.count();
            while (System.nanoTime() < end) {
                LockSupport.parkNanos(end - System.nanoTime());
            }
        }

        private void reportPositions() {
            for (TopicPartition partition : consumer.assignment()) {
                try {
                    Long position = consumer.position(partition, Duration.ZERO);
                    if (!position.equals(reportedPositions.put(partition, position))) {
                        report("position", partition.topic(), partition.partition(), position);
                    }
                } catch (TimeoutException unknown) {
                    // A later poll finds the position.
                }
            }
        }

        @Override
        public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
            partitions.forEach(partition -> report("assigned", partition.topic(), partition.partition()));
        }

        @Override
        public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
            partitions.forEach(partition -> report("revoked", partition.topic(), partition.partition()));
            reportedPositions.keySet().removeAll(partitions);
        }

        private static List<String> listed(String property) {
            String list = System.getProperty(property, "");
            return list.isEmpty() ? List.of() : List.of(list.split(","));
        }

        private static TopicPartition partition(String name) {
            int dash = name.lastIndexOf('-');
            return new TopicPartition(name.substring(0, dash), Integer.parseInt(name.substring(dash + 1)));
        }
    }
}
