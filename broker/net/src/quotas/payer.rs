//! Who pays for a request, and how long its connection is not read afterwards.

use std::{
    future::poll_fn,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering},
    },
    time::Duration,
};

use kedge_protocol::ApiKey;
use tokio::time::Instant;

use super::{Client, Kind, Quotas};

/// A connection, as quotas see it: a request is charged before the next one is read.
#[derive(Clone, Debug)]
pub struct Payer {
    quotas: Arc<Quotas>,
    state: Arc<State>,
}

#[derive(Debug, Default)]
struct State {
    /// What the request does is done for the cluster.
    is_exempt: AtomicBool,
    rest_ms: AtomicU32,
    /// What it took to send answers since the last bill.
    sending_ns: AtomicU64,
}

impl Payer {
    /// A new connection.
    pub fn new(quotas: Arc<Quotas>) -> Payer {
        Payer { quotas, state: Arc::default() }
    }

    /// The bill of a request that has just come.
    pub(crate) fn bill(&self, user: Arc<str>, client_id: Option<Arc<str>>, api_key: ApiKey, size_bytes: usize) -> Bill {
        // Of a request before that had no bill.
        self.state.is_exempt.store(false, Ordering::Relaxed);
        Bill { payer: self.clone(), user, client_id, api_key, size_bytes, busy: Duration::ZERO }
    }

    /// Nothing is charged for the request under way.
    pub(crate) fn exempt(&self) {
        self.state.is_exempt.store(true, Ordering::Relaxed);
    }

    /// Sends an answer, and puts the time that it takes on a thread on the next bill.
    pub(crate) async fn sending<T>(&self, mut work: Pin<&mut impl Future<Output = T>>) -> T {
        poll_fn(|context| self.sending_now(|| work.as_mut().poll(context))).await
    }

    /// The same for a step of sending that does not wait.
    pub(crate) fn sending_now<T>(&self, step: impl FnOnce() -> T) -> T {
        let begun = self.quotas.is_on().then(Instant::now);
        let output = step();
        if let Some(begun) = begun {
            self.state.sending_ns.fetch_add(begun.elapsed().as_nanos() as u64, Ordering::Relaxed);
        }
        output
    }

    /// Whether so many bytes may be fetched now; if not, for how long the client is to rest.
    pub(crate) fn fetched(&self, client: Client<'_>, size_bytes: usize) -> Result<(), i32> {
        let is_free = !self.quotas.is_on() || size_bytes == 0;
        match if is_free { 0 } else { self.quotas.charge(Kind::Fetch, client, size_bytes as f64) } {
            0 => Ok(()),
            rest_ms => Err(rest_ms),
        }
    }

    /// The largest answer to a fetch.
    pub(crate) fn largest_fetch(&self, client: Client<'_>) -> Option<usize> {
        self.quotas.largest_fetch(client).filter(|_| self.quotas.is_on())
    }

    /// For how long nothing is read after the last request; asked once for each.
    pub fn take_rest(&self) -> Duration {
        Duration::from_millis(self.state.rest_ms.swap(0, Ordering::Relaxed).into())
    }
}

/// What a request costs whom.
#[derive(Debug)]
pub(crate) struct Bill {
    payer: Payer,
    user: Arc<str>,
    client_id: Option<Arc<str>>,
    api_key: ApiKey,
    size_bytes: usize,
    busy: Duration,
}

impl Bill {
    /// Does the work of the request.
    pub(crate) async fn timed<T>(&mut self, work: Pin<&mut impl Future<Output = T>>) -> T {
        let (output, busy) = timed(self.payer.quotas.is_on(), work).await;
        self.busy += busy;
        output
    }

    /// Charges the request. `told_ms` is what its answer, if it has one, says by now of how long its sender is to rest; the longest rest
    /// counts.
    pub(crate) fn settle(self, told_ms: Option<&mut i32>) {
        let Payer { quotas, state } = &self.payer;
        let client = Client { user: &self.user, client_id: self.client_id.as_deref().unwrap_or_default() };
        let is_exempt = state.is_exempt.swap(false, Ordering::Relaxed);
        let mut rest_ms = told_ms.as_deref().copied().unwrap_or(0);
        if quotas.is_on() && !is_exempt {
            if self.api_key == ApiKey::PRODUCE {
                rest_ms = rest_ms.max(quotas.charge(Kind::Produce, client, self.size_bytes as f64));
            }
            if told_ms.is_some() {
                let busy = self.busy + Duration::from_nanos(state.sending_ns.swap(0, Ordering::Relaxed));
                // Percent of one thread's second.
                rest_ms = rest_ms.max(quotas.charge(Kind::Request, client, busy.as_secs_f64() * 100.0));
            }
        }
        if let Some(told_ms) = told_ms {
            *told_ms = rest_ms;
        }
        state.rest_ms.store(rest_ms.max(0).unsigned_abs(), Ordering::Relaxed);
    }
}

/// Does the work, and measures the time that it takes on a thread. Waiting costs nothing.
async fn timed<T>(is_on: bool, mut work: Pin<&mut impl Future<Output = T>>) -> (T, Duration) {
    let mut busy = Duration::ZERO;
    let output = poll_fn(|context| {
        let begun = is_on.then(Instant::now);
        let polled = work.as_mut().poll(context);
        busy += begun.map_or(Duration::ZERO, |begun| begun.elapsed());
        polled
    });
    let output = output.await;
    (output, busy)
}
