//! The restart of one node, or of several at once. Pure.
//!
//! Each part looks at what the node does now, so an interrupted restart continues with the same code, and a node that
//! already runs the wanted setup is not stopped again. No process is ever killed: a node that does not exit ends the
//! run. [`super`] has the main argument. The order is:
//!
//! 1. Write the node's new files, while it still runs. A mistake in them then costs no downtime.
//! 2. Wait until the cluster can do without the node. This comes last before the stop, so that its result is fresh.
//! 3. Stop the node, and start it once its process has exited. The host stores the intent before either.
//! 4. Wait until the node is in sync, has kept the same process for the quiet period, and the canary can write.
//! 5. Mark the restart as complete.
//!
//! Until step 5, every run finishes or reverts this restart before it stops the next node. If the mark came earlier,
//! the next run could stop a second replica while this one is still catching up, or roll a program that crashes through
//! the whole cluster.
//!
//! A stopped broker counts as in sync for a while, so the check of step 2 does not see the other nodes of the same
//! batch. They may therefore share no partition with it, and it must not be a voter (`can_join`). A step with
//! [`Pace::Together`] needs no such care, because its nodes serve no clients or the downtime is planned.

use std::{collections::BTreeMap, time::Duration};

use kedge_metadata_state::BrokerId;

use super::{CHECK_TIMEOUT, Engine, not_running};
use crate::{
    next::Observation,
    operations::{self, ClusterOperation, Operation},
    procedure::Procedure,
    state::{Direction, Fact, Intent, NodeStatus, Process, ProcessId, canary_totals},
    steps::{Pace, Phase, Setup, Step, StepName},
    world::{Action, Event, Failure, World},
};

/// After this time, a wait for the cluster also asks every host whether its node still runs.
const LONG_WAIT: Duration = Duration::from_secs(5);

/// A node that has failed outside a restart, if a wait that `began` then has become long. It is the likely cause.
fn failed_node(procedure: &Procedure, world: &mut impl World, began: Duration) -> Result<Option<BrokerId>, Failure> {
    if world.elapsed() - began < LONG_WAIT {
        return Ok(None);
    }
    let has_failed = |(id, node): &(BrokerId, NodeStatus)| {
        procedure.nodes[id].runs_in(node.setup()) && node.process == Process::None && !node.is_restarting
    };
    Ok(world.inspect(&procedure.node_ids())?.into_iter().find(has_failed).map(|(id, _)| id))
}

/// The passive voters take the quorum back if Apache Kafka does not lead it. Apache Kafka cannot start on their logs then.
fn check_apache_kafka_leads(world: &mut impl World) -> Result<(), Failure> {
    match world.cluster(true)?.phase {
        Phase::HandedOver => Ok(()),
        _ => Err(Failure::Failed(
            "The Kedge voters have taken the quorum back, because Apache Kafka did not lead it. Once all nodes run, the next \
             run repeats the handover."
                .to_owned(),
        )),
    }
}

fn caused_by(procedure: &Procedure, failed: Option<BrokerId>, failure: Failure) -> Failure {
    match failed {
        Some(id) => failure.about(&format!("{} is not running", procedure.node_name(id))),
        None => failure,
    }
}

impl<W: World> Engine<'_, '_, W> {
    pub(super) fn restart(
        &mut self,
        observed: &Observation<'_>,
        step: &Step,
        setup: Setup,
        candidates: &[BrokerId],
    ) -> Result<(), Failure> {
        let began = self.world.elapsed();
        let intent = Intent { step: step.name, setup };
        let is_together = step.restart.is_some_and(|restart| restart.pace == Pace::Together);
        let mut batch: Vec<BrokerId> = Vec::new();
        for &id in candidates {
            let node = &observed.nodes[&id];
            let may_join =
                is_together || self.options.restarts_racks || node.is_restarting || node.process == Process::None;
            if (batch.is_empty() || may_join) && self.stop(observed, id, intent, &batch)? {
                batch.push(id);
            }
        }
        batch.iter().try_for_each(|id| self.start(*id, intent, observed.nodes[id].needs_stop_for(setup)))?;
        let last_start = self.world.elapsed();

        let has_quorum = observed.has_quorum() || step.name == StepName::StartControllers;
        let running = batch.iter().filter(|id| self.procedure.nodes[id].runs_in(setup));
        let mut processes: BTreeMap<BrokerId, Option<ProcessId>> = running.map(|id| (*id, None)).collect();
        self.wait_until_in_sync(&mut processes, setup, has_quorum)?;
        let has_broker = processes.keys().any(|id| self.procedure.nodes[id].is_broker());
        if has_broker {
            self.wait_for_dns_caches(last_start);
        }
        operations::after_restart(has_broker).iter().try_for_each(|it| self.execute(Operation::Cluster(*it)))?;
        let quiet_period = self.options.quiet_period;
        if !is_together && !quiet_period.is_zero() {
            self.world.emit(Event::Waiting {
                reason: "the quiet period after a restart".to_owned(),
                timeout_seconds: quiet_period.as_secs(),
            });
            self.world.sleep(quiet_period);
            self.wait_until_in_sync(&mut processes, setup, has_quorum)?;
        }
        if !is_together && self.options.direction == Direction::Forward {
            self.wait_for_canary()?;
            // The canary writes again once the ISRs have shrunk, which is when it shows that no follower can reach this node.
            if self.procedure.rolling.is_some() {
                self.wait_until_in_sync(&mut processes, setup, has_quorum)?;
            }
        }
        let duration_ms = (self.world.elapsed() - began).as_millis() as u64;
        self.record(step.name, Fact::Restarted { nodes: batch.clone(), setup, duration_ms })?;
        for node_id in batch {
            self.world.act(node_id, Action::Complete)?;
            self.done_restarts.insert((step.name, node_id, setup));
        }
        processes.into_keys().for_each(|node_id| self.world.emit(Event::Ready { node_id }));
        Ok(())
    }

    /// Asks a node to stop, unless it is down or runs the right setup. False if it cannot restart together with those in `batch`.
    fn stop(
        &mut self,
        observed: &Observation<'_>,
        id: BrokerId,
        intent: Intent,
        batch: &[BrokerId],
    ) -> Result<bool, Failure> {
        let node = self.wait_for_service(id, |_| true)?;
        // A broker that is down has no settings left to save, and needs none to stay stopped.
        let stays_down = intent.setup == Setup::Stopped && !matches!(node.process, Process::Running(..));
        if node.setup() != intent.setup && !stays_down {
            let is_first = !node.is_restarting && observed.nodes.values().all(|node| node.intent != Some(intent));
            for operation in operations::before_restart(self.procedure, id, intent, is_first) {
                self.execute(operation)?;
            }
        }
        // Only a restart of Kedge undoes a release.
        let gets_kedge =
            intent.setup == Setup::KedgeKraft || intent.in_handover() == (StepName::FirstVoter, Direction::Back);
        let needs_to_rejoin = gets_kedge && observed.is_released(id);
        if !node.needs_stop_for(intent.setup) && !needs_to_rejoin {
            return Ok(true);
        }
        let has_quorum = observed.has_quorum();
        // Neither a controller that is being removed nor a cluster that was stopped has to stay available.
        let needs_check = self.procedure.nodes[&id].runs_in(intent.setup) && intent.step != StepName::StopBrokers;
        if needs_check && batch.is_empty() {
            self.wait_until_safe(id, intent, node.process, has_quorum)?;
        } else if needs_check && !self.can_join(id, batch, has_quorum)? {
            return Ok(false);
        }
        let kedge_leads = observed.cluster.is_none_or(|cluster| cluster.phase < Phase::HandedOver);
        if intent.in_handover() == (StepName::FirstVoter, Direction::Forward)
            && kedge_leads
            && node.process != Process::Stopping
        {
            self.execute(Operation::Cluster(ClusterOperation::Release(id)))?;
        }
        self.record(intent.step, Fact::Stopping { node: id })?;
        self.world.emit(Event::Stopping { node_id: id });
        self.world.act(id, Action::Stop(intent))?;
        Ok(true)
    }

    fn wait_until_safe(
        &mut self,
        id: BrokerId,
        intent: Intent,
        process: Process,
        has_quorum: bool,
    ) -> Result<(), Failure> {
        let (procedure, began) = (self.procedure, self.world.elapsed());
        let is_new_forward = self.options.direction == Direction::Forward && process != Process::Stopping;
        let check = |world: &mut W| {
            let verdict = world.check_restart(id, has_quorum);
            if intent.in_handover() == (StepName::OtherVoters, Direction::Forward) {
                check_apache_kafka_leads(world)?;
            }
            verdict
        };
        self.wait(self.options.timeout, |world| match check(world) {
            // An earlier run has stopped it, and the cluster may have to wait for its return.
            Err(Failure::NotYet(_))
                if process == Process::Stopping && world.inspect(&[id])?[&id].process == Process::None =>
            {
                Ok(())
            }
            Err(reason @ Failure::NotYet(_)) => match failed_node(procedure, world, began)? {
                Some(failed) if is_new_forward => Err(not_running(procedure, failed)),
                failed => Err(caused_by(procedure, failed, reason)),
            },
            result => result.map(drop),
        })
    }

    /// A broker can be in sync and still reject every producer. A canary that has never written proves nothing.
    fn wait_for_canary(&mut self) -> Result<(), Failure> {
        self.wait(CHECK_TIMEOUT, |world| match world.canary_problem() {
            Some(problem) if canary_totals(&world.journal()?).acknowledged > 0 => {
                Err(Failure::NotYet(format!("the canary can no longer write: {problem}")))
            }
            _ => Ok(()),
        })
    }

    /// The cluster may still count the nodes of `batch` as in sync, so the check holds only for partitions that they do not have.
    fn can_join(&mut self, id: BrokerId, batch: &[BrokerId], has_quorum: bool) -> Result<bool, Failure> {
        let is_voter = self.procedure.nodes[&id].voter_address.is_some();
        match self.world.check_restart(id, has_quorum) {
            Ok(peers) => Ok(!is_voter && batch.iter().all(|other| !peers.contains(other))),
            Err(Failure::NotYet(_)) => Ok(false),
            Err(failure) => Err(failure),
        }
    }

    fn start(&mut self, id: BrokerId, intent: Intent, was_stopped: bool) -> Result<(), Failure> {
        let status = self.wait_for_service(id, |node| !node.needs_stop_for(intent.setup))?;
        // Kubernetes starts the next pod without being asked.
        if (was_stopped || status.process == Process::None) && self.procedure.nodes[&id].runs_in(intent.setup) {
            self.world.emit(Event::Starting { node_id: id, program: self.procedure.program(id, intent.setup) });
        }
        self.world.act(id, Action::Start(intent))
    }

    /// A follower that has the leader's old address stays in the ISR, and holds up every write.
    fn wait_for_dns_caches(&mut self, last_start: Duration) {
        let left = self.world.dns_cache_time().saturating_sub(self.world.elapsed() - last_start);
        if !left.is_zero() {
            let reason = "DNS caches may still have the broker's old address".to_owned();
            self.world.emit(Event::Waiting { reason, timeout_seconds: left.as_secs() });
            self.world.sleep(left);
        }
    }

    fn wait_for_service(
        &mut self,
        id: BrokerId,
        is_ready: impl Fn(&NodeStatus) -> bool,
    ) -> Result<NodeStatus, Failure> {
        let name = self.procedure.node_name(id);
        self.wait(self.options.timeout, |world| {
            let node = world.inspect(&[id])?[&id];
            let reason = match node.process {
                Process::Changing => "its service or pod is starting or stopping",
                _ if !is_ready(&node) => "its process has not exited yet",
                _ => return Ok(node),
            };
            Err(Failure::NotYet(format!("{name}: {reason}")))
        })
    }

    /// Fails if one of the processes ends, even if its service has started another.
    fn wait_until_in_sync(
        &mut self,
        processes: &mut BTreeMap<BrokerId, Option<ProcessId>>,
        setup: Setup,
        has_quorum: bool,
    ) -> Result<(), Failure> {
        let procedure = self.procedure;
        let ids: Vec<BrokerId> = processes.keys().copied().collect();
        let mut waiting = ids.clone();
        let began = self.world.elapsed();
        self.wait(self.options.timeout, |world| {
            for (id, node) in world.inspect(&ids)? {
                let first = processes.get_mut(&id).expect("it was asked for");
                let name = procedure.node_name(id);
                match node.process {
                    Process::Changing if first.is_none() => {
                        return Err(Failure::NotYet(format!("{name}: its service is starting")));
                    }
                    Process::Running(running, _) if running != setup => {
                        return Err(Failure::Failed(format!(
                            "The service of {name} has started another program or file than it was told to."
                        )));
                    }
                    Process::Running(_, process) if *first.get_or_insert(process) == process => {}
                    _ => {
                        let program = procedure.program(id, setup);
                        return Err(Failure::Failed(format!(
                            "{program} has exited on {name}, or its service has failed before starting it. The log on {} has the cause; see \
                             journalctl -u UNIT, the output file of a plain process, docker logs, or kubectl logs and \
                             kubectl describe pod. docs/run.md says where its start \
                             script and its properties file are.",
                            procedure.nodes[&id].host
                        )));
                    }
                }
            }
            while let Some(id) = waiting.last() {
                if let Err(failure) = world.check_in_sync(*id, has_quorum) {
                    return Err(caused_by(procedure, failed_node(procedure, world, began)?, failure));
                }
                // The return to the original program must not wait for a fault that it is meant to end.
                if setup != Setup::Original {
                    world.check_ready(*id)?;
                }
                waiting.pop();
            }
            Ok(())
        })
    }
}
