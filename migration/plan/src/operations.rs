//! What each step does besides stopping and starting nodes. Pure.
//!
//! A command that changes the phase is refused once it has succeeded, so the lists depend on the phase. The others can be repeated.

use kedge_metadata_state::BrokerId;

use crate::{
    procedure::Procedure,
    state::{ClusterStatus, Direction, Intent},
    steps::{Phase, Setup, Step, StepName},
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    Cluster(ClusterOperation),
    Host(BrokerId, HostOperation),
    Apache(ApacheOperation),
    /// Waits until every broker has returned to ZooKeeper.
    AwaitRollback,
    /// Deletes the canary topic, and Kedge's dynamic configs that no node reads any more.
    RemoveLeftovers,
}

/// Work on the hosts of Apache Kafka's controllers, which have their metadata log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ApacheOperation {
    /// Waits until the copy is complete and the brokers follow the quorum, and compares.
    AwaitCopy,
    Verify,
    /// Compares, and checks that every broker runs in KRaft mode.
    CheckFinalization,
    /// Succeeds if a majority of the stopped controllers' logs equals ZooKeeper.
    PreviewRelease,
    /// Gives the cluster back to ZooKeeper on that condition, and sets all logs aside.
    Release,
}

/// A `kedge` command on the machine of the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClusterOperation {
    Rehearse,
    Prepare,
    Dismiss,
    Preflight,
    ApachePreflight,
    MonitorOn,
    MonitorOff,
    Start,
    Verify,
    PreviewRollback,
    Rollback,
    PreviewFinalize,
    BackUp,
    Finalize,
    Report,
    PreviewRaiseFeatures,
    BackUpBeforeRaise,
    RaiseFeatures,
    CheckApache4,
    Release(BrokerId),
    PreviewHandover,
    HandOver,
    PreviewTake,
    Take,
    ElectPreferredLeaders,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HostOperation {
    WriteUpgradeFile,
    WriteProtocolFile,
    WriteMigrationFile,
    WriteKraft3File,
    WriteKraftFile,
    WriteSelfContainedFile,
    /// Sets a log aside that ZooKeeper does not refer to.
    PrepareController,
    Format,
    CheckOffline,
    Export,
    Adopt,
    CancelAdoption,
    CancelExport,
    BackUp,
    PreviewFeatures,
    UpgradeFeatures,
    /// In a rolling operation: records what the node runs, and writes the files of both its setups.
    Stage,
}

/// The operations of a step that restarts no node.
#[derive(Debug)]
pub struct Operations {
    /// These change nothing in the cluster, so the step has not begun if one fails.
    pub before: Vec<Operation>,
    pub changes: Vec<Operation>,
}

pub fn of_step(step: &Step, direction: Direction, status: Option<ClusterStatus>) -> Operations {
    use ApacheOperation as A;
    use ClusterOperation as C;
    use HostOperation as H;
    let cluster = |operations: &[C]| -> Vec<Operation> { operations.iter().copied().map(Operation::Cluster).collect() };
    let hosts = |operations: &[H]| -> Vec<Operation> {
        step.nodes.iter().flat_map(|id| operations.iter().map(|operation| Operation::Host(*id, *operation))).collect()
    };
    let (name, direction) = step.name.in_handover(direction);
    let (before, changes) = match (direction, name, status.map(|it| it.phase)) {
        (Direction::Forward, StepName::CheckCluster, _) => (cluster(&[C::CheckApache4]), vec![]),
        (Direction::Forward, StepName::WriteFiles, _) => (vec![], hosts(&[H::Stage])),
        (Direction::Forward, StepName::Rehearse, _) => (cluster(&[C::Rehearse]), vec![]),
        (Direction::Forward, StepName::Preflight, _) => (cluster(&[C::ApachePreflight]), vec![]),
        (Direction::Forward, StepName::FormatControllers, _) => {
            (cluster(&[C::ApachePreflight]), hosts(&[H::WriteMigrationFile, H::PrepareController, H::Format]))
        }
        (Direction::Forward, StepName::Compare, _) => (vec![Operation::Apache(A::AwaitCopy)], vec![]),
        (Direction::Back, StepName::FormatControllers, phase) => {
            // The step may have failed before every controller had its file.
            let files = hosts(if phase == Some(Phase::ZooKeeper) { &[H::WriteMigrationFile] } else { &[] });
            let before = [files, vec![Operation::Apache(A::PreviewRelease)]].concat();
            (before, vec![Operation::Apache(A::Release), Operation::AwaitRollback])
        }
        (Direction::Forward, StepName::Prepare, _) => (vec![], cluster(&[C::Prepare])),
        (Direction::Forward, StepName::Migrate, Some(Phase::ZooKeeper)) => {
            (cluster(&[C::Preflight]), cluster(&[C::MonitorOn, C::Start, C::Verify]))
        }
        (Direction::Forward, StepName::Migrate, Some(Phase::Dual)) => (vec![], cluster(&[C::Verify])),
        (Direction::Forward, StepName::Migrate, Some(Phase::Changing)) => (vec![], cluster(&[C::Start, C::Verify])),
        (Direction::Forward, StepName::Finalize, Some(Phase::Final)) => (vec![], cluster(&[C::Report])),
        (Direction::Forward, StepName::Finalize, _) => {
            (cluster(&[C::PreviewFinalize, C::BackUp]), cluster(&[C::Finalize, C::Report]))
        }
        (Direction::Forward, StepName::ConvertFiles, _) => {
            (cluster(&[C::CheckApache4]), hosts(&[H::WriteMigrationFile, H::WriteKraftFile]))
        }
        (Direction::Forward, StepName::Handover, Some(Phase::Final)) => {
            (cluster(&[C::PreviewHandover]), cluster(&[C::HandOver]))
        }
        // Kedge can no longer read the metadata log for a backup.
        (Direction::Forward, StepName::UpgradeFeatures, _) if status.is_some_and(|it| it.has_new_features) => {
            (vec![], hosts(&[H::UpgradeFeatures]))
        }
        (Direction::Forward, StepName::UpgradeFeatures, _) => {
            (hosts(&[H::PreviewFeatures, H::BackUp]), hosts(&[H::UpgradeFeatures]))
        }
        (Direction::Forward, StepName::RaiseFeatures, _) => {
            (cluster(&[C::PreviewRaiseFeatures, C::BackUpBeforeRaise]), cluster(&[C::RaiseFeatures]))
        }
        (Direction::Forward, StepName::CheckBrokers, _) => (hosts(&[H::WriteMigrationFile, H::CheckOffline]), vec![]),
        (Direction::Forward, StepName::Export, _) => (hosts(&[H::WriteMigrationFile]), hosts(&[H::Export])),
        (Direction::Forward, StepName::Adopt, _) => (hosts(&[H::WriteMigrationFile]), hosts(&[H::Adopt])),
        (Direction::Forward, StepName::RemoveLeftovers, _) => (vec![], vec![Operation::RemoveLeftovers]),
        (Direction::Back, StepName::Prepare, _) => (vec![], cluster(&[C::Dismiss])),
        (Direction::Back, StepName::Migrate, Some(Phase::ZooKeeper)) => {
            (vec![Operation::AwaitRollback], cluster(&[C::MonitorOff]))
        }
        (Direction::Back, StepName::Migrate, _) => {
            (cluster(&[C::PreviewRollback]), cluster(&[C::Rollback, C::MonitorOff]))
        }
        (Direction::Back, StepName::Handover, Some(Phase::HandedOver)) => {
            (cluster(&[C::PreviewTake]), cluster(&[C::Take]))
        }
        (Direction::Back, StepName::Adopt, _) => (vec![], hosts(&[H::CancelAdoption])),
        (Direction::Back, StepName::Export, _) => (vec![], hosts(&[H::CancelExport])),
        _ => (vec![], vec![]),
    };
    Operations { before, changes }
}

/// What comes before the stop of a node. `is_first` says that no node has this intent yet, and that this one is not restarting.
pub fn before_restart(procedure: &Procedure, id: BrokerId, intent: Intent, is_first: bool) -> Vec<Operation> {
    let Intent { step, setup } = intent;
    let files = files_of(step, setup).iter().map(|operation| Operation::Host(id, *operation));
    let check = match (step, setup) {
        _ if !procedure.has_apache_controllers() => None,
        (StepName::StartControllers, _) => return Vec::new(),
        (StepName::LastBroker, Setup::Migration) if is_first => {
            Some(Operation::Cluster(ClusterOperation::ApachePreflight))
        }
        // In migration mode, a broker reads the topics' configs from ZooKeeper. With wrong ones, it could delete records.
        (StepName::KraftBrokers, Setup::Migration) => Some(Operation::Apache(ApacheOperation::Verify)),
        // A difference would close the way back behind this broker.
        (StepName::KraftBrokers, _) if is_first => Some(Operation::Apache(ApacheOperation::Verify)),
        // From its first restart on, any election can finalize.
        (StepName::Finalize, _) if is_first => Some(Operation::Apache(ApacheOperation::CheckFinalization)),
        _ => None,
    };
    files.chain(check).collect()
}

/// What a node needs before a step gives it this setup.
fn files_of(step: StepName, setup: Setup) -> &'static [HostOperation] {
    match (step, setup) {
        (StepName::KraftBrokers | StepName::Finalize, Setup::Apache3) => &[HostOperation::WriteKraft3File],
        (_, Setup::Upgraded) => &[HostOperation::WriteUpgradeFile],
        (StepName::RaiseProtocol, Setup::NewProtocol) => &[HostOperation::WriteProtocolFile],
        (StepName::StartControllers, Setup::Migration) => &[HostOperation::WriteMigrationFile, HostOperation::Format],
        (_, Setup::Migration) if step.enters_migration_mode() => &[HostOperation::WriteMigrationFile],
        // A broker's settings end with its container, and may have changed since they were checked.
        (StepName::StopBrokers, Setup::Stopped) => &[HostOperation::WriteMigrationFile],
        (StepName::KraftBrokers | StepName::FirstKafka4 | StepName::OtherKafka4, Setup::Apache4) => {
            &[HostOperation::WriteKraftFile]
        }
        (StepName::CleanUp, Setup::SelfContained) => {
            &[HostOperation::WriteMigrationFile, HostOperation::WriteSelfContainedFile]
        }
        (_, Setup::Changed) => &[HostOperation::Stage],
        _ => &[],
    }
}

/// What follows when restarted nodes are in sync again.
pub fn after_restart(has_broker: bool) -> &'static [ClusterOperation] {
    if has_broker { &[ClusterOperation::ElectPreferredLeaders] } else { &[] }
}
