package kedge;

import java.io.IOException;
import java.util.List;
import javassist.CannotCompileException;
import javassist.NotFoundException;

/** The changes of {@link Patcher} that are particular to Apache Kafka 3.9.2. */
final class ReleasePatches {
    static final List<String> SERVERS = List.of("KafkaServer", "BrokerServer", "ControllerServer");
    static final String EXIT = "org.apache.kafka.common.utils.Exit";
    static final String MEMBERSHIP = "org.apache.kafka.clients.consumer.internals.MembershipManagerImpl";

    private ReleasePatches() {}

    static void forBothPrograms(Patcher patcher) throws CannotCompileException, IOException, NotFoundException {
        // These two look for threads that an earlier test has left behind.
        patcher.replaceBody("kafka.utils.TestUtils$", "verifyNoUnexpectedThreads", "{}");
        patcher.replaceBody("kafka.test.junit.ClusterTestExtensions", "afterEach", "{}");
        // The processing threads of Kafka Streams iterate over the active tasks after the lock is released. If the stream
        // thread adds or removes a task meanwhile, they die of a ConcurrentModificationException.
        String copy = "return new java.util.ArrayList(activeTasksPerId.values());";
        patcher.replaceBody("org.apache.kafka.streams.processor.internals.Tasks", "activeTasks", copy);
    }

    /** {@link Features} replaces the bootstrap records when a controller starts, which needs no patch. */
    static void forKedge(Patcher patcher) {}
}
