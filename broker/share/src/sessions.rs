//! Share sessions: the partitions that a member fetches from this broker, and the epoch that orders its requests.
//!
//! A session ends with its last request or with its connection, and the member's locks are then released.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Weak,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
};

use kedge_coordinator::share_state::ShareKey;
use kedge_metadata_state::{TopicId, TopicIdPartition};
use kedge_net::context::RequestContext;
use kedge_protocol::ErrorCode;
use kedge_share_partition::MemberId;
use parking_lot::Mutex;

use crate::{
    SharePartitions,
    served::{Served, Use},
};

/// The partitions of all sessions together.
const PARTITIONS_MAX: usize = 1_000_000;

/// One member's session.
pub struct Session {
    pub(crate) group_id: String,
    pub(crate) member_id: MemberId,
    connection_id: u64,
    pub(crate) is_closed: AtomicBool,
    pub(crate) fetches_count: AtomicUsize,
    /// Each has its share partition once it was fetched.
    partitions: Mutex<BTreeMap<TopicIdPartition, Option<Use>>>,
}

impl Session {
    /// The epoch of a request that opens a session.
    pub const FIRST_EPOCH: i32 = 0;
    /// The epoch of a request that closes it.
    pub const LAST_EPOCH: i32 = -1;

    fn key(&self) -> (String, String) {
        (self.group_id.clone(), self.member_id.to_string())
    }

    /// Its partitions, each with its share partition. `admit` says whether the member may read one.
    pub(crate) fn targets(
        &self,
        owner: &Arc<SharePartitions>,
        mut admit: impl FnMut(TopicIdPartition) -> Result<(), ErrorCode>,
    ) -> Vec<(TopicIdPartition, Result<Arc<Served>, ErrorCode>)> {
        let mut open = |id: TopicIdPartition, slot: &mut Option<Use>| {
            let known = slot.take().filter(|served| !served.is_closed());
            admit(id)?;
            let served =
                known.map_or_else(|| Served::open(owner, ShareKey { group_id: self.group_id.clone(), id }), Ok)?;
            Ok(Arc::clone(slot.insert(served)))
        };
        self.partitions.lock().iter_mut().map(|(id, slot)| (*id, open(*id, slot))).collect()
    }
}

struct Entry {
    session: Arc<Session>,
    next_epoch: i32,
    partitions_count: usize,
}

#[derive(Default)]
pub(crate) struct Sessions {
    by_member: BTreeMap<(String, String), Entry>,
    partitions_count: usize,
    connections_count: u64,
}

impl Sessions {
    pub(crate) fn size(&self) -> (usize, usize) {
        (self.by_member.len(), self.partitions_count)
    }

    fn remove(&mut self, key: &(String, String)) {
        let Some(entry) = self.by_member.remove(key) else { return };
        self.partitions_count -= entry.partitions_count;
        entry.session.is_closed.store(true, Ordering::Release);
    }
}

/// Ends the sessions of a connection when that is closed.
struct Connection {
    id: u64,
    owner: Weak<SharePartitions>,
}

impl Drop for Connection {
    fn drop(&mut self) {
        let Some(owner) = self.owner.upgrade() else { return };
        let own = |entry: &&Entry| entry.session.connection_id == self.id;
        let sessions =
            Vec::from_iter(owner.sessions.lock().by_member.values().filter(own).map(|it| it.session.clone()));
        sessions.iter().for_each(|session| owner.close_session(session));
    }
}

impl SharePartitions {
    /// The session of a request with this epoch. The first epoch opens a new one, in place of any that the member has.
    pub fn session(
        self: &Arc<Self>,
        context: &RequestContext,
        (group_id, member_id): (&str, &str),
        epoch: i32,
    ) -> Result<Arc<Session>, ErrorCode> {
        let key = (group_id.to_owned(), member_id.to_owned());
        let mut sessions = self.sessions.lock();
        if epoch == Session::FIRST_EPOCH {
            sessions.remove(&key);
            if sessions.by_member.len() >= self.config.group_share_max_share_sessions as usize {
                return Err(ErrorCode::SHARE_SESSION_LIMIT_REACHED);
            }
            sessions.connections_count += 1;
            let new = || Connection { id: sessions.connections_count, owner: Arc::downgrade(self) };
            let connection_id = context.connection.attach(new).id;
            let (group_id, member_id, (is_closed, fetches_count, partitions)) =
                (key.0.clone(), member_id.into(), Default::default());
            let session =
                Arc::new(Session { group_id, member_id, connection_id, is_closed, fetches_count, partitions });
            sessions.by_member.insert(key, Entry { session: session.clone(), next_epoch: 1, partitions_count: 0 });
            return Ok(session);
        }
        let entry = sessions.by_member.get_mut(&key).ok_or(ErrorCode::SHARE_SESSION_NOT_FOUND)?;
        if epoch != Session::LAST_EPOCH {
            if epoch != entry.next_epoch {
                return Err(ErrorCode::INVALID_SHARE_SESSION_EPOCH);
            }
            entry.next_epoch = epoch.checked_add(1).unwrap_or(1);
        }
        Ok(entry.session.clone())
    }

    /// Adds partitions to a session, and then removes others. A session for which there is no room is closed.
    pub fn change_session(
        &self,
        session: &Arc<Session>,
        added: impl Iterator<Item = TopicIdPartition>,
        forgotten: impl Iterator<Item = TopicIdPartition>,
    ) -> Result<(), ErrorCode> {
        let (count_before, count) = {
            let mut partitions = session.partitions.lock();
            let count_before = partitions.len();
            added.take(PARTITIONS_MAX + 1).for_each(|id| _ = partitions.entry(id).or_default());
            forgotten.for_each(|id| _ = partitions.remove(&id));
            (count_before, partitions.len())
        };
        if count == count_before {
            return Ok(());
        }
        let total = {
            let Sessions { by_member, partitions_count, .. } = &mut *self.sessions.lock();
            let entry = by_member.get_mut(&session.key()).filter(|entry| Arc::ptr_eq(&entry.session, session));
            let counted = &mut entry.ok_or(ErrorCode::SHARE_SESSION_NOT_FOUND)?.partitions_count;
            *partitions_count = *partitions_count + count - std::mem::replace(counted, count);
            *partitions_count
        };
        if total > PARTITIONS_MAX && count > count_before {
            self.close_session(session);
            return Err(ErrorCode::SHARE_SESSION_LIMIT_REACHED);
        }
        Ok(())
    }

    /// Ends a session, unless another has replaced it, and releases the member's records.
    pub fn close_session(&self, session: &Arc<Session>) {
        {
            let (mut sessions, key) = (self.sessions.lock(), session.key());
            if !sessions.by_member.get(&key).is_some_and(|entry| Arc::ptr_eq(&entry.session, session)) {
                return;
            }
            sessions.remove(&key);
        }
        let limits = self.settings(&session.group_id).limits;
        // The member can have locks in a partition that has left its session.
        let first = TopicIdPartition { topic_id: TopicId::ZERO, partition_id: 0 };
        let of_group: Vec<Arc<Served>> = {
            let all = self.served.lock();
            let from_group = all.range(ShareKey { group_id: session.group_id.clone(), id: first }..);
            from_group
                .take_while(|(key, _)| key.group_id == session.group_id)
                .map(|(_, served)| served.clone())
                .collect()
        };
        of_group.iter().for_each(|served| served.release(&session.member_id, &limits));
        session.partitions.lock().clear();
    }
}
