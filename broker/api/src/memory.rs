//! Memory: how much the process may have, and how much of it requests and responses get.

use std::{fs, path::Path};

use kedge_config::KafkaConfig;
use kedge_net::limits::{FRAME_BUDGET_KIB, RESPONSE_BUDGET_BYTES};

/// The budgets of one role's listeners.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemoryBudgets {
    /// For requests that are being read or handled.
    pub request_bytes: usize,
    /// For large responses that wait to be sent.
    pub response_bytes: usize,
}

impl MemoryBudgets {
    /// The budgets of a process that may use `limit_bytes`. `queued.max.request.bytes` takes precedence, and the largest allowed
    /// request always fits.
    pub fn new(config: &KafkaConfig, limit_bytes: Option<usize>) -> MemoryBudgets {
        let limit_bytes = limit_bytes.unwrap_or(usize::MAX);
        let largest_request = config.socket_request_max_bytes.unsigned_abs() as usize;
        let request_bytes = match usize::try_from(config.queued_max_request_bytes) {
            Ok(bytes) if bytes > 0 => bytes,
            _ => (limit_bytes / 4).min(FRAME_BUDGET_KIB * 1024).max(largest_request),
        };
        MemoryBudgets { request_bytes, response_bytes: (limit_bytes / 8).min(RESPONSE_BUDGET_BYTES) }
    }
}

/// The memory limit of this process's control group, which containers and systemd's `MemoryMax` set.
pub fn limit_of_process() -> Option<usize> {
    limit_of(|path| fs::read_to_string(path).ok())
}

/// The lowest limit of the group and its ancestors, in version 2 or 1. Without a cgroup namespace, a container is told the host's path
/// of its group, but has that group mounted as the root. The root is an ancestor, so that case needs no rule of its own.
fn limit_of(read: impl Fn(&Path) -> Option<String>) -> Option<usize> {
    let groups = read(Path::new("/proc/self/cgroup"))?;
    let limit_of_line = |line: &str| {
        let (controllers, group) = line.split_once(':')?.1.split_once(":/")?;
        let (mount, file) = match controllers {
            "" => ("/sys/fs/cgroup", "memory.max"),
            _ if controllers.split(',').any(|it| it == "memory") => ("/sys/fs/cgroup/memory", "memory.limit_in_bytes"),
            _ => return None,
        };
        let limit = |group: &Path| read(&Path::new(mount).join(group).join(file))?.trim().parse::<usize>().ok();
        Path::new(group).ancestors().filter_map(limit).min()
    };
    groups.lines().filter_map(limit_of_line).min()
}

#[cfg(test)]
mod tests {
    use kedge_config::Properties;

    use super::*;

    const MIB: usize = 1 << 20;

    fn limit_with(groups: &str, files: &[(&str, &str)]) -> Option<usize> {
        let files = [files, &[("/proc/self/cgroup", groups)]].concat();
        limit_of(|path| files.iter().find(|(name, _)| Path::new(name) == path).map(|(_, text)| format!("{text}\n")))
    }

    #[test]
    fn the_limit_is_the_lowest_of_the_group_and_its_ancestors() {
        let unit = [
            ("/sys/fs/cgroup/system.slice/kedge.service/memory.max", "max"),
            ("/sys/fs/cgroup/system.slice/memory.max", "700"),
        ];
        assert_eq!(limit_with("0::/system.slice/kedge.service", &unit), Some(700));
        assert_eq!(limit_with("0::/", &[("/sys/fs/cgroup/memory.max", "500")]), Some(500));
        assert_eq!(limit_with("0::/", &[("/sys/fs/cgroup/memory.max", "max")]), None);
        let version_1 = [("/sys/fs/cgroup/memory/memory.limit_in_bytes", "300")];
        assert_eq!(limit_with("5:cpu,cpuacct:/docker/a\n4:memory:/docker/a\n0::/", &version_1), Some(300));
    }

    #[test]
    fn the_default_budgets_follow_the_limit() {
        let budgets = |line: &str, limit_mib: Option<usize>| {
            let text = format!("broker.id=0\nzookeeper.connect=zk:2181\n{line}\n");
            let (config, _) = KafkaConfig::from_properties(&Properties::parse(&text).unwrap(), &[]).unwrap();
            let budgets = MemoryBudgets::new(&config, limit_mib.map(|mib| mib * MIB));
            (budgets.request_bytes / MIB, budgets.response_bytes / MIB)
        };
        assert_eq!(budgets("", None), (1024, 256));
        assert_eq!(budgets("", Some(512)), (128, 64));
        assert_eq!(budgets("", Some(256)), (100, 32));
        assert_eq!(budgets("queued.max.request.bytes=209715200", Some(512)), (200, 64));
    }
}
