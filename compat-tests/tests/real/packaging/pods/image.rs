//! The image of `scripts/image.sh`: built, checked digest by digest, and unpacked as a container runtime does.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use kedge_real_parts::{KedgeProcess, TestSite};
use serde_json::Value;

use crate::packaging::stdout_of;

/// What a runtime adds to every container, and mounts its own files on.
const OF_THE_RUNTIME: [&str; 2] = ["etc/hosts", "etc/resolv.conf"];

pub(crate) struct Image {
    /// The blobs and what names them.
    layout: PathBuf,
    pub(crate) config: Value,
    layers: Vec<PathBuf>,
}

fn sha256(shell: &str, file: &Path) -> String {
    let sum = stdout_of(Command::new("sh").args(["-c", &format!("{shell} <\"$1\" | sha256sum"), "sh"]).arg(file));
    format!("sha256:{}", sum.split(' ').next().unwrap())
}

impl Image {
    pub(crate) fn build(site: &TestSite) -> Image {
        let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/image.sh");
        let mut build = Command::new(script);
        build.arg(site.unique_directory("image").unwrap()).env("KEDGE_BIN", KedgeProcess::binary().unwrap());
        // The set-up keeps Debian's packages there.
        let packages = kedge_real_parts::Parts::locate().unwrap().cache().join("image-packages");
        build.env("KEDGE_IMAGE_PACKAGES", packages);
        Image::open(site, Path::new(stdout_of(&mut build).trim()))
    }

    /// Checks that every blob is what its descriptor says.
    pub(crate) fn open(site: &TestSite, archive: &Path) -> Image {
        let layout = site.unique_directory("layout").unwrap();
        stdout_of(Command::new("tar").arg("-xf").arg(archive).arg("-C").arg(&layout));

        let json = |file: &Path| -> Value { serde_json::from_slice(&std::fs::read(file).unwrap()).unwrap() };
        let blob = |descriptor: &Value| {
            let digest = descriptor["digest"].as_str().unwrap();
            let file = layout.join("blobs/sha256").join(digest.strip_prefix("sha256:").unwrap());
            assert_eq!(sha256("cat", &file), digest);
            assert_eq!(descriptor["size"].as_u64(), Some(std::fs::metadata(&file).unwrap().len()), "{digest}");
            file
        };
        assert_eq!(json(&layout.join("oci-layout"))["imageLayoutVersion"], "1.0.0");
        let manifest = json(&blob(&json(&layout.join("index.json"))["manifests"][0]));
        let config = json(&blob(&manifest["config"]));
        let layers: Vec<PathBuf> = manifest["layers"].as_array().unwrap().iter().map(blob).collect();
        // Of what is in them, not of what they are packed as.
        let diff_ids: Vec<String> = layers.iter().map(|layer| sha256("gunzip", layer)).collect();
        assert_eq!(config["rootfs"]["diff_ids"], Value::from(diff_ids));
        let n_blobs = std::fs::read_dir(layout.join("blobs/sha256")).unwrap().count();
        assert_eq!(n_blobs, 2 + layers.len(), "a blob that nothing names");
        // What `docker load` reads says the same.
        let docker = &json(&layout.join("manifest.json"))[0];
        let named = docker["Layers"].as_array().unwrap().iter().chain([&docker["Config"]]);
        assert!(named.map(|path| layout.join(path.as_str().unwrap())).all(|path| path.is_file()));
        Image { layout, config, layers }
    }

    pub(crate) fn digest(&self) -> String {
        sha256("cat", &self.layout.join("index.json"))
    }

    /// Its root file system, with what a runtime adds.
    pub(crate) fn unpack(&self, site: &TestSite) -> PathBuf {
        let root = site.unique_directory("rootfs").unwrap();
        for layer in &self.layers {
            stdout_of(Command::new("tar").args(["--numeric-owner", "-xpzf"]).arg(layer).arg("-C").arg(&root));
        }
        OF_THE_RUNTIME.iter().for_each(|file| std::fs::write(root.join(file), "").unwrap());
        root
    }

    /// The command of a container that is given none.
    pub(crate) fn entrypoint(&self) -> Vec<String> {
        let words = self.config["config"]["Entrypoint"].as_array().unwrap();
        words.iter().map(|word| word.as_str().unwrap().to_owned()).collect()
    }
}
