//! The transcript of a reassignment tool: each command and its output.

use kedge_harness::{SOON, cluster::CHROOT};
use kedge_real_parts::{ClassPath, JavaTool, ToolOutput, eventually};

use super::subject::Subject;

/// Whose `kafka-reassign-partitions.sh`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tool {
    /// Kafka's, of 3.9.2.
    Apache,
    /// Ours.
    Kedge,
    /// Kafka's, of 2.0.0, which knows only ZooKeeper.
    Old,
}

/// Where all partitions of `orders` are in the beginning and at the end, and where they go between.
const HOME: &str = r#"{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[1,2]},{"topic":"orders","partition":1,"replicas":[2,1]}]}"#;
const AWAY: &str = r#"{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[2,3]},{"topic":"orders","partition":1,"replicas":[3,1]}]}"#;
/// Slower than anybody waits, and faster than anybody measures.
const SLOW: &str = "1000";
const FAST: &str = "100000000";

pub(crate) struct Transcript<'a> {
    subject: &'a Subject,
    tool: Tool,
    text: String,
}

impl<'a> Transcript<'a> {
    pub(crate) fn of(subject: &'a Subject, tool: Tool) -> Transcript<'a> {
        Transcript { subject, tool, text: String::new() }
    }

    fn run(&self, words: &[&str]) -> ToolOutput {
        let site = &self.subject.site;
        match self.tool {
            Tool::Kedge => self.subject.kedge(&[&["reassign"], words].concat()),
            Tool::Apache => JavaTool::new(site, "org.apache.kafka.tools.reassign.ReassignPartitionsCommand")
                .args(["--bootstrap-server", &self.subject.bootstrap])
                .args(words.iter().copied())
                .run()
                .unwrap(),
            Tool::Old => {
                let zookeeper = self.subject.zookeeper.as_ref().expect("the old tool knows only ZooKeeper");
                let tool =
                    JavaTool::new(site, "kafka.admin.ReassignPartitionsCommand").of_version(ClassPath::Kafka2_0_0);
                tool.args(["--zookeeper", &zookeeper.connect_string(CHROOT)]).args(words.iter().copied()).run().unwrap()
            }
        }
    }

    /// Exit code and standard output to these flags. The file that they name has this JSON.
    fn ask(&self, flags: &str, json: &str) -> String {
        let file = self.subject.site.directory().join("moves.json");
        std::fs::write(&file, json).unwrap();
        let file = file.display().to_string();
        let words: Vec<&str> = flags.split(' ').map(|word| if word == "FILE" { &file } else { word }).collect();
        let output = self.run(&words);
        // What follows an exception's text is for programmers.
        let mut lines: Vec<&str> = output.stdout.split_inclusive('\n').collect();
        if let Some(error) = lines.iter().position(|line| line.starts_with("Error: ")) {
            lines.truncate(error + 1);
        }
        let here = self.subject.site.directory().display().to_string();
        format!("{flags} -> {:?}\n{}", output.exit_code().unwrap(), lines.concat().replace(&here, "…"))
    }

    fn tell(&mut self, flags: &str, json: &str) {
        let told = self.ask(flags, json);
        self.text.push_str(&told);
        // Not every text ends its line.
        self.text.push_str("\n\n");
    }

    /// Asks until nothing is in progress, and the broker that is asked knows it.
    fn tell_the_end(&mut self, flags: &str, json: &str) {
        let ask = || {
            Some(self.ask(flags, json)).filter(|told| !told.contains("in progress") && !told.contains("rather than"))
        };
        let told = eventually(SOON * 2, "the end of the moves", ask).unwrap();
        self.text.push_str(&told);
        self.text.push_str("\n\n");
    }

    pub(crate) fn moves(mut self) -> String {
        let only = |index: &str| {
            format!(r#"{{"version":1,"partitions":[{{"topic":"orders","partition":{index},"replicas":[3,1]}}]}}"#)
        };
        self.tell("--list", "");
        self.tell(
            "--generate --topics-to-move-json-file FILE --broker-list 3",
            r#"{"version":1,"topics":[{"topic":"notes"}]}"#,
        );
        for json in [&only("7"), &only("0").replace("orders", "nothing"), &only("0").replace("3,1", "9"), "{}"] {
            self.tell("--execute --reassignment-json-file FILE", json);
        }
        self.tell(&format!("--execute --reassignment-json-file FILE --throttle {SLOW}"), AWAY);
        self.tell("--list", "");
        self.tell("--verify --reassignment-json-file FILE", AWAY);
        self.tell("--execute --reassignment-json-file FILE", AWAY);
        self.tell("--cancel --reassignment-json-file FILE --preserve-throttles", &only("1"));
        self.tell(&format!("--execute --additional --reassignment-json-file FILE --throttle {FAST}"), AWAY);
        self.tell_the_end("--verify --reassignment-json-file FILE", AWAY);
        self.tell("--verify --reassignment-json-file FILE --preserve-throttles", HOME);
        self.tell("--cancel --reassignment-json-file FILE", AWAY);
        self.tell("--execute --reassignment-json-file FILE", HOME);
        self.tell_the_end("--verify --reassignment-json-file FILE", HOME);
        for directory in self.subject.log_dirs[0].iter().rev() {
            let place = format!(r#""replicas":[1,2],"log_dirs":["{}","any"]"#, directory.display());
            let json = HOME.replace(r#""replicas":[1,2]"#, &place);
            let throttled = format!("--execute --reassignment-json-file FILE --replica-alter-log-dirs-throttle {FAST}");
            self.tell(&throttled, &json);
            self.tell_the_end("--verify --reassignment-json-file FILE", &json);
        }
        self.text
    }

    /// The old tool: through a znode, and without a way to cancel.
    pub(crate) fn old_moves(mut self) -> String {
        self.tell(
            "--generate --topics-to-move-json-file FILE --broker-list 3",
            r#"{"version":1,"topics":[{"topic":"notes"}]}"#,
        );
        self.tell(&format!("--execute --reassignment-json-file FILE --throttle {SLOW}"), AWAY);
        self.tell("--verify --reassignment-json-file FILE", AWAY);
        self.tell(&format!("--execute --reassignment-json-file FILE --throttle {FAST}"), AWAY);
        self.tell_the_end("--verify --reassignment-json-file FILE", AWAY);
        self.tell("--execute --reassignment-json-file FILE", HOME);
        self.tell_the_end("--verify --reassignment-json-file FILE", HOME);
        self.text
    }
}
