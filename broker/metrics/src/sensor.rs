//! Statistics over a sliding window, like Kafka's `-rate`, `-avg`, `-max` and `-total` metrics. Pure.

use std::{collections::VecDeque, time::Duration};

use parking_lot::Mutex;

use crate::{Instrument, TICK};

/// See the module. The window has `TICKS` ticks. Kafka's default window varies between 30 and 60 seconds.
#[derive(Debug, Default)]
pub struct Sensor<const TICKS: usize = 9>(Mutex<Samples>);

#[derive(Debug, Default)]
struct Samples {
    total: f64,
    current: Sample,
    complete: VecDeque<Sample>,
}

/// The values of one tick.
#[derive(Debug, Default)]
struct Sample {
    count: u64,
    sum: f64,
    max: f64,
}

/// What a [`Sensor`] shows.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct SensorReading {
    /// The sum of all values so far.
    pub total: f64,
    /// The sum of the values in the window per second, as of the last tick.
    pub rate: f64,
    /// Their average. As in Kafka, it is NaN if the window is empty.
    pub average: f64,
    /// Their maximum, or NaN.
    pub max: f64,
}

impl<const TICKS: usize> Sensor<TICKS> {
    /// Records a value that is not negative.
    pub fn record(&self, value: f64) {
        let mut samples = self.0.lock();
        samples.total += value;
        samples.current.count += 1;
        samples.current.sum += value;
        samples.current.max = samples.current.max.max(value);
    }

    /// Records a time in milliseconds.
    pub fn record_time(&self, time: Duration) {
        self.record(time.as_secs_f64() * 1000.0);
    }
}

impl<const TICKS: usize> Instrument for Sensor<TICKS> {
    type Reading = SensorReading;

    fn tick(&self) {
        let mut samples = self.0.lock();
        let ended = std::mem::take(&mut samples.current);
        samples.complete.truncate(TICKS - 1);
        samples.complete.push_front(ended);
    }

    fn read(&self) -> SensorReading {
        let samples = self.0.lock();
        let window = || samples.complete.iter().chain([&samples.current]).filter(|sample| sample.count > 0);
        let complete_sum = samples.complete.iter().fold(0.0, |sum, sample| sum + sample.sum);
        let count: u64 = window().map(|sample| sample.count).sum();
        SensorReading {
            total: samples.total,
            rate: complete_sum / (TICKS as f64 * TICK.as_secs_f64()),
            average: (complete_sum + samples.current.sum) / count as f64,
            max: window().map(|sample| sample.max).fold(f64::NAN, f64::max),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_leave_the_window_but_not_the_total() {
        let sensor = Sensor::<2>::default();
        sensor.record(30.0);
        sensor.tick();
        sensor.record(10.0);
        sensor.tick();
        assert_eq!(sensor.read(), SensorReading { total: 40.0, rate: 4.0, average: 20.0, max: 30.0 });
        sensor.tick();
        assert_eq!(sensor.read(), SensorReading { total: 40.0, rate: 1.0, average: 10.0, max: 10.0 });
        sensor.tick();
        let empty = sensor.read();
        assert!(empty.rate == 0.0 && empty.average.is_nan() && empty.max.is_nan(), "{empty:?}");
    }
}
