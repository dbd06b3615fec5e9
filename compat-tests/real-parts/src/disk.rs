//! A directory that can lose power, be full or hang: an ext4 image on a loop device.
//!
//! A copy of a mounted image holds what reached the device and nothing from the page cache, so mounting the copy is a power
//! loss. Torn sectors and a drive's own cache are not modelled.
//!
//! The image is mounted in the private mount namespace of a child process, and the directory is a symbolic link through that
//! child's `/proc/PID/root`. The child dies with the test process, and the kernel then releases the mount and the loop device.

use std::fs;
use std::io::Read;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rustix::fs::{FallocateFlags, fallocate, fstatvfs};

use crate::{ManagedProcess, PartsError, TestSite, eventually, tool};

const MKFS: &str = "/sbin/mkfs.ext4";
/// The image is a sparse file.
const IMAGE_SIZE: &str = "1G";
/// No periodic journal commit and no background initialization: as little as possible reaches the image without a sync.
const MOUNT_OPTIONS: &str = "loop,commit=600,noinit_itable";
const DEADLINE: Duration = Duration::from_secs(60);
/// Set in the environment, it stands for a machine that does not permit loop devices.
const NO_LOOP_DEVICES: &str = "KEDGE_NO_LOOP_DEVICES";
/// A file that is written just before each power loss and must not survive it.
const CANARY: &str = "canary";
/// The file that takes the space of a full disk.
const FILLER: &str = "filler";

/// The file system behind one directory. Dropping it unmounts it; its last image stays in the site's directory.
#[derive(Debug)]
pub struct Disk {
    site: TestSite,
    link: PathBuf,
    /// Holds the image and the mount point.
    directory: PathBuf,
    holder: ManagedProcess,
}

/// See [`Disk::freeze`].
#[derive(Debug)]
pub struct Freeze(Child);

impl Drop for Freeze {
    fn drop(&mut self) {
        // Waiting closes its input first.
        drop(self.0.wait());
    }
}

impl Disk {
    /// Makes `path`, which must not exist, an empty directory on a new file system.
    ///
    /// # Errors
    /// [`PartsError::NotPermitted`] if this machine cannot mount an image; `path` is then untouched. Any other error is a failure.
    pub fn create(site: &TestSite, path: &Path) -> Result<Disk, PartsError> {
        let not_permitted = |reason| PartsError::NotPermitted { what: "mounting a loop device", reason };
        if std::env::var_os(NO_LOOP_DEVICES).is_some() {
            return Err(not_permitted(format!("{NO_LOOP_DEVICES} is set")));
        }
        if !Path::new(MKFS).exists() {
            return Err(not_permitted(format!("{MKFS} is missing")));
        }
        let directory = site.unique_directory("disk")?;
        // `data` is a subdirectory because Kafka refuses a log directory that contains `lost+found`.
        let format = format!("mkdir -p mount empty/data && {MKFS} -q -E lazy_journal_init -d empty image {IMAGE_SIZE}");
        run(site, &directory, &format)?;
        let holder = mount(site, &directory).map_err(|error| match error {
            PartsError::Tool { stderr, .. } => not_permitted(stderr),
            other => other,
        })?;
        let disk = Disk { site: site.clone(), link: path.to_owned(), directory, holder };
        disk.create_link()?;
        Ok(disk)
    }

    /// Discards everything that has not reached the device. Kill the processes that use the directory first.
    ///
    /// # Errors
    /// [`PartsError`] if the image cannot be copied or mounted.
    ///
    /// # Panics
    /// If unsynced data survives, since a test would then prove nothing.
    pub fn cut_power(&mut self) -> Result<(), PartsError> {
        let canary = self.root().join(CANARY);
        let unsynced = format!("unsynced under {}", self.holder.pid());
        fs::write(&canary, &unsynced).map_err(io(&canary))?;
        eventually(DEADLINE, "copy of the image without a concurrent write", || self.try_copy().transpose())??;

        // Unmounting writes the page cache to the old image, which the copy replaces.
        self.holder.kill_hard();
        let image = self.directory.join("image");
        fs::rename(self.directory.join("copy"), &image).map_err(io(&image))?;
        self.holder = mount(&self.site, &self.directory)?;
        fs::remove_file(&self.link).map_err(io(&self.link))?;
        self.create_link()?;

        let canary = self.root().join(CANARY);
        if canary.try_exists().map_err(io(&canary))? {
            assert_ne!(fs::read(&canary).map_err(io(&canary))?, unsynced.as_bytes(), "unsynced data survived");
            // ext4 flushes a file that is overwritten, so the next canary has to be a new one.
            fs::remove_file(&canary).map_err(io(&canary))?;
        }
        Ok(())
    }

    /// Blocks every write to the file system, until the result is dropped or this process ends.
    ///
    /// # Errors
    /// [`PartsError`] if `fsfreeze` fails.
    pub fn freeze(&self) -> Result<Freeze, PartsError> {
        // A frozen file system keeps its writers from being killed. So the script ignores signals, and thaws when its input closes.
        let script = "trap '' HUP INT TERM; exec 3< \"$0\"; /sbin/fsfreeze -f /proc/$$/fd/3 && echo && read -r _; /sbin/fsfreeze -u /proc/$$/fd/3";
        let mut command = Command::new("sh");
        command.args(["-c", script]).arg(self.root()).stdin(Stdio::piped()).stdout(Stdio::piped()).process_group(0);
        let mut freeze = Freeze(command.spawn().map_err(io(&self.link))?);
        let output = freeze.0.stdout.as_mut().expect("it is piped");
        output.read_exact(&mut [0]).map_err(PartsError::io("the output of fsfreeze".to_owned()))?;
        Ok(freeze)
    }

    /// Takes free space until only `share` of the file system is left. A share of 1 gives the space back.
    ///
    /// # Errors
    /// [`PartsError`] if the space cannot be measured or allocated.
    pub fn leave_free(&self, share: f64) -> Result<(), PartsError> {
        let path = self.root().join(FILLER);
        let filler = fs::File::create(&path).map_err(io(&path))?;
        let space = fstatvfs(&filler).map_err(|errno| io(&path)(errno.into()))?;
        let n_blocks = space.f_bavail.saturating_sub((space.f_blocks as f64 * share) as u64);
        if n_blocks == 0 {
            return Ok(());
        }
        fallocate(&filler, FallocateFlags::empty(), 0, n_blocks * space.f_frsize)
            .map_err(|errno| io(&path)(errno.into()))
    }

    /// Copies the image. `None` if the kernel wrote to it meanwhile: such a copy shows no single moment.
    fn try_copy(&self) -> Result<Option<()>, PartsError> {
        let image = self.directory.join("image");
        let modified = || fs::metadata(&image).and_then(|metadata| metadata.modified()).map_err(io(&image));
        let before = modified()?;
        run(&self.site, &self.directory, "cp --sparse=always image copy")?;
        Ok((modified()? == before).then_some(()))
    }

    /// The root of the file system, as processes outside the holder's namespace reach it.
    fn root(&self) -> PathBuf {
        format!("/proc/{}/root{}/mount", self.holder.pid(), self.directory.display()).into()
    }

    fn create_link(&self) -> Result<(), PartsError> {
        std::os::unix::fs::symlink(self.root().join("data"), &self.link).map_err(io(&self.link))
    }
}

/// Starts the process that keeps the image mounted. A refusal is a [`PartsError::Tool`].
fn mount(site: &TestSite, directory: &Path) -> Result<ManagedProcess, PartsError> {
    const READY: &str = "the image is ready";
    let script = format!("mount -t ext4 -o {MOUNT_OPTIONS} image mount && echo {READY} && exec sleep infinity");
    let mut command = Command::new("unshare");
    command.args(["--mount", "--propagation", "private", "sh", "-c", &script]).current_dir(directory);
    let name = directory.file_name().expect("the directory has a name").to_string_lossy();
    let mut holder = ManagedProcess::spawn(site, &name, command)?;
    match holder.wait_for_log_line(&[READY], DEADLINE) {
        Ok(_) => Ok(holder),
        Err(PartsError::Ended { status, .. }) => {
            let stderr = holder.log_lines(&[])?.join(" ");
            Err(PartsError::Tool { tool: "mount".to_owned(), status, stdout: String::new(), stderr })
        }
        Err(other) => Err(other),
    }
}

fn run(site: &TestSite, directory: &Path, script: &str) -> Result<(), PartsError> {
    let mut command = Command::new("sh");
    command.args(["-c", script]).current_dir(directory);
    tool::run_to_end(site, "disk", command, "", DEADLINE)?.success().map(drop)
}

fn io(path: &Path) -> impl FnOnce(std::io::Error) -> PartsError {
    PartsError::io(path.display().to_string())
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    fn has_loop_device(site: &TestSite) -> bool {
        let devices = fs::read_dir("/sys/block").unwrap().map(|entry| entry.unwrap().path());
        let mut images = devices.filter_map(|device| fs::read_to_string(device.join("loop/backing_file")).ok());
        images.any(|image| Path::new(&image).starts_with(site.directory()))
    }

    #[test]
    fn only_synced_bytes_survive_and_nothing_stays_mounted() {
        let site = TestSite::new("disk").unwrap();
        let path = site.directory().join("data");
        let mut disk = match Disk::create(&site, &path) {
            Err(error @ PartsError::NotPermitted { .. }) => {
                return crate::skipped("power loss", &error.to_string());
            }
            created => created.unwrap(),
        };
        for expected in ["synced ", "synced synced "] {
            let mut file = fs::File::options().create(true).append(true).open(path.join("file")).unwrap();
            file.write_all(b"synced ").unwrap();
            file.sync_all().unwrap();
            file.write_all(b"lost").unwrap();
            fs::write(path.join("unsynced"), "lost").unwrap();
            drop(file);
            disk.cut_power().unwrap();
            assert_eq!(fs::read_to_string(path.join("file")).unwrap(), expected);
            assert!(!path.join("unsynced").exists());
        }
        assert!(has_loop_device(&site));
        // This only sends SIGKILL to the holder, as the death of the test process does.
        drop(disk);
        eventually(DEADLINE, "release of the loop devices", || !has_loop_device(&site)).unwrap();
    }
}
