//! The files of the images `kafka-2:1` and `kafka-4:1`. They have no C library: a pod mounts Java, its libraries and the jars.
//! That of the last release has its binary and this machine's libraries.

use std::{
    fs,
    os::unix::fs::{PermissionsExt as _, symlink},
    path::{Path, PathBuf},
    process::Command,
};

use kedge_real_parts::{ClassPath, Parts};

pub(super) const LAST_RELEASE: &str = "last-kedge:1";

pub(super) fn java() -> String {
    let java = Parts::locate().unwrap().java(ClassPath::Kafka3_9_2).canonicalize().unwrap();
    format!("{} -Xmx256m -XX:+UseSerialGC -XX:TieredStopAtLevel=1", java.display())
}

pub(super) fn class_path(product: ClassPath) -> String {
    let parts = Parts::locate().unwrap();
    parts.class_path(product).unwrap().replace(parts.cache().join("m2").to_str().unwrap(), "/jars")
}

fn write_script(path: &Path, text: &str) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, text).unwrap();
    fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
}

pub(super) fn write(dir: &Path) {
    for (image, version) in [("kafka-2", ClassPath::Kafka2_8_2), ("kafka-4", ClassPath::Kafka4_4_0)] {
        let root = dir.join(image);
        for (name, class) in [("kafka-server-start", "kafka.Kafka"), ("kafka-storage", "kafka.tools.StorageTool")] {
            let command = format!("{} $KAFKA_OPTS -cp {} {class}", java(), class_path(version));
            let text = format!("#!/bin/sh\nLD_LIBRARY_PATH=/libraries exec {command} \"$@\"\n");
            write_script(&root.join(format!("opt/kafka/bin/{name}.sh")), &text);
        }
        // Java looks for its loader there.
        symlink("/libraries", root.join(if cfg!(target_arch = "x86_64") { "lib64" } else { "lib" })).unwrap();
    }
    write_script(&dir.join("kafka-2/entrypoint"), include_str!("../kubernetes/entrypoint.sh"));
}

pub(super) fn last_release() -> PathBuf {
    Parts::locate().unwrap().cache().join("last-release/bin/kedge")
}

pub(super) fn write_last_release(dir: &Path) {
    let root = dir.join(LAST_RELEASE.trim_end_matches(":1"));
    let copy = |from: &Path, to: &Path| {
        fs::create_dir_all(root.join(to).parent().unwrap()).unwrap();
        fs::copy(from, root.join(to)).unwrap();
    };
    copy(&last_release(), Path::new("usr/bin/kedge"));
    let libraries = String::from_utf8(Command::new("ldd").arg(last_release()).output().unwrap().stdout).unwrap();
    for library in libraries.split_whitespace().filter(|word| word.starts_with('/')).map(Path::new) {
        let name = library.file_name().unwrap();
        let is_loader = name.to_string_lossy().starts_with("ld");
        copy(
            library,
            &if is_loader { library.strip_prefix("/").unwrap().to_owned() } else { Path::new("lib").join(name) },
        );
    }
    write_script(&root.join("entrypoint"), "#!/bin/sh\nexec /usr/bin/kedge server --from-environment\n");
}
