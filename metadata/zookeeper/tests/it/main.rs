//! Integration tests of `kedge-zookeeper`.

mod load_model;
mod model_suite;
mod move_model;
mod plan;
mod ruling_model;
mod security_model;
mod undecodable_znodes;
mod znodes;
