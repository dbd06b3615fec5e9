//! Where `scripts/test.sh --setup` has put Java's class paths and the Python clients.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use crate::PartsError;

/// A stored class path: one product at one version, as `scripts/parts/NAME.xml` pins it, or `scripts/parts/long/NAME.xml`
/// where only tests of `--long` need it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClassPath {
    /// The test jars of Apache Kafka 3.9.2, with JUnit.
    ApacheTests3_9_2,
    /// The test jars of Apache Kafka 4.4.0, with JUnit (`--long`).
    ApacheTests4_4_0,
    /// Kafka Streams with the programs of its system tests, Connect and MirrorMaker 2, of Apache Kafka 3.9.2.
    Applications3_9_2,
    /// The Java agent of jmx_exporter 0.20.0.
    JmxExporter0_20_0,
    /// The Java agent of jmx_exporter 1.0.1 (`--long`).
    JmxExporter1_0_1,
    /// The JVM agent of Jolokia 2.6.0.
    Jolokia2_6_0,
    /// Apache Kafka 0.8.2.2, for its clients (`--long`).
    Kafka0_8_2_2,
    /// Apache Kafka 0.10.2.2, for its clients (`--long`).
    Kafka0_10_2_2,
    /// Apache Kafka 0.11.0.3 (`--long`).
    Kafka0_11_0_3,
    /// Apache Kafka 1.1.1 (`--long`).
    Kafka1_1_1,
    /// Apache Kafka 2.0.0: the tutorials' broker and tools.
    Kafka2_0_0,
    /// Apache Kafka 2.4.1 (`--long`).
    Kafka2_4_1,
    /// Apache Kafka 2.8.2 (`--long`).
    Kafka2_8_2,
    /// Apache Kafka 3.3.2 (`--long`).
    Kafka3_3_2,
    /// Apache Kafka 3.6.2 (`--long`).
    Kafka3_6_2,
    /// Apache Kafka 3.7.1: the third tutorial's broker and tools (`--long`).
    Kafka3_7_1,
    /// Apache Kafka 3.9.2: broker, tools, metadata shell. It also holds a ZooKeeper 3.8 client and shell.
    Kafka3_9_2,
    /// Apache Kafka 4.0.2: broker and tools (`--long`).
    Kafka4_0_2,
    /// Apache Kafka 4.4.0: broker and tools.
    Kafka4_4_0,
    /// ZooKeeper 3.4.12, the tutorials' server.
    ZooKeeper3_4_12,
    /// ZooKeeper 3.4.14, the server.
    ZooKeeper3_4_14,
    /// ZooKeeper 3.5.10, the server (`--long`).
    ZooKeeper3_5_10,
    /// ZooKeeper 3.6.4, the server (`--long`).
    ZooKeeper3_6_4,
    /// ZooKeeper 3.7.2, the server (`--long`).
    ZooKeeper3_7_2,
    /// ZooKeeper 3.8.6, the server (`--long`).
    ZooKeeper3_8_6,
    /// ZooKeeper 3.9.5, the server.
    ZooKeeper3_9_5,
}

impl ClassPath {
    /// What nearly every test needs: looked for before anything is started.
    const ALWAYS: [ClassPath; 2] = [ClassPath::Kafka3_9_2, ClassPath::ZooKeeper3_9_5];

    /// Product and version: `kafka-2.0.0`.
    pub fn name(self) -> &'static str {
        match self {
            ClassPath::ApacheTests3_9_2 => "apache-tests-3.9.2",
            ClassPath::ApacheTests4_4_0 => "apache-tests-4.4.0",
            ClassPath::Applications3_9_2 => "applications-3.9.2",
            ClassPath::JmxExporter0_20_0 => "jmx-exporter-0.20.0",
            ClassPath::JmxExporter1_0_1 => "jmx-exporter-1.0.1",
            ClassPath::Jolokia2_6_0 => "jolokia-2.6.0",
            ClassPath::Kafka0_8_2_2 => "kafka-0.8.2.2",
            ClassPath::Kafka0_10_2_2 => "kafka-0.10.2.2",
            ClassPath::Kafka0_11_0_3 => "kafka-0.11.0.3",
            ClassPath::Kafka1_1_1 => "kafka-1.1.1",
            ClassPath::Kafka2_0_0 => "kafka-2.0.0",
            ClassPath::Kafka2_4_1 => "kafka-2.4.1",
            ClassPath::Kafka2_8_2 => "kafka-2.8.2",
            ClassPath::Kafka3_3_2 => "kafka-3.3.2",
            ClassPath::Kafka3_6_2 => "kafka-3.6.2",
            ClassPath::Kafka3_7_1 => "kafka-3.7.1",
            ClassPath::Kafka3_9_2 => "kafka-3.9.2",
            ClassPath::Kafka4_0_2 => "kafka-4.0.2",
            ClassPath::Kafka4_4_0 => "kafka-4.4.0",
            ClassPath::ZooKeeper3_4_12 => "zookeeper-3.4.12",
            ClassPath::ZooKeeper3_4_14 => "zookeeper-3.4.14",
            ClassPath::ZooKeeper3_5_10 => "zookeeper-3.5.10",
            ClassPath::ZooKeeper3_6_4 => "zookeeper-3.6.4",
            ClassPath::ZooKeeper3_7_2 => "zookeeper-3.7.2",
            ClassPath::ZooKeeper3_8_6 => "zookeeper-3.8.6",
            ClassPath::ZooKeeper3_9_5 => "zookeeper-3.9.5",
        }
    }

    /// Whether it runs on current releases of Java. Most of the others cannot use SASL on Java 24 or later.
    fn supports_current_java(self) -> bool {
        matches!(self, ClassPath::Kafka4_4_0 | ClassPath::ApacheTests4_4_0)
    }

    fn file_name(self) -> String {
        format!("{}.txt", self.name())
    }
}

/// The parts that are on this machine.
#[derive(Debug)]
pub struct Parts {
    cache: PathBuf,
    python: PathBuf,
    /// The `java` in `PATH`.
    current_java: PathBuf,
    java_17: PathBuf,
}

impl Parts {
    /// Finds the parts in `KEDGE_CACHE` (by default `~/.cache/kedge`) and `java` in `PATH`. Looked up once per process.
    ///
    /// # Errors
    /// [`PartsError::Missing`] naming the first part that is not there.
    pub fn locate() -> Result<&'static Parts, PartsError> {
        static LOCATED: OnceLock<Parts> = OnceLock::new();
        if let Some(parts) = LOCATED.get() {
            return Ok(parts);
        }
        let parts = Parts::locate_in(&cache_directory()?, &std::env::var("PATH").unwrap_or_default())?;
        Ok(LOCATED.get_or_init(|| parts))
    }

    fn locate_in(cache: &Path, path: &str) -> Result<Parts, PartsError> {
        let current_java = std::env::split_paths(path)
            .map(|directory| directory.join("java"))
            .find(|java| java.is_file())
            .ok_or_else(|| PartsError::Missing { what: "java in PATH".to_owned() })?;
        let python = cache.join("venv/bin/python3");
        let parts = Parts { cache: cache.to_owned(), python, current_java, java_17: cache.join("java-17/bin/java") };
        for part in ClassPath::ALWAYS {
            parts.class_path(part)?;
        }
        if let Some(missing) = [&parts.python, &parts.java_17].into_iter().find(|program| !program.is_file()) {
            return Err(PartsError::Missing { what: missing.display().to_string() });
        }
        Ok(parts)
    }

    /// Where the set-up keeps what it fetched.
    pub fn cache(&self) -> &Path {
        &self.cache
    }

    /// The value of java's `-cp` for this part.
    ///
    /// # Errors
    /// [`PartsError::Missing`] if it, or a jar that it names, was not fetched.
    pub fn class_path(&self, part: ClassPath) -> Result<String, PartsError> {
        read_class_path(&self.cache.join("cp").join(part.file_name()))
    }

    /// Where the class data sharing archive of this part is, if `examples/class_archives.rs` has written one. An archive is valid
    /// only for the JVM and the jars that it was made from, so the name changes when one of them does.
    ///
    /// # Errors
    /// As [`Self::class_path`].
    pub fn class_archive(&self, part: ClassPath) -> Result<PathBuf, PartsError> {
        let class_path = self.class_path(part)?;
        let mut hasher = DefaultHasher::new();
        for file in class_path.split(':').map(Path::new).chain([self.java(part)]) {
            let modified = file.metadata().and_then(|metadata| metadata.modified());
            (file, modified.map_err(PartsError::io(file.display().to_string()))?).hash(&mut hasher);
        }
        Ok(self.cache.join("cp").join(format!("{}-{:016x}.jsa", part.name(), hasher.finish())))
    }

    /// The Python of the virtual environment that has the clients.
    pub fn python(&self) -> &Path {
        &self.python
    }

    /// The compiler of Java 17, whose classes load beside those of every part.
    pub fn javac(&self) -> PathBuf {
        self.java_17.with_file_name("javac")
    }

    /// The Java virtual machine for this part: the one in `PATH` if the part supports it, and otherwise Java 17.
    pub fn java(&self, part: ClassPath) -> &Path {
        if part.supports_current_java() { &self.current_java } else { &self.java_17 }
    }
}

fn cache_directory() -> Result<PathBuf, PartsError> {
    if let Some(cache) = std::env::var_os("KEDGE_CACHE") {
        return Ok(PathBuf::from(cache));
    }
    let home = std::env::var_os("HOME")
        .ok_or_else(|| PartsError::Missing { what: "HOME, and KEDGE_CACHE is not set: the cache".to_owned() })?;
    Ok(Path::new(&home).join(".cache/kedge"))
}

fn read_class_path(stored: &Path) -> Result<String, PartsError> {
    let class_path = std::fs::read_to_string(stored)
        .map_err(|_| PartsError::Missing { what: stored.display().to_string() })?
        .trim()
        .to_owned();
    match class_path.split(':').find(|jar| !Path::new(jar).is_file()) {
        Some(jar) => Err(PartsError::Missing { what: format!("{jar}, named in {},", stored.display()) }),
        None => Ok(class_path),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::TestSite;

    #[test]
    fn a_class_archive_is_not_used_after_the_jvm_or_a_jar_has_changed() {
        let site = TestSite::new("class_archive").unwrap();
        let java = site.directory().join("java");
        let jar = site.directory().join("a.jar");
        let stored = site.unique_directory("cp").unwrap().join(ClassPath::Kafka3_9_2.file_name());
        std::fs::write(stored, jar.display().to_string()).unwrap();
        let files = [&java, &jar].map(|path| std::fs::File::create(path).unwrap());
        let cache = site.directory().to_owned();
        let parts = Parts { cache, python: PathBuf::new(), current_java: PathBuf::new(), java_17: java };
        let archive = || parts.class_archive(ClassPath::Kafka3_9_2).unwrap();
        for file in files {
            let before = archive();
            assert_eq!(archive(), before);
            file.set_modified(std::time::UNIX_EPOCH).unwrap();
            assert_ne!(archive(), before);
        }
    }

    #[test]
    fn what_is_missing_is_named_together_with_the_cure() {
        let site = TestSite::new("parts").unwrap();
        let cache = site.directory();
        let bin = site.unique_directory("bin").unwrap();
        let path = bin.display().to_string();
        let missing = |cache: &Path| Parts::locate_in(cache, &path).unwrap_err().to_string();
        assert_eq!(missing(cache), "java in PATH is missing; run scripts/test.sh --setup");

        std::fs::write(bin.join("java"), "").unwrap();
        let kafka = cache.join("cp/kafka-3.9.2.txt");
        assert_eq!(missing(cache), format!("{} is missing; run scripts/test.sh --setup", kafka.display()));

        std::fs::create_dir(cache.join("cp")).unwrap();
        std::fs::write(&kafka, "/nowhere/kafka.jar\n").unwrap();
        let text = missing(cache);
        assert!(text.starts_with("/nowhere/kafka.jar, named in "), "{text}");

        let jar = cache.join("a.jar");
        std::fs::write(&jar, "").unwrap();
        for part in ClassPath::ALWAYS {
            std::fs::write(cache.join("cp").join(part.file_name()), format!("{}\n", jar.display())).unwrap();
        }
        assert!(missing(cache).contains("venv/bin/python3 is missing"));

        std::fs::create_dir_all(cache.join("venv/bin")).unwrap();
        std::fs::write(cache.join("venv/bin/python3"), "").unwrap();
        assert!(missing(cache).contains("java-17/bin/java is missing"));

        std::fs::create_dir_all(cache.join("java-17/bin")).unwrap();
        std::fs::write(cache.join("java-17/bin/java"), "").unwrap();
        let parts = Parts::locate_in(cache, &path).unwrap();
        assert_eq!(parts.java(ClassPath::Kafka4_4_0), bin.join("java"));
        assert_eq!(parts.java(ClassPath::Kafka2_8_2), cache.join("java-17/bin/java"));
        assert_eq!(parts.class_path(ClassPath::ZooKeeper3_9_5).unwrap(), jar.display().to_string());
        // What only some tests need is missed by them alone.
        let missing = parts.class_path(ClassPath::Kafka0_11_0_3).unwrap_err().to_string();
        assert!(missing.contains("kafka-0.11.0.3.txt is missing; run scripts/test.sh --setup"), "{missing}");
    }
}
