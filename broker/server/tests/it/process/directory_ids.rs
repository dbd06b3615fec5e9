//! Log directories whose `meta.properties` was last written by Apache Kafka before 3.7.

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
