//! `add-controller` and `remove-controller` (KIP-853).

use std::{io::Write, path::Path, time::Duration};

use clap::Args;
use kedge_client::{admin::ANY_VERSION, servers};
use kedge_config::KafkaConfig;
use kedge_log::{MetaProperties, OsFileSystem};
use kedge_net::connector::SharedConnector;
use kedge_protocol::{
    Request, Uuid,
    messages::{AddRaftVoterRequest, RemoveRaftVoterRequest, add_raft_voter_request::Listener},
};

use super::{check, find_leader};
use crate::{ToolError, in_file, read_properties};

/// The default `request.timeout.ms` of Kafka's tool.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Debug, Args)]
pub struct AddArgs {
    /// Prints what would be added, without contacting the cluster.
    #[arg(long)]
    dry_run: bool,
}

#[derive(Debug, Args)]
pub struct RemoveArgs {
    /// The controller's node ID.
    #[arg(short = 'i', long, value_name = "ID", value_parser = clap::value_parser!(i32).range(0..))]
    controller_id: i32,
    /// The controller's directory ID, as describe shows it.
    #[arg(short = 'd', long, value_name = "UUID", allow_hyphen_values = true)]
    controller_directory_id: Uuid,
    /// Prints what would be removed, without contacting the cluster.
    #[arg(long)]
    dry_run: bool,
}

/// How the tool reaches the cluster.
pub(super) struct Cluster<'a> {
    pub(super) connector: &'a SharedConnector,
    pub(super) addresses: &'a [String],
    pub(super) endpoint_type: i8,
}

impl Cluster<'_> {
    /// Sends the request once, because one without a response may have been carried out.
    async fn send<R: Request>(&self, request: R) -> Result<R::Response, ToolError> {
        let (_, mut node) = find_leader(self.connector, self.addresses, self.endpoint_type).await?;
        Ok(node.call(ANY_VERSION, |_| request, CHANGE_TIMEOUT).await?)
    }
}

/// Reads the new controller's identity from its properties file and its metadata log directory.
fn add_request(file: &Path) -> Result<AddRaftVoterRequest, ToolError> {
    let properties = read_properties(file)?;
    if properties.get("process.roles").is_none_or(|roles| roles.trim().is_empty()) {
        return Err(in_file(file)(
            "process.roles is not set. For add-controller, --command-config must be the properties file of the \
             controller that you are adding. Add any client settings to a copy of that file, or pass them with \
             --bootstrap-controller and --controller-config.",
        ));
    }
    let (config, _) = KafkaConfig::from_properties(&properties, &[]).map_err(in_file(file))?;
    let Some(listener) = config.advertised_controller_listener else {
        return Err(in_file(file)("process.roles does not contain controller"));
    };
    if listener.host.is_empty() {
        return Err(in_file(file)(format!("{} has no host; list it in advertised.listeners with one", listener.name)));
    }
    let dir = &config.metadata_log_dir;
    let stored = MetaProperties::read(&OsFileSystem, dir).map_err(ToolError::new)?;
    let Some(MetaProperties { cluster_id, directory_id: Some(voter_directory_id), .. }) = stored else {
        return Err(in_file(dir)(
            "there is no meta.properties with a directory.id; run this command on the new controller",
        ));
    };
    Ok(AddRaftVoterRequest {
        ack_when_committed: true,
        cluster_id,
        timeout_ms: CHANGE_TIMEOUT.as_millis() as i32,
        voter_id: config.node_id,
        voter_directory_id,
        listeners: vec![Listener { name: listener.name, host: listener.host, port: listener.port }],
    })
}

pub(super) async fn add(
    cluster: &Cluster<'_>,
    args: &AddArgs,
    file: Option<&Path>,
    out: &mut impl Write,
) -> Result<(), ToolError> {
    let missing = "You must supply the configuration file of the controller you are adding when using add-controller.";
    let request = add_request(file.ok_or_else(|| ToolError::new(missing))?)?;
    let Listener { name, host, port } = &request.listeners[0];
    let added = format!(
        "controller {} with directory id {} and endpoints: {name}://{}",
        request.voter_id,
        request.voter_directory_id,
        servers::address(host, port)
    );
    if args.dry_run {
        return Ok(writeln!(out, "DRY RUN of adding {added}")?);
    }
    let response = cluster.send(request).await?;
    check(response.error_code, response.error_message)?;
    Ok(writeln!(out, "Added {added}")?)
}

pub(super) async fn remove(cluster: &Cluster<'_>, args: &RemoveArgs, out: &mut impl Write) -> Result<(), ToolError> {
    let RemoveArgs { controller_id, controller_directory_id, dry_run } = *args;
    // Kafka's tool prints two spaces before this.
    let removed = format!(" KRaft controller {controller_id} with directory id {controller_directory_id}");
    if dry_run {
        return Ok(writeln!(out, "DRY RUN of removing {removed}")?);
    }
    let request = RemoveRaftVoterRequest {
        cluster_id: None,
        voter_id: controller_id,
        voter_directory_id: controller_directory_id,
    };
    let response = cluster.send(request).await?;
    check(response.error_code, response.error_message)?;
    Ok(writeln!(out, "Removed {removed}")?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_file_is_not_taken_for_a_broker_file() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "security.protocol=PLAINTEXT\n").unwrap();
        let error = add_request(file.path()).unwrap_err().0;
        assert!(error.contains("the controller that you are adding") && !error.contains("zookeeper"), "{error}");
    }
}
