//! Prints the records that `kedge consume` reads.

use std::io::Write;

use kedge_client::consumer::Sink;
use kedge_protocol::batch::{RecordView, TimestampType};

use super::format::Formatter;

pub(super) struct Printer<W> {
    formatter: Formatter,
    out: W,
    unwritten: Vec<u8>,
    count: u64,
}

impl<W> Printer<W> {
    pub(super) fn new(formatter: Formatter, out: W) -> Printer<W> {
        Printer { formatter, out, unwritten: Vec::new(), count: 0 }
    }

    /// The number of records so far.
    pub(super) fn count(&self) -> u64 {
        self.count
    }
}

impl<W: Write> Sink for Printer<W> {
    fn record(&mut self, partition: i32, record: &RecordView<'_>, timestamp_type: TimestampType) {
        self.formatter.write(partition, record, timestamp_type, &mut self.unwritten);
        self.count += 1;
    }

    fn flush(&mut self) -> bool {
        self.out.write_all(&std::mem::take(&mut self.unwritten)).and_then(|()| self.out.flush()).is_ok()
    }
}
