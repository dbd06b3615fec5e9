//! Brokers that exit by themselves are started again, as a service manager does. What they exit for and what they recover is checked.

use std::time::Duration;

use kedge_metadata_state::BrokerId;

use super::World;
use crate::{
    broker::Exit,
    failing_disk::FileError,
    load::places,
    oracle::Checked,
    plan::{BROKERS, Event},
};

const RESTART_DELAY: Duration = Duration::from_millis(200);

impl World {
    pub(super) fn supervise(&mut self) -> Checked {
        for broker_id in BROKERS {
            if self.restarts.get(&broker_id).is_some_and(|due| *due <= self.now) {
                self.start(broker_id);
            }
            self.check_recovered(broker_id)?;
            self.remember_logs(broker_id);
            if let Some(exit) = self.exit_of(broker_id) {
                self.check_exit(broker_id, &exit)?;
                self.witness.tell(format_args!("broker {broker_id} exits: {}", exit.name()));
                self.inject(Event::Crash(broker_id));
                self.restarts.insert(broker_id, self.now + RESTART_DELAY);
            }
        }
        Ok(())
    }

    /// Stops a broker, cleanly or by a crash, and leaves it down.
    pub(super) fn stop(&mut self, broker_id: BrokerId, is_clean: bool) -> Checked {
        self.witness.tell(format_args!("broker {broker_id} is stopped; is_clean={is_clean}"));
        self.inject(if is_clean { Event::Restart(broker_id) } else { Event::Crash(broker_id) });
        let deadline = self.now + super::TIMEOUT;
        while self.brokers.contains_key(&broker_id) {
            self.step()?;
            if self.now > deadline {
                return Err(format!("broker {broker_id} does not stop: {}", self.describe()));
            }
        }
        self.restarts.remove(&broker_id);
        // Its files may be changed now.
        self.committed.remove(&broker_id);
        Ok(())
    }

    pub(super) fn are_all_serving(&self) -> bool {
        BROKERS.iter().all(|broker_id| self.brokers.get(broker_id).is_some_and(|node| node.status.is_serving()))
    }

    fn exit_of(&self, broker_id: BrokerId) -> Option<Exit> {
        let status = &self.brokers.get(&broker_id)?.status;
        // A broker on a quorum is put together by the simulator, without the code that ends the process.
        let has_lost_storage = || {
            let services = status.services().filter(|_| self.how.has_file_faults && !self.how.is_on_zookeeper);
            services.is_some_and(|services| services.replicas.logs().online_directories().is_empty())
        };
        status.exited().or_else(|| has_lost_storage().then_some(Exit::StorageLost))
    }

    /// Only a failed file operation is a reason. A running broker outlives a lack of descriptors.
    fn check_exit(&self, broker_id: BrokerId, exit: &Exit) -> Checked {
        let errors = self.site.disks[&broker_id].take_errors();
        match exit {
            Exit::StartFailed(problem) if errors.is_empty() && self.may_refuse != Some(broker_id) => {
                Err(format!("broker {broker_id} does not start: {problem}"))
            }
            Exit::StorageLost if errors.iter().all(|error| *error == FileError::Emfile) => {
                Err(format!("broker {broker_id} takes a healthy log directory offline"))
            }
            _ => Ok(()),
        }
    }

    /// A failed directory takes its logs out of the broker's sight, but their records stay on the disk.
    fn remember_logs(&mut self, broker_id: BrokerId) {
        for place in places(true).filter(|_| self.how.has_file_faults) {
            if let (Some(log), Some(node)) = (self.log(broker_id, place), self.brokers.get_mut(&broker_id)) {
                node.logs.insert(place, log);
            }
        }
    }

    /// Notes what [`World::check_recovered`] expects of the next process.
    pub(super) fn remember_committed(&mut self, broker_id: BrokerId) {
        // A reassignment may take the replica away meanwhile.
        for place in places(false).filter(|_| !self.how.has_moves) {
            if let Some(log) = self.last_log(broker_id, place) {
                self.committed.entry(broker_id).or_default().insert(place, log.high_watermark());
            }
        }
    }

    /// Without a power loss, recovery keeps every committed record. Otherwise replication would hide the loss unless this is the
    /// last replica.
    fn check_recovered(&mut self, broker_id: BrokerId) -> Checked {
        if self.services(broker_id).is_none() {
            return Ok(());
        }
        for (place, high_watermark) in self.committed.remove(&broker_id).unwrap_or_default() {
            let end = self.end(broker_id, place);
            if end < high_watermark {
                return Err(format!(
                    "broker {broker_id} had {place} up to {high_watermark} and recovers it up to {end}"
                ));
            }
        }
        Ok(())
    }
}
