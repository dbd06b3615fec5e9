//! A large cluster migrates under load, rolls back and migrates again (`kedge_harness::large_walk`). `long_large_move.rs` has a larger
//! cluster, and a stricter time limit because it does not share the machine with other tests.

use std::time::Duration;

use kedge_harness::large_walk::large_walk;

#[test]
fn fifteen_hundred_topics_are_never_without_a_controller_for_long() {
    large_walk("large_move", 1_500, Duration::from_secs(15));
}
