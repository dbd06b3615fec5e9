//! Collects a pod's part of a support bundle. It installs nothing, so a pod without Kedge on its volume gives only its state and its log.

use std::sync::Arc;

use kedge_metadata_state::BrokerId;
use kedge_plan::{state::Entry, world::Failure};
use kedge_support::{
    collection::Collection,
    files::printed_tail,
    limits::{Limits, within},
    settings::ONLY_FORMS,
};
use serde_json::{Value, json};

use super::{
    StatefulSet,
    objects::{items, named, text},
    stored::{MIGRATION_KEYS, ROLLING_KEYS, Stored},
};
use crate::{
    host::support::gather_pod_view,
    protocol::{PodView, Request, SupportRequest},
};

/// What the ConfigMap says about the migration and the latest rolling operation, with their journals.
pub(crate) struct Runs {
    migration: Option<(Stored, Vec<Entry>)>,
    rolling: Option<(Stored, Vec<Entry>)>,
}

impl StatefulSet {
    /// It is read as it is stored, because the StatefulSet may be in a state that every run refuses.
    pub(crate) fn state_of_runs(&self) -> Result<Runs, Failure> {
        Ok(Runs { migration: self.store.read_any(MIGRATION_KEYS)?, rolling: self.store.read_any(ROLLING_KEYS)? })
    }

    pub(crate) fn collect_support(
        self: &Arc<Self>,
        id: BrokerId,
        runs: &Result<Runs, Failure>,
        limits: Limits,
    ) -> Collection {
        let mut view = self.pod_view(id, limits);
        match runs {
            Ok(Runs { migration, rolling }) => {
                let is_first = self.ids().first() == Some(&id);
                for (name, (stored, journal)) in [("run", migration), ("rolling", rolling)]
                    .into_iter()
                    .filter_map(|(name, state)| Some((name, state.as_ref()?)))
                {
                    view.state[name] = json!({
                        "operation": stored.rolling.as_ref().map(|it| &it.procedure.rolling),
                        "node": stored.nodes.get(&id),
                        "journal": is_first.then_some(journal),
                    });
                }
            }
            Err(failure) => view.gaps.push(("the state of the run".to_owned(), failure.to_string())),
        }
        let request = SupportRequest { assignment: self.assignments[&id].clone(), limits, pod: Some(view.clone()) };
        self.call(id, &Request::Support(Box::new(request))).unwrap_or_else(|failure| {
            let mut gathered = gather_pod_view(view);
            // The advice comes first, because the failure may have several lines.
            let cause = format!("Kedge cannot run in the pod. {ONLY_FORMS}. The error is: {failure}");
            gathered.miss("the settings and the metrics", cause);
            gathered.redact()
        })
    }

    fn pod_view(self: &Arc<Self>, id: BrokerId, limits: Limits) -> PodView {
        let name = format!("pod/{}", self.workload.inventory.pods[&id]);
        let container = &self.workload.container;
        let mut view = PodView::default();
        let (set, wanted) = (self.clone(), name.clone());
        let get = move || set.kubectl.get(&wanted)?.ok_or_else(|| set.kubectl.missing(&wanted));
        let pod = within(limits.step, get).unwrap_or_else(|error| Err(Failure::Unknown(error.to_string())));
        let pod = match pod {
            Ok(pod) => pod,
            Err(failure) => return PodView { gaps: vec![(name, failure.to_string())], ..view },
        };
        // Its specification and its annotations can have passwords.
        view.state = json!({"pod": {"node": pod["spec"]["nodeName"], "status": pod["status"]}});
        let variable = |it: &Value| Some((text(&it["name"]).to_owned(), it["value"].as_str()?.to_owned()));
        view.variables =
            items(&named(&pod["spec"]["containers"], container)["env"]).iter().filter_map(variable).collect();
        let has_restarted = named(&pod["status"]["containerStatuses"], container)["restartCount"].as_u64() > Some(0);
        let logs = [("output.log", false)].into_iter().chain(has_restarted.then_some(("previous-output.log", true)));
        for (file, is_previous) in logs {
            let origin = format!("kubectl logs {name} --previous={is_previous}");
            match self.kubectl.logs(&name, container, is_previous, limits.step) {
                Ok(output) => view.logs.push((file.to_owned(), origin, printed_tail(&output, limits.log_bytes))),
                Err(failure) => view.gaps.push((origin, failure.to_string())),
            }
        }
        view
    }
}
