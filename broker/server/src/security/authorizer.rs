//! The authorizers of a node: the broker's follows what the broker publishes, the controller's [`ControllerSecurity`].

mod controller_security;

use std::{future::Future, sync::Arc, time::Duration};

use kedge_authorizer::Policy;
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
use crate::authorizer::AclAuthorizer;

/// How long the follower of the committed log sleeps at most: every commit wakes it, but not always a leader that it hears of.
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

    /// Who decides on a listener.
    pub(crate) fn decider(&self) -> Arc<dyn Authorizer> {
        match &self.0 {
            Some(authorizer) => authorizer.clone(),
            None => Arc::new(AllowAll),
        }
    }

    /// Starts from an image that has the cluster's ACLs.
    pub(crate) fn begin_with(&self, image: &Image) {
        if let Some(authorizer) = &self.0 {
            authorizer.update(&image.security);
            authorizer.loaded();
        }
    }

    /// Follows the ACLs in force for the life of the node. `may_migrate`: until the quorum rules, the cluster's ACLs are in ZooKeeper.
    pub(crate) fn follow(&self, security: Arc<ControllerSecurity>, may_migrate: bool) -> Option<JoinHandle<()>> {
        let authorizer = self.0.clone()?;
        Some(tokio::spawn(async move {
            loop {
                let seen = security.log.high_watermark();
                if let Some(image) = security.image() {
                    let is_ruling = is_log_authoritative(image.features.zk_migration_state);
                    // First the ACLs: that there is none must not count before they are known.
                    authorizer.update(&image.security);
                    authorizer
                        .set_acls_elsewhere((may_migrate && !is_ruling) || controller_security::is_rolled_back(&image));
                    authorizer.loaded();
                }
                security.log.wait_for_growth(seen, IDLE).await;
            }
        }))
    }
}

/// Answers Kedge's own API on a listener, to whoever has the right that a request needs.
pub(crate) fn serve_node_api<F, Fut>(table: &mut ApiTable, answer: F)
where
    F: Fn(NodeRequest, &RequestContext) -> Fut + Send + Sync + 'static,
    Fut: Future<Output = NodeReply> + Send + 'static,
{
    node_api::serve(table, move |context: RequestContext, request: NodeRequest| {
        let rights = request.rights();
        // Digests of passwords are for those who compare nodes.
        let may_compare = [Operation::ClusterAction, Operation::Alter];
        let may_compare = may_compare.iter().any(|right| context.would_authorize(*right, Resource::Cluster));
        // One is enough: only the last is missed aloud.
        let is_allowed = rights.split_last().is_some_and(|(last, others)| {
            others.iter().any(|right| context.would_authorize(*right, Resource::Cluster))
                || context.authorize(*last, Resource::Cluster)
        });
        let answer = match is_allowed {
            true => Ok(answer(request, &context)),
            false => Err(Problem::new(
                codes::NOT_AUTHORIZED,
                [format!("{} needs one of the permissions {rights:?} on the cluster", context.principal)],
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
