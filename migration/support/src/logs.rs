//! Reads the recent part of a node's log files.

use std::{io, path::Path};

use rustix::fs::{AtFlags, Dir, OFlags, statat};

use crate::{collection::Gathered, files::View, redact::Content};

/// The files of Apache Kafka's stock Log4j settings, which Kedge writes too. `kafka-request.log` has requests, and is left out.
const FILES: [&str; 5] =
    ["server.log", "controller.log", "state-change.log", "log-cleaner.log", "kafka-authorizer.log"];
/// With hourly rotation, that is a day.
const ROTATED_FILES_MAX: usize = 24;

/// A file has just been rotated at the start of each hour, so the rest of the limit goes to its predecessors.
pub(crate) fn gather_dir(view: &View, dir: &Path, bytes_max: usize, gathered: &mut Gathered) {
    let Some(rotated) = gathered.or_miss(dir.display(), kedge_files::optional(rotated_files(view, dir))).flatten()
    else {
        return;
    };
    for log in FILES {
        let earlier = rotated.iter().filter(|(of, _)| *of == log).map(|(_, name)| name.as_str());
        let mut bytes_left = bytes_max;
        for name in [log].into_iter().chain(earlier.take(ROTATED_FILES_MAX)) {
            let path = dir.join(name);
            let tail = kedge_files::optional(view.read_log(&path, bytes_left));
            let Some(tail) = gathered.or_miss(path.display(), tail).flatten() else { continue };
            bytes_left = if tail.is_cut { 0 } else { bytes_left.saturating_sub(tail.text.len()) };
            if !tail.text.is_empty() {
                gathered.add(format!("logs/{name}"), path.display(), Content::Log(tail));
            }
            if bytes_left == 0 {
                break;
            }
        }
    }
}

/// The log that a file such as `server.log.2026-12-28-08.1` was rotated from.
fn rotated_from(name: &str) -> Option<&'static str> {
    let is_stamp = |rest: &str| !rest.is_empty() && rest.chars().all(|c| c.is_ascii_digit() || "-.".contains(c));
    let rest = |log: &str| name.trim_end_matches(".kept").strip_prefix(log)?.strip_prefix('.');
    FILES.into_iter().find(|log| rest(log).is_some_and(is_stamp))
}

/// Each with its log, the newest first.
fn rotated_files(view: &View, dir: &Path) -> io::Result<Vec<(&'static str, String)>> {
    let dir = view.open(dir, OFlags::DIRECTORY)?;
    let mut found = Vec::new();
    for entry in Dir::read_from(&dir)? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if let Some(log) = rotated_from(&name)
            && let Ok(file) = statat(&dir, name.as_str(), AtFlags::SYMLINK_NOFOLLOW)
        {
            found.push((file.st_mtime, log, name));
        }
    }
    found.sort_unstable();
    Ok(found.into_iter().rev().map(|(_, log, name)| (log, name)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rotated_files_fill_the_limit_and_other_files_are_not_read() {
        let dir = tempfile::tempdir().unwrap();
        let stamped = ["server.log.2027-01-01-06", "server.log.2027-01-01-07.1", "server.log.2027-01-01-08.1"];
        for name in stamped.into_iter().chain(["server.log", "server.log.bak", "kafka-request.log", "0000.log"]) {
            std::fs::write(dir.path().join(name), "INFO one\nINFO two\n").unwrap();
        }
        let mut gathered = Gathered::default();
        gather_dir(&View::default(), dir.path(), 48, &mut gathered);
        let files = gathered.redact().files.into_iter();
        let sizes: Vec<String> = files.map(|it| format!("{} {}", it.name, it.content.into_text().len())).collect();
        assert_eq!(
            sizes,
            ["logs/server.log 18", "logs/server.log.2027-01-01-08.1 18", "logs/server.log.2027-01-01-07.1 9"]
        );
    }
}
