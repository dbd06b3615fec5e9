//! Reads the files of a plan's directory that describe the run. It also has passwords and backups, so each file is named here.

use std::{collections::BTreeSet, path::Path};

use kedge_files::names::run::{
    CLIENT_FILE, INVENTORY_FILE, LEFTOVERS_FILE, PLAN_FILE, QUORUM_REPORT, RUN_LOG_FILE, RUN_REPORT, SECRET_FILE,
};

use crate::{
    collection::Gathered,
    files::View,
    limits::Limits,
    redact::{Content, Setting, Verdict},
    settings,
};

/// Only their secrets are read.
pub const SECRET_FILES: [&str; 2] = [SECRET_FILE, CLIENT_FILE];
/// The harmless keys of the inventory. Those with options or a command are missing on purpose.
const INVENTORY_KEYS: [&str; 24] = [
    "bootstrap.controllers",
    "bootstrap.servers",
    "cluster.id",
    "connection",
    "container",
    "controller.user",
    "directory",
    "dns.cache.seconds",
    "hook",
    "host",
    "kafka.home",
    "kafka4.home",
    "kafka4.image",
    "kafka4.image.home",
    "kafka4.java.home",
    "kedge",
    "kedge.image",
    "kubectl.context",
    "namespace",
    "pod",
    "ssh.config",
    "stop.timeout.seconds",
    "sudo",
    "unit",
];

/// `settings_files` are the names of the plan's files with the nodes' new settings.
pub fn gather(dir: &Path, settings_files: &BTreeSet<String>, limits: Limits, gathered: &mut Gathered) {
    let view = View::default();
    let mut add = |name: &str, is_required: bool, read: &dyn Fn(&Path) -> std::io::Result<Content>| {
        let path = dir.join(name);
        match read(&path) {
            Ok(content) => gathered.add(name, path.display(), content),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound && !is_required => {}
            Err(error) => gathered.miss(path.display(), error),
        }
    };
    let json = |path: &Path| match serde_json::from_slice(&view.read(path)?) {
        Ok(document) => Ok(Content::Json(document)),
        // The parser's message could quote a secret.
        Err(error) => Err(std::io::Error::other(format!("line {} is not JSON", error.line()))),
    };
    let text = |path: &Path| Ok(Content::Text(view.read_log(path, limits.log_bytes)?.text));
    let properties = |settings: Vec<Setting>| Content::Settings(vec![(String::new(), settings)]);

    add(PLAN_FILE, false, &json);
    add(INVENTORY_FILE, true, &|path| Ok(properties(settings::read(&view, path)?.into_iter().map(judged).collect())));
    for name in settings_files {
        add(name, true, &|path| settings::read(&view, path).map(properties));
    }
    add(RUN_LOG_FILE, false, &text);
    add(LEFTOVERS_FILE, false, &text);
    for report in [RUN_REPORT, QUORUM_REPORT] {
        add(&format!("{report}.json"), false, &json);
    }
}

fn judged(setting: Setting) -> Setting {
    let of_node = setting.key.strip_prefix("node.").and_then(|rest| rest.split_once('.'));
    let is_harmless = INVENTORY_KEYS.contains(&of_node.map_or(setting.key.as_str(), |(_, key)| key));
    match setting.verdict {
        Verdict::ByKey if is_harmless => Setting { verdict: Verdict::Harmless, ..setting },
        _ => setting,
    }
}
