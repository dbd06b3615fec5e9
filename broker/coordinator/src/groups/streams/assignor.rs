//! The assignor `sticky`. It spreads tasks evenly over the members, and leaves each where its state is if that keeps them even.
//!
//! The numbers of active tasks differ by at most one. A standby task goes to a process that has no other copy of the task, and is left out
//! if there is none.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use super::{
    StreamsMember, StreamsSettings,
    tasks::{Role, Task, Tasks},
};

/// Kafka's name for it.
pub(super) const NAME: &str = "sticky";

/// Why a member should have a task. The best reason comes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Claim {
    RunsIt,
    WaitsForIt,
    /// With the offset that its state has reached.
    KeepsCopy(Reverse<i64>),
    HasStateOnDisk(Reverse<i64>),
    WaitsForCopy,
}

/// The assignment so far. Members are numbered.
struct Draft<'a> {
    targets: Vec<Tasks>,
    /// For each member, its process and its position among that process's members.
    places: Vec<(&'a str, usize)>,
    /// (tasks, position, member). Among members with equal loads, this order alternates between the processes.
    by_load: BTreeSet<(usize, usize, usize)>,
    copies: BTreeSet<(&'a Task, &'a str)>,
}

impl<'a> Draft<'a> {
    fn new(members: &[&'a StreamsMember]) -> Draft<'a> {
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        let places = Vec::from_iter(members.iter().map(|member| {
            let process = member.metadata.process_id.as_str();
            (process, *counts.entry(process).and_modify(|count| *count += 1).or_default())
        }));
        let by_load = places.iter().enumerate().map(|(member, (_, position))| (0, *position, member)).collect();
        Draft { targets: vec![Tasks::new(); members.len()], places, by_load, copies: BTreeSet::new() }
    }

    fn can_take(&self, member: usize, task: &Task) -> bool {
        !self.copies.contains(&(task, self.places[member].0))
    }

    fn give(&mut self, member: usize, role: Role, task: &'a Task) {
        let (load, (process, position)) = (self.targets[member].len(), self.places[member]);
        self.by_load.remove(&(load, position, member));
        self.by_load.insert((load + 1, position, member));
        self.targets[member].insert((role, task.clone()));
        self.copies.insert((task, process));
    }

    /// Assigns one copy in `role` for each element of `tasks`, which are in order.
    fn spread(&mut self, role: Role, mut tasks: Vec<&'a Task>, claims: &BTreeMap<&Task, Vec<(Claim, usize)>>) {
        let total = tasks.len() + self.copies.len();
        let (share, extra) = (total / self.targets.len(), total % self.targets.len());
        let mut spare = extra.saturating_sub(self.targets.iter().filter(|tasks| tasks.len() > share).count());
        // A member with too many keeps the same partitions of every subtopology, and so a part of each.
        tasks.sort_by_key(|(id, number)| (*number, id));
        for weakest in [Claim::WaitsForIt, Claim::WaitsForCopy] {
            tasks.retain(|task| {
                let has_room = |member: usize| self.targets[member].len() < share + usize::from(spare > 0);
                let claimants = claims.get(task).into_iter().flatten().filter(|(claim, _)| *claim <= weakest);
                let found = claimants.map(|(_, member)| *member).find(|it| has_room(*it) && self.can_take(*it, task));
                if let Some(member) = found {
                    spare -= usize::from(self.targets[member].len() == share);
                    self.give(member, role, task);
                }
                found.is_none()
            });
        }
        tasks.sort();
        for task in tasks {
            if let Some(member) = self.by_load.iter().map(|(.., member)| *member).find(|it| self.can_take(*it, task)) {
                self.give(member, role, task);
            }
        }
    }
}

fn claims<'a>(members: &[&'a StreamsMember]) -> BTreeMap<&'a Task, Vec<(Claim, usize)>> {
    let mut claims: BTreeMap<&Task, Vec<(Claim, usize)>> = BTreeMap::new();
    for (index, member) in members.iter().enumerate() {
        let offset = |task: &Task| Reverse(member.task_offsets.get(task).copied().unwrap_or(0));
        let held = member.holding.assigned.iter().map(|(role, task)| match role {
            Role::Active => (task, Claim::RunsIt),
            _ => (task, Claim::KeepsCopy(offset(task))),
        });
        let awaited = member.target.difference(&member.holding.assigned).map(|(role, task)| match role {
            Role::Active => (task, Claim::WaitsForIt),
            _ => (task, Claim::WaitsForCopy),
        });
        let stored = member.task_offsets.keys().map(|task| (task, Claim::HasStateOnDisk(offset(task))));
        held.chain(awaited)
            .chain(stored)
            .for_each(|(task, claim)| claims.entry(task).or_default().push((claim, index)));
    }
    claims.values_mut().for_each(|of_task| of_task.sort());
    claims
}

/// The target of each member. `tasks` are in order, each with whether it has state.
pub(super) fn assign(tasks: &[(Task, bool)], members: &[&StreamsMember], settings: &StreamsSettings) -> Vec<Tasks> {
    if members.is_empty() {
        return Vec::new();
    }
    let (mut draft, claims) = (Draft::new(members), claims(members));
    draft.spread(Role::Active, tasks.iter().map(|(task, _)| task).collect(), &claims);
    let processes_count = draft.places.iter().filter(|(_, position)| *position == 0).count();
    let copies_count = settings.num_standby_replicas.min(processes_count - 1);
    let with_state = tasks.iter().filter(|(_, has_state)| *has_state);
    draft.spread(Role::Standby, with_state.flat_map(|(task, _)| vec![task; copies_count]).collect(), &claims);
    draft.targets
}
