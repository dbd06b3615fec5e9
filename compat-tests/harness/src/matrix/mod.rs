//! Runs the cells of the compatibility matrix, for `cargo xtask compat` and for the subset in `tests/real/clients/matrix.rs`.

mod body;
mod driver;
pub mod probe;
mod routes;
pub mod tour;
