//! A TCP link on loopback that a test can cut while the processes at both ends live.

use std::{
    io,
    net::{Shutdown, TcpListener, TcpStream},
    sync::Arc,
    thread,
};

use kedge_real_parts::TestSite;
use parking_lot::Mutex;

/// Forwards connections from [`Self::address`] to one target.
pub struct Link {
    pub address: String,
    /// The open connections; none while the link is cut.
    open: Arc<Mutex<Option<Vec<Arc<TcpStream>>>>>,
}

impl Link {
    pub fn to(site: &TestSite, target: String) -> Link {
        let link = Link { address: format!("127.0.0.1:{}", site.next_port()), open: Arc::default() };
        link.heal();
        let listener = TcpListener::bind(&link.address).unwrap();
        let open = Arc::downgrade(&link.open);
        thread::spawn(move || {
            for client in listener.incoming().flatten().map(Arc::new) {
                let Some(open) = open.upgrade() else { return };
                if let Some(open) = open.lock().as_mut()
                    && let Ok(server) = TcpStream::connect(&target).map(Arc::new)
                {
                    forward(client.clone(), server.clone());
                    forward(server.clone(), client.clone());
                    open.extend([client, server]);
                }
            }
        });
        link
    }

    /// Closes every connection, and new ones at once.
    pub fn cut(&self) {
        for stream in self.open.lock().take().into_iter().flatten() {
            let _ = stream.shutdown(Shutdown::Both);
        }
    }

    pub fn heal(&self) {
        self.open.lock().get_or_insert_default();
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        self.cut();
        // Wakes the accepting thread after the last strong reference is gone, so that it frees the port.
        self.open = Arc::default();
        let _ = TcpStream::connect(&self.address);
    }
}

fn forward(from: Arc<TcpStream>, to: Arc<TcpStream>) {
    thread::spawn(move || {
        let _ = to.set_nodelay(true);
        let _ = io::copy(&mut &*from, &mut &*to);
        let _ = to.shutdown(Shutdown::Both);
    });
}
