package kedge;

import org.apache.kafka.server.common.MetadataVersion;

/** Changes the release with which Kafka's formatter prepares a cluster for Kedge. */
public final class Features {
    private Features() {}

    /** Most tests ask for a {@code metadata.version} that Kafka 4.4 has not released. */
    public static MetadataVersion released(MetadataVersion requested) {
        return requested.isProduction() ? requested : MetadataVersion.latestProduction();
    }
}
