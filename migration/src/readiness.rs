//! The checks of `kedge migrate preflight`, which run again before the claim. Pure.
//!
//! [`Findings`] are gathered elsewhere, from ZooKeeper, the quorum and the brokers, without changing anything.
//! [`check`] judges them, and reports all problems at once.

use std::collections::{BTreeMap, BTreeSet};

use kedge_metadata_state::{BrokerId, image::ZkMigrationState};
use kedge_metadata_store::{BadContent, Progress};
pub use kedge_metadata_store::{MigrationZnode, NotCopied};

use crate::{
    apache_brokers::{self, ApacheFindings},
    codes::{self, Code, Severity},
    files::{self, Files},
    fleet::BrokerKind,
    plural::counted,
    topic_checks::{self, TopicFindings},
};

/// Default of `reserved.broker.max.id`: ids above it may have been generated.
pub const RESERVED_BROKER_MAX_ID: BrokerId = 1000;
/// Places named in the one line of a problem; the count says how many there are.
const PLACES_SHOWN: usize = 20;

/// A broker, as seen from ZooKeeper, from the quorum and by asking it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BrokerFindings {
    /// Its ephemeral is under `/brokers/ids`.
    pub has_ephemeral: bool,
    /// It runs this version of Kedge. None if it could not be asked.
    pub is_kedge_of_this_version: Option<bool>,
    /// It has the migration settings.
    pub is_armed: bool,
    /// Its id was given by `broker.id.generation`.
    pub has_generated_id: bool,
    /// Log directories whose `meta.properties` is not of version 0.
    pub meta_properties_v1: usize,
    /// Lowest and highest metadata.version it supports, if it said so.
    pub metadata_versions: Option<(i16, i16)>,
    /// The replacements for the listener keys in its file that Apache Kafka 3.x has dropped.
    pub old_listener_lines: Vec<String>,
}

/// What the quorum says of itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QuorumFindings {
    /// A leader is known.
    pub has_leader: bool,
    /// ZkMigrationState of its log.
    pub zk_migration_state: ZkMigrationState,
    /// Its cluster id.
    pub cluster_id: String,
    /// Finalized metadata.version, once the first entry is there.
    pub metadata_version: Option<i16>,
    /// Every voter, and whether it registered as ready for a migration.
    pub controllers: BTreeMap<BrokerId, bool>,
    /// Those of them that have not registered yet.
    pub unregistered_controllers: BTreeSet<BrokerId>,
    /// Each voter runs in the process of the broker with its ID.
    pub is_on_brokers: bool,
}

/// Everything that was found, without a judgement.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Findings {
    /// Znodes that cannot be read: all of them.
    pub bad_znodes: Vec<BadContent>,
    /// Topics that have no id.
    pub topics_without_id: Vec<String>,
    /// What is unusual about the topics.
    pub topics: TopicFindings,
    /// `/migration`.
    pub migration: MigrationZnode,
    /// `/migration` was written by this quorum (the driver knows; preflight without a quorum says no).
    pub migration_is_ours: bool,
    /// `/controller_epoch`, if it is there.
    pub zk_controller_epoch: Option<i32>,
    /// Highest controller epoch in any `state` znode, −1 if there is none.
    pub highest_stamp: i32,
    /// `/cluster/id`.
    pub cluster_id: String,
    /// Brokers that are registered, that hold a replica, or both.
    pub brokers: BTreeMap<BrokerId, BrokerFindings>,
    /// Those of them that answer as Apache Kafka.
    pub apache_brokers: BTreeMap<BrokerId, ApacheFindings>,
    /// Replicas by broker that some topic assigns.
    pub replicas: BTreeMap<BrokerId, usize>,
    /// Partitions whose ISR is not full, with the replicas that are not in it, or that have no leader, with those that could lead.
    pub under_replicated: Vec<(String, Vec<BrokerId>)>,
    /// What cannot be migrated.
    pub uncarried: NotCopied,
    /// The settings that are only in the nodes' own files.
    pub files: Files,
    /// Offsets below `/consumers`, by group; only preflight looks.
    pub consumer_offsets: BTreeMap<String, usize>,
    /// The quorum; none before there is one.
    pub quorum: Option<QuorumFindings>,
    /// Dead brokers that the operator accepts.
    pub without_brokers: BTreeSet<BrokerId>,
    /// The brokers need not have the migration settings yet, because `start` will send them.
    pub will_send_settings: bool,
}

/// A problem that was found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// Its code, such as `KM205`.
    pub code: Code,
    /// How many there are.
    pub count: usize,
    /// All of them.
    pub places: Vec<String>,
}

impl Problem {
    /// A problem with the places it was found at.
    pub fn new(code: Code, places: impl IntoIterator<Item = String>) -> Problem {
        let places: Vec<String> = places.into_iter().collect();
        Problem { code, count: places.len(), places }
    }

    /// Whether it blocks the migration.
    pub fn is_blocking(&self) -> bool {
        codes::row(self.code).severity == Severity::Block
    }
}

/// One line: code, what, how many, where.
impl std::fmt::Display for Problem {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let shown = &self.places[..self.places.len().min(PLACES_SHOWN)];
        write!(f, "{} {} ({}): {}", self.code, codes::row(self.code).title, self.count, shown.join(", "))?;
        if self.places.len() > PLACES_SHOWN { f.write_str(", …") } else { Ok(()) }
    }
}

/// Every problem, by code.
pub fn check(findings: &Findings) -> Vec<Problem> {
    let mut problems = Vec::new();
    tree(findings, &mut problems);
    topic_checks::check(findings, &mut problems);
    brokers(findings, &mut problems);
    quorum(findings, &mut problems);
    carry(&findings.uncarried, &mut problems);
    let voters = findings.quorum.iter().flat_map(|quorum| quorum.controllers.keys().copied()).collect();
    apache_brokers::check(&findings.apache_brokers, &voters, &mut problems);
    files::check(&apache_brokers::with_files_of(&findings.apache_brokers, &findings.files), &mut problems);
    let kept = findings.consumer_offsets.iter().map(|(group, offsets)| format!("{group} ({offsets} offsets)"));
    problems.push(Problem::new(codes::ZOOKEEPER_OFFSETS, kept));
    problems.retain(|problem| problem.count > 0);
    problems.sort_by_key(|problem| problem.code);
    problems
}

fn tree(findings: &Findings, problems: &mut Vec<Problem>) {
    problems.push(Problem::new(codes::BAD_ZNODES, findings.bad_znodes.iter().map(ToString::to_string)));
    problems.push(Problem::new(codes::TOPIC_WITHOUT_ID, findings.topics_without_id.iter().cloned()));
    match &findings.migration {
        MigrationZnode::Empty => {
            problems.push(Problem::new(codes::EMPTY_MIGRATION, ["/migration".to_owned()]));
        }
        // A quorum that was only provisioned writes −1: nothing was copied under it.
        MigrationZnode::Content { progress, .. }
            if progress.kraft_metadata_offset >= 0 && !findings.migration_is_ours =>
        {
            let written_by = format!(
                "/migration: controller {}, metadata offset {} of leader epoch {}",
                progress.kraft_controller_id, progress.kraft_metadata_offset, progress.kraft_metadata_epoch
            );
            problems.push(Problem::new(codes::STALE_MIGRATION, [written_by]));
        }
        MigrationZnode::Content { .. } | MigrationZnode::Absent => {}
    }
    match findings.zk_controller_epoch {
        None => problems.push(Problem::new(codes::NO_CONTROLLER_EPOCH, ["/controller_epoch".to_owned()])),
        Some(zk_controller_epoch) if findings.highest_stamp > zk_controller_epoch => {
            let stamp = format!("epoch {} is above /controller_epoch {zk_controller_epoch}", findings.highest_stamp);
            problems.push(Problem::new(codes::STAMP_ABOVE_EPOCH, [stamp]));
        }
        Some(_) => {}
    }
}

fn brokers(findings: &Findings, problems: &mut Vec<Problem>) {
    let accepted = |broker_id: &BrokerId| findings.without_brokers.contains(broker_id);
    let live = || findings.brokers.iter().filter(|(_, broker)| broker.has_ephemeral);
    let named = |broker_id: &BrokerId| format!("broker {broker_id}");
    let with_meta_v1 = live().filter(|(_, broker)| broker.meta_properties_v1 > 0);
    problems.push(Problem::new(codes::META_PROPERTIES_V1, with_meta_v1.map(|(broker_id, _)| named(broker_id))));
    let foreign = live().filter(|(_, broker)| broker.is_kedge_of_this_version != Some(true));
    let unable =
        foreign.filter_map(|(broker_id, _)| match findings.apache_brokers.get(broker_id).map(|it| it.broker) {
            None => Some(named(broker_id)),
            Some(apache) if apache.kind == BrokerKind::ApacheMigration => None,
            Some(apache) => {
                Some(format!("broker {broker_id} (Apache Kafka {}, not in migration mode)", apache.release_name()))
            }
        });
    problems.push(Problem::new(codes::BROKER_NOT_KEDGE, unable));
    if !findings.will_send_settings {
        let unarmed = live().filter(|(_, broker)| broker.is_kedge_of_this_version == Some(true) && !broker.is_armed);
        problems.push(Problem::new(codes::BROKER_NOT_ARMED, unarmed.map(|(broker_id, _)| named(broker_id))));
    }
    let invalid = findings.brokers.iter().filter(|(broker_id, broker)| {
        let settings = findings.apache_brokers.get(broker_id).and_then(ApacheFindings::known_settings);
        **broker_id < 0 || settings.map_or(broker.has_generated_id, |settings| settings.reserves(**broker_id))
    });
    problems.push(Problem::new(codes::BROKER_ID_INVALID, invalid.map(|(broker_id, _)| named(broker_id))));
    let dead = findings.replicas.iter().filter(|(broker_id, _)| {
        !accepted(broker_id) && !findings.brokers.get(broker_id).is_some_and(|broker| broker.has_ephemeral)
    });
    problems.push(Problem::new(
        codes::DEAD_BROKER,
        dead.map(|(broker_id, replicas)| format!("broker {broker_id} ({})", counted(*replicas, "replicas"))),
    ));
    let old_keys = live().flat_map(|(broker_id, broker)| {
        broker.old_listener_lines.iter().map(move |line| format!("{}: {line}", named(broker_id)))
    });
    problems.push(Problem::new(codes::OLD_LISTENER_KEYS, old_keys));
    let unexplained =
        findings.under_replicated.iter().filter(|(_, missing)| missing.is_empty() || !missing.iter().all(accepted));
    problems.push(Problem::new(codes::UNDER_REPLICATED, unexplained.map(|(partition, _)| partition.clone())));
}

fn quorum(findings: &Findings, problems: &mut Vec<Problem>) {
    let Some(quorum) = &findings.quorum else { return };
    let clashing = quorum.controllers.keys().filter(|controller_id| {
        !quorum.is_on_brokers
            && (findings.brokers.contains_key(controller_id) || findings.replicas.contains_key(controller_id))
    });
    let named = |controller_id: &BrokerId| format!("controller {controller_id}");
    problems.push(Problem::new(codes::CONTROLLER_ID_CLASH, clashing.map(named)));
    if !quorum.has_leader {
        problems.push(Problem::new(codes::NO_QUORUM_LEADER, ["no leader is known".to_owned()]));
        return;
    }
    if quorum.zk_migration_state == ZkMigrationState::None {
        problems.push(Problem::new(codes::QUORUM_STATE_NONE, ["ZkMigrationState 0 (NONE)".to_owned()]));
    }
    let unready = quorum.controllers.iter().filter(|(_, is_ready)| !**is_ready);
    let unready = unready.map(|(controller_id, _)| match quorum.unregistered_controllers.contains(controller_id) {
        true => format!("{} (has not registered yet)", named(controller_id)),
        false => named(controller_id),
    });
    problems.push(Problem::new(codes::CONTROLLER_NOT_READY, unready));
    if quorum.cluster_id != findings.cluster_id {
        let ids = format!("quorum {}, /cluster/id {}", quorum.cluster_id, findings.cluster_id);
        problems.push(Problem::new(codes::CLUSTER_ID, [ids]));
    }
    if let Some(level) = quorum.metadata_version {
        let outside = findings.brokers.iter().filter_map(|(broker_id, broker)| {
            let apache = findings.apache_brokers.get(broker_id).filter(|found| found.broker.can_migrate());
            let (lowest, highest) = broker.metadata_versions.or_else(|| apache?.broker.metadata_versions())?;
            (!(lowest..=highest).contains(&level))
                .then(|| format!("broker {broker_id} supports {lowest} to {highest}, finalized is {level}"))
        });
        problems.push(Problem::new(codes::METADATA_VERSION, outside));
    }
}

/// The problems that keep the metadata which was read from ZooKeeper from being copied.
pub fn check_listed(uncarried: &NotCopied, topics_without_id: &[String]) -> Vec<Problem> {
    let mut problems = vec![Problem::new(codes::TOPIC_WITHOUT_ID, topics_without_id.iter().cloned())];
    carry(uncarried, &mut problems);
    problems.retain(|problem| problem.count > 0);
    problems
}

fn carry(uncarried: &NotCopied, problems: &mut Vec<Problem>) {
    problems.push(Problem::new(codes::CARRY_DELETIONS, uncarried.deletions.iter().cloned()));
    problems.push(Problem::new(codes::PASSWORDS_UNREADABLE, uncarried.encoded_configs.iter().cloned()));
}

/// Whether `/migration` was written by the quorum that has this metadata log.
///
/// Its epoch and offset must be a position in the log, and its dataVersion must not be below the one that the facts
/// have recorded, which would mean that ZooKeeper was restored or the znode created again. For a position before the
/// log's start, only the epoch can be checked. That case is normal on a cluster that has been idle since its last
/// snapshot.
///
/// `epochs` are the leader epochs of the log, each with its first offset, in ascending order. `end_offset` is the log's
/// end.
pub fn is_our_progress(
    progress: &Progress,
    zk_version: i32,
    bound_zk_version: Option<i32>,
    epochs: &[(i32, i64)],
    end_offset: i64,
) -> bool {
    if progress.kraft_metadata_offset < 0 {
        return true;
    }
    if bound_zk_version.is_some_and(|bound| zk_version < bound) {
        return false;
    }
    let offset = progress.kraft_metadata_offset;
    if let Some((first_epoch, log_start_offset)) = epochs.first()
        && offset < *log_start_offset
    {
        return progress.kraft_metadata_epoch <= *first_epoch;
    }
    let starting = epochs.iter().rposition(|(_, start_offset)| *start_offset <= offset);
    offset < end_offset && starting.is_some_and(|index| epochs[index].0 == progress.kraft_metadata_epoch)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// Three live Kedge brokers with the migration settings, and a quorum that is ready.
    pub(crate) fn clean() -> Findings {
        let broker = BrokerFindings {
            has_ephemeral: true,
            is_kedge_of_this_version: Some(true),
            is_armed: true,
            metadata_versions: Some((17, 21)),
            ..Default::default()
        };
        Findings {
            zk_controller_epoch: Some(7),
            highest_stamp: 7,
            cluster_id: "c".to_owned(),
            brokers: (0..3).map(|broker_id| (broker_id, broker.clone())).collect(),
            replicas: (0..3).map(|broker_id| (broker_id, 10)).collect(),
            quorum: Some(QuorumFindings {
                has_leader: true,
                zk_migration_state: ZkMigrationState::PreMigration,
                cluster_id: "c".to_owned(),
                metadata_version: Some(21),
                controllers: (100..103).map(|controller_id| (controller_id, true)).collect(),
                unregistered_controllers: BTreeSet::new(),
                is_on_brokers: false,
            }),
            ..Default::default()
        }
    }

    #[track_caller]
    fn check_with(change: impl FnOnce(&mut Findings), expected: &[&str]) {
        let mut findings = clean();
        change(&mut findings);
        let problems: Vec<String> = check(&findings).iter().map(ToString::to_string).collect();
        assert_eq!(problems, expected);
    }

    fn progress(kraft_metadata_offset: i64, kraft_metadata_epoch: i32) -> Progress {
        Progress { kraft_controller_id: 100, kraft_controller_epoch: 5, kraft_metadata_offset, kraft_metadata_epoch }
    }

    #[test]
    fn a_clean_cluster_is_ready() {
        check_with(|_| (), &[]);
    }

    /// The line names only some places, but the operator needs all of them.
    #[test]
    fn every_place_of_a_problem_is_kept() {
        let problem = Problem::new(codes::BAD_ZNODES, (0..2_000).map(|number| format!("/brokers/topics/t{number}")));
        assert_eq!((problem.count, problem.places.len()), (2_000, 2_000));
        assert!(problem.to_string().ends_with("/brokers/topics/t19, …"), "{problem}");
    }

    #[test]
    fn all_bad_znodes_at_once() {
        check_with(
            |findings| {
                for topic in 0..30 {
                    let place = format!("/brokers/topics/t{topic}");
                    findings.bad_znodes.push(BadContent { place, problem: "not JSON".to_owned() });
                }
            },
            &[&format!(
                "KM101 znodes that cannot be read (30): {}, …",
                (0..20).map(|topic| format!("/brokers/topics/t{topic}: not JSON")).collect::<Vec<_>>().join(", ")
            )],
        );
    }

    #[test]
    fn migration_znode_empty_stale_or_only_provisioned() {
        check_with(
            |findings| findings.migration = MigrationZnode::Empty,
            &["KM102 the /migration znode is empty (1): /migration"],
        );
        let content = |offset| MigrationZnode::Content { progress: progress(offset, 4), zk_version: 3 };
        check_with(
            |findings| findings.migration = content(812),
            &["KM103 /migration was written by another quorum (1): \
               /migration: controller 100, metadata offset 812 of leader epoch 4"],
        );
        check_with(|findings| findings.migration = content(-1), &[]);
        check_with(
            |findings| {
                findings.migration = content(812);
                findings.migration_is_ours = true;
            },
            &[],
        );
    }

    #[test]
    fn stamps_above_the_epoch_only_warn() {
        let mut findings = clean();
        findings.highest_stamp = 100;
        let problems = check(&findings);
        assert_eq!(
            problems[0].to_string(),
            "KM105 partition state znodes have a controller epoch above /controller_epoch (1): epoch 100 is above /controller_epoch 7"
        );
        assert!(!problems[0].is_blocking());
    }

    #[test]
    fn brokers_that_cannot_come_along() {
        check_with(
            |findings| {
                findings.brokers.get_mut(&0).expect("there").is_armed = false;
                findings.brokers.get_mut(&1).expect("there").is_kedge_of_this_version = None;
                findings.brokers.get_mut(&2).expect("there").meta_properties_v1 = 1;
            },
            &[
                "KM106 a log directory has a meta.properties file of version 1 (1): broker 2",
                "KM201 brokers without the migration settings (1): broker 0",
                "KM202 brokers that cannot follow the quorum (1): broker 1",
            ],
        );
        check_with(
            |findings| {
                findings.will_send_settings = true;
                findings.brokers.get_mut(&0).expect("there").is_armed = false;
            },
            &[],
        );
        check_with(
            |findings| findings.brokers.get_mut(&1).expect("there").has_generated_id = true,
            &["KM203 broker IDs that were generated or are out of range (1): broker 1"],
        );
    }

    #[test]
    fn a_dead_broker_blocks_unless_it_is_named() {
        let dead = |findings: &mut Findings| {
            findings.brokers.remove(&2);
            findings.under_replicated.push(("t-0".to_owned(), vec![2]));
        };
        check_with(
            dead,
            &[
                "KM205 replicas on brokers that are down (1): broker 2 (10 replicas)",
                "KM207 under-replicated or leaderless partitions (1): t-0",
            ],
        );
        check_with(
            |findings| {
                dead(findings);
                findings.without_brokers.insert(2);
            },
            &[],
        );
        check_with(
            |findings| {
                findings.without_brokers.insert(2);
                findings.under_replicated.push(("t-1".to_owned(), vec![1]));
            },
            &["KM207 under-replicated or leaderless partitions (1): t-1"],
        );
    }

    #[test]
    fn the_quorum_must_fit() {
        let quorum = |findings: &mut Findings, change: fn(&mut QuorumFindings)| {
            change(findings.quorum.as_mut().expect("there"));
        };
        check_with(
            |findings| quorum(findings, |quorum| _ = quorum.controllers.insert(1, true)),
            &["KM206 a controller has the same node ID as a broker (1): controller 1"],
        );
        check_with(
            |findings| {
                quorum(findings, |quorum| {
                    quorum.zk_migration_state = ZkMigrationState::None;
                    quorum.controllers.insert(101, false);
                    quorum.cluster_id = "d".to_owned();
                    quorum.metadata_version = Some(16);
                });
            },
            &[
                "KM301 the quorum was created in KRaft mode (1): ZkMigrationState 0 (NONE)",
                "KM302 controllers that are not ready for a migration (1): controller 101",
                "KM303 brokers that do not support the quorum's metadata.version (3): \
                 broker 0 supports 17 to 21, finalized is 16, broker 1 supports 17 to 21, finalized is 16, \
                 broker 2 supports 17 to 21, finalized is 16",
                "KM304 the quorum has a different cluster ID (1): quorum d, /cluster/id c",
            ],
        );
        check_with(
            |findings| quorum(findings, |quorum| quorum.has_leader = false),
            &["KM305 the quorum has no leader (1): no leader is known"],
        );
    }

    fn uncarried() -> NotCopied {
        let passwords = [NotCopied::password("1", "a.password"), NotCopied::password("<default>", "b.password")];
        NotCopied { deletions: ["gone".to_owned()].into(), encoded_configs: passwords.into() }
    }

    #[test]
    fn what_cannot_be_carried_blocks_and_is_named() {
        check_with(
            |findings| {
                findings.uncarried = uncarried();
                findings.consumer_offsets = BTreeMap::from([("old-readers".to_owned(), 6)]);
                findings.topics_without_id.push("old".to_owned());
                findings.zk_controller_epoch = None;
            },
            &[
                "KM104 /controller_epoch is missing (1): /controller_epoch",
                "KM108 topics without a topic ID (1): old",
                "KM406 pending topic deletions (1): gone",
                "KM409 consumer groups that store their offsets in ZooKeeper (1): old-readers (6 offsets)",
                "KM410 passwords in broker configs that the active controller cannot decode (2): a.password of broker 1, \
                 b.password of the broker defaults",
            ],
        );
    }

    /// Preflight counts every code below 500 as a check that it has run.
    #[test]
    fn every_preflight_code_can_be_raised() {
        let mut findings = clean();
        findings.bad_znodes.push(BadContent { place: "/x".to_owned(), problem: "not JSON".to_owned() });
        findings.topics_without_id.push("old".to_owned());
        findings.migration = MigrationZnode::Empty;
        findings.highest_stamp = 100;
        let broker = findings.brokers.get_mut(&0).expect("there");
        (broker.is_armed, broker.has_generated_id, broker.meta_properties_v1) = (false, true, 1);
        broker.old_listener_lines.push("listeners=PLAINTEXT://:1".to_owned());
        findings.brokers.get_mut(&1).expect("there").is_kedge_of_this_version = None;
        findings.brokers.remove(&2);
        findings.under_replicated.push(("t-0".to_owned(), vec![2]));
        findings.uncarried = uncarried();
        findings.consumer_offsets.insert("group".to_owned(), 1);
        findings.topics = topic_checks::tests::with_every_problem();
        findings.files = files::tests::nodes_that_disagree();
        findings.files.unchecked.push("controller 101".to_owned());
        let unfit = [("inter.broker.protocol.version", "3.3"), ("create.topic.policy.class.name", "Policy")];
        findings.apache_brokers.insert(4, apache_brokers::tests::migrating(&unfit, &["password.encoder.secret"]));
        let broker = findings.files.brokers.get_mut(&1).expect("there");
        broker.controller_settings.insert("num.partitions".to_owned(), "3".to_owned());
        let controller = findings.files.controllers.get_mut(&3000).expect("there");
        controller.controller_settings.insert("num.partitions".to_owned(), "1".to_owned());
        let quorum = findings.quorum.as_mut().expect("there");
        (quorum.zk_migration_state, quorum.metadata_version) = (ZkMigrationState::None, Some(16));
        quorum.cluster_id = "d".to_owned();
        quorum.controllers.insert(1, false);
        let mut problems = check(&findings);

        // These three exclude problems above.
        findings.migration = MigrationZnode::Content { progress: progress(812, 4), zk_version: 3 };
        findings.zk_controller_epoch = None;
        findings.quorum.as_mut().expect("there").has_leader = false;
        problems.extend(check(&findings));

        let raised: BTreeSet<Code> = problems.iter().map(|problem| problem.code).collect();
        let listed: BTreeSet<Code> = codes::TABLE.iter().map(|row| row.code).filter(|code| code.0 < 500).collect();
        assert_eq!(raised, listed);
    }

    #[test]
    fn progress_is_ours_only_inside_the_epoch_table() {
        let epochs = [(1, 0), (3, 40), (6, 90)];
        let is_ours = |offset, epoch| is_our_progress(&progress(offset, epoch), 4, Some(2), &epochs, 120);
        assert!(is_ours(-1, -1) && is_ours(39, 1) && is_ours(40, 3) && is_ours(119, 6));
        assert!(!is_ours(40, 1) && !is_ours(89, 6) && !is_ours(120, 6) && !is_ours(50, 2));
        // Recreated since: versions start again at 0.
        assert!(!is_our_progress(&progress(40, 3), 1, Some(2), &epochs, 120));
        // A voter that began with a snapshot.
        let epochs = [(3, 60), (6, 90)];
        let is_ours = |offset, epoch| is_our_progress(&progress(offset, epoch), 4, Some(2), &epochs, 120);
        assert!(is_ours(40, 3) && is_ours(12, 1) && is_ours(60, 3));
        assert!(!is_ours(40, 4) && !is_ours(60, 2));
    }
}
