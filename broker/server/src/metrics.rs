//! `/metrics` in Prometheus' text form, under the names that jmx_exporter's example rules and Strimzi's boards use.
//!
//! Parts of the node keep their own counters; a collector reads them when a page is asked for. A series exists exactly as long as what
//! it counts, and every name is one of [`families::FAMILIES`].

mod cleaner;
mod cluster;
pub mod families;
mod groups;
mod migration;
mod process;
mod quorum;
mod replicas;
mod requests;
mod threads;

use std::{
    collections::BTreeMap,
    fmt::{self, Write as _},
    sync::Arc,
};

use parking_lot::Mutex;

pub use cleaner::collect_cleaner;
pub use cluster::{collect_broker_state, collect_cluster};
use families::{Family, Kind};
pub use groups::collect_groups;
pub use migration::{CanaryFigures, MigrationView, collect_migration};
pub use process::{collect_info, collect_process};
pub use quorum::{VoterView, collect_quorum};
pub use replicas::collect_replicas;
pub use requests::collect_requests;
pub use threads::IdleThreads;

/// A label set, as it is printed, and its value.
type Series = (Arc<str>, f64);

/// One answer to `/metrics`, being filled.
#[derive(Debug, Default)]
pub struct Page {
    /// The series of each family by name.
    families: BTreeMap<&'static str, (&'static Family, Vec<Series>)>,
}

impl Page {
    /// Adds a series. `labels` are the values of the family's labels in their order; without any, it stands for all of them.
    pub fn put(&mut self, family: &'static Family, labels: &[&str], value: f64) {
        self.put_row(labels, [(family, value)]);
    }

    /// Adds a series to each of several families that have the same labels.
    pub fn put_row<const N: usize>(&mut self, labels: &[&str], row: [(&'static Family, f64); N]) {
        let labels: Arc<str> = label_text(row[0].0.labels, labels).into();
        for (family, value) in row {
            let (_, series) = self.families.entry(family.name).or_insert((family, Vec::new()));
            series.push((labels.clone(), value));
        }
    }

    /// The same for what is counted.
    pub fn count(&mut self, family: &'static Family, labels: &[&str], value: u64) {
        // Exact up to 2⁵³, as every value of Prometheus is.
        self.put(family, labels, value as f64);
    }

    /// The page's text, families and series sorted.
    ///
    /// # Panics
    /// If a series was put twice.
    pub fn to_text(&self) -> String {
        let mut text = String::new();
        for (name, (family, series)) in &self.families {
            let mut series: Vec<&Series> = series.iter().collect();
            series.sort_unstable_by(|one, other| one.0.cmp(&other.0));
            debug_assert!(series.windows(2).all(|pair| pair[0].0 != pair[1].0), "{name} is printed twice");
            let kind = match family.kind {
                Kind::Counter => "counter",
                Kind::Gauge => "gauge",
            };
            writeln!(text, "# HELP {name} {}\n# TYPE {name} {kind}", family.help).expect("a String takes every write");
            for (labels, value) in series {
                writeln!(text, "{name}{labels} {value}").expect("a String takes every write");
            }
        }
        text
    }
}

fn label_text(names: &[&str], values: &[&str]) -> String {
    if values.is_empty() {
        return String::new();
    }
    let mut text = String::from("{");
    for (index, (name, value)) in names.iter().zip(values).enumerate() {
        let comma = if index == 0 { "" } else { "," };
        write!(text, "{comma}{name}=\"").expect("a String takes every write");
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
    text.push('}');
    text
}

type Collector = Box<dyn Fn(&mut Page) + Send + Sync>;

/// Everything that is printed.
#[derive(Default)]
pub struct Registry {
    collectors: Mutex<Vec<Collector>>,
}

impl fmt::Debug for Registry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Registry").finish_non_exhaustive()
    }
}

impl Registry {
    /// A registry that prints nothing yet.
    pub fn new() -> Registry {
        Registry::default()
    }

    /// Adds a part of the node; it is asked each time a page is.
    pub fn add(&self, collector: impl Fn(&mut Page) + Send + Sync + 'static) {
        self.collectors.lock().push(Box::new(collector));
    }

    /// The text of `/metrics`.
    pub fn page(&self) -> String {
        let mut page = Page::default();
        for collector in self.collectors.lock().iter() {
            collector(&mut page);
        }
        page.to_text()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    static FIRST: Family = Family { name: "a", kind: Kind::Gauge, labels: &[], help: "First.", bean: "" };
    static SECOND: Family =
        Family { name: "b_total", kind: Kind::Counter, labels: &["topic", "x"], help: "Second.", bean: "" };

    #[test]
    fn a_page_is_prometheus_text() {
        let registry = Registry::new();
        registry.add(|page| page.count(&SECOND, &["a\"b\\c\nd", "1"], 3));
        registry.add(|page| {
            page.count(&SECOND, &[], 7);
            page.put(&FIRST, &[], 0.5);
        });
        insta::assert_snapshot!(registry.page(), @r#"
        # HELP a First.
        # TYPE a gauge
        a 0.5
        # HELP b_total Second.
        # TYPE b_total counter
        b_total 7
        b_total{topic="a\"b\\c\nd",x="1"} 3
        "#);
    }

    #[test]
    #[should_panic(expected = "a is printed twice")]
    fn a_series_stands_once() {
        let mut page = Page::default();
        page.put(&FIRST, &[], 1.0);
        page.put(&FIRST, &[], 2.0);
        page.to_text();
    }
}
