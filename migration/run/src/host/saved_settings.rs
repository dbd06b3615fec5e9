//! Saves the settings of a broker in a container, and refuses those that would be wrong in its next container.

use std::{
    collections::BTreeMap,
    fs,
    net::Ipv4Addr,
    path::{Path, PathBuf},
};

use kedge_config::{
    Properties,
    java_agents::{JOLOKIA_POLICY_VARIABLE, JVM_VARIABLES},
    jvm_monitoring::has_monitoring,
    kraft::{NodeFile, property_line},
};

use super::{
    HostError, refuse,
    saved_files::{SavedFiles, with_absolute_agent_paths},
};
use crate::protocol::{Launch, POD_LOG_DIR, PodFacts, Volume};

/// Start scripts add to these. The other variables of the process come from the StatefulSet, or belong to the original image.
pub(super) const SAVED_VARIABLES: [&str; 7] = [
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

/// Returns how the new programs are launched.
pub(super) fn save(
    launch: Launch,
    facts: &PodFacts,
    saved: &mut SavedFiles<'_>,
    warnings: &mut Vec<String>,
) -> Result<Launch, HostError> {
    let path = launch.properties_file.as_deref().expect("a running broker has a file");
    let file = Properties::from_bytes(&fs::read(path).map_err(HostError::at(path))?)
        .map_err(|error| HostError::Refused(format!("{}: {error}", path.display())))?;
    let overrides = launch.overrides.iter().map(|(key, value)| (key.as_str(), value.as_str()));
    let settings: BTreeMap<&str, &str> = file.iter().chain(overrides).collect();
    let is_about_directories = |key: &str| key.contains("log.dir") || key.starts_with("config.providers");
    let of_directories = settings.iter().filter(|(key, _)| is_about_directories(key));
    check_log_dirs(facts, &of_directories.map(|(key, value)| property_line(key, value)).collect::<String>())?;
    let mut text = String::new();
    for (key, value) in settings {
        check_setting(facts, key, value.trim())?;
        warnings.extend(address_warning(key, value));
        text += &property_line(key, &saved.redirect(value)?);
    }
    let environment = save_environment(facts, &launch, saved)?;
    Ok(Launch {
        working_dir: "/".into(),
        environment,
        properties_file: Some(saved.add(Path::new("server.properties"), text.into_bytes())),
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
    variables.retain(|name, value| {
        SAVED_VARIABLES.contains(&name.as_str()) || (JVM_VARIABLES.contains(&name.as_str()) && has_monitoring(value))
    });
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
        let current = value.split(' ').filter(|word| !is_outdated(word)).collect::<Vec<_>>().join(" ");
        *value = saved.redirect(&with_absolute_agent_paths(&current, &launch.working_dir))?;
    }
    // Kedge does not read the policy, so its file is not saved.
    if let Some(entry) = launch.environment.get(JOLOKIA_POLICY_VARIABLE) {
        variables.insert(JOLOKIA_POLICY_VARIABLE.to_owned(), entry.clone());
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
            "{key} contains {address}, which can change with the next container. Use a stable name, or migrate this cluster by hand"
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
            "its log directory {} is not on a volume or a volume claim of its own, and could be lost with the container",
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

    #[test]
    fn an_agent_is_saved_with_its_rules_and_its_keystore() {
        let dir = tempfile::tempdir().unwrap();
        let image = dir.path().display();
        fs::write(dir.path().join("agent.jar"), [0xff]).unwrap();
        fs::write(dir.path().join("store.jks"), [0xfe]).unwrap();
        fs::write(dir.path().join("rules.yml"), format!("filename: {image}/store.jks\n")).unwrap();
        let agent = format!("-javaagent:{image}/agent.jar=7071:rules.yml");
        let environment = JVM_VARIABLES.map(|name| (name.to_owned(), agent.clone())).into();
        let launch = Launch { environment, working_dir: dir.path().to_owned(), ..Launch::default() };
        let facts = facts();
        let mut files = SavedFiles::new(&facts, dir.path().join("saved"));
        let saved = save_environment(&facts, &launch, &mut files).unwrap();

        let copies = format!("{image}/saved/root{image}");
        for name in JVM_VARIABLES {
            assert!(
                saved[name].starts_with(&format!("-javaagent:{copies}/agent.jar=7071:{copies}/rules.yml")),
                "{name}"
            );
        }
        let copy = |name: &str| &files.files[&Path::new(&copies).join(name)];
        assert_eq!(copy("rules.yml"), format!("filename: {copies}/store.jks\n").as_bytes());
        assert_eq!(copy("store.jks"), &[0xfe]);
    }
}
