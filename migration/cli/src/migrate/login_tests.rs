//! Tests the commands against listeners that require different logins.

use std::{future::ready, path::Path, sync::Arc, time::Duration};

use clap::{CommandFactory, Parser};
use kedge_admin::places::SEARCH_TIMEOUT;
use kedge_inspect::brokers::AskedBroker;
use kedge_metadata_state::BrokerId;
use kedge_migration::node_api::{NoAnswer, NodeDescription, NodeReply, NodeRequest};
use kedge_net::{
    connection::SaslListener,
    dispatch::ApiTable,
    listener::{self, ListenerShared, RunningListener},
    node_api::{self, KEDGE_VERSION},
};
use kedge_security::sasl::{jaas, plain::PlainUsers, server::Verifier};
use tokio::{net::TcpListener, time::timeout};

use super::{
    tests::{Cli, status},
    *,
};

const MODULE: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";

/// A node that answers every request as the active controller. With a password, its listener uses SASL/PLAIN.
async fn node(password: Option<&str>) -> RunningListener {
    let mut apis = ApiTable::of_current_node_for_test();
    node_api::serve(&mut apis, |_, _: NodeRequest| ready(NodeReply::Status(Box::new(status("final")))));
    let sasl = password.map(|password| {
        let users = jaas::parse_property(&format!("{MODULE} user_admin=\"{password}\";")).unwrap();
        let mechanisms = vec![(Verifier::Plain(PlainUsers::listed(&users)), None)];
        Arc::new(SaslListener { mechanisms, receive_max_bytes: 1000, failure_delay: Duration::ZERO })
    });
    let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
    listener::start(socket, ListenerShared { sasl, ..ListenerShared::for_test("L", apis) }).unwrap()
}

fn client_file(directory: &Path, name: &str, protocol: &str, password: &str) -> String {
    let file = directory.join(name);
    let jaas = format!("{MODULE} username=\"admin\" password=\"{password}\";");
    std::fs::write(&file, format!("security.protocol={protocol}\nsasl.mechanism=PLAIN\nsasl.jaas.config={jaas}"))
        .unwrap();
    file.display().to_string()
}

/// The exit code, or the error in one line. The command must end before a search for the active controller would.
async fn outcome(words: &str) -> Result<u8, String> {
    let cli = Cli::try_parse_from(format!("kedge {words}").split_whitespace()).unwrap();
    let ended = timeout(SEARCH_TIMEOUT / 2, run(&cli.command, |_| (), &mut Vec::new())).await;
    ended.unwrap_or_else(|_| panic!("{words} keeps trying")).map(u8::from).map_err(|error| one_line(&error))
}

fn one_line(error: &ToolError) -> String {
    error.0.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn every_command_with_a_client_file_accepts_one_for_the_controllers() {
    let handover = crate::handover::HandoverCommand::augment_subcommands(clap::Command::new("handover"));
    for command in Cli::command().get_subcommands().chain(handover.get_subcommands()) {
        let has = |name| command.get_arguments().any(|argument| argument.get_long() == Some(name));
        assert_eq!(has("command-config"), has("controller-config"), "{}", command.get_name());
    }
}

#[tokio::test]
async fn controllers_have_their_own_file_and_a_rejected_login_ends_the_command() {
    let directory = tempfile::tempdir().unwrap();
    let brokers = client_file(directory.path(), "brokers", "SASL_PLAINTEXT", "planted-a");
    let controllers = client_file(directory.path(), "controllers", "SASL_PLAINTEXT", "planted-b");
    let controller = node(Some("planted-b")).await;
    let address = controller.local_address;
    let at = format!("--bootstrap-controller {address}");
    let both = format!("status {at} --command-config {brokers} --controller-config {controllers}");
    assert_eq!(outcome(&both).await, Ok(0));
    assert_eq!(outcome(&format!("status {at} --command-config {controllers}")).await, Ok(0));
    for command in ["status", "status --watch", "verify", "start", "rollback", "hold x"] {
        for option in ["--command-config", "--controller-config"] {
            let error = outcome(&format!("{command} {at} {option} {brokers}")).await.unwrap_err();
            let place = format!("the controller at {address}, with {option} {brokers}");
            assert!(error.contains("KM710") && error.contains(&place) && !error.contains("planted"), "{error}");
        }
    }
    let wait = format!("safe-to-restart 1 --wait --bootstrap-server {address} --command-config {brokers}");
    let error = outcome(&wait).await.unwrap_err();
    assert!(error.contains("KM710") && error.contains(&format!("the broker at {address}")), "{error}");
}

#[tokio::test]
async fn the_command_that_status_suggests_has_the_same_client_files() {
    let directory = tempfile::tempdir().unwrap();
    let file = client_file(directory.path(), "it's", "SASL_PLAINTEXT", "planted-a");
    let controller = node(Some("planted-a")).await;
    let address = controller.local_address.to_string();
    let words = ["kedge", "status", "--bootstrap-controller", &address, "--command-config", "/dev/null"];
    let cli = Cli::try_parse_from(words.into_iter().chain(["--controller-config", &file])).unwrap();
    let mut out = Vec::new();
    run(&cli.command, |_| (), &mut out).await.unwrap();
    let text = String::from_utf8(out).unwrap();
    let quoted = format!(r"--controller-config '{}/it'\''s'", directory.path().display());
    assert!(text.contains("--command-config /dev/null") && text.contains(&quoted), "{text}");
}

#[tokio::test]
async fn one_controller_that_rejects_the_login_does_not_hide_the_active_one() {
    let nodes = [node(Some("planted-a")).await, node(None).await];
    let words = format!("status --bootstrap-controller {},{}", nodes[0].local_address, nodes[1].local_address);
    assert_eq!(outcome(&words).await, Ok(0));
}

#[tokio::test]
async fn a_wrong_security_protocol_is_named() {
    let directory = tempfile::tempdir().unwrap();
    let [with_sasl, without_sasl] = [node(Some("planted-a")).await, node(None).await];
    for (node, protocol, expected) in [
        (&with_sasl, "PLAINTEXT", "security.protocol must be SASL_PLAINTEXT, and sasl.mechanism must be PLAIN"),
        (&without_sasl, "SASL_PLAINTEXT", "does not use SASL: security.protocol must be PLAINTEXT"),
        (&without_sasl, "SASL_SSL", "does not use TLS: security.protocol must be PLAINTEXT or SASL_PLAINTEXT"),
    ] {
        let file = client_file(directory.path(), "client", protocol, "planted-a");
        let words = format!("status --bootstrap-controller {} --command-config {file}", node.local_address);
        let error = outcome(&words).await.unwrap_err();
        assert!(error.contains("KM710") && error.contains(expected), "{error}");
    }
}

#[tokio::test]
async fn a_broker_may_reject_the_login_on_some_of_its_listeners() {
    let directory = tempfile::tempdir().unwrap();
    let file = client_file(directory.path(), "client", "SASL_PLAINTEXT", "planted-a");
    let logins = LoginArgs::for_brokers(Some(file.into()));
    let places = ConnectionArgs { logins, ..Default::default() }.resolve().unwrap();
    let [rejecting, accepting] = [node(Some("planted-b")).await, node(Some("planted-a")).await];
    let ask = async |listeners: &[&RunningListener], excluded: &[BrokerId]| {
        let endpoints: Vec<String> =
            listeners.iter().map(|it| format!("SASL_PLAINTEXT://{}", it.local_address)).collect();
        let registration = serde_json::json!({"version": 2, "endpoints": endpoints}).to_string();
        let summary = kedge_inspect::sample::summary(&[("/brokers/ids/1", &registration)]);
        places.ask_brokers(&summary, excluded).await.map_err(|error| one_line(&error))
    };
    assert!(ask(&[&rejecting], &[]).await.unwrap_err().contains("KM710"));
    ask(&[&rejecting], &[1]).await.unwrap();
    ask(&[&rejecting, &accepting], &[]).await.unwrap();
}

#[test]
fn start_needs_to_reach_only_the_brokers_without_the_settings() {
    let silent = AskedBroker { connection: None, answer: Err(NoAnswer::new("connection refused")), apache: None };
    let brokers = (1..=4).map(|id| (id, silent.clone())).collect();
    let mut status = status("prepared");
    for id in [2, 3] {
        status.brokers.insert(id, Default::default());
    }
    let problem = command::unreached_brokers(&brokers, &status, &[3]).unwrap();
    assert_eq!(problem.code, "KM711");
    assert_eq!(problem.places, ["broker 2 (connection refused)", "broker 4 (connection refused)"]);
    assert!(command::unreached_brokers(&brokers, &status, &[2, 3, 4]).is_none());
}

#[test]
fn start_is_refused_if_it_would_not_send_the_settings_to_another_version() {
    let asked = |node| AskedBroker { connection: None, answer: Ok(Box::new(node)), apache: None };
    let older = NodeDescription { kedge_version: "0.2.0".to_owned(), ..kedge_inspect::sample::kedge(2) };
    let brokers = [(1, asked(kedge_inspect::sample::kedge(1))), (2, asked(older))].into();
    let mut status = status("prepared");
    status.brokers.clear();
    let problem = command::unreached_brokers(&brokers, &status, &[]).unwrap();
    assert_eq!(problem.places, [format!("broker 2 (it runs Kedge 0.2.0, and this command is {KEDGE_VERSION})")]);
}
