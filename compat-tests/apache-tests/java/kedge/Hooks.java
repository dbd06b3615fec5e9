package kedge;

import java.io.IOException;
import kafka.server.BrokerServer;
import kafka.server.ControllerServer;
import org.apache.kafka.common.requests.AbstractResponse;

/** The methods that the classes of {@link Patcher} call. */
public final class Hooks {
    private Hooks() {}

    /** Replaces a method of a {@code KafkaServer}, a {@code BrokerServer} or a {@code ControllerServer}. */
    public static Object server(Object server, String method, Object[] arguments, Class<?> returnType)
            throws Exception {
        Node node = Node.of(server);
        switch (method) {
            case "startup" -> {
                if (server instanceof ControllerServer controller) {
                    node.startController(controller);
                } else {
                    node.startBroker();
                }
            }
            case "shutdown" -> {
                if (!(server instanceof BrokerServer && node.isCombined())) {
                    node.stop();
                } else if (Recorder.current().isTestThread()) {
                    throw new NeedsJvm("stopping only the broker of a combined node");
                }
                // Otherwise the test kit closes the cluster, and stops this node as a controller after all brokers.
            }
            case "awaitShutdown" -> node.awaitExit();
            default -> {
                return new Call(server.getClass(), method, arguments, returnType).answeredBy(node.parts::answer);
            }
        }
        return null;
    }

    /** Replaces {@code TestUtils.totalMetricValue}, which would return 0 for a metric that does not exist. */
    public static long totalMetricValue(Object broker, String name) throws IOException {
        return new Authentications(Node.of(broker)).total(name);
    }

    /** Replaces a socket that the test kit would bind in advance. */
    public static int reservePort(Object node, String listener) {
        return Ports.reserve(node, listener);
    }

    /** Moves a listener to this port, from the next server object of the node on. */
    public static void reservePort(Object node, String listener, int port) {
        Ports.reserve(node, listener, port);
    }

    /** Sees every response that a Java client receives. */
    public static void responseReceived(AbstractResponse response) {
        QuotaParts.recordThrottleTime(response);
    }

    /** Replaces the throw statement of JUnit's assertions. */
    public static void assertionFailed(AssertionError error) {
        Recorder.current().assertionFailed(error);
    }

    /** Replaces {@code System.exit}, so that a tool that exits fails only its own test. */
    public static void exit(int code) {
        throw new IllegalStateException("the code under test exited with " + code);
    }
}
