package kedge;

import java.io.IOException;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.common.MetricName;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.DescribeClientQuotasResponseData.EntryData;
import org.apache.kafka.common.metrics.KafkaMetric;
import org.apache.kafka.common.metrics.Measurable;
import org.apache.kafka.common.metrics.MetricConfig;
import org.apache.kafka.common.metrics.Quota;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.quota.ClientQuotaEntity;
import org.apache.kafka.common.quota.ClientQuotaFilter;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.DescribeClientQuotasRequest;
import org.apache.kafka.common.requests.DescribeClientQuotasResponse;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.utils.Time;

/**
 * A broker's quota managers. The quotas are those that the broker describes, and the throttle times are those that
 * the test's clients have received in its responses.
 */
final class QuotaParts {
    private static final Map<ApiKeys, Integer> LONGEST_THROTTLE_TIMES = new ConcurrentHashMap<>();

    private final Node node;

    QuotaParts(Node node) {
        this.node = node;
    }

    static void recordThrottleTime(AbstractResponse response) {
        LONGEST_THROTTLE_TIMES.merge(response.apiKey(), response.throttleTimeMs(), Math::max);
    }

    static void forgetThrottleTimes() {
        LONGEST_THROTTLE_TIMES.clear();
    }

    static double longestThrottleTime(ApiKeys api) {
        return LONGEST_THROTTLE_TIMES.getOrDefault(api, 0);
    }

    /** Answers for {@code QuotaManagers}. */
    Object manager(Call call) {
        return switch (call.method()) {
            case "produce" -> clientQuotas(call, "producer_byte_rate");
            case "fetch" -> clientQuotas(call, "consumer_byte_rate");
            case "request" -> clientQuotas(call, "request_percentage");
            case "leader" -> replicationQuota(call, "leader.replication.throttled");
            case "follower" -> replicationQuota(call, "follower.replication.throttled");
            case "alterLogDirs" -> call.returning("upperBound", bound ->
                    brokerRate("replica.alter.log.dirs.io.max.bytes.per.second"));
            default -> throw call.unsupported();
        };
    }

    /** Answers for the broker's {@code Metrics}. */
    Object metrics(Call call) {
        return switch (call.method()) {
            case "metricName" -> new MetricName(call.argument(0), call.argument(1), "", Map.of());
            case "metrics" -> call.returning("get", get -> metric(get.argument(0)));
            default -> throw call.unsupported();
        };
    }

    private KafkaMetric metric(MetricName name) throws IOException {
        pause();
        double value = switch (name.group() + " " + name.name()) {
            case "Produce throttle-time" -> throttleTime(ApiKeys.PRODUCE);
            case "Fetch throttle-time" -> throttleTime(ApiKeys.FETCH);
            case "LeaderReplication byte-rate" -> node.metrics.get("kafka_server_leaderreplication_byte_rate");
            case "FollowerReplication byte-rate" -> node.metrics.get("kafka_server_followerreplication_byte_rate");
            default -> throw new NeedsJvm("the metric " + name.name() + " of " + name.group());
        };
        Measurable constant = (config, now) -> {
            pause();
            return value;
        };
        return new KafkaMetric(new Object(), name, constant, new MetricConfig(), Time.SYSTEM);
    }

    /** Tests poll without a pause. On a busy machine, that would slow their producer down to below its quota. */
    private static void pause() {
        LockSupport.parkNanos(1_000_000);
    }

    /** Kafka's metric is an average, which is NaN until a request has been throttled. */
    private static double throttleTime(ApiKeys api) {
        return longestThrottleTime(api) > 0 ? longestThrottleTime(api) : Double.NaN;
    }

    private Object replicationQuota(Call manager, String prefix) {
        return manager.returning(call -> switch (call.method()) {
            case "upperBound" -> brokerRate(prefix + ".rate");
            case "isThrottled" -> {
                TopicPartition id = call.argument(0);
                Map<String, String> configs = Configs.describe(node, ConfigResource.Type.TOPIC, id.topic());
                List<String> replicas = Arrays.asList(configs.getOrDefault(prefix + ".replicas", "").split(","));
                yield replicas.contains("*") || replicas.contains(id.partition() + ":" + node.config.brokerId());
            }
            default -> throw call.unsupported();
        });
    }

    private long brokerRate(String key) throws IOException {
        String rate = Configs.describe(node, ConfigResource.Type.BROKER, "" + node.config.brokerId()).get(key);
        return rate == null ? Long.MAX_VALUE : Long.parseLong(rate);
    }

    private Object clientQuotas(Call manager, String key) {
        return manager.returning("quota", call -> {
            String user = call.argument(0) instanceof KafkaPrincipal principal ? principal.getName() : call.argument(0);
            return Quota.upperBound(quota(key, user, call.argument(1)));
        });
    }

    /** The quota of the most specific entity, in the order of Kafka's documentation. */
    private double quota(String key, String user, String clientId) throws IOException {
        DescribeClientQuotasRequest request = new DescribeClientQuotasRequest.Builder(ClientQuotaFilter.all()).build();
        Map<List<String>, Double> quotas = new HashMap<>();
        for (EntryData entry : node.ask(request, DescribeClientQuotasResponse.class).data().entries()) {
            List<String> entity =
                    List.of(name(entry, ClientQuotaEntity.USER), name(entry, ClientQuotaEntity.CLIENT_ID));
            entry.values().stream().filter(it -> it.key().equals(key)).forEach(it -> quotas.put(entity, it.value()));
        }
        for (String userPart : List.of("=" + user, "default", "none")) {
            for (String clientPart : List.of("=" + clientId, "default", "none")) {
                Double quota = quotas.get(List.of(userPart, clientPart));
                if (quota != null) {
                    return quota;
                }
            }
        }
        return Long.MAX_VALUE;
    }

    private static String name(EntryData entry, String type) {
        return entry.entity().stream()
                .filter(part -> part.entityType().equals(type))
                .map(part -> part.entityName() == null ? "default" : "=" + part.entityName())
                .findAny()
                .orElse("none");
    }
}
