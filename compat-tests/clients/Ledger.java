import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.LongDeserializer;
import org.apache.kafka.common.serialization.LongSerializer;

/**
 * One producer writes a transaction after the other, until a file exists: `BOOTSTRAP TOPIC STOP_FILE`. Each writes its number to the
 * topic's three partitions, and commits it as a group's offset. Every fourth is aborted. No exception is caught. In the end, the program
 * checks what a `read_committed` consumer gets, and prints `verified COUNT`.
 */
public final class Ledger {
    private static final int PARTITIONS = 3;

    public static void main(String[] args) throws InterruptedException {
        String topic = args[1];
        Map<String, Object> settings = Map.of(
                "bootstrap.servers", args[0], "transactional.id", topic, "group.id", topic, "isolation.level", "read_committed",
                "enable.auto.commit", false, "max.block.ms", 120_000, "transaction.timeout.ms", 120_000);
        TopicPartition first = new TopicPartition(topic, 0);
        List<Long> committed = new ArrayList<>();
        try (var producer = new KafkaProducer<>(settings, new LongSerializer(), new LongSerializer());
                var consumer = new KafkaConsumer<>(settings, new LongDeserializer(), new LongDeserializer())) {
            producer.initTransactions();
            for (long number = 0; !Files.exists(Path.of(args[2])); number++) {
                producer.beginTransaction();
                for (int partition = 0; partition < PARTITIONS; partition++) {
                    producer.send(new ProducerRecord<>(topic, partition, null, number));
                }
                producer.sendOffsetsToTransaction(Map.of(first, new OffsetAndMetadata(number)), consumer.groupMetadata());
                producer.flush();
                // A transaction is open nearly all the time.
                Thread.sleep(100);
                if (number % 4 == 3) {
                    producer.abortTransaction();
                } else {
                    producer.commitTransaction();
                    committed.add(number);
                    System.out.println("committed " + number);
                }
            }
            long offset = consumer.committed(Set.of(first)).get(first).offset();
            if (offset != committed.get(committed.size() - 1)) throw new AssertionError("the group's offset is " + offset);
            for (int partition = 0; partition < PARTITIONS; partition++) {
                List<Long> read = read(consumer, new TopicPartition(topic, partition), committed.size());
                if (!read.equals(committed)) throw new AssertionError("partition " + partition + " has " + read);
            }
        }
        System.out.println("verified " + committed.size());
    }

    /** Reads until it has `count` records, or for a minute, and then until a poll is empty. */
    private static List<Long> read(KafkaConsumer<Long, Long> consumer, TopicPartition partition, int count) {
        consumer.assign(List.of(partition));
        consumer.seekToBeginning(List.of(partition));
        List<Long> read = new ArrayList<>();
        for (int emptyPolls = 0; emptyPolls < (read.size() < count ? 60 : 1); ) {
            int before = read.size();
            for (ConsumerRecord<Long, Long> record : consumer.poll(Duration.ofSeconds(1))) read.add(record.value());
            emptyPolls = read.size() == before ? emptyPolls + 1 : 0;
        }
        return read;
    }
}
