//! The name of every private file and directory, and what it holds. `docs/files.md` is generated from this list.

use std::fmt::Write as _;

/// A private file or directory.
#[derive(Clone, Copy, Debug)]
pub struct PrivateName {
    /// Its name, or the fixed part of that.
    pub name: &'static str,
    /// How the page shows it. `{}` stands for `name`.
    pattern: &'static str,
    holds: &'static str,
    /// Empty for the files of [`run`].
    if_damaged: &'static str,
}

/// Declares a constant for each name, and a table of them.
macro_rules! names {
    ($table:ident: $($constant:ident = $name:literal in $pattern:literal, $holds:literal $(, $if_damaged:expr)?;)*) => {
        $(#[doc = $holds] pub const $constant: &str = $name;)*
        const $table: &[PrivateName] =
            &[$(PrivateName { name: $name, pattern: $pattern, holds: $holds, if_damaged: [$($if_damaged,)? ""][0] }),*];
    };
}

pub mod run;

/// For a directory, and for a file whose content is not read.
const NO_CONTENT: &str = "–";

names! { IN_LOG_DIR:
    METADATA_SOURCE = "kedge-metadata-source.json" in "{}",
        "Whether the broker last took its metadata from ZooKeeper or from the quorum, the voters that `kedge migrate` sent it, whether \
         they run on the brokers, whether the migration is finalized, and the ZooKeeper of an undo. Every log directory has a copy.",
        "The newest intact copy is used. If there is none, the node [does not start](#a-damaged-metadata-source-file).";
    METADATA_LOG_ID = "kedge-metadata-log-id" in "{}",
        "The ID of the metadata log that the broker's partitions belong to. Every log directory has a copy.",
        "The newest intact copy is used. If there is none, a KRaft broker recognizes its log by its directory IDs and topic IDs.";
    ZOOKEEPER_SESSIONS = "kedge-zookeeper-sessions.json" in "{}",
        "The broker's recent ZooKeeper sessions, by which it recognizes its own registration after a kill. Every log directory has a copy.",
        "The intact copies are used.";
    PREDECESSOR = "kedge-predecessor" in "{}",
        "The oldest Apache Kafka version that can have used the directories last, until the broker has stored that in ZooKeeper. Every \
         log directory has a copy.",
        "The intact copies are used. If there is none, the broker assumes the oldest version that Kedge supports.";
    METADATA_COPY = "kedge-metadata-copy" in "{}",
        "The broker's recent metadata, for a recovery of the quorum. One log directory has it. It contains credentials.",
        "The part before the damage is used if it includes the snapshot. The file is written again.";
    INCOMPLETE_LOGS = "kedge-incomplete-logs" in "{}",
        "The logs that may have lost records, so that a clean shutdown does not hide an earlier crash.",
        "Every log of the directory counts as incomplete.";
    UNCHECKED_SHUTDOWN = "kedge-unchecked-shutdown" in "{}",
        "The clean-shutdown marker, from the start of the broker until it has checked that the directory is not an older copy.",
        "If the broker also fails before that check, the directory counts as after a crash.";
    SCRUB_CHECKPOINT = "kedge-scrub-checkpoint" in "{}",
        "When each log was last scrubbed.",
        "Every log of the directory is due.";
    OFFLINE_JOURNAL = "kedge-offline.json" in "{}",
        "What `kedge migrate offline cancel` needs to restore the directory.",
        "`adopt` and `cancel` refuse a converted directory.";
    TRUNCATED_RECORDS = ".truncated.log" in "OFFSET.TOPIC-PARTITION.TIME{}",
        "Committed records that a truncation, a recovery or a repair has removed, in the format of a segment.",
        NO_CONTENT;
    DISK_PROBE = "kedge-probe.tmp" in "{}",
        "Written and removed again, to find out whether a directory that has hung works again.",
        NO_CONTENT;
    STRAYS_DIR = "__kedge_strays-0" in "{}/",
        "Stray replicas, in a place where an old Apache Kafka does not fail on their names.",
        NO_CONTENT;
    VOTER_DIR = "__kedge_voter-0" in "{}/",
        "The metadata log of a controller that runs on a ZooKeeper-mode broker, until the migration is finalized. During that time, \
         `__cluster_metadata-0` is a text file that keeps Apache Kafka from starting in migration mode or KRaft mode.",
        NO_CONTENT;
}

names! { IN_PARTITION:
    ROLL_MARKER = ".size-" in "OFFSET{}BYTES.deleted",
        "An empty file that has the size of a rolled segment in its name, until that segment is synced.",
        NO_CONTENT;
    EPOCH_MARKER = ".epoch-" in "OFFSET{}EPOCH[-gaps].deleted",
        "An empty file for a leader epoch that may not be in `leader-epoch-checkpoint` yet. With `-gaps`, its offsets need not be \
         consecutive.",
        NO_CONTENT;
    RECOVERY_MARKER = ".recovering.deleted" in "OFFSET{}",
        "An empty file that says that the log's recovery waits for the repair of this segment.",
        NO_CONTENT;
    START_MARKER = "kedge-start-" in "{}OFFSET.deleted",
        "An empty file that has the log start offset in its name. It takes precedence over `log-start-offset-checkpoint`.",
        NO_CONTENT;
    SEGMENT_MARKER = "kedge-segment-" in "{}OFFSET-BYTES-CRC.deleted",
        "An empty file that has a synced segment's size, and the CRC of its transaction index, in its name.",
        NO_CONTENT;
    LOSS_MARKER = "kedge-lost-records.deleted" in "{}",
        "An empty file that says that the log has lost committed records, and has not fetched them again yet.",
        NO_CONTENT;
    LONE_COMMIT_MARKER = "kedge-lone-commit-" in "{}EPOCH-OFFSET.deleted",
        "An empty file that says that this replica has committed the records below this offset alone, in a leader epoch that has no \
         batch. The log is compared by that epoch.",
        NO_CONTENT;
    DAMAGE_MARKER = ".damaged" in "OFFSET{}",
        "An empty file that says that this segment is damaged, and not repaired yet.",
        NO_CONTENT;
    REMOVED_REPLICA = "kedge-removed-replica" in "{}",
        "In a `-delete` or `-stray` directory: the partition and high watermark of a former replica, whose log a repair can read.",
        "The broker logs a warning, and neither uses nor deletes a `-delete` directory. A stray log is used without its high watermark.";
}

names! { IN_METADATA_LOG:
    RAFT_LOG_DIR = "kedge-raft" in "{}/",
        "The Raft log, from which the voter derives the metadata log. Apache Kafka does not look into subdirectories.",
        NO_CONTENT;
    RAFT_SEGMENT = ".wal" in "kedge-raft/NUMBER{}",
        "A segment of the Raft log, with entries and votes.",
        "A torn write at the end of the log is cut off. After other damage, the voter does not start.";
    APPLIED = "kedge-applied" in "{}",
        "How much of the Raft log has been applied to the metadata log, and Kedge's own metadata at that point.",
        "The voter starts from its latest snapshot.";
    SNAPSHOT_COMPANION = ".kedge" in "OFFSET-EPOCH{}",
        "The Raft position, Kedge's own metadata and the checksum of the `.checkpoint` snapshot with the same name.",
        "The voter does not start.";
    NEWCOMER = "kedge-newcomer" in "{}",
        "That the voter started with an empty directory and has not caught up yet, and whether it knows of an existing quorum.",
        "The voter waits for the leader of an existing quorum.";
    FOUNDER = "kedge-founder" in "{}",
        "That `kedge migrate prepare` has allowed this voter to form a new quorum.",
        NO_CONTENT;
    PASSIVE = "kedge-passive" in "{}",
        "That the voter is passive in a handover, and the part of Kedge's own metadata that outlasts the handover.",
        "The voter does not start.";
    GENERATION = "kedge-generation" in "{}",
        "The generation of the Raft log, which changes when Kedge takes the quorum back from Apache Kafka.",
        "The voter does not start.";
    REJOIN_DIR = "kedge-replaced" in "{}/",
        "The log and snapshots that the voter had before it last rejoined the quorum in a handover.",
        NO_CONTENT;
    REPLACING = "kedge-replacing" in "{}",
        "That `recover` or `reset-controller` has not completed, and a backup of the former log. The voter does not start while it exists.",
        "The backup cannot be used.";
    FORMER_LOG_BACKUP = "kedge-former-log.backup" in "{}",
        "That backup, once the command has completed. It contains credentials.",
        "The backup cannot be used.";
    REPLACED_DIR_PREFIX = "kedge-replaced-" in "{}TIME/",
        "The files that `recover` or `reset-controller` has replaced. Kedge does not use or delete them.",
        NO_CONTENT;
}

/// [`SNAPSHOT_COMPANION`] without its dot.
pub const SNAPSHOT_COMPANION_EXTENSION: &str = SNAPSHOT_COMPANION.split_at(1).1;

const SECTIONS: [(&str, &[PrivateName]); 3] = [
    ("In a log directory", IN_LOG_DIR),
    ("In a partition's directory", IN_PARTITION),
    ("In `__cluster_metadata-0`", IN_METADATA_LOG),
];

/// Every private name in a log directory.
pub fn all() -> impl Iterator<Item = &'static PrivateName> {
    SECTIONS.into_iter().flat_map(|(_, names)| names)
}

/// The tables of `docs/files.md`.
pub fn markdown() -> String {
    let mut text = String::new();
    for (heading, names) in SECTIONS {
        writeln!(text, "\n## {heading}\n\n| Name | Content | If it is damaged |\n|---|---|---|").expect("a string");
        for PrivateName { name, pattern, holds, if_damaged } in names {
            writeln!(text, "| `{}` | {holds} | {if_damaged} |", pattern.replace("{}", name)).expect("a string");
        }
    }
    for (heading, introduction, names) in run::SECTIONS {
        writeln!(text, "\n## {heading}\n\n{introduction}| Name | Content |\n|---|---|").expect("a string");
        for PrivateName { name, pattern, holds, .. } in names {
            writeln!(text, "| `{}` | {holds} |", pattern.replace("{}", name)).expect("a string");
        }
    }
    text
}
