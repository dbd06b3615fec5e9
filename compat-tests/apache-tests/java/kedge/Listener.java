package kedge;

import java.util.Objects;
import org.apache.kafka.common.security.auth.SecurityProtocol;

/** One entry of {@code listeners} or {@code advertised.listeners}. The host is null for all interfaces. */
record Listener(String name, String host, int port, SecurityProtocol protocol) {
    Listener on(int otherPort) {
        return new Listener(name, host, otherPort, protocol);
    }

    @Override
    public String toString() {
        return name + "://" + Objects.toString(host, "") + ":" + port;
    }
}
