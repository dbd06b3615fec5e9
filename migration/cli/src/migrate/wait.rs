//! Implements `--wait`: polls the migration status until a command has completed, was abandoned or stays blocked, or the timeout expires.

use std::{io::Write as _, time::Duration};

use kedge_admin::controllers::Controllers;
use kedge_client::tool::ToolError;
use kedge_migration::{
    codes,
    node_api::{MigrationStatus, ProblemView},
    state::MigrationState,
};
use kedge_net::clock::{Clock as _, SystemClock};
use kedge_report::{exit_code::Exit, view};
use tokio::time::Instant;

use super::status;
use crate::output::Output;

/// The pause between two polls.
const LOOK_PAUSE: Duration = Duration::from_millis(if cfg!(test) { 1 } else { 500 });

/// After this many consecutive polls in the state that the command should have left, assume that it was abandoned between two polls.
/// After this many in a blocked state, assume that the problem does not clear by itself.
const LOOKS_MAX: u32 = 20;

/// The conditions under which a command is complete.
#[derive(Clone, Debug)]
pub struct Target {
    /// The state that means success.
    pub arrived: MigrationState,
    /// `Some(true)` if every live broker must follow the quorum, `Some(false)` if none may, and `None` if that does not matter.
    pub follows_quorum: Option<bool>,
    /// The state to which the migration returns if the command is abandoned.
    pub gone_back: Option<MigrationState>,
    /// A new ZooKeeper controller must be known to work.
    pub awaits_controller: bool,
    /// ZooKeeper must have all metadata, and the brokers must have registered there again.
    pub awaits_znodes: bool,
}

impl Target {
    /// Start: the quorum is the active controller, and every live broker follows it.
    pub const START: Target = Target {
        arrived: MigrationState::Dual,
        follows_quorum: Some(true),
        gone_back: Some(MigrationState::Prepared),
        awaits_controller: false,
        awaits_znodes: false,
    };
    /// Rollback: a broker is the active controller again, and no live broker follows the quorum.
    pub const ROLLBACK: Target = Target {
        arrived: MigrationState::Prepared,
        follows_quorum: Some(false),
        gone_back: Some(MigrationState::Dual),
        awaits_controller: true,
        awaits_znodes: false,
    };
    /// Finalize: dual-write has ended.
    pub const FINALIZE: Target = Target {
        arrived: MigrationState::Final,
        follows_quorum: None,
        gone_back: None,
        awaits_controller: false,
        awaits_znodes: false,
    };
    /// Undo: the quorum writes to ZooKeeper, and the brokers are ready for a rollback.
    pub const UNDO: Target = Target {
        arrived: MigrationState::Dual,
        follows_quorum: None,
        gone_back: Some(MigrationState::Final),
        awaits_controller: false,
        awaits_znodes: true,
    };

    fn is_reached(&self, status: &MigrationStatus) -> bool {
        let mut live = status.brokers.values().filter(|broker| broker.is_alive);
        status.state_without_hold() == self.arrived
            && (!self.awaits_controller || status.rollback_pending.is_empty())
            && self.follows_quorum.is_none_or(|follows| live.all(|broker| broker.follows_quorum() == follows))
            && self.still_missing(status).is_none()
    }

    /// Why brokers that have to follow the quorum refuse to.
    fn switch_problems(&self, status: &MigrationStatus) -> Vec<ProblemView> {
        if self.follows_quorum != Some(true) || status.state_without_hold() != self.arrived {
            return Vec::new();
        }
        let waited_for = status.brokers.iter().filter(|(_, broker)| broker.is_alive && !broker.follows_quorum());
        let problems = waited_for.flat_map(|(id, broker)| {
            broker.switch_problems.iter().map(move |(code, description)| ProblemView {
                code: code.clone(),
                title: description.clone(),
                fix: codes::find(code).map_or("", |row| row.fix).to_owned(),
                is_blocking: true,
                count: 1,
                places: vec![format!("broker {id}")],
            })
        });
        problems.collect()
    }

    /// What this target still waits for in its state, as far as the progress line does not show it.
    fn still_missing(&self, status: &MigrationStatus) -> Option<String> {
        if status.state_without_hold() != self.arrived {
            return None;
        }
        // A controller that has just become active has not asked the brokers yet. Any condition on them would hold.
        if status.brokers.is_empty() && (self.follows_quorum.is_some() || self.awaits_znodes) {
            return Some("the brokers are not known yet".to_owned());
        }
        let refusals: Vec<String> = self
            .switch_problems(status)
            .iter()
            .map(|problem| format!("{} keeps {} on ZooKeeper", problem.code, problem.places.concat()))
            .collect();
        if !refusals.is_empty() {
            return Some(refusals.join("; "));
        }
        if !self.awaits_znodes {
            return None;
        }
        // While a lost ZooKeeper is replaced, the state stays `dual`, and so does not show when that is complete.
        if status.mirror_lag.is_none() {
            return Some("the metadata is being written to ZooKeeper".to_owned());
        }
        let missing = status.brokers.iter().filter(|(_, broker)| {
            broker.is_alive && !broker.is_kraft_only && (!broker.has_ephemeral || broker.lacks_zookeeper_registration)
        });
        let ids: Vec<String> = missing.map(|(broker_id, _)| format!("broker {broker_id}")).collect();
        (!ids.is_empty()).then(|| format!("not yet registered in ZooKeeper: {}", ids.join(", ")))
    }
}

/// Prints a line whenever something changes, until the target is reached. Exit code 0, or 3 if it was not.
///
/// # Errors
/// No active controller answered, or the output cannot be written.
pub(super) async fn follow(
    controllers: &Controllers,
    target: Target,
    timeout: Duration,
    out: &mut Output<'_>,
) -> Result<Exit, ToolError> {
    let deadline = Instant::now() + timeout;
    let mut last_line = String::new();
    let (mut has_left, mut looks_at_home, mut looks_at_blocked) = (false, 0, 0);
    loop {
        let status = controllers.find_active().await?.status;
        let mut line = progress_line(&status);
        line.extend(target.still_missing(&status).map(|reason| format!(" · waiting: {reason}")));
        if line != last_line {
            write!(out, "{}", view::wrapped(&format!("{}  ", view::time_of_day(SystemClock.now_ms())), &line))?;
            out.flush()?;
            last_line = line;
        }
        if target.is_reached(&status) {
            let needs_restart = |problem: &ProblemView| problem.is(codes::DEPOSED_CONTROLLER_ELECTED);
            out.problems(&Vec::from_iter(status.blocked.into_iter().filter(needs_restart)))?;
            return Ok(Exit::Success);
        }
        let is_back = target.gone_back.as_ref() == Some(&status.state_without_hold());
        looks_at_home = if is_back { looks_at_home + 1 } else { 0 };
        if is_back && (has_left || looks_at_home > LOOKS_MAX) {
            out.failure(format!("The operation was abandoned. The state is {} again.", status.state))?;
            let problems: Vec<_> = status.given_up.iter().chain(&status.blocked).cloned().collect();
            out.problems(&problems)?;
            return Ok(Exit::Blocked);
        }
        has_left |= !is_back;
        looks_at_blocked = if matches!(status.state, MigrationState::Blocked(_)) { looks_at_blocked + 1 } else { 0 };
        if looks_at_blocked > LOOKS_MAX {
            let has_ended = status.state.is_blocked_by(codes::CHANGED_SINCE_STAGING);
            let next = if has_ended { "then run start again" } else { "the operation then continues" };
            writeln!(out, "{}: fix the problems below; {next}", status.state)?;
            out.problems(&status.blocked)?;
            return Ok(Exit::Blocked);
        }
        if Instant::now() >= deadline {
            out.failure(if status.state_without_hold() == target.arrived {
                format!("Timed out after {timeout:?}: the operation is not complete. See the line above.")
            } else {
                format!("Timed out after {timeout:?} waiting for state {}. The operation continues.", target.arrived)
            })?;
            out.problems(&[target.switch_problems(&status), status.blocked].concat())?;
            return Ok(Exit::Blocked);
        }
        tokio::time::sleep(LOOK_PAUSE).await;
    }
}

/// One line with the migration's state, its progress, and what it is waiting for.
pub fn progress_line(status: &MigrationStatus) -> String {
    let (switched, all) = status.brokers_on_the_log();
    let mut line = format!("{} · {switched}/{all} brokers use the metadata log", status.state);
    line.extend(status::pushed_brokers(status).map(|text| format!(" · {text}")));
    match status.mirror_lag {
        Some(lag) if status.state == MigrationState::Dual || lag > 0 => {
            line.push_str(&format!(" · mirror lag {}", view::thousands(lag)));
        }
        _ => {}
    }
    if let Some(waiting) = &status.waiting {
        line.push_str(&format!(" · waiting: {waiting}"));
    }
    if !status.rollback_pending.is_empty() {
        line.push_str(&format!(" · waiting: {}", status.rollback_pending.join("; ")));
    }
    line
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::migrate::tests::status;

    #[test]
    fn a_command_is_not_complete_while_a_new_active_controller_knows_no_broker() {
        for (target, state) in [(Target::START, "dual"), (Target::ROLLBACK, "prepared"), (Target::UNDO, "dual")] {
            let mut status = status(state);
            status.brokers.clear();
            assert!(!target.is_reached(&status), "{target:?}");
            assert_eq!(target.still_missing(&status).unwrap(), "the brokers are not known yet");
        }
    }

    #[test]
    fn an_undo_ends_when_zookeeper_has_the_metadata_and_the_brokers() {
        let mut status = status("dual");
        status.mirror_lag = None;
        assert!(!Target::UNDO.is_reached(&status));
        assert_eq!(Target::UNDO.still_missing(&status).unwrap(), "the metadata is being written to ZooKeeper");

        status.mirror_lag = Some(0);
        assert!(Target::UNDO.is_reached(&status));

        status.brokers.get_mut(&2).unwrap().has_ephemeral = false;
        assert!(!Target::UNDO.is_reached(&status));
        assert_eq!(Target::UNDO.still_missing(&status).unwrap(), "not yet registered in ZooKeeper: broker 2");
    }

    #[test]
    fn a_start_names_the_problem_that_keeps_a_broker_on_zookeeper() {
        let mut status = status("dual");
        let broker = status.brokers.get_mut(&2).unwrap();
        broker.follows_log = false;
        broker.switch_problems.insert("KM504".to_owned(), "orders-0".to_owned());
        assert_eq!(Target::START.still_missing(&status).unwrap(), "KM504 keeps broker 2 on ZooKeeper");
        assert!(Target::START.switch_problems(&status)[0].fix.contains("restart the broker"));
        assert_eq!(Target::ROLLBACK.switch_problems(&status), []);

        status.brokers.values_mut().for_each(|broker| broker.follows_log = true);
        assert!(Target::START.is_reached(&status));
    }
}
