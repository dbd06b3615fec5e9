//! Java programs: the virtual machine's command line, and Kafka's command line tools by their main class.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use crate::{ClassPath, Host, ManagedProcess, Parts, PartsError, TestSite, ToolOutput, tool};

// C1 alone and the serial collector: about a third less CPU time over a short life.
const FAST_START_FLAGS: &[&str] = &["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"];
// As bin/kafka-run-class.sh of Apache Kafka 3.9 has them.
const SHIPPED_FLAGS: &[&str] = &[
    "-server",
    "-XX:+UseG1GC",
    "-XX:MaxGCPauseMillis=20",
    "-XX:InitiatingHeapOccupancyPercent=35",
    "-XX:+ExplicitGCInvokesConcurrent",
    // Not in that script. The time of a compiler thread that has ended could not be left out of a measurement.
    "-XX:-UseDynamicNumberOfCompilerThreads",
];
const TOOL_LOG4J: &str = include_str!("../log4j/tool.properties");
const TOOL_HEAP: &str = "-Xmx256m";
const TOOL_DEADLINE: Duration = Duration::from_secs(60);

/// `java FLAGS -cp …` with the flags that make short-lived machines cheap; the caller adds the main class.
pub(crate) fn java_command(class_path: ClassPath, flags: &[String]) -> Result<Command, PartsError> {
    command_with(class_path, None, flags)
}

/// As [`java_command`] with the flags that Kafka's own start scripts give a broker.
pub(crate) fn shipped_command(class_path: ClassPath, flags: &[String]) -> Result<Command, PartsError> {
    let parts = Parts::locate()?;
    Ok(tuned_command(parts.java(class_path), &parts.class_path(class_path)?, SHIPPED_FLAGS, flags))
}

/// As [`java_command`], optionally with a directory of the caller's own classes.
pub(crate) fn command_with(part: ClassPath, classes: Option<&Path>, flags: &[String]) -> Result<Command, PartsError> {
    let parts = Parts::locate()?;
    let mut class_path = parts.class_path(part)?;
    if let Some(classes) = classes {
        // Last, because the JVM uses an archive only if the class path begins with the archived one.
        class_path = format!("{class_path}:{}", classes.display());
    }
    let mut command = tuned_command(parts.java(part), &class_path, FAST_START_FLAGS, flags);
    let archive = parts.class_archive(part)?;
    if archive.exists() {
        command.arg(format!("-XX:SharedArchiveFile={}", archive.display()));
    }
    Ok(command)
}

fn tuned_command(java: &Path, class_path: &str, tuning: &[&str], flags: &[String]) -> Command {
    let mut command = Command::new(java);
    command.args(tuning).args(flags).arg("-cp").arg(class_path);
    command
}

/// The flag that points log4j 1 (or reload4j) at a properties file.
pub(crate) fn log4j_flag(file: &Path) -> String {
    format!("-Dlog4j.configuration=file:{}", file.display())
}

/// Writes the logging configuration of tools and clients, and returns its path.
pub(crate) fn write_tool_log4j(site: &TestSite) -> Result<PathBuf, PartsError> {
    let log4j = site.directory().join("log4j-tool.properties");
    std::fs::write(&log4j, TOOL_LOG4J).map_err(PartsError::io(log4j.display().to_string()))?;
    Ok(log4j)
}

/// One call of a main class of Apache Kafka 3.9.2, or of another version ([`Self::of_version`]). It runs with 256 MiB of heap, logs warnings to standard error, and is
/// given 60 s unless [`Self::deadline`] says otherwise.
#[derive(Clone, Debug)]
pub struct JavaTool {
    site: TestSite,
    host: Host,
    class_path: ClassPath,
    main_class: String,
    args: Vec<String>,
    input: String,
    deadline: Duration,
}

impl JavaTool {
    /// Any main class of the Kafka class path.
    pub fn new(site: &TestSite, main_class: &str) -> JavaTool {
        JavaTool {
            site: site.clone(),
            host: Host::loopback(),
            class_path: ClassPath::Kafka3_9_2,
            main_class: main_class.to_owned(),
            args: Vec::new(),
            input: String::new(),
            deadline: TOOL_DEADLINE,
        }
    }

    fn with_bootstrap(site: &TestSite, main_class: &str, bootstrap: &str) -> JavaTool {
        JavaTool::new(site, main_class).args(["--bootstrap-server", bootstrap])
    }

    /// `kafka-topics`.
    pub fn topics(site: &TestSite, bootstrap: &str) -> JavaTool {
        JavaTool::with_bootstrap(site, "org.apache.kafka.tools.TopicCommand", bootstrap)
    }

    /// `kafka-configs`.
    pub fn configs(site: &TestSite, bootstrap: &str) -> JavaTool {
        JavaTool::with_bootstrap(site, "kafka.admin.ConfigCommand", bootstrap)
    }

    /// `kafka-consumer-groups`.
    pub fn consumer_groups(site: &TestSite, bootstrap: &str) -> JavaTool {
        JavaTool::with_bootstrap(site, "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand", bootstrap)
    }

    /// `kafka-get-offsets`.
    pub fn get_offsets(site: &TestSite, bootstrap: &str) -> JavaTool {
        JavaTool::with_bootstrap(site, "org.apache.kafka.tools.GetOffsetShell", bootstrap)
    }

    /// `kafka-producer-perf-test`, without a limit on the throughput. Further arguments continue `--producer-props`.
    pub fn producer_performance(
        site: &TestSite,
        bootstrap: &str,
        topic: &str,
        records: usize,
        size: usize,
    ) -> JavaTool {
        let line = format!("--topic {topic} --num-records {records} --record-size {size} --throughput -1");
        let tool = JavaTool::new(site, "org.apache.kafka.tools.ProducerPerformance").args(line.split(' '));
        tool.args(["--producer-props", &format!("bootstrap.servers={bootstrap}")])
    }

    /// `kafka-metadata-quorum`; add `describe --status` or `describe --replication`.
    pub fn metadata_quorum(site: &TestSite, bootstrap: &str) -> JavaTool {
        JavaTool::with_bootstrap(site, "org.apache.kafka.tools.MetadataQuorumCommand", bootstrap)
    }

    /// `kafka-console-producer`; its records are the lines of [`Self::input`].
    pub fn console_producer(site: &TestSite, bootstrap: &str, topic: &str) -> JavaTool {
        JavaTool::with_bootstrap(site, "kafka.tools.ConsoleProducer", bootstrap).args(["--topic", topic])
    }

    /// `kafka-console-consumer` from the earliest offset; add `--max-messages` so that it ends.
    pub fn console_consumer(site: &TestSite, bootstrap: &str, topic: &str) -> JavaTool {
        JavaTool::with_bootstrap(site, "org.apache.kafka.tools.consumer.ConsoleConsumer", bootstrap).args([
            "--topic",
            topic,
            "--from-beginning",
        ])
    }

    /// `kafka-dump-log`; add `--files` and, for the metadata log, `--cluster-metadata-decoder`.
    pub fn dump_log(site: &TestSite) -> JavaTool {
        JavaTool::new(site, "kafka.tools.DumpLogSegments")
    }

    /// `kafka-storage`.
    pub fn storage(site: &TestSite) -> JavaTool {
        JavaTool::new(site, "kafka.tools.StorageTool")
    }

    /// ZooKeeper's shell, the one of Kafka's class path: it works against every server version.
    ///
    /// Another thread prints the event of its connection. Without `-waitforconnection`, that may come after the answer or within it.
    pub fn zookeeper_shell(site: &TestSite, connect_string: &str) -> JavaTool {
        JavaTool::new(site, "org.apache.zookeeper.ZooKeeperMain").args([
            "-server",
            connect_string,
            "-waitforconnection",
        ])
    }

    /// Takes the main class from the class path of another version.
    #[must_use]
    pub fn of_version(mut self, class_path: ClassPath) -> JavaTool {
        self.class_path = class_path;
        self
    }

    /// Runs it on that host.
    #[must_use]
    pub fn on(mut self, host: &Host) -> JavaTool {
        self.host = host.clone();
        self
    }

    /// Adds arguments.
    #[must_use]
    pub fn args<I: IntoIterator<Item = S>, S: Into<String>>(mut self, args: I) -> JavaTool {
        self.args.extend(args.into_iter().map(Into::into));
        self
    }

    /// Sets its standard input.
    #[must_use]
    pub fn input(mut self, input: impl Into<String>) -> JavaTool {
        self.input = input.into();
        self
    }

    /// Sets how long [`Self::run`] waits for the end.
    #[must_use]
    pub fn deadline(mut self, deadline: Duration) -> JavaTool {
        self.deadline = deadline;
        self
    }

    /// Runs it to its end, whatever its exit code: [`ToolOutput::success`] checks that.
    ///
    /// # Errors
    /// [`PartsError`] if it cannot be started or does not end in time.
    pub fn run(self) -> Result<ToolOutput, PartsError> {
        let name = self.main_class.rsplit('.').next().unwrap_or(&self.main_class);
        tool::run_to_end(&self.site, name, self.command()?, &self.input, self.deadline)
    }

    /// Starts it as a process of its own, for tools that run until they are stopped. It gets no standard input.
    ///
    /// # Errors
    /// [`PartsError`] if it cannot be started.
    pub fn spawn(self, name: &str) -> Result<ManagedProcess, PartsError> {
        ManagedProcess::spawn(&self.site, name, self.command()?)
    }

    /// Its command line, for who starts it in another way.
    ///
    /// # Errors
    /// [`PartsError`] if the class path is missing.
    pub fn command(&self) -> Result<Command, PartsError> {
        let log4j = write_tool_log4j(&self.site)?;
        let mut command = java_command(self.class_path, &[TOOL_HEAP.to_owned(), log4j_flag(&log4j)])?;
        command.arg(&self.main_class).args(&self.args);
        Ok(self.host.command(command))
    }
}
