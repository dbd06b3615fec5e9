//! Kedge can open all data that released versions wrote to disk and to ZooKeeper. `compat-tests/released/README.md` describes the archives.
//! ZooKeeper runs with its default settings.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use kedge_harness::{SOON, wait_for};
use kedge_real_parts::{
    KedgeProcess, ManagedProcess, PortBlock, Properties, Python, TestSite, ZooKeeperEnsemble, ZooKeeperVersion,
    eventually,
};

const FORMAT_1: &str = "2aa3760";
const FORMAT_2: &str = "45d1eda";
const FORMAT_3: &str = "8c4999a";
const RELEASE_0_2_0: &str = "42f17a95";
const MOVED_CLUSTER_ID: &str = "gtOHXcWlQIeukh3fpP42ug";

fn released_file(release: &str, name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("released").join(release).join(name)
}

/// An unpacked archive and its nodes.
struct Released {
    site: TestSite,
    directory: PathBuf,
    /// Those of the archive's files, and those that stand for them here.
    ports: Vec<(u16, u16)>,
    nodes: Vec<ManagedProcess>,
    _zookeeper: Option<ZooKeeperEnsemble>,
}

impl Released {
    /// Unpacks an archive, gives its nodes ports of this test, and starts ZooKeeper on the data directory and port in `znodes`.
    fn unpack(release: &str, archive: &str, ports: &[u16], znodes: Option<(&str, u16)>) -> Released {
        let site = TestSite::new(&format!("released-{archive}")).unwrap();
        let root = site.unique_directory(archive).unwrap();
        let file = released_file(release, &format!("{archive}.tar.gz"));
        let unpacked = Command::new("tar").arg("-xzf").arg(&file).arg("-C").arg(&root).status().unwrap();
        assert!(unpacked.success(), "{}", file.display());
        // The files of a whole cluster are in a directory that is named after the archive.
        let directory = [root.join(archive), root.clone()].into_iter().find(|directory| directory.is_dir()).unwrap();
        let mut ports: Vec<(u16, u16)> = ports.iter().map(|port| (*port, site.next_port())).collect();
        let zookeeper = znodes.map(|(data, port)| {
            let defaults = Properties::new().with("dataDir", directory.join(data).display()).with("maxClientCnxns", 60);
            let zookeeper = ZooKeeperEnsemble::start_with(&site, 1, ZooKeeperVersion::V3_9_5, &defaults).unwrap();
            let here = zookeeper.server_address(0).rsplit_once(':').unwrap().1.parse().unwrap();
            ports.push((port, here));
            zookeeper
        });
        Released { site, directory, ports, nodes: Vec::new(), _zookeeper: zookeeper }
    }

    /// Where something of the archive listens now.
    fn address(&self, port: u16) -> String {
        let (_, here) = self.ports.iter().find(|(there, _)| *there == port).expect("a port of the archive");
        format!("127.0.0.1:{here}")
    }

    /// A file of the archive, with the ports of this test.
    fn adapt(&self, file: &Path) {
        let mut text = std::fs::read_to_string(file).unwrap();
        // Replace in two steps, because one of this test's ports may equal another port of the archive.
        for (there, here) in &self.ports {
            text = text.replace(&there.to_string(), &format!("<{here}>"));
        }
        std::fs::write(file, text.replace(['<', '>'], "")).unwrap();
    }

    /// Starts nodes by the names of their files, all at once, and waits until each serves.
    fn start(&mut self, nodes: &[&str]) {
        for node in nodes {
            self.adapt(&self.directory.join(format!("{node}.properties")));
            // A broker that got the migration settings by hand remembers the voters.
            let remembered = self.directory.join(format!("data/{node}/kedge-metadata-source.json"));
            if remembered.exists() {
                self.adapt(&remembered);
            }
            let args = ["server", &format!("{node}.properties")];
            self.nodes.push(KedgeProcess::start(&self.site, node, args, &self.directory).unwrap());
        }
        for node in &mut self.nodes {
            node.wait_for_log_line(&["started"], SOON).unwrap();
        }
    }

    /// `kedge WORDS`: exit code and standard output.
    fn kedge(&self, words: &str) -> (i32, String) {
        let output = KedgeProcess::run(&self.site, words.split(' '), SOON).unwrap();
        (output.exit_code().unwrap_or(-1), output.stdout)
    }

    /// Waits until a command ends with 0 and has said all of `expected`.
    fn says(&self, words: &str, expected: &[&str]) {
        wait_for(format!("{expected:?} from kedge {words}"), || {
            let (code, text) = self.kedge(words);
            let is_right = code == 0 && expected.iter().all(|expected| text.contains(expected));
            if is_right { Ok(()) } else { Err(format!("{code}: {text}")) }
        });
    }

    /// Every record of `kept` from `first` on is there once, and the group stands where it stood.
    fn holds_records_and_offsets(&self, port: u16, first: u32, offsets: [i64; 3]) {
        let server = self.address(port);
        let all = "--topic kept --from-beginning --max-messages 300 --timeout-ms 30000 --property print.key=true";
        let (_, consumed) = self.kedge(&format!("consume --bootstrap-server {server} {all}"));
        let mut records: Vec<&str> = consumed.lines().collect();
        let mut expected: Vec<String> =
            (first..first + 300).map(|number| format!("k{number}\tvalue-{number}")).collect();
        records.sort_unstable();
        expected.sort_unstable();
        assert_eq!(records, expected);
        let (_, ends) = self.kedge(&format!("get-offsets --bootstrap-server {server} --topic kept"));
        let ends: Vec<i64> = ends.lines().map(|line| line.rsplit_once(':').unwrap().1.parse().unwrap()).collect();
        assert_eq!((ends.len(), ends.iter().sum::<i64>()), (3, 300), "each once");
        let (_, plan) = self.kedge(&format!(
            "groups --bootstrap-server {server} --reset-offsets --group readers --topic kept --to-current --export"
        ));
        let committed: Vec<&str> = plan.lines().filter(|line| !line.is_empty()).collect();
        let expected: Vec<String> = (0..3).map(|index| format!("kept,{index},{}", offsets[index])).collect();
        assert_eq!(committed, expected);
    }
}

/// What both single nodes hold.
fn a_single_node_is_whole(node: &Released) {
    node.holds_records_and_offsets(23092, 1, [98, 96, 106]);
    let server = node.address(23092);
    node.says(
        &format!("topics --bootstrap-server {server} --describe --topic kept"),
        &["PartitionCount: 3", "retention.ms=-1"],
    );
    node.says(&format!("topics --bootstrap-server {server} --describe --topic compacted"), &["cleanup.policy=compact"]);
    let defaults = format!("configs --bootstrap-server {server} --describe --entity-type brokers --entity-default");
    node.says(&defaults, &["log.retention.ms=999999999"]);
}

#[test]
fn a_combined_node_opens_what_it_stored() {
    let mut node = Released::unpack(FORMAT_1, "kraft", &[23092, 23093, 23094], None);
    node.start(&["server"]);
    a_single_node_is_whole(&node);
    // The topic may have been compacted meanwhile.
    let all = "--topic compacted --partition 0 --from-beginning --timeout-ms 3000 --property print.key=true";
    let (_, consumed) = node.kedge(&format!("consume --bootstrap-server {} {all}", node.address(23092)));
    let last = |key: &str| consumed.lines().filter_map(|line| line.strip_prefix(key)).next_back().map(str::to_owned);
    let mut kept: Vec<Option<String>> = ["k0\t", "k1\t", "k2\t", "k3\t", "k4\t"].map(last).to_vec();
    kept.sort();
    assert_eq!(kept, (46..=50).map(|number| Some(format!("v{number}"))).collect::<Vec<_>>(), "{consumed}");
}

#[test]
fn a_broker_on_zookeeper_opens_what_it_stored() {
    let mut node = Released::unpack(FORMAT_1, "zookeeper", &[23092, 23094], Some(("zk", 23181)));
    node.start(&["server"]);
    a_single_node_is_whole(&node);
}

/// A whole cluster, and the commands of its migration.
struct Migrated(Released);

impl Migrated {
    fn open(archive: &str, znodes: Option<(&str, u16)>) -> Migrated {
        let mut cluster = Released::unpack(FORMAT_1, archive, &[26901, 26902, 26903, 26911, 26912, 26913], znodes);
        cluster.start(&["controller1", "controller2", "controller3", "broker1", "broker2", "broker3"]);
        Migrated(cluster)
    }

    fn migrate(&self, words: &str) -> (i32, String) {
        let controllers = [26911, 26912, 26913].map(|port| self.0.address(port)).join(",");
        self.0.kedge(&format!("migrate {words} --bootstrap-controller {controllers}"))
    }

    /// Waits for a state in which so many brokers take their metadata from the log.
    fn wait_for(&self, states: &[&str], follows_quorum: usize) {
        wait_for(format!("{states:?} with {follows_quorum} brokers that follow the metadata log"), || {
            let (_, text) = self.migrate("status --json");
            let status: serde_json::Value = serde_json::from_str(&text).map_err(|error| format!("{error}: {text}"))?;
            let brokers = status["brokers"].as_object().into_iter().flat_map(|brokers| brokers.values());
            let follow = brokers.filter(|broker| broker["follows_log"] == true).count();
            let is_there = states.iter().any(|state| status["state"] == *state) && follow == follows_quorum;
            if is_there { Ok(()) } else { Err(text) }
        });
    }

    /// Refused as long as the brokers' former sessions with ZooKeeper last.
    fn order(&self, verb: &str) {
        wait_for(format!("{verb} is allowed"), || {
            match self.migrate(&format!("{verb} --execute --cluster {MOVED_CLUSTER_ID}")) {
                (0, _) => Ok(()),
                (_, text) => Err(text),
            }
        });
    }

    fn is_whole(&self) {
        let server = self.0.address(26901);
        let whole = ["PartitionCount: 3", "ReplicationFactor: 3", "retention.ms=-1", "max.message.bytes=654321"];
        self.0.says(&format!("topics --bootstrap-server {server} --describe --topic kept"), &whole);
        wait_for("three in sync everywhere", || {
            let (code, text) =
                self.0.kedge(&format!("topics --bootstrap-server {server} --describe --under-replicated-partitions"));
            if code == 0 && text.trim().is_empty() { Ok(()) } else { Err(text) }
        });
        self.0.holds_records_and_offsets(26901, 0, [95, 55, 100]);
        self.0.says(&format!("cluster cluster-id --bootstrap-server {server}"), &[MOVED_CLUSTER_ID]);
    }
}

const ZNODES: Option<(&str, u16)> = Some(("zk/data", 26900));

#[test]
fn a_cluster_in_dual_goes_on_to_the_end() {
    let cluster = Migrated::open("dual", ZNODES);
    cluster.wait_for(&["dual"], 3);
    cluster.is_whole();
    wait_for("both sides are equal", || match cluster.migrate("verify") {
        (0, _) => Ok(()),
        (_, text) => Err(text),
    });
    cluster.order("finalize");
    cluster.wait_for(&["final"], 3);
    cluster.is_whole();
}

#[test]
fn a_cluster_in_dual_goes_back() {
    let cluster = Migrated::open("dual", ZNODES);
    cluster.wait_for(&["dual"], 3);
    cluster.order("rollback");
    cluster.wait_for(&["zk", "prepared"], 0);
    cluster.is_whole();
}

#[test]
fn a_migrated_cluster_needs_no_zookeeper_and_can_return_to_an_empty_one() {
    let cluster = Migrated::open("final", None);
    cluster.wait_for(&["final"], 3);
    cluster.is_whole();
    let zookeeper = ZooKeeperEnsemble::start(&cluster.0.site, 1, ZooKeeperVersion::V3_9_5).unwrap();
    cluster.order(&format!("undo --zookeeper {}", zookeeper.connect_string("/kafka")));
    cluster.wait_for(&["dual"], 3);
    cluster.order("rollback");
    cluster.wait_for(&["prepared"], 0);
    cluster.is_whole();
}

/// The brokers and then the controllers of the cluster in the archives from format 2 on.
const NODES: [&str; 6] = ["broker1", "broker2", "broker3", "controller1", "controller2", "controller3"];
const PORTS: [u16; 6] = [27901, 27902, 27903, 27911, 27912, 27913];
const ENSEMBLE: Option<(&str, u16)> = Some(("zk/data", 27900));

impl Released {
    /// Starts the nodes, and compares what clients see with the archive's `contents.json`.
    fn has_its_contents(&mut self, nodes: &[&str]) {
        self.start(nodes);
        let broker = self.address(PORTS[0]);
        kedge_harness::topics::all_in_sync(&broker);
        let args = [KedgeProcess::binary().unwrap().display().to_string(), broker];
        let found = Python::run(&self.site, &released_file(FORMAT_2, "contents.py"), args, SOON).unwrap();
        let expected = std::fs::read_to_string(self.directory.join("contents.json")).unwrap();
        let json = |text: &str| serde_json::from_str::<serde_json::Value>(text).unwrap();
        assert_eq!(json(&found.success().unwrap()), json(&expected), "{}", self.directory.display());
    }
}

/// Each archive of a release that stores the cluster of [`NODES`] has a function here.
mod open {
    use super::*;

    pub(super) fn zookeeper(release: &str) {
        Released::unpack(release, "zookeeper", &PORTS, ENSEMBLE).has_its_contents(&NODES[..3]);
    }

    pub(super) fn dual(release: &str) {
        Released::unpack(release, "dual", &PORTS, ENSEMBLE).has_its_contents(&NODES);
    }

    pub(super) fn finalized(release: &str) {
        Released::unpack(release, "final", &PORTS, None).has_its_contents(&NODES);
    }

    pub(super) fn combined(release: &str) {
        voters_on_the_brokers(Released::unpack(release, "combined", &PORTS, ENSEMBLE));
    }

    pub(super) fn dynamic(release: &str) {
        // A dynamic quorum has the voters' addresses in its log, so they must stay as they are.
        let voter_ports = || PortBlock::take_around(PORTS[3]).unwrap();
        let _voter_ports =
            eventually(10 * SOON, "the end of the test that has the voters' ports", voter_ports).unwrap();
        voters_on_the_brokers(Released::unpack(release, "dynamic", &PORTS[..3], None));
    }

    fn voters_on_the_brokers(mut cluster: Released) {
        cluster.has_its_contents(&NODES[..3]);
        let broker = cluster.address(PORTS[0]);
        kedge_harness::topics::create_on_brokers(&broker, "after-the-upgrade", &[1, 2, 3], &[]);
        kedge_harness::topics::wait_for_full_isr(&broker, "after-the-upgrade", SOON);
    }
}

/// A module for a release, with one test for each of its archives.
macro_rules! archives {
    ($module:ident, $release:ident: $($archive:ident),+) => {
        mod $module {
            $(
                #[test]
                fn $archive() {
                    super::open::$archive(super::$release);
                }
            )+
        }
    };
}

archives!(of_45d1eda, FORMAT_2: zookeeper, dual, finalized);
archives!(of_8c4999a, FORMAT_3: zookeeper, dual, finalized, combined, dynamic);
archives!(of_0_2_0, RELEASE_0_2_0: zookeeper, dual, finalized, combined, dynamic);
