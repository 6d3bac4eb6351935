import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/**
 * Writes an invoice for each order, at least once. Automatic commits are safe here: poll commits what the poll before
 * it returned, and all of that has been acknowledged by then.
 *
 * <pre>highwater test --from orders --to invoices -- java -cp 'target/classes:target/dependency/*' Billing</pre>
 */
public final class Billing {
    private static final ObjectMapper JSON = new ObjectMapper();

    public static void main(String[] args) {
        String servers = System.getenv().getOrDefault("KAFKA_BOOTSTRAP_SERVERS", "localhost:9092");
        Map<String, Object> reading = Map.of("bootstrap.servers", servers, "group.id", "billing", "auto.offset.reset", "earliest");
        Map<String, Object> writing = Map.of("bootstrap.servers", servers);
        var consumer = new KafkaConsumer<>(reading, new StringDeserializer(), new StringDeserializer());
        var producer = new KafkaProducer<>(writing, new StringSerializer(), new StringSerializer());
        consumer.subscribe(List.of("orders"));
        try {
            while (true) {
                List<Future<RecordMetadata>> sent = new ArrayList<>();
                for (ConsumerRecord<String, String> order : consumer.poll(Duration.ofMillis(500))) {
                    sent.add(producer.send(invoice(order)));
                }
                for (Future<RecordMetadata> result : sent) {
                    result.get();
                }
            }
        } catch (Exception error) {
            // Closing the consumer would commit the orders of the last poll.
            error.printStackTrace();
            System.exit(1);
        }
    }

    private static ProducerRecord<String, String> invoice(ConsumerRecord<String, String> record) {
        JsonNode order = JSON.readTree(record.value());
        JsonNode invoice = JSON.createObjectNode().put("order", order.get("id").asString()).put("cents", order.get("amount").asLong() * 120);
        return new ProducerRecord<>("invoices", record.key(), invoice.toString());
    }
}
