//! Tasks, and the steps by which a member gets from those that it holds to its target.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use super::{StreamsGroup, records::Key};

/// The ID of a subtopology, and the number of the partitions that the task reads.
pub(super) type Task = (Arc<str>, i32);

/// As what a member has a task.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Role {
    /// It processes the records.
    Active,
    /// It keeps a copy of the state.
    Standby,
    /// It builds a copy of the state in order to become active. Only another coordinator assigns this.
    Warmup,
}

/// In the order in which messages and records list them.
pub(super) const ROLES: [Role; 3] = [Role::Active, Role::Standby, Role::Warmup];

pub(super) type Tasks = BTreeSet<(Role, Task)>;

/// The tasks of one role, as messages and records list them. `make` gets a subtopology's ID and its partitions.
pub(super) fn listed<T>(tasks: &Tasks, role: Role, make: impl Fn(&Arc<str>, Vec<i32>) -> T) -> Vec<T> {
    let mut subtopologies: BTreeMap<&Arc<str>, Vec<i32>> = BTreeMap::new();
    for (_, (id, number)) in tasks.iter().filter(|(of, _)| *of == role) {
        subtopologies.entry(id).or_default().push(*number);
    }
    subtopologies.into_iter().map(|(id, numbers)| make(id, numbers)).collect()
}

/// The reverse of [`listed`], for the lists of all [`ROLES`].
pub(super) fn gathered<'a, T: 'a>(lists: [&'a [T]; 3], parts: impl Fn(&'a T) -> (&'a str, &'a [i32])) -> Tasks {
    let mut tasks = Tasks::new();
    for (role, list) in ROLES.into_iter().zip(lists) {
        for (id, numbers) in list.iter().map(&parts) {
            let id: Arc<str> = id.into();
            tasks.extend(numbers.iter().map(|number| (role, (id.clone(), *number))));
        }
    }
    tasks
}

fn has_in_any_role(tasks: &Tasks, task: &Task) -> bool {
    ROLES.into_iter().any(|role| tasks.contains(&(role, task.clone())))
}

/// How far a member has come towards its target, with the numbers that records have.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Progress {
    /// It has all that its epoch gives it.
    #[default]
    Stable = 1,
    /// It has yet to give tasks up.
    Unrevoked = 2,
    /// It waits for tasks that others hold.
    Unreleased = 3,
}

/// What a member holds (Kafka's current assignment).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Holding {
    pub(super) epoch: i32,
    pub(super) previous_epoch: i32,
    pub(super) progress: Progress,
    /// What it may run.
    pub(super) assigned: Tasks,
    /// What it was told to give up.
    pub(super) revoking: Tasks,
    /// The epoch in which it was given each active task of `assigned` and `revoking`.
    pub(super) active_since: BTreeMap<Task, i32>,
}

impl Holding {
    pub(super) fn is_at(&self, epoch: i32) -> bool {
        self.progress == Progress::Stable && self.epoch == epoch
    }

    /// What a static member keeps when it stops, and its successor begins with.
    pub(super) fn kept_in(&self, epoch: i32) -> Holding {
        let active = self.assigned.iter().filter(|(role, _)| *role == Role::Active);
        let active_since = active.map(|(_, task)| (task.clone(), 0)).collect();
        Holding { epoch, assigned: self.assigned.clone(), active_since, ..Default::default() }
    }

    /// Whether it is assigned a task in any role.
    pub(super) fn has(&self, task: &Task) -> bool {
        has_in_any_role(&self.assigned, task)
    }

    fn has_as(&self, role: Role, task: &Task) -> bool {
        self.assigned.contains(&(role, task.clone()))
    }
}

impl StreamsGroup {
    /// Changes what a member holds, in memory. Returns what it held before.
    pub(super) fn hold(&mut self, member_id: &str, holding: Holding) -> Holding {
        let before = std::mem::take(&mut self.member(member_id).holding);
        for (_, task) in before.assigned.union(&before.revoking) {
            if let Some(holders) = self.holders.get_mut(task) {
                holders.retain(|(_, holder)| holder != member_id);
                if holders.is_empty() {
                    self.holders.remove(task);
                }
            }
        }
        for (role, task) in holding.assigned.union(&holding.revoking) {
            self.holders.entry(task.clone()).or_default().push((*role, member_id.to_owned()));
        }
        let member = self.member(member_id);
        (member.holding, member.rebalance_deadline_ms) = (holding, None);
        before
    }

    /// Whether a member can be given a task without breaking the guarantee of the [module](super).
    fn is_free(&self, member_id: &str, (role, task): &(Role, Task)) -> bool {
        let process_of = |member_id: &str| &self.members[member_id].metadata.process_id;
        let mut others = self.holders.get(task).into_iter().flatten().filter(|(_, holder)| holder != member_id);
        !others.any(|(held_as, holder)| {
            (*role, *held_as) == (Role::Active, Role::Active) || process_of(holder) == process_of(member_id)
        })
    }

    /// Leads a member a step towards its target. `owned` is what it says that it has, and None if it does not say.
    ///
    /// A task that only changes its role on this member is never missing from its assignment in between, so the client keeps its state
    /// stores open. It becomes a standby task at once, and stays one until it can become active.
    pub(super) fn reconcile(&mut self, member_id: &str, owned: Option<&Tasks>) {
        let member = &self.members[member_id];
        let (before, target) = (&member.holding, &member.target);
        let owns_any = |tasks: &Tasks| !tasks.is_empty() && owned.is_none_or(|owned| !owned.is_disjoint(tasks));
        let was_revoking = before.progress == Progress::Unrevoked;
        if before.is_at(self.assignment_epoch) || (was_revoking && owns_any(&before.revoking)) {
            return;
        }
        let (lost, mut assigned): (Tasks, Tasks) = before.assigned.iter().cloned().partition(|held| match held {
            (Role::Active, _) => !target.contains(held),
            (_, task) => !has_in_any_role(target, task),
        });
        let must_revoke = owns_any(&lost);
        for wanted @ (role, task) in target.difference(&before.assigned) {
            let is_new_role = *role != Role::Active && before.has(task);
            if (is_new_role || !must_revoke) && self.is_free(member_id, wanted) {
                ROLES.into_iter().for_each(|role| _ = assigned.remove(&(role, task.clone())));
                assigned.insert(wanted.clone());
            }
        }
        let (epoch, progress, revoking) = match must_revoke {
            true => (before.epoch + i32::from(was_revoking), Progress::Unrevoked, lost),
            false if assigned == *target => (self.assignment_epoch, Progress::Stable, Tasks::new()),
            false => (self.assignment_epoch, Progress::Unreleased, Tasks::new()),
        };
        let previous_epoch = if epoch == before.epoch { before.previous_epoch } else { before.epoch };
        let since = |task: &Task| if before.has_as(Role::Active, task) { before.active_since[task] } else { epoch };
        let active = assigned.union(&revoking).filter(|(role, _)| *role == Role::Active);
        let active_since = active.map(|(_, task)| (task.clone(), since(task))).collect();
        let holding = Holding { epoch, previous_epoch, progress, assigned, revoking, active_since };
        if holding != *before {
            self.hold(member_id, holding);
            self.store(Key::Holding(member_id));
        }
    }
}
