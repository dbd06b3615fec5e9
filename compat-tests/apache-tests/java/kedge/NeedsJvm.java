package kedge;

/** A test has used a part of Apache Kafka's server that has no equivalent. Retry loops do not catch an Error. */
final class NeedsJvm extends Error {
    private static final long serialVersionUID = 1L;

    NeedsJvm(String what) {
        super("needs the JVM: " + what);
        Recorder.current().addCause(getMessage());
    }
}
