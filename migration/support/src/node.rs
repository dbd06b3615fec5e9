//! Reads the settings, the log files and the metrics of a node on this host. The caller has found out where they are.

use std::{collections::BTreeMap, io::ErrorKind, path::PathBuf, sync::Arc};

use kedge_config::{
    address, host_and_port,
    java_agents::{AgentKind, JavaAgent, all_jvm_options},
    key_spec,
};

use crate::{
    collection::Gathered,
    files::View,
    http::{self, ADMIN_KEY, Server},
    limits::{Limits, block_on, within},
    logs,
    redact::{Content, Setting},
    settings::{self, ONLY_FORMS, Variables},
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Program {
    Kedge,
    ApacheKafka,
}

/// A file, and its name in the bundle.
pub type NamedPath = (&'static str, PathBuf);

#[derive(Default)]
pub struct Node {
    pub view: View,
    /// None if it does not run, or if its ports cannot be reached from here.
    pub program: Option<Program>,
    /// The properties file with which it runs.
    pub file: Option<PathBuf>,
    /// These need not exist.
    pub other_files: Vec<NamedPath>,
    pub overrides: BTreeMap<String, String>,
    pub variables: Variables,
    /// Only its secrets and its agents are used.
    pub command_line: String,
    /// The directory of Kafka's log files. It need not exist.
    pub log_files_dir: Option<PathBuf>,
    /// These need not exist.
    pub log_files: Vec<NamedPath>,
}

impl Node {
    /// Adds to what the caller has found, which may include a log.
    pub fn gather(self, limits: Limits, gathered: &mut Gathered) {
        let node = Arc::new(self);
        let for_settings = node.clone();
        let admin_address = match within(limits.step, move || for_settings.settings()) {
            Ok((part, admin_address)) => {
                gathered.extend(part);
                admin_address
            }
            Err(error) => {
                gathered.miss("the settings", format!("{error}. {ONLY_FORMS}"));
                None
            }
        };
        let for_logs = node.clone();
        gathered.step("the log files", limits.step, move |part| for_logs.logs(limits, part));
        if !gathered.has_log() {
            gathered.miss("the log", "no log was found. \"Logs\" in docs/support-bundle.md says where it is searched");
        }
        if let Some((server, address)) = gathered.or_miss("the metrics", node.metrics_server(admin_address)) {
            let part = block_on(http::gather(server, &address, "", limits.step));
            let part = gathered.or_miss("the metrics", part);
            gathered.extend(part.unwrap_or_default());
        }
    }

    fn jvm_options(&self) -> String {
        format!("{} {}", all_jvm_options(|name| self.variables.get(name).cloned()), self.command_line)
    }

    /// Also returns the value of `kedge.admin.listen`, if it is known.
    fn settings(&self) -> (Gathered, Option<String>) {
        let mut gathered = Gathered::default();
        let mut admin_address = None;
        let add = |gathered: &mut Gathered, name: &str, origin: String, settings: Vec<Setting>| {
            settings::learn_references(&settings, &self.view, &self.variables, gathered);
            gathered.add(format!("settings/{name}"), origin, Content::Settings(vec![(String::new(), settings)]));
        };
        match self.file.as_ref().map(|path| (path.display(), settings::read(&self.view, path))) {
            Some((path, Ok(settings))) => {
                let set = settings.iter().rfind(|it| it.key == ADMIN_KEY).and_then(|it| it.value.clone());
                admin_address = set.or_else(|| key_spec(ADMIN_KEY)?.default.map(str::to_owned));
                add(&mut gathered, "in-use.properties", path.to_string(), settings);
            }
            Some((path, Err(error))) => gathered.miss("the settings", format!("{path}: {error}. {ONLY_FORMS}")),
            None => gathered.miss("the settings", format!("its properties file is not known. {ONLY_FORMS}")),
        }
        for (name, path) in self.other_files.iter().filter(|(_, path)| Some(path) != self.file.as_ref()) {
            match settings::read(&self.view, path) {
                Ok(settings) => add(&mut gathered, name, path.display().to_string(), settings),
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                Err(error) => gathered.miss(path.display(), error),
            }
        }
        if !self.overrides.is_empty() {
            let settings = self.overrides.iter().map(|(key, value)| Setting::new(key, value)).collect();
            add(&mut gathered, "overrides.properties", "the --override options".to_owned(), settings);
        }
        if !self.variables.is_empty() {
            let variables = Content::Environment(self.variables.clone());
            gathered.add("settings/environment.txt", "the environment of the node", variables);
        }
        settings::learn_jvm_options(&self.jvm_options(), &self.view, &mut gathered);
        (gathered, self.overrides.get(ADMIN_KEY).cloned().or(admin_address))
    }

    fn logs(&self, limits: Limits, gathered: &mut Gathered) {
        for (name, path) in &self.log_files {
            let tail = kedge_files::optional(self.view.read_log(path, limits.log_bytes));
            if let Some(tail) = gathered.or_miss(path.display(), tail).flatten() {
                gathered.add(format!("logs/{name}"), path.display(), Content::Log(tail));
            }
        }
        self.log_files_dir.iter().for_each(|dir| logs::gather_dir(&self.view, dir, limits.log_bytes, gathered));
    }

    fn metrics_server(&self, admin_address: Option<String>) -> Result<(Server, String), &'static str> {
        let program = self.program.ok_or("the node does not run, or only root or its own user can see it")?;
        let admin = admin_address.filter(|_| program == Program::Kedge).and_then(|it| local_address(&it));
        let exporter = || {
            let agents = JavaAgent::in_options(&self.jvm_options());
            let agent = agents.iter().find(|agent| agent.kind() == AgentKind::JmxExporter)?;
            // Its arguments are `[HOST:]PORT:FILE`.
            let (address, _) = agent.arguments.rsplit_once(':')?;
            local_address(&if address.contains(':') { address.to_owned() } else { format!(":{address}") })
        };
        match (admin, program) {
            (Some(address), _) => Ok((Server::Kedge, address)),
            (None, Program::Kedge) => {
                exporter().map(|it| (Server::JmxExporter, it)).ok_or("the node has no admin port")
            }
            (None, _) => exporter().map(|it| (Server::JmxExporter, it)).ok_or("Apache Kafka runs without jmx_exporter"),
        }
    }
}

/// Where a listener can be reached on its own host.
fn local_address(listener: &str) -> Option<String> {
    let (host, port) = host_and_port(listener)?;
    let host = match host.as_str() {
        "" | "0.0.0.0" | "localhost" => "127.0.0.1",
        "::" => "::1",
        other => other,
    };
    Some(address(host, port))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_port_that_the_node_has_is_asked_for_metrics() {
        let address = |program, command_line: &str, admin: &str| {
            let node = Node { program, command_line: command_line.to_owned(), ..Node::default() };
            node.metrics_server(Some(admin.to_owned())).ok().map(|(_, address)| address)
        };
        let (kedge, apache) = (Some(Program::Kedge), Some(Program::ApacheKafka));
        let agent = "java -javaagent:/jmx_prometheus.jar=7071:/rules.yml";
        assert_eq!(address(kedge, agent, "0.0.0.0:1").as_deref(), Some("127.0.0.1:1"));
        assert_eq!(address(kedge, agent, "").as_deref(), Some("127.0.0.1:7071"));
        assert_eq!(address(apache, agent, "0.0.0.0:1").as_deref(), Some("127.0.0.1:7071"));
        assert_eq!([address(apache, "", "0.0.0.0:1"), address(None, agent, "0.0.0.0:1")], [None, None]);
    }
}
