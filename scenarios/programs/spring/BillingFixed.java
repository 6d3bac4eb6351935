import java.io.IOException;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.springframework.boot.SpringApplication;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.KafkaTemplate;

/**
 * Writes an invoice or a dead letter for each order. The listener waits for the acknowledgement, so a failed write
 * reaches the error handler before the order is committed.
 *
 * <pre>highwater test -- java -cp 'target/classes:target/dependency/*' BillingFixed</pre>
 */
public record BillingFixed(KafkaTemplate<String, byte[]> kafka, Invoices invoices) {
    public static void main(String[] args) {
        new SpringApplication(BillingFixed.class, Invoices.class).run(args);
    }

    @KafkaListener(topics = "orders")
    void bill(ConsumerRecord<String, byte[]> order) throws IOException {
        kafka.send("invoices", order.key(), invoices.of(order.value())).join();
    }
}
