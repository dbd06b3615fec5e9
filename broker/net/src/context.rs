//! Who sent a request, over what, and may they do that. Rebuilt from an Envelope when a broker forwards.

use std::{
    any::Any,
    net::IpAddr,
    sync::{Arc, OnceLock},
};

pub use kedge_metadata_state::acl::{Operation, ResourceType};
use kedge_metadata_state::{MonotonicTime, acl::CLUSTER_NAME};
use kedge_protocol::ApiKey;
use tokio::sync::watch;

use crate::{
    permissions::permissions_of,
    quotas::{Bill, Client, Payer},
    refusals::Refusals,
    response_budget::Turn,
};

/// Kafka's principal: `User:alice`, `User:ANONYMOUS` on a plain listener.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Principal {
    /// Its type, nearly always `User`.
    pub principal_type: Arc<str>,
    /// Its name.
    pub name: Arc<str>,
    /// It has authenticated with a delegation token.
    pub token_authenticated: bool,
}

impl Principal {
    /// Whoever connects without authenticating.
    pub fn anonymous() -> Principal {
        Principal { principal_type: "User".into(), name: "ANONYMOUS".into(), token_authenticated: false }
    }
}

impl std::fmt::Display for Principal {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}:{}", self.principal_type, self.name)
    }
}

/// What it is asked of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resource<'a> {
    /// A topic by name.
    Topic(&'a str),
    /// A consumer group.
    Group(&'a str),
    /// The cluster.
    Cluster,
    /// A transactional id.
    TransactionalId(&'a str),
    /// A delegation token, by its id.
    DelegationToken(&'a str),
    /// A user, as `User:alice`.
    User(&'a str),
}

impl<'a> Resource<'a> {
    /// Its type.
    pub fn resource_type(&self) -> ResourceType {
        match self {
            Resource::Topic(_) => ResourceType::Topic,
            Resource::Group(_) => ResourceType::Group,
            Resource::Cluster => ResourceType::Cluster,
            Resource::TransactionalId(_) => ResourceType::TransactionalId,
            Resource::DelegationToken(_) => ResourceType::DelegationToken,
            Resource::User(_) => ResourceType::User,
        }
    }

    /// Its name in ACLs.
    pub fn name(&self) -> &'a str {
        match self {
            Resource::Topic(name)
            | Resource::Group(name)
            | Resource::TransactionalId(name)
            | Resource::DelegationToken(name)
            | Resource::User(name) => name,
            Resource::Cluster => CLUSTER_NAME,
        }
    }
}

/// Decides whether a principal may do something. None configured means: everything is allowed, as in Kafka.
pub trait Authorizer: Send + Sync + std::fmt::Debug {
    /// Whether this request may perform the operation on the resource. The audit log hears of it.
    fn authorize(&self, context: &RequestContext, operation: Operation, resource: Resource<'_>) -> bool;

    /// The same for what nobody has asked for by name: a filter of a list, a field that says what one may do.
    fn would_authorize(&self, context: &RequestContext, operation: Operation, resource: Resource<'_>) -> bool {
        self.authorize(context, operation, resource)
    }

    /// Whether this request may perform the operation on at least one topic, whichever there are.
    fn authorize_on_any_topic(&self, context: &RequestContext, operation: Operation) -> bool {
        self.authorize(context, operation, Resource::Topic(ANY_TOPIC))
    }

    /// What a request has to wait for before anything can be decided about its sender; true once it is there.
    fn not_ready(&self, _principal: &Principal) -> Option<watch::Receiver<bool>> {
        None
    }

    /// There is no authorizer: everybody may do everything.
    fn allows_all(&self) -> bool {
        false
    }
}

/// The name that Kafka asks for when any topic will do.
pub const ANY_TOPIC: &str = "hardcode";

/// `authorizer.class.name` is not set.
#[derive(Debug)]
pub struct AllowAll;

impl Authorizer for AllowAll {
    fn authorize(&self, _context: &RequestContext, _operation: Operation, _resource: Resource<'_>) -> bool {
        true
    }

    fn allows_all(&self) -> bool {
        true
    }
}

/// A value that a handler keeps with a connection.
#[derive(Debug, Default)]
pub struct Attachment(OnceLock<Box<dyn Any + Send + Sync>>);

impl Attachment {
    /// The connection's value, which `new` makes if there is none. All callers must use the same type.
    pub fn attach<T: Any + Send + Sync>(&self, new: impl FnOnce() -> T) -> &T {
        self.0.get_or_init(|| Box::new(new())).downcast_ref().expect("a connection has one type of attachment")
    }
}

/// Everything a handler may want to know about a request beside its body.
#[derive(Clone, Debug)]
pub struct RequestContext {
    /// Who asks.
    pub principal: Principal,
    /// From where.
    pub client_address: IpAddr,
    /// Listener name, upper case, over which the *original* request came.
    pub listener_name: Arc<str>,
    /// The client id of the header.
    pub client_id: Option<Arc<str>>,
    /// The API.
    pub api_key: ApiKey,
    /// The version the client speaks.
    pub api_version: i16,
    /// Echoed in the response.
    pub correlation_id: i32,
    /// When the frame was complete, by the node's clock.
    pub received_at: MonotonicTime,
    /// Who decides.
    pub authorizer: Arc<dyn Authorizer>,
    /// What the client called itself in ApiVersions, name and version.
    pub client_software: Option<Arc<str>>,
    /// Whether the header names the receiving node, as only those of Kedge's nodes do. Any client can imitate that.
    pub is_from_kedge_node: bool,
    /// Whether it came in a broker's Envelope.
    pub is_forwarded: bool,
    /// Which clients the log has named as refused.
    pub refusals: Arc<Refusals>,
    /// Who pays; nobody for a request that a broker has forwarded.
    pub payer: Option<Payer>,
    /// What a handler waits for before it builds a large response.
    pub turn: Arc<Turn>,
    /// What is dropped when the connection has closed, and its requests have ended.
    pub connection: Arc<Attachment>,
}

impl RequestContext {
    /// An anonymous client on a plain listener; everything is allowed.
    pub fn for_test(api_key: ApiKey, api_version: i16) -> RequestContext {
        RequestContext {
            principal: Principal::anonymous(),
            client_address: [127, 0, 0, 1].into(),
            listener_name: "PLAINTEXT".into(),
            client_id: None,
            api_key,
            api_version,
            correlation_id: 1,
            received_at: MonotonicTime::from_ms(0),
            authorizer: Arc::new(AllowAll),
            client_software: None,
            is_from_kedge_node: false,
            is_forwarded: false,
            refusals: Arc::default(),
            payer: None,
            turn: Turn::unlimited(),
            connection: Arc::default(),
        }
    }

    /// Whether the sender may perform the operation on the resource.
    pub fn authorize(&self, operation: Operation, resource: Resource<'_>) -> bool {
        self.assert_in_table(operation, resource.resource_type());
        let is_allowed = self.authorizer.authorize(self, operation, resource);
        // What nodes do for the cluster is not charged to them.
        if let Some(payer) = self.payer.as_ref().filter(|_| is_allowed && operation == Operation::ClusterAction) {
            payer.exempt();
        }
        is_allowed
    }

    /// What this request will cost; nothing if nobody pays.
    pub(crate) fn bill(&self, size_bytes: usize) -> Option<Bill> {
        let (user, client_id) = (self.principal.name.clone(), self.client_id.clone());
        self.payer.as_ref().map(|payer| payer.bill(user, client_id, self.api_key, size_bytes))
    }

    /// The sender, as quotas know it.
    pub fn client(&self) -> Client<'_> {
        Client { user: &self.principal.name, client_id: self.client_id.as_deref().unwrap_or_default() }
    }

    /// Whether a consumer may be sent so many bytes now; if not, for how many milliseconds it is to rest.
    pub fn charge_fetch(&self, size_bytes: usize) -> Result<(), i32> {
        self.payer.as_ref().map_or(Ok(()), |payer| payer.fetched(self.client(), size_bytes))
    }

    /// The largest answer to a consumer's fetch.
    pub fn largest_fetch(&self) -> usize {
        self.payer.as_ref().and_then(|payer| payer.largest_fetch(self.client())).unwrap_or(usize::MAX)
    }

    /// The same for a filter: what the sender may not see is left out, and he has not asked for it.
    pub fn would_authorize(&self, operation: Operation, resource: Resource<'_>) -> bool {
        self.assert_in_table(operation, resource.resource_type());
        self.authorizer.would_authorize(self, operation, resource)
    }

    /// Whether the sender may perform the operation on at least one topic.
    pub fn authorize_on_any_topic(&self, operation: Operation) -> bool {
        self.assert_in_table(operation, ResourceType::Topic);
        self.authorizer.authorize_on_any_topic(self, operation)
    }

    /// Checks that the table of permissions lists what a handler asks for.
    fn assert_in_table(&self, operation: Operation, resource_type: ResourceType) {
        debug_assert!(
            permissions_of(self.api_key).is_none_or(|permissions| permissions.contains(&(operation, resource_type))),
            "{} asks for {operation:?} on {resource_type:?}, which PERMISSIONS does not list",
            self.api_key
        );
    }

    /// All that the sender may do with the resource, a bit for each operation's code (KIP-430).
    pub fn authorized_operations(&self, resource: Resource<'_>) -> i32 {
        self.authorized_among(resource.resource_type().operations(), resource)
    }

    /// The same for these operations alone.
    pub fn authorized_among(&self, operations: &[Operation], resource: Resource<'_>) -> i32 {
        let allowed =
            operations.iter().filter(|operation| self.authorizer.would_authorize(self, **operation, resource));
        allowed.fold(0, |bits, operation| bits | (1 << operation.code()))
    }

    /// The same for the cluster: nothing for whom may not describe it.
    pub fn authorized_cluster_operations(&self) -> i32 {
        match self.authorizer.would_authorize(self, Operation::Describe, Resource::Cluster) {
            true => self.authorized_operations(Resource::Cluster),
            false => 0,
        }
    }
}
