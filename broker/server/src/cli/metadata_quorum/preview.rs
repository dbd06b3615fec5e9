//! What the commands print about backups and about a recovery.

use std::io::{self, Write};

use kedge_metadata_state::image::ConfigMap;
use kedge_migration::plural::counted;
use kedge_recovery::{
    backup::Backup,
    choice::{Choice, Request},
    rebuild::{KEEP_ALL_RECORDS, LaterChanges, Rebuilt},
    source::Source,
};
use kedge_report::view::quoted;

const NAMES_MAX: usize = 20;

pub(super) fn summary(backup: &Backup) -> String {
    let metadata = backup.metadata.as_ref().map_or("no metadata".to_owned(), |metadata| {
        let log = metadata.log_id.as_ref().map_or("a log without an ID".to_owned(), |id| format!("log {id}"));
        let topics = counted(metadata.topics_count, "topics");
        format!("{topics} at offset {}, epoch {} of {log}", metadata.end_offset, metadata.leader_epoch)
    });
    let metadata = if backup.withheld().is_some() { format!("{metadata}, without secrets") } else { metadata };
    match &backup.broker {
        Some(broker) => format!("{metadata}; {}", counted(broker.replicas.len(), "replicas")),
        None => metadata,
    }
}

pub(super) fn print_damage(damage: &[String], out: &mut impl Write) -> io::Result<()> {
    damage.iter().try_for_each(|problem| writeln!(out, "Warning: skipped {problem}"))
}

pub(super) fn print_plan(
    choice: &Choice<'_>,
    request: &Request,
    rebuilt: &Rebuilt,
    out: &mut impl Write,
) -> io::Result<()> {
    let findings = &rebuilt.findings;
    print_choice(choice, out)?;
    if let Some(name) = &rebuilt.source_of_secrets {
        writeln!(out, "Its secrets are taken from {name}. They have not changed since.")?;
    }
    if !choice.is_authoritative() {
        return writeln!(out, "ZooKeeper has the cluster's metadata, so only the state of the migration is recovered.");
    }
    let later_changes = match rebuilt.later_changes(choice, request) {
        LaterChanges::None => "All brokers are running, and this metadata has every change that they have applied.",
        LaterChanges::NoneKnown => {
            "The brokers' copies show no later change. A broker that is stopped or left out may have applied one that they lack."
        }
        LaterChanges::Unknown => {
            "Not all brokers have a copy of the metadata, so it is unknown whether there were later changes to topics, configs, \
             ACLs, users and quotas. Any such changes are lost."
        }
        LaterChanges::InLogs => {
            "The brokers' logs show that there were later changes. Those to configs, ACLs, users and quotas are lost."
        }
        LaterChanges::Rejected => "Any other changes to topics, configs, ACLs, users and quotas are lost.",
    };
    writeln!(out, "{later_changes}")?;
    let title = "Brokers that may have applied other changes. Their topics are kept, even those that were deleted";
    print_list(title, &choice.rejected_brokers, out)?;
    print_list("Brokers that are left out. Records that only they have are lost", &request.without_brokers, out)?;
    print_list("Topics that are created from the brokers' logs, without their configs", &findings.created_topics, out)?;
    print_list(
        "Partitions with newer logs. Every broker with such a log is a replica, and the most complete one leads",
        &findings.newer_partitions,
        out,
    )?;
    print_list("Partitions without their leader's log. The most complete replica leads", &findings.lost_leaders, out)?;
    print_list(
        "Partitions whose whole ISR is lost. The most complete replica leads, and may lack records",
        &findings.lost_isrs,
        out,
    )?;
    print_list(
        "Partitions without an in-sync replica. They stay offline until it returns, or until an unclean election",
        &findings.offline_partitions,
        out,
    )?;
    print_list("Topics whose retention and compaction are turned off", &rebuilt.topics_without_retention, out)
}

fn print_choice(choice: &Choice<'_>, out: &mut impl Write) -> io::Result<()> {
    let chosen = format!("{}, at offset {}", choice.source.name, choice.metadata.end_offset);
    match choice.rejected.is_empty() {
        true => writeln!(out, "\nThe newest metadata is that of {chosen}.")?,
        false => writeln!(out, "\nBecause of --source, the metadata is that of {chosen}.")?,
    }
    for Source { name, .. } in &choice.rejected {
        writeln!(out, "That of {name} is not used, although it may be newer. Changes that only it has are lost.")?;
    }
    for Source { name, .. } in &choice.of_other_logs {
        writeln!(out, "That of {name} is not used, because it belongs to another metadata log.")?;
    }
    Ok(())
}

fn print_list<T: ToString>(
    title: &str,
    items: impl IntoIterator<Item = T, IntoIter: ExactSizeIterator>,
    out: &mut impl Write,
) -> io::Result<()> {
    let items = items.into_iter();
    let rest = match items.len() {
        0 => return Ok(()),
        1..=NAMES_MAX => String::new(),
        count => format!(" and {} more", count - NAMES_MAX),
    };
    writeln!(out, "{title}:\n  {}{rest}", Vec::from_iter(items.take(NAMES_MAX).map(|item| item.to_string())).join(", "))
}

/// The commands that give known topics their former configs.
pub(super) fn print_former_retention(choice: &Choice<'_>, rebuilt: &Rebuilt, out: &mut impl Write) -> io::Result<()> {
    let mut topics = rebuilt.topics_without_retention.difference(&rebuilt.findings.created_topics).peekable();
    if topics.peek().is_some() {
        writeln!(out, "\nThese commands restore the former values. Check that they are still the right ones:")?;
    }
    for topic in topics {
        let former = choice.image.configs.topic(topic).map(|configs| ConfigMap::clone(configs)).unwrap_or_default();
        let (set, unset): (Vec<&str>, Vec<&str>) =
            KEEP_ALL_RECORDS.iter().map(|(key, _)| *key).partition(|key| former.contains_key(*key));
        let set = Vec::from_iter(set.into_iter().map(|key| format!("{key}={}", former[key].trim())));
        write!(out, "  kedge configs --bootstrap-server $BROKERS --alter --topic={}", quoted(topic))?;
        for (flag, list) in [("--add-config", set.join(",")), ("--delete-config", unset.join(","))] {
            if !list.is_empty() {
                write!(out, " {flag} {}", quoted(&list))?;
            }
        }
        writeln!(out)?;
    }
    let created = Vec::from_iter(rebuilt.topics_without_retention.intersection(&rebuilt.findings.created_topics));
    let keys = KEEP_ALL_RECORDS.map(|(key, _)| key).join(", ");
    print_list(&format!("\nThe former values of these topics are unknown. Set cleanup.policy, {keys}"), created, out)
}
