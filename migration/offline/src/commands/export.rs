//! `plan` and `export`.

use std::path::Path;

use kedge_metadata_state::{Image, image::is_true};
use kedge_migration::{codes, plural::counted, readiness::Problem};
use kedge_raft::initial_log;
use kedge_zookeeper::offline::ClusterState;

use super::{Halt, Offline, finish, halt_if_blocked, refuse};
use crate::{
    Action, Counts, ExportOptions, OfflineError, Report,
    bundle::{Bundle, Manifest, is_bundle},
    cluster_checks::{self, UNCLEAN_ELECTION},
    conversion, files, lock, node_checks, settings_checks, verification,
};

pub(super) const LOCK_STEP: &str = "lock /controller in ZooKeeper, so that no broker becomes the controller";

/// A bundle and the metadata in its snapshot.
pub(super) struct Converted {
    pub(super) bundle: Bundle,
    pub(super) image: Image,
}

impl Converted {
    pub(super) fn describe(&self, report: &mut Report) {
        let manifest = &self.bundle.manifest;
        report.target = Some(manifest.options.target);
        report.voters.clone_from(&manifest.options.voters);
        report.metadata = Some(Counts::of(&self.image));
        report.remaining_nodes = manifest.nodes();
    }
}

impl Offline<'_> {
    /// Checks the cluster and this broker, which may be running. It changes nothing.
    ///
    /// # Errors
    /// ZooKeeper or a file cannot be read.
    pub async fn plan(&self, options: &ExportOptions) -> Result<Report, OfflineError> {
        let mut report = Report::default();
        let outcome = self.try_plan(options, &mut report).await;
        finish(report, outcome)
    }

    async fn try_plan(&self, options: &ExportOptions, report: &mut Report) -> Result<(), Halt> {
        let state = self.identify(&Action::default(), report).await?;
        report.add(cluster_checks::other_quorum(&state));
        let mut node = self.open_node(None, false)?;
        report.add([node_checks::started(&node.dirs)]);
        let converted =
            self.convert(&node.with_default_voter(options, &self.broker, report)?, self.now_ms, true, report).await?;
        if options.voters.is_empty() {
            report.add(node.other_nodes(&converted.bundle.manifest, "pass --voters"));
        }
        self.check_node(&mut node, &converted, report).await?;
        Ok(())
    }

    /// Locks the stopped cluster, and writes its converted metadata to a bundle.
    ///
    /// # Errors
    /// ZooKeeper or the file cannot be read or written.
    pub async fn export(&self, options: &ExportOptions, path: &Path, action: &Action) -> Result<Report, OfflineError> {
        let mut report = Report::default();
        let outcome = self.try_export(options, path, action, &mut report).await;
        self.unlock_if_halted(&report, &outcome).await?;
        finish(report, outcome)
    }

    async fn try_export(
        &self,
        options: &ExportOptions,
        path: &Path,
        action: &Action,
        report: &mut Report,
    ) -> Result<(), Halt> {
        if files::read_output(path)?.is_some_and(|content| !is_bundle(&content)) {
            report.add([Problem::new(codes::OFFLINE_FILE_EXISTS, [path.display().to_string()])]);
        }
        let state = self.identify(action, report).await?;
        let (converted, timestamp_ms) = self.lock_and_convert(&state, options, action, report).await?;
        let bundle = &converted.bundle;
        halt_if_blocked(report)?;
        report.steps.extend([LOCK_STEP.to_owned(), format!("write the bundle {}", path.display())]);
        if !action.execute {
            return Ok(());
        }
        files::write_private(path, &bundle.encode())?;
        self.observer.crash_point("offline-bundle-written");
        let lock = self.update_lock(report, |holder| lock::publish(holder, timestamp_ms, &bundle.export_id)).await?;
        report.remaining_nodes.retain(|id| lock.as_ref().is_none_or(|lock| !lock.adopted_nodes.contains(id)));
        report.export_id = Some(bundle.export_id.clone());
        report.is_executed = true;
        Ok(())
    }

    /// Converts the metadata of a stopped cluster, under the lock unless this is a preview. Also returns the lock's timestamp.
    pub(super) async fn lock_and_convert(
        &self,
        state: &ClusterState,
        options: &ExportOptions,
        action: &Action,
        report: &mut Report,
    ) -> Result<(Converted, i64), Halt> {
        report.add(cluster_checks::not_stopped(state));
        halt_if_blocked(report)?;
        let lock = match action.execute {
            true => self.update_lock(report, |holder| lock::acquire(holder, self.now_ms)).await?,
            false => lock::present(&state.holder).cloned(),
        };
        if action.execute {
            report.has_lock = true;
            self.observer.crash_point("offline-locked");
        }
        // With the lock's time in the snapshot, a repeated export gives the same bytes.
        let timestamp_ms = lock.as_ref().map_or(self.now_ms, |lock| lock.timestamp_ms);
        let converted = self.convert(options, timestamp_ms, false, report).await?;
        report.add(lock.and_then(|lock| lock::check_replaceable(&lock, &converted.bundle.export_id).err()));
        Ok((converted, timestamp_ms))
    }

    /// A command that took the lock and exported nothing leaves a cluster that can start on ZooKeeper.
    pub(super) async fn unlock_if_halted(
        &self,
        report: &Report,
        outcome: &Result<(), Halt>,
    ) -> Result<(), OfflineError> {
        if !report.has_lock || outcome.is_ok() {
            return Ok(());
        }
        let released = self.zookeeper.update_lock(lock::release_if_unused).await;
        match outcome {
            // The first error says more, and usually has the same cause.
            Err(Halt::Failed(_)) => Ok(()),
            _ => released.map(drop),
        }
    }

    /// Reads ZooKeeper with both readers, converts and checks the metadata, and verifies the snapshot.
    async fn convert(
        &self,
        options: &ExportOptions,
        timestamp_ms: i64,
        may_be_running: bool,
        report: &mut Report,
    ) -> Result<Converted, Halt> {
        let tree = self.zookeeper.read_metadata().await?;
        self.observer.progress(&format!("read {} from ZooKeeper", counted(tree.image.topics.by_id.len(), "topics")));
        let summary = self.zookeeper.second_reader.read().await?;
        self.observer.progress(&format!("read {} partitions again with the second reader", summary.partitions()));
        if !may_be_running {
            report.add([cluster_checks::running(summary.brokers.keys())]);
        }
        report.add(cluster_checks::preflight(&summary, &tree, &self.broker, options));
        // The image lacks what could not be decoded, so every further check would mislead.
        if report.has(codes::BAD_ZNODES) {
            return Err(Halt::Blocked);
        }
        let image = conversion::convert(&tree.image, options);
        report.add(cluster_checks::metadata(&tree.image, &image, options));
        drop(tree);
        let is_unclean = self.broker.get(UNCLEAN_ELECTION).is_some_and(is_true);
        if is_unclean && cluster_checks::is_replicated(&image) {
            report.add([Problem::new(codes::OFFLINE_UNCLEAN_ELECTION, ["the properties file".to_owned()])]);
        }
        let manifest = Manifest {
            cluster_id: report.cluster_id.clone(),
            options: options.clone(),
            brokers: image.topics.assigned_brokers(),
            // A later export of a cluster that has run in between gets a higher epoch, so its log wins an election.
            leader_epoch: summary.controller_epoch.unwrap_or_default().max(1),
        };
        report.add(settings_checks::quorum(&self.broker, &manifest));
        let snapshot = initial_log::encode(&image, manifest.leader_epoch, timestamp_ms)
            .map_err(|error| refuse(report, Problem::new(codes::OFFLINE_INVALID_METADATA, [error.to_string()])))?;
        drop(image);
        let converted = Converted { image: initial_log::decode(&snapshot)?, bundle: Bundle::new(manifest, snapshot) };
        self.observer.progress("converted the metadata");
        converted.describe(report);
        // The two reads of a running cluster may differ, and a blocking problem may be a difference itself.
        if summary.brokers.is_empty() && !report.is_blocked() {
            self.verify(&summary, &converted, report);
        }
        Ok(converted)
    }

    pub(super) fn verify(&self, summary: &kedge_tree_reader::Summary, converted: &Converted, report: &mut Report) {
        let options = &converted.bundle.manifest.options;
        match verification::compare(self.zookeeper.comparable(summary), &converted.image, options) {
            Some(differences) => report.add([differences]),
            None => {
                report.verified = Some(self.zookeeper.second_reader.client());
                self.observer.progress("verified that the snapshot has the same metadata as ZooKeeper");
            }
        }
    }
}
