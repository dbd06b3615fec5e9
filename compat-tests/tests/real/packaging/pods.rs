//! Runs the image of `scripts/image.sh` as the manifests in `scripts/dist/kubernetes` specify, in network namespaces with a name server
//! whose answers change. There is no Kubernetes here: the test itself does to each pod what Kubernetes would do.

use std::{net::Ipv4Addr, path::Path, process::Command, time::Duration};

use kedge_harness::{
    SOON,
    load::{Library, Load},
    wait_for,
};
use kedge_real_parts::{Host, HostNetwork, KedgeProcess, ManagedProcess, Python, TEST_CLUSTER_ID, TestSite, skipped};

pub(super) mod image;
mod name_server;
mod pod;

use image::Image;
use pod::{Kubernetes, Pod};

use super::stdout_of;

/// A broker that was killed is taken for alive for `broker.session.timeout.ms`; the rest is what finding it again may take.
const BACK_WITHIN: Duration = Duration::from_secs(30);
const TOPIC: &str = "orders";

#[test]
fn the_image_is_small_and_the_same_each_time() {
    let site = TestSite::new("image").unwrap();
    let image = Image::build(&site);
    assert_eq!(image.digest(), Image::build(&site).digest());
    assert_eq!(image.config["config"]["User"], "1001:0");
    let root = image.unpack(&site);
    let run = |words: &[&str]| stdout_of(Command::new("chroot").arg("--userspec=12345:0").arg(&root).args(words));
    assert_eq!(run(&["/usr/bin/kedge", "--version"]), kedge_harness::version_line(&site));
    // Operators run Kafka's scripts from this path in a pod.
    assert!(run(&["/opt/kafka/bin/kafka-topics.sh", "--version"]).starts_with("3.9.2 "));
}

/// The published schemas know every field and its type; of 1.33, the oldest release that the manifests are for, and of the newest.
#[test]
fn the_manifests_are_what_kubernetes_takes() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/dist/kubernetes");
    let files = std::fs::read_dir(folder).unwrap().map(|file| file.unwrap().path());
    let files: Vec<_> = files.filter(|file| !file.ends_with("kustomization.yaml")).collect();
    assert!(files.len() >= 4, "{files:?}");
    for release in ["1.33", "1.37"] {
        let script = Path::new("-m");
        let mut check = Python::command(script, ["kubernetes_validate", "--strict", "-k", release]).unwrap();
        stdout_of(check.args(&files));
    }
}

#[test]
fn pods_that_come_back_elsewhere_are_found() {
    let site = TestSite::new("pods").unwrap();
    let hosts: Vec<(String, Ipv4Addr)> =
        (1..=14).map(|number| (format!("m{number}"), [10, 244, 7, number].into())).collect();
    let hosts: Vec<(&str, Ipv4Addr)> = hosts.iter().map(|(name, address)| (name.as_str(), *address)).collect();
    let network = HostNetwork::create("pods", &hosts).unwrap();
    if let Some(reason) = network.refused() {
        return skipped("pods that change their addresses", reason);
    }
    let mut free = (0..hosts.len()).map(|index| network.host(index));
    let mut next = || free.next().expect("enough hosts");
    let settings = [
        ("CLUSTER_ID", TEST_CLUSTER_ID),
        ("KAFKA_MIN_INSYNC_REPLICAS", "2"),
        ("KAFKA_DEFAULT_REPLICATION_FACTOR", "3"),
    ];
    let kubernetes = Kubernetes::new(&site, &Image::build(&site), &next(), &settings);
    let client = next();
    client.resolve_by(&kubernetes.resolver()).unwrap();

    // The first nodes are up before their names are known.
    let mut controllers: Vec<Pod> = (0..3).map(|ordinal| kubernetes.start("controller", ordinal, &next())).collect();
    let mut brokers: Vec<Pod> = (0..3).map(|ordinal| kubernetes.start("broker", ordinal, &next())).collect();
    controllers[0].process.wait_for_log_line(&["controller 3001", "cannot be reached"], SOON).unwrap();
    for (set, pods) in [("controller", &mut controllers), ("broker", &mut brokers)] {
        pods.iter().enumerate().for_each(|(ordinal, pod)| kubernetes.publish(set, ordinal, &pod.host));
        pods.iter_mut().for_each(|pod| pod.wait_until_ready(SOON));
    }

    let bootstrap =
        "kedge-broker-0.kedge-brokers:9092,kedge-broker-1.kedge-brokers:9092,kedge-broker-2.kedge-brokers:9092";
    let kedge = |words: &[&str]| {
        let mut command = Command::new(KedgeProcess::binary().unwrap());
        command.args(words).args(["--bootstrap-server", bootstrap]);
        stdout_of(&mut client.command(command));
    };
    kedge(&["topics", "--create", "--topic", TOPIC, "--partitions", "6"]);
    let mut load = Load::new(&site, bootstrap, &[TOPIC.to_owned()]).on(&client);
    load.add_producer(Library::Librdkafka, 200);
    load.add_group(Library::Librdkafka, "readers", 1);
    load.wait_for_more(500, SOON);
    wait_for("records read by the group", || {
        load.update();
        load.read_by("readers") > 0
    });

    // The pod is started on another machine, and its former address swallows every packet. Where the machine has lost its power, nobody hears
    // of it; librdkafka would wait for a minute then.
    let mut move_pod = |set: &str, ordinal: usize, pod: &mut Pod, is_power_lost: bool| {
        if is_power_lost {
            pod.host.fall_silent();
        }
        pod.process.kill_hard();
        if !is_power_lost {
            pod.host.fall_silent();
        }
        *pod = kubernetes.start(set, ordinal, &next());
        kubernetes.publish(set, ordinal, &pod.host);
        let started = std::time::Instant::now();
        pod.wait_until_ready(BACK_WITHIN);
        println!("{} is back after {:?}", pod.name, started.elapsed());
    };
    move_pod("broker", 1, &mut brokers[1], false);
    load.wait_for_more(200, SOON);
    for (ordinal, controller) in controllers.iter_mut().enumerate() {
        move_pod("controller", ordinal, controller, true);
    }
    load.wait_for_more(200, SOON);

    // Another broker is given the address at once, and for a while the name of the one before still leads there, for brokers and clients.
    let address: Host = brokers[2].host.clone();
    brokers[2].process.terminate_and_wait(SOON).unwrap();
    let mut newcomer = kubernetes.start("broker", 3, &address);
    kubernetes.publish("broker", 3, &address);
    newcomer.wait_until_ready(BACK_WITHIN);
    brokers[2] = kubernetes.start("broker", 2, &next());
    brokers[2].wait_until_ready(BACK_WITHIN);
    kedge(&["leader-election", "--election-type", "preferred", "--all-topic-partitions"]);
    newcomer.process.wait_for_log_line(&["the request is meant for node 2"], SOON).unwrap();
    kubernetes.publish("broker", 2, &brokers[2].host);
    load.stop_and_judge(SOON);
    let nodes: Vec<&mut ManagedProcess> =
        brokers.iter_mut().chain([&mut newcomer]).map(|pod| &mut pod.process).collect();
    for node in nodes {
        assert!(node.terminate_and_wait(SOON).unwrap().success());
    }
}
