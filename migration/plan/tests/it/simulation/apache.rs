//! Apache Kafka's own controllers. They copy and finalize without being told.

use std::collections::BTreeSet;

use kedge_plan::{
    operations::{ApacheOperation, HostOperation},
    steps::{Phase, Setup},
    world::Failure,
};

use super::Simulation;

#[derive(Clone, Default)]
pub(crate) struct ApacheQuorum {
    pub(super) with_file: BTreeSet<i32>,
    formatted: BTreeSet<i32>,
    /// The controllers that have run since they were formatted.
    with_log: BTreeSet<i32>,
    /// A registration stays in the log when its broker leaves migration mode.
    registered: BTreeSet<i32>,
    /// A process registers only once, even if the next quorum has another log.
    registered_pids: BTreeSet<u32>,
    pub differs: bool,
    /// No broker gets in sync while the quorum holds ZooKeeper.
    pub hangs: bool,
}

impl ApacheQuorum {
    pub(crate) fn has_logs(&self) -> bool {
        !self.with_log.is_empty()
    }
}

impl Simulation<'_> {
    fn brokers(&self) -> Vec<i32> {
        self.hosts.keys().copied().filter(|id| !self.voters().contains(id)).collect()
    }

    fn running_voters(&self) -> Vec<i32> {
        self.voters().into_iter().filter(|id| self.hosts[id].process.is_some()).collect()
    }

    /// Whether a broker can catch up.
    pub(super) fn has_controller(&self) -> bool {
        !self.procedure.has_apache_controllers()
            || self.phase == Phase::ZooKeeper
            || (self.running_voters().len() > 1 && !self.apache.hangs)
    }

    pub(super) fn may_run_with_apache_controllers(&self, id: i32, setup: Setup) -> bool {
        let all_have = |ids: Vec<i32>, least| ids.iter().all(|id| self.hosts[id].configured >= least);
        match (setup, self.voters().contains(&id)) {
            (Setup::Original, true) => self.hosts.values().all(|host| host.configured <= Setup::Migration),
            (Setup::Migration, true) => {
                self.apache.formatted.contains(&id)
                    && (self.phase == Phase::ZooKeeper || self.apache.with_log.len() > 1)
            }
            (Setup::Apache3, true) => all_have(self.brokers(), Setup::Apache3),
            (Setup::Apache3, false) => self.phase >= Phase::Dual,
            (Setup::Apache4, _) => self.phase == Phase::Final && all_have(self.voters(), Setup::Apache3),
            (Setup::Migration, false) => self.phase <= Phase::Dual,
            _ => self.may_run(id, setup, kedge_plan::routes::Route::Apache),
        }
    }

    /// What follows from the start of a node.
    pub(super) fn advance_apache_quorum(&mut self) {
        let voters = self.running_voters();
        self.apache.with_log.extend(&voters);
        if voters.len() < 2 {
            return;
        }
        let migrating: Vec<i32> = self.brokers().into_iter().filter(|id| self.runs(*id, Setup::Migration)).collect();
        for id in migrating {
            if self.apache.registered_pids.insert(self.hosts[&id].process.unwrap().pid) {
                self.apache.registered.insert(id);
            }
        }
        if self.phase == Phase::ZooKeeper && self.apache.registered.len() == self.brokers().len() {
            let is_ready = |id: &i32| self.hosts[id].configured == Setup::Migration;
            assert!(self.brokers().iter().all(is_ready), "the copy begins without a broker");
            (self.phase, self.active) = (Phase::Dual, voters[0]);
        }
        if voters.iter().any(|id| self.runs(*id, Setup::Apache3)) {
            assert!(self.phase == Phase::Final || !self.apache.differs);
            self.phase = Phase::Final;
        }
    }

    pub(super) fn apply_to_controller(&mut self, id: i32, operation: HostOperation) {
        assert!(self.running_voters().is_empty());
        if operation == HostOperation::Format {
            self.apache.formatted.insert(id);
        } else if self.phase == Phase::ZooKeeper {
            self.set_log_aside(id);
        }
    }

    fn set_log_aside(&mut self, id: i32) {
        self.apache.formatted.remove(&id);
        self.apache.with_log.remove(&id);
        if !self.apache.has_logs() {
            self.apache.registered.clear();
        }
    }

    pub(super) fn execute_with_apache_quorum(&mut self, operation: ApacheOperation) -> Result<(), Failure> {
        let needs_stop = matches!(operation, ApacheOperation::PreviewRelease | ApacheOperation::Release);
        assert_eq!(self.running_voters().is_empty(), needs_stop, "{operation:?}");
        assert!(self.voters().iter().all(|id| self.apache.with_file.contains(id)), "a controller has no file");
        self.pass_moment()?;
        match self.phase {
            Phase::ZooKeeper if !needs_stop => return Err(Failure::NotYet("not copied".to_owned())),
            Phase::Dual if self.apache.differs => return Err(Failure::Failed("ZooKeeper differs".to_owned())),
            _ => {}
        }
        if operation == ApacheOperation::Release {
            assert!(self.phase <= Phase::Dual && self.hosts.values().all(|host| host.configured <= Setup::Migration));
            self.change(|it| (it.phase, it.active) = (Phase::ZooKeeper, 1))?;
            self.voters().into_iter().try_for_each(|id| self.change(|it| it.set_log_aside(id)))?;
        }
        Ok(())
    }
}
