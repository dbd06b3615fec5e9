//! The programs of Kafka Streams' own system tests, with `exactly_once_v2`.

use kedge_real_parts::{ClassPath, JavaTool, TestSite};

use super::tools::run_tool;

/// What `StreamsSmokeTest` reads and writes.
pub const SMOKE_TOPICS: &str =
    "data fk echo max min min-suppressed min-raw dif sum sws-raw sws-suppressed cnt avg tagg";

/// `class` is `StreamsEosTest` or `StreamsSmokeTest`.
pub fn program(site: &TestSite, bootstrap: &str, class: &str, command: &str) -> JavaTool {
    let (file, state) =
        (site.directory().join(format!("{command}.properties")), site.directory().join("streams-state"));
    let lines = "processing.guarantee=exactly_once_v2\nsession.timeout.ms=6000\nheartbeat.interval.ms=1000";
    std::fs::write(&file, format!("bootstrap.servers={bootstrap}\nstate.dir={}\n{lines}\n", state.display())).unwrap();
    let program = JavaTool::new(site, &format!("org.apache.kafka.streams.tests.{class}"));
    program.of_version(ClassPath::Applications3_9_2).args([&file.display().to_string(), command])
}

/// Creates each of the space-separated `topics` with three partitions.
pub fn create_topics(site: &TestSite, bootstrap: &str, topics: &str, replicas: usize) {
    for topic in topics.split(' ') {
        let line = format!("topics --create --topic {topic} --partitions 3 --replication-factor {replicas}");
        run_tool(site, bootstrap, &line);
    }
}
