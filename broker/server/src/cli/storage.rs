//! `kedge storage`: the texts and exit codes of Kafka's `kafka-storage.sh`.

mod levels;
mod quorum;
mod scram;

use std::{
    io::Write,
    path::{Path, PathBuf},
};

use clap::{Args, Subcommand};
use kedge_api::settings;
use kedge_config::KafkaConfig;
use kedge_log::{META_PROPERTIES, MetaProperties, OsFileSystem, write_atomically};
use kedge_metadata_state::{MetadataVersion, voters::VoterSet};
use kedge_net::{
    clock::{Clock as _, SystemClock},
    random::random_uuid,
};
use kedge_node::bootstrap::{BOOTSTRAP_CHECKPOINT, Bootstrap};
use kedge_tools::ToolError;

use self::quorum::QuorumArgs;
use super::{host_name::canonical_host_name, load_config};

/// Arguments of `kedge storage`.
#[derive(Debug, Subcommand)]
pub enum StorageCommand {
    /// Prints a random UUID to use as a cluster ID.
    RandomUuid,
    /// Formats the log directories of a new KRaft node.
    Format(FormatArgs),
    /// Shows whether the log directories are formatted, and with which cluster ID and node ID.
    Info(InfoArgs),
}

/// Arguments of `kedge storage format`.
#[derive(Debug, Args)]
pub struct FormatArgs {
    /// The node's properties file.
    #[arg(short, long)]
    config: PathBuf,
    /// The cluster ID. Use the same ID for all nodes of a cluster.
    #[arg(short = 't', long, allow_hyphen_values = true)]
    cluster_id: String,
    /// Skips directories that are already formatted, instead of failing.
    #[arg(short = 'g', long)]
    ignore_formatted: bool,
    /// The Kafka release whose feature levels the cluster starts with, from 3.7-IV2 to 4.4 [default: 4.4, or 3.9 for the
    /// controllers of a migration].
    #[arg(short, long)]
    release_version: Option<String>,
    /// Adds a SCRAM credential that is valid from the first start, such as
    /// SCRAM-SHA-256=[name=admin,password=PASSWORD]. Can be repeated.
    #[arg(short = 'S', long, value_name = "CREDENTIAL")]
    add_scram: Vec<String>,
    /// Gives a feature another level than the release's, such as transaction.version=0. Can be repeated.
    #[arg(short, long, value_name = "FEATURE=LEVEL")]
    feature: Vec<String>,
    #[command(flatten)]
    quorum: QuorumArgs,
}

/// Arguments of `kedge storage info`.
#[derive(Debug, Args)]
pub struct InfoArgs {
    /// The node's properties file.
    #[arg(short, long)]
    config: PathBuf,
}

pub(super) fn run(command: &StorageCommand, out: &mut impl Write) -> Result<(), ToolError> {
    match command {
        StorageCommand::RandomUuid => Ok(writeln!(out, "{}", random_uuid())?),
        StorageCommand::Format(args) => {
            let (mut config, _) = load_config(Some(&args.config), &[])?;
            if args.quorum.standalone {
                config.advertise_host(canonical_host_name);
            }
            let (bootstrap, kraft_version) = levels::choose(&config, args.release_version.as_deref(), &args.feature)?;
            let metadata_version = bootstrap.metadata_version;
            let options = FormatOptions {
                cluster_id: &args.cluster_id,
                ignore_formatted: args.ignore_formatted,
                bootstrap: Bootstrap {
                    scram_users: args.add_scram.iter().map(|user| scram::user(user)).collect::<Result<_, _>>()?,
                    ..bootstrap
                },
                initial_voters: args.quorum.initial_voters(&config, metadata_version, kraft_version, random_uuid())?,
            };
            format(&config, &options, SystemClock.now_ms(), out)
        }
        StorageCommand::Info(args) => {
            let (config, _) = load_config(Some(&args.config), &[])?;
            info(&config, out)
        }
    }
}

/// What to format with.
pub(crate) struct FormatOptions<'a> {
    cluster_id: &'a str,
    ignore_formatted: bool,
    bootstrap: Bootstrap,
    /// The voters of a new dynamic quorum, this node among them.
    initial_voters: Option<VoterSet>,
}

/// Writes `meta.properties` into every directory that has none, and on a controller `bootstrap.checkpoint` too.
pub(crate) fn format(
    config: &KafkaConfig,
    options: &FormatOptions<'_>,
    now_ms: i64,
    out: &mut impl Write,
) -> Result<(), ToolError> {
    let FormatOptions { cluster_id, ignore_formatted, ref bootstrap, ref initial_voters } = *options;
    let metadata_version = bootstrap.metadata_version;
    if !config.is_kraft() {
        return Err(ToolError::new(
            "The kafka configuration file appears to be for a legacy cluster. \
             Formatting is only supported for clusters in KRaft mode.",
        ));
    }
    let mut dirs = settings::all_dirs(config);
    dirs.sort_by_key(|dir| *dir != config.metadata_log_dir);
    let (mut formatted, mut unformatted) = (Vec::new(), Vec::new());
    for dir in &dirs {
        if dir.exists() && !dir.is_dir() {
            eprintln!("I/O error trying to read log directory {}. Ignoring...", dir.display());
            continue;
        }
        match MetaProperties::read(&OsFileSystem, dir).map_err(ToolError::new)? {
            Some(properties) => {
                verify(dir, &properties, cluster_id, config.node_id)?;
                formatted.push(dir);
            }
            None => unformatted.push(dir),
        }
    }
    if formatted.is_empty() && unformatted.is_empty() {
        return Err(ToolError::new("No available log directories to format."));
    }
    if let (Some(dir), false) = (formatted.first(), ignore_formatted) {
        return Err(ToolError(format!(
            "Log directory {} is already formatted. Use --ignore-formatted to ignore this directory and format the others.",
            dir.display()
        )));
    }
    if unformatted.is_empty() {
        return Ok(writeln!(out, "All of the log directories are already formatted.")?);
    }
    for dir in unformatted {
        let initial_voters = initial_voters.as_ref().filter(|_| *dir == config.metadata_log_dir);
        // The words of the release that is formatted for: 3.9 says which directory is which.
        let kind = match *dir == config.metadata_log_dir {
            _ if metadata_version < MetadataVersion::KAFKA_3_9 => "",
            true if initial_voters.is_some() => "dynamic metadata voter directory ",
            true => "metadata directory ",
            false => "data directory ",
        };
        writeln!(out, "Formatting {kind}{} with metadata.version {metadata_version}.", dir.display())?;
        // A broker does not use the file, and Apache Kafka does not start if it has a level that is unknown to that version.
        let bootstrap = config.process_roles.controller.then_some(bootstrap);
        format_dir(dir, cluster_id, config.node_id, bootstrap, initial_voters, now_ms)
            .map_err(|error| ToolError(format!("Error while formatting {}: {error}", dir.display())))?;
    }
    Ok(())
}

fn verify(dir: &Path, properties: &MetaProperties, cluster_id: &str, node_id: i32) -> Result<(), ToolError> {
    let file = dir.join(META_PROPERTIES);
    if let Some(found) = properties.cluster_id.as_deref().filter(|found| *found != cluster_id) {
        return Err(ToolError(format!(
            "Invalid cluster.id in: {}. Expected {cluster_id}, but read {found}",
            file.display()
        )));
    }
    match properties.node_id {
        Some(found) if found != node_id => Err(ToolError(format!(
            "Stored node id {found} doesn't match previous node id {node_id} in {}. If you moved your data, make sure your \
             configured node id matches. If you intend to create a new node, you should remove all data in your data \
             directories.",
            file.display()
        ))),
        _ => Ok(()),
    }
}

fn format_dir(
    dir: &Path,
    cluster_id: &str,
    node_id: i32,
    bootstrap: Option<&Bootstrap>,
    initial_voters: Option<&VoterSet>,
    now_ms: i64,
) -> Result<(), ToolError> {
    std::fs::create_dir_all(dir)?;
    if let Some(voters) = initial_voters {
        kedge_raft::initial_voters::write(dir, voters, now_ms)?;
    }
    let listed_id = initial_voters.and_then(|voters| voters.get(node_id)).map(|own| own.directory_id);
    if let Some(bootstrap) = bootstrap {
        write_atomically(&OsFileSystem, &dir.join(BOOTSTRAP_CHECKPOINT), &bootstrap.encode(now_ms))
            .map_err(ToolError::new)?;
    }
    // Last, since it is what makes the directory count as formatted.
    let properties = MetaProperties {
        format_version: 1,
        cluster_id: Some(cluster_id.to_owned()),
        node_id: Some(node_id),
        directory_id: Some(listed_id.unwrap_or_else(random_uuid)),
    };
    properties.write(&OsFileSystem, dir).map_err(ToolError::new)
}

/// Lists directories, the metadata they agree on, and problems; an error without text if there are any of those.
pub(crate) fn info(config: &KafkaConfig, out: &mut impl Write) -> Result<(), ToolError> {
    let (mut directories, mut problems) = (Vec::new(), Vec::new());
    let mut first: Option<MetaProperties> = None;
    let mut dirs = settings::all_dirs(config);
    dirs.sort();
    for dir in &dirs {
        if !dir.is_dir() {
            let problem = if dir.exists() { "is not a directory" } else { "does not exist" };
            problems.push(format!("{} {problem}", dir.display()));
            continue;
        }
        directories.push(dir.display().to_string());
        match MetaProperties::read(&OsFileSystem, dir) {
            Err(error) => problems.push(format!("Error loading {}/{META_PROPERTIES}: {error}", dir.display())),
            Ok(None) => problems.push(format!("{} is not formatted.", dir.display())),
            Ok(Some(properties)) => match &first {
                Some(first) if same_node(first, &properties) => {}
                Some(_) => problems.push(format!(
                    "Metadata for {} was {}, but other directories have different metadata.",
                    dir.display(),
                    describe(&properties)
                )),
                None => first = Some(properties),
            },
        }
    }
    if let Some(properties) = &first {
        let config_is_kraft = config.is_kraft();
        if config_is_kraft && properties.is_from_zookeeper_mode() {
            problems.push("The kafka configuration file appears to be for a cluster in KRaft mode, but the directories are formatted for legacy mode.".to_owned());
        } else if !config_is_kraft && !properties.is_from_zookeeper_mode() {
            problems.push("The kafka configuration file appears to be for a legacy cluster, but the directories are formatted for a cluster in KRaft mode.".to_owned());
        }
    }
    print_list(out, "Found log director", ["y", "ies"], &directories)?;
    if let Some(properties) = &first {
        writeln!(out, "Found metadata: {}\n", describe(properties))?;
    }
    print_list(out, "Found problem", ["", "s"], &problems)?;
    if problems.is_empty() { Ok(()) } else { Err(ToolError(String::new())) }
}

fn same_node(a: &MetaProperties, b: &MetaProperties) -> bool {
    (a.format_version, &a.cluster_id, a.node_id) == (b.format_version, &b.cluster_id, b.node_id)
}

fn print_list(out: &mut impl Write, title: &str, [one, many]: [&str; 2], lines: &[String]) -> Result<(), ToolError> {
    if lines.is_empty() {
        return Ok(());
    }
    writeln!(out, "{title}{}:", if lines.len() == 1 { one } else { many })?;
    for line in lines {
        writeln!(out, "  {line}")?;
    }
    Ok(writeln!(out)?)
}

/// `{broker.id=…, cluster.id=…, directory.id=…, version=…}`, as Java prints a sorted map.
fn describe(properties: &MetaProperties) -> String {
    let text = properties.to_text();
    let entries: Vec<&str> = text.lines().filter(|line| !line.starts_with('#')).collect();
    format!("{{{}}}", entries.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLUSTER_ID: &str = "MkU3OEVBNTcwNTJENDM2Qg";

    fn node(root: &Path, node_id: i32) -> KafkaConfig {
        let mut config = KafkaConfig::for_test();
        config.node_id = node_id;
        config.log_dirs = vec![root.join("d2"), root.join("d1")];
        config.metadata_log_dir = root.join("d1");
        config
    }

    fn outcome(
        root: &Path,
        action: impl FnOnce(&mut Vec<u8>) -> Result<(), ToolError>,
    ) -> (String, Result<(), String>) {
        let mut out = Vec::new();
        let root = root.display().to_string();
        let result = action(&mut out).map_err(|error| error.to_string().replace(&root, "ROOT"));
        (String::from_utf8(out).unwrap().replace(&root, "ROOT"), result)
    }

    #[test]
    fn texts_are_those_of_kafka() {
        let root = tempfile::tempdir().unwrap();
        let (root, config) = (root.path(), node(root.path(), 1));
        let format_as = |cluster_id: &str, config: &KafkaConfig, ignore_formatted| {
            let options =
                FormatOptions { cluster_id, ignore_formatted, bootstrap: Bootstrap::default(), initial_voters: None };
            outcome(root, |out| format(config, &options, 7, out))
        };
        assert_eq!(
            outcome(root, |out| info(&config, out)),
            ("Found problems:\n  ROOT/d1 does not exist\n  ROOT/d2 does not exist\n\n".to_owned(), Err(String::new()))
        );
        let formatting = "Formatting metadata directory ROOT/d1 with metadata.version 4.4-IV2.\n\
                          Formatting data directory ROOT/d2 with metadata.version 4.4-IV2.\n";
        assert_eq!(format_as(CLUSTER_ID, &config, false), (formatting.to_owned(), Ok(())));
        let again = "Log directory ROOT/d1 is already formatted. Use --ignore-formatted to ignore this directory and \
                     format the others.";
        assert_eq!(format_as(CLUSTER_ID, &config, false), (String::new(), Err(again.to_owned())));
        let all = "All of the log directories are already formatted.\n";
        assert_eq!(format_as(CLUSTER_ID, &config, true), (all.to_owned(), Ok(())));
        let other = format!("Invalid cluster.id in: ROOT/d1/meta.properties. Expected xx, but read {CLUSTER_ID}");
        assert_eq!(format_as("xx", &config, true), (String::new(), Err(other)));
        let (_, refused) = format_as(CLUSTER_ID, &node(root, 2), true);
        assert!(refused.unwrap_err().starts_with("Stored node id 1 doesn't match previous node id 2 in ROOT/d1/meta"));

        let directory_id =
            MetaProperties::read(&OsFileSystem, &root.join("d1")).unwrap().unwrap().directory_id.unwrap();
        let found = format!(
            "Found log directories:\n  ROOT/d1\n  ROOT/d2\n\nFound metadata: {{cluster.id={CLUSTER_ID}, \
             directory.id={directory_id}, node.id=1, version=1}}\n\n"
        );
        assert_eq!(outcome(root, |out| info(&config, out)), (found, Ok(())));
    }

    #[test]
    fn what_this_version_does_not_have_is_refused_by_name() {
        let config = node(Path::new("/unused"), 1);
        let level =
            |flags: &[&str]| levels::choose(&config, None, &Vec::from_iter(flags.iter().map(ToString::to_string)));
        let (bootstrap, kraft_version) =
            level(&["kraft.version=0", "group.version=0", "share.version=0", "streams.version=0"]).unwrap();
        let features = format!("{:?}", bootstrap.features);
        assert_eq!(
            (&*features, kraft_version),
            (r#"{"eligible.leader.replicas.version": 1, "transaction.version": 2}"#, Some(0))
        );
        for feature in ["kraft.version=2", "streams.version=2", "metadata.version=21", "nonsense"] {
            let text = level(&[feature]).expect_err(feature).to_string();
            assert!(text.starts_with(&format!("--feature {feature}: ")), "{text}");
        }
    }

    #[test]
    fn the_controllers_of_a_migration_get_the_levels_of_kafka_3() {
        let config = KafkaConfig { zookeeper_metadata_migration_enable: true, ..node(Path::new("/unused"), 1) };
        assert_eq!(levels::choose(&config, None, &[]).unwrap().0, Bootstrap::at(MetadataVersion::KAFKA_3_9));
        levels::choose(&config, Some("4.0"), &[]).unwrap_err();
        levels::choose(&config, None, &["transaction.version=2".to_owned()]).unwrap_err();
    }

    #[test]
    fn a_release_of_the_tutorial_is_formatted_in_its_words() {
        let root = tempfile::tempdir().unwrap();
        let (root, mut config) = (root.path(), node(root.path(), 1));
        config.static_configs.insert("inter.broker.protocol.version".to_owned(), "3.8".to_owned());
        let version = |release| {
            levels::choose(&config, release, &[]).map(|(it, _)| it.metadata_version).map_err(|error| error.to_string())
        };
        assert_eq!(version(None).unwrap().name(), "3.8-IV0", "as Kafka takes it from the file");
        let metadata_version = version(Some("3.7-IV4")).unwrap();
        let bootstrap = Bootstrap::at(metadata_version);
        let options =
            FormatOptions { cluster_id: CLUSTER_ID, ignore_formatted: false, bootstrap, initial_voters: None };
        let formatting =
            "Formatting ROOT/d1 with metadata.version 3.7-IV4.\nFormatting ROOT/d2 with metadata.version 3.7-IV4.\n";
        assert_eq!(outcome(root, |out| format(&config, &options, 7, out)), (formatting.to_owned(), Ok(())));
        assert_eq!(Bootstrap::read(&config.metadata_log_dir).unwrap().metadata_version, metadata_version);
        assert_eq!(
            version(Some("3.6")).unwrap_err(),
            "Unknown release version \"3.6\". Kedge supports 3.7-IV2 to 4.4-IV2."
        );
    }
}
