//! A model check of the migration: every interleaving of a small cluster within [`Bounds`].
//!
//! It runs the real driver, the real boot and switch rules, the brokers' real state machine, and the controller's real decisions on
//! registrations and ISRs. The quorum, ZooKeeper and the code that connects these parts are models. `properties.rs` says what is
//! checked, and `step.rs` what can happen.
//!
//! The model leaves these things out:
//!
//! - Durations. Timers fire in any order. A broker's grace period and the driver's limit on retries never run out.
//! - The cluster has one partition, with a replica on every broker. A replica that left the ISR does not rejoin it.
//! - A work of the driver takes effect and is answered in one step, unless a fault intervenes.
//! - The active controller sees every change of a broker's status at once. A broker that has roles gets new metadata at once,
//!   unless it comes with a change of the migration state.
//! - Nobody else writes to ZooKeeper, and no session of a running broker expires.
//!
//! The search is not Stateright's, because that has no property of the form "stays reachable", and its `eventually` is only
//! correct on graphs without cycles.

mod bounds;
mod broker;
mod controller;
mod findings;
mod intern;
pub mod invariants;
mod metadata;
mod properties;
mod quorum;
mod search;
mod state;
mod step;
mod trace;
mod zookeeper;

use kedge_metadata_state::{Dialect, Image};
pub use kedge_metadata_store::planted::PlantedBug;
use kedge_metadata_store::planted::with_bug;

pub use bounds::Bounds;
pub use properties::{Goal, Violation};
pub use search::{Failure, Summary};

/// Explores everything within the bounds, in code that has this bug if one is named.
pub fn check(bounds: Bounds, bug: Option<PlantedBug>) -> Result<Summary, Failure> {
    with_bug(bug, || search::explore(&Model::new(bounds)))
}

/// The bounds, and the caches of one search. Production code is slow in a debug build, so it runs once for each distinct input.
struct Model {
    bounds: Bounds,
    images: intern::Interner<Image>,
    /// What a broker has that boots on ZooKeeper.
    empty_image: intern::Interned<Image>,
    rollback_images: intern::Memo<broker::Process, intern::Interned<Image>>,
    metadata: metadata::Cache,
    controllers: controller::Cache,
    zookeeper: zookeeper::Cache,
    properties: properties::Cache,
}

impl Model {
    fn new(bounds: Bounds) -> Model {
        let images = intern::Interner::default();
        Model {
            bounds,
            empty_image: images.intern(Image::empty(Dialect::ZOOKEEPER)),
            images,
            rollback_images: Default::default(),
            metadata: Default::default(),
            controllers: Default::default(),
            zookeeper: Default::default(),
            properties: Default::default(),
        }
    }
}
