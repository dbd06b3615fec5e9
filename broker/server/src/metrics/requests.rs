//! Requests by API, connections by listener.

use std::borrow::Cow;

use kedge_net::{
    node_api::NODE_API,
    request_metrics::RequestMetrics,
    rights::{
        COMPARE_LOGS_API, METADATA_BACKUP_API, METADATA_LOG_ID_API, RAFT_RPC_API, SCRUB_API, TRANSFER_LEADERSHIP_API,
    },
};
use kedge_protocol::ApiKey;

use super::{Page, families::*};

/// No two APIs have the same, also of those that Kafka does not know.
fn label(key: ApiKey) -> Cow<'static, str> {
    match key {
        RAFT_RPC_API => "KedgeRaft".into(),
        COMPARE_LOGS_API => "KedgeCompareLogs".into(),
        TRANSFER_LEADERSHIP_API => "KedgeTransferLeadership".into(),
        METADATA_LOG_ID_API => "KedgeMetadataLogId".into(),
        METADATA_BACKUP_API => "KedgeMetadataBackup".into(),
        SCRUB_API => "KedgeScrub".into(),
        NODE_API => "KedgeNode".into(),
        _ if key.info().is_some() => key.name().into(),
        _ => key.0.to_string().into(),
    }
}

/// Prints them.
pub fn collect_requests(metrics: &RequestMetrics, page: &mut Page) {
    let mut all_sendfile_bytes = 0;
    for (key, counts) in metrics.counts() {
        let labels = [&*label(key)];
        page.count(&REQUESTS, &labels, counts.requests);
        page.count(&REQUEST_TIMES_COUNT, &labels, counts.requests);
        page.put(&REQUEST_TIMES_SUM, &labels, counts.total.as_micros() as f64 / 1000.0);
        page.put(&REQUEST_TIMES_MAX, &labels, counts.max.as_micros() as f64 / 1000.0);
        page.count(&REQUESTS_CLOSED, &labels, counts.closed);
        page.count(&RESPONSE_BYTES, &labels, counts.sent.copied + counts.sent.by_sendfile);
        all_sendfile_bytes += counts.sent.by_sendfile;
    }
    page.count(&SENDFILE_BYTES, &[], all_sendfile_bytes);
    page.count(&REQUESTS_NOT_SERVED, &[], metrics.not_served_count());
    for (listener_name, count) in metrics.handshakes_failed() {
        page.count(&HANDSHAKES_FAILED, &[&listener_name], count);
    }
    for (listener_name, count) in metrics.connections() {
        page.count(&CONNECTIONS, &[&listener_name], count);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use kedge_net::request_metrics::SentBytes;

    use super::*;

    #[test]
    fn each_private_api_has_a_series_of_its_own() {
        let metrics = RequestMetrics::default();
        let apis = [(RAFT_RPC_API, "KedgeRaft"), (NODE_API, "KedgeNode"), (ApiKey(30_001), "30001")];
        apis.iter().for_each(|(key, _)| metrics.api(*key).answered(Duration::ZERO));
        let mut page = Page::default();
        collect_requests(&metrics, &mut page);
        let text = page.to_text();
        for (_, name) in apis {
            assert!(text.contains(&format!("requests_total{{request=\"{name}\"}} 1")), "{text}");
        }
    }

    #[test]
    fn counts_by_api_and_listener() {
        let metrics = RequestMetrics::default();
        let fetch = metrics.api(ApiKey::FETCH);
        fetch.answered(Duration::from_millis(3));
        fetch.answered(Duration::from_micros(500));
        fetch.sent(SentBytes { copied: 40, by_sendfile: 1000 });
        metrics.api(ApiKey::PRODUCE).closed();
        metrics.not_served();
        let _alive = metrics.connected(&"PLAINTEXT".into());
        drop(metrics.connected(&"PLAINTEXT".into()));
        let mut page = Page::default();
        collect_requests(&metrics, &mut page);
        let text: Vec<String> =
            page.to_text().lines().filter(|line| !line.starts_with('#')).map(str::to_owned).collect();
        insta::assert_snapshot!(text.join("\n"), @r#"
        kafka_network_requestmetrics_requests_total{request="Fetch"} 2
        kafka_network_requestmetrics_requests_total{request="Produce"} 0
        kafka_network_requestmetrics_totaltimems_count{request="Fetch"} 2
        kafka_network_requestmetrics_totaltimems_count{request="Produce"} 0
        kafka_network_requestmetrics_totaltimems_max{request="Fetch"} 3
        kafka_network_requestmetrics_totaltimems_max{request="Produce"} 0
        kafka_network_requestmetrics_totaltimems_sum{request="Fetch"} 3.5
        kafka_network_requestmetrics_totaltimems_sum{request="Produce"} 0
        kafka_server_socket_server_metrics_connection_count{listener="PLAINTEXT"} 1
        kedge_network_requests_closed_total{request="Fetch"} 0
        kedge_network_requests_closed_total{request="Produce"} 1
        kedge_network_requests_not_served_total 1
        kedge_network_response_bytes_total{request="Fetch"} 1040
        kedge_network_response_bytes_total{request="Produce"} 0
        kedge_network_sendfile_bytes_total 1000
        "#);
    }
}
