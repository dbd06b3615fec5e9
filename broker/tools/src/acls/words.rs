//! Resources and ACLs as Kafka's tools read and print them. Pure.

use std::fmt;

use kedge_metadata_state::acl::{Operation, PatternType, Permission, ResourceType};
use kedge_protocol::messages::describe_acls_response::AclDescription;

use crate::ToolError;

/// Resources by type, name and pattern, with their codes; in a filter also Any and Match.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Pattern {
    pub(super) resource_type: i8,
    pub(super) name: Option<String>,
    pub(super) pattern_type: i8,
}

impl fmt::Display for Pattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let resource_type = ResourceType::from_code(self.resource_type).map(ResourceType::constant_name);
        let pattern_type = match self.pattern_type {
            1 => "ANY".to_owned(),
            2 => "MATCH".to_owned(),
            code => PatternType::from_code(code).map_or_else(unknown, PatternType::constant_name),
        };
        let resource_type = resource_type.unwrap_or_else(unknown);
        let name = self.name.as_deref().unwrap_or("<any>");
        write!(f, "ResourcePattern(resourceType={resource_type}, name={name}, patternType={pattern_type})")
    }
}

fn unknown() -> String {
    "UNKNOWN".to_owned()
}

/// What an ACL says of its resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Entry {
    pub(super) principal: String,
    pub(super) host: String,
    pub(super) operation: Operation,
    pub(super) permission: Permission,
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (operation, permission) = (self.operation.constant_name(), self.permission.constant_name());
        f.write_str(&entry_text(&self.principal, &self.host, &operation, &permission))
    }
}

fn entry_text(principal: &str, host: &str, operation: &str, permission: &str) -> String {
    format!("(principal={principal}, host={host}, operation={operation}, permissionType={permission})")
}

/// A line of a list. The broker may know more words than this tool.
pub(super) fn described(acl: &AclDescription) -> String {
    let operation = Operation::from_code(acl.operation).map_or_else(unknown, Operation::constant_name);
    let permission = Permission::from_code(acl.permission_type).map_or_else(unknown, Permission::constant_name);
    format!("\t{}", entry_text(&acl.principal, &acl.host, &operation, &permission))
}

/// `User:alice` as its type and name.
pub(crate) fn principal_parts(text: &str) -> Result<(String, String), ToolError> {
    match text.trim().split_once(':') {
        Some((principal_type, name)) if !principal_type.is_empty() && !name.is_empty() => {
            Ok((principal_type.to_owned(), name.to_owned()))
        }
        _ => Err(ToolError(format!("expected a string in format principalType:principalName but got {text}"))),
    }
}

/// `User:alice`.
pub(super) fn principal(text: &str) -> Result<String, ToolError> {
    principal_parts(text).map(|(principal_type, name)| format!("{principal_type}:{name}"))
}

/// `DescribeConfigs`, or `DESCRIBE_CONFIGS` in any case.
pub(super) fn operation(text: &str) -> Result<Operation, ToolError> {
    let text = text.trim();
    let is_named = |it: &Operation| it.name() == text || it.constant_name() == text.to_uppercase();
    let operation = Operation::ALL.iter().copied().find(is_named);
    operation.ok_or_else(|| ToolError(format!("Unknown operation {text}. 'kedge acls --help' lists the operations.")))
}

/// The operations that a resource has, and All. Kafka 4 adds those for group configs, and one for transactional IDs.
pub(super) fn supported_operations(resource_type: ResourceType) -> Vec<Operation> {
    let added: &[Operation] = match resource_type {
        ResourceType::Group => &kedge_metadata_state::acl::GROUP_CONFIG_OPERATIONS,
        ResourceType::TransactionalId => &[Operation::TwoPhaseCommit],
        _ => &[],
    };
    [resource_type.operations(), added, &[Operation::All]].concat()
}

/// The names of [`supported_operations`].
pub(super) fn operations_text(resource_type: ResourceType) -> String {
    let names = supported_operations(resource_type).into_iter().map(|operation| operation.name());
    names.collect::<Vec<_>>().join(", ")
}
