//! Plans for made-up clusters. `compat-tests` follows the runbooks on real ones.

use kedge_config::{KafkaConfig, Properties, quorum_voters};
use kedge_metadata_state::oldest_peer_version::Release;
use kedge_migration::{apache_brokers::ApacheSettings, codes, readiness::Problem};

use super::{
    cluster::{Broker, Endpoint},
    files::Files,
    *,
};

const VOTERS: &str = "3001@ctl1:9093,3002@ctl2:9093,3003@ctl3:9093";
const SECURED: &str = r#"
    broker.id=1
    listeners=NODES://:9092
    inter.broker.listener.name=NODES
    sasl.mechanism.inter.broker.protocol=PLAIN
    listener.name.nodes.plain.sasl.jaas.config=Plain required username="node" password="hunter2";
    listener.name.nodes.max.connections=50
    listener.name.clients.ssl.key.password=hunter2
    ssl.keystore.location=/etc/kafka/kafka1.p12
    ssl.keystore.password=hunter2
    ssl.truststore.password=${vault:/run/secrets:truststore}
    zookeeper.ssl.keystore.password=hunter2${vault:/run/secrets:suffix}
    config.providers=vault
    config.providers.vault.class=org.apache.kafka.common.config.provider.FileConfigProvider
    config.providers.vault.param.token=hunter2
    authorizer.api.key=hunter2
    password.encoder.secret=hunter2
    authorizer.class.name=kafka.security.authorizer.AclAuthorizer
    super.users=User:node
    log.retention.hours=5
"#;

fn cluster_of(size: i32, apache_release: Option<Release>, (listener, protocol): (&str, &str)) -> Cluster {
    let broker = |id: i32| {
        let values = [
            ("inter.broker.listener.name", listener.to_owned()),
            ("listener.security.protocol.map", format!("{listener}:{protocol}")),
            ("sasl.mechanism.inter.broker.protocol", "PLAIN".to_owned()),
            ("broker.rack", format!("rack-{}", id / 2)),
            ("num.partitions", "12".to_owned()),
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
        problems: vec![Problem::new(codes::BROKER_NOT_KEDGE, ["broker 1".to_owned()])],
    }
}

fn cluster(size: i32, major: u8, minor: u8) -> Cluster {
    cluster_of(size, Some(Release(major, minor)), ("PLAINTEXT", "PLAINTEXT"))
}

fn layout<'a>(cluster: &'a Cluster, route: Route, voters: &str) -> Result<Layout<'a>, String> {
    let paths = Paths {
        plan: "/home/ops/my plan".to_owned(),
        broker_file: DEFAULT_BROKER_FILE.to_owned(),
        controller_dir: "/var/lib/kedge".to_owned(),
        from: None,
        command_config: None,
    };
    Layout::new(cluster, route, Some(quorum_voters(voters).unwrap()), paths).map_err(|error| error.to_string())
}

fn all_texts(files: &Files) -> String {
    files
        .texts
        .iter()
        .map(|(name, text)| format!("--- {name}\n{text}"))
        .chain(files.to_do.iter().map(|it| format!("to do: {it}\n")))
        .collect()
}

pub(crate) fn document() -> serde_json::Value {
    let mut cluster = cluster(3, 2, 0);
    cluster.problems.push(Problem::new(codes::DEAD_BROKER, ["broker 4".to_owned()]));
    serde_json::to_value(Plan::new(&cluster, None)).unwrap()
}

#[test]
fn only_the_routes_that_keep_apache_kafka_are_possible_with_tiered_storage() {
    let mut tiered = cluster(3, 3, 9);
    tiered.problems.push(Problem::new(codes::TIERED_STORAGE_ON_KEDGE, ["topic archive".to_owned()]));
    let routes = [Route::ApacheBrokers, Route::Offline, Route::Combined, Route::Kedge];
    assert_eq!(routes.map(|route| Plan::new(&tiered, Some(route)).is_blocked()), [false, false, true, true]);
    tiered.brokers.get_mut(&1).unwrap().apache_release = None;
    assert!(Plan::new(&tiered, Some(Route::ApacheBrokers)).is_blocked());
}

#[test]
fn the_recommendation_follows_the_release_the_size_and_the_obstacles() {
    let recommended = |cluster: &Cluster| Plan::new(cluster, None).recommended;
    assert_eq!(recommended(&cluster(1, 3, 9)), Route::Offline);
    assert_eq!(recommended(&cluster(3, 3, 7)), Route::ApacheBrokers);
    assert_eq!(recommended(&cluster(5, 3, 6)), Route::Combined);
    assert_eq!(recommended(&cluster(6, 0, 11)), Route::Kedge);
    assert_eq!(recommended(&cluster_of(1, None, ("PLAINTEXT", "PLAINTEXT"))), Route::Combined);

    let mut with_plugin = cluster(3, 3, 9);
    with_plugin.problems.push(Problem::new(codes::UNSUPPORTED_SETTINGS, ["broker 1".to_owned()]));
    let exit_codes = [None, Some(Route::Kedge)].map(|route| Plan::new(&with_plugin, route).exit_code);
    assert_eq!((recommended(&with_plugin), exit_codes), (Route::Offline, [0, 3]));

    let mut with_dead_broker = Cluster { down_brokers: vec![4], ..cluster(1, 3, 9) };
    with_dead_broker.problems.push(Problem::new(codes::DEAD_BROKER, ["broker 4".to_owned()]));
    let plan = Plan::new(&with_dead_broker, None);
    assert_eq!((plan.recommended, plan.exit_code), (Route::ApacheBrokers, 3));
}

#[test]
fn the_screen_compares_all_routes() {
    let mut cluster = cluster(3, 2, 0);
    cluster.partitions_without_spare_replica = 12;
    insta::assert_snapshot!("plan", screen::screen(&Plan::new(&cluster, None)));
}

#[test]
fn the_default_voters_are_in_different_racks_on_free_ports() {
    let voters = |size| layout(&cluster(size, 2, 0), Route::Combined, "").unwrap().voters_text();
    assert_eq!(voters(5), "1@kafka1:9093,2@kafka2:9094,4@kafka4:9093");
    assert_eq!(voters(2), "1@kafka1:9093");
}

#[test]
fn voters_that_do_not_fit_the_route_and_text_for_a_shell_are_refused() {
    let mut cluster = cluster(3, 3, 9);
    let refusal = |cluster: &Cluster, route, voters| layout(cluster, route, voters).unwrap_err();
    assert!(refusal(&cluster, Route::Kedge, "").contains("pass --voters"));
    assert!(refusal(&cluster, Route::Kedge, "1@ctl1:9093").contains("ID of a broker"));
    assert!(refusal(&cluster, Route::Combined, "1@other:9093").contains("must be a running broker"));
    assert!(refusal(&cluster, Route::Kedge, "3001@ctl:9093,3002@ctl:9093").contains("already in use"));
    assert!(refusal(&cluster, Route::Kedge, "3001@kafka1:9092").contains("already in use"));
    cluster.brokers.get_mut(&2).unwrap().endpoints[0].host = "kafka1".to_owned();
    assert!(refusal(&cluster, Route::Kedge, VOTERS).contains("{id}"));
    cluster.brokers.get_mut(&2).unwrap().endpoints[0].host = "a\n```sh\nrm".to_owned();
    assert!(refusal(&cluster, Route::Kedge, VOTERS).contains("cannot be written"));
}

#[test]
fn the_runbook_has_the_hosts_and_ids_of_the_cluster() {
    let cluster = cluster(2, 3, 7);
    let layout = layout(&cluster, Route::ApacheBrokers, "3001@ctl1:9093").unwrap();
    let files = files::files(&layout, None).unwrap();
    let controller = Properties::parse(&files.texts["controller-3001.properties"]).unwrap();
    assert_eq!(KafkaConfig::from_properties(&controller, &[]).unwrap().0.node_id, 3001);
    insta::assert_snapshot!("plan_files", all_texts(&files));
    insta::assert_snapshot!("plan_runbook", runbook::runbook(&layout, &Plan::new(&cluster, None), &files));
}

#[test]
fn the_stop_script_is_not_used_on_a_host_with_several_nodes() {
    let cluster = cluster(2, 3, 9);
    let layout = layout(&cluster, Route::Kedge, "3001@kafka2:9095").unwrap();
    let runbook = runbook::runbook(&layout, &Plan::new(&cluster, Some(Route::Kedge)), &Files::default());
    assert!(
        runbook.contains("stop=1\n\"$KAFKA_HOME/bin/kafka-server-stop.sh") && runbook.contains("${BROKER_2_PID:?"),
        "{runbook}"
    );
}

#[test]
fn secrets_are_referred_to_and_never_copied() {
    let cluster = cluster_of(1, Some(Release(2, 8)), ("NODES", "SASL_SSL"));
    let layout = layout(&cluster, Route::Kedge, "3001@ctl1:9093").unwrap();
    assert!(files::files(&layout, None).is_err());
    let files = files::files(&layout, Some(&Properties::parse(SECURED).unwrap())).unwrap();
    let runbook = runbook::runbook(&layout, &Plan::new(&cluster, Some(Route::Kedge)), &files);
    assert!(!(all_texts(&files) + &runbook).contains("hunter2"));
    insta::assert_snapshot!("plan_secured_files", all_texts(&files));
}
