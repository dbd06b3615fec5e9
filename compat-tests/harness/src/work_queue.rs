//! Runs `clients/WorkQueue.java`: a share group that checks what it is delivered.

use std::{fs, path::PathBuf};

use kedge_real_parts::{ClassPath, JavaProgram, ManagedProcess, TestSite};

use crate::{SOON, load::client_source, tools::run_tool, topics::create_in_sync};

/// The running program. Its topic and its group are named `jobs`.
pub struct WorkQueue {
    process: ManagedProcess,
    stop_file: PathBuf,
}

impl WorkQueue {
    /// Creates the topics on three brokers, configures the group, and starts the program.
    pub fn start(site: &TestSite, bootstrap: &str) -> WorkQueue {
        let configs = "share.auto.offset.reset=earliest,share.isolation.level=read_committed,\
                       errors.deadletterqueue.topic.name=dlq.jobs,errors.deadletterqueue.copy.record.enable=true";
        run_tool(
            site,
            bootstrap,
            &format!("configs --alter --entity-type groups --entity-name jobs --add-config {configs}"),
        );
        create_in_sync(bootstrap, "dlq.jobs", (2, 3), &[("errors.deadletterqueue.group.enable", "true")]);
        create_in_sync(bootstrap, "jobs", (3, 3), &[]);
        let stop_file = site.directory().join("stop-jobs");
        let program = JavaProgram::compile_for(site, &client_source("WorkQueue.java"), ClassPath::Kafka4_4_0).unwrap();
        let command = program.command(ClassPath::Kafka4_4_0, [bootstrap, "jobs", stop_file.to_str().unwrap()]).unwrap();
        WorkQueue { process: ManagedProcess::spawn(site, "jobs", command).unwrap(), stop_file }
    }

    /// Waits until a few hundred more jobs were accepted.
    pub fn go_on(&mut self) {
        for _ in 0..5 {
            let mark = self.process.log_mark();
            self.process.wait_for_log_line_after(mark, &["accepted "], 2 * SOON).unwrap();
        }
    }

    /// Ends the production of jobs, and waits for the program's verdict.
    pub fn verify(&mut self) {
        fs::write(&self.stop_file, "").unwrap();
        println!("{}", self.process.wait_for_log_line(&["verified "], 2 * SOON).unwrap());
    }

    /// After [`WorkQueue::verify`], waits until every failed job was found in the dead-letter queue. This holds only for Kedge: when a
    /// leader of Apache Kafka stops, it writes entries without their records, or none.
    pub fn verify_dead_letters(&mut self) {
        self.process.wait_for_log_line(&["dead letters are complete"], SOON).unwrap();
    }
}
