/**
 * Runs Apache Kafka's unchanged integration tests against {@code kedge server} processes.
 *
 * <p>Every test harness of Kafka creates a {@code KafkaServer}, a {@code BrokerServer} or a {@code ControllerServer}.
 * {@link kedge.Patcher} writes copies of those classes whose methods call {@link kedge.Hooks}. Kafka's own code still
 * formats the directories and runs ZooKeeper.
 *
 * <ul>
 *   <li>{@link kedge.Runner} runs the test classes, and {@link kedge.Recorder} writes their results.
 *   <li>{@link kedge.Node} is the process behind a server object, and {@link kedge.NodeProperties} is its file.
 *   <li>Tests also read the internals of a server, such as its metadata cache. {@link kedge.ServerParts} answers those
 *       calls from Kedge's responses, metrics and files. Any other call fails with {@link kedge.NeedsJvm}.
 *   <li>{@link kedge.Release} and {@link kedge.ReleasePatches} exist once for each release of Kafka, in its directory.
 * </ul>
 */
package kedge;
