//! ApiVersions (key 18), versions 0–5, which is answered from the table.
//!
//! - v3: the client's software, and the features. v4: a feature's range can begin with 0. v5: the cluster and node that the client expects.

use std::{collections::BTreeMap, ops::RangeInclusive, sync::Arc};

use bytes::Bytes;
use kedge_protocol::{
    ApiKey, ErrorCode, Message,
    header::RequestHeader,
    messages::{ApiVersionsRequest, ApiVersionsResponse, api_versions_response::ApiVersion},
    wire::Decoder,
};

use super::{ApiEntry, ApiTable, Handled, KEDGE_SOFTWARE, finish, read_header};
use crate::{context::RequestContext, refusals::NAME_MAX};

const NO_NODE: i32 = -1;

impl ApiTable {
    /// A version we do not know is answered as version 0 with error 35 and the range of ApiVersions alone; its body is not parsed.
    pub(super) fn handle_api_versions(&self, context: &RequestContext, mut input: Decoder) -> Handled {
        let known = ApiVersionsRequest::MIN_VERSION..=ApiVersionsRequest::MAX_VERSION;
        let (api_version, response) = if !known.contains(&context.api_version) {
            (0, self.api_versions(ErrorCode::UNSUPPORTED_VERSION, false, &|key| key == ApiKey::API_VERSIONS))
        } else {
            match ApiVersionsRequest::decode(context.api_version, &mut input) {
                Err(error) => {
                    return Handled::Close(format!("cannot parse ApiVersions v{}: {error}", context.api_version));
                }
                Ok(request) if let Some(error) = self.refusal(context.api_version, &request) => {
                    (context.api_version, self.api_versions(error, false, &|_| false))
                }
                Ok(request) => {
                    let is_kedge = request.client_software_name == KEDGE_SOFTWARE;
                    let mut response = self.api_versions(ErrorCode::NONE, is_kedge, &|_| true);
                    // Java clients before 3.9 fail on a range that begins with 0; v4 says that it is understood.
                    response.supported_features.retain(|range| range.min_version > 0 || context.api_version >= 4);
                    (context.api_version, response)
                }
            }
        };
        let bill = context.bill(0);
        finish::<ApiVersionsRequest>(api_version, context.correlation_id, response.into(), bill)
    }

    fn refusal(&self, api_version: i16, request: &ApiVersionsRequest) -> Option<ErrorCode> {
        let has_only_one_id = request.cluster_id.is_some() != (request.node_id != NO_NODE);
        if has_only_one_id || (api_version >= 3 && !is_software_identity_valid(request)) {
            return Some(ErrorCode::INVALID_REQUEST);
        }
        let (cluster_id, node_id) = self.identity.as_ref()?;
        let is_other = request.cluster_id.as_ref()? != cluster_id || request.node_id != *node_id;
        is_other.then_some(ErrorCode::REBOOTSTRAP_REQUIRED)
    }

    fn api_versions(&self, error: ErrorCode, is_kedge: bool, include: &dyn Fn(ApiKey) -> bool) -> ApiVersionsResponse {
        let own = (ApiKey::API_VERSIONS.0, ApiVersionsRequest::MIN_VERSION..=ApiVersionsRequest::MAX_VERSION);
        let is_listed = |key: i16, entry: &ApiEntry| {
            (entry.listed || is_kedge) && self.unmet_conditions(ApiKey(key)).next().is_none()
        };
        let listed = self.entries.iter().filter(|(key, entry)| is_listed(**key, entry));
        let mut ranges: BTreeMap<i16, RangeInclusive<i16>> =
            listed.map(|(key, entry)| (*key, entry.versions.clone())).collect();
        ranges.insert(own.0, own.1);
        for (key, last) in self.later_versions.iter().filter(|it| !(it.are_listed)()).flat_map(|it| it.above) {
            ranges.entry(key.0).and_modify(|versions| *versions = *versions.start()..=*last);
        }
        let mut response = ApiVersionsResponse { error_code: error.0, ..Default::default() };
        response.api_keys = ranges
            .into_iter()
            .filter(|(key, _)| include(ApiKey(*key)))
            .map(|(key, versions)| ApiVersion {
                api_key: key,
                min_version: *versions.start(),
                max_version: *versions.end(),
            })
            .collect();
        if let (Some(features), ErrorCode::NONE) = (&self.features, error) {
            features(&mut response);
        }
        response
    }
}

/// KIP-511: letters and digits, with `-` and `.` inside.
fn is_software_identity_valid(request: &ApiVersionsRequest) -> bool {
    let is_valid = |text: &str| {
        let edge = |byte: Option<&u8>| byte.is_some_and(u8::is_ascii_alphanumeric);
        let bytes = text.as_bytes();
        edge(bytes.first())
            && edge(bytes.last())
            && bytes.iter().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.'))
    };
    is_valid(&request.client_software_name) && is_valid(&request.client_software_version)
}

/// What a client calls itself in a request of ApiVersions: software and version.
pub fn client_software(header: &RequestHeader, frame: &Bytes) -> Option<Arc<str>> {
    let (_, mut input) = read_header(frame.clone()).ok()?;
    let request = ApiVersionsRequest::decode(header.api_version, &mut input).ok()?;
    let (name, version) = (&request.client_software_name, &request.client_software_version);
    let is_short = name.len() + version.len() < NAME_MAX;
    (is_short && is_software_identity_valid(&request)).then(|| format!("{name} {version}").into())
}
