package kedge;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.List;
import java.util.Set;

/**
 * What to run. The Rust side writes it as JSON, to the file that the system property {@code kedge.plan} names.
 *
 * @param kedge the path of the binary
 * @param output the directory that gets one subdirectory for each class
 * @param tests fully qualified class names, each optionally followed by {@code #method}
 * @param excluded the tests that must not run, as {@code Class#method} or {@code Class#method[invocation]}
 * @param wordingAssertions the assertions that only compare the text of a message, as {@code File.scala:line}
 * @param keepGoing whether a test continues after any failed assertion
 */
record Plan(
        String kedge,
        String output,
        List<String> tests,
        Set<String> excluded,
        Set<String> wordingAssertions,
        boolean keepGoing) {
    static final ObjectMapper JSON = new ObjectMapper();
    static final Plan CURRENT = read(new File(System.getProperty("kedge.plan")));

    private static Plan read(File file) {
        try {
            return JSON.readValue(file, Plan.class);
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }
}
