//! Reads the metadata in ZooKeeper, and converts it into the findings that preflight checks and the summary that `verify` compares.
//!
//! The znodes are always decoded by `kedge_tree_reader`, the "second reader", which shares no code with the writer. They are fetched
//! with the writer's client if ZooKeeper requires TLS or SASL. [`FollowedZnodes::inspect`] also prefers that client, which reads in batches.

mod error;
mod followed;
mod place;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use kedge_config::zookeeper_connect;
use kedge_metadata_state::{BrokerId, MetadataLogId};
use kedge_metadata_store::{BadContent, Progress};
use kedge_migration::{
    node_api::NodeDescription,
    readiness::{BrokerFindings, Findings, MigrationZnode, NotCopied, QuorumFindings, RESERVED_BROKER_MAX_ID},
    verify,
};
use kedge_net::node_api::KEDGE_VERSION;
use kedge_security::{
    ListenerKeys,
    password_encoder::{PasswordEncoder, is_encoded},
};
use kedge_tree_reader::{MigrationSummary, RawNode, RawTree, ReadOptions, Summary, TopicSummary, summarize};
pub use kedge_zookeeper::Ensemble;
use kedge_zookeeper::{
    Access, ExistingChroot, read_as_it_is,
    tree::Tree,
    zk::Stat,
    znodes::{ACLS, is_of_acls},
};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
    time::{Instant, timeout},
};

pub use self::{
    error::InspectError,
    followed::FollowedZnodes,
    place::{Place, acl_ensemble},
};
use crate::{brokers::address_of, security};

/// Limit of a single call to ZooKeeper.
const CALL_TIMEOUT: Duration = Duration::from_secs(10);
/// Limit of a probe of one server.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);
/// How much of the answer to `srvr` is read.
const SRVR_BYTES_MAX: u64 = 4096;
/// Between a pass that failed and the next.
const PASS_PAUSE: Duration = Duration::from_millis(200);
/// The znodes of Kafka that a migration reads. An ensemble may hold other programs' znodes beside them.
const ROOTS: [&str; 16] = [
    "/admin",
    "/brokers",
    "/cluster",
    "/config/brokers",
    "/config/clients",
    "/config/ips",
    "/config/topics",
    "/config/users",
    "/controller",
    "/controller_epoch",
    "/delegation_token",
    "/kafka-acl",
    "/kafka-acl-extended",
    "/feature",
    "/latest_producer_id_block",
    "/migration",
];
/// Offsets that old consumers keep in ZooKeeper, a znode for each group and partition.
const CONSUMERS: &str = "/consumers";
/// A znode for each live broker.
const BROKER_IDS: &str = "/brokers/ids";
/// `/config/brokers` name of the default for all brokers.
const DEFAULT_ENTITY: &str = "<default>";

/// Which client library fetches the znodes. The second reader decodes them in both cases.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Client {
    /// The second reader's own, which a proof needs. It sends one request for each znode.
    Own,
    /// The store's, which reads many znodes in one request. If it fails, the other one is used.
    Store,
}

/// The ensemble at `connect` (`host:port,…/chroot`), with the settings of a node or of a client.
///
/// # Errors
/// What is wrong with the settings.
pub fn ensemble(connect: &str, keys: &ListenerKeys, jvm_options: &str) -> Result<Ensemble, InspectError> {
    let access = Access::read(keys, jvm_options)?;
    let connect = zookeeper_connect(connect)?;
    Ok(Ensemble { connect, session_timeout: CALL_TIMEOUT, access, metrics: Default::default() })
}

/// Reads Kafka's znodes. A pass that fails is repeated until `time_limit` has passed.
///
/// # Errors
/// Why the last pass failed.
pub async fn read_summary(place: &Place, time_limit: Duration) -> Result<Summary, InspectError> {
    read_roots(place, &ROOTS, time_limit).await
}

/// As [`read_summary`], with the offsets that old consumers keep there.
///
/// # Errors
/// Why the last pass failed.
pub async fn read_summary_and_offsets(place: &Place, time_limit: Duration) -> Result<Summary, InspectError> {
    read_roots(place, &[ROOTS.as_slice(), &[CONSUMERS]].concat(), time_limit).await
}

/// The offsets that old consumers keep in ZooKeeper, and nothing else.
///
/// # Errors
/// Why the last pass failed.
pub async fn read_consumers(ensemble: &Ensemble, time_limit: Duration) -> Result<Summary, InspectError> {
    read_roots(&ensemble.clone().into(), &[CONSUMERS], time_limit).await
}

/// The cluster's ID, its registered brokers and its active controller, and nothing else.
///
/// # Errors
/// No server of `connect` answers, or why the last pass failed.
pub async fn read_brokers(ensemble: &Ensemble, time_limit: Duration) -> Result<Summary, InspectError> {
    probe(ensemble).await?;
    read_roots(&ensemble.clone().into(), &[BROKER_IDS, "/cluster", "/controller", "/migration"], time_limit).await
}

/// The znodes that [`read_summary`] decodes, as they are and with their Stats. It sends no write, not even one that must fail.
///
/// # Errors
/// No server answers, or the read failed.
pub async fn read_znodes(place: &Place) -> Result<Tree, InspectError> {
    for ensemble in [&place.tree].into_iter().chain(&place.acls) {
        probe(ensemble).await?;
    }
    let sessions = place.sessions(Arc::new(ExistingChroot(place.tree.clone())));
    let found = read_as_it_is(&sessions, &ROOTS.map(str::to_owned), true).await;
    found.map_err(|problem| InspectError::from_store(&place.tree.connect, &problem))
}

/// A znode of the store's client, in the form that the second reader decodes.
pub fn raw_node(data: &[u8], stat: Stat) -> RawNode {
    let data = (!data.is_empty()).then(|| data.to_vec());
    RawNode { data, zk_version: stat.zk_version, czxid: stat.czxid, ephemeral_owner: stat.ephemeral_owner }
}

/// Where the registered brokers listen, `host:port` each.
///
/// # Errors
/// No server of `connect` answers, or why the last pass failed.
pub async fn broker_addresses(ensemble: &Ensemble, time_limit: Duration) -> Result<Vec<String>, InspectError> {
    Ok(read_brokers(ensemble, time_limit).await?.brokers.values().filter_map(address_of).collect())
}

async fn read_roots(place: &Place, roots: &[&str], time_limit: Duration) -> Result<Summary, InspectError> {
    let mut tree = RawTree::default();
    read_place(place, Client::Own, roots, &mut tree, None, time_limit).await?;
    Ok(summarize(&tree))
}

/// As [`read_raw`], with ACLs from where they are in force.
async fn read_place(
    place: &Place,
    client: Client,
    roots: &[&str],
    tree: &mut RawTree,
    changed: Option<&BTreeSet<String>>,
    time_limit: Duration,
) -> Result<(), InspectError> {
    let Some(separate_acls) = &place.acls else {
        return read_raw(&place.tree, client, roots, tree, changed, time_limit).await;
    };
    let (there, here) = std::mem::take(&mut tree.nodes).into_iter().partition(|(path, _)| is_of_acls(path));
    for (ensemble, nodes, has_acls) in [(separate_acls, there, true), (&place.tree, here, false)] {
        let roots: Vec<&str> = roots.iter().copied().filter(|root| is_of_acls(root) == has_acls).collect();
        let changed = changed.map(|all| all.iter().filter(|path| is_of_acls(path) == has_acls).cloned().collect());
        let mut part = RawTree { nodes };
        read_raw(ensemble, client, &roots, &mut part, changed.as_ref(), time_limit).await?;
        tree.nodes.append(&mut part.nodes);
    }
    match tree.nodes.contains_key(ACLS[0]) {
        true => Ok(()),
        false => Err(InspectError::NoAcls { connect: separate_acls.connect.clone() }),
    }
}

/// Reads the roots with everything below them, or only the paths that have `changed` since an earlier read. A pass has
/// no time limit as a whole, but each call has one. A pass that fails is repeated until `time_limit` has passed, unless
/// ZooKeeper has refused it.
async fn read_raw(
    ensemble: &Ensemble,
    client: Client,
    roots: &[&str],
    tree: &mut RawTree,
    changed: Option<&BTreeSet<String>>,
    time_limit: Duration,
) -> Result<(), InspectError> {
    let connect = &zookeeper_connect(&ensemble.connect)?;
    let deadline = Instant::now() + time_limit;
    // The second reader's library knows neither TLS nor SASL.
    if client == Client::Store || ensemble.access.is_secured() {
        let read = read_as_the_store_does(ensemble, roots, tree, changed, time_limit).await;
        if read.is_ok() || ensemble.access.is_secured() {
            return read;
        }
    }
    let roots = roots.iter().copied().map(str::to_owned).collect();
    let mut options = ReadOptions { connect: connect.clone(), call_timeout: CALL_TIMEOUT.min(time_limit), roots };
    loop {
        let pass = match changed {
            Some(changed) => kedge_tree_reader::read_changed(&options, tree, changed).await,
            None => kedge_tree_reader::read_tree(&options).await.map(|read| *tree = read),
        };
        let Err(problem) = pass else { return Ok(()) };
        if !problem.is_retriable() || Instant::now() + PASS_PAUSE >= deadline {
            return Err(InspectError::from_reader(connect, &problem));
        }
        tokio::time::sleep(PASS_PAUSE).await;
        options.call_timeout = CALL_TIMEOUT.min(deadline - Instant::now());
    }
}

async fn read_as_the_store_does(
    ensemble: &Ensemble,
    roots: &[&str],
    tree: &mut RawTree,
    changed: Option<&BTreeSet<String>>,
    time_limit: Duration,
) -> Result<(), InspectError> {
    let roots: Vec<String> = match changed {
        Some(changed) => changed.iter().cloned().collect(),
        None => roots.iter().copied().map(str::to_owned).collect(),
    };
    let ensemble = Ensemble { session_timeout: time_limit, ..ensemble.clone() };
    let found = read_as_it_is(&ExistingChroot(ensemble.clone()), &roots, changed.is_none()).await;
    let found = found.map_err(|problem| InspectError::from_store(&ensemble.connect, &problem))?;
    match changed {
        Some(changed) => changed.iter().for_each(|path| _ = tree.nodes.remove(path)),
        None => tree.nodes.clear(),
    }
    tree.nodes.extend(found.iter().map(|(path, node)| (path.clone(), raw_node(&node.data, node.stat))));
    Ok(())
}

/// Whether any server answers as ZooKeeper does, so that an operator does not wait for a wrong address. A server that
/// speaks only TLS answers no client without keys.
///
/// # Errors
/// What each server said.
pub async fn probe(ensemble: &Ensemble) -> Result<(), InspectError> {
    let connect = zookeeper_connect(&ensemble.connect)?;
    if ensemble.access.tls.is_some() {
        return Ok(());
    }
    let servers = connect.split('/').next().unwrap_or_default();
    let mut problems = Vec::new();
    for server in servers.split(',') {
        match timeout(PROBE_TIMEOUT, is_zookeeper(server)).await {
            Ok(Ok(true)) => return Ok(()),
            Ok(Ok(false)) => problems.push(format!("{server}: the server at this address is not ZooKeeper")),
            Ok(Err(error)) => problems.push(format!("{server}: {error}")),
            Err(_) => problems.push(format!("{server}: no response within {PROBE_TIMEOUT:?}")),
        }
    }
    Err(InspectError::Unreachable(problems))
}

/// ZooKeeper answers `srvr` in any state, if only to say that the command is disabled; a Kafka broker closes the
/// connection.
async fn is_zookeeper(server: &str) -> std::io::Result<bool> {
    let mut stream = TcpStream::connect(server).await?;
    stream.write_all(b"srvr").await?;
    Ok(stream.read(&mut [0; 64]).await? > 0)
}

/// The major, minor and patch version of each server. None for one that does not tell it.
pub async fn server_versions(ensemble: &Ensemble) -> BTreeMap<String, Option<[u16; 3]>> {
    let ask = async |server: &str| {
        let mut stream = TcpStream::connect(server).await.ok()?;
        stream.write_all(b"srvr").await.ok()?;
        let mut answer = String::new();
        stream.take(SRVR_BYTES_MAX).read_to_string(&mut answer).await.ok()?;
        let mut numbers = answer.strip_prefix("Zookeeper version: ")?.split(['.', '-', ',']).map(|it| it.parse().ok());
        Some([numbers.next()??, numbers.next()??, numbers.next()??])
    };
    let mut versions = BTreeMap::new();
    for server in ensemble.connect.split('/').next().unwrap_or_default().split(',') {
        let version = if ensemble.access.tls.is_none() { timeout(PROBE_TIMEOUT, ask(server)).await.ok() } else { None };
        versions.insert(server.to_owned(), version.flatten());
    }
    versions
}

/// Whether a KRaft quorum has `/controller`, and how far its migration has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QuorumHold {
    /// A broker has it, or nobody.
    None {
        /// That broker.
        controller_id: Option<BrokerId>,
    },
    /// `/migration` does not record a complete copy.
    Copying {
        /// The controller that has claimed it last.
        node_id: BrokerId,
    },
    /// Dual-write has begun.
    Copied {
        /// The controller that has claimed it last.
        node_id: BrokerId,
    },
}

impl QuorumHold {
    /// The result of [`read_brokers`] is enough.
    pub fn of(summary: &Summary) -> QuorumHold {
        let is_copied = matches!(summary.migration, MigrationSummary::Content { metadata_offset: 1.., .. });
        match &summary.controller {
            Some(it) if it.kraft_epoch >= 0 && is_copied => QuorumHold::Copied { node_id: it.node_id },
            Some(it) if it.kraft_epoch >= 0 => QuorumHold::Copying { node_id: it.node_id },
            controller => QuorumHold::None { controller_id: controller.as_ref().map(|it| it.node_id) },
        }
    }
}

/// As [`znode_summary`], with the passwords of broker configs decoded. One that cannot be decoded shows as a difference.
pub fn with_passwords(summary: &Summary, encoder: &PasswordEncoder) -> verify::ZnodeSummary {
    let mut tree = znode_summary(summary);
    let values = tree.broker_configs.values_mut().flat_map(|config| config.values_mut());
    for value in values.filter(|value| is_encoded(value)) {
        if let Ok(password) = encoder.decode(value) {
            password.reveal().clone_into(value);
        }
    }
    tree
}

/// The metadata in ZooKeeper, in the form that `verify` compares.
pub fn znode_summary(summary: &Summary) -> verify::ZnodeSummary {
    let mut tree = verify::ZnodeSummary {
        cluster_id: summary.cluster_id.clone(),
        next_producer_id: summary.last_producer_id.map_or(0, |last| last.saturating_add(1)),
        unreadable: summary.bad.iter().map(|bad| format!("{}: {}", bad.path, bad.problem)).collect(),
        ..verify::ZnodeSummary::default()
    };
    for (name, topic) in topics(summary) {
        tree.topics.insert(name.clone(), topic_summary(topic));
    }
    for (entity, config) in &summary.configs {
        match entity.split_once('/') {
            // The config of a topic that does not exist is ignored.
            Some(("topics", name)) if tree.topics.contains_key(name) => {
                tree.topic_configs.insert(name.to_owned(), config.clone());
            }
            Some(("brokers", name)) if name != MetadataLogId::RESOURCE_NAME => {
                let name = if name == DEFAULT_ENTITY { "" } else { name };
                tree.broker_configs.insert(name.to_owned(), config.clone());
            }
            _ => {}
        }
    }
    let bad = security::add(summary, &mut tree);
    tree.unreadable.extend(bad.iter().map(ToString::to_string));
    tree
}

/// Topics that are not queued for deletion.
pub(crate) fn topics(summary: &Summary) -> impl Iterator<Item = (&String, &TopicSummary)> {
    summary.topics.iter().filter(|(name, _)| !summary.deletions.contains(*name))
}

fn topic_summary(topic: &TopicSummary) -> verify::TopicSummary {
    let partitions = topic.partitions.iter().map(|(index, partition)| {
        // A partition without a `state` has never had a leader.
        let state = partition.state.as_ref();
        let summary = verify::PartitionSummary {
            replicas: partition.replicas.clone(),
            adding_replicas: partition.adding_replicas.clone(),
            removing_replicas: partition.removing_replicas.clone(),
            isr: state.map(|state| state.isr.clone()).unwrap_or_default(),
            leader: state.map_or(-1, |state| state.leader),
            leader_epoch: state.map_or(-1, |state| state.leader_epoch),
            leader_recovery_state: state.map_or(0, |state| state.leader_recovery_state),
        };
        (*index, summary)
    });
    verify::TopicSummary { topic_id: topic.topic_id.clone().unwrap_or_default(), partitions: partitions.collect() }
}

/// The findings from ZooKeeper, from the brokers and from the quorum. A broker that could not be asked has no
/// description. The caller adds what only it knows: the brokers that the operator has excluded, and whether
/// `/migration` is its own.
pub fn findings(
    summary: &Summary,
    brokers: &BTreeMap<BrokerId, Option<NodeDescription>>,
    quorum: Option<QuorumFindings>,
) -> Findings {
    let bad = |bad: &kedge_tree_reader::BadZnode| BadContent { place: bad.path.clone(), problem: bad.problem.clone() };
    let without_id = summary.topics.iter().filter(|(_, topic)| topic.topic_id.is_none());
    let mut findings = Findings {
        bad_znodes: summary.bad.iter().map(bad).collect(),
        topics_without_id: without_id.map(|(name, _)| name.clone()).collect(),
        migration: migration_znode(&summary.migration),
        zk_controller_epoch: summary.controller_epoch,
        highest_stamp: summary.highest_stamp(),
        cluster_id: summary.cluster_id.clone().unwrap_or_default(),
        uncarried: uncarried(summary),
        consumer_offsets: summary.consumer_offsets.clone(),
        topics: crate::topics::findings(summary),
        quorum,
        ..Findings::default()
    };
    findings.bad_znodes.extend(security::add(summary, &mut verify::ZnodeSummary::default()));
    for (name, topic) in topics(summary) {
        for (index, partition) in &topic.partitions {
            for replica in &partition.replicas {
                *findings.replicas.entry(*replica).or_default() += 1;
            }
            let isr = partition.state.as_ref().map(|state| state.isr.as_slice()).unwrap_or_default();
            let is_led = partition.state.as_ref().is_some_and(|state| state.leader >= 0);
            // A replica that a reassignment is adding is not missing. The ISR of a partition without a leader does not
            // change, so its members are the replicas that failed last.
            let is_missing = |id: &&BrokerId| match is_led {
                true => !isr.contains(id) && !partition.adding_replicas.contains(id),
                false => isr.is_empty() || isr.contains(id),
            };
            let missing: Vec<BrokerId> = partition.replicas.iter().filter(is_missing).copied().collect();
            if !missing.is_empty() || !is_led {
                findings.under_replicated.push((format!("{name}-{index}"), missing));
            }
        }
    }
    let described = brokers.iter().filter_map(|(id, node)| Some((*id, node.as_ref()?.files.clone())));
    findings.files.brokers = described.collect();
    let ids = summary.brokers.keys().chain(brokers.keys()).chain(findings.replicas.keys());
    let ids: std::collections::BTreeSet<BrokerId> = ids.copied().collect();
    for broker_id in ids {
        let description = brokers.get(&broker_id).and_then(Option::as_ref);
        findings.brokers.insert(broker_id, broker_findings(summary, broker_id, description));
    }
    findings
}

fn broker_findings(summary: &Summary, broker_id: BrokerId, description: Option<&NodeDescription>) -> BrokerFindings {
    // Generated IDs begin above `reserved.broker.max.id`, which only a Kedge broker reports.
    let generated = RESERVED_BROKER_MAX_ID + 1..=RESERVED_BROKER_MAX_ID.saturating_add(summary.generated_broker_ids);
    BrokerFindings {
        has_ephemeral: summary.brokers.contains_key(&broker_id),
        is_kedge_of_this_version: description.map(|node| node.kedge_version == KEDGE_VERSION),
        is_armed: description.is_some_and(|node| node.is_armed),
        has_generated_id: match description {
            Some(node) => node.reserved_broker_max_id.is_some_and(|max| broker_id > max),
            None => generated.contains(&broker_id),
        },
        meta_properties_v1: description.map_or(0, |node| node.meta_properties_v1),
        metadata_versions: description.map(|node| node.metadata_versions),
        old_listener_lines: description.map(|node| node.old_listener_lines.clone()).unwrap_or_default(),
    }
}

fn migration_znode(migration: &MigrationSummary) -> MigrationZnode {
    match *migration {
        MigrationSummary::Absent => MigrationZnode::Absent,
        MigrationSummary::Empty => MigrationZnode::Empty,
        MigrationSummary::Content { controller_id, controller_epoch, metadata_offset, metadata_epoch, zk_version } => {
            let progress = Progress {
                kraft_controller_id: controller_id,
                kraft_controller_epoch: controller_epoch,
                kraft_metadata_offset: metadata_offset,
                kraft_metadata_epoch: metadata_epoch,
            };
            MigrationZnode::Content { progress, zk_version }
        }
    }
}

fn uncarried(summary: &Summary) -> NotCopied {
    NotCopied {
        deletions: summary.deletions.clone(),
        // Only the controllers know whether they can decode them.
        encoded_configs: Default::default(),
    }
}

#[cfg(test)]
mod tests {
    use kedge_migration::readiness::check;

    use super::*;
    use crate::sample::{kedge, summary};

    const STATE: &str = r#"{"controller_epoch":3,"leader":1,"version":1,"leader_epoch":4,"isr":[1,2]}"#;

    #[test]
    fn the_second_reader_tells_verify_what_it_compares() {
        let tree = znode_summary(&summary(&[
            ("/admin/delete_topics/gone", ""),
            ("/brokers/topics/gone", r#"{"partitions":{"0":[1,2]},"topic_id":"y"}"#),
            ("/brokers/topics/new", r#"{"partitions":{"0":[1,2]},"topic_id":"z"}"#),
            ("/brokers/topics/t", r#"{"partitions":{"0":[1,2]},"topic_id":"x"}"#),
            ("/brokers/topics/t/partitions/0/state", STATE),
            ("/config/brokers/<default>", r#"{"config":{"log.cleaner.threads":"2"}}"#),
            ("/config/brokers/1", r#"{"config":{"log.cleaner.threads":"3"}}"#),
            ("/config/topics/orphan", r#"{"config":{"a":"1"}}"#),
            ("/config/topics/t", r#"{"config":{"retention.ms":"1"}}"#),
            ("/config/users/ann", r#"{"config":{"producer_byte_rate":"1"}}"#),
            ("/controller_epoch", "x"),
            ("/latest_producer_id_block", r#"{"block_end":"1999"}"#),
        ]));
        insta::assert_snapshot!(serde_json::to_string_pretty(&tree).expect("string keys"));
    }

    #[test]
    fn findings_are_what_zookeeper_and_the_brokers_say() {
        let summary = summary(&[
            ("/brokers/ids/1", r#"{"version":5,"endpoints":["PLAINTEXT://a:1"]}"#),
            ("/brokers/ids/1003", r#"{"version":5,"endpoints":["PLAINTEXT://a:2"]}"#),
            ("/brokers/seqid", ""),
            ("/brokers/topics/__transaction_state", r#"{"partitions":{"0":[1]},"topic_id":"y"}"#),
            ("/brokers/topics/t", r#"{"partitions":{"0":[1,2],"1":[1,5]}}"#),
            ("/brokers/topics/t/partitions/0/state", STATE),
            ("/brokers/topics/t/partitions/1/state", r#"{"controller_epoch":9,"leader":1,"leader_epoch":4,"isr":[1]}"#),
            ("/cluster/id", r#"{"version":"1","id":"c"}"#),
            ("/controller_epoch", "3"),
            ("/migration", ""),
        ]);
        let mut first = kedge(1);
        first.old_listener_lines = vec!["listeners=PLAINTEXT://:9091".to_owned()];
        let brokers = BTreeMap::from([(1, Some(first)), (1003, None)]);
        let problems: Vec<String> =
            check(&findings(&summary, &brokers, None)).iter().map(ToString::to_string).collect();
        insta::assert_snapshot!(problems.join("\n"));
        // KM203 is about IDs that Kafka has generated. A Kedge broker with such an ID was given it, with generation
        // disabled.
        let brokers = BTreeMap::from([(1, Some(kedge(1))), (1003, Some(kedge(1003)))]);
        let found = check(&findings(&summary, &brokers, None));
        assert!(found.iter().all(|problem| problem.code.to_string() != "KM203"), "{found:?}");
    }

    /// A partition with one replica keeps it in the ISR when its broker dies. The finding must still name that broker.
    #[test]
    fn what_a_dead_broker_leaves_without_a_leader_is_accepted_with_it() {
        let leaderless = |isr: &str| format!(r#"{{"controller_epoch":3,"leader":-1,"leader_epoch":4,"isr":[{isr}]}}"#);
        let codes = |isr: &str, accepted: BrokerId| {
            let summary = summary(&[
                ("/brokers/ids/1", r#"{"version":5,"endpoints":["PLAINTEXT://a:1"]}"#),
                ("/brokers/topics/t", r#"{"partitions":{"0":[1,3]},"topic_id":"x"}"#),
                ("/brokers/topics/t/partitions/0/state", &leaderless(isr)),
                ("/controller_epoch", "3"),
            ]);
            let mut findings = findings(&summary, &BTreeMap::from([(1, Some(kedge(1)))]), None);
            findings.without_brokers.insert(accepted);
            findings.will_send_settings = true;
            check(&findings).iter().map(|problem| problem.code.to_string()).collect::<Vec<_>>()
        };
        assert_eq!(codes("3", 3), [""; 0]);
        assert_eq!(codes("3", 2), ["KM205", "KM207"]);
        assert_eq!(codes("1", 3), ["KM207"], "broker 1 could lead it");
    }

    #[test]
    fn a_replica_that_is_being_added_does_not_count_as_under_replicated() {
        let missing = |adding: &str| {
            let topic =
                format!(r#"{{"partitions":{{"0":[3,1,2]}},"topic_id":"x","adding_replicas":{{"0":[{adding}]}}}}"#);
            let summary = summary(&[("/brokers/topics/t", &topic), ("/brokers/topics/t/partitions/0/state", STATE)]);
            findings(&summary, &BTreeMap::new(), None).under_replicated
        };
        assert_eq!(missing("3"), []);
        assert_eq!(missing(""), [("t-0".to_owned(), vec![3])]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_zookeeper_that_cannot_be_read_is_an_error_in_time() {
        let nobody = |connect| ensemble(connect, &ListenerKeys::default(), "").expect("no keys are needed");
        let read = read_summary(&nobody("127.0.0.1:1/kafka").into(), Duration::from_secs(3)).await;
        let problem = read.expect_err("nobody listens");
        assert!(problem.is_retriable(), "{problem}");
        assert!(problem.to_string().starts_with("ZooKeeper at 127.0.0.1:1/kafka: "), "{problem}");
        let problem = probe(&nobody("127.0.0.1:1,127.0.0.1:2/kafka")).await.expect_err("nobody listens").to_string();
        assert!(problem.contains("127.0.0.1:1: ") && problem.contains("127.0.0.1:2: "), "{problem}");
    }

    /// A server that hangs, or a broker's port given by mistake, must fail the probe and not keep the operator waiting.
    #[tokio::test]
    async fn what_accepts_a_connection_need_not_be_zookeeper() {
        let hung = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let broker = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = |listener: &tokio::net::TcpListener| listener.local_addr().expect("bound").to_string();
        let connect = format!("{},{}", address(&hung), address(&broker));
        let closing = tokio::spawn(async move {
            let (mut stream, _) = broker.accept().await.expect("a connection");
            stream.read_exact(&mut [0; 4]).await
        });
        let both = ensemble(&connect, &ListenerKeys::default(), "").expect("no keys are needed");
        let problem = probe(&both).await.expect_err("neither is one").to_string();
        assert!(problem.contains("no response within 3s; ") && problem.ends_with("is not ZooKeeper"), "{problem}");
        closing.await.expect("no panic").expect("it was asked");
    }
}
