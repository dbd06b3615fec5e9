//! As `large_move.rs`, with 15,000 partitions.

use std::time::Duration;

use kedge_harness::large_walk::large_walk;

#[test]
fn five_thousand_topics_are_never_without_a_controller_for_long() {
    large_walk("long_large_move", 5_000, Duration::from_secs(3));
}
