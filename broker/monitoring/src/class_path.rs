//! Searches the class path that Kafka's JVM would have had.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use kedge_config::{
    class_path::{UnreadableEntry, expand, files_in, find},
    java_agents::JavaAgent,
};

use crate::{error::AgentError, jvm::Jvm};

/// Whether the class path has a resource. A directory or JAR file that cannot be read is an error, because it might have it.
pub(crate) fn has_resource(name: &str, agent: &JavaAgent, jvm: Jvm<'_>) -> Result<bool, AgentError> {
    match entries(agent, jvm).and_then(|entries| find(name, entries)) {
        Ok(found) => Ok(found.is_some()),
        Err(UnreadableEntry { path, error }) => Err(AgentError::Unreadable {
            file: format!("the class path entry {}", path.display()),
            problem: error.to_string(),
        }),
    }
}

/// The directories and JAR files that may have been on the class path. Kafka's start script adds `libs` to `CLASSPATH`. That
/// directory is looked for in `KAFKA_HOME`, in Kedge's own installation, and around the agent.
fn entries(agent: &JavaAgent, jvm: Jvm<'_>) -> Result<BTreeSet<PathBuf>, UnreadableEntry> {
    let jar = Path::new(&agent.jar);
    let homes = [
        jvm.variable("KAFKA_HOME").map(PathBuf::from),
        std::env::current_exe().ok().and_then(|binary| Some(binary.parent()?.parent()?.to_owned())),
    ];
    let mut entries = BTreeSet::from([jar.to_owned()]);
    for home in homes.into_iter().flatten().chain(jar.ancestors().skip(1).take(2).map(Path::to_owned)) {
        entries.extend(files_in(&home.join("libs"))?);
    }
    for entry in jvm.variable("CLASSPATH").unwrap_or_default().split(':').filter(|entry| !entry.is_empty()) {
        entries.extend(expand(entry, Path::new(""))?);
    }
    Ok(entries)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn search(name: &str, (key, value): (&str, &str), jar: &str) -> Result<bool, AgentError> {
        let agent = JavaAgent { jar: jar.to_owned(), arguments: String::new() };
        has_resource(name, &agent, Jvm(&|asked| (asked == key).then(|| value.to_owned())))
    }

    #[test]
    fn a_name_is_found_in_a_large_jar_among_kafkas_libraries() {
        let home = tempfile::tempdir().unwrap();
        let home = home.path().to_str().unwrap();
        let directory = [b"policy.xml".as_slice(), &[0; 200_000]].concat();
        let size = (directory.len() as u32).to_le_bytes();
        let jar = [b"content".as_slice(), &[0; 200_000], &directory, b"PK\x05\x06", &[0; 8], &size, &[0; 6]].concat();
        std::fs::create_dir(format!("{home}/libs")).unwrap();
        std::fs::write(format!("{home}/libs/site.jar"), jar).unwrap();
        assert!(search("policy.xml", ("KAFKA_HOME", home), "a.jar").unwrap());
        assert!(search("policy.xml", ("CLASSPATH", &format!("/none:{home}/libs/*")), "a.jar").unwrap());
        assert!(search("policy.xml", ("", ""), &format!("{home}/libs/a.jar")).unwrap());
        assert!(!search("policy.xml", ("", ""), "a.jar").unwrap());
        assert!(!search("content", ("KAFKA_HOME", home), "a.jar").unwrap());
    }

    #[test]
    fn what_cannot_be_read_is_an_error() {
        for unreadable in ["libs", "libs/site.jar", "libs/classes/policy.xml"] {
            let home = tempfile::tempdir().unwrap();
            let path = home.path().join(unreadable);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            // Not even root can read a link to itself.
            std::os::unix::fs::symlink(&path, &path).unwrap();
            let found = search("policy.xml", ("KAFKA_HOME", home.path().to_str().unwrap()), "a.jar");
            assert!(matches!(found, Err(AgentError::Unreadable { .. })), "{unreadable}: {found:?}");
            let wildcard = format!("{}/*", path.parent().unwrap().display());
            assert_eq!(search("policy.xml", ("CLASSPATH", &wildcard), "a.jar").is_err(), unreadable == "libs/site.jar");
        }
    }
}
