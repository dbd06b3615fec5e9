//! The requests for one node. Once it has said who it is, a failure leaves only a gap in its facts.

use std::collections::BTreeSet;

use kedge_health::facts::{Answer, Failure, FailureKind, Mode, NodeFacts, Program, Role};
use kedge_inspect::apache;
use kedge_metadata_state::{metadata_version::METADATA_VERSION_FEATURE, oldest_peer_version::Release};
use kedge_migration::{
    decide::BrokerKind,
    node_api::{MetadataAuthority, NodeReply, NodeRequest},
    node_report::{Disk, DiskState, Listener, RegisteredBroker},
};
use kedge_net::connector::SharedConnector;
use kedge_protocol::{
    ErrorCode,
    messages::{ApiVersionsResponse, describe_log_dirs_response::DescribeLogDirsResult},
};

use crate::link::{self, Limit, Link};

/// Apache Kafka keeps no reserve, and loses a log directory when its last byte is used. With less than this and 1%, it counts as full.
const FREE_BYTES_MIN: i64 = 1 << 30;
/// The highest `metadata.version` of each release.
const RELEASES: [(i16, &str); 12] = [
    (7, "3.3"),
    (8, "3.4"),
    (11, "3.5"),
    (14, "3.6"),
    (19, "3.7"),
    (20, "3.8"),
    (21, "3.9"),
    (25, "4.0"),
    (27, "4.1"),
    (29, "4.2"),
    (30, "4.3"),
    (33, "4.4"),
];

/// Asks the listener at `address`. With `needs_voters`, an Apache Kafka controller is asked for the others.
pub(crate) async fn run(
    connector: &SharedConnector,
    role: Role,
    address: &str,
    limit: Limit,
    needs_voters: bool,
) -> Answer {
    let mut link = Link::open(connector, address, limit).await?;
    if link.is_broker() != (role == Role::Broker) {
        let is = if link.is_broker() {
            "a broker listener; use --bootstrap-server"
        } else {
            "a controller listener; use --bootstrap-controller"
        };
        return Err(Failure::new(FailureKind::Failed, format!("{address} is {is} for it")));
    }
    let mut node = if link.is_kedge() { kedge(&mut link).await? } else { apache_kafka(link.served()) };
    match role {
        Role::Broker if node.has_report() => {}
        Role::Broker => broker_through_kafkas_apis(&mut link, &mut node).await?,
        Role::Controller => controller(&mut link, &mut node, needs_voters).await?,
    }
    Ok(node)
}

async fn kedge(link: &mut Link) -> Answer {
    let described = match link.describe().await {
        Ok(described) => described,
        Err(failure) if failure.is_silence() => return Err(failure),
        Err(failure) => {
            let forwards = link.version_of(kedge_protocol::ApiKey::DESCRIBE_QUORUM).is_some();
            let mode = link.is_broker().then_some(if forwards { Mode::KRaft } else { Mode::ZooKeeper });
            return Ok(NodeFacts { mode, gap: Some(failure), ..Default::default() });
        }
    };
    let mut node = NodeFacts {
        id: Some(described.node_id),
        cluster_id: Some(described.cluster_id.clone()),
        version: Some(described.kedge_version.clone()),
        mode: described.authority.map(|it| if it == MetadataAuthority::KRaft { Mode::KRaft } else { Mode::ZooKeeper }),
        metadata_offset: described.metadata_offset,
        ..Default::default()
    };
    match link.report(&described).await {
        Ok(report) => node.report = *report,
        Err(failure) => (node.report.voters, node.gap) = (described.voters_on_brokers, Some(failure)),
    }
    if let Some(broker) = &node.report.broker {
        (node.zookeeper_controller, node.disks) = (broker.zookeeper_controller, Some(broker.disks.clone()));
    }
    Ok(node)
}

fn apache_kafka(served: &ApiVersionsResponse) -> NodeFacts {
    let broker = apache::identify(served);
    let mode = broker.map(|it| match it.kind {
        BrokerKind::ApacheMigration => Mode::Migration,
        BrokerKind::ApacheKRaft => Mode::KRaft,
        _ => Mode::ZooKeeper,
    });
    let version = match broker.filter(|_| mode != Some(Mode::KRaft)) {
        Some(it) if it.release == Release(3, 5) => Some("3.5/3.6".to_owned()),
        Some(it) => Some(it.release_name()),
        None => served
            .supported_features
            .iter()
            .find(|it| it.name == METADATA_VERSION_FEATURE)
            .map(|it| release(it.max_version)),
    };
    NodeFacts {
        program: Program::ApacheKafka,
        version,
        mode,
        is_migrating: served.zk_migration_ready,
        ..Default::default()
    }
}

fn release(highest_level: i16) -> String {
    let known = RELEASES.iter().find(|(level, _)| highest_level <= *level);
    known.map_or_else(|| format!("after {}", RELEASES[RELEASES.len() - 1].1), |(_, name)| (*name).to_owned())
}

async fn broker_through_kafkas_apis(link: &mut Link, node: &mut NodeFacts) -> Result<(), Failure> {
    let metadata = match link.metadata(Some(&BTreeSet::new())).await {
        Ok(metadata) => metadata,
        Err(failure) if node.id.is_none() => return Err(failure),
        Err(failure) => {
            node.gap.get_or_insert(failure);
            return Ok(());
        }
    };
    for (id, address) in link::addresses(&metadata) {
        let listeners = vec![Listener { address, ..Default::default() }];
        node.report.brokers.insert(id, RegisteredBroker { listeners, ..Default::default() });
    }
    for broker in &metadata.brokers {
        node.report.brokers.entry(broker.node_id).or_default().rack.clone_from(&broker.rack);
    }
    // In the other modes, the response names any broker.
    node.zookeeper_controller =
        Some(metadata.controller_id).filter(|id| *id >= 0 && node.mode == Some(Mode::ZooKeeper));
    node.cluster_id = node.cluster_id.take().or(metadata.cluster_id);
    match link.log_dirs().await {
        Ok(log_dirs) => {
            node.stored_topics = link::stored_topics(&log_dirs).into_iter().map(str::to_owned).collect();
            node.disks = Some(log_dirs.iter().map(disk).collect());
        }
        Err(failure) => _ = node.gap.get_or_insert(failure),
    }
    Ok(())
}

fn disk(dir: &DescribeLogDirsResult) -> Disk {
    let usable_bytes = u64::try_from(dir.usable_bytes).ok();
    let state = match ErrorCode(dir.error_code) {
        ErrorCode::NONE if (0..FREE_BYTES_MIN.min(dir.total_bytes / 100)).contains(&dir.usable_bytes) => {
            DiskState::Full
        }
        ErrorCode::NONE => DiskState::Online,
        _ => DiskState::Offline,
    };
    Disk { path: dir.log_dir.clone(), state, usable_bytes }
}

async fn controller(link: &mut Link, node: &mut NodeFacts, needs_voters: bool) -> Result<(), Failure> {
    let described = link.describe_quorum().await;
    match &described {
        Ok(description) => node.id = node.id.or(Some(description.leader_id)),
        Err(failure) if failure.is_silence() && node.id.is_none() => return Err(failure.clone()),
        Err(failure) if failure.kind == FailureKind::NotLeader => {}
        Err(failure) => _ = node.gap.get_or_insert(failure.clone()),
    }
    if link.is_kedge() {
        let status = |reply| if let NodeReply::Status(status) = reply { Some(status) } else { None };
        match link.ask(&NodeRequest::Status, status).await {
            Ok(status) => {
                // Only that names the leader of a quorum whose nodes have no report.
                let leader = status.leader.clone().filter(|_| !node.has_report());
                node.report.bootstrap_controllers.extend(leader.map(|(_, address)| address));
                node.migration = Some(status);
            }
            Err(failure) => _ = node.gap.get_or_insert(failure),
        }
    } else if needs_voters
        && !described.as_ref().is_ok_and(|it| !it.addresses.is_empty())
        // If it fails, the voters without an address are reported.
        && let Ok((cluster_id, controllers)) = link.controllers().await
    {
        (node.cluster_id, node.report.voters) = (Some(cluster_id), controllers);
    }
    node.quorum = Some(described);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_release_follows_from_the_highest_metadata_version() {
        assert_eq!([7, 18, 21, 33, 34].map(release), ["3.3", "3.7", "3.9", "4.4", "after 4.4"]);
    }

    #[test]
    fn a_disk_of_apache_kafka_is_full_below_one_percent_and_a_gibibyte() {
        let state = |error: ErrorCode, total_bytes, usable_bytes| {
            disk(&DescribeLogDirsResult { error_code: error.0, total_bytes, usable_bytes, ..Default::default() }).state
        };
        assert_eq!(state(ErrorCode::NONE, 1 << 40, 1 << 29), DiskState::Full);
        assert_eq!(state(ErrorCode::NONE, 1 << 40, 1 << 31), DiskState::Online);
        assert_eq!(state(ErrorCode::NONE, 1 << 30, 1 << 29), DiskState::Online);
        assert_eq!(state(ErrorCode::NONE, -1, -1), DiskState::Online, "before Kafka 3.3, the sizes are unknown");
        assert_eq!(state(ErrorCode::KAFKA_STORAGE_ERROR, -1, -1), DiskState::Offline);
    }
}
