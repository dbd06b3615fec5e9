//! The steps of a migration and of a rolling operation. The runbook is rendered from them, and `kedge migrate run` executes them. Pure.
//!
//! [`crate::engine`] explains how to add one.

use std::fmt;

use clap::ValueEnum;
use kedge_metadata_state::BrokerId;
use serde::{Deserialize, Serialize};

use crate::{layout::Layout, routes::Route, state::Direction, upgrade::Upgrade};

/// With fewer voters, the quorum has no majority while one of them restarts.
pub const FAULT_TOLERANT_VOTERS: usize = 3;

/// What the cluster runs at the end.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ValueEnum)]
pub enum Target {
    /// Every node ends on Apache Kafka 4.
    #[default]
    #[value(name = "apache-4")]
    #[serde(rename = "apache-4")]
    Apache4,
    /// Every node ends on Apache Kafka 3.9 in KRaft mode. Only the route apache has this target.
    #[value(name = "apache-3")]
    #[serde(rename = "apache-3")]
    Apache3,
    /// The Kedge nodes stay on Kedge.
    #[serde(rename = "kedge")]
    Kedge,
}

/// A node's program and properties file. A migration passes through some of these, in this order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Setup {
    /// As before the migration. A separate controller does not exist yet.
    #[default]
    Original,
    /// The node does not start, not even after a reboot.
    Stopped,
    /// Apache Kafka 3.9, with the broker's former protocol version.
    Upgraded,
    /// Apache Kafka 3.9, with its own protocol version.
    NewProtocol,
    /// Kedge or Apache Kafka 3, with the settings for the migration.
    Migration,
    /// Kedge with the file for KRaft mode.
    KedgeKraft,
    /// Apache Kafka 3.9 with such a file.
    #[serde(rename = "apache-3")]
    Apache3,
    /// Apache Kafka 4 with such a file.
    #[serde(rename = "apache-4")]
    Apache4,
    /// The node's last program, with a file that refers to no earlier one, in a service that does not need ZooKeeper.
    SelfContained,
    /// What a rolling operation makes of the node. There, `Original` is what it ran when the operation began.
    Changed,
    /// In a rolling operation, a process that may have started with neither of those two. No node is meant to run it.
    Other,
}

/// How far the cluster's metadata has come on a live route.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    /// A broker is the active controller.
    #[default]
    ZooKeeper,
    /// The migration or a rollback is in progress.
    Changing,
    Dual,
    Final,
    /// Apache Kafka leads the quorum.
    HandedOver,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum StepName {
    Rehearse,
    Preflight,
    FirstUpgrade,
    OtherUpgrades,
    RaiseProtocol,
    FormatControllers,
    StartControllers,
    FirstBroker,
    OtherBrokers,
    LastBroker,
    Compare,
    Prepare,
    Migrate,
    KraftBrokers,
    Finalize,
    ConvertFiles,
    ReplaceBrokers,
    OnlyVoter,
    FirstVoter,
    Handover,
    OtherVoters,
    #[value(name = "first-kafka-4")]
    #[serde(rename = "first-kafka-4")]
    FirstKafka4,
    #[value(name = "other-kafka-4")]
    #[serde(rename = "other-kafka-4")]
    OtherKafka4,
    UpgradeFeatures,
    RaiseFeatures,
    CheckBrokers,
    StopBrokers,
    Export,
    Adopt,
    StartKraft,
    CleanUp,
    RemoveLeftovers,
    CheckCluster,
    WriteFiles,
    Restart,
    FirstNode,
    OtherNodes,
    FirstPassiveVoter,
    PassiveVoters,
    Take,
    LastVoter,
}

impl fmt::Display for StepName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(self.to_possible_value().expect("none is skipped").get_name())
    }
}

/// Which of a step's nodes restart, and when.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Pace {
    /// Any one of them.
    One,
    /// Those that an earlier step with [`Pace::One`] has left, one at a time.
    Remaining,
    /// The same, except for one, which is the active controller if that is among them.
    RemainingButOne,
    /// The one that an earlier step with [`Pace::RemainingButOne`] has left.
    Last,
    /// All, one at a time.
    Rolling,
    /// All at once.
    Together,
}

/// A change of what nodes run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restart {
    pub to: Setup,
    /// What they run when the step is taken back.
    pub back_to: Setup,
    pub pace: Pace,
}

/// Why the operator has to approve a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Approval {
    /// Otherwise it is only a good moment to pause.
    pub is_irreversible: bool,
    pub reason: &'static str,
}

/// A step begins when all earlier ones are complete.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Step {
    pub name: StepName,
    /// The nodes on whose hosts it acts.
    pub nodes: Vec<BrokerId>,
    pub restart: Option<Restart>,
}

impl StepName {
    pub fn title(self) -> &'static str {
        match self {
            StepName::Rehearse => "Rehearse",
            StepName::Preflight => "Check the cluster",
            StepName::FormatControllers => "Format the controllers",
            StepName::LastBroker => "Restart the last broker, which begins the copy",
            StepName::Compare => "Compare the copy with ZooKeeper",
            StepName::FirstKafka4 => "Upgrade the first node to Apache Kafka 4",
            StepName::OtherKafka4 => "Upgrade the other nodes",
            StepName::FirstUpgrade => "Upgrade the first broker to Apache Kafka 3.9",
            StepName::OtherUpgrades => "Upgrade the other brokers",
            StepName::RaiseProtocol => "Raise the protocol version",
            StepName::StartControllers => "Start the controllers",
            StepName::FirstBroker => "Restart the first broker",
            StepName::OtherBrokers => "Restart the other brokers",
            StepName::Prepare => "Make the brokers the voters",
            StepName::Migrate => "Migrate",
            StepName::KraftBrokers => "Restart the brokers in KRaft mode",
            StepName::Finalize => "Finalize",
            StepName::ConvertFiles => "Write the files for Apache Kafka 4",
            StepName::ReplaceBrokers => "Replace the Kedge brokers that are not voters",
            StepName::OnlyVoter => "Replace the voter",
            StepName::FirstVoter => "Release one voter, and replace it",
            StepName::Handover => "Make Apache Kafka the leader",
            StepName::OtherVoters => "Replace the other voters",
            StepName::UpgradeFeatures => "Upgrade the features",
            StepName::RaiseFeatures => "Raise the feature levels on Kedge",
            StepName::CheckBrokers => "Check every broker",
            StepName::StopBrokers => "Stop the brokers",
            StepName::Export => "Export the metadata",
            StepName::Adopt => "Adopt the metadata on every node",
            StepName::StartKraft => "Start the nodes in KRaft mode",
            StepName::CleanUp => "Free the nodes from ZooKeeper and the old files",
            StepName::RemoveLeftovers => "Delete the canary topic and leftover configs",
            StepName::CheckCluster => "Check the cluster for Apache Kafka 4",
            StepName::WriteFiles => "Write the files that the restarts need",
            StepName::Restart => "Restart the nodes",
            StepName::FirstNode => "Restart the first node",
            StepName::OtherNodes => "Restart the other nodes",
            StepName::FirstPassiveVoter => "Replace one voter that is not the leader",
            StepName::PassiveVoters => "Replace the other voters, except the leader",
            StepName::Take => "Make Kedge the leader",
            StepName::LastVoter => "Replace the last voter",
        }
    }

    /// The phases before and after a step that changes the phase.
    pub fn phases(self) -> Option<(Phase, Phase)> {
        match self {
            StepName::Migrate => Some((Phase::ZooKeeper, Phase::Dual)),
            StepName::Finalize => Some((Phase::Dual, Phase::Final)),
            StepName::Handover => Some((Phase::Final, Phase::HandedOver)),
            StepName::Take => Some((Phase::HandedOver, Phase::Final)),
            _ => None,
        }
    }

    /// The move to Kedge is the handover in reverse. For its steps, this is what the handover does at the same point.
    pub fn in_handover(self, direction: Direction) -> (StepName, Direction) {
        let reversed = if direction == Direction::Forward { Direction::Back } else { Direction::Forward };
        match self {
            StepName::FirstPassiveVoter | StepName::PassiveVoters => (StepName::OtherVoters, reversed),
            StepName::Take => (StepName::Handover, reversed),
            StepName::LastVoter => (StepName::FirstVoter, reversed),
            _ => (self, direction),
        }
    }

    /// Whether it formats or starts the controllers, or compares their copy.
    pub(crate) fn is_of_quorum(self) -> bool {
        matches!(self, StepName::FormatControllers | StepName::StartControllers | StepName::Compare)
    }

    /// Whether it restarts brokers for the migration.
    pub(crate) fn enters_migration_mode(self) -> bool {
        matches!(self, StepName::FirstBroker | StepName::OtherBrokers | StepName::LastBroker)
    }

    /// Whether it leaves the cluster as it is.
    pub fn is_check(self) -> bool {
        matches!(self, StepName::Rehearse | StepName::Preflight | StepName::CheckBrokers | StepName::CheckCluster)
    }

    /// Whether `kedge migrate run --back` ends at this step.
    pub fn is_irreversible(self) -> bool {
        use StepName as S;
        matches!(
            self,
            S::RaiseProtocol
                | S::Finalize
                | S::UpgradeFeatures
                | S::RaiseFeatures
                | S::StartKraft
                | S::CleanUp
                | S::RemoveLeftovers
        )
    }
}

impl Step {
    pub fn approval(&self) -> Option<Approval> {
        use StepName as S;
        let stays_on_3 = self.restart.is_some_and(|restart| restart.to == Setup::Apache3);
        let reason = match self.name {
            S::OtherUpgrades | S::OtherBrokers => "Watch the first broker until you trust it.",
            S::RaiseProtocol => "Afterwards, you cannot return to an Apache Kafka version older than 3.9.",
            S::LastBroker => {
                "Apache Kafka then copies the metadata by itself. During the copy, no leader can be elected."
            }
            S::OtherNodes | S::OtherKafka4 => "Watch the first node until you trust it.",
            S::PassiveVoters => "Watch the first Kedge voter until you trust it. Next, Kedge takes the quorum.",
            S::KraftBrokers if stays_on_3 => "Watch the new controllers until you trust them.",
            S::KraftBrokers => {
                "Watch the new controllers until you trust them. Apache Kafka 4 rejects clients older than Kafka 2.1."
            }
            S::FirstKafka4 => "Apache Kafka 4 rejects clients older than Kafka 2.1, and your plugins must support it.",
            S::StopBrokers => "The downtime begins here. Stop the producers first.",
            S::Export => "Back up the log directories of every broker now.",
            S::Finalize if stays_on_3 => "Afterwards, you cannot return to ZooKeeper.",
            S::Finalize => "Afterwards, you cannot return to an Apache Kafka version older than 3.7.",
            S::UpgradeFeatures => {
                "Afterwards, you cannot return to Apache Kafka 3 or Kedge 0.2.0, nor to any Kedge from a release above 4.4."
            }
            S::RaiseFeatures => {
                "Afterwards, you cannot undo the migration, or run Kedge 0.2.0 or Apache Kafka before 4.4."
            }
            S::StartKraft => "Afterwards, only a backup leads back to ZooKeeper.",
            S::CleanUp => "Every node restarts once more. Afterwards, --back changes nothing.",
            _ => return None,
        };
        Some(Approval { is_irreversible: self.name.is_irreversible(), reason })
    }
}

#[derive(Default)]
pub(crate) struct Steps(pub Vec<Step>);

impl Steps {
    pub(crate) fn add(&mut self, name: StepName, nodes: &[BrokerId]) {
        self.0.push(Step { name, nodes: nodes.to_vec(), restart: None });
    }

    /// Leaves the step out if it would restart no node.
    pub(crate) fn restart(&mut self, name: StepName, nodes: &[BrokerId], (back_to, to): (Setup, Setup), pace: Pace) {
        if nodes.len() > usize::from(pace == Pace::Remaining) {
            self.0.push(Step { name, nodes: nodes.to_vec(), restart: Some(Restart { to, back_to, pace }) });
        }
    }

    fn live(&mut self, layout: &Layout<'_>) {
        let brokers = &layout.cluster.brokers;
        let needs_restart = |id: &BrokerId| brokers[id].apache_release.is_some() || layout.needs_additions(*id);
        let restarted: Vec<BrokerId> = brokers.keys().copied().filter(needs_restart).collect();
        let controllers = layout.separate_controllers();
        let setups = (Setup::Original, Setup::Migration);
        self.add(StepName::Rehearse, &[]);
        let of_brokers = (self.upgrade(&restarted, layout.upgrade), Setup::Migration);
        if layout.route == Route::ApacheBrokers {
            self.restart(StepName::StartControllers, &controllers, setups, Pace::Together);
        }
        self.restart(StepName::FirstBroker, &restarted, of_brokers, Pace::One);
        self.restart(StepName::OtherBrokers, &restarted, of_brokers, Pace::Remaining);
        match layout.route {
            Route::Kedge => self.restart(StepName::StartControllers, &controllers, setups, Pace::Together),
            Route::Combined => self.add(StepName::Prepare, &[]),
            Route::ApacheBrokers | Route::Apache | Route::Offline => {}
        }
        self.add(StepName::Migrate, &[]);
        let kept: Vec<BrokerId> = brokers.keys().copied().filter(|id| layout.keeps_apache_kafka(*id)).collect();
        self.restart(StepName::KraftBrokers, &kept, (Setup::Migration, Setup::Apache4), Pace::Rolling);
        self.add(StepName::Finalize, &[]);
        if layout.target == Target::Apache4 {
            self.handover(layout);
        }
    }

    /// Apache Kafka's own procedure. It begins the copy once every broker has registered, and finalizes once a controller without the
    /// migration's settings is elected.
    fn apache(&mut self, layout: &Layout<'_>) {
        let brokers: Vec<BrokerId> = layout.cluster.brokers.keys().copied().collect();
        let controllers = layout.separate_controllers();
        self.add(StepName::Preflight, &[]);
        let of_brokers = (self.upgrade(&brokers, layout.upgrade), Setup::Migration);
        self.add(StepName::FormatControllers, &controllers);
        self.restart(StepName::StartControllers, &controllers, (Setup::Original, Setup::Migration), Pace::Together);
        if brokers.len() > 1 {
            self.restart(StepName::FirstBroker, &brokers, of_brokers, Pace::One);
        }
        if brokers.len() > 2 {
            self.restart(StepName::OtherBrokers, &brokers, of_brokers, Pace::RemainingButOne);
        }
        self.restart(StepName::LastBroker, &brokers, of_brokers, Pace::Last);
        self.add(StepName::Compare, &[]);
        self.restart(StepName::KraftBrokers, &brokers, (Setup::Migration, Setup::Apache3), Pace::Rolling);
        self.restart(StepName::Finalize, &controllers, (Setup::Migration, Setup::Apache3), Pace::Rolling);
        if layout.target == Target::Apache4 {
            self.upgrade_to_4(&[brokers, controllers.clone()].concat(), (Setup::Apache3, Setup::Apache4));
            self.add(StepName::UpgradeFeatures, &controllers[..1]);
        }
    }

    /// For nodes that run Apache Kafka 3 in KRaft mode.
    pub(crate) fn upgrade_to_4(&mut self, nodes: &[BrokerId], setups: (Setup, Setup)) {
        self.restart(StepName::FirstKafka4, nodes, setups, Pace::One);
        self.restart(StepName::OtherKafka4, nodes, setups, Pace::Remaining);
    }

    /// Returns the setup that the brokers have afterwards.
    fn upgrade(&mut self, brokers: &[BrokerId], upgrade: Option<Upgrade>) -> Setup {
        let before_protocol = match upgrade {
            None => return Setup::Original,
            Some(Upgrade::Protocol) => Setup::Original,
            Some(Upgrade::ProgramAndProtocol) => {
                let setups = (Setup::Original, Setup::Upgraded);
                self.restart(StepName::FirstUpgrade, brokers, setups, Pace::One);
                self.restart(StepName::OtherUpgrades, brokers, setups, Pace::Remaining);
                Setup::Upgraded
            }
        };
        self.restart(StepName::RaiseProtocol, brokers, (before_protocol, Setup::NewProtocol), Pace::Rolling);
        Setup::NewProtocol
    }

    fn handover(&mut self, layout: &Layout<'_>) {
        let voters: Vec<BrokerId> = layout.voters.keys().copied().collect();
        let is_replaced = |id: &BrokerId| !layout.keeps_apache_kafka(*id) && !voters.contains(id);
        let brokers: Vec<BrokerId> = layout.cluster.brokers.keys().copied().filter(is_replaced).collect();
        // Two voters have no majority without the released one.
        let replaced_voters = if voters.len() == FAULT_TOLERANT_VOTERS - 1 { &[] } else { voters.as_slice() };
        self.add(StepName::ConvertFiles, &[brokers.as_slice(), &voters].concat());
        self.replace_kedge(&brokers, replaced_voters, (Setup::KedgeKraft, Setup::Apache4));
        if !replaced_voters.is_empty() {
            self.add(StepName::UpgradeFeatures, &voters[..1]);
        }
    }

    /// Replaces Kedge with Apache Kafka 4, on brokers that are not voters, and then on the voters.
    pub(crate) fn replace_kedge(&mut self, brokers: &[BrokerId], voters: &[BrokerId], setups: (Setup, Setup)) {
        self.restart(StepName::ReplaceBrokers, brokers, setups, Pace::Rolling);
        if voters.len() >= FAULT_TOLERANT_VOTERS {
            self.restart(StepName::FirstVoter, voters, setups, Pace::One);
            self.add(StepName::Handover, &[]);
            self.restart(StepName::OtherVoters, voters, setups, Pace::Remaining);
        } else {
            self.restart(StepName::OnlyVoter, voters, setups, Pace::Rolling);
        }
    }

    fn offline(&mut self, layout: &Layout<'_>) {
        let brokers: Vec<BrokerId> = layout.cluster.brokers.keys().copied().collect();
        let nodes = [brokers.clone(), layout.separate_controllers()].concat();
        let last = match layout.target {
            Target::Apache4 | Target::Apache3 => Setup::Apache4,
            Target::Kedge => Setup::KedgeKraft,
        };
        self.add(StepName::CheckBrokers, &brokers);
        self.restart(StepName::StopBrokers, &brokers, (Setup::Original, Setup::Stopped), Pace::Together);
        self.add(StepName::Export, &brokers[..1]);
        self.add(StepName::Adopt, &nodes);
        self.restart(StepName::StartKraft, &nodes, (Setup::Stopped, last), Pace::Together);
    }
}

pub fn steps(layout: &Layout<'_>) -> Vec<Step> {
    let mut steps = Steps::default();
    match layout.route {
        Route::Offline => steps.offline(layout),
        Route::Apache => steps.apache(layout),
        _ => steps.live(layout),
    }
    steps.0
}

/// When a live route leaves the cluster without an active controller, because the quorum is too small.
pub(crate) fn controller_downtime(layout: &Layout<'_>) -> Option<&'static str> {
    if layout.route == Route::Apache && layout.voters.len() < FAULT_TOLERANT_VOTERS {
        return Some("no active controller while a voter restarts, because there are fewer than three");
    }
    let replaces_only_voter = steps(layout).iter().any(|step| step.name == StepName::OnlyVoter);
    replaces_only_voter.then_some("no active controller while Apache Kafka 4 replaces the only voter")
}

/// The steps that follow every route. A node whose restart fails goes back to its last setup, which `back_to` cannot name for all.
pub(crate) fn clean_up(nodes: &[BrokerId]) -> Vec<Step> {
    let mut steps = Steps::default();
    steps.restart(StepName::CleanUp, nodes, (Setup::SelfContained, Setup::SelfContained), Pace::Rolling);
    steps.add(StepName::RemoveLeftovers, &[]);
    steps.0
}
