import java.util.Arrays;
import java.util.Properties;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * How long acks=all takes at a fixed rate: `BOOTSTRAP TOPIC RATE WARM_UP RECORDS`, in records. Time runs from the moment at which a
 * record was due, so one that waits behind others counts whole. Prints `latency P50 P99 MAX` in microseconds.
 */
public final class Latency {
    private static final byte[] PAYLOAD = new byte[100];

    public static void main(String[] args) throws Exception {
        String topic = args[1];
        long rate = Long.parseLong(args[2]);
        int warmUp = Integer.parseInt(args[3]);
        long[] latencies = new long[Integer.parseInt(args[4])];
        Properties properties = new Properties();
        properties.put("bootstrap.servers", args[0]);
        properties.put("acks", "all");
        try (KafkaProducer<byte[], byte[]> producer =
                new KafkaProducer<>(properties, new ByteArraySerializer(), new ByteArraySerializer())) {
            producer.partitionsFor(topic);
            long began = System.nanoTime();
            for (int sent = 0; sent < warmUp + latencies.length; sent++) {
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
                    if (index >= 0) latencies[index] = (System.nanoTime() - due) / 1000;
                });
            }
        }
        Arrays.sort(latencies);
        System.out.println("latency " + latencies[latencies.length / 2] + " " + latencies[latencies.length * 99 / 100] + " "
            + latencies[latencies.length - 1]);
    }
}
