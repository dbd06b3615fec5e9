//! Tests of Kedge against real ZooKeeper, Apache Kafka and client libraries.
//!
//! The tests are in `tests/`, and `kedge_harness` starts their clusters. This library holds the code that evaluates their results, so that
//! it can have unit tests of its own. Start with [`oracle`]. `docs/HACKING.md` explains how to run the tests.
//!
//! - [`oracle`] checks that every acknowledged record was read once, in order, at its offset.
//! - [`reports`] parses the output of the test clients.
//! - [`report`] builds the JSON and HTML report of a migration under load.
//! - [`page`] extracts the commands and their expected output from a page in `docs/`.
//! - [`promises`] compares the current interface with `released/promises.txt`, the list of what users may rely on.
//! - [`benchmark`] turns measurements into ratios.
//! - [`matrix`] defines the compatibility matrix and its recorded results.
//! - [`chaos`] plans and checks runs with random faults.
//! - [`apache_tests`] judges the results of Apache Kafka's own tests.

pub mod apache_tests;
pub mod benchmark;
pub mod chaos;
pub mod matrix;
pub mod oracle;
pub mod page;
pub mod promises;
pub mod report;
pub mod reports;
