//! A run that a test directs step by step. Every method panics if an invariant breaks, and a test that panics prints the trace.

use std::{collections::BTreeSet, sync::Arc, thread, time::Duration};

use kedge_controller::Random;
use kedge_metadata_state::{
    BrokerId, Image,
    diff::{DiffScope, describe_differences},
};
use kedge_metadata_store::ControllerZnode;
use kedge_migration::{
    decide::Command,
    node_api::{MigrationStatus, NodeReply, NodeRequest},
    state::MigrationState,
};
use kedge_protocol::{
    ErrorCode, Request,
    messages::{
        CreateTopicsRequest,
        create_topics_request::{CreatableReplicaAssignment, CreatableTopic},
    },
};
use kedge_zookeeper::{tree::Tree, tree_model::TreeModel, zk::Op};
use tokio::{
    io::AsyncReadExt,
    sync::oneshot::{self, error::TryRecvError},
};
use tracing::subscriber::DefaultGuard;

use super::{
    Checked, Cluster, Goal, Layout, Problem, SETTLE_TIMEOUT, changes::reassignment, command_request, node_address,
    nodes::call,
};
use crate::{
    plan::{BROKERS, CLIENTS},
    site::ip,
    watchdog::Watchdog,
    witness::Witness,
    world::{capture_log, notice_panics},
};

/// How long a script waits for anything.
const TIMEOUT: Duration = Duration::from_secs(600);
/// The length of a step while a script only waits for timers. A round trip between the voters must stay well below their timeouts.
const LONG_STEP: Duration = Duration::from_millis(250);

pub(crate) struct Script {
    cluster: Cluster,
    _log: Option<DefaultGuard>,
    _watchdog: Watchdog,
}

impl Drop for Script {
    fn drop(&mut self) {
        if thread::panicking() {
            eprintln!("{}", self.trace().join("\n"));
        }
    }
}

#[track_caller]
fn require(checked: Checked) {
    if let Err(problem) = checked {
        panic!("{problem}");
    }
}

// ---- Starting and waiting ----

impl Script {
    /// A cluster without topics in the state `prepared`, whose brokers are ready to migrate. With `KEDGE_SIMULATOR_SEED`, the script
    /// runs on that seed instead of 0, and the trace has the nodes' log.
    #[track_caller]
    pub(crate) fn prepared(layout: Layout) -> Script {
        notice_panics();
        let seed = std::env::var("KEDGE_SIMULATOR_SEED").ok().map(|seed| seed.parse().expect("the seed is a number"));
        let witness = Arc::new(Witness::default());
        let mut script = Script {
            _log: seed.map(|_| capture_log(&witness)),
            _watchdog: Watchdog::start("a script".to_owned(), witness.clone()),
            cluster: Cluster::start(seed.unwrap_or(0), layout, witness),
        };
        script.until_status(|status| {
            let ready = status.brokers.values().filter(|broker| broker.lacks().is_none());
            status.state == MigrationState::Prepared && ready.count() == BROKERS.len()
        });
        script
    }

    /// The same, migrated to `dual`. The controller has seen every broker switch.
    #[track_caller]
    pub(crate) fn dual(layout: Layout) -> Script {
        let mut script = Script::prepared(layout);
        require(script.cluster.reach(Goal::Migrate, SETTLE_TIMEOUT));
        script.until_brokers_follow();
        script
    }

    pub(crate) fn now(&self) -> Duration {
        self.cluster.now
    }

    #[track_caller]
    pub(crate) fn sleep(&mut self, duration: Duration) {
        let end = self.now() + duration;
        while self.now() + 4 * LONG_STEP < end {
            require(self.cluster.step_by(LONG_STEP));
        }
        require(self.cluster.run_for(end - self.now()));
    }

    /// Runs until the condition holds after a step.
    #[track_caller]
    pub(crate) fn until(&mut self, mut holds: impl FnMut(&Script) -> bool) {
        let deadline = self.now() + TIMEOUT / 10;
        while !holds(self) {
            assert!(self.now() < deadline, "the wait has timed out: {:#?}", self.cluster.status);
            require(self.cluster.step());
        }
    }

    /// Runs until there is an active controller with such a status.
    #[track_caller]
    pub(crate) fn until_status(&mut self, holds: impl Fn(&MigrationStatus) -> bool) {
        self.cluster.status = None;
        self.until(|script| script.cluster.status.as_ref().is_some_and(&holds));
    }

    /// Runs until the active controller shows this state. In `dual`, the dual-write must also have caught up.
    #[track_caller]
    pub(crate) fn until_state(&mut self, state: &str) {
        self.until_status(|status| {
            let has_caught_up = status.mirror_lag == Some(0) && status.zk_controller_epoch.is_some();
            status.state.to_string() == state && (has_caught_up || status.state != MigrationState::Dual)
        });
    }

    /// Like [`Self::until_state`], and ZooKeeper must then have the quorum's metadata.
    #[track_caller]
    pub(crate) fn until_equal_in(&mut self, state: &str) {
        self.until_state(state);
        self.assert_equal();
    }

    /// Runs until the active controller has seen that every broker follows the metadata log and has its znode.
    #[track_caller]
    pub(crate) fn until_brokers_follow(&mut self) {
        self.until_status(|status| {
            status.brokers.values().filter(|it| it.follows_log && it.lacks().is_none()).count() == BROKERS.len()
        });
    }

    /// Runs until the migration passes this crash point the next time.
    #[track_caller]
    pub(crate) fn until_passed(&mut self, crash_point: &str) {
        let passed_before = self.crash_points().len();
        self.until(|script| script.cluster.hooks.passed.lock()[passed_before..].contains(&crash_point));
    }

    #[track_caller]
    pub(crate) fn wait_for<T>(&mut self, mut receiver: oneshot::Receiver<T>) -> T {
        let started = self.now();
        loop {
            match receiver.try_recv() {
                Ok(value) => return value,
                Err(TryRecvError::Closed) => panic!("the request has failed"),
                Err(TryRecvError::Empty) if self.now() < started + SETTLE_TIMEOUT / 4 => require(self.cluster.step()),
                Err(TryRecvError::Empty) => require(self.cluster.step_by(LONG_STEP)),
            }
        }
    }
}

// ---- Looking ----

impl Script {
    #[track_caller]
    pub(crate) fn leader_id(&self) -> BrokerId {
        self.cluster.leader().expect("the quorum has a leader").0
    }

    /// What the leader reports at this moment.
    #[track_caller]
    pub(crate) fn status(&self) -> MigrationStatus {
        self.status_of(self.leader_id())
    }

    #[track_caller]
    pub(crate) fn status_of(&self, voter_id: BrokerId) -> MigrationStatus {
        self.cluster.controllers[&voter_id].migration_status().expect("it has started")
    }

    /// Whether the active controller has paused metadata changes, by its timeline.
    pub(crate) fn is_frozen(&self) -> bool {
        let verdicts = [
            ("metadata changes are paused", true),
            ("the pause of metadata changes ended", false),
            ("became the active", false),
        ];
        let verdict = |text: &str| verdicts.into_iter().find(|(start, _)| text.starts_with(start));
        self.status()
            .timeline
            .iter()
            .rev()
            .find_map(|entry| verdict(&entry.text))
            .is_some_and(|(_, is_frozen)| is_frozen)
    }

    /// The metadata that the quorum has committed.
    pub(crate) fn log(&self) -> &Image {
        &self.cluster.stores.log
    }

    pub(crate) fn high_watermark(&self) -> i64 {
        self.cluster.stores.high_watermark
    }

    /// The znodes that hold metadata or the controller role.
    pub(crate) fn znodes(&self) -> &Tree {
        &self.cluster.stores.znodes
    }

    /// All znodes.
    pub(crate) fn zookeeper(&self) -> TreeModel {
        self.cluster.ensemble.model().tree()
    }

    pub(crate) fn controller_znode(&self) -> &ControllerZnode {
        &self.cluster.stores.controller
    }

    /// Every crash point that the migration has passed, in order.
    pub(crate) fn crash_points(&self) -> Vec<&'static str> {
        self.cluster.hooks.passed.lock().clone()
    }

    pub(crate) fn trace(&self) -> Vec<String> {
        self.cluster.witness.trace()
    }

    /// From now on, the trace has a line `node N reads PATH` for each read of this znode.
    pub(crate) fn trace_reads(&self, path: &str) {
        self.cluster.ensemble.trace_reads(path);
    }

    #[track_caller]
    pub(crate) fn assert_equal(&self) {
        let differences = describe_differences(&self.cluster.stores.zookeeper, self.log(), DiffScope::Shared);
        assert!(differences.is_empty(), "{differences:?}");
    }
}

// ---- Requests ----

impl Script {
    /// Begins a request to this controller. [`Self::wait_for`] returns the reply.
    pub(crate) fn send(&self, voter_id: BrokerId, request: NodeRequest) -> oneshot::Receiver<NodeReply> {
        self.cluster.request(voter_id, request, TIMEOUT)
    }

    /// Asks the leader.
    #[track_caller]
    pub(crate) fn ask(&mut self, request: NodeRequest) -> NodeReply {
        self.wait_for(self.send(self.leader_id(), request))
    }

    #[track_caller]
    pub(crate) fn command(&mut self, command: Command) -> NodeReply {
        self.ask(command_request(command))
    }

    /// Gives a command that must be accepted.
    #[track_caller]
    pub(crate) fn carry_out(&mut self, command: Command) {
        let reply = self.command(command);
        assert!(matches!(reply, NodeReply::Done { .. }), "{reply:?}");
    }

    #[track_caller]
    fn call_leader<R>(&mut self, api_version: i16, request: R) -> R::Response
    where
        R: Request + Send + Sync + 'static,
        R::Response: Send,
    {
        let (connector, leader_id) = (self.cluster.site.network.connector(ip(CLIENTS)), self.leader_id());
        let (sender, receiver) = oneshot::channel();
        let task = async move { sender.send(call(&connector, leader_id, api_version, &request).await).ok() };
        self.cluster.clients.within(|| drop(tokio::spawn(task)));
        self.wait_for(receiver).expect("the active controller responds")
    }

    /// Has the quorum create `topic-NUMBER`, with two partitions on all brokers.
    #[track_caller]
    pub(crate) fn create_topic(&mut self, number: u8) {
        let assignments =
            [0, 1].map(|partition_index| CreatableReplicaAssignment { partition_index, broker_ids: BROKERS.into() });
        let topic = CreatableTopic {
            name: format!("topic-{number}"),
            num_partitions: -1,
            replication_factor: -1,
            assignments: assignments.into(),
            ..Default::default()
        };
        let response =
            self.call_leader(7, CreateTopicsRequest { topics: vec![topic], timeout_ms: 1_000, validate_only: false });
        assert_eq!(ErrorCode(response.topics[0].error_code), ErrorCode::NONE, "{response:?}");
    }

    /// Creates such a topic, and changes the order of a partition's replicas several times while ZooKeeper is down. Its partition epoch
    /// is then ahead of its znode's dataVersion, which a rollback has to raise.
    #[track_caller]
    pub(crate) fn create_topic_ahead_of_zookeeper(&mut self, number: u8) {
        self.set_zookeeper_down(true);
        self.create_topic(number);
        for replicas in [[1, 3, 2], [1, 2, 3], [1, 3, 2]] {
            let response = self.call_leader(0, reassignment(&format!("topic-{number}"), 0, Some(replicas.into())));
            assert_eq!(ErrorCode(response.responses[0].partitions[0].error_code), ErrorCode::NONE, "{response:?}");
        }
        self.set_zookeeper_down(false);
        self.until_status(|status| status.zookeeper_silence.is_none() && status.mirror_lag == Some(0));
        self.until_brokers_follow();
    }
}

// ---- Faults ----

impl Script {
    pub(crate) fn set_zookeeper_down(&mut self, is_down: bool) {
        self.cluster.set_zookeeper_down(is_down);
    }

    /// ZooKeeper goes down when the second reader begins its next read.
    pub(crate) fn take_zookeeper_down_at_next_read(&self) {
        let (site, node_ids): (_, BTreeSet<_>) = (self.cluster.site.clone(), self.cluster.node_ids().collect());
        *self.cluster.hooks.before_next_read.lock() = Some(Box::new(move || drop(site.deaf.set(node_ids))));
    }

    /// This node refuses the leader's connections from the second reader's next read on, until [`Self::heal_network`].
    pub(crate) fn refuse_leader_at_next_read(&mut self, node_id: BrokerId) {
        let (network, from, to) = (self.cluster.site.network.clone(), ip(self.leader_id()), ip(node_id));
        self.cluster.links.refuse(&[self.leader_id()], &[node_id]);
        network.admit(from, to);
        *self.cluster.hooks.before_next_read.lock() = Some(Box::new(move || network.refuse(from, to)));
    }

    pub(crate) fn slow_down_next_read(&self, duration: Duration) {
        *self.cluster.hooks.next_read_time.lock() = Some(duration);
    }

    /// From now on, a copy is committed in several entries.
    pub(crate) fn split_copies(&self) {
        *self.cluster.hooks.splits.lock() = Some(Random::new(0));
    }

    /// Writes as a tool with `--zookeeper` does: without a fence, a topic ID or a dataVersion.
    #[track_caller]
    pub(crate) fn write_like_an_old_tool(&mut self, ops: &[Op]) {
        self.cluster.history.has_external_writes = true;
        self.cluster.ensemble.model().outside_write(ops).expect("the write applies");
        self.cluster.read_zookeeper();
    }

    pub(crate) fn empty_zookeeper(&mut self) {
        self.cluster.history.has_external_writes = true;
        self.cluster.empty_zookeeper();
    }

    pub(crate) fn refuse(&mut self, senders: &[BrokerId], receivers: &[BrokerId]) {
        self.cluster.links.refuse(senders, receivers);
    }

    pub(crate) fn heal_network(&mut self) {
        self.cluster.links.heal();
    }

    pub(crate) fn restart(&mut self, node_id: BrokerId) {
        self.cluster.restart(&[node_id]);
    }

    /// Separates the leader from the other voters. Returns its ID.
    #[track_caller]
    pub(crate) fn isolate_leader(&mut self) -> BrokerId {
        let (leader_id, voters) = (self.leader_id(), self.cluster.layout.voters);
        self.refuse(&[leader_id], voters);
        self.refuse(voters, &[leader_id]);
        leader_id
    }

    /// Runs until another voter is the active controller, and returns at the end of that step.
    #[track_caller]
    pub(crate) fn until_replaced(&mut self, leader_id: BrokerId) {
        self.until(|script| {
            script.cluster.leader().is_some_and(|(id, _)| id != leader_id && script.status_of(id).is_active)
        });
        self.heal_network();
    }

    /// Makes another voter the active controller. The former one keeps running.
    #[track_caller]
    pub(crate) fn fail_over(&mut self) {
        require(self.cluster.run_until(SETTLE_TIMEOUT, |cluster| cluster.leader().map(drop).ok_or(Problem::NoLeader)));
        let leader_id = self.isolate_leader();
        self.until_replaced(leader_id);
    }

    /// Until the broker restarts, something that closes every connection listens at its address. Its registrations stay.
    pub(crate) fn replace_listener(&self, broker_id: BrokerId) {
        let network = &self.cluster.site.network;
        network.close(ip(broker_id));
        let mut listener = network.listen(node_address(broker_id)).expect("the address is free");
        let close_all = async move {
            loop {
                let (mut stream, _) = listener.accept().await;
                // It does not matter whether the peer has sent anything.
                let _ = stream.read(&mut [0; 1024]).await;
            }
        };
        self.cluster.clients.within(|| drop(tokio::spawn(close_all)));
    }
}
