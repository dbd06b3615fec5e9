//! `kedge acls`: Kafka 3.9's `kafka-acls.sh`.
//!
//! ACLs are changed by brokers alone; `--authorizer-properties`, the old way into ZooKeeper, is refused by name.

mod words;

use std::{
    collections::BTreeSet,
    io::{BufRead, Write},
};

use clap::Args;
use kedge_client::admin::{ANY_VERSION, AdminClient, Target, is_not_controller};
use kedge_metadata_state::acl::{CLUSTER_NAME, Operation, PatternType, Permission, ResourceType, WILDCARD};
use kedge_protocol::{
    ErrorCode,
    messages::{
        CreateAclsRequest, DeleteAclsRequest, DescribeAclsRequest,
        create_acls_request::AclCreation,
        delete_acls_request::DeleteAclsFilter,
        describe_acls_response::{AclDescription, DescribeAclsResource},
    },
};

pub(crate) use self::words::principal_parts;
use self::words::{Entry, Pattern, operation, operations_text, principal, supported_operations};
use super::{Connection, ToolError, block_on, exception, first_conflict, usage};

const TOOL: &str = "acls";
/// In requests: every value of a field.
const ANY: i8 = 1;

/// Arguments of `kedge acls`.
#[derive(Debug, Args)]
#[command(arg_required_else_help = true)]
pub struct AclsArgs {
    #[command(flatten)]
    connection: Connection,
    /// Adds ACLs.
    #[arg(long)]
    add: bool,
    /// Removes ACLs.
    #[arg(long)]
    remove: bool,
    /// Lists all ACLs, or the ACLs of the given resources.
    #[arg(long)]
    list: bool,
    /// Principal to allow, such as User:alice. User:* matches all users. Can be repeated.
    #[arg(long, value_name = "PRINCIPAL")]
    allow_principal: Vec<String>,
    /// Principal to deny. A deny ACL takes precedence over any allow ACL. Can be repeated.
    #[arg(long, value_name = "PRINCIPAL")]
    deny_principal: Vec<String>,
    /// IP address from which --allow-principal is allowed. Can be repeated [default: all hosts].
    #[arg(long, value_name = "ADDRESS")]
    allow_host: Vec<String>,
    /// IP address from which --deny-principal is denied. Can be repeated [default: all hosts].
    #[arg(long, value_name = "ADDRESS")]
    deny_host: Vec<String>,
    /// Operation to allow or deny: All, Read, Write, Create, Delete, Alter, Describe, ClusterAction, DescribeConfigs,
    /// AlterConfigs, IdempotentWrite, CreateTokens, DescribeTokens or TwoPhaseCommit. Can be repeated.
    #[arg(long, value_name = "OPERATION")]
    operation: Vec<String>,
    /// Topic that the ACLs apply to, or '*' for all topics. Can be repeated.
    #[arg(long, value_name = "TOPIC", allow_hyphen_values = true)]
    topic: Vec<String>,
    /// Consumer group that the ACLs apply to, or '*' for all groups. Can be repeated.
    #[arg(long, value_name = "GROUP", allow_hyphen_values = true)]
    group: Vec<String>,
    /// Selects the cluster as the resource.
    #[arg(long)]
    cluster: bool,
    /// Transactional ID that the ACLs apply to, or '*' for all IDs. Can be repeated.
    #[arg(long, value_name = "ID", allow_hyphen_values = true)]
    transactional_id: Vec<String>,
    /// Delegation token that the ACLs apply to, or '*' for all tokens. Can be repeated.
    #[arg(long, value_name = "TOKEN-ID", allow_hyphen_values = true)]
    delegation_token: Vec<String>,
    /// User that the ACLs apply to, such as User:alice, for the operations CreateTokens and DescribeTokens. Can be
    /// repeated.
    #[arg(long, value_name = "PRINCIPAL")]
    user_principal: Vec<String>,
    /// How resource names are matched: literal (the exact name) or prefixed (every name with this prefix). --list and
    /// --remove also accept any (ACLs with exactly this name, of either type) and match (all ACLs that affect the
    /// name).
    #[arg(long, value_enum, value_name = "TYPE", default_value = "literal", ignore_case = true)]
    resource_pattern_type: PatternFilter,
    /// Selects the ACLs that a producer needs: Write, Describe and Create on topics, and Write and Describe on
    /// transactional IDs.
    #[arg(long)]
    producer: bool,
    /// Selects the ACLs that a consumer needs: Read and Describe on topics, and Read on groups.
    #[arg(long)]
    consumer: bool,
    /// With --producer, also selects IdempotentWrite on the cluster, which brokers older than Kafka 2.8 require.
    #[arg(long)]
    idempotent: bool,
    /// With --list, shows only the ACLs of this principal. Can be repeated.
    #[arg(long, value_name = "PRINCIPAL")]
    principal: Vec<String>,
    /// Removes ACLs without asking for confirmation.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    zookeeper: OldWay,
    /// Kafka's tool ignores words that belong to no option, as in `--cluster kafka-cluster`.
    #[arg(hide = true)]
    ignored: Vec<String>,
}

/// Old tools' way: ACLs are changed by brokers, not in ZooKeeper.
#[derive(Debug, Args)]
struct OldWay {
    #[arg(long, value_name = "CLASS", hide = true)]
    authorizer: Option<String>,
    #[arg(long, value_name = "KEY=VALUE", hide = true)]
    authorizer_properties: Vec<String>,
    #[arg(long, value_name = "FILE", hide = true)]
    zk_tls_config_file: Option<String>,
}

/// PatternType with its codes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
#[repr(i8)]
enum PatternFilter {
    Any = 1,
    Match = 2,
    Literal = 3,
    Prefixed = 4,
}

/// Resources, each with what is allowed and denied there.
type Rules = Vec<(Pattern, Vec<Entry>)>;

/// Does the one thing that the flags ask for.
pub fn run(args: &AclsArgs, out: &mut impl Write) -> Result<(), ToolError> {
    args.check()?;
    for word in &args.ignored {
        eprintln!("WARN Ignoring the argument '{word}', which does not belong to any option");
    }
    let mut client = args.connection.required_client(TOOL)?;
    let rules = if args.add { args.rules_to_add()? } else { Rules::new() };
    let done = block_on(async {
        match args {
            AclsArgs { add: true, .. } => add(rules, &mut client, out).await,
            AclsArgs { remove: true, .. } => remove(args, &mut client, out).await,
            _ => list(args, &mut client, out).await,
        }
    });
    if let Err(error) = done {
        // To standard output, where Kafka's own tool has it and scripts look for it.
        writeln!(out, "Error while executing ACL command: {error}")?;
        return Err(ToolError(String::new()));
    }
    Ok(())
}

async fn add(rules: Rules, client: &mut AdminClient, out: &mut impl Write) -> Result<(), ToolError> {
    for (pattern, entries) in rules {
        write!(out, "Adding ACLs for resource `{pattern}`: \n {} \n\n", lines(&entries))?;
        let creations = entries.iter().map(|entry| AclCreation {
            resource_type: pattern.resource_type,
            resource_name: pattern.name.clone().unwrap_or_default(),
            resource_pattern_type: pattern.pattern_type,
            principal: entry.principal.clone(),
            host: entry.host.clone(),
            operation: entry.operation.code(),
            permission_type: entry.permission.code(),
        });
        let creations: Vec<AclCreation> = creations.collect();
        let make = |_| CreateAclsRequest { creations: creations.clone() };
        let answer = client.call(Target::Controller, ANY_VERSION, make, |answer| {
            answer.results.iter().any(|result| is_not_controller(result.error_code))
        });
        let answer = answer.await?;
        answer.results.into_iter().try_for_each(|result| check(result.error_code, result.error_message))?;
    }
    Ok(())
}

async fn remove(args: &AclsArgs, client: &mut AdminClient, out: &mut impl Write) -> Result<(), ToolError> {
    for (pattern, entries) in args.rules()? {
        let question = match entries.is_empty() {
            true => format!("Are you sure you want to delete all ACLs for resource filter `{pattern}`? (y/n)"),
            false => format!(
                "Are you sure you want to remove ACLs: \n {} \n from resource filter `{pattern}`? (y/n)",
                lines(&entries)
            ),
        };
        if !args.force && !is_confirmed(&question, out)? {
            continue;
        }
        let every = DeleteAclsFilter {
            resource_type_filter: pattern.resource_type,
            resource_name_filter: pattern.name.clone(),
            pattern_type_filter: pattern.pattern_type,
            principal_filter: None,
            host_filter: None,
            operation: ANY,
            permission_type: ANY,
        };
        let of_entry = |entry: &Entry| DeleteAclsFilter {
            principal_filter: Some(entry.principal.clone()),
            host_filter: Some(entry.host.clone()),
            operation: entry.operation.code(),
            permission_type: entry.permission.code(),
            ..every.clone()
        };
        let mut filters: Vec<DeleteAclsFilter> = entries.iter().map(of_entry).collect();
        if filters.is_empty() {
            filters.push(every);
        }
        let make = |_| DeleteAclsRequest { filters: filters.clone() };
        let answer = client.call(Target::Controller, ANY_VERSION, make, |answer| {
            answer.filter_results.iter().any(|result| is_not_controller(result.error_code))
        });
        let answer = answer.await?;
        for result in answer.filter_results {
            check(result.error_code, result.error_message)?;
            result.matching_acls.into_iter().try_for_each(|acl| check(acl.error_code, acl.error_message))?;
        }
    }
    Ok(())
}

fn is_confirmed(question: &str, out: &mut impl Write) -> Result<bool, ToolError> {
    writeln!(out, "{question}")?;
    out.flush()?;
    let mut answer = String::new();
    std::io::stdin().lock().read_line(&mut answer)?;
    Ok(answer.trim_end().eq_ignore_ascii_case("y"))
}

async fn list(args: &AclsArgs, client: &mut AdminClient, out: &mut impl Write) -> Result<(), ToolError> {
    let mut patterns = args.patterns();
    if patterns.is_empty() {
        patterns.push(Pattern { resource_type: ANY, name: None, pattern_type: ANY });
    }
    let mut found: Vec<DescribeAclsResource> = Vec::new();
    let mut seen = BTreeSet::new();
    for pattern in patterns {
        let make = |_| DescribeAclsRequest {
            resource_type_filter: pattern.resource_type,
            resource_name_filter: pattern.name.clone(),
            pattern_type_filter: pattern.pattern_type,
            principal_filter: None,
            host_filter: None,
            operation: ANY,
            permission_type: ANY,
        };
        let answer = client.call(Target::Any, ANY_VERSION, make, |_| false).await?;
        check(answer.error_code, answer.error_message)?;
        // Two flags may find the same.
        let resources = answer.resources.into_iter();
        found.extend(resources.filter(|it| seen.insert((it.resource_type, it.pattern_type, it.resource_name.clone()))));
    }
    if args.principal.is_empty() {
        return show(&found, |_| true, out);
    }
    for wanted in &args.principal {
        let wanted = principal(wanted)?;
        writeln!(out, "ACLs for principal `{wanted}`")?;
        show(&found, |acl| acl.principal == wanted, out)?;
    }
    Ok(())
}

fn show(
    found: &[DescribeAclsResource],
    is_wanted: impl Fn(&AclDescription) -> bool,
    out: &mut impl Write,
) -> Result<(), ToolError> {
    for resource in found {
        let entries: Vec<&AclDescription> = resource.acls.iter().filter(|acl| is_wanted(acl)).collect();
        if entries.is_empty() {
            continue;
        }
        let pattern = Pattern {
            resource_type: resource.resource_type,
            name: Some(resource.resource_name.clone()),
            pattern_type: resource.pattern_type,
        };
        let entries = entries.into_iter().map(words::described);
        let text = entries.collect::<Vec<_>>().join("\n");
        write!(out, "Current ACLs for resource `{pattern}`: \n {text} \n\n")?;
    }
    Ok(())
}

fn lines(entries: &[Entry]) -> String {
    entries.iter().map(|entry| format!("\t{entry}")).collect::<Vec<_>>().join("\n")
}

/// An error, as Java's `ExecutionException` tells it.
fn check(error_code: i16, message: Option<String>) -> Result<(), ToolError> {
    let message = message.filter(|message| !message.is_empty());
    if ErrorCode(error_code).is_none() { Ok(()) } else { Err(exception(error_code, message)) }
}

impl AclsArgs {
    fn check(&self) -> Result<(), ToolError> {
        let old_way = &self.zookeeper;
        if old_way.authorizer.is_some()
            || !old_way.authorizer_properties.is_empty()
            || old_way.zk_tls_config_file.is_some()
        {
            let text =
                "--authorizer-properties is not supported: use --bootstrap-server to change ACLs through the brokers";
            return Err(ToolError::new(text));
        }
        if [self.add, self.remove, self.list].into_iter().filter(|given| *given).count() != 1 {
            return Err(usage(TOOL, "Command must include exactly one action: --list, --add, --remove. "));
        }
        let allow_host = ("allow-host", !self.allow_host.is_empty());
        let allow_principal = ("allow-principal", !self.allow_principal.is_empty());
        let deny_host = ("deny-host", !self.deny_host.is_empty());
        let deny_principal = ("deny-principal", !self.deny_principal.is_empty());
        let producer = ("producer", self.producer);
        let consumer = ("consumer", self.consumer);
        let of_a_role = [("operation", !self.operation.is_empty()), deny_principal, deny_host];
        let conflict = first_conflict(&[
            ("list", self.list, &[producer, consumer, allow_host, allow_principal, deny_host, deny_principal]),
            ("producer", self.producer, &of_a_role),
            ("consumer", self.consumer, &of_a_role),
        ]);
        if let Some(text) = conflict {
            return Err(usage(TOOL, text));
        }
        let is_consumer_of_nothing = self.topic.is_empty() || self.group.is_empty();
        let is_consumer_of_more = !self.producer && (self.cluster || !self.transactional_id.is_empty());
        let wrong = if !self.principal.is_empty() && !self.list {
            "The --principal option is only available if --list is set"
        } else if self.producer && self.topic.is_empty() {
            "With --producer you must specify a --topic"
        } else if self.idempotent && !self.producer {
            "The --idempotent option is only available if --producer is set"
        } else if self.consumer && (is_consumer_of_nothing || is_consumer_of_more) {
            "With --consumer you must specify a --topic and a --group and no --cluster or --transactional-id option should be specified."
        } else {
            return Ok(());
        };
        Err(usage(TOOL, wrong))
    }

    /// The resources that are named, in the order of Kafka's tool.
    fn patterns(&self) -> Vec<Pattern> {
        let pattern_type = self.resource_pattern_type as i8;
        let of = |resource_type: ResourceType, names: &[String]| {
            let names = names.iter().map(|name| name.trim().to_owned());
            names
                .map(|name| Pattern { resource_type: resource_type.code(), name: Some(name), pattern_type })
                .collect::<Vec<_>>()
        };
        let is_cluster = self.resource_pattern_type == PatternFilter::Literal && (self.cluster || self.idempotent);
        let patterns = [
            of(ResourceType::Topic, &self.topic),
            is_cluster.then(cluster).into_iter().collect(),
            of(ResourceType::Group, &self.group),
            of(ResourceType::TransactionalId, &self.transactional_id),
            of(ResourceType::DelegationToken, &self.delegation_token),
            of(ResourceType::User, &self.user_principal),
        ];
        let mut named = Vec::new();
        patterns.into_iter().flatten().for_each(|pattern| {
            if !named.contains(&pattern) {
                named.push(pattern);
            }
        });
        named
    }

    fn entries(&self, operations: &[Operation]) -> Result<Vec<Entry>, ToolError> {
        let mut entries: Vec<Entry> = Vec::new();
        for (permission, principals, hosts) in [
            (Permission::Allow, &self.allow_principal, &self.allow_host),
            (Permission::Deny, &self.deny_principal, &self.deny_host),
        ] {
            let everywhere = [WILDCARD.to_owned()];
            let hosts = if hosts.is_empty() { &everywhere[..] } else { hosts };
            for name in principals {
                let principal = principal(name)?;
                for (operation, host) in operations.iter().flat_map(|it| hosts.iter().map(move |host| (*it, host))) {
                    let host = host.trim().to_owned();
                    let entry = Entry { principal: principal.clone(), host, operation, permission };
                    if !entries.contains(&entry) {
                        entries.push(entry);
                    }
                }
            }
        }
        Ok(entries)
    }

    fn rules(&self) -> Result<Rules, ToolError> {
        use Operation::{Create, Describe, IdempotentWrite, Read, Write};
        let patterns = self.patterns();
        if patterns.is_empty() {
            let text = "You must provide at least one resource: --topic <topic> or --cluster or --group <group> or --delegation-token \
                        <Delegation Token ID>";
            return Err(usage(TOOL, text));
        }
        let mut rules: Rules = Vec::new();
        let mut give =
            |pattern: &Pattern, entries: Vec<Entry>| match rules.iter_mut().find(|(known, _)| known == pattern) {
                Some((_, known)) => {
                    let new: Vec<Entry> = entries.into_iter().filter(|entry| !known.contains(entry)).collect();
                    known.extend(new);
                }
                None => rules.push((pattern.clone(), entries)),
            };
        if !self.producer && !self.consumer {
            let asked = self.operation.iter().map(|name| operation(name));
            let mut operations = asked.collect::<Result<Vec<_>, _>>()?;
            if operations.is_empty() {
                operations.push(Operation::All);
            }
            let entries = self.entries(&operations)?;
            patterns.iter().for_each(|pattern| give(pattern, entries.clone()));
        }
        let roles: [(bool, ResourceType, &[Operation]); 4] = [
            (self.producer, ResourceType::Topic, &[Write, Describe, Create]),
            (self.producer, ResourceType::TransactionalId, &[Write, Describe]),
            (self.consumer, ResourceType::Topic, &[Read, Describe]),
            (self.consumer, ResourceType::Group, &[Read]),
        ];
        for (_, resource_type, operations) in roles.into_iter().filter(|(is_asked, ..)| *is_asked) {
            let entries = self.entries(operations)?;
            let of_type = patterns.iter().filter(|pattern| pattern.resource_type == resource_type.code());
            of_type.for_each(|pattern| give(pattern, entries.clone()));
        }
        if self.idempotent {
            give(&cluster(), self.entries(&[IdempotentWrite])?);
        }
        for (pattern, entries) in &rules {
            let Some(resource_type) = ResourceType::from_code(pattern.resource_type) else { continue };
            let supported = supported_operations(resource_type);
            if !entries.iter().all(|entry| supported.contains(&entry.operation)) {
                let (name, valid) = (resource_type.constant_name(), operations_text(resource_type));
                return Err(usage(TOOL, format!("ResourceType {name} only supports operations {valid}")));
            }
        }
        Ok(rules)
    }

    fn rules_to_add(&self) -> Result<Rules, ToolError> {
        if PatternType::from_code(self.resource_pattern_type as i8).is_none() {
            let name = format!("{:?}", self.resource_pattern_type).to_uppercase();
            let text = format!("A '--resource-pattern-type' value of '{name}' is not valid when adding acls.");
            return Err(usage(TOOL, text));
        }
        let rules = self.rules()?;
        if rules.iter().any(|(_, entries)| entries.is_empty()) {
            let text = "You must specify one of: --allow-principal, --deny-principal when trying to add ACLs.";
            return Err(usage(TOOL, text));
        }
        Ok(rules)
    }
}

fn cluster() -> Pattern {
    let (resource_type, pattern_type) = (ResourceType::Cluster.code(), PatternType::Literal.code());
    Pattern { resource_type, name: Some(CLUSTER_NAME.to_owned()), pattern_type }
}

#[cfg(test)]
mod tests;
