//! `--verify`: what became of the moves that a file asks for.

use std::{collections::BTreeMap, io::Write, time::Duration};

use kedge_protocol::ErrorCode;
use tokio::time::sleep;

use super::{
    ActionContext, Failure,
    cluster::{self, Lies, Reassignments, reassignments},
    plan::{Assignment, Replica, joined, names, replica_name},
    replicas,
};
use crate::exception;

/// A broker may hear of the end of a reassignment a little later than the controller tells it: how often it is asked again, and when.
const LOOKS: usize = 10;
const PAUSE: Duration = Duration::from_millis(100);

impl<O: Write> ActionContext<'_, O> {
    pub(super) async fn verify(&mut self) -> Result<(), Failure> {
        let plan = self.args.plan()?;
        let targets = plan.targets();
        let moving = reassignments(&mut self.client).await?;
        let mut topics: Vec<String> = targets.keys().map(|(topic, _)| topic.clone()).collect();
        topics.dedup();
        let mut present = self.present(&topics).await?;
        let mut resting = targets.clone();
        resting.retain(|partition, _| !moving.contains_key(partition));
        for _ in 0..LOOKS {
            if !resting.iter().any(|(partition, target)| is_behind(present.get(partition), target)) {
                break;
            }
            sleep(PAUSE).await;
            present = self.present(&topics).await?;
        }
        write!(self.out, "{}", partition_states(&targets, &moving, &present))?;
        let lies = cluster::log_dirs(&mut self.client, plan.log_dirs.keys()).await?;
        let (text, is_done) = replica_states(&plan.log_dirs, &lies);
        writeln!(self.out, "{text}")?;
        match moving.is_empty() && is_done && !self.args.preserve_throttles {
            true => self.clear_throttles(&targets).await,
            false => Ok(()),
        }
    }

    /// Where the topics' partitions are; one that is not there has none.
    async fn present(&mut self, topics: &[String]) -> Result<Assignment, Failure> {
        let mut present = Assignment::new();
        for topic in &self.client.metadata(Some(topics)).await?.topics {
            match ErrorCode(topic.error_code) {
                ErrorCode::NONE => present.extend(replicas(topic)),
                ErrorCode::UNKNOWN_TOPIC_OR_PARTITION => {}
                _ => return Err(exception(topic.error_code, None).into()),
            }
        }
        Ok(present)
    }
}

/// Whether a broker has not heard yet that a reassignment has ended: those that leave stand behind those that stay.
fn is_behind(present: Option<&Vec<i32>>, target: &[i32]) -> bool {
    present.is_some_and(|present| present.len() > target.len() && present.starts_with(target))
}

/// A line for each partition of the plan.
pub(super) fn partition_states(targets: &Assignment, moving: &Reassignments, present: &Assignment) -> String {
    let mut text = "Status of partition reassignment:\n".to_owned();
    for (partition, target) in targets {
        let name = names([partition]);
        let now = present.get(partition).map(Vec::as_slice).unwrap_or_default();
        text.push_str(&match () {
            () if moving.contains_key(partition) => {
                format!("Reassignment of partition {name} is still in progress.\n")
            }
            () if now == target => format!("Reassignment of partition {name} is completed.\n"),
            () => format!(
                "There is no active reassignment of partition {name}, but replica set is {} rather than {}.\n",
                joined(now),
                joined(target)
            ),
        });
    }
    text
}

/// A line for each replica that has a directory in the plan, and whether none of them is under way.
pub(super) fn replica_states(targets: &BTreeMap<Replica, String>, lies: &BTreeMap<Replica, Lies>) -> (String, bool) {
    let mut is_done = true;
    let line = |(replica, target): (&Replica, &String)| {
        let (name, (broker, partition)) = (replica_name(replica), replica);
        let partition = names([partition]);
        let (now, then) = lies.get(replica).map_or((None, None), |lies| (lies.now.as_ref(), lies.then.as_ref()));
        is_done &= now.is_some() && then.is_none();
        match (now, then) {
            (None, _) => format!(
                "Partition {partition} is not found in any live log dir on broker {broker}. There is likely an offline log \
                 directory on the broker."
            ),
            (Some(now), None) if now == target => format!("Reassignment of replica {name} completed successfully."),
            (Some(now), None) => {
                format!("Partition {partition} on broker {broker} is not being moved from log dir {now} to {target}.")
            }
            (Some(_), Some(then)) if then == target => {
                format!("Reassignment of replica {name} is still in progress.")
            }
            (Some(_), Some(then)) => format!(
                "Partition {partition} on broker {broker} is being moved to log dir {then} instead of {target}."
            ),
        }
    };
    let lines: Vec<String> = targets.iter().map(line).collect();
    (lines.join("\n"), is_done)
}
