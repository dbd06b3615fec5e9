//! Reads files as a node sees them, up to a size limit. A pipe or a device is refused, because it may never end.

use std::{
    fs::File,
    io::{self, Read as _, Seek as _, SeekFrom},
    os::fd::OwnedFd,
    path::{Path, PathBuf},
    sync::Arc,
};

use rustix::{
    fs::{Mode, OFlags, ResolveFlags},
    io::Errno,
};

use crate::{
    collection::too_large,
    limits::{FILE_BYTES_MAX, PRINTED_LINES_MAX},
    redact::Tail,
};

/// The default is the view of this process.
#[derive(Clone, Default)]
pub struct View {
    /// The root directory of a container. No link leads out of it.
    pub root: Option<Arc<OwnedFd>>,
    pub working_dir: PathBuf,
}

impl View {
    pub(crate) fn open(&self, path: &Path, flags: OFlags) -> io::Result<File> {
        let (path, flags) = (self.working_dir.join(path), flags | OFlags::RDONLY | OFlags::NONBLOCK | OFlags::CLOEXEC);
        let opened = match &self.root {
            Some(root) => rustix::fs::openat2(root, &path, flags, Mode::empty(), ResolveFlags::IN_ROOT),
            None => rustix::fs::open(&path, flags, Mode::empty()),
        };
        match opened {
            Err(Errno::LOOP) => Err(io::Error::other("it is a symbolic link")),
            other => Ok(other?.into()),
        }
    }

    pub(crate) fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        let file = self.open(path, OFlags::empty())?;
        length(&file)?;
        let mut bytes = Vec::new();
        file.take(FILE_BYTES_MAX as u64 + 1).read_to_end(&mut bytes)?;
        if bytes.len() > FILE_BYTES_MAX { Err(io::Error::other(too_large())) } else { Ok(bytes) }
    }

    /// A link could lead to any file, so it is not followed.
    pub(crate) fn read_log(&self, path: &Path, bytes_max: usize) -> io::Result<Tail> {
        read_tail(self.open(path, OFlags::NOFOLLOW)?, bytes_max)
    }
}

fn length(file: &File) -> io::Result<u64> {
    let metadata = file.metadata()?;
    if metadata.is_file() { Ok(metadata.len()) } else { Err(io::Error::other("it is not a regular file")) }
}

pub fn read_tail(mut file: File, bytes_max: usize) -> io::Result<Tail> {
    let start = length(&file)?.saturating_sub(bytes_max as u64);
    file.seek(SeekFrom::Start(start))?;
    let mut bytes = Vec::new();
    file.take(bytes_max as u64).read_to_end(&mut bytes)?;
    Ok(Tail { text: whole_lines(&bytes, start > 0), is_cut: start > 0 })
}

/// The end of what a program has printed when it was asked for [`PRINTED_LINES_MAX`] lines.
pub fn printed_tail(output: &[u8], bytes_max: usize) -> Tail {
    let start = output.len().saturating_sub(bytes_max);
    let text = whole_lines(&output[start..], start > 0);
    Tail { is_cut: start > 0 || text.lines().count() >= PRINTED_LINES_MAX, text }
}

/// The last line may be in the middle of being written.
fn whole_lines(bytes: &[u8], is_cut: bool) -> String {
    let is_break = |byte: &u8| *byte == b'\n';
    let end = bytes.iter().rposition(is_break).map_or(0, |at| at + 1);
    let start = if is_cut { bytes.iter().position(is_break).map_or(0, |at| at + 1) } else { 0 };
    String::from_utf8_lossy(&bytes[start..end]).into_owned()
}

#[cfg(test)]
mod tests {
    use std::{fs, os::unix::fs::symlink};

    use super::*;

    #[test]
    fn a_tail_has_only_whole_lines() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("log");
        fs::write(&path, "password=one\ntwo\nthr").unwrap();
        let tail = |bytes| View::default().read_log(&path, bytes).map(|it| (it.text, it.is_cut)).unwrap();
        assert_eq!(tail(100), ("password=one\ntwo\n".to_owned(), false));
        assert_eq!(tail(12), ("two\n".to_owned(), true));
        assert_eq!(tail(2), (String::new(), true));
    }

    #[test]
    fn links_pipes_and_large_files_are_refused() {
        let dir = tempfile::tempdir().unwrap();
        let view = View { root: None, working_dir: dir.path().to_owned() };
        File::create(dir.path().join("large")).unwrap().set_len(FILE_BYTES_MAX as u64 + 1).unwrap();
        symlink("large", dir.path().join("link")).unwrap();
        rustix::fs::mkfifoat(rustix::fs::CWD, dir.path().join("pipe"), Mode::RUSR).unwrap();
        assert_eq!(view.read_log(Path::new("link"), 9).err().unwrap().to_string(), "it is a symbolic link");
        assert_eq!(view.read(Path::new("pipe")).unwrap_err().to_string(), "it is not a regular file");
        assert_eq!(view.read(Path::new("large")).unwrap_err().to_string(), "it is larger than 16 MiB");
    }

    #[test]
    fn a_link_in_a_container_stays_in_it() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("inside"), "text").unwrap();
        symlink("/inside", dir.path().join("link")).unwrap();
        let view = View { root: Some(Arc::new(File::open(dir.path()).unwrap().into())), working_dir: "/".into() };
        assert_eq!(view.read(Path::new("link")).unwrap(), b"text");
    }
}
