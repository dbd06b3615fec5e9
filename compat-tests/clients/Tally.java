import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.LongDeserializer;
import org.apache.kafka.common.serialization.LongSerializer;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.CloseOptions;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.Stores;

/**
 * A Kafka Streams application with exactly-once counts the records of the topic `votes` by their values, into `tally`, until a file exists:
 * `BOOTSTRAP STOP_FILE`. It begins as one instance with the classic protocol, stops, and goes on as two instances in a streams group.
 *
 * <p>The program fails if a count is skipped or repeated. It prints `counted N` as it goes, `standby tasks` when both instances have some, and
 * `verified N` when every record has been counted.
 */
public final class Tally {
    private static final long KEYS = 17;
    private static final AtomicLong SENT = new AtomicLong();
    private static final Map<Long, Long> COUNTS = new HashMap<>();
    private static long counted;

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
        String bootstrap = args[0];
        Path stopFile = Path.of(args[1]);
        Thread voter = new Thread(() -> vote(bootstrap, stopFile));
        voter.start();
        Map<String, Object> settings =
                Map.of("bootstrap.servers", bootstrap, "isolation.level", "read_committed", "auto.offset.reset", "earliest");
        try (var reader = new KafkaConsumer<>(settings, new LongDeserializer(), new LongDeserializer())) {
            reader.assign(List.of(new TopicPartition("tally", 0)));
            KafkaStreams classic = start(bootstrap, "classic", stopFile, 1);
            read(reader, () -> counted >= 50);
            close(classic);
            var instances = List.of(start(bootstrap, "streams", stopFile, 2), start(bootstrap, "streams", stopFile, 3));
            read(reader, () -> instances.stream().allMatch(Tally::hasStandbyTasks));
            System.out.println("standby tasks");
            read(reader, () -> !voter.isAlive() && counted >= SENT.get());
            instances.forEach(Tally::close);
        }
        System.out.println("verified " + counted);
    }

    private static void fail(Throwable error) {
        error.printStackTrace();
        Runtime.getRuntime().halt(1);
    }

    private static boolean hasStandbyTasks(KafkaStreams instance) {
        return instance.metadataForLocalThreads().stream().anyMatch(thread -> !thread.standbyTasks().isEmpty());
    }

    private static void close(KafkaStreams instance) {
        instance.close(CloseOptions.groupMembershipOperation(CloseOptions.GroupMembershipOperation.LEAVE_GROUP));
    }

    private static void vote(String bootstrap, Path stopFile) {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "delivery.timeout.ms", 600_000);
        try (var producer = new KafkaProducer<>(settings, new LongSerializer(), new LongSerializer())) {
            while (!Files.exists(stopFile)) {
                long number = SENT.getAndIncrement();
                producer.send(new ProducerRecord<>("votes", number, number % KEYS), (metadata, error) -> {
                    if (error != null) fail(error);
                });
                Thread.sleep(10);
            }
        } catch (InterruptedException error) {
            fail(error);
        }
    }

    private static KafkaStreams start(String bootstrap, String protocol, Path stopFile, int number) {
        var builder = new StreamsBuilder();
        builder.<Long, Long>stream("votes")
                .groupBy((key, value) -> value)
                .count(Materialized.<Long, Long>as(Stores.inMemoryKeyValueStore("counts")).withCachingDisabled())
                .toStream()
                .to("tally");
        var settings = new Properties();
        settings.putAll(Map.of(
                "bootstrap.servers", bootstrap, "application.id", "tally", "group.protocol", protocol,
                "processing.guarantee", "exactly_once_v2", "replication.factor", 3, "num.stream.threads", number == 2 ? 2 : 1,
                "state.dir", stopFile + "-state-" + number, "application.server", "instance:" + number,
                "default.key.serde", Serdes.LongSerde.class, "default.value.serde", Serdes.LongSerde.class));
        var instance = new KafkaStreams(builder.build(), settings);
        instance.setStateListener((state, before) -> {
            if (state == KafkaStreams.State.ERROR) fail(new AssertionError("instance " + number + " has failed"));
        });
        instance.start();
        return instance;
    }

    private static void read(KafkaConsumer<Long, Long> reader, BooleanSupplier isDone) {
        while (!isDone.getAsBoolean()) {
            for (var record : reader.poll(Duration.ofMillis(200))) {
                long expected = COUNTS.merge(record.key(), 1L, Long::sum);
                if (record.value() != expected || expected > SENT.get() / KEYS + 1) throw new AssertionError(expected + ": " + record);
                if (++counted % 50 == 0) System.out.println("counted " + counted + " of " + SENT.get());
            }
        }
    }
}
