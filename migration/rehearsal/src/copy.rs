//! Turns the znodes of a cluster into the model that is rehearsed on, and finds what would block the migration.

use std::{collections::BTreeSet, sync::Arc};

use kedge_metadata_state::BrokerId;
use kedge_metadata_store::{Candidate, LoadError, MetadataStore as _};
use kedge_migration::{
    codes,
    node_api::ProblemView,
    readiness::{self, Findings},
};
use kedge_net::blocking::may_block;
use kedge_security::password_encoder::{PasswordEncoder, is_encoded};
use kedge_zookeeper::{ZooKeeperStore, model_client::ModelCluster, tree::Tree, tree_model::TreeModel, zk::Op, znodes};

use crate::{
    Input, RehearsalError,
    outcome::{Outcome, millis},
    reader, round_trip,
};

/// Stands for a password in a broker config, so that the temporary metadata log holds none.
const PASSWORD: &str = "rehearsal";
/// What is wrong with the cluster at the moment, and does not keep the rehearsal from copying it.
const PASSING_PROBLEMS: [codes::Code; 3] = [codes::DEAD_BROKER, codes::UNDER_REPLICATED, codes::PASSWORDS_UNREADABLE];

/// The cluster's ZooKeeper, in memory.
pub(crate) struct ZooKeeperCopy {
    pub(crate) model: ModelCluster,
    /// The model before the first migration.
    pub(crate) original: TreeModel,
    pub(crate) cluster_id: String,
    pub(crate) live_brokers: BTreeSet<BrokerId>,
    /// Brokers that have replicas, and are not registered.
    pub(crate) dead_brokers: BTreeSet<BrokerId>,
}

/// Returns no copy if a problem in the znodes keeps the migration from starting.
pub(crate) async fn prepare(input: Input) -> Result<(Option<ZooKeeperCopy>, Outcome), RehearsalError> {
    let Input { mut znodes, read_time, reports_changes, encoder, without_brokers } = input;
    let unreadable_passwords = replace_passwords(&mut znodes, encoder.as_ref());
    let model = ModelCluster::with_tree(may_block(move || TreeModel::copy_of(&znodes)), reports_changes);
    let summary = may_block(|| reader::summarize(&model.tree()));
    if summary.controller.as_ref().is_some_and(|controller| controller.kraft_epoch >= 0) {
        return Err(RehearsalError::AlreadyMigrated);
    }
    let first_broker = *summary.brokers.keys().next().ok_or(RehearsalError::NoBroker)?;
    let mut findings = kedge_inspect::tree::findings(&summary, &Default::default(), None);
    findings.without_brokers = without_brokers;
    let mut outcome = Outcome {
        cluster_id: findings.cluster_id.clone(),
        znodes: summary.znodes,
        read_ms: millis(read_time),
        reads_during_pause: !reports_changes,
        brokers: summary.brokers.len(),
        topics_without_id: findings.topics_without_id.len(),
        uncopied_znodes: round_trip::uncopied(&summary),
        ..Outcome::default()
    };
    match encoder {
        Some(_) => findings.uncarried.encoded_configs = unreadable_passwords,
        None => outcome.unchecked_passwords = unreadable_passwords.len(),
    }
    let problems = problems(&findings);
    outcome.problems = problems.iter().map(ProblemView::from).collect();
    if problems.iter().any(|problem| problem.is_blocking() && !PASSING_PROBLEMS.contains(&problem.code)) {
        return Ok((None, outcome));
    }
    let live_brokers: BTreeSet<BrokerId> = summary.brokers.into_keys().collect();
    for path in znodes::TOP_LEVEL {
        // A Kedge broker creates those that are missing when it starts.
        let _exists = model.outside_write(&[Op::create(path, "")]);
    }
    if outcome.topics_without_id > 0
        && let Some(problem) = assign_topic_ids(&model, first_broker).await?
    {
        outcome.problems.push(ProblemView::from(&problem));
        return Ok((None, outcome));
    }
    let dead_brokers = findings.replicas.into_keys().filter(|id| !live_brokers.contains(id)).collect();
    let original = model.tree();
    Ok((Some(ZooKeeperCopy { model, original, cluster_id: findings.cluster_id, live_brokers, dead_brokers }), outcome))
}

/// Preflight's problems, except those that the replacement or the restart of the brokers will solve.
fn problems(findings: &Findings) -> Vec<readiness::Problem> {
    let mut problems = readiness::check(findings);
    let solved = [codes::BROKER_NOT_KEDGE, codes::BROKER_ID_INVALID, codes::TOPIC_WITHOUT_ID];
    problems.retain(|problem| !solved.contains(&problem.code));
    problems
}

/// Names the passwords that the encoder cannot decode. Without one, that is all of them.
fn replace_passwords(znodes: &mut Tree, encoder: Option<&PasswordEncoder>) -> BTreeSet<String> {
    let mut unreadable = BTreeSet::new();
    for path in znodes.below(znodes::BROKER_CONFIGS) {
        let Some(node) = znodes.get(&path).cloned() else { continue };
        let Ok(mut config) = znodes::decode_config(&node.data) else { continue };
        if !config.values().any(|value| is_encoded(value)) {
            continue;
        }
        for (key, value) in config.iter_mut().filter(|(_, value)| is_encoded(value)) {
            if encoder.is_none_or(|encoder| encoder.decode(value).is_err()) {
                unreadable.insert(readiness::NotCopied::password(path.rsplit('/').next().unwrap_or_default(), key));
            }
            PASSWORD.clone_into(value);
        }
        znodes.insert(path, znodes::encode_config(&config), node.stat);
    }
    unreadable
}

/// Lets a Kedge broker be the controller for a moment, as it will be before the real migration. Returns the znodes that it cannot
/// read, because its decoder is stricter than the second reader.
async fn assign_topic_ids(
    model: &ModelCluster,
    broker_id: BrokerId,
) -> Result<Option<readiness::Problem>, RehearsalError> {
    let failed = |error: &dyn std::fmt::Display| RehearsalError::Failed(format!("assigning topic IDs: {error}"));
    let _is_absent = model.outside_write(&[Op::delete(znodes::CONTROLLER, None)]);
    let store = ZooKeeperStore::open(Arc::new(model.connector(broker_id)));
    let term = store.campaign(Candidate { node_id: broker_id, at: 0 }).await.map_err(|error| failed(&error))?;
    let loaded = store.load().await;
    store.resign(term).await;
    match loaded {
        Ok(_) => Ok(None),
        Err(LoadError::Bad(bad)) => {
            Ok(Some(readiness::Problem::new(codes::BAD_ZNODES, bad.iter().map(ToString::to_string))))
        }
        Err(error) => Err(failed(&error)),
    }
}
