//! The text of `kedge scrub`. Pure.

use std::{collections::BTreeMap, io::Write};

use kedge_protocol::scrub::{DamagedRange, ReplicaStatus};

use super::ScrubArgs;
use crate::ToolError;

/// What is known of one broker.
pub(super) enum Outcome {
    Answered {
        replicas: Vec<ReplicaStatus>,
        /// Each replica's counters when the scrub began, by topic and partition.
        before: BTreeMap<(String, i32), RepairCounts>,
    },
    /// With the reason.
    NotChecked(String),
}

/// What a broker has done to a replica.
#[derive(Clone, Copy, Default)]
pub(super) struct RepairCounts {
    pub(super) repairs: i64,
    corrections: i64,
}

impl RepairCounts {
    /// Since the broker started.
    pub(super) fn of(replica: &ReplicaStatus) -> RepairCounts {
        RepairCounts { repairs: replica.repairs, corrections: replica.corrections }
    }
}

impl Outcome {
    /// Since the scrub began, or since the broker started if no scrub was asked for.
    pub(super) fn work_on(&self, replica: &ReplicaStatus) -> RepairCounts {
        let Outcome::Answered { before, .. } = self else { return RepairCounts::default() };
        let before = before.get(&(replica.topic.clone(), replica.partition)).copied().unwrap_or_default();
        // A replica that was stopped and started again counts from 0.
        RepairCounts {
            repairs: (replica.repairs - before.repairs).max(0),
            corrections: (replica.corrections - before.corrections).max(0),
        }
    }

    pub(super) fn replicas(&self) -> &[ReplicaStatus] {
        match self {
            Outcome::Answered { replicas, .. } => replicas,
            Outcome::NotChecked(_) => &[],
        }
    }
}

pub(super) fn is_being_repaired(replica: &ReplicaStatus) -> bool {
    !replica.damage.is_empty() && replica.repair_failure.is_none()
}

pub(super) fn progress<'a>(replicas: impl Iterator<Item = &'a ReplicaStatus>) -> String {
    let replicas: Vec<&ReplicaStatus> = replicas.collect();
    let total_bytes: i64 = replicas.iter().map(|replica| replica.size_bytes).sum();
    let pending_bytes: i64 = replicas.iter().filter_map(|replica| replica.pending_bytes()).sum();
    format!(
        "Scrubbed {} of {} replicas, {} of {}. Repairs under way: {}.",
        replicas.iter().filter(|replica| replica.pending_bytes().is_none()).count(),
        replicas.len(),
        size(total_bytes - pending_bytes),
        size(total_bytes),
        replicas.iter().filter(|replica| is_being_repaired(replica)).count()
    )
}

/// Writes the result. The error says what is left to do.
pub(super) fn write(
    outcomes: &BTreeMap<i32, Outcome>,
    args: &ScrubArgs,
    out: &mut impl Write,
) -> Result<(), ToolError> {
    write_table(outcomes, out)?;
    let mut is_damaged = false;
    let mut is_complete = true;
    for (broker_id, outcome) in outcomes {
        if let Outcome::NotChecked(reason) = outcome {
            writeln!(out, "Broker {broker_id} was not checked: {reason}.")?;
            is_complete = false;
        }
        for replica in outcome.replicas() {
            write_replica(*broker_id, replica, outcome.work_on(replica), out)?;
            is_damaged |= !replica.damage.is_empty();
            is_complete &= !replica.is_offline;
        }
    }
    let replicas = || outcomes.values().flat_map(Outcome::replicas);
    if replicas().any(|replica| replica.pending_bytes().is_some()) {
        writeln!(out, "{}", progress(replicas()))?;
    }
    match (is_damaged, is_complete) {
        (true, _) => Err(ToolError::new("Damage is left. See \"Damaged records\" in docs/troubleshooting.md.")),
        (false, false) => Err(ToolError::new("Some replicas were not checked. The others have no known damage.")),
        (false, true) if args.describe => Ok(writeln!(out, "No damage is known.")?),
        (false, true) => Ok(writeln!(out, "No damage is left.")?),
    }
}

fn write_table(outcomes: &BTreeMap<i32, Outcome>, out: &mut impl Write) -> std::io::Result<()> {
    writeln!(out, "BROKER  REPLICAS  SIZE        REPAIRED-SEGMENTS  CORRECTED-INDEXES  DAMAGED-REPLICAS")?;
    for (broker_id, outcome) in outcomes {
        let Outcome::Answered { replicas, .. } = outcome else { continue };
        let sum = |value: &dyn Fn(&ReplicaStatus) -> i64| replicas.iter().map(value).sum::<i64>();
        writeln!(
            out,
            "{broker_id:<7} {:<9} {:<11} {:<18} {:<18} {}",
            replicas.len(),
            size(sum(&|replica| replica.size_bytes)),
            sum(&|replica| outcome.work_on(replica).repairs),
            sum(&|replica| outcome.work_on(replica).corrections),
            sum(&|replica| i64::from(!replica.damage.is_empty()))
        )?;
    }
    Ok(())
}

fn write_replica(
    broker_id: i32,
    replica: &ReplicaStatus,
    work: RepairCounts,
    out: &mut impl Write,
) -> std::io::Result<()> {
    let name = format!("{}-{} on broker {broker_id}", replica.topic, replica.partition);
    if replica.is_offline {
        return writeln!(out, "{name} was not checked: the replica is offline.");
    }
    if work.repairs > 0 {
        writeln!(out, "{name} was repaired (segments: {}).", work.repairs)?;
    }
    if work.corrections > 0 {
        writeln!(out, "{name} was corrected (indexes and leader epochs: {}).", work.corrections)?;
    }
    if replica.damage.is_empty() {
        return Ok(());
    }
    writeln!(out, "{name} is damaged:")?;
    for range in &replica.damage {
        writeln!(out, "  {}: {}", offsets(range), range.problem)?;
    }
    match &replica.repair_failure {
        Some(failure) => writeln!(out, "  The repair has failed: {failure}."),
        None => writeln!(out, "  The repair is under way."),
    }
}

/// Each damaged range of a broker's replicas, in words.
pub(super) fn damaged_ranges(broker_id: i32, outcome: &Outcome) -> Vec<String> {
    let ranges = outcome.replicas().iter().flat_map(|replica| replica.damage.iter().map(move |range| (replica, range)));
    ranges
        .map(|(it, range)| {
            format!("{}-{} on broker {broker_id}, {}: {}", it.topic, it.partition, offsets(range), range.problem)
        })
        .collect()
}

/// What `--accept-loss` would do, from the [`damaged_ranges`] that a repair has left.
pub(super) fn write_preview(ranges: &[String], cluster_id: &str, out: &mut impl Write) -> std::io::Result<()> {
    if ranges.is_empty() {
        return writeln!(out, "No records would be removed.");
    }
    writeln!(out, "These damaged records would be lost, if every other replica answers that it lacks them:")?;
    ranges.iter().try_for_each(|range| writeln!(out, "  {range}"))?;
    writeln!(out, "The running brokers that keep a -delete or -stray log of this partition were asked too.")?;
    writeln!(out, "A stopped broker that once had a replica may have these records, so start it first.")?;
    writeln!(out, "If the recovery of a log is waiting for their repair, that log would end before them,")?;
    writeln!(out, "and lose all later records too, even if an absent broker has them.")?;
    writeln!(out, "No records were removed. To remove them, add: --execute --cluster {cluster_id}")
}

/// What `--accept-loss` has done, from the [`damaged_ranges`] before it and after it.
pub(super) fn write_removed(before: &[String], after: &[String], out: &mut impl Write) -> std::io::Result<()> {
    let mut removed = before.iter().filter(|range| !after.contains(range)).peekable();
    if removed.peek().is_none() {
        return writeln!(out, "No records were removed.");
    }
    writeln!(out, "These damaged records are gone, except for those that another replica had:")?;
    removed.try_for_each(|range| writeln!(out, "  {range}"))?;
    writeln!(out, "If the recovery of a log was waiting for their repair, that log now ends before them.")?;
    writeln!(out, "The other records stay committed or aborted. For the limits of that,")?;
    writeln!(out, "see \"Damaged records\" in docs/troubleshooting.md.")
}

fn offsets(range: &DamagedRange) -> String {
    match range.end_offset - range.start_offset {
        ..=0 => format!("before offset {}", range.start_offset),
        1 => format!("offset {}", range.start_offset),
        _ => format!("offsets {} to {}", range.start_offset, range.end_offset - 1),
    }
}

pub(super) fn size(size_bytes: i64) -> String {
    kedge_report::format::size(size_bytes.unsigned_abs())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(outcomes: impl IntoIterator<Item = Outcome>) -> String {
        let mut out = Vec::new();
        let result = write(&(1..).zip(outcomes).collect(), &crate::parsed("scrub", "--topic orders"), &mut out);
        format!("{}{result:?}", String::from_utf8(out).unwrap())
    }

    fn answered(replica: ReplicaStatus) -> Outcome {
        let replica = ReplicaStatus { topic: "orders".to_owned(), size_bytes: 3 << 29, repairs: 3, ..replica };
        let before = BTreeMap::from([(("orders".to_owned(), 0), RepairCounts { repairs: 1, corrections: 0 })]);
        Outcome::Answered { replicas: vec![replica], before }
    }

    #[test]
    fn only_a_complete_scrub_without_damage_succeeds() {
        let intact = || answered(ReplicaStatus::default());
        let range = DamagedRange { start_offset: 10, end_offset: 20, problem: "the CRC is wrong".to_owned() };
        let repair_failure = Some("no other replica has sent offset 10".to_owned());
        let texts = [
            text([intact(), answered(ReplicaStatus { corrections: 1, ..Default::default() })]),
            text([intact(), Outcome::NotChecked("it is not running".to_owned())]),
            text([answered(ReplicaStatus { is_offline: true, ..Default::default() })]),
            text([answered(ReplicaStatus { damage: vec![range], repair_failure, ..Default::default() })]),
        ];
        insta::assert_snapshot!(texts.join("\n\n"));
    }
}
