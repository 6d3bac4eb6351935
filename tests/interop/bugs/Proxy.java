package bugs;

import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.utils.Utils;

/** A TCP proxy in front of one listener. It loses requests or responses on demand, and never changes or reorders one. */
final class Proxy {
    private final ServerSocket server;
    private final int brokerPort;
    private final Set<Socket> sockets = ConcurrentHashMap.newKeySet();
    private final Set<ApiKeys> lost = ConcurrentHashMap.newKeySet();
    private volatile boolean losesRequests;
    private volatile boolean losesResponses;
    private volatile Predicate<AbstractResponse> trigger;
    private volatile ApiKeys firstToLose;
    private volatile ApiKeys disconnectsAt;

    Proxy(int port, int brokerPort) throws IOException {
        this.server = new ServerSocket(port, 0, InetAddress.getLoopbackAddress());
        this.brokerPort = brokerPort;
        new Thread(this::accept).start();
    }

    String address() {
        return "localhost:" + server.getLocalPort();
    }

    /** Loses the next request of this type, and all requests after it. */
    void loseRequestsFrom(ApiKeys type) {
        firstToLose = type;
    }

    /** Delivers the first response that matches, and loses all requests from then on. */
    void loseRequestsAfter(Predicate<AbstractResponse> response) {
        trigger = response;
    }

    /** Ends the losses, except that each request of this type is lost and closes the connections. */
    synchronized void healExcept(ApiKeys type) {
        heal();
        disconnectsAt = type;
    }

    /** Returns whether a request of this type was lost since the last heal. */
    boolean hasLost(ApiKeys type) {
        return lost.contains(type);
    }

    void loseResponses() {
        losesResponses = true;
    }

    /** Ends the losses. Open connections are closed, since TCP never continues after a gap. */
    synchronized void heal() {
        sockets.forEach(this::close);
        lost.clear();
        trigger = null;
        firstToLose = null;
        disconnectsAt = null;
        losesRequests = false;
        losesResponses = false;
    }

    private void accept() {
        while (true) {
            Socket client = null;
            try {
                client = server.accept();
                connect(client);
            } catch (IOException brokerIsDown) {
                close(client);
            }
        }
    }

    private synchronized void connect(Socket client) throws IOException {
        var broker = new Socket(InetAddress.getLoopbackAddress(), brokerPort);
        sockets.add(client);
        sockets.add(broker);
        Map<Integer, RequestHeader> inFlight = new ConcurrentHashMap<>();
        new Thread(() -> forward(client, broker, request -> passRequest(request, inFlight))).start();
        new Thread(() -> forward(broker, client, response -> passResponse(response, inFlight))).start();
    }

    private boolean passRequest(ByteBuffer request, Map<Integer, RequestHeader> inFlight) {
        RequestHeader header = RequestHeader.parse(request);
        inFlight.put(header.correlationId(), header);
        if (header.apiKey() == disconnectsAt) {
            sockets.forEach(this::close);
            return false;
        }
        if (header.apiKey() == firstToLose) {
            losesRequests = true;
        }
        if (losesRequests) {
            lost.add(header.apiKey());
            return false;
        }
        return true;
    }

    private boolean passResponse(ByteBuffer response, Map<Integer, RequestHeader> inFlight) {
        RequestHeader header = inFlight.remove(response.getInt(0));
        Predicate<AbstractResponse> matches = trigger;
        if (matches != null && matches.test(AbstractResponse.parseResponse(response, header))) {
            losesRequests = true;
        }
        return !losesResponses;
    }

    /** Copies the frames that pass, each with its size in front, until either side closes. */
    private void forward(Socket from, Socket to, Predicate<ByteBuffer> passes) {
        try {
            to.setTcpNoDelay(true);
            var input = new DataInputStream(from.getInputStream());
            while (true) {
                var frame = new byte[input.readInt()];
                input.readFully(frame);
                if (passes.test(ByteBuffer.wrap(frame))) {
                    var sized = ByteBuffer.allocate(Integer.BYTES + frame.length).putInt(frame.length).put(frame);
                    to.getOutputStream().write(sized.array());
                }
            }
        } catch (IOException closed) {
            close(from);
            close(to);
        }
    }

    private void close(Socket socket) {
        if (socket != null) {
            sockets.remove(socket);
            Utils.closeQuietly(socket, "a connection of the proxy");
        }
    }
}
