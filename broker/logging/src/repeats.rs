//! Counts the lines that repeat within one period, so that a client that retries a denied request does not fill the disk. Pure.

use std::{collections::BTreeMap, time::Duration};

pub(super) const PERIOD: Duration = Duration::from_secs(60);
/// How often the same line is written in one period.
const WRITTEN_MAX: u64 = 10;
/// The memory for the messages of one period. A message that does not fit is always written.
const MESSAGE_BYTES_MAX: usize = 4 << 20;

/// How often each message has occurred in this period.
#[derive(Debug, Default)]
pub(super) struct Repeats {
    counts: BTreeMap<String, u64>,
    message_bytes: usize,
}

impl Repeats {
    /// Counts a line, and says whether to write it.
    pub(super) fn admit(&mut self, message: &str) -> bool {
        if let Some(count) = self.counts.get_mut(message) {
            *count += 1;
            return *count <= WRITTEN_MAX;
        }
        if self.message_bytes + message.len() <= MESSAGE_BYTES_MAX {
            self.message_bytes += message.len();
            self.counts.insert(message.to_owned(), 1);
        }
        true
    }

    /// Each message that was not always written, and how often it was not.
    pub(super) fn withheld(self) -> impl Iterator<Item = (String, u64)> {
        let repeated = self.counts.into_iter().filter(|(_, count)| *count > WRITTEN_MAX);
        repeated.map(|(message, count)| (message, count - WRITTEN_MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_table_withholds_no_new_message() {
        let mut repeats = Repeats::default();
        assert!(repeats.admit(&"x".repeat(MESSAGE_BYTES_MAX)));
        assert!((0..2 * WRITTEN_MAX).all(|_| repeats.admit("denied")));
        assert_eq!((repeats.counts.len(), repeats.withheld().count()), (1, 0));
    }
}
