//! What the clients of a run did and saw. `clients/Chaos.java` describes the lines that it is read from.

use std::collections::BTreeMap;

use crate::{
    oracle::{Observation, RecordName},
    reports::{self, Report},
};

/// What a client knows about a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// It has taken effect.
    Acknowledged,
    /// It has no effect.
    Refused,
    /// It may take effect, now or later.
    Unknown,
}

/// Records with consecutive sequence numbers that one producer wrote in one transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transaction {
    /// How many.
    pub n_records: u64,
    /// Of its commit. [`Outcome::Refused`] if the producer never asked for one.
    pub outcome: Outcome,
}

/// A group, a topic and a partition.
pub type GroupPartition = (String, String, i32);

/// An offset commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Commit {
    /// The offset.
    pub offset: i64,
    /// What the client heard.
    pub outcome: Outcome,
}

/// A change of a topic, an ACL, a user or a quota.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MetadataWrite {
    /// Such as `grow-topic`.
    pub operation: String,
    /// The resource's state afterwards, or `None` if the write removes it.
    pub state: Option<String>,
    /// What the client heard.
    pub outcome: Outcome,
}

/// The producer of `clients/default_clients.py`. It is not idempotent, so it may duplicate and reorder its records.
pub const NOT_IDEMPOTENT_PRODUCER: &str = "librdkafka-defaults";

const OFFSET_COMMITS: &str = "offset commits";

/// Everything that the checks need from the clients. Lists are in the order of the reports.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct History {
    /// The records of the producers, and of committed transactions.
    pub acknowledged: Vec<Observation>,
    /// What the `read_committed` group read from all topics during the run.
    pub read_by_group: Vec<Observation>,
    /// What each group with default settings read from the topic without transactions.
    pub read_with_defaults: BTreeMap<String, Vec<Observation>>,
    /// What a consumer read from the beginning of every partition after the run.
    pub final_log: Vec<Observation>,
    /// By their first record.
    pub transactions: BTreeMap<RecordName, Transaction>,
    /// Offset commits.
    pub commits: BTreeMap<GroupPartition, Vec<Commit>>,
    /// The committed offsets after the run.
    pub final_offsets: BTreeMap<GroupPartition, i64>,
    /// By resource, such as `topic/orders` or `quota/alice`.
    pub metadata_writes: BTreeMap<String, Vec<MetadataWrite>>,
    /// The ID of each topic whose creation was acknowledged.
    pub topic_ids: Vec<String>,
    /// Errors that a client could not continue after.
    pub failures: Vec<String>,
    /// Kept up to date, because a long run asks for [`Self::progress`] too often to count everything again.
    counters: BTreeMap<String, usize>,
}

/// The name of each producer's counter in [`History::progress`] begins with this.
pub const RECORDS_OF: &str = "records of ";

/// A line that is no report.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnknownLine(pub String);

impl History {
    /// Adds the report of one line.
    ///
    /// # Errors
    /// If the line is none. Skipping it could hide an anomaly.
    pub fn add(&mut self, line: &str) -> Result<(), UnknownLine> {
        self.try_add(line).ok_or_else(|| UnknownLine(line.to_owned()))
    }

    fn try_add(&mut self, line: &str) -> Option<()> {
        let fields: Vec<&str> = line.split(' ').collect();
        let key =
            |group: &str, topic: &str, partition: &str| Some((group.into(), topic.into(), partition.parse().ok()?));
        match fields[..] {
            ["transaction", producer, first, n_records, outcome] => {
                let first = RecordName { producer: producer.to_owned(), sequence: first.parse().ok()? };
                let transaction = Transaction { n_records: n_records.parse().ok()?, outcome: parse_outcome(outcome)? };
                self.transactions.insert(first, transaction);
            }
            ["commit", group, topic, partition, offset, outcome] => {
                let commit = Commit { offset: offset.parse().ok()?, outcome: parse_outcome(outcome)? };
                if commit.outcome == Outcome::Acknowledged {
                    self.count(OFFSET_COMMITS.to_owned());
                }
                self.commits.entry(key(group, topic, partition)?).or_default().push(commit);
            }
            ["write", operation, resource, state, outcome] => {
                let state = (state != "absent").then(|| state.to_owned());
                let write = MetadataWrite { operation: operation.to_owned(), state, outcome: parse_outcome(outcome)? };
                if write.outcome == Outcome::Acknowledged {
                    self.count(format!("writes that {operation}"));
                }
                self.metadata_writes.entry(resource.to_owned()).or_default().push(write);
            }
            ["topic-id", id] => self.topic_ids.push(id.to_owned()),
            ["group", group, ref read @ ..] => {
                let observation = parse_read(read)?;
                self.count(History::reads_of(group));
                self.read_with_defaults.entry(group.to_owned()).or_default().push(observation);
            }
            ["final", "offset", group, topic, partition, offset] => {
                self.final_offsets.insert(key(group, topic, partition)?, offset.parse().ok()?);
            }
            ["final", ref read @ ..] => self.final_log.push(parse_read(read)?),
            _ => match reports::parse(line)? {
                Report::Acknowledged(observation, _) => self.acknowledge(observation),
                Report::Read(observation) => {
                    self.count(format!("reads of {}-{}", observation.place.topic, observation.place.partition));
                    self.read_by_group.push(observation);
                }
                Report::Failed(what) => self.failures.push(what),
                Report::Connections { .. } => return None,
            },
        }
        Some(())
    }

    /// Adds a record that was acknowledged.
    pub fn acknowledge(&mut self, observation: Observation) {
        self.count(format!("{RECORDS_OF}{}", observation.record.producer));
        self.acknowledged.push(observation);
    }

    fn count(&mut self, counter: String) {
        *self.counters.entry(counter).or_default() += 1;
    }

    /// The name of the counter in [`Self::progress`] for a group with default settings.
    pub fn reads_of(group: &str) -> String {
        format!("reads of group {group}")
    }

    /// Counters that all rise on a healthy cluster, by what they count.
    pub fn progress(&self) -> BTreeMap<String, usize> {
        let mut counters = self.counters.clone();
        counters.entry(OFFSET_COMMITS.to_owned()).or_default();
        counters
    }
}

fn parse_read(fields: &[&str]) -> Option<Observation> {
    match reports::parse(&fields.join(" "))? {
        Report::Read(observation) => Some(observation),
        _ => None,
    }
}

fn parse_outcome(word: &str) -> Option<Outcome> {
    match word {
        "acknowledged" => Some(Outcome::Acknowledged),
        "refused" => Some(Outcome::Refused),
        "unknown" => Some(Outcome::Unknown),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_later_line_about_a_transaction_replaces_the_earlier() {
        let mut history = History::default();
        history.add("transaction p 0 3 unknown").unwrap();
        history.add("transaction p 0 3 acknowledged").unwrap();
        let transactions: Vec<_> = history.transactions.into_values().collect();
        assert_eq!(transactions, [Transaction { n_records: 3, outcome: Outcome::Acknowledged }]);
    }

    #[test]
    fn a_line_that_is_no_report_is_an_error() {
        for line in ["", "final", "commit g t 0 5", "commit g t 0 5 perhaps", "write set-quota q 1", "final failed p 1"]
        {
            assert_eq!(History::default().add(line), Err(UnknownLine(line.to_owned())));
        }
    }
}
