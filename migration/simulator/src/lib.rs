//! The model check of the migration.

pub mod check;
mod findings;
pub mod model_check;

pub use kedge_metadata_store::planted::PlantedBug;
