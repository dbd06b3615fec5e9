//! How much memory decoding a request may take.
//!
//! The default is 4 × the frame + 64 KiB. A list of short names needs more: a string takes 24 bytes plus its text. So a request of a
//! usual size gets the budget of a response, 64 × its size, unless a client can send it before it has authenticated.

use kedge_protocol::{ApiKey, wire::Decoder};

/// Larger requests keep the default, so that none takes more memory than a frame of 16 MiB may.
const USUAL_REQUEST_BYTES_MAX: usize = 1 << 20;

const LOGIN_APIS: [ApiKey; 3] = [ApiKey::API_VERSIONS, ApiKey::SASL_HANDSHAKE, ApiKey::SASL_AUTHENTICATE];

/// Gives a decoder that is positioned at a request's body the budget of that API.
pub fn for_request(api_key: ApiKey, mut input: Decoder) -> Decoder {
    if !LOGIN_APIS.contains(&api_key) && input.remaining() <= USUAL_REQUEST_BYTES_MAX {
        Decoder::for_response(input.take_rest())
    } else {
        input
    }
}

#[cfg(test)]
mod tests {
    use kedge_protocol::{Message, messages::ConsumerGroupHeartbeatRequest, wire::Encoder};

    use super::*;

    #[test]
    fn a_subscription_to_many_short_names_is_decoded() {
        let subscribed_topic_names = Some((0..20_000).map(|number| format!("t{number}")).collect());
        let request = ConsumerGroupHeartbeatRequest { subscribed_topic_names, ..Default::default() };
        let mut out = Encoder::new();
        request.encode(0, &mut out).unwrap();
        let mut input = for_request(ApiKey::CONSUMER_GROUP_HEARTBEAT, Decoder::new(out.into_bytes()));
        assert_eq!(ConsumerGroupHeartbeatRequest::decode(0, &mut input).unwrap(), request);
    }
}
