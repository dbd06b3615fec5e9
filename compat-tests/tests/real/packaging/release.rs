//! `scripts/release.sh` packages the tests' binary. A new user then follows `docs/install.md` and `docs/quickstart.md`.

use std::{fs, path::Path, process::Command};

use kedge_harness::{SOON, page::Page};
use kedge_real_parts::{KedgeProcess, Parts, TestSite};

use super::{pods::image::Image, stdout_of};

/// What every form of a release has beside the binary.
const DOCUMENTS: [&str; 3] = ["docs/recovery.md", "manual/index.html", "THIRD-PARTY-LICENSES"];

fn release(directory: &Path) -> Command {
    let mut command = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../scripts/release.sh"));
    command.arg(directory).env("KEDGE_BIN", KedgeProcess::binary().unwrap());
    command.env("KEDGE_IMAGE_PACKAGES", Parts::locate().unwrap().cache().join("image-packages"));
    command
}

#[test]
fn each_form_has_the_binary_the_manual_and_the_licences() {
    let site = TestSite::new("release").unwrap();
    let out = site.directory().join("release");
    stdout_of(&mut release(&out));
    let again = release(&out).output().unwrap();
    assert!(!again.status.success() && String::from_utf8_lossy(&again.stderr).contains("is not empty"), "{again:?}");

    let shell = |script: &str| stdout_of(Command::new("sh").args(["-ec", script]).current_dir(site.directory()));
    assert_eq!(shell("mv release/* . && mkdir opt && sha256sum --check SHA256SUMS").lines().count(), 3);
    let mut page = Page::read(&site, "install.md");
    page.names = vec![
        ("/opt".to_owned(), site.directory().join("opt").display().to_string()),
        ("/usr/local/bin".to_owned(), site.directory().display().to_string()),
        ("x86_64".to_owned(), std::env::consts::ARCH.to_owned()),
    ];
    page.run_phase("tarball");
    shell("dpkg-deb --extract *.deb package");
    let image = Image::open(&site, &site.directory().join(shell("ls *.image.tar").trim()));
    fs::rename(image.unpack(&site), site.directory().join("image")).unwrap();

    for (prefix, documents) in [("opt/kedge", ""), ("package/usr", "share/doc/kedge"), ("image/usr", "share/doc/kedge")]
    {
        assert_eq!(shell(&format!("{prefix}/bin/kedge --version")), kedge_harness::version_line(&site));
        for document in DOCUMENTS {
            assert!(
                site.directory().join(prefix).join(documents).join(document).is_file(),
                "{prefix} lacks {document}"
            );
        }
    }
    let licences = fs::read_to_string(site.directory().join("opt/kedge/THIRD-PARTY-LICENSES")).unwrap();
    for words in ["\nopenraft v", "\nlibgssapi v", "Mozilla Public License", "For Zstandard software"] {
        assert!(licences.contains(words), "the licences lack {words}");
    }
    assert!(!licences.contains("\nproptest v"), "only tests use that crate");
}

#[test]
fn the_first_session_works_as_it_is_written() {
    let site = TestSite::new("quickstart").unwrap();
    let broker = format!("127.0.0.1:{}", site.next_port());
    let controller = format!("127.0.0.1:{}", site.next_port());
    let arguments = format!(
        "server --override listeners=PLAINTEXT://{broker},CONTROLLER://{controller} \
         --override controller.quorum.voters=1@{controller} --override kedge.admin.listen="
    );
    let mut page = Page::read(&site, "quickstart.md");
    page.names = vec![("localhost:9092".to_owned(), broker)];
    for phase in ["use", "restarted"] {
        let mut node = KedgeProcess::start(&site, phase, arguments.split(' '), site.directory()).unwrap();
        node.wait_for_log_line(&["Kafka Server started"], SOON).unwrap();
        page.run_phase(phase);
        node.interrupt();
        assert!(node.wait_for_exit(SOON).unwrap().success());
    }
}
