//! What a controller serves: requests of nodes and forwarded requests of clients, turned into decisions.
//!
//! The same handlers serve the controller listener of a quorum and, in ZooKeeper mode, the broker that is the active controller.
//! Any other node answers NOT_CONTROLLER in every item, so that the client looks for the active one.

pub mod acls;
pub mod admin;
pub mod brokers;
pub mod client_quotas;
pub mod compare_logs;
pub mod configs;
pub mod decider;
pub mod delegation_tokens;
pub mod describe_cluster;
pub mod envelope;
pub mod features;
pub mod partitions;
pub mod quorum;
mod reassignments;
pub mod scram_users;
pub mod topics;
pub mod transfer_leadership;
mod voter_changes;
mod voters;

use std::{future::Future, ops::RangeInclusive, sync::Arc};

use kedge_controller::{ApiError, ApiResult};
use kedge_net::{
    context::RequestContext,
    dispatch::{Answer, ApiTable},
};
use kedge_protocol::{
    ErrorCode, Request,
    messages::{BrokerRegistrationRequest, EnvelopeRequest, UpdateFeaturesRequest},
};

use crate::runtime::{ControllerError, ControllerHandle};
use decider::Decider;
use quorum::Quorum;

/// Error and text of an item's result.
fn outcome<T>(result: &ApiResult<T>) -> (i16, Option<String>) {
    match result {
        Ok(_) => (ErrorCode::NONE.0, None),
        Err(ApiError { error_code, message }) => (error_code.0, message.clone()),
    }
}

/// The code for a whole request: the runtime's error, or the controller's.
fn flatten<T>(result: Result<ApiResult<T>, ControllerError>) -> Result<T, ErrorCode> {
    match result {
        Ok(Ok(value)) => Ok(value),
        Ok(Err(error)) => Err(error.error_code),
        Err(error) => Err(error.error_code()),
    }
}

/// Serves an API whose handler needs nothing but the controller, or whoever decides in its place.
pub fn serve<D, R, Fut>(
    table: &mut ApiTable,
    controller: &D,
    versions: RangeInclusive<i16>,
    handler: fn(D, RequestContext, R) -> Fut,
) where
    D: Decider,
    R: Request + Send + 'static,
    R::Response: Send + 'static,
    Fut: Future<Output = Answer<R::Response>> + Send + 'static,
{
    let controller = controller.clone();
    table.serve(versions, move |context, request| handler(controller.clone(), context, request));
}

/// Requests that clients may make and brokers forward (KIP-590).
fn serve_forwardable(table: &mut ApiTable, controller: &ControllerHandle) {
    serve(table, controller, 0..=7, topics::create_topics);
    serve(table, controller, 0..=6, topics::delete_topics);
    serve(table, controller, 0..=3, topics::create_partitions);
    serve(table, controller, 0..=2, partitions::elect_leaders);
    serve(table, controller, 0..=1, reassignments::alter_partition_reassignments);
    serve(table, controller, 0..=0, reassignments::list_partition_reassignments);
    serve(table, controller, 0..=2, configs::alter_configs);
    serve(table, controller, 0..=1, configs::incremental_alter_configs);
    serve(table, controller, 0..=0, partitions::allocate_producer_ids);
    serve(table, controller, 0..=0, scram_users::alter_user_scram_credentials);
}

/// Requests about ACLs, client quotas and delegation tokens.
fn serve_security<D: Decider>(table: &mut ApiTable, decider: &D) {
    serve(table, decider, 0..=3, acls::create_acls);
    serve(table, decider, 0..=3, acls::delete_acls);
    serve(table, decider, 0..=1, client_quotas::alter_client_quotas);
    serve(table, decider, 0..=3, delegation_tokens::create_token);
    serve(table, decider, 0..=2, delegation_tokens::renew_token);
    serve(table, decider, 0..=2, delegation_tokens::expire_token);
}

/// What any broker of a ZooKeeper cluster decides for clients, whichever broker is the active controller.
pub fn member_apis<D: Decider>(decider: &D) -> ApiTable {
    let mut table = ApiTable::new();
    serve_security(&mut table, decider);
    table
}

/// What there is of them under a quorum alone.
fn serve_forwardable_on_quorum(table: &mut ApiTable, controller: &ControllerHandle, quorum: &Arc<dyn Quorum>) {
    serve_forwardable(table, controller);
    serve_security(table, controller);
    serve(table, controller, 0..=0, brokers::unregister_broker);
    serve(table, controller, 0..=0, brokers::unregister_controller);
    let (node, log) = (controller.clone(), quorum.clone());
    table.serve(0..=2, move |context, request: UpdateFeaturesRequest| {
        features::update_features(node.clone(), log.clone(), context, request)
    });
    serve_quorum(table, quorum, 0..=2, quorum::describe_quorum);
    serve_quorum(table, quorum, 0..=1, voter_changes::add_raft_voter);
    serve_quorum(table, quorum, 0..=0, voter_changes::remove_raft_voter);
}

/// The APIs that the active controller of a ZooKeeper cluster serves for clients.
pub fn zookeeper_admin_apis(controller: &ControllerHandle) -> ApiTable {
    let mut table = ApiTable::new();
    serve_forwardable(&mut table, controller);
    table
}

/// Serves the admin requests that other brokers of a ZooKeeper cluster forward. The sender of an Envelope chooses the principal, so this
/// is only for the inter-broker listener.
///
/// `member_apis` are those of [`member_apis`]. Kedge does not forward them, but Apache Kafka in migration mode does.
pub fn serve_forwarded_zookeeper_apis(table: &mut ApiTable, controller: &ControllerHandle, mut member_apis: ApiTable) {
    serve_forwardable(&mut member_apis, controller);
    serve_envelope(table, controller, member_apis);
}

fn serve_envelope(table: &mut ApiTable, controller: &ControllerHandle, forwardable: ApiTable) {
    let forwardable = Arc::new(forwardable);
    let node = controller.clone();
    table.serve(0..=0, move |context, request: EnvelopeRequest| {
        envelope::handle(node.clone(), forwardable.clone(), context, request)
    });
}

/// Serves an API whose handler needs nothing but the quorum.
fn serve_quorum<R, Fut>(
    table: &mut ApiTable,
    quorum: &Arc<dyn Quorum>,
    versions: RangeInclusive<i16>,
    handler: fn(Arc<dyn Quorum>, RequestContext, R) -> Fut,
) where
    R: Request + Send + 'static,
    R::Response: Send + 'static,
    Fut: Future<Output = Answer<R::Response>> + Send + 'static,
{
    let quorum = quorum.clone();
    table.serve(versions, move |context, request| handler(quorum.clone(), context, request));
}

/// What a KRaft controller serves on its own listener.
pub fn controller_apis(controller: &ControllerHandle, quorum: &Arc<dyn Quorum>) -> ApiTable {
    let mut table = ApiTable::new();
    serve_forwardable_on_quorum(&mut table, controller, quorum);
    let (node, log) = (controller.clone(), quorum.clone());
    table.serve(0..=4, move |context, request: BrokerRegistrationRequest| {
        brokers::broker_registration(node.clone(), log.clone(), context, request)
    });
    serve(&mut table, controller, 0..=2, brokers::broker_heartbeat);
    serve(&mut table, controller, 0..=0, brokers::controller_registration);
    serve(&mut table, controller, 2..=3, partitions::alter_partition);
    serve(&mut table, controller, compare_logs::VERSIONS, compare_logs::compare_logs);
    serve(&mut table, controller, 0..=0, transfer_leadership::transfer_leadership);
    serve(&mut table, controller, 0..=0, partitions::assign_replicas_to_dirs);
    serve(&mut table, controller, 0..=3, acls::describe_on_controller);
    // What envelopes are opened upon.
    let mut forwardable = ApiTable::new();
    serve_forwardable_on_quorum(&mut forwardable, controller, quorum);
    serve_envelope(&mut table, controller, forwardable);
    serve_quorum(&mut table, quorum, 0..=2, describe_cluster::handle);
    serve_quorum(&mut table, quorum, 13..=18, quorum::fetch);
    serve_quorum(&mut table, quorum, 0..=1, quorum::fetch_snapshot);
    serve_quorum(&mut table, quorum, 0..=2, voters::vote);
    serve_quorum(&mut table, quorum, 0..=1, voters::begin_quorum_epoch);
    serve_quorum(&mut table, quorum, 0..=1, voters::end_quorum_epoch);
    serve_quorum(&mut table, quorum, 0..=0, voters::update_raft_voter);
    table
}
