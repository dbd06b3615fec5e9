//! A client for the node API (`kedge_migration::node_api`). A test makes thousands of calls, so it cannot start `kedge` for each. The
//! client is written from the API's description and does not use its types: this crate depends on no Kedge code except the codec.

use std::time::Duration;

use serde_json::{Value, json};

use super::wire;

/// The private API key, which ApiVersions lists only to Kedge's own nodes and tools.
const NODE_API: i16 = 32_001;
/// For requests that are answered from memory.
pub const ASK_TIMEOUT: Duration = Duration::from_secs(2);
/// Long enough to commit a command, or for a verification with five attempts.
pub const ORDER_TIMEOUT: Duration = Duration::from_secs(30);

/// Sends a request to one node. The error has the node's address and the cause.
pub fn call(address: &str, request: &Value, timeout: Duration) -> Result<Value, String> {
    exchange(address, request, timeout).map_err(|error| format!("{address}: {error}"))
}

fn exchange(address: &str, request: &Value, timeout: Duration) -> std::io::Result<Value> {
    // Request header v1: api key, api version, correlation id, client id.
    let (correlation_id, client_id) = (7_i32, b"test");
    let mut frame = Vec::new();
    frame.extend(NODE_API.to_be_bytes());
    frame.extend(0_i16.to_be_bytes());
    frame.extend(correlation_id.to_be_bytes());
    frame.extend((client_id.len() as i16).to_be_bytes());
    frame.extend(client_id);
    frame.extend(serde_json::to_vec(request)?);
    let answer = wire::exchange(address, &frame, timeout)?;
    let body = answer.get(4..).ok_or_else(|| std::io::Error::other("an answer without correlation id"))?;
    Ok(serde_json::from_slice(body)?)
}

/// The active controller's address and migration status. If several report that they are active, the highest leader epoch wins.
pub fn active_status(controllers: &[String]) -> Result<(String, Value), String> {
    let answers = controllers.iter().map(|address| (address, call(address, &json!("status"), ASK_TIMEOUT)));
    let (mut active, mut silent) = (Vec::new(), Vec::new());
    for (address, answer) in answers {
        match answer {
            Ok(answer) if answer["status"]["is_active"] == true => {
                active.push((address.clone(), answer["status"].clone()))
            }
            Ok(_) => {}
            Err(error) => silent.push(error),
        }
    }
    active
        .into_iter()
        .max_by_key(|(_, status)| status["kraft_epoch"].as_i64())
        .ok_or_else(|| format!("no controller is active; without an answer: {silent:?}"))
}

/// `Describe` of one node.
pub fn describe(address: &str) -> Result<Value, String> {
    let answer = call(address, &json!("describe"), ASK_TIMEOUT)?;
    answer.get("described").cloned().ok_or_else(|| format!("{address} answered {answer}"))
}

/// Sends a migration command to one controller, and returns the text of its response.
pub fn order(address: &str, cluster_id: &str, order: &str) -> Result<String, Refusal> {
    let request = json!({ "order": { "cluster_id": cluster_id, "execute": true, "order": { "order": order } } });
    let answer = call(address, &request, ORDER_TIMEOUT).map_err(Refusal::NoAnswer)?;
    match answer["done"]["text"].as_str() {
        Some(text) => Ok(text.to_owned()),
        None => Err(Refusal::Refused(answer.to_string())),
    }
}

/// Why a command was not answered with "done".
#[derive(Clone, Debug)]
pub enum Refusal {
    /// The controller refused it.
    Refused(String),
    /// There was no response, so the command may have been accepted.
    NoAnswer(String),
}

/// The second reader's verdict (`equal`, `different`, `not-comparable`) and its proof.
pub fn verify(address: &str) -> Result<(String, Value), String> {
    let answer = call(address, &json!("verify"), ORDER_TIMEOUT)?;
    let proof = &answer["verified"]["proof"];
    match proof["verdict"].as_str() {
        Some(verdict) => Ok((verdict.to_owned(), proof.clone())),
        None => Err(answer.to_string()),
    }
}
