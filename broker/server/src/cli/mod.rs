//! The command line of `kedge`. Exit code 0 or 1, as Kafka's own tools have it; Kedge's own commands have more.

mod check_config;
mod environment;
mod examples;
mod help;
mod host_name;
mod jvm_options;
mod log_args;
mod metadata_quorum;
mod sd_notify;
mod server_args;
mod share_files;
mod start_stop;
mod storage;

use std::io::{BufWriter, StdoutLock, Write};
use std::process::ExitCode;

use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand, error::ErrorKind};
use kedge_migration_cli::{
    balance::{self, BalanceCommand},
    explain::{self, ExplainArgs},
    handover::{self, HandoverCommand},
    migrate::{self, MigrateCommand, safe_to_restart::SafeToRestartArgs},
    rolling::{self, RollingCommand},
    status::{self, StatusArgs},
    support_bundle::{self, SupportBundleArgs},
};
use kedge_tools::{
    ToolError,
    acls::{self, AclsArgs},
    broker_api_versions::{self, BrokerApiVersionsArgs},
    cluster::{self, ClusterCommand},
    configs::{self, ConfigsArgs},
    consume::{self, ConsumeArgs},
    delegation_tokens::{self, DelegationTokensArgs},
    delete_records::{self, DeleteRecordsArgs},
    dump_log::{self, DumpLogArgs},
    features::{self, FeaturesArgs},
    get_offsets::{self, GetOffsetsArgs},
    groups::{self, GroupsArgs},
    leader_election::{self, LeaderElectionArgs},
    log_dirs::{self, LogDirsArgs},
    perf::{
        consumer_test::{self, ConsumerPerfTestArgs},
        end_to_end::{self, EndToEndLatencyArgs},
        producer_test::{self, ProducerPerfTestArgs},
    },
    produce::{self, ProduceArgs},
    reassign::{self, ReassignArgs},
    scrub::{self, ScrubArgs},
    topics::{self, TopicsArgs},
    transactions::{self, TransactionsArgs},
};

pub use host_name::canonical_host_name;
pub use server_args::{ServerArgs, load_config};
pub use share_files::ShareFilesArgs;
pub use start_stop::{StartNodeArgs, StopNodeArgs};
pub use storage::StorageCommand;

/// What `kedge --version` says. `build.rs` finds the commit.
const VERSION: &str = concat!(env!("CARGO_PKG_VERSION"), " (commit ", env!("KEDGE_COMMIT"), ")");
/// What `--version` says behind a subcommand. Scripts take the first word for the release whose flags and texts they may use.
const TOOL_VERSION: &str = concat!("3.9.2 (Kedge ", env!("CARGO_PKG_VERSION"), ")");

/// A Kafka-compatible broker and controller that runs on ZooKeeper or KRaft and migrates a live cluster between them.
#[derive(Debug, Parser)]
#[command(name = "kedge", version = VERSION, propagate_version = true, after_help = examples::KEDGE)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Runs a node: a broker, a controller, or both.
    #[command(after_help = examples::SERVER)]
    Server(ServerArgs),
    /// Formats the log directories of a KRaft node, and shows how they are formatted.
    #[command(subcommand, after_help = examples::STORAGE)]
    Storage(StorageCommand),
    /// Prints the contents of log segments, indexes and snapshots.
    #[command(after_help = examples::DUMP_LOG)]
    DumpLog(DumpLogArgs),
    /// Shows the state of the KRaft metadata quorum, changes its voters, and backs up and recovers the metadata.
    #[command(after_help = examples::METADATA_QUORUM)]
    MetadataQuorum(metadata_quorum::MetadataQuorumArgs),
    /// Creates, lists, describes, alters and deletes topics.
    #[command(after_help = examples::TOPICS)]
    Topics(TopicsArgs),
    /// Describes and alters the configs of topics, brokers and groups, client quotas, and SCRAM credentials.
    #[command(after_help = examples::CONFIGS)]
    Configs(ConfigsArgs),
    /// Lists, adds and removes ACLs.
    #[command(after_help = examples::ACLS)]
    Acls(AclsArgs),
    /// Creates, renews, expires and describes delegation tokens.
    #[command(after_help = examples::DELEGATION_TOKENS)]
    DelegationTokens(DelegationTokensArgs),
    /// Reads lines from standard input and sends them to a topic as records.
    #[command(after_help = examples::PRODUCE)]
    Produce(ProduceArgs),
    /// Reads records from a topic and prints them to standard output.
    #[command(after_help = examples::CONSUME)]
    Consume(ConsumeArgs),
    /// Measures the throughput and latency of a producer.
    #[command(after_help = examples::PRODUCER_PERF_TEST)]
    ProducerPerfTest(ProducerPerfTestArgs),
    /// Measures the throughput of a consumer.
    #[command(after_help = examples::CONSUMER_PERF_TEST)]
    ConsumerPerfTest(ConsumerPerfTestArgs),
    /// Measures the time from sending a record until a consumer has read it.
    #[command(name = "e2e-latency", after_help = examples::E2E_LATENCY)]
    EndToEndLatency(EndToEndLatencyArgs),
    /// Lists, describes and deletes consumer, share and streams groups, and resets their offsets.
    #[command(after_help = examples::GROUPS)]
    Groups(GroupsArgs),
    /// Lists and describes transactions, and finds and aborts hanging transactions.
    #[command(after_help = examples::TRANSACTIONS)]
    Transactions(TransactionsArgs),
    /// Deletes the records of partitions that are before a given offset.
    #[command(after_help = examples::DELETE_RECORDS)]
    DeleteRecords(DeleteRecordsArgs),
    /// Describes and changes the feature levels of a KRaft cluster, such as metadata.version and kraft.version.
    #[command(after_help = examples::FEATURES)]
    Features(FeaturesArgs),
    /// Shows the API versions that each broker supports. Fails if no broker responds.
    #[command(after_help = examples::BROKER_API_VERSIONS)]
    BrokerApiVersions(BrokerApiVersionsArgs),
    /// Shows the cluster ID, and unregisters brokers.
    #[command(subcommand, after_help = examples::CLUSTER)]
    Cluster(ClusterCommand),
    /// Shows the earliest or latest offsets of partitions, or their offsets at a given time.
    #[command(after_help = examples::GET_OFFSETS)]
    GetOffsets(GetOffsetsArgs),
    /// Shows the log directories of brokers and the size of each replica in them.
    #[command(after_help = examples::LOG_DIRS)]
    LogDirs(LogDirsArgs),
    /// Checks the brokers' logs or the controllers' metadata files for damage, and repairs it.
    #[command(after_help = examples::SCRUB)]
    Scrub(ScrubArgs),
    /// Writes an archive with the status, versions, settings, recent logs and metrics, without secrets or records.
    #[command(after_help = examples::SUPPORT_BUNDLE)]
    SupportBundle(SupportBundleArgs),
    /// Triggers a preferred or an unclean leader election.
    #[command(after_help = examples::LEADER_ELECTION)]
    LeaderElection(LeaderElectionArgs),
    /// Reassigns partitions to other brokers, and moves replicas between log directories.
    #[command(after_help = examples::REASSIGN)]
    Reassign(ReassignArgs),
    /// Controls automatic partition rebalancing, and drains brokers before they are removed.
    #[command(subcommand, after_help = examples::BALANCE)]
    Balance(BalanceCommand),
    /// Migrates a live or stopped cluster from ZooKeeper to KRaft, or rolls the migration back.
    #[command(subcommand, after_help = examples::MIGRATE)]
    Migrate(MigrateCommand),
    /// Restarts, reconfigures or upgrades a cluster, or moves it between Kedge and Apache Kafka 4, one node at a time.
    #[command(subcommand, after_help = examples::ROLLING)]
    Rolling(RollingCommand),
    /// Replaces Kedge with Apache Kafka 4, and takes the quorum back.
    #[command(subcommand, after_help = examples::HANDOVER)]
    Handover(HandoverCommand),
    /// Shows the health of a cluster: its nodes, quorum, partitions and disks, and its problems with what to do next.
    #[command(after_help = examples::STATUS)]
    Status(StatusArgs),
    /// Checks that restarting a broker or a controller keeps all partitions writable and the quorum's majority.
    #[command(after_help = examples::SAFE_TO_RESTART)]
    SafeToRestart(SafeToRestartArgs),
    /// Prints the cause and fix of a migration problem code, such as KM102.
    Explain(ExplainArgs),
    /// Implements kafka-server-start.sh: runs `server`, and writes a PID file for kafka-server-stop.sh.
    #[command(hide = true)]
    StartNode(StartNodeArgs),
    /// Implements kafka-server-stop.sh.
    #[command(hide = true)]
    StopNode(StopNodeArgs),
    /// Writes man pages and shell completions, for package builders.
    #[command(hide = true)]
    ShareFiles(ShareFilesArgs),
}

/// clap reports a help text as an error, so only a command line that fails needs the layout of the help.
fn parse() -> Result<Cli, clap::Error> {
    Cli::try_parse().or_else(|_| Cli::from_arg_matches(&help::laid_out(Cli::command()).try_get_matches()?))
}

/// Runs the command line of this process.
pub fn main() -> ExitCode {
    let is_flag_first = std::env::args().nth(1).is_some_and(|word| word.starts_with('-'));
    let cli = match parse() {
        Ok(cli) => cli,
        Err(error) if error.kind() == ErrorKind::DisplayVersion && !is_flag_first => {
            return tool(|out| Ok(writeln!(out, "{TOOL_VERSION}")?));
        }
        Err(error) => {
            // Help and version are no errors; for the rest Kafka's tools exit with 1, clap by itself with 2.
            let is_error = error.use_stderr();
            // Nobody reads it: nothing is left to do.
            let _ = error.print();
            let has_own_codes = matches!(
                std::env::args().nth(1).as_deref(),
                Some("migrate" | "rolling" | "handover" | "safe-to-restart" | "status" | "support-bundle")
            );
            let usage = if has_own_codes { kedge_report::exit_code::Exit::Usage.code() } else { 1 };
            return if is_error { ExitCode::from(usage) } else { ExitCode::SUCCESS };
        }
    };
    kedge_zookeeper::prepare_kerberos(&std::env::var("KAFKA_OPTS").unwrap_or_default());
    match cli.command {
        Command::Server(args) => server_args::run(args),
        Command::Storage(command) => tool(|out| storage::run(&command, out)),
        Command::DumpLog(args) => tool(|out| dump_log::run(&args, out)),
        Command::MetadataQuorum(args) => {
            let mut own_code = ExitCode::SUCCESS;
            let code = tool(|out| metadata_quorum::run(&args, out).map(|exit| own_code = exit.code().into()));
            if code == ExitCode::SUCCESS { own_code } else { code }
        }
        Command::Topics(args) => tool(|out| topics::run(&args, out)),
        Command::Configs(args) => tool(|out| configs::run(&args, out)),
        Command::Acls(args) => tool(|out| acls::run(&args, out)),
        Command::DelegationTokens(args) => tool(|out| delegation_tokens::run(&args, out)),
        Command::Produce(args) => produce::main(&args),
        Command::Consume(args) => consume::main(&args),
        Command::ProducerPerfTest(args) => tool(|out| producer_test::run(&args, out)),
        Command::ConsumerPerfTest(args) => tool(|out| consumer_test::run(&args, out)),
        Command::EndToEndLatency(args) => tool(|out| end_to_end::run(&args, out)),
        Command::Groups(args) => tool(|out| groups::run(&args, out)),
        Command::Transactions(args) => tool(|out| transactions::run(&args, out)),
        Command::Features(args) => tool(|out| features::run(&args, out)),
        Command::DeleteRecords(args) => tool(|out| delete_records::run(&args, out)),
        Command::BrokerApiVersions(args) => tool(|out| broker_api_versions::run(&args, out)),
        Command::Cluster(command) => tool(|out| cluster::run(&command, out)),
        Command::GetOffsets(args) => tool(|out| get_offsets::run(&args, out)),
        Command::LogDirs(args) => tool(|out| log_dirs::run(&args, out)),
        Command::Scrub(args) => tool(|out| scrub::run(&args, out)),
        Command::SupportBundle(args) => support_bundle::main(&args, VERSION),
        Command::LeaderElection(args) => tool(|out| leader_election::run(&args, out)),
        Command::Reassign(args) => tool(|out| reassign::run(&args, out)),
        Command::Balance(command) => balance::main(&command),
        Command::Migrate(command) => {
            // `run` keeps several connections open for each node.
            kedge_api::descriptors::raise_limit();
            migrate::main(&command, kedge_controller_shell::crash_points::hit)
        }
        Command::Rolling(command) => {
            kedge_api::descriptors::raise_limit();
            rolling::main(&command)
        }
        Command::Status(args) => {
            // It connects to all nodes at once.
            kedge_api::descriptors::raise_limit();
            status::main(&args)
        }
        Command::SafeToRestart(args) => migrate::main(&MigrateCommand::SafeToRestart(args), |_| ()),
        Command::Handover(command) => handover::main(&command),
        Command::Explain(args) => tool(|out| explain::run(&args, out)),
        Command::StartNode(args) => tool(|out| start_stop::start(&args, out)),
        Command::StopNode(args) => tool(|out| start_stop::stop(&args, out)),
        Command::ShareFiles(args) => tool(|_| share_files::run(&args, Cli::command())),
    }
}

/// Runs what prints to standard output from this thread alone. Not for the server: its other threads log there.
fn tool(run: impl FnOnce(&mut BufWriter<StdoutLock<'static>>) -> Result<(), ToolError>) -> ExitCode {
    let mut out = BufWriter::new(std::io::stdout().lock());
    let done = run(&mut out);
    let flushed = out.flush();
    match done {
        Ok(()) if flushed.is_ok() => ExitCode::SUCCESS,
        Ok(()) => ExitCode::FAILURE,
        Err(error) => {
            if !error.0.is_empty() {
                eprintln!("{error}");
            }
            ExitCode::FAILURE
        }
    }
}

#[cfg(test)]
mod promises;
#[cfg(test)]
mod reference;

#[cfg(test)]
mod tests {
    use super::*;

    /// A cluster's id is random: one of 64 begins so.
    #[test]
    fn ids_and_names_may_begin_with_a_hyphen() {
        for line in [
            "storage format -t -P1lsTDHTbiqsIa1VUK2iw -c FILE",
            "migrate start --execute --cluster -P1lsTDHTbiqsIa1VUK2iw",
            "topics --describe --topic -dash",
            "topics --describe --topic-id -P1lsTDHTbiqsIa1VUK2iw",
            "configs --describe --topic -dash",
            "configs --describe --entity-type topics --entity-name -dash",
            "acls --list --topic -dash --delegation-token -P1lsTDHTbiqsIa1VUK2iw",
            "groups --reset-offsets --group -dash --topic -dash",
            "produce --topic -dash",
            "consume --topic -dash --group -dash",
        ] {
            let parsed = Cli::try_parse_from(std::iter::once("kedge").chain(line.split(' ')));
            assert!(parsed.is_ok(), "{line}: {parsed:?}");
        }
    }

    /// What `--help` of Apache 3.9.2's tools lists.
    const APACHES: [(&str, &str); 15] = [
        ("transactions", "bootstrap-server command-config help version"),
        ("delete-records", "bootstrap-server command-config help offset-json-file version"),
        (
            "topics",
            "alter at-min-isr-partitions bootstrap-server command-config config create delete delete-config \
             describe exclude-internal help if-exists if-not-exists list partition-size-limit-per-response \
             partitions replica-assignment replication-factor topic topic-id topics-with-overrides \
             unavailable-partitions under-min-isr-partitions under-replicated-partitions version",
        ),
        (
            "configs",
            "add-config add-config-file all alter bootstrap-controller bootstrap-server broker broker-defaults \
             broker-logger client client-defaults command-config delete-config describe entity-default \
             entity-name entity-type force help ip ip-defaults topic user user-defaults version \
             zk-tls-config-file zookeeper",
        ),
        (
            "acls",
            "add allow-host allow-principal authorizer authorizer-properties bootstrap-server cluster command-config \
             consumer delegation-token deny-host deny-principal force group help idempotent list operation principal \
             producer remove resource-pattern-type topic transactional-id user-principal version zk-tls-config-file",
        ),
        (
            "delegation-tokens",
            "bootstrap-server command-config create describe expire expiry-time-period help hmac \
             max-life-time-period owner-principal renew renew-time-period renewer-principal version",
        ),
        (
            "produce",
            "batch-size bootstrap-server broker-list compression-codec help line-reader max-block-ms \
             max-memory-bytes max-partition-memory-bytes message-send-max-retries metadata-expiry-ms \
             producer-property producer.config property reader-config request-required-acks request-timeout-ms \
             retry-backoff-ms socket-buffer-size sync timeout topic version",
        ),
        (
            "consume",
            "bootstrap-server consumer-property consumer.config enable-systest-events formatter formatter-config \
             from-beginning group help include isolation-level key-deserializer max-messages offset partition \
             property skip-message-on-error timeout-ms topic value-deserializer version whitelist",
        ),
        (
            "groups",
            "all-groups all-topics bootstrap-server by-duration command-config delete delete-offsets describe \
             dry-run execute export from-file group help list members offsets reset-offsets shift-by state \
             timeout to-current to-datetime to-earliest to-latest to-offset topic type verbose version",
        ),
        (
            "dump-log",
            "cluster-metadata-decoder deep-iteration files help index-sanity-check key-decoder-class max-bytes \
             max-message-size offsets-decoder print-data-log remote-log-metadata-decoder skip-record-metadata \
             transaction-log-decoder value-decoder-class verify-index-only version",
        ),
        ("broker-api-versions", "bootstrap-server command-config help version"),
        (
            "get-offsets",
            "bootstrap-server broker-list command-config exclude-internal-topics help partitions time topic \
             topic-partitions version",
        ),
        ("log-dirs", "bootstrap-server broker-list command-config describe help topic-list version"),
        (
            "leader-election",
            "admin.config all-topic-partitions bootstrap-server election-type help partition path-to-json-file topic \
             version",
        ),
        (
            "reassign",
            "additional bootstrap-server broker-list cancel command-config disable-rack-aware execute generate help \
             list preserve-throttles reassignment-json-file replica-alter-log-dirs-throttle throttle timeout \
             topics-to-move-json-file verify version",
        ),
    ];

    #[test]
    fn every_flag_of_apaches_tools_is_known() {
        let mut command = Cli::command();
        command.build();
        for (tool, flags) in APACHES {
            let ours = command.find_subcommand(tool).unwrap();
            let is_known = |flag: &&str| ours.get_arguments().any(|argument| argument.get_long() == Some(*flag));
            let unknown: Vec<&str> = flags.split_whitespace().filter(|flag| !is_known(flag)).collect();
            assert!(unknown.is_empty(), "{tool}: {unknown:?}");
        }
    }
}
