//! What the operator is shown before an approval.

use std::collections::BTreeMap;

use kedge_metadata_state::BrokerId;
use kedge_plan::{
    operations::ClusterOperation,
    state::canary_totals,
    steps::StepName,
    world::{Failure, World as _},
};
use kedge_report::{format::span, view::wrapped};

use super::{Driver, commands, outage::trouble};
use crate::protocol::Task;

const WATCH: &str = "Compare its clients' errors and latency, its log and its metrics with those of the other nodes. docs/monitoring.md \
    lists the metrics.";

impl Driver<'_> {
    /// A part that cannot be read says so. The step has its own checks, and fails there.
    pub(super) fn evidence(&mut self, step: StepName) -> String {
        let mut parts = vec![self.programs(), self.canary_figures()];
        match step {
            StepName::OtherUpgrades
            | StepName::OtherBrokers
            | StepName::LastBroker
            | StepName::OtherNodes
            | StepName::OtherKafka4
            | StepName::PassiveVoters => parts.push(Ok(wrapped("watch    ", WATCH))),
            StepName::KraftBrokers | StepName::Finalize if self.procedure.has_apache_controllers() => {
                parts.push(self.compare_with_log(step == StepName::Finalize).map(|output| output.text() + "\n"));
            }
            StepName::KraftBrokers | StepName::Finalize => {
                parts.extend([self.time_in_state(), self.preview_of(ClusterOperation::Verify)])
            }
            StepName::UpgradeFeatures => parts.push(self.coming_features()),
            StepName::RaiseFeatures => parts.push(self.preview_of(ClusterOperation::PreviewRaiseFeatures)),
            StepName::CleanUp => parts.push(self.coming_clean_up()),
            _ => {}
        }
        parts
            .into_iter()
            .map(|part| part.unwrap_or_else(|failure| wrapped("unknown  ", &failure.to_string())))
            .collect()
    }

    fn programs(&mut self) -> Result<String, Failure> {
        let mut by_state: BTreeMap<String, Vec<BrokerId>> = BTreeMap::new();
        for (id, status) in self.inspect(&self.procedure.node_ids())? {
            let state =
                trouble(self.procedure, id, &status).unwrap_or_else(|| self.procedure.program(id, status.setup()));
            by_state.entry(state).or_default().push(id);
        }
        let line = |(state, ids): (String, Vec<BrokerId>)| {
            wrapped("running  ", &format!("{}: {state}", self.procedure.node_names(&ids)))
        };
        Ok(by_state.into_iter().map(line).collect())
    }

    fn canary_figures(&mut self) -> Result<String, Failure> {
        let mut totals = canary_totals(&self.journal()?);
        // The operator may have watched for hours, and that is not in the journal yet.
        self.canary.iter().for_each(|canary| totals.add(&canary.totals()));
        let problem =
            self.canary_problem().map(|problem| format!(" · cannot write now: {problem}")).unwrap_or_default();
        Ok(wrapped("canary   ", &(kedge_plan::run_report::canary_figures(&totals) + &problem)))
    }

    fn time_in_state(&mut self) -> Result<String, Failure> {
        let status = self.runtime.block_on(self.cluster.migration_status())?;
        Ok(wrapped("state    ", &format!("{} for {}", status.state, span(self.now_ms() - status.since_ms))))
    }

    /// The output of a command that changes nothing.
    fn preview_of(&mut self, operation: ClusterOperation) -> Result<String, Failure> {
        let words = commands::current(self.settings, self.procedure).of_cluster(operation).arguments();
        Ok(self.kedge(&words)?.text() + "\n")
    }

    fn coming_features(&mut self) -> Result<String, Failure> {
        let step = self.procedure.steps.iter().find(|step| step.name == StepName::UpgradeFeatures);
        let id = step.expect("it is being approved").nodes[0];
        let version = self.task(id, Task::ReadVersion)?;
        Ok(wrapped("features ", &format!("those of Apache Kafka {version}: {}", self.feature_levels(id)?)))
    }

    fn coming_clean_up(&mut self) -> Result<String, Failure> {
        let mut text =
            wrapped("files    ", "Each node gets files/server.properties and start.sh, which need no older file.");
        for (id, leftovers) in self.hosts.leftovers("")? {
            let needs = leftovers.needs_of_zookeeper.iter().map(|need| format!("{}: {need}", self.name_and_host(id)));
            text.extend(needs.map(|need| wrapped("unit     ", &need)));
        }
        Ok(text)
    }
}
