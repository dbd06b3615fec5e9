import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import kafka.api.FetchRequestBuilder;
import kafka.cluster.Broker;
import kafka.common.ErrorMapping;
import kafka.common.OffsetAndMetadata;
import kafka.common.TopicAndPartition;
import kafka.javaapi.FetchResponse;
import kafka.javaapi.OffsetCommitRequest;
import kafka.javaapi.OffsetFetchRequest;
import kafka.javaapi.PartitionMetadata;
import kafka.javaapi.TopicMetadataRequest;
import kafka.javaapi.consumer.SimpleConsumer;
import kafka.message.MessageAndOffset;

/** The consumer of 0.8.2 that needs no ZooKeeper: it reads every partition, and keeps its offsets in Kafka. Compiled against 0.8.2. */
final class SimpleReader implements Driver.Consumes {
    private static final short OFFSETS_IN_KAFKA = 1;

    @Override
    public void consume(String id, String topic, String group) throws Exception {
        List<SimpleConsumer> brokers =
            List.of(Driver.bootstrap.split(",")).stream().map(it -> it.split(":")).map(it -> connect(it[0], Integer.parseInt(it[1]))).toList();
        SimpleConsumer[] leaders = new SimpleConsumer[2];
        for (PartitionMetadata partition : brokers.get(0).send(new TopicMetadataRequest(List.of(topic))).topicsMetadata().get(0).partitionsMetadata()) {
            Broker leader = partition.leader();
            leaders[partition.partitionId()] = connect(leader.host(), leader.port());
        }
        long[] next = {committed(brokers, new TopicAndPartition(topic, 0), group), committed(brokers, new TopicAndPartition(topic, 1), group)};
        for (int partition = 0; Driver.goesOn(id); partition = 1 - partition) {
            long from = next[partition];
            FetchResponse fetched = leaders[partition].fetch(new FetchRequestBuilder().maxWait(100).minBytes(1).addFetch(topic, partition, from, 1 << 20).build());
            ErrorMapping.maybeThrowException(fetched.errorCode(topic, partition));
            for (MessageAndOffset message : fetched.messageSet(topic, partition)) {
                // A compressed message comes whole.
                if (message.offset() >= from) {
                    Driver.read(id, StandardCharsets.UTF_8.decode(message.message().payload()).toString(), partition, message.offset());
                    next[partition] = message.nextOffset();
                }
            }
            Map<TopicAndPartition, OffsetAndMetadata> offset = Map.of(new TopicAndPartition(topic, partition), new OffsetAndMetadata(next[partition], "", -1));
            // Only the coordinator takes it.
            brokers.forEach(it -> it.commitOffsets(new OffsetCommitRequest(group, offset, 0, id, OFFSETS_IN_KAFKA)));
        }
        brokers.forEach(SimpleConsumer::close);
        List.of(leaders).forEach(SimpleConsumer::close);
    }

    /** Waits for an answer of the coordinator. */
    private static long committed(List<SimpleConsumer> brokers, TopicAndPartition partition, String group) throws InterruptedException {
        for (; ; Thread.sleep(100)) {
            for (SimpleConsumer broker : brokers) {
                var answer = broker.fetchOffsets(new OffsetFetchRequest(group, List.of(partition), OFFSETS_IN_KAFKA, 0, "matrix")).offsets().get(partition);
                if (answer.error() == ErrorMapping.NoError()) {
                    return Math.max(answer.offset(), 0);
                }
            }
        }
    }

    private static SimpleConsumer connect(String host, int port) {
        return new SimpleConsumer(host, port, 30_000, 1 << 16, "matrix");
    }
}
