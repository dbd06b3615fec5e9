import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Apache Kafka's Java client, compiled against 3.9 and run with any release from 0.8.2 on. The orders: ../README.md. */
public final class Driver {
    private static final String PADDING = " " + "x".repeat(200);
    private static final Set<String> STOPPED = ConcurrentHashMap.newKeySet();
    static String bootstrap;

    /** What reads a topic until it is stopped. */
    interface Consumes {
        void consume(String id, String topic, String group) throws Exception;
    }

    public static void main(String[] args) throws Exception {
        bootstrap = args[0];
        BufferedReader orders = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = orders.readLine()) != null; ) {
            String[] order = line.split(" ");
            if (order[1].equals("stop")) {
                STOPPED.add(order[0]);
            } else {
                new Thread(() -> say(order[0], outcome(order))).start();
            }
        }
        System.exit(0);
    }

    private static String outcome(String[] order) {
        try {
            switch (order[1]) {
                case "produce" -> produce(order);
                case "consume" -> consumer().consume(order[0], order[2], order[3]);
                default -> {
                    try {
                        return "done " + Calls.call(order);
                    } catch (NoSuchMethodError | NoClassDefFoundError absent) {
                        return "lacks";
                    }
                }
            }
            return "done";
        } catch (Throwable error) {
            error.printStackTrace();
            return "failed " + error.toString().replace('\n', ' ');
        }
    }

    private static Consumes consumer() throws ReflectiveOperationException {
        return (Consumes) Class.forName(System.getProperty("consumer")).getDeclaredConstructor().newInstance();
    }

    private static void produce(String[] order) throws Exception {
        String id = order[0];
        Properties properties = properties();
        properties.put("acks", order[3]);
        properties.put("compression.type", order[4]);
        properties.put("retries", "1000");
        properties.put("max.in.flight.requests.per.connection", "1");
        AtomicReference<Exception> failure = new AtomicReference<>();
        try (KafkaProducer<String, String> producer = new KafkaProducer<>(properties, new StringSerializer(), new StringSerializer())) {
            for (int sent = 0; sent < Integer.parseInt(order[5]) && goesOn(id) && failure.get() == null; sent++) {
                int number = sent;
                producer.send(new ProducerRecord<>(order[2], number % 2, null, id + ":" + number + PADDING), (place, error) -> {
                    if (error == null) {
                        say(id, "acked " + number + " " + place.offset());
                    } else {
                        failure.set(error);
                    }
                });
                Thread.sleep(Long.parseLong(order[6]));
            }
        }
        if (failure.get() != null) {
            throw failure.get();
        }
    }

    static Properties properties() {
        Properties properties = new Properties();
        properties.put("bootstrap.servers", bootstrap);
        return properties;
    }

    static boolean goesOn(String id) {
        return !STOPPED.contains(id);
    }

    static void read(String id, String value, int partition, long offset) {
        say(id, "read " + value.split(" ")[0] + " " + partition + " " + offset);
    }

    private static void say(String id, String words) {
        System.out.print(id + " " + words + "\n");
    }
}
