//! The pure parts of the driver. `long_kubernetes` in the compatibility tests runs it on a real cluster.

mod rolling;

use std::process::Command;

use kedge_config::Properties;
use kedge_plan::{
    example_clusters,
    files::Files,
    layout::{Layout, Paths},
    routes::Route,
    state::{Intent, Process},
    steps::{StepName, Target},
};

use super::{
    objects::{items, text},
    stored::{Original, Stored, StoredNode},
    *,
};

const USER: User = User { uid: 1000, gid: 0 };

fn read_inventory(route: Route, lines: &str) -> Result<Inventory, String> {
    let cluster = example_clusters::cluster(2, 2, 8);
    let voters = route.has_separate_controllers().then(|| [(3001, "ctl:9093".to_owned())].into());
    let layout = Layout::new(&cluster, route, Target::Apache4, voters, Paths::default()).unwrap();
    let mut plan = Procedure::new(&layout, &Files::default(), "plan".to_owned());
    assert_eq!(inventory::template(&plan), None);
    plan.nodes.iter_mut().for_each(|(id, node)| node.host = format!("my-kafka-{id}.brokers.data.svc.cluster.local"));
    let text = format!("{}kedge.image=kedge:1\nkafka4.image=kafka:4\n{lines}", inventory::template(&plan).unwrap());
    inventory::read(&Properties::parse(&text).unwrap(), &plan)
        .map(|sets| sets.unwrap().remove(0))
        .map_err(|error| error.to_string())
}

fn example(lines: &str) -> (Workload, Snapshot) {
    let container = json!({
        "name": "kafka",
        "image": "kafka:2",
        "args": ["two words", "$(POD)"],
        "lifecycle": {"preStop": {"exec": {"command": ["printf", "stop"]}}},
        "livenessProbe": {"exec": {"command": ["pgrep", "java"]}},
        "readinessProbe": {"exec": {"command": ["jps"]}, "periodSeconds": 7},
        "volumeMounts": [{"name": "data", "mountPath": "/data"}],
    });
    let set = json!({"spec": {
        "replicas": 2,
        "serviceName": "brokers",
        "updateStrategy": {"type": "OnDelete"},
        "volumeClaimTemplates": [{"metadata": {"name": "data"}}],
        "template": {"metadata": {}, "spec": {"containers": [container], "terminationGracePeriodSeconds": 30}},
    }});
    let workload = requirements::workload(read_inventory(Route::Combined, lines).unwrap(), &set, 9092).unwrap();
    let stored = Stored { original: Some(Original { user: USER, update_strategy: Value::Null }), ..Stored::default() };
    (workload, Snapshot { set, stored, other: None, pods: BTreeMap::new() })
}

/// Stores an intent, and applies the template for it.
fn intend(workload: &Workload, snapshot: &mut Snapshot, id: i32, setup: Setup, is_restarting: bool) -> Value {
    let intent = Intent { step: StepName::FirstBroker, setup };
    snapshot.stored.nodes.insert(id, StoredNode { intent, is_restarting, stopping: None });
    snapshot.set["spec"]["template"] = snapshot.wanted_template(workload).unwrap();
    assert!(snapshot.is_configured(workload).unwrap());
    snapshot.template().clone()
}

#[test]
fn the_inventory_finds_the_pods_and_refuses_mistakes() {
    let read = read_inventory(Route::Combined, "").unwrap();
    assert_eq!([&read.namespace, &read.stateful_set, &read.pods[&2]], ["data", "my-kafka", "my-kafka-2"]);
    for (line, words) in [
        ("node.1.pod=a;b-0", "pod of node 1"),
        ("node.2.pod=my-kafka-1", "pod of node 2"),
        ("node.2.pod=other-2", "pod of node 2"),
        ("namespace=../x", "name of a namespace"),
        ("kafka4.image=", "name of an image"),
        ("stop.timeout.seconds=0", "positive"),
        ("node.1.kedge.image=a", "not a key"),
    ] {
        let error = read_inventory(Route::Combined, line).unwrap_err();
        assert!(error.contains(words), "{line}: {error}");
    }
    assert!(read_inventory(Route::Kedge, "").unwrap_err().contains("--route combined"));
}

#[test]
fn the_image_follows_the_setups_and_the_original_template_returns() {
    let (workload, mut snapshot) = example("entrypoint=run");
    let original = snapshot.template().clone();
    for (id, setup, image) in [
        (1, Setup::Migration, "kafka:2"),
        (2, Setup::Migration, "kedge:1"),
        (2, Setup::Apache4, "kafka:4"),
        (2, Setup::KedgeKraft, "kedge:1"),
    ] {
        let template = intend(&workload, &mut snapshot, id, setup, false);
        let container = workload.container(&template);
        assert_eq!(container["image"], image);
        assert_eq!(container["livenessProbe"], Value::Null);
        assert_eq!(container["readinessProbe"], json!({"tcpSocket": {"port": 9092}, "periodSeconds": 7}));
    }
    assert_eq!(intend(&workload, &mut snapshot, 2, Setup::Original, true), original);
    assert_ne!(intend(&workload, &mut snapshot, 2, Setup::Original, false), original);
    assert_eq!(intend(&workload, &mut snapshot, 1, Setup::Original, false), original);
}

#[test]
fn each_pod_starts_its_own_program() {
    let dir = tempfile::Builder::new().prefix("a volume").tempdir().unwrap();
    std::fs::write(dir.path().join("start-migration.sh"), "printf kedge").unwrap();
    let (workload, mut snapshot) = example(&format!("entrypoint=printf [%s]\ndirectory={}", dir.path().display()));
    let template = intend(&workload, &mut snapshot, 1, Setup::Migration, false);
    let container = workload.container(&template);
    let words: Vec<&str> = items(&container["command"]).iter().chain(items(&container["args"])).map(text).collect();
    let start = |pod| Command::new(words[0]).args(&words[1..]).env("KEDGE_RUN_POD", pod).output().unwrap();
    assert_eq!(start("my-kafka-1").stdout, b"kedge");
    assert_eq!(start("my-kafka-2").stdout, b"[two words][$(POD)]");
    assert!(!start("my-kafka-11").status.success());

    let hook: Vec<&str> = items(&container["lifecycle"]["preStop"]["exec"]["command"]).iter().map(text).collect();
    let stop = |pod| Command::new(hook[0]).args(&hook[1..]).env("KEDGE_RUN_POD", pod).output().unwrap().stdout;
    assert_eq!(["my-kafka-1", "my-kafka-2"].map(stop), [&b""[..], b"stop"]);
}

#[test]
fn a_pod_tells_what_it_runs() {
    let (workload, mut snapshot) = example("entrypoint=run");
    let mut pod = intend(&workload, &mut snapshot, 1, Setup::Migration, true);
    pod["metadata"]["name"] = "my-kafka-1".into();
    let mut process = |pod: &mut Value, state: Value, is_awaited| {
        pod["status"] = json!({"containerStatuses": [{"name": "kafka", "state": state}]});
        snapshot.pods.insert(1, pod.clone());
        snapshot.process(&workload, 1, is_awaited).unwrap()
    };
    let waiting = |reason| json!({"waiting": {"reason": reason}});
    assert_eq!(process(&mut pod, waiting("ContainerCreating"), true), Process::Changing);
    assert_eq!(process(&mut pod, waiting("ContainerCreating"), false), Process::None);
    assert_eq!(process(&mut pod, waiting("CrashLoopBackOff"), true), Process::None);
    assert!(matches!(process(&mut pod, json!({"running": {}}), true), Process::Running(Setup::Migration, _)));
    pod["spec"]["containers"][0]["command"] = json!(["reverted"]);
    assert!(matches!(process(&mut pod, json!({"running": {}}), true), Process::Running(Setup::Original, _)));
}

#[test]
fn all_obstacles_are_reported_at_once() {
    let (workload, snapshot) = example("");
    let obstacles = requirements::obstacles(&workload, &snapshot, &json!({})).unwrap();
    assert_eq!(obstacles.len(), 3, "{obstacles:?}");
    for (obstacle, words) in obstacles.iter().zip(["Parallel", "publishNotReadyAddresses", "entrypoint"]) {
        assert!(obstacle.contains(words), "{obstacle}");
    }
}

#[test]
fn a_claim_that_all_pods_share_and_an_injected_sidecar_are_obstacles() {
    let (workload, mut snapshot) = example("");
    for (claim, policy, count) in [("data-my-kafka-1", "", 3), ("data", "", 4), ("data", "Always", 5)] {
        let mut pod = snapshot.template().clone();
        pod["metadata"]["name"] = "my-kafka-1".into();
        pod["spec"]["volumes"] = json!([{"name": "data", "persistentVolumeClaim": {"claimName": claim}}]);
        pod["spec"]["initContainers"] = json!([{"restartPolicy": policy}]);
        snapshot.pods.insert(1, pod);
        assert_eq!(requirements::obstacles(&workload, &snapshot, &json!({})).unwrap().len(), count);
    }
}

#[test]
fn only_the_condition_ready_makes_a_pod_ready() {
    let pod = |status| json!({"status": {"conditions": [{"type": "Initialized", "status": "True"}, {"type": "Ready", "status": status, "message": "jmx"}]}});
    assert_eq!(
        [&pod("True"), &pod("False"), &Value::Null].map(reason_not_ready),
        [None, Some("jmx"), Some("it has not started")]
    );
}
