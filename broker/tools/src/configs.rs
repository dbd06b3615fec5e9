//! `kedge configs`: Kafka 3.9's `kafka-configs.sh` for all its entity types, and Kafka 4's for groups.
//!
//! Unlike there, a broker's config is changed by IncrementalAlterConfigs, as Apache 4 does it: two operators at once do not undo
//! each other's change. No error repeats a password.

mod clients;
mod entities;
mod zookeeper;

use std::{collections::BTreeSet, io::Write, path::PathBuf};

use clap::Args;
use kedge_client::admin::{ANY_VERSION, AdminClient, Target, is_not_controller};
use kedge_config::is_sensitive;
use kedge_protocol::{
    ErrorCode,
    messages::{
        DescribeConfigsRequest, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
        ListClientMetricsResourcesRequest,
        describe_configs_request::DescribeConfigsResource,
        describe_configs_response::DescribeConfigsResourceResult,
        incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig},
    },
};

use self::{
    clients::{ClientEntity, Kind},
    entities::EntityNames,
    zookeeper::ZooKeeperAction,
};
use super::{Connection, ToolError, block_on, check, connector_by, first_conflict, groups::list::listed, usage};
use crate::client_properties;

const TOOL: &str = "configs";
const CLIENT_ID: &str = "kedge-configs";
/// A topic among config resources.
pub(crate) const TOPIC_RESOURCE: i8 = 2;
/// A broker, or with an empty name the default of all brokers.
pub(crate) const BROKER_RESOURCE: i8 = 4;
const LOGGER_RESOURCE: i8 = 8;
const CLIENT_METRICS_RESOURCE: i8 = 16;
const GROUP_RESOURCE: i8 = 32;
/// Source code of what was set on a topic.
pub(crate) const TOPIC_CONFIG_SOURCE: i8 = 1;
/// Names of the sources, by their number on the wire.
const SOURCES: [&str; 9] = [
    "UNKNOWN",
    "DYNAMIC_TOPIC_CONFIG",
    "DYNAMIC_BROKER_CONFIG",
    "DYNAMIC_DEFAULT_BROKER_CONFIG",
    "STATIC_BROKER_CONFIG",
    "DEFAULT_CONFIG",
    "DYNAMIC_BROKER_LOGGER_CONFIG",
    "DYNAMIC_CLIENT_METRICS_CONFIG",
    "DYNAMIC_GROUP_CONFIG",
];
/// Operations of IncrementalAlterConfigs.
const SET: i8 = 0;
const DELETE: i8 = 1;

/// Arguments of `kedge configs`.
#[derive(Debug, Args)]
#[command(arg_required_else_help = true)]
pub struct ConfigsArgs {
    #[command(flatten)]
    connection: Connection,
    /// Shows the configs of an entity.
    #[arg(long)]
    describe: bool,
    /// Changes the configs of an entity.
    #[arg(long)]
    alter: bool,
    /// With --describe, shows all configs instead of only the dynamic ones.
    #[arg(long)]
    all: bool,
    /// Entity type: topics, brokers, broker-loggers, groups, client-metrics, users, clients or ips. Give both users and
    /// clients to select a client ID of one user.
    #[arg(long, value_name = "TYPE")]
    entity_type: Vec<String>,
    #[command(flatten)]
    entity_names: EntityNames,
    /// Short for --entity-type topics --entity-name TOPIC.
    #[arg(long, value_name = "TOPIC", allow_hyphen_values = true)]
    topic: Option<String>,
    /// Short for --entity-type brokers --entity-name ID.
    #[arg(long, value_name = "ID")]
    broker: Option<String>,
    /// Short for --entity-type brokers --entity-default.
    #[arg(long)]
    broker_defaults: bool,
    /// Short for --entity-type groups --entity-name GROUP.
    #[arg(long, value_name = "GROUP", allow_hyphen_values = true)]
    group: Option<String>,
    /// Short for --entity-type client-metrics --entity-name NAME.
    #[arg(long, value_name = "NAME", allow_hyphen_values = true)]
    client_metrics: Option<String>,
    /// Configs to set, such as k1=v1,k2=[v1,v2],k3=v3. Put square brackets around a value that contains commas.
    #[arg(long, value_name = "CONFIGS")]
    add_config: Option<String>,
    /// Properties file with the configs to set.
    #[arg(long, value_name = "FILE")]
    add_config_file: Option<PathBuf>,
    /// Names of the configs to remove, separated by commas.
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    delete_config: Vec<String>,
    /// Accepted and ignored: this tool never asks for confirmation.
    #[arg(long, hide = true)]
    force: bool,
    /// ZooKeeper connection string, to use instead of --bootstrap-server. Only for SCRAM credentials, which may have to
    /// exist before the first broker starts.
    #[arg(long, value_name = "URLS")]
    zookeeper: Option<String>,
    /// Properties file with the zookeeper.ssl.* settings for --zookeeper.
    #[arg(long, value_name = "FILE")]
    zk_tls_config_file: Option<PathBuf>,
    /// Controllers to connect to, to describe or change the log levels of a controller. Only for broker-loggers.
    #[arg(long, value_name = "SERVERS", conflicts_with = "zookeeper")]
    bootstrap_controller: Option<String>,
    #[command(flatten)]
    clients: ClientFlags,
    /// Short for --entity-type broker-loggers --entity-name ID.
    #[arg(long, value_name = "ID")]
    broker_logger: Option<String>,
}

/// Short flags for users, clients and addresses.
#[derive(Debug, Args)]
struct ClientFlags {
    /// Short for --entity-type users --entity-name USER.
    #[arg(long, value_name = "USER", allow_hyphen_values = true)]
    user: Option<String>,
    /// Short for --entity-type users --entity-default.
    #[arg(long)]
    user_defaults: bool,
    /// Short for --entity-type clients --entity-name CLIENT-ID.
    #[arg(long, value_name = "CLIENT-ID", allow_hyphen_values = true)]
    client: Option<String>,
    /// Short for --entity-type clients --entity-default.
    #[arg(long)]
    client_defaults: bool,
    /// Short for --entity-type ips --entity-name ADDRESS.
    #[arg(long, value_name = "ADDRESS")]
    ip: Option<String>,
    /// Short for --entity-type ips --entity-default.
    #[arg(long)]
    ip_defaults: bool,
}

impl ClientFlags {
    /// An empty name stands for the default.
    fn entities(&self) -> Vec<(Kind, Option<String>)> {
        let default = |is_given: bool| is_given.then(String::new);
        let given = [
            (Kind::Client, self.client.clone()),
            (Kind::User, self.user.clone()),
            (Kind::Ip, self.ip.clone()),
            (Kind::Client, default(self.client_defaults)),
            (Kind::User, default(self.user_defaults)),
            (Kind::Ip, default(self.ip_defaults)),
        ];
        given.into_iter().filter(|(_, name)| name.is_some()).collect()
    }
}

/// What configs are of.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Entity {
    One(Named, String),
    Every(Named),
    Broker(i32),
    BrokerDefault,
    EveryBroker,
    /// The loggers of a broker or a controller.
    Loggers(i32),
}

/// The types of entity that have a name of the user's choice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Named {
    Topic,
    Group,
    /// A subscription to client metrics.
    Subscription,
}

impl Named {
    /// Its `--entity-type`, in the singular.
    fn noun(self) -> &'static str {
        match self {
            Named::Topic => "topic",
            Named::Group => "group",
            Named::Subscription => "client-metric",
        }
    }

    /// The entity with this name, or else all of this type.
    fn entity(self, name: Option<&str>) -> Entity {
        name.filter(|name| !name.is_empty()).map_or(Entity::Every(self), |name| Entity::One(self, name.to_owned()))
    }
}

impl Entity {
    fn resource_type(&self) -> i8 {
        match self {
            Entity::One(Named::Topic, _) | Entity::Every(Named::Topic) => TOPIC_RESOURCE,
            Entity::Broker(_) | Entity::BrokerDefault | Entity::EveryBroker => BROKER_RESOURCE,
            Entity::Loggers(_) => LOGGER_RESOURCE,
            Entity::One(Named::Group, _) | Entity::Every(Named::Group) => GROUP_RESOURCE,
            Entity::One(Named::Subscription, _) | Entity::Every(Named::Subscription) => CLIENT_METRICS_RESOURCE,
        }
    }

    fn resource_name(&self) -> String {
        match self {
            Entity::One(_, name) => name.clone(),
            Entity::Broker(id) | Entity::Loggers(id) => id.to_string(),
            Entity::Every(_) | Entity::BrokerDefault | Entity::EveryBroker => String::new(),
        }
    }

    /// A broker alone knows what is set on it; of the rest any broker does.
    fn target(&self) -> Target<'_> {
        if let Entity::Broker(id) | Entity::Loggers(id) = self { Target::Broker(*id) } else { Target::Any }
    }

    /// The source of values set while brokers run.
    fn dynamic_source(&self) -> i8 {
        match self {
            Entity::One(Named::Topic, _) | Entity::Every(Named::Topic) => 1,
            Entity::Broker(_) => 2,
            Entity::BrokerDefault | Entity::EveryBroker => 3,
            Entity::Loggers(_) => 6,
            Entity::One(Named::Subscription, _) | Entity::Every(Named::Subscription) => 7,
            Entity::One(Named::Group, _) | Entity::Every(Named::Group) => 8,
        }
    }
}

#[derive(Debug, PartialEq, Eq)]
enum Action {
    Describe(Entity),
    Alter(Entity, Changes),
    DescribeClients(ClientEntity),
    AlterClients(ClientEntity, Changes),
}

#[derive(Debug, Default, PartialEq, Eq)]
struct Changes {
    set: Vec<(String, String)>,
    delete: Vec<String>,
}

/// Describes or alters the configs that the flags name.
pub fn run(args: &ConfigsArgs, out: &mut impl Write) -> Result<(), ToolError> {
    let action = args.action()?;
    if let Some(connect) = &args.zookeeper {
        let text = block_on(ZooKeeperAction::of(&action)?.run(connect, args.zk_tls_config_file.as_deref()))?;
        return Ok(out.write_all(text.as_bytes())?);
    }
    let client = match &args.bootstrap_controller {
        Some(controllers) => {
            let connector = connector_by(args.connection.command_config.as_deref())?;
            Some(AdminClient::of_controllers(controllers, CLIENT_ID)?.by(connector))
        }
        None => args.connection.client(CLIENT_ID)?,
    };
    let Some(mut client) = client else {
        return Err(ToolError::new("One of the required --bootstrap-server arguments must be specified"));
    };
    let text = block_on(async {
        match &action {
            Action::Describe(entity) => describe(&mut client, entity, args.all).await,
            Action::Alter(entity, changes) => alter(&mut client, entity, changes).await,
            Action::DescribeClients(entity) => clients::describe(&mut client, entity).await,
            Action::AlterClients(entity, changes) => clients::alter(&mut client, entity, changes).await,
        }
    })
    .map_err(|error| {
        let line: Vec<String> = std::env::args().skip(2).map(without_password).collect();
        ToolError(format!("Error while executing config command with args '{}'\n{error}", line.join(" ")))
    })?;
    Ok(out.write_all(text.as_bytes())?)
}

/// A word of the command line as an error may show it: up to the first key whose value is secret.
fn without_password(word: String) -> String {
    let mut before_values = word.match_indices('=').map(|(end, _)| &word[..end]);
    match before_values.find(|before| is_sensitive(before.trim()) || before.to_ascii_uppercase().contains("SCRAM-")) {
        Some(before) => format!("{before}=[hidden]"),
        None => word,
    }
}

impl ConfigsArgs {
    fn action(&self) -> Result<Action, ToolError> {
        if self.describe == self.alter {
            return Err(usage(TOOL, "Command must include exactly one action: --describe, --alter"));
        }
        let changes = [
            ("alter", self.alter),
            ("add-config", self.add_config.is_some()),
            ("delete-config", !self.delete_config.is_empty()),
        ];
        if let Some(text) = first_conflict(&[("describe", self.describe, &changes)]) {
            return Err(usage(TOOL, text));
        }
        if self.bootstrap_controller.is_some() && !matches!(self.entity(), Ok(Entity::Loggers(_))) {
            let text = "--bootstrap-controller is supported only for the broker-loggers of one node: use --bootstrap-server instead";
            return Err(ToolError::new(text));
        }
        if self.bootstrap_controller.is_some() && self.connection.bootstrap_server.is_some() {
            return Err(ToolError::new("Only one of --bootstrap-server and --bootstrap-controller can be specified"));
        }
        if self.zookeeper.is_some() && self.connection.bootstrap_server.is_some() {
            return Err(ToolError::new("Only one of --bootstrap-server and --zookeeper can be specified"));
        }
        if self.zookeeper.is_none() && self.zk_tls_config_file.is_some() {
            return Err(ToolError::new(
                "Only the --zookeeper option can be used with the --zk-tls-config-file option.",
            ));
        }
        let clients = self.clients()?;
        let entity = if clients.is_none() { Some(self.entity()?) } else { None };
        if self.connection.bootstrap_server.is_none() && self.bootstrap_controller.is_none() && self.zookeeper.is_none()
        {
            return Err(ToolError::new("One of the required --bootstrap-server arguments must be specified"));
        }
        let nameless =
            "an entity-name or default entity must be specified with --alter of users, clients, brokers or ips";
        match (clients, entity) {
            (Some(entity), _) if self.describe => Ok(Action::DescribeClients(entity)),
            (Some(ClientEntity(parts)), _) if parts.iter().all(|(_, name)| name.is_none()) => {
                Err(ToolError::new(nameless))
            }
            (Some(ClientEntity(parts)), _) if parts.iter().any(|(_, name)| name.is_none()) => {
                Err(ToolError::new("An entity name must be specified for every entity type"))
            }
            (Some(entity), _) => Ok(Action::AlterClients(entity, self.changes()?)),
            (None, Some(entity)) if self.describe => Ok(Action::Describe(entity)),
            (None, Some(Entity::Every(named))) => {
                Err(ToolError(format!("an entity name must be specified with --alter of {}s", named.noun())))
            }
            (None, None | Some(Entity::EveryBroker)) => Err(ToolError::new(nameless)),
            (None, Some(entity)) => Ok(Action::Alter(entity, self.changes()?)),
        }
    }

    /// Users, clients or addresses, if the flags name any.
    fn clients(&self) -> Result<Option<ClientEntity>, ToolError> {
        let long: Option<Vec<Kind>> = self.entity_type.iter().map(|name| Kind::of(name)).collect();
        let long = long.filter(|kinds| !kinds.is_empty());
        let short = self.clients.entities();
        let is_other = !self.short_types().is_empty();
        let is_long = !self.entity_type.is_empty() || !self.entity_names.0.is_empty();
        if !short.is_empty() && is_long {
            let text = "--entity-{type,name,default} should not be used in conjunction with specific entity flags";
            return Err(ToolError::new(text));
        }
        let mut names = self.entity_names.0.iter().cloned();
        let parts = match long {
            Some(kinds) if !is_other => kinds.into_iter().map(|kind| (kind, names.next())).collect(),
            _ => short,
        };
        if names.next().is_some() && !parts.is_empty() {
            return Err(ToolError::new("More entity names specified than entity types"));
        }
        let is_pair = matches!(parts[..], [(Kind::User, _), (Kind::Client, _)] | [(Kind::Client, _), (Kind::User, _)]);
        match parts.len() {
            0 => Ok(None),
            1 if !is_other => Ok(Some(ClientEntity(parts))),
            _ if is_pair && !is_other => Ok(Some(ClientEntity(parts))),
            _ => Err(ToolError::new("Only 'users' and 'clients' entity types may be specified together")),
        }
    }

    /// The entity types named by short flags, other than users, clients and addresses.
    fn short_types(&self) -> Vec<&'static str> {
        let flags = [
            ("topics", self.topic.is_some()),
            ("brokers", self.broker.is_some() || self.broker_defaults),
            ("groups", self.group.is_some()),
            ("client-metrics", self.client_metrics.is_some()),
            ("broker-loggers", self.broker_logger.is_some()),
        ];
        flags.into_iter().filter_map(|(name, is_given)| is_given.then_some(name)).collect()
    }

    fn entity(&self) -> Result<Entity, ToolError> {
        let long_form = !self.entity_type.is_empty() || !self.entity_names.0.is_empty();
        let short_types = self.short_types();
        if long_form && !short_types.is_empty() {
            let text = "--entity-{type,name,default} should not be used in conjunction with specific entity flags";
            return Err(ToolError::new(text));
        }
        let kind = match (self.entity_type.as_slice(), short_types.as_slice()) {
            ([], []) => return Err(ToolError::new("At least one entity type must be specified")),
            ([], [kind]) => *kind,
            ([kind], _) => kind.as_str(),
            _ => return Err(ToolError::new("Only 'users' and 'clients' entity types may be specified together")),
        };
        let name = self.entity_names.0.first().or(self.topic.as_ref()).or(self.broker.as_ref()).or(self.group.as_ref());
        let node_id = |id: &str| {
            id.parse().map_err(|_| {
                ToolError(format!("The entity name for {kind} must be a valid integer broker id, but it is: {id}"))
            })
        };
        match (kind, name.or(self.broker_logger.as_ref()).or(self.client_metrics.as_ref()).map(String::as_str)) {
            ("topics", name) => Ok(Named::Topic.entity(name)),
            ("groups", name) => Ok(Named::Group.entity(name)),
            ("client-metrics", name) => Ok(Named::Subscription.entity(name)),
            ("brokers", None) if !self.broker_defaults => Ok(Entity::EveryBroker),
            ("brokers", Some("") | None) => Ok(Entity::BrokerDefault),
            ("brokers", Some(id)) => node_id(id).map(Entity::Broker),
            ("broker-loggers", Some("") | None) => {
                let action = if self.describe { "describe" } else { "alter" };
                Err(ToolError(format!("an entity name must be specified with --{action} of broker-loggers")))
            }
            ("broker-loggers", Some(id)) => node_id(id).map(Entity::Loggers),
            (kind, _) => Err(ToolError(format!(
                "Invalid entity type {kind}, the entity type must be one of topics, brokers, broker-loggers, groups, client-metrics, users, clients, ips with a --bootstrap-server argument"
            ))),
        }
    }

    fn changes(&self) -> Result<Changes, ToolError> {
        let set = match (&self.add_config, &self.add_config_file) {
            (Some(_), Some(_)) => {
                return Err(ToolError::new("Only one of --add-config or --add-config-file must be specified"));
            }
            (Some(text), None) => parse_added(text)?,
            (None, Some(file)) => client_properties::read(Some(file), &[])?.into_pairs(),
            (None, None) if self.delete_config.is_empty() => {
                let text = "At least one of --add-config, --add-config-file, or --delete-config must be specified with --alter";
                return Err(ToolError::new(text));
            }
            (None, None) => Vec::new(),
        };
        // The logger of a Scala object has a name that ends in `$`.
        let punctuation = if matches!(self.entity(), Ok(Entity::Loggers(_))) { "._-$" } else { "._-" };
        let is_key = |key: &str| key.chars().all(|c| c.is_ascii_alphanumeric() || punctuation.contains(c));
        if let Some((key, _)) = set.iter().find(|(key, _)| !is_key(key)) {
            return Err(ToolError(format!("Invalid character found for config key: {key}")));
        }
        Ok(Changes { set, delete: self.delete_config.iter().map(|key| key.trim().to_owned()).collect() })
    }
}

/// `k1=v1,k2=[v1,v2]`: brackets keep commas and equals signs in a value, and are not part of it.
fn parse_added(text: &str) -> Result<Vec<(String, String)>, ToolError> {
    let mut pairs: Vec<(String, String)> = Vec::new();
    for pair in split_outside_brackets(text, ',') {
        let [key, value] = split_outside_brackets(pair, '=')[..] else {
            let text =
                "requirement failed: Invalid entity config: all configs to be added must be in the format \"key=val\".";
            return Err(ToolError::new(text));
        };
        let (key, value) = (key.trim().to_owned(), value.replace(['[', ']'], "").trim().to_owned());
        pairs.retain(|(known, _)| *known != key);
        pairs.push((key, value));
    }
    Ok(pairs)
}

/// A separator counts unless the next bracket after it is a closing one.
fn split_outside_brackets(text: &str, separator: char) -> Vec<&str> {
    let mut parts = Vec::new();
    let mut begin = 0;
    for (at, _) in text.match_indices(separator) {
        let rest = &text[at..];
        if rest.find(['[', ']']).is_none_or(|bracket| rest[bracket..].starts_with('[')) {
            parts.push(&text[begin..at]);
            begin = at + separator.len_utf8();
        }
    }
    parts.push(&text[begin..]);
    parts
}

async fn describe(client: &mut AdminClient, entity: &Entity, all: bool) -> Result<String, ToolError> {
    let entities: Vec<Entity> = match entity {
        Entity::Every(named) => names(client, *named).await?.into_iter().map(|it| Entity::One(*named, it)).collect(),
        Entity::EveryBroker => {
            let metadata = client.metadata(Some(&[])).await?;
            let mut ids: Vec<i32> = metadata.brokers.iter().map(|broker| broker.node_id).collect();
            ids.sort_unstable();
            ids.into_iter().map(Entity::Broker).chain([Entity::BrokerDefault]).collect()
        }
        one => vec![one.clone()],
    };
    let mut text = String::new();
    for entity in entities {
        let configs = configs_of(client, &entity).await?;
        text.push_str(&describe_entity(&entity, &configs, all));
    }
    Ok(text)
}

async fn names(client: &mut AdminClient, named: Named) -> Result<BTreeSet<String>, ToolError> {
    match named {
        Named::Topic => Ok(client.metadata(None).await?.topics.into_iter().filter_map(|topic| topic.name).collect()),
        Named::Group => group_ids(client).await,
        Named::Subscription => {
            let (error_code, names) = resource_names(client, CLIENT_METRICS_RESOURCE).await?;
            check(error_code, None).map(|()| names)
        }
    }
}

/// The groups that exist, and those that only have configs.
async fn group_ids(client: &mut AdminClient) -> Result<BTreeSet<String>, ToolError> {
    let mut ids: BTreeSet<String> =
        listed(client, &["consumer", "share", ""]).await?.into_iter().map(|group| group.name).collect();
    let (error_code, configured) = resource_names(client, GROUP_RESOURCE).await?;
    // A user without permissions on the cluster can still describe the groups that exist.
    if error_code != ErrorCode::CLUSTER_AUTHORIZATION_FAILED.0 {
        check(error_code, None)?;
    }
    ids.extend(configured);
    Ok(ids)
}

/// The error code of ListConfigResources, and the resources of a type that have configs. A cluster without that API has none.
async fn resource_names(client: &mut AdminClient, resource_type: i8) -> Result<(i16, BTreeSet<String>), ToolError> {
    if !client.is_served::<ListClientMetricsResourcesRequest>(Target::Any).await? {
        return Ok(Default::default());
    }
    // Version 0 cannot carry the types, and lists only client metrics.
    let make = |api_version| ListClientMetricsResourcesRequest {
        resource_types: if api_version == 0 { Vec::new() } else { vec![resource_type] },
    };
    let answer = client.call(Target::Any, ANY_VERSION, make, |_| false).await?;
    let resources = answer.client_metrics_resources.into_iter().filter(|it| it.resource_type == resource_type);
    Ok((answer.error_code, resources.map(|resource| resource.name).collect()))
}

fn describe_entity(entity: &Entity, configs: &[DescribeConfigsResourceResult], all: bool) -> String {
    let which = if all { "All" } else { "Dynamic" };
    let mut text = match entity {
        Entity::One(named, name) => format!("{which} configs for {} {name} are:\n", named.noun()),
        Entity::Broker(id) => format!("{which} configs for broker {id} are:\n"),
        Entity::Loggers(id) => format!("{which} configs for broker-logger {id} are:\n"),
        Entity::Every(_) | Entity::BrokerDefault | Entity::EveryBroker => {
            "Default configs for brokers in the cluster are:\n".to_owned()
        }
    };
    let shown = |config: &&DescribeConfigsResourceResult| all || config.config_source == entity.dynamic_source();
    let mut configs: Vec<&DescribeConfigsResourceResult> = configs.iter().filter(shown).collect();
    configs.sort_by(|a, b| a.name.cmp(&b.name));
    for config in configs {
        let value = |value: &Option<String>| value.clone().unwrap_or_else(|| "null".to_owned());
        let source = |source: i8| usize::try_from(source).ok().and_then(|at| SOURCES.get(at)).unwrap_or(&SOURCES[0]);
        let synonyms = config.synonyms.iter();
        let synonyms: Vec<String> = synonyms
            .map(|synonym| format!("{}:{}={}", source(synonym.source), synonym.name, value(&synonym.value)))
            .collect();
        text.push_str(&format!(
            "  {}={} sensitive={} synonyms={{{}}}\n",
            config.name,
            value(&config.value),
            config.is_sensitive,
            synonyms.join(", ")
        ));
    }
    text
}

pub(crate) async fn configs_of(
    client: &mut AdminClient,
    entity: &Entity,
) -> Result<Vec<DescribeConfigsResourceResult>, ToolError> {
    let make = |_| DescribeConfigsRequest {
        resources: vec![DescribeConfigsResource {
            resource_type: entity.resource_type(),
            resource_name: entity.resource_name(),
            configuration_keys: None,
        }]
        .into(),
        include_synonyms: true,
        include_documentation: false,
    };
    let answer = client.call(entity.target(), ANY_VERSION, make, |_| false).await?;
    let result =
        answer.results.into_iter().next().ok_or_else(|| ToolError::new("the response contains no resource"))?;
    check(result.error_code, result.error_message)?;
    Ok(result.configs)
}

async fn alter(client: &mut AdminClient, entity: &Entity, changes: &Changes) -> Result<String, ToolError> {
    let present = configs_of(client, entity).await?;
    let is_set = |key: &&String| {
        present.iter().any(|config| config.name == **key && config.config_source == entity.dynamic_source())
    };
    let is_loggers = matches!(entity, Entity::Loggers(_));
    let must_exist = changes.delete.iter().chain(changes.set.iter().map(|(name, _)| name).filter(|_| is_loggers));
    let unknown: Vec<&str> = must_exist.filter(|key| !is_set(key)).map(String::as_str).collect();
    if !unknown.is_empty() {
        let kind = if is_loggers { "broker logger" } else { "config" };
        return Err(ToolError(format!("Invalid {kind}(s): {}", unknown.join(","))));
    }
    let changed = changes.set.iter().map(|(name, value)| set(name, value.clone()));
    let changed = changed.chain(changes.delete.iter().map(|name| delete(name)));
    let resource = resource(entity.resource_type(), &entity.resource_name(), changed);
    let target =
        if matches!(entity, Entity::Broker(_) | Entity::Loggers(_)) { entity.target() } else { Target::Controller };
    alter_resources(client, target, vec![resource]).await?;
    Ok(match entity {
        Entity::One(named, name) => format!("Completed updating config for {} {name}.\n", named.noun()),
        Entity::Broker(id) => format!("Completed updating config for broker {id}.\n"),
        Entity::Loggers(id) => format!("Completed updating config for broker-logger {id}.\n"),
        _ => "Completed updating default config for brokers in the cluster.\n".to_owned(),
    })
}

/// The change that sets a config.
pub(crate) fn set(name: &str, value: String) -> AlterableConfig {
    AlterableConfig { name: name.to_owned(), config_operation: SET, value: Some(value) }
}

/// The change that takes a config back.
pub(crate) fn delete(name: &str) -> AlterableConfig {
    AlterableConfig { name: name.to_owned(), config_operation: DELETE, value: Some(String::new()) }
}

/// Changes of one topic or broker.
pub(crate) fn resource(
    resource_type: i8,
    name: &str,
    changes: impl IntoIterator<Item = AlterableConfig>,
) -> AlterConfigsResource {
    AlterConfigsResource { resource_type, resource_name: name.to_owned(), configs: changes.into_iter().collect() }
}

/// Changes configs of several resources. Those of a broker are for itself.
pub(crate) async fn alter_resources(
    client: &mut AdminClient,
    target: Target<'_>,
    resources: Vec<AlterConfigsResource>,
) -> Result<(), ToolError> {
    let make = |_| IncrementalAlterConfigsRequest { resources: resources.clone(), validate_only: false };
    let is_stale = |answer: &IncrementalAlterConfigsResponse| {
        answer.responses.iter().any(|resource| is_not_controller(resource.error_code))
    };
    let answer = client.call(target, ANY_VERSION, make, is_stale).await?;
    answer.responses.into_iter().try_for_each(|result| check(result.error_code, result.error_message))
}

#[cfg(test)]
mod tests;
