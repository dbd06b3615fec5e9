//! Asks each registered broker for its identity and version, and sends the brokers the migration settings ("arms" them).

use std::{collections::BTreeMap, time::Duration};

use kedge_metadata_state::BrokerId;
use kedge_migration::{
    apache_brokers::ApacheFindings,
    decide::BrokerKind,
    node_api::{ARMED_ALREADY, ArmCommand, NoAnswer, NodeDescription, NodeReply, NodeRequest, ProblemView},
    runtime::ports::Silence,
};
use kedge_net::{
    connector::SharedConnector,
    node_api::{KEDGE_VERSION, NodeCallError, call},
};
use kedge_tree_reader::{BrokerSummary, Summary};
use tokio::task::JoinSet;

use crate::apache;

/// One question to a broker.
const ASK_TIMEOUT: Duration = Duration::from_secs(5);
/// Arming: the broker writes a file and registers with the quorum.
const ARM_TIMEOUT: Duration = Duration::from_secs(30);

/// A registered broker, as it answered.
#[derive(Clone, Debug)]
pub struct AskedBroker {
    /// How and where it answered.
    pub way: Option<(SharedConnector, String)>,
    /// What it said, or why it could not be asked.
    pub answer: Result<Box<NodeDescription>, NoAnswer>,
    /// What is known of it, if it answered as Apache Kafka.
    pub apache: Option<ApacheFindings>,
}

impl AskedBroker {
    /// It is a Kedge of this version.
    pub fn is_ours(&self) -> bool {
        self.answer.as_ref().is_ok_and(|node| node.kedge_version == KEDGE_VERSION)
    }

    /// It is Apache Kafka in migration mode, which has the migration settings from its properties file.
    pub fn is_migrating_apache(&self) -> bool {
        self.apache.as_ref().is_some_and(|found| found.broker.kind == BrokerKind::ApacheMigration)
    }
}

/// How a tool can log in, by security protocol, the one that it prefers first.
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

/// By the first protocol that it has listeners for, at one after the other: they may know different users.
async fn ask_broker(connectors: &Connectors, broker_id: BrokerId, broker: &BrokerSummary) -> AskedBroker {
    let mut silences = Vec::new();
    for (protocol, connector) in connectors {
        for endpoint in broker.endpoints.iter().filter(|endpoint| endpoint.security_protocol == *protocol) {
            let address = endpoint.address();
            match describe(connector, broker_id, &address, ASK_TIMEOUT).await {
                Ok(node) => {
                    return AskedBroker { way: Some((connector.clone(), address)), answer: Ok(node), apache: None };
                }
                Err(Silence { why, apache: Some(broker), .. }) => {
                    let found = apache::inspect(connector, broker_id, &address, broker).await;
                    return AskedBroker { way: None, answer: Err(NoAnswer(why)), apache: Some(found) };
                }
                Err(silence) => silences.push(silence.why),
            }
        }
        if !silences.is_empty() {
            return AskedBroker { way: None, answer: Err(NoAnswer(silences.join("; "))), apache: None };
        }
    }
    AskedBroker {
        way: None,
        answer: Err(NoAnswer::new(
            "the broker has no listener whose security protocol is configured in --command-config",
        )),
        apache: None,
    }
}

/// What [`crate::tree::findings`] wants to know of them.
pub fn descriptions(brokers: &BTreeMap<BrokerId, AskedBroker>) -> BTreeMap<BrokerId, Option<NodeDescription>> {
    let described = |asked: &AskedBroker| asked.answer.as_ref().ok().map(|node| (**node).clone());
    brokers.iter().map(|(broker_id, asked)| (*broker_id, described(asked))).collect()
}

/// Those of them that answered as Apache Kafka.
pub fn apache_findings(brokers: &BTreeMap<BrokerId, AskedBroker>) -> BTreeMap<BrokerId, ApacheFindings> {
    brokers.iter().filter_map(|(broker_id, asked)| Some((*broker_id, asked.apache.clone()?))).collect()
}

/// A plain listener if there is one: it is the only kind that can be spoken to without keys.
pub(crate) fn address_of(broker: &BrokerSummary) -> Option<String> {
    let plain = broker.endpoints.iter().find(|endpoint| endpoint.security_protocol == "PLAINTEXT");
    plain.or_else(|| broker.endpoints.first()).map(|endpoint| endpoint.address())
}

/// Asks the node at `address` who it is; another one than `broker_id` is as good as none.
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
pub enum ArmError {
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

/// Arms every broker, one after the other, and answers with those that were not armed for this quorum yet.
///
/// # Errors
/// What every broker that refused, or could not be asked, said; the others are armed.
pub async fn arm_brokers(
    brokers: &BTreeMap<BrokerId, AskedBroker>,
    command: &ArmCommand,
) -> Result<Vec<BrokerId>, Vec<ArmError>> {
    let (mut armed, mut problems) = (Vec::new(), Vec::new());
    for (broker_id, asked) in brokers {
        let Some((connector, address)) = &asked.way else { continue };
        match call(connector, address, &NodeRequest::Arm(command.clone()), ARM_TIMEOUT).await {
            Ok(NodeReply::Done { text }) if text == ARMED_ALREADY => {}
            Ok(NodeReply::Done { .. }) => armed.push(*broker_id),
            Ok(NodeReply::Refused { problems: why }) => {
                let why: Vec<String> = why.iter().map(refusal).collect();
                problems.push(ArmError::Refused(*broker_id, why.join("; ")));
            }
            Ok(_) => problems.push(ArmError::UnexpectedResponse(*broker_id, address.clone())),
            Err(error) => problems.push(ArmError::Call(*broker_id, error)),
        }
    }
    if problems.is_empty() { Ok(armed) } else { Err(problems) }
}

fn refusal(problem: &ProblemView) -> String {
    format!("{} {} ({})", problem.code, problem.title, problem.places.join(", "))
}
