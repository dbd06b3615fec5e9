//! The tutorial's cluster migrates from ZooKeeper 3.4.12 to a quorum on the same hosts, while a Kafka 2.0.0 tool still writes znodes.

use kedge_harness::{SOON, wait_for};
use kedge_real_parts::{JavaTool, ManagedProcess};

use super::{
    printed_lines,
    tutorial::{NAMES, Tutorial},
};

/// Controllers on the three hosts, and where they are asked.
struct Quorum<'a> {
    tutorial: &'a Tutorial,
    addresses: Vec<String>,
    controllers: Vec<ManagedProcess>,
}

/// To `dual` and to the end, with the tutorial's last steps repeated there. Returns the controllers: brokers that stop hand their
/// leaderships over to them.
pub(super) fn leave_zookeeper(tutorial: &Tutorial) -> Vec<ManagedProcess> {
    let zookeeper = tutorial.zookeeper_addresses.join(",");
    let (_, looked) = run(tutorial, &["migrate", "preflight", "--zookeeper", &zookeeper]);
    let cluster_id = looked.split_whitespace().nth(1).expect("the first line names the cluster").to_owned();
    let quorum = Quorum::start(tutorial, &zookeeper, &cluster_id);
    quorum.order("start", &["--zookeeper", &zookeeper, "--execute", "--cluster", &cluster_id, "--wait"], "dual");

    an_old_tool_is_named(&quorum);
    quorum.order("finalize", &["--execute", "--cluster", &cluster_id, "--wait"], "final");

    // The last steps, with a tool that asks the brokers.
    let create = ["--create", "--replication-factor", "1", "--partitions", "1", "--topic", "after"];
    let created = JavaTool::topics(&tutorial.site, &tutorial.bootstrap()).args(create).on(&tutorial.master());
    assert!(created.run().unwrap().success().unwrap().contains("Created topic after."));
    tutorial.produce("after", "hello from the quorum");
    let consumer = tutorial.consumer("after");
    printed_lines(&consumer, &["hello from the quorum"]);
    quorum.controllers
}

/// The tool succeeds, because it only writes to ZooKeeper. No broker applies the change, and `status` reports it.
fn an_old_tool_is_named(quorum: &Quorum<'_>) {
    let tutorial = quorum.tutorial;
    let said = tutorial.topics("--create --replication-factor 1 --partitions 1 --topic too-late");
    assert!(said.contains("Created topic \"too-late\"."), "{said}");
    // Creating the topic through the brokers conflicts with the tool's znode, so dual-write finds it before its next full comparison.
    let create = ["topics", "--bootstrap-server", &tutorial.bootstrap(), "--create", "--topic", "too-late"];
    assert_eq!(run(tutorial, &create).0, Some(0));
    wait_for("the tool's write is named", || {
        let (_, status) = quorum.run("status", &[]);
        let words: Vec<&str> = status.split_whitespace().collect();
        let at = words.windows(4).position(|it| it[1..] == ["/brokers/topics/too-late", "created,", "mzxid"]);
        let is_named = at.is_some_and(|at| {
            let (time, mzxid) = (words[at], words.get(at + 4).copied().unwrap_or_default());
            time.split(':').count() == 3 && mzxid.starts_with("0x")
        });
        if is_named && words.contains(&"KM508") { Ok(()) } else { Err(status) }
    });
}

/// Runs `kedge ARGS` on the master to its end: exit code and both outputs.
fn run(tutorial: &Tutorial, args: &[&str]) -> (Option<i32>, String) {
    let mut process = tutorial.kedge(&tutorial.master(), "kedge", args);
    let status = process.wait_for_exit(SOON).unwrap();
    (status.code(), process.log_lines(&[]).unwrap().join("\n"))
}

impl Quorum<'_> {
    /// Formatted in the cluster's id and started, one on each host.
    fn start<'a>(tutorial: &'a Tutorial, zookeeper: &str, cluster_id: &str) -> Quorum<'a> {
        let address =
            |index: usize| format!("{}:{}", tutorial.network.host(index).address(), tutorial.site.next_port());
        let addresses: Vec<String> = (0..NAMES.len()).map(address).collect();
        let voters = addresses.iter().enumerate().map(|(index, address)| format!("{}@{address}", 3001 + index));
        let voters = voters.collect::<Vec<_>>().join(",");
        let start = |(index, address): (usize, &String)| {
            let name = format!("controller-{}", index + 1);
            let directory = tutorial.site.unique_directory(&name).unwrap();
            let file = directory.join("controller.properties").display().to_string();
            let text = format!(
                "process.roles=controller\nnode.id={}\ncontroller.quorum.voters={voters}\n\
                 controller.listener.names=CONTROLLER\nlisteners=CONTROLLER://{address}\nlog.dirs={}\n\
                 zookeeper.connect={zookeeper}\nzookeeper.metadata.migration.enable=true\n\
                 inter.broker.listener.name=PLAINTEXT\n\
                 listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT\nkedge.admin.listen=\n",
                3001 + index,
                directory.join("data").display(),
            );
            std::fs::write(&file, text).unwrap();
            let formatted = run(tutorial, &["storage", "format", "-t", cluster_id, "-c", &file]);
            assert_eq!(formatted.0, Some(0), "{}", formatted.1);
            tutorial.kedge(&tutorial.network.host(index), &name, &["server", &file])
        };
        let mut controllers: Vec<ManagedProcess> = addresses.iter().enumerate().map(start).collect();
        for controller in &mut controllers {
            controller.wait_for_log_line(&["started"], SOON).unwrap();
        }
        Quorum { tutorial, addresses, controllers }
    }

    fn run(&self, verb: &str, args: &[&str]) -> (Option<i32>, String) {
        let controllers = self.addresses.join(",");
        run(self.tutorial, &[&["migrate", verb, "--bootstrap-controller", &controllers], args].concat())
    }

    /// Repeated until it is taken: an election takes seconds, and so does what a check waits for.
    fn order(&self, verb: &str, args: &[&str], state: &str) {
        wait_for(format!("{verb} carried out"), || match self.run(verb, args) {
            (Some(0), said) if said.contains(state) => Ok(()),
            (_, said) => Err(said),
        });
    }
}
