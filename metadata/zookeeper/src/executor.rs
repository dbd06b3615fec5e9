//! Executes a plan of multis under its fences, and updates the shadow with what was applied.
//!
//! The fencing checks are the first operations of *every* multi (`fenced`), so ZooKeeper evaluates them atomically with
//! the writes. A single check before the plan would not do: a controller that stalled after it could overwrite its
//! successor's elections much later.
//!
//! A stage starts only when every multi of the previous one has succeeded, which keeps the order that [`crate::plan`]
//! requires. After a failure no further multi is sent, but those in flight are awaited. The caller reads ZooKeeper
//! next, and must not be overtaken by one of its own writes.
//!
//! A multi whose response was lost is sent again only if its znodes show that it was not applied ([`crate::settle`]). A
//! blind retry of an applied one would fail its version checks and look like a conflict, and the controller would
//! report a change as rejected although it has happened. If the znodes do not show the outcome, the error says that it
//! is unknown.
//!
//! On ZooKeeper 3.4, this client cannot put a create into a multi. Each create then follows a fenced multi as a
//! separate request, so a controller that is deposed just in between can still create that znode. Updates and deletions
//! stay fenced. ACLs in another ensemble have a weaker fence too ([`crate::separate_acls`]).

use std::sync::Arc;

use tokio::task::JoinSet;

use crate::{
    plan::{Multi, Plan, Step, steps_for_zookeeper_3_4},
    settle::{Settled, settle},
    tasks::outcome,
    tree::Tree,
    zk::{MultiError, Op, OpResult, Zk, ZkError},
};

/// Multis of one stage in flight at once (measured: eight of 100 operations are as fast as it gets).
const MULTIS_IN_FLIGHT: usize = 8;

/// How often a multi is sent, if each attempt is known not to have been applied.
const SENDS_MAX: usize = 10;

/// A znode and the dataVersion it must have for any write to apply.
pub(crate) type FenceCheck = (String, i32);

/// Why a plan was not executed to its end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ExecuteError {
    /// A fencing check has failed: another controller has taken over.
    Fenced,
    /// A reply was lost.
    Unknown(String),
    /// A znode differs from the shadow. What was applied before stays, and is a state that Apache Kafka could have
    /// left.
    Stale(String),
    /// Nothing was sent, or the server refused.
    Unavailable(String),
}

/// Runs the stages, and updates the shadow with what was applied. The flag of an error says whether anything was.
pub(crate) async fn execute(
    zk: &Arc<dyn Zk>,
    fences: &[FenceCheck],
    plan: Plan,
    shadow: &mut Tree,
) -> Result<(), (ExecuteError, bool)> {
    let mut applied_any = false;
    for stage in plan.stages {
        let mut failure: Option<ExecuteError> = None;
        let mut waiting = stage.into_iter();
        let mut running = JoinSet::new();
        loop {
            while failure.is_none()
                && running.len() < MULTIS_IN_FLIGHT
                && let Some(multi) = waiting.next()
            {
                let (zk, fences) = (zk.clone(), fences.to_vec());
                running.spawn(async move { run_multi(&*zk, &fences, multi).await });
            }
            let Some(finished) = running.join_next().await else { break };
            let (applied, error) = outcome(finished).await;
            applied_any |= !applied.is_empty();
            for (op, result) in applied {
                apply_to_shadow(shadow, op, result);
            }
            failure = worse(failure, error);
        }
        if let Some(error) = failure {
            return Err((error, applied_any));
        }
    }
    Ok(())
}

/// The error to report for a stage in which several multis have failed: the one with the higher [`severity`].
fn worse(left: Option<ExecuteError>, right: Option<ExecuteError>) -> Option<ExecuteError> {
    if right.as_ref().map(severity) > left.as_ref().map(severity) { right } else { left }
}

/// An error must not hide one that demands more of the caller. `Fenced` ends the term. `Unknown` forbids any assumption
/// about what was applied. `Stale` needs a new read, and after `Unavailable` the same plan may be tried again.
fn severity(error: &ExecuteError) -> u8 {
    match error {
        ExecuteError::Unavailable(_) => 1,
        ExecuteError::Stale(_) => 2,
        ExecuteError::Unknown(_) => 3,
        ExecuteError::Fenced => 4,
    }
}

/// What applied, in order, and why it stopped.
async fn run_multi(zk: &dyn Zk, fences: &[FenceCheck], multi: Multi) -> (Vec<(Op, OpResult)>, Option<ExecuteError>) {
    if zk.creates_in_multi() {
        return match fenced(zk, fences, &multi).await {
            Ok(results) => (multi.into_iter().zip(results).collect(), None),
            Err(error) => (Vec::new(), Some(error)),
        };
    }
    let mut applied = Vec::new();
    for step in steps_for_zookeeper_3_4(multi) {
        let outcome = match step {
            Step::Multi(ops) => fenced(zk, fences, &ops).await.map(|results| ops.into_iter().zip(results).collect()),
            Step::Create(op) => create_alone(zk, &op).await.map(|result| vec![(op, result)]),
        };
        match outcome {
            Ok(more) => applied.extend::<Vec<_>>(more),
            Err(error) => return (applied, Some(error)),
        }
    }
    (applied, None)
}

async fn fenced(zk: &dyn Zk, fences: &[FenceCheck], ops: &[Op]) -> Result<Vec<OpResult>, ExecuteError> {
    let checks = fences.iter().map(|(path, zk_version)| Op::Check { path: path.clone(), zk_version: *zk_version });
    let all: Vec<Op> = checks.chain(ops.iter().cloned()).collect();
    for _ in 0..SENDS_MAX {
        let MultiError { failed_op, error } = match zk.multi(all.clone()).await {
            Ok(mut results) => {
                results.drain(..fences.len());
                return Ok(results);
            }
            Err(error) => error,
        };
        return Err(match (failed_op, error) {
            (Some(index), ZkError::BadVersion | ZkError::NoNode) if index < fences.len() => ExecuteError::Fenced,
            (None, ZkError::Unknown(cause)) => match settle(zk, ops).await {
                Some(Settled::Applied(results)) => return Ok(results),
                Some(Settled::Lost) => continue,
                None => ExecuteError::Unknown(cause),
            },
            (None, ZkError::Refused(problem) | ZkError::AclsUnavailable(problem)) => refused(&problem, ops),
            (index, error) => execute_error(error, index.and_then(|index| ops.get(index.checked_sub(fences.len())?))),
        });
    }
    Err(ExecuteError::Unavailable("a write to ZooKeeper was lost on every attempt".to_owned()))
}

async fn create_alone(zk: &dyn Zk, op: &Op) -> Result<OpResult, ExecuteError> {
    let Op::Create { path, data, kind } = op else { unreachable!("only creates go alone") };
    match zk.create(path, data, *kind).await {
        Ok((path, stat)) => Ok(OpResult::Created(path, stat)),
        // An earlier attempt whose response was lost may have created it. No other writer produces the same data.
        Err(ZkError::NodeExists) => match zk.get(path, false).await {
            Ok((present, stat)) if present == *data && stat.zk_version == 0 => {
                Ok(OpResult::Created(path.clone(), stat))
            }
            Ok(_) => Err(ExecuteError::Stale(path.clone())),
            Err(error) => Err(execute_error(error, Some(op))),
        },
        Err(error) => Err(execute_error(error, Some(op))),
    }
}

fn execute_error(error: ZkError, op: Option<&Op>) -> ExecuteError {
    match error {
        ZkError::BadVersion | ZkError::NoNode | ZkError::NodeExists | ZkError::NotEmpty => {
            ExecuteError::Stale(op.map(|op| op.path().to_owned()).unwrap_or_default())
        }
        ZkError::NotConnected => ExecuteError::Unavailable("not connected".to_owned()),
        ZkError::Refused(problem) | ZkError::AclsUnavailable(problem) => {
            refused(&problem, op.map(std::slice::from_ref).unwrap_or_default())
        }
        ZkError::SessionOver => ExecuteError::Unknown("the ZooKeeper session expired or was closed".to_owned()),
        ZkError::Unknown(cause) => ExecuteError::Unknown(cause),
    }
}

/// Names the znodes of a refused write. When a whole multi is refused, unusual names are the likely cause and come first.
fn refused(problem: &str, ops: &[Op]) -> ExecuteError {
    const PATHS_SHOWN: usize = 3;
    let mut paths: Vec<&str> = ops.iter().map(Op::path).collect();
    paths.sort_by_key(|path| path.chars().all(|c| c.is_ascii_graphic()));
    ExecuteError::Unavailable(match paths.len() {
        0 => problem.to_owned(),
        1..=PATHS_SHOWN => format!("{problem}, writing {paths:?}"),
        count => format!("{problem}, writing {:?} and {} more", &paths[..PATHS_SHOWN], count - PATHS_SHOWN),
    })
}

fn apply_to_shadow(shadow: &mut Tree, op: Op, result: OpResult) {
    match (op, result) {
        (Op::Create { data, .. }, OpResult::Created(path, stat)) => shadow.insert(path, data, stat),
        (Op::SetData { path, data, .. }, OpResult::Set(stat)) => shadow.insert(path, data, stat),
        (Op::Delete { path, .. }, OpResult::Deleted) => shadow.remove(&path),
        (Op::Check { .. }, OpResult::Checked) => {}
        (op, result) => unreachable!("{op:?} was answered with {result:?}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refused_write_names_its_znodes() {
        let ops = ["/a", "/b", "/c", "/d\te"].map(|path| Op::create(path, ""));
        let unavailable = |text: &str| ExecuteError::Unavailable(text.to_owned());
        assert_eq!(execute_error(ZkError::Refused("no".to_owned()), ops.first()), unavailable(r#"no, writing ["/a"]"#));
        assert_eq!(refused("no", &ops), unavailable(r#"no, writing ["/d\te", "/a", "/b"] and 1 more"#));
    }
}
