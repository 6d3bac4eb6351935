package bugs;

import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** A member of a consumer group: a KafkaConsumer that polls in a thread of its own, and what it has observed. */
final class Member implements ConsumerRebalanceListener, AutoCloseable {
    private final KafkaConsumer<String, String> consumer;
    private final Thread thread;
    private final Set<Integer> owned = new ConcurrentSkipListSet<>();
    private final List<ConsumerRecord<String, String>> received = new CopyOnWriteArrayList<>();
    private final AtomicLong polls = new AtomicLong();
    private volatile Runnable onAssigned = () -> {};
    private volatile int generation = -1;
    private volatile boolean busy;
    private volatile boolean polling;
    private volatile boolean closing;
    private volatile Exception failure;

    Member(String clientId, String bootstrap, Reproduction.Run run, Map<String, String> settings) {
        Map<String, Object> config = new HashMap<>(settings);
        config.put("bootstrap.servers", bootstrap);
        config.put("client.id", clientId);
        config.put("group.id", run.group());
        config.put("auto.offset.reset", "earliest");
        consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(run.topic()), this);
        thread = new Thread(this::pollUntilClosed, clientId);
        thread.start();
    }

    /** Returns the partitions that the rebalance listener has been assigned, and that were not revoked since. */
    List<Integer> owned() {
        return List.copyOf(owned);
    }

    int received() {
        return received.size();
    }

    long receivedFrom(int partition) {
        return received.stream().filter(message -> message.partition() == partition).count();
    }

    /** Returns the generation, or the member epoch, after the last poll. */
    int generation() {
        return generation;
    }

    /** Sets an action that runs inside each call of onPartitionsAssigned. */
    void onAssigned(Runnable action) {
        onAssigned = action;
    }

    /** Stops calling poll, like an application that is busy with its messages. Heartbeats continue. */
    void suspendPolling() throws Exception {
        busy = true;
        Wait.until("the current poll has returned", () -> !polling);
    }

    /** Calls poll again, and returns after the first call. */
    void resumePolling() throws Exception {
        long before = polls.get();
        busy = false;
        Wait.until("the next poll has returned", () -> polls.get() > before);
    }

    @Override
    public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
        partitions.forEach(partition -> owned.add(partition.partition()));
        onAssigned.run();
    }

    @Override
    public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
        partitions.forEach(partition -> owned.remove(partition.partition()));
    }

    /** Closes the consumer, and fails if it has failed: a dead consumer must not pass for one that receives nothing. */
    @Override
    public void close() {
        closing = true;
        try {
            thread.join();
        } catch (InterruptedException interrupted) {
            failure = interrupted;
        }
        if (failure != null) {
            throw new IllegalStateException("consumer " + thread.getName() + " failed: " + failure, failure);
        }
    }

    private void pollUntilClosed() {
        try (consumer) {
            while (!closing) {
                polling = true;
                if (busy) {
                    polling = false;
                    Thread.sleep(100);
                } else {
                    consumer.poll(Duration.ofMillis(100)).forEach(received::add);
                    generation = consumer.groupMetadata().generationId();
                    polls.incrementAndGet();
                }
            }
        } catch (InterruptedException | RuntimeException error) {
            failure = error;
        }
    }
}
