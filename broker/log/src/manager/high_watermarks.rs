//! The text of a log directory's `replication-offset-checkpoint`.
//!
//! It is written every five seconds, and most logs are idle. Their lines are copied from the previous text, which takes
//! a fraction of the time of formatting them again.

use std::ops::Range;
use std::sync::{Arc, Weak};

use super::damaged::DamagedLog;
use crate::checkpoint::{with_header, write_offset_line};
use crate::partition_log::PartitionLog;

#[derive(Default)]
pub(super) struct HighWatermarkText {
    lines: Vec<Line>,
    /// All lines, without the header.
    text: String,
}

struct Line {
    /// It keeps the address from being given to another log.
    log: Weak<PartitionLog>,
    high_watermark: i64,
    /// In the text.
    range: Range<usize>,
}

impl HighWatermarkText {
    /// The file's content for these logs. A line is reused if its log is at the same position as last time.
    pub(super) fn update<'a>(
        &mut self,
        logs: impl Iterator<Item = &'a Arc<PartitionLog>>,
        damaged: &[DamagedLog],
    ) -> String {
        let mut text = String::with_capacity(self.text.len());
        let mut count = 0;
        let logs: Vec<&Arc<PartitionLog>> = logs.collect();
        // Each of these reads misses the CPU's caches. In a loop of their own, the misses overlap.
        let high_watermarks: Vec<i64> = logs.iter().map(|log| log.high_watermark()).collect();
        for (log, high_watermark) in logs.into_iter().zip(high_watermarks) {
            let start = text.len();
            let known = self.lines.get(count).filter(|line| line.log.as_ptr() == Arc::as_ptr(log));
            let is_known = known.is_some();
            match known.filter(|line| line.high_watermark == high_watermark) {
                Some(line) => text.push_str(&self.text[line.range.clone()]),
                None => write_offset_line(&mut text, log.topic_partition(), high_watermark).expect("a String takes it"),
            }
            let range = start..text.len();
            if is_known {
                let line = &mut self.lines[count];
                line.high_watermark = high_watermark;
                line.range = range;
            } else {
                self.lines.truncate(count);
                self.lines.push(Line { log: Arc::downgrade(log), high_watermark, range });
            }
            count += 1;
        }
        self.lines.truncate(count);
        for log in damaged {
            write_offset_line(&mut text, &log.topic_partition, log.high_watermark).expect("a String takes it");
        }
        self.text = text;
        with_header(count + damaged.len(), &self.text)
    }
}
