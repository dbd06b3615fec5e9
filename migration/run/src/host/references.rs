//! Finds the files with which a host starts programs, and the paths that a text refers to.

use std::{
    fs,
    path::{Path, PathBuf},
};

const STARTUP_PATHS: [&str; 17] = [
    "/etc/cron.d",
    "/etc/cron.daily",
    "/etc/cron.hourly",
    "/etc/crontab",
    "/etc/init",
    "/etc/init.d",
    "/etc/monit",
    "/etc/rc.d/rc.local",
    "/etc/rc.local",
    "/etc/supervisor",
    "/etc/supervisord.conf",
    "/etc/supervisord.d",
    "/etc/sv",
    "/etc/systemd/system",
    "/lib/systemd/system",
    "/usr/local/lib/systemd/system",
    "/var/spool/cron",
];
const DEPTH_MAX: usize = 2;
const TEXT_BYTES_MAX: u64 = 256 << 10;

/// The files of `/proc` have no size, and reading some of them never ends.
fn is_small(path: &Path) -> bool {
    path.metadata().is_ok_and(|it| it.is_file() && (1..=TEXT_BYTES_MAX).contains(&it.len()))
}

/// The lines of a small text file, without its comments. Empty for anything else, and if it cannot be read.
pub(super) fn text_of(path: &Path) -> String {
    let bytes =
        is_small(path).then(|| fs::read(path).ok()).flatten().filter(|bytes| !bytes.contains(&0)).unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    text.lines().filter(|line| !line.trim_start().starts_with('#')).flat_map(|line| [line, "\n"]).collect()
}

/// The words of a text that may be paths, as they are written, relative to `dir`.
pub(super) fn paths_in<'a>(text: &'a str, dir: &'a Path) -> impl Iterator<Item = PathBuf> + 'a {
    let words = text.split(|c: char| c.is_whitespace() || "\"'`=,;:&|<>(){}*".contains(c));
    words
        .map(|word| word.trim_start_matches(['-', '+', '!', '@']))
        .filter(|word| word.contains(['/', '.']))
        .map(|word| dir.join(word))
}

/// The text of the scripts that a command names.
pub(super) fn scripts_in(command: &str, dir: &Path) -> String {
    let is_script = |path: &PathBuf| {
        let mut start = [0; 2];
        let read = |mut file: fs::File| std::io::Read::read_exact(&mut file, &mut start);
        is_small(path)
            && (path.extension().is_some_and(|it| it == "sh")
                || (fs::File::open(path).and_then(read).is_ok() && start == *b"#!"))
    };
    paths_in(command, dir).filter(is_script).map(|path| text_of(&path)).collect()
}

/// Each unit, init script and cron table, with its text.
pub(super) fn startup_files() -> Vec<(PathBuf, String)> {
    let mut pending: Vec<(PathBuf, usize)> = STARTUP_PATHS.iter().rev().map(|path| (path.into(), 0)).collect();
    let mut files: Vec<(PathBuf, String)> = Vec::new();
    let mut seen = std::collections::BTreeSet::new();
    while let Some((path, depth)) = pending.pop() {
        let Ok(real) = path.canonicalize() else { continue };
        if real.is_dir() && depth < DEPTH_MAX {
            pending.extend(path.read_dir().into_iter().flatten().flatten().map(|entry| (entry.path(), depth + 1)));
        } else if real.is_file() && seen.insert(real.clone()) {
            files.push((real.clone(), text_of(&real)));
        }
    }
    files
}

/// Whether two paths are those of one file.
pub(super) fn is_same(a: &Path, b: &Path) -> bool {
    a == b || a.canonicalize().is_ok_and(|a| b.canonicalize().is_ok_and(|b| a == b))
}
