//! The text of `kedge scrub --bootstrap-controller`. Pure.

use std::{collections::BTreeMap, io::Write};

use super::report::{Outcome, size};
use crate::ToolError;

/// Writes the result. The error says what is left to do.
pub(super) fn write(
    outcomes: &BTreeMap<i32, Outcome>,
    is_description: bool,
    out: &mut impl Write,
) -> Result<(), ToolError> {
    let (mut is_damaged, mut is_complete) = (false, true);
    for (id, outcome) in outcomes {
        let files = match (outcome, outcome.replicas().first().filter(|files| !files.is_offline)) {
            (_, Some(files)) => files,
            (outcome, None) => {
                let reason = if let Outcome::NotChecked(reason) = outcome { reason } else { "it is a passive voter" };
                writeln!(out, "Controller {id} was not checked: {reason}.")?;
                is_complete = false;
                continue;
            }
        };
        match outcome.work_on(files).repairs {
            0 => writeln!(out, "Controller {id} has checked {}.", size(files.size_bytes))?,
            count => writeln!(
                out,
                "Controller {id} has checked {}. Repaired files, which its log names: {count}.",
                size(files.size_bytes)
            )?,
        }
        files.damage.iter().try_for_each(|file| writeln!(out, "  Not repaired: {}", file.problem))?;
        is_damaged |= !files.damage.is_empty();
    }
    match (is_damaged, is_complete) {
        (true, _) => {
            Err(ToolError::new("Damage is left. See \"A controller's files are damaged\" in docs/troubleshooting.md."))
        }
        (false, false) => Err(ToolError::new("Some controllers were not checked. The others have no known damage.")),
        (false, true) if is_description => Ok(writeln!(out, "No damage is known.")?),
        (false, true) => Ok(writeln!(out, "No damage is left.")?),
    }
}

#[cfg(test)]
mod tests {
    use kedge_protocol::scrub::{DamagedRange, ReplicaStatus};

    use super::*;

    fn text(files: ReplicaStatus) -> (String, bool) {
        let outcome = Outcome::Answered { replicas: vec![files], before: BTreeMap::new() };
        let mut out = Vec::new();
        let is_ok = write(&BTreeMap::from([(1, outcome)]), false, &mut out).is_ok();
        (String::from_utf8(out).unwrap(), is_ok)
    }

    #[test]
    fn a_passive_voter_and_a_file_that_is_not_repaired_are_failures() {
        let passive = text(ReplicaStatus { is_offline: true, ..Default::default() });
        assert_eq!(passive, ("Controller 1 was not checked: it is a passive voter.\n".to_owned(), false));
        let file = DamagedRange { start_offset: -1, end_offset: -1, problem: "1.wal: bad CRC".to_owned() };
        let damaged = text(ReplicaStatus { damage: vec![file], ..Default::default() });
        assert_eq!(damaged, ("Controller 1 has checked 0 B.\n  Not repaired: 1.wal: bad CRC\n".to_owned(), false));
    }
}
