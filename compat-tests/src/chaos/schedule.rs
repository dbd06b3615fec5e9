//! The faults and migration orders of a run, as a function of seed and duration.
//!
//! A run is a sequence of rounds. Each begins on a healthy cluster, injects up to three overlapping faults, and ends them all.
//! Kills, pauses and partitions are combined freely, because `docs/durability.md` promises no loss under any of them. A power loss is
//! combined only with a kill or pause of one other Kedge node, so one in-sync replica stays healthy and in contact with the controllers.

mod draw;
#[cfg(test)]
mod tests;

use std::{fmt, time::Duration};

/// The time that is planned for a round. The next one starts later if the cluster has not recovered by then.
pub const ROUND_TIME: Duration = Duration::from_secs(17);
/// The number of brokers, and of KRaft controllers.
pub const NODES_PER_ROLE: usize = 3;

/// A node by its role when the round starts, so that a replay hits the same roles whoever has won the elections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Node {
    /// Broker 0 is the controller of a cluster on ZooKeeper.
    Broker(usize),
    /// Controller 0 is the quorum's leader.
    Controller(usize),
    /// The only ZooKeeper server.
    ZooKeeper,
}

/// How the links between a node and its peers fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cut {
    /// All packets are dropped.
    Drop,
    /// All connections are reset.
    Reset,
    /// The peers cannot reach the node's port. Its own connections work.
    Inbound,
    /// The node cannot reach the peers' ports. Their connections work.
    Outbound,
}

/// An order of `kedge migrate`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// From ZooKeeper to `dual`.
    Start,
    /// From `dual` to ZooKeeper.
    Rollback,
    /// From `dual` to `final`.
    Finalize,
}

/// What a step does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Breaks the links between a node and these peers. Clients reach every broker throughout.
    Partition(Cut, Node, Vec<Node>),
    /// Restores all links.
    Heal,
    /// SIGSTOP.
    Pause(Node),
    /// SIGCONT.
    Resume(Node),
    /// SIGKILL.
    Kill(Node),
    /// SIGKILL, and the broker's disk loses what was not synced.
    CutPower(Node),
    /// Starts a node that was killed.
    Start(Node),
    /// A step of a rolling restart: SIGTERM, a new process, and a wait until it is ready.
    Restart(Node),
    /// Stops ZooKeeper for good, after `finalize`.
    StopZooKeeper,
    /// Gives the order, and repeats it until it is carried out.
    Order(Order),
}

/// An action and its time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// Since the start of the round.
    pub at: Duration,
    /// What is done then.
    pub action: Action,
}

/// The steps of each round, ordered by time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Schedule {
    /// Also decides what the clients write.
    pub seed: u64,
    /// Round `n` starts at `n` × [`ROUND_TIME`] at the earliest.
    pub rounds: Vec<Vec<Step>>,
}

impl Schedule {
    /// As many rounds as fit, but at least the four in which the migration starts, is rolled back, starts again and is finalized.
    /// Seven rounds (two minutes) have every kind of fault.
    pub fn new(seed: u64, duration: Duration) -> Schedule {
        let n_rounds = (duration.as_secs() / ROUND_TIME.as_secs()).max(4);
        Schedule { seed, rounds: draw::rounds(seed, n_rounds as usize) }
    }
}

impl Action {
    /// The name under which a summary counts it. Actions that end a fault have none.
    pub fn kind(&self) -> Option<&'static str> {
        match self {
            Action::Partition(Cut::Drop, ..) => Some("partitions that drop packets"),
            Action::Partition(Cut::Reset, ..) => Some("partitions that reset connections"),
            Action::Partition(Cut::Inbound | Cut::Outbound, ..) => Some("one-way partitions"),
            Action::Pause(_) => Some("pauses"),
            Action::Kill(_) => Some("kills"),
            Action::CutPower(_) => Some("power losses"),
            Action::Restart(_) => Some("restarts with a controlled shutdown"),
            Action::Order(Order::Start) => Some("migration starts"),
            Action::Order(Order::Rollback) => Some("migration rollbacks"),
            Action::Order(Order::Finalize) => Some("migration finalizations"),
            Action::Heal | Action::Resume(_) | Action::Start(_) | Action::StopZooKeeper => None,
        }
    }
}

impl fmt::Display for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const LETTERS: [char; NODES_PER_ROLE] = ['A', 'B', 'C'];
        match self {
            Node::Broker(index) => write!(f, "broker {}", LETTERS[*index]),
            Node::Controller(index) => write!(f, "controller {}", LETTERS[*index]),
            Node::ZooKeeper => write!(f, "ZooKeeper"),
        }
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Action::Partition(cut, node, peers) => {
                let peers = peers.iter().map(Node::to_string).collect::<Vec<_>>().join(", ");
                match cut {
                    Cut::Drop => write!(f, "drop packets between {node} and {peers}"),
                    Cut::Reset => write!(f, "reset connections between {node} and {peers}"),
                    Cut::Inbound => write!(f, "block connections to {node} from {peers}"),
                    Cut::Outbound => write!(f, "block connections from {node} to {peers}"),
                }
            }
            Action::Heal => write!(f, "heal the network"),
            Action::Pause(node) => write!(f, "pause {node}"),
            Action::Resume(node) => write!(f, "resume {node}"),
            Action::Kill(node) => write!(f, "kill {node}"),
            Action::CutPower(node) => write!(f, "cut the power of {node}"),
            Action::Start(node) => write!(f, "start {node}"),
            Action::Restart(node) => write!(f, "restart {node}"),
            Action::StopZooKeeper => write!(f, "stop ZooKeeper for good"),
            Action::Order(Order::Start) => write!(f, "migrate start"),
            Action::Order(Order::Rollback) => write!(f, "migrate rollback"),
            Action::Order(Order::Finalize) => write!(f, "migrate finalize"),
        }
    }
}

impl fmt::Display for Schedule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "Seed {}. At the start of a round, broker A is the ZooKeeper-mode controller", self.seed)?;
        writeln!(f, "and controller A leads the quorum.")?;
        for (index, steps) in (0..).zip(&self.rounds) {
            writeln!(
                f,
                "round {}, at {} s or when the cluster has recovered",
                index + 1,
                (ROUND_TIME * index).as_secs()
            )?;
            for step in steps {
                writeln!(f, "  +{:>6.3} s  {}", step.at.as_secs_f64(), step.action)?;
            }
        }
        Ok(())
    }
}
