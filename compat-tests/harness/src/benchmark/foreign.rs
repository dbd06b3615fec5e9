//! How much of the machine other processes have used, from the processor times in /proc. It is pure: the caller reads the files.

use std::collections::{BTreeMap, BTreeSet};

/// Processor time since the boot, in clock ticks of all processors together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Usage {
    /// All there was.
    available: u64,
    /// Used by processes, or taken away by the hypervisor. Interrupts, which no process is charged with, are not in it.
    used: u64,
    /// Used by us: a process and all that it started, and the kernel's own threads, which write to the disks what brokers wrote to
    /// files.
    ours: u64,
}

impl Usage {
    /// From /proc/stat and the /proc/PID/stat of every process; `pid` is ours.
    pub fn read<'a>(machine: &str, processes: impl IntoIterator<Item = &'a str>, pid: u32) -> Usage {
        let all = machine.lines().next().unwrap_or_default().split_whitespace().skip(1);
        // user, nice, system, idle, iowait, irq, softirq, steal; guests are in the first two.
        let ticks: Vec<u64> = all.take(8).filter_map(|ticks| ticks.parse().ok()).collect();
        let used = [0, 1, 2, 7].iter().filter_map(|column| ticks.get(*column)).sum();
        let processes: Vec<Process> = processes.into_iter().filter_map(Process::read).collect();
        Usage { available: ticks.iter().sum(), used, ours: ours(&processes, pid) }
    }
}

/// The share of the machine that others had between two moments, from 0 to 1.
pub fn foreign_share(before: &Usage, after: &Usage) -> f64 {
    let used = after.used.saturating_sub(before.used);
    let ours = after.ours.saturating_sub(before.ours);
    used.saturating_sub(ours) as f64 / after.available.saturating_sub(before.available).max(1) as f64
}

struct Process {
    pid: u32,
    parent: u32,
    is_kernels: bool,
    /// Its own, and that of children that have ended and were waited for.
    ticks: u64,
}

impl Process {
    fn read(stat: &str) -> Option<Process> {
        // The name may hold anything.
        let (pid, rest) = stat.split_once(" (")?;
        let (name, rest) = rest.rsplit_once(") ")?;
        let fields: Vec<&str> = rest.split_whitespace().collect();
        let number = |index: usize| fields.get(index)?.parse::<u64>().ok();
        let ticks = number(11)? + number(12)? + number(13)? + number(14)?;
        Some(Process { pid: pid.parse().ok()?, parent: number(1)? as u32, is_kernels: name == "kthreadd", ticks })
    }
}

fn ours(processes: &[Process], pid: u32) -> u64 {
    let mut children: BTreeMap<u32, Vec<&Process>> = BTreeMap::new();
    for process in processes {
        children.entry(process.parent).or_default().push(process);
    }
    let mut todo: Vec<&Process> = processes.iter().filter(|it| it.pid == pid || it.is_kernels).collect();
    let mut seen = BTreeSet::new();
    let mut ticks = 0;
    while let Some(process) = todo.pop() {
        if seen.insert(process.pid) {
            ticks += process.ticks;
            todo.extend(children.get(&process.pid).into_iter().flatten());
        }
    }
    ticks
}

#[cfg(test)]
mod tests {
    use super::*;

    fn process(pid: u32, name: &str, parent: u32, ticks: [u64; 4]) -> String {
        let [user, system, ended_user, ended_system] = ticks;
        format!("{pid} ({name}) S {parent} 1 1 0 -1 0 0 0 0 0 {user} {system} {ended_user} {ended_system} 20 0 1 0 5")
    }

    fn usage(machine: &str, processes: &[String]) -> Usage {
        Usage::read(machine, processes.iter().map(String::as_str), 100)
    }

    #[test]
    fn what_we_started_and_the_kernels_threads_are_not_foreign() {
        let before = usage(
            "cpu  100 0 50 800 10 5 5 0 0 0\ncpu0 1 2 3\n",
            &[process(100, "bench", 1, [5, 5, 0, 0]), process(7, "make", 1, [50, 0, 0, 0])],
        );
        // 195 ticks later: 100 of ours (10 itself, 30 of an ended child, 40 of a broker, 20 of a thread of the kernel), 40 of others.
        let after = usage(
            "cpu  190 10 80 840 20 10 5 10 0 0\ncpu0 1 2 3\n",
            &[
                process(100, "bench", 1, [10, 10, 20, 10]),
                process(101, "java (x) 1", 100, [30, 10, 0, 0]),
                process(2, "kthreadd", 0, [0, 0, 0, 0]),
                process(30, "kworker/0:1", 2, [0, 20, 0, 0]),
                process(7, "make", 1, [90, 0, 0, 0]),
            ],
        );
        assert!((foreign_share(&before, &after) - 40.0 / 195.0).abs() < 1e-9, "{before:?} {after:?}");
        assert_eq!(foreign_share(&after, &after), 0.0);
    }
}
