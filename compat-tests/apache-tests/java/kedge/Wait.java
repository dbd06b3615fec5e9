package kedge;

import java.io.IOException;
import java.util.concurrent.TimeUnit;

/** Waits for what Apache Kafka does within a method call, and a separate process does shortly afterwards. */
final class Wait {
    interface Condition {
        boolean holds() throws IOException;
    }

    private static final long SECONDS = 30;

    private Wait() {}

    static void until(String what, Condition condition) throws IOException, InterruptedException {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(SECONDS);
        while (!condition.holds()) {
            if (System.nanoTime() > deadline) {
                throw new IllegalStateException("timed out waiting for " + what);
            }
            Thread.sleep(20);
        }
    }
}
