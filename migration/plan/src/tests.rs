//! Tests the plans for made-up clusters. `compat-tests` follows the runbooks on real ones.

mod apache_controllers;
mod monitoring;
mod upgrade;

use kedge_config::{
    KafkaConfig, Properties,
    kraft::{NodeFile, Role, ZooKeeperBroker},
    quorum_voters,
};
use kedge_files::names::run::CLIENT_FILE;
use kedge_inspect::converted_file;
use kedge_metadata_state::oldest_peer_version::Release;
use kedge_migration::{codes, readiness::Problem};

use kedge_security::Secret;

use crate::{
    cluster::Cluster,
    example_clusters::{cluster, cluster_of},
    files::{self, Files, Inputs, Login, NeedsBrokerFile},
    layout::{Layout, Paths},
    refusals,
    routes::{Plan, Route},
    runbook, screen,
    steps::Target,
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

const WITH_SCRAM: &str = "
    sasl.enabled.mechanisms=SCRAM-SHA-512
    sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512
    listener.name.nodes.ssl.keystore.location=/etc/kafka/nodes.jks
    ssl.keystore.location=/etc/kafka/clients.jks
    ssl.keystore.password=hunter2
    ssl.truststore.location=/etc/kafka/trust.jks
    authorizer.class.name=kafka.security.authorizer.AclAuthorizer
    super.users=User:broker;User:admin
";

fn layout<'a>(cluster: &'a Cluster, route: Route, voters: &str) -> Result<Layout<'a>, String> {
    let paths = Paths {
        plan: "/home/ops/my plan".to_owned(),
        broker_file: "/etc/kafka/server.properties".to_owned(),
        controller_dir: "/var/lib/kedge".to_owned(),
        from: None,
        command_config: None,
        login_options: Vec::new(),
    };
    Layout::new(cluster, route, Default::default(), Some(quorum_voters(voters).unwrap()), paths)
        .map_err(|error| error.to_string())
}

fn files_of(layout: &Layout<'_>, broker_file: Option<&str>) -> Result<Files, NeedsBrokerFile> {
    let broker_file = broker_file.map(|text| Properties::parse(text).unwrap());
    let login = Login { user: "kraft-1".to_owned(), password: Secret::new("generated-hunter2") };
    files::files(layout, &Inputs { broker_file: broker_file.as_ref(), client_file: None, login })
}

fn set_everywhere(cluster: &mut Cluster, key: &str, value: &str) {
    for broker in cluster.brokers.values_mut() {
        broker.settings.values.insert(key.to_owned(), value.to_owned());
    }
}

fn scram_cluster(apache_release: Option<Release>) -> Cluster {
    let mut cluster = cluster_of(3, apache_release, ("NODES", "SASL_SSL"));
    set_everywhere(&mut cluster, "sasl.mechanism.inter.broker.protocol", "SCRAM-SHA-512");
    cluster
}

fn obstacles(cluster: &Cluster, route: Route) -> String {
    Plan::new(cluster, Some(route)).comparison().obstacles.join("; ")
}

fn all_texts(files: &Files) -> String {
    files
        .texts
        .iter()
        .map(|(name, text)| format!("--- {name}\n{text}"))
        .chain(files.to_do.iter().map(|it| format!("to do: {it}\n")))
        .collect()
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
    let exit_codes = [None, Some(Route::Kedge)].map(|route| Plan::new(&with_plugin, route).exit_code.code());
    assert_eq!((recommended(&with_plugin), exit_codes), (Route::Apache, [0, 3]));

    let mut with_dead_broker = Cluster { down_brokers: vec![4], ..cluster(1, 3, 9) };
    with_dead_broker.problems.push(Problem::new(codes::DEAD_BROKER, ["broker 4".to_owned()]));
    let plan = Plan::new(&with_dead_broker, None);
    assert_eq!((plan.recommended, plan.exit_code.code()), (Route::ApacheBrokers, 3));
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
    let files = files_of(&layout, None).unwrap();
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
fn a_plan_without_a_login_says_that_sasl_brokers_will_need_one() {
    let mut cluster = cluster_of(1, Some(Release(2, 8)), ("NODES", "SASL_SSL"));
    let asks = |cluster: &Cluster| {
        let files = files_of(&layout(cluster, Route::Combined, "").unwrap(), Some(SECURED)).unwrap();
        files.to_do.concat().contains("--command-config")
    };
    assert!(asks(&cluster));
    set_everywhere(&mut cluster, "authorizer.class.name", "kafka.security.authorizer.AclAuthorizer");
    assert!(!asks(&cluster));
}

#[test]
fn secrets_are_referred_to_and_never_copied() {
    let cluster = cluster_of(1, Some(Release(2, 8)), ("NODES", "SASL_SSL"));
    let layout = layout(&cluster, Route::Kedge, "3001@ctl1:9093").unwrap();
    assert!(files_of(&layout, None).is_err());
    let files = files_of(&layout, Some(SECURED)).unwrap();
    let runbook = runbook::runbook(&layout, &Plan::new(&cluster, Some(Route::Kedge)), &files);
    assert!(!(all_texts(&files) + &runbook).contains("hunter2"));
    insta::assert_snapshot!("plan_secured_files", all_texts(&files));
}

#[test]
fn scram_brokers_get_a_complete_controller_listener_with_a_generated_password() {
    let cluster = scram_cluster(Some(Release(2, 8)));
    let mut layout = layout(&cluster, Route::Combined, "").unwrap();
    layout.paths.command_config = Some("/etc/kafka/admin.properties".to_owned());
    layout.paths.login_options = vec!["-Djava.security.auth.login.config=/etc/kafka/jaas.conf".to_owned()];
    assert!(files_of(&layout, None).is_err());
    let mut files = files_of(&layout, Some(WITH_SCRAM)).unwrap();
    let runbook = runbook::runbook(&layout, &Plan::new(&cluster, None), &files);
    assert!(!(all_texts(&files) + &runbook).contains("hunter2"));
    assert!(files.secret.as_ref().unwrap().reveal().ends_with("\npassword=generated-hunter2\n"));
    files.texts.retain(|name, _| !name.starts_with("broker-") || name.starts_with("broker-1"));
    insta::assert_snapshot!("plan_scram_files", all_texts(&files));
    insta::assert_snapshot!("plan_scram_runbook", runbook);
}

#[test]
fn the_nodes_of_every_route_agree_on_the_controller_listener_with_every_protocol() {
    let listener_of = |config: &KafkaConfig| {
        let name = config.controller_listener_names[0].clone();
        (config.listener_security_protocol_map[&name].name(), name)
    };
    let load = |text: &str| KafkaConfig::from_properties(&Properties::parse(text).unwrap(), &[]).unwrap().0;
    for protocol in ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"] {
        let cluster = cluster_of(1, Some(Release(3, 9)), ("NODES", protocol));
        let original = format!(
            "broker.id=1\nzookeeper.connect=zk1:2181\nlisteners=NODES://kafka1:9092\ninter.broker.listener.name=NODES\n\
             listener.security.protocol.map=NODES:{protocol}\nsasl.enabled.mechanisms=PLAIN\n\
             sasl.mechanism.inter.broker.protocol=PLAIN\n"
        );
        for route in [Route::Kedge, Route::ApacheBrokers, Route::Apache, Route::Combined, Route::Offline] {
            let voters = if route.has_separate_controllers() { "3001@ctl1:9093" } else { "1@kafka1:9093" };
            let layout = layout(&cluster, route, voters).unwrap();
            let files = files_of(&layout, Some(&original)).unwrap();
            let broker = original.clone() + files.texts.get("broker-1-additions.properties").map_or("", String::as_str);
            let zookeeper_broker = ZooKeeperBroker::read(&Properties::parse(&broker).unwrap()).unwrap();
            let controller = match route {
                Route::Kedge | Route::ApacheBrokers | Route::Apache => load(&files.texts["controller-3001.properties"]),
                Route::Combined => load(&broker).added_controller(&layout.voters).unwrap(),
                Route::Offline => load(&zookeeper_broker.convert(1, &Role::Broker, &layout.voters).unwrap().text()),
            };
            assert_eq!(listener_of(&controller), (protocol, "CONTROLLER".to_owned()), "{route:?}");
            let of_broker = &zookeeper_broker.controller_listener;
            assert_eq!((of_broker.protocol.name(), of_broker.name.clone()), listener_of(&controller), "{route:?}");
            assert_eq!(of_broker.mechanism, layout.listener.mechanism, "{route:?} with {protocol}");
        }
    }
}

#[test]
fn the_offline_route_converts_the_copy_with_the_additions_and_goes_back_to_the_original() {
    let cluster = scram_cluster(Some(Release(3, 9)));
    let layout = layout(&cluster, Route::Offline, "").unwrap();
    let files = files_of(&layout, Some(WITH_SCRAM)).unwrap();
    let runbook = runbook::runbook(&layout, &Plan::new(&cluster, Some(Route::Offline)), &files);
    for part in [
        "export KAFKA_OPTS=\"${KAFKA_OPTS?",
        "offline plan --from /etc/kafka/server-migration.properties",
        "**Back up every directory in `log.dirs` on every broker now**",
        "offline adopt --from /etc/kafka/server-migration.properties",
        "--controller-config \"$PLAN/controller-client.properties\"",
        "\"$KAFKA_HOME/bin/kafka-server-start.sh\" -daemon /etc/kafka/server.properties",
    ] {
        assert!(runbook.contains(part), "{part}: {runbook}");
    }
}

#[test]
fn kedge_brokers_restart_only_if_their_files_lack_the_controller_listener() {
    let restarts = |cluster: &Cluster| Plan::new(cluster, Some(Route::Combined)).comparison().restarts;
    let mut cluster = scram_cluster(None);
    assert_eq!(restarts(&cluster), 3);
    set_everywhere(&mut cluster, "controller.listener.names", "VOTERS");
    set_everywhere(&mut cluster, "listener.security.protocol.map", "NODES:SASL_SSL,VOTERS:SSL");
    assert_eq!(restarts(&cluster), 0);
    let files = files_of(&layout(&cluster, Route::Combined, "").unwrap(), Some(WITH_SCRAM)).unwrap();
    assert!(files.secret.is_none() && files.texts.len() == 1, "{files:?}");
    assert!(files.texts[CLIENT_FILE].contains("\nsecurity.protocol=SSL\n"), "{files:?}");
}

#[test]
fn a_control_plane_listener_is_an_obstacle_only_for_apache_brokers() {
    let mut cluster = cluster(3, 3, 9);
    set_everywhere(&mut cluster, "listeners", "PLAINTEXT://:9092,CONTROLLER://:9090");
    set_everywhere(&mut cluster, "control.plane.listener.name", "CONTROLLER");
    let place = "broker 1 (control.plane.listener.name=CONTROLLER)";
    cluster.problems.push(Problem::new(codes::UNSUPPORTED_SETTINGS, [place.to_owned()]));
    assert!(obstacles(&cluster, Route::ApacheBrokers).contains(place));
    let plan = Plan::new(&cluster, None);
    assert_eq!((plan.recommended, plan.exit_code.code()), (Route::Combined, 0));
    let files = files_of(&layout(&cluster, Route::Combined, "").unwrap(), None).unwrap();
    assert!(files.texts["broker-2-additions.properties"].contains("\ncontroller.listener.names=QUORUM\n"), "{files:?}");
}

#[test]
fn a_login_plugin_is_an_obstacle_where_kedge_would_have_to_load_it() {
    let file = |listener: &str| {
        format!(
            "zookeeper.connect=zk:2181\nlisteners=NODES://:1,APPS://:2\ninter.broker.listener.name=NODES\n\
             listener.security.protocol.map=NODES:SASL_PLAINTEXT,APPS:SASL_PLAINTEXT\nsasl.enabled.mechanisms=PLAIN\n\
             listener.name.{listener}.plain.sasl.server.callback.handler.class=com.example.Directory"
        )
    };
    let blocked = |refusals| {
        let cluster = Cluster { refusals, ..cluster(3, 3, 9) };
        let routes = [Route::ApacheBrokers, Route::Combined, Route::Kedge, Route::Offline];
        routes.map(|route| obstacles(&cluster, route).contains("callback.handler.class"))
    };
    let of_file = |listener| refusals::of_file("server.properties", &Properties::parse(&file(listener)).unwrap());
    assert_eq!(blocked(of_file("apps")), [false, true, true, false]);
    assert_eq!(blocked(of_file("nodes")), [true, true, true, false]);
    let mut shown = cluster_of(1, Some(Release(3, 9)), ("NODES", "SASL_PLAINTEXT"));
    Properties::parse(&file("nodes")).unwrap().iter().for_each(|(key, value)| set_everywhere(&mut shown, key, value));
    assert_eq!(blocked(refusals::of_broker(1, &shown.brokers[&1])), [true, true, true, false]);
}

#[test]
fn a_value_that_apache_kafka_4_rejects_blocks_only_the_routes_that_cannot_end_on_kedge() {
    let file = Properties::parse("num.replica.fetchers=0\nmetric.reporters=com.example.Reporter").unwrap();
    let mut cluster = cluster(3, 3, 9);
    cluster.problems.extend(converted_file::problems(NodeFile::read(&file).unwrap().review(&Default::default())));
    for (route, exit_code) in [(Route::ApacheBrokers, 3), (Route::Combined, 2), (Route::Kedge, 2), (Route::Offline, 3)]
    {
        let plan = Plan::new(&cluster, Some(route));
        let codes: Vec<&str> = plan.problems.iter().map(|problem| problem.code.as_str()).collect();
        assert_eq!((plan.exit_code.code(), codes), (exit_code, vec!["KM930", "KM933"]), "{route:?}");
    }
}

#[test]
fn a_dynamic_keystore_is_a_warning() {
    let mut cluster = cluster(3, 2, 8);
    let dynamic = ["listener.name.client.ssl.keystore.location", "num.replica.fetchers"];
    cluster.brokers.get_mut(&2).unwrap().settings.dynamic = dynamic.map(str::to_owned).into();
    let plan = Plan::new(&cluster, Some(Route::Offline));
    assert_eq!((plan.exit_code.code(), plan.problems[0].code.as_str()), (2, "KM921"));
    let layout = layout(&cluster, Route::Offline, "1@kafka1:9094").unwrap();
    assert!(runbook::runbook(&layout, &plan, &Files::default()).contains("- **KM921**, dynamic TLS"));
    assert_eq!(plan.problems[0].places, ["broker 2 (listener.name.client.ssl.keystore.location)"]);
    assert_eq!(Plan::new(&cluster, Some(Route::Combined)).exit_code.code(), 2);
}

#[test]
fn a_quota_callback_that_a_broker_reports_rules_out_kedge_brokers() {
    let key = "client.quota.callback.class";
    let mut cluster = cluster(3, 3, 9);
    set_everywhere(&mut cluster, key, "com.example.Plugin");
    cluster.refusals = refusals::of_broker(1, &cluster.brokers[&1]);
    let routes = [Route::ApacheBrokers, Route::Combined, Route::Kedge, Route::Offline];
    assert_eq!(routes.map(|route| obstacles(&cluster, route).contains(key)), [false, true, true, false]);
}

#[test]
fn the_handover_is_shown_only_if_the_cluster_ends_on_apache_kafka() {
    let is_shown =
        |target| screen::screen(&Plan::for_target(&cluster(3, 3, 9), None, Some(target))).contains("  handover  ");
    assert_eq!([Target::Apache4, Target::Kedge].map(is_shown), [true, false]);
}

#[test]
fn a_quorum_that_survives_no_failure_is_pointed_out() {
    let plan = Plan::new(&cluster(3, 3, 9), None);
    let is_shown = |voters| screen::screen(&Plan { voters, ..plan.clone() }).contains("fewer than three voters");
    assert_eq!([None, Some(1), Some(2), Some(3)].map(is_shown), [false, true, true, false]);
}

#[test]
fn the_replacement_of_the_only_voter_counts_as_downtime() {
    let downtime = |cluster: &Cluster, target| {
        let mut layout = layout(cluster, Route::Combined, "").unwrap();
        layout.target = target;
        let mut plan = Plan::for_target(cluster, Some(Route::Combined), Some(target));
        plan.set_layout(&layout);
        plan.comparison().downtime.to_string()
    };
    let only_voter = "no active controller while Apache Kafka 4 replaces the only voter";
    assert_eq!(downtime(&cluster(2, 2, 0), Target::Apache4), only_voter);
    assert_eq!(downtime(&cluster(2, 2, 0), Target::Kedge), "none");
    assert_eq!(downtime(&cluster(3, 2, 0), Target::Apache4), "none");

    let both = downtime(&Cluster { partitions_without_spare_replica: 7, ..cluster(2, 2, 0) }, Target::Apache4);
    assert!(both.starts_with("7 partitions") && both.ends_with(only_voter), "{both}");
}
