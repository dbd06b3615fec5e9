//! Makes each node the active controller in turn, so that each one handles the workload's metadata changes.

use std::{
    thread::sleep,
    time::{Duration, Instant},
};

use kedge_real_parts::{JavaTool, LinkFault};

use super::{Checked, Run, not_recovered, poll};
use crate::{SOON, shares::all_topics};

/// An election can still go another way, for example if a session expires.
const ATTEMPTS: usize = 4;
/// Long enough for the workload to change the metadata.
const TIME_TO_FALL_BEHIND: Duration = Duration::from_millis(800);
/// Shorter than a ZooKeeper session, which the paused brokers are meant to keep.
const ZOOKEEPER_ELECTION_TIME: Duration = Duration::from_secs(2);
const QUORUM_ELECTION_TIME: Duration = Duration::from_secs(15);

impl Run<'_> {
    pub(super) fn rotate_controller(&mut self) -> Checked<()> {
        let is_on_zookeeper = self.state.is_on_zookeeper();
        let voters = self.nodes.commands.voters.iter().map(|(id, _)| *id);
        let candidates: Vec<i32> = if is_on_zookeeper { self.nodes.broker_ids() } else { voters.collect() };
        for &id in &candidates {
            let mut attempts = 0..ATTEMPTS;
            while !self.active_controllers.contains(&(is_on_zookeeper, id)) {
                attempts
                    .next()
                    .ok_or_else(|| not_recovered(format!("node {id} does not become the active controller")))?;
                self.say(&format!("  elect node {id}"));
                let rivals: Vec<i32> = candidates.iter().copied().filter(|other| *other != id).collect();
                if is_on_zookeeper { self.elect_broker(id, &rivals) } else { self.elect_voter(&rivals) }?;
                self.wait_for_recovery()?;
            }
        }
        Ok(())
    }

    /// Deletes `/controller` while the other brokers are paused.
    fn elect_broker(&mut self, id: i32, rivals: &[i32]) -> Checked<()> {
        let commands = &self.nodes.commands;
        let site = commands.site.clone();
        let shell =
            JavaTool::zookeeper_shell(&site, &commands.connect).on(&commands.host).args(["delete", "/controller"]);
        let mut shell = shell.command().unwrap();
        // A plain JVM does not read `KAFKA_OPTS`, which names the login for a secured ZooKeeper.
        shell.envs(site.variable("KAFKA_OPTS").map(|options| ("JAVA_TOOL_OPTIONS", options)));
        let address = self.nodes.server(id).config().bootstrap();
        rivals.iter().for_each(|rival| self.nodes.server(*rival).process().pause());
        let deleted = site.run("zookeeper-shell", shell, SOON).and_then(|output| output.success());
        let is_elected = || all_topics(&address).ok().filter(|it| it.controller_id == id).ok_or(());
        // The caller checks who has won.
        let _ = poll(Instant::now() + ZOOKEEPER_ELECTION_TIME, is_elected);
        rivals.iter().for_each(|rival| self.nodes.server(*rival).process().resume());
        deleted.map(drop).map_err(|error| not_recovered(error.to_string()))
    }

    /// Lets the follower among the rivals fall behind, and kills the leader. Only the remaining voter can then win.
    fn elect_voter(&mut self, rivals: &[i32]) -> Checked<()> {
        let leader_id = self.nodes.active_controller(self.state).map_err(not_recovered)?;
        self.nodes.network.break_links(leader_id, rivals, LinkFault::Drop);
        sleep(TIME_TO_FALL_BEHIND);
        self.nodes.server(leader_id).kill();
        self.summary.count_injected("kills");
        let has_successor = || self.nodes.active_controller(self.state).ok().filter(|id| *id != leader_id).ok_or(());
        let successor = poll(Instant::now() + QUORUM_ELECTION_TIME, has_successor);
        self.nodes.network.hosts.heal();
        self.nodes.server(leader_id).start();
        successor.map(drop).map_err(|()| not_recovered(format!("no voter has replaced the leader {leader_id}")))
    }
}
