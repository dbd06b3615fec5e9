//! The fixture of the driver's unit tests: one driver, and a reply to each [`Work`] that it asks for.
//!
//! This is not a model of a cluster, and finds nothing by itself. It has no brokers, no concurrency and no faults but those that a test
//! sets. A test writes the situation that it needs into the public fields, including ones that no cluster reaches unaided, such as
//! a ZooKeeper from a backup. It then asserts the driver's exact actions, answers and private state. `migration/model-check` and
//! `broker/simulator` check the behaviour of whole clusters.

use std::collections::{BTreeMap, BTreeSet};

use kedge_metadata_state::{
    BrokerId, Delta, Dialect, MetadataVersion,
    loader::{CommittedBatch, TransactionBuffer},
    records::{AbortTransactionRecord, MetadataRecord},
};
use kedge_metadata_store::{ClaimError, CommitError, ControllerZnode, Outcome, Position, Progress};

use super::super::*;
use crate::{
    fleet::NoAnswer,
    readiness::{BrokerFindings, Findings, MigrationZnode, QuorumFindings},
    reconcile::tests::{config, image, partition, topic},
    undo::{ClusterIdZnode, Destination, UndoFindings},
    verify::Verdict,
};

const BROKERS: std::ops::RangeInclusive<BrokerId> = 1..=3;

/// Every broker misses the deletion of `/controller`.
pub(super) const NOBODY: BrokerId = -1;

/// The driver, with the contents of the metadata log and of ZooKeeper.
pub(super) struct Fixture {
    pub(super) driver: Driver,
    pub(super) now: MonotonicTime,
    pub(super) raft: Image,
    pub(super) log_end: i64,
    pub(super) transaction: TransactionBuffer,
    pub(super) epochs: Vec<(i32, i64)>,
    pub(super) zookeeper: Image,
    pub(super) cluster_id: ClusterIdZnode,
    pub(super) controller: ControllerZnode,
    pub(super) zk_controller_epoch: i32,
    pub(super) migration: MigrationZnode,
    pub(super) findings: Findings,
    /// What the driver has asked for, and has no reply to yet.
    pub(super) queue: VecDeque<(Ticket, Work)>,
    pub(super) answers: Vec<String>,
    pub(super) transcript: String,
    pub(super) actions_done: usize,
    /// The process dies at the action with this number: before it if the flag is set, or else between it and its reply.
    pub(super) crash_at: Option<(usize, bool)>,
    pub(super) verdict: Verdict,
    pub(super) zookeeper_is_down: bool,
    pub(super) is_quorum_dynamic: bool,
    /// The successor takes `/controller` over and dies before it answers.
    pub(super) successor_dies: bool,
    pub(super) reports: Vec<String>,
    pub(super) foreign_writes: Vec<ForeignWrite>,
    /// The brokers are Apache Kafka in migration mode.
    pub(super) has_apache_brokers: bool,
    /// Those of them that have accepted every push.
    pub(super) up_to_date_brokers: BTreeSet<BrokerId>,
    /// The brokers that win the next elections, or [`NOBODY`]. Broker 2 wins all later ones.
    pub(super) election_winners: VecDeque<BrokerId>,
}

fn holds_everything(_: &Record) -> bool {
    true
}

impl Fixture {
    pub(super) fn new() -> Fixture {
        let broker = BrokerFindings {
            has_ephemeral: true,
            is_kedge_of_this_version: Some(true),
            is_armed: true,
            ..Default::default()
        };
        let findings = Findings {
            zk_controller_epoch: Some(7),
            highest_stamp: 7,
            cluster_id: "c".to_owned(),
            brokers: BROKERS.map(|broker_id| (broker_id, broker.clone())).collect(),
            quorum: Some(QuorumFindings {
                is_on_brokers: false,
                has_leader: true,
                zk_migration_state: ZkMigrationState::PreMigration,
                cluster_id: "c".to_owned(),
                metadata_version: Some(21),
                controllers: BTreeMap::from([(100, true)]),
                unregistered_controllers: BTreeSet::new(),
            }),
            ..Default::default()
        };
        let records = [topic("a", 1), partition(1, 0, 3, 5), config("a", "10")];
        let mut fixture = Fixture {
            driver: Driver::new(Settings::new(100, holds_everything)),
            now: MonotonicTime::from_ms(0),
            raft: Image::empty(Dialect::kraft(MetadataVersion::LATEST)),
            log_end: 0,
            transaction: TransactionBuffer::new(0),
            epochs: Vec::new(),
            zookeeper: image(Dialect::ZOOKEEPER, &records),
            cluster_id: ClusterIdZnode::Own,
            controller: ControllerZnode { controller_id: Some(1), kraft_controller_epoch: -1 },
            zk_controller_epoch: 7,
            migration: MigrationZnode::Absent,
            findings,
            queue: VecDeque::new(),
            answers: Vec::new(),
            transcript: String::new(),
            actions_done: 0,
            crash_at: None,
            verdict: Verdict::Equal,
            zookeeper_is_down: false,
            is_quorum_dynamic: false,
            successor_dies: false,
            reports: Vec::new(),
            foreign_writes: Vec::new(),
            has_apache_brokers: false,
            up_to_date_brokers: BROKERS.collect(),
            election_winners: VecDeque::new(),
        };
        fixture.append(vec![zk_migration_state(ZkMigrationState::PreMigration)]);
        fixture
    }

    /// A fixture in `prepared`.
    pub(super) fn elected() -> Fixture {
        let mut fixture = Fixture::new();
        fixture.elect();
        fixture
    }

    /// A fixture in `dual`, without answers and transcript.
    pub(super) fn dual() -> Fixture {
        let mut fixture = Fixture::elected();
        fixture.start();
        fixture.answers.clear();
        fixture.transcript.clear();
        fixture
    }

    /// A new process is elected; what the last one had begun is gone.
    pub(super) fn elect(&mut self) {
        let kraft_epoch = self.epochs.len() as i32 + 1;
        self.epochs.push((kraft_epoch, self.log_end));
        self.queue.clear();
        // As the store does before a term begins.
        if self.transaction.is_in_transaction() {
            self.append(vec![MetadataRecord::AbortTransaction(AbortTransactionRecord::default()).into()]);
        }
        self.driver = Driver::new(Settings::new(100, holds_everything));
        let broker = BrokerStatus {
            is_registered: true,
            is_armed: true,
            is_alive: true,
            has_read_log: true,
            has_ephemeral: true,
            kind: if self.has_apache_brokers { BrokerKind::ApacheMigration } else { BrokerKind::Kedge },
            is_foreign: self.has_apache_brokers,
            follows_log: !self.has_apache_brokers,
            unreachable: None,
            ..BrokerStatus::default()
        };
        let brokers = BROKERS.map(|broker_id| (broker_id, broker.clone())).collect();
        let loaded = self.loaded();
        let controllers = BTreeMap::from([(100, true)]);
        self.tell(Event::Fleet(Fleet { brokers, controllers, ..Fleet::default() }));
        self.tell(Event::Elected { kraft_epoch: KRaftEpoch(kraft_epoch), loaded });
    }

    pub(super) fn at(&self) -> LogPosition {
        LogPosition { leader_epoch: self.epochs.last().map_or(0, |(epoch, _)| *epoch), last_offset: self.log_end - 1 }
    }

    pub(super) fn loaded(&self) -> Loaded {
        Loaded { image: Arc::new(self.raft.clone()), at: self.at() }
    }

    pub(super) fn command(&mut self, command: Command) {
        self.tell(Event::Command { command_number: 1, command });
    }

    pub(super) fn tell(&mut self, event: Event) {
        let name: Option<String> = match &event {
            Event::Committed { .. } => None,
            Event::Reply { reply, .. } => Some(format!("{reply:?}").chars().take_while(|c| *c != '(').collect()),
            Event::Command { command, .. } => Some(format!("{command:?}")),
            Event::Elected { kraft_epoch, .. } => Some(format!("Elected({})", kraft_epoch.0)),
            Event::Deposed => Some("Deposed".to_owned()),
            Event::Fleet(_) | Event::SaveHistory => None,
            Event::Tick => Some("Tick".to_owned()),
        };
        let actions = self.driver.handle(event, self.now);
        if let Some(name) = name {
            self.transcript.push_str(&format!("{name} -> {:?}\n", self.driver.state()));
        }
        for action in actions {
            self.act(action);
        }
    }

    pub(super) fn act(&mut self, action: Action) {
        let shown = match action {
            Action::Freeze => "freeze".to_owned(),
            Action::Unfreeze => "unfreeze".to_owned(),
            Action::CloseMirror => "close the mirror".to_owned(),
            Action::StartPushes { controller_epoch, .. } => format!("push in epoch {controller_epoch}"),
            Action::StopPushes => "stop pushing".to_owned(),
            Action::Mirrored(_) => return,
            Action::Report(text) => return self.reports.push(text),
            Action::Answer { answer, .. } => {
                let answer = match answer {
                    Answer::Done(answer) => answer.to_owned(),
                    Answer::Refused(problems) => {
                        problems.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ")
                    }
                    Answer::NotActive => "not active".to_owned(),
                    Answer::Unknown => "outcome unknown".to_owned(),
                };
                self.answers.push(answer.clone());
                format!("answer: {answer}")
            }
            Action::Work { ticket, work } => {
                let shown = show(&work);
                self.queue.push_back((ticket, work));
                shown
            }
        };
        self.transcript.push_str(&format!("    {shown}\n"));
    }

    /// Runs until the driver has nothing left to do. Its timers fire only while ZooKeeper is up.
    pub(super) fn run(&mut self) {
        for _ in 0..500 {
            let Some((ticket, work)) = self.queue.pop_front() else {
                match self.driver.wake_at().filter(|due| Some(*due) != self.driver.full_diff_at()) {
                    Some(wake_at) if !self.zookeeper_is_down => {
                        self.now = self.now.max(wake_at);
                        if !self.driver.blocked.is_empty() {
                            return;
                        }
                        self.tell(Event::Tick);
                        continue;
                    }
                    _ => return,
                }
            };
            self.actions_done += 1;
            let crash = self.crash_at.filter(|(at, _)| *at == self.actions_done);
            if crash == Some((self.actions_done, true)) {
                self.transcript.push_str("crash before\n");
                self.elect();
                continue;
            }
            let reply = self.perform(&work, crash.is_some());
            if crash.is_some() {
                self.transcript.push_str("crash after\n");
                self.elect();
                continue;
            }
            self.reply(ticket, reply);
        }
        panic!("the driver does not come to rest:\n{}", self.transcript);
    }

    /// Carries out the next action, and gives the driver its reply.
    pub(super) fn work(&mut self) {
        let (ticket, work) = self.queue.pop_front().expect("something is on its way");
        let reply = self.perform(&work, false);
        self.reply(ticket, reply);
    }

    fn reply(&mut self, ticket: Ticket, reply: Reply) {
        if let Reply::Commit(CommitReply::Committed) = reply {
            self.tell_committed();
        }
        self.tell(Event::Reply { ticket, reply });
    }

    fn tell_committed(&mut self) {
        let Loaded { image, at } = self.loaded();
        self.tell(Event::Committed { image, at });
    }

    /// The next action is not carried out, and gets this reply. `expected` says which action that is.
    pub(super) fn reply_to_next(&mut self, reply: Reply, expected: &str) {
        let (ticket, _) = self.queue.pop_front().expect(expected);
        self.tell(Event::Reply { ticket, reply });
    }

    pub(super) fn work_until(&mut self, state: DriverState) {
        while self.driver.state() != state {
            self.work();
        }
    }

    pub(super) fn command_until(&mut self, command: Command, state: DriverState) {
        self.command(command);
        self.work_until(state);
    }

    pub(super) fn carry_out(&mut self, command: Command) {
        self.run_after(Event::Command { command_number: 1, command });
    }

    pub(super) fn run_after(&mut self, event: Event) {
        self.tell(event);
        self.run();
    }

    pub(super) fn fail_over(&mut self) {
        self.elect();
        self.run();
    }

    pub(super) fn change_fleet(&mut self, change: impl FnOnce(&mut Fleet)) {
        let mut fleet = self.driver.fleet.clone();
        change(&mut fleet);
        self.tell(Event::Fleet(fleet));
    }

    /// The state that an operator sees.
    pub(super) fn word(&self) -> String {
        self.driver.status().word.to_string()
    }

    /// The controller commits records, and the driver hears of it.
    pub(super) fn commit(&mut self, records: Vec<Record>) {
        self.append(records);
        self.tell_committed();
    }

    pub(super) fn append(&mut self, records: Vec<Record>) {
        let leader_epoch = self.at().leader_epoch;
        let batch = CommittedBatch::new(self.log_end, leader_epoch, records);
        for complete in self.transaction.feed(batch).expect("the driver writes a proper log") {
            let mut delta = Delta::new(&self.raft);
            delta.replay_all(&complete.records).expect("the driver's records fit the image");
            self.raft = delta.apply().0;
        }
        self.log_end = self.transaction.next_offset();
    }

    /// Carries out an action. A commit that is cut off by a crash loses its last record.
    pub(super) fn perform(&mut self, work: &Work, is_cut: bool) -> Reply {
        let down = || "ZooKeeper is down".to_owned();
        match work {
            Work::Stage => {
                let tree = Some(Arc::new(self.zookeeper.clone()));
                Reply::Staged(Ok(Box::new(Staged { findings: self.findings.clone(), tree })))
            }
            Work::Inspect if self.zookeeper_is_down => Reply::Inspected(Err(NoAnswer(down()))),
            Work::Inspect => Reply::Inspected(Ok(self.inspection())),
            Work::CheckUndo { .. } => Reply::UndoChecked(Box::new(UndoFindings {
                destination: Destination::of(&self.inspection()),
                brokers: BTreeMap::new(),
                controllers: BTreeMap::new(),
                rejected_metadata: Vec::new(),
                is_quorum_dynamic: self.is_quorum_dynamic,
            })),
            Work::Initialize(claimant) => {
                assert_eq!(self.cluster_id, ClusterIdZnode::Absent);
                self.cluster_id = ClusterIdZnode::Own;
                self.zk_controller_epoch = claimant.zk_controller_epoch;
                self.controller =
                    ControllerZnode { controller_id: Some(100), kraft_controller_epoch: claimant.kraft_epoch.0 };
                Reply::Initialized(Ok(()))
            }
            Work::Confirm => Reply::Confirmed(true),
            Work::Seize { kraft_epoch, controller_epoch_zk_version } => {
                let facts = self.raft.sidecar.migration.clone().expect("a claim follows a command");
                assert_ne!(facts.phase, MigrationPhase::RollingBack, "no leader claims from Back1 on");
                assert_eq!(*controller_epoch_zk_version, self.zk_controller_epoch);
                if self.controller.kraft_controller_epoch != kraft_epoch.0 {
                    self.zk_controller_epoch += 1;
                    self.controller =
                        ControllerZnode { controller_id: Some(100), kraft_controller_epoch: kraft_epoch.0 };
                }
                Reply::Claimed(Ok(self.claim(*kraft_epoch)))
            }
            Work::InheritClaim { kraft_epoch } => {
                assert!(self.controller.kraft_controller_epoch > 0, "there is a claim to adopt");
                Reply::Claimed(Ok(self.claim(*kraft_epoch)))
            }
            Work::Relist { .. } => {
                let tree = Arc::new(self.zookeeper.clone());
                Reply::Listed(Ok(Listing {
                    tree,
                    uncarried: self.findings.uncarried.clone(),
                    highest_stamp: self.findings.highest_stamp,
                    topics_without_id: self.findings.topics_without_id.clone(),
                    foreign_writes: std::mem::take(&mut self.foreign_writes),
                }))
            }
            Work::Commit { batches } => {
                for batch in batches {
                    let mut batch = batch.clone();
                    if is_cut && batch.len() > 3 {
                        batch.pop();
                    }
                    self.append(batch);
                }
                Reply::Commit(CommitReply::Committed)
            }
            Work::Reload => Reply::Loaded(Some(self.loaded())),
            Work::Apply { .. } if self.zookeeper_is_down => Reply::Applied(Err(CommitError::Unavailable(down()))),
            Work::Apply { plan, .. } => {
                let mut delta = Delta::new(&self.zookeeper);
                delta.replay_all(&plan.records).expect("a plan fits the metadata that it was made for");
                self.zookeeper = delta.apply().0;
                Reply::Applied(Ok(vec![Outcome::Committed(Position(1))]))
            }
            Work::Mark { progress, .. } => {
                let MigrationZnode::Content { zk_version, .. } = self.migration else {
                    panic!("the claim created /migration")
                };
                self.migration = MigrationZnode::Content { progress: *progress, zk_version: zk_version + 1 };
                Reply::Marked(Ok(zk_version + 1))
            }
            Work::Pad { .. } => Reply::Padded(Ok(())),
            Work::ReadAhead { .. } if self.zookeeper_is_down => Reply::ReadAhead(Err(NoAnswer(down()))),
            Work::ReadAhead { .. } => Reply::ReadAhead(Ok(())),
            Work::Verify if !crate::reconcile::repair(&self.zookeeper, &self.raft, holds_everything).is_empty() => {
                Reply::Verified(Verdict::Different, Vec::new())
            }
            Work::Verify => {
                let why = (self.verdict == Verdict::Different).then(|| "partitions a-0".to_owned());
                Reply::Verified(self.verdict, why.into_iter().collect())
            }
            Work::ListPushes => Reply::PushesListed(self.up_to_date_brokers.clone()),
            Work::Release { .. }
            | Work::CreatePlaceholder { .. }
            | Work::RepeatElection { .. }
            | Work::Transfer { .. } => self.hand_over(work),
        }
    }

    /// The actions that give the controller role to a broker.
    fn hand_over(&mut self, work: &Work) -> Reply {
        match work {
            Work::Release { highest_stamp, controller_epoch_zk_version } => {
                assert_eq!(*controller_epoch_zk_version, self.zk_controller_epoch);
                self.zk_controller_epoch = self.zk_controller_epoch.max(highest_stamp.unwrap_or(0));
                self.migration = MigrationZnode::Absent;
                self.elect_broker();
                Reply::Released(Ok(()))
            }
            Work::CreatePlaceholder { kraft_epoch, controller_epoch_zk_version } => {
                assert_eq!(
                    (self.controller.controller_id, *controller_epoch_zk_version),
                    (None, self.zk_controller_epoch)
                );
                self.controller = ControllerZnode { controller_id: Some(100), kraft_controller_epoch: kraft_epoch.0 };
                Reply::ElectionRepeated(Ok(()))
            }
            Work::RepeatElection { controller_id } => {
                assert_eq!(self.controller.broker_id(), Some(*controller_id));
                self.elect_broker();
                Reply::ElectionRepeated(Ok(()))
            }
            Work::Transfer { successor, highest_stamp, controller_epoch_zk_version } => {
                assert_eq!(*controller_epoch_zk_version, Some(self.zk_controller_epoch));
                let highest_stamp = highest_stamp.unwrap_or(self.findings.highest_stamp);
                self.zk_controller_epoch = self.zk_controller_epoch.max(highest_stamp) + 1;
                self.controller = ControllerZnode { controller_id: Some(*successor), kraft_controller_epoch: -1 };
                self.migration = MigrationZnode::Absent;
                Reply::Transferred(match self.successor_dies {
                    true => Err(ClaimError::Unavailable("connection reset".to_owned())),
                    false => Ok(()),
                })
            }
            _ => unreachable!("{work:?} hands nothing over"),
        }
    }

    fn elect_broker(&mut self) {
        let winner = Some(self.election_winners.pop_front().unwrap_or(2)).filter(|winner| *winner != NOBODY);
        self.zk_controller_epoch += i32::from(winner.is_some());
        self.controller = ControllerZnode { controller_id: winner, kraft_controller_epoch: -1 };
    }

    fn inspection(&self) -> Inspection {
        Inspection {
            cluster_id: self.cluster_id.clone(),
            controller: self.controller.clone(),
            controller_epoch: Some(self.zk_controller_epoch),
            controller_epoch_zk_version: Some(self.zk_controller_epoch),
            migration: self.migration.clone(),
            log_epochs: self.epochs.clone(),
            log_end_offset: self.log_end,
            is_quorum_dynamic: self.is_quorum_dynamic,
        }
    }

    pub(super) fn claim(&mut self, kraft_epoch: KRaftEpoch) -> Claim {
        let (progress, zk_version) = match &self.migration {
            MigrationZnode::Content { progress, zk_version } => (*progress, zk_version + 1),
            MigrationZnode::Absent | MigrationZnode::Empty => {
                let none = Progress {
                    kraft_controller_id: -1,
                    kraft_controller_epoch: -1,
                    kraft_metadata_offset: -1,
                    kraft_metadata_epoch: -1,
                };
                (none, 0)
            }
        };
        self.migration = MigrationZnode::Content { progress, zk_version };
        Claim {
            zk_controller_epoch: self.zk_controller_epoch,
            controller_epoch_zk_version: self.zk_controller_epoch,
            migration_zk_version: zk_version,
            kraft_epoch,
            controller_id: 100,
        }
    }

    pub(super) fn start(&mut self) {
        self.carry_out(super::start());
    }

    pub(super) fn rollback(&mut self) {
        self.carry_out(super::rollback());
    }

    #[track_caller]
    pub(super) fn assert_agreed(&self) {
        let records = crate::reconcile::repair(&self.zookeeper, &self.raft, holds_everything);
        assert!(records.is_empty(), "{records:?}\n{}", self.transcript);
    }
}

fn show(work: &Work) -> String {
    match work {
        Work::Commit { batches } => {
            let batch = |batch: &Vec<Record>| batch.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
            format!("commit [{}]", batches.iter().map(batch).collect::<Vec<_>>().join("] ["))
        }
        Work::Apply { plan, .. } => {
            let records = plan.records.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
            format!("apply {records}")
        }
        Work::Mark { progress, .. } => {
            format!("mark offset {} epoch {}", progress.kraft_metadata_offset, progress.kraft_metadata_epoch)
        }
        Work::Seize { controller_epoch_zk_version, .. } => format!("seize at version {controller_epoch_zk_version}"),
        Work::Pad { pads, .. } => format!("pad {} partitions", pads.len()),
        Work::Transfer { successor, .. } => format!("hand over to {successor}"),
        Work::Release { .. } => "release the claim".to_owned(),
        Work::RepeatElection { controller_id } => format!("repeat the election that {controller_id} has won"),
        Work::CreatePlaceholder { .. } => "create a placeholder".to_owned(),
        Work::ListPushes => "list the pushes".to_owned(),
        Work::CheckUndo { zookeeper_connect } => format!("check the nodes and {zookeeper_connect}"),
        Work::Initialize(claimant) => format!("initialize with epoch {}", claimant.zk_controller_epoch),
        Work::Relist { .. } => "relist".to_owned(),
        Work::InheritClaim { .. } => "adopt the claim".to_owned(),
        Work::ReadAhead { successor: None } => "read ahead".to_owned(),
        Work::ReadAhead { successor: Some(successor) } => format!("read ahead, and let {successor}"),
        Work::Stage | Work::Inspect | Work::Confirm | Work::Reload | Work::Verify => format!("{work:?}").to_lowercase(),
    }
}
