//! `kedge migrate plan`: recommends a route from ZooKeeper to KRaft, and writes a runbook and files for one cluster.
//!
//! `survey` reads the `cluster`, and the rest is pure: `routes` compares the routes, `layout` places the voters, `files` and `runbook`
//! produce what `--out` writes, and `screen` what is printed.

mod cluster;
mod files;
mod layout;
mod routes;
mod runbook;
mod screen;
mod survey;
#[cfg(test)]
pub(super) mod tests;

use std::{
    collections::BTreeMap,
    io::Write,
    path::{Path, PathBuf},
};

use clap::Args;
use kedge_config::quorum_voters;
use kedge_metadata_state::BrokerId;

use self::{
    cluster::Cluster,
    layout::{Layout, Paths},
    routes::{Plan, Route},
};
use super::ZooKeeperArgs;
use crate::{ToolError, in_file, read_properties};

const DEFAULT_BROKER_FILE: &str = "/etc/kafka/server.properties";

/// Arguments of `kedge migrate plan`.
#[derive(Clone, Debug, Args)]
pub struct PlanArgs {
    #[command(flatten)]
    cluster: ZooKeeperArgs,
    /// Plans this route instead of the recommended one.
    #[arg(long, value_name = "ROUTE")]
    route: Option<Route>,
    /// Writes runbook.md and the nodes' files into this directory, which must be new or empty.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// The future controllers, as in controller.quorum.voters. Required for the routes with separate controllers. For
    /// the others, the default is up to three of the brokers.
    #[arg(long, value_name = "ID@HOST:PORT,...", value_parser = quorum_voters, requires = "out")]
    voters: Option<BTreeMap<BrokerId, String>>,
    /// Where each broker has its properties file. {id} stands for the broker ID. The default is the path of --from, or
    /// else /etc/kafka/server.properties.
    #[arg(long, value_name = "PATH", requires = "out")]
    broker_file: Option<PathBuf>,
    /// Where separate controllers keep their metadata logs, each in a subdirectory.
    #[arg(long, value_name = "DIR", default_value = "/var/lib/kedge", requires = "out")]
    controller_dir: PathBuf,
    /// Prints the result as JSON.
    #[arg(long)]
    json: bool,
}

pub(super) async fn run(args: &PlanArgs, out: &mut impl Write) -> Result<u8, ToolError> {
    let (places, connect) = args.cluster.resolve()?;
    let cluster = survey::survey(&places, &connect).await?;
    let mut plan = Plan::new(&cluster, args.route);
    if let Some(directory) = args.out.as_deref().filter(|_| !plan.is_blocked()) {
        write_files(args, directory, &cluster, &mut plan)?;
    }
    match args.json {
        true => writeln!(out, "{}", serde_json::to_string_pretty(&plan).expect("string keys only"))?,
        false => write!(out, "{}", screen::screen(&plan))?,
    }
    Ok(plan.exit_code)
}

fn write_files(args: &PlanArgs, directory: &Path, cluster: &Cluster, plan: &mut Plan) -> Result<(), ToolError> {
    let from = args.cluster.from.as_deref();
    let paths = Paths {
        plan: absolute(directory)?,
        broker_file: absolute(args.broker_file.as_deref().or(from).unwrap_or(Path::new(DEFAULT_BROKER_FILE)))?,
        controller_dir: absolute(&args.controller_dir)?,
        from: from.map(absolute).transpose()?,
        command_config: args.cluster.command_config.as_deref().map(absolute).transpose()?,
    };
    let layout = Layout::new(cluster, plan.route, args.voters.clone(), paths).map_err(ToolError::new)?;
    for comparison in plan.routes.iter_mut().filter(|it| it.route == layout.route) {
        comparison.new_machines = layout.separate_controllers().len();
    }
    let properties = from.map(read_properties).transpose()?;
    let mut files = files::files(&layout, properties.as_ref()).map_err(ToolError::new)?;
    let runbook = runbook::runbook(&layout, plan, &files);
    files.texts.insert(runbook::FILE_NAME.to_owned(), runbook);

    std::fs::create_dir_all(directory)
        .map_err(|error| in_file(directory)(format!("cannot create the directory: {error}")))?;
    // The files of two plans must not mix, and nodes may be running with the earlier ones.
    if std::fs::read_dir(directory).map_err(in_file(directory))?.next().is_some() {
        return Err(in_file(directory)("the directory is not empty; nothing was written"));
    }
    for (name, text) in files.texts {
        let path = directory.join(name);
        std::fs::write(&path, text).map_err(in_file(&path))?;
        plan.written.push(path.display().to_string());
    }
    plan.to_do = files.to_do;
    Ok(())
}

/// A path as the runbook names it. It must fit into a line of Markdown, and into a reference to a config provider.
fn absolute(path: &Path) -> Result<String, ToolError> {
    let text = std::path::absolute(path).map_err(in_file(path))?.into_os_string().into_string().ok();
    let is_plain =
        |text: &String| !text.replace(layout::ID, "").contains(|c: char| c.is_control() || "`:{}".contains(c));
    text.filter(is_plain).ok_or_else(|| in_file(path)("use a UTF-8 path without control characters, ` : { and }"))
}
