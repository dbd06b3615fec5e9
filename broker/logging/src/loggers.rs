//! The loggers of a running process: a tracing filter whose levels can change.
//!
//! tracing caches the answer for each log statement, so a disabled statement takes no lock. A change of a level refreshes that cache.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use parking_lot::{Mutex, RwLock};
use tracing::{Metadata, Subscriber, level_filters::LevelFilter, subscriber::Interest};
use tracing_subscriber::{Layer, layer::Context};

use super::{
    levels::{Levels, LogLevel},
    names,
};

#[derive(Clone, Debug)]
pub struct Loggers(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    levels: RwLock<Levels>,
    /// As in log4j, a logger exists from its first use.
    used_targets: Mutex<BTreeSet<&'static str>>,
    /// Held during a change, so that an older refresh of the cache cannot overwrite a newer one.
    changing: Mutex<()>,
}

impl Loggers {
    pub(super) fn new(levels: Levels) -> Loggers {
        Loggers(Arc::new(Shared {
            levels: RwLock::new(levels),
            used_targets: Mutex::default(),
            changing: Mutex::default(),
        }))
    }

    /// Every logger, with the level that is in effect for it.
    pub fn list(&self) -> BTreeMap<String, LogLevel> {
        let mut known: Vec<String> = self.0.used_targets.lock().iter().copied().map(names::of_target).collect();
        known.extend(names::predefined().map(str::to_owned));
        let levels = self.0.levels.read();
        let all = known.iter().flat_map(|name| names::with_parents(name)).filter(|name| names::may_be_verbose(name));
        all.chain(levels.loggers()).map(|name| (name.to_owned(), levels.of(name))).collect()
    }

    pub fn change(&self, change: impl FnOnce(&mut Levels)) {
        let _changing = self.0.changing.lock();
        change(&mut self.0.levels.write());
        tracing::callsite::rebuild_interest_cache();
    }

    fn is_enabled(&self, metadata: &Metadata<'_>) -> bool {
        // No line shows a span, and the spans of libraries record the arguments of functions.
        !metadata.is_span() && *metadata.level() <= self.0.levels.read().of(&names::of_event(metadata)).filter()
    }
}

impl<S: Subscriber> Layer<S> for Loggers {
    fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        self.0.used_targets.lock().insert(metadata.target());
        if self.is_enabled(metadata) { Interest::always() } else { Interest::never() }
    }

    fn enabled(&self, metadata: &Metadata<'_>, _: Context<'_, S>) -> bool {
        self.is_enabled(metadata)
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(self.0.levels.read().most_verbose().filter())
    }
}
