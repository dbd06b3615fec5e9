//! A controller whose `zookeeper.connect` does not lead to its own cluster.

use super::*;
use crate::undo::ClusterIdZnode;

#[test]
fn no_state_claims_or_trusts_a_zookeeper_without_this_cluster() {
    let wrong = [(ClusterIdZnode::Other("x".to_owned()), "blocked(KM630)"), (ClusterIdZnode::Absent, "blocked(KM631)")];
    for (found, word) in wrong {
        for state in [DriverState::Seizing, DriverState::Dual, DriverState::Transferring] {
            let mut world = World::elected();
            world.command(start());
            if state == DriverState::Transferring {
                world.run();
                world.command(rollback());
            }
            world.work_until(state);
            world.cluster_id = found.clone();
            world.transcript.clear();
            world.fail_over();
            assert_eq!((world.driver.state(), world.word()), (state, word.to_owned()));
            for write in ["seize", "apply", "mark", "hand over", "initialize"] {
                assert!(!world.transcript.contains(write), "{}", world.transcript);
            }

            world.cluster_id = ClusterIdZnode::Own;
            world.run_after(Event::Tick);
            let end = if state == DriverState::Transferring { MigrationState::Prepared } else { MigrationState::Dual };
            assert_eq!(world.driver.status().word, end);
        }
    }
}
