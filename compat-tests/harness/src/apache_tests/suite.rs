//! The releases of Apache Kafka whose tests run, each with its lists in a directory of `compat-tests/apache-tests`.

use std::path::{Path, PathBuf};

use kedge_real_parts::ClassPath;

use super::{ExpectedFailures, Mode, includes};

/// Follows a class in `classes.txt`. See [`Suite::is_timed`].
const TIMED: &str = " (timed)";

/// The tests of one release.
#[derive(Debug)]
pub struct Suite {
    /// The release, which is also the name of the directory.
    pub version: &'static str,
    /// The counts that `docs/compatibility.md` shows. A complete run that passes records them.
    pub recorded_counts: &'static str,
    /// The same for each [half](Suite::half_of) of the classes.
    pub recorded_counts_of_halves: [&'static str; 2],
    pub(super) jars: ClassPath,
    /// The kinds of cluster that its tests start.
    pub(super) modes: &'static [Mode],
    classes: &'static str,
    expected_failures: &'static str,
}

macro_rules! suite {
    ($version:literal, $jars:expr, $modes:expr) => {
        Suite {
            version: $version,
            recorded_counts: suite!(@file $version, "counts.md"),
            recorded_counts_of_halves: [suite!(@file $version, "counts-0.md"), suite!(@file $version, "counts-1.md")],
            jars: $jars,
            modes: $modes,
            classes: suite!(@file $version, "classes.txt"),
            expected_failures: suite!(@file $version, "expected-failures.yaml"),
        }
    };
    (@file $version:literal, $name:literal) => {
        include_str!(concat!("../../../apache-tests/", $version, "/", $name))
    };
}

impl Suite {
    /// The last release with ZooKeeper mode.
    pub const KAFKA_3: Suite =
        suite!("3.9.2", ClassPath::ApacheTests3_9_2, &[Mode::ZooKeeper, Mode::KRaft, Mode::Combined]);
    /// The release whose features and request versions Kedge has.
    pub const KAFKA_4: Suite = suite!("4.4.0", ClassPath::ApacheTests4_4_0, &[Mode::KRaft, Mode::Combined]);
    /// All of them.
    pub const ALL: [&'static Suite; 2] = [&Suite::KAFKA_3, &Suite::KAFKA_4];

    /// Where its lists, its counts and its own Java code are.
    pub fn directory(&self) -> PathBuf {
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../apache-tests").join(self.version)
    }

    fn classes_with_package(&self) -> impl Iterator<Item = (&'static str, &'static str)> {
        let lines = self.classes.lines().filter(|line| !line.starts_with('#'));
        lines.filter_map(|line| line.trim_end_matches(TIMED).rsplit_once('.'))
    }

    /// Whether the class of this test fails if its client gets too little CPU time, whatever the broker does.
    pub fn is_timed(&self, test: &str) -> bool {
        let mut timed = self.classes.lines().filter_map(|line| line.strip_suffix(TIMED)?.rsplit_once('.'));
        timed.any(|(_, class)| includes(class, test))
    }

    /// The names of all classes, without their packages, in the order in which they start.
    pub fn classes(&self) -> impl Iterator<Item = &'static str> {
        self.classes_with_package().map(|(_, class)| class)
    }

    /// 0 or 1: the half of the classes that has this test. A whole suite takes too long for one part of `scripts/test.sh --long`.
    pub fn half_of(&self, test: &str) -> usize {
        self.classes().position(|class| includes(class, test)).unwrap_or(0) % 2
    }

    /// Puts the package before `Class` or `Class#method`. Returns `None` if [`Suite::classes`] does not have the class.
    pub fn qualified(&self, test: &str) -> Option<String> {
        let (package, _) = self.classes_with_package().find(|(_, class)| includes(class, test))?;
        Some(format!("{package}.{test}"))
    }

    /// The tests that do not pass against Kedge.
    ///
    /// # Panics
    /// If the list is malformed, which a fast test rules out.
    pub fn expected_failures(&self) -> ExpectedFailures {
        ExpectedFailures::parse(self.expected_failures).expect("a valid list")
    }
}
