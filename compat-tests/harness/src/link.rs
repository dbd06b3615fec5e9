//! A TCP link on loopback that delays the bytes between two processes.

use std::{
    io::{Read as _, Write as _},
    net::{Shutdown, TcpListener, TcpStream},
    sync::{Arc, mpsc},
    thread,
    time::{Duration, Instant},
};

use kedge_real_parts::TestSite;
use parking_lot::Mutex;

const BUFFER_BYTES: usize = 1 << 20;

/// Forwards connections from [`Self::address`] to one target, until it is dropped.
pub struct Link {
    pub address: String,
    open: Arc<Mutex<Vec<Arc<TcpStream>>>>,
}

impl Link {
    /// Delays the bytes in each direction.
    pub fn with_delay(site: &TestSite, target: String, delay: Duration) -> Link {
        let link = Link { address: format!("127.0.0.1:{}", site.next_port()), open: Arc::default() };
        let listener = TcpListener::bind(&link.address).unwrap();
        let open = Arc::downgrade(&link.open);
        thread::spawn(move || {
            for client in listener.incoming().flatten().map(Arc::new) {
                let Some(open) = open.upgrade() else { return };
                let mut open = open.lock();
                if let Ok(server) = TcpStream::connect(&target).map(Arc::new) {
                    forward(client.clone(), server.clone(), delay);
                    forward(server.clone(), client.clone(), delay);
                    open.extend([client, server]);
                }
            }
        });
        link
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        for stream in std::mem::take(&mut self.open).lock().iter() {
            let _ = stream.shutdown(Shutdown::Both);
        }
        // Wakes the accepting thread after the last strong reference is gone, so that it frees the port.
        let _ = TcpStream::connect(&self.address);
    }
}

/// One thread notes when bytes arrive, and another passes them on. So a message in several pieces is delayed only once.
fn forward(from: Arc<TcpStream>, to: Arc<TcpStream>, delay: Duration) {
    let (arrived, due) = mpsc::channel::<(Instant, Vec<u8>)>();
    thread::spawn(move || {
        let mut buffer = vec![0; BUFFER_BYTES];
        while let Ok(size @ 1..) = (&*from).read(&mut buffer)
            && arrived.send((Instant::now() + delay, buffer[..size].to_vec())).is_ok()
        {}
    });
    thread::spawn(move || {
        let _ = to.set_nodelay(true);
        let _ = due.iter().try_for_each(|(due_at, bytes)| {
            thread::sleep(due_at.saturating_duration_since(Instant::now()));
            (&*to).write_all(&bytes)
        });
        let _ = to.shutdown(Shutdown::Both);
    });
}
