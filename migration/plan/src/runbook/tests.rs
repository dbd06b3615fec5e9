//! Runs the engine in a world where everything succeeds, and compares what it does with the commands of the runbook.

use std::time::Duration;

use kedge_metadata_state::{TimestampMs, history::CanaryTotals};

use super::*;
use crate::{
    engine::{Engine, Options},
    example_clusters,
    layout::Paths,
    operations::{ApacheOperation, ClusterOperation, HostOperation},
    state::{Entry, NodeStatus, Nodes, Process, ProcessId},
    steps::{Approval, Phase, Target},
    world::{Action, Event, Failure, World},
};

#[derive(Clone, Copy, Debug, PartialEq)]
enum Deed {
    Operation(Operation),
    Check(BrokerId),
    Stop(BrokerId),
    Start(BrokerId),
}

#[derive(Clone)]
struct Recorder<'a> {
    procedure: &'a Procedure,
    nodes: Nodes,
    journal: Vec<Entry>,
    status: ClusterStatus,
    steps: Vec<(StepName, Direction, Vec<Deed>)>,
}

impl<'a> Recorder<'a> {
    fn new(procedure: &'a Procedure) -> Self {
        let status = |id: BrokerId| NodeStatus {
            intent: None,
            is_restarting: false,
            is_configured: true,
            process: process(procedure, id, Setup::Original),
        };
        let nodes = procedure.nodes.keys().map(|id| (*id, status(*id))).collect();
        Recorder { procedure, nodes, journal: Vec::new(), status: ClusterStatus::default(), steps: Vec::new() }
    }

    fn run(&mut self, direction: Direction, until: Option<StepName>) {
        // A run restarts the active controller last. Going back, the runbook restarts the first node last.
        let first = match self.status.phase {
            Phase::HandedOver => self.procedure.voters().next().map(|(id, _)| id),
            _ => self.procedure.node_ids().first().copied(),
        };
        self.status.active_controller = first.filter(|_| direction == Direction::Back);
        let (timeout, quiet_period) = (Duration::ZERO, Duration::ZERO);
        let options = Options { direction, until, restarts_racks: false, timeout, quiet_period };
        Engine::new(self.procedure, options, self).run().unwrap();
    }

    fn note(&mut self, deed: Deed) {
        self.steps.last_mut().expect("a step has begun").2.push(deed);
    }
}

fn process(procedure: &Procedure, id: BrokerId, setup: Setup) -> Process {
    match procedure.nodes[&id].runs_in(setup) {
        true => Process::Running(setup, ProcessId { pid: 1, start_ticks: 0 }),
        false => Process::None,
    }
}

impl World for Recorder<'_> {
    fn elapsed(&self) -> Duration {
        Duration::ZERO
    }

    fn now_ms(&self) -> TimestampMs {
        0
    }

    fn sleep(&mut self, _: Duration) {
        unreachable!("nothing has to wait");
    }

    fn emit(&mut self, event: Event) {
        if let Event::Step { step, direction } = event {
            self.steps.push((step, direction, Vec::new()));
        }
    }

    fn approves(&mut self, _: StepName, _: Approval) -> bool {
        true
    }

    fn try_lock(&mut self) -> Result<bool, Failure> {
        Ok(true)
    }

    fn inspect(&mut self, ids: &[BrokerId]) -> Result<Nodes, Failure> {
        Ok(ids.iter().map(|id| (*id, self.nodes[id])).collect())
    }

    fn act(&mut self, id: BrokerId, action: Action) -> Result<(), Failure> {
        let (intent, process) = match action {
            Action::Stop(intent) => {
                self.note(Deed::Stop(id));
                (Some(intent), Process::None)
            }
            Action::Start(intent) => (Some(intent), process(self.procedure, id, intent.setup)),
            Action::Complete => (self.nodes[&id].intent, self.nodes[&id].process),
        };
        if process != Process::None && self.nodes[&id].process == Process::None {
            self.note(Deed::Start(id));
        }
        let is_restarting = action != Action::Complete;
        self.nodes.insert(id, NodeStatus { intent, is_restarting, is_configured: true, process });
        Ok(())
    }

    fn journal(&mut self) -> Result<Vec<Entry>, Failure> {
        Ok(self.journal.clone())
    }

    fn record(&mut self, entry: Entry) -> Result<(), Failure> {
        self.journal.push(entry);
        Ok(())
    }

    fn cluster(&mut self, _: bool) -> Result<ClusterStatus, Failure> {
        let last_phase = if self.procedure.has_apache_controllers() { Phase::Final } else { Phase::HandedOver };
        let has_chosen = self.status.phase == Phase::ZooKeeper || self.status.phase == last_phase;
        Ok(ClusterStatus { active_controller: self.status.active_controller.filter(|_| has_chosen), ..self.status })
    }

    fn check_restart(&mut self, id: BrokerId, _: bool) -> Result<BTreeSet<BrokerId>, Failure> {
        self.note(Deed::Check(id));
        Ok(BTreeSet::new())
    }

    fn check_in_sync(&mut self, _: BrokerId, _: bool) -> Result<(), Failure> {
        Ok(())
    }

    fn check_ready(&mut self, _: BrokerId) -> Result<(), Failure> {
        Ok(())
    }

    fn dns_cache_time(&self) -> Duration {
        Duration::ZERO
    }

    fn execute(&mut self, operation: Operation) -> Result<(), Failure> {
        self.note(Deed::Operation(operation));
        self.status.phase = match operation {
            Operation::Cluster(ClusterOperation::Rollback) => Phase::ZooKeeper,
            Operation::Cluster(ClusterOperation::Start) => Phase::Dual,
            Operation::Cluster(ClusterOperation::Finalize | ClusterOperation::Take) => Phase::Final,
            Operation::Apache(ApacheOperation::Release) => Phase::ZooKeeper,
            Operation::Apache(ApacheOperation::AwaitCopy) => Phase::Dual,
            Operation::Apache(ApacheOperation::CheckFinalization) => Phase::Final,
            Operation::Cluster(ClusterOperation::HandOver) => Phase::HandedOver,
            _ => self.status.phase,
        };
        Ok(())
    }

    fn canary(&mut self) -> CanaryTotals {
        CanaryTotals::default()
    }
}

/// The code blocks of a step, with their marks, if this voter is released and then leads. Those that only wait or read are left out.
fn blocks(book: &str, step: StepName, direction: Direction, voter: BrokerId) -> Vec<String> {
    let is_forward = direction == Direction::Forward;
    let sections = book.split("\n## ").flat_map(|section| section.split("\n### Take back"));
    let section =
        sections.filter(|it| it.starts_with(" step") != is_forward).find(|it| it.contains(&format!("(`{step}`)\n")));
    let applies = |block: &&str| {
        let mut marks = block.lines().next().unwrap().split(' ').filter_map(|mark| mark.split_once('='));
        marks.all(|(name, id)| match name.split_once('-') {
            Some((condition, _)) => (condition == "if") == (id == voter.to_string()),
            None => true,
        })
    };
    let only_waits =
        |block: &&str| ["--under-replicated", "handover status", "apache facts"].iter().any(|it| block.contains(it));
    let blocks = section.unwrap_or_default().split("```sh ").skip(1).map(|rest| rest.split_once("```").unwrap().0);
    blocks.filter(applies).filter(|block| !only_waits(block)).map(str::to_owned).collect()
}

/// A part of each code block that stands for a deed.
fn expected(layout: &Layout<'_>, procedure: &Procedure, deed: Deed, written: &mut BTreeSet<BrokerId>) -> Vec<String> {
    use ApacheOperation as A;
    use HostOperation as H;
    let (id, operation) = match deed {
        Deed::Check(id) => return vec![format!("safe-to-restart {id} ")],
        Deed::Stop(id) => return vec![format!("stop={id}\n")],
        Deed::Start(id) => return vec![format!("node={id}\n")],
        Deed::Operation(Operation::Cluster(it)) => {
            let end = if matches!(it, ClusterOperation::Release(_)) { " ||" } else { "\n" };
            return vec![commands(layout, &Files::default()).of_cluster(it).for_shell("kedge") + end];
        }
        Deed::Operation(Operation::RemoveLeftovers) => return vec!["--topic __kedge_canary".to_owned()],
        Deed::Operation(Operation::Apache(it)) => {
            let (part, count) = match it {
                A::AwaitCopy | A::Verify => ("apache verify", 1),
                A::CheckFinalization => ("--before-finalize", 1),
                A::PreviewRelease => ("apache release", layout.voters.len()),
                A::Release => ("--execute", layout.voters.len()),
            };
            return vec![part.to_owned(); count];
        }
        Deed::Operation(Operation::AwaitRollback) => return Vec::new(),
        Deed::Operation(Operation::Host(id, operation)) => (id, operation),
    };
    let node = &procedure.nodes[&id];
    let parts: &[&str] = match operation {
        H::WriteMigrationFile => {
            let is_new = written.insert(id);
            let appends = node.is_broker() && layout.needs_additions(id);
            let runs_kedge = layout.route != Route::Offline && !node.keeps_apache_kafka;
            let parts = [(appends, "-additions.properties"), (runs_kedge, "--check-config")];
            return parts.iter().filter(|(applies, _)| is_new && *applies).map(|(_, it)| (*it).to_owned()).collect();
        }
        H::WriteSelfContainedFile if procedure.setup_before_clean_up(id) >= Setup::KedgeKraft => &[],
        H::WriteKraft3File | H::WriteKraftFile | H::WriteSelfContainedFile => &["--write "],
        H::PrepareController => &["apache prepare"],
        H::Format if layout.route == Route::Apache => &["kafka-storage.sh\" format"],
        H::BackUp if layout.route == Route::Apache => &[],
        H::WriteUpgradeFile => &["-upgrade.properties\""],
        H::WriteProtocolFile => &["inter.broker.protocol.version=3.9"],
        H::Stage => panic!("a plan has no such operation"),
        H::Format => &["storage format"],
        H::CheckOffline => &["offline plan"],
        H::Export => &["offline export"],
        H::Adopt => &["offline adopt"],
        H::CancelAdoption | H::CancelExport => &["offline cancel"],
        H::BackUp => &["metadata-quorum backup"],
        H::PreviewFeatures => &["upgrade --dry-run"],
        H::UpgradeFeatures => &["pin-min-isr", "upgrade --release-version"],
    };
    parts.iter().map(|it| (*it).to_owned()).collect()
}

fn compare(layout: &Layout<'_>) {
    let book = runbook(layout, &Plan::new(layout.cluster, Some(layout.route)), &Files::default());
    let mut procedure = Procedure::new(layout, &Files::default(), String::new());
    procedure.add_clean_up();
    let mut forward = Recorder::new(&procedure);
    let mut steps_back = Vec::new();
    for pair in procedure.steps.windows(2).filter(|pair| pair[1].name.is_irreversible()) {
        forward.run(Direction::Forward, Some(pair[0].name));
        let mut back = Recorder { steps: Vec::new(), ..forward.clone() };
        back.run(Direction::Back, None);
        steps_back.extend(back.steps);
    }
    forward.run(Direction::Forward, None);
    assert_eq!(forward.steps.len(), procedure.steps.len());
    let n_sections_back = steps_back.iter().filter(|(_, _, deeds)| !deeds.is_empty()).count();
    assert_eq!(book.matches("### Take back").count(), n_sections_back);

    let (first_voter, _) = procedure.voters().next().unwrap();
    let mut written = BTreeSet::new();
    for (step, direction, mut deeds) in forward.steps.into_iter().chain(steps_back) {
        // A person learns which voter to check only from the release.
        deeds.sort_by_key(|deed| !matches!(deed, Deed::Operation(Operation::Cluster(ClusterOperation::Release(_)))));
        if layout.route == Route::Apache && direction == Direction::Back && step.enters_migration_mode() {
            // A run takes the brokers back in the order 2, 3, … and 1. The runbook begins with the one that it has restarted last.
            let last = layout.cluster.brokers.len() as BrokerId;
            for deed in &mut deeds {
                if let Deed::Check(id @ 2..) | Deed::Stop(id @ 2..) | Deed::Start(id @ 2..) = deed {
                    *id = if *id == 2 { last } else { *id - 1 };
                }
            }
        }
        let mut blocks = blocks(&book, step, direction, first_voter);
        if step == StepName::StartControllers {
            // A person finishes one host before the next, and a run formats all controllers before it starts one.
            blocks.sort_by_key(|block| block.contains(" start="));
        }
        let parts: Vec<String> =
            deeds.into_iter().flat_map(|it| expected(layout, &procedure, it, &mut written)).collect();
        let is_same = blocks.len() == parts.len() && blocks.iter().zip(&parts).all(|(block, it)| block.contains(it));
        assert!(is_same, "{:?} {step} {direction:?}\nrun: {parts:#?}\nrunbook: {blocks:#?}", layout.route);
    }
}

#[test]
fn the_runbook_does_what_a_run_does_forward_and_back() {
    let cluster = example_clusters::cluster(4, 3, 9);
    let on_brokers = |id: BrokerId| (id, format!("kafka{id}:9095"));
    let separate = |number: BrokerId| (10 + number, format!("ctl{number}:9093"));
    for route in [Route::Kedge, Route::Combined, Route::ApacheBrokers, Route::Offline] {
        for (target, n_voters) in [Target::Apache4, Target::Kedge].into_iter().flat_map(|it| [1, 2, 3].map(|n| (it, n)))
        {
            let is_separate = route.has_separate_controllers() || (route == Route::Offline && n_voters == 2);
            let voters = (1..=n_voters).map(if is_separate { separate } else { on_brokers }).collect();
            compare(&Layout::new(&cluster, route, target, Some(voters), Paths::default()).unwrap());
        }
    }
}

#[test]
fn the_runbook_upgrades_as_a_run_does() {
    let mut with_old_protocol = example_clusters::cluster(3, 2, 8);
    let old = with_old_protocol.clone();
    with_old_protocol.brokers.values_mut().for_each(|broker| broker.apache_release = Some(crate::upgrade::RELEASE));
    for cluster in [old, with_old_protocol] {
        let voters = Some([(11, "ctl:9093".to_owned())].into());
        compare(&Layout::new(&cluster, Route::ApacheBrokers, Target::Apache4, voters, Paths::default()).unwrap());
    }
}

#[test]
fn the_runbook_runs_apache_controllers_as_a_run_does() {
    for (cluster, target) in [((4, 2, 8), Target::Apache3), ((2, 3, 9), Target::Apache4), ((1, 3, 9), Target::Apache3)]
        .map(|((n_brokers, major, minor), target)| (example_clusters::cluster(n_brokers, major, minor), target))
    {
        let voters = Some((11..14).map(|id| (id, format!("ctl{id}:9093"))).collect());
        compare(&Layout::new(&cluster, Route::Apache, target, voters, Paths::default()).unwrap());
    }
}
