package kedge;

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

/** The few JMX metrics of a server that tests read in the middle of a scenario. */
final class JmxMetrics {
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
                name -> Call.standIn(Meter.class, call -> call.method().equals("count") ? uncleanElections() : null));
        Map.of("Produce", ApiKeys.PRODUCE, "FetchConsumer", ApiKeys.FETCH).forEach((request, api) -> {
            String bean = "kafka.network:type=RequestMetrics,name=ThrottleTimeMs,request=" + request;
            Call.Handler longest = Call.only("max", max -> QuotaParts.longestThrottleTime(api));
            registry.computeIfAbsent(
                    new MetricName("kafka.network", "RequestMetrics", "ThrottleTimeMs", null, bean),
                    name -> Call.standIn(Histogram.class, longest));
        });
    }

    private static long uncleanElections() throws IOException {
        long sum = 0;
        for (Node node : Recorder.current().nodes) {
            sum += node.metrics.find("kafka_controller_controllerstats_uncleanleaderelections_total").orElse(0L);
        }
        return sum;
    }
}
