//! Collects the parts of a support bundle from the hosts of a plan, or from a node on this host.
//!
//! Unlike a run, it takes no lock, and a host that fails does not affect the others. So each host gets one request of its own.

use std::{path::Path, sync::Arc};

use kedge_client::tool::{ToolError, in_file, read_properties};
use kedge_files::names::run::INVENTORY_FILE;
use kedge_metadata_state::BrokerId;
use kedge_plan::{procedure::Procedure, state::Direction, world::Failure};
use kedge_support::{
    collection::Collection,
    limits::{Limits, within},
};

pub use crate::host::support::{LocalNode, collect_local};
use crate::{
    connection::Connection,
    driver::hosts::assignments,
    hosts::in_parallel,
    inventory,
    kubernetes::{self, StatefulSet},
    protocol::{Assignment, Request, SupportRequest},
};

/// Passes the collection of each node to `deliver` as soon as it is there. It fails only if no host could be asked.
pub fn collect_hosts(
    plan_dir: &Path,
    procedure: &Procedure,
    limits: Limits,
    deliver: impl Fn(BrokerId, Collection) + Sync,
) -> Result<(), ToolError> {
    let path = plan_dir.join(INVENTORY_FILE);
    let file = read_properties(&path)?;
    let Some(pods) = kubernetes::inventory::read(&file, procedure).map_err(in_file(&path))? else {
        let hosts = inventory::read(&file, procedure).map_err(in_file(&path))?;
        let assignments = assignments(plan_dir, procedure, hosts)?;
        let ask = |assignment: &Assignment| {
            let request = SupportRequest { assignment: assignment.clone(), limits, pod: None };
            let (host, request) = (&assignment.host, Request::Support(Box::new(request)));
            let response = Connection::call_once(&host.name, &host.command, &request, limits.source());
            deliver(assignment.node_id, response.unwrap_or_else(|failure| Collection::missing("everything", failure)));
            Ok(())
        };
        return in_parallel(assignments.iter(), ask).map(drop).map_err(ToolError::new);
    };
    pods.into_iter().try_for_each(|pods| {
        let (plan_dir, procedure) = (plan_dir.to_owned(), procedure.clone());
        let open = move || {
            let assign = |hosts| assignments(&plan_dir, &procedure, hosts).map_err(|error| Failure::Failed(error.0));
            // The ID and the direction of a run are needed only for its actions.
            let set =
                StatefulSet::open(&procedure, pods, (String::new(), Direction::Forward), limits.source(), assign)?;
            let runs = set.state_of_runs();
            Ok::<_, Failure>((Arc::new(set), runs))
        };
        let (set, runs) = within(limits.source(), open).map_err(ToolError::new)?.map_err(ToolError::new)?;
        let ask = |id: BrokerId| {
            deliver(id, set.collect_support(id, &runs, limits));
            Ok(())
        };
        in_parallel(set.ids().iter().map(|id| (id, *id)), ask).map(drop).map_err(ToolError::new)
    })
}
