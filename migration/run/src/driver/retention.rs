//! Compares the retention with which a broker runs with that of the file with which it will start.
//!
//! The hosts compare files with each other. But the present file may have been edited since the broker has read it, and then only the
//! broker knows what it keeps.

use kedge_admin::retention::{self, Retention};
use kedge_metadata_state::BrokerId;
use kedge_plan::{
    state::{NodeStatus, Process},
    steps::Setup,
    world::{Failure, World as _},
};

use super::{Driver, commands, failed};
use crate::protocol::Task;

/// Older versions of Apache Kafka do not say where a value comes from.
const FIRST_RELEASE_WITH_SYNONYMS: (u8, u8) = (1, 1);

/// The value from the properties file, among the synonyms in the output of `kedge configs --describe --all`.
fn static_value(output: &str, key: &str) -> Option<String> {
    let (_, rest) = output.split_once(&format!("STATIC_BROKER_CONFIG:{key}="))?;
    let synonyms = rest.lines().next()?.trim_end_matches('}');
    let end = [", STATIC_BROKER_CONFIG:", ", DEFAULT_CONFIG:"].iter().filter_map(|next| synonyms.find(next)).min();
    Some(synonyms[..end.unwrap_or(synonyms.len())].to_owned())
}

impl Driver<'_> {
    /// Runs a task that writes or checks the file with which a node will start.
    pub(super) fn prepare_restart(&mut self, id: BrokerId, task: Task) -> Result<(), Failure> {
        let Some(next) = self.perform(id, task)?.retention else { return Ok(()) };
        let status = self.inspect(&[id])?[&id];
        self.check_running_retention(id, &status, &next)
    }

    /// Fails with [`Failure::NotYet`] if the broker does not tell. One that has got that file already was compared before.
    pub(super) fn check_running_retention(
        &mut self,
        id: BrokerId,
        status: &NodeStatus,
        next: &Retention,
    ) -> Result<(), Failure> {
        let node = &self.procedure.nodes[&id];
        let can_tell = node.is_broker()
            && node.apache_release.is_none_or(|release| release >= FIRST_RELEASE_WITH_SYNONYMS)
            && matches!(status.process, Process::Running(..));
        if self.settings.accepts_loss || status.is_restarting || status.setup() >= Setup::Migration || !can_tell {
            return Ok(());
        }
        let describe = commands::current(self.settings, self.procedure).describe_configs(Some(id)).words("--all");
        let (output, name) = (self.kedge(&describe.arguments())?, self.procedure.node_name(id));
        if output.code != Some(0) {
            return Err(Failure::NotYet(format!(
                "{name} does not report its retention, so that cannot be compared with its file. That needs DescribeConfigs on \
                 the cluster, and --accept-loss skips it.\n{}",
                output.text()
            )));
        }
        let running = Retention::of_values(|key| static_value(&output.stdout, key));
        match retention::losses(&running, next).as_slice() {
            [] => Ok(()),
            losses => Err(failed(format!(
                "The file of {name} has changed since its start. It would delete records that it keeps now, with {}. That cannot \
                 be undone. To allow it, pass --accept-loss.",
                losses.join(", and ")
            ))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_value_of_the_file_is_found_behind_a_dynamic_one() {
        let output = "  a=1 sensitive=false synonyms={DYNAMIC_BROKER_CONFIG:a=1, STATIC_BROKER_CONFIG:a=x, y, DEFAULT_CONFIG:a=z}\n  \
            b=2 sensitive=false synonyms={STATIC_BROKER_CONFIG:b=2}\n  c=3 sensitive=false synonyms={DEFAULT_CONFIG:c=3}";
        assert_eq!(
            ["a", "b", "c"].map(|key| static_value(output, key)),
            [Some("x, y".to_owned()), Some("2".to_owned()), None]
        );
    }
}
