//! Counts of requests and connections, for `/metrics`. The only part of it that is on a hot path.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use kedge_protocol::ApiKey;
use parking_lot::{Mutex, RwLock};

/// Bytes of a response, by their way to the socket.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SentBytes {
    /// From this process's memory.
    pub copied: u64,
    /// From the page cache, by `sendfile`: record batches.
    pub by_sendfile: u64,
}

/// Counts of one API.
#[derive(Debug, Default)]
pub struct RequestTimes {
    requests: AtomicU64,
    total_us: AtomicU64,
    max_us: AtomicU64,
    closed: AtomicU64,
    copied_bytes: AtomicU64,
    sendfile_bytes: AtomicU64,
}

impl RequestTimes {
    /// A request was answered; `total` runs from its last byte in to its response handed over for sending.
    pub fn answered(&self, total: Duration) {
        let total_us = u64::try_from(total.as_micros()).unwrap_or(u64::MAX);
        self.requests.fetch_add(1, Ordering::Relaxed);
        self.total_us.fetch_add(total_us, Ordering::Relaxed);
        self.max_us.fetch_max(total_us, Ordering::Relaxed);
    }

    /// A request ended its connection.
    pub fn closed(&self) {
        self.closed.fetch_add(1, Ordering::Relaxed);
    }

    /// A response is with the socket.
    pub fn sent(&self, bytes: SentBytes) {
        self.copied_bytes.fetch_add(bytes.copied, Ordering::Relaxed);
        self.sendfile_bytes.fetch_add(bytes.by_sendfile, Ordering::Relaxed);
    }
}

/// What was counted of one API since the start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RequestCounts {
    /// Requests answered.
    pub requests: u64,
    /// How long they took together.
    pub total: Duration,
    /// How long the longest took.
    pub max: Duration,
    /// Requests that ended their connection.
    pub closed: u64,
    /// Bytes of responses.
    pub sent: SentBytes,
}

/// Requests and connections of one process. Keys are APIs that are served, so their number is bounded.
#[derive(Debug, Default)]
pub struct RequestMetrics {
    apis: RwLock<BTreeMap<i16, Arc<RequestTimes>>>,
    not_served: AtomicU64,
    connections: Mutex<BTreeMap<Arc<str>, Arc<AtomicU64>>>,
    handshakes_failed: Mutex<BTreeMap<Arc<str>, u64>>,
}

/// A connection: counted as long as this is there.
#[derive(Debug)]
pub struct Connected(Arc<AtomicU64>);

impl Drop for Connected {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

impl RequestMetrics {
    /// The counts of an API. Hold on to it where requests are many.
    pub fn api(&self, key: ApiKey) -> Arc<RequestTimes> {
        if let Some(times) = self.apis.read().get(&key.0) {
            return times.clone();
        }
        self.apis.write().entry(key.0).or_default().clone()
    }

    /// An API, or a version of one, was asked for that the listener does not serve. One count for all: a peer could name
    /// any number of them.
    pub fn not_served(&self) {
        self.not_served.fetch_add(1, Ordering::Relaxed);
    }

    /// A connection came in by this listener.
    pub fn connected(&self, listener_name: &Arc<str>) -> Connected {
        let mut connections = self.connections.lock();
        let count = connections.entry(listener_name.clone()).or_default();
        count.fetch_add(1, Ordering::Relaxed);
        Connected(count.clone())
    }

    /// A client of this listener did not get as far as its first request.
    pub fn handshake_failed(&self, listener_name: &Arc<str>) {
        let mut failed = self.handshakes_failed.lock();
        *failed.entry(listener_name.clone()).or_default() += 1;
    }

    /// What was counted of each API.
    pub fn counts(&self) -> Vec<(ApiKey, RequestCounts)> {
        let load = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        let counts = |times: &RequestTimes| RequestCounts {
            requests: load(&times.requests),
            total: Duration::from_micros(load(&times.total_us)),
            max: Duration::from_micros(load(&times.max_us)),
            closed: load(&times.closed),
            sent: SentBytes { copied: load(&times.copied_bytes), by_sendfile: load(&times.sendfile_bytes) },
        };
        let apis = self.apis.read();
        apis.iter().map(|(key, times)| (ApiKey(*key), counts(times))).collect()
    }

    /// How often something was asked for that is not served.
    pub fn not_served_count(&self) -> u64 {
        self.not_served.load(Ordering::Relaxed)
    }

    /// Handshakes that failed, by listener.
    pub fn handshakes_failed(&self) -> Vec<(Arc<str>, u64)> {
        let failed = self.handshakes_failed.lock();
        failed.iter().map(|(name, count)| (name.clone(), *count)).collect()
    }

    /// Connections alive now, by listener.
    pub fn connections(&self) -> Vec<(Arc<str>, u64)> {
        let connections = self.connections.lock();
        connections.iter().map(|(name, count)| (name.clone(), count.load(Ordering::Relaxed))).collect()
    }
}
