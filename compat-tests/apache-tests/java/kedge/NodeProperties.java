package kedge;

import java.io.IOException;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.common.security.auth.SecurityProtocol;

/** The properties file of a node: the test's configuration, with the changes that a separate process needs. */
final class NodeProperties {
    private static final String HARNESS_LISTENER = "HARNESS";
    private static final String HARNESS_USER = "harness";
    private static final String PRINCIPAL_BUILDER = "principal.builder.class";
    private static final String AUTHORIZER = "authorizer.class.name";

    final int adminPort = Ports.next();
    private final int harnessPort = Ports.next();
    private final Node node;
    private final KafkaConfig config;
    /** The port of each listener. Port 0 is replaced once, so that a node keeps its ports when it restarts. */
    private final Map<String, Integer> ports = new LinkedHashMap<>();

    NodeProperties(Node node) {
        this.node = node;
        config = node.config;
        for (Listener listener : node.release.listeners()) {
            ports.put(listener.name(), Ports.of(node.release.portOwner(), listener));
        }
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
        return node.release.listeners().stream()
                .filter(listener -> listener.protocol() == SecurityProtocol.PLAINTEXT && !hasAuthorizer())
                .map(Listener::name)
                .filter(name -> !node.release.controllerListenerNames().contains(name))
                .map(ports::get)
                .findFirst()
                .orElse(null);
    }

    List<Listener> advertisedListeners() {
        return node.release.advertisedListeners().stream()
                .map(listener -> listener.port() == 0 ? listener.on(port(listener.name())) : listener)
                .toList();
    }

    Properties build() throws Exception {
        Properties file = new Properties();
        config.originals().forEach((key, value) -> {
            if (value != null) {
                file.put(key, text(value));
            }
        });
        file.put("kedge.admin.listen", "127.0.0.1:" + adminPort);
        // A dynamic quorum has no voters in its file.
        if (!node.usesZooKeeper() && !voters().isEmpty()) {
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
        node.release.securityProtocols().forEach((listener, protocol) -> protocols.put(listener.value(), protocol.name));

        // This Java plugin derives the principal from the listener. Here, a relay authenticates the clients instead.
        if (original(PRINCIPAL_BUILDER).endsWith("AbstractAuthorizerIntegrationTest$PrincipalBuilder")) {
            file.remove(PRINCIPAL_BUILDER);
            append(file, "super.users", ";", "User:ANONYMOUS");
            if (ports.containsKey("CLIENT")) {
                boundPorts.put("CLIENT", Ports.next());
                node.own(new Relay(ports.get("CLIENT"), boundPorts.get("CLIENT"), "client"));
                requireSaslPlain(file, protocols, "CLIENT", "client");
            }
        }

        file.remove("listeners");
        for (Listener listener : node.release.listeners()) {
            append(file, "listeners", ",", listener.on(boundPorts.get(listener.name())).toString());
        }
        if (!node.isBroker()) {
            return;
        }
        file.remove("advertised.listeners");
        for (Listener listener : advertisedListeners()) {
            append(file, "advertised.listeners", ",", listener.toString());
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
