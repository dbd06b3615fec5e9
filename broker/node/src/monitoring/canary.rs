//! Runs the canary while this node is the active controller of a migration that has it enabled.

use std::time::Duration;

use kedge_net::{clock::SharedClock, connector::SharedConnector};
use tokio::time::sleep;

use crate::roles::controller::CurrentController;

/// How often to check whether the canary should run.
const IDLE: Duration = Duration::from_secs(1);

/// Must run on the serving threads. On the migration's threads, a long metadata copy would be measured as broker latency.
pub(crate) async fn run_when_wanted(mut controller: CurrentController, connector: SharedConnector, clock: SharedClock) {
    loop {
        let migration = match controller.wait_for(Option::is_some).await {
            Ok(parts) => parts.as_ref().and_then(|parts| parts.answering.migration.get().cloned()),
            Err(_) => return,
        };
        if let Some(migration) = migration.filter(|migration| migration.canary_brokers().is_some()) {
            let brokers = || migration.canary_brokers();
            let report = |report| migration.report_canary(report);
            tokio::select! {
                () = kedge_inspect::canary::run(brokers, report, connector.clone(), clock.clone()) => {}
                // A broker has lost its controller role.
                Ok(()) = controller.changed() => {}
            }
        }
        sleep(IDLE).await;
    }
}
