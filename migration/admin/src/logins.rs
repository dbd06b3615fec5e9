//! The credentials of a command that connects to both brokers and controllers, and the listeners that have rejected them.
//!
//! Most commands ask many nodes and tolerate some that do not answer. A node that rejects the login is not down, and waiting does not
//! help. So the connectors record every outcome, and a command calls [`Logins::check`] before it waits or draws a conclusion from a
//! missing answer.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::Arc,
};

use clap::Args;
use kedge_client::tool::{ToolError, connector_by, connector_with, read_client_keys};
use kedge_migration::{codes, node_api::ProblemView};
use kedge_net::{
    client::is_refusal,
    connector::{self, SharedConnector},
};
use kedge_report::view;
use kedge_security::ListenerKeys;
use parking_lot::Mutex;

use crate::variables;

const COMMAND_CONFIG: &str = "--command-config";
const CONTROLLER_CONFIG: &str = "--controller-config";
const BROKER: &str = "broker";
const CONTROLLER: &str = "controller";
/// How many nodes an error names. The others usually have the same reason.
const NODES_SHOWN: usize = 3;

/// The client properties files of a command.
#[derive(Clone, Debug, Default, Args)]
pub struct LoginArgs {
    /// A client properties file with security.protocol, ssl.* and sasl.* settings, as for Kafka's tools.
    #[arg(long, value_name = "FILE")]
    pub command_config: Option<PathBuf>,
    /// A client properties file for connections to a controller listener. The default is the file of --command-config.
    #[arg(long, value_name = "FILE")]
    pub controller_config: Option<PathBuf>,
    /// The command connects to no controller, and so must not fail on their file.
    #[arg(skip)]
    is_for_brokers: bool,
}

impl LoginArgs {
    /// For a command that connects to no controller.
    pub fn for_brokers(command_config: Option<PathBuf>) -> LoginArgs {
        LoginArgs { command_config, controller_config: None, is_for_brokers: true }
    }

    /// The file of `--command-config`, or else of its environment variable.
    pub fn command_config(&self) -> Option<PathBuf> {
        self.command_config.clone().or_else(|| variables::get(variables::COMMAND_CONFIG).map(PathBuf::from))
    }

    /// The file of `--controller-config`, or else of its environment variable.
    pub fn controller_config(&self) -> Option<PathBuf> {
        let variable = variables::get(variables::CONTROLLER_CONFIG).filter(|_| !self.is_for_brokers);
        self.controller_config.clone().or(variable.map(PathBuf::from))
    }

    /// The options as they were given, for a command that the operator can paste into a shell.
    pub fn options(&self) -> Vec<String> {
        let given = [(COMMAND_CONFIG, &self.command_config), (CONTROLLER_CONFIG, &self.controller_config)];
        let option = |(option, file): (&str, &Option<PathBuf>)| {
            Some(format!("{option} {}", view::quoted(&file.as_ref()?.to_string_lossy())))
        };
        given.into_iter().filter_map(option).collect()
    }

    /// Reads the files, and builds the connectors.
    pub fn resolve(&self) -> Result<Logins, ToolError> {
        let command_config = self.command_config();
        let client_keys = read_client_keys(command_config.as_deref())?;
        let for_brokers = connector_with(&client_keys, command_config.as_deref())?;
        let brokers_option = describe_option(COMMAND_CONFIG, command_config.as_deref());
        let (for_controllers, controllers_option) = match (&self.controller_config(), &command_config) {
            (Some(file), _) => (connector_by(Some(file))?, describe_option(CONTROLLER_CONFIG, Some(file))),
            (None, Some(_)) => (for_brokers.clone(), format!("{brokers_option} and without {CONTROLLER_CONFIG}")),
            (None, None) => (for_brokers.clone(), format!("without {COMMAND_CONFIG} or {CONTROLLER_CONFIG}")),
        };
        let outcomes = Outcomes::default();
        Ok(Logins {
            brokers: outcomes.record(for_brokers, BROKER, brokers_option.clone()),
            controllers: outcomes.record(for_controllers, CONTROLLER, controllers_option),
            client_keys,
            brokers_option,
            outcomes,
        })
    }
}

fn describe_option(option: &str, file: Option<&Path>) -> String {
    file.map_or_else(|| format!("without {option}"), |file| format!("with {option} {}", file.display()))
}

#[derive(Debug)]
struct Outcome {
    /// [`BROKER`] or [`CONTROLLER`].
    role: &'static str,
    /// Where and why the login was rejected. None if it was accepted.
    rejection: Option<String>,
}

/// The latest login at each address. An address that could not be reached has no entry.
#[derive(Clone, Debug, Default)]
struct Outcomes(Arc<Mutex<BTreeMap<String, Outcome>>>);

impl Outcomes {
    fn record(&self, connector: SharedConnector, role: &'static str, option: String) -> SharedConnector {
        let outcomes = self.clone();
        connector::observed(connector, move |address, error| {
            if error.is_none_or(is_refusal) {
                let rejection = error.map(|error| format!("the {role} at {address}, {option} ({error})"));
                outcomes.0.lock().insert(address.to_owned(), Outcome { role, rejection });
            } else {
                outcomes.0.lock().remove(address);
            }
        })
    }
}

/// The connectors of a command. Clones share the record of logins.
#[derive(Clone, Debug)]
pub struct Logins {
    /// For the brokers' listeners.
    pub brokers: SharedConnector,
    /// For controller listeners.
    pub controllers: SharedConnector,
    /// The properties of `--command-config`.
    pub client_keys: ListenerKeys,
    brokers_option: String,
    outcomes: Outcomes,
}

impl Logins {
    /// Records the logins of another connector that was made from `--command-config`.
    pub fn also_to_brokers(&self, connector: SharedConnector) -> SharedConnector {
        self.outcomes.record(connector, BROKER, self.brokers_option.clone())
    }

    /// Fails with KM710 if any listener has rejected the latest login.
    pub fn check(&self) -> Result<(), ToolError> {
        fail_if_any(self.outcomes.0.lock().values().filter_map(|outcome| outcome.rejection.clone()))
    }

    /// Like [`Self::check`], but only for controller listeners.
    pub fn check_controllers(&self) -> Result<(), ToolError> {
        let outcomes = self.outcomes.0.lock();
        fail_if_any(outcomes.values().filter(|it| it.role == CONTROLLER).filter_map(|it| it.rejection.clone()))
    }

    /// Like [`Self::check`], but only for the listeners at `addresses`.
    pub fn check_at<'a>(&self, addresses: impl IntoIterator<Item = &'a String>) -> Result<(), ToolError> {
        fail_if_any(self.rejections(addresses))
    }

    /// Fails with KM710 for the brokers that have rejected the login on a listener and accepted it on none. Each item is the
    /// addresses of one broker, whose listeners may know different users.
    pub fn check_brokers(&self, brokers: impl IntoIterator<Item = Vec<String>>) -> Result<(), ToolError> {
        let locked_out = brokers.into_iter().filter(|addresses| !self.is_accepted_at_any(addresses));
        fail_if_any(locked_out.flat_map(|addresses| self.rejections(&addresses)))
    }

    /// Fails with KM710 for brokers that have no listener the command can use. Each item is a broker ID and its listeners' protocols.
    pub fn check_protocols(&self, unusable: impl Iterator<Item = (i32, String)>) -> Result<(), ToolError> {
        let option = &self.brokers_option;
        fail_if_any(unusable.map(|(id, protocols)| format!("broker {id}, {option} (its listeners use {protocols})")))
    }

    /// Describes each rejected login at `addresses`.
    pub fn rejections<'a>(&self, addresses: impl IntoIterator<Item = &'a String>) -> Vec<String> {
        let outcomes = self.outcomes.0.lock();
        addresses.into_iter().filter_map(|address| outcomes.get(address)?.rejection.clone()).collect()
    }

    pub fn is_accepted_at_any<'a>(&self, addresses: impl IntoIterator<Item = &'a String>) -> bool {
        let outcomes = self.outcomes.0.lock();
        addresses.into_iter().any(|address| outcomes.get(address).is_some_and(|it| it.rejection.is_none()))
    }
}

fn fail_if_any(rejections: impl IntoIterator<Item = String>) -> Result<(), ToolError> {
    let problem = ProblemView::new(codes::LOGIN_FAILED, rejections.into_iter().take(NODES_SHOWN));
    match problem.count {
        0 => Ok(()),
        _ => Err(ToolError::new(view::problems(&[problem]).trim_end())),
    }
}
