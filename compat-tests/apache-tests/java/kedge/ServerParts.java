package kedge;

import static java.util.concurrent.CompletableFuture.completedFuture;

import java.util.Map;
import java.util.Optional;
import kafka.raft.KafkaRaftManager;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.controller.QuorumController;
import org.apache.kafka.image.loader.MetadataLoader;
import org.apache.kafka.server.common.ApiMessageAndVersion;

/** Answers the calls with which a test reads a server object, and hands out stand-ins for the server's parts. */
final class ServerParts {
    final MetadataParts metadata;
    final SecurityParts security;
    private final Node node;
    private final LogParts logs;
    private final ControllerParts controller;
    private final QuotaParts quotas;

    ServerParts(Node node) {
        this.node = node;
        metadata = new MetadataParts(node);
        logs = new LogParts(node, metadata);
        controller = new ControllerParts(node, metadata);
        security = new SecurityParts(node);
        quotas = new QuotaParts(node);
    }

    /** Puts stand-ins into the places where tests look without asking the server object. */
    void install() throws ReflectiveOperationException {
        JmxMetrics.register();
        if (node.usesZooKeeper()) {
            return;
        }
        @SuppressWarnings("unchecked")
        KafkaRaftManager<ApiMessageAndVersion> raft = Call.standIn(KafkaRaftManager.class, controller::answer);
        node.shared.raftManager_$eq(raft);
        node.shared.loader_$eq(Call.standIn(MetadataLoader.class, Call.only("lastAppliedOffset", call ->
                // Tests wait until every broker has caught up, also those that they have stopped.
                node.isAlive() ? node.metrics.get(MetadataParts.LAST_APPLIED_OFFSET) : Long.MAX_VALUE)));
    }

    Object answer(Call call) throws Exception {
        return switch (call.method()) {
            case "isShutdown" -> !node.isAlive();
            case "brokerState" -> node.state();
            case "brokerId" -> node.config.brokerId();
            case "config" -> node.config;
            case "clusterId" -> metadata.fetch().clusterId();
            case "boundPort" -> node.properties.port(call.<ListenerName>argument(0).value());
            case "remoteLogManagerOpt" -> Optional.empty();
            case "dataPlaneRequestProcessor", "controllerApis", "socketServer" -> call.returning(this::answer);
            case "metadataCache" -> call.returning(metadata::answer);
            case "replicaManager", "logManager", "getLogManager", "logDirFailureChannel" ->
                call.returning(logs::answer);
            case "controller" -> Call.standIn(QuorumController.class, controller::answer);
            case "kafkaController", "raftManager" -> call.returning(controller::answer);
            case "credentialProvider" -> security.credentialProvider();
            case "tokenCache" -> call.returning("tokens", tokens -> security.tokens());
            case "quotas", "quotaManagers" -> call.returning(quotas::manager);
            case "metrics" -> call.returning(quotas::metrics);
            // The start of a Kedge broker ends only after it is unfenced.
            case "lifecycleManager" -> call.returning("initialUnfenceFuture", future -> completedFuture(null));
            default -> node.release.server(call);
        };
    }

    /** The configs with which a test creates {@code __consumer_offsets} itself. */
    Map<String, String> offsetsTopicConfigs() {
        String segmentBytes = node.config.getInt("offsets.topic.segment.bytes").toString();
        return Map.of("cleanup.policy", "compact", "compression.type", "producer", "segment.bytes", segmentBytes);
    }
}
