//! Asks each registered broker for its identity and version, and sends the brokers the migration settings.

use std::{collections::BTreeMap, time::Duration};

use kedge_metadata_state::BrokerId;
use kedge_migration::{
    apache_brokers::ApacheFindings,
    decide::BrokerKind,
    node_api::{ARMED_ALREADY, NoAnswer, NodeDescription, NodeReply, NodeRequest, ProblemView, SettingsCommand},
    runtime::ports::Silence,
};
use kedge_net::{
    connector::SharedConnector,
    node_api::{KEDGE_VERSION, NodeCallError, call},
};
use kedge_tree_reader::{BrokerSummary, Summary};
use tokio::task::JoinSet;

use crate::apache;

/// The timeout of one request to a broker.
const ASK_TIMEOUT: Duration = Duration::from_secs(5);
/// The timeout for sending the migration settings. The broker writes a file and registers with the quorum.
const SEND_SETTINGS_TIMEOUT: Duration = Duration::from_secs(30);

/// A registered broker, as it answered.
#[derive(Clone, Debug)]
pub struct AskedBroker {
    /// How and where it answered.
    pub connection: Option<(SharedConnector, String)>,
    /// What it said, or why it could not be asked.
    pub answer: Result<Box<NodeDescription>, NoAnswer>,
    /// What is known of it, if it answered as Apache Kafka.
    pub apache: Option<ApacheFindings>,
}

impl AskedBroker {
    /// Whether it runs this version of Kedge.
    pub fn is_ours(&self) -> bool {
        self.answer.as_ref().is_ok_and(|node| node.kedge_version == KEDGE_VERSION)
    }

    /// It is Apache Kafka in migration mode, which has the migration settings from its properties file.
    pub fn is_migrating_apache(&self) -> bool {
        self.apache.as_ref().is_some_and(|found| found.broker.kind == BrokerKind::ApacheMigration)
    }
}

/// A tool's connectors by security protocol, the preferred one first.
pub type Connectors = Vec<(String, SharedConnector)>;

/// Asks every registered broker who it is, all at once.
pub async fn ask_brokers(connectors: &Connectors, summary: &Summary) -> BTreeMap<BrokerId, AskedBroker> {
    let mut asked = JoinSet::new();
    for (broker_id, broker) in summary.brokers.clone() {
        let connectors = connectors.clone();
        asked.spawn(async move { (broker_id, ask_broker(&connectors, broker_id, &broker).await) });
    }
    asked.join_all().await.into_iter().collect()
}

/// Uses the first protocol for which the broker has listeners. It tries each of them, because they may know different
/// users.
async fn ask_broker(connectors: &Connectors, broker_id: BrokerId, broker: &BrokerSummary) -> AskedBroker {
    let mut silences = Vec::new();
    for (protocol, connector) in connectors {
        for endpoint in broker.endpoints.iter().filter(|endpoint| endpoint.security_protocol == *protocol) {
            let address = endpoint.address();
            match describe(connector, broker_id, &address, ASK_TIMEOUT).await {
                Ok(node) => {
                    return AskedBroker {
                        connection: Some((connector.clone(), address)),
                        answer: Ok(node),
                        apache: None,
                    };
                }
                Err(Silence { why, apache: Some(broker), .. }) => {
                    let found = apache::inspect(connector, broker_id, &address, broker).await;
                    return AskedBroker { connection: None, answer: Err(NoAnswer(why)), apache: Some(found) };
                }
                Err(silence) => silences.push(silence.why),
            }
        }
        if !silences.is_empty() {
            return AskedBroker { connection: None, answer: Err(NoAnswer(silences.join("; "))), apache: None };
        }
    }
    AskedBroker {
        connection: None,
        answer: Err(NoAnswer::new(
            "the broker has no listener whose security protocol is configured in --command-config",
        )),
        apache: None,
    }
}

/// Their descriptions, for [`crate::tree::findings`].
pub fn descriptions(brokers: &BTreeMap<BrokerId, AskedBroker>) -> BTreeMap<BrokerId, Option<NodeDescription>> {
    let described = |asked: &AskedBroker| asked.answer.as_ref().ok().map(|node| (**node).clone());
    brokers.iter().map(|(broker_id, asked)| (*broker_id, described(asked))).collect()
}

/// Those of them that answered as Apache Kafka.
pub fn apache_findings(brokers: &BTreeMap<BrokerId, AskedBroker>) -> BTreeMap<BrokerId, ApacheFindings> {
    brokers.iter().filter_map(|(broker_id, asked)| Some((*broker_id, asked.apache.clone()?))).collect()
}

/// Prefers a plaintext listener, because only that needs no keys.
pub(crate) fn address_of(broker: &BrokerSummary) -> Option<String> {
    let plain = broker.endpoints.iter().find(|endpoint| endpoint.security_protocol == "PLAINTEXT");
    plain.or_else(|| broker.endpoints.first()).map(|endpoint| endpoint.address())
}

/// Asks the node at `address` who it is. An answer from another node than `broker_id` is an error.
pub async fn describe(
    connector: &SharedConnector,
    broker_id: BrokerId,
    address: &str,
    timeout: Duration,
) -> Result<Box<NodeDescription>, Silence> {
    let silence = |why, is_foreign| Err(Silence { why, is_foreign, apache: None });
    match call(connector, address, &NodeRequest::Describe, timeout).await {
        // The address of a broker that is gone may be another's by now.
        Ok(NodeReply::Described(node)) if node.node_id != broker_id => {
            silence(format!("{address} is node {}, not {broker_id}", node.node_id), false)
        }
        Ok(NodeReply::Described(node)) => Ok(node),
        Ok(NodeReply::Refused { problems }) => {
            silence(format!("{address}: {}", problems.iter().map(refusal).collect::<Vec<_>>().join("; ")), false)
        }
        Ok(_) => silence(format!("{address} did not identify itself as a Kedge node"), true),
        Err(error) => {
            let apache = match &error {
                NodeCallError::Foreign { served: Some(served), .. } => apache::identify(served),
                _ => None,
            };
            Err(Silence { why: error.to_string(), is_foreign: error.is_foreign(), apache })
        }
    }
}

/// Why a broker did not get the migration settings.
#[derive(Debug, thiserror::Error)]
pub enum SendSettingsError {
    /// It has refused them, for these reasons.
    #[error("broker {0} rejected the migration settings: {1}")]
    Refused(BrokerId, String),
    /// The broker at this address has answered something else.
    #[error("broker {0} at {1} sent an unexpected response to the migration settings")]
    UnexpectedResponse(BrokerId, String),
    /// It could not be asked.
    #[error("broker {0}: {1}")]
    Call(BrokerId, kedge_net::node_api::NodeCallError),
}

/// Sends the migration settings to one broker after the other. Returns the brokers that did not have them for this
/// quorum yet.
///
/// # Errors
/// The reason of each broker that refused or could not be asked. The others have the settings.
pub async fn send_settings(
    brokers: &BTreeMap<BrokerId, AskedBroker>,
    command: &SettingsCommand,
) -> Result<Vec<BrokerId>, Vec<SendSettingsError>> {
    let (mut armed, mut problems) = (Vec::new(), Vec::new());
    for (broker_id, asked) in brokers {
        let Some((connector, address)) = &asked.connection else { continue };
        match call(connector, address, &NodeRequest::Arm(command.clone()), SEND_SETTINGS_TIMEOUT).await {
            Ok(NodeReply::Done { text }) if text == ARMED_ALREADY => {}
            Ok(NodeReply::Done { .. }) => armed.push(*broker_id),
            Ok(NodeReply::Refused { problems: why }) => {
                let why: Vec<String> = why.iter().map(refusal).collect();
                problems.push(SendSettingsError::Refused(*broker_id, why.join("; ")));
            }
            Ok(_) => problems.push(SendSettingsError::UnexpectedResponse(*broker_id, address.clone())),
            Err(error) => problems.push(SendSettingsError::Call(*broker_id, error)),
        }
    }
    if problems.is_empty() { Ok(armed) } else { Err(problems) }
}

fn refusal(problem: &ProblemView) -> String {
    format!("{} {} ({})", problem.code, problem.title, problem.places.join(", "))
}
