import java.io.IOException;
import org.apache.avro.Schema;
import org.apache.avro.SchemaBuilder;
import org.apache.avro.generic.GenericRecord;
import org.apache.avro.generic.GenericRecordBuilder;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.annotation.Bean;
import org.springframework.context.event.EventListener;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.core.ProducerFactory;
import org.springframework.kafka.event.ConsumerStoppedEvent;
import org.springframework.kafka.listener.DeadLetterPublishingRecoverer;
import org.springframework.kafka.listener.DefaultErrorHandler;
import org.springframework.kafka.listener.RetryListener;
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
        handler.setRetryListeners(new ProducerRenewal(kafka.getProducerFactory()));
        return handler;
    }

    /** Replaces the producer while an order keeps failing. After a fatal error, a producer refuses every send. */
    private record ProducerRenewal(ProducerFactory<String, byte[]> producers) implements RetryListener {
        @Override
        public void failedDelivery(ConsumerRecord<?, ?> order, Exception error, int attempt) {
            // An invalid order fails only once, and needs no new producer.
            if (attempt > 1) {
                producers.reset();
            }
        }

        @Override
        public void recoveryFailed(ConsumerRecord<?, ?> order, Exception error, Exception deadLetterError) {
            producers.reset();
        }
    }

    /** After an error such as a failed authorization, Spring stops listening for good, and the JVM would exit with 0. */
    @EventListener
    void exitUnlessNormal(ConsumerStoppedEvent event) {
        if (event.getReason() != ConsumerStoppedEvent.Reason.NORMAL) {
            // System.exit would wait for this thread to end.
            Runtime.getRuntime().halt(1);
        }
    }
}
