import java.io.IOException;
import org.apache.avro.Schema;
import org.apache.avro.SchemaBuilder;
import org.apache.avro.generic.GenericRecord;
import org.apache.avro.generic.GenericRecordBuilder;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.annotation.Bean;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.listener.DeadLetterPublishingRecoverer;
import org.springframework.kafka.listener.DefaultErrorHandler;
import org.springframework.util.backoff.FixedBackOff;

/** What both forms of the service share: the invoice for an order, and the handling of errors. */
@EnableAutoConfiguration
public final class Invoices {
    private static final Schema INVOICE =
            SchemaBuilder.record("shop.Invoice").fields().requiredLong("order").requiredLong("cents").endRecord();

    private final RegistryAvro avro = new RegistryAvro();

    byte[] of(byte[] value) throws IOException {
        GenericRecord order = avro.decode(value);
        int quantity = (Integer) order.get("quantity");
        if (quantity < 1) {
            throw new IllegalArgumentException("the quantity must be positive");
        }
        var invoice = new GenericRecordBuilder(INVOICE).set("order", order.get("id")).set("cents", quantity * 120L);
        return avro.encode("invoices-value", invoice.build());
    }

    /** Sends invalid orders to orders-dlt. Any other error may pass, and is retried without a limit. */
    @Bean
    DefaultErrorHandler errorHandler(KafkaTemplate<String, byte[]> kafka) {
        var everySecond = new FixedBackOff(1000, FixedBackOff.UNLIMITED_ATTEMPTS);
        var handler = new DefaultErrorHandler(new DeadLetterPublishingRecoverer(kafka), everySecond);
        handler.addNotRetryableExceptions(IllegalArgumentException.class);
        // Otherwise each dead letter makes the consumer fetch the following orders again.
        handler.setSeekAfterError(false);
        return handler;
    }
}
