//! What a run injected, what it checked, and what it found.

use std::{collections::BTreeMap, fmt, mem::discriminant, time::Duration};

use super::checks::Anomaly;

/// One lost segment makes thousands of anomalies, which must not hide those of another kind.
const ANOMALIES_SHOWN_PER_KIND: usize = 10;

/// See the module.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Summary {
    /// Faults, commands and mistakes, by their kind.
    pub injected: BTreeMap<&'static str, usize>,
    /// How many of what the checks have looked at.
    pub checked: BTreeMap<&'static str, usize>,
    /// For each task that recovered, how long that took after its last fault had ended.
    pub recovery_times: Vec<Duration>,
    /// The run has passed if there are none.
    pub anomalies: Vec<Anomaly>,
}

impl Summary {
    /// Adds one to [`Self::injected`].
    pub fn count_injected(&mut self, kind: &'static str) {
        *self.injected.entry(kind).or_default() += 1;
    }

    /// Adds to [`Self::checked`].
    pub fn count_checked(&mut self, what: &'static str, count: usize) {
        *self.checked.entry(what).or_default() += count;
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (heading, counts) in [("Injected", &self.injected), ("Checked", &self.checked)] {
            writeln!(f, "{heading}:")?;
            counts.iter().try_for_each(|(what, count)| writeln!(f, "{count:>8}  {what}"))?;
        }
        if let Some(slowest) = self.recovery_times.iter().max() {
            let n_rounds = self.recovery_times.len();
            writeln!(f, "{n_rounds:>8}  full recoveries, the slowest in {:.1} s", slowest.as_secs_f64())?;
        }
        if self.anomalies.is_empty() {
            return writeln!(f, "PASSED");
        }
        writeln!(f, "FAILED with {} anomalies:", self.anomalies.len())?;
        let kinds = self.anomalies.chunk_by(|first, second| discriminant(first) == discriminant(second));
        let mut shown = kinds.flat_map(|kind| kind.iter().take(ANOMALIES_SHOWN_PER_KIND));
        shown.try_for_each(|anomaly| writeln!(f, "  {anomaly}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_summary_has_the_counts_and_the_verdict() {
        let mut summary = Summary { injected: [("kills", 2)].into(), ..Summary::default() };
        summary.count_checked("records", 5);
        summary.count_checked("records", 7);
        summary.recovery_times = vec![Duration::from_secs(9), Duration::from_secs(3)];
        let counts = "Injected:\n       2  kills\nChecked:\n      12  records\n       2  full recoveries, the slowest in 9.0 s\n";
        assert_eq!(summary.to_string(), format!("{counts}PASSED\n"));
        summary.anomalies.push(Anomaly::NotRecovered("broker 1".to_owned()));
        assert_eq!(summary.to_string(), format!("{counts}FAILED with 1 anomalies:\n  not recovered: broker 1\n"));
    }
}
