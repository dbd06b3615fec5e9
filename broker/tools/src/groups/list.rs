//! What `--list` shows of the groups, and which of them.

use std::collections::BTreeMap;

use kedge_client::admin::{ANY_VERSION, AdminClient, Target};
use kedge_protocol::{
    ErrorCode,
    messages::{ListGroupsRequest, ListGroupsResponse},
};

use super::super::ToolError;
use crate::check;

/// Types and states that Kafka knows, in its order.
const TYPES: [&str; 2] = ["Consumer", "Classic"];
const STATES: [&str; 7] =
    ["PreparingRebalance", "CompletingRebalance", "Stable", "Dead", "Empty", "Assigning", "Reconciling"];
const STREAMS_STATES: [&str; 6] = ["Stable", "Dead", "Empty", "Assigning", "Reconciling", "NotReady"];

/// A group of the list. What its broker was too old to tell is `Unknown`.
#[derive(Debug)]
pub(crate) struct Listed {
    pub(crate) name: String,
    pub(super) group_type: &'static str,
    pub(super) state: &'static str,
}

/// The columns beside the name, each with the values that a group may have there; no value means all.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Columns {
    types: Option<Vec<&'static str>>,
    states: Option<Vec<&'static str>>,
}

impl Columns {
    /// From the values of `--type` and `--state`.
    pub(super) fn asked(types: Option<&str>, states: Option<&str>) -> Result<Columns, ToolError> {
        // Kafka reads them in this order too.
        let types = types.map(|text| values(text, "types", &TYPES)).transpose()?;
        Ok(Columns { types, states: states.map(|text| values(text, "state", &STATES)).transpose()? })
    }

    /// From the value of `--state`, for streams groups.
    pub(super) fn of_streams(states: Option<&str>) -> Result<Columns, ToolError> {
        Ok(Columns { types: None, states: states.map(|text| values(text, "state", &STREAMS_STATES)).transpose()? })
    }

    /// Names alone, or a table if there is a column beside them.
    pub(super) fn table(&self, groups: &[Listed]) -> String {
        if self.types.is_none() && self.states.is_none() {
            return groups.iter().map(|group| format!("{}\n", group.name)).collect();
        }
        let is_wanted = |wanted: &Option<Vec<&str>>, value: &str| {
            wanted.as_ref().is_none_or(|wanted| wanted.is_empty() || wanted.contains(&value))
        };
        let is_shown =
            |group: &&Listed| is_wanted(&self.types, group.group_type) && is_wanted(&self.states, group.state);
        let groups: Vec<&Listed> = groups.iter().filter(is_shown).collect();
        let width = groups.iter().map(|group| group.name.len()).max().unwrap_or(0).max(15) + 10;
        let row = |name: &str, group_type: &str, state: &str| {
            let mut row = format!("{name:<width$}");
            for (column, value) in [(&self.types, group_type), (&self.states, state)] {
                if column.is_some() {
                    row.push_str(&format!(" {value:<20}"));
                }
            }
            row + "\n"
        };
        let rows: String = groups.iter().map(|group| row(&group.name, group.group_type, group.state)).collect();
        row("GROUP", "TYPE", "STATE") + &rows
    }
}

/// Reads `stable,empty`.
fn values(text: &str, what: &str, known: &[&'static str]) -> Result<Vec<&'static str>, ToolError> {
    if text.is_empty() {
        return Ok(Vec::new());
    }
    let value = |word: &str| known.iter().copied().find(|known| known.eq_ignore_ascii_case(word.trim()));
    text.split(',').map(value).collect::<Option<_>>().ok_or_else(|| {
        ToolError(format!(
            "Invalid {what} list '{text}'. Valid {}s are: {}",
            what.trim_end_matches('s'),
            known.join(", ")
        ))
    })
}

/// Every group with one of these protocol types, in the order of names.
pub(crate) async fn listed(client: &mut AdminClient, protocol_types: &[&str]) -> Result<Vec<Listed>, ToolError> {
    client.metadata(Some(&[])).await?;
    let brokers: Vec<i32> = client.brokers().keys().copied().collect();
    let mut groups = BTreeMap::new();
    for broker in brokers {
        let is_stale =
            |answer: &ListGroupsResponse| ErrorCode(answer.error_code) == ErrorCode::COORDINATOR_LOAD_IN_PROGRESS;
        let answer =
            client.call(Target::Broker(broker), ANY_VERSION, |_| ListGroupsRequest::default(), is_stale).await?;
        check(answer.error_code, None)?;
        let groups_of =
            answer.groups.into_iter().filter(|group| protocol_types.contains(&group.protocol_type.as_str()));
        groups.extend(groups_of.map(|group| (group.group_id, (group.group_type, group.group_state))));
    }
    let known = |names: &[&'static str], value: &str| {
        names.iter().copied().find(|name| name.eq_ignore_ascii_case(value)).unwrap_or("Unknown")
    };
    let listed = |(name, (group_type, state)): (String, (String, String))| Listed {
        name,
        group_type: known(&[TYPES, ["Share", "Streams"]].concat(), &group_type),
        state: known(&[&STATES[..], &STREAMS_STATES].concat(), &state),
    };
    Ok(groups.into_iter().map(listed).collect())
}
