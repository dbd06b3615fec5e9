//! Tests the commands against fake nodes with scripted replies.

use std::{
    collections::{BTreeMap, VecDeque},
    future::ready,
    sync::Arc,
};

use clap::{CommandFactory, Parser};
use kedge_migration::{
    codes,
    decide::{BrokerStatus, Command},
    node_api::{MigrationStatus, NodeReply, NodeRequest, ProblemView, TimelineEntry},
    rollback::RollbackCommand,
    state::MigrationState,
    verify,
};
use kedge_net::{
    dispatch::ApiTable,
    listener::{self, ListenerShared, RunningListener},
    node_api,
};
use kedge_report::view;
use parking_lot::Mutex;
use tokio::net::TcpListener;

use super::*;

#[derive(Debug, Parser)]
#[command(name = "kedge migrate")]
pub(super) struct Cli {
    #[command(subcommand)]
    pub(super) command: MigrateCommand,
}

/// The status of a cluster of three brokers and three controllers, as its active controller reports it.
pub(crate) fn status(state: &str) -> MigrationStatus {
    let state: MigrationState = state.parse().expect("a state");
    let broker = BrokerStatus {
        is_registered: true,
        is_armed: true,
        is_alive: true,
        has_ephemeral: true,
        ..BrokerStatus::default()
    };
    MigrationStatus {
        schema_version: 1,
        cluster_id: "MkU3OEVBNTcwNTJENDM2Qg".to_owned(),
        node_id: 3000,
        leader: Some((3000, "10.0.0.1:9093".to_owned())),
        is_active: true,
        exit_code: state.exit_code(),
        state: state.clone(),
        since_ms: 1_763_719_331_000,
        kraft_epoch: 12,
        log_end_offset: 88_412,
        brokers: (1..=3).map(|broker_id| (broker_id, broker.clone())).collect(),
        controllers: (3000..3003).map(|node_id| (node_id, true)).collect(),
        timeline: vec![
            TimelineEntry { at_ms: 1_763_719_300_000, state: MigrationState::Zk, text: "elected".to_owned() },
            TimelineEntry {
                at_ms: 1_763_719_331_000,
                state,
                text: "a text that is long enough to be wrapped once it meets the eightieth column".to_owned(),
            },
        ],
        ..MigrationStatus::default()
    }
}

/// A node that gives scripted replies, and records the requests.
struct FakeNode {
    address: String,
    asked: Arc<Mutex<Vec<NodeRequest>>>,
    _listener: RunningListener,
}

impl FakeNode {
    async fn start(answer: impl Fn(&NodeRequest) -> NodeReply + Send + Sync + 'static) -> FakeNode {
        let asked: Arc<Mutex<Vec<NodeRequest>>> = Arc::default();
        let mut apis = ApiTable::of_current_node_for_test();
        let heard = asked.clone();
        node_api::serve(&mut apis, move |_, request| {
            let reply = answer(&request);
            heard.lock().push(request);
            ready(reply)
        });
        let socket = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let shared = ListenerShared::for_test("CONTROLLER", apis);
        let listener = listener::start(socket, shared).expect("bound");
        FakeNode { address: listener.local_address.to_string(), asked, _listener: listener }
    }

    /// An active controller that reports `states` one by one, and repeats the last. It answers commands and verify with `reply`. If that is
    /// `Done`, a preview has no problems.
    async fn active(states: &[&str], reply: NodeReply) -> FakeNode {
        let states: Mutex<VecDeque<String>> = Mutex::new(states.iter().map(|state| (*state).to_owned()).collect());
        FakeNode::start(move |request| match request {
            NodeRequest::Status => {
                let mut states = states.lock();
                let state = if states.len() > 1 { states.pop_front() } else { states.front().cloned() };
                let mut status = status(&state.expect("there is one"));
                // The brokers switch to the metadata log only at the end of `states`, if that is `dual`.
                let switched =
                    states.front().filter(|_| states.len() == 1 && status.state == MigrationState::Dual).is_some();
                status.brokers.values_mut().for_each(|broker| broker.follows_log = switched);
                NodeReply::Status(Box::new(status))
            }
            NodeRequest::Command { execute: false, .. } if matches!(reply, NodeReply::Done { .. }) => {
                steps(&[], Vec::new())
            }
            _ => reply.clone(),
        })
        .await
    }

    fn commands(&self) -> Vec<(bool, Command)> {
        let asked = self.asked.lock();
        let command = |request: &NodeRequest| match request {
            NodeRequest::Command { execute, command, .. } => Some((*execute, command.clone())),
            _ => None,
        };
        asked.iter().filter_map(command).collect()
    }
}

/// Runs a command, and returns its exit code and output. The node's address is replaced with `NODE`.
async fn kedge_migrate(node: &FakeNode, words: &str) -> (u8, String) {
    let words = format!("kedge {words} --bootstrap-controller {}", node.address);
    let cli = Cli::try_parse_from(words.split(' ')).unwrap_or_else(|error| panic!("{error}"));
    let mut out = Vec::new();
    let code = match run(&cli.command, |_| (), &mut out).await {
        Ok(exit) => exit.code(),
        Err(error) => panic!("{error}"),
    };
    let text = String::from_utf8(out).expect("text").replace(&node.address, "NODE");
    let is_screen = !text.starts_with('{');
    let fits = |line: &str| line.chars().count() <= view::WIDTH;
    assert!(!is_screen || text.lines().all(fits), "{text}");
    (code, text)
}

fn problem(code: codes::Code, place: &str) -> ProblemView {
    ProblemView::new(code, [place.to_owned()])
}
fn steps(steps: &[&str], problems: Vec<ProblemView>) -> NodeReply {
    NodeReply::Preview { steps: steps.iter().map(|step| (*step).to_owned()).collect(), problems }
}

const CLUSTER: &str = "MkU3OEVBNTcwNTJENDM2Qg";

#[test]
fn the_command_line_is_consistent() {
    Cli::command().debug_assert();
    let refused = |words: &str| Cli::try_parse_from(words.split(' ')).is_err();
    assert!(refused("kedge start --execute"), "a command needs the cluster's id");
    assert!(refused("kedge start --wait"), "there is nothing to follow");
    assert!(refused("kedge hold") && refused("kedge hold "), "a hold has a reason");
}

#[test]
fn the_help_texts_are_true() {
    // Without wrapping, which depends on the terminal.
    let help = |command: clap::Command| command.term_width(0).render_long_help();
    let mut text = help(Cli::command()).to_string();
    for command in Cli::command().get_subcommands() {
        text.push_str(&format!("\n----- {}\n{}", command.get_name(), help(command.clone())));
    }
    insta::assert_snapshot!("help", text);
}

#[test]
fn every_help_has_a_valid_example_and_finalize_warns() {
    for command in Cli::command().get_subcommands() {
        let help = command.get_after_help().expect("an example").to_string();
        assert!(help.starts_with("Example:") || help.starts_with("Examples:"), "{help}");
        let help = help.replace("\\\n", "").replace("\"testing until Friday\"", "reason");
        for example in help.lines().filter_map(|line| line.strip_prefix("  kedge ")) {
            Cli::try_parse_from(example.split_whitespace()).unwrap_or_else(|error| panic!("{example}: {error}"));
        }
    }
    let finalize = Cli::command()
        .find_subcommand_mut("finalize")
        .expect("a command")
        .clone()
        .term_width(0)
        .render_help()
        .to_string();
    assert!(finalize.contains("a rollback needs an undo first"), "{finalize}");
}

#[tokio::test]
async fn a_cluster_created_in_kraft_mode_says_so_and_takes_no_command() {
    let kraft = MigrationStatus { is_created_in_kraft: true, ..status("zk") };
    let node = FakeNode::start(move |_| NodeReply::Status(Box::new(kraft.clone()))).await;
    for words in ["status", "status --exit-code", "status --watch"] {
        let (code, text) = kedge_migrate(&node, words).await;
        assert!(code == 0 && text.contains("created in KRaft mode and has no migration"), "{text}");
        assert!(text.contains("STATE none") && !text.contains("since"), "{text}");
    }
    let start = format!("start --execute --wait --cluster {CLUSTER}");
    for (words, expected) in [("start", 3), (&start, 3), ("rollback", 3), ("finalize", 3), ("hold x", 3), ("verify", 2)]
    {
        let (code, text) = kedge_migrate(&node, words).await;
        assert!(code == expected && text.contains("KM301"), "{words}: {text}");
    }
    assert_eq!(node.commands(), []);
}

#[tokio::test]
async fn verify_names_the_client_that_read_zookeeper() {
    use verify::ZooKeeperClient::{Independent, Shared};
    let image = kedge_metadata_state::Image::empty(kedge_metadata_state::Dialect::ZOOKEEPER);
    for (zookeeper_client, name) in
        [(Some(Independent), Some("independent")), (Some(Shared), Some("shared")), (None, None)]
    {
        let proof = verify::Proof { zookeeper_client, ..verify::compare(&Default::default(), &image, false) };
        let node = FakeNode::active(&["dual"], NodeReply::Verified { proof: Box::new(proof) }).await;
        let (_, text) = kedge_migrate(&node, "verify").await;
        assert!(text.contains(&format!("client   {}:", name.unwrap_or("unknown"))), "{text}");
        let (_, text) = kedge_migrate(&node, "verify --json").await;
        let document: serde_json::Value = serde_json::from_str(&text).expect("JSON");
        assert_eq!(document["zookeeper_client"].as_str(), name);
    }
}

#[tokio::test]
async fn a_command_is_only_shown_without_execute() {
    let reply = steps(&["claim /controller in ZooKeeper", "copy 200 topics with 1,000 partitions"], Vec::new());
    let node = FakeNode::active(&["prepared"], reply).await;
    let (code, text) = kedge_migrate(&node, "start").await;
    assert_eq!(code, 0);
    insta::assert_snapshot!("start_preview", text);
    assert_eq!(node.commands(), [(false, Command::Start { without_brokers: Default::default() })]);
}

#[tokio::test]
async fn a_blocking_problem_is_shown_and_blocks() {
    let problems = vec![problem(codes::Code(601), "broker 2"), problem(codes::Code(105), "stamp 9")];
    let node = FakeNode::active(&["dual"], steps(&["pause metadata changes"], problems)).await;
    let (code, text) = kedge_migrate(&node, "rollback --successor 3 --without-broker 2 --accept-loss").await;
    assert_eq!(code, 3);
    insta::assert_snapshot!("rollback_blocked", text);
    let (_, command) = node.commands().remove(0);
    let wanted = RollbackCommand { without_brokers: [2].into(), accept_loss: true, successor: Some(3) };
    assert_eq!(command, Command::Rollback(wanted));
}

#[tokio::test]
async fn a_command_for_another_cluster_does_nothing() {
    let node = FakeNode::active(&["dual"], NodeReply::Done { text: "done".to_owned() }).await;
    for command in ["start", "rollback", "finalize"] {
        let (code, text) = kedge_migrate(&node, &format!("{command} --execute --cluster other")).await;
        assert_eq!(code, 3);
        assert!(text.contains("refused: this is cluster MkU3OEVBNTcwNTJENDM2Qg, not other"), "{text}");
    }
    assert_eq!(node.commands(), []);
}

/// The exit code, and what `--json` prints.
async fn json_result(node: &FakeNode, words: &str) -> (u8, serde_json::Value) {
    let (code, text) = kedge_migrate(node, &format!("{words} --json")).await;
    let result: serde_json::Value = serde_json::from_str(&text).expect("nothing but JSON");
    assert_eq!((&result["exit_code"], &result["cluster_id"]), (&code.into(), &CLUSTER.into()), "{words}");
    (code, result)
}

#[tokio::test]
async fn json_has_the_steps_and_problems_of_a_preview() {
    let reply = steps(&["pause metadata changes"], vec![problem(codes::Code(601), "broker 2")]);
    let (code, result) = json_result(&FakeNode::active(&["dual"], reply).await, "rollback").await;
    assert_eq!((code, &result["is_preview"]), (3, &true.into()));
    assert_eq!(result["steps"], serde_json::json!(["pause metadata changes"]));
    assert_eq!(result["problems"][0]["code"], "KM601");
}

#[tokio::test]
async fn json_says_whether_a_command_was_carried_out() {
    let node = FakeNode::active(&["dual"], NodeReply::Done { text: "done".to_owned() }).await;
    let finalize = format!("finalize --execute --cluster {CLUSTER}");
    for words in [&finalize, "hold reason", "resume", "acknowledge", "monitor --guard-rails on"] {
        let (code, result) = json_result(&node, words).await;
        assert_eq!((code, &result["is_preview"], &result["error"]), (0, &false.into(), &().into()), "{words}");
    }
    let (code, result) = json_result(&node, "finalize --execute --cluster other").await;
    assert!(code == 3 && result["error"].as_str().unwrap().contains("not other"), "{result}");
    let (code, result) = json_result(&node, &format!("{finalize} --wait --wait-timeout 0")).await;
    assert!(code == 3 && result["error"].as_str().unwrap().starts_with("Timed out"), "{result}");
}

#[tokio::test]
async fn a_command_is_followed_until_it_is_through() {
    let states = ["prepared", "prepared", "prepared", "joining", "copying", "dual", "dual"];
    let node = FakeNode::active(&states, NodeReply::Done { text: "the migration has begun".to_owned() }).await;
    let (code, text) = kedge_migrate(&node, &format!("start --execute --wait --cluster {CLUSTER}")).await;
    let without_times: Vec<&str> =
        text.lines().map(|line| line.split_once("  ").map_or(line, |(_, rest)| rest)).collect();
    insta::assert_snapshot!("start_followed", without_times.join("\n"));
    assert_eq!(code, 0);
    let start = Command::Start { without_brokers: Default::default() };
    assert_eq!(node.commands(), [(false, start.clone()), (true, start)]);

    let states = ["prepared", "joining", "blocked(KM202)"];
    let node = FakeNode::active(&states, NodeReply::Done { text: "the migration has begun".to_owned() }).await;
    let (code, text) = kedge_migrate(&node, &format!("start --execute --wait --cluster {CLUSTER}")).await;
    assert!(
        code == 3 && text.contains("blocked(KM202): fix the problems below; the operation then continues"),
        "{text}"
    );

    let states = ["dual", "dual", "rolling-back", "dual"];
    let node = FakeNode::active(&states, NodeReply::Done { text: "going back".to_owned() }).await;
    let (code, text) = kedge_migrate(&node, &format!("rollback --execute --wait --cluster {CLUSTER}")).await;
    assert!(code == 3 && text.contains("abandoned. The state is dual again."), "{text}");
}

/// The brokers get the migration settings only if the migration can start.
#[tokio::test]
async fn a_start_that_is_not_possible_is_not_requested() {
    let reply = steps(&[], vec![problem(codes::Code(406), "50 found")]);
    let node = FakeNode::active(&["prepared"], reply).await;
    let (code, text) = kedge_migrate(&node, &format!("start --execute --cluster {CLUSTER}")).await;
    assert!(code == 3 && text.starts_with("refused, nothing was done:") && text.contains("KM406"), "{text}");
    assert_eq!(node.commands().iter().map(|(execute, _)| *execute).collect::<Vec<_>>(), [false]);

    // Repeating a start that is already committed is not an error, so WRONG_STATE in the preview does not block it.
    let node = FakeNode::start(|request| match request {
        NodeRequest::Status => NodeReply::Status(Box::new(status("joining"))),
        NodeRequest::Command { execute: true, .. } => NodeReply::Done { text: "started already".to_owned() },
        _ => steps(&[], vec![problem(codes::WRONG_STATE, "started already")]),
    })
    .await;
    let (code, text) = kedge_migrate(&node, &format!("start --execute --cluster {CLUSTER}")).await;
    assert_eq!((code, text.as_str()), (0, "start     started already\n"));
}

#[tokio::test]
async fn a_refusal_is_shown() {
    let reply = NodeReply::Refused { problems: vec![problem(codes::Code(606), "broker 2")] };
    let node = FakeNode::active(&["dual"], reply).await;
    let (code, text) = kedge_migrate(&node, &format!("finalize --execute --cluster {CLUSTER}")).await;
    assert_eq!(code, 3);
    insta::assert_snapshot!("finalize_refused", text);
}

#[tokio::test]
async fn hold_and_resume_act_at_once() {
    let node = FakeNode::active(&["joining"], NodeReply::Done { text: "held".to_owned() }).await;
    assert_eq!(kedge_migrate(&node, "hold lunch").await, (0, "held\n".to_owned()));
    assert_eq!(kedge_migrate(&node, "resume").await.0, 0);
    assert_eq!(kedge_migrate(&node, "acknowledge").await.0, 0);
    let wanted = [Command::Hold { reason: "lunch".to_owned() }, Command::Resume, Command::Acknowledge];
    assert_eq!(node.commands(), wanted.map(|command| (true, command)));
}

/// The command is neither confirmed nor refused. It is sent only once, and the operator decides whether to repeat it.
#[tokio::test]
async fn an_unknown_outcome_is_an_error_that_says_that_the_command_may_be_given_again() {
    let reply = NodeReply::Unknown { text: "the active controller changed while it was committed".to_owned() };
    let node = FakeNode::active(&["dual"], reply).await;
    let words = format!("kedge rollback --execute --cluster {CLUSTER} --bootstrap-controller {}", node.address);
    let cli = Cli::try_parse_from(words.split(' ')).expect("words");
    let error = run(&cli.command, |_| (), &mut Vec::new()).await.expect_err("nobody knows");
    assert!(
        error.to_string().contains("is unknown") && error.to_string().contains("safe to run the command again"),
        "{error}"
    );
    assert_eq!(node.commands().len(), 1);
}

#[tokio::test]
async fn the_active_controller_is_found_from_any_other() {
    let active = FakeNode::active(&["final"], NodeReply::Done { text: String::new() }).await;
    let address = active.address.clone();
    let other = FakeNode::start(move |request| match request {
        NodeRequest::Status => {
            let mut status = status("zk");
            (status.is_active, status.leader) = (false, Some((3000, address.clone())));
            NodeReply::Status(Box::new(status))
        }
        _ => NodeReply::NotActive { leader: Some((3000, address.clone())) },
    })
    .await;
    let (code, text) = kedge_migrate(&other, "status --exit-code").await;
    assert!(code == 20 && text.contains("STATE final"), "{text}");
    let (code, text) = kedge_migrate(&other, "status --json").await;
    let document: MigrationStatus = serde_json::from_str(&text).expect("the document");
    assert_eq!((code, document.state), (0, MigrationState::Final));
}

#[tokio::test(start_paused = true)]
async fn nobody_to_ask_is_an_error_that_says_so() {
    let cli = Cli::try_parse_from(["kedge", "status", "--bootstrap-controller", "127.0.0.1:1"]).expect("words");
    let error = run(&cli.command, |_| (), &mut Vec::new()).await.expect_err("nobody listens");
    assert!(error.to_string().starts_with("no active controller answers: 127.0.0.1:1: "), "{error}");
    let cli = Cli::try_parse_from(["kedge", "status"]).expect("words");
    let error = run(&cli.command, |_| (), &mut Vec::new()).await.expect_err("where?");
    assert!(error.to_string().contains("--bootstrap-controller"), "{error}");
}

#[tokio::test]
async fn verify_shows_the_proof_and_ends_with_its_verdict() {
    let partition =
        verify::PartitionSummary { replicas: vec![1, 2, 3], isr: vec![1, 2], leader: 1, ..Default::default() };
    let topic = |partition: &verify::PartitionSummary| verify::TopicSummary {
        topic_id: "AAAAAAAAAAAAAAAAAAAAAQ".to_owned(),
        partitions: BTreeMap::from([(0, partition.clone())]),
    };
    let tree = verify::ZnodeSummary {
        topics: BTreeMap::from([("orders".to_owned(), topic(&partition)), ("old".to_owned(), topic(&partition))]),
        ..Default::default()
    };
    let image = kedge_metadata_state::Image::empty(kedge_metadata_state::Dialect::ZOOKEEPER);
    let proof =
        |tree: &verify::ZnodeSummary| NodeReply::Verified { proof: Box::new(verify::compare(tree, &image, false)) };
    let node = FakeNode::active(&["dual"], proof(&tree)).await;
    let (code, text) = kedge_migrate(&node, "verify").await;
    assert_eq!(code, 1);
    insta::assert_snapshot!("verify_different", text);

    let node = FakeNode::active(&["dual"], proof(&verify::ZnodeSummary::default())).await;
    assert_eq!(kedge_migrate(&node, "verify").await.0, 0);
    let (code, text) = kedge_migrate(&node, "verify --json").await;
    let document: serde_json::Value = serde_json::from_str(&text).expect("JSON");
    assert_eq!((code, &document["verdict"]), (0, &serde_json::json!("equal")));
    let directory = tempfile::tempdir().expect("a directory");
    for (options, prints_json) in [("--json", false), ("--out", false), ("--json --out", true)] {
        let file = directory.path().join("proof.json");
        let cli = format!("kedge verify {options} {} --bootstrap-controller {}", file.display(), node.address);
        let cli = Cli::try_parse_from(cli.split(' ')).expect("words");
        let mut out = Vec::new();
        assert_eq!(run(&cli.command, |_| (), &mut out).await.expect("asked").code(), 0);
        assert_eq!(serde_json::from_slice::<serde_json::Value>(&out).is_ok(), prints_json, "{options}");
        assert!(std::fs::read_to_string(&file).expect("written").contains("\"verdict\": \"equal\""));
        std::fs::remove_file(file).expect("removed");
    }

    let reply = NodeReply::Refused { problems: vec![problem(codes::NOT_COMPARABLE, "ZooKeeper does not answer")] };
    let node = FakeNode::active(&["dual"], reply).await;
    assert_eq!(kedge_migrate(&node, "verify").await.0, 2);
}

#[tokio::test]
async fn an_unsigned_report_says_that_it_removes_the_earlier_signatures() {
    let node = FakeNode::active(&["final"], NodeReply::Done { text: String::new() }).await;
    let directory = tempfile::tempdir().expect("a directory");
    let name = directory.path().join("report").display().to_string();
    std::fs::write(format!("{name}.json.sig"), "old").expect("written");
    let cli = Cli::try_parse_from(["kedge", "report", "--out", &name, "--bootstrap-controller", &node.address]);
    let mut out = Vec::new();
    assert_eq!(run(&cli.expect("words").command, |_| (), &mut out).await.expect("asked").code(), 0);
    let text = String::from_utf8(out).expect("text");
    assert!(text.contains(&format!("removed  {name}.json.sig: ")) && !text.contains(".html.sig"), "{text}");
}

#[test]
fn a_properties_file_stands_in_for_options() {
    let directory = tempfile::tempdir().expect("a directory");
    let file = directory.path().join("server.properties");
    let text = "zookeeper.connect = zk1:2181/kafka\ncontroller.quorum.voters=3000@a:1, 3001@[::1]:2\nunknown.key=1\n";
    std::fs::write(&file, text).expect("written");
    let args = ConnectionArgs { from: Some(file.clone()), ..Default::default() };
    let places = args.resolve().expect("read");
    assert_eq!(places.controllers, ["a:1", "[::1]:2"]);
    assert_eq!(places.zookeeper.as_deref(), Some("zk1:2181/kafka"));
    let args = ConnectionArgs {
        bootstrap_controller: vec![" CONTROLLER://127.0.0.1:1".to_owned()],
        from: Some(file.clone()),
        ..Default::default()
    };
    assert_eq!(args.resolve().expect("read").controllers, ["127.0.0.1:1"]);
    std::fs::write(&file, "controller.quorum.voters=a:1\n").expect("written");
    let error = args.resolve().expect_err("malformed").to_string();
    assert!(error.contains("\"a:1\" is not of the form id@host:port"), "{error}");
}

#[tokio::test]
async fn a_rollback_without_a_working_controller_does_not_exit_with_zero() {
    for (pending, expected) in [(vec!["no controller".to_owned()], 3), (Vec::new(), 0)] {
        let current = Mutex::new(status("dual"));
        let node = FakeNode::start(move |request| {
            let mut current = current.lock();
            if matches!(request, NodeRequest::Status) {
                return NodeReply::Status(Box::new(current.clone()));
            }
            *current = MigrationStatus { rollback_pending: pending.clone(), ..status("prepared") };
            NodeReply::Done { text: "rolling back".to_owned() }
        })
        .await;
        let command = format!("rollback --execute --wait --wait-timeout 0 --cluster {CLUSTER}");
        let (code, text) = kedge_migrate(&node, &command).await;
        assert_eq!((code, text.contains("waiting: no controller")), (expected, expected == 3), "{text}");
    }
}
