//! A minimal server for Produce and Fetch requests. `cargo xtask bench` measures it beside the brokers, to show what the machine
//! allows.
//!
//! Each connection has a thread with blocking I/O ([`connection`]). For Produce, it reads the request into a reused buffer, checks the
//! CRC, appends the batch to a file ([`topic`]) and responds. For Fetch, it calls `sendfile`. Every other request is passed on to a real
//! broker that advertises this program's address, so that Kafka's own clients can put the load on it.

mod connection;
mod topic;

use std::{io, net::TcpListener, process::ExitCode};

use rustix::net::sockopt;

use self::topic::Topic;

/// Kafka's default for `socket.send.buffer.bytes` and `socket.receive.buffer.bytes`.
const SOCKET_BUFFER_BYTES: usize = 102_400;

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [address, broker, directory] = &arguments[..] else {
        eprintln!("usage: kedge-reference-loop ADDRESS BROKER_ADDRESS DIRECTORY");
        return ExitCode::FAILURE;
    };
    let Err(error) = listen(address, broker, &Topic::new(directory.into()));
    eprintln!("cannot listen on {address}: {error}");
    ExitCode::FAILURE
}

fn listen(address: &str, broker: &str, topic: &Topic) -> io::Result<std::convert::Infallible> {
    let listener = TcpListener::bind(address)?;
    sockopt::set_socket_send_buffer_size(&listener, SOCKET_BUFFER_BYTES)?;
    sockopt::set_socket_recv_buffer_size(&listener, SOCKET_BUFFER_BYTES)?;
    println!("listening on {address}");
    std::thread::scope(|scope| {
        loop {
            let (client, peer) = listener.accept()?;
            scope.spawn(move || {
                let Err(error) = connection::serve(&client, broker, topic);
                eprintln!("the connection from {peer} has ended: {error}");
            });
        }
    })
}
