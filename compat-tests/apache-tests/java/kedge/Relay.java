package kedge;

import java.io.Closeable;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;

/** Accepts plaintext connections, and forwards each over a connection that is authenticated as one user. */
final class Relay implements Closeable {
    private interface Work {
        void run() throws IOException;
    }

    private final ServerSocket server;

    Relay(int port, int nodePort, String user) throws IOException {
        server = new ServerSocket(port, 50, InetAddress.getLoopbackAddress());
        untilClosed(() -> {
            while (true) {
                Socket client = server.accept();
                untilClosed(() -> forward(client, nodePort, user));
            }
        });
    }

    private static void forward(Socket client, int nodePort, String user) throws IOException {
        try (client; Connection node = new Connection(nodePort, user)) {
            client.setTcpNoDelay(true);
            node.socket.setSoTimeout(0);
            untilClosed(() -> {
                try (client) {
                    node.socket.getInputStream().transferTo(client.getOutputStream());
                }
            });
            client.getInputStream().transferTo(node.socket.getOutputStream());
        }
    }

    /** Runs the work in a thread, which ends when one of its sockets is closed. */
    private static void untilClosed(Work work) {
        Thread thread = new Thread(() -> {
            try {
                work.run();
            } catch (IOException closed) {
                return;
            }
        });
        thread.setDaemon(true);
        thread.start();
    }

    @Override
    public void close() throws IOException {
        server.close();
    }
}
