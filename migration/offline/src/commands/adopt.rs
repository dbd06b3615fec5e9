//! `adopt`.

use std::{fs, path::Path};

use kedge_migration::{codes, readiness::Problem};
use kedge_raft::initial_log;
use kedge_zookeeper::offline::ClusterState;

use super::{
    Halt, Offline, check_cluster_id,
    export::{Converted, LOCK_STEP},
    finish, halt_if_blocked,
    node::{Node, NodeChanges},
    refuse,
};
use crate::{
    Action, AdoptOptions, OfflineError, Report, Source, bundle::Bundle, cluster_checks, files, install::Installation,
    lock, node_checks, settings_checks,
};

impl Offline<'_> {
    /// Prepares one node's directories for KRaft mode, and writes its new properties file.
    ///
    /// # Errors
    /// ZooKeeper or a file cannot be read or written.
    pub async fn adopt(&self, options: &AdoptOptions, action: &Action) -> Result<Report, OfflineError> {
        let mut report = Report::default();
        let outcome = self.try_adopt(options, action, &mut report).await;
        self.unlock_if_halted(&report, &outcome).await?;
        finish(report, outcome)
    }

    async fn try_adopt(&self, options: &AdoptOptions, action: &Action, report: &mut Report) -> Result<(), Halt> {
        let new_file =
            std::path::absolute(&options.new_file).map_err(OfflineError::io("resolve", &options.new_file))?;
        let mut node = self.open_node(options.controller.as_ref(), action.execute)?;
        if node_checks::started(&node.dirs).count > 0 {
            return already_started(&node, options, action, report);
        }
        let existing_file = files::read_output(&new_file)?;
        let state = self.identify(action, report).await?;
        report.add([node_checks::in_use(&node.dirs), node_checks::owners(&node.dirs)]);
        let (converted, unpublished) = match &options.source {
            Source::Bundle(path) => (self.load(path, &state, report).await?, None),
            Source::ZooKeeper(export) => {
                let export = node.with_default_voter(export, &self.broker, report)?;
                let (converted, timestamp_ms) = self.lock_and_convert(&state, &export, action, report).await?;
                report.add(node.other_nodes(&converted.bundle.manifest, "run export, and pass --bundle"));
                (converted, Some(timestamp_ms))
            }
        };
        let changes = self.check_node(&mut node, &converted, report).await?;
        report.add([node_checks::unclean_shutdown(&node.dirs, changes.node_id, &converted.image)]);
        if existing_file.is_some_and(|content| content != changes.new_file_text.as_bytes()) {
            report.add([Problem::new(codes::OFFLINE_FILE_EXISTS, [new_file.display().to_string()])]);
        }
        if options.accept_loss {
            report.accept_losses();
        }
        halt_if_blocked(report)?;

        let Converted { bundle, image } = converted;
        drop(image);
        report.steps.extend(unpublished.map(|_| LOCK_STEP.to_owned()));
        report.steps.extend(steps(&node, &changes, &bundle, &new_file));
        if !action.execute {
            return Ok(());
        }
        let export_id = &bundle.export_id;
        if let Some(timestamp_ms) = unpublished {
            self.update_lock(report, |holder| lock::publish(holder, timestamp_ms, export_id)).await?;
            self.observer.crash_point("offline-published");
        }
        self.update_lock(report, |holder| lock::begin_adoption(holder, export_id, changes.node_id)).await?;
        self.observer.crash_point("offline-adoption-begun");
        let installation = Installation {
            bundle: &bundle,
            node_id: changes.node_id,
            missing_topic_ids: &changes.missing_topic_ids,
            new_file: &new_file,
            new_file_text: &changes.new_file_text,
            new_directory_id: self.new_directory_id,
            observer: self.observer,
        };
        installation.run(&mut node.dirs)?;
        let lock = self.update_lock(report, |holder| lock::finish_adoption(holder, export_id, changes.node_id)).await?;
        report.remaining_nodes.retain(|id| lock.as_ref().is_none_or(|lock| !lock.adopted_nodes.contains(id)));
        report.export_id = Some(export_id.clone());
        report.is_executed = true;
        Ok(())
    }

    /// Reads a bundle, and checks that it is current and that ZooKeeper still has the same metadata.
    async fn load(&self, path: &Path, state: &ClusterState, report: &mut Report) -> Result<Converted, Halt> {
        let bundle = read_bundle(path)?;
        if bundle.manifest.cluster_id != report.cluster_id {
            let reason = format!("the bundle belongs to cluster {}", bundle.manifest.cluster_id);
            return Err(refuse(report, lock::stale(&reason)));
        }
        let lock = lock::of_export(&state.holder, &bundle.export_id).map_err(|problem| refuse(report, problem))?;
        report.add(cluster_checks::not_stopped(state));
        halt_if_blocked(report)?;
        let converted = Converted { image: initial_log::decode(&bundle.snapshot)?, bundle };
        converted.describe(report);
        report.remaining_nodes.retain(|id| !lock.adopted_nodes.contains(id));
        report.add(settings_checks::quorum(&self.broker, &converted.bundle.manifest));
        // The lock does not stop tools, or brokers without a controller, from writing configs and ACLs.
        let summary = self.zookeeper.second_reader.read().await?;
        self.observer.progress(&format!("read {} partitions from ZooKeeper", summary.partitions()));
        self.verify(&summary, &converted, report);
        Ok(converted)
    }
}

fn read_bundle(path: &Path) -> Result<Bundle, OfflineError> {
    let content = fs::read(path).map_err(OfflineError::io("read", path))?;
    Bundle::decode(&content.into()).map_err(|source| OfflineError::Bundle { path: path.to_owned(), source })
}

/// A one-shot container runs again whenever its services are started. That must succeed, even while the node runs and after ZooKeeper
/// and the bundle are gone.
fn already_started(node: &Node, options: &AdoptOptions, action: &Action, report: &mut Report) -> Result<(), Halt> {
    let journal = node.dirs.iter().find_map(|dir| dir.identity.journal()).expect("an adopted directory has one");
    report.cluster_id.clone_from(&journal.cluster_id);
    check_cluster_id(action, report)?;
    node.identify(report)?;
    if let Source::Bundle(path) = &options.source
        && path.try_exists().map_err(OfflineError::io("read", path))?
        && read_bundle(path)?.export_id != journal.export_id
    {
        return Err(refuse(report, node_checks::started(&node.dirs)));
    }
    report.export_id = Some(journal.export_id.clone());
    report.is_already_converted = true;
    Ok(())
}

fn steps(node: &Node, changes: &NodeChanges, bundle: &Bundle, new_file: &Path) -> Vec<String> {
    let mut steps = Vec::new();
    let topic_ids: usize = changes.missing_topic_ids.iter().map(Vec::len).sum();
    if topic_ids > 0 {
        steps.push(format!("write the topic ID into {topic_ids} partition directories"));
    }
    if bundle.manifest.options.voters.contains_key(&changes.node_id) {
        steps.push(format!("write the metadata log in {}", node.dirs[0].path.display()));
    }
    steps.extend(node.dirs.iter().map(|dir| format!("write a KRaft meta.properties in {}", dir.path.display())));
    steps.push(format!("write {}", new_file.display()));
    steps
}
