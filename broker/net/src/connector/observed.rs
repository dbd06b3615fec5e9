//! A connector that reports the outcome of each attempt.

use std::{fmt, io, sync::Arc};

use async_trait::async_trait;

use super::{Connector, Opened, SharedConnector};

/// Connects as `inner` does. It calls `report` with the address after each attempt, and again if a request fails: a listener may
/// reject a client only at its first request.
pub fn observed(
    inner: SharedConnector,
    report: impl Fn(&str, Option<&io::Error>) + Send + Sync + 'static,
) -> SharedConnector {
    Arc::new(Observed { inner, report })
}

struct Observed<F> {
    inner: SharedConnector,
    report: F,
}

impl<F> fmt::Debug for Observed<F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.inner.fmt(f)
    }
}

#[async_trait]
impl<F: Fn(&str, Option<&io::Error>) + Send + Sync> Connector for Observed<F> {
    async fn connect(&self, address: &str) -> io::Result<Opened> {
        let opened = self.inner.connect(address).await;
        (self.report)(address, opened.as_ref().err());
        opened
    }

    async fn explain(&self, address: &str, error: io::Error) -> io::Error {
        let error = self.inner.explain(address, error).await;
        (self.report)(address, Some(&error));
        error
    }
}
