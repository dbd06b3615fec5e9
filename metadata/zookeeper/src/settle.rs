//! Finds out from its znodes whether a multi was applied whose response was lost.
//!
//! Once a session answers again, each of its earlier requests has either been applied or never will be. The requests of
//! one connection are served in order, and the servers reject those of a session's previous connection.

use std::collections::BTreeSet;

use crate::zk::{CreateKind, Op, OpResult, Stat, Zk, ZkError};

/// What became of it.
pub(crate) enum Settled {
    /// It applied, with these results.
    Applied(Vec<OpResult>),
    /// It did not, and will not.
    Lost,
}

/// None if the znodes do not show it, because another client has written them since or the session does not answer.
pub(crate) async fn settle(zk: &dyn Zk, ops: &[Op]) -> Option<Settled> {
    zk.sync().await.ok()?;
    let mut results = Vec::with_capacity(ops.len());
    let (mut paths, mut n_applied, mut is_unclear) = (BTreeSet::new(), 0, false);
    // The last operation on a path is the one that shows.
    for op in ops.iter().rev() {
        let is_last = paths.insert(op.path());
        let found = match zk.get(op.path(), false).await {
            Ok(found) => Some(found),
            Err(ZkError::NoNode) => None,
            Err(_) => return None,
        };
        let stat = found.as_ref().map(|(_, stat)| *stat).unwrap_or_default();
        results.push(match op {
            Op::Check { .. } => OpResult::Checked,
            Op::Create { path, .. } => OpResult::Created(path.clone(), stat),
            Op::SetData { .. } => OpResult::Set(stat),
            Op::Delete { .. } => OpResult::Deleted,
        });
        match has_applied(op, found.as_ref()) {
            _ if !is_last => {}
            Verdict::Applied => n_applied += 1,
            Verdict::Lost => return Some(Settled::Lost),
            Verdict::Unclear => is_unclear = true,
            Verdict::Silent => {}
        }
    }
    results.reverse();
    (n_applied > 0 && !is_unclear).then_some(Settled::Applied(results))
}

enum Verdict {
    Applied,
    Lost,
    /// Another client has written it.
    Unclear,
    /// It leaves no trace under a name that is known.
    Silent,
}

fn has_applied(op: &Op, found: Option<&(Vec<u8>, Stat)>) -> Verdict {
    match (op, found) {
        (Op::Check { .. } | Op::Create { kind: CreateKind::PersistentSequential, .. }, _) => Verdict::Silent,
        (Op::Create { .. }, None) => Verdict::Lost,
        (Op::Create { data, .. }, Some((present, stat))) if present == data && stat.zk_version == 0 => Verdict::Applied,
        (Op::SetData { expected: Some(expected), .. }, Some((_, stat))) if stat.zk_version <= *expected => {
            Verdict::Lost
        }
        (Op::SetData { expected: Some(expected), data, .. }, Some((present, stat)))
            if stat.zk_version == expected + 1 && present == data =>
        {
            Verdict::Applied
        }
        (Op::Delete { .. }, None) => Verdict::Applied,
        (Op::Delete { .. }, Some(_)) => Verdict::Lost,
        (Op::Create { .. } | Op::SetData { .. }, _) => Verdict::Unclear,
    }
}
