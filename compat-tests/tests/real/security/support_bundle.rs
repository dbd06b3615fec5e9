//! `kedge support-bundle` on a secured cluster that has a different secret in every place that can hold one.

#[cfg(feature = "long")]
mod long;
mod planted;
mod subject;

use std::{collections::BTreeMap, fs, os::unix::fs::PermissionsExt as _};

use kedge_harness::{SOON, hooked::write_script};
use kedge_real_parts::KedgeProcess;
use serde_json::Value;

use self::{
    planted::files_in,
    subject::{CONFIG, Program, Subject},
};

/// An unpacked archive in which no secret was found.
struct Bundle {
    files: BTreeMap<String, Vec<u8>>,
    printed: String,
}

impl Bundle {
    #[track_caller]
    fn make(subject: &Subject, options: &str, exit_code: i32) -> Bundle {
        let site = &subject.cluster.site;
        let dir = site.unique_directory("bundle").unwrap();
        let archive = dir.join("case.tar.gz");
        let line = format!("support-bundle --output {} {options}", archive.display());
        let output = KedgeProcess::run(site, line.split(' '), SOON).unwrap();
        let printed = format!("{}{}", output.stdout, output.stderr);
        println!("{line}\n{printed}");
        assert_eq!(output.exit_code(), Some(exit_code));
        assert_eq!(fs::metadata(&archive).unwrap().permissions().mode() & 0o777, 0o600);
        site.shell(&format!("cd {} && tar xzf case.tar.gz", dir.display()), "").unwrap().success().unwrap();
        let mut files = files_in(&dir.join("case"));
        files.insert("the terminal".to_owned(), printed.clone().into());
        assert_eq!(subject.planted.found_in(&files), BTreeMap::new());
        let bundle = Bundle { files, printed };
        let index = bundle.json("index.json");
        let listed = index["files"].as_array().unwrap().iter().map(|file| file["path"].as_str().unwrap());
        assert!(listed.eq(bundle.files.keys().filter(|name| !["index.json", "the terminal"].contains(&name.as_str()))));
        bundle
    }

    #[track_caller]
    fn text(&self, name: &str) -> &str {
        str::from_utf8(self.files.get(name).unwrap_or_else(|| panic!("no {name} in {:?}", self.files.keys()))).unwrap()
    }

    #[track_caller]
    fn json(&self, name: &str) -> Value {
        serde_json::from_str(self.text(name)).unwrap()
    }

    #[track_caller]
    fn assert_has(&self, expected: &[(&str, &str)]) {
        for (name, words) in expected {
            assert!(self.text(name).contains(words), "{name} lacks {words:?}:\n{}", self.text(name));
        }
    }

    /// Both the index and the terminal have to name it.
    #[track_caller]
    fn assert_lacks(&self, source: &str, what: &str, cause: &str) {
        let index = self.json("index.json");
        let is_it =
            |it: &Value| it["source"] == source && it["what"] == what && it["cause"].as_str().unwrap().contains(cause);
        assert!(index["missing"].as_array().unwrap().iter().any(is_it), "{:#}", index["missing"]);
        assert!(self.printed.contains(what), "{}", self.printed);
    }

    /// A bundle without secrets is easy if it is empty.
    fn assert_describes_the_cluster(&self) {
        self.assert_has(&[
            ("status.json", "\"state\": \"up\""),
            ("status.txt", "partitions"),
            ("cluster/metadata.txt", "topic orders id="),
            ("cluster/topic-configs.properties", "# Topic orders\ncleanup.policy=compact\n"),
            ("cluster/broker-1/versions.json", "DescribeConfigs"),
            ("cluster/broker-1/configs.properties", "\nlog.cleaner.backoff.ms=12345\n"),
            ("cluster/broker-1/configs.properties", "\nplugin.dynamic=[hidden]\n"),
            ("plan/plan.json", "\"steps\""),
            ("plan/inventory.properties", "\nconnection=local\n"),
            ("plan/controller-3001.properties", "process.roles=controller\n"),
        ]);
    }

    fn assert_describes_the_broker(&self, dir: &str) {
        for (name, words) in [
            ("settings/in-use.properties", "\nssl.keystore.password=[hidden]\n"),
            ("settings/in-use.properties", "\nsasl.enabled.mechanisms=SCRAM-SHA-512,PLAIN\n"),
            ("settings/environment.txt", "\nKAFKA_OPTS=[hidden]\n"),
            ("logs/stdout.log", "INFO the start script has [hidden] here\n"),
            ("logs/server.log.2020-01-01-00", "INFO an older line\n"),
            ("state.json", "\"pid\""),
        ] {
            self.assert_has(&[(&format!("{dir}/{name}"), words)]);
        }
    }
}

/// What the host has sent, as ssh would carry it, has none of the broker's secrets either.
fn assert_nothing_secret_has_left_the_host(subject: &Subject) {
    let sent = fs::read(subject.cluster.path("responses")).unwrap();
    assert!(String::from_utf8_lossy(&sent).contains("in-use.properties"));
    assert_eq!(subject.planted.found_in(&[("the responses".to_owned(), sent)].into()), BTreeMap::new());
}

/// Returns a bundle from all sources, and the options for it.
fn bundle_from_all_sources(subject: &Subject, exit_code: i32) -> (Bundle, String) {
    let cluster = &subject.cluster;
    // Without the redaction, the same search finds every secret in the files from which the bundle is made.
    assert_eq!(subject.planted.not_found_in(&subject.raw_files()), Vec::<&str>::new());

    let (kedge, responses) = (KedgeProcess::binary().unwrap(), cluster.path("responses"));
    write_script(&cluster.path("tapped"), &format!("{} \"$@\" | tee -a {}", kedge.display(), responses.display()));
    let inventory =
        cluster.append("plan/inventory.properties", &format!("node.1.kedge={}", cluster.path("tapped").display()));
    let before = files_in(&cluster.path("plan"));
    let options = format!("--plan plan --config {CONFIG}");
    let bundle = Bundle::make(subject, &options, exit_code);
    assert!(files_in(&cluster.path("plan")) == before && !cluster.path("run state").exists());
    fs::write(cluster.path("plan/inventory.properties"), inventory).unwrap();

    assert_nothing_secret_has_left_the_host(subject);
    bundle.assert_describes_the_cluster();
    for dir in ["local", "hosts/node-1"] {
        bundle.assert_describes_the_broker(dir);
        bundle.assert_has(&[(&format!("{dir}/settings/overrides.properties"), "log.retention.hours=777\n")]);
    }
    (bundle, options)
}

#[test]
fn a_bundle_of_kedge_has_no_secret_and_is_written_during_an_outage() {
    let subject = Subject::start(Program::Kedge);
    let cluster = &subject.cluster;
    let (bundle, options) = bundle_from_all_sources(&subject, 0);
    bundle.assert_has(&[
        ("hosts/node-1/metrics.txt", "\nkafka_server_"),
        ("local/logs/server.log", "Kafka Server started"),
    ]);

    // The broker is frozen, and the controller's host cannot be reached.
    cluster.site.shell(&format!("kill -STOP {}", cluster.pid(1).unwrap()), "").unwrap().success().unwrap();
    cluster.append("plan/inventory.properties", "node.3001.kedge=/nowhere/kedge");
    let bundle = Bundle::make(&subject, &format!("{options} --timeout 2"), 2);
    bundle.assert_describes_the_broker("hosts/node-1");
    assert_ne!(bundle.json("status.json")["exit_code"], 0);
    bundle.assert_lacks("cluster", "the brokers and topics", "no answer within 2 s");
    bundle.assert_lacks("hosts/node-1", "metrics.txt", "no answer within 2 s");
    bundle.assert_lacks("hosts/node-3001", "everything", "cannot run /nowhere/kedge");

    let again = KedgeProcess::run(&cluster.site, ["support-bundle", "--plan=plan", "--output", CONFIG], SOON).unwrap();
    assert!(again.exit_code() == Some(3) && again.stderr.contains("exists already"), "{again:?}");
}
