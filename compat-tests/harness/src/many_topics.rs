//! Creates many topics at once, and lists them as clients see them, with `clients/topics.py`.

use std::{collections::BTreeSet, path::PathBuf, time::Duration};

use kedge_real_parts::{Python, TestSite, eventually};

use crate::load::client_source;

const DEADLINE: Duration = Duration::from_secs(180);

fn run(site: &TestSite, args: &[&str]) -> String {
    Python::run(site, &script(), args, DEADLINE).unwrap().success().unwrap()
}

fn script() -> PathBuf {
    client_source("topics.py")
}

/// Creates `PREFIX-000`, `PREFIX-001`, … and waits until every partition has a leader. Returns their names.
pub fn create_topics(
    site: &TestSite,
    bootstrap: &str,
    prefix: &str,
    n_topics: usize,
    partitions: usize,
    replicas: usize,
) -> Vec<String> {
    let [topics, partitions, replicas] = [n_topics, partitions, replicas].map(|number| number.to_string());
    run(site, &["create", bootstrap, prefix, &topics, &partitions, &replicas]);
    (0..n_topics).map(|number| format!("{prefix}-{number:03}")).collect()
}

/// Sets a dynamic config on every broker.
pub fn set_broker_config(site: &TestSite, bootstrap: &str, key: &str, value: &str) {
    run(site, &["broker-config", bootstrap, key, value]);
}

/// One line for each partition with its replicas, and one for each explicitly set config, as clients see them.
pub fn dump(site: &TestSite, bootstrap: &str) -> BTreeSet<String> {
    // `__consumer_offsets` may have just been created. In ZooKeeper mode, a broker gets a topic's configs separately from its partitions.
    let is_whole =
        |text: &String| text.contains("partition __consumer_offsets-") == text.contains("TOPIC __consumer_offsets ");
    let text = eventually(DEADLINE, "the configs of __consumer_offsets", || {
        Some(run(site, &["dump", bootstrap])).filter(is_whole)
    });
    text.unwrap().lines().map(str::to_owned).collect()
}

/// Lines that are only on one side.
pub fn differences(before: &BTreeSet<String>, after: &BTreeSet<String>) -> Vec<String> {
    let gone = before.difference(after).map(|line| format!("only before: {line}"));
    gone.chain(after.difference(before).map(|line| format!("only after: {line}"))).collect()
}
