//! The StatefulSets of one cluster, such as its brokers and its controllers. Each has its own lock and state, as a host does.

use std::{collections::BTreeMap, time::Duration};

use kedge_metadata_state::BrokerId;
use kedge_plan::{
    rolling::Survey,
    state::{Entry, Nodes},
    world::{Action, Failure},
};

use super::StatefulSet;
use crate::{
    hosts::{Assignments, Hosts},
    protocol::{Check, Task, TaskOutput},
};

pub struct StatefulSets {
    /// In the order of their names. The first has the journal.
    sets: Vec<StatefulSet>,
    assignments: Assignments,
}

impl StatefulSets {
    pub fn new(sets: Vec<StatefulSet>) -> StatefulSets {
        StatefulSets { assignments: sets.iter().flat_map(|set| set.assignments.clone()).collect(), sets }
    }

    fn of_node(&mut self, id: BrokerId) -> &mut StatefulSet {
        self.sets.iter_mut().find(|set| set.assignments.contains_key(&id)).expect("every node has a pod")
    }

    fn collect<T>(
        &self,
        ids: &[BrokerId],
        work: impl Fn(&StatefulSet, &[BrokerId]) -> Result<BTreeMap<BrokerId, T>, Failure>,
    ) -> Result<BTreeMap<BrokerId, T>, Failure> {
        let mut all = BTreeMap::new();
        for set in &self.sets {
            let own: Vec<BrokerId> = ids.iter().copied().filter(|id| set.assignments.contains_key(id)).collect();
            all.extend(work(set, &own)?);
        }
        Ok(all)
    }

    fn messages(&self, work: fn(&StatefulSet) -> Result<Option<String>, Failure>) -> Result<Option<String>, Failure> {
        let messages: Vec<String> =
            self.sets.iter().filter_map(|set| work(set).transpose()).collect::<Result<_, _>>()?;
        Ok((!messages.is_empty()).then(|| messages.join("\n")))
    }
}

impl Hosts for StatefulSets {
    fn manual(&self) -> &'static str {
        "docs/run-kubernetes.md"
    }

    fn assignments(&self) -> &Assignments {
        &self.assignments
    }

    /// They are taken in order, so that one of two competing runs gets all. The others are watched, so that they expire together.
    fn try_lock(&mut self) -> Result<bool, Failure> {
        let mut has_all = true;
        for set in &mut self.sets {
            match has_all {
                true => has_all = set.store.try_lock()?,
                false => set.store.watch_lock()?,
            }
        }
        Ok(has_all)
    }

    fn inspect(&mut self, ids: &[BrokerId]) -> Result<Nodes, Failure> {
        self.collect(ids, |set, own| if own.is_empty() { Ok(Nodes::new()) } else { set.inspect(own) })
    }

    fn survey(&mut self) -> Result<Survey, Failure> {
        self.collect(&[], |set, _| set.survey_pods())
    }

    fn act(&mut self, id: BrokerId, action: Action) -> Result<(), Failure> {
        self.of_node(id).act(id, action)
    }

    fn journal(&mut self) -> Result<Vec<Entry>, Failure> {
        self.sets[0].store.read_with_journal().map(|(_, journal)| journal)
    }

    fn record(&mut self, entry: Entry) -> Result<(), Failure> {
        let store = &self.sets[0].store;
        let (mut stored, mut journal) = store.read_with_journal()?;
        journal.push(entry);
        stored.new_journal = Some(journal);
        store.write(&stored)
    }

    fn check(&mut self, ids: &[BrokerId], check: Check) -> Result<BTreeMap<BrokerId, TaskOutput>, Failure> {
        self.collect(ids, |set, own| match set.is_rolling() {
            true if check.is_going_back => set.check_way_back(own, check),
            true => set.check_rolling(own, check),
            false if check.is_going_back => set.check_return(own, check),
            false => set.check_forward(own, check),
        })
    }

    fn perform(&mut self, id: BrokerId, task: Task) -> Result<TaskOutput, Failure> {
        let set = self.of_node(id);
        set.perform_in(&set.snapshot(&[id])?, id, task)
    }

    fn check_ready(&mut self, id: BrokerId) -> Result<(), Failure> {
        self.of_node(id).check_ready(id)
    }

    fn dns_cache_time(&self) -> Duration {
        self.sets[0].workload.inventory.dns_cache_time
    }

    fn repair(&mut self) -> Result<Option<String>, Failure> {
        self.messages(StatefulSet::repair_template)
    }

    fn restore(&mut self) -> Result<Option<String>, Failure> {
        self.messages(StatefulSet::restore_update_strategy)
    }

    fn advice(&mut self) -> Result<Option<String>, Failure> {
        self.messages(StatefulSet::advice_after_operation)
    }
}
