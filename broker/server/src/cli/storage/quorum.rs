//! The flags of `kedge storage format` that choose the voters of a dynamic quorum (KIP-853).

use clap::Args;
use kedge_config::{KafkaConfig, host_and_port};
use kedge_metadata_state::{
    MetadataVersion, Uuid,
    voters::{Voter, VoterEndpoint, VoterSet},
};
use kedge_node::quorum::voters::own_endpoint;
use kedge_tools::ToolError;

/// Kafka reserves the directory IDs below this one.
const FIRST_DIRECTORY_ID: Uuid = Uuid::from_u128(100);

/// A controller without `controller.quorum.voters` needs one of these.
#[derive(Debug, Default, Args)]
#[group(multiple = false)]
pub(super) struct QuorumArgs {
    /// Makes this controller the only voter of a new dynamic quorum.
    #[arg(short, long)]
    pub(super) standalone: bool,
    /// The voters of a new dynamic quorum: ID@HOST:PORT:DIRECTORY_ID entries, separated by commas. Use the same list
    /// on all of them.
    #[arg(short = 'I', long, value_name = "CONTROLLERS")]
    initial_controllers: Option<String>,
    /// Formats a node that joins an existing dynamic quorum.
    #[arg(short = 'N', long)]
    no_initial_controllers: bool,
}

impl QuorumArgs {
    /// The voters that this node forms a quorum with, if it forms a dynamic one. `kraft_version` is that of `--feature`.
    pub(super) fn initial_voters(
        &self,
        config: &KafkaConfig,
        metadata_version: MetadataVersion,
        kraft_version: Option<i16>,
        new_directory_id: Uuid,
    ) -> Result<Option<VoterSet>, ToolError> {
        let forms_quorum = self.standalone || self.initial_controllers.is_some();
        let is_static = !config.controller_quorum_voters.is_empty();
        let refuse = |why: &str| Err(ToolError::new(why));
        // `format` refuses a file without process.roles, with Kafka's text.
        if !config.is_kraft() {
            return Ok(None);
        }
        if is_static && (forms_quorum || kraft_version == Some(1)) {
            return refuse(
                "controller.quorum.voters defines a static quorum. To format a dynamic one, replace it with \
                 controller.quorum.bootstrap.servers.",
            );
        }
        if !forms_quorum {
            return match config.process_roles.controller && !is_static && !self.no_initial_controllers {
                true => refuse(
                    "Because controller.quorum.voters is not set on this controller, you must specify one of the \
                     following: --standalone, --initial-controllers, or --no-initial-controllers.",
                ),
                false => Ok(None),
            };
        }
        let Some(endpoint) = own_endpoint(config) else {
            return refuse(
                "--standalone and --initial-controllers are only for nodes whose process.roles has controller.",
            );
        };
        if kraft_version == Some(0) || !metadata_version.is_dynamic_quorum_supported() {
            return refuse("--standalone and --initial-controllers require kraft.version 1 and release 3.9.");
        }
        let voters = match &self.initial_controllers {
            Some(text) => parse(text, &endpoint.listener_name)?,
            None => VoterSet::from_iter([Voter { id: config.node_id, directory_id: new_directory_id, endpoint }]),
        };
        if voters.get(config.node_id).is_none() {
            return refuse(&format!(
                "--initial-controllers does not list node.id {}. Format a controller that joins later with \
                 --no-initial-controllers.",
                config.node_id
            ));
        }
        Ok(Some(voters))
    }
}

fn parse(text: &str, listener_name: &str) -> Result<VoterSet, ToolError> {
    let mut voters: Vec<Voter> = Vec::new();
    for entry in text.split(',').map(str::trim).filter(|entry| !entry.is_empty()) {
        let invalid = |why: &str| ToolError(format!("--initial-controllers: {entry:?} {why}"));
        let voter = parse_voter(entry, listener_name).ok_or_else(|| invalid("is not ID@HOST:PORT:DIRECTORY_ID"))?;
        if voter.directory_id < FIRST_DIRECTORY_ID {
            return Err(invalid("has a reserved directory ID; create one with random-uuid"));
        }
        if voters.iter().any(|other| other.id == voter.id) {
            return Err(invalid("repeats a node ID"));
        }
        voters.push(voter);
    }
    Ok(voters.into_iter().collect())
}

fn parse_voter(entry: &str, listener_name: &str) -> Option<Voter> {
    let (id, rest) = entry.split_once('@')?;
    let (address, directory_id) = rest.rsplit_once(':')?;
    let (host, port) = host_and_port(address).filter(|(host, port)| !host.is_empty() && *port != 0)?;
    Some(Voter {
        id: id.parse().ok().filter(|id| *id >= 0)?,
        directory_id: directory_id.parse().ok()?,
        endpoint: VoterEndpoint { listener_name: listener_name.to_owned(), host, port },
    })
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use kedge_config::Properties;

    use super::*;

    const ID: &str = "JEXY6aqzQY-32P5TStzaFg";
    const DYNAMIC: &str = "controller.quorum.bootstrap.servers=a:9093";
    const STATIC: &str = "controller.quorum.voters=1@a:9093";

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        quorum: QuorumArgs,
    }

    /// The addresses of the initial voters, or the refusal.
    fn outcome(quorum_key: &str, flags: &str) -> String {
        let file = format!(
            "process.roles=controller\nnode.id=1\nlisteners=C://:9093\nadvertised.listeners=C://a:9093\n\
             controller.listener.names=C\n{quorum_key}"
        );
        let (config, _) = KafkaConfig::from_properties(&Properties::from_bytes(file.as_bytes()).unwrap(), &[]).unwrap();
        let line = Line::parse_from(std::iter::once("format").chain(flags.split_whitespace()));
        match line.quorum.initial_voters(&config, MetadataVersion::LATEST, None, ID.parse().unwrap()) {
            Ok(voters) => format!("{:?}", voters.map(|voters| voters.addresses())),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn a_controller_without_static_voters_must_say_how_it_gets_a_quorum() {
        for (quorum_key, flags, expected) in [
            (STATIC, "", "None"),
            (STATIC, "-N", "None"),
            (STATIC, "--standalone", "defines a static quorum"),
            (DYNAMIC, "", "you must specify one of"),
            (DYNAMIC, "-N", "None"),
            (DYNAMIC, "--standalone", r#"Some({1: "a:9093"})"#),
            (DYNAMIC, &format!("-I 1@x:1:{ID},2@[::1]:2:{ID}"), r#"Some({1: "x:1", 2: "[::1]:2"})"#),
            (DYNAMIC, &format!("-I 2@x:1:{ID}"), "does not list node.id 1"),
            (DYNAMIC, &format!("-I 1@x:1:{ID},1@y:1:{ID}"), "repeats a node ID"),
            (DYNAMIC, "-I 1@x:1", "is not ID@HOST:PORT:DIRECTORY_ID"),
            (DYNAMIC, "-I 1@x:1:AAAAAAAAAAAAAAAAAAAAAA", "reserved"),
        ] {
            let outcome = outcome(quorum_key, flags);
            assert!(outcome.contains(expected), "{flags}: {outcome}");
        }
    }
}
