//! Where a change of the metadata came from. Pure.

/// Who made a change of the metadata.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// This controller.
    Controller,
    /// Another ZooKeeper client.
    External,
}
