//! Made-up clusters for tests.

use kedge_metadata_state::oldest_peer_version::Release;
use kedge_migration::{apache_brokers::ApacheSettings, codes, readiness::Problem};

use crate::cluster::{Broker, Cluster, Endpoint};

/// Brokers with one listener of this name and security protocol. Without a release, they run Kedge.
pub fn cluster_of(size: i32, apache_release: Option<Release>, (listener, protocol): (&str, &str)) -> Cluster {
    let broker = |id: i32| {
        let values = [
            ("inter.broker.listener.name", listener.to_owned()),
            ("listener.security.protocol.map", format!("{listener}:{protocol}")),
            ("sasl.mechanism.inter.broker.protocol", "PLAIN".to_owned()),
            ("broker.rack", format!("rack-{}", id / 2)),
            ("num.partitions", "12".to_owned()),
            ("listeners", format!("{listener}://:{}", 9092 + u16::from(id == 2))),
            ("inter.broker.protocol.version", format!("{}-IV0", apache_release.unwrap_or(Release(3, 9)))),
        ];
        let values = values.map(|(key, value)| (key.to_owned(), value)).into();
        let settings = ApacheSettings { values, in_file: ["num.partitions".to_owned()].into(), ..Default::default() };
        let endpoint = Endpoint {
            listener_name: listener.to_owned(),
            host: format!("kafka{id}"),
            port: 9092 + u16::from(id == 2),
            security_protocol: protocol.to_owned(),
        };
        (
            id,
            Broker {
                apache_release,
                address: format!("kafka{id}:{}", endpoint.port),
                endpoints: vec![endpoint],
                settings,
                jmx_port: None,
            },
        )
    };
    Cluster {
        id: "MkU3OEVBNTcwNTJENDM2Qg".to_owned(),
        zookeeper: "zk1:2181/kafka".to_owned(),
        brokers: (1..=size).map(broker).collect(),
        down_brokers: Vec::new(),
        topics: 120,
        partitions: 2_400,
        partitions_without_spare_replica: 0,
        has_secrets: false,
        default_client_quotas: Default::default(),
        zookeeper_versions: [("zk1:2181".to_owned(), Some([3, 8, 4]))].into(),
        problems: vec![Problem::new(codes::BROKER_NOT_KEDGE, ["broker 1".to_owned()])],
        refusals: Vec::new(),
        local_monitoring: Default::default(),
    }
}

/// Apache Kafka brokers of this version, without security.
pub fn cluster(size: i32, major: u8, minor: u8) -> Cluster {
    cluster_of(size, Some(Release(major, minor)), ("PLAINTEXT", "PLAINTEXT"))
}
