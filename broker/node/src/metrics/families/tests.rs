//! The names of the metrics, and their tables in `docs/metrics.md`.

use std::{env, fs};

use super::*;

fn all() -> impl Iterator<Item = &'static Family> {
    FAMILIES.iter().flat_map(|(_, families)| families.iter().copied())
}

/// What the rules of jmx_exporter's `kafka-kraft-3_0_0.yml` and of Strimzi's `kafka-metrics.yaml` make of a bean; of histograms the
/// beginning.
fn exported(bean: &str) -> String {
    let (domain, properties) = bean.split_once(":type=").unwrap();
    let (bean_type, name) = properties.split_once([',', '#']).unwrap();
    let name = name.rsplit('#').next().unwrap().split(',').next().unwrap().trim_start_matches("name=");
    let name = match (name.strip_suffix("PerSec"), name.strip_suffix("Percent")) {
        (Some(counted), _) => format!("{counted}_total"),
        (_, Some(share)) => format!("{share}_percent"),
        _ if name == "connections" => "connections_software".to_owned(),
        _ => name.to_owned(),
    };
    let bean_type = if bean_type.starts_with("raft-") { &bean_type.replace('-', "") } else { bean_type };
    format!("{domain}_{bean_type}_{name}").replace(['-', '.'], "_").to_lowercase()
}

#[test]
fn names_are_those_that_exporters_give_to_kafkas_beans() {
    for family in all().filter(|family| !family.bean.is_empty()) {
        assert!(family.name.is_empty() || family.name == exported(family.bean), "{family:?}");
        assert_eq!(family.bean.matches('*').count(), family.labels.len(), "{family:?}");
        assert_eq!(all().filter(|other| other.bean == family.bean).count(), 1, "{family:?}");
    }
    for family in all().filter(|family| family.bean.is_empty()) {
        let has_separate_mbean = all().any(|other| other.name.is_empty() && exported(other.bean) == family.name);
        assert!(
            family.name.starts_with("kedge_") || family.name.starts_with("process_") || has_separate_mbean,
            "{family:?}"
        );
    }
}

/// Names that Strimzi's boards `strimzi-kafka` and `strimzi-kraft` and its alert rules read, but for those of the JVM and of Kubernetes.
#[test]
fn strimzis_boards_find_what_they_read() {
    let read = "kafka_cluster_partition_{atminisr replicascount underminisr}
            kafka_controller_controllerstats_{uncleanleaderelections_total}
            kafka_controller_kafkacontroller_{activecontrollercount offlinepartitionscount}
            kafka_log_{log_size logmanager_offlinelogdirectorycount}
            kafka_network_socketserver_{networkprocessoravgidle_percent}
            kafka_server_brokertopicmetrics_{bytesin_total bytesout_total failedfetchrequests_total
                failedproducerequests_total messagesin_total totalfetchrequests_total totalproducerequests_total}
            kafka_server_{kafkarequesthandlerpool_requesthandleravgidle_percent socket_server_metrics_connection_count}
            kafka_server_kafkaserver_{linux_disk_read_bytes linux_disk_write_bytes}
            kafka_server_replicamanager_{leadercount partitioncount underminisrpartitioncount underreplicatedpartitions}
            kafka_server_raftmetrics_{current_epoch current_leader current_state current_vote high_watermark
                log_end_offset append_records_rate fetch_records_rate commit_latency_avg}
            kafka_server_raftchannelmetrics_{incoming_byte_total outgoing_byte_total request_total response_total}
            kafka_server_zookeeperclientmetrics_{zookeeperrequestlatencyms}
            process_{open_fds}";
    let groups = read.split_terminator('}').map(|group| group.trim().split_once('{').unwrap());
    for name in groups.flat_map(|(start, ends)| ends.split_whitespace().map(move |end| format!("{start}{end}"))) {
        assert!(all().any(|family| family.name == name), "{name}");
    }
}

fn tables() -> String {
    let mut text = String::new();
    for (who, families) in FAMILIES {
        text.push_str(&format!("\n## {who}\n\n| Metric | Description | Kafka MBean |\n|---|---|---|\n"));
        for Family { name, labels, help, bean, kind } in *families {
            let labels = if labels.is_empty() { String::new() } else { format!(" by {}", labels.join(", ")) };
            let bean = if bean.is_empty() { String::new() } else { format!("`{bean}`") };
            let metric = match kind {
                _ if name.is_empty() => "MBean only".to_owned(),
                Kind::Histogram | Kind::Timer => format!("`{name}`{labels} (histogram)"),
                _ => format!("`{name}`{labels}"),
            };
            text.push_str(&format!("| {metric} | {help} | {bean} |\n"));
        }
    }
    text
}

#[test]
fn the_page_has_these_tables() {
    let page = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/metrics.md");
    let found = fs::read_to_string(page).unwrap();
    let mark = "<!-- Below: made from broker/node/src/metrics/families.rs -->\n";
    let (words, _) = found.split_once(mark).expect("a mark above the tables");
    let wanted = format!("{words}{mark}{}", tables());
    if env::var_os("KEDGE_WRITE_DOCS").is_some() {
        fs::write(page, &wanted).unwrap();
    }
    let found = fs::read_to_string(page).unwrap();
    assert!(
        found == wanted,
        "docs/metrics.md is stale: KEDGE_WRITE_DOCS=1 cargo test -p kedge-node --lib the_page_has_these_tables"
    );
}
