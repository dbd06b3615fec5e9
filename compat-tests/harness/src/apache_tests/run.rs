//! Runs Apache Kafka's own integration tests, with the Java code of `compat-tests/apache-tests`.
//!
//! Some tests connect to made-up hosts, and Kafka's harnesses use fixed ports. So each JVM has a network namespace of its own.

use std::{
    fs,
    net::Ipv4Addr,
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, Instant},
};

use kedge_real_parts::{HostNetwork, KedgeProcess, ManagedProcess, Parts, TestSite};

use super::{ExpectedFailures, Suite, TestResult, Verdict};
use crate::network::NoNamespaces;

const BUILD_DEADLINE: Duration = Duration::from_secs(120);
const RUN_DEADLINE: Duration = Duration::from_secs(2 * 60 * 60);
const SOURCES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../apache-tests/java");
const JVM_FLAGS: &[&str] = &[
    "-XX:+UnlockDiagnosticVMOptions",
    concat!(
        "-XX:CompilerDirectivesFile=",
        env!("CARGO_MANIFEST_DIR"),
        "/../apache-tests/java/compiler-directives.json"
    ),
    "-XX:+UseSerialGC",
    // Its file is named after the process ID, which is the same in every PID namespace.
    "-XX:-UsePerfData",
    "-Xmx2g",
    "-Xss4m",
    // Kafka's own build opens these packages to its tests.
    "--add-opens=java.base/java.lang=ALL-UNNAMED",
    "--add-opens=java.base/java.util=ALL-UNNAMED",
    "--add-opens=java.base/java.nio=ALL-UNNAMED",
    "--add-opens=java.security.jgss/sun.security.krb5=ALL-UNNAMED",
];

/// What to run, and how.
#[derive(Clone, Copy, Debug)]
pub struct Run<'a> {
    /// The release of Apache Kafka whose tests these are.
    pub suite: &'static Suite,
    /// Each is `Class` or `Class#method`, with a class of `classes.txt`.
    pub tests: &'a [&'a str],
    /// How many classes run at the same time. The [timed](Suite::is_timed) ones run first, and at most one on each core.
    pub jvms: u8,
    /// Tests Apache Kafka itself, and expects every test to pass.
    pub against_apache: bool,
    /// A test continues after a failed assertion, so that its file shows all of them.
    pub keep_going: bool,
}

impl Run<'_> {
    /// Most tests spend their time waiting, so this many JVMs keep two cores busy.
    pub const JVMS: u8 = 6;

    /// Runs the tests. Each class leaves its results, its stack traces and its nodes' logs in a directory under `results` in the site.
    pub fn execute(&self, site: &TestSite) -> Result<Verdict, NoNamespaces> {
        let names: Vec<String> = (1..=self.jvms).map(|number| format!("jvm{number}")).collect();
        let addresses = (1..).map(|number| Ipv4Addr::new(192, 168, 57, number));
        let hosts: Vec<(&str, Ipv4Addr)> = names.iter().map(String::as_str).zip(addresses).collect();
        let network = HostNetwork::create("apache-tests", &hosts).unwrap();
        if let Some(reason) = network.refused() {
            return Err(NoNamespaces(reason.to_owned()));
        }
        let output = site.unique_directory("results").unwrap();
        let expected = self.suite.expected_failures();
        let class_path = self.build(site);

        let deadline = Instant::now() + RUN_DEADLINE;
        let (timed, others): (Vec<&str>, Vec<&str>) = self.tests.iter().partition(|test| self.suite.is_timed(test));
        let cores = std::thread::available_parallelism().unwrap().get();
        for (tests, jvms) in [(timed, cores), (others, names.len())].into_iter().filter(|(tests, _)| !tests.is_empty())
        {
            let plan = self.write_plan(site, &tests, &output, &expected);
            let start = |(index, name): (usize, &String)| {
                let temporary = site.unique_directory(name).unwrap();
                let command = runner(self.suite, &class_path, &plan, &temporary);
                ManagedProcess::spawn(site, name, network.host(index).command(command)).unwrap()
            };
            for mut jvm in Vec::from_iter(names.iter().take(jvms).enumerate().map(start)) {
                let status = jvm.wait_for_exit(deadline.saturating_duration_since(Instant::now())).unwrap();
                assert!(status.success(), "{} ended with {status}", jvm.name());
            }
        }
        let expected = if self.against_apache { ExpectedFailures::default() } else { expected };
        Ok(Verdict::of(self.suite, self.tests, &read_results(&output), &expected))
    }

    /// Writes the file that `Plan.java` reads.
    fn write_plan(&self, site: &TestSite, tests: &[&str], output: &Path, expected: &ExpectedFailures) -> PathBuf {
        let with_package =
            |test: &&str| self.suite.qualified(test).unwrap_or_else(|| panic!("classes.txt does not have {test}"));
        let plan = serde_json::json!({
            "kedge": fs::canonicalize(KedgeProcess::binary().unwrap()).unwrap(),
            "output": output,
            "tests": tests.iter().map(with_package).collect::<Vec<_>>(),
            "excluded": expected.excluded(),
            "wordingAssertions": expected.wording_assertions(),
            "keepGoing": self.keep_going,
        });
        let path = site.directory().join("plan.json");
        fs::write(&path, plan.to_string()).unwrap();
        path
    }

    /// Compiles the Java code and patches Kafka's classes. Returns the class path of the run.
    fn build(&self, site: &TestSite) -> String {
        let parts = Parts::locate().unwrap();
        let classes = site.unique_directory("classes").unwrap();
        let jars = parts.class_path(self.suite.jars).unwrap();
        let own_sources = self.suite.directory().join("java");
        let class_path = format!("{}:{SOURCES}:{}:{jars}", classes.display(), own_sources.display());

        let mut compile = Command::new(parts.javac());
        // The compiler is also the linter. The two warnings that are off concern the jars.
        compile.args(["-J-XX:TieredStopAtLevel=1", "-Xlint:all,-path,-classfile", "-Werror", "-proc:none"]);
        compile.args(["-cp", &jars, "-d"]).arg(&classes);
        for sources in [Path::new(SOURCES), &own_sources] {
            compile.args(fs::read_dir(sources.join("kedge")).unwrap().map(|file| file.unwrap().path()));
        }
        site.run("javac", compile, BUILD_DEADLINE).unwrap().success().unwrap();

        let mut patch = Command::new(parts.java(self.suite.jars));
        patch.args(JVM_FLAGS).args(["-cp", &class_path, "kedge.Patcher"]).arg(&classes);
        patch.arg(if self.against_apache { "apache" } else { "kedge" });
        site.run("patcher", patch, BUILD_DEADLINE).unwrap().success().unwrap();
        class_path
    }
}

/// The command of one JVM. It is the first process of a PID namespace, so the nodes that it starts cannot outlive it.
fn runner(suite: &Suite, class_path: &str, plan: &Path, temporary: &Path) -> Command {
    let mut command = Command::new("unshare");
    command
        .args(["--pid", "--kill-child", "--mount-proc"])
        .arg(Parts::locate().unwrap().java(suite.jars))
        .args(JVM_FLAGS);
    // Mockito would otherwise attach this agent through a socket that is named after the process ID.
    let agent = class_path.split(':').find(|jar| jar.contains("byte-buddy-agent")).expect("a dependency of Mockito");
    command.arg(format!("-javaagent:{agent}"));
    command.arg(format!("-Djava.io.tmpdir={}", temporary.display())).arg(format!("-Dkedge.plan={}", plan.display()));
    command.args(["-cp", class_path, "kedge.Runner"]).current_dir(temporary);
    command
}

fn read_results(output: &Path) -> Vec<TestResult> {
    let mut results = Vec::new();
    for class in fs::read_dir(output).unwrap().map(|class| class.unwrap().path()) {
        assert!(class.join("finished").exists(), "the run of {} was cut short", class.display());
        let lines = fs::read_to_string(class.join("results.jsonl")).unwrap();
        results.extend(lines.lines().map(|line| serde_json::from_str::<TestResult>(line).unwrap()));
    }
    results.sort_by(|one, other| one.test.cmp(&other.test));
    results
}
