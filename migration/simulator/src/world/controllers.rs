//! Controllers: processes, elections, terms, and the driver in each.

use kedge_metadata_state::MonotonicTime;

use super::*;

/// A controller process.
pub(super) struct Controller {
    pub(super) driver: Driver,
    pub(super) mirror: ZooKeeperMirror,
    /// The mirror was opened for an undo.
    pub(super) has_undo: bool,
    pub(super) store: QuorumStore,
    pub(super) works: VecDeque<(Ticket, Work)>,
    pub(super) is_frozen: bool,
    /// It believes that it rules.
    pub(super) term: Option<ControllerTerm>,
    pub(super) liveness: Liveness,
    pub(super) pushes: Pushes,
}

impl World {
    pub(super) fn leader(&self) -> &Controller {
        &self.controllers[&self.log().leader]
    }

    pub(super) fn controller(&mut self, controller_id: BrokerId) -> &mut Controller {
        self.controllers.get_mut(&controller_id).expect("there are three")
    }

    pub(super) fn is_at_rest(&self) -> bool {
        self.controllers.values().all(|controller| controller.works.is_empty())
    }

    pub(super) fn boot_controller(&mut self, controller_id: BrokerId) {
        let controller = Controller {
            driver: Driver::new(Settings::new(controller_id, |_| true)),
            mirror: self.new_mirror(controller_id),
            has_undo: false,
            store: self.quorum.open(controller_id),
            works: VecDeque::new(),
            is_frozen: false,
            term: None,
            liveness: self.no_contacts(),
            pushes: Pushes::new(controller_id),
        };
        if let Some(mut dead) = self.controllers.insert(controller_id, controller) {
            self.late_requests.extend(dead.pushes.stop());
        }
    }

    pub(super) fn new_mirror(&self, controller_id: BrokerId) -> ZooKeeperMirror {
        ZooKeeperMirror::of_cluster(
            Arc::new(self.zookeeper.connector(controller_id)),
            CLUSTER_ID,
            self.log().log_since(),
        )
    }

    /// What a controller that begins now knows of the brokers' heartbeats.
    fn no_contacts(&self) -> Liveness {
        let log = self.log();
        Liveness::activate(
            &log.image,
            self.settings.broker_session_timeout_ms,
            MonotonicTime::from_ms(self.now),
            log.end_offset() - 1,
        )
    }

    pub(super) fn elect(&mut self, controller_id: BrokerId) -> Checked {
        self.note(format!("controller {controller_id} is elected"));
        self.quorum.elect(controller_id);
        self.begin_term(controller_id)
    }

    /// As the controller runtime does: campaign, load, the first decision, and only then the driver hears of it.
    pub(super) fn begin_term(&mut self, controller_id: BrokerId) -> Checked {
        if self.log().is_in_transaction() {
            self.note("an open transaction is aborted");
        }
        let liveness = self.no_contacts();
        let candidate = Candidate { node_id: controller_id, at: self.now };
        let controller = self.controllers.get_mut(&controller_id).expect("there are three");
        let term = self.runtime.block_on(controller.store.campaign(candidate)).map_err(|error| error.to_string())?;
        let kraft_epoch = KRaftEpoch(term.controller_epoch);
        controller.term = Some(term);
        controller.liveness = liveness;
        controller.works.clear();
        self.decide_in_quorum(controller_id, |context, _| {
            controller::activation::activate(context, controller::activation::LogState::default())
        })?;
        // A commit without an answer has ended the term already.
        let still_rules =
            self.controllers[&controller_id].term.as_ref().is_some_and(|it| it.controller_epoch == kraft_epoch.0);
        let Some(loaded) = self.loaded(controller_id).filter(|_| still_rules) else { return Ok(()) };
        let fleet = self.fleet(controller_id);
        self.tell(controller_id, Event::Fleet(fleet));
        self.tell(controller_id, Event::Elected { kraft_epoch, loaded });
        Ok(())
    }

    /// What a controller holds that rules as far as the quorum knows.
    pub(super) fn loaded(&self, controller_id: BrokerId) -> Option<Loaded> {
        let controller = &self.controllers[&controller_id];
        if !self.rules(controller_id) {
            return None;
        }
        let (image, position, _) = self.runtime.block_on(controller.store.load()).ok()?;
        let leader_epoch = controller.term.as_ref()?.controller_epoch;
        let at = LogPosition { leader_epoch, last_offset: position.0 };
        Some(Loaded { image, at })
    }

    /// The quorum would confirm this controller's term.
    pub(super) fn rules(&self, controller_id: BrokerId) -> bool {
        let log = self.log();
        let term = &self.controllers[&controller_id].term;
        log.leader == controller_id && term.as_ref().is_some_and(|it| it.controller_epoch == log.leader_epoch())
    }

    pub(super) fn depose(&mut self, controller_id: BrokerId) {
        self.controller(controller_id).term = None;
        self.controller(controller_id).works.clear();
        self.tell(controller_id, Event::Deposed);
    }

    pub(super) fn tell(&mut self, controller_id: BrokerId, event: Event) {
        self.follow_undo(controller_id, &event);
        let (now, fresh) = (self.now, self.no_contacts());
        let controller = self.controllers.get_mut(&controller_id).expect("there are three");
        self.late_requests.extend(controller.pushes.hear(&event));
        let before = controller.driver.state();
        let actions = controller.driver.handle(event, MonotonicTime::from_ms(now));
        let after = controller.driver.state();
        if before != after {
            self.trace.push(format!("controller {controller_id}: {before:?} -> {after:?}"));
        }
        for action in actions {
            match action {
                Action::Freeze => controller.is_frozen = true,
                Action::Unfreeze => {
                    controller.is_frozen = false;
                    controller.liveness = fresh.clone();
                }
                Action::Work { ticket, work } => controller.works.push_back((ticket, work)),
                Action::Report(text) => self.trace.push(format!("controller {controller_id} reports {text}")),
                Action::Answer { answer, .. } => {
                    self.trace.push(format!("controller {controller_id} answers {answer:?}"))
                }
                Action::StartPushes { controller_epoch, stored } => {
                    self.trace.push(format!("controller {controller_id} pushes in epoch {controller_epoch}"));
                    self.push_epochs.push(controller_epoch);
                    controller.pushes.start(controller_epoch, &stored);
                }
                Action::StopPushes => self.late_requests.extend(controller.pushes.stop()),
                Action::Mirrored(tree) => controller.pushes.mirrored(&tree),
                Action::CloseMirror => {}
            }
        }
    }

    /// Time goes by: drivers that wait go on, and brokers that were silent too long are fenced.
    pub(super) fn tick(&mut self) -> Checked {
        self.now += 50 + self.random.below(2000) as i64;
        for controller_id in CONTROLLERS {
            if self.controllers[&controller_id].term.is_some() {
                let fleet = self.fleet(controller_id);
                self.tell(controller_id, Event::Fleet(fleet));
                self.tell(controller_id, Event::Tick);
            }
        }
        let leader = self.log().leader;
        while !self.leader().is_frozen {
            let fenced = self.decide_in_quorum(leader, controller::brokers::fence_one_stale_broker)?.flatten();
            let Some(broker_id) = fenced else { break };
            self.note(format!("broker {broker_id} is fenced"));
        }
        Ok(())
    }

    /// Some controller does the work at the front of its queue, whether it still leads or not.
    pub(super) fn work(&mut self) -> Checked {
        let busy: Vec<BrokerId> = CONTROLLERS.into_iter().filter(|id| !self.controllers[id].works.is_empty()).collect();
        if busy.is_empty() {
            return Ok(());
        }
        let controller_id = self.random.one_of(&busy);
        let (ticket, work) = self.controller(controller_id).works.pop_front().expect("busy");
        let kind = format!("{work:?}");
        let kind = kind.split([' ', '{']).next().unwrap_or_default().to_owned();
        self.note(format!("controller {controller_id} does {kind}"));
        let reply = self.perform(controller_id, work)?;
        self.works_done += 1;
        let term_is_over = matches!(reply, Reply::Commit(CommitReply::Refused | CommitReply::Unknown));
        self.tell(controller_id, Event::Reply { ticket, reply });
        if term_is_over {
            self.depose(controller_id);
            // Somebody has to rule; if the quorum has a newer leader, it does.
            if self.log().leader == controller_id {
                let next = self.random.one_of(&CONTROLLERS);
                return self.elect(next);
            }
        }
        Ok(())
    }

    /// The driver hears of everything that its own controller commits.
    pub(super) fn tell_committed(&mut self, controller_id: BrokerId) {
        if let Some(Loaded { image, at, .. }) = self.loaded(controller_id) {
            self.tell(controller_id, Event::Committed { image, at });
        }
    }
}
