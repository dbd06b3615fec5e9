//! The ConfigMap that records what runs have done, and that holds their lock. It contains no secret.
//!
//! Every write is conditional on the lock, so a run that has lost it changes nothing.

use std::{
    sync::mpsc::{self, RecvTimeoutError, SyncSender},
    thread::JoinHandle,
    time::Instant,
};

use kedge_plan::{procedure::Procedure, state::Entry, world::Failure};
use serde_json::{Value, json};

use super::{
    kubectl::{Kubectl, Mode},
    objects::text,
    stored::{MIGRATION_KEYS, ROLLING_KEYS, Stored, Unusable},
};
use crate::{
    protocol::{HEARTBEAT_INTERVAL, SESSION_TIMEOUT},
    stamp::Stamp,
};

const HOLDER: &str = "/data/holder";

struct Lock {
    /// Dropping it ends the heartbeats.
    keep_beating: SyncSender<()>,
    heartbeats: JoinHandle<()>,
}

pub(super) struct Store {
    kubectl: Kubectl,
    /// Such as `configmap/kafka-kedge-run`.
    pub name: String,
    procedure: Procedure,
    run_id: Value,
    lock: Option<Lock>,
    /// The last version that another holder has written, and when this run first saw it. The machines' clocks may differ.
    last_heartbeat: Option<(Value, Instant)>,
}

impl Store {
    pub(super) fn new(kubectl: Kubectl, stateful_set: &str, procedure: &Procedure, run_id: String) -> Store {
        let name = format!("configmap/{stateful_set}-kedge-run");
        Store { kubectl, name, procedure: procedure.clone(), run_id: run_id.into(), lock: None, last_heartbeat: None }
    }

    /// False if another run has the lock.
    pub(super) fn try_lock(&mut self) -> Result<bool, Failure> {
        if self.lock.is_some() {
            return Ok(true);
        }
        let before = self.kubectl.get(&self.name)?;
        let taken = match &before {
            None => self.kubectl.create(&json!({
                "apiVersion": "v1",
                "kind": "ConfigMap",
                "metadata": {"name": self.name.trim_start_matches("configmap/")},
                "data": {"holder": self.run_id},
            })),
            Some(object) if !self.is_free(object) => return Ok(false),
            Some(object) => {
                let unchanged = ("/metadata/resourceVersion", &object["metadata"]["resourceVersion"]);
                self.kubectl.patch(&self.name, &[unchanged], &[(HOLDER, &self.run_id)], Mode::Execute)
            }
        };
        match taken {
            Ok(_) => self.lock = Some(self.start_heartbeats()),
            // Another run was faster.
            Err(_) if self.kubectl.get(&self.name)? != before => {}
            Err(failure) => return Err(failure),
        }
        Ok(self.lock.is_some())
    }

    /// Lets the lock of a killed run expire, without taking it.
    pub(super) fn watch_lock(&mut self) -> Result<(), Failure> {
        if let Some(object) = self.kubectl.get(&self.name)? {
            self.is_free(&object);
        }
        Ok(())
    }

    fn is_free(&mut self, object: &Value) -> bool {
        let version = &object["metadata"]["resourceVersion"];
        self.last_heartbeat.take_if(|(seen, _)| seen != version);
        let (_, since) = self.last_heartbeat.get_or_insert_with(|| (version.clone(), Instant::now()));
        text(&object["data"]["holder"]).is_empty() || since.elapsed() > SESSION_TIMEOUT
    }

    fn start_heartbeats(&self) -> Lock {
        let (keep_beating, stopped) = mpsc::sync_channel(0);
        let kubectl = self.kubectl.clone();
        let name = self.name.clone();
        let run_id = self.run_id.clone();
        let heartbeats = std::thread::spawn(move || {
            for count in
                (0_u64..).take_while(|_| stopped.recv_timeout(HEARTBEAT_INTERVAL) == Err(RecvTimeoutError::Timeout))
            {
                // If another run takes the lock meanwhile, this one notices it at its next request.
                let heartbeat = ("/data/heartbeat", &Value::from(count.to_string()));
                let _ = kubectl.patch(&name, &[(HOLDER, &run_id)], &[heartbeat], Mode::Execute);
            }
        });
        Lock { keep_beating, heartbeats }
    }

    pub(super) fn parse(&self, object: Option<&Value>) -> Result<Stored, Failure> {
        let data = object.map_or(&Value::Null, |object| &object["data"]);
        if self.lock.is_some() && data["holder"] != self.run_id {
            return Err(Failure::Failed(format!("This run has lost its lock in {}.", self.name)));
        }
        let stored = match self.procedure.rolling {
            Some(_) => Stored::parse_rolling(data, &self.procedure),
            None => Stored::parse(data, &Stamp::new(self.procedure.id.clone())),
        };
        stored.map_err(|reason| self.failure(reason))
    }

    /// In a migration, the state of the latest rolling operation, and the reverse.
    pub(super) fn parse_other(&self, object: Option<&Value>) -> Result<Option<Stored>, Failure> {
        let keys = if self.procedure.rolling.is_some() { MIGRATION_KEYS } else { ROLLING_KEYS };
        Stored::parse_any(object.map_or(&Value::Null, |object| &object["data"]), keys).map_err(|it| self.failure(it))
    }

    /// The state and the journal in these keys, whichever plan or operation they belong to.
    pub(super) fn read_any(&self, keys: [&str; 2]) -> Result<Option<(Stored, Vec<Entry>)>, Failure> {
        let data = &self.kubectl.get(&self.name)?.unwrap_or_default()["data"];
        let with_journal = |stored: Stored| stored.journal(data).map(|journal| (stored, journal));
        let latest = Stored::parse_any(data, keys).and_then(|stored| stored.map(with_journal).transpose());
        latest.map_err(|reason| self.failure(reason))
    }

    fn failure(&self, reason: Unusable) -> Failure {
        Failure::Failed(match reason {
            Unusable::OtherPlan => {
                "Another plan has changed this StatefulSet. Continue with that plan, or take it back with --back."
                    .to_owned()
            }
            Unusable::OtherOperation(command) => format!("Another operation has begun on this StatefulSet: {command}."),
            Unusable::Unreadable => format!("{} is damaged, or was written by a later version of Kedge.", self.name),
        })
    }

    pub(super) fn read_with_journal(&self) -> Result<(Stored, Vec<Entry>), Failure> {
        let object = self.kubectl.get(&self.name)?.unwrap_or_default();
        let stored = self.parse(Some(&object))?;
        let journal = stored.journal(&object["data"]).map_err(|reason| self.failure(reason))?;
        Ok((stored, journal))
    }

    fn set(&self, changes: &[(String, Value)]) -> Result<Value, Failure> {
        let changes: Vec<(&str, &Value)> = changes.iter().map(|(pointer, value)| (pointer.as_str(), value)).collect();
        self.kubectl.patch(&self.name, &[(HOLDER, &self.run_id)], &changes, Mode::Execute)
    }

    pub(super) fn write(&self, stored: &Stored) -> Result<(), Failure> {
        self.set(&stored.changes()).map(drop)
    }
}

impl Drop for Store {
    /// A lock that cannot be released expires.
    fn drop(&mut self) {
        let Some(Lock { keep_beating, heartbeats }) = self.lock.take() else { return };
        drop(keep_beating);
        let _ = heartbeats.join();
        if let Ok(object) = self.set(&[(HOLDER.to_owned(), "".into())])
            && [MIGRATION_KEYS, ROLLING_KEYS].iter().all(|[state, _]| object["data"][state].is_null())
        {
            let unchanged = json!({"preconditions": {"resourceVersion": object["metadata"]["resourceVersion"]}});
            let _ = self.kubectl.delete(&object, unchanged);
        }
    }
}
