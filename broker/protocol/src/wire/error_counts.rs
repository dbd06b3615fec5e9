//! Counts the error codes of a response while it is encoded. Pure.

use crate::ErrorCode;

/// How often each error code occurs in a response, including NONE. A response without errors allocates nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ErrorCounts {
    none: u32,
    others: Vec<(ErrorCode, u32)>,
}

impl ErrorCounts {
    /// Counts one occurrence.
    pub fn add(&mut self, code: ErrorCode) {
        if code.is_none() {
            self.none += 1;
        } else if let Some((_, count)) = self.others.iter_mut().find(|(known, _)| *known == code) {
            *count += 1;
        } else {
            self.others.push((code, 1));
        }
    }

    /// Each code that occurs, with its count.
    pub fn iter(&self) -> impl Iterator<Item = (ErrorCode, u32)> {
        (self.none > 0).then_some((ErrorCode::NONE, self.none)).into_iter().chain(self.others.iter().copied())
    }
}
