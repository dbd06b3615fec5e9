//! Integration tests of `kedge-log`.

mod cleaner;
mod concurrent;
mod crash;
mod indexes;
mod manager;
mod rolls;
#[path = "../support/mod.rs"]
mod support;
mod work;
