import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

class FailoverTest {
    @RegisterExtension final Highwater cluster = new Highwater();

    @Test void survivesAFailover() throws Exception {
        cluster.post("topics", """
            {"name": "orders", "partitions": 1, "replication_factor": 3}""");
        Map<String, Object> config = Map.of("bootstrap.servers", cluster.bootstrap());
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            producer.send(new ProducerRecord<>("orders", "before")).get();
            cluster.post("steps", """
                {"kill": {"leader_of": "orders-0"}}""");
            assertEquals(1, producer.send(new ProducerRecord<>("orders", "after")).get().offset());
        }
        cluster.post("check", "{}");
    }

    @Test void aRefusedStepFailsTheTest() {
        var failure = assertThrows(AssertionError.class, () -> cluster.post("steps", "{\"kill\": {\"leader_of\": \"absent-0\"}}"));
        assertTrue(failure.getMessage().contains("absent"), failure.getMessage());
    }
}
