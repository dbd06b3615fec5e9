//! What runs the cells of the matrix: for `cargo xtask compat`, and for the slice of `tests/real/clients/matrix.rs`.

mod body;
mod driver;
pub mod probe;
pub mod tour;
