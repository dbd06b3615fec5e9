//! Histograms whose percentiles favor recent values, like those of Kafka. Pure.
//!
//! Kafka keeps a random sample of 1,028 values, in which the chance of a value halves every 46 seconds. Here every value is
//! counted, and its weight decays equally fast. As in Kafka, the decay stops at the weight of 1,028 values, so the
//! percentiles of a rare event stay until new values replace them.

use std::time::Duration;

use parking_lot::Mutex;

use crate::{Instrument, Meter, MeterReading};

/// The percentiles that Kafka reports.
pub const PERCENTILES: [f64; 6] = [0.5, 0.75, 0.95, 0.98, 0.99, 0.999];

/// Percentiles are exact to 1 %.
const SIGNIFICANT_DIGITS: u8 = 2;
/// The weight of a new value. The library counts in integers, and a weight must be able to decay.
const WEIGHT: u64 = 1 << 16;
const TOTAL_WEIGHT_MIN: u64 = 1028 * WEIGHT;
/// e^(−0.015 × 5), from Kafka's decay constant per second.
const DECAY_PER_TICK: f64 = 0.927_743;

/// See the module. It stores integers, and reports them divided by `UNIT`: by default, microseconds as milliseconds.
#[derive(Debug, Default)]
pub struct Histogram<const UNIT: u32 = 1000>(Mutex<Option<Values>>);

#[derive(Debug)]
struct Values {
    count: u64,
    sum: f64,
    sum_of_squares: f64,
    min: u64,
    max: u64,
    recent: hdrhistogram::Histogram<u64>,
}

/// What a [`Histogram`] shows. Only the percentiles favor recent values. As in Kafka, all is 0 before the first value.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct HistogramReading {
    /// The number of values.
    pub count: u64,
    /// Their sum.
    pub sum: f64,
    /// The smallest.
    pub min: f64,
    /// The largest.
    pub max: f64,
    /// Their mean.
    pub mean: f64,
    /// Their sample standard deviation.
    pub standard_deviation: f64,
    /// One value for each of [`PERCENTILES`].
    pub percentiles: [f64; 6],
}

impl Values {
    fn new() -> Values {
        let recent = hdrhistogram::Histogram::new(SIGNIFICANT_DIGITS).expect("the library supports up to five digits");
        Values { count: 0, sum: 0.0, sum_of_squares: 0.0, min: u64::MAX, max: 0, recent }
    }

    fn record(&mut self, value: u64) {
        self.count += 1;
        self.sum += value as f64;
        self.sum_of_squares += value as f64 * value as f64;
        self.min = self.min.min(value);
        self.max = self.max.max(value);
        if self.recent.record_n(value, WEIGHT).is_err() {
            self.recent.saturating_record_n(value, WEIGHT);
        }
    }
}

impl<const UNIT: u32> Histogram<UNIT> {
    /// Records several values under one lock.
    pub fn record_all(&self, values: impl IntoIterator<Item = u64>) {
        let mut stored = self.0.lock();
        for value in values {
            stored.get_or_insert_with(Values::new).record(value);
        }
    }
}

impl Histogram {
    /// Records a time.
    pub fn record(&self, time: Duration) {
        self.record_all([time.as_micros() as u64]);
    }
}

impl<const UNIT: u32> Instrument for Histogram<UNIT> {
    type Reading = HistogramReading;

    fn tick(&self) {
        let mut stored = self.0.lock();
        let Some(values) = stored.as_mut().filter(|values| values.recent.len() > TOTAL_WEIGHT_MIN) else { return };
        let mut decayed = hdrhistogram::Histogram::new_from(&values.recent);
        for bucket in values.recent.iter_recorded() {
            let weight = bucket.count_at_value() as f64 * DECAY_PER_TICK;
            decayed.saturating_record_n(bucket.value_iterated_to(), weight as u64);
        }
        values.recent = decayed;
    }

    fn read(&self) -> HistogramReading {
        let stored = self.0.lock();
        let Some(values) = stored.as_ref() else { return HistogramReading::default() };
        let unit = f64::from(UNIT);
        let mean = values.sum / values.count as f64;
        let variance = (values.sum_of_squares - values.sum * mean).max(0.0) / (values.count - 1).max(1) as f64;
        HistogramReading {
            count: values.count,
            sum: values.sum / unit,
            min: values.min as f64 / unit,
            max: values.max as f64 / unit,
            mean: mean / unit,
            standard_deviation: variance.sqrt() / unit,
            // The library returns the upper end of a bucket.
            percentiles: PERCENTILES.map(|share| values.recent.value_at_quantile(share).min(values.max) as f64 / unit),
        }
    }
}

/// How often something happens and how long it takes, like Kafka's `...RateAndTimeMs` metrics.
#[derive(Debug, Default)]
pub struct Timer {
    rate: Meter,
    times: Histogram,
}

impl Timer {
    /// Records one occurrence.
    pub fn record(&self, time: Duration) {
        self.rate.add(1);
        self.times.record(time);
    }
}

impl Instrument for Timer {
    type Reading = (MeterReading, HistogramReading);

    fn tick(&self) {
        self.rate.tick();
        self.times.tick();
    }

    fn read(&self) -> Self::Reading {
        (self.rate.read(), self.times.read())
    }
}

#[cfg(test)]
mod tests {
    use std::iter::repeat_n;

    use super::*;

    #[test]
    fn it_reports_milliseconds() {
        let histogram: Histogram = Histogram::default();
        assert_eq!(histogram.read(), HistogramReading::default());
        (1..=1000).for_each(|ms| histogram.record(Duration::from_millis(ms)));
        let reading = histogram.read();
        assert_eq!((reading.count, reading.min, reading.max, reading.mean), (1000, 1.0, 1000.0, 500.5));
        assert!((reading.standard_deviation - 288.819).abs() < 0.001, "{reading:?}");
        for (found, share) in reading.percentiles.into_iter().zip(PERCENTILES) {
            assert!((found / (share * 1000.0) - 1.0).abs() < 0.01, "{reading:?}");
        }
    }

    #[test]
    fn percentiles_follow_a_change_however_long_the_node_has_run() {
        let histogram = Histogram::<1>::default();
        let run = |value, ticks| {
            for _ in 0..ticks {
                histogram.record_all(repeat_n(value, 200));
                histogram.tick();
            }
            histogram.read()
        };
        run(1, 1000);
        assert_eq!(run(90, 1).percentiles, [1.0, 1.0, 90.0, 90.0, 90.0, 90.0]);
        assert_eq!(run(90, 10).percentiles, [90.0; 6]);
        let recovered = run(1, 90);
        assert_eq!((recovered.percentiles, recovered.max), ([1.0; 6], 90.0));
    }

    #[test]
    fn an_idle_histogram_keeps_its_percentiles() {
        let histogram = Histogram::<1>::default();
        histogram.record_all(repeat_n(7, 5000).chain([u64::MAX]));
        (0..1000).for_each(|_| histogram.tick());
        assert_eq!(histogram.read().percentiles, [7.0; 6]);
    }
}
