//! Validates converted properties files with the `KafkaConfig` of Apache Kafka 4.
//!
//! The original files have every key of Kafka 2.0 and 3.9, in every spelling of `clients/ConfigOracle.java` that these versions accept.
//! Kafka 2.0 still has every key of Kafka 0.11.

use std::{collections::BTreeMap, fs, path::Path};

use kedge_config::{
    ConfigError, Properties,
    kraft::{Converted, Node, NodeFile, Review, Role, SHIPPED_CLASSES, ZooKeeperBroker},
};
use kedge_harness::{SOON, load::client_source};
use kedge_real_parts::{ClassPath, JavaProgram, TestSite};

type Conversion = fn(&Properties) -> Result<Converted, ConfigError>;

const CONVERSIONS: [(&str, Conversion); 3] = [
    ("handover", |file| {
        let voters = voters(3001);
        let node = Node { node_id: 1, is_apache_kafka: true, voters: &voters, controller_listener_name: "CONTROLLER" };
        NodeFile::read(file)?.convert(node)
    }),
    ("combined", |file| ZooKeeperBroker::read(file)?.convert(1, &Role::Broker, &voters(1))),
    ("controller", |file| {
        ZooKeeperBroker::read(file)?.convert(3001, &Role::Controller("/metadata".to_owned()), &voters(3001))
    }),
];

/// Keys that Apache Kafka 4 does not have, and that stay in the file because no version from 0.11 on has given them an effect that
/// could be lost: they are unused, or tune features that were not released.
const WITHOUT_EFFECT: [&str; 2] = ["group.share.max.groups", "metadata.log.segment.min.bytes"];

fn voters(id: i32) -> BTreeMap<i32, String> {
    [(id, "kafka1:9093".to_owned())].into()
}

/// One original file, after one of the conversions.
struct Case {
    description: String,
    key: String,
    old_meaning: String,
    is_default: bool,
    changes: Vec<String>,
    review: Review,
}

fn names(lines: &[String], key: &str) -> bool {
    lines.iter().any(|line| line.split([' ', '=', '(', ')', ',']).any(|word| word == key))
}

impl Case {
    /// What is wrong, given what Apache Kafka 4 makes of the new file.
    fn fault(&self, new_meaning: &str) -> Option<&'static str> {
        let is_blocked = names(&self.review.rejected_values, &self.key);
        if new_meaning.starts_with("rejected") {
            let is_named = is_blocked || self.review.plugin_classes.iter().any(|class| class.place == self.key);
            return (!is_named).then_some("is rejected without notice");
        }
        if !self.review.rejected_values.is_empty() {
            return Some("is blocked without a reason");
        }
        let has_no_effect =
            new_meaning == "unknown" && (self.is_default || WITHOUT_EFFECT.contains(&self.key.as_str()));
        let is_named = names(&self.changes, &self.key) || names(&self.review.lost_settings, &self.key);
        (new_meaning != self.old_meaning && !has_no_effect && !is_named).then_some("changes its meaning without notice")
    }
}

/// The file names and the meanings that the oracle prints.
fn ask(oracle: &JavaProgram, version: ClassPath, verb: &str, dir: &Path) -> Vec<(String, String)> {
    let output = oracle.run(version, [verb, dir.to_str().unwrap()], SOON * 3).unwrap().success().unwrap();
    let lines = output.lines().filter_map(|line| line.split_once('\t'));
    lines.map(|(name, meaning)| (name.to_owned(), meaning.to_owned())).collect()
}

#[test]
fn every_old_setting_keeps_its_meaning_in_apache_kafka_4_or_is_named() {
    let site = TestSite::new("converted-files").unwrap();
    let oracle = JavaProgram::compile(&site, &client_source("ConfigOracle.java")).unwrap();
    let new_dir = site.unique_directory("new").unwrap();
    let mut cases = BTreeMap::new();
    let mut faults = Vec::new();
    for version in [ClassPath::Kafka2_0_0, ClassPath::Kafka3_9_2] {
        let old_dir = site.unique_directory("old").unwrap();
        let originals = ask(&oracle, version, "generate", &old_dir);
        assert!(originals.len() > 500, "{version:?} accepts only {} files", originals.len());
        for (name, meaning) in originals {
            let key = name.split_once('.').unwrap().1;
            let file = Properties::from_bytes(&fs::read(old_dir.join(&name)).unwrap()).unwrap();
            for (conversion, convert) in CONVERSIONS {
                let description = format!("{version:?}, {conversion}: {key}={:?}", file.get(key).unwrap());
                match convert(&file) {
                    Err(error) if error.to_string().contains(key) => {}
                    Err(error) => faults.push(format!("{description} is refused under another name: {error}")),
                    Ok(converted) => {
                        let new_name = format!("{}.{key}", cases.len());
                        fs::write(new_dir.join(&new_name), converted.text()).unwrap();
                        let case = Case {
                            description,
                            key: key.to_owned(),
                            old_meaning: meaning.trim_end_matches("\tdefault").to_owned(),
                            is_default: meaning.ends_with("\tdefault"),
                            review: converted.review(&BTreeMap::new()),
                            changes: converted.changes,
                        };
                        cases.insert(new_name, case);
                    }
                }
            }
        }
    }
    let verdicts = ask(&oracle, ClassPath::Kafka4_4_0, "read", &new_dir);
    assert_eq!(verdicts.len(), cases.len());
    for (name, meaning) in &verdicts {
        let case = &cases[name];
        faults.extend(case.fault(meaning).map(|fault| format!("{} {fault}: {meaning}", case.description)));
    }
    faults.sort();
    assert!(faults.is_empty(), "{} faults in {} files:\n{}", faults.len(), cases.len(), faults.join("\n"));

    // A converter that refused or blocked everything would name every setting too.
    let accepted = verdicts.iter().filter(|(_, meaning)| !meaning.starts_with("rejected")).count();
    assert!(accepted > 6_000 && accepted * 100 > cases.len() * 95, "{accepted} of {} are accepted", cases.len());

    let load = ["load"].iter().chain(SHIPPED_CLASSES);
    oracle.run(ClassPath::Kafka4_4_0, load, SOON).unwrap().success().unwrap();
}
