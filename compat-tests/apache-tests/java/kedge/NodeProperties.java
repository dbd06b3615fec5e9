package kedge;

import static scala.jdk.javaapi.CollectionConverters.asJava;

import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Properties;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import kafka.cluster.EndPoint;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.security.auth.SecurityProtocol;

/** The properties file of a node: the test's configuration, with the changes that a separate process needs. */
final class NodeProperties {
    private static final String HARNESS_LISTENER = "HARNESS";
    private static final String HARNESS_USER = "harness";
    private static final String PRINCIPAL_BUILDER = "principal.builder.class";
    private static final String AUTHORIZER = "authorizer.class.name";
    private static final AtomicInteger PORTS = new AtomicInteger();

    final int adminPort = nextPort();
    private final int harnessPort = nextPort();
    private final Node node;
    private final KafkaConfig config;
    /** The port of each listener. Port 0 is replaced once, so that a node keeps its ports when it restarts. */
    private final Map<String, Integer> ports = new LinkedHashMap<>();

    NodeProperties(Node node) {
        this.node = node;
        config = node.config;
        for (EndPoint listener : asJava(config.listeners())) {
            ports.put(listener.listenerName().value(), listener.port() == 0 ? nextPort() : listener.port());
        }
    }

    /** Each JVM has its own network namespace, so every port below the ephemeral range is free. */
    private static int nextPort() {
        return 12_000 + PORTS.getAndIncrement() % 20_000;
    }

    int port(String listener) {
        Integer port = ports.get(listener);
        if (port == null) {
            throw new KafkaException("the node has no listener " + listener);
        }
        return port;
    }

    boolean hasAuthorizer() {
        return !original(AUTHORIZER).isEmpty() && !permitsEverything();
    }

    /** Whether SASL clients have to authenticate again and again. */
    boolean limitsSessions() {
        return config.getLong("connections.max.reauth.ms") > 0;
    }

    /** Opens a connection to this broker on which every request is authorized. */
    Connection connect() throws IOException {
        Integer open = openPort();
        return open == null ? new Connection(harnessPort, HARNESS_USER) : new Connection(open);
    }

    /** The port of a broker listener that needs neither authentication nor ACLs, or null. */
    private Integer openPort() {
        return asJava(config.listeners()).stream()
                .filter(listener -> listener.securityProtocol() == SecurityProtocol.PLAINTEXT && !hasAuthorizer())
                .map(listener -> listener.listenerName().value())
                .filter(name -> !config.controllerListenerNames().contains(name))
                .map(ports::get)
                .findFirst()
                .orElse(null);
    }

    List<EndPoint> advertisedListeners() {
        List<EndPoint> advertised = new ArrayList<>();
        for (EndPoint listener : asJava(config.effectiveAdvertisedBrokerListeners())) {
            ListenerName name = listener.listenerName();
            int port = listener.port() == 0 ? port(name.value()) : listener.port();
            advertised.add(new EndPoint(listener.host(), port, name, listener.securityProtocol()));
        }
        return advertised;
    }

    Properties build() throws Exception {
        Properties file = new Properties();
        config.originals().forEach((key, value) -> {
            if (value != null) {
                file.put(key, text(value));
            }
        });
        file.put("kedge.admin.listen", "127.0.0.1:" + adminPort);
        if (!node.usesZooKeeper()) {
            file.put("controller.quorum.voters", voters());
        }
        if (!node.isBroker() && !file.containsKey("log.dir")) {
            file.putIfAbsent("log.dirs", config.metadataLogDir());
        }
        // Kedge expires producer IDs during the retention check.
        if (file.get("producer.id.expiration.check.interval.ms") instanceof String interval) {
            file.putIfAbsent("log.retention.check.interval.ms", interval);
        }
        // Some tests call checkpointHighWatermarks(). LogParts waits for the next checkpoint instead.
        file.computeIfPresent("replica.high.watermark.checkpoint.interval.ms", (key, interval) -> "2000");
        if (permitsEverything()) {
            file.remove(PRINCIPAL_BUILDER);
            file.remove(AUTHORIZER);
        }
        if (hasAuthorizer()) {
            append(file, "super.users", ";", "User:" + HARNESS_USER);
        }
        addListeners(file);
        return file;
    }

    private String voters() throws Exception {
        return node.shared.controllerQuorumVotersFuture().get(60, TimeUnit.SECONDS).entrySet().stream()
                .map(voter -> voter.getKey() + "@localhost:" + voter.getValue().getPort())
                .collect(Collectors.joining(","));
    }

    /** The tests of the SCRAM requests install two Java plugins that together authorize every request. */
    private boolean permitsEverything() {
        return original(PRINCIPAL_BUILDER).endsWith("ReturningAuthorized");
    }

    private void addListeners(Properties file) throws IOException {
        Map<String, Integer> boundPorts = new LinkedHashMap<>(ports);
        Map<String, String> protocols = new LinkedHashMap<>();
        asJava(config.effectiveListenerSecurityProtocolMap())
                .forEach((listener, protocol) -> protocols.put(listener.value(), protocol.name));

        // This Java plugin derives the principal from the listener. Here, a relay authenticates the clients instead.
        if (original(PRINCIPAL_BUILDER).endsWith("AbstractAuthorizerIntegrationTest$PrincipalBuilder")) {
            file.remove(PRINCIPAL_BUILDER);
            append(file, "super.users", ";", "User:ANONYMOUS");
            if (ports.containsKey("CLIENT")) {
                boundPorts.put("CLIENT", nextPort());
                node.own(new Relay(ports.get("CLIENT"), boundPorts.get("CLIENT"), "client"));
                requireSaslPlain(file, protocols, "CLIENT", "client");
            }
        }

        file.remove("listeners");
        for (EndPoint listener : asJava(config.listeners())) {
            append(file, "listeners", ",", address(listener, boundPorts.get(listener.listenerName().value())));
        }
        if (!node.isBroker()) {
            return;
        }
        file.remove("advertised.listeners");
        for (EndPoint listener : advertisedListeners()) {
            append(file, "advertised.listeners", ",", address(listener, listener.port()));
        }
        if (openPort() == null) {
            append(file, "listeners", ",", HARNESS_LISTENER + "://localhost:" + harnessPort);
            append(file, "advertised.listeners", ",", HARNESS_LISTENER + "://localhost:" + harnessPort);
            requireSaslPlain(file, protocols, HARNESS_LISTENER, HARNESS_USER);
        }
    }

    private static void requireSaslPlain(Properties file, Map<String, String> protocols, String listener, String user) {
        protocols.put(listener, SecurityProtocol.SASL_PLAINTEXT.name);
        List<String> pairs = protocols.entrySet().stream().map(pair -> pair.getKey() + ":" + pair.getValue()).toList();
        file.put("listener.security.protocol.map", String.join(",", pairs));
        String prefix = "listener.name." + listener.toLowerCase(Locale.ROOT) + ".";
        String module = "org.apache.kafka.common.security.plain.PlainLoginModule";
        file.put(prefix + "sasl.enabled.mechanisms", "PLAIN");
        // A Connection authenticates only once.
        file.put(prefix + "connections.max.reauth.ms", "0");
        String option = "user_" + user + "=" + Connection.PASSWORD;
        file.put(prefix + "plain.sasl.jaas.config", module + " required " + option + ";");
    }

    private static String address(EndPoint listener, int port) {
        return listener.listenerName().value() + "://" + Objects.toString(listener.host(), "") + ":" + port;
    }

    private static void append(Properties file, String key, String separator, String value) {
        file.merge(key, value, (old, added) -> old + separator + added);
    }

    private String original(String key) {
        Object value = config.originals().get(key);
        return value == null ? "" : text(value);
    }

    private static String text(Object value) {
        if (value instanceof Password password) {
            return password.value();
        }
        if (value instanceof Class<?> type) {
            return type.getName();
        }
        if (value instanceof Collection<?> list) {
            return list.stream().map(NodeProperties::text).collect(Collectors.joining(","));
        }
        return value.toString();
    }
}
