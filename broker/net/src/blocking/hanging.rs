//! Work that returns within microseconds, unless a disk hangs (`docs/decisions/durability.md#a-disk-that-hangs`).
//!
//! Handing a worker's tasks to another thread would cost more than such work. So a limited number of workers do it directly, and the
//! others remain to serve the healthy disks. A worker that finds no free place waits briefly, because with healthy disks one becomes
//! free within microseconds. Only if none does, it hands its tasks over. Later workers then do so at once, until a place is free again.

use std::{
    cell::Cell,
    sync::atomic::{AtomicBool, AtomicUsize, Ordering},
    time::Duration,
};

use tokio::runtime::Handle;

use super::may_block;

/// Waking a worker for each free place would cost more than the work, so a waiting worker sleeps and looks again.
const PAUSE: Duration = Duration::from_micros(200);
/// Together about 20 ms, which is longer than the operating system usually keeps a thread from running.
const PAUSES_MAX: usize = 80;

static PLACES: Places = Places::new(usize::MAX);

thread_local! {
    /// Whether this thread has one of the places.
    static HAS_PLACE: Cell<bool> = const { Cell::new(false) };
    /// Whether this thread has no tasks that would wait for it.
    static IS_WITHOUT_TASKS: Cell<bool> = const { Cell::new(false) };
    /// Whether this thread is inside [`may_hang`].
    static IS_INSIDE: Cell<bool> = const { Cell::new(false) };
}

struct Places {
    /// How many workers may be inside with their tasks. `usize::MAX` turns all of this off.
    count_max: AtomicUsize,
    taken: AtomicUsize,
    /// A worker has waited in vain, and no place has become free since.
    are_stuck: AtomicBool,
    /// How many other threads are inside.
    handed_over: AtomicUsize,
}

impl Places {
    const fn new(count_max: usize) -> Places {
        Places {
            count_max: AtomicUsize::new(count_max),
            taken: AtomicUsize::new(0),
            are_stuck: AtomicBool::new(false),
            handed_over: AtomicUsize::new(0),
        }
    }

    /// Takes a place, and calls `pause` between the attempts. False if none has become free.
    fn take(&self, mut pause: impl FnMut()) -> bool {
        let count_max = self.count_max.load(Ordering::Relaxed);
        let one_more = |taken: usize| (taken < count_max).then_some(taken + 1);
        for _ in 0..PAUSES_MAX {
            if self.taken.try_update(Ordering::Relaxed, Ordering::Relaxed, one_more).is_ok() {
                return true;
            }
            if self.are_stuck.load(Ordering::Relaxed) {
                return false;
            }
            pause();
        }
        self.are_stuck.store(true, Ordering::Relaxed);
        false
    }

    fn give_back(&self) {
        self.taken.fetch_sub(1, Ordering::Relaxed);
        self.are_stuck.store(false, Ordering::Relaxed);
    }
}

/// Keeps half of the present runtime's workers for other work, whatever happens inside [`may_hang`]. The limit is for the process.
pub fn limit_threads_at_risk() {
    PLACES.count_max.store(Handle::current().metrics().num_workers() / 2, Ordering::Relaxed);
}

/// Runs what returns within microseconds, unless a disk hangs. See [`limit_threads_at_risk`].
pub fn may_hang<R>(f: impl FnOnce() -> R) -> R {
    if PLACES.count_max.load(Ordering::Relaxed) == usize::MAX || IS_INSIDE.replace(true) {
        return f();
    }
    let has_place = !IS_WITHOUT_TASKS.get() && PLACES.take(|| std::thread::sleep(PAUSE));
    HAS_PLACE.set(has_place);
    let result = if has_place {
        f()
    } else {
        PLACES.handed_over.fetch_add(1, Ordering::Relaxed);
        may_block(f)
    };
    if HAS_PLACE.replace(false) {
        PLACES.give_back();
    } else {
        PLACES.handed_over.fetch_sub(1, Ordering::Relaxed);
    }
    IS_INSIDE.set(false);
    result
}

/// Runs `f` on a thread that has handed its tasks over, or never had any. Such a thread needs no place.
pub(super) fn without_tasks<R>(f: impl FnOnce() -> R) -> R {
    let had_place = HAS_PLACE.replace(false);
    if had_place {
        PLACES.handed_over.fetch_add(1, Ordering::Relaxed);
        PLACES.give_back();
    }
    let before = IS_WITHOUT_TASKS.replace(true);
    let result = f();
    IS_WITHOUT_TASKS.set(before);
    if had_place {
        // Tokio may give the tasks back now, so the thread counts again, even if that exceeds the limit for a moment.
        PLACES.handed_over.fetch_sub(1, Ordering::Relaxed);
        PLACES.taken.fetch_add(1, Ordering::Relaxed);
        HAS_PLACE.set(true);
    }
    result
}

/// How many threads of the runtimes' pools for blocking work are inside [`may_hang`].
pub fn threads_that_may_hang() -> usize {
    PLACES.handed_over.load(Ordering::Relaxed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_worker_waits_for_a_place_unless_the_places_are_stuck() {
        let places = Places::new(1);
        assert!(places.take(|| panic!("a place is free")));
        assert!(places.take(|| places.give_back()));

        let mut pauses = 0;
        assert!(!places.take(|| pauses += 1));
        assert_eq!(pauses, PAUSES_MAX);
        assert!(!places.take(|| panic!("the places are known to be stuck")));

        places.give_back();
        assert!(places.take(|| panic!("a place is free")));
        assert!(places.take(|| places.give_back()));
    }
}
