//! A large cluster moves under load, there, back and there again (`common/large_walk.rs`); `long_large_move.rs` has a larger one, and a
//! stricter limit: it does not share the machine.

use std::time::Duration;

use kedge_harness::large_walk::large_walk;

#[test]
fn fifteen_hundred_topics_are_never_without_a_controller_for_long() {
    large_walk("large_move", 1_500, Duration::from_secs(15));
}
