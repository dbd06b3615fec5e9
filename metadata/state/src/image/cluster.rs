//! Registered brokers and controllers (Kafka's `ClusterImage`, `BrokerRegistration`, `ControllerRegistration`).

use std::{collections::BTreeMap, sync::Arc};

use imbl::OrdMap;
use kedge_protocol::{
    Uuid,
    metadata_records::{
        RegisterBrokerRecord, RegisterControllerRecord,
        register_broker_record::{BrokerEndpoint, BrokerFeature},
        register_controller_record::{ControllerEndpoint, ControllerFeature},
    },
};

use crate::{BrokerId, metadata_version::METADATA_VERSION_FEATURE};

/// Brokers and controllers, by node id.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ClusterImage {
    /// Every registered broker, fenced ones included.
    pub brokers: OrdMap<BrokerId, Arc<BrokerRegistration>>,
    /// Every registered controller (KIP-919).
    pub controllers: OrdMap<BrokerId, Arc<ControllerRegistration>>,
    /// The broker epoch of each broker's process before the registered one.
    pub previous_epochs: PreviousEpochs,
}

/// No record has them. They are derived while registrations are replayed, and a snapshot loses them. So they take no part in comparisons
/// of images.
#[derive(Clone, Debug, Default)]
pub struct PreviousEpochs(pub OrdMap<BrokerId, i64>);

impl PartialEq for PreviousEpochs {
    fn eq(&self, _: &PreviousEpochs) -> bool {
        true
    }
}

impl ClusterImage {
    /// The broker is registered, unfenced and not shutting down.
    pub fn is_active(&self, broker_id: BrokerId) -> bool {
        self.brokers.get(&broker_id).is_some_and(|registration| registration.is_active())
    }

    /// The registrations of Apache Kafka brokers in migration mode, fenced ones included.
    pub fn apache_brokers_in_migration_mode(&self) -> impl Iterator<Item = &BrokerRegistration> {
        self.brokers.values().map(AsRef::as_ref).filter(|broker| broker.is_apache_in_migration_mode())
    }
}

/// One way to reach a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoint {
    /// Listener name, upper case.
    pub listener_name: String,
    /// Host name or address, without brackets.
    pub host: String,
    /// TCP port.
    pub port: u16,
    /// Kafka's SecurityProtocol: 0 PLAINTEXT, 1 SSL, 2 SASL_PLAINTEXT, 3 SASL_SSL.
    pub security_protocol: i16,
}

impl Endpoint {
    /// Kafka's names of the security protocols, by their number.
    pub const SECURITY_PROTOCOLS: [&str; 4] = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"];

    /// The name of the security protocol with this number, if Kafka has one.
    pub fn protocol_name(security_protocol: i16) -> Option<&'static str> {
        Endpoint::SECURITY_PROTOCOLS.get(usize::try_from(security_protocol).ok()?).copied()
    }

    /// The listener on which a node connects to a broker: the named one, for which it has credentials. If the broker has none of that name,
    /// a plaintext listener is preferred, because it needs no credentials.
    pub fn for_nodes<'a>(listeners: &'a [Endpoint], listener_name: &str) -> Option<&'a Endpoint> {
        const PLAINTEXT: i16 = 0;
        listeners.iter().min_by_key(|it| (it.listener_name != listener_name, it.security_protocol != PLAINTEXT))
    }

    /// `host:port`, an IPv6 address in brackets.
    pub fn address(&self) -> String {
        crate::hosts::address(&self.host, self.port)
    }
}

/// The feature under which a Kedge broker registers the `min.insync.replicas` of its properties file, as the highest level.
///
/// A registration has no other field for it. The range begins at 0, so every controller accepts it, and keeps it in the metadata log.
pub const STATIC_MIN_ISR_FEATURE: &str = "kedge.min.insync.replicas";

/// A broker as it registered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerRegistration {
    /// The broker.
    pub broker_id: BrokerId,
    /// Czxid of its znode, or the offset of its registration; which of the two, the image's dialect says.
    pub broker_epoch: i64,
    /// Drawn once per process; zero for a broker known only from its znode.
    pub incarnation_id: Uuid,
    /// Where it listens, sorted by name when read from a record: Apache's snapshots shuffle what its log has in order.
    pub listeners: Vec<Endpoint>,
    /// Supported feature ranges, by name: lowest and highest level.
    pub features: BTreeMap<String, (i16, i16)>,
    /// `broker.rack`.
    pub rack: Option<String>,
    /// Not allowed to lead or to be in an ISR.
    pub fenced: bool,
    /// Asked to shut down and still handing leaderships over.
    pub in_controlled_shutdown: bool,
    /// It takes its metadata from LeaderAndIsr and UpdateMetadata, so the controller pushes them to it.
    pub is_migrating_zk_broker: bool,
    /// Ids of its online log directories, sorted when read from a record, as Kafka does.
    pub directories: Vec<Uuid>,
    /// IDs of the directories that get no new replicas, sorted. None until a heartbeat has named them.
    pub cordoned_directories: Option<Vec<Uuid>>,
}

impl BrokerRegistration {
    /// An unfenced KRaft broker that declares nothing.
    pub fn new(broker_id: BrokerId, broker_epoch: i64) -> BrokerRegistration {
        let record = RegisterBrokerRecord { broker_id, broker_epoch, rack: None, fenced: false, ..Default::default() };
        BrokerRegistration::from_record(&record)
    }

    /// The registration that a record describes.
    pub fn from_record(record: &RegisterBrokerRecord) -> BrokerRegistration {
        let endpoint = |endpoint: &BrokerEndpoint| Endpoint {
            listener_name: endpoint.name.clone(),
            host: endpoint.host.clone(),
            port: endpoint.port,
            security_protocol: endpoint.security_protocol,
        };
        let feature = |feature: &BrokerFeature| {
            (feature.name.clone(), (feature.min_supported_version, feature.max_supported_version))
        };
        BrokerRegistration {
            broker_id: record.broker_id,
            broker_epoch: record.broker_epoch,
            incarnation_id: record.incarnation_id,
            listeners: sorted_by_name(record.end_points.iter().map(endpoint)),
            features: record.features.iter().map(feature).collect(),
            rack: record.rack.clone(),
            fenced: record.fenced,
            in_controlled_shutdown: record.in_controlled_shutdown,
            is_migrating_zk_broker: record.is_migrating_zk_broker,
            directories: sorted_directories(&record.log_dirs),
            cordoned_directories: record.cordoned_log_dirs.as_deref().map(sorted_directories),
        }
    }

    /// The record that registers the broker as it stands.
    pub fn to_record(&self) -> RegisterBrokerRecord {
        let endpoint = |endpoint: &Endpoint| BrokerEndpoint {
            name: endpoint.listener_name.clone(),
            host: endpoint.host.clone(),
            port: endpoint.port,
            security_protocol: endpoint.security_protocol,
        };
        let feature = |(name, (min, max)): (&String, &(i16, i16))| BrokerFeature {
            name: name.clone(),
            min_supported_version: *min,
            max_supported_version: *max,
        };
        RegisterBrokerRecord {
            broker_id: self.broker_id,
            is_migrating_zk_broker: self.is_migrating_zk_broker,
            incarnation_id: self.incarnation_id,
            broker_epoch: self.broker_epoch,
            end_points: self.listeners.iter().map(endpoint).collect(),
            features: self.features.iter().map(feature).collect(),
            rack: self.rack.clone(),
            fenced: self.fenced,
            in_controlled_shutdown: self.in_controlled_shutdown,
            log_dirs: self.directories.clone(),
            cordoned_log_dirs: self.cordoned_directories.clone(),
        }
    }

    /// It is Apache Kafka on ZooKeeper with `zookeeper.metadata.migration.enable=true`, to which the quorum has to push its metadata.
    /// Such a broker registers a single metadata.version, its `inter.broker.protocol.version`. Kedge registers a range.
    pub fn is_apache_in_migration_mode(&self) -> bool {
        let levels = self.features.get(METADATA_VERSION_FEATURE);
        self.is_migrating_zk_broker && levels.is_some_and(|(lowest, highest)| lowest == highest)
    }

    /// The `min.insync.replicas` of its properties file. Apache Kafka does not report it.
    pub fn static_min_isr(&self) -> Option<usize> {
        usize::try_from(self.features.get(STATIC_MIN_ISR_FEATURE)?.1).ok()
    }

    /// Whether all its log directories are cordoned.
    pub fn is_cordoned(&self) -> bool {
        let cordoned = self.cordoned_directories.as_deref().unwrap_or_default();
        !self.directories.is_empty() && self.directories.iter().all(|directory| cordoned.contains(directory))
    }

    /// May lead partitions and stay in ISRs: registered, unfenced, not shutting down.
    pub fn is_active(&self) -> bool {
        !self.fenced && !self.in_controlled_shutdown
    }

    /// The endpoint of a listener, if it has one of that name.
    pub fn listener(&self, listener_name: &str) -> Option<&Endpoint> {
        self.listeners.iter().find(|endpoint| endpoint.listener_name == listener_name)
    }
}

/// A controller as it registered (RegisterControllerRecord).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ControllerRegistration {
    /// The controller's node id.
    pub controller_id: BrokerId,
    /// Drawn once per process.
    pub incarnation_id: Uuid,
    /// It was started with `zookeeper.metadata.migration.enable`.
    pub zk_migration_ready: bool,
    /// Where it listens, sorted by name when read from a record.
    pub listeners: Vec<Endpoint>,
    /// Supported feature ranges, by name: lowest and highest level.
    pub features: BTreeMap<String, (i16, i16)>,
}

impl ControllerRegistration {
    /// The registration that a record describes.
    pub fn from_record(record: &RegisterControllerRecord) -> ControllerRegistration {
        let endpoint = |endpoint: &ControllerEndpoint| Endpoint {
            listener_name: endpoint.name.clone(),
            host: endpoint.host.clone(),
            port: endpoint.port,
            security_protocol: endpoint.security_protocol,
        };
        let feature = |feature: &ControllerFeature| {
            (feature.name.clone(), (feature.min_supported_version, feature.max_supported_version))
        };
        ControllerRegistration {
            controller_id: record.controller_id,
            incarnation_id: record.incarnation_id,
            zk_migration_ready: record.zk_migration_ready,
            listeners: sorted_by_name(record.end_points.iter().map(endpoint)),
            features: record.features.iter().map(feature).collect(),
        }
    }

    /// The record that registers the controller as it stands.
    pub fn to_record(&self) -> RegisterControllerRecord {
        let endpoint = |endpoint: &Endpoint| ControllerEndpoint {
            name: endpoint.listener_name.clone(),
            host: endpoint.host.clone(),
            port: endpoint.port,
            security_protocol: endpoint.security_protocol,
        };
        let feature = |(name, (min, max)): (&String, &(i16, i16))| ControllerFeature {
            name: name.clone(),
            min_supported_version: *min,
            max_supported_version: *max,
        };
        RegisterControllerRecord {
            controller_id: self.controller_id,
            incarnation_id: self.incarnation_id,
            zk_migration_ready: self.zk_migration_ready,
            end_points: self.listeners.iter().map(endpoint).collect(),
            features: self.features.iter().map(feature).collect(),
        }
    }
}

fn sorted_by_name(listeners: impl Iterator<Item = Endpoint>) -> Vec<Endpoint> {
    let mut listeners: Vec<Endpoint> = listeners.collect();
    listeners.sort_by(|a, b| a.listener_name.cmp(&b.listener_name));
    listeners
}

/// Directory ids in an order that does not depend on who wrote them down.
pub fn sorted_directories(directories: &[Uuid]) -> Vec<Uuid> {
    let mut directories = directories.to_vec();
    directories.sort_unstable();
    directories
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_ipv6_address_is_written_in_brackets() {
        let address = |host: &str| {
            Endpoint { listener_name: "L".to_owned(), host: host.to_owned(), port: 9092, security_protocol: 0 }
                .address()
        };
        assert_eq!((address("fd00::1"), address("b1")), ("[fd00::1]:9092".to_owned(), "b1:9092".to_owned()));
    }
}
