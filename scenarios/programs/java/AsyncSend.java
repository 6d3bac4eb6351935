import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/**
 * Loses orders: send only queues an invoice, and the next poll commits the order whether or not it was written.
 *
 * <pre>highwater test --from orders --to invoices -- java -cp 'target/classes:target/dependency/*' AsyncSend</pre>
 */
public final class AsyncSend {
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
                for (ConsumerRecord<String, String> order : consumer.poll(Duration.ofMillis(500))) {
                    producer.send(invoice(order));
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
