//! The Debian package of `scripts/deb.sh`: it has the right contents, it runs, and an upgrade or removal keeps the operator's own files.
//! The test really installs it, in a disposable copy of this system: an overlay in a mount namespace.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use kedge_real_parts::{KedgeProcess, TestSite, skipped};

use crate::packaging::stdout_of;

/// Files that an operator looks for, as `dpkg-deb -c` shows them.
const FILES: [&str; 13] = [
    "./usr/bin/kedge",
    "./usr/lib/kedge/bin/kafka-topics.sh",
    "./usr/lib/kedge/bin/apache-tool.sh",
    "./usr/lib/kedge/bin/zookeeper-shell.sh",
    "./usr/lib/systemd/system/kedge.service",
    "./usr/lib/systemd/system/kedge-backup.service",
    "./usr/lib/systemd/system/kedge-backup.timer",
    "./etc/kedge/server.properties",
    "./usr/share/kedge/config/kraft/server.properties",
    "./usr/share/man/man1/kedge-server.1.gz",
    "./usr/share/bash-completion/completions/kedge.bash",
    "./usr/share/zsh/vendor-completions/_kedge",
    "./usr/share/fish/vendor_completions.d/kedge.fish",
];
/// Exit code of [`IN_A_COPY`] where such a copy cannot be made.
const NO_COPY: i32 = 99;
/// `$1` is an empty directory, `$2` the package, `$3` the steps.
const IN_A_COPY: &str = r#"mount -t tmpfs tmpfs "$1" && mkdir "$1/new" "$1/work" "$1/root" &&
    mount -t overlay overlay -o "lowerdir=/,upperdir=$1/new,workdir=$1/work" "$1/root" && mount --bind /dev "$1/root/dev" &&
    cp "$2" "$1/root/kedge.deb" || exit 99
    exec chroot "$1/root" sh -ec "$3""#;
const STEPS: &str = r#"
    # The pages of the whole system are not indexed anew.
    dpkg() { command dpkg --force-unsafe-io --no-triggers "$@"; }
    install() { dpkg -i /kedge.deb </dev/null >/dev/null; }
    install
    kedge --version
    stat -c %U /var/lib/kedge
    echo '# mine' >>/etc/kedge/server.properties
    touch /var/lib/kedge/record
    install
    dpkg -r kedge >/dev/null
    tail -n 1 /etc/kedge/server.properties
    test ! -e /usr/bin/kedge
    dpkg -P kedge | grep kept
    test ! -e /etc/kedge && ls /var/lib/kedge"#;

fn build(site: &TestSite) -> PathBuf {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/deb.sh");
    let built = stdout_of(Command::new(script).arg(site.directory()).env("KEDGE_BIN", KedgeProcess::binary().unwrap()));
    PathBuf::from(built.trim())
}

#[test]
fn the_debian_package_installs_runs_and_leaves_what_is_not_its_own() {
    if Command::new("dpkg-deb").arg("--version").output().is_err() {
        return skipped("the Debian package", "there is no dpkg-deb here");
    }
    let site = TestSite::new("package").unwrap();
    let package = build(&site);
    let listed = stdout_of(Command::new("dpkg-deb").arg("-c").arg(&package));
    for file in FILES {
        let line = listed.lines().find(|line| line.split(" -> ").next().is_some_and(|line| line.ends_with(file)));
        assert!(line.is_some_and(|line| line.contains("root/root")), "{file}: {line:?}");
    }

    let root = site.unique_directory("root").unwrap();
    stdout_of(Command::new("dpkg-deb").arg("-x").arg(&package).arg(&root));
    // By the link beside the scripts.
    let id = stdout_of(Command::new(root.join("usr/lib/kedge/bin/kafka-storage.sh")).arg("random-uuid"));
    assert_eq!(id.trim().len(), 22);
    let mut check = Command::new(root.join("usr/bin/kedge"));
    let checked = stdout_of(check.args(["server", "--check-config"]).arg(root.join("etc/kedge/server.properties")));
    assert!(checked.contains("\nlog.dirs=/var/lib/kedge\n"), "{checked}");

    let mut installed = Command::new("unshare");
    installed.args(["--mount", "sh", "-c", IN_A_COPY, "sh"]).arg(site.unique_directory("copy").unwrap());
    let installed = installed.arg(&package).arg(STEPS).output().unwrap();
    let problem = String::from_utf8_lossy(&installed.stderr).into_owned();
    if installed.status.code() == Some(NO_COPY) || problem.contains("unshare failed") {
        return skipped("installing the Debian package in a copy of this system", problem.trim());
    }
    let version_line = kedge_harness::version_line(&site);
    let expected =
        format!("{version_line}kafka\n# mine\nkedge: the data in /var/lib/kedge is kept; remove it by hand\nrecord\n");
    assert!(installed.status.success(), "{installed:?}");
    assert_eq!(String::from_utf8_lossy(&installed.stdout), expected, "{problem}");
}
