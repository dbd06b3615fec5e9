//! Incidents that once cost records under default settings, each on ZooKeeper and on a quorum (`docs/durability.md`).

use std::{fs, path::PathBuf, sync::Arc};

use kedge_metadata_state::{BrokerId, TopicIdPartition, image::PartitionImage};
use kedge_metadata_store::planted::{PlantedBug, with_bug};
use kedge_protocol::batch::BatchBuilder;
use kedge_real_parts::file_faults::{copy_of, restore};

use super::{How, TIMEOUT, World, durability::PLACE, notice_panics, waits};
use crate::{
    load::{self, Topic},
    oracle::Checked,
    plan::{BROKERS, Event},
    site::BEGINNING_MS,
};

/// Longer than every timer of a broker or a controller that could end a wait: the longest, that of 0.2.0, was five minutes.
const OUTAGE_MS: u64 = 6 * 60_000;
/// Longer than a broker's session, and than the wait for running replicas.
const A_WHILE_MS: u64 = 5_000;

/// The brokers, by their part in an incident.
#[derive(Clone, Copy)]
struct Cast {
    leader: BrokerId,
    /// The follower that comes first in the assignment.
    second: BrokerId,
    third: BrokerId,
}

fn run(is_on_zookeeper: bool, min_insync_replicas: usize, case: impl Fn(&mut World, Cast) -> Checked) -> Checked {
    notice_panics();
    let mut world = World::new(0, How { is_on_zookeeper, has_any_file_fault: true, ..How::default() }, Arc::default());
    BROKERS.into_iter().for_each(|broker_id| world.free_disk(broker_id));
    BROKERS.into_iter().for_each(|broker_id| world.start(broker_id));
    let topic = Topic { name: PLACE.topic, partitions: 1, replicas: 3, min_insync_replicas, is_unclean: false };
    world.client("admin", |client, witness| async move { load::create(client, witness, &topic, None).await });
    let ended = world.run_until("no topic", World::is_replicated).and_then(|()| {
        let [leader, second, third] = world.partition().replicas[..] else { panic!("it has three replicas") };
        world.write(0..20)?;
        case(&mut world, Cast { leader, second, third })
    });
    ended.map_err(|problem| {
        format!("{}\nis_on_zookeeper={is_on_zookeeper}: {problem}", world.witness.take_trace().join("\n"))
    })
}

fn in_both_modes(min_insync_replicas: usize, case: impl Fn(&mut World, Cast) -> Checked) {
    for is_on_zookeeper in [false, true] {
        run(is_on_zookeeper, min_insync_replicas, &case).unwrap_or_else(|problem| panic!("{problem}"));
    }
}

fn fails_with(bug: PlantedBug, symptom: &str, case: impl Fn(&mut World, Cast) -> Checked) {
    for is_on_zookeeper in [false, true] {
        let problem = with_bug(Some(bug), || run(is_on_zookeeper, 1, &case)).expect_err("the bug has no effect");
        assert!(problem.lines().last().is_some_and(|line| line.contains(symptom)), "{problem}");
    }
}

impl World {
    fn partition(&self) -> PartitionImage {
        PartitionImage::clone(&self.image().topics.get(PLACE.topic).expect("it was created").partitions[&0])
    }

    /// Has one batch acknowledged for each number, which is also its offset.
    fn write(&mut self, numbers: std::ops::Range<i64>) -> Checked {
        self.client("producer", |mut client, witness| async move {
            for number in numbers {
                let mut batch = BatchBuilder::new(0);
                batch.append(BEGINNING_MS, None, Some(format!("record:{number:0100}").as_bytes()), &[]);
                let batch = batch.build();
                while load::send(&mut client, PLACE, None, -1, &batch).await.is_err() {
                    client.pause(100).await;
                }
                witness.check(|oracle| oracle.acknowledged(PLACE, number, &[format!("record:{number:0100}")]));
            }
            witness.ends();
        });
        self.run_until("the records are not acknowledged", |world| world.witness.is_idle())
    }

    /// A new consumer has to get exactly the records that were written.
    fn read_back(&mut self, end_offset: i64) -> Checked {
        self.client("reader", |client, witness| load::consume(client, witness, PLACE, "reader"));
        self.witness.ends();
        let has_read = |world: &World| world.witness.report(|oracle| oracle.position("reader", PLACE)) == end_offset;
        self.run_until("records are lost", has_read).map_err(|problem| problem.replace('\n', " "))
    }

    /// Stops these brokers in turn, each after the ISR has lost the one before.
    fn stop_in_turn(&mut self, brokers: &[BrokerId], is_clean: bool) -> Checked {
        brokers.iter().try_for_each(|broker_id| self.stop(*broker_id, is_clean).and_then(|()| self.run_for(A_WHILE_MS)))
    }

    fn start_in_turn(&mut self, brokers: &[BrokerId], pause_ms: u64) -> Checked {
        brokers.iter().try_for_each(|broker_id| {
            self.start(*broker_id);
            self.run_for(pause_ms)
        })
    }

    fn segment_files(&self, broker_id: BrokerId) -> Vec<PathBuf> {
        let files = copy_of(&self.log_dir(broker_id).join(PLACE.to_string())).into_keys();
        files.filter(|path| path.extension().is_some_and(|extension| extension == "log")).collect()
    }

    fn delete_records(&mut self, leader: BrokerId, offset: i64) -> Checked {
        let replicas = self.services(leader).expect("it runs").replicas.clone();
        let at = TopicIdPartition { topic_id: self.image().topics.by_name[PLACE.topic], partition_id: 0 };
        let witness = self.witness.clone();
        witness.begins();
        self.brokers[&leader].process.within(|| {
            tokio::spawn(async move {
                assert_eq!(replicas.delete_records(vec![(at, offset)], TIMEOUT).await, [Ok(offset)]);
                witness.ends();
            });
        });
        self.run_until("the records are not deleted", |world| world.witness.is_idle())
    }

    fn assert_all_start_at(&mut self, offset: i64) -> Checked {
        self.run_until("does not recover", World::is_replicated)?;
        self.run_for(A_WHILE_MS)?;
        assert_eq!(
            BROKERS.map(|broker_id| self.log(broker_id, PLACE).expect("it runs").log_start_offset()),
            [offset; 3]
        );
        Ok(())
    }
}

/// Only `third` has all records. The leader never returns.
fn lose_last_replica_for_good(world: &mut World, Cast { leader, second, third }: Cast, is_clean: bool) -> Checked {
    world.stop_in_turn(&[second], true)?;
    world.write(20..40)?;
    world.stop_in_turn(&[third], is_clean)?;
    world.stop_in_turn(&[leader], false)?;
    world.start_in_turn(&[second, third], A_WHILE_MS)
}

#[test]
fn a_former_member_of_the_isr_leads_if_the_last_one_never_returns() {
    in_both_modes(2, |world, cast| {
        lose_last_replica_for_good(world, cast, true)?;
        world.write(40..45)?;
        world.read_back(45)
    });
}

#[test]
fn two_former_members_that_have_crashed_compare_their_logs() {
    in_both_modes(2, |world, Cast { leader, second, third }| {
        // The leader drops both at once.
        for follower in [second, third] {
            world.inject(Event::FillDisk(follower, 0));
        }
        world.client("producer", |mut client, witness| async move {
            let mut batch = BatchBuilder::new(0);
            batch.append(BEGINNING_MS, None, Some(b"never committed"), &[]);
            load::send(&mut client, PLACE, None, 1, &batch.build()).await.expect("the leader takes it");
            witness.ends();
        });
        world.run_until("the ISR does not shrink", |world| world.isr_size() == 1)?;
        assert_eq!(world.partition().eligible_replicas(), [second, third]);
        world.stop_in_turn(&[second, third, leader], false)?;
        [second, third].into_iter().for_each(|follower| world.free_disk(follower));
        world.start_in_turn(&[second], A_WHILE_MS)?;
        assert_eq!(world.partition().leader, PartitionImage::NO_LEADER);
        world.start_in_turn(&[third], A_WHILE_MS)?;
        world.write(20..25)?;
        world.read_back(25)
    });
}

#[test]
fn an_unclean_election_takes_the_most_complete_running_replica() {
    for min_insync_replicas in [1, 2] {
        in_both_modes(min_insync_replicas, |world, cast @ Cast { second, .. }| {
            lose_last_replica_for_good(world, cast, false)?;
            assert_eq!(world.partition().leader, PartitionImage::NO_LEADER, "only a person gives up the last replica");
            world.client("operator", |client, witness| waits::elect_uncleanly(client, witness, second));
            world.read_back(40)
        });
    }
}

fn restored_disk(world: &mut World, Cast { leader, second, third }: Cast, pause_ms: u64) -> Checked {
    world.stop(leader, true)?;
    let copy = copy_of(&world.log_dir(leader));
    world.start(leader);
    world.run_until("does not rejoin", World::is_replicated)?;
    world.write(20..40)?;
    world.stop_in_turn(&[third, second, leader], true)?;
    restore(&world.log_dir(leader), &copy);
    world.start_in_turn(&[leader], A_WHILE_MS)?;
    // What it has found out has to outlast a crash.
    world.stop(leader, false)?;
    world.start_in_turn(&[leader], pause_ms)?;
    world.start_in_turn(&[second, third], 0)?;
    world.read_back(40)
}

#[test]
fn a_restored_disk_waits_for_the_other_replicas_however_long_that_takes() {
    in_both_modes(1, |world, cast| restored_disk(world, cast, OUTAGE_MS));
    in_both_modes(2, |world, cast| restored_disk(world, cast, A_WHILE_MS));
}

#[test]
fn a_restored_disk_that_is_trusted_loses_records() {
    fails_with(PlantedBug::OlderDiskIsTrusted, "records are lost", |world, cast| {
        restored_disk(world, cast, A_WHILE_MS)
    });
}

#[test]
fn an_empty_disk_erases_nothing_with_a_minimum_of_one() {
    for is_first in [false, true] {
        in_both_modes(1, |world, Cast { leader, second, third }| {
            world.stop_in_turn(&[third, second, leader], true)?;
            fs::remove_dir_all(world.log_dir(leader)).expect("it can be removed");
            world
                .start_in_turn(&if is_first { [leader, third, second] } else { [second, third, leader] }, A_WHILE_MS)?;
            world.read_back(20)
        });
    }
}

#[test]
fn the_last_replica_leads_alone_after_a_clean_stop_and_with_a_minimum_of_one_after_a_crash() {
    for (min_insync_replicas, is_clean) in [(1, false), (1, true), (2, true)] {
        in_both_modes(min_insync_replicas, |world, Cast { leader, second, third }| {
            world.stop_in_turn(&[third, second], true)?;
            world.stop_in_turn(&[leader], is_clean)?;
            world.start(leader);
            world.read_back(20)?;
            assert_eq!(
                world.partition().leader_recovery_state,
                kedge_metadata_state::image::LeaderRecoveryState::Recovered
            );
            Ok(())
        });
    }
}

#[test]
fn a_changed_log_start_does_not_spread() {
    in_both_modes(1, |world, Cast { leader, second, third }| {
        world.delete_records(leader, 1)?;
        world.stop_in_turn(&[third, second, leader], true)?;
        let path = world.log_dir(leader).join(kedge_log::checkpoint::LOG_START_OFFSET_CHECKPOINT);
        let text = fs::read_to_string(&path).expect("a checkpoint");
        assert!(text.contains("orders 0 1\n"), "{text}");
        fs::write(path, text.replace("orders 0 1\n", "orders 0 9\n")).expect("it can be written");
        world.start_in_turn(&[leader, second, third], 0)?;
        world.assert_all_start_at(1)
    });
}

#[test]
fn deleted_records_do_not_return_after_a_crash() {
    in_both_modes(1, |world, Cast { leader, .. }| {
        world.delete_records(leader, 15)?;
        BROKERS.into_iter().try_for_each(|broker_id| world.stop(broker_id, false))?;
        world.start_in_turn(&BROKERS, 0)?;
        world.assert_all_start_at(15)
    });
}

/// `harm` gets the leader's segment files while all brokers are stopped.
fn harmed_leader(world: &mut World, Cast { leader, second, third }: Cast, harm: fn(&[PathBuf])) -> Checked {
    world.write(20..40)?;
    world.stop_in_turn(&[third, second, leader], true)?;
    harm(&world.segment_files(leader));
    world.start_in_turn(&[leader, second, third], 0)?;
    world.read_back(40)?;
    world.assert_all_start_at(0)
}

fn change_a_value(segments: &[PathBuf]) {
    let mut bytes = fs::read(&segments[0]).expect("a segment");
    bytes[100] ^= 1;
    fs::write(&segments[0], bytes).expect("it can be written");
}

#[test]
fn no_consumer_gets_a_wrong_record_or_skips_one() {
    let harms: [fn(&[PathBuf]); 3] = [
        change_a_value,
        |segments| fs::remove_file(&segments[0]).expect("it can be removed"),
        |segments| fs::remove_file(&segments[1]).expect("it can be removed"),
    ];
    for harm in harms {
        in_both_modes(1, |world, cast| harmed_leader(world, cast, harm));
    }
}

#[test]
fn old_records_that_are_not_checked_reach_a_consumer() {
    fails_with(PlantedBug::OldRecordsAreNotChecked, "and holds", |world, cast| {
        harmed_leader(world, cast, change_a_value)
    });
}

#[test]
fn a_leader_with_a_full_disk_gives_way_only_to_a_replica_with_room() {
    in_both_modes(1, |world, Cast { leader, second, third }| {
        [leader, second].into_iter().for_each(|broker_id| world.inject(Event::FillDisk(broker_id, 15)));
        world.write(20..25)?;
        assert_eq!(world.partition().leader, third);
        world.read_back(25)
    });
}
