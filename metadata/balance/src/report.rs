//! The balancer's requests and responses in the node API, and their text for the terminal.

use std::{collections::BTreeMap, fmt};

use kedge_metadata_state::{
    BrokerId, Image, PartitionId, TopicIdPartition,
    image::{PartitionImage, TopicImage, topics::Placed},
};
use serde::{Deserialize, Serialize};

use crate::{Goal, Load, Move, Plan, Refusal, RefusalReason, balancer};

/// Moves and refusals that a document lists; it has the number of all of them.
const LISTED_MAX: usize = 10_000;

/// Of each partition that a broker leads, by topic id: its index, and the bytes that clients have written and read since it counts.
pub type Counted = BTreeMap<String, Vec<(PartitionId, u64, u64)>>;

/// An operator's request to the active controller, or that controller's request to a broker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum BalanceRequest {
    /// What it does, and what it waits for.
    Status,
    /// What would move if these brokers were to leave too.
    Plan {
        /// The brokers.
        drain: Vec<BrokerId>,
    },
    /// Starts automatic rebalancing, or drains these brokers if there are any.
    Start {
        /// The brokers.
        drain: Vec<BrokerId>,
    },
    /// Stops automatic rebalancing, or stops draining these brokers if there are any.
    Stop {
        /// The brokers.
        drain: Vec<BrokerId>,
        /// Also cancel the reassignments in progress.
        cancel: bool,
    },
    /// Any broker: what clients have written and read.
    Traffic,
    /// Any broker: how many logs it has, including those of removed replicas that it keeps for a repair.
    Logs,
}

/// The answer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum BalanceResponse {
    /// To [`BalanceRequest::Status`].
    Status(Box<Status>),
    /// To [`BalanceRequest::Plan`].
    Plan(Box<PlanView>),
    /// To [`BalanceRequest::Traffic`].
    Traffic(Counted),
    /// To [`BalanceRequest::Logs`]. None while the broker applies a metadata change.
    Logs(Option<usize>),
    /// The command has been committed.
    Done(String),
    /// Nothing was done.
    Refused(String),
}

/// What the balancer is about.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Activity {
    /// It was not asked for anything.
    #[default]
    Off,
    /// It was told to stop.
    Stopped,
    /// Something has to be over first.
    Waiting,
    /// Replicas are on their way.
    Moving,
    /// Nothing is to be done, or nothing can be.
    Resting,
}

/// How things stand.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Status {
    /// The controller that says so.
    pub controller_id: BrokerId,
    /// What it is about.
    pub activity: Activity,
    /// What it waits for, if it does.
    pub waits_for: Option<Wait>,
    /// It evens out by itself (`kedge.balance.enable`).
    pub is_enabled: bool,
    /// Brokers that are being emptied.
    pub leaving: Vec<BrokerId>,
    /// Moves under way.
    pub moving: Vec<MovingView>,
    /// What is still ahead.
    pub ahead: PlanView,
    /// What each broker has.
    pub brokers: BTreeMap<BrokerId, BrokerView>,
    /// Why the last few reassignments have failed, the newest last.
    pub given_up: Vec<String>,
}

/// What a broker has.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct BrokerView {
    /// It serves.
    pub is_alive: bool,
    /// Its replicas, those that leave and those that come included.
    pub replicas: usize,
    /// Partitions that it leads.
    pub leaders: usize,
    /// Bytes of its replicas, as it said itself; none if it has not.
    pub bytes: Option<u64>,
    /// For a drained broker without replicas, the logs that it still has, which a repair may need. None if it has not answered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kept_logs: Option<usize>,
}

/// A move under way.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct MovingView {
    /// The partition.
    pub partition: PartitionName,
    /// Brokers that get a replica.
    pub adding: Vec<BrokerId>,
    /// Brokers that lose theirs.
    pub removing: Vec<BrokerId>,
    /// The partition's size.
    pub bytes: u64,
    /// What has been copied.
    pub copied: u64,
}

/// A plan.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PlanView {
    /// How many moves it has.
    pub count: usize,
    /// What they copy.
    pub bytes: u64,
    /// What any plan for the same goals must copy.
    pub least_bytes: u64,
    /// The first moves.
    pub moves: Vec<MoveView>,
    /// What should be elsewhere and stays.
    pub refusals: Vec<RefusalView>,
}

/// A move.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct MoveView {
    /// The partition.
    pub partition: PartitionName,
    /// Why.
    pub goal: Goal,
    /// Who has one less.
    pub from: BrokerId,
    /// Who has one more.
    pub to: BrokerId,
    /// The replicas afterwards.
    pub replicas: Vec<BrokerId>,
    /// What is copied.
    pub bytes: u64,
}

/// The replicas that should move and cannot, for one reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RefusalView {
    /// What they should have served.
    pub goal: Goal,
    /// Why they stay.
    pub why: RefusalReason,
    /// On which broker.
    pub broker: BrokerId,
    /// The first of the partitions, unless it is about the broker as a whole.
    pub first: Option<PartitionName>,
    /// How many.
    pub count: usize,
}

/// A partition by its topic's name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartitionName {
    /// The topic.
    pub topic: String,
    /// The partition's index.
    pub partition: PartitionId,
}

/// What has to be over before another move may begin.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Wait {
    /// A migration or a rollback is in progress.
    Migration,
    /// The brokers' load is being collected, after a command or under a new controller.
    Load,
    /// Partitions are moved by an operator, or by another program.
    SomebodyElse {
        /// One of them.
        first: PartitionName,
        /// Brokers that get a replica of it.
        adding: Vec<BrokerId>,
        /// Brokers that lose theirs.
        removing: Vec<BrokerId>,
        /// How many.
        count: usize,
    },
    /// Partitions that do not move are out of sync.
    OutOfSync {
        /// One of them.
        first: PartitionName,
        /// Its replicas that are.
        replicas: Vec<BrokerId>,
        /// How many partitions.
        count: usize,
    },
}

impl PartitionName {
    /// The name of a partition of this topic.
    pub fn new(topic: &TopicImage, at: TopicIdPartition) -> PartitionName {
        PartitionName { topic: topic.name.clone(), partition: at.partition_id }
    }

    fn find(image: &Image, at: TopicIdPartition) -> Option<PartitionName> {
        image.topics.by_id.get(&at.topic_id).map(|topic| PartitionName::new(topic, at))
    }
}

impl PlanView {
    /// A plan with the names of this image.
    pub fn new(image: &Image, plan: &Plan) -> PlanView {
        let view = |step: &Move| {
            let Move { partition, goal, from, to, replicas, bytes } = step;
            let (partition, replicas) = (PartitionName::find(image, *partition)?, replicas.clone());
            Some(MoveView { partition, goal: *goal, from: *from, to: *to, replicas, bytes: *bytes })
        };
        let mut refusals: BTreeMap<(Goal, BrokerId, RefusalReason), (usize, Option<TopicIdPartition>)> =
            BTreeMap::new();
        for Refusal { goal, broker, partition, why } in &plan.refusals {
            refusals.entry((*goal, *broker, *why)).or_insert((0, *partition)).0 += 1;
        }
        let refusals = refusals.into_iter().map(|((goal, broker, why), (count, first))| RefusalView {
            goal,
            why,
            broker,
            first: first.and_then(|at| PartitionName::find(image, at)),
            count,
        });
        PlanView {
            count: plan.moves.len(),
            bytes: plan.bytes,
            least_bytes: plan.least_bytes,
            moves: plan.moves.iter().take(LISTED_MAX).filter_map(view).collect(),
            refusals: refusals.take(LISTED_MAX).collect(),
        }
    }
}

/// Every partition that moves, whoever moves it.
pub fn moving(image: &Image, load: &Load) -> Vec<MovingView> {
    let view = |(at, topic, partition): Placed<'_>| {
        let size = |id: &BrokerId| load.size(*id, at).unwrap_or(0);
        MovingView {
            partition: PartitionName::new(topic, at),
            adding: partition.adding_replicas.clone(),
            removing: partition.removing_replicas.clone(),
            bytes: size(&partition.leader) * partition.adding_replicas.len() as u64,
            copied: partition.adding_replicas.iter().map(size).sum(),
        }
    };
    balancer::moving(image).take(LISTED_MAX).map(view).collect()
}

/// What each broker has.
pub fn brokers(image: &Image, load: &Load) -> BTreeMap<BrokerId, BrokerView> {
    let registered = image.cluster.brokers.values();
    let view = |is_alive| BrokerView { is_alive, ..BrokerView::default() };
    let mut brokers: BTreeMap<BrokerId, BrokerView> =
        registered.map(|broker| (broker.broker_id, view(broker.is_active()))).collect();
    for partition in image.topics.by_id.values().flat_map(|topic| topic.partitions.values()) {
        // A leaving replica counts until its copy is complete. An operator who stopped its broker earlier could take
        // the source away.
        for id in &partition.replicas {
            brokers.entry(*id).or_default().replicas += 1;
        }
        if partition.leader != PartitionImage::NO_LEADER {
            brokers.entry(partition.leader).or_default().leaders += 1;
        }
    }
    for (id, said) in &load.brokers {
        let replicas = said.directories.iter().flat_map(|directory| &directory.replicas);
        brokers.entry(*id).or_default().bytes = Some(replicas.map(|(_, bytes)| bytes).sum());
    }
    brokers
}

impl fmt::Display for PartitionName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic, self.partition)
    }
}

impl fmt::Display for Wait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let more = |count: &usize| if *count > 1 { format!(", and {} more", count - 1) } else { String::new() };
        match self {
            Wait::Migration => f.write_str("a migration between ZooKeeper and KRaft is in progress"),
            Wait::Load => f.write_str("some brokers have not reported their load yet"),
            Wait::SomebodyElse { first, adding, removing, count } => {
                let (from, to) = (ids(removing), ids(adding));
                write!(f, "another reassignment is in progress: {first} from {from} to {to}{}", more(count))
            }
            Wait::OutOfSync { first, replicas, count } => {
                write!(f, "partitions are out of sync: {first} on {}{}", ids(replicas), more(count))
            }
        }
    }
}

impl fmt::Display for Goal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Goal::Leave => "its broker is being drained",
            Goal::Replace => "its broker is considered lost",
            Goal::Room => "its log directory is too full",
            Goal::Racks => "its rack has too many of the partition's replicas",
            Goal::Even => "to balance the brokers",
            Goal::Leaders => "to balance the leaders",
        })
    }
}

impl fmt::Display for RefusalReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            RefusalReason::Offline => "no live broker has an in-sync replica",
            RefusalReason::OutOfSync => "other replicas of the partition must catch up first",
            RefusalReason::TooFewBrokers => "every other live broker already has a replica of the partition",
            RefusalReason::NoRoom => "no broker has room for it",
            RefusalReason::NoLoad => "the broker has not reported its load recently",
            RefusalReason::BrokerAway => "the broker is offline and may come back",
            RefusalReason::NothingFits => "no possible reassignment improves the balance",
        })
    }
}

/// `4`, or `4 and 5`; `nowhere` for none.
fn ids(ids: &[BrokerId]) -> String {
    match ids {
        [] => "nowhere".to_owned(),
        ids => ids.iter().map(BrokerId::to_string).collect::<Vec<_>>().join(" and "),
    }
}
