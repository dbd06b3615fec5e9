//! What `kedge migrate undo` requires, and what it warns of. Pure.
//!
//! An undo returns a finalized cluster to dual-write mode, in its former ZooKeeper or in an empty one. During
//! dual-write, it replaces a ZooKeeper whose data is lost. See `docs/decisions/undo.md`.

use std::collections::{BTreeMap, BTreeSet};

use kedge_metadata_state::{
    BrokerId, Image, Record,
    image::{ConfigResourceType, Endpoint, ZkMigrationState},
    oldest_peer_version::{self, APACHE_RELEASE, Release},
    records::{ConfigRecord, MetadataRecord},
    undo::zookeeper_connect_record,
};

use crate::{
    codes,
    files::{self, FileSecurity, Files},
    readiness::Problem,
    reconcile::CanHold,
    rollback,
};

/// The place of the problem [`codes::DYNAMIC_QUORUM`].
pub const DYNAMIC_QUORUM: &str = "kraft.version=1";

/// What `/cluster/id` says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClusterIdZnode {
    /// The znode does not exist.
    Absent,
    /// The ID of this cluster.
    Own,
    /// Another ID.
    Other(String),
}

/// What an undo finds in the ZooKeeper that the operator named.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Destination {
    /// This cluster's metadata, still locked by this quorum.
    Own,
    /// No cluster.
    Empty,
    /// Something that must not be overwritten.
    Occupied(String),
    /// ZooKeeper does not answer, for this reason.
    Unreachable(String),
}

/// Describes a broker that has a znode, but is not registered with the quorum at any of its addresses. A copy of this cluster, made for
/// a rehearsal, has the same cluster ID, and its `/migration` cannot always be told from this quorum's.
pub(crate) fn other_broker(image: &Image, znodes: &BTreeMap<BrokerId, Vec<Endpoint>>) -> Option<String> {
    znodes.iter().find_map(|(broker_id, listeners)| {
        let registered = image.cluster.brokers.get(broker_id).map_or(&[][..], |broker| &broker.listeners);
        let is_known = |listener: &Endpoint| registered.iter().any(|known| known.address() == listener.address());
        let addresses: Vec<String> = listeners.iter().map(Endpoint::address).collect();
        (!listeners.iter().any(is_known)).then(|| {
            format!("broker {broker_id} at {} runs there, and is not registered with this quorum", addresses.join(", "))
        })
    })
}

/// What a Kedge node says of itself, as far as it matters to an undo.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KedgeNode {
    /// It is a broker with `process.roles`.
    pub is_kraft_only: bool,
    /// `zookeeper.connect` in a controller's properties file.
    pub zookeeper_connect: Option<String>,
    /// The last ZooKeeper controller epoch that a broker has seen.
    pub zk_controller_epoch: Option<i32>,
    /// Its security settings.
    pub files: FileSecurity,
}

/// What answers at a node's address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NodeAnswer {
    /// Kedge.
    Kedge(Box<KedgeNode>),
    /// Apache Kafka.
    ApacheKafka,
    /// Nothing, for this reason.
    Silent(String),
}

/// What the active controller finds out before an undo.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UndoFindings {
    /// The ZooKeeper that the operator named.
    pub destination: Destination,
    /// The brokers that are registered with the quorum.
    pub brokers: BTreeMap<BrokerId, NodeAnswer>,
    /// The voters.
    pub controllers: BTreeMap<BrokerId, NodeAnswer>,
    /// Metadata that ZooKeeper would reject, one line each.
    pub rejected_metadata: Vec<String>,
    /// See [`crate::runtime::ports::QuorumPort::is_dynamic`].
    pub is_quorum_dynamic: bool,
}

fn descriptions(nodes: &BTreeMap<BrokerId, NodeAnswer>) -> impl Iterator<Item = (BrokerId, &KedgeNode)> {
    nodes.iter().filter_map(|(node_id, answer)| match answer {
        NodeAnswer::Kedge(description) => Some((*node_id, &**description)),
        NodeAnswer::ApacheKafka | NodeAnswer::Silent(_) => None,
    })
}

impl UndoFindings {
    /// The highest ZooKeeper controller epoch that a running broker remembers. The quorum lacks it if an early release migrated the cluster.
    pub(crate) fn highest_zk_controller_epoch(&self) -> Option<i32> {
        descriptions(&self.brokers).filter_map(|(_, broker)| broker.zk_controller_epoch).filter(|it| *it >= 0).max()
    }

    /// See [`kedge_metadata_state::undo::UndoFacts::replaced`].
    pub(crate) fn replaced_addresses(&self) -> BTreeSet<String> {
        descriptions(&self.controllers).filter_map(|(_, controller)| controller.zookeeper_connect.clone()).collect()
    }

    /// Everything that blocks the undo, followed by the warnings.
    pub fn problems(&self, image: &Image, can_hold: CanHold) -> Vec<Problem> {
        let mut problems = vec![
            self.destination_problem(),
            enabled_features(image),
            Problem::new(codes::DYNAMIC_QUORUM, self.is_quorum_dynamic.then(|| DYNAMIC_QUORUM.to_owned())),
            Problem::new(codes::UNDO_NODES_UNFIT, self.unfit_nodes(image)),
            Problem::new(codes::UNDO_METADATA_REJECTED, self.rejected_metadata.clone()),
            Problem::new(codes::UNDO_RESTART_NEEDED, self.brokers_in_kraft_mode()),
            Problem::new(codes::UNDO_OLD_VERSIONS_GONE, old_versions(image)),
            Problem::new(codes::UNDO_ROLLBACK_LOSES, rollback::losses(image, can_hold)),
        ];
        problems.extend(self.differing_settings());
        problems.retain(|problem| problem.count > 0);
        problems.sort_by_key(|problem| (!problem.is_blocking(), problem.code));
        problems
    }

    /// What the undo would do, one line each, in order.
    pub fn steps(&self, image: &Image) -> Vec<String> {
        let mut steps = vec![
            "record the address of ZooKeeper in the metadata log".to_owned(),
            match self.destination {
                Destination::Empty => "create the cluster in the empty ZooKeeper, and write all metadata to it",
                _ => "write the changes that ZooKeeper lacks",
            }
            .to_owned(),
            "return to dual-write (state dual); metadata changes are never paused".to_owned(),
            "let each Kedge broker register in ZooKeeper again, without a restart".to_owned(),
        ];
        if !is_finalized(image) {
            steps[2] =
                "continue dual-write there; the state stays dual, and metadata changes are never paused".to_owned();
        }
        if self.destination == Destination::Empty {
            let epochs = image.topics.partitions().map(|(_, _, partition)| i64::from(partition.partition_epoch));
            let writes: i64 = epochs.sum();
            steps.push(format!("leave about {writes} more writes to a later rollback, which raises the data versions"));
        }
        steps
    }

    fn destination_problem(&self) -> Problem {
        match &self.destination {
            Destination::Own => Problem::new(codes::UNDO_ZOOKEEPER_OCCUPIED, []),
            Destination::Empty => {
                Problem::new(codes::UNDO_ZOOKEEPER_EMPTY, ["/consumers".to_owned(), "/brokers/seqid".to_owned()])
            }
            Destination::Occupied(why) => Problem::new(codes::UNDO_ZOOKEEPER_OCCUPIED, [why.clone()]),
            Destination::Unreachable(why) => Problem::new(codes::ZOOKEEPER_SILENT, [why.clone()]),
        }
    }

    /// A broker that is down is no obstacle: it learns of the undo from the metadata log when it starts.
    fn unfit_nodes(&self, image: &Image) -> Vec<String> {
        let brokers = self.brokers.iter().filter(|(broker_id, answer)| match answer {
            NodeAnswer::Kedge(broker) => !broker.is_kraft_only,
            // In migration mode, it would keep reading configs and ACLs from the former ZooKeeper, and apply its default retention
            // to the topics that it does not find there.
            NodeAnswer::ApacheKafka => {
                image.cluster.brokers.get(*broker_id).is_some_and(|it| it.is_migrating_zk_broker && !it.fenced)
                    && !is_finalized(image)
            }
            NodeAnswer::Silent(_) => image.cluster.brokers.get(*broker_id).is_some_and(|broker| !broker.fenced),
        });
        let controllers = self.controllers.iter().map(|node| ("controller", node));
        let unfit = controllers.chain(brokers.map(|node| ("broker", node))).filter_map(|(role, (node_id, answer))| {
            let why = match answer {
                NodeAnswer::Silent(why) => format!("does not answer: {why}"),
                NodeAnswer::ApacheKafka => "runs Apache Kafka".to_owned(),
                // Other clusters may share that ensemble, and dual-write would delete the ACLs that they have added.
                NodeAnswer::Kedge(node) if node.files.acl_place.is_some() => "sets authorizer.zookeeper.url".to_owned(),
                NodeAnswer::Kedge(_) => return None,
            };
            Some(format!("{role} {node_id} ({why})"))
        });
        unfit.collect()
    }

    fn brokers_in_kraft_mode(&self) -> Vec<String> {
        let brokers = self.brokers.iter().filter_map(|(broker_id, answer)| match answer {
            NodeAnswer::Kedge(broker) if broker.is_kraft_only => Some(format!("broker {broker_id}")),
            NodeAnswer::ApacheKafka => Some(format!("broker {broker_id} (Apache Kafka)")),
            NodeAnswer::Kedge(_) | NodeAnswer::Silent(_) => None,
        });
        brokers.collect()
    }

    /// The checks of preflight that concern ZooKeeper. An operator may have removed those settings after the finalization.
    fn differing_settings(&self) -> Vec<Problem> {
        let brokers = descriptions(&self.brokers).filter(|(_, broker)| !broker.is_kraft_only);
        let files = Files {
            brokers: brokers.map(|(id, broker)| (id, broker.files.clone())).collect(),
            controllers: descriptions(&self.controllers).map(|(id, node)| (id, node.files.clone())).collect(),
            ..Files::default()
        };
        let mut problems = Vec::new();
        files::check(&files, &mut problems);
        problems.retain(|problem| [codes::SECRETS_DIFFER, codes::ZNODES_OPEN].contains(&problem.code));
        problems
    }
}

/// A ZooKeeper controller knows no feature, and ZooKeeper has no place for the records of Kafka 4.
pub(crate) fn enabled_features(image: &Image) -> Problem {
    Problem::new(codes::UNDO_FEATURES_ENABLED, image.features.levels_of_kafka_4())
}

fn is_finalized(image: &Image) -> bool {
    image.features.zk_migration_state == ZkMigrationState::PostMigration
}

fn old_versions(image: &Image) -> Vec<String> {
    if !is_finalized(image) {
        return Vec::new();
    }
    let old = oldest_peer_version::noted(image).filter(|(_, release)| *release < Release::CURRENT);
    old.map(|(broker_id, release)| format!("broker {broker_id} (ran Apache Kafka {release})")).collect()
}

/// The configs that change when an undo begins. Since the finalization, brokers have written data that old Apache Kafka versions cannot
/// read, so [`APACHE_RELEASE`] must not come into force again.
pub(crate) fn first_records(image: &Image, zookeeper_connect: &str) -> Vec<Record> {
    let deletions = oldest_peer_version::noted(image).map(|(broker_id, _)| ConfigRecord {
        resource_type: ConfigResourceType::Broker as i8,
        resource_name: broker_id.to_string(),
        name: APACHE_RELEASE.to_owned(),
        value: None,
    });
    let deletions = deletions.map(|record| MetadataRecord::Config(record).into());
    deletions.chain([zookeeper_connect_record(Some(zookeeper_connect.to_owned()))]).collect()
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::{Dialect, MetadataVersion, records::RegisterBrokerRecord};

    use super::*;
    use crate::reconcile::tests::image;

    fn kedge(change: impl FnOnce(&mut KedgeNode)) -> NodeAnswer {
        let mut node = KedgeNode::default();
        change(&mut node);
        NodeAnswer::Kedge(Box::new(node))
    }

    #[test]
    fn a_broker_at_another_address_belongs_to_another_cluster() {
        let at = |host: &str| Endpoint {
            listener_name: "L".to_owned(),
            host: host.to_owned(),
            port: 9092,
            security_protocol: 0,
        };
        let record = MetadataRecord::RegisterBroker(RegisterBrokerRecord { broker_id: 1, ..Default::default() });
        let mut image = image(Dialect::kraft(MetadataVersion::LATEST), &[record.into()]);
        std::sync::Arc::make_mut(image.cluster.brokers.get_mut(&1).unwrap()).listeners = vec![at("production")];
        let found = |broker_id, host| other_broker(&image, &[(broker_id, vec![at(host)])].into());
        assert_eq!(found(1, "production"), None);
        assert!(found(1, "rehearsal").unwrap().starts_with("broker 1 at rehearsal:9092 runs there"));
        assert!(found(2, "production").is_some());
    }

    #[test]
    fn an_undo_in_dual_needs_no_running_broker_in_migration_mode() {
        let findings = UndoFindings {
            destination: Destination::Empty,
            brokers: BTreeMap::from([(1, NodeAnswer::ApacheKafka), (2, NodeAnswer::ApacheKafka)]),
            controllers: BTreeMap::from([(100, kedge(|_| {}))]),
            rejected_metadata: Vec::new(),
            is_quorum_dynamic: false,
        };
        let registered = [(1, false), (2, true)].map(|(broker_id, fenced)| {
            let record = RegisterBrokerRecord { broker_id, fenced, is_migrating_zk_broker: true, ..Default::default() };
            MetadataRecord::RegisterBroker(record).into()
        });
        let mut image = image(Dialect::kraft(MetadataVersion::LATEST), &registered);
        image.features.zk_migration_state = ZkMigrationState::Migration;
        assert_eq!(findings.unfit_nodes(&image), ["broker 1 (runs Apache Kafka)"]);
        image.features.zk_migration_state = ZkMigrationState::PostMigration;
        assert_eq!(findings.unfit_nodes(&image), [""; 0]);
    }

    #[test]
    fn the_nodes_that_block_come_before_the_warnings() {
        let silent = || NodeAnswer::Silent("refused".to_owned());
        let findings = UndoFindings {
            destination: Destination::Empty,
            brokers: BTreeMap::from([
                (1, kedge(|node| node.files.owns_znodes = true)),
                (3, kedge(|node| node.is_kraft_only = true)),
                (4, NodeAnswer::ApacheKafka),
                (5, silent()),
                (6, silent()),
                (7, kedge(|node| node.files.acl_place = Some("shared:2181".to_owned()))),
            ]),
            controllers: BTreeMap::from([(100, kedge(|_| {})), (101, NodeAnswer::ApacheKafka), (102, silent())]),
            rejected_metadata: vec!["ACLs of a/b".to_owned()],
            is_quorum_dynamic: false,
        };
        let registered = [(5, false), (6, true)].map(|(broker_id, fenced)| {
            MetadataRecord::RegisterBroker(RegisterBrokerRecord { broker_id, fenced, ..Default::default() }).into()
        });
        let problems = findings.problems(&image(Dialect::kraft(MetadataVersion::LATEST), &registered), |_| true);
        let lines = problems.iter().flat_map(|it| it.places.iter().map(move |place| format!("{} {place}", it.code)));
        insta::assert_snapshot!(lines.collect::<Vec<_>>().join("\n"), @"
        KM417 controller 100
        KM616 controller 101 (runs Apache Kafka)
        KM616 controller 102 (does not answer: refused)
        KM616 broker 5 (does not answer: refused)
        KM616 broker 7 (sets authorizer.zookeeper.url)
        KM617 ACLs of a/b
        KM618 broker 3
        KM618 broker 4 (Apache Kafka)
        KM619 /consumers
        KM619 /brokers/seqid
        ");
    }
}
