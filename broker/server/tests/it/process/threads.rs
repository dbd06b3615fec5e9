//! Which threads serve clients.

use super::*;

/// How often the threads of this name have waited for more work.
fn waits_count(node: &Running, thread_name: &str) -> u64 {
    let tasks = fs::read_dir(format!("/proc/{}/task", node.0.id())).unwrap();
    let statuses = tasks.filter_map(|task| fs::read_to_string(task.unwrap().path().join("status")).ok());
    let waits = |status: String| {
        let count = status.lines().find_map(|line| line.strip_prefix("voluntary_ctxt_switches:\t")).unwrap();
        count.parse::<u64>().unwrap()
    };
    statuses.filter(|status| status.starts_with(&format!("Name:\t{thread_name}\n"))).map(waits).sum()
}

#[test]
fn clients_are_served_by_other_threads_than_the_heartbeats() {
    const API_VERSIONS: [u8; 14] = [0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0, 0];
    let dir = tempfile::tempdir().unwrap();
    let (mut command, address) = reachable_node(dir.path());
    let node = Running::start(&mut command, &dir.path().join("logs/server.log"));
    let mut client = TcpStream::connect(address).unwrap();
    for _ in 0..10 {
        let before = waits_count(&node, "clients");
        client.write_all(&API_VERSIONS).unwrap();
        let mut size = [0; 4];
        client.read_exact(&mut size).unwrap();
        client.read_exact(&mut vec![0; u32::from_be_bytes(size) as usize]).unwrap();
        poll(|| (waits_count(&node, "clients") > before).then_some(())).expect("one of these threads has answered");
    }
}
