//! `kedge migrate run` with the StatefulSet driver, as `docs/run-kubernetes.md` describes it.

use std::{process::Command, time::Duration};

use kedge_harness::{
    SOON,
    load::Load,
    page::Page,
    shares::all_topics,
    topics::{all_in_sync, create_in_sync},
    wait_for,
};
use kedge_real_parts::TestSite;

use super::{MANIFESTS, TOPIC, in_kubernetes, start_old_cluster};

pub(super) const BOOTSTRAP: &str = "kafka-0.kafka-headless.default.svc:9092,kafka-1.kafka-headless.default.svc:9092";
pub(super) const PODS: [&str; 3] = ["kafka-0", "kafka-1", "kafka-2"];
pub(super) const SASL_LOGIN: &str = r#"sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="hunter2";"#;
const RUN_TIME: Duration = Duration::from_secs(1200);
const COMPLETE: &str = "The migration is complete";

pub(super) struct Cluster {
    pub site: TestSite,
    pub page: Page,
    pub id: String,
}

pub(super) fn read_page(site: &TestSite) -> Page {
    let mut page = Page::read(site, "run-kubernetes.md");
    page.names = [
        ("registry.example.org/kedge:0.3.0", concat!("kedge:", env!("CARGO_PKG_VERSION"))),
        ("apache/kafka:4.4.0", "kafka-4:1"),
        ("/etc/kafka/docker/run", "/entrypoint"),
        ("run/kubernetes.yml", &format!("{MANIFESTS}/../run/kubernetes.yml")),
    ]
    .map(|(shown, real)| (shown.to_owned(), real.to_owned()))
    .to_vec();
    page
}

impl Cluster {
    pub(super) fn start(site: &TestSite, security: &str) -> Cluster {
        let page = read_page(site);
        let brokers = include_str!("../kubernetes/brokers-with-entrypoint.yaml").replace("none", security);
        start_old_cluster(&page, site, &brokers);
        let mut cluster = Cluster { site: site.clone(), page, id: String::new() };
        let pods = cluster.pod_ids();
        cluster.page.run_phase("prepare");
        cluster.id =
            wait_for("three brokers", || all_topics(BOOTSTRAP).ok().filter(|it| it.brokers.len() == 3)?.cluster_id);
        create_in_sync(BOOTSTRAP, TOPIC, (6, 3), &[]);
        assert_eq!(cluster.pod_ids(), pods);
        cluster
    }

    fn plan(&mut self, options: &str) {
        self.page.run_phase_with("plan", &[("--route combined --to apache-4", options.to_owned())]);
    }

    /// Without an authorizer, the brokers accept the voters' addresses only from their own user.
    pub(super) fn plan_with_sasl(&mut self) {
        self.append("server.properties", &self.kubectl("exec kafka-0 -- cat /generated/server.properties"));
        self.append(
            "node.properties",
            &format!("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n{SASL_LOGIN}"),
        );
        self.plan("--route combined --to kedge --from server.properties --command-config node.properties");
    }

    pub(super) fn kubectl(&self, arguments: &str) -> String {
        let output = self.page.shell(&format!("kubectl {arguments}"));
        assert!(output.status.success(), "{arguments}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    pub(super) fn pod_ids(&self) -> String {
        self.kubectl("get pods -l app=kafka -o 'jsonpath={.items[*].metadata.uid}'")
    }

    pub(super) fn spec(&self) -> String {
        self.kubectl("get statefulset kafka -o 'jsonpath={.spec}'")
    }

    pub(super) fn append(&self, file: &str, lines: &str) {
        self.script(&format!("cat >> {file} <<'END'\n{lines}\nEND"), 0, "");
    }

    /// Runs a script in the pod of the commands. Its function `run` executes the plan.
    #[track_caller]
    pub(super) fn script(&self, script: &str, exit_code: i32, words: &str) {
        let run = format!("kedge migrate run plan --execute --cluster={} --quiet-period 0", self.id);
        let mut command = Command::new("kubectl");
        command.args(["exec", "kedge-migrate", "--", "sh", "-c", &format!("run() {{ exec {run} \"$@\"; }}; {script}")]);
        let output = self.site.run("run", command, RUN_TIME).unwrap();
        println!("$ {script}\n{}{}", output.stdout, output.stderr);
        assert!(output.exit_code() == Some(exit_code) && output.stdout.contains(words), "{script}");
    }

    /// The pods whose processes have these words in their command lines.
    pub(super) fn pods_running(&self, words: &str) -> Vec<&'static str> {
        let processes = |pod: &str| self.kubectl(&format!("exec {pod} -- sh -c 'cat /proc/[0-9]*/cmdline || true'"));
        PODS.into_iter().filter(|pod| processes(pod).replace('\0', " ").contains(words)).collect()
    }

    fn wait_until_in_sync(&self) {
        self.page.succeed(&format!("kubectl wait --for=condition=Ready --timeout=150s pod {}", PODS.join(" ")));
        all_in_sync(BOOTSTRAP);
    }

    pub(super) fn restart(&self, pod: &str) {
        self.kubectl(&format!("delete pod {pod}"));
        self.wait_until_in_sync();
    }

    fn restart_into_failure(&self, pod: &str) {
        self.kubectl(&format!("delete pod {pod}"));
        self.page.succeed(&format!("kubectl get pod {pod} | grep CrashLoopBackOff"));
    }

    fn assert_works_without_zookeeper(&self, program: &str) {
        self.kubectl("delete statefulset zookeeper --cascade=foreground");
        self.restart(PODS[0]);
        assert_eq!(self.pods_running(program), PODS);
        create_in_sync(BOOTSTRAP, "afterwards", (3, 3), &[]);
        self.script(
            &format!("kedge configs --bootstrap-server {BOOTSTRAP} --describe --all --broker 0"),
            0,
            "log.retention.hours=777",
        );
    }
}

fn assert_mistakes_change_nothing(cluster: &Cluster) {
    let before = (cluster.spec(), cluster.pod_ids());
    cluster.script("cp plan/inventory.properties inventory", 0, "");
    for (lines, words) in [
        ("namespace=other", "forbidden"),
        ("directory=/generated/run", "not on a volume claim"),
        ("directory=/data/logs/run", "inside the log directory"),
        ("kafka4.image=kafka-2:1", "must have Apache Kafka 4"),
        ("node.0.pod=kafka-1\nnode.1.pod=kafka-0", "this service is broker 1"),
    ] {
        cluster.append("plan/inventory.properties", lines);
        cluster.script("run", 3, words);
        cluster.script("cp inventory plan/inventory.properties", 0, "");
    }
    assert_eq!((cluster.spec(), cluster.pod_ids()), before);
    assert_eq!(cluster.kubectl("get configmap kafka-kedge-run --ignore-not-found"), "");
}

/// Kedge cannot run in the `failed` pod.
fn assert_a_support_bundle_has_every_pod(cluster: &Cluster, failed: &str) {
    cluster.script("kedge support-bundle --plan plan --output case.tar.gz", 2, "Kedge cannot run in the pod");
    cluster.script("tar xzf case.tar.gz && grep -r hunter2 case", 1, "");
    for (id, pod) in PODS.into_iter().enumerate() {
        let read = |name: &str, words: &str| cluster.script(&format!("cat case/hosts/node-{id}/{name}"), 0, words);
        if pod == failed {
            read("logs/previous-output.log", "migration.properties");
            read("pod.json", "restartCount");
        } else {
            read("logs/output.log", cluster.kubectl(&format!("logs {pod}")).lines().next().unwrap());
            read("settings/in-use.properties", "zookeeper.connect=");
        }
    }
}

#[test]
fn a_stateful_set_goes_back_and_then_to_apache_4() {
    in_kubernetes("run::a_stateful_set_goes_back_and_then_to_apache_4", |site| {
        let mut cluster = Cluster::start(site, "none");
        cluster.plan("--route combined --to apache-4");
        cluster.page.run_phase("preview");
        assert_mistakes_change_nothing(&cluster);
        let original = cluster.spec();
        let mut load = Load::start(site, BOOTSTRAP, TOPIC, 1, 20);
        load.wait_for_more(20, SOON);

        // The second run has to wait for the lock of the killed one, and restarts no further pod.
        cluster.script(
            "run > log & until grep 'not exited yet' log; do kill -0 $! || exit; sleep 0.1; done; kill -9 $!",
            0,
            "",
        );
        cluster.script("run --wait-timeout 3", 3, "another run");
        cluster.script("run", 5, "--approve other-brokers");
        let [first] = cluster.pods_running("kedge server")[..] else { panic!("one broker runs Kedge") };
        assert_eq!(cluster.kubectl("get events --field-selector reason=Killing -o name").matches("/kafka-").count(), 1);

        // Each pod returns with its own program.
        cluster.restart(first);
        let other = PODS.into_iter().find(|pod| *pod != first).unwrap();
        cluster.restart(other);
        assert_eq!(cluster.pods_running("kedge server"), [first]);

        // A pod that has failed with someone else's template gets the plan's again.
        let change = r#"[{"op": "add", "path": "/spec/template/spec/containers/0/args", "value": ["false"]}]"#;
        cluster.kubectl(&format!("patch statefulset kafka --type json -p '{change}'"));
        cluster.restart_into_failure(other);
        cluster.script("run", 3, &format!("The failed pod {other} was replaced"));
        cluster.wait_until_in_sync();

        cluster.script("run --approve other-brokers", 5, "--approve finalize");
        let file = "/data/kedge-run/files/migration.properties";
        cluster.kubectl(&format!("exec {first} -- sh -c 'echo log.retention.ms=-1 >>{file}'"));
        cluster.script("run --back", 3, "--accept-loss");
        cluster.script("run --back --accept-loss", 0, "original program");
        assert_eq!(cluster.pods_running("kafka.Kafka /generated/"), PODS);
        assert_eq!(cluster.spec(), original);

        cluster.script("run --approve other-brokers,finalize,upgrade-features", 0, COMPLETE);
        cluster.assert_works_without_zookeeper("4.4.0");
        load.wait_for_more(20, SOON);
        assert_eq!(load.stop_and_judge(SOON).faults, []);
    });
}

#[test]
fn a_stateful_set_with_sasl_ends_on_kedge_after_a_failed_start() {
    in_kubernetes("run::a_stateful_set_with_sasl_ends_on_kedge_after_a_failed_start", |site| {
        let mut cluster = Cluster::start(site, "sasl");
        cluster.plan_with_sasl();
        let mut load = Load::start(site, BOOTSTRAP, TOPIC, 1, 20);
        load.wait_for_more(20, SOON);
        cluster.script("run", 5, "nothing renews: /generated/jaas.conf");

        let [first] = cluster.pods_running("kedge server")[..] else { panic!("one broker runs Kedge") };
        cluster.kubectl(&format!("exec {first} -- rm /data/kedge-run/files/migration.properties"));
        cluster.restart_into_failure(first);
        assert_a_support_bundle_has_every_pod(&cluster, first);
        cluster.script("run --back", 0, "original program");

        cluster.script("run --approve other-brokers,finalize", 0, COMPLETE);
        assert!(!cluster.kubectl("get statefulsets,pods,configmaps -o json").contains("hunter2"));
        cluster.assert_works_without_zookeeper("kedge server");
        assert!(cluster.pods_running("/usr/bin/kedge server").contains(&PODS[0]));
        load.wait_for_more(20, SOON);
        assert_eq!(load.stop_and_judge(SOON).faults, []);
    });
}

#[test]
fn a_stateful_set_is_converted_offline_at_the_second_attempt() {
    in_kubernetes("run::a_stateful_set_is_converted_offline_at_the_second_attempt", |site| {
        let mut cluster = Cluster::start(site, "none");
        let mut load = Load::start(site, BOOTSTRAP, TOPIC, 1, 100);
        load.wait_for_more(200, SOON);
        load.stop_producers(SOON);
        load.stop_groups(SOON);
        cluster.plan("--route offline");
        cluster.append("plan/inventory.properties", "dns.cache.seconds=0");
        let original = cluster.spec();
        cluster.script("run --approve stop-brokers,export", 5, "--approve start-kraft");
        cluster.script("run --back", 0, "original program");
        assert_eq!(cluster.spec(), original);
        cluster.script("run --approve stop-brokers,export,start-kraft", 0, COMPLETE);
        cluster.assert_works_without_zookeeper("4.4.0");
        assert_eq!(load.judge_log(BOOTSTRAP, SOON).faults, []);
    });
}
