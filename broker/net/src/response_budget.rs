//! The memory that responses take until they are sent.
//!
//! A request of 20 bytes can ask for a response of many megabytes, whose size is known only after it has been built. So a response is
//! charged afterwards, and the limit applies to the next one: a request that may have a large response first waits for a [`Turn`].
//! Turns are given only while the budget has room, and to no more requests at once than there are cores. The memory
//! in use is therefore at most the budget plus one response for each core, however many clients ask.
//!
//! Requests wait in order of arrival, in two queues that take turns. One is for admin clients, and one for the Metadata and Fetch requests
//! of producers and consumers, which must not wait behind a flood of listings.
//!
//! Waiting must end. A turn lasts only until its handler returns or waits for something else, and one that is stuck in a system call
//! stops counting after [`TURN_MAX`]. A client that stops reading loses its connection while the budget is used up (see
//! [`Charge::is_needed_after`]). A cache may keep only a part of the budget.

use std::{future::poll_fn, pin::Pin, sync::Arc, task::Poll, time::Duration};

use kedge_protocol::ApiKey;
use parking_lot::Mutex;
use tokio::{
    sync::Notify,
    time::{Instant, sleep, timeout},
};

use crate::{dispatch::Handled, limits::LARGE_MESSAGE_BYTES, progress::Progress};

/// After this time, a turn no longer keeps other requests waiting.
const TURN_MAX: Duration = Duration::from_secs(1);

/// The APIs whose response grows with the cluster rather than with the request. Metadata and Fetch are not here, because most of their
/// responses are small, and their handlers know which are not.
const LISTING_APIS: &[ApiKey] = &[
    ApiKey::CONSUMER_GROUP_DESCRIBE,
    ApiKey::DESCRIBE_ACLS,
    ApiKey::DESCRIBE_CLIENT_QUOTAS,
    ApiKey::DESCRIBE_CONFIGS,
    ApiKey::DESCRIBE_DELEGATION_TOKEN,
    ApiKey::DESCRIBE_GROUPS,
    ApiKey::DESCRIBE_LOG_DIRS,
    ApiKey::DESCRIBE_PRODUCERS,
    ApiKey::DESCRIBE_SHARE_GROUP_OFFSETS,
    ApiKey::DESCRIBE_TOPIC_PARTITIONS,
    ApiKey::DESCRIBE_TRANSACTIONS,
    ApiKey::DESCRIBE_USER_SCRAM_CREDENTIALS,
    ApiKey::LIST_GROUPS,
    ApiKey::LIST_PARTITION_REASSIGNMENTS,
    ApiKey::LIST_TRANSACTIONS,
    ApiKey::SHARE_GROUP_DESCRIBE,
    ApiKey::STREAMS_GROUP_DESCRIBE,
];

/// Whether every request of this API waits for a turn.
pub(crate) fn is_listing(api_key: ApiKey) -> bool {
    LISTING_APIS.contains(&api_key)
}

type Queue = tokio::sync::Mutex<()>;

/// See the module. All connections of a role's listeners share one.
#[derive(Debug)]
pub struct ResponseBudget {
    total_bytes: usize,
    turns_max: usize,
    state: Mutex<State>,
    /// Each is held by the request that is next in it. Tokio's mutex is fair.
    listings_queue: Queue,
    others_queue: Queue,
    /// The first of each queue waits here.
    merged_queue: Queue,
    /// Notified when memory or a turn is given back.
    returned: Notify,
}

#[derive(Debug, Default)]
struct State {
    used_bytes: usize,
    /// When each of the running turns began.
    turns: Vec<Instant>,
}

impl ResponseBudget {
    /// A budget of `total_bytes`, for which up to `turns_max` responses are built at once.
    pub fn new(total_bytes: usize, turns_max: usize) -> Arc<ResponseBudget> {
        let (state, listings_queue, others_queue, merged_queue, returned) = Default::default();
        Arc::new(ResponseBudget { total_bytes, turns_max, state, listings_queue, others_queue, merged_queue, returned })
    }

    /// How many bytes of responses a cache may keep.
    pub fn cache_bytes_max(&self) -> usize {
        self.total_bytes / 4
    }

    /// Counts memory that is already in use, until the result is dropped.
    pub fn charge(self: &Arc<Self>, size_bytes: usize) -> Arc<Charge> {
        self.state.lock().used_bytes += size_bytes;
        Arc::new(Charge { budget: self.clone(), size_bytes })
    }

    async fn begin_turn(&self, queue: &Queue) -> Instant {
        let _first = queue.lock().await;
        let _next = self.merged_queue.lock().await;
        loop {
            if let Some(began) = self.try_begin_turn(Instant::now()) {
                return began;
            }
            // A turn that becomes too old sends no notification.
            let _ = timeout(TURN_MAX / 4, self.returned.notified()).await;
        }
    }

    fn try_begin_turn(&self, now: Instant) -> Option<Instant> {
        let mut state = self.state.lock();
        state.turns.retain(|began| now.duration_since(*began) < TURN_MAX);
        let has_room = state.used_bytes < self.total_bytes && state.turns.len() < self.turns_max;
        has_room.then(|| *state.turns.push_mut(now))
    }

    fn end_turn(&self, began: Instant) {
        let mut state = self.state.lock();
        if let Some(place) = state.turns.iter().position(|turn| *turn == began) {
            state.turns.swap_remove(place);
        }
        self.returned.notify_one();
    }
}

/// The share of one response. A response that many clients get has one share for all of them.
#[derive(Debug)]
pub struct Charge {
    budget: Arc<ResponseBudget>,
    size_bytes: usize,
}

impl Charge {
    /// Returns when at least `patience` has passed and the budget is used up.
    pub(crate) async fn is_needed_after(&self, patience: Duration) {
        sleep(patience).await;
        while self.budget.state.lock().used_bytes < self.budget.total_bytes {
            sleep(patience).await;
        }
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.budget.state.lock().used_bytes -= self.size_bytes;
        self.budget.returned.notify_one();
    }
}

/// A connection's right to build a large response.
#[derive(Debug)]
pub struct Turn {
    budget: Arc<ResponseBudget>,
    /// Set while the connection has the turn.
    began: Mutex<Option<Instant>>,
}

impl Turn {
    /// For a new connection, which does not have the turn yet.
    pub fn new(budget: Arc<ResponseBudget>) -> Arc<Turn> {
        Arc::new(Turn { budget, began: Mutex::default() })
    }

    /// For a request that has no connection, and never waits.
    pub fn unlimited() -> Arc<Turn> {
        Turn::new(ResponseBudget::new(usize::MAX, usize::MAX))
    }

    /// The budget, for a handler that keeps a response.
    pub fn budget(&self) -> &Arc<ResponseBudget> {
        &self.budget
    }

    /// Waits for the turn. It lasts until the handler returns or waits again.
    pub async fn wait(&self) {
        self.wait_in(&self.budget.others_queue).await;
    }

    /// The same for one of the [`LISTING_APIS`].
    pub(crate) async fn wait_as_listing(&self) {
        self.wait_in(&self.budget.listings_queue).await;
    }

    async fn wait_in(&self, queue: &Queue) {
        if self.began.lock().is_none() {
            let began = self.budget.begin_turn(queue).await;
            *self.began.lock() = Some(began);
        }
    }

    /// Runs a handler, charges its response, and only then ends the turn that it may have taken.
    pub(crate) async fn run(
        &self,
        mut handler: Pin<&mut impl Future<Output = Progress<Handled>>>,
    ) -> Progress<Handled> {
        poll_fn(|context| {
            let mut poll = handler.as_mut().poll(context);
            if let Poll::Ready(Progress::Done(Handled::Reply(reply))) = &mut poll
                && reply.charge.is_none()
                && let size_bytes @ LARGE_MESSAGE_BYTES.. = reply.memory_bytes()
            {
                reply.charge = Some(self.budget.charge(size_bytes));
            }
            if let Some(began) = self.began.lock().take() {
                self.budget.end_turn(began);
            }
            poll
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn gets_turn(budget: &Arc<ResponseBudget>, within: Duration) -> bool {
        timeout(within, Turn::new(budget.clone()).wait()).await.is_ok()
    }

    #[tokio::test(start_paused = true)]
    async fn no_turn_is_given_while_the_budget_is_used_up() {
        let budget = ResponseBudget::new(100, 1);
        let charge = budget.charge(100);
        assert!(!gets_turn(&budget, TURN_MAX * 60).await);
        drop(charge);
        assert!(gets_turn(&budget, Duration::ZERO).await);
    }

    #[tokio::test(start_paused = true)]
    async fn a_flood_of_listings_does_not_keep_other_requests_waiting() {
        const SENDING: Duration = Duration::from_secs(4);
        let budget = ResponseBudget::new(100, usize::MAX);
        for _ in 0..100 {
            let turn = Turn::new(budget.clone());
            tokio::spawn(async move {
                turn.wait_as_listing().await;
                let _charge = turn.budget.charge(100);
                sleep(SENDING).await;
            });
        }
        sleep(SENDING / 3).await;
        assert!(gets_turn(&budget, SENDING * 2).await);
    }

    #[tokio::test(start_paused = true)]
    async fn a_turn_that_is_stuck_stops_counting() {
        let budget = ResponseBudget::new(100, 1);
        assert!(gets_turn(&budget, Duration::ZERO).await);
        assert!(!gets_turn(&budget, TURN_MAX / 2).await);
        assert!(gets_turn(&budget, TURN_MAX).await);
    }
}
