package kedge;

import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.MetadataResponseData;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponsePartition;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponseTopic;
import org.apache.kafka.common.requests.MetadataRequest;
import org.apache.kafka.common.requests.MetadataResponse;

/** A broker's {@code MetadataCache}, answered from its Metadata responses. */
final class MetadataParts {
    static final String LAST_APPLIED_OFFSET = "kafka_server_broker_metadata_metrics_last_applied_record_offset";
    private static final short METADATA_VERSION = 12;

    private final Node node;
    private volatile MetadataResponseData last = new MetadataResponseData();

    MetadataParts(Node node) {
        this.node = node;
    }

    Object answer(Call call) throws IOException {
        return switch (call.method()) {
            case "contains" -> call.argument(0) instanceof TopicPartition id
                    ? partition(id).isPresent()
                    : !partitions(call.argument(0)).isEmpty();
            case "numPartitions" -> Optional.ofNullable(fetch().topics().find(call.<String>argument(0)))
                    .map(topic -> topic.partitions().size());
            case "getAllTopics" -> topicIds().keySet();
            case "getTopicId" -> topicIds().getOrDefault(call.<String>argument(0), Uuid.ZERO_UUID);
            case "getTopicName" -> Optional.ofNullable(topicNames().get(call.<Uuid>argument(0)));
            case "topicNamesToIds" -> topicIds();
            case "topicIdsToNames" -> topicNames();
            case "getTopicPartitions" -> partitions(call.argument(0)).stream()
                    .map(partition -> new TopicPartition(call.argument(0), partition.partitionIndex()))
                    .collect(Collectors.toSet());
            case "getTopicMetadata" -> fetch().topics().stream()
                    .filter(topic -> call.argument(0) instanceof Set<?> names
                            ? names.contains(topic.name())
                            : call.<scala.collection.Set<String>>argument(0).contains(topic.name()))
                    .toList();
            case "getPartitionLeaderEndpoint" -> leader(new TopicPartition(call.argument(0), call.argument(1)));
            case "getPartitionReplicaEndpoints" -> liveReplicas(call.argument(0));
            case "hasAliveBroker" -> broker(call.argument(0)).isPresent();
            case "getAliveBrokerNode" -> broker(call.argument(0));
            case "getClusterMetadata" -> new MetadataResponse(fetch(), METADATA_VERSION).buildCluster();
            default -> node.release.metadata(call, this);
        };
    }

    /** A stopped node keeps its last answer, as Kafka's cache does. */
    MetadataResponseData fetch() throws IOException {
        if (node.isReady()) {
            last = node.ask(MetadataRequest.Builder.allTopics().build(METADATA_VERSION), MetadataResponse.class).data();
        }
        return last;
    }

    Map<String, Uuid> topicIds() throws IOException {
        return fetch().topics().stream()
                .collect(Collectors.toMap(MetadataResponseTopic::name, MetadataResponseTopic::topicId));
    }

    Map<Uuid, String> topicNames() throws IOException {
        return fetch().topics().stream()
                .filter(topic -> !topic.topicId().equals(Uuid.ZERO_UUID))
                .collect(Collectors.toMap(MetadataResponseTopic::topicId, MetadataResponseTopic::name));
    }

    Optional<MetadataResponsePartition> partition(TopicPartition id) throws IOException {
        return partitions(id.topic()).stream().filter(it -> it.partitionIndex() == id.partition()).findAny();
    }

    List<MetadataResponsePartition> partitions(String name) throws IOException {
        MetadataResponseTopic topic = fetch().topics().find(name);
        return topic == null ? List.of() : topic.partitions();
    }

    private Optional<org.apache.kafka.common.Node> broker(int id) throws IOException {
        return broker(fetch(), id);
    }

    private static Optional<org.apache.kafka.common.Node> broker(MetadataResponseData metadata, int id) {
        return Optional.ofNullable(metadata.brokers().find(id))
                .map(broker -> new org.apache.kafka.common.Node(id, broker.host(), broker.port(), broker.rack()));
    }

    private Optional<org.apache.kafka.common.Node> leader(TopicPartition id) throws IOException {
        Optional<MetadataResponsePartition> partition = partition(id);
        if (partition.isEmpty()) {
            return Optional.empty();
        }
        int leader = partition.get().leaderId();
        return leader < 0 ? Optional.ofNullable(org.apache.kafka.common.Node.noNode()) : broker(leader);
    }

    private Map<Integer, org.apache.kafka.common.Node> liveReplicas(TopicPartition id) throws IOException {
        Map<Integer, org.apache.kafka.common.Node> live = new HashMap<>();
        List<Integer> replicas = partition(id).get().replicaNodes();
        MetadataResponseData metadata = fetch();
        for (int replica : replicas) {
            broker(metadata, replica).ifPresent(broker -> live.put(replica, broker));
        }
        return live;
    }
}
