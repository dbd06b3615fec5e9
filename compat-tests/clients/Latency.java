import java.io.File;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * How long acks=all takes at a fixed rate: `BOOTSTRAP TOPIC RATE WARM_UP STOP_FILE`. It measures from the end of the warm-up, which is a
 * number of records, until the file exists. Time runs from the moment at which a record was due, so one that waits behind others counts
 * whole. Prints `latency P50 P99 MAX` in microseconds.
 */
public final class Latency {
    private static final byte[] PAYLOAD = new byte[100];

    public static void main(String[] args) throws Exception {
        String topic = args[1];
        long rate = Long.parseLong(args[2]);
        int warmUp = Integer.parseInt(args[3]);
        File stopFile = new File(args[4]);
        // Only the thread of the callbacks uses it, until the producer is closed.
        List<Long> measured = new ArrayList<>();
        Properties properties = new Properties();
        properties.put("bootstrap.servers", args[0]);
        properties.put("acks", "all");
        try (KafkaProducer<byte[], byte[]> producer =
                new KafkaProducer<>(properties, new ByteArraySerializer(), new ByteArraySerializer())) {
            producer.partitionsFor(topic);
            long began = System.nanoTime();
            for (int sent = 0; !stopFile.exists(); sent++) {
                long due = began + sent * 1_000_000_000L / rate;
                for (long left = due - System.nanoTime(); left > 0; left = due - System.nanoTime()) {
                    LockSupport.parkNanos(left);
                }
                int index = sent - warmUp;
                if (index == 0) System.out.println("warmed up");
                producer.send(new ProducerRecord<>(topic, PAYLOAD), (metadata, error) -> {
                    if (error != null) {
                        error.printStackTrace();
                        Runtime.getRuntime().halt(1);
                    }
                    if (index >= 0) measured.add((System.nanoTime() - due) / 1000);
                });
            }
        }
        long[] latencies = measured.stream().mapToLong(Long::longValue).sorted().toArray();
        System.out.println("latency " + latencies[latencies.length / 2] + " " + latencies[latencies.length * 99 / 100] + " "
            + latencies[latencies.length - 1]);
    }
}
