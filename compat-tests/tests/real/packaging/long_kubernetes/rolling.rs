//! `kedge rolling` on StatefulSets, as `docs/run-kubernetes.md` describes it.

use kedge_harness::{SOON, load::Load, topics::create_in_sync};
use kedge_real_parts::TestSite;

use super::{
    TOPIC, follow, images, in_kubernetes, in_kubernetes_with,
    run::{self, BOOTSTRAP, Cluster, PODS, SASL_LOGIN},
};

const NEW_IMAGE: &str = concat!("kedge:", env!("CARGO_PKG_VERSION"));
const NEW: &str = env!("CARGO_PKG_VERSION");
const COMPLETE: &str = "is complete";
const TAKEN_BACK: &str = "is taken back";
/// What a run prints while a pod stops, and while the next one starts.
const STOPPING: &str = "not exited yet";
const STARTING: &str = "  starting ";

impl Cluster {
    fn rolling_command(&self, arguments: &str) -> String {
        format!("kedge rolling {arguments} --execute --cluster={} --quiet-period 0", self.id)
    }

    #[track_caller]
    fn rolling(&self, arguments: &str, exit_code: i32, words: &str) {
        self.script(&self.rolling_command(arguments), exit_code, words);
    }

    /// Kills the command when it has printed these words.
    #[track_caller]
    fn kill_rolling(&self, arguments: &str, words: &str) {
        let wait = format!("until grep -qE '{words}' log; do kill -0 $! || {{ cat log; exit 1; }}; sleep 0.1; done");
        self.script(
            &format!(": > log; {} > log & {wait}; kill -9 $!; cat log", self.rolling_command(arguments)),
            0,
            "",
        );
    }

    /// The version of Kedge that each pod's first process runs.
    fn versions<const N: usize>(&self, pods: [&str; N]) -> [String; N] {
        pods.map(|pod| {
            let script = r#"eval "$(tr "\000" " " </proc/1/cmdline | sed "s/ server .*//") --version""#;
            self.kubectl(&format!("exec {pod} -- sh -c '{script}'")).split(' ').nth(1).unwrap().trim().to_owned()
        })
    }

    fn images(&self, selector: &str) -> String {
        self.kubectl(&format!("get pods -l {selector} -o 'jsonpath={{.items[*].spec.containers[0].image}}'"))
    }

    #[track_caller]
    fn assert_config(&self, line: &str) {
        for id in 0..PODS.len() {
            self.script(
                &format!("kedge configs --bootstrap-server {BOOTSTRAP} --describe --all --broker {id} | grep {line}"),
                0,
                line,
            );
        }
    }

    /// How many pods of these Kubernetes has stopped so far.
    fn stops(&self, prefix: &str) -> usize {
        self.kubectl("get events --field-selector reason=Killing -o name").matches(&format!("/{prefix}")).count()
    }
}

fn migrate_with_last_release(cluster: &mut Cluster) {
    let binary = images::last_release();
    let copy = "sh -c 'mkdir last && cat > last/kedge && chmod +x last/kedge'";
    cluster.kubectl(&format!("exec -i kedge-migrate -- {copy} < {}", binary.display()));
    cluster.append("server.properties", &cluster.kubectl("exec kafka-0 -- cat /generated/server.properties"));
    let options = ("--route combined --to apache-4", "--route combined --to kedge --from server.properties".to_owned());
    cluster.page.run_phase_with("plan", &[options, ("-- kedge migrate", "-- last/kedge migrate".to_owned())]);
    cluster.append("plan/controller-client.properties", SASL_LOGIN);
    cluster.append("plan/inventory.properties", &format!("kedge.image={}\ndns.cache.seconds=5", images::LAST_RELEASE));
    cluster.script("PATH=$PWD/last:$PATH; run --approve other-brokers,finalize", 0, "The migration is complete");
}

fn upgrade(cluster: &Cluster) {
    let old = cluster.versions(PODS);
    assert_ne!(old[0], NEW);
    let (spec, pods) = (cluster.spec(), cluster.pod_ids());
    cluster.rolling("upgrade plan", 3, &format!("kedge.image must have Kedge {NEW}"));
    cluster.page.run_phase("upgrade");
    assert_eq!((cluster.spec(), cluster.pod_ids()), (spec.clone(), pods));

    let stops = cluster.stops("kafka-");
    cluster.kill_rolling("upgrade plan", &format!("{STOPPING}|{STARTING}"));
    cluster.script("run --wait-timeout 3", 3, "another run");
    cluster.rolling("upgrade plan", 5, "--approve other-nodes");
    assert_eq!(cluster.stops("kafka-"), stops + 1);
    cluster.script("run", 3, "kedge rolling upgrade is unfinished");

    // Each pod returns with its own version.
    let mixed = cluster.versions(PODS);
    let first = mixed.iter().position(|version| version == NEW).unwrap();
    assert_eq!(mixed.iter().filter(|version| **version == old[0]).count(), 2);
    cluster.restart(PODS[first]);
    cluster.restart(PODS[(first + 1) % 3]);
    assert_eq!(cluster.versions(PODS), mixed);

    cluster.rolling("upgrade plan --back", 0, TAKEN_BACK);
    assert_eq!((cluster.versions(PODS), cluster.spec()), (old, spec));
    cluster.script("run", 3, "this plan would replace it");

    cluster.rolling("upgrade plan --approve other-nodes", 0, COMPLETE);
    assert_eq!(cluster.versions(PODS), [NEW; 3]);
    assert_eq!(cluster.images("app=kafka"), [NEW_IMAGE; 3].join(" "));
}

fn configure(cluster: &Cluster) {
    let (spec, pods) = (cluster.spec(), cluster.pod_ids());
    cluster.rolling("configure plan --set num.io.threads=many", 3, "would not start");
    assert_eq!(cluster.pod_ids(), pods);

    // Only a start shows that the port is taken.
    cluster.rolling("configure plan --set kedge.admin.listen=0.0.0.0:9092", 3, "has exited");
    cluster.rolling("configure plan --back", 0, TAKEN_BACK);

    cluster.append("new.properties", "num.partitions=7\nssl.key.password=hush-hush");
    cluster.kill_rolling("configure plan --set-file new.properties", STARTING);
    assert!(!cluster.kubectl("get statefulsets,pods,configmaps -o json").contains("hush"));
    cluster.rolling("configure plan --set-file new.properties", 0, COMPLETE);
    cluster.rolling("configure plan --set-file new.properties", 0, "have these settings already");

    // The plan finds nothing to do, and reverts nothing.
    let pods = cluster.pod_ids();
    cluster.script("run", 0, "The migration is complete");
    assert_eq!((cluster.spec(), cluster.pod_ids()), (spec, pods));
    cluster.assert_config("num.partitions=7");
}

fn assert_works_on_apache_4(cluster: &Cluster, mut load: Load) {
    cluster.restart(PODS[0]);
    assert_eq!(cluster.pods_running("4.4.0"), PODS);
    assert!(!cluster.kubectl("get statefulsets,pods,configmaps -o json").contains("hunter2"));
    create_in_sync(BOOTSTRAP, "afterwards", (3, 3), &[]);
    load.wait_for_more(20, SOON);
    assert_eq!(load.stop_and_judge(SOON).faults, []);
}

#[test]
fn a_migrated_cluster_is_upgraded_reconfigured_and_moved() {
    let name = "rolling::a_migrated_cluster_is_upgraded_reconfigured_and_moved";
    in_kubernetes_with(name, images::write_last_release, |site| {
        let mut cluster = Cluster::start(site, "sasl");
        let mut load = Load::start(site, BOOTSTRAP, TOPIC, 1, 20);
        load.wait_for_more(20, SOON);
        migrate_with_last_release(&mut cluster);
        cluster.kubectl("delete statefulset zookeeper --cascade=foreground");
        upgrade(&cluster);
        load.wait_for_more(20, SOON);
        configure(&cluster);
        load.wait_for_more(20, SOON);

        let stops = cluster.stops("kafka-");
        cluster.kill_rolling("restart plan --nodes 0,2", &format!("{STOPPING}|{STARTING}"));
        cluster.rolling("restart plan --nodes 0,2", 0, COMPLETE);
        assert_eq!(cluster.stops("kafka-"), stops + 2);

        cluster.kill_rolling("move plan --to apache-4", STARTING);
        cluster.rolling("move plan --to apache-4", 0, COMPLETE);
        assert_eq!(cluster.pods_running("4.4.0"), PODS);
        cluster.script("run", 3, "this plan has ended");
        cluster.script("kedge support-bundle --plan plan --output case.tar.gz; tar xzf case.tar.gz", 0, "");
        cluster.script("grep other-brokers case/hosts/node-0/pod.json", 0, "");
        cluster.script("grep first-voter case/hosts/node-0/pod.json", 0, "");
        cluster.assert_config("num.partitions=7");
        assert_works_on_apache_4(&cluster, load);
    });
}

#[test]
fn a_cluster_on_apache_kafka_moves_to_kedge_and_back() {
    in_kubernetes("rolling::a_cluster_on_apache_kafka_moves_to_kedge_and_back", |site| {
        let mut cluster = Cluster::start(site, "sasl");
        let mut load = Load::start(site, BOOTSTRAP, TOPIC, 1, 20);
        load.wait_for_more(20, SOON);
        cluster.plan_with_sasl();
        cluster.append("plan/inventory.properties", "dns.cache.seconds=5");
        cluster.script("run --approve other-brokers,finalize", 0, "The migration is complete");
        cluster.rolling("move plan --to apache-4", 0, COMPLETE);

        cluster.kill_rolling("move plan --to kedge", STARTING);
        cluster.rolling("move plan --to kedge", 5, "--approve passive-voters");
        cluster.rolling("move plan --to kedge --approve passive-voters", 0, COMPLETE);
        assert_eq!(cluster.versions(PODS), [NEW; 3]);
        cluster.rolling("move plan --to kedge --back", 0, TAKEN_BACK);
        cluster.rolling("move plan --to apache-4 --approve upgrade-features", 0, COMPLETE);
        assert_works_on_apache_4(&cluster, load);
    });
}

/// Kedge's own manifests on the last release, and the pod of the commands with an inventory.
fn start_own_manifests(site: &TestSite) -> Cluster {
    let page = follow(site);
    let (name, tag) = images::LAST_RELEASE.split_once(':').unwrap();
    page.succeed(&format!("sed -i 's/newName: .*/newName: {name}, newTag: \"{tag}\"}}]/' kustomization.yaml"));
    let mut blocks = page.phase("start");
    // That image has no scripts.
    blocks.retain(|block| !block.text.contains("kafka-topics.sh"));
    blocks.iter().for_each(|block| page.run(block));
    let mut cluster = Cluster { site: site.clone(), page: run::read_page(site), id: String::new() };
    cluster.id = cluster.kubectl("get configmap kedge -o 'jsonpath={.data.CLUSTER_ID}'");
    cluster.page.run(cluster.page.phase("prepare").last().unwrap());
    cluster.page.run_phase("inventory");
    cluster.append("cluster/inventory.properties", &format!("kedge.image={NEW_IMAGE}\ndns.cache.seconds=5"));
    cluster
}

#[test]
fn the_own_manifests_are_upgraded_and_restarted() {
    in_kubernetes_with("rolling::the_own_manifests_are_upgraded_and_restarted", images::write_last_release, |site| {
        const ALL: &str = "app.kubernetes.io/name=kedge";
        let cluster = start_own_manifests(site);
        let bootstrap = "kedge-bootstrap.kafka.svc:9092";
        create_in_sync(bootstrap, TOPIC, (6, 3), &[]);
        let mut load = Load::start(site, bootstrap, TOPIC, 1, 20);
        load.wait_for_more(20, SOON);
        let specs = || cluster.kubectl("get statefulsets -o 'jsonpath={.items[*].spec}'");
        let (before, old_images) = (specs(), cluster.images(ALL));

        cluster.rolling("configure cluster --set num.partitions=7", 3, "come from your manifests");
        cluster.rolling("move cluster --to apache-4", 3, "come from your manifests");
        cluster.script("cp -r cluster wrong", 0, "");
        cluster.append("wrong/inventory.properties", "node.0.pod=kedge-broker-1\nnode.1.pod=kedge-broker-0");
        cluster.rolling("restart wrong", 3, "its log directory has node.id=1");
        let set_threads = |value| {
            cluster
                .kubectl(&format!("patch configmap kedge -p '{{\"data\": {{\"KAFKA_NUM_IO_THREADS\": \"{value}\"}}}}'"))
        };
        set_threads("many");
        cluster.rolling("restart cluster", 3, "would not start");
        set_threads("3");
        assert_eq!((specs(), cluster.stops("kedge-b") + cluster.stops("kedge-c")), (before.clone(), 0));

        cluster.kill_rolling("upgrade cluster", &format!("{STOPPING}|{STARTING}"));
        cluster.rolling("upgrade cluster", 5, "--approve other-nodes");
        assert_eq!(cluster.images(ALL).matches(NEW_IMAGE).count(), 1);
        assert!(!specs().contains(NEW_IMAGE), "no other pod can get the new image");
        cluster.rolling("upgrade cluster --back", 0, TAKEN_BACK);
        assert_eq!((specs(), cluster.images(ALL)), (before.clone(), old_images));

        cluster.rolling("upgrade cluster --approve other-nodes", 0, "in your manifests too");
        assert_eq!(cluster.images(ALL), [NEW_IMAGE; 6].join(" "));
        let upgraded = before.replace(images::LAST_RELEASE, NEW_IMAGE);
        assert_eq!(specs(), upgraded);

        let stops = cluster.stops("kedge-b") + cluster.stops("kedge-c");
        cluster.kill_rolling("restart cluster --nodes 1,3001", &format!("{STOPPING}|{STARTING}"));
        cluster.rolling("restart cluster --nodes 1,3001", 0, COMPLETE);
        assert_eq!((specs(), cluster.stops("kedge-b") + cluster.stops("kedge-c")), (upgraded, stops + 2));
        load.wait_for_more(20, SOON);
        assert_eq!(load.stop_and_judge(SOON).faults, []);
    });
}
