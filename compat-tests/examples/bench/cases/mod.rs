//! The cases, a file each. A new one gives a name and a function that measures one system; it is listed in one [`Suite`].

mod acls;
mod apache_brokers;
mod connections;
mod consume;
mod controller;
mod coordinator;
mod disk_faults;
mod empty;
mod failover;
mod handover;
mod large;
mod large_migration;
mod latency;
mod log_ins;
mod many_topics;
mod migration;
mod offline;
mod old_consumer;
mod pipelined;
mod produce;
mod quiet;
mod reassign;
mod recovery;
mod replicated;
mod restart;
mod scrape;
mod share;
mod status;
mod streams;
mod tls;
mod topics;
mod topics_by_mode;
mod transactions;
mod wide;

use clap::ValueEnum;
use kedge_harness::benchmark::{Figure, System, mean_cost, warm_up};
use kedge_real_parts::TestSite;

const MAIN: &[Case] = &[
    produce::CASE,
    replicated::CASE,
    consume::CASE,
    latency::CASE,
    connections::CASE,
    reassign::CASE,
    migration::CASE,
    large_migration::CASE,
];

const WIDE: &[Case] = &[wide::PLAIN, wide::SECURED];

const OTHER: &[Case] = &[
    old_consumer::CASE,
    pipelined::NEAR,
    pipelined::APART,
    transactions::CASE,
    transactions::CPU,
    coordinator::CASE,
    streams::CASE,
    share::CASE,
    topics::CASE,
    topics_by_mode::ZOOKEEPER,
    topics_by_mode::KRAFT,
    topics_by_mode::DUAL,
    many_topics::CASE,
    empty::CASE,
    restart::CASE,
    large::CASE,
    status::CASE,
    failover::CASE,
    recovery::KRAFT,
    recovery::ZOOKEEPER,
    controller::CASE,
    quiet::CASE,
    apache_brokers::CASE,
    handover::CASE,
    offline::CASE,
    tls::CASE,
    log_ins::CASE,
    acls::CASE,
    scrape::CASE,
    disk_faults::DAMAGED_LEADER,
    disk_faults::DAMAGED_LAST_REPLICA,
    disk_faults::DAMAGED_REPLICAS,
    disk_faults::FULL_DISKS,
    disk_faults::HUNG_DISK,
];

/// Cases that are run together.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Suite {
    /// The cases of the main figures
    Main,
    /// What applications ask of a broker, through three clients and at two sizes
    Wide,
    /// All other cases
    Other,
}

impl Suite {
    /// Those whose results the manual shows, from one run.
    pub(crate) const PUBLISHED: &[Suite] = &[Suite::Main, Suite::Wide];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Suite::Main => "main",
            Suite::Wide => "wide",
            Suite::Other => "other",
        }
    }

    pub(crate) fn cases(self) -> &'static [Case] {
        match self {
            Suite::Main => MAIN,
            Suite::Wide => WIDE,
            Suite::Other => OTHER,
        }
    }
}

pub(crate) fn all() -> impl Iterator<Item = &'static Case> {
    MAIN.iter().chain(WIDE).chain(OTHER)
}

/// Something that is measured.
pub(crate) struct Case {
    /// For `--case`, and in the table.
    pub(crate) name: &'static str,
    /// Unless `--rounds` says otherwise.
    pub(crate) rounds: usize,
    pub(crate) systems: &'static [System],
    pub(crate) measure: Measure,
}

/// How a system is measured. Whatever goes wrong panics.
#[derive(Clone, Copy)]
pub(crate) enum Measure {
    /// From nothing in each round.
    Anew(fn(&Subject) -> Vec<Figure>),
    /// Made ready once; the others idle while this one is measured. For what Java does well only after a while, and for clusters
    /// that take long to prepare.
    Warm(fn(Subject) -> Turn),
}

/// Measures a system once.
pub(crate) type Turn = Box<dyn FnMut() -> Vec<Figure>>;

/// One of the systems, with a directory and ports of its own.
pub(crate) struct Subject {
    pub(crate) site: TestSite,
    pub(crate) system: System,
    /// How much of the work is done, in percent.
    pub(crate) size: usize,
    /// The value of `--scrub`.
    pub(crate) scrub_mib_per_second: Option<u16>,
}

impl Subject {
    /// The share of `amount` that is to be done.
    pub(crate) fn part_of(&self, amount: usize) -> usize {
        (amount * self.size / 100).max(1)
    }

    /// Repeats `pass`, which returns its cost, until this system is warm. Kedge has no compiler, and gets one pass.
    pub(crate) fn warm_up(&self, mut pass: impl FnMut() -> f64) {
        if matches!(self.system, System::Apache3 | System::Apache4) {
            eprintln!("{} is warm after {} passes", self.system.name(), warm_up(pass));
        } else {
            pass();
        }
    }

    /// Warms this system up with `turn`, and returns that.
    pub(crate) fn warmed(self, mut turn: impl FnMut(&Subject) -> Vec<Figure> + 'static) -> Turn {
        self.warm_up(|| mean_cost(&turn(&self)));
        Box::new(move || turn(&self))
    }
}
