//! A controller whose `zookeeper.connect` does not lead to its own cluster.

use super::*;
use crate::undo::ClusterIdZnode;

#[test]
fn no_state_claims_or_trusts_a_zookeeper_without_this_cluster() {
    let wrong = [(ClusterIdZnode::Other("x".to_owned()), "blocked(KM630)"), (ClusterIdZnode::Absent, "blocked(KM631)")];
    for (found, word) in wrong {
        for state in [DriverState::Seizing, DriverState::Dual, DriverState::Transferring] {
            let mut fixture = Fixture::elected();
            fixture.command(start());
            if state == DriverState::Transferring {
                fixture.run();
                fixture.command(rollback());
            }
            fixture.work_until(state);
            fixture.cluster_id = found.clone();
            fixture.transcript.clear();
            fixture.fail_over();
            assert_eq!((fixture.driver.state(), fixture.word()), (state, word.to_owned()));
            for write in ["seize", "apply", "mark", "hand over", "initialize"] {
                assert!(!fixture.transcript.contains(write), "{}", fixture.transcript);
            }

            fixture.cluster_id = ClusterIdZnode::Own;
            fixture.run_after(Event::Tick);
            let end = if state == DriverState::Transferring { MigrationState::Prepared } else { MigrationState::Dual };
            assert_eq!(fixture.driver.status().word, end);
        }
    }
}
