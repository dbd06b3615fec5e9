package kedge;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;

/** Chooses the ports of the nodes. Each JVM has its own network namespace, so all below the ephemeral range are free. */
final class Ports {
    private record Key(Object node, String listener) {}

    private static final AtomicInteger COUNT = new AtomicInteger();
    private static final Map<Key, Integer> RESERVED = new ConcurrentHashMap<>();

    private Ports() {}

    static int next() {
        return 12_000 + COUNT.getAndIncrement() % 20_000;
    }

    /** Gives a listener its port before the node exists. {@code node} is any object that stands for that node alone. */
    static int reserve(Object node, String listener) {
        return RESERVED.computeIfAbsent(new Key(node, listener), key -> next());
    }

    static void reserve(Object node, String listener, int port) {
        RESERVED.put(new Key(node, listener), port);
    }

    /** The reserved port of a listener, or else its configured one. A new port replaces 0. */
    static int of(Object node, Listener listener) {
        return RESERVED.getOrDefault(new Key(node, listener.name()), listener.port() == 0 ? next() : listener.port());
    }
}
