//! A model check of the migration: every interleaving of a small cluster within [`Bounds`], with the real driver and the brokers' real
//! state machine. `README.md`, beside this crate's `Cargo.toml`, says what is checked and what the model leaves out.
//!
//! Begin with `step.rs`, which says what can happen, and `properties.rs`, which says what must hold.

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
