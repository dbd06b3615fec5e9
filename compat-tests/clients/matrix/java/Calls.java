import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.AdminClient;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.Config;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.common.config.ConfigResource;

/** The admin client. A release that lacks a class or a method says so by a LinkageError. */
final class Calls {
    private static AdminClient shared;

    static Object call(String[] order) throws Exception {
        try {
            return call(client(), order);
        } catch (ExecutionException failure) {
            throw failure.getCause() instanceof Exception cause ? cause : failure;
        }
    }

    private static synchronized AdminClient client() {
        if (shared == null) {
            shared = AdminClient.create(Driver.properties());
        }
        return shared;
    }

    @SuppressWarnings("deprecation")
    private static Object call(AdminClient admin, String[] order) throws Exception {
        String name = order[2];
        ConfigResource topic = new ConfigResource(ConfigResource.Type.TOPIC, name);
        switch (order[1]) {
            case "create" -> admin.createTopics(List.of(new NewTopic(name, 2, (short) 1))).all().get();
            case "delete" -> admin.deleteTopics(List.of(name)).all().get();
            case "widen" -> admin.createPartitions(Map.of(name, NewPartitions.increaseTo(3))).all().get();
            case "alter" -> {
                ConfigEntry entry = new ConfigEntry("retention.ms", "3600000");
                try {
                    admin.incrementalAlterConfigs(Map.of(topic, List.of(new AlterConfigOp(entry, AlterConfigOp.OpType.SET)))).all().get();
                } catch (LinkageError before2_3) {
                    admin.alterConfigs(Map.of(topic, new Config(List.of(entry)))).all().get();
                }
            }
            case "describe" -> {
                var described = admin.describeTopics(List.of(name));
                try {
                    return described.allTopicNames().get().get(name).partitions().size();
                } catch (LinkageError before3_1) {
                    return described.all().get().get(name).partitions().size();
                }
            }
            case "config" -> {
                return admin.describeConfigs(List.of(topic)).all().get().get(topic).get("retention.ms").value();
            }
            case "groups" -> {
                return admin.listConsumerGroups().all().get().stream().filter(it -> it.groupId().equals(name)).count();
            }
            case "members" -> {
                return admin.describeConsumerGroups(List.of(name)).all().get().get(name).members().size();
            }
            case "offsets" -> {
                return admin.listConsumerGroupOffsets(name).partitionsToOffsetAndMetadata().get().values().stream().mapToLong(it -> it.offset()).sum();
            }
            default -> throw new IllegalArgumentException(order[1]);
        }
        return "";
    }
}
