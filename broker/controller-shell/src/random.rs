//! The random source of a real node's controller.

use kedge_controller::RandomSource;
use kedge_net::random::random_seed;

/// The random source of one controller.
pub type BoxedRandom = Box<dyn RandomSource + Send + Sync>;

/// Takes every number from the operating system. It has no state, so two controllers in one process cannot repeat each other's IDs.
#[derive(Clone, Copy, Debug, Default)]
pub struct OsRandom;

impl RandomSource for OsRandom {
    fn next_u64(&mut self) -> u64 {
        random_seed()
    }
}
