import java.io.IOException;
import java.net.URI;
import java.net.http.*;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.extension.*;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/** A new cluster for each test. It ends when its standard input closes, so also if the JVM is killed. */
final class Highwater implements BeforeEachCallback, AfterEachCallback {
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final HttpClient HTTP = HttpClient.newBuilder().proxy(HttpClient.Builder.NO_PROXY).build();
    private Process process;
    private JsonNode ready;

    @Override public void beforeEach(ExtensionContext context) throws IOException {
        process = new ProcessBuilder("highwater", "up", "--port", "0", "--json", "--fast", "--exit-on-stdin-close")
            .redirectError(ProcessBuilder.Redirect.INHERIT).start();
        String line = process.inputReader().readLine();
        Assertions.assertNotNull(line, "highwater did not start");
        ready = JSON.readTree(line);
    }

    @Override public void afterEach(ExtensionContext context) throws IOException, InterruptedException {
        if (process == null) return;
        process.getOutputStream().close();
        process.waitFor();
    }

    String bootstrap() { return ready.get("bootstrap").asString(); }

    /** Posts to "topics", "steps" or "check". Fails the test with Highwater's explanation. */
    JsonNode post(String path, String body) throws IOException, InterruptedException {
        var request = HttpRequest.newBuilder(URI.create(ready.get("control").asString() + "/v1/" + path))
            .header("Authorization", "Bearer " + ready.get("token").asString()).POST(HttpRequest.BodyPublishers.ofString(body));
        JsonNode reply = JSON.readTree(HTTP.send(request.build(), HttpResponse.BodyHandlers.ofString()).body());
        Assertions.assertTrue(reply.path("ok").asBoolean(), reply.path("text").asString(reply.at("/error/message").asString()));
        return reply;
    }
}
