//! Looks for Jolokia's access policy on the class path of a running Apache Kafka broker.
//!
//! Kedge does not serve a port that had a policy. It cannot search that class path itself: a start script or the former image made it.

use std::path::{Path, PathBuf};

use kedge_config::{
    class_path::{self, UnreadableEntry},
    java_agents::{AgentKind, JOLOKIA_POLICY_FILE, JavaAgent},
};

/// The options that add to a class path, or replace it, in one word.
const PATH_OPTIONS: [&str; 3] = ["--class-path=", "-Djava.class.path=", "-Xbootclasspath/a:"];

/// The directory or JAR file that has the policy, or that cannot be read. None if the JVM runs no Jolokia agent.
pub(super) fn find(jvm_options: &[&str], class_path: Option<&str>, working_dir: &Path) -> Option<PathBuf> {
    let agents = JavaAgent::in_options(&jvm_options.join(" "));
    if !agents.iter().any(|agent| agent.kind() == AgentKind::Jolokia) {
        return None;
    }
    let in_options =
        jvm_options.iter().filter_map(|word| PATH_OPTIONS.iter().find_map(|option| word.strip_prefix(option)));
    let entries = class_path.into_iter().chain(in_options).flat_map(|path| path.split(':'));
    // A JVM appends the JAR file of every agent to its class path.
    entries.chain(agents.iter().map(|agent| agent.jar.as_str())).find_map(|entry| {
        let found = class_path::expand(entry, working_dir).and_then(|it| class_path::find(JOLOKIA_POLICY_FILE, it));
        found.unwrap_or_else(|UnreadableEntry { path, .. }| Some(path))
    })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    const AGENT: &str = "-javaagent:/none/jolokia.jar";

    #[test]
    fn the_policy_is_found_wherever_the_jvm_would_find_it() {
        let home = tempfile::tempdir().unwrap();
        let home = home.path();
        let (config, jar) = (home.join("config"), home.join("share/site.jar"));
        fs::create_dir(&config).unwrap();
        fs::create_dir(home.join("share")).unwrap();
        fs::write(config.join(JOLOKIA_POLICY_FILE), "").unwrap();
        fs::write(&jar, JOLOKIA_POLICY_FILE).unwrap();

        assert_eq!(find(&[AGENT], Some("none:config"), home).as_ref(), Some(&config));
        assert_eq!(find(&[AGENT], Some(":none"), &config).as_ref(), Some(&config));
        assert_eq!(find(&[AGENT, "-Xbootclasspath/a:config"], None, home).as_ref(), Some(&config));
        assert_eq!(find(&[AGENT], Some("share/*"), home).as_ref(), Some(&jar));
        assert_eq!(find(&[AGENT, "-javaagent:share/site.jar"], None, home).as_ref(), Some(&jar));
        assert_eq!(find(&[AGENT], Some("none:share"), home), None);
        assert_eq!(find(&["-Xmx1G"], Some("config"), home), None, "there is no port to protect");
    }

    #[test]
    fn an_entry_that_cannot_be_read_counts_as_a_policy() {
        let home = tempfile::tempdir().unwrap();
        let jar = home.path().join("site.jar");
        // Not even root can read a link to itself.
        std::os::unix::fs::symlink(&jar, &jar).unwrap();
        assert_eq!(find(&[AGENT], Some("site.jar"), home.path()), Some(jar));
    }
}
