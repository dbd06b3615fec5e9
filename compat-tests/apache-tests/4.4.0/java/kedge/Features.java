package kedge;

import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.apache.kafka.server.common.MetadataVersion;

/** Changes the feature levels with which Kafka's formatter prepares a cluster for Kedge. */
public final class Features {
    private static final Set<String> MISSING = Set.of("streams.version");

    private Features() {}

    /** Most tests ask for a {@code metadata.version} that Kafka 4.4 has not released. */
    public static MetadataVersion released(MetadataVersion requested) {
        return requested.isProduction() ? requested : MetadataVersion.latestProduction();
    }

    /** Leaves out streams groups. */
    public static Map<String, Short> ofKedge(Map<String, Short> requested) {
        Map<String, Short> levels = new TreeMap<>(requested);
        levels.keySet().removeAll(MISSING);
        return levels;
    }
}
