//! The figures of `kedge producer-perf-test`, in the words of Apache's tool. Pure.

use std::{collections::BTreeMap, time::Duration};

const REPORTING_INTERVAL: Duration = Duration::from_secs(5);
/// What Kafka's tools call a megabyte.
pub(super) const MB: f64 = 1024.0 * 1024.0;

/// Latencies, counted by whole milliseconds.
#[derive(Debug, Default)]
pub(super) struct Histogram {
    by_ms: BTreeMap<u128, u64>,
    count: u64,
}

impl Histogram {
    pub(super) fn add(&mut self, latency: Duration) {
        *self.by_ms.entry(latency.as_millis()).or_default() += 1;
        self.count += 1;
    }

    /// The value at that share of the sorted latencies.
    pub(super) fn percentile_ms(&self, share: f64) -> u128 {
        let index = (share * self.count as f64) as u64;
        let mut seen = 0;
        let found = self.by_ms.iter().find(|(_, count)| {
            seen += **count;
            seen > index
        });
        found.map_or(0, |(ms, _)| *ms)
    }
}

#[derive(Debug, Default)]
struct Period {
    began: Duration,
    count: u64,
    size_bytes: u64,
    total_latency: Duration,
    max_latency: Duration,
}

impl Period {
    fn add(&mut self, latency: Duration, size_bytes: usize) {
        self.count += 1;
        self.size_bytes += size_bytes as u64;
        self.total_latency += latency;
        self.max_latency = self.max_latency.max(latency);
    }

    /// With so many decimal places for the rate of records, and for latencies.
    fn text(&self, now: Duration, rate_places: usize, places: usize) -> String {
        let seconds = (now - self.began).as_secs_f64();
        format!(
            "{} records sent, {:.rate_places$} records/sec ({:.2} MB/sec), {:.places$} ms avg latency, \
             {:.places$} ms max latency",
            self.count,
            self.count as f64 / seconds,
            self.size_bytes as f64 / MB / seconds,
            self.total_latency.as_secs_f64() * 1000.0 / self.count as f64,
            self.max_latency.as_secs_f64() * 1000.0,
        )
    }
}

/// Times are durations since the start of the test.
#[derive(Debug, Default)]
pub(super) struct Statistics {
    total: Period,
    window: Period,
    latencies: Histogram,
}

impl Statistics {
    /// Counts an acknowledged record.
    pub(super) fn add(&mut self, latency: Duration, size_bytes: usize) {
        self.total.add(latency, size_bytes);
        self.window.add(latency, size_bytes);
        self.latencies.add(latency);
    }

    /// The line of progress, if one is due.
    pub(super) fn progress(&mut self, now: Duration) -> Option<String> {
        if self.window.count == 0 || now < self.window.began + REPORTING_INTERVAL {
            return None;
        }
        let window = std::mem::replace(&mut self.window, Period { began: now, ..Period::default() });
        Some(format!("{}.", window.text(now, 1, 1)))
    }

    /// The last line.
    pub(super) fn total(&self, now: Duration) -> String {
        let [p50, p95, p99, p999] = [0.5, 0.95, 0.99, 0.999].map(|share| self.latencies.percentile_ms(share));
        format!("{}, {p50} ms 50th, {p95} ms 95th, {p99} ms 99th, {p999} ms 99.9th.", self.total.text(now, 6, 2))
    }
}
