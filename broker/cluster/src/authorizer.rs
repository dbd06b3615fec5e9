//! The authorizer of a node: the rules of `kedge_authorizer` on the ACLs that the node knows, and the audit log.
//!
//! Its lines are those of Kafka's `StandardAuthorizer`, under Kafka's logger: what was denied at INFO, what was allowed
//! at DEBUG, and what the client has not asked for by name at TRACE.

use std::sync::atomic::{AtomicBool, Ordering};

use kedge_authorizer::{Acls, Decision, Policy, Requester, Rule, host_text};
use kedge_metadata_state::{
    Image,
    acl::{Operation, PatternType, Permission, ResourceType},
};
use kedge_net::context::{Authorizer, Principal, RequestContext, Resource};
use parking_lot::RwLock;
use tokio::sync::watch;
use tracing::{debug, info, trace};

/// Kafka's logger of decisions; its log4j writes it to `kafka-authorizer.log`.
macro_rules! audit {
    ($level:ident, $($line:tt)*) => { $level!(target: "kafka.authorizer.logger", $($line)*) };
}

/// Decides by ACLs and `super.users`.
#[derive(Debug)]
pub struct AclAuthorizer {
    policy: Policy,
    policy_without_acls: Policy,
    /// The cluster's ACLs are kept where this node does not read them.
    are_acls_elsewhere: AtomicBool,
    acls: RwLock<Acls>,
    is_loaded: watch::Sender<bool>,
}

impl AclAuthorizer {
    /// One that knows no ACL yet, and super users alone.
    pub fn new(policy: Policy) -> AclAuthorizer {
        AclAuthorizer {
            policy_without_acls: policy.without_acls(),
            policy,
            are_acls_elsewhere: AtomicBool::new(false),
            acls: RwLock::default(),
            is_loaded: watch::Sender::new(false),
        }
    }

    /// While they are, `allow.everyone.if.no.acl.found` allows nothing.
    pub fn set_acls_elsewhere(&self, are_elsewhere: bool) {
        self.are_acls_elsewhere.store(are_elsewhere, Ordering::Release);
    }

    fn policy(&self) -> &Policy {
        match self.are_acls_elsewhere.load(Ordering::Acquire) {
            true => &self.policy_without_acls,
            false => &self.policy,
        }
    }

    /// Follows the ACLs of an image. Costs what has changed.
    pub fn update(&self, image: &Image) {
        let acls = &image.security.acls;
        let matches_ranges = image.features.metadata_version_or_default().is_cidr_acl_supported();
        // Cheap: the index is made of persistent maps. No request waits for the change.
        let mut next = self.acls.read().clone();
        if next.by_id().ptr_eq(acls) && next.matches_ranges == matches_ranges {
            return;
        }
        next.matches_ranges = matches_ranges;
        next.update(acls);
        *self.acls.write() = next;
    }

    /// The ACLs are complete: from now on everybody's requests are decided.
    pub fn loaded(&self) {
        if !self.is_loaded.send_replace(true) {
            let count = self.acls.read().by_id().len();
            info!("[StandardAuthorizer] Completed initial ACL load process, {count} acl(s).");
        }
    }

    fn decide(&self, context: &RequestContext, operation: Operation, resource: Resource<'_>, is_asked: bool) -> bool {
        let acls = self.acls.read();
        let asker = asker(context);
        let decision = acls.decide(self.policy(), asker, operation, resource.resource_type(), resource.name());
        let line = Line { context, operation, resource, decision };
        match decision.is_allowed {
            true if is_asked => audit!(debug, "{line}"),
            false if is_asked => audit!(info, "{line}"),
            _ => audit!(trace, "{line}"),
        }
        decision.is_allowed
    }
}

fn asker(context: &RequestContext) -> Requester<'_> {
    let Principal { principal_type, name, .. } = &context.principal;
    Requester { principal_type, name, address: context.client_address }
}

impl Authorizer for AclAuthorizer {
    fn authorize(&self, context: &RequestContext, operation: Operation, resource: Resource<'_>) -> bool {
        self.decide(context, operation, resource, true)
    }

    fn would_authorize(&self, context: &RequestContext, operation: Operation, resource: Resource<'_>) -> bool {
        self.decide(context, operation, resource, false)
    }

    fn authorize_on_any_topic(&self, context: &RequestContext, operation: Operation) -> bool {
        let acls = self.acls.read();
        acls.decide_for_any(self.policy(), asker(context), operation, ResourceType::Topic)
    }

    fn not_ready(&self, principal: &Principal) -> Option<watch::Receiver<bool>> {
        let is_waiting =
            !*self.is_loaded.borrow() && !self.policy.is_super_user(&principal.principal_type, &principal.name);
        is_waiting.then(|| self.is_loaded.subscribe())
    }
}

/// A line of the audit log.
struct Line<'a> {
    context: &'a RequestContext,
    operation: Operation,
    resource: Resource<'a>,
    decision: Decision<'a>,
}

impl std::fmt::Display for Line<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Line { context, operation, resource, decision } = self;
        write!(
            f,
            "Principal = {} is {} operation = {} from host = {} on resource = {}:LITERAL:{} for request = {} with resourceRefCount = 1 \
             based on rule ",
            context.principal,
            if decision.is_allowed { "Allowed" } else { "Denied" },
            operation.constant_name(),
            host_text(context.client_address),
            resource.resource_type().name(),
            resource.name(),
            context.api_key.name(),
        )?;
        match decision.rule {
            Rule::SuperUser => f.write_str("SuperUser"),
            Rule::Default if decision.is_allowed => f.write_str("DefaultAllow"),
            Rule::Default => f.write_str("DefaultDeny"),
            Rule::Acl(acl) => write!(
                f,
                "MatchingAcl(acl=StandardAcl(resourceType={}, resourceName={}, patternType={}, principal={}, host={}, operation={}, \
                 permissionType={}))",
                ResourceType::from_code(acl.resource_type).map_or_else(unknown, ResourceType::constant_name),
                acl.resource_name,
                PatternType::from_code(acl.pattern_type).map_or_else(unknown, PatternType::constant_name),
                acl.principal,
                acl.host,
                Operation::from_code(acl.operation).map_or_else(unknown, Operation::constant_name),
                Permission::from_code(acl.permission_type).map_or_else(unknown, Permission::constant_name),
            ),
        }
    }
}

fn unknown() -> String {
    "UNKNOWN".to_owned()
}

#[cfg(test)]
mod tests {
    use std::{sync::Arc, time::Duration};

    use bytes::Bytes;
    use kedge_metadata_state::{Uuid, records::AccessControlEntryRecord};
    use kedge_net::{
        dispatch::{ApiTable, Handled},
        lines_for_test::LinesForTest,
    };
    use kedge_protocol::{ApiKey, wire::Decoder};
    use tokio::time::{sleep, timeout};

    use super::*;

    fn authorizer(permission: Permission) -> Arc<AclAuthorizer> {
        let authorizer = AclAuthorizer::new(Policy::new("User:root", false).unwrap());
        let acl = AccessControlEntryRecord {
            id: Uuid::from_bytes([1; 16]),
            resource_type: ResourceType::Topic.code(),
            resource_name: "ord".to_owned(),
            pattern_type: PatternType::Prefixed.code(),
            principal: "User:alice".to_owned(),
            host: "*".to_owned(),
            operation: Operation::Write.code(),
            permission_type: permission.code(),
        };
        let mut image = Image::empty(kedge_metadata_state::Dialect::ZOOKEEPER);
        image.security.acls.insert(acl.id, acl);
        authorizer.update(&image);
        Arc::new(authorizer)
    }

    fn context(name: &str, authorizer: &Arc<AclAuthorizer>) -> RequestContext {
        let principal = Principal { name: name.into(), ..Principal::anonymous() };
        RequestContext { principal, authorizer: authorizer.clone(), ..RequestContext::for_test(ApiKey::PRODUCE, 9) }
    }

    #[test]
    fn the_audit_log_has_kafkas_lines() {
        let lines = LinesForTest::default();
        let _captured = lines.capture();
        let orders = Resource::Topic("orders");
        assert!(context("alice", &authorizer(Permission::Allow)).authorize(Operation::Write, orders));
        assert!(!context("alice", &authorizer(Permission::Deny)).authorize(Operation::Write, orders));
        assert!(!context("bob", &authorizer(Permission::Allow)).authorize(Operation::Write, orders));
        assert!(!context("bob", &authorizer(Permission::Allow)).would_authorize(Operation::Write, orders));
        assert!(context("root", &authorizer(Permission::Deny)).authorize(Operation::Write, orders));
        insta::assert_snapshot!(lines.text());
    }

    #[test]
    fn a_missing_acl_allows_nothing_while_the_acls_are_elsewhere() {
        let authorizer = Arc::new(AclAuthorizer::new(Policy::new("", true).unwrap()));
        let may_write = || context("alice", &authorizer).authorize(Operation::Write, Resource::Topic("orders"));
        authorizer.set_acls_elsewhere(true);
        assert!(!may_write());
        authorizer.set_acls_elsewhere(false);
        assert!(may_write());
    }

    #[tokio::test(start_paused = true)]
    async fn requests_wait_for_the_acls_but_those_of_super_users() {
        let mut apis = ApiTable::new();
        apis.serve_private(ApiKey(30_001), Operation::Alter, |_, body| async move { Ok(body) });
        let apis = Arc::new(apis);
        let ask = |name: &str, authorizer: &Arc<AclAuthorizer>| {
            let context = RequestContext { api_key: ApiKey(30_001), api_version: 0, ..context(name, authorizer) };
            let apis = apis.clone();
            async move { apis.handle(context, Decoder::new(Bytes::new())).await }
        };
        let authorizer = authorizer(Permission::Allow);
        assert!(matches!(ask("root", &authorizer).await, Handled::Reply(_)));
        assert!(timeout(Duration::from_secs(29), ask("alice", &authorizer)).await.is_err(), "nothing is decided yet");
        assert!(matches!(ask("alice", &authorizer).await, Handled::Close(reason) if reason.contains("not loaded")));
        let loading = async {
            sleep(Duration::from_secs(5)).await;
            authorizer.loaded();
        };
        let (answer, ()) = tokio::join!(ask("alice", &authorizer), loading);
        assert!(
            matches!(answer, Handled::Close(reason) if reason.contains("needs the Alter permission")),
            "then it is decided"
        );
    }
}
