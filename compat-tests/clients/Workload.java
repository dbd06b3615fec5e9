import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.Future;
import java.util.stream.IntStream;

import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** The Java client of the wide benchmark. examples/bench/cases/wide/client.rs describes its arguments and its input. */
public class Workload {
    private static final Map<String, Object> CONNECTION = new HashMap<>();

    public static void main(String[] args) throws Exception {
        CONNECTION.put("bootstrap.servers", args[0]);
        if (args.length > 1) {
            CONNECTION.putAll(Map.of("security.protocol", "SSL", "ssl.truststore.type", "PEM", "ssl.truststore.location", args[1]));
        }
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        try (Admin admin = Admin.create(CONNECTION)) {
            for (String line; (line = input.readLine()) != null; ) {
                String[] words = line.split(" ");
                run(admin, words[0], words[1], Integer.parseInt(words[2]), Integer.parseInt(words[3]), words[4]);
                System.out.println("step done");
            }
        }
    }

    private static void run(Admin admin, String operation, String topic, int count, int width, String name) throws Exception {
        switch (operation) {
            case "produce" -> produce(topic, count, width, name);
            case "consume" -> consume(topic, count, name);
            case "transact" -> transact(topic, count, width, name);
            case "commit" -> commit(topic, count, width, name);
            case "join" -> {
                for (int turn = 0; turn < count; turn++) join(topic, name);
            }
            default -> {
                for (int turn = 0; turn < count; turn++) ask(admin, operation, topic, width, name, turn);
            }
        }
    }

    private static byte[][] values(int size) {
        var random = new Random(1);
        return IntStream.range(0, 1000).mapToObj(index -> {
            var text = new StringBuilder();
            while (text.length() < size) {
                text.append("{\"id\":").append(random.nextInt(1 << 30)).append(",\"event\":\"click\",\"url\":\"/items/\"}");
            }
            return text.substring(0, size).getBytes(StandardCharsets.UTF_8);
        }).toArray(byte[][]::new);
    }

    private static Map<String, Object> with(Map<String, Object> more) {
        var all = new HashMap<>(CONNECTION);
        all.putAll(more);
        return all;
    }

    private static KafkaProducer<byte[], byte[]> producer(String key, String value) {
        return new KafkaProducer<>(with(Map.of(key, value)), new ByteArraySerializer(), new ByteArraySerializer());
    }

    private static KafkaConsumer<byte[], byte[]> consumer(String group) {
        var settings = with(Map.of("group.id", group, "auto.offset.reset", "earliest"));
        return new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    }

    private static <V> Map<TopicPartition, V> forEachPartition(String topic, int width, V value) {
        var all = new HashMap<TopicPartition, V>();
        for (int index = 0; index < width; index++) all.put(new TopicPartition(topic, index), value);
        return all;
    }

    private static void produce(String topic, int count, int size, String codec) throws Exception {
        byte[][] values = values(size);
        var sent = new ArrayList<Future<?>>();
        try (var producer = producer("compression.type", codec)) {
            for (int index = 0; index < count; index++) {
                sent.add(producer.send(new ProducerRecord<>(topic, values[index % values.length])));
            }
        }
        for (Future<?> result : sent) result.get();
    }

    private static void consume(String topic, int count, String group) {
        try (var consumer = consumer(group)) {
            consumer.subscribe(List.of(topic));
            int left = count;
            while (left > 0) left -= consumer.poll(Duration.ofMillis(100)).count();
            if (left < 0) throw new IllegalStateException("more records than were produced");
            consumer.commitSync();
        }
    }

    private static void transact(String topic, int count, int records, String transactionalId) {
        try (var producer = producer("transactional.id", transactionalId)) {
            producer.initTransactions();
            for (int turn = 0; turn < count; turn++) {
                producer.beginTransaction();
                for (int index = 0; index < records; index++) producer.send(new ProducerRecord<>(topic, index, null, new byte[100]));
                producer.commitTransaction();
            }
        }
    }

    private static void commit(String topic, int count, int width, String group) {
        try (var consumer = consumer(group)) {
            for (int turn = 0; turn < count; turn++) consumer.commitSync(forEachPartition(topic, width, new OffsetAndMetadata(turn)));
        }
    }

    private static void join(String topic, String group) {
        try (var consumer = consumer(group)) {
            consumer.subscribe(List.of(topic));
            while (consumer.assignment().isEmpty()) consumer.poll(Duration.ofMillis(5));
        }
    }

    private static void ask(Admin admin, String operation, String topic, int width, String name, int turn) throws Exception {
        List<String> topics = IntStream.range(0, width).mapToObj(index -> topic + "-" + index).toList();
        var resources = topics.stream().map(each -> new ConfigResource(ConfigResource.Type.TOPIC, each)).toList();
        var answer = switch (operation) {
            case "list-offsets" -> admin.listOffsets(forEachPartition(topic, width, OffsetSpec.forTimestamp(1))).all();
            case "fetch-offsets" -> admin.listConsumerGroupOffsets(name).partitionsToOffsetAndMetadata();
            case "describe-group" -> admin.describeConsumerGroups(List.of(name)).all();
            case "describe-topics" -> admin.describeTopics(topics).allTopicNames();
            case "describe-configs" -> admin.describeConfigs(resources).all();
            case "alter-configs" -> {
                var change = new AlterConfigOp(new ConfigEntry("retention.ms", "60480000" + turn % 10), AlterConfigOp.OpType.SET);
                var changes = new HashMap<ConfigResource, java.util.Collection<AlterConfigOp>>();
                resources.forEach(resource -> changes.put(resource, List.of(change)));
                yield admin.incrementalAlterConfigs(changes).all();
            }
            default -> throw new IllegalArgumentException(operation);
        };
        answer.get();
    }
}
