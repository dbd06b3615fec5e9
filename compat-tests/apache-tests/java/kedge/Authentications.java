package kedge;

import java.io.IOException;
import java.util.List;

/**
 * A node's counts of authentications, under the names of Kafka's {@code socket-server-metrics}.
 *
 * <p>The first authentications of connections come from Kedge's metrics. Kedge has no metrics for expired sessions and
 * failed re-authentications, but it logs each connection that it closes for these reasons, so those lines are counted.
 * A test in {@code tests/real/clients/apache_tests.rs} provokes both lines, so that a new wording cannot hide them.
 */
record Authentications(Node node) {
    /** Kedge logs an expired session only at this level. */
    static final String LOG_LEVELS = "info,kedge_net.listener=debug";

    private static final String EXPIRED_SESSION = "the SASL session expired";
    private static final String FAILED_REAUTHENTICATION = "re-authentication with ";

    /** The sum over all listeners. */
    long total(String name) throws IOException {
        return switch (name) {
            case "successful-authentication-total", "failed-authentication-total" -> metric(name);
            case "expired-connections-killed-count" -> expiredSessions();
            case "failed-reauthentication-total" -> node.logLines(FAILED_REAUTHENTICATION).size();
            default -> throw new NeedsJvm("the metric " + name);
        };
    }

    long expiredSessions() throws IOException {
        if (!node.properties.limitsSessions()) {
            throw new NeedsJvm("the expired sessions of a node without connections.max.reauth.ms");
        }
        return node.logLines(EXPIRED_SESSION).size();
    }

    private long metric(String name) throws IOException {
        List<Long> listeners = node.metrics.samples("kafka_server_socket_server_metrics_" + name.replace('-', '_'));
        return listeners.stream()
                .reduce(Long::sum)
                .orElseThrow(() -> new IllegalStateException("the node has no metric " + name));
    }
}
