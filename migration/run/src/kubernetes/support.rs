//! Collects a pod's part of a support bundle. It installs nothing, so a pod without Kedge on its volume gives only its state and its log.

use std::sync::Arc;

use kedge_metadata_state::BrokerId;
use kedge_plan::{
    state::{Entry, Nodes},
    world::Failure,
};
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
};
use crate::{
    host::support::gather_pod_view,
    protocol::{PodView, Request, SupportRequest},
};

impl StatefulSet {
    pub(crate) fn state_of_run(&self) -> Result<(Nodes, Vec<Entry>), Failure> {
        Ok((self.inspect(&self.ids())?, self.store.read_with_journal()?.1))
    }

    /// `run` has what the ConfigMap says about the run.
    pub(crate) fn collect_support(
        self: &Arc<Self>,
        id: BrokerId,
        run: &Result<(Nodes, Vec<Entry>), Failure>,
        limits: Limits,
    ) -> Collection {
        let mut view = self.pod_view(id, limits);
        match run {
            Ok((nodes, journal)) => {
                view.state["run"] = json!(nodes.get(&id));
                view.state["journal"] = json!((self.ids().first() == Some(&id)).then_some(journal));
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
