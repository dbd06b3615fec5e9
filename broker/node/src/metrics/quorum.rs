//! The metadata log on this node: Kafka's `raft-metrics`, `raft-channel-metrics` and `broker-metadata-metrics`.

use std::sync::atomic::Ordering;

use kedge_cluster::metadata_source::metrics::MetadataMetrics;
use kedge_metrics::Sensor;
use kedge_net::connector::ChannelMetrics;
use parking_lot::Mutex;

use super::{Page, families::*};

/// The quorum as a voter or an observer sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QuorumView {
    /// Kafka's word for its state.
    pub state: &'static str,
    /// The leader, if one is known.
    pub leader_id: Option<i32>,
    /// Whom it voted for in this epoch, if anybody.
    pub voted_for: Option<i32>,
    /// The quorum's epoch.
    pub epoch: u64,
    /// End of the committed log here.
    pub log_end_offset: i64,
}

/// Derives the record rates from the growth of the log.
#[derive(Debug, Default)]
pub struct QuorumCollector {
    last_end_offset: Mutex<Option<i64>>,
    appended: Sensor,
    fetched: Sensor,
}

impl QuorumCollector {
    /// Adds the metrics of the view that `look` returns, if there is one.
    pub fn collect(&self, look: impl FnOnce() -> Option<QuorumView>, channel: &ChannelMetrics, page: &mut Page) {
        // Locked first, so that two concurrent pages cannot count the same records.
        let mut last_end_offset = self.last_end_offset.lock();
        let Some(view) = look() else { return };
        let growth = last_end_offset.replace(view.log_end_offset).map_or(0, |last| (view.log_end_offset - last).max(0));
        let grown = if view.state == "leader" { &self.appended } else { &self.fetched };
        grown.record(growth as f64);
        page.put(&RAFT_APPEND_RATE, &[], page.read(&self.appended).rate);
        page.put(&RAFT_FETCH_RATE, &[], page.read(&self.fetched).rate);
        page.put(&RAFT_STATE, &[view.state], 1.0);
        page.put_text(&RAFT_STATE_TEXT, view.state);
        page.put(&RAFT_LEADER, &[], f64::from(view.leader_id.unwrap_or(-1)));
        page.put(&RAFT_VOTE, &[], f64::from(view.voted_for.unwrap_or(-1)));
        page.put(&RAFT_EPOCH, &[], view.epoch as f64);
        page.put(&RAFT_HIGH_WATERMARK, &[], view.log_end_offset as f64);
        page.put(&RAFT_LOG_END, &[], view.log_end_offset as f64);
        for (total, rate, sensor) in [
            (&RAFT_REQUESTS, &RAFT_REQUEST_RATE, &channel.requests),
            (&RAFT_RESPONSES, &RAFT_RESPONSE_RATE, &channel.responses),
            (&RAFT_BYTES_OUT, &RAFT_BYTES_OUT_RATE, &channel.outgoing_bytes),
            (&RAFT_BYTES_IN, &RAFT_BYTES_IN_RATE, &channel.incoming_bytes),
        ] {
            let reading = page.read(sensor);
            page.put_row(&[], [(total, reading.total), (rate, reading.rate)]);
        }
    }
}

/// Adds how well a broker keeps up with the metadata log. `now_ms` is in milliseconds since 1970.
pub fn collect_metadata_loading(metrics: &MetadataMetrics, now_ms: i64, page: &mut Page) {
    page.count(&METADATA_LOAD_ERRORS, &[], metrics.load_errors.load(Ordering::Relaxed));
    page.count(&METADATA_APPLY_ERRORS, &[], metrics.apply_errors.load(Ordering::Relaxed));
    if let Some(timestamp_ms) = metrics.observed.lock().and_then(|observed| observed.timestamp_ms) {
        page.put(&LAST_APPLIED_TIMESTAMP, &[], timestamp_ms as f64);
        page.put(&LAST_APPLIED_LAG, &[], now_ms.saturating_sub(timestamp_ms) as f64);
    }
}
