//! What a run asks the cluster before it upgrades a broker to Apache Kafka 3.9. The plan may be older than the cluster's settings.

use kedge_metadata_state::BrokerId;
use kedge_migration::{apache_brokers::PROTOCOL, node_api::ProblemView};
use kedge_plan::{
    next::Observation,
    state::{NodeStatus, Process, Progress},
    steps::{Setup, StepName},
    upgrade::{self, zookeeper_problems},
    world::Failure,
};
use kedge_report::view;

use super::{Driver, failed};

impl Driver<'_> {
    /// Does nothing once the first broker runs the new version.
    pub(super) fn check_before_upgrade(&mut self, observed: &Observation<'_>) -> Result<(), Failure> {
        let first = self.procedure.steps.iter().find(|step| step.name == StepName::FirstUpgrade);
        let Some(first) = first.filter(|step| observed.progress(step) == Progress::NotBegun) else { return Ok(()) };
        let versions = self.runtime.block_on(self.cluster.zookeeper_versions());
        for problem in zookeeper_problems(&versions).iter().map(ProblemView::from) {
            match problem.is_blocking {
                true => return Err(failed(view::problem(&problem))),
                false => self.warn("ZooKeeper", view::problem(&problem)),
            }
        }
        first.nodes.iter().try_for_each(|id| self.check_upgrade_settings(*id, &observed.nodes[id]))
    }

    /// The plan's lines come last in the new file, so they would override what the operator has changed since. With a lower protocol
    /// version than the running one, the broker would undo an upgrade. With none or a higher one, it could not go back.
    pub(super) fn check_upgrade_settings(&mut self, id: BrokerId, status: &NodeStatus) -> Result<(), Failure> {
        if !matches!(status.process, Process::Running(Setup::Original, _)) {
            return Ok(());
        }
        let (release, settings) = self.runtime.block_on(self.cluster.apache_settings(id))?;
        let node = &self.procedure.nodes[&id];
        if node.apache_release != Some((release.0, release.1)) {
            let name = self.procedure.node_name(id);
            return Err(failed(format!(
                "This plan is out of date: {name} now runs Apache Kafka {release}. Write it again."
            )));
        }
        let (needed, planned) = (upgrade::additions(release, &settings), &node.upgrade_lines);
        let in_file = self.hosts.assignments()[&id].upgrade_settings.get(PROTOCOL);
        let changed =
            needed.keys().chain(planned.keys()).map(String::as_str).find(|key| needed.get(*key) != planned.get(*key));
        match changed.or((in_file != needed.get(PROTOCOL)).then_some(PROTOCOL)) {
            None => Ok(()),
            Some(key) => Err(failed(format!(
                "The plan's {key} does not fit the settings with which {} runs. Write the plan again. If a broker has been \
                 upgraded, go back first.",
                self.procedure.node_name(id)
            ))),
        }
    }
}
