//! `kedge migrate monitor`: turns the canary and the guard rails on or off.

use std::{io::Write as _, time::Duration};

use clap::{Args, ValueEnum};
use kedge_client::tool::ToolError;
use kedge_migration::{
    canary::{CanaryView, TOPIC},
    decide::{Command, MonitoringChange},
    state::MigrationState,
};
use kedge_report::exit_code::Exit;
use tokio::time::{Instant, sleep};

use super::{
    ConnectionArgs, command,
    status::health::{canary_lines, guard_rails_line},
};
use crate::output::{Output, OutputArgs};

/// How long the canary may take to create its topic, and to write to every partition.
const CANARY_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Switch {
    On,
    Off,
}

/// Arguments of `kedge migrate monitor`.
#[derive(Clone, Debug, Args)]
pub struct MonitorArgs {
    #[command(flatten)]
    places: ConnectionArgs,
    /// The active controller produces and consumes test records in the topic __kedge_canary, with one partition per
    /// broker. Off by default.
    #[arg(long, value_name = "on|off", hide_possible_values = true)]
    canary: Option<Switch>,
    /// The migration is put on hold if a partition is offline, the canary loses a record, or under-replication or
    /// mirror lag outlasts the grace period. Off by default.
    #[arg(long, value_name = "on|off", hide_possible_values = true)]
    guard_rails: Option<Switch>,
    /// How long under-replication or mirror lag may last. The default is 120.
    #[arg(long, value_name = "SECONDS")]
    grace_period: Option<u32>,
    /// How far ZooKeeper may lag behind the quorum. The default is 1000.
    #[arg(long, value_name = "RECORDS")]
    max_mirror_lag: Option<u32>,
    #[command(flatten)]
    pub(super) output: OutputArgs,
}

pub(super) async fn run(args: &MonitorArgs, out: &mut Output<'_>) -> Result<Exit, ToolError> {
    let is_on = |switch: Option<Switch>| switch.map(|switch| switch == Switch::On);
    let change = MonitoringChange {
        canary: is_on(args.canary),
        guard_rails: is_on(args.guard_rails),
        grace_seconds: args.grace_period,
        mirror_lag_max: args.max_mirror_lag,
    };
    let controllers = args.places.controllers()?;
    if change != MonitoringChange::default() {
        // The confirmation is not printed, because the settings printed below say more.
        if let Err(problems) = command::give(&controllers, Command::Monitor(change), out).await? {
            return command::refused(&problems, out);
        }
    }
    let deadline = Instant::now() + CANARY_TIMEOUT;
    loop {
        let status = controllers.find_active().await?.status;
        out.record_cluster(&status.cluster_id);
        // A canary that cannot write, for example for lack of an ACL, must not look like one that has lost nothing.
        let is_awaited = args.canary == Some(Switch::On) && status.state != MigrationState::Final;
        let is_ready = !is_awaited || status.canary.as_ref().is_some_and(is_working);
        if is_ready || Instant::now() >= deadline {
            write!(out, "{}{}", canary_lines(&status), guard_rails_line(&status))?;
            if !is_ready {
                out.failure(format!("The canary cannot use all partitions of {TOPIC}. It keeps trying."))?;
            }
            return Ok(if is_ready { Exit::Success } else { Exit::Blocked });
        }
        sleep(POLL_INTERVAL).await;
    }
}

fn is_working(canary: &CanaryView) -> bool {
    canary.partitions > 0 && canary.failing_partitions == 0 && canary.problem.is_none() && canary.recent.read > 0
}
