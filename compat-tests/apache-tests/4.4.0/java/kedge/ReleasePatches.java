package kedge;

import java.io.IOException;
import java.util.List;
import javassist.CannotCompileException;
import javassist.NotFoundException;

/** The changes of {@link Patcher} that are particular to Apache Kafka 4.4.0. */
final class ReleasePatches {
    static final List<String> SERVERS = List.of("BrokerServer", "ControllerServer");
    static final String EXIT = "org.apache.kafka.common.utils.internals.Exit";
    static final String MEMBERSHIP = "org.apache.kafka.clients.consumer.internals.AbstractMembershipManager";

    private ReleasePatches() {}

    static void forBothPrograms(Patcher patcher) throws CannotCompileException, IOException, NotFoundException {
        // These two look for threads that an earlier test has left behind.
        patcher.replaceBody("kafka.server.QuorumTestHarness$", "verifyNoUnexpectedThreads", "{}");
        patcher.replaceBody("org.apache.kafka.common.test.junit.ClusterTestExtensions", "afterEach", "{}");
    }

    static void forKedge(Patcher patcher) throws CannotCompileException, IOException, NotFoundException {
        String formatter = "org.apache.kafka.metadata.storage.Formatter";
        patcher.append(formatter, "calculateEffectiveReleaseVersion", "$_ = kedge.Features.released($_);");

        // The tests ask for the unreleased version 6 of InitProducerId.
        patcher.prepend("org.apache.kafka.common.message.ApiMessageType", "highestSupportedVersion", "$1 = false;");

        // It deletes a log directory, which fails if one of the frequent checkpoints of the harness is written meanwhile.
        String afterCheckpoint = "$2.replicaManager().checkpointHighWatermarks();";
        patcher.prepend("kafka.server.LogDirFailureTest", "causeLogDirFailure", afterCheckpoint);

        // The test kit binds its ports in advance, and passes the sockets to the servers. A process needs the port free.
        String sockets = "org.apache.kafka.common.test.PreboundSocketFactoryManager";
        String reserve = "return kedge.Hooks.reservePort(getOrCreateSocketFactory($1), $2);";
        patcher.replaceBody(sockets, "getOrCreatePortForListener", reserve);
        patcher.replaceBody(sockets, "swapPortsForListener", """
                {
                    kedge.Hooks.reservePort(getOrCreateSocketFactory($1), $3, $5);
                    kedge.Hooks.reservePort(getOrCreateSocketFactory($2), $3, $4);
                }""");
    }
}
