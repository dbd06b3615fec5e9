//! Disks that fail, and damaged replicas and metadata files. Pure.

use std::collections::BTreeSet;

use kedge_metadata_state::BrokerId;
use kedge_migration::node_report::{BrokerReport, DiskState, Replicas};

use super::{Health, Kind, Problem, Scene, count_sentence, sentence};
use crate::names::named;

pub(super) fn find(scene: &Scene<'_>) -> Vec<Problem> {
    let single = [unrepaired, repairing, offline_replicas, metadata_files];
    single.into_iter().filter_map(|rule| rule(scene)).chain(disks(scene)).collect()
}

/// The replicas of one kind that the brokers have reported.
pub(super) struct Reported<'a> {
    pub(super) count: usize,
    pub(super) brokers: Vec<BrokerId>,
    lists: Vec<&'a Replicas>,
}

impl<'a> Reported<'a> {
    pub(super) fn of(scene: &Scene<'a>, kind: fn(&BrokerReport) -> &Replicas) -> Option<Reported<'a>> {
        let all = scene.cluster.brokers.iter().filter_map(|(id, it)| Some((*id, kind(it.broker_report()?))));
        let (brokers, lists): (Vec<_>, Vec<_>) = all.filter(|(_, it)| it.count > 0).unzip();
        (!lists.is_empty()).then(|| Reported { count: lists.iter().map(|it| it.count).sum(), brokers, lists })
    }

    pub(super) fn problem(&self, kind: Kind, severity: Health, title: String) -> Problem {
        let all =
            || self.brokers.iter().zip(&self.lists).flat_map(|(id, list)| list.named.iter().map(move |it| (id, it)));
        let names = BTreeSet::from_iter(all().map(|(_, (name, _))| name.clone()));
        let details = all().filter_map(|(id, (name, why))| Some(format!("{name} on broker {id}: {}", why.as_ref()?)));
        Problem::new(kind, severity, title).nodes(&self.brokers).partitions(self.count, names).details(details)
    }

    /// Such as `2 replicas on broker 1 are offline.`
    fn title(&self, one: &str, several: &str) -> String {
        let place = named("brokers", &self.brokers);
        count_sentence(self.count, "replicas", &format!("on {place} {one}"), &format!("on {place} {several}"))
    }
}

fn unrepaired(scene: &Scene<'_>) -> Option<Problem> {
    let found = Reported::of(scene, |it| &it.unrepaired)?;
    let title = found.title("is damaged, and its repair has failed", "are damaged, and their repairs have failed");
    let problem = found.problem(Kind::Damage, Health::Critical, title);
    let problem = problem
        .cause("No other replica has supplied the records. Consumers stop before them. The broker keeps trying.");
    let advice = "List the damaged offsets, and see \"Damaged records\" in docs/troubleshooting.md.";
    Some(problem.next(advice, scene.commands.on_brokers("scrub", "--describe")))
}

fn repairing(scene: &Scene<'_>) -> Option<Problem> {
    let found = Reported::of(scene, |it| &it.repairing)?;
    let problem = found.problem(Kind::Damage, Health::Warning, found.title("is damaged", "are damaged"));
    let problem =
        problem.cause("A scrub or a read has found damage. The broker is repairing it from the other replicas.");
    Some(problem.next("Check the disk, and follow the repair.", scene.commands.on_brokers("scrub", "--describe")))
}

fn offline_replicas(scene: &Scene<'_>) -> Option<Problem> {
    let found = Reported::of(scene, |it| &it.offline)?;
    let problem = found.problem(Kind::OfflineReplicas, Health::Warning, found.title("is offline", "are offline"));
    let problem = problem.cause("The log directory has failed or is full, or the log cannot be opened.");
    let advice = "The broker's log has the reason. See \"Disks\" in docs/troubleshooting.md.";
    Some(problem.next(advice, log_dirs(scene, &found.brokers)))
}

fn metadata_files(scene: &Scene<'_>) -> Option<Problem> {
    let reports =
        scene.cluster.controllers.iter().filter_map(|(id, it)| Some((*id, &it.controller_report()?.damaged_files)));
    let damaged = Vec::from_iter(reports.filter(|(_, files)| !files.is_empty()));
    let ids = Some(Vec::from_iter(damaged.iter().map(|(id, _)| *id))).filter(|it| !it.is_empty())?;
    let title = sentence("controllers", &ids, "has damaged metadata files", "have damaged metadata files");
    let details = damaged.iter().flat_map(|(id, files)| files.iter().map(move |file| format!("node {id}: {file}")));
    let problem = Problem::new(Kind::DamagedMetadata, Health::Warning, title).nodes(&ids).details(details);
    let problem =
        problem.cause("A scrub could not repair them. Such a controller works from memory, and may not start again.");
    let advice = "Take a backup, and see \"A controller's files are damaged\" in docs/troubleshooting.md.";
    Some(problem.next(advice, scene.commands.on_controllers("scrub", "--describe")))
}

fn log_dirs(scene: &Scene<'_>, ids: &[BrokerId]) -> String {
    let ids = Vec::from_iter(ids.iter().map(ToString::to_string));
    scene.commands.on_brokers("log-dirs", &format!("--describe --broker-list {}", ids.join(",")))
}

fn disks(scene: &Scene<'_>) -> Vec<Problem> {
    let rules = [
        (
            DiskState::Offline,
            (Kind::DiskOffline, Health::Warning),
            ("is offline", "are offline"),
            "An I/O error has occurred, or the disk has no space at all.",
            "Repair the disk, and restart the broker. See \"A log directory is offline\" in docs/troubleshooting.md.",
        ),
        (
            DiskState::Hung,
            (Kind::DiskHung, Health::Warning),
            ("has hung, and is offline", "have hung, and are offline"),
            "A file operation has not returned within kedge.log.dir.io.timeout.ms.",
            "Repair the storage. The broker restarts itself when the directory works again.",
        ),
        (
            DiskState::Stalled,
            (Kind::DiskHung, Health::Critical),
            ("does not respond", "do not respond"),
            "A file operation has not returned for seconds. Requests for its partitions fail or wait.",
            "Repair the storage. The broker resumes by itself.",
        ),
        (
            DiskState::Full,
            (Kind::DiskFull, Health::Critical),
            ("is full", "are full"),
            "Writes to its partitions fail, or are about to.",
            "Lower a retention, reassign partitions, or enlarge the disk. Do not delete segments by hand.",
        ),
    ];
    let problems = rules.into_iter().filter_map(|(state, (kind, severity), (one, several), cause, advice)| {
        let of_brokers = scene.cluster.brokers.iter().filter_map(|(id, it)| Some((*id, it.facts?.disks.as_ref()?)));
        let all = of_brokers.flat_map(|(id, disks)| disks.iter().map(move |disk| (id, disk)));
        let found = Some(Vec::from_iter(all.filter(|(_, disk)| disk.state == state))).filter(|it| !it.is_empty())?;
        let mut ids = Vec::from_iter(found.iter().map(|(id, _)| *id));
        ids.dedup();
        let title = match found.len() {
            1 => format!("A log directory of {} {one}.", named("brokers", &ids)),
            count => format!("{count} log directories of {} {several}.", named("brokers", &ids)),
        };
        // A request for the log directories would wait for a disk that hangs.
        let command = if kind == Kind::DiskHung { scene.commands.watch() } else { log_dirs(scene, &ids) };
        let details = found.iter().map(|(id, disk)| format!("node {id}: {}", disk.path));
        Some(Problem::new(kind, severity, title).cause(cause).nodes(&ids).details(details).next(advice, command))
    });
    problems.collect()
}
