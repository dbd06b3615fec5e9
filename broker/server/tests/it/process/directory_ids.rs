//! Log directories whose `meta.properties` was last written by Apache Kafka before 3.7.

use std::fs;

use kedge_log::{MetaProperties, OsFileSystem};

use super::cluster::{BROKER, Cluster};

#[test]
fn a_missing_directory_id_is_added_once() {
    let mut cluster = Cluster::start(false);
    for node_id in [3, BROKER] {
        let dir = cluster.path(node_id, "data");
        let read = || MetaProperties::read(&OsFileSystem, &dir).unwrap().unwrap();
        let old = MetaProperties { directory_id: None, ..read() };
        old.write(&OsFileSystem, &dir).unwrap();
        cluster.start_node(node_id);
        let added = read();
        assert!(added.directory_id.is_some());
        assert_eq!(MetaProperties { directory_id: None, ..added.clone() }, old);
        cluster.start_node(node_id);
        assert_eq!(read(), added);
    }
    cluster.assert_has_all_records();
    cluster.run(&["features", "upgrade", "--feature", "kraft.version=1"]);
}

/// An empty ZooKeeper-mode broker is started in KRaft mode by mistake, and once more after it has received a partition.
#[test]
fn a_mistaken_start_in_kraft_mode_does_not_let_a_later_one_pass() {
    let mut cluster = Cluster::start(false);
    let dir = cluster.path(BROKER, "data");
    let read = || MetaProperties::read(&OsFileSystem, &dir).unwrap().unwrap();
    let keep_only = |cluster: &mut Cluster, properties: &MetaProperties| {
        cluster.wipe(&[BROKER]);
        fs::create_dir(&dir).unwrap();
        properties.write(&OsFileSystem, &dir).unwrap();
    };
    let of_zookeeper_mode = MetaProperties { format_version: 0, directory_id: None, ..read() };
    keep_only(&mut cluster, &of_zookeeper_mode);
    cluster.start_node(BROKER);
    let after_mistake = read();

    keep_only(&mut cluster, &after_mistake);
    fs::create_dir(dir.join("payments-0")).unwrap();
    cluster.spawn(BROKER);
    cluster.wait_for(BROKER, "has not migrated that cluster");
    assert!(dir.join("payments-0").is_dir());
    assert_eq!(read(), of_zookeeper_mode);
}
