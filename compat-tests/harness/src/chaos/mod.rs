//! Runs a fault schedule on real processes, for `cargo xtask chaos` and for `chaos.rs` and `long_chaos.rs` in `tests/real/faults`.
//!
//! After each round the cluster has to recover fully, and its metadata is checked. Records, offsets and replicas are checked at the
//! end. The first round with an anomaly ends the schedule, because the next one needs a healthy cluster.

mod clients;
mod inspect;
mod nodes;
mod operator;
mod plant;
mod verdict;

use std::{
    fs::File,
    io::Write,
    thread::sleep,
    time::{Duration, Instant},
};

use kedge_compat_tests::chaos::{
    checks::Anomaly,
    schedule::{Action, ROUND_TIME, Schedule, Step},
    summary::Summary,
};
use kedge_real_parts::TestSite;

use crate::{
    background::Background,
    conductor::Way,
    network::{CLIENTS, Network},
    recorder::now_ms,
};
use clients::Clients;
use nodes::Nodes;
pub use plant::Plant;

/// Why this machine cannot break links between network namespaces.
pub struct NoLinkFaults(pub String);

/// Starts a cluster and its clients, carries the schedule out, and checks the result.
pub fn run(site: &TestSite, schedule: &Schedule, plant: Option<Plant>) -> Result<Summary, NoLinkFaults> {
    let name = site.directory().file_name().unwrap().to_string_lossy();
    let network = Network::create(&name);
    if let Some(reason) = network.hosts.link_faults_refused() {
        return Err(NoLinkFaults(reason));
    }
    let nodes = Nodes::start(site, &network);
    let host = network.host(CLIENTS);
    // Only the clients' host reaches the nodes. Threads that this one starts are on that host too.
    let summary = host.run(|| {
        nodes.conductor.arm_brokers();
        let clients = Clients::start(nodes.cluster(), &host, schedule.seed, plant);
        let log = File::create(site.log_file("chaos")).unwrap();
        Run { nodes, clients, last_order: Way::Back, summary: Summary::default(), log }.carry_out(schedule, plant)
    });
    Ok(summary.unwrap())
}

struct Run<'a> {
    nodes: Nodes<'a>,
    clients: Clients,
    /// The last migration command. It starts as `Back`, because a cluster that has not migrated is in the same state as after a rollback.
    last_order: Way,
    summary: Summary,
    log: File,
}

impl Run<'_> {
    fn carry_out(mut self, schedule: &Schedule, plant: Option<Plant>) -> Summary {
        let result = self.run_rounds(schedule, plant);
        self.summary.anomalies.extend(result.err().into_iter().flatten());
        self.say("the clients stop, and read every partition and committed offset");
        self.check_at_the_end();
        write!(self.log, "{}", self.summary).unwrap();
        self.summary
    }

    fn run_rounds(&mut self, schedule: &Schedule, plant: Option<Plant>) -> Result<(), Vec<Anomaly>> {
        self.wait_for_recovery()?;
        let mut planned_start = Instant::now();
        for (number, steps) in (1..).zip(&schedule.rounds) {
            sleep_until(planned_start);
            let roles = self.nodes.assign_roles();
            self.say(&format!("round {number} of {}: {roles}", schedule.rounds.len()));
            let recovery_time = self.run_round(steps)?;
            self.say(&format!("recovered in {:.1} s", recovery_time.as_secs_f64()));
            self.summary.recovery_times.push(recovery_time);
            planned_start += ROUND_TIME;
        }
        if let Some(plant) = plant {
            self.say(&format!("planted: {plant:?}"));
            plant.apply(&self.nodes, self.clients.history());
            self.wait_for_recovery()?;
        }
        Ok(())
    }

    /// Returns how long the recovery took.
    fn run_round(&mut self, steps: &[Step]) -> Result<Duration, Vec<Anomaly>> {
        let began = Instant::now();
        let mut operator = None;
        for Step { at, action } in steps {
            sleep_until(began + *at);
            self.say(&format!("  {action}"));
            if let Action::Order(order) = action {
                self.last_order = operator::way(*order);
                operator = Some(operator::keep_ordering(&self.nodes.conductor, self.last_order));
            }
            if let Some(kind) = self.nodes.apply(action) {
                *self.summary.injected.entry(kind).or_default() += 1;
            }
        }
        let recovery = self.wait_for_recovery();
        for (at_ms, answer) in operator.map(Background::stop).unwrap_or_default() {
            writeln!(self.log, "{}  answer to the order: {answer}", time_of_day(at_ms)).unwrap();
        }
        recovery
    }

    fn say(&mut self, text: &str) {
        let line = format!("{}  {text}", time_of_day(now_ms()));
        println!("{line}");
        writeln!(self.log, "{line}").unwrap();
    }
}

fn sleep_until(instant: Instant) {
    sleep(instant.saturating_duration_since(Instant::now()));
}

/// In UTC, like the timestamps in the nodes' logs.
fn time_of_day(ms: u64) -> String {
    format!("{:02}:{:02}:{:02}.{:03}", ms / 3_600_000 % 24, ms / 60_000 % 60, ms / 1000 % 60, ms % 1000)
}
