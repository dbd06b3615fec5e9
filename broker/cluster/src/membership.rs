//! The broker's [`Membership`], shared by the tasks that carry out its steps.

use kedge_metadata_store::membership::Membership;
use tokio::sync::watch;

/// A handle to the process's one state machine.
#[derive(Clone, Debug)]
pub struct SharedMembership(watch::Sender<Membership>);

impl SharedMembership {
    /// Shares a state machine.
    pub fn new(membership: Membership) -> SharedMembership {
        SharedMembership(watch::Sender::new(membership))
    }

    /// A copy of the current state.
    pub fn get(&self) -> Membership {
        self.0.borrow().clone()
    }

    /// Reports an event, and wakes the waiting tasks if it changed the state.
    pub fn update<T>(&self, event: impl FnOnce(&mut Membership) -> T) -> T {
        let mut result = None;
        self.0.send_if_modified(|membership| {
            let before = membership.clone();
            result = Some(event(membership));
            *membership != before
        });
        result.expect("the closure always runs")
    }

    /// Returns as soon as the condition holds.
    pub async fn until(&self, condition: impl FnMut(&Membership) -> bool) {
        // The channel cannot close while `self` holds a sender.
        let _ = self.0.subscribe().wait_for(condition).await;
    }
}
