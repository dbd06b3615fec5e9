//! The cluster of a run, and the faults that are injected into it.

use std::collections::BTreeMap;

use kedge_real_parts::{KafkaConfig, LinkFault, ManagedProcess, ZooKeeperEnsemble};

use super::{
    Checked,
    commands::Commands,
    damage::{self, Target},
    log, not_recovered,
    scenario::Scenario,
    schedule::{Action, Cut, Node, State},
    security::Secrets,
    segment_damage::DamageKind,
    server::Server,
};
use crate::{
    network::{Network, ZOOKEEPER_SERVERS},
    shares::all_topics,
};

pub(super) struct Nodes<'a> {
    pub(super) scenario: Scenario,
    pub(super) network: &'a Network,
    /// `None` if the cluster was created in KRaft mode.
    pub(super) zookeeper: Option<ZooKeeperEnsemble>,
    /// The brokers, and then the nodes that are only controllers.
    pub(super) servers: Vec<Server>,
    /// Each broker's configuration with the migration settings.
    pub(super) migration_configs: Vec<KafkaConfig>,
    pub(super) commands: Commands,
    pub(super) secrets: Option<Secrets>,
    /// The records that this round may damage.
    pub(super) damage_targets: Vec<Target>,
    /// The ID of the host that has each role in this round.
    pub(super) roles: BTreeMap<Node, i32>,
}

impl<'a> Nodes<'a> {
    /// Nodes without ZooKeeper and without security.
    pub(super) fn new(scenario: Scenario, network: &'a Network, servers: Vec<Server>, commands: Commands) -> Self {
        Nodes {
            scenario,
            network,
            zookeeper: None,
            servers,
            migration_configs: Vec::new(),
            commands,
            secrets: None,
            damage_targets: Vec::new(),
            roles: BTreeMap::new(),
        }
    }

    pub(super) fn brokers(&self) -> &[Server] {
        &self.servers[..self.scenario.brokers]
    }

    pub(super) fn brokers_mut(&mut self) -> impl Iterator<Item = &mut Server> {
        self.servers.iter_mut().filter(|server| server.is_broker())
    }

    pub(super) fn broker_ids(&self) -> Vec<i32> {
        self.brokers().iter().map(|broker| broker.id).collect()
    }

    pub(super) fn server(&mut self, id: i32) -> &mut Server {
        self.servers.iter_mut().find(|server| server.id == id).unwrap()
    }

    pub(super) fn zookeeper(&mut self) -> &mut ZooKeeperEnsemble {
        self.zookeeper.as_mut().expect("the schedule names ZooKeeper only if the cluster has one")
    }

    /// The brokers' plaintext listeners.
    pub(super) fn bootstrap(&self) -> String {
        self.brokers().iter().map(|broker| broker.config().bootstrap()).collect::<Vec<_>>().join(",")
    }

    /// The ID of the active controller of a cluster in this state.
    pub(super) fn active_controller(&self, state: State) -> Result<i32, String> {
        if state.is_on_zookeeper() {
            return all_topics(&self.bootstrap()).map(|metadata| metadata.controller_id);
        }
        self.commands.quorum().map(|quorum| quorum.leader_id)
    }

    /// Finds the leaders of a cluster in this state, and returns a log line with the IDs that the schedule's nodes have in this round.
    pub(super) fn assign_roles(&mut self, state: State) -> String {
        let has_quorum = !matches!(state, State::ZooKeeper | State::Stopped);
        let quorum_leader = has_quorum.then(|| self.commands.quorum().ok()).flatten().map(|quorum| quorum.leader_id);
        let on_zookeeper = state.is_on_zookeeper().then(|| self.active_controller(state).ok()).flatten();
        let zookeeper = self.zookeeper.as_ref();
        let zookeeper_leader =
            zookeeper.and_then(ZooKeeperEnsemble::leader_index).map(|index| ZOOKEEPER_SERVERS[index]);
        let leaders = [quorum_leader, on_zookeeper, zookeeper_leader];
        let controllers: Vec<i32> = self.servers[self.scenario.brokers..].iter().map(|server| server.id).collect();
        let groups = [
            (Node::Broker as fn(usize) -> Node, self.broker_ids()),
            (Node::Controller, controllers),
            (Node::ZooKeeper, ZOOKEEPER_SERVERS[..zookeeper.map_or(0, ZooKeeperEnsemble::n_servers)].to_vec()),
        ];
        self.roles.clear();
        for (role, mut ids) in groups {
            let first = leaders.iter().flatten().find_map(|leader| ids.iter().position(|id| id == leader));
            ids.rotate_left(first.unwrap_or(0));
            self.roles.extend((0..).map(role).zip(ids));
        }
        self.describe_roles()
    }

    pub(super) fn describe_roles(&self) -> String {
        let role =
            |(node, id): (&Node, &i32)| format!("{node} is {}", zookeeper_index(*id).map_or(*id, |it| it as i32 + 1));
        self.roles.iter().map(role).collect::<Vec<_>>().join(", ")
    }

    /// Applies an action, and returns the name under which the summary counts it.
    pub(super) fn apply(&mut self, action: &Action) -> Checked<Option<&'static str>> {
        // A fault would hide that its target has exited.
        self.supervise()?;
        self.inject(action)
    }

    /// As [`Self::apply`], but other nodes may have exited.
    pub(super) fn inject(&mut self, action: &Action) -> Checked<Option<&'static str>> {
        match *action {
            Action::Partition(cut, node, ref peers) => peers.iter().for_each(|peer| self.break_link(cut, node, *peer)),
            Action::Heal => self.network.hosts.heal(),
            Action::Pause(node) => self.process(node).pause(),
            Action::Resume(node) => self.process(node).resume(),
            Action::Kill(node) => match zookeeper_index(self.roles[&node]) {
                Some(index) => self.zookeeper().kill_server(index),
                None => self.server_of(node).kill(),
            },
            Action::Stop(node) => match zookeeper_index(self.roles[&node]) {
                Some(index) => self.zookeeper().stop_server(index).unwrap(),
                None => self.server_of(node).stop()?,
            },
            Action::ReplaceDisks(node) => {
                let cluster_id = self.commands.cluster_id.clone();
                self.server_of(node).replace_disks(&cluster_id);
            }
            Action::CutPower(node) => {
                if !self.server_of(node).cut_power() {
                    return Ok(Action::Kill(node).kind());
                }
            }
            Action::EraseLogs(node) => self.server_of(node).erase_logs(),
            Action::ShortenLogs(node) => self.server_of(node).shorten_logs(),
            Action::HarmFiles(node, seed) => self.server_of(node).harm_files(seed),
            Action::Damage(node, kind) => return Ok(action.kind().filter(|_| self.damage(node, kind))),
            Action::FillDisks(node, left) => {
                return Ok(action.kind().filter(|_| self.server_of(node).fill_disks(left)));
            }
            Action::FreezeDisk(node) => return Ok(action.kind().filter(|_| self.server_of(node).freeze_disk())),
            Action::RestoreDisks(node) => self.server_of(node).restore_disks(),
            Action::Start(node) => match zookeeper_index(self.roles[&node]) {
                Some(index) => self.zookeeper().respawn_server(index).unwrap(),
                None => self.server_of(node).start(),
            },
            Action::Restart(node) => {
                let server = self.server_of(node);
                // An operator stops a node only after it has started.
                server.wait_until_started()?;
                server.stop()?;
                server.start();
                server.wait_until_started()?;
            }
            Action::SetClock(node, ahead) => {
                if !self.server_of(node).set_clock(ahead) {
                    return Ok(None);
                }
            }
            Action::StartBrokers => self.brokers_mut().for_each(Server::start),
            Action::Run(..) | Action::WaitForLog(_) => {}
        }
        Ok(action.kind())
    }

    /// Fails if a node has exited that is meant to be running.
    pub(super) fn supervise(&mut self) -> Checked<()> {
        super::require_none(self.servers.iter_mut().filter_map(|server| server.supervise().err()).flatten().collect())
    }

    /// Asks the cluster, which has to be healthy, which records the next [`Action::Damage`] may hit.
    pub(super) fn choose_damage_targets(&mut self, seed: u64) -> Checked<()> {
        let targets = damage::targets(&self.bootstrap(), seed);
        self.damage_targets = targets.map_err(|error| not_recovered(error.to_string()))?;
        Ok(())
    }

    /// Returns whether there were records to damage.
    fn damage(&mut self, node: Node, kind: DamageKind) -> bool {
        let targets = std::mem::take(&mut self.damage_targets);
        let broker = self.server_of(node);
        let lines: Vec<String> = targets.iter().filter_map(|target| target.damage(broker, kind)).collect();
        for line in &lines {
            println!("{}", log(&self.commands.site, &format!("    {line}")));
        }
        !lines.is_empty()
    }

    fn break_link(&self, cut: Cut, node: Node, peer: Node) {
        let (node, peer) = (self.roles[&node], self.roles[&peer]);
        let block = |target, source| {
            for port in self.ports(target) {
                self.network.break_links(target, &[source], LinkFault::DropToPort(port));
            }
        };
        match cut {
            Cut::Drop => self.network.break_links(node, &[peer], LinkFault::Drop),
            Cut::Reset => self.network.break_links(node, &[peer], LinkFault::Reset),
            Cut::Inbound => block(node, peer),
            Cut::Outbound => block(peer, node),
        }
    }

    /// The ports of a host's listeners. For a ZooKeeper server, that is its client port.
    fn ports(&self, id: i32) -> Vec<u16> {
        let listeners =
            self.servers.iter().filter(|it| it.id == id).flat_map(|it| it.config().properties().get("listeners"));
        let mut addresses: Vec<String> = listeners.flat_map(|it| it.split(',')).map(str::to_owned).collect();
        addresses.extend(self.commands.voters.iter().filter(|(voter, _)| *voter == id).map(|(_, it)| it.clone()));
        addresses.extend(zookeeper_index(id).zip(self.zookeeper.as_ref()).map(|(index, it)| it.server_address(index)));
        addresses.iter().map(|address| address.rsplit_once(':').unwrap().1.parse().unwrap()).collect()
    }

    pub(super) fn server_of(&mut self, node: Node) -> &mut Server {
        self.server(self.roles[&node])
    }

    fn process(&mut self, node: Node) -> &mut ManagedProcess {
        match zookeeper_index(self.roles[&node]) {
            Some(index) => self.zookeeper().server_process(index).unwrap(),
            None => self.server_of(node).process(),
        }
    }
}

fn zookeeper_index(id: i32) -> Option<usize> {
    ZOOKEEPER_SERVERS.iter().position(|it| *it == id)
}
