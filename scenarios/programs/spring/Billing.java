import java.io.IOException;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.springframework.boot.SpringApplication;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.KafkaTemplate;

/**
 * Loses invoices: send only queues the record, and Spring commits the order once the listener has returned. A write
 * that fails later never reaches the error handler, so it is neither retried nor a dead letter.
 *
 * <pre>highwater test</pre>
 */
public record Billing(KafkaTemplate<String, byte[]> kafka, Invoices invoices) {
    public static void main(String[] args) {
        new SpringApplication(Billing.class, Invoices.class).run(args);
    }

    @KafkaListener(topics = "orders")
    void bill(ConsumerRecord<String, byte[]> order) throws IOException {
        kafka.send("invoices", order.key(), invoices.of(order.value()));
    }
}
