//! Pods as the manifests describe them: the image's root file system, read-only, an arbitrary user ID, and a network namespace with its own
//! address. When a pod is recreated, it keeps its volume and gets a new address.

use std::{
    collections::BTreeMap,
    io::{Read, Write},
    net::TcpStream,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use kedge_real_parts::{Host, ManagedProcess, TestSite, eventually};
use serde_yaml_ng::Value;

use super::{image::Image, name_server::NameServer};

const NAMESPACE: &str = "default";
const DOMAIN: &str = "svc.cluster.local";
/// Neither root nor the image's own: OpenShift gives every namespace another one.
const USER: &str = "12345:0";
/// `$1` is the image, `$2` the pod's folder, `$3` its user; the rest is the command. Each step replaces itself by the next.
const CONTAINER: &str = r#"image=$1 pod=$2 user=$3; shift 3
    mount --bind "$image" "$pod/root"
    mount --bind "$pod/hosts" "$pod/root/etc/hosts"
    mount --bind "$pod/resolv.conf" "$pod/root/etc/resolv.conf"
    mount --bind "$pod/volume" "$pod/root/var/lib/kafka/data"
    mount -t proc proc "$pod/root/proc"
    mount -o remount,bind,ro "$pod/root"
    exec chroot --userspec="$user" "$pod/root" "$@""#;

/// What all pods of a test share.
pub(crate) struct Kubernetes {
    site: TestSite,
    image: PathBuf,
    entrypoint: Vec<String>,
    names: NameServer,
    name_server: Host,
    settings: BTreeMap<String, String>,
}

pub(crate) struct Pod {
    pub(crate) name: String,
    pub(crate) host: Host,
    pub(crate) process: ManagedProcess,
}

/// A set's file, and what its first container is given.
struct Template {
    service: String,
    variables: Vec<Value>,
}

fn template(set: &str) -> Template {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/dist/kubernetes");
    let text = std::fs::read_to_string(folder.join(format!("{set}s.yaml"))).unwrap();
    let set: Value = serde_yaml_ng::from_str(&text).unwrap();
    let variables = &set["spec"]["template"]["spec"]["containers"][0]["env"];
    Template {
        service: set["spec"]["serviceName"].as_str().unwrap().to_owned(),
        variables: variables.as_sequence().unwrap().clone(),
    }
}

/// The name by which a pod is found, whatever its address.
pub(crate) fn full_name(set: &str, ordinal: usize) -> String {
    format!("kedge-{set}-{ordinal}.{}.{NAMESPACE}.{DOMAIN}", template(set).service)
}

impl Kubernetes {
    /// `settings` is the ConfigMap.
    pub(crate) fn new(site: &TestSite, image: &Image, name_server: &Host, settings: &[(&str, &str)]) -> Kubernetes {
        let settings = settings.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        Kubernetes {
            site: site.clone(),
            image: image.unpack(site),
            entrypoint: image.entrypoint(),
            names: NameServer::start(name_server),
            name_server: name_server.clone(),
            settings: settings.collect(),
        }
    }

    /// What a container's or a client's `resolv.conf` says.
    pub(crate) fn resolver(&self) -> String {
        let server = self.name_server.address();
        format!("nameserver {server}\nsearch {NAMESPACE}.{DOMAIN} {DOMAIN} cluster.local\noptions ndots:5 timeout:1\n")
    }

    /// Starts the pod on a host, where it has not been before. Its name leads there once it is [`Self::publish`]ed.
    pub(crate) fn start(&self, set: &str, ordinal: usize, host: &Host) -> Pod {
        let name = format!("kedge-{set}-{ordinal}");
        let folder = self.site.directory().join(&name);
        for folder in [folder.join("root"), folder.join("volume")] {
            std::fs::create_dir_all(folder).unwrap();
        }
        // As `fsGroup` leaves a volume. A disk of its own has this folder in its root.
        std::fs::create_dir_all(folder.join("volume/lost+found")).unwrap();
        let volume = std::fs::metadata(folder.join("volume")).unwrap();
        let open = std::os::unix::fs::PermissionsExt::from_mode(0o2775);
        assert!(volume.is_dir() && std::fs::set_permissions(folder.join("volume"), open).is_ok());
        std::fs::write(folder.join("resolv.conf"), self.resolver()).unwrap();
        let own = format!("127.0.0.1 localhost\n{} {} {name}\n", host.address(), full_name(set, ordinal));
        std::fs::write(folder.join("hosts"), own).unwrap();

        let mut command = Command::new("sh");
        command.args(["-ec", CONTAINER, "sh"]).arg(&self.image).arg(&folder).args([USER, "/bin/env", "-i"]);
        command.args(self.variables(set, &name)).args(&self.entrypoint);
        let process = ManagedProcess::spawn(&self.site, &name, host.command(command)).unwrap();
        Pod { name, host: host.clone(), process }
    }

    /// The variables as the kubelet makes them.
    fn variables(&self, set: &str, pod_name: &str) -> Vec<String> {
        let mut variables = self.settings.clone();
        for variable in template(set).variables {
            let value = match variable["valueFrom"]["fieldRef"]["fieldPath"].as_str() {
                Some("metadata.name") => pod_name.to_owned(),
                Some("metadata.namespace") => NAMESPACE.to_owned(),
                // No machine has a zone here.
                Some(label) => {
                    assert!(label.starts_with("metadata.labels["), "{label}");
                    String::new()
                }
                None => {
                    variables.iter().fold(variable["value"].as_str().unwrap().to_owned(), |value, (name, known)| {
                        value.replace(&format!("$({name})"), known)
                    })
                }
            };
            variables.insert(variable["name"].as_str().unwrap().to_owned(), value);
        }
        variables.into_iter().map(|(name, value)| format!("{name}={value}")).collect()
    }

    /// Lets the pod's name lead to where it is.
    pub(crate) fn publish(&self, set: &str, ordinal: usize, host: &Host) {
        self.names.set(&full_name(set, ordinal), host.address());
    }
}

impl Pod {
    /// Waits until the readiness probe of the manifests succeeds.
    pub(crate) fn wait_until_ready(&mut self, deadline: Duration) {
        let (host, address) = (self.host.clone(), (self.host.address(), 9404));
        let probe = || -> Result<(), String> {
            let answer = host.run(|| -> std::io::Result<String> {
                let mut socket = TcpStream::connect(address)?;
                socket.write_all(b"GET /readyz HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")?;
                let mut answer = String::new();
                socket.read_to_string(&mut answer)?;
                Ok(answer)
            });
            let answer = answer.unwrap().map_err(|error| error.to_string())?;
            if answer.starts_with("HTTP/1.1 200") { Ok(()) } else { Err(answer) }
        };
        eventually(deadline, format!("readiness of {}", self.name), || {
            assert!(self.process.is_running(), "{} has ended", self.name);
            probe()
        })
        .unwrap();
    }
}
