//! The log cleaner: `kafka.log:type=LogCleanerManager`.

use kedge_log::CleanerGauges;

use super::{Page, families::*};

/// Prints how much there is to clean, what cannot be cleaned, and whether anybody does it. `now_ms` is in milliseconds since 1970.
pub fn collect_cleaner(gauges: &CleanerGauges, now_ms: i64, page: &mut Page) {
    page.put(&MAX_DIRTY, &[], (gauges.max_dirty_ratio * 100.0).floor());
    if let Some(last_run_ms) = gauges.last_run_ms {
        page.put(&SINCE_LAST_RUN, &[], (now_ms - last_run_ms) as f64);
    }
    for (directory, count) in &gauges.uncleanable_partitions {
        page.put(&UNCLEANABLE, &[&directory.display().to_string()], *count as f64);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cleaner_is_shown_under_kafkas_names() {
        let uncleanable_partitions = vec![("/data/one".into(), 0), ("/data/two".into(), 3)];
        let gauges = CleanerGauges { max_dirty_ratio: 0.509, last_run_ms: Some(1_000), uncleanable_partitions };
        let mut page = Page::default();
        collect_cleaner(&gauges, 1_250, &mut page);
        let text = page.to_text();
        let values: Vec<&str> = text.lines().filter(|line| !line.starts_with('#')).collect();
        let name = "kafka_log_logcleanermanager";
        assert_eq!(
            values,
            [
                format!("{name}_max_dirty_percent 50"),
                format!("{name}_time_since_last_run_ms 250"),
                format!("{name}_uncleanable_partitions_count{{logDirectory=\"/data/one\"}} 0"),
                format!("{name}_uncleanable_partitions_count{{logDirectory=\"/data/two\"}} 3"),
            ]
        );
    }
}
