//! Decides when a stretch of steady load has lasted long enough.

use std::collections::BTreeMap;

use crate::{report::TimestampMs, reports::LatencySample};

/// The acknowledgements of each producer, in their order.
type Samples = BTreeMap<String, Vec<LatencySample>>;

/// A stretch is complete when every producer has a number of further acknowledgements.
///
/// An adaptive load may never reach its rate. Its stretch is also complete after the time that these records would take at that rate, if
/// every producer has an acknowledgement for a record that it sent in the stretch. A cluster that accepts nothing completes no stretch.
#[derive(Debug)]
pub struct Stretch {
    began_ms: TimestampMs,
    counts_before: BTreeMap<String, usize>,
    records: usize,
    adaptive_rate: Option<u32>,
}

impl Stretch {
    pub(crate) fn new(samples: &Samples, records: usize, adaptive_rate: Option<u32>, now_ms: TimestampMs) -> Stretch {
        let counts_before = samples.iter().map(|(producer, samples)| (producer.clone(), samples.len())).collect();
        Stretch { began_ms: now_ms, counts_before, records, adaptive_rate }
    }

    /// `Ok` if it is complete. Otherwise the error says which producer is behind.
    pub fn check(&self, samples: &Samples, now_ms: TimestampMs) -> Result<(), String> {
        let elapsed_ms = now_ms.saturating_sub(self.began_ms);
        let is_time_over =
            self.adaptive_rate.is_some_and(|rate| elapsed_ms * u64::from(rate) >= self.records as u64 * 1000);
        for (producer, count_before) in &self.counts_before {
            let new = &samples[producer][*count_before..];
            let has_written = new.iter().any(|sample| sample.sent_at_ms() >= self.began_ms);
            if new.len() < self.records && !(is_time_over && has_written) {
                let (count, seconds) = (new.len(), elapsed_ms / 1000);
                return Err(format!("the cluster has acknowledged only {count} records of {producer} in {seconds} s"));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BEGAN_MS: TimestampMs = 10_000;

    /// Whether a stretch of three records is complete, if the producer `slow` gets answers for records sent at these times.
    fn is_complete(adaptive_rate: Option<u32>, sent_at_ms: &[TimestampMs], now_ms: TimestampMs) -> bool {
        let sample = |sent_ms: &TimestampMs| LatencySample { acked_at_ms: sent_ms + 500, latency_us: 500_000 };
        let mut samples: Samples = ["fast", "slow"].map(|name| (name.to_owned(), vec![sample(&0)])).into();
        let stretch = Stretch::new(&samples, 3, adaptive_rate, BEGAN_MS);
        samples.get_mut("fast").unwrap().extend([BEGAN_MS; 3].iter().map(sample));
        samples.get_mut("slow").unwrap().extend(sent_at_ms.iter().map(sample));
        stretch.check(&samples, now_ms).is_ok()
    }

    #[test]
    fn a_fixed_load_needs_all_records_of_every_producer() {
        assert!(is_complete(None, &[BEGAN_MS; 3], BEGAN_MS + 500));
        assert!(!is_complete(None, &[BEGAN_MS; 2], BEGAN_MS + 600_000));
    }

    #[test]
    fn an_adaptive_load_needs_the_time_and_a_new_record_of_every_producer() {
        assert!(is_complete(Some(1), &[BEGAN_MS], BEGAN_MS + 3_000));
        assert!(!is_complete(Some(1), &[BEGAN_MS], BEGAN_MS + 2_999));
        assert!(!is_complete(Some(1), &[BEGAN_MS - 1], BEGAN_MS + 600_000));
        assert!(!is_complete(Some(1), &[], BEGAN_MS + 600_000));
    }
}
