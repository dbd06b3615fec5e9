//! Connects the generated messages of a private API to [`ApiTable::serve_private`](crate::dispatch::ApiTable::serve_private).

use std::future::Future;

use bytes::Bytes;
use kedge_protocol::{Message, Request};

use crate::{context::RequestContext, dispatch::InvalidRequest, progress::Later};

/// Decodes each request for `handler`, and encodes its response. A request that cannot be decoded closes the connection.
pub fn with_codec<R, Fut>(
    handler: impl Fn(RequestContext, R) -> Fut + Send + Sync + 'static,
) -> impl Fn(RequestContext, Bytes) -> Later<Result<Bytes, InvalidRequest>> + Send + Sync + 'static
where
    R: Request + 'static,
    Fut: Future<Output = Result<R::Response, InvalidRequest>> + Send + 'static,
{
    move |context, body| {
        let version = context.api_version;
        let answer = match R::from_bytes(version, body) {
            Ok(request) => Ok(handler(context, request)),
            Err(error) => Err(InvalidRequest(format!("cannot parse {} v{version}: {error}", R::NAME))),
        };
        Box::pin(async move {
            let answer = answer?;
            let encoded = answer.await?.to_bytes(version);
            encoded.map_err(|error| {
                InvalidRequest(format!("cannot encode the response to {} v{version}: {error}", R::NAME))
            })
        })
    }
}
