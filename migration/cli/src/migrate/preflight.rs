//! `kedge migrate preflight`: reports every problem that would block a migration. It changes nothing.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::Write,
    time::Duration,
};

use clap::Args;
use kedge_admin::{
    controllers::{self, Active, Controllers},
    places::{Places, ZOOKEEPER_TIMEOUT},
};
use kedge_client::tool::{ToolError, jvm_options};
use kedge_inspect::{
    brokers::{self, AskedBroker},
    tree::{self, Place},
};
use kedge_metadata_state::{BrokerId, image::ZkMigrationState};
use kedge_migration::{
    codes,
    decide::Command,
    node_api::{MigrationStatus, ProblemView},
    readiness::{self, Findings, QuorumFindings},
    state::MigrationState,
};
use kedge_net::connector::SharedConnector;
use kedge_report::{
    exit_code::{CheckReport, Exit},
    view,
};
use kedge_tree_reader::Summary;
use serde::Serialize;
use tokio::time::Instant;

use super::{ConnectionArgs, command};

/// How long a controller may take to report the security settings in its files.
const FILES_TIMEOUT: Duration = Duration::from_secs(5);

/// How many times to poll a new leader while waiting for it to know its voters.
const LOOKS_MAX: u32 = 10;
/// The pause between two such polls.
const LOOK_PAUSE: Duration = Duration::from_millis(300);

/// Arguments of `kedge migrate preflight`.
#[derive(Clone, Debug, Args)]
pub struct PreflightArgs {
    #[command(flatten)]
    places: ConnectionArgs,
    /// The cluster's zookeeper.connect, including the chroot.
    #[arg(long, value_name = "CONNECT")]
    zookeeper: Option<String>,
    /// Checks as if the migration proceeded without this broker, which is down. Can be repeated.
    #[arg(long, value_name = "ID")]
    without_broker: Vec<BrokerId>,
    /// Prints the result as JSON.
    #[arg(long)]
    json: bool,
}

/// How much metadata was read, and how long the check took.
#[derive(Clone, Debug, Serialize)]
struct Scanned {
    znodes: usize,
    topics: usize,
    partitions: usize,
    configs: usize,
    acls: usize,
    quotas: usize,
    scram_credentials: usize,
    delegation_tokens: usize,
    reassignments: usize,
    elapsed_ms: u64,
}

/// The result, which is printed as text or JSON.
#[derive(Clone, Debug, Serialize)]
struct Report {
    cluster_id: String,
    zookeeper: String,
    /// Each registered broker's Kedge version. None if it does not run Kedge or did not answer.
    brokers: BTreeMap<BrokerId, Option<String>>,
    /// The release of each broker that runs Apache Kafka 2.4 or later.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    apache_kafka_brokers: BTreeMap<BrokerId, String>,
    /// The migration state according to the quorum. None if no quorum answered.
    state: Option<MigrationState>,
    /// False if no controller was specified, so that the quorum's checks were skipped.
    is_quorum_checked: bool,
    scanned: Scanned,
    checks_passed: usize,
    problems: Vec<ProblemView>,
}

/// Reads ZooKeeper, the brokers and the quorum, runs the checks, and prints the result. Exit code 0 ready, 2 warnings only, 3 blocked.
pub(super) async fn run(args: &PreflightArgs, out: &mut impl Write) -> Result<Exit, ToolError> {
    let started = Instant::now();
    let places = args.places.resolve()?;
    let connect = places.zookeeper_or(args.zookeeper.clone())?;
    let (summary, brokers) = inspect(&places, &connect).await?;
    check_protocols(&places, &summary)?;
    let active = match places.controllers.is_empty() {
        true => None,
        false => Some(settled(&places.find_controllers()?).await),
    };
    let quorum = match &active {
        None => None,
        Some(Ok(active)) => Some(ask_quorum(&places.logins.controllers, active).await),
        Some(Err(error)) => {
            places.logins.check_controllers()?;
            eprintln!("WARN {error}");
            Some(silent_quorum(&places))
        }
    };
    let mut findings = tree::findings(&summary, &brokers::descriptions(&brokers), quorum);
    let voters = match &active {
        Some(Ok(active)) => controllers::voters(&places.logins.controllers, &active.address).await.unwrap_or_default(),
        _ => places.voters.clone(),
    };
    for (controller_id, address) in voters {
        let described = brokers::describe(&places.logins.controllers, controller_id, &address, FILES_TIMEOUT).await;
        findings.files.controllers.extend(described.ok().map(|node| (controller_id, node.files)));
    }
    places.logins.check_controllers()?;
    findings.apache_brokers = brokers::apache_findings(&brokers);
    findings.without_brokers = args.without_broker.iter().copied().collect();
    findings.will_send_settings = true;
    let mut active = active.and_then(Result::ok);
    if let Some(active) = &mut active {
        let tried = tried_by_nodes(&places, active, &findings).await?;
        active.status.blocked.extend(tried);
    }
    findings.migration_is_ours = active.as_ref().is_some_and(|active| active.status.zk_controller_epoch.is_some());
    let elapsed_ms = u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX);
    let report = report(connect, &summary, &brokers, &findings, active.as_ref(), elapsed_ms);
    let exit = Exit::of(&report.problems);
    write!(out, "{}", CheckReport::new(exit, report).text(args.json, screen))?;
    Ok(exit)
}

/// Fails if the command has settings for none of a broker's listeners. That broker would otherwise be reported as one to replace.
fn check_protocols(places: &Places, summary: &Summary) -> Result<(), ToolError> {
    let usable: BTreeSet<String> = places.to_brokers().into_iter().map(|(protocol, _)| protocol).collect();
    let unusable = summary.brokers.iter().filter_map(|(broker_id, broker)| {
        let protocols: BTreeSet<String> = broker.endpoints.iter().map(|it| it.security_protocol.clone()).collect();
        let is_unusable = !protocols.is_empty() && protocols.is_disjoint(&usable);
        is_unusable.then(|| (*broker_id, Vec::from_iter(protocols).join(" and ")))
    });
    places.logins.check_protocols(unusable)
}

/// Reads the znodes, and queries the registered brokers. ACLs are read from the ZooKeeper that the brokers report, or, if none
/// answers, from the one in the `--from` file.
pub(super) async fn inspect(
    places: &Places,
    connect: &str,
) -> Result<(Summary, BTreeMap<BrokerId, AskedBroker>), ToolError> {
    let read = async |place: &Place| {
        for ensemble in [&place.tree].into_iter().chain(&place.acls) {
            tree::probe(ensemble).await?;
        }
        tree::read_summary_and_offsets(place, ZOOKEEPER_TIMEOUT).await
    };
    let mut place = Place::read(places.ensemble(connect)?, &places.keys, &jvm_options()).map_err(ToolError::new)?;
    let mut summary = read(&place).await.map_err(ToolError::new)?;
    let brokers = places.ask_brokers(&summary, &[]).await?;
    for (broker_id, broker) in &summary.brokers {
        let is_secured = broker.endpoints.iter().any(|endpoint| endpoint.security_protocol != "PLAINTEXT");
        if let AskedBroker { answer: Err(why), apache: None, .. } = &brokers[broker_id]
            && is_secured
        {
            eprintln!("WARN broker {broker_id}: {why}");
        }
    }
    let told = brokers.values().find_map(|asked| asked.answer.as_ref().ok()).map(|node| &node.files.acl_place);
    if let Some(told) = told.filter(|told| **told != place.acl_place()) {
        let acls = told.as_ref().map(|url| tree::acl_ensemble(&place.tree, url, &places.keys, &jvm_options()));
        place.acls = acls.transpose().map_err(ToolError::new)?;
        summary = read(&place).await.map_err(ToolError::new)?;
    }
    Ok((summary, brokers))
}

/// Returns the problems that only the nodes can find, with their own credentials. The quorum finds them in a preview of `start`.
async fn tried_by_nodes(places: &Places, active: &Active, findings: &Findings) -> Result<Vec<ProblemView>, ToolError> {
    let command = Command::Start { without_brokers: findings.without_brokers.clone() };
    let (_, mut problems) = command::ask_preview(&places.find_controllers()?, active, command, true).await?;
    let is_theirs = |code: codes::Code| {
        (codes::PASSWORDS_UNREADABLE..=codes::NODES_UNCHECKED).contains(&code)
            || [codes::APACHE_BROKER_UNFIT, codes::NOT_COMPARABLE, codes::NOT_AUTHORIZED].contains(&code)
    };
    problems.retain(|problem| codes::find(&problem.code).is_some_and(|row| is_theirs(row.code)));
    Ok(problems)
}

/// Finds the active controller, and waits briefly until its voters have registered. Without a migration (state `zk`), they never do.
pub(super) async fn settled(controllers: &Controllers) -> Result<Active, ToolError> {
    let mut active = controllers.find_active().await?;
    for _ in 0..LOOKS_MAX {
        let status = &active.status;
        let is_known = !status.controllers.is_empty() && status.unregistered_controllers.is_empty();
        if is_known || status.state == MigrationState::Zk {
            break;
        }
        tokio::time::sleep(LOOK_PAUSE).await;
        active = controllers.find_active().await?;
    }
    Ok(active)
}

async fn ask_quorum(connector: &SharedConnector, active: &Active) -> QuorumFindings {
    let mut findings = quorum_findings(&active.status, controllers::metadata_version(connector, &active.address).await);
    // A voter that is missing from the status has not registered for a migration, and so is not ready.
    for node_id in controllers::voters(connector, &active.address).await.unwrap_or_default().into_keys() {
        findings.controllers.entry(node_id).or_insert(false);
    }
    findings
}

/// Derives the findings about the quorum from the active controller's status.
fn quorum_findings(status: &MigrationStatus, metadata_version: Option<i16>) -> QuorumFindings {
    QuorumFindings {
        has_leader: true,
        zk_migration_state: match status.state {
            // A quorum that was started for a migration leaves this state with its first log entry.
            MigrationState::Zk => ZkMigrationState::None,
            MigrationState::Dual | MigrationState::RollingBack => ZkMigrationState::Migration,
            MigrationState::Final | MigrationState::Undoing => ZkMigrationState::PostMigration,
            _ => ZkMigrationState::PreMigration,
        },
        cluster_id: status.cluster_id.clone(),
        metadata_version,
        controllers: status.controllers.clone(),
        unregistered_controllers: status.unregistered_controllers.clone(),
        is_on_brokers: status.is_on_brokers,
    }
}

/// The findings if no active controller answered. Only the voters' IDs are known.
fn silent_quorum(places: &Places) -> QuorumFindings {
    let controllers = places.voters.keys().map(|node_id| (*node_id, false)).collect();
    QuorumFindings { has_leader: false, controllers, ..QuorumFindings::default() }
}

fn report(
    zookeeper: String,
    summary: &Summary,
    brokers: &BTreeMap<BrokerId, AskedBroker>,
    findings: &Findings,
    active: Option<&Active>,
    elapsed_ms: u64,
) -> Report {
    let found = readiness::check(findings);
    let mut problems: Vec<ProblemView> = found.iter().map(ProblemView::from).collect();
    // The quorum may know of problems that this command cannot see.
    for blocked in active.iter().flat_map(|active| &active.status.blocked) {
        let is_of_an_earlier_attempt = blocked.is(codes::CHANGED_SINCE_STAGING);
        if !is_of_an_earlier_attempt && problems.iter().all(|problem| problem.code != blocked.code) {
            problems.push(blocked.clone());
        }
    }
    problems.sort_by(|a, b| a.code.cmp(&b.code));
    let version = |asked: &AskedBroker| asked.answer.as_ref().ok().map(|node| node.kedge_version.clone());
    let is_quorum_checked = findings.quorum.is_some();
    let looked_at = codes::TABLE.iter().filter(|row| is_looked_at(row.code, is_quorum_checked));
    let passed = looked_at.filter(|row| problems.iter().all(|problem| !problem.is(row.code)));
    Report {
        cluster_id: findings.cluster_id.clone(),
        zookeeper,
        brokers: brokers.iter().map(|(broker_id, asked)| (*broker_id, version(asked))).collect(),
        apache_kafka_brokers: findings.apache_brokers.iter().map(|(id, it)| (*id, it.broker.release_name())).collect(),
        state: active.map(|active| active.status.state.clone()),
        is_quorum_checked,
        scanned: Scanned {
            znodes: summary.znodes,
            topics: summary.topics.len(),
            partitions: summary.partitions(),
            configs: summary.configs.values().map(BTreeMap::len).sum(),
            acls: summary.acls.len(),
            quotas: summary.quotas(),
            scram_credentials: summary.scram_credentials(),
            delegation_tokens: summary.delegation_tokens.len(),
            reassignments: summary.reassignments(),
            elapsed_ms,
        },
        checks_passed: passed.count(),
        problems,
    }
}

/// Whether preflight checks `code`: those below 500, except for missing migration settings, which `start` sends. The codes about the
/// quorum count only if it was checked, since it may not be running yet.
fn is_looked_at(code: codes::Code, is_quorum_checked: bool) -> bool {
    let of_controllers = [
        codes::CONTROLLER_ID_CLASH,
        codes::PASSWORDS_UNREADABLE,
        codes::SUPER_USERS_MISSING,
        codes::BROKERS_REFUSED,
        codes::CONNECTION_FAILS,
        codes::ZNODES_OPEN,
        codes::SETTINGS_DIFFER,
        codes::NODES_UNCHECKED,
    ];
    let is_about_the_quorum = of_controllers.contains(&code) || (300..400).contains(&code.0);
    code.0 < 500 && code != codes::BROKER_NOT_ARMED && (is_quorum_checked || !is_about_the_quorum)
}

fn screen(report: &Report) -> String {
    let scanned = &report.scanned;
    let mut by_version: BTreeMap<String, usize> = BTreeMap::new();
    for (broker_id, version) in &report.brokers {
        let apache = report.apache_kafka_brokers.get(broker_id).map(|release| format!("Apache Kafka {release}"));
        let version = version.clone().or(apache).unwrap_or_else(|| "not Kedge or unreachable".to_owned());
        *by_version.entry(version).or_default() += 1;
    }
    let versions: Vec<String> = by_version.iter().map(|(version, count)| format!("{version} ×{count}")).collect();
    let mut text = view::wrapped("cluster  ", &format!("{} · zookeeper {}", report.cluster_id, report.zookeeper));
    text.push_str(&view::wrapped("brokers  ", &format!("{} ({})", report.brokers.len(), versions.join(", "))));
    let counts = [
        (scanned.topics, "topics"),
        (scanned.partitions, "partitions"),
        (scanned.configs, "configs"),
        (scanned.acls, "ACLs"),
        (scanned.quotas, "quotas"),
        (scanned.scram_credentials, "SCRAM users"),
        (scanned.delegation_tokens, "tokens"),
        (scanned.reassignments, "reassignments"),
    ];
    let elapsed = view::span(i64::try_from(scanned.elapsed_ms).unwrap_or(i64::MAX));
    text.push_str(&view::wrapped("scanned  ", &format!("{} · in {elapsed}, read-only", view::counts(&counts))));
    let is_kraft = report.problems.iter().any(|problem| problem.is(codes::QUORUM_STATE_NONE));
    text.push_str(&match &report.state {
        Some(MigrationState::Zk) if is_kraft => {
            "quorum   reachable; it was created in KRaft mode and has no migration\n".to_owned()
        }
        Some(state) => format!("quorum   reachable; the migration state is {}\n", view::printable(state)),
        None if report.is_quorum_checked => "quorum   no active controller answers\n".to_owned(),
        None => "quorum   not checked; pass --bootstrap-controller once it is running\n".to_owned(),
    });
    text.push_str(&format!("\n  ok      {} checks\n", report.checks_passed));
    text.push_str(&view::problems(&report.problems));
    if !report.problems.is_empty() {
        text.push_str(view::EXPLAIN_HINT);
    }
    let exit_code = Exit::of(&report.problems);
    text.push_str(&format!("exit {exit_code}  (0 ready · 2 warnings only · 3 blocked · 4 could not check)\n"));
    text
}

#[cfg(test)]
pub(crate) mod tests {
    use kedge_inspect::sample::{kedge, summary};

    use super::*;
    use crate::migrate::tests::status;

    const STATE: &str = r#"{"controller_epoch":3,"leader":1,"version":1,"leader_epoch":4,"isr":[1,2]}"#;

    fn nodes() -> Vec<(&'static str, &'static str)> {
        vec![
            ("/brokers/ids/1", r#"{"version":5,"endpoints":["PLAINTEXT://a:1"]}"#),
            ("/brokers/ids/2", r#"{"version":5,"endpoints":["PLAINTEXT://a:2"]}"#),
            ("/brokers/topics/t", r#"{"partitions":{"0":[1,2]},"topic_id":"x"}"#),
            ("/brokers/topics/t/partitions/0/state", STATE),
            ("/cluster/id", r#"{"version":"1","id":"c"}"#),
            ("/config/topics/t", r#"{"config":{"retention.ms":"1"}}"#),
            ("/controller_epoch", "3"),
        ]
    }

    /// What `--json` prints, with a problem in it.
    pub(crate) fn document() -> serde_json::Value {
        let report = reported(&nodes(), &[1], Some(&active("d")));
        serde_json::to_value(CheckReport::new(Exit::of(&report.problems), report)).expect("string keys only")
    }

    fn shown(nodes: &[(&str, &str)], brokers: &[BrokerId], active: Option<&Active>) -> (u8, String) {
        let report = reported(nodes, brokers, active);
        (Exit::of(&report.problems).code(), screen(&report))
    }

    fn reported(nodes: &[(&str, &str)], brokers: &[BrokerId], active: Option<&Active>) -> Report {
        let summary = summary(nodes);
        let asked = |broker_id: &BrokerId| AskedBroker {
            connection: None,
            apache: None,
            answer: match brokers.contains(broker_id) {
                true => Ok(Box::new(kedge(*broker_id))),
                false => Err(kedge_migration::node_api::NoAnswer::new("a:2: the peer closed the connection")),
            },
        };
        let brokers = summary.brokers.keys().map(|broker_id| (*broker_id, asked(broker_id))).collect();
        let quorum = active.map(|active| quorum_findings(&active.status, Some(21)));
        let mut findings = tree::findings(&summary, &brokers::descriptions(&brokers), quorum);
        findings.will_send_settings = true;
        report("zk1:2181/kafka".to_owned(), &summary, &brokers, &findings, active, 6_100)
    }

    fn active(cluster_id: &str) -> Active {
        let mut status = status("prepared");
        status.cluster_id = cluster_id.to_owned();
        Active { address: "a:3".to_owned(), status }
    }

    #[test]
    fn a_cluster_that_is_ready() {
        let (exit_code, text) = shown(&nodes(), &[1, 2], Some(&active("c")));
        assert_eq!(exit_code, 0);
        insta::assert_snapshot!("preflight_ready", text);
        let (exit_code, text) = shown(&nodes(), &[1, 2], None);
        assert!(exit_code == 0 && text.contains("not checked"), "{text}");
    }

    #[test]
    fn everything_that_is_wrong_is_listed_at_once() {
        let mut nodes = nodes();
        nodes.extend([
            ("/brokers/topics/dead", r#"{"partitions":{"0":[1,7]},"topic_id":"y"}"#),
            (
                "/brokers/topics/dead/partitions/0/state",
                r#"{"controller_epoch":9,"leader":1,"leader_epoch":0,"isr":[1]}"#,
            ),
            ("/config/topics/u", r#"{"config":{"a":1}}"#),
            (
                "/kafka-acl/Topic/t",
                r#"{"version":1,"acls":[{"principal":"User:a","host":"*","operation":"Read","permissionType":"Allow"}]}"#,
            ),
            ("/migration", ""),
        ]);
        let (exit_code, text) = shown(&nodes, &[1], Some(&active("d")));
        assert_eq!(exit_code, 3);
        assert!(text.lines().all(|line| line.chars().count() <= view::WIDTH), "{text}");
        insta::assert_snapshot!("preflight_blocked", text);
    }

    #[test]
    fn a_quorum_created_in_kraft_mode_blocks() {
        let mut active = active("c");
        (active.status.state, active.status.is_created_in_kraft) = (MigrationState::Zk, true);
        let (exit_code, text) = shown(&nodes(), &[1, 2], Some(&active));
        assert!(exit_code == 3 && text.contains("KM301") && text.contains("has no migration"), "{text}");
        assert_eq!(text.matches("kedge explain").count(), 1, "{text}");
    }

    #[test]
    fn a_warning_alone_does_not_block() {
        let mut nodes = nodes();
        let stamped = r#"{"controller_epoch":9,"leader":1,"version":1,"leader_epoch":4,"isr":[1,2]}"#;
        nodes.iter_mut().filter(|(path, _)| path.ends_with("/state")).for_each(|(_, data)| *data = stamped);
        let (exit_code, text) = shown(&nodes, &[1, 2], None);
        assert!(exit_code == 2 && text.contains("KM105"), "{text}");
    }

    #[test]
    fn what_the_quorum_alone_knows_is_listed_too() {
        let mut active = active("c");
        active.status.blocked = vec![ProblemView::new(codes::Code(502), ["x".to_owned()])];
        assert_eq!(shown(&nodes(), &[1, 2], Some(&active)).0, 3);
    }
}
