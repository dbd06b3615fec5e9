import java.io.BufferedReader;
import java.io.FileInputStream;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ListConsumerGroupOffsetsSpec;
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
import org.apache.kafka.common.errors.AuthenticationException;
import org.apache.kafka.common.errors.AuthorizationException;
import org.apache.kafka.common.errors.RebalanceInProgressException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * The Java clients of `cargo xtask chaos`: a producer and a consumer with default settings, transactional producers, a consumer group, offset
 * commits, and a {@link MetadataWriter}.
 *
 * <p>Arguments: `CLIENT_FILE HISTORY_FILE SEED ISOLATION_LEVEL PARTITIONS TRANSACTIONAL_TOPIC OTHER_TOPIC BROKERS HAS_AUTHORIZER REUSES_NAMES
 * DELETES_USERS`. The client file has `bootstrap.servers` and the security settings.
 *
 * <p>Commands on standard input: `pause`, `resume`, `restrict-deletions` and `allow-deletions` for the metadata writes, and `finish`, which stops
 * the writers, and reads every partition and committed offset. Each command is echoed as `done COMMAND` on standard output.
 *
 * <p>The history has Load.java's `acked`, `read` and `failed` lines, those of the metadata writer, and these. OUTCOME is `acknowledged`, `refused`
 * or `unknown`.
 *
 * <pre>
 * transaction PRODUCER FIRST_SEQUENCE RECORDS OUTCOME    of its commit; the last line about a transaction counts
 * commit GROUP TOPIC PARTITION OFFSET OUTCOME
 * group GROUP read PRODUCER SEQUENCE TOPIC PARTITION OFFSET    of a consumer with default settings
 * final read PRODUCER SEQUENCE TOPIC PARTITION OFFSET
 * final offset GROUP TOPIC PARTITION OFFSET
 * </pre>
 */
public final class Chaos {
    private static final String GROUP = "readers";
    private static final String DEFAULTS = "java-defaults";
    private static final int RECORDS_PER_SECOND = 10;

    private final Properties login = new Properties();
    private final FileOutputStream history;
    private final String isolationLevel;
    private final int partitionsPerTopic;
    private final List<String> topics;
    private final List<TopicPartition> partitions = new ArrayList<>();
    private final Set<String> groups = ConcurrentHashMap.newKeySet();
    private final Map<TopicPartition, Long> committedByGroup = new ConcurrentHashMap<>();
    private final Semaphore adminTurn = new Semaphore(1, true);
    /** Only topics with a replica on every broker may be deleted. */
    volatile boolean areDeletionsRestricted;
    private volatile boolean isWriting = true;
    private volatile boolean isReading = true;

    private interface Client {
        void run() throws Exception;
    }

    private Chaos(String[] args) throws IOException {
        try (InputStream file = new FileInputStream(args[0])) {
            login.load(file);
        }
        history = new FileOutputStream(args[1], true);
        isolationLevel = args[3];
        partitionsPerTopic = Integer.parseInt(args[4]);
        topics = List.of(args[5], args[6]);
        for (String topic : topics) {
            for (int index = 0; index < partitionsPerTopic; index++) partitions.add(new TopicPartition(topic, index));
        }
    }

    public static void main(String[] args) throws Exception {
        MetadataWriter.Options options = new MetadataWriter.Options(Integer.parseInt(args[7]), Boolean.parseBoolean(args[8]),
                Boolean.parseBoolean(args[9]), Boolean.parseBoolean(args[10]), Integer.parseInt(args[11]));
        new Chaos(args).run(Long.parseUnsignedLong(args[2]), options);
    }

    private void run(long seed, MetadataWriter.Options options) throws Exception {
        List<Thread> writers = List.of(
                start("transactional-0", () -> writeTransactions("transactional-0", new Random(seed))),
                start("transactional-1", () -> writeTransactions("transactional-1", new Random(seed + 1))),
                start("offsets", this::commitToNewGroups),
                start("admin", () -> writeMetadata(new Random(seed + 2), options)),
                start("default-producer", this::produceWithDefaults));
        start("default-consumer", this::consumeWithDefaults);
        List<Thread> members = List.of(start("member-0", () -> consume("member-0")), start("member-1", () -> consume("member-1")));
        BufferedReader commands = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String command; (command = commands.readLine()) != null; ) {
            switch (command) {
                case "pause" -> adminTurn.acquire();
                case "resume" -> adminTurn.release();
                case "restrict-deletions" -> areDeletionsRestricted = true;
                case "allow-deletions" -> areDeletionsRestricted = false;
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

    synchronized void report(Object... fields) {
        String line = Stream.of(fields).map(String::valueOf).collect(Collectors.joining(" ", "", "\n"));
        try {
            history.write(line.getBytes(StandardCharsets.UTF_8));
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    /** For the log, in the time zone of the brokers' logs. */
    static void note(String text) {
        System.err.println(java.time.Instant.now() + " " + Thread.currentThread().getName() + ": " + text);
    }

    /** The workload's user has every permission in every state, so a refusal ends its client, which fails the run. */
    static void throwIfDenied(Throwable error) {
        for (Throwable cause = error; cause != null; cause = cause.getCause()) {
            if (cause instanceof AuthenticationException || cause instanceof AuthorizationException) throw (KafkaException) cause;
        }
    }

    private Properties defaults() {
        Properties properties = new Properties();
        properties.putAll(login);
        return properties;
    }

    private Properties properties(String clientId) {
        Properties properties = defaults();
        properties.put("client.id", clientId);
        properties.put("metadata.max.age.ms", "5000");
        return properties;
    }

    private void produceWithDefaults() throws InterruptedException {
        try (KafkaProducer<String, String> producer = new KafkaProducer<>(defaults(), new StringSerializer(), new StringSerializer())) {
            for (long next = 0; isWriting; next++) {
                long sequence = next;
                // Without a key, it would stay on one partition for a whole run.
                producer.send(new ProducerRecord<>(topics.get(1), String.valueOf(sequence), DEFAULTS + ":" + sequence), (place, error) -> {
                    if (error == null) reportAcknowledged(DEFAULTS, sequence, place);
                    else report("failed", DEFAULTS, sequence, error.toString().replace('\n', ' '));
                });
                Thread.sleep(1000 / RECORDS_PER_SECOND);
            }
        }
    }

    private void reportAcknowledged(String producer, long sequence, RecordMetadata place) {
        long now = System.currentTimeMillis();
        report("acked", producer, sequence, place.topic(), place.partition(), place.offset(), (now - place.timestamp()) * 1000, now);
    }

    /** It reads until the process ends. */
    private void consumeWithDefaults() {
        Properties properties = defaults();
        properties.put("group.id", DEFAULTS);
        properties.put("auto.offset.reset", "earliest");
        try (KafkaConsumer<String, String> consumer = new KafkaConsumer<>(properties, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topics.get(1)));
            while (true) poll(consumer, "group " + DEFAULTS + " read");
        }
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
                throwIfDenied(error);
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
        for (int index = 0; index < count; index++) reportAcknowledged(name, first + index, places.get(index));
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
                    throwIfDenied(error);
                    outcome = "unknown";
                }
                report("commit", group, partition.topic(), partition.partition(), number, outcome);
                Thread.sleep(200);
            }
        }
    }

    private void writeMetadata(Random random, MetadataWriter.Options options) throws InterruptedException {
        Properties properties = impatient("admin");
        // After a retry, a refusal could be the result of the first attempt's success.
        properties.put("retries", "0");
        try (Admin admin = Admin.create(properties)) {
            MetadataWriter writer = new MetadataWriter(this, admin, random, options);
            while (isWriting) {
                boolean isKnown;
                adminTurn.acquire();
                try {
                    isKnown = writer.writeNext();
                } finally {
                    adminTurn.release();
                }
                Thread.sleep(isKnown ? 100 : 500);
            }
        }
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
