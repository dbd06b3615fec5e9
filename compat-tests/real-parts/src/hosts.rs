//! The hosts of one test. Each is a network namespace with its own name, address and hosts file, and a private bridge connects them.
//! Where the machine does not permit namespaces, all hosts have the loopback address, and [`HostNetwork::refused`] says why.

use std::net::Ipv4Addr;
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};
use std::process::Command;

use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

use crate::PartsError;

/// Where `ip netns exec` looks for files that replace those of `/etc`.
const ETC_NETNS: &str = "/etc/netns";
/// Where `ip netns add` puts its namespaces.
const RUN_NETNS: &str = "/run/netns";
const PREFIX: &str = "kedge-";
/// Set in the environment, it stands for a machine that does not permit namespaces.
const NO_NAMESPACES: &str = "KEDGE_NO_NAMESPACES";
const ADD_CHAIN: &str = "add table ip faults; add chain ip faults input { type filter hook input priority 0; }";
/// The resets themselves have to get through.
const RESET_RULE: &str = "tcp flags & rst == 0 reject with tcp reset";

/// Some hosts that reach each other and nothing else. Dropping it removes them; their processes must have ended.
#[derive(Debug)]
pub struct HostNetwork {
    hosts: Vec<Host>,
    namespaces: Vec<String>,
    refused: Option<String>,
}

/// One host of a [`HostNetwork`].
#[derive(Clone, Debug)]
pub struct Host {
    name: String,
    address: Ipv4Addr,
    namespace: Option<String>,
}

/// What happens to the packets between two hosts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LinkFault {
    /// All are dropped, in both directions.
    Drop,
    /// Those to this TCP port of the first host are dropped. Connections that the first host opens still work.
    DropToPort(u16),
    /// TCP packets are answered with a reset, in both directions.
    Reset,
}

impl HostNetwork {
    /// Makes hosts of these names and addresses, all in one /24. `site_name` tells them from those of other tests that run.
    ///
    /// # Errors
    /// [`PartsError::Io`] if a hosts file cannot be written. A refusal of namespaces is not an error: see [`Self::refused`].
    pub fn create(site_name: &str, hosts: &[(&str, Ipv4Addr)]) -> Result<HostNetwork, PartsError> {
        remove_leftovers();
        let prefix = format!("{PREFIX}{}-{site_name}-", std::process::id());
        let mut network = HostNetwork { hosts: Vec::new(), namespaces: Vec::new(), refused: None };
        let built = match std::env::var_os(NO_NAMESPACES) {
            Some(_) => Err(format!("{NO_NAMESPACES} is set")),
            None => network.build(&prefix, hosts),
        };
        if let Err(reason) = built {
            network.remove();
            return Ok(HostNetwork::on_loopback(hosts, reason));
        }
        let list: String = hosts.iter().map(|(name, address)| format!("{address} {name}\n")).collect();
        for host in &network.hosts {
            let directory = Path::new(ETC_NETNS).join(host.namespace.as_deref().expect("all have one"));
            let io = |path: &Path| PartsError::io(path.display().to_string());
            std::fs::create_dir_all(&directory).map_err(io(&directory))?;
            let file = directory.join("hosts");
            std::fs::write(&file, format!("127.0.0.1 localhost\n{list}")).map_err(io(&file))?;
        }
        Ok(network)
    }

    /// Hosts of these names that all have the loopback address. [`Self::refused`] returns `reason`.
    pub fn on_loopback(hosts: &[(&str, Ipv4Addr)], reason: String) -> HostNetwork {
        let hosts = hosts.iter().map(|(name, _)| Host { name: (*name).to_owned(), ..Host::loopback() }).collect();
        HostNetwork { hosts, namespaces: Vec::new(), refused: Some(reason) }
    }

    /// Why there are no namespaces, if there are none.
    pub fn refused(&self) -> Option<&str> {
        self.refused.as_deref()
    }

    /// Why [`Self::break_link`] cannot work here: there are no namespaces, or the kernel lacks what its rules need.
    ///
    /// # Panics
    /// If `nft` is not installed, which is a fault of the set-up.
    pub fn link_faults_refused(&self) -> Option<String> {
        let Some(namespace) = &self.hosts[0].namespace else { return self.refused.clone() };
        ip(&["netns", "exec", namespace, "nft", "--version"]).expect("the set-up installs nftables");
        let commands = format!("{ADD_CHAIN}; add rule ip faults input {RESET_RULE}");
        ip(&["netns", "exec", namespace, "nft", "--check", &commands]).err()
    }

    /// A host by its place in the list.
    pub fn host(&self, index: usize) -> Host {
        self.hosts[index].clone()
    }

    /// Breaks the link between two hosts until [`Self::heal`]. The nftables rules exist only in their namespaces.
    ///
    /// # Panics
    /// Where there are no namespaces, or if `nft` fails.
    pub fn break_link(&self, host: &Host, peer: &Host, fault: LinkFault) {
        let rule = match fault {
            LinkFault::Drop => "drop",
            LinkFault::DropToPort(port) => return host.filter_input(peer, &format!("tcp dport {port} drop")),
            LinkFault::Reset => RESET_RULE,
        };
        host.filter_input(peer, rule);
        peer.filter_input(host, rule);
    }

    /// Restores every link that [`Self::break_link`] broke.
    ///
    /// # Panics
    /// The same.
    pub fn heal(&self) {
        for host in &self.hosts {
            host.nft("add table ip faults; delete table ip faults");
        }
    }

    fn build(&mut self, prefix: &str, hosts: &[(&str, Ipv4Addr)]) -> Result<(), String> {
        let switch = format!("{prefix}switch");
        self.add_namespace(&switch)?;
        ip(&["-n", &switch, "link", "add", "br0", "type", "bridge"])?;
        ip(&["-n", &switch, "link", "set", "br0", "up"])?;
        for (index, (name, address)) in hosts.iter().enumerate() {
            let namespace = format!("{prefix}{name}");
            let port = format!("v{index}");
            self.add_namespace(&namespace)?;
            ip(&["-n", &switch, "link", "add", &port, "type", "veth", "peer", "name", "eth0", "netns", &namespace])?;
            ip(&["-n", &switch, "link", "set", &port, "master", "br0", "up"])?;
            ip(&["-n", &namespace, "addr", "add", &format!("{address}/24"), "dev", "eth0"])?;
            ip(&["-n", &namespace, "link", "set", "eth0", "up"])?;
            ip(&["-n", &namespace, "link", "set", "lo", "up"])?;
            self.hosts.push(Host { name: (*name).to_owned(), address: *address, namespace: Some(namespace) });
        }
        // `ip netns exec` needs more than `ip netns add`.
        let probe = self.hosts[0].command(Command::new("true")).output().map_err(|error| error.to_string())?;
        if probe.status.success() { Ok(()) } else { Err(String::from_utf8_lossy(&probe.stderr).trim().to_owned()) }
    }

    fn add_namespace(&mut self, namespace: &str) -> Result<(), String> {
        ip(&["netns", "add", namespace])?;
        self.namespaces.push(namespace.to_owned());
        Ok(())
    }

    fn remove(&mut self) {
        self.hosts.clear();
        self.namespaces.drain(..).for_each(|namespace| remove_namespace(&namespace));
    }
}

impl Drop for HostNetwork {
    fn drop(&mut self) {
        self.remove();
    }
}

impl Host {
    /// This machine, by its loopback address.
    pub fn loopback() -> Host {
        Host { name: "localhost".to_owned(), address: Ipv4Addr::LOCALHOST, namespace: None }
    }

    /// Its name, which the others' hosts files know.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Its address; 127.0.0.1 where there are no namespaces.
    pub fn address(&self) -> Ipv4Addr {
        self.address
    }

    /// What `/etc/resolv.conf` says to commands that are started here from now on.
    ///
    /// # Errors
    /// [`PartsError::Io`] if it cannot be written.
    pub fn resolve_by(&self, resolver: &str) -> Result<(), PartsError> {
        let Some(namespace) = &self.namespace else { return Ok(()) };
        let file = Path::new(ETC_NETNS).join(namespace).join("resolv.conf");
        std::fs::write(&file, resolver).map_err(PartsError::io(file.display().to_string()))
    }

    /// Drops every packet that it sends, so that its peers get no reset. A machine that has lost its power looks like that.
    ///
    /// # Panics
    /// Where there are no namespaces.
    pub fn fall_silent(&self) {
        let namespace = self.namespace.as_ref().expect("a host of its own");
        let [a, b, c, _] = self.address.octets();
        // These two routes are more specific than that of the host's network, and so take precedence.
        for half in [0, 128] {
            ip(&["-n", namespace, "route", "add", "blackhole", &format!("{a}.{b}.{c}.{half}/25")]).expect("a route");
        }
    }

    fn filter_input(&self, source: &Host, rule: &str) {
        self.nft(&format!("{ADD_CHAIN}; add rule ip faults input ip saddr {} {rule}", source.address));
    }

    fn nft(&self, commands: &str) {
        let namespace = self.namespace.as_ref().expect("a host of its own");
        ip(&["netns", "exec", namespace, "nft", commands]).expect("nftables accepts the commands");
    }

    /// The same command on this host: its network, its host name, its hosts file, and the files of this machine. The process
    /// id is that of the command.
    pub fn command(&self, command: Command) -> Command {
        let Some(namespace) = &self.namespace else { return command };
        let mut on_host = Command::new("ip");
        // Each of these replaces itself by the next.
        on_host.args(["netns", "exec", namespace, "unshare", "--uts", "sh", "-c"]);
        on_host.args(["hostname \"$1\" && shift && exec \"$@\"", "sh", &self.name]);
        on_host.arg(command.get_program()).args(command.get_args());
        for (key, value) in command.get_envs() {
            match value {
                Some(value) => on_host.env(key, value),
                None => on_host.env_remove(key),
            };
        }
        if let Some(directory) = command.get_current_dir() {
            on_host.current_dir(directory);
        }
        on_host
    }

    /// Runs something in a thread whose sockets are this host's.
    ///
    /// # Errors
    /// [`PartsError::Io`] if the thread cannot go there.
    ///
    /// # Panics
    /// With the thread.
    pub fn run<T: Send>(&self, work: impl FnOnce() -> T + Send) -> Result<T, PartsError> {
        let Some(namespace) = &self.namespace else { return Ok(work()) };
        let path = Path::new(RUN_NETNS).join(namespace);
        let file = std::fs::File::open(&path).map_err(PartsError::io(path.display().to_string()))?;
        std::thread::scope(|scope| {
            let thread = scope.spawn(move || {
                move_into_link_name_space(file.as_fd(), Some(LinkNameSpaceType::Network))?;
                Ok(work())
            });
            let done: std::io::Result<T> = thread.join().expect("the work does not panic");
            done.map_err(PartsError::io(format!("enter {}", path.display())))
        })
    }
}

fn ip(args: &[&str]) -> Result<(), String> {
    let output = Command::new("ip").args(args).output().map_err(|error| format!("ip {}: {error}", args.join(" ")))?;
    if output.status.success() {
        return Ok(());
    }
    Err(format!("ip {}: {}", args.join(" "), String::from_utf8_lossy(&output.stderr).trim()))
}

fn remove_namespace(namespace: &str) {
    if let Err(problem) = ip(&["netns", "delete", namespace]) {
        eprintln!("{problem}");
    }
    let _ = std::fs::remove_dir_all(PathBuf::from(ETC_NETNS).join(namespace));
}

/// Removes the namespaces of test processes that were killed.
fn remove_leftovers() {
    let Ok(entries) = std::fs::read_dir(RUN_NETNS) else { return };
    for name in entries.filter_map(|entry| entry.ok()?.file_name().into_string().ok()) {
        let pid = name.strip_prefix(PREFIX).and_then(|rest| rest.split('-').next()?.parse::<u32>().ok());
        if pid.is_some_and(|pid| !Path::new("/proc").join(pid.to_string()).exists()) {
            remove_namespace(&name);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};

    use super::*;

    #[test]
    fn hosts_have_names_and_reach_each_other() {
        let names = [("h1", Ipv4Addr::new(192, 168, 56, 129)), ("h2", Ipv4Addr::new(192, 168, 56, 130))];
        let network = HostNetwork::create("own", &names).unwrap();
        if let Some(reason) = network.refused() {
            return crate::skipped("hosts in network namespaces", reason);
        }
        let mut command = Command::new("sh");
        command.args(["-c", "hostname; cat /etc/hosts; echo $KEPT"]).env("KEPT", "kept");
        let said = network.host(1).command(command).output().unwrap();
        let said = String::from_utf8(said.stdout).unwrap();
        assert_eq!(said, "h2\n127.0.0.1 localhost\n192.168.56.129 h1\n192.168.56.130 h2\nkept\n");

        let (server, client) = (network.host(0), network.host(1));
        let listener = server.run(|| std::net::TcpListener::bind((server.address(), 9091)).unwrap()).unwrap();
        let serving = std::thread::spawn(move || listener.accept().unwrap().0.write_all(b"hello").unwrap());
        let address = server.address();
        let answer = client.run(move || {
            let mut answer = String::new();
            std::net::TcpStream::connect((address, 9091)).unwrap().read_to_string(&mut answer).unwrap();
            answer
        });
        assert_eq!(answer.unwrap(), "hello");
        serving.join().unwrap();
    }
}
