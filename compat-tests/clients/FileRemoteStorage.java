import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.Paths;
import java.nio.file.StandardCopyOption;
import java.util.Map;
import java.util.Optional;

import org.apache.kafka.server.log.remote.storage.LogSegmentData;
import org.apache.kafka.server.log.remote.storage.RemoteLogSegmentMetadata;
import org.apache.kafka.server.log.remote.storage.RemoteResourceNotFoundException;
import org.apache.kafka.server.log.remote.storage.RemoteStorageException;
import org.apache.kafka.server.log.remote.storage.RemoteStorageManager;

/** A plugin for Apache Kafka's tiered storage that keeps the segments in the directory {@code rsm.config.dir}. */
public class FileRemoteStorage implements RemoteStorageManager {
    private static final String RECORDS = "RECORDS";

    private Path dir;

    @Override
    public void configure(Map<String, ?> configs) {
        dir = Paths.get(configs.get("dir").toString());
    }

    /** As in real plugins, the name contains the topic ID, so a segment is not found if that ID changes. */
    private Path file(RemoteLogSegmentMetadata segment, Object part) {
        return dir.resolve(segment.topicIdPartition().topicId() + "." + segment.remoteLogSegmentId().id() + "." + part);
    }

    private void copy(Path from, RemoteLogSegmentMetadata segment, Object part) throws IOException {
        Files.copy(from, file(segment, part), StandardCopyOption.REPLACE_EXISTING);
    }

    @Override
    public Optional<RemoteLogSegmentMetadata.CustomMetadata> copyLogSegmentData(
            RemoteLogSegmentMetadata segment, LogSegmentData data) throws RemoteStorageException {
        try {
            copy(data.logSegment(), segment, RECORDS);
            copy(data.offsetIndex(), segment, IndexType.OFFSET);
            copy(data.timeIndex(), segment, IndexType.TIMESTAMP);
            copy(data.producerSnapshotIndex(), segment, IndexType.PRODUCER_SNAPSHOT);
            if (data.transactionIndex().isPresent()) {
                copy(data.transactionIndex().get(), segment, IndexType.TRANSACTION);
            }
            ByteBuffer epochs = data.leaderEpochIndex().duplicate();
            byte[] bytes = new byte[epochs.remaining()];
            epochs.get(bytes);
            Files.write(file(segment, IndexType.LEADER_EPOCH), bytes);
            return Optional.empty();
        } catch (IOException e) {
            throw new RemoteStorageException(e);
        }
    }

    private byte[] read(Path file) throws RemoteStorageException {
        if (!Files.exists(file)) {
            throw new RemoteResourceNotFoundException(file.toString());
        }
        try {
            return Files.readAllBytes(file);
        } catch (IOException e) {
            throw new RemoteStorageException(e);
        }
    }

    @Override
    public InputStream fetchLogSegment(RemoteLogSegmentMetadata segment, int start) throws RemoteStorageException {
        return fetchLogSegment(segment, start, segment.segmentSizeInBytes() - 1);
    }

    @Override
    public InputStream fetchLogSegment(RemoteLogSegmentMetadata segment, int start, int end) throws RemoteStorageException {
        return new ByteArrayInputStream(read(file(segment, RECORDS)), start, end - start + 1);
    }

    @Override
    public InputStream fetchIndex(RemoteLogSegmentMetadata segment, IndexType type) throws RemoteStorageException {
        return new ByteArrayInputStream(read(file(segment, type)));
    }

    @Override
    public void deleteLogSegmentData(RemoteLogSegmentMetadata segment) throws RemoteStorageException {
        try {
            Files.deleteIfExists(file(segment, RECORDS));
            for (IndexType type : IndexType.values()) {
                Files.deleteIfExists(file(segment, type));
            }
        } catch (IOException e) {
            throw new RemoteStorageException(e);
        }
    }

    @Override
    public void close() {}
}
