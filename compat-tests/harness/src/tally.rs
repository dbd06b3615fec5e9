//! Runs `clients/Tally.java`: a Kafka Streams application with exactly-once in a streams group, which checks its own results.

use std::{fs, path::PathBuf};

use kedge_real_parts::{ClassPath, JavaProgram, ManagedProcess, TestSite};

use crate::{SOON, load::client_source, tools::run_tool, topics::create_in_sync};

/// The running program. Its group and its output topic are named `tally`, and it reads `votes`.
pub struct Tally {
    process: ManagedProcess,
    stop_file: PathBuf,
}

impl Tally {
    /// Creates the topics on three brokers, gives the group standby tasks, and starts the program.
    pub fn start(site: &TestSite, bootstrap: &str) -> Tally {
        run_tool(site, bootstrap, "configs --alter --group tally --add-config streams.num.standby.replicas=1");
        create_in_sync(bootstrap, "votes", (3, 3), &[]);
        create_in_sync(bootstrap, "tally", (1, 3), &[]);
        let stop_file = site.directory().join("stop-tally");
        let program = JavaProgram::compile_for(site, &client_source("Tally.java"), ClassPath::Kafka4_4_0).unwrap();
        let command = program.command(ClassPath::Kafka4_4_0, [bootstrap, stop_file.to_str().unwrap()]).unwrap();
        Tally { process: ManagedProcess::spawn(site, "tally", command).unwrap(), stop_file }
    }

    /// Waits until the application runs in its streams group, and has counted records that were written after this call.
    pub fn go_on(&mut self) {
        self.process.wait_for_log_line(&["standby tasks"], 2 * SOON).unwrap();
        let mut goal = None;
        loop {
            let mark = self.process.log_mark();
            let line = self.process.wait_for_log_line_after(mark, &["counted "], 2 * SOON).unwrap();
            let (counted, sent) = line.trim_start_matches("counted ").split_once(" of ").unwrap();
            if counted.parse::<u64>().unwrap() > *goal.get_or_insert(sent.trim().parse().unwrap()) {
                return;
            }
        }
    }

    /// Ends the input, and waits until all of it was counted and the application has left its group.
    pub fn verify(&mut self) {
        fs::write(&self.stop_file, "").unwrap();
        println!("{}", self.process.wait_for_log_line(&["verified "], 2 * SOON).unwrap());
    }
}
