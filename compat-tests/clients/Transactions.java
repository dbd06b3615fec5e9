import java.util.Arrays;
import java.util.Properties;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * One transaction after the other, over three partitions: `BOOTSTRAP TOPIC COUNT RECORDS...`. For each size, after a quarter as many that
 * do not count, prints `transactions PER_SECOND P99` with the latter in microseconds.
 */
public final class Transactions {
    private static final byte[] PAYLOAD = new byte[100];

    public static void main(String[] args) {
        Properties properties = new Properties();
        properties.put("bootstrap.servers", args[0]);
        properties.put("transactional.id", "bench");
        long[] latencies = new long[Integer.parseInt(args[2])];
        try (KafkaProducer<byte[], byte[]> producer =
                new KafkaProducer<>(properties, new ByteArraySerializer(), new ByteArraySerializer())) {
            producer.initTransactions();
            for (String size : Arrays.copyOfRange(args, 3, args.length)) {
                for (int index = -latencies.length / 4; index < latencies.length; index++) {
                    long began = System.nanoTime();
                    producer.beginTransaction();
                    for (int record = 0; record < Integer.parseInt(size); record++) {
                        producer.send(new ProducerRecord<>(args[1], Math.floorMod(index + record, 3), null, PAYLOAD));
                    }
                    producer.commitTransaction();
                    if (index >= 0) latencies[index] = (System.nanoTime() - began) / 1000;
                }
                Arrays.sort(latencies);
                double perSecond = latencies.length * 1e6 / Arrays.stream(latencies).sum();
                System.out.println("transactions " + perSecond + " " + latencies[latencies.length * 99 / 100]);
            }
        }
    }
}
