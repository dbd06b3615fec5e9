//! Runs that undo a finalized migration, into the former ZooKeeper or into an empty one.

use kedge_metadata_state::undo;

use super::*;

/// Steps between the finalization and the undo, in which the metadata changes and nodes fail.
const STEPS_WHILE_FINAL: usize = 60;

/// Runs a migration to its end without faults, and then an undo, a rollback and a second migration with the faults of
/// [`run_with_partitions`]. In odd seeds, ZooKeeper is replaced by an empty one before the undo.
pub fn run_with_undo(seed: u64, bug: Option<PlantedBug>) -> Result<Vec<String>, Box<Failure>> {
    let start = || Command::Start { without_brokers: BTreeSet::new() };
    let mut world = World::new(seed);
    world.goals = [start(), Command::Finalize].into();
    let result = with_bug(bug, || {
        world.run(|world| {
            world.run_until(|world| world.goals.is_empty())?;
            (0..STEPS_WHILE_FINAL).try_for_each(|_| world.step(true))?;
            if seed % 2 == 1 {
                world.replace_zookeeper();
            }
            let undo = Command::Undo { zookeeper_connect: "zookeeper".to_owned() };
            world.goals = [undo, Command::Rollback(RollbackCommand::default()), start(), Command::Finalize].into();
            world.disturb_with_partitions()
        })
    });
    result.map_err(|failure| Box::new(Failure { variable: Some("KEDGE_SIMULATOR_UNDO"), ..*failure }))
}

impl World {
    fn replace_zookeeper(&mut self) {
        self.note("ZooKeeper is replaced by an empty one");
        let mut deletions: Vec<Op> = self.zookeeper.tree().nodes().map(|(path, _)| Op::delete(path, None)).collect();
        deletions.reverse();
        self.zookeeper.outside_write(&deletions).expect("children come before their parents");
        self.highest_controller_epoch = 0;
        self.writers.retain(|epoch, _| matches!(epoch, check::Epoch::Quorum(_)));
        self.brokers.values_mut().for_each(Broker::lose_zookeeper);
    }

    /// A broker opens no session with a ZooKeeper that lacks its cluster.
    pub(super) fn has_cluster_id(&self) -> bool {
        self.seen().raw.contains(znodes::CLUSTER_ID)
    }

    /// The operator gives the command, and now and then thinks better of it.
    pub(super) fn operate_undo(&mut self, command: Command) {
        let command = match self.leader().driver.state() {
            DriverState::Final => command,
            DriverState::Undoing if self.random.one_in(6) => Command::CancelUndo,
            _ => return,
        };
        self.note(format!("ordered: {command:?}"));
        self.tell(self.log().leader, Event::Command { command_number: 1, command });
    }

    /// As the runtime does, a controller opens a new mirror when it learns of an undo.
    pub(super) fn follow_undo(&mut self, controller_id: BrokerId, event: &Event) {
        let (Event::Elected { loaded: Loaded { image, .. }, .. } | Event::Committed { image, .. }) = event else {
            return;
        };
        let has_undo = undo::facts(image).is_some();
        if !std::mem::replace(&mut self.controller(controller_id).has_undo, has_undo) && has_undo {
            self.controller(controller_id).mirror = self.new_mirror(controller_id);
        }
    }
}
