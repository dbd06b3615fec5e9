//! The loop of one connection.

use std::{
    convert::Infallible,
    io::{self, Read, Write},
    net::TcpStream,
    time::Duration,
};

use bytes::{Bytes, BytesMut};
use kedge_protocol::{
    ApiKey, Message,
    batch::{BatchError, validate_crc},
    header::{RequestHeader, decode_request_header, encode_response_header},
    messages::{
        FetchRequest, FetchResponse, ProduceRequest, ProduceResponse,
        fetch_response::{FetchableTopicResponse, PartitionData},
        produce_response::{PartitionProduceResponse, TopicProduceResponse},
    },
    wire::{Chunk, DecodeError, Decoder, EncodeError, Encoder, Records},
};
use rustix::net::sockopt::set_tcp_cork;

use crate::topic::{Slice, Topic};

const REQUEST_BYTES_MAX: usize = 4 << 20;

/// Why a connection has ended.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Ended {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Decode(#[from] DecodeError),
    #[error(transparent)]
    Encode(#[from] EncodeError),
    #[error(transparent)]
    Batch(#[from] BatchError),
    #[error("a request is larger than {REQUEST_BYTES_MAX} bytes")]
    TooLarge,
}

pub(crate) fn serve(mut client: &TcpStream, broker: &str, topic: &Topic) -> Result<Infallible, Ended> {
    client.set_nodelay(true)?;
    let broker = TcpStream::connect(broker)?;
    let mut buffer = BytesMut::zeroed(REQUEST_BYTES_MAX);
    loop {
        let size_bytes = read_size(client)? as usize;
        client.read_exact(buffer.get_mut(..size_bytes).ok_or(Ended::TooLarge)?)?;
        let shared: Bytes = buffer.freeze();
        answer(shared.slice(..size_bytes), client, &broker, topic)?;
        buffer = shared.try_into_mut().expect("nothing keeps a request");
    }
}

fn read_size(mut stream: &TcpStream) -> io::Result<u32> {
    let mut size = [0; 4];
    stream.read_exact(&mut size)?;
    Ok(u32::from_be_bytes(size))
}

fn answer(frame: Bytes, client: &TcpStream, broker: &TcpStream, topic: &Topic) -> Result<(), Ended> {
    let mut input = Decoder::new(frame.clone());
    let header = decode_request_header(&mut input)?;
    match header.api_key {
        ApiKey::PRODUCE => {
            let response = produce(ProduceRequest::decode(header.api_version, &mut input)?, topic)?;
            respond(client, &header, &response, &[])
        }
        ApiKey::FETCH => {
            let (response, slices) = fetch(FetchRequest::decode(header.api_version, &mut input)?, topic)?;
            set_tcp_cork(client, true).map_err(io::Error::from)?;
            respond(client, &header, &response, &slices)?;
            Ok(set_tcp_cork(client, false).map_err(io::Error::from)?)
        }
        _ => Ok(pass_on(&frame, client, broker)?),
    }
}

fn produce(request: ProduceRequest, topic: &Topic) -> Result<ProduceResponse, Ended> {
    let mut response = ProduceResponse::default();
    for written in request.topic_data {
        let mut partition_responses: Vec<PartitionProduceResponse> = Vec::new();
        for data in written.partition_data {
            let Some(Records::Bytes(batch)) = data.records else { continue };
            let base_offset = topic.append(data.index, &validate_crc(&batch)?, &batch)?;
            partition_responses.push(PartitionProduceResponse { index: data.index, base_offset, ..Default::default() });
        }
        response.responses.push(TopicProduceResponse { name: written.name, partition_responses, ..Default::default() });
    }
    Ok(response)
}

fn fetch(request: FetchRequest, topic: &Topic) -> io::Result<(FetchResponse, Vec<Slice>)> {
    let mut slices: Vec<Slice> = Vec::new();
    let mut responses: Vec<FetchableTopicResponse> = Vec::new();
    for wanted in request.topics {
        let mut partitions: Vec<PartitionData> = Vec::new();
        for it in wanted.partitions {
            let slice = topic.read(it.partition, it.fetch_offset, it.partition_max_bytes.unsigned_abs())?;
            partitions.push(PartitionData {
                partition_index: it.partition,
                high_watermark: slice.log_end_offset,
                records: Some(Records::External { slot: slices.len() as u32, size_bytes: slice.size_bytes }),
                ..Default::default()
            });
            slices.push(slice);
        }
        responses.push(FetchableTopicResponse { topic: wanted.topic, topic_id: wanted.topic_id, partitions });
    }
    if slices.iter().all(|slice| slice.size_bytes == 0) {
        std::thread::sleep(Duration::from_millis(request.max_wait_ms.unsigned_abs().into()));
    }
    Ok((FetchResponse { responses: responses.into(), ..Default::default() }, slices))
}

fn respond(mut client: &TcpStream, header: &RequestHeader, body: &impl Message, slices: &[Slice]) -> Result<(), Ended> {
    let mut out = Encoder::for_frame();
    encode_response_header(header.api_key, header.api_version, header.correlation_id, &mut out);
    body.encode(header.api_version, &mut out)?;
    let size = (out.len() as u32).to_be_bytes();
    for (index, chunk) in out.finish().into_iter().enumerate() {
        match chunk {
            Chunk::Bytes(bytes) if index == 0 => client.write_all(&[&size, &bytes[..]].concat())?,
            Chunk::Bytes(bytes) => client.write_all(&bytes)?,
            Chunk::External { slot, .. } => slices[slot as usize].send(client)?,
        }
    }
    Ok(())
}

fn pass_on(frame: &[u8], mut client: &TcpStream, mut broker: &TcpStream) -> io::Result<()> {
    broker.write_all(&[&(frame.len() as u32).to_be_bytes(), frame].concat())?;
    let size_bytes = read_size(broker)?;
    let mut response: Vec<u8> = size_bytes.to_be_bytes().to_vec();
    broker.take(size_bytes.into()).read_to_end(&mut response)?;
    client.write_all(&response)
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use kedge_protocol::{
        batch::{BatchBuilder, BatchIter},
        messages::produce_request::{PartitionProduceData, TopicProduceData},
    };

    use super::*;

    fn request(batch: Bytes) -> ProduceRequest {
        let partition_data = vec![PartitionProduceData { index: 3, records: Some(Records::Bytes(batch)) }];
        ProduceRequest {
            topic_data: vec![TopicProduceData { name: "t".to_owned(), partition_data, ..Default::default() }],
            ..Default::default()
        }
    }

    /// A loop that left out any of this work would make every broker look slow.
    #[test]
    fn intact_batches_are_stored_with_their_offsets_and_sent_again() {
        let directory = tempfile::tempdir().unwrap();
        let topic = Topic::new(directory.path().into());
        let mut batch = BatchBuilder::new(0);
        batch.append(1, None, Some(b"first"), &[]);
        batch.append(1, None, Some(b"second"), &[]);
        let batch = batch.build();
        for base_offset in [0, 2, 4] {
            let response = produce(request(batch.clone()), &topic).unwrap();
            assert_eq!(response.responses[0].partition_responses[0].base_offset, base_offset);
        }
        let mut damaged = batch.to_vec();
        damaged[batch.len() - 2] ^= 1;
        assert!(matches!(produce(request(damaged.into()), &topic), Err(Ended::Batch(BatchError::Crc { .. }))));

        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        topic.read(3, 3, 1_000).unwrap().send(&TcpStream::connect(listener.local_addr().unwrap()).unwrap()).unwrap();
        let mut sent = Vec::new();
        listener.accept().unwrap().0.read_to_end(&mut sent).unwrap();
        assert!(BatchIter::new(&sent).map(|batch| batch.unwrap().header.base_offset).eq([2, 4]));
        assert_eq!(topic.read(3, 6, 1_000).unwrap().size_bytes, 0);
    }
}
