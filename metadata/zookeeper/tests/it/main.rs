//! Integration tests of `kedge-zookeeper`.

mod active_controller_model;
mod apache_brokers_model;
mod load_model;
mod migration_model;
mod model;
mod model_suite;
mod plan;
mod security_model;
#[path = "../support/mod.rs"]
mod support;
mod undecodable_znodes;
mod znodes;
