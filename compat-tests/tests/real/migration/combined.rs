//! Controllers on the brokers: `docs/combined.md`, run as it is written, and a cluster of one broker.

#[cfg(feature = "long")]
mod long;

use kedge_harness::{
    Kedge, SOON,
    builder::{ClusterBuilder, Route},
    cluster::Shape,
    load::Load,
    migration::MigrationCluster,
    page::Page,
    topics::{all_in_sync, create_in_sync, create_on_the_wire, delete_on_the_wire, topic_id},
};
use kedge_real_parts::{TestSite, ToolOutput};

const THREE: Shape = Shape { n_zookeeper_servers: 1, n_controllers: 3, n_brokers: 3 };
const ONE: Shape = Shape { n_zookeeper_servers: 1, n_controllers: 1, n_brokers: 1 };
const VOTER_DIR: &str = "__kedge_voter-0";
const METADATA_LOG: &str = "__cluster_metadata-0";

fn start_load(subject: &MigrationCluster) -> Load {
    let bootstrap = subject.cluster.bootstrap();
    let replicas = subject.cluster.brokers.len().min(3) as i16;
    create_on_the_wire(&bootstrap, "orders", (6, replicas), &[]).unwrap().unwrap();
    let mut load = Load::start(&subject.cluster.site, &bootstrap, "orders", 1, 100);
    load.wait_for_more(100, SOON);
    load
}

/// Creates a topic on all brokers, waits until its replicas are in sync, and returns its ID.
fn create_and_wait(subject: &MigrationCluster, topic: &str) -> String {
    let bootstrap = subject.cluster.bootstrap();
    let replicas = subject.cluster.brokers.len().min(3) as i16;
    create_in_sync(&bootstrap, topic, (1, replicas), &[]);
    topic_id(&bootstrap, topic)
}

#[track_caller]
fn assert_refused(output: &ToolOutput, words: &[&str]) {
    let text = format!("{} {}", output.stdout, output.stderr).split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(output.exit_code() == Some(3) && words.iter().all(|word| text.contains(word)), "{text}");
}

fn page_of(subject: &MigrationCluster) -> Page {
    let site = &subject.cluster.site;
    let mut page = Page::with_transcript(site, "combined.md");
    page.names = vec![
        ("zk1:2181,zk2:2181,zk3:2181/kafka".to_owned(), subject.connect.clone()),
        ("MkU3OEVBNTcwNTJENDM2Qg".to_owned(), subject.cluster_id.clone()),
        ("--on-brokers 1,2,3".to_owned(), format!("--on-brokers {}", subject.on_brokers())),
    ];
    for ((id, broker), address) in (1..).zip(&subject.cluster.brokers).zip(subject.controllers.split(',')) {
        let file = broker.config.write().unwrap().display().to_string();
        page.names.push((format!("/etc/kedge/broker{id}.properties"), file));
        page.names.push((format!("kafka{id}:9093"), address.to_owned()));
    }
    page.names.push(("/etc/kedge".to_owned(), site.directory().display().to_string()));
    page
}

#[test]
fn the_page_does_what_it_says() {
    let site = TestSite::new("combined").unwrap();
    let mut subject = ClusterBuilder::new(&site, Route::Combined, THREE).prepare();
    let before = subject.cluster.broker_identities();
    let mut load = start_load(&subject);
    let page = page_of(&subject);

    page.run_phase("prepare");
    subject.preflight_finds(&[]);
    subject.forward();
    create_and_wait(&subject, "in-dual");
    subject.wait_until_equal();
    assert_refused(&subject.dismiss_voters(), &["KM707", "takes its metadata from the quorum"]);
    let file = subject.cluster.brokers[0].config.write().unwrap().display().to_string();
    assert_refused(&subject.command("config", &["--from", &file]), &["KM608", "the state is dual"]);
    assert!(subject.cluster.brokers[0].metrics().contains("kedge_migration_state"));
    subject.back();
    page.run_phase("dismiss");
    for broker in &subject.cluster.brokers {
        assert!([VOTER_DIR, METADATA_LOG].iter().all(|name| !broker.config.log_dir().join(name).exists()));
        assert!(!broker.metrics().contains("kedge_migration_state"));
    }
    load.wait_for_more(100, SOON);

    page.run_phase("prepare");
    subject.forward();
    subject.finalize();
    subject.stop_zookeeper();
    create_and_wait(&subject, "finalized");
    assert_eq!(subject.cluster.broker_identities(), before, "no broker was restarted");
    page.run_phase("config");
    let bootstrap = subject.cluster.bootstrap();
    for (id, broker) in (1..).zip(&mut subject.cluster.brokers) {
        let file = site.directory().join(format!("kraft{id}.properties"));
        broker.restart_with(|config| config.with_kraft_file(&file));
        assert!(!broker.config.log_dir().join(VOTER_DIR).exists());
        all_in_sync(&bootstrap);
    }
    create_on_the_wire(&bootstrap, "afterwards", (1, 3), &[]).unwrap().unwrap();
    load.wait_for_more(100, SOON);
    assert_eq!(load.stop_and_judge(SOON).faults, []);
}

#[test]
fn one_broker_is_its_own_quorum_across_restarts() {
    let site = TestSite::new("combined").unwrap();
    let mut subject = ClusterBuilder::new(&site, Route::Combined, ONE).prepare();
    let deleted_id = create_and_wait(&subject, "deleted");
    let mut load = start_load(&subject);
    delete_on_the_wire(&subject.cluster.bootstrap(), "deleted");
    let taken = std::net::TcpListener::bind(&subject.controllers).unwrap();
    assert_refused(&subject.add_voters(), &["KM706", "cannot be bound"]);
    drop(taken);
    assert_refused(
        &subject.execute_on_brokers(&["prepare", "--on-brokers", "1,7"]),
        &["broker 7 (it is not registered"],
    );
    subject.add_voters().success().unwrap();
    assert!(subject.add_voters().success().unwrap().contains("already"));
    assert_refused(&subject.execute_on_brokers(&["prepare", "--on-brokers", "1"]), &["run kedge migrate dismiss"]);

    subject.forward();
    // The process that was the ZooKeeper controller is now the quorum's, and must not choose the same topic IDs again.
    assert_ne!(create_and_wait(&subject, "in-dual"), deleted_id);
    create_and_wait(&subject, "also-in-dual");
    let broker = &mut subject.cluster.brokers[0];
    broker.stop();
    let early = (broker.config.clone().without("zookeeper.connect"))
        .with("process.roles", "broker,controller")
        .with("controller.quorum.voters", format!("1@{}", subject.controllers))
        .with("controller.listener.names", "CONTROLLER")
        .with("listeners", format!("PLAINTEXT://{},CONTROLLER://{}", broker.bootstrap(), subject.controllers));
    let mut refused = Kedge::spawn_formatted(&site, early);
    assert!(!refused.process.wait_for_exit(SOON).unwrap().success());
    assert_eq!(refused.process.log_lines(&["has not seen its migration finalized"]).unwrap().len(), 1);
    broker.restart();
    load.wait_for_more(100, SOON);
    subject.wait_until_brokers_are(true, SOON);

    subject.finalize();
    subject.stop_zookeeper();
    let file = site.directory().join("kraft.properties");
    let from = subject.cluster.brokers[0].config.write().unwrap();
    let [from, to] = [&from, &file].map(|path| path.display().to_string());
    subject.command("config", &["--from", &from, "--write", &to]).success().unwrap();
    let broker = &mut subject.cluster.brokers[0];
    let mut second = Kedge::spawn_formatted(&site, broker.config.clone().with_kraft_file(&file));
    assert!(!second.process.wait_for_exit(SOON).unwrap().success());
    assert!(broker.config.log_dir().join(METADATA_LOG).is_file(), "a second process must not move the log");
    broker.kill();
    broker.config = broker.config.clone().with_kraft_file(&file);
    broker.restart();
    load.wait_for_more(100, SOON);
    assert_eq!(load.stop_and_judge(SOON).faults, []);
}
