package kedge;

import static scala.jdk.javaapi.CollectionConverters.asJava;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import kafka.server.ControllerServer;
import org.apache.kafka.common.Endpoint;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponsePartition;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.requests.ApiVersionsRequest;
import org.apache.kafka.common.requests.ApiVersionsResponse;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.metadata.LeaderAndIsr;
import org.apache.kafka.metadata.LeaderRecoveryState;
import org.apache.kafka.metadata.properties.MetaProperties;
import org.apache.kafka.metadata.properties.MetaPropertiesEnsemble;
import org.apache.kafka.metadata.properties.PropertiesUtils;
import org.apache.kafka.storage.internals.log.UnifiedLog;
import scala.collection.Seq;

/** What a node's stand-ins have only in Apache Kafka 4.4.0, or have in another form there. */
final class Release {
    static final Class<?> LOG = UnifiedLog.class;
    /** A Metadata response does not have it. */
    private static final int UNKNOWN_PARTITION_EPOCH = -1;

    private final Node node;

    Release(Node node) {
        this.node = node;
    }

    List<Listener> listeners() {
        return convert(node.config.listeners());
    }

    List<Listener> advertisedListeners() {
        return convert(node.config.effectiveAdvertisedBrokerListeners());
    }

    private static List<Listener> convert(Seq<Endpoint> listeners) {
        return asJava(listeners).stream()
                .map(it -> new Listener(it.listener(), it.host(), it.port(), it.securityProtocol()))
                .toList();
    }

    List<String> controllerListenerNames() {
        return node.config.controllerListenerNames();
    }

    List<String> logDirectories() {
        return node.config.logDirs();
    }

    Map<ListenerName, SecurityProtocol> securityProtocols() {
        return node.config.effectiveListenerSecurityProtocolMap();
    }

    /** The key of this node's reserved {@link Ports}. */
    Object portOwner() {
        return node.shared.socketFactory();
    }

    /** The test kit gives its controllers other directory IDs than it has formatted them with. */
    void beforeControllerStarts(ControllerServer controller) throws IOException {
        String directory = node.config.metadataLogDir();
        MetaProperties identity = node.shared.metaPropsEnsemble().logDirProps().get(directory);
        Path file = Path.of(directory, MetaPropertiesEnsemble.META_PROPERTIES_NAME);
        // A test may start a second kit on the directories of the first, without formatting them.
        String clusterId = PropertiesUtils.readPropertiesFile(file.toString()).getProperty("cluster.id");
        if (identity.clusterId().filter(clusterId::equals).isPresent()) {
            PropertiesUtils.writePropertiesFile(identity.toProperties(), file.toString(), false);
        }
    }

    void afterBrokerHasStarted() {}

    /** Answers for a server object. */
    Object server(Call call) throws IOException {
        return switch (call.method()) {
            case "authorizerPlugin" -> node.parts.security.authorizer()
                    .map(authorizer -> Call.standIn(Plugin.class, Call.only("get", get -> authorizer)));
            case "isConsumerGroupProtocolEnabled" -> hasConsumerProtocol();
            case "groupCoordinator" ->
                call.returning("groupMetadataTopicConfigs", configs -> node.parts.offsetsTopicConfigs());
            default -> throw call.unsupported();
        };
    }

    private boolean hasConsumerProtocol() throws IOException {
        ApiVersionsRequest request = new ApiVersionsRequest.Builder().build((short) 3);
        return node.ask(request, ApiVersionsResponse.class).data().finalizedFeatures().find("group.version") != null
                && node.config.getList("group.coordinator.rebalance.protocols").stream()
                        .anyMatch("consumer"::equalsIgnoreCase);
    }

    /** Answers for the {@code MetadataCache}. */
    Object metadata(Call call, MetadataParts cache) throws IOException {
        if (!call.method().equals("getLeaderAndIsr")) {
            throw call.unsupported();
        }
        return cache.partition(new TopicPartition(call.argument(0), call.argument(1))).map(Release::leaderAndIsr);
    }

    /** Answers for a {@code UnifiedLog}. */
    Object log(Call call, TopicPartition id) {
        throw call.unsupported();
    }

    private static LeaderAndIsr leaderAndIsr(MetadataResponsePartition partition) {
        return new LeaderAndIsr(
                partition.leaderId(),
                partition.leaderEpoch(),
                partition.isrNodes(),
                LeaderRecoveryState.RECOVERED,
                UNKNOWN_PARTITION_EPOCH);
    }
}
