//! Ends `adopt` and `cancel` at each of their crash points, and continues with either command. The real-process test
//! `every_step_survives_a_kill_and_a_power_loss` also drops unsynced data.

use std::{
    collections::BTreeMap,
    fs,
    os::unix::fs::MetadataExt as _,
    panic::{AssertUnwindSafe, catch_unwind},
    path::PathBuf,
};

use super::world::{Crash, World, execute};
use crate::journal::GUARD;

/// A command on broker 1, which must not be refused.
type Command = fn(&World);

fn adopt(world: &World) {
    assert!(world.adopt_alone(1, &execute()).unwrap().is_executed);
}

fn cancel(world: &World) {
    assert!(world.cancel(1, &[], &execute()).unwrap().is_executed);
}

/// Returns false if the command ended before it had passed that many crash points.
fn crashes(world: &World, command: Command, after: usize) -> bool {
    world.crash_after.set(Some(after));
    let outcome = catch_unwind(AssertUnwindSafe(|| command(world)));
    world.crash_after.set(None);
    outcome.is_err_and(|payload| payload.is::<Crash>() || std::panic::resume_unwind(payload))
}

/// A journal beside the original `meta.properties` has no effect.
fn effective_files(world: &World) -> BTreeMap<PathBuf, Vec<u8>> {
    world.log_files().into_iter().filter(|(path, _)| !path.ends_with(kedge_files::names::OFFLINE_JOURNAL)).collect()
}

/// The node is unchanged, complete, or unable to start; and the cluster stays locked unless it is unchanged.
fn assert_safe(world: &World, original: &BTreeMap<PathBuf, Vec<u8>>) {
    if effective_files(world) == *original {
        assert!(!world.new_file(1).exists());
        return;
    }
    assert!(world.is_locked());
    if fs::read_to_string(world.log_dirs(1)[0].join("meta.properties")).unwrap() != GUARD {
        world.assert_adopted(1);
    }
}

/// Runs `before`, ends `interrupted` at every crash point in turn, and then adopts or cancels.
fn interrupt_everywhere(before: &[Command], interrupted: Command) {
    for ends_adopted in [true, false] {
        let mut after = 0;
        loop {
            let world = World::new(&[1]);
            let original = effective_files(&world);
            before.iter().for_each(|command| command(&world));
            if !crashes(&world, interrupted, after) {
                break;
            }
            assert_safe(&world, &original);
            if ends_adopted {
                adopt(&world);
                world.assert_adopted(1);
                assert!(world.new_file(1).exists());
            }
            // Also after the second adopt, which must not have lost track of the first one's changes.
            cancel(&world);
            assert_eq!(effective_files(&world), original, "after crash point {after}");
            assert!(!world.is_locked() && !world.new_file(1).exists());
            after += 1;
        }
        assert!(after >= 10, "only {after} crash points were reached");
    }
}

#[test]
fn adopt_can_be_killed_anywhere() {
    interrupt_everywhere(&[], adopt);
}

#[test]
fn a_repeated_adopt_can_be_killed_anywhere() {
    interrupt_everywhere(&[adopt], adopt);
}

#[test]
fn cancel_can_be_killed_anywhere() {
    interrupt_everywhere(&[adopt], cancel);
}

#[test]
fn a_topic_id_that_a_power_loss_has_emptied_is_written_again() {
    let world = World::new(&[1]);
    let path = world.log_dirs(1)[0].join("old-0/partition.metadata");
    (0..).find(|after| crashes(&world, adopt, *after) && path.exists()).unwrap();
    fs::write(&path, "").unwrap();
    adopt(&world);
    world.assert_adopted(1);
}

/// On a full disk, nothing can be written until `cancel` has removed something.
#[test]
fn cancel_keeps_a_guard_that_is_there() {
    let world = World::new(&[1]);
    let topic_id = world.log_dirs(1)[0].join("old-0/partition.metadata");
    (0..).find(|after| crashes(&world, adopt, *after) && topic_id.exists()).unwrap();
    let guard = world.log_dirs(1)[0].join("meta.properties");
    let open_guard = fs::File::open(&guard).unwrap();
    (0..).find(|after| crashes(&world, cancel, *after) && !topic_id.exists()).unwrap();
    assert_eq!(fs::metadata(&guard).unwrap().ino(), open_guard.metadata().unwrap().ino());
}
