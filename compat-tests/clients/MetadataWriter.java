import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.CreateTopicsResult;
import org.apache.kafka.clients.admin.DescribeTopicsOptions;
import org.apache.kafka.clients.admin.NewPartitionReassignment;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.ScramCredentialInfo;
import org.apache.kafka.clients.admin.ScramMechanism;
import org.apache.kafka.clients.admin.UserScramCredentialAlteration;
import org.apache.kafka.clients.admin.UserScramCredentialDeletion;
import org.apache.kafka.clients.admin.UserScramCredentialUpsertion;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.acl.AccessControlEntry;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.InvalidReplicaAssignmentException;
import org.apache.kafka.common.errors.InvalidReplicationFactorException;
import org.apache.kafka.common.errors.ReassignmentInProgressException;
import org.apache.kafka.common.errors.TopicExistsException;
import org.apache.kafka.common.errors.UnknownTopicOrPartitionException;
import org.apache.kafka.common.quota.ClientQuotaAlteration;
import org.apache.kafka.common.quota.ClientQuotaEntity;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourceType;

/**
 * The admin client of {@link Chaos}. In turn, it creates, configures, grows, reassigns and deletes topics, and changes users, quotas and ACLs.
 *
 * <p>A write with an unknown outcome may take effect at any time, so its resource is abandoned. The only later write is a topic's deletion.
 *
 * <p>A broker forwards a request again if the controller fails before it answers. A creation or a deletion can thus be refused because its own
 * first attempt has succeeded. Such a write gets a second line, with an unknown outcome.
 *
 * <pre>
 * write OPERATION RESOURCE STATE|absent OUTCOME
 * topic-id ID
 * </pre>
 */
final class MetadataWriter {
    private static final String LIMIT_KEY = "max.message.bytes";
    private static final String ABSENT = "absent";
    private static final int FIRST_LIMIT = 10_001;
    /** Few, so that names are used again soon after their deletion. */
    private static final int TOPIC_NAMES = 4;
    private static final int TOPICS_KEPT = 2;
    private static final int ABANDONED_TOPICS_KEPT = 8;
    private static final int MIN_ITERATIONS = 4096;
    private static final int WRITES_PER_USER = 3;
    private static final int DESCRIBE_TIMEOUT_MS = 1000;
    /** Errors that say that the last attempt at a write had no effect. */
    private static final Set<Class<?>> REFUSALS = Set.of(TopicExistsException.class, UnknownTopicOrPartitionException.class,
            InvalidReplicaAssignmentException.class, InvalidReplicationFactorException.class, ReassignmentInProgressException.class);

    record Options(int brokers, boolean hasAuthorizer, boolean reusesTopicNames, boolean deletesUsers, int maxReassignedReplicas) {}

    private enum Outcome { ACKNOWLEDGED, REFUSED, UNKNOWN }

    private interface Operation {
        Outcome run() throws InterruptedException;
    }

    /** The replicas are those of the first partition. */
    private record Topic(int limit, int partitions, List<Integer> replicas) {
        @Override
        public String toString() {
            String ids = replicas.stream().map(String::valueOf).collect(Collectors.joining("+"));
            return "limit=" + limit + ",partitions=" + partitions + ",replicas=" + ids;
        }
    }

    private final Chaos history;
    private final Admin admin;
    private final Random random;
    private final Options options;
    private final List<Operation> operations = new ArrayList<>();
    private final List<String> freeNames = new ArrayList<>();
    private final Map<String, Topic> topics = new TreeMap<>();
    private final Queue<String> abandoned = new ArrayDeque<>();
    /** Counts the writes, so that each has a value of its own. */
    private int turn;

    MetadataWriter(Chaos history, Admin admin, Random random, Options options) {
        this.history = history;
        this.admin = admin;
        this.random = random;
        this.options = options;
        operations.addAll(List.of(this::create, this::configure, this::grow, this::reassign, this::delete));
        // A user's credentials and quotas share a znode, so both begin with the same user.
        operations.add(new Setting("user", options.deletesUsers(), number -> MIN_ITERATIONS + number % 500, this::setUser));
        operations.add(new Setting("quota", true, number -> 1_000_000 + number, this::setQuota));
        if (options.hasAuthorizer()) operations.add(new Setting("acl", true, number -> 1, this::setAcl));
    }

    /** Returns whether the outcome is known. */
    boolean writeNext() throws InterruptedException {
        return operations.get(turn++ % operations.size()).run() != Outcome.UNKNOWN;
    }

    private List<Integer> allBrokers() {
        return IntStream.rangeClosed(1, options.brokers()).boxed().collect(Collectors.toList());
    }

    /** With two replicas, one broker knows the topic without hosting it. */
    private List<Integer> someBrokers(int limit) {
        List<Integer> ids = allBrokers();
        Collections.shuffle(ids, random);
        return ids.subList(0, Math.min(Math.min(ids.size(), limit), 2 + random.nextInt(2)));
    }

    private Outcome create() throws InterruptedException {
        if (topics.size() + freeNames.size() < TOPIC_NAMES) freeNames.add("admin-" + turn);
        if (freeNames.isEmpty()) return delete();
        String name = freeNames.remove(random.nextInt(freeNames.size()));
        Topic topic = new Topic(FIRST_LIMIT + turn, 1, someBrokers(options.brokers()));
        // With a higher minimum, no restart of a broker would be safe for two replicas.
        Map<String, String> configs = Map.of(LIMIT_KEY, String.valueOf(topic.limit()), "min.insync.replicas", "1");
        CreateTopicsResult result = admin.createTopics(List.of(new NewTopic(name, Map.of(0, topic.replicas())).configs(configs)));
        Outcome outcome = writeTopic("create-topic", name, topic, result.all());
        if (outcome == Outcome.REFUSED) freeNames.add(name);
        if (failsWith(result.all(), TopicExistsException.class)) history.report("write", "create-topic", "topic/" + name, topic, "unknown");
        if (outcome == Outcome.ACKNOWLEDGED) history.report("topic-id", result.topicId(name).toCompletionStage().toCompletableFuture().join());
        return outcome;
    }

    private Outcome configure() throws InterruptedException {
        return change("configure-topic", old -> new Topic(FIRST_LIMIT + turn, old.partitions(), old.replicas()), (name, topic) -> {
            AlterConfigOp change = new AlterConfigOp(new ConfigEntry(LIMIT_KEY, String.valueOf(topic.limit())), AlterConfigOp.OpType.SET);
            return admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.TOPIC, name), List.of(change))).all();
        });
    }

    private Outcome grow() throws InterruptedException {
        return change("grow-topic", old -> new Topic(old.limit(), old.partitions() + 1, old.replicas()),
                (name, topic) -> admin.createPartitions(Map.of(name, NewPartitions.increaseTo(topic.partitions()))).all());
    }

    private Outcome reassign() throws InterruptedException {
        return reassignTo(someBrokers(options.maxReassignedReplicas()));
    }

    private Outcome reassignTo(List<Integer> replicas) throws InterruptedException {
        return change("reassign", old -> new Topic(old.limit(), old.partitions(), replicas), (name, topic) -> {
            NewPartitionReassignment target = new NewPartitionReassignment(topic.replicas());
            return admin.alterPartitionReassignments(Map.of(new TopicPartition(name, 0), Optional.of(target))).all();
        });
    }

    private Outcome delete() throws InterruptedException {
        boolean isRestricted = history.areDeletionsRestricted;
        if (abandoned.size() > ABANDONED_TOPICS_KEPT && !isRestricted) {
            String name = abandoned.remove();
            await("delete-topic", "topic/" + name, ABSENT, admin.deleteTopics(List.of(name)).all());
        }
        if (topics.size() <= TOPICS_KEPT) return create();
        List<String> names = new ArrayList<>(topics.keySet());
        if (isRestricted) names.removeIf(name -> topics.get(name).replicas().size() < options.brokers());
        if (names.isEmpty()) return reassignTo(allBrokers());
        String name = names.get(random.nextInt(names.size()));
        // A refusal must not excuse a topic that was lost before its deletion.
        Future<?> description = admin.describeTopics(List.of(name), new DescribeTopicsOptions().timeoutMs(DESCRIBE_TIMEOUT_MS)).allTopicNames();
        boolean wasAbsent = failsWith(description, UnknownTopicOrPartitionException.class);
        Future<?> deletion = admin.deleteTopics(List.of(name)).all();
        Outcome outcome = writeTopic("delete-topic", name, null, deletion);
        if (!wasAbsent && failsWith(deletion, UnknownTopicOrPartitionException.class)) {
            history.report("write", "delete-topic", "topic/" + name, ABSENT, "unknown");
            abandon(name);
        }
        return outcome;
    }

    private static boolean failsWith(Future<?> request, Class<?> cause) throws InterruptedException {
        try {
            request.get();
            return false;
        } catch (ExecutionException error) {
            return cause.isInstance(error.getCause());
        }
    }

    private void abandon(String name) {
        topics.remove(name);
        abandoned.add(name);
    }

    /** Changes one of the topics. */
    private Outcome change(String operation, Function<Topic, Topic> next, BiFunction<String, Topic, Future<?>> request)
            throws InterruptedException {
        if (topics.isEmpty()) return create();
        String name = new ArrayList<>(topics.keySet()).get(random.nextInt(topics.size()));
        Topic topic = next.apply(topics.get(name));
        return writeTopic(operation, name, topic, request.apply(name, topic));
    }

    /** The topic is null for a deletion. */
    private Outcome writeTopic(String operation, String name, Topic topic, Future<?> write) throws InterruptedException {
        Outcome outcome = await(operation, "topic/" + name, topic == null ? ABSENT : topic, write);
        if (outcome == Outcome.UNKNOWN) {
            abandon(name);
        } else if (outcome == Outcome.ACKNOWLEDGED && topic == null) {
            topics.remove(name);
            if (options.reusesTopicNames()) freeNames.add(name);
        } else if (outcome == Outcome.ACKNOWLEDGED) {
            topics.put(name, topic);
        }
        return outcome;
    }

    /** Sets and removes one value of a user. The request takes null for a removal. */
    private final class Setting implements Operation {
        private final String kind;
        private final boolean removes;
        private final Function<Integer, Integer> values;
        private final BiFunction<String, Integer, Future<?>> request;
        private int user;
        private int writes;
        private boolean exists;

        Setting(String kind, boolean removes, Function<Integer, Integer> values, BiFunction<String, Integer, Future<?>> request) {
            this.kind = kind;
            this.removes = removes;
            this.values = values;
            this.request = request;
        }

        @Override
        public Outcome run() throws InterruptedException {
            String name = "user-" + user;
            Integer value = removes && exists && random.nextBoolean() ? null : values.apply(turn);
            Outcome outcome = await("change-" + kind, kind + "/" + name, value == null ? ABSENT : value, request.apply(name, value));
            if (outcome == Outcome.ACKNOWLEDGED) exists = value != null;
            // A later write would hide a lost one, so every few writes leave a user as it is for the rest of the run.
            if (outcome == Outcome.UNKNOWN || ++writes % WRITES_PER_USER == 0) {
                user++;
                exists = false;
            }
            return outcome;
        }
    }

    private Future<?> setUser(String user, Integer iterations) {
        ScramMechanism mechanism = ScramMechanism.SCRAM_SHA_256;
        UserScramCredentialAlteration change = iterations == null ? new UserScramCredentialDeletion(user, mechanism)
                : new UserScramCredentialUpsertion(user, new ScramCredentialInfo(mechanism, iterations), "planted-" + user);
        return admin.alterUserScramCredentials(List.of(change)).all();
    }

    private Future<?> setQuota(String user, Integer rate) {
        ClientQuotaAlteration.Op change = new ClientQuotaAlteration.Op("producer_byte_rate", rate == null ? null : rate.doubleValue());
        ClientQuotaEntity entity = new ClientQuotaEntity(Map.of(ClientQuotaEntity.USER, user));
        return admin.alterClientQuotas(List.of(new ClientQuotaAlteration(entity, List.of(change)))).all();
    }

    private Future<?> setAcl(String user, Integer count) {
        AclBinding acl = new AclBinding(new ResourcePattern(ResourceType.TOPIC, "of-" + user, PatternType.LITERAL),
                new AccessControlEntry("User:" + user, "*", AclOperation.READ, AclPermissionType.ALLOW));
        return count == null ? admin.deleteAcls(List.of(acl.toFilter())).all() : admin.createAcls(List.of(acl)).all();
    }

    private Outcome await(String operation, String resource, Object state, Future<?> write) throws InterruptedException {
        Outcome outcome = Outcome.ACKNOWLEDGED;
        String cause = "";
        try {
            write.get();
        } catch (ExecutionException error) {
            Chaos.throwIfDenied(error);
            outcome = REFUSALS.contains(error.getCause().getClass()) ? Outcome.REFUSED : Outcome.UNKNOWN;
            cause = ": " + error.getCause() + ", caused by " + error.getCause().getCause();
        }
        String word = outcome.name().toLowerCase();
        Chaos.note(operation + " " + resource + " " + state + " " + word + cause);
        history.report("write", operation, resource, state, word);
        return outcome;
    }
}
