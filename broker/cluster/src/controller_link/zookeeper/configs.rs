//! (Incremental)AlterConfigs in ZooKeeper mode. Any broker decides them by the controller's rules, and writes them itself.

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use kedge_controller::{
    ApiError, ApiResult, Context, Decision, Subject,
    configs::{self, AlterConfigsResult},
};
use kedge_controller_shell::{
    api::configs::{changes, resource},
    random::OsRandom,
};
use kedge_metadata_state::{
    BrokerId, Delta, Image,
    image::{ConfigResource, ConfigResourceType},
};
use kedge_metadata_store::{CommitError, EntityConfigs, MemberError, Outcome, Unit};
use kedge_net::{context::RequestContext, decode_budget};
use kedge_protocol::{
    ApiKey, ErrorCode, Message,
    messages::{
        AlterConfigsRequest, AlterConfigsResponse, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
        alter_configs_response, incremental_alter_configs_response,
    },
    wire::{Decoder, Encoder},
};
use kedge_replica::link::{LinkError, SHOWN_TIMEOUT};
use tokio::time::timeout;

use super::{ZooKeeperLink, shown::RequestSubjects};

/// Type and name of a resource as asked for, and what became of it.
struct Answered {
    resource_type: i8,
    resource_name: String,
    result: ApiResult<()>,
}

impl ZooKeeperLink {
    /// Decides and writes a config change; the encoded response.
    pub(super) async fn alter_configs(&self, context: &RequestContext, body: Bytes) -> Result<Bytes, LinkError> {
        let mut input = decode_budget::for_request(context.api_key, Decoder::new(body));
        let unreadable = |error: &dyn std::fmt::Display| LinkError::Unknown(format!("{}: {error}", context.api_key));
        let mut out = Encoder::new();
        let encoded = if context.api_key == ApiKey::ALTER_CONFIGS {
            let request = AlterConfigsRequest::decode(context.api_version, &mut input).map_err(|e| unreadable(&e))?;
            self.replace(context, request).await.encode(context.api_version, &mut out)
        } else {
            let request =
                IncrementalAlterConfigsRequest::decode(context.api_version, &mut input).map_err(|e| unreadable(&e))?;
            self.alter(context, request).await.encode(context.api_version, &mut out)
        };
        encoded.map_err(|error| unreadable(&error))?;
        Ok(out.into_bytes())
    }

    async fn alter(
        &self,
        context: &RequestContext,
        request: IncrementalAlterConfigsRequest,
    ) -> IncrementalAlterConfigsResponse {
        let mut refused = Vec::new();
        let mut asked = Vec::new();
        for named in request.resources {
            let resource = resource(context, named.resource_type, &named.resource_name);
            match resource.and_then(|resource| changes(resource, &named.configs)) {
                Ok(changes) => asked.push(changes),
                Err(error) => refused.push(refusal(named.resource_type, named.resource_name, error)),
            }
        }
        let options = configs::AlterOptions { validate_only: request.validate_only, is_direct: false };
        let decide = |context: &mut Context<'_>| configs::incremental_alter_configs(context, &asked, options);
        let resources = asked.iter().map(|changes| changes.resource.clone()).collect();
        let answers = self.decide_and_write(resources, decide).await.into_iter().chain(refused);
        let responses = answers.map(|answered| {
            let (error_code, error_message) = code_and_text(answered.result);
            incremental_alter_configs_response::AlterConfigsResourceResponse {
                error_code,
                error_message,
                resource_type: answered.resource_type,
                resource_name: answered.resource_name,
            }
        });
        IncrementalAlterConfigsResponse { responses: responses.collect(), ..Default::default() }
    }

    async fn replace(&self, context: &RequestContext, request: AlterConfigsRequest) -> AlterConfigsResponse {
        let mut refused = Vec::new();
        let mut asked = Vec::new();
        for named in request.resources {
            match resource(context, named.resource_type, &named.resource_name) {
                Ok(resource) => {
                    let configs = named.configs.into_iter().map(|config| (config.name, config.value));
                    asked.push((resource, configs.collect::<Vec<_>>()));
                }
                Err(error) => refused.push(refusal(named.resource_type, named.resource_name, error)),
            }
        }
        let options = configs::AlterOptions { validate_only: request.validate_only, is_direct: false };
        let decide = |context: &mut Context<'_>| configs::alter_configs(context, &asked, options);
        let resources = asked.iter().map(|(resource, _)| resource.clone()).collect();
        let answers = self.decide_and_write(resources, decide).await.into_iter().chain(refused);
        let responses = answers.map(|answered| {
            let (error_code, error_message) = code_and_text(answered.result);
            alter_configs_response::AlterConfigsResourceResponse {
                error_code,
                error_message,
                resource_type: answered.resource_type,
                resource_name: answered.resource_name,
            }
        });
        AlterConfigsResponse { responses: responses.collect(), ..Default::default() }
    }

    /// This broker's image, with the configs that ZooKeeper now has for these resources. On outdated ones, a change could look as if
    /// it had been made already, and be acknowledged without a write.
    async fn image_with_current_configs(&self, mut resources: Vec<ConfigResource>) -> Result<Image, MemberError> {
        let mut image = Image::clone(&self.config.image.load().image);
        // The decision rejects the others, whose names need not be valid in a znode's path.
        resources.retain(|ConfigResource { resource_type, resource_name }| match resource_type {
            ConfigResourceType::Topic => image.topics.get(resource_name).is_some(),
            ConfigResourceType::Broker => resource_name.is_empty() || resource_name.parse::<BrokerId>().is_ok(),
            _ => false,
        });
        for EntityConfigs { resource, overrides, .. } in self.config.member.configs(resources).await? {
            if overrides.is_empty() {
                image.configs.by_resource.remove(&resource);
            } else {
                image.configs.by_resource.insert(resource, Arc::new(overrides.into_iter().collect()));
            }
        }
        Ok(image)
    }

    async fn decide_and_write(
        &self,
        resources: Vec<ConfigResource>,
        decide: impl FnOnce(&mut Context<'_>) -> Decision<Vec<AlterConfigsResult>>,
    ) -> Vec<Answered> {
        let image = match self.image_with_current_configs(resources.clone()).await {
            Ok(image) => image,
            Err(error) => {
                let error = ApiError::new(ErrorCode::REQUEST_TIMED_OUT, error.to_string());
                let refuse = |it: ConfigResource| refusal(it.resource_type as i8, it.resource_name, error.clone());
                return resources.into_iter().map(refuse).collect();
            }
        };
        let now_ms = self.config.clock.now_ms();
        let decision = decide(&mut Context {
            image: &image,
            settings: &self.config.settings,
            now_ms,
            monotonic_now: self.config.clock.monotonic_now(),
            next_offset: 0,
            random: &mut OsRandom,
        });
        let places: BTreeMap<Subject, usize> =
            decision.units.iter().map(|unit| unit.subject.clone()).zip(0..).collect();
        let units: Vec<Unit> =
            decision.units.into_iter().map(|unit| Unit { records: unit.records, at: now_ms }).collect();
        let written = self.config.member.write(units.clone()).await;
        if written.is_ok() && !units.is_empty() {
            self.hear_of(&image, &units).await;
        }
        let answered = decision.response.into_iter().map(|decided| {
            let place = places.get(&Subject::Config(decided.resource.clone())).copied();
            let result = decided.result.and_then(|()| match (place, &written) {
                (None, Ok(_)) => Ok(()),
                (Some(place), Ok(outcomes)) => written_result(outcomes.get(place)),
                (_, Err(error)) => Err(not_written(error)),
            });
            Answered {
                resource_type: decided.resource.resource_type as i8,
                resource_name: decided.resource.resource_name,
                result,
            }
        });
        answered.collect()
    }
}

impl ZooKeeperLink {
    /// Waits until the notice of configs just written has reached this broker's image: whoever changed them looks for them here next.
    async fn hear_of(&self, before: &Image, units: &[Unit]) {
        let mut delta = Delta::new(before);
        // They were decided on this image.
        let _ = delta.replay_all(units.iter().flat_map(|unit| &unit.records));
        let (after, touched) = delta.apply();
        let named = RequestSubjects::configs(touched.configs.into_iter().collect());
        let expected = named.shown_by(&after);
        let mut images = self.config.image.subscribe();
        let _ = timeout(SHOWN_TIMEOUT, images.wait_for(|now| named.shown_by(&now.image) == expected)).await;
    }
}

fn written_result(outcome: Option<&Outcome>) -> ApiResult<()> {
    match outcome {
        Some(Outcome::Committed(_)) => Ok(()),
        Some(Outcome::Conflict { .. }) => Err(ApiError::new(
            ErrorCode::REQUEST_TIMED_OUT,
            "the change conflicted repeatedly with concurrent changes to the same configs",
        )),
        Some(Outcome::NotHeld(record)) => {
            Err(ApiError::new(ErrorCode::UNSUPPORTED_VERSION, format!("{record} cannot be stored in ZooKeeper")))
        }
        Some(Outcome::TooLarge) => Err(ApiError::new(ErrorCode::POLICY_VIOLATION, "the change is too large")),
        None => Err(ApiError::from(ErrorCode::UNKNOWN_SERVER_ERROR)),
    }
}

fn not_written(error: &CommitError) -> ApiError {
    let error_code = match error {
        // A quorum holds the controller role, and only it may write configs.
        CommitError::Fenced => ErrorCode::NOT_CONTROLLER,
        CommitError::Unavailable(_) | CommitError::Unknown { .. } => ErrorCode::REQUEST_TIMED_OUT,
    };
    ApiError::new(error_code, error.to_string())
}

fn code_and_text(result: ApiResult<()>) -> (i16, Option<String>) {
    match result {
        Ok(()) => (ErrorCode::NONE.0, None),
        Err(ApiError { error_code, message }) => (error_code.0, message),
    }
}

fn refusal(resource_type: i8, resource_name: String, error: ApiError) -> Answered {
    Answered { resource_type, resource_name, result: Err(error) }
}
