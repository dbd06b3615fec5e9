//! `kedge server [server.properties] [--override key=value]…`

use std::{
    net::IpAddr,
    path::{Path, PathBuf},
    pin::pin,
    process::ExitCode,
    sync::atomic::{AtomicBool, Ordering},
};

use clap::Args;
use kedge_api::descriptors::raise_limit;
use kedge_config::{ConfigError, DirectoryState, FirstStart, KafkaConfig, Properties, Warning};
use kedge_log::META_PROPERTIES;
use kedge_node::{
    node::{Ending, ThreadHandles, Threads, free_memory},
    startup,
};
use kedge_tools::{ToolError, in_file, read_properties};
use tokio::{
    signal::unix::{Signal, SignalKind, signal},
    sync::oneshot,
};
use tracing::{error, info, warn};

use super::{
    canonical_host_name,
    check_config::{self, Detail},
    environment::{self, FromEnvironment},
    jvm_options,
    log_args::LogArgs,
    sd_notify::{self, SdState},
};

/// The properties of a container, where Apache's image has them.
const MOUNTED_FILE: &str = "/mnt/shared/config/server.properties";
/// Where a container's logs are if nothing says so: in a folder of its volume, whose root may hold `lost+found`; or in the root, where
/// another image has left them.
const LOG_DIRS: [&str; 2] = ["/var/lib/kafka/data/log", "/var/lib/kafka/data"];
/// What wrapper scripts look for when a node does not come up.
const FATAL: &str = "Exiting Kafka due to fatal exception during startup.";

/// Arguments of `kedge server`, in the order of `kafka-server-start.sh`.
#[derive(Debug, Default, Args)]
pub struct ServerArgs {
    /// Kafka's server.properties file. Without a file, Kedge runs a combined broker and controller on localhost:9092
    /// and stores its data in ./kedge-data.
    file: Option<PathBuf>,
    /// Reads properties from KAFKA_* environment variables, as Kafka's container images do. The variables override the
    /// file. If no file is given, /mnt/shared/config/server.properties is used if it exists. New log directories are
    /// formatted with the ID in CLUSTER_ID.
    #[arg(long)]
    from_environment: bool,
    /// Overrides one property of the file. Can be repeated.
    #[arg(long = "override", value_name = "KEY=VALUE", value_parser = parse_override)]
    overrides: Vec<(String, String)>,
    /// Shows how Kedge treats each line of the file and which settings are in effect, and then exits. The exit code is
    /// 0 if the configuration is valid, and 1 if it is not.
    #[arg(long, value_enum, value_name = "DETAIL", num_args = 0..=1, require_equals = true, default_missing_value = "changed")]
    check_config: Option<Detail>,
    #[command(flatten)]
    log: LogArgs,
}

pub(super) fn parse_override(text: &str) -> Result<(String, String), String> {
    let (key, value) = text.split_once('=').ok_or("expected KEY=VALUE")?;
    if key.trim().is_empty() {
        return Err("the key is empty".to_owned());
    }
    Ok((key.trim().to_owned(), value.to_owned()))
}

/// Reads the configuration of a node: a file and overrides, or the built-in combined node.
pub fn load_config(
    file: Option<&Path>,
    overrides: &[(String, String)],
) -> Result<(KafkaConfig, Vec<Warning>), ToolError> {
    let Some(file) = file else { return KafkaConfig::default_combined(overrides).map_err(ToolError::new) };
    KafkaConfig::from_properties(&read_node_properties(file)?, overrides).map_err(in_file_or_override(file, overrides))
}

/// Reads a node's own file, whose directories may have names that are not ASCII.
pub(super) fn read_node_properties(file: &Path) -> Result<Properties, ToolError> {
    let mut properties = read_properties(file)?;
    properties.settle_directories(DirectoryState::under).map_err(in_file(file))?;
    Ok(properties)
}

/// What `--override` set is not looked for in the file.
pub(super) fn in_file_or_override(file: &Path, overrides: &[(String, String)]) -> impl Fn(ConfigError) -> ToolError {
    move |problem| match overrides.iter().any(|(key, _)| *key == problem.key) {
        true => ToolError::new(problem),
        false => in_file(file)(problem),
    }
}

/// Reads the variables of this process, and puts what they say before the overrides of the command line.
fn take_environment(args: &mut ServerArgs) -> Result<FromEnvironment, ToolError> {
    if args.file.is_none() {
        args.file = Some(PathBuf::from(MOUNTED_FILE)).filter(|file| file.exists());
    }
    let properties = args.file.as_deref().map(read_node_properties).transpose()?;
    let text = |text: std::ffi::OsString| text.to_string_lossy().into_owned();
    let variables = std::env::vars_os().map(|(name, value)| (text(name), text(value))).collect();
    let log_dirs =
        LOG_DIRS.into_iter().find(|dir| Path::new(dir).join(META_PROPERTIES).exists()).unwrap_or(LOG_DIRS[0]);
    let secret = |path: &str| kedge_config::read_text(Path::new(path));
    let found = environment::read(&variables, properties.as_ref(), log_dirs, secret).map_err(ToolError)?;
    args.overrides.splice(0..0, found.properties.clone());
    Ok(found)
}

/// The configuration that the arguments stand for. It says where a node in a container is, and what its first start formats.
fn load(args: &ServerArgs, environment: Option<&FromEnvironment>) -> Result<(KafkaConfig, Vec<Warning>), ToolError> {
    let (mut config, warnings) = match (&args.file, environment) {
        (None, Some(_)) => {
            KafkaConfig::from_properties(&Properties::default(), &args.overrides).map_err(ToolError::new)?
        }
        (file, _) => load_config(file.as_deref(), &args.overrides)?,
    };
    let Some(environment) = environment else {
        config.advertise_host(canonical_host_name);
        return Ok((config, warnings));
    };
    let is_alone = config.controller_quorum_voters.keys().eq([&config.node_id]);
    config.first_start = match &environment.cluster_id {
        Some(cluster_id) => FirstStart::Cluster(cluster_id.clone()),
        None if is_alone => FirstStart::OwnCluster,
        None => FirstStart::Formatted,
    };
    let mut host_name = None;
    config.advertise_host(|| host_name.insert(canonical_host_name()).clone());
    match host_name.filter(|name| environment.pod_name.is_some() && !is_name_of_a_pod(name)) {
        Some(name) => Err(ToolError(format!(
            "advertised.listeners: this pod would advertise {name}, which is not a stable DNS name. Set the \
             StatefulSet's serviceName to a headless service, or set KAFKA_ADVERTISED_LISTENERS"
        ))),
        None => Ok((config, warnings)),
    }
}

/// The configuration with which `kedge server` would run, given these arguments.
pub(super) fn load_node(
    file: Option<PathBuf>,
    from_environment: bool,
    overrides: Vec<(String, String)>,
) -> Result<KafkaConfig, ToolError> {
    let mut args = ServerArgs { file, overrides, ..ServerArgs::default() };
    let environment = from_environment.then(|| take_environment(&mut args)).transpose()?;
    load(&args, environment.as_ref()).map(|(config, _)| config)
}

/// With a headless service the pod's hosts file has its whole name, `pod.service.namespace.svc.domain`.
fn is_name_of_a_pod(host_name: &str) -> bool {
    host_name.contains('.') && host_name.parse::<IpAddr>().is_err()
}

/// Runs a node until SIGTERM or SIGINT. Exit code 1 for whatever keeps it from starting, and if it fails later.
pub(super) fn run(mut args: ServerArgs) -> ExitCode {
    let mut environment_warnings = Vec::new();
    let environment = jvm_options::check(|name| std::env::var(name).ok()).map_err(ToolError).and_then(|warnings| {
        environment_warnings.extend(warnings);
        args.from_environment.then(|| take_environment(&mut args)).transpose()
    });
    if let Ok(Some(found)) = &environment {
        environment_warnings.extend_from_slice(&found.warnings);
    }
    if let (Some(detail), Ok(_)) = (args.check_config, &environment) {
        for warning in environment_warnings.iter().chain(&kedge_monitoring::agents::check_environment()) {
            eprintln!("WARN: {warning}");
        }
        let (file, out) = (args.file.as_deref(), &mut std::io::stdout().lock());
        return check_config::run(file, args.from_environment, &args.overrides, detail, out);
    }
    let of_container = environment.as_ref().ok().and_then(|found| found.as_ref()?.log_level);
    let loaded = environment.and_then(|environment| load(&args, environment.as_ref()));
    let flush_on_return = match args.log.start(of_container) {
        Ok(guard) => guard,
        Err(problem) => {
            eprintln!("{problem}");
            return ExitCode::FAILURE;
        }
    };
    // First, because they may explain why the node does not start.
    for warning in &environment_warnings {
        warn!(target: "kafka.server.KafkaConfig", "{warning}");
    }
    let (config, warnings) = match loaded {
        Ok(loaded) => loaded,
        Err(problem) => {
            error!(target: "kafka.Kafka$", "{FATAL} {problem}");
            return ExitCode::FAILURE;
        }
    };
    // The agents and the log4j file have lines of their own.
    let is_unused =
        |options: String| !options.contains("-javaagent:") && !options.contains(kedge_config::log4j::FILE_PROPERTY);
    if let Some(line) = environment::for_a_jvm(|name| std::env::var(name).is_ok_and(is_unused)) {
        info!(target: "kafka.server.KafkaConfig", "{line}");
    }
    let file = args.file.map(|file| format!(" ({})", file.display())).unwrap_or_default();
    for warning in &warnings {
        if warning.is_informational() {
            info!(target: "kafka.server.KafkaConfig", "{warning}");
        } else {
            warn!(target: "kafka.server.KafkaConfig", "{warning}{file}");
        }
    }
    raise_limit();
    match serve(config) {
        Ok(Ending::Stopped(_) | Ending::Abandoned) => ExitCode::SUCCESS,
        Ok(Ending::Failed) => ExitCode::FAILURE,
        Ok(Ending::Restart) => {
            warn!(target: "kafka.Kafka$", "starting again, as soon as the log directories respond");
            drop(flush_on_return);
            eprintln!("cannot start again: {}", startup::restart_process());
            ExitCode::FAILURE
        }
        Err(problem) => {
            error!(target: "kafka.Kafka$", "{FATAL} {problem}");
            ExitCode::FAILURE
        }
    }
}

fn serve(config: KafkaConfig) -> Result<Ending, ToolError> {
    let threads = Threads::start(config.log_dirs.len())?;
    free_memory::keep_returning()?;
    let ended = threads.main.block_on(async {
        // Installed before anything is started, so that a signal in between is not lost.
        let stop = StopSignals::install()?;
        run_until(config, &threads.handles(), stop.wait()).await
    });
    match ended {
        Ok(ending) => threads.end(ending),
        Err(_) => threads.shut_down(),
    }
    ended
}

/// Runs a node until `stop` is done. A node that has not started by then is abandoned: it holds no leadership to hand over.
async fn run_until(
    config: KafkaConfig,
    threads: &ThreadHandles,
    stop: impl Future<Output = ()>,
) -> Result<Ending, ToolError> {
    let has_started = AtomicBool::new(false);
    let (stop_node, stopped) = oneshot::channel();
    // The node waits for this only once it serves.
    let stopped = async {
        has_started.store(true, Ordering::Relaxed);
        sd_notify::tell(SdState::Ready);
        // A dropped sender means that the process ends as well.
        let _ = stopped.await;
    };
    let mut node = pin!(startup::run(config, threads, stopped));
    tokio::select! {
        ended = &mut node => return ended.map_err(ToolError::new),
        () = stop => sd_notify::tell(SdState::Stopping),
    }
    startup::forbid_restart();
    if !has_started.load(Ordering::Relaxed) {
        warn!(target: "kafka.server.KafkaServer", "stopped before startup was complete");
        return Ok(Ending::Abandoned);
    }
    // The node may have ended by itself just now.
    let _ = stop_node.send(());
    // The operator wants the node to stay down.
    node.await.map(|ending| if ending == Ending::Restart { Ending::Failed } else { ending }).map_err(ToolError::new)
}

/// The signals that a node reacts to.
///
/// SIGTERM always causes a controlled shutdown, with exit code 0. SIGINT does the same.
///
/// SIGHUP does not stop the node. Apache Kafka shuts down on it, but that is a side effect of the JVM, which stops a broker whose operator
/// closes the terminal. By convention, a daemon takes SIGHUP as a request to reopen its files. So the node reopens its `--log-file`, which
/// `kafka-server-start.sh -daemon` passes, and logs an INFO line; logrotate then needs no `copytruncate`. Without that flag, the log goes to
/// standard output and there is nothing to reopen. `kedge_node::security` has a handler of its own, which reloads the TLS keystores and
/// truststores for new connections. SIGHUP never changes a role, a listener or a config key. A script that stops Apache Kafka with
/// `kill -HUP` has to send SIGTERM instead, as `kafka-server-stop.sh` does.
///
/// If SIGINT or SIGHUP was ignored when the process started, as `/proc/self/status` shows, it gets no handler here and stays ignored, as in
/// the JVM. `nohup` ignores SIGHUP, and a shell without job control ignores SIGINT for a command that it starts with `&`. Both do so to protect
/// the process from the terminal. A node with TLS reloads its certificates at SIGHUP even then.
struct StopSignals {
    terminate: Signal,
    interrupt: Option<Signal>,
    hang_up: Option<Signal>,
}

impl StopSignals {
    fn install() -> std::io::Result<StopSignals> {
        let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
        let unless_ignored = |kind: SignalKind| {
            if is_ignored(&status, kind.as_raw_value()) { Ok(None) } else { signal(kind).map(Some) }
        };
        Ok(StopSignals {
            terminate: signal(SignalKind::terminate())?,
            interrupt: unless_ignored(SignalKind::interrupt())?,
            hang_up: unless_ignored(SignalKind::hangup())?,
        })
    }

    /// Returns at the first SIGTERM or SIGINT. Until then, it reopens the log file at each SIGHUP.
    async fn wait(mut self) {
        loop {
            let name = tokio::select! {
                _ = self.terminate.recv() => "SIGTERM",
                () = received(&mut self.interrupt) => "SIGINT",
                () = received(&mut self.hang_up) => {
                    kedge_logging::reopen();
                    continue;
                }
            };
            info!("Terminating process due to signal {name}");
            return;
        }
    }
}

async fn received(signal: &mut Option<Signal>) {
    match signal {
        Some(signal) => drop(signal.recv().await),
        None => std::future::pending().await,
    }
}

/// Whether a signal stands in the `SigIgn` mask of `/proc/self/status`.
fn is_ignored(status: &str, signal: i32) -> bool {
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let mask = mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok()).unwrap_or(0);
    mask >> (signal - 1) & 1 == 1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_inherited_ignored_is_read_from_the_mask() {
        let status = "Name:\tkedge\nSigBlk:\t0000000000000000\nSigIgn:\t0000000000001003\nSigCgt:\t0000000000000000\n";
        assert!(is_ignored(status, 1) && is_ignored(status, 2) && is_ignored(status, 13));
        assert!(!is_ignored(status, 15) && !is_ignored("", 1));
    }

    #[test]
    fn overrides_are_cut_at_the_first_equals_sign() {
        assert_eq!(parse_override("a=b=c"), Ok(("a".to_owned(), "b=c".to_owned())));
        assert_eq!(parse_override(" a ="), Ok(("a".to_owned(), String::new())));
        assert!(parse_override("a").is_err() && parse_override("=b").is_err());
    }
}
