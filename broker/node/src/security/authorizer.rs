//! The authorizers of a node. The broker's uses the ACLs that the broker publishes, and the controller's those of [`ControllerSecurity`].

mod controller_security;

use std::{future::Future, sync::Arc, time::Duration};

use kedge_authorizer::Policy;
use kedge_cluster::authorizer::AclAuthorizer;
use kedge_config::{ConfigError, KafkaConfig};
use kedge_metadata_state::Image;
use kedge_metadata_store::membership::is_log_authoritative;
use kedge_migration::{
    codes,
    node_api::{NodeReply, NodeRequest},
    readiness::Problem,
};
use kedge_net::{
    context::{AllowAll, Authorizer, Operation, RequestContext, Resource},
    dispatch::ApiTable,
    node_api,
};
use tokio::task::JoinHandle;

pub(crate) use self::controller_security::ControllerSecurity;

/// The longest wait between two checks of the metadata log. Every commit ends the wait, but learning of a leader does not always.
const IDLE: Duration = Duration::from_secs(1);

/// One role's authorizer, if `authorizer.class.name` names one.
#[derive(Clone, Debug)]
pub(crate) struct RoleAuthorizer(pub(crate) Option<Arc<AclAuthorizer>>);

impl RoleAuthorizer {
    pub(crate) fn new(config: &KafkaConfig) -> Result<RoleAuthorizer, ConfigError> {
        if config.authorizer_class_name.is_empty() {
            return Ok(RoleAuthorizer(None));
        }
        let policy = Policy::new(&config.super_users, config.allow_everyone_if_no_acl_found);
        let policy = policy.map_err(|problem| ConfigError::new("super.users", problem))?;
        Ok(RoleAuthorizer(Some(Arc::new(AclAuthorizer::new(policy)))))
    }

    /// The authorizer for a listener. It allows everything if none is configured.
    pub(crate) fn decider(&self) -> Arc<dyn Authorizer> {
        match &self.0 {
            Some(authorizer) => authorizer.clone(),
            None => Arc::new(AllowAll),
        }
    }

    /// Loads the initial ACLs from `image`, and marks the authorizer as ready.
    pub(crate) fn begin_with(&self, image: &Image) {
        if let Some(authorizer) = &self.0 {
            authorizer.update(image);
            authorizer.loaded();
        }
    }

    /// Keeps the ACLs up to date for the life of the node. With `may_migrate`, they are in ZooKeeper until the metadata log is
    /// authoritative.
    pub(crate) fn follow(&self, security: Arc<ControllerSecurity>, may_migrate: bool) -> Option<JoinHandle<()>> {
        let authorizer = self.0.clone()?;
        Some(tokio::spawn(async move {
            loop {
                let seen = security.log.high_watermark();
                if let Some(image) = security.image() {
                    let is_authoritative = is_log_authoritative(image.features.zk_migration_state);
                    // Load the ACLs first, so that `allow.everyone.if.no.acl.found` never applies to ACLs that are merely not loaded yet.
                    authorizer.update(&image);
                    authorizer.set_acls_elsewhere(
                        (may_migrate && !is_authoritative) || controller_security::is_rolled_back(&image),
                    );
                    authorizer.loaded();
                }
                security.log.wait_for_growth(seen, IDLE).await;
            }
        }))
    }
}

/// Serves the node API on a listener. Each request needs one of its permissions on the cluster.
pub(crate) fn serve_node_api<F, Fut>(table: &mut ApiTable, answer: F)
where
    F: Fn(NodeRequest, &RequestContext) -> Fut + Send + Sync + 'static,
    Fut: Future<Output = NodeReply> + Send + 'static,
{
    node_api::serve(table, move |context: RequestContext, request: NodeRequest| {
        let permissions = request.permissions();
        // Password digests are returned only to principals that may compare the settings of nodes.
        let may_compare = [Operation::ClusterAction, Operation::Alter];
        let may_compare = may_compare.iter().any(|permission| context.would_authorize(*permission, Resource::Cluster));
        // One permission is enough. Only the last is checked with `authorize`, so that at most one denial is logged.
        let is_allowed = permissions.split_last().is_some_and(|(last, others)| {
            others.iter().any(|permission| context.would_authorize(*permission, Resource::Cluster))
                || context.authorize(*last, Resource::Cluster)
        });
        let answer = match is_allowed {
            true => Ok(answer(request, &context)),
            false => Err(Problem::new(
                codes::NOT_AUTHORIZED,
                [format!("{} needs one of the permissions {permissions:?} on the cluster", context.principal)],
            )),
        };
        async move {
            match answer {
                Ok(answer) => match answer.await {
                    NodeReply::Described(mut node) if !may_compare => {
                        node.files.secrets.clear();
                        node.files.users.clear();
                        NodeReply::Described(node)
                    }
                    reply => reply,
                },
                Err(problem) => NodeReply::refused(&problem),
            }
        }
    });
}
