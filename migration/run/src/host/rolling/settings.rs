//! Changes some keys of a node's properties file, and leaves every other byte as it is.
//!
//! The node's user has chosen the file's path, so that user reads and writes it. But configuration files often lie where
//! only root can write. Root replaces the file there, because nobody else can make that path lead elsewhere.

use std::{
    collections::BTreeMap,
    fs,
    os::unix::fs::{MetadataExt as _, OpenOptionsExt as _},
    path::Path,
};

use kedge_config::{Properties, kraft::property_line};
use kedge_plan::rolling::Change;
use rustix::{
    fs::{Access, OFlags},
    process::geteuid,
};

pub(crate) use crate::protocol::Entries;
use crate::{
    child::read_all,
    host::{HostError, files::replace_with_mode, refuse, service_user},
    protocol::Launch,
};

const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// The entries of a change. A key whose value is not in `values` is left out.
pub(crate) fn wanted(change: &Change, values: &BTreeMap<String, String>) -> Entries {
    let Change::Configure { set, unset, .. } = change else { return Entries::new() };
    let entry = |key: &String| Some(property_line(key, values.get(key)?).trim_end_matches('\n').into());
    let set = set.iter().filter_map(|key| Some((key.clone(), Some(entry(key)?))));
    set.chain(unset.iter().map(|key| (key.clone(), None))).collect()
}

pub(crate) fn has_log_dirs(entries: &Entries) -> bool {
    entries.contains_key("log.dirs") || entries.contains_key("log.dir")
}

fn parse(content: &[u8]) -> Result<Properties, HostError> {
    Properties::from_bytes(content).or_else(|error| refuse(format!("its properties file cannot be read: {error}")))
}

/// The lines as Java counts them, each with its line break.
fn lines(content: &[u8]) -> impl Iterator<Item = &[u8]> {
    content.chunk_by(|a, b| *a != b'\n' && (*a != b'\r' || *b == b'\n'))
}

fn without_line_break(line: &[u8]) -> &[u8] {
    let line = line.strip_suffix(b"\n").unwrap_or(line);
    line.strip_suffix(b"\r").unwrap_or(line)
}

/// The entries that count for these keys, which are the last ones.
pub(super) fn entries<'a>(content: &[u8], keys: impl Iterator<Item = &'a str>) -> Result<Entries, HostError> {
    let file = parse(content)?;
    let lines: Vec<&[u8]> = lines(content.strip_prefix(BYTE_ORDER_MARK).unwrap_or(content)).collect();
    let entry = |key: &str| {
        let entry = file.entries().iter().rfind(|entry| entry.key == key)?;
        let own = lines.iter().skip(entry.line - 1).take(entry.joined.len() + 1);
        Some(without_line_break(&own.copied().collect::<Vec<_>>().concat()).to_vec())
    };
    Ok(keys.map(|key| (key.to_owned(), entry(key))).collect())
}

/// The values that these entries give their keys.
fn values(entries: &Entries) -> Result<BTreeMap<&str, Option<String>>, HostError> {
    let value = |key: &str, lines: &[u8]| parse(lines).map(|file| file.get(key).map(|value| value.trim().to_owned()));
    let values =
        entries.iter().map(|(key, lines)| Ok((key.as_str(), lines.as_ref().map_or(Ok(None), |it| value(key, it))?)));
    values.collect()
}

fn has_values(file: &Properties, entries: &Entries) -> Result<bool, HostError> {
    Ok(values(entries)?.into_iter().all(|(key, value)| file.get(key).map(str::trim) == value.as_deref()))
}

/// Each entry takes the place of the key's last one, or goes to the end. The key's other entries are removed.
pub(crate) fn edited(content: &[u8], entries: &Entries) -> Result<Vec<u8>, HostError> {
    let file = parse(content)?;
    let body = content.strip_prefix(BYTE_ORDER_MARK).unwrap_or(content);
    let line_break: &[u8] =
        if lines(body).next().is_some_and(|line| line.ends_with(b"\r\n")) { b"\r\n" } else { b"\n" };
    let mut result: Vec<Vec<u8>> = lines(body).map(<[u8]>::to_vec).collect();
    let mut left = entries.clone();
    for entry in file.entries().iter().rev().filter(|entry| entries.contains_key(&entry.key)) {
        let mut new = left.remove(&entry.key).flatten().map(|lines| [&lines, line_break].concat());
        for line in result.iter_mut().skip(entry.line - 1).take(entry.joined.len() + 1) {
            *line = new.take().unwrap_or_default();
        }
    }
    let mut result = [&content[..content.len() - body.len()], &result.concat()].concat();
    for lines in left.into_values().flatten() {
        // The last line may lack its line break, or end with a backslash.
        while !result.is_empty() && (!result.ends_with(b"\n") || without_line_break(&result).ends_with(b"\\")) {
            result.extend(line_break);
        }
        result.extend([&lines, line_break].concat());
    }
    let is_kept = |(key, _): &(&str, &str)| !entries.contains_key(*key);
    match parse(&result) {
        Ok(new) if has_values(&new, entries)? && new.iter().filter(is_kept).eq(file.iter().filter(is_kept)) => {
            Ok(result)
        }
        _ => refuse("its properties file cannot be edited; save it as plain text (UTF-8)"),
    }
}

/// Follows no link, with which a container could name a file of the host.
pub(super) fn read(launch: &Launch, path: &Path) -> Result<Vec<u8>, HostError> {
    let open = || fs::File::options().read(true).custom_flags(OFlags::NOFOLLOW.bits() as i32).open(path);
    service_user::on_thread(launch, || open().and_then(read_all).map_err(HostError::at(path)))
}

pub(crate) fn content_has(content: &[u8], entries: &Entries) -> Result<bool, HostError> {
    has_values(&parse(content)?, entries)
}

/// Whether the file has these entries' values.
pub(super) fn has(launch: &Launch, path: &Path, entries: &Entries) -> Result<bool, HostError> {
    Ok(entries.is_empty() || content_has(&read(launch, path)?, entries)?)
}

/// Does the work as the user who is to write the file. `path` must have no links.
fn as_writer(
    launch: &Launch,
    path: &Path,
    work: impl FnOnce() -> Result<(), HostError> + Send,
) -> Result<(), HostError> {
    let is_protected =
        |dir: &Path| dir.symlink_metadata().is_ok_and(|it| it.is_dir() && it.uid() == 0 && it.mode() & 0o022 == 0);
    match geteuid().is_root() && path.ancestors().skip(1).all(is_protected) {
        true => work(),
        false => service_user::on_thread(launch, work),
    }
}

pub(super) fn check_can_replace(launch: &Launch, path: &Path) -> Result<(), HostError> {
    // The command line can make any file pass for the node's, and root must not be led to edit that.
    let file = parse(&read(launch, path)?)?;
    if ["process.roles", "zookeeper.connect"].iter().all(|key| file.get(key).is_none()) {
        return refuse(format!("{} has neither process.roles nor zookeeper.connect", path.display()));
    }
    let dir = kedge_files::parent(path);
    as_writer(launch, path, || {
        rustix::fs::access(dir, Access::WRITE_OK).or_else(|error| {
            refuse(format!(
                "cannot replace {}: {error}. Its directory must be writable by the node's user, or by nobody but root",
                path.display()
            ))
        })
    })
}

/// Gives the file these entries, unless it has their values. It keeps its owner and its permissions.
pub(super) fn replace(launch: &Launch, path: &Path, entries: &Entries) -> Result<(), HostError> {
    if has(launch, path, entries)? {
        return Ok(());
    }
    check_can_replace(launch, path)?;
    let content = edited(&read(launch, path)?, entries)?;
    as_writer(launch, path, || {
        let mode = path.symlink_metadata().map_err(HostError::at(path))?.mode();
        replace_with_mode(path, &content, mode & 0o777, Some(path))
    })
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    fn change(set: &[(&str, &str)], unset: &[&str]) -> Entries {
        let values: BTreeMap<String, String> =
            set.iter().map(|(key, value)| (key.to_string(), value.to_string())).collect();
        let (set, unset) = (values.keys().cloned().collect(), unset.iter().map(ToString::to_string).collect());
        wanted(&Change::Configure { nodes: [].into(), set, unset }, &values)
    }

    fn edit(content: &[u8], entries: &Entries) -> Vec<u8> {
        edited(content, entries).unwrap()
    }

    #[test]
    fn only_the_entries_of_the_keys_change() {
        let file = b"# caf\xe9\na=1\nb : x,\\\n   y\n# b=0\nc 3\na=2\nd=4";
        let entries = change(&[("a", "9"), ("b", "\u{e9}\\"), ("e", "5")], &["c", "f"]);
        assert_eq!(edit(file, &entries), b"# caf\xe9\nb=\\u00e9\\\\\n# b=0\na=9\nd=4\ne=5\n");
    }

    #[test]
    fn a_file_keeps_its_byte_order_mark_and_its_line_breaks() {
        let entries = change(&[("a", "2"), ("c", "3")], &[]);
        assert_eq!(edit(b"\xef\xbb\xbfa=1\r\nb=2\r\n", &entries), b"\xef\xbb\xbfa=2\r\nb=2\r\nc=3\r\n");
        assert_eq!(edit(b"b=2\ra=1\r", &entries), b"b=2\ra=2\nc=3\n");
        assert_eq!(edit(b"b=2\\", &entries), b"b=2\\\n\na=2\nc=3\n");
        assert_eq!(edit(b"", &entries), b"a=2\nc=3\n");
    }

    #[test]
    fn a_file_in_utf_16_is_refused() {
        let file: Vec<u8> = "\u{feff}a=1\nb=2\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
        assert!(edited(&file, &change(&[("a", "2")], &[])).unwrap_err().to_string().contains("UTF-8"));
    }

    #[test]
    fn the_former_entries_restore_the_file_and_keep_later_edits() {
        let file = b"a = 1\r\nb=x,\\\r\n  y\r\nc=3\r\n";
        let former = entries(file, ["a", "b", "e"].into_iter()).unwrap();
        let mut changed = edit(file, &change(&[("a", "2"), ("b", "z"), ("e", "5")], &[]));
        assert_eq!(edit(&changed, &former), file);
        changed.extend(b"later=1\r\n");
        assert_eq!(edit(&changed, &former), [&file[..], b"later=1\r\n"].concat());
    }

    #[test]
    fn a_replaced_file_keeps_its_permissions() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("server.properties");
        fs::write(&path, "process.roles=broker\na=1\n").unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o640)).unwrap();
        let (launch, entries) = (Launch { uid: geteuid().as_raw(), ..Launch::default() }, change(&[("a", "2")], &[]));
        assert!(!has(&launch, &path, &entries).unwrap());
        replace(&launch, &path, &entries).unwrap();
        assert!(has(&launch, &path, &entries).unwrap());
        assert_eq!(path.metadata().unwrap().mode() & 0o777, 0o640);
    }
}
