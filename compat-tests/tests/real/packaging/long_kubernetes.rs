//! Runs `docs/kubernetes.md` as it is written, under load, in a real Kubernetes cluster. `scripts/kubernetes.sh` creates it and runs this.
//! `run` does the same for `kedge migrate run`, and `rolling` for `kedge rolling`.

mod images;
mod rolling;
mod run;

use std::{path::Path, process::Command};

use kedge_harness::{SOON, load::Load, page::Page, wait_for};
use kedge_real_parts::{ClassPath, KedgeProcess, Parts, TestSite};

const MANIFESTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../scripts/dist/kubernetes");
const TOPIC: &str = "orders";
/// Set where the machine is one of Kubernetes'.
const INSIDE: &str = "KEDGE_IN_KUBERNETES";
/// The script says why it cannot be done here.
const SKIPPED: i32 = 3;

/// Runs the test of this name again, on a machine of a Kubernetes that ends with it; there, `work` is done.
fn in_kubernetes(test: &str, work: impl FnOnce(&TestSite)) {
    in_kubernetes_with(test, |_| (), work);
}

/// `write_images` adds images to the directory that it gets.
fn in_kubernetes_with(test: &str, write_images: fn(&Path), work: impl FnOnce(&TestSite)) {
    let site = TestSite::new("kubernetes").unwrap();
    if std::env::var_os(INSIDE).is_some() {
        return work(&site);
    }
    images::write(&site.directory().join("images"));
    write_images(&site.directory().join("images"));
    let mut script = Command::new(Path::new(MANIFESTS).join("../../kubernetes.sh"));
    let full_name = format!("packaging::long_kubernetes::{test}");
    script.arg(std::env::current_exe().unwrap()).args([&full_name, "--exact", "--nocapture"]).env(INSIDE, "1");
    script.env("KEDGE_BIN", KedgeProcess::binary().unwrap());
    script.env("KEDGE_IMAGE_PACKAGES", Parts::locate().unwrap().cache().join("image-packages"));
    script.env("KEDGE_KUBERNETES_DIR", site.directory());
    let status = script.status().unwrap();
    assert!(
        status.success() || status.code() == Some(SKIPPED),
        "{status}: its logs are in {}",
        site.directory().display()
    );
}

/// The page with what is here, and the files that it shows, in the directory where its reader stands.
fn follow(site: &TestSite) -> Page {
    let mut page = Page::read(site, "kubernetes.md");
    let small =
        "500Gi}\n      - {op: replace, path: /spec/template/spec/containers/0/resources/requests/cpu, value: 100m}";
    let version = ("0.3.0", env!("CARGO_PKG_VERSION"));
    page.names = [("registry.example.org/kedge", "docker.io/library/kedge"), ("500Gi}", small), version]
        .map(|(shown, real)| (shown.to_owned(), real.to_owned()))
        .to_vec();
    std::env::set_current_dir(site.directory()).unwrap();
    page.write_files("");
    page.succeed(&format!("cp -r {MANIFESTS} ."));
    page
}

/// Runs a phase. Its reader has written the `count` and the `tag` that a block names.
fn run(page: &Page, phase: &str) {
    for block in page.phase(phase) {
        for (attribute, field) in [("count", "count"), ("tag", "newTag")] {
            if let Some(value) = block.attribute(attribute) {
                page.succeed(&format!("sed -i 's/{field}: [0-9.]*/{field}: {value}/' kustomization.yaml"));
            }
        }
        page.run(&block);
    }
}

fn address(page: &Page, pod: &str) -> String {
    let output = page.shell(&format!("kubectl get pod {pod} -o jsonpath={{.status.podIP}}"));
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn a_cluster_grows_shrinks_and_is_upgraded() {
    in_kubernetes("a_cluster_grows_shrinks_and_is_upgraded", |site| {
        let page = follow(site);
        run(&page, "start");
        let mut load = Load::start(site, "kedge-bootstrap.kafka.svc:9092", TOPIC, 1, 200);
        load.wait_for_more(200, SOON);

        // After a clean shutdown within the grace period, the broker has no log to recover.
        let before = address(&page, "kedge-broker-1");
        page.succeed("kubectl delete pod kedge-broker-1");
        page.succeed("kubectl wait --for=condition=Ready pod/kedge-broker-1 --timeout=60s");
        assert_ne!(address(&page, "kedge-broker-1"), before);
        page.succeed("kubectl logs kedge-broker-1 | grep 'logs opened.*segments_scanned=0 '");
        // After a forced deletion, the new pod may start while the old one still runs.
        page.succeed("kubectl delete pod kedge-broker-2 --force");
        page.succeed("kubectl wait --for=condition=Ready pod/kedge-broker-2 --timeout=60s");
        load.wait_for_more(200, SOON);

        // The disruption budget allows one eviction at a time.
        let evict = |pod: &str| {
            let order = r#"{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "POD"}}"#;
            let create = "kubectl create --raw /api/v1/namespaces/kafka/pods/POD/eviction -f -";
            let output = page.shell(&format!("echo '{order}' | {create}").replace("POD", pod));
            if output.status.success() { Ok(()) } else { Err(String::from_utf8(output.stderr).unwrap()) }
        };
        wait_for("an eviction", || evict("kedge-broker-0"));
        let refused = evict("kedge-controller-0").unwrap_err();
        assert!(refused.contains("disruption budget"), "{refused}");

        for phase in ["grow", "drain", "shrink", "upgrade"] {
            run(&page, phase);
            load.wait_for_more(200, SOON);
        }
        load.stop_and_judge(SOON);
    });
}

#[test]
fn a_voter_is_replaced_after_a_backup() {
    in_kubernetes("a_voter_is_replaced_after_a_backup", |site| {
        let mut page = follow(site);
        run(&page, "start");
        let mut load = Load::start(site, "kedge-bootstrap.kafka.svc:9092", TOPIC, 1, 20);
        load.wait_for_more(20, SOON);
        run(&page, "back-up");
        page.succeed("sed -i 's,^resources: .*,resources: [kubernetes\\, kubernetes/backup.yaml],' kustomization.yaml");
        run(&page, "schedule");
        page.succeed("grep -q orders metadata.backup && grep -q orders latest.backup");

        let features = "kubectl exec kedge-broker-0 -- kedge features --bootstrap-server kedge-bootstrap:9092";
        page.succeed(&format!("{features} upgrade --feature kraft.version=1"));
        let read_id = "kubectl exec kedge-controller-2 -- sed -n s/^directory.id=//p data/log/meta.properties";
        let old_id = String::from_utf8(page.shell(read_id).stdout).unwrap();
        run(&page, "replace-controller");
        page.succeed(read_id);
        page.run_phase_with("replace-voter", &[("OLD_DIRECTORY_ID", old_id.trim().to_owned())]);
        page.succeed("kubectl wait --for=condition=Ready pod/kedge-controller-2 --timeout=60s");
        load.wait_for_more(20, SOON);
        assert_eq!(load.stop_and_judge(SOON).faults, []);
    });
}

/// Three brokers of Apache Kafka on ZooKeeper, in pods that run Java and the jars of this machine.
fn start_old_cluster(page: &Page, site: &TestSite, brokers: &str) {
    let parts = Parts::locate().unwrap();
    let (java, jars) =
        (parts.java(ClassPath::Kafka3_9_2).canonicalize().unwrap(), parts.cache().join("m2").display().to_string());
    let java_home = java.ancestors().nth(2).unwrap();
    let settings = java_home.join("lib/jvm.cfg").canonicalize().unwrap().parent().unwrap().display().to_string();
    let libraries = format!("/usr/lib/{}-linux-gnu", std::env::consts::ARCH);
    let java_home = java_home.display().to_string();
    let shared = [(&java_home, &*java_home), (&settings, &*settings), (&libraries, "/libraries"), (&jars, "/jars")];
    let list = |item: &dyn Fn(usize, &str, &str) -> String| {
        let items = shared.iter().enumerate().map(|(number, (from, to))| item(number, from, to));
        items.collect::<Vec<_>>().join(", ")
    };
    let text = [include_str!("kubernetes/old-cluster.yaml"), brokers]
        .join("---\n")
        .replace("IMAGE", &format!("kedge:{}", env!("CARGO_PKG_VERSION")))
        .replace("JAVA", &images::java())
        .replace("ZOOKEEPER", &images::class_path(ClassPath::ZooKeeper3_9_5))
        .replace("KAFKA", &images::class_path(ClassPath::Kafka3_9_2))
        .replace("MOUNTS", &list(&|number, _, to| format!("{{name: v{number}, mountPath: {to}}}")))
        .replace("VOLUMES", &list(&|number, from, _| format!("{{name: v{number}, hostPath: {{path: {from}}}}}")));
    std::fs::write(site.directory().join("old-cluster.yaml"), text).unwrap();
    page.succeed("kubectl apply -f old-cluster.yaml && kubectl rollout status statefulset/kafka --timeout=100s");
}

#[test]
fn a_cluster_on_zookeeper_migrates() {
    in_kubernetes("a_cluster_on_zookeeper_migrates", |site| {
        let page = follow(site);
        start_old_cluster(&page, site, include_str!("kubernetes/brokers-with-command.yaml"));
        let bootstrap = "kafka-0.kafka-headless.default.svc:9092,kafka-1.kafka-headless.default.svc:9092";
        kedge_harness::topics::create_topic_with(site, bootstrap, TOPIC, 6, 3, &[]);
        let mut load = Load::start(site, bootstrap, TOPIC, 1, 200);
        load.wait_for_more(200, SOON);
        for phase in ["replace", "move"] {
            run(&page, phase);
            load.wait_for_more(200, SOON);
        }
        load.stop_and_judge(SOON);
    });
}
