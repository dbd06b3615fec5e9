//! Counts the connections of a listener.

use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::AtomicU64},
};

use kedge_metrics::{CLIENTS_MAX, Meter, Sensor};
use parking_lot::Mutex;

/// The name and version from a client's ApiVersions request, separated by a space. None if it has not sent them.
type Software = Option<Arc<str>>;

/// Kafka's `socket-server-metrics` of one listener.
#[derive(Debug, Default)]
pub struct ListenerMetrics {
    /// Accepted connections.
    pub created: Sensor,
    /// Ended connections.
    pub closed: Sensor,
    /// Connections that became ready for requests. As in Kafka, that includes those of a plaintext listener.
    pub authenticated: Sensor,
    /// Connections that TLS or SASL has rejected.
    pub rejected: Sensor,
    /// Rejected connections, and those that the client closed during the TLS handshake.
    pub handshakes_failed: AtomicU64,
    /// Nanoseconds in which the listener did not accept connections.
    pub blocked_ns: Meter,
    open: Mutex<BTreeMap<Software, u64>>,
}

impl ListenerMetrics {
    /// Counts a connection until the result is dropped.
    pub(crate) fn connected(self: &Arc<Self>) -> Connected {
        self.created.record(1.0);
        *self.open.lock().entry(None).or_default() += 1;
        Connected { listener: self.clone(), software: None }
    }

    /// The open connections, by the name and version of the client's software.
    pub fn open(&self) -> BTreeMap<(String, String), u64> {
        let mut counts = BTreeMap::new();
        for (software, count) in self.open.lock().iter() {
            let (name, version) = software_name_and_version(software.as_deref());
            *counts.entry((name.to_owned(), version.to_owned())).or_default() += count;
        }
        counts
    }
}

/// Splits a client's software, with Kafka's words for one that is not known.
pub(crate) fn software_name_and_version(software: Option<&str>) -> (&str, &str) {
    software.and_then(|software| software.split_once(' ')).unwrap_or(("unknown", "unknown"))
}

/// An open connection.
#[derive(Debug)]
pub(crate) struct Connected {
    pub(crate) listener: Arc<ListenerMetrics>,
    software: Software,
}

impl Connected {
    /// Counts the connection under this software. Beyond [`CLIENTS_MAX`] different ones, it counts as unknown.
    pub(crate) fn set_software(&mut self, software: Software) {
        let mut open = self.listener.open.lock();
        remove_one(&mut open, &self.software);
        self.software = if open.len() < CLIENTS_MAX || open.contains_key(&software) { software } else { None };
        *open.entry(self.software.clone()).or_default() += 1;
    }
}

impl Drop for Connected {
    fn drop(&mut self) {
        self.listener.closed.record(1.0);
        remove_one(&mut self.listener.open.lock(), &self.software);
    }
}

fn remove_one(open: &mut BTreeMap<Software, u64>, software: &Software) {
    match open.get_mut(software) {
        Some(count) if *count > 1 => *count -= 1,
        _ => drop(open.remove(software)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_connection_counts_once_under_a_bounded_number_of_names() {
        let listener = Arc::<ListenerMetrics>::default();
        let mut connections: Vec<_> = (0..3 * CLIENTS_MAX).map(|_| listener.connected()).collect();
        for (number, connection) in connections.iter_mut().enumerate() {
            connection.set_software(Some("unknown unknown".into()));
            connection.set_software(Some(format!("client {number}").into()));
        }
        assert_eq!(listener.open().len(), CLIENTS_MAX);
        assert_eq!(listener.open().values().sum::<u64>(), 3 * CLIENTS_MAX as u64);
        connections.clear();
        assert!(listener.open().is_empty());
    }
}
