//! What the steps of a fixed schedule can do to the cluster, and what they can see of it.

use std::{process::ExitStatus, time::Instant};

use kedge_real_parts::{KafkaConfig, ManagedProcess, TestSite, ZooKeeperEnsemble};

use super::{SEED, SEGMENT_TIME, expect_no_anomaly};
use crate::{
    ADMIN_KEY, SOON,
    chaos::{
        Run, checks,
        clients::Clients,
        command::Command,
        history::RECORDS_OF,
        log,
        nodes::Nodes,
        not_recovered,
        operator::Operator,
        poll, require_none,
        schedule::{Action, Node, State},
        server::Server,
        status,
        verdict::{check_node_logs, poll_running},
    },
    cluster::wait_until_brokers_know_each_other,
    http_get,
    load::Load,
    metric_value,
    node::Program,
    recovery::write_records,
    status::StatusCommand,
    topics::all_in_sync,
};

/// A running cluster. Each [`Node`] names the same process throughout, whatever role it has later.
pub struct FixedRun<'a> {
    cluster: Cluster<'a>,
    program: Program,
    /// The state in which the cluster has to recover.
    state: State,
    has_paused_metadata_writes: bool,
    /// Whether a step has damaged records since the last recovery.
    needs_scrub: bool,
    /// Whether the steps have ended with a recovery, so that no further one is needed.
    is_recovered: bool,
}

enum Cluster<'a> {
    WithWorkload(Box<Run<'a>>),
    WithoutWorkload(Box<Nodes<'a>>),
}

impl<'a> FixedRun<'a> {
    pub(super) fn begin(nodes: Nodes<'a>, state: State, program: Program, has_workload: bool) -> FixedRun<'a> {
        wait_until_brokers_know_each_other(&nodes.bootstrap());
        let cluster = if has_workload {
            let clients = Clients::start(&nodes, SEED, SEGMENT_TIME, None);
            Cluster::WithWorkload(Box::new(Run::new(nodes, clients, state)))
        } else {
            Cluster::WithoutWorkload(Box::new(nodes))
        };
        let mut run = FixedRun {
            cluster,
            program,
            state,
            has_paused_metadata_writes: false,
            needs_scrub: false,
            is_recovered: false,
        };
        run.recover();
        let nodes = run.nodes_mut();
        nodes.assign_roles(state);
        // The brokers keep the order of their IDs, also if one of them leads the quorum.
        let ids = nodes.broker_ids();
        nodes.roles.extend((0..).map(Node::Broker).zip(ids));
        if state.is_on_zookeeper() {
            assert_eq!(nodes.active_controller(state), Ok(1), "the broker that started first is not the controller");
        }
        run.say(&run.nodes().describe_roles());
        // Steps may also change the cluster by their own means.
        run.is_recovered = false;
        run
    }

    pub(super) fn end(mut self) {
        if self.program != Program::Kedge {
            return;
        }
        if !self.is_recovered || self.has_paused_metadata_writes {
            self.recover();
        }
        match self.cluster {
            Cluster::WithWorkload(mut run) => {
                run.check_at_the_end();
                run.say(&run.summary.to_string());
                assert!(run.summary.anomalies.is_empty(), "{}", run.summary);
            }
            Cluster::WithoutWorkload(mut nodes) => {
                expect_no_anomaly(nodes.supervise().and_then(|()| require_none(check_node_logs(&nodes, &[]))));
            }
        }
    }

    /// Injects a fault, or ends one. It fails if a Kedge node has exited by itself.
    #[track_caller]
    pub fn apply(&mut self, action: Action) {
        assert!(!matches!(action, Action::Run(..) | Action::WaitForLog(_)), "use `migrate` or `process` for: {action}");
        self.say(&format!("  {action}"));
        self.is_recovered = false;
        self.needs_scrub |= action.damages_records();
        let is_damage = matches!(action, Action::Damage(..));
        let is_kedge = self.program == Program::Kedge;
        let nodes = self.nodes_mut();
        if is_damage {
            expect_no_anomaly(nodes.choose_damage_targets(SEED));
        }
        let kind = expect_no_anomaly(if is_kedge { nodes.apply(&action) } else { nodes.inject(&action) });
        assert_eq!(kind, action.kind(), "this step has not had its effect: {action}");
        if let (Some(kind), Cluster::WithWorkload(run)) = (kind, &mut self.cluster) {
            run.summary.count_injected(kind);
        }
    }

    /// Applies the actions in their order.
    #[track_caller]
    pub fn apply_all(&mut self, actions: impl IntoIterator<Item = Action>) {
        for action in actions {
            self.apply(action);
        }
    }

    /// Starts these nodes at once, and waits until they are ready.
    #[track_caller]
    pub fn start_and_wait(&mut self, nodes: &[Node]) {
        self.apply_all(nodes.iter().copied().map(Action::Start));
        expect_no_anomaly(nodes.iter().try_for_each(|node| self.server_mut(*node).wait_until_started()));
    }

    /// Waits until every node is ready, and applies the checks that follow each task of a random run. The metadata writes resume first.
    #[track_caller]
    pub fn recover(&mut self) {
        expect_no_anomaly(self.nodes_mut().servers.iter_mut().try_for_each(Server::wait_until_started));
        self.is_recovered = true;
        let state = self.state;
        match &mut self.cluster {
            Cluster::WithWorkload(run) => {
                if std::mem::take(&mut self.has_paused_metadata_writes) {
                    expect_no_anomaly(run.clients.resume_metadata_writes());
                }
                run.state = state;
                expect_no_anomaly(run.wait_for_recovery());
                if std::mem::take(&mut self.needs_scrub) {
                    expect_no_anomaly(run.check_scrub());
                }
            }
            Cluster::WithoutWorkload(nodes) => {
                let is_in_state = |nodes: &Nodes| status::is_in(&nodes.commands, state).map_err(not_recovered);
                expect_no_anomaly(poll_running(nodes, Instant::now() + SOON, is_in_state));
                nodes.brokers().iter().for_each(|broker| all_in_sync(&broker.config().bootstrap()));
            }
        }
    }

    /// Waits until every producer of the workload has had another record acknowledged. Faults may still be in force.
    #[track_caller]
    pub fn wait_for_producers(&mut self) {
        let Cluster::WithWorkload(run) = &mut self.cluster else { panic!("the schedule has no workload") };
        let Run { nodes, clients, .. } = &mut **run;
        let mut before = clients.history().progress();
        before.retain(|counter, _| counter.starts_with(RECORDS_OF));
        let have_written = |_: &Nodes| require_none(checks::clients_progress(&before, clients.history()));
        expect_no_anomaly(poll_running(nodes, Instant::now() + SOON, have_written));
    }

    /// Stops the workload's metadata writes until the next [`Self::recover`], for steps that depend on what the controller sends.
    #[track_caller]
    pub fn pause_metadata_writes(&mut self) {
        if let Cluster::WithWorkload(run) = &mut self.cluster
            && !std::mem::replace(&mut self.has_paused_metadata_writes, true)
        {
            expect_no_anomaly(run.clients.pause_metadata_writes());
        }
    }

    /// Repeats a migration command until the active controller reports `goal`. It pauses the metadata writes, because each topic deletion
    /// would block the command again.
    #[track_caller]
    pub fn migrate(&mut self, command: Command, goal: State) {
        self.pause_metadata_writes();
        self.say(&format!("  {command}"));
        self.expect_state(goal);
        let operator = Operator::start(&self.nodes().commands, command, None, goal, SEED);
        let result = poll(Instant::now() + SOON, || operator.progress()?.map_err(not_recovered));
        operator.stop();
        expect_no_anomaly(result);
    }

    /// Sets the state that the next recovery has to reach, after a command that the test has sent itself.
    pub fn expect_state(&mut self, state: State) {
        self.state = state;
        self.is_recovered = false;
    }

    /// Waits for a node that is meant to exit by itself, as at a crash point.
    pub fn wait_for_exit(&mut self, node: Node) -> ExitStatus {
        let status = self.process(node).wait_for_exit(SOON).unwrap();
        self.server_mut(node).kill();
        status
    }

    /// Changes what the node is started with the next time.
    pub fn change_config(&mut self, node: Node, change: impl FnOnce(KafkaConfig) -> KafkaConfig) {
        let setup = &mut self.server_mut(node).setup;
        setup.config = change(setup.config.clone());
    }

    /// Runs `kedge` with these arguments, which are separated by spaces. It must succeed. Returns its standard output.
    #[track_caller]
    pub fn kedge(&self, line: &str) -> String {
        let commands = &self.nodes().commands;
        expect_no_anomaly(commands.expect(&commands.call(line), &[0])).stdout
    }

    /// `kedge status` for this cluster.
    pub fn status(&self) -> StatusCommand {
        self.nodes().commands.status()
    }

    /// A load on a topic of the test's own, without clients yet. The workload's checks do not cover it.
    pub fn load(&self, topic: &str) -> Load {
        Load::separate(self.site(), &self.bootstrap(), topic).on(&self.nodes().commands.host)
    }

    /// Writes some records to such a topic. The returned load knows which were acknowledged.
    pub fn produce(&self, topic: &str) -> Load {
        write_records(self.load(topic))
    }

    pub fn site(&self) -> &TestSite {
        &self.nodes().commands.site
    }

    pub fn cluster_id(&self) -> &str {
        &self.nodes().commands.cluster_id
    }

    /// The addresses of all brokers.
    pub fn bootstrap(&self) -> String {
        self.nodes().bootstrap()
    }

    /// A broker's address for clients.
    pub fn address(&self, broker: Node) -> String {
        self.config(broker).bootstrap()
    }

    pub fn config(&self, node: Node) -> &KafkaConfig {
        self.server(node).config()
    }

    /// The configurations of all brokers, in the order of their IDs.
    pub fn broker_configs(&self) -> Vec<&KafkaConfig> {
        self.nodes().brokers().iter().map(Server::config).collect()
    }

    pub fn program(&self) -> Program {
        self.program
    }

    /// Whether the log directories are on disks that can lose power.
    pub fn has_disks(&self) -> bool {
        self.nodes().servers.iter().all(Server::has_disks)
    }

    /// The node's current process, for example to read its log.
    pub fn process(&mut self, node: Node) -> &mut ManagedProcess {
        self.server_mut(node).process()
    }

    pub fn zookeeper(&mut self) -> &mut ZooKeeperEnsemble {
        self.nodes_mut().zookeeper()
    }

    /// The `/metrics` of a Kedge node.
    pub fn metrics(&self, node: Node) -> String {
        let config = self.config(node);
        let address = config.properties().get(ADMIN_KEY).expect("the node runs Kedge");
        config.host().run(|| http_get(address, "/metrics")).unwrap().unwrap()
    }

    /// The value of a series (name and labels) of its `/metrics`.
    pub fn metric(&self, node: Node, series: &str) -> f64 {
        metric_value(&self.metrics(node), series)
    }

    fn nodes(&self) -> &Nodes<'a> {
        match &self.cluster {
            Cluster::WithWorkload(run) => &run.nodes,
            Cluster::WithoutWorkload(nodes) => nodes,
        }
    }

    fn nodes_mut(&mut self) -> &mut Nodes<'a> {
        match &mut self.cluster {
            Cluster::WithWorkload(run) => &mut run.nodes,
            Cluster::WithoutWorkload(nodes) => nodes,
        }
    }

    fn server(&self, node: Node) -> &Server {
        let nodes = self.nodes();
        nodes.servers.iter().find(|server| server.id == nodes.roles[&node]).unwrap()
    }

    fn server_mut(&mut self, node: Node) -> &mut Server {
        self.nodes_mut().server_of(node)
    }

    fn say(&self, text: &str) {
        // Not on standard output, where `cargo xtask bench` prints its tables.
        eprintln!("{}", log(self.site(), text));
    }
}
