//! `kedge broker-api-versions`: Kafka 3.9's `kafka-broker-api-versions.sh`. Most who call it want its exit code: is there a broker?
//!
//! Unlike there, brokers stand in the order of their ids.

use std::{collections::BTreeMap, io::Write, time::Duration};

use clap::Args;
use kedge_client::peer::Peer;
use kedge_protocol::{ApiInfo, ApiKey, api::API_INFO};

use super::{Connection, ToolError, block_on};

const TOOL: &str = "broker-api-versions";
const CLIENT_ID: &str = "kedge-broker-api-versions";
/// How long Apache's tool waits for one answer.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Arguments of `kedge broker-api-versions`.
#[derive(Debug, Args)]
#[command(arg_required_else_help = true)]
pub struct BrokerApiVersionsArgs {
    #[command(flatten)]
    connection: Connection,
}

/// Asks every broker, and prints the versions that each speaks.
pub fn run(args: &BrokerApiVersionsArgs, out: &mut impl Write) -> Result<(), ToolError> {
    let mut client = args.connection.required_client(TOOL)?.with_timeout(TIMEOUT);
    let text = block_on(async {
        let mut brokers = client.metadata(Some(&[])).await?.brokers;
        brokers.sort_by_key(|broker| broker.node_id);
        let mut text = String::new();
        for broker in brokers {
            let rack = broker.rack.as_deref().unwrap_or("null");
            text.push_str(&format!("{}:{} (id: {} rack: {rack}) -> ", broker.host, broker.port, broker.node_id));
            text.push_str(
                &match Peer::connect(&client.connector, &client.brokers()[&broker.node_id], CLIENT_ID).await {
                    Ok(peer) => described(peer.served()),
                    Err(error) => format!("ERROR: {error}\n"),
                },
            );
        }
        Ok(text)
    })?;
    Ok(out.write_all(text.as_bytes())?)
}

/// A line for each API that the broker serves or that we know, in Java's words.
fn described(served: impl Iterator<Item = (i16, (i16, i16))>) -> String {
    let of_brokers = API_INFO.iter().filter(|api| api.zk_broker || api.broker);
    let known = of_brokers.map(|api| (api.key.0, api.name));
    let mut lines: BTreeMap<i16, String> =
        known.map(|(key, name)| (key, format!("{name}({key}): UNSUPPORTED"))).collect();
    for (key, (lowest, highest)) in served {
        let ours =
            ApiKey(key).info().map(|&ApiInfo { name, min_version, max_version, .. }| (name, min_version, max_version));
        let range = if lowest == highest { lowest.to_string() } else { format!("{lowest} to {highest}") };
        let line = match ours {
            None => format!("UNKNOWN({key}): {range}"),
            Some((name, _, ours)) if ours < lowest => format!("{name}({key}): {range} [unusable: node too new]"),
            Some((name, ours, _)) if highest < ours => format!("{name}({key}): {range} [unusable: node too old]"),
            Some((name, _, ours)) => format!("{name}({key}): {range} [usable: {}]", ours.min(highest)),
        };
        lines.insert(key, line);
    }
    format!("(\n\t{}\n)\n", lines.into_values().collect::<Vec<_>>().join(",\n\t"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_api_has_its_line() {
        let text = described([(0, (3, 99)), (1, (0, 5)), (3, (90, 91)), (18, (0, 0)), (500, (1, 2))].into_iter());
        for line in [
            "(\n\tProduce(0): 3 to 99 [usable: 13],\n\tFetch(1): 0 to 5 [usable: 5],\n\tListOffsets(2): UNSUPPORTED,\n",
            "\tMetadata(3): 90 to 91 [unusable: node too new],\n",
            "\tApiVersions(18): 0 [usable: 0],\n",
            "\tShareGroupHeartbeat(76): UNSUPPORTED,\n",
            "\tUNKNOWN(500): 1 to 2\n)\n",
        ] {
            assert!(text.contains(line), "{line}{text}");
        }
        assert!(!text.contains("Vote("), "a controller's: {text}");
    }
}
