//! The ACL authorizer. It is the same in ZooKeeper mode, in KRaft mode and during a migration. Pure.
//!
//! Its decisions are those of Kafka's `StandardAuthorizer`. Begin with [`Acls`], an index of the ACLs in the metadata image that is
//! updated incrementally. The index is keyed by principal, so the cost of a decision does not depend on the ACLs of other principals:
//! it is one lookup for the resource name, and one for each distinct length of the principal's prefixed patterns.

mod acls;
mod host;
mod patterns;
mod policy;
#[cfg(test)]
mod tests;

pub use acls::{Acls, Decision, Requester, Rule};
pub use host::host_text;
pub use policy::{InvalidPrincipal, Policy};
