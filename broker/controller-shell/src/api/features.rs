//! UpdateFeatures (57) on the active controller of a quorum.

use std::sync::Arc;

use kedge_controller::{
    ApiError,
    features::{FeatureUpdate, QuorumFeatures, UpgradeType, update_features as decide},
};
use kedge_metadata_state::metadata_version::KRAFT_VERSION_FEATURE;
use kedge_metadata_store::voter_change::VoterChangeError;
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    messages::{UpdateFeaturesRequest, UpdateFeaturesResponse, update_features_response::UpdatableFeatureResult},
};

use super::{outcome, quorum::Quorum, voter_changes::CHANGE_TIMEOUT_MAX};
use crate::{api::admin::Refusable, runtime::ControllerHandle};

pub(crate) async fn update_features(
    controller: ControllerHandle,
    quorum: Arc<dyn Quorum>,
    context: RequestContext,
    request: UpdateFeaturesRequest,
) -> Answer<UpdateFeaturesResponse> {
    if !context.authorize(Operation::Alter, Resource::Cluster) {
        return request.refused(ErrorCode::CLUSTER_AUTHORIZATION_FAILED, "not authorized").into();
    }
    let update = |asked: &kedge_protocol::messages::update_features_request::FeatureUpdateKey| FeatureUpdate {
        feature: asked.feature.clone(),
        feature_level: asked.max_version_level,
        // Version 0 has a flag instead of the type.
        upgrade_type: if asked.allow_downgrade {
            Some(UpgradeType::SafeDowngrade)
        } else {
            UpgradeType::from_code(asked.upgrade_type)
        },
    };
    let updates: Vec<FeatureUpdate> = request.feature_updates.iter().map(update).collect();
    let features = QuorumFeatures { voter_ids: quorum.voters(), kraft_version: quorum.kraft_version() };
    let raises_kraft_version = matches!(&updates[..], [only] if only.feature == KRAFT_VERSION_FEATURE && only.feature_level > features.kraft_version);
    let validate_only = request.validate_only;
    let decided = controller
        // Also in PRE_MIGRATION, for the answer that says why not.
        .decide_membership(move |context, _| decide(context, &features, &updates, validate_only))
        .await;
    let mut results = match decided {
        Ok(results) => results,
        Err(error) => return request.refused(error.error_code(), &error.to_string()).into(),
    };
    if raises_kraft_version && results[0].is_ok() {
        results[0] = match quorum.upgrade_kraft_version(validate_only, CHANGE_TIMEOUT_MAX).await {
            Ok(()) => Ok(()),
            Err(error @ VoterChangeError::NotLeader) => {
                return request.refused(ErrorCode::NOT_CONTROLLER, &error.to_string()).into();
            }
            Err(error @ VoterChangeError::Unknown) => Err(ApiError::new(error.error_code(), error.to_string())),
            Err(error) => Err(ApiError::new(ErrorCode::INVALID_UPDATE_VERSION, error.to_string())),
        };
    }
    let results = request.feature_updates.iter().zip(results).map(|(asked, result)| {
        let (error_code, error_message) = outcome(&result);
        UpdatableFeatureResult { feature: asked.feature.clone(), error_code, error_message }
    });
    let response = UpdateFeaturesResponse { results: results.collect(), ..Default::default() };
    UpdateFeaturesRequest::answered_in_version(context.api_version, response).into()
}
