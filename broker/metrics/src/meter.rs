//! A counter with moving averages of its rate, like Kafka's `...PerSec` metrics. Pure.

use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;

use crate::{Instrument, TICK};

/// How far a tick moves the one-, five- and fifteen-minute rates towards the current rate: 1 − e^(−tick / period).
const STEPS: [f64; 3] = [0.079_955_585_370_676_7, 0.016_528_546_178_382_5, 0.005_540_151_995_103_3];

/// See the module.
#[derive(Debug, Default)]
pub struct Meter {
    count: AtomicU64,
    at_last_tick: Mutex<Rates>,
}

#[derive(Debug, Default)]
struct Rates {
    ticks: u64,
    count: u64,
    moving: [f64; 3],
}

/// What a [`Meter`] shows. The rates are per second, as of the last tick.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct MeterReading {
    /// All events so far.
    pub count: u64,
    /// The rate since the meter was created.
    pub mean_rate: f64,
    /// The moving averages over one, five and fifteen minutes.
    pub moving_rates: [f64; 3],
}

impl Meter {
    /// Counts events.
    pub fn add(&self, count: u64) {
        self.count.fetch_add(count, Ordering::Relaxed);
    }

    /// Follows a total that is counted elsewhere.
    pub fn raise_to(&self, total: u64) {
        self.count.fetch_max(total, Ordering::Relaxed);
    }

    /// All events so far.
    pub fn count(&self) -> u64 {
        self.count.load(Ordering::Relaxed)
    }
}

impl Instrument for Meter {
    type Reading = MeterReading;

    fn tick(&self) {
        let mut rates = self.at_last_tick.lock();
        let count = self.count();
        let current = (count - rates.count) as f64 / TICK.as_secs_f64();
        let steps = if rates.ticks == 0 { [1.0; 3] } else { STEPS };
        for (moving, step) in rates.moving.iter_mut().zip(steps) {
            *moving += step * (current - *moving);
        }
        rates.ticks += 1;
        rates.count = count;
    }

    fn read(&self) -> MeterReading {
        let rates = self.at_last_tick.lock();
        let mean_rate = rates.count as f64 / (rates.ticks.max(1) as f64 * TICK.as_secs_f64());
        MeterReading { count: self.count(), mean_rate, moving_rates: rates.moving }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_rate_falls_to_one_over_e_in_its_period() {
        for (index, ticks) in [12, 60, 180].into_iter().enumerate() {
            let meter = Meter::default();
            meter.add(500);
            assert_eq!(meter.read(), MeterReading { count: 500, ..Default::default() });
            meter.tick();
            assert_eq!(meter.read(), MeterReading { count: 500, mean_rate: 100.0, moving_rates: [100.0; 3] });
            (0..ticks).for_each(|_| meter.tick());
            assert!((meter.read().moving_rates[index] - 100.0 / std::f64::consts::E).abs() < 1e-6);
            assert_eq!(meter.read().mean_rate, 100.0 / f64::from(ticks + 1));
        }
    }
}
