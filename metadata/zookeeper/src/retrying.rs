//! A session wrapper that waits for a lost connection to come back and then retries, like Kafka's
//! `KafkaZkClient.retryRequestsUntilConnected`.
//!
//! A read is also retried, a limited number of times, if its response was lost. A write is retried only if it was never sent. If the
//! response to a write is lost, the caller must find out whether it was applied.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;

use crate::zk::{CreateKind, MultiError, Op, OpResult, Read, ReadResult, Stat, Zk, ZkError};

/// How often a read whose answer was lost is asked again: what kills every connection that asks it never gets one.
const LOST_ANSWERS_MAX: usize = 10;
/// An overloaded server drops requests although the connection is up, so the second retry and later ones wait this long.
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// Reads are asked again, writes are sent once: a lost answer of theirs is the caller's to settle.
pub(crate) struct Retrying(pub(crate) Arc<dyn Zk>);

impl Retrying {
    /// Waits until a request may be sent again. `is_repeated` says that it has been retried before, and is set.
    async fn before_retry(&self, is_repeated: &mut bool) -> Result<(), ZkError> {
        if std::mem::replace(is_repeated, true) {
            tokio::time::sleep(RETRY_PAUSE).await;
        }
        self.0.connected().await
    }

    async fn read<T, F: Future<Output = Result<T, ZkError>>>(&self, ask: impl Fn() -> F) -> Result<T, ZkError> {
        let mut n_lost = 0;
        let mut is_repeated = false;
        loop {
            match ask().await {
                Err(ZkError::NotConnected) => {}
                Err(ZkError::Unknown(_)) if n_lost < LOST_ANSWERS_MAX => n_lost += 1,
                answer => return answer,
            }
            self.before_retry(&mut is_repeated).await?;
        }
    }
}

#[async_trait]
impl Zk for Retrying {
    fn session_id(&self) -> i64 {
        self.0.session_id()
    }

    fn creates_in_multi(&self) -> bool {
        self.0.creates_in_multi()
    }

    async fn connected(&self) -> Result<(), ZkError> {
        self.0.connected().await
    }

    async fn get(&self, path: &str, watch: bool) -> Result<(Vec<u8>, Stat), ZkError> {
        self.read(|| self.0.get(path, watch)).await
    }

    async fn exists(&self, path: &str, watch: bool) -> Result<Option<Stat>, ZkError> {
        self.read(|| self.0.exists(path, watch)).await
    }

    async fn children(&self, path: &str, watch: bool) -> Result<Vec<String>, ZkError> {
        self.read(|| self.0.children(path, watch)).await
    }

    async fn read_many(&self, reads: &[Read]) -> Result<Vec<Option<ReadResult>>, ZkError> {
        self.read(|| self.0.read_many(reads)).await
    }

    async fn multi(&self, ops: Vec<Op>) -> Result<Vec<OpResult>, MultiError> {
        let mut is_repeated = false;
        loop {
            match self.0.multi(ops.clone()).await {
                Err(MultiError { error: ZkError::NotConnected, .. }) => self.before_retry(&mut is_repeated).await?,
                answer => return answer,
            }
        }
    }

    async fn create(&self, path: &str, data: &[u8], kind: CreateKind) -> Result<(String, Stat), ZkError> {
        let mut is_repeated = false;
        loop {
            match self.0.create(path, data, kind).await {
                Err(ZkError::NotConnected) => self.before_retry(&mut is_repeated).await?,
                answer => return answer,
            }
        }
    }

    async fn sync(&self) -> Result<(), ZkError> {
        self.read(|| self.0.sync()).await
    }

    async fn close(&self) {
        self.0.close().await;
    }
}
