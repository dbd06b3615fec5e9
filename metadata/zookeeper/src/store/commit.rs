//! The commits of a ZooKeeper-mode controller: writes each unit as fenced multis, and reports its outcome.
//!
//! A unit is reported as committed, and its records are published, only after ZooKeeper has applied its last multi.
//! Brokers are told only of published records. In the opposite order, a broker could act on an election that the next
//! controller never finds, and that controller would give the same leader epoch to another replica.
//!
//! The controller is not the only writer in this mode. Old leaders change their ISRs themselves, and brokers and tools
//! write configs. A unit must not be applied if it was decided on metadata that has changed since, or the controller
//! could elect a replica that has just left the ISR. There are three places where such a change can be, and each has
//! its check:
//!
//! - Only ZooKeeper has it. The multi then fails its version check. `commit_unit` reads the znodes again, and plans
//!   again only if their content is unchanged. Otherwise it reports a conflict.
//! - The store has read it, but the controller had not applied it when it decided. The versions then match, so
//!   [`super::unseen`] reports the conflict.
//! - The store may have missed it, because a watch was lost. `commit` then refuses everything until the metadata is
//!   loaded again and the controller has seen that.
//!
//! If a response is lost for good, or ZooKeeper fails after a part of the commit was applied, the error is `Unknown`,
//! and the controller must load the metadata before it decides again. A unit that needs several multis is not atomic. A
//! crash or a conflict can leave its first multis applied, which [`crate::plan`] makes harmless.
//!
//! For speed, consecutive units that are independent are written together ([`super::runs`]): elections in parallel, and
//! small topics in one multi. Those that fail together are tried again one by one, so each gets its own outcome.
//! `tests/it/active_controller_model.rs` and the contract suite test these rules.

use std::collections::BTreeSet;

use kedge_metadata_state::{
    Delta, Image, Record, SidecarRecord, TopicIdPartition, Touched,
    image::ConfigResourceType,
    records::{ConfigRecord, MetadataRecord},
};
use kedge_metadata_store::{CommitError, Held, Outcome, Position, Unit};

use super::{
    Actor, FenceKey, can_hold, fence_of,
    runs::{count_elections, count_small_topics, election},
};
use crate::{
    executor::{ExecuteError, execute},
    plan::{Plan, PlanError, PlanInput, PlanMode, plan},
    reader::Reader,
    security, znodes,
};

/// How often a unit is planned again because the shadow was behind although the content it was decided on stands.
const PLANS_MAX: usize = 4;

impl Actor {
    pub(super) async fn commit(&mut self, key: FenceKey, units: Vec<Unit>) -> Result<Vec<Outcome>, CommitError> {
        if self.term != Some(key) {
            return Err(CommitError::Fenced);
        }
        // A stream may have missed changes, so the units may be outdated. It hears of them only from a reload in `settle`.
        if !self.loaded && (!self.streams.is_empty() || self.reload(false).await.is_err()) {
            return Err(CommitError::Unavailable("the metadata has not been loaded from ZooKeeper yet".to_owned()));
        }
        if self.unseen.include_reload() {
            return Err(CommitError::Unavailable(
                "the metadata was loaded again after the change was decided".to_owned(),
            ));
        }
        let mut outcomes = Vec::with_capacity(units.len());
        while outcomes.len() < units.len() {
            let committed = self.commit_run(key, &units[outcomes.len()..]).await;
            match committed {
                Ok(more) => outcomes.extend(more),
                Err(UnitError::Fenced) => {
                    self.depose();
                    return Err(CommitError::Fenced);
                }
                Err(UnitError::Unavailable(cause)) if outcomes.is_empty() => {
                    return Err(CommitError::Unavailable(cause));
                }
                Err(UnitError::Unavailable(cause) | UnitError::Unknown(cause)) => {
                    return Err(CommitError::Unknown { from_unit: outcomes.len(), cause });
                }
            }
        }
        Ok(outcomes)
    }

    async fn commit_unit(&mut self, key: FenceKey, unit: &Unit) -> Result<Outcome, UnitError> {
        if let Some(record) = unit.records.iter().find(|record| can_hold(record) == Held::No) {
            return Ok(Outcome::NotHeld(Box::new(record.clone())));
        }
        let mut changed_meanwhile = self.unseen.conflict_with(unit);
        for _ in 0..PLANS_MAX {
            let mut delta = Delta::new(&self.image);
            if delta.replay_all(&unit.records).is_err() {
                return Ok(Outcome::Conflict { now: Vec::new() });
            }
            let (after, touched) = delta.apply();
            if changed_meanwhile {
                return Ok(Outcome::Conflict { now: present_content(&self.image, &touched) });
            }
            self.list_deleted_topics(&touched).await?;
            let planned = match self.plan(key, &unit.records, &after, &touched) {
                Ok(planned) => planned,
                Err(PlanError::TooLarge { .. }) => return Ok(Outcome::TooLarge),
                Err(PlanError::Stale { .. }) => {
                    self.refresh_touched(&touched, &after).await?;
                    return Ok(Outcome::Conflict { now: present_content(&self.image, &touched) });
                }
            };
            let zk = self.zk.clone().ok_or(UnitError::Fenced)?;
            match execute(&zk, &[fence_of(key)], planned, &mut self.shadow).await {
                Ok(()) => return Ok(Outcome::Committed(self.publish(unit.records.clone(), true))),
                Err((ExecuteError::Stale(_), _)) => {
                    changed_meanwhile = self.refresh_touched(&touched, &after).await?;
                }
                Err((error, applied_any)) => return Err(unit_error(error, applied_any)),
            }
        }
        Err(UnitError::Unavailable("the metadata in ZooKeeper changes faster than it can be read".to_owned()))
    }

    /// Commits the first units that can be written together, and at least one. Those that fail together are tried
    /// alone.
    async fn commit_run(&mut self, key: FenceKey, units: &[Unit]) -> Result<Vec<Outcome>, UnitError> {
        let elections = count_elections(units);
        let small_topics = count_small_topics(&self.image, units);
        let together = &units[..elections.max(small_topics)];
        let current = together.iter().take_while(|unit| !self.unseen.conflict_with(unit)).count();
        let applied = match (elections.min(current), small_topics.min(current)) {
            (count @ 2.., _) => self.apply_elections(key, &units[..count]).await?,
            (_, count @ 2..) => vec![self.apply_at_once(key, &units[..count]).await?; count],
            _ => vec![false],
        };
        let records_applied = units.iter().zip(&applied).filter(|(_, applied)| **applied);
        let records: Vec<Record> = records_applied.flat_map(|(unit, _)| unit.records.clone()).collect();
        let applied_any = !records.is_empty();
        let position = if applied_any { self.publish(records, true) } else { Position(self.position) };
        let mut outcomes = Vec::with_capacity(applied.len());
        for (unit, applied) in units.iter().zip(applied) {
            let applied_any = applied_any || !outcomes.is_empty();
            outcomes.push(match applied {
                true => Outcome::Committed(position),
                false => self.commit_unit(key, unit).await.map_err(|error| match error {
                    UnitError::Unavailable(cause) if applied_any => UnitError::Unknown(cause),
                    error => error,
                })?,
            });
        }
        Ok(outcomes)
    }

    /// Units planned as one, and the image that they lead to.
    fn plan_together(&self, key: FenceKey, units: &[Unit]) -> Option<(Plan, Image)> {
        let records: Vec<Record> = units.iter().flat_map(|unit| unit.records.iter().cloned()).collect();
        let mut delta = Delta::new(&self.image);
        delta.replay_all(&records).ok()?;
        let (after, touched) = delta.apply();
        Some((self.plan(key, &records, &after, &touched).ok()?, after))
    }

    fn plan(&self, key: FenceKey, records: &[Record], after: &Image, touched: &Touched) -> Result<Plan, PlanError> {
        let (before, shadow) = (&self.image, &self.shadow);
        plan(PlanInput { before, after, touched, records, shadow, controller_epoch: key.0, mode: PlanMode::Authority })
    }

    /// Writes units in one multi, and returns whether it was applied. A topic's deletion fails here if it has a znode
    /// that the shadow lacks.
    async fn apply_at_once(&mut self, key: FenceKey, units: &[Unit]) -> Result<bool, UnitError> {
        let zk = self.zk.clone().ok_or(UnitError::Fenced)?;
        let planned = self.plan_together(key, units).map(|(planned, _)| planned);
        let Some(planned) = planned.filter(|planned| planned.is_atomic(zk.creates_in_multi())) else {
            return Ok(false);
        };
        match execute(&zk, &[fence_of(key)], planned, &mut self.shadow).await {
            Ok(()) => Ok(true),
            Err((ExecuteError::Stale(_), _)) => Ok(false),
            Err((error, applied_any)) => Err(unit_error(error, applied_any)),
        }
    }

    /// Writes elections in any order, and returns which of them were applied. An external write fails the whole multi
    /// that has its partition.
    async fn apply_elections(&mut self, key: FenceKey, units: &[Unit]) -> Result<Vec<bool>, UnitError> {
        let Some((planned, after)) = self.plan_together(key, units) else { return Ok(vec![false; units.len()]) };
        let zk = self.zk.clone().ok_or(UnitError::Fenced)?;
        match execute(&zk, &[fence_of(key)], planned.in_any_order(), &mut self.shadow).await {
            Ok(()) => return Ok(vec![true; units.len()]),
            Err((ExecuteError::Stale(_), _)) => {}
            Err((error, applied_any)) => return Err(unit_error(error, applied_any)),
        }
        let has_applied = |unit| {
            let TopicIdPartition { topic_id, partition_id } = election(unit)?;
            let path = znodes::state_path(&after.topics.by_id.get(&topic_id)?.name, partition_id);
            let partition_epoch = after.topics.partition(&topic_id, partition_id)?.partition_epoch;
            Some(self.shadow.zk_version(&path)? == partition_epoch)
        };
        Ok(units.iter().map(|unit| has_applied(unit).unwrap_or(false)).collect())
    }

    /// A topic is deleted bottom-up with everything that hangs below it, known or not.
    async fn list_deleted_topics(&mut self, touched: &Touched) -> Result<(), UnitError> {
        let Some(zk) = self.zk.clone() else { return Err(UnitError::Fenced) };
        for topic in touched.topics_deleted.values() {
            let mut reader = Reader { zk: &zk, watches: Some(&mut self.watches) };
            let walked = reader.walk(&mut self.shadow, &znodes::topic_path(&topic.name)).await;
            walked.map_err(|error| UnitError::Unavailable(error.to_string()))?;
        }
        Ok(())
    }

    /// Reads again what a unit that leads to `after` is about. True if it holds something else than the image said.
    async fn refresh_touched(&mut self, touched: &Touched, after: &Image) -> Result<bool, UnitError> {
        let mut topic_names = BTreeSet::new();
        let topic_ids = touched.partitions.iter().map(|partition| &partition.topic_id).chain(&touched.topics_created);
        for topic_id in topic_ids {
            if let Some(topic) = self.image.topics.by_id.get(topic_id) {
                topic_names.insert(topic.name.clone());
            }
        }
        topic_names.extend(touched.topics_deleted.values().map(|topic| topic.name.clone()));
        let mut paths: BTreeSet<String> = touched.configs.iter().filter_map(znodes::config_path).collect();
        paths.extend(topic_names.iter().map(|name| format!("{}/{name}", znodes::TOPIC_CONFIGS)));
        paths.extend(topic_names.iter().map(|name| znodes::delete_topic_path(name)));
        paths.extend([znodes::PRODUCER_ID_BLOCK, znodes::REASSIGN_PARTITIONS].map(str::to_owned));
        let resources = touched.configs.iter().cloned().collect();
        let subjects = security::changed(&self.image.security, &after.security);
        let refreshed = self.reread(topic_names, paths, resources, subjects).await;
        refreshed.map_err(|error| UnitError::Unavailable(error.to_string()))
    }
}

enum UnitError {
    Fenced,
    Unavailable(String),
    Unknown(String),
}

fn unit_error(error: ExecuteError, applied_any: bool) -> UnitError {
    match error {
        ExecuteError::Fenced => UnitError::Fenced,
        ExecuteError::Unavailable(cause) if !applied_any => UnitError::Unavailable(cause),
        ExecuteError::Unavailable(cause) | ExecuteError::Unknown(cause) | ExecuteError::Stale(cause) => {
            UnitError::Unknown(cause)
        }
    }
}

/// The current state of everything that a unit touched, as records that do not depend on an earlier state.
fn present_content(image: &Image, touched: &Touched) -> Vec<Record> {
    let mut now = Vec::new();
    for partition in &touched.partitions {
        if let Some(present) = image.topics.partition(&partition.topic_id, partition.partition_id) {
            let record = present.to_record(partition.topic_id, partition.partition_id);
            now.push(MetadataRecord::Partition(record).into());
        }
    }
    for resource in &touched.configs {
        let Some(config) = image.configs.by_resource.get(resource) else { continue };
        for (key, value) in config.iter() {
            let record = ConfigRecord {
                resource_type: ConfigResourceType::from_code(resource.resource_type as i8).map_or(0, |kind| kind as i8),
                resource_name: resource.resource_name.clone(),
                name: key.clone(),
                value: Some(value.clone()),
            };
            now.push(MetadataRecord::Config(record).into());
        }
    }
    if touched.sidecar {
        let partitions = image.sidecar.reassignment_requests.to_vec();
        now.push(SidecarRecord::ReassignmentRequests { partitions }.into());
    }
    now
}
