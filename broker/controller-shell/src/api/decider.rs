//! Who decides what any broker of a ZooKeeper cluster may write, and the active controller of every cluster: ACLs, quotas, tokens.

use kedge_controller::{Context, Decision};

use crate::runtime::{ControllerError, ControllerHandle};

/// Decides on an image and commits what was decided, before it answers.
pub trait Decider: Clone + Send + Sync + 'static {
    /// The closure may run more than once, each time on a newer image.
    fn run<T, F>(&self, decide: F) -> impl Future<Output = Result<T, ControllerError>> + Send
    where
        T: Send + 'static,
        F: FnMut(&mut Context<'_>) -> Decision<T> + Send + 'static;

    /// A decider whose [`run`](Self::run) fails unless the image has the current ACLs.
    fn for_acls(self) -> Self {
        self
    }
}

impl Decider for ControllerHandle {
    fn run<T, F>(&self, decide: F) -> impl Future<Output = Result<T, ControllerError>> + Send
    where
        T: Send + 'static,
        F: FnMut(&mut Context<'_>) -> Decision<T> + Send + 'static,
    {
        self.change(decide)
    }
}
