package kedge;

import static java.util.concurrent.CompletableFuture.completedFuture;
import static scala.jdk.javaapi.CollectionConverters.asScala;

import java.util.Properties;
import kafka.raft.KafkaRaftManager;
import kafka.zk.KafkaZkClient;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.controller.QuorumController;
import org.apache.kafka.image.loader.MetadataLoader;
import org.apache.kafka.server.authorizer.Authorizer;
import org.apache.kafka.server.common.ApiMessageAndVersion;
import org.apache.zookeeper.client.ZKClientConfig;
import scala.Option;

/** Answers the calls with which a test reads a server object, and hands out stand-ins for the server's parts. */
final class ServerParts {
    final MetadataParts metadata;
    private final Node node;
    private final LogParts logs;
    private final ControllerParts controller;
    private final SecurityParts security;
    private final QuotaParts quotas;
    private KafkaZkClient zooKeeper;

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
            case "advertisedListeners" -> asScala(node.properties.advertisedListeners()).toList();
            case "remoteLogManagerOpt" -> Option.empty();
            case "zkClient" -> zooKeeper();
            case "dataPlaneRequestProcessor", "controllerApis", "socketServer" -> call.returning(this::answer);
            case "metadataCache" -> call.returning(metadata::answer);
            case "replicaManager", "logManager", "getLogManager", "logDirFailureChannel" ->
                call.returning(logs::answer);
            case "controller" -> Call.standIn(QuorumController.class, controller::answer);
            case "kafkaController", "raftManager" -> call.returning(controller::answer);
            case "authorizer" -> Option.apply(
                    node.properties.hasAuthorizer() ? Call.standIn(Authorizer.class, security::authorizer) : null);
            case "credentialProvider" -> security.credentialProvider();
            case "tokenCache" -> call.returning("tokens", tokens -> security.tokens());
            case "quotas", "quotaManagers" -> call.returning(quotas::manager);
            case "metrics" -> call.returning(quotas::metrics);
            // The start of a Kedge broker ends only after it is unfenced.
            case "lifecycleManager" -> call.returning("initialUnfenceFuture", future -> completedFuture(null));
            case "groupCoordinator" -> call.returning("groupMetadataTopicConfigs", configs -> offsetsTopicConfigs());
            default -> throw call.unsupported();
        };
    }

    /** The configs with which a test creates {@code __consumer_offsets} itself. */
    private Properties offsetsTopicConfigs() {
        Properties configs = new Properties();
        configs.put("cleanup.policy", "compact");
        configs.put("compression.type", "producer");
        configs.put("segment.bytes", node.config.getInt("offsets.topic.segment.bytes").toString());
        return configs;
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
