//! Previews, the checks before a start, and what the status says about a wait.

use kedge_migration::{
    decide::Command,
    node_api::{NodeReply, NodeRequest, ProblemView},
    state::MigrationState,
};

use super::{preview, seconds, start};
use crate::cluster::{Layout, Script, VOTERS, command_request, node_address};

/// The status says which broker the controller cannot reach, at which address and why, and the migration waits for it (KAFKA-16468).
#[test]
fn a_broker_that_cannot_be_reached_is_named_with_its_address() {
    let mut script = Script::prepared(Layout::ONE_VOTER);
    script.refuse(&VOTERS, &[2]);
    script.sleep(seconds(2));
    script.carry_out(start());
    script.sleep(seconds(10));
    let status = script.status();
    let waiting = Some("broker 2 does not answer (10.0.0.2:9092: connection refused)");
    assert_eq!((&status.state, status.waiting.as_deref()), (&MigrationState::Joining, waiting));
    assert_eq!(status.brokers[&2].unreachable.as_deref(), Some("10.0.0.2:9092: connection refused"));

    // Another program in its place will never answer.
    script.replace_listener(2);
    script.heal_network();
    script.sleep(seconds(3));
    let status = script.status();
    assert_eq!((status.state, status.exit_code), (MigrationState::Blocked("KM202".to_owned()), 11));
    assert_eq!(status.blocked[0].places, ["broker 2 (10.0.0.2:9092: unexpected end of file)"]);

    // The state is `dual` as soon as the copy is committed. A broker that has not switched yet is named until it does.
    script.restart(2);
    script.until_passed("fwd2-staged");
    script.refuse(&[1, 2, 3], &VOTERS);
    script.until_state("dual");
    script.refuse(&VOTERS, &[3]);
    script.sleep(seconds(3));
    let status = script.status();
    let waiting = "not yet switched to the metadata log: broker 1; broker 2; broker 3, which does not answer (10.0.0.3:9092: connection refused)";
    assert_eq!((&status.state, status.waiting.as_deref()), (&MigrationState::Dual, Some(waiting)));
}

#[test]
fn commands_are_previewed_and_checked() {
    let mut script = Script::prepared(Layout::THREE_VOTERS);
    let reply = script.ask(NodeRequest::Command { cluster_id: "another".to_owned(), execute: true, command: start() });
    assert!(matches!(reply, NodeReply::Refused { .. }), "{reply:?}");
    let reply = script.ask(preview(start()));
    let NodeReply::Preview { steps, problems } = reply else { panic!("{reply:?}") };
    assert!(steps.len() > 3 && problems.is_empty(), "{problems:?}");
    let reply = script.ask(preview(Command::Finalize));
    let NodeReply::Preview { problems, .. } = reply else { panic!("{reply:?}") };
    assert_eq!(problems.len(), 1, "{problems:?}");
    assert_eq!(script.status().state, MigrationState::Prepared, "nothing was done");
    let leader_id = script.leader_id();
    let follower_id = VOTERS.into_iter().find(|voter_id| *voter_id != leader_id).unwrap();
    let reply = script.wait_for(script.send(follower_id, command_request(start())));
    assert_eq!(reply, NodeReply::NotActive { leader: Some((leader_id, node_address(leader_id).to_string())) });

    // Before the copy there is nothing to compare, which is not a difference.
    let reply = script.ask(NodeRequest::Verify);
    let NodeReply::Refused { problems } = reply else { panic!("{reply:?}") };
    assert_eq!(problems[0].code, "KM610");
    script.carry_out(Command::Hold { reason: "lunch".to_owned() });
    script.until_state("holding(lunch)");
    script.carry_out(start());
    script.sleep(seconds(10));
    assert_eq!(script.status().state, MigrationState::Holding("lunch".to_owned()));
    script.carry_out(Command::Resume);
    script.until_state("dual");
    let reply = script.ask(NodeRequest::Verify);
    assert!(matches!(reply, NodeReply::Verified { .. }), "{reply:?}");
}

#[track_caller]
fn problems_of_start(script: &mut Script) -> Vec<ProblemView> {
    let reply = script.ask(preview(start()));
    let NodeReply::Preview { problems, .. } = reply else { panic!("{reply:?}") };
    problems
}

/// The second reader reads between the request that identifies a broker and the checks of its connections.
#[test]
fn an_unanswered_check_warns_and_does_not_block_the_migration() {
    let mut script = Script::prepared(Layout::THREE_VOTERS);
    let follower_id = VOTERS.into_iter().find(|voter_id| *voter_id != script.leader_id()).unwrap();
    let places = [
        (2, "broker 2 (connections)".to_owned()),
        (follower_id, format!("controller {follower_id} (settings and connections)")),
    ];
    for (node_id, place) in places {
        script.heal_network();
        script.refuse_leader_at_next_read(node_id);
        let problems = problems_of_start(&mut script);
        let [problem] = &problems[..] else { panic!("{problems:?}") };
        assert_eq!((problem.code.as_str(), problem.is_blocking), ("KM419", false));
        assert_eq!(problem.places, [place]);
    }
    script.carry_out(start());
    script.until_state("dual");
}

#[test]
fn an_unanswered_listing_of_brokers_blocks_the_start() {
    let mut script = Script::prepared(Layout::ONE_VOTER);
    // The second reader has a session of its own, and still answers.
    script.set_zookeeper_down(true);
    let problems = problems_of_start(&mut script);
    assert!(problems.iter().any(|problem| problem.is_blocking), "{problems:?}");
}
