//! Draws the faults of a round.

use std::{ops::Range, time::Duration};

use kedge_protocol::split_mix::Random;

use super::{Action, Cut, Node, Step};
use crate::chaos::segment_damage::DamageKind;

/// When a round's main fault begins, unless it waits for a change of state. The time before it is for a command.
const MAIN_FAULT_MS: u64 = 1_500;
/// All faults have ended by then.
pub(super) const LAST_STEP_MS: u64 = 13_500;
/// Sessions last six seconds, so a short fault should go unnoticed and a long one expires them.
const SHORT_FAULT_MS: Range<u64> = 200..5_000;
const LONG_FAULT_MS: Range<u64> = 7_000..12_000;
const RESTART_INTERVAL_MS: u64 = 2_000;
/// Both are longer than a session.
const CLOCK_STEPS: [Duration; 2] = [Duration::from_secs(10), Duration::from_secs(3_600)];
/// A node notices a new offset of its clock within a second.
const CLOCK_INTERVAL_MS: u64 = 1_500;
/// In sixteenths of the reserve. The first stops producers, the second followers too, and the third the coordinators too.
const SPACE_LEFT: [u64; 3] = [12, 6, 3];

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Drop,
    Reset,
    OneWay,
    Pause,
    Kill,
    PowerLoss,
    RollingRestart,
    DataLoss(Loss),
    /// A disk is full, or hangs.
    Disk,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Loss {
    Erased,
    /// The end of each log is lost, or any other file of it is harmed.
    OfFiles,
    Damaged(DamageKind),
}

const KINDS: [Kind; 7] =
    [Kind::Drop, Kind::Reset, Kind::OneWay, Kind::Pause, Kind::Kill, Kind::PowerLoss, Kind::RollingRestart];
/// The further kinds where a broker [may lose data](Targets::may_lose_data).
const STORAGE_KINDS: [Kind; 5] = [
    Kind::DataLoss(Loss::Erased),
    Kind::DataLoss(Loss::OfFiles),
    Kind::DataLoss(Loss::Damaged(DamageKind::FlippedBit)),
    Kind::DataLoss(Loss::Damaged(DamageKind::TornSector)),
    Kind::Disk,
];

impl Kind {
    fn is_of_network(self) -> bool {
        matches!(self, Kind::Drop | Kind::Reset | Kind::OneWay)
    }
}

/// The nodes that are running.
#[derive(Clone, Copy)]
pub(super) struct Targets {
    pub(super) n_brokers: usize,
    pub(super) n_controllers: usize,
    pub(super) n_zookeeper_servers: usize,
    /// They lack Kedge's safeguards against a power loss that coincides with another fault.
    pub(super) has_apache_brokers: bool,
    /// One broker may lose records, whatever else fails, and disks may be full or hang.
    pub(super) may_lose_data: bool,
}

impl Targets {
    pub(super) fn brokers(self) -> Vec<Node> {
        (0..self.n_brokers).map(Node::Broker).collect()
    }

    fn controllers(self) -> Vec<Node> {
        (0..self.n_controllers).map(Node::Controller).collect()
    }

    fn kafka_nodes(self) -> Vec<Node> {
        [self.brokers(), self.controllers()].concat()
    }

    fn all(self) -> Vec<Node> {
        self.kafka_nodes().into_iter().chain((0..self.n_zookeeper_servers).map(Node::ZooKeeper)).collect()
    }

    fn quorum_leader(self) -> Node {
        if self.n_controllers > 1 { Node::Controller(0) } else { Node::Broker(0) }
    }

    fn permit(self, kind: Kind) -> bool {
        match kind {
            Kind::PowerLoss | Kind::RollingRestart => self.n_brokers > 0,
            Kind::DataLoss(_) | Kind::Disk => self.may_lose_data,
            _ => !kind.is_of_network() || self.all().len() > 1,
        }
    }
}

/// The random choices of a schedule.
pub(super) struct Draw {
    random: Random,
    /// Every kind is the main fault once before any is repeated.
    unused_kinds: Vec<Kind>,
    /// Four rounds of five have a power loss or one of the [`STORAGE_KINDS`] out of turn.
    favors_data_loss: bool,
}

impl Draw {
    pub(super) fn new(seed: u64, favors_data_loss: bool) -> Draw {
        Draw { random: Random::new(seed), unused_kinds: Vec::new(), favors_data_loss }
    }

    pub(super) fn number(&mut self) -> usize {
        self.random.below(usize::from(u16::MAX))
    }

    pub(super) fn at_random(&mut self, targets: Targets) -> Vec<Step> {
        let kind = self.next_kind(targets);
        self.round(targets, MAIN_FAULT_MS).with_faults(kind, None)
    }

    /// Faults that begin when a node logs one of these texts. The main one hits the quorum's leader, unless it is a fault of storage.
    pub(super) fn at_state_change(&mut self, targets: Targets, state_changes: &[&'static str]) -> Vec<Step> {
        let kind = self.next_kind(targets);
        let text = self.random.one_of(state_changes);
        let mut round = self.round(targets, 0);
        round.add(0, Action::WaitForLog(text));
        round.with_faults(kind, Some(targets.quorum_leader()))
    }

    /// A Kedge node's clock jumps ahead and back again. In every second round, another node is killed meanwhile.
    pub(super) fn clock_step(&mut self, targets: Targets) -> Vec<Step> {
        let kedge_nodes = if targets.has_apache_brokers { targets.controllers() } else { targets.kafka_nodes() };
        if kedge_nodes.is_empty() {
            return Vec::new();
        }
        let mut round = self.round(targets, MAIN_FAULT_MS);
        let node = round.victim(&kedge_nodes);
        let time = round.fault_time(MAIN_FAULT_MS);
        round.add_clock_step(node, time.start..time.end.max(time.start + CLOCK_INTERVAL_MS));
        if round.random.one_in(2) {
            round.add_fault_of_another(Kind::Kill, node);
        }
        round.into_steps()
    }

    /// Two steps ahead and back, and nothing else. They must not disturb the cluster at all.
    pub(super) fn only_clock_steps(&mut self, node: Node) -> Vec<Step> {
        let ahead = self.random.shuffled(CLOCK_STEPS).into_iter().flat_map(|ahead| [ahead, Duration::ZERO]);
        let at = |index: u64| Duration::from_millis(index * CLOCK_INTERVAL_MS);
        (0..).zip(ahead).map(|(index, ahead)| Step { at: at(index), action: Action::SetClock(node, ahead) }).collect()
    }

    /// Adds a command to a round. It takes about a second, so it mostly comes just before the first fault begins, and sometimes just
    /// before the last one ends.
    pub(super) fn insert(&mut self, steps: &mut Vec<Step>, action: Action) {
        let at = match &steps[..] {
            [first, .., last] if !first.at.is_zero() => {
                let event = self.random.one_of(&[first.at, first.at, first.at, last.at]);
                let longest_lead_ms = self.random.one_of(&[150, 500, MAIN_FAULT_MS]);
                event - Duration::from_millis(self.random.within(0..longest_lead_ms))
            }
            _ => Duration::ZERO,
        };
        steps.insert(steps.partition_point(|step| step.at < at), Step { at, action });
    }

    fn next_kind(&mut self, targets: Targets) -> Kind {
        if self.favors_data_loss && targets.may_lose_data && !self.random.one_in(5) {
            return if self.random.one_in(6) { Kind::PowerLoss } else { self.random.one_of(&STORAGE_KINDS) };
        }
        loop {
            match self.unused_kinds.iter().position(|kind| targets.permit(*kind)) {
                Some(index) => return self.unused_kinds.remove(index),
                None => {
                    let of_storage = STORAGE_KINDS.into_iter().filter(|kind| targets.permit(*kind));
                    self.unused_kinds.extend(self.random.shuffled(KINDS.into_iter().chain(of_storage)));
                }
            }
        }
    }

    fn round(&mut self, targets: Targets, start_ms: u64) -> Round<'_> {
        Round { random: &mut self.random, targets, start_ms, steps: Vec::new() }
    }
}

fn has_same_role(node: Node, other: Node) -> bool {
    std::mem::discriminant(&node) == std::mem::discriminant(&other)
}

fn is_zookeeper(node: &Node) -> bool {
    matches!(node, Node::ZooKeeper(_))
}

struct Round<'a> {
    random: &'a mut Random,
    targets: Targets,
    /// When the main fault begins.
    start_ms: u64,
    steps: Vec<Step>,
}

impl Round<'_> {
    fn with_faults(mut self, kind: Kind, victim: Option<Node>) -> Vec<Step> {
        let time = self.fault_time(self.start_ms);
        match kind {
            Kind::RollingRestart => self.add_rolling_restart(victim),
            Kind::PowerLoss if !self.targets.may_lose_data => self.add_power_loss(time),
            Kind::PowerLoss | Kind::DataLoss(_) if self.random.one_in(2) => self.add_data_loss_of_last_replica(kind),
            Kind::PowerLoss | Kind::DataLoss(_) | Kind::Disk => {
                let broker = self.victim(&self.targets.brokers());
                self.add_overlapping_faults(kind, time, Some(broker));
            }
            _ => self.add_overlapping_faults(kind, time, victim),
        }
        self.into_steps()
    }

    fn into_steps(mut self) -> Vec<Step> {
        self.steps.sort_by_key(|step| step.at);
        self.steps
    }

    fn add(&mut self, at_ms: u64, action: Action) {
        self.steps.push(Step { at: Duration::from_millis(at_ms), action });
    }

    /// Faults are short while the brokers are stopped, because the producers give a record up after two minutes.
    fn fault_time(&mut self, start_ms: u64) -> Range<u64> {
        let is_short = self.targets.n_brokers == 0 || self.random.one_in(3);
        let lengths = if is_short { SHORT_FAULT_MS } else { LONG_FAULT_MS };
        start_ms..LAST_STEP_MS.min(start_ms + self.random.within(lengths))
    }

    fn later_fault_time(&mut self) -> Range<u64> {
        let longest_delay_ms = if self.targets.n_brokers == 0 { 500 } else { self.random.one_of(&[500, 9_000]) };
        let delay_ms = self.random.within(0..longest_delay_ms);
        self.fault_time(self.start_ms + delay_ms)
    }

    /// The active controllers are twice as likely as the other nodes.
    fn victim(&mut self, candidates: &[Node]) -> Node {
        let active = candidates.iter().filter(|node| matches!(node, Node::Broker(0) | Node::Controller(0)));
        let weighted: Vec<Node> = candidates.iter().chain(active).copied().collect();
        self.random.one_of(&weighted)
    }

    fn add_rolling_restart(&mut self, first: Option<Node>) {
        let mut nodes = self.random.shuffled(self.targets.kafka_nodes());
        nodes.sort_by_key(|node| Some(*node) != first);
        for (index, node) in (0..).zip(nodes) {
            self.add(self.start_ms + index * RESTART_INTERVAL_MS, Action::Restart(node));
        }
    }

    /// Where logs are not compared, one in-sync replica has to stay healthy.
    fn add_power_loss(&mut self, time: Range<u64>) {
        let broker = self.victim(&self.targets.brokers());
        self.add(time.start, Action::CutPower(broker));
        self.add(time.end, Action::Start(broker));
        if !self.targets.has_apache_brokers && !self.random.one_in(3) {
            let kind = self.random.one_of(&[Kind::Pause, Kind::Kill]);
            self.add_fault_of_another(kind, broker);
        }
    }

    /// The other brokers fail first and return last, so that the one that loses records is the only candidate for leader.
    fn add_data_loss_of_last_replica(&mut self, loss: Kind) {
        let broker = self.victim(&self.targets.brokers());
        for other in self.targets.brokers().into_iter().filter(|other| *other != broker) {
            let kind = self.random.one_of(&[Kind::Pause, Kind::Kill]);
            let start_ms = self.start_ms + self.random.within(0..1_000);
            let end_ms = LAST_STEP_MS - self.random.within(0..1_500);
            self.add_process_fault(kind, other, start_ms..end_ms);
        }
        let start_ms = self.start_ms + self.random.within(1_000..9_000);
        self.add_process_fault(loss, broker, start_ms..start_ms + 200);
    }

    fn add_clock_step(&mut self, node: Node, time: Range<u64>) {
        let ahead = self.random.one_of(&CLOCK_STEPS);
        self.add(time.start, Action::SetClock(node, ahead));
        self.add(time.end, Action::SetClock(node, Duration::ZERO));
    }

    /// Pauses or kills a broker or controller other than `node`, if there is one.
    fn add_fault_of_another(&mut self, kind: Kind, node: Node) {
        let mut others = self.targets.kafka_nodes();
        others.retain(|other| *other != node);
        if !others.is_empty() {
            let other = self.victim(&others);
            let time = self.later_fault_time();
            self.add_process_fault(kind, other, time);
        }
    }

    /// One process fails at most once in a round, and the network too.
    fn add_overlapping_faults(&mut self, main_kind: Kind, main_time: Range<u64>, mut main_victim: Option<Node>) {
        let mut faults = vec![(main_kind, main_time)];
        for _ in 0..self.random.within(0..3) {
            let kind =
                self.random.one_of(&[Kind::Drop, Kind::Reset, Kind::OneWay, Kind::Pause, Kind::Kill, Kind::Kill]);
            let has_partition = faults.iter().any(|(kind, _)| kind.is_of_network());
            if self.targets.permit(kind) && !(kind.is_of_network() && has_partition) {
                faults.push((kind, self.later_fault_time()));
            }
        }
        let mut unharmed = self.targets.all();
        for (kind, time) in faults {
            if kind.is_of_network() {
                let victim = main_victim.take().unwrap_or_else(|| self.victim(&self.targets.all()));
                self.add_partition(kind, victim, time);
            } else if !unharmed.is_empty() {
                let victim = main_victim.take().unwrap_or_else(|| self.victim(&unharmed));
                let hits_whole_role = kind == Kind::Kill && self.random.one_in(4);
                let is_hit = |node: &mut Node| *node == victim || hits_whole_role && has_same_role(*node, victim);
                for node in unharmed.extract_if(.., is_hit) {
                    self.add_process_fault(kind, node, time.clone());
                }
            }
        }
        unharmed.retain(|node| matches!(node, Node::Broker(_)));
        if self.targets.may_lose_data && !unharmed.is_empty() && self.random.one_in(3) {
            let broker = self.victim(&unharmed);
            let time = self.later_fault_time();
            self.add_process_fault(Kind::Disk, broker, time);
        }
    }

    fn add_process_fault(&mut self, kind: Kind, node: Node, time: Range<u64>) {
        let (begin, end) = match kind {
            Kind::Pause => (Action::Pause(node), Action::Resume(node)),
            Kind::PowerLoss => (Action::CutPower(node), Action::Start(node)),
            Kind::Disk if self.random.one_in(2) => (Action::FreezeDisk(node), Action::RestoreDisks(node)),
            Kind::Disk => (Action::FillDisks(node, self.random.one_of(&SPACE_LEFT)), Action::RestoreDisks(node)),
            Kind::DataLoss(Loss::Damaged(damage)) => {
                self.add(time.start, Action::Damage(node, damage));
                // Either recovery or a scrub is the first to meet the damage.
                if self.random.one_in(2) {
                    return;
                }
                (Action::Kill(node), Action::Start(node))
            }
            Kind::DataLoss(Loss::Erased) => (Action::EraseLogs(node), Action::Start(node)),
            // The time decides, so that the choice does not shift the random numbers of the later rounds.
            Kind::DataLoss(Loss::OfFiles) => match kedge_protocol::split_mix::mix(time.start) {
                seed if seed.is_multiple_of(3) => (Action::ShortenLogs(node), Action::Start(node)),
                seed => (Action::HarmFiles(node, seed), Action::Start(node)),
            },
            _ => (Action::Kill(node), Action::Start(node)),
        };
        self.add(time.start, begin);
        self.add(time.end, end);
    }

    /// Cuts a node from all others, from all of one role, or from a random part of the cluster.
    fn add_partition(&mut self, kind: Kind, node: Node, time: Range<u64>) {
        let mut peers = self.targets.all();
        peers.retain(|peer| *peer != node);
        let chosen = self.random.one_of(&peers);
        match self.random.within(0..3) {
            0 => {}
            1 => peers.retain(|peer| has_same_role(*peer, chosen)),
            _ => peers.retain(|peer| *peer == chosen || self.random.one_in(2)),
        }
        let cut = match kind {
            Kind::Drop => Cut::Drop,
            Kind::Reset => Cut::Reset,
            // ZooKeeper opens no connections to brokers or controllers.
            _ if is_zookeeper(&node) => Cut::Inbound,
            _ if peers.iter().all(is_zookeeper) => Cut::Outbound,
            _ => self.random.one_of(&[Cut::Inbound, Cut::Outbound]),
        };
        self.add(time.start, Action::Partition(cut, node, peers));
        self.add(time.end, Action::Heal);
    }
}
