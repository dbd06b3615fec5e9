import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** The consumer that Kafka has since 0.9. */
final class Member implements Driver.Consumes {
    private static final long POLL_MS = 100;

    @Override
    public void consume(String id, String topic, String group) {
        Properties properties = Driver.properties();
        properties.put("group.id", group);
        properties.put("auto.offset.reset", "earliest");
        properties.put("auto.commit.interval.ms", "200");
        properties.put("heartbeat.interval.ms", "300");
        try (KafkaConsumer<String, String> consumer = new KafkaConsumer<>(properties, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (Driver.goesOn(id)) {
                for (ConsumerRecord<String, String> record : poll(consumer)) {
                    Driver.read(id, record.value(), record.partition(), record.offset());
                }
            }
        }
    }

    @SuppressWarnings("deprecation")
    private static ConsumerRecords<String, String> poll(KafkaConsumer<String, String> consumer) {
        try {
            return consumer.poll(Duration.ofMillis(POLL_MS));
        } catch (NoSuchMethodError before2) {
            return consumer.poll(POLL_MS);
        }
    }
}
