//! Real Kedge voters and models of Apache Kafka under an operator who gives commands in any order, with kills, crash points, partitions
//! and lost responses. [`super::mixed::History`] checks leaders, votes and committed batches as they happen.
//!
//! `KEDGE_HANDOVER_SEEDS=100..200` runs other seeds.

use std::time::Duration;

use kedge_metadata_state::split_mix::Random;
use kedge_metadata_store::voter_change::VoterChange;
use kedge_raft::{RaftNode, crash_points::HANDOVER_NAMES};
use tokio::time::{sleep, timeout};

use super::mixed::{Mixed, identity, is_passive};
use crate::support::simulation::{Counts, replays, simulate};

const STEPS: usize = 120;

struct Run {
    mixed: Mixed,
    random: Random,
    /// A `take` that was planned, and may reach a voter much later.
    generation: Option<i32>,
    /// How often each command succeeded.
    counts: Counts,
}

impl Run {
    fn below(&mut self, bound: usize) -> usize {
        self.random.below(bound)
    }

    fn count(&mut self, what: &'static str, has_succeeded: bool) {
        *self.counts.entry(what).or_default() += usize::from(has_succeeded);
    }

    async fn step(&mut self) {
        let ids = self.mixed.cluster.voter_ids.clone();
        let index = self.below(ids.len());
        let (id, network) = (ids[index], self.mixed.cluster.network.clone());
        match (self.below(25), self.mixed.kedge(id)) {
            (0..=2, Some(node)) => self.count("release", node.release().await.is_ok()),
            (3..=7, Some(node)) if is_passive(&node) || self.below(8) == 0 => {
                let has_started = self.mixed.replace_with_apache(id).await.is_ok();
                self.count("apache", has_started);
                if !has_started {
                    self.mixed.replace_with_kedge(id).await;
                }
            }
            (8..=11, _) => {
                let wait = Duration::from_millis([5, 20, 2_000, 2_000][self.below(4)]);
                self.count("seal", matches!(timeout(wait, self.mixed.hand_over()).await, Ok(Ok(_))));
            }
            (12, _) => drop(self.mixed.replace_with_kedge(id).await),
            (13 | 14, _) => self.take(&ids).await,
            (15, Some(node)) => {
                if let Some(generation) = self.generation {
                    let _ = node.take(generation).await;
                }
            }
            (16, _) => self.mixed.kill(id).await,
            (17, _) => network.isolate(id),
            (18, _) => network.block_listener(id),
            (19, Some(node)) if node.stopped().is_none() => {
                let name = HANDOVER_NAMES[self.below(HANDOVER_NAMES.len())];
                self.mixed.cluster.crash_points[&id].arm(name, 0);
            }
            (20..=21, _) => self.repair(&ids).await,
            (22, _) => self.fail_over(&ids).await,
            (23, _) => self.lose_apache_kafka(&ids).await,
            _ => network.disturb(self.below(30) as u64, self.below(5) as u64),
        }
    }

    /// Asks every node that believes that it leads to remove a voter, or to add it again. Kedge may be left with half a change.
    async fn change_voters(&mut self) {
        let id = 1 + self.below(self.mixed.cluster.voter_ids.len()) as i32;
        let is_changed = self.mixed.apache.values().any(|voter| voter.toggle_voter(id));
        self.count("change by Apache Kafka", is_changed);
        for leader in self.mixed.cluster.running().into_iter().filter(|node| node.established_epoch().is_some()) {
            let before = leader.dynamic_voters().unwrap();
            let change = match before.get(id) {
                Some(_) if before.iter().len() <= 3 => continue,
                Some(voter) => VoterChange::Remove { id, directory_id: voter.directory_id },
                None => VoterChange::Add(identity(id)),
            };
            let _ = leader.change_voters(change, Duration::from_millis([5, 500][self.below(2)])).await;
            self.count("change by Kedge", leader.dynamic_voters() != Some(before));
        }
    }

    /// Plans a take with the voters that are ready, and sends it to most of them.
    async fn take(&mut self, ids: &[i32]) {
        let is_ready = |id: &i32| self.mixed.kedge(*id).is_some_and(|node| node.status().is_ready_for_take());
        let ready: Vec<i32> = ids.iter().copied().filter(is_ready).collect();
        let Some(generation) = self.mixed.plan_take(&ready) else { return };
        self.generation = Some(generation);
        for id in ready {
            if self.below(6) > 0 {
                self.count("take", self.mixed.cluster.node(id).take(generation).await.is_ok());
            }
        }
    }

    /// Kills an Apache Kafka leader. A leader must be elected if a majority still uses Kafka's protocol, and one of them runs Apache Kafka.
    async fn fail_over(&mut self, ids: &[i32]) {
        let Some(leader_id) = self.mixed.apache.iter().find(|(_, voter)| voter.leads()).map(|(id, _)| *id) else {
            return self.repair(ids).await;
        };
        self.mixed.kill(leader_id).await;
        self.repair_links_and_crash_points(ids);
        let can_vote = |node: &RaftNode| is_passive(node) && !node.status().is_newcomer && node.stopped().is_none();
        let passive_count = self.mixed.cluster.running().into_iter().filter(can_vote).count();
        let apache_count = self.mixed.apache.len();
        if self.mixed.are_all_voters() && apache_count > 0 && apache_count + passive_count > ids.len() / 2 {
            self.mixed.write(1).await;
            self.count("failover", true);
        }
    }

    /// Kills every Apache Kafka voter. If the others are passive and a majority, they must take the quorum back.
    async fn lose_apache_kafka(&mut self, ids: &[i32]) {
        let running = self.mixed.cluster.running();
        let passive: Vec<i32> = running.iter().map(RaftNode::node_id).collect();
        let is_running_passive = |node: &RaftNode| is_passive(node) && node.stopped().is_none();
        if !running.iter().all(is_running_passive)
            || !self.mixed.are_all_voters()
            || self.mixed.plan_take(&passive).is_none()
        {
            return self.repair(ids).await;
        }
        self.repair_links_and_crash_points(ids);
        for id in ids.iter().filter(|id| !passive.contains(id)) {
            self.mixed.kill(*id).await;
        }
        self.mixed.write(1).await;
        self.count("take back", true);
    }

    fn repair_links_and_crash_points(&self, ids: &[i32]) {
        self.mixed.cluster.network.heal();
        let crash_points = ids.iter().map(|id| &self.mixed.cluster.crash_points[id]);
        crash_points.filter(|points| !points.crashed()).for_each(|points| points.reset());
    }

    async fn repair(&mut self, ids: &[i32]) {
        self.mixed.cluster.network.heal();
        for id in ids {
            let runs =
                self.mixed.apache.contains_key(id) || self.mixed.kedge(*id).is_some_and(|it| it.stopped().is_none());
            if !runs {
                self.count("crash point", self.mixed.cluster.crash_points[id].crashed());
                self.mixed.replace_with_kedge(*id).await;
            }
        }
    }
}

async fn run(seed: u64) -> Counts {
    run_on(Mixed::start(if seed.is_multiple_of(3) { 5 } else { 3 }).await, seed, false).await
}

/// Three voters never change, and so get the same checks as static ones.
async fn run_dynamic(seed: u64) -> Counts {
    run_on(Mixed::start_dynamic(3 + (seed % 3) as i32).await, seed, true).await
}

async fn run_on(mixed: Mixed, seed: u64, changes_voters: bool) -> Counts {
    let mut run = Run { mixed, random: Random::new(seed), generation: None, counts: Counts::new() };
    for _ in 0..STEPS {
        if changes_voters && run.below(5) == 0 {
            run.change_voters().await;
        }
        run.step().await;
        sleep(Duration::from_millis([0, 10, 300, 1_500][run.below(4)])).await;
        let is_acknowledged = run.mixed.try_write().await;
        run.count("write", is_acknowledged);
    }
    run.mixed.return_to_kedge_and_check().await;
    run.counts
}

#[test]
fn no_order_of_commands_and_faults_loses_an_acknowledged_change() {
    simulate("KEDGE_HANDOVER_SEEDS", 4, &["release", "apache", "seal", "take", "take back", "failover", "write"], run);
}

#[test]
fn the_same_holds_while_both_programs_change_the_voters() {
    simulate(
        "KEDGE_HANDOVER_SEEDS",
        // Few seeds let Apache Kafka lead long enough to change the voters.
        24,
        &["seal", "take", "change by Apache Kafka", "change by Kedge", "write"],
        run_dynamic,
    );
}

#[test]
fn the_same_seed_is_the_same_run() {
    replays("KEDGE_HANDOVER_SEEDS", run);
}
