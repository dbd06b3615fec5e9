import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewPartitionReassignment;
import org.apache.kafka.clients.admin.PartitionReassignment;
import org.apache.kafka.clients.admin.TopicDescription;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.TopicPartitionReplica;
import org.apache.kafka.common.TopicPartitionInfo;
import org.apache.kafka.common.config.ConfigResource;

/**
 * What Cruise Control's executor asks of a cluster, in its order, through Kafka's own client: `BOOTSTRAP TOPIC LOG-DIR LOG-DIR`, the
 * directories of broker 1. Partition 0 of the topic lies on the brokers 1 and 2, and goes to 2 and 3. A line tells each answer.
 */
public final class CruiseControl {
    private static final List<String> RATES = List.of("leader.replication.throttled.rate", "follower.replication.throttled.rate");
    private static final List<String> REPLICAS =
        List.of("leader.replication.throttled.replicas", "follower.replication.throttled.replicas");
    /** Reads of a config after it was changed, before the executor gives up. */
    private static final int READS = 30;
    private static final long PAUSE_MS = 100;
    private static final long PATIENCE_MS = 60_000;

    private static Admin admin;

    public static void main(String[] args) throws Exception {
        Properties properties = new Properties();
        properties.put("bootstrap.servers", args[0]);
        TopicPartition partition = new TopicPartition(args[1], 0);
        try (Admin created = Admin.create(properties)) {
            admin = created;
            Collection<Node> nodes = admin.describeCluster().nodes().get();
            Set<Integer> brokers = new TreeSet<>(nodes.stream().map(Node::id).toList());
            say("brokers", brokers);
            say("under way", reassignments());

            throttle(partition, brokers, "1000");
            say("start", reassign(partition, List.of(2, 3)));
            say("under way", reassignments());
            say("replace", reassign(partition, List.of(3, 1)));
            say("under way", reassignments());
            say("cancel", reassign(partition, null));
            say("under way", reassignments());
            say("cancel what does not move", reassign(partition, null));
            say("dead target", reassign(partition, List.of(2, 99)));
            say("deleted topic", reassign(new TopicPartition("deleted", 0), List.of(1)));
            unthrottle(partition, brokers);

            throttle(partition, brokers, "100000000");
            say("start", reassign(partition, List.of(2, 3)));
            await("the end of the reassignment", () -> reassignments().isEmpty() && isInSync(partition, List.of(2, 3)));
            unthrottle(partition, brokers);
            say("new order", reassign(partition, List.of(3, 2)));
            say("preferred leader", elect(partition));
            await("the leader", () -> describe(partition).leader().id() == 3);
            say("preferred leader again", elect(partition));
            say("back", reassign(partition, List.of(1, 2)));
            await("the original replicas", () -> reassignments().isEmpty() && isInSync(partition, List.of(1, 2)));

            TopicPartitionReplica replica = new TopicPartitionReplica(partition.topic(), partition.partition(), 1);
            say("directories", admin.describeLogDirs(brokers).allDescriptions().get().get(1).keySet().size());
            for (String directory : List.of(args[2], args[3])) {
                say("to the other disk", outcome(() -> admin.alterReplicaLogDirs(Map.of(replica, directory)).all().get()));
                await("the other disk", () -> {
                    var lies = admin.describeReplicaLogDirs(List.of(replica)).values().get(replica).get();
                    return directory.equals(lies.getCurrentReplicaLogDir()) && lies.getFutureReplicaLogDir() == null;
                });
            }
            say("to no disk", outcome(() -> admin.alterReplicaLogDirs(Map.of(replica, "/nowhere")).all().get()));
        }
    }

    private static void say(String what, Object answer) {
        System.out.println(what + ": " + answer);
    }

    private interface Call {
        Object run() throws Exception;
    }

    /** `done`, or the class of the error: the executor looks at nothing else. */
    private static String outcome(Call call) throws Exception {
        try {
            call.run();
            return "done";
        } catch (ExecutionException error) {
            return error.getCause().getClass().getSimpleName();
        }
    }

    private interface Condition {
        boolean holds() throws Exception;
    }

    private static void await(String what, Condition condition) throws Exception {
        long giveUpAt = System.currentTimeMillis() + PATIENCE_MS;
        while (!condition.holds()) {
            if (System.currentTimeMillis() > giveUpAt) {
                throw new IllegalStateException("waited in vain for " + what + "; under way: " + reassignments());
            }
            Thread.sleep(PAUSE_MS);
        }
    }

    private static Map<TopicPartition, PartitionReassignment> reassignments() throws Exception {
        return admin.listPartitionReassignments().reassignments().get(PATIENCE_MS, TimeUnit.MILLISECONDS);
    }

    private static String reassign(TopicPartition partition, List<Integer> replicas) throws Exception {
        Optional<NewPartitionReassignment> order = Optional.ofNullable(replicas).map(NewPartitionReassignment::new);
        return outcome(() -> admin.alterPartitionReassignments(Map.of(partition, order)).values().get(partition).get());
    }

    private static String elect(TopicPartition partition) throws Exception {
        Optional<Throwable> error =
            admin.electLeaders(ElectionType.PREFERRED, Set.of(partition)).partitions().get().get(partition);
        return error.map(it -> it.getClass().getSimpleName()).orElse("done");
    }

    private static TopicPartitionInfo describe(TopicPartition partition) throws Exception {
        TopicDescription topic = admin.describeTopics(List.of(partition.topic())).allTopicNames().get().get(partition.topic());
        return topic.partitions().get(partition.partition());
    }

    private static boolean isInSync(TopicPartition partition, List<Integer> replicas) throws Exception {
        TopicPartitionInfo now = describe(partition);
        return now.replicas().stream().map(Node::id).toList().equals(replicas) && now.isr().size() == replicas.size();
    }

    /** Rates of brokers that have none, and the partition's replicas beside those that are throttled already. */
    private static void throttle(TopicPartition partition, Set<Integer> brokers, String rate) throws Exception {
        for (int broker : brokers) {
            for (String key : RATES) {
                if (dynamic(broker(broker), key) == null) {
                    set(broker(broker), key, rate);
                }
            }
        }
        for (String key : REPLICAS) {
            String present = dynamic(topic(partition), key);
            Set<String> replicas = new TreeSet<>(present == null ? List.of() : Arrays.asList(present.split(",")));
            brokers.forEach(broker -> replicas.add(partition.partition() + ":" + broker));
            set(topic(partition), key, String.join(",", replicas));
        }
        say("throttled", dynamic(topic(partition), REPLICAS.get(0)) + " at " + rate);
    }

    private static void unthrottle(TopicPartition partition, Set<Integer> brokers) throws Exception {
        for (int broker : brokers) {
            for (String key : RATES) {
                set(broker(broker), key, null);
            }
        }
        for (String key : REPLICAS) {
            set(topic(partition), key, null);
        }
        say("throttled", dynamic(topic(partition), REPLICAS.get(0)));
    }

    private static ConfigResource broker(int id) {
        return new ConfigResource(ConfigResource.Type.BROKER, Integer.toString(id));
    }

    private static ConfigResource topic(TopicPartition partition) {
        return new ConfigResource(ConfigResource.Type.TOPIC, partition.topic());
    }

    /** What was set on the resource itself while it ran; null for anything else. */
    private static String dynamic(ConfigResource resource, String key) throws Exception {
        ConfigEntry entry = admin.describeConfigs(List.of(resource)).all().get().get(resource).get(key);
        boolean isSet = entry != null
            && (entry.source() == ConfigEntry.ConfigSource.DYNAMIC_TOPIC_CONFIG
                || entry.source() == ConfigEntry.ConfigSource.DYNAMIC_BROKER_CONFIG);
        return isSet ? entry.value() : null;
    }

    /** Sets a config, or removes it, and reads it until it is so. */
    private static void set(ConfigResource resource, String key, String value) throws Exception {
        AlterConfigOp.OpType operation = value == null ? AlterConfigOp.OpType.DELETE : AlterConfigOp.OpType.SET;
        AlterConfigOp change = new AlterConfigOp(new ConfigEntry(key, value), operation);
        admin.incrementalAlterConfigs(Map.of(resource, List.of(change))).all().get();
        for (int read = 0; read < READS; read++) {
            String now = dynamic(resource, key);
            if (value == null ? now == null : value.equals(now)) {
                return;
            }
            Thread.sleep(PAUSE_MS);
        }
        throw new IllegalStateException(resource + " still has " + key + "=" + dynamic(resource, key));
    }
}
