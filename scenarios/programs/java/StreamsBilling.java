import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Produced;

/**
 * Writes an invoice for each order exactly once, with Kafka Streams.
 *
 * <pre>highwater run ../streams.json --allow-programs</pre>
 */
public final class StreamsBilling {
    public static void main(String[] args) {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", System.getenv().getOrDefault("KAFKA_BOOTSTRAP_SERVERS", "localhost:9092"));
        settings.put("application.id", "billing");
        settings.put("processing.guarantee", System.getenv().getOrDefault("GUARANTEE", "exactly_once_v2"));
        settings.put("state.dir", System.getenv().getOrDefault("HIGHWATER_DIR", "target/state"));

        StreamsBuilder builder = new StreamsBuilder();
        builder.stream("orders", Consumed.with(Serdes.String(), Serdes.String()))
            .mapValues(order -> "{\"invoice_for\":" + order + "}")
            .to("invoices", Produced.with(Serdes.String(), Serdes.String()));

        KafkaStreams streams = new KafkaStreams(builder.build(), settings);
        // By default, an exception ends only the stream threads, and the process exits with 0.
        streams.setStateListener((state, previous) -> {
            if (state == KafkaStreams.State.ERROR) {
                Runtime.getRuntime().halt(1);
            }
        });
        Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
        streams.start();
    }
}
