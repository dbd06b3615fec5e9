//! The three clients of the wide suite. Each is a program that runs for the whole case.
//!
//! Its arguments are the bootstrap address and, for TLS, the path of the certificate to trust. It reads one step from each line of its
//! input, `OPERATION TOPIC COUNT WIDTH NAME`, and then prints `step done`. It exits after any error.
//!
//! | Operation | What it does `COUNT` times | `NAME` |
//! |---|---|---|
//! | `produce` | Sends a record of `WIDTH` bytes | The codec |
//! | `consume` | Reads a record as a member of a group, and commits at the end | The group |
//! | `transact` | Commits a transaction with a record for each of `WIDTH` partitions | The transactional ID |
//! | `join` | Creates a consumer, waits for its assignment, and closes it | The group |
//! | `commit` | Commits an offset for each of `WIDTH` partitions | The group |
//! | `fetch-offsets`, `describe-group` | Asks for the group's offsets, or its description | The group |
//! | `list-offsets` | Searches `WIDTH` partitions by time | |
//! | `describe-topics`, `describe-configs`, `alter-configs` | Sends one request for `WIDTH` topics, `TOPIC-0` and so on | |

use std::{io::Write, process::ChildStdin, time::Duration};

use kedge_harness::load::client_source;
use kedge_real_parts::{ClassPath, GoClient, JavaProgram, ManagedProcess, Python, TestSite};

const STEP_DEADLINE: Duration = Duration::from_secs(180);

pub(super) struct Client {
    pub(super) name: &'static str,
    process: ManagedProcess,
    input: ChildStdin,
}

impl Client {
    pub(super) fn start_all(site: &TestSite, args: &[&str]) -> [Client; 3] {
        let java = JavaProgram::compile(site, &client_source("Workload.java")).unwrap();
        let mut java = java.command(ClassPath::Kafka4_4_0, args).unwrap();
        // An application has the optimizing compiler, and fills its batches faster with it.
        java.env("_JAVA_OPTIONS", "-XX:TieredStopAtLevel=4 -Xmx512m");
        let commands = [
            ("Java", java),
            ("librdkafka", Python::command(&client_source("workload.py"), args).unwrap()),
            ("franz-go", GoClient::command("workload", args).unwrap()),
        ];
        commands.map(|(name, command)| {
            let (process, input) = ManagedProcess::spawn_with_input(site, name, command).unwrap();
            Client { name, process, input }
        })
    }

    pub(super) fn run(&mut self, operation: &str, topic: &str, count: usize, width: usize, name: &str) {
        let mark = self.process.log_mark();
        writeln!(self.input, "{operation} {topic} {count} {width} {name}").unwrap();
        self.process.wait_for_log_line_after(mark, &["step done"], STEP_DEADLINE).unwrap();
    }
}
