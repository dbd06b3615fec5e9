//! Five controllers under an operator who adds and removes voters at any time, with kills, lost disks, partitions and lost responses.
//!
//! `KEDGE_VOTERS_SEEDS=100..200` runs other seeds.

use std::time::Duration;

use kedge_metadata_state::{split_mix::Random, voters::Voter};
use kedge_metadata_store::voter_change::VoterChange;
use tokio::{task::JoinSet, time::sleep};

use super::quorum::{CHANGE_TIMEOUT, NODE_IDS, Quorum};
use crate::support::{
    eventually,
    simulation::{Counts, replays, simulate},
};

const STEPS: usize = 100;

struct Run {
    quorum: Quorum,
    random: Random,
    /// Commands run while the faults go on. Each ends with its name if it has succeeded.
    commands: JoinSet<Option<&'static str>>,
    counts: Counts,
}

impl Run {
    fn below(&mut self, bound: usize) -> usize {
        self.random.below(bound)
    }

    fn count(&mut self, what: Option<&'static str>) {
        what.into_iter().for_each(|what| *self.counts.entry(what).or_default() += 1);
    }

    fn command(&mut self, what: &'static str, change: VoterChange) {
        let Some((leader, _)) = self.quorum.active() else { return };
        self.commands.spawn(async move { leader.change_voters(change, CHANGE_TIMEOUT).await.ok().map(|()| what) });
    }

    fn removal(&self, id: i32) -> VoterChange {
        VoterChange::Remove { id, directory_id: self.quorum.identities[&id].directory_id }
    }

    async fn step(&mut self) {
        let id = NODE_IDS[self.below(NODE_IDS.len())];
        let leader_id = self.quorum.active().map(|(leader, _)| leader.node_id());
        let network = self.quorum.network.clone();
        match (self.below(24), leader_id) {
            (0..=6, _) => self.command("add", VoterChange::Add(self.quorum.identities[&id].clone())),
            (7..=9, _) => self.command("remove", self.removal(id)),
            (10, Some(leader_id)) => self.command("remove the leader", self.removal(leader_id)),
            (11 | 12, Some(leader_id)) => self.quorum.kill(leader_id).await,
            (13, _) => self.quorum.kill(id).await,
            (14, _) => network.isolate(leader_id.unwrap_or(id)),
            (15, _) => network.isolate(id),
            (16, _) => network.block_listener(id),
            (17, Some(leader_id)) => {
                let is_purged = self.quorum.compact(leader_id).await;
                self.count(is_purged.then_some("purge"));
            }
            (18, _) => network.disturb(self.below(30) as u64, self.below(5) as u64),
            (19, _) => self.replace_disk(id).await,
            _ => self.repair().await,
        }
    }

    async fn repair(&mut self) {
        self.quorum.network.heal();
        for id in NODE_IDS {
            if self.quorum.node(id).is_none() {
                self.quorum.start(id).await;
            }
        }
    }

    async fn settle(&mut self) {
        self.repair().await;
        self.quorum.network.disturb(5, 0);
        while let Some(ended) = self.commands.join_next().await {
            self.count(ended.unwrap());
        }
        self.quorum.check().await;
    }

    /// A lost disk is a fault that never ends, so it happens only while the quorum can afford it, and its voter is removed next.
    async fn replace_disk(&mut self, id: i32) {
        self.settle().await;
        let voters = self.quorum.voters().await;
        if voters.get(id).is_some() && voters.iter().len() < 3 {
            return;
        }
        let Voter { directory_id, .. } = self.quorum.identities[&id];
        self.quorum.kill(id).await;
        self.quorum.replace_disk(id);
        // With an old list of one voter, an empty directory would begin a new static quorum, as docs/controllers.md warns.
        self.quorum.statically_configured.remove(&id);
        self.quorum.start(id).await;
        eventually("the old directory is no voter", async || {
            let _ = self
                .quorum
                .leader()
                .await
                .change_voters(VoterChange::Remove { id, directory_id }, CHANGE_TIMEOUT)
                .await;
            self.quorum.voters().await.get(id).is_none().then_some(())
        })
        .await;
        self.count(Some("lost disk"));
    }
}

async fn run(seed: u64) -> Counts {
    let first_ids = &NODE_IDS[..=(seed % 3) as usize];
    let quorum = match seed % 2 {
        0 => Quorum::formatted(first_ids).await,
        _ => Quorum::of_static_voters(first_ids).await,
    };
    eventually("the quorum is dynamic", async || quorum.upgrade().await.ok()).await;
    let mut run = Run { quorum, random: Random::new(seed), commands: JoinSet::new(), counts: Counts::new() };
    run.settle().await;
    for _ in 0..STEPS {
        run.step().await;
        sleep(Duration::from_millis([0, 5, 30, 300, 1_500][run.below(5)])).await;
        if run.below(2) == 0 {
            let is_acknowledged = run.quorum.try_write().await;
            run.count(is_acknowledged.then_some("write"));
        }
    }
    run.settle().await;
    run.counts
}

#[test]
fn no_order_of_voter_changes_and_faults_loses_an_acknowledged_change() {
    simulate("KEDGE_VOTERS_SEEDS", 4, &["add", "remove", "remove the leader", "lost disk", "purge", "write"], run);
}

#[test]
fn the_same_seed_is_the_same_run() {
    replays("KEDGE_VOTERS_SEEDS", run);
}
