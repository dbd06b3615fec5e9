//! The templates and the state of rolling operations.

use kedge_plan::{
    procedure::Node,
    rolling::{self, Change, NodeSurvey, Program, Topology},
    state::ClusterStatus,
    steps::Phase,
};

use super::*;
use crate::kubernetes::{
    operation::obstacle_to_migration,
    rolling_checks::identity_problem,
    stored::{ROLLING_KEYS, Unusable},
    survey::parse_processes,
};

const TO_APACHE: Change = Change::Move { to: Target::Apache4 };

/// For the brokers 1 and 2, and the voter 3000.
fn procedure(change: Change, number: u32) -> Procedure {
    let host = |pod: &str| format!("{pod}.brokers.data.svc");
    let broker = |pod| Node { host: host(pod), broker_address: Some(format!("{}:9092", host(pod))), ..Node::default() };
    let voter =
        Node { host: "ctl-0.ctl".to_owned(), voter_address: Some("ctl-0.ctl:9093".to_owned()), ..Node::default() };
    let nodes = BTreeMap::from([(1, broker("my-kafka-1")), (2, broker("my-kafka-2")), (3000, voter)]);
    let node = NodeSurvey { program: Some(Program::Kedge("0.2.0".to_owned())), is_outdated: true, latest: None };
    let survey = nodes.keys().map(|id| (*id, node.clone())).collect();
    let surveyed =
        rolling::for_survey(change, "cluster".to_owned(), &nodes.keys().copied().collect(), "0.3.0".to_owned());
    let status = ClusterStatus { phase: Phase::Final, ..ClusterStatus::default() };
    let cluster = Topology { nodes, status, unsupported_features: Vec::new() };
    rolling::procedure(surveyed, (number, format!("op{number}")), &survey, cluster).unwrap()
}

struct Set {
    workload: Workload,
    snapshot: Snapshot,
}

impl Set {
    /// On the image `kedge:1`, with `kedge:2` in the inventory.
    fn new(change: Change, is_migrated: bool, lines: &str) -> Set {
        let (mut workload, mut snapshot) = example(&format!("entrypoint=run\n{lines}"));
        snapshot.set["spec"]["template"] = workload.with_image(snapshot.template(), "kedge:1").unwrap();
        for id in [1, 2].into_iter().filter(|_| is_migrated) {
            intend(&workload, &mut snapshot, id, Setup::Migration, false);
        }
        let stored = Stored::parse_rolling(&Value::Null, &procedure(change, 1)).unwrap();
        snapshot.other = Some(std::mem::replace(&mut snapshot.stored, stored));
        "kedge:2".clone_into(&mut workload.inventory.kedge_image);
        Set { workload, snapshot }
    }

    fn apply(&mut self) {
        self.snapshot.set["spec"]["template"] = self.snapshot.wanted_template(&self.workload).unwrap();
    }

    fn begin(&mut self, id: BrokerId, step: StepName, setup: Setup) {
        let (intent, image) = (Intent { step, setup }, self.image());
        self.snapshot.stored.rolling.as_mut().unwrap().begin_restart(id, intent, &image);
        self.snapshot.stored.nodes.insert(id, StoredNode { intent, is_restarting: true, stopping: None });
        self.apply();
    }

    fn complete(&mut self, id: BrokerId) {
        self.snapshot.stored.nodes.get_mut(&id).unwrap().is_restarting = false;
        self.apply();
    }

    fn restart(&mut self, id: BrokerId, step: StepName, setup: Setup) {
        self.begin(id, step, setup);
        self.complete(id);
    }

    fn image(&self) -> String {
        self.workload.image(self.snapshot.template()).to_owned()
    }

    /// The pod that Kubernetes would create now.
    fn pod(&self, id: BrokerId) -> Value {
        let mut pod = self.snapshot.template().clone();
        pod["metadata"] = json!({"name": format!("my-kafka-{id}"), "uid": "new"});
        pod
    }

    fn setup_of(&self, id: BrokerId, pod: &Value) -> Setup {
        self.snapshot.setup_of(&self.workload, id, pod).unwrap()
    }

    /// What that pod's command prints.
    fn start(&self, id: BrokerId) -> String {
        let container = self.workload.container(self.snapshot.template());
        let words: Vec<&str> = items(&container["command"]).iter().map(text).collect();
        let variables = items(&container["env"]).iter().map(|it| (text(&it["name"]), text(&it["value"])));
        let mut command = Command::new(words[0]);
        command.args(&words[1..]).envs(variables).env("KEDGE_RUN_POD", format!("my-kafka-{id}"));
        String::from_utf8(command.output().unwrap().stdout).unwrap()
    }

    /// Why `kedge migrate run` would refuse.
    fn obstacle_to_migration(&mut self) -> Option<String> {
        let snapshot = &mut self.snapshot;
        std::mem::swap(&mut snapshot.stored, snapshot.other.as_mut().unwrap());
        let obstacle = obstacle_to_migration(&self.workload, snapshot);
        std::mem::swap(&mut snapshot.stored, snapshot.other.as_mut().unwrap());
        obstacle
    }
}

/// A volume whose scripts print their names, and which binary Kedge would be.
fn volume() -> (tempfile::TempDir, String) {
    let dir = tempfile::Builder::new().prefix("a volume").tempdir().unwrap();
    std::fs::create_dir(dir.path().join("switches")).unwrap();
    for (name, text) in [
        ("start-migration.sh", "printf \"migration ${KEDGE_RUN_BINARY:-copy}\""),
        ("start.sh", "printf \"moved ${KEDGE_RUN_BINARY:-copy}\""),
        ("switches/op1.changed.sh", "printf 'changed '"),
        ("switches/op1.original.sh", "printf 'original '"),
    ] {
        std::fs::write(dir.path().join(name), text).unwrap();
    }
    let line = format!("directory={}", dir.path().display());
    (dir, line)
}

#[test]
fn in_an_upgrade_each_pod_starts_its_own_version_and_going_back_restores_the_template() {
    let (_dir, line) = volume();
    let mut set = Set::new(Change::Upgrade, true, &line);
    let before = set.snapshot.template().clone();
    assert!(set.snapshot.is_configured(&set.workload).unwrap());

    set.restart(1, StepName::FirstNode, Setup::Changed);
    assert_eq!(
        [set.image(), set.start(1), set.start(2)],
        ["kedge:2", "changed migration /usr/bin/kedge", "migration copy"]
    );
    assert!(set.obstacle_to_migration().unwrap().contains("unfinished"));
    set.restart(2, StepName::OtherNodes, Setup::Changed);
    assert_eq!(set.snapshot.template(), &set.workload.with_image(&before, "kedge:2").unwrap());
    assert_eq!(set.obstacle_to_migration(), None);

    set.restart(2, StepName::OtherNodes, Setup::Original);
    assert_eq!(
        [set.image(), set.start(1), set.start(2)],
        ["kedge:1", "changed migration copy", "original migration /usr/bin/kedge"]
    );
    set.restart(1, StepName::FirstNode, Setup::Original);
    assert_eq!(set.snapshot.template(), &before);
    assert!(set.obstacle_to_migration().unwrap().contains("would replace it"));
}

#[test]
fn a_pod_does_not_start_after_a_failed_switch_but_after_a_deleted_one() {
    let (dir, line) = volume();
    let change = Change::Configure { nodes: [].into(), set: ["a".to_owned()].into(), unset: [].into() };
    let mut set = Set::new(change, true, &line);
    set.begin(1, StepName::Restart, Setup::Changed);
    let switch = dir.path().join("switches/op1.changed.sh");
    std::fs::write(&switch, "exit 1").unwrap();
    assert_eq!([set.image(), set.start(1)], ["kedge:1", ""]);
    std::fs::remove_file(switch).unwrap();
    assert_eq!(set.start(1), "migration /usr/bin/kedge");
}

#[test]
fn a_pod_from_an_earlier_template_does_not_pass_for_a_changed_one() {
    let mut set = Set::new(Change::Upgrade, true, "");
    let earlier = set.pod(1);
    assert_eq!(set.setup_of(1, &earlier), Setup::Original);
    set.begin(1, StepName::FirstNode, Setup::Changed);
    let changed = set.pod(1);
    assert_eq!([&earlier, &changed].map(|pod| set.setup_of(1, pod)), [Setup::Other, Setup::Changed]);
    set.complete(1);
    set.restart(2, StepName::OtherNodes, Setup::Changed);
    let evicted = set.pod(1);
    assert_eq!(set.setup_of(1, &evicted), Setup::Changed);
    set.begin(1, StepName::OtherNodes, Setup::Original);
    let setups = [&changed, &evicted, &set.pod(1)].map(|pod| set.setup_of(1, pod));
    assert_eq!(setups, [Setup::Changed, Setup::Other, Setup::Original]);
}

#[test]
fn a_move_changes_the_image_and_the_script_and_ends_the_plan() {
    let (_dir, line) = volume();
    let mut set = Set::new(TO_APACHE, true, &line);
    set.restart(1, StepName::KraftBrokers, Setup::Changed);
    assert_eq!([set.image(), set.start(1), set.start(2)], ["kafka:4", "changed moved copy", "migration copy"]);
    set.restart(1, StepName::KraftBrokers, Setup::Original);
    assert_eq!([set.image(), set.start(1)], ["kedge:1", "moved /usr/bin/kedge"]);
    assert!(set.obstacle_to_migration().unwrap().contains("has ended"));

    // The next operation inherits the script.
    let data = json!({ROLLING_KEYS[0]: json!(set.snapshot.stored).to_string()});
    set.snapshot.stored = Stored::parse_rolling(&data, &procedure(Change::Restart { nodes: [].into() }, 2)).unwrap();
    set.begin(2, StepName::Restart, Setup::Changed);
    assert_eq!([set.start(1), set.start(2)], ["moved /usr/bin/kedge", "migration /usr/bin/kedge"]);
}

#[test]
fn without_a_launcher_only_the_image_changes_and_not_while_the_approval_is_awaited() {
    let mut set = Set::new(Change::Upgrade, false, "");
    let before = set.snapshot.template().clone();
    set.snapshot.set["spec"]["updateStrategy"] = json!({"type": "RollingUpdate"});
    set.begin(1, StepName::FirstNode, Setup::Changed);
    assert_eq!(set.snapshot.template(), &set.workload.with_image(&before, "kedge:2").unwrap());
    assert!(set.snapshot.has_wrong_strategy(&set.workload));
    set.snapshot.pods.insert(2, set.pod(2));
    let implied = set.snapshot.rolling(&set.workload).unwrap().implied_intent(2).unwrap();
    assert_eq!(implied.map(|intent| intent.setup), Some(Setup::Changed));
    set.complete(1);
    assert_eq!((set.snapshot.template(), set.setup_of(1, &set.pod(1))), (&before, Setup::Original));
    set.restart(2, StepName::OtherNodes, Setup::Changed);
    assert_eq!(set.image(), "kedge:2");
    assert!(!set.snapshot.has_wrong_strategy(&set.workload));
}

#[test]
fn a_restart_without_a_launcher_changes_nothing_and_tells_the_pods_by_their_uid() {
    let mut set = Set::new(Change::Restart { nodes: [].into() }, false, "");
    set.snapshot.set["spec"]["updateStrategy"] = json!({"type": "RollingUpdate"});
    let (before, mut old) = (set.snapshot.set.clone(), set.pod(1));
    old["metadata"]["uid"] = "old".into();
    set.begin(1, StepName::Restart, Setup::Changed);
    set.snapshot.stored.nodes.get_mut(&1).unwrap().stopping = Some("old".to_owned());
    assert!(set.snapshot.set == before && set.snapshot.is_configured(&set.workload).unwrap());
    assert_eq!([&old, &set.pod(1)].map(|pod| set.setup_of(1, pod)), [Setup::Original, Setup::Changed]);
}

#[test]
fn what_cannot_work_is_refused() {
    let set = Set::new(TO_APACHE, false, "");
    assert!(set.snapshot.rolling(&set.workload).unwrap().refusal().unwrap().contains("your manifests"));
    let set = Set::new(
        Change::Configure { nodes: [].into(), set: ["log.dirs".to_owned()].into(), unset: [].into() },
        true,
        "",
    );
    assert!(set.snapshot.rolling(&set.workload).unwrap().refusal().unwrap().contains("volume claims"));
    let mut set = Set::new(Change::Upgrade, true, "");
    set.snapshot.pods.insert(1, set.pod(1));
    set.snapshot.set["status"]["updateRevision"] = "later".into();
    assert!(set.snapshot.rolling(&set.workload).unwrap().obstacles().is_empty());
    set.snapshot.set["spec"]["template"] = set.workload.with_image(set.snapshot.template(), "other").unwrap();
    set.snapshot.other.as_mut().unwrap().nodes.remove(&2);
    let rolling = set.snapshot.rolling(&set.workload).unwrap();
    assert!(rolling.obstacles()[0].contains("no pod runs"));
    assert!(rolling.obstacle_in_migration().unwrap().contains("all pods"));
}

#[test]
fn an_operation_gives_way_only_to_a_later_one_and_not_during_a_restart() {
    let mut set = Set::new(Change::Upgrade, true, "");
    let parse = |set: &Set, id: &str, number| {
        let data = json!({ROLLING_KEYS[0]: json!(set.snapshot.stored).to_string()});
        let mut procedure = procedure(Change::Upgrade, number);
        id.clone_into(&mut procedure.id);
        Stored::parse_rolling(&data, &procedure).map(|stored| stored.nodes.len())
    };
    let refused = || Err(Unusable::OtherOperation("kedge rolling upgrade".to_owned()));
    set.begin(1, StepName::FirstNode, Setup::Changed);
    assert_eq!([parse(&set, "op1", 1), parse(&set, "survey", 0), parse(&set, "op2", 2)], [Ok(1), Ok(0), refused()]);
    set.complete(1);
    assert_eq!([parse(&set, "rival", 1), parse(&set, "op2", 2)], [refused(), Ok(0)]);
}

#[test]
fn the_inventory_has_the_addresses_and_the_pods_of_all_stateful_sets() {
    let procedure = procedure(Change::Upgrade, 1);
    let file =
        Properties::parse(&format!("{}node.3000.container=c", inventory::template(&procedure).unwrap())).unwrap();
    assert_eq!(
        file.get("bootstrap.servers"),
        Some("my-kafka-1.brokers.data.svc:9092,my-kafka-2.brokers.data.svc:9092")
    );
    let sets = inventory::read(&file, &procedure).unwrap().unwrap();
    let sets: Vec<_> =
        sets.iter().map(|it| (&*it.namespace, &*it.stateful_set, it.container.as_deref(), it.pods.len())).collect();
    assert_eq!(sets, [("data", "ctl", Some("c"), 1), ("data", "my-kafka", None, 2)]);
}

#[test]
fn the_process_is_found_behind_its_loader_and_a_volume_must_be_the_nodes() {
    let output = "1\t5\tsh\t-c\tx\t\n9\t\t\n8\t7\t/d/ld.so\t--library-path\t/d\t/d/kedge\tserver\t/a file\t\n";
    let process = parse_processes(output).unwrap();
    assert_eq!(process.program_words(), ["/d/ld.so", "--library-path", "/d", "/d/kedge"]);
    assert_eq!(process.command_line.file, Some("/a file".into()));

    let problem = |output| identity_problem(output, 1, "c");
    assert_eq!(problem("cluster.id=c\nnode.id=1"), None);
    assert!(["", "broker.id=11", "node.id=1\ncluster.id=d"].into_iter().all(|output| problem(output).is_some()));
}

#[test]
fn a_trial_pod_gets_the_name_of_a_real_one_in_its_variables() {
    let set = Set::new(Change::Upgrade, true, "");
    let template = set.workload.with_pod_name(set.snapshot.template(), "my-kafka-2").unwrap();
    let variables = items(&set.workload.container(&template)["env"]);
    assert!(variables.contains(&json!({"name": "KEDGE_RUN_POD", "value": "my-kafka-2"})), "{variables:?}");
}
