//! The definition of a metric. Pure.

/// What a family measures. That decides its Prometheus type and its MBean's attributes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A value that only rises.
    Counter,
    /// A present value.
    Gauge,
    /// A counter with rates per second, and Kafka's word for what it counts.
    Meter(&'static str),
    /// A meter of nanoseconds, whose rates are a fraction of the time.
    TimeMeter(&'static str),
    /// A distribution of values.
    Histogram,
    /// A distribution of times, with rates.
    Timer,
}

/// A metric, with any values of its labels.
#[derive(Debug)]
pub struct Family {
    /// Its name on Kedge's own page. Empty if it exists only as an MBean.
    pub name: &'static str,
    /// What it measures.
    pub kind: Kind,
    /// The names of its labels.
    pub labels: &'static [&'static str],
    /// What it means.
    pub help: &'static str,
    /// Kafka's MBean, with a `*` for each label. If the MBean has several metrics, `#` and the attribute follow. Empty if it has none.
    pub bean: &'static str,
}

impl Family {
    /// What follows [`Family::name`] in the names of its Prometheus metrics.
    pub fn suffixes(&self) -> &'static [&'static str] {
        match self.kind {
            _ if self.name.is_empty() => &[],
            Kind::Histogram | Kind::Timer => &["", "_count", "_max", "_sum"],
            _ => &[""],
        }
    }
}
