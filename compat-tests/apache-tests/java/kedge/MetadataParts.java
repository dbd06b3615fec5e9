package kedge;

import static scala.jdk.javaapi.CollectionConverters.asScala;

import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import kafka.server.ZkCachedControllerId;
import org.apache.kafka.admin.BrokerMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.MetadataResponseData;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponsePartition;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponseTopic;
import org.apache.kafka.common.message.UpdateMetadataRequestData.UpdateMetadataPartitionState;
import org.apache.kafka.common.requests.MetadataRequest;
import org.apache.kafka.common.requests.MetadataResponse;
import scala.Option;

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
                    ? partition(id).isDefined()
                    : !partitions(call.argument(0)).isEmpty();
            case "numPartitions" -> Option.apply(fetch().topics().find(call.<String>argument(0)))
                    .map(topic -> topic.partitions().size());
            case "getAllTopics" -> asScala(topicIds().keySet()).toSet();
            case "getTopicId" -> topicIds().getOrDefault(call.<String>argument(0), Uuid.ZERO_UUID);
            case "getTopicName" -> Option.apply(topicNames().get(call.<Uuid>argument(0)));
            case "topicNamesToIds" -> topicIds();
            case "topicIdsToNames" -> topicNames();
            case "getTopicPartitions" -> asScala(partitions(call.argument(0)))
                    .map(partition -> new TopicPartition(call.argument(0), partition.partitionIndex()))
                    .toSet();
            case "getTopicMetadata" -> asScala(fetch().topics().valuesList())
                    .toList()
                    .filter(topic -> call.<scala.collection.Set<String>>argument(0).contains(topic.name()));
            case "getPartitionInfo" -> partitionState(new TopicPartition(call.argument(0), call.argument(1)));
            case "getPartitionLeaderEndpoint" -> leader(new TopicPartition(call.argument(0), call.argument(1)));
            case "getPartitionReplicaEndpoints" -> asScala(liveReplicas(call.argument(0)));
            case "hasAliveBroker" -> broker(call.argument(0)).isDefined();
            case "getAliveBrokerNode" -> broker(call.argument(0));
            case "getAliveBrokers" -> asScala(fetch().brokers().valuesList())
                    .toList()
                    .map(broker -> new BrokerMetadata(broker.nodeId(), Optional.ofNullable(broker.rack())));
            case "getControllerId" -> Option.apply(new ZkCachedControllerId(fetch().controllerId()));
            case "getClusterMetadata" -> new MetadataResponse(fetch(), METADATA_VERSION).buildCluster();
            default -> throw call.unsupported();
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

    Option<MetadataResponsePartition> partition(TopicPartition id) throws IOException {
        return asScala(partitions(id.topic())).find(partition -> partition.partitionIndex() == id.partition());
    }

    List<MetadataResponsePartition> partitions(String name) throws IOException {
        MetadataResponseTopic topic = fetch().topics().find(name);
        return topic == null ? List.of() : topic.partitions();
    }

    private Option<UpdateMetadataPartitionState> partitionState(TopicPartition id) throws IOException {
        return partition(id).map(partition -> new UpdateMetadataPartitionState()
                .setTopicName(id.topic())
                .setPartitionIndex(id.partition())
                .setLeader(partition.leaderId())
                .setLeaderEpoch(partition.leaderEpoch())
                .setIsr(partition.isrNodes())
                .setReplicas(partition.replicaNodes())
                .setOfflineReplicas(partition.offlineReplicas()));
    }

    private Option<org.apache.kafka.common.Node> broker(int id) throws IOException {
        return broker(fetch(), id);
    }

    private static Option<org.apache.kafka.common.Node> broker(MetadataResponseData metadata, int id) {
        return Option.apply(metadata.brokers().find(id))
                .map(broker -> new org.apache.kafka.common.Node(id, broker.host(), broker.port(), broker.rack()));
    }

    private Option<org.apache.kafka.common.Node> leader(TopicPartition id) throws IOException {
        Option<MetadataResponsePartition> partition = partition(id);
        if (partition.isEmpty()) {
            return Option.empty();
        }
        int leader = partition.get().leaderId();
        return leader < 0 ? Option.apply(org.apache.kafka.common.Node.noNode()) : broker(leader);
    }

    private Map<Integer, org.apache.kafka.common.Node> liveReplicas(TopicPartition id) throws IOException {
        Map<Integer, org.apache.kafka.common.Node> live = new HashMap<>();
        List<Integer> replicas = partition(id).get().replicaNodes();
        MetadataResponseData metadata = fetch();
        for (int replica : replicas) {
            broker(metadata, replica).foreach(broker -> live.put(replica, broker));
        }
        return live;
    }
}
