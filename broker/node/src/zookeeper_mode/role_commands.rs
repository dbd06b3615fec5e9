//! How a ZooKeeper-mode broker carries out `kedge migrate prepare` and `kedge migrate dismiss`.

use std::sync::Arc;

use kedge_metadata_state::Authority;
use kedge_metadata_store::Member as _;
use kedge_migration::{
    codes,
    controller_role::{self, Addresses, OTHER_QUORUM, RoleChange, RoleCommand, RoleFacts},
    node_api::NodeReply,
    readiness::Problem,
};
use kedge_net::blocking::may_block;
use tracing::{error, info};

use super::{added_controller::has_metadata, node::NodeServices};
use crate::roles::controller::ControllerParts;

const MIGRATION_STARTED: &str = "a migration has been started";

fn text(error: impl std::fmt::Display) -> String {
    error.to_string()
}

impl NodeServices {
    /// The change runs in a task of its own, so that it is completed even if the client disconnects.
    pub(super) async fn change_role(self: Arc<Self>, command: RoleCommand) -> NodeReply {
        let code = match command.change {
            RoleChange::Add { .. } => codes::ROLE_NOT_ADDED,
            RoleChange::Remove { .. } => codes::ROLE_NOT_REMOVED,
        };
        let broker_id = self.config.node_id;
        match tokio::spawn(async move { self.carry_out(command).await }).await {
            Ok(Ok(facts)) => NodeReply::ControllerRole(facts),
            Ok(Err(why)) => NodeReply::refused(&Problem::new(code, [format!("broker {broker_id} ({why})")])),
            Err(error) => NodeReply::Unknown { text: error.to_string() },
        }
    }

    async fn carry_out(&self, command: RoleCommand) -> Result<RoleFacts, String> {
        if command.cluster_id != self.cluster_id {
            return Err(format!("it belongs to cluster {}, not {}", self.cluster_id, command.cluster_id));
        }
        let _change = self.controller.begin_change().await.ok_or("it is shutting down")?;
        let directory = &self.controller.directory;
        let mut facts = RoleFacts {
            is_voter: self.controller.is_voter(),
            has_metadata: self.controller.current().as_ref().is_some_and(has_metadata),
            knows_quorum: !self.files.voters_on_brokers().is_empty() || directory.has_files().map_err(text)?,
            directory: directory.log_path().display().to_string(),
            rack: self.config.broker_rack.clone(),
            security_protocol: None,
        };
        match command.change {
            RoleChange::Add { voters, .. } if facts.is_voter && voters != self.files.voters_on_brokers() => {
                return Err(OTHER_QUORUM.to_owned());
            }
            RoleChange::Add { .. } if facts.is_voter => {}
            RoleChange::Add { voters, may_form_quorum } => {
                facts.security_protocol = Some(self.check_addition(&voters).await?.to_owned());
                if command.execute {
                    self.add_role(voters, may_form_quorum).await?;
                }
            }
            RoleChange::Remove { .. } if !facts.knows_quorum => {}
            RoleChange::Remove { has_lost_majority } => {
                // Without a majority, it no longer matters what the log says.
                let controller = self.controller.current().filter(|_| !has_lost_majority);
                self.check_removal(controller.as_ref()).await?;
                if command.execute {
                    self.remove_role(controller).await?;
                }
            }
        }
        Ok(facts)
    }

    /// Reads `/controller` again, because the broker's cached view may be outdated.
    async fn check_zookeeper_mode(&self) -> Result<(), String> {
        if self.link.load().broker_epoch.authority != Authority::ZooKeeper {
            return Err("it takes its metadata from the quorum".to_owned());
        }
        let znode = self.member.controller().await.map_err(|error| format!("it cannot read ZooKeeper: {error}"))?;
        match znode.controller_id {
            None => Err("the cluster has no active controller".to_owned()),
            Some(_) if znode.kraft_controller_epoch >= 0 => Err("a KRaft quorum controls the cluster".to_owned()),
            Some(_) => Ok(()),
        }
    }

    /// Returns the security protocol of the controller listener.
    async fn check_addition(&self, voters: &Addresses) -> Result<&'static str, String> {
        self.check_zookeeper_mode().await?;
        self.check_voters_are_brokers(voters)?;
        // A new quorum has no record of the undo, and would connect to the ZooKeeper of the properties file.
        if self.config.zookeeper_connect != Some(self.address.get()) {
            let current = self.address.get();
            return Err(format!(
                "an undo has moved it to another ZooKeeper; set zookeeper.connect={current} and restart"
            ));
        }
        if self.controller.directory.was_used().map_err(text)? {
            return Err("it has the metadata log of an earlier quorum; run kedge migrate dismiss first".to_owned());
        }
        Ok(self.controller.check(voters).await.map_err(text)?.security_protocol.name())
    }

    /// After a crash, the broker either has the role and its directory, or at most an unused directory.
    async fn add_role(&self, voters: Addresses, may_form_quorum: bool) -> Result<(), String> {
        may_block(|| {
            self.controller.directory.format(may_form_quorum).map_err(text)?;
            let Err(error) = self.migration.store_voters(&self.logs, &voters, true) else { return Ok(()) };
            // The new directory would keep Apache Kafka from starting.
            self.controller.directory.remove().map_err(text)?;
            Err(text(error))
        })?;
        if let Err(problem) = self.controller.start_if_voter(&self.cluster_id).await {
            // Otherwise the same problem would keep the broker from starting next time.
            self.forget_quorum();
            return Err(problem.to_string());
        }
        self.migration.connect(voters);
        info!("this broker has taken the controller role, and is a voter of the quorum");
        Ok(())
    }

    async fn check_removal(&self, controller: Option<&ControllerParts>) -> Result<(), String> {
        self.check_zookeeper_mode().await?;
        let image = controller.map(|controller| controller.raft.metadata_log().image());
        match image.is_some_and(|image| controller_role::may_claim_controller_role(&image)) {
            true => Err(MIGRATION_STARTED.to_owned()),
            false => Ok(()),
        }
    }

    /// Checks again after the voter has stopped. The quorum claims ZooKeeper only after a majority has stored the start of the
    /// migration, and each of those voters then refuses. So a quorum that claims ZooKeeper keeps its majority.
    async fn remove_role(&self, controller: Option<ControllerParts>) -> Result<(), String> {
        self.controller.stop().await;
        let directory = &self.controller.directory;
        let checked = self.check_removal(controller.as_ref()).await.and_then(|()| match self.controller.is_voter() {
            true => may_block(|| directory.reclaim()).map_err(text),
            false => Ok(()),
        });
        if let Err(why) = checked {
            if let Err(problem) = self.controller.start_if_voter(&self.cluster_id).await {
                error!(%problem, "cannot start this broker's controller again; restart the broker");
            }
            return Err(why);
        }
        self.forget_quorum();
        may_block(|| directory.remove()).map_err(text)?;
        info!("this broker has left the quorum that ran on the brokers");
        Ok(())
    }

    /// A quorum of separate controllers is not forgotten: the broker may only have files that an earlier role left.
    fn forget_quorum(&self) {
        if !self.files.voters_on_brokers().is_empty() {
            may_block(|| self.migration.forget_voters());
        }
    }
}
