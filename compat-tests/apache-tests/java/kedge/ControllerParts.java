package kedge;

import static java.util.concurrent.CompletableFuture.completedFuture;

import java.io.IOException;
import java.util.HashMap;
import java.util.Map;
import java.util.OptionalInt;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.internals.Topic;
import org.apache.kafka.common.message.DescribeQuorumRequestData;
import org.apache.kafka.common.message.DescribeQuorumResponseData;
import org.apache.kafka.common.requests.DescribeQuorumRequest;
import org.apache.kafka.common.requests.DescribeQuorumResponse;
import org.apache.kafka.controller.ResultOrError;
import org.apache.kafka.raft.LeaderAndEpoch;
import org.apache.kafka.raft.LogOffsetMetadata;

/** A node's {@code KafkaController}, {@code QuorumController} and Raft client. */
final class ControllerParts {
    private final Node node;
    private final MetadataParts metadata;

    ControllerParts(Node node, MetadataParts metadata) {
        this.node = node;
        this.metadata = metadata;
    }

    Object answer(Call call) throws Exception {
        return switch (call.method()) {
            case "controllerContext", "replicatedLog", "raftLog", "client" -> call.returning(this::answer);
            case "nodeId" -> node.config.nodeId();
            case "isActive" ->
                node.metrics.find("kafka_controller_kafkacontroller_activecontrollercount").orElse(0L) == 1;
            case "endOffset" -> new LogOffsetMetadata(
                    node.metrics.find("kafka_server_raftmetrics_log_end_offset").orElse(0L));
            case "leaderAndEpoch" -> quorumLeader();
            case "allTopics" -> metadata.topicIds().keySet();
            case "topicIds" -> metadata.topicIds();
            case "topicNames" -> metadata.topicNames();
            case "findAllTopicIds" -> completedFuture(metadata.topicIds());
            case "findTopicIds" -> {
                Map<String, ResultOrError<Uuid>> results = new HashMap<>();
                metadata.topicIds().forEach((name, id) -> results.put(name, ResultOrError.of(id)));
                yield completedFuture(results);
            }
            case "waitForReadyBrokers" -> {
                int count = call.argument(0);
                Wait.until(count + " brokers", () ->
                        count == 0 || node.anyBroker().isPresent() && metadata.fetch().brokers().size() >= count);
                yield completedFuture(null);
            }
            default -> throw call.unsupported();
        };
    }

    private LeaderAndEpoch quorumLeader() throws IOException {
        if (node.isController()) {
            long leader = node.metrics.get("kafka_server_raftmetrics_current_leader");
            return leaderAndEpoch((int) leader, (int) node.metrics.get("kafka_server_raftmetrics_current_epoch"));
        }
        DescribeQuorumRequestData request =
                DescribeQuorumRequest.singletonRequest(Topic.CLUSTER_METADATA_TOPIC_PARTITION);
        DescribeQuorumResponse response =
                node.ask(new DescribeQuorumRequest.Builder(request).build((short) 1), DescribeQuorumResponse.class);
        DescribeQuorumResponseData.PartitionData quorum = response.data().topics().get(0).partitions().get(0);
        return leaderAndEpoch(quorum.leaderId(), quorum.leaderEpoch());
    }

    private static LeaderAndEpoch leaderAndEpoch(int leader, int epoch) {
        return new LeaderAndEpoch(leader < 0 ? OptionalInt.empty() : OptionalInt.of(leader), epoch);
    }
}
