//! Rebalances the cluster's partitions while this node is the active controller, a few at a time (`kedge_balance` decides what and when).
//!
//! One task owns the [`Balancer`]. Each beat it looks at the image and the load, and gives what it decides to the controller's runtime
//! as the reassignments and elections that a client would ask for. Nothing is kept: what operators ordered stands in dynamic broker
//! configs ([`orders`]), what is under way in the metadata itself.

mod gather;
mod kept_logs;
mod orders;

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
    time::Duration,
};

use kedge_balance::{
    BalanceSettings, Balancer, Goal, Move, Step, plan,
    report::{self, Activity, BalanceRequest, BalanceResponse, PlanView, Status, Wait},
};
use kedge_controller::{
    ApiError, Election,
    election::{ElectLeadersRequest, elect_leaders},
    reassignment::{AlterPartitionReassignmentsRequest, ReassignableTopic, alter_partition_reassignments},
};
use kedge_metadata_state::{BrokerId, Image, PartitionId, TopicIdPartition};
use kedge_net::{blocking::may_block, clock::SharedClock, connector::SharedConnector};
use tokio::{
    sync::{mpsc, oneshot},
    time::{Instant, MissedTickBehavior, interval},
};
use tracing::{info, warn};

use crate::runtime::{ControllerError, ControllerHandle};
use gather::Gathering;

/// How often it looks while something moves.
const BEAT: Duration = Duration::from_secs(1);
/// How often it makes a plan when there was nothing to do.
const REST: Duration = Duration::from_secs(10);
/// How much of its time it may spend on plans: one part in so many.
const PLANNING_SHARE: u32 = 20;
/// How often brokers are asked what they hold.
const LOAD_INTERVAL: Duration = Duration::from_secs(60);
/// Questions that may wait.
const ASKS_MAX: usize = 64;
/// Moves that came to nothing, as `status` remembers them.
const GIVEN_UP_MAX: usize = 8;

/// What a balancer is made of.
pub struct BalanceConfig {
    /// The controller of this node.
    pub controller: ControllerHandle,
    /// `node.id`.
    pub node_id: BrokerId,
    /// The way to brokers.
    pub connector: SharedConnector,
    /// Their listener that it is for.
    pub listener_name: String,
    /// The node's clock.
    pub clock: SharedClock,
    /// What the properties file says.
    pub in_file: BalanceSettings,
}

/// The way to a node's balancer.
#[derive(Clone, Debug)]
pub struct BalanceHandle {
    asks: mpsc::Sender<(BalanceRequest, oneshot::Sender<BalanceResponse>)>,
}

impl BalanceHandle {
    /// Asks the balancer. None if this node's controller is not the active one.
    pub async fn ask(&self, ask: BalanceRequest) -> Option<BalanceResponse> {
        let (answer, answered) = oneshot::channel();
        self.asks.send((ask, answer)).await.ok()?;
        answered.await.ok()
    }
}

/// Starts the balancer of a node, which is idle while the node is not the active controller.
pub fn start(config: BalanceConfig) -> BalanceHandle {
    let (asks, queue) = mpsc::channel(ASKS_MAX);
    tokio::spawn(run(Arc::new(config), queue));
    BalanceHandle { asks }
}

async fn run(
    config: Arc<BalanceConfig>,
    mut queue: mpsc::Receiver<(BalanceRequest, oneshot::Sender<BalanceResponse>)>,
) {
    loop {
        tokio::select! {
            biased;
            () = config.controller.until_active() => {}
            // Dropped: whoever asked is told that this node is not active.
            ask = queue.recv() => match ask {
                Some(_) => continue,
                None => return,
            },
        }
        let Some(epoch) = config.controller.active_epoch() else { continue };
        if !ControllerTerm::new(config.clone(), epoch).last(&mut queue).await {
            return;
        }
    }
}

/// A partition and its target replicas, or None to cancel its reassignment.
type Change = (TopicIdPartition, Option<Vec<BrokerId>>);

/// A term of this node's controller.
struct ControllerTerm {
    config: Arc<BalanceConfig>,
    epoch: i32,
    balancer: Balancer,
    /// It knows what controllers before this one began.
    has_taken_over: bool,
    gathering: Gathering,
    /// Plans that were asked for before any load was known.
    asked: Vec<(BalanceRequest, oneshot::Sender<BalanceResponse>)>,
    step: Step,
    next_plan: Instant,
    /// The last plan was made for the present orders.
    is_planned: bool,
    given_up: VecDeque<String>,
}

impl ControllerTerm {
    fn new(config: Arc<BalanceConfig>, epoch: i32) -> ControllerTerm {
        let gathering = Gathering::new(config.connector.clone(), config.listener_name.clone());
        ControllerTerm {
            config,
            epoch,
            balancer: Balancer::default(),
            has_taken_over: false,
            gathering,
            asked: Vec::new(),
            step: Step::default(),
            next_plan: Instant::now(),
            is_planned: false,
            given_up: VecDeque::new(),
        }
    }

    /// Until the term ends; false when the node stops.
    async fn last(mut self, queue: &mut mpsc::Receiver<(BalanceRequest, oneshot::Sender<BalanceResponse>)>) -> bool {
        let mut beat = interval(BEAT);
        beat.set_missed_tick_behavior(MissedTickBehavior::Delay);
        while self.config.controller.active_epoch() == Some(self.epoch) {
            tokio::select! {
                biased;
                ask = queue.recv() => match ask {
                    Some((ask, answer)) => self.on_ask(ask, answer).await,
                    None => return false,
                },
                said = self.gathering.next() => {
                    if let Some((broker_id, load)) = said {
                        self.balancer.on_load(broker_id, load, self.config.clock.monotonic_now());
                    }
                    if self.gathering.is_over() {
                        if let Ok(image) = self.image().await {
                            self.balancer.on_traffic(&image, &self.gathering.take_traffic());
                        }
                        // What waited for this load.
                        self.next_plan = Instant::now();
                        for (ask, answer) in std::mem::take(&mut self.asked) {
                            self.on_ask(ask, answer).await;
                        }
                    }
                }
                _ = beat.tick() => self.on_beat().await,
            }
        }
        true
    }

    /// The image as the controller has it. An error while it decides nothing: the cluster moves, or the term is over.
    async fn image(&self) -> Result<Image, ControllerError> {
        self.config.controller.image().await
    }

    async fn on_beat(&mut self) {
        let Ok(image) = self.image().await else {
            self.step = Step { waits_for: Some(Wait::Migration), ..Step::default() };
            return;
        };
        if !std::mem::replace(&mut self.has_taken_over, true) {
            self.balancer.take_over(orders::begun(&image), self.config.clock.monotonic_now());
        }
        let orders = orders::of(&image, &self.config.in_file);
        if orders.is_idle() && self.balancer.under_way().next().is_none() {
            orders::write_down(&self.config.controller, &image, std::iter::empty()).await;
            self.step = Step::default();
            return;
        }
        self.gathering.begin_if_due(&image, LOAD_INTERVAL);
        if !self.gathering.has_been_complete() || Instant::now() < self.next_plan {
            return;
        }
        let (began, now) = (Instant::now(), self.config.clock.monotonic_now());
        self.step = may_block(|| self.balancer.step(&image, &orders, now));
        self.is_planned = true;
        let is_busy = !self.step.begin.is_empty() || self.balancer.under_way().next().is_some();
        self.next_plan = began + began.elapsed() * PLANNING_SHARE + if is_busy { Duration::ZERO } else { REST };
        self.act(&image, &orders).await;
    }

    /// Gives the controller what was decided.
    async fn act(&mut self, image: &Image, orders: &BalanceSettings) {
        let Step { begin, cancel, elect, .. } = &self.step;
        let mut changes: Vec<Change> = cancel.iter().map(|at| (*at, None)).collect();
        changes.extend(begin.iter().map(|step| (step.partition, Some(step.replicas.clone()))));
        let mut elections = elect.clone();
        elections.extend(begin.iter().filter(|step| step.goal == Goal::Leaders).map(|step| step.partition));
        let (cancel, begin) = (cancel.clone(), begin.clone());
        orders::write_down(&self.config.controller, image, self.balancer.under_way()).await;
        for at in &cancel {
            self.give_up(name(image, *at), "cancelled: the reassignment made no progress");
        }
        for (at, problem) in self.reassign(image, changes).await {
            if !cancel.contains(&at) {
                self.balancer.on_refused(at, orders, self.config.clock.monotonic_now());
                self.give_up(name(image, at), &problem);
            }
        }
        for Move { partition, goal, from, to, bytes, .. } in &begin {
            info!(partition = name(image, *partition), from, to, bytes, "[Balance] reassigning a partition: {goal}");
        }
        if !elections.is_empty() {
            let request =
                ElectLeadersRequest { election: Election::Preferred, partitions: Some(by_topic(image, &elections)) };
            // Whoever cannot lead now is asked again.
            let _ = self.config.controller.decide(move |context, _| elect_leaders(context, &request)).await;
        }
    }

    fn give_up(&mut self, partition: String, why: &str) {
        warn!(partition, "[Balance] {why}");
        self.given_up.push_back(format!("{partition}: {why}"));
        if self.given_up.len() > GIVEN_UP_MAX {
            self.given_up.pop_front();
        }
    }

    async fn on_ask(&mut self, ask: BalanceRequest, answer: oneshot::Sender<BalanceResponse>) {
        let Ok(image) = self.image().await else {
            let told = match ask {
                BalanceRequest::Status => BalanceResponse::Status(Box::new(Status {
                    controller_id: self.config.node_id,
                    activity: Activity::Waiting,
                    waits_for: Some(Wait::Migration),
                    ..Status::default()
                })),
                _ => BalanceResponse::Refused(format!("{}; metadata changes are paused", Wait::Migration)),
            };
            let _ = answer.send(told);
            return;
        };
        if matches!(ask, BalanceRequest::Plan { .. } | BalanceRequest::Status) {
            self.gathering.begin_if_due(&image, LOAD_INTERVAL);
        }
        if matches!(ask, BalanceRequest::Plan { .. }) && !self.gathering.has_been_complete() {
            self.asked.push((ask, answer));
            return;
        }
        // An order then takes effect at the next tick, and an operator who polls the status sees a recent plan.
        self.next_plan = Instant::now();
        let told = match ask {
            BalanceRequest::Status => {
                let status = kept_logs::add_to(self.status(&image), image, self.config.clone());
                // A broker that hangs must not hold up the balancer.
                tokio::spawn(async move { answer.send(BalanceResponse::Status(Box::new(status.await))) });
                return;
            }
            BalanceRequest::Plan { drain } => BalanceResponse::Plan(Box::new(self.plan(&image, drain))),
            BalanceRequest::Traffic | BalanceRequest::Logs => BalanceResponse::Refused(
                "this node is a controller; only brokers report their traffic and logs".to_owned(),
            ),
            BalanceRequest::Start { drain } => {
                self.is_planned = false;
                orders::start(&self.config.controller, &image, drain).await
            }
            BalanceRequest::Stop { drain, cancel } => {
                let told = orders::stop(&self.config.controller, drain).await;
                if cancel {
                    let own = self.balancer.under_way().map(|(at, _)| (at, None)).collect();
                    self.reassign(&image, own).await;
                }
                told
            }
        };
        let _ = answer.send(told);
    }
}

impl ControllerTerm {
    /// Begins reassignments, or takes them back; what was refused, with the reason.
    async fn reassign(&self, image: &Image, changes: Vec<Change>) -> Vec<(TopicIdPartition, String)> {
        let partitions: Vec<TopicIdPartition> = changes.iter().map(|(at, _)| *at).collect();
        let topic = |(at, replicas): Change| {
            let name = image.topics.by_id.get(&at.topic_id)?.name.clone();
            Some(ReassignableTopic { name, partitions: vec![(at.partition_id, replicas)] })
        };
        let request = AlterPartitionReassignmentsRequest {
            topics: changes.into_iter().filter_map(topic).collect(),
            allow_replication_factor_change: true,
        };
        if request.topics.is_empty() {
            return Vec::new();
        }
        let decided = self.config.controller.decide(move |context, _| alter_partition_reassignments(context, &request));
        let results = match decided.await {
            Ok(results) => results,
            Err(error) => return partitions.into_iter().map(|at| (at, error.to_string())).collect(),
        };
        let refused = results.into_iter().filter_map(|it| {
            let ApiError { error_code, message } = it.result.err()?;
            let topic_id = *image.topics.by_name.get(&it.topic_name)?;
            let at = TopicIdPartition { topic_id, partition_id: it.partition_id };
            Some((at, message.unwrap_or_else(|| error_code.name().to_owned())))
        });
        refused.collect()
    }

    /// What would move if these brokers left too, and everything were asked for.
    fn plan(&self, image: &Image, drain: Vec<BrokerId>) -> PlanView {
        let mut orders = orders::of(image, &self.config.in_file);
        // A drain alone is shown alone, unless the rest is on anyhow.
        orders.rebalances |= drain.is_empty();
        orders.leaving.extend(drain);
        let limits = self.balancer.limits(image, &orders, self.config.clock.monotonic_now());
        PlanView::new(image, &may_block(|| plan(image, self.balancer.load(), &limits)))
    }

    fn status(&self, image: &Image) -> Status {
        let orders = orders::of(image, &self.config.in_file);
        let load = self.balancer.load();
        let moving = report::moving(image, load);
        let waits_for = if self.is_planned { self.step.waits_for.clone() } else { Some(Wait::Load) };
        let activity = match () {
            () if orders.is_stopped => Activity::Stopped,
            () if orders.is_idle() => Activity::Off,
            () if waits_for.is_some() => Activity::Waiting,
            // Between two beats nothing may be under way though there is more to do.
            () if !moving.is_empty() || !self.balancer.last_plan().moves.is_empty() => Activity::Moving,
            () => Activity::Resting,
        };
        Status {
            controller_id: self.config.node_id,
            activity,
            waits_for: waits_for.filter(|_| activity == Activity::Waiting),
            is_enabled: orders.rebalances,
            leaving: orders.leaving.into_iter().collect(),
            moving,
            ahead: PlanView::new(image, self.balancer.last_plan()),
            brokers: report::brokers(image, load),
            given_up: self.given_up.iter().cloned().collect(),
        }
    }
}

fn name(image: &Image, at: TopicIdPartition) -> String {
    let topic = image.topics.by_id.get(&at.topic_id).map_or("?", |topic| &topic.name);
    format!("{topic}-{}", at.partition_id)
}

fn by_topic(image: &Image, partitions: &[TopicIdPartition]) -> Vec<(String, Vec<PartitionId>)> {
    let mut topics: BTreeMap<&str, Vec<PartitionId>> = BTreeMap::new();
    for at in partitions {
        if let Some(topic) = image.topics.by_id.get(&at.topic_id) {
            topics.entry(&topic.name).or_default().push(at.partition_id);
        }
    }
    topics.into_iter().map(|(name, partitions)| (name.to_owned(), partitions)).collect()
}
