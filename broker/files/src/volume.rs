//! A whole file system made durable at once: thousands of small files cost one wait for the disk, not one or two each.

use std::fs::File;
use std::io;
use std::path::Path;

/// The file system that holds a log directory.
pub trait Volume: Send + Sync {
    /// Makes all its files and directories durable. Fails if any write to it has failed since it was opened or last synced.
    fn sync(&self) -> io::Result<()>;
}

/// `f_type` of ext4, XFS, Btrfs and tmpfs. Others, such as FUSE, may answer `syncfs` without having done it.
const TRUSTED: [u32; 4] = [0xef53, 0x5846_5342, 0x9123_683e, 0x0102_1994];

struct OsVolume(File);

impl Volume for OsVolume {
    fn sync(&self) -> io::Result<()> {
        Ok(rustix::fs::syncfs(&self.0)?)
    }
}

/// None where `syncfs` is not as good as an `fsync` of every file.
pub(crate) fn open(path: &Path) -> Option<Box<dyn Volume>> {
    let directory = File::open(path).ok()?;
    let kind = rustix::fs::fstatfs(&directory).ok()?.f_type as u32;
    let is_trusted = TRUSTED.contains(&kind) && reports_errors(rustix::system::uname().release().to_str().ok()?);
    is_trusted.then(|| Box::new(OsVolume(directory)) as _)
}

/// Before Linux 5.8, `syncfs` succeeds whatever the disk did.
fn reports_errors(release: &str) -> bool {
    let mut numbers = release.split(|it: char| !it.is_ascii_digit()).map(|number| number.parse::<u32>().unwrap_or(0));
    (numbers.next(), numbers.next()) >= (Some(5), Some(8))
}

#[cfg(test)]
mod tests {
    #[test]
    fn old_kernels_are_not_believed() {
        let releases = ["4.18.0-553.el8_10.x86_64", "5.4.0-216-generic", "5.8", "5.14.0-503", "6.1.0-rc2", ""];
        assert_eq!(releases.map(super::reports_errors), [false, false, true, true, true, false]);
    }
}
