//! What a Java agent would find around it: its JVM's options, its JAR file and its settings files.

use std::{
    fs::File,
    io::{self, Read, Seek, SeekFrom},
    net::{SocketAddr, ToSocketAddrs},
    path::{Path, PathBuf},
};

use kedge_config::java_agents::{JavaAgent, all_jvm_options};
use kedge_security::sasl::jaas::jvm_property;

use crate::error::AgentError;

/// The largest settings file. The largest public rule files have about 20 KiB.
const FILE_BYTES_MAX: u64 = 1 << 20;
/// The last record of a ZIP file begins with this, and has at most so many bytes.
const ZIP_END_SIGNATURE: &[u8] = b"PK\x05\x06";
const ZIP_END_BYTES_MAX: u64 = 22 + 65_535;

/// The environment that Kafka's JVM would have.
#[derive(Clone, Copy)]
pub(crate) struct Jvm<'a>(pub(crate) &'a dyn Fn(&str) -> Option<String>);

impl Jvm<'_> {
    pub(crate) fn variable(self, name: &str) -> Option<String> {
        (self.0)(name)
    }

    pub(crate) fn property(self, name: &str) -> Option<String> {
        jvm_property(&all_jvm_options(self.0), name)
    }

    /// The directories and JAR files that may have been on its class path. Kafka's start script adds `libs` to `CLASSPATH`. That
    /// directory is looked for in `KAFKA_HOME`, in Kedge's own installation, and around the agent.
    pub(crate) fn class_path(self, agent: &JavaAgent) -> Vec<PathBuf> {
        let jar = PathBuf::from(&agent.jar);
        let homes = [
            self.variable("KAFKA_HOME").map(PathBuf::from),
            std::env::current_exe().ok().and_then(|binary| Some(binary.parent()?.parent()?.to_owned())),
        ];
        let homes = homes.into_iter().flatten().chain(jar.ancestors().skip(1).take(2).map(Path::to_owned));
        let mut entries: Vec<PathBuf> = homes.flat_map(|home| files_in(&home.join("libs"))).collect();
        for entry in self.variable("CLASSPATH").unwrap_or_default().split(':').filter(|entry| !entry.is_empty()) {
            match entry.strip_suffix('*') {
                Some(directory) => entries.extend(files_in(&Path::new(".").join(directory))),
                None => entries.push(entry.into()),
            }
        }
        entries.push(jar);
        entries
    }

    /// The address on which it would listen. For a JVM, `0.0.0.0` normally includes IPv6, and a name prefers IPv4.
    pub(crate) fn resolve(self, host: &str, port: u16) -> Result<SocketAddr, AgentError> {
        let is_ipv4_only = self.property("java.net.preferIPv4Stack").is_some_and(|it| it.eq_ignore_ascii_case("true"));
        let host = match host {
            "*" | "0.0.0.0" if is_ipv4_only => "0.0.0.0",
            "*" | "0.0.0.0" => "::",
            host => host.trim_matches(['[', ']']),
        };
        let addresses = (host, port).to_socket_addrs().into_iter().flatten();
        addresses.min_by_key(SocketAddr::is_ipv6).ok_or_else(|| AgentError::Host(host.to_owned()))
    }
}

fn files_in(directory: &Path) -> Vec<PathBuf> {
    directory.read_dir().into_iter().flatten().flatten().map(|entry| entry.path()).collect()
}

pub(crate) fn read_file(file: &str) -> Result<String, AgentError> {
    let read = std::fs::metadata(file).and_then(|metadata| match metadata.len() {
        _ if !metadata.is_file() => Err(io::Error::other("it is not a regular file")),
        0..=FILE_BYTES_MAX => kedge_config::read_text(Path::new(file)),
        _ => Err(io::Error::other("it is larger than 1 MiB")),
    });
    read.map_err(|error| AgentError::Unreadable { file: file.to_owned(), problem: error.to_string() })
}

/// Whether a JAR file has an entry whose name contains `name`. A JAR stores its names uncompressed, and lists them at its end.
pub(crate) fn jar_lists(jar: &Path, name: &str) -> bool {
    let contains_name = |bytes: Vec<u8>| bytes.windows(name.len()).rev().any(|window| window == name.as_bytes());
    jar.is_file() && read_zip_directory(jar).is_ok_and(contains_name)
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

/// The major and minor version in the name of an agent's JAR file, or of the file that it links to.
pub(crate) fn version_of(agent: &JavaAgent) -> Option<(u32, u32)> {
    let path = std::fs::canonicalize(&agent.jar).unwrap_or_else(|_| agent.jar.clone().into());
    [path.file_name()?.to_str()?, agent.file_name()].into_iter().flat_map(|name| name.split(['-', '_'])).find_map(
        |part| {
            let mut numbers = part.split('.').map(|number| number.parse().ok());
            numbers.next()?.zip(numbers.next()?)
        },
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_variable_that_a_jvm_reads_last_decides_a_property() {
        for [earlier, later] in
            [["KAFKA_OPTS", "_JAVA_OPTIONS"], ["KAFKA_OPTS", "EXTRA_ARGS"], ["JAVA_TOOL_OPTIONS", "KAFKA_OPTS"]]
        {
            let variable = |name: &str| [earlier, later].contains(&name).then(|| format!("-Dfrom={name}"));
            assert_eq!(Jvm(&variable).property("from").as_deref(), Some(later));
        }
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
        let finds = |name: &str, (key, value): (&str, &str), jar: &str| {
            let agent = JavaAgent { jar: jar.to_owned(), arguments: String::new() };
            let entries = Jvm(&|asked| (asked == key).then(|| value.to_owned())).class_path(&agent);
            entries.iter().any(|entry| jar_lists(entry, name))
        };
        assert!(finds("policy.xml", ("KAFKA_HOME", home), "a.jar"));
        assert!(finds("policy.xml", ("CLASSPATH", &format!("/none:{home}/libs/*")), "a.jar"));
        assert!(finds("policy.xml", ("", ""), &format!("{home}/libs/a.jar")));
        assert!(!finds("policy.xml", ("", ""), "a.jar"));
        assert!(!finds("content", ("KAFKA_HOME", home), "a.jar"));
    }
}
