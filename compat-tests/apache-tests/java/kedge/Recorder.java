package kedge;

import java.io.IOException;
import java.io.PrintWriter;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.opentest4j.AssertionFailedError;
import org.opentest4j.ValueWrapper;

/**
 * Records the run of one class in its directory: a line in {@code results.jsonl} for each test, a text file with the
 * stack traces of each failed test, and the file {@code finished} at the end.
 */
final class Recorder implements TestExecutionListener {
    /** A line of {@code results.jsonl}. The failure is null if the test passed. */
    record Result(String test, String mode, long milliseconds, String failure, List<String> panics) {}

    private static final int MAX_FAILURE_LENGTH = 2000;
    private static final int MAX_FAILED_ASSERTIONS = 300;
    private static final Pattern ERROR_CODE = Pattern.compile("\\berror=[A-Z_]+");
    private static volatile Recorder current;

    final Path directory;
    /** The nodes that the current test has started, and those that its class has started. */
    final Set<Node> nodes = ConcurrentHashMap.newKeySet();
    private final Thread testThread = Thread.currentThread();
    private final Set<String> causes = ConcurrentHashMap.newKeySet();
    private final List<Throwable> failedAssertions = new CopyOnWriteArrayList<>();
    private final List<Throwable> wordingDifferences = new CopyOnWriteArrayList<>();
    private Set<Node> nodesOfClass = Set.of();
    private long startedAt = System.nanoTime();

    private Recorder(Path directory) {
        this.directory = directory;
    }

    static Recorder begin(Path directory) throws IOException {
        Files.createFile(directory.resolve("results.jsonl"));
        current = new Recorder(directory);
        return current;
    }

    static Recorder current() {
        return current;
    }

    void finish() throws IOException {
        nodes.forEach(Node::kill);
        Node.forgetAll();
        Files.createFile(directory.resolve("finished"));
    }

    boolean isTestThread() {
        return Thread.currentThread() == testThread;
    }

    /** Remembers why the test may fail. Kafka's tests often catch an exception, and report only a timeout. */
    void addCause(String cause) {
        causes.add(cause);
    }

    /** Throws the error, unless the plan lets the test continue after it. The test fails in either case. */
    void assertionFailed(AssertionError error) {
        if (Plan.CURRENT.wordingAssertions().contains(location(error)) && hasExpectedErrorCodes(error)) {
            wordingDifferences.add(error);
            return;
        }
        if (!Plan.CURRENT.keepGoing() || isRetried(error) || failedAssertions.size() >= MAX_FAILED_ASSERTIONS) {
            throw error;
        }
        failedAssertions.add(error);
    }

    /** Some assertions compare error codes together with their messages. The codes must still be the same. */
    private static boolean hasExpectedErrorCodes(AssertionError error) {
        return !(error instanceof AssertionFailedError compared && compared.isExpectedDefined())
                || errorCodes(compared.getExpected()).equals(errorCodes(compared.getActual()));
    }

    private static List<String> errorCodes(ValueWrapper value) {
        return ERROR_CODE.matcher(value.getStringRepresentation()).results().map(MatchResult::group).toList();
    }

    /** The file and line of Kafka's code that called the assertion. */
    private static String location(Throwable error) {
        return Arrays.stream(error.getStackTrace())
                .filter(frame -> !frame.getClassName().startsWith("org.junit."))
                .map(frame -> frame.getFileName() + ":" + frame.getLineNumber())
                .findFirst()
                .orElse("");
    }

    /** Whether the test catches the failure of this assertion, usually to try again. */
    private static boolean isRetried(AssertionError error) {
        return Arrays.stream(error.getStackTrace())
                .anyMatch(frame -> frame.getMethodName().matches("retry.*|tryUntil.*|waitForCondition"));
    }

    @Override
    public void executionStarted(TestIdentifier test) {
        if (!test.isTest()) {
            return;
        }
        startedAt = System.nanoTime();
        causes.clear();
        nodes.removeIf(node -> !node.isAlive());
        nodesOfClass = Set.copyOf(nodes);
        QuotaParts.forgetThrottleTimes();
    }

    @Override
    public void executionFinished(TestIdentifier test, TestExecutionResult result) {
        // A timeout leaves the interrupt flag set, which would fail the next test.
        Thread.interrupted();
        List<Throwable> failures = new ArrayList<>(failedAssertions);
        if (result.getStatus() == TestExecutionResult.Status.FAILED) {
            failures.add(result.getThrowable().orElseThrow());
        }
        boolean hasRun = test.isTest() && result.getStatus() != TestExecutionResult.Status.ABORTED;
        try {
            if (hasRun || !failures.isEmpty()) {
                write(test, failures);
            }
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
        failedAssertions.clear();
        wordingDifferences.clear();
        if (test.isTest()) {
            nodes.stream().filter(node -> !nodesOfClass.contains(node)).forEach(Node::kill);
        }
    }

    private void write(TestIdentifier test, List<Throwable> failures) throws IOException {
        String name = Runner.testName(test.getUniqueId());
        String failure = describe(name, failures);
        List<String> panics = new ArrayList<>();
        for (Node node : nodes) {
            panics.addAll(node.logLines("panicked"));
        }
        long milliseconds = (System.nanoTime() - startedAt) / 1_000_000;
        String line = Plan.JSON.writeValueAsString(new Result(name, mode(), milliseconds, failure, panics));
        Path results = directory.resolve("results.jsonl");
        Files.writeString(results, line + "\n", StandardOpenOption.APPEND);
        if (failure == null) {
            return;
        }
        try (PrintWriter details = new PrintWriter(Files.newBufferedWriter(directory.resolve(name + ".txt")))) {
            details.println(test.getDisplayName());
            nodes.forEach(node -> details.println(node.logs()));
            causes.forEach(details::println);
            failures.forEach(error -> error.printStackTrace(details));
            wordingDifferences.forEach(error -> details.println("wording at " + location(error) + ": " + error));
        }
    }

    private String describe(String test, List<Throwable> failures) {
        if (failures.isEmpty()) {
            return wordingDifferences.isEmpty() ? null : "only the wording of a message differs";
        }
        Throwable first = failures.get(0);
        String known = causes.stream().sorted().map(cause -> cause + "; ").collect(Collectors.joining());
        String whole = known + location(first) + ": " + first + lineOfTest(test, first);
        String text = whole.replaceAll("[\\s\\p{Cntrl}]+", " ");
        return text.substring(0, Math.min(text.length(), MAX_FAILURE_LENGTH));
    }

    /** Where the test's own class was. An exception such as {@code EOFException} says nothing without that. */
    private static String lineOfTest(String test, Throwable error) {
        String className = "." + test.split("#")[0];
        return Arrays.stream(error.getStackTrace())
                .filter(frame -> frame.getClassName().endsWith(className))
                .map(frame -> " (from " + frame.getFileName() + ":" + frame.getLineNumber() + ")")
                .findFirst()
                .orElse("");
    }

    private String mode() {
        if (nodes.isEmpty()) {
            return "none";
        }
        if (nodes.stream().allMatch(Node::usesZooKeeper)) {
            return "zookeeper";
        }
        return nodes.stream().anyMatch(Node::isCombined) ? "combined" : "kraft";
    }
}
