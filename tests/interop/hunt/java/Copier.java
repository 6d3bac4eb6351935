import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RebalanceInProgressException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Copies orders to invoices with Apache Kafka's client: {@code plain} at least once, {@code txn} exactly once. */
public final class Copier {
    private static volatile boolean running = true;

    private final boolean transactional;
    private final KafkaProducer<byte[], byte[]> producer;
    private final KafkaConsumer<byte[], byte[]> consumer;

    public static void main(String[] args) {
        var closed = new CompletableFuture<Void>();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            running = false;
            closed.join();
        }));
        try {
            new Copier(List.of(args).contains("txn")).run();
            closed.complete(null);
        } catch (Throwable error) {
            error.printStackTrace();
            // System.exit would wait for the hook.
            Runtime.getRuntime().halt(1);
        }
    }

    private Copier(boolean transactional) {
        this.transactional = transactional;
        String brokers = System.getenv("KAFKA_BOOTSTRAP_SERVERS");
        Map<String, Object> writing = new HashMap<>(Map.of("bootstrap.servers", brokers));
        if (transactional) {
            writing.put("transactional.id", "copier-" + System.getenv("HIGHWATER_INSTANCE"));
        }
        Map<String, Object> reading = Map.of(
                "bootstrap.servers", brokers,
                "group.id", "copier",
                "session.timeout.ms", 10_000,
                "auto.offset.reset", "earliest",
                "enable.auto.commit", false,
                "isolation.level", "read_committed");
        producer = new KafkaProducer<>(writing, new ByteArraySerializer(), new ByteArraySerializer());
        consumer = new KafkaConsumer<>(reading, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    }

    private void run() throws ExecutionException, InterruptedException {
        if (transactional) {
            producer.initTransactions();
        }
        consumer.subscribe(List.of("orders"));
        while (running) {
            ConsumerRecords<byte[], byte[]> orders = consumer.poll(Duration.ofMillis(500));
            if (orders.isEmpty()) {
                continue;
            }
            if (transactional) {
                transact(orders);
            } else {
                copy(orders);
            }
        }
        consumer.close();
        producer.close();
    }

    private void copy(ConsumerRecords<byte[], byte[]> orders) throws ExecutionException, InterruptedException {
        for (Future<RecordMetadata> result : send(orders)) {
            result.get();
        }
        try {
            consumer.commitSync();
        } catch (CommitFailedException | RebalanceInProgressException error) {
            System.err.println("commit: " + error);
        }
    }

    private void transact(ConsumerRecords<byte[], byte[]> orders) {
        producer.beginTransaction();
        try {
            send(orders);
            producer.sendOffsetsToTransaction(orders.nextOffsets(), consumer.groupMetadata());
            producer.commitTransaction();
        } catch (TimeoutException error) {
            // The call may still succeed, so the library forbids an abort.
            throw error;
        } catch (KafkaException error) {
            System.err.println("aborting: " + error);
            // This throws if the error was fatal.
            producer.abortTransaction();
            for (TopicPartition partition : orders.partitions()) {
                consumer.seek(partition, orders.records(partition).get(0).offset());
            }
        }
    }

    private List<Future<RecordMetadata>> send(ConsumerRecords<byte[], byte[]> orders) {
        List<Future<RecordMetadata>> results = new ArrayList<>();
        for (ConsumerRecord<byte[], byte[]> order : orders) {
            results.add(producer.send(new ProducerRecord<>("invoices", order.key(), order.value())));
        }
        return results;
    }
}
