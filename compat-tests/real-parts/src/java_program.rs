//! The tests' own Java programs. Their class files are kept in the set-up's cache, because compiling takes seconds of CPU time.

use std::ffi::OsStr;
use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use crate::java::{command_with, log4j_flag, write_tool_log4j};
use crate::{ClassPath, ManagedProcess, Parts, PartsError, TestSite, ToolOutput, tool};

const COMPILE_DEADLINE: Duration = Duration::from_secs(60);
const HEAP: &str = "-Xmx128m";

/// A compiled Java source file. Its main class has the file's name.
#[derive(Clone, Debug)]
pub struct JavaProgram {
    site: TestSite,
    main_class: String,
    classes: PathBuf,
}

impl JavaProgram {
    /// Compiles `source` for Java 17, against the class path of Apache Kafka 3.9.2, unless the cache has the result.
    ///
    /// # Errors
    /// [`PartsError`] if there is no `javac`, or if it does not like the source.
    pub fn compile(site: &TestSite, source: &Path) -> Result<JavaProgram, PartsError> {
        JavaProgram::compile_for(site, source, ClassPath::Kafka3_9_2)
    }

    /// The same against another release.
    ///
    /// # Errors
    /// As for [`JavaProgram::compile`].
    pub fn compile_for(site: &TestSite, source: &Path, version: ClassPath) -> Result<JavaProgram, PartsError> {
        let parts = Parts::locate()?;
        let class_path = parts.class_path(version)?;
        let main_class = source.file_stem().unwrap_or(source.as_os_str()).to_string_lossy().into_owned();
        // The program may use the classes of other source files beside it.
        let source_path = source.with_file_name("");
        let mut inputs = DefaultHasher::new();
        let sources = java_sources(&source_path).map_err(PartsError::io(source_path.display().to_string()))?;
        (parts.javac(), &class_path, sources).hash(&mut inputs);
        let classes = parts.cache().join(format!("classes/{main_class}-{:016x}", inputs.finish()));
        if !classes.exists() {
            // Another test may compile the same program meanwhile, so the directory gets its name only when it is complete.
            let draft = classes.with_extension(site.directory().file_name().expect("a site has a name"));
            let mut command = Command::new(parts.javac());
            command.args(["-J-XX:TieredStopAtLevel=1", "-proc:none", "-cp", &class_path, "-d"]);
            command.arg(&draft).arg("-sourcepath").arg(source_path).arg(source);
            tool::run_to_end(site, "javac", command, "", COMPILE_DEADLINE)?.success()?;
            let renamed = fs::rename(&draft, &classes);
            renamed
                .or_else(|error| if classes.exists() { fs::remove_dir_all(&draft) } else { Err(error) })
                .map_err(PartsError::io(draft.display().to_string()))?;
        }
        Ok(JavaProgram { site: site.clone(), main_class, classes })
    }

    /// The directory with its class files, for a plugin that Apache Kafka loads.
    pub fn classes(&self) -> &Path {
        &self.classes
    }

    /// Starts it as the process `name`.
    ///
    /// # Errors
    /// [`PartsError`] if it cannot be started.
    pub fn spawn<S: AsRef<OsStr>>(
        &self,
        name: &str,
        args: impl IntoIterator<Item = S>,
    ) -> Result<ManagedProcess, PartsError> {
        ManagedProcess::spawn(&self.site, name, self.command(ClassPath::Kafka3_9_2, args)?)
    }

    /// Runs it to its end with the classes of that version, which must have what it calls.
    ///
    /// # Errors
    /// [`PartsError`] if it cannot be started or does not end in time.
    pub fn run<S: AsRef<OsStr>>(
        &self,
        version: ClassPath,
        args: impl IntoIterator<Item = S>,
        deadline: Duration,
    ) -> Result<ToolOutput, PartsError> {
        tool::run_to_end(&self.site, &self.main_class, self.command(version, args)?, "", deadline)
    }

    /// Its command line with the classes of that version, to run it on another [`crate::Host`] or with standard input.
    ///
    /// # Errors
    /// [`PartsError`] without the set-up.
    pub fn command<S: AsRef<OsStr>>(
        &self,
        version: ClassPath,
        args: impl IntoIterator<Item = S>,
    ) -> Result<Command, PartsError> {
        let log4j = write_tool_log4j(&self.site)?;
        let mut command = command_with(version, Some(&self.classes), &[HEAP.to_owned(), log4j_flag(&log4j)])?;
        command.arg(&self.main_class).args(args);
        Ok(command)
    }
}

/// The content of each Java file in a directory, in the order of their names.
fn java_sources(directory: &Path) -> std::io::Result<Vec<Vec<u8>>> {
    let mut paths = fs::read_dir(directory)?.map(|entry| Ok(entry?.path())).collect::<std::io::Result<Vec<_>>>()?;
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "java"));
    paths.sort();
    paths.iter().map(fs::read).collect()
}
