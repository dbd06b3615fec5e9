//! A delay between brokers on one machine. Clients and controllers are not delayed.

use std::{
    io::{Read, Write},
    net::{Shutdown, TcpListener, TcpStream},
    sync::mpsc,
    thread,
    time::{Duration, Instant},
};

use kedge_real_parts::{KafkaConfig, TestSite};

const BUFFER_BYTES: usize = 1 << 20;

/// Gives a combined node a listener for other brokers, which reach it through a proxy that adds `round_trip`.
pub(crate) fn set_apart(site: &TestSite, config: KafkaConfig, round_trip: Duration) -> KafkaConfig {
    let [listener, proxy] = [(); 2].map(|()| format!("127.0.0.1:{}", site.next_port()));
    let listeners = format!("{},BROKERS://{listener}", config.properties().get("listeners").expect("it listens"));
    let advertised = format!("PLAINTEXT://{},BROKERS://{proxy}", config.bootstrap());
    let socket = TcpListener::bind(proxy).unwrap();
    thread::spawn(move || {
        for client in socket.incoming().flatten() {
            if let Ok(server) = TcpStream::connect(&listener) {
                forward(client.try_clone().unwrap(), server.try_clone().unwrap(), round_trip / 2);
                forward(server, client, round_trip / 2);
            }
        }
    });
    config
        .with("listeners", listeners)
        .with("advertised.listeners", advertised)
        .with("inter.broker.listener.name", "BROKERS")
        .with("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,BROKERS:PLAINTEXT,CONTROLLER:PLAINTEXT")
}

/// One thread notes when bytes arrive, and another passes them on. So a message in several pieces is delayed only once.
fn forward(mut from: TcpStream, mut to: TcpStream, delay: Duration) {
    let (arrived, due) = mpsc::channel::<(Instant, Vec<u8>)>();
    thread::spawn(move || {
        let mut buffer = vec![0; BUFFER_BYTES];
        while let Ok(size @ 1..) = from.read(&mut buffer)
            && arrived.send((Instant::now() + delay, buffer[..size].to_vec())).is_ok()
        {}
    });
    thread::spawn(move || {
        let _ = to.set_nodelay(true);
        let _ = due.iter().try_for_each(|(due_at, bytes)| {
            thread::sleep(due_at.saturating_duration_since(Instant::now()));
            to.write_all(&bytes)
        });
        let _ = to.shutdown(Shutdown::Both);
    });
}
