//! The format and the plan of a stored state, on a host or in a ConfigMap. Pure.

use serde::{Deserialize, Serialize, de::DeserializeOwned};

const FORMAT: u32 = 1;

#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Stamp {
    format: u32,
    plan_id: String,
}

pub(crate) enum ParsedState<T> {
    ThisPlan(T),
    OtherPlan(T),
    /// It is damaged, or has another format.
    Unreadable,
}

impl Stamp {
    pub(crate) fn new(plan_id: String) -> Stamp {
        Stamp { format: FORMAT, plan_id }
    }

    /// Parses a state, and compares its stamp with this one. The parser's message is dropped, because it could quote a secret.
    pub(crate) fn parse<T: DeserializeOwned>(&self, text: &str, stamp_of: fn(&T) -> &Stamp) -> ParsedState<T> {
        match serde_json::from_str(text).ok().filter(|state| stamp_of(state).format == self.format) {
            Some(state) if stamp_of(&state).plan_id == self.plan_id => ParsedState::ThisPlan(state),
            Some(state) => ParsedState::OtherPlan(state),
            None => ParsedState::Unreadable,
        }
    }
}
