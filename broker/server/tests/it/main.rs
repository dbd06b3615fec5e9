//! Integration tests of `kedge-server`.

mod command_line;
mod process;
mod zookeeper_controller;
mod zookeeper_limits;
