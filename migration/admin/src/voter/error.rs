//! Why it is not known what a voter runs. Pure.

use kedge_metadata_state::BrokerId;
use kedge_migration::node_api::ProblemView;

#[derive(Clone, Debug, thiserror::Error)]
pub enum IdentifyError {
    #[error("its address is unknown")]
    NoAddress,
    /// The connection has failed or timed out, or Apache Kafka has answered with an error.
    #[error("{0}")]
    NoAnswer(String),
    #[error("{}", list_problems(.0))]
    Refused(Vec<ProblemView>),
    #[error("{0} is not a controller")]
    NotAController(String),
    #[error("{address} is node {node_id}")]
    OtherNode { address: String, node_id: BrokerId },
}

fn list_problems(problems: &[ProblemView]) -> String {
    let reasons = problems.iter().map(|problem| format!("{} {}", problem.code, problem.places.join(", ")));
    reasons.collect::<Vec<_>>().join("; ")
}
