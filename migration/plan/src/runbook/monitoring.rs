//! The runbook's section on dashboards and alerts. Pure.

use super::Runbook;
use crate::{
    monitoring::{Monitoring, scrape_targets},
    routes::Route,
};

fn list(items: &[impl std::fmt::Display]) -> String {
    items.iter().map(|item| format!("- {item}")).collect::<Vec<_>>().join("\n")
}

impl Runbook<'_> {
    pub(super) fn monitoring(&mut self, monitoring: &Monitoring) {
        let layout = self.layout;
        self.heading("Prepare your monitoring");
        if !monitoring.warnings.is_empty() {
            self.say("This stops working when a broker becomes Kedge:");
            self.say(&list(&monitoring.warnings));
        }
        monitoring.notes.iter().for_each(|note| self.say(note));
        self.say("The voters have these scrape targets. A new port must be free on its host, and opens at the node's next start.");
        self.say(&list(&scrape_targets(layout)));
        if layout.separate_controllers().into_iter().any(|id| layout.shares_its_host(id)) {
            let of_kedge =
                " If a broker's agent uses port 9404, set `kedge.admin.listen` for a Kedge controller on that host.";
            self.say(&format!(
                "**A controller that shares its host needs its own ports.** Do not start it with a broker's `-javaagent` options \
                 or `JMX_PORT`.{}",
                if layout.route == Route::Apache { "" } else { of_kedge }
            ));
        }
    }
}
