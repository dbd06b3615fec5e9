//! Calls a node's collectors: for each page, and for each tick of the instruments.

use std::{fmt, sync::Arc};

use kedge_metrics::TICK;
use kedge_net::blocking::elsewhere;
use tokio::{
    task::JoinSet,
    time::{Instant, interval_at},
};

use crate::{Family, Page};

type Collector = Box<dyn Fn(&mut Page) + Send + Sync>;

/// The collectors of a node.
#[derive(Default)]
pub struct Registry {
    of_gauges: Vec<Collector>,
    of_instruments: Vec<Collector>,
}

impl fmt::Debug for Registry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Registry").finish_non_exhaustive()
    }
}

impl Registry {
    /// Adds a collector that reads no instrument. It runs for each page.
    pub fn add_gauges(&mut self, collector: impl Fn(&mut Page) + Send + Sync + 'static) {
        self.of_gauges.push(Box::new(collector));
    }

    /// Adds a collector that reads instruments. It also runs for each tick, so it must be cheap.
    pub fn add_instruments(&mut self, collector: impl Fn(&mut Page) + Send + Sync + 'static) {
        self.of_instruments.push(Box::new(collector));
    }

    /// Ticks every instrument, counting from `began`, until the result is dropped. Each collector has its own task, so one that
    /// waits for a disk does not hold up the others.
    pub fn start_ticks(self: &Arc<Self>, began: Instant) -> JoinSet<()> {
        (0..self.of_instruments.len()).map(|index| self.clone().tick_forever(index, began)).collect()
    }

    async fn tick_forever(self: Arc<Self>, collector_index: usize, began: Instant) {
        // The instruments count ticks instead of reading a clock, so the interval has to make up for those that it misses.
        let mut ticks = interval_at(began + TICK, TICK);
        loop {
            ticks.tick().await;
            let registry = self.clone();
            elsewhere(move || registry.tick(collector_index)).await.expect("a collector does not panic");
        }
    }

    pub(crate) fn tick(&self, collector_index: usize) {
        self.of_instruments[collector_index](&mut Page::for_tick());
    }

    /// All metrics.
    pub fn page(&self) -> Page {
        self.fill(Page::default())
    }

    /// At least the families that pass `filter`.
    pub(crate) fn page_with(&self, filter: impl Fn(&Family) -> bool + 'static) -> Page {
        self.fill(Page::filtered(filter))
    }

    fn fill(&self, mut page: Page) -> Page {
        self.of_gauges.iter().chain(&self.of_instruments).for_each(|collector| collector(&mut page));
        page
    }
}
