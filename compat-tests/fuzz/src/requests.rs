//! Request frames. The input is a frame without its size: the header, then the body.

use bytes::Bytes;
use kedge_protocol::{
    ApiKey,
    catalog::MESSAGES,
    header::{RequestHeader, decode_request_header, encode_request_header},
    sample::seeded,
    wire::{Decoder, Encoder},
};

pub(crate) fn run(input: &[u8]) -> bool {
    let mut decoder = Decoder::new(Bytes::copy_from_slice(input));
    let Ok(header) = decode_request_header(&mut decoder) else { return false };
    assert_eq!(decode_request_header(&mut Decoder::new(encode(&header))).unwrap(), header);

    let request = MESSAGES.iter().find(|message| message.is_request && message.key == Some(header.api_key.0));
    let Some(request) = request else { return false };
    let body = decoder.take_rest();
    let Ok(trailing) = (request.decode)(header.api_version, body.clone()) else { return false };
    // The first round trip drops unknown tags and shortens varints. After it, the bytes must be stable.
    let canonical = (request.roundtrip)(header.api_version, body.slice(..body.len() - trailing)).unwrap();
    assert_eq!((request.roundtrip)(header.api_version, canonical.clone()).unwrap(), canonical);
    true
}

fn encode(header: &RequestHeader) -> Bytes {
    let mut encoder = Encoder::new();
    encode_request_header(header, &mut encoder).unwrap();
    encoder.into_bytes()
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let mut random = seeded(1);
    let mut seeds = Vec::new();
    for request in MESSAGES.iter().filter(|message| message.is_request) {
        for api_version in request.min_version..=request.max_version {
            let header = RequestHeader {
                api_key: ApiKey(request.key.unwrap()),
                api_version,
                correlation_id: 1,
                client_id: Some("c".to_owned()),
                addressee: (api_version == request.max_version).then_some(1),
            };
            seeds.push([encode(&header), (request.sample)(api_version, &mut random).unwrap()].concat());
        }
    }
    seeds
}
