//! Requests by API, and connections by listener.

use std::sync::atomic::Ordering;

use kedge_net::request_metrics::{ApiMetrics, ListenerMetrics, Phase, RequestMetrics, RequestName, Wait};
use kedge_protocol::ErrorCode;

use super::{Page, families::*};

/// Adds the metrics of all listeners.
pub fn collect_requests(metrics: &RequestMetrics, page: &mut Page) {
    let apis = metrics.apis();
    for (name, api) in &apis {
        collect_api(*name, api, page);
    }
    page.count(&SENDFILE_BYTES, &[], apis.values().map(|api| api.sent.lock().by_sendfile).sum());
    page.count(&REQUESTS_NOT_SERVED, &[], metrics.not_served_count());
    page.count(&DROPPED_MEASUREMENTS, &["deprecated_requests"], metrics.deprecated.dropped());
    for entry in page.read(&metrics.deprecated) {
        let (labels, requests) = &*entry;
        page.measure(&DEPRECATED_REQUESTS, &labels.each_ref().map(String::as_str), requests);
    }
    page.count(&REQUEST_QUEUE_SIZE, &[], metrics.waiting(Wait::RequestQueue));
    let waiting_responses = metrics.waiting(Wait::ResponseQueue) as f64;
    page.put_row(&[], [(&RESPONSE_QUEUE_SIZE, waiting_responses), (&PROCESSOR_QUEUE_SIZE, waiting_responses)]);
    for (operation, wait) in
        [("Produce", Wait::Produce), ("Fetch", Wait::Fetch), ("DeleteRecords", Wait::DeleteRecords)]
    {
        let waiting = metrics.waiting(wait) as f64;
        page.put_row(&[operation], [(&PURGATORY_SIZE, waiting), (&DELAYED_OPERATIONS, waiting)]);
    }
    for (name, listener) in metrics.listeners() {
        collect_listener(&name, &listener, page);
    }
}

fn collect_api(name: RequestName, api: &ApiMetrics, page: &mut Page) {
    let request = &*name.label();
    let mut requests_count = 0;
    for (version, requests) in api.versions.lock().iter() {
        page.measure(&REQUESTS_BY_VERSION, &[request, &version.to_string()], requests);
        requests_count += requests.count();
    }
    page.count(&REQUESTS, &[request], requests_count);
    for (code, errors) in api.errors.lock().iter() {
        page.measure(&ERRORS, &[request, ErrorCode(*code).name()], errors);
    }
    for (family, phase) in [
        (&REQUEST_QUEUE_TIME, Phase::RequestQueue),
        (&LOCAL_TIME, Phase::Local),
        (&REMOTE_TIME, Phase::Remote),
        (&RESPONSE_QUEUE_TIME, Phase::ResponseQueue),
        (&RESPONSE_SEND_TIME, Phase::ResponseSend),
    ] {
        page.measure(family, &[request], &api.phase_times[phase as usize]);
    }
    page.measure(&TOTAL_TIME, &[request], &api.total_time);
    page.measure(&THROTTLE_TIME, &[request], &api.throttle_time);
    page.measure(&REQUEST_BYTES, &[request], &api.request_bytes);
    if let RequestName::Api(_) = name {
        let sent = *api.sent.lock();
        page.count(&REQUESTS_CLOSED, &[request], api.closed.load(Ordering::Relaxed));
        page.count(&RESPONSE_BYTES, &[request], sent.copied + sent.by_sendfile);
    }
}

fn collect_listener(name: &str, listener: &ListenerMetrics, page: &mut Page) {
    let open = listener.open();
    page.count(&CONNECTIONS, &[name], open.values().sum());
    for ((software_name, software_version), count) in &open {
        page.count(&CONNECTIONS_BY_SOFTWARE, &[software_name, software_version, name], *count);
    }
    for (total, rate, sensor) in [
        (&CONNECTIONS_CREATED, &CONNECTION_CREATION_RATE, &listener.created),
        (&CONNECTIONS_CLOSED, &CONNECTION_CLOSE_RATE, &listener.closed),
        (&AUTHENTICATIONS, &AUTHENTICATION_RATE, &listener.authenticated),
        (&FAILED_AUTHENTICATIONS, &FAILED_AUTHENTICATION_RATE, &listener.rejected),
    ] {
        let reading = page.read(sensor);
        page.put_row(&[name], [(total, reading.total), (rate, reading.rate)]);
    }
    page.count(&HANDSHAKES_FAILED, &[name], listener.handshakes_failed.load(Ordering::Relaxed));
    page.measure(&ACCEPTOR_BLOCKED, &[name], &listener.blocked_ns);
}

#[cfg(test)]
mod tests {
    use kedge_net::request_metrics::SentBytes;
    use kedge_protocol::ApiKey;

    use super::*;

    fn printed(metrics: &RequestMetrics) -> String {
        let mut page = Page::default();
        collect_requests(metrics, &mut page);
        page.to_text()
    }

    #[test]
    fn each_private_api_has_a_series_of_its_own() {
        let metrics = RequestMetrics::default();
        for (key, name) in
            [(ApiKey::KEDGE_RAFT, "KedgeRaft"), (ApiKey::KEDGE_NODE, "KedgeNode"), (ApiKey(30_001), "30001")]
        {
            metrics.api(RequestName::Api(key)).versions.lock().entry(0).or_default().add(1);
            assert!(printed(&metrics).contains(&format!("requests_total{{request=\"{name}\"}} 1")), "{name}");
        }
    }

    #[test]
    fn the_series_of_earlier_releases_keep_their_labels() {
        let metrics = RequestMetrics::default();
        let fetch = metrics.api(RequestName::Api(ApiKey::FETCH));
        for (version, time_us) in [(11, 3000), (12, 500)] {
            fetch.versions.lock().entry(version).or_default().add(1);
            fetch.total_time.record_all([time_us]);
        }
        *fetch.sent.lock() = SentBytes { copied: 40, by_sendfile: 1000 };
        metrics.api(RequestName::Api(ApiKey::PRODUCE)).closed.store(1, Ordering::Relaxed);
        metrics.listener(&"PLAINTEXT".into());
        let text = printed(&metrics);
        for line in [
            r#"kafka_network_requestmetrics_requests_total{request="Fetch"} 2"#,
            r#"kafka_network_requestmetrics_totaltimems_count{request="Fetch"} 2"#,
            r#"kafka_network_requestmetrics_totaltimems_max{request="Fetch"} 3"#,
            r#"kafka_network_requestmetrics_totaltimems_sum{request="Fetch"} 3.5"#,
            r#"kafka_server_socket_server_metrics_connection_count{listener="PLAINTEXT"} 0"#,
            r#"kedge_network_requests_closed_total{request="Produce"} 1"#,
            r#"kedge_network_response_bytes_total{request="Fetch"} 1040"#,
            "kedge_network_requests_not_served_total 0",
            "kedge_network_sendfile_bytes_total 1000",
        ] {
            assert!(text.lines().any(|found| found == line), "{line}\n{text}");
        }
    }
}
