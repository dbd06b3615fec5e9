package kedge;

import java.io.IOException;
import java.io.InputStream;
import java.net.Proxy;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import org.apache.kafka.common.TopicPartition;

/** Reads the Prometheus metrics of a node. */
final class Metrics {
    private final Node node;

    Metrics(Node node) {
        this.node = node;
    }

    /** The first sample with this name and these labels. There is none if the node does not run. */
    Optional<Long> find(String name, String... labels) throws IOException {
        return samples(name, labels).stream().findFirst();
    }

    /** All samples with this name whose labels contain these texts. */
    List<Long> samples(String name, String... labels) throws IOException {
        if (!node.isReady()) {
            return List.of();
        }
        URI address = URI.create("http://127.0.0.1:" + node.properties.adminPort + "/metrics");
        try (InputStream page = address.toURL().openConnection(Proxy.NO_PROXY).getInputStream()) {
            return new String(page.readAllBytes(), StandardCharsets.UTF_8)
                    .lines()
                    .filter(line -> line.startsWith(name + " ") || line.startsWith(name + "{"))
                    .filter(line -> Arrays.stream(labels).allMatch(line::contains))
                    .map(line -> (long) Double.parseDouble(line.substring(line.lastIndexOf(' ') + 1)))
                    .toList();
        }
    }

    Optional<Long> find(String name, TopicPartition partition) throws IOException {
        return find(name, "topic=\"" + partition.topic() + "\"", "partition=\"" + partition.partition() + "\"");
    }

    long get(String name, String... labels) throws IOException {
        return find(name, labels).orElseThrow(() -> new IllegalStateException("the node has no metric " + name));
    }
}
