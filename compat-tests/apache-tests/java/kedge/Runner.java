package kedge;

import java.io.IOException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.extension.ConditionEvaluationResult;
import org.junit.jupiter.api.extension.ExecutionCondition;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.launcher.LauncherDiscoveryRequest;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/**
 * Runs the classes of the {@link Plan}, one at a time, because tests share the JVM's JAAS file and standard output.
 * Several JVMs can work on one plan: a class belongs to the JVM that creates its output directory.
 */
public final class Runner implements ExecutionCondition {
    private static final Pattern UNIQUE_ID = Pattern.compile(
            "\\[class:(?:[^]]*\\.)?([^]]*)](?:/\\[(?:method|test-template):([^(]*)[^]]*])?"
                    + "(?:/\\[test-template-invocation:#(\\d+)])?");

    /** JUnit creates this extension itself. */
    public Runner() {}

    public static void main(String[] arguments) throws IOException {
        List<String> classes = Plan.CURRENT.tests().stream().map(test -> test.split("#")[0]).distinct().toList();
        for (String name : classes) {
            Path directory = Path.of(Plan.CURRENT.output(), name);
            try {
                Files.createDirectory(directory);
            } catch (FileAlreadyExistsException takenByAnotherJvm) {
                continue;
            }
            run(name, directory);
        }
        // A failed test can leave threads behind that would keep the JVM alive.
        System.exit(0);
    }

    private static void run(String className, Path directory) throws IOException {
        LauncherDiscoveryRequest request = LauncherDiscoveryRequestBuilder.request()
                .selectors(DiscoverySelectors.selectClass(className))
                .configurationParameter("junit.jupiter.extensions.autodetection.enabled", "true")
                .configurationParameter("junit.jupiter.execution.timeout.default", "180 s")
                // Kafka reads the mode from the display name. Without the arguments, every test would use ZooKeeper.
                .configurationParameter(
                        "junit.jupiter.params.displayname.default", "{displayName}.{argumentsWithNames}")
                .build();
        Recorder recorder = Recorder.begin(directory);
        LauncherFactory.create().execute(request, recorder);
        recorder.finish();
    }

    /** Turns JUnit's ID into {@code Class}, {@code Class#method} or {@code Class#method[invocation]}. */
    static String testName(String uniqueId) {
        Matcher parts = UNIQUE_ID.matcher(uniqueId);
        if (!parts.find()) {
            return uniqueId;
        }
        String method = parts.group(2) == null ? "" : "#" + parts.group(2);
        String invocation = parts.group(3) == null ? "" : "[" + parts.group(3) + "]";
        return parts.group(1) + method + invocation;
    }

    @Override
    public ConditionEvaluationResult evaluateExecutionCondition(ExtensionContext context) {
        if (context.getTestMethod().isEmpty()) {
            return ConditionEvaluationResult.enabled("a class");
        }
        String className = context.getRequiredTestClass().getName();
        String method = className + "#" + context.getRequiredTestMethod().getName();
        boolean selected = Plan.CURRENT.tests().contains(className) || Plan.CURRENT.tests().contains(method);
        boolean excluded = Plan.CURRENT.excluded().contains(testName(context.getUniqueId()));
        return selected && !excluded
                ? ConditionEvaluationResult.enabled("selected")
                : ConditionEvaluationResult.disabled("not selected");
    }
}
