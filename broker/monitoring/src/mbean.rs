//! Presents series as the MBeans and attributes that Apache Kafka has for them. Pure.

use std::fmt;

use kedge_metrics::{HistogramReading, MeterReading};

use crate::{
    Family, Kind, Reading,
    object_name::{ObjectName, quoted_if_needed},
    page::Labels,
};

const PERCENTILES: [&str; 6] =
    ["50thPercentile", "75thPercentile", "95thPercentile", "98thPercentile", "99thPercentile", "999thPercentile"];
const MOVING_RATES: [&str; 3] = ["OneMinuteRate", "FiveMinuteRate", "FifteenMinuteRate"];

/// The value of an attribute.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Value<'a> {
    Integer(i64),
    Double(f64),
    Text(&'a str),
}

impl Value<'_> {
    pub(crate) fn number(self) -> Option<f64> {
        match self {
            Value::Integer(value) => Some(value as f64),
            Value::Double(value) => Some(value),
            Value::Text(_) => None,
        }
    }
}

/// As Java prints it, because jmx_exporter's rules can match on the value.
impl fmt::Display for Value<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Value::Integer(value) => write!(f, "{value}"),
            Value::Text(value) => f.write_str(value),
            Value::Double(value) if !value.is_normal() || (1e-3..1e7).contains(&value.abs()) => write!(f, "{value:?}"),
            Value::Double(value) => match format!("{value:E}") {
                text if text.contains('.') => f.write_str(&text),
                text => f.write_str(&text.replace('E', ".0E")),
            },
        }
    }
}

/// The MBeans of a family.
pub(crate) struct MBeans {
    /// Their name, with a `*` for each label.
    pub(crate) template: ObjectName<'static>,
    /// The family's attribute, if it shares its MBeans with others.
    attribute: Option<&'static str>,
    kind: Kind,
}

impl MBeans {
    /// None if the family has no MBean.
    pub(crate) fn of(family: &Family) -> Option<MBeans> {
        let (domain, rest) = family.bean.split_once(':')?;
        let (keys, attribute) = rest.split_once('#').map_or((rest, None), |(keys, attribute)| (keys, Some(attribute)));
        let keys = keys.split(',').filter_map(|key| key.split_once('=')).map(|(key, value)| (key, value.into()));
        Some(MBeans { template: ObjectName { domain, keys: keys.collect() }, attribute, kind: family.kind })
    }

    /// The name of one series' MBean.
    pub(crate) fn name<'a>(&self, labels: &'a Labels) -> ObjectName<'a> {
        let mut labels = labels.iter();
        let keys = self.template.keys.iter().filter_map(|(key, value)| match value == "*" {
            true => labels.next().filter(|label| !label.is_empty()).map(|label| (*key, quoted_if_needed(label))),
            false => Some((*key, value.clone())),
        });
        ObjectName { domain: self.template.domain, keys: keys.collect() }
    }

    /// The attributes of one series. All series of a family have the same ones, in the same order.
    pub(crate) fn attributes<'a>(&self, reading: &'a Reading) -> Vec<(&'static str, Value<'a>)> {
        let single = |value| vec![(self.attribute.unwrap_or("Value"), value)];
        match reading {
            Reading::Number(value) if self.attribute.is_none() && value.fract() == 0.0 => {
                single(Value::Integer(*value as i64))
            }
            Reading::Number(value) => single(Value::Double(*value)),
            Reading::Text(text) => single(Value::Text(text)),
            Reading::Meter(meter) => count(meter.count).chain(self.rates(meter)).collect(),
            Reading::Histogram(histogram) => count(histogram.count).chain(distribution(histogram)).collect(),
            Reading::Timer(timer) => {
                let unit = ("LatencyUnit", Value::Text("MILLISECONDS"));
                count(timer.1.count).chain(self.rates(&timer.0)).chain(distribution(&timer.1)).chain([unit]).collect()
            }
        }
    }

    fn rates<'a>(&self, meter: &MeterReading) -> impl Iterator<Item = (&'static str, Value<'a>)> {
        let (event_type, unit) = match self.kind {
            Kind::TimeMeter(event_type) => (event_type, "NANOSECONDS"),
            Kind::Meter(event_type) => (event_type, "SECONDS"),
            _ => ("calls", "SECONDS"),
        };
        let is_fraction = matches!(self.kind, Kind::TimeMeter(_));
        // A late tick covers more than its share of the time.
        let in_unit = move |per_second: f64| if is_fraction { (per_second / 1e9).min(1.0) } else { per_second };
        let rates = [("MeanRate", meter.mean_rate)].into_iter().chain(MOVING_RATES.into_iter().zip(meter.moving_rates));
        let rates = rates.map(move |(name, rate)| (name, Value::Double(in_unit(rate))));
        rates.chain([("EventType", Value::Text(event_type)), ("RateUnit", Value::Text(unit))])
    }
}

fn count<'a>(count: u64) -> impl Iterator<Item = (&'static str, Value<'a>)> {
    [("Count", Value::Integer(count as i64))].into_iter()
}

fn distribution<'a>(histogram: &HistogramReading) -> impl Iterator<Item = (&'static str, Value<'a>)> {
    let HistogramReading { min, max, mean, standard_deviation, percentiles, .. } = *histogram;
    let values = [("Min", min), ("Max", max), ("Mean", mean), ("StdDev", standard_deviation)];
    values.into_iter().chain(PERCENTILES.into_iter().zip(percentiles)).map(|(name, value)| (name, Value::Double(value)))
}

/// `OneMinuteRate` becomes `one_minute_rate`.
pub(crate) fn snake_case(name: &str) -> String {
    let mut snake = String::new();
    let mut is_in_word = false;
    for c in name.chars() {
        if is_in_word && c.is_ascii_uppercase() {
            snake.push('_');
        }
        snake.push(c.to_ascii_lowercase());
        is_in_word = !c.is_ascii_uppercase() && c != '_';
    }
    snake
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn doubles_are_printed_as_in_java() {
        let printed =
            [0.0, -1.0, 0.001, 0.000_25, 9_999_999.0, 1e7, f64::NAN].map(|value| Value::Double(value).to_string());
        assert_eq!(printed, ["0.0", "-1.0", "0.001", "2.5E-4", "9999999.0", "1.0E7", "NaN"]);
    }
}
