import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ListShareGroupOffsetsSpec;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.LongDeserializer;
import org.apache.kafka.common.serialization.LongSerializer;

/**
 * Three members of a share group work on a topic until a file exists: `BOOTSTRAP TOPIC STOP_FILE`. The group is named like the topic. It
 * must read committed records from the beginning, and copy its dead letters to `dlq.TOPIC`.
 *
 * <p>The jobs are numbers, which are written in transactions. Most are accepted at once. Some are released once, some always, and some
 * are rejected. The program fails if a job of an aborted transaction is delivered, or if the acceptance of a job is confirmed twice. In
 * the end, it waits until the group has no lag, checks that no job was skipped, and prints `verified COUNT`. It then
 * compares the dead letters with the failed jobs, and prints `dead letters are complete`.
 */
public final class WorkQueue {
    private static final int DELIVERY_LIMIT = 5;
    private static final long ABORTED = -1;
    private static final Set<Long> HANDLED = ConcurrentHashMap.newKeySet();
    private static final Set<Long> CONFIRMED = ConcurrentHashMap.newKeySet();
    private static volatile boolean isOver;

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        String bootstrap = args[0];
        String topic = args[1];
        List<Thread> members = new ArrayList<>();
        for (String mode : List.of("batch_optimized", "batch_optimized", "record_limit")) {
            members.add(new Thread(() -> work(bootstrap, topic, mode)));
        }
        members.forEach(Thread::start);
        long count = produce(bootstrap, topic, Path.of(args[2]));
        waitUntilDone(bootstrap, topic);
        isOver = true;
        for (Thread member : members) member.join();
        Set<Long> failed = new HashSet<>();
        for (long job = 0; job < count; job++) {
            if (!HANDLED.contains(job)) throw new AssertionError("job " + job + " was skipped");
            if (outcome(job, DELIVERY_LIMIT) != AcknowledgeType.ACCEPT) failed.add(job);
        }
        System.out.println("verified " + count);
        readDeadLetters(bootstrap, topic, failed);
        System.out.println("dead letters are complete");
    }

    private static AcknowledgeType outcome(long job, int deliveryCount) {
        return switch ((int) (job % 200)) {
            case 7 -> AcknowledgeType.RELEASE;
            case 13 -> AcknowledgeType.REJECT;
            case 21, 22, 90 -> deliveryCount == 1 ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT;
            default -> AcknowledgeType.ACCEPT;
        };
    }

    /** Returns the number of jobs. */
    private static long produce(String bootstrap, String topic, Path stopFile) throws InterruptedException {
        Map<String, Object> settings = Map.of(
                "bootstrap.servers", bootstrap, "transactional.id", topic, "max.block.ms", 120_000, "transaction.timeout.ms", 120_000);
        long count = 0;
        try (var producer = new KafkaProducer<>(settings, new LongSerializer(), new LongSerializer())) {
            producer.initTransactions();
            for (int round = 0; !Files.exists(stopFile); round++) {
                boolean aborts = round % 4 == 3;
                producer.beginTransaction();
                for (long key = 0; key < 30; key++) {
                    producer.send(new ProducerRecord<>(topic, key, aborts ? ABORTED : count++));
                }
                producer.flush();
                if (aborts) {
                    producer.abortTransaction();
                } else {
                    producer.commitTransaction();
                }
                Thread.sleep(50);
            }
        }
        return count;
    }

    private static void work(String bootstrap, String topic, String mode) {
        Map<String, Object> settings = Map.of(
                "bootstrap.servers", bootstrap, "group.id", topic, "share.acknowledgement.mode", "explicit",
                "share.acquire.mode", mode, "max.poll.records", 7);
        try (var consumer = new KafkaShareConsumer<>(settings, new LongDeserializer(), new LongDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (!isOver) {
                List<ConsumerRecord<Long, Long>> accepted = new ArrayList<>();
                for (var record : consumer.poll(Duration.ofMillis(200))) {
                    int deliveryCount = record.deliveryCount().orElseThrow();
                    if (record.value() == ABORTED || deliveryCount > DELIVERY_LIMIT) throw new AssertionError("got " + record);
                    AcknowledgeType type = outcome(record.value(), deliveryCount);
                    if (type == outcome(record.value(), DELIVERY_LIMIT)) HANDLED.add(record.value());
                    if (type == AcknowledgeType.ACCEPT) accepted.add(record);
                    consumer.acknowledge(record, type);
                }
                consumer.commitSync().forEach((partition, error) -> {
                    if (error.isEmpty()) accepted.stream().filter(it -> it.partition() == partition.partition()).forEach(WorkQueue::confirm);
                });
            }
        }
    }

    private static void confirm(ConsumerRecord<Long, Long> record) {
        if (!CONFIRMED.add(record.value())) throw new AssertionError("accepted twice: " + record);
        if (record.value() % 100 == 0) System.out.println("accepted " + record.value());
    }

    private static void waitUntilDone(String bootstrap, String topic) throws Exception {
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", bootstrap))) {
            while (true) {
                var result = admin.listShareGroupOffsets(Map.of(topic, new ListShareGroupOffsetsSpec()));
                var offsets = result.partitionsToOffsetInfo(topic).get();
                System.out.println("offsets " + offsets);
                if (!offsets.isEmpty() && offsets.values().stream().allMatch(it -> it != null && it.lag().orElse(1L) == 0)) return;
                Thread.sleep(500);
            }
        }
    }

    /** Returns when the queue has had all these jobs, and fails at any other. */
    private static void readDeadLetters(String bootstrap, String topic, Set<Long> failed) {
        Map<String, Object> settings = Map.of(
                "bootstrap.servers", bootstrap, "group.id", "dlq", "group.protocol", "consumer", "auto.offset.reset", "earliest");
        Set<Long> missing = new HashSet<>(failed);
        try (var consumer = new KafkaConsumer<>(settings, new LongDeserializer(), new LongDeserializer())) {
            consumer.subscribe(List.of("dlq." + topic));
            while (!missing.isEmpty()) {
                System.out.println("missing dead letters: " + missing.size());
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    if (!failed.contains(record.value())) throw new AssertionError("dead letter " + record);
                    missing.remove(record.value());
                }
            }
        }
    }
}
