//! The instruments behind Kafka's metrics: [`Meter`], [`Histogram`], [`Timer`] and [`Sensor`]. [`PerClient`] bounds their
//! number where clients choose the labels.
//!
//! No instrument reads a clock, so recording a value is cheap. Instead, one task of the node calls [`Instrument::tick`] on
//! each of them every [`TICK`].

mod histogram;
mod meter;
mod per_client;
mod sensor;

use std::time::Duration;

pub use self::{
    histogram::{Histogram, HistogramReading, PERCENTILES, Timer},
    meter::{Meter, MeterReading},
    per_client::{CLIENTS_MAX, PerClient},
    sensor::{Sensor, SensorReading},
};

/// The time between two ticks. Kafka's meters update their rates equally often.
pub const TICK: Duration = Duration::from_secs(5);

/// Something that measures over time.
pub trait Instrument {
    /// What it shows.
    type Reading;

    /// Tells it that [`TICK`] has passed.
    fn tick(&self);

    /// What it shows now.
    fn read(&self) -> Self::Reading;
}
