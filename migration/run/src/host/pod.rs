//! Performs a task in a broker's container.
//!
//! An image writes the broker's settings at each start, and the new programs run without it. So the settings are saved on the volume.

use std::{
    collections::BTreeMap,
    fs,
    net::Ipv4Addr,
    path::{Path, PathBuf},
};

use kedge_config::{
    Properties,
    kraft::{NodeFile, property_line},
};
use kedge_plan::steps::Setup;
use rustix::process::{Pid, Signal, geteuid, kill_process};

use super::{
    HostError,
    files::{Access, create_dir, read_optional, replace_file},
    json,
    process::{self, NodeProcess},
    refuse,
    saved_files::SavedFiles,
    script, service_user,
};
use crate::protocol::{Assignment, Job, KRAFT_FILE, Launch, POD_LOG_DIR, PodFacts, PodTask, Task, TaskOutput, Volume};

const LAUNCH_FILE: &str = "launch.json";
/// Start scripts add to these. The other variables of the process come from the StatefulSet, or belong to the original image.
const SAVED_VARIABLES: [&str; 7] = [
    "JMX_PORT",
    "KAFKA_HEAP_OPTS",
    "KAFKA_JMX_OPTS",
    "KAFKA_JVM_PERFORMANCE_OPTS",
    "KAFKA_OPTS",
    "KRB5_CONFIG",
    "SSL_CERT_FILE",
];
/// Where Debian and Red Hat keep the certificate authorities that are trusted without a truststore.
const CA_FILES: [&str; 2] = ["/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt"];
const KERBEROS_FILE: &str = "/etc/krb5.conf";
const ADDRESS_KEYS: [&str; 4] = ["listeners", "advertised.listeners", "host.name", "advertised.host.name"];

fn find_broker() -> Result<Option<NodeProcess>, HostError> {
    NodeProcess::find(&process::all()?)
}

/// Kubernetes signals only the first process, which may be a shell that passes nothing on.
pub(super) fn forward_signal() -> Result<(), HostError> {
    let broker = find_broker()?.filter(|it| it.command_line.is_java && it.id.pid != 1);
    // By now, this may be the next pod of the same name.
    let is_original = |it: &NodeProcess| it.command_line.file.as_ref().is_some_and(|file| !file.ends_with(KRAFT_FILE));
    let Some(pid) = broker.filter(is_original).and_then(|it| Pid::from_raw(it.id.pid.try_into().ok()?)) else {
        return Ok(());
    };
    kill_process(pid, Signal::TERM).map_err(|error| HostError::Refused(error.to_string()))
}

pub(super) fn perform(task: PodTask) -> Result<TaskOutput, HostError> {
    let PodTask { assignment, setup, runs_original, facts, task } = task;
    let dir = assignment.node_dir();
    // The root file system may be read-only.
    let temporary = tempfile::tempdir_in(&dir).map_err(HostError::at(&dir))?;
    let is_check = matches!(task, Task::Check(_));
    let mut saved = SavedFiles::new(&facts, if is_check { temporary.path() } else { &dir }.join("original"));
    let mut warnings: Vec<String> = Vec::new();
    let mut launch = if runs_original { save_settings(&facts, &mut saved, &mut warnings)? } else { read_launch(&dir)? };
    if runs_original && !is_check {
        write_scripts(&assignment, &launch)?;
    }
    let own =
        std::env::vars_os().filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)));
    launch.environment = own.chain(launch.environment).collect();
    launch.environment.insert("TMPDIR".to_owned(), temporary.path().display().to_string());
    let mut output = service_user::enter_environment(Box::new(Job { assignment, launch, setup, task }))?;
    output.warnings.extend(warnings.into_iter().chain(saved.warning()));
    Ok(output)
}

fn read_launch(dir: &Path) -> Result<Launch, HostError> {
    let path = dir.join(LAUNCH_FILE);
    match read_optional(&path)?.and_then(|text| serde_json::from_str(&text).ok()) {
        Some(launch) => Ok(launch),
        None => refuse(format!("{} is missing or damaged; check directory in the inventory", path.display())),
    }
}

/// The pod cannot be reached when it fails to start, so every script is written in advance.
fn write_scripts(assignment: &Assignment, launch: &Launch) -> Result<(), HostError> {
    create_dir(&assignment.files_dir())?;
    for setup in [Setup::Migration, Setup::KedgeKraft, Setup::Apache4] {
        let path = script::path(assignment, setup).expect("it is not the original setup");
        replace_file(&path, script::text(assignment, launch, setup), Access::Private)?;
    }
    replace_file(&assignment.node_dir().join(LAUNCH_FILE), json(launch).to_string(), Access::Private)
}

fn save_settings(
    facts: &PodFacts,
    saved: &mut SavedFiles<'_>,
    warnings: &mut Vec<String>,
) -> Result<Launch, HostError> {
    let Some(broker) = find_broker()? else {
        return refuse("its container has no running broker. Wait for it, or check container in the inventory");
    };
    let launch = broker.launch()?;
    if launch.uid != geteuid().as_raw() {
        return refuse(format!(
            "its image switches to the user {}; set that as runAsUser in the StatefulSet",
            launch.uid
        ));
    }
    let path = launch.properties_file.as_deref().expect("a running broker has a file");
    let file = Properties::from_bytes(&fs::read(path).map_err(HostError::at(path))?)
        .map_err(|error| HostError::Refused(format!("{}: {error}", path.display())))?;
    let overrides = launch.overrides.iter().map(|(key, value)| (key.as_str(), value.as_str()));
    let settings: BTreeMap<&str, &str> = file.iter().chain(overrides).collect();
    let mut text = String::new();
    for (key, value) in settings {
        check_setting(facts, key, value.trim())?;
        warnings.extend(address_warning(key, value));
        text += &property_line(key, &saved.redirect(value)?);
    }
    check_log_dirs(facts, &text)?;
    let environment = save_environment(facts, &launch, saved)?;
    Ok(Launch {
        working_dir: "/".into(),
        environment,
        properties_file: Some(saved.write(Path::new("server.properties"), text.as_bytes())?),
        overrides: BTreeMap::new(),
        libraries_dir: None,
        ..launch
    })
}

fn save_environment(
    facts: &PodFacts,
    launch: &Launch,
    saved: &mut SavedFiles<'_>,
) -> Result<BTreeMap<String, String>, HostError> {
    let mut variables = launch.environment.clone();
    variables.retain(|name, _| SAVED_VARIABLES.contains(&name.as_str()));
    // The broker uses these files of its image without naming them.
    if let Some(file) = CA_FILES.iter().find(|file| Path::new(file).is_file()) {
        variables.entry("SSL_CERT_FILE".to_owned()).or_insert_with(|| (*file).to_owned());
    }
    let options = variables.entry("KAFKA_OPTS".to_owned()).or_default();
    if Path::new(KERBEROS_FILE).is_file() && !options.contains("-Djava.security.krb5.conf=") {
        *options += &format!(" -Djava.security.krb5.conf={KERBEROS_FILE}");
    }
    for value in variables.values_mut() {
        // Java's default is the address of the present pod.
        let is_outdated = |word: &str| {
            word.strip_prefix("-Djava.rmi.server.hostname=")
                .is_some_and(|host| facts.changing_addresses.iter().any(|it| it == host))
        };
        *value = saved.redirect(&value.split(' ').filter(|word| !is_outdated(word)).collect::<Vec<_>>().join(" "))?;
    }
    variables.insert("LOG_DIR".to_owned(), POD_LOG_DIR.to_owned());
    // Java 17 does not start with Java 8's options for the GC log.
    variables.insert("KAFKA_GC_LOG_OPTS".to_owned(), String::new());
    Ok(variables)
}

/// A node's public address cannot be told from that of a load balancer.
fn address_warning(key: &str, value: &str) -> Option<String> {
    let address =
        value.split(['/', ':']).find_map(|part| part.parse::<Ipv4Addr>().ok().filter(|it| !it.is_loopback()))?;
    key.starts_with("advertised.")
        .then(|| format!("It will keep advertising {address}, also on another Kubernetes node."))
}

fn check_setting(facts: &PodFacts, key: &str, value: &str) -> Result<(), HostError> {
    let is_named = |address: &&String| {
        value == *address || value.contains(&format!("/{address}:")) || value.contains(&format!("[{address}]"))
    };
    if let Some(address) = facts.changing_addresses.iter().find(is_named).filter(|_| ADDRESS_KEYS.contains(&key)) {
        return refuse(format!(
            "{key} contains {address}, which can change with the next pod. Use a stable name, or follow docs/kubernetes.md"
        ));
    }
    if key.ends_with("store.location") && value.starts_with(|c| c != '/' && c != '$') {
        return refuse(format!("{key} must be an absolute path, because the working directory changes with the image"));
    }
    Ok(())
}

fn check_log_dirs(facts: &PodFacts, settings: &str) -> Result<(), HostError> {
    let properties = Properties::parse(settings).map_err(|error| HostError::Refused(error.to_string()))?;
    let file = NodeFile::read(&properties).map_err(|error| HostError::Refused(error.to_string()))?;
    let metadata_dir = properties.get("metadata.log.dir").map(|dir| PathBuf::from(dir.trim()));
    // A symbolic link of the original image is gone in the next one, and one on a volume may lead out of it.
    let is_persistent =
        |dir: &PathBuf| dir.canonicalize().iter().chain([dir]).all(|path| facts.volume_of(path) == Volume::Persistent);
    match file.log_dirs.iter().chain(&metadata_dir).find(|dir| !is_persistent(dir)) {
        Some(dir) => refuse(format!(
            "its log directory {} is not on the pod's own volume claim, and could be lost with the pod",
            dir.display()
        )),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn facts() -> PodFacts {
        let mounts = [("/claim".into(), Volume::Persistent), ("/claim/scratch".into(), Volume::Temporary)];
        PodFacts { mounts: mounts.into(), changing_addresses: vec!["10.0.0.1".to_owned()] }
    }

    #[test]
    fn logs_that_end_with_the_pod_are_refused() {
        let check = |dirs: &str| check_log_dirs(&facts(), &format!("zookeeper.connect=zk:2181\n{dirs}"));
        check("log.dirs=/claim/a,/claim/b").unwrap();
        for dirs in
            ["", "log.dirs=/claim/a,/claim/scratch/b", "log.dir=/claimed", "log.dirs=/claim/a\nmetadata.log.dir=/m"]
        {
            assert!(check(dirs).unwrap_err().to_string().contains("could be lost"), "{dirs}");
        }
    }

    #[test]
    fn settings_that_hold_only_for_this_pod_are_refused() {
        assert!(check_setting(&facts(), "advertised.listeners", "A://kafka-0:1,B://10.0.0.1:2").is_err());
        assert!(check_setting(&facts(), "advertised.listeners", "B://10.0.0.12:2").is_ok());
        assert!(check_setting(&facts(), "ssl.keystore.location", "certs/a.jks").is_err());
        assert!(check_setting(&facts(), "ssl.keystore.location", "${env:STORE}").is_ok());
    }
}
