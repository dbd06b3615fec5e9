//! Draws the rounds of a schedule.

use std::{ops::Range, time::Duration};

use kedge_protocol::split_mix::Random;

use super::{Action, Cut, NODES_PER_ROLE, Node, Order, Step};

/// When a round's main fault begins. The time before it is for a migration order.
const MAIN_FAULT_MS: u64 = 1_500;
/// All faults have ended by then.
pub(super) const LAST_STEP_MS: u64 = 13_500;
/// Sessions last six seconds, so a short fault should go unnoticed and a long one expires them.
const SHORT_FAULT_MS: Range<u64> = 200..5_000;
const LONG_FAULT_MS: Range<u64> = 7_000..12_000;
const RESTART_INTERVAL_MS: u64 = 2_000;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Drop,
    Reset,
    OneWay,
    Pause,
    Kill,
    PowerLoss,
    RollingRestart,
}

const KINDS: [Kind; 7] =
    [Kind::Drop, Kind::Reset, Kind::OneWay, Kind::Pause, Kind::Kill, Kind::PowerLoss, Kind::RollingRestart];

pub(super) fn rounds(seed: u64, n_rounds: usize) -> Vec<Vec<Step>> {
    let mut random = Random::new(seed);
    let orders = orders(&mut random, n_rounds);
    // Every kind is the main fault once before any is repeated.
    let kinds: Vec<Kind> = (0..n_rounds.div_ceil(KINDS.len())).flat_map(|_| random.shuffled(KINDS)).collect();
    let mut rounds = Vec::new();
    let mut last_order = None;
    for (index, (order, kind)) in orders.iter().zip(kinds).enumerate() {
        let mut round = Round { random: &mut random, nodes: nodes_in_use(last_order, *order), steps: Vec::new() };
        if index > 0 && orders[index - 1] == Some(Order::Finalize) {
            round.add(0, Action::StopZooKeeper);
        }
        rounds.push(round.draw(kind, *order));
        last_order = order.or(last_order);
    }
    rounds
}

/// The last seventh of the rounds follows `finalize`. Before it, two rounds in three start or roll back the migration.
fn orders(random: &mut Random, n_rounds: usize) -> Vec<Option<Order>> {
    let finalize_index = n_rounds - 1 - n_rounds / 7;
    // An odd number, so that the last one is a start.
    let n_switches = ((finalize_index * 2 / 3) | 1).max(3);
    let mut indexes = random.shuffled(0..finalize_index);
    indexes.truncate(n_switches);
    indexes.sort_unstable();
    let mut orders = vec![None; n_rounds];
    for (index, order) in indexes.into_iter().zip([Order::Start, Order::Rollback].into_iter().cycle()) {
        orders[index] = Some(order);
    }
    orders[finalize_index] = Some(Order::Finalize);
    orders
}

fn brokers() -> Vec<Node> {
    (0..NODES_PER_ROLE).map(Node::Broker).collect()
}

/// The nodes whose failure matters in a round.
fn nodes_in_use(last_order: Option<Order>, order: Option<Order>) -> Vec<Node> {
    let mut nodes = brokers();
    if order.is_some() || matches!(last_order, Some(Order::Start | Order::Finalize)) {
        nodes.extend((0..NODES_PER_ROLE).map(Node::Controller));
    }
    if last_order != Some(Order::Finalize) {
        nodes.push(Node::ZooKeeper);
    }
    nodes
}

fn has_same_role(node: Node, other: Node) -> bool {
    std::mem::discriminant(&node) == std::mem::discriminant(&other)
}

struct Round<'a> {
    random: &'a mut Random,
    nodes: Vec<Node>,
    steps: Vec<Step>,
}

impl Round<'_> {
    fn draw(mut self, kind: Kind, order: Option<Order>) -> Vec<Step> {
        let time = self.fault_time(MAIN_FAULT_MS);
        match kind {
            Kind::RollingRestart => self.add_rolling_restart(),
            Kind::PowerLoss => self.add_power_loss(time.clone()),
            _ => self.add_overlapping_faults(kind, time.clone()),
        }
        if let Some(order) = order {
            // A migration of this size takes about a second. Most orders come just before a fault begins or ends.
            let event_ms = self.random.one_of(&[time.start, time.start, time.start, time.end]);
            let longest_lead_ms = self.random.one_of(&[150, 500, MAIN_FAULT_MS]);
            let lead_ms = self.random.within(0..longest_lead_ms);
            self.add(event_ms - lead_ms, Action::Order(order));
        }
        self.steps.sort_by_key(|step| step.at);
        self.steps
    }

    fn add(&mut self, at_ms: u64, action: Action) {
        self.steps.push(Step { at: Duration::from_millis(at_ms), action });
    }

    fn fault_time(&mut self, start_ms: u64) -> Range<u64> {
        let lengths = if self.random.one_in(3) { SHORT_FAULT_MS } else { LONG_FAULT_MS };
        start_ms..LAST_STEP_MS.min(start_ms + self.random.within(lengths))
    }

    fn later_fault_time(&mut self) -> Range<u64> {
        let longest_delay_ms = self.random.one_of(&[500, 9_000]);
        let delay_ms = self.random.within(0..longest_delay_ms);
        self.fault_time(MAIN_FAULT_MS + delay_ms)
    }

    /// The active controllers are twice as likely as the other nodes.
    fn victim(&mut self, candidates: &[Node]) -> Node {
        let active = candidates.iter().filter(|node| matches!(node, Node::Broker(0) | Node::Controller(0)));
        let weighted: Vec<Node> = candidates.iter().chain(active).copied().collect();
        self.random.one_of(&weighted)
    }

    fn kedge_nodes(&self) -> Vec<Node> {
        self.nodes.iter().copied().filter(|node| *node != Node::ZooKeeper).collect()
    }

    fn add_rolling_restart(&mut self) {
        let nodes = self.kedge_nodes();
        for (index, node) in (0..).zip(self.random.shuffled(nodes)) {
            self.add(MAIN_FAULT_MS + index * RESTART_INTERVAL_MS, Action::Restart(node));
        }
    }

    fn add_power_loss(&mut self, time: Range<u64>) {
        let broker = self.victim(&brokers());
        self.add(time.start, Action::CutPower(broker));
        self.add(time.end, Action::Start(broker));
        if !self.random.one_in(3) {
            let mut others = self.kedge_nodes();
            others.retain(|node| *node != broker);
            let other = self.victim(&others);
            let kind = self.random.one_of(&[Kind::Pause, Kind::Kill]);
            let time = self.later_fault_time();
            self.add_process_fault(kind, other, time);
        }
    }

    /// One process fails at most once in a round, and the network too.
    fn add_overlapping_faults(&mut self, main_kind: Kind, main_time: Range<u64>) {
        let mut faults = vec![(main_kind, main_time)];
        let is_process_fault = |kind| matches!(kind, Kind::Pause | Kind::Kill);
        for _ in 0..self.random.within(0..3) {
            let kind =
                self.random.one_of(&[Kind::Drop, Kind::Reset, Kind::OneWay, Kind::Pause, Kind::Kill, Kind::Kill]);
            if is_process_fault(kind) || faults.iter().all(|(kind, _)| is_process_fault(*kind)) {
                faults.push((kind, self.later_fault_time()));
            }
        }
        let mut unharmed = self.nodes.clone();
        for (kind, time) in faults {
            if !is_process_fault(kind) {
                self.add_partition(kind, time);
            } else if !unharmed.is_empty() {
                let victim = self.victim(&unharmed);
                let hits_whole_role = kind == Kind::Kill && self.random.one_in(4);
                let is_hit = |node: &mut Node| *node == victim || hits_whole_role && has_same_role(*node, victim);
                for node in unharmed.extract_if(.., is_hit) {
                    self.add_process_fault(kind, node, time.clone());
                }
            }
        }
    }

    fn add_process_fault(&mut self, kind: Kind, node: Node, time: Range<u64>) {
        let (begin, end) = match kind {
            Kind::Pause => (Action::Pause(node), Action::Resume(node)),
            _ => (Action::Kill(node), Action::Start(node)),
        };
        self.add(time.start, begin);
        self.add(time.end, end);
    }

    /// Cuts a node from all others, from all of one role, or from a random part of the cluster.
    fn add_partition(&mut self, kind: Kind, time: Range<u64>) {
        let mut peers = self.nodes.clone();
        let node = self.victim(&peers);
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
            // ZooKeeper opens no connections.
            _ if node == Node::ZooKeeper => Cut::Inbound,
            _ if peers == [Node::ZooKeeper] => Cut::Outbound,
            _ => self.random.one_of(&[Cut::Inbound, Cut::Outbound]),
        };
        self.add(time.start, Action::Partition(cut, node, peers));
        self.add(time.end, Action::Heal);
    }
}
