package kedge;

import java.io.Closeable;
import java.io.IOException;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import kafka.server.BrokerServer;
import kafka.server.ControllerServer;
import kafka.server.KafkaBroker;
import kafka.server.KafkaConfig;
import kafka.server.SharedServer;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.metadata.BrokerState;

/** The {@code kedge server} process behind a server object, or behind the two server objects of a combined node. */
final class Node {
    private static final long START_SECONDS = 60;
    private static final long STOP_SECONDS = 40;
    private static final List<String> PASSED_JVM_PROPERTIES =
            List.of("java.security.auth.login.config", "java.security.krb5.conf");
    private static final Map<Object, Node> BY_SERVER = new ConcurrentHashMap<>();
    private static final AtomicInteger STARTS = new AtomicInteger();

    final KafkaConfig config;
    /** What the broker and the controller of a KRaft node share. It is null in ZooKeeper mode. */
    final SharedServer shared;
    final Release release;
    final NodeProperties properties;
    final Metrics metrics;
    final ServerParts parts;

    private final List<Closeable> resources = new CopyOnWriteArrayList<>();
    private final List<Path> logs = new CopyOnWriteArrayList<>();
    private final CountDownLatch controllerStarted = new CountDownLatch(1);
    private volatile Process process;
    private volatile boolean ready;

    private Node(KafkaConfig config, SharedServer shared) {
        this.config = config;
        this.shared = shared;
        release = new Release(this);
        properties = new NodeProperties(this);
        metrics = new Metrics(this);
        parts = new ServerParts(this);
    }

    static Node of(Object server) {
        if (server instanceof ControllerServer controller) {
            SharedServer shared = controller.sharedServer();
            return BY_SERVER.computeIfAbsent(shared, key -> new Node(controller.config(), shared));
        }
        SharedServer shared = server instanceof BrokerServer broker ? broker.sharedServer() : null;
        KafkaConfig config = ((KafkaBroker) server).config();
        return BY_SERVER.computeIfAbsent(shared == null ? server : shared, key -> new Node(config, shared));
    }

    static void forgetAll() {
        BY_SERVER.clear();
    }

    boolean usesZooKeeper() {
        return shared == null;
    }

    boolean isBroker() {
        return usesZooKeeper() || config.getList("process.roles").contains("broker");
    }

    boolean isController() {
        return config.getList("process.roles").contains("controller");
    }

    boolean isCombined() {
        return isBroker() && isController();
    }

    boolean isAlive() {
        return process != null && process.isAlive();
    }

    boolean isReady() {
        return ready && isAlive();
    }

    BrokerState state() {
        if (isAlive()) {
            return ready ? BrokerState.RUNNING : BrokerState.STARTING;
        }
        // A BrokerServer stays in this state after it has stopped.
        return process != null && !usesZooKeeper() ? BrokerState.SHUTTING_DOWN : BrokerState.NOT_RUNNING;
    }

    void startController(ControllerServer controller) throws Exception {
        try {
            release.beforeControllerStarts(controller);
            if (isCombined()) {
                formatFurtherLogDirectories();
            }
            int port = properties.port(release.controllerListenerNames().get(0));
            controller.socketServerFirstBoundPortFuture().complete(port);
            start();
        } finally {
            controllerStarted.countDown();
        }
    }

    /** The test kit formats only the first directory of a combined node. */
    private void formatFurtherLogDirectories() throws IOException {
        for (String directory : release.logDirectories()) {
            Path file = Files.createDirectories(Path.of(directory)).resolve("meta.properties");
            if (!Files.exists(file)) {
                String content = "version=1\ncluster.id=%s\nnode.id=%d\ndirectory.id=%s\n";
                Files.writeString(file, content.formatted(shared.clusterId(), config.nodeId(), Uuid.randomUuid()));
            }
        }
    }

    void startBroker() throws Exception {
        if (isCombined()) {
            controllerStarted.await();
        }
        start();
        release.afterBrokerHasStarted();
    }

    private synchronized void start() throws Exception {
        if (isAlive()) {
            return;
        }
        ready = false;
        closeResources();
        parts.install();
        String name = "node" + config.brokerId() + "-" + STARTS.incrementAndGet();
        Path file = Recorder.current().directory.resolve(name + ".properties");
        Path log = file.resolveSibling(name + ".log");
        Properties content = properties.build();
        try (OutputStream out = Files.newOutputStream(file)) {
            content.store(out, null);
        }
        ProcessBuilder builder = new ProcessBuilder(Plan.CURRENT.kedge(), "server", file.toString());
        builder.environment().put("KAFKA_OPTS", jvmOptions());
        if (properties.limitsSessions()) {
            builder.environment().put("KEDGE_LOG", Authentications.LOG_LEVELS);
        }
        process = builder.redirectErrorStream(true).redirectOutput(log.toFile()).start();
        logs.add(log);
        Recorder.current().nodes.add(this);
        awaitStart(log);
        ready = true;
    }

    private static String jvmOptions() {
        return PASSED_JVM_PROPERTIES.stream()
                // An earlier test may have left the name of a file that it has deleted.
                .filter(name -> System.getProperty(name) != null && Files.exists(Path.of(System.getProperty(name))))
                .map(name -> "-D" + name + "=" + System.getProperty(name))
                .collect(Collectors.joining(" "));
    }

    private void awaitStart(Path log) throws IOException, InterruptedException {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(START_SECONDS);
        while (true) {
            boolean exited = !process.isAlive();
            String text = Files.readString(log, StandardCharsets.ISO_8859_1).strip();
            if (text.contains("Kafka Server started")) {
                return;
            }
            if (exited || System.nanoTime() > deadline) {
                kill();
                String end = text.substring(text.lastIndexOf('\n') + 1);
                String cause = (exited ? "the node refused to start: " : "the node did not start in time: ") + end;
                Recorder.current().addCause(cause);
                throw new IllegalStateException(cause);
            }
            Thread.sleep(10);
        }
    }

    /** Sends SIGTERM, and fails the test if the node does not exit. */
    void stop() throws InterruptedException {
        if (isAlive()) {
            process.destroy();
            // The test kit stops all voters at once, so a combined node has no quorum for a controlled shutdown.
            boolean exited = process.waitFor(isCombined() ? 1 : STOP_SECONDS, TimeUnit.SECONDS);
            if (!exited && !isCombined()) {
                kill();
                throw new IllegalStateException("the node did not stop in time: " + logs);
            }
        }
        kill();
    }

    void awaitExit() throws InterruptedException {
        if (process != null) {
            process.waitFor();
        }
    }

    void kill() {
        if (process != null) {
            process.destroyForcibly().onExit().join();
        }
        closeResources();
    }

    /** Closes this resource when the process ends. */
    void own(Closeable resource) {
        resources.add(resource);
    }

    private void closeResources() {
        for (Closeable resource : resources) {
            resources.remove(resource);
            try {
                resource.close();
            } catch (IOException error) {
                throw new UncheckedIOException(error);
            }
        }
    }

    List<Path> logs() {
        return logs;
    }

    /** The lines of this node's logs that contain the text, each after the path of its file. */
    List<String> logLines(String text) throws IOException {
        List<String> found = new ArrayList<>();
        for (Path log : logs) {
            try (Stream<String> lines = Files.lines(log, StandardCharsets.ISO_8859_1)) {
                lines.filter(line -> line.contains(text)).forEach(line -> found.add(log + ": " + line));
            }
        }
        return found;
    }

    /** Sends a request to this broker. For a controller, it goes to a running broker of the same cluster. */
    <T extends AbstractResponse> T ask(AbstractRequest request, Class<T> response) throws IOException {
        Node broker = isBroker() ? this : anyBroker().orElseThrow(() -> new NeedsJvm("a controller without brokers"));
        try (Connection connection = broker.properties.connect()) {
            return response.cast(connection.send(request));
        }
    }

    Optional<Node> anyBroker() {
        return BY_SERVER.values().stream()
                .filter(node -> node.isBroker() && node.isReady() && !node.usesZooKeeper())
                .filter(node -> node.shared.clusterId().equals(shared.clusterId()))
                .findFirst();
    }
}
