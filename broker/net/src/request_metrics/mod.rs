//! Measures the requests and connections of a process.
//!
//! A connection follows each request with a [`RequestTimer`]. The finished timer goes into one of several buffers, and a full
//! buffer goes into the histograms at once. That keeps threads from contending for the histograms on every request.
//! While the request log is on, the timer also writes the request's line.

mod connections;
mod request_log;
mod task;
mod timer;

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, AtomicUsize, Ordering},
    },
};

use kedge_metrics::{Histogram, Meter, PerClient};
use kedge_protocol::{ApiKey, ErrorCode};
use parking_lot::Mutex;

pub use self::{
    connections::ListenerMetrics,
    timer::{Phase, Wait},
};
pub(crate) use self::{
    connections::{Connected, software_name_and_version},
    request_log::LogEntry,
    task::ConnectionTask,
    timer::RequestTimer,
};
use crate::reply::ResponseSummary;
pub use crate::request_name::RequestName;

const BUFFERS_COUNT: usize = 32;
const BUFFER_SAMPLES_MAX: usize = 64;

/// Bytes of a response, by their way to the socket.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SentBytes {
    /// From this process's memory.
    pub copied: u64,
    /// From the page cache, by `sendfile`: record batches.
    pub by_sendfile: u64,
}

/// The measurements of one finished request.
#[derive(Debug, Default)]
pub(crate) struct Sample {
    pub(crate) api_version: i16,
    pub(crate) request_bytes: u64,
    /// Nanoseconds, by [`Phase`].
    pub(crate) phases_ns: [u64; Phase::COUNT],
    pub(crate) response: ResponseSummary,
    pub(crate) sent: SentBytes,
}

/// Kafka's `RequestMetrics` of one request name.
#[derive(Debug, Default)]
pub struct ApiMetrics {
    /// Requests by API version.
    pub versions: Mutex<BTreeMap<i16, Meter>>,
    /// The error codes in the responses, including NONE. As in Kafka, only an API's own name has them.
    pub errors: Mutex<BTreeMap<i16, Meter>>,
    /// The time in each [`Phase`].
    pub phase_times: [Histogram; Phase::COUNT],
    /// The time in all of them.
    pub total_time: Histogram,
    /// The throttle time in the responses, in milliseconds.
    pub throttle_time: Histogram<1>,
    /// The size of the request bodies.
    pub request_bytes: Histogram<1>,
    /// Requests that ended their connection.
    pub closed: AtomicU64,
    /// The bytes of the responses.
    pub sent: Mutex<SentBytes>,
}

impl ApiMetrics {
    fn record_requests<'a>(&self, samples: impl Iterator<Item = &'a Sample> + Clone) {
        for (phase, times) in self.phase_times.iter().enumerate() {
            times.record_all(samples.clone().map(|sample| sample.phases_ns[phase] / 1000));
        }
        self.total_time.record_all(samples.clone().map(|sample| sample.phases_ns.iter().sum::<u64>() / 1000));
        self.throttle_time.record_all(samples.clone().map(|sample| sample.response.throttle_time_ms.into()));
        self.request_bytes.record_all(samples.clone().map(|sample| sample.request_bytes));
        let mut versions = self.versions.lock();
        for sample in samples {
            versions.entry(sample.api_version).or_default().add(1);
        }
    }

    fn record_responses<'a>(&self, samples: impl Iterator<Item = &'a Sample>) {
        let mut errors = self.errors.lock();
        let mut sent = self.sent.lock();
        for sample in samples {
            for (code, count) in sample.response.errors.iter() {
                // A forwarded response can have a code that this version has no name for.
                let code = if ErrorCode::ALL.contains(&code) { code } else { ErrorCode::UNKNOWN_SERVER_ERROR };
                errors.entry(code.0).or_default().add(count.into());
            }
            sent.copied += sample.sent.copied;
            sent.by_sendfile += sample.sent.by_sendfile;
        }
    }
}

/// Only APIs and versions that the node serves are entered, so the size is bounded.
#[derive(Debug, Default)]
struct Apis(Mutex<BTreeMap<RequestName, Arc<ApiMetrics>>>);

impl Apis {
    fn get(&self, name: RequestName) -> Arc<ApiMetrics> {
        self.0.lock().entry(name).or_default().clone()
    }

    /// Empties `samples` into the instruments.
    fn take(&self, samples: &mut Vec<(RequestName, Sample)>) {
        samples.sort_unstable_by_key(|(name, _)| *name);
        for same_name in samples.chunk_by(|one, other| one.0 == other.0) {
            let name = same_name[0].0;
            let samples = same_name.iter().map(|(_, sample)| sample);
            for counted in name.counted_as() {
                self.get(counted).record_requests(samples.clone());
            }
            self.get(RequestName::Api(name.api_key())).record_responses(samples);
        }
        samples.clear();
    }
}

/// What some of the connections have measured. The alignment keeps two buffers out of one cache line.
#[derive(Debug, Default)]
#[repr(align(64))]
struct Buffer {
    apis: Arc<Apis>,
    samples: Mutex<Vec<(RequestName, Sample)>>,
    /// Requests in progress, by [`Wait`].
    waiting: [AtomicU64; Wait::COUNT],
}

impl Buffer {
    fn push(&self, name: RequestName, sample: Sample) {
        let mut samples = self.samples.lock();
        samples.push((name, sample));
        if samples.len() >= BUFFER_SAMPLES_MAX {
            self.apis.take(&mut samples);
        }
    }
}

/// See the module.
#[derive(Debug)]
pub struct RequestMetrics {
    /// Requests in versions that Apache Kafka 4 has removed, by request name, version, and the client's software and its version.
    pub deprecated: PerClient<Meter, 4>,
    apis: Arc<Apis>,
    buffers: [Arc<Buffer>; BUFFERS_COUNT],
    next_buffer: AtomicUsize,
    not_served: AtomicU64,
    listeners: Mutex<BTreeMap<Arc<str>, Arc<ListenerMetrics>>>,
}

impl Default for RequestMetrics {
    fn default() -> RequestMetrics {
        let apis = Arc::<Apis>::default();
        RequestMetrics {
            deprecated: PerClient::default(),
            buffers: std::array::from_fn(|_| Arc::new(Buffer { apis: apis.clone(), ..Buffer::default() })),
            apis,
            next_buffer: AtomicUsize::new(0),
            not_served: AtomicU64::new(0),
            listeners: Mutex::default(),
        }
    }
}

impl RequestMetrics {
    /// What a new connection measures with.
    pub(crate) fn new_task(&self) -> Arc<ConnectionTask> {
        ConnectionTask::new(self.buffers[self.next_buffer.fetch_add(1, Ordering::Relaxed) % BUFFERS_COUNT].clone())
    }

    /// The metrics of a request name. They are reported from the first call on.
    pub fn api(&self, name: RequestName) -> Arc<ApiMetrics> {
        self.apis.get(name)
    }

    /// The metrics of each request name, including every request that has finished.
    pub fn apis(&self) -> BTreeMap<RequestName, Arc<ApiMetrics>> {
        for buffer in &self.buffers {
            self.apis.take(&mut buffer.samples.lock());
        }
        self.apis.0.lock().clone()
    }

    /// How many requests are waiting for this reason now.
    pub fn waiting(&self, wait: Wait) -> u64 {
        self.buffers.iter().map(|buffer| buffer.waiting[wait as usize].load(Ordering::Relaxed)).sum()
    }

    /// Counts a request for an API or version that the listener does not serve. They share one count, because a client could
    /// name any number of them.
    pub(crate) fn not_served(&self) {
        self.not_served.fetch_add(1, Ordering::Relaxed);
    }

    /// How many such requests there were.
    pub fn not_served_count(&self) -> u64 {
        self.not_served.load(Ordering::Relaxed)
    }

    /// The metrics of a listener. They are reported from the first call on.
    pub fn listener(&self, name: &Arc<str>) -> Arc<ListenerMetrics> {
        self.listeners.lock().entry(name.clone()).or_default().clone()
    }

    /// The metrics of each listener.
    pub fn listeners(&self) -> BTreeMap<Arc<str>, Arc<ListenerMetrics>> {
        self.listeners.lock().clone()
    }

    /// Counts a request in a version that Apache Kafka 4 has removed.
    pub(crate) fn count_deprecated(&self, api_key: ApiKey, api_version: i16, client_software: Option<&str>) {
        let (software_name, software_version) = software_name_and_version(client_software);
        // No follower fetches with such a version.
        let name = if api_key == ApiKey::FETCH { RequestName::FetchConsumer } else { RequestName::Api(api_key) };
        let api_version = api_version.to_string();
        for name in name.counted_as() {
            self.deprecated.with([&name.label(), &api_version, software_name, software_version], |meter| meter.add(1));
        }
    }
}
