package kedge;

import java.io.IOException;
import java.util.Set;
import javassist.CannotCompileException;
import javassist.ClassPool;
import javassist.CtClass;
import javassist.CtMethod;
import javassist.Modifier;
import javassist.NotFoundException;
import javassist.expr.ExprEditor;
import javassist.expr.MethodCall;

/** Writes changed copies of some of Kafka's classes. They go first on the class path. No test class is changed. */
public final class Patcher {
    /** The methods of a server that need no running server. */
    private static final Set<String> UNCHANGED = Set.of(
            "config", "sharedServer", "time", "lock", "bootstrapMetadata", "socketServerFirstBoundPortFuture",
            "zkClientConfig", "NumFetchSessionCacheShards", "logger", "logIdent", "loggerName", "logContext",
            "msgWithLogIdent", "trace", "debug", "info", "warn", "error", "fatal", "isDebugEnabled", "isTraceEnabled");

    private final ClassPool pool = ClassPool.getDefault();
    private final String output;

    private Patcher(String output) {
        this.output = output;
    }

    /** The arguments are the output directory, and {@code kedge} or {@code apache}: the program that is tested. */
    public static void main(String[] arguments) throws CannotCompileException, IOException, NotFoundException {
        Patcher patcher = new Patcher(arguments[0]);
        patcher.isolateTests();
        patcher.sendCallsBeforeClose();
        patcher.resolveTopicsBeforeFirstAssignment();
        ReleasePatches.forBothPrograms(patcher);
        if (arguments[1].equals("kedge")) {
            patcher.replaceServers();
            ReleasePatches.forKedge(patcher);
        }
    }

    private void replaceServers() throws CannotCompileException, IOException, NotFoundException {
        for (String name : ReleasePatches.SERVERS) {
            CtClass server = pool.get("kafka.server." + name);
            for (CtMethod method : server.getDeclaredMethods()) {
                if (needsRunningServer(name, method)) {
                    method.setBody("return ($r) kedge.Hooks.server($0, \"" + method.getName() + "\", $args, $type);");
                }
            }
            server.writeFile(output);
        }
        CtClass client = pool.get("org.apache.kafka.clients.NetworkClient");
        client.getDeclaredMethod("maybeThrottle").insertBefore("kedge.Hooks.responseReceived($1);");
        client.writeFile(output);

        CtClass utilities = open("kafka.utils.TestUtils$");
        CtClass[] parameters = pool.get(new String[] {"kafka.server.KafkaBroker", "java.lang.String"});
        utilities.getDeclaredMethod("totalMetricValue", parameters).setBody("return kedge.Hooks.totalMetricValue($$);");
        utilities.writeFile(output);
    }

    private static boolean needsRunningServer(String server, CtMethod method) {
        String name = method.getName();
        int modifiers = method.getModifiers();
        boolean isInstanceMethod = Modifier.isPublic(modifiers) && !Modifier.isStatic(modifiers);
        // On KRaft, the cluster ID comes from the formatted directories.
        boolean isFormattedId = name.equals("clusterId") && !server.equals("KafkaServer");
        return isInstanceMethod && !name.contains("$") && !UNCHANGED.contains(name) && !isFormattedId;
    }

    /** Lets {@link Recorder} see failed assertions, and keeps a failed test from failing the tests after it. */
    private void isolateTests() throws CannotCompileException, IOException, NotFoundException {
        String failureBuilder = "org.junit.jupiter.api.AssertionFailureBuilder";
        replaceBody(failureBuilder, "buildAndThrow", "kedge.Hooks.assertionFailed(build());");

        CtClass exit = pool.get(ReleasePatches.EXIT);
        exit.instrument(new ExprEditor() {
            @Override
            public void edit(MethodCall call) throws CannotCompileException {
                if (call.getClassName().startsWith("java.lang.") && call.getMethodName().matches("exit|halt")) {
                    call.replace("kedge.Hooks.exit($1);");
                }
            }
        });
        exit.writeFile(output);
    }

    /**
     * An admin client that is being closed does not look at the calls that were made since its thread last took them over. It can drop the
     * CreateTopics of a test that closes the client without waiting for the result.
     */
    private void sendCallsBeforeClose() throws CannotCompileException, IOException, NotFoundException {
        CtClass thread = pool.get("org.apache.kafka.clients.admin.KafkaAdminClient$AdminClientRunnable");
        thread.getDeclaredMethod("threadShouldExit").insertBefore("drainNewCalls();");
        thread.writeFile(output);
    }

    /**
     * With the consumer protocol, an assignment can arrive before the metadata that gives the names of its topics. The consumer then calls
     * {@code onPartitionsAssigned} without partitions first, also on Apache Kafka, and tests that count or inspect these calls fail. The
     * patched consumer waits until it knows at least one of the topics. An assignment that is really empty still reaches the listener.
     */
    private void resolveTopicsBeforeFirstAssignment() throws CannotCompileException, IOException, NotFoundException {
        CtClass membership = pool.get(ReleasePatches.MEMBERSHIP);
        membership.getDeclaredMethod("maybeReconcile").insertBefore("""
                if (currentAssignment.isNone()
                        && !currentTargetAssignment.partitions.isEmpty()
                        && findResolvableAssignmentAndTriggerMetadataUpdate().isEmpty()) {
                    return;
                }""");
        membership.writeFile(output);
    }

    void replaceBody(String className, String method, String body)
            throws CannotCompileException, IOException, NotFoundException {
        CtClass patched = open(className);
        patched.getDeclaredMethod(method).setBody(body);
        patched.writeFile(output);
    }

    /** Adds code to the start of a method. */
    void prepend(String className, String method, String code)
            throws CannotCompileException, IOException, NotFoundException {
        CtClass patched = open(className);
        patched.getDeclaredMethod(method).insertBefore(code);
        patched.writeFile(output);
    }

    /** Adds code to the end of a method. */
    void append(String className, String method, String code)
            throws CannotCompileException, IOException, NotFoundException {
        CtClass patched = open(className);
        patched.getDeclaredMethod(method).insertAfter(code);
        patched.writeFile(output);
    }

    /** A class that can be changed, even if it has been written before. */
    private CtClass open(String className) throws NotFoundException {
        CtClass patched = pool.get(className);
        patched.defrost();
        return patched;
    }
}
