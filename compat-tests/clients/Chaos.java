import java.io.BufferedReader;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Queue;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.ListConsumerGroupOffsetsSpec;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.InvalidReplicaAssignmentException;
import org.apache.kafka.common.errors.RebalanceInProgressException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.errors.TopicExistsException;
import org.apache.kafka.common.errors.UnknownTopicOrPartitionException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * The clients of `cargo xtask chaos` that Load.java lacks: transactional producers, a consumer group, offset commits and admin writes.
 *
 * <p>Arguments: `BOOTSTRAP HISTORY_FILE SEED ISOLATION_LEVEL PARTITIONS TRANSACTIONAL_TOPIC OTHER_TOPIC`.
 *
 * <p>Commands on standard input: `pause` and `resume` for the admin writes, and `finish`, which stops all clients, reads every partition and
 * committed offset, and exits. Each command is echoed as `done COMMAND` on standard output.
 *
 * <p>The history has Load.java's `acked`, `read` and `failed` lines, and these. OUTCOME is `acknowledged`, `refused` or `unknown`.
 *
 * <pre>
 * transaction PRODUCER FIRST_SEQUENCE RECORDS OUTCOME    of its commit; the last line about a transaction counts
 * commit GROUP TOPIC PARTITION OFFSET OUTCOME
 * topic TOPIC MAX_MESSAGE_BYTES|deleted OUTCOME
 * final read PRODUCER SEQUENCE TOPIC PARTITION OFFSET
 * final offset GROUP TOPIC PARTITION OFFSET
 * </pre>
 */
public final class Chaos {
    private static final String GROUP = "readers";
    private static final String LIMIT_KEY = "max.message.bytes";
    private static final int FIRST_LIMIT = 10_001;
    /** Few, so that names are used again soon after their deletion. */
    private static final int TOPICS_IN_USE = 4;
    private static final int ABANDONED_TOPICS_KEPT = 8;
    /** Errors that say that an admin write had no effect. */
    private static final Set<Class<?>> REFUSALS =
            Set.of(TopicExistsException.class, UnknownTopicOrPartitionException.class, InvalidReplicaAssignmentException.class);

    private final String bootstrap;
    private final FileOutputStream history;
    private final String isolationLevel;
    private final int partitionsPerTopic;
    private final List<String> topics;
    private final List<TopicPartition> partitions = new ArrayList<>();
    private final Set<String> groups = ConcurrentHashMap.newKeySet();
    private final Map<TopicPartition, Long> committedByGroup = new ConcurrentHashMap<>();
    private final Semaphore adminTurn = new Semaphore(1, true);
    private volatile boolean isWriting = true;
    private volatile boolean isReading = true;

    private interface Client {
        void run() throws Exception;
    }

    private Chaos(String[] args) throws IOException {
        bootstrap = args[0];
        history = new FileOutputStream(args[1], true);
        isolationLevel = args[3];
        partitionsPerTopic = Integer.parseInt(args[4]);
        topics = List.of(args[5], args[6]);
        for (String topic : topics) {
            for (int index = 0; index < partitionsPerTopic; index++) partitions.add(new TopicPartition(topic, index));
        }
    }

    public static void main(String[] args) throws Exception {
        new Chaos(args).run(Long.parseUnsignedLong(args[2]));
    }

    private void run(long seed) throws Exception {
        List<Thread> writers = List.of(
                start("transactional-0", () -> writeTransactions("transactional-0", new Random(seed))),
                start("transactional-1", () -> writeTransactions("transactional-1", new Random(seed + 1))),
                start("offsets", this::commitToNewGroups),
                start("admin", () -> writeTopics(new Random(seed + 2))));
        List<Thread> members = List.of(start("member-0", () -> consume("member-0")), start("member-1", () -> consume("member-1")));
        BufferedReader commands = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String command; isWriting && (command = commands.readLine()) != null; ) {
            switch (command) {
                case "pause" -> adminTurn.acquire();
                case "resume" -> adminTurn.release();
                case "finish" -> finish(writers, members);
                default -> throw new IllegalArgumentException("unknown command " + command);
            }
            System.out.println("done " + command);
        }
    }

    private Thread start(String name, Client client) {
        Thread thread = new Thread(() -> {
            try {
                client.run();
            } catch (Exception error) {
                error.printStackTrace();
                report("failed", name, error.toString().replace('\n', ' '));
            }
        }, name);
        thread.setDaemon(true);
        thread.start();
        return thread;
    }

    private synchronized void report(Object... fields) {
        String line = Stream.of(fields).map(String::valueOf).collect(Collectors.joining(" ", "", "\n"));
        try {
            history.write(line.getBytes(StandardCharsets.UTF_8));
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    /** For the log, in the time zone of the brokers' logs. */
    private static void note(String text) {
        System.err.println(java.time.Instant.now() + " " + Thread.currentThread().getName() + ": " + text);
    }

    private Properties properties(String clientId) {
        Properties properties = new Properties();
        properties.put("bootstrap.servers", bootstrap);
        properties.put("client.id", clientId);
        properties.put("metadata.max.age.ms", "5000");
        return properties;
    }

    /**
     * The default `request.timeout.ms` is longer than any pause, and has to be: an EndTxn that is sent again while the first still waits in a
     * paused broker can end the next transaction, with Apache Kafka too (KAFKA-17754).
     */
    private void writeTransactions(String name, Random random) throws InterruptedException {
        Properties properties = properties(name);
        properties.put("transactional.id", name);
        long sequence = 0;
        while (isWriting) {
            KafkaProducer<String, String> producer = new KafkaProducer<>(properties, new StringSerializer(), new StringSerializer());
            try {
                producer.initTransactions();
                while (isWriting) {
                    int count = 2 + random.nextInt(4);
                    sequence += count;
                    writeTransaction(producer, name, sequence - count, count, random.nextInt(4) > 0);
                }
            } catch (KafkaException | ExecutionException error) {
                // A transaction may fail during a fault. The next producer with this id ends it.
                note("starts again after " + error + ", caused by " + error.getCause());
                Thread.sleep(200);
            } finally {
                producer.close(Duration.ZERO);
            }
        }
    }

    private void writeTransaction(KafkaProducer<String, String> producer, String name, long first, int count, boolean commits)
            throws ExecutionException, InterruptedException {
        report("transaction", name, first, count, "refused");
        producer.beginTransaction();
        List<Future<RecordMetadata>> sent = new ArrayList<>();
        for (long sequence = first; sequence < first + count; sequence++) {
            sent.add(producer.send(new ProducerRecord<>(topics.get(0), (int) (sequence % partitionsPerTopic), null, name + ":" + sequence)));
            // Most faults should find a transaction open.
            Thread.sleep(80);
        }
        List<RecordMetadata> places = new ArrayList<>();
        for (Future<RecordMetadata> future : sent) places.add(future.get());
        if (!commits) {
            producer.abortTransaction();
            return;
        }
        report("transaction", name, first, count, "unknown");
        producer.commitTransaction();
        report("transaction", name, first, count, "acknowledged");
        for (int index = 0; index < count; index++) {
            RecordMetadata place = places.get(index);
            long now = System.currentTimeMillis();
            report("acked", name, first + index, place.topic(), place.partition(), place.offset(), (now - place.timestamp()) * 1000, now);
        }
    }

    private KafkaConsumer<String, String> consumer(Properties properties) {
        properties.put("isolation.level", isolationLevel);
        properties.put("enable.auto.commit", "false");
        properties.put("auto.offset.reset", "earliest");
        properties.put("fetch.min.bytes", "20000");
        properties.put("fetch.max.wait.ms", "200");
        return new KafkaConsumer<>(properties, new StringDeserializer(), new StringDeserializer());
    }

    private void poll(KafkaConsumer<String, String> consumer, String kind) {
        for (ConsumerRecord<String, String> record : consumer.poll(Duration.ofMillis(200))) {
            report(kind, record.value().replace(':', ' '), record.topic(), record.partition(), record.offset());
        }
    }

    private void consume(String name) {
        Properties properties = properties(name);
        properties.put("group.id", GROUP);
        // With the defaults, a member id that was lost in a failover could hold up a rebalance for most of the time allowed for recovery.
        properties.put("session.timeout.ms", "15000");
        properties.put("heartbeat.interval.ms", "1000");
        groups.add(GROUP);
        try (KafkaConsumer<String, String> consumer = consumer(properties)) {
            consumer.subscribe(topics);
            for (int turn = 1; isReading; turn++) {
                poll(consumer, "read");
                if (turn % 3 == 0) commitPositions(consumer);
                // After a rebalance the members continue from the committed offsets.
                if (turn % 75 == 0) consumer.enforceRebalance();
            }
        }
    }

    private void commitPositions(KafkaConsumer<String, String> consumer) {
        Map<TopicPartition, OffsetAndMetadata> offsets = new HashMap<>();
        String outcome = "unknown";
        try {
            for (TopicPartition partition : consumer.assignment()) offsets.put(partition, new OffsetAndMetadata(consumer.position(partition)));
            consumer.commitSync(offsets);
            offsets.forEach((partition, offset) -> committedByGroup.put(partition, offset.offset()));
            outcome = "acknowledged";
        } catch (CommitFailedException | RebalanceInProgressException | TimeoutException error) {
            note("commit: " + error.getClass().getSimpleName());
        }
        for (TopicPartition partition : offsets.keySet()) {
            report("commit", GROUP, partition.topic(), partition.partition(), offsets.get(partition).offset(), outcome);
        }
    }

    private Properties impatient(String clientId) {
        Properties properties = properties(clientId);
        properties.put("request.timeout.ms", "4000");
        properties.put("default.api.timeout.ms", "4000");
        return properties;
    }

    /** The group's next commit would hide a lost one. Each of these goes to a group of its own, and is never overwritten. */
    private void commitToNewGroups() throws InterruptedException {
        TopicPartition partition = partitions.get(0);
        try (Admin admin = Admin.create(impatient("offsets"))) {
            for (int number = 0; isWriting; number++) {
                String group = "single-" + number;
                groups.add(group);
                String outcome = "acknowledged";
                try {
                    admin.alterConsumerGroupOffsets(group, Map.of(partition, new OffsetAndMetadata(number))).all().get();
                } catch (ExecutionException error) {
                    outcome = "unknown";
                }
                report("commit", group, partition.topic(), partition.partition(), number, outcome);
                Thread.sleep(200);
            }
        }
    }

    /** A write with an unknown outcome may take effect at any time, so its topic is abandoned: the only later write is a deletion. */
    private void writeTopics(Random random) throws InterruptedException {
        Properties properties = impatient("admin");
        // After a retry, a refusal could be the result of the first attempt's success.
        properties.put("retries", "0");
        List<String> inUse = new ArrayList<>();
        Set<String> existing = ConcurrentHashMap.newKeySet();
        Queue<String> abandoned = new ArrayDeque<>();
        try (Admin admin = Admin.create(properties)) {
            for (int limit = FIRST_LIMIT; isWriting; limit++) {
                if (inUse.size() < TOPICS_IN_USE) inUse.add("admin-" + limit);
                String topic = inUse.get(random.nextInt(inUse.size()));
                boolean deletes = existing.contains(topic) && random.nextInt(3) == 0;
                adminTurn.acquire();
                String outcome = deletes ? delete(admin, topic)
                        : existing.contains(topic) ? configure(admin, topic, limit) : create(admin, topic, limit, random);
                if (outcome.equals("unknown")) {
                    inUse.remove(topic);
                    abandoned.add(topic);
                } else if (outcome.equals("acknowledged")) {
                    if (deletes) existing.remove(topic); else existing.add(topic);
                    if (abandoned.size() > ABANDONED_TOPICS_KEPT) delete(admin, abandoned.remove());
                }
                adminTurn.release();
                Thread.sleep(outcome.equals("unknown") ? 1000 : 300);
            }
        }
    }

    /** With two replicas, one broker knows the topic without hosting it. */
    private String create(Admin admin, String topic, int limit, Random random) throws InterruptedException {
        List<Integer> brokers = new ArrayList<>(List.of(1, 2, 3));
        Collections.shuffle(brokers, random);
        List<Integer> replicas = brokers.subList(0, 2 + random.nextInt(2));
        NewTopic request = new NewTopic(topic, Map.of(0, replicas)).configs(Map.of(LIMIT_KEY, String.valueOf(limit)));
        return await("create on " + replicas, topic, limit, admin.createTopics(List.of(request)).all());
    }

    private String configure(Admin admin, String topic, int limit) throws InterruptedException {
        ConfigResource resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
        AlterConfigOp change = new AlterConfigOp(new ConfigEntry(LIMIT_KEY, String.valueOf(limit)), AlterConfigOp.OpType.SET);
        return await("configure", topic, limit, admin.incrementalAlterConfigs(Map.of(resource, List.of(change))).all());
    }

    private String delete(Admin admin, String topic) throws InterruptedException {
        return await("delete", topic, "deleted", admin.deleteTopics(List.of(topic)).all());
    }

    private String await(String action, String topic, Object state, Future<Void> write) throws InterruptedException {
        String outcome = "acknowledged";
        String cause = "";
        try {
            write.get();
        } catch (ExecutionException error) {
            outcome = REFUSALS.contains(error.getCause().getClass()) ? "refused" : "unknown";
            cause = ": " + error.getCause() + ", caused by " + error.getCause().getCause();
        }
        note(action + " " + topic + " " + state + " " + outcome + cause);
        report("topic", topic, state, outcome);
        return outcome;
    }

    /** Consumers have to reach the high watermarks, so a transaction that stays open keeps this from ending. */
    private void finish(List<Thread> writers, List<Thread> members) throws Exception {
        isWriting = false;
        for (Thread writer : writers) writer.join();
        try (Admin admin = Admin.create(properties("final")); KafkaConsumer<String, String> reader = consumer(properties("final"))) {
            for (TopicPartition partition : partitions) {
                long end = highWatermark(admin, partition);
                note("waits until the group has committed " + partition + " at " + end);
                while (committedByGroup.getOrDefault(partition, 0L) < end) Thread.sleep(50);
            }
            isReading = false;
            for (Thread member : members) member.join();

            reader.assign(partitions);
            reader.seekToBeginning(partitions);
            for (TopicPartition partition : partitions) {
                long end = highWatermark(admin, partition);
                note("reads " + partition + " up to " + end);
                while (reader.position(partition) < end) poll(reader, "final read");
            }

            Map<String, ListConsumerGroupOffsetsSpec> all = new HashMap<>();
            groups.forEach(group -> all.put(group, new ListConsumerGroupOffsetsSpec()));
            admin.listConsumerGroupOffsets(all).all().get().forEach((group, offsets) -> offsets.forEach(
                    (partition, offset) -> report("final offset", group, partition.topic(), partition.partition(), offset.offset())));
        }
    }

    private static long highWatermark(Admin admin, TopicPartition partition) throws ExecutionException, InterruptedException {
        return admin.listOffsets(Map.of(partition, OffsetSpec.latest())).partitionResult(partition).get().offset();
    }
}
