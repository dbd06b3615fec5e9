package kedge;

import com.yammer.metrics.core.Gauge;
import com.yammer.metrics.core.Histogram;
import com.yammer.metrics.core.Meter;
import com.yammer.metrics.core.Metric;
import com.yammer.metrics.core.MetricName;
import com.yammer.metrics.core.MetricsRegistry;
import java.io.IOException;
import java.lang.reflect.Field;
import java.util.Map;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.server.metrics.KafkaYammerMetrics;

/** The few JMX metrics of a server that tests read. */
final class JmxMetrics {
    private interface Counter {
        long of(Node node) throws IOException;
    }

    private JmxMetrics() {}

    /** Some tests clear the registry, so every start of a node repeats this. */
    static synchronized void register() throws ReflectiveOperationException {
        // The registry's methods accept only the metrics that it creates itself.
        Field field = MetricsRegistry.class.getDeclaredField("metrics");
        field.setAccessible(true);
        @SuppressWarnings("unchecked")
        Map<MetricName, Metric> registry = (Map<MetricName, Metric>) field.get(KafkaYammerMetrics.defaultRegistry());

        registry.computeIfAbsent(
                new MetricName("kafka.controller", "ControllerStats", "UncleanLeaderElectionsPerSec"),
                name -> meter(JmxMetrics::uncleanElections));
        registry.computeIfAbsent(
                beanName("kafka.server", "BrokerTopicMetrics", "FetchMessageConversionsPerSec", ""),
                name -> meter(JmxMetrics::fetchConversions));
        registry.computeIfAbsent(
                beanName("kafka.server", "BrokerTopicMetrics", "InvalidMessageCrcRecordsPerSec", ""),
                name -> meter(JmxMetrics::corruptBatches));
        registry.computeIfAbsent(
                beanName("kafka.network", "SocketServer", "ExpiredConnectionsKilledCount", ""),
                name -> metric(Gauge.class, "value", value -> (double) sum(JmxMetrics::expired)));
        Map.of("Produce", ApiKeys.PRODUCE, "FetchConsumer", ApiKeys.FETCH).forEach((request, api) -> {
            registry.computeIfAbsent(
                    beanName("kafka.network", "RequestMetrics", "ThrottleTimeMs", ",request=" + request),
                    name -> metric(Histogram.class, "max", max -> QuotaParts.longestThrottleTime(api)));
        });
    }

    private static MetricName beanName(String group, String type, String name, String tags) {
        return new MetricName(group, type, name, null, group + ":type=" + type + ",name=" + name + tags);
    }

    /** A server object of Kafka 4 offers every metric to JMX when it is created, through {@code processWith}. */
    private static Metric metric(Class<? extends Metric> type, String method, Call.Handler value) {
        Call.Handler only = Call.only(method, value);
        return Call.standIn(type, call -> call.method().equals("processWith") ? null : only.answer(call));
    }

    /** The registry also calls {@code stop} when a test clears it. */
    private static Meter meter(Counter counter) {
        return Call.standIn(Meter.class, call -> call.method().equals("count") ? sum(counter) : null);
    }

    private static long expired(Node node) throws IOException {
        return node.isBroker() ? new Authentications(node).expiredSessions() : 0;
    }

    private static long uncleanElections(Node node) throws IOException {
        return node.metrics.find("kafka_controller_controllerstats_uncleanleaderelections_total").orElse(0L);
    }

    private static long corruptBatches(Node node) throws IOException {
        return node.metrics.find("kafka_server_brokertopicmetrics_invalidmessagecrcrecords_total").orElse(0L);
    }

    private static long fetchConversions(Node node) throws IOException {
        String name = "kafka_server_brokertopicmetrics_fetchmessageconversions_total";
        return node.metrics.samples(name, "topic=").stream().mapToLong(Long::longValue).sum();
    }

    /** In Kafka's tests, all servers share the JVM's one registry. */
    private static long sum(Counter counter) throws IOException {
        long sum = 0;
        for (Node node : Recorder.current().nodes) {
            sum += counter.of(node);
        }
        return sum;
    }
}
