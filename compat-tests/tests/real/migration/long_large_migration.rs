//! As `large_migration.rs`, with 15,000 partitions.

use std::time::Duration;

use super::large_migration::assert_never_long_without_a_controller;

#[test]
fn five_thousand_topics_are_never_without_a_controller_for_long() {
    assert_never_long_without_a_controller("long_large_migration", 5_000, Duration::from_secs(3));
}
