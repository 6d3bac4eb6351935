import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Runs the cases of ../security with Apache Kafka's Java clients. */
public final class Security {
    private Security() {}

    public static void main(String[] arguments) throws IOException, InterruptedException {
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            try {
                run(line.split("\t"));
                System.out.println("ok");
            } catch (ExecutionException | KafkaException failure) {
                System.out.println("error " + (failure + ": " + failure.getCause()).replace('\n', ' '));
            }
        }
    }

    private static Map<String, Object> settings(String[] fields) {
        String mechanism = fields[2], authority = fields[5], key = fields[6];
        var settings = new HashMap<String, Object>(Map.of("bootstrap.servers", fields[1]));
        settings.put("security.protocol", (mechanism.isEmpty() ? "" : "SASL_") + (authority.isEmpty() ? "PLAINTEXT" : "SSL"));
        if (!mechanism.isEmpty()) {
            String module = mechanism.equals("PLAIN") ? "plain.PlainLoginModule" : "scram.ScramLoginModule";
            String entry = "org.apache.kafka.common.security.%s required username=\"%s\" password=\"%s\";";
            settings.putAll(Map.of("sasl.mechanism", mechanism, "sasl.jaas.config", entry.formatted(module, fields[3], fields[4])));
        }
        if (!authority.isEmpty()) {
            settings.putAll(Map.of("ssl.truststore.type", "PEM", "ssl.truststore.location", authority));
        }
        if (!key.isEmpty()) {
            settings.putAll(Map.of("ssl.keystore.type", "PEM", "ssl.keystore.location", key));
        }
        return settings;
    }

    private static void run(String[] fields) throws ExecutionException, InterruptedException {
        Map<String, Object> settings = settings(fields);
        String topic = fields[7];
        switch (fields[0]) {
            case "produce" -> {
                try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
                    producer.send(new ProducerRecord<>(topic, "book")).get();
                }
            }
            case "consume" -> {
                settings.putAll(Map.of("group.id", fields[8], "auto.offset.reset", "earliest"));
                try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
                    consumer.subscribe(List.of(topic));
                    if (consumer.poll(Duration.ofMinutes(1)).isEmpty()) {
                        throw new KafkaException("no message within a minute");
                    }
                }
            }
            default -> {
                try (var admin = Admin.create(settings)) {
                    admin.createTopics(List.of(new NewTopic(topic, 1, (short) 1))).all().get();
                }
            }
        }
    }
}
