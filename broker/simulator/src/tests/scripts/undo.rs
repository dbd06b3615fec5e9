//! What an undo does with the ZooKeeper that it finds.

use kedge_migration::{decide::Command, node_api::NodeReply, state::MigrationState};
use kedge_zookeeper::{zk::Op, znodes};

use super::{external_writes, preview, undo};
use crate::cluster::{Layout, Script, command_request};

fn finalized(layout: Layout) -> Script {
    let mut script = Script::dual(layout);
    script.create_topic(1);
    script.carry_out(Command::Finalize);
    script
}

#[test]
fn an_undo_reports_only_those_differences_as_external_that_the_metadata_log_does_not_explain() {
    let mut script = finalized(Layout::THREE_VOTERS);
    script.create_topic(2);
    let config = r#"{"version":1,"config":{"retention.ms":"1"}}"#;
    script.write_like_an_old_tool(&[Op::set("/config/topics/topic-1", config, None)]);
    script.fail_over();
    script.until_state("final");
    script.carry_out(undo());
    script.until_equal_in("dual");
    assert_eq!(external_writes(&script), ["/config/topics/topic-1 changed"]);
}

#[test]
fn an_undo_leaves_the_metadata_of_others_untouched() {
    let other_cluster =
        [Op::create("/cluster", ""), Op::create(znodes::CLUSTER_ID, znodes::encode_cluster_id("other"))];
    let users = ["/config", "/config/users", "/config/users/alice"].map(|path| Op::create(path, ""));
    let mut script = finalized(Layout::ONE_VOTER);
    for (content, reason) in [(&other_cluster[..], "belongs to cluster other"), (&users, "/config/users/alice exists")]
    {
        script.empty_zookeeper();
        script.write_like_an_old_tool(content);
        let before = script.zookeeper();
        for request in [preview(undo()), command_request(undo())] {
            let reply = script.ask(request);
            let (NodeReply::Preview { problems, .. } | NodeReply::Refused { problems }) = reply else {
                panic!("{reply:?}")
            };
            assert!(problems[0].code == "KM614" && problems[0].places[0].contains(reason), "{problems:?}");
        }
        assert_eq!(Vec::from_iter(script.zookeeper().nodes()), Vec::from_iter(before.nodes()));
        assert_eq!(script.status().state, MigrationState::Final);
    }
}

#[test]
fn an_undo_fills_a_zookeeper_that_has_lost_its_data_in_dual() {
    let mut script = Script::dual(Layout::ONE_VOTER);
    for number in 1..=2 {
        script.empty_zookeeper();
        script.create_topic(number);
        script.until_state("blocked(KM631)");
        script.carry_out(undo());
        script.until_equal_in("dual");
    }
    script.until_brokers_follow();
    script.carry_out(Command::Finalize);
}
