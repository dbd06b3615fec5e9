package kedge;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.Set;
import kafka.cluster.Partition;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.KafkaStorageException;
import org.apache.kafka.storage.internals.log.LogConfig;

/** A broker's {@code ReplicaManager} and {@code LogManager}, with their partitions and logs. */
final class LogParts {
    private static final int CREATION_PAUSES_MAX = 25;

    private final Node node;
    private final MetadataParts metadata;

    LogParts(Node node, MetadataParts metadata) {
        this.node = node;
        this.metadata = metadata;
    }

    Object answer(Call call) throws Exception {
        return switch (call.method()) {
            case "logManager", "metadataCache" -> node.parts.answer(call);
            case "liveLogDirs" -> logDirectories().stream().filter(File::isDirectory).toList();
            case "isLogDirOnline" -> !isOffline(call.argument(0));
            case "hasOfflineLogDir" -> isOffline(call.argument(0));
            case "checkpointHighWatermarks" -> awaitCheckpoint();
            case "underReplicatedPartitionCount" ->
                (int) node.metrics.get("kafka_server_replicamanager_underreplicatedpartitions");
            case "getLog", "localLog" -> {
                boolean isFuture = call.arguments().length > 1 && call.<Boolean>argument(1);
                if (isFuture) {
                    throw call.unsupported();
                }
                // A test that has destroyed a log directory gets the log to roll it, whether or not Kedge has noticed.
                boolean isDestroyed =
                        call.method().equals("getLog") && logDirectories().stream().anyMatch(File::isFile);
                yield isDestroyed ? Optional.ofNullable(standInLog(call.argument(0))) : findLog(call.argument(0));
            }
            case "localLogOrException" -> findLog(call.argument(0)).get();
            case "onlinePartition" -> findLog(call.argument(0))
                    .filter(log -> node.isAlive())
                    .map(log -> Call.standIn(Partition.class, inner -> partition(inner, call.argument(0), log)));
            default -> throw call.unsupported();
        };
    }

    private Object partition(Call call, TopicPartition id, Object log) throws IOException {
        return switch (call.method()) {
            case "isLeader" -> isLeader(id);
            case "leaderLogIfLocal" -> Optional.ofNullable(isLeader(id) ? log : null);
            case "log" -> Optional.ofNullable(log);
            case "localLogOrException" -> log;
            case "getLeaderEpoch" -> metadata.partition(id).get().leaderEpoch();
            case "leaderReplicaIdOpt" -> metadata.partition(id).map(partition -> partition.leaderId());
            case "inSyncReplicaIds" -> Set.copyOf(metadata.partition(id).get().isrNodes());
            default -> throw call.unsupported();
        };
    }

    private Optional<Object> findLog(TopicPartition id) throws IOException, InterruptedException {
        // Like Apache Kafka, a broker serves new metadata before it has created the logs. A test can ask in between.
        for (int pauses = 0; pauses < CREATION_PAUSES_MAX && !hasLog(id) && isReplica(id); pauses++) {
            Thread.sleep(20);
        }
        return Optional.ofNullable(hasLog(id) ? standInLog(id) : null);
    }

    private boolean hasLog(TopicPartition id) throws IOException {
        return node.isAlive() ? node.metrics.find("kafka_log_log_logendoffset", id).isPresent() : directory(id).isPresent();
    }

    private boolean isReplica(TopicPartition id) throws IOException {
        int brokerId = node.config.brokerId();
        return node.isAlive() && metadata.partition(id).filter(it -> it.replicaNodes().contains(brokerId)).isPresent();
    }

    private Object standInLog(TopicPartition id) {
        return Call.standIn(Release.LOG, call -> log(call, id));
    }

    private Object log(Call call, TopicPartition id) throws Exception {
        return switch (call.method()) {
            case "topicPartition" -> id;
            case "dir" -> directory(id).orElseThrow();
            case "parentDir" -> directory(id).orElseThrow().getParent();
            case "numberOfSegments" -> directory(id).orElseThrow().list((dir, name) -> name.endsWith(".log")).length;
            case "logStartOffset", "logEndOffset", "size" -> node.metrics
                    .find("kafka_log_log_" + call.method().toLowerCase(Locale.ROOT), id)
                    .orElseThrow(call::unsupported);
            case "config" -> new LogConfig(Configs.describe(node, ConfigResource.Type.TOPIC, id.topic()));
            case "roll" -> {
                // A test cannot make Kedge roll a segment. It can make the next write to a destroyed directory fail.
                if (directory(id).isPresent()) {
                    throw call.unsupported();
                }
                awaitCheckpoint();
                throw new KafkaStorageException("the log directory of " + id + " is offline");
            }
            default -> node.release.log(call, id);
        };
    }

    /** Waits until each log directory has a new high watermark checkpoint, or is offline. */
    private Void awaitCheckpoint() throws IOException, InterruptedException {
        long now = System.currentTimeMillis();
        for (File directory : logDirectories()) {
            Path checkpoint = directory.toPath().resolve("replication-offset-checkpoint");
            Wait.until("a checkpoint in " + directory, () -> Files.exists(checkpoint)
                    ? Files.getLastModifiedTime(checkpoint).toMillis() > now
                    : directory.isDirectory() || isOffline(directory.getPath()));
        }
        return null;
    }

    private boolean isOffline(String directory) throws IOException {
        // The test's path is absolute, but the configured one may be relative.
        String label = "/" + new File(directory).getName() + "\"";
        return !node.isAlive() || node.metrics.get("kafka_log_logmanager_logdirectoryoffline", label) == 1;
    }

    /** Only the leader reports a number of replicas. */
    private boolean isLeader(TopicPartition id) throws IOException {
        return node.metrics.find("kafka_cluster_partition_replicascount", id).orElse(0L) > 0;
    }

    private List<File> logDirectories() {
        return node.release.logDirectories().stream().map(name -> new File(name).getAbsoluteFile()).toList();
    }

    private Optional<File> directory(TopicPartition id) {
        return logDirectories().stream()
                .map(parent -> new File(parent, id.toString()))
                .filter(File::isDirectory)
                .findAny();
    }
}
