//! A dynamic quorum changes between Kedge and Apache Kafka 4.4, and each of them changes its voters.

use kedge_harness::{
    Kedge,
    cluster::{broker_properties, with_all},
    dynamic_quorum::{self, Described, kraft_version},
    handover::secured_configs,
    load::client_source,
    node::Node,
    secured::Credentials,
    tools::run_tool,
};
use kedge_real_parts::{JavaProgram, KafkaConfig, ManagedProcess, TEST_CLUSTER_ID};
use serde_json::json;

use super::{
    long::{NEWEST, default_sessions, of_nodes, with_security},
    *,
};

#[test]
fn a_secured_cluster_of_apache_kafka_becomes_kedge_and_apache_kafka_again() {
    let site = TestSite::new("apache_4_dynamic").unwrap();
    let credentials = Credentials::new(&site);
    let nodes =
        dynamic_quorum::create_on_apache_kafka(&site, secured_configs(&site, &credentials, &default_sessions()));

    with_security(&site, &credentials, nodes, |journey, assert_acls_hold| {
        let (bootstrap, stop_file) = (journey.handover.bootstrap(), site.directory().join("stop"));
        create_in_sync(&bootstrap, "ledger", (3, 2), &[]);
        let program = JavaProgram::compile(&site, &client_source("Ledger.java")).unwrap();
        let command = program.command(NEWEST, [&bootstrap, "ledger", stop_file.to_str().unwrap()]).unwrap();
        let mut ledger = ManagedProcess::spawn(&site, "ledger", command).unwrap();
        ledger.wait_for_log_line(&["committed "], SOON).unwrap();

        let voters = journey.handover.followers_first("apache-kafka");
        for id in [1, 2, voters[0], voters[1]] {
            journey.replace_with_kedge(id);
            journey.handover.wait_until_led_by("apache-kafka");
        }
        journey.record(journey.handover.change_leader("take"));
        journey.replace_with_kedge(voters[2]);
        journey.handover.wait_until_led_by("kedge");
        assert_acls_hold();
        assert_eq!(kraft_version(&site, &bootstrap), "1");

        journey.replace_with_apache(1);
        journey.replace_with_apache(2);
        let (_, watched) = journey.handover.hand_quorum_over();
        journey.record(watched);
        journey.watching(|journey| journey.handover.replace_passive_voters());
        fs::write(&stop_file, "").unwrap();
        println!("{}", ledger.wait_for_log_line(&["verified "], 2 * SOON).unwrap());
    });
}

fn created_by_kedge() -> Journey {
    let site = TestSite::new("apache_4_dynamic").unwrap();
    let mut configs = KafkaConfig::kraft_controllers(&site, &[3000, 3001, 3002]).unwrap();
    let properties = broker_properties(2).merged(&default_sessions());
    configs.extend([1, 2].map(|id| with_all(KafkaConfig::kraft_broker(&site, id, "").unwrap(), &properties)));
    let nodes = dynamic_quorum::create(configs, |config, flags| {
        Kedge::format(&site, &config, TEST_CLUSTER_ID, flags);
        Node::Kedge(Kedge::spawn_formatted(&site, config))
    });
    let journey = of_nodes(&site, nodes, &json!({}));
    journey.handover.write_files();
    journey
}

impl Journey {
    fn quorum_tool(&self, line: &str) -> String {
        run_tool(&self.handover.site, &self.handover.bootstrap(), &format!("metadata-quorum {line}"))
    }

    fn quorum(&self) -> Described {
        Described::parse(&self.quorum_tool("describe --status"))
    }

    /// The procedure of docs/controllers.md for a voter that has lost its disk. Kedge runs on the new one.
    fn replace_disk(&mut self, id: i32, program: &str) {
        let old_directory = self.quorum().voters[&id].clone();
        self.handover.node(id).stop();
        let config = self.handover.config(id).clone();
        fs::remove_dir_all(config.log_dir()).unwrap();
        self.quorum_tool(&format!("remove-controller --controller-id {id} --controller-directory-id {old_directory}"));
        Kedge::format(&self.handover.site, &config, TEST_CLUSTER_ID, &["-N"]);
        self.handover.node(id).restart();
        let add = format!("metadata-quorum --command-config {} add-controller", config.write().unwrap().display());
        let (site, bootstrap) = (&self.handover.site, self.handover.bootstrap());
        wait_for("the new directory has caught up", || {
            kedge_harness::tools::try_tool(site, &bootstrap, &add).success()
        });
        self.handover.wait_until_led_by(program);
        assert_ne!(self.quorum().voters[&id], old_directory);
        self.assert_healthy();
    }
}

#[test]
fn the_failures_of_a_static_quorum_are_survived_and_disks_are_replaced_under_both_programs() {
    let mut journey = created_by_kedge();
    let (apache_id, watched) = journey.handover.hand_quorum_over();
    journey.record(watched);
    let [first_id, second_id, _] = journey.handover.followers_first("apache-kafka")[..] else { unreachable!() };
    journey.replace_disk(first_id, "apache-kafka");

    // The new directory has to take part.
    journey.handover.node(apache_id).process().kill_hard();
    journey.wait_for_take_back(apache_id, 1);
    journey.replace_with_kedge(apache_id);
    journey.handover.wait_until_led_by("kedge");
    journey.replace_disk(second_id, "kedge");

    let (apache_id, watched) = journey.handover.hand_quorum_over();
    journey.record(watched);
    let [second_id, passive_id, _] = journey.handover.followers_first("apache-kafka")[..] else { unreachable!() };
    journey.replace_with_apache(second_id);
    journey.fail_over_to_lagging_voter([apache_id, second_id, passive_id], |_| ());
    journey.handover.wait_until_led_by("apache-kafka");
    journey.end();
}
