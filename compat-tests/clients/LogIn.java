import java.io.FileReader;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;

import javax.security.auth.callback.Callback;
import javax.security.auth.callback.UnsupportedCallbackException;
import javax.security.auth.login.AppConfigurationEntry;

import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.Metric;
import org.apache.kafka.common.MetricName;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.security.auth.AuthenticateCallbackHandler;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerToken;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerTokenCallback;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.common.utils.AppInfoParser;

/**
 * Java's clients, of 2.0 or later, on a secured listener: `LogIn WHAT BOOTSTRAP TOPIC CLIENT-CONFIG...` prints a line for each file.
 * WHAT is `round-trip`, `again` or `throttled`.
 */
public class LogIn {
    static final Duration POLL = Duration.ofMillis(200);

    public static void main(String[] args) throws Exception {
        for (int file = 3; file < args.length; file++) {
            Properties config = new Properties();
            config.load(new FileReader(args[file]));
            config.put("bootstrap.servers", args[1]);
            if (AppInfoParser.getVersion().startsWith("2.")) {
                config.replace("sasl.login.callback.handler.class", TokenOfModule.class.getName());
            }
            switch (args[0]) {
                case "round-trip":
                    System.out.println(roundTrip(config, args[2], "java-" + AppInfoParser.getVersion() + "-" + file));
                    break;
                case "again":
                    System.out.println(again(config, args[2]));
                    break;
                default:
                    System.out.println(throttled(config, args[2]));
            }
        }
    }

    /** Writes one record and reads it in a group. */
    static String roundTrip(Properties config, String topic, String own) throws Exception {
        try (KafkaProducer<String, String> producer = producer(config)) {
            producer.send(new ProducerRecord<>(topic, own)).get();
        }
        config.put("group.id", own);
        try (KafkaConsumer<String, String> consumer = consumer(config)) {
            consumer.subscribe(List.of(topic));
            while (true) {
                for (ConsumerRecord<String, String> record : consumer.poll(POLL)) {
                    if (record.value().equals(own)) {
                        consumer.commitSync();
                        return "ok";
                    }
                }
            }
        }
    }

    /** Writes until it has reauthenticated on an open connection, or has failed to. */
    static String again(Properties config, String topic) throws Exception {
        config.put("linger.ms", "20");
        try (KafkaProducer<String, String> producer = producer(config)) {
            while (metric(producer.metrics(), "successful-reauthentication-total") == 0) {
                producer.send(new ProducerRecord<>(topic, 0, null, "before")).get();
                if (metric(producer.metrics(), "failed-reauthentication-total") > 0) {
                    return "refused";
                }
            }
            producer.send(new ProducerRecord<>(topic, 0, null, "after")).get();
            return "ok";
        }
    }

    /** Writes two records of 60,000 bytes and reads them: the longest throttle time that each client was told, in milliseconds. */
    static String throttled(Properties config, String topic) throws Exception {
        try (KafkaProducer<String, String> producer = producer(config); KafkaConsumer<String, String> consumer = consumer(config)) {
            ProducerRecord<String, String> large = new ProducerRecord<>(topic, 0, null, "x".repeat(60_000));
            long first = producer.send(large).get().offset();
            producer.send(large).get();
            long produce = metric(producer.metrics(), "produce-throttle-time-max");
            TopicPartition partition = new TopicPartition(topic, 0);
            consumer.assign(List.of(partition));
            consumer.seek(partition, first);
            for (int read = 0; read < 2; ) {
                read += consumer.poll(POLL).count();
            }
            return produce + " " + metric(consumer.metrics(), "fetch-throttle-time-max");
        }
    }

    static KafkaProducer<String, String> producer(Properties config) {
        return new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
    }

    static KafkaConsumer<String, String> consumer(Properties config) {
        config.put("auto.offset.reset", "earliest");
        config.put("fetch.max.wait.ms", "50");
        return new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
    }

    static long metric(Map<MetricName, ? extends Metric> metrics, String name) {
        Metric found = metrics.values().stream().filter(it -> it.metricName().name().equals(name)).findAny().orElseThrow();
        return ((Double) found.metricValue()).longValue();
    }

    /** Before 3.1 a signed token needs a class of the user's. This one takes it from the option `token` of the login module. */
    public static class TokenOfModule implements AuthenticateCallbackHandler, OAuthBearerToken {
        final long start = System.currentTimeMillis();
        String value;

        public void configure(Map<String, ?> config, String mechanism, List<AppConfigurationEntry> modules) {
            value = (String) modules.get(0).getOptions().get("token");
        }

        public void handle(Callback[] callbacks) throws UnsupportedCallbackException {
            for (Callback callback : callbacks) {
                if (!(callback instanceof OAuthBearerTokenCallback)) {
                    throw new UnsupportedCallbackException(callback);
                }
                ((OAuthBearerTokenCallback) callback).token(this);
            }
        }

        public void close() {}

        public String value() { return value; }

        public Set<String> scope() { return Set.of(); }

        public long lifetimeMs() { return start + 3_600_000; }

        public String principalName() { return "whom the token names"; }

        public Long startTimeMs() { return start; }
    }
}
