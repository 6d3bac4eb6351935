// Jackson 2, which comes with Avro.
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.URI;
import java.net.URLConnection;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.Map;
import org.apache.avro.Schema;
import org.apache.avro.generic.GenericDatumReader;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.generic.GenericRecord;
import org.apache.avro.io.DecoderFactory;
import org.apache.avro.io.EncoderFactory;

/** Avro in Confluent's wire format, for one thread. Confluent's own serializers are not in Maven Central. */
final class RegistryAvro {
    private static final String URL = System.getenv().getOrDefault("SCHEMA_REGISTRY_URL", "http://localhost:8081");
    private static final ObjectMapper JSON = new ObjectMapper();
    /** A zero and the id of the schema. */
    private static final int HEADER_BYTES = 5;

    private final Map<Integer, Schema> schemas = new HashMap<>();
    private final Map<Schema, Integer> ids = new HashMap<>();

    GenericRecord decode(byte[] value) throws IOException {
        int id = ByteBuffer.wrap(value).getInt(1);
        if (!schemas.containsKey(id)) {
            JsonNode found = JSON.readTree(open("/schemas/ids/" + id).getInputStream());
            schemas.put(id, new Schema.Parser().parse(found.get("schema").asText()));
        }
        var decoder = DecoderFactory.get().binaryDecoder(value, HEADER_BYTES, value.length - HEADER_BYTES, null);
        return new GenericDatumReader<GenericRecord>(schemas.get(id)).read(null, decoder);
    }

    byte[] encode(String subject, GenericRecord record) throws IOException {
        Schema schema = record.getSchema();
        if (!ids.containsKey(schema)) {
            URLConnection post = open("/subjects/" + subject + "/versions");
            post.setDoOutput(true);
            JSON.writeValue(post.getOutputStream(), Map.of("schema", schema.toString()));
            ids.put(schema, JSON.readTree(post.getInputStream()).get("id").asInt());
        }
        var out = new ByteArrayOutputStream();
        out.write(ByteBuffer.allocate(HEADER_BYTES).putInt(1, ids.get(schema)).array());
        new GenericDatumWriter<>(schema).write(record, EncoderFactory.get().directBinaryEncoder(out, null));
        return out.toByteArray();
    }

    private static URLConnection open(String path) throws IOException {
        URLConnection connection = URI.create(URL + path).toURL().openConnection();
        connection.setConnectTimeout(5000);
        connection.setReadTimeout(5000);
        connection.setRequestProperty("Accept", "application/json");
        connection.setRequestProperty("Content-Type", "application/json");
        return connection;
    }
}
