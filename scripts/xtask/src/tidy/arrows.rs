//! The arrows of the design: which of our crates may name which, in any dependency table of any target and under any
//! name, and what a pure crate may take from outside. The arrows also keep the concrete stores away from the request handlers.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

use super::{Finding, Tree};

const PROTOCOL: &str = "kedge-protocol";
const SCHEMA: &str = "kedge-schema";
const FILES: &str = "kedge-files";
const LOG: &str = "kedge-log";
const CONFIG: &str = "kedge-config";
const SECURITY: &str = "kedge-security";
const NET: &str = "kedge-net";
const METRICS: &str = "kedge-metrics";
const MONITORING: &str = "kedge-monitoring";
const STATE: &str = "kedge-metadata-state";
const CONTROLLER: &str = "kedge-controller";
const AUTHORIZER: &str = "kedge-authorizer";
const BALANCE: &str = "kedge-balance";
const STORE: &str = "kedge-metadata-store";
const ZOOKEEPER: &str = "kedge-zookeeper";
const RAFT: &str = "kedge-raft";
const TREE_READER: &str = "kedge-tree-reader";
const MIGRATION: &str = "kedge-migration";
const INSPECT: &str = "kedge-inspect";
const OFFLINE: &str = "kedge-offline";
const APACHE_QUORUM: &str = "kedge-apache-quorum";
const REHEARSAL: &str = "kedge-rehearsal";
const REPORT: &str = "kedge-report";
const HEALTH: &str = "kedge-health";
const COLLECTOR: &str = "kedge-collector";
const REPLICA: &str = "kedge-replica";
const COORDINATOR: &str = "kedge-coordinator";
const SHARE: &str = "kedge-share";
const SHARE_PARTITION: &str = "kedge-share-partition";
const SHELL: &str = "kedge-controller-shell";
const CLIENT: &str = "kedge-client";
const ADMIN: &str = "kedge-admin";
const PLAN: &str = "kedge-plan";
const RUN: &str = "kedge-run";
const SUPPORT: &str = "kedge-support";
const MIGRATION_CLI: &str = "kedge-migration-cli";
const TOOLS: &str = "kedge-tools";
pub(crate) const SERVER: &str = "kedge-server";
const CLOCK: &str = "kedge-clock";
const CONFIG_SCHEMA: &str = "kedge-config-schema";
const LOGGING: &str = "kedge-logging";
const CLUSTER: &str = "kedge-cluster";
const API: &str = "kedge-api";
const RECOVERY: &str = "kedge-recovery";
const NODE: &str = "kedge-node";
pub(crate) const TEST_FEATURES: &str = "kedge-test-features";
const MODEL_CHECK: &str = "kedge-model-check";
const COMPAT_TESTS: &str = "kedge-compat-tests";
const HARNESS: &str = "kedge-harness";
const REAL_PARTS: &str = "kedge-real-parts";

/// Every crate of ours and the crates of ours it may depend on. `kedge-real-parts` may besides be anyone's
/// dev-dependency. A crate that is not here may not exist: draw it in the design first.
const ARROWS: &[(&str, &[&str])] = &[
    (PROTOCOL, &[SCHEMA]),
    (METRICS, &[]),
    (FILES, &[]),
    (MONITORING, &[METRICS, CONFIG, SECURITY, NET]),
    (SCHEMA, &[]),
    (LOG, &[CLOCK, CONFIG_SCHEMA, FILES, METRICS, PROTOCOL]),
    (CONFIG, &[CONFIG_SCHEMA, FILES, STATE, SECURITY]),
    (SECURITY, &[]),
    (NET, &[METRICS, CLOCK, STATE, PROTOCOL, SECURITY]),
    (REPLICA, &[CONFIG_SCHEMA, METRICS, CONFIG, CONTROLLER, LOG, STATE, STORE, NET, PROTOCOL]),
    (COORDINATOR, &[METRICS, CONFIG, NET, PROTOCOL, LOG, STATE, STORE, REPLICA, SHARE_PARTITION]),
    (SHARE_PARTITION, &[PROTOCOL]),
    (SHARE, &[CONFIG, CONFIG_SCHEMA, COORDINATOR, METRICS, NET, PROTOCOL, REPLICA, SHARE_PARTITION, STATE, STORE]),
    (SHELL, &[METRICS, BALANCE, CONTROLLER, STATE, STORE, NET, PROTOCOL, SECURITY, CLOCK]),
    (CLIENT, &[CONFIG, SECURITY, NET, PROTOCOL]),
    (
        TOOLS,
        &[
            CLIENT,
            CONFIG,
            CONFIG_SCHEMA,
            SECURITY,
            NET,
            PROTOCOL,
            LOG,
            STATE,
            INSPECT,
            ZOOKEEPER,
            SCHEMA,
            COLLECTOR,
            HEALTH,
            REPORT,
        ],
    ),
    (
        ADMIN,
        &[
            CLIENT,
            CONFIG,
            SECURITY,
            NET,
            PROTOCOL,
            LOG,
            STATE,
            STORE,
            MIGRATION,
            INSPECT,
            REPORT,
            TREE_READER,
            COLLECTOR,
            HEALTH,
        ],
    ),
    (
        RUN,
        &[ADMIN, CLIENT, CONFIG, FILES, LOG, NET, STATE, STORE, MIGRATION, INSPECT, PLAN, REPORT, COLLECTOR, SUPPORT],
    ),
    (SUPPORT, &[CLIENT, CONFIG, CONFIG_SCHEMA, FILES, SECURITY, NET, PROTOCOL, STATE]),
    (PLAN, &[CONFIG, FILES, SECURITY, PROTOCOL, STATE, MIGRATION, INSPECT, REPORT]),
    (
        MIGRATION_CLI,
        &[
            ADMIN,
            APACHE_QUORUM,
            BALANCE,
            CLIENT,
            COLLECTOR,
            CONFIG,
            FILES,
            HEALTH,
            SECURITY,
            NET,
            PROTOCOL,
            STATE,
            STORE,
            MIGRATION,
            INSPECT,
            OFFLINE,
            PLAN,
            RUN,
            REHEARSAL,
            REPORT,
            SUPPORT,
            TREE_READER,
            ZOOKEEPER,
        ],
    ),
    (STATE, &[PROTOCOL]),
    (CONTROLLER, &[CONFIG_SCHEMA, STATE]),
    (AUTHORIZER, &[STATE]),
    (BALANCE, &[STATE]),
    (STORE, &[STATE]),
    (ZOOKEEPER, &[METRICS, STORE, STATE, SECURITY]),
    (TREE_READER, &[]),
    (RAFT, &[FILES, METRICS, STORE, STATE, PROTOCOL]),
    (MIGRATION, &[BALANCE, STORE, STATE]),
    (INSPECT, &[CONFIG, SECURITY, NET, PROTOCOL, STATE, STORE, MIGRATION, ZOOKEEPER, TREE_READER]),
    (
        OFFLINE,
        &[CONFIG, CONFIG_SCHEMA, FILES, INSPECT, LOG, STATE, STORE, MIGRATION, RAFT, SECURITY, TREE_READER, ZOOKEEPER],
    ),
    (
        REHEARSAL,
        &[SECURITY, NET, STATE, STORE, CONTROLLER, SHELL, MIGRATION, INSPECT, REPORT, ZOOKEEPER, TREE_READER, RAFT],
    ),
    (APACHE_QUORUM, &[CONFIG, FILES, INSPECT, LOG, STATE, STORE, MIGRATION, RAFT, SECURITY, TREE_READER, ZOOKEEPER]),
    (REPORT, &[STATE, MIGRATION]),
    (HEALTH, &[STATE, STORE, MIGRATION, REPORT]),
    (COLLECTOR, &[CONFIG, HEALTH, INSPECT, MIGRATION, NET, PROTOCOL, SECURITY, STATE]),
    (MODEL_CHECK, &[CONTROLLER, MIGRATION, STORE, STATE, ZOOKEEPER]),
    (CLOCK, &[PROTOCOL]),
    (CONFIG_SCHEMA, &[STATE, PROTOCOL]),
    (LOGGING, &[STATE, NET, CLOCK]),
    (CLUSTER, &[AUTHORIZER, CONFIG, CONTROLLER, SHELL, COORDINATOR, FILES, LOG, STATE, STORE, NET, PROTOCOL, REPLICA]),
    (
        API,
        &[
            CONFIG,
            CONFIG_SCHEMA,
            CONTROLLER,
            SHELL,
            COORDINATOR,
            LOG,
            LOGGING,
            STATE,
            STORE,
            NET,
            PROTOCOL,
            REPLICA,
            SECURITY,
            CLUSTER,
            SCHEMA,
            SHARE,
            SHARE_PARTITION,
        ],
    ),
    (RECOVERY, &[STATE, STORE, PROTOCOL, RAFT]),
    (
        NODE,
        &[
            API,
            AUTHORIZER,
            BALANCE,
            CLUSTER,
            COLLECTOR,
            HEALTH,
            CONFIG,
            CONFIG_SCHEMA,
            CONTROLLER,
            SHELL,
            COORDINATOR,
            FILES,
            INSPECT,
            LOG,
            LOGGING,
            STATE,
            STORE,
            METRICS,
            MIGRATION,
            MONITORING,
            NET,
            PROTOCOL,
            RAFT,
            RECOVERY,
            REPLICA,
            REPORT,
            SECURITY,
            SHARE,
            TOOLS,
            ZOOKEEPER,
        ],
    ),
    (
        SERVER,
        &[
            API,
            CONFIG,
            CONTROLLER,
            SHELL,
            LOG,
            LOGGING,
            STATE,
            MIGRATION,
            MIGRATION_CLI,
            MONITORING,
            NET,
            NODE,
            PROTOCOL,
            RAFT,
            RECOVERY,
            REPORT,
            SECURITY,
            TOOLS,
            ZOOKEEPER,
            STORE,
        ],
    ),
    (
        "kedge-broker-simulator",
        &[
            CONFIG,
            CONTROLLER,
            SHELL,
            COORDINATOR,
            LOG,
            REHEARSAL,
            STATE,
            STORE,
            MIGRATION,
            NET,
            PROTOCOL,
            RAFT,
            REPLICA,
            API,
            CLUSTER,
            NODE,
            ZOOKEEPER,
            FILES,
            MODEL_CHECK,
        ],
    ),
    (COMPAT_TESTS, &[AUTHORIZER, STATE, PROTOCOL, SECURITY, CONFIG, NET, HARNESS]),
    // A chaos schedule takes its steps from the engine of `kedge migrate run`.
    (HARNESS, &[PROTOCOL, STATE, PLAN, REAL_PARTS]),
    ("kedge-codec-differential", &[PROTOCOL]),
    ("kedge-fuzz", &[PROTOCOL, LOG, CONFIG, SECURITY, STATE, ZOOKEEPER, RAFT]),
    ("kedge-reference-loop", &[PROTOCOL]),
    (REAL_PARTS, &[]),
    ("xtask", &[FILES, SCHEMA]),
    // It may name any crate.
    (TEST_FEATURES, &[]),
    ("kedge-manifests", &[]),
];

/// Crates without async runtime, clock, random source, file or socket.
pub(crate) const PURE_CRATES: &[&str] =
    &[PROTOCOL, STATE, CONFIG_SCHEMA, AUTHORIZER, CONTROLLER, BALANCE, SHARE_PARTITION];

/// What a pure crate may depend on besides ours: nothing here reaches outside the process.
const PURE_BLOCKS: &[&str] = &[
    "bytes",
    "base64",
    "thiserror",
    "crc32c",
    "crc32fast",
    "twox-hash",
    "fancy-regex",
    "imbl",
    "ipnet",
    "serde",
    "serde_json",
    "flate2",
    "snap",
    "lz4_flex",
    "zstd",
];

/// What the tests of a pure crate may use on top.
const PURE_TEST_BLOCKS: &[&str] = &["insta", "proptest", "tempfile"];

/// The crates of the repository as `cargo metadata` tells them.
pub(crate) struct Workspace {
    pub(crate) crates: Vec<Crate>,
}

/// One crate of ours.
pub(crate) struct Crate {
    pub(crate) name: String,
    /// Relative to the root of the repository; empty for a crate at the root.
    pub(crate) folder: PathBuf,
    dependencies: Vec<Dependency>,
}

struct Dependency {
    /// The package's own name, whatever the manifest calls it.
    package: String,
    /// The key in the manifest.
    key: String,
    kind: &'static str,
    /// `[target.'...'.dependencies]`
    target: Option<String>,
    /// A dependency by path.
    path: Option<PathBuf>,
}

impl Workspace {
    pub(crate) fn read(root: &Path) -> Result<Workspace, String> {
        let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
        let output = Command::new(cargo)
            .args(["metadata", "--no-deps", "--format-version", "1", "--offline"])
            .current_dir(root)
            .output()
            .map_err(|error| format!("cargo metadata: {error}"))?;
        if !output.status.success() {
            return Err(format!("cargo metadata: {}", String::from_utf8_lossy(&output.stderr)));
        }
        let metadata: Value =
            serde_json::from_slice(&output.stdout).map_err(|error| format!("cargo metadata: {error}"))?;
        let root = PathBuf::from(text(&metadata["workspace_root"])?);
        let packages = metadata["packages"].as_array().ok_or("cargo metadata: no packages")?;
        let crates = packages.iter().map(|package| Crate::read(&root, package)).collect::<Result<_, _>>()?;
        Ok(Workspace { crates })
    }
}

impl Crate {
    fn read(root: &Path, package: &Value) -> Result<Crate, String> {
        let manifest = PathBuf::from(text(&package["manifest_path"])?);
        let folder = manifest.parent().and_then(|folder| folder.strip_prefix(root).ok()).unwrap_or(Path::new(""));
        let dependencies = package["dependencies"].as_array().ok_or("cargo metadata: no dependencies")?;
        Ok(Crate {
            name: text(&package["name"])?,
            folder: folder.to_path_buf(),
            dependencies: dependencies.iter().map(Dependency::read).collect::<Result<_, _>>()?,
        })
    }

    fn manifest(&self) -> PathBuf {
        self.folder.join("Cargo.toml")
    }
}

impl Dependency {
    fn read(value: &Value) -> Result<Dependency, String> {
        let package = text(&value["name"])?;
        Ok(Dependency {
            key: value["rename"].as_str().map_or_else(|| package.clone(), str::to_string),
            package,
            kind: match value["kind"].as_str() {
                Some("dev") => "dev-dependency",
                Some("build") => "build-dependency",
                _ => "dependency",
            },
            target: value["target"].as_str().map(str::to_string),
            path: value["path"].as_str().map(PathBuf::from),
        })
    }

    /// How the manifest has it, for a reader who must find it there.
    fn describe(&self) -> String {
        let mut text = format!("{} on {}", self.kind, self.package);
        if self.key != self.package {
            text += &format!(" (called {})", self.key);
        }
        if let Some(target) = &self.target {
            text += &format!(" for target {target}");
        }
        text
    }

    /// The line of the manifest that holds the key: `key = ..`, `key.workspace = ..` or `[dependencies.key]`.
    fn line(&self, manifest: &str) -> usize {
        let starts = |line: &str| {
            let rest = line.trim_start().trim_start_matches('"').strip_prefix(self.key.as_str());
            rest.is_some_and(|rest| rest.trim_start_matches('"').trim_start().starts_with(['=', '.']))
        };
        let table = format!("dependencies.{}]", self.key);
        manifest.lines().position(|line| starts(line) || line.contains(&table)).map_or(1, |index| index + 1)
    }
}

fn text(value: &Value) -> Result<String, String> {
    value.as_str().map(str::to_string).ok_or_else(|| "cargo metadata: a name is missing".to_string())
}

pub(crate) fn check(tree: &Tree, workspace: &Workspace) -> Vec<Finding> {
    let mut findings = Vec::new();
    let folders: BTreeMap<PathBuf, &str> =
        workspace.crates.iter().map(|c| (tree.root.join(&c.folder), c.name.as_str())).collect();
    for of in &workspace.crates {
        let manifest = tree.files.get(&of.manifest()).and_then(Option::as_deref).unwrap_or("");
        let Some((_, allowed)) = ARROWS.iter().find(|(name, _)| *name == of.name) else {
            let what = format!(
                "the design draws no crate {}: draw its arrows there and in xtask's tidy, then add it",
                of.name
            );
            findings.push(Finding::new(of.manifest(), 1, "arrow", what));
            continue;
        };
        for dependency in &of.dependencies {
            let problem = if is_ours(&dependency.package) {
                arrow_problem(of, dependency, allowed)
            } else if dependency.path.as_ref().is_some_and(|path| !folders.contains_key(path)) {
                Some((
                    "arrow",
                    format!("{} by a path outside the workspace: make it a member or remove it", dependency.describe()),
                ))
            } else {
                block_problem(of, dependency)
            };
            if let Some((rule, what)) = problem {
                findings.push(Finding::new(of.manifest(), dependency.line(manifest), rule, what));
            }
        }
    }
    findings
}

fn is_ours(package: &str) -> bool {
    ARROWS.iter().any(|(name, _)| *name == package) || package.starts_with("kedge-")
}

fn arrow_problem(of: &Crate, dependency: &Dependency, allowed: &[&str]) -> Option<(&'static str, String)> {
    let to = dependency.package.as_str();
    let as_test_part = to == REAL_PARTS && dependency.kind == "dev-dependency";
    if to == of.name || of.name == TEST_FEATURES || as_test_part || allowed.contains(&to) {
        return None;
    }
    let mend = match to {
        REAL_PARTS => "make it a dev-dependency".to_string(),
        _ if allowed.is_empty() => "it may depend on no crate of ours; remove it".to_string(),
        _ => format!("it may depend on {}; remove it or move the code", allowed.join(", ")),
    };
    Some(("arrow", format!("{} has a {} that the design does not draw: {mend}", of.name, dependency.describe())))
}

fn block_problem(of: &Crate, dependency: &Dependency) -> Option<(&'static str, String)> {
    let name = dependency.package.as_str();
    let for_tests = dependency.kind == "dev-dependency" && PURE_TEST_BLOCKS.contains(&name);
    if !PURE_CRATES.contains(&of.name.as_str()) || PURE_BLOCKS.contains(&name) || for_tests {
        return None;
    }
    let what = format!(
        "{} is pure and has a {}: take only {}, or move the code that needs it out",
        of.name,
        dependency.describe(),
        PURE_BLOCKS.join(", ")
    );
    Some(("pure-dependency", what))
}
