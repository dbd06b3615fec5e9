//! The values of a node's metrics at one moment. Pure.

use std::{collections::BTreeMap, fmt, sync::Arc};

use kedge_metrics::{HistogramReading, Instrument, MeterReading};

use crate::{Family, prometheus};

/// The values of a family's labels, in their order. A label that is missing or empty is left out.
pub(crate) type Labels = Arc<[Box<str>]>;

/// The value of a series.
#[derive(Clone, Debug, PartialEq)]
pub enum Reading {
    /// Of a counter or a gauge.
    Number(f64),
    /// Of a gauge that exists only as an MBean.
    Text(String),
    /// Of a meter.
    Meter(MeterReading),
    /// Of a histogram.
    Histogram(Box<HistogramReading>),
    /// Of a timer.
    Timer(Box<(MeterReading, HistogramReading)>),
}

impl From<MeterReading> for Reading {
    fn from(reading: MeterReading) -> Reading {
        Reading::Meter(reading)
    }
}

impl From<HistogramReading> for Reading {
    fn from(reading: HistogramReading) -> Reading {
        Reading::Histogram(Box::new(reading))
    }
}

impl From<(MeterReading, HistogramReading)> for Reading {
    fn from(reading: (MeterReading, HistogramReading)) -> Reading {
        Reading::Timer(Box::new(reading))
    }
}

#[derive(Debug)]
pub(crate) struct Series {
    pub(crate) labels: Labels,
    pub(crate) reading: Reading,
    /// False where Apache Kafka would not register the MBean.
    pub(crate) has_mbean: bool,
}

/// The metrics at one moment. The default page takes every family.
#[derive(Default)]
pub struct Page {
    /// By name and MBean.
    families: BTreeMap<(&'static str, &'static str), (&'static Family, Vec<Series>)>,
    /// If it is set, the page needs only the families that pass it.
    filter: Option<Box<FamilyFilter>>,
    /// The page keeps nothing, and ticks each instrument instead.
    is_tick: bool,
    hides_mbeans: bool,
}

type FamilyFilter = dyn Fn(&Family) -> bool;

impl Page {
    pub(crate) fn for_tick() -> Page {
        Page { is_tick: true, ..Page::default() }
    }

    pub(crate) fn filtered(filter: impl Fn(&Family) -> bool + 'static) -> Page {
        Page { filter: Some(Box::new(filter)), ..Page::default() }
    }

    /// Whether the reader needs any of these families. A collector asks before expensive work.
    pub fn wants_any(&self, families: &[&Family]) -> bool {
        !self.is_tick && self.filter.as_ref().is_none_or(|filter| families.iter().any(|family| filter(family)))
    }

    /// Adds a series. `labels` are the values of the family's labels in their order. Without any, it is the total.
    pub fn put(&mut self, family: &'static Family, labels: &[&str], value: f64) {
        self.put_row(labels, [(family, value)]);
    }

    /// Like [`Page::put`], for a count. It is exact up to 2⁵³, as every value of Prometheus is.
    pub fn count(&mut self, family: &'static Family, labels: &[&str], value: u64) {
        self.put(family, labels, value as f64);
    }

    /// Like [`Page::put`], for a text without labels.
    pub fn put_text(&mut self, family: &'static Family, value: &str) {
        self.push(family, Labels::default(), Reading::Text(value.to_owned()));
    }

    /// Adds a series to each of several families that have the same labels.
    pub fn put_row(&mut self, labels: &[&str], row: impl IntoIterator<Item = (&'static Family, f64)>) {
        let labels = owned(labels);
        for (family, value) in row {
            self.push(family, labels.clone(), Reading::Number(value));
        }
    }

    /// Adds the series of an instrument. A collector passes each instrument either here or to [`Page::read`], exactly once.
    pub fn measure<I>(&mut self, family: &'static Family, labels: &[&str], instrument: &I)
    where
        I: Instrument<Reading: Into<Reading>>,
    {
        match self.is_tick {
            true => instrument.tick(),
            false => self.push(family, owned(labels), instrument.read().into()),
        }
    }

    /// Reads an instrument from which the collector derives series.
    pub fn read<I: Instrument>(&self, instrument: &I) -> I::Reading {
        if self.is_tick {
            instrument.tick();
        }
        instrument.read()
    }

    /// Runs `collect`. Unless `has_mbeans`, its series appear only under Kedge's own names.
    pub fn with_mbeans_if(&mut self, has_mbeans: bool, collect: impl FnOnce(&mut Page)) {
        let before = self.hides_mbeans;
        self.hides_mbeans |= !has_mbeans;
        collect(self);
        self.hides_mbeans = before;
    }

    fn push(&mut self, family: &'static Family, labels: Labels, reading: Reading) {
        if !self.is_tick {
            let (_, series) = self.families.entry((family.name, family.bean)).or_insert((family, Vec::new()));
            series.push(Series { labels, reading, has_mbean: !self.hides_mbeans });
        }
    }

    /// The families that have series, sorted by name.
    pub(crate) fn families(&self) -> impl Iterator<Item = (&'static Family, &[Series])> {
        self.families.values().map(|(family, series)| (*family, series.as_slice()))
    }

    /// Prometheus' text format, with Kedge's own names.
    pub fn to_text(&self) -> String {
        let mut text = String::new();
        prometheus::write_page(self, |_| true, &mut text);
        text
    }
}

fn owned(labels: &[&str]) -> Labels {
    labels.iter().map(|label| Box::from(*label)).collect()
}

impl fmt::Debug for Page {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Page").field("families", &self.families).finish_non_exhaustive()
    }
}
