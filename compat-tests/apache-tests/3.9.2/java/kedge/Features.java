package kedge;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.message.UpdateFeaturesRequestData;
import org.apache.kafka.common.metadata.FeatureLevelRecord;
import org.apache.kafka.common.requests.ApiVersionsRequest;
import org.apache.kafka.common.requests.ApiVersionsResponse;
import org.apache.kafka.common.requests.UpdateFeaturesRequest;
import org.apache.kafka.common.requests.UpdateFeaturesResponse;
import org.apache.kafka.metadata.bootstrap.BootstrapDirectory;
import org.apache.kafka.metadata.bootstrap.BootstrapMetadata;
import org.apache.kafka.server.common.ApiMessageAndVersion;
import org.apache.kafka.server.common.MetadataVersion;

/** Most tests ask for feature levels that Kafka 3.9 has not released. This gives them the released equivalents. */
final class Features {
    private static final String GROUP_VERSION = "group.version";

    private Features() {}

    /** Limits {@code metadata.version} to its latest released level, and leaves out the other features. */
    static void writeBootstrapMetadata(KafkaConfig config, BootstrapMetadata requested) throws Exception {
        List<ApiMessageAndVersion> records = new ArrayList<>();
        for (ApiMessageAndVersion record : requested.records()) {
            if (!(record.message() instanceof FeatureLevelRecord feature)) {
                records.add(record);
            } else if (feature.name().equals(MetadataVersion.FEATURE_NAME)) {
                short latest = MetadataVersion.LATEST_PRODUCTION.featureLevel();
                short level = (short) Math.min(feature.featureLevel(), latest);
                records.add(new ApiMessageAndVersion(feature.duplicate().setFeatureLevel(level), record.version()));
            }
        }
        BootstrapDirectory directory = new BootstrapDirectory(config.metadataLogDir(), Optional.empty());
        directory.writeBinaryFile(BootstrapMetadata.fromRecords(records, "the test harness"));
    }

    /** Kafka 3.9 enables the consumer protocol with a property. Kedge, like Kafka 4, needs {@code group.version=1}. */
    static void enableConsumerProtocolIfRequested(Node broker) throws IOException, InterruptedException {
        List<String> protocols = broker.config.getList("group.coordinator.rebalance.protocols");
        if (protocols.stream().noneMatch("consumer"::equalsIgnoreCase) || hasGroupVersion(broker)) {
            return;
        }
        UpdateFeaturesRequestData update = new UpdateFeaturesRequestData();
        update.featureUpdates()
                .add(new UpdateFeaturesRequestData.FeatureUpdateKey()
                        .setFeature(GROUP_VERSION)
                        .setMaxVersionLevel((short) 1));
        // The controller rejects the update until every voter has registered.
        Wait.until(GROUP_VERSION + "=1", () -> {
            broker.ask(new UpdateFeaturesRequest(update, (short) 1), UpdateFeaturesResponse.class);
            return hasGroupVersion(broker);
        });
    }

    private static boolean hasGroupVersion(Node broker) throws IOException {
        ApiVersionsRequest request = new ApiVersionsRequest.Builder().build((short) 3);
        return broker.ask(request, ApiVersionsResponse.class).data().finalizedFeatures().find(GROUP_VERSION) != null;
    }
}
