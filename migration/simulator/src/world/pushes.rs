//! The quorum's requests to Apache Kafka brokers: planned by the production code, and delivered late, twice or not at all.

use kedge_controller_shell::push::plan::{PushRequest, Pusher, Resync, quorum::QuorumPlan};
use kedge_metadata_state::{Delta, Dialect};

use super::{apache::Verdict, *};

const STALLED_EDITS: usize = 12;

/// A controller's pushes.
pub(super) struct Pushes {
    controller_id: BrokerId,
    /// What the controller has committed or loaded.
    committed: Arc<Image>,
    running: Option<Running>,
}

struct Running {
    pusher: Arc<Pusher>,
    plan: QuorumPlan,
    /// The requests that each broker has not accepted yet, with the broker epoch that they are for.
    queues: BTreeMap<BrokerId, (i64, VecDeque<PushRequest>)>,
}

/// A request that was sent, and that nobody waits for any more.
pub(super) struct LateRequest {
    broker_id: BrokerId,
    request: PushRequest,
}

impl Running {
    fn post(&mut self, mut pushes: BTreeMap<BrokerId, Vec<PushRequest>>) {
        let mut before = std::mem::take(&mut self.queues);
        for broker in self.pusher.targets(self.plan.image()) {
            let kept = before.remove(&broker.broker_id).filter(|(epoch, _)| *epoch == broker.broker_epoch);
            let mut queue = kept.map_or_else(|| self.everything(broker.broker_id).into(), |(_, queue)| queue);
            queue.extend(pushes.remove(&broker.broker_id).unwrap_or_default());
            self.queues.insert(broker.broker_id, (broker.broker_epoch, queue));
        }
    }

    fn everything(&self, broker_id: BrokerId) -> Vec<PushRequest> {
        Resync::new(self.pusher.clone(), self.plan.image().clone()).requests(broker_id)
    }
}

impl Pushes {
    pub(super) fn new(controller_id: BrokerId) -> Pushes {
        let committed = Arc::new(Image::empty(Dialect::ZOOKEEPER));
        Pushes { controller_id, committed, running: None }
    }

    /// Follows what the driver is about to be told, as the controller's commit listener does.
    pub(super) fn hear(&mut self, event: &Event) -> Vec<LateRequest> {
        match event {
            Event::Committed { image, .. } => {
                if let Some(running) = &mut self.running {
                    let mut delta = Delta::new(&self.committed);
                    delta.replace(image);
                    let pushes = running.plan.committed(image, &delta.apply().1);
                    running.post(pushes);
                }
                self.committed = image.clone();
                Vec::new()
            }
            Event::Elected { loaded, .. } => {
                let late = self.stop();
                *self = Pushes { committed: loaded.image.clone(), ..Pushes::new(self.controller_id) };
                late
            }
            Event::Deposed => self.stop(),
            _ => Vec::new(),
        }
    }

    pub(super) fn start(&mut self, controller_epoch: i32, stored: &Image) {
        let pusher = Arc::new(Pusher {
            controller_id: self.controller_id,
            controller_epoch,
            is_kraft_controller: true,
            inter_broker_listener_name: "PLAINTEXT".to_owned(),
        });
        let plan = QuorumPlan::new(pusher.clone(), self.committed.clone(), stored);
        let mut running = Running { pusher, plan, queues: BTreeMap::new() };
        running.post(BTreeMap::new());
        self.running = Some(running);
    }

    /// The brokers that have accepted every request.
    pub(super) fn up_to_date(&self) -> BTreeSet<BrokerId> {
        let queues = self.running.iter().flat_map(|running| &running.queues);
        queues.filter(|(_, (_, queue))| queue.is_empty()).map(|(broker_id, _)| *broker_id).collect()
    }

    /// Returns the requests that may be on their way.
    pub(super) fn stop(&mut self) -> Vec<LateRequest> {
        let Some(Running { queues, .. }) = self.running.take() else { return Vec::new() };
        let late = |(broker_id, (_, mut queue)): (BrokerId, (i64, VecDeque<PushRequest>))| {
            Some(LateRequest { broker_id, request: queue.pop_front()? })
        };
        queues.into_iter().filter_map(late).collect()
    }

    pub(super) fn mirrored(&mut self, tree: &Image) {
        if let Some(running) = &mut self.running {
            let pushes = running.plan.mirrored(tree);
            running.post(pushes);
        }
    }

    /// What the process with this broker epoch has to know, if it has accepted every request.
    pub(super) fn accepted_image(&self, broker_id: BrokerId, broker_epoch: i64) -> Option<&Arc<Image>> {
        let running = self.running.as_ref()?;
        let (epoch, queue) = running.queues.get(&broker_id)?;
        (*epoch == broker_epoch && queue.is_empty()).then(|| running.plan.image())
    }
}

impl World {
    /// Each controller sends some requests, whether it is still the leader or not.
    pub(super) fn deliver_pushes(&mut self) -> Checked {
        if self.are_pushes_stalled {
            return Ok(());
        }
        if !self.late_requests.is_empty() && self.random.one_in(20) {
            let index = self.random.below(self.late_requests.len());
            let LateRequest { broker_id, request } = self.late_requests.swap_remove(index);
            self.note(format!("broker {broker_id} gets a late request"));
            self.receive_push(broker_id, &request)?;
        }
        for controller_id in CONTROLLERS {
            for broker_id in BROKERS {
                while self.controllers[&controller_id].pushes.running.is_some() && self.random.one_in(2) {
                    self.deliver_push(controller_id, broker_id)?;
                }
            }
        }
        Ok(())
    }

    /// The brokers miss the last changes before a rollback. Random faults rarely lead to that.
    pub(super) fn roll_back_while_pushes_stall(&mut self) -> Checked {
        let is_rollback_next = |world: &World| matches!(world.goals.front(), Some(Command::Rollback(_)));
        self.run_until(is_rollback_next)?;
        let goals = std::mem::take(&mut self.goals);
        self.run_until(|world| world.leader().pushes.up_to_date().len() > 1)?;
        self.are_pushes_stalled = true;
        for _ in 0..STALLED_EDITS {
            self.edit()?;
            self.run_until(World::is_at_rest)?;
        }
        self.goals = goals;
        self.run_until(|world| !is_rollback_next(world))?;
        self.are_pushes_stalled = false;
        Ok(())
    }

    /// A broker can tell a late request from a current one only by its epoch.
    pub(super) fn check_push_epochs(&self) -> Checked {
        match self.push_epochs.split_last() {
            Some((epoch, earlier)) if earlier.contains(epoch) => Err(format!("pushes started twice in epoch {epoch}")),
            _ => Ok(()),
        }
    }

    fn deliver_push(&mut self, controller_id: BrokerId, broker_id: BrokerId) -> Checked {
        let running = self.controllers[&controller_id].pushes.running.as_ref().expect("it pushes");
        let next = running.queues.get(&broker_id).and_then(|(_, queue)| queue.front().cloned());
        let Some(request) = next.filter(|_| self.network.delivers(controller_id, broker_id)) else { return Ok(()) };
        let verdict = self.receive_push(broker_id, &request)?;
        // Without a response, the same request is sent again.
        let Some(verdict) = verdict.filter(|_| self.network.delivers(broker_id, controller_id)) else { return Ok(()) };
        let running = self.controller(controller_id).pushes.running.as_mut().expect("it pushes");
        let everything = (verdict != Verdict::Accepted).then(|| running.everything(broker_id));
        let (_, queue) = running.queues.get_mut(&broker_id).expect("it had a request");
        match everything {
            None => drop(queue.pop_front()),
            Some(requests) => *queue = requests.into(),
        }
        Ok(())
    }
}
