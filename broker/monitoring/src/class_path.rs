//! Searches the class path that Kafka's JVM would have had.

use std::{
    collections::BTreeSet,
    fs::File,
    io::{self, ErrorKind, Read, Seek, SeekFrom},
    path::{Path, PathBuf},
};

use kedge_config::java_agents::JavaAgent;

use crate::{error::AgentError, jvm::Jvm};

/// The last record of a ZIP file begins with this, and has at most so many bytes.
const ZIP_END_SIGNATURE: &[u8] = b"PK\x05\x06";
const ZIP_END_BYTES_MAX: u64 = 22 + 65_535;

/// Whether the class path has a resource. A directory or JAR file that cannot be read is an error, because it might have it.
pub(crate) fn has_resource(name: &str, agent: &JavaAgent, jvm: Jvm<'_>) -> Result<bool, AgentError> {
    for entry in entries(agent, jvm)? {
        let is_listed = if entry.is_dir() { entry.join(name).try_exists() } else { jar_lists(&entry, name) };
        if unless_missing(is_listed, &entry)? == Some(true) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The directories and JAR files that may have been on the class path. Kafka's start script adds `libs` to `CLASSPATH`. That
/// directory is looked for in `KAFKA_HOME`, in Kedge's own installation, and around the agent.
fn entries(agent: &JavaAgent, jvm: Jvm<'_>) -> Result<BTreeSet<PathBuf>, AgentError> {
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
        if let Some(directory) = entry.strip_suffix('*') {
            // A JVM's wildcard takes only JAR files, whereas Kafka's start script takes everything in `libs`.
            let is_jar = |path: &PathBuf| path.extension().is_some_and(|it| it == "jar" || it == "JAR");
            entries.extend(files_in(&Path::new(".").join(directory))?.into_iter().filter(is_jar));
        } else {
            entries.insert(entry.into());
        }
    }
    Ok(entries)
}

fn files_in(directory: &Path) -> Result<Vec<PathBuf>, AgentError> {
    let files = directory.read_dir().and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
    Ok(unless_missing(files, directory)?.unwrap_or_default())
}

/// None if `path` does not exist.
fn unless_missing<T>(read: io::Result<T>, path: &Path) -> Result<Option<T>, AgentError> {
    match read {
        Ok(value) => Ok(Some(value)),
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => Ok(None),
        Err(error) => Err(AgentError::Unreadable {
            file: format!("the class path entry {}", path.display()),
            problem: error.to_string(),
        }),
    }
}

/// Whether a JAR file has an entry whose name contains `name`. A JAR stores its names uncompressed, and lists them at its end.
pub(crate) fn jar_lists(jar: &Path, name: &str) -> io::Result<bool> {
    Ok(jar.metadata()?.is_file() && read_zip_directory(jar)?.windows(name.len()).any(|it| it == name.as_bytes()))
}

/// The end of a ZIP file, with at least its central directory.
fn read_zip_directory(path: &Path) -> io::Result<Vec<u8>> {
    let mut file = File::open(path)?;
    let mut read_last = |count: u64| -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        file.seek(SeekFrom::Start(file.metadata()?.len().saturating_sub(count)))?;
        file.read_to_end(&mut bytes).map(|_| bytes)
    };
    let end = read_last(ZIP_END_BYTES_MAX)?;
    // The size of the directory ends 16 bytes into the last record.
    let size =
        end.windows(16).rfind(|record| record.starts_with(ZIP_END_SIGNATURE)).and_then(|record| record.last_chunk());
    read_last(size.map_or(0, |size| u32::from_le_bytes(*size).into()) + ZIP_END_BYTES_MAX)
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
        let jar =
            [b"content".as_slice(), &[0; 200_000], &directory, ZIP_END_SIGNATURE, &[0; 8], &size, &[0; 6]].concat();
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
