//! The life of a broker as the controller sees it: registration and heartbeats in KRaft mode, and ephemeral znodes in
//! ZooKeeper mode.
//!
//! A broker is *fenced* (registered, but it may neither lead nor join an ISR), *unfenced*, or in *controlled shutdown*
//! (still serving, while its leaderships move to others). ZooKeeper mode has no fenced brokers: one that is gone is
//! unregistered.
//!
//! # Guarantee
//!
//! A broker's place in an ISR was earned by one process, whose unsynced records may have died with it. A new process
//! therefore inherits that place only if it is the last member, and the [invariant of the ISR](crate::election)
//! survives a restart of any other member. In KRaft mode, [`register_broker`] removes a new incarnation from its ISRs.
//! In ZooKeeper mode, [`broker_up`] does the same when the czxid of the broker's znode has risen.
//!
//! # What the order protects
//!
//! The controller can fail after any prefix of a decision's units, so the changes of the partitions come first, and the
//! record that fences, unregisters or registers the broker comes last. If the new registration came first and the rest
//! were lost, the broker's retry would count as an amendment by the same incarnation. It would keep its ISRs, and could
//! be elected ahead of a replica that has lost nothing. If the fencing came first, the next controller would find a
//! fenced leader, whose session it does not watch, and would not replace it.
//!
//! Brokers whose sessions have ended are fenced one at a time, each on the image that the previous one has left
//! ([`fence_one_stale_broker`]). Computed on one image, two such decisions would each elect the other dead broker. The
//! order also decides which broker remains as the last member of an ISR (`fencing_order` in `liveness.rs`).
//!
//! Taking a live broker for dead costs no committed record. It is removed like any other, and the leader epoch fences
//! whatever it still does. That is why a timeout, or a refused connection ([`process_ended`]), is evidence enough.
//!
//! # What is not guaranteed
//!
//! A ZooKeeper controller that is elected after a broker's restart cannot notice that restart. The broker covers that
//! case, by waiting for its removal before it registers (`docs/decisions/durability.md#a-new-process-inherits-no-role`, and
//! the planted bug `RestartGoesUnnoticed`). The last member of an ISR is elected again whatever it has lost, which is
//! the case for [`crate::log_comparison`].

mod ended;
mod ephemeral;
mod heartbeat;
mod registration;

pub use ended::{PresumedDead, process_ended};
pub use ephemeral::{ShutdownReply, broker_down, broker_up, controlled_shutdown};
pub use heartbeat::{HeartbeatReply, HeartbeatRequest, fence_one_stale_broker, heartbeat, late_heartbeat};
pub use registration::{RegisterBrokerRequest, register_broker, unregister_broker};

use kedge_metadata_state::{
    Image,
    image::BrokerRegistration,
    records::{BrokerRegistrationChangeRecord, UnregisterBrokerRecord},
};

use crate::{DecisionUnit, Settings, Subject, election::leave_isrs};

/// The values of BrokerRegistrationChangeRecord's fields `Fenced` and `InControlledShutdown`.
const FENCE: i8 = 1;
const UNFENCE: i8 = -1;
const ENTER_CONTROLLED_SHUTDOWN: i8 = 1;

fn registration_unit(registration: &BrokerRegistration) -> DecisionUnit {
    DecisionUnit::new(Subject::Broker(registration.broker_id), [registration.to_record()])
}

/// A change of a registration that keeps everything else.
fn registration_change(registration: &BrokerRegistration) -> BrokerRegistrationChangeRecord {
    BrokerRegistrationChangeRecord {
        broker_id: registration.broker_id,
        broker_epoch: registration.broker_epoch,
        ..BrokerRegistrationChangeRecord::default()
    }
}

fn registration_change_unit(record: BrokerRegistrationChangeRecord) -> DecisionUnit {
    DecisionUnit::new(Subject::Broker(record.broker_id), [record])
}

/// Fences a broker. It leaves its ISRs first, so that no prefix of the units leaves a fenced broker leading.
fn fence(image: &Image, settings: &Settings, registration: &BrokerRegistration) -> Vec<DecisionUnit> {
    let mut units = leave_isrs(image, settings, registration.broker_id);
    let change = BrokerRegistrationChangeRecord { fenced: FENCE, ..registration_change(registration) };
    units.push(registration_change_unit(change));
    units
}

/// Unregisters a broker, in the same order as [`fence`].
fn unregister(image: &Image, settings: &Settings, registration: &BrokerRegistration) -> Vec<DecisionUnit> {
    let mut units = leave_isrs(image, settings, registration.broker_id);
    let record = UnregisterBrokerRecord { broker_id: registration.broker_id, broker_epoch: registration.broker_epoch };
    units.push(DecisionUnit::new(Subject::Broker(registration.broker_id), [record]));
    units
}
