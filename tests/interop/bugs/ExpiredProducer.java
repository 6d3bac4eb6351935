package bugs;

import static bugs.Reproduction.report;

import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.message.ProduceRequestData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.SimpleRecord;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.ProduceRequest;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.utils.Utils;

/**
 * A leader that has expired a producer's state accepts any epoch and sequence number from it.
 *
 * <p>The batches are built without a producer. They stand for one that overtakes a refused batch, one that an old connection
 * delivers late, and a retry.
 */
final class ExpiredProducer implements Reproduction {
    /** The last version that names topics. */
    private static final short VERSION = 12;

    @Override
    public String control() {
        return "the batches arrive before the state has expired";
    }

    @Override
    public boolean shows(Cluster cluster, Run run) throws Exception {
        var partition = new TopicPartition(run.topic(), 0);
        cluster.createTopic(run.topic(), 1, List.of(1), Map.of());
        for (long id : List.of(1L, 2L, 3L)) {
            Wait.until("the first batch is appended", () -> send(cluster, run, id, 1, 0) == Errors.NONE);
        }
        if (!run.control()) {
            Wait.until("the producers have expired", () -> producers(cluster, partition) == 0);
        }
        report("3 producers wrote sequence 0 in epoch 1; the leader knows %d of them", producers(cluster, partition));
        report("sequence 2 gets %s", send(cluster, run, 1, 1, 2));
        report("epoch 0 gets %s", send(cluster, run, 2, 0, 5));
        report("sequence 0 again gets %s", send(cluster, run, 3, 1, 0));
        long appended = cluster.highWatermark(partition) - 3;
        report("%d of these 3 batches were appended", appended);
        return run.control() ? appended > 0 : appended == 3;
    }

    private static int producers(Cluster cluster, TopicPartition partition) throws Exception {
        return cluster.admin.describeProducers(List.of(partition)).partitionResult(partition).get().activeProducers().size();
    }

    private static Errors send(Cluster cluster, Run run, long id, int epoch, int sequence) throws IOException {
        var record = new SimpleRecord(System.currentTimeMillis(), "m".getBytes(StandardCharsets.UTF_8));
        var batch = new ProduceRequestData.PartitionProduceData()
                .setRecords(MemoryRecords.withIdempotentRecords(Compression.NONE, id, (short) epoch, sequence, record));
        var data = new ProduceRequestData().setAcks((short) -1).setTimeoutMs(30_000);
        data.topicData().add(new ProduceRequestData.TopicProduceData().setName(run.topic()).setPartitionData(List.of(batch)));
        var header = new RequestHeader(ApiKeys.PRODUCE, VERSION, run.topic(), 1);
        byte[] request = Utils.toArray(new ProduceRequest(data, VERSION).serializeWithHeader(header));
        try (var socket = new Socket(Utils.getHost(cluster.bootstrap), Utils.getPort(cluster.bootstrap))) {
            var output = new DataOutputStream(socket.getOutputStream());
            output.writeInt(request.length);
            output.write(request);
            var input = new DataInputStream(socket.getInputStream());
            var response = AbstractResponse.parseResponse(ByteBuffer.wrap(input.readNBytes(input.readInt())), header);
            return response.errorCounts().keySet().iterator().next();
        }
    }
}
