//! What the checks ask the operating system, besides the contents of files.

use std::{fs, io, net::TcpListener, os::unix::fs::MetadataExt as _, path::Path};

/// What is free on a file system for a process without privileges.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FreeSpace {
    /// Equal for directories on the same file system.
    pub(crate) device: u64,
    pub(crate) block_bytes: u64,
    pub(crate) blocks: u64,
    /// None if the file system creates inodes as it needs them.
    pub(crate) inodes: Option<u64>,
}

/// The machine on which a command runs.
pub(crate) trait Host {
    /// For the file system on which this directory is, or would be created.
    fn free_space(&self, dir: &Path) -> io::Result<FreeSpace>;
    /// Listens at `host:port`, and stops again.
    fn try_listening(&self, address: &str) -> io::Result<()>;
}

pub(crate) struct LocalHost;

impl Host for LocalHost {
    fn free_space(&self, dir: &Path) -> io::Result<FreeSpace> {
        let existing = dir.ancestors().find(|path| path.exists()).unwrap_or(Path::new("."));
        let stats = rustix::fs::statvfs(existing)?;
        Ok(FreeSpace {
            device: fs::metadata(existing)?.dev(),
            block_bytes: stats.f_frsize.max(1),
            blocks: stats.f_bavail,
            inodes: (stats.f_files > 0).then_some(stats.f_favail),
        })
    }

    fn try_listening(&self, address: &str) -> io::Result<()> {
        TcpListener::bind(address).map(drop)
    }
}
