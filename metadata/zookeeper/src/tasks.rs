//! Waits for the results of this crate's tasks.

use tokio::{
    sync::{mpsc, oneshot},
    task::JoinError,
};

/// The result of a task, whose panic is passed on. A task is canceled only when the runtime shuts down, which cancels
/// the caller next.
pub(crate) async fn outcome<T>(ended: Result<T, JoinError>) -> T {
    match ended {
        Ok(outcome) => outcome,
        Err(error) if error.is_cancelled() => std::future::pending().await,
        Err(error) => std::panic::resume_unwind(error.into_panic()),
    }
}

/// What the task behind these commands answers. It answers each, unless a runtime that shuts down has cancelled it.
pub(crate) async fn answer<C, T>(commands: &mpsc::Sender<C>, command: impl FnOnce(oneshot::Sender<T>) -> C) -> T {
    let (reply, answer) = oneshot::channel();
    if commands.send(command(reply)).await.is_ok()
        && let Ok(answer) = answer.await
    {
        return answer;
    }
    std::future::pending().await
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    /// A broker that stops must not end with a panic.
    #[tokio::test]
    async fn whoever_waits_for_a_cancelled_task_does_not_panic() {
        let task = tokio::spawn(std::future::pending::<()>());
        task.abort();
        let waiting = outcome(task.await);
        assert!(tokio::time::timeout(Duration::from_millis(20), waiting).await.is_err());
    }

    /// A controller may resign while the process ends, after the store's task has ended.
    #[tokio::test]
    async fn whoever_asks_a_cancelled_task_does_not_panic() {
        let (commands, mut taken) = mpsc::channel::<oneshot::Sender<()>>(1);
        let waiting = answer(&commands, |reply| reply);
        let cancelled = async { drop(taken.recv().await) };
        let both = async { tokio::join!(waiting, cancelled) };
        assert!(tokio::time::timeout(Duration::from_millis(20), both).await.is_err());
        drop(taken);
        assert!(tokio::time::timeout(Duration::from_millis(20), answer(&commands, |reply| reply)).await.is_err());
    }
}
