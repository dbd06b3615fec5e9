//! Kedge against real ZooKeeper, real Apache Kafka and real clients: the tests are in `tests/`.
//!
//! This library holds what judges them, tested by itself: the [`oracle`] says whether anything was lost, [`reports`] reads what
//! the clients say, [`report`] makes the document of a move under load, [`page`] takes the commands out of a page of `docs/`,
//! [`promises`] holds what is there against what users were promised, [`benchmark`] turns measurements into ratios,
//! [`matrix`] is what is recorded of compatibility, and [`chaos`] plans and judges runs with random faults.

pub mod benchmark;
pub mod chaos;
pub mod matrix;
pub mod oracle;
pub mod page;
pub mod promises;
pub mod report;
pub mod reports;
