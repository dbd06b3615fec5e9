//! Client quotas: what each user, client and address may take of this node. The limits come from the image; [`limits`] says which one holds
//! and [`rate`] how long its holder has to rest. Who is over its limit is answered at once and told for how long it will not be heard:
//! nothing more is read from its connection until then.

mod limits;
mod payer;
mod rate;

use std::{
    collections::{BTreeMap, HashMap},
    hash::{BuildHasher, RandomState},
    net::{IpAddr, ToSocketAddrs},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use kedge_metadata_state::image::SecurityImage;
use kedge_metrics::{PerClient, Sensor};
use parking_lot::{Mutex, RwLock};
use tokio::time::Instant;
use tracing::warn;

pub use limits::{Client, Kind, Limits};
pub(crate) use payer::Bill;
pub use payer::Payer;
use rate::Rate;
pub use rate::{TokenBucket, Windows};

/// Budgets that are kept before the first look for those that are over.
const BUDGETS_MIN: usize = 1024;

/// The quotas of a node.
#[derive(Debug)]
pub struct Quotas {
    windows: Windows,
    started: Instant,
    /// Anybody has a limit: without any, nothing is measured.
    is_on: AtomicBool,
    limits: RwLock<Arc<Limits>>,
    /// Addresses of hosts that limits name.
    hosts: Mutex<BTreeMap<String, Vec<IpAddr>>>,
    /// What was followed last.
    followed: Mutex<SecurityImage>,
    budgets: Mutex<Budgets>,
    /// By [`Kind`].
    usage: [PerClient<Usage, 2>; 4],
}

/// The metrics of one user, one client ID, or both. Their window of ten seconds is close to that of Kafka's quotas.
#[derive(Debug, Default)]
pub struct Usage {
    /// What was charged.
    pub amount: Sensor<2>,
    /// The throttle time of the requests that were throttled, in milliseconds.
    pub throttle_time: Sensor<2>,
}

/// What was taken lately, by whom. The key is a hash: names of clients are as long as they like, and as many.
#[derive(Debug)]
struct Budgets {
    rates: HashMap<u64, Rate>,
    hasher: RandomState,
    /// At this size those that are over are looked for.
    sweep_at: usize,
}

impl Budgets {
    fn rate(&mut self, key: impl std::hash::Hash, windows: Windows, now_ms: i64) -> &mut Rate {
        if self.rates.len() >= self.sweep_at {
            self.rates.retain(|_, rate| !rate.is_over(windows, now_ms));
            self.sweep_at = BUDGETS_MIN.max(2 * self.rates.len());
        }
        self.rates.entry(self.hasher.hash_one(key)).or_default()
    }
}

impl Quotas {
    /// Nobody has a limit yet.
    pub fn new(windows: Windows) -> Quotas {
        let budgets = Budgets { rates: HashMap::new(), hasher: RandomState::new(), sweep_at: BUDGETS_MIN };
        Quotas {
            windows,
            started: Instant::now(),
            is_on: AtomicBool::new(false),
            limits: RwLock::default(),
            hosts: Mutex::default(),
            followed: Mutex::default(),
            budgets: Mutex::new(budgets),
            usage: Default::default(),
        }
    }

    /// Takes the limits of an image. Hosts that go by a name are looked up beside it: their limits hold once their addresses are known.
    pub fn follow(self: &Arc<Self>, image: &SecurityImage) {
        *self.followed.lock() = image.clone();
        let unknown = self.take(image);
        if !unknown.is_empty() {
            let quotas = self.clone();
            std::thread::spawn(move || {
                let found = unknown.into_iter().filter_map(|host| resolve(&host).map(|addresses| (host, addresses)));
                let found: Vec<_> = found.collect();
                quotas.hosts.lock().extend(found);
                let image = quotas.followed.lock().clone();
                quotas.take(&image);
            });
        }
    }

    /// Returns the hosts of which no address is known.
    fn take(&self, image: &SecurityImage) -> Vec<String> {
        let mut hosts = self.hosts.lock();
        let known = std::mem::take(&mut *hosts);
        let mut unknown = Vec::new();
        let limits = Limits::new(image, |host| {
            if let Ok(address) = host.parse() {
                return vec![address];
            }
            let Some(addresses) = known.get(host) else {
                unknown.push(host.to_owned());
                return Vec::new();
            };
            hosts.insert(host.to_owned(), addresses.clone());
            addresses.clone()
        });
        *self.limits.write() = Arc::new(limits);
        self.is_on.store(!image.client_quotas.is_empty(), Ordering::Relaxed);
        unknown
    }

    /// Whether anybody has a limit.
    pub fn is_on(&self) -> bool {
        self.is_on.load(Ordering::Relaxed)
    }

    fn limits(&self) -> Arc<Limits> {
        self.limits.read().clone()
    }

    fn now_ms(&self) -> i64 {
        i64::try_from(self.started.elapsed().as_millis()).unwrap_or(i64::MAX)
    }

    /// Counts what a client has taken, and says for how many milliseconds it is to rest. Time on the threads never costs more than a window.
    pub fn charge(&self, kind: Kind, client: Client<'_>, amount: f64) -> i32 {
        let limits = self.limits();
        let (measured, throttle_ms) = match limits.find(kind, client) {
            Some((limit, payer)) => (Some(payer), self.take_from_budget(kind, payer, limit, amount)),
            None => (limits.labels_without_limit(kind, client), 0),
        };
        if let Some(Client { user, client_id }) = measured {
            self.usage(kind).with([user, client_id], |usage| {
                // A throttled fetch returns no records.
                if throttle_ms == 0 || kind != Kind::Fetch {
                    usage.amount.record(amount);
                }
                if throttle_ms > 0 {
                    usage.throttle_time.record(throttle_ms.into());
                }
            });
        }
        throttle_ms
    }

    /// What was charged lately, by user and client ID.
    pub fn usage(&self, kind: Kind) -> &PerClient<Usage, 2> {
        &self.usage[kind as usize]
    }

    fn take_from_budget(&self, kind: Kind, payer: Client<'_>, limit: f64, amount: f64) -> i32 {
        let (windows, now_ms) = (self.windows, self.now_ms());
        let mut budgets = self.budgets.lock();
        let rate = budgets.rate((kind, payer), windows, now_ms);
        rate.record(windows, amount, now_ms);
        let throttle_ms = rate.throttle_ms(windows, limit, now_ms);
        // Bytes that are not sent are not taken.
        if throttle_ms > 0 && kind == Kind::Fetch {
            rate.record(windows, -amount, now_ms);
        }
        let longest_ms = if kind == Kind::Request { windows.size_ms } else { i64::from(i32::MAX) };
        throttle_ms.min(longest_ms) as i32
    }

    /// How much a client may be sent at once, so that it gets on although its limit is small.
    pub fn largest_fetch(&self, client: Client<'_>) -> Option<usize> {
        let (limit, _) = self.limits().find(Kind::Fetch, client)?;
        Some(self.windows.at_once(limit) as usize)
    }

    /// Counts a connection; if it is one too many, for how long it is to be held before it is closed.
    pub fn connected(&self, address: IpAddr) -> Option<Duration> {
        let limit = Some(()).filter(|()| self.is_on()).and_then(|()| self.limits().connections_from(address))?;
        let (windows, now_ms) = (self.windows, self.now_ms());
        let mut budgets = self.budgets.lock();
        let rate = budgets.rate(address, windows, now_ms);
        rate.record(windows, 1.0, now_ms);
        let throttle_ms = rate.throttle_ms(windows, limit, now_ms).min(windows.size_ms);
        if throttle_ms <= 0 {
            return None;
        }
        rate.record(windows, -1.0, now_ms);
        Some(Duration::from_millis(throttle_ms.unsigned_abs()))
    }

    /// Counts a connection of any client; how long the next one is to wait.
    pub(crate) fn accepted(&self, rate_max: i32) -> Duration {
        if rate_max == i32::MAX {
            return Duration::ZERO;
        }
        let (windows, now_ms) = (self.windows, self.now_ms());
        let mut budgets = self.budgets.lock();
        let rate = budgets.rate((), windows, now_ms);
        rate.record(windows, 1.0, now_ms);
        let throttle_ms = rate.throttle_ms(windows, f64::from(rate_max.max(1)), now_ms);
        Duration::from_millis(throttle_ms.min(windows.size_ms).unsigned_abs())
    }
}

fn resolve(host: &str) -> Option<Vec<IpAddr>> {
    let found = (host, 0).to_socket_addrs();
    let found =
        found.inspect_err(|error| warn!(host, %error, "ignoring a connection quota whose host cannot be resolved"));
    Some(found.ok()?.map(|address| address.ip()).collect())
}
