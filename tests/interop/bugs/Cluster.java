package bugs;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ConsumerGroupDescription;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TopicExistsException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * The running cluster, through Kafka's public client API. Brokers are numbered from 1.
 *
 * <p>The nodes' processes belong to tests/interop/kafka-bugs. A line such as "@stop 1" on standard output is a request to
 * it, and a line on standard input confirms that the request was carried out.
 */
final class Cluster {
    final Admin admin;
    /** The addresses of the brokers that bypass the proxies. */
    final String bootstrap;

    private final List<Proxy> proxies = new ArrayList<>();
    private final BufferedReader confirmations = new BufferedReader(new InputStreamReader(System.in));

    /** Takes "DIRECT:PROXIED:PROXY" for each broker: the ports of its two listeners, and the port for its proxy. */
    Cluster(List<String> brokers) throws Exception {
        List<String> addresses = new ArrayList<>();
        for (String broker : brokers) {
            String[] ports = broker.split(":");
            addresses.add("localhost:" + ports[0]);
            proxies.add(new Proxy(Integer.parseInt(ports[2]), Integer.parseInt(ports[1])));
        }
        bootstrap = String.join(",", addresses);
        admin = Admin.create(Map.of("bootstrap.servers", bootstrap));
        Wait.until("all brokers are known", () -> admin.describeCluster().nodes().get().size() == brokers.size());
    }

    /** Returns the proxy of a broker. A client that bootstraps from it sends all its requests through it. */
    Proxy proxy(int broker) {
        return proxies.get(broker - 1);
    }

    /** Ends a broker with SIGTERM, and returns after its controlled shutdown. */
    void stop(int broker) throws IOException {
        request("stop", broker);
    }

    /** Starts a broker, and returns when it serves. */
    void start(int broker) throws IOException {
        request("start", broker);
    }

    private void request(String verb, int broker) throws IOException {
        System.out.println("@" + verb + " " + broker);
        if (confirmations.readLine() == null) {
            throw new IOException("tests/interop/kafka-bugs ended before it could " + verb + " broker " + broker);
        }
    }

    /** Creates a topic whose partitions all have the same replicas, and returns when their leader serves them. */
    void createTopic(String topic, int partitions, List<Integer> replicas, Map<String, String> config) throws Exception {
        Map<Integer, List<Integer>> assignment = new HashMap<>();
        for (int partition = 0; partition < partitions; partition++) {
            assignment.put(partition, replicas);
        }
        admin.createTopics(List.of(new NewTopic(topic, assignment).configs(config))).all().get();
        awaitPartitions(topic, partitions);
    }

    /** Deletes a topic, and creates one of the same name as soon as the controller allows it. */
    void createTopicAgain(String topic, int partitions, List<Integer> replicas) throws Exception {
        admin.deleteTopics(List.of(topic)).all().get();
        Wait.until(topic + " is created again", () -> {
            try {
                createTopic(topic, partitions, replicas, Map.of());
                return true;
            } catch (ExecutionException failure) {
                if (failure.getCause() instanceof TopicExistsException) {
                    return false;
                }
                throw failure;
            }
        });
    }

    void increasePartitions(String topic, int partitions) throws Exception {
        admin.createPartitions(Map.of(topic, NewPartitions.increaseTo(partitions))).all().get();
        awaitPartitions(topic, partitions);
    }

    private void awaitPartitions(String topic, int partitions) throws Exception {
        for (int index = 0; index < partitions; index++) {
            var partition = new TopicPartition(topic, index);
            Wait.until(partition + " is served", () -> highWatermark(partition) >= 0);
        }
    }

    ConsumerGroupDescription describeGroup(String group) throws Exception {
        return admin.describeConsumerGroups(List.of(group)).all().get().get(group);
    }

    /** Returns a group's type, state and assignment, as its coordinator has them. */
    String groupSummary(String group) throws Exception {
        ConsumerGroupDescription description = describeGroup(group);
        Map<String, List<Integer>> assignment = new TreeMap<>();
        for (var member : description.members()) {
            var partitions = member.assignment().topicPartitions().stream().map(TopicPartition::partition);
            assignment.put(member.clientId(), partitions.sorted().toList());
        }
        return "%s group, %s, assignment %s".formatted(description.type(), description.groupState(), assignment);
    }

    long highWatermark(TopicPartition partition) throws Exception {
        return admin.listOffsets(Map.of(partition, OffsetSpec.latest())).partitionResult(partition).get().offset();
    }

    static KafkaProducer<String, String> producer(String bootstrap, Map<String, String> settings) {
        Map<String, Object> config = new HashMap<>(settings);
        config.put("bootstrap.servers", bootstrap);
        return new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
    }

    /** Returns a read_committed consumer that begins at the start, and neither commits nor creates topics by itself. */
    KafkaConsumer<String, String> consumer(Map<String, String> settings) {
        Map<String, Object> config = new HashMap<>(settings);
        config.put("bootstrap.servers", bootstrap);
        config.put("auto.offset.reset", "earliest");
        config.put("enable.auto.commit", "false");
        config.put("allow.auto.create.topics", "false");
        config.put("isolation.level", "read_committed");
        return new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
    }

    /** Sends messages to a partition, and returns when all are acknowledged with acks=all. */
    void produce(TopicPartition partition, int count) throws Exception {
        try (var producer = producer(bootstrap, Map.of("acks", "all"))) {
            List<Future<?>> acknowledgements = new ArrayList<>();
            for (int number = 0; number < count; number++) {
                var message = new ProducerRecord<String, String>(partition.topic(), partition.partition(), null, "m" + number);
                acknowledgements.add(producer.send(message));
            }
            for (Future<?> acknowledgement : acknowledgements) {
                acknowledgement.get();
            }
        }
    }

    /** Returns the values of all committed messages of a partition. */
    List<String> read(TopicPartition partition) throws Exception {
        long end = highWatermark(partition);
        List<String> values = new ArrayList<>();
        try (var consumer = consumer(Map.of())) {
            consumer.assign(List.of(partition));
            Wait.until(partition + " is read up to offset " + end, () -> {
                consumer.poll(Duration.ofMillis(500)).forEach(message -> values.add(message.value()));
                return consumer.position(partition) >= end;
            });
        }
        return values;
    }

    /** Returns the lines of the clients' log that contain all of the texts. */
    static List<String> clientLog(String... texts) throws IOException {
        var lines = Files.readAllLines(Path.of(System.getProperty("client.log")));
        return lines.stream().filter(line -> List.of(texts).stream().allMatch(line::contains)).toList();
    }
}
