//! External writes to ZooKeeper in `dual`: they are found in time, recorded, overwritten and acknowledged.

use kedge_metadata_state::{Dialect, sidecar::ZnodeChange};

use super::*;
use crate::reconcile::tests::{config, image, partition, topic};

fn write(path: &str) -> ForeignWrite {
    ForeignWrite { path: path.to_owned(), change: ZnodeChange::Created, mzxid: Some(0x77), at: 5 }
}

/// The next full diff, on time.
fn pass_the_full_diff(fixture: &mut Fixture) {
    let due = fixture.driver.full_diff_at().expect("dual-write is running");
    assert_eq!(fixture.driver.wake_at(), Some(due));
    fixture.now = due;
    fixture.run_after(Event::Tick);
}

#[test]
fn an_unchanged_zookeeper_is_read_within_a_minute_and_the_lag_stays_known() {
    let mut fixture = Fixture::dual();
    let listed_at = fixture.driver.listed_at;
    assert!(fixture.driver.settings.full_diff_ms < 60_000);
    fixture.now = listed_at + fixture.driver.settings.full_diff_ms - 1;
    fixture.tell(Event::Tick);
    assert!(fixture.queue.is_empty());
    fixture.now += 1;
    fixture.tell(Event::Tick);
    assert!(matches!(fixture.queue.front(), Some((_, Work::Relist { .. }))), "{}", fixture.transcript);
    assert_eq!(fixture.driver.status().mirror_lag, Some(0), "a rollback that is requested now is not refused");
    fixture.run();
    assert_eq!(fixture.driver.listed_at, fixture.now);
    assert!(!fixture.transcript.contains("commit"), "{}", fixture.transcript);
}

#[test]
fn an_external_write_is_recorded_before_it_is_overwritten() {
    let mut fixture = Fixture::dual();
    let records = [topic("a", 1), partition(1, 0, 3, 5), config("a", "99")];
    fixture.zookeeper = image(Dialect::ZOOKEEPER, &records);
    fixture.foreign_writes = vec![write("/config/topics/a")];
    pass_the_full_diff(&mut fixture);
    fixture.assert_agreed();
    insta::assert_snapshot!(fixture.transcript, @"
    Tick -> Dual
        relist
    Listed -> Dual
        commit [Migration(generation 1, Dual)]
    Commit -> Dual
        apply Config(2 \"a\": retention.ms=10), ProducerIds(next 1000000)
    Applied -> Dual
    ");
    let writes = fixture.driver.status().foreign_writes;
    assert_eq!((writes.listed.as_slice(), writes.unacknowledged), (&[write("/config/topics/a")][..], 1));
    // It survives a failover, and blocks nothing.
    fixture.fail_over();
    assert_eq!(fixture.driver.status().foreign_writes.unacknowledged, 1);
    fixture.carry_out(Command::Acknowledge);
    fixture.command(Command::Acknowledge);
    assert_eq!(fixture.answers, ["done", "there are no external writes to acknowledge"]);
    let writes = fixture.driver.status().foreign_writes;
    assert_eq!((writes.unacknowledged, writes.total), (0, 1));
}

/// The commit of a state change must not overwrite a hold or an external write that was committed after it was prepared.
#[test]
fn a_change_of_state_keeps_what_became_a_fact_before_it() {
    let mut fixture = Fixture::dual();
    fixture.command_until(rollback(), DriverState::Proving);
    fixture.tell(Event::Command { command_number: 2, command: Command::Hold { reason: "wait".to_owned() } });
    fixture.foreign_writes.clear();
    // The proof is answered while the hold is being committed.
    let verify = fixture.queue.iter().position(|(_, work)| matches!(work, Work::Verify)).expect("proving");
    let (ticket, _) = fixture.queue.remove(verify).expect("there");
    fixture.run_after(Event::Reply { ticket, reply: Reply::Verified(Verdict::Equal, Vec::new()) });
    assert_eq!(fixture.driver.state(), DriverState::Prepared);
    assert_eq!(fixture.word(), "holding(wait)");
}

#[test]
fn a_topic_without_an_id_under_the_claim_gives_the_cluster_back() {
    let mut fixture = Fixture::elected();
    fixture.command_until(start(), DriverState::Seizing);
    fixture.findings.topics_without_id.push("old".to_owned());
    fixture.run();
    assert_eq!((fixture.driver.state(), fixture.controller.controller_id), (DriverState::Joining, Some(1)));
    assert_eq!(fixture.word(), "blocked(KM108)", "the next attempt waits for the id");
    // While staging it blocks under its own code.
    let mut fixture = Fixture::new();
    fixture.findings.topics_without_id.push("old".to_owned());
    fixture.elect();
    fixture.start();
    assert_eq!(fixture.word(), "blocked(KM108)");
}
