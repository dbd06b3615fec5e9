package kedge;

import static scala.jdk.javaapi.CollectionConverters.asJava;

import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Properties;
import kafka.cluster.EndPoint;
import kafka.log.UnifiedLog;
import kafka.server.ControllerServer;
import kafka.server.ZkCachedControllerId;
import kafka.zk.KafkaZkClient;
import org.apache.kafka.admin.BrokerMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.message.DescribeProducersRequestData;
import org.apache.kafka.common.message.DescribeProducersResponseData.ProducerState;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponsePartition;
import org.apache.kafka.common.message.UpdateMetadataRequestData.UpdateMetadataPartitionState;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.requests.DescribeProducersRequest;
import org.apache.kafka.common.requests.DescribeProducersResponse;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.storage.internals.log.ProducerStateEntry;
import org.apache.zookeeper.client.ZKClientConfig;
import scala.collection.Seq;

/** What a node's stand-ins have only in Apache Kafka 3.9.2, or have in another form there. */
final class Release {
    static final Class<?> LOG = UnifiedLog.class;

    private final Node node;
    private KafkaZkClient zooKeeper;

    Release(Node node) {
        this.node = node;
    }

    List<Listener> listeners() {
        return convert(node.config.listeners());
    }

    List<Listener> advertisedListeners() {
        return convert(node.config.effectiveAdvertisedBrokerListeners());
    }

    private static List<Listener> convert(Seq<EndPoint> listeners) {
        return asJava(listeners).stream()
                .map(it -> new Listener(it.listenerName().value(), it.host(), it.port(), it.securityProtocol()))
                .toList();
    }

    List<String> controllerListenerNames() {
        return asJava(node.config.controllerListenerNames());
    }

    List<String> logDirectories() {
        return asJava(node.config.logDirs());
    }

    Map<ListenerName, SecurityProtocol> securityProtocols() {
        return asJava(node.config.effectiveListenerSecurityProtocolMap());
    }

    /** The key of this node's reserved {@link Ports}. The harnesses of this release reserve none. */
    Object portOwner() {
        return node;
    }

    void beforeControllerStarts(ControllerServer controller) throws Exception {
        Features.writeBootstrapMetadata(node.config, controller.bootstrapMetadata());
    }

    void afterBrokerHasStarted() throws IOException, InterruptedException {
        if (!node.usesZooKeeper()) {
            Features.enableConsumerProtocolIfRequested(node);
        }
    }

    /** Answers for a server object. */
    Object server(Call call) {
        return switch (call.method()) {
            case "advertisedListeners" -> node.properties.advertisedListeners().stream()
                    .map(it -> new EndPoint(it.host(), it.port(), new ListenerName(it.name()), it.protocol()))
                    .toList();
            case "zkClient" -> zooKeeper();
            case "authorizer" -> node.parts.security.authorizer();
            case "groupCoordinator" -> call.returning("groupMetadataTopicConfigs", configs -> {
                Properties properties = new Properties();
                properties.putAll(node.parts.offsetsTopicConfigs());
                return properties;
            });
            default -> throw call.unsupported();
        };
    }

    /** Answers for the {@code MetadataCache}. */
    Object metadata(Call call, MetadataParts cache) throws IOException {
        return switch (call.method()) {
            case "getPartitionInfo" -> {
                TopicPartition id = new TopicPartition(call.argument(0), call.argument(1));
                yield cache.partition(id).map(partition -> state(id, partition));
            }
            case "getAliveBrokers" -> cache.fetch().brokers().stream()
                    .map(broker -> new BrokerMetadata(broker.nodeId(), Optional.ofNullable(broker.rack())))
                    .toList();
            case "getControllerId" -> Optional.of(new ZkCachedControllerId(cache.fetch().controllerId()));
            default -> throw call.unsupported();
        };
    }

    private static UpdateMetadataPartitionState state(TopicPartition id, MetadataResponsePartition partition) {
        return new UpdateMetadataPartitionState()
                .setTopicName(id.topic())
                .setPartitionIndex(id.partition())
                .setLeader(partition.leaderId())
                .setLeaderEpoch(partition.leaderEpoch())
                .setIsr(partition.isrNodes())
                .setReplicas(partition.replicaNodes())
                .setOfflineReplicas(partition.offlineReplicas());
    }

    /** Answers for a {@code UnifiedLog}. */
    Object log(Call call, TopicPartition id) {
        if (!call.method().equals("producerStateManager")) {
            throw call.unsupported();
        }
        return call.returning("activeProducers", producers -> activeProducers(id));
    }

    private Map<Long, ProducerStateEntry> activeProducers(TopicPartition id) throws IOException {
        DescribeProducersRequestData request = new DescribeProducersRequestData();
        request.topics()
                .add(new DescribeProducersRequestData.TopicRequest()
                        .setName(id.topic())
                        .setPartitionIndexes(List.of(id.partition())));
        DescribeProducersResponse response =
                node.ask(new DescribeProducersRequest.Builder(request).build(), DescribeProducersResponse.class);
        Map<Long, ProducerStateEntry> producers = new HashMap<>();
        for (ProducerState producer : response.data().topics().get(0).partitions().get(0).activeProducers()) {
            ProducerStateEntry entry = new ProducerStateEntry(
                    producer.producerId(),
                    (short) producer.producerEpoch(),
                    producer.coordinatorEpoch(),
                    producer.lastTimestamp(),
                    OptionalLong.empty(),
                    Optional.empty());
            producers.put(producer.producerId(), entry);
        }
        return producers;
    }

    private synchronized KafkaZkClient zooKeeper() {
        if (zooKeeper == null) {
            zooKeeper = KafkaZkClient.createZkClient("harness", Time.SYSTEM, node.config, new ZKClientConfig());
            node.own(this::closeZooKeeper);
        }
        return zooKeeper;
    }

    private synchronized void closeZooKeeper() {
        zooKeeper.close();
        zooKeeper = null;
    }
}
