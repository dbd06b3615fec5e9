//! Prints samples as a version of jmx_exporter does.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use super::{rules::bean_text, scrape::Sample};
use crate::{
    mbean::{MBeans, Value},
    prometheus::{with_label, write_header, write_sample},
};

/// The two ways in which the agent's versions treat what the rules produce.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Naming {
    /// Names stay as they are. Of several series with the same labels, the first one is kept.
    Version0,
    /// Exactly the counters end in `_total`. If labels repeat, the metric gets the label `_objectname`.
    Version1,
}

/// Writes the metrics whose name `is_wanted`, and returns their names.
pub(super) fn write(
    samples: &[Sample<'_>],
    naming: Naming,
    is_wanted: impl Fn(&str) -> bool,
    text: &mut String,
) -> BTreeSet<String> {
    let mut metrics: BTreeMap<&str, Vec<&Sample<'_>>> = BTreeMap::new();
    for same_name in samples.chunk_by(|one, other| one.target.metric.name == other.target.metric.name) {
        let name = same_name[0].target.metric.name.as_str();
        let name = if naming == Naming::Version1 { without_reserved_suffixes(name) } else { name };
        metrics.entry(name).or_default().extend(same_name);
    }
    let mut written = BTreeSet::new();
    for (name, samples) in metrics {
        let first = &samples[0].target.metric;
        let is_mixed = samples.iter().any(|sample| sample.target.metric.metric_type != first.metric_type);
        let metric_type = if is_mixed { "untyped" } else { first.metric_type };
        let suffix = if naming == Naming::Version1 && metric_type == "counter" { "_total" } else { "" };
        let name = format!("{name}{suffix}");
        if is_wanted(&name) {
            write_header(&name, first.help.as_deref().unwrap_or(samples[0].family.help), metric_type, text);
            write_series(&name, &samples, naming, text);
            written.insert(name);
        }
    }
    written
}

fn write_series(name: &str, samples: &[&Sample<'_>], naming: Naming, text: &mut String) {
    let mut seen: HashSet<&str> = HashSet::with_capacity(samples.len());
    let distinct: Vec<_> = samples.iter().filter(|sample| seen.insert(&sample.target.labels)).collect();
    if naming == Naming::Version0 || distinct.len() == samples.len() {
        return distinct
            .iter()
            .for_each(|sample| write_sample(name, &sample.target.labels, Value::Double(sample.value), text));
    }
    for sample in samples {
        let bean = MBeans::of(sample.family).expect("a sample comes from an MBean").name(sample.labels);
        let labels = with_label(&sample.target.labels, "_objectname", &(bean_text(&bean) + sample.attribute));
        write_sample(name, &labels, Value::Double(sample.value), text);
    }
}

fn without_reserved_suffixes(name: &str) -> &str {
    match ["_total", "_created", "_bucket", "_info"].into_iter().find_map(|suffix| name.strip_suffix(suffix)) {
        Some("") => &name[1..],
        Some(shorter) => without_reserved_suffixes(shorter),
        None => name,
    }
}
