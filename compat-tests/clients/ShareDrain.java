import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** The members of a share group accept a number of records, and leave: `BOOTSTRAP GROUP TOPIC MEMBERS COUNT`. */
public final class ShareDrain {
    public static void main(String[] args) throws InterruptedException {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        AtomicLong remaining = new AtomicLong(Long.parseLong(args[4]));
        Map<String, Object> settings = Map.of("bootstrap.servers", args[0], "group.id", args[1], "enable.metrics.push", false);
        Runnable member = () -> {
            try (var consumer = new KafkaShareConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
                consumer.subscribe(List.of(args[2]));
                while (remaining.get() > 0) remaining.addAndGet(-consumer.poll(Duration.ofMillis(500)).count());
                consumer.commitSync();
            }
        };
        List<Thread> members = IntStream.range(0, Integer.parseInt(args[3])).mapToObj(index -> new Thread(member)).toList();
        members.forEach(Thread::start);
        for (Thread thread : members) thread.join();
        if (remaining.get() != 0) throw new AssertionError(-remaining.get() + " records were delivered again");
    }
}
