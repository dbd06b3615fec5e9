//! The changes that a broker writes without being the controller, as Kafka's brokers and old tools do: configs, quotas,
//! SCRAM users, ACLs and tokens.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use kedge_metadata_state::{
    Delta, Dialect, Image, Record,
    image::{ConfigResource, ConfigResourceType, SecurityImage},
    records::{ConfigRecord, MetadataRecord},
};
use kedge_metadata_store::{CommitError, Outcome, Position, Unit};

use super::Actor;
use crate::{
    executor::{ExecuteError, execute},
    plan::{Multi, Plan, ZNODE_BYTES_MAX},
    reader::Reader,
    retrying::Retrying,
    security,
    store::is_holdable,
    tree::{self, Tree},
    zk::{CreateKind, Op, Zk, ZkError},
    znodes::{self, Subject},
};

/// How often a config write is tried again because another client has changed the same entity.
const WRITES_MAX: usize = 10;

impl Actor {
    pub(super) async fn write(&mut self, units: Vec<Unit>) -> Result<Vec<Outcome>, CommitError> {
        if units.is_empty() {
            self.check_no_kraft_controller().await?;
        }
        let mut outcomes = Vec::with_capacity(units.len());
        for unit in units {
            match self.write_unit(&unit).await {
                Ok(outcome) => outcomes.push(outcome),
                Err(CommitError::Unavailable(cause)) if !outcomes.is_empty() => {
                    return Err(CommitError::Unknown { from_unit: outcomes.len(), cause });
                }
                Err(CommitError::Unknown { cause, .. }) => {
                    return Err(CommitError::Unknown { from_unit: outcomes.len(), cause });
                }
                Err(error) => return Err(error),
            }
        }
        Ok(outcomes)
    }

    async fn check_no_kraft_controller(&mut self) -> Result<(), CommitError> {
        let znode = self.controller().await.map_err(|error| CommitError::Unavailable(error.to_string()))?;
        if znode.controller_id == znode.broker_id() { Ok(()) } else { Err(CommitError::Fenced) }
    }

    /// Reads the znodes, applies the change, and writes them at the versions that were read. The multi also checks that
    /// no quorum has claimed the cluster.
    async fn write_unit(&mut self, unit: &Unit) -> Result<Outcome, CommitError> {
        let mut changes: BTreeMap<ConfigResource, Vec<&ConfigRecord>> = BTreeMap::new();
        let known = self.security.as_deref().cloned().unwrap_or_default();
        let (mut security, mut subjects) = (Vec::new(), BTreeSet::new());
        for record in &unit.records {
            match config_change(record) {
                Some((resource, change)) => changes.entry(resource).or_default().push(change),
                None => match security_change(record, &known) {
                    Ok(subject) => {
                        subjects.insert(subject);
                        security.push(record);
                    }
                    Err(outcome) => return Ok(outcome),
                },
            }
        }
        let unavailable = |error: ZkError| CommitError::Unavailable(error.to_string());
        let zk: Arc<dyn Zk> = Arc::new(Retrying(self.zk().map_err(unavailable)?));
        for _ in 0..WRITES_MAX {
            // The epoch is read first. A claim after this read then fails the multi's check, and an earlier one shows
            // in `/controller`.
            let (_, epoch_stat) = match zk.get(znodes::CONTROLLER_EPOCH, false).await {
                Ok(found) => found,
                Err(ZkError::NoNode) => return Err(CommitError::Fenced),
                Err(error) => return Err(unavailable(error)),
            };
            let mut present = Tree::new();
            let mut paths = vec![(znodes::CONTROLLER.to_owned(), false)];
            for resource in changes.keys() {
                paths.extend(znodes::config_path(resource).map(|path| (path, false)));
                if resource.resource_type == ConfigResourceType::Topic {
                    paths.push((znodes::topic_path(&resource.resource_name), false));
                }
            }
            let mut reader = Reader { zk: &zk, watches: None };
            reader.read_paths(&mut present, &paths).await.map_err(unavailable)?;
            reader.read_subjects(&mut present, &subjects).await.map_err(unavailable)?;
            match tree::read_controller(&present) {
                Ok(controller) if controller.broker_id().is_some() => {}
                // A quorum holds the controller role, or no node does and a quorum may be claiming it.
                _ => return Err(CommitError::Fenced),
            }
            if let Some(bad) = security::first_undecodable(&present, &subjects) {
                tracing::error!(%bad, "refusing to overwrite a znode that cannot be decoded");
                return Ok(Outcome::Conflict { now: Vec::new() });
            }
            let mut ops = Vec::new();
            for (resource, changes) in &changes {
                match config_ops(&present, resource, changes) {
                    Ok(more) => ops.extend(more),
                    Err(outcome) => return Ok(outcome),
                }
            }
            ops.extend(security_ops(&known, &subjects, &security, &present));
            let fence = [(znodes::CONTROLLER_EPOCH.to_owned(), epoch_stat.zk_version)];
            let plan = Plan { stages: vec![vec![ops]] };
            match execute(&zk, &fence, plan, &mut present).await {
                Ok(()) => {
                    self.position += 1;
                    return Ok(Outcome::Committed(Position(self.position)));
                }
                // Another client has changed the entity, or another controller was elected. Read again.
                Err((ExecuteError::Stale(_) | ExecuteError::Fenced, _)) => {}
                Err((ExecuteError::Unavailable(cause), false)) => return Err(CommitError::Unavailable(cause)),
                Err((ExecuteError::Unavailable(cause) | ExecuteError::Unknown(cause), _)) => {
                    return Err(CommitError::Unknown { from_unit: 0, cause });
                }
            }
        }
        Err(CommitError::Unavailable("another client changed the znode during every attempt to write it".to_owned()))
    }
}

fn config_change(record: &Record) -> Option<(ConfigResource, &ConfigRecord)> {
    let Record::Metadata(MetadataRecord::Config(change)) = record else { return None };
    let resource_type = ConfigResourceType::from_code(change.resource_type)?;
    let resource = ConfigResource { resource_type, resource_name: change.resource_name.clone() };
    znodes::config_path(&resource).map(|_| (resource, change))
}

/// What a record changes, if ZooKeeper has a place for it. An ACL that is to go has to be known.
fn security_change(record: &Record, known: &SecurityImage) -> Result<Subject, Outcome> {
    let Record::Metadata(change) = record else { return Err(Outcome::NotHeld(Box::new(record.clone()))) };
    if let MetadataRecord::RemoveAccessControlEntry(removed) = change {
        return known.acls.get(&removed.id).map(Subject::of_acl).ok_or(Outcome::Conflict { now: Vec::new() });
    }
    let subject = Subject::of(change).filter(|_| is_holdable(record));
    subject.ok_or_else(|| Outcome::NotHeld(Box::new(record.clone())))
}

fn security_ops(known: &SecurityImage, subjects: &BTreeSet<Subject>, changes: &[&Record], present: &Tree) -> Multi {
    let security = security::reread_alone(known, present, subjects);
    let base = Image { security, ..Image::empty(Dialect::ZOOKEEPER) };
    let mut delta = Delta::new(&base);
    for change in changes {
        // The replay fails only if another client has already removed that ACL.
        let _ = delta.replay(change);
    }
    security::plan(&base.security, &delta.image().security, present)
}

fn config_ops(present: &Tree, resource: &ConfigResource, changes: &[&ConfigRecord]) -> Result<[Op; 2], Outcome> {
    let entity = znodes::config_entity(resource).expect("checked when the unit was taken apart");
    let path = format!("/config/{entity}");
    let is_topic = resource.resource_type == ConfigResourceType::Topic;
    if is_topic && !present.contains(&znodes::topic_path(&resource.resource_name)) {
        return Err(Outcome::Conflict { now: Vec::new() });
    }
    // Starting from an empty map would drop every other override.
    let mut config = tree::read_config(present, resource).map_err(|problem| {
        tracing::error!(path, %problem, "refusing to overwrite a config znode that cannot be decoded");
        Outcome::Conflict { now: Vec::new() }
    })?;
    for change in changes {
        match &change.value {
            Some(value) => config.insert(change.name.clone(), value.clone()),
            None => config.remove(&change.name),
        };
    }
    let data = znodes::encode_config(&config);
    if data.len() > ZNODE_BYTES_MAX {
        return Err(Outcome::TooLarge);
    }
    let write = match present.zk_version(&path) {
        Some(zk_version) => Op::set(path, data, Some(zk_version)),
        None => Op::create(path, data),
    };
    let notice = Op::Create {
        path: znodes::CONFIG_CHANGE_PREFIX.to_owned(),
        data: znodes::encode_config_change(&entity),
        kind: CreateKind::PersistentSequential,
    };
    Ok([write, notice])
}
