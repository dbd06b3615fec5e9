//! Prometheus' text format, and a page in that format under Kedge's own names. Pure.

use std::fmt::Write as _;

use crate::{Family, Kind, Page, Reading, page::Series};

/// The media type of the format.
pub const CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

/// The `quantile` label that the usual jmx_exporter rules give to each of Kafka's percentiles.
const QUANTILES: [&str; 6] = ["0.50", "0.75", "0.95", "0.98", "0.99", "0.999"];

/// `name="value",other="value"`, without the labels whose value is empty.
pub(crate) fn label_text<'a>(labels: impl Iterator<Item = (&'a str, &'a str)>) -> String {
    let mut text = String::new();
    for (name, value) in labels.filter(|(_, value)| !value.is_empty()) {
        text.extend([if text.is_empty() { "" } else { "," }, name, "=\""]);
        for c in value.chars() {
            match c {
                '\\' => text.push_str("\\\\"),
                '"' => text.push_str("\\\""),
                '\n' => text.push_str("\\n"),
                c => text.push(c),
            }
        }
        text.push('"');
    }
    text
}

/// `labels` with one more.
pub(crate) fn with_label(labels: &str, name: &str, value: &str) -> String {
    let comma = if labels.is_empty() { "" } else { "," };
    format!("{labels}{comma}{}", label_text([(name, value)].into_iter()))
}

pub(crate) fn write_header(name: &str, help: &str, metric_type: &str, text: &mut String) {
    let help = help.replace('\\', "\\\\").replace('\n', "\\n");
    text.extend(["# HELP ", name, " ", &help, "\n# TYPE ", name, " ", metric_type, "\n"]);
}

pub(crate) fn write_sample(name: &str, labels: &str, value: impl std::fmt::Display, text: &mut String) {
    text.push_str(name);
    if !labels.is_empty() {
        text.extend(["{", labels, "}"]);
    }
    writeln!(text, " {value}").expect("a String takes every write");
}

/// Writes the metrics whose name `is_wanted`, with sorted series.
pub(crate) fn write_page(page: &Page, is_wanted: impl Fn(&str) -> bool, text: &mut String) {
    for (family, series) in page.families() {
        for suffix in family.suffixes() {
            let name = format!("{}{suffix}", family.name);
            if is_wanted(&name) {
                write_metric(family, &name, suffix, series, text);
            }
        }
    }
}

fn write_metric(family: &Family, name: &str, suffix: &str, series: &[Series], text: &mut String) {
    let labels_of =
        |series: &Series| label_text(family.labels.iter().copied().zip(series.labels.iter().map(|it| &**it)));
    let mut sorted: Vec<(String, &Reading)> =
        series.iter().map(|series| (labels_of(series), &series.reading)).collect();
    sorted.sort_unstable_by(|one, other| one.0.cmp(&other.0));
    debug_assert!(sorted.windows(2).all(|pair| pair[0].0 != pair[1].0), "{name} is printed twice");
    let is_counter = matches!(family.kind, Kind::Counter | Kind::Meter(_) | Kind::TimeMeter(_))
        || matches!(suffix, "_count" | "_sum");
    write_header(name, family.help, if is_counter { "counter" } else { "gauge" }, text);
    for (labels, reading) in sorted {
        let histogram = match reading {
            Reading::Histogram(histogram) => histogram,
            Reading::Timer(timer) => &timer.1,
            Reading::Number(value) => {
                write_sample(name, &labels, value, text);
                continue;
            }
            Reading::Meter(meter) => {
                write_sample(name, &labels, meter.count, text);
                continue;
            }
            Reading::Text(_) => continue,
        };
        match suffix {
            "_count" => write_sample(name, &labels, histogram.count, text),
            "_max" => write_sample(name, &labels, histogram.max, text),
            "_sum" => write_sample(name, &labels, histogram.sum, text),
            _ => {
                for (quantile, value) in QUANTILES.into_iter().zip(histogram.percentiles) {
                    write_sample(name, &with_label(&labels, "quantile", quantile), value, text);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_node::{LEADERS, registry};

    #[test]
    fn a_page_is_prometheus_text() {
        insta::assert_snapshot!(registry().page().to_text());
    }

    #[test]
    #[should_panic(expected = "kafka_leaders is printed twice")]
    fn a_series_stands_once() {
        let mut page = Page::default();
        page.put(&LEADERS, &[], 1.0);
        page.put(&LEADERS, &[], 2.0);
        page.to_text();
    }
}
