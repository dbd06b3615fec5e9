//! The sessions of the brokers in KRaft mode (Kafka's `BrokerHeartbeatManager`).
//!
//! This state is not persisted. A new active controller gives every broker a fresh session. Whether a broker is fenced
//! is in the image.

use std::collections::{BTreeMap, BTreeSet};

use kedge_metadata_state::{BrokerId, Image, MonotonicTime};

use crate::Settings;

/// The time of each registered broker's last heartbeat, and how much of the metadata log it had applied.
#[derive(Clone, Debug, PartialEq)]
pub struct Liveness {
    session_timeout_ms: i64,
    brokers: BTreeMap<BrokerId, Contact>,
    in_zookeeper: BTreeSet<BrokerId>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
struct Contact {
    last_contact: MonotonicTime,
    /// Offset of the last record the broker has applied; −1 before it said.
    metadata_offset: i64,
    /// Offset of its RegisterBrokerRecord: what it must have applied to be unfenced.
    register_record_offset: i64,
    /// Offset that every active broker must have applied before it may shut down; none unless it asked to.
    controlled_shutdown_offset: Option<i64>,
    /// Its next process has reported a clean shutdown of the registered one, so its logs are complete.
    has_stopped_cleanly: bool,
}

impl Liveness {
    /// The state of a new active controller. `last_offset` is the last offset of the metadata log. It stands in for the
    /// offsets of the registrations, which are not known, and cannot unfence a broker too early.
    pub fn activate(image: &Image, session_timeout_ms: i64, now: MonotonicTime, last_offset: i64) -> Liveness {
        let fresh = Contact {
            last_contact: now,
            metadata_offset: -1,
            register_record_offset: last_offset,
            controlled_shutdown_offset: None,
            has_stopped_cleanly: false,
        };
        let brokers = image.cluster.brokers.keys().map(|broker_id| (*broker_id, fresh)).collect();
        Liveness { session_timeout_ms, brokers, in_zookeeper: BTreeSet::new() }
    }

    /// Ends the session of the previous broker process on a combined node. Broker and controller are one process there,
    /// so a registration of another incarnation is certainly dead.
    pub fn without_former_self(mut self, image: &Image, settings: &Settings) -> Liveness {
        let registered = image.cluster.brokers.get(&settings.node_id).map(|broker| broker.incarnation_id);
        if settings.own_incarnation_id.is_some_and(|own| registered != Some(own))
            && let Some(contact) = self.brokers.get_mut(&settings.node_id)
        {
            contact.last_contact = MonotonicTime::LONG_AGO;
        }
        self
    }

    /// These brokers have a znode in the ZooKeeper that the quorum writes to. It matters only after an undo.
    pub fn set_in_zookeeper(&mut self, broker_ids: BTreeSet<BrokerId>) {
        self.in_zookeeper = broker_ids;
    }

    pub(crate) fn is_in_zookeeper(&self, broker_id: BrokerId) -> bool {
        self.in_zookeeper.contains(&broker_id)
    }

    /// A broker registered, its record being at this offset. A new incarnation starts from nothing; an amendment keeps
    /// what is known.
    pub(crate) fn registered(
        &mut self,
        broker_id: BrokerId,
        register_record_offset: i64,
        is_amendment: bool,
        now: MonotonicTime,
    ) {
        let before = self.brokers.get(&broker_id).filter(|_| is_amendment);
        let contact = Contact {
            last_contact: now,
            metadata_offset: before.map_or(-1, |contact| contact.metadata_offset),
            register_record_offset,
            controlled_shutdown_offset: before.and_then(|contact| contact.controlled_shutdown_offset),
            has_stopped_cleanly: false,
        };
        self.brokers.insert(broker_id, contact);
    }

    /// The registered process of a broker has ended with a clean shutdown.
    pub(crate) fn stopped_cleanly(&mut self, broker_id: BrokerId) {
        if let Some(contact) = self.brokers.get_mut(&broker_id) {
            contact.has_stopped_cleanly = true;
        }
    }

    /// A broker is not registered any more.
    pub(crate) fn unregistered(&mut self, broker_id: BrokerId) {
        self.brokers.remove(&broker_id);
    }

    /// Notes a heartbeat.
    pub(crate) fn touch(&mut self, broker_id: BrokerId, metadata_offset: i64, now: MonotonicTime) {
        if let Some(contact) = self.brokers.get_mut(&broker_id) {
            contact.last_contact = now;
            contact.metadata_offset = metadata_offset;
        }
    }

    /// Extends the sessions after the controller has waited for the metadata log, and so could take no heartbeat. If
    /// that took half a session or more, each broker whose session was valid at `from` has at least a third of one
    /// left, which is time for its next heartbeat.
    pub fn excuse_silence(&mut self, from: MonotonicTime, now: MonotonicTime) {
        let session_timeout_ms = self.session_timeout_ms;
        if now - from < session_timeout_ms / 2 {
            return;
        }
        for contact in self.brokers.values_mut() {
            if contact.last_contact + session_timeout_ms >= from {
                let excused = now - session_timeout_ms + session_timeout_ms / 3;
                contact.last_contact = contact.last_contact.max(excused);
            }
        }
    }

    /// A broker starts its controlled shutdown; the first offset given stands.
    pub(crate) fn begin_controlled_shutdown(&mut self, broker_id: BrokerId, offset: i64) {
        if let Some(contact) = self.brokers.get_mut(&broker_id) {
            contact.controlled_shutdown_offset.get_or_insert(offset);
        }
    }

    /// A broker is fenced; on its next heartbeat it may shut down at once.
    pub(crate) fn fenced(&mut self, broker_id: BrokerId) {
        if let Some(contact) = self.brokers.get_mut(&broker_id) {
            contact.controlled_shutdown_offset = None;
        }
    }

    pub(crate) fn controlled_shutdown_offset(&self, broker_id: BrokerId) -> Option<i64> {
        self.brokers.get(&broker_id)?.controlled_shutdown_offset
    }

    /// Offset of the broker's registration record; none if this active controller does not know the broker.
    pub fn register_record_offset(&self, broker_id: BrokerId) -> Option<i64> {
        Some(self.brokers.get(&broker_id)?.register_record_offset)
    }

    /// An unfenced broker within its session.
    pub fn has_valid_session(&self, image: &Image, broker_id: BrokerId, now: MonotonicTime) -> bool {
        let is_unfenced = image.cluster.brokers.get(&broker_id).is_some_and(|registration| !registration.fenced);
        is_unfenced && self.brokers.get(&broker_id).is_some_and(|contact| !self.is_expired(contact, now))
    }

    fn is_expired(&self, contact: &Contact, now: MonotonicTime) -> bool {
        contact.last_contact + self.session_timeout_ms < now
    }

    fn unfenced<'a>(&'a self, image: &'a Image) -> impl Iterator<Item = (BrokerId, &'a Contact)> {
        self.brokers.iter().filter_map(|(broker_id, contact)| {
            let registration = image.cluster.brokers.get(broker_id)?;
            (!registration.fenced).then_some((*broker_id, contact))
        })
    }

    /// The unfenced broker that was silent longest, if its session is over.
    pub fn stale_broker(&self, image: &Image, now: MonotonicTime) -> Option<BrokerId> {
        let (broker_id, contact) =
            self.unfenced(image).min_by_key(|(broker_id, contact)| fencing_order(*broker_id, contact))?;
        self.is_expired(contact, now).then_some(broker_id)
    }

    /// How far the slowest active broker has followed the metadata; `i64::MAX` if none is active.
    pub(crate) fn lowest_active_offset(&self, image: &Image) -> i64 {
        let active = self.unfenced(image).filter(|(_, contact)| contact.controlled_shutdown_offset.is_none());
        active.map(|(_, contact)| contact.metadata_offset).min().unwrap_or(i64::MAX)
    }
}

/// The order in which brokers with expired sessions are fenced, lowest first.
///
/// The broker that is fenced last stays in its ISRs, and is the one that can lead again. That should be the one that
/// was alive longest. After a controller failover all sessions end together, and it should then be one that has shut
/// down cleanly, because its logs are complete.
fn fencing_order(broker_id: BrokerId, contact: &Contact) -> (MonotonicTime, bool, BrokerId) {
    (contact.last_contact, contact.has_stopped_cleanly, broker_id)
}
