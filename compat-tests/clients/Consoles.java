import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.Config;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.DescribeClusterOptions;
import org.apache.kafka.clients.admin.DescribeConfigsOptions;
import org.apache.kafka.clients.admin.ListTopicsOptions;
import org.apache.kafka.clients.admin.NewPartitionReassignment;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.quota.ClientQuotaAlteration;
import org.apache.kafka.common.quota.ClientQuotaEntity;
import org.apache.kafka.common.quota.ClientQuotaFilter;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** What kafka-ui and AKHQ ask of a cluster whose one node has the id 1, through Kafka's own client: `BOOTSTRAP`. A line tells each answer. */
public final class Consoles {
    private static final String TOPIC = "shown";
    private static final String GROUP = "viewers";
    private static final TopicPartition FIRST = new TopicPartition(TOPIC, 0);
    private static final ConfigResource OF_TOPIC = new ConfigResource(ConfigResource.Type.TOPIC, TOPIC);
    private static final ConfigResource OF_BROKER = new ConfigResource(ConfigResource.Type.BROKER, "1");

    private static Admin admin;

    public static void main(String[] args) throws Exception {
        Map<String, Object> cluster = Map.of("bootstrap.servers", args[0]);
        try (Admin created = Admin.create(cluster);
                var producer = new KafkaProducer<>(cluster, new StringSerializer(), new StringSerializer());
                var consumer = new KafkaConsumer<>(cluster, new StringDeserializer(), new StringDeserializer())) {
            admin = created;
            say("create", () -> admin.createTopics(List.of(new NewTopic(TOPIC, 1, (short) 1))).all().get());
            long now = System.currentTimeMillis();
            for (int number = 0; number < 3; number++) {
                producer.send(new ProducerRecord<>(TOPIC, 0, now + number, "key", "value")).get();
            }
            say("by time", () -> consumer.offsetsForTimes(Map.of(FIRST, now + 1), Duration.ofSeconds(30)).get(FIRST).offset());
            say("end", () -> consumer.endOffsets(List.of(FIRST)));
            dashboard();
            groups();
            topics();
        }
    }

    private static void dashboard() throws Exception {
        var cluster = admin.describeCluster(new DescribeClusterOptions().includeAuthorizedOperations(true));
        say("cluster", () -> List.of(cluster.clusterId().get(), cluster.controller().get().id(), new TreeSet<>(cluster.authorizedOperations().get())));
        say("version", () -> admin.describeFeatures().featureMetadata().get().finalizedFeatures().get("metadata.version"));
        say("quorum", () -> admin.describeMetadataQuorum().quorumInfo().get().voters().stream().map(it -> it.replicaId()).toList());
        say("may delete topics", () -> shown(config(OF_BROKER, "delete.topic.enable")));
        say("rights", () -> admin.describeAcls(AclBindingFilter.ANY).values().get());
        say("disk", () -> admin.describeLogDirs(List.of(1)).allDescriptions().get().get(1).values().stream()
            .map(it -> List.of(it.replicaInfos().get(FIRST).size(), it.totalBytes().isPresent(), it.usableBytes().isPresent())).toList());
        var quota = new ClientQuotaAlteration(new ClientQuotaEntity(Map.of("user", "ann")), List.of(new ClientQuotaAlteration.Op("producer_byte_rate", 1e6)));
        say("set a quota", () -> admin.alterClientQuotas(List.of(quota)).all().get());
        await(() -> !admin.describeClientQuotas(ClientQuotaFilter.all()).entities().get().isEmpty());
        say("quotas", () -> admin.describeClientQuotas(ClientQuotaFilter.all()).entities().get());
    }

    private static void groups() throws Exception {
        say("set offsets", () -> admin.alterConsumerGroupOffsets(GROUP, Map.of(FIRST, new OffsetAndMetadata(2))).all().get());
        say("groups", () -> admin.listConsumerGroups().all().get());
        say("group", () -> admin.describeConsumerGroups(List.of(GROUP)).all().get().get(GROUP).state());
        say("offsets", () -> admin.listConsumerGroupOffsets(GROUP).partitionsToOffsetAndMetadata().get());
        say("delete offsets", () -> admin.deleteConsumerGroupOffsets(GROUP, Set.of(FIRST)).all().get());
        admin.alterConsumerGroupOffsets(GROUP, Map.of(FIRST, new OffsetAndMetadata(1))).all().get();
        say("delete the group", () -> admin.deleteConsumerGroups(List.of(GROUP)).all().get());
    }

    @SuppressWarnings("deprecation")
    private static void topics() throws Exception {
        say("topics", () -> new TreeSet<>(admin.listTopics(new ListTopicsOptions().listInternal(true)).names().get()));
        say("producers", () -> admin.describeProducers(List.of(FIRST)).all().get().get(FIRST).activeProducers().stream().map(it -> it.lastSequence()).toList());
        say("replace configs", () -> admin.alterConfigs(Map.of(OF_TOPIC, new Config(List.of(new ConfigEntry("segment.ms", "9000000"))))).all().get());
        var set = new AlterConfigOp(new ConfigEntry("retention.ms", "8000000"), AlterConfigOp.OpType.SET);
        say("set a config", () -> admin.incrementalAlterConfigs(Map.of(OF_TOPIC, List.of(set))).all().get());
        await(() -> config(OF_TOPIC, "retention.ms").value().equals("8000000"));
        say("config", () -> shown(config(OF_TOPIC, "segment.ms")));
        say("clear", () -> admin.deleteRecords(Map.of(FIRST, RecordsToDelete.beforeOffset(2))).lowWatermarks().get(FIRST).get().lowWatermark());
        say("start", () -> admin.listOffsets(Map.of(FIRST, OffsetSpec.earliest())).all().get().get(FIRST).offset());
        say("replicas", () -> admin.alterPartitionReassignments(Map.of(FIRST, Optional.of(new NewPartitionReassignment(List.of(1))))).all().get());
        say("widen", () -> admin.createPartitions(Map.of(TOPIC, NewPartitions.increaseTo(2))).all().get());
        await(() -> admin.describeTopics(List.of(TOPIC)).allTopicNames().get().get(TOPIC).partitions().size() == 2);
        say("delete", () -> admin.deleteTopics(List.of(TOPIC)).all().get());
    }

    private static ConfigEntry config(ConfigResource resource, String key) throws Exception {
        var whole = new DescribeConfigsOptions().includeSynonyms(true).includeDocumentation(true);
        return admin.describeConfigs(List.of(resource), whole).all().get().get(resource).get(key);
    }

    private static String shown(ConfigEntry entry) {
        return entry == null ? "absent" : List.of(entry.value(), entry.source(), entry.isReadOnly(), entry.type(), entry.synonyms()).toString();
    }

    private static void await(Callable<Boolean> condition) throws Exception {
        while (!condition.call()) {
            Thread.sleep(50);
        }
    }

    private static void say(String what, Callable<Object> answer) throws Exception {
        try {
            System.out.println(what + ": " + Objects.toString(answer.call(), "done"));
        } catch (ExecutionException refusal) {
            System.out.println(what + ": " + refusal.getCause().getClass().getSimpleName());
        }
    }
}
